//! Test files that pass, fail or are malformed, each also given to the real `promtool`.

use super::RuleTestFile;
use super::notation::{parse_series, parse_values};
use crate::rule_file::RuleFile;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::process::Command;

const RULES: &str = "
groups:
- name: alerts
  rules:
  - alert: Hot
    expr: heat:doubled > 100
    for: 1m
    labels: {severity: page}
    annotations: {text: '{{ $labels.room }} {{ $value }} {{ $externalLabels.site }} {{ $externalURL }}'}
- name: records
  interval: 1h
  rules:
  - {record: 'heat:doubled', expr: 2 * heat}
";

const TEST: &str = r#"rule_files: [rules.yml]
evaluation_interval: 30s
group_eval_order: [records, alerts]
tests:
- interval: 1m
  external_labels: {site: north}
  external_url: http://localhost
  input_series:
  - {series: 'heat{room="a"}', values: '40+10x4 stale'}
  - {series: odd, values: '-1-2x2 _ _x2 1e-1+1e-1x2 7x1 Inf'}
  - {series: steady, values: 0+5x10}
  alert_rule_test:
  - {eval_time: 2m59s, alertname: Hot}
  - eval_time: 3m
    alertname: Hot
    exp_alerts:
    - {exp_labels: {room: a, severity: page}, exp_annotations: {text: 'a 140 north http://localhost'}}
  - {eval_time: 5m, alertname: Hot, exp_alerts: []}
  promql_expr_test:
  - {expr: odd, eval_time: 4m, exp_samples: [{labels: odd, value: -5}]}
  - {expr: odd, eval_time: 8m, exp_samples: [{labels: 'odd{}', value: 0.30000000000000004}]}
  - {expr: odd, eval_time: 11m, exp_samples: [{labels: '{__name__="odd"}', value: .inf}]}
  - {expr: 'count_over_time(odd[1h])', eval_time: 20m, exp_samples: [{labels: '{}', value: 9}]}
  - {expr: 'count_over_time(odd[70s:])', eval_time: 2m, exp_samples: [{value: 3}]}
  - {expr: 'count({room=~"a|b"})', eval_time: 1m, exp_samples: [{value: 2}]}
  - {expr: time(), eval_time: 100s, exp_samples: [{value: 100}]}
  - {expr: 'rate(steady[5m])', eval_time: 6m, exp_samples: [{value: 0.08333333333333334}]}
  - expr: label_replace(vector(1), "p", `C:\Data\`, "", "")
    exp_samples: [{labels: '{p=`C:\Data\`}', value: 1}]
  - expr: ALERTS
    eval_time: 2m
    exp_samples: [{labels: 'ALERTS{alertname="Hot",alertstate="pending",room="a",severity="page"}', value: 1}]
"#;

fn failures(test: &str) -> Vec<String> {
    let rules = [RuleFile::parse("rules.yml", RULES.as_bytes()).unwrap()];
    match RuleTestFile::parse("test.yml", test.as_bytes()) {
        Ok(file) => file.run(&rules, &|_| true).failures,
        Err(problem) => vec![problem.to_string()],
    }
}

#[test]
fn promtool_passes_and_fails_the_same_files() {
    let dir = std::env::temp_dir().join(format!("strobe-promtool-{}", std::process::id()));
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("rules.yml"), RULES).unwrap();

    for (old, new, passes) in [
        ("", "", true),
        ("eval_time: 3m", "eval_time: 3m29s", true),
        ("_ _x2", "_x3", true),
        ("7x1", "7 +7", true),
        ("2m59s", "3m", false),
        ("[records, alerts]", "[alerts, records]", false),
        ("[records, alerts]", "[records, records]", false),
        (" stale", "", false),
        ("_x2", "_x3", false),
        ("7x1", "7x2", false),
        ("7x1", "7+1", false),
        ("0.30000000000000004", "0.3", false),
        ("a 140", "a 120", false),
        ("room: a, ", "", false),
        ("labels: odd,", "", false),
        ("exp_alerts: []", "exp_alert: []", false),
        ("time()", "time(", false),
        ("heat{room=", "heat{room=~", false),
    ] {
        let test = TEST.replacen(old, new, 1);
        std::fs::write(dir.join("test.yml"), &test).unwrap();
        let theirs =
            Command::new("promtool").args(["test", "rules"]).arg(dir.join("test.yml")).output();
        let theirs = theirs.expect("scripts/setup installs promtool");
        assert_eq!(theirs.status.success(), passes, "{old} -> {new}: {theirs:?}");
        assert_eq!(failures(&test).is_empty(), passes, "{old} -> {new}: {:?}", failures(&test));
    }
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn a_failure_says_where_and_what() {
    for (old, new, line, wanted) in [
        (
            "eval_time: 3m",
            "eval_time: 2m",
            14,
            "\n  found     nothing\n  pending   {alertname=\"Hot\"",
        ),
        ("value: -5", "value: 5", 20, "odd at 4m\n  expected  odd{} 5\n  found     odd{} -5"),
        ("7x1", "7y1", 10, "\"7y1\" is not a value"),
        ("7x1", "{{count:1}}", 10, "native histograms"),
        ("7x1", "7x99999999999", 5, "input values"),
        ("100s", "100y", 5, "evaluations"),
    ] {
        let found = failures(&TEST.replacen(old, new, 1)).concat();
        assert!(
            found.starts_with(&format!("test.yml:{line}:")) && found.contains(wanted),
            "{new}: {found}"
        );
    }
}

/// Otherwise a test could pass although a broker does something else.
#[test]
fn a_rule_holds_its_alerts_in_a_test_as_it_does_in_a_broker() {
    let holding = RULES.replace("for: 1m", "for: 1m\n    keep_unknown_for: 10m");
    for (rules, key, is_held) in [
        (RULES, "", false),
        (RULES, "keep_unknown: true", false),
        (&holding, "", true),
        (&holding, "keep_unknown: false", false),
    ] {
        let rules = [RuleFile::parse("rules.yml", rules.as_bytes()).unwrap()];
        let test = TEST.replace("  input_series:", &format!("  {key}\n  input_series:"));
        let test = RuleTestFile::parse("test.yml", test.as_bytes()).unwrap();
        let found = test.run(&rules, &|_| true).failures.concat();
        assert_eq!(found.contains("Hot at 5m"), is_held, "{key}: {found}");
    }
}

#[test]
fn the_keys_of_newer_versions_work() {
    for start in ["3600", "1970-01-01T01:00:00Z"] {
        let test = TEST.replace(
            "tests:\n-",
            &format!("fuzzy_compare: true\ntests:\n- start_timestamp: {start}\n "),
        );
        let test = test.replace("0.30000000000000004", "0.3").replace("value: 100", "value: 3700");
        assert_eq!(failures(&test), [""; 0]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(16), ..ProptestConfig::default() })]

    #[test]
    fn a_run_expands_to_its_values(first in -999..999, increment in -999..999, count in 0..20) {
        let runs = parse_values(&format!("{first:e}{increment:+}x{count}")).unwrap();
        let wanted = (0..=count).map(|step: i32| Some(f64::from(first + step * increment)));
        prop_assert!(runs[0].values().eq(wanted));
    }

    #[test]
    fn a_series_reads_as_it_is_printed(name in "(sum|on|[a-z:_]{0,5})", value in "[ -~é]{1,12}") {
        let labels = parse_series(&format!("{name}{{a={value:?}}}")).unwrap();
        prop_assert_eq!([labels.value("__name__"), labels.value("a")], [name, value]);
    }
}
