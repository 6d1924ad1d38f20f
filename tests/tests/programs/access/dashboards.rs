//! What the HTTP server enforces itself: the rights of open streams, and whom it and its broker believe.

use crate::access::client::{ClientStream, HttpClient, repeat};
use crate::access::support::{StrobeSetup, TestStrobe};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};

/// A WebSocket that watches nothing, so that all its frames are short.
struct IdleStream(BufReader<Box<dyn ClientStream>>);

impl IdleStream {
    /// Returns the status if the handshake is refused.
    fn open(client: &HttpClient) -> Result<Self, u16> {
        let headers: String = client.headers.iter().map(|line| format!("{line}\r\n")).collect();
        let head = format!(
            "GET /live HTTP/1.1\r\nHost: {}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n{headers}\r\n",
            client.address
        );
        let mut stream = BufReader::new(client.connect().expect("it listens"));
        stream.get_mut().write_all(head.as_bytes()).expect("it reads");

        let lines = (&mut stream).lines().map_while(Result::ok);
        let answer: String = lines.take_while(|line| !line.is_empty()).collect();
        match answer.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0) {
            101 => Ok(Self(stream)),
            status => Err(status),
        }
    }

    /// Waits for the close frame, and returns its code.
    fn close_code(mut self) -> u16 {
        let begun = crate::support::now();
        let mut read = |count: u16| {
            let mut bytes = vec![0; count.into()];
            self.0.read_exact(&mut bytes).expect("a whole frame");
            bytes
        };
        let number = |bytes: &[u8]| u16::from_be_bytes([bytes[0], bytes[1]]);

        while begun.elapsed() < strobe_tests::WAIT_LIMIT {
            let head = read(2);
            let length = if head[1] == 126 { number(&read(2)) } else { head[1].into() };
            let payload = read(length);
            if head[0] == 0x88 {
                return number(&payload);
            }
        }
        panic!("the stream stays open");
    }
}

fn check_streams(strobe: &TestStrobe) {
    let writer = strobe.with_key(&strobe.create_key("writer", "writer", ""));
    let reader = strobe.with_key(&strobe.create_key("reader", "viewer", ""));
    strobe.add_user("person", "viewer", "");
    let person = strobe.sign_in("person");

    let other_port = person.with_header("Origin", "https://127.0.0.1:1");
    for (client, status) in [(&strobe.http, 401), (&writer, 403), (&other_port, 403)] {
        assert_eq!(IdleStream::open(client).err(), Some(status));
        assert_eq!(client.get("/metrics").status, status);
    }

    for (client, route, name) in
        [(reader, "keys/revoke", "reader"), (person, "users/remove", "person")]
    {
        let stream =
            IdleStream::open(&client.with_header("Origin", &client.url())).expect("let in");
        strobe.owner("POST", route, &[("name", name)]).json();
        assert_eq!(stream.close_code(), 4401);
        assert_eq!(IdleStream::open(&client).err(), Some(401));
    }
}

#[test]
fn a_stream_ends_with_its_credentials() {
    check_streams(&TestStrobe::start("streams", &[]));
}

#[test]
fn a_separate_dashboard_has_https_and_lets_nobody_in_without_its_broker() {
    let setup = StrobeSetup { viz_args: Some(&["--https", "always"]), ..StrobeSetup::default() };
    let mut strobe = TestStrobe::start_with("apart", &setup);
    assert!(strobe.wait_for_line("strobe user link ").starts_with("https://"));
    check_streams(&strobe);

    // What the broker tells a dashboard is not for its clients, however they spell the path.
    let client = strobe.with_key(&strobe.create_key("all", "administrator", ""));
    for path in ["/dashboard/setup", "/api/../dashboard/setup"] {
        assert_eq!(client.get(path).status, 404);
    }

    let stream = IdleStream::open(&client).unwrap();
    assert!(strobe.broker.terminate());
    assert_eq!(stream.close_code(), 1013);
    assert_eq!(IdleStream::open(&client).err(), Some(503));
    assert_eq!(client.get("/metrics").status, 503);
}

#[test]
fn only_a_trusted_proxy_signs_people_in() {
    for (proxies, status) in [(HERE, 200), (ELSEWHERE, 401)] {
        let args = ["--trusted-proxies", proxies, "--proxy-user-header", "X-User"];
        let setup = StrobeSetup { viz_args: Some(&args), ..StrobeSetup::default() };
        let strobe = TestStrobe::start_with("proxies", &setup);
        strobe.add_user("person", "viewer", "");
        assert_eq!(
            strobe.http.with_header("X-User", "person").get("/api/v1/labels").status,
            status
        );
    }
}

#[test]
fn an_untrusted_dashboard_gets_neither_a_certificate_nor_the_first_link() {
    let setup = StrobeSetup {
        args: &["--trusted-dashboards", ELSEWHERE],
        viz_args: Some(&["--https", "always"]),
        ..StrobeSetup::default()
    };
    let strobe = TestStrobe::start_with("unsigned", &setup);
    strobe.wait_for_line("no certificate yet: sign-in requires a dashboard that the brokers trust");
    strobe.wait_for_line("If there is no administrator yet");
    assert_eq!(strobe.http.get("/").status, 0);
}

#[test]
fn an_enrolment_token_is_no_way_around_sign_in() {
    let setup = StrobeSetup {
        args: &["--trusted-dashboards", ELSEWHERE],
        viz_args: Some(&["--sign-in", "never"]),
        ..StrobeSetup::default()
    };
    let mut strobe = TestStrobe::start_with("untrusted", &setup);
    strobe.http.json("/api/v1/labels");

    let advice = "add 127.0.0.1 to broker.trusted_dashboards";
    strobe.create_key("first", "viewer", "");
    repeat(|| strobe.http.get("/-/ready"), |answer| answer.text.contains(advice));

    // New connections are refused as well, from the first moment of a start.
    assert!(strobe.broker.terminate());
    let log = strobe.folder.path().join("second.log");
    strobe.broker = strobe_tests::Process::start_logged(&mut strobe.command_line, &log);
    strobe_tests::wait("a refusal", || {
        assert_ne!(strobe.http.get("/api/v1/labels").status, 200);
        std::fs::read_to_string(&log).unwrap().contains(advice)
    });
}

const HERE: &str = "127.0.0.1";
const ELSEWHERE: &str = "127.0.0.9";
