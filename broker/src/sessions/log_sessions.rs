//! Agents' log streams: the order in which they are read, their batches, and the replies that they are owed.
//!
//! An agent sends logs on a connection of their own, so they take no flow-control credit from its metrics:
//!
//! ```text
//! agent:  ApiRequest POST /logs/stream/v1          frame (a LogBatch in zstd), frame, …
//! broker:                         ApiResponse 200               one ApiResponse for each frame, in order
//! ```
//!
//! | status | meaning | body |
//! |---|---|---|
//! | 200 | the batch is on disk | the window: how many bytes may be unanswered, in decimal. One batch always may |
//! | 503 | send it again later | why |
//! | 400 | it will never be stored | why |
//!
//! The windows of all agents add up to [`WINDOWS_BYTES`], which bounds what waits in the transport. While the writer
//! takes no batches, streams are not read.

use super::clocks::WrongClocks;
use super::stream::StreamAddress;
use crate::sessions::error::SessionError;
use bytes::Bytes;
use foldhash::HashMap;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_logs::LogReply;
use strobe_wire::ids::HostId;
use strobe_wire::logs::LogLabel;
use strobe_wire::message::{ApiResponse, Hello};

#[derive(Debug, Default)]
pub(super) struct LogSessions {
    streams: HashMap<StreamAddress, LogSession>,
    by_host: HashMap<HostId, StreamAddress>,
    /// Served round robin. They may have closed since they were queued.
    readable: VecDeque<StreamAddress>,
    /// Batches that the writer has not taken yet.
    received: VecDeque<ReceivedLogBatch>,
    received_bytes: usize,
}

/// A batch for the log writer.
#[derive(Clone, Debug)]
pub struct ReceivedLogBatch {
    /// Identifies it when it is answered.
    pub ticket: LogTicket,
    /// The host that the connection's certificate names.
    pub host: HostId,
    /// The host's labels.
    pub labels: Arc<[LogLabel]>,
    /// The batch as it arrived.
    pub compressed: Bytes,
}

/// Identifies one batch of one stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogTicket {
    pub(super) address: StreamAddress,
    number: u64,
    /// How far the host's clock was ahead, as its samples showed. [`ReceivedLogBatch`] is released with all its fields.
    pub(super) clock_ahead_ns: i64,
}

#[derive(Debug)]
pub(super) struct LogSession {
    pub(super) host: HostId,
    labels: Arc<[LogLabel]>,
    labelled_at: Instant,
    is_queued: bool,
    /// The number of the first of `replies`.
    answered: u64,
    /// One place for each batch that has not been answered. The writer may reply out of order.
    replies: VecDeque<Option<LogReply>>,
}

impl LogSessions {
    /// Opens a host's log stream. Returns its previous one, which has to be closed.
    pub(super) fn open(
        &mut self,
        address: StreamAddress,
        hello: &Hello,
        now: Instant,
    ) -> Option<StreamAddress> {
        let host = HostId(hello.host);
        let session = LogSession {
            host,
            labels: host_labels(hello),
            labelled_at: now,
            is_queued: false,
            answered: 0,
            replies: VecDeque::new(),
        };
        self.streams.insert(address, session);
        self.by_host.insert(host, address)
    }

    pub(super) fn close(&mut self, address: StreamAddress) {
        if let Some(session) = self.streams.remove(&address)
            && self.by_host.get(&session.host) == Some(&address)
        {
            self.by_host.remove(&session.host);
        }
    }

    pub(super) fn session_mut(&mut self, address: StreamAddress) -> Option<&mut LogSession> {
        self.streams.get_mut(&address)
    }

    /// Returns the streams of the hosts that `is_wanted` selects, in a fixed order.
    pub(super) fn streams_of(&self, is_wanted: impl Fn(HostId) -> bool) -> Vec<StreamAddress> {
        let wanted = self.streams.iter().filter(|(_, session)| is_wanted(session.host));
        let mut addresses: Vec<_> = wanted.map(|(address, _)| *address).collect();
        addresses.sort_unstable();
        addresses
    }

    /// Queues a stream for reading. Returns false if it is no log stream.
    pub(super) fn mark_readable(&mut self, address: StreamAddress) -> bool {
        let Some(session) = self.streams.get_mut(&address) else { return false };
        if !std::mem::replace(&mut session.is_queued, true) {
            self.readable.push_back(address);
        }
        true
    }

    /// Returns whether a stream is waiting, and may be read.
    pub(super) fn is_busy(&self) -> bool {
        !self.readable.is_empty() && self.received_bytes < RECEIVED_BYTES_MAX
    }

    pub(super) fn next_readable(&mut self) -> Option<StreamAddress> {
        let address = self.is_busy().then(|| self.readable.pop_front())??;
        if let Some(session) = self.streams.get_mut(&address) {
            session.is_queued = false;
        }
        Some(address)
    }

    pub(super) fn on_batch(
        &mut self,
        address: StreamAddress,
        compressed: Bytes,
        clocks: &WrongClocks,
    ) -> Result<(), SessionError> {
        let session = self.streams.get_mut(&address).ok_or("the log stream is closed")?;
        if session.replies.len() >= UNANSWERED_MAX {
            return Err(SessionError::BatchesUnanswered(UNANSWERED_MAX));
        }

        let ticket = LogTicket {
            address,
            number: session.answered + session.replies.len() as u64,
            clock_ahead_ns: clocks.ahead_ns(session.host),
        };
        session.replies.push_back(None);
        let labels = Arc::clone(&session.labels);
        self.received_bytes += compressed.len();
        self.received.push_back(ReceivedLogBatch {
            ticket,
            host: session.host,
            labels,
            compressed,
        });
        Ok(())
    }

    /// Offers the received batches to `try_submit`, until it declines one.
    pub(super) fn submit(&mut self, try_submit: &mut dyn FnMut(&ReceivedLogBatch) -> bool) {
        while let Some(batch) = self.received.front() {
            // The agent of a closed stream sends its batches again, perhaps to another broker.
            if self.streams.contains_key(&batch.ticket.address) && !try_submit(batch) {
                return;
            }
            self.received_bytes -= batch.compressed.len();
            self.received.pop_front();
        }
    }

    pub(super) fn on_reply(&mut self, ticket: LogTicket, reply: LogReply) {
        let Some(session) = self.streams.get_mut(&ticket.address) else { return };
        let index = ticket.number.checked_sub(session.answered).and_then(|at| at.try_into().ok());
        if let Some(place) = index.and_then(|index| session.replies.get_mut(index)) {
            *place = Some(reply);
        }
    }

    /// Returns the next response that is due on a stream.
    pub(super) fn poll_response(&mut self, address: StreamAddress) -> Option<ApiResponse> {
        let session = self.streams.get_mut(&address)?;
        let reply = session.replies.front_mut()?.take()?;
        session.replies.pop_front();
        session.answered += 1;

        Some(match reply {
            LogReply::Stored => self.window_response(),
            LogReply::Retry(why) | LogReply::Uncopied(why) => response(503, why),
            LogReply::Refused(why) => response(400, why),
        })
    }

    pub(super) fn window_response(&self) -> ApiResponse {
        let window = (WINDOWS_BYTES / self.streams.len().max(1)).min(WINDOW_BYTES_MAX);
        response(200, window.to_string())
    }
}

impl LogSession {
    /// Takes the host's labels anew if they are old. The registry renames hosts that share a name.
    pub(super) fn refresh_labels(&mut self, now: Instant, hello: impl FnOnce() -> Option<Hello>) {
        if now >= self.labelled_at + LABELS_REFRESH {
            self.labelled_at = now;
            self.labels = hello().map_or_else(|| Arc::clone(&self.labels), |new| host_labels(&new));
        }
    }
}

/// Returns the labels that the host's series have.
fn host_labels(hello: &Hello) -> Arc<[LogLabel]> {
    let own = [LogLabel::new("instance", &hello.instance), LogLabel::new("job", &hello.job)];
    let others = hello.labels.iter().filter(|(name, _)| name != "instance" && name != "job");
    let mut labels: Vec<_> =
        others.map(|(name, value)| LogLabel::new(name, value)).chain(own).collect();
    labels.sort_unstable();
    labels.into()
}

fn response(status: u16, body: String) -> ApiResponse {
    ApiResponse { status, content_type: String::new(), body: body.into_bytes() }
}

const WINDOWS_BYTES: usize = 16 << 20;
/// About 1 MB of lines for each round trip and commit, and half of the transport's window.
const WINDOW_BYTES_MAX: usize = 128 << 10;
const RECEIVED_BYTES_MAX: usize = 1 << 20;
/// Twice what an agent sends.
pub(super) const UNANSWERED_MAX: usize = 64;
const LABELS_REFRESH: Duration = Duration::from_secs(1);
