//! Queries that reach beyond the local logs.

use super::database::MariaDb;
use super::{
    ALL, DAY_NS, MINUTE_NS, SECOND_NS, archive_metric, count, loki, push, push_with, search, texts,
    timed_lines, wait_until_up,
};
use crate::access::client::HttpClient;
use crate::access::support::TestStrobe;
use crate::logs::harness::{HOUR_NS, Server, entries_of, program_path, wall_ns};
use nix::sys::signal::Signal;
use serde_json::json;
use std::process::Command;
use strobe_tests::{Folder, wait};

#[test]
fn expired_lines_are_read_from_the_archive_within_the_requesters_rights() {
    let mut database = MariaDb::start("queries");
    let mut strobe = TestStrobe::start("archive-queries", &[&database.flag()]);
    let admin = &strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let shop = &strobe.with_key(&strobe.create_key("shop", "viewer", SHOP));

    // For the next 5 minutes, five lines a second cross the boundary while they are queried.
    let now_ns = wall_ns();
    let lines = [
        timed_lines("old", 600, now_ns - 9 * DAY_NS, 5 * MINUTE_NS),
        timed_lines("near", 1500, now_ns - HOUR_NS, SECOND_NS / 5),
        timed_lines("new", 10, now_ns - MINUTE_NS, 1),
    ]
    .concat();
    push(admin, "shop", &lines);
    push(admin, "bank", &timed_lines("secret", 5, now_ns - 3 * DAY_NS, 1));
    let elsewhere = json!({ "strobe_outputs": "redis" });
    push_with(admin, "cache", &timed_lines("routed", 3, now_ns - 51 * MINUTE_NS, 1), &elsewhere);
    database.wait_for_lines(lines.len() + 5);

    assert!(strobe.broker.terminate());
    strobe
        .command_line
        .args(["--set=broker.logs.retention=1h", "--set=broker.logs.query_time=20s"]);
    strobe.restart();
    wait_until_up(admin);
    strobe.command(&["store", "resume-expiry"]).unwrap();
    wait("the old lines have expired", || {
        let stats = loki(admin, "index/stats", &[("query", BANK)]);
        stats["entries"] == 5
    });

    let all = texts(&lines);
    assert_eq!(search(admin, SHOP, "forward", 5000), all);
    assert_eq!(search(admin, SHOP, "forward", 700), all[..700]);
    assert_eq!(search(admin, SHOP, "backward", 2000), all[all.len() - 2000..]);
    assert_eq!(count(admin, SHOP), all.len());
    assert_eq!(count(admin, ALL), all.len() + 5 + 3);
    let filtered = format!("{SHOP} |= `old 59` or `new 9` != `591` |~ `[19]$` != `' OR 1=1 --`");
    assert_eq!(search(admin, &filtered, "backward", 10), ["old 59", "old 599", "new 9"]);
    assert_eq!(count(admin, &format!("{SHOP} |= `OLD`")), 0);

    let services = |http: &HttpClient| loki(http, "label/service_name/values", &[])["data"].clone();
    assert_eq!(services(admin), json!(["bank", "cache", "shop"]));
    assert_eq!(services(shop), json!(["shop"]));
    assert_eq!(count(shop, ALL), all.len());
    assert_eq!(search(shop, &format!("{ALL} |= `secret`"), "forward", 10), [""; 0]);
    assert_eq!(loki(admin, "index/stats", &[("query", BANK)])["entries"], 5);

    // A deletion that is requested during an outage is carried out after it.
    database.kill();
    assert_lacks_the_archive(admin);
    for query in [BANK, &format!("{SHOP} |= `old 1`")] {
        strobe.command(&["logs", "delete", query, "--from", "15d", "-y"]).unwrap();
    }
    assert!(admin.get("/loki/api/v1/delete").text.contains("received"));
    database.restart();
    database.wait_for_lines(lines.len() - 111);
    wait("the deletions are listed as done", || {
        !admin.get("/loki/api/v1/delete").text.contains("received")
    });
    assert_eq!(database.rows("SELECT DISTINCT service_name FROM strobe_log_streams"), ["shop"]);
    assert_eq!(count(admin, SHOP), all.len() - 111);

    // A database that hangs does not keep the broker from stopping.
    database.process.as_ref().unwrap().signal(Signal::SIGSTOP);
    push(admin, "shop", &timed_lines("meanwhile", 1, wall_ns(), 1));
    wait("the lag shows", || archive_metric(admin, "lag_seconds") >= 2);
    assert!(strobe.broker.terminate());
}

/// The writer takes minutes to give up, and later queries must not each wait meanwhile.
#[test]
fn only_the_first_query_waits_for_a_database_that_hangs() {
    let database = MariaDb::start("hang");
    let folder = Folder::new("archive-hang");
    let limits = ["--set=broker.logs.retention=1h", "--set=broker.logs.query_time=9s"];
    let server = Server::start(&folder, &[&database.flag(), limits[0], limits[1]]);
    let http = &HttpClient::new(&server.http);
    wait_until_up(http);

    let process = database.process.as_ref().unwrap();
    process.signal(Signal::SIGSTOP);
    push(http, "shop", &timed_lines("meanwhile", 1, wall_ns(), 1));
    let path = format!("/loki/api/v1/query_range?query={}&since=2d", strobe_tests::escape(SHOP));
    wait("a query does not wait", || {
        let text = http.get(&path).text;
        text.contains("meanwhile 0") && text.contains("its database is unreachable")
    });

    process.signal(Signal::SIGCONT);
    database.wait_for_lines(1);
    wait("the archive is read again", || {
        let text = http.get(&path).text;
        text.contains("meanwhile 0") && !text.contains("the MySQL archive")
    });
}

/// The local lines are returned with a warning, and a query about recent times has none.
fn assert_lacks_the_archive(http: &HttpClient) {
    let answer = loki(http, "query_range", &[("query", &format!("{SHOP} |~ `old|new`"))]);
    assert_eq!(entries_of(&answer).len(), 10);
    assert!(
        answer["warnings"].to_string().contains("the MySQL archive cannot be read"),
        "{answer}"
    );

    let query = strobe_tests::escape(SHOP);
    let recent = http.json(&format!("/loki/api/v1/query_range?query={query}&since=30m"));
    assert!(recent["warnings"].is_null(), "{recent}");
}

#[test]
fn a_broker_with_an_empty_disk_returns_every_byte_that_was_archived() {
    let database = MariaDb::start("bytes");
    let folder = Folder::new("archive-bytes");
    let mut server = Server::start(&folder, &[&database.flag()]);
    let mut agent = server.agent(&folder, "web", &[]);

    let mut file = b"plain\n'); DROP TABLE strobe_log_lines; -- ? :name \\\n".to_vec();
    file.extend("ERROR \u{1f600} caf\u{e9}\n".as_bytes());
    file.extend(b"bytes ".iter().copied().chain(0x20..=0xff).chain(*b"\x01\x1b\n"));
    file.extend(b"long ".repeat(60_000).into_iter().chain(*b"\nthe end\n"));
    std::fs::write(agent.logs.join("app.log"), file).unwrap();
    let http = &HttpClient::new(&server.http);
    let metadata = json!({ "note": "a \"quote\", \u{0} and \u{1f600}", "empty_line": "yes" });
    let mut pushed = timed_lines("nul \u{0}", 2, wall_ns() - MINUTE_NS, 0);
    pushed[1].text.clear();
    push_with(http, "it's \"odd\" \u{1f600}", &pushed, &metadata);
    database.wait_for_lines(8);

    let print = |server: &Server, query: &str| {
        let mut command = Command::new(program_path("strobe"));
        let output = command.args(["logs", "--json", query, "--dir"]).arg(&server.dir).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    let queries = [ALL, "{service_name=\"it's \\\"odd\\\" \u{1f600}\"}", "|= \"\\xfe\\xff\""];
    let before = queries.map(|query| print(&server, query));
    assert_eq!(before.each_ref().map(|text| text.lines().count()), [8, 2, 1]);

    agent.program.kill();
    server.program.kill();
    std::fs::remove_dir_all(&server.dir).unwrap();
    server.restart();
    wait_until_up(http);
    assert!(queries.map(|query| print(&server, query)) == before, "the lines differ");
}

/// Ends the day for which a shortened retention waits, and has its lines removed.
fn remove_expired_lines(server: &Server) {
    for words in [["store", "resume-expiry"], ["logs", "compact"]] {
        let mut command = Command::new(program_path("strobe"));
        let output = command.args(words).arg("--dir").arg(&server.dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
fn lines_that_a_rule_has_removed_stay_readable_without_the_rule() {
    let database = MariaDb::start("rule");
    let folder = Folder::new("archive-rule");
    let mut server = Server::start(&folder, &[&database.flag()]);
    let http = &HttpClient::new(&server.http);
    let lines = timed_lines("old", 5, wall_ns() - 3 * DAY_NS, 1);
    push(http, "shop", &lines);
    database.wait_for_lines(5);

    for rules in [format!("{SHOP}=1h"), String::new()] {
        server.program.stop();
        server.program.command().env("STROBE_LOGS_RETENTION_RULES", rules);
        server.restart();
        wait_until_up(http);
        remove_expired_lines(&server);
        assert_eq!(search(http, SHOP, "forward", 10), texts(&lines));
    }

    database.rows("DELETE FROM strobe_log_lines");
    assert_eq!(count(http, SHOP), 0, "they came from the archive");
}

/// The database cannot learn during an outage what a broker has removed, so the broker has to remember it.
#[test]
fn lines_that_were_removed_during_an_outage_stay_readable() {
    let mut database = MariaDb::start("removed");
    let folder = Folder::new("archive-removed");
    let mut server = Server::start(&folder, &[&database.flag()]);
    let http = &HttpClient::new(&server.http);
    let lines = timed_lines("old", 5, wall_ns() - 3 * DAY_NS, 1);
    push(http, "shop", &lines);
    database.wait_for_lines(5);

    database.kill();
    server.program.stop();
    server.program.command().env("STROBE_LOGS_RETENTION", "1h");
    server.restart();
    remove_expired_lines(&server);
    server.program.stop();

    database.restart();
    server.program.command().env_remove("STROBE_LOGS_RETENTION");
    server.restart();
    wait_until_up(http);
    assert_eq!(search(http, SHOP, "forward", 10), texts(&lines));

    database.rows("DELETE FROM strobe_log_lines");
    assert_eq!(count(http, SHOP), 0, "they came from the archive");
}

#[test]
fn a_cluster_archives_each_line_once_and_counts_it_once() {
    let database = MariaDb::start("cluster");
    let all =
        TestStrobe::start_cluster("archive", &[&database.flag(), "--set=broker.logs.retention=2h"]);
    let key = all[0].create_key("admin", "administrator", "");
    let clients = all.each_ref().map(|strobe| strobe.with_key(&key));

    // These are about to expire, so a query finds them both in the archive and on a broker.
    let lines = timed_lines("line", 300, wall_ns() - 110 * MINUTE_NS, 1);
    for (http, some) in clients.iter().zip(lines.chunks(100)) {
        push(http, "shop", some);
    }
    database.wait_for_lines(300);
    let check = |http: &HttpClient| {
        let is_whole = || loki(http, "query_range", &[("query", SHOP)])["warnings"].is_null();
        wait("all brokers answer", is_whole);
        assert_eq!(search(http, SHOP, "backward", 1000), texts(&lines));
        assert_eq!(count(http, SHOP), 300);
    };
    clients.iter().for_each(check);

    // The receiver of a drain has lines that another broker has archived.
    all[0].command(&["cluster", "drain", "3"]).unwrap();
    database.wait_for("SELECT broker_id FROM strobe_log_writers WHERE is_drained", &["3"]);
    for (http, service) in clients.iter().zip(["first", "second"]) {
        push(http, service, &timed_lines("later", 1, wall_ns(), 1));
    }
    database.wait_for_lines(302);
    assert_eq!(database.rows("SELECT SUM(line_count) FROM strobe_log_streams"), ["302"]);

    // It is no longer a voter well before it leaves, and a query may find it gone in between.
    wait("the broker has left", || {
        all[0].owner("GET", "cluster", &[]).text.matches("\"stage\"").count() == 2
    });
    check(&clients[0]);
}

const SHOP: &str = r#"{service_name="shop"}"#;
const BANK: &str = r#"{service_name="bank"}"#;
