//! Parses one line of StatsD, including DogStatsD's tags.
//!
//! ```text
//! name:value|type[|@rate][|#tag:value,…]
//! ```
//!
//! A name may contain `::`, as those of classes do, and ends at the first other colon. `name:1:2:3|ms`
//! carries three values. As in statsd_exporter, only timers and histograms may do that: `status:404:1|c` is
//! more likely a name with a colon. A line is read whole or refused.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use strobe_formats::prometheus_text::{SeriesName, rename_reserved_labels};
use strobe_wire::schema::Labels;

/// One parsed line.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct StatsdLine<'l> {
    name: &'l str,
    /// As they are written, but sorted and each once.
    tags: Vec<&'l str>,
    pub(super) kind: StatsdKind,
    /// The member of a set, or finite numbers with colons between them.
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

/// Parses one line, or says why it is not a metric.
pub(super) fn parse_line(line: &[u8]) -> Result<StatsdLine<'_>, &'static str> {
    const FORM: &str = "expected name:value|type";

    let text = std::str::from_utf8(line).map_err(|_| "the line is truncated or not UTF-8")?;
    let mut parts = text.trim_ascii().split('|');
    let head = parts.next().unwrap_or_default();
    let (name, values) = head.split_at_checked(name_end(head).ok_or(FORM)?).ok_or(FORM)?;
    let values = values.get(1..).filter(|values| !values.is_empty()).ok_or(FORM)?;
    let kind = match parts.next().ok_or(FORM)? {
        "c" => StatsdKind::Counter,
        "g" => StatsdKind::Gauge,
        "s" => StatsdKind::Set,
        "ms" => StatsdKind::Timer,
        "h" | "d" => StatsdKind::Histogram,
        _ => return Err("the type must be c, g, s, ms, h or d"),
    };
    check_values(kind, values)?;

    let mut rate = 1.0;
    let mut tags = Vec::new();
    for part in parts {
        if let Some(text) = part.strip_prefix('@') {
            // Values are divided by the rate, so it must not be zero.
            let parsed = text.parse().ok().filter(|rate| *rate > 0.0 && *rate <= 1.0);
            rate = parsed.ok_or("the sample rate must be greater than 0 and at most 1")?;
        } else if let Some(text) = part.strip_prefix('#') {
            // To Prometheus a label with an empty value is no label.
            tags.extend(text.split(',').filter(|tag| {
                !tag.is_empty() && tag.split_once(':').is_none_or(|(_, value)| !value.is_empty())
            }));
        } else if !is_ignored_field(part) {
            // It may be the rest of a tag, without which two tags would look alike.
            return Err("unknown field, or a | in a tag");
        }
    }

    tags.sort_unstable();
    tags.dedup();
    Ok(StatsdLine { name, tags, kind, values, rate })
}

impl StatsdLine<'_> {
    /// Returns name and tags as they are written, in a text that no other name and tags have.
    pub(super) fn spelling(&self) -> String {
        let mark = if self.is_decrement() { "-" } else { "" };
        format!("{}|{mark}#{}", self.name, self.tags.join(","))
    }

    /// Returns whether it lowers a counter.
    pub(super) fn is_decrement(&self) -> bool {
        self.kind == StatsdKind::Counter && self.values.starts_with('-')
    }

    /// Returns whether its series' name and labels have all its letters.
    pub(super) fn has_ascii_names(&self) -> bool {
        let mut names = self.tags.iter().filter_map(|tag| tag.split(':').next());
        self.name.is_ascii() && names.all(str::is_ascii)
    }

    /// Returns the series that name and tags stand for. Different spellings may give the same.
    pub(super) fn series_name(&self) -> Result<SeriesName, &'static str> {
        let mut by_label = BTreeMap::new();
        for tag in &self.tags {
            let (name, value) = tag.split_once(':').unwrap_or((tag, "true"));

            // A colon is allowed in a metric's name but not in a label's, and a tag's name has none.
            match by_label.entry(sanitize_name(name)) {
                Entry::Vacant(entry) => drop(entry.insert((name, value.to_owned()))),
                // DogStatsD lets a tag have several values. None of them can contain a comma.
                Entry::Occupied(mut entry) if entry.get().0 == name => {
                    entry.get_mut().1.extend([",", value]);
                }
                Entry::Occupied(_) => return Err("two tags map to the same label name"),
            }
        }
        if by_label.contains_key("__name__") {
            return Err("a tag cannot be named __name__");
        }

        let mut pairs: Vec<_> = by_label.into_iter().map(|(name, tag)| (name, tag.1)).collect();
        rename_reserved_labels(&mut pairs, |name| self.kind.is_summary() && name == "quantile");
        let suffix = if self.is_decrement() { "_decrements" } else { "" };
        Ok(SeriesName { name: sanitize_name(self.name) + suffix, labels: Labels::new(pairs) })
    }
}

impl StatsdKind {
    pub(super) fn is_summary(self) -> bool {
        matches!(self, Self::Timer | Self::Histogram)
    }
}

/// Returns the position of the first colon that is not one of a pair.
fn name_end(head: &str) -> Option<usize> {
    let mut start = 0;
    for run in head.as_bytes().chunk_by(|a, b| a == b) {
        if run.starts_with(b":") && run.len() != 2 {
            return Some(start);
        }
        start += run.len();
    }
    None
}

fn check_values(kind: StatsdKind, values: &str) -> Result<(), &'static str> {
    // One NaN or infinity would spoil a sum for good.
    let is_number = |text: &str| text.parse().is_ok_and(f64::is_finite);
    let is_valid = match kind {
        // The member of a set may contain colons, as addresses and times do.
        StatsdKind::Set => true,
        StatsdKind::Counter | StatsdKind::Gauge => is_number(values),
        StatsdKind::Timer | StatsdKind::Histogram => values.split(':').all(is_number),
    };
    is_valid.then_some(()).ok_or("the value is not a number, or the name contains a single colon")
}

/// Returns whether `part` is empty, or DogStatsD's timestamp, container, environment or cardinality.
fn is_ignored_field(part: &str) -> bool {
    part.is_empty()
        || part.strip_prefix('T').is_some_and(|time| time.parse::<u64>().is_ok())
        || ["c:", "e:", "card:"].iter().any(|prefix| part.starts_with(prefix))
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
