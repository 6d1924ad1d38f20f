//! The reporting tables, over TLS and with the privileges that the manual lists.

use super::database::MariaDb;
use super::{push, timed_lines};
use crate::access::client::{HttpClient, now_ms};
use crate::logs::harness::{Server, wall_ns};
use strobe_store::RemoteSeries;
use strobe_tests::{Folder, reserve_address, wait};
use strobe_wire::schema::Labels;

#[test]
fn rollups_alerts_rules_and_settings_are_written_over_tls() {
    let folder = Folder::new("archive-reports");
    let file = |name: &str, text: &str| {
        std::fs::write(folder.path().join(name), text).unwrap();
        format!("{}/{name}", folder.text())
    };
    let [own, other] =
        [(); 2].map(|()| rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap());
    let tls = [
        format!("--ssl-cert={}", file("server.pem", &own.cert.pem())),
        format!("--ssl-key={}", file("server.key", &own.signing_key.serialize_pem())),
    ];
    let database = MariaDb::start_with_accounts("reports", &tls);
    database.rows(
        "CREATE USER strobe IDENTIFIED BY 'correct horse' REQUIRE SSL; \
         GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, DROP ON logs.* TO strobe",
    );

    let args = [
        database.flag(),
        format!("--set=broker.mysql.ca={}", file("ca.pem", &other.cert.pem())),
        format!("--set=broker.mysql.password_file={}", file("password", "wrong\n")),
        format!("--set=broker.alerts.rules={}", file("rules.yml", RULES)),
        format!("--set=broker.scale_webhook=http://{}/hook/hunter2", reserve_address()),
        "--set=broker.mysql.reports=alerts,rules,settings".to_owned(),
        "--set=broker.mysql.rollups=shop_.*".to_owned(),
    ];
    let mut server = Server::start(&folder, &args.each_ref().map(String::as_str));
    let http = &HttpClient::new(&server.http);
    let hour_ms = (now_ms() / HOUR_MS - 3) * HOUR_MS;
    write_samples(http, hour_ms);
    push(http, "shop", &timed_lines("line", 3, wall_ns(), 1));

    // Both files are read again for each attempt.
    wait("the certificate is refused", || server.program.output().contains("peer certificate"));
    file("ca.pem", &own.cert.pem());
    wait("the password is refused", || server.program.output().contains("Access denied"));
    file("password", "\u{feff}correct horse\r\n");
    database.wait_for_lines(3);

    database.wait_for(
        "SELECT name, labels, minimum, maximum, total, sample_count, last_sample, is_complete \
         FROM strobe_metric_rollups ORDER BY time",
        &[
            "shop_orders\t{\"site\":\"a\"}\t1\t5\t9\t3\t3\t1",
            "shop_orders\t{\"site\":\"a\"}\t7\t7\t7\t1\t7\t1",
        ],
    );
    database.wait_for(
        "SELECT kind, expression FROM strobe_rules WHERE name = 'Always'",
        &["alerting\tvector(1)"],
    );
    let alert = "SELECT summary, ends_at IS NULL FROM strobe_alerts WHERE name = 'Always'";
    database.wait_for(alert, &["it's on\t1"]);
    let settings = database.rows("SELECT name, value FROM strobe_settings").join("\n");
    assert!(settings.contains("broker.mysql.retention\t365d"), "{settings}");
    assert!(!settings.contains("hunter2") && !settings.contains("horse"), "{settings}");

    server.program.stop();
    file("rules.yml", &RULES.replace("vector(1)", "vector(1) > 2"));
    server.restart();
    database.wait_for(alert, &["it's on\t0"]);
}

/// Writes samples on both edges of an hour, and one that belongs to the next.
fn write_samples(http: &HttpClient, hour_ms: i64) {
    let samples = [(0, 1.0), (60_000, 5.0), (HOUR_MS - 1, 3.0), (HOUR_MS, 7.0)];
    let series = ["shop_orders", "other_orders"].map(|name| RemoteSeries {
        labels: Labels::of(&[("__name__", name), ("site", "a")]),
        samples: samples.map(|(after_ms, value)| (hour_ms + after_ms, value)).to_vec(),
    });
    let headers = ["Content-Type: application/x-protobuf", "Content-Encoding: snappy"];
    let body = strobe_broker::remote_write::encode(&series);
    assert_eq!(http.send("POST /api/v1/write", &headers, &body).status, 204);
}

const HOUR_MS: i64 = 3_600_000;
const RULES: &str = r#"
groups:
  - name: tests
    interval: 1s
    rules:
      - alert: Always
        expr: vector(1)
        annotations: {summary: "it's on"}
"#;
