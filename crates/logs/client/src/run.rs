//! A session's two threads.
//!
//! The collector's loop is: take the reply, tend the spool, mark losses, drain the ring, send, sync, publish, wait. It never
//! waits for the network, so records reach the spool whatever the destination does. The sender has one request at a
//! time, and blocks.

use crate::backlog::{RequestReceipt, RunBacklog};
use crate::config::{BUFFER_BYTES_MIN, LoggerConfig};
use crate::encoder::{REQUEST_BYTES_MAX, RunEncoder, SourceId};
use crate::error::BuildError;
use crate::record::{GAP, RecordView};
use crate::ring::{RecordRing, RingReader};
use crate::session::LogSession;
use crate::spool::RunSpool;
use crate::transport::{DeliveryReply, PendingRequest};
use crate::{clock, process};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};

struct RecordCollector {
    session: Arc<LogSession>,
    source: SourceId,
    reader: RingReader,
    record: Vec<u8>,
    encoder: RunEncoder,
    backlog: RunBacklog,
    sender: SenderLink,
    in_flight: Option<SentRequest>,
    /// The position of this source up to which all is acknowledged.
    acknowledged: u64,
    flushes_seen: u64,
    /// The pause after the last failure. It is zero after a success.
    backoff: Duration,
    unmarked_refusals: u64,
    is_damage_unmarked: bool,
    recent_warnings: VecDeque<String>,
    unsynced_since: Option<Instant>,
    /// The earliest times for the next step of each kind.
    send_at: Instant,
    adopt_at: Instant,
    mark_at: Instant,
}

struct SenderLink {
    requests: SyncSender<Vec<u8>>,
    replies: Receiver<DeliveryReply>,
}

#[derive(Clone, Copy)]
struct SentRequest {
    receipt: RequestReceipt,
    flushes_begun: u64,
}

/// Starts the session of a new logger.
pub(crate) fn start(config: LoggerConfig) -> Result<Arc<LogSession>, BuildError> {
    let bytes = config.buffer_bytes;
    let ring = RecordRing::new(bytes).map_err(|_| {
        BuildError::Setting(format!("cannot allocate a buffer of {bytes} bytes; set a smaller one"))
    })?;
    let source = SourceId::new(clock::wall_ns());
    let spool = open_spool(&config, source)?;
    let session = Arc::new(LogSession::new(config, ring));
    start_threads(&session, source, spool).map_err(BuildError::Thread)?;
    Ok(session)
}

/// Starts the session of a forked child. Nobody can be given an error, so it does what it can.
#[cold]
pub(crate) fn start_after_fork(config: &LoggerConfig) -> Arc<LogSession> {
    let source = SourceId::new(clock::wall_ns());
    let spool = open_spool(config, source);
    let spool_dir = config.spool_dir.clone().filter(|_| spool.is_ok());
    let mut config = LoggerConfig { spool_dir, ..config.clone() };
    let ring = RecordRing::new(config.buffer_bytes).unwrap_or_else(|_| {
        config.buffer_bytes = BUFFER_BYTES_MIN;
        RecordRing::new(BUFFER_BYTES_MIN).expect("without 64 KiB, any allocation ends the process")
    });
    let session = Arc::new(LogSession::new(config, ring));

    let spool = spool
        .inspect_err(|error| session.warn(&format!("records are kept only in memory: {error}")));
    if let Err(cause) = start_threads(&session, source, spool.unwrap_or_default()) {
        let why = BuildError::Thread(cause).to_string();
        session.warn(&why);
        *session.delivery_error() = Some(why);
        session.progress.has_stopped.store(true, SeqCst);
    }
    session
}

fn open_spool(config: &LoggerConfig, source: SourceId) -> Result<Option<RunSpool>, BuildError> {
    let Some(path) = &config.spool_dir else { return Ok(None) };
    let spool = RunSpool::open(path, source, config.spool_bytes_max);
    spool.map(Some).map_err(|cause| BuildError::Spool { path: path.clone(), cause })
}

fn start_threads(
    session: &Arc<LogSession>,
    source: SourceId,
    spool: Option<RunSpool>,
) -> io::Result<()> {
    session.progress.has_inherited.store(spool.is_some(), SeqCst);
    let now = clock::now();
    let collector = RecordCollector {
        session: Arc::clone(session),
        source,
        reader: RingReader::default(),
        record: Vec::new(),
        encoder: RunEncoder::new(&session.config.labels, source),
        backlog: RunBacklog::new(spool),
        sender: start_sender(Arc::clone(session))?,
        in_flight: None,
        acknowledged: 0,
        flushes_seen: 0,
        backoff: Duration::ZERO,
        unmarked_refusals: 0,
        is_damage_unmarked: false,
        recent_warnings: VecDeque::new(),
        unsynced_since: None,
        send_at: now,
        adopt_at: now,
        mark_at: now,
    };
    let thread = process::spawn("strobe-log", move || collector.run())?;

    // The sender's first reply may have come before there was a thread to wake.
    session.collector.get_or_init(|| thread).unpark();
    Ok(())
}

fn start_sender(session: Arc<LogSession>) -> io::Result<SenderLink> {
    let (requests, queued) = sync_channel::<Vec<u8>>(1);
    let (replied, replies) = sync_channel(1);
    process::spawn("strobe-log-send", move || {
        let mut destination = session.config.destination.clone();
        for body in queued {
            let _ = replied.send(destination.deliver(&body, &session.is_closing));
            session.wake();
        }
    })?;
    Ok(SenderLink { requests, replies })
}

impl RecordCollector {
    fn run(mut self) {
        while !self.session.is_closing.load(SeqCst) {
            let now = clock::now();
            self.receive_reply(now);
            self.retry_spool(now);
            self.adopt(now);
            self.mark_losses(now);
            let offset = self.reader.offset;
            self.drain(now);
            self.send(now);
            self.sync(now);
            self.publish();
            self.wait(self.reader.offset != offset);
        }

        // With a short exit timeout, the last flush has not waited for this.
        self.drain(clock::now());
        let session = Arc::clone(&self.session);
        drop(self);
        session.progress.has_stopped.store(true, SeqCst);
    }

    fn receive_reply(&mut self, now: Instant) {
        let Ok(reply) = self.sender.replies.try_recv() else { return };
        let SentRequest { receipt, flushes_begun } =
            self.in_flight.take().expect("a reply has a request");
        let progress = &self.session.progress;
        let records = receipt.extent.end - receipt.extent.start;
        if !matches!(reply, DeliveryReply::Unreachable(_)) {
            progress.was_ever_reached.store(true, SeqCst);
        }

        match reply {
            DeliveryReply::Stored => {
                progress.delivered.fetch_add(records, SeqCst);
                *self.session.delivery_error() = None;
                self.backoff = Duration::ZERO;
                self.forget(receipt);
            }
            DeliveryReply::Refused(why) => {
                progress.refused.fetch_add(records, SeqCst);
                progress
                    .losses
                    .fetch_add((receipt.extent.source == self.source.unique).into(), SeqCst);
                self.unmarked_refusals += records;
                self.back_off(now, format!("records are lost: {why}"));
                self.forget(receipt);
            }
            DeliveryReply::Deferred(why) | DeliveryReply::Unreachable(why) => {
                self.back_off(now, why);
                self.session.progress.failed_in_flush.store(flushes_begun, SeqCst);

                // A flush that began during the attempt needs one of its own.
                self.flushes_seen = flushes_begun;
            }
        }
    }

    fn forget(&mut self, receipt: RequestReceipt) {
        self.backlog.pop(receipt);
        self.trim_if_flushing();
        let extent = receipt.extent;
        if extent.source == self.source.unique && extent.start == self.acknowledged {
            self.acknowledged = extent.end;
            self.session.progress.synced_offset.fetch_max(extent.ring_end, SeqCst);
            self.session.progress.delivered_offset.fetch_max(extent.ring_end, SeqCst);
        }
    }

    fn back_off(&mut self, now: Instant, why: String) {
        let backoff_max = if self.is_flushing() { FLUSH_BACKOFF_MAX } else { BACKOFF_MAX };
        self.backoff = (2 * self.backoff).clamp(BACKOFF_MIN, backoff_max);
        self.send_at = now + self.backoff;
        self.warn(why.clone());
        *self.session.delivery_error() = Some(why);
    }

    /// A disk that was full may have room again.
    fn retry_spool(&mut self, now: Instant) {
        if (now >= self.adopt_at || self.is_flushing())
            && self.backlog.move_to_spool(self.in_flight.map(|request| request.receipt))
        {
            self.unsynced_since.get_or_insert(now);
        }
    }

    fn adopt(&mut self, now: Instant) {
        if let Some(spool) = self.backlog.spool.as_mut().filter(|_| now >= self.adopt_at) {
            spool.adopt();
            spool.trim();
            self.adopt_at = now + ADOPT_INTERVAL;
        }
    }

    fn mark_losses(&mut self, now: Instant) {
        let session = &self.session;
        if self.is_damage_unmarked {
            let text =
                format_args!("some records were lost: the application's log spool is damaged");
            self.is_damage_unmarked = !session.mark_gap(text, 0);
        }

        // The marker waits for a success, or it might be refused and marked in turn.
        let refused = self.unmarked_refusals;
        let text = format_args!("{refused} records were lost: they were refused as invalid");
        if refused > 0 && self.backoff.is_zero() && session.mark_gap(text, refused) {
            self.unmarked_refusals = 0;
        }

        // During an outage, markers must not use up the room that is left.
        if now >= self.mark_at && session.mark_drops() {
            let is_delivering = self.backoff.is_zero() && self.backlog.has_room();
            self.mark_at = now + if is_delivering { MARK_INTERVAL } else { OUTAGE_MARK_INTERVAL };
            self.warn("records are being dropped: the buffer or the spool is full".to_owned());
        }
    }

    fn drain(&mut self, now: Instant) {
        for _ in 0..RUNS_PER_TURN {
            if !self.backlog.has_room() {
                return;
            }
            let session = &self.session;
            let offset_max = self.reader.offset + session.ring.capacity() / 4;
            while !self.encoder.is_full()
                && self.reader.offset < offset_max
                && self.reader.pop(&session.ring, &mut self.record)
            {
                let record = RecordView::new(&self.record);
                let is_kept = record.flags & GAP != 0 || session.config.block_max.is_some();
                match is_kept || self.backlog.admits(record.level()) {
                    true => self.encoder.push(&record),
                    false => session.count_drop(record.level()),
                }
            }
            self.reader.release(&session.ring);

            let Some(run) = self.encoder.finish(self.reader.offset) else { return };
            self.unsynced_since.get_or_insert(now);
            if let Err(error) = self.backlog.push(run) {
                self.warn(format!(
                    "records are kept only in memory: cannot write the spool: {error}"
                ));
            }
        }
    }

    fn send(&mut self, now: Instant) {
        // A flush does not wait for the pause that was due, and on success not for the pace either.
        let flushes_begun = self.session.progress.flushes_begun.load(SeqCst);
        let is_new_flush =
            std::mem::replace(&mut self.flushes_seen, flushes_begun) != flushes_begun;
        if is_new_flush || (self.is_flushing() && self.backoff.is_zero()) {
            self.send_at = now;
        }
        if self.in_flight.is_some() || now < self.send_at || self.backlog.is_empty() {
            return;
        }

        let mut request = PendingRequest::new();
        match self.backlog.peek(&mut request) {
            Ok(None) => {}
            Ok(Some(receipt)) => {
                let is_own = receipt.extent.source == self.source.unique;
                if is_own
                    && receipt.extent.ring_end == self.reader.offset
                    && request.body.len() < REQUEST_BYTES_MAX / 4
                {
                    self.send_at = now + self.session.config.destination.pace();
                }
                self.in_flight = Some(SentRequest { receipt, flushes_begun });
                let _ = self.sender.requests.send(request.body);
            }
            Err(error) => self.back_off(now, format!("cannot read the spool: {error}")),
        }

        if let Some(spool) = self.backlog.spool.as_mut().filter(|spool| spool.new_damage > 0) {
            let progress = &self.session.progress;
            progress.damaged.fetch_add(std::mem::take(&mut spool.new_damage), SeqCst);
            progress.losses.fetch_add(std::mem::take(&mut spool.has_lost_own_runs).into(), SeqCst);
            self.is_damage_unmarked = true;
            self.mark_losses(now);
            self.warn("some records are lost: the spool is damaged".to_owned());
        }
    }

    /// While records are acknowledged promptly, the spool is never synced.
    fn sync(&mut self, now: Instant) {
        if self.backlog.is_empty() {
            self.unsynced_since = None;
        }
        if self.sync_at().is_none_or(|at| now < at) {
            return;
        }
        self.unsynced_since = None;
        if let Some(Err(error)) = self.backlog.spool.as_mut().map(RunSpool::sync) {
            self.unsynced_since = Some(now + SYNC_DELAY);
            self.warn(format!("cannot sync the spool: {error}"));
        }
    }

    fn publish(&mut self) {
        self.trim_if_flushing();
        let progress = &self.session.progress;
        if self.unsynced_since.is_none() && !self.backlog.has_runs_in_memory() {
            progress.synced_offset.fetch_max(self.reader.offset, SeqCst);
        }
        if self.backlog.is_empty() {
            // After damage or a full disk, acknowledgements have skipped positions or come out of order.
            self.acknowledged = self.encoder.next_position();
            progress.delivered_offset.fetch_max(self.reader.offset, SeqCst);
        }
        progress
            .has_inherited
            .store(self.backlog.spool.as_ref().is_some_and(RunSpool::has_inherited), SeqCst);
    }

    fn wait(&self, was_busy: bool) {
        let now = clock::now();
        let session = &self.session;
        let has_request = self.in_flight.is_none() && !self.backlog.is_empty();
        let steps = [
            has_request.then_some(self.send_at),
            self.sync_at(),
            self.backlog.spool.is_some().then_some(self.adopt_at),
            session.has_unmarked_drops().then(|| self.mark_at.max(now + MARK_INTERVAL)),
        ];
        let due = steps.into_iter().flatten().min();
        let mut timeout = due.map_or(IDLE_WAIT, |at| at.saturating_duration_since(now));

        // While records keep coming, the collector looks for itself, and spares the application the system call.
        if self.backlog.has_room() {
            let wake_above =
                if was_busy && !self.is_flushing() { session.ring.capacity() / 8 } else { 0 };
            session.wake_above.store(wake_above, SeqCst);
            if session.ring.tail() - self.reader.offset > wake_above {
                // Without progress, a writer is in the middle of the next record.
                timeout = timeout.min(if was_busy { Duration::ZERO } else { WRITER_WAIT });
            } else if was_busy {
                timeout = timeout.min(BATCH_DELAY);
            }
        }
        std::thread::park_timeout(timeout);
        session.wake_above.store(u64::MAX, SeqCst);
    }

    fn sync_at(&self) -> Option<Instant> {
        let delay = match self.is_flushing() {
            true if self.backoff.is_zero() => FLUSH_SYNC_DELAY,
            true => Duration::ZERO,
            false => SYNC_DELAY,
        };
        self.unsynced_since.filter(|_| self.backlog.spool.is_some()).map(|since| since + delay)
    }

    /// The process may end after a flush, and should leave no segment that is acknowledged.
    fn trim_if_flushing(&mut self) {
        if self.is_flushing() {
            self.backlog.spool.iter_mut().for_each(RunSpool::trim);
        }
    }

    fn is_flushing(&self) -> bool {
        self.session.progress.flushes_waiting.load(SeqCst) > 0
    }

    /// Prints a warning, unless it has been printed lately.
    fn warn(&mut self, text: String) {
        if !self.recent_warnings.contains(&text) {
            self.session.warn(&text);
            self.recent_warnings.truncate(RECENT_WARNINGS_MAX - 1);
            self.recent_warnings.push_front(text);
        }
    }
}

/// How long records gather in the ring while they keep coming. It is what a killed process loses.
const BATCH_DELAY: Duration = Duration::from_millis(10);
const WRITER_WAIT: Duration = Duration::from_millis(1);
const IDLE_WAIT: Duration = Duration::from_secs(60);
const BACKOFF_MIN: Duration = Duration::from_millis(25);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
const FLUSH_BACKOFF_MAX: Duration = Duration::from_millis(200);
const SYNC_DELAY: Duration = Duration::from_secs(1);
/// An acknowledgement within this time saves a flush the sync.
const FLUSH_SYNC_DELAY: Duration = Duration::from_millis(50);
const ADOPT_INTERVAL: Duration = Duration::from_secs(5);
const MARK_INTERVAL: Duration = Duration::from_secs(1);
const OUTAGE_MARK_INTERVAL: Duration = Duration::from_secs(10);
const RUNS_PER_TURN: usize = 8;
const RECENT_WARNINGS_MAX: usize = 8;
