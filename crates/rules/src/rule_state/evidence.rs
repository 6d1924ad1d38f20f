//! Decides what it means that a series has left a rule's result, or has entered it, when data may be missing.
//!
//! For a rule in Prometheus' format, only an answer that is known to be incomplete counts: a partial one, one from an
//! [outage](super::data_outage), and those just after a restart or a [pause](super::late_samples). The questions are asked only when an alert begins or ends, and each at most once for a rule and round.

mod partial_waits;
mod pause_waits;
mod sample_age;
mod unscraped_targets;

use super::active_alert::{ActiveAlert, AlertProvenance, BACKLOG_MS, DoubtCause, ENDED_SERIES_MS};
use super::data_gap::{DataGap, SETTLE_MS, WINDOW_WAIT_MS_MAX};
use super::end_evidence::{EndEvidence, EndState};
use super::late_samples::LateSampleSearch;
use super::partial_recordings::PartialInput;
use super::round::{EvaluationRound, INSTANCE, SourceLiveness, UP, labels_agree};
use super::rule::RuleState;
use super::source::RecordedSample;
use crate::rule_file::{AlertHolding, MissingSeriesEffects, RuleDefinition};
use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use strobe_promql::{SeriesLabels, SeriesOwner, SeriesOwners};
use unscraped_targets::UnscrapedInputs;

/// Gathers evidence about the alerts of one rule in one round.
pub(super) struct EvidenceGatherer<'a> {
    rule: &'a RuleDefinition,
    is_default: bool,
    gap: Option<&'a DataGap>,
    partial_input: Option<&'a PartialInput>,
    /// Set after a failure that may have cost the newest samples.
    lost: Option<LateSampleSearch<'a>>,
    /// The series of the rule's answer without their name.
    answered: &'a HashSet<SeriesLabels>,
    answers: HashMap<String, Result<SeriesIndex, String>>,
    inputs: Option<RecordedInputs>,
    unscraped: Option<Vec<UnscrapedInputs>>,
    end: EndEvidence,
    /// Made when it is first needed.
    late: OnceCell<Option<LateSampleSearch<'a>>>,
}

/// What the recording rules that a rule reads do with their data.
#[derive(Clone, Copy)]
struct RecordedInputs {
    reads_up: bool,
    /// Whether a recorded series can end because all is well, as that of `count(ok == 0)` does.
    has_filter: bool,
    /// With those of the rule itself.
    missing_series: MissingSeriesEffects,
}

/// Why a firing alert is not in the result.
pub(super) enum AbsenceVerdict {
    /// Its condition has ended.
    Cleared,
    /// Its data is there, and `ends_when` does not hold.
    Persists,
    /// Its host was taken out of use.
    Retired,
    Unknown(DoubtCause, String),
}

/// The values of an answer, for looking up many alerts.
#[derive(Default)]
struct SeriesIndex {
    /// Keyed without the metric's name, which a comparison keeps and `bool` drops.
    by_labels: HashMap<SeriesLabels, f64>,
    largest_by_instance: HashMap<String, BTreeMap<SeriesOwner, f64>>,
    owners: SeriesOwners,
    /// The labels that the rule sets to nothing. They may change while the alert stays the same.
    erased_names: Vec<String>,
    /// The keys of `by_labels` without those, if there are any.
    without_erased: HashSet<SeriesLabels>,
}

impl<'a> EvidenceGatherer<'a> {
    pub(super) fn new(
        state: &'a RuleState,
        partial_input: Option<&'a PartialInput>,
        answered: &'a HashSet<SeriesLabels>,
    ) -> Self {
        let end = EndEvidence::default();
        Self {
            rule: &state.definition,
            is_default: state.is_default,
            gap: state.gap.as_ref(),
            partial_input,
            lost: state
                .failure
                .as_ref()
                .and_then(|failure| LateSampleSearch::of_failure(&state.definition, failure)),
            answered,
            answers: HashMap::new(),
            inputs: None,
            unscraped: None,
            end,
            late: OnceCell::new(),
        }
    }

    /// Returns why an alert that is due to fire must wait, if it may be only an effect of missing data.
    pub(super) fn reason_to_wait(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        if round.ignores_missing_data() {
            return None;
        }

        if self.may_be_an_effect(alert)
            && let Some(reason) = round.outage_reason(self.rule)
        {
            return Some(reason);
        }

        if let Some(reason) = self.input_that_may_raise(alert, round) {
            return Some(reason);
        }

        if let Some(reason) = self.pause_that_may_raise(alert, round) {
            return Some(reason);
        }

        // Lines that are there prove their condition, even if their host has died since.
        if self.rule.is_logql() {
            if !self.rule.can_fire_on_missing_data() {
                return None;
            }
            if let Some(gap) = self.gap.filter(|gap| self.may_hide_lines(gap, round)) {
                return Some(gap.reason.clone());
            }
        }

        if let Some(gap) = self.gap
            && (self.may_hold_through_gap(gap, alert, round)
                || self.awaits_next_sample(gap, alert, round))
        {
            return Some(gap.reason.clone());
        }

        // The samples that have ended its condition may still be with their sender.
        if let Some(inherited_ms) = alert.inherited_ms
            && self.rule.facts.first_selector.is_some()
            && (0..BACKLOG_MS).contains(&(round.now_ms - inherited_ms))
            && self.may_have_ended_unseen(inherited_ms, alert, round)
        {
            return Some(RESTARTED.to_owned());
        }

        let instance = alert.series.value(INSTANCE);
        // A rule that reads `up` is about lost hosts, so their loss must not hold it back.
        if round.follows_prometheus(self.rule) || instance.is_empty() || self.reads_up(round) {
            return None;
        }
        // If `up` cannot be read the alert fires: one too many is better than one too few.
        match round.liveness().ok()?.of(&alert.series) {
            SourceLiveness::Down => {}
            // Retiring a lost host must not set off all that was held back for it.
            SourceLiveness::Unlisted
                if alert.doubt.is_some() && round.source.is_retired(instance) =>
            {
                return Some(RETIRED.to_owned());
            }
            _ => return None,
        }

        // The rule about lost hosts may not have had its turn. If there is none, this alert is the only word.
        let waited_ms = alert.unknown_for_ms(round.now_ms);
        (waited_ms < LOSS_REPORT_MS || round.source.is_loss_reported(instance))
            .then(|| lost(instance))
    }

    /// Returns why a pending alert that is not in the result stays, if the result may only be incomplete.
    pub(super) fn reason_to_stay_pending(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        if round.ignores_missing_data() {
            return None;
        }
        if alert.provenance == AlertProvenance::Restored
            && alert.unknown_for_ms(round.now_ms) < ENDED_SERIES_MS
        {
            return Some(RESTARTED.to_owned());
        }

        // What would hold on missing data and does not has really ended.
        if !self.rule.facts.tests_absence
            && let Some(reason) = round.outage_reason(self.rule)
            && !self.has_seen_end(alert, round)
        {
            return Some(reason);
        }

        if self.partial_input.is_some_and(|input| round.now_ms - input.doubt.since_ms < SETTLE_MS)
            && let Some(reason) = self.input_that_may_hide(alert, round)
        {
            return Some(reason);
        }

        let gap = self.gap?;
        let may_be_hidden =
            round.now_ms - gap.since_ms < SETTLE_MS && !self.can_see_recovery(gap, alert, round);
        (may_be_hidden || self.has_come_within_reach(alert, round)).then(|| gap.reason.clone())
    }

    /// Finds out why a firing alert is not in the result.
    pub(super) fn judge_absence(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> AbsenceVerdict {
        if let Some(reason) = self.unscraped_reason(alert, round) {
            return AbsenceVerdict::Unknown(DoubtCause::Outage, reason);
        }

        let verdict = self.judge_data(alert, round);
        if let Some(gap) = self.gap
            && matches!(verdict, AbsenceVerdict::Cleared)
            && self.has_come_within_reach(alert, round)
        {
            return AbsenceVerdict::Unknown(DoubtCause::Outage, gap.reason.clone());
        }

        match verdict {
            AbsenceVerdict::Cleared if self.spans_restart(alert, round) => AbsenceVerdict::Unknown(
                DoubtCause::Outage,
                "its range includes a restart or a failover".to_owned(),
            ),
            AbsenceVerdict::Cleared => self
                .input_that_may_hide(alert, round)
                .or_else(|| self.pause_that_may_hide(alert, round))
                .map_or(verdict, |reason| AbsenceVerdict::Unknown(DoubtCause::Outage, reason)),
            verdict => verdict,
        }
    }

    /// Returns whether an alert may look cleared only because of a restart. However short that was, a rate or a count
    /// over its gap is too small.
    fn spans_restart(&self, alert: &ActiveAlert, round: &mut EvaluationRound<'_>) -> bool {
        if round.ignores_missing_data() {
            return false;
        }
        let now_ms = round.now_ms;
        let end_reach_ms = self.rule.end.as_ref().map_or(0, |end| end.facts.short_reach_ms);
        alert.was_restored_within(self.rule.facts.short_reach_ms, now_ms)
            || alert.was_restored_within(end_reach_ms, now_ms)
                && !self.end.is_seen_despite_gap(self.rule, alert, round)
    }

    /// Returns why `ends_when` has failed in this round.
    pub(super) fn end_error(&self) -> Option<String> {
        self.end.error()
    }

    /// Returns the reason that `ends_when` has given for the end of an alert.
    pub(super) fn end_reason(&self, alert: &ActiveAlert) -> Option<String> {
        self.end.reason_for(alert).map(str::to_owned)
    }

    fn judge_data(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> AbsenceVerdict {
        if let Some(reason) = round.outage_reason(self.rule) {
            return AbsenceVerdict::Unknown(DoubtCause::Outage, reason);
        }

        // Lines are not sampled, so a series that leaves a complete result has ended.
        if self.rule.is_logql() {
            let gap = self.gap.filter(|gap| self.may_hide_lines(gap, round));
            let gap = gap.filter(|_| !round.ignores_missing_data());
            let unknown =
                |gap: &DataGap| AbsenceVerdict::Unknown(DoubtCause::Outage, gap.reason.clone());
            return gap.map_or(AbsenceVerdict::Cleared, unknown);
        }

        let is_complete = self.gap.is_none() && alert.provenance != AlertProvenance::Restored;
        let verdict = match round.follows_prometheus(self.rule) {
            true if is_complete || round.ignores_missing_data() => {
                self.end.state_of(self.rule, alert, round).map(|state| match state {
                    Some(EndState::NotSeen) => AbsenceVerdict::Persists,
                    Some(EndState::Seen | EndState::NoData) | None => AbsenceVerdict::Cleared,
                })
            }
            true => self.judge_incomplete(alert, round),
            false => self.try_to_judge(alert, round),
        };

        if verdict.is_err()
            && let Some(why) = self.end_error()
        {
            let reason = format!("rule evaluation failed: {why}");
            return AbsenceVerdict::Unknown(DoubtCause::Outage, reason);
        }

        // Without its filters an expression can be too large or ambiguous for good, so this wait is short.
        let verdict = verdict.unwrap_or_else(|why| {
            AbsenceVerdict::Unknown(
                DoubtCause::EndedSeries,
                format!("its data cannot be checked: {why}"),
            )
        });

        let has_vanished =
            matches!(verdict, AbsenceVerdict::Unknown(cause, _) if cause != DoubtCause::Outage);
        let is_recovery = has_vanished
            && match self.rule.holding {
                // The rule's author has said that a series which vanishes is this rule's way to recover.
                AlertHolding::Fixed(wait_ms) => wait_ms == 0,
                AlertHolding::Auto => {
                    let is_early = alert.provenance == AlertProvenance::Restored
                        && alert.unknown_for_ms(round.now_ms) < ENDED_SERIES_MS;
                    !is_early && self.inputs(round).has_filter
                }
                AlertHolding::Off => false,
            };
        if is_recovery { AbsenceVerdict::Cleared } else { verdict }
    }

    /// Judges for a rule in Prometheus' format, whose answer is partial or among the first after a restart.
    fn judge_incomplete(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Result<AbsenceVerdict, String> {
        use AbsenceVerdict::{Cleared, Unknown};
        if let Some(gap) = self.gap
            && !self.can_see_recovery(gap, alert, round)
        {
            return Ok(Unknown(DoubtCause::Outage, gap.reason.clone()));
        }

        let liveness = round.liveness()?.of(&alert.series);
        let may_be_away = liveness == SourceLiveness::Unlisted
            && !self.inputs(round).has_filter
            && !round.source.is_retired(alert.series.value(INSTANCE));
        Ok(match self.judge_presence(alert, liveness, round)? {
            Unknown(DoubtCause::Outage, reason) if may_be_away => {
                Unknown(DoubtCause::Outage, reason)
            }
            // Agents take some time to come back. Alertmanager outwaits a restart of Prometheus likewise.
            Unknown(..) if alert.provenance == AlertProvenance::Restored => {
                Unknown(DoubtCause::EndedSeries, RESTARTED.to_owned())
            }
            _ => Cleared,
        })
    }

    fn try_to_judge(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Result<AbsenceVerdict, String> {
        let instance = alert.series.value(INSTANCE);
        let liveness = match instance {
            "" => SourceLiveness::Unlisted,
            _ => round.liveness()?.of(&alert.series),
        };
        let outage = |reason| Ok(AbsenceVerdict::Unknown(DoubtCause::Outage, reason));

        // This comes before a look at the data: the rate of a lost host is still there, and falls to nothing.
        if liveness == SourceLiveness::Down && !self.reads_up(round) {
            return outage(lost(instance));
        }
        if liveness == SourceLiveness::Unlisted
            && !instance.is_empty()
            && round.source.is_retired(instance)
        {
            return Ok(AbsenceVerdict::Retired);
        }
        if let Some(gap) = self.gap
            && !self.can_see_recovery(gap, alert, round)
        {
            return outage(gap.reason.clone());
        }
        if let Some(instance) = self.lost_contributor(alert, round)? {
            return outage(lost(&instance));
        }
        self.judge_presence(alert, liveness, round)
    }

    fn judge_presence(
        &mut self,
        alert: &ActiveAlert,
        liveness: SourceLiveness,
        round: &mut EvaluationRound<'_>,
    ) -> Result<AbsenceVerdict, String> {
        use AbsenceVerdict::{Cleared, Unknown};
        let (rule, gap, instance) = (self.rule, self.gap, alert.series.value(INSTANCE));
        match self.end.state_of(rule, alert, round)? {
            Some(EndState::Seen) => return Ok(Cleared),
            Some(EndState::NotSeen) => return Ok(AbsenceVerdict::Persists),
            Some(EndState::NoData) | None => {}
        }
        let no_end = || Unknown(DoubtCause::EndedSeries, NO_END.to_owned());

        // The new expression may never yield the old labels, so their absence is no sign of missing data.
        if alert.provenance == AlertProvenance::Edited {
            return Ok(Cleared);
        }

        let Some(query) = &rule.facts.presence_query else {
            // After a restart, agents take some time to come back, and recording rules to run.
            let is_early = alert.provenance == AlertProvenance::Restored
                && !rule.facts.tests_absence
                && rule.facts.first_selector.is_some();
            return Ok(match liveness {
                SourceLiveness::HostDown => Unknown(DoubtCause::Outage, lost(instance)),
                _ if rule.end.is_some() => no_end(),
                _ if is_early => Unknown(DoubtCause::EndedSeries, SERIES_GONE.to_owned()),
                _ => Cleared,
            });
        };
        let (present, series) = (self.ask(query, round)?, alert.series.without_name());
        if present.contains(&series) {
            // The series of the end may not exist yet, as a counter of successes before the first one.
            if rule.end.is_some() {
                let is_misfit = self.end.is_misfit(alert);
                return Ok(if is_misfit { no_end() } else { AbsenceVerdict::Persists });
            }
            // Data that was missing may have arrived only after the rule's own query.
            let was_missing =
                alert.doubt.is_some() || alert.provenance == AlertProvenance::Restored;
            let holds = was_missing && self.ask(rule.query(), round)?.contains(&series);
            return Ok(if holds {
                Unknown(DoubtCause::EndedSeries, "its data has only just resumed".to_owned())
            } else {
                Cleared
            });
        }

        let is_sending =
            liveness == SourceLiveness::Up || present.largest_of_instance(&alert.series).is_some();
        Ok(match (liveness, gap) {
            (SourceLiveness::HostDown | SourceLiveness::Down, _) => {
                Unknown(DoubtCause::Outage, lost(instance))
            }
            (SourceLiveness::Unlisted, Some(gap)) => {
                Unknown(DoubtCause::Outage, gap.reason.clone())
            }
            _ if is_sending => Unknown(DoubtCause::EndedSeries, SERIES_GONE.to_owned()),
            _ => Unknown(DoubtCause::SilentSource, "no data is arriving for it".to_owned()),
        })
    }

    /// Returns a host that fed an aggregate until it was lost just now. `max(temperature) > 90` also ceases to
    /// hold when the hot host dies.
    fn lost_contributor(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Result<Option<String>, String> {
        let facts = &self.rule.facts;
        let Some(selector) = &facts.first_selector else { return Ok(None) };

        // In a large fleet some host has always just been lost, so the wait is counted from the alert.
        let range_ms = facts.window_ms.min(WINDOW_WAIT_MS_MAX) + SETTLE_MS;
        let is_recent =
            alert.doubt.as_ref().is_none_or(|doubt| round.now_ms - doubt.since_ms < SETTLE_MS);
        if !is_recent
            || !self.spans_hosts(alert)
            || self.reads_up(round)
            || !round.liveness()?.has_lost_hosts
        {
            return Ok(None);
        }

        let query =
            format!("last_over_time({selector}[{range_ms}ms]) and on (instance, job) (up == 0)");
        let lost_series = self.ask(&query, round)?.by_labels.keys().take(LOST_SERIES_MAX);
        let lost_series =
            lost_series.filter(|series| round.owners.may_decide(series, &alert.series));
        let contributing = lost_series.filter(|series| labels_agree(&alert.series, series));
        Ok(contributing.map(|series| series.value(INSTANCE)).min().map(str::to_owned))
    }

    /// Returns whether the rule is about `up`, directly or through recording rules.
    fn reads_up(&mut self, round: &mut EvaluationRound<'_>) -> bool {
        self.rule.reads(UP) || self.inputs(round).reads_up
    }

    fn inputs(&mut self, round: &mut EvaluationRound<'_>) -> RecordedInputs {
        *self.inputs.get_or_insert_with(|| {
            let all = round.source.recording_rules();
            let rules = all.map(|all| all.inputs_of(self.rule)).unwrap_or_default();
            let filters = |rule: &&RuleDefinition| {
                rule.facts.presence_query.is_some() || rule.facts.tests_absence
            };
            let effects = rules.iter().map(|rule| rule.facts.missing_series);
            RecordedInputs {
                reads_up: rules.iter().any(|rule| rule.reads(UP)),
                has_filter: rules.iter().any(filters),
                missing_series: effects
                    .fold(self.rule.facts.missing_series, MissingSeriesEffects::reading),
            }
        })
    }

    /// Returns whether missing samples can make an alert's condition true, as they make a count or an increase too small.
    fn may_be_an_effect(&self, alert: &ActiveAlert) -> bool {
        let facts = &self.rule.facts;
        let can_shrink = self.spans_hosts(alert) || facts.window_ms > 0;
        facts.tests_absence || facts.tests_for_less && can_shrink
    }

    fn spans_hosts(&self, alert: &ActiveAlert) -> bool {
        self.rule.facts.has_aggregation && alert.series.value(INSTANCE).is_empty()
    }

    fn ask(
        &mut self,
        query: &str,
        round: &mut EvaluationRound<'_>,
    ) -> Result<&SeriesIndex, String> {
        let rule = self.rule;
        let read = || Ok(SeriesIndex::new(round.query(query)?.samples, rule, round.owners.clone()));
        self.answers.entry(query.to_owned()).or_insert_with(read).as_ref().map_err(String::clone)
    }
}

impl SeriesIndex {
    fn new(samples: Vec<RecordedSample>, rule: &RuleDefinition, owners: SeriesOwners) -> Self {
        let mut index = Self { erased_names: rule.erased_label_names(), owners, ..Self::default() };
        for RecordedSample { mut labels, value } in samples {
            let of_instance =
                index.largest_by_instance.entry(labels.value(INSTANCE).to_owned()).or_default();
            let largest = of_instance.entry(index.owners.owner_of(&labels)).or_insert(value);
            *largest = largest.max(value);
            labels.set(strobe_promql::NAME, String::new());
            if !index.erased_names.is_empty() {
                index.without_erased.insert(labels.without(&index.erased_names));
            }
            index.by_labels.insert(labels, value);
        }
        index
    }

    /// Returns the largest value among the series that have the instance of `series`, and a say about it.
    fn largest_of_instance(&self, series: &SeriesLabels) -> Option<f64> {
        let subject = self.owners.owner_of(series);
        let all = self.largest_by_instance.get(series.value(INSTANCE))?.iter();
        all.filter(|(owner, _)| owner.may_decide(&subject))
            .map(|(_, value)| *value)
            .reduce(f64::max)
    }

    /// Returns whether it has a series that makes the same alert as `series`.
    fn contains(&self, series: &SeriesLabels) -> bool {
        self.by_labels.contains_key(series)
            || self.without_erased.contains(&series.without(&self.erased_names))
    }
}

/// Returns whether an alert was held back for a lost host that is up again.
pub(super) fn has_host_returned(alert: &ActiveAlert, round: &mut EvaluationRound<'_>) -> bool {
    is_held_for_lost_host(alert)
        && round.liveness().is_ok_and(|table| table.of(&alert.series) == SourceLiveness::Up)
}

pub(super) fn is_held_for_lost_host(alert: &ActiveAlert) -> bool {
    alert.unknown_reason().is_some_and(|reason| reason == lost(alert.series.value(INSTANCE)))
}

fn lost(instance: &str) -> String {
    format!("{instance} is down")
}

pub(super) const RETIRED: &str = "its host was retired";
const RESTARTED: &str = "no data has arrived since the restart";
const NO_END: &str = "`ends_when` has no series with its labels";
const SERIES_GONE: &str = "its series has disappeared";
/// How long a rule about lost hosts is given to notice one.
const LOSS_REPORT_MS: i64 = 60_000;
/// The series of lost hosts that each alert over several hosts is compared with.
const LOST_SERIES_MAX: usize = 10_000;
