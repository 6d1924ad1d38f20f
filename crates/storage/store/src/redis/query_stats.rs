//! The state of one query: its warnings, its time spent on Redis, and its recent index listings.

use super::listing::SourceListing;
use super::visibility::{OtherReaders, RedisView, VisibleStores};
use crate::read::snapshot::StoreSnapshot;
use crate::{Note, TimeRange};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// One query's state, which its threads share.
#[derive(Debug, Default)]
pub(crate) struct QueryStats {
    pub(crate) snapshot: Option<Arc<StoreSnapshot>>,
    /// The query is from another broker, which reads other stores' blocks itself.
    is_for_peer: bool,
    /// Fixed at its first use, so that the plan and the scan agree.
    pub(super) view: OnceLock<RedisView>,
    inner: Mutex<QueryStatsState>,
}

/// Everything that a listing of the index depends on.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct ListingKey {
    pub(super) source: u128,
    pub(super) bounds: TimeRange,
    /// The stores whose brokers have answered the query themselves.
    pub(super) answered: Arc<BTreeSet<u64>>,
}

#[derive(Debug, Default)]
struct QueryStatsState {
    /// Without duplicates, and in the order of their texts.
    warnings: BTreeMap<String, Note>,
    /// The same for [`Note::is_notice`].
    notices: BTreeMap<String, Note>,
    spent: Duration,
    /// The listings of the sources being scanned. Each is needed again for every batch of series.
    listings: VecDeque<(ListingKey, Arc<SourceListing>)>,
    /// The stores as the last scan saw them. All sources of a selection need the same.
    visible: Option<(OtherReaders, Arc<VisibleStores>)>,
}

impl QueryStats {
    /// Returns the state for a query from another broker that shares this Redis.
    pub(crate) fn for_peer() -> Self {
        Self { is_for_peer: true, ..Self::default() }
    }

    pub(super) fn is_for_peer(&self) -> bool {
        self.is_for_peer
    }

    /// Adds a warning, unless it is a duplicate or there are too many.
    pub(crate) fn warn(&self, note: impl Into<Note>) {
        let note = note.into();
        self.with(|inner| {
            let notes = if note.is_notice() { &mut inner.notices } else { &mut inner.warnings };
            if notes.len() < WARNINGS_MAX {
                notes.insert(note.to_string(), note);
            }
        });
    }

    pub(crate) fn warnings(&self) -> Vec<Note> {
        self.with(|inner| inner.warnings.values().cloned().collect())
    }

    pub(crate) fn notices(&self) -> Vec<Note> {
        self.with(|inner| inner.notices.values().cloned().collect())
    }

    /// Adds time waited for Redis.
    pub(super) fn spend(&self, time: Duration) {
        self.with(|inner| inner.spent += time);
    }

    /// Returns whether the query has used up its time for Redis.
    pub(super) fn is_spent(&self) -> bool {
        self.with(|inner| QUERY_WAIT_MAX < inner.spent)
    }

    pub(super) fn cached_listing(&self, key: &ListingKey) -> Option<Arc<SourceListing>> {
        self.with(|inner| inner.listings.iter().find(|f| f.0 == *key).map(|f| Arc::clone(&f.1)))
    }

    pub(super) fn cache_listing(&self, key: ListingKey, from_redis: &Arc<SourceListing>) {
        self.with(|inner| {
            if FOUND_MAX <= inner.listings.len() {
                inner.listings.pop_front();
            }
            inner.listings.push_back((key, Arc::clone(from_redis)));
        });
    }

    pub(super) fn visible_stores(
        &self,
        others: &OtherReaders,
        new: impl FnOnce() -> VisibleStores,
    ) -> Arc<VisibleStores> {
        self.with(|inner| {
            let known = inner.visible.take().filter(|(known, _)| known == others);
            let known = known.unwrap_or_else(|| (others.clone(), Arc::new(new())));
            Arc::clone(&inner.visible.insert(known).1)
        })
    }

    fn with<T>(&self, act: impl FnOnce(&mut QueryStatsState) -> T) -> T {
        act(&mut self.inner.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Time that one query may wait for Redis in all.
const QUERY_WAIT_MAX: Duration = Duration::from_secs(5);
const WARNINGS_MAX: usize = 16;
/// Two threads scan a query's sources, each one at a time; a binary expression has two ranges.
const FOUND_MAX: usize = 8;
