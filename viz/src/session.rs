//! One session with a broker: the subscription, the calls, and the renewal of the certificate.
//!
//! When the broker says on the subscription that the certificate will expire soon, a new one is requested
//! on the same stream, and a second connection is made with it. Calls use the second from then on. The
//! first is closed once its calls are answered and `OVERLAP` has passed since the second subscribed, so
//! that no update and no response is missed. The live view ignores rows that arrive twice in between.
//!
//! This is a state machine: `link_run.rs` moves the datagrams and reads the clock. It calls
//! [`BrokerSession::dial`], then [`BrokerSession::turn`] until there is a [`BrokerSession::close_reason`],
//! then [`BrokerSession::finish`].

use bytes::Bytes;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_wire::limits::{API_ANSWER_BYTES_MAX, MESSAGE_BYTES_MAX};
use strobe_wire::link::{
    Alpn, CloseReason, ConnId, DialMode, LinkError, LinkEvent, QuicLink, ReceiveProgress, StreamId,
};
use strobe_wire::message::OriginDetails;
use strobe_wire::message::{
    ControlMessage, HttpAnswer, IncomingMessage, MessageReader, ResponseHeader, encode,
};
use strobe_wire::pki::{self, TlsIdentity};

use crate::backend::FeedUpdate;
use crate::brokers::{BrokerRotation, MembersPoll};
use crate::port_probe::{PortProbe, REFUSED};
use crate::remote::{BrokerCall, RemoteEnd, unavailable};

/// The connection to a broker, and a second one while the certificate is being replaced.
pub(crate) struct BrokerSession<'a> {
    pub(crate) link: QuicLink,
    broker: SocketAddr,
    identity: TlsIdentity,
    dir: &'a Path,
    end: &'a RemoteEnd,
    brokers: &'a mut BrokerRotation,
    /// `None` until the first connection is established.
    members_poll: Option<MembersPoll>,
    port_probe: PortProbe,
    /// The connection that new calls use.
    conn: ConnId,
    /// When it was dialled.
    dialled_at: Instant,
    silence: SilenceDetector,
    /// A connection with a new certificate, still in its handshake.
    next: Option<ConnId>,
    /// The replaced connection, and until when its updates are needed.
    old: Option<(ConnId, Instant)>,
    streams: HashMap<StreamKey, CallStream>,
    /// The private key (PKCS#8) of the pending certificate request.
    renewing: Option<Vec<u8>>,
    close_reason: Option<CloseReason>,
}

/// What a [`BrokerSession`] is made of.
pub(crate) struct SessionParts<'a> {
    /// A link that has the identity set and no connection yet.
    pub(crate) link: QuicLink,
    pub(crate) broker: SocketAddr,
    pub(crate) identity: TlsIdentity,
    /// Where the identity is kept.
    pub(crate) dir: &'a Path,
    pub(crate) end: &'a RemoteEnd,
    /// Updated with the members that the broker reports.
    pub(crate) brokers: &'a mut BrokerRotation,
}

/// Detects a dead broker. A live one's transport answers a ping within a round trip, however busy it is.
struct SilenceDetector {
    /// Datagrams received on the connection so far.
    received: u64,
    /// When that count last changed.
    at: Instant,
    /// Pings sent since then.
    pings: u32,
}

/// Identifies a stream across the session's connections.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct StreamKey {
    conn: ConnId,
    stream: StreamId,
}

struct CallStream {
    out: Bytes,
    reader: MessageReader,
    /// `None` for the stream of a subscription.
    call: Option<BrokerCall>,
    /// They arrive before the response that they belong to.
    headers: Vec<ResponseHeader>,
}

impl<'a> BrokerSession<'a> {
    /// Begins to connect.
    pub(crate) fn dial(now: Instant, parts: SessionParts<'a>) -> Result<Self, LinkError> {
        let SessionParts { mut link, broker, identity, dir, end, brokers } = parts;
        let conn = link.connect(now, broker, &DialMode::With(Alpn::Viz))?;
        Ok(Self {
            link,
            broker,
            identity,
            dir,
            end,
            brokers,
            members_poll: None,
            port_probe: PortProbe::send(broker),
            conn,
            dialled_at: now,
            silence: SilenceDetector { received: 0, at: now, pings: 0 },
            next: None,
            old: None,
            streams: HashMap::new(),
            renewing: None,
            close_reason: None,
        })
    }

    /// Handles the link's events, new and cancelled calls, and the timers.
    pub(crate) fn turn(&mut self, now: Instant) {
        while let Some(event) = self.link.poll() {
            self.on_event(now, &event);
        }
        self.take_calls();
        self.cancel_abandoned_calls();
        self.close_old_connection(now);
        self.check_handshake(now);
        self.refresh_members(now);
        self.check_silence(now);
    }

    /// Pings a silent broker, and leaves it long before the transport would time out: people are waiting.
    fn check_silence(&mut self, now: Instant) {
        let received = self.link.traffic(self.conn).map_or(0, |traffic| traffic.received);
        if received != self.silence.received {
            self.silence = SilenceDetector { received, at: now, pings: 0 };
        } else if self.members_poll.is_none() {
            // Not connected yet. The handshake has its own timeout.
        } else if self.silence.at + SILENCE_MAX <= now {
            self.close_reason
                .get_or_insert_with(|| CloseReason::Failed("no reply from the broker".to_owned()));
        } else if self.silence.at + PING_EVERY * (self.silence.pings + 1) <= now {
            self.silence.pings += 1;
            self.link.ping(self.conn);
        }
    }

    /// Gives up on the first handshake early if the port is closed, or if it is slow and there is another broker.
    fn check_handshake(&mut self, now: Instant) {
        if self.was_connected() {
            return;
        }

        if self.port_probe.is_refused() {
            self.close_reason.get_or_insert_with(|| CloseReason::Failed(REFUSED.to_owned()));
        }
        if self.brokers.has_choice() && self.dialled_at + CONNECT_TIMEOUT <= now {
            self.close_reason.get_or_insert_with(|| {
                CloseReason::Failed("the broker is not responding".to_owned())
            });
        }
    }

    /// Keeps the list of brokers up to date, and ends the session if this broker has left its cluster.
    fn refresh_members(&mut self, now: Instant) {
        let Some(members_poll) = &mut self.members_poll else { return };

        if let Some(members) = members_poll.poll_members() {
            self.brokers.set_members(members.addresses);
            if members.has_left && self.brokers.has_choice() {
                let why = "this broker has left its cluster".to_owned();
                self.close_reason.get_or_insert(CloseReason::Failed(why));
            }
        } else if let Some(request) = members_poll.poll_request(now)
            && let Some(stream) = self.link.open(self.conn)
        {
            let (call, answer) = BrokerCall::internal(request);
            members_poll.await_response(answer);
            self.send_call(stream, call);
        }
    }

    /// Why the session has ended, if it has.
    pub(crate) fn close_reason(&self) -> Option<CloseReason> {
        self.close_reason.clone()
    }

    /// Whether a connection was ever established.
    pub(crate) fn was_connected(&self) -> bool {
        self.members_poll.is_some()
    }

    /// Fails the remaining calls with 502. Returns the identity, which may have been renewed.
    pub(crate) fn finish(mut self) -> TlsIdentity {
        self.drop_streams(None);
        self.identity
    }

    fn on_event(&mut self, now: Instant, event: &LinkEvent) {
        match event {
            LinkEvent::Connected { conn, .. } => self.subscribe(now, *conn),
            LinkEvent::Closed { conn, why } if *conn == self.conn => {
                self.close_reason = Some(why.clone());
            }
            LinkEvent::Closed { conn, why } if Some(*conn) == self.next => {
                // The current connection stays in use, and the broker will ask for a renewal again.
                log::warn!("cannot connect with the new certificate: {why}");
                self.next = None;
            }
            LinkEvent::Closed { conn, .. } => self.drop_streams(Some(*conn)),
            &LinkEvent::Readable { conn, stream } => self.read(now, StreamKey { conn, stream }),
            &LinkEvent::Writable { conn, stream } => self.write(StreamKey { conn, stream }),
            LinkEvent::Opened { .. } | LinkEvent::Room { .. } => {}
        }
    }

    fn subscribe(&mut self, now: Instant, conn: ConnId) {
        // A connection with the renewed certificate takes over as soon as it is established.
        if Some(conn) == self.next {
            self.next = None;
            self.old = Some((self.conn, now + OVERLAP));
            self.conn = conn;
        }

        match self.link.open(conn) {
            Some(stream) => {
                self.start_stream(
                    StreamKey { conn, stream },
                    encode(&ControlMessage::Subscribe),
                    None,
                );
            }
            None => {
                self.close_reason = Some(CloseReason::Failed(
                    "the broker does not allow opening a stream".to_owned(),
                ));
            }
        }

        self.members_poll.get_or_insert_with(|| MembersPoll::new(now));
        self.end.connected(true);
    }

    /// Closes the replaced connection once the overlap has passed and its calls are answered.
    fn close_old_connection(&mut self, now: Instant) {
        let Some((old, until)) = self.old else { return };
        let has_calls =
            self.streams.iter().any(|(key, stream)| key.conn == old && stream.call.is_some());
        if until <= now && !has_calls {
            self.link.close(now, old, "renewed");
            self.drop_streams(Some(old));
        }
    }

    /// Sends a call on a new stream of the current connection.
    fn send_call(&mut self, stream: StreamId, call: BrokerCall) {
        let mut messages = vec![encode(&ControlMessage::Origin(Box::new(call.origin().clone())))];
        let details = &call.origin().details;
        if *details != OriginDetails::default() && self.link.knows_origin_details(self.conn) {
            messages.push(encode(&ControlMessage::OriginDetails(Box::new(details.clone()))));
        }
        messages.push(encode(&ControlMessage::ApiRequest(call.request.clone())));
        let out = messages.concat().into();
        self.start_stream(StreamKey { conn: self.conn, stream }, out, Some(call));
    }

    /// Sends a new stream's first messages, which `out` holds encoded.
    fn start_stream(&mut self, key: StreamKey, out: Bytes, mut call: Option<BrokerCall>) {
        let reader = MessageReader::up_to(API_ANSWER_BYTES_MAX);

        // On an oversized message the broker would close the connection, and everybody else's calls with
        // it.
        if let Some(call) = call.take_if(|_| MESSAGE_BYTES_MAX < out.len()) {
            self.link.release(key.conn, key.stream);
            let why = format!(
                "the request exceeds {} MiB; split it into smaller requests",
                MESSAGE_BYTES_MAX >> 20
            );
            return call.answer(unavailable(413, &why));
        }

        let stream = CallStream { out, reader, call, headers: Vec::new() };
        self.streams.insert(key, stream);
        self.write(key);
    }

    fn take_calls(&mut self) {
        // A call can slip into the queue just as the previous connection ends.
        if !self.was_connected() {
            return self.end.refuse_calls();
        }

        while let Some(call) = self.end.call() {
            match self.link.open(self.conn) {
                Some(stream) => self.send_call(stream, call),
                None => {
                    call.answer(unavailable(503, "too many requests are pending at the broker"));
                }
            }
        }
    }

    /// Resets the streams of calls whose caller has hung up, which makes the broker stop working on them.
    fn cancel_abandoned_calls(&mut self) {
        let over = |stream: &mut CallStream| stream.call.as_ref().is_some_and(BrokerCall::is_over);
        for (key, _) in self.streams.extract_if(|_, stream| over(stream)) {
            self.link.reset(key.conn, key.stream);
        }
    }

    fn write(&mut self, key: StreamKey) {
        let Some(stream) = self.streams.get_mut(&key) else { return };
        if stream.out.is_empty() {
            return;
        }

        let mut chunks = [std::mem::take(&mut stream.out)];
        let sent = self.link.send(key.conn, key.stream, &mut chunks);
        let [left] = chunks;
        match sent {
            // A call is a single message. The subscription's stream stays open for renewal requests.
            Ok(_) if left.is_empty() && stream.call.is_some() => {
                self.link.finish(key.conn, key.stream);
            }
            Ok(_) => stream.out = left,
            Err(error) => self.end_stream(key, &error.to_string()),
        }
    }

    fn read(&mut self, now: Instant, key: StreamKey) {
        loop {
            let Some(stream) = self.streams.get_mut(&key) else { return };
            let received = match self.link.recv(key.conn, key.stream, &mut stream.reader) {
                Ok(received) => received,
                Err(error) => return self.end_stream(key, &error.to_string()),
            };

            loop {
                // Look the stream up each time: handling a message may have removed it.
                let Some(stream) = self.streams.get_mut(&key) else { return };
                match stream.reader.pull() {
                    Ok(Some(incoming)) => self.on_message(now, key, incoming),
                    Ok(None) => break,
                    Err(error) => return self.end_stream(key, &error.to_string()),
                }
            }

            match received {
                ReceiveProgress::More => {}
                ReceiveProgress::Blocked => return,
                ReceiveProgress::Finished => {
                    return self.end_stream(key, "the broker closed the stream");
                }
            }
        }
    }

    fn on_message(&mut self, now: Instant, key: StreamKey, incoming: IncomingMessage) {
        let end = self.end;
        let message = match incoming {
            IncomingMessage::Frame(bytes) => return end.update(FeedUpdate::Frame(bytes)),
            IncomingMessage::Control(message) => *message,
        };

        match message {
            ControlMessage::Host(info) => end.update(FeedUpdate::Host(info)),
            ControlMessage::Schema(schema) => end.update(FeedUpdate::Schema(Arc::new(schema))),
            ControlMessage::Headers(headers) => {
                if let Some(stream) = self.streams.get_mut(&key) {
                    stream.headers = headers;
                }
            }
            ControlMessage::ApiResponse(response) => {
                self.link.release(key.conn, key.stream);
                if let Some(CallStream { call: Some(call), headers, .. }) =
                    self.streams.remove(&key)
                {
                    call.answer_http(HttpAnswer { response, headers });
                }
            }
            ControlMessage::RenewDue if key.conn == self.conn => self.request_renewal(key),
            // From the replaced connection, whose certificate has been renewed already.
            ControlMessage::RenewDue => {}
            ControlMessage::Enrolled { certificate, ca } => self.on_renewed(now, certificate, &ca),
            ControlMessage::Refused { why } => self.end_stream(key, &why),
            _ => {
                let why = "the broker sent a message intended for agents".to_owned();
                self.close_reason = Some(CloseReason::Failed(why));
            }
        }
    }

    fn request_renewal(&mut self, key: StreamKey) {
        // The broker repeats its reminder, but only one renewal runs at a time.
        if self.renewing.is_some() || self.next.is_some() {
            return;
        }

        let Some(stream) = self.streams.get_mut(&key) else { return };
        match pki::CertificateRequest::generate() {
            Ok(pki::CertificateRequest { key_der, csr_der: csr }) if stream.out.is_empty() => {
                self.renewing = Some(key_der);
                stream.out = encode(&ControlMessage::Renew { csr });
                self.write(key);
            }
            // The stream is still busy. The broker will ask again.
            Ok(_) => {}
            Err(why) => log::warn!("cannot renew the certificate: {why}"),
        }
    }

    /// Dials a second connection with the renewed certificate.
    fn on_renewed(&mut self, now: Instant, certificate: Vec<u8>, ca: &[u8]) {
        let Some(key) = self.renewing.take() else { return };
        let dialled =
            self.identity.renewed(key, certificate, ca).map_err(LinkError::from).and_then(
                |identity| {
                    self.link.set_identity(identity.clone())?;
                    Ok((identity, self.link.connect(now, self.broker, &DialMode::With(Alpn::Viz))?))
                },
            );

        match dialled {
            Ok((identity, conn)) => {
                // The new certificate works even if it cannot be saved. Only the next start lacks it.
                if let Err(why) = identity.save(self.dir) {
                    log::warn!("the renewed certificate is in use, but cannot be saved: {why}");
                }
                log::info!("renewed the certificate");
                self.identity = identity;
                self.next = Some(conn);
            }
            Err(why) => log::warn!("cannot renew the certificate: {why}"),
        }
    }

    fn end_stream(&mut self, key: StreamKey, why: &str) {
        self.link.release(key.conn, key.stream);
        match self.streams.remove(&key).map(|stream| stream.call) {
            Some(Some(call)) => call.answer(unavailable(502, why)),
            // Without the subscription there is nothing to show, so the session ends.
            Some(None) if self.close_reason.is_none() && key.conn == self.conn => {
                self.close_reason = Some(CloseReason::Failed(why.to_owned()));
            }
            Some(None) | None => {}
        }
    }

    /// Drops the streams of one connection, or of all, and fails their calls with 502.
    fn drop_streams(&mut self, conn: Option<ConnId>) {
        if conn.is_some() && conn == self.old.map(|(old, _)| old) {
            self.old = None;
        }

        let gone = |key: &StreamKey| conn.is_none_or(|conn| conn == key.conn);
        for (_, stream) in self.streams.extract_if(|key, _| gone(key)) {
            if let Some(call) = stream.call {
                call.answer(unavailable(502, "the connection to the broker was lost; try again"));
            }
        }
    }
}

/// Long enough for what was published before the second subscription to arrive by the first.
const OVERLAP: Duration = Duration::from_secs(1);
const PING_EVERY: Duration = Duration::from_secs(1);
/// Two of three pings may be lost.
const SILENCE_MAX: Duration = Duration::from_secs(4);
/// A handshake takes two round trips. A lost datagram is resent after half a second, then after a second.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::CallerHandle;
    use crate::clock::{clock, wall_s};
    use crate::remote::pair;
    use strobe_wire::ids::HostId;
    use strobe_wire::link::{LinkConfig, LinkSide};
    use strobe_wire::message::{ApiRequest, RequestOrigin};
    use strobe_wire::pki::{CertificateAuthority, CertificateRole, CertificateSubject};

    /// No stream can be opened yet, which must not be taken for a busy broker.
    #[test]
    fn a_call_from_the_end_of_the_previous_connection_is_told_why_that_ended() {
        let (remote, end) = pair();
        end.connected(true);
        let caller = CallerHandle::default();
        let answer = remote.begin(ApiRequest::default(), RequestOrigin::default(), &caller, None);
        end.trouble("no reply");
        end.connected(false);

        let subject = CertificateSubject { role: CertificateRole::Viz, host: HostId(0) };
        let authority = CertificateAuthority::create(wall_s()).unwrap();
        let identity = authority.issue(&subject, wall_s(), 3600).unwrap();
        let config = LinkConfig {
            identity: Some(identity.clone()),
            side: LinkSide::Viz,
            connections_max: 1,
            whole_datagrams: true,
            wall_s: wall_s(),
            seed: None,
            accept: None,
        };
        let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let broker = silent.local_addr().unwrap();
        let dir = Path::new("/nonexistent");
        let parts = SessionParts {
            link: QuicLink::new(&config).unwrap(),
            broker,
            identity,
            dir,
            end: &end,
            brokers: &mut BrokerRotation::new(&broker.to_string(), dir),
        };
        BrokerSession::dial(clock(), parts).unwrap().turn(clock());

        let body = answer.unwrap().try_recv().unwrap().response.body;
        let body = String::from_utf8_lossy(&body);
        assert!(body.contains("the broker is not connected: no reply"), "{body}");
    }
}
