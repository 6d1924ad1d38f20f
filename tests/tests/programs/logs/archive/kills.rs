//! Outages and crashes. `STROBE_ROUNDS` sets the number of kills, and `STROBE_SEED` their order.

use super::database::MariaDb;
use super::{DAY_NS, SECOND_NS, archive_metric, push, timed_lines, wait_until_up};
use crate::access::client::HttpClient;
use crate::logs::harness::{HOUR_NS, Server, wall_ns};
use std::hash::{DefaultHasher, Hash, Hasher};
use strobe_tests::{Folder, pause, wait};

#[test]
fn every_line_is_archived_once_whatever_is_killed() {
    let number = |name| Some(std::env::var(name).ok()?.parse::<u64>().expect("a number"));
    let rounds = number("STROBE_ROUNDS").unwrap_or(6);
    let seed = number("STROBE_SEED").unwrap_or(1);
    let mut database = MariaDb::start("kills");
    let folder = Folder::new("archive-kills");
    let mut server = Server::start(&folder, &[&database.flag()]);
    let http = &HttpClient::new(&server.http);
    let mut agent = server.agent(&folder, "web", &["--interval", "100ms"]);
    wait_until_up(http);
    database.slow_down_transactions();

    let mut written = Vec::new();
    let mut interrupted = 0;
    for round in 0..rounds {
        let roll = |what: &str, sides: u64| {
            let mut hasher = DefaultHasher::new();
            (seed, round, what).hash(&mut hasher);
            hasher.finish() % sides
        };
        let in_file: Vec<_> = (0..100).map(|line| format!("file {round} {line}")).collect();
        agent.append("app.log", &in_file);
        let pushed = timed_lines(&format!("push {round}"), 300, wall_ns() - DAY_NS, SECOND_NS);
        push(http, &format!("service-{}", round % 3), &pushed);
        written.extend(in_file.into_iter().chain(pushed.into_iter().map(|line| line.text)));

        // A kill at a random time would hardly ever meet a transaction, so two in three wait for one.
        if roll("waits", 3) > 0 {
            interrupted += u64::from(database.wait_for_transaction());
        }
        pause(roll("pause", 120));
        let victim = roll("victim", 3);
        if victim != 0 {
            server.program.kill();
        }
        if victim != 1 {
            database.kill();
            database.restart();
        }
        if victim != 0 {
            server.restart();
        }
    }

    agent.append("app.log", &["the end".to_owned()]);
    written.push("the end".to_owned());
    database.wait_for("SELECT COUNT(*) FROM strobe_log_lines WHERE line = 'the end'", &["1"]);
    wait("nothing is left", || archive_metric(http, "lag_seconds") == 0);
    agent.program.kill();

    // The primary key would hide a line that is inserted twice, but the streams' totals would not.
    let total = written.len().to_string();
    database.wait_for("SELECT SUM(line_count) FROM strobe_log_streams", &[&total]);
    let mut found = database.rows("SELECT line FROM strobe_log_lines");
    found.sort();
    written.sort();
    assert!(found == written, "{} lines were written, and {} archived", written.len(), found.len());
    println!(
        "{rounds} kills, {interrupted} within 120 ms of a transaction's start: {total} lines, each once"
    );
}

#[test]
fn an_outage_is_measured_and_an_emptied_database_is_filled_again() {
    let mut database = MariaDb::start("outage");
    let folder = Folder::new("archive-outage");
    let brief = r#"--set=broker.logs.retention_rules={service_name="brief"}=1h"#;
    let mut server = Server::start(&folder, &[&database.flag(), brief]);
    let http = &HttpClient::new(&server.http);
    push(http, "shop", &timed_lines("old", 10, wall_ns() - 5 * DAY_NS, 1));
    database.wait_for_lines(10);

    // Lines expire during the outage. On a slow machine, some do so before they arrive.
    database.kill();
    push(http, "shop", &timed_lines("waiting", 10, wall_ns(), 1));
    wait("the loss is counted", || {
        push(http, "brief", &timed_lines("lost", 7, wall_ns() - HOUR_NS + 7 * SECOND_NS, 0));
        pause(500);
        archive_metric(http, "lines_lost_total") > 0
    });
    assert_eq!(archive_metric(http, "lines_lost_total") % 7, 0);
    assert_eq!(archive_metric(http, "up"), 0);
    wait("the lag is a series, and the loss a finding", || {
        server.metric(r#"strobe_log_output_lag_seconds{output="mysql"}"#) > Some(0)
            && server.metric(r#"strobe_finding{code="log-archive-gap"}"#) == Some(1)
    });

    let of_shop = "SELECT COUNT(*) FROM strobe_log_lines JOIN strobe_log_streams USING (day, stream_id) \
                   WHERE service_name = 'shop'";
    database.restart();
    database.wait_for(of_shop, &["20"]);
    server.program.stop();
    database.rows("DROP DATABASE logs; CREATE DATABASE logs");
    server.restart();
    database.wait_for(of_shop, &["20"]);

    // Retention drops whole partitions.
    let partitions = "SELECT COUNT(*) FROM information_schema.PARTITIONS \
                      WHERE TABLE_NAME = 'strobe_log_lines'";
    let before: usize = database.rows(partitions)[0].parse().unwrap();
    server.program.stop();
    server.program.command().arg("--set=broker.mysql.retention=2d");
    server.restart();
    database.wait_for(of_shop, &["10"]);
    assert_eq!(
        database.rows("SELECT COUNT(*) FROM strobe_log_lines WHERE line LIKE 'old%'"),
        ["0"]
    );
    assert!(database.rows(partitions)[0].parse::<usize>().unwrap() < before);
}
