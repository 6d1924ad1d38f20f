//! Dispatches what arrives: the link's events, and messages by the kind of their connection.
//!
//! ```text
//! read ──▶ on_frame ────▶ agents │ feeds │ control plane
//!      └─▶ on_control ──▶ on_agent_message │ on_viz_message │ on_peer_message │ on_enrol_message
//! ```
//!
//! An error from a handler closes the connection, and its text is the reason that the other end sees.

use super::{IncomingRequest, SessionServer};
use crate::sessions::error::SessionError;
use crate::sessions::fallback::{REPORT_PATH, decode_report};
use crate::sessions::stream::{StreamAddress, StreamEnd, StreamRole, StreamState};
use bytes::Bytes;
use std::time::Instant;
use strobe_broker_base::cluster::join_request::JoiningBroker;
use strobe_broker_base::cluster::released_join;
use strobe_broker_base::cluster::secret::is_reusable;
use strobe_broker_base::http::response;
use strobe_broker_base::storage::remote_config::RunningConfig;
use strobe_broker_base::storage::trust::REVOKED;
use strobe_broker_hosts::admission::AdmissionRequest;
use strobe_broker_hosts::certificates::{EnrolmentRequest, seconds};
use strobe_broker_metrics::ingest::HostClock;
use strobe_wire::frame::SharedFrame;
use strobe_wire::ids::HostId;
use strobe_wire::link::{Alpn, DistrustReason, LinkEvent, ReceiveProgress};
use strobe_wire::message::{ControlMessage, Hello, UndecodedMessage, decode};

impl SessionServer {
    pub(super) fn on_link_event(&mut self, event: LinkEvent, now: Instant) {
        match event {
            LinkEvent::Connected { conn, alpn, subject, expires_s, remote } => {
                if let Some(cluster) = &mut self.cluster
                    && cluster.on_connected(
                        &mut self.link,
                        &mut self.connections,
                        conn,
                        subject,
                        now,
                    )
                {
                    return;
                }

                // The TLS handshake knows nothing of revocations.
                self.connections.add(conn, alpn, subject, expires_s);
                if self.enrolment.check_revoked(&self.connections, conn) {
                    self.disconnect(conn, REVOKED, now);
                }

                self.connections.set_source(conn, remote.ip());
                self.refuse_untrusted_dashboard(conn, now);
            }
            LinkEvent::Opened { conn, stream } => {
                // An earlier event of this turn may have closed the connection.
                if self.connections.connection(conn).is_ok() {
                    let state = StreamState::new(StreamRole::Unassigned);
                    self.connections.add_stream(StreamAddress { conn, stream }, state);
                }
            }
            LinkEvent::Readable { conn, stream } => {
                self.connections.mark_readable(StreamAddress { conn, stream });
            }
            LinkEvent::Writable { conn, stream } => {
                // A sender that wants no answer stops the stream along with its message, which still has to be read.
                let address = StreamAddress { conn, stream };
                let is_unread = self.connections.stream(address).is_ok_and(|stream| {
                    matches!(stream.role, StreamRole::Unassigned) && stream.send_queue.is_empty()
                });
                if !is_unread {
                    self.flush(address);
                }
            }
            LinkEvent::Room { .. } => {}
            LinkEvent::Closed { conn, why } => {
                self.agents.on_connection_closed(&self.connections, conn, &why);
                self.forget_connection(conn);
                if let Some(cluster) = &mut self.cluster {
                    cluster.note_close_reason(conn, &why, now);
                    cluster.on_closed(conn, now);
                }
            }
        }
    }

    /// Reads a bounded amount from a stream, and handles every complete message.
    pub(super) fn read(
        &mut self,
        address: StreamAddress,
        now: Instant,
        now_ms: i64,
        on_request: &mut dyn FnMut(IncomingRequest),
    ) {
        // Logs have their own back pressure, and are read after everything else.
        if self.logs.mark_readable(address) {
            return;
        }

        // Bytes that are left in the transport use up the agent's flow control credit, which stops it.
        let Ok(connection) = self.connections.connection(address.conn) else { return };
        let is_blocked =
            self.pipeline.is_full() || self.pending_acks.blocks(&self.connections, address);
        let is_paused = self.dashboards.is_paused && connection.alpn == Alpn::Viz;
        if is_paused || is_blocked && connection.alpn == Alpn::Agent {
            return self.connections.park(address);
        }
        if self.router.is_leaving(&self.connections, address) {
            return;
        }

        let Ok(stream) = self.connections.stream_mut(address) else { return };
        let received = self.link.recv(address.conn, address.stream, &mut stream.reader);

        // Handling a message may close the stream, or make it the replay of a host that is leaving.
        while !self.router.is_leaving(&self.connections, address) {
            let Ok(stream) = self.connections.stream_mut(address) else { return };
            let handled = match stream.reader.pull_undecoded() {
                Ok(Some(UndecodedMessage::Frame(bytes))) => {
                    self.on_frame(address, bytes, now, now_ms)
                }
                Ok(Some(UndecodedMessage::Control(body))) => {
                    self.on_control(address, &body, now, now_ms, on_request)
                }
                Ok(None) => break,
                Err(why) => Err(why.into()),
            };
            if let Err(why) = handled {
                return self.on_bad_message(address, &why.to_string(), now);
            }
        }

        // The end of a stream is acted on only now, after the messages that came before it.
        match received {
            Ok(ReceiveProgress::More) => self.connections.mark_readable(address),
            Ok(ReceiveProgress::Blocked) => {}
            Ok(ReceiveProgress::Finished) => self.on_finished(address),
            Err(_) => self.forget_stream(address),
        }
    }

    fn on_frame(
        &mut self,
        address: StreamAddress,
        bytes: Bytes,
        now: Instant,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let connection = self.connections.connection(address.conn)?;
        let stream = self.connections.stream(address)?;
        if connection.alpn != Alpn::Peer {
            return self.agents.on_frame(
                &mut self.pipeline,
                stream,
                SharedFrame::open(bytes),
                now_ms,
            );
        }

        if matches!(stream.role, StreamRole::PeerFeed { .. }) {
            self.feeds.on_peer_frame(bytes, now_ms);
            return Ok(());
        }

        // On a peer's other streams, the same framing carries the control plane's messages. The sender is
        // taken from the certificate, in which a broker outside any cluster has the id 0.
        let from = connection.subject.and_then(|subject| u64::try_from(subject.host.0).ok());
        let from = from
            .filter(|&id| id != 0)
            .ok_or("this broker's certificate does not identify a cluster member")?;
        let cluster = self.cluster.as_mut().ok_or(SessionError::NotClustered)?;
        cluster.on_plane_bytes(&mut self.link, address, from, bytes, now);
        Ok(())
    }

    fn on_control(
        &mut self,
        address: StreamAddress,
        body: &[u8],
        now: Instant,
        now_ms: i64,
        on_request: &mut dyn FnMut(IncomingRequest),
    ) -> Result<(), SessionError> {
        let now_s = seconds(now_ms);
        let connection = self.connections.connection(address.conn)?;
        let alpn = connection.alpn;
        let is_expired = connection.expires_s < now_s;

        // A schema that another host has announced is not decoded and checked again.
        if alpn == Alpn::Agent
            && !is_expired
            && let Some(schema) = self.schemas.find(body)
        {
            let session = self.connections.stream(address)?.session()?;
            return self.agents.on_checked_schema(&mut self.pipeline, session, schema);
        }
        let message = decode(body)?;

        // These two begin a long-lived stream, on which the client is asked to renew its certificate.
        let is_long_lived = matches!(
            (alpn, &message),
            (Alpn::Agent, ControlMessage::Hello(_)) | (Alpn::Viz, ControlMessage::Subscribe)
        );
        if is_long_lived {
            self.enrolment.watch(connection, address, now_s)?;
        }

        match (alpn, message) {
            (Alpn::Agent | Alpn::Viz, ControlMessage::Renew { csr }) => {
                let signed = self.enrolment.renew(connection, address, &csr, now_s)?;
                self.send(address, &signed)
            }

            // A client whose certificate has expired may wait to be asked to renew it, and nothing else.
            _ if is_expired && is_long_lived => Ok(()),
            (Alpn::Viz, ControlMessage::Origin(_) | ControlMessage::OriginDetails(_))
            | (
                Alpn::Agent,
                ControlMessage::Resume { .. }
                | ControlMessage::Spooled { .. }
                | ControlMessage::Clock { .. },
            ) if is_expired => Ok(()),
            (Alpn::Viz, ControlMessage::ApiRequest(_)) if is_expired => {
                let why = DistrustReason::Expired.to_string();
                self.answer(address, response::error(503, "unavailable", &why));
                Ok(())
            }
            (Alpn::Agent | Alpn::Viz, _) if is_expired => Err(DistrustReason::Expired.into()),

            (Alpn::Agent, ControlMessage::Schema(schema)) => {
                let session = self.connections.stream(address)?.session()?;
                let checked = self.agents.on_schema(&mut self.pipeline, session, schema)?;
                self.schemas.remember(body, checked);
                Ok(())
            }
            (Alpn::Agent, message) => self.on_agent_message(address, message, now, now_ms),
            (Alpn::Viz, message) => self.on_viz_message(address, message, on_request),
            (Alpn::Peer, ControlMessage::ApiRequest(request)) if request.path == REPORT_PATH => {
                self.agents.confirm_hosts_heard_elsewhere(&decode_report(&request.body), now_ms);
                Ok(())
            }
            (Alpn::Peer, message) => self.on_peer_message(address, message, on_request),
            (Alpn::Enrol, message) => {
                self.on_enrol_message(address, released_join::read_request(message), now_ms)
            }
        }
    }

    fn on_agent_message(
        &mut self,
        address: StreamAddress,
        message: ControlMessage,
        now: Instant,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let stream = self.connections.stream_mut(address)?;

        match message {
            // These three precede the hello, and are kept with the stream until there is a session.
            ControlMessage::Resume { acknowledged_seq, silent } => {
                stream.resume.acknowledged_seq = acknowledged_seq;
                stream.resume.silent_broker = silent;
            }
            ControlMessage::Spooled { first_seq, last_seq } => {
                stream.resume.spooled = Some(first_seq..=last_seq);
            }
            ControlMessage::Clock { wall_ns, boottime_ns } => {
                let broker_ns = now_ms.saturating_mul(1_000_000);
                stream.resume.clock = Some(HostClock { wall_ns, boottime_ns, broker_ns });
            }

            ControlMessage::Hello(hello) => self.route_hello(address, hello, now, now_ms)?,
            ControlMessage::ApiRequest(request) => {
                self.open_log_stream(address, &request, now)?;
            }
            ControlMessage::Replay => {
                let default_class = self.pending_acks.classes().usual;
                self.agents.begin_replay(&mut self.connections, address, default_class)?;
            }
            ControlMessage::Configured {
                running: version,
                proven,
                refused,
                why,
                locked,
                digest,
            } => {
                let session = stream.session()?;
                let sender = self.agents.ingest().sender(session).ok_or("no session")?;
                let report = RunningConfig { managed: true, version, proven, refused, why, locked };

                self.rollout.on_configured(session, &report, digest, now);
                self.rollout.judge_trial(&self.registry, sender, &report);
                self.registry.managed().tell(sender.host, report);
            }
            ControlMessage::Answer { id, good, text } => {
                let host =
                    self.connections.subject(address.conn).ok_or(SessionError::NoCertificate)?.host;
                let answer = if good { Ok(text) } else { Err(text) };
                self.registry.managed().answer_from(host, id, answer);
            }
            _ => return Err(SessionError::Protocol(MISPLACED)),
        }
        Ok(())
    }

    /// Opens the live session of a host that belongs to this broker, and sends `Welcome`.
    pub(super) fn welcome(
        &mut self,
        address: StreamAddress,
        hello: &Hello,
        now: Instant,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let admitted =
            self.agents.admit(&mut self.link, &self.connections, address.conn, hello, now_ms)?;
        if let Some(conn) = admitted.displaced {
            self.disconnect(conn, "replaced by another session of this host", now);
        }
        if let Some(remote) = self.link.remote(address.conn) {
            self.registry.managed().set_address(HostId(hello.host), remote.ip());
        }

        let class = self.pending_acks.classes().of(hello);
        self.agents.register(&mut self.pipeline, admitted.session, address, hello, now_ms);
        let stream = self.connections.stream_mut(address)?;
        stream.role = StreamRole::Agent(admitted.session);
        stream.class = class;
        self.agents.resume(admitted.session, &stream.resume, self.cluster.is_some());

        let stored_seq = self.pending_acks.reportable_seq(class, admitted.stored_seq);
        let version = env!("CARGO_PKG_VERSION").to_owned();
        self.send(address, &ControlMessage::Welcome { stored_seq, version })
    }

    fn on_viz_message(
        &mut self,
        address: StreamAddress,
        message: ControlMessage,
        on_request: &mut dyn FnMut(IncomingRequest),
    ) -> Result<(), SessionError> {
        let stream = self.connections.stream_mut(address)?;

        match message {
            ControlMessage::Origin(origin) => stream.origin = Some(origin),
            ControlMessage::OriginDetails(details) => {
                stream.origin.as_mut().ok_or(SessionError::Protocol(MISPLACED))?.details = *details;
            }
            ControlMessage::ApiRequest(request) => {
                on_request(IncomingRequest::Api(address, request, stream.begin_request()?));
            }
            ControlMessage::Subscribe => self.feeds.add_dashboard(address, stream),
            _ => return Err(SessionError::Protocol(MISPLACED)),
        }
        Ok(())
    }

    fn on_peer_message(
        &mut self,
        address: StreamAddress,
        message: ControlMessage,
        on_request: &mut dyn FnMut(IncomingRequest),
    ) -> Result<(), SessionError> {
        let stream = self.connections.stream_mut(address)?;

        match (message, &stream.role) {
            (ControlMessage::ApiRequest(request), _) => {
                on_request(IncomingRequest::Peer(address, request, stream.begin_request()?));
            }
            (ControlMessage::ApiResponse(response), _) => {
                self.questions.on_response(stream, response)?;
            }
            (ControlMessage::Subscribe, StreamRole::Unassigned) => {
                self.feeds.add_peer(address, stream);
            }
            (ControlMessage::Schema(schema), StreamRole::PeerFeed { .. }) => {
                self.feeds.on_peer_schema(schema);
            }
            (ControlMessage::Host(info), &StreamRole::PeerFeed { broker }) => {
                self.feeds.on_peer_host(broker, info);
            }
            _ => return Err(SessionError::Protocol("this message is not valid between brokers")),
        }
        Ok(())
    }

    fn on_enrol_message(
        &mut self,
        address: StreamAddress,
        message: ControlMessage,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        match message {
            ControlMessage::Enrol { secret, host, role, csr } => {
                let request = EnrolmentRequest { secret, host: HostId(host), role, csr };
                if is_reusable(&request.secret) {
                    return self.request_admission(address, AdmissionRequest::Enrol(request));
                }

                // In a cluster, the local registry only has the tokens from before the cluster was formed.
                if let Some(cluster) = &mut self.cluster
                    && !self.registry.knows_token(&request.secret)
                {
                    return self.agreements.enrol(
                        cluster,
                        address,
                        request,
                        &self.registry,
                        now_ms,
                    );
                }

                let answer = self.enrolment.enrol(&mut self.link, address.conn, &request, now_ms);
                self.send_last(address, &answer)
            }
            ControlMessage::Join { secret, address: broker_address, disk, features } => {
                let Some(cluster) = &mut self.cluster else {
                    return self.refuse_without_cluster(address);
                };
                let features = features.into_iter().collect();
                let broker = JoiningBroker { address: broker_address, disk, features };
                if is_reusable(&secret) || !broker.has_all_features() {
                    return self
                        .request_admission(address, AdmissionRequest::Join { secret, broker });
                }
                self.agreements.join(cluster, address, &secret, broker, now_ms)
            }
            ControlMessage::AskTerms { .. } if self.cluster.is_none() => {
                self.refuse_without_cluster(address)
            }
            ControlMessage::AskTerms { secret } => {
                self.request_admission(address, AdmissionRequest::Terms { secret })
            }
            _ => Err(SessionError::Protocol(MISPLACED)),
        }
    }

    fn refuse_without_cluster(&mut self, address: StreamAddress) -> Result<(), SessionError> {
        self.send_last(address, &ControlMessage::Refused { why: NO_CLUSTER_TO_JOIN.to_owned() })
    }

    pub(super) fn on_bad_message(&mut self, address: StreamAddress, why: &str, now: Instant) {
        let remote = self.link.remote_text(address.conn);

        // A bad spool must not interrupt the host's live frames, so only its stream is given up.
        if self.connections.stream(address).is_ok_and(StreamState::is_replay) {
            log::warn!("rejected a spool from {remote}: {why}");
            self.reset_stream(address);
        } else {
            log::warn!("connection from {remote} closed: {why}");
            self.disconnect(address.conn, why, now);
        }
    }

    /// Handles the other end's finishing its half of a stream.
    fn on_finished(&mut self, address: StreamAddress) {
        let Ok(stream) = self.connections.stream_mut(address) else { return };

        match stream.role {
            // A request is one message, and its answer is still to come.
            StreamRole::Request(_) => {}
            StreamRole::Unassigned if stream.send_queue.is_empty() => self.forget_stream(address),
            StreamRole::Unassigned => stream.end = StreamEnd::Close,
            StreamRole::PeerQuestion { .. } | StreamRole::PeerFeed { .. } => {
                self.forget_stream(address);
            }
            StreamRole::Agent(_)
            | StreamRole::Replay(_)
            | StreamRole::Logs
            | StreamRole::Subscriber(_) => {
                // Releasing an unfinished stream resets it, which would drop what is still under way.
                self.link.finish(address.conn, address.stream);
                self.forget_stream(address);
            }
        }
    }
}

const MISPLACED: &str = "this message is not valid on this kind of connection";
const NO_CLUSTER_TO_JOIN: &str =
    "that broker is not in a cluster: run `strobe cluster init` there first";
