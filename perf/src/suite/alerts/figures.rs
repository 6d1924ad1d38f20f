//! The figures of each system, side by side as a table and as JSON.

use crate::report::MarkdownTable;
use crate::suite::{Measurement, format_number};
use serde_json::{Value, json};

/// What was measured of one system.
pub(crate) struct SystemFigures {
    system: &'static str,
    figures: Vec<NamedFigure>,
}

struct NamedFigure {
    key: String,
    what: String,
    value: f64,
}

impl SystemFigures {
    pub(crate) fn new(system: &'static str) -> Self {
        Self { system, figures: Vec::new() }
    }

    /// Adds a figure under its key in the JSON, and its description in the table.
    pub(crate) fn add(&mut self, key: &str, what: impl Into<String>, value: f64) {
        self.figures.push(NamedFigure { key: key.into(), what: what.into(), value });
    }

    pub(crate) fn count(&mut self, key: &str, what: impl Into<String>, count: usize) {
        self.add(key, what, count as f64);
    }

    /// Adds the median, the 99th percentile by nearest rank, and the maximum.
    pub(crate) fn spread(&mut self, key: &str, what: impl Into<String>, mut values: Vec<f64>) {
        let what = what.into();
        values.sort_by(f64::total_cmp);
        for (name, percent) in [("p50", 50), ("p99", 99), ("max", 100)] {
            let rank = (values.len() * percent).div_ceil(100).saturating_sub(1);
            let value = values.get(rank).copied().unwrap_or(f64::NAN);
            self.add(&format!("{key}_{name}"), format!("{what}, {name}"), value);
        }
    }

    pub(crate) fn value(&self, key: &str) -> Option<f64> {
        self.figures.iter().find(|figure| figure.key == key).map(|figure| figure.value)
    }
}

/// Makes a result with the rows of the first system. It has failed if any of its `faults` is not zero.
pub(crate) fn side_by_side(name: &str, systems: &[SystemFigures], faults: &[&str]) -> Measurement {
    let mut value = json!({});
    for SystemFigures { system, figures } in systems {
        value[system] = figures.iter().map(|it| (it.key.clone(), it.value)).collect::<Value>();
    }

    let head = ["what"].into_iter().chain(systems.iter().map(|it| it.system)).map(String::from);
    let rows = systems[0].figures.iter().map(|figure| {
        let cells = systems.iter().map(|system| {
            let value = system.value(&figure.key);
            let has_decimals = value.is_some_and(|it| it.abs() < 100.0 && it.fract() != 0.0);
            format_number(value, if has_decimals { 2 } else { 0 })
        });
        [figure.what.clone()].into_iter().chain(cells).collect()
    });
    let table = MarkdownTable { head: head.collect(), rows: rows.collect() };

    let fault = systems[0].figures.iter().find(|it| faults.contains(&&*it.key) && it.value != 0.0);
    let failed = fault.map(|figure| format!("{}: {}", figure.what, figure.value));
    Measurement { name: name.into(), value, table, failed }
}

pub(crate) const STROBE: &str = "strobe";
pub(crate) const PROMETHEUS: &str = "prometheus";
