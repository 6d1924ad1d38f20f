//! Carries out deletion requests in the database.
//!
//! Every broker does so itself, after its own earlier writes: another may have finished before this one had heard of
//! the request. Until all have, queries hide the selected lines.

use super::database::{MysqlError, RowInsert};
use super::select::{LineSelection, PageEnd, StreamSelection, occupied};
use super::service::MysqlArchive;
use super::values::{LabelsHash, SECOND_NS, UtcDay, source_value};
use super::writers::WriterView;
use mysql::prelude::Queryable;
use mysql::{Conn, TxOpts};
use std::collections::{BTreeMap, HashSet};
use std::ops::ControlFlow;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::{LineFilter, LogDeletion, ScanOrder};
use strobe_wire::logs::EntryKey;

/// The deletions of one connection.
#[derive(Debug, Default)]
pub(super) struct MysqlArchiveDeletions {
    /// The ids of those that every broker has carried out.
    finished: HashSet<String>,
    running: Option<RunningDeletion>,
}

/// A deletion that takes more than one turn.
#[derive(Debug)]
struct RunningDeletion {
    deletion: LogDeletion,
    /// All before this time is done.
    next_ns: i64,
    /// And from then on, all up to this line.
    after: Option<EntryKey>,
}

/// The lines that one transaction deletes, all of one day.
#[derive(Default)]
struct DeletedPage {
    keys: Vec<EntryKey>,
    streams: BTreeMap<LabelsHash, DeletedTotals>,
}

#[derive(Default)]
struct DeletedTotals {
    lines: u64,
    bytes: u64,
}

impl MysqlArchiveDeletions {
    /// Works until the turn is over. Returns whether this broker has more to do.
    pub(super) fn work(
        &mut self,
        archive: &MysqlArchive,
        connection: &mut Conn,
        writers: WriterView<'_>,
        is_turn_over: &dyn Fn() -> bool,
    ) -> Result<bool, MysqlError> {
        let mut all: Vec<_> = archive.store.deletions().into_iter().map(|it| it.deletion).collect();
        let ids: HashSet<_> = all.iter().map(|deletion| &deletion.id).collect();
        self.finished.retain(|id| ids.contains(id));
        all.retain(|deletion| !self.finished.contains(&deletion.id));

        let mut has_more = false;
        for deletion in all {
            let sql = "SELECT writer_id FROM strobe_log_deletions WHERE deletion_id = ?";
            let mut done_by: Vec<u64> = connection.exec(sql, (&deletion.id,))?;

            // A broker that began later has written nothing before the request, so one of them is enough.
            let is_due = |done_by: &[u64], writer_id, began_ns| {
                done_by.is_empty()
                    || began_ns <= deletion.created_ns && !done_by.contains(&writer_id)
            };
            let own = writers.own;

            // The lines that a broker had archived before it joined are not the request's. The members of that time do the work.
            let is_exempt = archive.store.is_inherited_deletion(&deletion.id);
            if is_due(&done_by, own.writer_id, own.began_ns) {
                let running = self.running.take().filter(|it| it.deletion.id == deletion.id);
                let mut running = running.unwrap_or_else(|| RunningDeletion::new(&deletion));
                if !is_exempt && !running.advance(archive, connection, is_turn_over)? {
                    self.running = Some(running);
                    has_more = true;
                    break;
                }
                let row = vec![(&deletion.id).into(), own.writer_id.into(), own.seen_ns.into()];
                RECORD_DONE.execute(connection, vec![row])?;
                done_by.push(own.writer_id);
            }

            let mut present = writers.records.iter().filter(|record| writers.is_present(record));
            if !present.any(|record| is_due(&done_by, record.writer_id, record.began_ns)) {
                self.finished.insert(deletion.id);
            }
        }
        lock(&archive.state).finished_deletions.clone_from(&self.finished);
        Ok(has_more)
    }
}

impl RunningDeletion {
    fn new(deletion: &LogDeletion) -> Self {
        Self { deletion: deletion.clone(), next_ns: deletion.time_ns.start.max(0), after: None }
    }

    /// Returns whether it is complete.
    fn advance(
        &mut self,
        archive: &MysqlArchive,
        connection: &mut Conn,
        is_turn_over: &dyn Fn() -> bool,
    ) -> Result<bool, MysqlError> {
        let LogDeletion { matchers, conditions, time_ns, .. } = &self.deletion;
        let selection = StreamSelection::new(matchers)?;
        let filter =
            LineFilter::new(conditions).map_err(|why| MysqlError::Refused(why.to_string()))?;

        for day in selection.days(connection, &(self.next_ns..time_ns.end))? {
            let streams = &selection.streams(connection, day)?;
            let mut left = occupied(streams, &(self.next_ns..time_ns.end));
            while !left.is_empty() {
                let end_ns = left.end.min(left.start.saturating_add(WINDOW_NS));
                let lines = LineSelection {
                    streams,
                    time_ns: left.start..end_ns,
                    conditions,
                    needs_text: true,
                    order: ScanOrder::Forward,
                    after: self.after,
                    rows_max: PAGE_ROWS,
                };
                let mut page = DeletedPage::default();
                let end = lines.read(connection, &mut |stream, scanned| {
                    if selection.selects(scanned) && filter.matches(scanned.placed.entry.text) {
                        page.add(stream, scanned.key(), scanned.placed.entry.text);
                    }
                    ControlFlow::Continue(())
                })?;
                page.commit(connection, day)?;
                lock(&archive.state).counts.deleted_lines += page.keys.len() as u64;

                match end {
                    PageEnd::Full(last) => self.after = Some(last),
                    PageEnd::Complete | PageEnd::Stopped => left.start = end_ns,
                }
                self.next_ns = left.start;
                if is_turn_over() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

impl DeletedPage {
    fn add(&mut self, stream: LabelsHash, key: EntryKey, text: &[u8]) {
        self.keys.push(key);
        let totals = self.streams.entry(stream).or_default();
        totals.lines += 1;
        totals.bytes += text.len() as u64;
    }

    /// Deletes the lines, and the labels of streams that have no others on that day.
    fn commit(&self, connection: &mut Conn, day: UtcDay) -> Result<(), MysqlError> {
        if self.keys.is_empty() {
            return Ok(());
        }
        let mut transaction = connection.start_transaction(TxOpts::default())?;
        let mut deleted = 0;
        for key in &self.keys {
            transaction.exec_drop(
                "DELETE FROM strobe_log_lines WHERE time_ns = ? AND source = ? AND end_position = ?",
                (key.time_ns, source_value(key.source), key.end),
            )?;
            deleted += transaction.affected_rows();
        }

        // If another broker was faster, it has corrected the totals.
        let time_ns = day.time_ns();
        for (stream, totals) in self.streams.iter().filter(|_| deleted > 0) {
            // The update locks the row, so the next statement sees every line that a writer has added to it.
            transaction.exec_drop(
                "UPDATE strobe_log_streams SET line_count = line_count - CAST(? AS SIGNED), \
                 byte_count = byte_count - CAST(? AS SIGNED) WHERE day = ? AND stream_id = ?",
                (totals.lines, totals.bytes, day.value(), stream.value()),
            )?;
            let other: Option<i64> = transaction.exec_first(
                "SELECT time_ns FROM strobe_log_lines \
                 WHERE stream_id = ? AND time_ns >= ? AND time_ns < ? LIMIT 1",
                (stream.value(), time_ns.start, time_ns.end),
            )?;
            if other.is_none() {
                transaction.exec_drop(
                    "DELETE FROM strobe_log_streams WHERE day = ? AND stream_id = ?",
                    (day.value(), stream.value()),
                )?;
            }
        }
        Ok(transaction.commit()?)
    }
}

const RECORD_DONE: RowInsert = RowInsert {
    into: "strobe_log_deletions (deletion_id, writer_id, done_ns)",
    on_duplicate: "done_ns = VALUES(done_ns)",
};
/// The times that one statement searches. With a rare substring it reads all their lines, and if that outlasted the
/// connection's timeout, it would be retried for ever, and nothing would be copied.
const WINDOW_NS: i64 = 300 * SECOND_NS;
const PAGE_ROWS: usize = 2048;
