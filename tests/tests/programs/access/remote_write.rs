//! Remote-write through the series table: rights, owners in a cluster, and HA pairs.

use crate::access::client::{HttpClient, encode_form, now_ms, repeat};
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::{Value, json};
use strobe_store::RemoteSeries;
use strobe_tests::{pause, wait};
use strobe_wire::schema::Labels;
use strobe_wire::shard::capacity;

/// Keeps the labels in the given order.
fn series(labels: &[(&str, &str)], times: &[i64], value: f64) -> RemoteSeries {
    let labels =
        [("__name__", "m")].iter().chain(labels).map(|(a, b)| ((*a).to_owned(), (*b).to_owned()));
    RemoteSeries {
        labels: Labels(labels.collect()),
        samples: times.iter().map(|time| (*time, value)).collect(),
    }
}

fn pods(team: &str, times: &[i64]) -> Vec<RemoteSeries> {
    (0..30)
        .map(|pod| series(&[("instance", &pod.to_string()), ("team", team)], times, 1.0))
        .collect()
}

fn query_path(query: &str) -> String {
    format!("/api/v1/query?{}", encode_form(&[("query", query)]))
}

/// Waits for an answer without warnings, and returns its first value.
fn value(client: &HttpClient, query: &str) -> Value {
    client.wait_for(&query_path(query), |it| it["warnings"].is_null())["data"]["result"][0]["value"]
        [1]
    .take()
}

fn usage(client: &HttpClient) -> Value {
    client.json("/api/v1/status/tsdb?match[]=m&limit=2")["data"].take()
}

/// Starts three brokers, and waits until they agree on the shards.
fn cluster(name: &str, args: &[&str]) -> ([TestStrobe; 3], [HttpClient; 3]) {
    let all = TestStrobe::start_cluster(name, args);
    let key = all[0].create_key("all", "operator", "");
    let clients = all.each_ref().map(|strobe| strobe.with_key(&key));
    for client in &clients {
        let has_share = |member: &Value| {
            member["shards"].as_u64().is_some_and(|count| count <= capacity(3) as u64)
        };
        client.wait_for("cluster", |it| {
            it["members"].as_array().expect("a list").iter().all(has_share)
        });
    }
    pause(2000);
    (all, clients)
}

#[test]
fn a_known_series_keeps_its_rights_and_counts_once_in_any_order_of_labels() {
    let setup =
        StrobeSetup { args: &["--series-max", "2"], viz_args: Some(&[]), ..StrobeSetup::default() };
    let mut strobe = TestStrobe::start_with("series-table", &setup);
    let client = |name: &str, role, only| strobe.with_key(&strobe.create_key(name, role, only));
    let [all, red] = [client("all", "operator", ""), client("red", "writer", r#"{team="red"}"#)];
    let viewer = client("viewer", "viewer", r#"{team="red"}"#);
    let at = now_ms() - 10_000;

    let sorted = [("job", "j"), ("team", "blue")];
    let orders = [&sorted[..], &[sorted[1], sorted[0]], &[("empty", ""), sorted[0], sorted[1]]];
    for (labels, time) in orders.repeat(2).into_iter().zip(at..) {
        assert_eq!(all.write_series(&[series(labels, &[time], 1.0)]).status, 204);
        let mixed = [series(labels, &[time + 100], 1.0), series(&[("team", "red")], &[time], 10.0)];
        assert!(red.write_series(&mixed).text.contains("rejected 1 of 2 samples"));
    }
    assert!(all.write_series(&[series(&sorted, &[0, at + 50], 1.0)]).text.contains("1 older than"));
    assert_eq!(usage(&all)["seriesCountByMetricName"], json!([{"name": "m", "value": 2}]));
    assert_eq!(
        usage(&viewer)["seriesCountByLabelValuePair"][1],
        json!({"name": "team=red", "value": 1})
    );

    strobe.broker.kill();
    strobe.restart();
    assert_eq!(value(&all, "sum(sum_over_time(m[1h]))"), "67");
    assert_eq!(all.write_series(&[series(orders[1], &[at + 60], 1.0)]).status, 204);
    assert_eq!(all.write_series(&[series(&[], &[at], 1.0)]).status, 400);
}

#[test]
fn two_senders_of_one_series_are_reported_but_a_new_key_is_not() {
    let strobe = TestStrobe::start("two-senders", &[]);
    let [old, new] =
        ["old", "new"].map(|name| strobe.with_key(&strobe.create_key(name, "writer", "")));
    let write =
        |client: &HttpClient| assert_eq!(client.write_series(&pods("a", &[now_ms()])).status, 204);

    [&old, &old, &new, &new].into_iter().for_each(write);
    assert!(!strobe.output().contains("two senders"));
    [&old, &new, &old].into_iter().for_each(write);
    strobe.wait_for_line("two senders appear to write the same series of \"m\"");
}

/// 200 old samples go to one broker, and every second one also to another.
#[test]
fn a_sample_that_is_sent_to_two_brokers_counts_once_or_is_warned_of() {
    // Only rollups can count a sample twice, and by default raw samples would stay.
    let (mut all, clients) = cluster("series-owners", &["--set", "broker.retention=7d"]);
    let start_ms = now_ms() - 20 * 86_400_000;
    let times: Vec<i64> = (0..200).map(|at| start_ms + at * 1000).collect();
    let half: Vec<i64> = times.iter().copied().step_by(2).collect();
    assert_eq!(clients[0].write_series(&pods("red", &times)).status, 204);
    assert_eq!(clients[1].write_series(&pods("red", &half)).status, 204);
    assert_eq!(clients[1].write_series(&pods("blue", &times)).status, 204);

    // The owners check the sender's rights.
    let red = all[0].with_key(&all[0].create_key("red", "writer", r#"{team="red"}"#));
    let refusal = red.write_series(&pods("blue", &[now_ms()]));
    assert_eq!((refusal.status, refusal.text.matches("outside the sender's").count()), (400, 3));

    // Without a quorum no shard moves, and the last broker stores everything itself.
    all[1..].iter_mut().for_each(|strobe| strobe.broker.kill());
    repeat(|| clients[0].write_series(&pods("blue", &half)), |answer| answer.status == 204);
    all[0].broker.kill();
    all.iter_mut().for_each(TestStrobe::restart);

    for client in &clients {
        let is_warned = |it: &Value| it["warnings"].to_string().contains("sent to both");
        client.wait_for(&query_path(r#"sum_over_time(m{team="blue"}[30d])"#), is_warned);
        assert_eq!(value(client, r#"sum(sum_over_time(m{team="red"}[30d]))"#), "6000");
        assert_eq!(value(client, "sum(max_over_time(m[30d]))"), "60");
    }
}

#[test]
fn one_replica_of_a_pair_is_accepted_whichever_brokers_they_write_to() {
    let (_all, clients) = cluster(
        "ha-pair",
        &["--set", "broker.ha_replica_label=__replica__", "--set", "broker.ha_failover=4s"],
    );
    let write = |at: usize, replica: &str, times: &[i64], value: f64| {
        let one = [series(&[("__replica__", replica), ("cluster", "eu")], times, value)];
        repeat(|| clients[at].write_series(&one), |answer| answer.status != 503).status
    };

    // A replica with a wrong clock is not elected.
    assert_eq!(write(1, "b", &[now_ms() + 3_600_000], 1000.0), 400);

    // The second broker never sees the first replica, for longer than a failover takes.
    let start_ms = now_ms();
    while now_ms() < start_ms + 6000 {
        assert_eq!(write(0, "a", &[start_ms], 1.0), 204);
        assert_eq!(write(1, "b", &[start_ms + 1], 10.0), 202);
        pause(200);
    }
    wait("the second takes over", || {
        assert_eq!(write(0, "a", &[1000], 1000.0), 400);
        write(1, "b", &[start_ms - 1, start_ms + 2], 100.0) == 204
    });
    wait("the first is dropped", || write(0, "a", &[start_ms], 1.0) == 202);

    assert_eq!(
        clients[2].write_series(&[series(&[("__replica__", "a")], &[start_ms], 7.0)]).status,
        204
    );
    assert_eq!(value(&clients[2], r#"sum_over_time(m{cluster="eu",__replica__=""}[1h])"#), "101");
    assert_eq!(value(&clients[2], r#"sum(m{__replica__!=""})"#), "7");
}
