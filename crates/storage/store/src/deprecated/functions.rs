//! Released functions, each in terms of the one that is to be used instead.

use crate::read::names::LabelQuestion;
use crate::read::page::PageRequest;
use crate::{OpenedStore, RecoveryReport, Store, StoreConfig, StoreError, StoreWriter};
use strobe_wire::message::Hello;

impl Store {
    /// Opens or creates the store in `config.dir` and replays its WAL.
    ///
    /// # Errors
    /// As [`OpenedStore::open`].
    #[deprecated = "use `OpenedStore::open`"]
    pub fn open(
        config: StoreConfig,
        now_ms: i64,
    ) -> Result<(Self, StoreWriter, RecoveryReport), StoreError> {
        let OpenedStore { store, writer, recovery } = OpenedStore::open(config, now_ms)?;
        Ok((store, writer, recovery))
    }

    /// Returns a page of just enough series to answer a question about labels.
    ///
    /// # Errors
    /// As [`Store::page_of_labels`].
    #[deprecated = "use `page_of_labels`"]
    pub fn label_page(
        &self,
        (request, question): (&PageRequest, &LabelQuestion),
        is_abandoned: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, StoreError> {
        self.page_of_labels(request, question, is_abandoned)
    }

    /// Returns the newest segment's number, and how many segments there are.
    #[deprecated = "use `segment_summary`"]
    #[must_use]
    pub fn newest_segment(&self) -> (u64, usize) {
        let summary = self.segment_summary();
        (summary.newest, summary.count)
    }

    /// Returns whether the host is stored under other labels than its hello gives.
    #[deprecated = "use `has_other_labels`"]
    #[must_use]
    pub fn calls_otherwise(&self, hello: &Hello) -> bool {
        self.has_other_labels(hello)
    }

    /// Returns this store's id in Redis, if it uses one.
    #[deprecated = "use `redis_store_id`"]
    #[must_use]
    pub fn shares(&self) -> Option<u64> {
        self.redis_store_id()
    }

    /// Returns how often this store has announced new blocks in Redis.
    #[deprecated = "use `redis_announcements`"]
    #[must_use]
    pub fn told_redis(&self) -> u64 {
        self.redis_announcements()
    }
}
