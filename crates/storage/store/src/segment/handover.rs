//! Segments on their way from a broker that leaves its cluster to one that stays.
//!
//! ```text
//!  there: everything sealed and rolled up ──PortableSegment, piece by piece──▶ DIR/handed-over/BROKER/*.part
//!  here:  whole, checked, synced: *.seg ──all of them at once: adopt──▶ DIR/segments/KIND-N-ORIGIN-M.seg
//! ```
//!
//! A segment is identified everywhere by the disk that it was sealed on and its number there. Both are in
//! its file name, so a segment that arrives twice, or is handed on again, is recognised. None of a broker's
//! segments is read until all have arrived.
//!
//! Samples from two brokers form one series, deduplicated by time. Adopted rollups are not computed again:
//! they are merged at read time like those of a live peer ([`crate::read::rollup_merge`]).

use super::portable::PortableSegment;
use super::reader::{Segment, SegmentWithFooter};
use crate::compact::horizon::RetentionHorizon;
use crate::compact::level::{HOURS, MINUTES};
use crate::compact::maintenance;
use crate::directory::{SEGMENTS_DIR, number_in_name};
use crate::encryption::pages::PagedWriter;
use crate::error::io_error;
use crate::label_history::StoredLabels;
use crate::state::StoreState;
use crate::{Store, StoreError, StoreWriter};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use strobe_journal::{disk, free_bytes};

/// Identifies a segment across brokers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct SegmentId {
    /// The number of the disk that it was sealed on.
    pub origin: u64,
    /// Its number on that disk. A later rollup of a window replaces earlier ones.
    pub number: u64,
    /// The step of a rollup, or 0 for raw samples.
    pub step_ms: u32,
}

/// A segment that a leaving broker has to hand over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SegmentListing {
    /// The segment's identity.
    pub id: SegmentId,
    /// Roughly how many bytes will be sent.
    pub bytes: u64,
}

/// A segment that is being sent.
#[derive(Debug)]
pub struct SentSegment {
    segment: PortableSegment,
    /// The length of what is sent.
    pub bytes: u64,
    /// The CRC32C of what is sent.
    pub checksum: u32,
}

/// From when raw samples and minutes are complete. Older times are only in the next coarser level.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WholeFrom {
    /// The start of complete raw samples.
    pub raw_ms: i64,
    /// The start of complete minutes.
    pub minutes_ms: i64,
}

/// Segments that are withheld from local readers because another broker answers for them.
#[derive(Debug)]
pub struct HiddenSegments(Arc<Vec<Arc<Segment>>>);

/// A segment that arrives from another broker: [`Self::append`] its pieces, then [`Self::finish`].
#[derive(Debug)]
pub struct IncomingSegment {
    path: PathBuf,
    out: PagedWriter,
    bytes: u64,
    checksum: u32,
}

impl SentSegment {
    /// Reads up to `length` bytes from `offset` on.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>, StoreError> {
        self.segment.read(offset, length)
    }
}

impl Store {
    /// Lists all segments, sorted by id. `disk` is the origin of those that were sealed here.
    #[must_use]
    pub fn segment_listings(&self, disk: u64) -> Vec<SegmentListing> {
        let segments = self.shared.segments();
        let listing = |segment: &Arc<Segment>| SegmentListing {
            id: id_of(segment, disk),
            bytes: segment.bytes,
        };
        let mut all: Vec<_> = segments.iter().map(listing).collect();
        all.sort_by_key(|listing| listing.id);
        all
    }

    /// Opens a segment to be sent; none if retention has removed it.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn sent_segment(
        &self,
        id: SegmentId,
        disk: u64,
    ) -> Result<Option<SentSegment>, StoreError> {
        let segments = self.shared.segments();
        let Some(segment) = segments.iter().find(|segment| id_of(segment, disk) == id) else {
            return Ok(None);
        };
        let segment = PortableSegment::open(segment)?;
        let (bytes, checksum) = (segment.bytes(), segment.checksum()?);
        Ok(Some(SentSegment { segment, bytes, checksum }))
    }

    /// Returns from when this store's levels are complete.
    #[must_use]
    pub fn whole_from(&self) -> WholeFrom {
        let RetentionHorizon { raw_ms, minutes_ms } = self.horizon();
        WholeFrom { raw_ms, minutes_ms }
    }

    /// Returns how many bytes of another broker's history fit without displacing anything.
    #[must_use]
    pub fn room_bytes(&self) -> u64 {
        let (config, counts) = (self.shared.config(), self.counts());
        let free = free_bytes(&config.dir).unwrap_or(0).saturating_sub(config.free_bytes_min);

        // As in retention, the WAL counts for at most half of the size cap.
        let log_bytes = counts.wal_bytes.min(config.bytes_max / 2);
        let under_cap =
            config.bytes_max.saturating_sub(counts.segment_bytes.saturating_add(log_bytes));

        // Spare files go as the others arrive.
        free.min(under_cap).saturating_add(self.spare_bytes())
    }

    /// Returns a segment file that a handover would leave behind, because it could not be opened at the start.
    #[must_use]
    pub fn unopened_segment(&self) -> Option<PathBuf> {
        let unopened = self.shared.unopened_segments.lock().unwrap_or_else(PoisonError::into_inner);
        unopened.iter().find(|path| path.symlink_metadata().is_ok()).cloned()
    }

    /// Makes reads of rollups warn from now on. Call it before another broker is asked to adopt the segments.
    pub fn announce_handover(&self) {
        self.shared.is_handing_over.store(true, Ordering::Release);
    }

    /// Withholds all segments from readers, except that queries still find their samples by time. The files stay.
    #[must_use]
    pub fn hide_segments(&self) -> HiddenSegments {
        HiddenSegments(self.shared.hide_segments())
    }

    /// Makes hidden segments readable again.
    pub fn show_segments(&self, hidden: HiddenSegments) {
        self.shared.show_segments(hidden.0);
    }

    /// Returns the segments that were adopted from other disks.
    #[must_use]
    pub fn adopted_segments(&self) -> BTreeSet<SegmentId> {
        let segments = self.shared.segments();
        segments.iter().filter(|s| s.origin != 0).map(|segment| id_of(segment, 0)).collect()
    }

    /// Returns a broker's segments that have arrived completely and wait to be adopted.
    #[must_use]
    pub fn waiting_segments(&self, broker: u64) -> BTreeSet<SegmentId> {
        let files = segment_paths(&waiting_dir(&self.shared, broker));
        files.iter().filter_map(|path| parse_file_name(path)).collect()
    }

    /// Returns whether there are segments that maintenance does not see: unopened ones, or those of a handover.
    pub(crate) fn has_unlisted_segments(&self) -> bool {
        let mut senders = fs::read_dir(self.shared.config().dir.join(WAITING_DIR))
            .into_iter()
            .flatten()
            .flatten();
        self.shared.is_handing_over.load(Ordering::Acquire)
            || self.unopened_segment().is_some()
            || senders.any(|it| !segment_paths(&it.path()).is_empty())
    }

    /// Starts receiving a segment from a leaving broker.
    ///
    /// # Errors
    /// The file could not be created.
    pub fn incoming_segment(
        &self,
        broker: u64,
        id: SegmentId,
    ) -> Result<IncomingSegment, StoreError> {
        let dir = waiting_dir(&self.shared, broker);
        fs::create_dir_all(&dir).map_err(io_error("create the directory", &dir))?;

        // The segment gets its local number when it is adopted.
        let path = dir.join(file_name(id, 0));
        let part = path.with_extension("part");
        let out = PagedWriter::create(&part).map_err(io_error("make", &part))?;
        Ok(IncomingSegment { path, out, bytes: 0, checksum: 0 })
    }

    /// Removes the unfinished handovers of brokers that are no longer members.
    pub fn forget_waiting(&self, is_member: &dyn Fn(u64) -> bool) {
        let dir = self.shared.config().dir.join(WAITING_DIR);
        for entry in fs::read_dir(&dir).into_iter().flatten().flatten() {
            let broker = entry.file_name().to_str().and_then(|name| name.parse().ok());
            if broker.is_some_and(|broker| !is_member(broker))
                && let Err(why) = fs::remove_dir_all(entry.path())
            {
                log::warn!("cannot remove the unused {}: {why}", entry.path().display());
            }
        }
    }
}

impl IncomingSegment {
    /// Returns how many bytes have arrived.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends the next piece.
    ///
    /// # Errors
    /// The write failed; the transfer has to start over.
    pub fn append(&mut self, piece: &[u8]) -> Result<(), StoreError> {
        let written = self.out.write_all(piece).and_then(|()| self.out.flush());
        written.map_err(io_error("write", &self.path))?;
        self.checksum = crc32c::crc32c_append(self.checksum, piece);
        self.bytes += piece.len() as u64;
        Ok(())
    }

    /// Verifies the sender's checksum and makes the segment durable.
    ///
    /// # Errors
    /// The checksum differs, or a file operation failed.
    pub fn finish(self, checksum: u32) -> Result<(), StoreError> {
        let Self { path, out, bytes, .. } = self;
        if self.checksum != checksum {
            let why = "the segment was damaged in transfer".to_owned();
            return Err(StoreError::Corrupt { path, offset: bytes, why });
        }

        // Only a synced file gets the name `.seg`, which counts as complete after a crash.
        let out = out.finish().map_err(io_error("write", &path))?;
        out.sync_data().map_err(io_error("sync", &path))?;
        disk::rename(&path.with_extension("part"), &path).map_err(io_error("rename", &path))?;
        let dir = path.parent().unwrap_or_else(|| Path::new("."));
        disk::sync_dir(dir).map_err(io_error("sync", dir))
    }
}

impl StoreWriter {
    /// Seals and rolls up everything, due or not, in preparation for a handover.
    ///
    /// # Errors
    /// A file that could not be written; the rows stay in memory and in the WAL.
    pub fn complete(&mut self, now_ms: i64) -> Result<(), StoreError> {
        maintenance::complete(self, now_ms)
    }

    /// Adds the segments that a broker sent to this store. They are readable when it returns.
    ///
    /// # Errors
    /// A file operation failed. Another call continues where this one stopped.
    pub fn adopt(
        &mut self,
        broker: u64,
        whole_from: WholeFrom,
        now_ms: i64,
    ) -> Result<(), StoreError> {
        maintenance::complete_first_window(self, now_ms)?;

        let from = waiting_dir(&self.shared, broker);
        let to = self.shared.config().dir.join(SEGMENTS_DIR);
        let mut waiting: Vec<_> = segment_paths(&from)
            .into_iter()
            .filter_map(|path| Some((parse_file_name(&path)?, path)))
            .collect();

        // New numbers follow the original order, so that the later of two rollups of a window still wins.
        waiting.sort();
        for (id, path) in waiting {
            let next = self.shared.next_segment_path("raw")?;
            let number = number_in_name(&next, 1).unwrap_or(0);
            let new = to.join(file_name(id, number));
            disk::rename(&path, &new).map_err(io_error("rename", &path))?;
        }

        // The renames must be durable before the sender is told, as it may then delete its copy.
        disk::sync_dir(&to).map_err(io_error("sync", &to))?;

        // Listing the directory also finds files that an interrupted call moved but did not register.
        let known: BTreeSet<PathBuf> = self
            .shared
            .segments()
            .iter()
            .chain(&self.shared.replaced().segments)
            .map(|segment| segment.path.clone())
            .collect();
        for path in segment_paths(&to) {
            if number_in_name(&path, 2).is_some() && !known.contains(&path) {
                self.read_adopted(&path)?;
            }
        }

        maintenance::begin_windows(self, now_ms);
        self.raise_horizon_to(whole_from)
    }

    /// Makes a segment of another broker readable.
    fn read_adopted(&mut self, path: &Path) -> Result<(), StoreError> {
        let mut damage = Vec::new();
        let SegmentWithFooter { segment, mut footer } = Segment::open(path, &mut damage)?;
        segment.read_schemas(&footer, &self.shared.schemas, &mut damage)?;
        damage.iter().for_each(|message| log::warn!("an adopted segment is damaged: {message}"));

        // A host that is known here has sent its labels itself; the segment's must not replace them.
        for (id, sent) in footer
            .sources
            .extract_if(.., |(id, _)| self.labels.contains_key(id))
            .collect::<Vec<_>>()
        {
            let mut labels = StoredLabels::read(self.labels[&id].clone());
            labels.adopt(StoredLabels::read(sent));
            self.set_labels(id, labels.write())?;
        }
        self.labels.extend(footer.sources.iter().cloned());
        self.shared.register_segment(&footer);
        self.shared.add_segment(segment);
        self.shared.note_handover();
        Ok(())
    }

    /// Raises the horizon to the sender's, but only as far as coarser rollups exist to answer instead.
    fn raise_horizon_to(&self, whole_from: WholeFrom) -> Result<(), StoreError> {
        let shared = &self.shared;
        let until = |level| shared.rolled_ms(level).saturating_add(1);
        let mut horizon = shared.horizon();
        horizon.raw_ms = horizon.raw_ms.max(whole_from.raw_ms.min(until(MINUTES)));
        horizon.minutes_ms = horizon.minutes_ms.max(whole_from.minutes_ms.min(until(HOURS)));
        shared.raise_horizon(horizon)
    }
}

/// Returns the directory where a broker's segments wait until all have arrived.
fn waiting_dir(shared: &StoreState, broker: u64) -> PathBuf {
    shared.config().dir.join(WAITING_DIR).join(broker.to_string())
}

fn id_of(segment: &Segment, disk: u64) -> SegmentId {
    // An adopted segment has a new local number, but keeps its first one as its identity.
    let number = match segment.origin {
        0 => segment.number,
        _ => number_in_name(&segment.path, 3).unwrap_or(0),
    };
    let origin = if segment.origin == 0 { disk } else { segment.origin };
    SegmentId { origin, number, step_ms: segment.step_ms }
}

fn file_name(id: SegmentId, number: u64) -> String {
    let kind = match id.step_ms {
        0 => "raw",
        step if step == MINUTES.step_ms => "min",
        _ => "hour",
    };
    format!("{kind}-{number:016x}-{:016x}-{:016x}.seg", id.origin, id.number)
}

/// The inverse of [`file_name`].
fn parse_file_name(path: &Path) -> Option<SegmentId> {
    let step_ms = match path.file_name()?.to_str()?.split('-').next()? {
        "raw" => 0,
        "min" => MINUTES.step_ms,
        "hour" => HOURS.step_ms,
        _ => return None,
    };
    let (origin, number) = (number_in_name(path, 2)?, number_in_name(path, 3)?);
    Some(SegmentId { origin, number, step_ms })
}

fn segment_paths(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let is_whole = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "seg");
    entries.map(|entry| entry.path()).filter(is_whole).collect()
}

/// In the store's directory. It has one folder for each sending broker.
const WAITING_DIR: &str = "handed-over";

#[cfg(test)]
mod tests;
