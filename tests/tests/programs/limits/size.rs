//! What a person learns when a size limit binds.

use super::{DAY_MS, LOGQL, PROMQL, ask, push_lines, strobe};
use crate::logs::harness::Server;
use crate::support::redis::now_ms;
use std::hash::{BuildHasher, RandomState};
use strobe_broker::remote_write::encode;
use strobe_store::RemoteSeries;
use strobe_tests::ledger::post_remote_write;
use strobe_tests::{Folder, http_get, wait};
use strobe_wire::schema::Labels;

fn alerts(server: &Server) -> String {
    http_get(&server.http, "/api/v1/alerts").unwrap().1
}

#[test]
fn a_backfill_over_the_limit_keeps_every_day_and_says_what_it_has_thinned() {
    let folder = Folder::new("limits-backfill");
    let mut server = Server::start(
        &folder,
        &["--set", "broker.size_max=16MiB", "--set", "broker.retention=60d"],
    );
    let (end_ms, hasher) = (now_ms() / DAY_MS * DAY_MS - 1000, RandomState::new());
    for day in (0..30).rev() {
        let series = Vec::from_iter((0..10).map(|number| {
            let times = (0..2880).rev().map(|step| end_ms - day * DAY_MS - step * 30_000);
            RemoteSeries {
                labels: Labels::of(&[("__name__", "noise"), ("n", &number.to_string())]),
                samples: times
                    .map(|ms| (ms, (hasher.hash_one((number, ms)) >> 11) as f64 / 7.0))
                    .collect(),
            }
        }));
        assert_eq!(post_remote_write(&server.http, &encode(&series)).unwrap(), 204);
    }

    // A start seals at once.
    server.program.stop();
    server.restart();
    wait("the limit has cut", || strobe(&server, &["status"]).1.contains("goes to noise"));
    let stored_bytes = || {
        let metrics = http_get(&server.http, "/metrics").unwrap().1;
        let value =
            metrics.lines().find_map(|line| line.strip_prefix("strobe_broker_segment_bytes "));
        value.unwrap().parse::<u64>().unwrap()
    };
    wait("the store fits", || stored_bytes() <= 16 << 20);

    let count = |window: &str| {
        ask(&server.http, PROMQL, &format!("sum(count_over_time(noise[{window}]))"), end_ms + 1000)
    };
    let (all, warnings) = count("30d");
    assert!(all == Some(864_000.0) && warnings.contains("broker.size_max"), "{all:?} {warnings}");
    assert_eq!(count("10m"), (Some(200.0), String::new()));

    assert!(!strobe(&server, &["status"]).0);
    assert!(strobe(&server, &["store", "space"]).1.contains("noise"));
    wait("the alert names the metric", || {
        alerts(&server).contains("The most space goes to noise.")
    });
}

#[test]
fn a_flood_of_logs_is_named_and_only_its_own_queries_warn() {
    let folder = Folder::new("limits-flood");
    let server = Server::start(&folder, &["--set", "broker.logs.size_max=16MiB"]);
    let (start_ms, hasher) = (now_ms() - 600_000, RandomState::new());
    push_lines(
        &server,
        "audit",
        (0..300).map(|number| (start_ms + number, format!("login {number}"))),
    );
    for batch in 0..24 {
        let text = |line| {
            (0..8192)
                .map(|word| format!("{:016x}", hasher.hash_one((batch, line, word))))
                .collect::<Vec<_>>()
                .concat()
        };
        push_lines(
            &server,
            "flood",
            (0..16).map(|line| (start_ms + batch * 1000 + line, text(line))),
        );
    }
    strobe(&server, &["logs", "compact"]);
    wait("the limit has cut", || strobe(&server, &["status"]).1.contains("goes to flood"));

    let count = |service: &str| {
        let query = format!("sum(count_over_time({{service_name=\"{service}\"}}[1h]))");
        ask(&server.http, LOGQL, &query, now_ms())
    };
    assert_eq!(count("audit"), (Some(300.0), String::new()));
    assert!(count("flood").1.contains("broker.logs.size_max"));
    assert!(strobe(&server, &["store", "space"]).1.contains("flood"));
    wait("the alert names the service", || {
        alerts(&server).contains("The most space goes to flood.")
    });
}
