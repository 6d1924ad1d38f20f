//! When a checked job should run.

use super::on_calendar::{CalendarError, CalendarEvent};
use croner::Cron;
use croner::parser::{CronParser, FixedTimeRule, Seconds, Year};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use strobe_config::duration::format_ms;
use strobe_wire::settings::duration_within;

/// A job that is checked, as it was configured.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct JobSpec {
    pub(crate) name: String,
    pub schedule: JobSchedule,
    grace_ms: Option<i64>,
}

/// When a job is due: at an interval, or by a calendar.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct JobSchedule {
    pub every_ms: Option<i64>,
    cron: Option<String>,
    zone: Option<String>,
}

/// Why a job's schedule is not valid.
#[derive(Debug, thiserror::Error)]
pub enum ScheduleError {
    #[error("a job needs either every, or cron with an optional zone")]
    Ambiguous,
    #[error(
        "the broker does not know the time zone {0}; it takes names such as Europe/Berlin from the package tzdata"
    )]
    Zone(String),
    #[error("expected the five fields of a crontab, such as \"30 2 * * *\": {0}")]
    Cron(String),
    #[error(
        "expected the five fields of a crontab, such as \"30 2 * * *\", or an OnCalendar event, such as \"Mon..Fri 02:30\": {0}"
    )]
    Calendar(#[from] CalendarError),
    #[error("the schedule is in the time zone {0}, so leave out the other one")]
    TwoZones(String),
    #[error("the cron expression matches no date")]
    Never,
}

impl JobSpec {
    /// Returns a job without a schedule, or `None` if the name is not valid.
    pub fn named(name: &str) -> Option<Self> {
        let is_valid = (1..=NAME_BYTES_MAX).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        is_valid.then(|| Self { name: name.to_owned(), ..Self::default() })
    }

    /// Returns the name for a job that a person calls `title`, such as `Nightly-backup` for "Nightly backup".
    pub fn name_for(title: &str) -> String {
        if Self::named(title).is_some() {
            return title.to_owned();
        }
        let words =
            title.split(|char: char| !char.is_ascii_alphanumeric() && !"-_.".contains(char));
        let name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        if name == title.replace(' ', "-") && name.len() <= NAME_BYTES_MAX {
            return name;
        }

        // Titles that differ only in what is left out must stay two jobs.
        let hash = Sha256::digest(title);
        let name = format!("{name:.80}-{:02x}{:02x}{:02x}", hash[0], hash[1], hash[2]);
        name.trim_start_matches('-').to_owned()
    }

    /// Returns how late the job may report.
    pub fn grace_ms(&self) -> i64 {
        self.grace_ms.unwrap_or(GRACE_MS)
    }

    pub(super) fn options(&self) -> BTreeMap<&'static str, String> {
        let JobSchedule { every_ms, cron, zone } = self.schedule.clone();
        let values = [every_ms.map(format_ms), cron, zone, self.grace_ms.map(format_ms)];
        JOB_OPTIONS
            .into_iter()
            .zip(values)
            .filter_map(|(name, value)| Some((name, value?)))
            .collect()
    }

    /// The zone is not looked up here: a broker that lacks it has to report the job, and not skip it.
    pub(super) fn set_option(&mut self, name: &str, value: &str) -> Result<(), String> {
        let duration = |text: &str, days_max: u64| {
            duration_within(text, 1000, days_max * DAY_MS).map(u64::cast_signed)
        };
        match name {
            "every" => self.schedule.every_ms = Some(duration(period_as_duration(value), 366)?),
            "cron" => self.schedule.cron = Some(Vec::from_iter(value.split_whitespace()).join(" ")),
            "zone" => self.schedule.zone = Some(value.trim().to_owned()),
            _ => self.grace_ms = Some(duration(value, 30)?),
        }
        Ok(())
    }
}

/// Translates a period such as `daily`. A month is the longest one, so that no run is late in any.
fn period_as_duration(text: &str) -> &str {
    match text.trim().to_ascii_lowercase().as_str() {
        "hourly" | "hour" => "1h",
        "daily" | "nightly" | "day" => "1d",
        "weekly" | "week" => "1w",
        "monthly" | "month" | "1 month" | "1month" => "31d",
        "yearly" | "year" => "366d",
        _ => text,
    }
}

impl JobSchedule {
    /// Returns when the run that follows one at `after_ms` is due.
    pub fn next_ms(&self, after_ms: i64) -> Result<i64, ScheduleError> {
        let text = match (self.every_ms, &self.cron) {
            (Some(every_ms), None) if self.zone.is_none() => return Ok(after_ms + every_ms),
            (None, Some(text)) => text,
            _ => return Err(ScheduleError::Ambiguous),
        };
        let after =
            Timestamp::from_second(after_ms / 1000 + CLOCK_LEAD_S).or(Err(ScheduleError::Never))?;

        // An event of systemd has at most four words.
        if text.starts_with('@') || text.split(' ').count() >= CRON_FIELDS {
            let cron = parse_cron(text)?;
            let after = after.to_zoned_datetime(zone_named(self.zone.as_deref())?);
            let next = cron.find_next_occurrence(&after, false).or(Err(ScheduleError::Never))?;
            return Ok(next.timestamp().as_millisecond());
        }

        let event = CalendarEvent::parse(text)?;
        let zone = zone_named(event.zone.as_deref().or(self.zone.as_deref()))?;
        if let Some((own, other)) = event.zone.as_ref().zip(self.zone.as_ref())
            && own != other
        {
            return Err(ScheduleError::TwoZones(own.clone()));
        }
        Ok(event.next_after(after, &zone).ok_or(ScheduleError::Never)?.as_millisecond())
    }
}

fn zone_named(name: Option<&str>) -> Result<TimeZone, ScheduleError> {
    match name {
        Some(name) => TimeZone::get(name).map_err(|_| ScheduleError::Zone(name.to_owned())),
        None => Ok(TimeZone::UTC),
    }
}

fn parse_cron(text: &str) -> Result<Cron, ScheduleError> {
    // For cron itself, one of the two days is enough only if neither begins with a star.
    let needs_both_days = text.split(' ').skip(2).step_by(2).any(|day| day.starts_with('*'));

    // When the clock changes, Vixie cron neither skips nor repeats a job unless its minute or hour begins with a star.
    let follows_clock =
        text == "@hourly" || text.split(' ').take(2).any(|field| field.starts_with('*'));
    let fixed_times = if follows_clock { FixedTimeRule::NoWildcard } else { FixedTimeRule::All };

    let parser = CronParser::builder()
        .seconds(Seconds::Disallowed)
        .year(Year::Disallowed)
        .dom_and_dow(needs_both_days)
        // BusyBox and many schedulers take `0/5`.
        .sloppy_ranges(true)
        .fixed_time_rule(fixed_times);
    parser.build().parse(text).map_err(|why| ScheduleError::Cron(why.to_string()))
}

pub(super) const JOB_OPTIONS: [&str; 4] = ["every", "cron", "zone", "grace"];
const CRON_FIELDS: usize = 5;
const GRACE_MS: i64 = 3_600_000;
const DAY_MS: u64 = 86_400_000;
/// Has the name of a job as it was typed, where that differs from the name in its label `check`.
pub const TITLE_LABEL: &str = "job_title";
const NAME_BYTES_MAX: usize = 100;
/// A quick job on a machine whose clock is ahead reports just before it is due.
const CLOCK_LEAD_S: i64 = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_may_be_a_word() {
        for (text, days) in [("Daily", 1), ("weekly", 7), (" 1 month", 31), ("2 days", 2)] {
            let mut job = JobSpec::named("backup").unwrap();
            job.set_option("every", text).unwrap();
            assert_eq!(job.schedule.every_ms, Some(days * 86_400_000), "{text}");
        }
    }

    #[test]
    fn a_job_is_due_when_cron_runs_it() {
        let ms =
            |text: &str| format!("2027-{text}Z").parse::<Timestamp>().unwrap().as_millisecond();
        for (cron, after, wanted) in [
            ("30 2 * * *", "01-02T01:29:57", "01-03T01:30"),
            ("30 2 * * *", "03-27T01:31", "03-28T01:00"),
            ("30 2 * * *", "10-31T00:31", "11-01T01:30"),
            ("0 1 15 * mon", "01-02T12:00", "01-04T00:00"),
            ("0 1 */2 * mon", "01-02T12:00", "01-11T00:00"),
            ("0 1 * * 7", "01-02T12:00", "01-03T00:00"),
            ("23 0-23/2 * * *", "10-31T00:24", "10-31T03:23"),
            ("23 0-23/2 * * *", "03-27T23:24", "03-28T01:00"),
            ("23 */2 * * *", "10-31T00:24", "10-31T01:23"),
            ("@hourly", "10-31T00:24", "10-31T01:00"),
            ("0/5 * * * *", "01-02T12:01", "01-02T12:05"),
            ("Mon..Fri 02:30", "01-02T12:00", "01-04T01:30"),
            ("OnCalendar=daily Europe/Berlin", "01-02T12:00", "01-02T23:00"),
            ("@daily", "01-02T12:00", "01-02T23:00"),
        ] {
            let schedule = JobSchedule {
                every_ms: None,
                cron: Some(cron.into()),
                zone: Some("Europe/Berlin".into()),
            };
            assert_eq!(schedule.next_ms(ms(after)).unwrap(), ms(wanted), "{cron} after {after}");
        }
    }
}
