//! The requests that one thread has outstanding at other brokers. Those still open at the end are given up.

use super::client::PeerClient;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// Requests to one path, whose answers arrive on one channel.
pub(super) struct RequestRound<'a> {
    client: &'a PeerClient,
    path: &'static str,
    reply: Sender<DeliveredAnswer>,
    answers: Receiver<DeliveredAnswer>,
    /// The unanswered requests, by ticket.
    open: BTreeMap<u64, OpenRequest>,
}

struct OpenRequest {
    broker: u64,
    asked_ms: u64,
}

/// The end of a request, as the network loop reports it.
pub(super) struct DeliveredAnswer {
    pub(super) ticket: u64,
    pub(super) response: Option<ApiResponse>,
}

/// A broker's response, or `None` if it is not connected.
pub(super) struct MemberReply {
    pub(super) broker: u64,
    pub(super) response: Option<ApiResponse>,
}

impl<'a> RequestRound<'a> {
    pub(super) fn new(client: &'a PeerClient, path: &'static str) -> Self {
        let (reply, answers) = channel();
        Self { client, path, reply, answers, open: BTreeMap::new() }
    }

    /// Sends a request. Returns `false` if the network loop's queue is full.
    pub(super) fn ask(&mut self, broker: u64, body: Vec<u8>, now_ms: u64) -> bool {
        let (method, path) = ("POST".to_owned(), self.path.to_owned());
        let request = ApiRequest { method, path, body, ..ApiRequest::default() };
        let Some(ticket) = self.client.send(broker, request, self.reply.clone()) else {
            return false;
        };
        self.open.insert(ticket, OpenRequest { broker, asked_ms: now_ms });
        true
    }

    pub(super) fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// Waits up to `timeout` for the next reply.
    pub(super) fn receive(&mut self, timeout: Duration) -> Option<MemberReply> {
        let DeliveredAnswer { ticket, response } = self.answers.recv_timeout(timeout).ok()?;
        // The answer may have been on its way while its request was given up.
        let broker = self.open.remove(&ticket)?.broker;
        Some(MemberReply { broker, response })
    }

    /// Gives up the requests that have been open for [`SILENCE_MS`]. Returns the brokers that they went to.
    pub(super) fn expire(&mut self, now_ms: u64) -> Vec<u64> {
        let mut silent = Vec::new();
        self.open.retain(|ticket, request| {
            let is_late = request.asked_ms + SILENCE_MS <= now_ms;
            if is_late {
                self.client.forget(*ticket);
                silent.push(request.broker);
            }
            !is_late
        });
        silent
    }
}

impl Drop for RequestRound<'_> {
    fn drop(&mut self) {
        self.open.keys().for_each(|ticket| self.client.forget(*ticket));
    }
}

/// How long a member may take for one page.
pub(super) const SILENCE_MS: u64 = 2_000;
