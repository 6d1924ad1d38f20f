//! Prometheus' `humanize` functions, which print a number in four significant digits with a prefix.

use super::float_format::print_float;
use super::go_time::GoTime;

pub(crate) fn four_digits(number: f64) -> String {
    print_float(number, Some(4))
}

/// Returns `1.235M` or `12m`.
pub(crate) fn decimal(number: f64) -> String {
    if 1.0 <= number.abs() || number == 0.0 || number.is_nan() {
        return scale_down(number, 1000.0, "");
    }

    let (mut scaled, mut prefix) = (number, 'm');
    for next in "munpfazy".chars() {
        if scaled.abs() < 1.0 {
            (scaled, prefix) = (scaled * 1000.0, next);
        }
    }
    format!("{}{prefix}", four_digits(scaled))
}

/// Returns `1.177Mi`.
pub(crate) fn binary(number: f64) -> String {
    scale_down(number, 1024.0, "i")
}

fn scale_down(number: f64, base: f64, suffix: &str) -> String {
    let (mut scaled, mut prefix) = (number, String::new());
    for next in "kMGTPEZY".chars() {
        if base <= scaled.abs() && scaled.is_finite() {
            (scaled, prefix) = (scaled / base, format!("{next}{suffix}"));
        }
    }
    four_digits(scaled) + &prefix
}

/// Returns `1d 0h 3m 4s`, `4.5s` or `12ms`.
pub(crate) fn duration(seconds: f64) -> String {
    if !seconds.is_finite() {
        return four_digits(seconds);
    }
    if seconds.abs() < 60.0 {
        return decimal(seconds) + "s";
    }

    let whole = truncate(seconds.abs());
    let parts = [
        (whole / 86_400, 'd'),
        (whole / 3600 % 24, 'h'),
        (whole / 60 % 60, 'm'),
        (whole % 60, 's'),
    ];
    let parts = parts
        .iter()
        .skip_while(|(count, _)| *count == 0)
        .map(|(count, unit)| format!("{count}{unit}"));
    let sign = if seconds < 0.0 { "-" } else { "" };
    format!("{sign}{}", parts.collect::<Vec<_>>().join(" "))
}

/// Returns the time that is `seconds` after 1970, to the millisecond.
pub(crate) fn timestamp(seconds: f64) -> Result<GoTime, String> {
    // Prometheus goes through nanoseconds in 64 bits, which decides both the rounding and the range.
    let nanoseconds = seconds * 1e9;
    (nanoseconds.abs() < i64::MAX as f64)
        .then(|| GoTime::from_ms(truncate(nanoseconds) / 1_000_000))
        .ok_or_else(|| {
            format!("{} is not a time in seconds since 1970", print_float(seconds, None))
        })
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the fraction is meant to go, and the cast saturates"
)]
pub(crate) fn truncate(number: f64) -> i64 {
    number as i64
}
