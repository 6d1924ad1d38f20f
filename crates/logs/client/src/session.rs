//! What the application's threads share with the collector of one logger in one process.
//!
//! A forked child has a copy of its parent's session, but not its threads. It leaves that copy alone, since the parent
//! delivers those records, and links a new session to it.
//!
//! Writing and flushing use only atomics and sleeps, so a signal handler may do both. The orderings are:
//!
//! - `wake_above` and the ring's tail are `SeqCst`. The collector stores the former and then loads the latter, and a
//!   writer does the opposite. So either the collector sees the record, or the writer sees that it has to wake it.
//! - Everything about flushes is `SeqCst` too, so a flush that sees its end also sees the counters that led to it.
//! - Counts of drops carry no other data, and are `Relaxed`.

use crate::config::LoggerConfig;
use crate::level::Level;
use crate::record::{GAP, MESSAGE, RECORD_BYTES_MAX, RecordBuffer};
use crate::ring::RecordRing;
use crate::stats::{FlushOutcome, LoggerStats};
use crate::{clock, process};
use std::fmt;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::Thread;
use std::time::Duration;

pub(crate) struct LogSession {
    pub(crate) config: LoggerConfig,
    pub(crate) ring: RecordRing,
    /// A writer wakes the collector if more of the ring's words than this are in use.
    pub(crate) wake_above: AtomicU64,
    pub(crate) collector: OnceLock<Thread>,
    pub(crate) progress: DeliveryProgress,
    pub(crate) is_closing: AtomicBool,
    /// The exit hook has run, so no later one flushes what destructors still log.
    is_exiting: AtomicBool,
    dropped: DropCounts,
    fork_generation: u32,
    in_child: OnceLock<Arc<Self>>,
}

/// What a flush asks of the collector, and what the collector has achieved.
#[derive(Default)]
#[repr(align(128))]
pub(crate) struct DeliveryProgress {
    pub(crate) flushes_begun: AtomicU64,
    pub(crate) flushes_waiting: AtomicU64,
    /// The value of `flushes_begun` at the start of the last attempt that failed.
    pub(crate) failed_in_flush: AtomicU64,
    /// The ring's offsets up to which all is acknowledged, and all is acknowledged or synced.
    pub(crate) delivered_offset: AtomicU64,
    pub(crate) synced_offset: AtomicU64,
    /// The spool may have records of earlier processes.
    pub(crate) has_inherited: AtomicBool,
    pub(crate) was_ever_reached: AtomicBool,
    pub(crate) has_stopped: AtomicBool,
    pub(crate) delivered: AtomicU64,
    pub(crate) refused: AtomicU64,
    pub(crate) damaged: AtomicU64,
    /// How often records of this process were refused or lost in the spool, and the count that `flush` last reported.
    pub(crate) losses: AtomicU64,
    losses_reported: AtomicU64,
    error: Mutex<Option<String>>,
}

#[derive(Default)]
#[repr(align(128))]
struct DropCounts {
    total: [AtomicU64; Level::ALL.len()],
    /// Those that no gap marker has reported.
    unmarked: [AtomicU64; Level::ALL.len()],
}

/// What a flush does about a destination that has never answered.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WhenAbsent {
    KeepTrying,
    /// A program on a host without an agent should not be slow to exit.
    GiveUp,
}

impl LogSession {
    /// The ring has the size that `config` gives.
    pub(crate) fn new(config: LoggerConfig, ring: RecordRing) -> Self {
        Self {
            ring,
            config,
            wake_above: AtomicU64::new(u64::MAX),
            collector: OnceLock::new(),
            progress: DeliveryProgress::default(),
            is_closing: AtomicBool::new(false),
            is_exiting: AtomicBool::new(false),
            dropped: DropCounts::default(),
            fork_generation: process::fork_generation(),
            in_child: OnceLock::new(),
        }
    }

    /// Returns the session of this process, which `start` creates after a fork.
    #[inline]
    pub(crate) fn current(&self, start: fn(&LoggerConfig) -> Arc<Self>) -> &Self {
        let mut session = self;
        while session.fork_generation != process::fork_generation() {
            session = session.in_child.get_or_init(|| start(&self.config));
        }
        session
    }

    /// Returns the session of this process, unless it is a forked child that has logged nothing.
    pub(crate) fn of_this_process(&self) -> Option<&Self> {
        let mut session = self;
        while session.fork_generation != process::fork_generation() {
            session = session.in_child.get()?;
        }
        Some(session)
    }

    #[inline]
    pub(crate) fn begin(&self, level: Level) -> RecordBuffer {
        RecordBuffer::new(level, RECORD_BYTES_MAX.min(self.config.buffer_bytes / 4))
    }

    pub(crate) fn submit(&self, record: &RecordBuffer) {
        let is_queued = match self.config.block_max {
            None => self.push(record, record.level.share_of(self.ring.capacity())),
            Some(timeout) => {
                let push = || self.push(record, Level::Fatal.share_of(self.ring.capacity()));
                push() || (self.is_running() && clock::wait_until(timeout, push))
            }
        };
        if !is_queued {
            self.count_drop(record.level);
        }
        if self.is_exiting.load(Relaxed) && self.flush_before_end() != FlushOutcome::Delivered {
            self.is_exiting.store(false, Relaxed);
        }
    }

    pub(crate) fn count_drop(&self, level: Level) {
        self.dropped.total[level.index()].fetch_add(1, Relaxed);
        self.dropped.unmarked[level.index()].fetch_add(1, Relaxed);
    }

    pub(crate) fn has_unmarked_drops(&self) -> bool {
        self.dropped.unmarked.iter().any(|count| count.load(Relaxed) > 0)
    }

    /// Queues a gap marker for the drops since the last one. Returns whether it did.
    pub(crate) fn mark_drops(&self) -> bool {
        let counts = self.dropped.unmarked.each_ref().map(|count| count.swap(0, Relaxed));
        let total = counts.iter().sum();
        let by_level = fmt::from_fn(|f| {
            let mut levels = Level::ALL.iter().zip(counts).filter(|(_, count)| *count > 0);
            let mut separator = "";
            levels.try_for_each(|(level, count)| {
                write!(f, "{}{count} {}", std::mem::replace(&mut separator, ", "), level.name())
            })
        });
        let text = format_args!(
            "{total} records were lost ({by_level}): the application's log buffer was full"
        );
        let is_marked = total > 0 && self.mark_gap(text, total);
        if !is_marked {
            self.dropped
                .unmarked
                .iter()
                .zip(counts)
                .for_each(|(place, count)| _ = place.fetch_add(count, Relaxed));
        }
        is_marked
    }

    /// Queues a gap marker, if there is room. The agent adds `lost_records` to its metrics.
    pub(crate) fn mark_gap(&self, text: fmt::Arguments<'_>, lost_records: u64) -> bool {
        let mut record = self.begin(Level::Warn);
        record.set_mark(GAP);
        record.add_formatted(MESSAGE, format_args!("strobe: {text}"));
        if lost_records > 0 {
            record.add_formatted(b"lost_records", format_args!("{lost_records}"));
        }
        self.push(&record, self.ring.capacity())
    }

    /// Like `fsync`, it also reports a loss that happened since the previous call.
    pub(crate) fn flush(&self, timeout: Duration) -> FlushOutcome {
        let reported = self.progress.losses_reported.load(SeqCst);
        let outcome = self.flush_within(timeout, WhenAbsent::KeepTrying);

        let losses = self.progress.losses.load(SeqCst);
        self.progress.losses_reported.fetch_max(losses, SeqCst);
        if losses == reported { outcome } else { FlushOutcome::Incomplete }
    }

    /// Flushes because the process or the thread may be about to end.
    pub(crate) fn flush_before_end(&self) -> FlushOutcome {
        self.flush_within(self.config.exit_timeout, WhenAbsent::GiveUp)
    }

    pub(crate) fn flush_at_exit(&self) {
        self.is_exiting.store(self.flush_last() == FlushOutcome::Delivered, Relaxed);
    }

    /// Flushes and stops the threads. When it returns, another logger can adopt the spool.
    pub(crate) fn close(&self) {
        self.flush_last();
        self.is_closing.store(true, SeqCst);
        self.wake();
        clock::wait_until(STOP_WAIT_MAX, || !self.is_running());
    }

    pub(crate) fn stats(&self) -> LoggerStats {
        let dropped_by_level = self.dropped.total.each_ref().map(|count| count.load(Relaxed));
        LoggerStats {
            delivered: self.progress.delivered.load(SeqCst),
            dropped: dropped_by_level.iter().sum(),
            refused: self.progress.refused.load(SeqCst),
            damaged: self.progress.damaged.load(SeqCst),
            delivery_error: self.delivery_error().clone(),
            dropped_by_level,
        }
    }

    pub(crate) fn delivery_error(&self) -> MutexGuard<'_, Option<String>> {
        self.progress.error.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn warn(&self, text: &str) {
        if self.config.prints_warnings {
            process::print_warning(text);
        }
    }

    pub(crate) fn wake(&self) {
        if let Some(collector) = self.collector.get() {
            collector.unpark();
        }
    }

    #[inline]
    fn push(&self, record: &RecordBuffer, used_max: u64) -> bool {
        let Some(used) = self.ring.push(record.bytes(), used_max) else { return false };
        if used > self.wake_above.load(SeqCst) && self.wake_above.swap(u64::MAX, SeqCst) != u64::MAX
        {
            self.wake();
        }
        true
    }

    fn is_running(&self) -> bool {
        !self.progress.has_stopped.load(SeqCst)
    }

    fn flush_last(&self) -> FlushOutcome {
        let outcome = self.flush_before_end();
        if outcome == FlushOutcome::Incomplete {
            let error = self.delivery_error().clone();
            let why = error.as_deref().unwrap_or("no acknowledgement came in time");
            self.warn(&format!("the last records may be lost: {why}"));
        }
        outcome
    }

    fn flush_within(&self, timeout: Duration, when_absent: WhenAbsent) -> FlushOutcome {
        let progress = &self.progress;
        let losses = progress.losses.load(SeqCst);
        self.mark_drops();
        let mut target = self.ring.tail();
        let mut may_mark_again = true;

        progress.flushes_waiting.fetch_add(1, SeqCst);
        let number = progress.flushes_begun.fetch_add(1, SeqCst) + 1;
        self.wake();
        clock::wait_until(timeout, || {
            let has_failed = progress.failed_in_flush.load(SeqCst) >= number;
            let is_done = match self.outcome_at(target) {
                FlushOutcome::Delivered => true,
                FlushOutcome::Spooled => has_failed,
                FlushOutcome::Incomplete => {
                    let is_absent = has_failed && !progress.was_ever_reached.load(SeqCst);
                    is_absent
                        && when_absent == WhenAbsent::GiveUp
                        && self.config.spool_dir.is_none()
                }
            };

            // The marker may have found no room, or a full spool may have dropped some of the flushed records.
            if is_done && std::mem::take(&mut may_mark_again) && self.mark_drops() {
                target = self.ring.tail();
                return false;
            }
            is_done || !self.is_running()
        });
        progress.flushes_waiting.fetch_sub(1, SeqCst);

        let outcome = self.outcome_at(target);
        if progress.losses.load(SeqCst) == losses { outcome } else { FlushOutcome::Incomplete }
    }

    fn outcome_at(&self, offset: u64) -> FlushOutcome {
        let progress = &self.progress;
        if progress.delivered_offset.load(SeqCst) >= offset && !progress.has_inherited.load(SeqCst)
        {
            FlushOutcome::Delivered
        } else if progress.synced_offset.load(SeqCst) >= offset {
            FlushOutcome::Spooled
        } else {
            FlushOutcome::Incomplete
        }
    }
}

/// The collector ends at once, unless its disk hangs.
const STOP_WAIT_MAX: Duration = Duration::from_secs(2);
