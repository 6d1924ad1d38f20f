//! Finds the five processes and five cgroups that use most CPU when a burst begins.
//!
//! A short-lived thread takes two snapshots, half a second apart. Nobody waits for it, and only one runs at
//! a time.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError, channel};
use std::time::Duration;
use strobe_wire::shared_sort::SharedSort;

/// The directories to read, and a monotonic clock in ns.
#[derive(Clone, Debug)]
pub(super) struct TopSources {
    pub(super) procfs: PathBuf,
    pub(super) cgroups: PathBuf,
    pub(super) clock: fn() -> u64,
}

/// The CPU usage of one process or cgroup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct CpuConsumer {
    pub(super) metric: &'static str,
    pub(super) labels: Vec<(&'static str, String)>,
    /// CPUs, in ten thousandths.
    pub(super) ratio_e4: u64,
}

#[derive(Debug)]
pub(super) struct TopConsumers {
    sources: TopSources,
    answer: Option<Receiver<Vec<CpuConsumer>>>,
}

/// The CPU time of every process and cgroup at one moment, in µs.
struct CpuTimeSnapshot {
    at_ns: u64,
    processes: HashMap<(u64, String), u64>,
    cgroups: HashMap<String, u64>,
}

/// A process's name, and its user and system time together.
#[derive(PartialEq, Eq, Debug)]
struct ProcessCpuTime {
    comm: String,
    ticks: u64,
}

impl TopConsumers {
    pub(super) fn new(sources: TopSources) -> Self {
        Self { sources, answer: None }
    }

    /// Starts a measurement, unless one is running.
    pub(super) fn start(&mut self) {
        if self.answer.is_some() {
            return;
        }
        let (sender, take) = channel();
        let sources = self.sources.clone();
        let body = move || measure(&sources, &sender);
        let started = std::thread::Builder::new().name("strobe-top".to_owned()).spawn(body);
        // If no thread can be started, the burst is sent without its top consumers.
        self.answer = started.is_ok().then_some(take);
    }

    /// Takes the result, or returns `None` while the thread runs. It is empty if no thread could be
    /// started.
    pub(super) fn poll(&mut self) -> Option<Vec<CpuConsumer>> {
        let Some(answer) = &self.answer else { return Some(Vec::new()) };
        match answer.try_recv() {
            Err(TryRecvError::Empty) => None,
            found => {
                self.answer = None;
                Some(found.unwrap_or_default())
            }
        }
    }
}

fn measure(sources: &TopSources, sender: &Sender<Vec<CpuConsumer>>) {
    let before = CpuTimeSnapshot::new(sources);
    // This is a sleep: nothing is sent on the channel, and its sender stays alive.
    let (_keep, pause) = channel::<()>();
    if pause.recv_timeout(PAUSE) == Err(RecvTimeoutError::Disconnected) {
        return;
    }
    let now = CpuTimeSnapshot::new(sources);
    // The receiver may be gone by now.
    let _ = sender.send(now.since(&before));
}

impl CpuTimeSnapshot {
    fn new(sources: &TopSources) -> Self {
        let mut snapshot =
            Self { at_ns: (sources.clock)(), processes: HashMap::new(), cgroups: HashMap::new() };

        let names = std::fs::read_dir(&sources.procfs).into_iter().flatten().flatten();
        for entry in names.take(NAMES_MAX) {
            let name = entry.file_name();
            let Some(pid) = name.to_str().and_then(|name| name.parse::<u64>().ok()) else {
                continue;
            };
            let Ok(stat) = std::fs::read(entry.path().join("stat")) else { continue };
            if let Some(ProcessCpuTime { comm, ticks }) = parse_stat(&stat) {
                snapshot.processes.insert((pid, comm), ticks.saturating_mul(US_A_TICK));
            }
        }

        snapshot.add_cgroups(&sources.cgroups, "", 0);
        snapshot
    }

    fn add_cgroups(&mut self, dir: &Path, name: &str, depth: usize) {
        let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
        for entry in entries {
            let child = format!("{name}/{}", entry.file_name().to_string_lossy());
            let is_dir = entry.file_type().is_ok_and(|kind| kind.is_dir());
            if !is_dir || NAMES_MAX <= self.cgroups.len() || DEPTH_MAX <= depth {
                continue;
            }

            // A cgroup's usage includes that of its children, so a parent ranks with its busy child.
            let stat = std::fs::read_to_string(entry.path().join("cpu.stat"));
            let used = stat.ok().and_then(|stat| {
                let line = stat.lines().find_map(|line| line.strip_prefix("usage_usec "));
                line?.trim().parse().ok()
            });
            if let Some(used) = used {
                self.cgroups.insert(child.clone(), used);
            }
            self.add_cgroups(&entry.path(), &child, depth + 1);
        }
    }

    /// Returns the busiest processes and cgroups since the snapshot `before`.
    fn since(&self, before: &Self) -> Vec<CpuConsumer> {
        let passed_us = (self.at_ns.saturating_sub(before.at_ns) / 1000).max(1);
        let ratio = |used_us: u64| used_us.saturating_mul(10_000) / passed_us;

        // What is missing from the first snapshot counts as having used nothing.
        let processes = self.processes.iter().map(|(name, used)| {
            let used = used.saturating_sub(*before.processes.get(name).unwrap_or(used));
            let labels = vec![("pid", name.0.to_string()), ("comm", name.1.clone())];
            CpuConsumer { metric: PROCESS, labels, ratio_e4: ratio(used) }
        });
        let cgroups = self.cgroups.iter().map(|(name, used)| {
            let used = used.saturating_sub(*before.cgroups.get(name).unwrap_or(used));
            let labels = vec![("cgroup", name.clone())];
            CpuConsumer { metric: CGROUP, labels, ratio_e4: ratio(used) }
        });

        let mut found = busiest(processes.collect());
        found.extend(busiest(cgroups.collect()));
        found
    }
}

fn busiest(mut all: Vec<CpuConsumer>) -> Vec<CpuConsumer> {
    all.retain(|one| 0 < one.ratio_e4);

    // The labels break ties, so that the result does not depend on the order of a hash map.
    all.shared_sort_by(|a, b| b.ratio_e4.cmp(&a.ratio_e4).then_with(|| a.labels.cmp(&b.labels)));
    all.truncate(TOP);
    all
}

/// Parses `pid (comm) state …`.
fn parse_stat(stat: &[u8]) -> Option<ProcessCpuTime> {
    // The name may itself contain parentheses.
    let open = stat.iter().position(|byte| *byte == b'(')?;
    let close = stat.iter().rposition(|byte| *byte == b')')?;
    let comm = String::from_utf8_lossy(stat.get(open + 1..close)?).into_owned();
    let rest = str::from_utf8(stat.get(close + 1..)?).ok()?;

    // utime and stime are fields 14 and 15 of proc_pid_stat(5).
    let mut fields = rest.split_ascii_whitespace().skip(11).map(str::parse::<u64>);
    let (user, system) = (fields.next()?.ok()?, fields.next()?.ok()?);
    Some(ProcessCpuTime { comm, ticks: user.saturating_add(system) })
}

const TOP: usize = 5;
const PAUSE: Duration = Duration::from_millis(500);
const PROCESS: &str = "strobe_burst_process_cpu_ratio";
const CGROUP: &str = "strobe_burst_cgroup_cpu_ratio";
/// USER_HZ is 100.
const US_A_TICK: u64 = 10_000;
const NAMES_MAX: usize = 32_768;
const DEPTH_MAX: usize = 6;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_may_call_itself_anything() {
        let stat = b"7 (a) b (c) R 1 1 1 0 -1 4194560 100 0 0 0 30 12 0 0 20 0 1 0 5 0 0";
        assert_eq!(
            parse_stat(stat),
            Some(ProcessCpuTime { comm: "a) b (c".to_owned(), ticks: 42 })
        );
        assert_eq!(
            (parse_stat(b""), parse_stat(b"7 (x R 1"), parse_stat(b")(")),
            (None, None, None)
        );
    }

    #[test]
    fn the_busiest_five_since_the_look_before() {
        let snapshot = |at_us: u64, used: &[u64]| CpuTimeSnapshot {
            at_ns: at_us * 1000,
            processes: used.iter().zip(1..).map(|(us, pid)| ((pid, "x".to_owned()), *us)).collect(),
            cgroups: HashMap::from([("/a".to_owned(), used[0])]),
        };
        let before = snapshot(0, &[100, 100, 100, 100, 100, 100, 100]);
        // The sixth fell, which no process does: its number is another's now.
        let found = snapshot(1000, &[600, 110, 120, 130, 140, 50, 150, 9_999]).since(&before);
        let named: Vec<_> = found.iter().map(|one| (&*one.labels[0].1, one.ratio_e4)).collect();
        let wanted = [("1", 5000), ("7", 500), ("5", 400), ("4", 300), ("3", 200), ("/a", 5000)];
        assert_eq!(named, wanted);
    }
}
