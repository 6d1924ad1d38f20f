//! Finds a line's own timestamp and level, in one pass where it can.

use crate::config::{Detection, PipelineConfig, capture};
use crate::fields::{RawField, json_fields, logfmt_fields};
use crate::level::{field_level, level_in_text, parse_level, redis_level};
use crate::timestamp::{self, ParsedTime};
use strobe_wire::logs::LogLevel;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LineHeader {
    pub(crate) time: Option<ParsedTime>,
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
        Self { time, level }
    }

    pub(crate) fn detect(line: &[u8]) -> Self {
        if line.starts_with(b"{") {
            return Self::from_fields(&mut json_fields(line));
        }
        if let Some(found) = timestamp::find_leading(line) {
            // The date is the longest part of most headers, and there is no need to look for a level in it.
            let unread = if found.is_first { found.rest } else { line };
            let level = redis_level(line, found.rest).unwrap_or_else(|| level_in_text(unread));
            return Self { time: Some(found.time), level };
        }

        let mut header = Self::from_fields(&mut logfmt_fields(line));
        if header.level == LogLevel::Unknown {
            header.level = level_in_text(line);
        }
        header
    }

    fn from_fields(fields: &mut dyn Iterator<Item = RawField<'_>>) -> Self {
        let mut header = Self::default();
        for field in fields {
            if header.time.is_none() {
                header.time = timestamp::field_time(&field);
            }
            if header.level == LogLevel::Unknown {
                header.level = field_level(&field);
            }
            if header.time.is_some() && header.level != LogLevel::Unknown {
                break;
            }
        }
        header
    }
}

/// Returns the level that a line states, in JSON, in logfmt or in its header.
#[must_use]
pub fn detect_level(text: &[u8]) -> LogLevel {
    let first_line = memchr::memchr(b'\n', text).and_then(|end| text.get(..end));
    LineHeader::detect(first_line.filter(|_| !text.starts_with(b"{")).unwrap_or(text)).level
}
