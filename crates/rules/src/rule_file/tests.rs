//! Rule files, and the expressions, errors and warnings that they give.

use super::{AlertHolding, RuleFile, check_together, form_to_yaml};
use expect_test::expect;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

/// Parses a file with one rule for each line.
fn parse_rules(name: &str, rules: &str) -> Result<RuleFile, String> {
    let rules: String = rules.lines().map(|rule| format!("  - {{{}}}\n", rule.trim())).collect();
    RuleFile::parse(name, format!("groups:\n- name: g\n  rules:\n{rules}").as_bytes())
        .map_err(|why| why.to_string())
}

#[test]
fn each_kind_becomes_one_expression() {
    let rules = r#"alert: A, threshold: {metric: temp, above: 90, ends_at: 80}, labels: {severity: page}
        alert: A, threshold: {metric: 'a / sum(rate(b[1m])) # share', where: {site: 'x"y'}, below: -0.5}
        alert: A, trend: {metric: free, falls_to: 0, within: 4h}
        alert: A, trend: {metric: a / b, rises_to: 1, within: 1d, based_on: 2h}
        alert: A, anomaly: {}
        alert: A, anomaly: {metric: node_load1, by: site, share: 0.3, held_for: 10m}
        alert: A, combination: {all: [{firing: B}, {threshold: {metric: a, above: 1}}]}
        alert: A, combination: {any: [{expr: a > 1}, {expr: b > 1}], none: [{expr: c}], per: [site]}"#;
    let file = parse_rules("f", rules).unwrap();
    assert!(file.rules().all(|rule| strobe_promql::parse(&rule.expression).is_ok()));
    expect![[r#"
        temp > 90 or (temp > 80 and ignoring (alertname, alertstate, severity) ALERTS{alertname="A", alertstate="firing", severity="page"})
        (a{site="x\"y"} / sum(rate(b{site="x\"y"}[1m]))) < -0.5
        predict_linear(free[1h], 14400) <= 0 and free <= free offset 15m
        predict_linear((a / b)[2h:2m], 86400) >= 1 and (a / b) >= last_over_time((a / b)[2m:2m] offset 30m)
        max_over_time(sum by (instance) (max by (instance, metric) (max_over_time(strobe_anomaly_score[30s]) >= bool 0.44))[5m:15s]) >= 5
        max_over_time(avg by (site) (sum by (instance, site) (max_over_time(strobe_anomaly_score{metric="node_load1"}[30s]) >= bool 0.44) >= bool 1)[10m:15s]) >= 0.3
        max by (instance) (ALERTS{alertname="B", alertstate="firing"}) and max by (instance) (a > 1)
        (max by (site) (a > 1) or max by (site) (b > 1)) unless max by (site) (c)
    "#]]
        .assert_eq(&file.rules().map(|rule| format!("{}\n", rule.expression)).collect::<String>());
}

#[test]
fn an_expression_tells_what_to_draw_and_how_to_look_for_its_data() {
    let expressions = [
        "a > 7 * 24",
        "(5 < a - b)",
        "a > on (x) b",
        "count(a > 5) > 0",
        "a > 1 and on (x) b == 0",
        "a > 1 and b",
        "a unless b > 1",
        "a > 1 or b > 2",
        "2 * topk(1, a + b)",
        "(a > 1) * on (x) group_left (y) b",
        "max_over_time((a > 1)[5m:])",
        "a",
        "a > bool 1",
        "absent(a) == 1",
        "count(ALERTS) > 3",
    ];
    let describe = |expression| {
        let file = parse_rules("f", &format!("alert: A, expr: '{expression}'")).unwrap();
        let rule = file.rules().next().unwrap();
        let presence = rule.facts.presence_query.as_deref().unwrap_or("-");
        format!("{expression} | {} | {:?} | {presence}\n", rule.chart_expression, rule.threshold)
    };
    expect![[r#"
        a > 7 * 24 | a | Some(168.0) | a
        (5 < a - b) | a - b | Some(5.0) | a - b
        a > on (x) b | a | None | a > bool on (x) b
        count(a > 5) > 0 | count(a > 5) | Some(0.0) | count(a)
        a > 1 and on (x) b == 0 | a | Some(1.0) | a and on (x) b
        a > 1 and b | a | Some(1.0) | a
        a unless b > 1 | a | None | a
        a > 1 or b > 2 | a > 1 or b > 2 | None | a or b
        2 * topk(1, a + b) | 2 * topk(1, a + b) | None | 2 * (a + b)
        (a > 1) * on (x) group_left (y) b | (a > 1) * on (x) group_left (y) b | None | (a) * on (x) group_left (y) b
        max_over_time((a > 1)[5m:]) | max_over_time((a > 1)[5m:]) | None | max_over_time((a)[5m:])
        a | a | None | -
        a > bool 1 | a > bool 1 | None | -
        absent(a) == 1 | absent(a) | Some(1.0) | -
        count(ALERTS) > 3 | count(ALERTS) | Some(3.0) | -
    "#]].assert_eq(&expressions.map(describe).concat());
}

/// A rule with an unsupported function would fail in every round, so `rules check` has to refuse it.
#[test]
fn what_the_engine_cannot_evaluate_is_refused_with_its_line() {
    for (rule, wanted) in [
        ("expr: 'topk(scalar(start_timestamp(a)), b)'", "start_timestamp() is not supported"),
        ("expr: 'max_over_time(start_timestamp(a)[5m:])'", "start_timestamp() is not supported"),
        ("expr: 'a + fill(0) b'", "the `fill` modifier is not supported"),
        (r#"expr: 'rate(a{b="1" or c="2"}[5m])'"#, "`or` between label matchers"),
        (r#"expr: 'label_replace(a, "b", "", "c", "(")'"#, "invalid regular expression"),
        (r#"expr: 'label_replace(a, "", "", "c", "")'"#, "invalid destination label name"),
        (r#"expr: 'label_join(a, "b", "", "c-d")'"#, "invalid source label name"),
        (r#"expr: 'count_values("a b", a)'"#, "invalid label name"),
        (r#"expr: 'a{b=~"(?x) c"}'"#, "in the expression"),
        ("expr: 'holt_winters(a[5m], 0.5, 3 - 1)'", "invalid smoothing or trend factor"),
        (
            "threshold: {metric: 'start_timestamp(a)', above: 1}",
            "start_timestamp() is not supported",
        ),
        (
            "combination: {any: [{expr: a}, {expr: 'start_timestamp(a)'}]}",
            "start_timestamp() is not supported",
        ),
    ] {
        let found = parse_rules("f", &format!("alert: A, {rule}")).expect_err(rule);
        assert!(found.starts_with("f:4:") && found.contains(wanted), "{rule}: {found}");
    }
}

#[test]
fn what_fails_only_without_data_or_beyond_a_limit_is_accepted() {
    for expression in [
        "holt_winters(a[5m], scalar(b), 1 - 2 * scalar(c))",
        "topk(scalar(a), vector(1))",
        r#"absent(a) + on () (absent(b{x="1"}) or absent(c{x="2"}))"#,
        "max_over_time(vector(1)[10y:1s])",
        "absent_over_time(a[5m] @ 100) or timestamp(a offset -1m)",
    ] {
        assert_eq!(parse_rules("f", &format!("record: a, expr: '{expression}'")).err(), None);
    }
}

#[test]
fn only_short_forms_rules_from_the_form_and_those_that_ask_for_it_hold_their_alerts() {
    let holding =
        |text: &str| RuleFile::parse("f", text.as_bytes()).unwrap().rules().next().unwrap().holding;
    for (group, rule, wanted) in [
        ("", "expr: a", AlertHolding::Off),
        ("", "threshold: {metric: a, above: 1}", AlertHolding::Auto),
        ("", "expr: a, keep_unknown_for: auto", AlertHolding::Auto),
        ("keep_unknown_for: 1s", "expr: a", AlertHolding::Fixed(1000)),
        ("keep_unknown_for: auto", "expr: a, keep_unknown_for: 2s", AlertHolding::Fixed(2000)),
    ] {
        let text = format!("groups: [{{name: g, rules: [{{alert: A, {rule}}}], {group}}}]");
        assert_eq!(holding(&text), wanted, "{text}");
    }

    let yaml = form_to_yaml(&json!({ "alert": "A", "expr": "a" }), None);
    assert!(yaml.starts_with("groups:\n  - name: A\n    keep_unknown_for: auto\n"), "{yaml}");
    assert_eq!(holding(&yaml), AlertHolding::Auto);
}

#[test]
fn every_fault_is_named_with_its_line() {
    let rules = "alert: A, exp: up
        alert: A
        expr: up
        alert: A, expr: 'sum(up'
        alert: A, expr: 'up[5m]'
        alert: A, expr: up, for: 5
        alert: A, expr: up, annotations: {summary: '{{ $labls.job }}'}
        alert: A, expr: up, labels: {__name__: b}
        record: a b, expr: up
        record: a, expr: up, for: 1m
        record: good, expr: 1, for: 0s, annotations: {}, labels: {a: '{{'}
        alert: A, expr: up, anomaly: {}
        alert: A, threshold: {metric: a, above: 80, ends_at: 90}
        alert: A, threshold: {metric: a, above: 90%}
        alert: A, trend: {metric: a, falls_to: 0}
        alert: A, anomaly: {by: site, share: 50}
        alert: A, combination: {all: []}";
    expect![[r#"
        f:4:16: unknown key `exp` in a rule; did you mean `expr`?
        f:5:5: one of `expr`, `threshold`, `trend`, `anomaly`, `combination`, `stopped`, `keyword`, `rate`, `absence`, `new_pattern`, `pattern_anomaly` is required
        f:6:5: a rule needs either `alert: NAME` or `record: NAME`
        f:7:22: in the expression, 1:4: parse error: unclosed '('
        f:8:22: the expression is a range vector; wrap it in a function such as rate() or max_over_time()
        f:9:31: `5` is not a duration; expected a value such as 500ms, 30s, 5m, 1h30m, 2d or 1w
        f:10:49: in the template of `summary`, there is no variable $labls; a label is $labels.NAME, and the value is $value
        f:11:35: `__name__` cannot be used as a name here
        f:12:14: `record` must be a metric name, such as job:requests:rate5m
        f:13:32: a recording rule cannot have `for`
        f:15:5: `expr` and `anomaly` are mutually exclusive; keep one
        f:16:59: `ends_at` must not be above 80, where the alert fires
        f:17:46: expected a number such as 90 or 0.5
        f:18:23: `within` is missing
        f:19:25: `share` must be greater than 0 and at most 1; half is 0.5
        f:20:29: a list of conditions must have 1 to 32 items"#]].assert_eq(&parse_rules("f", rules).unwrap_err());

    let twice = RuleFile::parse("f", b"groups:\n- name: g\n- name: g").unwrap_err();
    expect!["f:3:3: the group `g` is already defined on line 2; rename or merge them"]
        .assert_eq(&twice.to_string());
    assert_eq!(parse_rules("f", &"alert: A\n".repeat(500)).unwrap_err().lines().count(), 51);
}

#[test]
fn cycles_and_repeated_groups_are_found_across_files() {
    let one =
        parse_rules("one", "record: a, expr: b + d\nrecord: d, expr: 'd{x=\"1\"}', labels: {x: 2}");
    let two =
        parse_rules("two", "record: b, expr: c + d\nrecord: c, expr: a\nrecord: e, expr: e + 1");
    expect![[r#"
        one:4: recording rules form a cycle, so they read stale values: a reads b reads c reads a
        two:6: recording rules form a cycle, so they read stale values: e reads e
        two: the group `g` is also in one; both are evaluated"#]]
    .assert_eq(&check_together(&[one.unwrap(), two.unwrap()]).join("\n"));
}

#[test]
fn a_form_becomes_a_file_that_reads_well() {
    let parts = json!([{ "threshold": { "above": 9, "metric": "a{b=\"c\"}" } }, { "anomaly": {} }]);
    let rule =
        json!({ "for": "5m", "alert": "Hot", "labels": null, "combination": { "all": parts } });
    expect![[r#"
        groups:
          - name: Hot
            interval: 1s
            rules:
              - alert: Hot
                combination:
                  all:
                    - threshold:
                        metric: 'a{b="c"}'
                        above: 9
                    - anomaly: {}
                for: 5m
    "#]]
    .assert_eq(&form_to_yaml(&rule, Some("1s")));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_text_of_a_form_stays_text(text in "(?s).{1,20}|null|1|[-:#'\"\\\\\n a]{1,6}") {
        let rule = json!({ "alert": text, "threshold": { "metric": "a", "where": { "b": text }, "above": 1 } });
        let file = RuleFile::parse("f", form_to_yaml(&rule, None).as_bytes()).unwrap();
        let parsed = file.rules().next().unwrap();
        prop_assert_eq!(parsed.form(), rule);
        prop_assert_eq!(&strobe_promql::selector(&parsed.chart_expression).unwrap()[1].value, &text);
    }
}
