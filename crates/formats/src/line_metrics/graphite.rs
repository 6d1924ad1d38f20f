//! Graphite's plaintext protocol: `path[;tag=value…] value [seconds]`. The path is the metric's name.

#![deny(clippy::indexing_slicing)]

use super::decoded::{DecodedLines, without_byte_order_mark};
use crate::remote_write::{METRIC_NAME, WrittenLabel, WrittenSample};

/// Decodes whole lines. The result is at most 15 times their size.
///
/// # Panics
/// Never, since the result has no other limit.
#[must_use]
pub fn decode(text: &[u8], now_ms: i64) -> DecodedLines {
    let mut out = DecodedLines::new(usize::MAX);
    let mut labels = Vec::new();
    let lines = text.split(|byte| matches!(byte, b'\n' | b'\r'));
    for line in lines.map(|it| without_byte_order_mark(it).trim_ascii()).filter(|it| !it.is_empty())
    {
        labels.clear();
        match read_line(line, now_ms, &mut labels) {
            // collectd sends NaN for a rate that it does not know yet, and Carbon ignores that.
            Ok(sample) if sample.value.is_nan() => {}
            Ok(sample) => out.messages.add(&labels, &[sample]).expect("the builder has no limit"),
            Err(why) => out.refuse(line, format_args!("{why}")),
        }
    }
    out
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the cast saturates, and the store refuses such a time"
)]
fn read_line<'l>(
    line: &'l [u8],
    now_ms: i64,
    labels: &mut Vec<WrittenLabel<'l>>,
) -> Result<WrittenSample, &'static str> {
    let mut words = str::from_utf8(line).map_err(|_| "invalid UTF-8")?.split_ascii_whitespace();
    let [Some(series), Some(value), time, None] = std::array::from_fn(|_| words.next()) else {
        return Err("expected a path, a value and a timestamp");
    };

    let mut parts = series.split(';');
    let path = parts.next().filter(|it| !it.is_empty() && !it.contains(char::is_control));
    labels.push(WrittenLabel { name: METRIC_NAME, value: path.ok_or("invalid path")? });
    for tag in parts {
        let (name, value) =
            tag.split_once('=').filter(|it| !it.0.is_empty()).ok_or("invalid tag")?;
        labels.push(WrittenLabel { name, value });
    }
    labels.sort_unstable();

    let at_ms = match time.map(str::parse::<f64>) {
        None | Some(Ok(-1.0)) => now_ms,
        Some(Ok(seconds)) if seconds.is_finite() => (seconds * 1000.0).round() as i64,
        Some(_) => return Err("bad timestamp"),
    };
    Ok(WrittenSample { at_ms, value: value.parse().map_err(|_| "invalid number")? })
}
