//! The times at which local logs end, and the archive takes over.

use super::values::LabelsHash;
use strobe_log_store::{
    LEVEL_LABEL, LogSnapshot, LogStore, LogStoreConfig, LogStream, RetentionRules,
};
use strobe_store::LabelMatcher;
use strobe_wire::logs::LogEntry;

/// The local retention of each stream, at one time.
#[derive(Debug)]
pub(super) struct RetentionCutoffs {
    /// In the order of the rules. The last is the default, which matches every stream.
    pub(super) rules: Vec<RuleCutoff>,
    compiled: RetentionRules,
}

#[derive(Debug)]
pub(super) struct RuleCutoff {
    /// Without those of the level.
    pub(super) matchers: Vec<LabelMatcher>,
    /// The oldest timestamp that has not expired.
    pub(super) cutoff_ns: i64,
}

impl RetentionCutoffs {
    pub(super) fn of(snapshot: &LogSnapshot) -> Self {
        let rule = |all: &[LabelMatcher], retention_ms| RuleCutoff {
            matchers: of_streams(all),
            cutoff_ns: expired_before_ns(snapshot.now_ns(), retention_ms),
        };
        let config = snapshot.config();
        let rules = config.retention_rules.iter().map(|it| rule(&it.matchers, it.retention_ms));
        let rules = rules.chain([rule(&[], config.retention_ms)]);
        Self { rules: rules.collect(), compiled: snapshot.retention_rules() }
    }

    /// Returns the index of the rule that applies to a line.
    pub(super) fn rule_of(&self, stream: &LogStream, entry: &LogEntry<'_>) -> usize {
        self.compiled.of_line(stream, entry)
    }

    /// Returns the time from which the stream is whole, with all its levels.
    pub(super) fn cutoff_ns(&self, stream: &LogStream) -> i64 {
        let rules = self.compiled.of_stream(stream);
        rules.map(|rule| self.rules[rule].cutoff_ns).fold(i64::MIN, i64::max)
    }
}

/// Returns the matchers of a retention rule that select streams.
pub(super) fn of_streams(matchers: &[LabelMatcher]) -> Vec<LabelMatcher> {
    matchers.iter().filter(|matcher| matcher.name != LEVEL_LABEL).cloned().collect()
}

/// Returns the time before which the default retention or the size limit may have removed lines.
pub(super) fn removed_through_ns(store: &LogStore, snapshot: &LogSnapshot) -> i64 {
    let config = snapshot.config();
    let stats = store.stats();

    // Near the limit, the next segment may go before another broker learns of it.
    let is_evicting =
        stats.evicted > 0 || config.bytes_max > 0 && stats.bytes > config.bytes_max / 8 * 7;
    let evicted_ns =
        is_evicting.then(|| snapshot.next_eviction_ns().unwrap_or_else(|| snapshot.now_ns()));
    let expired_ns = expired_before_ns(snapshot.now_ns(), config.retention_ms);
    evicted_ns.map_or(expired_ns, |through_ns| expired_ns.max(through_ns.saturating_add(1)))
}

pub(super) fn shortest_retention_ms(config: &LogStoreConfig) -> i64 {
    let all = config.retention_rules.iter().map(|rule| rule.retention_ms);
    all.chain([config.retention_ms]).filter(|&ms| ms > 0).min().unwrap_or(0)
}

/// Is equal for brokers that have the same retention.
pub(super) fn retention_hash(config: &LogStoreConfig) -> LabelsHash {
    LabelsHash::of(&format!("{} {:?}", config.retention_ms, config.retention_rules))
}

/// A retention of 0 keeps lines for ever.
pub(super) fn expired_before_ns(now_ns: i64, retention_ms: i64) -> i64 {
    match retention_ms {
        1.. => now_ns.saturating_sub(retention_ms.saturating_mul(1_000_000)).max(0),
        _ => 0,
    }
}
