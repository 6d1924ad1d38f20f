//! A broker that is away for longer than an agent's ring lasts, with real processes.

use strobe_broker::control;
use strobe_store::{OpenedStore, StoreConfig};
use strobe_tests::{Folder, Process, free_address, pause, run, wait};
use strobe_wire::message::ApiRequest;

fn metrics(dir: &str) -> Option<String> {
    let (path, method) = ("/metrics".to_owned(), "GET".to_owned());
    let request = ApiRequest { method, path, ..ApiRequest::default() };
    let answer = control::ask(dir.as_ref(), request, strobe_tests::WAIT_LIMIT).ok()?;
    (answer.status == 200).then(|| String::from_utf8_lossy(&answer.body).into_owned())
}

/// The sum of a metric over its labels.
fn sum(metrics: &str, name: &str) -> u64 {
    let of = |line: &str| line.strip_prefix(name)?.split(' ').nth(1)?.parse::<u64>().ok();
    metrics.lines().filter_map(of).sum()
}

/// The ring lasts some three seconds here. The broker is killed for eight, the agent ends meanwhile and
/// starts again: every frame of both its lives is stored once, and none is told as lost.
#[test]
fn a_broker_that_is_away_costs_no_frame_and_neither_does_a_restart_meanwhile() {
    let folder = Folder::new("spool");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let (broker_dir, agent_dir, listen) = (path("broker"), path("agent"), free_address());
    let start_broker = || {
        let args = ["--dir", &broker_dir, "--broker-listen", &listen];
        let mut broker = Process::start("strobe-broker", &args);
        broker.line();
        broker
    };
    let mut broker = start_broker();
    let (ok, token, error) = run("strobe", &["token", "create", "--dir", &broker_dir]);
    assert!(ok, "{error}");
    let start_agent = || {
        let own = ["--dir", &agent_dir, "--interval", "100ms", "--ring-slots", "128"];
        let args = [&["--broker", &listen, "--token", token.trim()][..], &own].concat();
        Process::start("strobe-agent", &args)
    };
    let accepted =
        || metrics(&broker_dir).map_or(0, |m| sum(&m, "strobe_broker_frames_stored_total"));
    let mut agent = start_agent();
    wait("frames come", || 50 < accepted());
    broker.kill();
    let spool = folder.path().join("agent/spool");
    wait("frames wait on the disk", || spool.exists());
    pause(4_000);
    assert!(agent.terminate(), "SIGTERM ends it well without a broker, too");
    let mut agent = start_agent();
    pause(6_000);
    let mut broker = start_broker();
    wait("all of it was sent", || !spool.exists());
    let said = metrics(&broker_dir).expect("it answers");
    assert_eq!(sum(&said, "strobe_broker_frames_lost_total"), 0, "{said}");
    assert!(agent.terminate() && broker.terminate(), "SIGTERM ends both well");
    let config = StoreConfig::at(folder.path().join("broker/store"));
    let OpenedStore { recovery, .. } = OpenedStore::open(config, 0).expect("it opens");
    assert_eq!(recovery.damage, Vec::<String>::new());
    assert_eq!(recovery.seen.len(), 2, "two lives");
    for seen in &recovery.seen {
        let &[(1, last)] = &seen.ranges[..] else { panic!("a hole: {:?}", seen.ranges) };
        assert!(100 < last, "{last}");
    }
}

/// The ring would last for two minutes, but does not outlast the agent.
#[test]
fn an_agent_that_is_killed_during_an_outage_has_spooled_its_rows_and_reports_the_rest() {
    let folder = Folder::new("spool-killed");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let (broker_dir, agent_dir, listen) = (path("broker"), path("agent"), free_address());
    let start_broker = || {
        let mut broker =
            Process::start("strobe-broker", &["--dir", &broker_dir, "--broker-listen", &listen]);
        broker.line();
        broker
    };
    let mut broker = start_broker();
    let (_, token, _) = run("strobe", &["token", "create", "--dir", &broker_dir]);
    let start_agent = || {
        Process::start(
            "strobe-agent",
            &["--broker", &listen, "--token", token.trim(), "--dir", &agent_dir],
        )
    };
    let mut agent = start_agent();
    wait("frames come", || {
        metrics(&broker_dir).is_some_and(|said| sum(&said, "strobe_broker_frames_stored_total") > 0)
    });

    assert!(broker.terminate());
    pause(20_000);

    // Right after each write to the spool, nothing would be lost.
    let unsaved_frames = || {
        let note = std::fs::read(folder.path().join("agent/unsaved")).unwrap();
        let number = |at: usize| u64::from_le_bytes(note[at..at + 8].try_into().unwrap());
        number(24) + 1 - number(16)
    };
    wait("some frames are only in memory", || unsaved_frames() > 0);
    agent.kill();
    let lost = unsaved_frames();
    let spool = folder.path().join("agent/spool");
    assert!(spool.exists());

    let _broker = start_broker();
    let _agent = start_agent();
    wait("all of it was sent", || !spool.exists());
    let (_, count, _) =
        run("strobe", &["query", "count_over_time(node_load1[1h])", "--dir", &broker_dir]);
    assert!(count.split_whitespace().last().unwrap().parse::<u32>().unwrap() >= 12, "{count}");
    wait("the loss is reported", || {
        let name = "strobe_broker_frames_lost_total{reason=\"killed\"}";
        metrics(&broker_dir).is_some_and(|said| sum(&said, name) == lost)
    });
}
