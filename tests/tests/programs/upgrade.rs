//! A cluster and its agents go from one version to the next, one process after the other, and nobody notices.

use crate::support::{Agents, Cluster, Version};
use strobe_tests::{Folder, Process, fake_procfs, pause, run, wait};

/// Agents that are processes, each a host of its own.
struct Hosts {
    folder: Folder,
    processes: Vec<Process>,
}

impl Hosts {
    fn start(version: &Version, cluster: &Cluster, count: usize) -> Self {
        let mut hosts = Self { folder: Folder::new("upgrade-hosts"), processes: Vec::new() };
        for number in 0..count {
            let (ok, token, why) = run("strobe", &["token", "create", "--dir", &cluster.dir(0)]);
            assert!(ok, "{why}");
            fake_procfs(&hosts.folder.path().join(format!("{number}/proc")));
            let process = hosts.life(number, version, (cluster.address(number % 3), &token));
            hosts.processes.push(process);
        }
        hosts
    }

    fn life(&self, number: usize, version: &Version, at: (&str, &str)) -> Process {
        let own = self.folder.path().join(number.to_string());
        let of = |what: &str| own.join(what).display().to_string();
        let (dir, proc, name) = (of("state"), of("proc"), format!("real{number}"));
        let args = ["--dir", &dir, "--procfs", &proc, "--instance", &name, "--broker", at.0];
        Process::spawn(version.command("strobe-agent").args(args).args(["--token", at.1.trim()]))
    }

    fn upgrade(&mut self, number: usize, broker: &str) {
        assert!(self.processes[number].terminate(), "SIGTERM ends it well");
        // It is enrolled: no token is wanted any more.
        self.processes[number] = self.life(number, &Version::Current, (broker, ""));
    }
}

/// Which hosts say how they stand with the fleet's configuration.
fn configured(cluster: &Cluster, at: usize) -> Vec<String> {
    let hosts = cluster.get(at, "/api/strobe/v1/hosts", "");
    let hosts = hosts.as_array().cloned().unwrap_or_default();
    let mut names: Vec<String> = hosts
        .iter()
        .filter(|host| host["configuration"]["version"].is_u64())
        .filter_map(|host| host["instance"].as_str().map(str::to_owned))
        .collect();
    names.sort();
    names
}

/// Every broker answers for all hosts with rows of the last seconds, whichever versions the others are of.
fn assert_all_answer(cluster: &Cluster, when: &str) {
    for at in 0..3 {
        let (mut found, mut warnings) = Default::default();
        wait(&format!("{when}: broker {} answers for all", at + 1), || {
            (found, warnings) = cluster.query(at, "count_over_time(node_load1[3s])");
            found.len() == HOSTS + REAL && warnings.is_empty()
        });
    }
}

/// The same steps without a change of version, which `make test-all` can run.
#[test]
fn a_cluster_is_restarted_under_load() {
    upgrade_under_load(&Version::Current);
}

/// `scripts/release-check upgrade` builds the last release, and runs this.
#[test]
fn the_last_release_is_upgraded_under_load() {
    let directory = std::env::var_os("STROBE_RELEASED_PROGRAMS");
    let directory = directory.expect("run this with `make release-check ARGS=upgrade`");
    upgrade_under_load(&Version::Release(directory.into()));
}

#[expect(clippy::print_stdout, reason = "a release's check reports its figures")]
fn upgrade_under_load(old: &Version) {
    let mut cluster = Cluster::start_as(old, "upgrade", 3);
    let agents = Agents::start(&cluster, HOSTS);
    let mut hosts = Hosts::start(old, &cluster, REAL);
    agents.wait_until_all_are_heard();
    assert_all_answer(&cluster, "of the version before");

    let mut gaps = Vec::new();
    for at in 0..3 {
        let watch = agents.watch(std::time::Duration::from_secs(8));
        cluster.keep_logs();
        cluster.upgrade(at);
        let of_round = watch.join().expect("the watch ends");
        println!("broker {} was upgraded: agents' gaps {of_round:?}", at + 1);
        gaps.extend(of_round);
        cluster.wait_until_balanced();
        agents.wait_until_all_are_heard();
        assert_all_answer(&cluster, &format!("{} of 3 are upgraded", at + 1));
    }
    let worst = gaps.iter().max().expect("agents were watched");
    assert!(*worst < std::time::Duration::from_secs(3), "an agent was not taken: {gaps:?}");
    wait("alerting begins", || {
        (0..3).any(|at| cluster.metric(at, "strobe_broker_alerting_active") == Some(1))
    });

    wait("old agents say what they run", || configured(&cluster, 0).len() == HOSTS + REAL);
    for number in 0..REAL {
        hosts.upgrade(number, cluster.address((number + 1) % 3));
        pause(1_000);
    }
    wait("all agents say what they run", || configured(&cluster, 1).len() == HOSTS + REAL);
    agents.wait_until_all_are_heard();

    let acknowledged = agents.stop();
    hosts.processes.iter_mut().for_each(|process| assert!(process.terminate()));
    cluster.stop();
    assert_no_holes(&cluster);
    let (all, twice) = cluster.assert_stored(&acknowledged);
    println!("{all} frames were acknowledged and none is lost; {twice} are in two brokers' logs");
}

/// Every host has a row for each second, in the stores of the stopped brokers.
fn assert_no_holes(cluster: &Cluster) {
    let seen = cluster.all_moments("node_load1");
    assert_eq!(seen.len(), HOSTS + REAL);
    for (host, times) in &seen {
        let times: Vec<i64> = times.iter().copied().collect();
        let mut steps: Vec<i64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
        steps.sort_unstable();
        // One that is a process was away once itself.
        let away = usize::from(host.starts_with("real"));
        let holes: Vec<&i64> =
            steps.iter().rev().skip(away).filter(|step| 2_500 < **step).collect();
        assert!(holes.is_empty(), "{host} has holes of {holes:?} ms in {} rows", times.len());
    }
}

/// Agents of this version from the beginning.
const HOSTS: usize = 6;
/// Agents that are upgraded too.
const REAL: usize = 2;
