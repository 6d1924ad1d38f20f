//! Decides which segments retention removes, and when one is rewritten without its expired entries.
//!
//! Scans hide expired entries at once. A segment is removed when its last entry expires. If an entry is still on disk
//! a tenth of its retention after it expired, its segment is rewritten, so that happens at most 10 times.

use super::level_purges::LevelPurges;
use crate::chunk::TimeBounds;
use crate::config::{CompiledConfig, INDEX_LOADS_MAX, MINUTE_NS, cutoff_ns};
use crate::directory::StoreDirectory;
use crate::segment::cache::IndexCache;
use crate::segment::reader::Segment;
use crate::state::StoreView;
use foldhash::HashMap;
use std::sync::Arc;

/// When segments expire.
#[derive(Debug)]
pub(super) struct ExpirySchedule {
    /// What `by_rules` was worked out for.
    config: Arc<CompiledConfig>,
    /// With retention rules a segment's index has to be read, so the result is kept.
    by_rules: HashMap<u64, SegmentExpiry>,
    pub(super) purges: LevelPurges,
}

/// The times after which something is due.
#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentExpiry {
    pub(super) remove_ns: i64,
    pub(super) rewrite_ns: i64,
}

impl ExpirySchedule {
    pub(super) fn new(config: Arc<CompiledConfig>, dir: &StoreDirectory) -> Self {
        Self { config, by_rules: HashMap::default(), purges: LevelPurges::load(dir) }
    }

    /// Reads some of the indexes that the rules call for. Returns whether more are waiting.
    pub(super) fn refresh(&mut self, view: &StoreView, indexes: &IndexCache, now_ns: i64) -> bool {
        if !Arc::ptr_eq(&self.config, &view.config) {
            self.config = Arc::clone(&view.config);
            self.by_rules.clear();
        }
        if !self.config.has_rules() {
            return false;
        }
        if self.by_rules.len() > 2 * view.segments.len() {
            let known = std::mem::take(&mut self.by_rules);
            let numbers = view.segments.iter().map(|segment| segment.summary.number);
            self.by_rules.extend(numbers.filter_map(|number| Some((number, *known.get(&number)?))));
        }

        let cutoff_ns = cutoff_ns(now_ns, self.config.shortest_retention_ns());
        let mut loads = 0;
        for segment in view.segments.iter().filter(|each| each.summary.times.min_ns < cutoff_ns) {
            if self.by_rules.contains_key(&segment.summary.number)
                || segment.file.is_index_damaged()
            {
                continue;
            }
            if loads == INDEX_LOADS_MAX {
                return true;
            }
            let Ok(index) = indexes.load(segment) else { continue };
            loads += 1;
            let mut all = SegmentExpiry { remove_ns: i64::MIN, rewrite_ns: i64::MAX };
            let written_ns =
                self.purges.written_ns(segment.summary.number, self.config.level_rules_hash);
            let mut by_stream = HashMap::default();
            let visited = index.visit_chunks(|chunk| {
                let stream = &chunk.origin.stream;
                let retentions_ns = by_stream.entry(stream.id);
                let retentions_ns =
                    retentions_ns.or_insert_with(|| self.config.stream_retentions_ns(stream));
                all = all.union(SegmentExpiry::of_levels(chunk.times, retentions_ns, written_ns));
            });
            match visited {
                Some(()) => _ = self.by_rules.insert(segment.summary.number, all),
                None => _ = segment.file.note_malformed_index(),
            }
        }
        false
    }

    pub(super) fn expiry(&self, segment: &Segment) -> SegmentExpiry {
        self.by_rules.get(&segment.summary.number).copied().unwrap_or_else(|| {
            SegmentExpiry::new(segment.summary.times, self.config.longest_retention_ns())
        })
    }
}

impl SegmentExpiry {
    fn new(times: TimeBounds, retention_ns: i64) -> Self {
        if retention_ns == i64::MAX {
            return Self { remove_ns: i64::MAX, rewrite_ns: i64::MAX };
        }
        let grace_ns = (retention_ns / 10).max(MINUTE_NS);
        Self {
            remove_ns: times.max_ns.saturating_add(retention_ns),
            rewrite_ns: times.min_ns.saturating_add(retention_ns).saturating_add(grace_ns),
        }
    }

    /// A level that had expired when the chunk was written is not in it, however old its other entries are.
    fn of_levels(times: TimeBounds, retentions_ns: &[i64], written_ns: i64) -> Self {
        let longest = Self::new(times, retentions_ns.iter().copied().fold(0, i64::max));
        let levels = retentions_ns.iter().filter_map(|&retention_ns| {
            let min_ns = times.min_ns.max(cutoff_ns(written_ns, retention_ns));
            (min_ns <= times.max_ns)
                .then(|| Self::new(TimeBounds { min_ns, ..times }, retention_ns))
        });
        levels.fold(longest, Self::union)
    }

    fn union(self, other: Self) -> Self {
        Self {
            remove_ns: self.remove_ns.max(other.remove_ns),
            rewrite_ns: self.rewrite_ns.min(other.rewrite_ns),
        }
    }
}

/// Returns by how much the store exceeds its size limit.
pub(super) fn excess_bytes(view: &StoreView, wal_bytes: u64) -> u64 {
    if view.is_expiry_suspended {
        return 0;
    }

    // A burst may swell the WAL for a moment, but sealing shrinks it again.
    let wal_bytes = wal_bytes.min(view.config.unsealed_bytes_max());
    (view.segment_bytes() + wal_bytes).saturating_sub(view.config.bytes_max())
}
