//! Saves checkpoints of the sequence windows in the registry. A restart learns which frames are stored
//! from the last checkpoint and the log, so a WAL file may only be deleted once a checkpoint covers it.
//!
//! ```text
//! push ──after_commit──▶ save_slice … save_slice ──▶ the store may delete the WAL files that it covers
//!             └─ stale, or too many ──┴─ write error ──▶ Unkept: its hosts are in the next checkpoint
//! ```
//!
//! A checkpoint is saved in slices, so that no commit waits for the records of a whole fleet.

use super::messages::{WindowCheckpoint, WriteEvent};
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_store::StoreWriter;

#[derive(Debug)]
pub(super) struct CheckpointSaver {
    /// Checkpoints whose frames may not be on disk yet.
    uncommitted: Vec<CheckpointProgress>,
    /// Checkpoints that are being saved, oldest first.
    saving: VecDeque<CheckpointProgress>,
    hosts_per_slice: usize,
    slice_every: Duration,
    next_slice_at: Instant,
    /// Checkpoints given up since start.
    unsaved: u64,
}

#[derive(Debug)]
struct CheckpointProgress {
    /// The windows that are still to be saved.
    checkpoint: WindowCheckpoint,
    /// The last WAL file that the checkpoint covers whole.
    covered_wal_file: Option<u64>,
    /// Counted when saving begins.
    slices_left: usize,
}

impl CheckpointSaver {
    pub(super) fn new(hosts_per_slice: usize, slice_every: Duration, now: Instant) -> Self {
        Self {
            uncommitted: Vec::new(),
            saving: VecDeque::new(),
            hosts_per_slice: hosts_per_slice.max(1),
            slice_every,
            next_slice_at: now,
            unsaved: 0,
        }
    }

    pub(super) fn push(&mut self, checkpoint: WindowCheckpoint, covered_wal_file: Option<u64>) {
        self.uncommitted.push(CheckpointProgress { checkpoint, covered_wal_file, slices_left: 0 });
    }

    /// Begins to save the checkpoints that waited for a commit. `failures` is the count after that commit.
    pub(super) fn after_commit(
        &mut self,
        registry: &HostRegistry,
        failures: u64,
        report: &mut dyn FnMut(WriteEvent),
    ) {
        for mut progress in std::mem::take(&mut self.uncommitted) {
            // Windows from before a failure claim frames that are not stored. After a restart, those would
            // be dropped as duplicates.
            if progress.checkpoint.failures != failures || SAVING_MAX <= self.saving.len() {
                self.give_up(&progress.checkpoint, report);
                continue;
            }

            // The slices also write hosts' records, which may have changed without their windows.
            let hosts = progress.checkpoint.hosts.len().max(registry.behind());
            progress.slices_left = hosts.div_ceil(self.hosts_per_slice).max(1);
            self.saving.push_back(progress);
        }
    }

    /// Returns when [`Self::save_slice`] is due, if there is anything to save.
    pub(super) fn timeout(&self) -> Option<Instant> {
        (!self.saving.is_empty()).then_some(self.next_slice_at)
    }

    pub(super) fn save_slice(
        &mut self,
        store: &mut StoreWriter,
        registry: &HostRegistry,
        now: Instant,
        report: &mut dyn FnMut(WriteEvent),
    ) {
        let Some(mut progress) = self.saving.pop_front() else { return };
        self.next_slice_at = now + self.slice_every;

        let hosts = &mut progress.checkpoint.hosts;
        let slice = hosts.split_off(hosts.len().saturating_sub(self.hosts_per_slice));
        if let Err(error) = registry.save(&slice, self.hosts_per_slice) {
            log::error!("hosts and windows are kept in memory only for now: {error}");
            hosts.extend(slice);
            return self.give_up(&progress.checkpoint, report);
        }

        progress.slices_left -= 1;
        if 0 < progress.slices_left {
            self.saving.push_front(progress);
        } else if progress.checkpoint.unkept == self.unsaved {
            // Only with equal counts does it include the hosts of every checkpoint that was given up.
            store.windows_kept(progress.covered_wal_file);
        }
    }

    pub(super) fn awaits_commit(&self) -> bool {
        !self.uncommitted.is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.uncommitted.is_empty() && self.saving.is_empty()
    }

    fn give_up(&mut self, checkpoint: &WindowCheckpoint, report: &mut dyn FnMut(WriteEvent)) {
        self.unsaved += 1;
        let hosts = checkpoint.hosts.iter().map(|(host, _)| *host).collect();
        report(WriteEvent::Unkept { unkept: self.unsaved, hosts });
    }
}

/// The number of hosts to save between two commits. This takes a few milliseconds.
pub const HOSTS_AT_ONCE: usize = 250;
/// Checkpoints that may wait to be saved. Further ones are given up.
const SAVING_MAX: usize = 2;
