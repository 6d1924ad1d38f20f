//! The API over a small store: statuses, shapes, and both ways to send parameters.

use super::*;
use std::sync::atomic::{AtomicU64, Ordering};
use strobe_promql::{ClockReading, Deadline, QueryEngine, QueryLimits};
use strobe_store::{OpenedStore, RemoteSeries, StoreConfig, StoreWriter, TimeRange};
use strobe_wire::ids::HostId;
use strobe_wire::message::{ApiRequest, HostInfo};
use strobe_wire::schema::Labels;

fn open(name: &str) -> (QueryEngine, StoreWriter, std::path::PathBuf) {
    let dir = std::env::temp_dir().join(format!("strobe-api-{name}-{}", std::process::id()));
    std::fs::create_dir_all(&dir).unwrap();
    let OpenedStore { store, mut writer, .. } =
        OpenedStore::open(StoreConfig::at(dir.clone()), NOW_MS).unwrap();
    let labels = |name: &str, instance: &str| {
        let pairs = [("__name__", name), ("instance", instance), ("job", "node")];
        Labels(pairs.map(|(a, b)| (a.to_owned(), b.to_owned())).into_iter().collect())
    };
    let series = [("a", 1.5), ("b", 0.25)].map(|(instance, value)| RemoteSeries {
        labels: labels("up", instance),
        samples: vec![(NOW_MS - 1000, value)],
    });
    writer.samples(&series).unwrap();
    writer.commit(NOW_MS).unwrap();
    (QueryEngine::new(store), writer, dir)
}

fn ask(engine: &QueryEngine, method: &str, path: &str, params: &str) -> (u16, String) {
    let mut request =
        ApiRequest { method: method.to_owned(), path: path.to_owned(), ..ApiRequest::default() };
    if method == "POST" {
        request.content_type = "application/x-www-form-urlencoded; charset=utf-8".to_owned();
        request.body = params.as_bytes().to_vec();
    } else {
        request.query = params.to_owned();
    }
    let response = handle(engine, &QueryLimits::usual(), &request, NOW_MS, Deadline::never());
    (response.status, String::from_utf8(response.body).unwrap())
}

#[test]
fn the_minimum_and_maximum_time_of_prometheus_mean_no_bound() {
    let (engine, _writer, dir) = open("far-times");
    for path in ["/api/v1/series", "/api/v1/labels", "/api/v1/label/instance/values"] {
        for bounds in [
            "start=-292273086-05-16T16:47:06Z&end=292277025-08-18T07:12:54.999999999Z",
            "start=-9223309901257974&end=9223309901257974.999",
        ] {
            let unbounded = ask(&engine, "GET", path, "match[]=up");
            assert_eq!(ask(&engine, "GET", path, &format!("match[]=up&{bounds}")), unbounded);
        }
        assert_eq!(ask(&engine, "GET", path, "match[]=up&end=NaN").0, 400);
    }
    std::fs::remove_dir_all(dir).unwrap();
}

/// One target that sends a metric as a native histogram must not fail the queries of the others' floats.
#[test]
fn a_metric_may_have_floats_and_histograms() {
    let (engine, mut writer, dir) = open("mixed");
    let parts = ["count", "sum"].map(|part| RemoteSeries {
        labels: Labels::of(&[
            ("__name__", "up"),
            ("instance", "c"),
            ("job", "node"),
            ("__bucket__", part),
        ]),
        samples: vec![(NOW_MS - 1000, 0.0)],
    });
    writer.samples(&parts).unwrap();

    // That target has sent floats before.
    let labels = Labels::of(&[("__name__", "up"), ("instance", "c"), ("job", "node")]);
    writer
        .samples(&[RemoteSeries {
            labels,
            samples: vec![(NOW_MS - 9000, 0.0), (NOW_MS - 5000, 1.0)],
        }])
        .unwrap();
    writer.commit(NOW_MS).unwrap();

    // The numbers of floats, histograms and warnings.
    for (query, wanted) in [
        ("up", [2, 1, 0]),
        ("sum by (instance) (last_over_time(up[1m]) * 2)", [2, 1, 0]),
        ("sum(up)", [0, 0, 1]),
        ("histogram_count(up)", [1, 0, 0]),
        ("count(up) == 3", [1, 0, 0]),
        ("count_over_time(up[1m]) == 3", [1, 0, 0]),
        ("rate(up[1m])", [0, 0, 1]),
        ("sum(up > 1)", [1, 0, 0]),
        ("max(up) * on () histogram_sum(up)", [1, 0, 0]),
        ("{job=\"node\"}", [2, 1, 0]),
        ("absent({instance=\"c\"})", [0, 0, 0]),
    ] {
        let (status, body) = ask(&engine, "GET", "/api/v1/query", &format!("query={query}"));
        assert_eq!(status, 200, "{query}: {body}");
        let found = [r#""value":"#, r#""histogram":"#, "PromQL warning"]
            .map(|key| body.matches(key).count());
        assert_eq!(found, wanted, "{query}: {body}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}

/// A page of charts: one grid for all terms, holes where nothing is known, in one answer.
#[test]
fn history_stands_on_one_grid() {
    let (engine, mut writer, dir) = open("history");
    let labels = [("__name__", "node_x"), ("instance", "a"), ("job", "node"), ("device", "sda")];
    let labels = labels.map(|(a, b)| (a.to_owned(), b.to_owned()));
    let labels = Labels(labels.into_iter().collect());
    let at = |second: i64| NOW_MS - 10_000 + second * 1000;
    let samples = [0, 1, 2, 6].map(|second: i32| (at(second.into()), f64::from(second) * 1.5));
    writer.samples(&[RemoteSeries { labels, samples: samples.to_vec() }]).unwrap();
    writer.commit(NOW_MS).unwrap();
    let post = |body: String| {
        let host = |id| {
            let hello = strobe_wire::message::Hello {
                instance: "a".into(),
                job: "node".into(),
                interval_ms: 1000,
                ..strobe_wire::message::Hello::default()
            };
            (id == HostId(7)).then(|| HostInfo { hello, ..HostInfo::default() })
        };
        let limits = QueryLimits::usual();
        let query = strobe_broker_metrics::query_service::QueryContext::new(
            &engine,
            &limits,
            NOW_MS,
            Deadline::never(),
        );
        let answer = strobe_broker_hosts::routes::history::answer(&query, body.as_bytes(), host);
        (answer.status, String::from_utf8(answer.body).unwrap())
    };
    let (host, from, to) = (HostId(7), at(0), at(8));
    let terms = r#"[{"metric":"node_x","how":"rate","agg":"sum","by":"device"},
        {"metric":"node_x","how":"value","agg":"max","where":{"label":"device","pattern":"s.*"}},
        {"metric":"node_y","how":"value","agg":"sum"}]"#;
    let (status, body) = post(format!(
        r#"{{"host":"{host}","from_ms":{from},"to_ms":{to},"pixels":100,"terms":{terms}}}"#
    ));
    let wanted = format!(
        r#"{{"status":"success","data":{{"now_ms":{NOW_MS},"from":{from},"step":1000,"count":9,"interval_ms":1000,"terms":[{{"sda":[null,1.5,1.5,1.5,null,null,null,null,null]}},{{"":[0,0.75,1.5,1.5,2.25,3,9,9,9]}},{{}}]}}}}"#
    );
    assert_eq!((status, body.as_str()), (200, wanted.as_str()));

    // Among all hosts a point looks back 3 steps, and still ends with the step of the last sample.
    let (from, to) = (at(0), at(50));
    let terms = r#"[{"metric":"node_x","how":"value","agg":"count"}]"#;
    let (_, body) =
        post(format!(r#"{{"from_ms":{from},"to_ms":{to},"pixels":5,"terms":{terms}}}"#));
    assert!(body.contains(r#"[{"":[1,1,1,null,null,null,null,null,null,null,null]}]"#), "{body}");

    // It reported for six seconds of ten minutes: what it did then, not a hundredth of it.
    let (from, to) = (NOW_MS - 3_600_000, NOW_MS + 3_600_000);
    let terms = r#"[{"metric":"node_x","how":"rate","agg":"sum"}]"#;
    let (_, body) = post(format!(
        r#"{{"host":"{host}","from_ms":{from},"to_ms":{to},"pixels":5,"terms":{terms}}}"#
    ));
    assert!(body.contains("null,1.5,null"), "{body}");
    for (body, status, why) in [
        (
            r#"{"host":"00000000000000000000000000000008","range_ms":60000,"pixels":1,"terms":[]}"#,
            404,
            "unknown host 0",
        ),
        (r#"{"host":"08","range_ms":60000,"pixels":1,"terms":[]}"#, 400, "32 hexadecimal"),
        (r#"{"range_ms":60000,"pixels":1,"terms":[],"x":1}"#, 400, "unknown field"),
        (r#"{"range_ms":-5,"pixels":1,"terms":[]}"#, 400, "time range is empty"),
        (
            r#"{"range_ms":5000,"pixels":1,"terms":[{"metric":"a b","how":"rate","agg":"sum"}]}"#,
            400,
            "not a valid metric",
        ),
    ] {
        let said = post(body.to_owned());
        assert!(said.0 == status && said.1.contains(why), "{body}: {said:?}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn answers_have_prometheus_shapes() {
    let (engine, _writer, dir) = open("shapes");
    let check = |path: &str, params: &str, wanted: &str| {
        for method in ["GET", "POST"] {
            let (status, body) = ask(&engine, method, path, params);
            assert_eq!((status, body.as_str()), (200, wanted), "{method} {path} {params}");
        }
    };
    check(
        "/api/v1/query",
        "query=up%7Binstance%3D%22a%22%7D",
        r#"{"status":"success","data":{"resultType":"vector","result":[{"metric":{"__name__":"up","instance":"a","job":"node"},"value":[1700000000,"1.5"]}]}}"#,
    );
    check(
        "/api/v1/query",
        "query=1/0&time=5.5",
        r#"{"status":"success","data":{"resultType":"scalar","result":[5.500,"+Inf"]}}"#,
    );
    check(
        "/api/v1/query_range",
        "query=sum(up)&start=1699999999&end=1700000000&step=1s",
        r#"{"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[[1699999999,"1.75"],[1700000000,"1.75"]]}]}}"#,
    );
    check("/api/v1/labels", "", r#"{"status":"success","data":["__name__","instance","job"]}"#);
    check(
        "/api/v1/series",
        "match[]=up{instance=\"b\"}&match[]=nope",
        r#"{"status":"success","data":[{"__name__":"up","instance":"b","job":"node"}]}"#,
    );
    check("/api/v1/format_query", "query=sum( up )", r#"{"status":"success","data":"sum(up)"}"#);
    let (status, body) = ask(&engine, "GET", "/api/v1/label/instance/values", "match[]=up");
    assert_eq!((status, body.as_str()), (200, r#"{"status":"success","data":["a","b"]}"#));
    let (status, body) = ask(&engine, "GET", "/api/v1/metadata", "metric=node_load1");
    assert_eq!(status, 200);
    assert!(body.contains(r#"{"node_load1":[{"type":"gauge","help":"#), "{body}");
    std::fs::remove_dir_all(dir).unwrap();
}

/// Grafana needs labels also from a fleet that has more series than a query may select.
#[test]
fn labels_of_any_number_of_series_are_told() {
    let (engine, _writer, dir) = open("labels");
    let ask = |limits: &QueryLimits, path: &str| {
        let (method, path) = ("GET".to_owned(), path.to_owned());
        let request = ApiRequest { method, path, ..ApiRequest::default() };
        let answer = handle(&engine, limits, &request, NOW_MS, Deadline::never());
        (answer.status, String::from_utf8(answer.body).unwrap())
    };
    let one = QueryLimits { series_max: 1, ..QueryLimits::usual() };
    for (path, wanted) in [
        ("/api/v1/labels", r#"["__name__","instance","job"]"#),
        ("/api/v1/label/instance/values", r#"["a","b"]"#),
        ("/api/v1/label/__name__/values", r#"["up"]"#),
    ] {
        let wanted = format!(r#"{{"status":"success","data":{wanted}}}"#);
        assert_eq!(ask(&one, path), (200, wanted));
        let (status, body) = ask(&QueryLimits { output_bytes_max: 4, ..one }, path);
        assert!(status == 422 && body.contains("broker.query_answer is 4"), "{body}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}

/// Names may be any UTF-8, and clients ask for them in two ways.
#[test]
fn labels_of_any_name_have_values() {
    let (engine, mut writer, dir) = open("names");
    let labels = Labels::of(&[("__name__", "http.route"), ("größe+", "xl")]);
    let series = RemoteSeries { labels, samples: vec![(NOW_MS, 1.0)] };
    writer.samples(&[series]).unwrap();
    writer.commit(NOW_MS).unwrap();
    for name in ["gr%C3%B6%C3%9Fe+", "U__gr_f6__df_e_2b_"] {
        let answer = ask(&engine, "GET", &format!("/api/v1/label/{name}/values"), "");
        assert_eq!(answer, (200, r#"{"status":"success","data":["xl"]}"#.to_owned()), "{name}");
    }
    let query = "query={\"http.route\",\"größe%2B\"=\"xl\"}";
    let (status, body) = ask(&engine, "GET", "/api/v1/query", query);
    assert!(status == 200 && body.contains(r#""größe+":"xl""#), "{body}");
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn errors_have_prometheus_statuses() {
    let (engine, _writer, dir) = open("errors");
    let check = |path: &str, params: &str, wanted: (u16, &str, &str)| {
        let (status, body) = ask(&engine, "GET", path, params);
        let kind = format!(r#"{{"status":"error","errorType":"{}","error":""#, wanted.1);
        assert_eq!(status, wanted.0, "{path} {params}: {body}");
        assert!(body.starts_with(&kind) && body.contains(wanted.2), "{body}");
    };
    let (query, range) = ("/api/v1/query", "/api/v1/query_range");
    check(query, "", (400, "bad_data", "query"));
    check(query, "query=sum(up", (400, "bad_data", "1:4: parse error"));
    check(query, "query=up&time=x", (400, "bad_data", "time"));
    check(query, "query=%zz", (400, "bad_data", "percent"));
    check(query, "query=up+%2B+on(job)+up", (422, "execution", "duplicate series"));
    check(query, "query=start_timestamp(up)", (422, "execution", "not supported"));
    check(
        query,
        "query=sum(start_timestamp(up))",
        (422, "execution", "the function start_timestamp() is not supported"),
    );
    check(query, "query=up&lookback_delta=soon", (400, "bad_data", "lookback_delta"));
    check(range, "query=up&start=2&end=1&step=1", (400, "bad_data", "before start"));
    check(range, "query=up&start=1&end=2&step=0", (400, "bad_data", "zero or negative"));
    check(range, "query=up&start=1&end=20000&step=1", (400, "bad_data", "11000 points"));
    check(range, "query=up[5m]&start=1&end=2&step=1", (400, "bad_data", "expression type"));
    check("/api/v1/series", "", (400, "bad_data", "match[]"));
    check("/api/v1/nope", "", (404, "not_found", "/api/v1/nope"));
    check("/api/v1/label//values", "", (400, "bad_data", "label name"));
    let (status, _) = ask(&engine, "DELETE", query, "query=up");
    assert_eq!(status, 405);
    std::fs::remove_dir_all(dir).unwrap();
}

/// The deepest trees the bounds allow must fit a thread's 2 MiB stack, in every walk of them.
#[test]
fn deep_queries_do_not_overflow_the_stack() {
    let (engine, _writer, dir) = open("deep");
    let nested = format!("{}up{}", "(".repeat(98), ")".repeat(98));
    let minus = format!("{}up", "-".repeat(98));
    let chain = vec!["up"; 98].join(" or ");
    let calls = format!("{}up{}", "abs(".repeat(98), ")".repeat(98));
    for query in [nested, minus, chain, calls] {
        for path in ["/api/v1/query", "/api/v1/format_query"] {
            let (status, body) = ask(&engine, "POST", path, &format!("query={query}"));
            assert_eq!(status, 200, "{path}: {body}");
        }
    }
    for (open, close) in [("(", ")"), ("-", ""), ("abs(", ")"), ("up or ", "")] {
        let query = format!("query={}up{}", open.repeat(245), close.repeat(245));
        let (status, body) = ask(&engine, "POST", "/api/v1/query", &query);
        assert!(status == 400 && body.contains("100 levels"), "{open}: {status} {body}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}

/// Every loop that can be made long stops soon after its time is over, and says so.
#[test]
fn a_query_ends_with_its_time() {
    let (engine, _writer, dir) = open("deadline");
    let ask = |query: &str, timeout: &str, pulse: &(dyn Fn() -> ClockReading + Sync)| {
        let request = ApiRequest {
            method: "GET".to_owned(),
            path: "/api/v1/query_range".to_owned(),
            query: format!("query={query}&start=1699989000&end=1700000000&step=1{timeout}"),
            ..ApiRequest::default()
        };
        let deadline = Deadline::new(pulse, 50);
        let answer = handle(&engine, &QueryLimits::usual(), &request, NOW_MS, deadline);
        (answer.status, String::from_utf8(answer.body).unwrap())
    };
    let many = "label_replace(vector(1),\"a\",\"1\",\"\",\"\")";
    let mut wide = format!("({many}+or+vector(1)+or+up)");
    for _ in 0..2 {
        wide = format!("({wide}+or+{wide})");
    }
    for query in [
        "sum_over_time(vector(1)[4h:1s])".to_owned(),
        "quantile_over_time(0.5,vector(1)[1h:1s])".to_owned(),
        "count_values(\"v\",vector(time()%25300))".to_owned(),
        format!("topk(1,{wide})"),
        format!("quantile(0.5,{wide})"),
        format!("sum({wide})"),
        format!("{wide}*on(job)group_left+up"),
    ] {
        let pulses = AtomicU64::new(0);
        // Each look at the clock finds 20 ms gone.
        let slow = || ClockReading::Elapsed(20 * pulses.fetch_add(1, Ordering::Relaxed));
        let (status, body) = ask(&query.replace('"', "%22"), "", &slow);
        let looks = pulses.load(Ordering::Relaxed);
        assert!(status == 503 && body.contains(r#""errorType":"timeout""#), "{query}: {body}");
        assert!(body.contains("broker.query_time") && looks == 4, "{query}: {looks} looks, {body}");
    }
    let at_20 = || ClockReading::Elapsed(20);
    assert_eq!(ask("up", "", &at_20).0, 200);
    assert_eq!(ask("up", "&timeout=21ms", &at_20).0, 200);
    let (status, body) = ask("up", "&timeout=0.02", &at_20);
    assert!(status == 503 && body.contains("after 20 ms"), "{body}");
    // Not more than the limit, whatever is asked.
    assert_eq!(ask("up", "&timeout=1h", &|| ClockReading::Elapsed(50)).0, 503);
    let (status, body) = ask("up", "&timeout=soon", &at_20);
    assert!(status == 400 && body.contains("timeout"), "{body}");
    let (status, body) = ask("up", "", &|| ClockReading::Abandoned);
    assert!(status == 503 && body.contains("canceled"), "{body}");
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn limits_are_named() {
    let (engine, _writer, dir) = open("limits");
    let check = |limits: &QueryLimits, query: &str, wanted: &str| {
        let request = ApiRequest {
            method: "GET".to_owned(),
            path: "/api/v1/query_range".to_owned(),
            query: format!("query={query}&start=1699999990&end=1700000000&step=1"),
            ..ApiRequest::default()
        };
        let answer = handle(&engine, limits, &request, NOW_MS, Deadline::never());
        let body = String::from_utf8(answer.body).unwrap();
        assert!(answer.status != 200 && body.contains(wanted), "{wanted}: {body}");
    };
    let usual = QueryLimits::usual();
    check(&QueryLimits { steps_max: 9, ..usual }, "up", "maximum resolution of 9 points");
    check(&QueryLimits { series_max: 1, ..usual }, "up", "broker.query_series is 1");
    check(&QueryLimits { samples_max: 1, ..usual }, "up", "broker.query_samples is 1");
    check(&QueryLimits { values_max: 3, ..usual }, "up", "the limit per expression is 3");
    let count = "count_values(%22v%22,vector(time()))";
    check(&QueryLimits { values_max: 10, ..usual }, count, "the limit per expression is 10");
    check(&QueryLimits { output_bytes_max: 100, ..usual }, "up", "broker.query_answer is 100");
    check(&QueryLimits { memory_max: 100, ..usual }, "up", "broker.query_memory is 100");
    std::fs::remove_dir_all(dir).unwrap();
}

/// Twenty nested sums can hold 21 vectors, each of which is within the limit by itself.
#[test]
fn what_a_query_holds_is_bounded_in_all() {
    let (engine, _writer, dir) = open("memory");
    let ask = |query: &str, memory_max: usize| {
        let range = TimeRange { start_ms: NOW_MS, end_ms: NOW_MS + 9_999_000 };
        let limits = QueryLimits { memory_max, ..QueryLimits::usual() };
        let answer = engine.range(query, range, 1000, &limits, Deadline::never());
        let peak = engine.take_peak_bytes();
        answer.map(|_| peak).map_err(|why| why.to_string())
    };
    let column = 10_000 * size_of::<f64>();
    let number = "vector(time())";
    let deep = |open: &str, close: &str| format!("{}{number}{}", open.repeat(20), close.repeat(20));
    let half = format!("({number}+{number})*({number}-{number})");
    // Whatever the order, what is needed is not held longer than it has to be.
    for (query, columns) in [
        (number.to_owned(), 2),
        (deep(&format!("{number}+("), ")"), 3),
        (deep("(", &format!(")+{number}")), 3),
        (deep(&format!("{number} or ("), ")"), 3),
        (format!("({half})/({half})"), 5),
    ] {
        let peak = ask(&query, usize::MAX).unwrap();
        let most = columns * column + 10_000;
        assert!((column..most).contains(&peak), "{query}: {peak} bytes, not {most}");
        assert_eq!(ask(&query, peak).unwrap(), peak);
        let refused = ask(&query, peak - 1).unwrap_err();
        assert!(refused.contains("broker.query_memory"), "{refused}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}

const NOW_MS: i64 = 1_700_000_000_000;
