//! Which values a chart needs, and reading them from the answer to a range query.

use serde_json::Value;
use std::ops::Range;
use strobe_rules::channels::ChannelSet;
use strobe_rules::labels::LabelSet;
use strobe_rules::message_template::reading_order;
use strobe_rules::notification::Notification;

/// A range query, which the caller runs.
pub(crate) struct ChartQuery {
    pub expression: String,
    pub start_ms: i64,
    pub end_ms: i64,
    pub step_ms: i64,
    series: LabelSet,
    threshold: Option<f64>,
    firing_ms: Range<i64>,
}

/// All that a chart shows.
pub(crate) struct ChartData {
    /// At equal steps, from the start to the end of `shown_ms`. They are finite, and at least one is there.
    pub(super) values: Vec<Option<f64>>,
    pub(super) threshold: Option<f64>,
    pub(super) shown_ms: Range<i64>,
    pub(super) firing_ms: Range<i64>,
}

/// Returns the query for a message's chart, or `None` if the message has none.
pub(crate) fn chart_query(
    channels: &ChannelSet,
    notification: &Notification,
) -> Option<ChartQuery> {
    let channel = channels.channel(&notification.channel)?;
    // Only the HTML part of a mail shows a chart, so any other message is spared the query.
    if channel.id.kind != "email" || channel.settings().text("html").is_empty() {
        return None;
    }
    let alert = *reading_order(notification).first()?;
    let origin = alert.origin.as_ref().filter(|origin| !origin.chart_expression.is_empty())?;

    // At least half of the chart shows the time before the trouble, for comparison.
    let end_ms = notification.decided_ms;
    let span_ms =
        end_ms.saturating_sub(origin.active_ms).saturating_mul(2).clamp(SPAN_MS_MIN, SPAN_MS_MAX);
    let step_ms = span_ms / i64::from(STEP_COUNT);

    let mut series = origin.series.clone();
    // The chart's expression may drop the metric's name, so the series is found without it.
    series.set("__name__", "");
    Some(ChartQuery {
        expression: narrowed(&origin.chart_expression, &series),
        start_ms: end_ms - step_ms * i64::from(STEP_COUNT),
        end_ms,
        step_ms,
        series,
        threshold: origin.threshold,
        firing_ms: alert.starts_ms..alert.ends_ms.unwrap_or(end_ms),
    })
}

impl ChartQuery {
    /// Finds the alert's series in the JSON that `/api/v1/query_range` has answered.
    pub(crate) fn chart(&self, answer: &[u8]) -> Option<ChartData> {
        let answer: Value = serde_json::from_slice(answer).ok()?;
        let is_ours = |found: &&Value| {
            self.series.0.iter().all(|(name, value)| found["metric"][name] == *value)
        };
        let series = answer["data"]["result"].as_array()?.iter().find(is_ours)?;

        // A step without a sample is not in the answer, and becomes a gap in the line.
        let mut samples = series["values"].as_array()?.iter().peekable();
        let value_at = |step: u16| {
            // Half a step of slack keeps a rounded time from putting a sample into the wrong step.
            let until_s =
                (self.start_ms + self.step_ms * i64::from(step) + self.step_ms / 2) as f64 / 1000.0;
            let sample = samples.next_if(|sample| sample[0].as_f64() < Some(until_s))?;
            sample[1].as_str()?.parse().ok().filter(|value: &f64| value.abs() < VALUE_MAX)
        };
        let values: Vec<_> = (0..=STEP_COUNT).map(value_at).collect();
        values.iter().any(Option::is_some).then(|| ChartData {
            values,
            threshold: self.threshold.filter(|threshold| threshold.abs() < VALUE_MAX),
            shown_ms: self.start_ms..self.end_ms,
            firing_ms: self.firing_ms.clone(),
        })
    }
}

/// Restricts `expression` to one series, so that the answer does not hold those of the whole fleet.
fn narrowed(expression: &str, series: &LabelSet) -> String {
    let is_plain = |text: &str, marks: &str| {
        text.chars().all(|next| next.is_ascii_alphanumeric() || marks.contains(next))
    };
    // Labels go into the query unescaped. Those left out here are still compared in `chart`.
    let labels =
        series.0.iter().filter(|(name, value)| is_plain(name, "_") && is_plain(value, "_-.:/ "));

    let (mut names, mut filter) = (Vec::new(), "vector(1)".to_owned());
    for (name, value) in labels.take(FILTER_LABELS_MAX) {
        names.push(name.as_str());
        filter = format!(r#"label_replace({filter}, "{name}", "{value}", "{name}", "")"#);
    }

    // The line break ends a comment that the expression may end with.
    if names.is_empty() {
        expression.to_owned()
    } else {
        format!("({expression}\n) and on ({}) {filter}", names.join(", "))
    }
}

const STEP_COUNT: u16 = 180;
const SPAN_MS_MIN: i64 = 30 * 60_000;
const SPAN_MS_MAX: i64 = 24 * 3_600_000;
const FILTER_LABELS_MAX: usize = 8;
/// The distance between two values must be finite too.
const VALUE_MAX: f64 = 1e300;
