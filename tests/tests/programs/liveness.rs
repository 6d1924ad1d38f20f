//! Who is gone is gone: `up` of hosts with real programs, over kills of agents and of brokers.

use crate::support::{Agents, Cluster};
use strobe_tests::{Folder, Process, fake_procfs, free_address, http_get, pause, query, run, wait};

/// A broker with a dashboard, and agents of its own.
struct Site {
    dir: Folder,
    viz: String,
    broker: String,
}

impl Site {
    fn new(name: &str) -> Self {
        Self { dir: Folder::new(name), viz: free_address(), broker: free_address() }
    }

    fn start(&self) -> Process {
        let args = ["up", "--no-agent", "--dir", self.dir.text(), "--listen", &self.viz];
        let process =
            Process::start("strobe", &[&args[..], &["--broker-listen", &self.broker]].concat());
        wait("the broker is ready", || {
            http_get(&self.viz, "/-/ready").is_ok_and(|(status, _)| status == 200)
        });
        process
    }

    fn command(&self, args: &[&str]) -> String {
        let (ok, said, why) = run("strobe", &[args, &["--dir", self.dir.text()]].concat());
        assert!(ok, "{args:?}: {why}");
        said
    }

    fn agent(&self, name: &str, more: &[&str]) -> Process {
        let token = self.command(&["token", "create"]);
        let own = self.dir.path().join(name);
        fake_procfs(&own.join("proc"));
        let (own_text, proc) = (own.display().to_string(), own.join("proc").display().to_string());
        let args = ["--broker", &self.broker, "--token", token.trim(), "--dir", &own_text];
        let own = ["--procfs", &proc, "--instance", name];
        Process::start("strobe-agent", &[&args[..], &own, more].concat())
    }

    /// The instances of a query's series.
    fn instances(&self, expression: &str) -> Vec<String> {
        let all = query(&self.viz, expression);
        let name =
            |series: &serde_json::Value| series["metric"]["instance"].as_str().map(str::to_owned);
        let mut names: Vec<String> = all.iter().filter_map(name).collect();
        names.sort();
        names
    }
}

/// `up == 0` is the commonest rule there is, so every host needs the series.
#[test]
fn a_host_that_dies_is_down_and_one_out_of_use_is_gone() {
    let site = Site::new("liveness");
    let mut strobe = site.start();
    let (mut a, _b) = (site.agent("a", &[]), site.agent("b", &[]));
    let up = "up{job=\"node\"} == 1";
    wait("both are up", || site.instances(up) == ["a", "b"]);

    a.kill();
    let seconds = wait("one is down", || site.instances("up == 0") == ["a"]);
    println!("down {seconds:.1} s after the kill");
    assert_eq!(site.instances(up), ["b"]);
    assert_eq!(site.instances("node_load1"), ["b"], "what it told last is not answered any more");

    // Whoever was away does not know who is alive, and says nothing until it does.
    assert!(strobe.terminate(), "SIGTERM ends it well");
    let _strobe = site.start();
    wait("the other one is heard again", || {
        !site
            .instances("node_load1{instance=\"b\"} and time() - timestamp(node_load1) < 3")
            .is_empty()
    });
    pause(6_000);
    assert_eq!(site.instances("min_over_time(up[10m]) == 1"), ["b"], "no false 0");

    site.command(&["hosts", "revoke", "a"]);
    wait("it is no host any more", || site.instances("up") == ["b"]);
}

/// A series that has ended must not stay in answers for five more minutes.
#[test]
fn what_a_host_does_not_have_any_more_is_not_answered() {
    let site = Site::new("ends");
    let _strobe = site.start();
    let _agent = site.agent("a", &["--collector.process"]);
    let proc = site.dir.path().join("a/proc");
    let numbers = "1 ".repeat(17);
    let with = |file: &str, line: &str| (proc.join(file), format!("{line}\n"));
    let things = [
        (with("diskstats", &format!("8 0 sdx {numbers}")), "node_disk_io_now{device=\"sdx\"}"),
        (with("stat", "cpu77 1 2 3 4 5 6 7 8 9 10"), "node_cpu_seconds_total{cpu=\"77\"}"),
    ];
    for ((path, line), name) in things {
        let before = std::fs::read_to_string(&path).unwrap();
        let with = match before.split_once("\nintr") {
            Some((cpus, rest)) => format!("{cpus}\n{line}intr{rest}"),
            None => format!("{before}{line}"),
        };
        std::fs::write(&path, with).unwrap();
        wait(name, || site.instances(name).contains(&"a".to_owned()));
        std::fs::write(&path, before).unwrap();
        let seconds = wait(name, || site.instances(name).is_empty());
        println!("{name}: gone after {seconds:.1} s");
    }

    let process = "strobe_process_resident_bytes{pid=\"4242\"}";
    let own = std::fs::read_to_string("/proc/self/stat").unwrap();
    let (_, rest) = own.split_once(' ').unwrap();
    std::fs::create_dir(proc.join("4242")).unwrap();
    std::fs::write(proc.join("4242/stat"), format!("4242 {rest}")).unwrap();
    wait(process, || !site.instances(process).is_empty());
    std::fs::remove_dir_all(proc.join("4242")).unwrap();
    let seconds = wait(process, || site.instances(process).is_empty());
    println!("{process}: gone after {seconds:.1} s");
}

/// Each host is told of by one broker: none says 0 of those that went to another one.
#[test]
fn a_host_that_changes_its_broker_stays_up() {
    let mut cluster = Cluster::start("alive", 3);
    let agents = Agents::start(&cluster, 6);
    let ups =
        |cluster: &Cluster, expression: &str| cluster.query(0, expression).0.into_keys().count();
    wait("all are up", || ups(&cluster, "up == 1") == 6);

    cluster.kill(2);
    agents.wait_until_all_are_heard();
    wait("those that went are told of by others", || ups(&cluster, "up == 1") == 6);
    cluster.restart(2);
    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();

    // As long as it takes to take somebody for dead who does not come, and to tell everybody once more.
    pause(32_000);
    assert_eq!(ups(&cluster, "min_over_time(up[10m]) == 1"), 6, "no false 0");
    let often = cluster.query(0, "max(count_over_time(up[30s]))").0;
    assert_eq!(often.len(), 1, "`up` has no recent sample");
    assert!(often.values().all(|count| *count <= 3), "told by more than one: {often:?}");

    agents.stop();
    wait("all are down", || ups(&cluster, "up == 0") == 6);
}
