//! The requests that one thread has outstanding at other brokers, and the pings that show whether those are alive.
//! Those still open at the end are given up.

use super::client::PeerClient;
use super::protocol::PING_PATH;
use super::stand_ins::{DataLocations, StandInRoute};
use super::{COPY_LOG_QUERY_PATH, COPY_PAGE_PATH, PATH};
use crate::system::clock::{elapsed_ms, monotonic};
use crate::system::threads::lock;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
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
    locations: Arc<DataLocations>,
    /// By the member for which a copy was asked.
    attempts: BTreeMap<u64, CopyAttempt>,
    /// The copies that answer. They are those of `locations`, until a first request is repeated.
    routes: BTreeMap<u64, StandInRoute>,
    /// Each member's first request for stored data, and `None` once that has had its outcome.
    first_requests: BTreeMap<u64, Option<FirstRequest>>,
}

/// When a broker stops, seconds pass until its copy answers. A first request is repeated through that time.
struct FirstRequest {
    body: Vec<u8>,
    asked_ms: u64,
    /// Set while it waits for its next attempt.
    repeat_at: Option<Instant>,
}

/// A copy closes when its origin returns, a moment before the asker learns of that. So the origin is tried next, but only
/// for a first request: the positions of pages differ between the two.
enum CopyAttempt {
    First { body: Vec<u8> },
    Answering,
    Refused { response: Option<ApiResponse> },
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

/// Knows which members do not answer pings.
#[derive(Debug)]
pub struct PeerWatch {
    pub client: PeerClient,
    pings: Mutex<BTreeMap<u64, OpenPing>>,
}

#[derive(Debug)]
struct OpenPing {
    ticket: u64,
    sent_at: Instant,
    answer: Receiver<DeliveredAnswer>,
}

impl<'a> RequestRound<'a> {
    pub(super) fn new(client: &'a PeerClient, path: &'static str) -> Self {
        let (reply, answers) = channel();
        Self {
            client,
            path,
            reply,
            answers,
            open: BTreeMap::new(),
            locations: Arc::default(),
            attempts: BTreeMap::new(),
            routes: BTreeMap::new(),
            first_requests: BTreeMap::new(),
        }
    }

    /// Has copies answer for the members that are down, if the requests are about stored data.
    pub(super) fn with_stand_ins(mut self, locations: &Arc<DataLocations>) -> Self {
        if locations.can_answer(self.path) {
            self.locations = Arc::clone(locations);
            self.routes.clone_from(&locations.stand_ins);
        }
        self
    }

    /// Sends a request. Returns `false` if the network loop's queue is full.
    pub(super) fn ask(&mut self, broker: u64, body: Vec<u8>, now_ms: u64) -> bool {
        if self.locations.copied.contains(&broker) {
            let first =
                || Some(FirstRequest { body: body.clone(), asked_ms: now_ms, repeat_at: None });
            self.first_requests.entry(broker).or_insert_with(first);
        }

        let (method, path) = ("POST".to_owned(), self.path.to_owned());
        let mut request = ApiRequest { method, path, body, ..ApiRequest::default() };
        if let Some(route) = self.route(broker) {
            self.attempts
                .entry(broker)
                .or_insert_with(|| CopyAttempt::First { body: request.body.clone() });
            request.path =
                String::from(if self.path == PATH { COPY_PAGE_PATH } else { COPY_LOG_QUERY_PATH });
            request.body.splice(..0, route.copy.to_le_bytes());
        }
        let Some(ticket) = self.client.send(self.answerer(broker), request, self.reply.clone())
        else {
            return false;
        };
        self.open.insert(ticket, OpenRequest { broker, asked_ms: now_ms });
        true
    }

    /// Returns the broker that gets the requests for a member's data.
    pub(super) fn answerer(&self, member: u64) -> u64 {
        self.route(member).map_or(member, |route| route.holder)
    }

    fn route(&self, member: u64) -> Option<StandInRoute> {
        let is_refused = matches!(self.attempts.get(&member), Some(CopyAttempt::Refused { .. }));
        self.routes.get(&member).copied().filter(|_| !is_refused)
    }

    pub(super) fn is_done(&self) -> bool {
        self.open.is_empty() && self.waiting().next().is_none()
    }

    /// Waits up to `timeout` for the next reply. It may return `None` earlier.
    pub(super) fn receive(&mut self, timeout: Duration) -> Option<MemberReply> {
        if let Some(unsent) = self.repeat_due_requests() {
            return Some(unsent);
        }

        let DeliveredAnswer { ticket, mut response } = self.answers.recv_timeout(timeout).ok()?;
        // The answer may have been on its way while its request was given up.
        let OpenRequest { broker, asked_ms } = self.open.remove(&ticket)?;

        match self.attempts.get_mut(&broker) {
            Some(CopyAttempt::First { body })
                if response.as_ref().is_none_or(|it| it.status == 503) =>
            {
                let body = std::mem::take(body);
                self.attempts.insert(broker, CopyAttempt::Refused { response: response.clone() });
                if self.ask(broker, body, asked_ms) {
                    return None;
                }
            }
            Some(first @ CopyAttempt::First { .. }) => *first = CopyAttempt::Answering,
            Some(CopyAttempt::Refused { response: refusal }) if response.is_none() => {
                response = refusal.take();
            }
            _ => {}
        }
        let is_unavailable = response.as_ref().is_none_or(|response| response.status == 503);
        (!self.postpone(broker, is_unavailable)).then_some(MemberReply { broker, response })
    }

    /// Takes the outcome of a request. Returns whether it will be repeated.
    fn postpone(&mut self, member: u64, is_unavailable: bool) -> bool {
        let Some(slot @ Some(_)) = self.first_requests.get_mut(&member) else { return false };
        if !is_unavailable {
            self.client.note_answer(member);
        }

        let is_repeated = is_unavailable && self.client.awaits_handover(member);
        let repeat_at = Some(monotonic() + REPEAT_AFTER);
        *slot =
            slot.take().filter(|_| is_repeated).map(|first| FirstRequest { repeat_at, ..first });
        is_repeated
    }

    /// Asks whoever answers for each member by now. Returns the reply of one that could not be asked.
    fn repeat_due_requests(&mut self) -> Option<MemberReply> {
        let now = monotonic();
        let due = self.waiting().filter(|(_, first)| first.repeat_at <= Some(now));
        for member in Vec::from_iter(due.map(|(member, _)| member)) {
            let first = self.first_requests.get_mut(&member)?.as_mut()?;
            first.repeat_at = None;
            let body = first.body.clone();
            let asked_ms = first.asked_ms;

            self.attempts.remove(&member);
            self.routes.remove(&member);
            if let Some(route) = self.client.current_route(member) {
                self.routes.insert(member, route);
                lock(&self.locations.late_routes).insert(member, route);
            }
            if !self.ask(member, body, asked_ms) {
                return Some(MemberReply { broker: member, response: None });
            }
        }
        None
    }

    /// Returns the first requests that are between two attempts.
    fn waiting(&self) -> impl Iterator<Item = (u64, &FirstRequest)> {
        let all = self
            .first_requests
            .iter()
            .filter_map(|(member, first)| Some((*member, first.as_ref()?)));
        all.filter(|(_, first)| first.repeat_at.is_some())
    }

    /// Returns when each member that has not answered yet was asked.
    pub(super) fn asked_ms_by_member(&self) -> BTreeMap<u64, u64> {
        let waiting = self.waiting().map(|(member, first)| (member, first.asked_ms));
        self.open
            .values()
            .map(|request| (request.broker, request.asked_ms))
            .chain(waiting)
            .collect()
    }

    pub(super) fn give_up(&mut self, member: u64) {
        self.first_requests.insert(member, None);
        let requests = self.open.extract_if(.., |_, request| request.broker == member);
        requests.for_each(|(ticket, _)| self.client.forget(ticket));
    }
}

impl Drop for RequestRound<'_> {
    fn drop(&mut self) {
        self.open.keys().for_each(|ticket| self.client.forget(*ticket));
    }
}

impl PeerWatch {
    /// Creates a watch that has pinged nobody yet.
    pub fn new(client: PeerClient) -> Self {
        Self { client, pings: Mutex::default() }
    }

    /// Pings a member, unless a ping is open. Returns whether it has left one unanswered for too long.
    pub(super) fn is_hanging(&self, broker: u64) -> bool {
        let is_silent = self.is_silent(broker);
        self.ping(broker);
        is_silent
    }

    pub(super) fn is_silent(&self, broker: u64) -> bool {
        let mut pings = lock(&self.pings);
        pings.retain(|_, ping| {
            if elapsed_ms(ping.sent_at) > PING_LIFETIME_MS {
                self.client.forget(ping.ticket);
            }
            matches!(ping.answer.try_recv(), Err(TryRecvError::Empty))
        });
        pings.get(&broker).is_some_and(|ping| elapsed_ms(ping.sent_at) >= SILENCE_MS)
    }

    pub(super) fn ping(&self, broker: u64) {
        let mut pings = lock(&self.pings);
        if pings.contains_key(&broker) {
            return;
        }

        let request =
            ApiRequest { method: "POST".into(), path: PING_PATH.into(), ..ApiRequest::default() };
        let (reply, answer) = channel();
        if let Some(ticket) = self.client.send(broker, request, reply) {
            pings.insert(broker, OpenPing { ticket, sent_at: monotonic(), answer });
        }
    }
}

impl Drop for PeerWatch {
    fn drop(&mut self) {
        lock(&self.pings).values().for_each(|ping| self.client.forget(ping.ticket));
    }
}

const REPEAT_AFTER: Duration = Duration::from_millis(200);
/// Longer than a connection to a hanging member lasts.
const PING_LIFETIME_MS: u64 = 30_000;
/// How long a member may take for a sign of life.
pub(super) const SILENCE_MS: u64 = 2_000;
