//! Answers the queries of replayed rules, and keeps in memory what they would have recorded.
//!
//! Most expressions depend only on the past and are answered from chunks. So is one that reads the replay's own
//! alerts, while none of those is active. Otherwise it has to be evaluated at each step; all that it reads besides
//! is then computed ahead, like a recorded series.

use super::chunk::{ChunkedQuery, QueryRunner};
use super::plan::RehearsalPlan;
use super::request::{QueryFailure, RehearsalError};
use super::syntax::{ALERT_METRICS, replayed_name};
use crate::labels::{ALERT_NAME, LabelSet};
use crate::log_rules::language::QueryLanguage;
use crate::rule_file::{RecordingRules, RuleDefinition};
use crate::rule_state::{QueryAnswer, RecordedSample, RuleDataSource};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use strobe_promql::{NAME, RawSeries, Sample, SeriesOverlay, StandingQuery};
use strobe_wire::schema::STALE;

/// The past, as the rules of one replay see it.
pub(super) struct ReplaySource<'a> {
    plan: &'a RehearsalPlan<'a>,
    pub(super) runner: QueryRunner<'a>,
    /// The overlay of the runner's engine.
    overlay: SeriesOverlay,
    /// The times of the rule whose turn it is.
    pub(super) cadence: RuleCadence,
    /// Set when the replay cannot go on.
    pub(super) abort: Option<RehearsalError>,
    /// Rules that ask at the same times share their answers.
    queries: BTreeMap<RuleCadence, HashMap<String, ReplayedQuery>>,
    parts_named: usize,
    /// How many samples each alert or metric has recorded.
    recorded_counts: HashMap<String, usize>,
    /// The values in the overlay and in all chunks.
    values_held: usize,
}

/// A rule asks about the multiples of `step_ms`, less `offset_ms`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct RuleCadence {
    pub(super) step_ms: i64,
    pub(super) offset_ms: i64,
}

/// A metric to compute from `start_ms` to the end of the replay.
#[derive(Clone, Copy)]
pub(super) struct MetricRecipe<'a> {
    pub(super) name: &'a str,
    pub(super) expression: &'a str,
    pub(super) language: QueryLanguage,
    pub(super) labels: &'a LabelSet,
    pub(super) start_ms: i64,
    pub(super) step_ms: i64,
}

enum ReplayedQuery {
    Chunked(Box<ChunkedQuery>),
    Feedback(Box<FeedbackQuery>),
    Failed(QueryFailure),
}

/// An expression that reads what the replay records.
struct FeedbackQuery {
    text: String,
    /// The names of the alerts and metrics that it reads of the replay.
    sources: BTreeSet<String>,
    /// How many samples they had recorded at the last answer.
    recorded_count: usize,
    /// Its answers hold until one of the sources records another sample.
    chunked: ChunkedQuery,
    /// Made when the first sample is recorded, which most alerts never do.
    stepped: Option<StandingQuery>,
}

impl<'a> ReplaySource<'a> {
    pub(super) fn new(
        plan: &'a RehearsalPlan<'a>,
        runner: QueryRunner<'a>,
        overlay: SeriesOverlay,
    ) -> Self {
        // Until the first of these is recorded, every step would search the store and the peers for it.
        let recorded = plan.feedback.metrics.iter().map(String::as_str);
        for metric in recorded.chain(ALERT_METRICS) {
            overlay.cover(&replayed_name(metric), i64::MIN);
        }

        let (cadence, queries) = Default::default();
        Self {
            plan,
            runner,
            overlay,
            cadence,
            abort: None,
            queries,
            parts_named: 0,
            recorded_counts: HashMap::new(),
            values_held: 0,
        }
    }

    /// Computes a metric into the overlay, where it hides what an older rule has stored under its name.
    pub(super) fn compute(&mut self, recipe: MetricRecipe<'_>) -> Result<(), QueryFailure> {
        let MetricRecipe { name, expression, language, labels, mut start_ms, step_ms } = recipe;
        self.overlay.cover(name, i64::MIN);

        let mut query = ChunkedQuery::new(expression.to_owned(), language, step_ms);
        while start_ms <= self.runner.end_ms {
            for mut series in query.evaluate_from(start_ms, &self.runner)? {
                self.hold(series.values.len())?;
                series.labels.set(NAME, name.to_owned());
                labels.0.iter().for_each(|(name, value)| series.labels.set(name, value.clone()));
                self.overlay.insert(series.labels.clone(), with_stale_markers(&series, step_ms));
            }
            start_ms = query.next_ms();
        }
        Ok(())
    }

    /// See [`ChunkedQuery::steady_count`].
    pub(super) fn steady_count(&self, expression: &str, at_ms: i64) -> Option<usize> {
        match self.queries.get(&self.cadence)?.get(expression)? {
            ReplayedQuery::Chunked(query) => query.steady_count(at_ms),
            ReplayedQuery::Feedback(query) => {
                let is_current = query.recorded_count == self.recorded_count(&query.sources);
                query.chunked.steady_count(at_ms).filter(|_| is_current)
            }
            ReplayedQuery::Failed(_) => None,
        }
    }

    fn recorded_count(&self, sources: &BTreeSet<String>) -> usize {
        sources.iter().filter_map(|name| self.recorded_counts.get(name)).sum()
    }

    fn answer(
        &mut self,
        query: &mut ReplayedQuery,
        at_ms: i64,
    ) -> Result<QueryAnswer, QueryFailure> {
        match query {
            ReplayedQuery::Chunked(query) => self.answer_from_chunk(query, at_ms),
            ReplayedQuery::Feedback(query) => self.answer_with_feedback(query, at_ms),
            ReplayedQuery::Failed(failure) => Err(failure.clone()),
        }
    }

    fn answer_from_chunk(
        &mut self,
        query: &mut ChunkedQuery,
        at_ms: i64,
    ) -> Result<QueryAnswer, QueryFailure> {
        // The answer may replace the query's chunk, so its values are counted anew.
        self.values_held -= query.values;
        let samples = query.samples_at(at_ms, &self.runner);
        self.hold(query.values)?;
        Ok(QueryAnswer { samples: samples?, partial_reason: None })
    }

    fn answer_with_feedback(
        &mut self,
        query: &mut FeedbackQuery,
        at_ms: i64,
    ) -> Result<QueryAnswer, QueryFailure> {
        let recorded_count = self.recorded_count(&query.sources);
        if std::mem::replace(&mut query.recorded_count, recorded_count) == recorded_count {
            return self.answer_from_chunk(&mut query.chunked, at_ms);
        }

        // The chunk was computed without the new samples. More are likely to follow, so no new one is made yet.
        self.values_held -= query.chunked.values;
        query.chunked.forget();
        let stepped = match &mut query.stepped {
            Some(stepped) => stepped,
            unset @ None => unset.insert(self.prepare_steps(&query.text, at_ms)?),
        };
        let QueryRunner { engine, limits, deadline, .. } = &self.runner;
        let answer = engine.standing(stepped, at_ms, limits, *deadline)?;
        QueryAnswer::from_output(answer.output).map_err(QueryFailure::Rule)
    }

    fn prepare(
        &mut self,
        text: &str,
        language: QueryLanguage,
    ) -> Result<ReplayedQuery, QueryFailure> {
        // A template can ask ever new expressions, so each counts against the memory.
        self.hold(text.len())?;
        let (feedback, step_ms) = (&self.plan.feedback, self.cadence.step_ms);
        let chunked = || {
            ReplayedQuery::Chunked(Box::new(ChunkedQuery::new(text.to_owned(), language, step_ms)))
        };
        if language == QueryLanguage::LogQl {
            return Ok(chunked());
        }
        let mut expr = strobe_promql::parse(text)?;
        let sources = feedback.sources_of(&mut expr);
        if sources.is_empty() {
            return Ok(chunked());
        }

        feedback.redirect(&mut expr);
        Ok(ReplayedQuery::Feedback(Box::new(FeedbackQuery {
            text: text.to_owned(),
            sources,
            recorded_count: 0,
            chunked: ChunkedQuery::new(expr.to_string(), language, step_ms),
            stepped: None,
        })))
    }

    /// Computes the parts of an expression that read no feedback, from `start_ms` on. Returns what is left of it.
    fn prepare_steps(&mut self, text: &str, start_ms: i64) -> Result<StandingQuery, QueryFailure> {
        let (feedback, step_ms) = (&self.plan.feedback, self.cadence.step_ms);
        let mut expr = strobe_promql::parse(text)?;
        let mut parts = Vec::new();
        feedback.extract_parts(&mut expr, &mut |part| {
            self.parts_named += 1;
            let name = replayed_name(&self.parts_named.to_string());
            parts.push((name.clone(), part.to_string()));
            name
        });
        for (name, expression) in &parts {
            let computed = self.compute(MetricRecipe {
                name,
                expression,
                language: QueryLanguage::PromQl,
                labels: &LabelSet::default(),
                start_ms,
                step_ms,
            });
            match computed {
                Ok(()) => {}
                // The part may fail at a few steps only. The whole expression then fails at just those.
                Err(QueryFailure::Rule(_)) => {
                    expr = strobe_promql::parse(text)?;
                    break;
                }
                Err(failure) => return Err(failure),
            }
        }

        feedback.redirect(&mut expr);
        Ok(StandingQuery::parse(&expr.to_string())?)
    }

    fn hold(&mut self, values: usize) -> Result<(), QueryFailure> {
        // Each has a time or an index beside it, and lies in a vector that may be half empty.
        self.values_held += values;
        let fits = self.values_held <= self.runner.limits.memory_max / (4 * size_of::<f64>());
        if fits { Ok(()) } else { Err(QueryFailure::Replay(RehearsalError::TooLarge)) }
    }

    /// Returns the text that a rule gets for a failure, and notes if it ends the replay.
    pub(super) fn explain(&mut self, failure: QueryFailure) -> String {
        match failure {
            QueryFailure::Rule(why) => why,
            QueryFailure::Replay(error) => self.abort.insert(error).to_string(),
        }
    }

    fn query_in(
        &mut self,
        language: QueryLanguage,
        expression: &str,
        at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        // The query is taken out while it is answered, which needs the rest of the source.
        let known = self.queries.entry(self.cadence).or_default().remove_entry(expression);
        let (text, mut query) = known.unwrap_or_else(|| {
            (
                expression.to_owned(),
                self.prepare(expression, language).unwrap_or_else(ReplayedQuery::Failed),
            )
        });
        let answer = self.answer(&mut query, at_ms);
        self.queries.entry(self.cadence).or_default().insert(text, query);
        answer.map_err(|failure| self.explain(failure))
    }
}

impl RuleDataSource for ReplaySource<'_> {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        self.query_in(QueryLanguage::PromQl, expression, at_ms)
    }

    fn query_logs(
        &mut self,
        _: &RuleDefinition,
        expression: &str,
        at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        self.query_in(QueryLanguage::LogQl, expression, at_ms)
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        // No rule would read these samples, so they need not take up memory.
        if !self.plan.has_feedback {
            return Ok(());
        }
        self.hold(samples.len()).map_err(|failure| self.explain(failure))?;
        for RecordedSample { mut labels, value } in samples {
            let metric = labels.value(NAME);
            let is_alert = ALERT_METRICS.contains(&metric);
            let source = if is_alert { labels.value(ALERT_NAME) } else { metric };
            *self.recorded_counts.entry(source.to_owned()).or_default() += 1;

            labels.set(NAME, replayed_name(metric));
            self.overlay.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }

    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        Some(&self.plan.recording_rules)
    }
}

/// Ends the series wherever a step has no value. If it goes on in the next chunk, that replaces the marker.
fn with_stale_markers(series: &RawSeries, step_ms: i64) -> impl Iterator<Item = Sample> {
    series.times.iter().zip(&series.values).enumerate().flat_map(
        move |(index, (&at_ms, &value))| {
            let marker = Sample { at_ms: at_ms + step_ms, value: f64::from_bits(STALE) };
            let ends = series.times.get(index + 1) != Some(&marker.at_ms);
            [Sample { at_ms, value }].into_iter().chain(ends.then_some(marker))
        },
    )
}
