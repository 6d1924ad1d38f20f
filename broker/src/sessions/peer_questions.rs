//! Requests to other brokers for what they have stored. Each has a stream of its own, on the connection
//! that carries the control plane.
//!
//! A request fails at once if there is no connection or the connection ends, so that the query can go on
//! with what it has.

use super::connections::ConnectionTable;
use super::stream::{StreamAddress, StreamEnd, StreamRole, StreamState};
use crate::sessions::error::SessionError;
use std::collections::{BTreeMap, VecDeque};
use strobe_wire::message::{ApiRequest, ApiResponse, ControlMessage};

#[derive(Debug, Default)]
pub(super) struct PeerQuestions {
    /// The streams of unanswered requests, by ticket.
    open: BTreeMap<u64, StreamAddress>,
    answers: VecDeque<PeerAnswer>,
}

/// The result of a request to another broker.
#[derive(Debug)]
pub(crate) struct PeerAnswer {
    /// The ticket that the request was sent with.
    pub ticket: u64,
    /// `None` if the broker was not reached, or the stream ended without a response.
    pub response: Option<ApiResponse>,
}

impl PeerQuestions {
    /// Queues a request on a newly opened stream, which then has to be flushed.
    pub(super) fn ask(
        &mut self,
        connections: &mut ConnectionTable,
        address: StreamAddress,
        ticket: u64,
        request: ApiRequest,
    ) {
        let mut stream = StreamState::new(StreamRole::PeerQuestion { ticket });
        stream.end = StreamEnd::HalfClose;
        stream.queue(&ControlMessage::ApiRequest(request));

        connections.add_stream(address, stream);
        self.open.insert(ticket, address);
    }

    /// Reports that a request will get no response.
    pub(super) fn fail(&mut self, ticket: u64) {
        self.answers.push_back(PeerAnswer { ticket, response: None });
    }

    /// Gives a request up without reporting anything. Returns the stream to reset.
    pub(super) fn cancel(&mut self, ticket: u64) -> Option<StreamAddress> {
        self.open.remove(&ticket)
    }

    pub(super) fn on_response(
        &mut self,
        stream: &mut StreamState,
        response: ApiResponse,
    ) -> Result<(), SessionError> {
        let StreamRole::PeerQuestion { ticket } = stream.role else {
            return Err(SessionError::Protocol("a response without a request"));
        };

        // Without its role, the stream cannot deliver a second response.
        stream.role = StreamRole::Unassigned;
        self.open.remove(&ticket);
        self.answers.push_back(PeerAnswer { ticket, response: Some(response) });
        Ok(())
    }

    pub(super) fn on_stream_closed(&mut self, ticket: u64) {
        // A cancelled request is no longer open, and nobody waits for its failure.
        if self.open.remove(&ticket).is_some() {
            self.fail(ticket);
        }
    }

    pub(super) fn poll(&mut self) -> Option<PeerAnswer> {
        self.answers.pop_front()
    }
}
