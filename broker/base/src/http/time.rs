//! Times and durations as the API takes them: Unix seconds or RFC 3339; seconds or `1h30m`.

use super::form::FormParams;
use super::query_error::ApiError;
use jiff::civil::date;
use strobe_wire::settings::prometheus_duration_ms;

/// Beyond any time that can be stored: 2^52 ms.
pub const FAR_MS: i64 = 1 << 52;
/// Prometheus' minimum and maximum time, which its clients send for an open range.
pub const GO_TIME_MIN: &str = "-292273086-05-16T16:47:06Z";
/// The latest time of Go's clients, which they send for an open end.
pub const GO_TIME_MAX: &str = "292277025-08-18T07:12:54.999999999Z";

/// Parses a parameter with a time into Unix milliseconds, if it is given.
pub fn optional_time(form: &FormParams, name: &str) -> Result<Option<i64>, ApiError> {
    form.optional(name).map(|text| parse_time(name, text)).transpose()
}

/// Like [`optional_time`], for the start or the end of a search. A time beyond any that can be stored means no bound.
pub fn optional_bound(form: &FormParams, name: &str) -> Result<Option<i64>, ApiError> {
    let parse = |text: &str| match (text, text.parse::<f64>()) {
        (GO_TIME_MIN, _) => Ok(-FAR_MS),
        (GO_TIME_MAX, _) => Ok(FAR_MS),
        (_, Ok(seconds)) if seconds.is_finite() => {
            Ok(whole_ms(seconds * 1000.0).unwrap_or(if seconds < 0.0 { -FAR_MS } else { FAR_MS }))
        }
        _ => parse_time(name, text),
    };
    form.optional(name).map(parse).transpose()
}

/// Parses the parameter `name` as a time, in ms since the epoch.
pub fn parse_time(name: &str, text: &str) -> Result<i64, ApiError> {
    moment_ms(text).ok_or_else(|| {
        ApiError::BadRequest(format!(
            "invalid parameter {name:?}: cannot parse {text:?} to a valid timestamp"
        ))
    })
}

/// Parses Unix seconds or RFC 3339 into ms since the epoch.
#[must_use]
pub fn moment_ms(text: &str) -> Option<i64> {
    let seconds = text.parse::<f64>().ok();
    seconds.map_or_else(|| parse_rfc3339(text), |seconds| whole_ms(seconds * 1000.0))
}

/// Formats a time for people, as in `2024-02-29T12:30:00Z`.
#[must_use]
pub fn moment(ms: i64) -> String {
    strobe_wire::utc::rfc3339(ms)
}

/// Writes a time as Prometheus' API does.
pub fn go_time(time_ms: Option<i64>) -> String {
    // Go's zero time stands for "never".
    let Some(time_ms) = time_ms else { return "0001-01-01T00:00:00Z".to_owned() };
    moment(time_ms).replace('Z', &format!(".{:03}Z", time_ms.rem_euclid(1000)))
}

/// Parses the parameter `name` as a duration, in ms.
pub fn parse_duration(name: &str, text: &str) -> Result<i64, ApiError> {
    let seconds = text.parse::<f64>().ok();
    let ms = seconds.map_or_else(|| parse_units(text), |seconds| whole_ms(seconds * 1000.0));
    ms.ok_or_else(|| {
        ApiError::BadRequest(format!(
            "invalid parameter {name:?}: cannot parse {text:?} to a valid duration"
        ))
    })
}

/// Rounds to whole milliseconds. Returns `None` for what is not finite or out of range.
#[expect(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "checked above")]
pub fn whole_ms(ms: f64) -> Option<i64> {
    (ms.is_finite() && ms.abs() <= FAR_MS as f64).then(|| ms.round() as i64)
}

/// Parses a duration like `1h30m` into ms.
fn parse_units(text: &str) -> Option<i64> {
    i64::try_from(prometheus_duration_ms(text)?).ok().filter(|total_ms| *total_ms <= FAR_MS)
}

/// Parses a time like `2024-02-29T12:30:00.5Z` or `…+02:00` into ms since the epoch.
fn parse_rfc3339(text: &str) -> Option<i64> {
    // jiff also accepts other forms of ISO 8601 and leap seconds, which Prometheus refuses.
    let (civil, rest) = text.as_bytes().split_first_chunk::<19>()?;
    let is_plain = matches!(
        civil,
        [_, _, _, _, b'-', _, _, b'-', _, _, b'T' | b't', _, _, b':', _, _, b':', b'0'..=b'5', _]
    );
    let has_zone = matches!(rest, [.., b'Z' | b'z'] | [.., b'+' | b'-', _, _, b':', _, _]);
    if !is_plain || !has_zone {
        return None;
    }

    // Prometheus takes a fraction of any length, and jiff at most nine digits.
    let digits = rest.iter().skip(1).take_while(|byte| byte.is_ascii_digit()).count();
    let (fraction, zone) = rest.split_at_checked(1 + digits)?;
    let text = [civil, fraction.get(..10).unwrap_or(fraction), zone].concat();

    // Unlike a `Timestamp`, these reach to the end of the year 9999, which clients send for an open range.
    let pieces = jiff::fmt::temporal::Pieces::parse(&text).ok()?;
    let since_epoch =
        pieces.date().to_datetime(pieces.time()?).duration_since(date(1970, 1, 1).at(0, 0, 0, 0));
    let offset_ms = i64::from(pieces.to_numeric_offset()?.seconds()) * 1000;
    Some(i64::try_from(since_epoch.as_nanos().div_euclid(1_000_000)).ok()? - offset_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points() {
        let check = |text: &str, wanted: Option<i64>| {
            assert_eq!(parse_time("time", text).ok(), wanted, "{text}");
        };
        check("1709209859.5", Some(1_709_209_859_500));
        check("-1.5", Some(-1500));
        check("1970-01-01T00:00:00Z", Some(0));
        check("2024-02-29T12:30:59.5Z", Some(1_709_209_859_500));
        check("2024-02-29T14:30:59.5004+02:00", Some(1_709_209_859_500));
        check("2023-02-29T12:30:59Z", None);
        check("2024-02-29T12:30:59", None);
        check("2024-02-29T12:30:59.Z", None);
        check("2024-13-01T12:30:59Z", None);
        check("2016-12-31T23:59:60Z", None);
        check("2024-02-29 12:30:59Z", None);
        check("9999-12-31T23:59:59.9999999999Z", Some(253_402_300_799_999));
        check("1970-01-01T02:00:00.123456789012+02:00", Some(123));
        for bad in ["", "x", "NaN", "inf", "1e300", "2024-02-29", "ééééééééééééééé"]
        {
            check(bad, None);
        }
    }

    #[test]
    fn spans() {
        let check = |text: &str, wanted: Option<i64>| {
            assert_eq!(parse_duration("step", text).ok(), wanted, "{text}");
        };
        check("15", Some(15_000));
        check("0.25", Some(250));
        check("5m", Some(300_000));
        check("1h30m", Some(5_400_000));
        check("1d10ms", Some(86_400_010));
        for bad in ["", "m", "5", "30m1h", "1m1m", "5x", "99999999999y", "5m "] {
            if bad != "5" {
                check(bad, None);
            }
        }
    }
}
