//! Searches the series of checks for some minutes after this broker has taken over, for [`InheritedSeries`].
//!
//! The former leader may go on writing for a moment, and its samples may be out of reach until it is back.

use super::series_ends::LOOKBACK;
use crate::check_service::{CheckMessage, CheckService};
use crate::checks::JOB;
use crate::inherited_series::{InheritedSeries, SeriesValues};
use crate::own_checks::{ORIGIN, OwnChecks};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::{join, spawn};
use strobe_broker_metrics::query_service::QueryService;
use strobe_promql::{CallerHandle, QueryError, QueryOutput};
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

pub(super) struct CheckTakeover {
    queries: Arc<QueryService>,
    service: Arc<CheckService>,
    pub(super) inherited: InheritedSeries,
    began_at: Instant,
    /// `None` once a search has seen everything that the former leader can have written.
    search_at: Option<Instant>,
    search: Option<RunningSearch>,
    has_warned: bool,
}

/// A query can wait seconds for a silent broker, and the checks must not.
struct RunningSearch {
    began_at: Instant,
    result: Receiver<Result<FoundSeries, QueryError>>,
    caller: CallerHandle,
    thread: Option<JoinHandle<()>>,
}

struct FoundSeries {
    values: SeriesValues,
    is_whole: bool,
}

impl CheckTakeover {
    pub(super) fn new(
        queries: Arc<QueryService>,
        service: Arc<CheckService>,
        now: Instant,
    ) -> Self {
        Self {
            queries,
            service,
            inherited: InheritedSeries::default(),
            began_at: now,
            search_at: Some(now),
            search: None,
            has_warned: false,
        }
    }

    /// Forgets what has been written, because some of it was lost, and may have been an end.
    pub(super) fn begin_again(&mut self, now: Instant) {
        self.inherited = InheritedSeries::default();
        self.began_at = now;
        self.search_at = Some(now + WAIT_MIN);
    }

    pub(super) fn is_over(&self, now: Instant) -> bool {
        self.search.is_none() && self.began_at + LOOKBACK + OVERLAP <= now
    }

    /// Returns the samples to store. Call it about once a second, when all results have been stored.
    pub(super) fn turn(&mut self, own: &OwnChecks, now: Instant) -> Vec<RemoteSeries> {
        self.finish_search(own, now);

        let is_due = self.search_at.is_some_and(|at| at <= now) && !self.is_over(now);
        if is_due && self.search.is_none() {
            self.start_search(!own.is_empty() || self.inherited.has_checks(), now);
        }
        self.inherited.take_ends(own, wall_ms())
    }

    fn finish_search(&mut self, own: &OwnChecks, now: Instant) {
        let Some(search) = &self.search else { return };
        let is_after_overlap = self.began_at + OVERLAP <= search.began_at;
        self.search_at = Some(now + (now - self.began_at).clamp(WAIT_MIN, WAIT_MAX));

        match search.result.try_recv() {
            Err(TryRecvError::Empty) => return,
            Ok(Ok(found)) => {
                self.inherited.set_found(found.values, own);
                self.search_at.take_if(|_| found.is_whole && is_after_overlap);
            }
            Ok(Err(why)) => self.warn(&why),
            Err(why @ TryRecvError::Disconnected) => self.warn(&why),
        }
        self.search = None;
    }

    fn start_search(&mut self, has_checks: bool, now: Instant) {
        let (sender, result) = sync_channel(1);
        let caller = CallerHandle::default();
        let own_caller = caller.clone();
        let queries = Arc::clone(&self.queries);
        let service = Arc::clone(&self.service);

        let search = move || {
            // The receiver outlives the thread, so the result cannot be lost.
            drop(sender.send(find(&queries, &own_caller, has_checks)));
            service.send(CheckMessage::SearchDone);
        };
        match spawn("strobe-takeover", search) {
            Ok(thread) => {
                self.search =
                    Some(RunningSearch { began_at: now, result, caller, thread: Some(thread) });
            }
            Err(why) => self.warn(&why),
        }
    }

    fn warn(&mut self, why: &dyn std::error::Error) {
        if !std::mem::replace(&mut self.has_warned, true) {
            log::warn!(
                "cannot read the earlier series of the checks, so those that have ended may stay visible for up \
                 to 5 minutes: {why}"
            );
        }
    }
}

impl Drop for RunningSearch {
    /// The thread holds the store, which must be closed when the broker has stopped.
    fn drop(&mut self) {
        self.caller.leave();
        join(self.thread.take());
    }
}

fn find(
    queries: &QueryService,
    caller: &CallerHandle,
    has_checks: bool,
) -> Result<FoundSeries, QueryError> {
    queries.run(caller, |query| {
        let read = |promql: &str| {
            query.engine.instant(promql, query.now_ms, query.limits, query.deadline).map(values_of)
        };

        // Most brokers have no checks, and a selector without a metric's name is expensive.
        let mut values = read(ORIGIN)?;
        if has_checks || !values.is_empty() {
            values = read(&format!(r#"{{job="{JOB}"}}"#))?;
        }
        Ok(FoundSeries { values, is_whole: query.warnings().is_empty() })
    })
}

fn values_of(output: QueryOutput) -> SeriesValues {
    let QueryOutput::Vector(series) = output else { return SeriesValues::new() };
    let values = series.into_iter().map(|(labels, sample)| {
        let pairs = labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
        (Labels::new(pairs.collect()), sample.value)
    });
    values.collect()
}

/// By then a former leader has noticed that it is none.
const OVERLAP: Duration = Duration::from_secs(15);
const WAIT_MIN: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(10);
