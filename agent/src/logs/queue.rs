//! The bounded queue between the log inputs' threads and the log uplink's.
//!
//! Each input has a lane with a budget of its own, and the uplink takes from the lanes in turn, so a busy input cannot
//! starve a quiet one. A full lane refuses. Nothing is lost by that: the input keeps its batch, and is woken when
//! there is room. An input's batches are numbered from 1 and acknowledged in that order.

use super::counters::LogCounters;
use mio::Waker;
use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use strobe_wire::logs::LogBatch;

/// The queue, shared by the inputs and the uplink.
pub(crate) struct LogQueue {
    state: Mutex<QueueState>,
    uplink: Arc<Waker>,
    shortcut: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
}

/// One input's end of the queue.
#[derive(Debug)]
pub(crate) struct LogSender {
    queue: Arc<LogQueue>,
    lane: usize,
    counters: Arc<LogCounters>,
}

/// Counts one input's batches from 1. The default, 0, comes before the first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct BatchNumber(pub(crate) u64);

/// The input's lane has no room. The input is woken when it has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct QueueFullError;

/// A batch that the uplink has taken.
#[derive(Debug)]
pub(crate) struct QueuedBatch {
    pub(crate) receipt: BatchReceipt,
    /// The result of [`LogBatch::encode`].
    pub(crate) encoded: Vec<u8>,
}

/// Identifies a batch for [`LogQueue::acknowledge`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BatchReceipt {
    lane: usize,
    number: BatchNumber,
    pub(super) entries: u64,
}

#[derive(Debug, Default)]
struct QueueState {
    lanes: Vec<InputLane>,
    next_lane: usize,
    is_stopping: bool,
    is_closed: bool,
    may_redact: bool,
}

#[derive(Debug)]
struct InputLane {
    batches: VecDeque<QueuedBatch>,
    bytes: usize,
    sent: BatchNumber,
    acknowledged: BatchNumber,
    wants_room: bool,
    wants_prompt_acknowledgements: bool,
    wanted_acknowledgement: Option<BatchNumber>,
    waker: Arc<Waker>,
    counters: Arc<LogCounters>,
}

impl LogSender {
    /// Queues a batch. It should hold at most about [`BATCH_TARGET_BYTES`] of entries, and no empty run.
    pub(crate) fn try_send(&self, batch: &LogBatch) -> Result<BatchNumber, QueueFullError> {
        if !self.has_room() {
            return Err(QueueFullError);
        }

        // Only this sender fills the lane, so the room is still there after encoding.
        let size = batch.runs.iter().map(|run| run.entries.as_bytes().len() + RUN_HEADER_BYTES);
        let mut encoded = Vec::with_capacity(size.sum());
        batch.encode(&mut encoded);
        let entries = self.count(batch);

        let mut state = self.queue.lock();
        let lane = &mut state.lanes[self.lane];
        lane.sent.0 += 1;
        lane.bytes += encoded.capacity();
        let receipt = BatchReceipt { lane: self.lane, number: lane.sent, entries };
        lane.batches.push_back(QueuedBatch { receipt, encoded });
        let was_empty = lane.batches.len() == 1;
        drop(state);

        // If the uplink left a batch here, it has no room, and looks again when it has.
        if was_empty && !self.queue.shortcut.get().is_some_and(|send_now| send_now()) {
            self.queue.wake_uplink();
        }
        Ok(receipt.number)
    }

    /// Returns whether [`Self::try_send`] would succeed. If not, the input is woken when it would.
    pub(crate) fn has_room(&self) -> bool {
        let lane = &mut self.queue.lock().lanes[self.lane];
        lane.wants_room = lane.bytes >= LANE_BYTES;
        !lane.wants_room
    }

    /// Returns the number up to which the broker has all batches on disk, or has refused them for good.
    pub(crate) fn acknowledged(&self) -> BatchNumber {
        self.queue.lock().lanes[self.lane].acknowledged
    }

    /// Asks for one wake-up when `number` is acknowledged. Without this, acknowledgements wake the input only
    /// during a stop.
    pub(crate) fn wake_when_acknowledged(&self, number: BatchNumber) {
        let lane = &mut self.queue.lock().lanes[self.lane];
        match lane.acknowledged >= number {
            true => wake(&lane.waker),
            false => lane.wanted_acknowledgement = Some(number),
        }
    }

    /// Says that a program waits for each acknowledgement, so the uplink must not put off reading it.
    pub(crate) fn want_prompt_acknowledgements(&self) {
        self.queue.lock().lanes[self.lane].wants_prompt_acknowledgements = true;
    }

    /// Returns whether a pipeline may look for secrets, which it does best in whole lines.
    pub(crate) fn may_redact(&self) -> bool {
        self.queue.lock().may_redact
    }

    /// Returns whether the input should stop reading.
    pub(crate) fn is_stopping(&self) -> bool {
        self.queue.is_stopping()
    }

    /// Returns whether there is nothing to wait for: all batches are acknowledged, or a stop has run out of time.
    pub(crate) fn is_settled(&self) -> bool {
        let state = self.queue.lock();
        let lane = &state.lanes[self.lane];
        state.is_closed || lane.acknowledged == lane.sent
    }

    /// Counts a batch, and returns the number of its entries.
    fn count(&self, batch: &LogBatch) -> u64 {
        let mut entries = 0;
        let mut bytes = 0;
        for entry in batch.runs.iter().flat_map(|run| run.entries.iter()) {
            if entry.marks.is_gap {
                self.counters.gaps.add(1);
                continue;
            }
            if entry.marks.is_truncated {
                self.counters.truncated.add(1);
            }
            entries += 1;
            bytes += entry.text.len() as u64;
        }
        self.counters.entries.add(entries);
        self.counters.bytes.add(bytes);
        entries
    }
}

impl LogQueue {
    /// Returns an empty queue, which wakes `uplink` when a batch arrives.
    pub(crate) fn new(uplink: Arc<Waker>) -> Arc<Self> {
        Arc::new(Self { state: Mutex::default(), uplink, shortcut: OnceLock::new() })
    }

    /// Sets a function that may send a new batch on the input's thread. If it returns false, the uplink is woken.
    pub(super) fn set_shortcut(&self, send_now: Box<dyn Fn() -> bool + Send + Sync>) {
        assert!(self.shortcut.set(send_now).is_ok(), "the shortcut is set once");
    }

    pub(super) fn set_may_redact(&self, may_redact: bool) {
        self.lock().may_redact = may_redact;
    }

    pub(super) fn wake_uplink(&self) {
        wake(&self.uplink);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.lock().is_stopping
    }

    /// Returns whether a program is waiting for an acknowledgement.
    pub(super) fn is_awaited(&self) -> bool {
        self.lock()
            .lanes
            .iter()
            .any(|lane| lane.wants_prompt_acknowledgements && lane.acknowledged < lane.sent)
    }

    /// Adds a lane for an input.
    pub(crate) fn add_input(
        self: &Arc<Self>,
        waker: Arc<Waker>,
        counters: Arc<LogCounters>,
    ) -> LogSender {
        let lanes = &mut self.lock().lanes;
        lanes.push(InputLane {
            batches: VecDeque::new(),
            bytes: 0,
            sent: BatchNumber::default(),
            acknowledged: BatchNumber::default(),
            wants_room: false,
            wants_prompt_acknowledgements: false,
            wanted_acknowledgement: None,
            waker,
            counters: Arc::clone(&counters),
        });
        LogSender { queue: Arc::clone(self), lane: lanes.len() - 1, counters }
    }

    /// Takes the oldest batch of the next lane that has one.
    pub(crate) fn take(&self) -> Option<QueuedBatch> {
        let state = &mut *self.lock();
        for _ in 0..state.lanes.len() {
            state.next_lane = (state.next_lane + 1) % state.lanes.len();
            let lane = &mut state.lanes[state.next_lane];
            let Some(batch) = lane.batches.pop_front() else { continue };

            lane.bytes -= batch.encoded.capacity();
            if lane.wants_room && lane.bytes < LANE_BYTES {
                lane.wants_room = false;
                wake(&lane.waker);
            }
            return Some(batch);
        }
        None
    }

    /// Acknowledges a batch, and all earlier ones of its input.
    pub(crate) fn acknowledge(&self, receipt: BatchReceipt) {
        let state = &mut *self.lock();
        let lane = &mut state.lanes[receipt.lane];
        lane.acknowledged = receipt.number;
        let wanted = lane.wanted_acknowledgement.take_if(|number| *number <= receipt.number);
        if wanted.is_some() || state.is_stopping {
            wake(&lane.waker);
        }
    }

    /// Returns the counters of the input that sent a batch.
    pub(crate) fn counters(&self, receipt: BatchReceipt) -> Arc<LogCounters> {
        Arc::clone(&self.lock().lanes[receipt.lane].counters)
    }

    pub(crate) fn wake_inputs(&self) {
        self.lock().lanes.iter().for_each(|lane| wake(&lane.waker));
    }

    /// Tells the inputs to stop.
    pub(crate) fn begin_stop(&self) {
        let mut state = self.lock();
        state.is_stopping = true;
        state.lanes.iter().for_each(|lane| wake(&lane.waker));
    }

    /// Tells the inputs that no more acknowledgements will come.
    pub(crate) fn close(&self) {
        self.lock().is_closed = true;
        self.begin_stop();
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for LogQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogQueue").finish_non_exhaustive()
    }
}

fn wake(waker: &Waker) {
    // Writing to an eventfd fails only if its counter is full, and then it is readable anyway.
    let _ = waker.wake();
}

/// The size of its entries at which an input should end a batch.
pub(crate) const BATCH_TARGET_BYTES: usize = 128 << 10;
/// A lane accepts batches while it holds less than this.
const LANE_BYTES: usize = 2 * BATCH_TARGET_BYTES;
/// A guess at the size of a run's labels, source and position.
const RUN_HEADER_BYTES: usize = 256;
