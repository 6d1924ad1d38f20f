//! The spool holds frames that the ring has no room for until a broker takes them: on disk, or in a little
//! memory if the disk cannot be written.
//!
//! ```text
//!                                put ──▶ memory ──flush──▶ disk (files of a journal)
//!  next ──▶ losses of the disk │ disk: oldest first │ losses of memory │ memory: newest
//!  release(mark) on each acknowledgement; rewind() on a new connection
//!
//!  DIR/spool/…log   records: 1 frame │ 2 schema id, its message │ 3 mark: all before is acknowledged
//!                            4 a row, as its difference from the one before in this file
//! ```
//!
//! Frames are in order, boot after boot, and all are older than those in the ring. Each file has two copies
//! of the schemas of its rows. Rows are stored whole at first, so that one damaged record costs no others.
//! Once a sixteenth of the room is used they are differences, a tenth of the size, and a damaged one costs up
//! to 60 rows of its section. An empty spool has no directory.
//! The network's thread writes the spool, and only while nothing is being replayed.
//!
//! **It always starts.** Damaged records are logged and skipped, and unreadable files are moved aside. If
//! the disk cannot be written, frames stay in memory and the disk is retried from time to time.
//!
//! The disk belongs to the host, so a spool leaves as much of it free as it occupies. Beyond that it treats
//! the disk as full.
//!
//! **When full.** On disk the oldest rows are thinned to one in 10 s, then to one a minute, and then the
//! oldest file is removed. In memory the oldest frame is dropped. Each gap is counted ([`SpoolCounters`])
//! and reported by a loss frame, which is sent in its place and has its last sequence number.

mod clocks;
mod config;
mod counters;
mod disk;
mod item;
mod lost;
mod record;
mod repair;
mod thinning;
mod unsaved;

pub(crate) use clocks::ClockReading;
pub use config::SpoolConfig;
pub(crate) use counters::SpoolSection;
pub use counters::{SpoolCounters, SpoolStats};
pub use item::{SpoolMark, SpooledItem};
pub(crate) use unsaved::UnsavedFrames;

use crate::ring::RingReader;
use crate::schemas::SchemaTableState;
use bytes::Bytes;
use clocks::RunClocks;
use disk::SpoolFiles;
use item::{SpoolLocation, schema_of};
use lost::{LossQueue, LostFrames};
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_wire::frame::{self, FrameHeader};
use strobe_wire::ids::{BootId, HostId, SchemaId};
use unsaved::UnsavedNote;

/// Frames that wait on the disk, and in memory, until a broker takes them.
#[derive(Debug)]
pub struct Spool {
    config: SpoolConfig,
    host: HostId,
    boot: BootId,
    disk_losses: LossQueue,
    disk: Option<SpoolFiles>,
    memory_losses: LossQueue,
    memory: VecDeque<HeldFrame>,
    memory_bytes: usize,
    /// The encoded schemas of the rows in `memory`.
    schemas: BTreeMap<SchemaId, Bytes>,
    /// How far [`Self::next`] has read each queue.
    read: SpoolReadPosition,
    /// The first and last sequence number of this boot's frames in the spool.
    boot_range: Option<(u64, u64)>,
    /// When the disk is tried again.
    retry: Option<Instant>,
    /// The agent is stopping, so whatever stays in memory will be lost.
    is_closing: bool,
    complaint: Option<String>,
    clocks: RunClocks,
    unsaved: UnsavedNote,
    counters: Arc<SpoolCounters>,
}

#[derive(Clone, Copy, Debug, Default)]
struct SpoolReadPosition {
    disk_losses: usize,
    memory_losses: usize,
    memory: usize,
}

/// A frame in memory.
#[derive(Clone, Debug)]
pub(crate) struct HeldFrame {
    pub(crate) header: FrameHeader,
    pub(crate) bytes: Bytes,
}

impl Spool {
    /// Changes the size limit on disk. Any excess is evicted with the next write.
    pub(crate) fn resize(&mut self, disk_bytes_max: u64) {
        self.config.disk_bytes_max = disk_bytes_max;
        if let Some(disk) = &mut self.disk {
            disk.resize(disk_bytes_max);
        }
    }

    /// Opens the spool for one boot of a host, with any frames that earlier boots have left.
    #[must_use]
    pub fn open_for_boot(
        config: SpoolConfig,
        host: HostId,
        boot: BootId,
        counters: Arc<SpoolCounters>,
    ) -> Self {
        let mut spool = Self {
            clocks: RunClocks::load(&config.dir),
            unsaved: UnsavedNote::beside(&config.dir),
            config,
            host,
            boot,
            disk_losses: LossQueue::default(),
            disk: None,
            memory_losses: LossQueue::default(),
            memory: VecDeque::new(),
            memory_bytes: 0,
            schemas: BTreeMap::new(),
            read: SpoolReadPosition::default(),
            boot_range: None,
            retry: None,
            is_closing: false,
            complaint: None,
            counters,
        };

        // If the directory's existence cannot be checked, it may still hold frames.
        if spool.config.dir.try_exists().unwrap_or(true) {
            match SpoolFiles::open(&spool.config) {
                Ok(disk) => spool.disk = Some(disk),
                Err(why) => log::error!("cannot read the spool: {why}"),
            }
        }

        if let Some(lost) = spool.unsaved.take_lost() {
            let frames = lost.last - lost.first + 1;
            log::warn!("the last run was killed during an outage, and has lost {frames} frames");
            spool.counters.lost(frames);
            spool.memory_losses.add(lost);

            // This run may be killed as soon. If the disk fails, the report waits in memory for the next flush.
            drop(spool.write());
        }
        spool.update_gauges();
        spool
    }

    /// Returns whether nothing is left to send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.disk.is_none()
            && self.memory.is_empty()
            && self.disk_losses.is_empty()
            && self.memory_losses.is_empty()
    }

    /// Returns the sequence numbers of this boot's frames in the spool.
    #[must_use]
    pub fn boot_range(&self) -> Option<RangeInclusive<u64>> {
        self.boot_range.map(|(first, last)| first..=last)
    }

    /// Returns whether all of its frames would outlast the agent.
    pub(crate) fn is_synced(&self) -> bool {
        self.memory.is_empty()
    }

    /// Notes the frames that the next run has to report if this one is killed. `None` means that there is no outage.
    pub(crate) fn note_unsaved(&mut self, frames: Option<UnsavedFrames>) {
        match frames {
            Some(frames) => self.unsaved.write(self.boot, frames),
            None => self.unsaved.clear(),
        }
    }

    /// Notes how the host's clocks stand. Call it before [`Self::next`], and after frames may have gone to the disk.
    pub(crate) fn note_clocks(&mut self, reading: ClockReading) {
        self.clocks.note(self.boot, reading, self.disk.is_some());
    }

    /// Takes the pending warning, for the caller to log.
    pub(crate) fn take_warning(&mut self) -> Option<String> {
        self.complaint.take()
    }

    /// Moves the ring's frames here if it is half full, or the next tick may not fit. No connection may be reading it.
    pub(crate) fn spill(&mut self, now: Instant, ring: &mut RingReader, table: &SchemaTableState) {
        if ring.needs_emptying() {
            self.keep(ring, table, ring.slots());
            self.flush(now);
        }
    }

    /// Moves up to `most` of the ring's oldest frames here. No connection may be reading the ring.
    pub(crate) fn keep(&mut self, ring: &mut RingReader, table: &SchemaTableState, most: u64) {
        // Frames that were sent but not acknowledged have to be included.
        ring.rewind();
        let mut last = None;
        for _ in 0..most {
            let Some(slot) = ring.next() else { break };
            self.put(&slot, table);
            last = Some(slot.ticket());
        }
        if let Some(ticket) = last {
            ring.release(ticket);
        }
        ring.rewind();
    }

    /// Adds a frame to memory, from where [`Self::flush`] writes it. Frames must come in order.
    pub fn put(&mut self, frame: &[u8], table: &SchemaTableState) {
        self.put_with(frame, &|id| table.message(id));
    }

    /// Like [`Self::put`], with another source of schemas.
    pub(crate) fn put_with(&mut self, frame: &[u8], schema: &dyn Fn(SchemaId) -> Option<Bytes>) {
        let Ok(header) = frame::open(frame).map(|frame| frame.header) else {
            // Frames from the ring always open. One that does not could not be sent either.
            return;
        };

        // Copy the schema now: the table may evict it once the frame has left the ring.
        if let Some(id) = schema_of(&header)
            && !self.schemas.contains_key(&id)
            && let Some(message) = schema(id)
        {
            if SCHEMAS_MAX <= self.schemas.len() {
                let memory = &self.memory;
                let is_used = |id| memory.iter().any(|held| schema_of(&held.header) == Some(id));
                self.schemas.retain(|id, _| is_used(*id));
            }
            self.schemas.insert(id, message);
        }

        if header.boot == self.boot {
            let first = self.boot_range.map_or(header.seq.0, |(first, _)| first.min(header.seq.0));
            self.boot_range = Some((first, header.seq.0));
        }
        self.memory_bytes += frame.len();
        self.memory.push_back(HeldFrame { header, bytes: Bytes::copy_from_slice(frame) });
        self.counters.kept(1);
    }

    /// Writes the frames in memory to disk. If that fails, keeps as many as the memory limit allows.
    pub fn flush(&mut self, now: Instant) {
        // Frames are about to move, which invalidates the read positions.
        self.rewind();
        if self.retry.is_none_or(|at| at <= now)
            && (!self.memory.is_empty() || !self.memory_losses.is_empty())
        {
            match self.write() {
                Ok(()) => self.retry = None,
                Err(why) => {
                    // Warn only of the first failure in a row.
                    if self.retry.replace(now + RETRY).is_none() {
                        self.complaint = Some(format!("keeping the spool in memory: {why}"));
                    }
                }
            }
        }

        // Anything still in memory was not written. The newest frames are the ones to keep.
        while self.config.memory_bytes_max < self.memory_bytes
            && let Some(oldest) = self.memory.pop_front()
        {
            self.memory_bytes = self.memory_bytes.saturating_sub(oldest.bytes.len());
            self.counters.lost(1);
            self.memory_losses.add(LostFrames::of(&oldest.header, "spool_full"));
        }
        self.update_gauges();
    }

    /// Flushes for the last time and records how far frames are acknowledged. It ignores the retry delay,
    /// and may use all free space on the disk.
    pub fn close(&mut self, now: Instant) {
        (self.retry, self.is_closing) = (None, true);
        self.flush(now);
        if let Some(disk) = &mut self.disk
            && let Err(why) = disk.write_mark()
        {
            log::warn!("cannot record how much of the spool was acknowledged: {why}");
        }
        if self.is_synced() {
            self.unsaved.clear();
        } else {
            log::error!(
                "{} frames were lost at shutdown: they could not be written to disk",
                self.memory.len()
            );
        }
    }

    /// Returns the next item to send. It stays in the spool until it is released.
    #[expect(clippy::should_implement_trait, reason = "what is given may be asked for again")]
    pub fn next(&mut self) -> Option<SpooledItem> {
        // The four queues are read from oldest to newest, so that sequence numbers ascend.
        if let Some(lost) = self.disk_losses.at(self.read.disk_losses) {
            self.read.disk_losses += 1;
            return Some(lost.to_item(self.host, SpoolLocation::DiskLosses));
        }

        if let Some(disk) = &mut self.disk {
            if let Some(mut found) = disk.next(self.host) {
                if let SpooledItem::Frame { bytes, mark, .. } = &mut found
                    && mark.boot != self.boot
                    && let Some(corrected) = self.clocks.correct(bytes)
                {
                    *bytes = corrected;
                }
                return Some(found);
            }
            if disk.is_done() {
                self.remove_disk();
            }
        }

        if let Some(lost) = self.memory_losses.at(self.read.memory_losses) {
            self.read.memory_losses += 1;
            return Some(lost.to_item(self.host, SpoolLocation::MemoryLosses));
        }

        let held = self.memory.get(self.read.memory)?;
        self.read.memory += 1;
        let (boot, seq) = (held.header.boot, held.header.seq.0);
        let mark = SpoolMark { boot, seq, place: SpoolLocation::Memory };
        Some(SpooledItem::Frame {
            schema: schema_of(&held.header),
            bytes: held.bytes.clone(),
            mark,
        })
    }

    /// Looks up an encoded schema that [`Self::next`] did not return before its row, because the row is in
    /// memory or the first copy on disk is damaged.
    #[must_use]
    pub fn schema(&mut self, id: SchemaId) -> Option<Bytes> {
        let here = self.schemas.get(&id).cloned();
        here.or_else(|| self.disk.as_mut()?.schema(id))
    }

    /// Removes an acknowledged frame. Frames must be released in the order in which they were returned.
    pub fn release(&mut self, mark: SpoolMark) {
        // Read positions count from the front of their queues, so each removal moves them back by one.
        match mark.place {
            SpoolLocation::DiskLosses => {
                self.read.disk_losses -= usize::from(self.disk_losses.pop());
            }
            SpoolLocation::MemoryLosses => {
                self.read.memory_losses -= usize::from(self.memory_losses.pop());
            }
            SpoolLocation::Memory => {
                if let Some(held) = self.memory.pop_front() {
                    self.memory_bytes = self.memory_bytes.saturating_sub(held.bytes.len());
                    self.read.memory = self.read.memory.saturating_sub(1);
                }
                if self.memory.is_empty() {
                    self.free_memory();
                }
            }
            SpoolLocation::Disk(position) => {
                if let Some(disk) = &mut self.disk {
                    disk.release(position);
                    if disk.is_done() {
                        self.remove_disk();
                    }
                }
            }
        }

        // The next greeting must announce only the frames that are still to come.
        if mark.boot == self.boot {
            let rest = self.boot_range.filter(|(_, last)| mark.seq < *last);
            self.boot_range = rest.map(|(_, last)| (mark.seq + 1, last));
        }
        self.counters.sent(1);
        self.update_gauges();
    }

    /// Makes [`Self::next`] start again at the first unreleased frame.
    pub fn rewind(&mut self) {
        self.read = SpoolReadPosition::default();
        if let Some(disk) = &mut self.disk {
            disk.rewind();
        }
    }

    /// Deletes the journal once all of it is acknowledged.
    fn remove_disk(&mut self) {
        if let Some(disk) = self.disk.take()
            && let Err(why) = disk.remove()
        {
            self.complaint = Some(format!("cannot remove the empty spool: {why}"));
        }
        self.update_gauges();
    }

    fn free_memory(&mut self) {
        // New collections, unlike `clear`, also free the capacity.
        self.memory = VecDeque::new();
        self.schemas = BTreeMap::new();
        self.memory_bytes = 0;
    }

    /// Moves the frames in memory to disk, one batch per commit.
    fn write(&mut self) -> Result<(), String> {
        let disk = match &mut self.disk {
            Some(disk) => disk,
            None => self.disk.insert(SpoolFiles::open(&self.config)?),
        };

        if !self.is_closing {
            disk.check_free_space(self.memory_bytes as u64)?;
        }

        // The frames dropped from memory were older than those still in it, so their losses go first.
        while let Some(lost) = self.memory_losses.at(0) {
            disk.append(&lost.seal(self.host), None, &self.schemas)?;
            disk.commit(&self.schemas)?;
            self.memory_losses.pop();
        }

        // A frame leaves memory only after its commit, so a failed write loses nothing.
        while !self.memory.is_empty() {
            let batch = self.memory.len().min(BATCH);
            for held in self.memory.range(..batch) {
                disk.append(&held.bytes, schema_of(&held.header), &self.schemas)?;
            }
            disk.commit(&self.schemas)?;
            for held in self.memory.drain(..batch) {
                self.memory_bytes = self.memory_bytes.saturating_sub(held.bytes.len());
            }
        }

        let room = disk.make_room(&mut self.disk_losses, &self.counters);
        self.free_memory();
        room
    }

    fn update_gauges(&self) {
        let disk_bytes = self.disk.as_ref().map_or(0, SpoolFiles::bytes);
        self.counters.set_bytes(disk_bytes, self.memory_bytes as u64);
    }
}

/// Returns the loss frame that replaces a row whose schema is no longer known.
pub(crate) fn no_schema(of: &FrameHeader) -> Bytes {
    LostFrames::of(of, "no_schema").seal(of.host)
}

/// With this many schemas in memory, those that no row there needs are dropped.
const SCHEMAS_MAX: usize = 512;
/// Frames per commit: at most 256 KiB, and usually half of that.
const BATCH: usize = 64;
/// The time until a disk that failed is tried again.
const RETRY: Duration = Duration::from_secs(30);

#[cfg(test)]
mod tests;
