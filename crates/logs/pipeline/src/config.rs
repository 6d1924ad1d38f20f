//! The settings of a source, checked and compiled.

use jiff::tz::{Offset, TimeZone};
use regex_lite::Regex;

/// A source's settings as the operator wrote them. `None` and `auto` mean detection.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PipelineOptions {
    /// The zone of timestamps without one: an IANA name, `UTC` or `+02:00`. The default is the host's.
    pub zone: Option<String>,
    /// `off`, or a regular expression whose first group (or whole match) is the timestamp.
    pub timestamp_pattern: Option<String>,
    /// The timestamp's `strptime` format. Without a pattern, it applies to the start of the line.
    pub timestamp_format: Option<String>,
    /// `off`, or a regular expression whose first group (or whole match) is the level.
    pub level_pattern: Option<String>,
    /// `off`, or a regular expression that matches the first line of each record.
    pub multiline: Option<String>,
    /// `plain`, `cri` or `docker`. Each also turns off the detection of binary files.
    pub format: Option<String>,
}

/// Checked settings, shared by all files of a source.
#[derive(Debug)]
pub struct PipelineConfig {
    pub(crate) zone: TimeZone,
    /// No zone is configured, so `zone` is only the first guess.
    pub(crate) detects_zone: bool,
    pub(crate) timestamp: Detection,
    pub(crate) timestamp_format: Option<String>,
    pub(crate) level: Detection,
    pub(crate) multiline: Detection,
    pub(crate) format: FileFormat,
}

/// Why settings are invalid.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum PipelineError {
    /// The zone is not in the host's database.
    #[error(
        "unknown time zone {0:?}; use a name such as Europe/Berlin (this needs the tzdata package), UTC, or an offset such as +02:00"
    )]
    Zone(String),
    /// A regular expression does not compile.
    #[error("invalid {subject} pattern {pattern:?}: {reason}")]
    Pattern {
        /// What it was to find.
        subject: &'static str,
        /// The expression.
        pattern: String,
        /// What is wrong with it.
        reason: String,
    },
    /// A `strptime` format cannot give a date and a time.
    #[error(
        "invalid timestamp format {0:?}; it needs a month, a day and a time, as in \"%d.%m.%Y %H:%M:%S\", and cannot have %Z"
    )]
    TimestampFormat(String),
    /// The file format is unknown.
    #[error("unknown log format {0:?}; use auto, plain, cri or docker")]
    Format(String),
}

/// How one property of a line is found.
#[derive(Debug)]
pub(crate) enum Detection {
    Auto,
    Off,
    Pattern(Regex),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileFormat {
    Auto,
    Plain,
    Cri,
    Docker,
}

impl PipelineConfig {
    /// Checks the settings, and looks the zone up in the host's database.
    ///
    /// # Errors
    /// A setting is invalid.
    pub fn new(options: &PipelineOptions) -> Result<Self, PipelineError> {
        let format = match options.format.as_deref() {
            None | Some("auto") => FileFormat::Auto,
            Some("plain") => FileFormat::Plain,
            Some("cri") => FileFormat::Cri,
            Some("docker") => FileFormat::Docker,
            Some(other) => return Err(PipelineError::Format(other.to_owned())),
        };
        if let Some(format) = &options.timestamp_format
            && !crate::timestamp::is_usable_format(format)
        {
            return Err(PipelineError::TimestampFormat(format.clone()));
        }

        // This pattern says that the file is a slow query log. Applied as it is, it would attach each `# Time:` line
        // to the query before it.
        let multiline = options.multiline.as_deref().filter(|pattern| *pattern != "^# User@Host");

        Ok(Self {
            zone: parse_zone(options.zone.as_deref())?,
            detects_zone: matches!(options.zone.as_deref(), None | Some("auto")),
            timestamp: Detection::parse("timestamp", options.timestamp_pattern.as_deref())?,
            timestamp_format: options.timestamp_format.clone(),
            level: Detection::parse("level", options.level_pattern.as_deref())?,
            multiline: Detection::parse("multi-line", multiline)?,
            format,
        })
    }

    pub(crate) fn detects_timestamps(&self) -> bool {
        matches!(self.timestamp, Detection::Auto) && self.timestamp_format.is_none()
    }
}

impl Detection {
    fn parse(subject: &'static str, text: Option<&str>) -> Result<Self, PipelineError> {
        // As a pattern, `multiline = false` would match no line, and so join them all.
        match text {
            None | Some("auto" | "true" | "on") => Ok(Self::Auto),
            Some("off" | "false" | "none") => Ok(Self::Off),
            Some(pattern) => Regex::new(pattern).map(Self::Pattern).map_err(|error| {
                let reason = error.to_string();
                PipelineError::Pattern { subject, pattern: pattern.to_owned(), reason }
            }),
        }
    }
}

/// Returns the part of a line that patterns see: its beginning, as far as that is valid UTF-8.
pub(crate) fn searchable(line: &[u8]) -> &str {
    let beginning = line.get(..PATTERN_BYTES_MAX).unwrap_or(line);
    beginning.utf8_chunks().next().map_or("", |chunk| chunk.valid())
}

/// Returns the first group that took part in the match, or else the whole match.
pub(crate) fn capture<'a>(pattern: &Regex, line: &'a [u8]) -> Option<&'a str> {
    let groups = pattern.captures(searchable(line))?;
    Some(groups.iter().skip(1).flatten().next().or_else(|| groups.get(0))?.as_str())
}

fn parse_zone(name: Option<&str>) -> Result<TimeZone, PipelineError> {
    match name {
        None | Some("auto" | "local") => Ok(TimeZone::try_system().unwrap_or(TimeZone::UTC)),
        Some("UTC" | "utc" | "Z") => Ok(TimeZone::UTC),
        Some(name) => crate::timestamp::parse_offset(name.as_bytes())
            .and_then(|seconds| Offset::from_seconds(seconds).ok())
            .map(TimeZone::fixed)
            .or_else(|| TimeZone::get(name).ok())
            .ok_or_else(|| PipelineError::Zone(name.to_owned())),
    }
}

/// regex-lite takes tens of nanoseconds a byte, so a pattern must not search all of a long line.
const PATTERN_BYTES_MAX: usize = 4096;
