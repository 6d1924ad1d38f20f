//! The forms in which programs write a time.
//!
//! The `take` functions advance their input. After `None`, it is anywhere.

use jiff::fmt::strtime::BrokenDownTime;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ParsedTime {
    Civil(CivilTime),
    EpochNs(i64),
    /// A number at the start of a line. It is a time only if it is a recent one.
    PossibleEpochNs(i64),
}

/// A date and a time as they were written; the day may not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct CivilTime {
    pub(super) year: Option<i16>,
    pub(super) month: i8,
    pub(super) day: i8,
    pub(super) second_of_day: i32,
    pub(super) nanosecond: i32,
    pub(super) offset_s: Option<i32>,
}

/// Parses text that is known to be a time, in any form.
pub(crate) fn parse_value(text: &[u8]) -> Option<ParsedTime> {
    take_date(&mut { text }).or_else(|| take_epoch(&mut { text }).map(ParsedTime::EpochNs))
}

/// Takes a date and a time in any form but a count since the epoch.
pub(super) fn take_date(input: &mut &[u8]) -> Option<ParsedTime> {
    match input {
        [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', ..] => take_numeric_date(input),
        [b'0'..=b'9', ..] => take_day_first(input),
        [b'I' | b'W' | b'E' | b'F', b'0'..=b'9', ..] => take_klog(input),
        [b'A'..=b'Z', ..] => take_named(input),
        _ => None,
    }
}

/// RFC 3339 and its variants: `2026-01-02T03:04:05.678Z`, `2026/01/02 03:04:05,678 +0100`, `20260102T030405Z`.
pub(crate) fn take_numeric_date(input: &mut &[u8]) -> Option<ParsedTime> {
    let year = Some(take_digits(input, 4)?);
    let separator = take_any(input, b"-/.");
    let month = take_digits(input, 2)?;
    if take_any(input, b"-/.") != separator {
        return None;
    }
    let day = take_digits(input, 2)?;
    let mut time = CivilTime { year, month, day, ..CivilTime::default() };

    if separator.is_none() && input.first() == Some(&b'T') && input.get(3) != Some(&b':') {
        take_any(input, b"T");
        let [hour, minute, second] = [(); 3].map(|()| take_digits(input, 2));
        time.second_of_day = second_of_day([hour?, minute?, second?])?;
        time.nanosecond = take_fraction(input);
    } else {
        if !take_text(input, b" - ") {
            take_any(input, b"T _-t")?;
            take_any(input, b" ");
        }
        take_clock(input, &mut time)?;
    }
    time.offset_s = take_zone(input);
    time.checked()
}

/// `02/Jan/2026:03:04:05 +0100`, `02-Jan-2026 03:04:05.678`, `2 Jan 2026 03:04:05`.
pub(super) fn take_day_first(input: &mut &[u8]) -> Option<ParsedTime> {
    let day = take_short_number(input)?;
    take_any(input, b"/- ")?;
    let month = take_month(input)?;
    take_any(input, b"/- ")?;
    let year = Some(take_digits(input, 4)?);
    take_any(input, b": ")?;

    let mut time = CivilTime { year, month, day, ..CivilTime::default() };
    take_clock(input, &mut time)?;
    time.offset_s = take_zone(input);
    time.checked()
}

/// `Jan  2 03:04:05`, `Fri Jan 02 03:04:05.678 2026`, `Jan 02, 2026 3:04:05 PM`, `Fri, 02 Jan 2026 03:04:05 GMT`.
fn take_named(input: &mut &[u8]) -> Option<ParsedTime> {
    let has_weekday = WEEKDAYS.iter().any(|name| take_text(input, *name));
    if has_weekday {
        take_any(input, b",");
        take_any(input, b" ")?;
        if input.first()?.is_ascii_digit() {
            return take_day_first(input);
        }
    }
    let month = take_month(input)?;
    take_any(input, b" ")?;
    take_any(input, b" ");
    let day = take_short_number(input)?;
    take_any(input, b",");

    let mut time = CivilTime { year: take_year(input), month, day, ..CivilTime::default() };
    take_any(input, b" ")?;
    take_clock(input, &mut time)?;
    time.offset_s = take_zone(input);
    if has_weekday && time.year.is_none() {
        // date(1) puts the zone's abbreviation before the year. This one is ambiguous, so the source's zone applies.
        let letters = input.iter().skip(1).take_while(|byte| byte.is_ascii_uppercase()).count();
        let mut rest = if letters > 0 { input.get(letters + 1..)? } else { *input };
        time.year = take_year(&mut rest);
        if time.year.is_some() {
            *input = rest;
        }
    }
    time.checked()
}

/// `I0102 03:04:05.678901`, or with the year as glog writes it.
fn take_klog(input: &mut &[u8]) -> Option<ParsedTime> {
    input.split_off_first()?;
    let year = if input.get(4)? == &b' ' { None } else { Some(take_digits(input, 4)?) };
    let month = take_digits(input, 2)?;
    let day = take_digits(input, 2)?;
    take_any(input, b" ")?;

    let mut time = CivilTime { year, month, day, ..CivilTime::default() };
    take_clock(input, &mut time)?;
    time.checked()
}

/// Takes seconds, milliseconds, microseconds or nanoseconds since the epoch, told apart by their number of digits.
pub(super) fn take_epoch(input: &mut &[u8]) -> Option<i64> {
    let digits = input.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let unit_ns = match digits {
        10 => NS_PER_SECOND,
        13 => 1_000_000,
        16 => 1_000,
        19 => 1,
        _ => return None,
    };
    let whole: i64 = str::from_utf8(input.split_off(..digits)?).ok()?.parse().ok()?;
    let fraction = if input.starts_with(b".") { take_fraction(input) } else { 0 };
    whole.checked_mul(unit_ns)?.checked_add(i64::from(fraction) * unit_ns / NS_PER_SECOND)
}

/// Parses the start of `text` with a `strptime` format.
pub(crate) fn parse_with_format(format: &str, text: &[u8]) -> Option<ParsedTime> {
    let (parsed, _) = BrokenDownTime::parse_prefix(format, text).ok()?;
    let Some(month) = parsed.month() else {
        let instant = parsed.to_timestamp().ok()?;
        return i64::try_from(instant.as_nanosecond()).ok().map(ParsedTime::EpochNs);
    };
    parsed.hour()?;
    let clock = parsed.to_time().ok()?;
    Some(ParsedTime::Civil(CivilTime {
        year: parsed.year(),
        month,
        day: parsed.day()?,
        second_of_day: second_of_day([clock.hour(), clock.minute(), clock.second()])?,
        nanosecond: clock.subsec_nanosecond(),
        offset_s: parsed.offset().map(|offset| offset.seconds()),
    }))
}

/// Returns whether a time that is written in a `strptime` format can be read back.
pub(crate) fn is_usable_format(format: &str) -> bool {
    let mut example = BrokenDownTime::from(jiff::civil::datetime(2023, 11, 14, 22, 13, 20, 123));
    example.set_offset(Some(jiff::tz::Offset::UTC));
    example.to_string(format).is_ok_and(|text| parse_with_format(format, text.as_bytes()).is_some())
}

/// Parses `+02:00`, `-0330` or `+02` into seconds.
pub(crate) fn parse_offset(mut text: &[u8]) -> Option<i32> {
    take_offset(&mut text).filter(|_| text.is_empty())
}

impl CivilTime {
    fn checked(self) -> Option<ParsedTime> {
        ((1..=12).contains(&self.month) && (1..=31).contains(&self.day))
            .then_some(ParsedTime::Civil(self))
    }
}

fn take_clock(input: &mut &[u8], time: &mut CivilTime) -> Option<()> {
    let mut hour = take_short_number(input)?;
    take_any(input, b":")?;
    let minute = take_digits(input, 2)?;
    take_any(input, b":")?;
    let second = take_digits(input, 2)?;
    time.nanosecond = take_fraction(input);

    if let [b' ', half @ (b'A' | b'P'), b'M', rest @ ..] = *input
        && hour <= 12
        && is_word_end(rest)
    {
        hour = hour % 12 + if *half == b'P' { 12 } else { 0 };
        *input = rest;
    }
    time.second_of_day = second_of_day([hour, minute, second])?;
    Some(())
}

fn second_of_day([hour, minute, second]: [i8; 3]) -> Option<i32> {
    // A leap second is the last second of its minute once more.
    (hour < 24 && minute < 60 && second <= 60)
        .then(|| i32::from(hour) * 3600 + i32::from(minute) * 60 + i32::from(second.min(59)))
}

/// Takes `.678` or `,678` if it is there, and returns it in nanoseconds.
fn take_fraction(input: &mut &[u8]) -> i32 {
    let [b'.' | b',', b'0'..=b'9', ..] = input else { return 0 };
    input.split_off_first();
    let mut nanosecond = 0;
    let mut unit = 100_000_000;
    while let [digit @ b'0'..=b'9', rest @ ..] = *input {
        nanosecond += i32::from(digit - b'0') * unit;
        unit /= 10;
        *input = rest;
    }
    nanosecond
}

/// Takes a zone if there is one. Otherwise the input stays as it is.
fn take_zone(input: &mut &[u8]) -> Option<i32> {
    let mut rest = *input;
    let is_apart = take_any(&mut rest, b" ").is_some();
    let offset_s = if take_text(&mut rest, b"UTC") || take_text(&mut rest, b"GMT") {
        match rest {
            [sign @ (b'+' | b'-'), hour @ b'0'..=b'9', after @ ..]
                if matches!(after, [] | [b' ' | b']', ..]) =>
            {
                rest = after;
                i32::from(hour - b'0') * if *sign == b'-' { -3600 } else { 3600 }
            }
            [b'+' | b'-', ..] => take_offset(&mut rest)?,
            _ => 0,
        }
    } else if !is_apart && take_any(&mut rest, b"Zz").is_some() {
        0
    } else if rest.first()?.is_ascii_uppercase() {
        take_abbreviation(&mut rest).filter(|_| is_apart)?
    } else {
        let start = rest;
        let offset_s = take_offset(&mut rest)?;
        // After a space, `-10` is more likely the start of the message, unless PostgreSQL's prefix goes on.
        let is_zone = !is_apart
            || start.len() - rest.len() >= 5
            || matches!(
                rest,
                [] | [b' ', b'[', ..] | [b':' | b']' | b'"', ..] | [b',', b',' | b'"', ..]
            )
            || start.get(1) == Some(&b'0') && rest.starts_with(b" ");
        is_zone.then_some(offset_s)?
    };
    is_word_end(rest).then(|| {
        *input = rest;
        offset_s
    })
}

/// Takes the name of a zone. Those that are words, or have several meanings such as `CST` and `IST`, do not count.
fn take_abbreviation(input: &mut &[u8]) -> Option<i32> {
    let length = input.iter().take(5).take_while(|byte| byte.is_ascii_uppercase()).count();
    let hours = match input.split_off(..length)? {
        b"HST" => -10,
        b"AKST" => -9,
        b"AKDT" => -8,
        b"PDT" | b"MST" => -7,
        b"MDT" => -6,
        b"EST" => -5,
        b"EDT" => -4,
        b"CET" => 1,
        b"CEST" | b"EET" | b"SAST" => 2,
        b"EEST" | b"MSK" => 3,
        b"WIB" => 7,
        b"HKT" | b"AWST" => 8,
        b"JST" | b"KST" => 9,
        b"AEST" => 10,
        b"AEDT" => 11,
        b"NZST" => 12,
        b"NZDT" => 13,
        _ => return None,
    };
    Some(hours * 3600)
}

fn take_offset(input: &mut &[u8]) -> Option<i32> {
    let sign = if take_any(input, b"+-")? == b'-' { -1 } else { 1 };
    let hours: i32 = take_digits(input, 2)?;
    let mut minutes = 0;
    // In `-03:10.0.0.1`, an address follows the zone.
    if let [b':', b'0' | b'1' | b'3' | b'4', b'0' | b'5', ..] | [b'0'..=b'9', ..] = input
        && !input.starts_with(b":10")
    {
        take_any(input, b":");
        minutes = take_digits(input, 2)?;
    }
    (hours <= 14 && minutes < 60 && minutes % 15 == 0)
        .then_some(sign * (hours * 3600 + minutes * 60))
}

/// Takes a space and a year if they are there. Otherwise the input stays as it is.
fn take_year(input: &mut &[u8]) -> Option<i16> {
    let mut rest = input.strip_prefix(b" ")?;
    let year = take_digits(&mut rest, 4).filter(|_| is_word_end(rest))?;
    *input = rest;
    Some(year)
}

fn take_month(input: &mut &[u8]) -> Option<i8> {
    let name = input.split_off(..3)?;
    (1..).zip(MONTHS).find_map(|(month, known)| name.eq_ignore_ascii_case(known).then_some(month))
}

fn take_short_number(input: &mut &[u8]) -> Option<i8> {
    take_digits(input, if input.get(1).is_some_and(u8::is_ascii_digit) { 2 } else { 1 })
}

#[inline]
fn take_digits<T: TryFrom<i32>>(input: &mut &[u8], count: usize) -> Option<T> {
    let mut number = 0;
    for &digit in input.split_off(..count)? {
        if !digit.is_ascii_digit() {
            return None;
        }
        number = number * 10 + i32::from(digit - b'0');
    }
    T::try_from(number).ok()
}

#[inline]
fn take_any(input: &mut &[u8], choices: &[u8]) -> Option<u8> {
    let (&first, rest) = input.split_first()?;
    choices.contains(&first).then(|| {
        *input = rest;
        first
    })
}

#[inline]
fn take_text(input: &mut &[u8], text: &[u8]) -> bool {
    input.strip_prefix(text).map(|rest| *input = rest).is_some()
}

pub(super) fn is_word_end(rest: &[u8]) -> bool {
    !rest.first().is_some_and(u8::is_ascii_alphanumeric)
}

pub(super) const NS_PER_SECOND: i64 = 1_000_000_000;
const WEEKDAYS: [&[u8; 3]; 7] = [b"Mon", b"Tue", b"Wed", b"Thu", b"Fri", b"Sat", b"Sun"];
const MONTHS: [&[u8; 3]; 12] = [
    b"Jan", b"Feb", b"Mar", b"Apr", b"May", b"Jun", b"Jul", b"Aug", b"Sep", b"Oct", b"Nov", b"Dec",
];
