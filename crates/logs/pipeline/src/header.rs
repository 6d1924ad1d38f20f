//! Finds a line's own timestamp and level, in one pass where it can.

use crate::config::{Detection, PipelineConfig, capture};
use crate::entry::ReadTimes;
use crate::fields::{RawField, json_fields, logfmt_fields};
use crate::level::{FieldLevel, level_in_text, parse_level, redis_level};
use crate::timestamp::{self, KeyedTime, LineClock, ParsedTime, TimeFit, TimeKey, UsualTimeKey};
use strobe_wire::logs::LogLevel;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LineHeader {
    pub(crate) time: Option<ParsedTime>,
    /// Set if `time` is that of the line's first field with a time. A later one may be the logger's.
    time_key: Option<TimeKey>,
    pub(crate) level: LogLevel,
}

impl LineHeader {
    pub(crate) fn read(config: &PipelineConfig, line: &[u8]) -> Self {
        let detected = Self::detect(line);
        let time = match (&config.timestamp, config.timestamp_format.as_deref()) {
            (Detection::Off, _) => None,
            (Detection::Auto, None) => detected.time,
            (Detection::Auto, Some(format)) => timestamp::parse_with_format(format, line),
            (Detection::Pattern(pattern), format) => {
                capture(pattern, line).and_then(|text| match format {
                    Some(format) => timestamp::parse_with_format(format, text.as_bytes()),
                    None => timestamp::parse_value(text.as_bytes()),
                })
            }
        };
        let level = match &config.level {
            Detection::Off => LogLevel::Unknown,
            Detection::Auto => detected.level,
            Detection::Pattern(pattern) => {
                capture(pattern, line).map(parse_level).unwrap_or_default()
            }
        };
        let is_detected =
            matches!(config.timestamp, Detection::Auto) && config.timestamp_format.is_none();
        Self { time, time_key: detected.time_key.filter(|_| is_detected), level }
    }

    /// Returns the logger's time in a line, without knowledge of its source.
    pub(crate) fn likeliest_time(
        config: &PipelineConfig,
        line: &[u8],
        times: ReadTimes,
    ) -> Option<ParsedTime> {
        let fit_of = |time| LineClock::default().fit_of(time, &config.zone, times);
        Self::read(config, line).chosen_time(
            line,
            &mut UsualTimeKey::default(),
            times.is_live,
            fit_of,
        )
    }

    /// Returns the logger's time in the line that this was read from.
    pub(crate) fn chosen_time(
        &self,
        line: &[u8],
        usual: &mut UsualTimeKey,
        is_live: bool,
        fit_of: impl Fn(ParsedTime) -> TimeFit,
    ) -> Option<ParsedTime> {
        let time = self.time?;
        Some(
            self.time_key
                .map_or(time, |key| usual.choose(line, KeyedTime { key, time }, is_live, fit_of)),
        )
    }

    pub(crate) fn detect(line: &[u8]) -> Self {
        if line.starts_with(b"{") {
            return Self::from_fields(&mut json_fields(line), line);
        }
        if let Some(found) = timestamp::find_leading(line) {
            // The date is the longest part of most headers, and there is no need to look for a level in it.
            let unread = if found.is_first { found.rest } else { line };
            let level = redis_level(line, found.rest).unwrap_or_else(|| level_in_text(unread));
            return Self { time: Some(found.time), time_key: None, level };
        }

        let mut header = Self::from_fields(&mut logfmt_fields(line), line);
        if header.level == LogLevel::Unknown {
            header.level = level_in_text(line);
        }
        header
    }

    fn from_fields(fields: &mut dyn Iterator<Item = RawField<'_>>, line: &[u8]) -> Self {
        let mut found = None;
        let mut level = FieldLevel::default();
        for field in fields {
            found = found.or_else(|| timestamp::field_time(&field, line));
            level.read(&field, line);
            if found.is_some() && level.is_final {
                break;
            }
        }
        let time = found.map(|found| found.time);
        Self { time, time_key: found.map(|found| found.key), level: level.level }
    }
}

/// Returns the level that a line states, in JSON, in logfmt or in its header.
#[must_use]
pub fn detect_level(text: &[u8]) -> LogLevel {
    let first_line = memchr::memchr(b'\n', text).and_then(|end| text.get(..end));
    LineHeader::detect(first_line.filter(|_| !text.starts_with(b"{")).unwrap_or(text)).level
}
