//! A sender that puts a new `request_id` on each sample must be refused before the broker runs out of memory.

use crate::access::client::{HttpAnswer, HttpClient, repeat};
use crate::access::support::{StrobeSetup, TestStrobe, reserve_address};
use std::ops::Range;
use std::process::Command;
use strobe_tests::{Folder, Process, binary, escape, wait};
use strobe_wire::schema::Labels;

#[test]
fn a_key_over_its_limit_keeps_its_series_and_gets_no_new_ones_also_after_a_restart() {
    let setup = StrobeSetup {
        args: &["--series-max", "100"],
        viz_args: Some(&[]),
        ..StrobeSetup::default()
    };
    let mut strobe = TestStrobe::start_with("series-limit", &setup);
    let flood = strobe.with_key(&strobe.create_key("flood", "writer", ""));
    let other = strobe.with_key(&strobe.create_key("other", "operator", ""));

    assert_eq!(write(&flood, 0..50).status, 204);
    assert_refused(&write(&flood, 0..100), "20 of 100 samples", "broker.key_series_max");
    assert_eq!(write(&other, 100..110).status, 204);
    assert_eq!(value(&other, "count(requests_total)"), "90");

    let metrics = strobe.owner("GET", "/metrics", &[]).text;
    for line in [
        "strobe_broker_series_refused_samples_total{limit=\"broker.key_series_max\"} 20\n",
        "strobe_broker_remote_write_refused_total{reason=\"too_many_series\"} 20\n",
        "strobe_broker_series_used{limit=\"broker.series_max\"} 90\n",
    ] {
        assert!(metrics.contains(line), "{line}{metrics}");
    }
    assert!(strobe.wait_for_line("flood: rejected 20 samples").ends_with("label request_id"));

    strobe.broker.kill();
    strobe.restart();
    let answer = repeat(|| write(&other, 200..220), |answer| answer.status < 500);
    assert_refused(&answer, "10 of 20 samples", "broker.series_max");
    assert_eq!(write(&flood, 0..80).status, 204);
}

#[test]
fn a_refusal_at_any_broker_of_a_cluster_raises_the_default_alert() {
    let settings = ["--set", "broker.series_max=10", "--default-rules", "true"];
    let args = [&settings[..], &["--evaluation-interval", "1s"]].concat();
    let [first, _, third] = &TestStrobe::start_cluster("series-cluster", &args);
    let key = first.create_key("flood", "operator", "");

    // The owner of a series applies the limits, so the third needs some of its own.
    let pods: Vec<_> = (0..200)
        .map(|pod| Labels::of(&[("__name__", "m"), ("instance", &pod.to_string())]))
        .collect();
    let sender = third.with_key(&key);
    let refusal = repeat(|| sender.write(&pods, 1.0), |answer| answer.text.contains("on broker 3"));
    assert!(refusal.text.contains("broker.key_series_max"), "{refusal:?}");

    let client = first.with_key(&key);
    let alert = r#"count(ALERTS{alertname="SeriesRefused", alertstate="firing", broker="3"})"#;
    wait("the alert fires", || value(&client, alert) == "1");
}

#[test]
fn a_recording_rule_over_its_limit_fails_with_the_reason() {
    let rules = "groups: [{name: g, rules: [{record: copy, expr: requests_total}]}]";
    let setup = StrobeSetup {
        args: &["--set", "broker.rule_series_max=5", "--evaluation-interval", "1s"],
        env: &[("STROBE_RULES_TEXT", rules)],
        ..StrobeSetup::default()
    };
    let strobe = TestStrobe::start_with("series-rules", &setup);
    let client = strobe.with_key(&strobe.create_key("ops", "operator", ""));

    assert_eq!(write(&client, 0..20).status, 204);
    let reason = "(broker.rule_series_max), mostly from metric copy, label request_id";
    repeat(|| client.get("/api/v1/rules"), |answer| answer.text.contains(reason));
    assert_eq!(value(&client, "count(copy)"), "5");
}

/// A heap for each thread reserves 64 MiB of address space, 3.4 GiB in all. Under a lower limit, all
/// threads must still start.
#[test]
fn strobe_up_works_with_little_address_space_and_limits_its_series_to_fit() {
    for (option, kib, series_max) in
        [("-v", 1_500_000, 108_593), ("-v", 1_000_000, 60_937), ("-d", 500_000, 19_531)]
    {
        let folder = Folder::new("address-space");
        let (address, quic) = (reserve_address(), reserve_address());
        let mut command = Command::new("sh");
        command.args(["-c", &format!("ulimit {option} {kib} && exec \"$@\""), "sh"]);
        command.arg(binary("strobe")).args(["up", "--dir", &format!("{}/state", folder.text())]);
        command.args(["--listen", &address, "--broker-listen", &quic]);
        let log = folder.path().join("output.log");
        let mut strobe = Process::start_logged(&mut command, &log);

        let client = HttpClient::new(&address);
        wait("the host's samples arrive", || {
            assert!(strobe.is_running(), "{:?}", std::fs::read_to_string(&log));
            value(&client, "count(node_load1)") == "1"
        });
        assert_eq!(write(&client, 0..2_000).status, 204);
        assert_eq!(value(&client, "count(requests_total)"), "2000");

        let line =
            format!("strobe_broker_series_limit{{limit=\"broker.series_max\"}} {series_max}\n");
        assert!(client.get("/metrics").text.contains(&line), "{line}");
        assert!(strobe.terminate());
    }
}

fn write(client: &HttpClient, ids: Range<usize>) -> HttpAnswer {
    let labels = |id: usize| {
        let id = id.to_string();
        Labels::of(&[("__name__", "requests_total"), ("job", "shop"), ("request_id", &id)])
    };
    client.write(&ids.map(labels).collect::<Vec<_>>(), 1.0)
}

/// Returns the value of a query's first series, or nothing.
fn value(client: &HttpClient, query: &str) -> String {
    let answer = client.get(&format!("/api/v1/query?query={}", escape(query)));
    let json: serde_json::Value = serde_json::from_str(&answer.text).unwrap_or_default();
    json["data"]["result"][0]["value"][1].as_str().unwrap_or_default().to_owned()
}

fn assert_refused(answer: &HttpAnswer, count: &str, setting: &str) {
    assert_eq!(answer.status, 400, "{answer:?}");
    for text in [count, setting, "metric requests_total, label request_id"] {
        assert!(answer.text.contains(text), "{answer:?}");
    }
}
