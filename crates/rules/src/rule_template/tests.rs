//! Templates beside promtool's, and those that fail or never end.

use super::{RuleTemplate, TemplateContext, sample_value};
use crate::labels::LabelSet;
use crate::rule_file::RuleFile;
use expect_test::expect;
use gotmpl::Value;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;
use std::collections::BTreeSet;
use strobe_go_template::RenderError;
use strobe_promql::{SeriesLabels, number};

const LABELS: [(&str, &str); 4] = [
    ("instance", "db1.example.org:9100"),
    ("job", "straße_a b-c"),
    ("size", "1536"),
    ("v6", "[::1]:80"),
];
const URL: &str = "http://localhost:7800/strobe";
const FAILED: &str = "<error expanding template";

/// Expands a template for the series `x`, which is also all that `query` finds.
fn expand(text: &str, value: f64) -> String {
    let pairs = LABELS.into_iter().chain([("__name__", "x")]);
    let series =
        SeriesLabels::from_pairs(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let mut query = |text: &str| {
        strobe_promql::parse(text).map_err(|why| RenderError::Arguments(why.to_string()))?;
        Ok(Value::List((text == "x").then(|| sample_value(&series, value)).into_iter().collect()))
    };
    let external_labels = LabelSet::from_iter([("site", "north")]);
    let mut context = TemplateContext::new(URL, &external_labels, 1_500, &mut query);
    context.select_series(&series, value);
    RuleTemplate::parse(text)
        .map_or_else(|why| format!("refused: {why}"), |template| context.expand(&template))
}

/// Has promtool check that it expands each template as Strobe does. Returns those that fail here.
fn compare_with_promtool<'a>(templates: &[&'a str], value: f64) -> Vec<&'a str> {
    let (failing, good): (Vec<_>, Vec<_>) =
        templates.iter().partition(|text| expand(text, value).starts_with(FAILED));
    let labels = LabelSet::from_iter(LABELS);
    let (mut rules, mut cases) = (Vec::new(), Vec::new());
    for (index, text) in good.into_iter().enumerate() {
        let alert =
            json!({ "exp_labels": labels, "exp_annotations": { "text": expand(text, value) } });
        rules.push(
            json!({ "alert": format!("T{index}"), "expr": "x", "annotations": { "text": text } }),
        );
        cases.push(
            json!({ "alertname": format!("T{index}"), "eval_time": "0s", "exp_alerts": [alert] }),
        );
    }

    let series =
        format!("x{{{}}}", LABELS.map(|(name, value)| format!("{name}={value:?}")).join(","));
    let test = json!({
        "interval": "1m", "external_url": URL, "external_labels": { "site": "north" },
        "input_series": [{ "series": series, "values": number(value) }], "alert_rule_test": cases,
    });
    let folder = std::env::temp_dir().join(format!("strobe-templates-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(
        folder.join("rules.yml"),
        json!({ "groups": [{ "name": "g", "rules": rules }] }).to_string(),
    )
    .unwrap();
    std::fs::write(
        folder.join("test.yml"),
        json!({ "rule_files": ["rules.yml"], "tests": [test] }).to_string(),
    )
    .unwrap();

    let ran = std::process::Command::new("promtool")
        .args(["test", "rules", "test.yml"])
        .current_dir(&folder)
        .output();
    std::fs::remove_dir_all(&folder).unwrap();
    let ran = ran.expect("promtool is installed by scripts/setup");
    assert!(ran.status.success(), "with {value}: {}", String::from_utf8_lossy(&ran.stderr));
    failing
}

const TEMPLATES: &str = r#"{{ $value }} {{ .Value }} {{ $labels }} [{{ $labels.none }}{{ index $labels "none" }}]
{{ humanize $value }} {{ humanize1024 $value }} {{ humanizePercentage $value }} {{ humanize1024 $labels.size }}
{{ humanizeDuration $value }} {{ humanizeTimestamp $value }} {{ parseDuration "1h30m" }}
{{ printf "%f %.2f %8.1f %-8.0f| %v %g %.3g %e %%" $value $value $value $value $value $value $value $value }}
{{ printf "%d %s %.2s %.2f" $value $value $value $labels.size }} {{ $value | printf "%.1f%" }}
{{ printf "%[2]s %[1]q" "a" "b" }} {{ printf "%s" }} {{ printf "" $value }} {{ printf "%.*f" 1 $value }}
{{ print 1 $value "a" 2 }} {{ println "a" $value }} {{ len $labels }} {{ slice $labels.size 1 3 }} {{ urlquery "a b&" }}
{{ if gt $value 1.0 }}high{{ else if eq $labels.none "" }}empty{{ end }} {{ or $labels.none "other" }} {{ and 0 (first 1) }}
{{ with query "x" }}{{ . | first | value }} {{ first . | label "job" }}{{ end }}{{ with query "y" }}y{{ else }}none{{ end }}
{{ range query "x" | sortByLabel "job" }}{{ .Labels.size }}={{ .Value }} {{ $.Labels.size }}{{ end }}
{{ $n := "" }}{{ range $k, $v := $labels }}{{ if eq $k "job" }}{{ continue }}{{ end }}{{ $n = print $n $k $v }}{{ end -}}  {{ $n }}
{{ define "t" }}{{ .arg1 }}{{ .arg0 }}{{ end }}{{ template "t" (args 1 "b") }}{{/* nothing */}}
{{ title $labels.job }} {{ toUpper $labels.job }} {{ toLower "ÄB" }} {{ safeHtml "<b>" }} {{ html "<b>" }}
{{ reReplaceAll "(.*):\\d+" "${1}!" $labels.instance }} {{ match "^db" $labels.instance }}
{{ stripPort $labels.instance }} {{ stripDomain $labels.instance }} {{ stripPort $labels.v6 }} {{ stripDomain "192.0.2.1:1" }}
{{ $externalURL }} {{ $externalLabels.site }} {{ graphLink "a > 1" }} {{ tableLink "a" }}
{{ toTime 86400.5 }} {{ (toTime 1e9).Format "Jan 2 2006, 15:04" }} {{ (toTime 1e9).Unix }}"#;

#[test]
fn months_and_weekdays_are_numbers_that_print_as_names() {
    let templates = [
        "{{ ($value | toTime).Month }} {{ ($value | toTime).Weekday.String }}",
        "{{ $time := toTime $value }}{{ eq $time.Month 11 }} {{ $time.Weekday | lt 3 }}",
        "{{ $time := toTime $value }}{{ printf `%02d %s %v` $time.Weekday $time.Month $time.Month }}",
    ];
    assert_eq!(compare_with_promtool(&templates, 1.7e9), [""; 0]);
}

#[test]
fn templates_expand_as_in_promtool() {
    let values = [
        0.0,
        1.0,
        0.000_012_345,
        0.999_96,
        -59.5,
        86_461.25,
        999_999.0,
        1_234_567_890.128,
        f64::NAN,
        f64::INFINITY,
    ];
    for value in values {
        assert_eq!(compare_with_promtool(&Vec::from_iter(TEMPLATES.lines()), value), [""; 0]);
    }

    // Others' rule files are not kept in the repository. This variable names a folder of them.
    let Some(folder) = std::env::var_os("STROBE_RULE_FILES") else { return };
    let mut texts = BTreeSet::new();
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let file = RuleFile::parse(&path.to_string_lossy(), &std::fs::read(&path).unwrap());
        for rule in file.inspect_err(|why| println!("{why}")).iter().flat_map(RuleFile::rules) {
            texts.extend(rule.labels.0.values().chain(rule.annotations.0.values()).cloned());
            for derived in rule.facts.presence_query.iter().chain([&rule.chart_expression]) {
                strobe_promql::parse(derived).unwrap_or_else(|why| panic!("{derived}: {why}"));
            }
        }
    }
    let templates: Vec<_> =
        texts.iter().map(String::as_str).filter(|text| text.contains("{{")).collect();
    let failing = BTreeSet::from_iter(
        values.into_iter().flat_map(|value| compare_with_promtool(&templates, value)),
    );
    failing.iter().for_each(|text| println!("{text:?}: {}", expand(text, 1.0)));
    println!(
        "{} templates, of which {} fail and were not compared",
        templates.len(),
        failing.len()
    );
}

#[test]
fn functions_that_promtool_cannot_check() {
    let text = r#"{{ now }} {{ toDuration 90 }} {{ urlQueryEscape "a b/" }} {{ externalURL }} {{ pathPrefix }}"#;
    assert_eq!(expand(text, 0.0), "1.5 1m30s a+b%2F http://localhost:7800/strobe /strobe");
}

#[test]
fn faulty_and_endless_templates_say_what_is_wrong() {
    let templates = r#"{{ $label.job }}
{{ humanise $value }}
a {{ end }} b
{{ if $value }}
{{ $value
{{ query "y" | first | value }}
{{ humanize $labels.job }}
{{ .labels.job }}
{{ printf "%.65535e" $value }}
{{ range 1000000000 }}{{ end }}
{{ range 100000 }}x{{ end }}
{{ define "t" }}{{ template "t" }}{{ end }}{{ template "t" }}
{{ $a := "x" }}{{ range 99 }}{{ $a = print $a $a }}{{ end }}
{{ $a := 1 }}{{ range 99999 }}{{ $a = args $a }}{{ end }}
{{ $a := printf "%9999s" "" }}{{ reReplaceAll "" $a $a }}"#;
    expect![[r#"
        refused: there is no variable $label; a label is $labels.NAME, and the value is $value
        refused: there is no function "humanise"
        refused: an {{ end }} is missing, or there is one too many
        refused: an {{ end }} is missing, or there is one too many
        refused: unclosed action
        <error expanding template: first: the query returned no series>
        <error expanding template: humanize: "straße_a b-c" is not a number>
        <error expanding template: cannot evaluate .labels of a map>
        <error expanding template: printf: %.65535e is too wide>
        <error expanding template: the template is too expensive to evaluate>
        <error expanding template: the text is longer than 65536 bytes>
        <error expanding template: templates nest deeper than 100 levels>
        <error expanding template: the template is too expensive to evaluate>
        <error expanding template: a value nests deeper than 16 levels>
        <error expanding template: reReplaceAll: the template is too expensive to evaluate>
    "#]]
    .assert_eq(&templates.lines().map(|text| expand(text, 1.0) + "\n").collect::<String>());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, ..ProptestConfig::default() })]

    #[test]
    fn printf_keeps_its_text_and_never_panics(format in "(%[-+# 0-9.*\\[\\]]{0,6}[a-zEG%é]){0,3}", value: f64) {
        let text = expand(&format!("{{{{ printf `is {format}` $value 3 $labels.job }}}}"), value);
        prop_assert!(text.starts_with("is ") || text.starts_with(FAILED) && !text.contains("panic"), "{text}");
    }

    #[test]
    fn a_printed_value_reads_back(value: f64) {
        prop_assert_eq!(expand("{{ $value }}", value).parse::<f64>().unwrap().to_bits(), value.to_bits());
    }
}
