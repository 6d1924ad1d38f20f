//! Reads Influx line protocol: `measurement[,tag=value…] field=value[,…] [time]`.
//!
//! Each field becomes a sample of the series `measurement_field`. As in version 1 of the database, a backslash in a
//! name escapes only a delimiter, and a string may span lines. Of two values for one field and time, the later counts.

#![deny(clippy::indexing_slicing)]

use super::decoded::{DecodedLines, TextPoint, without_byte_order_mark};
use super::recent_points::RecentPoints;
use crate::remote_write::builder::ExpansionError;
use crate::remote_write::{METRIC_NAME, WrittenLabel, WrittenSample, put_labels};
use foldhash::HashMap;
use std::borrow::Cow;
use std::ops::BitOr;
use strobe_wire::logs::LogLabel;
use xxhash_rust::xxh3::xxh3_64_with_seed as hash;

/// How lines are read.
#[derive(Clone, Copy, Debug)]
pub struct InfluxPolicy<'p> {
    /// The time of a line that has none.
    pub now_ns: i64,
    /// The unit of timestamps, or 0 to tell it by the size of each.
    pub unit_ns: i64,
    /// Added to each line. A tag of the same name but another value is renamed to `exported_…`.
    pub label: Option<WrittenLabel<'p>>,
    /// The field whose series is named after the measurement alone.
    pub plain_field: Option<&'p str>,
    pub expanded_bytes_max: usize,
    /// Without it, all points of a series and millisecond become samples of the same time.
    pub memory: Option<PointMemory<'p>>,
}

/// The points that have come before.
#[derive(Clone, Copy, Debug)]
pub struct PointMemory<'p> {
    pub points: &'p RecentPoints,
    /// It differs between senders whose series are apart whatever their tags.
    pub seed: u64,
    /// Whether other brokers receive points too, which it then lacks.
    pub is_partial: bool,
}

/// What may be stored already at a point's time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum PointDoubt {
    Nothing,
    /// The same point, perhaps with other values.
    Values,
    /// Another point that was given the same slot, even if its values are equal.
    Slot,
}

/// The last values of the fields that a request may have more than once, by a hash of series, time and name.
#[derive(Default)]
struct Corrections {
    values: HashMap<u64, f64>,
    is_complete: bool,
}

struct InfluxField<'t> {
    name: Cow<'t, str>,
    /// Its value as it is written, without quotes.
    text: &'t str,
    /// A string has none.
    number: Option<f64>,
}

/// One line. Its buffers serve the next.
#[derive(Default)]
struct InfluxPoint<'t> {
    measurement: Cow<'t, str>,
    tags: Vec<[Cow<'t, str>; 2]>,
    fields: Vec<InfluxField<'t>>,
    at_ns: i64,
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
    let mut corrections = Corrections::default();
    let decoded = decode_text(&text, policy, &mut corrections)?;
    if corrections.values.is_empty() {
        return Ok(decoded);
    }

    // The store keeps the first of two values, so all have to be the last one.
    drop(decoded);
    corrections.is_complete = true;
    decode_text(&text, policy, &mut corrections)
}

fn decode_text(
    text: &str,
    policy: InfluxPolicy<'_>,
    corrections: &mut Corrections,
) -> Result<DecodedLines, ExpansionError> {
    let mut out = DecodedLines::new(policy.expanded_bytes_max);
    let mut point = InfluxPoint::default();
    let mut rest = text;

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
        let outcome =
            point.read(&mut cursor, policy).and_then(|()| point.place(policy, corrections));
        let read_bytes = reach.len() - cursor.0.len();
        match outcome {
            Err(why) => {
                spare_bytes = spare_bytes.saturating_sub(read_bytes);
                let offset = text.len() - start.len();
                number += text.get(counted_bytes..offset).map_or(0, |it| it.matches('\n').count());
                counted_bytes = offset;
                out.refuse(line.as_bytes(), format_args!("{why} in line {number}"));
            }
            Ok(doubt) => {
                rest = start.split_at(read_bytes).1;
                point.write(&mut out, policy, doubt)?;
            }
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
            self.fields.push(cursor.field(key)?);
            if self.fields.len() > FIELDS_MAX {
                return Err("too many fields");
            }
        }

        cursor.skip_blanks();
        self.at_ns = match cursor.word() {
            "" => policy.now_ns,
            time => {
                let time = time.parse::<i64>().map_err(|_| "bad timestamp")?;
                let at_ns = time.checked_mul(if policy.unit_ns == 0 {
                    guess_unit_ns(time)
                } else {
                    policy.unit_ns
                });
                at_ns.ok_or("the timestamp is too large for its precision")?
            }
        };
        cursor.skip_blanks();
        if cursor.0.is_empty() || cursor.skip('\n') {
            Ok(())
        } else {
            Err("unexpected text at the end")
        }
    }

    /// Encodes its tags, and returns a hash of them and its measurement.
    fn encode_series(&mut self, seed: u64) -> u64 {
        self.encoded_tags.clear();
        put_labels(&mut self.encoded_tags, self.tags.iter().map(|[key, value]| (&**key, &**value)));
        hash(&self.encoded_tags, hash(self.measurement.as_bytes(), seed))
    }

    /// Finds its slot, and gives its fields their last values.
    fn place(
        &mut self,
        policy: InfluxPolicy<'_>,
        corrections: &mut Corrections,
    ) -> Result<PointDoubt, &'static str> {
        let series = self.encode_series(policy.memory.map_or(0, |memory| memory.seed));
        let Some(memory) = policy.memory else { return Ok(PointDoubt::Nothing) };

        let now_ms = policy.now_ns / 1_000_000;
        let names = self.fields.iter().map(|field| 1 << (hash(field.name.as_bytes(), 0) % 64));
        let place = memory.points.place(series, self.at_ns, names.fold(0, BitOr::bitor), now_ms);
        let place = place.ok_or("over 1000 points of one series in a millisecond")?;
        if place.slot > 0 {
            let slot = place.slot.to_string();
            put_labels(&mut self.encoded_tags, [(SLOT_LABEL, &*slot)].into_iter());
        }

        if place.is_repeated {
            let point = hash(&self.at_ns.to_le_bytes(), series);
            for field in &mut self.fields {
                corrections.apply(hash(field.name.as_bytes(), point), &mut field.number);
            }
        }

        // Other brokers may have received an older point.
        let is_old = self.at_ns < policy.now_ns.saturating_sub(FRESH_NS_MAX);
        Ok(if !place.is_repeated && place.slot > 0 && (place.is_unknown || memory.is_partial) {
            PointDoubt::Slot
        } else if place.is_repeated || place.is_unknown || is_old {
            PointDoubt::Values
        } else {
            PointDoubt::Nothing
        })
    }

    fn write(
        &mut self,
        out: &mut DecodedLines,
        policy: InfluxPolicy<'_>,
        doubt: PointDoubt,
    ) -> Result<(), ExpansionError> {
        if self.fields.iter().any(|field| field.number.is_none()) {
            // Its tags are copied, as they are for a sample.
            out.messages
                .spend(TEXT_EXPANSION * self.encoded_tags.len() + size_of::<TextPoint>())?;
            out.texts.push(self.to_text());
        }

        for field in &self.fields {
            let Some(value) = field.number else { continue };
            self.metric.clear();
            self.metric.push_str(&self.measurement);
            if policy.plain_field != Some(&field.name) {
                self.metric.push('_');
                self.metric.push_str(&field.name);
            }
            self.encoded_metric.clear();
            put_labels(&mut self.encoded_metric, [(METRIC_NAME, &*self.metric)].into_iter());

            let labels: [&[u8]; 2] = [&self.encoded_metric, &self.encoded_tags];
            let sample = WrittenSample { at_ms: self.at_ns.div_euclid(1_000_000), value };
            out.messages.add_sample(&labels, sample)?;
            if doubt != PointDoubt::Nothing {
                // The protocol has no NaN, so that differs from whatever is stored.
                let value = if doubt == PointDoubt::Slot { f64::NAN } else { value };
                out.doubtful.add_sample(&labels, WrittenSample { value, ..sample })?;
            }
        }
        Ok(())
    }

    fn to_text(&self) -> TextPoint {
        let pairs = self.fields.iter().map(|InfluxField { name, text, number }| {
            let name = name.replace([' ', '=', '"'], "_");
            match number {
                Some(_) => format!("{name}={}", text.strip_suffix(['i', 'u']).unwrap_or(text)),
                None => format!("{name}={}", serde_json::Value::from(unescape(text))),
            }
        });
        TextPoint {
            measurement: self.measurement.to_string(),
            tags: self.tags.iter().map(|[key, value]| LogLabel::new(&**key, &**value)).collect(),
            time_ns: self.at_ns,
            fields: pairs.collect::<Vec<_>>().join(" "),
        }
    }
}

impl Corrections {
    /// Notes the value of a field that has come again or, once all lines have been read, replaces it by the last one.
    fn apply(&mut self, field: u64, number: &mut Option<f64>) {
        if self.is_complete {
            *number = number.and(self.values.get(&field).copied().or(*number));
        } else {
            self.values.extend(number.map(|number| (field, number)));
        }
    }
}

/// In a string, a backslash escapes only a quote and itself.
fn unescape(text: &str) -> String {
    let parts = text.split(r"\\").map(|part| part.replace("\\\"", "\""));
    parts.collect::<Vec<_>>().join(r"\")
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
    fn field(&mut self, name: Cow<'t, str>) -> Result<InfluxField<'t>, &'static str> {
        if self.skip('"') {
            let mut is_escaped = false;
            let text = self.take_until(|byte| {
                let is_end = byte == b'"' && !is_escaped;
                is_escaped = byte == b'\\' && !is_escaped;
                is_end
            });
            let is_closed = self.skip('"') && self.word().is_empty();
            return if is_closed {
                Ok(InfluxField { name, text, number: None })
            } else {
                Err("unbalanced quotes")
            };
        }

        let word = self.word();
        let number = match word.split_at_checked(word.len().wrapping_sub(1)) {
            Some((digits, "i")) => digits.parse::<i64>().ok().map(|it| it as f64),
            Some((digits, "u")) => digits.parse::<u64>().ok().map(|it| it as f64),
            _ if matches!(word, "t" | "T" | "true" | "True" | "TRUE") => Some(1.0),
            _ if matches!(word, "f" | "F" | "false" | "False" | "FALSE") => Some(0.0),
            _ => word.parse::<f64>().ok().filter(|it| it.is_finite()),
        };
        Ok(InfluxField { name, text: word, number: Some(number.ok_or("invalid number")?) })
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

/// Tells apart the points of one series and millisecond.
const SLOT_LABEL: &str = "strobe_slot";
const FRESH_NS_MAX: i64 = 60_000_000_000;
/// A label in memory takes about so many times its encoding.
const TEXT_EXPANSION: usize = 4;
/// Far more than a series can have, so that the store gives its own reason for any that people really send.
const TAGS_MAX: usize = 1024;
/// A field takes ten times its text while its line is read.
const FIELDS_MAX: usize = 100_000;
