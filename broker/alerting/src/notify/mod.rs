//! Sends one notification through one channel, once. Retries, rate limits and fallbacks are the dispatcher's.
//!
//! ```text
//! send ─► SendAttempt (keys, secrets, deadline) ─► channels/KIND.rs (the message) ─► transport/ (HTTP, SMTP)
//! ```
//!
//! A new kind of channel is an entry in `crates/rules/src/channels/kinds/` and a file in `channels/`.

mod attempt;
mod channels;
mod chart;
mod transport;

#[cfg(test)]
mod tests;

pub(crate) use attempt::SendRequest;
pub(crate) use chart::{ChartData, ChartQuery, chart_query};

use attempt::{SendAttempt, rejected};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::labels::{ALERT_NAME, LabelSet};
use strobe_rules::notification::{ChannelId, DeliveryOutcome, Notification};

/// Makes one attempt, and blocks until it has ended or the channel's timeout is over.
pub(crate) fn send(request: &SendRequest<'_>) -> DeliveryOutcome {
    let Some(channel) = request.channels.channel(&request.notification.channel) else {
        return rejected("this channel is not configured");
    };
    let attempt = SendAttempt::new(request, channel);
    attempt.finish(channels::send(&attempt))
}

/// Returns the message that shows whether a channel works.
pub(crate) fn test_notification(channel: &ChannelId, id: String, now_ms: i64) -> Notification {
    let alert = ReportedAlert {
        labels: LabelSet::from_iter([(ALERT_NAME, "StrobeTest"), ("severity", "info")]),
        annotations: LabelSet::from_iter([
            ("summary", "This is a test notification. No action is needed.".to_owned()),
            ("description", format!("Alerts for the receiver {} arrive here.", channel.receiver)),
        ]),
        starts_ms: now_ms,
        ..ReportedAlert::default()
    };
    Notification {
        // A paging service would add a second test to the first one's incident, and ring no phone.
        group_key: format!("test:{id}"),
        id,
        channel: channel.clone(),
        group_labels: LabelSet::from_iter([(ALERT_NAME, "StrobeTest")]),
        alerts: vec![alert],
        decided_ms: now_ms,
        ..Notification::default()
    }
}
