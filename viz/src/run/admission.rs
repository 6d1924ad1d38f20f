//! The event loop's handling of a request between its head and its body, and of the rights of open streams.
//!
//! A stream is checked again twice a second. It is narrowed when its scope changes, and closed when the broker
//! refuses it or has not confirmed it for [`UNCONFIRMED_MS_MAX`].

use strobe_promql::LabelScope;
use strobe_wire::message::HttpAnswer;

use super::{EventLoop, wall_ms};
use crate::access::grants::{FinishedCheck, GrantPurpose, GrantVerdict};
use crate::client::{ClientProtocol, StreamLease};
use crate::counters::VizCounters;
use crate::http_connection::{HttpMethod, HttpRefusal, RequestHead, has_session};
use crate::live::WatcherId;
use crate::relay::HttpResponse;
use crate::routes::{broker_refusal, plain_http_response};
use crate::web_socket::StreamEnding;
use crate::workers::WorkerPool;

impl EventLoop {
    /// Decides on the head that a client's parser holds, or asks the broker. Returns whether it has decided.
    pub(super) fn admit_head(&mut self, slot: usize, now: u64) -> bool {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return false };
        if client.is_being_checked || client.http.held().is_none() {
            return false;
        }
        client.read_certificate(wall_ms());
        let Some(head) = client.http.held() else { return false };
        let origin = client.http.origin();

        if self.tls.is_some() && !client.transport.is_tls() {
            VizCounters::increment(&self.counters.plain_http);

            // The browser uses HTTPS already, so a redirect would go round for ever.
            if client.http.is_forwarded_https() {
                let why = "this port uses HTTPS, but the proxy sent plain HTTP: change http:// to https:// in \
                     its proxy_pass";
                self.refuse(slot, &HttpRefusal { status: 502, why: why.to_owned() }, now);
                return true;
            }
            let response = plain_http_response(head, origin);
            self.turn_away(slot, response, now);
            return true;
        }

        let has_credentials = !origin.authorization.is_empty()
            || has_session(origin)
            || origin.certificate.is_some()
            || !origin.proxy_user.is_empty();
        client.is_stranger = origin.asks_sign_in && !self.known.contains(origin, now);
        client.is_being_checked = match head {
            // An open listener honours the scope of a key too.
            RequestHead::Upgrade { .. } => origin.asks_sign_in || has_credentials,
            // A large body without credentials is checked for the sake of the broker's own refusal.
            RequestHead::Request { .. } => {
                client.is_stranger && (has_credentials || !may_be_small(head))
            }
        };

        if client.is_being_checked {
            let is_write = matches!(head, RequestHead::Request { request, .. } if WorkerPool::of_member(request).is_for_writes());
            let purpose = if is_write { GrantPurpose::Write } else { GrantPurpose::Other };
            self.head_checks.push(slot, origin.clone(), purpose);
            return false;
        }
        self.release_head(slot, now);
        true
    }

    /// Sends queued checks to the broker and acts on its answers.
    pub(super) fn drive_checks(&mut self) {
        // Streams have their own queue, so that no flood of requests delays the end of one.
        while let Some(FinishedCheck { slot, answer }) = self.stream_checks.poll() {
            self.apply_grant(slot, GrantVerdict::of(&answer.response));
        }

        while let Some(FinishedCheck { slot, answer }) = self.head_checks.poll() {
            self.on_head_checked(slot, answer);
            self.drive_client(slot);
        }
    }

    /// Has an open stream checked again when that is due, and closes it if its lease has run out.
    pub(super) fn renew_lease(&mut self, slot: usize, now: u64) {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        let Some(lease) = &mut client.lease else { return };

        // The time counts from the question, so a process that was merely suspended closes nothing.
        if lease.unconfirmed_since_ms.is_some_and(|since| since + UNCONFIRMED_MS_MAX <= now) {
            self.end_stream(slot, StreamEnding::Unconfirmed);
        } else if !client.is_being_checked && lease.asked_ms + RECHECK_MS <= now {
            lease.asked_ms = now;
            lease.unconfirmed_since_ms.get_or_insert(now);
            client.is_being_checked = true;

            // The certificate may have expired since the handshake.
            client.read_certificate(wall_ms());
            self.stream_checks.push(slot, client.origin(), GrantPurpose::Other);
        }
    }

    fn on_head_checked(&mut self, slot: usize, answer: HttpAnswer) {
        let now = self.now_ms();
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        client.is_being_checked = false;

        // The head may have timed out meanwhile.
        let Some(head) = client.http.held() else { return };
        let verdict = GrantVerdict::of(&answer.response);
        if matches!(verdict, GrantVerdict::Reader(_) | GrantVerdict::Forbidden) {
            client.is_stranger = false;
            self.known.insert(client.http.origin(), now);
        }

        let is_admitted = match (head, &verdict) {
            // A stranger's small request goes on: it may be for a page, or a sign-in.
            (RequestHead::Request { .. }, _) => !client.is_stranger || may_be_small(head),
            (RequestHead::Upgrade { .. }, GrantVerdict::Reader(_)) => true,
            (RequestHead::Upgrade { .. }, GrantVerdict::Unknown) => {
                !client.http.origin().asks_sign_in
            }
            (RequestHead::Upgrade { .. }, _) => false,
        };
        if !is_admitted && verdict == GrantVerdict::Unknown && answer.response.status < 500 {
            // A sender of samples repeats a request after a 5xx, and drops it after any other status.
            let why = "the broker cannot authenticate the request; try again".to_owned();
            return self.refuse(slot, &HttpRefusal { status: 503, why }, now);
        } else if !is_admitted {
            return self.turn_away(slot, broker_refusal(answer), now);
        }

        // The scope is set before the loop handles the first message of the new stream.
        self.release_head(slot, now);
        if let Some(Some(client)) = self.clients.get_mut(slot)
            && client.is_web_socket()
        {
            client.lease = Some(StreamLease { asked_ms: now, ..StreamLease::default() });
            self.apply_grant(slot, verdict);
        }
    }

    fn release_head(&mut self, slot: usize, now: u64) {
        let Some(Some(client)) = self.clients.get(slot) else { return };
        let pool = match client.http.held() {
            Some(RequestHead::Request { request, .. }) => WorkerPool::of_member(request),
            _ => WorkerPool::Members,
        };
        let room = self.body_room(pool);

        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        client.is_sender = pool.is_for_writes() && !client.is_stranger;
        if client.is_stranger {
            client.http.limit_chunks(STRANGER_BODY_BYTES_MAX);
        }
        if let Some(event) = client.http.release(now, &self.config.front, room) {
            self.on_http_event(slot, event, now);
        }
    }

    /// Refuses a chunked body that has used up the memory budget. Returns whether it has.
    pub(super) fn limit_chunked_body(&mut self, slot: usize, now: u64) -> bool {
        self.recount(slot);
        let is_sender = matches!(self.clients.get(slot), Some(Some(client)) if client.is_sender);
        let pool = if is_sender { WorkerPool::LogPushes } else { WorkerPool::Members };
        let is_full = self.body_room(pool) == 0;
        if is_full {
            let why = "too many concurrent large requests; retry later".to_owned();
            self.refuse(slot, &HttpRefusal { status: 503, why }, now);
        }
        is_full
    }

    fn body_room(&self, pool: WorkerPool) -> usize {
        // Pushed logs leave half of the budget to all other requests.
        let divisor =
            if matches!(pool, WorkerPool::LogPushes | WorkerPool::SmallLogPushes) { 2 } else { 1 };

        // A whole body stays in memory until a worker is done with it, even if its client has left.
        let used = self.held.buffered + self.requests.body_bytes();
        (self.config.memory_bytes_max / divisor).saturating_sub(used)
    }

    /// Answers a held head without reading its body, and closes the connection.
    fn turn_away(&mut self, slot: usize, response: HttpResponse, now: u64) {
        VizCounters::increment(&self.counters.refused);
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        let method = match client.http.held() {
            Some(RequestHead::Request { request, .. }) => request.method,
            _ => HttpMethod::Get,
        };

        if let Some(attempt) = client.http.attempt() {
            self.refused_attempts.record(attempt, "");
        }
        response.write_to(&mut client.out, method, false);
        client.http.close();
        client.finish(now);
    }

    fn apply_grant(&mut self, slot: usize, verdict: GrantVerdict) {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        client.is_being_checked = false;
        let Some(lease) = &mut client.lease else { return };

        let only = match verdict {
            GrantVerdict::Reader(only) => only,
            GrantVerdict::Stranger => return self.end_stream(slot, StreamEnding::SignedOut),
            GrantVerdict::Forbidden => return self.end_stream(slot, StreamEnding::Forbidden),
            GrantVerdict::Unknown if client.http.origin().asks_sign_in => return,
            // An open listener's streams outlast the broker.
            GrantVerdict::Unknown => lease.only.clone(),
        };
        lease.unconfirmed_since_ms = None;

        // Parsing compiles patterns, so it is done only for a change.
        if only != lease.only {
            let Ok(scope) = LabelScope::from_stored(&only) else {
                return self.end_stream(slot, StreamEnding::Forbidden);
            };
            lease.only = only;
            self.live.set_scope(wall_ms(), WatcherId(slot), scope, &mut self.outgoing);
            self.deliver_live();
            self.request_histories();
        }
    }

    pub(super) fn end_stream(&mut self, slot: usize, ending: StreamEnding) {
        let now = self.now_ms();
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        let ClientProtocol::WebSocket(socket) = &mut client.protocol else { return };
        VizCounters::increment(&self.counters.streams_ended);

        // Nothing is sent after the close frame, whether or not the client answers it.
        socket.end(ending);
        socket.take(client.out.tail());
        client.lease = None;
        client.texts.clear();
        client.finish(now);
        self.requests.cancel(slot);
        self.drive_client(slot);
    }
}

/// Returns whether a stranger may send this request. A chunked one is cut off later, unless it is a push.
fn may_be_small(head: &RequestHead) -> bool {
    let RequestHead::Request { request, body_bytes, is_chunked, .. } = head else { return false };
    *body_bytes <= STRANGER_BODY_BYTES_MAX
        || *is_chunked && !WorkerPool::of_member(request).is_for_writes()
}

/// Enough for the form with the longest name and password, every byte of them escaped.
const STRANGER_BODY_BYTES_MAX: usize = 16 << 10;
const RECHECK_MS: u64 = 500;
/// Longer than it takes to move to another broker of a cluster.
const UNCONFIRMED_MS_MAX: u64 = 10_000;
