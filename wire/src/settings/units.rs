//! Parses and formats durations and sizes with units.

/// Parses `500ms`, `1s`, `5m`, `2h`, `7d`, `2w`, `1y`, `1.5d`, `1 day` or a combination like `1h30m` into milliseconds.
///
/// # Errors
/// A sentence that describes the expected form.
pub fn duration_ms(text: &str) -> Result<u64, String> {
    let wanted = || {
        "expected a number with a unit (ms, s, m, h, d, w, y), such as 500ms, 7d or 1h30m"
            .to_owned()
    };

    // The loop runs at least once, so an empty text is an error rather than zero.
    let (mut rest, mut total_ms) = (text.trim(), 0_u64);
    loop {
        let number = take_number(&mut rest)?;
        rest = rest.trim_start();
        let unit = take_prefix(&mut rest, |byte| byte.is_ascii_alphabetic());

        // Unlike for sizes, case matters: `7M` might mean months, and must not be read as minutes.
        if unit == "M" {
            return Err("M could mean minutes or months: write m, or a number of days".to_owned());
        }
        let is_word = |word: &str| {
            [unit, unit.trim_end_matches('s')].iter().any(|form| form.eq_ignore_ascii_case(word))
        };
        let unit =
            DURATION_WORDS.iter().find(|(word, _)| is_word(word)).map_or(unit, |(_, unit)| unit);
        let known = DURATION_UNITS.iter().find(|(name, _)| *name == unit).ok_or_else(wanted)?;

        let ms = multiply(number, known.1);
        total_ms = ms.and_then(|ms| total_ms.checked_add(ms)).ok_or_else(wanted)?;
        rest = rest.trim_start();
        if rest.is_empty() {
            return Ok(total_ms);
        }
    }
}

/// Parses a duration as Prometheus writes it: whole numbers with units, the largest unit first, as in `1h30m`.
/// One that is too long for the result is `u64::MAX`. Each caller has its own limit.
#[must_use]
pub fn prometheus_duration_ms(mut text: &str) -> Option<u64> {
    // All parts share one pass over the units, so each unit must be smaller than the one before.
    let mut units = DURATION_UNITS.iter();
    let mut total_ms = 0_u64;
    loop {
        let count: u64 = take_prefix(&mut text, |byte| byte.is_ascii_digit()).parse().ok()?;
        let unit = take_prefix(&mut text, |byte| byte.is_ascii_lowercase());
        let (_, unit_ms) = units.find(|(name, _)| *name == unit)?;

        total_ms = total_ms.saturating_add(count.saturating_mul(*unit_ms));
        if text.is_empty() {
            return Some(total_ms);
        }
    }
}

/// Parses `512`, `64KiB`, `10MiB`, `2.5GiB`, `10Gi` or `1TiB` into bytes. `KB`, `MB`, `GB` and `TB` are powers of
/// 1,000.
///
/// # Errors
/// A sentence that describes the expected form.
pub fn size_bytes(text: &str) -> Result<u64, String> {
    let wanted = || {
        "expected a number, optionally with KiB, MiB, GiB, TiB, KB, MB, GB or TB, such as 64MiB"
            .to_owned()
    };

    let mut rest = text.trim();
    let number = take_number(&mut rest)?;
    let unit = rest.trim_start();

    // Kubernetes leaves out the B of binary units. Without the i, other programs disagree on the base.
    let is_unit = |name: &str| {
        let short = name.strip_suffix('B').filter(|short| short.ends_with('i'));
        name.eq_ignore_ascii_case(unit) || short.is_some_and(|it| it.eq_ignore_ascii_case(unit))
    };
    if matches!(unit.as_bytes(), [letter] if b"KMGTkmgt".contains(letter)) {
        return Err(format!(
            "{unit} could mean a power of 1,000 or of 1,024: write {unit}B or {unit}iB"
        ));
    }
    let (_, factor) = SIZE_UNITS.iter().find(|(name, _)| is_unit(name)).ok_or_else(wanted)?;
    multiply(number, *factor).ok_or_else(wanted)
}

/// Removes the digits and points at the start of `rest`, and returns them.
fn take_number<'a>(rest: &mut &'a str) -> Result<&'a str, String> {
    let number = take_prefix(rest, |byte| byte.is_ascii_digit() || byte == b'.');
    if matches!(rest.as_bytes(), [b',', b'0'..=b'9', ..]) {
        return Err("a comma could mark a fraction or thousands: write 1.5 or 1500".to_owned());
    }
    Ok(number)
}

/// Multiplies a decimal number, and rounds down. The smallest unit has no fractions.
fn multiply(number: &str, factor: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').filter(|_| factor > 1).unwrap_or((number, "0"));
    let divisor = 10_u64.pow(u32::try_from(fraction.len()).ok().filter(|digits| *digits <= 6)?);
    let part = fraction.parse::<u64>().ok()?.checked_mul(factor)? / divisor;
    whole.parse::<u64>().ok()?.checked_mul(factor)?.checked_add(part)
}

/// Parses a duration into milliseconds and checks it against inclusive bounds.
///
/// # Errors
/// A sentence that describes the expected form or the bounds.
pub fn duration_within(text: &str, min_ms: u64, max_ms: u64) -> Result<u64, String> {
    let ms = duration_ms(text)?;
    let is_within = (min_ms..=max_ms).contains(&ms);
    is_within
        .then_some(ms)
        .ok_or_else(|| format!("expected {} to {}", duration_text(min_ms), duration_text(max_ms)))
}

/// Parses a size into bytes and checks it against inclusive bounds.
///
/// # Errors
/// A sentence that describes the expected form or the bounds.
pub fn size_within(text: &str, min: u64, max: u64) -> Result<u64, String> {
    let bytes = size_bytes(text)?;
    let is_within = (min..=max).contains(&bytes);
    is_within.then_some(bytes).ok_or_else(|| match max {
        u64::MAX => format!("expected at least {}", size_text(min)),
        _ => format!("expected {} to {}", size_text(min), size_text(max)),
    })
}

/// Formats a duration in the largest unit that is exact: 300000 as `5m`.
fn duration_text(ms: u64) -> String {
    // Two weeks read better as days, and a year has no fixed number of them.
    let is_shown = |unit: &str| !matches!(unit, "w" | "y");
    in_largest_unit(ms, &DURATION_UNITS, is_shown).unwrap_or_else(|| format!("{ms}ms"))
}

/// Formats a size in the largest binary unit that is exact: 1048576 as `1MiB`.
fn size_text(bytes: u64) -> String {
    in_largest_unit(bytes, &SIZE_UNITS, |unit| unit.ends_with("iB"))
        .unwrap_or_else(|| format!("{bytes} bytes"))
}

fn in_largest_unit(
    value: u64,
    units: &[(&str, u64)],
    is_shown: impl Fn(&str) -> bool,
) -> Option<String> {
    let fits = |factor: u64| 0 < value && value.is_multiple_of(factor);
    let mut fitting = units.iter().filter(|(unit, factor)| is_shown(unit) && fits(*factor));
    fitting.next().map(|(unit, factor)| format!("{}{unit}", value / factor))
}

/// Removes the longest prefix of `rest` whose bytes are all `wanted`, and returns it.
fn take_prefix<'a>(rest: &mut &'a str, wanted: impl Fn(u8) -> bool) -> &'a str {
    let end = rest.bytes().take_while(|byte| wanted(*byte)).count();
    let (prefix, after) = rest.split_at_checked(end).unwrap_or((rest, ""));
    *rest = after;
    prefix
}

/// The largest first.
const DURATION_UNITS: [(&str, u64); 7] = [
    ("y", 31_536_000_000),
    ("w", 604_800_000),
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1_000),
    ("ms", 1),
];
/// Units as people spell them, in the singular.
const DURATION_WORDS: [(&str, &str); 9] = [
    ("year", "y"),
    ("week", "w"),
    ("day", "d"),
    ("hour", "h"),
    ("hr", "h"),
    ("minute", "m"),
    ("min", "m"),
    ("second", "s"),
    ("sec", "s"),
];
/// The largest first.
const SIZE_UNITS: [(&str, u64); 10] = [
    ("TiB", 1 << 40),
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("TB", 1_000_000_000_000),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("KB", 1_000),
    ("B", 1),
    ("", 1),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        for (text, wanted) in [
            ("500ms", 500),
            ("7d", 604_800_000),
            ("2w", 1_209_600_000),
            ("1y", 31_536_000_000),
            ("1h30m", 5_400_000),
            (" 7 d ", 604_800_000),
            ("1.5d", 129_600_000),
            ("0.25s", 250),
        ] {
            assert_eq!(duration_ms(text), Ok(wanted), "{text}");
        }
        for text in [
            "",
            "7",
            "d",
            "7x",
            "-1s",
            "1.d",
            ".5d",
            "1.2.3d",
            "0.5ms",
            "1h30",
            "99999999999999999999s",
            "7M",
        ] {
            assert!(duration_ms(text).is_err(), "{text}");
        }
        for (words, short) in [("1 day", "1d"), ("2 Hours 30 min", "2h30m"), ("1.5 weeks", "252h")]
        {
            assert_eq!(duration_ms(words), duration_ms(short), "{words}");
        }
        assert!(duration_ms("1 month").is_err());
        assert_eq!(duration_within("1ms", 100, 300_000).unwrap_err(), "expected 100ms to 5m");
        for (ms, wanted) in [(0, "0ms"), (50, "50ms"), (300_000, "5m"), (90_000, "90s")] {
            assert_eq!(duration_text(ms), wanted);
        }
    }

    #[test]
    fn sizes() {
        for (text, wanted) in [
            ("0", 0),
            ("512", 512),
            ("64MiB", 64 << 20),
            ("2TiB", 2 << 40),
            ("10GB", 10_000_000_000),
            ("10 gb", 10_000_000_000),
            ("1.5TB", 1_500_000_000_000),
            ("2.5GiB", 5 << 29),
            ("10Gi", 10 << 30),
        ] {
            assert_eq!(size_bytes(text), Ok(wanted), "{text}");
        }
        for text in ["", "GB", "10G", "1.5", "1.GiB", "10i", "-1", "99999999999TiB"] {
            assert!(size_bytes(text).is_err(), "{text}");
        }
        assert!(size_bytes("10G").unwrap_err().ends_with("write GB or GiB"));
        assert!(size_bytes("1,500MB").unwrap_err().starts_with("a comma"));
        assert!(duration_ms("6M").unwrap_err().contains("months"));
        assert!(
            size_within("1KiB", 1 << 20, u64::MAX)
                .unwrap_err()
                .starts_with("expected at least 1MiB")
        );
        for (bytes, wanted) in [(0, "0 bytes"), (1_000, "1000 bytes"), (64 << 30, "64GiB")] {
            assert_eq!(size_text(bytes), wanted);
        }
    }
}
