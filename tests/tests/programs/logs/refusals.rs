//! What a real broker does with batches that no input would make, and what the log uplink does with its replies.

use crate::logs::harness::{LogAgent, Server, wall_ns};
use crate::support::now;
use std::path::Path;
use strobe_agent::logs::{LogRoute, LogUplink, ResolvedBatch};
use strobe_tests::{Folder, wait};
use strobe_wire::link::{
    Alpn, DialMode, LinkConfig, LinkSide, LinkSocket, OffloadMode, QuicLink, SocketConfig,
};
use strobe_wire::logs::{
    EntryBuffer, LogBatch, LogEntry, LogLabel, LogRun, LogSourceId, PositionUnit,
};
use strobe_wire::pki::{CertificateRole, TlsIdentity};

/// A log uplink with the certificate of an agent that sends only metrics.
struct ManualUplink {
    uplink: LogUplink,
    link: QuicLink,
    socket: LinkSocket,
}

#[test]
fn a_refused_batch_becomes_a_gap_marker_and_holds_up_no_other() {
    let folder = Folder::new("log-refused");
    let server = Server::start(&folder, &[]);
    let root = folder.path().join("web");
    let mut agent = LogAgent::without_logs(&root, &server.quic, &server.dir);
    agent.program.start();
    wait("the host is there", || server.metric("count(node_load1)").is_some());
    assert_eq!(server.metric("count({__name__=~\"strobe_log_(input|uplink).*\"})"), None);
    assert!(!root.join("state/logs").exists());

    let mut sender = ManualUplink::new(&root.join("state"), &server.quic);
    sender.push(run("first", 0));
    sender
        .push(LogRun { labels: vec![LogLabel::new("long", "x".repeat(5_000))], ..run("lost", 1) });
    sender.push(run("second", 2));
    sender.push(run("lost too", u64::MAX - 1));
    sender.push(run("third", 3));

    let mut resolved = Vec::new();
    wait("all batches are answered", || {
        sender.turn();
        resolved.extend(std::iter::from_fn(|| sender.uplink.poll_resolved()));
        resolved.len() == 5
    });
    let lost = resolved.iter().map(|batch| match batch {
        ResolvedBatch::Stored => 0,
        ResolvedBatch::Refused { entries, .. } => *entries,
    });
    assert_eq!(lost.collect::<Vec<_>>(), [0, 1, 0, 1, 0]);

    let found = server.lines("{service_name=\"app\"}");
    let [first, second, marker, third] = &found[..] else { panic!("{found:?}") };
    assert_eq!([first, second, third], ["first", "second", "third"]);
    assert!(marker.starts_with("strobe: 1 entries were lost: the broker refused them"), "{marker}");
    let own = server.lines("{service_name=\"strobe-agent\"} | strobe_gap=\"true\"");
    assert_eq!(own, ["strobe: 1 entries were lost: the broker refused them: malformed log batch"]);

    // Without a metric session, the broker knows neither the host's labels nor that it owns the host.
    agent.program.stop();
    wait("the session has ended", || {
        strobe_tests::http_get(&server.http, "/metrics")
            .unwrap()
            .1
            .contains("\nstrobe_broker_sessions 0\n")
    });
    let mut sender = ManualUplink::new(&root.join("state"), &server.quic);
    wait("the stream is refused", || {
        sender.turn();
        sender.uplink.status().last_error.contains("only while the host sends its metrics")
    });
}

impl ManualUplink {
    fn new(state: &Path, broker: &str) -> Self {
        let bind = "127.0.0.1:0".parse().unwrap();
        let config = SocketConfig { bind, offload: OffloadMode::Off, batch: 1, kernel_bytes: 0 };
        let open = || {
            let config = LinkConfig {
                identity: TlsIdentity::load(state, CertificateRole::Agent).unwrap(),
                side: LinkSide::Agent,
                connections_max: 8,
                whole_datagrams: false,
                wall_s: u64::try_from(wall_ns() / 1_000_000_000).unwrap(),
                seed: None,
                accept: None,
            };
            QuicLink::new(&config).unwrap()
        };

        // Any connection's id will do. This one never sends.
        let remote = broker.parse().unwrap();
        let session = open().connect(now(), remote, &DialMode::With(Alpn::Agent)).unwrap();
        let mut link = open();
        let mut uplink = LogUplink::new(1);
        uplink.set_route(now(), &mut link, LogRoute { remote, session });
        Self { uplink, link, socket: LinkSocket::bind(&config).unwrap() }
    }

    fn push(&mut self, run: LogRun) {
        let mut encoded = Vec::new();
        LogBatch { runs: vec![run] }.encode(&mut encoded);
        self.uplink.push(&encoded, 1);
    }

    fn turn(&mut self) {
        let Self { uplink, link, socket } = self;
        socket.receive(now(), link).unwrap();
        link.on_timeout(now());
        while let Some(event) = link.poll() {
            uplink.handle_event(now(), &event, link);
        }
        uplink.advance(now(), link);
        socket.transmit(now(), link);
    }
}

fn run(text: &str, start: u64) -> LogRun {
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry::new(wall_ns(), text.as_bytes()));
    let labels = vec![LogLabel::new("service_name", "app")];
    LogRun { labels, source: LogSourceId(7), unit: PositionUnit::Records, start, entries }
}
