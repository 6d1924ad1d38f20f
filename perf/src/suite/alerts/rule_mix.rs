//! Generates rules in the shapes that public collections have, over all metrics of the simulated hosts.
//!
//! Of the 1,155 rules of awesome-prometheus-alerts, 41 % have a window, 25 % a division, 26 % a `sum`, 25 % an
//! `and` and 3 % a `histogram_quantile`; 85 % of their windows are of five minutes or less. The shares here are
//! near those, with more windows. Every rule covers all hosts.

use super::fleet::schemas;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use strobe_wire::schema::ColumnKind;

/// The rules, and how varied they are.
pub(super) struct RuleMix {
    pub(super) groups: Vec<Value>,
    /// Expressions that differ in more than their threshold.
    pub(super) expressions: usize,
    pub(super) metrics: usize,
    pub(super) with_window: usize,
}

/// Fills the placeholders of a shape.
struct ShapeFiller {
    /// The words that each placeholder may stand for.
    choices: Vec<(&'static str, Vec<String>)>,
    random: usize,
}

impl RuleMix {
    pub(super) fn new(count: usize) -> Self {
        let mut filler = ShapeFiller::new();
        let shapes: Vec<&str> =
            SHAPES.iter().flat_map(|(share, shape)| vec![*shape; *share]).collect();
        let (mut distinct, mut rules, mut with_window) = (BTreeSet::new(), Vec::new(), 0);

        for number in 0..count {
            // A stride that shares no factor with the length mixes the shapes within each group.
            let shape = shapes[number * 383 % shapes.len()];
            // Equal expressions share their work, which would make the rules look too cheap.
            let fresh = (0..100).map(|_| filler.fill(shape)).find(|it| !distinct.contains(it));
            let expression = fresh.unwrap_or_else(|| filler.fill(shape));
            rules.push(json!({
                "alert": format!("Rule{number}"),
                "expr": expression.replace("$high", &format!("{}e15", number + 1)),
                "for": if number % 2 == 0 { "0m" } else { "5m" },
                "labels": { "severity": "warning" },
                "annotations": { "summary": "{{ $labels.instance }} is at {{ $value | humanize }}" },
            }));
            with_window += usize::from(expression.contains('['));
            distinct.insert(expression);
        }

        let words =
            distinct.iter().flat_map(|it| it.split(|c: char| !c.is_alphanumeric() && c != '_'));
        let metrics: BTreeSet<_> =
            words.filter(|it| it.starts_with("node_") || it.starts_with("http_")).collect();
        let groups = rules.chunks(GROUP_RULES).enumerate().map(|(number, rules)| {
            json!({ "name": format!("group{number}"), "interval": "15s", "rules": rules })
        });
        Self {
            groups: groups.collect(),
            expressions: distinct.len(),
            metrics: metrics.len(),
            with_window,
        }
    }
}

impl ShapeFiller {
    fn new() -> Self {
        // Metrics of one placeholder have the same labels, so that both sides of an operator match.
        let schemas = schemas();
        let names = |section: &str, is_counter: bool| {
            let columns =
                schemas.iter().filter(|it| it.section == section).flat_map(|it| &it.columns);
            let columns =
                columns.filter(|it| matches!(it.kind, ColumnKind::Counter { .. }) == is_counter);
            columns.map(|it| it.name.clone()).filter(|name| !name.ends_with("_info")).collect()
        };
        let words = |text: &str| text.split(' ').map(String::from).collect();

        let choices = vec![
            ("$gauge", names("host", false)),
            ("$counter", names("host", true)),
            ("$disk", names("disk", true)),
            ("$net", names("net", true)),
            (
                "$level",
                words(
                    "node_procs_running node_procs_blocked node_sockstat_TCP_tw node_sockstat_TCP_alloc node_filefd_allocated",
                ),
            ),
            ("$window", words("5m 5m 5m 5m 5m 1m 1m 2m")),
            ("$mode", words("user system idle iowait steal softirq")),
            ("$fold", words("min max avg")),
            ("$phi", words("0.5 0.75 0.9 0.95 0.99")),
            ("$by", words("instance job")),
            ("$class", words("4 5 (4|5)")),
        ];
        Self { choices, random: 1 }
    }

    fn fill(&mut self, shape: &str) -> String {
        let mut text = shape.to_owned();
        for (placeholder, words) in &self.choices {
            // `$gauge2` is drawn apart from `$gauge`.
            for placeholder in [format!("{placeholder}2"), (*placeholder).to_owned()] {
                self.random = (self.random * 75 + 74) % 65_537;
                text = text.replace(&placeholder, &words[self.random % words.len()]);
            }
        }
        text
    }
}

const GROUP_RULES: usize = 20;

/// How many of a thousand rules have each shape. No host reaches `$high`; the first shape fires for a few.
const SHAPES: &[(usize, &str)] = &[
    (5, "$level > 510"),
    (50, "$gauge > $high"),
    (50, "$gauge{job='node',instance!~'test-.*'} > $high"),
    (120, "$gauge / $gauge2 * 100 > $high and $gauge2 > 0"),
    (40, "$gauge - $gauge2 > $high"),
    (30, "time() - $gauge > $high"),
    (50, "sum by ($by) ($gauge) > $high"),
    (40, "sum by ($by) ($gauge) / sum by ($by) ($gauge2) > $high and sum by ($by) ($gauge2) > 0"),
    (30, "$fold by ($by) ($gauge) > $high"),
    (20, "count($gauge > 0) > $high"),
    (20, "($gauge > $high) * on (instance) group_left (release) node_uname_info"),
    (10, "$gauge > $high or $gauge2 > $high"),
    (10, "absent($gauge)"),
    (10, "$gauge / clamp_min($gauge2, 1) > $high"),
    (70, "rate($counter[$window]) > $high"),
    (70, "increase($counter[$window]) > $high"),
    (25, "rate($net{device!~'lo|veth.*'}[$window]) > $high"),
    (50, "rate($disk[$window]) / rate($disk2[$window]) > $high and rate($disk2[$window]) > 0"),
    (
        50,
        "sum by ($by) (rate($net[$window])) / sum by ($by) (rate($net2[$window])) > $high and sum by ($by) (rate($net2[$window])) > 0",
    ),
    (70, "sum by ($by) (rate($counter[$window])) > $high"),
    (
        15,
        "sum by ($by) (rate(http_requests_total{code=~'$class..'}[$window])) / sum by ($by) (rate(http_requests_total[$window])) > $high",
    ),
    (20, "$fold by (instance) (rate(node_cpu_seconds_total{mode='$mode'}[$window])) * 100 > $high"),
    (2, "sum by ($by) (rate(node_cpu_seconds_total{mode!='idle'}[5m])) > $high"),
    (
        30,
        "histogram_quantile($phi, sum by (le, $by) (rate(http_request_duration_seconds_bucket[$window]))) > $high",
    ),
    (60, "$fold_over_time($gauge[$window]) > $high"),
    (15, "changes($gauge[$window]) > $high"),
    (10, "delta($gauge[$window]) > $high"),
    (15, "predict_linear($gauge[5m], 3600) > $high"),
    (10, "round(increase($counter[$window])) > $high"),
    (2, "topk(5, rate($counter[$window])) > $high"),
    (1, "quantile_over_time($phi, $gauge[5m]) > $high"),
];
