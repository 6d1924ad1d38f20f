//! Metric queries, against values worked out by hand.

use super::cluster::*;
use crate::*;
use serde_json::json;
use strobe_wire::logs::{EntryMarks, LogEntry, LogLevel, LogMetadata};

/// Host `a` has 3 lines on broker 1, and host `b` has 1 on broker 2.
fn two_hosts() -> TestCluster {
    let mut cluster = TestCluster::new(2);
    let error = LogEntry { level: LogLevel::Error, ..line(20, "v=4") };
    let lines = [line(10, "v=1"), line(15, "v=2"), error];
    cluster.append(1, &run_of(r#"{app="x", host="a"}"#, 1, 0, &lines));
    cluster.append(2, &run_of(r#"{app="x", host="b"}"#, 2, 0, &[line(20, "v=10")]));
    cluster
}

#[test]
fn the_health_check_of_grafana_gets_two() {
    let cluster = TestCluster::new(1);
    let response = cluster.instant("vector(1)+vector(1)", 4).unwrap();
    let expected = json!([{"metric": {}, "value": [1_700_000_004, "2"]}]);
    assert_eq!(result(&response, LabelEncoding::Categorized), expected);

    let scalar = parsed(&cluster.instant("1/0", 4).unwrap().to_json(LabelEncoding::Flat).unwrap());
    assert_eq!(scalar["data"]["resultType"], "scalar");
    assert_eq!(scalar["data"]["result"], json!([1_700_000_004, "+Inf"]));
}

#[test]
fn the_log_volume_of_grafana_has_windows_that_are_open_on_the_left() {
    let query = r#"sum by (detected_level) (count_over_time({app="x"} | drop __error__ [10s]))"#;
    let response = two_hosts().engine().query_range(&range(query, 0..30)).unwrap();
    let expected = json!([
        {"metric": {"detected_level": "error"}, "values": [[1_700_000_020, "1"]]},
        {"metric": {"detected_level": "unknown"},
         "values": [[1_700_000_010, "1"], [1_700_000_020, "2"]]},
    ]);
    assert_eq!(result(&response, LabelEncoding::Flat), expected);
}

#[test]
fn operators_work_as_in_promql() {
    let cluster = two_hosts();
    let check = |query: &str, expected: &[&str]| {
        let query = query.replace("LINES", r#"sum by (host) (count_over_time({app="x"}[1m]))"#);
        assert_eq!(cluster.vector(&query, 20), expected, "{query}");
    };
    check("LINES", &["host=a 3", "host=b 1"]);
    check("sort(LINES)", &["host=b 1", "host=a 3"]);
    check("sort_desc(0 - LINES) * 2", &["host=b -2", "host=a -6"]);
    check("topk(1, LINES)", &["host=a 3"]);
    check("bottomk(2, LINES)", &["host=b 1", "host=a 3"]);
    check("avg(LINES) + stdvar(LINES) * 10 + count(LINES) * 100", &["212"]);
    check("max(LINES) ^ 2 % 5 - min(LINES)", &["3"]);
    check("LINES > 1", &["host=a 3"]);
    check("LINES <= bool 1", &["host=a 0", "host=b 1"]);
    check("LINES / on() group_left sum(LINES)", &["host=a 0.75", "host=b 0.25"]);
    check("LINES unless LINES == 1", &["host=a 3"]);
    check("sum(LINES > 9) or vector(0)", &["0"]);
    check(r#"label_replace(LINES == 1, "to", "$1!", "host", "(.*)")"#, &["host=b to=b! 1"]);
    check(r#"absent_over_time({app="y", host=~".+"}[1m])"#, &["app=y 1"]);
    check(r#"absent_over_time({app="x"}[1m])"#, &[]);
    check(r#"count(count_over_time({app="x"}[1m]))"#, &["3"]);
    check(r#"max(max_over_time({app="x"} | logfmt | unwrap v [1m]))"#, &["10"]);
    check(r#"sum(max_over_time({app="x"} | logfmt | unwrap v [1m]))"#, &["16"]);
}

#[test]
fn consecutive_lines_are_told_apart_by_their_metadata_and_marks() {
    let with = |metadata| LogEntry { metadata: LogMetadata(metadata), ..line(1, "text") };
    let marks = EntryMarks { is_truncated: true, ..EntryMarks::default() };
    let lines =
        [with(b"\x01k\x01a"), with(b"\x01k\x01b"), with(b""), LogEntry { marks, ..with(b"") }];
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &run_of(r#"{app="x"}"#, 1, 0, &lines));

    let query = r#"sum by (k, strobe_truncated) (count_over_time({app="x"}[1m]))"#;
    assert_eq!(cluster.vector(query, 9), ["1", "k=a 1", "k=b 1", "strobe_truncated=true 1"]);
}

#[test]
fn a_counter_is_followed_across_brokers_and_resets() {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &run_of(r#"{app="x"}"#, 1, 0, &[line(10, "v=100"), line(30, "v=10")]));
    cluster.append(2, &run_of(r#"{app="x"}"#, 2, 0, &[line(20, "v=120"), line(40, "v=40")]));

    // It rose by 20, 10 and 30 in 30 seconds.
    let query = r#"sum(rate_counter({app="x"} | logfmt | unwrap v [40s]))"#;
    assert_eq!(cluster.vector(query, 40), ["2"]);
}

#[test]
fn an_error_in_a_sample_fails_the_query_on_whichever_broker_it_is() {
    let mut cluster = two_hosts();
    cluster.append(1, &run_of(r#"{app="x"}"#, 3, 0, &[line(20, "v=many")]));

    let error =
        cluster.instant(r#"sum_over_time({app="x"} | logfmt | unwrap v [1m])"#, 20).unwrap_err();
    assert_eq!(error.status(), 400);
    assert!(error.to_string().starts_with("pipeline error: 'SampleExtractionErr' for series: '{"));
    let skipping = r#"sum(sum_over_time({app="x"} | logfmt | unwrap v | __error__="" [1m]))"#;
    assert_eq!(cluster.vector(skipping, 20), ["17"]);
}

#[test]
fn limits_name_their_settings() {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(r#"{app="x"}"#, 1, 0..300));
    let by_line = r#"count_over_time({app="x"} | pattern "<n>" [1h])"#;
    let error =
        |cluster: &TestCluster, query: &str| cluster.instant(query, 300).unwrap_err().to_string();

    cluster.limits.series_max = 10;
    assert!(error(&cluster, by_line).contains("logs.query_series_max"));
    assert!(error(&cluster, &format!("{by_line} + 1")).contains("logs.query_series_max"));
    assert_eq!(cluster.vector(&format!("count({by_line})"), 300), ["300"]);

    cluster.limits.memory_max = 5000;
    assert!(error(&cluster, &format!("count({by_line})")).contains("logs.query_memory_max"));
    let median = r#"quantile_over_time(0.5, {app="x"} | pattern "<n>" | unwrap n [1h])"#;
    assert!(error(&cluster, median).contains("logs.query_memory_max"));
    assert_eq!(cluster.vector(&format!("sum({by_line})"), 300), ["300"]);
}

#[test]
fn metric_queries_have_the_results_of_loki() {
    let mut cluster = two_hosts();
    let shouted =
        LogEntry { metadata: LogMetadata(b"\x0edetected_level\x05ERROR"), ..line(3, "s=500") };
    let lines = [line(1, r#"{"msg":"a"}"#), line(2, "s=200"), line(2, "s=200"), shouted];
    cluster.append(1, &run_of(r#"{app="y"}"#, 3, 0, &lines));
    let check =
        |query: &str, expected: &[&str]| assert_eq!(cluster.vector(query, 20), expected, "{query}");

    let relabeled = r#"label_replace(sum by (host) (count_over_time({app="x"}[1m])), "host", "any", "host", ".*")"#;
    check(&format!("sum by (host) ({relabeled})"), &["host=any 4"]);
    check(&format!("count({relabeled})"), &["2"]);
    check(r#"sum(count_over_time({app="y"} | json | line_format "{{.msg}}" [1m]))"#, &["4"]);
    check(
        r#"sum(count_over_time({app="y"} | logfmt | line_format "{{.s}}!" |= "200!" [1m]))"#,
        &["2"],
    );
    check(
        r#"sum by (s) (sum_over_time({app="y"} | logfmt | unwrap s [1m]))"#,
        &["s=200 400", "s=500 500"],
    );
    check(r#"max by (s) (max_over_time({app="y"} | logfmt | unwrap s [1m]))"#, &["500"]);

    for (filter, found) in
        [(r#"="error""#, "error 1"), (r#"=~"ERR.*""#, "error 1"), (r#"!="ERROR""#, "unknown 3")]
    {
        let query = format!(
            r#"sum by (detected_level) (count_over_time({{app="y"}} | detected_level{filter} [1m]))"#
        );
        check(&query, &[&format!("detected_level={found}")]);
    }
}

/// A quantile over a day must not keep every value of the day.
#[test]
fn a_quantile_needs_the_memory_of_a_window() {
    let mut cluster = TestCluster::new(2);
    for broker in 1..=2 {
        let texts: Vec<_> =
            (0..9000).map(|index| format!(r#"{{"ms":{}}}"#, index * broker * 37 % 1009)).collect();
        let entries: Vec<_> =
            (0..).zip(&texts).map(|(index, text)| line(index / 10, text)).collect();
        cluster.append(broker, &run_of(r#"{app="a"}"#, broker.into(), 0, &entries));
    }
    let ask = |cluster: &TestCluster, query: &str| {
        cluster
            .engine()
            .query_range(&range(query, 0..900))
            .map(|response| result(&response, LabelEncoding::Flat))
    };

    let usual = LogQueryLimits::usual();
    for function in ["quantile_over_time(0.99, ", "rate_counter("] {
        let query = format!(r#"{function}{{app="a"}} | json | unwrap ms [25s])"#);
        cluster.limits = usual;
        let expected = ask(&cluster, &query).unwrap();
        assert_eq!(expected[0]["values"].as_array().unwrap().len(), 91);

        for limits in [
            LogQueryLimits { memory_max: 50_000, ..usual },
            LogQueryLimits { output_bytes_max: 20_000, ..usual },
        ] {
            cluster.limits = limits;
            assert_eq!(ask(&cluster, &query).unwrap(), expected);
            let error = ask(&cluster, &query.replace("25s", "1h")).unwrap_err().to_string();
            assert!(error.contains("shorten the range in brackets"), "{error}");
        }
    }
}

#[test]
fn a_total_counts_lines_that_are_not_packed() {
    let mut cluster = TestCluster::new(1);
    let texts =
        [r#"{"_entry":"ERROR a","pod":"p"}"#, r#"{"_entry":"fine","pod":"ERROR"}"#, "ERROR b"];
    cluster.append(1, &run_of(r#"{app="a"}"#, 1, 0, &texts.map(|text| line(1, text))));

    let count = r#"(count_over_time({app="a"} | unpack |= "ERROR" [5m]))"#;
    assert_eq!(cluster.vector(&format!("sum {count}"), 9), ["2"]);
    assert_eq!(cluster.instant(&format!("sum by (pod) {count}"), 9).unwrap_err().status(), 400);
}
