//! The whole front door over real loopback sockets, with the other end of the backend's queues
//! played by the test.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use strobe_test_support::TestDir;

use strobe_viz::backend::{BrokerBackend, FeedUpdate};
use strobe_viz::remote::unavailable;
use strobe_viz::remote::{BrokerCall, RemoteEnd, pair};
use strobe_viz::{VizConfig, VizServer};
use strobe_wire::message::{ApiResponse, Hello, HostInfo};
use tungstenite::Message;
use tungstenite::client::IntoClientRequest as _;

struct Door {
    viz: Option<VizServer>,
    end: Option<std::thread::JoinHandle<RemoteEnd>>,
    stop: Arc<AtomicBool>,
    dir: TestDir,
}

impl Door {
    /// A viz whose broker answers every request with its method, path, query and body's length.
    fn open(change: impl FnOnce(&mut VizConfig)) -> Self {
        let (remote, end) = pair();
        end.connected(true);
        let dir = TestDir::new("door").absent();
        let mut config = VizConfig::plain("127.0.0.1:0".parse().unwrap(), dir.clone());
        change(&mut config);
        let viz = VizServer::start(
            config,
            strobe_viz::AccessConfig::default(),
            BrokerBackend::Remote(remote),
        )
        .unwrap();
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let end = std::thread::spawn(move || {
            let mut told = false;
            let mut slow = Vec::new();
            while !stopped.load(Ordering::Relaxed) {
                while let Some(call) = end.call() {
                    let r = &call.request;
                    if r.path.ends_with("/slow") {
                        slow.push(call);
                        continue;
                    }
                    let body = format!("{} {} {} {}", r.method, r.path, r.query, r.body.len());
                    let origin = call.origin();
                    let body = if r.path.ends_with("/who") || r.path.ends_with("/history") {
                        format!("<{}|{}|{}>", origin.address, origin.authorization, origin.cookie)
                    } else if r.path.ends_with("/debug") {
                        format!("{call:?}")
                    } else {
                        body
                    };
                    let body = if r.path.ends_with("/large") {
                        vec![b'x'; 8 << 20]
                    } else {
                        body.into_bytes()
                    };
                    let content_type = "text/plain".to_owned();
                    call.answer(ApiResponse { status: 200, content_type, body });
                }
                // Answered when nobody waits any more.
                let over = slow.extract_if(.., |call: &mut BrokerCall| call.is_over());
                over.for_each(|call| call.answer(unavailable(503, "canceled")));
                if !told {
                    let hello = Hello { host: 7, instance: "web-1".into(), ..Hello::default() };
                    end.update(FeedUpdate::Host(HostInfo { hello, ..HostInfo::default() }));
                    told = true;
                }
                std::thread::park_timeout(Duration::from_millis(1));
            }
            end
        });
        Self { viz: Some(viz), end: Some(end), stop, dir }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.viz.as_ref().unwrap().addr()).unwrap();
        stream.set_read_timeout(Some(strobe_test_support::WAIT_LIMIT)).unwrap();
        stream
    }

    /// Everything that comes for `bytes` until the server closes.
    fn ask(&self, bytes: &[u8]) -> String {
        let mut stream = self.connect();
        let mut answer = Vec::new();
        // One that is refused at once is reset, for nobody read what it had to say.
        let said = stream.write_all(bytes).and_then(|()| stream.shutdown(Shutdown::Write));
        drop(said.and_then(|()| stream.read_to_end(&mut answer)));
        String::from_utf8(answer).unwrap()
    }

    fn get(&self, target: &str) -> String {
        self.ask(
            format!("GET {target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                .as_bytes(),
        )
    }
}

impl Drop for Door {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        drop(self.end.take().unwrap().join());
        drop(self.viz.take());
        assert_eq!(std::fs::read_dir(&self.dir).unwrap().count(), 0, "the socket is cleaned up");
    }
}

#[test]
fn pages_and_api_are_answered_with_the_policy() {
    let door = Door::open(|_| {});
    let page = door.get("/");
    assert!(page.starts_with("HTTP/1.1 200 OK\r\n"), "{page}");
    assert!(page.contains("Content-Security-Policy: default-src 'none'; script-src 'self'"));
    assert!(page.contains("X-Content-Type-Options: nosniff") && page.contains("<!doctype html>"));
    let etag = page.lines().find_map(|line| line.strip_prefix("ETag: ")).unwrap();
    let again = door.ask(
        format!("GET / HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: {etag}\r\n\r\n").as_bytes(),
    );
    assert!(again.starts_with("HTTP/1.1 304 Not Modified\r\n"), "{again}");
    assert!(door.get("/nothing.js").starts_with("HTTP/1.1 404 "));
    assert!(door.get("/-/healthy").ends_with("Strobe viz is healthy.\n"));
    assert!(door.get("/-/ready").starts_with("HTTP/1.1 200 "));
    assert!(door.get("/metrics").contains("\nstrobe_viz_requests_total "));
    assert!(door.get("/api/v1/labels?limit=1").ends_with("\r\n\r\nGET /api/v1/labels limit=1 0"));
    let query = door.get("/api/v1/query?query=up");
    assert!(query.ends_with("\r\n\r\nGET /api/v1/query query=up&strobe_packed=1 0"), "{query}");
    let post = "POST /api/v1/write HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nhello";
    assert!(door.ask(post.as_bytes()).ends_with("POST /api/v1/write  5"));
    let head = door.ask(b"HEAD /-/healthy HTTP/1.1\r\nHost: localhost\r\n\r\n");
    assert!(head.contains("Content-Length: 23\r\n") && head.ends_with("\r\n\r\n"), "{head}");
}

#[test]
fn a_connection_is_kept_and_pipelined_requests_are_answered_in_order() {
    let door = Door::open(|_| {});
    let mut bytes = Vec::new();
    for index in 0..100 {
        write!(bytes, "GET /api/{index} HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    }
    let answers = door.ask(&bytes);
    let mut rest = answers.as_str();
    for index in 0..100 {
        let at = rest.find(&format!("GET /api/{index}  0")).unwrap_or_else(|| panic!("{index}"));
        rest = rest.split_at(at).1;
    }
    assert_eq!(answers.matches("HTTP/1.1 200 OK").count(), 100);
}

#[test]
fn large_bodies_go_both_ways_and_huge_ones_are_refused() {
    let door = Door::open(|_| {});
    let mut bytes =
        b"POST /api/w HTTP/1.1\r\nHost: localhost\r\nContent-Length: 16777216\r\n\r\n".to_vec();
    bytes.resize(bytes.len() + (16 << 20), b'x');
    assert!(door.ask(&bytes).ends_with("POST /api/w  16777216"));
    assert!(8 << 20 < door.get("/api/large").len());
    let huge = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 18446744073709551615\r\n\r\n";
    assert!(door.ask(huge.as_bytes()).starts_with("HTTP/1.1 413 "));
    assert!(door.get("/-/healthy").starts_with("HTTP/1.1 200 "), "it lives on");
}

#[test]
fn put_and_delete_reach_the_api_unless_another_site_sends_them() {
    let door = Door::open(|_| {});
    for method in ["PUT", "DELETE"] {
        let request = |path: &str, header: &str| {
            format!(
                "{method} {path} HTTP/1.1\r\nHost: localhost\r\n{header}\r\nContent-Length: 2\r\n\r\nhi"
            )
        };
        let ask = |path, header| door.ask(request(path, header).as_bytes());

        // The next request on the connection has its own method again.
        let post = "POST /api/b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";
        let both = door.ask((request("/api/a", "Accept: */*") + post).as_bytes());
        assert!(both.contains(&format!("{method} /api/a  2")), "{both}");
        assert!(both.ends_with("POST /api/b  0"), "{both}");

        assert!(ask("/", "Accept: */*").starts_with("HTTP/1.1 405 "));
        for foreign in ["Origin: http://other.example", "Sec-Fetch-Site: cross-site"] {
            assert!(ask("/api/a", foreign).starts_with("HTTP/1.1 403 "), "{method} {foreign}");
        }
    }
}

#[test]
fn foreign_hosts_and_origins_are_refused() {
    let door = Door::open(|_| {});
    let host = door.ask(b"GET / HTTP/1.1\r\nHost: evil.example\r\n\r\n");
    assert!(host.starts_with("HTTP/1.1 421 "), "{host}");
    let origin = "GET /live HTTP/1.1\r\nHost: localhost\r\nOrigin: http://evil.example\r\n\
        Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n\
        Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    assert!(door.ask(origin.as_bytes()).starts_with("HTTP/1.1 403 "));
}

#[test]
fn connections_over_the_limit_get_503_and_the_rest_go_on() {
    let door = Door::open(|config| config.connections_max = 3);
    let kept: Vec<TcpStream> = (0..3)
        .map(|_| {
            let mut stream = door.connect();
            stream.write_all(b"GET /-/healthy HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
            let mut byte = [0];
            stream.read_exact(&mut byte).unwrap();
            stream
        })
        .collect();
    let mut answer = String::new();
    door.connect().read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 503 ") && answer.contains("viz.connections_max"));
    drop(kept);
    // The places are free again once the loop has seen the ends.
    let free = (0..200).any(|_| door.get("/-/healthy").starts_with("HTTP/1.1 200 "));
    assert!(free);
}

/// tiny_http's pool of threads can leave a connection in its queue when several come at once. Such a
/// worker would never answer.
#[test]
fn every_worker_answers_from_the_start() {
    for _ in 0..4 {
        let door = Door::open(|config| config.workers = 32);
        let mut streams = (0..64).map(|_| door.connect()).collect::<Vec<_>>();
        for stream in &mut streams {
            stream
                .write_all(
                    b"GET /api/v1/x HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
                )
                .unwrap();
        }
        for mut stream in streams {
            let mut answer = String::new();
            stream.read_to_string(&mut answer).unwrap();
            assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        }
    }
}

#[test]
fn a_slow_head_gets_408() {
    let door = Door::open(|config| config.front.head_timeout_ms = 300);
    let mut stream = door.connect();
    stream.write_all(b"GET / HTTP/1.1\r\nX: ").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 408 "), "{answer}");
}

#[test]
fn the_live_stream_shows_the_fleet_and_survives_bad_frames() {
    let door = Door::open(|_| {});
    let addr = door.viz.as_ref().unwrap().addr();
    let (mut socket, _) = tungstenite::client(format!("ws://{addr}/live"), door.connect()).unwrap();
    socket.send(Message::text("{\"watch\":{\"fleet\":true}}")).unwrap();
    let mut seen = String::new();
    while !seen.contains("web-1") {
        seen = socket.read().unwrap().into_text().unwrap().to_string();
    }
    assert!(seen.starts_with("{\"type\":\"fleet"), "{seen}");
    socket.send(Message::text("nonsense")).unwrap();
    while !seen.contains("\"type\":\"error\"") {
        seen = socket.read().unwrap().into_text().unwrap().to_string();
    }
    socket.get_mut().write_all(b"\xff\xff\xff\xff not a frame").unwrap();
    while socket.read().is_ok() {}
    drop(socket);
    let gone = (0..500).any(|_| door.get("/metrics").contains("strobe_viz_web_sockets 0\n"));
    assert!(gone, "the place is free again");
}

/// A tab that is closed while its query runs: the broker is told, and the worker is free again.
#[test]
fn a_client_that_hangs_up_ends_its_query() {
    let door = Door::open(|config| config.workers = 1);
    let mut stream = door.connect();
    stream.write_all(b"GET /api/v1/query/slow HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    drop(stream);

    // The one worker may take this request before the slow one, or refuse it meanwhile. Unlike `ask`, it keeps its
    // sending half open, or it might count as abandoned too.
    let metrics = || {
        let mut stream = door.connect();
        let request = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
        stream.write_all(request).and_then(|()| std::io::read_to_string(stream)).unwrap_or_default()
    };
    let is_counted = |_| metrics().contains("strobe_viz_requests_abandoned_total 1\n");
    assert!((0..1000).any(is_counted), "{}", metrics());
}

#[test]
fn the_broker_is_told_who_makes_each_request() {
    let door = Door::open(|_| {});
    let table = [
        (
            "Authorization: Bearer secret\r\nCookie: a=1\r\ncookie: b=2\r\n",
            "Bearer secret|a=1; b=2",
        ),
        // A proxy sends the requests of many people on one connection: nothing may carry over.
        ("", "|"),
        ("Authorization: one\r\nAuthorization: two\r\n", "|"),
        ("X-Forwarded-For: 192.0.2.1\r\nForwarded: for=192.0.2.1\r\nX-Strobe-Lane: 1\r\n", "|"),
    ];
    let mut stream = door.connect();
    for (headers, _) in table {
        write!(stream, "GET /api/new/who HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n").unwrap();
    }
    write!(stream, "GET /api/debug HTTP/1.0\r\n{}\r\n", table[0].0).unwrap();

    let address = stream.local_addr().unwrap().to_string();
    let answers = std::io::read_to_string(stream).unwrap();
    let mut answers = answers.split("HTTP/1.1 200 OK").skip(1);
    for (_, credentials) in table {
        let answer = answers.next().unwrap();
        assert!(answer.ends_with(&format!("<{address}|{credentials}>")), "{answer}");
    }
    let debug = answers.next().unwrap();
    assert!(
        debug.contains(&address) && !debug.contains("secret") && !debug.contains("a=1"),
        "{debug}"
    );
}

#[test]
fn history_is_requested_with_the_credentials_of_the_handshake() {
    let door = Door::open(|_| {});
    let stream = door.connect();
    let address = stream.local_addr().unwrap();
    let mut handshake = "ws://localhost/live".into_client_request().unwrap();
    handshake.headers_mut().insert("Authorization", "Basic eDp5".parse().unwrap());
    handshake.headers_mut().insert("Cookie", "session=7".parse().unwrap());
    let (mut socket, _) = tungstenite::client(handshake, stream).unwrap();

    for _ in 0..2 {
        socket.send(Message::text(r#"{"watch":{"fleet":true,"history":{}}}"#)).unwrap();
        let mut texts = (0..20).map(|_| socket.read().unwrap().into_text().unwrap());
        let snapshot = texts.find(|text| text.contains("snapshot")).unwrap();
        assert!(snapshot.contains(&format!("<{address}|Basic eDp5|session=7>")), "{snapshot}");
    }
}

/// All requests share one connection to tiny_http, which reads past a large body only when a worker has.
#[test]
fn a_slow_request_or_an_unused_body_holds_up_nobody() {
    let door = Door::open(|config| config.workers = 2);
    let post = |path: &str| {
        format!("POST {path} HTTP/1.0\r\nContent-Length: 5000\r\n\r\n{}", "x".repeat(5000))
    };
    let mut slow = door.connect();
    slow.write_all(post("/api/slow").as_bytes()).unwrap();

    for _ in 0..10 {
        assert!(door.ask(post("/-/healthy").as_bytes()).starts_with("HTTP/1.1 405 "));
    }
}

#[test]
fn over_the_memory_budget_responses_wait_until_clients_have_read() {
    let door = Door::open(|config| config.memory_bytes_max = 64 << 10);
    let mut greedy = door.connect();
    greedy.write_all(&b"GET /api/large HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(8)).unwrap();
    greedy.read_exact(&mut [0]).unwrap();

    // Others are served only until the kernel's buffers for the greedy client are full.
    let held = (0..1000).find_map(|_| {
        let mut other = door.connect();
        other.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
        other.write_all(b"GET /-/healthy HTTP/1.0\r\n\r\n").unwrap();
        other.peek(&mut [0]).is_err().then_some(other)
    });
    let held = held.expect("the budget holds a response back");

    drop(greedy);
    held.set_read_timeout(Some(strobe_test_support::WAIT_LIMIT)).unwrap();
    assert!(std::io::read_to_string(held).unwrap().starts_with("HTTP/1.1 200 "));
}
