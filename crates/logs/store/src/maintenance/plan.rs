//! Chooses the segments to compact.
//!
//! ```text
//! 16 plain segments, 256 MiB or 1 hour ──merge──▶ compact segment
//! plain segments of 1.5 MiB, once lines arrive slowly ──merge──▶ compact segment
//! 8 compact segments under 32 MiB, of one tier ──merge──▶ compact segment
//! the oldest 8 of over 64 larger ones, of one tier ──join──▶ compact segment
//! ```
//!
//! Sizes are before compression, and each tier has 8 times the size of the one below. Merging sorts and encodes the
//! entries again; joining copies blocks. So only a trickle is encoded more than once.

use super::eviction::EvictedStreams;
use crate::block::BlockEncoding;
use crate::config::{HOUR_NS, SECOND_NS, StoreSizes};
use crate::segment::reader::Segment;
use std::collections::BTreeMap;

/// A piece of work that replaces segments by one.
#[derive(Debug)]
pub(super) struct JobPlan {
    pub(super) kind: JobKind,
    pub(super) inputs: Vec<Segment>,
    /// What the size limit takes out of the inputs.
    pub(super) evicted: Option<EvictedStreams>,
}

/// How a job treats its inputs. Either way it leaves out what is hidden.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JobKind {
    /// Sorts all chunks, and encodes them as compact blocks.
    Merge,
    /// Copies the blocks in their order, and encodes only those again that lose entries.
    Join,
}

/// The segments that can be worked on, and the limits of a job.
#[derive(Debug)]
pub(super) struct JobPlanner<'a> {
    /// Oldest first.
    segments: Vec<&'a Segment>,
    sizes: &'a StoreSizes,
    /// The stored size of a job's inputs.
    bytes_max: u64,
}

impl JobPlan {
    pub(super) fn rewrite(segment: &Segment) -> Self {
        Self { kind: JobKind::Join, inputs: vec![segment.clone()], evicted: None }
    }
}

impl<'a> JobPlanner<'a> {
    pub(super) fn new(
        mut segments: Vec<&'a Segment>,
        sizes: &'a StoreSizes,
        bytes_max: u64,
    ) -> Self {
        segments.sort_by_key(|segment| (segment.summary.sealed_ns, segment.summary.number));
        Self { segments, sizes, bytes_max: bytes_max.min(SEGMENT_BYTES_MAX) }
    }

    pub(super) fn segments(&self) -> impl Iterator<Item = &'a Segment> {
        self.segments.iter().copied()
    }

    /// Compacts plain segments once they fill a job, or are old.
    pub(super) fn compact_plain(&self, now_ns: i64) -> Option<JobPlan> {
        let plain: Vec<_> = self.segments().filter(|segment| is_plain(segment)).collect();
        let is_old = now_ns.abs_diff(plain.first()?.summary.sealed_ns) >= HOUR_NS.unsigned_abs();
        let plan = self.fill(JobKind::Merge, &plain, MERGE_INPUTS_MAX);
        let is_full = plan.inputs.len() < plain.len() || plan.inputs.len() == MERGE_INPUTS_MAX;
        (is_old || is_full).then_some(plan)
    }

    /// Compacts plain segments at once if lines arrive slowly. `head_bytes` have arrived since the last one was sealed.
    ///
    /// Their lines will be encoded again. That is cheap at such a rate, and at a higher one a job is soon full.
    pub(super) fn compact_early(&self, now_ns: i64, head_bytes: u64) -> Option<JobPlan> {
        let plain: Vec<_> = self.segments().filter(|segment| is_plain(segment)).collect();
        let quiet_s = now_ns.abs_diff(plain.last()?.summary.sealed_ns) / SECOND_NS.unsigned_abs();
        let slow_bytes_per_s = self.sizes.slow_head_bytes / SLOW_HEAD_FILL_S;
        let is_slow = head_bytes < quiet_s.saturating_mul(slow_bytes_per_s);

        // A head's memory is more than the size of its lines.
        let raw_bytes: u64 = plain.iter().map(|segment| segment.summary.raw_bytes).sum();
        let is_worth_a_file = raw_bytes >= self.sizes.slow_head_bytes / 2;
        (is_slow && is_worth_a_file).then(|| self.fill(JobKind::Merge, &plain, MERGE_INPUTS_MAX))
    }

    /// Compacts all plain segments now, together with the small ones.
    pub(super) fn compact_everything(&self) -> Option<JobPlan> {
        let is_wanted = |segment: &&Segment| is_plain(segment) || self.is_small(segment);
        let wanted: Vec<_> = self.segments().filter(is_wanted).collect();
        let plans = (0..wanted.len())
            .map(|first| self.fill(JobKind::Merge, &wanted[first..], MERGE_INPUTS_MAX));
        plans.into_iter().find(|plan| plan.inputs.len() > 1 || plan.inputs.iter().any(is_plain))
    }

    pub(super) fn merge_small(&self) -> Option<JobPlan> {
        let tier = find_tier(self.segments().filter(|each| self.is_small(each)), TIER_FACTOR)?;
        Some(self.fill(JobKind::Merge, &tier, TIER_FACTOR))
    }

    pub(super) fn join_large(&self) -> Option<JobPlan> {
        let large = self.segments().filter(|segment| {
            !is_plain(segment)
                && !self.is_small(segment)
                && self.leaves_room(segment, JobKind::Join)
        });
        let tier = find_tier(large, self.sizes.tier_segments_max + 1)?;
        Some(self.fill(JobKind::Join, &tier, TIER_FACTOR))
    }

    fn is_small(&self, segment: &Segment) -> bool {
        !is_plain(segment)
            && segment.summary.raw_bytes < self.sizes.segment_bytes / TIER_FACTOR as u64
            && self.leaves_room(segment, JobKind::Merge)
    }

    /// Returns whether several such segments fit into one job, which then reduces their number.
    fn leaves_room(&self, segment: &Segment, kind: JobKind) -> bool {
        segment.summary.file_bytes <= self.bytes_max / 4
            && segment.summary.index_bytes <= index_bytes_max(kind) / 4
    }

    /// Takes the first segment, and as many after it as the limits allow.
    fn fill(&self, kind: JobKind, segments: &[&Segment], count_max: usize) -> JobPlan {
        let mut inputs = Vec::new();
        let mut file_bytes = 0;
        let mut index_bytes = 0;
        let mut raw_bytes = 0;
        for &segment in segments.iter().take(count_max) {
            file_bytes += segment.summary.file_bytes;
            index_bytes += segment.summary.index_bytes;
            let is_too_large = file_bytes > self.bytes_max
                || index_bytes > index_bytes_max(kind)
                || kind == JobKind::Merge && raw_bytes >= self.sizes.segment_bytes;
            if is_too_large && !inputs.is_empty() {
                break;
            }
            raw_bytes += segment.summary.raw_bytes;
            inputs.push(segment.clone());
        }
        JobPlan { kind, inputs, evicted: None }
    }
}

pub(super) fn is_plain(segment: &Segment) -> bool {
    segment.summary.encoding == BlockEncoding::Plain
}

/// Returns the segments of the lowest tier that has at least `count_min`.
fn find_tier<'a>(
    segments: impl Iterator<Item = &'a Segment>,
    count_min: usize,
) -> Option<Vec<&'a Segment>> {
    let mut tiers = BTreeMap::<u32, Vec<_>>::new();
    for segment in segments {
        let tier = (segment.summary.raw_bytes / LOWEST_TIER_BYTES).max(1).ilog(TIER_FACTOR as u64);
        tiers.entry(tier).or_default().push(segment);
    }
    tiers.into_values().find(|tier| tier.len() >= count_min)
}

/// A merge holds its inputs' indexes only while it runs, and they mostly list the same streams. The indexes that a
/// join adds up are read by every query.
fn index_bytes_max(kind: JobKind) -> u64 {
    match kind {
        JobKind::Merge => 48 << 20,
        JobKind::Join => 8 << 20,
    }
}

/// A merge holds a decoded block of each.
const MERGE_INPUTS_MAX: usize = 16;
/// Lines arrive slowly if they take longer to fill a slow head. That is under 1 MiB a second.
const SLOW_HEAD_FILL_S: u64 = 3;
const TIER_FACTOR: usize = 8;
/// Tiers then end at 64 and 512 MiB, so that full segments are in the middle of one.
const LOWEST_TIER_BYTES: u64 = 16 << 10;
const SEGMENT_BYTES_MAX: u64 = 2 << 30;
