//! The requests that one thread has outstanding at other brokers. Those still open at the end are given up.

use super::client::PeerClient;
use super::stand_ins::DataLocations;
use super::{COPY_LOG_QUERY_PATH, COPY_PAGE_PATH, LOG_QUERY_PATH, PATH};
use std::collections::BTreeMap;
use std::sync::Arc;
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
    /// Empty unless copies may answer for members that are down.
    pub(super) locations: Arc<DataLocations>,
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
        Self { client, path, reply, answers, open: BTreeMap::new(), locations: Arc::default() }
    }

    /// Has copies answer for the members that are down, if the requests are about stored data.
    pub(super) fn with_stand_ins(mut self, locations: &Arc<DataLocations>) -> Self {
        if [PATH, LOG_QUERY_PATH].contains(&self.path) {
            self.locations = Arc::clone(locations);
        }
        self
    }

    /// Sends a request. Returns `false` if the network loop's queue is full.
    pub(super) fn ask(&mut self, broker: u64, body: Vec<u8>, now_ms: u64) -> bool {
        let (method, path) = ("POST".to_owned(), self.path.to_owned());
        let mut request = ApiRequest { method, path, body, ..ApiRequest::default() };
        if let Some(route) = self.locations.stand_ins.get(&broker) {
            request.path =
                String::from(if self.path == PATH { COPY_PAGE_PATH } else { COPY_LOG_QUERY_PATH });
            request.body.splice(..0, route.copy.to_le_bytes());
        }
        let Some(ticket) =
            self.client.send(self.locations.answerer(broker), request, self.reply.clone())
        else {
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
