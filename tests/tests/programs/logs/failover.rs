//! Logs across a failover.

use crate::logs::harness::{
    HOUR_NS, LogAgent, entries_of, lines_of, numbered, range_query, wall_ns,
};
use crate::support::Cluster;
use serde_json::Value;
use std::path::Path;
use strobe_tests::{Folder, escape, wait};

#[test]
fn a_batch_that_two_brokers_have_stored_is_found_and_counted_once() {
    let folder = Folder::new("log-failover");
    let mut cluster = Cluster::behind_relays("log-failover", 3);
    let root = folder.path().join("web");
    let agent = LogAgent::start(&root, cluster.address(0), Path::new(&cluster.dir(0)), &[]);
    agent.append("app.log", &numbered(0..10));
    wait("the first lines are stored", || lines(&cluster, 0) == numbered(0..10));
    wait("the session is counted", || (0..3).any(|at| cluster.sessions(at) > 0));
    let owner = (0..3).find(|&at| cluster.sessions(at) == 1).unwrap();
    let other = (owner + 1) % 3;
    assert_eq!((0..3).map(|at| cluster.sessions(at)).sum::<usize>(), 1, "logs are no session");

    // The owner stores the next batch, but its replies do not reach the agent.
    cluster.relay(owner).cut_replies_to_all_but(&[0, 1, 2].map(|at| cluster.source(at)));
    agent.append("app.log", &numbered(10..20));
    wait("the owner has the batch", || lines(&cluster, owner) == numbered(0..20));
    cluster.kill(owner);

    agent.append("app.log", &numbered(20..30));
    wait("the batch is sent again", || lines(&cluster, other).ends_with(&numbered(10..30)));
    let warnings = &search(&cluster, other)["warnings"];
    assert!(warnings.as_array().is_some_and(|list| !list.is_empty()), "{warnings}");

    cluster.heal();
    cluster.restart(owner);
    agent.append("app.log", &numbered(30..40));
    for at in 0..3 {
        wait("all brokers answer", || {
            let answer = search(&cluster, at);
            let is_whole = answer["warnings"].as_array().is_none_or(Vec::is_empty);
            is_whole && lines_of(&entries_of(&answer)).ends_with(&numbered(39..40))
        });
        assert_eq!(lines(&cluster, at), numbered(0..40));

        let count = escape(&format!("sum(count_over_time({SELECTOR}[1h]))"));
        let answer = cluster.get(at, "/loki/api/v1/query", &format!("query={count}"));
        assert_eq!(answer["data"]["result"][0]["value"][1], "40", "{answer}");
    }
}

fn search(cluster: &Cluster, at: usize) -> Value {
    cluster.get(at, "/loki/api/v1/query_range", &range_query(SELECTOR, wall_ns() - HOUR_NS))
}

fn lines(cluster: &Cluster, at: usize) -> Vec<String> {
    lines_of(&entries_of(&search(cluster, at)))
}

const SELECTOR: &str = "{instance=\"web\"}";
