//! One QUIC stream: what it is used for, what has been read from it, and what waits to be sent on it.

use bytes::Bytes;
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use strobe_broker_base::settings::durability::Durability;
use strobe_broker_metrics::ingest::{HostClock, SessionId};
use strobe_broker_metrics::live_feed::{FeedUpdate, Subscription};
use strobe_promql::CallerHandle;
use strobe_wire::link::{ConnId, StreamId};
use strobe_wire::message::{ControlMessage, MessageReader, RequestOrigin, encode, frame_prefix};

/// Identifies one stream of one connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct StreamAddress {
    pub(super) conn: ConnId,
    pub(super) stream: StreamId,
}

#[derive(Debug)]
pub(super) struct StreamState {
    pub(super) role: StreamRole,
    pub(super) reader: MessageReader,
    /// Encoded messages that the transport has not taken yet.
    pub(super) send_queue: VecDeque<Bytes>,
    /// The newest acknowledgement, which joins `send_queue` at the next flush.
    pub(super) ack: Option<Bytes>,
    pub(super) end: StreamEnd,
    pub(super) resume: ResumeInfo,
    /// Who asks, if a dashboard has said so before its request.
    pub(super) origin: Option<Box<RequestOrigin>>,
    /// The durability class of an agent's host, from its hello on.
    pub(super) class: Durability,
    /// The name under which its host was admitted.
    pub(super) vetted_instance: Option<Box<str>>,
}

/// What a stream is used for.
#[derive(Debug)]
pub(super) enum StreamRole {
    /// No message has given it a role yet. Enrolments and the control plane's streams stay so.
    Unassigned,
    /// An agent's live frames.
    Agent(SessionId),
    /// The frames that waited in an agent's spool.
    Replay(SessionId),
    /// An agent's log batches.
    Logs,
    /// A request that this broker is answering.
    Request(CallerHandle),
    /// The live feed, going out to a dashboard or to another broker.
    Subscriber(Subscription),
    /// A request that this broker has sent to another one.
    PeerQuestion { ticket: u64 },
    /// Another broker's live feed, coming in.
    PeerFeed { broker: u64 },
}

/// What happens to a stream once its send queue is empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StreamEnd {
    KeepOpen,
    /// Finish the sending half, and wait for an answer.
    HalfClose,
    /// Finish the stream and forget it.
    Close,
}

/// What an agent sends before its hello.
#[derive(Clone, Debug, Default)]
pub(super) struct ResumeInfo {
    /// The last frame that any broker has acknowledged to it.
    pub(super) acknowledged_seq: u64,
    /// The address of the broker that it left for not answering, or empty.
    pub(super) silent_broker: String,
    /// The frames of its current boot that wait in its spool.
    pub(super) spooled: Option<RangeInclusive<u64>>,
    pub(super) clock: Option<HostClock>,
}

/// A message that a part wants the server to send.
#[derive(Debug)]
pub(super) struct OutgoingMessage {
    pub(super) address: StreamAddress,
    pub(super) message: ControlMessage,
}

impl StreamState {
    pub(super) fn new(role: StreamRole) -> Self {
        Self {
            role,
            reader: MessageReader::default(),
            send_queue: VecDeque::new(),
            ack: None,
            end: StreamEnd::KeepOpen,
            resume: ResumeInfo::default(),
            origin: None,
            vetted_instance: None,
            class: Durability::Wal,
        }
    }

    /// Queues a message for the next flush.
    pub(super) fn queue(&mut self, message: &ControlMessage) {
        self.send_queue.push_back(encode(message));
    }

    /// Returns the session of an agent's live or replay stream.
    pub(super) fn session(&self) -> Result<SessionId, &'static str> {
        match self.role {
            StreamRole::Agent(session) | StreamRole::Replay(session) => Ok(session),
            _ => Err("an agent must send its hello first"),
        }
    }

    pub(super) fn is_replay(&self) -> bool {
        matches!(self.role, StreamRole::Replay(_))
    }

    /// Dedicates the stream to one request. The handle tells the query when the stream is gone.
    pub(super) fn begin_request(&mut self) -> Result<CallerHandle, &'static str> {
        if !matches!(self.role, StreamRole::Unassigned) {
            return Err("a second request on one stream");
        }

        let caller = CallerHandle::default();
        self.role = StreamRole::Request(caller.clone());
        Ok(caller)
    }

    /// Queues a subscriber's next updates. Returns whether there is anything new to flush.
    pub(super) fn queue_feed_updates(&mut self) -> bool {
        let StreamRole::Subscriber(subscription) = &self.role else { return false };

        // A slow subscriber's backlog has to stay in its subscription, which is bounded.
        let queue = &mut self.send_queue;
        if !queue.is_empty() {
            return false;
        }

        for update in std::iter::from_fn(|| subscription.try_recv()).take(UPDATES_AT_ONCE) {
            match update {
                FeedUpdate::Host(info) => queue.push_back(encode(&ControlMessage::Host(info))),
                FeedUpdate::Schema(schema) => {
                    queue.push_back(encode(&ControlMessage::Schema((*schema).clone())));
                }
                FeedUpdate::Frame(bytes) => {
                    // The prefix is a chunk of its own, so that all subscribers share the frame's bytes.
                    queue.push_back(Bytes::copy_from_slice(&frame_prefix(bytes.len())));
                    queue.push_back(bytes);
                }
                // The frames' own sequence numbers show the gap to the other side.
                FeedUpdate::Lagged(_) => {}
            }
        }
        !queue.is_empty()
    }
}

/// Updates queued for one subscriber between two flushes.
const UPDATES_AT_ONCE: usize = 512;
