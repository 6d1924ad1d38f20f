//! Many senders, too many streams, and queries that need more memory than there is.

use crate::logs::harness::{Server, numbered, wall_ns};
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use strobe_tests::{Folder, escape, http_get, reserve_address, wait};

fn push(stream: &mut TcpStream, lines: impl Iterator<Item = String>) {
    let time = wall_ns().to_string();
    let values: Vec<_> = lines.map(|line| [time.clone(), line]).collect();
    let body = json!({"streams": [{"stream": {"app": "x"}, "values": values}]}).to_string();
    let head =
        "POST /loki/api/v1/push HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json";
    stream
        .write_all(format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())
        .unwrap();
}

fn expect_stored(stream: &TcpStream) {
    let lines = BufReader::new(stream).lines().map(Result::unwrap);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    assert!(head[0].contains(" 204 "), "{head:?}");
}

#[test]
fn hundreds_of_senders_stay_connected() {
    let folder = Folder::new("log-senders");
    let server = Server::start(&folder, &[]);
    let mut senders: Vec<_> = (0..700).map(|_| TcpStream::connect(&server.http).unwrap()).collect();
    for (stream, line) in senders.iter_mut().zip(numbered(0..700)) {
        push(stream, [line].into_iter());
    }
    senders.iter().for_each(expect_stored);
    assert_eq!(server.lines("{app=`x`}").len(), 700);

    let syslog = reserve_address();
    let _agent = server.agent(&folder, "relay", &["--syslog", &format!("tcp://{syslog}")]);
    wait("syslog is received", || TcpStream::connect(&syslog).is_ok());
    for (stream, line) in senders.iter_mut().zip(numbered(0..700)) {
        *stream = TcpStream::connect(&syslog).unwrap();
        writeln!(stream, "<14>app: {line}").unwrap();
    }
    wait("every sender is read", || server.lines("{input=`syslog`}").len() == 700);
}

#[test]
fn senders_at_the_limit_leave_room_for_readers() {
    let folder = Folder::new("log-readers");
    let server = Server::start(&folder, &["--set", "viz.connections_max=8"]);
    let mut senders = Vec::new();
    for line in numbered(0..20) {
        let stream = senders.push_mut(TcpStream::connect(&server.http).unwrap());
        push(stream, [line].into_iter());
        expect_stored(stream);
    }
    assert_eq!(http_get(&server.http, "/-/ready").unwrap().0, 200);
    assert_eq!(server.lines("{app=`x`}").len(), 20);
}

#[test]
fn a_new_file_at_the_stream_limit_holds_up_no_known_one() {
    let folder = Folder::new("log-stream-limit");
    let server = Server::start(&folder, &["--set", "broker.logs.streams_max=1"]);
    let agent = server.agent(&folder, "web", &[]);
    for (file, count) in [("known.log", 1), ("new.log", 2), ("known.log", 3)] {
        agent.append(file, &numbered(count..count + 1));
        wait(file, || server.lines("{instance=~`.+`}").len() as u64 == count);
    }
    assert_eq!(server.lines("{filename=~`.*new.log`}"), numbered(2..3));
}

#[test]
fn queries_of_both_languages_share_one_measured_budget() {
    let folder = Folder::new("log-memory");
    let server = Server::start(&folder, &["--set", "broker.query_memory_total=64MiB"]);
    let mut stream = TcpStream::connect(&server.http).unwrap();
    push(&mut stream, (0..2000).map(|id| format!("id={id}")));
    expect_stored(&stream);

    // Each series takes 8 bytes a step.
    let end = wall_ns() / 1_000_000_000 + 1;
    let ask = |path: &str, query: &str, steps: i64| {
        http_get(
            &server.http,
            &format!(
                "{path}/query_range?query={}&step=1&start={}&end={end}",
                escape(query),
                end - steps
            ),
        )
        .unwrap()
    };
    let count =
        |steps| ask("/loki/api/v1", "count(count_over_time({app=`x`} | logfmt [1h]))", steps);
    let recurring = "count_values(`t`, vector(time() % 2500))";
    let promql = ask("/api/v1", &format!("count({recurring} * {recurring})"), 5000);
    let nest = |wrap: &dyn Fn(String) -> String| {
        ask(
            "/api/v1",
            &(0..12).fold("label_replace(vector(1), `a`, `x`, ``, ``)".to_owned(), |inner, _| {
                wrap(inner)
            }),
            1,
        )
    };
    let joined = nest(&|inner| format!("label_join({inner}, `a`, ``{})", ", `a`".repeat(6)));
    let replaced =
        nest(&|inner| format!("label_replace({inner}, `a`, `{}`, `a`, `(.*)`)", "$1".repeat(100)));
    for ((status, body), expected) in
        [(count(8000), 400), (promql, 422), (joined, 422), (replaced, 422)]
    {
        assert!(
            status == expected && body.contains("broker.query_memory_total"),
            "{status} {body:.300}"
        );
    }

    // Together they would not fit, so they take turns.
    std::thread::scope(|scope| {
        for query in [(); 4].map(|()| scope.spawn(|| count(2000))) {
            let (status, body) = query.join().unwrap();
            assert!(status == 200 && body.contains("\"2000\""), "{status} {body:.300}");
        }
    });
}
