//! A broker on loopback and an agent made of the bare link: enrol, hello, frames, acknowledgements,
//! restarts.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use crate::peer::{Peer, enrol, hello, row, wall_ms};
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_broker::config::KEYS;
use strobe_broker::{Broker, FeedUpdate, control};
use strobe_store::{LabelMatcher, MatchOp, ScanBuffers, ScanLimits, TimeRange};
use strobe_test_support::WAIT_LIMIT;
use strobe_wire::ids::HostId;
use strobe_wire::link::{Alpn, DialMode};
use strobe_wire::message::{ApiRequest, ControlMessage, Hello, encode};
use strobe_wire::pki::EnrolmentToken;
use strobe_wire::schema::Labels;
use strobe_wire::settings::Settings;

const HOST: HostId = HostId(0xabc);

fn dir(name: &str) -> PathBuf {
    let dir = std::env::temp_dir().join(format!("strobe-session-{name}-{}", std::process::id()));
    drop(std::fs::remove_dir_all(&dir));
    dir
}

fn start(dir: &Path) -> Broker {
    let args = ["--dir", dir.to_str().unwrap(), "--broker-listen", "127.0.0.1:0"];
    let args: Vec<String> = args.iter().map(|a| (*a).to_owned()).collect();
    let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
    Broker::start(strobe_broker::config::parse(&settings, None, false).unwrap()).unwrap()
}

/// Times of series `x`, as a query sees them.
fn times(broker: &Broker) -> Vec<i64> {
    let (labels, times): (Vec<_>, Vec<_>) = series_of_x(broker).into_iter().unzip();
    for labels in labels {
        assert_eq!((labels.value("job"), labels.value("instance")), (Some("node"), Some("a")));
    }
    times.concat()
}

/// Every host's series `x`, with its times.
pub(crate) fn series_of_x(broker: &Broker) -> Vec<(Labels, Vec<i64>)> {
    let limits = ScanLimits { series_max: 100, samples_max: 100_000 };
    let range = TimeRange { start_ms: 0, end_ms: i64::MAX };
    let matcher = LabelMatcher { name: "__name__".into(), op: MatchOp::Equal, value: "x".into() };
    let mut out = Vec::new();
    for part in broker.store().select(&[matcher], range, &limits).unwrap() {
        let mut visit = |labels: &Labels, times: &[i64], _: &[f64]| {
            out.push((labels.clone(), times.to_vec()));
            Ok(())
        };
        broker.store().scan(&part, range, &mut ScanBuffers::new(&limits), &mut visit).unwrap();
    }
    out
}

fn operate(broker_dir: &Path, method: &str, path: &str, query: &str) -> (u16, String) {
    let request = ApiRequest {
        method: method.into(),
        path: path.into(),
        query: query.into(),
        ..ApiRequest::default()
    };
    let answer = control::ask(broker_dir, request, WAIT_LIMIT).unwrap();
    (answer.status, String::from_utf8(answer.body).unwrap())
}

#[test]
fn what_is_acknowledged_is_there_once_after_a_restart() {
    let dir = dir("restart");
    let broker = start(&dir);
    let listening = broker.subscribe();
    let identity = enrol(&broker, &broker.enrolment_token(Duration::from_secs(60)).unwrap(), HOST);
    let identity = identity.unwrap();
    let base = wall_ms() - 60_000;
    let (mut agent, stored) = Peer::begin(&broker, &identity, hello(HOST, "a"));
    assert_eq!(stored, 0);
    for seq in 1..=20 {
        agent.frame(&row(HOST, seq, base + i64::try_from(seq).unwrap() * 1000));
    }
    agent.acked(20);
    let wanted: Vec<i64> = (1..=20).map(|n| base + n * 1000).collect();
    assert_eq!(times(&broker), wanted);

    let first = listening.recv_timeout(WAIT_LIMIT);
    assert!(matches!(first, Some(FeedUpdate::Host(_))), "{first:?}");
    let frames_within = |limit| {
        let updates = std::iter::from_fn({
            let listening = &listening;
            move || listening.recv_timeout(limit)
        });
        updates.filter(|update| matches!(update, FeedUpdate::Frame(_)))
    };
    assert_eq!(frames_within(WAIT_LIMIT).take(20).count(), 20);
    assert_eq!(frames_within(Duration::from_millis(200)).count(), 0);

    // The acknowledgement was lost: the agent comes back and sends half of it again.
    drop(agent);
    let (mut agent, stored) = Peer::begin(&broker, &identity, hello(HOST, "a"));
    assert_eq!(stored, 20);
    for seq in 11..=25 {
        agent.frame(&row(HOST, seq, base + i64::try_from(seq).unwrap() * 1000));
    }
    agent.acked(25);
    assert_eq!(broker.store().counts().samples, 2 * 25, "nothing is stored twice");
    broker.stop();
    drop(broker);

    let broker = start(&dir);
    let wanted: Vec<i64> = (1..=25).map(|n| base + n * 1000).collect();
    assert_eq!(times(&broker), wanted);
    let (mut agent, stored) = Peer::begin(&broker, &identity, hello(HOST, "a"));
    assert_eq!(stored, 25);
    for seq in 24..=26 {
        agent.frame(&row(HOST, seq, base + i64::try_from(seq).unwrap() * 1000));
    }
    agent.acked(26);
    let wanted: Vec<i64> = (1..=26).map(|n| base + n * 1000).collect();
    assert_eq!(times(&broker), wanted);
    let (status, hosts) = operate(&dir, "GET", "/api/strobe/v1/hosts", "");
    assert!(status == 200 && hosts.contains(r#""state":"fresh""#), "{hosts}");
    broker.stop();
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn a_token_is_good_once_and_only_for_agents_and_dashboards() {
    let dir = dir("token");
    let broker = start(&dir);
    let (status, text) = operate(&dir, "POST", "/api/strobe/v1/tokens", "lifetime_ms=60000");
    assert_eq!(status, 200, "{text}");
    let token: EnrolmentToken = text.trim().parse().unwrap();
    assert!(enrol(&broker, &token, HOST).is_ok());
    let replay = enrol(&broker, &token, HOST).unwrap_err();
    assert!(replay.contains("already used"), "{replay}");
    let guess = EnrolmentToken { secret: [7; 32], ..token };
    assert!(enrol(&broker, &guess, HOST).unwrap_err().contains("not known"));
    let (status, _) = operate(&dir, "POST", "/api/strobe/v1/tokens", "lifetime_ms=1");
    assert_eq!(status, 422);
    let (_, metrics) = operate(&dir, "GET", "/metrics", "");
    assert!(metrics.contains("strobe_broker_enrolled_total"), "{metrics}");
    broker.stop();
    std::fs::remove_dir_all(dir).unwrap();
}

/// A revoked host is closed at once and refused with the reason, also after a restart. A token lets it in
/// again.
#[test]
fn a_revoked_host_is_out_until_it_enrols_anew() {
    let dir = dir("revoked");
    let broker = start(&dir);
    let token = || broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let (first, other) = (token(), token());
    let identity = enrol(&broker, &first, HOST).unwrap();
    let (mut agent, _) = Peer::begin(&broker, &identity, hello(HOST, "a"));
    let (_, hosts) = operate(&dir, "GET", "/api/strobe/v1/hosts", "");
    assert!(hosts.contains(r#""certificate_expires_s":1"#), "{hosts}");
    assert_eq!(operate(&dir, "POST", "/api/strobe/v1/revoke", "host=nobody").0, 404);
    let (status, said) = operate(&dir, "POST", "/api/strobe/v1/revoke", &format!("host={HOST}"));
    assert!(status == 200 && said.contains("Revoked"), "{said}");
    assert_eq!(agent.message(WAIT_LIMIT), None);
    let why = agent.closed.unwrap_or_default();
    assert!(why.contains("revoked by the broker's operator"), "{why}");
    let (_, hosts) = operate(&dir, "GET", "/api/strobe/v1/hosts", "");
    assert!(hosts.contains(r#""revoked":true"#), "{hosts}");
    broker.stop();
    drop(broker);

    let broker = start(&dir);
    let dial = DialMode::With(Alpn::Agent);
    let mut agent = Peer::dial(broker.quic_addr(), Some(identity), &dial);
    agent.send(encode(&ControlMessage::Hello(hello(HOST, "a"))));
    assert_eq!(agent.message(WAIT_LIMIT), None);
    let why = agent.closed.unwrap_or_default();
    assert!(why.contains("revoked by the broker's operator"), "{why}");
    let (_, metrics) = operate(&dir, "GET", "/metrics", "");
    assert!(metrics.contains("strobe_broker_certificate_expiry_seconds 1"), "{metrics}");
    let identity = enrol(&broker, &other, HOST).unwrap();
    drop(Peer::begin(&broker, &identity, hello(HOST, "a")));
    broker.stop();
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn a_liar_is_closed_and_told_why() {
    let dir = dir("liar");
    let broker = start(&dir);
    let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let identity = enrol(&broker, &token, HOST).unwrap();
    let dial = DialMode::With(Alpn::Agent);
    let mut peer = Peer::dial(broker.quic_addr(), Some(identity), &dial);
    peer.send(encode(&ControlMessage::Hello(Hello { host: 99, ..hello(HOST, "a") })));
    assert_eq!(peer.message(WAIT_LIMIT), None);
    let why = peer.closed.unwrap_or_default();
    assert!(why.contains("certificate"), "{why}");
    assert!(times(&broker).is_empty());
    broker.stop();
    std::fs::remove_dir_all(dir).unwrap();
}

/// A stop must not depend on the path of the control socket, which is gone too.
#[test]
fn a_broker_stops_though_its_directory_is_gone() {
    let dir = dir("gone");
    let broker = start(&dir);
    // The broker may create a file meanwhile.
    assert!((0..100).any(|_| std::fs::remove_dir_all(&dir).is_ok()));
    let (done, stopped) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        broker.stop();
        done.send(()).unwrap();
    });
    stopped.recv_timeout(WAIT_LIMIT).expect("it stops");
}

/// Mixing their rows into one series would make `rate` meaningless.
#[test]
fn two_hosts_that_call_themselves_alike_stay_two() {
    let dir = dir("alike");
    let mut broker = start(&dir);
    let ids = [HostId(0xa1), HostId(0xb2)];
    let enrolled = ids.map(|id| {
        let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
        enrol(&broker, &token, id).unwrap()
    });
    let own = "web~0000000000b2";
    let mut seq = 0;
    // The second time the broker is another one, and they come the other way round.
    for order in [[0, 1], [1, 0]] {
        let mut agents = order.map(|at| {
            let agent = Peer::begin(&broker, &enrolled[at], hello(ids[at], "web")).0;
            (at, agent)
        });
        for _ in 0..2 {
            seq += 1;
            for (at, agent) in &mut agents {
                agent.frame(&row(ids[*at], seq, wall_ms()));
                agent.acked(seq);
            }
        }
        assert_eq!(instances(&broker), ["web", own]);
        let (_, hosts) = operate(&dir, "GET", "/api/strobe/v1/hosts", "");
        let hosts: serde_json::Value = serde_json::from_str(&hosts).unwrap();
        assert_eq!([&hosts[0]["instance"], &hosts[1]["instance"]], ["web", own]);
        assert_eq!(hosts[0]["events"], serde_json::json!([]));
        assert_eq!(hosts[1]["events"][0]["name"], "namesake");
        drop(agents);
        broker.stop();
        drop(broker);
        broker = start(&dir);
    }
    assert_eq!(instances(&broker), ["web", own]);
    broker.stop();
    std::fs::remove_dir_all(dir).unwrap();
}

/// A thread of the operator's socket that outlived the broker would keep the next one from opening the registry.
#[test]
fn an_open_operator_connection_does_not_keep_the_directory_locked() {
    let dir = dir("operator");
    let broker = start(&dir);
    let connect = || std::os::unix::net::UnixStream::connect(dir.join("control.sock")).unwrap();
    let idle = connect();
    let mut half_sent = connect();
    let request = encode(&ControlMessage::ApiRequest(ApiRequest::default()));
    std::io::Write::write_all(&mut half_sent, &request[..request.len() / 2]).unwrap();
    let subscription = broker.subscribe();

    // Connections are accepted in order, so those two have their threads once this is answered.
    assert_eq!(operate(&dir, "GET", "/api/strobe/v1/hosts", "").0, 200);
    broker.stop();
    drop(broker);

    start(&dir).stop();
    drop((idle, half_sent, subscription));
    std::fs::remove_dir_all(dir).unwrap();
}

/// The rows of a host whose clock is hours ahead must be corrected, not dropped.
#[test]
fn rows_of_a_host_with_a_wrong_clock_have_the_right_time() {
    for (ahead_ms, wanted) in [(10_800_000, "3 h 0 min ahead"), (-7_500_000, "2 h 5 min behind")] {
        let dir = dir(&format!("clock{ahead_ms}"));
        let broker = start(&dir);
        let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
        let identity = enrol(&broker, &token, HOST).unwrap();

        // Rows of seven seconds have waited for the connection.
        let now_ms = wall_ms();
        let (wall_ns, boottime_ns) = ((now_ms + ahead_ms) * 1_000_000, 7_000_000_000);
        let words = [
            ControlMessage::Clock { wall_ns, boottime_ns },
            ControlMessage::Hello(hello(HOST, "a")),
        ];
        let (mut agent, _) = Peer::begin_with(&broker, &identity, &words);
        let made_ms: Vec<i64> = (1..=7).map(|second| now_ms - 7000 + second * 1000).collect();
        for (seq, made_ms) in (1..).zip(&made_ms) {
            agent.frame(&row(HOST, seq, made_ms + ahead_ms));
        }
        agent.acked(7);
        let stored = times(&broker);
        let late_ms = stored[0] - made_ms[0];
        assert!(late_ms.abs() <= 1000, "{stored:?} for {made_ms:?}");
        assert_eq!(stored, made_ms.iter().map(|at_ms| at_ms + late_ms).collect::<Vec<_>>());
        let told = events(&dir);
        assert!(told.len() == 1 && told[0].contains(wanted), "{told:?}");

        // Somebody sets it right.
        agent.frame(&row(HOST, 8, now_ms + 1000));
        agent.acked(8);
        assert_eq!(times(&broker).last(), Some(&(now_ms + 1000)));
        assert_eq!(events(&dir), [""; 0]);
        broker.stop();
        std::fs::remove_dir_all(dir).unwrap();
    }
}

/// Of the first host.
fn events(dir: &Path) -> Vec<String> {
    let (_, hosts) = operate(dir, "GET", "/api/strobe/v1/hosts", "");
    let hosts: serde_json::Value = serde_json::from_str(&hosts).unwrap();
    let events = hosts[0]["events"].as_array().unwrap();
    events.iter().map(|event| event["text"].as_str().unwrap().to_owned()).collect()
}

/// Of series `x`.
fn instances(broker: &Broker) -> Vec<String> {
    let limits = ScanLimits { series_max: 100, samples_max: 100_000 };
    let range = TimeRange { start_ms: 0, end_ms: i64::MAX };
    let matcher = LabelMatcher { name: "__name__".into(), op: MatchOp::Equal, value: "x".into() };
    let parts = broker.store().select(&[matcher], range, &limits).unwrap();
    let mut names: Vec<_> =
        parts.iter().filter_map(|part| part.label(0, "instance").map(str::to_owned)).collect();
    names.sort();
    names
}
