//! The `kernel_latency` collector, which makes series of what `strobe-kernel` measures, if that is running.
//!
//! ```text
//! socket ─▶ report: the growth of each cgroup's counters ─▶ totals: by workload, pair and disk ─▶ metrics
//! ```
//!
//! The totals are the agent's own. They continue when cgroups end or `strobe-kernel` restarts.

mod metrics;
mod report;
mod totals;
mod workloads;

use super::common::{Collector, DiscoveredFiles, FileRoots, NumberedSource, SECOND_MS};
use metrics::{SeriesRule, SubjectKind};
use report::{LastCounters, ReportError};
use std::io::Read;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_wire::schema::Column;
use totals::LatencyTotals;

pub(super) const COLLECTOR: Collector = Collector::discovered("kernel_latency", discover)
    .every(5 * SECOND_MS)
    .numbered()
    .unscored()
    .large_build_only()
    .help("CPU waits with their culprits, and disk latency, while `strobe-kernel` runs");

/// The source. Its members are the subjects of its totals.
#[derive(Debug)]
struct KernelLatency {
    /// That of the host, and that of the agent's own container if it differs.
    sockets: Vec<PathBuf>,
    roots: FileRoots,
    state: ProbeState,
    last: LastCounters,
    totals: LatencyTotals,
    /// The series of each kind of subject. A host without `strobe-kernel` never needs them.
    rules: Vec<Vec<SeriesRule>>,
}

/// What the last reading found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ProbeState {
    Off,
    Unreadable,
    Detached,
    Attached,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_numbered(|| Some(Box::new(KernelLatency::new(roots))));
}

/// Returns why `strobe-kernel` cannot be read, if it has a socket.
#[cfg(not(feature = "small"))]
pub(crate) fn problem(roots: &FileRoots) -> Option<String> {
    let text = fetch(KernelLatency::new(roots).socket()?);
    let parsed = text.and_then(|text| LastCounters::default().subtract_from(&text).map(drop));
    parsed.err().map(|why| why.to_string())
}

impl NumberedSource for KernelLatency {
    fn has_any(&mut self, _now_ns: u64) -> bool {
        self.socket().is_some()
    }

    fn read(&mut self, _now_ns: u64) -> bool {
        let shown_before = self.shown_serials();
        let outcome = self.socket().map(fetch).map(|text| self.apply(&text?));
        if let Some(Err(why)) = outcome.as_ref().filter(|_| self.state != ProbeState::Unreadable) {
            log::warn!("cannot read from strobe-kernel: {why}");
        }
        self.state =
            outcome.map_or(ProbeState::Off, |state| state.unwrap_or(ProbeState::Unreadable));
        self.totals.set_gauges(
            SubjectKind::Connection,
            &[u64::from(self.state != ProbeState::Unreadable)],
        );

        if self.rules.is_empty() {
            self.rules = SubjectKind::ALL.map(SubjectKind::rules).into();
        }
        shown_before != self.shown_serials()
    }

    fn for_each_series(&self, visit: &mut dyn FnMut(u64, usize, usize)) {
        for (member, subject) in self.totals.subjects.iter().enumerate() {
            for index in 0..self.shown_rules(subject.kind).len() {
                visit(subject.serial << u8::BITS | index as u64, member, index);
            }
        }
    }

    fn column(&self, member: usize, index: usize) -> Option<Column> {
        let subject = self.totals.subjects.get(member)?;
        Some(self.shown_rules(subject.kind).get(index)?.column(&subject.labels))
    }

    fn value(&self, member: usize, index: usize) -> Option<u64> {
        let subject = self.totals.subjects.get(member)?;
        let rule = self.shown_rules(subject.kind).get(index)?;

        // A rate would miss whatever a counter had at its first sample.
        if rule.is_counter() && subject.readings <= 1 {
            Some(0)
        } else {
            rule.value(&subject.counters)
        }
    }

    /// They are counted in `strobe_kernel_overflows_total`.
    fn refused(&self) -> u64 {
        0
    }
}

impl KernelLatency {
    fn new(roots: &FileRoots) -> Self {
        let wall_us = u64::try_from(crate::clock::wall_ns() / 1000).unwrap_or(0);
        let mut sockets = Vec::from([&roots.rootfs, Path::new("/")].map(|root| root.join(SOCKET)));
        sockets.dedup();
        Self {
            sockets,
            roots: roots.clone(),
            state: ProbeState::Off,
            last: LastCounters::default(),
            totals: LatencyTotals::new(wall_us),
            rules: Vec::new(),
        }
    }

    /// One that the agent may not even look at is returned too, so that the cause is logged.
    fn socket(&self) -> Option<&Path> {
        let is_there = |path: &&Path| {
            path.try_exists().unwrap_or_else(|_| path.parent().is_some_and(Path::exists))
        };
        self.sockets.iter().map(PathBuf::as_path).find(is_there)
    }

    fn apply(&mut self, text: &str) -> Result<ProbeState, ReportError> {
        let report = self.last.subtract_from(text)?;
        self.totals.add(&report, &self.roots);
        Ok(if report.is_attached { ProbeState::Attached } else { ProbeState::Detached })
    }

    /// What is not being measured has a gap. A constant counter would say that nothing had waited.
    fn shown_rules(&self, kind: SubjectKind) -> &[SeriesRule] {
        let is_shown = match self.state {
            ProbeState::Off => false,
            ProbeState::Unreadable => kind == SubjectKind::Connection,
            ProbeState::Detached => {
                matches!(kind, SubjectKind::Connection | SubjectKind::Status | SubjectKind::Program)
            }
            ProbeState::Attached => true,
        };
        self.rules.get(kind as usize).filter(|_| is_shown).map_or(&[], Vec::as_slice)
    }

    fn shown_serials(&self) -> Vec<Option<u64>> {
        let subjects = self.totals.subjects.iter();
        subjects
            .map(|subject| self.shown_rules(subject.kind).first().map(|_| subject.serial))
            .collect()
    }
}

fn fetch(socket: &Path) -> Result<String, ReportError> {
    let stream = UnixStream::connect(socket).map_err(ReportError::Connect)?;
    stream.set_read_timeout(Some(READ_TIMEOUT)).map_err(ReportError::Read)?;
    let mut text = String::new();
    stream.take(REPORT_BYTES_MAX).read_to_string(&mut text).map_err(ReportError::Read)?;
    Ok(text)
}

/// For the fuzz target: the lines of reports, which a zero byte separates.
#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub(super) fn fuzz(bytes: &[u8]) {
    let nowhere = PathBuf::from("/dev/null");
    let mut source = KernelLatency::new(&FileRoots {
        sysfs: nowhere.clone(),
        rootfs: nowhere,
        ..FileRoots::default()
    });
    source.rules = SubjectKind::ALL.map(SubjectKind::rules).into();
    for lines in String::from_utf8_lossy(bytes).split('\0').take(8) {
        source.state = source
            .apply(&format!("strobe-kernel 1 1 2\n{lines}\nend\n"))
            .unwrap_or(ProbeState::Unreadable);
        let mut columns = std::collections::HashSet::new();
        source.for_each_series(&mut |_, member, index| {
            assert!(source.value(member, index).is_some());
            assert!(
                source
                    .column(member, index)
                    .is_some_and(|column| column.check().is_ok() && columns.insert(column))
            );
        });
    }
}

const SOCKET: &str = "run/strobe-kernel/socket";
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// More than 8,192 cgroups with the longest paths take.
const REPORT_BYTES_MAX: u64 = 16 << 20;

#[cfg(test)]
mod tests;
