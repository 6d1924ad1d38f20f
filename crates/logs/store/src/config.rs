//! The store's settings, and its fixed sizes.

use crate::block::BLOCK_RAW_BYTES;
use crate::error::LogStoreError;
use crate::stream::{LogStream, StreamSelector};
use std::sync::Arc;
use strobe_store::LabelMatcher;
use strobe_wire::logs::{LogLabel, LogLevel};

/// What the operator sets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogStoreConfig {
    /// How long entries are kept, counted from their timestamps. 0 keeps them for ever.
    pub retention_ms: i64,
    /// The size of all files, beyond which the largest services lose their oldest entries. 0 means no limit.
    pub bytes_max: u64,
    /// Commits fail while the disk has less free space than this.
    pub free_bytes_min: u64,
    /// Exceptions to `retention_ms`. The first that matches a stream applies.
    pub retention_rules: Vec<RetentionRule>,
    /// How many streams may be written within an hour.
    pub streams_max: usize,
}

/// The retention of some streams.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RetentionRule {
    /// Selects the streams, and with [`LEVEL_LABEL`] some of their lines.
    pub matchers: Vec<LabelMatcher>,
    /// It may be longer than the default. 0 keeps the entries for ever.
    pub retention_ms: i64,
}

/// A [`LogStoreConfig`] with its rules compiled.
#[derive(Debug)]
pub(crate) struct CompiledConfig {
    pub(crate) settings: LogStoreConfig,
    /// One for each retention rule.
    selectors: Vec<StreamSelector>,
    /// Earlier settings. An entry stays for as long as any of them keeps it.
    pub(crate) held: Vec<Arc<Self>>,
    /// `None` unless a rule tests the level. It differs between settings that treat some level differently.
    pub(crate) level_rules_hash: Option<u64>,
}

/// A stream's retention for each of [`LogLevel::ALL`]; `i64::MAX` if it is kept for ever.
pub(crate) type LevelRetentions = [i64; LogLevel::ALL.len()];

/// Sizes that only tests change, so that a few entries make many blocks and files.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoreSizes {
    /// The memory at which a head is frozen.
    pub(crate) head_bytes: u64,
    /// In a page of a head, or of an index.
    pub(crate) page_chunks: usize,
    pub(crate) chunk_bytes: u64,
    pub(crate) plain_block_bytes: usize,
    pub(crate) compact_block_bytes: usize,
    /// The raw size of the plain segments that make one compact segment.
    pub(crate) segment_bytes: u64,
    /// How many large segments of one tier may exist before the oldest are joined.
    pub(crate) tier_segments_max: usize,
    /// How many of a large segment's newest entries get a block of their own.
    pub(crate) newest_entries: usize,
    /// The memory for decoded entries that an ordered scan cannot deliver yet.
    pub(crate) merge_bytes: usize,
    pub(crate) tail_bytes: u64,
}

impl LogStoreConfig {
    /// Checks the patterns in the retention rules.
    ///
    /// # Errors
    /// One is invalid.
    pub fn validate(&self) -> Result<(), LogStoreError> {
        CompiledConfig::new(self.clone()).map(drop)
    }
}

impl RetentionRule {
    /// Returns whether it applies to some levels only.
    #[must_use]
    pub fn tests_level(&self) -> bool {
        self.matchers.iter().any(|matcher| matcher.name == LEVEL_LABEL)
    }
}

impl CompiledConfig {
    pub(crate) fn new(settings: LogStoreConfig) -> Result<Self, LogStoreError> {
        Self::holding(settings, Vec::new())
    }

    pub(crate) fn holding(
        settings: LogStoreConfig,
        held: Vec<Arc<Self>>,
    ) -> Result<Self, LogStoreError> {
        let rules = settings.retention_rules.iter();
        let selectors = rules.map(|rule| StreamSelector::new(&rule.matchers));

        // A set, so that the hash stays the same when settings with the same levels are held.
        let all = || held.iter().map(|it| &it.settings).chain([&settings]);
        let by_level = |it: &LogStoreConfig| {
            let rules = it.retention_rules.iter().filter(|rule| rule.tests_level());
            format!("{} {:?}", it.retention_ms, Vec::from_iter(rules))
        };
        let texts = std::collections::BTreeSet::from_iter(all().map(by_level));
        let tests_level = all().flat_map(|it| &it.retention_rules).any(RetentionRule::tests_level);
        let level_rules_hash =
            tests_level.then(|| crc32c::crc32c(String::from_iter(texts).as_bytes()).into());
        Ok(Self {
            selectors: selectors.collect::<Result<_, _>>()?,
            settings,
            held,
            level_rules_hash,
        })
    }

    /// Returns how long some of a stream's entries are kept, which is `i64::MAX` for ever.
    pub(crate) fn retention_ns(&self, stream: &LogStream) -> i64 {
        self.level_retentions_ns(stream).into_iter().fold(0, i64::max)
    }

    /// Returns how long all of them are kept.
    pub(crate) fn least_retention_ns(&self, stream: &LogStream) -> i64 {
        self.level_retentions_ns(stream).into_iter().fold(i64::MAX, i64::min)
    }

    pub(crate) fn level_retentions_ns(&self, stream: &LogStream) -> LevelRetentions {
        let longest = |level| {
            let held = self.held.iter().map(|it| it.own_retention_ns(stream, level));
            held.fold(self.own_retention_ns(stream, level), i64::max)
        };
        match self.level_rules_hash {
            Some(_) => LogLevel::ALL.map(longest),
            None => [longest(LogLevel::Unknown); _],
        }
    }

    /// Returns the index of the first rule that matches.
    pub(crate) fn rule_of(&self, stream: &LogStream, level: LogLevel) -> Option<usize> {
        self.selectors.iter().position(|selector| selector.matches_level(stream, level))
    }

    /// Returns the retention by the settings alone.
    pub(crate) fn own_retention_ns(&self, stream: &LogStream, level: LogLevel) -> i64 {
        let rule = self.rule_of(stream, level).map(|index| &self.settings.retention_rules[index]);
        to_ns(rule.map_or(self.settings.retention_ms, |rule| rule.retention_ms))
    }

    pub(crate) fn retention_of_ns(&self, labels: &[LogLabel]) -> i64 {
        if !self.has_rules() {
            return self.longest_retention_ns();
        }
        self.retention_ns(&LogStream::new(labels.to_vec()))
    }

    pub(crate) fn has_rules(&self) -> bool {
        !self.selectors.is_empty() || self.held.iter().any(|it| it.has_rules())
    }

    pub(crate) fn default_retention_ns(&self) -> i64 {
        let held = self.held.iter().map(|it| it.default_retention_ns());
        held.fold(to_ns(self.settings.retention_ms), i64::max)
    }

    pub(crate) fn shortest_retention_ns(&self) -> i64 {
        self.retentions_ns().min().unwrap_or(i64::MAX)
    }

    pub(crate) fn longest_retention_ns(&self) -> i64 {
        let held = self.held.iter().map(|it| it.longest_retention_ns());
        self.retentions_ns().chain(held).max().unwrap_or(i64::MAX)
    }

    pub(crate) fn bytes_max(&self) -> u64 {
        if self.settings.bytes_max == 0 { u64::MAX } else { self.settings.bytes_max }
    }

    pub(crate) fn retentions_ns(&self) -> impl Iterator<Item = i64> {
        let rules = self.settings.retention_rules.iter().map(|rule| rule.retention_ms);
        rules.chain([self.settings.retention_ms]).map(to_ns)
    }
}

impl StoreSizes {
    pub(crate) const DEFAULT: Self = Self {
        head_bytes: 16 << 20,
        page_chunks: 256,
        chunk_bytes: 512 << 10,
        plain_block_bytes: 512 << 10,
        compact_block_bytes: BLOCK_RAW_BYTES,
        segment_bytes: 256 << 20,
        tier_segments_max: 64,
        newest_entries: 1024,
        merge_bytes: 48 << 20,
        tail_bytes: 16 << 20,
    };
}

/// Returns the oldest timestamp that has not expired.
pub(crate) fn cutoff_ns(now_ns: i64, retention_ns: i64) -> i64 {
    if retention_ns == i64::MAX { i64::MIN } else { now_ns.saturating_sub(retention_ns) }
}

fn to_ns(retention_ms: i64) -> i64 {
    if retention_ms > 0 { retention_ms.saturating_mul(1_000_000) } else { i64::MAX }
}

/// The name by which a retention rule tests the level of a line.
pub const LEVEL_LABEL: &str = "detected_level";
pub(crate) const SECOND_NS: i64 = 1_000_000_000;
pub(crate) const MINUTE_NS: i64 = 60 * SECOND_NS;
pub(crate) const HOUR_NS: i64 = 60 * MINUTE_NS;

/// How many indexes of segments one step of the maintenance may read.
pub(crate) const INDEX_LOADS_MAX: usize = 32;
