//! Carries alerts over to new groups: after a reload from the old groups, and after a restart or a failover
//! from what was reported and recorded. No alert ends or fires anew only because of that.

use super::active_alert::{ALERTS_FOR_STATE, ActiveAlert, AlertProvenance, DoubtCause};
use super::group::RuleGroupState;
use super::partial_recordings::RecordingDoubt;
use super::rule::{RuleState, stale_marker};
use super::source::{RecordedSample, RuleDataSource, RuleSettings};
use crate::alert::{RESOLUTION, ReportedAlert};
use crate::alert_timer::{AlertTimer, PendingBreaks, SavedTimers};
use crate::default_rules::DEFAULT_RULES_NAME;
use crate::labels::{ALERT_NAME, LabelFingerprint};
use crate::rule_file::{RuleDefinition, RuleKind};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use strobe_promql::{NAME, SeriesLabels};

/// Alerts and series on their way to new groups.
#[derive(Debug, Default)]
pub struct InheritedState {
    alerts: Vec<InheritedAlert>,
    rules: Vec<RuleState>,
    /// Alerts that are in `ALERTS_FOR_STATE`. Another installation may have forwarded them.
    recorded: Vec<ActiveAlert>,
    /// The alerts that the predecessor has ended last.
    ended: BTreeSet<LabelFingerprint>,
}

#[derive(Debug)]
struct InheritedAlert {
    alert: ActiveAlert,
    rule_id: String,
    /// What routing knows of it; `None` if it is pending.
    report: Option<ReportedAlert>,
    /// How long it had been pending when the rules stopped, if that is longer ago than a query looks back.
    interrupted_after_ms: Option<i64>,
}

/// A rule that may take alerts over.
struct SuccessorRule<'a> {
    rule: &'a mut RuleState,
    settings: &'a RuleSettings,
    is_default: bool,
}

impl InheritedState {
    /// Takes over from a group that is being replaced.
    pub fn add_group(&mut self, group: &RuleGroupState) {
        for rule in &group.rules {
            self.rules.push(rule.clone());
            self.alerts.extend(rule.alerts().map(|alert| InheritedAlert {
                alert: alert.clone(),
                rule_id: rule.definition.id.clone(),
                report: alert.report(&rule.definition, &group.settings),
                interrupted_after_ms: None,
            }));
        }
    }

    /// Takes over the alerts that were last reported as firing, and the pending ones in `ALERTS_FOR_STATE`.
    pub fn restore(
        firing: Vec<ReportedAlert>,
        now_ms: i64,
        source: &mut dyn RuleDataSource,
    ) -> Self {
        Self::restore_saved(firing, None, now_ms, source)
    }

    /// Like [`Self::restore`], but `ALERTS_FOR_STATE` counts only if the saved timers may lack some.
    pub fn restore_saved(
        firing: Vec<ReportedAlert>,
        saved: Option<SavedTimers>,
        now_ms: i64,
        source: &mut dyn RuleDataSource,
    ) -> Self {
        let mut alerts: Vec<_> =
            firing.into_iter().filter_map(|it| InheritedAlert::firing(it, now_ms)).collect();
        let is_complete = saved.as_ref().is_some_and(|saved| saved.is_complete);
        let ended = saved.iter().flat_map(|saved| saved.ended.iter().copied()).collect();
        if let Some(SavedTimers { timers, saved_ms, .. }) = saved {
            let (cleared, pending): (Vec<_>, Vec<_>) =
                timers.into_iter().partition(|timer| timer.cleared_ms.is_some());
            if now_ms.saturating_sub(saved_ms) <= COUNTED_OUTAGE_MS {
                restore_cleared_times(&mut alerts, &cleared);
            }
            let restore_timer = |timer| InheritedAlert::of_timer(timer, saved_ms, now_ms);
            alerts.extend(pending.into_iter().filter_map(restore_timer));
        }

        // If a query fails, series stay for the look-back, or `for` begins again.
        let recorded = source.query(ALERTS_FOR_STATE, now_ms).unwrap_or_default();
        let recorded = recorded.samples.iter().filter_map(InheritedAlert::pending);
        if is_complete {
            let recorded = recorded.map(|inherited| inherited.alert).collect();
            return Self { alerts, recorded, ended, ..Self::default() };
        }

        alerts.extend(recorded);
        let interrupted = source.query(INTERRUPTED_ALERTS, now_ms).unwrap_or_default();
        alerts.extend(interrupted.samples.iter().filter_map(InheritedAlert::interrupted));
        Self { alerts, ..Self::default() }
    }

    /// After a restart or a failover, nothing tells whether the last recorded samples came from complete answers.
    /// Their readers wait until the recording rule has replaced them.
    fn doubt_samples_of_predecessor(
        &self,
        groups: &mut [RuleGroupState],
        now_ms: i64,
        source: &mut dyn RuleDataSource,
    ) {
        let Some(noted) = source.partial_recordings() else { return };
        noted.forget_old(now_ms);

        let is_reload = !self.rules.is_empty();
        if is_reload || source.pauses().is_empty() {
            return;
        }
        let doubt = RecordingDoubt { since_ms: now_ms, concerns_values: true, has_resumed: false };
        let rules = groups.iter_mut().flat_map(|group| &mut group.rules);
        for rule in rules.filter(|rule| rule.definition.kind == RuleKind::Recording) {
            noted.note(&rule.definition, doubt, now_ms);
            rule.recording_doubt = Some(doubt);
        }
    }

    /// Gives each alert to its rule among `groups`, and ends the series that no rule continues. Returns the
    /// alerts that have ended because no rule would raise them any more.
    pub fn distribute(
        self,
        groups: &mut [RuleGroupState],
        now_ms: i64,
        source: &mut dyn RuleDataSource,
    ) -> Vec<ReportedAlert> {
        self.doubt_samples_of_predecessor(groups, now_ms, source);

        let mut by_name = HashMap::<String, Vec<SuccessorRule<'_>>>::new();
        for RuleGroupState { rules, settings, group } in groups {
            let is_default = group.file == DEFAULT_RULES_NAME;
            for rule in rules {
                let namesakes = by_name.entry(rule.definition.name.clone()).or_default();
                namesakes.push(SuccessorRule { rule, settings, is_default });
            }
        }

        let mut ended_series = BTreeSet::new();
        for old in self.rules {
            let mut namesakes = by_name.get_mut(&old.definition.name).into_iter().flatten();
            match namesakes.find(|successor| successor.rule.definition.id == old.definition.id) {
                Some(successor) => {
                    (successor.rule.written, successor.rule.gap) = (old.written, old.gap);
                    successor.rule.recording_doubt = old.recording_doubt;
                }
                None => ended_series.extend(old.written.iter().cloned()),
            }
        }

        let mut continued = BTreeSet::new();
        let mut ended_keys = self.ended;
        let mut continued_keys = BTreeSet::new();
        let mut ended = Vec::new();
        for mut inherited in self.alerts {
            // A rule that has moved to another file or group has a new id, and is known by name and labels.
            let namesakes =
                by_name.get_mut(inherited.alert.labels.value(ALERT_NAME)).into_iter().flatten();
            let fitting = namesakes.filter(|successor| successor.could_continue(&inherited.alert));
            let successor =
                fitting.min_by_key(|successor| successor.rule.definition.id != inherited.rule_id);
            let Some(SuccessorRule { rule, settings, is_default }) = successor else {
                ended_keys.insert(inherited.alert.labels.fingerprint());
                ended.extend(inherited.report.map(|report| end(report, now_ms)));
                continue;
            };

            if !inherited.resume(&rule.definition, now_ms) {
                continue;
            }

            // With other external labels it is another alert to routing, and the old one has to end there.
            inherited.adapt(&rule.definition, *is_default);
            let labels =
                inherited.alert.report(&rule.definition, settings).map(|report| report.labels);
            let outdated =
                inherited.report.filter(|report| Some(&report.labels) != labels.as_ref());
            ended.extend(outdated.map(|report| end(report, now_ms)));

            // Firing alerts come first, so their own `ALERTS_FOR_STATE` does not make them pending.
            let key = inherited.alert.labels.fingerprint();
            continued_keys.insert(key);
            for sample in
                Arc::make_mut(&mut rule.alerts).entry(key).or_insert(inherited.alert).samples()
            {
                continued.insert(sample.labels.clone());
                Arc::make_mut(&mut rule.written).insert(sample.labels);
            }
        }

        ended_series.extend(left_over_series(self.recorded, &ended_keys, &continued_keys));
        ended_series.retain(|series| !continued.contains(series));

        // Without their markers these series still end, when a query no longer looks back to them.
        if !ended_series.is_empty() {
            drop(source.record(ended_series.into_iter().map(stale_marker).collect(), now_ms));
        }
        ended
    }
}

impl InheritedAlert {
    fn firing(report: ReportedAlert, now_ms: i64) -> Option<Self> {
        let origin = report.origin.clone()?;
        let mut alert = ActiveAlert {
            labels: report.labels.clone(),
            annotations: report.annotations.clone(),
            series: SeriesLabels::from_pairs(origin.series.0),
            value: origin.value.parse().unwrap_or(f64::NAN),
            active_ms: origin.active_ms,
            fired_ms: Some(report.starts_ms),
            held_ms: report.starts_ms,
            provenance: AlertProvenance::Restored,
            restored_ms: Some(now_ms),
            ..ActiveAlert::default()
        };
        if let Some(reason) = origin.unknown_reason {
            alert.mark_unknown(DoubtCause::Outage, reason, now_ms);
        }
        Some(Self {
            alert,
            rule_id: origin.rule_id,
            report: Some(report),
            interrupted_after_ms: None,
        })
    }

    /// Returns `None` if the rules have not run for too long.
    fn of_timer(timer: AlertTimer, saved_ms: i64, now_ms: i64) -> Option<Self> {
        let outage_ms = now_ms.saturating_sub(saved_ms);
        if outage_ms > OUTAGE_TOLERANCE_MS {
            return None;
        }

        let rule_id = timer.rule_id.clone();
        let mut alert = ActiveAlert::of_timer(timer, saved_ms, now_ms);
        let mut interrupted_after_ms = None;
        if outage_ms > COUNTED_OUTAGE_MS {
            interrupted_after_ms = Some(alert.held_for_ms(saved_ms).max(0));
            alert.breaks = PendingBreaks::default();
            alert.provenance = AlertProvenance::Restored;
        }
        Some(Self { alert, rule_id, report: None, interrupted_after_ms })
    }

    fn pending(sample: &RecordedSample) -> Option<Self> {
        // Anybody can write a series of this name, so its value may be no time at all.
        let active = std::time::Duration::try_from_secs_f64(sample.value).ok()?;
        let active_ms = i64::try_from(active.as_millis()).ok()?;
        let labels = sample.labels.iter().filter(|(name, _)| *name != NAME).collect();
        let alert = ActiveAlert { labels, active_ms, ..ActiveAlert::default() };
        Some(Self { alert, rule_id: String::new(), report: None, interrupted_after_ms: None })
    }

    /// Reads a sample of [`INTERRUPTED_ALERTS`].
    fn interrupted(sample: &RecordedSample) -> Option<Self> {
        let mut inherited = Self::pending(sample)?;
        inherited.interrupted_after_ms = Some(inherited.alert.active_ms);
        inherited.alert.provenance = AlertProvenance::Restored;
        Some(inherited)
    }

    /// Lets an interrupted `for` go on, as Prometheus does after a restart. Returns `false` if it begins again.
    fn resume(&mut self, rule: &RuleDefinition, now_ms: i64) -> bool {
        let Some(spent_ms) = self.interrupted_after_ms else { return true };
        let credited_ms = match spent_ms < rule.for_ms {
            true => spent_ms.min(rule.for_ms - GRACE_MS),
            false => spent_ms,
        };
        self.alert.active_ms = now_ms.saturating_sub(credited_ms);
        GRACE_MS <= rule.for_ms
    }

    fn adapt(&mut self, rule: &RuleDefinition, is_default: bool) {
        let Some(origin) = self.report.as_ref().and_then(|report| report.origin.as_ref()) else {
            return;
        };
        // The chart's expression leaves out the threshold, whose change keeps the series the same. So does a new
        // version of a default rule.
        if !is_default && origin.chart_expression != rule.chart_expression {
            self.alert.provenance = AlertProvenance::Edited;
        }

        if self.alert.provenance != AlertProvenance::Evaluated && self.alert.restored_ms.is_some() {
            self.alert.has_new_rule |= origin.chart_expression != rule.chart_expression;

            // A template may expand to nothing, so only the labels of the series and the fixed ones are certain.
            let of_series = origin
                .series
                .0
                .keys()
                .filter(|name| *name != NAME && !rule.labels.0.contains_key(*name));
            let fixed =
                rule.labels.0.iter().filter(|(_, text)| !text.is_empty() && !text.contains("{{"));
            let mut names = of_series.chain(fixed.map(|(name, _)| name));
            self.alert.has_kept_labels |=
                names.any(|name| self.alert.labels.value(name).is_empty());
        }

        // What comes neither from the series nor from the rule is an external label.
        let is_own =
            |name: &String| origin.series.0.contains_key(name) || rule.labels.0.contains_key(name);
        self.alert.labels.0.retain(|name, _| name == ALERT_NAME || is_own(name));
    }
}

impl SuccessorRule<'_> {
    fn could_continue(&self, alert: &ActiveAlert) -> bool {
        // An upgrade may have given a default rule another label.
        let may_lack_labels = self.is_default && alert.restored_ms.is_some();
        let fits = |(name, wanted): (&String, &String)| {
            let value = alert.labels.value(name);
            value == wanted || may_lack_labels && value.is_empty()
        };

        let rule = &self.rule.definition;
        let mut fixed = rule
            .labels
            .0
            .iter()
            .filter(|(name, value)| *name != ALERT_NAME && !value.contains("{{"));
        rule.kind == RuleKind::Alerting && fixed.all(fits)
    }
}

/// Returns the series whose stale markers the predecessor may have failed to store: those of its alerts that have ended
/// or fired. What else is in `ALERTS_FOR_STATE` was forwarded.
fn left_over_series(
    recorded: Vec<ActiveAlert>,
    ended: &BTreeSet<LabelFingerprint>,
    continued: &BTreeSet<LabelFingerprint>,
) -> impl Iterator<Item = SeriesLabels> {
    let mut samples = Vec::new();
    for pending in recorded {
        let key = pending.labels.fingerprint();
        if ended.contains(&key) || continued.contains(&key) {
            samples.extend(pending.samples());
        }
        if ended.contains(&key) {
            samples.extend(ActiveAlert { fired_ms: Some(pending.active_ms), ..pending }.samples());
        }
    }
    samples.into_iter().map(|sample| sample.labels)
}

/// Lets `keep_firing_for` go on. Otherwise frequent failovers would keep an alert from ever resolving.
fn restore_cleared_times(firing: &mut [InheritedAlert], timers: &[AlertTimer]) {
    // The labels of a reported alert include the external ones, so it is known by its origin.
    let by_origin: HashMap<_, _> = timers
        .iter()
        .map(|timer| ((&timer.rule_id, &timer.series, timer.active_ms), timer.cleared_ms))
        .collect();
    for InheritedAlert { alert, report, .. } in firing {
        let Some(origin) = report.as_ref().and_then(|report| report.origin.as_ref()) else {
            continue;
        };
        let key = (&origin.rule_id, &origin.series, origin.active_ms);
        alert.cleared_ms = by_origin.get(&key).copied().flatten();
    }
}

fn end(mut report: ReportedAlert, now_ms: i64) -> ReportedAlert {
    report.ends_ms = Some(now_ms);
    report.annotations.set(RESOLUTION, "Resolved because its rule was changed or removed.");
    report
}

/// Yields the seconds that each alert had been active when its series broke off within the last hour, which is
/// Prometheus' outage tolerance. Queries hide stale markers, but a series that had none is still seen 4 minutes
/// after its last sample.
const INTERRUPTED_ALERTS: &str = "(last_over_time(timestamp(ALERTS_FOR_STATE)[1h:1m]) \
    == last_over_time((timestamp(ALERTS_FOR_STATE) <= time() - 240)[1h:1m])) \
    - last_over_time(ALERTS_FOR_STATE[1h])";
/// An outage up to this long counts towards `for` and `keep_firing_for`. It is a query's look-back, as for `ALERTS_FOR_STATE`.
const COUNTED_OUTAGE_MS: i64 = strobe_store::LOOKBACK_MS;
/// Prometheus' outage tolerance.
const OUTAGE_TOLERANCE_MS: i64 = 3_600_000;
/// Prometheus' grace period: the least that remains of `for` after an outage.
const GRACE_MS: i64 = 600_000;
