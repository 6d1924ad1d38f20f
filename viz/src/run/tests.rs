//! The bounds on bodies and strangers, over loopback. The test plays the broker, so it can keep requests waiting.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::atomic::AtomicU64;
use strobe_broker::dashboard::GRANT_PATH;
use strobe_test_support::TestDir;
use strobe_wire::message::ApiResponse;

use super::*;
use crate::remote::{BrokerCall, RemoteEnd, pair, unavailable};

struct TestViz {
    /// The calls for other things than grants. They are dropped first, which frees the workers.
    held: Vec<BrokerCall>,
    end: RemoteEnd,
    server: VizServer,
    _dir: TestDir,
}

impl TestViz {
    fn start(name: &str, asks_sign_in: bool, change: impl FnOnce(&mut VizConfig)) -> Self {
        let (remote, end) = pair();
        end.connected(true);
        let dir = TestDir::new(name).absent();
        let mut config = VizConfig::plain("127.0.0.1:0".parse().unwrap(), dir.clone());
        config.front.head_timeout_ms = 600_000;
        change(&mut config);

        let trusted_proxies = "127.0.0.1".parse().unwrap();
        let access = AccessConfig { asks_sign_in, trusted_proxies, ..AccessConfig::default() };
        let server = VizServer::start(config, access, BrokerBackend::Remote(remote)).unwrap();
        Self { held: Vec::new(), end, server, _dir: dir }
    }

    fn send(&self, text: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.server.addr()).unwrap();
        stream.write_all(text.as_bytes()).unwrap();
        stream.set_nonblocking(true).unwrap();
        stream
    }

    fn count(&self, counter: fn(&VizCounters) -> &AtomicU64) -> u64 {
        counter(&self.server.router.counters).load(Ordering::Relaxed)
    }

    /// Answers grants until the condition holds.
    #[track_caller]
    fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        let began = clock();
        while !holds(self) {
            assert!(began.elapsed() < strobe_test_support::WAIT_LIMIT, "waited in vain");
            match self.end.call() {
                None => std::thread::park_timeout(Duration::from_millis(2)),
                Some(call) if call.request.path != GRANT_PATH => self.held.push(call),
                Some(call) if call.origin().authorization == "good" => call.answer(granted()),
                Some(call) => call.answer(unavailable(401, "sign in")),
            }
        }
    }

    #[track_caller]
    fn status(&mut self, stream: &TcpStream) -> u16 {
        self.until(|_| stream.peek(&mut [0]).is_ok());
        let line = BufReader::new(stream).lines().next().unwrap().unwrap();
        line.split(' ').nth(1).unwrap().parse().unwrap()
    }
}

fn granted() -> ApiResponse {
    ApiResponse { status: 200, content_type: String::new(), body: br#"{"only":null}"#.into() }
}

fn post(path: &str, header: &str, body_bytes: usize) -> String {
    format!(
        "POST {path} HTTP/1.1\r\nHost: localhost\r\n{header}\r\nContent-Length: {body_bytes}\r\n\r\n"
    )
}

const MEMBER: &str = "Authorization: good";
const STRANGER: &str = "Authorization: bad";

/// Otherwise every connection could hold a body behind busy workers: 8 GiB in all.
#[test]
fn whole_bodies_count_against_the_memory_until_they_are_answered() {
    let mut viz = TestViz::start("bodies", false, |config| {
        (config.workers, config.memory_bytes_max) = (1, 3000);
    });
    let write = post("/api/v1/write", MEMBER, 1000) + &"x".repeat(1000);
    let accepted = [viz.send(&write), viz.send(&write), viz.send(&write)];
    viz.until(|viz| viz.count(|all| &all.requests) == 3);
    let waiting = post("/api/v1/write", "Expect: 100-continue", 1000);
    assert_eq!(viz.status(&viz.send(&waiting)), 503);

    // The budget is used up to the last byte, and that must not stop the responses that free it.
    for _ in &accepted {
        viz.until(|viz| !viz.held.is_empty());
        viz.held.remove(0).answer(granted());
    }
    assert_eq!(accepted.map(|stream| viz.status(&stream)), [200; 3]);
    assert_eq!(viz.status(&viz.send(&waiting)), 100);
}

#[test]
fn a_large_body_is_read_only_from_a_member() {
    let mut viz = TestViz::start("large", true, |_| {});
    let write = |who| post("/api/v1/write", &format!("{who}\r\nExpect: 100-continue"), 1 << 20);
    for (who, status) in [(MEMBER, 100), (STRANGER, 401), ("Accept: */*", 401)] {
        assert_eq!(viz.status(&viz.send(&write(who))), status, "{who}");
    }

    viz.end.connected(false);
    assert_eq!(viz.status(&viz.send(&write("Authorization: new"))), 503, "a sender must retry");
}

#[test]
fn strangers_and_sign_ins_leave_the_members_their_workers() {
    let mut viz = TestViz::start("pools", true, |config| config.workers = 1);
    let sign_in = "/api/strobe/v1/sign-in";
    let paths = [sign_in, "/api/v1/query"].repeat(10);
    let _flood: Vec<_> = paths.iter().map(|path| viz.send(&post(path, STRANGER, 0))).collect();
    viz.until(|viz| viz.count(|all| &all.requests) == 20 && viz.held.len() == 6);
    assert_eq!(viz.status(&viz.send(&post("/-/healthy", MEMBER, 0))), 200);

    // Somebody from another address gets the next free worker, ahead of the flood.
    let _other = viz.send(&post(sign_in, "X-Forwarded-For: 192.0.2.9", 0));
    viz.until(|viz| viz.count(|all| &all.requests) == 22);
    let first = viz.held.iter().position(|call| call.request.path == sign_in).unwrap();
    viz.held.remove(first).answer(granted());
    viz.until(|viz| viz.held.len() == 6);
    assert_eq!(viz.held[5].origin().address, "192.0.2.9:0");
}

#[test]
fn strangers_give_way_when_connections_run_out() {
    let mut viz = TestViz::start("connections", true, |config| config.connections_max = 4);
    let member = viz.send(&post("/api/v1/query", MEMBER, 0));
    let newcomer = viz.send(&post("/api/strobe/v1/sign-in", "X-Forwarded-For: 192.0.2.9", 0));
    viz.until(|viz| viz.held.len() == 2);

    let _idle: Vec<_> = (0..20).map(|_| viz.send("")).collect();
    viz.until(|viz| viz.count(|all| &all.accepted) == 22);
    assert_eq!(viz.status(&viz.send(&post("/-/healthy", MEMBER, 0))), 200);
    assert_eq!(viz.count(|all| &all.strangers_closed), 19);

    viz.held.drain(..).for_each(|call| call.answer(granted()));
    assert_eq!([viz.status(&member), viz.status(&newcomer)], [200; 2]);
}

#[test]
fn a_stranger_who_does_not_read_stops_no_response() {
    let mut viz = TestViz::start("unread", true, |config| config.memory_bytes_max = 1 << 20);
    let _stranger = viz.send(&post("/api/large", STRANGER, 0));
    viz.until(|viz| !viz.held.is_empty());
    viz.held.remove(0).answer(ApiResponse { body: vec![0; 64 << 20], ..granted() });

    viz.until(|viz| viz.count(|all| &all.strangers_closed) == 1);
    assert_eq!(viz.status(&viz.send(&post("/-/healthy", MEMBER, 0))), 200);
}
