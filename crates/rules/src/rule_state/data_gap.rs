//! Keeps track of how long a rule's answers have been partial. The waits for missing data are counted from that.

use super::PartialReason;
use super::data_outage::RESUME_MS;
use crate::rule_file::RuleDefinition;
use std::collections::BTreeMap;

/// A time during which a rule's answers have been partial.
#[derive(Clone, Debug)]
pub(super) struct DataGap {
    /// When the newest of its causes began. A second broker takes other series with it, so the waits begin again.
    pub(super) since_ms: i64,
    pub(super) cause: PartialReason,
    /// The same, for people.
    pub(super) reason: String,
    began_ms: i64,
    /// Since when each broker has been missing, by its id.
    brokers: BTreeMap<u64, i64>,
}

impl DataGap {
    /// Returns the gap after one more partial answer.
    pub(super) fn after(before: Option<&Self>, cause: PartialReason, now_ms: i64) -> Self {
        // The clock may have been set back.
        let or_now = |at_ms: Option<i64>| at_ms.map_or(now_ms, |at_ms| at_ms.min(now_ms));
        let began_ms = or_now(before.map(|gap| gap.began_ms));

        let missing_since = |id| or_now(before.and_then(|gap| gap.brokers.get(&id).copied()));
        let ids = cause.broker_ids();
        let brokers = BTreeMap::from_iter(ids.map(|id| (id, missing_since(id))));

        let since_ms = brokers.values().copied().fold(began_ms, i64::max);
        let reason = format!("the data is partial: {cause}");
        Self { since_ms, cause, reason, began_ms, brokers }
    }

    /// Returns whether no sample from before the gap counts for `rule` any longer.
    pub(super) fn has_settled(&self, rule: &RuleDefinition, now_ms: i64) -> bool {
        self.past_window_ms(rule, now_ms) >= SETTLE_MS
    }

    /// Returns whether the series that are sent at a usual interval fill the range of `rule` again.
    pub(super) fn has_resumed(&self, rule: &RuleDefinition, now_ms: i64) -> bool {
        !rule.facts.has_offset && self.past_window_ms(rule, now_ms) >= RESUME_MS
    }

    /// Returns for how long the start of the gap has been outside the range of `rule`.
    pub(super) fn past_window_ms(&self, rule: &RuleDefinition, now_ms: i64) -> i64 {
        now_ms - self.since_ms - rule.facts.window_ms.min(WINDOW_WAIT_MS_MAX)
    }
}

/// A query's look-back. After it, no sample from before an outage is taken for a current one.
pub(super) const SETTLE_MS: i64 = strobe_store::LOOKBACK_MS;
/// By then a failed broker's copy answers, or its senders have moved to the others.
pub(super) const FAILOVER_MS: i64 = 30_000;
/// A window of days is trusted before all of it lies behind an outage.
pub(super) const WINDOW_WAIT_MS_MAX: i64 = 3_600_000;
