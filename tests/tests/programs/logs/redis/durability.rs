//! Acknowledged lines outlive disks, and a Redis that loses them.

use super::{
    ask, delete, documented_user, figure, lines_body, push, start_redis_cluster, try_push,
};
use crate::logs::harness::{Server, entries_of, lines_of, numbered, range_query};
use crate::support::redis::Server as Redis;
use crate::support::{Broker, Cluster};
use nix::sys::signal::Signal;
use std::hash::{DefaultHasher, Hash, Hasher};
use strobe_tests::{Folder, reserve_address, run, wait};

#[test]
fn an_empty_directory_gets_every_line_back_once_but_no_deleted_one() {
    let folder = Folder::new("log-copy-lost");
    let redis = start_redis_cluster();
    let mut server = Server::start(&folder, &["--store", &redis.url(), "--set", COPIED]);
    let mut agent = server.agent(&folder, "web", &[]);
    agent.append("app.log", &numbered(0..20));
    wait("the agent's lines are copied", || figure(&server, "copied_lines_total") == 20);
    agent.program.kill();

    // This is more than a page, so some are sealed.
    let large: Vec<_> = (0..30).map(|at| format!("{at} {}", "long ".repeat(10_000))).collect();
    push(&server.http, &lines_body("large", &large));
    push(&server.http, &lines_body("shop", &["before", "secret", "after"]));
    let mark = || ask(&redis, &["hget", &copy_keys(&redis)[0], "deletions"]);
    delete(&server, r#"{service_name="shop"} |= "secret""#);
    wait("the deletion is applied in Redis", || !mark().is_empty());

    // The second loss takes the directory that has recovered the first.
    let mut expected = vec!["before", "after"];
    for later in ["one", "two"] {
        push(&server.http, &lines_body("shop", &[later]));
        expected.push(later);
        lose_disk(&mut server);
        assert_eq!(server.lines(SHOP), expected);
        assert_eq!(server.lines(WEB), numbered(0..20));
        assert!(server.lines(r#"{service_name="large"}"#) == large);
    }

    push(&server.http, &lines_body("shop", &["last"]));
    assert_eq!(figure(&server, "copied_lines_total"), 1, "recovered lines are not copied again");
    wait("the hot tier has the new line", || figure(&server, "hot_lines_total") > 0);
    assert_eq!(figure(&server, "hot_lines_total"), 1, "or counted again");
}

#[test]
fn nothing_is_acknowledged_without_redis_and_an_empty_one_is_refilled() {
    let folder = Folder::new("log-copy-refill");
    let redis = Redis::start();
    let port = redis.port();
    let mut server = Server::start(&folder, &["--store", &redis.url(), "--set", COPIED]);
    push(&server.http, &lines_body("shop", &["sealed"]));
    assert!(run("strobe", &["logs", "compact", "--dir", server.dir.to_str().unwrap()]).0);

    drop(redis);
    let repeated = lines_body("shop", &["repeated"]);
    let why = try_push(&server.http, &repeated).unwrap_err();
    assert!(why.contains("wal+redis") && why.contains("is not responding"), "{why}");
    assert_eq!(server.lines(SHOP), ["sealed", "repeated"]);

    // After the kill, the repetition adds nothing to the store, and must still wait for Redis.
    server.program.kill();
    let redis = Redis::start_at(port, &[]);
    server.restart();
    push(&server.http, &repeated);
    assert_eq!(figure(&server, "copied_lines_total"), 2);

    ask(&redis, &["flushall"]);
    push(&server.http, &repeated);
    lose_disk(&mut server);
    assert_eq!(server.lines(SHOP), ["sealed", "repeated"]);
}

#[test]
fn an_agent_keeps_its_lines_while_redis_hangs() {
    let folder = Folder::new("log-copy-agent");
    let redis = Redis::start();
    let mut server = Server::start(&folder, &["--store", &redis.url(), "--set", COPIED]);
    let mut agent = server.agent(&folder, "web", &[]);

    redis.signal(Signal::SIGSTOP);
    agent.append("app.log", &numbered(0..20));
    wait("the agent is told why", || agent.program.output().contains("wal+redis"));
    assert_eq!(server.lines(WEB), numbered(0..20));

    redis.signal(Signal::SIGCONT);
    agent.append("app.log", &numbered(20..30));
    wait("the agent goes on", || server.lines(WEB) == numbered(0..30));

    // A later acknowledgement covers all that was committed before it.
    push(&server.http, &lines_body("shop", &["later"]));
    agent.program.kill();
    lose_disk(&mut server);
    assert_eq!(server.lines(WEB), numbered(0..30));
}

#[test]
fn logs_stop_at_their_share_of_redis_and_all_acknowledged_ones_are_kept() {
    let folder = Folder::new("log-copy-full");
    let redis = Redis::start_with(&["--maxmemory", "8mb"]);
    let url = documented_user(&redis);
    let args = ["--store", &url, "--set", COPIED, "--set", "broker.logs.redis_lines=0"];
    let mut server = Server::start(&folder, &args);

    let mut acknowledged = Vec::new();
    let why = loop {
        assert!(acknowledged.len() < 100, "there is a limit");
        let line = noise(acknowledged.len());
        let body = lines_body("shop", &[&line]);
        let mut outcome = Ok(());
        wait("Redis answers", || {
            outcome = try_push(&server.http, &body);
            outcome.as_ref().err().is_none_or(|why| why.contains("maxmemory"))
        });
        match outcome {
            Ok(()) => acknowledged.push(line),
            Err(why) => break why,
        }
    };
    assert!(why.contains("a quarter of its maxmemory"), "{why}");
    assert_eq!(ask(&redis, &["setrange", "metrics", "2000000", "x"]), ["2000001"]);

    // Recovery needs no memory in Redis.
    ask(&redis, &["config", "set", "maxmemory", "1mb"]);
    lose_disk(&mut server);
    assert!(server.lines(SHOP) == acknowledged);
    assert_eq!(ask(&redis, &["acl", "log"]), [""; 0]);
}

#[test]
fn encryption_converts_the_copy_and_removes_the_hot_tier() {
    let folder = Folder::new("log-copy-encrypted");
    let redis = Redis::start();
    let mut server = Server::start(&folder, &["--store", &redis.url(), "--set", COPIED]);
    push(&server.http, &lines_body("shop", &["Zq7kP2 plain"]));
    wait("the line is in the hot tier", || figure(&server, "hot_lines_total") == 1);
    let is_readable = || {
        let pages = copy_keys(&redis).into_iter().flat_map(|key| ask(&redis, &["hvals", &key]));
        pages.collect::<String>().contains("Zq7kP2")
    };
    assert!(is_readable(), "the test can see plain text");

    let key = format!("{}/key", folder.text());
    assert!(run("strobe", &["encryption", "create", &key]).0);
    server.program.kill();
    server.program.command().args(["--encryption-key-file", &key]);
    server.restart();
    push(&server.http, &lines_body("shop", &["Zq7kP2 encrypted"]));
    wait("only the encrypted copy is left", || {
        let keys = ask(&redis, &["keys", "monitor:lines:*"]);
        !is_readable() && keys.iter().all(|key| key.contains(":cop") || key.contains(":mark:"))
    });

    lose_disk(&mut server);
    assert_eq!(server.lines(SHOP), ["Zq7kP2 plain", "Zq7kP2 encrypted"]);
}

#[test]
fn the_survivors_of_a_cluster_recover_the_streams_of_that_class() {
    let redis = Redis::start();
    let url = redis.url();
    let addresses = [(); 3].map(|()| reserve_address());
    let start = |at: usize| {
        let program = ["strobe", "up", "--no-agent", "--listen", &addresses[at], "--store", &url];
        // A copy on another broker would keep the other streams too.
        let program = [&program[..], &["--set", "broker.copies=1"]].concat();
        let name = format!("log-copy-cluster-{at}");
        let mut broker = Broker::before_its_start(&name, reserve_address(), &program);
        broker.begin();
        broker
    };
    let mut cluster = Cluster::made_of((0..3).map(start).collect());

    let store = |service: &str, line: &str| {
        let labels = serde_json::json!({ "service_name": service });
        let http = crate::access::client::HttpClient::new(&addresses[2]);
        wait("it is stored", || {
            http.store_here(&labels, crate::support::redis::now_ms(), &[line]).status == 200
        });
    };

    // This line is stored before its class changes, and copied afterwards.
    store("shop", "early");
    let folder = Folder::new("log-copy-cluster");
    let file = format!("{}/fleet.toml", folder.text());
    std::fs::write(&file, "[label.\"service_name=shop\".broker]\ndurability = \"wal+redis\"\n")
        .unwrap();
    let (is_ok, said, why) =
        run("strobe", &["config", "apply", &file, "--reason", "test", "--dir", &cluster.dir(0)]);
    assert!(is_ok, "{said}{why}");
    let copied =
        |cluster: &Cluster| cluster.metric(2, "strobe_broker_redis_log_copied_lines_total");
    wait("the class is in force", || copied(&cluster) == Some(1));

    store("other", "class wal");
    store("shop", "late");
    cluster.lose(2);
    for at in 0..2 {
        let query = range_query(r#"{service_name=~".+"}"#, 0);
        let search = || lines_of(&entries_of(&cluster.get(at, "/loki/api/v1/query_range", &query)));
        wait("the lines are recovered", || !search().is_empty());
        assert_eq!(search(), ["early", "late"]);
    }
}

pub(super) fn lose_disk(server: &mut Server) {
    server.program.kill();
    std::fs::remove_dir_all(&server.dir).unwrap();
    server.restart();
}

/// Returns the indexes and pages of all copies, each index before its pages.
pub(super) fn copy_keys(redis: &Redis) -> Vec<String> {
    let mut keys = ask(redis, &["keys", "monitor:lines:copy:*"]);
    keys.sort();
    keys
}

/// Returns 200 kB that compress to about half.
fn noise(seed: usize) -> String {
    let word = |at: u32| {
        let mut hasher = DefaultHasher::new();
        (seed, at).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    };
    (0..12_500).map(word).collect()
}

pub(super) const COPIED: &str = "broker.durability=wal+redis";
pub(super) const SHOP: &str = r#"{service_name="shop"}"#;
const WEB: &str = r#"{instance="web"}"#;
