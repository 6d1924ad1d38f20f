//! How a retention rule tests the level of a line, which is how a query's filter on `detected_level` does.
//!
//! The level is the stream's label of that name, or else the line's metadata, or else the one that was parsed from the
//! line. Metadata may be any text. If it is another spelling of a known level, either spelling selects the line, and
//! either excludes it.

use crate::config::{CompiledConfig, cutoff_ns};
use crate::demoted::has_demoted;
use crate::stream::LogStream;
use std::sync::Arc;
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp};
use strobe_wire::logs::{LogEntry, LogLevel, LogMetadata};

/// What a line itself says of its level, and of its demoted labels.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LineLevel<'a> {
    pub(crate) parsed: LogLevel,
    /// Its metadata `detected_level`.
    pub(crate) given: Option<&'a str>,
    pub(crate) metadata: LogMetadata<'a>,
}

/// One matcher of a rule, on the level.
#[derive(Debug)]
pub(crate) struct LevelTest {
    matcher: CompiledMatcher,
    is_negated: bool,
}

/// The oldest timestamps that have not expired, in a stream whose lines differ in their retention.
#[derive(Debug)]
pub(crate) struct LevelCutoffs {
    /// No line from this time on has expired.
    pub(crate) latest_ns: i64,
    /// In the order of [`LogLevel::ALL`], for the lines without a level in their metadata.
    by_level_ns: [i64; LogLevel::ALL.len()],
    config: Arc<CompiledConfig>,
    stream: Arc<LogStream>,
    now_ns: i64,
}

impl<'a> LineLevel<'a> {
    pub(crate) fn of(entry: &LogEntry<'a>) -> Self {
        let mut fields = entry.metadata.fields();
        let field = fields.find(|field| field.name == LEVEL_LABEL && !field.value.is_empty());
        let given = field.map(|field| field.value).filter(|given| *given != entry.level.name());
        Self { parsed: entry.level, given, metadata: entry.metadata }
    }

    pub(crate) fn parsed(parsed: LogLevel) -> Self {
        Self { parsed, given: None, metadata: LogMetadata(&[]) }
    }
}

impl LevelTest {
    pub(crate) fn new(matcher: &LabelMatcher) -> Result<Self, crate::LogStoreError> {
        let is_negated = matches!(matcher.op, MatchOp::NotEqual | MatchOp::NotRegex);
        Ok(Self { matcher: CompiledMatcher::new(matcher)?, is_negated })
    }

    pub(crate) fn passes(&self, stream: &LogStream, level: LineLevel<'_>) -> bool {
        let of_stream = stream.label(LEVEL_LABEL);
        if !of_stream.is_empty() {
            return self.matcher.matches(of_stream);
        }
        let Some(given) = level.given.filter(|_| self.matcher.name == LEVEL_LABEL) else {
            return self.matcher.matches(level.parsed.name());
        };
        let mut spellings = usual_level(given).into_iter().chain([given]);
        if self.is_negated {
            spellings.all(|spelling| self.matcher.matches(spelling))
        } else {
            spellings.any(|spelling| self.matcher.matches(spelling))
        }
    }

    /// Returns the values that it names, unless it is a real pattern.
    pub(crate) fn named_values(&self) -> Vec<&str> {
        self.matcher.listed_values().unwrap_or_default()
    }
}

impl LevelCutoffs {
    pub(crate) fn new(config: &Arc<CompiledConfig>, stream: &Arc<LogStream>, now_ns: i64) -> Self {
        let of_level = |level| config.line_retention_ns(stream, LineLevel::parsed(level));
        Self {
            latest_ns: cutoff_ns(now_ns, config.least_retention_ns(stream)),
            by_level_ns: LogLevel::ALL.map(|level| cutoff_ns(now_ns, of_level(level))),
            config: Arc::clone(config),
            stream: Arc::clone(stream),
            now_ns,
        }
    }

    pub(crate) fn has_expired(&self, entry: &LogEntry<'_>) -> bool {
        if entry.time_ns >= self.latest_ns {
            return false;
        }
        let level = LineLevel::of(entry);
        let oldest_ns = if level.given.is_none() && !has_demoted(&self.stream.labels) {
            self.by_level_ns[entry.level as usize]
        } else {
            cutoff_ns(self.now_ns, self.config.line_retention_ns(&self.stream, level))
        };
        entry.time_ns < oldest_ns
    }
}

/// Returns how queries show a level that a sender has given as metadata, if it is a known one.
#[must_use]
pub fn usual_level(given: &str) -> Option<&'static str> {
    let is_spelling = |spelling: &&str| spelling.eq_ignore_ascii_case(given);
    LEVEL_SPELLINGS.iter().find(|spellings| spellings.iter().any(is_spelling))?.first().copied()
}

/// The name by which a retention rule tests the level of a line.
pub const LEVEL_LABEL: &str = "detected_level";
/// Like [`LEVEL_LABEL`], but it disregards metadata. Rules of version 0.1.2 are held under it after an upgrade.
pub const PARSED_LEVEL_LABEL: &str = "__parsed_level__";
/// The usual one is first. They are Loki's.
const LEVEL_SPELLINGS: [&[&str]; 7] = [
    &["trace", "trc"],
    &["debug", "dbg"],
    &["info", "inf", "information"],
    &["warn", "wrn", "warning"],
    &["error", "err"],
    &["critical"],
    &["fatal"],
];
