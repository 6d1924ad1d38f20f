//! Decides which series of a result make new alerts. One may continue an older alert, or defer to another rule's.

use super::active_alert::ActiveAlert;
use super::round::EvaluationRound;
use super::subset_index::SubsetIndex;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::rule_file::{AlertDeferral, RuleDefinition};
use std::collections::{BTreeMap, HashSet};
use strobe_promql::SeriesLabels;

/// Changes the `alerts` of a result, given those of the round `before`.
pub(super) fn admit(
    rule: &RuleDefinition,
    before: &BTreeMap<LabelFingerprint, ActiveAlert>,
    alerts: &mut BTreeMap<LabelFingerprint, ActiveAlert>,
    round: &mut EvaluationRound<'_>,
) {
    if !round.follows_prometheus(rule) {
        keep_identities(before, alerts, round.now_ms);
    }

    for deferral in &rule.deferrals {
        if alerts.keys().all(|key| is_firing(before, *key)) {
            return;
        }
        let covered = covered_labels(deferral, round);
        alerts.retain(|key, alert| {
            is_firing(before, *key)
                || !covered.contains(&alert.series_labels().only(&deferral.equal))
        });
    }
}

/// An upgrade may add labels to what a rule returns. An alert that fires keeps its own until it ends, and with them its
/// acknowledgement, its silences and its incident.
fn keep_identities(
    before: &BTreeMap<LabelFingerprint, ActiveAlert>,
    alerts: &mut BTreeMap<LabelFingerprint, ActiveAlert>,
    now_ms: i64,
) {
    let older: SubsetIndex<LabelFingerprint> = before
        .iter()
        .filter(|(_, alert)| alert.may_have_gained_labels(now_ms))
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
            alerts.get(*old_key).is_none_or(|current| !current.has_kept_labels)
        };
        let Some(old_key) = older.subsets_of(&labels).find(is_free) else { continue };
        let Some(mut alert) = alerts.remove(&key) else { continue };

        // The old series may still be within a query's look-back, and then the new one waits for its end.
        alert.labels.clone_from(&before[old_key].labels);
        alert.has_kept_labels = true;
        alerts.entry(*old_key).or_insert(alert);
    }
}

/// Returns the `equal` labels of the alerts that are deferred to.
fn covered_labels(
    deferral: &AlertDeferral,
    round: &mut EvaluationRound<'_>,
) -> HashSet<SeriesLabels> {
    // If `ALERTS` cannot be read nothing waits: one alert too many is better than one too few.
    let Ok(answer) = round.query(&deferral.query) else { return HashSet::new() };

    let mut covered = HashSet::new();
    for sample in answer.samples {
        let own: LabelSet = sample.labels.without(&["alertstate".to_owned()]).iter().collect();
        // Nobody hears of a silenced alert, so it cannot speak for another.
        if !round.source.is_silenced_alone(&round.settings.routed_labels(&own)) {
            covered.insert(sample.labels.only(&deferral.equal));
        }
    }
    covered
}

fn is_firing(alerts: &BTreeMap<LabelFingerprint, ActiveAlert>, key: LabelFingerprint) -> bool {
    alerts.get(&key).is_some_and(|alert| alert.fired_ms.is_some())
}
