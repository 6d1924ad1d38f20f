//! Patterns, top lists, and the series that count lines.

use super::{
    ALL, SECOND_NS, logs_command, loki_url, push, push_here, push_now, seconds_ago_ns, start_open,
};
use crate::access::client::{HttpClient, encode_form};
use crate::access::support::TestStrobe;
use serde_json::{Value, json};
use strobe_tests::wait;

const NO_LEARNING: (&str, &str) = ("STROBE_LOGS_PATTERN_LEARNING", "1ms");
const FAILURE: &str = "level=error msg=\"cannot write the journal: disk failure\"";

fn requests(count: u32) -> Vec<String> {
    (0..count)
        .map(|it| format!("level=info msg=served id={it} status={}", 200 + it % 4 / 3 * 300))
        .collect()
}

fn promql(http: &HttpClient, query: &str) -> Vec<Value> {
    let answer = http.get(&format!("/api/v1/query?{}", encode_form(&[("query", query)]))).json();
    answer["data"]["result"].as_array().cloned().unwrap_or_default()
}

fn wait_for_series(http: &HttpClient, query: &str) {
    wait(query, || !promql(http, query).is_empty());
}

/// Waits until the broker has counted this many lines since its start.
fn wait_for_analysis(http: &HttpClient, lines: u32) {
    let wanted = format!("strobe_broker_log_analysis_lines_total {lines}\n");
    wait(&wanted, || http.get("/metrics").text.contains(&wanted));
}

#[test]
fn patterns_and_top_lists_summarise_the_lines() {
    let strobe = start_open("log-patterns", &[]);
    let time_ns = seconds_ago_ns(120);
    let shop = json!({ "service_name": "shop" });
    push(&strobe.http, &shop, time_ns, &requests(40));
    push(&strobe.http, &shop, time_ns + 60 * SECOND_NS, &[FAILURE]);

    let loki = strobe.http.json(&loki_url("patterns", &[("query", ALL), ("step", "10s")]));
    assert_eq!(loki["status"], "success");
    assert_eq!(loki["data"][0]["samples"], json!([[time_ns / SECOND_NS / 10 * 10, 40]]));

    let own = strobe.http.json("logs/patterns");
    let failure = &own["patterns"][1];
    assert_eq!(failure["pattern"], loki["data"][1]["pattern"]);
    assert_eq!(failure["level"], "error");
    assert_eq!(failure["samples"], json!([FAILURE]));
    let query = format!("{ALL} {}", failure["filter"].as_str().unwrap());
    let lines = strobe.http.post("logs/lines", &[("query", &query)]).json()["lines"].take();
    assert_eq!(lines.as_array().unwrap().len(), 1);

    let printed =
        |args| String::from_utf8(logs_command(&strobe, args).output().unwrap().stdout).unwrap();
    let table = "     LINES   SHARE  STATUS\n        30   75.0%  200\n        10   25.0%  500\n";
    assert_eq!(printed(&["top", "status"]), table);
    assert!(printed(&["top", "patterns", "disk"]).contains(failure["id"].as_str().unwrap()));

    for bad in
        ["logs/top", "logs/top?field=%20", "logs/patterns?step=1ms", "logs/patterns?query=%7B"]
    {
        assert_eq!(strobe.http.get(bad).status, 400, "{bad}");
    }
}

#[test]
fn a_restart_neither_counts_lines_again_nor_forgets_patterns() {
    let mut strobe = start_open("log-series", &[NO_LEARNING]);
    push_now(&strobe.http, "shop", &requests(30));
    wait_for_analysis(&strobe.http, 30);
    push_now(&strobe.http, "shop", &[FAILURE]);
    wait_for_series(
        &strobe.http,
        r#"strobe_log_new_pattern{kind="problem", pattern=~".*disk failure.*"}"#,
    );
    wait_for_series(&strobe.http, "sum(strobe_log_stream_lines_total) == 31");
    let named = "strobe_log_pattern_lines_total == 30 and on (pattern_id) strobe_log_pattern_info";
    wait_for_series(&strobe.http, named);

    assert!(strobe.broker.terminate());
    strobe.restart();

    // A miner that had forgotten the service would only learn its first line.
    let warning = "level=warn msg=\"certificate expires soon\"".to_owned();
    push_now(&strobe.http, "shop", &[vec![warning], requests(5)].concat());
    wait_for_analysis(&strobe.http, 6);
    wait_for_series(&strobe.http, r#"strobe_log_new_pattern{level="warn"}"#);
    assert_eq!(promql(&strobe.http, "strobe_log_new_pattern").len(), 2);
}

/// Patterns have no numbers, but they can have names.
#[test]
fn deleted_text_leaves_the_series_of_patterns_and_the_history_of_their_alerts() {
    let rules = "groups: [{name: logs, interval: 1s, rules: [{alert: NewError, new_pattern: {}, \
                 annotations: {summary: '{{ $labels.pattern }}'}}]}]";
    let mut strobe = start_open("log-deleted-text", &[NO_LEARNING, ("STROBE_RULES_TEXT", rules)]);
    push_now(&strobe.http, "shop", &requests(30));
    wait_for_analysis(&strobe.http, 30);
    push_now(&strobe.http, "shop", &[FAILURE, "level=error msg=\"card of Zelda was declined\""]);

    let places = [
        "/api/v1/label/pattern/values".to_owned(),
        format!("/api/v1/series?{}", encode_form(&[("match[]", r#"{pattern!=""}"#)])),
        format!("/api/v1/query?{}", encode_form(&[("query", "strobe_log_new_pattern[1h]")])),
        format!("/api/v1/query?{}", encode_form(&[("query", "strobe_log_pattern_info[1h]")])),
        format!("/api/v1/query?{}", encode_form(&[("query", "ALERTS[1h]")])),
        "alerts/history".to_owned(),
    ];
    let await_everywhere = |http: &HttpClient, has_name: bool| {
        for place in &places {
            wait(place, || {
                let text = http.get(place).text;
                text.contains("disk failure") && text.contains("Zelda") == has_name
            });
        }
    };
    await_everywhere(&strobe.http, true);

    let request = [("query", r#"{service_name="shop"} |= "Zelda""#), ("start", "0")];
    assert_eq!(strobe.owner("POST", "/api/strobe/v1/logs/delete", &request).status, 200);
    await_everywhere(&strobe.http, false);

    // A series that begins within the deletion's time has no column yet.
    let late =
        [("__name__", "late"), ("service_name", "shop"), ("pattern", "Zelda"), ("pattern_id", "1")];
    assert_eq!(strobe.http.write(&[strobe_wire::schema::Labels::of(&late)], 1.0).status, 204);
    places
        .iter()
        .for_each(|place| assert!(!strobe.http.get(place).text.contains("Zelda"), "{place}"));

    assert!(strobe.broker.terminate());
    strobe.restart();
    await_everywhere(&strobe.http, false);
}

#[test]
fn a_cluster_shares_its_patterns_and_a_drain_counts_nothing_twice() {
    let all =
        TestStrobe::start_cluster("log-sharing", &["--set", "broker.logs.pattern_learning=1ms"]);
    let admin = all[0].create_key("admin", "administrator", "");
    let bank = all[0].with_key(&all[0].create_key("bank", "viewer", r#"team!="shop""#));
    let clients = all.each_ref().map(|strobe| strobe.with_key(&admin));
    let shop = json!({ "service_name": "shop", "team": "shop" });

    push_here(&clients[2], &shop, seconds_ago_ns(3), &requests(20));
    wait("the others learn", || {
        let is_taught = |http: &HttpClient| {
            !http.get("/metrics").text.contains("log_analysis_pattern_bytes 0\n")
        };
        clients.iter().all(is_taught)
    });
    push_here(&clients[1], &shop, seconds_ago_ns(2), &[&requests(1)[0], FAILURE]);
    wait_for_series(&clients[0], r#"strobe_log_new_pattern{broker="2"}"#);
    assert_eq!(promql(&clients[0], "strobe_log_new_pattern").len(), 1);
    wait_for_series(&clients[0], "sum(strobe_log_pattern_lines_total) == 22");
    assert_eq!(
        promql(&bank, r#"{__name__=~"strobe_log_(pattern|new|stream).*"}"#),
        [Value::Null; 0]
    );

    all[0].command(&["cluster", "drain", "3"]).unwrap();
    let stored = |http: &HttpClient| {
        let text = http.get("/metrics").text;
        let count = text
            .lines()
            .find_map(|line| line.strip_prefix("strobe_broker_log_entries_stored_total "));
        count.unwrap().parse::<u32>().unwrap()
    };
    wait("the logs are handed over", || stored(&clients[0]) + stored(&clients[1]) == 22);
    for (http, lines) in clients.iter().zip([7, 9]) {
        push_here(http, &shop, seconds_ago_ns(0), &requests(7));
        wait_for_analysis(http, lines);
    }
    assert_eq!(clients[0].json("logs/top?field=service_name")["lines"], 36);
}
