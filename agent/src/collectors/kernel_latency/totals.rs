//! Adds up reports by subject, and decides which subjects have series.
//!
//! A pair has its victim's labels, but only a number for its culprit, which a series with the culprit's own labels
//! resolves. So a label scope hides the names outside it wherever it applies, without a rule of its own.

#![expect(clippy::indexing_slicing, reason = "no index comes from a report")]

use super::metrics::{CAUSED_NS, NEIGHBOUR_NS, OWN_NS, REQUESTS_NS, SubjectKind, SubjectLabel};
use super::report::{ReportGrowth, ReportLine};
use super::workloads::{self, OTHER_WORKLOADS, labels_of, workload_of};
use crate::collectors::common::{FileRoots, bounded_label};
use crate::collectors::container::names::NameLookup;
use std::collections::{HashMap, HashSet};
use strobe_wire::shared_sort::SharedSort;

/// All subjects, oldest first.
#[derive(Debug, Default)]
pub(super) struct LatencyTotals {
    pub(super) subjects: Vec<LatencySubject>,
    /// For each kind, the indexes of its subjects by their names.
    places: [HashMap<String, usize>; SubjectKind::ALL.len()],
    last_serial: u64,
    /// Added to a serial, it gives a culprit a number that no earlier run of the agent has used.
    culprit_base: u64,
    /// How many lines found no room.
    overflows: u64,
}

/// Something that has a set of series.
#[derive(Debug)]
pub(super) struct LatencySubject {
    pub(super) kind: SubjectKind,
    name: String,
    /// Stands for its labels. No other subject ever has the same.
    pub(super) serial: u64,
    pub(super) labels: Vec<SubjectLabel>,
    pub(super) counters: Vec<u64>,
    pub(super) readings: u64,
    /// What the current report adds to `counters`.
    growth: Vec<u64>,
    idle_readings: u64,
    /// The serials of the workloads with which it ends.
    owners: Vec<u64>,
    /// A pair's largest growth, which fades.
    peak_ns: u64,
}

/// How long one workload has waited behind another in one report. Both are indexes of subjects.
#[derive(Clone, Copy, Debug)]
struct PairGrowth {
    victim: usize,
    culprit: usize,
    waited_ns: u64,
}

impl LatencyTotals {
    pub(super) fn new(wall_us: u64) -> Self {
        Self { culprit_base: wall_us, ..Self::default() }
    }

    pub(super) fn set_gauges(&mut self, kind: SubjectKind, values: &[u64]) {
        self.subject(kind, "").counters = values.to_vec();
    }

    pub(super) fn add(&mut self, report: &ReportGrowth<'_>, roots: &FileRoots) {
        self.remove_ended(roots);

        let mut workloads = HashMap::new();
        for line in &report.lines {
            // Lines stay in the reports for a while after their cgroup or disk has gone.
            let has_grown = line.counters.iter().any(|counter| *counter > 0);
            let is_live = |name| has_grown || report.is_first && exists(line.kind, name, roots);
            match line.kind {
                SubjectKind::Workload => {
                    let path = workload_of(line.name);
                    workloads.extend(
                        self.add_cgroup(line, path, is_live(path), roots)
                            .map(|place| (line.number, place)),
                    );
                }
                SubjectKind::Disk if is_live(line.name) => self.add_disk(line),
                SubjectKind::Program | SubjectKind::Host => {
                    self.subject(line.kind, "").grow(&line.counters);
                }
                _ => {}
            }
        }
        self.name_workloads(roots);
        pair_growths(report, &workloads).into_iter().for_each(|pair| self.add_pair(pair));

        self.set_gauges(
            SubjectKind::Status,
            &[u64::from(report.is_attached), report.cpus, self.overflows],
        );
        self.subjects.iter_mut().for_each(LatencySubject::end_reading);
    }

    /// Returns the index of the cgroup's workload.
    fn add_cgroup(
        &mut self,
        line: &ReportLine<'_>,
        path: &str,
        is_live: bool,
        roots: &FileRoots,
    ) -> Option<usize> {
        let mut path = bounded_label(path);
        if is_live {
            // A host that starts many short jobs would get new series for each.
            let is_new = !self.places[SubjectKind::Workload as usize].contains_key(&path);
            if is_new && !is_notable(line) && !exists(line.kind, &path, roots) {
                OTHER_WORKLOADS.clone_into(&mut path);
            } else if !self.has_room(SubjectKind::Workload, &path, WORKLOADS_MAX) {
                self.overflows += 1;
                OTHER_WORKLOADS.clone_into(&mut path);
            }
            self.subject(SubjectKind::Workload, &path).grow(&line.counters);
        }
        self.places[SubjectKind::Workload as usize].get(&path).copied()
    }

    fn add_disk(&mut self, line: &ReportLine<'_>) {
        let name = bounded_label(line.name);
        let Some((operation, device)) = name.split_once(' ') else { return };
        if !self.has_room(SubjectKind::Disk, &name, DISKS_MAX) {
            self.overflows += 1;
            return;
        }
        let disk = self.subject(SubjectKind::Disk, &name);
        disk.labels = vec![SubjectLabel::new("device", device), SubjectLabel::new("op", operation)];
        disk.grow(&line.counters);
    }

    fn name_workloads(&mut self, roots: &FileRoots) {
        let mut lookup = NameLookup::new(roots);
        for workload in
            self.subjects.iter_mut().filter(|subject| subject.kind == SubjectKind::Workload)
        {
            // A runtime may write its files only after the start. The serial spreads the later lookups.
            if workload.readings > 1
                && !(workload.readings + workload.serial).is_multiple_of(RENAME_READINGS)
            {
                continue;
            }
            let found = labels_of(&workload.name, &mut lookup);
            if workload.readings == 0 || found.are_complete && found.labels != workload.labels {
                self.last_serial += 1;
                workload.serial = self.last_serial;
                workload.labels = found.labels;
            }
        }
    }

    fn add_pair(&mut self, PairGrowth { victim, culprit, waited_ns }: PairGrowth) {
        if victim == culprit {
            return self.subjects[victim].count_as_own(waited_ns);
        }

        let owners = [victim, culprit].map(|place| self.subjects[place].serial);
        let name = format!("{} {}", owners[0], owners[1]);
        if !self.places[SubjectKind::Pair as usize].contains_key(&name) {
            if waited_ns < NEW_PAIR_NS_MIN {
                return;
            }
            if !self.has_room(SubjectKind::Pair, &name, PAIRS_MAX) && !self.displace_pair(waited_ns)
            {
                self.overflows += 1;
                return;
            }

            let number = (self.culprit_base + owners[1]).to_string();
            let [victim_labels, culprit_labels] = [victim, culprit].map(|place| {
                [self.subjects[place].labels.as_slice(), &[SubjectLabel::new("culprit", &number)]]
                    .concat()
            });
            let info = self.subject(SubjectKind::Culprit, &number);
            info.labels = culprit_labels;
            info.owners = vec![owners[1]];
            info.counters = vec![1];
            let pair = self.subject(SubjectKind::Pair, &name);
            pair.labels = victim_labels;
            pair.owners = owners.into();
        }

        let pair = self.subject(SubjectKind::Pair, &name);
        pair.grow(&[waited_ns]);
        pair.peak_ns = pair.peak_ns.max(waited_ns);
    }

    /// Ends the smallest pair, if a new one is much larger. Equal ones must not take turns, because
    /// each turn is a new series.
    fn displace_pair(&mut self, waited_ns: u64) -> bool {
        let places = &mut self.places[SubjectKind::Pair as usize];
        let pairs = places.values().map(|place| &self.subjects[*place]);
        let smallest = pairs
            .min_by_key(|pair| pair.peak_ns)
            .filter(|pair| pair.peak_ns < waited_ns / DISPLACING_FACTOR);
        let Some(place) = smallest.and_then(|pair| places.remove(&pair.name)) else { return false };
        self.subjects[place].kind = SubjectKind::Ended;
        true
    }

    fn remove_ended(&mut self, roots: &FileRoots) {
        let count = self.subjects.len();

        // What ends has just been active, as a rule, and its last values have been sent by now.
        self.subjects.retain(|subject| {
            let is_due = subject.idle_readings % EXISTENCE_READINGS == 1;
            subject.kind != SubjectKind::Ended
                && (!is_due || exists(subject.kind, &subject.name, roots))
        });
        let serials: HashSet<u64> = self.subjects.iter().map(|subject| subject.serial).collect();
        self.subjects.retain(|subject| subject.owners.iter().all(|owner| serials.contains(owner)));

        if self.subjects.len() < count {
            self.places.iter_mut().for_each(HashMap::clear);
            for (place, subject) in self.subjects.iter().enumerate() {
                self.places[subject.kind as usize].insert(subject.name.clone(), place);
            }
        }
    }

    fn has_room(&self, kind: SubjectKind, name: &str, count_max: usize) -> bool {
        let places = &self.places[kind as usize];
        places.len() < count_max || places.contains_key(name)
    }

    /// Finds a subject, or adds it without labels.
    fn subject(&mut self, kind: SubjectKind, name: &str) -> &mut LatencySubject {
        let places = &mut self.places[kind as usize];
        if let Some(place) = places.get(name) {
            return &mut self.subjects[*place];
        }

        places.insert(name.to_owned(), self.subjects.len());
        self.last_serial += 1;
        self.subjects.push_mut(LatencySubject {
            kind,
            name: name.to_owned(),
            serial: self.last_serial,
            labels: Vec::new(),
            counters: vec![0; kind.counter_count()],
            readings: 0,
            growth: vec![0; kind.counter_count()],
            idle_readings: 0,
            owners: Vec::new(),
            peak_ns: 0,
        })
    }
}

impl LatencySubject {
    fn grow(&mut self, amounts: &[u64]) {
        add_each(&mut self.growth, amounts);
    }

    /// Corrects a wait behind another cgroup of the same workload, which the probes took for a neighbour.
    fn count_as_own(&mut self, waited_ns: u64) {
        let moved_ns = waited_ns.min(self.growth[NEIGHBOUR_NS]);
        self.growth[NEIGHBOUR_NS] -= moved_ns;
        self.growth[OWN_NS] = self.growth[OWN_NS].wrapping_add(moved_ns);
        self.growth[CAUSED_NS] = self.growth[CAUSED_NS].saturating_sub(waited_ns);
    }

    fn end_reading(&mut self) {
        let is_idle = self.growth.iter().all(|amount| *amount == 0);
        self.idle_readings = if is_idle { self.idle_readings + 1 } else { 0 };
        self.readings += 1;
        self.peak_ns -= self.peak_ns / FADING_READINGS;
        add_each(&mut self.counters, &self.growth);
        self.growth.fill(0);
    }
}

/// Sums the pairs of cgroups by their workloads, and returns the largest first. `workloads` is by line number.
fn pair_growths(report: &ReportGrowth<'_>, workloads: &HashMap<u64, usize>) -> Vec<PairGrowth> {
    let place = |number: &str| workloads.get(&number.parse().ok()?).copied();
    let lines = report.lines.iter().filter(|line| line.kind == SubjectKind::Pair);
    let mut pairs = Vec::from_iter(lines.filter_map(|line| {
        let (victim, culprit) = line.name.split_once(' ')?;
        Some(PairGrowth {
            victim: place(victim)?,
            culprit: place(culprit)?,
            waited_ns: *line.counters.first()?,
        })
    }));

    pairs.shared_sort_by_key(|pair| [pair.victim, pair.culprit]);
    pairs.dedup_by(|pair, kept| {
        let is_same = pair.victim == kept.victim && pair.culprit == kept.culprit;
        if is_same {
            kept.waited_ns = kept.waited_ns.saturating_add(pair.waited_ns);
        }
        is_same
    });
    pairs.shared_sort_by(|a, b| b.waited_ns.cmp(&a.waited_ns));
    pairs
}

/// Returns whether a cgroup has delayed others, or used the disks, enough to be named even after its end.
fn is_notable(line: &ReportLine<'_>) -> bool {
    line.counters[CAUSED_NS].max(line.counters[REQUESTS_NS]) >= NOTABLE_NS_MIN
}

fn exists(kind: SubjectKind, name: &str, roots: &FileRoots) -> bool {
    match kind {
        SubjectKind::Workload => workloads::exists(&roots.sysfs, name),
        SubjectKind::Disk => name
            .split_once(' ')
            .is_some_and(|(_, disk)| roots.sysfs.join("block").join(disk).exists()),
        _ => true,
    }
}

fn add_each(sums: &mut [u64], amounts: &[u64]) {
    sums.iter_mut().zip(amounts).for_each(|(sum, amount)| *sum = sum.wrapping_add(*amount));
}

const WORKLOADS_MAX: usize = 4096;
/// Each operation of a disk counts.
const DISKS_MAX: usize = 1024;
const PAIRS_MAX: usize = 256;
/// In one reading, which makes it 2 ms a second.
const NEW_PAIR_NS_MIN: u64 = 10_000_000;
const NOTABLE_NS_MIN: u64 = 100_000_000;
const DISPLACING_FACTOR: u64 = 4;
/// About 10 minutes.
const FADING_READINGS: u64 = 128;
const RENAME_READINGS: u64 = 60;
const EXISTENCE_READINGS: u64 = 12;
