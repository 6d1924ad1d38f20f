//! Parses one line of StatsD, including DogStatsD's tags.
//!
//! ```text
//! name:value|type[|@rate][|#tag:value,…]
//! ```
//!
//! `name:1:2:3|ms` carries three values, which works for every type but sets. Tags become labels. In names,
//! any character other than a letter, a digit, `_` or `:` becomes `_`.

use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::schema::{Labels, is_label_name, is_metric_name};

/// One parsed line. Its values are still text, because their syntax depends on the type.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct StatsdLine<'l> {
    pub(super) name: String,
    pub(super) labels: Labels,
    pub(super) kind: StatsdKind,
    pub(super) values: &'l str,
    pub(super) rate: f64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StatsdKind {
    Counter,
    Gauge,
    Set,
    /// In milliseconds.
    Timer,
    Histogram,
}

/// Parses one line. Returns `None` if it is not a metric.
pub(super) fn parse_line(line: &[u8]) -> Option<StatsdLine<'_>> {
    let text = std::str::from_utf8(line).ok()?.trim_ascii();
    let (head, rest) = text.split_once('|')?;
    let (name, values) = head.split_once(':')?;
    let mut parts = rest.split('|');
    let kind = match parts.next()? {
        "c" => StatsdKind::Counter,
        "g" => StatsdKind::Gauge,
        "s" => StatsdKind::Set,
        "ms" => StatsdKind::Timer,
        "h" | "d" => StatsdKind::Histogram,
        _ => return None,
    };

    let (mut rate, mut tags) = (1.0, "");
    for part in parts {
        if let Some(text) = part.strip_prefix('@') {
            // Values are divided by the rate, so it must not be zero.
            rate = text.parse().ok().filter(|rate| 0.0 < *rate && *rate <= 1.0)?;
        } else if let Some(text) = part.strip_prefix('#') {
            tags = text;
        }
        // DogStatsD's container (`c:`) and timestamp (`T`) are ignored.
    }

    let name = sanitize_name(name);
    if values.is_empty() || !is_metric_name(&name) {
        return None;
    }
    Some(StatsdLine { name, labels: parse_tags(tags), kind, values, rate })
}

/// Turns tags into labels. A tag without a value becomes `true`; one that is not a valid label is dropped.
fn parse_tags(tags: &str) -> Labels {
    let tags = tags.split(',').filter(|tag| !tag.is_empty()).take(TAGS_MAX);
    let pairs = tags.map(|tag| {
        let (name, value) = tag.split_once(':').unwrap_or((tag, "true"));

        // A colon is allowed in a metric's name but not in a label's.
        (sanitize_name(name).replace(':', "_"), value.to_owned())
    });

    // Names that begin with `__` are Prometheus's own, and `quantile` is added to timers later.
    Labels::new(
        pairs
            .filter(|(name, value)| {
                let reserved = name.starts_with("__") || name == "quantile";
                is_label_name(name) && !reserved && value.len() <= LABEL_VALUE_BYTES_MAX
            })
            .collect(),
    )
}

/// Replaces each character that Prometheus does not allow in a name with `_`.
fn sanitize_name(name: &str) -> String {
    let keep = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    let mut out: String = name.chars().map(|c| if keep(c) { c } else { '_' }).collect();
    if out.starts_with(|c: char| c.is_ascii_digit()) {
        out.insert(0, '_');
    }
    out
}

const TAGS_MAX: usize = 32;
