//! Reads durations and sizes, in queries and in label values.

/// Reads a duration as Go does: `1h30m`, `-1.5ms`, `0`.
#[must_use]
pub fn parse_go_duration_ns(text: &str) -> Option<i64> {
    parse_units(text, go_unit_ns)
}

/// Reads a duration in a query. It may also have Prometheus' units `d`, `w` and `y`.
#[must_use]
pub fn parse_duration_ns(text: &str) -> Option<i64> {
    parse_units(text, |unit| match unit {
        "d" => Some(DAY_NS),
        "w" => Some(7 * DAY_NS),
        "y" => Some(365 * DAY_NS),
        _ => go_unit_ns(unit),
    })
}

/// Reads a size: `512`, `1.5 KiB`, `3k`, `1,024 MB`. Units are case-insensitive.
#[must_use]
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "checked before")]
pub fn parse_bytes(text: &str) -> Option<u64> {
    let unit = text.trim_start_matches(|it: char| it.is_ascii_digit() || matches!(it, '.' | ','));
    let digits = text.strip_suffix(unit)?;
    let number: f64 = match digits.contains(',') {
        true => digits.replace(',', "").parse().ok()?,
        false => digits.parse().ok()?,
    };

    let unit = unit.trim();
    let unit = unit.strip_suffix(['b', 'B']).unwrap_or(unit);
    let power = |prefix: &u8| {
        b"kmgtpe".iter().zip(1..).find(|(it, _)| it.eq_ignore_ascii_case(prefix)).map(|it| it.1)
    };
    let factor = match unit.as_bytes() {
        [] => 1,
        [prefix] => 1000_u64.pow(power(prefix)?),
        [prefix, b'i' | b'I'] => 1024_u64.pow(power(prefix)?),
        _ => return None,
    };
    let bytes = number * factor as f64;
    (bytes < u64::MAX as f64).then_some(bytes as u64)
}

/// Reads a duration as Go does, in seconds.
#[must_use]
pub fn parse_seconds(text: &str) -> Option<f64> {
    parse_go_duration_ns(text).map(|ns| ns as f64 / 1e9)
}

fn parse_units(text: &str, unit_ns: impl Fn(&str) -> Option<i64>) -> Option<i64> {
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    if rest == "0" {
        return Some(0);
    }

    let is_numeric = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut total_ns = 0_i64;
    loop {
        let (number, after) = rest.split_at(rest.find(|letter| !is_numeric(letter))?);
        let (unit, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        total_ns = total_ns.checked_add(scale(number, unit_ns(unit)?)?)?;
        if after.is_empty() {
            return Some(if text.starts_with('-') { -total_ns } else { total_ns });
        }
        rest = after;
    }
}

/// Multiplies a decimal number by a unit. Floats would make `0.3s` a nanosecond short.
fn scale(number: &str, unit_ns: i64) -> Option<i64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if whole.len() + fraction.len() == 0 || fraction.contains('.') {
        return None;
    }
    let whole: i64 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    let digits = fraction.bytes().rev().map(|digit| i64::from(digit - b'0'));
    let fraction_ns = digits.fold(0, |lower, digit| (lower + digit * unit_ns) / 10);
    whole.checked_mul(unit_ns)?.checked_add(fraction_ns)
}

fn go_unit_ns(unit: &str) -> Option<i64> {
    match unit {
        "ns" => Some(1),
        "us" | "\u{b5}s" | "\u{3bc}s" => Some(1000),
        "ms" => Some(1_000_000),
        "s" => Some(1_000_000_000),
        "m" => Some(60_000_000_000),
        "h" => Some(3_600_000_000_000),
        _ => None,
    }
}

const DAY_NS: i64 = 86_400_000_000_000;
