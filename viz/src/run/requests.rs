//! The event loop's handling of requests that are with the workers: history requests, responses, time-outs.

use crate::remote::unavailable;
use strobe_broker::api::HISTORY;
use strobe_wire::message::HttpAnswer;

use super::EventLoop;
use crate::counters::VizCounters;
use crate::http_connection::{HttpRefusal, HttpRequest};
use crate::live::{HistoryRequest, WatcherId};
use crate::relay::HttpResponse;
use crate::routes::broker_refusal;
use crate::streamed_body::StreamedBody;
use crate::workers::{FinishedRequest, ResponseTarget, WorkerPool, WorkerShare};

impl EventLoop {
    /// Queues the history requests of the live view, each in the name of its watcher.
    pub(super) fn request_histories(&mut self) {
        while let Some(HistoryRequest { watcher: WatcherId(slot), number, body }) =
            self.live.poll_ask()
        {
            VizCounters::increment(&self.counters.snapshots);
            let Some(Some(client)) = self.clients.get(slot) else { continue };

            // The new request supersedes the watcher's earlier one.
            self.requests.cancel(slot);
            let request = HttpRequest::post_json(HISTORY, body);
            let share =
                WorkerShare::new(WorkerPool::SampleQueries, client.source(), client.http.origin());
            self.requests.push(
                ResponseTarget::Watcher { slot, number },
                request,
                client.origin(),
                share,
            );
        }
    }

    /// Sends queued requests to the workers and delivers their responses.
    pub(super) fn drive_workers(&mut self) {
        // Over the memory budget, responses stay where they are and keep their workers from new requests,
        // until clients have read. Queued bodies do not count here, since only going on frees them.
        let mut delivered = 0;
        while !self.requests.is_idle()
            && self.held.buffered < self.config.memory_bytes_max
            && let Some(FinishedRequest { target, response }) =
                self.requests.poll(self.poll.registry())
        {
            if let Some(target) = target {
                self.deliver_response(target, response);
            }

            // Clients that pipeline could keep this going, and with it streams whose rights have ended.
            delivered += 1;
            if RESPONSES_PER_TURN_MAX <= delivered {
                return self.wake();
            }
        }
    }

    fn deliver_response(&mut self, target: ResponseTarget, response: Option<HttpResponse>) {
        match target {
            ResponseTarget::Client { slot, method, keep_alive, .. } => {
                let Some(response) = response else {
                    return self.fail_request(slot, 502, WORKER_FAILED);
                };
                let response = self.limit_streamed(response);
                let now = self.now_ms();
                let Some(Some(client)) = self.clients.get_mut(slot) else { return };
                if let Some(handshake) =
                    client.http.take_tail().filter(|_| response.status() == 200)
                {
                    return self.open_tail(slot, handshake, &response);
                }

                client.streamed = response.write_to(&mut client.out, method, keep_alive);
                client.response_due_ms = None;
                if client.streamed.is_none() {
                    client.end_response(now, &self.config.front);
                }
                let is_stranger = client.is_stranger;
                self.drive_client(slot);
                if is_stranger {
                    self.limit_strangers_memory();
                }
            }
            ResponseTarget::Tail { slot } => self.on_tail_response(slot, response.as_ref()),
            ResponseTarget::Watcher { slot, number } => {
                let body = response.map_or_else(|| WORKER_FAILED.into(), |response| response.body);
                self.live.answer(WatcherId(slot), number, &body, &mut self.outgoing);
                self.deliver_live();
            }
        }
    }

    /// Replaces a large streamed response by a refusal if others have used up their budget. One by itself may exceed it.
    fn limit_streamed(&self, response: HttpResponse) -> HttpResponse {
        let wanted_bytes = response.streamed.as_deref().map_or(0, StreamedBody::large_bytes);
        if wanted_bytes == 0 {
            return response;
        }
        let others = self.clients.iter().flatten().filter_map(|client| client.streamed.as_deref());
        let held_bytes: usize = others.map(StreamedBody::large_bytes).sum();
        if held_bytes == 0 || held_bytes + wanted_bytes <= self.config.memory_bytes_max {
            return response;
        }
        broker_refusal(HttpAnswer {
            response: unavailable(503, TOO_MANY_STREAMED),
            headers: Vec::new(),
        })
    }

    /// Cancels the request of the client in `slot`, answers it with an error and closes the connection.
    pub(super) fn fail_request(&mut self, slot: usize, status: u16, why: &str) {
        self.requests.cancel(slot);
        if let Some(Some(client)) = self.clients.get_mut(slot) {
            client.response_due_ms = None;
        }

        self.refuse(slot, &HttpRefusal { status, why: why.to_owned() }, self.now_ms());
        self.drive_client(slot);
    }

    /// Lets the work for a client that has hung up stop. Whatever the worker answers is still delivered,
    /// since the client may have closed only its sending half.
    pub(super) fn on_hang_up(&self, slot: usize) {
        if let Some(caller) = self.requests.caller(slot).filter(|caller| !caller.has_left()) {
            VizCounters::increment(&self.counters.abandoned);
            caller.leave();
        }
    }
}

const RESPONSES_PER_TURN_MAX: usize = 256;
const TOO_MANY_STREAMED: &str = "too many large results are being sent; retry later";
const WORKER_FAILED: &str = "the worker failed while handling this request";
