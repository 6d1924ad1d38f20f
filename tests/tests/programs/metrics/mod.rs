//! Generates `docs/reference/metrics.md`, and fails when that page is stale. `STROBE_BLESS=1` rewrites it.
//!
//! ```text
//!   strobe-agent --once on fixtures ──▶ the collectors' metrics
//!   /metrics of a running broker ─────▶ the broker's and viz's metrics
//!   described.txt ────────────────────▶ descriptions, and metrics that depend on the host or on an event
//! ```
//!
//! Only the broker and viz expose help texts, so `described.txt` is written by hand. It is checked against
//! what the programs report and against the metric names in the source.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

mod collectors;
mod family;
mod page;
mod server;
mod source_names;

use family::{MetricFamilies, described};
use std::path::{Path, PathBuf};

#[test]
fn the_list_of_metrics_is_current() {
    let collectors = collectors::documented();
    let mut families = described();
    for reported in [collectors::families(&collectors), server::families()] {
        merge(&mut families, reported);
    }

    for name in source_names::in_directories(&["agent/src", "viz/src"]) {
        let advice = "add it to described.txt, or add a file that produces it to extra.tree";
        assert!(families.contains_key(&name), "{name} is not listed: {advice}");
    }
    server::assert_stored_series_are_listed(&families);

    let path = root().join("docs/reference/metrics.md");
    let wanted = page::render(&collectors, &families);
    if std::env::var_os("STROBE_BLESS").is_some() {
        std::fs::write(&path, &wanted).unwrap();
    }
    let found = std::fs::read_to_string(&path).unwrap();
    let difference = found.lines().zip(wanted.lines()).find(|(found, wanted)| found != wanted);
    assert!(
        found == wanted,
        "docs/reference/metrics.md is stale; STROBE_BLESS=1 rewrites it: {difference:?}"
    );
}

#[test]
fn every_described_metric_exists_in_the_source() {
    let names =
        source_names::in_directories(&["agent/src", "agent/hardware/src", "viz/src", "wire/src"]);

    // The other test finds the broker's series in a running broker.
    for (name, family) in described() {
        let is_known = family.source == server::GENERATED || names.contains(&name);
        assert!(is_known, "described.txt: no program has {name}");
    }
}

/// Adds what a program reported. A metric that is also described must match its description.
fn merge(families: &mut MetricFamilies, reported: MetricFamilies) {
    for (name, family) in reported {
        let Some(listed) = families.get(&name) else {
            families.insert(name, family);
            continue;
        };
        assert_eq!(listed.kind, family.kind, "described.txt: the type of {name}");
        assert!(family.labels.is_subset(&listed.labels), "described.txt: {name} is {family:?}");
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
