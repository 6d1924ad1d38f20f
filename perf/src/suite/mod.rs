//! The measurements, one file each, and what they share: paths, and the form of a result.

pub mod access;
pub mod alerts;
pub mod busy;
pub mod bytes;
pub mod cluster;
#[doc(hidden)]
pub mod dashboards;
#[doc(hidden)]
pub mod dense;
pub mod encryption;
pub mod live;
pub mod load;
#[doc(hidden)]
pub mod logs;
#[doc(hidden)]
pub mod patterns;
pub mod peers;
pub mod queries;
#[doc(hidden)]
pub mod remote_write;
#[doc(hidden)]
pub mod scrape;
pub mod summary;
pub mod week;

use crate::report::MarkdownTable;
use crate::run;
use serde_json::{Value, json};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

#[doc(hidden)]
pub use crate::deprecated::names::in_suite::*;

/// Where programs are found and results go.
#[derive(Clone, Debug)]
pub struct BenchPaths {
    /// The directory of Strobe's programs.
    pub programs: PathBuf,
    /// The directory for results, in JSON and Markdown.
    pub results: PathBuf,
    /// The parent of the measured programs' state directories. It should be on a real disk.
    pub scratch: PathBuf,
}

/// What a measurement found.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// The name of the result files, without their extension.
    pub name: String,
    /// The result as JSON.
    pub value: Value,
    /// The result as a table.
    pub table: MarkdownTable,
    /// Why the measurement failed, if it did. Its results are written either way.
    pub failed: Option<String>,
}

impl BenchPaths {
    /// Returns the path of one of Strobe's programs.
    ///
    /// # Errors
    /// It is not built.
    pub fn program(&self, name: &str) -> Result<PathBuf, String> {
        let path = self.programs.join(name);
        if path.exists() {
            return Ok(path);
        }
        Err(format!("{} is not there; build it: cargo build --release", path.display()))
    }

    /// Creates a scratch directory, which [`Self::clean`] removes.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn scratch(&self, name: &str) -> Result<PathBuf, String> {
        let dir = self.own_scratch().join(name);
        fs::create_dir_all(&dir).map_err(|why| format!("making {}: {why}", dir.display()))?;
        Ok(dir)
    }

    /// Removes what the measurements left.
    pub fn clean(&self) {
        // Nothing in it is worth keeping, and it may never have been made.
        let _ = fs::remove_dir_all(self.own_scratch());
    }

    /// Writes a result, with the command, the machine and the versions that it was measured with.
    ///
    /// # Errors
    /// The files cannot be written.
    pub fn keep(&self, measurement: &Measurement, command: &str) -> io::Result<()> {
        let mut value = measurement.value.clone();
        value["at_ms"] = json!(u64::try_from(run::wall_ms()).unwrap_or(0));
        value["command"] = json!(command);
        value["machine"] = machine();
        value["versions"] = versions();
        value["failed"] = json!(measurement.failed);
        crate::report::write(&self.results, &measurement.name, &value, &measurement.table)
    }

    fn own_scratch(&self) -> PathBuf {
        self.scratch.join(format!("strobe-perf-{}", std::process::id()))
    }
}

/// Describes this machine: cores, processor, memory, kernel and load.
#[must_use]
pub fn machine() -> Value {
    let text = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let cpuinfo = text("/proc/cpuinfo");
    let model = cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let memory = text("/proc/meminfo");
    let kib: Option<u64> = memory.split_whitespace().nth(1).and_then(|kib| kib.parse().ok());

    json!({
        "cores": std::thread::available_parallelism().map_or(0, usize::from),
        "processor": model.map(|(_, name)| name),
        "memory_mib": kib.map(|kib| kib / 1024),
        "kernel": text("/proc/sys/kernel/osrelease").trim(),
        "load_1m": text("/proc/loadavg").split(' ').next(),
    })
}

/// Returns the versions of Strobe and of the installed peers.
fn versions() -> Value {
    let mut versions = json!({ "strobe": env!("CARGO_PKG_VERSION") });
    for name in
        ["victoria-metrics", "prometheus", "prometheus-alertmanager", "prometheus-node-exporter"]
    {
        let printed = version_of(&Path::new("/usr/bin").join(name));
        versions[name] = json!(printed);
    }
    versions
}

/// Returns the first line that a program prints for `--version`.
#[must_use]
pub fn version_of(program: &Path) -> Option<String> {
    let output = std::process::Command::new(program).arg("--version").output().ok()?;
    let printed = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&printed).into_owned();
    text.lines().map(str::trim).find(|line| !line.is_empty()).map(str::to_owned)
}

/// A row of two cells.
pub(crate) fn row(what: &str, found: impl Into<String>) -> Vec<String> {
    vec![what.into(), found.into()]
}

/// Formats a number with this many decimals, or a dash for none.
pub(crate) fn format_number(value: Option<f64>, digits: usize) -> String {
    value.map_or_else(|| "–".into(), |value| format!("{value:.digits$}"))
}
