//! Keeps the timers of `for` and `keep_firing_for` among the records, for the rules of a successor. Routing does not use them.
//!
//! Each timer is a record, written when it begins, changes or ends. One more record, the *mark*, says when and in which
//! epoch they were last current. A broker of 0.1.2 neither reads nor writes these records, so the timers are dropped if
//! an epoch has passed without a mark. The rules then fall back on `ALERTS_FOR_STATE`, as they do for the timers that
//! had no room.
//!
//! The mark also lists the alerts that have ended last. It tells a successor which series in `ALERTS_FOR_STATE` are left
//! over from these rules, and not forwarded by another installation.

use super::dispatcher::AlertDispatcher;
use super::record::{RecordTable, hash_key};
use crate::alert_timer::{AlertTimer, SavedTimers, TimerChange};
use crate::labels::{LabelFingerprint, LabelSet};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct AlertTimerTable {
    pub(super) timers: BTreeMap<u64, AlertTimer>,
    /// `None` until the rules of this version have run.
    pub(super) mark: Option<TimerMark>,
    /// The keys of the timers that had no room.
    unsaved: BTreeSet<u64>,
    bytes: usize,
    epoch: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct TimerMark {
    epoch: u64,
    saved_ms: i64,
    is_complete: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ended: Vec<EndedAlert>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct EndedAlert {
    alert: LabelFingerprint,
    ended_ms: i64,
}

impl AlertDispatcher {
    /// Sets the epoch that this dispatcher was restored in, and drops the timers if an earlier epoch has ignored them.
    pub fn begin_epoch(&mut self, epoch: u64) {
        self.alert_timers.epoch = epoch;
        match &mut self.alert_timers.mark {
            Some(mark) if mark.epoch == epoch => return,
            Some(mark) if epoch <= mark.epoch.saturating_add(1) => mark.epoch = epoch,
            Some(_) => {
                self.alert_timers.mark = None;
                self.end_all_timers();
            }
            None => return,
        }
        self.changes.mark(RecordTable::TimerMark, MARK_KEY);
    }

    /// Returns the timers as the rules have left them, if that is known.
    #[must_use]
    pub fn saved_timers(&self) -> Option<SavedTimers> {
        let TimerMark { saved_ms, is_complete, ref ended, .. } =
            *self.alert_timers.mark.as_ref()?;
        let ended = ended.iter().map(|ended| ended.alert).collect();
        let timers = self.alert_timers.timers.values().cloned().collect();
        Some(SavedTimers { timers, saved_ms, is_complete, ended })
    }

    /// Applies changes of timers. Call it every few seconds, even with no changes, to record that the rules run.
    pub fn save_timers(&mut self, changes: Vec<TimerChange>, now_ms: i64) {
        let mut is_changed = false;
        let mut just_ended = Vec::new();
        for change in changes {
            is_changed |= match change {
                TimerChange::Set(timer) => self.set_timer(timer),
                TimerChange::End { rule_id, alert } => self.end_timer(timer_key(&rule_id, alert)),
                TimerChange::EndSeries(alert) => {
                    just_ended.push(EndedAlert { alert, ended_ms: now_ms });
                    true
                }
                TimerChange::EndAll => self.end_all_timers(),
            };
        }

        let AlertTimerTable { timers, mark, unsaved, epoch, .. } = &mut self.alert_timers;
        let is_complete = unsaved.is_empty();
        let is_outdated = |mark: &TimerMark| {
            mark.is_complete != is_complete
                || !timers.is_empty() && mark.saved_ms.abs_diff(now_ms) >= MARK_EVERY_MS
        };
        if is_changed || mark.as_ref().is_none_or(is_outdated) {
            let mut ended = mark.take().map(|mark| mark.ended).unwrap_or_default();
            ended.retain(|earlier| earlier.ended_ms.abs_diff(now_ms) < ENDED_MS_MAX);
            ended.extend(just_ended);
            ended.drain(..ended.len().saturating_sub(ENDED_ALERTS_MAX));

            *mark = Some(TimerMark { epoch: *epoch, saved_ms: now_ms, is_complete, ended });
            self.changes.mark(RecordTable::TimerMark, MARK_KEY);
        }
    }

    /// Returns how many timers have no room among the records.
    #[must_use]
    pub fn unsaved_timer_count(&self) -> usize {
        self.alert_timers.unsaved.len()
    }

    /// Returns whether a record has changed.
    fn set_timer(&mut self, timer: AlertTimer) -> bool {
        let key = timer_key(&timer.rule_id, timer.labels.fingerprint());
        let had_record = self.end_timer(key);
        if self.alert_timers.bytes + size_of_timer(&timer) > BYTES_MAX {
            self.alert_timers.unsaved.insert(key);
            return had_record;
        }

        self.alert_timers.insert(key, timer);
        self.changes.mark(RecordTable::AlertTimers, key);
        true
    }

    /// Returns whether the timer had a record.
    fn end_timer(&mut self, key: u64) -> bool {
        self.alert_timers.unsaved.remove(&key);
        let Some(timer) = self.alert_timers.timers.remove(&key) else { return false };
        self.alert_timers.bytes -= size_of_timer(&timer);
        self.changes.mark(RecordTable::AlertTimers, key);
        true
    }

    /// Returns whether any timer had a record.
    fn end_all_timers(&mut self) -> bool {
        self.alert_timers.unsaved.clear();
        self.alert_timers.bytes = 0;
        let ended = std::mem::take(&mut self.alert_timers.timers);
        for key in ended.keys() {
            self.changes.mark(RecordTable::AlertTimers, *key);
        }
        !ended.is_empty()
    }
}

impl AlertTimerTable {
    /// Adds a timer whose key is not in use.
    pub(super) fn insert(&mut self, key: u64, timer: AlertTimer) {
        self.bytes += size_of_timer(&timer);
        self.timers.insert(key, timer);
    }
}

/// Several rules may have an alert with the same labels.
fn timer_key(rule_id: &str, alert: LabelFingerprint) -> u64 {
    hash_key([rule_id, &format!("{:x}", alert.0)])
}

/// Returns the approximate size of a timer's record.
fn size_of_timer(timer: &AlertTimer) -> usize {
    let size_of_labels = |labels: &LabelSet| -> usize {
        labels.0.iter().map(|(name, value)| name.len() + value.len() + LABEL_SYNTAX_BYTES).sum()
    };
    let reason_bytes = timer.unknown_reason.as_ref().map_or(0, String::len);
    FIXED_BYTES + size_of_labels(&timer.labels) + size_of_labels(&timer.series) + reason_bytes
}

const MARK_KEY: u64 = 0;
/// After a long outage, at most this much of the time that an alert was pending is forgotten.
const MARK_EVERY_MS: u64 = 30_000;
/// Stale markers are stored within this time, or the successor has taken over and stores them.
const ENDED_MS_MAX: u64 = 30_000;
/// Keeps the mark under 16 KiB. Without its marker, a series still ends after a query's look-back.
const ENDED_ALERTS_MAX: usize = 256;
/// About 20,000 timers, and a tenth of the room of all alert records.
const BYTES_MAX: usize = 8 << 20;
/// The key, the rule's id, the times, and the names of the fields.
const FIXED_BYTES: usize = 200;
/// Four quotes, a colon and a comma.
const LABEL_SYNTAX_BYTES: usize = 6;
