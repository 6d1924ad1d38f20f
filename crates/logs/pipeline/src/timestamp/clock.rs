//! Gives each line of a file an instant.
//!
//! A line's own timestamp is completed with the source's zone and the nearest year. A line without one gets the time of
//! the line before it in a backlog, so that it keeps its place, and the read time when it is live.

use super::keys::{FitClass, TimeFit};
use super::parse::{CivilTime, NS_PER_SECOND, ParsedTime, parse_value};
use crate::entry::ReadTimes;
use crate::entry::UnwatchedWrites;
use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use std::ops::Range;
use strobe_wire::logs::varint;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct LineClock {
    /// The time of the previous line; 0 before the first.
    last_ns: i64,
    /// When the last line with a timestamp was read; 0 if the file has had none.
    timestamp_read_ns: i64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LineStamp {
    pub(crate) time_ns: i64,
    pub(crate) is_restamped: bool,
}

enum Resolution {
    Plausible(i64),
    Implausible,
    NoTime,
}

impl LineClock {
    pub(crate) fn stamp(
        &mut self,
        own: Option<ParsedTime>,
        zone: &TimeZone,
        times: ReadTimes,
    ) -> LineStamp {
        let resolution = own.map_or(Resolution::NoTime, |own| self.resolve(own, zone, times));
        if let Resolution::Plausible(time_ns) = resolution {
            *self = Self { last_ns: time_ns, timestamp_read_ns: times.now_ns };
            return LineStamp { time_ns, is_restamped: false };
        }

        // Lines that are read together stay together even when they are live: timestamps are often whole seconds, and
        // the read time would sort this line after the next.
        let follows_timestamp = match self.timestamp_read_ns {
            0 => false,
            read_ns => !times.is_live || read_ns == times.now_ns,
        };
        if !follows_timestamp {
            self.last_ns = times.written_ns().max(self.last_ns.min(times.now_ns));
        }
        LineStamp {
            time_ns: self.last_ns,
            is_restamped: matches!(resolution, Resolution::Implausible),
        }
    }

    /// Stamps a line that was added to a known file. If it claims to be old, it may be part of a copy in progress. But
    /// among recent lines, or in a small write, it has a wrong clock or merely quotes a date, and must not expire.
    pub(crate) fn stamp_appended(
        &mut self,
        own: Option<ParsedTime>,
        zone: &TimeZone,
        times: ReadTimes,
        appended_bytes: u64,
    ) -> LineStamp {
        let before = *self;
        let stamp = self.stamp(own, zone, times);
        let known_ns = if times.is_live && appended_bytes < COPIED_BYTES_MIN {
            times.now_ns
        } else {
            before.last_ns
        };
        if own.is_none() || known_ns.saturating_sub(stamp.time_ns) < LATE_NS_MAX {
            return stamp;
        }
        *self = before;
        LineStamp { is_restamped: true, ..self.stamp(None, zone, times) }
    }

    /// Judges one of several times in a line.
    pub(crate) fn fit_of(&self, own: ParsedTime, zone: &TimeZone, times: ReadTimes) -> TimeFit {
        let Resolution::Plausible(time_ns) = self.resolve(own, zone, times) else {
            return TimeFit { class: FitClass::Impossible, distance_ns: u64::MAX };
        };
        let distance_ns = time_ns.abs_diff(times.written_ns());
        let is_present =
            times.is_live && distance_ns < (DISORDER_S_MAX * NS_PER_SECOND).unsigned_abs();
        TimeFit {
            class: if is_present { FitClass::Present } else { FitClass::Possible },
            distance_ns,
        }
    }

    /// Returns whether the last timestamp was read before `since_ns`.
    pub(crate) fn is_from_before(&self, since_ns: i64) -> bool {
        (1..since_ns).contains(&self.timestamp_read_ns)
    }

    pub(crate) fn forget_timestamp(&mut self) {
        self.timestamp_read_ns = 0;
    }

    /// Estimates when the line at these offsets was written, if the file has no timestamps: the lines that nobody
    /// watched are spread evenly over that time. With one time for all, a rate limit would take them for a flood.
    pub(crate) fn estimate(
        &mut self,
        line: &Range<u64>,
        unwatched: UnwatchedWrites,
        times: ReadTimes,
    ) -> Option<LineStamp> {
        let left_bytes = unwatched
            .end_offset
            .checked_sub(line.start)
            .filter(|&left| left > 0 && self.timestamp_read_ns == 0)?;
        let until_ns = ReadTimes { is_live: false, ..times }.written_ns();
        let since_ns = self.last_ns.min(times.now_ns).max(unwatched.since_ns.min(until_ns));

        let byte_ns =
            (until_ns.saturating_sub(since_ns) / left_bytes.cast_signed()).clamp(0, BYTE_NS_MAX);
        let later_bytes = unwatched.end_offset.saturating_sub(line.end).cast_signed();
        self.last_ns = (until_ns - later_bytes * byte_ns).max(since_ns);
        Some(LineStamp { time_ns: self.last_ns, is_restamped: false })
    }

    /// Starts from a timestamp that lies ahead in the file. Returns whether it is plausible.
    pub(crate) fn try_set(&mut self, own: ParsedTime, zone: &TimeZone, times: ReadTimes) -> bool {
        let Resolution::Plausible(last_ns) = self.resolve(own, zone, times) else { return false };
        *self = Self { last_ns, timestamp_read_ns: times.now_ns };
        true
    }

    pub(crate) fn is_set(&self) -> bool {
        self.last_ns != 0
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_signed(out, self.last_ns);
        varint::put_signed(out, self.timestamp_read_ns);
    }

    pub(crate) fn decode(input: &mut &[u8]) -> Option<Self> {
        Some(Self {
            last_ns: varint::take_signed(input)?,
            timestamp_read_ns: varint::take_signed(input)?,
        })
    }

    fn resolve(&self, own: ParsedTime, zone: &TimeZone, times: ReadTimes) -> Resolution {
        let latest_ns = times.now_ns.saturating_add(AHEAD_S_MAX * NS_PER_SECOND);
        let time_ns = match own {
            ParsedTime::EpochNs(time_ns) => time_ns,
            ParsedTime::PossibleEpochNs(time_ns) => {
                let earliest_ns = times.written_ns().saturating_sub(366 * DAY_S * NS_PER_SECOND);
                if !(earliest_ns..=latest_ns).contains(&time_ns) {
                    return Resolution::NoTime;
                }
                time_ns
            }
            ParsedTime::Civil(civil) => match self.civil_seconds(&civil, zone, times) {
                Some(seconds) => {
                    seconds.saturating_mul(NS_PER_SECOND).saturating_add(civil.nanosecond.into())
                }
                None => return Resolution::Implausible,
            },
        };
        if (YEAR_2000_S * NS_PER_SECOND..=latest_ns).contains(&time_ns) {
            Resolution::Plausible(time_ns)
        } else {
            Resolution::Implausible
        }
    }

    pub(super) fn civil_seconds(
        &self,
        civil: &CivilTime,
        zone: &TimeZone,
        times: ReadTimes,
    ) -> Option<i64> {
        let written_s = times.written_ns() / NS_PER_SECOND;
        let date = match civil.year {
            Some(year) => Date::new(year, civil.month, civil.day).ok()?,
            None => nearest_date(civil, written_s)?,
        };
        let local_s = date.duration_since(EPOCH).as_secs() + i64::from(civil.second_of_day);
        if let Some(offset_s) = civil.offset_s {
            return Some(local_s - i64::from(offset_s));
        }

        let part = |unit: i32| i8::try_from(civil.second_of_day / unit % 60).ok();
        let clock = Time::new(part(3600)?, part(60)?, part(1)?, 0).ok()?;
        let instant = |offset: Offset| local_s - i64::from(offset.seconds());
        Some(match zone.to_ambiguous_timestamp(date.to_datetime(clock)).offset() {
            AmbiguousOffset::Unambiguous { offset }
            | AmbiguousOffset::Gap { before: offset, .. } => instant(offset),
            // The hour at the end of daylight saving time comes twice. In a backlog, the second time begins where
            // the timestamps jump back.
            AmbiguousOffset::Fold { before, after } => {
                let is_second = if times.is_live {
                    written_s.abs_diff(instant(after)) < written_s.abs_diff(instant(before))
                } else {
                    let last_s = self.last_ns / NS_PER_SECOND;
                    let has_changed = last_s > instant(before) - DAY_S
                        && zone.to_offset(Timestamp::from_second(last_s).ok()?) == after;
                    has_changed || instant(before) < last_s - DISORDER_S_MAX
                };
                instant(if is_second { after } else { before })
            }
        })
    }
}

/// Returns the instant of a timestamp that needs no context, to the second: one with a year and a zone, or a count since the epoch.
#[must_use]
pub fn absolute_time_ns(text: &[u8]) -> Option<i64> {
    match parse_value(text)? {
        ParsedTime::EpochNs(time_ns) | ParsedTime::PossibleEpochNs(time_ns) => Some(time_ns),
        ParsedTime::Civil(civil) => {
            let date = Date::new(civil.year?, civil.month, civil.day).ok()?;
            let of_day_s = i64::from(civil.second_of_day) - i64::from(civil.offset_s?);
            (date.duration_since(EPOCH).as_secs() + of_day_s).checked_mul(NS_PER_SECOND)
        }
    }
}

/// A file cannot hold lines from long after it was written, so the nearest year is sought mostly in the past.
fn nearest_date(civil: &CivilTime, written_s: i64) -> Option<Date> {
    let latest =
        Offset::UTC.to_datetime(Timestamp::from_second(written_s + 31 * DAY_S).ok()?).date();
    // February 29 can be 8 years back.
    (0..=8)
        .filter_map(|back| Date::new(latest.year() - back, civil.month, civil.day).ok())
        .find(|&date| date <= latest)
}

const EPOCH: Date = Date::constant(1970, 1, 1);
const DAY_S: i64 = 86_400;
/// Earlier times come from a clock that was never set.
const YEAR_2000_S: i64 = 946_684_800;
const AHEAD_S_MAX: i64 = 600;
/// How far the threads of one program may write their lines out of order.
const DISORDER_S_MAX: i64 = 60;
/// A few lines stay near the file's modification time, which is all that is known.
const BYTE_NS_MAX: i64 = 1_000_000;

/// The default retention.
const LATE_NS_MAX: i64 = 7 * DAY_S * NS_PER_SECOND;
const COPIED_BYTES_MIN: u64 = 4096;
