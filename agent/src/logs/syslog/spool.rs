//! Keeps syslog batches on disk, in `logs/syslog/`, until a broker has acknowledged them.
//!
//! ```text
//! record: the position up to which all is acknowledged (file, offset: u64 LE) | a batch, encrypted if the directory is
//!
//! … removed … acknowledged ── sent ── synced
//! ```
//!
//! After a crash, sending starts at the last position that a record names. The broker drops what it already has.

use crate::logs::queue::{BatchNumber, LogSender};
use crate::logs::records::RecordBatch;
use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use strobe_journal::{
    Journal, JournalDamage, JournalPosition, RecoveredJournal, ScanBounds, VisitFlow, free_bytes,
};
use strobe_wire::at_rest;
use strobe_wire::logs::{BATCH_BYTES_MAX, LogBatch};

#[derive(Debug)]
pub(super) struct SyslogSpool {
    journal: Journal,
    dir: PathBuf,
    bytes_max: u64,
    acknowledged: JournalPosition,
    /// The acknowledged position in the last record.
    recorded: JournalPosition,
    sent: JournalPosition,
    in_flight: VecDeque<SentBatch>,
    pub(super) has_unsent: bool,
    /// Records that were not acknowledged cannot be read.
    pub(super) is_damaged: bool,
}

#[derive(Clone, Copy, Debug)]
struct SentBatch {
    number: BatchNumber,
    end: JournalPosition,
}

impl SyslogSpool {
    pub(super) fn open(dir: &Path, bytes_max: u64) -> io::Result<Self> {
        let mut acknowledged = JournalPosition::default();
        let RecoveredJournal { journal, damage } =
            Journal::recover(dir, BOUNDS, &mut |_, mut record| {
                acknowledged = acknowledged.max(take_position(&mut record).unwrap_or_default());
            })
            .map_err(io::Error::other)?;

        let mut is_damaged = false;
        for place in damage.iter().filter(|place| position_of(place) >= acknowledged) {
            log::warn!(
                "{} is damaged at offset {}: {}",
                place.path.display(),
                place.offset,
                place.why
            );
            is_damaged = true;
        }
        Ok(Self {
            has_unsent: !journal.closed().is_empty(),
            journal,
            dir: dir.to_owned(),
            bytes_max,
            acknowledged,
            recorded: acknowledged,
            sent: acknowledged,
            in_flight: VecDeque::new(),
            is_damaged,
        })
    }

    /// Stores a batch durably. After an error, nothing of it is stored.
    pub(super) fn append(&mut self, batch: &LogBatch) -> io::Result<()> {
        let mut encoded = Vec::new();
        batch.encode(&mut encoded);
        self.commit(&at_rest::encrypt(&self.dir, &encoded)?)?;
        self.has_unsent = true;

        // A file is removed as a whole. If this fails, the file only grows.
        if self.journal.active_bytes() >= (self.bytes_max / 16).min(FILE_BYTES_MAX) {
            let _ = self.journal.rotate();
        }
        Ok(())
    }

    /// Sends the next batch. The queue has room.
    pub(super) fn forward(&mut self, sender: &LogSender) -> io::Result<()> {
        let mut batch = RecordBatch::default();
        self.sent = self
            .journal
            .read(self.sent, &mut |_, mut record| {
                if take_position(&mut record).is_some() && !record.is_empty() {
                    match at_rest::decrypt(&self.dir, record)
                        .ok()
                        .and_then(|plain| LogBatch::decode(&plain).ok())
                    {
                        Some(stored) => stored.runs.into_iter().for_each(|run| batch.push_run(run)),
                        None => self.is_damaged = true,
                    }
                }
                if batch.is_full() { VisitFlow::Stop } else { VisitFlow::More }
            })
            .map_err(io::Error::other)?;
        self.has_unsent = batch.is_full();

        let number = match batch.is_empty() {
            true => self.in_flight.back().map(|sent| sent.number).unwrap_or_default(),
            false => sender.try_send(batch.batch()).expect("the queue had room"),
        };
        self.in_flight.push_back(SentBatch { number, end: self.sent });
        Ok(())
    }

    /// Removes the files whose batches are all acknowledged. Returns the next batch that is waited for.
    pub(super) fn acknowledge(&mut self, number: BatchNumber) -> Option<BatchNumber> {
        while let Some(sent) = self.in_flight.pop_front_if(|sent| sent.number <= number) {
            self.acknowledged = sent.end;
        }
        while let Some(&(file, _)) =
            self.journal.closed().first().filter(|(file, _)| *file < self.acknowledged.file)
        {
            if self.journal.remove(file).is_err()
                || self.journal.closed().first().is_some_and(|(first, _)| *first == file)
            {
                break;
            }
        }
        self.in_flight.front().map(|sent| sent.number)
    }

    /// Records what has been acknowledged, so that the next start need not send it again.
    pub(super) fn close(mut self) -> io::Result<()> {
        if self.acknowledged == self.recorded { Ok(()) } else { self.commit(&[]) }
    }

    /// Returns whether some batch has not been acknowledged.
    pub(super) fn is_waiting(&self) -> bool {
        self.has_unsent || !self.in_flight.is_empty()
    }

    pub(super) fn waiting_bytes(&self) -> u64 {
        let closed =
            self.journal.closed().iter().filter(|(file, _)| *file >= self.acknowledged.file);
        let bytes = closed.map(|(_, bytes)| bytes).sum::<u64>() + self.journal.active_bytes();
        bytes.saturating_sub(self.acknowledged.offset)
    }

    /// Returns whether messages should be refused. The end of the disk is left to the metrics.
    pub(super) fn is_full(&self) -> bool {
        let waiting = self.waiting_bytes();
        waiting >= self.bytes_max
            || (waiting >= RESERVE_BYTES
                && free_bytes(&self.dir).is_ok_and(|free| free < FREE_BYTES_MIN))
    }

    /// Returns whether gap markers still fit, which they do for a while after messages no longer do.
    pub(super) fn has_room_for_markers(&self) -> bool {
        self.waiting_bytes() < self.bytes_max + RESERVE_BYTES
    }

    fn commit(&mut self, payload: &[u8]) -> io::Result<()> {
        let JournalPosition { file, offset } = self.acknowledged;
        let result = self.journal.append(&[&file.to_le_bytes(), &offset.to_le_bytes(), payload]);
        result.and_then(|()| self.journal.commit()).map_err(|error| {
            self.journal.discard();
            io::Error::other(error)
        })?;
        self.recorded = self.acknowledged;
        Ok(())
    }
}

fn take_position(record: &mut &[u8]) -> Option<JournalPosition> {
    let mut take = || Some(u64::from_le_bytes(record.split_off(..8)?.try_into().ok()?));
    Some(JournalPosition { file: take()?, offset: take()? })
}

fn position_of(damage: &JournalDamage) -> JournalPosition {
    let digits = damage.path.file_stem().and_then(|stem| stem.to_str());
    let file = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok());
    JournalPosition { file: file.unwrap_or(u64::MAX), offset: damage.offset }
}

const BOUNDS: ScanBounds = ScanBounds { record_bytes_max: BATCH_BYTES_MAX, read_bytes: 64 << 10 };
const FILE_BYTES_MAX: u64 = 4 << 20;
const RESERVE_BYTES: u64 = 1 << 20;
const FREE_BYTES_MIN: u64 = 64 << 20;
