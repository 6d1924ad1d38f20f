//! The stages that extract, change and remove labels.

use super::{TIME_NS, all_labels, check, compile, parsed, run, stream};
use crate::stages::LabelCategory;
use strobe_wire::logs::{EntryMarks, LogEntry, LogLevel, LogMetadata, MetadataField};

#[test]
fn json_flattens_objects_and_skips_arrays() {
    let table = r#"
        | json ¦ {"s":"x", "n":-1.50e3, "t":true, "z":null, "e":""} ¦ e=; n=-1.50e3; s=x; t=true
        | json ¦ { "a" : {"b":{"c":1}, "d":2}, "e":{}, "f":3 } ¦ a_b_c=1; a_d=2; f=3
        | json ¦ {"list":[1,{"a":"]"},[2]], "b":1} ¦ b=1
        | json ¦ {"a.b":{"c-d":1}, "2xx":{"3":2}, " é ":3, "":4, "\u0041":5} ¦ A=5; _=3; _2xx_3=2; a_b_c_d=1
        | json ¦ {"q":"\"\\\/\u00e9\ud83d\ude00\ud83d\q"} ¦ q="\/é😀�\q
        | json ¦ {"a":1, "a":2, "b_c":3, "b":{"c":4}} ¦ a=1; b_c=3
        | json ¦ {"job":"x", "detected_level":"y"} ¦ detected_level_extracted=y; job_extracted=x
        | json ¦ {"__error__":"x"} ¦ __error___extracted=x
        | json ¦ {"a":1} trailer ¦ a=1
        | json ¦ {"a":1, "b":"cu ¦ __error__=JSONParserErr; a=1
        | json ¦ {"a":12 ¦ __error__=JSONParserErr
        | json ¦ {"a":nope} ¦ __error__=JSONParserErr
        | json ¦ {a:1} ¦ __error__=JSONParserErr
        | json ¦ [1] ¦ __error__=JSONParserErr
        | json ¦ ¦ __error__=JSONParserErr
    "#;
    check(table, parsed);
}

#[test]
fn json_expressions_pick_values() {
    let table = r#"
        | json x="a.b[1].c", y=`a["d e"]` ¦ {"a":{"b":[{"c":1},{"c":2}],"d e":"\t3"}} ¦ x=2; y=	3
        | json a, b ¦ {"a":[1, 2], "b":{"c": null}, "d":1} ¦ a=[1, 2]; b={"c": null}
        | json x="a", y="b[5]", z="b.c", w="c" ¦ {"b":[1], "c":null} ¦ w=; x=; y=; z=
        | json x=`["a.b"]`, job="a-b" ¦ {"a.b":1, "a-b":2} ¦ job_extracted=2; x=1
        | json x="[0].a" ¦ [{"a":1}] ¦ x=1
        | json a ¦ plain ¦ __error__=JSONParserErr
        | json a ¦ [INFO] plain ¦ __error__=JSONParserErr
    "#;
    check(table, parsed);
}

#[test]
fn logfmt_skips_or_reports_malformed_pairs() {
    let table = r#"
        | logfmt ¦ a=1  b="x \"y\"" c.d=/p\n 9=z ¦ _9=z; a=1; b=x "y"; c_d=/p\n
        | logfmt ¦ flag a= b="" c=1 c=2 host=x ¦ c=1; host_extracted=x
        | logfmt --keep-empty ¦ flag a= b=1 ¦ a=; b=1; flag=
        | logfmt ¦ =1 a=b=c d"e=2 f=3 g="open h=4 ¦ a=b=c; f=3
        | logfmt ¦ uri=/search?q=1 id=YWJjZA== x=a"b ¦ id=YWJjZA==; uri=/search?q=1; x=a"b
        | logfmt --strict ¦ a=1 b=c=d e=2 ¦ __error__=LogfmtParserErr; a=1
        | logfmt --strict ¦ =1 ¦ __error__=LogfmtParserErr
        | logfmt --strict ¦ a"b=1 ¦ __error__=LogfmtParserErr
        | logfmt --strict ¦ a="b ¦ __error__=LogfmtParserErr
        | logfmt --strict ¦ just words ¦
        | logfmt a, x="b.c", y="b_c", flag, none ¦ a=1 b.c=2 d=3 flag a=4 ¦ a=1; flag=; none=; x=2; y=2
    "#;
    check(table, parsed);
}

#[test]
fn pattern_and_regexp_capture_text() {
    let table = r#"
        | pattern `<ip> <_> "<verb> <path>" <rest>` ¦ ::1 - "GET /a" 200 12 ¦ ip=::1; path=/a; rest=200 12; verb=GET
        | pattern `at <x>;` ¦ at 1; more ¦ x=1
        | pattern `at <x>;` ¦ not at 1; ¦
        | pattern `<_>at <x>;` ¦ not at 1; ¦ x=1
        | pattern `<a> <b>;<c>` ¦ 1 2 3 ¦ a=1; b=2 3
        | pattern `<<a>> <1> <job>` ¦ <x> <1> y ¦ a=x; job_extracted=y
        | regexp `(?P<n>\d+)(ms|s) (?<w>\w+)?` ¦ took 12ms ! ¦ n=12; w=
        | regexp `(?P<n>\d+)` ¦ none ¦
        | logfmt | regexp `(?P<a>\d)$` ¦ a=1 2 ¦ a=1
    "#;
    check(table, parsed);
}

#[test]
fn unpack_restores_the_packed_line() {
    let table = r#"
        | unpack | logfmt ¦ {"pod":"p", "n":1, "_entry":"a=\"1\"", "job":"j"} ¦ a=1; job_extracted=j; pod=p
        | unpack != "pod" ¦ {"pod":"p", "_entry":""} ¦ pod=p
        | unpack |= "pod" ¦ {"pod":"p"} ¦
        | unpack |= "plain" ¦ plain ¦ __error__=JSONParserErr
    "#;
    check(table, parsed);
}

#[test]
fn labels_are_renamed_dropped_and_kept() {
    let table = r#"
        | logfmt | label_format x=a, y=none ¦ a=1 ¦ host=web1; job=shop; x=1
        | label_format job=host ¦ ¦ job=web1
        | label_format job="{{.host}}", host="{{.job}}" ¦ ¦ host=shop; job=web1
        | label_format a="1" | label_format a="{{.a}}2" | keep a ¦ ¦ a=12
        | logfmt | drop host, a="1", b="1", c=~"3|4" ¦ a=1 b=2 c=3 ¦ b=2; job=shop
        | logfmt | keep host, a="1", b="1" ¦ a=1 b=2 c=3 ¦ a=1; host=web1
        | drop job | logfmt ¦ job=x ¦ host=web1; job_extracted=x
        | json | drop __error__ ¦ x ¦ host=web1; job=shop
        | json | keep job ¦ x ¦ __error__=JSONParserErr; __error_details__=expected a JSON object; job=shop
    "#;
    check(table, |stages, line| {
        let pipeline = compile(&format!("{stages} | drop detected_level"));
        run(&pipeline, &LogEntry::new(TIME_NS, line), all_labels).unwrap()
    });
}

#[test]
fn metadata_level_and_marks_are_labels() {
    let mut metadata = Vec::new();
    for [name, value] in [["trace", "t1"], ["job", "other"]] {
        MetadataField { name, value }.append_to(&mut metadata);
    }
    let entry = LogEntry {
        level: LogLevel::Warn,
        marks: EntryMarks { is_truncated: true, ..EntryMarks::default() },
        metadata: LogMetadata(&metadata),
        ..LogEntry::new(TIME_NS, b"trace=t2")
    };
    let pipeline = compile(r#"| trace="t1" | detected_level="warn" | logfmt"#);
    let labels = run(&pipeline, &entry, |line| {
        line.labels()
            .map(|it| format!("{:?} {}={}", it.category, it.name, it.value))
            .collect::<Vec<_>>()
    });
    let expected = [
        "Metadata detected_level=warn",
        "Stream host=web1",
        "Stream job=shop",
        "Metadata job_extracted=other",
        "Metadata strobe_truncated=true",
        "Metadata trace=t1",
        "Parsed trace_extracted=t2",
    ];
    assert_eq!(labels.unwrap(), expected);
}

#[test]
fn nothing_is_carried_over_to_the_next_line() {
    let pipeline = compile(r#"| json | drop job="shop", a="0" | line_format "{{.a}}""#);
    let mut processor = pipeline.processor();
    let stream = stream();
    processor.process(&stream, &LogEntry::new(0, br#"{"a":"long","b":"#)).unwrap();

    let line = processor.process(stream.split_at(1).0, &LogEntry::new(0, b"{}")).unwrap();
    assert_eq!(line.text, b"");
    assert!(line.has_stream_unchanged());
    assert!(line.labels().all(|label| label.category != LabelCategory::Parsed));
}

#[test]
fn invalid_utf8_is_replaced_in_values() {
    assert_eq!(parsed("| json", b"{\"a\xff\":\"x\xffy\"}"), "a_=x\u{fffd}y");
    assert_eq!(parsed("| logfmt", b"a=x\xffy"), "a=x\u{fffd}y");
    assert_eq!(parsed("| regexp `<(?P<a>.+)>`", b"<x\xffy>"), "a=x\u{fffd}y");
}

#[test]
fn the_labels_of_a_line_are_bounded() {
    let many: String = (0..3000).map(|index| format!("k{index}=1 ")).collect();
    let labels = parsed("| logfmt", many.as_bytes());
    assert!(labels.starts_with("__error__=LabelLimitErr; k0=1"), "{labels:.100}");
    assert_eq!(labels.split(';').count(), 2000);

    let fields: String = (0..1000).map(|index| format!("\"{index}\":1,")).collect();
    let wide = format!("{{\"{}\":{{{fields}\"z\":1}}}}", "k".repeat(100_000));
    assert!(parsed("| json", wide.as_bytes()).len() < 3 << 20);

    assert_eq!(parsed("| json", "{\"a\":".repeat(50_000).as_bytes()), "__error__=JSONParserErr");
}
