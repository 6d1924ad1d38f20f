//! Parses timestamps as programs, people and spreadsheets write them. Without a zone they are UTC.

use crate::error::CliError;
use strobe_broker::api::moment_ms;

/// How times are read that could mean two things.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub(crate) enum DateOrder {
    /// 11/12/2026 is in December.
    DayFirst,
    /// 11/12/2026 is in November.
    MonthFirst,
    /// 46347.5 is a spreadsheet serial date: noon on 2026-11-21.
    Serial,
    /// 46347.5 is a number of seconds.
    Seconds,
}

/// Returns the Unix seconds of a number (s, ms, µs or ns, told apart by size), of RFC 3339, or of a date
/// and time.
///
/// # Errors
/// The text is ambiguous or is not a timestamp.
pub(super) fn seconds(text: &str, order: Option<DateOrder>) -> Result<f64, CliError> {
    let text = text.trim();
    if let Ok(number) = text.parse::<f64>() {
        if order == Some(DateOrder::Serial) {
            return Ok((number - SERIAL_OF_1970) * 86_400.0);
        }
        return unix(number).ok_or_else(|| CliError::usage(not_a_timestamp(text)));
    }

    // Every other form is rewritten as RFC 3339, whose parser then checks the calendar.
    let (date, time) = match text.split_once([' ', 'T', 't', '\u{a0}']) {
        Some((date, time)) => (date.trim_end_matches(','), time.trim()),
        None => (text, ""),
    };
    let date = iso_date(date, order)?.ok_or_else(|| CliError::usage(not_a_timestamp(text)))?;
    let time = iso_time(time).ok_or_else(|| CliError::usage(not_a_timestamp(text)))?;
    let ms = moment_ms(&format!("{date}T{time}"))
        .ok_or_else(|| CliError::usage(not_a_timestamp(text)))?;
    #[expect(clippy::cast_precision_loss, reason = "ms since the epoch are far below 2^53")]
    Ok(ms as f64 / 1000.0)
}

/// Refuses a table's first timestamp if it could be a spreadsheet's day number as well as seconds.
///
/// # Errors
/// It is ambiguous. The message names the flag that settles it.
pub(super) fn check_first(text: &str, order: Option<DateOrder>) -> Result<(), CliError> {
    let is_serial = |number: f64| PLAUSIBLE_SERIALS.contains(&number);
    match text.trim().parse() {
        Ok(number) if order.is_none() && is_serial(number) => Err(CliError::usage(format!(
            "{text:?} could be a spreadsheet serial date or seconds; pass --dates serial or --dates seconds"
        ))),
        _ => Ok(()),
    }
}

/// What spreadsheets call 1970-01-01, with days counted from 1899-12-30.
const SERIAL_OF_1970: f64 = 25_569.0;
/// The years 2000 to 2099.
const PLAUSIBLE_SERIALS: std::ops::Range<f64> = 36_526.0..73_051.0;

/// Converts a Unix time to seconds. What would lie after the year 5138 is taken as ms, µs or ns after 1973.
fn unix(number: f64) -> Option<f64> {
    let unit = [1e11, 1e14, 1e17].iter().filter(|bound| **bound < number.abs()).count();
    number.is_finite().then(|| number / 1000_f64.powi(i32::try_from(unit).unwrap_or(0)))
}

/// Rewrites `2026-11-21`, `21.11.2026`, `11/21/2026` or `11/21/26` in the first form. `None` if it is not a
/// date.
fn iso_date(text: &str, order: Option<DateOrder>) -> Result<Option<String>, CliError> {
    let Some(separator) = text.chars().find(|letter| "-./".contains(*letter)) else {
        return Ok(None);
    };
    let parts: Vec<Option<u32>> = text.split(separator).map(|part| part.parse().ok()).collect();
    let [Some(a), Some(b), Some(c)] = parts[..] else { return Ok(None) };

    let is_year_first = text.split(separator).next().is_some_and(|part| part.len() == 4);
    let (year, month, day) = match (separator, order) {
        _ if is_year_first => (a, b, c),
        // Nobody writes the month first with points.
        ('.', _) | (_, Some(DateOrder::DayFirst)) => (c, b, a),
        (_, Some(DateOrder::MonthFirst)) => (c, a, b),
        // Without `--dates`, a date is taken only if it can be read in just one way.
        _ if 12 < a || a == b => (c, b, a),
        _ if 12 < b => (c, a, b),
        _ => {
            return Err(CliError::usage(format!(
                "{text:?} could be day {a} of month {b} or day {b} of month {a}; pass --dates day-first \
                 or month-first"
            )));
        }
    };

    // Spreadsheets shorten the year.
    let year = if year < 100 { year + 2000 } else { year };
    Ok(Some(format!("{year:04}-{month:02}-{day:02}")))
}

/// Rewrites `10:00`, `9:00:00.5 PM`, `10:00:00+02:00` or an empty text as an RFC 3339 time with its zone.
fn iso_time(text: &str) -> Option<String> {
    if text.is_empty() {
        return Some("00:00:00Z".to_owned());
    }

    let upper = text.to_ascii_uppercase();
    let (clock, half) = match upper.strip_suffix("AM").or_else(|| upper.strip_suffix("PM")) {
        Some(clock) => (clock.trim(), Some(upper.ends_with("PM"))),
        None => (&*upper, None),
    };

    let zone = clock.find(['Z', '+', '-']).unwrap_or(clock.len());
    let (clock, zone) = clock.split_at_checked(zone)?;
    let mut parts = clock.trim().split(':');
    let (hour, minute) = (parts.next()?.parse::<u32>().ok()?, parts.next()?);
    let second = parts.next().unwrap_or("00").replace(',', ".");

    // 12 AM is midnight and 12 PM is noon.
    let hour = match half {
        Some(_) if !(1..=12).contains(&hour) => return None,
        Some(is_afternoon) => hour % 12 + if is_afternoon { 12 } else { 0 },
        None => hour,
    };

    let zone = if zone.is_empty() { "Z" } else { zone };
    parts.next().is_none().then(|| format!("{hour:02}:{minute:0>2}:{second:0>2}{zone}"))
}

fn not_a_timestamp(text: &str) -> String {
    format!("{text:?} is not a timestamp; expected Unix seconds, RFC 3339 or 2026-11-21 10:00:00")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps() {
        for text in [
            "1396310400",
            "1396310400000",
            "1396310400000000000",
            "2014-04-01",
            "2014-04-01 00:00",
            "2014-04-01T02:00:00+02:00",
            "2014/04/01 0:00",
            "01.04.2014 00:00:00",
            "1.4.14",
        ] {
            assert_eq!(
                seconds(text, None).map_err(|why| why.to_string()),
                Ok(1_396_310_400.0),
                "{text}"
            );
        }
        for (text, wanted) in [
            ("2014-04-01T02:00:00.500+02:00", 1_396_310_400.5),
            ("0", 0.0),
            ("3/31/2014 11:30:00 PM", 1_396_308_600.0),
            ("31/3/2014 23:30", 1_396_308_600.0),
            ("3/31/14 12:30 am", 1_396_225_800.0),
        ] {
            assert_eq!(seconds(text, None).map_err(|why| why.to_string()), Ok(wanted), "{text}");
        }
        for text in ["NaN", "yesterday", "", "2014-13-01", "30.02.2014", "1/31/2014 13:00 PM"] {
            assert!(
                seconds(text, None).unwrap_err().to_string().contains("is not a timestamp"),
                "{text}"
            );
        }
    }

    #[test]
    fn a_days_number_is_not_guessed() {
        assert!(check_first("41730.5", None).unwrap_err().to_string().contains("--dates serial"));
        assert_eq!(
            check_first("41730.5", Some(DateOrder::Seconds)).map_err(|why| why.to_string()),
            Ok(())
        );
        assert_eq!(check_first("1396310400", None).map_err(|why| why.to_string()), Ok(()));
        assert_eq!(
            seconds("41730", Some(DateOrder::Serial)).map_err(|why| why.to_string()),
            Ok(1_396_310_400.0)
        );
    }

    #[test]
    fn an_order_is_not_guessed() {
        let why = seconds("4/1/2014", None).unwrap_err();
        assert!(why.to_string().contains("--dates day-first or month-first"), "{why}");
        assert_eq!(
            seconds("4/1/2014", Some(DateOrder::MonthFirst)).map_err(|why| why.to_string()),
            Ok(1_396_310_400.0)
        );
        assert_eq!(
            seconds("1/4/2014", Some(DateOrder::DayFirst)).map_err(|why| why.to_string()),
            Ok(1_396_310_400.0)
        );
        assert_eq!(
            seconds("4/4/2014", None).map_err(|why| why.to_string()),
            seconds("2014-04-04", None).map_err(|why| why.to_string())
        );
    }
}
