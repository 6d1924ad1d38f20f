//! Renders `docs/reference/metrics.md`.

use crate::metrics::collectors::DocumentedCollector;
use crate::metrics::family::{MetricFamilies, MetricFamily};
use crate::metrics::server::{BROKER, GENERATED, VIZ};

pub(crate) fn render(collectors: &[DocumentedCollector], families: &MetricFamilies) -> String {
    for (name, family) in families {
        let has_section = SECTIONS.iter().any(|(heading, _)| *heading == family.source)
            || collectors.iter().any(|collector| collector.name == family.source);
        assert!(has_section, "{name}: there is no section for {}", family.source);
    }

    let mut parts = vec![INTRODUCTION.to_owned()];
    for (heading, text) in SECTIONS {
        parts.push(format!("## {heading}\n\n{text}\n\n{}", table(families, heading)));
    }

    parts.push(COLLECTORS_INTRODUCTION.to_owned());
    for DocumentedCollector { name, help, is_on_by_default } in collectors {
        let default = if *is_on_by_default { "On" } else { "Off" };
        let table = table(families, name);
        parts.push(format!("### {name}\n\n{default} by default. Reports: {help}.\n\n{table}"));
    }
    parts.join("\n")
}

/// Lists the metrics of `source`. The column of descriptions is omitted if there are none.
fn table(families: &MetricFamilies, source: &str) -> String {
    let listed: Vec<_> = families.iter().filter(|(_, family)| family.source == source).collect();
    assert!(!listed.is_empty(), "{source} has no metrics: add its files to extra.tree");
    let has_help = listed.iter().any(|(_, family)| !family.help.is_empty());
    let columns = if has_help { 4 } else { 3 };
    let row = |cells: [&str; 4]| format!("| {} |\n", cells[..columns].join(" | "));

    // Metrics that differ only in their name share a row.
    let mut rows: Vec<(Vec<String>, &MetricFamily)> = Vec::new();
    for (name, family) in listed {
        let is_alike = |other: &MetricFamily| {
            other.kind == family.kind && other.labels == family.labels && other.help == family.help
        };
        match rows.iter_mut().find(|(_, first)| is_alike(first)) {
            Some((names, _)) => names.push(format!("`{name}`")),
            None => rows.push((vec![format!("`{name}`")], family)),
        }
    }

    let mut text = row(["metric", "type", "labels", "description"]) + &row(["---"; 4]);
    for (names, family) in rows {
        let labels: Vec<_> = family.labels.iter().map(|label| format!("`{label}`")).collect();
        text += &row([&names.join(", "), &family.kind, &labels.join(", "), &family.help]);
    }
    text
}

const INTRODUCTION: &str = "\
# Metrics

<!-- Generated. To update: `cargo build --workspace && STROBE_BLESS=1 cargo test --workspace --test programs metrics::` -->

This page lists metrics by their source: the [broker](#broker), [viz](#viz), the [agent](#agent) and its
[collectors](#collectors). The tables omit `job`, `instance` and the host's own labels.
";

const SECTIONS: [(&str, &str); 7] = [
    (
        BROKER,
        "These are served at `/metrics` on the dashboard's port. Strobe does not store them unless you scrape that URL.\n\
         The `cluster_`, `redis_` and `mysql_` metrics exist only with a cluster, Redis or a MySQL archive. Only the broker that does the alerting\n\
         reports the counts of alerts and notifications.",
    ),
    (
        VIZ,
        "Viz is the HTTP server of the dashboard and API. Its metrics are also served at `/metrics`.",
    ),
    (GENERATED, "You can query these like any other series."),
    ("Agent", "The agent sends these with the host's metrics."),
    (
        "Flight recorder",
        "These exist only while the [flight recorder](collectors.md#flight-recorder) is on.",
    ),
    (
        "Other inputs",
        "These describe the [other inputs](collectors.md#other-inputs). The series that an input receives keep their own names.",
    ),
    (
        "Services",
        "The agent reports these for the [services](../metrics/services.md) of its host, beside those of the databases' exporters.",
    ),
];

const COLLECTORS_INTRODUCTION: &str = "\
## Collectors

[Collectors](collectors.md) gives the source files and interval of each collector. The `node_` metrics have the same
meaning as in node_exporter.

The list comes from a captured Linux 6.12 system and a fixture of a fully equipped server. A host reports only the
metrics that its kernel and hardware provide. Some collectors, such as `hwmon`, `meminfo`, `vmstat` and `zfs`, derive
names from the kernel's fields, so a host can also have others. `strobe-agent --once` prints a host's actual metrics.
";
