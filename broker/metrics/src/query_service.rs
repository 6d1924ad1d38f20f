//! Runs queries under the limits that are in force.

use super::log_series_scope;
use super::mixed_series::MixedSeries;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::query_memory::{QueryMemoryPool, ShortagePolicy};
use strobe_broker_base::system::threads::StopFlag;
use strobe_promql::{
    CallerHandle, ClockReading, Deadline, LabelScope, QueryEngine, QueryError, QueryLimits,
    QueryOutput,
};
use strobe_store::{Note, Store};

/// Gives each query its engine, limits and deadline.
#[derive(Debug)]
pub struct QueryService {
    pub(super) engine: QueryEngine,
    pub(super) settings: LiveSettings,
    pub(super) stopping: StopFlag,
    pub memory: Arc<QueryMemoryPool>,
    /// Queries whose caller hung up. Relaxed: it is only a count.
    pub(super) abandoned: AtomicU64,
    /// The step of a subquery that names none, or 0 for the engine's default. Relaxed: it guards no other data.
    pub(super) subquery_step_ms: Arc<AtomicI64>,
    pub(super) mixed_series: Arc<MixedSeries>,
}

/// What one query is evaluated with.
#[derive(Debug)]
pub struct QueryContext<'a> {
    /// This query's own engine, which collects its warnings.
    pub engine: QueryEngine,
    pub limits: &'a QueryLimits,
    /// Whether the limit on answers was chosen, and so holds for streamed ones too.
    pub(crate) is_answer_limited: bool,
    /// The default evaluation time.
    pub now_ms: i64,
    pub deadline: Deadline<'a>,
    /// `None` if there is only a store, and no broker.
    pub(super) mixed_series: Option<&'a MixedSeries>,
}

impl QueryService {
    /// Returns a service with the same limits that reads only `store`.
    pub fn for_store(&self, store: Store) -> Self {
        Self {
            engine: QueryEngine::new(store),
            settings: self.settings.clone(),
            stopping: self.stopping.clone(),
            memory: Arc::clone(&self.memory),
            abandoned: AtomicU64::new(0),
            subquery_step_ms: Arc::clone(&self.subquery_step_ms),
            mixed_series: Arc::clone(&self.mixed_series),
        }
    }

    /// Sets the step of subqueries that name none, for all queries that begin afterwards.
    pub fn set_subquery_step(&self, step_ms: Option<i64>) {
        self.subquery_step_ms.store(step_ms.unwrap_or(0), Ordering::Relaxed);
    }

    /// Returns a service that asks the other brokers through `peers`, and shares all else with this one.
    pub fn with_peers(&self, peers: PeerClient) -> Self {
        Self { engine: self.engine.clone().with_peers(peers), ..self.for_store(Store::empty()) }
    }

    /// Returns how long one query may take.
    pub fn time_ms_max(&self) -> u64 {
        self.settings.limits().time_ms_max
    }

    /// Runs a query. Its deadline also ends when the caller hangs up or the broker stops.
    pub fn run<T>(&self, caller: &CallerHandle, query: impl FnOnce(&QueryContext<'_>) -> T) -> T {
        self.local_store().note_wall_time(wall_ms());
        // The limits are copied, so a new configuration does not change them in the middle of the query.
        let (limits, started_at) = (self.settings.limits(), monotonic());
        let clock = || match self.stopping.is_set() || caller.has_left() {
            true => ClockReading::Abandoned,
            false => ClockReading::Elapsed(elapsed_ms(started_at)),
        };
        let lease = self.memory.lease(usize::MAX, ShortagePolicy::Proceed);
        let forget_refusal = || lease.forget_refusal();
        let check_memory = || lease.check(&|| false);
        let deadline = Deadline::new(&clock, limits.time_ms_max)
            .with_memory_check(&check_memory, &forget_refusal);
        let step_ms = Some(self.subquery_step_ms.load(Ordering::Relaxed)).filter(|ms| *ms > 0);
        let context = QueryContext::new(&self.engine, &limits, wall_ms(), deadline);
        let result = query(&QueryContext {
            is_answer_limited: self.settings.is_answer_limited(),
            engine: context.engine.with_subquery_step(step_ms),
            mixed_series: Some(&self.mixed_series),
            ..context
        });

        // The allocator would keep the memory of a large query, and other programs would miss it.
        if GIVE_BACK_BYTES_MIN < self.engine.take_peak_bytes() {
            hugepage_config::resident::give_back_heap();
        }
        if caller.has_left() {
            self.abandoned.fetch_add(1, Ordering::Relaxed);
        }
        result
    }

    /// Runs a query that can select only what the requester of `call` may see.
    pub fn run_for<S, T>(
        &self,
        call: &ServiceCall<'_, S>,
        query: impl FnOnce(&QueryContext<'_>) -> T,
    ) -> T {
        self.run(call.caller, |context| query(&context.within(call.scope())))
    }

    /// Evaluates a PromQL expression at the present time, for the broker's own use.
    pub fn instant(&self, promql: &str, caller: &CallerHandle) -> Result<QueryOutput, QueryError> {
        self.run(caller, |query| {
            query.engine.instant(promql, query.now_ms, query.limits, query.deadline)
        })
    }

    /// This broker's own samples, without those of other brokers.
    pub fn local_store(&self) -> &Store {
        self.engine.store()
    }

    /// About how many bytes are kept between the rounds of rules, this broker's or another's.
    pub fn standing_bytes(&self) -> usize {
        self.engine.standing_bytes()
    }

    /// About how many bytes the cached results of range queries take.
    pub fn cached_bytes(&self) -> usize {
        self.engine.cached_bytes()
    }

    /// How many queries lost their caller before they were answered.
    pub fn abandoned_count(&self) -> u64 {
        self.abandoned.load(Ordering::Relaxed)
    }
}

impl<'a> QueryContext<'a> {
    /// Begins a query on the shared `engine`.
    pub fn new(
        engine: &QueryEngine,
        limits: &'a QueryLimits,
        now_ms: i64,
        deadline: Deadline<'a>,
    ) -> Self {
        Self {
            engine: engine.for_query(),
            limits,
            is_answer_limited: true,
            now_ms,
            deadline,
            mixed_series: None,
        }
    }

    /// Returns what a person has to know of the data that the query has read.
    pub fn warnings(&self) -> Vec<String> {
        let mut notices = self.engine.store().notices();

        // The names of the largest metrics may be outside the requester's scope.
        if self.engine.scope().is_limited() {
            notices.iter_mut().for_each(Note::hide_names);
        }
        self.engine.store().warnings().iter().chain(&notices).map(Note::to_string).collect()
    }

    /// Returns the same query, able to select only the series in `scope`.
    pub fn within(&self, scope: &LabelScope) -> Self {
        Self { engine: self.engine.clone().with_scope(log_series_scope::guarded(scope)), ..*self }
    }
}

/// After a query that held more than this, free memory is returned to the system. That takes about a millisecond.
const GIVE_BACK_BYTES_MIN: usize = 32 << 20;
