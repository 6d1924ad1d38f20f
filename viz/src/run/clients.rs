//! The event loop's handling of clients: accepting, reading, writing, timing out and closing.

use crate::client::HeldBytes;
use bytes::Bytes;
use mio::net::TcpStream;
use mio::{Interest, Token};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tungstenite::Utf8Bytes;

use super::{EventLoop, FIRST_CLIENT, LISTENER, wall_ms};
use crate::client::{ClientConnection, ClientProtocol};
use crate::counters::VizCounters;
use crate::http_connection::{ConnectionPeer, HttpEvent, HttpRefusal};
use crate::live::{BufferSpace, OutgoingText, WatcherId};
use crate::relay::{refusal_bytes, upgrade_bytes};
use crate::tls::SharedTls;
use crate::transport::write_some;
use crate::web_socket::{BrowserSocket, WebSocketState, text_frame};
use crate::workers::{ResponseTarget, WorkerPool, WorkerShare};

impl EventLoop {
    pub(super) fn accept(&mut self) {
        for _ in 0..ACCEPTS_PER_TURN_MAX {
            match self.listener.accept() {
                Ok((stream, address)) => self.admit(stream, address),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    // EMFILE, ENFILE or ENOMEM. The connections wait in the backlog until others close. No
                    // new event will announce them, so a timer retries.
                    VizCounters::increment(&self.counters.accept_failed);
                    log::warn!("cannot accept a connection: {error}; retrying");
                    self.accept_at_ms = Some(self.now_ms() + ACCEPT_AGAIN_MS);
                    return;
                }
            }
        }

        // A flood of handshakes must not starve the open connections. Readiness is edge-triggered, so the
        // listener is registered again to have the rest of the backlog reported.
        if self
            .poll
            .registry()
            .reregister(&mut self.listener, LISTENER, Interest::READABLE)
            .is_err()
        {
            self.accept_at_ms = Some(self.now_ms());
        }
    }

    fn admit(&mut self, mut stream: TcpStream, address: SocketAddr) {
        let number = self.counters.accepted.fetch_add(1, Ordering::Relaxed);

        // Without a certificate nothing can be said to the client. The log tells why there is none.
        let tls = self.tls.as_ref().and_then(SharedTls::current);
        if self.tls.is_some() && tls.is_none() {
            return VizCounters::increment(&self.counters.refused);
        }

        if self.config.connections_max <= self.clients.len() - self.free_slots.len() {
            self.make_room();
        }
        let open = self.clients.len() - self.free_slots.len();
        if self.config.connections_max <= open {
            VizCounters::increment(&self.counters.over_limit);

            // A TLS client could read a response only after a handshake, so it is just closed.
            if self.tls.is_none() {
                let why =
                    "too many connections: retry later, or raise viz.connections_max".to_owned();
                let bytes = refusal_bytes(&HttpRefusal { status: 503, why });
                // A single short write into an empty socket buffer. If it fails, it is not retried.
                if let Err(error) = write_some(&mut stream, &bytes) {
                    log::debug!("error while rejecting a connection: {error}");
                }
            }
            return;
        }

        let slot = self.free_slots.pop().unwrap_or_else(|| {
            self.clients.push(None);
            self.clients.len() - 1
        });
        let token = Token(FIRST_CLIENT + slot);
        let both = Interest::READABLE | Interest::WRITABLE;
        let registered = stream
            .set_nodelay(true)
            .and_then(|()| self.poll.registry().register(&mut stream, token, both));

        match registered {
            Ok(()) => {
                let peer = ConnectionPeer {
                    address,
                    is_https: tls.is_some(),
                    access: Arc::clone(&self.access),
                    user: self.access.asks_other_users.then(|| self.local_users.identify(&stream)),
                };
                let now = self.now_ms();
                self.clients[slot] =
                    Some(ClientConnection::new(stream, tls, peer, number, now, &self.config.front));
                VizCounters::set(&self.counters.open, open + 1);
                self.drive_client(slot);
            }
            Err(error) => {
                log::debug!("a connection closed immediately: {error}");
                self.free_slots.push(slot);
            }
        }
    }

    /// Writes, reads and handles a client's bytes until there is no more progress.
    pub(super) fn drive_client(&mut self, slot: usize) {
        for _ in 0..DRIVE_TURNS_MAX {
            let now = self.now_ms();
            let Some(Some(client)) = self.clients.get_mut(slot) else { return };
            let flushed = client.flush(now);
            let pulled = client.read(now, &self.config.front, &mut self.buffer);
            let (Ok(flushed), Ok(pulled)) = (flushed, pulled) else { return self.close(slot) };
            if client.has_ended() {
                self.on_hang_up(slot);
            }
            let handled = self.handle(slot, now);
            self.recount(slot);
            let Some(Some(client)) = self.clients.get(slot) else { return };
            if pulled && self.is_over_head_budget(client) {
                VizCounters::increment(&self.counters.refused);
                return self.close(slot);
            }
            if client.is_finished() {
                return self.close(slot);
            }
            if !flushed && !pulled && !handled {
                return;
            }
        }

        // A busy client must not starve the others. Registering it again makes the next poll report it.
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        let token = Token(FIRST_CLIENT + slot);
        let both = Interest::READABLE | Interest::WRITABLE;
        if self.poll.registry().reregister(client.transport.socket(), token, both).is_err() {
            self.close(slot);
        }
    }

    /// Handles a client's next HTTP event, or its WebSocket messages. Returns whether there were any.
    fn handle(&mut self, slot: usize, now: u64) -> bool {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return false };
        if let ClientProtocol::WebSocket(_) = client.protocol {
            return self.handle_texts(slot);
        }
        if client.streamed.is_some() {
            return client.stream_piece(now, &self.config.front);
        }

        let Some(event) = client.http.advance(now, &self.config.front, &self.policy) else {
            if client.http.is_reading_chunks() {
                return self.limit_chunked_body(slot, now);
            }
            return self.admit_head(slot, now);
        };
        self.on_http_event(slot, event, now);
        true
    }

    pub(super) fn on_http_event(&mut self, slot: usize, event: HttpEvent, now: u64) {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        match event {
            HttpEvent::Continue => client.out.tail().extend_from_slice(CONTINUE),
            HttpEvent::Close => client.finish(now),
            HttpEvent::Refused(refusal) => self.refuse(slot, &refusal, now),
            HttpEvent::Upgrade { key, rest } => {
                if self.upgrade(slot, &key, rest, now) {
                    self.live.open(WatcherId(slot));
                }
            }
            HttpEvent::Request(_) if self.closing_until_ms.is_some() => {
                let why = "Strobe is stopping; retry later".to_owned();
                self.refuse(slot, &HttpRefusal { status: 503, why }, now);
            }
            HttpEvent::Request(request) => {
                VizCounters::increment(&self.counters.requests);

                // The time spent waiting for a worker counts too. The connection parses no further request
                // until this one is answered, which keeps pipelined responses in order.
                client.response_due_ms = Some(now + RESPONSE_TIMEOUT_MS);
                let (method, keep_alive) = (request.method, request.keep_alive);
                let target = ResponseTarget::Client { slot, method, keep_alive };
                let pool = match client.http.origin().asks_sign_in {
                    true => WorkerPool::of(&request, client.is_stranger),
                    false => WorkerPool::of_member(&request),
                };
                let share = WorkerShare::new(pool, client.source(), client.http.origin());
                self.requests.push(target, request, client.origin(), share);
            }
        }
    }

    pub(super) fn refuse(&mut self, slot: usize, refusal: &HttpRefusal, now: u64) {
        VizCounters::increment(&self.counters.refused);
        if let Some(Some(client)) = self.clients.get_mut(slot) {
            if let Some(line) = self.refusal_log.line(refusal, client.http.peer_address(), now) {
                log::warn!("{line}");
            }
            if let Some(attempt) = client.http.attempt() {
                self.refused_attempts.record(attempt, &refusal.why);
            }

            client.out.tail().extend_from_slice(&refusal_bytes(refusal));
            client.http.close();
            client.finish(now);
        }
    }

    /// Answers a WebSocket handshake. Returns whether it was accepted.
    pub(super) fn upgrade(&mut self, slot: usize, key: &str, rest: Vec<u8>, now: u64) -> bool {
        let sockets = self.clients.iter().flatten().filter(|c| c.is_web_socket()).count();
        if self.config.web_sockets_max <= sockets {
            let why = "too many live dashboards: close some or raise viz.web_sockets_max";
            self.refuse(slot, &HttpRefusal { status: 503, why: why.to_owned() }, now);
            return false;
        }

        let Some(Some(client)) = self.clients.get_mut(slot) else { return false };
        client.out.tail().extend_from_slice(&upgrade_bytes(key));

        // Messages that arrived with the handshake cause no further event, so parse them now.
        let mut socket = Box::new(BrowserSocket::new(rest));
        socket.push(&[], &mut client.texts);
        client.protocol = ClientProtocol::WebSocket(socket);
        client.last_read_ms = now;
        VizCounters::set(&self.counters.web_sockets, sockets + 1);
        true
    }

    fn handle_texts(&mut self, slot: usize) -> bool {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return false };
        let texts = std::mem::take(&mut client.texts);

        // The client of a log tail has nothing to say.
        for text in texts.iter().filter(|_| !self.tails.contains_key(&slot)) {
            self.live.request(wall_ms(), WatcherId(slot), text, &mut self.outgoing);
        }

        self.deliver_live();
        self.request_histories();
        !texts.is_empty()
    }

    /// Sends the live view's messages to their sockets, and tells it which of them are full.
    pub(super) fn deliver_live(&mut self) {
        // Flushing may free a watcher's buffer, at which the live view queues what it missed. The second
        // round sends that.
        for _ in 0..2 {
            let mut touched = Vec::new();
            // The recipients of one message are adjacent, so it is framed only once.
            let mut last: Option<(Utf8Bytes, Bytes)> = None;
            for OutgoingText { to, text } in std::mem::take(&mut self.outgoing) {
                let Some(Some(client)) = self.clients.get_mut(to.0) else { continue };
                let ClientProtocol::WebSocket(socket) = &mut client.protocol else { continue };

                // No message may follow a close frame.
                if !socket.is_open() {
                    continue;
                }

                let frame = match &last {
                    Some((known, frame)) if known.as_ptr() == text.as_ptr() => frame.clone(),
                    _ => text_frame(&text),
                };
                last = Some((text, frame.clone()));
                socket.take(client.out.tail());
                client.out.share(frame);
                if touched.last() != Some(&to.0) {
                    touched.push(to.0);
                }
            }

            for slot in touched {
                self.flush_socket(slot);
            }
            if self.outgoing.is_empty() {
                return;
            }
        }
    }

    fn flush_socket(&mut self, slot: usize) {
        let now = self.now_ms();
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        if client.flush(now).is_err() {
            return self.close(slot);
        }
        self.recount(slot);
        self.report_room(slot);
    }

    fn report_room(&mut self, slot: usize) {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        if !client.is_web_socket() {
            return;
        }

        let room = if client.unsent() < SOCKET_OUT_BYTES_MAX {
            BufferSpace::Free
        } else {
            BufferSpace::Full
        };
        self.live.room(wall_ms(), WatcherId(slot), room, &mut self.outgoing);
    }

    pub(super) fn close(&mut self, slot: usize) {
        let Some(mut client) = self.clients.get_mut(slot).and_then(Option::take) else { return };
        self.held.replace(client.counted, HeldBytes::default());
        client.transport.shutdown();
        if let Err(error) = self.poll.registry().deregister(client.transport.socket()) {
            log::debug!("error while closing a connection: {error}");
        }

        if client.is_web_socket() {
            self.live.close(WatcherId(slot));
            self.tails.remove(&slot);
            let sockets = self.clients.iter().flatten().filter(|c| c.is_web_socket()).count();
            VizCounters::set(&self.counters.web_sockets, sockets);
        }

        // The slot will be reused, and its next client must not get this one's response, rights or rows.
        self.on_hang_up(slot);
        self.requests.cancel(slot);
        self.head_checks.cancel(slot);
        self.stream_checks.cancel(slot);
        self.outgoing.retain(|text| text.to.0 != slot);

        self.free_slots.push(slot);
        VizCounters::set(&self.counters.open, self.clients.len() - self.free_slots.len());
    }

    /// Acts on every timer that is due.
    pub(super) fn on_timers(&mut self, now: u64) {
        if self.accept_at_ms.is_some_and(|at| at <= now) {
            self.accept_at_ms = None;
            self.accept();
        }

        let tls = self.tls.as_ref().and_then(SharedTls::current);
        for slot in 0..self.clients.len() {
            self.renew_lease(slot, now);
            let Some(Some(client)) = self.clients.get_mut(slot) else { continue };

            // Its authority may have been removed. If not, the client's next handshake succeeds.
            if tls.as_ref().is_some_and(|tls| client.has_stale_certificate(tls)) {
                self.close(slot);
                continue;
            }
            if client.is_stalled(now) {
                VizCounters::increment(&self.counters.stalled);
                self.close(slot);
                continue;
            }
            if client.response_due_ms.is_some_and(|due| due <= now) {
                self.fail_request(slot, 504, "the request timed out; narrow the query");
                continue;
            }

            client.keep_alive(now);

            // No socket event announces a deadline or a ping that was just queued, so these clients are
            // driven here.
            let due = client.http.timeout().is_some_and(|due| due <= now);
            let flush = 0 < client.unsent() || client.is_web_socket();
            if due || flush || client.is_finished() {
                self.drive_client(slot);
                self.report_room(slot);
            }
        }

        self.deliver_live();
        self.request_histories();
    }
}

impl ClientConnection {
    /// Pings a WebSocket's client when it has been silent, and closes the socket if it stays so.
    fn keep_alive(&mut self, now: u64) {
        let ClientProtocol::WebSocket(socket) = &mut self.protocol else { return };
        if self.last_read_ms + SILENCE_MS_MAX <= now {
            socket.close();
        } else if self.last_read_ms + PING_MS <= now && self.pinged_ms < self.last_read_ms + PING_MS
        {
            // One ping per silence. The pong, like any other byte, ends the silence.
            self.pinged_ms = now;
            socket.ping();
        }

        socket.take(self.out.tail());
        if self.last_read_ms + SILENCE_MS_MAX <= now
            || socket.push(&[], &mut self.texts) == WebSocketState::Closing
        {
            self.finish(now);
        }
    }
}

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
const ACCEPTS_PER_TURN_MAX: usize = 32;
const ACCEPT_AGAIN_MS: u64 = 200;
const RESPONSE_TIMEOUT_MS: u64 = 75_000;
const PING_MS: u64 = 30_000;
const SILENCE_MS_MAX: u64 = 75_000;
const DRIVE_TURNS_MAX: usize = 16;
/// A WebSocket with this many unsent bytes skips messages.
const SOCKET_OUT_BYTES_MAX: usize = 256 << 10;
