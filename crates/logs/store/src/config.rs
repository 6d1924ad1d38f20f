//! The store's settings, and its fixed sizes.

use crate::block::BLOCK_RAW_BYTES;
use crate::error::LogStoreError;
use crate::levels::{LEVEL_LABEL, LevelTest, LineLevel, PARSED_LEVEL_LABEL};
use crate::stream::{LogStream, StreamMatch, StreamSelector};
use std::sync::Arc;
use strobe_store::LabelMatcher;
use strobe_wire::logs::{LogEntry, LogLabel, LogLevel};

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
    selectors: Vec<RuleSelector>,
    /// Earlier settings. An entry stays for as long as any of them keeps it.
    pub(crate) held: Vec<Arc<Self>>,
    /// `None` without rules. It differs between settings that treat some lines of one stream differently.
    pub(crate) level_rules_hash: Option<u64>,
}

/// The compiled matchers of a [`RetentionRule`].
#[derive(Debug)]
pub(crate) struct RuleSelector {
    streams: StreamSelector,
    levels: Vec<LevelTest>,
}

/// Tells which rule of a [`LogStoreConfig`] applies. Rules are counted from 0, and the default comes after the last.
#[derive(Debug)]
pub struct RetentionRules(pub(crate) Arc<CompiledConfig>);

/// Sizes that only tests change, so that a few entries make many blocks and files.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoreSizes {
    /// The memory at which a head is frozen.
    pub(crate) head_bytes: u64,
    /// The memory at which a head that fills slowly is frozen, so that its lines get columns and filters.
    pub(crate) slow_head_bytes: u64,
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
        self.matchers.iter().any(is_on_level)
    }
}

impl RuleSelector {
    pub(crate) fn new(rule: &RetentionRule) -> Result<Self, LogStoreError> {
        let (of_levels, of_streams): (Vec<_>, Vec<_>) =
            rule.matchers.iter().cloned().partition(is_on_level);
        let levels = of_levels.iter().map(LevelTest::new).collect::<Result<_, _>>()?;
        Ok(Self { streams: StreamSelector::new(&of_streams)?, levels })
    }

    pub(crate) fn matches(&self, stream: &LogStream, level: LineLevel<'_>) -> bool {
        self.streams.selects(&stream.labels, level.metadata)
            && self.levels.iter().all(|test| test.passes(stream, level))
    }

    /// Returns whether it is up to each line of a stream whether the rule matches.
    fn depends_on_line(&self, stream: &LogStream) -> bool {
        match self.streams.test(&stream.labels) {
            StreamMatch::Nothing => false,
            StreamMatch::ByEntry => true,
            StreamMatch::Everything => {
                !self.levels.is_empty() && stream.label(LEVEL_LABEL).is_empty()
            }
        }
    }
}

impl RetentionRules {
    /// Returns the rule of one line.
    #[must_use]
    pub fn of_line(&self, stream: &LogStream, entry: &LogEntry<'_>) -> usize {
        self.0.rule_of(stream, LineLevel::of(entry))
    }

    /// Returns the rules that a stream's lines may have.
    pub fn of_stream(&self, stream: &LogStream) -> impl Iterator<Item = usize> {
        self.0.possible_rules(stream)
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
        let selectors = settings.retention_rules.iter().map(RuleSelector::new);

        // A set, so that the hash stays the same when equal settings are held.
        let all = || held.iter().map(|it| &it.settings).chain([&settings]);
        let by_level = |it: &LogStoreConfig| {
            format!("{LEVEL_TEST_VERSION} {} {:?}", it.retention_ms, it.retention_rules)
        };
        let texts = std::collections::BTreeSet::from_iter(all().map(by_level));
        let has_rules = all().any(|it| !it.retention_rules.is_empty());
        let level_rules_hash =
            has_rules.then(|| crc32c::crc32c(String::from_iter(texts).as_bytes()).into());
        Ok(Self {
            selectors: selectors.collect::<Result<_, _>>()?,
            settings,
            held,
            level_rules_hash,
        })
    }

    /// Returns how long some of a stream's entries may be kept, which is `i64::MAX` for ever.
    pub(crate) fn retention_ns(&self, stream: &LogStream) -> i64 {
        self.with_held().flat_map(|config| config.possible_retentions_ns(stream)).fold(0, i64::max)
    }

    /// Returns how long all of them are kept.
    pub(crate) fn least_retention_ns(&self, stream: &LogStream) -> i64 {
        let least =
            self.with_held().filter_map(|config| config.possible_retentions_ns(stream).min());
        least.fold(0, i64::max)
    }

    /// Returns every retention that one of them may have.
    pub(crate) fn stream_retentions_ns(&self, stream: &LogStream) -> Vec<i64> {
        let least_ns = self.least_retention_ns(stream);
        let possible = self.with_held().flat_map(|config| config.possible_retentions_ns(stream));
        let mut retentions_ns: Vec<_> = possible.filter(|&each_ns| each_ns >= least_ns).collect();
        retentions_ns.sort_unstable();
        retentions_ns.dedup();
        retentions_ns
    }

    pub(crate) fn line_retention_ns(&self, stream: &LogStream, level: LineLevel<'_>) -> i64 {
        self.with_held().map(|config| config.own_retention_ns(stream, level)).fold(0, i64::max)
    }

    /// Returns the retention by the settings alone.
    pub(crate) fn own_retention_ns(&self, stream: &LogStream, level: LineLevel<'_>) -> i64 {
        self.retention_of_rule_ns(self.rule_of(stream, level))
    }

    /// Returns whether a rule keeps a stream longer than the default, in the settings or in held ones. Rules for
    /// levels neither give that protection from the size limit, nor take it.
    pub(crate) fn protects(&self, stream: &LogStream) -> bool {
        self.with_held().any(|config| {
            let decides = |rule: &RuleSelector| {
                rule.levels.is_empty()
                    && rule.streams.test(&stream.labels) == StreamMatch::Everything
            };
            let rule = config.selectors.iter().position(decides);
            rule.is_some_and(|rule| {
                config.retention_of_rule_ns(rule) > to_ns(config.settings.retention_ms)
            })
        })
    }

    /// Returns whether the settings keep and protect every line of two streams alike.
    pub(crate) fn treats_alike(&self, stream: &LogStream, other: &LogStream) -> bool {
        self.protects(stream) == self.protects(other)
            && stream.label(LEVEL_LABEL) == other.label(LEVEL_LABEL)
            && self
                .with_held()
                .all(|config| config.possible_rules(stream).eq(config.possible_rules(other)))
    }

    /// Returns one example of each level that the rules can tell apart, as far as they name them.
    pub(crate) fn example_levels(&self) -> impl Iterator<Item = LineLevel<'_>> {
        let tests = self.selectors.iter().flat_map(|selector| &selector.levels);
        let given = tests.flat_map(LevelTest::named_values).chain(["some other level"]);
        let given = given
            .map(|given| LineLevel { given: Some(given), ..LineLevel::parsed(LogLevel::Unknown) });
        LogLevel::ALL.into_iter().map(LineLevel::parsed).chain(given)
    }

    /// Returns the index of the first rule that matches, or else the number of rules.
    fn rule_of(&self, stream: &LogStream, level: LineLevel<'_>) -> usize {
        let found = self.selectors.iter().position(|selector| selector.matches(stream, level));
        found.unwrap_or(self.selectors.len())
    }

    /// Returns the rules that depend on each line, and then the one for the rest. Any text can be a level, so there
    /// may always be a rest.
    fn possible_rules(&self, stream: &LogStream) -> impl Iterator<Item = usize> {
        let matches_all = |selector: &RuleSelector| {
            !selector.depends_on_line(stream)
                && selector.matches(stream, LineLevel::parsed(LogLevel::Unknown))
        };
        let last = self.selectors.iter().position(matches_all).unwrap_or(self.selectors.len());
        (0..last).filter(move |&rule| self.selectors[rule].depends_on_line(stream)).chain([last])
    }

    fn possible_retentions_ns(&self, stream: &LogStream) -> impl Iterator<Item = i64> {
        self.possible_rules(stream).map(|rule| self.retention_of_rule_ns(rule))
    }

    fn retention_of_rule_ns(&self, rule: usize) -> i64 {
        let rule = self.settings.retention_rules.get(rule);
        to_ns(rule.map_or(self.settings.retention_ms, |rule| rule.retention_ms))
    }

    fn with_held(&self) -> impl Iterator<Item = &Self> {
        self.held.iter().map(Arc::as_ref).chain([self])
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

    /// Returns how much of the size limit unsealed entries may take. They cannot be evicted, so others make room for
    /// them. That has to stay within the tenth that protected streams leave, unless heads would become tiny.
    pub(crate) fn unsealed_bytes_max(&self) -> u64 {
        (self.bytes_max() / 16).max(SMALL_HEAD_BYTES).min(self.bytes_max() / 4)
    }

    pub(crate) fn retentions_ns(&self) -> impl Iterator<Item = i64> {
        let rules = self.settings.retention_rules.iter().map(|rule| rule.retention_ms);
        rules.chain([self.settings.retention_ms]).map(to_ns)
    }
}

impl StoreSizes {
    pub(crate) const DEFAULT: Self = Self {
        head_bytes: 16 << 20,
        // 8 of them are still a small segment, and so end up in a full one.
        slow_head_bytes: 3 << 20,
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

fn is_on_level(matcher: &LabelMatcher) -> bool {
    [LEVEL_LABEL, PARSED_LEVEL_LABEL].contains(&matcher.name.as_str())
}

/// Changes with the meaning of rules for levels, so that segments which were purged by another are looked at again.
const LEVEL_TEST_VERSION: u32 = 2;
const SMALL_HEAD_BYTES: u64 = 32 << 10;
pub(crate) const SECOND_NS: i64 = 1_000_000_000;
pub(crate) const MINUTE_NS: i64 = 60 * SECOND_NS;
pub(crate) const HOUR_NS: i64 = 60 * MINUTE_NS;

/// How many indexes of segments one step of the maintenance may read.
pub(crate) const INDEX_LOADS_MAX: usize = 32;
