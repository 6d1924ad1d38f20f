//! What one Alertmanager of `prometheus.yml` has been sent, and what is due. As from Prometheus, it gets an alert at
//! once, and then every minute with an end four minutes ahead.
//!
//! It judges that end by its own clock. So the times follow its `Date` header wherever this broker's clock would have it
//! resolve an alert too early, or too late.

use super::coordinator::AlertTime;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_rules::alert::{ReportedAlert, RuleOrigin};
use strobe_rules::default_rules::HEARTBEAT_ALERT;
use strobe_rules::labels::{ALERT_NAME, LabelSet};
use strobe_store::TimeRange;

/// The state of one Alertmanager. Call [`Self::update`], send what it returns, and call [`Self::finish`].
#[derive(Default)]
pub(super) struct AlertDestination {
    alerts: BTreeMap<LabelSet, ForwardedAlert>,
    pub(super) is_delivering: bool,
    pub(super) error: Option<String>,
    /// On the monotonic clock.
    retry_ms: i64,
    /// Its clock minus this broker's monotonic one.
    remote_offset_ms: Option<i64>,
}

/// The alerts of one delivery.
pub(super) struct DueAlerts {
    pub(super) alerts: Vec<ReportedAlert>,
    wall_ms: i64,
    /// What the Alertmanager's clock is taken to show.
    remote_ms: i64,
}

/// What came of a delivery.
#[derive(Default)]
pub(super) struct DeliveryReport {
    pub(super) error: Option<String>,
    /// The `Date` of the response.
    pub(super) remote_ms: Option<i64>,
}

struct ForwardedAlert {
    alert: Arc<ReportedAlert>,
    /// When it was last seen firing, and last sent, on the monotonic clock.
    seen_ms: i64,
    sent_ms: Option<i64>,
    /// On the wall clock.
    ended_ms: Option<i64>,
}

impl AlertDestination {
    /// Takes all alerts that fire, and returns those that are to be sent now.
    pub(super) fn update(&mut self, firing: &[Arc<ReportedAlert>], now: AlertTime) -> DueAlerts {
        let mut before = std::mem::take(&mut self.alerts);
        for alert in firing {
            let known = before.remove(&alert.labels).filter(|known| known.ended_ms.is_none());
            let entry = ForwardedAlert {
                alert: Arc::clone(alert),
                seen_ms: now.monotonic_ms,
                sent_ms: known.and_then(|known| known.sent_ms),
                ended_ms: None,
            };
            self.alerts.insert(alert.labels.clone(), entry);
        }

        // After that long, the Alertmanager has let it expire.
        before.retain(|_, gone| now.monotonic_ms - gone.seen_ms < VALID_RESENDS * RESEND_MS);
        before.values_mut().for_each(|gone| _ = gone.ended_ms.get_or_insert(now.wall_ms));
        self.alerts.append(&mut before);

        let may_send = !self.is_delivering && now.monotonic_ms >= self.retry_ms;
        let is_due = |entry: &&ForwardedAlert| {
            let is_stale = |sent_ms| now.monotonic_ms - sent_ms >= resend_ms(&entry.alert);
            may_send && (entry.ended_ms.is_some() || entry.sent_ms.is_none_or(is_stale))
        };
        let due = self.alerts.values().filter(is_due).map(|entry| ReportedAlert {
            ends_ms: entry.ended_ms,
            ..ReportedAlert::clone(&entry.alert)
        });
        DueAlerts { alerts: due.collect(), wall_ms: now.wall_ms, remote_ms: self.remote_ms(now) }
    }

    pub(super) fn finish(&mut self, sent: &DueAlerts, report: DeliveryReport, now: AlertTime) {
        let assumed_ms = self.remote_ms(now);
        let offset_ms = report.remote_ms.map(|remote_ms| remote_ms - now.monotonic_ms);
        let was_unknown = self.remote_offset_ms.is_none();
        self.remote_offset_ms = offset_ms.or(self.remote_offset_ms);
        (self.is_delivering, self.error) = (false, report.error);

        // The first delivery to a clock that differs has had wrong times, and is made again.
        let was_misdated = was_unknown && self.remote_ms(now).abs_diff(assumed_ms) > SKEW_MS_MAX;
        if self.error.is_some() {
            self.retry_ms = now.monotonic_ms + RETRY_MS;
        }
        for alert in sent.alerts.iter().filter(|_| self.error.is_none() && !was_misdated) {
            // It may have ended, or begun again, during the delivery.
            match self.alerts.get_mut(&alert.labels).filter(|it| it.ended_ms == alert.ends_ms) {
                Some(_) if alert.ends_ms.is_some() => drop(self.alerts.remove(&alert.labels)),
                Some(entry) => entry.sent_ms = Some(now.monotonic_ms),
                None => {}
            }
        }
    }

    /// Forgets all other alerts without resolving them. Returns whether it has this one.
    pub(super) fn keep_only(&mut self, labels: &LabelSet) -> bool {
        self.alerts.retain(|own, _| own == labels);
        !self.alerts.is_empty()
    }

    fn remote_ms(&self, now: AlertTime) -> i64 {
        let remote_ms = self.remote_offset_ms.map(|offset_ms| offset_ms + now.monotonic_ms);
        remote_ms.filter(|ms| ms.abs_diff(now.wall_ms) > SKEW_MS_MAX).unwrap_or(now.wall_ms)
    }
}

impl DueAlerts {
    /// Returns an alert's start and end, such that it fires, or is resolved, by both clocks.
    pub(super) fn times_of(&self, alert: &ReportedAlert) -> TimeRange {
        let valid_until_ms = self.wall_ms.max(self.remote_ms) + VALID_RESENDS * resend_ms(alert);
        let end_ms = alert.ends_ms.map_or(valid_until_ms, |ends_ms| ends_ms.min(self.remote_ms));
        TimeRange { start_ms: alert.starts_ms.min(self.remote_ms).min(end_ms), end_ms }
    }
}

/// Returns whether an alert says only that alerting works, as `Watchdog` does in kube-prometheus.
pub(super) fn is_heartbeat(alert: &ReportedAlert) -> bool {
    let is_constant = |origin: &RuleOrigin| origin.chart_expression == "vector(1)";
    alert.labels.value(ALERT_NAME) == HEARTBEAT_ALERT
        || alert.origin.as_ref().is_some_and(is_constant)
}

/// The heartbeat has to expire soon after its sender has died.
fn resend_ms(alert: &ReportedAlert) -> i64 {
    if alert.labels.value(ALERT_NAME) == HEARTBEAT_ALERT { HEARTBEAT_RESEND_MS } else { RESEND_MS }
}

const RESEND_MS: i64 = 60_000;
const HEARTBEAT_RESEND_MS: i64 = 20_000;
const VALID_RESENDS: i64 = 4;
const RETRY_MS: i64 = 5_000;
/// `Date` has whole seconds, and a response takes time.
const SKEW_MS_MAX: u64 = 5_000;

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    fn at(monotonic_ms: i64, step_ms: i64) -> AlertTime {
        AlertTime { wall_ms: 10 * HOUR_MS + monotonic_ms + step_ms, monotonic_ms }
    }

    /// Delivers what is due to an Alertmanager whose clock is right. Returns whether each alert fires there.
    fn deliver(destination: &mut AlertDestination, is_firing: bool, now: AlertTime) -> Vec<bool> {
        let alert = ReportedAlert { starts_ms: 10 * HOUR_MS, ..ReportedAlert::default() };
        let due = destination.update(&Vec::from_iter(is_firing.then(|| Arc::new(alert))), now);
        let remote_ms = at(now.monotonic_ms, 0).wall_ms;
        destination.finish(&due, DeliveryReport { error: None, remote_ms: Some(remote_ms) }, now);

        let times = Vec::from_iter(due.alerts.iter().map(|alert| due.times_of(alert)));
        assert!(times.iter().all(|it| it.start_ms <= it.end_ms && it.start_ms <= remote_ms));
        times.iter().map(|it| it.end_ms > remote_ms).collect()
    }

    #[test]
    fn a_step_of_the_clock_neither_resolves_an_alert_nor_delays_its_resolution() {
        for step_ms in [0, HOUR_MS, -HOUR_MS] {
            let destination = &mut AlertDestination::default();
            assert_eq!(deliver(destination, true, at(0, 0)), [true]);
            assert!(deliver(destination, true, at(59_000, step_ms)).is_empty());
            assert_eq!(deliver(destination, true, at(60_000, step_ms)), [true]);
            assert_eq!(deliver(destination, false, at(61_000, step_ms)), [false]);
            assert!(deliver(destination, false, at(62_000, step_ms)).is_empty());
        }
    }

    #[test]
    fn a_first_delivery_by_a_clock_that_is_behind_is_corrected_at_once() {
        let destination = &mut AlertDestination::default();
        assert_eq!(deliver(destination, true, at(0, -HOUR_MS)), [false]);
        assert_eq!(deliver(destination, true, at(1000, -HOUR_MS)), [true]);
    }

    #[test]
    fn a_clock_that_is_set_back_does_not_prolong_the_pause_after_a_failure() {
        let destination = &mut AlertDestination::default();
        let due = destination.update(&[Arc::default()], at(0, 0));
        let error = Some("refused".to_owned());
        destination.finish(&due, DeliveryReport { error, remote_ms: None }, at(0, 0));

        assert!(destination.update(&[Arc::default()], at(1000, -HOUR_MS)).alerts.is_empty());
        assert_eq!(destination.update(&[Arc::default()], at(RETRY_MS, -HOUR_MS)).alerts.len(), 1);
    }
}
