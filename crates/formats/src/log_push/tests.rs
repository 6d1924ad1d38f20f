//! The three protocols, from request bodies to entries.

use super::elasticsearch::BulkOptions;
use super::*;
use crate::protobuf::{put_bytes, put_double, put_int64};
use proptest::prelude::*;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, LogLabel};

fn collect(
    decode: impl FnOnce(&mut PushCollector<'_>) -> Result<(), PushError>,
) -> Result<PushedLogs, PushError> {
    let forbid = |labels: &[LogLabel]| {
        labels.contains(&LogLabel::new("team", "other")).then(|| "out of scope".to_owned())
    };
    let policy = PushPolicy { now_ns: 777, accepted_ns: &|_| 5..=2_000_000_000, forbid: &forbid };
    let mut collector = PushCollector::new(policy);
    decode(&mut collector).map(|()| collector.finish())
}

fn lines(logs: &PushedLogs) -> Vec<String> {
    let mut lines = Vec::new();
    for stream in &logs.streams {
        let labels = stream.labels.iter().map(|label| format!("{}={}", label.name, label.value));
        let labels = labels.collect::<Vec<_>>().join(",");
        for entry in stream.entries.iter() {
            let fields = entry.metadata.fields().map(|it| format!(" {}={}", it.name, it.value));
            let fields: String = fields.collect();
            let text = entry.text.escape_ascii();
            lines.push(format!(
                "{labels} {} {} [{text}]{fields}",
                entry.time_ns,
                entry.level.name()
            ));
        }
    }
    lines
}

fn message(fields: &[(u8, &[u8])]) -> Vec<u8> {
    let mut out = Vec::new();
    fields.iter().for_each(|(number, bytes)| put_bytes(&mut out, *number, bytes));
    out
}

fn one_label(text: &str) -> Result<Vec<LogLabel>, String> {
    text.split_once('=')
        .map(|(name, value)| vec![LogLabel::new(name, value)])
        .ok_or_else(|| "no =".into())
}

fn loki_protobuf() -> Vec<u8> {
    let mut time = Vec::new();
    put_int64(&mut time, 1, 1);
    put_int64(&mut time, 2, 5);
    let pair = message(&[(1, b"trace.id"), (2, b"7")]);
    let entry = message(&[(1, &time), (2, b"a\xffb"), (3, &pair)]);
    let good = message(&[(2, &entry), (1, b"job=cron")]);
    message(&[(1, &good), (1, &message(&[(1, b"broken"), (2, &entry)]))])
}

fn otlp_protobuf() -> Vec<u8> {
    let text = |value: &str| message(&[(1, value.as_bytes())]);
    let pair = |key: &str, value: &[u8]| message(&[(1, key.as_bytes()), (2, value)]);
    let resource = message(&[
        (1, &pair("service.name", &text("shop"))),
        (1, &pair("os.type", &text("linux"))),
    ]);
    let mut two = Vec::new();
    put_double(&mut two, 4, 2.0);
    let nested = message(&[(6, &message(&[(1, &pair("size", &two))]))]);
    let mut record = message(&[(5, &text("paid")), (6, &pair("cart", &nested)), (9, &[0xab, 1])]);
    put_double(&mut record, 1, f64::from_bits(100));
    put_double(&mut record, 11, f64::from_bits(101));
    put_int64(&mut record, 2, 17);
    let scope_logs = message(&[(1, &message(&[(1, b"lib")])), (2, &record), (2, &[])]);
    message(&[(1, &message(&[(1, &resource), (2, &scope_logs)]))])
}

const LOKI_JSON: &str = r#"{"streams": [
    {"values": [["10", "a\n", {"k": "v"}], ["10", "a\n", {"k": "v"}], ["10", "b"], ["4", "old"]],
     "stream": {"app": "web", "empty": ""}},
    {"stream": {"team": "other"}, "values": [["10", "hidden"]]},
    {"stream": {"a.b": "c"}, "values": [["10", "bad name"]]},
    {"stream": {"app": "web"}, "values": [["9", "late", null], ["2000000001", "new"]]}]}"#;

const OTLP_JSON: &str = r#"{"resourceLogs": [{
    "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}},
                                {"key": "os.type", "value": {"stringValue": "linux"}}]},
    "scopeLogs": [{"scope": {"name": "lib"}, "logRecords": [
        {"timeUnixNano": "100", "observedTimeUnixNano": 101, "severityNumber": 17, "traceId": "AB01",
         "body": {"stringValue": "paid"},
         "attributes": [{"key": "cart", "value": {"kvlistValue": {"values": [
            {"key": "size", "value": {"doubleValue": 2.0}}]}}}]},
        {}]}]}]}"#;

const BULK: &str = r#"{"index": {"_index": "nginx-2026.12.27"}}
{"@timestamp": "1970-01-01T01:00:01+01:00", "message": "GET /", "host": {"name": "h", "ip": [1]}}

{"delete": {"_id": "1"}}
{"create": {}}
{"service": {"name": "db"}, "rows": 3}
{"index": {}}
{"@timestamp": "yesterday"}
{"index": {}}
{"@timestamp": 1500, "log": "x"}"#;

#[test]
fn loki_json_keeps_good_entries_and_counts_the_rest() {
    let logs =
        collect(|collector| loki::decode_json(LOKI_JSON.as_bytes(), one_label, collector)).unwrap();
    let expected =
        ["10 unknown [a\\n] k=v", "10 unknown [a\\n] k=v", "10 unknown [b]", "9 unknown [late]"];
    assert_eq!(lines(&logs), expected.map(|rest| format!("app=web,service_name=web {rest}")));
    assert_eq!(logs.rejected, 4);
    assert!(logs.first_rejection.unwrap().starts_with("timestamp too old"));
}

/// python-logging-loki sends `tags={"shard": 3}` as a number.
#[test]
fn numbers_and_booleans_in_labels_become_text() {
    let body = br#"{"streams": [{"stream": {"app": 3, "no": null}, "values": [["9", "x", {"ok": true}]]}]}"#;
    let logs = collect(|collector| loki::decode_json(body, one_label, collector)).unwrap();
    assert_eq!(lines(&logs), ["app=3,service_name=3 9 unknown [x] ok=true"]);
}

#[test]
fn an_odd_value_costs_at_most_its_own_entry() {
    let deep = "[".repeat(500) + &"]".repeat(500);
    for odd in [
        r#""\ud83d""#,
        r#""\udc00 \q""#,
        "\"a\tb\"",
        "NaN",
        "-Infinity",
        "1e999",
        "1e300",
        r#"{"a":1}"#,
        &deep,
    ] {
        let loki = format!(
            r#"{{"streams":[{{"stream":{{"a":"b"}},"values":[["9",{odd},{{"k":{odd}}}],[10,"x"],["9","y"]]}}]}}"#
        );
        let otlp = format!(
            r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":[{{"body":{{"intValue":{odd}}}}},{{"flags":"x"}},{{}}]}}]}}]}}"#
        );
        let bulk = format!("{{\"index\":{{}}}}\n{{\"k\":{odd}}}\n").repeat(2) + "{\"index\":{}}\n[";
        for logs in [
            collect(|collector| loki::decode_json(loki.as_bytes(), one_label, collector)),
            collect(|collector| otlp::decode_json(otlp.as_bytes(), collector)),
            collect(|collector| {
                elasticsearch::decode(bulk.as_bytes(), &BulkOptions::default(), collector).map(drop)
            }),
        ] {
            let logs = logs.expect(odd);
            assert_eq!(lines(&logs).len(), 2, "{odd}");
            assert_eq!(logs.rejected, 1, "{odd}");
        }
    }
}

#[test]
fn fields_whose_names_become_equal_keep_their_values() {
    let body = r#"{"streams":[{"stream":{"app":"a"},"values":[["9","x",{"a-b":1,"a.b":2,"a_b":3,"a_b_2":4,"用户":5,"订单":6}]]}]}"#;
    let logs =
        collect(|collector| loki::decode_json(body.as_bytes(), one_label, collector)).unwrap();
    assert_eq!(
        lines(&logs),
        [
            "app=a,service_name=a 9 unknown [x] a_b=1 a_b_3=2 a_b_4=3 a_b_2=4 u7528u6237=5 u8ba2u5355=6"
        ]
    );
}

#[test]
fn loki_protobuf_keeps_any_bytes() {
    let body = snap::raw::Encoder::new().compress_vec(&loki_protobuf()).unwrap();
    let logs = collect(|collector| loki::decode_protobuf(&body, one_label, collector)).unwrap();
    assert_eq!(
        lines(&logs),
        ["job=cron,service_name=cron 1000000005 unknown [a\\xffb] trace_id=7"]
    );
    assert_eq!(logs.rejected, 1);
}

#[test]
fn a_long_line_is_cut_and_marked() {
    let line = "x".repeat(ENTRY_TEXT_BYTES_MAX + 1);
    let body =
        format!(r#"{{"streams": [{{"stream": {{"a": "b"}}, "values": [["9", "{line}"]]}}]}}"#);
    let logs =
        collect(|collector| loki::decode_json(body.as_bytes(), one_label, collector)).unwrap();
    let entry = logs.streams.first().unwrap().entries.iter().next().unwrap();
    assert_eq!(entry.text.len(), ENTRY_TEXT_BYTES_MAX);
    assert!(entry.marks.is_truncated);
}

#[test]
fn both_otlp_encodings_give_the_same_entries() {
    let expected = [
        "service_name=shop 100 error [paid] os_type=linux scope_name=lib cart_size=2 \
         observed_timestamp=101 severity_number=17 trace_id=ab01",
        "service_name=shop 777 unknown [] os_type=linux scope_name=lib",
    ];
    let json = collect(|collector| otlp::decode_json(OTLP_JSON.as_bytes(), collector)).unwrap();
    assert_eq!(lines(&json), expected);
    let original_names = OTLP_JSON.replace("Logs", "_logs").replace("Value", "_value");
    let json = collect(|it| otlp::decode_json(original_names.as_bytes(), it)).unwrap();
    assert_eq!(lines(&json), expected);
    let protobuf = collect(|collector| otlp::decode_protobuf(&otlp_protobuf(), collector)).unwrap();
    assert_eq!(lines(&protobuf), expected);
}

/// OTLP requires that unknown fields be ignored, even as the first field of a value.
#[test]
fn an_unknown_field_does_not_replace_the_body() {
    let body =
        OTLP_JSON.replace(r#"{"stringValue": "paid""#, r#"{"note": 1, "stringValue": "paid""#);
    let logs = collect(|collector| otlp::decode_json(body.as_bytes(), collector)).unwrap();
    assert!(lines(&logs).concat().contains("[paid]"));
}

#[test]
fn a_small_request_that_expands_too_far_is_refused() {
    let value = message(&[(1, &vec![b'x'; 60_000])]);
    let resource = message(&[(1, &message(&[(1, b"big"), (2, &value)]))]);
    let records = message(&vec![(2, [].as_slice()); 2000]);
    let body = message(&[(1, &message(&[(1, &resource), (2, &records)]))]);
    let otlp = collect(|collector| otlp::decode_protobuf(&body, collector));
    assert_eq!(otlp.unwrap_err(), PushError::TooLarge);

    let claims_2_gib = [0x80, 0x80, 0x80, 0x80, 0x08, 0];
    let loki = collect(|collector| loki::decode_protobuf(&claims_2_gib, one_label, collector));
    assert_eq!(loki.unwrap_err(), PushError::TooLarge);
}

/// 150 KB of gzip can hold millions of empty streams, which take gigabytes if they are parsed at once.
#[test]
fn json_with_very_many_values_is_read_one_stream_at_a_time() {
    let streams = [r#"{"stream":{"a":""}}"#].repeat(700_000).join(",");
    let body = format!(r#"{{"streams": [{streams}]}}"#);
    let loki = collect(|collector| loki::decode_json(body.as_bytes(), one_label, collector));
    assert!(loki.is_ok());
}

/// Lines of JSON or CSV have many commas, which must not get their batch a 413.
#[test]
fn text_in_strings_does_not_count_as_values() {
    assert_eq!(count_json_values(br#"["a,[{\",", "\\", {"b": "],"}]"#), 4);
    assert_eq!(count_json_values(br#"["a,\"#), 1);
}

/// Otherwise they could be collected without bound.
#[test]
fn streams_without_entries_count_towards_the_size() {
    let padding = "x".repeat(1000);
    let logs = collect(|collector| {
        for number in 0..20_000 {
            collector.stream(vec![LogLabel::new("app", format!("{number}{padding}"))]);
        }
        Ok(())
    });
    assert!(logs.unwrap().streams.len() < PUSH_BYTES_MAX / 4000);
}

#[test]
fn bulk_actions_succeed_or_fail_one_by_one() {
    let options = BulkOptions { label_fields: vec!["host.name".into()], ..BulkOptions::default() };
    for body in [BULK.to_owned(), format!("\u{feff}{}\r\n", BULK.replace('\n', "\r\n"))] {
        let mut items = Vec::new();
        let logs = collect(|collector| {
            elasticsearch::decode(body.as_bytes(), &options, collector).map(|all| items = all)
        });
        let expected = [
            "host_name=h,index=nginx-2026.12.27,service_name=nginx 1000000000 unknown [GET /] host_ip=[1]",
            r#"service_name=db 777 unknown [{\"service\": {\"name\": \"db\"}, \"rows\": 3}]"#,
            "service_name=unknown_service 1500000000 unknown [x]",
        ];
        assert_eq!(lines(&logs.unwrap()), expected);
        let rejected: Vec<_> = items.iter().map(|item| item.rejection.is_some()).collect();
        assert_eq!(rejected, [false, true, false, true, false]);
    }
}

/// Other trailing digits are part of the name: `s3` stays `s3`, and `web01` and `web02` are two services.
#[test]
fn only_the_date_is_cut_from_an_index() {
    for (index, service) in [
        ("s3-2026.12.27", "s3"),
        ("web-01-2026-12-27-000001", "web-01"),
        ("app_20261227", "app"),
        ("tenant-12345678", "tenant-12345678"),
    ] {
        let options = BulkOptions { index: Some(index.into()), ..BulkOptions::default() };
        let body = b"{\"index\":{}}\n{\"msg\":\"x\"}";
        let logs = collect(|it| elasticsearch::decode(body, &options, it).map(drop)).unwrap();
        assert_eq!(lines(&logs), [format!("index={index},service_name={service} 777 unknown [x]")]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn damaged_requests_give_valid_entries_or_an_error(changes: [(prop::sample::Index, u8); 2]) {
        let damage = |bytes: &[u8]| {
            let mut bytes = bytes.to_vec();
            changes.iter().for_each(|(at, byte)| *at.get_mut(&mut bytes) = *byte);
            bytes
        };
        let snappy = snap::raw::Encoder::new().compress_vec(&damage(&loki_protobuf())).unwrap();
        let bulk = damage(BULK.as_bytes());
        let results = [
            collect(|collector| loki::decode_json(&damage(LOKI_JSON.as_bytes()), one_label, collector)),
            collect(|collector| loki::decode_protobuf(&snappy, one_label, collector)),
            collect(|collector| otlp::decode_json(&damage(OTLP_JSON.as_bytes()), collector)),
            collect(|collector| otlp::decode_protobuf(&damage(&otlp_protobuf()), collector)),
            collect(|it| elasticsearch::decode(&bulk, &BulkOptions::default(), it).map(drop)),
        ];
        for stream in results.iter().flatten().flat_map(|logs| &logs.streams) {
            prop_assert!(stream.labels.is_sorted());
            prop_assert!(stream.labels.iter().any(|label| label.name == SERVICE_NAME));
            prop_assert!(strobe_wire::logs::EntryBuffer::parse(stream.entries.as_bytes()).is_some());
        }
    }
}

#[test]
fn ids_are_separate_for_senders_with_other_rights() {
    let item = elasticsearch::BulkItem {
        entry_key: 0,
        action: "index",
        index: "a".into(),
        id: Some("1".into()),
        rejection: None,
    };
    assert_ne!(item.key(r#"{team="a"}"#), item.key(r#"{team="b"}"#));
}

#[test]
fn otlp_keeps_a_record_with_a_long_stack_trace_and_names_its_service_as_loki_does() {
    let pair =
        |key: &str, text: &str| serde_json::json!({"key": key, "value": {"stringValue": text}});
    let attributes = [pair("exception.stacktrace", &"é".repeat(50_000)), pair("user", "7")];
    let body = serde_json::json!({"resourceLogs": [{
        "resource": {"attributes": [pair("k8s.container.name", "basket"), pair("deployment.environment", "staging")]},
        "instrumentationLibraryLogs": [{"logRecords": [{"timeUnixNano": "100", "attributes": attributes}]}],
    }]});
    let logs =
        collect(|collector| otlp::decode_json(body.to_string().as_bytes(), collector)).unwrap();

    let line = lines(&logs).concat();
    assert!(line.starts_with(
        "deployment_environment=staging,k8s_container_name=basket,service_name=basket 100"
    ));
    assert!(line.ends_with("éé user=7") && line.len() > 65_000);
    assert!(
        logs.streams.iter().flat_map(|it| it.entries.iter()).all(|entry| entry.marks.is_truncated)
    );
}
