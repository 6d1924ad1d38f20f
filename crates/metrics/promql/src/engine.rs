//! The entry point: instant queries, range queries and label lookups.
//!
//! A broker builds one [`QueryEngine`]. For each request it calls `for_query`, then `instant` or `range` on
//! the result, and last collects `notes` and the store's warnings.

use crate::context::{Evaluation, HistogramUse, QueryAudience};
use crate::deadline::{Deadline, WorkMeter};
use crate::error::QueryError;
use crate::label_lists::LabelListQuestion;
use crate::limits::QueryLimits;
use crate::memory::{QueryMemory, is_out_of_memory};
use crate::notes::QueryNotes;
use crate::options::ReadOptions;
use crate::owners::SeriesOwners;
use crate::parse::{parse, parse_for_step};
use crate::peers::{PeerSelection, PeerSelector, PeerStores};
use crate::pushdown::{self, StepsQuestion};
use crate::read_plan::ReadBudget;
use crate::result_cache::{CacheableQuery, ChangesQuestion, ResultCache, look_ahead_ms};
use crate::runs::{SHORT_WINDOW_SHARE, longest_window};
use crate::scope::LabelScope;
use crate::standing::{SharedWork, StandingQuery, StandingRound, answer_peer};
use crate::syntax::{matchers, millis, without_parens};
use crate::value::{ExpressionValue, RawSeries, Sample, SeriesLabels, StepGrid, drop_empty};
use crate::version::PromQlVersion;
use promql_parser::parser::Expr;
use promql_parser::parser::value::ValueType;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use strobe_store::{LabelMatcher, LabelQuestion, PageDepth, Store, TimeRange};

/// Answers queries from a store. Cheap to clone; several threads may ask at once.
#[derive(Clone, Debug)]
pub struct QueryEngine {
    store: Store,
    peers: Option<Arc<dyn PeerStores>>,
    /// The way to the peers for one query; set by [`Self::for_query`].
    peer_selector: Option<Arc<dyn PeerSelector>>,
    options: ReadOptions,
    scope: LabelScope,
    standing: Arc<SharedWork>,
    results: Arc<ResultCache>,
    is_caching: bool,
    notes: QueryNotes,
    audience: QueryAudience,
    version: PromQlVersion,
    returns_histograms: bool,
    /// Accessed with relaxed ordering, since no other data is published through it.
    peak_bytes: Arc<AtomicUsize>,
}

/// A query's result.
#[derive(Clone, PartialEq, Debug)]
pub enum QueryOutput {
    /// A number.
    Scalar(Sample),
    /// A text and the time it was asked for.
    Text(i64, String),
    /// Series at one moment.
    Vector(Vec<(SeriesLabels, Sample)>),
    /// Series over time.
    Matrix(Vec<RawSeries>),
}

/// The result of a [`StandingQuery`].
#[derive(Clone, PartialEq, Debug)]
pub struct StandingAnswer {
    pub output: QueryOutput,
    /// What could not be read. If there is anything, `output` rests on a part of the data.
    pub warnings: Vec<strobe_store::Note>,
}

impl QueryEngine {
    /// Creates an engine that reads only `store`.
    #[must_use]
    pub fn new(store: Store) -> Self {
        let notes = QueryNotes::default();
        let (audience, peak_bytes) = (QueryAudience::PrometheusClient, Arc::default());
        let (options, standing) = (ReadOptions::default(), Arc::default());
        Self {
            store,
            peers: None,
            peer_selector: None,
            options,
            scope: LabelScope::default(),
            version: PromQlVersion::default(),
            returns_histograms: false,
            results: Arc::default(),
            is_caching: false,
            standing,
            notes,
            audience,
            peak_bytes,
        }
    }

    /// Makes queries read the stores of other brokers as well.
    #[must_use]
    pub fn with_peers(self, peers: impl PeerStores + 'static) -> Self {
        Self { peers: Some(Arc::new(peers)), ..self }
    }

    /// Changes how this engine, and those made from it, read.
    #[must_use]
    pub fn with_options(self, options: ReadOptions) -> Self {
        let subquery_step_ms = options.subquery_step_ms.or(self.options.subquery_step_ms);
        Self { options: ReadOptions { subquery_step_ms, ..options }, ..self }
    }

    /// Keeps the series of each limited writer from deciding the results about others. This is no longer PromQL, and
    /// only for the queries of Strobe's own rules.
    #[must_use]
    pub fn with_owners(mut self, owners: SeriesOwners) -> Self {
        self.options.owners = owners;
        self
    }

    /// Gives all samples of a host its present labels, so that the windows of rules span a change of those.
    #[must_use]
    pub fn ignoring_label_history(mut self) -> Self {
        self.options.ignores_label_history = true;
        self
    }

    /// Chooses the dialect of this engine, and of those made from it.
    #[must_use]
    pub fn with_version(self, version: PromQlVersion) -> Self {
        Self { version, ..self }
    }

    /// Sets how far an instant selector looks back. `None` stands for 5 minutes.
    #[must_use]
    pub fn with_lookback(mut self, lookback_ms: Option<i64>) -> Self {
        self.options.lookback_ms = lookback_ms;
        self
    }

    /// Sets the step of a subquery that names none. `None` stands for one minute.
    #[must_use]
    pub fn with_subquery_step(mut self, step_ms: Option<i64>) -> Self {
        self.options.subquery_step_ms = step_ms;
        self
    }

    /// Returns the dialect.
    #[must_use]
    pub fn version(&self) -> PromQlVersion {
        self.version
    }

    /// Returns an engine whose results may be the parts of native histograms, for [`crate::regroup_histograms`].
    #[must_use]
    pub fn returning_histograms(&self) -> Self {
        Self { returns_histograms: true, ..self.clone() }
    }

    /// Lets a range query reuse the steps of earlier ones. Each query then needs its own [`Self::for_query`].
    #[must_use]
    pub fn with_result_cache(self, is_caching: bool) -> Self {
        Self { is_caching, ..self }
    }

    /// Returns about how many bytes the cached results take.
    #[must_use]
    pub fn cached_bytes(&self) -> usize {
        self.results.bytes()
    }

    /// Returns whether this query's result consists of such parts.
    #[must_use]
    pub fn has_returned_histograms(&self) -> bool {
        self.notes.returns_histograms()
    }

    /// Limits which stored series this engine, and those made from it, can select. An overlay that is
    /// given afterwards is not limited, and neither is [`Self::store`].
    #[must_use]
    pub fn with_scope(mut self, scope: LabelScope) -> Self {
        // The present overlay was filled without the limit, so the store answers in its place.
        if scope.is_limited() {
            self.options.overlay = None;
        }
        Self { scope, ..self }
    }

    /// Returns which series this engine can select.
    #[must_use]
    pub fn scope(&self) -> &LabelScope {
        &self.scope
    }

    /// Returns whether this query's engine has other brokers to ask.
    #[must_use]
    pub fn has_peers(&self) -> bool {
        self.peer_selector.is_some()
    }

    /// Returns an engine for one query. Afterwards, [`Store::warnings`] of its store tell what the answer
    /// lacks, and [`Self::notes`] what else the user should know.
    #[must_use]
    pub fn for_query(&self) -> Self {
        let peer_selector = self.peers.as_ref().and_then(|peers| peers.begin_query());

        // The peak is shared by all queries; notes and warnings belong to this one.
        let peak_bytes = Arc::clone(&self.peak_bytes);
        let notes = QueryNotes::default();
        let (store, audience) = (self.store.for_query(), self.audience);
        let (options, standing) = (self.options.clone(), Arc::clone(&self.standing));
        Self {
            store,
            peers: None,
            peer_selector,
            options,
            scope: self.scope.clone(),
            version: self.version,
            returns_histograms: self.returns_histograms,
            results: Arc::clone(&self.results),
            is_caching: self.is_caching,
            standing,
            notes,
            audience,
            peak_bytes,
        }
    }

    /// Returns an engine for charts: the rate of a host that appeared in the middle of a window is taken
    /// over the time since then.
    #[must_use]
    pub fn for_charts(&self) -> Self {
        Self { audience: QueryAudience::Chart, ..self.clone() }
    }

    /// Returns the remarks on the result, which Prometheus calls infos.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        self.notes.all()
    }

    /// Returns those of the notes that are of one of these kinds.
    #[must_use]
    pub fn notes_of(&self, kinds: &[crate::RemarkKind]) -> Vec<String> {
        self.notes.of_kinds(kinds)
    }

    /// Returns how many samples have been read since [`Self::for_query`].
    #[must_use]
    pub fn samples_read(&self) -> u64 {
        self.notes.samples_read()
    }

    /// Returns the store that this engine reads.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Returns the store, extended by what other brokers have of the selected series.
    ///
    /// # Errors
    /// The query timed out, or the matchers reach beyond the scope: see [`LabelScope::narrow`].
    pub fn store_with_peers(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        depth: PageDepth,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<Store, QueryError> {
        // The caller selects with the same matchers next, so adding the scope only here would not be enough.
        if !self.scope.covers(matchers) {
            return Err(QueryError::Internal("a selection reaches beyond its label scope"));
        }

        let limits = limits.store();
        self.select_at_peers(
            PeerSelection { matchers, range, depth, limits, labels: None },
            deadline,
        )
    }

    /// Returns the sorted label names, or values of one label, of series here and at other brokers.
    ///
    /// # Errors
    /// The query timed out, or the answer is too large.
    pub fn label_names_or_values(
        &self,
        question: &LabelQuestion,
        matchers: &[LabelMatcher],
        range: TimeRange,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<Vec<String>, QueryError> {
        let matchers = &*self.scope.narrow(matchers);
        if let Some(peers) = self.peer_selector.as_deref() {
            let question =
                LabelListQuestion { list: question.clone(), matchers: matchers.to_vec(), range };
            if let Some(texts) = question.ask_all(&self.store, peers, deadline)? {
                return Ok(texts);
            }
        }

        let (depth, limits, labels) = (PageDepth::Names, limits.store(), Some(question));
        let selection = PeerSelection { matchers, range, depth, limits, labels };
        let store = self.select_at_peers(selection, deadline)?;
        Ok(store.label_texts(question, matchers, range)?)
    }

    fn select_at_peers(
        &self,
        selection: PeerSelection<'_>,
        deadline: Deadline<'_>,
    ) -> Result<Store, QueryError> {
        let Some(peer_selector) = &self.peer_selector else { return Ok(self.store.clone()) };
        Ok(self.store.with(peer_selector.select(selection, &self.store, deadline)?))
    }

    /// Returns the most bytes that any query held since the last call.
    #[must_use]
    pub fn take_peak_bytes(&self) -> usize {
        self.peak_bytes.swap(0, Ordering::Relaxed)
    }

    pub(crate) fn evaluation<'a>(
        &'a self,
        range: TimeRange,
        limits: &'a QueryLimits,
        deadline: Deadline<'a>,
    ) -> Result<Evaluation<'a>, QueryError> {
        deadline.begin_attempt();
        // The clock has run since the query arrived, so it may be late before any work is done.
        deadline.check()?;

        let memory = QueryMemory::new(limits.memory_max, Arc::clone(&self.peak_bytes));
        let mut meter = WorkMeter::new(deadline, limits.run_values_max()).with_memory(memory);
        meter.tolerates_duplicates = !self.options.owners.is_empty();

        // Nor may a limited writer disturb a rule by sending one of its metrics as a histogram.
        let mut histograms = HistogramUse::new(self.returns_histograms);
        histograms.are_left_out = meter.tolerates_duplicates.into();
        Ok(Evaluation {
            store: &self.store,
            peer_selector: self.peer_selector.as_deref(),
            options: &self.options,
            scope: &self.scope,
            limits,
            meter,
            range,
            samples_scanned: AtomicU64::new(0),
            budget: ReadBudget::default(),
            notes: &self.notes,
            audience: self.audience,
            shortcut: None,
            version: self.version,
            histograms,
        })
    }

    /// Calls `attempt`, and again with coarser tiers for as long as it fails by reading too much.
    fn evaluate<'a>(
        &'a self,
        range: TimeRange,
        limits: &'a QueryLimits,
        deadline: Deadline<'a>,
        attempt: impl Fn(&mut Evaluation<'a>) -> Result<QueryOutput, QueryError>,
    ) -> Result<QueryOutput, QueryError> {
        let mut budget = ReadBudget::default();
        loop {
            let mut evaluation = Evaluation { budget, ..self.evaluation(range, limits, deadline)? };
            budget = match attempt(&mut evaluation) {
                Ok(output) => return Ok(output),
                Err(error) => evaluation.budget.after(&error).ok_or(error)?,
            };
            self.notes.forget_approximations();
        }
    }

    /// Evaluates a query at one moment.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub fn instant(
        &self,
        text: &str,
        at_ms: i64,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<QueryOutput, QueryError> {
        let (expr, range) = (parse(text)?, TimeRange { start_ms: at_ms, end_ms: at_ms });
        self.evaluate(range, limits, deadline, |evaluation| Self::instant_parsed(&expr, evaluation))
    }

    /// Evaluates a query that is asked repeatedly, with the result of [`Self::instant`] up to the order of
    /// unsorted series and the rounding of sums. An agent's row that arrives after a first query for
    /// `at_ms` may count only for later times. The engine must come from [`Self::for_query`].
    ///
    /// # Errors
    /// See [`QueryError`].
    pub fn standing(
        &self,
        query: &StandingQuery,
        at_ms: i64,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<StandingAnswer, QueryError> {
        let mut round = StandingRound::new(&self.standing, query.interval_ms);
        round.is_lazy = query.is_lazy;
        let range = TimeRange { start_ms: at_ms, end_ms: at_ms };
        let output = self.evaluate(range, limits, deadline, |evaluation| {
            // Summaries give Prometheus' functions, not the charts' variants. They are shared by all queries, and
            // so know nothing of a scope.
            if self.audience == QueryAudience::PrometheusClient && !self.scope.is_limited() {
                evaluation.shortcut = Some(&round);
            }
            Self::instant_parsed(&query.expr, evaluation)
        });

        query.keep(round.finish(), output.is_ok());
        self.standing.expire(at_ms);
        Ok(StandingAnswer { output: output?, warnings: self.store.warnings() })
    }

    /// Answers a question that [`PeerSelector::ask_standing`] has brought from another broker. If the
    /// deadline passes, the answer has it ask again, and the work goes on from there.
    #[must_use]
    pub fn answer_standing(
        &self,
        question: &str,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Vec<u8> {
        if let Ok(question) = serde_json::from_str::<ChangesQuestion>(question) {
            return question.answer(&self.store);
        }
        if let Ok(question) = serde_json::from_str::<LabelListQuestion>(question) {
            return question.answer(&self.store);
        }

        // The question has its own times.
        let evaluation = self.evaluation(TimeRange { start_ms: 0, end_ms: 0 }, limits, deadline);
        let Ok(evaluation) = evaluation else { return Vec::new() };
        match serde_json::from_str::<StepsQuestion>(question) {
            Ok(question) => pushdown::answer_peer(&question, evaluation),
            Err(_) => answer_peer(&self.standing, question, &evaluation),
        }
    }

    /// Returns about how many bytes are kept for standing queries: at most twice [`QueryLimits::memory_max`].
    #[must_use]
    pub fn standing_bytes(&self) -> usize {
        self.standing.bytes()
    }

    fn instant_parsed(expr: &Expr, evaluation: &Evaluation<'_>) -> Result<QueryOutput, QueryError> {
        let at_ms = evaluation.range.end_ms;
        let steps = StepGrid::once(at_ms);

        // A range vector is no value of an expression, but it may be the result of a whole instant query.
        match without_parens(expr) {
            Expr::MatrixSelector(matrix) => {
                let (at, offset) = (matrix.vs.at.as_ref(), matrix.vs.offset.as_ref());
                let mut range = evaluation.timing(steps, at, offset)?.span(millis(matrix.range)?);
                range.start_ms = evaluation.version.first_ms(range.start_ms);
                if let Some(series) = evaluation.read_overlay_raw(&matrix.vs, range)? {
                    return Ok(QueryOutput::Matrix(series));
                }
                let series = evaluation.read_result(&matchers(&matrix.vs)?, range)?;
                return Ok(QueryOutput::Matrix(series));
            }
            Expr::Subquery(subquery) => {
                return Ok(QueryOutput::Matrix(evaluation.subquery(subquery, steps)?));
            }
            _ => {}
        }

        Ok(match evaluation.eval_result(expr, steps)? {
            ExpressionValue::Scalar(values) => QueryOutput::Scalar(only_sample(at_ms, &values)),
            ExpressionValue::Text(text) => QueryOutput::Text(at_ms, text),
            ExpressionValue::Vector(vector) => {
                // The series are not sorted here: `sort` and `topk` have put them in the order that was
                // asked for.
                let vector = drop_empty(vector).into_iter();
                QueryOutput::Vector(
                    vector.map(|s| (s.labels, only_sample(at_ms, &s.values.stored))).collect(),
                )
            }
        })
    }

    /// Evaluates a query every `step_ms` from the start of `range` to its end.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub fn range(
        &self,
        text: &str,
        range: TimeRange,
        step_ms: i64,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<QueryOutput, QueryError> {
        let mut expr = parse_for_step(text, step_ms)?;
        let steps = range_steps(range, step_ms, limits)?;
        if !matches!(expr.value_type(), ValueType::Scalar | ValueType::Vector) {
            let wanted = "must be Scalar or instant Vector";
            let found = expr.value_type();
            return Err(QueryError::Parse(format!(
                "invalid expression type {found:?} for range query, {wanted}"
            )));
        }

        let ahead_ms = look_ahead_ms(&mut expr).filter(|_| self.is_caching && steps.count > 1);
        let has_long_windows = millis(longest_window(&mut expr))?
            > range.end_ms.saturating_sub(range.start_ms) / SHORT_WINDOW_SHARE;

        self.evaluate(range, limits, deadline, |evaluation| {
            let attempt = |evaluation: &Evaluation<'_>| match ahead_ms
                .filter(|_| evaluation.budget.is_raw(&self.options))
            {
                Some(ahead_ms) => {
                    let query = CacheableQuery { text, expr: &expr, steps, ahead_ms };
                    evaluation.eval_cached(&self.results, &query)
                }
                None => evaluation.eval_range(&expr, steps),
            };

            // Each run would read most samples again, so there are as few as memory allows.
            if has_long_windows && limits.run_values_max() < limits.values_max {
                evaluation.meter.values_max = limits.values_max;
                match attempt(evaluation) {
                    Err(error) if is_out_of_memory(&error) => {}
                    matrix => return matrix.map(QueryOutput::Matrix),
                }
                deadline.begin_attempt();
                evaluation.meter.values_max = limits.run_values_max();
                evaluation.uncount_samples(evaluation.samples_scanned());
                evaluation.meter.memory.settle(0, 0)?;
            }
            attempt(evaluation).map(QueryOutput::Matrix)
        })
    }
}

/// Validates the parameters of a range query, with Prometheus' error messages.
fn range_steps(
    range: TimeRange,
    step_ms: i64,
    limits: &QueryLimits,
) -> Result<StepGrid, QueryError> {
    if range.end_ms < range.start_ms {
        return Err(QueryError::Parse("end timestamp must not be before start time".to_owned()));
    }
    if step_ms < 1 {
        return Err(QueryError::Parse(
            "zero or negative query resolution step widths are not accepted. Try a positive integer"
                .to_owned(),
        ));
    }

    // As in Prometheus, the limit applies to the intervals; there is one more step than that.
    let count = range.end_ms.saturating_sub(range.start_ms) / step_ms;
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    if limits.steps_max < count {
        return Err(QueryError::Parse(format!(
            "exceeded maximum resolution of {} points per timeseries. Try decreasing the query \
             resolution (?step=XX)",
            limits.steps_max
        )));
    }
    Ok(StepGrid { start_ms: range.start_ms, step_ms, count: count + 1 })
}

fn only_sample(at_ms: i64, values: &[f64]) -> Sample {
    Sample { at_ms, value: values.first().copied().unwrap_or(f64::NAN) }
}
