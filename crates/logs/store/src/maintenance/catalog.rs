//! Changes the list of segments, first in memory and then on disk.
//!
//! Readers see a change at once. [`SegmentCatalog::flush`] writes the manifest, and only then removes the files that
//! the previous one needed. After a failure it can simply be called again.

use crate::directory::{
    GONE_EXTENSION, SEGMENT_EXTENSION, StoreDirectory, remove_if_present, sync_dir,
};
use crate::error::{LogStoreError, io_error};
use crate::segment::reader::{Segment, SegmentFile};
use crate::state::{SharedState, StoreView, lock};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use strobe_journal::disk::OutputFile;

/// The only writer of the manifest.
#[derive(Debug)]
pub(crate) struct SegmentCatalog {
    shared: Arc<SharedState>,
    repairs: PendingRepairs,
    /// Files whose entries are in another segment now, or that were never finished.
    obsolete: Vec<Arc<SegmentFile>>,
    /// Segments that retention has dropped. They may be removed before the manifest is written.
    dropped: Vec<Segment>,
}

/// How the directory differs from the view.
#[derive(Debug, Default)]
pub(crate) struct PendingRepairs {
    pub(crate) is_manifest_stale: bool,
    pub(crate) are_deletions_stale: bool,
    /// The numbers of the `.gone` files.
    pub(crate) markers: Vec<u64>,
    /// The highest segment number that has been used.
    pub(crate) last_number: u64,
    /// The last WAL file from before this start.
    pub(crate) wal_through: u64,
    /// How many of those files, the manifest and the list of deletions wait for encryption.
    pub(crate) plain_files: u64,
}

impl SegmentCatalog {
    pub(crate) fn new(shared: Arc<SharedState>, repairs: PendingRepairs) -> Self {
        let catalog = Self { shared, repairs, obsolete: Vec::new(), dropped: Vec::new() };
        catalog.publish_processed(None);
        catalog
    }

    pub(super) fn next_number(&mut self) -> u64 {
        self.repairs.last_number += 1;
        self.repairs.last_number
    }

    /// Changes what the manifest records.
    pub(super) fn update(&mut self, change: impl FnOnce(&mut StoreView)) {
        self.shared.update(change);
        self.repairs.is_manifest_stale = true;
    }

    pub(super) fn replace(&mut self, inputs: &[Segment], output: Option<Segment>) {
        self.unlist(inputs, output);
        self.obsolete.extend(inputs.iter().map(|input| Arc::clone(&input.file)));
    }

    pub(super) fn drop_segments(&mut self, segments: Vec<Segment>) {
        if !segments.is_empty() {
            self.unlist(&segments, None);
            self.dropped.extend(segments);
        }
    }

    /// Removes a file that was never listed.
    pub(super) fn discard(&mut self, number: u64) {
        let dir = &self.shared.dir;
        let path = dir.segment_file(number, SEGMENT_EXTENSION);
        if remove_if_present(&path).and_then(|()| sync_dir(&dir.segments())).is_err() {
            self.obsolete.push(Arc::new(SegmentFile::new(dir, number)));
            self.repairs.is_manifest_stale = true;
        }
    }

    /// Makes the directory match the view. `job_epoch` is that of a segment which is still being written.
    pub(super) fn flush(&mut self, job_epoch: Option<u64>) -> Result<(), LogStoreError> {
        if self.repairs.is_manifest_stale {
            let view = self.shared.view();
            self.save_manifest(&view)?;
            self.remove_files(view.checkpoint.wal_through)?;

            if self.repairs.are_deletions_stale {
                let _deleting = lock(&self.shared.deleting);
                self.shared.view().deletions.save(&self.shared.dir)?;
                self.repairs.are_deletions_stale = false;
            }
            if view.checkpoint.wal_through >= self.repairs.wal_through {
                self.shared.counters.plain_files.store(0, Relaxed);
            }
            self.repairs.is_manifest_stale = false;
        }
        self.publish_processed(job_epoch);
        Ok(())
    }

    fn unlist(&mut self, removed: &[Segment], added: Option<Segment>) {
        let mut numbers: Vec<_> = removed.iter().map(|segment| segment.summary.number).collect();
        numbers.sort_unstable();
        self.update(|view| {
            let segments = Arc::make_mut(&mut view.segments);
            segments.retain(|segment| numbers.binary_search(&segment.summary.number).is_err());
            segments.extend(added);
        });
        numbers.into_iter().for_each(|number| self.shared.indexes.forget(number));
    }

    fn save_manifest(&mut self, view: &StoreView) -> Result<(), LogStoreError> {
        let dir = &self.shared.dir;
        match view.manifest().save(dir) {
            // Retention has to work on a full disk. An empty file takes no block.
            Err(LogStoreError::Full { .. }) if !self.dropped.is_empty() => {
                while let Some(segment) = self.dropped.last() {
                    self.repairs.markers.push(segment.summary.number);
                    create_marker(dir, segment.summary.number)?;
                    segment.file.remove()?;
                    self.dropped.pop();
                }
                view.manifest().save(dir)
            }
            saved => saved,
        }
    }

    fn remove_files(&mut self, wal_through: u64) -> Result<(), LogStoreError> {
        let dir = &self.shared.dir;
        self.obsolete.extend(self.dropped.drain(..).map(|segment| segment.file));
        if !self.obsolete.is_empty() || !self.repairs.markers.is_empty() {
            self.obsolete.iter().try_for_each(|file| file.remove())?;
            for &number in &self.repairs.markers {
                remove_if_present(&dir.segment_file(number, GONE_EXTENSION))?;
            }
            sync_dir(&dir.segments())?;
            self.obsolete.clear();
            self.repairs.markers.clear();
        }

        let mut wal = lock(&self.shared.wal);
        wal.remove_through(wal_through)?;
        self.shared.counters.wal_bytes.store(wal.bytes(), Relaxed);
        Ok(())
    }

    /// Call it only while no file exists that the view does not have.
    fn publish_processed(&self, job_epoch: Option<u64>) {
        let live = lock(&self.shared.live);
        let view = Arc::clone(&live.view);
        let unfinished = live.committing_epoch.into_iter().chain(job_epoch);
        drop(live);

        let heads = view.heads().filter_map(|head| head.epoch());
        let segments = view.segments.iter().map(|segment| segment.summary.epoch);
        let lowest =
            unfinished.chain(heads).chain(segments).fold(view.deletions.last_number, u64::min);
        self.shared.counters.processed_through.store(lowest, Relaxed);
    }
}

fn create_marker(dir: &StoreDirectory, number: u64) -> Result<(), LogStoreError> {
    let path = dir.segment_file(number, GONE_EXTENSION);
    let created = OutputFile::create(&path).and_then(|file| file.sync_data());
    created.map_err(io_error("create", &path))?;
    sync_dir(&dir.segments())
}
