//! Asks the broker what a client's credentials are worth, without a worker and without blocking.
//!
//! Call [`GrantQueue::push`], then [`GrantQueue::poll`] whenever the loop wakes. A connection has at most one
//! check under way, so the queue is never full.

use crate::remote::unavailable;
use mio::Waker;
use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError};
use strobe_broker::dashboard::{GRANT_FOR_WRITE, GRANT_PATH};
use strobe_wire::message::{ApiResponse, HttpAnswer, RequestOrigin};

use crate::backend::{BrokerBackend, CallerHandle, get_request};

/// The checks that wait for the broker, by the slot of their connection.
pub(crate) struct GrantQueue {
    backend: BrokerBackend,
    waker: Arc<Waker>,
    waiting: VecDeque<WaitingCheck>,
    in_flight: Vec<InFlightCheck>,
}

/// The broker's answer for the connection in `slot`.
pub(crate) struct FinishedCheck {
    pub(crate) slot: usize,
    pub(crate) answer: HttpAnswer,
}

/// What a client is about to do. A refused write is answered so that the sender keeps its data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum GrantPurpose {
    Write,
    Other,
}

/// What the broker's answer means.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum GrantVerdict {
    /// May read what matches this label scope; everything if it is empty.
    Reader(String),
    /// Is signed in, but may not read.
    Forbidden,
    Stranger,
    /// The broker is gone.
    Unknown,
}

/// The credentials that the broker has lately accepted. This decides who gets resources, never who gets data.
#[derive(Default)]
pub(crate) struct KnownCredentials {
    /// Keyed at random, so that no client can compute a collision.
    hasher: RandomState,
    until_ms: HashMap<u64, u64>,
}

struct WaitingCheck {
    slot: usize,
    origin: RequestOrigin,
    purpose: GrantPurpose,
}

struct InFlightCheck {
    slot: usize,
    caller: CallerHandle,
    answer: Receiver<HttpAnswer>,
}

impl GrantQueue {
    pub(crate) fn new(backend: BrokerBackend, waker: Arc<Waker>) -> Self {
        Self { backend, waker, waiting: VecDeque::new(), in_flight: Vec::new() }
    }

    pub(crate) fn push(&mut self, slot: usize, origin: RequestOrigin, purpose: GrantPurpose) {
        self.waiting.push_back(WaitingCheck { slot, origin, purpose });
    }

    /// Whether a check could be sent now.
    pub(crate) fn has_work(&self) -> bool {
        !self.waiting.is_empty() && self.in_flight.len() < IN_FLIGHT_MAX
    }

    /// Returns a finished check if there is one.
    pub(crate) fn poll(&mut self) -> Option<FinishedCheck> {
        while self.in_flight.len() < IN_FLIGHT_MAX
            && let Some(WaitingCheck { slot, origin, purpose }) = self.waiting.pop_front()
        {
            let caller = CallerHandle::default();
            let mut request = get_request(GRANT_PATH);
            if purpose == GrantPurpose::Write {
                GRANT_FOR_WRITE.clone_into(&mut request.query);
            }

            // A broker in this process answers from memory, in microseconds.
            let BrokerBackend::Remote(remote) = &self.backend else {
                let answer = self.backend.api_from(request, &origin, &caller);
                return Some(FinishedCheck { slot, answer });
            };
            match remote.begin(request, origin, &caller, Some(Arc::clone(&self.waker))) {
                Ok(answer) => self.in_flight.push(InFlightCheck { slot, caller, answer }),
                Err(refusal) => return Some(FinishedCheck { slot, answer: refusal.into() }),
            }
        }

        let mut answers = self.in_flight.iter().map(|check| check.answer.try_recv()).enumerate();
        let (index, answer) = answers.find(|(_, got)| !matches!(got, Err(TryRecvError::Empty)))?;
        let check = self.in_flight.remove(index);

        // The slot of a cancelled check may be another client's by now, who must not get this answer.
        if check.caller.has_left() {
            return self.poll();
        }
        let answer = answer
            .unwrap_or_else(|_| unavailable(503, "the connection to the broker is closed").into());
        Some(FinishedCheck { slot: check.slot, answer })
    }

    /// Cancels the check of the connection in `slot`.
    pub(crate) fn cancel(&mut self, slot: usize) {
        self.waiting.retain(|check| check.slot != slot);

        // It keeps its place until the link has dropped it, or clients that hang up could flood the link.
        for check in self.in_flight.iter().filter(|check| check.slot == slot) {
            check.caller.leave();
        }
    }
}

impl GrantVerdict {
    pub(crate) fn of(response: &ApiResponse) -> Self {
        let body: serde_json::Value = serde_json::from_slice(&response.body).unwrap_or_default();

        // Only an explicit `null` means everything. An answer of any other shape grants nothing.
        match (response.status, body.get("only")) {
            (200, Some(serde_json::Value::Null)) => Self::Reader(String::new()),
            (200, Some(serde_json::Value::String(only))) => Self::Reader(only.clone()),
            (401, _) => Self::Stranger,
            (403, _) => Self::Forbidden,
            _ => Self::Unknown,
        }
    }
}

impl KnownCredentials {
    pub(crate) fn contains(&self, origin: &RequestOrigin, now_ms: u64) -> bool {
        self.until_ms.get(&self.key(origin)).is_some_and(|&until_ms| now_ms < until_ms)
    }

    pub(crate) fn insert(&mut self, origin: &RequestOrigin, now_ms: u64) {
        // Forgetting costs each client only one more check.
        if KNOWN_MAX <= self.until_ms.len() {
            self.until_ms.clear();
        }
        self.until_ms.insert(self.key(origin), now_ms + KNOWN_MS);
    }

    fn key(&self, origin: &RequestOrigin) -> u64 {
        let RequestOrigin { authorization, cookie, certificate, proxy_user, .. } = origin;
        self.hasher.hash_one((authorization, cookie, certificate, proxy_user))
    }
}

/// Well below [`crate::remote::CALLS_MAX`], which the workers' calls need too.
const IN_FLIGHT_MAX: usize = 16;
const KNOWN_MAX: usize = 8192;
const KNOWN_MS: u64 = 30_000;
