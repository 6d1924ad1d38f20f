//! Any broker answers for all, and says which one it could not ask.

use super::{ALL, TailSocket, loki_url, push_here, texts};
use crate::access::client::{HttpClient, repeat};
use crate::access::support::TestStrobe;
use crate::support::redis::now_ms;
use nix::sys::signal::Signal;
use serde_json::json;
use strobe_tests::wait;

#[test]
fn a_stopped_broker_is_named_and_a_tail_catches_up_with_it() {
    let push = |http: &HttpClient, lines: &[&str]| {
        push_here(http, &json!({"service_name": "app"}), now_ms() * 1_000_000, lines);
    };

    // A copy would answer for the stopped broker, if it had been made in time.
    let mut all = TestStrobe::start_cluster("log-queries", &["--set=broker.copies=1"]);
    let key = all[0].create_key("admin", "administrator", "");
    let clients = all.each_ref().map(|strobe| strobe.with_key(&key));
    for (index, http) in clients.iter().enumerate() {
        push(http, &[&format!("at {}", index + 1)]);
    }

    let url = loki_url("query_range", &[("query", ALL), ("direction", "forward")]);
    let complete = |index: usize| {
        let answer = repeat(|| clients[index].get(&url), |it| it.json()["warnings"].is_null());
        texts(&answer.json()["data"]["result"])
    };
    for index in 0..3 {
        assert_eq!(complete(index), ["at 1", "at 2", "at 3"]);
    }
    let mut tail = TailSocket::open(&clients[0], &[("query", ALL)]).unwrap();
    assert_eq!(tail.lines(3), ["at 1", "at 2", "at 3"]);

    all[2].broker.signal(Signal::SIGSTOP);
    let answer = clients[0].json(&url);
    assert_eq!(texts(&answer["data"]["result"]), ["at 1", "at 2"]);
    let warning = format!("broker 3 ({}) is not ", all[2].quic);
    assert!(answer["warnings"].to_string().contains(&warning), "{answer}");
    while !tail.message().unwrap()["warnings"].to_string().contains(&warning) {}
    push(&clients[1], &["meanwhile"]);
    assert_eq!(tail.lines(1), ["meanwhile"]);

    all[2].broker.signal(Signal::SIGCONT);
    push(&clients[2], &["resumed"]);
    assert_eq!(tail.lines(1), ["resumed"]);

    // A broker that misses a deletion fetches it when it is back.
    all[2].broker.kill();
    all[0].command(&["logs", "delete", &format!("{ALL} |= `at`"), "--from", "1h", "-y"]).unwrap();
    assert_eq!(texts(&clients[1].json(&url)["data"]["result"]), ["meanwhile"]);
    all[2].restart();
    wait("the deletion is fetched", || complete(2) == ["meanwhile", "resumed"]);
}
