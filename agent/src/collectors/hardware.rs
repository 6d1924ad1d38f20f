//! The `hardware` collector, which reads the report of `strobe-hardware`, if that is enabled.
//!
//! The report is in Prometheus' text format, and is replaced every minute. A clean stop removes it. If it gets old or
//! cannot be read, `strobe_hardware_up` is 0 and measurements end. Verdicts and counters stay, so that the alert of a
//! failed part does not resolve because its reader has died.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE, StatefulSource,
    column,
};
use super::textfile;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("hardware", discover)
    .may_be_empty()
    .unscored()
    .large_build_only()
    .expensive()
    .help("health of drives and sensors of the BMC, while `strobe-hardware` runs");

/// The last valid report.
#[derive(Debug)]
struct HardwareReport {
    path: PathBuf,
    text: Vec<u8>,
    state: ReportState,
}

/// What the last reading found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ReportState {
    Off,
    Current,
    Stale,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    // It is looked for on the host, and in the agent's own container.
    let paths = [&roots.rootfs, Path::new("/")].map(|root| root.join(REPORT));
    if let Some(path) = paths.into_iter().find(|path| is_there(path)) {
        let report = HardwareReport { path, text: Vec::new(), state: ReportState::Off };
        found.add_stateful(|| Box::new(report), columns);
    }
}

/// A report that the agent may not even look at counts too, so that the cause is logged.
fn is_there(path: &Path) -> bool {
    match path.metadata() {
        Err(why) if why.kind() == ErrorKind::PermissionDenied => {
            path.parent().is_some_and(Path::exists)
        }
        found => found.is_ok(),
    }
}

impl StatefulSource for HardwareReport {
    fn read(&mut self, _now_ns: u64) {
        let problem = self.load().err();
        if problem.is_some() && !is_there(&self.path) {
            self.text = Vec::new();
            self.state = ReportState::Off;
            return;
        }

        if let Some(why) = problem.as_ref().filter(|_| self.state != ReportState::Stale) {
            log::warn!("drives and the BMC are not watched: {}: {why}", self.path.display());
        }
        self.state = if problem.is_some() { ReportState::Stale } else { ReportState::Current };
    }

    fn put(&mut self, out: &mut ColumnValues) {
        if self.state == ReportState::Off {
            return;
        }
        let is_current = self.state == ReportState::Current;
        out.put(SHAPE_UP, b"", &[Some(is_current.into())], CounterRepair::None);

        for sample in textfile::samples(&self.text).flatten() {
            if is_current || !is_measurement(sample.series) {
                let value = [Some(sample.value.to_bits())];
                out.put(SHAPE_SERIES, sample.series.as_bytes(), &value, CounterRepair::None);
            }
        }
    }
}

impl HardwareReport {
    /// Takes the file's text if it is valid, even if it is old.
    fn load(&mut self) -> Result<(), String> {
        let file = textfile::read(&self.path)?;
        if file.bytes != self.text {
            textfile::check(&file.bytes)?;
            self.text = file.bytes;
        }

        // After a step of the clock, in either direction, the next report has the right time again.
        let now_ns = u64::try_from(crate::clock::wall_ns()).unwrap_or(0);
        let age = Duration::from_nanos(now_ns.abs_diff(file.modified_ns.unwrap_or(0)));
        if age > AGE_MAX {
            return Err("it is not being updated; see `systemctl status strobe-hardware`".into());
        }
        Ok(())
    }
}

fn is_measurement(series: &str) -> bool {
    let name = series.split('{').next().unwrap_or(series);
    MEASUREMENT_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    match shape {
        SHAPE_UP => vec![column("strobe_hardware_up", &[], GAUGE)],
        _ => vec![textfile::series_column(key)],
    }
}

const REPORT: &str = "run/strobe-hardware/report";
/// Three of its intervals.
const AGE_MAX: Duration = Duration::from_mins(3);
const MEASUREMENT_SUFFIXES: [&str; 8] =
    ["_temperature", "_celsius", "_rpm", "_ratio", "_volts", "_amperes", "_watts", "_value"];
const SHAPE_UP: u8 = 0;
const SHAPE_SERIES: u8 = 1;
