//! What hosts are called, when several brokers have series of them.

use crate::support::Cluster;
use std::path::Path;
use strobe_tests::{Folder, Process, fake_procfs, run, wait};
use strobe_wire::limits::SHARDS;
use strobe_wire::shard::capacity;

/// If its former broker went on answering for the old name, the host would count twice.
#[test]
fn a_renamed_host_has_one_name_at_all_brokers_and_its_past_keeps_its_labels() {
    let cluster = Cluster::start("names", 3);
    let folder = Folder::new("names-agent");
    let names =
        |at: usize| cluster.query(at, "count by (instance) (last_over_time(node_load1[1h]))").0;
    let mut agent = start(&cluster, folder.path(), "old", "staging");
    wait("it has rows", || (0..3).all(|at| names(at) == [("old".to_owned(), 1)].into()));

    let find_home = || (0..3).find(|at| cluster.sessions(*at) == 1);
    wait("it is somewhere", || find_home().is_some());
    let home = find_home().expect("it was there a moment ago");
    let home_id = home as u64 + 1;
    let move_to = |what: &str, to: u64| {
        let (ok, said, why) =
            run("strobe", &["cluster", "move", what, &to.to_string(), "--dir", &cluster.dir(0)]);
        ok.then_some(()).ok_or(said + &why)
    };
    // The other two may both be full, until one of them gives up a shard.
    let to = (0..SHARDS).find_map(|shard| {
        let status = cluster.status(0);
        let to = (1..=3).find(|to| *to != home_id && status.shards(*to) < capacity(3) as u64);
        if to.is_none() {
            drop(move_to(&shard.to_string(), home_id));
        }
        to
    });
    assert_eq!(move_to("old", to.expect("somebody has room")), Ok(()));
    wait("it has moved", || cluster.sessions(home) == 0);
    assert!(agent.terminate());

    let mut agent = start(&cluster, folder.path(), "new", "prod");
    wait("all call it so", || (0..3).all(|at| names(at) == [("new".to_owned(), 2)].into()));

    // Its past has the new name and the old label.
    for selection in [r#"last_over_time(node_load1{env="staging"}[1h])"#, "node_load1"] {
        let query = format!("count by (instance) ({selection})");
        let is_one = |at| cluster.query(at, &query).0 == [("new".to_owned(), 1)].into();
        wait(&query, || (0..3).all(is_one));
    }
    assert!(agent.terminate());
}

/// An agent in a process of its own; the second time it is enrolled.
fn start(cluster: &Cluster, folder: &Path, name: &str, env: &str) -> Process {
    let (ok, token, why) = run("strobe", &["token", "create", "--dir", &cluster.dir(0)]);
    assert!(ok, "{why}");
    let text = |name: &str| folder.join(name).display().to_string();
    fake_procfs(&folder.join("proc"));
    std::fs::create_dir_all(folder.join("sys")).expect("writable");
    let (dir, proc, sys) = (text("state"), text("proc"), text("sys"));
    let words = ["--dir", &dir, "--broker", cluster.address(0), "--token", token.trim()];
    let labels = format!("env={env}");
    let files = ["--procfs", &proc, "--sysfs", &sys, "--instance", name, "--labels", &labels];
    Process::start("strobe-agent", &[&words[..], &files].concat())
}
