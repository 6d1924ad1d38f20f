//! Finds out the zone of a writer whose timestamps have none, such as a container that writes UTC on a host that does
//! not. The evidence is a line that is known to be new, and whose timestamp is off by just a zone's offset.

use super::LineClock;
use super::parse::{CivilTime, NS_PER_SECOND, ParsedTime, parse_value};
use crate::header::LineHeader;
use crate::{PipelineConfig, ReadTimes};

/// The zone in which a timestamp is the time of its writing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WriterZone {
    Host,
    Other {
        offset_s: i32,
    },
    /// The line is not new, or its clock is wrong.
    Unknown,
}

/// Weighs the evidence for the zone of one file or syslog sender.
#[derive(Clone, Copy, Debug, Default)]
pub struct SenderClock {
    /// A relay may be emptying its queue until then, and some of those messages are just an hour old.
    replays_until_ns: i64,
    has_seen_lines: bool,
    /// The last offset that a line suggested, other than UTC.
    suspected_s: Option<i32>,
}

impl WriterZone {
    /// Judges by the last timestamp in the end of a file. Returns `None` if there is none that needs a zone.
    #[must_use]
    pub fn of_file_end(config: &PipelineConfig, end: &[u8], modified_ns: i64) -> Option<Self> {
        let mut lines = end.rsplit(|&byte| byte == b'\n').take(SEARCHED_LINES_MAX);
        let times = ReadTimes { now_ns: modified_ns, modified_ns, is_live: false };
        Self::of(
            config,
            lines.find_map(|line| LineHeader::likeliest_time(config, line, times))?,
            modified_ns,
        )
    }

    pub(crate) fn of(config: &PipelineConfig, time: ParsedTime, written_ns: i64) -> Option<Self> {
        let (ParsedTime::Civil(civil @ CivilTime { offset_s: None, .. }), true) =
            (time, config.detects_zone)
        else {
            return None;
        };
        let times = ReadTimes { now_ns: written_ns, modified_ns: written_ns, is_live: true };
        let ahead_s = |civil| {
            Some(
                LineClock::default().civil_seconds(&civil, &config.zone, times)?
                    - written_ns / NS_PER_SECOND,
            )
        };
        if ahead_s(civil)?.abs() <= DRIFT_S_MAX {
            return Some(Self::Host);
        }

        let ahead_s = ahead_s(CivilTime { offset_s: Some(0), ..civil })?;
        let mut offsets_s = (-11..=14)
            .map(|hours| hours * 60)
            .chain(ODD_OFFSET_MINUTES)
            .map(|minutes| minutes * 60);
        let offset_s =
            offsets_s.find(|&offset_s| (ahead_s - i64::from(offset_s)).abs() <= DRIFT_S_MAX);
        Some(offset_s.map_or(Self::Unknown, |offset_s| Self::Other { offset_s }))
    }
}

impl SenderClock {
    /// Returns the offset that a new line suggests, unless that line may just be late by as much.
    pub fn confirm(&mut self, zone: WriterZone, now_ns: i64) -> Option<i32> {
        let is_first = !std::mem::replace(&mut self.has_seen_lines, true);
        match zone {
            WriterZone::Other { offset_s } if now_ns >= self.replays_until_ns => {
                (offset_s == 0 || self.suspected_s.replace(offset_s) == Some(offset_s) || is_first)
                    .then_some(offset_s)
            }
            WriterZone::Unknown => {
                self.replays_until_ns = now_ns + REPLAY_PAUSE_NS;
                None
            }
            _ => None,
        }
    }

    /// Returns the instant of a timestamp in a message that has just arrived, unless it is malformed or implausible.
    pub fn parse(&mut self, config: &PipelineConfig, text: &[u8], now_ns: i64) -> Option<i64> {
        let mut time = parse_value(text)?;
        if let Some(offset_s) =
            WriterZone::of(config, time, now_ns).and_then(|zone| self.confirm(zone, now_ns))
        {
            time = time.in_zone(offset_s);
        }
        let times = ReadTimes { now_ns, modified_ns: now_ns, is_live: true };
        let stamp = LineClock::default().stamp(Some(time), &config.zone, times);
        (!stamp.is_restamped).then_some(stamp.time_ns)
    }
}

impl ParsedTime {
    /// Gives it this offset if it has none.
    pub(crate) fn in_zone(mut self, offset_s: i32) -> Self {
        if let Self::Civil(civil) = &mut self {
            civil.offset_s.get_or_insert(offset_s);
        }
        self
    }
}

/// How far a writer's clock may be off, or its buffer behind.
const DRIFT_S_MAX: i64 = 90;
const ODD_OFFSET_MINUTES: [i32; 9] = [-210, -150, 210, 270, 330, 345, 390, 570, 630];
const REPLAY_PAUSE_NS: i64 = 5 * NS_PER_SECOND;
const SEARCHED_LINES_MAX: usize = 8;
