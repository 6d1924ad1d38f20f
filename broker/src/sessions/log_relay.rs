//! Carries log batches from the network loop to the log writer's thread, and the replies back.
//!
//! The replies are bounded by the batches that the writer's queue admits.

use super::log_sessions::{LogTicket, ReceivedLogBatch};
use mio::Waker;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use strobe_broker_base::system::threads::{lock, wake};
use strobe_broker_logs::ingest::writer::LogWriteLoop;
use strobe_broker_logs::settings::LogSettings;
use strobe_broker_logs::{LogIngest, LogJob, LogPayload, LogReply};
use strobe_log_store::{LogStoreConfig, LogWriter};

/// The network loop's end of the queues to and from the log writer.
#[derive(Debug)]
pub struct LogRelay {
    ingest: LogIngest,
    replies: Arc<Mutex<VecDeque<AnsweredLogBatch>>>,
    waker: Option<Arc<Waker>>,
}

/// The writer's reply to a batch.
#[derive(Debug)]
pub struct AnsweredLogBatch {
    /// Identifies the batch.
    pub ticket: LogTicket,
    /// What became of it.
    pub reply: LogReply,
}

/// A relay with its writer, for a caller that has no threads, such as the simulation.
#[derive(Debug)]
pub struct InlineLogWriter {
    /// Takes the batches, and has the replies after [`Self::write`].
    pub relay: LogRelay,
    writer: LogWriteLoop,
}

impl LogRelay {
    pub(crate) fn new(ingest: LogIngest, waker: Option<Arc<Waker>>) -> Self {
        Self { ingest, replies: Arc::default(), waker }
    }

    /// Queues a batch for the writer. Returns false if the queue is full.
    #[must_use]
    pub fn try_submit(&self, batch: &ReceivedLogBatch) -> bool {
        let ReceivedLogBatch { ticket, host, labels, compressed } = batch.clone();
        let clock_ahead_ns = ticket.clock_ahead_ns;
        let replies = Arc::clone(&self.replies);
        let waker = self.waker.clone();
        let reply = Box::new(move |reply| {
            let mut replies = lock(&replies);
            replies.push_back(AnsweredLogBatch { ticket, reply });

            // One wake-up serves all the replies of a commit.
            if let Some(waker) = waker.filter(|_| replies.len() == 1) {
                wake(&waker);
            }
        });
        let payload = LogPayload::AgentBatch { compressed, host, labels, clock_ahead_ns };
        self.ingest.try_submit(LogJob { payload, reply }).is_ok()
    }

    /// Takes the replies that have come.
    #[must_use]
    pub fn take_replies(&self) -> VecDeque<AnsweredLogBatch> {
        std::mem::take(&mut *lock(&self.replies))
    }
}

impl InlineLogWriter {
    /// Returns a writer for a store that was opened with `store`.
    #[must_use]
    pub fn new(writer: LogWriter, store: LogStoreConfig) -> Self {
        let ingest = LogIngest::default();
        let settings = LogSettings::for_writing(store, usize::MAX);
        let writer = LogWriteLoop::new(writer, ingest.clone(), &settings);
        Self { relay: LogRelay::new(ingest, None), writer }
    }

    /// Does what the writer's thread does in one turn.
    pub fn write(&mut self, now_ns: i64) {
        if !self.writer.is_backlogged() {
            self.writer.write_group(now_ns);
        }
        self.writer.on_tick(now_ns);
    }

    /// Has the next [`Self::write`] hand the head to the maintenance, as `strobe logs compact` does.
    pub fn request_seal(&self) {
        let job = LogJob { payload: LogPayload::Seal, reply: Box::new(drop) };
        drop(self.relay.ingest.try_submit(job));
    }
}
