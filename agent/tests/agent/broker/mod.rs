//! A broker that keeps what it hears in memory.

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use strobe_agent::config::{AgentConfig, KEYS};
use strobe_test_support::{TestDir, WAIT_LIMIT};
use strobe_wire::frame::{self, FramePayload};
use strobe_wire::ids::{HostId, SchemaId};
use strobe_wire::link::{
    ConnId, LinkConfig, LinkEvent, LinkSide, LinkSocket, OffloadMode, QuicLink, ReceiveProgress,
    SocketConfig, SocketProgress, StreamId,
};
use strobe_wire::message::{ControlMessage, Hello, IncomingMessage, MessageReader, encode};
use strobe_wire::pki::{
    CertificateAuthority, CertificateRole, CertificateSubject, EnrolmentToken, TlsIdentity,
};
use strobe_wire::settings::Settings;

/// What a stream is about.
#[derive(Default)]
pub(crate) struct Conversation {
    pub(crate) reader: MessageReader,
    pub(crate) schemas: HashSet<SchemaId>,
    /// It is a spool's, and has come so far.
    pub(crate) replayed: Option<(u128, u64)>,
    /// The first was said to come behind what is in the spool.
    pub(crate) beside: bool,
    /// The host's clocks were told.
    pub(crate) clocked: bool,
    pub(crate) last: u64,
}

pub(crate) struct Broker {
    pub(crate) ca: CertificateAuthority,
    pub(crate) identity: TlsIdentity,
    pub(crate) token: EnrolmentToken,
    pub(crate) socket: LinkSocket,
    pub(crate) link: QuicLink,
    pub(crate) poll: mio::Poll,
    pub(crate) conversations: BTreeMap<(ConnId, StreamId), Conversation>,
    pub(crate) acknowledges: bool,
    pub(crate) redirect: Option<String>,
    pub(crate) hellos: Vec<Hello>,
    /// By sequence number: the event's name, or the row's section.
    pub(crate) stored: BTreeMap<u64, String>,
    pub(crate) sections: BTreeMap<SchemaId, String>,
    /// The `comm` labels of all schemas.
    pub(crate) process_names: HashSet<String>,
    /// What came of spools, in the order it came.
    pub(crate) replayed: Vec<(u128, u64, String)>,
    pub(crate) repeated: u64,
    /// Wall time of each row of the section `host`.
    pub(crate) ticks_ns: Vec<i64>,
    /// A connection's certificate is asked about after this many frames.
    pub(crate) renew_after: Option<u64>,
    pub(crate) renewed: u64,
    /// When the certificates of the connections end, in the order of the connections.
    pub(crate) ends_s: Vec<u64>,
}

impl Broker {
    pub(crate) fn new() -> Self {
        let ca = CertificateAuthority::create(wall_s()).unwrap();
        let subject = CertificateSubject { role: CertificateRole::Broker, host: HostId(1) };
        let identity = ca.issue(&subject, wall_s(), 3600).unwrap();
        let token = EnrolmentToken::create(ca.fingerprint()).unwrap();
        let any = "127.0.0.1:0".parse().unwrap();
        let (socket, link, poll) = open(&identity, any);
        Self {
            ca,
            identity,
            token,
            socket,
            link,
            poll,
            conversations: BTreeMap::new(),
            acknowledges: true,
            redirect: None,
            hellos: Vec::new(),
            stored: BTreeMap::new(),
            sections: BTreeMap::new(),
            process_names: HashSet::new(),
            replayed: Vec::new(),
            repeated: 0,
            ticks_ns: Vec::new(),
            renew_after: None,
            renewed: 0,
            ends_s: Vec::new(),
        }
    }

    pub(crate) fn addr(&self) -> SocketAddr {
        self.socket.local_addr().unwrap()
    }

    /// Dies without a word and comes back on the same port.
    pub(crate) fn restart(&mut self) {
        let addr = self.addr();
        // The port is free only once the old socket is closed.
        let any = "127.0.0.1:0".parse().unwrap();
        (self.socket, self.link, self.poll) = open(&self.identity, any);
        (self.socket, self.link, self.poll) = open(&self.identity, addr);
        self.conversations.clear();
    }

    #[expect(clippy::disallowed_methods, reason = "a real agent runs on the real clock")]
    pub(crate) fn serve(&mut self, mut done: impl FnMut(&Self) -> bool) {
        let start = Instant::now();
        let mut events = mio::Events::with_capacity(4);
        while !done(self) {
            assert!(start.elapsed() < WAIT_LIMIT, "stored: {:?}", self.stored);
            self.poll.poll(&mut events, Some(Duration::from_millis(5))).unwrap();
            let now = Instant::now();
            while self.socket.receive(now, &mut self.link).unwrap() == SocketProgress::More {}
            self.link.on_timeout(now);
            while let Some(event) = self.link.poll() {
                match event {
                    LinkEvent::Readable { conn, stream } => self.hear(conn, stream),
                    LinkEvent::Connected { expires_s, .. } => self.ends_s.extend(expires_s),
                    _ => {}
                }
            }
            self.socket.transmit(now, &mut self.link);
        }
    }

    pub(crate) fn hear(&mut self, conn: ConnId, stream: StreamId) {
        let mut of = self.conversations.remove(&(conn, stream)).unwrap_or_default();
        while self.link.recv(conn, stream, &mut of.reader) == Ok(ReceiveProgress::More) {}
        let mut answers = Vec::new();
        while let Some(incoming) = of.reader.pull().unwrap() {
            match incoming {
                IncomingMessage::Control(message) => {
                    answers.extend(self.control(*message, &mut of));
                }
                IncomingMessage::Frame(bytes) => self.frame(&bytes, &mut of),
            }
        }
        if let (true, Some((boot, seq))) = (self.acknowledges, of.replayed) {
            answers.push(ControlMessage::Ack { boot, seq });
        } else if self.acknowledges
            && let Some(hello) = self.hellos.last()
        {
            let seq = if of.beside { of.last } else { self.through() };
            answers.push(ControlMessage::Ack { boot: hello.boot, seq });
        }
        let due = self.renew_after.filter(|_| !answers.is_empty());
        if due.is_some_and(|after| (self.renewed + 1) * after < self.through()) {
            answers.push(ControlMessage::RenewDue);
        }
        for answer in answers {
            let bytes = encode(&answer);
            let length = bytes.len();
            // An agent that stops may have closed the connection by now.
            let sent = self.link.send(conn, stream, &mut [bytes]);
            assert!(sent.is_err() || sent == Ok(length), "{sent:?}");
        }
        self.conversations.insert((conn, stream), of);
    }

    pub(crate) fn control(
        &mut self,
        message: ControlMessage,
        of: &mut Conversation,
    ) -> Option<ControlMessage> {
        match message {
            ControlMessage::Enrol { secret, host, role, csr } => {
                if secret != self.token.secret {
                    return Some(ControlMessage::Refused {
                        why: "the token has expired".to_owned(),
                    });
                }
                let subject =
                    CertificateSubject { role: role.parse().unwrap(), host: HostId(host) };
                let certificate = self.ca.sign(&csr, &subject, wall_s(), 3600).unwrap();
                Some(ControlMessage::Enrolled {
                    certificate,
                    ca: self.ca.certificate_der().to_vec(),
                })
            }
            ControlMessage::Renew { csr } => {
                self.renewed += 1;
                let host = HostId(self.hellos.last()?.host);
                let subject = CertificateSubject { role: CertificateRole::Agent, host };
                let life_s = 3600 + self.renewed;
                let certificate = self.ca.sign(&csr, &subject, wall_s(), life_s).unwrap();
                Some(ControlMessage::Enrolled {
                    certificate,
                    ca: self.ca.certificate_der().to_vec(),
                })
            }
            ControlMessage::Hello(_) if self.redirect.is_some() => {
                Some(ControlMessage::Redirect { broker: self.redirect.clone()? })
            }
            ControlMessage::Clock { wall_ns, boottime_ns } => {
                let late_s = wall_s().abs_diff(u64::try_from(wall_ns / 1_000_000_000).unwrap());
                assert!(late_s < WAIT_LIMIT.as_secs() && 0 < boottime_ns);
                of.clocked = true;
                None
            }
            ControlMessage::Hello(hello) => {
                assert!(of.clocked, "the host's clocks are told before");
                self.hellos.push(hello);
                let stored_seq = self.through();
                Some(ControlMessage::Welcome { stored_seq, version: "test".to_owned() })
            }
            ControlMessage::Schema(schema) => {
                schema.check().unwrap();
                assert!(of.schemas.insert(schema.id()), "a schema goes once a connection");
                let names = schema.columns.iter().filter_map(|column| column.labels.value("comm"));
                self.process_names.extend(names.map(str::to_owned));
                self.sections.insert(schema.id(), schema.section);
                None
            }
            ControlMessage::Resume { acknowledged_seq, .. } => {
                assert!(acknowledged_seq <= self.through(), "nobody acknowledged that");
                None
            }
            ControlMessage::Configured { running: 0, proven: true, refused: 0, .. } => None,
            ControlMessage::Spooled { .. } => {
                of.beside = true;
                None
            }
            ControlMessage::Replay => {
                of.replayed = Some((0, 0));
                None
            }
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn frame(&mut self, bytes: &[u8], of: &mut Conversation) {
        let frame = frame::open(bytes).unwrap();
        let schemas = &of.schemas;
        let hello = self.hellos.last().unwrap();
        let (host, boot, seq) = (frame.header.host.0, frame.header.boot.0, frame.header.seq.0);
        assert_eq!(host, hello.host);
        assert!(of.replayed.is_some() || boot == hello.boot);
        let what = match frame.payload {
            FramePayload::Row(_) | FramePayload::Burst(_) => {
                assert!(schemas.contains(&frame.header.schema), "the schema goes first");
                self.sections[&frame.header.schema].clone()
            }
            FramePayload::Event(event) => event.name.to_string(),
            FramePayload::Loss(_) => "loss".to_owned(),
        };
        if let Some(before) = &mut of.replayed {
            *before = (boot, seq);
            self.replayed.push((boot, seq, what.clone()));
            if boot != hello.boot {
                return;
            }
        } else {
            of.last = seq;
        }
        if what == "host" && of.replayed.is_none() {
            self.ticks_ns.push(frame.header.wall_ns);
        }
        if self.stored.insert(seq, what).is_some() {
            self.repeated += 1;
        }
    }

    /// The last number without a hole before it.
    pub(crate) fn through(&self) -> u64 {
        (1..).zip(self.stored.keys()).take_while(|(wanted, seq)| wanted == *seq).count() as u64
    }
}

pub(crate) fn open(identity: &TlsIdentity, bind: SocketAddr) -> (LinkSocket, QuicLink, mio::Poll) {
    let config = SocketConfig { bind, offload: OffloadMode::Auto, batch: 4, kernel_bytes: 0 };
    let mut socket = LinkSocket::bind(&config).unwrap();
    let link = QuicLink::new(&LinkConfig {
        identity: Some(identity.clone()),
        side: LinkSide::Broker,
        connections_max: 100,
        whole_datagrams: socket.keeps_datagrams_whole(),
        wall_s: wall_s(),
        seed: None,
        accept: None,
    })
    .unwrap();
    let poll = mio::Poll::new().unwrap();
    poll.registry().register(socket.source(), mio::Token(0), mio::Interest::READABLE).unwrap();
    (socket, link, poll)
}

pub(crate) fn wall_s() -> u64 {
    u64::try_from(strobe_agent::clock::wall_ns() / 1_000_000_000).unwrap()
}

pub(crate) fn fresh_dir(name: &str) -> TestDir {
    TestDir::new(name).absent()
}

pub(crate) fn config(
    dir: &std::path::Path,
    broker: SocketAddr,
    token: Option<&EnrolmentToken>,
) -> AgentConfig {
    config_with(dir, broker, token, &[])
}

pub(crate) fn config_with(
    dir: &std::path::Path,
    broker: SocketAddr,
    token: Option<&EnrolmentToken>,
    more: &[String],
) -> AgentConfig {
    let mut args = vec!["--interval=100ms".to_owned(), "--ring-slots=128".to_owned()];
    args.push("--find-services=false".to_owned());
    args.extend_from_slice(more);
    args.push(format!("--dir={}", dir.display()));
    args.push(format!("--broker={broker}"));
    args.extend(token.map(|token| format!("--token={token}")));
    let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
    AgentConfig::new(&settings, &|_| None).unwrap()
}
