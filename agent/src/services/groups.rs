//! Adds up the processes of each service, and chooses the services that are reported.
//!
//! Those are the busiest, and all that listen, are a known server, or have used half of their descriptors. Of the
//! others, only the number of processes is reported, so that a rule can tell when one is gone.

use super::config::ServicesConfig;
use super::listeners::PortOwners;
use super::naming::ServiceOwner;
use super::processes::{DescriptorUsage, HostProcess, HostProcesses, ProcessGrowth};
use super::readings::Readings;
use crate::collectors::cgroup::usage::{CgroupUsage, CgroupUsageReader};
use crate::collectors::common::{FileRoots, RANK_MEASURES, RankCandidate, RankRule, TopKSelector};
use crate::collectors::page_bytes;
use crate::sampler::TickTime;
use std::cell::Cell;
use std::collections::HashMap;
use std::sync::Arc;

pub(super) struct GroupTable {
    groups: HashMap<String, ProcessGroup>,
    selector: TopKSelector,
    cgroups: CgroupUsageReader,
    ports: PortOwners,
    next_key: u64,
    scans: u64,
    /// The wall time at which the machine started. It is fixed, so that start times do not jitter.
    boot_s: Option<f64>,
}

#[derive(Debug, Default)]
struct ProcessGroup {
    owner: Arc<ServiceOwner>,
    key: u64,
    /// In how many scans it has had processes.
    scans: u64,
    seen_ns: u64,
    is_chosen: bool,
    /// Until its counters are first reported, they have only the last scan. Their first sample is then a recent increase.
    has_counters: Cell<bool>,
    cpu_ns: u64,
    io: Option<[u64; 2]>,
    cgroup_usage: CgroupUsage,
    current: GroupScan,
}

/// What one scan has found of a group.
#[derive(Clone, Copy, Debug, Default)]
struct GroupScan {
    processes: u64,
    pages: u64,
    cpu_ns: u64,
    io: Option<[u64; 2]>,
    /// When its oldest process started, in ticks since boot.
    started: Option<u64>,
    /// Those of the process that is nearest to its limit.
    descriptors: Option<DescriptorUsage>,
}

impl GroupTable {
    pub(super) fn new(roots: &FileRoots) -> Self {
        Self {
            groups: HashMap::new(),
            selector: TopKSelector::new(RULES),
            cgroups: CgroupUsageReader::new(&roots.sysfs),
            ports: PortOwners::new(&roots.procfs),
            next_key: 0,
            scans: 0,
            boot_s: None,
        }
    }

    pub(super) fn update(
        &mut self,
        table: &HostProcesses,
        growth: Vec<ProcessGrowth>,
        now: TickTime,
    ) {
        self.scans += 1;
        self.boot_s.get_or_insert_with(|| (now.wall_ns as f64 - now.boottime_ns as f64) / 1e9);
        self.groups.values_mut().for_each(|group| group.current = GroupScan::default());

        for (process, growth) in table.all.iter().zip(growth) {
            if !self.groups.contains_key(&process.owner.name) && self.groups.len() < GROUPS_MAX {
                self.next_key += 1;
                let group = ProcessGroup { key: self.next_key, ..ProcessGroup::default() };
                self.groups.insert(process.owner.name.clone(), group);
            }
            if let Some(group) = self.groups.get_mut(&process.owner.name) {
                group.add(process, growth);
            }
        }

        for group in self.groups.values_mut().filter(|group| group.current.processes > 0) {
            group.finish_scan(&mut self.cgroups, now);
        }
        self.groups.retain(|_, group| now.boottime_ns.saturating_sub(group.seen_ns) < FORGET_NS);
        self.ports.update(table);
        self.choose();
    }

    pub(super) fn report(
        &self,
        config: &ServicesConfig,
        is_server: &dyn Fn(&str) -> bool,
        readings: &mut Readings,
    ) {
        let running = self.groups.iter().filter(|(_, group)| group.current.processes > 0);
        let mut quiet = Vec::new();
        for (name, group) in running.filter(|(name, _)| !config.is_off(name)) {
            let scan = group.current;
            let mut ports = self.ports.of_service(name).peekable();
            let is_notable =
                ports.peek().is_some() || scan.descriptors.is_some_and(DescriptorUsage::is_high);
            if !(group.is_chosen || is_notable || is_server(name)) {
                quiet.extend(self.is_lasting(group).then_some((name, group)));
                continue;
            }
            group.has_counters.set(true);

            let mut out = readings.of(name);
            if !is_server(name) {
                out.put_info("", &group.owner);
            }
            out.put("strobe_service_processes", scan.processes as f64);
            out.put("strobe_service_cpu_seconds_total", group.cpu_ns as f64 / 1e9);
            out.put("strobe_service_resident_bytes", (scan.pages * page_bytes()) as f64);
            if let Some([read, written]) = group.io {
                out.put("strobe_service_read_bytes_total", read as f64);
                out.put("strobe_service_written_bytes_total", written as f64);
            }
            if let Some(DescriptorUsage { open, limit }) = scan.descriptors {
                out.put("strobe_service_open_fds", open as f64);
                out.put("strobe_service_max_fds", limit as f64);
            }
            if let Some((boot_s, started)) = self.boot_s.zip(scan.started) {
                let start_s = boot_s + (started * TICK_NS) as f64 / 1e9;
                out.put("strobe_service_start_time_seconds", start_s.round());
            }
            for port in ports {
                out.put_with("strobe_service_listener", &[("port", &port.to_string())], 1.0);
            }
        }

        // The oldest come first, so that new ones never displace them.
        quiet.sort_unstable_by_key(|(_, group)| group.key);
        for (name, group) in quiet.into_iter().take(QUIET_GROUPS_MAX) {
            readings.of(name).put("strobe_service_processes", group.current.processes as f64);
        }
        for port in self.ports.of_nobody() {
            readings.of("").put_with(
                "strobe_service_listener",
                &[("port", &port.to_string())],
                1.0,
            );
        }
    }

    /// A command that only one scan sees would leave series that nobody reads.
    fn is_lasting(&self, group: &ProcessGroup) -> bool {
        group.scans > 1 || self.scans == 1
    }

    fn choose(&mut self) {
        let is_candidate =
            |group: &&ProcessGroup| self.is_lasting(group) || group.current.is_heavy();
        let candidates = self.groups.values().filter(is_candidate).map(|group| {
            let scan = group.current;
            let [read, written] = scan.io.unwrap_or_default();
            let scores = [scan.cpu_ns, scan.pages * page_bytes(), read + written];
            RankCandidate { key: group.key, scores, reported: group.is_chosen }
        });
        let candidates = Vec::from_iter(candidates);
        let chosen = self.selector.choose(candidates.into_iter());
        self.groups.values_mut().for_each(|group| group.is_chosen = chosen.contains(&group.key));
    }
}

impl ProcessGroup {
    fn add(&mut self, process: &HostProcess, growth: ProcessGrowth) {
        let scan = &mut self.current;
        if scan.processes == 0 {
            self.owner = Arc::clone(&process.owner);
        }
        scan.processes += 1;
        scan.pages = scan.pages.saturating_add(process.stat.pages);
        scan.cpu_ns = scan.cpu_ns.saturating_add(growth.ticks.saturating_mul(TICK_NS));
        scan.io = add_io(scan.io, growth.io);
        scan.started = scan.started.into_iter().chain([process.stat.started]).min();

        let both = scan.descriptors.into_iter().chain(process.descriptors);
        scan.descriptors = both.max_by(|a, b| a.share().total_cmp(&b.share()));
    }

    fn finish_scan(&mut self, cgroups: &mut CgroupUsageReader, now: TickTime) {
        self.scans += 1;
        self.seen_ns = now.boottime_ns;

        // A control group also counts processes that lived between two scans, and tells anybody of its I/O. One that
        // has begun anew counts from zero.
        let usage = self.owner.cgroup.as_ref().map(|path| cgroups.read(path)).unwrap_or_default();
        let before = std::mem::replace(&mut self.cgroup_usage, usage);
        let grown = |before: u64, now: u64| now.checked_sub(before).unwrap_or(now);
        if let Some((before, now)) = before.cpu_ns.zip(usage.cpu_ns) {
            self.current.cpu_ns = grown(before, now);
        }
        if let Some([read, written]) = usage.io {
            let [read_before, written_before] = before.io.unwrap_or([read, written]);
            self.current.io = Some([grown(read_before, read), grown(written_before, written)]);
        }

        if !self.has_counters.get() {
            self.cpu_ns = 0;
            self.io = None;
        }
        self.cpu_ns = self.cpu_ns.saturating_add(self.current.cpu_ns);
        self.io = add_io(self.io, self.current.io);
    }
}

impl GroupScan {
    /// Returns whether it has used so much that it may be the cause of an alert, however briefly it runs.
    fn is_heavy(&self) -> bool {
        let [read, written] = self.io.unwrap_or_default();
        self.cpu_ns >= HEAVY_CPU_NS || read.saturating_add(written) >= HEAVY_BYTES
    }
}

fn add_io(total: Option<[u64; 2]>, more: Option<[u64; 2]>) -> Option<[u64; 2]> {
    let [read, written] = total.unwrap_or_default();
    let sum = |[more_read, more_written]: [u64; 2]| {
        [read.saturating_add(more_read), written.saturating_add(more_written)]
    };
    more.map(sum).or(total)
}

/// For the CPU time and the bytes of I/O since the last scan, and for memory in bytes.
const RULES: [RankRule; RANK_MEASURES] = [
    RankRule { top: 10, least: 30_000_000 },
    RankRule { top: 10, least: 1 << 20 },
    RankRule { top: 5, least: 1 << 17 },
];
/// USER_HZ is 100.
pub(super) const TICK_NS: u64 = 10_000_000;
const GROUPS_MAX: usize = 8192;
const QUIET_GROUPS_MAX: usize = 500;
const HEAVY_CPU_NS: u64 = 10_000_000_000;
const HEAVY_BYTES: u64 = 256 << 20;
/// A service that restarts within this time continues its counters.
const FORGET_NS: u64 = 600_000_000_000;
