//! A broker whose clock disagrees with those of the servers.

use super::database::MariaDb;
use super::{ALL, push, timed_lines, wait_until_up};
use crate::access::client::HttpClient;
use crate::access::upgrade::faketime_library;
use crate::logs::harness::{Server, wall_ns};
use crate::support::redis::Server as Redis;
use strobe_tests::{Folder, wait};

#[test]
fn an_empty_broker_with_a_wrong_clock_leaves_the_lines_of_others() {
    let database = MariaDb::start("log-clock-database");
    let redis = Redis::start();
    let args = ["--store", &redis.url(), "--set", "broker.durability=wal+redis", &database.flag()];
    let folders = ["log-clock-a", "log-clock-b", "log-clock-c"].map(Folder::new);
    let first = Server::start(&folders[0], &args);
    push(&HttpClient::new(&first.http), "shop", &timed_lines("a", 9, wall_ns(), 1));
    database.wait_for_lines(9);
    drop(first);

    let mut wrong = Server::new(&folders[1], &args);
    wrong
        .program
        .command()
        .env("LD_PRELOAD", faketime_library())
        .envs([("FAKETIME", "+400d"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
    wrong.restart();
    let http = HttpClient::new(&wrong.http);
    wait_until_up(&http);
    database.wait_for_lines(9);
    wait("it has read the copy", || http.get("/metrics").text.contains("recovered_lines_total 9"));
    drop(wrong);

    let last = Server::start(&folders[2], &args[..4]);
    wait("the lines return from Redis", || last.lines(ALL).len() == 9);
}
