//! The `container` collector, which reports every container, pod and virtual machine under cAdvisor's names.
//!
//! ```text
//! finder ─ groups that have come or gone ─▶ names ─▶ a guest each ─ reader, files ─▶ samples
//!        └ starts ─▶ restarts
//! ```
//!
//! Its members, by which the sampler asks for values: the host's totals, the restarts, and then each guest.

mod directories;
mod files;
mod finder;
mod guest;
mod host_files;
pub(crate) mod json;
mod metrics;
pub(crate) mod names;
mod process_hints;
mod reader;
mod restarts;
mod units;

use super::common::{
    Collector, DiscoveredFiles, FileRoots, GAUGE, Guest, NumberedSource, Runtime, SECOND_MS, column,
};
use crate::container_names::short_id;
use crate::kernel::sysfs::read_text;
use directories::{CONTAINERD_TASKS, configured_directories};
use finder::{FoundGuest, GuestFinder};
use guest::{ReadingPass, SELDOM_READINGS, WatchedGuest};
use host_files::HostFiles;
use names::{NameLookup, NameSource, RuntimeInstance};
use reader::{ContainerReader, SECOND_NS};
use restarts::RestartCounts;
use std::collections::HashMap;
use std::path::PathBuf;
use strobe_wire::schema::Column;
use strobe_wire::shared_sort::SharedSort;
use units::{UnitEvidence, unit_above};

pub(crate) const COLLECTOR: Collector = Collector::discovered("container", discover)
    .every(5 * SECOND_MS)
    .off_by_default()
    .numbered()
    .unscored()
    .large_build_only()
    .help("each container and virtual machine, as cAdvisor reports it; on in a new installation");

/// The guests of this host.
#[derive(Debug)]
struct Containers {
    roots: FileRoots,
    finder: GuestFinder,
    reader: ContainerReader,
    /// Sandboxes first, then by age: the first guest in a network namespace reports its counters.
    guests: Vec<WatchedGuest>,
    restarts: RestartCounts,
    learned_directories: Vec<(RuntimeInstance, PathBuf)>,
    totals: [Option<u64>; TOTALS.len()],
    kubelet: KubeletStatus,
    last_serial: u64,
    readings: u64,
    refused: u64,
    has_warned: bool,
    text: Vec<u8>,
}

/// What the check of the kubelet has found, if there is one.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
struct KubeletStatus {
    is_verified: Option<bool>,
    supplies_containers: bool,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_numbered(|| Some(Box::new(Containers::new(roots)?)));
}

/// Why containers have no names, and what to do about it.
#[derive(Debug)]
pub(crate) struct NamingProblem {
    pub(crate) cause: String,
    pub(crate) advice: &'static str,
}

/// Looks up the names of all containers, for `doctor`.
#[cfg(not(feature = "small"))]
pub(crate) fn naming_problem(roots: &FileRoots) -> Option<NamingProblem> {
    let mut containers = Containers::new(roots)?;
    containers.follow_groups(0);
    containers.guests.iter().find_map(NamingProblem::of)
}

impl NamingProblem {
    fn of(guest: &WatchedGuest) -> Option<Self> {
        Self::of_lookup(&guest.found.guest, &guest.names.source)
    }

    fn of_lookup(guest: &Guest, source: &NameSource) -> Option<Self> {
        let Guest::Container(_, id) = guest else { return None };
        match source {
            NameSource::Fixed | NameSource::Renamable => None,
            NameSource::Denied(file) => {
                Some(Self { cause: format!("{} is denied", file.display()), advice: DENIED_ADVICE })
            }
            NameSource::Missing(searched) => {
                let searched: Vec<_> = searched.iter().map(|path| path.to_string_lossy()).collect();
                let cause = format!("no files of {} in {}", short_id(id), searched.join(", "));
                Some(Self { cause, advice: MISSING_ADVICE })
            }
        }
    }
}

impl NumberedSource for Containers {
    fn has_any(&mut self, now_ns: u64) -> bool {
        self.finder.refresh(now_ns);
        !self.finder.started.is_empty()
            || !self.finder.started_services.is_empty()
            || self.finder.listed.as_ref().is_some_and(|it| !it.is_empty())
    }

    fn read(&mut self, now_ns: u64) -> bool {
        let serials_before = self.serials();
        self.follow_groups(now_ns);
        self.readings += 1;

        // The guests are still followed, so that they are known when the kubelet's certificate changes.
        let kubelet = self.check_kubelet(now_ns);
        let has_kubelet_changed = std::mem::replace(&mut self.kubelet, kubelet) != kubelet;
        if kubelet.supplies_containers {
            return has_kubelet_changed;
        }

        // A host without containers is read too, whenever a service has started.
        if !self.guests.is_empty() {
            self.text.resize(TEXT_BYTES, 0);
        }
        let mut pass = ReadingPass {
            networks: self.reader.network_of(1).into_iter().collect(),
            reader: &mut self.reader,
            text: &mut self.text,
            wall_s: u64::try_from(crate::clock::wall_ns()).unwrap_or(0) / SECOND_NS,
            refused: self.finder.refused,
        };

        let mut has_changed = has_kubelet_changed;
        for guest in &mut self.guests {
            if guest.has_stale_subjects() {
                self.last_serial += 1;
                guest.renumber(self.last_serial);
            }

            // The kubelet makes a container's link only after starting it. Waiting for that once saves a set of
            // series under the short id.
            let is_awaited =
                guest.readings == 0 && 1 < self.readings && !guest.names.source.is_found();
            if is_awaited && guest.found.path.contains("kubepods") {
                guest.readings = 1;
                continue;
            }
            has_changed |= guest.read(&mut pass);
        }
        self.refused = pass.refused;

        let had_totals = self.totals.map(|total| total.is_some());
        self.update_totals();
        has_changed
            || had_totals != self.totals.map(|it| it.is_some())
            || serials_before != self.serials()
    }

    fn for_each_series(&self, visit: &mut dyn FnMut(u64, usize, usize)) {
        // Serials begin at 1, so the totals and the kubelet have the numbers of serial 0.
        if self.kubelet.is_verified.is_some() {
            visit(TOTALS.len() as u64, KUBELET_MEMBER, 0);
        }
        if self.kubelet.supplies_containers {
            return;
        }

        for (index, _) in self.totals.iter().enumerate().filter(|(_, total)| total.is_some()) {
            visit(index as u64, TOTALS_MEMBER, index);
        }
        for (index, restarted) in self.restarts.restarted.iter().enumerate() {
            visit(restarted.serial << u16::BITS, RESTARTS_MEMBER, index);
        }
        for (member, guest) in (FIRST_GUEST_MEMBER..).zip(&self.guests) {
            guest.series().enumerate().for_each(|(index, series)| visit(series, member, index));
        }
    }

    fn column(&self, member: usize, index: usize) -> Option<Column> {
        match member {
            TOTALS_MEMBER => Some(column(TOTALS.get(index)?, &[], GAUGE)),
            KUBELET_MEMBER => Some(column("strobe_kubelet_verified", &[], GAUGE)),
            RESTARTS_MEMBER => Some(self.restarts.restarted.get(index)?.column()),
            _ => self.guests.get(member - FIRST_GUEST_MEMBER)?.column(index),
        }
    }

    fn value(&self, member: usize, index: usize) -> Option<u64> {
        match member {
            TOTALS_MEMBER => *self.totals.get(index)?,
            KUBELET_MEMBER => self.kubelet.is_verified.map(u64::from),
            RESTARTS_MEMBER => Some(self.restarts.restarted.get(index)?.restarts),
            _ => Some(self.guests.get(member - FIRST_GUEST_MEMBER)?.samples.get(index)?.value),
        }
    }

    fn refused(&self) -> u64 {
        self.refused
    }
}

impl Containers {
    fn new(roots: &FileRoots) -> Option<Self> {
        let reader = ContainerReader::new(roots)?;
        let states = configured_directories(HostFiles(&roots.rootfs), Runtime::Containerd, None);
        let tasks = states.iter().map(|state| state.join(CONTAINERD_TASKS)).collect();
        Some(Self {
            roots: roots.clone(),
            finder: GuestFinder::new(roots.clone(), reader.main.clone(), tasks),
            reader,
            guests: Vec::new(),
            restarts: RestartCounts::default(),
            learned_directories: Vec::new(),
            totals: [None; _],
            kubelet: KubeletStatus::default(),
            last_serial: 0,
            readings: 0,
            refused: 0,
            has_warned: false,
            text: Vec::new(),
        })
    }

    #[cfg_attr(not(feature = "logs"), expect(unused_variables, reason = "there is no check"))]
    fn check_kubelet(&mut self, now_ns: u64) -> KubeletStatus {
        #[cfg(feature = "logs")]
        if let Some(check) = &mut self.roots.filters.kubelet {
            check.update(now_ns);
            return KubeletStatus {
                is_verified: check.is_verified,
                supplies_containers: check.supplies_containers(),
            };
        }
        KubeletStatus::default()
    }

    /// Adds and removes guests, and looks up the names that are due.
    fn follow_groups(&mut self, now_ns: u64) {
        self.finder.refresh(now_ns);
        let roots = self.roots.clone();
        let mut lookup = NameLookup::new(&roots);
        lookup.learned = std::mem::take(&mut self.learned_directories);
        let is_thorough = self.readings.is_multiple_of(SELDOM_READINGS);

        for guest in &mut self.guests {
            let is_due = match guest.names.source {
                NameSource::Fixed => false,
                NameSource::Renamable => is_thorough,
                NameSource::Missing(_) | NameSource::Denied(_) => is_thorough || guest.is_new(),
            };
            let Some(found) = is_due.then(|| lookup.find(&guest.found.path, &guest.found.guest))
            else {
                continue;
            };

            // The files of a container that is being removed go before its group does.
            if found.source.is_found() || !guest.names.source.is_found() {
                if found.names != guest.names.names {
                    self.last_serial += 1;
                    guest.renumber(self.last_serial);
                }
                guest.names = found;
            }
        }

        let mut new = Vec::new();
        if let Some(mut listed) = self.finder.listed.take() {
            // The kernel numbers groups in the order of their creation.
            listed.shared_sort_by_key(|found| found.inode);
            new = self.replace_guests(&listed, &mut lookup);
        }
        self.count_starts(&new, &mut lookup, now_ns);

        for guest in self.guests.iter().filter(|guest| is_thorough || guest.is_new()) {
            self.restarts.note_running(&guest.found.path, &guest.names.names, now_ns);
        }
        if is_thorough {
            self.restarts.forget_old(&self.reader.main, now_ns);
        }
        self.learned_directories = lookup.learned;
    }

    /// Counts the starts that inotify has reported, and those that only the `new` groups of a listing show.
    fn count_starts(&mut self, new: &[FoundGuest], lookup: &mut NameLookup<'_>, now_ns: u64) {
        let rootfs = self.roots.rootfs.clone();
        let host = HostFiles(&rootfs);
        for unit in std::mem::take(&mut self.finder.started_services) {
            self.last_serial += 1;
            self.restarts.note_unit_start(
                host,
                &unit,
                UnitEvidence::Group,
                now_ns,
                self.last_serial,
            );
        }

        // A unit's new group is not watched yet when its container starts.
        let needs_listing = !self.finder.sees_starts() && 0 < self.readings;
        let listed = new.iter().filter(|found| needs_listing || unit_above(&found.path).is_some());
        let reported = std::mem::take(&mut self.finder.started);
        for FoundGuest { path, guest, .. } in reported.iter().chain(listed) {
            self.last_serial += 1;
            let found = lookup.find(path, guest);
            if let (Some(unit), Guest::Container(_, id)) = (unit_above(path), guest) {
                let name = found.source.is_found().then_some(&*found.names.name);
                let evidence = UnitEvidence::Container { id, name };
                self.restarts.note_unit_start(host, unit, evidence, now_ns, self.last_serial);
            } else if self.restarts.note_start(path, &found.names, now_ns, self.last_serial)
                && found.names.pod.is_empty()
            {
                // A container that fails at once is never among the guests, whose names are checked.
                self.warn_once(NamingProblem::of_lookup(guest, &found.source));
            }
        }
    }

    /// Makes the listed groups its guests. Returns those that are new.
    fn replace_guests(
        &mut self,
        listed: &[FoundGuest],
        lookup: &mut NameLookup<'_>,
    ) -> Vec<FoundGuest> {
        let mut unknown: HashMap<&str, u64> =
            listed.iter().map(|it| (&*it.path, it.inode)).collect();
        let mut new = Vec::new();
        self.guests.retain_mut(|guest| {
            let inode = unknown.remove(&*guest.found.path);
            if let Some(inode) = inode.filter(|inode| *inode != guest.found.inode) {
                guest.restart(inode);
                new.push(guest.found.clone());
            }
            inode.is_some()
        });

        for found in listed.iter().filter(|found| unknown.contains_key(&*found.path)) {
            self.last_serial += 1;
            let names = lookup.find(&found.path, &found.guest);
            let place = if names.names.is_sandbox() { 0 } else { self.guests.len() };
            self.guests.insert(place, WatchedGuest::new(found.clone(), names, self.last_serial));
            new.push(found.clone());
        }
        new
    }

    fn update_totals(&mut self) {
        let is_container = |guest: &&WatchedGuest| !matches!(guest.found.guest, Guest::Pod(_));
        let count = self.guests.iter().filter(is_container).count() as u64;
        let unnamed = self.guests.iter().filter(|guest| guest.is_unnamed()).count() as u64;

        let [_, _, cores, memory] = self.totals;
        self.totals = match count {
            0 => [None; _],
            _ if cores.is_some() && !self.readings.is_multiple_of(SELDOM_READINGS) => {
                [Some(count), Some(unnamed), cores, memory]
            }
            _ => [Some(count), Some(unnamed), online_cores(&self.roots), memory_bytes(&self.roots)],
        };

        let first_unnamed = self.guests.iter().find(|guest| !self.has_warned && guest.is_unnamed());
        self.warn_once(first_unnamed.and_then(NamingProblem::of));
    }

    fn warn_once(&mut self, problem: Option<NamingProblem>) {
        if let Some(NamingProblem { cause, advice }) = problem.filter(|_| !self.has_warned) {
            log::warn!("cannot name containers: {cause}; {advice}");
            self.has_warned = true;
        }
    }

    fn serials(&self) -> Vec<u64> {
        let restarted = self.restarts.restarted.iter().map(|restarted| restarted.serial);
        self.guests.iter().map(|guest| guest.serial).chain(restarted).collect()
    }
}

/// Counts the processors in a list such as `0-3,8`.
fn online_cores(roots: &FileRoots) -> Option<u64> {
    let count = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        Some(u64::from(last.parse::<u32>().ok()?.checked_sub(first.parse().ok()?)?) + 1)
    };
    read_text(&roots.sysfs.join("devices/system/cpu/online"))?.split(',').map(count).sum()
}

fn memory_bytes(roots: &FileRoots) -> Option<u64> {
    let meminfo = read_text(&roots.procfs.join("meminfo"))?;
    let kib: u64 = meminfo.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse().ok()?;
    kib.checked_mul(1024)
}

/// For the fuzz target: each file that this collector parses.
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(super) fn fuzz(bytes: &[u8]) {
    let mut put = |_: &[u8], metric: usize, _| assert!(metric < metrics::METRICS.len());
    for file in files::VERSION_1.iter().chain(files::VERSION_2) {
        file.parse(bytes, &mut [None; _], &mut put);
    }
    files::parse_interfaces(bytes, &mut put);
    names::parse_docker(bytes);
    names::parse_cri_o(bytes);
    names::parse_containerd(bytes, "");
    assert!(names::parse_podman(bytes).count() <= bytes.len());

    let text = String::from_utf8_lossy(bytes);
    Guest::of(&text);
    directories::configured_paths(&text, &["a"]);
    process_hints::parse_mountinfo(&text);
    units::parse_unit(&text, "a@b.service");
}

const DENIED_ADVICE: &str = "give the agent CAP_DAC_READ_SEARCH (docs/metrics/containers.md)";
const MISSING_ADVICE: &str = "the agent must see the runtime's data directory and the host's \
    processes; in a container it needs --pid=host and --rootfs (docs/metrics/containers.md)";
/// The series of the host as a whole, which it has while it has a container.
const TOTALS: [&str; 4] =
    ["strobe_containers", "strobe_containers_unnamed", "machine_cpu_cores", "machine_memory_bytes"];
const TOTALS_MEMBER: usize = 0;
const RESTARTS_MEMBER: usize = 1;
const KUBELET_MEMBER: usize = 2;
const FIRST_GUEST_MEMBER: usize = 3;
/// Version 1 has 130 bytes for each disk of the host.
const TEXT_BYTES: usize = 128 << 10;

#[cfg(test)]
mod tests;
