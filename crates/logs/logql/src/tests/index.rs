//! Labels, series, statistics, volumes and fields, and what a scope hides of them.

use super::cluster::*;
use crate::*;
use serde_json::json;
use strobe_promql::LabelScope;
use strobe_wire::logs::{LogEntry, LogMetadata, MetadataField};

/// The stream of team `a` is on both brokers.
fn two_teams() -> TestCluster {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(r#"{app="x", team="a"}"#, 1, 0..5));
    cluster.append(2, &numbered(r#"{app="x", team="a"}"#, 1, 5..12));
    cluster.append(1, &numbered(r#"{app="x", secret="s", team="b"}"#, 2, 100..110));
    cluster
}

fn volume<'a>(query: &'a str, target_labels: &'a [&'a str]) -> VolumeQuery<'a> {
    let aggregate_by = VolumeGrouping::Series;
    VolumeQuery {
        selection: selection(query),
        limit: 100,
        target_labels,
        aggregate_by,
        step_ns: None,
    }
}

#[test]
fn labels_and_series_come_from_all_brokers() {
    let cluster = two_teams();
    let engine = cluster.engine();
    let names = engine.label_names(&selection("")).unwrap().to_json();
    assert_eq!(parsed(&names), json!({"status": "success", "data": ["app", "secret", "team"]}));
    assert_eq!(engine.label_values("team", &selection("{}")).unwrap().names, ["a", "b"]);
    let early = Selection { end_ns: at(50), ..selection(r#"{app="x"} |= "1""#) };
    assert_eq!(engine.label_values("team", &early).unwrap().names, ["a"]);

    let series = engine.series(&[r#"{team="a"}"#, r#"{secret=""}"#], BASE..NOW).unwrap().to_json();
    assert_eq!(parsed(&series)["data"], json!([{"app": "x", "team": "a"}]));
    let stats = parsed(&engine.index_stats(&selection(r#"{app="x"}"#)).unwrap().to_json());
    assert_eq!(stats, json!({"streams": 2, "chunks": 3, "entries": 22, "bytes": 44}));
    let detected = parsed(&engine.detected_labels(&selection("")).unwrap().to_json());
    assert_eq!(detected["detectedLabels"][2], json!({"label": "team", "cardinality": 2}));
}

#[test]
fn volumes_are_grouped_and_sorted_by_size() {
    let cluster = two_teams();
    let check = |request: VolumeQuery<'_>, expected| {
        assert_eq!(
            result(&cluster.engine().volume(&request).unwrap(), LabelEncoding::Flat),
            expected
        );
    };
    let point = |bytes: &str| json!([1_700_001_000, bytes]);
    check(volume(r#"{app="x"}"#, &[]), json!([{"metric": {"app": "x"}, "value": point("44")}]));
    check(
        VolumeQuery { limit: 1, ..volume(r#"{app="x"}"#, &["team"]) },
        json!([{"metric": {"team": "b"}, "value": point("30")}]),
    );
    check(
        VolumeQuery { aggregate_by: VolumeGrouping::Labels, ..volume(r#"{app="x"}"#, &["secret"]) },
        json!([{"metric": {"secret": ""}, "value": point("30")}]),
    );
    check(
        VolumeQuery { step_ns: Some(10 * SECOND), ..volume(r#"{team="a"}"#, &[]) },
        json!([{"metric": {"team": "a"}, "values": [[1_700_000_010, "10"], [1_700_000_020, "4"]]}]),
    );
}

#[test]
fn a_url_with_a_query_is_no_field() {
    let mut cluster = TestCluster::new(1);
    let text = "192.0.2.4 GET /static/app.10.js?v=3 200 rt=0.1 url=/a?b=c";
    cluster.append(1, &run_of(r#"{app="x"}"#, 1, 0, &[line(1, text)]));

    for query in [r#"{app="x"}"#, r#"{app="x"} | logfmt"#] {
        let request = FieldQuery { selection: selection(query), line_limit: 100, limit: 9 };
        let found = parsed(&cluster.engine().detected_fields(&request).unwrap().to_json());
        let names = found["fields"].as_array().unwrap().iter().map(|field| &field["label"]);
        assert_eq!(Vec::from_iter(names), ["detected_level", "rt", "url"], "{query}");
    }
}

#[test]
fn fields_are_detected_with_their_types_and_parsers() {
    let mut cluster = TestCluster::new(2);
    let lines =
        [line(1, r#"{"http":{"status-code":200},"ok":true}"#), line(2, "took=5ms ok=false")];
    cluster.append(1, &run_of(r#"{app="x"}"#, 1, 0, &lines));
    let request = FieldQuery { selection: selection(r#"{app="x"}"#), line_limit: 100, limit: 9 };

    let expected = json!({"limit": 9, "fields": [
        {"label": "detected_level", "type": "string", "cardinality": 1, "parsers": null},
        {"label": "http_status_code", "type": "int", "cardinality": 1, "parsers": ["json"],
         "jsonPath": ["http", "status-code"]},
        {"label": "ok", "type": "boolean", "cardinality": 2, "parsers": ["json", "logfmt"],
         "jsonPath": ["ok"]},
        {"label": "took", "type": "duration", "cardinality": 1, "parsers": ["logfmt"]},
    ]});
    assert_eq!(parsed(&cluster.engine().detected_fields(&request).unwrap().to_json()), expected);
    let values = cluster.engine().detected_field_values("ok", &request).unwrap().to_json();
    assert_eq!(parsed(&values), json!({"values": ["false", "true"], "limit": 9}));
}

#[test]
fn every_offered_value_is_found_by_its_filter_also_if_metadata_has_the_name() {
    let mut metadata = Vec::new();
    MetadataField { name: "trace_id", value: "sent" }.append_to(&mut metadata);
    let entry = LogEntry { metadata: LogMetadata(&metadata), ..line(1, "trace_id=written") };
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &run_of(r#"{app="x"}"#, 1, 0, &[entry]));

    let request = FieldQuery { selection: selection(r#"{app="x"}"#), line_limit: 100, limit: 9 };
    for (name, value) in [("trace_id", "sent"), ("trace_id_extracted", "written")] {
        assert_eq!(cluster.engine().detected_field_values(name, &request).unwrap().values, [value]);
        assert_eq!(cluster.texts(&format!(r#"{{app="x"}} | logfmt | {name}="{value}""#)).len(), 1);
    }
}

#[test]
fn a_scope_hides_other_streams_on_every_broker() {
    for asker in [1, 2] {
        let mut cluster = two_teams();
        cluster.asker.set(asker);
        cluster.append(1, &demoted(r#"{app="x", strobe_demoted="team"}"#, 3, 200..210, |_| "b"));
        let hidden = cluster.engine().page(&page(r#"{secret="s"}"#)).unwrap().lines.remove(0);
        cluster.scope = LabelScope::parse(r#"team!="b""#).unwrap();
        let engine = cluster.engine();

        assert_eq!(cluster.texts(r#"{app="x"}"#), numbers(0..12));
        assert_eq!(cluster.vector(r#"sum(count_over_time({app="x"}[1h]))"#, 900), ["12"]);
        assert_eq!(engine.query_range(&range(r#"{app="x"}"#, 0..900)).unwrap().stats.lines, 12);
        assert_eq!(engine.label_names(&selection("")).unwrap().names, ["app", "team"]);
        assert_eq!(engine.series(&[], BASE..NOW).unwrap().streams.len(), 1);
        assert_eq!(engine.index_stats(&selection("")).unwrap().entries, 12);
        let volume = engine.volume(&volume(r#"{app="x"}"#, &[])).unwrap();
        assert_eq!(result(&volume, LabelEncoding::Flat)[0]["value"][1], "14");
        let context = ContextQuery { stream: &hidden.stream, key: hidden.key, before: 5, after: 5 };
        assert_eq!(engine.context(&context).unwrap(), LineContext::default());
    }
}

#[test]
fn a_demoted_label_is_selected_and_listed_like_any_other() {
    let mut cluster = TestCluster::new(1);
    let user_of = |second| if second % 2 == 0 { "even" } else { "odd" };
    cluster.append(1, &numbered(r#"{app="x", user="even"}"#, 1, 0..1));
    cluster.append(1, &demoted(r#"{app="x", strobe_demoted="user"}"#, 2, 1..5, user_of));
    let engine = cluster.engine();

    assert_eq!(cluster.texts(r#"{user="even"}"#), ["0", "2", "4"]);
    assert_eq!(cluster.texts(r#"{app="x", user!="even"}"#), ["1", "3"]);
    assert_eq!(
        cluster.vector(r#"count_over_time({user=~".+"}[1h])"#, 900),
        ["app=x detected_level=unknown user=even 3", "app=x detected_level=unknown user=odd 2"]
    );
    assert_eq!(engine.label_names(&selection("")).unwrap().names, ["app", "user"]);
    assert_eq!(engine.label_values("user", &selection("")).unwrap().names, ["even", "odd"]);
    assert_eq!(engine.series(&[], BASE..NOW).unwrap().streams.len(), 2);
    assert_eq!(engine.index_stats(&selection(r#"{user="odd"}"#)).unwrap().entries, 2);

    cluster.scope = LabelScope::parse(r#"user="odd""#).unwrap();
    assert_eq!(cluster.texts(r#"{app="x"}"#), ["1", "3"]);
    assert_eq!(cluster.engine().label_values("user", &selection("")).unwrap().names, ["odd"]);
}
