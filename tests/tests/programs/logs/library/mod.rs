//! The client library against real agents and brokers, and the other ways for applications that its manual shows.

mod c_programs;
mod manual;

use crate::access::client::{HttpClient, encode_form};
use crate::access::support::TestStrobe;
use crate::logs::harness::{LogAgent, Server, entries_of, lines_of, numbered};
use std::path::PathBuf;
use std::time::Duration;
use strobe_log::{Field, FlushOutcome, Level, Logger};
use strobe_tests::{Folder, pause, reserve_address, wait};

/// A server, and an agent whose only log input is the socket.
struct SocketFleet {
    server: Server,
    agent: LogAgent,
    socket: PathBuf,
    folder: Folder,
}

impl SocketFleet {
    fn start(name: &str) -> Self {
        let folder = Folder::new(name);
        let server = Server::start(&folder, &[]);
        let socket = folder.path().join("log.sock");
        let mut agent =
            LogAgent::without_logs(&folder.path().join("web"), &server.quic, &server.dir);
        agent.program.command().arg("--log-socket").arg(&socket);
        agent.program.start();
        wait("the agent listens", || socket.exists());
        Self { server, agent, socket, folder }
    }
}

#[track_caller]
fn deliver(logger: &Logger) {
    wait("all is delivered", || logger.flush(Duration::from_secs(1)) == FlushOutcome::Delivered);
}

fn search(http: &HttpClient, query: &str) -> Vec<String> {
    let form = encode_form(&[("query", query), ("direction", "forward")]);
    lines_of(&entries_of(&http.json(&format!("/loki/api/v1/query_range?{form}"))))
}

#[test]
fn records_are_stored_once_while_agent_and_broker_are_killed() {
    let mut fleet = SocketFleet::start("log-library-kills");
    let builder = Logger::builder("shop").label("instance", "claimed").socket(&fleet.socket);
    let builder = builder.spool(fleet.folder.path().join("spool")).block_when_full(Duration::MAX);
    let logger = builder.capture_panics(false).build().unwrap();

    // An agent that is killed during its enrolment has spent its token, and has no certificate.
    wait("it is enrolled", || fleet.server.metric(r#"up{instance="web"}"#) == Some(1));

    let rounds = std::env::var("STROBE_ROUNDS").map_or(4, |text| text.parse().unwrap());
    for round in 0..rounds {
        for line in numbered(500 * round..500 * (round + 1)) {
            logger.log(Level::Warn, line, &[Field::new("user", &"alice")]);
        }
        pause(round * 7 % 30);
        if round % 2 == 0 {
            fleet.agent.program.kill();
            fleet.agent.program.start();
        } else {
            fleet.server.program.kill();
            fleet.server.restart();
            // The agent would need some seconds to notice.
            fleet.agent.program.kill();
            fleet.agent.program.start();
        }
        deliver(&logger);
    }

    let uid = nix::unistd::geteuid();
    let labels =
        format!(r#"instance="web", exported_instance="claimed", input="socket", uid="{uid}""#);
    let query =
        format!(r#"{{service_name="shop", {labels}}} | user="alice" | detected_level="warn""#);
    assert_eq!(fleet.server.lines(&query), numbered(0..500 * rounds));
}

#[test]
fn drops_show_as_a_gap_marker_and_in_the_agents_metrics() {
    let fleet = SocketFleet::start("log-library-drops");
    let link = fleet.folder.path().join("link.sock");
    let logger = Logger::builder("shop")
        .socket(&link)
        .buffer_bytes(64 << 10)
        .capture_panics(false)
        .build()
        .unwrap();
    (0..5000).for_each(|_| logger.log(Level::Info, format_args!("{:500}", "noise"), &[]));
    std::os::unix::fs::symlink(&fleet.socket, &link).unwrap();
    deliver(&logger);

    let dropped = logger.stats().dropped;
    let markers = fleet.server.lines(r#"{service_name="shop"} | strobe_gap="true""#);
    assert_eq!(
        markers
            .iter()
            .map(|line| line.split(' ').nth(1).unwrap().parse::<u64>().unwrap())
            .sum::<u64>(),
        dropped
    );
    assert!(dropped > 0);
    let metric = r#"strobe_log_input_lost_records_total{input="socket"}"#;
    wait(metric, || fleet.server.metric(metric) >= Some(dropped));
}

#[test]
fn a_broker_takes_records_over_https_once_and_only_within_the_keys_scope() {
    let strobe = TestStrobe::start("log-library-broker", &["--https", "always"]);
    let reader = strobe.with_key(&strobe.create_key("reader", "viewer", ""));
    let [shop, bank] = ["shop", "bank"].map(|team| {
        let key = strobe.create_key(team, "writer", &format!(r#"{{team="{team}"}}"#));
        strobe.with_key(&key);
        key
    });
    let spool = strobe.folder.path().join("spool");
    let urls = format!("https://{}, {}/", reserve_address(), strobe.http.url());
    let open = |key: &str| {
        let builder =
            Logger::builder("orders").label("team", "shop").spool(&spool).capture_panics(false);
        builder
            .broker(&urls)
            .key(format!("{key}\r\n"))
            .ca_file(strobe.dir() + "/authority.crt")
            .build()
            .unwrap()
    };

    for (key, status) in [("wrong", "status 401"), (&bank, "status 403")] {
        let logger = open(key);
        logger.log(Level::Info, status, &[]);
        wait(status, || logger.stats().delivery_error.is_some_and(|why| why.contains(status)));
    }
    assert_eq!(search(&reader, r#"{team="shop"}"#), [""; 0]);

    // The copy stands for a process that ended before it saw the acknowledgement.
    let copy = strobe.folder.path().join("copy");
    assert!(
        std::process::Command::new("cp")
            .arg("-r")
            .args([&spool, &copy])
            .status()
            .unwrap()
            .success()
    );
    for _ in 0..2 {
        let logger = open(&shop);
        wait("the spool is delivered", || logger.stats().delivered == 2);
        drop(logger);
        std::fs::remove_dir_all(&spool).unwrap();
        let _ = std::fs::rename(&copy, &spool);
    }
    assert_eq!(search(&reader, r#"{team="shop", host=~".+"}"#), ["status 401", "status 403"]);
}
