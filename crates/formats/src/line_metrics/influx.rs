//! Reads Influx line protocol: `measurement[,tag=value…] field=value[,…] [time]`.
//!
//! Each field becomes a sample of the series `measurement_field`. As in version 1 of the database, a backslash in a
//! name escapes only a delimiter, and a string may span lines.

#![deny(clippy::indexing_slicing)]

use super::decoded::{DecodedLines, without_byte_order_mark};
use crate::remote_write::builder::ExpansionError;
use crate::remote_write::{METRIC_NAME, WrittenLabel, WrittenSample, put_labels};
use std::borrow::Cow;

/// How lines are read.
#[derive(Clone, Copy, Debug)]
pub struct InfluxPolicy<'p> {
    /// The time of a line that has none.
    pub now_ms: i64,
    /// The unit of timestamps, or 0 to tell it by the size of each.
    pub unit_ns: i64,
    /// Added to each line. A tag of the same name but another value is renamed to `exported_…`.
    pub label: Option<WrittenLabel<'p>>,
    /// The field whose series is named after the measurement alone.
    pub plain_field: Option<&'p str>,
    pub expanded_bytes_max: usize,
}

/// One line. Its buffers serve the next.
#[derive(Default)]
struct InfluxPoint<'t> {
    measurement: Cow<'t, str>,
    tags: Vec<[Cow<'t, str>; 2]>,
    /// A string has no number.
    fields: Vec<(Cow<'t, str>, Option<f64>)>,
    at_ms: i64,
    metric: String,
    encoded_metric: Vec<u8>,
    encoded_tags: Vec<u8>,
}

/// What is left to read.
struct LineCursor<'t>(&'t str);

/// Returns the unit that the parameter `precision` names, in any version of the API.
#[must_use]
pub fn unit_ns(precision: &str) -> Option<i64> {
    Some(match precision {
        "auto" => 0,
        "" | "n" | "ns" | "nanosecond" => 1,
        "u" | "us" | "µ" | "µs" | "microsecond" => 1_000,
        "ms" | "millisecond" => 1_000_000,
        "s" | "second" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        _ => return None,
    })
}

/// Decodes whole lines.
///
/// # Errors
/// They expand to more than the policy allows.
pub fn decode(body: &[u8], policy: InfluxPolicy<'_>) -> Result<DecodedLines, ExpansionError> {
    let body = without_byte_order_mark(body);
    let text = str::from_utf8(body).map_or_else(|_| Cow::Owned(mark_invalid(body)), Cow::Borrowed);
    let mut out = DecodedLines::new(policy.expanded_bytes_max);
    let mut point = InfluxPoint::default();
    let mut rest = &*text;

    // After a stray quote, the following lines are read twice. That must not happen to each of them in turn.
    let mut spare_bytes = 4 * text.len();
    let mut counted_bytes = 0;
    let mut number = 1;
    while let start = rest.trim_ascii_start()
        && !start.is_empty()
    {
        let (line, after) =
            start.split_at(memchr::memchr(b'\n', start.as_bytes()).unwrap_or(start.len()));
        rest = after;
        if line.starts_with('#') {
            continue;
        }

        let reach = if spare_bytes > 0 { start } else { line };
        let mut cursor = LineCursor(reach);
        let outcome = point.read(&mut cursor, policy);
        let read_bytes = reach.len() - cursor.0.len();
        if let Err(why) = outcome {
            spare_bytes = spare_bytes.saturating_sub(read_bytes);
            let offset = text.len() - start.len();
            number += text.get(counted_bytes..offset).map_or(0, |it| it.matches('\n').count());
            counted_bytes = offset;
            out.refuse(line.as_bytes(), format_args!("{why} in line {number}"));
        } else {
            rest = start.split_at(read_bytes).1;
            point.write(&mut out, policy)?;
        }
    }
    Ok(out)
}

/// Returns the largest unit in which the time is before the year 2128.
fn guess_unit_ns(time: i64) -> i64 {
    match time.unsigned_abs() {
        ..5_000_000_000 => 1_000_000_000,
        5_000_000_000..5_000_000_000_000 => 1_000_000,
        5_000_000_000_000..5_000_000_000_000_000 => 1_000,
        _ => 1,
    }
}

/// Replaces what is not UTF-8 by NUL, which no name may have.
fn mark_invalid(body: &[u8]) -> String {
    body.utf8_chunks()
        .flat_map(|it| [it.valid(), if it.invalid().is_empty() { "" } else { "\0" }])
        .collect()
}

impl<'t> InfluxPoint<'t> {
    fn read(
        &mut self,
        cursor: &mut LineCursor<'t>,
        policy: InfluxPolicy<'t>,
    ) -> Result<(), &'static str> {
        self.tags.clear();
        self.fields.clear();
        self.measurement = cursor.name(b',', "missing measurement")?;
        while cursor.skip(',') {
            let key = cursor.name(b'=', "missing tag key")?;
            if !cursor.skip('=') {
                return Err("missing tag value");
            }
            self.tags.push([key, cursor.name(b'=', "missing tag value")?]);
            if self.tags.len() > TAGS_MAX {
                return Err("too many tags");
            }
        }
        if let Some(WrittenLabel { name, value }) = policy.label {
            self.tags.retain(|tag| *tag != [name, value]);
            for [key, _] in self.tags.iter_mut().filter(|tag| tag[0] == name) {
                *key = format!("exported_{name}").into();
            }
            self.tags.push([name.into(), value.into()]);
        }
        self.tags.sort_unstable();
        if self.tags.array_windows().any(|[a, b]| a[0] == b[0]) {
            return Err("duplicate tags");
        }
        if cursor.skip('=') {
            return Err("invalid tag format");
        }

        cursor.skip_blanks();
        while self.fields.is_empty() || cursor.skip(',') {
            let key = cursor.name(b'=', "missing fields")?;
            if !cursor.skip('=') {
                return Err("invalid field format");
            }
            self.fields.push((key, cursor.value()?));
            if self.fields.len() > FIELDS_MAX {
                return Err("too many fields");
            }
        }

        cursor.skip_blanks();
        self.at_ms = match cursor.word() {
            "" => policy.now_ms,
            time => {
                let time = time.parse::<i64>().map_err(|_| "bad timestamp")?;
                let at_ns = time.checked_mul(if policy.unit_ns == 0 {
                    guess_unit_ns(time)
                } else {
                    policy.unit_ns
                });
                at_ns.ok_or("the timestamp is too large for its precision")?.div_euclid(1_000_000)
            }
        };
        cursor.skip_blanks();
        if cursor.0.is_empty() || cursor.skip('\n') {
            Ok(())
        } else {
            Err("unexpected text at the end")
        }
    }

    fn write(
        &mut self,
        out: &mut DecodedLines,
        policy: InfluxPolicy<'_>,
    ) -> Result<(), ExpansionError> {
        self.encoded_tags.clear();
        put_labels(&mut self.encoded_tags, self.tags.iter().map(|[key, value]| (&**key, &**value)));
        for (field, value) in &self.fields {
            let Some(value) = *value else {
                out.string_fields += 1;
                continue;
            };
            self.metric.clear();
            self.metric.push_str(&self.measurement);
            if policy.plain_field != Some(field) {
                self.metric.push('_');
                self.metric.push_str(field);
            }
            self.encoded_metric.clear();
            put_labels(&mut self.encoded_metric, [(METRIC_NAME, &*self.metric)].into_iter());
            out.messages.add_sample(
                &[&self.encoded_metric, &self.encoded_tags],
                WrittenSample { at_ms: self.at_ms, value },
            )?;
        }
        Ok(())
    }
}

impl<'t> LineCursor<'t> {
    /// Reads up to a comma, a space or `delimiter`.
    fn name(
        &mut self,
        delimiter: u8,
        if_empty: &'static str,
    ) -> Result<Cow<'t, str>, &'static str> {
        let mut name = Cow::Borrowed("");
        loop {
            let part = self
                .take_until(|byte| matches!(byte, b',' | b' ' | b'\n' | 0) || byte == delimiter);
            match (part.strip_suffix('\\'), self.0.split_at_checked(1)) {
                (_, Some(("\0", _))) => return Err("invalid UTF-8"),
                (Some(part), Some((escaped, rest))) if escaped != "\n" => {
                    name.to_mut().extend([part, escaped]);
                    self.0 = rest;
                }
                _ => {
                    name += part;
                    return if name.is_empty() { Err(if_empty) } else { Ok(name) };
                }
            }
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "samples are floats")]
    fn value(&mut self) -> Result<Option<f64>, &'static str> {
        if self.skip('"') {
            let mut is_escaped = false;
            self.take_until(|byte| {
                let is_end = byte == b'"' && !is_escaped;
                is_escaped = byte == b'\\' && !is_escaped;
                is_end
            });
            let is_closed = self.skip('"') && self.word().is_empty();
            return if is_closed { Ok(None) } else { Err("unbalanced quotes") };
        }

        let word = self.word();
        let number = match word.split_at_checked(word.len().wrapping_sub(1)) {
            Some((digits, "i")) => digits.parse::<i64>().ok().map(|it| it as f64),
            Some((digits, "u")) => digits.parse::<u64>().ok().map(|it| it as f64),
            _ if matches!(word, "t" | "T" | "true" | "True" | "TRUE") => Some(1.0),
            _ if matches!(word, "f" | "F" | "false" | "False" | "FALSE") => Some(0.0),
            _ => word.parse::<f64>().ok().filter(|it| it.is_finite()),
        };
        number.map(Some).ok_or("invalid number")
    }

    fn word(&mut self) -> &'t str {
        self.take_until(|byte| byte == b',' || byte <= b' ')
    }

    fn skip_blanks(&mut self) {
        self.take_until(|byte| !matches!(byte, b' ' | b'\t' | b'\r'));
    }

    fn skip(&mut self, expected: char) -> bool {
        self.0.strip_prefix(expected).inspect(|rest| self.0 = rest).is_some()
    }

    /// `is_end` must treat all bytes above ASCII alike.
    fn take_until(&mut self, is_end: impl FnMut(u8) -> bool) -> &'t str {
        let (taken, rest) =
            self.0.split_at(self.0.bytes().position(is_end).unwrap_or(self.0.len()));
        self.0 = rest;
        taken
    }
}

/// Far more than a series can have, so that the store gives its own reason for any that people really send.
const TAGS_MAX: usize = 1024;
/// A field takes ten times its text while its line is read.
const FIELDS_MAX: usize = 100_000;
