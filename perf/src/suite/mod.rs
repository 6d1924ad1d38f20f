//! The measurements, one file each, and what they share: paths, and the form of a result.

pub mod access;
pub mod alerts;
pub mod busy;
pub mod bytes;
pub mod churn_queries;
pub mod cluster;
pub mod dashboards;
pub mod dense;
pub mod encryption;
pub mod live;
pub mod load;
pub mod logs;
pub mod patterns;
pub mod peers;
pub mod queries;
pub mod remote_write;
pub mod scrape;
pub mod summary;
pub mod week;

use crate::installed::found_peers;
use crate::report::MarkdownTable;
use crate::run;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::{fs, io};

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
    pub(crate) fn program(&self, name: &str) -> Result<PathBuf, String> {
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
        value["command"] = json!(portable_command(command));
        value["machine"] = machine();
        value["versions"] = versions(&self.programs);
        value["failed"] = json!(measurement.failed);
        crate::report::write(&self.results, &measurement.name, &value, &measurement.table)
    }

    fn own_scratch(&self) -> PathBuf {
        self.scratch.join(format!("strobe-perf-{}", std::process::id()))
    }
}

/// Describes this machine: cores, processor, memory, kernel and load.
pub(crate) fn machine() -> Value {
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

/// Returns the versions of Strobe and of the peers that were used.
fn versions(programs: &Path) -> Value {
    let mut versions = json!({ "strobe": env!("CARGO_PKG_VERSION") });

    // The measured programs may be of another build than this one.
    let printed = output_of(&programs.join("strobe"), "version").unwrap_or_default();
    for (name, value) in printed.lines().filter_map(|line| line.split_once(' ')) {
        if ["strobe", "commit"].contains(&name) {
            versions[name] = json!(value);
        }
    }
    for (name, program) in found_peers() {
        versions[name] = json!(version_of(&program).as_deref().map(version_number));
    }
    versions
}

/// Returns the first word that looks like a version, or else the whole line.
fn version_number(line: &str) -> &str {
    let mut numbers = line.split(|c: char| !c.is_ascii_digit() && c != '.');
    numbers.find(|word| word.matches('.').count() == 2).unwrap_or(line)
}

/// Returns a command line without the directories, which exist only on the machine that it ran on.
fn portable_command(command: &str) -> String {
    let mut words = command.split(' ');
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        match word.split_once('=') {
            None if DIRECTORY_FLAGS.contains(&word) => _ = words.next(),
            None => kept.extend(word.rsplit('/').find(|part| !part.is_empty())),
            Some((flag, _)) if DIRECTORY_FLAGS.contains(&flag) => {}
            Some(_) => kept.push(word),
        }
    }
    kept.join(" ")
}

/// Returns the first line that a program prints for `--version`.
pub(crate) fn version_of(program: &Path) -> Option<String> {
    let text = output_of(program, "--version")?;
    text.lines().map(str::trim).find(|line| !line.is_empty()).map(str::to_owned)
}

fn output_of(program: &Path, argument: &str) -> Option<String> {
    let output = std::process::Command::new(program).arg(argument).output().ok()?;
    Some(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// A row of two cells.
pub(crate) fn row(what: &str, found: impl Into<String>) -> Vec<String> {
    vec![what.into(), found.into()]
}

/// Formats a number with this many decimals, or a dash for none.
pub(crate) fn format_number(value: Option<f64>, digits: usize) -> String {
    value.map_or_else(|| "–".into(), |value| format!("{value:.digits$}"))
}

const DIRECTORY_FLAGS: [&str; 3] = ["--programs", "--results", "--scratch"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recorded_command_has_no_directory() {
        let command = "/a/strobe-perf --programs /b --results=/c logs /d/samples/ --repeat=12";
        assert_eq!(portable_command(command), "strobe-perf logs samples --repeat=12");
    }

    #[test]
    fn a_version_is_found_in_what_peers_print() {
        assert_eq!(version_number("prometheus, version 3.5.0+ds1 (branch: debian/sid)"), "3.5.0");
        assert_eq!(
            version_number("victoria-metrics-20260801-101500-tags-v1.150.0-0-gb7e"),
            "1.150.0"
        );
        assert_eq!(version_number("unknown"), "unknown");
    }
}
