//! A dashboard and a broker: in one process, and over QUIC with an enrolment.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;
use strobe_test_support::{TestDir, WAIT_LIMIT, wait};

use strobe_broker::Broker;
use strobe_viz::backend::{BrokerBackend, CallerHandle};
use strobe_viz::link_run::{BrokerLink, EnrolmentState, LinkSettings};
use strobe_viz::remote::RemoteBroker;
use strobe_viz::{VizConfig, VizServer};
use strobe_wire::message::{ApiRequest, ApiResponse};
use strobe_wire::pki::{CertificateRole, TlsIdentity};
use strobe_wire::settings::Settings;

fn broker(folder: &TestDir, more: &[&str]) -> Broker {
    let dir = folder.join("broker").display().to_string();
    let args = [&["--dir", &dir, "--broker-listen", "127.0.0.1:0"], more].concat();
    let args: Vec<String> = args.into_iter().map(str::to_owned).collect();
    let settings =
        Settings::from_sources(strobe_broker::config::KEYS, None, &|_| None, &args).unwrap();
    Broker::start(strobe_broker::config::parse(&settings, None, false).unwrap()).unwrap()
}

fn viz(folder: &TestDir, backend: BrokerBackend) -> VizServer {
    let config = VizConfig::plain("127.0.0.1:0".parse().unwrap(), folder.join("viz"));
    VizServer::start(config, strobe_viz::AccessConfig::default(), backend).unwrap()
}

fn get(addr: SocketAddr, path: &str) -> String {
    let mut stream = TcpStream::connect(addr).unwrap();
    stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {addr}\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn a_broker_in_the_same_process_answers() {
    let folder = TestDir::new("local");
    let broker = broker(&folder, &[]);
    let viz = viz(&folder, BrokerBackend::Local(broker.clone()));
    let hosts = get(viz.addr(), "/api/strobe/v1/hosts");
    assert!(hosts.starts_with("HTTP/1.1 200 OK\r\n") && hosts.ends_with("[]"), "{hosts}");
    assert!(get(viz.addr(), "/-/ready").starts_with("HTTP/1.1 200 "));
    viz.stop();
    broker.stop();
}

#[test]
fn a_dashboard_enrols_asks_over_quic_and_says_when_the_broker_is_gone() {
    let folder = TestDir::new("remote");
    let broker = broker(&folder, &[]);
    let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let dir = folder.join("link");
    std::fs::create_dir_all(&dir).unwrap();
    let address = broker.quic_addr().to_string();
    let settings = LinkSettings { broker: address, token: Some(token), dir };
    let (link, remote) = BrokerLink::start(settings.clone()).unwrap();
    let viz = viz(&folder, BrokerBackend::Remote(remote));
    let ready = (0..2000).any(|_| get(viz.addr(), "/-/ready").starts_with("HTTP/1.1 200 "));
    assert!(ready, "it enrols and connects");
    let hosts = get(viz.addr(), "/api/strobe/v1/hosts");
    assert!(hosts.starts_with("HTTP/1.1 200 OK\r\n") && hosts.ends_with("[]"), "{hosts}");
    broker.stop();
    let gone = (0..20_000).any(|_| get(viz.addr(), "/-/ready").starts_with("HTTP/1.1 503 "));
    assert!(gone, "it sees the end");
    assert!(get(viz.addr(), "/api/strobe/v1/hosts").starts_with("HTTP/1.1 503 "));
    viz.stop();
    drop(link);
    // The identity is kept: no token is needed again.
    drop(BrokerLink::start(LinkSettings { token: None, ..settings }).unwrap());
}

#[test]
fn a_dashboard_is_not_ready_if_its_broker_stops_or_does_not_answer() {
    let folder = TestDir::new("unanswered");
    let (remote, link) = strobe_viz::remote::pair();
    link.connected(true);
    let viz = viz(&folder, BrokerBackend::Remote(remote));
    let address = viz.addr();

    let (text, json) = ("text/plain; charset=utf-8", "application/json");
    for (status, content_type, expected) in
        [(502, json, 503), (504, json, 503), (503, text, 503), (503, json, 200)]
    {
        let client = std::thread::spawn(move || get(address, "/-/ready"));
        while !client.is_finished() {
            if let Some(call) = link.call() {
                call.answer(ApiResponse {
                    status,
                    content_type: content_type.to_owned(),
                    body: Vec::new(),
                });
            }
            std::thread::yield_now();
        }
        let response = client.join().unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {expected} ")), "{status}: {response}");
    }
    drop(link);
    viz.stop();
}

/// The refusal must be reported, and not retried for ever.
#[test]
fn a_token_of_another_broker_is_no_secret_and_no_loop() {
    let folder = TestDir::new("foreign");
    let broker = broker(&folder, &[]);
    let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let foreign = strobe_wire::pki::EnrolmentToken { fingerprint: [7; 32], ..token };
    let dir = folder.join("link");
    std::fs::create_dir_all(&dir).unwrap();
    let address = broker.quic_addr().to_string();
    let settings = LinkSettings { broker: address, token: Some(foreign), dir };
    let (link, remote) = BrokerLink::start(settings).unwrap();
    assert_eq!(link.enrolment(WAIT_LIMIT), EnrolmentState::Refused);
    let viz = viz(&folder, BrokerBackend::Remote(remote));
    let ready = get(viz.addr(), "/-/ready");
    assert!(ready.contains("the token was not issued by the broker at this address"), "{ready}");
    viz.stop();
    drop(link);
    broker.stop();
}

/// What `/metrics` of the broker says.
fn metric(broker: &Broker, name: &str) -> u64 {
    let request = ApiRequest { path: "/metrics".to_owned(), ..ApiRequest::default() };
    let text = String::from_utf8(broker.api(request).body).unwrap();
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("{name} in {text}")).parse().unwrap()
}

#[test]
fn certificates_of_both_sides_change_every_second_and_no_call_is_lost() {
    let folder = TestDir::new("renew");
    let broker = broker(&folder, &["--certificate-life", "3s"]);
    let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let dir = folder.join("link");
    std::fs::create_dir_all(&dir).unwrap();
    let address = broker.quic_addr().to_string();
    let settings = LinkSettings { broker: address, token: Some(token), dir: dir.clone() };
    let (link, remote) = BrokerLink::start(settings).unwrap();
    wait("it enrols and connects", || remote.is_connected());
    let first = TlsIdentity::load(&dir, CertificateRole::Viz).unwrap().unwrap();
    let ask = || ApiRequest { path: "/api/strobe/v1/hosts".to_owned(), ..ApiRequest::default() };
    let mut calls = 0;
    while metric(&broker, "strobe_broker_certificates_renewed_total") < 4 {
        calls += 1;
        assert!(calls < 10_000, "renewals go on");
        let answer = remote.api(ask(), &CallerHandle::default());
        assert_eq!(answer.status, 200, "call {calls}: {}", String::from_utf8_lossy(&answer.body));
        pause(5);
    }
    assert_eq!(metric(&broker, "strobe_broker_certificates_expired_total"), 0);
    wait("the connection before is left", || metric(&broker, "strobe_broker_subscribers") == 1);
    assert_ne!(
        TlsIdentity::load(&dir, CertificateRole::Viz).unwrap().unwrap(),
        first,
        "the newest is kept"
    );
    drop(link);
    broker.stop();
}

#[test]
fn the_broker_stops_working_for_a_caller_that_hung_up() {
    let folder = TestDir::new("hang-up");
    let broker = broker(&folder, &[]);
    let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let dir = folder.join("link");
    std::fs::create_dir_all(&dir).unwrap();
    let address = broker.quic_addr().to_string();
    let settings = LinkSettings { broker: address, token: Some(token), dir };
    let (link, remote) = BrokerLink::start(settings).unwrap();
    wait("it enrols and connects", || remote.is_connected());
    let caller = CallerHandle::default();
    let call = std::thread::spawn({
        let caller = caller.clone();
        // Each step reads its whole window: a billion samples, which take seconds on an empty store.
        let query = "query=deriv(vector(1)[25h:1s])&start=1&end=11000&step=1";
        let path = "/api/v1/query_range".to_owned();
        let request = ApiRequest { path, query: query.to_owned(), ..ApiRequest::default() };
        let request = ApiRequest { method: "GET".to_owned(), ..request };
        move || remote.api(request, &caller)
    });
    pause(200);
    assert!(!call.is_finished(), "the query is a long one");
    caller.leave();
    assert_eq!(call.join().unwrap().status, 503);
    wait("the broker notices", || metric(&broker, "strobe_broker_queries_abandoned_total") == 1);
    drop(link);
    broker.stop();
}

/// The broker may read the end of a request of several datagrams twice, and must not take that for the caller hanging up.
#[test]
fn a_request_of_any_length_is_answered_over_quic() {
    let folder = TestDir::new("long");
    let broker = broker(&folder, &[]);
    let (link, remote) = linked(&folder, &broker);
    for length in [1, 1_000, 1_300, 2_500, 20_000, 60_000] {
        let request = ApiRequest {
            method: "POST".to_owned(),
            path: "/api/v1/query".to_owned(),
            content_type: "application/x-www-form-urlencoded".to_owned(),
            body: format!("query=1{}", "+".repeat(length)).into_bytes(),
            ..ApiRequest::default()
        };
        let answer = remote.api(request, &CallerHandle::default());
        let said = String::from_utf8_lossy(&answer.body);
        assert!(answer.status == 200 && said.contains(r#""success""#), "{length}: {said}");
    }
    drop(link);
    broker.stop();
}

/// The broker allows 128 streams, so each must be freed when its caller hangs up.
#[test]
fn callers_who_hang_up_leave_room_for_others() {
    let folder = TestDir::new("left");
    let broker = broker(&folder, &[]);
    let (link, remote) = linked(&folder, &broker);
    let hosts = || ApiRequest { path: "/api/strobe/v1/hosts".to_owned(), ..ApiRequest::default() };
    let gone = CallerHandle::default();
    gone.leave();
    for _ in 0..300 {
        assert_eq!(remote.api(hosts(), &gone).status, 503);
    }
    wait("there is room", || remote.api(hosts(), &CallerHandle::default()).status == 200);
    drop(link);
    broker.stop();
}

/// A dashboard's link to this broker, once it is up.
fn linked(folder: &TestDir, broker: &Broker) -> (BrokerLink, RemoteBroker) {
    let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
    let dir = folder.join("link");
    std::fs::create_dir_all(&dir).unwrap();
    let settings = LinkSettings { broker: broker.quic_addr().to_string(), token: Some(token), dir };
    let (link, remote) = BrokerLink::start(settings).unwrap();
    wait("it enrols and connects", || remote.is_connected());
    (link, remote)
}

#[expect(clippy::disallowed_methods, reason = "certificates end on the real clock")]
fn pause(ms: u64) {
    std::thread::sleep(Duration::from_millis(ms));
}
