//! Drains that meet an obstacle or a crash.

use super::harness::{Server, wall_ns};
use crate::access::client::HttpClient;
use serde_json::json;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use strobe_tests::{Folder, run, wait};
use strobe_wire::schema::Labels;

#[test]
fn a_drain_waits_for_a_receiver_with_room() {
    check("broker.logs.size_max", ["16MiB", "1GiB"], 180);
}

#[test]
fn a_drain_waits_for_a_receiver_that_keeps_logs_as_long() {
    check("broker.logs.retention", ["1d", "30d"], 1);
}

#[test]
fn a_drain_waits_for_a_receiver_that_keeps_samples_as_long() {
    check("broker.retention", ["1d", "7d"], 1);
}

#[test]
fn a_drain_waits_for_a_segment_of_samples_that_cannot_be_opened() {
    let folders = ["drain-receiver", "drain-leaver"].map(Folder::new);
    let receiver = Server::start(&folders[0], &[]);
    let mut leaver = join(&receiver, &folders[1]);
    leaver.program.stop();
    let segment = leaver.dir.join("store/segments/raw-00000000000000ff.seg");
    // A link to itself cannot be opened, even by root.
    std::os::unix::fs::symlink(&segment, &segment).unwrap();
    leaver.restart();

    begin_drain(&receiver, &leaver, "delete the file");
    std::fs::remove_file(segment).unwrap();
    strobe(&leaver, &["store", "forget-losses"]);
    wait_until_left(&receiver, &leaver);
}

#[test]
fn the_last_broker_leads_again_after_a_crash() {
    let folders = ["drain-receiver", "drain-leaver"].map(Folder::new);
    let mut receiver = Server::start(&folders[0], &[]);
    let mut leaver = join(&receiver, &folders[1]);
    wait("both vote", || strobe(&receiver, &["cluster", "doctor"]).contains("even-voters"));
    request_drain(&receiver);
    wait_until_left(&receiver, &leaver);
    leaver.program.stop();

    receiver.program.kill();
    receiver.restart();
    wait("a change is agreed", || !strobe(&receiver, &["cluster", "token"]).is_empty());
}

/// Each broker gets `lines` of about 48 KiB when compressed. The drain has to name the setting, and end once it is raised.
fn check(setting: &str, [too_low, enough]: [&str; 2], lines: u64) {
    let folders = ["drain-receiver", "drain-leaver"].map(Folder::new);
    let mut receiver = Server::start(&folders[0], &["--set", &format!("{setting}={too_low}")]);
    let mut leaver = join(&receiver, &folders[1]);

    for (server, numbers) in [(&receiver, 0..lines), (&leaver, lines..2 * lines)] {
        numbers.for_each(|number| push_noise(server, number));
    }
    assert_eq!(
        HttpClient::new(&leaver.http).write(&[Labels::of(&[("__name__", "kept")])], 1.0).status,
        204
    );
    begin_drain(&receiver, &leaver, setting);

    receiver.program.stop();
    receiver.program.command().args(["--set", &format!("{setting}={enough}")]);
    receiver.restart();
    wait_until_left(&receiver, &leaver);
    leaver.program.stop();

    let count =
        receiver.loki("query", "query=sum(count_over_time(%7Bteam=%22noise%22%7D%5B1h%5D))");
    assert_eq!(count["data"]["result"][0]["value"][1], (2 * lines).to_string());
    assert_eq!(receiver.metric("kept"), Some(1));
}

fn join(founder: &Server, folder: &Folder) -> Server {
    let joiner = Server::start(folder, &[]);
    strobe(founder, &["cluster", "init"]);
    let token = strobe(founder, &["cluster", "token"]);
    strobe(&joiner, &["cluster", "join", &founder.quic, "--token", token.trim()]);
    joiner
}

fn request_drain(receiver: &Server) {
    wait("the drain begins", || {
        strobe(receiver, &["cluster", "drain", "2"]).contains("will hand over")
    });
}

fn begin_drain(receiver: &Server, leaver: &Server, reason: &str) {
    request_drain(receiver);
    wait("the drain says why it waits", || strobe(leaver, &["cluster", "doctor"]).contains(reason));
}

fn wait_until_left(receiver: &Server, leaver: &Server) {
    wait("the broker has left", || {
        let status = strobe(receiver, &["cluster", "status"]);
        status.contains(&receiver.quic) && !status.contains(&leaver.quic)
    });
}

fn strobe(server: &Server, args: &[&str]) -> String {
    run("strobe", &[args, &["--dir", server.dir.to_str().unwrap()]].concat()).1
}

fn push_noise(server: &Server, number: u64) {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let words: Vec<_> =
        (0..6000).map(|word| format!("{:016x}", hasher.hash_one((number, word)))).collect();
    let (stream, time_ms) = (json!({"team": "noise"}), wall_ns() / 1_000_000);
    let response = HttpClient::new(&server.http).store_here(&stream, time_ms, &[words.concat()]);
    assert!(response.status < 300, "{}", response.status);
}
