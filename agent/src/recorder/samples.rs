//! Reads the recorder's subset of /proc a hundred times a second, with one `pread` per file.
//!
//! CPUs, disks and links are read every time. Memory, softnet and the three pressure files take turns, at
//! most one per [`TURN_NS`]: a memory gauge hardly moves in 100 ms, totals lose nothing, and each of these
//! reads costs 3 to 15 µs with cold caches.
//!
//! CPU time is summed here from the per-CPU lines. A CPU that appears, disappears or steps back counts from
//! its next line on, so the sums never fall or jump. The [`DEVICES_MAX`] disks, and links, that have moved
//! most bytes get columns. One that is gone has no values, and a changed set is selected anew at most every
//! [`LEARN_NS`].
#![deny(clippy::indexing_slicing)]

use crate::collectors::diskstats::{self, is_ignored};
use crate::collectors::{COUNTER, GAUGE, column};
use crate::kernel::open_file::{FileShape, OpenFile, ReadBuffer};
use crate::kernel::text::{lines, next_number, number, words};
use std::path::Path;
use strobe_wire::schema::{Column, ColumnKind};
use strobe_wire::shared_sort::SharedSort;

/// The recorder's open files and their latest values.
#[derive(Debug)]
pub(super) struct HotSampler {
    stat: OpenFile,
    meminfo: OpenFile,
    pressure: [OpenFile; 3],
    softnet: OpenFile,
    disks: DeviceCounters,
    links: DeviceCounters,
    buffer: ReadBuffer,
    cpus: Vec<CpuTicks>,
    /// Ticks by mode since the start.
    sums: [u64; MODES.len()],
    reading: u64,
    /// Which of the files that take turns is next. `turn_ns` is when the last one was read.
    turn: u8,
    turn_ns: u64,
    values: Vec<Option<u64>>,
    learned: bool,
    /// A sum of all counters that advance only when the host is active.
    activity: u64,
    is_quiet: bool,
}

/// A CPU's ticks by mode, with the number of the reading that they come from.
#[derive(Clone, Copy, Debug, Default)]
struct CpuTicks {
    ticks: [u64; MODES.len()],
    reading: u64,
}

/// The parsed line of one disk or link.
struct DeviceLine<'a> {
    name: &'a [u8],
    fields: [Option<u64>; FIELDS],
}

#[derive(Debug)]
struct DeviceCounters {
    file: OpenFile,
    names: Vec<Box<[u8]>>,
    values: Vec<[Option<u64>; FIELDS]>,
    /// How many devices the file listed at the last selection.
    listed: usize,
    learn_ns: u64,
    parse: fn(&[u8]) -> Option<DeviceLine<'_>>,
}

impl HotSampler {
    pub(super) fn new(procfs: &Path, sysfs: &Path) -> Self {
        let kept = |name: &str, shape| OpenFile::new(procfs.join(name), shape);
        let devices = |file, parse| DeviceCounters {
            file,
            names: Vec::new(),
            values: Vec::new(),
            listed: 0,
            learn_ns: 0,
            parse,
        };
        let disks = diskstats::open(procfs, sysfs, LIST_READS);

        Self {
            stat: kept("stat", FileShape::Whole),
            meminfo: kept("meminfo", FileShape::Whole),
            pressure: RESOURCES.map(|name| kept(&format!("pressure/{name}"), FileShape::Whole)),
            softnet: kept("net/softnet_stat", FileShape::Records(LINE_BYTES_MAX)),
            disks: devices(disks, parse_disk),
            links: devices(kept("net/dev", FileShape::Records(LINE_BYTES_MAX)), parse_link),
            buffer: ReadBuffer::new(),
            cpus: Vec::new(),
            sums: [0; MODES.len()],
            // An unseen CPU has reading 0, which must not look like the predecessor of the first real one.
            reading: 1,
            turn: 0,
            turn_ns: 0,
            values: vec![None; DISKS],
            learned: false,
            activity: 0,
            is_quiet: false,
        }
    }

    /// Takes a sample. Returns whether the set of columns has changed.
    pub(super) fn read(&mut self, now_ns: u64) -> bool {
        self.reading += 1;
        self.clear_values(0..MEMORY_AT);
        self.read_stat();

        // Turns go by time and not by count, so that these values stay as fresh as possible at a slow rate.
        if self.turn_ns.saturating_add(TURN_NS) <= now_ns {
            self.turn_ns = now_ns;
            match self.turn {
                0 => self.read_memory(),
                1 => self.read_softnet(),
                resource => self.read_pressure(usize::from(resource - 2)),
            }
            self.turn = (self.turn + 1) % 5;
        }

        let first = !std::mem::replace(&mut self.learned, true);
        let disks = self.disks.read(&mut self.buffer, now_ns);
        let links = self.links.read(&mut self.buffer, now_ns);

        // The devices' values follow the fixed ones, and their number can change.
        self.values.truncate(DISKS);
        let fields = self.disks.values.iter().chain(&self.links.values);
        self.values.extend(fields.flatten());

        self.update_quiet();
        disks | links | first
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.is_quiet
    }

    fn update_quiet(&mut self) {
        let busy = self.sums.iter().take(IDLE);
        let bytes = (self.disks.values.iter().chain(&self.links.values))
            .flat_map(|fields| fields.iter().skip(BYTES_IN).take(2).flatten());
        let moved = busy.chain(bytes).fold(0_u64, |sum, value| sum.wrapping_add(*value));
        let before = std::mem::replace(&mut self.activity, moved);
        let at = |at: usize| self.values.get(at).copied().flatten();
        // One of the running tasks is the recorder itself.
        let waits = at(RUNNING).is_some_and(|running| 1 < running) || at(BLOCKED) != Some(0);
        self.is_quiet = moved == before && !waits;
    }

    pub(super) fn values(&self) -> &[Option<u64>] {
        &self.values
    }

    pub(super) fn disks(&self) -> impl Iterator<Item = (String, usize)> {
        let names = self.disks.names.iter().enumerate();
        names.map(|(index, name)| (text(name), DISKS + index * FIELDS))
    }

    pub(super) fn links(&self) -> impl Iterator<Item = (String, usize)> {
        let first = DISKS + self.disks.names.len() * FIELDS;
        let names = self.links.names.iter().enumerate();
        names.map(move |(index, name)| (text(name), first + index * FIELDS))
    }

    /// Returns the columns, in the order of the values.
    pub(super) fn columns(&self) -> Vec<Column> {
        // The scales follow the kernel's units: CPU time in 10 ms, pressure in µs and disk time in ms.
        let mut columns: Vec<Column> = MODES
            .iter()
            .map(|mode| {
                let kind = ColumnKind::Counter { scale: 2 };
                column("strobe_burst_cpu_seconds_total", &[("mode", mode)], kind)
            })
            .collect();
        columns.extend(STAT.map(|(_, name, kind)| column(name, &[], kind)));
        let memory = |(_, of): (_, &str)| column("strobe_burst_memory_bytes", &[("of", of)], GAUGE);
        columns.extend(MEMORY.map(memory));
        columns.extend(PRESSURE.map(|(resource, _, share)| {
            let labels = [("resource", resource), ("share", share)];
            column("strobe_burst_pressure_seconds_total", &labels, ColumnKind::Counter { scale: 6 })
        }));
        columns.extend(SOFTNET.map(|name| column(name, &[], COUNTER)));

        let milliseconds = ColumnKind::Counter { scale: 3 };
        let kinds = |name: &str| if name.contains("seconds") { milliseconds } else { COUNTER };
        for (fields, (device, _)) in
            (self.disks().map(|disk| (DISK, disk))).chain(self.links().map(|link| (LINK, link)))
        {
            columns.extend(fields.map(|name| column(name, &[("device", &device)], kinds(name))));
        }
        columns
    }

    fn read_stat(&mut self) {
        let Some(bytes) = self.stat.read(&mut self.buffer) else { return };
        let Some((sums, rest)) = self.values.split_at_mut_checked(MODES.len()) else { return };
        for line in lines(bytes) {
            let mut words = words(line);
            let Some(name) = words.next() else { continue };
            if let Some(cpu) = name.strip_prefix(b"cpu") {
                // The line with the total has no number, and is skipped.
                let cpu = number(cpu).and_then(|cpu| usize::try_from(cpu).ok());
                let Some(cpu) = cpu.filter(|cpu| *cpu < CPUS_MAX) else { continue };
                // user nice system idle iowait irq softirq steal
                let mut ticks = || next_number(&mut words).unwrap_or(0);
                let [user, nice, system, idle] = [ticks(), ticks(), ticks(), ticks()];
                let [iowait, irq, softirq, steal] = [ticks(), ticks(), ticks(), ticks()];
                let now = [user + nice, system, iowait, irq + softirq, steal, idle];
                add_cpu(
                    &mut self.cpus,
                    cpu,
                    CpuTicks { ticks: now, reading: self.reading },
                    &mut self.sums,
                );
                sums.iter_mut().zip(self.sums).for_each(|(value, sum)| *value = Some(sum));
            } else if let Some(at) = STAT.iter().position(|(line, ..)| *line == name)
                && let Some(value) = rest.get_mut(at)
            {
                *value = next_number(&mut words);

                // This is the last line of the file that is needed.
                if name == b"procs_blocked" {
                    return;
                }
            }
        }
    }

    fn read_memory(&mut self) {
        self.clear_values(MEMORY_AT..PRESSURE_AT);
        let Some(bytes) = self.meminfo.read(&mut self.buffer) else { return };

        let mut found = 0;
        for line in lines(bytes) {
            let mut words = words(line);
            let name = words.next();
            let at = MEMORY.iter().position(|(known, _)| Some(*known) == name);
            if let Some(value) = at.and_then(|at| self.values.get_mut(MEMORY_AT + at)) {
                *value = next_number(&mut words).and_then(|kib| kib.checked_mul(1024));
                found += 1;

                // The wanted lines are near the top, so most of the file is never parsed.
                if found == MEMORY.len() {
                    return;
                }
            }
        }
    }

    fn read_pressure(&mut self, resource: usize) {
        let Some(name) = RESOURCES.get(resource) else { return };

        // A resource's `some` and `full` values are not adjacent, so they cannot be cleared as a range.
        for (value, place) in self.values.iter_mut().skip(PRESSURE_AT).zip(PRESSURE) {
            if place.0 == *name {
                *value = None;
            }
        }

        let Some(file) = self.pressure.get_mut(resource) else { return };
        let Some(bytes) = file.read(&mut self.buffer) else { return };
        for line in lines(bytes) {
            let mut words = words(line);
            let share = words.next();
            let of = |known: &(&str, &[u8], &str)| known.0 == *name && Some(known.1) == share;
            let at = PRESSURE.iter().position(of);

            // The kernel's averages span 10 s and more. Only the total resolves a short stall.
            let total = words.find_map(|word| word.strip_prefix(b"total=")).and_then(number);
            if let Some(value) = at.and_then(|at| self.values.get_mut(PRESSURE_AT + at)) {
                *value = total;
            }
        }
    }

    /// Clears values before they are read, so that a failed read leaves no old ones.
    fn clear_values(&mut self, places: std::ops::Range<usize>) {
        self.values.get_mut(places).unwrap_or(&mut []).fill(None);
    }

    fn read_softnet(&mut self) {
        self.clear_values(SOFTNET_AT..DISKS);
        let Some(bytes) = self.softnet.read(&mut self.buffer) else { return };

        // The file has one line of hexadecimal counters per CPU.
        let mut sums = [0_u64; SOFTNET.len()];
        for line in lines(bytes) {
            for (sum, word) in sums.iter_mut().zip(words(line)) {
                let text = str::from_utf8(word).unwrap_or("");
                *sum = sum.wrapping_add(u64::from_str_radix(text, 16).unwrap_or(0));
            }
        }

        for (value, sum) in self.values.iter_mut().skip(SOFTNET_AT).zip(sums) {
            *value = Some(sum);
        }
    }
}

/// Adds a CPU's ticks since the previous reading to `sums`, unless it was absent then or has stepped back.
fn add_cpu(cpus: &mut Vec<CpuTicks>, cpu: usize, now: CpuTicks, sums: &mut [u64; MODES.len()]) {
    if cpus.len() <= cpu {
        cpus.resize(cpu + 1, CpuTicks::default());
    }
    let Some(known) = cpus.get_mut(cpu) else { return };
    let before = std::mem::replace(known, now);
    let fell = now.ticks.iter().zip(before.ticks).any(|(now, before)| *now < before);
    if before.reading + 1 != now.reading || fell {
        return;
    }
    for (sum, (now, before)) in sums.iter_mut().zip(now.ticks.iter().zip(before.ticks)) {
        *sum = sum.wrapping_add(now - before);
    }
}

impl DeviceCounters {
    /// Reads the file. Returns whether the selection of devices has changed.
    fn read(&mut self, buffer: &mut ReadBuffer, now_ns: u64) -> bool {
        self.values.fill([None; FIELDS]);
        let Some(bytes) = self.file.read(buffer) else { return false };
        let found = self.store_values(bytes);

        // A new selection may mean a new schema, so devices that come and go cause one only now and
        // then.
        if found == self.listed || now_ns < self.learn_ns {
            return false;
        }

        (self.listed, self.learn_ns) = (found, now_ns.saturating_add(LEARN_NS));
        let changed = self.select_busiest(bytes);

        // Selecting has cleared the values.
        self.store_values(bytes);
        changed
    }

    /// Stores the values of the selected devices. Returns how many devices the file lists.
    fn store_values(&mut self, bytes: &[u8]) -> usize {
        let mut found = 0;
        for DeviceLine { name, fields } in lines(bytes).filter_map(self.parse) {
            found += 1;
            let at = self.names.iter().position(|known| **known == *name);
            if let Some(place) = at.and_then(|at| self.values.get_mut(at)) {
                *place = fields;
            }
        }
        found
    }

    /// Selects the devices that have moved most bytes. Returns whether the selection has changed.
    fn select_busiest(&mut self, bytes: &[u8]) -> bool {
        let mut found: Vec<_> = lines(bytes)
            .filter_map(self.parse)
            .map(|DeviceLine { name, fields: [_, _, read, written, _] }| {
                let moved = read.unwrap_or(0).saturating_add(written.unwrap_or(0));
                (std::cmp::Reverse(moved), name)
            })
            .collect();

        found.shared_sort_by(Ord::cmp);
        found.truncate(DEVICES_MAX);

        // Order by name, so that a mere change of rank does not make a new schema.
        let mut names: Vec<Box<[u8]>> = found.into_iter().map(|(_, name)| name.into()).collect();
        names.shared_sort_by(Ord::cmp);
        let changed = names != self.names;
        self.values = vec![[None; FIELDS]; names.len()];
        self.names = names;
        changed
    }
}

/// Parses a line of diskstats into reads, writes, bytes read, bytes written and busy ms.
fn parse_disk(line: &[u8]) -> Option<DeviceLine<'_>> {
    let mut words = words(line);
    let name = words.nth(2).filter(|name| !is_ignored(name))?;
    let mut field = |skip| words.nth(skip).and_then(number);
    let (reads, read) = (field(0), field(1));
    let (writes, written) = (field(1), field(1));
    let busy = field(2);

    // diskstats counts sectors of 512 bytes, whatever the device's own size is.
    let bytes = |sectors: Option<u64>| sectors.and_then(|sectors| sectors.checked_mul(512));
    Some(DeviceLine { name, fields: [reads, writes, bytes(read), bytes(written), busy] })
}

/// Parses a line of net/dev into packets received and sent, bytes received and sent, and drops.
fn parse_link(line: &[u8]) -> Option<DeviceLine<'_>> {
    let colon = line.iter().position(|byte| *byte == b':')?;
    let name = line.get(..colon)?.trim_ascii();
    let mut words = words(line.get(colon + 1..)?);
    let mut field = |skip| words.nth(skip).and_then(number);
    let (received, packets, dropped) = (field(0), field(0), field(1));
    let (sent, packets_sent, dropped_sent) = (field(4), field(0), field(1));
    let drops = dropped.and_then(|drops| drops.checked_add(dropped_sent?));
    Some(DeviceLine { name, fields: [packets, packets_sent, received, sent, drops] })
}

fn text(name: &[u8]) -> String {
    String::from_utf8_lossy(name).into_owned()
}

const LINE_BYTES_MAX: usize = 512;
const CPUS_MAX: usize = 8192;
/// How many disks, and how many links, get columns.
const DEVICES_MAX: usize = 8;
const LEARN_NS: u64 = 5_000_000_000;
/// Reads of the disks' own files per read of the whole list: one second's worth, or 16 at the slowest rate.
const LIST_READS: u32 = 100;
/// This gives every second reading a turn at 60 Hz and above, and every reading below that. It allows for
/// timers that fire a little early or late.
const TURN_NS: u64 = 18_000_000;
const FIELDS: usize = 5;
pub(super) const MODES: [&str; 6] = ["user", "system", "iowait", "irq", "steal", "idle"];
/// Modes that count as busy.
pub(super) const BUSY: [usize; 4] = [0, 1, 3, 4];
/// Where a disk's or link's bytes are among its fields, and a disk's busy time.
pub(super) const BYTES_IN: usize = 2;
pub(super) const BYTES_OUT: usize = 3;
pub(super) const DISK_BUSY: usize = 4;
pub(super) const RUNNING: usize = MODES.len();
const BLOCKED: usize = RUNNING + 1;
/// The index of `idle`. In all modes before it a CPU works or waits for something.
const IDLE: usize = MODES.len() - 1;
const STAT: [(&[u8], &str, ColumnKind); 4] = [
    (b"procs_running", "strobe_burst_procs_running", GAUGE),
    (b"procs_blocked", "strobe_burst_procs_blocked", GAUGE),
    (b"ctxt", "strobe_burst_context_switches_total", COUNTER),
    (b"processes", "strobe_burst_forks_total", COUNTER),
];
const MEMORY_AT: usize = RUNNING + STAT.len();
const MEMORY: [(&[u8], &str); 5] = [
    (b"MemFree:", "free"),
    (b"MemAvailable:", "available"),
    (b"Cached:", "cached"),
    (b"Dirty:", "dirty"),
    (b"Writeback:", "writeback"),
];
pub(super) const RESOURCES: [&str; 3] = ["cpu", "io", "memory"];
pub(super) const PRESSURE_AT: usize = MEMORY_AT + MEMORY.len();
pub(super) const PRESSURE: [(&str, &[u8], &str); 5] = [
    ("cpu", b"some", "some"),
    ("io", b"some", "some"),
    ("memory", b"some", "some"),
    ("io", b"full", "full"),
    ("memory", b"full", "full"),
];
const SOFTNET_AT: usize = PRESSURE_AT + PRESSURE.len();
const SOFTNET: [&str; 3] = [
    "strobe_burst_softnet_processed_total",
    "strobe_burst_softnet_dropped_total",
    "strobe_burst_softnet_squeezed_total",
];
const DISKS: usize = SOFTNET_AT + SOFTNET.len();
const DISK: [&str; FIELDS] = [
    "strobe_burst_disk_reads_total",
    "strobe_burst_disk_writes_total",
    "strobe_burst_disk_read_bytes_total",
    "strobe_burst_disk_written_bytes_total",
    "strobe_burst_disk_io_seconds_total",
];
const LINK: [&str; FIELDS] = [
    "strobe_burst_network_receive_packets_total",
    "strobe_burst_network_transmit_packets_total",
    "strobe_burst_network_receive_bytes_total",
    "strobe_burst_network_transmit_bytes_total",
    "strobe_burst_network_drops_total",
];
const _: () = assert!(DISKS + 2 * DEVICES_MAX * FIELDS <= strobe_wire::burst::BURST_COLUMNS_MAX);
