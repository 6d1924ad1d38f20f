//! `X-Scope-OrgID` separates samples and lines.

use crate::access::client::{HttpClient, encode_form, now_ms, repeat, until_available};
use crate::access::support::TestStrobe;
use serde_json::json;
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

fn of_tenant(http: &HttpClient, tenant: &str) -> HttpClient {
    http.with_header("X-Scope-OrgID", tenant)
}

fn write(http: &HttpClient, time_ms: i64, value: f64) -> u16 {
    let series = RemoteSeries {
        labels: Labels::of(&[("__name__", "m"), ("job", "j")]),
        samples: vec![(time_ms, value)],
    };
    repeat(|| http.write_series(std::slice::from_ref(&series)), |answer| answer.status != 503)
        .status
}

fn value(http: &HttpClient, api: &str, query: &str) -> String {
    let path = format!("{api}/v1/query?{}", encode_form(&[("query", query)]));
    let answer = http.wait_for(&path, |answer| answer["warnings"].is_null());
    answer["data"]["result"][0]["value"][1].as_str().unwrap_or("none").to_owned()
}

#[test]
fn a_tenant_reads_its_own_data_and_what_has_no_tenant() {
    let cluster = TestStrobe::start_cluster("tenants", &["--sign-in", "never"]);
    let time_ms = now_ms() - 1000;
    for (at, tenant, number) in [(0, "a.b", 1.0), (1, "axb", 10.0), (2, "fake", 100.0)] {
        let http = of_tenant(&cluster[at].http, tenant);
        assert_eq!(write(&http, time_ms, number), 204);
        let line = format!("jobs value={number} {time_ms}000000");
        assert_eq!(until_available(|| http.send("POST /write", &[], line.as_bytes())).status, 204);

        // All tenants send the same line, so it must not be taken for a resend.
        let lines = json!({"streams": [{"stream": {"app": "x"}, "values": [[format!("{time_ms}000000"), "same"]]}]});
        assert_eq!(until_available(|| http.post_json("/loki/api/v1/push", &lines)).status, 204);
    }

    let http = &cluster[1].http;
    for (tenant, sum, lines) in [
        ("a.b", "101", "2"),
        ("axb", "110", "2"),
        ("a.b|axb", "111", "3"),
        ("c", "100", "1"),
        ("anonymous", "111", "3"),
    ] {
        let http = of_tenant(http, tenant);
        assert_eq!(value(&http, "/api", "sum(m)"), sum, "{tenant}");
        assert_eq!(value(&http, "/api", r#"sum({__name__=~"jobs.*"})"#), sum, "{tenant}");
        assert_eq!(
            value(&http, "/loki/api", r#"sum(count_over_time({app="x"}[5m]))"#),
            lines,
            "{tenant}"
        );
    }
    for api in ["/api", "/loki/api"] {
        let listed = of_tenant(http, "axb").json(&format!("{api}/v1/label/__tenant_id__/values"));
        assert_eq!(listed["data"], json!(["axb"]), "{api}");
    }

    // The header never widens a key's scope.
    let limited =
        cluster[1].with_key(&cluster[1].create_key("axb", "operator", r#"__tenant_id__="axb""#));
    assert_eq!(value(&of_tenant(&limited, "a.b|axb"), "/api", "sum(m)"), "10");
    assert_eq!(write(&of_tenant(&limited, "axb"), time_ms + 1, 10.0), 204);
    assert_eq!(write(&of_tenant(&limited, "a.b"), time_ms + 1, 10.0), 400);
    for tenant in ["a|b", "a b"] {
        assert_eq!(write(&of_tenant(http, tenant), time_ms, 1.0), 400);
    }
}

#[test]
fn a_tenants_deletion_spares_the_others_and_its_metadata_is_its_own() {
    let strobe = TestStrobe::start("tenant-deletion", &[]);
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let time_ms = now_ms() - 5000;
    let [a, b] = ["a", "b"].map(|tenant| of_tenant(&admin, tenant));
    for http in [&a, &b] {
        assert_eq!(write(http, time_ms, 1.0), 204);
        let lines = json!({"streams": [{"stream": {"app": "x"}, "values": [[format!("{time_ms}000000"), "same"]]}]});
        assert_eq!(http.post_json("/loki/api/v1/push", &lines).status, 204);
    }

    let start = (time_ms / 1000 - 60).to_string();
    assert_eq!(
        a.post("/loki/api/v1/delete", &[("query", r#"{app="x"}"#), ("start", &start)]).status,
        204
    );
    for selector in ["m", r#"{job="j"}"#] {
        assert_eq!(
            a.post("/api/v1/admin/tsdb/delete_series", &[("match[]", selector)]).status,
            204
        );
    }
    for (http, count) in [(&a, "none"), (&b, "1")] {
        assert_eq!(value(http, "/api", "count(m)"), count);
        assert_eq!(value(http, "/loki/api", r#"sum(count_over_time({app="x"}[5m]))"#), count);
    }
    assert_eq!(b.json("/loki/api/v1/delete"), json!([]));

    let point = json!({"timeUnixNano": format!("{time_ms}000000"), "asInt": "1"});
    let metric =
        json!({"name": "plans", "description": "secret plans", "gauge": {"dataPoints": [point]}});
    let request = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]});
    assert_eq!(b.post_json("/v1/metrics", &request).status, 200);
    assert!(b.get("/api/v1/metadata").text.contains("secret plans"));
    assert!(!a.get("/api/v1/metadata").text.contains("secret plans"));
}

/// Version 0.1.3 stored a tenant's series without its label.
#[test]
fn a_series_ends_when_its_twin_with_a_tenant_begins_after_a_restart() {
    let mut strobe = TestStrobe::start("twins", &["--sign-in", "never"]);
    assert_eq!(write(&strobe.http, now_ms() - 30_000, 1.0), 204);
    assert!(strobe.broker.terminate());
    strobe.restart();

    assert_eq!(write(&of_tenant(&strobe.http, "a"), now_ms() - 15_000, 2.0), 204);
    assert_eq!(value(&strobe.http, "/api", "sum(m)"), "2");
}
