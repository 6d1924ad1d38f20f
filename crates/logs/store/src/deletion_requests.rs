//! Records and lists deletions, and keeps those of different clusters apart.

use crate::deletion::{ClusterJoin, DeletionList, DeletionReach, DeletionStatus, LogDeletion};
use crate::error::LogStoreError;
use crate::state::lock;
use crate::store::LogStore;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Where the entries of a broker that joins a cluster come from.
#[derive(Clone, Copy, Debug)]
pub enum JoiningData {
    /// They were never part of that cluster.
    Foreign {
        /// The time of the join.
        now_ns: i64,
    },
    /// From a backup of one of its brokers, so the deletions that they have missed apply.
    Restored {
        /// The time of the backup. Later deletions were made outside the cluster.
        backup_ns: i64,
    },
}

impl LogStore {
    /// Records a deletion durably. Its entries are hidden at once, and the maintenance removes them from the disk.
    ///
    /// # Errors
    /// It is invalid, too many are pending, or it cannot be written. In the last case it may still take effect at
    /// the next start.
    pub fn delete(&self, deletion: LogDeletion) -> Result<(), LogStoreError> {
        self.change_deletions(|list, processed| {
            list.add(deletion, DeletionReach::Cluster, processed)
        })
    }

    /// Returns the last 1000 deletions, oldest first. Its own from before a join are left out.
    #[must_use]
    pub fn deletions(&self) -> Vec<DeletionStatus> {
        let processed_through = self.shared.counters.processed_through.load(Relaxed);
        let view = self.shared.view();
        let statuses = view.deletions.shared().map(|each| DeletionStatus {
            deletion: each.request.clone(),
            is_processed: each.number <= processed_through,
        });
        statuses.collect()
    }

    /// Returns whether the cluster made a deletion before this broker joined, so that it selects none of its entries.
    #[must_use]
    pub fn is_inherited_deletion(&self, id: &str) -> bool {
        let view = self.shared.view();
        view.deletions
            .shared()
            .any(|it| it.reach == DeletionReach::Inherited && it.request.id == id)
    }

    /// Call it just before the broker becomes a member of a cluster.
    ///
    /// # Errors
    /// The list of deletions cannot be written.
    pub fn prepare_join(&self, data: JoiningData) -> Result<(), LogStoreError> {
        self.change_deletions(|list, _| {
            let shared_through_ns = match data {
                JoiningData::Restored { backup_ns } => backup_ns,
                JoiningData::Foreign { now_ns } => {
                    list.join = Some(ClusterJoin { joined_ns: now_ns, is_pending: true });
                    // As private ones, those of a former cluster would begin to select entries.
                    list.deletions.retain(|deletion| deletion.reach != DeletionReach::Inherited);
                    i64::MIN
                }
            };
            for deletion in &mut list.deletions {
                if deletion.reach == DeletionReach::Cluster
                    && deletion.request.created_ns > shared_through_ns
                {
                    *deletion = deletion.with_reach(DeletionReach::Private);
                }
            }
            Ok(true)
        })
    }

    /// Returns whether the broker has joined a cluster, and [`Self::catch_up`] has not been called since.
    #[must_use]
    pub fn awaits_deletions(&self) -> bool {
        self.shared.view().deletions.join.is_some_and(|join| join.is_pending)
    }

    /// Records the deletions that other brokers have listed. Returns how many are new and apply to this store.
    ///
    /// # Errors
    /// As [`Self::delete`].
    pub fn catch_up(&self, fetched: Vec<LogDeletion>) -> Result<usize, LogStoreError> {
        let mut applied = 0;
        self.change_deletions(|list, processed_through| {
            // The first list dates from the join, whatever the clocks say. They decide only about what it lacked.
            let join = list.join;
            let mut has_changed = join.is_some_and(|join| join.is_pending);
            list.join = join.map(|join| ClusterJoin { is_pending: false, ..join });

            for deletion in fetched {
                if list.shared().any(|known| known.request.id == deletion.id) {
                    continue;
                }
                let is_earlier =
                    join.is_some_and(|it| it.is_pending || deletion.created_ns < it.joined_ns);
                let reach =
                    if is_earlier { DeletionReach::Inherited } else { DeletionReach::Cluster };
                match list.add(deletion, reach, processed_through) {
                    // The rest is fetched again when these are processed.
                    Err(LogStoreError::TooManyDeletions(_)) if has_changed => break,
                    added => has_changed |= added?,
                }
                applied += usize::from(!is_earlier);
            }
            Ok(has_changed)
        })?;
        Ok(applied)
    }

    /// `change` gets the number of the last processed deletion, and returns whether it has changed the list.
    fn change_deletions(
        &self,
        change: impl FnOnce(&mut DeletionList, u64) -> Result<bool, LogStoreError>,
    ) -> Result<(), LogStoreError> {
        let shared = &self.shared;
        let _deleting = lock(&shared.deleting);
        let mut list = DeletionList::clone(&shared.view().deletions);
        if change(&mut list, shared.counters.processed_through.load(Relaxed))? {
            lock(&shared.wal).create_store()?;
            list.save(&shared.dir)?;
            shared.update(|view| view.deletions = Arc::new(list));
        }
        Ok(())
    }
}
