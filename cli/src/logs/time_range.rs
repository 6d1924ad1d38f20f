//! The options that choose a range of time, and how times are shown.

use crate::error::CliError;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use std::fmt;
use strobe_wire::settings::duration_ms;

#[derive(Debug, Default, PartialEq, clap::Args)]
pub(super) struct TimeArgs {
    /// How far to search back, such as 15m or 7d [default: 1h].
    #[arg(long, value_name = "DURATION", conflicts_with = "from")]
    since: Option<String>,
    /// Start time: RFC 3339, a date and time in UTC, Unix seconds, or a duration before now.
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// End time, exclusive [default: now].
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SearchRange {
    pub(super) start_ns: i64,
    pub(super) end_ns: i64,
    /// No end was given, so `end_ns` is now.
    is_open: bool,
}

impl TimeArgs {
    pub(super) fn has_start(&self) -> bool {
        self.since.is_some() || self.from.is_some()
    }

    pub(super) fn range(&self, now_ns: i64) -> Result<SearchRange, CliError> {
        let end_ns = self.to.as_ref().map_or(Ok(now_ns), |to| parse_time("--to", to, now_ns))?;
        let start_ns = match &self.from {
            Some(from) => parse_time("--from", from, now_ns)?,
            None => duration_ms(self.since.as_deref().unwrap_or("1h"))
                .map(|ms| before(end_ns, ms))
                .map_err(CliError::input("--since"))?,
        };

        let range = SearchRange { start_ns, end_ns, is_open: self.to.is_none() };
        match start_ns < range.end_of_lines_ns() {
            true => Ok(range),
            false => Err(CliError::usage(format!("the range {range} is empty"))),
        }
    }
}

impl SearchRange {
    /// The end for a log query. An open one includes the lines of hosts whose clocks are ahead of this one's.
    pub(super) fn end_of_lines_ns(self) -> i64 {
        self.end_ns.saturating_add(if self.is_open { CLOCK_LEAD_NS_MAX } else { 0 })
    }
}

impl fmt::Display for SearchRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {} to {}", format_time(self.start_ns), format_time(self.end_ns))
    }
}

pub(super) fn now_ns() -> i64 {
    crate::up::wall_ms().saturating_add(1).saturating_mul(1_000_000)
}

pub(super) fn parse_time(option: &str, text: &str, now_ns: i64) -> Result<i64, CliError> {
    if let Ok(ms) = duration_ms(text) {
        return Ok(before(now_ns, ms));
    }
    let time = match text.parse::<i64>() {
        _ if text == "now" => return Ok(now_ns),
        // `15` and `20261201` would be times in 1970, and a deletion from then on would take everything.
        Ok(seconds) if seconds != 0 && seconds < UNIX_SECONDS_MIN => None,
        Ok(seconds) => Timestamp::from_second(seconds).ok(),
        Err(_) => {
            text.parse().or_else(|_| Offset::UTC.to_timestamp(text.parse::<DateTime>()?)).ok()
        }
    };
    time.and_then(|time| i64::try_from(time.as_nanosecond().max(0)).ok()).ok_or_else(|| CliError::usage({
        format!(
            "{option}: {text:?} is not a time; expected 2026-01-31T12:00:00+01:00, '2026-01-31 11:00' \
             (UTC), Unix seconds, or a duration such as 2h"
        )
    }))
}

/// Formats a time as RFC 3339 in UTC, with milliseconds.
pub(super) fn format_time(time_ns: i64) -> String {
    format!("{:.3}", Timestamp::from_nanosecond(time_ns.into()).unwrap_or_default())
}

fn before(time_ns: i64, ms: u64) -> i64 {
    time_ns.saturating_sub_unsigned(ms.saturating_mul(1_000_000)).max(0)
}

const CLOCK_LEAD_NS_MAX: i64 = 3_600_000_000_000;
/// In the year 1973, and above every date written as 8 digits.
const UNIX_SECONDS_MIN: i64 = 100_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_absolute_or_before_now() {
        let now_ns = 1_709_209_800_000_000_000;
        let shown = |text| parse_time("--to", text, now_ns).map(format_time).ok();
        for text in ["2024-02-29T12:00:00+01:00", "2024-02-29 11:00", "1709204400", "1h30m"] {
            assert_eq!(shown(text).as_deref(), Some("2024-02-29T11:00:00.000Z"), "{text}");
        }
        assert_eq!(shown("2024-02-29").as_deref(), Some("2024-02-29T00:00:00.000Z"));
        assert_eq!(shown("100y").as_deref(), Some("1970-01-01T00:00:00.000Z"));
        for bad in ["", "yesterday", "2023-02-29", "1709204400000", "9999-01-01"] {
            assert_eq!(shown(bad), None, "{bad}");
        }
    }

    /// Read as Unix seconds, `strobe logs delete --from 20261201` would delete all lines since August 1970.
    #[test]
    fn a_year_or_a_date_in_digits_is_not_unix_seconds() {
        for text in ["2026", "20261201", "15", "-15"] {
            assert!(parse_time("--from", text, 0).is_err(), "{text}");
        }
        assert_eq!(parse_time("--from", "0", 5).map_err(|why| why.to_string()), Ok(0));
    }
}
