//! The event loop's handling of log tails: opening them, polling for them, and sending what arrives.
//!
//! A client that reads slowly is polled for less often, so it holds at most one message beyond [`UNSENT_BYTES_MAX`].

use super::EventLoop;
use crate::client::ClientProtocol;
use crate::http_connection::{HttpRefusal, TailHandshake};
use crate::log_tail::{LogTail, TailStep};
use crate::relay::HttpResponse;
use crate::web_socket::text_frame;
use crate::workers::{ResponseTarget, WorkerPool, WorkerShare};

impl EventLoop {
    /// Accepts a handshake that the broker has answered with the tail's first `response`.
    pub(super) fn open_tail(
        &mut self,
        slot: usize,
        handshake: TailHandshake,
        response: &HttpResponse,
    ) {
        let now = self.now_ms();
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        client.response_due_ms = None;
        let rest = client.http.leave_http();
        if client.has_ended() {
            return self.close(slot);
        }

        if TAILS_MAX <= self.tails.len() {
            let why = format!("too many log tails are open; the limit is {TAILS_MAX}");
            self.refuse(slot, &HttpRefusal { status: 503, why }, now);
        } else if self.upgrade(slot, &handshake.key, rest, now) {
            self.tails.insert(slot, LogTail::new(handshake.params));
            self.on_tail_response(slot, Some(response));
        }
        self.drive_client(slot);
    }

    /// Queues the polls that are due.
    pub(super) fn poll_tails(&mut self, now: u64, wall_ms: i64) {
        for (&slot, tail) in &mut self.tails {
            let Some(Some(client)) = self.clients.get_mut(slot) else { continue };
            if tail.due_ms().is_none_or(|due| now < due) {
                continue;
            }
            if UNSENT_BYTES_MAX <= client.unsent() {
                tail.postpone(now);
                continue;
            }

            // The certificate may have expired since the handshake.
            client.read_certificate(wall_ms);
            let share =
                WorkerShare::new(WorkerPool::TailPolls, client.source(), client.http.origin());
            let target = ResponseTarget::Tail { slot };
            self.requests.push(target, tail.begin_poll(), client.origin(), share);
        }
    }

    /// When [`Self::poll_tails`] has work next.
    pub(super) fn next_tail_ms(&self) -> Option<u64> {
        self.tails.values().filter_map(LogTail::due_ms).min()
    }

    pub(super) fn on_tail_response(&mut self, slot: usize, response: Option<&HttpResponse>) {
        let now = self.now_ms();
        let Some(tail) = self.tails.get_mut(&slot) else { return };
        match tail.on_response(now, response) {
            TailStep::Wait => {}
            TailStep::End(ending) => {
                self.tails.remove(&slot);
                self.end_stream(slot, ending);
            }
            TailStep::Send(message) => {
                // No message may follow a close frame.
                if let Some(Some(client)) = self.clients.get_mut(slot)
                    && let ClientProtocol::WebSocket(socket) = &mut client.protocol
                    && socket.is_open()
                {
                    socket.take(client.out.tail());
                    client.out.share(text_frame(message));
                    self.drive_client(slot);
                }
            }
        }
    }
}

/// Each tail costs every broker ten requests a second.
const TAILS_MAX: usize = 32;
const UNSENT_BYTES_MAX: usize = 256 << 10;
