//! Copies the local logs into the database.
//!
//! It scans the store for all positions that the database lacks, and then follows new commits. If it falls further
//! behind than the store's tail reaches, it scans again.

use super::batch::{MysqlArchiveBatch, load_positions};
use super::database::MysqlError;
use super::service::MysqlArchive;
use crate::follower::LogFollower;
use mysql::Conn;
use std::ops::ControlFlow;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::{ArrivalCursor, LineFilter, ScanRequest, ScannedEntry};

/// One turn of copying.
pub(super) struct MysqlArchiveCopier<'a> {
    archive: &'a MysqlArchive,
    connection: &'a mut Conn,
    /// Asked after each transaction.
    is_turn_over: &'a dyn Fn() -> bool,
    batch: MysqlArchiveBatch,
    /// Set when the reading was broken off.
    interruption: Option<Result<(), MysqlError>>,
}

/// How far the copying has got.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum CopyStage {
    /// The database is asked what it has. It may have been restored from a backup, or be another server.
    Comparing,
    Scanning,
    Following(ArrivalCursor),
}

impl<'a> MysqlArchiveCopier<'a> {
    pub(super) fn new(
        archive: &'a MysqlArchive,
        connection: &'a mut Conn,
        is_turn_over: &'a dyn Fn() -> bool,
    ) -> Self {
        let batch = MysqlArchiveBatch::default();
        Self { archive, connection, is_turn_over, batch, interruption: None }
    }

    /// Copies until the turn is over or nothing is left. Returns the next turn's stage.
    pub(super) fn copy(mut self, stage: CopyStage, now_ns: i64) -> Result<CopyStage, MysqlError> {
        let archive = self.archive;
        let filter = LineFilter::default();
        let time_ns = archive.cutoff_ns(now_ns)..i64::MAX;
        let request = ScanRequest { time_ns, ..ScanRequest::all(&filter) };
        if stage == CopyStage::Comparing {
            self.compare(&request)?;
        }

        let cursor = if let CopyStage::Following(cursor) = stage {
            let mut follower = LogFollower { cursor, from_ns: request.time_ns.start };
            let missed = follower.read(&archive.store, &mut |entry| self.add(entry));
            (missed == 0).then_some(follower.cursor)
        } else {
            let snapshot = archive.store.snapshot();
            let excluded = &archive.archived().unwrap_or_default();
            let summary = snapshot
                .scan(&ScanRequest { excluded, ..request }, &mut |entry| self.add(entry))?;
            for why in summary.warnings {
                log::warn!("not all logs can be archived: {why}");
            }
            Some(snapshot.cursor())
        };

        let is_complete = self.interruption.take().transpose()?.is_none();
        self.commit()?;
        let Some(cursor) = cursor.filter(|_| is_complete) else { return Ok(CopyStage::Scanning) };

        let mut state = lock(&archive.state);
        state.cursor = Some(cursor);
        state.progress.caught_up_ns = Some(now_ns);
        Ok(CopyStage::Following(cursor))
    }

    fn compare(&mut self, request: &ScanRequest<'_>) -> Result<(), MysqlError> {
        let local = self.archive.store.snapshot().coverage(&[], request.time_ns.clone())?;
        let sources: Vec<_> = local.iter().map(|coverage| coverage.source).collect();
        let archived = load_positions(self.connection, &sources)?;
        *lock(&self.archive.positions) = Some(archived);
        Ok(())
    }

    fn add(&mut self, entry: &ScannedEntry<'_>) -> ControlFlow<()> {
        if self.interruption.is_none() {
            self.batch.add(entry);
        }
        if self.batch.is_full() {
            let outcome = self.commit();
            self.interruption = (outcome.is_err() || (self.is_turn_over)()).then_some(outcome);
        }
        if self.interruption.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn commit(&mut self) -> Result<(), MysqlError> {
        let committed = std::mem::take(&mut self.batch).commit(self.connection)?;
        lock(&self.archive.state).counts.written_lines += committed.lines;

        // The database keeps only so many ranges. A scan that forgot the others might never get past them.
        let mut known = lock(&self.archive.positions);
        for (source, positions) in committed.positions {
            let all = known.get_or_insert_default().entry(source).or_default();
            positions.ranges().iter().for_each(|range| all.insert(range.clone()));
        }
        Ok(())
    }
}
