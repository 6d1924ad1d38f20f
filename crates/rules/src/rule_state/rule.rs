//! One evaluation of one rule: from its query's result to changed alerts and samples to record.

use super::absent_hosts::{AbsentHosts, NOT_ALWAYS_ON, is_switched_off};
use super::active_alert::{ActiveAlert, AlertProvenance, BACKLOG_MS, DoubtCause};
use super::admission::admit;
use super::data_gap::DataGap;
use super::evidence::{AbsenceVerdict, EvidenceGatherer, RETIRED, has_host_returned};
use super::late_samples::LossyFailure;
use super::partial_recordings::{PartialInput, RecordingDoubt};
use super::round::EvaluationRound;
use super::source::RecordedSample;
use crate::alert::RESOLUTION;
use crate::alert_timer::PendingBreaks;
use crate::default_rules::is_heartbeat;
use crate::labels::{ALERT_NAME, LabelFingerprint, LabelSet};
use crate::rule_file::{RuleDefinition, RuleKind};
use crate::rule_template::{TemplateContext, sample_value};
use gotmpl::Value;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use strobe_go_template::RenderError;
use strobe_promql::{NAME, SeriesLabels, SeriesOwner, SeriesOwners};
use strobe_wire::schema::STALE;

/// A rule with its alerts. A clone is cheap, and serves as a snapshot.
#[derive(Clone, Debug)]
pub struct RuleState {
    pub(super) definition: Arc<RuleDefinition>,
    pub(super) alerts: Arc<BTreeMap<LabelFingerprint, ActiveAlert>>,
    pub(super) is_default: bool,
    pub(super) last_error: Option<String>,
    pub(super) gap: Option<DataGap>,
    /// The time of its last query.
    pub(super) queried_ms: Option<i64>,
    /// Set if a copy has answered that query.
    pub(super) failure: Option<LossyFailure>,
    /// The series that were last recorded, and need a stale marker when they end.
    pub(super) written: Arc<BTreeSet<SeriesLabels>>,
    /// When the alerts were last recorded; `None` if their states have changed since.
    pub(super) written_ms: Option<i64>,
    /// Since when a recording rule has withheld samples after a pause.
    pub(super) withheld_since_ms: Option<i64>,
    /// Why it would still withhold samples, once that wait has reached its limit.
    pub(super) overdue_reason: Option<String>,
    /// Whether a recording rule has had a result.
    pub(super) has_recorded: bool,
    /// Set if its newest samples may lack data that a failed broker has.
    pub(super) recording_doubt: Option<RecordingDoubt>,
}

impl RuleState {
    pub(super) fn new(definition: Arc<RuleDefinition>) -> Self {
        let (alerts, written) = (Arc::default(), Arc::default());
        Self {
            definition,
            alerts,
            is_default: false,
            last_error: None,
            gap: None,
            queried_ms: None,
            failure: None,
            written,
            written_ms: None,
            withheld_since_ms: None,
            overdue_reason: None,
            has_recorded: false,
            recording_doubt: None,
        }
    }

    /// Returns the rule as it was loaded.
    #[must_use]
    pub fn definition(&self) -> &Arc<RuleDefinition> {
        &self.definition
    }

    /// Returns the pending and firing alerts.
    pub fn alerts(&self) -> impl Iterator<Item = &ActiveAlert> {
        self.alerts.values()
    }

    /// Returns why the last evaluation failed.
    #[must_use]
    pub fn last_error(&self) -> Option<&str> {
        self.last_error.as_deref()
    }

    /// Returns what the data of the last evaluation lacked.
    #[must_use]
    pub fn partial_reason(&self) -> Option<&str> {
        self.gap.as_ref().map(|gap| gap.reason.as_str()).or(self.overdue_reason.as_deref())
    }

    /// Moves the times from which `for` and `keep_firing_for` count.
    pub(super) fn follow_clock_step(&mut self, step_ms: i64) {
        for alert in Arc::make_mut(&mut self.alerts).values_mut() {
            if alert.fired_ms.is_none() {
                alert.active_ms = alert.active_ms.saturating_add(step_ms);
            }
            alert.cleared_ms = alert.cleared_ms.map(|at_ms| at_ms.saturating_add(step_ms));
            alert.restored_ms = alert.restored_ms.map(|at_ms| at_ms.saturating_add(step_ms));
            alert.breaks.since_ms =
                alert.breaks.since_ms.map(|at_ms| at_ms.saturating_add(step_ms));
        }
    }

    /// Evaluates the rule, adds its changed alerts to the round, and returns the samples to record.
    pub(super) fn evaluate(&mut self, round: &mut EvaluationRound<'_>) -> Vec<RecordedSample> {
        self.overdue_reason = None;

        // Another group may note or end a doubt while the query runs.
        let input_before = PartialInput::find(&self.definition, round);
        let result = self.query(round);
        let partial_input = PartialInput::find(&self.definition, round).or(input_before);

        if self.definition.kind == RuleKind::Recording {
            let samples =
                result.and_then(|samples| self.record_result(samples, partial_input, round));
            self.last_error = samples.as_ref().err().cloned();
            return samples.unwrap_or_default();
        }

        let answered = result.iter().flatten().map(|sample| sample.labels.without_name()).collect();
        let holding = result.and_then(|samples| self.expand(samples, round));
        self.last_error = holding.as_ref().err().cloned();
        // A failed rule moves its alerts on too, so that they are marked as unknown.
        let mut alerts = holding.unwrap_or_default();
        admit(&self.definition, &self.alerts, &mut alerts, round);
        self.advance(alerts, &answered, partial_input.as_ref(), round);

        // A group that runs ten times a second need not write to the disk as often. In Prometheus it does.
        let is_fresh =
            self.written_ms.is_some_and(|at_ms| (0..REWRITE_MS).contains(&(round.now_ms - at_ms)));
        if is_fresh && !round.follows_prometheus(&self.definition) {
            return Vec::new();
        }
        self.written_ms = Some(round.now_ms);
        self.with_stale_markers(self.alerts().flat_map(ActiveAlert::samples).collect())
    }

    fn query(&mut self, round: &mut EvaluationRound<'_>) -> Result<Vec<RecordedSample>, String> {
        // A copy may begin or cease to answer while the query runs.
        let previous_ms = self.queried_ms.replace(round.query_ms);
        let failure_before = LossyFailure::find(previous_ms, round);
        let answer = round.query_for(&self.definition, self.definition.query())?;
        self.failure = LossyFailure::find(previous_ms, round).or(failure_before);

        let before = self.gap.take();
        self.gap =
            answer.partial_reason.map(|why| DataGap::after(before.as_ref(), why, round.now_ms));
        Ok(answer.samples)
    }

    /// Makes an alert of each series for which the condition holds.
    fn expand(
        &self,
        mut samples: Vec<RecordedSample>,
        round: &mut EvaluationRound<'_>,
    ) -> Result<BTreeMap<LabelFingerprint, ActiveAlert>, String> {
        let rule = &*self.definition;
        samples.retain(|sample| !rule.excepts(&sample.labels));
        if let Some(hysteresis) = &rule.hysteresis {
            // Between the two thresholds, only what fires already holds.
            let firing = self.alerts().filter(|alert| alert.fired_ms.is_some());
            let firing: BTreeSet<_> = firing.map(|alert| &alert.series).collect();
            samples.retain(|sample| {
                hysteresis.fires_at(sample.value) || firing.contains(&sample.labels)
            });
        }

        // A default rule serves all teams, so the series of one must not make it fail.
        let owners = if self.is_default { round.owners.clone() } else { SeriesOwners::default() };
        let cut_owners = cut_to_shares(&mut samples, &owners);
        check_count(samples.len(), ALERTS_PER_RULE_MAX, round)?;

        let EvaluationRound { now_ms, settings, .. } = *round;
        let mut query = |text: &str| {
            let samples = round.query_for(rule, text).map_err(RenderError::Arguments)?.samples;
            Ok(Value::List(
                samples.iter().map(|sample| sample_value(&sample.labels, sample.value)).collect(),
            ))
        };
        let mut context = TemplateContext::new(
            &settings.external_url,
            &settings.external_labels,
            now_ms,
            &mut query,
        );

        let mut alerts = BTreeMap::new();
        for RecordedSample { labels: series, value } in samples {
            context.select_series(&series, value);
            let mut labels: LabelSet = series.iter().filter(|(name, _)| *name != NAME).collect();
            for (name, template) in &rule.label_templates {
                labels.set(name, &context.expand(template));
            }
            // The name is set last, so that no label of the series or the rule replaces it.
            labels.set(ALERT_NAME, &rule.name);
            let annotations = rule.annotation_templates.iter();
            let mut annotations: LabelSet =
                annotations.map(|(name, template)| (name, context.expand(template))).collect();
            let owner = owners.owner_of(&series);
            if cut_owners.contains(&owner) {
                annotations.set(
                    "truncated",
                    "This rule has too many alerts, and some like this one are left out.",
                );
            }

            let (active_ms, held_ms) = (now_ms, now_ms);
            let alert = ActiveAlert {
                labels,
                annotations,
                series,
                value,
                active_ms,
                held_ms,
                ..ActiveAlert::default()
            };
            if let Some(twice) = alerts.insert(alert.labels.fingerprint(), alert)
                && !owner.is_limited()
            {
                return Err(same_labels(&SeriesLabels::from_pairs(twice.labels.0)));
            }
        }
        Ok(alerts)
    }

    /// Moves every alert on, given those whose condition holds now.
    fn advance(
        &mut self,
        mut alerts: BTreeMap<LabelFingerprint, ActiveAlert>,
        answered: &HashSet<SeriesLabels>,
        partial_input: Option<&PartialInput>,
        round: &mut EvaluationRound<'_>,
    ) {
        let (rule, now_ms) = (&*self.definition, round.now_ms);
        let mut evidence = EvidenceGatherer::new(self, partial_input, answered);
        let absent_hosts = AbsentHosts::default();

        // An alert that fired before its host was marked as not always on ends below.
        let restarted = Vec::from_iter(alerts.extract_if(.., |key, alert| {
            let is_firing = self.alerts.get(key).is_some_and(|old| old.fired_ms.is_some());
            is_firing && is_switched_off(rule, &alert.series, round)
        }));

        for (key, alert) in &mut alerts {
            if let Some(before) = self.alerts.get(key) {
                alert.continue_from(before, now_ms);
            }
            if alert.fired_ms.is_some() {
                alert.doubt = None;
            } else if let Some(reason) = absent_hosts.reason_for(rule, &alert.series, round) {
                // All of `for` remains afterwards, in which the targets on a rebooted host come back too.
                alert.breaks = PendingBreaks::whole(alert.active_ms);
                alert.mark_unknown(DoubtCause::Outage, reason.to_owned(), now_ms);
            } else {
                fire_if_due(rule, alert, &mut evidence, round);
            }
        }

        let mut has_new_state = false;
        for (key, before) in self.alerts.iter() {
            if alerts.contains_key(key) {
                continue;
            }
            let mut alert = before.clone();

            // Series that keep changing their labels must not pile up as unknown alerts.
            if self.outlasts_absence(&mut alert, &mut evidence, round)
                && alerts.len() < 2 * ALERTS_PER_RULE_MAX
            {
                alerts.insert(*key, alert);
                continue;
            }
            // Without this note, the reader would take the end of the alert for a recovery.
            let doubt = alert.doubt.take().map(|doubt| doubt.reason);
            if let Some(reason) = evidence.end_reason(&alert).or(doubt) {
                let note = format!("Resolved without evidence of recovery: {reason}.");
                alert.annotations.set(RESOLUTION, &note);
            }
            if let Some(mut report) = alert.report(rule, round.settings) {
                report.ends_ms = Some(now_ms);
                round.changes.push(report);
            }
            has_new_state = true;
        }

        // It is pending again at once, or the alerts that wait for the host would fire in between.
        for (key, mut alert) in restarted {
            alert.mark_unknown(DoubtCause::Outage, NOT_ALWAYS_ON.to_owned(), now_ms);
            alerts.insert(key, alert);
        }

        for (key, alert) in &alerts {
            let before = self.alerts.get(key);
            if !before.is_some_and(|before| alert.reports_same_as(before)) {
                round.changes.extend(alert.report(rule, round.settings));
            }
            has_new_state |= before.is_none_or(|before| before.fired_ms != alert.fired_ms);
        }
        if let Some(why) = evidence.end_error() {
            self.last_error = Some(why);
        }
        self.alerts = Arc::new(alerts);

        // A new state has to show in `ALERTS` at once, not at the next regular write.
        if has_new_state {
            self.written_ms = None;
        }
    }

    /// Updates an alert that is not in the result, and returns whether it stays.
    fn outlasts_absence(
        &self,
        alert: &mut ActiveAlert,
        evidence: &mut EvidenceGatherer<'_>,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        // The heartbeat is proof that all works, and an unknown one would be a false proof.
        if is_heartbeat(&self.definition) {
            return false;
        }

        if self.definition.excepts(&alert.series) {
            let reason = "its rule was turned off for this host".to_owned();
            alert.mark_unknown(DoubtCause::EndedSeries, reason, round.now_ms);
            return false;
        }

        if is_switched_off(&self.definition, &alert.series, round) {
            alert.mark_unknown(DoubtCause::EndedSeries, NOT_ALWAYS_ON.to_owned(), round.now_ms);
            return false;
        }

        let verdict = match &self.last_error {
            Some(why) => AbsenceVerdict::Unknown(
                DoubtCause::Outage,
                format!("rule evaluation failed: {why}"),
            ),
            // An incomplete answer is no break in the condition.
            None if alert.fired_ms.is_none() => {
                let reason = evidence.reason_to_stay_pending(alert, round);
                if reason.is_none() && alert.outlasts_break(&self.definition, round.now_ms) {
                    return true;
                }
                let Some(reason) = reason.or_else(|| evidence.pause_that_may_hide(alert, round))
                else {
                    return false;
                };

                // The timer pauses meanwhile, except just after a long outage, where Prometheus lets it run.
                if alert.provenance != AlertProvenance::Restored {
                    alert.breaks.since_ms.get_or_insert(round.now_ms);
                }
                AbsenceVerdict::Unknown(DoubtCause::Outage, reason)
            }
            None => evidence.judge_absence(alert, round),
        };

        let now_ms = round.now_ms;
        let is_kept =
            |since_ms: i64| (now_ms - since_ms).max(0) < self.definition.keep_firing_for_ms;
        match verdict {
            AbsenceVerdict::Cleared => {
                let has_waited = alert.doubt.take().is_some();
                let remaining_doubt =
                    has_waited.then(|| evidence.pause_that_may_hide(alert, round));

                // A clock that was set back must not keep it firing until it has caught up.
                let cleared_ms =
                    alert.cleared_ms.map_or(now_ms, |cleared_ms| cleared_ms.min(now_ms));

                // The fault may have returned during a restart, in samples that are still with their sender.
                let backlog_ms = BACKLOG_MS.min(self.definition.keep_firing_for_ms);
                let stays = is_kept(*alert.cleared_ms.insert(cleared_ms))
                    || alert.was_restored_within(backlog_ms, now_ms);
                if !stays && let Some(reason) = remaining_doubt.flatten() {
                    alert.mark_unknown(DoubtCause::Outage, reason, now_ms);
                }
                stays
            }
            AbsenceVerdict::Persists => {
                alert.doubt = None;
                alert.cleared_ms = None;
                alert.held_ms = now_ms;
                alert.provenance = AlertProvenance::Evaluated;
                true
            }
            AbsenceVerdict::Retired => {
                alert.mark_unknown(DoubtCause::EndedSeries, RETIRED.to_owned(), now_ms);
                false
            }
            AbsenceVerdict::Unknown(cause, reason) => {
                alert.mark_unknown(cause, reason, now_ms);
                !alert.is_unknown_too_long(&self.definition, now_ms) || is_kept(alert.held_ms)
            }
        }
    }

    pub(super) fn with_stale_markers(
        &mut self,
        mut samples: Vec<RecordedSample>,
    ) -> Vec<RecordedSample> {
        // Nearly always the series are the same as last time, and their labels need not be copied.
        let is_same = samples.len() == self.written.len()
            && samples.iter().all(|it| self.written.contains(&it.labels));
        if !is_same {
            let current: BTreeSet<_> = samples.iter().map(|sample| sample.labels.clone()).collect();
            samples.extend(self.written.difference(&current).cloned().map(stale_marker));
            self.written = Arc::new(current);
        }
        samples
    }
}

/// Fires a pending alert whose `for` has passed, unless it may be an effect of missing data.
fn fire_if_due(
    rule: &RuleDefinition,
    alert: &mut ActiveAlert,
    evidence: &mut EvidenceGatherer<'_>,
    round: &mut EvaluationRound<'_>,
) {
    let now_ms = round.now_ms;

    // The time without a host does not count towards `for`.
    if has_host_returned(alert, round) {
        alert.active_ms = now_ms;
        alert.breaks = PendingBreaks::default();
    }

    if rule.for_ms > 0 && alert.held_for_ms(now_ms) == 0 {
        // Otherwise a short real fault that follows would complete `for`.
        let gap = evidence.gap_that_may_start(alert, round);
        if let Some(reason) = gap.or_else(|| evidence.pause_that_may_start(alert, round)) {
            alert.breaks = PendingBreaks::whole(alert.active_ms);
            alert.mark_unknown(DoubtCause::Outage, reason, now_ms);
            return;
        }
        alert.end_wait(|alert| evidence.pause_that_may_start(alert, round));
    }

    if alert.held_for_ms(now_ms) < rule.for_ms {
        alert.doubt = None;
    } else if let Some(reason) = evidence.reason_to_wait(alert, round) {
        alert.mark_unknown(DoubtCause::Outage, reason, now_ms);
    } else {
        alert.end_wait(|alert| evidence.pause_that_may_raise(alert, round));
        alert.fired_ms = Some(now_ms);
    }
}

pub(super) fn stale_marker(labels: SeriesLabels) -> RecordedSample {
    RecordedSample { labels, value: f64::from_bits(STALE) }
}

/// If there are too many samples for one rule, removes those of the limited writers who have the most. Returns them.
fn cut_to_shares(
    samples: &mut Vec<RecordedSample>,
    owners: &SeriesOwners,
) -> BTreeSet<SeriesOwner> {
    if samples.len() <= ALERTS_PER_RULE_MAX || owners.is_empty() {
        return BTreeSet::new();
    }

    // Each writer's samples are taken in turn. The order keeps the same alerts from round to round.
    samples.sort_by(|one, other| one.labels.cmp(&other.labels));
    let mut counts: BTreeMap<Vec<usize>, usize> = BTreeMap::new();
    samples.sort_by_cached_key(|sample| {
        let owner = owners.owner_of(&sample.labels);
        let count = counts.entry(owner.writers().to_vec()).or_default();
        *count += usize::from(owner.is_limited());
        *count
    });
    let unlimited_count =
        samples.partition_point(|sample| !owners.owner_of(&sample.labels).is_limited());
    let cut = samples.split_off(ALERTS_PER_RULE_MAX.max(unlimited_count));
    cut.iter().map(|sample| owners.owner_of(&sample.labels)).collect()
}

pub(super) fn check_count(
    count: usize,
    count_max: usize,
    round: &EvaluationRound<'_>,
) -> Result<(), String> {
    if 0 < round.limit && round.limit < count {
        return Err(format!("{count} series exceed the group's limit of {}", round.limit));
    }
    if count_max < count {
        return Err(format!(
            "{count} series exceed the limit of {count_max} per rule; aggregate or select fewer"
        ));
    }
    Ok(())
}

pub(super) fn same_labels(labels: &SeriesLabels) -> String {
    format!("two result series have the same labels {labels}; keep a label that distinguishes them")
}

const ALERTS_PER_RULE_MAX: usize = 50_000;
/// How often `ALERTS` is written while no alert changes its state.
const REWRITE_MS: i64 = 10_000;
