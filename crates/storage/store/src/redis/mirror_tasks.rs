//! What the mirror's background tasks remember from one pass to the next.

use crate::segment::Segment;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A segment that Redis lacks. If retention removes it first, its level is incomplete there.
#[derive(Clone, Copy, Debug)]
pub(super) struct UnsentSegment {
    pub(super) number: u64,
    pub(super) step_ms: u32,
    pub(super) last_ms: i64,
}

impl UnsentSegment {
    pub(super) fn of(segment: &Arc<Segment>) -> Self {
        Self { number: segment.number, step_ms: segment.step_ms, last_ms: segment.last_ms }
    }
}

/// How far the current round of [`super::metadata_refresh`] has come.
#[derive(Debug, Default)]
pub(super) struct MetadataRefresh {
    pub(super) started_ms: Option<i64>,
    /// The hosts that remain, and whether Redis lists each.
    pub(super) hosts: Vec<RefreshedHost>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct RefreshedHost {
    pub(super) source: u128,
    pub(super) is_listed: bool,
}

/// The search of [`super::unrolled`]. Stores are named with their count of announcements, as they may resume.
#[derive(Debug, Default)]
pub(super) struct UnrolledSearch {
    pub(super) first_pass_ms: Option<i64>,
    pub(super) done: BTreeMap<u64, u64>,
    /// The stores of the running search.
    pub(super) stores: BTreeMap<u64, u64>,
    /// The hosts that remain.
    pub(super) hosts: Vec<u128>,
}
