//! Alerts begin, are renewed and end. Reporting one again with another value or annotation stores nothing.

use super::alert_table::{PostedLease, alert_bytes};
use super::dispatcher::AlertDispatcher;
use super::error::{DispatchError, require, require_times};
use super::logs::{HistoryEntry, HistoryRecord, excerpt};
use super::record::RecordTable;
use crate::alert::{RESOLUTION, ReportedAlert};
use crate::labels::LabelFingerprint;
use std::sync::Arc;

impl AlertDispatcher {
    /// Takes one of Strobe's own alerts. It fires until it is reported with an end, whatever the time.
    ///
    /// # Errors
    /// The alert is invalid or too large, or there are too many.
    pub fn report(&mut self, mut alert: ReportedAlert, now_ms: i64) -> Result<(), DispatchError> {
        self.advance(now_ms);
        let fingerprint =
            self.admit(&mut alert, 100).inspect_err(|_| self.counters.alerts_refused += 1)?;

        match alert.ends_ms {
            None => self.fire(fingerprint, alert, None),
            Some(ends_ms)
                if self.alerts.firing(fingerprint).is_some_and(|old| old.lease.is_none()) =>
            {
                self.alerts.put(fingerprint, alert);
                self.resolve(fingerprint, ends_ms);
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Takes an alert from Alertmanager's API. A start of 0 means now, and no end means `resolve_timeout`.
    ///
    /// # Errors
    /// The alert is invalid or too large, or there are too many.
    pub fn post(&mut self, mut alert: ReportedAlert, now_ms: i64) -> Result<(), DispatchError> {
        let now_ms = self.advance(now_ms);
        let is_explicit = alert.ends_ms.is_some();
        let mut ends_ms = alert.ends_ms.unwrap_or(now_ms + self.config.channels.resolve_timeout_ms);
        if alert.starts_ms == 0 {
            alert.starts_ms = ends_ms.min(now_ms);
        }
        let fingerprint =
            require(alert.starts_ms <= ends_ms, "an alert cannot end before it starts")
                .and_then(|()| self.admit(&mut alert, POSTED_PERCENT_MAX))
                .inspect_err(|_| self.counters.alerts_refused += 1)?;

        let mut lease = PostedLease { length_ms: ends_ms - now_ms, is_explicit, is_renewed: false };
        if let Some(old) = self.alerts.firing(fingerprint) {
            // During a migration Prometheus runs the same rules. Strobe's own rule decides.
            let (Some(old_lease), Some(old_ends_ms)) = (old.lease, old.alert.ends_ms) else {
                return Ok(());
            };

            // A pair of Prometheus servers posts the same alert with slightly different times.
            let overlaps = |at_ms: i64| old.alert.starts_ms < at_ms && at_ms < old_ends_ms;
            if overlaps(alert.starts_ms) || overlaps(ends_ms) {
                alert.starts_ms = alert.starts_ms.min(old.alert.starts_ms);
                if now_ms < ends_ms && old_lease.is_explicit {
                    ends_ms = ends_ms.max(old_ends_ms);
                }
            }

            // The stored length need only be about right. It varies a little with every post.
            lease.is_renewed = old_lease.is_renewed || ends_ms != old_ends_ms;
            let is_similar =
                (ends_ms - now_ms - old_lease.length_ms).abs() <= old_lease.length_ms / 4;
            lease.length_ms = if is_similar { old_lease.length_ms } else { ends_ms - now_ms };
        }

        // Prometheus keeps posting an alert for a while after its end, which then changes nothing.
        alert.ends_ms = Some(ends_ms);
        if now_ms < ends_ms {
            self.fire(fingerprint, alert, Some(lease));
        } else if self.alerts.firing(fingerprint).is_some() {
            self.alerts.put(fingerprint, alert);
            self.resolve(fingerprint, ends_ms);
        }
        Ok(())
    }

    pub(super) fn fire(
        &mut self,
        fingerprint: LabelFingerprint,
        alert: ReportedAlert,
        lease: Option<PostedLease>,
    ) {
        let old = self.alerts.firing(fingerprint);
        let begins = old.is_none();
        // Alerts are reported over and over, so only a change that a successor needs is stored.
        if old.is_none_or(|old| old.lease != lease || !is_same_episode(&old.alert, &alert)) {
            self.changes.mark(RecordTable::Alerts, fingerprint.0);
        }

        let tracked = self.alerts.put(fingerprint, alert);
        tracked.is_firing = true;
        tracked.updated_ms = self.now_ms;
        tracked.lease = lease;
        // Silences and routes match on labels, which stay the same while the alert fires.
        if begins {
            tracked.silence_count = self.silences.count_alert(&tracked.alert.labels, 1);
            self.route_alert(fingerprint);
        }
        self.alerts.schedule(fingerprint);
    }

    /// Ends an alert, if it fires.
    pub(super) fn resolve(&mut self, fingerprint: LabelFingerprint, ends_ms: i64) {
        let Some(tracked) =
            self.alerts.entries.get_mut(&fingerprint).filter(|tracked| tracked.is_firing)
        else {
            return;
        };
        tracked.is_firing = false;
        Arc::make_mut(&mut tracked.alert).ends_ms = Some(ends_ms);
        self.silences.count_alert(&tracked.alert.labels, -1);
        self.inhibition.remove(fingerprint, &tracked.roles);

        let alert = &tracked.alert;
        let entry = HistoryEntry {
            fingerprint,
            labels: alert.labels.clone(),
            summary: excerpt(alert.annotations.value("summary")),
            starts_ms: alert.starts_ms.min(ends_ms),
            ends_ms,
            rule_id: alert.origin.as_ref().map(|origin| origin.rule_id.clone()),
            chart_expression: alert.origin.as_ref().map(|origin| origin.chart_expression.clone()),
            acknowledged_by: tracked.ack.take().map(|ack| ack.by),
        };
        let origin = alert.origin.as_ref().filter(|_| entry.summary.is_empty());
        let value = origin.map(|origin| origin.value.clone()).filter(|value| !value.is_empty());
        let resolution = alert.annotations.0.get(RESOLUTION).map(|text| excerpt(text));
        self.history.push(HistoryRecord { entry, value, resolution }, &mut self.changes);
        self.on_alert_change(fingerprint);
    }

    /// Stores an alert, and has its groups look at it at their next tick.
    pub(super) fn on_alert_change(&mut self, fingerprint: LabelFingerprint) {
        self.changes.mark(RecordTable::Alerts, fingerprint.0);
        self.alerts.schedule(fingerprint);
        for id in self.alerts.entries[&fingerprint].groups.clone() {
            self.wake_group(id);
        }
    }

    /// Drops empty labels, checks the alert and the room for it, and returns its fingerprint.
    fn admit(
        &self,
        alert: &mut ReportedAlert,
        percent_max: usize,
    ) -> Result<LabelFingerprint, DispatchError> {
        // An empty label means the same as a missing one, and must not change the fingerprint.
        alert.labels.0.retain(|_, value| !value.is_empty());
        require(!alert.labels.0.is_empty(), "an alert needs at least one label")?;
        require(!alert.labels.0.contains_key(""), "an alert label has an empty name")?;
        require_times(alert.ends_ms.into_iter().chain([alert.starts_ms]))?;
        let bytes = alert_bytes(alert);
        if ALERT_BYTES_MAX < bytes {
            let limit = ALERT_BYTES_MAX >> 10;
            return Err(DispatchError::Invalid(format!(
                "the labels and annotations of an alert exceed {limit} KiB"
            )));
        }

        let fingerprint = alert.labels.fingerprint();
        let old = self.alerts.entries.get(&fingerprint).map(|tracked| &tracked.alert);
        // Alerts are kept by fingerprint, so a collision would overwrite the other one.
        require(
            old.is_none_or(|old| old.labels == alert.labels),
            "another alert has the same fingerprint; change a label",
        )?;

        // A known alert can always be renewed and ended, but not made much larger.
        let needs_room = match old {
            Some(old) => alert_bytes(old) + GROWTH_BYTES_MAX < bytes,
            None => !alert.is_resolved(self.now_ms),
        };
        if needs_room && percent_max <= self.alerts.percent_full() {
            let count = self.alerts.entries.len();
            return Err(DispatchError::Full(format!(
                "the alert limit is reached at {count} alerts; aggregate in the rule that raises the most"
            )));
        }
        Ok(fingerprint)
    }
}

/// Compares what a successor needs to continue the alert's rule.
fn is_same_episode(old: &ReportedAlert, new: &ReportedAlert) -> bool {
    let [old_origin, new_origin] = [old, new].map(|alert| {
        alert
            .origin
            .as_ref()
            .map(|origin| (&origin.rule_id, origin.active_ms, origin.unknown_reason.is_some()))
    });
    old.starts_ms == new.starts_ms && old_origin == new_origin
}

/// The rest of the room is kept for Strobe's own alerts.
pub(super) const POSTED_PERCENT_MAX: usize = 80;
const ALERT_BYTES_MAX: usize = 1 << 20;
const GROWTH_BYTES_MAX: usize = 1 << 10;
