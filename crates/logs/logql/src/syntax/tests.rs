//! What the parser accepts and refuses, and that printing a tree loses nothing.

use super::ast::{
    BinaryOperator, LabelFilterExpr, LineOperand, LogQlExpr, MetricExpr, Quantity, RangeFunction,
    Stage, VectorFunction,
};
use super::{parse, parse_labels, parse_selector};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

#[track_caller]
fn printed(query: &str) -> String {
    let tree = parse(query).unwrap_or_else(|why| panic!("{query}: {why}"));
    let text = tree.to_string();
    assert_eq!(parse(&text), Ok(tree), "{query} is printed as {text}");
    text
}

fn stages(pipeline: &str) -> Vec<Stage> {
    match parse(&format!("{{a=\"b\"}} {pipeline}")) {
        Ok(LogQlExpr::Log(log)) => log.stages,
        other => panic!("{pipeline}: {other:?}"),
    }
}

#[test]
fn canonical_queries_are_printed_as_written() {
    for query in r#"
        {a="b", c!="d", e=~"f.+", g!~"h"}
        {a="b"} |= "x" or "y" != "z" |~ "\\d+" !~ "q" or "r" |> "<_> up" !> "<_>"
        {a="b"} |= ip("10.0.0.0/8") or "local" != ip("::1-::9")
        {a="b"} | json | logfmt | unpack | decolorize
        {a="b"} | json != "x" | logfmt !~ "y"
        {a="b"} | json first="list[0]", agent="headers[\"User-Agent\"]"
        {a="b"} | logfmt --strict --keep-empty host="h"
        {a="b"} | pattern "<ip> <_>" | regexp "(?P<word>\\w+)"
        {a="b"} | line_format "{{.a}}" | label_format x=y, z="{{.a}}"
        {a="b"} | drop a, b="c", d=~"e" | keep a!="c"
        {a="b"} | n == -1.5 and took > 1h30m or size <= 20B and peer!=ip("::1")
        {a="b"} | pattern="x" | drop!="y" | unwrap > 1 | by="z" and or="w" | (json!="v")
        rate({a="b"}[5m] offset -1d)
        quantile_over_time(0.99, {a="b"} | json | unwrap duration(t) | __error__="" [1m]) by (c)
        sum_over_time({a="b"} | unwrap bytes(size) [1s500ms])
        topk by (a) (3, sum without () (bytes_rate({a="b"}[1m])))
        sort_desc(approx_topk(2, vector(1)))
        label_replace(vector(0), "a", "$1", "b", "(.*)")
        vector(1) > bool on (a) group_left (b) vector(2)
        1 - (2 - 3)
        vector(1) / ignoring () group_right () (vector(2) - -1)
    "#
    .trim()
    .lines()
    .map(str::trim)
    {
        assert_eq!(printed(query), query);
    }
}

#[test]
fn other_spellings_mean_the_same() {
    for row in r#"
        ( {a=`b`,} )  # note ⇒ {a="b"}
        {a="b"} |= "a#b" # note ⇒ {a="b"} |= "a#b"
        {a="b"} |~ `\w"` ⇒ {a="b"} |~ "\\w\""
        {a="b"} | json x | logfmt --keep-empty --strict y ⇒ {a="b"} | json x="x" | logfmt --strict --keep-empty y="y"
        {a="b"} | x=1, y="2" z>3 (w<4) ⇒ {a="b"} | x == 1 and y="2" and z > 3 and w < 4
        {a="b"} | x=1 or y=2 and z=3 ⇒ {a="b"} | x == 1 or y == 2 and z == 3
        {a="b"} | x=1 or (y=2 and z=3) ⇒ {a="b"} | x == 1 or y == 2 and z == 3
        {a="b"} | (x=1 or y=2) and z=3 ⇒ {a="b"} | (x == 1 or y == 2) and z == 3
        rate({a="b"}[90s] |= "x") ⇒ rate({a="b"} |= "x" [1m30s])
        rate(({a="b"} |= "x")[1w]) ⇒ rate({a="b"} |= "x" [7d])
        rate(({a="b"})[1m] offset 1h | json) ⇒ rate({a="b"} | json [1m] offset 1h)
        rate(({a="b"}[1m])) ⇒ rate({a="b"}[1m])
        rate({a="b"}[1m] | json | unwrap duration_seconds(t)) ⇒ rate({a="b"} | json | unwrap duration(t) [1m])
        rate({a="b"} | unwrap duration [1m]) ⇒ rate({a="b"} | unwrap duration [1m])
        SUM(Rate({a="b"}[1m])) BY (c,) OR vector(0) ⇒ sum by (c) (rate({a="b"}[1m])) or vector(0)
        vector(1)+vector(1) ⇒ vector(1) + vector(1)
        vector(1) * on(a) group_left (vector(2)) ⇒ vector(1) * on (a) group_left () vector(2)
        1e3-.5+2E-1--1 ⇒ 1000 - 0.5 + 0.2 - -1
        1 + (2 * (3 ^ (4 ^ 5))) ⇒ 1 + 2 * 3 ^ 4 ^ 5
        ((1 - 2) - 3) > ((2 * 3) % 2) ⇒ 1 - 2 - 3 > 2 * 3 % 2
        1 - (2 - 3) * (4 ^ 5) ^ 6 ⇒ 1 - (2 - 3) * (4 ^ 5) ^ 6
        vector(1) or (vector(2) unless (vector(3) == 4)) ⇒ vector(1) or vector(2) unless vector(3) == 4
    "#
    .trim()
    .lines()
    {
        let (query, canonical) = row.trim().split_once(" ⇒ ").unwrap();
        assert_eq!(printed(query), canonical);
    }
}

#[test]
fn strings_have_the_escapes_of_go() {
    let [Stage::LineFilter(filter)] = &*stages(r#"|= "\a\t\x41\101\u00e9\U0001F600\xff\"""#) else {
        panic!("not one line filter")
    };
    let expected = ["\x07\tAAé😀".as_bytes(), b"\xff\""].concat();
    assert_eq!(filter.any_of, [LineOperand::Text(expected)]);
    assert_eq!(printed(r#"{a="b"} |= "\xff\033é""#), r#"{a="b"} |= "\xff\u001bé""#);
}

#[test]
fn the_unit_of_a_literal_gives_its_type() {
    for (literal, expected) in [
        ("5", Quantity::Number(5.0)),
        ("5m", Quantity::DurationNs(300_000_000_000)),
        ("0.3s", Quantity::DurationNs(300_000_000)),
        ("-2µs", Quantity::DurationNs(-2000)),
        ("5M", Quantity::Bytes(5_000_000)),
        ("1.5KiB", Quantity::Bytes(1536)),
        ("2kb", Quantity::Bytes(2000)),
        ("1EB", Quantity::Bytes(1_000_000_000_000_000_000)),
    ] {
        let stages = stages(&format!("| x > {literal}"));
        let [Stage::LabelFilter(LabelFilterExpr::Quantity { value, .. })] = &*stages else {
            panic!("{stages:?}")
        };
        assert_eq!(*value, expected);
    }
}

#[test]
fn errors_say_what_and_where() {
    let error = parse("{a=\"é\"} # note\n  |= \"é\" | 5").unwrap_err().to_string();
    assert!(
        error.starts_with("parse error at line 2, col 12: syntax error: unexpected 5"),
        "{error}"
    );

    for row in r#"
        error ⇒ col 1: syntax error: unexpected error, expecting a selector
        {a="b" ⇒ col 7: syntax error: unexpected end of query, expecting } or ,
        {a='b'} ⇒ col 4: strings are quoted with
        {a="b} ⇒ col 4: the string has no closing "
        {a="\d"} ⇒ col 4: invalid escape
        {a="\xff"} ⇒ col 4: this string must be valid UTF-8
        {} ⇒ col 1: a selector needs at least one matcher
        {a=~".*", b!="c", d=""} ⇒ col 1: a selector needs at least one matcher
        {a=~"("} ⇒ col 5: invalid regular expression: unclosed group
        {a="b"} |= word ⇒ col 12: syntax error: unexpected word, expecting a quoted string
        {a="b"} |~ "(?=x)" ⇒ col 9: invalid regular expression
        {a="b"} |~ ip("::1") ⇒ col 12: ip() requires |= or !=
        {a="b"} |= ip("1.2.3") ⇒ col 15: invalid ip("1.2.3")
        {a="b"} | x = ip("1.2.3.4-::1") ⇒ col 18: invalid ip(
        {a="b"} | x > ip("::1") ⇒ col 15: ip() requires = or !=
        {a="b"} | x > "1" ⇒ col 13: syntax error: unexpected >
        {a="b"} | x > 5parsecs ⇒ col 15: syntax error: unexpected 5parsecs
        {a="b"} |> "<x> y" ⇒ col 9: invalid pattern: a line filter cannot have named
        {a="b"} | jsno ⇒ col 11: syntax error: unexpected jsno
        {a="b"} | json x="a..b" ⇒ col 11: invalid JSON path
        {a="b"} | logfmt --lax ⇒ col 18: syntax error: unexpected -, expecting --strict
        {a="b"} | pattern "<_> x" ⇒ col 11: invalid pattern: it needs a named capture
        {a="b"} | pattern "<x><y>" ⇒ col 11: invalid pattern: two captures need text
        {a="b"} | pattern "<x> <x>" ⇒ col 11: invalid pattern: two captures have the same
        {a="b"} | regexp "(x)" ⇒ col 11: regexp needs a named group
        {a="b"} | line_format "{{nope}}" ⇒ col 11: invalid template: function "nope" not defined
        {a="b"} | line_format "{{if .a}}" ⇒ col 11: invalid template
        {a="b"} | line_format "{{$x}}" ⇒ col 11: invalid template: undefined variable $x
        {a="b"} | label_format x=y, x="z" ⇒ col 11: label_format sets x twice
        {a="b"} | label_format x=__error__ ⇒ col 11: label_format cannot set or rename __error__
        {a="b"}[5m] ⇒ col 1: a range and unwrap are only allowed inside
        {a="b"} | unwrap x ⇒ col 1: a range and unwrap are only allowed inside
        {a="b"} + 1 ⇒ col 9: syntax error: unexpected +
        rate({a="b"}) ⇒ col 13: syntax error: unexpected ), expecting a range
        rate({a="b"}[0s]) ⇒ col 14: syntax error: unexpected 0s, expecting a positive duration
        rate({a="b"}[999y]) ⇒ col 14: syntax error: unexpected 999y
        rate({a="b"}[1m]) offset 1m ⇒ col 19: syntax error: unexpected offset
        rate({a="b"} | json [1m] |= "x") ⇒ col 26: a pipeline cannot continue
        rate({a="b"} | unwrap x | json [1m]) ⇒ col 27: only label filters may follow unwrap
        count_over_time({a="b"} | unwrap x [1m]) ⇒ col 1: invalid aggregation count_over_time with unwrap
        1 + sum_over_time({a="b"}[1m]) ⇒ col 5: invalid aggregation sum_over_time without unwrap
        sum_over_time({a="b"} | unwrap x [1m]) by (a) ⇒ col 1: sum_over_time does not take a grouping
        quantile_over_time({a="b"} | unwrap x [1m]) ⇒ col 20: syntax error: unexpected {, expecting a number
        sum({a="b"}) ⇒ col 5: lines are not numbers
        sum(1 + 1) ⇒ col 5: expected a vector
        topk(0, vector(1)) ⇒ col 6: syntax error: unexpected 0, expecting a positive integer
        sort by (a) (vector(1)) ⇒ col 1: sort does not take a grouping
        vector(1) or 1 ⇒ col 11: and, or and unless need a vector
        vector(1) + bool 1 ⇒ col 11: bool is only allowed
        vector(1) or on(a) group_left vector(1) ⇒ col 11: group_left and group_right are not allowed
        vector(1) + on(a) group_left(a) vector(1) ⇒ col 11: a label must not be listed both
        label_replace(vector(1), "1", "", "", "") ⇒ col 26: the destination is not a valid label name
    "#
    .trim()
    .lines()
    {
        let (query, expected) = row.trim().split_once(" ⇒ ").unwrap();
        let error = parse(query).expect_err(query).to_string();
        assert!(error.starts_with(&format!("parse error at line 1, {expected}")), "{query}: {error}");
    }
}

#[test]
fn oversized_queries_are_refused() {
    let log = |pipeline: String| format!("{{a=\"b\"}}{pipeline}");
    for (query, expected) in [
        (" ".repeat(200_000), "the limit is 131072"),
        ("(".repeat(100_000), "nested too deeply"),
        ("(".repeat(100_000) + "{", "nested too deeply"),
        ("sum(".repeat(30_000), "nested too deeply"),
        ("1+".repeat(60_000), "nested too deeply"),
        ("1^".repeat(60_000), "nested too deeply"),
        (log(" |".to_owned() + &"(".repeat(100_000)), "nested too deeply"),
        (log(" |".to_owned() + &" a=1".repeat(30_000)), "nested too deeply"),
        (log(" | json".repeat(300)), "at most 256 items"),
        (log(" |~ `a`".repeat(101)), "more than 100 regular expressions"),
        (log(" |~ `(a{1000}){1000}`".to_owned()), "invalid regular expression"),
        (log(format!(" | line_format `{{{{{}`", "(".repeat(10_000))), "invalid template"),
    ] {
        let error = parse(&query).unwrap_err().to_string();
        assert!(error.contains(expected), "{query:.40}: {error}");
    }
}

#[test]
fn the_highest_tree_can_be_printed_and_parsed_again() {
    let filter = format!("{}x=1{}", "x=1 and (".repeat(99), ")".repeat(99));
    printed(&format!("{}rate({{a=\"b\"}} | {filter} [1m]){}", "1 - (".repeat(99), ")".repeat(99)));
}

#[test]
fn selectors_and_label_sets_stand_alone() {
    assert_eq!(parse_selector("{}"), Ok(Vec::new()));
    assert_eq!(parse_selector(r#"{a=~".*", b!="c"}"#).unwrap().len(), 2);
    assert!(parse_selector(r#"{a="b"} |= "c""#).is_err());

    let labels = parse_labels(r#"{z="1", empty="", a="x\"y"}"#).unwrap();
    let labels: Vec<_> = labels.iter().map(|it| format!("{}={}", it.name, it.value)).collect();
    assert_eq!(labels, ["a=x\"y", "z=1"]);
    assert!(parse_labels(r#"{a="1", a="2"}"#).is_err());
    assert!(parse_labels(r#"{a=~"1"}"#).is_err());
}

fn metric_queries() -> impl Strategy<Value = String> {
    let range = (select(&RangeFunction::ALL[..]), 1..i64::MAX, any::<i32>()).prop_map(
        |(function, range_ns, offset_ms)| {
            use RangeFunction::{Bytes, BytesRate, Count, Quantile};
            let unwrap =
                if matches!(function, Bytes | BytesRate | Count) { "" } else { "|unwrap x" };
            let parameter = if function == Quantile { "0.5," } else { "" };
            let name = function.name();
            format!("{name}({parameter}{{a=`b`}}{unwrap}[{range_ns}ns] offset {offset_ms}ms)")
        },
    );
    let vector = proptest::num::f64::NORMAL.prop_map(|number| format!("vector({number:e})"));
    prop_oneof![range, vector].prop_recursive(5, 20, 2, |inner| {
        let operator = select(&BinaryOperator::ALL[..]);
        prop_oneof![
            3 => (inner.clone(), operator, inner.clone())
                .prop_map(|(left, it, right)| format!("({left}) {} ({right})", it.symbol())),
            1 => (select(&VectorFunction::ALL[..]), inner).prop_map(|(it, inner)| {
                format!("{}({}{inner})", it.name(), if it.name().ends_with('k') { "2," } else { "" })
            }),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(30), ..ProptestConfig::default() })]

    #[test]
    fn metric_queries_survive_printing(query in metric_queries()) {
        let text = printed(&query);
        prop_assert!(matches!(parse(&text), Ok(LogQlExpr::Metric(it)) if !MetricExpr::is_scalar(&it)));
    }

    #[test]
    fn any_bytes_survive_quoting(bytes in any::<Vec<u8>>(), text in any::<String>()) {
        let escaped: String = bytes.iter().chain(text.as_bytes()).map(|it| format!("\\x{it:02x}")).collect();
        printed(&format!("{{a=`b`}} |= \"{escaped}\""));
    }

    /// Keywords are also label names, so the order of tokens decides. Each prefix is tried, and
    /// pieces that lead to an error are left out, so that long pipelines are reached.
    #[test]
    fn pipelines_that_parse_survive_printing(pieces in proptest::collection::vec(select(&PIECES[..]), 40)) {
        let mut query = "{a=`b`}".to_owned();
        for pair in pieces.chunks(2) {
            for count in [2, 1] {
                let longer = format!("{query} {}", pair.get(..count).unwrap().join(" "));
                if parse(&longer).is_ok() {
                    printed(&longer);
                    query = longer;
                    break;
                }
            }
        }
    }
}

#[rustfmt::skip]
const PIECES: [&str; 24] = [
    "|", "|", "| json", "| logfmt", "| drop json", "| keep x", "| unpack", "json", "or", "and", ",", "!= `x`",
    "= `x`", "|= ``", "or `y`", "json != 1", "(json != `x`)", "or = 1s", "and > 1kB", "(x=1 or ip=ip(`::1`))",
    "--strict", "| (logfmt!=1 x=2)", "| label_format or=and", "| unwrap=1",
];
