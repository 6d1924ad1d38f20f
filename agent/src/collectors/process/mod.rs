//! The `process` collector, which reports by name the processes that use the most CPU, memory and disk
//! I/O, and all others together.
//!
//! ```text
//! /proc ─ listed each time ─▶ all processes ─ read in turn, within ROUND_NS ─▶ their usage
//! reported ─ read each time, files kept open below KEEP_NS ─▶ series by name
//! /proc/stat, /proc/vmstat ─▶ `other` = the host's usage − reported
//! ```
//!
//! A process is identified by its pid and start time, so a reused pid is another process. `other` derives
//! from the host's own counters (user and system time, pages in and out), so it includes what no reading
//! saw: processes that lived between two readings, and the last moments of each. Memory is the sum of
//! resident sizes, in which shared pages count once for each process.
//!
//! Five thousand reads of 6 µs every second would be 3 % of a core, so only a tenth of them are made;
//! counters lose nothing by being read seldom. taskstats(GET) is no cheaper than one `stat` (3.4 µs
//! against 3.0 if kept open, 5.9 if not) and has no disk I/O of whole processes.
//!
//! Processes beyond [`TASKS_MAX`] are not read.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE,
    RANK_MEASURES, RankCandidate, RankRule, RemainderCounter, SECOND_MS, StatefulSource,
    TopKSelector, column, growth, per_second, smooth_score,
};
use crate::kernel::descriptors::KeptFile;
use crate::kernel::directory::DirectoryListing;
use crate::kernel::process_files::{
    ProcessName, ProcessStat, open_process_file, page_bytes, read_own_io, read_stat,
};
use crate::kernel::text::{DecimalDigits, lines, next_number, number, words};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use strobe_wire::schema::{Column, ColumnKind};

pub(super) const COLLECTOR: Collector = Collector::discovered("process", discover)
    .fails_if_absent()
    .every(5 * SECOND_MS)
    .off_by_default()
    .expensive()
    .unscored()
    .large_build_only()
    .help("CPU, memory and I/O of the top processes");

/// All known processes, and which of them are reported by name.
#[derive(Debug)]
struct ProcessTable {
    procfs: PathBuf,
    page_bytes: u64,
    listing: DirectoryListing,
    pids: Vec<u64>,
    /// Sorted by pid.
    tasks: Vec<TrackedProcess>,
    /// The table before the last listing; the two swap places to keep their memory.
    previous: Vec<TrackedProcess>,
    /// The pid from which reading in turn continues.
    cursor: u64,
    selector: TopKSelector,
    reported: Vec<ReportedProcess>,
    remainders: [RemainderCounter; COUNTERS],
    other: ProcessValues,
    other_mask: u8,
    host_files: [Option<File>; 2],
    read_ns: Option<u64>,
    choose_ns: u64,
    text: Vec<u8>,
}

/// One process, as it was when it was last read.
#[derive(Clone, Copy, Debug)]
struct TrackedProcess {
    pid: u64,
    started: u64,
    name: ProcessName,
    usage: ProcessValues,
    scores: [u64; RANK_MEASURES],
    read_ns: Option<u64>,
}

/// A process that is reported by name.
#[derive(Debug)]
struct ReportedProcess {
    pid: u64,
    started: u64,
    name: ProcessName,
    /// A bit for each of `values` that has a column.
    mask: u8,
    values: ProcessValues,
    stat: Option<KeptFile>,
    /// Counters at the last reading.
    last: [Option<u64>; COUNTERS],
}

/// Ticks, bytes read, bytes written, and resident bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct ProcessValues([Option<u64>; COUNTERS + 1]);

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_stateful(|| Box::new(ProcessTable::new(&roots.procfs, page_bytes())), columns);
}

impl StatefulSource for ProcessTable {
    /// Lists all processes, reads the reported and some of the others, and chooses again when that is
    /// due.
    fn read(&mut self, now_ns: u64) {
        let passed_ns = self.read_ns.replace(now_ns).map(|before| now_ns.saturating_sub(before));
        self.list();

        // The first choice needs all processes, so the first reading makes a whole round.
        if passed_ns.is_none() {
            self.read_some(now_ns, ROUND_NS);
        }

        // Choosing comes before reading, so that every value read for a reported process is also
        // reported.
        let is_new_choice = self.choose_ns <= now_ns.saturating_add(SLACK_NS);
        if is_new_choice {
            self.choose_ns = now_ns.saturating_add(CHOOSE_NS);
            self.choose();
        }

        // The host is read first, so a process can only be ahead of it, which `other` carries as a debt.
        let totals = self.totals();
        let keeps_files_open = passed_ns.is_some_and(|passed| passed < KEEP_NS);
        self.read_reported(now_ns, keeps_files_open, is_new_choice);
        self.read_some(now_ns, passed_ns.unwrap_or(0));

        for ((other, total), value) in self.remainders.iter_mut().zip(totals).zip(&mut self.other.0)
        {
            *value = other.update(total);
        }

        // Memory has no total of the host that matches, so the last known sizes of all processes are
        // summed.
        let all = self.tasks.iter().filter_map(|task| task.usage.memory());
        let reported = self.reported.iter().filter_map(|reported| reported.values.memory());
        let rest =
            all.fold(0, u64::saturating_add).saturating_sub(reported.fold(0, u64::saturating_add));
        self.other.set_memory(Some(rest));
        if is_new_choice {
            self.other_mask |= self.other.mask();
        }
    }

    fn put(&mut self, out: &mut ColumnValues) {
        let count = u64::try_from(self.tasks.len()).ok();
        out.put(SHAPE_TOTALS, b"", &[count], CounterRepair::None);
        put_masked(SHAPE_OTHER, &[self.other_mask], &self.other, out);

        for reported in &self.reported {
            // The key is the mask, the pid, a space and the name: all that the columns depend on.
            let mut key = [0; 1 + 20 + 1 + 16];
            let digits = DecimalDigits::new(reported.pid);
            let parts = [&[reported.mask][..], digits.bytes(), b" ", reported.name.bytes()];
            let mut length = 0;
            for (place, byte) in key.iter_mut().zip(parts.into_iter().flatten()) {
                *place = *byte;
                length += 1;
            }
            put_masked(SHAPE_PROCESS, key.get(..length).unwrap_or(&[]), &reported.values, out);
        }
    }
}

impl ProcessTable {
    fn new(procfs: &Path, page_bytes: u64) -> Self {
        Self {
            procfs: procfs.to_owned(),
            page_bytes,
            listing: DirectoryListing::new(procfs),
            pids: Vec::new(),
            tasks: Vec::new(),
            previous: Vec::new(),
            cursor: 0,
            selector: TopKSelector::new(RULES),
            reported: Vec::new(),
            remainders: [RemainderCounter::default(); COUNTERS],
            other: ProcessValues::default(),
            other_mask: 0,
            host_files: [None, None],
            read_ns: None,
            choose_ns: 0,
            text: vec![0; TEXT_BYTES],
        }
    }

    /// Adds new processes to the table and drops those that have ended.
    fn list(&mut self) {
        let pids = &mut self.pids;
        pids.clear();
        self.listing.for_each_name(|name| {
            pids.extend(number(name).filter(|_| pids.len() < TASKS_MAX));
        });

        // procfs lists pids in order; a copy of it on another file system does not.
        if !self.pids.is_sorted() {
            self.pids.sort_unstable();
        }

        // Both lists are sorted, so one pass carries the known processes over.
        std::mem::swap(&mut self.tasks, &mut self.previous);
        self.tasks.clear();
        let mut previous = self.previous.iter().peekable();
        for pid in &self.pids {
            while previous.next_if(|task| task.pid < *pid).is_some() {}
            let known = previous.next_if(|task| task.pid == *pid).copied();
            self.tasks.push(known.unwrap_or_else(|| TrackedProcess::new(*pid)));
        }
    }

    /// Reads as many processes as it takes to reach all within [`ROUND_NS`].
    fn read_some(&mut self, now_ns: u64, passed_ns: u64) {
        let all = self.tasks.len();
        let share = u128::try_from(all).unwrap_or(0) * u128::from(passed_ns.min(ROUND_NS));
        let share = usize::try_from(share.div_ceil(u128::from(ROUND_NS))).unwrap_or(all);

        // The cursor is a pid and not an index, because the table shifts between readings.
        let mut at = self.tasks.partition_point(|task| task.pid < self.cursor);
        for _ in 0..share.min(all) {
            if all <= at {
                at = 0;
            }
            let (Some(base), Some(task)) = (self.listing.dir(), self.tasks.get_mut(at)) else {
                return;
            };
            task.read(base, &mut self.text, now_ns, self.page_bytes);
            self.cursor = task.pid + 1;
            at += 1;
        }
    }

    fn read_reported(&mut self, now_ns: u64, keeps_files_open: bool, is_new_choice: bool) {
        let Some(base) = self.listing.dir() else { return };
        for reported in &mut self.reported {
            let name = reported.read(base, &mut self.text, keeps_files_open, self.page_bytes);

            // A value that appears later waits for the next choice, when the columns change anyway.
            if is_new_choice {
                reported.mask |= reported.values.mask();
            }

            // Only growth that shows in a named series is subtracted from `other`.
            let counters =
                self.remainders.iter_mut().zip(&mut reported.last).zip(reported.values.0);
            for (place, ((other, last), value)) in counters.enumerate() {
                let Some(now) = value.filter(|_| reported.mask & 1 << place != 0) else { continue };
                if let Some(before) = last.replace(now) {
                    other.add_reported(growth(before, now));
                }
            }

            // The ranking gets these values too, which saves reading the process again in its turn.
            let place = self.tasks.binary_search_by_key(&reported.pid, |task| task.pid);
            let task = place.ok().and_then(|place| self.tasks.get_mut(place));
            if let Some(task) = task.filter(|task| task.started == reported.started) {
                task.name = name.unwrap_or(task.name);
                task.update(reported.values, now_ns);
            }
        }
    }

    /// Reads the host's own total of each counter.
    fn totals(&mut self) -> [Option<u64>; COUNTERS] {
        let [stat, vmstat] = &mut self.host_files;
        let cpu = host_file(stat, &self.procfs, "stat", &mut self.text).and_then(|text| {
            let mut words = words(lines(text).next()?.strip_prefix(b"cpu ")?);
            let mut field = || next_number(&mut words);

            // User, nice and system time are what processes are charged with.
            field()?.checked_add(field()?)?.checked_add(field()?)
        });

        // Despite their names, `pgpgin` and `pgpgout` count KiB.
        let text = host_file(vmstat, &self.procfs, "vmstat", &mut self.text);
        let pages = |name: &[u8]| {
            let value = lines(text?).find_map(|line| line.strip_prefix(name))?;
            number(value)?.checked_mul(KIB)
        };
        [cpu, pages(b"pgpgin "), pages(b"pgpgout ")]
    }

    fn choose(&mut self) {
        let reported = &self.reported;

        // A process that has not had its turn yet has no name and no scores.
        let candidates = self.tasks.iter().filter(|task| task.read_ns.is_some());
        let candidates = candidates.map(|task| RankCandidate {
            key: key(task.pid, task.started),
            scores: task.scores,
            reported: reported
                .iter()
                .any(|reported| (reported.pid, reported.started) == (task.pid, task.started)),
        });
        let chosen = self.selector.choose(candidates);
        let is_chosen = |pid: u64, started: u64| chosen.contains(&key(pid, started));

        // A series is a pid and a name. A process that renames itself starts another series, and a new
        // process with the same pid and name continues the old one.
        let tasks = &self.tasks;
        self.reported.retain_mut(|reported| {
            let place = tasks.binary_search_by_key(&reported.pid, |task| task.pid).ok();
            let task = place.and_then(|place| tasks.get(place)).filter(|t| t.name == reported.name);
            reported.started = task.map_or(reported.started, |task| task.started);
            task.is_some() && is_chosen(reported.pid, reported.started)
        });

        for task in self.tasks.iter().filter(|task| is_chosen(task.pid, task.started)) {
            if !self.reported.iter().any(|reported| reported.pid == task.pid) {
                self.reported.push(ReportedProcess::new(task));
            }
        }
    }
}

impl TrackedProcess {
    fn new(pid: u64) -> Self {
        let (started, name, usage) = (0, ProcessName::default(), ProcessValues::default());
        Self { pid, started, name, usage, scores: [0; RANK_MEASURES], read_ns: None }
    }

    fn read(&mut self, base: &File, text: &mut [u8], now_ns: u64, page_bytes: u64) {
        // A reported process has already been read in this reading.
        if self.read_ns == Some(now_ns) {
            return;
        }
        let Some(stat) =
            open_process_file(base, self.pid, b"stat").and_then(|file| read_stat(&file, text))
        else {
            return;
        };

        // Another start time means that the pid was reused, and its history is void.
        if stat.started != self.started {
            *self = Self { started: stat.started, ..Self::new(self.pid) };
        }

        self.name = stat.name;
        let mut values = ProcessValues::new(&stat, page_bytes);
        let [ticks, read, written, _] = self.usage.0;
        if self.read_ns.is_some() && ticks == Some(stat.ticks) {
            // A process that did not run did no I/O, which saves opening the second file.
            values.set_io(read.zip(written).map(|(read, written)| [read, written]));
        } else {
            values.set_io(read_own_io(base, self.pid, &stat, text));
            values.keep_io_rising(self.usage.0);
        }
        self.update(values, now_ns);
    }

    /// Takes new values and updates the scores by which it is ranked.
    fn update(&mut self, values: ProcessValues, now_ns: u64) {
        let [ticks, read, written, memory] = values.0;

        // Without CPU time the process could not be read, and keeps its scores.
        if ticks.is_none() {
            return;
        }
        let before = self.read_ns.replace(now_ns);

        // A new process's usage so far is spread over the time since it started.
        let since_ns = before.unwrap_or_else(|| self.started.saturating_mul(TICK_NS));
        let passed_ns = now_ns.saturating_sub(since_ns);
        let [ticks_before, read_before, written_before, _] = self.usage.0;
        let grown = |before: Option<u64>, now: Option<u64>| {
            growth(before.unwrap_or(0), now.or(before).unwrap_or(0))
        };
        let cpu = grown(ticks_before, ticks).saturating_mul(TICK_NS);
        let io = grown(read_before, read).saturating_add(grown(written_before, written));

        // Memory is ranked by its current size, CPU and I/O by their smoothed rates.
        let [cpu_score, memory_score, io_score] = &mut self.scores;
        smooth_score(cpu_score, per_second(cpu, passed_ns), passed_ns);
        *memory_score = memory.unwrap_or(0);
        smooth_score(io_score, per_second(io, passed_ns), passed_ns);
        self.usage = values;
    }
}

impl ReportedProcess {
    fn new(task: &TrackedProcess) -> Self {
        let TrackedProcess { pid, started, name, .. } = *task;
        let (mask, values, last) = (0, ProcessValues::default(), [None; COUNTERS]);
        Self { pid, started, name, mask, values, stat: None, last }
    }

    /// Reads `stat` and `io`, and returns the process's current name. A file that is kept open stays bound to its
    /// process, even if the pid is reused.
    fn read(
        &mut self,
        base: &File,
        text: &mut [u8],
        keeps_files_open: bool,
        page_bytes: u64,
    ) -> Option<ProcessName> {
        let before = std::mem::take(&mut self.values);
        let file = self
            .stat
            .take()
            .map(KeptFile::into_file)
            .or_else(|| open_process_file(base, self.pid, b"stat"))?;

        // A file that was just opened may belong to a new process with the same pid.
        let stat = read_stat(&file, text).filter(|stat| stat.started == self.started)?;

        self.stat = Some(file).filter(|_| keeps_files_open).and_then(KeptFile::new);
        self.values = ProcessValues::new(&stat, page_bytes);

        self.values.set_io(read_own_io(base, self.pid, &stat, text));
        self.values.keep_io_rising(before.0);
        Some(stat.name)
    }
}

impl ProcessValues {
    fn new(stat: &ProcessStat, page_bytes: u64) -> Self {
        Self([Some(stat.ticks), None, None, stat.pages.checked_mul(page_bytes)])
    }

    fn set_io(&mut self, io: Option<[u64; 2]>) {
        let [_, read, written, _] = &mut self.0;
        (*read, *written) = (io.map(|[read, _]| read), io.map(|[_, written]| written));
    }

    /// A counter that fell would look like a restart.
    fn keep_io_rising(&mut self, [_, read_before, written_before, _]: [Option<u64>; COUNTERS + 1]) {
        let [_, read, written, _] = &mut self.0;
        *read = read.and((*read).max(read_before));
        *written = written.and((*written).max(written_before));
    }

    fn memory(&self) -> Option<u64> {
        let [_, _, _, memory] = self.0;
        memory
    }

    fn set_memory(&mut self, bytes: Option<u64>) {
        let [_, _, _, memory] = &mut self.0;
        *memory = bytes;
    }

    /// Returns a bit for each value that is present.
    fn mask(&self) -> u8 {
        let values = self.0.iter().enumerate();
        values.fold(0, |mask, (place, value)| mask | u8::from(value.is_some()) << place)
    }
}

/// Reads the start of a host-wide file, which is kept open in `kept`.
fn host_file<'t>(
    kept: &mut Option<File>,
    procfs: &Path,
    name: &str,
    text: &'t mut [u8],
) -> Option<&'t [u8]> {
    if kept.is_none() {
        *kept = File::open(procfs.join(name)).ok();
    }

    // After an error the file is opened again next time.
    let length = kept.as_ref()?.read_at(text, 0);
    if length.is_err() {
        *kept = None;
    }
    text.get(..length.ok()?)
}

/// Puts those of `values` that the mask in the key's first byte selects.
fn put_masked(shape: u8, key: &[u8], values: &ProcessValues, out: &mut ColumnValues) {
    let mask = key.first().copied().unwrap_or(0);
    let mut reported = [None; COUNTERS + 1];
    let named = values.0.iter().enumerate().filter(|(place, _)| mask & 1 << place != 0);
    let count = named.zip(&mut reported).map(|((_, value), place)| *place = *value).count();
    if 0 < count {
        out.put(shape, key, reported.get(..count).unwrap_or(&[]), CounterRepair::None);
    }
}

/// For the fuzz target: `stat`, `io`, and what the name of a process becomes.
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(super) fn fuzz(text: &[u8]) {
    let _ = crate::kernel::process_files::parse_io(text);
    let Some(stat) = ProcessStat::parse(text) else { return };
    assert!(stat.name.bytes().len() <= 16);
    for shape in 0..4 {
        let columns = columns(shape, stat.name.bytes());
        let schema = strobe_wire::schema::Schema { section: "x".to_owned(), columns };
        assert!(schema.columns.is_empty() || schema.check().is_ok(), "{shape}");
    }
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    if shape == SHAPE_TOTALS {
        return vec![column("strobe_processes", &[], GAUGE)];
    }

    let (mask, key) = key.split_first().unwrap_or((&0, &[]));
    let text = String::from_utf8_lossy(key);

    // The key of `other` has neither pid nor name.
    let (pid, name) = text.split_once(' ').unwrap_or(("", "other"));
    let labels = [("pid", pid), ("comm", name)];
    let reported = METRICS.iter().enumerate().filter(|(place, _)| mask & 1 << place != 0);
    reported.map(|(_, (name, kind))| column(name, &labels, *kind)).collect()
}

fn key(pid: u64, started: u64) -> u64 {
    started.wrapping_shl(PID_BITS).wrapping_add(pid)
}

const SHAPE_TOTALS: u8 = 0;
const SHAPE_OTHER: u8 = 1;
const SHAPE_PROCESS: u8 = 2;
const COUNTERS: usize = 3;
const METRICS: [(&str, ColumnKind); COUNTERS + 1] = [
    ("strobe_process_cpu_seconds_total", ColumnKind::Counter { scale: 2 }),
    ("strobe_process_read_bytes_total", COUNTER),
    ("strobe_process_written_bytes_total", COUNTER),
    ("strobe_process_resident_bytes", GAUGE),
];
/// For CPU in ns a second, memory in bytes, and disk I/O in bytes a second.
const RULES: [RankRule; RANK_MEASURES] = [
    RankRule { top: 10, least: 1_000_000 },
    RankRule { top: 10, least: 1 << 20 },
    RankRule { top: 5, least: 4096 },
];
/// Every process is read within this time.
const ROUND_NS: u64 = 10_000_000_000;
/// The time between two choices of the reported processes.
const CHOOSE_NS: u64 = 10_000_000_000;
/// A reading this much early still counts as on time.
const SLACK_NS: u64 = 50_000_000;
/// Files that are read again within this are kept open.
const KEEP_NS: u64 = 5_000_000_000;
/// USER_HZ is 100.
const TICK_NS: u64 = 10_000_000;
/// `PID_MAX_LIMIT` of 64 bits is 2^22.
const PID_BITS: u32 = 22;
const KIB: u64 = 1024;
const TASKS_MAX: usize = 65_536;
/// The first page of vmstat has what is wanted, and /proc/stat its first line.
const TEXT_BYTES: usize = 4096;

#[cfg(test)]
mod tests;
