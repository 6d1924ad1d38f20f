//! All silences, by the hash of their id.
//!
//! An active silence is indexed by one of its `=` matchers, so a new alert is compared with few of them. A
//! silence is compared with all alerts when it begins and when it ends. In between, counts answer.

use super::alert_table::AlertTable;
use super::record::{ChangeTracker, RecordTable, hash_key};
use super::silence::{AlertSilence, SilenceRecord, SilenceState};
use super::silence_schedule::SilenceSchedule;
use super::timer_queue::TimerQueue;
use crate::duration::DAY_MS;
use crate::labels::LabelSet;
use crate::matcher::{MatchOperator, distinct_pattern_bytes};
use std::collections::{BTreeMap, BTreeSet};
use strobe_formats::regex_budget::describe_excess;

#[derive(Debug, Default)]
pub(super) struct SilenceTable {
    pub(super) entries: BTreeMap<u64, SilenceEntry>,
    pub(super) timers: TimerQueue<u64>,
    /// Active silences by a label value that they require, or under the empty text if they require none.
    by_value: BTreeMap<String, BTreeSet<u64>>,
    text_bytes: usize,
}

#[derive(Debug)]
pub(super) struct SilenceEntry {
    pub(super) silence: AlertSilence,
    pub(super) annotations: LabelSet,
    pub(super) schedule: Option<SilenceSchedule>,
    text_bytes: usize,
    /// How many firing alerts it mutes.
    pub(super) alert_count: usize,
    /// Its place in the index, while it is active.
    indexed_value: Option<String>,
}

impl SilenceTable {
    /// Adds a silence, or replaces the one with the same id and matchers.
    pub(super) fn put(&mut self, record: SilenceRecord, alerts: &mut AlertTable, now_ms: i64) {
        let text_bytes = record.text_bytes();
        let SilenceRecord { silence, annotations, schedule } = record;
        let key = hash_key([silence.id.as_str()]);
        self.text_bytes += text_bytes;
        // The matchers are the same, so the count and the place in the index remain valid.
        let entry = match self.remove(key) {
            Some(old) => SilenceEntry { silence, annotations, schedule, text_bytes, ..old },
            None => SilenceEntry {
                silence,
                annotations,
                schedule,
                text_bytes,
                alert_count: 0,
                indexed_value: None,
            },
        };
        self.entries.insert(key, entry);
        self.update_state(key, alerts, now_ms);
    }

    pub(super) fn record(&self, key: u64) -> Option<SilenceRecord> {
        let SilenceEntry { silence, annotations, schedule, .. } = self.entries.get(&key)?;
        Some(SilenceRecord {
            silence: silence.clone(),
            annotations: annotations.clone(),
            schedule: schedule.clone(),
        })
    }

    /// Returns a sentence for the user if the patterns of a silence do not fit in the budget of its author or of all.
    /// Expired silences do not count, nor does the one that `added` replaces.
    pub(super) fn pattern_excess(&self, added: &AlertSilence, now_ms: i64) -> Option<String> {
        // In a state that is over its budget, the silences that exist can still be extended.
        let old = self.entries.get(&hash_key([added.id.as_str()]));
        let is_same = old.is_some_and(|old| {
            old.silence.matchers == added.matchers
                && old.silence.state(now_ms) != SilenceState::Expired
        });
        if is_same || added.matchers.0.iter().all(|matcher| matcher.pattern_bytes() == 0) {
            return None;
        }

        let bytes_of = |is_counted: &dyn Fn(&AlertSilence) -> bool| {
            let others = self.entries.values().map(|entry| &entry.silence).filter(|silence| {
                silence.id != added.id && silence.state(now_ms) != SilenceState::Expired
            });
            let counted = others.chain([added]).filter(|silence| is_counted(silence));
            distinct_pattern_bytes(counted.flat_map(|silence| &silence.matchers.0))
        };
        let author = format!("the silences of {:.100?}", added.by);
        let own_bytes = bytes_of(&|silence| silence.by == added.by);
        (added.matchers.pattern_excess())
            .or_else(|| describe_excess(&author, own_bytes, AUTHOR_PATTERN_BYTES_MAX))
            .or_else(|| describe_excess("all silences", bytes_of(&|_| true), PATTERN_BYTES_MAX))
    }

    /// Removes expired silences, the oldest first, until `added` fits. Returns whether it does.
    pub(super) fn make_room(
        &mut self,
        added: &SilenceRecord,
        changes: &mut ChangeTracker,
        now_ms: i64,
    ) -> bool {
        while SILENCES_MAX <= self.entries.len()
            || TEXT_BYTES_MAX < self.text_bytes + added.text_bytes()
        {
            // One that is still indexed is still counted by its alerts, and has to wait for its timer.
            let expired = self.entries.iter().filter(|(_, entry)| {
                entry.indexed_value.is_none()
                    && entry.schedule.is_none()
                    && entry.silence.state(now_ms) == SilenceState::Expired
            });
            let Some((&key, _)) = expired.min_by_key(|(_, entry)| entry.silence.ends_ms) else {
                return false;
            };
            self.remove(key);
            changes.mark(RecordTable::Silences, key);
        }
        true
    }

    pub(super) fn on_timeout(
        &mut self,
        alerts: &mut AlertTable,
        changes: &mut ChangeTracker,
        now_ms: i64,
    ) {
        while let Some(key) = self.timers.pop_due(now_ms) {
            self.update_state(key, alerts, now_ms);
            if self.entries[&key].silence.ends_ms + RETENTION_MS <= now_ms {
                self.remove(key);
                changes.mark(RecordTable::Silences, key);
            }
        }
    }

    /// Has every silence looked at again, after a step of the clock.
    pub(super) fn recheck_all(&mut self, now_ms: i64) {
        for key in self.entries.keys() {
            self.timers.set(*key, Some(now_ms));
        }
    }

    /// Returns the keys of the active silences that match.
    pub(super) fn matching(&self, labels: &LabelSet) -> BTreeSet<u64> {
        // Silences that require no value are indexed under the empty text.
        let values = labels.0.values().map(String::as_str).chain([""]);
        let candidates = values.filter_map(|value| self.by_value.get(value)).flatten().copied();
        candidates.filter(|key| self.entries[key].silence.matchers.matches(labels)).collect()
    }

    /// Counts an alert that begins (1) or ends (-1), and returns the number of silences that match it.
    pub(super) fn count_alert(&mut self, labels: &LabelSet, change: isize) -> usize {
        let keys = self.matching(labels);
        for key in &keys {
            let entry = self.entries.get_mut(key).expect("it has just matched");
            entry.alert_count = entry.alert_count.saturating_add_signed(change);
        }
        keys.len()
    }

    fn remove(&mut self, key: u64) -> Option<SilenceEntry> {
        let entry = self.entries.remove(&key)?;
        self.text_bytes -= entry.text_bytes;
        self.timers.set(key, None);
        Some(entry)
    }

    fn update_state(&mut self, key: u64, alerts: &mut AlertTable, now_ms: i64) {
        let Some(SilenceEntry { silence, schedule, alert_count, indexed_value, .. }) =
            self.entries.get_mut(&key)
        else {
            return;
        };

        // The window follows from the time alone, so it is not stored again, and follows a clock that is set back.
        if let Some(window) = schedule.as_ref().and_then(|schedule| schedule.window_ms(now_ms)) {
            (silence.starts_ms, silence.ends_ms) = (window.start, window.end);
            silence.updated_ms = silence.updated_ms.min(now_ms);
        }
        let state = silence.state(now_ms);
        let next_ms = match state {
            SilenceState::Pending => silence.starts_ms,
            SilenceState::Active => silence.ends_ms,
            SilenceState::Expired => silence.ends_ms + RETENTION_MS,
        };
        self.timers.set(key, Some(next_ms));
        // The index and the counts change only when a silence begins or ceases to apply.
        if (state == SilenceState::Active) == indexed_value.is_some() {
            if state == SilenceState::Expired {
                silence.matchers.drop_compiled_patterns();
            }
            return;
        }

        if let Some(value) = indexed_value.take() {
            let keys = self.by_value.entry(value.clone()).or_default();
            keys.remove(&key);
            if keys.is_empty() {
                self.by_value.remove(&value);
            }
            alerts.count_silence(&silence.matchers, -1);
            *alert_count = 0;
            silence.matchers.drop_compiled_patterns();
        } else {
            // Many silences share their alertname. The rarest value keeps the lists short.
            let equalities = silence
                .matchers
                .0
                .iter()
                .filter(|matcher| matcher.operator() == MatchOperator::Equal);
            let values = equalities.map(|matcher| matcher.value());
            let value = values
                .min_by_key(|value| self.by_value.get(*value).map(BTreeSet::len))
                .unwrap_or("");

            self.by_value.entry(value.to_owned()).or_default().insert(key);
            *indexed_value = Some(value.to_owned());
            *alert_count = alerts.count_silence(&silence.matchers, 1);
        }
    }
}

const SILENCES_MAX: usize = 20_000;
const TEXT_BYTES_MAX: usize = 8 << 20;
const PATTERN_BYTES_MAX: usize = 128 << 20;
const AUTHOR_PATTERN_BYTES_MAX: usize = 32 << 20;
/// How long an expired silence is listed, as by Alertmanager's default.
const RETENTION_MS: i64 = 5 * DAY_MS;
