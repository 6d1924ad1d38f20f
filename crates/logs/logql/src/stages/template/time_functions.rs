//! Template functions and methods on times. The local zone is UTC, so that all brokers agree.

use super::values::{print_value, text_value};
use gotmpl::Value;
use jiff::tz::TimeZone;
use strobe_go_template::go_time::{GoTime, ZERO_TIME_MS, call_duration};
use strobe_go_template::time_parser::parse_time_in;
use strobe_go_template::{RenderError, calendar};

/// Returns `None` if no such function takes these arguments.
pub(super) fn call(name: &str, arguments: &[Value]) -> Result<Option<Value>, RenderError> {
    use Value::{Int, String as Text};
    let epoch =
        |time, method| call_method(time, method, &[]).map(|it| text_value(print_value(&it)));
    Ok(Some(match (name, arguments) {
        ("date", [Text(layout), Int(seconds)]) => {
            text_value(GoTime::from_ms(seconds.saturating_mul(1000)).format(layout))
        }
        ("date", [Text(layout), Text(time)]) => {
            let time = GoTime::parse(time).ok_or("not a time; use toDate or unixToTime first")?;
            text_value(time.in_zone(&TimeZone::UTC).format(layout))
        }
        ("toDate", [Text(layout), Text(text)]) => to_date(layout, text, &TimeZone::UTC),
        ("toDateInZone", [Text(layout), Text(zone), Text(text)]) => {
            let zone = match &**zone {
                "" | "Local" | "UTC" => TimeZone::UTC,
                name => TimeZone::get(name)
                    .map_err(|_| RenderError::Arguments(format!("unknown time zone {name:.60}")))?,
            };
            to_date(layout, text, &zone)
        }
        ("unixEpoch", [time]) => epoch(time, "Unix")?,
        ("unixEpochMillis", [time]) => epoch(time, "UnixMilli")?,
        ("unixEpochNanos", [time]) => epoch(time, "UnixNano")?,
        ("unixToTime", [Text(text)]) => {
            // The number of digits tells the unit.
            let unit_ns = match text.len() {
                5 => 86_400_000_000_000,
                10 => 1_000_000_000,
                13 => 1_000_000,
                16 => 1000,
                19 => 1,
                _ => return Err(RenderError::Invalid("expected 5, 10, 13, 16 or 19 digits")),
            };
            time_value(unit_ns * text.parse::<i128>().or(Err("not an integer"))?)?
        }
        _ => return Ok(None),
    }))
}

pub(super) fn time_value(ns: i128) -> Result<Value, RenderError> {
    Ok(GoTime::from_ns(ns).ok_or("the time is out of range")?.to_value())
}

/// Reads a field of a map, or calls a method of a time or a duration.
pub(super) fn call_method(
    receiver: &Value,
    name: &str,
    arguments: &[Value],
) -> Result<Value, RenderError> {
    let result = match receiver {
        Value::Map(_) | Value::Nil if arguments.is_empty() => {
            Some(receiver.field(name).cloned().unwrap_or(Value::Nil))
        }
        Value::String(text) if text.len() < TIME_BYTES_MAX => {
            GoTime::parse(text).and_then(|time| {
                let is_same = name == "String" && arguments.is_empty();
                if is_same {
                    Some(receiver.clone())
                } else {
                    time.call(name, arguments, &TimeZone::UTC)
                }
            })
        }
        Value::Uint(ns) => call_duration(ns.cast_signed(), name, arguments),
        _ if name == "String" && calendar::is_named(receiver) => Some(calendar::as_name(receiver)),
        _ => None,
    };
    result.ok_or_else(|| RenderError::NoField {
        name: name.to_owned(),
        type_name: receiver.type_name(),
    })
}

/// As in Loki, text that does not fit the layout is the beginning of the year 1.
fn to_date(layout: &str, text: &str, zone: &TimeZone) -> Value {
    parse_time_in(layout, text, zone).unwrap_or_else(|| GoTime::from_ms(ZERO_TIME_MS)).to_value()
}

const TIME_BYTES_MAX: usize = 100;
