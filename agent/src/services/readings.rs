//! The samples of one round, and the rows that they become.

use super::naming::ServiceOwner;
use crate::inputs::RowOutbox;
use crate::inputs::series_budget::SeriesBudget;
use crate::inputs::series_table::{AbsentSeriesPolicy, SeriesTable};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::schema::Labels;

/// Samples, each as a name and its labels' names and values in turn, which are separated by [`SEPARATOR`].
#[derive(Debug, Default)]
pub(super) struct Readings(Vec<Reading>);

#[derive(Debug)]
struct Reading {
    series: String,
    value: f64,
}

/// Adds the samples of one service.
pub(super) struct ServiceReadings<'a> {
    service: &'a str,
    readings: &'a mut Readings,
}

/// Why a service cannot be read, and what mends that.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AccessProblem {
    pub(crate) reason: String,
    /// A shell command, or a line of the configuration.
    pub(crate) command: String,
}

/// What `doctor` says of a database or a web server.
#[derive(Debug)]
pub(crate) struct ServiceSummary {
    pub(crate) name: String,
    pub(crate) state: String,
    pub(crate) is_well: bool,
    pub(crate) problem: Option<AccessProblem>,
}

/// Series that are read together. One that a round lacks has ended.
pub(super) struct ReadingSection {
    name: &'static str,
    table: SeriesTable,
    has_warned: bool,
}

impl Readings {
    pub(super) fn of<'a>(&'a mut self, service: &'a str) -> ServiceReadings<'a> {
        ServiceReadings { service, readings: self }
    }

    pub(super) fn append(&mut self, mut other: Self) {
        self.0.append(&mut other.0);
    }
}

impl ServiceReadings<'_> {
    pub(super) fn put(&mut self, name: &str, value: f64) {
        self.put_with(name, &[], value);
    }

    /// Labels with an empty value are left out, and long values are cut.
    pub(super) fn put_with(&mut self, name: &str, labels: &[(&str, &str)], value: f64) {
        let mut series = name.to_owned();
        for (label, text) in [("service", self.service)].iter().chain(labels) {
            if !text.is_empty() {
                series.extend([SEPARATOR, label, SEPARATOR]);
                series.extend(text.chars().filter(|c| !c.is_control()).take(LABEL_CHARS_MAX));
            }
        }
        self.readings.0.push(Reading { series, value });
    }

    pub(super) fn put_info(&mut self, kind: &str, owner: &ServiceOwner) {
        let labels = [
            ("kind", kind),
            ("unit", owner.unit.as_deref().unwrap_or_default()),
            ("container", owner.container.as_deref().unwrap_or_default()),
        ];
        self.put_with("strobe_service_info", &labels, 1.0);
    }

    pub(super) fn put_problem(&mut self, kind: &str, problem: &AccessProblem) {
        let labels = [("kind", kind), ("reason", &problem.reason), ("command", &problem.command)];
        self.put_with("strobe_service_unreadable", &labels, 1.0);
    }
}

impl ReadingSection {
    pub(super) fn new(name: &'static str, schemas: &Arc<SchemaTableState>) -> Self {
        let budget = SeriesBudget::new(SERIES_MAX);
        let table = SeriesTable::new(name.to_owned(), budget, Arc::clone(schemas));
        Self { name, table, has_warned: false }
    }

    pub(super) fn publish(&mut self, now: TickTime, readings: Readings, outbox: &RowOutbox) {
        self.table.begin();
        for Reading { series, value } in readings.0 {
            self.table.put(&series, value, describe);
        }
        let dropped_rows = self.table.finish(now, AbsentSeriesPolicy::Stale, outbox);

        if dropped_rows + self.table.refused() > 0 && !self.has_warned {
            self.has_warned = true;
            log::warn!("{}: samples were dropped; the limit is {SERIES_MAX} series", self.name);
        }
    }
}

fn describe(series: &str) -> Option<SeriesName> {
    let mut parts = series.split(SEPARATOR).map(str::to_owned);
    let name = parts.next()?;
    let pairs = std::iter::from_fn(|| parts.next().zip(parts.next()));
    Some(SeriesName { name, labels: Labels::new(pairs.collect()) })
}

const SEPARATOR: &str = "\n";
const LABEL_CHARS_MAX: usize = 400;
const SERIES_MAX: usize = 4000;
