//! `rule_files` and `alerting`, with a real Alertmanager.

use super::support::{ScrapeSite, await_series, await_text, job, operator, page};
use crate::access::client::{HttpClient, now_ms};
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::json;
use strobe_tests::{Folder, pause, run};

fn site(name: &str) -> (ScrapeSite, HttpClient) {
    let mut site = ScrapeSite::new(name);
    site.write("alertmanager.yml", "route: {receiver: none}\nreceivers: [{name: none}]");
    let alertmanager = site.serve("prometheus-alertmanager --config.file=alertmanager.yml --storage.path=data --cluster.listen-address=");
    site.write(
        "prometheus.yml",
        &format!(
            "global: {{evaluation_interval: 1s, external_labels: {{site: north, replica: a}}}}
rule_files: ['*.rules']
alerting:
  alert_relabel_configs: [{{action: labeldrop, regex: replica}}]
  alertmanagers: [{{static_configs: [{{targets: ['{}']}}]}}]",
            alertmanager.address
        ),
    );
    write_rule(&site, "First", "vector(1)");
    (site, alertmanager)
}

fn write_rule(site: &ScrapeSite, name: &str, expression: &str) {
    site.write(
        "a.rules",
        &format!("groups: [{{name: g, rules: [{{alert: {name}, expr: '{expression}'}}]}}]"),
    );
}

#[test]
fn alerts_fire_and_resolve_also_when_a_broker_without_the_file_leads() {
    let (site, alertmanager) = site("forwarded");
    let mut all = TestStrobe::start("scrape-alerts", &["--prometheus-config", &site.file])
        .into_cluster("scrape-alerts");
    let client = operator(&all[1]);
    alertmanager.wait_for("/api/v2/alerts", |it| {
        it[0]["labels"] == json!({ "alertname": "First", "site": "north" })
    });
    await_text(&client, "/api/v1/alertmanagers", &alertmanager.address);

    write_rule(&site, "Second", "trouble");
    all[0].command(&["alerts", "reload"]).expect("a reload");
    alertmanager.wait_for("/api/v2/alerts", |it| *it == json!([]));
    all[0].broker.kill();
    crate::access::client::repeat(
        || client.write(&[strobe_wire::schema::Labels::of(&[("__name__", "trouble")])], 1.0),
        |it| it.status == 204,
    );
    await_text(&alertmanager, "/api/v2/alerts", "Second");
}

#[test]
fn nothing_is_forwarded_with_an_alertmanager_config_or_from_a_restored_backup() {
    let (site, alertmanager) = site("withheld");
    let routing = format!("{}/alertmanager.yml", site.folder.text());
    let routed = TestStrobe::start(
        "scrape-routed",
        &["--prometheus-config", &site.file, "--alertmanager-config", &routing],
    );
    let original = TestStrobe::start(
        "scrape-original",
        &["--prometheus-config", &site.file, "--set", "broker.alerts.send=false"],
    );
    let backup = format!("{}/backup", site.folder.text());
    original.command(&["backup", &backup]).expect("a backup");
    let copy = Folder::new("scrape-copy");
    assert!(run("strobe", &["restore", &backup, "--dir", &format!("{}/state", copy.text())]).0);
    let restored = TestStrobe::start_in(
        copy,
        &StrobeSetup { args: &["--prometheus-config", &site.file], ..StrobeSetup::default() },
    );

    for strobe in [&routed, &restored] {
        await_text(&operator(strobe), "/api/v2/alerts", "First");
    }
    pause(2000);
    assert_eq!(alertmanager.json("/api/v2/alerts"), json!([]));
    restored.command(&["alerts", "resume"]).expect("it resumes");
    await_text(&alertmanager, "/api/v2/alerts", "First");
}

/// The copy of the failed broker answers, so the answers look whole. But nobody takes new samples of its target.
#[test]
fn an_alert_stays_while_no_broker_scrapes_its_target() {
    check_alert_of_unscraped_target("loopback", TestStrobe::start_cluster);
}

#[test]
fn an_alert_stays_while_the_only_broker_with_the_file_is_down() {
    check_alert_of_unscraped_target("sole", |name, args| {
        TestStrobe::start(name, args).into_cluster(name)
    });
}

fn check_alert_of_unscraped_target(name: &str, start: impl Fn(&str, &[&str]) -> [TestStrobe; 3]) {
    let site = ScrapeSite::new(name);
    let jobs = job("local", &page("trouble 1"), "");
    site.write(
        "prometheus.yml",
        &format!(
            "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\n\
             rule_files: ['*.rules']\nscrape_configs: [{{{jobs}}}]"
        ),
    );
    write_rule(&site, "Trouble", "max_over_time(trouble[5s]) > 0");
    let mut all = start(&format!("unscraped-{name}"), &["--prometheus-config", &site.file]);
    let client = operator(&all[1]);
    await_text(&client, "/api/v1/alerts", "firing");
    await_series(&client, &format!("timestamp(trouble) > {}", now_ms() / 1000 + 4), 1);

    all[0].broker.kill();
    client.wait_for("/api/v1/alerts", |alerts| {
        assert_ne!(alerts["data"]["alerts"], json!([]));
        alerts.to_string().contains("its target lacks scrapes, because broker 1 has failed")
    });

    all[0].restart();
    client.wait_for("/api/v1/alerts", |alerts| {
        let text = alerts.to_string();
        text.contains("firing") && !text.contains("unknownReason")
    });
}
