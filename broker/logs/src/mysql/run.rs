//! The archive's two threads. One writes to the database. The other keeps count, also while the first one waits.

use super::copier::{CopyStage, MysqlArchiveCopier};
use super::database::{MysqlError, connect};
use super::deletions::MysqlArchiveDeletions;
use super::loss::LossCheck;
use super::schema;
use super::service::MysqlArchive;
use super::values::{HOUR_NS, SECOND_NS, UtcDay};
use super::writers::{WriterRecord, WriterView};
use crate::handover::LogHandover;
use crate::series::LogSeriesWriter;
use mysql::Conn;
use mysql::prelude::Queryable;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ns};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, lock, spawn};
use strobe_log_store::LogSnapshot;
use strobe_wire::back_off::BackOff;
use strobe_wire::logs::LogLabel;

struct MysqlArchiveWriteLoop {
    archive: Arc<MysqlArchive>,
    handover: Arc<LogHandover>,
    stopping: StopFlag,
    /// The last failure that was logged, while it lasts.
    logged: Option<String>,
}

/// What is forgotten with a connection, since the next may lead to a database with other contents.
struct WriteSession {
    connection: Conn,
    stage: CopyStage,
    deletions: MysqlArchiveDeletions,
    maintained_ns: i64,
    /// The store's count of adopted entries at the last comparison.
    adopted: u64,
    saved: Option<WriterRecord>,
}

/// The snapshot with which the next check for lost lines compares.
struct LossWatch {
    snapshot: LogSnapshot,
    evicted: u64,
}

/// Starts the threads, which end after the broker begins to stop.
pub(crate) fn start(
    parts: &BrokerParts,
    archive: &Arc<MysqlArchive>,
    handover: Arc<LogHandover>,
    series: &LogSeriesWriter,
) -> Result<(), BrokerError> {
    let state_dir = parts.config.dir.clone();
    save_progress(archive, &state_dir);

    let counted = Arc::clone(archive);
    series.add_source(move |batch| {
        let output = [LogLabel::new("output", "mysql")];
        batch.gauge("strobe_log_output_lag_seconds", &output, counted.counts().lag_s as f64);
    });

    // Nobody waits for this one: a database that hangs must not keep the broker from stopping.
    let stopping = parts.threads.stop_flag();
    let writer =
        MysqlArchiveWriteLoop { archive: Arc::clone(archive), handover, stopping, logged: None };
    spawn("strobe-mysql", move || writer.run())?;

    let archive = Arc::clone(archive);
    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-mysql-lag", move || watch(&archive, &state_dir, &stopping))
}

impl MysqlArchiveWriteLoop {
    fn run(mut self) {
        let mut back_off = BackOff::even(FIRST_RETRY, RETRY_MAX);
        while !self.stopping.is_set() {
            let Err(why) = self.serve_connection() else { return };

            let mut state = lock(&self.archive.state);
            state.counts.failed_writes += 1;
            let was_up = std::mem::take(&mut state.counts.is_up);
            drop(state);
            if self.logged != Some(why.to_string()) {
                log::warn!("cannot archive logs, which wait in the local store: {why}");
                self.logged = Some(why.to_string());
            }

            if was_up {
                back_off.succeeded();
            }
            std::thread::park_timeout(back_off.failed_evenly());
        }
    }

    /// Returns when the broker stops, or something fails.
    fn serve_connection(&mut self) -> Result<(), MysqlError> {
        let archive = Arc::clone(&self.archive);
        let connected = connect(&archive.settings, REPLY_TIMEOUT);
        lock(&archive.state).is_unreachable = connected.is_err();
        let mut connection = connected?;

        let now_ns = wall_ns();
        let oldest_ns = archive.store.stats().oldest_ns.unwrap_or(now_ns);
        let oldest_ns = oldest_ns.max(archive.cutoff_ns(now_ns)).min(now_ns);
        schema::create(&mut connection, UtcDay::of(oldest_ns)..=UtcDay::of(now_ns))?;

        let mut session = WriteSession {
            connection,
            stage: CopyStage::Comparing,
            deletions: MysqlArchiveDeletions::default(),
            maintained_ns: 0,
            adopted: 0,
            saved: None,
        };
        while !self.stopping.is_set() {
            let has_more = self.turn(&mut session)?;
            let mut state = lock(&archive.state);
            state.counts.is_up = true;
            state.is_unreachable = false;
            drop(state);

            if self.logged.take().is_some() {
                log::info!("logs are archived again");
            }
            if !has_more {
                std::thread::park_timeout(TURN_INTERVAL);
            }
        }
        Ok(())
    }

    /// Returns whether more work is waiting.
    fn turn(&self, session: &mut WriteSession) -> Result<bool, MysqlError> {
        let archive = &*self.archive;
        let now_ns = wall_ns();
        if now_ns.abs_diff(session.maintained_ns) >= HOUR_NS.cast_unsigned() {
            session.maintain(archive, now_ns)?;
        }

        let own = archive.own_record(&archive.store.snapshot(), now_ns);
        let own = &WriterRecord { is_drained: self.handover.is_complete(), ..own };
        session.announce(own)?;
        let records = &WriterRecord::load_all(&mut session.connection)?;
        lock(&archive.state).writers = Some(records.clone());

        // Deletions come first, so that they do not take lines that were sent again after them.
        let writers = WriterView { own, records, members: &archive.members() };
        let connection = &mut session.connection;
        let is_deleting =
            session.deletions.work(archive, connection, writers, &self.time_slice())?;

        // A drained broker may not have archived all that it has handed over.
        let adopted = archive.store.stats().adopted;
        if std::mem::replace(&mut session.adopted, adopted) != adopted {
            session.stage = CopyStage::Comparing;
        }

        let is_turn_over = &self.time_slice();
        let copier = MysqlArchiveCopier::new(archive, connection, is_turn_over);
        session.stage = copier.copy(session.stage, wall_ns())?;
        Ok(is_deleting || session.stage == CopyStage::Scanning)
    }

    fn time_slice(&self) -> impl Fn() -> bool {
        let started_at = monotonic();
        move || self.stopping.is_set() || elapsed_ms(started_at) > SLICE_MS
    }
}

impl WriteSession {
    fn maintain(&mut self, archive: &MysqlArchive, now_ns: i64) -> Result<(), MysqlError> {
        self.maintained_ns = now_ns;
        // This forgets the sources that are gone, and tries blocks again that could not be read.
        self.stage = CopyStage::Comparing;

        // A new broker has no way to doubt its own clock, and the archive holds the lines of others too.
        let server_s: Option<i64> = self.connection.query_first("SELECT UNIX_TIMESTAMP()")?;
        let agreed_ns = server_s.map_or(now_ns, |it| it.saturating_mul(SECOND_NS).min(now_ns));
        if now_ns - agreed_ns > HOUR_NS {
            log::warn!(
                "this broker's clock is {} h ahead of the database's; the MySQL archive expires by the earlier one",
                (now_ns - agreed_ns) / HOUR_NS
            );
        }
        let kept = UtcDay::of(archive.cutoff_ns(agreed_ns))
            ..=UtcDay::of(agreed_ns.max(archive.trusted_ns(now_ns)));
        match schema::expire(&mut self.connection, kept) {
            // Somebody's long query holds the table, or a privilege is missing. Lines can still be written.
            Err(why) if why.is_refusal() => {
                log::warn!(
                    "cannot apply the MySQL archive's retention, until the next hour: {why}"
                );
                Ok(())
            }
            outcome => outcome,
        }
    }

    /// Saves this broker's record if it has changed by more than the passing of a few seconds.
    fn announce(&mut self, own: &WriterRecord) -> Result<(), MysqlError> {
        let is_current = self.saved.as_ref().is_some_and(|saved| {
            let WriterRecord { seen_ns, removed_through_ns, .. } = *saved;
            seen_ns.abs_diff(own.seen_ns) < ANNOUNCE_NS
                && removed_through_ns.abs_diff(own.removed_through_ns) < ANNOUNCE_NS
                && *saved == WriterRecord { seen_ns, removed_through_ns, ..*own }
        });
        if !is_current {
            own.save(&mut self.connection)?;
            self.saved = Some(own.clone());
        }
        Ok(())
    }
}

fn watch(archive: &MysqlArchive, state_dir: &Path, stopping: &StopFlag) {
    let mut earlier = LossWatch::of(archive);
    let mut saved_at = monotonic();
    while !stopping.is_set() {
        let now_ns = wall_ns();
        let later = LossWatch::of(archive);
        let removed_through_ns = archive.own_record(&later.snapshot, now_ns).removed_through_ns;

        // Without new lines, a database that is down lacks nothing.
        let is_empty = archive.store.stats().entries == 0 && later.evicted == 0;
        let mut state = lock(&archive.state);
        if state.cursor == Some(later.snapshot.cursor()) || is_empty && state.cursor.is_none() {
            state.cursor = Some(later.snapshot.cursor());
            state.progress.caught_up_ns = Some(now_ns);
        }
        state.progress.removed_through_ns = removed_through_ns;
        state.progress.note_expiry(&later.snapshot);
        let is_archived = state.cursor.is_some_and(|it| it.sequence >= earlier.sequence());
        drop(state);

        // A snapshot that is only a moment ahead of the database is kept until that has caught up.
        let age_ns = later.snapshot.now_ns().abs_diff(earlier.snapshot.now_ns());
        if is_archived {
            earlier = later;
        } else if later.evicted != earlier.evicted || age_ns >= LOSS_CHECK_NS {
            count_losses(archive, &earlier, &later);
            earlier = later;
        }

        if elapsed_ms(saved_at) > SAVE_INTERVAL_MS {
            save_progress(archive, state_dir);
            saved_at = monotonic();
        }
        std::thread::park_timeout(TURN_INTERVAL);
    }
    save_progress(archive, state_dir);
}

fn count_losses(archive: &MysqlArchive, earlier: &LossWatch, later: &LossWatch) {
    let progress = lock(&archive.state).progress.clone();
    let archived = archive.archived();

    // Lines that expire during the first copy were never promised. After a start without the database, only a line's
    // time tells whether it was archived before. Until it is reached, the store was empty if the cursor is set.
    let has_positions = archived.is_some() || lock(&archive.state).cursor.is_some();
    let since_ns = match progress.caught_up_ns {
        None => progress.began_ns,
        Some(caught_up_ns) if !has_positions => caught_up_ns,
        Some(_) => i64::MIN,
    };
    let check = LossCheck {
        before: &earlier.snapshot,
        after: &later.snapshot,
        has_evicted: later.evicted != earlier.evicted,
        archived: archived.unwrap_or_default(),
        since_ns: since_ns.max(archive.cutoff_ns(later.snapshot.now_ns())),
    };

    match check.lost_lines() {
        Ok(0) => {}
        Ok(lost) => {
            let counts = &mut lock(&archive.state).counts;
            if counts.lost_lines == 0 {
                log::error!(
                    "log lines are removed before they are archived; restore the database, or raise \
                     broker.logs.retention and broker.logs.size_max"
                );
            }
            counts.lost_lines += lost;
        }
        Err(why) => log::warn!("cannot count the lines that the MySQL archive has missed: {why}"),
    }
}

fn save_progress(archive: &MysqlArchive, state_dir: &Path) {
    let progress = lock(&archive.state).progress.clone();
    if let Err(why) = progress.save(state_dir) {
        log::warn!("cannot save the MySQL archive's progress in {}: {why}", state_dir.display());
    }
}

impl LossWatch {
    fn of(archive: &MysqlArchive) -> Self {
        // An eviction between the two readings is then checked for once more.
        let evicted = archive.store.stats().evicted;
        Self { snapshot: archive.store.snapshot(), evicted }
    }

    fn sequence(&self) -> u64 {
        self.snapshot.cursor().sequence
    }
}

const TURN_INTERVAL: Duration = Duration::from_secs(1);
/// How long copying or deleting goes on before the other gets its turn.
const SLICE_MS: u64 = 10_000;
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);
const FIRST_RETRY: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(5);
const ANNOUNCE_NS: u64 = 10 * SECOND_NS.cast_unsigned();
const LOSS_CHECK_NS: u64 = 5 * SECOND_NS.cast_unsigned();
const SAVE_INTERVAL_MS: u64 = 60_000;
