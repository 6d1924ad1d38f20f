//! Loki's routes, with the parameters that Grafana's data source sends. Grafana itself is not run.

use super::{ALL, SECOND_NS, loki_url, push, seconds_ago_ns, start_open, texts};
use crate::access::client::HttpClient;
use serde_json::{Value, json};
use std::process::Command;

#[test]
fn lokis_routes_answer_grafanas_requests() {
    let strobe = start_open("loki-api", &[("STROBE_LOGS_QUERY_LINES_MAX", "1000")]);
    let http = &strobe.http.with_header("X-Scope-OrgID", "fake");
    let at_ns = seconds_ago_ns(60);
    let shop = json!({ "service_name": "shop", "env": "prod" });
    push(http, &shop, at_ns, &["level=info status=200", "level=error status=500"]);
    push(http, &shop, at_ns + SECOND_NS, &["level=error status=503"]);
    push(http, &json!({ "service_name": "cron" }), at_ns, &["started"]);
    push(http, &json!({ "service_name": "old" }), seconds_ago_ns(7200), &["two hours ago"]);

    check_health(http);
    check_log_queries(http, at_ns);
    check_metric_queries(http, at_ns);
    check_streams(http);
    check_errors(http);
    check_ingest_paths(http);
}

fn check_health(http: &HttpClient) {
    let params =
        [("query", "vector(1)+vector(1)"), ("time", "4000000000"), ("direction", "backward")];
    let data = &ask(http, "query", &params)["data"];
    assert_eq!(data["resultType"], "vector");
    assert_eq!(data["result"][0]["value"][1], "2");

    assert!(http.json("/loki/api/v1/status/buildinfo")["version"].is_string());
    assert_eq!(ask(http, "format_query", &[("query", "{a=  `b`}")])["data"], r#"{a="b"}"#);
}

fn check_log_queries(http: &HttpClient, at_ns: i64) {
    let lines =
        |params: &[(&str, &str)]| texts(&ask(http, "query_range", params)["data"]["result"]);
    let errors = ("query", r#"{service_name="shop"} |= "error""#);
    let [first, second] = ["level=error status=500", "level=error status=503"];
    assert_eq!(lines(&[errors]), [second, first]);
    assert_eq!(lines(&[errors, ("direction", "FORWARD"), ("limit", "1")]), [first]);
    assert_eq!(lines(&[errors, ("interval", "2s")]), [second]);

    // The start is inclusive and the end is not, to the nanosecond and in every format.
    let second_ns = at_ns + SECOND_NS;
    let rfc3339 = jiff::Timestamp::from_nanosecond(second_ns.into()).unwrap().to_string();
    for time in [second_ns.to_string(), (second_ns / SECOND_NS).to_string(), rfc3339] {
        assert_eq!(lines(&[errors, ("start", &time)]), [second], "{time}");
        assert_eq!(lines(&[errors, ("end", &time)]), [first], "{time}");
    }
    assert!(
        lines(&[errors, ("start", &format!("{}.000000001", second_ns / SECOND_NS))]).is_empty()
    );

    let old = ("query", r#"{service_name="old"}"#);
    assert!(lines(&[old]).is_empty());
    assert_eq!(lines(&[old, ("since", "3h")]), ["two hours ago"]);

    let params = [("query", r#"{env="prod"} | logfmt"#), ("limit", "1"), ("step", "2000ms")];
    let flat = ask(http, "query_range", &params);
    assert_eq!(flat["data"]["result"][0]["stream"]["detected_level"], "error");

    let grafana = http.with_header("X-Loki-Response-Encoding-Flags", "categorize-labels");
    let data = &ask(&grafana, "query_range", &params)["data"];
    assert_eq!(data["encodingFlags"], json!(["categorize-labels"]));
    assert_eq!(data["result"][0]["stream"], json!({ "env": "prod", "service_name": "shop" }));
    let labels = &data["result"][0]["values"][0][2];
    assert_eq!(labels["structuredMetadata"]["detected_level"], "error");
    assert_eq!(labels["parsed"]["status"], "503");
}

/// The histogram above the lines in Explore.
fn check_metric_queries(http: &HttpClient, at_ns: i64) {
    let query =
        r#"sum by (detected_level) (count_over_time({env="prod"} | drop __error__[1000ms]))"#;
    let [start, end] = [at_ns, at_ns + 5 * SECOND_NS].map(|ns| ns.to_string());
    let params = [("query", query), ("start", &start), ("end", &end), ("step", "1000ms")];
    let at_s = at_ns / SECOND_NS;
    assert_eq!(
        ask(http, "query_range", &params)["data"]["result"],
        json!([
            { "metric": { "detected_level": "error" }, "values": [[at_s, "1"], [at_s + 1, "1"]] },
            { "metric": { "detected_level": "info" }, "values": [[at_s, "1"]] },
        ])
    );

    let count = ask(http, "query", &[("query", &format!("sum(count_over_time({ALL}[1h]))"))]);
    assert_eq!(count["data"]["result"][0]["value"][1], "4");
}

fn check_streams(http: &HttpClient) {
    let prod = [("query", r#"{env="prod"}"#)];
    assert_eq!(ask(http, "labels", &[])["data"], json!(["env", "service_name"]));
    assert_eq!(ask(http, "label/service_name/values", &[])["data"], json!(["cron", "old", "shop"]));
    assert_eq!(ask(http, "label/service_name/values", &prod)["data"], json!(["shop"]));
    let series = ask(http, "series", &[("match[]", prod[0].1)]);
    assert_eq!(series["data"], json!([{ "env": "prod", "service_name": "shop" }]));

    let stats = ask(http, "index/stats", &prod);
    assert_eq!([&stats["streams"], &stats["entries"]], [1, 3]);
    let by_service = [prod[0], ("targetLabels", "service_name"), ("step", "1h")];
    let volume = &ask(http, "index/volume", &by_service)["data"]["result"][0];
    assert_eq!(volume["metric"], json!({ "service_name": "shop" }));
    assert_eq!(volume["value"][1], stats["bytes"].to_string());
    assert_eq!(ask(http, "index/volume_range", &by_service)["data"]["resultType"], "matrix");

    let labels = ask(http, "detected_labels", &[("query", ALL)])["detectedLabels"].to_string();
    assert!(labels.contains(r#"{"cardinality":2,"label":"service_name"}"#), "{labels}");
    let fields = ask(http, "detected_fields", &prod);
    let status = fields["fields"].as_array().unwrap().iter().find(|it| it["label"] == "status");
    assert_eq!([&status.unwrap()["type"], &status.unwrap()["parsers"][0]], ["int", "logfmt"]);
    let values = ask(http, "detected_field/status/values", &[prod[0], ("line_limit", "1")]);
    assert_eq!(values["values"], json!(["503"]));
}

fn check_errors(http: &HttpClient) {
    let all = ("query", ALL);
    for (route, params, status, wanted) in [
        ("query_range", &[][..], 400, "`query` is missing"),
        ("query_range", &[("query", "{a=")], 400, "parse error"),
        ("query_range", &[all, ("limit", "1001")], 400, "broker.logs.query_lines_max"),
        ("query_range", &[all, ("limit", "0")], 400, "`limit`"),
        ("query_range", &[all, ("start", "noon")], 400, "`start`"),
        ("query_range", &[all, ("start", "9"), ("end", "8")], 400, "before its start"),
        ("query_range", &[all, ("direction", "up")], 400, "forward or backward"),
        ("query_range", &[("query", "vector(1)"), ("step", "1ms")], 400, "larger step"),
        ("query", &[all], 400, "range query"),
        ("index/volume", &[all, ("aggregateBy", "x")], 400, "series or labels"),
        ("tail", &[all], 426, "WebSocket"),
        ("nothing", &[], 404, "not a path"),
    ] {
        let answer = http.get(&loki_url(route, params));
        assert_eq!(answer.status, status, "{answer:?}");
        assert!(answer.text.contains(wanted), "{answer:?}");
        assert!(answer.header("Content-Type").unwrap().starts_with("text/plain"), "{answer:?}");
    }
}

fn check_ingest_paths(http: &HttpClient) {
    for request in ["GET /elasticsearch", "HEAD /elasticsearch/"] {
        let answer = http.send(request, &[], b"");
        assert_eq!(answer.status, 200, "{answer:?}");
        assert_eq!(answer.header("X-Elastic-Product"), Some("Elasticsearch"));
    }

    // Longer than the buffer through which chunks pass.
    let line = "x".repeat(100_000);
    let record = json!({ "body": { "stringValue": line } });
    let body = json!({ "resourceLogs": [{ "scopeLogs": [{ "logRecords": [record] }] }] });
    let curl = Command::new("curl")
        .args(["-sSf", "--noproxy", "*", "-HTransfer-Encoding: chunked", "--json"])
        .args([body.to_string(), http.url() + "/v1/logs"])
        .output()
        .unwrap();
    assert!(curl.status.success(), "{curl:?}");
    let found = ask(http, "query_range", &[("query", &format!("{ALL} |= `xxx`"))]);
    assert!(texts(&found["data"]["result"]) == [line]);
}

/// Asks by GET and by POST, which must both succeed.
#[track_caller]
fn ask(http: &HttpClient, route: &str, params: &[(&str, &str)]) -> Value {
    let posted = http.post(&format!("/loki/api/v1/{route}"), params).json();
    let got = http.get(&loki_url(route, params)).json();
    assert_eq!(posted["data"]["encodingFlags"], got["data"]["encodingFlags"]);
    got
}
