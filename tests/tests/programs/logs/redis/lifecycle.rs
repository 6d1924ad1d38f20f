//! The copy in Redis through a slow recovery, a drain, a test restore and expiry.

use super::durability::{COPIED, SHOP, copy_keys, lose_disk};
use super::{ask, delete, figure, lines_body, push};
use crate::logs::harness::{HOUR_NS, Server, entries_of, lines_of, range_query, wall_ns};
use crate::support::redis::Server as Redis;
use crate::support::{Broker, Cluster};
use serde_json::{Value, json};
use std::time::Duration;
use strobe_log::{FlushOutcome, Level, Logger};
use strobe_tests::{Folder, reserve_address, run, wait};

/// Until then, an answer has only the lines that have been recovered so far.
#[test]
fn queries_warn_until_the_lines_of_their_time_are_recovered() {
    let folder = Folder::new("log-copy-warning");
    let redis = Redis::start();
    let url = redis.url();
    let mut server = Server::start(&folder, &["--store", &url, "--set", COPIED]);
    push(&server.http, &lines_body("shop", &["one"]));
    push(&server.http, &lines_body("other", &["two"]));
    let later_ns = wall_ns();
    server.program.kill();
    std::fs::remove_dir_all(&server.dir).unwrap();

    // A full disk stops the recovery.
    let mut server =
        Server::start(&folder, &["--store", &url, "--set", "broker.free_min=1000000GiB"]);
    wait("the copy is adopted", || figure(&server, "pages_to_recover") > 0);
    assert!(warns_of_recovery(&server.loki("query_range", &range_query(SHOP, 0))));
    assert!(warns_of_recovery(&server.loki("labels", "")));
    assert!(!warns_of_recovery(&server.loki("query_range", &range_query(SHOP, later_ns))));
    server.program.kill();

    let server = Server::start(&folder, &["--store", &url]);
    let search = || server.loki("query_range", &range_query(r#"{service_name=~".+"}"#, 0));
    wait("the warning ends", || !warns_of_recovery(&search()));
    assert_eq!(lines_of(&entries_of(&search())), ["one", "two"]);
}

#[test]
fn an_empty_broker_warns_until_it_has_reached_redis() {
    let folder = Folder::new("log-copy-unchecked");
    let redis = Redis::start();
    let port = redis.port();
    let url = redis.url();
    drop(redis);

    let server = Server::start(&folder, &["--store", &url]);
    let warns = || warns_of_recovery(&server.loki("query_range", &range_query(SHOP, 0)));
    assert!(warns());
    let _redis = Redis::start_at(port, &[]);
    wait("the warning ends", || !warns());
}

#[test]
fn the_lines_of_a_drained_broker_outlive_all_disks() {
    let redis = Redis::start();
    let url = redis.url();
    let addresses = [(); 2].map(|()| reserve_address());
    let start = |at: usize| {
        let own = ["strobe", "up", "--no-agent", "--listen", &addresses[at]];
        let program = [&own[..], &["--store", &url, "--set", COPIED]].concat();
        let name = format!("log-copy-drain-{at}");
        let mut broker = Broker::before_its_start(&name, reserve_address(), &program);
        broker.begin();
        broker
    };
    let mut cluster = Cluster::made_of((0..2).map(start).collect());
    let members = cluster.get(1, "/api/strobe/v1/cluster", "")["members"].clone();
    let me = members.as_array().unwrap().iter().find(|member| member["me"] == true).unwrap();
    let id = me["id"].as_u64().unwrap();

    push(&addresses[1], &lines_body("shop", &["drained"]));
    let (is_ok, said, why) =
        run("strobe", &["cluster", "drain", &id.to_string(), "--dir", &cluster.dir(0)]);
    assert!(is_ok, "{said}{why}");
    wait("it has left", || cluster.status(0).members.iter().all(|member| member.id != id));
    push(&addresses[0], &lines_body("shop", &["stayed"]));
    let answer = cluster.get(0, "/loki/api/v1/query_range", &range_query(SHOP, 0));
    assert_eq!(lines_of(&entries_of(&answer)), ["drained", "stayed"]);
    cluster.lose(0);
    cluster.lose(1);

    let folder = Folder::new("log-copy-drain");
    let server = Server::start(&folder, &["--store", &url]);
    let search = || server.loki("query_range", &range_query(SHOP, 0));
    wait("the recovery is over", || !warns_of_recovery(&search()));
    assert_eq!(server.lines(SHOP), ["drained", "stayed"]);
}

#[test]
fn a_test_restore_leaves_the_live_brokers_lines_in_redis_alone() {
    let folder = Folder::new("log-copy-live");
    let redis = Redis::start();
    let url = redis.url();
    let mut live = Server::start(&folder, &["--store", &url, "--set", COPIED]);
    push(&live.http, &lines_body("shop", &["live"]));
    let backup = format!("{}/backup", folder.text());
    assert!(run("strobe", &["backup", &backup, "--dir", live.dir.to_str().unwrap()]).0);
    wait("the line is in the hot tier", || figure(&live, "hot_lines_total") == 1);
    let contents = || {
        let copies = copy_keys(&redis).into_iter().flat_map(|key| ask(&redis, &["hvals", &key]));
        let recent = ask(&redis, &["xrange", "monitor:lines:recent:shop", "-", "+"]);
        copies.chain(recent).collect::<Vec<_>>()
    };
    let before = contents();

    let other = Folder::new("log-copy-restored");
    let mut refused = Server::new(&other, &["--store", &url, "--set", COPIED]);
    assert!(run("strobe", &["restore", &backup, "--dir", refused.dir.to_str().unwrap()]).0);
    refused.program.start();
    wait("it refuses the live broker's Redis", || !refused.program.process().is_running());

    let mut restored = Server::start(&other, &[]);
    assert_eq!(restored.lines(SHOP), ["live"]);
    delete(&restored, SHOP);
    push(&restored.http, &lines_body("shop", &["restored"]));
    restored.program.stop();
    assert_eq!(contents(), before);

    lose_disk(&mut live);
    assert_eq!(live.lines(SHOP), ["live"]);
}

#[test]
fn pages_expire_when_the_retention_is_lowered() {
    let folder = Folder::new("log-copy-expiry");
    let redis = Redis::start();
    let url = redis.url();
    let mut server = Server::start(&folder, &[]);
    let values = json!([[(wall_ns() - 2 * HOUR_NS).to_string(), "old"]]);
    push(
        &server.http,
        &json!({"streams": [{"stream": {"service_name": "shop"}, "values": values}]}),
    );
    assert!(run("strobe", &["logs", "compact", "--dir", server.dir.to_str().unwrap()]).0);
    server.program.kill();

    // A line that is copied later is kept from its timestamp.
    server.program.command().args(["--store", &url, "--set", COPIED]);
    server.restart();
    wait("the line is copied", || copy_keys(&redis).len() == 2);
    for key in ask(&redis, &["keys", "monitor:lines:*"]) {
        assert_ne!(ask(&redis, &["ttl", &key]), ["-1"], "{key} never expires");
    }
    server.program.kill();

    server.program.command().args(["--set", "broker.logs.redis_retention=1h"]);
    server.restart();
    wait("only the index is left", || copy_keys(&redis).len() == 1);
    assert_eq!(server.lines(SHOP), ["old"]);
}

#[test]
fn the_client_library_keeps_its_records_until_redis_has_them() {
    let folder = Folder::new("log-copy-library");
    let redis = Redis::start();
    let port = redis.port();
    let mut server = Server::start(&folder, &["--store", &redis.url(), "--set", COPIED]);
    let builder = Logger::builder("shop").broker(format!("http://{}", server.http));
    let logger = builder.capture_panics(false).print_warnings(false).build().unwrap();

    drop(redis);
    logger.log(Level::Info, "record", &[]);
    wait("the record is stored", || server.lines(SHOP) == ["record"]);
    assert_ne!(logger.flush(Duration::from_millis(500)), FlushOutcome::Delivered);

    let _redis = Redis::start_at(port, &[]);
    wait("it is delivered", || logger.flush(Duration::from_secs(1)) == FlushOutcome::Delivered);
    lose_disk(&mut server);
    assert_eq!(server.lines(SHOP), ["record"]);
}

fn warns_of_recovery(answer: &Value) -> bool {
    answer["warnings"].to_string().contains("recovery from Redis")
}
