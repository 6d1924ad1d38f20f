//! Lets an alert keep firing under its own labels when those of its host change.
//!
//! So its acknowledgement, its silences and its incident stay, and nobody is told of a recovery. A host's present
//! labels are those of its `up`, which every broker can read.

use super::active_alert::ActiveAlert;
use super::round::{EvaluationRound, INSTANCE};
use super::source::RecordedSample;
use crate::labels::{ALERT_NAME, LabelFingerprint};
use crate::rule_file::RuleDefinition;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Gives new `alerts` the labels of those that fired `before`, if only such a change tells them apart.
pub(super) fn continue_alerts(
    rule: &RuleDefinition,
    before: &BTreeMap<LabelFingerprint, ActiveAlert>,
    alerts: &mut BTreeMap<LabelFingerprint, ActiveAlert>,
    round: &mut EvaluationRound<'_>,
) {
    let mut new_keys =
        Vec::from_iter(alerts.keys().copied().filter(|key| !before.contains_key(key)));
    if new_keys.is_empty() {
        return;
    }

    // Those that have left the result come first.
    let mut firing = HashMap::<&str, Vec<(&LabelFingerprint, &ActiveAlert)>>::new();
    for (key, alert) in before.iter().filter(|(_, alert)| alert.fired_ms.is_some()) {
        firing.entry(alert.series.value(INSTANCE)).or_default().push((key, alert));
    }
    firing.remove("");
    for of_host in firing.values_mut() {
        of_host.sort_by_key(|(key, _)| alerts.contains_key(*key));
    }

    // A series that stands for an alert already goes on doing so.
    let known: HashSet<_> = firing.values().flatten().map(|(_, alert)| &alert.series).collect();
    new_keys.sort_by_key(|key| !known.contains(&alerts[key].series));

    for key in new_keys {
        let new = &alerts[&key];
        let of_host = firing.get(new.series.value(INSTANCE)).into_iter().flatten();
        let found = of_host.take(CANDIDATES_MAX).find(|(_, old)| continues(rule, old, new, round));
        let Some(&(old_key, old)) = found else { continue };

        // A broker that the host has left learns its new labels a little later. Two series that stay are two alerts.
        if let Some(doubled) = alerts.get_mut(old_key) {
            let since_ms = old.doubled_since_ms.unwrap_or(round.now_ms);
            doubled.doubled_since_ms = Some(since_ms);
            if (0..DOUBLED_MS_MAX).contains(&(round.now_ms - since_ms)) {
                alerts.remove(&key);
            }
        } else if let Some(mut alert) = alerts.remove(&key) {
            alert.labels.clone_from(&old.labels);
            alert.has_kept_labels = old.has_kept_labels;
            alerts.insert(*old_key, alert);
        }
    }
}

fn continues(
    rule: &RuleDefinition,
    old: &ActiveAlert,
    new: &ActiveAlert,
    round: &mut EvaluationRound<'_>,
) -> bool {
    let names = old.labels.0.keys().chain(new.labels.0.keys());
    let changed = Vec::from_iter(names.filter(|name| {
        *name != ALERT_NAME
            && !rule.labels.0.contains_key(*name)
            && old.labels.value(name) != new.labels.value(name)
    }));
    if changed.is_empty() || changed.iter().any(|name| *name == "job") {
        return false;
    }
    if old.series == new.series {
        return true;
    }

    let instance = new.series.value(INSTANCE);
    let has_new_labels = |up: &RecordedSample| {
        changed.iter().all(|name| up.labels.value(name) == new.labels.value(name))
    };
    round.liveness().is_ok_and(|table| table.listed(instance, &new.series).any(has_new_labels))
        && round.source.has_agent(instance)
}

/// Brokers ask each other for the labels of hosts every 10 s.
const DOUBLED_MS_MAX: i64 = 30_000;
/// Bounds the work where thousands of one host's alerts change at once.
const CANDIDATES_MAX: usize = 256;
