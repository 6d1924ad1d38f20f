//! Durations as Prometheus writes them: whole numbers with units, the largest unit first, as in `1h30m`.

use strobe_wire::settings::prometheus_duration_ms;

/// Parses a duration into milliseconds.
///
/// # Errors
/// The text is no duration, or is longer than 292 years, which is Prometheus' limit too.
pub fn parse_ms(text: &str) -> Result<i64, String> {
    if text == "0" {
        return Ok(0);
    }
    let invalid = || {
        format!(
            "`{text:.40}` is not a duration; expected a value such as 500ms, 30s, 5m, 1h30m, 2d or 1w"
        )
    };
    let total_ms = prometheus_duration_ms(text).ok_or_else(invalid)?;
    let total_ms = i64::try_from(total_ms).ok().filter(|total_ms| *total_ms <= DURATION_MS_MAX);
    total_ms.ok_or_else(|| format!("`{text:.40}` is longer than 292 years"))
}

/// Prints milliseconds in the form that [`parse_ms`] reads. A negative duration prints as `0s`.
#[must_use]
pub fn format_ms(duration_ms: i64) -> String {
    let (mut text, mut rest_ms) = (String::new(), duration_ms);
    for (name, unit_ms) in UNITS {
        // `90d` is easier to read than `12w6d`.
        if unit_ms <= rest_ms && (unit_ms <= DAY_MS || rest_ms % unit_ms == 0) {
            text += &format!("{}{name}", rest_ms / unit_ms);
            rest_ms %= unit_ms;
        }
    }
    if text.is_empty() { "0s".to_owned() } else { text }
}

pub const MINUTE_MS: i64 = 60_000;
pub const HOUR_MS: i64 = 60 * MINUTE_MS;
pub const DAY_MS: i64 = 24 * HOUR_MS;
const DURATION_MS_MAX: i64 = i64::MAX / 1_000_000;
const UNITS: [(&str, i64); 7] = [
    ("y", 365 * DAY_MS),
    ("w", 7 * DAY_MS),
    ("d", DAY_MS),
    ("h", HOUR_MS),
    ("m", MINUTE_MS),
    ("s", 1000),
    ("ms", 1),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_and_printed() {
        for (text, ms) in [("0s", 0), ("1m5ms", 60_005), ("90d", 90 * DAY_MS), ("2w", 14 * DAY_MS)]
        {
            assert_eq!(parse_ms(text), Ok(ms));
            assert_eq!(format_ms(ms), text);
        }
        for ms in (0..27).map(|power| 3_i64.pow(power)) {
            assert_eq!(parse_ms(&format_ms(ms)), Ok(ms));
        }
        for text in ["", "5", "m", "1.5h", "-1s", "1m1h", "1s1s", "5 m", "5M", "1é", "300y"] {
            assert!(parse_ms(text).is_err(), "{text}");
        }
    }
}
