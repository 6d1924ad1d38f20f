//! The queue to the log writer.
//!
//! When it is full, the network loop leaves batches in their streams, so agents wait and nothing is lost. A route that
//! waits for its reply is always let in: the number of request threads bounds those.

use super::copied::CopiedPositions;
use super::counts::LogIngestCounts;
use bytes::Bytes;
use std::collections::VecDeque;
use std::fmt;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::system::broker_health::BrokerHealth;
use strobe_broker_base::system::threads::{WakeSignal, lock};
use strobe_formats::log_push::PushedStream;
use strobe_log_store::PortableSegment;
use strobe_wire::ids::HostId;
use strobe_wire::logs::{EntryBuffer, LogLabel, LogRun};

/// The sending and the receiving end; clones share it.
#[derive(Clone, Debug, Default)]
pub struct LogIngest(Arc<SharedLogQueue>);

/// Work for the writer.
pub struct LogJob {
    pub payload: LogPayload,
    /// Called on the writer's thread, after the commit.
    pub reply: Box<dyn FnOnce(LogReply) + Send>,
}

/// What is to be written.
#[derive(Debug)]
pub enum LogPayload {
    /// An encoded `LogBatch` in zstd, with the sender's identity and labels, and how wrong its clock is.
    AgentBatch { compressed: Bytes, host: HostId, labels: Arc<[LogLabel]>, clock_ahead_ns: i64 },
    /// The same form from Redis. Its runs are stored as they are.
    Handover(Bytes),
    /// From a broker that leaves. The reply says only that it is queued; `done` gets a message when it is durable.
    Segment { segment: PortableSegment, done: SyncSender<()> },
    /// Entries without a source. `known_keys` gets those of their keys that the store has already.
    Pushed { streams: Vec<PushedStream>, known_keys: Option<SyncSender<Vec<u64>>> },
    /// Runs of the client library, whose labels have been checked.
    Client(Vec<LogRun>),
    /// No entries: asks for the keys of all recent pushes.
    ListPushKeys(SyncSender<Vec<u64>>),
    /// No entries: the keys of recent pushes to a broker that has handed over its logs.
    InheritedPushKeys(Vec<u64>),
    /// No entries: hands all that came before to the maintenance.
    Seal,
}

/// The outcome of a job.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LogReply {
    /// Every entry is on disk.
    Stored,
    /// Some may not be. The same batch should be sent again later.
    Retry(String),
    /// Every entry is on this broker's disk, but not yet on its partner's. The same batch should be sent again later.
    Uncopied(String),
    /// The batch can never be stored.
    Refused(String),
}

#[derive(Debug, Default)]
struct SharedLogQueue {
    state: Mutex<LogQueueState>,
    work: WakeSignal,
    /// Raised when so many routes wait that no thread may be left to bring more.
    crowd: WakeSignal,
    counts: LogIngestCounts,
    copied: CopiedPositions,
    health: BrokerHealth,
}

#[derive(Debug, Default)]
struct LogQueueState {
    jobs: VecDeque<LogJob>,
    bytes: usize,
    /// The jobs for which a route waits.
    routes: usize,
    /// The broker is about to stop, and takes no more lines.
    is_closing: bool,
    is_stopped: bool,
}

impl LogIngest {
    /// Makes a queue that takes entries only while `health` allows writes.
    pub(crate) fn new(health: BrokerHealth) -> Self {
        Self(Arc::new(SharedLogQueue { health, ..SharedLogQueue::default() }))
    }

    /// Queues a job, or returns it if the queue is full.
    pub fn try_submit(&self, job: LogJob) -> Result<(), LogJob> {
        if lock(&self.0.state).bytes >= QUEUED_BYTES_MAX {
            return Err(job);
        }
        self.submit(job);
        Ok(())
    }

    /// Queues a payload, and waits until it is committed or has failed.
    pub(crate) fn write(&self, payload: LogPayload) -> LogReply {
        if !matches!(payload, LogPayload::Seal)
            && let Err(why) = self.0.health.check_writable()
        {
            return LogReply::Retry(why);
        }

        let (sender, replies) = sync_channel(1);
        self.submit(LogJob { payload, reply: Box::new(move |reply| drop(sender.send(reply))) });
        let late = "the log writer is not responding; retry later";
        replies.recv_timeout(REPLY_TIMEOUT).unwrap_or_else(|_| LogReply::Retry(late.to_owned()))
    }

    /// Returns those of the keys that were pushed here lately, whether or not their entries are durable yet.
    /// Returns `None` if the writer does not answer.
    pub(crate) fn find_pushed(&self, keys: Vec<u64>) -> Option<Vec<u64>> {
        let (sender, known) = sync_channel(1);
        let streams =
            vec![PushedStream { labels: Vec::new(), entries: EntryBuffer::default(), keys }];
        let payload = LogPayload::Pushed { streams, known_keys: Some(sender) };
        self.submit(LogJob { payload, reply: Box::new(drop) });
        known.recv_timeout(LOOKUP_TIMEOUT).ok()
    }

    /// Returns the keys of all recent pushes, or `None` if the writer does not answer.
    pub(crate) fn list_push_keys(&self) -> Option<Vec<u64>> {
        let (sender, keys) = sync_channel(1);
        self.submit(LogJob { payload: LogPayload::ListPushKeys(sender), reply: Box::new(drop) });
        keys.recv_timeout(REPLY_TIMEOUT).ok()
    }

    /// Takes no more lines, and waits briefly until those that it has taken are acknowledged.
    pub fn close(&self) {
        lock(&self.0.state).is_closing = true;

        // Replies are sent in order, so this one is the last.
        let (sender, replies) = sync_channel(1);
        let payload = LogPayload::Pushed { streams: Vec::new(), known_keys: None };
        self.submit(LogJob { payload, reply: Box::new(move |reply| drop(sender.send(reply))) });
        if replies.recv_timeout(CLOSE_TIMEOUT).is_err() {
            log::info!("stopping before the last log lines are acknowledged");
        }
    }

    /// Ends the writer, which first finishes the jobs that it has begun.
    pub(crate) fn stop(&self) {
        let mut state = lock(&self.0.state);
        state.is_stopped = true;
        let jobs = std::mem::take(&mut state.jobs);
        drop(state);

        jobs.into_iter().for_each(|job| (job.reply)(LogReply::Retry(STOPPING.to_owned())));
        self.0.work.raise();
    }

    /// Returns the counts of what was taken in or refused.
    pub fn counts(&self) -> &LogIngestCounts {
        &self.0.counts
    }

    pub(crate) fn copied(&self) -> &CopiedPositions {
        &self.0.copied
    }

    pub(crate) fn is_stopped(&self) -> bool {
        lock(&self.0.state).is_stopped
    }

    pub(crate) fn take(&self) -> Option<LogJob> {
        let mut state = lock(&self.0.state);
        let job = state.jobs.pop_front()?;
        state.bytes -= job.payload.queued_bytes();
        state.routes -= usize::from(job.payload.queued_bytes() == 0);
        Some(job)
    }

    /// Returns when there may be a job, or after `timeout`.
    pub(crate) fn wait(&self, timeout: Duration) {
        if lock(&self.0.state).jobs.is_empty() {
            self.0.work.wait(timeout);
        }
    }

    /// Lets further jobs gather for the next commit.
    pub(crate) fn gather(&self, timeout: Duration) {
        self.0.crowd.wait(timeout);
    }

    fn submit(&self, job: LogJob) {
        let mut state = lock(&self.0.state);
        let refusal = self.0.health.refusal().filter(|_| job.payload.adds_lines());
        let is_closed = state.is_stopped || state.is_closing && job.payload.adds_lines();
        if let Some(why) = is_closed.then(|| STOPPING.to_owned()).or(refusal) {
            drop(state);
            return (job.reply)(LogReply::Retry(why));
        }

        state.bytes += job.payload.queued_bytes();
        state.routes += usize::from(job.payload.queued_bytes() == 0);
        if state.routes == CROWD_ROUTES {
            self.0.crowd.raise();
        }
        state.jobs.push_back(job);
        drop(state);
        self.0.work.raise();
    }
}

impl LogPayload {
    /// A broker that refuses writes, as it does just after a start, still seals and looks up keys.
    fn adds_lines(&self) -> bool {
        match self {
            Self::Seal | Self::ListPushKeys(_) => false,
            Self::Pushed { streams, .. } => streams.iter().any(|stream| !stream.entries.is_empty()),
            _ => true,
        }
    }

    fn queued_bytes(&self) -> usize {
        match self {
            Self::AgentBatch { compressed, .. } => compressed.len() + JOB_OVERHEAD_BYTES,
            Self::Handover(_)
            | Self::Segment { .. }
            | Self::Pushed { .. }
            | Self::Client(_)
            | Self::ListPushKeys(_)
            | Self::InheritedPushKeys(_)
            | Self::Seal => 0,
        }
    }
}

impl fmt::Debug for LogJob {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LogJob").finish_non_exhaustive()
    }
}

/// The compressed batches of agents that may wait.
const QUEUED_BYTES_MAX: usize = 8 << 20;
const CROWD_ROUTES: usize = 4;
const JOB_OVERHEAD_BYTES: usize = 512;
const REPLY_TIMEOUT: Duration = Duration::from_secs(25);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const STOPPING: &str = "the broker is stopping; retry later";
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
