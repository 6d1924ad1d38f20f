//! Dispatches what concerns agents' log streams.
//!
//! A log stream is opened only beside a metric session of its host, which has already been checked for its labels,
//! its shard's owner and a cloned identity.

use super::SessionServer;
use crate::sessions::error::SessionError;
use crate::sessions::log_sessions::{LogTicket, ReceivedLogBatch, UNANSWERED_MAX};
use crate::sessions::stream::{StreamAddress, StreamRole};
use std::time::{Duration, Instant};
use strobe_broker_logs::LogReply;
use strobe_wire::link::{DistrustReason, RECV_BYTES, ReceiveProgress};
use strobe_wire::logs::BATCH_BYTES_MAX;
use strobe_wire::message::{ApiRequest, ControlMessage, MessageReader, UndecodedMessage};

impl SessionServer {
    /// Offers the log batches that have arrived to `try_submit`, until it returns false. Each that it takes has to be
    /// answered with [`Self::on_log_reply`].
    pub fn submit_logs(&mut self, try_submit: &mut dyn FnMut(&ReceivedLogBatch) -> bool) {
        self.logs.submit(try_submit);
    }

    /// Answers a log batch, as soon as those before it on its stream are answered.
    pub fn on_log_reply(&mut self, ticket: LogTicket, reply: LogReply) {
        self.logs.on_reply(ticket, reply);
        while let Some(response) = self.logs.poll_response(ticket.address) {
            // This only fails if the stream is gone, and then so are its replies.
            drop(self.send(ticket.address, &ControlMessage::ApiResponse(response)));
        }
    }

    pub(super) fn open_log_stream(
        &mut self,
        address: StreamAddress,
        request: &ApiRequest,
        now: Instant,
    ) -> Result<(), SessionError> {
        if request.path != STREAM_PATH {
            return Err(SessionError::UnknownRequest);
        }
        let host = self.connections.subject(address.conn).ok_or(SessionError::NoCertificate)?.host;
        let info = self.registry.host(host).filter(|info| info.connected);
        let Some(info) = info.filter(|_| !self.router.belongs_elsewhere(host)) else {
            // This is usual after a restart, so it is not logged.
            self.disconnect(address.conn, NO_SESSION, now);
            return Ok(());
        };

        let stream = self.connections.stream_mut(address)?;
        if !matches!(stream.role, StreamRole::Unassigned) {
            return Err(SessionError::StreamReused);
        }
        stream.role = StreamRole::Logs;
        stream.reader = MessageReader::up_to(COMPRESSED_BYTES_MAX);
        self.link.delay_acks(address.conn, ACK_DELAY_MAX);

        if let Some(previous) = self.logs.open(address, &info.hello, now) {
            self.disconnect(previous.conn, "replaced by another log stream of this host", now);
        }
        self.send(address, &ControlMessage::ApiResponse(self.logs.window_response()))
    }

    /// Reads from the log streams in turn, up to a fixed amount of work.
    pub(super) fn read_logs(&mut self, now: Instant, now_s: u64) {
        let mut budget = TURN_BYTES;
        while budget > 0
            && let Some(address) = self.logs.next_readable()
        {
            let bytes = self.read_log_stream(address, now, now_s).unwrap_or_else(|why| {
                self.on_bad_message(address, &why.to_string(), now);
                RECV_BYTES
            });
            budget = budget.saturating_sub(bytes.max(READ_COST_BYTES));
        }
    }

    /// Closes the log streams of hosts that now belong to another broker. Their agents resend there what has not been
    /// answered, so a drain needs to hand over only what was committed before this.
    pub(super) fn dismiss_log_streams(&mut self, now: Instant) {
        for address in self.logs.streams_of(|host| self.router.belongs_elsewhere(host)) {
            self.disconnect(address.conn, "the host now belongs to another broker", now);
        }
    }

    /// Reads once from a log stream. Returns about how many bytes that moved.
    fn read_log_stream(
        &mut self,
        address: StreamAddress,
        now: Instant,
        now_s: u64,
    ) -> Result<usize, SessionError> {
        let Some(session) = self.logs.session_mut(address) else { return Ok(0) };
        let host = session.host;
        session.refresh_labels(now, || Some(self.registry.host(host)?.hello));

        // The certificate is renewed on the metric connection, and the agent then dials again.
        if self.connections.connection(address.conn)?.expires_s < now_s {
            return Err(DistrustReason::Expired.into());
        }
        let stream = self.connections.stream_mut(address)?;
        if stream.send_queue.len() > UNANSWERED_MAX {
            return Err(SessionError::Protocol(
                "the agent does not read the replies to its log batches",
            ));
        }

        let received = self.link.recv(address.conn, address.stream, &mut stream.reader);
        let mut bytes = 0;
        while let Some(message) = stream.reader.pull_undecoded()? {
            let UndecodedMessage::Frame(batch) = message else {
                return Err(SessionError::Protocol("a log stream carries only batches"));
            };
            bytes += batch.len();
            self.logs.on_batch(address, batch, &self.agents.wrong_clocks)?;
        }

        match received {
            Ok(ReceiveProgress::More) => {
                self.logs.mark_readable(address);
                bytes = RECV_BYTES;
            }
            Ok(ReceiveProgress::Blocked) => {}
            Ok(ReceiveProgress::Finished) | Err(_) => self.forget_stream(address),
        }
        Ok(bytes)
    }
}

const STREAM_PATH: &str = "/logs/stream/v1";
const NO_SESSION: &str = "logs are accepted only while the host sends its metrics to this broker";
/// zstd adds less than 1% to data that it cannot compress.
const COMPRESSED_BYTES_MAX: usize = BATCH_BYTES_MAX + BATCH_BYTES_MAX / 100;
/// Copying this takes well under a millisecond.
const TURN_BYTES: usize = 512 << 10;
/// What a read is charged at least, which bounds the number of reads in a turn.
const READ_COST_BYTES: usize = 1 << 10;
/// An agent with few lines reads its socket only when it sends, and at least every 500 ms.
const ACK_DELAY_MAX: Duration = Duration::from_millis(750);
