//! Times in which Strobe itself is why data is missing, and which rules they concern.
//!
//! An answer from such a time looks complete: the samples are simply not there. So nothing is concluded from what it
//! lacks, until the senders have resumed and the rule's window has left the outage behind.

use crate::rule_file::{ExpressionFacts, RuleDefinition};
use strobe_store::DataOutage;

/// Returns whether the result of `rule` may be wrong because of an outage.
pub(super) fn concerns(outage: &DataOutage, rule: &RuleDefinition) -> bool {
    range_wait_ms(outage, rule).is_some_and(|range_ms| outage.ended_ago_ms < RESUME_MS + range_ms)
}

/// Returns for how long the ranges of `rule` show an outage, or `None` if the rule reads nothing that is stored.
pub(super) fn range_wait_ms(outage: &DataOutage, rule: &RuleDefinition) -> Option<i64> {
    let reads_stored_data = |facts: &&ExpressionFacts| {
        rule.is_logql()
            || facts.reads_any_metric
            || facts.metrics.iter().any(|name| name != FINDINGS)
    };

    // A gap makes a rate or a count too small by its share of the window.
    let range_wait_ms = |facts: &ExpressionFacts| {
        let window_ms = facts.window_ms.min(WINDOW_MS_MAX);
        let is_negligible = outage.length_ms.saturating_mul(NEGLIGIBLE_SHARE) < window_ms;
        if is_negligible { 0 } else { window_ms }
    };
    rule.all_facts().filter(reads_stored_data).map(range_wait_ms).max()
}

/// An outage that ended longer ago than this concerns no rule.
pub const OUTAGE_CONCERN_MS_MAX: i64 = RESUME_MS + WINDOW_MS_MAX;
/// Queries read this metric from memory, whatever the disk does.
const FINDINGS: &str = "strobe_finding";
/// Prometheus' default scrape interval, and the longest pause of an agent between two attempts.
pub(super) const RESUME_MS: i64 = 90_000;
/// A window of days is trusted before all of it lies behind an outage.
const WINDOW_MS_MAX: i64 = 3_600_000;
const NEGLIGIBLE_SHARE: i64 = 10;
