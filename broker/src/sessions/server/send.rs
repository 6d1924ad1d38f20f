//! Sending on streams, and tearing them down.
//!
//! Every stream ends in [`SessionServer::forget_stream`]. A part that keeps anything for a stream or a
//! session has to be called there.

use super::SessionServer;
use crate::sessions::connections::FlushOutcome;
use crate::sessions::error::SessionError;
use crate::sessions::stream::{StreamAddress, StreamEnd, StreamRole};
use std::time::Instant;
use strobe_wire::link::ConnId;
use strobe_wire::message::ControlMessage;

impl SessionServer {
    /// Sends a message. It fails only if the stream was already gone; the stream may also be gone afterwards.
    pub(super) fn send(
        &mut self,
        address: StreamAddress,
        message: &ControlMessage,
    ) -> Result<(), SessionError> {
        self.connections.stream_mut(address)?.queue(message);
        self.flush(address);
        Ok(())
    }

    /// Sends a message, and closes the stream once the transport has taken it.
    pub(super) fn send_last(
        &mut self,
        address: StreamAddress,
        message: &ControlMessage,
    ) -> Result<(), SessionError> {
        self.connections.stream_mut(address)?.end = StreamEnd::Close;
        self.send(address, message)
    }

    pub(super) fn flush(&mut self, address: StreamAddress) {
        if self.connections.flush(&mut self.link, address) == FlushOutcome::Forget {
            self.forget_stream(address);
        }
    }

    /// Closes a connection and tells the other end why.
    pub(super) fn disconnect(&mut self, conn: ConnId, why: &str, now: Instant) {
        let departure = format!("its broker closed the connection: {why}");
        self.agents.record_departure(&self.connections, conn, &departure);

        self.link.close(now, conn, why);
        self.forget_connection(conn);
    }

    /// Abandons one stream, and leaves its connection open.
    pub(super) fn reset_stream(&mut self, address: StreamAddress) {
        self.link.reset(address.conn, address.stream);
        self.forget_stream(address);
    }

    pub(super) fn forget_connection(&mut self, conn: ConnId) {
        for stream in self.connections.remove(conn) {
            self.forget_stream(StreamAddress { conn, stream });
        }
    }

    pub(super) fn forget_stream(&mut self, address: StreamAddress) {
        let stream = self.connections.remove_stream(&mut self.link, address);

        // These know streams by address, even ones without a role, such as that of a waiting hello.
        self.feeds.forget_subscriber(address);
        self.enrolment.issuer.forget(address);
        self.router.forget(address);

        let Some(stream) = stream else { return };
        match stream.role {
            StreamRole::Agent(session) => {
                // Held acknowledgements are dropped: the agent sends those frames again.
                self.pending_acks.take(session);
                self.rollout.forget(session);
                self.agents.close_live(session);
            }
            StreamRole::Replay(session) => {
                self.pending_acks.take(session);
                self.agents.close_replay(session);
            }
            StreamRole::Logs => self.logs.close(address),
            // This stops the query if it is still running.
            StreamRole::Request(caller) => caller.leave(),
            StreamRole::PeerQuestion { ticket } => self.questions.on_stream_closed(ticket),
            StreamRole::PeerFeed { broker } => self.feeds.on_peer_stream_closed(broker, address),
            StreamRole::Unassigned | StreamRole::Subscriber(_) => {}
        }
    }
}
