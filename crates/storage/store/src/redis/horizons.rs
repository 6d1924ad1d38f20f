//! How far back the levels of the stores that a query reads are complete, here or in Redis.

use super::history::RedisHistory;
use super::visibility::{ForeignRollups, OtherReaders, RedisView, VisibleStores};
use crate::compact::horizon::RetentionHorizon;
use crate::{Store, TimeRange};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Store {
    /// Returns `None` without a Redis.
    pub(super) fn visible_stores(&self, others: &OtherReaders) -> Option<Arc<VisibleStores>> {
        let redis_history = self.shared.redis_history.get()?;
        let view = || redis_history.view(&self.shared.config());
        let mut is_doubtful = false;
        let mut new = |view: RedisView| {
            is_doubtful = self.shared.expiry.is_after_jump(view.expiry.now_ms)
                && !redis_history.is_jump_confirmed.load(Ordering::Relaxed);
            let visible = VisibleStores::new(view, &self.segments(), self.is_handed_over(), others);
            is_doubtful &= visible.foreign_last_ms() != i64::MIN;
            visible
        };
        let visible = match &self.query {
            Some(query) => {
                query.visible_stores(others, || new(query.view.get_or_init(view).clone()))
            }
            None => Arc::new(new(view())),
        };
        if is_doubtful {
            self.note(
                "this broker's clock has jumped ahead: samples stored only in Redis may be missing"
                    .to_owned(),
            );
        }
        Some(visible)
    }

    /// Returns who else answers this handle's query, as far as that is known before any peer is asked.
    pub(crate) fn expected_readers(&self) -> OtherReaders {
        let is_clustered =
            |redis_history: &RedisHistory| redis_history.broker.load(Ordering::Relaxed) != 0;
        if self.shared.redis_history.get().is_some_and(is_clustered) {
            OtherReaders::AllOthers
        } else {
            self.other_readers(Arc::default())
        }
    }

    /// Returns who else answers this handle's query, given the stores whose brokers have answered.
    pub(crate) fn other_readers(&self, answered: Arc<BTreeSet<u64>>) -> OtherReaders {
        if self.query.as_ref().is_some_and(|query| query.is_for_peer()) {
            OtherReaders::AllOthers
        } else {
            OtherReaders::Answered(answered)
        }
    }

    /// Returns from when the levels of this directory are complete, here or in Redis.
    pub(crate) fn held_horizon(&self, others: &OtherReaders) -> RetentionHorizon {
        let local = self.horizon();
        let Some(there) = self.visible_stores(others) else { return local };

        let RetentionHorizon { raw_ms, minutes_ms } = there.held_horizon();
        let minutes_ms = minutes_ms.min(local.minutes_ms);
        RetentionHorizon { raw_ms: raw_ms.min(local.raw_ms), minutes_ms }
    }

    /// Returns from when the levels of all stores that are read from Redis alone are complete.
    pub(crate) fn foreign_horizon(
        &self,
        others: &OtherReaders,
        range: TimeRange,
    ) -> RetentionHorizon {
        let Some(visible) = self.visible_stores(others) else { return RetentionHorizon::NONE };

        let foreign = visible.stores.ids().filter(|store| {
            visible.is_foreign(*store)
                && visible.rollups_of(*store, range) == ForeignRollups::Needed
        });
        let each = foreign.filter_map(|store| visible.horizon_of(store));
        each.fold(RetentionHorizon::NONE, RetentionHorizon::latest)
    }
}
