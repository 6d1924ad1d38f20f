//! Tells operators and queries of the lines that the size limit has [removed](crate::evicted), and of other gaps.

use crate::chunk::TimeBounds;
use crate::config::cutoff_ns;
use crate::evicted::{KEYS_MAX, ServiceLoss, shown};
use crate::scan::snapshot::LogSnapshot;
use crate::state::lock;
use crate::store::LogStore;
use crate::stream::StreamSelector;
use std::ops::Range;
use strobe_store::{LabelMatcher, Note, RetentionCut, TimeRange};

impl LogStore {
    /// Returns what the size limit has removed, of what the retention would still keep.
    #[must_use]
    pub fn retention_cut(&self) -> Option<RetentionCut> {
        let (view, now_ns) = (self.shared.view(), self.shared.now_ns());
        let oldest_ns = cutoff_ns(now_ns, view.config.longest_retention_ns());
        let evicted = lock(&self.shared.evicted);
        let text = evicted.describe(now_ns, |_, times| times.max_ns >= oldest_ns)?.concat();

        // One eviction may leave room for days, and the operator must not get an all-clear meanwhile.
        let bytes_max = view.config.bytes_max();
        let is_nearly_full = view.segment_bytes() > bytes_max / 4 * 3;
        let is_recent = now_ns.abs_diff(evicted.at_ns) < RECENT_NS;
        Some(RetentionCut {
            note: text.into(),
            largest: evicted.largest.first().map_or("", |(name, _)| shown(name)).to_owned(),
            is_ongoing: bytes_max <= evicted.bytes_max && (is_nearly_full || is_recent),
        })
    }

    /// Has the queries of each time get its warning, in place of those that were set before.
    pub fn set_gaps(&self, gaps: Vec<TimeRange>) {
        *lock(&self.shared.gaps) = gaps;
    }
}

impl LogSnapshot {
    /// Returns a warning if the size limit has removed lines that a selection would have. Only if it `may_name`
    /// services does it say whose those were, and what takes the space.
    #[must_use]
    pub fn eviction_warning(
        &self,
        matchers: &[LabelMatcher],
        time_ns: &Range<i64>,
        may_name: bool,
    ) -> Option<String> {
        let evicted = lock(&self.shared.evicted);
        evicted.services.values().find(|loss| loss.times.overlaps(time_ns))?;

        // The scan reports a selector that is invalid.
        let selector = StreamSelector::new(matchers).ok()?;
        let is_selected = |loss: &ServiceLoss, times: TimeBounds| {
            times.overlaps(time_ns)
                && (loss.keys.len() >= KEYS_MAX || selector.may_match_keys(&loss.keys))
        };
        let [what, names] = evicted.describe(self.now_ns, is_selected)?;
        Some(if may_name { what + &names } else { what })
    }

    /// Returns the warnings of [`LogStore::set_gaps`] for a time.
    #[must_use]
    pub fn gap_warnings(&self, time_ns: &Range<i64>) -> Vec<String> {
        let gaps = lock(&self.shared.gaps);
        let is_within = |gap: &&TimeRange| {
            gap.start_ms.saturating_mul(NS_PER_MS) < time_ns.end
                && time_ns.start / NS_PER_MS <= gap.end_ms
        };
        gaps.iter().filter(is_within).map(|gap| Note::RestoreGap(*gap).to_string()).collect()
    }
}

const RECENT_NS: u64 = 86_400_000_000_000;
const NS_PER_MS: i64 = 1_000_000;
