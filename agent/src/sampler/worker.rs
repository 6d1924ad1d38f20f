//! The thread of a collector whose files may answer late or never: sensors behind i2c, firmware,
//! processors that are asked for their frequency. It is started at the first request.
//!
//! ```text
//! sampler ─ request ─▶ worker: discover, read (may take seconds, may never end)
//! sampler ◀─ done ─ worker; the values are taken at a later tick
//! ```
//!
//! There are two locks. Both sides hold `signal` for moments only. The worker holds `job` during a
//! reading, and the sampler while it takes the values, which it does only when no reading is in flight.
//! So the sampler never waits. A reading that has not returned after [`DEADLINE_NS`] counts as hung.

use super::interval_collector::IntervalCollector;
use crate::collectors::common::{AttributeReader, FileRoots};
use crate::kernel::open_file::ReadBuffer;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use strobe_wire::sync::lock;

/// The sampler's handle to the thread. Call [`Self::request`], poll [`Self::status`], then
/// [`Self::take`].
#[derive(Debug)]
pub(super) struct CollectorWorker {
    shared: Arc<WorkerShared>,
    roots: FileRoots,
    clock: fn() -> u64,
    started: bool,
    requested_ns: Option<u64>,
}

#[derive(Debug)]
struct WorkerShared {
    signal: Mutex<WorkerSignal>,
    requested: Condvar,
    done: Condvar,
    job: Mutex<BlockingJob>,
}

#[derive(Debug, Default)]
struct WorkerSignal {
    /// The time of a request that the worker has not taken up yet.
    request: Option<u64>,
    done: bool,
    closed: bool,
}

/// The collector, and what it needs for a reading.
#[derive(Debug)]
pub(super) struct BlockingJob {
    pub(super) collector: IntervalCollector,
    /// Whether its set of columns has changed since a reading was last taken.
    pub(super) changed: bool,
    /// Whether the last request came before the collector was due, which left its values as they were.
    pub(super) was_skipped: bool,
    reader: AttributeReader,
    buffer: ReadBuffer,
}

/// The state of the current reading.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ReadingStatus {
    /// None was requested, or it has been taken.
    Idle,
    /// In flight.
    Busy,
    /// In flight for too long.
    Hung,
    /// To be taken with [`CollectorWorker::take`].
    Done,
}

impl CollectorWorker {
    pub(super) fn new(collector: IntervalCollector, roots: FileRoots, clock: fn() -> u64) -> Self {
        let (reader, buffer) = (AttributeReader::new(), ReadBuffer::new());
        let job = Mutex::new(BlockingJob {
            collector,
            changed: false,
            was_skipped: false,
            reader,
            buffer,
        });
        let (requested, done) = (Condvar::new(), Condvar::new());
        let shared = Arc::new(WorkerShared { signal: Mutex::default(), requested, done, job });
        Self { shared, roots, clock, started: false, requested_ns: None }
    }

    /// Returns whether its thread has been started.
    pub(super) fn is_started(&self) -> bool {
        self.started
    }

    /// Asks the collector's numbered source whether it has anything to read. The thread must not be started.
    #[cfg(not(feature = "small"))]
    pub(super) fn has_any_numbered(&self, now_ns: u64) -> bool {
        lock(&self.shared.job).collector.has_any_numbered(&self.roots, now_ns)
    }

    /// Asks for a reading, unless one is in flight.
    pub(super) fn request(&mut self, now_ns: u64) {
        if self.requested_ns.is_some() {
            return;
        }

        if !self.started {
            self.started = self.start();
        }

        lock(&self.shared.signal).request = Some(now_ns);
        self.requested_ns = Some(now_ns);
        self.shared.requested.notify_one();
    }

    pub(super) fn status(&self, now_ns: u64) -> ReadingStatus {
        let Some(requested_ns) = self.requested_ns else { return ReadingStatus::Idle };
        if lock(&self.shared.signal).done {
            return ReadingStatus::Done;
        }
        let late = DEADLINE_NS <= now_ns.saturating_sub(requested_ns);
        if late { ReadingStatus::Hung } else { ReadingStatus::Busy }
    }

    /// Takes the finished reading, if there is one.
    pub(super) fn take(&mut self) -> Option<MutexGuard<'_, BlockingJob>> {
        let done = std::mem::take(&mut lock(&self.shared.signal).done);
        if !done {
            return None;
        }
        self.requested_ns = None;

        // This does not block: the worker holds the lock only between taking up a request and setting
        // `done`.
        Some(lock(&self.shared.job))
    }

    /// Waits until no reading is in flight. This is for `--once` and scrapes.
    pub(super) fn wait(&self, timeout: Duration) {
        if self.requested_ns.is_some() {
            let signal = lock(&self.shared.signal);
            drop(self.shared.done.wait_timeout_while(signal, timeout, |signal| !signal.done));
        }
    }

    fn start(&self) -> bool {
        let (shared, roots, clock) = (Arc::clone(&self.shared), self.roots.clone(), self.clock);
        let worker = std::thread::Builder::new().name("strobe-patient".to_owned());
        worker.stack_size(STACK_BYTES).spawn(move || run_worker(&shared, &roots, clock)).is_ok()
    }
}

impl Drop for CollectorWorker {
    /// The worker ends when its reading does; nobody waits for it.
    fn drop(&mut self) {
        lock(&self.shared.signal).closed = true;
        self.shared.requested.notify_one();
    }
}

fn run_worker(shared: &WorkerShared, roots: &FileRoots, clock: fn() -> u64) {
    let mut signal = lock(&shared.signal);
    while !signal.closed {
        let Some(now_ns) = signal.request.take() else {
            signal = shared.requested.wait(signal).unwrap_or_else(PoisonError::into_inner);
            continue;
        };

        // The sampler polls `signal` at every tick, so it must be free while a reading hangs.
        drop(signal);
        {
            let mut job = lock(&shared.job);
            let BlockingJob { collector, changed, was_skipped, reader, buffer } = &mut *job;
            *was_skipped = collector.is_waiting(now_ns);
            if !*was_skipped {
                *changed |= collector.read(roots, now_ns, clock, reader, buffer);
            }
        }

        signal = lock(&shared.signal);
        signal.done = true;
        shared.done.notify_all();
    }
}

/// The same as for statfs(2) on a mount.
const DEADLINE_NS: u64 = 5_000_000_000;
/// Discovery holds a page of text on the stack.
const STACK_BYTES: usize = 128 << 10;
