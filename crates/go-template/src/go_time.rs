//! Go's `time.Time` and `time.Duration` as far as templates use them: layouts, arithmetic, zones.

use crate::calendar;
use gotmpl::Value;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};

/// An instant, and the zone in which it is shown.
#[derive(Clone, PartialEq, Debug)]
pub struct GoTime {
    instant: Timestamp,
    offset: Offset,
    abbreviation: String,
}

impl GoTime {
    /// Returns the time in UTC. One beyond the year 9999 becomes Go's zero time.
    pub fn from_ms(at_ms: i64) -> Self {
        match Timestamp::from_millisecond(at_ms) {
            Ok(instant) if ZERO_TIME_MS <= at_ms => {
                Self { instant, offset: Offset::UTC, abbreviation: "UTC".to_owned() }
            }
            _ => Self::from_ms(ZERO_TIME_MS),
        }
    }

    /// Returns the time in UTC, or `None` beyond the year 9999.
    pub fn from_ns(at_ns: i128) -> Option<Self> {
        Some(Self {
            instant: instant_at(at_ns)?,
            offset: Offset::UTC,
            abbreviation: "UTC".to_owned(),
        })
    }

    /// Returns the time that a clock shows at `offset`. A zone without a name is shown as its offset.
    pub(crate) fn from_civil(civil: DateTime, offset: Offset, name: Option<&str>) -> Option<Self> {
        let time =
            Self { instant: offset.to_timestamp(civil).ok()?, offset, abbreviation: String::new() };
        Some(Self {
            abbreviation: name.map_or_else(|| time.format("-0700"), str::to_owned),
            ..time
        })
    }

    /// Reads what [`Self::to_value`] has written.
    pub fn parse(text: &str) -> Option<Self> {
        // The date and time have a space between them, so the text is split from its end.
        let mut words = text.rsplitn(3, ' ');
        let abbreviation = words.next()?.to_owned();
        let hhmm = i32::from(words.next().filter(|word| word.len() == 5)?.parse::<i16>().ok()?);
        let offset = Offset::from_seconds(hhmm / 100 * 3600 + hhmm % 100 * 60).ok()?;
        let instant = offset.to_timestamp(words.next()?.parse::<DateTime>().ok()?).ok()?;
        Some(Self { instant, offset, abbreviation })
    }

    /// Returns the time as Go prints it, which is how a template holds it.
    pub fn to_value(&self) -> Value {
        Value::String(self.format("2006-01-02 15:04:05.999999999 -0700 MST").into())
    }

    /// Returns the time in the format of RFC 3339.
    pub fn rfc3339(&self) -> String {
        self.format("2006-01-02T15:04:05.999999999Z07:00")
    }

    /// Returns the same instant, shown in another zone.
    pub fn in_zone(&self, zone: &TimeZone) -> Self {
        let info = zone.to_offset_info(self.instant);
        let abbreviation = info.abbreviation().to_owned();
        Self { instant: self.instant, offset: info.offset(), abbreviation }
    }

    /// Calls one of the methods of `time.Time`. `local_zone` is the zone of `.Local`.
    pub fn call(&self, name: &str, args: &[Value], local_zone: &TimeZone) -> Option<Value> {
        let ns = self.instant.as_nanosecond();
        let civil = self.offset.to_datetime(self.instant);
        let moved = |ns| Some(Self { instant: instant_at(ns)?, ..self.clone() }.to_value());
        let ns_of = |other: &Value| Some(Self::parse(other.as_str()?)?.instant.as_nanosecond());

        Some(match (name, args) {
            ("Format", [layout]) => Value::String(self.format(layout.as_str()?).into()),
            ("UTC", []) => self.in_zone(&TimeZone::UTC).to_value(),
            ("Local", []) => self.in_zone(local_zone).to_value(),
            ("Add", [span]) => moved(ns + i128::from(span.as_int()?))?,
            ("Round" | "Truncate", [unit]) => moved(round(ns, name, unit.as_int()?))?,
            ("Sub", [other]) => duration(ns - ns_of(other)?),
            ("After", [other]) => Value::Bool(ns > ns_of(other)?),
            ("Before", [other]) => Value::Bool(ns < ns_of(other)?),
            ("Equal", [other]) => Value::Bool(ns == ns_of(other)?),
            ("Compare", [other]) => Value::Int((ns - ns_of(other)?).signum().try_into().ok()?),
            ("IsZero", []) => Value::Bool(self.instant.as_millisecond() == ZERO_TIME_MS),
            ("Unix", []) => Value::Int(self.instant.as_second()),
            ("UnixMilli", []) => Value::Int(self.instant.as_millisecond()),
            ("UnixMicro", []) => Value::Int(self.instant.as_microsecond()),
            ("UnixNano", []) => Value::Int(saturate(ns)),
            ("Year", []) => Value::Int(civil.year().into()),
            ("Month", []) => calendar::named(self.format("January")),
            ("Weekday", []) => calendar::named(self.format("Monday")),
            ("YearDay", []) => Value::Int(civil.day_of_year().into()),
            ("Day", []) => Value::Int(civil.day().into()),
            ("Hour", []) => Value::Int(civil.hour().into()),
            ("Minute", []) => Value::Int(civil.minute().into()),
            ("Second", []) => Value::Int(civil.second().into()),
            ("Nanosecond", []) => Value::Int(civil.subsec_nanosecond().into()),
            _ => return None,
        })
    }

    /// Prints the time by a layout, which is how Go's reference time would look.
    pub fn format(&self, layout: &str) -> String {
        let civil = self.offset.to_datetime(self.instant);
        let mut out = String::new();
        let mut rest = layout;
        while let Some(next) = rest.chars().next() {
            let length = push_civil(&mut out, rest, civil)
                .or_else(|| push_fraction(&mut out, rest, civil))
                .or_else(|| self.push_zone(&mut out, rest))
                .unwrap_or_else(|| {
                    out.push(next);
                    next.len_utf8()
                });
            rest = rest.split_at(length).1;
        }
        out
    }

    fn push_zone(&self, out: &mut String, layout: &str) -> Option<usize> {
        if layout.starts_with("MST") {
            out.push_str(&self.abbreviation);
            return Some(3);
        }

        let shape = zone_shape(layout)?;
        let seconds = self.offset.seconds();
        if seconds == 0 && layout.starts_with('Z') {
            out.push('Z');
        } else {
            // The shorter shapes are beginnings of the two longest.
            let parts = [seconds / 3600, seconds / 60 % 60, seconds % 60];
            let parts = parts.map(|part| format!("{:02}", part.abs()));
            out.push(if seconds < 0 { '-' } else { '+' });
            out.extend(
                parts.join(if shape.contains(':') { ":" } else { "" }).chars().take(shape.len()),
            );
        }
        Some(1 + shape.len())
    }
}

/// Calls one of the methods of `time.Duration`.
pub fn call_duration(ns: i64, name: &str, args: &[Value]) -> Option<Value> {
    // Go adds the whole and the fraction, which rounds differently from one division.
    let in_units = |unit: i64| Value::Float((ns / unit) as f64 + (ns % unit) as f64 / unit as f64);
    Some(match (name, args) {
        ("String", []) => Value::String(format_duration(ns).into()),
        ("Hours", []) => in_units(3_600_000_000_000),
        ("Minutes", []) => in_units(60_000_000_000),
        ("Seconds", []) => in_units(1_000_000_000),
        ("Milliseconds", []) => Value::Int(ns / 1_000_000),
        ("Microseconds", []) => Value::Int(ns / 1000),
        ("Nanoseconds", []) => Value::Int(ns),
        ("Abs", []) => duration(i128::from(ns).abs()),
        ("Round" | "Truncate", [unit]) => duration(round(ns.into(), name, unit.as_int()?)),
        _ => return None,
    })
}

/// Prints a duration as Go does: `1h2m3.5s`, `250ms`.
pub fn format_duration(signed_ns: i64) -> String {
    let sign = if signed_ns < 0 { "-" } else { "" };
    let ns = signed_ns.unsigned_abs();
    let minutes = ns / 60_000_000_000;
    let seconds = (ns % 60_000_000_000) as f64 / 1e9;
    match ns {
        1..1000 => format!("{sign}{ns}ns"),
        1000..1_000_000 => format!("{sign}{}µs", ns as f64 / 1e3),
        1_000_000..1_000_000_000 => format!("{sign}{}ms", ns as f64 / 1e6),
        _ if minutes == 0 => format!("{sign}{seconds}s"),
        _ if minutes < 60 => format!("{sign}{minutes}m{seconds}s"),
        _ => format!("{sign}{}h{}m{seconds}s", minutes / 60, minutes % 60),
    }
}

/// Returns the word for a part of the date or the time that `layout` begins with.
pub(crate) fn civil_word(layout: &str) -> Option<&'static str> {
    let (word, _) = LAYOUT_WORDS.iter().find(|(word, _)| layout.starts_with(word))?;

    // "Month" is an ordinary word, not a weekday followed by "th".
    let continues = layout.as_bytes().get(word.len()).is_some_and(u8::is_ascii_lowercase);
    (!continues || !matches!(*word, "Jan" | "Mon")).then_some(word)
}

/// Returns the length of the fraction of a second that `layout` begins with.
pub(crate) fn fraction_length(layout: &str) -> Option<usize> {
    let digits = layout.strip_prefix(['.', ','])?;
    let digit = digits.chars().next().filter(|digit| matches!(digit, '0' | '9'))?;
    let after = digits.trim_start_matches(digit);

    // In "02.01.2006" the zero belongs to the month.
    (!after.starts_with(|next: char| next.is_ascii_digit())).then_some(layout.len() - after.len())
}

/// Returns the offset that `layout` begins with, without its `-` or `Z`.
pub(crate) fn zone_shape(layout: &str) -> Option<&'static str> {
    let digits = layout.strip_prefix(['-', 'Z'])?;
    // A shape stands before those that it begins with, since the first match is taken.
    let shapes = ["07:00:00", "070000", "07:00", "0700", "07"];
    shapes.into_iter().find(|shape| digits.starts_with(shape))
}

fn push_civil(out: &mut String, layout: &str, civil: DateTime) -> Option<usize> {
    let word = civil_word(layout)?;
    let (_, directive) = LAYOUT_WORDS.iter().find(|(known, _)| *known == word)?;
    out.push_str(&civil.strftime(directive).to_string());
    Some(word.len())
}

fn push_fraction(out: &mut String, layout: &str, civil: DateTime) -> Option<usize> {
    let length = fraction_length(layout)?;
    let drops_zeros = layout.get(1..2) == Some("9");
    let mut fraction = format!("{}{:09}", layout.get(..1)?, civil.subsec_nanosecond());
    fraction.truncate(length);
    out.push_str(if drops_zeros { fraction.trim_end_matches(['0', '.', ',']) } else { &fraction });
    Some(length)
}

fn instant_at(ns: i128) -> Option<Timestamp> {
    let seconds = i64::try_from(ns / 1_000_000_000).ok()?;
    Timestamp::new(seconds, i32::try_from(ns % 1_000_000_000).ok()?).ok()
}

fn round(ns: i128, method: &str, unit_ns: i64) -> i128 {
    // A template may pass a unit of 0, which must not be divided by.
    let unit = i128::from(unit_ns.max(1));
    let half = if method == "Round" { unit / 2 * ns.signum() } else { 0 };
    (ns + half) / unit * unit
}

fn duration(ns: i128) -> Value {
    Value::Uint(saturate(ns).cast_unsigned())
}

fn saturate(ns: i128) -> i64 {
    i64::try_from(ns).unwrap_or(if ns < 0 { i64::MIN } else { i64::MAX })
}

/// The beginning of the year 1, which is the end of an alert that still fires.
pub const ZERO_TIME_MS: i64 = -62_135_596_800_000;

/// The words of a layout with their `strftime` directives. A word stands before those that it begins with.
#[rustfmt::skip]
const LAYOUT_WORDS: [(&str, &str); 23] = [
    ("2006", "%Y"), ("01", "%m"), ("02", "%d"), ("15", "%H"), ("04", "%M"), ("05", "%S"), ("03", "%I"),
    ("06", "%y"), ("January", "%B"), ("Jan", "%b"), ("Monday", "%A"), ("Mon", "%a"), ("002", "%j"),
    ("_2006", "_%Y"), ("__2", "%_j"), ("_2", "%e"), ("1", "%-m"), ("2", "%-d"), ("3", "%-I"), ("4", "%-M"),
    ("5", "%-S"), ("PM", "%p"), ("pm", "%P"),
];
