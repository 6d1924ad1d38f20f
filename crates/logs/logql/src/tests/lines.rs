//! Log queries: Loki's JSON, paging, context and limits.

use super::cluster::*;
use crate::*;
use serde_json::json;
use strobe_promql::{ClockReading, Deadline};
use strobe_wire::logs::{EntryMarks, LogEntry, LogLevel, LogMetadata, MetadataField};

const APP: &str = r#"{app="a"}"#;

fn lines_of(cluster: &TestCluster, request: &RangeQuery<'_>) -> Vec<String> {
    let response = cluster.engine().query_range(request).unwrap();
    let QueryData::Streams(lines) = response.data else { panic!() };
    texts(&lines)
}

#[test]
fn a_range_includes_its_start_and_not_its_end() {
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &numbered(APP, 1, 0..10));
    assert_eq!(lines_of(&cluster, &range(APP, 2..5)), ["2", "3", "4"]);

    let newest = RangeQuery { direction: Direction::Backward, limit: 2, ..range(APP, 2..5) };
    assert_eq!(lines_of(&cluster, &newest), ["4", "3"]);
    assert!(cluster.requests.borrow().is_empty());
}

#[test]
fn streams_are_grouped_by_all_labels_unless_they_are_categorized() {
    let mut metadata = Vec::new();
    MetadataField { name: "trace", value: "t1" }.append_to(&mut metadata);
    let first =
        LogEntry { level: LogLevel::Warn, metadata: LogMetadata(&metadata), ..line(1, "n=1") };
    let second = LogEntry { level: LogLevel::Info, ..line(2, "n=2") };
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &run_of(APP, 1, 0, &[first, second]));
    let response = cluster.engine().query_range(&range(r#"{app="a"} | logfmt"#, 0..9)).unwrap();

    let flat = json!([
        {"stream": {"app": "a", "detected_level": "info", "n": "2"},
         "values": [["1700000002000000000", "n=2"]]},
        {"stream": {"app": "a", "detected_level": "warn", "n": "1", "trace": "t1"},
         "values": [["1700000001000000000", "n=1"]]},
    ]);
    assert_eq!(result(&response, LabelEncoding::Flat), flat);

    let categorized = json!([{"stream": {"app": "a"}, "values": [
        ["1700000001000000000", "n=1",
         {"structuredMetadata": {"detected_level": "warn", "trace": "t1"}, "parsed": {"n": "1"}}],
        ["1700000002000000000", "n=2",
         {"structuredMetadata": {"detected_level": "info"}, "parsed": {"n": "2"}}],
    ]}]);
    assert_eq!(result(&response, LabelEncoding::Categorized), categorized);

    let body = String::from_utf8(response.to_json(LabelEncoding::Categorized).unwrap()).unwrap();
    let start = r#"{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":"#;
    assert!(body.starts_with(start), "{body}");
    assert_eq!(parsed(body.as_bytes())["data"]["stats"]["summary"]["totalEntriesReturned"], 2);
}

#[test]
fn an_interval_is_kept_between_the_lines_of_all_brokers() {
    for brokers in [1, 2] {
        let mut cluster = TestCluster::new(brokers);
        cluster.append(1, &numbered(APP, 1, 0..130));
        cluster.append(brokers, &numbered(APP, 1, 130..400));

        let forward = RangeQuery { interval_ns: Some(120 * SECOND), ..range(APP, 5..400) };
        assert_eq!(lines_of(&cluster, &forward), ["5", "125", "245", "365"]);
        let backward = RangeQuery { direction: Direction::Backward, limit: 3, ..forward };
        assert_eq!(lines_of(&cluster, &backward), ["399", "279", "159"]);
    }
}

#[test]
fn pages_that_end_by_size_lose_no_line_of_another_broker() {
    let long = "x".repeat(3000);
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &run_of(APP, 1, 0, &[line(1, &long); 5]));
    cluster.append(2, &run_of(APP, 2, 0, &[line(1, "short"); 5]));
    cluster.limits.output_bytes_max = 9000;

    let mut request = page(APP);
    let mut lengths = Vec::new();
    loop {
        let page = cluster.engine().page(&request).unwrap();
        assert!(page.to_json().len() <= 9000);
        lengths.extend(page.lines.iter().map(|line| line.text.len()));
        request.after = page.lines.last().map(|line| line.key);
        if !page.has_more {
            break;
        }
    }
    assert_eq!(lengths, [[3000; 5], [5; 5]].concat());

    let warnings = cluster.engine().query_range(&range(APP, 0..9)).unwrap().warnings;
    assert_eq!(
        warnings,
        ["more lines match, but only 2 fit into a response of 9000 bytes".to_owned().into()]
    );
}

#[test]
fn a_page_comes_back_from_json_with_its_invalid_bytes() {
    let marks = EntryMarks { is_truncated: true, ..EntryMarks::default() };
    let entry = LogEntry { marks, level: LogLevel::Error, ..LogEntry::new(at(1), b"a=1 \xff\x00") };
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &run_of(r#"{app="a", b="c"}"#, u128::MAX, 7, &[entry]));

    let page = cluster.engine().page(&page(r#"{app="a"} | logfmt | drop b"#)).unwrap();
    assert_eq!(page.lines[0].text, entry.text);
    assert_ne!(page.lines[0].labels, page.lines[0].stream);
    assert_eq!(serde_json::from_slice::<LinePage>(&page.to_json()).unwrap(), page);
    assert!(parse_key("1.2").is_err());
}

#[test]
fn context_stays_in_the_exact_stream() {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(APP, 1, 0..6));
    cluster.append(2, &numbered(APP, 1, 4..10));
    cluster.append(2, &run_of(r#"{app="a", more="1"}"#, 2, 0, &[line(4, "x"), line(6, "x")]));

    let found = cluster.engine().page(&page(r#"{app="a"} |= "5""#)).unwrap().lines.remove(0);
    let request = ContextQuery { stream: &found.stream, key: found.key, before: 2, after: 9 };
    let context = cluster.engine().context(&request).unwrap();
    assert_eq!(texts(&context.before), ["3", "4"]);
    assert_eq!(texts(&context.after), numbers(6..10));
}

#[test]
fn a_gap_marker_causes_a_warning_even_where_it_is_not_shown() {
    let marks = EntryMarks { is_gap: true, ..EntryMarks::default() };
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(APP, 1, 1..3));
    cluster.append(1, &run_of(APP, 2, 0, &[LogEntry { marks, ..line(3, "strobe: lost") }]));

    assert_eq!(cluster.texts(APP), ["1", "2", "strobe: lost"]);
    assert_eq!(cluster.texts(r#"{app="a"} | strobe_gap="true""#), ["strobe: lost"]);
    let filtered = cluster.engine().page(&page(r#"{app="a"} |= "1""#)).unwrap();
    assert_eq!(texts(&filtered.lines), ["1"]);
    assert!(filtered.warnings[0].to_string().contains("strobe_gap"));

    let count = r#"sum(count_over_time({app="a"}[1m]))"#;
    assert_eq!(cluster.vector(count, 9), ["2"]);
    assert!(cluster.instant(count, 9).unwrap().warnings[0].to_string().contains("strobe_gap"));
}

#[test]
fn bad_requests_are_refused_with_the_reason() {
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &numbered(APP, 1, 0..10));
    let check = |request: RangeQuery<'_>, expected: &str| {
        let error = cluster.engine().query_range(&request).unwrap_err();
        assert_eq!(error.status(), 400);
        assert!(error.to_string().contains(expected), "{error}");
    };
    let count = range(r#"count_over_time({app="a"}[1m])"#, 0..100);
    check(RangeQuery { limit: 5001, ..range(APP, 0..9) }, "logs.query_lines_max");
    check(RangeQuery { end_ns: 0, ..range(APP, 0..9) }, "before its start");
    check(RangeQuery { step_ns: 0, ..count }, "step must be positive");
    check(RangeQuery { step_ns: 1, ..count }, "maximum of steps (11000)");
    check(RangeQuery { start_ns: i64::MIN, end_ns: i64::MIN, ..count }, "too far");
    assert!(cluster.instant(APP, 1).unwrap_err().to_string().contains("range query"));
}

#[test]
fn a_scan_ends_at_its_deadline() {
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &numbered(APP, 1, 0..1000));
    let readings = std::sync::atomic::AtomicU64::new(0);
    let clock =
        || ClockReading::Elapsed(readings.fetch_add(1, std::sync::atomic::Ordering::Relaxed));

    let engine = LogEngine { deadline: Deadline::new(&clock, 3), ..cluster.engine() };
    let error = engine.page(&page(APP)).unwrap_err();
    assert_eq!(error.status(), 504);
    assert!(error.to_string().contains("logs.query_time"), "{error}");
}
