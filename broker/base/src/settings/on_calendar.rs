//! The calendar events of systemd's timers (systemd.time(7)): `[weekdays] [[year-]month-day] [hour:minute[:second]] [zone]`.
//!
//! Fractions of a second are ignored, since no job is judged that finely.

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::{AmbiguousOffset, TimeZone};
use std::ops::RangeInclusive;

/// The values that each part of a time may have, in ascending order.
#[derive(Debug)]
pub(super) struct CalendarEvent {
    /// Monday is 0.
    weekdays: Vec<i16>,
    years: Vec<i16>,
    months: Vec<i16>,
    days: Vec<i16>,
    /// Whether day 1 is the last of its month, as after `~`.
    counts_from_month_end: bool,
    hours: Vec<i16>,
    minutes: Vec<i16>,
    seconds: Vec<i16>,
    pub(super) zone: Option<String>,
}

/// Why a text is not a calendar event of systemd.
#[derive(Debug, thiserror::Error)]
#[error("`{text:.40}` is not {expected}")]
pub struct CalendarError {
    text: String,
    expected: &'static str,
}

impl CalendarEvent {
    pub(super) fn parse(text: &str) -> Result<Self, CalendarError> {
        let mut words = Vec::from_iter(text.trim_start_matches("OnCalendar=").split_whitespace());
        let starts_with_letter = |word: &str| word.starts_with(char::is_alphabetic);
        let has_zone = words.len() > 1 && words.last().copied().is_some_and(starts_with_letter);
        let zone = words.pop_if(|_| has_zone).map(str::to_owned);

        if let [word] = words[..]
            && let Some((_, event)) =
                SHORTHANDS.iter().find(|(name, _)| name.eq_ignore_ascii_case(word))
        {
            words = event.split(' ').collect();
        }
        if words.is_empty() {
            return Err(CalendarError::new(text, "a schedule"));
        }

        let mut words = words.into_iter().peekable();
        let weekdays = words.next_if(|word| starts_with_letter(word)).unwrap_or("Mon..Sun");
        let date = words.next_if(|word| !word.contains(':')).unwrap_or("*-*-*");
        let time = words.next().unwrap_or("0:0");
        if let Some(rest) = words.next() {
            return Err(CalendarError::new(rest, "a time zone"));
        }

        let bad_date = || CalendarError::new(date, "a date such as *-*-01");
        let (year_and_month, day) = date.rsplit_once(['-', '~']).ok_or_else(bad_date)?;
        let (year, month) = year_and_month.split_once('-').unwrap_or(("*", year_and_month));
        let counts_from_month_end = date.contains('~');

        let bad_time = || CalendarError::new(time, "a time such as 02:30");
        let (hour, rest) = time.split_once(':').ok_or_else(bad_time)?;
        let (minute, second) = rest.split_once(':').unwrap_or((rest, "0"));

        let days = if counts_from_month_end { days_from_end(day) } else { values(day, 1..=31) };
        Ok(Self {
            weekdays: parse_weekdays(weekdays)
                .ok_or_else(|| CalendarError::new(weekdays, "a list of days such as Mon..Fri"))?,
            years: values(year, YEARS).ok_or_else(bad_date)?,
            months: values(month, 1..=12).ok_or_else(bad_date)?,
            days: days.ok_or_else(bad_date)?,
            counts_from_month_end,
            hours: values(hour, 0..=23).ok_or_else(bad_time)?,
            minutes: values(minute, 0..=59).ok_or_else(bad_time)?,
            seconds: values(&without_fractions(second), 0..=59).ok_or_else(bad_time)?,
            zone,
        })
    }

    /// Returns its first time that is later than `after`.
    ///
    /// A time that the clock skips has no run. One that it repeats has a run only in its first pass.
    pub(super) fn next_after(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let local = zone.to_datetime(after);
        let last_year = *self.years.last()?;
        let dates = std::iter::successors(Some(local.date()), |date| date.tomorrow().ok());

        for date in dates.take_while(|date| date.year() <= last_year).filter(|date| self.has(*date))
        {
            let from = if date == local.date() { local.time() } else { Time::MIN };
            for time in self.times_from(from) {
                let candidate = zone.to_ambiguous_timestamp(date.to_datetime(time));
                if !matches!(candidate.offset(), AmbiguousOffset::Gap { .. })
                    && let Ok(at) = candidate.earlier()
                    && at > after
                {
                    return Some(at);
                }
            }
        }
        None
    }

    fn has(&self, date: Date) -> bool {
        let day = match self.counts_from_month_end {
            true => date.days_in_month() + 1 - date.day(),
            false => date.day(),
        };
        self.months.contains(&date.month().into())
            && self.days.contains(&day.into())
            && self.weekdays.contains(&date.weekday().to_monday_zero_offset().into())
            && self.years.contains(&date.year())
    }

    fn times_from(&self, from: Time) -> impl Iterator<Item = Time> {
        let time = |parts: [&i16; 3]| {
            let [hour, minute, second] = parts.map(|part| i8::try_from(*part).ok());
            Time::new(hour?, minute?, second?, 0).ok()
        };
        let hours = self.hours.iter().filter(move |hour| **hour >= from.hour().into());
        let minutes = hours.flat_map(|hour| self.minutes.iter().map(move |minute| (hour, minute)));
        let times = minutes.flat_map(move |(hour, minute)| {
            self.seconds.iter().filter_map(move |second| time([hour, minute, second]))
        });
        times.filter(move |time| *time >= from)
    }
}

impl CalendarError {
    fn new(text: &str, expected: &'static str) -> Self {
        Self { text: text.to_owned(), expected }
    }
}

/// Parses `*`, or a list of `5`, `5/10`, `5..20` and `5..20/3`.
fn values(text: &str, allowed: RangeInclusive<i16>) -> Option<Vec<i16>> {
    if text == "*" {
        return Some(allowed.collect());
    }
    let number = |text: &str| {
        let number = match text.parse::<u16>().ok()?.cast_signed() {
            short @ 0..70 if allowed == YEARS => 2000 + short,
            short @ 70..100 if allowed == YEARS => 1900 + short,
            number => number,
        };
        allowed.contains(&number).then_some(number)
    };

    let mut all = Vec::new();
    for item in text.split(',') {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (range, Some(step.parse().ok().filter(|step| *step > 0)?)),
            None => (item, None),
        };
        let range = match range.split_once("..") {
            Some((first, last)) => number(first)?..=number(last)?,
            None if step.is_some() => number(range)?..=*allowed.end(),
            None => number(range)?..=number(range)?,
        };
        if range.is_empty() {
            return None;
        }
        all.extend(range.step_by(step.unwrap_or(1)));
    }
    all.sort_unstable();
    all.dedup();
    Some(all)
}

/// Parses the days after a `~`. A repetition runs towards the end of the month, so `7/1` is its last week.
fn days_from_end(text: &str) -> Option<Vec<i16>> {
    let mut all = Vec::new();
    for item in text.split(',') {
        match item.split_once('/').filter(|_| !item.contains("..")) {
            Some((first, step)) => {
                let step = step.parse().ok().filter(|step| *step > 0)?;
                all.extend((1..=*values(first, 1..=31)?.first()?).rev().step_by(step));
            }
            None => all.extend(values(item, 1..=31)?),
        }
    }
    Some(all)
}

fn parse_weekdays(text: &str) -> Option<Vec<i16>> {
    let number = |name: &str| {
        let is_named = |day: &str| {
            day.eq_ignore_ascii_case(name)
                || day.get(..3).is_some_and(|short| short.eq_ignore_ascii_case(name))
        };
        (0_i16..).zip(WEEKDAYS).find(|(_, day)| is_named(day)).map(|(number, _)| number)
    };

    let mut all = Vec::new();
    for item in text.strip_suffix(',').unwrap_or(text).split(',') {
        // Old unit files have `Mon-Fri`.
        let ends = item.split_once("..").or_else(|| item.split_once('-'));
        let (first, last) = ends.unwrap_or((item, item));
        let range = number(first)?..=number(last)?;
        if range.is_empty() {
            return None;
        }
        all.extend(range);
    }
    Some(all)
}

/// Removes each single dot with the digits after it.
fn without_fractions(seconds: &str) -> String {
    let whole = |part: &str| {
        let mut pieces = part.split('.');
        let first = pieces.next().unwrap_or_default();
        let rest = pieces.map(|piece| piece.trim_start_matches(|next: char| next.is_ascii_digit()));
        std::iter::once(first).chain(rest).collect::<String>()
    };
    seconds.split("..").map(whole).collect::<Vec<_>>().join("..")
}

const YEARS: RangeInclusive<i16> = 1970..=2199;
const WEEKDAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const SHORTHANDS: [(&str, &str); 10] = [
    ("minutely", "*:*"),
    ("hourly", "*:0"),
    ("daily", "0:0"),
    ("weekly", "Mon"),
    ("monthly", "*-1"),
    ("quarterly", "1/3-1"),
    ("semiannually", "1,7-1"),
    ("semi-annually", "1,7-1"),
    ("yearly", "1-1"),
    ("annually", "1-1"),
];

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn next(event: &str, after: &str) -> Option<String> {
        let after = format!("{after}Z").parse().unwrap();
        let zone = TimeZone::get("Europe/Berlin").unwrap();
        let next = CalendarEvent::parse(event).unwrap().next_after(after, &zone)?;
        Some(next.strftime("%Y-%m-%dT%H:%M:%S").to_string())
    }

    /// The times are in UTC, and are those of `TZ=Europe/Berlin systemd-analyze calendar`.
    #[test]
    fn an_event_is_due_when_systemd_runs_it() {
        for (event, after, wanted) in [
            ("daily", "2027-01-04T12:00:00", "2027-01-04T23:00:00"),
            ("weekly", "2027-01-04T12:00:00", "2027-01-10T23:00:00"),
            ("quarterly", "2027-01-04T12:00:00", "2027-03-31T22:00:00"),
            ("*:0/15", "2027-01-04T12:00:00", "2027-01-04T12:15:00"),
            ("Mon..Fri 02:30", "2027-01-08T12:00:00", "2027-01-11T01:30:00"),
            ("Sat,sunday *-*-* 8,20:05:40", "2027-01-04T12:00:00", "2027-01-09T07:05:40"),
            ("Wed, 17:48", "2027-01-04T12:00:00", "2027-01-06T16:48:00"),
            ("Mon *-*-01..07 4:00", "2027-01-04T12:00:00", "2027-02-01T03:00:00"),
            ("*-02~03", "2027-01-04T12:00:00", "2027-02-25T23:00:00"),
            ("Mon *-05~07/1", "2027-01-04T12:00:00", "2027-05-30T22:00:00"),
            ("28-1/2-1 6..18/6:00", "2027-01-04T12:00:00", "2028-01-01T05:00:00"),
            ("05:40:23.42", "2027-01-04T12:00:00", "2027-01-05T04:40:23"),
            ("02:30", "2027-03-27T12:00:00", "2027-03-29T00:30:00"),
            ("02:30", "2027-10-30T12:00:00", "2027-10-31T00:30:00"),
            ("02:30", "2027-10-31T00:31:00", "2027-11-01T01:30:00"),
            ("0/2:23", "2027-10-31T00:24:00", "2027-10-31T03:23:00"),
        ] {
            assert_eq!(next(event, after).as_deref(), Some(wanted), "{event} after {after}");
        }
        assert_eq!(next("*-02-30", "2027-01-04T12:00:00"), None);
        assert_eq!(next("2020-*-*", "2027-01-04T12:00:00"), None);
    }

    #[test]
    fn an_error_names_the_part_that_is_wrong() {
        for (event, wanted) in [
            ("Fri..Mon 10:00", "`Fri..Mon` is not a list of days such as Mon..Fri"),
            ("*-13-01", "`*-13-01` is not a date such as *-*-01"),
            ("24:00", "`24:00` is not a time such as 02:30"),
            ("*:0/0", "`*:0/0` is not a time such as 02:30"),
            ("10:00 11:00", "`11:00` is not a time zone"),
        ] {
            assert_eq!(CalendarEvent::parse(event).unwrap_err().to_string(), wanted);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_text_is_refused_or_is_due_later(
            text in "((Mon|é|sun)(\\.\\.Fri|,)? )?(([*0-9]{1,2}([/,]|\\.\\.)?[0-9]?[-~]){1,2}[*0-9]{1,2}(/[0-9])? )?[*0-9][/,.]?[0-9]?:[*0-9]{1,2}(:[0-9./]{1,5})?"
        ) {
            let after = Timestamp::from_second(1_800_000_000).unwrap();
            if let Ok(event) = CalendarEvent::parse(&text) {
                prop_assert!(event.next_after(after, &TimeZone::UTC).is_none_or(|at| at > after));
            }
        }
    }
}
