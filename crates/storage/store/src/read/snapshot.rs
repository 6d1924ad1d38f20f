//! The segments as one query sees them, from its plan to its last scan.
//!
//! Rollups, the horizon and the progress of each level are those of the query's start. Raw segments that are added
//! later join the snapshot, since their rows leave the head, and none ever leaves it. So every sample is in the head
//! or in the snapshot, and at the level that the plan has chosen. Maintenance never waits for a query.

use super::segment_view::SegmentView;
use crate::ChangeMark;
use crate::compact::horizon::RetentionHorizon;
use crate::segment::Segment;
use std::sync::{Arc, Mutex, Weak};
use strobe_wire::sync::lock;

/// What one query reads, besides the head.
#[derive(Debug)]
pub(crate) struct StoreSnapshot {
    /// Taken before all else.
    pub(crate) change_mark: ChangeMark,
    pub(crate) horizon: RetentionHorizon,
    /// Up to which time minutes and hours are rolled up.
    pub(crate) rolled_ms: [i64; 2],
    /// The store's count of the same name.
    pub(crate) handovers: u64,
    /// Whether another broker has adopted the segments, and answers for their rollups.
    pub(crate) is_handed_over: bool,
    pub(crate) segments: Mutex<Arc<Vec<Arc<Segment>>>>,
    /// Made of `segments` when it is first needed. Its lock is taken first.
    pub(crate) view: Mutex<Option<Arc<SegmentView>>>,
}

/// The snapshots of the running queries.
#[derive(Debug, Default)]
pub(crate) struct OpenSnapshots(Mutex<Vec<Weak<StoreSnapshot>>>);

impl StoreSnapshot {
    pub(crate) fn segments(&self) -> Arc<Vec<Arc<Segment>>> {
        Arc::clone(&lock(&self.segments))
    }

    pub(super) fn view(&self) -> Arc<SegmentView> {
        Arc::clone(
            lock(&self.view).get_or_insert_with(|| Arc::new(SegmentView::new(self.segments()))),
        )
    }
}

impl OpenSnapshots {
    pub(crate) fn register(&self, snapshot: StoreSnapshot) -> Arc<StoreSnapshot> {
        let snapshot = Arc::new(snapshot);
        let mut open = lock(&self.0);
        open.retain(|snapshot| 0 < snapshot.strong_count());
        open.push(Arc::downgrade(&snapshot));
        snapshot
    }

    /// Adds a raw segment to all of them. Call it before its rows leave the head.
    pub(crate) fn add_raw(&self, segment: &Arc<Segment>) {
        for snapshot in lock(&self.0).iter().filter_map(Weak::upgrade) {
            let mut view = lock(&snapshot.view);
            *view = None;
            let mut segments = lock(&snapshot.segments);
            let place = segments.partition_point(|other| other.first_ms <= segment.first_ms);
            Arc::make_mut(&mut segments).insert(place, Arc::clone(segment));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        lock(&self.0).iter().all(|snapshot| snapshot.strong_count() == 0)
    }
}
