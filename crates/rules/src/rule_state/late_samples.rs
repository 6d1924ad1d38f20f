//! Finds the series of a rule's result that a [pause](super::RuleDataSource::pauses) may have made wrong.
//!
//! After a pause an answer looks complete, but its inputs may be in one of two states:
//!
//! | state | cause | looked for |
//! |---|---|---|
//! | *behind*: no sample since the pause | the sender still has them | for [`BACKLOG_MS`] |
//! | *sparse*: the range has fewer samples than before | a scrape or a rule was missed, or a spool is on its way | until the range has passed |
//!
//! After a [`LossyFailure`] an input is behind until it has a new sample too, since a later one than its last may be lost.
//!
//! A result whose inputs are in neither state is trusted at once, since a blind wait would join two short faults and
//! drop a real one. The inputs are the series of the rule's first selector. Each query is asked at most once a round.

use super::active_alert::BACKLOG_MS;
use super::data_gap::{DataGap, FAILOVER_MS, SETTLE_MS};
use super::data_outage::RESUME_MS;
use super::round::{EvaluationRound, INSTANCE, labels_agree};
use super::source::{QueryAnswer, RecordedSample};
use crate::rule_file::RuleDefinition;
use crate::rule_state::data_outage::range_wait_ms;
use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use strobe_promql::SeriesLabels;
use strobe_store::DataOutage;

/// Answers for one rule in one round.
pub(super) struct LateSampleSearch<'a> {
    rule: &'a RuleDefinition,
    /// The latest pause, if senders may still be catching up after it.
    backlog: Option<DataOutage>,
    /// Whether all senders may have a backlog, and not only some late agent.
    pub(super) follows_pause: bool,
    /// Whether the range includes a pause, in which scrapes may have been missed.
    has_pause_in_range: bool,
    /// The longest pause that is a noticeable share of the rule's range.
    hole: Option<DataOutage>,
    /// The time from which a sample is sure to be the newest, if that is not the end of `backlog`.
    trusted_from_ms: Option<i64>,
    behind: Option<InputSeries>,
    sparse: Option<InputSeries>,
    repeated: OnceCell<Option<HashSet<SeriesLabels>>>,
}

/// The failure of a broker whose copy may lack its last samples. A query then takes the ones before them for current.
#[derive(Clone, Debug)]
pub(super) struct LossyFailure {
    outage: DataOutage,
    /// An older sample may have a lost successor that the rule has already seen.
    trusted_from_ms: i64,
}

#[derive(Default)]
pub(super) struct InputSeries {
    by_instance: HashMap<String, Vec<SeriesLabels>>,
}

impl LossyFailure {
    /// Returns `None` if there is none within a query's look-back. `previous_ms` is the time of the rule's last query.
    pub(super) fn find(previous_ms: Option<i64>, round: &mut EvaluationRound<'_>) -> Option<Self> {
        let outage = round.source.lossy_failure()?;
        if round.ignores_missing_data() || outage.ended_ago_ms >= SETTLE_MS {
            return None;
        }

        // If a sample had a successor by the failure, its series is sent at least that often. So once twice its age at
        // the failure has passed without another, it was the last.
        let failed_ms = round.now_ms - outage.ended_ago_ms;
        let last_from_ms = failed_ms - (outage.ended_ago_ms - FAILOVER_MS).max(0) / 2;

        // A sample that has come since the last query is news. A wait for its successor could lose a short event.
        let trusted_from_ms = last_from_ms.min(previous_ms.unwrap_or(round.query_ms));
        Some(Self { outage, trusted_from_ms })
    }
}

impl<'a> LateSampleSearch<'a> {
    /// Returns `None` if no pause concerns the rule.
    pub(super) fn new(rule: &'a RuleDefinition, round: &mut EvaluationRound<'_>) -> Option<Self> {
        if round.ignores_missing_data() {
            return None;
        }

        let pauses = round.source.pauses();
        let follows_pause = pauses.iter().any(|pause| pause.ended_ago_ms < BACKLOG_MS);
        let has_pause_in_range =
            pauses.iter().any(|pause| pause.ended_ago_ms < rule.facts.window_ms);
        let late_agent = round.source.has_late_samples().then(|| DataOutage {
            reason: strobe_store::Note::LateSamples.to_string(),
            length_ms: BACKLOG_MS,
            ended_ago_ms: 0,
        });

        let (mut backlogs, mut holes) = (Vec::new(), Vec::new());
        for pause in pauses.into_iter().chain(late_agent) {
            let Some(range_ms) = range_wait_ms(&pause, rule) else { continue };
            if range_ms > 0 && pause.ended_ago_ms < BACKLOG_MS + range_ms {
                holes.push(pause.clone());
            }
            if pause.ended_ago_ms < BACKLOG_MS {
                backlogs.push(pause);
            }
        }
        let backlog = backlogs.into_iter().min_by_key(|pause| pause.ended_ago_ms);
        let hole = holes.into_iter().max_by_key(|pause| pause.length_ms);
        let is_concerned = backlog.is_some() || hole.is_some();
        is_concerned.then_some(Self {
            rule,
            backlog,
            follows_pause,
            has_pause_in_range,
            hole,
            trusted_from_ms: None,
            behind: None,
            sparse: None,
            repeated: OnceCell::new(),
        })
    }

    /// Returns a search for the inputs that have had no sample since a broker failed with their newest ones. Returns
    /// `None` if the senders have had their time.
    pub(super) fn of_gap(
        rule: &'a RuleDefinition,
        gap: &DataGap,
        round: &EvaluationRound<'_>,
    ) -> Option<Self> {
        let ended_ago_ms = round.now_ms - gap.since_ms;
        if ended_ago_ms >= RESUME_MS || round.ignores_missing_data() {
            return None;
        }
        let outage = DataOutage { reason: gap.reason.clone(), length_ms: 0, ended_ago_ms };
        Self::of_inputs_behind(rule, outage, None)
    }

    /// Returns a search for the inputs whose newest sample a copy may lack.
    pub(super) fn of_failure(rule: &'a RuleDefinition, failure: &LossyFailure) -> Option<Self> {
        Self::of_inputs_behind(rule, failure.outage.clone(), Some(failure.trusted_from_ms))
    }

    /// Returns `None` if the rule reads no stored samples.
    fn of_inputs_behind(
        rule: &'a RuleDefinition,
        outage: DataOutage,
        trusted_from_ms: Option<i64>,
    ) -> Option<Self> {
        let reads_samples = !rule.is_logql() && range_wait_ms(&outage, rule).is_some();
        reads_samples.then(|| Self {
            rule,
            backlog: Some(outage),
            follows_pause: true,
            has_pause_in_range: false,
            hole: None,
            trusted_from_ms,
            behind: None,
            sparse: None,
            repeated: OnceCell::new(),
        })
    }

    /// Returns how long an alert may wait, however many pauses follow each other.
    pub(super) fn wait_ms_max(&self) -> i64 {
        self.rule.facts.window_ms.saturating_add(WAIT_MS_MAX / 2).min(WAIT_MS_MAX)
    }

    /// Returns the reason of the pause that the search is about.
    pub(super) fn reason(&self) -> Option<String> {
        self.backlog.as_ref().or(self.hole.as_ref()).map(|pause| pause.reason.clone())
    }

    pub(super) fn awaits_backlog(&self) -> bool {
        self.backlog.is_some() && !self.rule.is_logql()
    }

    /// Returns whether a pause is a noticeable share of the rule's range.
    pub(super) fn concerns_range(&self) -> bool {
        self.hole.is_some()
    }

    /// Returns the reason if an input of `series` is behind. Log lines give no such sign, so they always count.
    pub(super) fn behind_reason(
        &mut self,
        series: &SeriesLabels,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let pause = self.backlog.as_ref()?;
        if self.rule.is_logql() {
            return Some(pause.reason.clone());
        }

        let selector = self.rule.facts.first_selector.as_ref()?;
        let behind = self.behind.get_or_insert_with(|| {
            // With a `query_offset`, the query's time may lie before the pause's end.
            let due_ms = (round.now_ms - pause.ended_ago_ms).min(round.query_ms - USUAL_DELAY_MS);
            let due_s = self.trusted_from_ms.unwrap_or(due_ms) as f64 / 1000.0;
            InputSeries::read(&format!("timestamp({selector}) < {due_s}"), round)
        });
        behind
            .feeds(&series.without(&self.rule.facts.rewritten_labels), round)
            .then(|| pause.reason.clone())
    }

    /// Returns the reason if an input of `series` is sparse.
    pub(super) fn sparse_reason(
        &mut self,
        series: &SeriesLabels,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let pause = self.hole.as_ref().filter(|_| !self.rule.is_logql())?;
        let selector = self.rule.facts.first_selector.as_ref()?;
        let range_ms = self.rule.all_facts().map(|facts| facts.window_ms).max()?;
        let sparse = self.sparse.get_or_insert_with(|| {
            // The fullest of several earlier ranges is the measure, since another pause may have thinned one.
            let step_ms = (range_ms / 4).max(STEP_MS_MIN);
            let past_ms = pause.ended_ago_ms + pause.length_ms.min(PAST_MS) + step_ms + PAST_MS;
            let count = format!("count_over_time({selector}[{range_ms}ms])");
            let usual = format!("max_over_time({count}[{past_ms}ms:{step_ms}ms])");

            // A count can vary by one in ordinary operation. After a pause, that one may be a missed scrape.
            let slack = u8::from(!self.has_pause_in_range);
            let thinned = format!("{usual} unless {count} + {slack} >= 0.9 * {usual}");

            // A series with a stale marker has really ended, unless its agent was restarted with the broker.
            match self.follows_pause {
                true => InputSeries::read(&thinned, round),
                false => InputSeries::read(&format!("({thinned}) and {selector}"), round),
            }
        });
        sparse
            .feeds(&series.without(&self.rule.facts.rewritten_labels), round)
            .then(|| pause.reason.clone())
    }

    /// Returns the reason if a backlog has arrived since the rule's own query, and changes whether `series` is in it.
    pub(super) fn change_reason(
        &self,
        series: &SeriesLabels,
        was_in_result: bool,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let reason = self.backlog.as_ref().filter(|_| !self.rule.is_logql())?.reason.clone();
        let repeated = self.repeated.get_or_init(|| {
            let samples = repeat_query_at(self.rule, round.query_ms, round)?.samples;
            Some(samples.iter().map(|sample| sample.labels.without_name()).collect())
        });
        (repeated.as_ref()?.contains(series) != was_in_result).then_some(reason)
    }
}

impl InputSeries {
    /// If the query fails, the rule follows its result as Prometheus would.
    fn read(query: &str, round: &mut EvaluationRound<'_>) -> Self {
        Self::new(round.query(query).unwrap_or_default().samples)
    }

    pub(super) fn new(samples: Vec<RecordedSample>) -> Self {
        let mut inputs = Self::default();
        for RecordedSample { labels, .. } in samples {
            inputs.by_instance.entry(labels.value(INSTANCE).to_owned()).or_default().push(labels);
        }
        inputs
    }

    /// Returns whether one of these may have a share in `result`.
    pub(super) fn feeds(&self, result: &SeriesLabels, round: &EvaluationRound<'_>) -> bool {
        let instance = result.value(INSTANCE);
        let of_host = self.by_instance.get(instance).filter(|_| !instance.is_empty());
        let of_all = instance.is_empty().then(|| self.by_instance.values());
        let candidates = of_host.into_iter().chain(of_all.into_iter().flatten()).flatten();
        candidates.enumerate().any(|(index, input)| {
            index == COMPARED_MAX
                || labels_agree(result, input) && round.owners.may_decide(input, result)
        })
    }
}

/// Evaluates the rule's query anew. Under its own text, the source may answer from what it has read in this round.
pub(super) fn repeat_query_at(
    rule: &RuleDefinition,
    at_ms: i64,
    round: &mut EvaluationRound<'_>,
) -> Option<QueryAnswer> {
    // The line break ends a comment.
    round.source.query(&format!("({}\n)", rule.query()), at_ms).ok()
}

/// Twice this is within a query's look-back, so that a withheld series does not vanish.
pub(super) const WAIT_MS_MAX: i64 = 120_000;
/// Samples are that late in ordinary operation too.
const USUAL_DELAY_MS: i64 = 4_000;
/// How far before a pause the usual number of samples is looked for.
const PAST_MS: i64 = 120_000;
const STEP_MS_MIN: i64 = 5_000;
/// With more late inputs than this, every result counts as concerned.
const COMPARED_MAX: usize = 1_000;
