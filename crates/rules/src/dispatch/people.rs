//! What people do about alerts: silence them, acknowledge them, and follow the links in messages.

use super::alert_table::AlertAck;
use super::dispatcher::AlertDispatcher;
use super::error::{DispatchError, require, require_times};
use super::record::{RecordTable, hash_key};
use super::silence::{AlertSilence, SilenceRecord, SilenceState};
use super::silence_schedule::SilenceSchedule;
use crate::duration::DAY_MS;
use crate::labels::{LabelFingerprint, LabelSet};

impl AlertDispatcher {
    /// Adds a silence, or edits the one with its id, and returns the id. As in Alertmanager, an edit of the
    /// matchers or of a start in the past ends the old silence and adds a new one. An edit keeps the annotations.
    ///
    /// # Errors
    /// The silence is invalid, its id is unknown, or there are too many.
    pub fn set_silence(
        &mut self,
        silence: AlertSilence,
        now_ms: i64,
    ) -> Result<String, DispatchError> {
        let annotations = self.silence_annotations(&silence.id).cloned().unwrap_or_default();
        self.set_annotated_silence(silence, annotations, now_ms)
    }

    /// Like [`Self::set_silence`], but replaces the annotations.
    ///
    /// # Errors
    /// The silence is invalid, its id is unknown, or there are too many.
    pub fn set_annotated_silence(
        &mut self,
        silence: AlertSilence,
        annotations: LabelSet,
        now_ms: i64,
    ) -> Result<String, DispatchError> {
        // A client that knows nothing of schedules would turn it into a single silence unawares.
        require(
            self.silence_schedule(&silence.id).is_none(),
            "this silence recurs; edit it with its schedule, as on the dashboard, or expire it",
        )?;
        self.put_silence(SilenceRecord { silence, annotations, schedule: None }, now_ms)
    }

    /// Like [`Self::set_silence`], with the times of a schedule.
    ///
    /// # Errors
    /// The silence is invalid, its id is unknown, or there are too many.
    pub fn set_recurring_silence(
        &mut self,
        silence: AlertSilence,
        schedule: SilenceSchedule,
        now_ms: i64,
    ) -> Result<String, DispatchError> {
        let window = schedule
            .window_ms(now_ms)
            .ok_or_else(|| DispatchError::Invalid("the schedule has no next time".to_owned()))?;
        let annotations = self.silence_annotations(&silence.id).cloned().unwrap_or_default();
        let silence = AlertSilence { starts_ms: window.start, ends_ms: window.end, ..silence };
        self.put_silence(SilenceRecord { silence, annotations, schedule: Some(schedule) }, now_ms)
    }

    /// Returns the schedule of the silence with an id, if it recurs.
    #[must_use]
    pub fn silence_schedule(&self, id: &str) -> Option<&SilenceSchedule> {
        self.silences.entries.get(&hash_key([id]))?.schedule.as_ref()
    }

    /// Returns the schedule that the silence with an id had when it was expired.
    #[must_use]
    pub fn former_silence_schedule(&self, id: &str) -> Option<SilenceSchedule> {
        let entry = self.silences.entries.get(&hash_key([id]))?;
        if entry.silence.state(self.now_ms) != SilenceState::Expired {
            return None;
        }
        let repeat = entry.annotations.0.get(FORMER_REPEAT)?;
        SilenceSchedule::parse(repeat, entry.annotations.0.get(FORMER_ZONE)?).ok()
    }

    fn put_silence(
        &mut self,
        mut record: SilenceRecord,
        now_ms: i64,
    ) -> Result<String, DispatchError> {
        let now_ms = self.advance(now_ms);

        // This comes first, because the other checks compile the patterns.
        if let Some(why) = self.silences.pattern_excess(&record.silence, now_ms) {
            return Err(DispatchError::Invalid(why));
        }
        record.check(now_ms)?;
        let id = &record.silence.id;
        let old = (!id.is_empty()).then(|| self.find_silence(id)).transpose()?;
        let kept = old.as_ref().filter(|old| old.silence.can_become(&record.silence, now_ms));

        // An edit that adds no text must work even when the table is full.
        let needs_room = kept.is_none_or(|old| old.text_bytes() < record.text_bytes());
        if needs_room && !self.silences.make_room(&record, &mut self.changes, now_ms) {
            let count = self.silences.entries.len();
            return Err(DispatchError::Full(format!(
                "the silence limit is reached at {count} silences; expire some"
            )));
        }

        if kept.is_none() {
            record.silence.id = self.new_id();
            // A new silence has muted nothing in the past, and must not claim so.
            record.silence.starts_ms = record.silence.starts_ms.max(now_ms);
            if let Some(old) = old {
                self.end_silence(old);
            }
        }
        let id = record.silence.id.clone();
        self.store_silence(record);
        Ok(id)
    }

    /// Returns the annotations of the silence with an id.
    #[must_use]
    pub fn silence_annotations(&self, id: &str) -> Option<&LabelSet> {
        self.silences.entries.get(&hash_key([id])).map(|entry| &entry.annotations)
    }

    /// Ends a silence now, unless it has ended already.
    ///
    /// # Errors
    /// The id is unknown.
    pub fn expire_silence(&mut self, id: &str, now_ms: i64) -> Result<(), DispatchError> {
        self.advance(now_ms);
        self.end_silence(self.find_silence(id)?);
        Ok(())
    }

    /// Acknowledges an alert as of now, replacing an earlier acknowledgement.
    ///
    /// # Errors
    /// The acknowledgement is invalid, or the alert does not fire.
    pub fn acknowledge(
        &mut self,
        fingerprint: LabelFingerprint,
        ack: AlertAck,
        now_ms: i64,
    ) -> Result<(), DispatchError> {
        let now_ms = self.advance(now_ms);
        require_times(ack.until_ms.into_iter().chain(ack.remind_ms))?;
        require(
            ack.until_ms.is_none_or(|until_ms| now_ms < until_ms),
            "the acknowledgement's end time is in the past",
        )?;
        require(
            ack.remind_ms.is_none_or(|every_ms| 1000 <= every_ms),
            "reminders must be at least 1s apart",
        )?;
        require(
            ack.by.len() + ack.comment.len() <= ACK_BYTES_MAX,
            &format!("the text of an acknowledgement must not exceed {} KiB", ACK_BYTES_MAX >> 10),
        )?;
        if self.alerts.firing(fingerprint).is_none() {
            return Err(DispatchError::NotFound(format!(
                "no alert with the fingerprint {fingerprint} is firing"
            )));
        }

        // Escalation stops and reminders start now, not at the next tick.
        let tracked = self.alerts.held_mut(fingerprint);
        tracked.ack = Some(AlertAck { at_ms: now_ms, ..ack });
        for id in &tracked.groups {
            self.group_timers.set_no_later(*id, now_ms);
        }
        self.on_alert_change(fingerprint);
        Ok(())
    }

    /// Takes an acknowledgement back, so that repeats and escalation go on. Returns whether there was one.
    pub fn unacknowledge(&mut self, fingerprint: LabelFingerprint, now_ms: i64) -> bool {
        self.advance(now_ms);
        let had_ack = self
            .alerts
            .entries
            .get_mut(&fingerprint)
            .is_some_and(|tracked| tracked.ack.take().is_some());
        if had_ack {
            self.on_alert_change(fingerprint);
        }
        had_ack
    }

    /// Uses up the token of a link, which is valid until `expires_ms`.
    ///
    /// # Errors
    /// It was used before, or too many were.
    pub fn use_token(
        &mut self,
        id: &str,
        expires_ms: i64,
        now_ms: i64,
    ) -> Result<(), DispatchError> {
        self.advance(now_ms);
        require(!self.is_token_used(id), "this link has already been used")?;
        if TOKENS_MAX <= self.used_tokens.len() {
            return Err(DispatchError::Full(
                "too many links were used recently; use the alerts page".to_owned(),
            ));
        }

        // A successor whose clock is behind would take a forgotten token for a valid one.
        let key = hash_key([id]);
        self.used_tokens.set(key, Some(expires_ms.saturating_add(DAY_MS)));
        self.changes.mark(RecordTable::Tokens, key);
        Ok(())
    }

    /// Returns whether the token of a link has been used.
    #[must_use]
    pub fn is_token_used(&self, id: &str) -> bool {
        self.used_tokens.deadline_ms(hash_key([id])).is_some()
    }

    /// Removes an acknowledgement whose time is over, and has the alert told again.
    pub(super) fn lapse_ack(&mut self, fingerprint: LabelFingerprint) {
        let tracked = self.alerts.held_mut(fingerprint);
        let by = tracked.ack.take().map(|ack| ack.by);
        for id in &tracked.groups {
            self.groups.entry(*id).and_modify(|group| group.progress.lapsed_ack_by.clone_from(&by));
            self.changes.mark(RecordTable::Groups, id.0);
        }
        self.on_alert_change(fingerprint);
    }

    fn find_silence(&self, id: &str) -> Result<SilenceRecord, DispatchError> {
        self.silences
            .record(hash_key([id]))
            .ok_or_else(|| DispatchError::NotFound(format!("no silence has the ID {id:?}")))
    }

    fn end_silence(&mut self, mut record: SilenceRecord) {
        // With a schedule it would go on recurring. As annotations, the schedule is still there to recreate it.
        let schedule = record.schedule.take();
        if let Some(schedule) = &schedule {
            record.annotations.0.insert(FORMER_REPEAT.to_owned(), schedule.to_string());
            record.annotations.0.insert(FORMER_ZONE.to_owned(), schedule.zone.clone());
        }
        if schedule.is_some() || record.silence.state(self.now_ms) != SilenceState::Expired {
            // A pending silence has its start moved too, or it would end before it begins.
            record.silence.starts_ms = record.silence.starts_ms.min(self.now_ms);
            record.silence.ends_ms = self.now_ms;
            self.store_silence(record);
        }
    }

    fn store_silence(&mut self, mut record: SilenceRecord) {
        self.changes.mark(RecordTable::Silences, hash_key([record.silence.id.as_str()]));
        record.silence.updated_ms = self.now_ms;
        self.silences.put(record, &mut self.alerts, self.now_ms);
    }
}

const FORMER_REPEAT: &str = "strobe_repeat";
const FORMER_ZONE: &str = "strobe_zone";
const ACK_BYTES_MAX: usize = 8 << 10;
const TOKENS_MAX: usize = 100_000;
