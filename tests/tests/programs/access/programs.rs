//! The distribution's Prometheus, vmagent and curl over HTTPS with keys, and the requests that Grafana makes.

use crate::access::client::{HttpClient, repeat};
use crate::access::support::{TestStrobe, now_ms, reserve_address, until_available};
use serde_json::{Value, json};
use std::process::Command;
use strobe_tests::{Process, escape, wait};
use strobe_wire::schema::Labels;

#[test]
fn prometheus_scrapes_writes_and_posts_alerts_with_keys() {
    let strobe = TestStrobe::start("programs-prometheus", &["--https", "always"]);
    let viewer = save_keys(&strobe);
    let write = |way: &str, field: &str, credentials: Value| {
        json!({
            "name": way, "url": strobe.http.url() + "/api/v1/write", field: credentials,
            "tls_config": { "ca_file": AUTHORITY }, "queue_config": { "batch_send_deadline": "1s" },
            "write_relabel_configs": [{ "target_label": "way", "replacement": way }],
        })
    };
    let mut config = scrape_config(&strobe);
    config["global"]["evaluation_interval"] = json!("1s");
    config["rule_files"] = json!(["rules.yml"]);
    config["alerting"] = json!({ "alertmanagers": [target(&strobe, "operator.key")] });
    config["remote_write"] = json!([
        write("bearer", "authorization", json!({ "credentials_file": "writer.key" })),
        write("basic", "basic_auth", json!({ "username": "any", "password_file": "writer.key" })),
        write("viewer", "authorization", json!({ "credentials_file": "viewer.key" })),
    ]);
    save(&strobe, "config.yml", &config.to_string());
    save(&strobe, "rules.yml", RULES);

    let args =
        ["--config.file=config.yml", "--storage.tsdb.path=data", "--rules.alert.resend-delay=1s"];
    let _prometheus = start(
        &strobe,
        Command::new("prometheus").args(args).args(["--web.listen-address", &reserve_address()]),
    );
    strobe.wait_for_line("server returned HTTP status 403");
    viewer.wait_for("/api/v1/label/way/values", |ways| ways["data"] == json!(["basic", "bearer"]));
    wait_for_scrape(&viewer);
    viewer.wait_for("/api/v2/alerts", |alerts| alerts[0]["labels"]["alertname"] == "Always");

    strobe.command(&["key", "revoke", "writer"]).unwrap();
    strobe.wait_for_line("server returned HTTP status 401");
}

#[test]
fn vmagent_scrapes_and_writes_with_keys() {
    let bearer = ["-remoteWrite.bearerTokenFile=writer.key"];
    let basic =
        ["-remoteWrite.basicAuth.username=any", "-remoteWrite.basicAuth.passwordFile=writer.key"];
    for credentials in [&bearer[..], &basic] {
        let strobe = TestStrobe::start("programs-vmagent", &["--https", "always"]);
        let viewer = save_keys(&strobe);
        save(&strobe, "config.yml", &scrape_config(&strobe).to_string());

        let mut command = Command::new("vmagent");
        command.args(["-promscrape.config=config.yml", "-httpListenAddr", &reserve_address()]);
        command.args(["-remoteWrite.url", &(strobe.http.url() + "/api/v1/write")]);
        command.args(["-remoteWrite.tlsCAFile", AUTHORITY, "-remoteWrite.tmpDataPath=queue"]);
        let _vmagent = start(&strobe, command.args(credentials));
        wait_for_scrape(&viewer);
    }
}

/// Grafana itself is not run. These requests follow its source: `pkg/promlib` for queries, `pkg/services/ngalert`
/// for the pages of rules and of an Alertmanager data source, and `pkg/util/proxyutil` for the headers.
#[test]
fn the_requests_of_grafana_work_with_keys() {
    let strobe = TestStrobe::start("programs-grafana", &["--https", "always"]);
    let (viewer, operator) = (save_keys(&strobe), client(&strobe, "operator"));
    let series = Labels::of(&[("__name__", "orders")]);
    until_available(|| client(&strobe, "writer").write(std::slice::from_ref(&series), 7.0));
    until_available(|| {
        operator.post_json("rules/save", &json!({ "name": "a.yml", "yaml": RULES }))
    });

    let range = format!("query=orders&start={0}&end={0}&step=15", now_ms() / 1000 + 1);
    for (path, form, wanted) in [
        ("/api/v1/query", "query=1%2B1&time=4", "\"2\""),
        ("/api/v1/query_range", &range, "\"7\""),
        ("/api/v1/series", "match%5B%5D=orders", "orders"),
        ("/api/v1/labels", "limit=40000", "__name__"),
        ("/api/v1/label/__name__/values", "", "orders"),
        ("/api/v1/metadata", "", "success"),
        ("/api/v1/status/buildinfo", "", "version"),
        ("/api/v1/rules", "", "Always"),
        ("/api/v1/alerts", "", "Always"),
        ("/api/v2/status", "", "versionInfo"),
        ("/api/v2/alerts", "", "Always"),
        ("/api/v2/alerts/groups", "", "Always"),
        ("/api/v2/silences", "", "[]"),
    ] {
        let mut curl = Command::new("curl");
        curl.current_dir(strobe.folder.path()).args(CURL_ARGS).arg(strobe.http.url() + path);
        curl.args(["--data", form].iter().filter(|_| !form.is_empty()));
        let stranger = curl.output().unwrap();
        assert!(String::from_utf8_lossy(&stranger.stderr).contains("401"), "{stranger:?}");

        curl.args(["--user", &format!("grafana:{}", key(&strobe, "viewer"))]);
        wait(path, || String::from_utf8_lossy(&curl.output().unwrap().stdout).contains(wanted));
    }

    // Either of these would make Grafana take Strobe for Mimir.
    assert_eq!(viewer.get("/alertmanager/api/v2/status").status, 404);
    assert!(viewer.json("/api/v1/status/buildinfo")["data"].get("features").is_none());

    // It reads the routing with Alertmanager's own parser.
    let status = viewer.json("/api/v2/status");
    save(&strobe, "routing.yml", status["config"]["original"].as_str().unwrap());
    assert!(
        start(&strobe, Command::new("amtool").args(["check-config", "routing.yml"])).ended_well()
    );

    let silence = json!({
        "matchers": [{ "name": "alertname", "value": "Always", "isRegex": false, "isEqual": true }],
        "startsAt": "2020-01-01T00:00:00.000Z", "endsAt": strobe_broker::api::moment(now_ms() + 3_600_000),
        "createdBy": "admin", "comment": "from Grafana",
    });
    assert_eq!(viewer.post_json("/api/v2/silences", &silence).status, 403);
    let made = until_available(|| operator.post_json("/api/v2/silences", &silence)).json();
    let path = format!("/api/v2/silence/{}", made["silenceID"].as_str().unwrap());
    until_available(|| operator.send(&format!("DELETE {path}"), &[], b""));
    viewer.wait_for(&path, |silence| silence["status"]["state"] == "expired");
    assert_eq!(strobe.audit().last().unwrap()["before"]["state"], "active");
}

/// Writes `ROLE.key` for three roles, as the shell would. Returns the viewer's client.
fn save_keys(strobe: &TestStrobe) -> HttpClient {
    for role in ["viewer", "writer", "operator"] {
        save(strobe, &format!("{role}.key"), &(strobe.create_key(role, role, "") + "\n"));
    }
    client(strobe, "viewer")
}

fn key(strobe: &TestStrobe, role: &str) -> String {
    let text = std::fs::read_to_string(strobe.folder.path().join(format!("{role}.key")));
    text.expect("it was saved").trim().to_owned()
}

fn client(strobe: &TestStrobe, role: &str) -> HttpClient {
    strobe.with_key(&key(strobe, role))
}

fn save(strobe: &TestStrobe, name: &str, text: &str) {
    std::fs::write(strobe.folder.path().join(name), text).expect("the folder is writable");
}

/// Starts a program in the test's folder. What it prints joins [`TestStrobe::output`].
fn start(strobe: &TestStrobe, command: &mut Command) -> Process {
    let folder = strobe.folder.path();
    Process::start_logged(command.current_dir(folder), &folder.join("output.log"))
}

fn target(strobe: &TestStrobe, key_file: &str) -> Value {
    json!({
        "scheme": "https", "tls_config": { "ca_file": AUTHORITY },
        "authorization": { "credentials_file": key_file },
        "static_configs": [{ "targets": [strobe.http.address] }],
    })
}

fn scrape_config(strobe: &TestStrobe) -> Value {
    let mut job = target(strobe, "viewer.key");
    job["job_name"] = json!("scraped");
    json!({ "global": { "scrape_interval": "2s" }, "scrape_configs": [job] })
}

fn wait_for_scrape(viewer: &HttpClient) {
    let path =
        format!("/api/v1/query?query={}", escape("max_over_time(up{job=\"scraped\"}[5m]) == 1"));
    repeat(|| viewer.get(&path), |answer| answer.status == 200 && answer.text.contains("scraped"));
}

const AUTHORITY: &str = "state/authority.crt";
const RULES: &str =
    "groups:\n- name: g\n  interval: 1s\n  rules:\n  - {alert: Always, expr: vector(1)}\n";
/// Grafana's proxy drops the browser's `Origin`, but passes on `Sec-Fetch-Site`.
const CURL_ARGS: [&str; 8] = [
    "-sSf",
    "--compressed",
    "--noproxy",
    "*",
    "--cacert",
    AUTHORITY,
    "-HSec-Fetch-Site: same-origin",
    "-HX-Forwarded-For: 127.0.0.9",
];
