//! Decides which series of a result make new alerts. One may continue an older alert, or defer to another rule's.

use super::active_alert::ActiveAlert;
use super::relabelled_hosts::continue_alerts;
use super::round::EvaluationRound;
use super::subset_index::SubsetIndex;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::rule_file::{AlertDeferral, RuleDefinition};
use std::collections::{BTreeMap, HashMap};
use strobe_promql::SeriesLabels;

/// Changes the `alerts` of a result, given those of the round `before`.
pub(super) fn admit(
    rule: &RuleDefinition,
    before: &BTreeMap<LabelFingerprint, ActiveAlert>,
    alerts: &mut BTreeMap<LabelFingerprint, ActiveAlert>,
    round: &mut EvaluationRound<'_>,
) {
    continue_alerts(rule, before, alerts, round);
    if !round.follows_prometheus(rule) {
        keep_identities(before, alerts, round);
    }

    for deferral in &rule.deferrals {
        if alerts.keys().all(|key| is_firing(before, *key)) {
            return;
        }
        let covered = covered_labels(deferral, round);
        alerts.retain(|key, alert| {
            let labels = alert.series_labels();
            let mut covering = covered.get(&labels.only(&deferral.equal)).into_iter().flatten();
            is_firing(before, *key)
                || !covering.any(|other| round.owners.may_decide(other, &labels))
        });
    }
}

/// An upgrade may add labels to what a rule returns. An alert that fires keeps its own until it ends, and with them its
/// acknowledgement, its silences and its incident.
fn keep_identities(
    before: &BTreeMap<LabelFingerprint, ActiveAlert>,
    alerts: &mut BTreeMap<LabelFingerprint, ActiveAlert>,
    round: &EvaluationRound<'_>,
) {
    let older: SubsetIndex<LabelFingerprint> = before
        .iter()
        .filter(|(_, alert)| alert.may_have_gained_labels(round.now_ms))
        .map(|(key, alert)| (alert.series_labels(), *key))
        .collect();
    if older.is_empty() {
        return;
    }

    let new_keys: Vec<_> = alerts.keys().copied().filter(|key| !is_firing(before, *key)).collect();
    for key in new_keys {
        // Of several series, the first continues the alert and the others are new.
        let labels = alerts[&key].series_labels();
        let is_free = |old_key: &&LabelFingerprint| {
            // Where the old series goes on, one with a team's label is somebody else's.
            alerts.get(*old_key).is_none_or(|current| {
                !current.has_kept_labels && round.owners.may_decide(&labels, &current.series)
            })
        };
        let Some(old_key) = older.subsets_of(&labels).find(is_free) else { continue };
        let Some(mut alert) = alerts.remove(&key) else { continue };

        // The old series may still be within a query's look-back, and then the new one waits for its end.
        alert.labels.clone_from(&before[old_key].labels);
        alert.has_kept_labels = true;
        alerts.entry(*old_key).or_insert(alert);
    }
}

/// Returns the alerts that are deferred to, by their `equal` labels.
fn covered_labels(
    deferral: &AlertDeferral,
    round: &mut EvaluationRound<'_>,
) -> HashMap<SeriesLabels, Vec<SeriesLabels>> {
    // If `ALERTS` cannot be read nothing waits: one alert too many is better than one too few.
    let Ok(answer) = round.query(&deferral.query) else { return HashMap::new() };

    let mut covered = HashMap::<_, Vec<_>>::new();
    for sample in answer.samples {
        let own: LabelSet = sample.labels.without(&["alertstate".to_owned()]).iter().collect();
        // Nobody hears of a silenced alert, so it cannot speak for another.
        if !round.source.is_silenced_alone(&round.settings.routed_labels(&own)) {
            covered.entry(sample.labels.only(&deferral.equal)).or_default().push(sample.labels);
        }
    }
    covered
}

fn is_firing(alerts: &BTreeMap<LabelFingerprint, ActiveAlert>, key: LabelFingerprint) -> bool {
    alerts.get(&key).is_some_and(|alert| alert.fired_ms.is_some())
}
