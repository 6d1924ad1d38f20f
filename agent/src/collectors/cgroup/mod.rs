//! The `cgroup` collector, which reads /sys/fs/cgroup: version 1, version 2, or both at once. It reports
//! the busiest and largest groups by name, and all others together.
//!
//! ```text
//! all groups ─ some at each reading, all within ROUND_NS ─▶ their usage, and new children
//! reported ─ read each time, files kept open below KEEP_NS ─▶ series by name
//! root ─ read each time ─▶ `other` = root − reported
//! ```
//!
//! Only leaf groups are reported, so nothing is counted twice. What an inner group uses itself is in
//! `other`, as is the usage of groups that have ended. A virtual machine counts as a leaf: the groups below
//! it hold threads, and none of its memory. A new group is found when its parent is visited, because a
//! directory's link count changes with its subdirectories, or when a sibling is missed. Where the root has no total (version
//! 2 has no file there for memory and processors, version 1 counts no disks), the sum of the top-level
//! groups stands in.
//!
//! Bounds: [`NODES_MAX`] groups, [`DEPTH_MAX`] levels. Further groups are counted but not read.

mod block_io;
mod files;
mod reader;
#[cfg(feature = "services")]
pub(crate) mod usage;

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE, Guest,
    RANK_MEASURES, RankCandidate, RankRule, RemainderCounter, SECOND_MS, StatefulSource,
    TopKSelector, column, growth, per_second, smooth_score,
};
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(super) use files::fuzz;
use files::{BASES, COUNTERS, CPU, CgroupFields, FIELDS, GAUGES, IO, MEMORY};
use reader::{CgroupReader, PATH_BYTES_MAX, ReportedCgroup};
use std::collections::HashMap;
use std::path::Path;
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("cgroup", discover)
    .every(5 * SECOND_MS)
    .off_by_default()
    .expensive()
    .unscored()
    .large_build_only()
    .help("CPU, memory and I/O of the top control groups");

/// All known control groups, and which of them are reported by name.
#[derive(Debug)]
struct CgroupTree {
    reader: CgroupReader,
    nodes: Vec<Option<CgroupNode>>,
    index_by_path: HashMap<Box<[u8]>, usize>,
    refused: u64,
    /// The index of the node that is visited next.
    cursor: usize,
    last_key: u64,
    selector: TopKSelector,
    root: ReportedCgroup,
    reported: Vec<ReportedCgroup>,
    remainders: [RemainderCounter; COUNTERS.len()],
    /// Whether the root has each counter itself. Decided once, at the first reading.
    counted_by_root: Option<[bool; COUNTERS.len()]>,
    /// By how much each counter has grown in all top-level groups together.
    top_level_sums: [u64; COUNTERS.len()],
    /// The values of all unreported groups together.
    other: CgroupFields,
    other_mask: u32,
    read_ns: Option<u64>,
    choose_ns: u64,
    readings: u64,
    /// Nodes that were found and have not been visited yet.
    unvisited: Vec<usize>,
}

/// One control group.
#[derive(Debug)]
struct CgroupNode {
    /// Relative to the root, whose own path is empty.
    path: Box<[u8]>,
    depth: usize,
    parent: usize,
    children: usize,
    role: CgroupRole,
    /// The link count of its directory in each hierarchy when that was last listed.
    links: [Option<u64>; BASES.len()],
    usage: CgroupFields,
    scores: [u64; RANK_MEASURES],
    visited_ns: Option<u64>,
    /// Unique: a later group with the same path gets another key.
    key: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CgroupRole {
    Plain,
    Machine,
    InMachine,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let groups = CgroupTree::new(&roots.sysfs);
    if groups.exists() {
        found.add_stateful(|| Box::new(groups), columns);
    }
}

impl StatefulSource for CgroupTree {
    /// Reads the reported groups, visits some of the others, and chooses again when that is due.
    fn read(&mut self, now_ns: u64) {
        let passed_ns = self.read_ns.replace(now_ns).map(|before| now_ns.saturating_sub(before));
        self.reader.keeps_files_open = passed_ns.is_some_and(|passed| passed < KEEP_NS);
        self.readings = self.readings.wrapping_add(1);

        // The first choice needs all groups, so the first reading makes a whole round.
        if passed_ns.is_none() {
            self.visit_some(now_ns, ROUND_NS);
        }

        // Choosing comes before reading, so that every value read for a reported group is also reported.
        let is_new_choice = self.choose_ns <= now_ns.saturating_add(SLACK_NS);
        if is_new_choice {
            self.choose_ns = now_ns.saturating_add(CHOOSE_NS);
            self.choose();
        }

        self.read_reported(is_new_choice);
        self.measure_top_level(now_ns);
        self.visit_some(now_ns, passed_ns.unwrap_or(0));

        // `other` is what the reported groups leave over, so it comes last.
        self.update_other();
        if is_new_choice {
            self.other_mask |= self.other.mask();
        }
    }

    fn put(&mut self, out: &mut ColumnValues) {
        // The root does not count as a group.
        let count = self.index_by_path.len().saturating_sub(1);
        let totals = [u64::try_from(count).ok(), Some(self.refused)];
        out.put(SHAPE_TOTALS, b"", &totals, CounterRepair::None);

        put_fields(SHAPE_OTHER, b"other", self.other_mask, &self.other, out);
        for reported in &self.reported {
            put_fields(SHAPE_GROUP, &reported.path, reported.mask, &reported.fields, out);
        }
    }
}

impl CgroupTree {
    fn new(sysfs: &Path) -> Self {
        let mut groups = Self {
            reader: CgroupReader::new(sysfs),
            nodes: Vec::new(),
            index_by_path: HashMap::new(),
            refused: 0,
            cursor: 0,
            last_key: 0,
            selector: TopKSelector::new(RULES),
            root: ReportedCgroup::new(0, b""),
            reported: Vec::new(),
            remainders: [RemainderCounter::default(); COUNTERS.len()],
            counted_by_root: None,
            top_level_sums: [0; COUNTERS.len()],
            other: CgroupFields::NONE,
            other_mask: 0,
            read_ns: None,
            choose_ns: 0,
            readings: 0,
            unvisited: Vec::new(),
        };

        // The root is node 0, from which all others are found.
        groups.add(b"", 0, 0);
        groups
    }

    /// Whether there is a hierarchy at all.
    fn exists(&self) -> bool {
        self.reader.exists()
    }

    fn node(&self, index: usize) -> Option<&CgroupNode> {
        self.nodes.get(index)?.as_ref()
    }

    fn node_mut(&mut self, index: usize) -> Option<&mut CgroupNode> {
        self.nodes.get_mut(index)?.as_mut()
    }

    fn read_reported(&mut self, is_new_choice: bool) {
        // The root is read first, so a group can only be ahead of it, which `other` carries as a debt.
        self.root.read(&mut self.reader, self.readings);
        for reported in &mut self.reported {
            reported.read(&mut self.reader, self.readings);
            if is_new_choice {
                // A field that appears later waits for the next choice, when the columns change anyway.
                reported.mask |= reported.fields.mask();
            }

            // Only growth that shows in a named series is subtracted from `other`.
            for ((other, last), field) in
                self.remainders.iter_mut().zip(&mut reported.last).zip(COUNTERS)
            {
                let value =
                    reported.fields.field(field).filter(|_| reported.mask & 1 << field != 0);
                let Some(now) = value else { continue };
                if let Some(before) = last.replace(now) {
                    other.add_reported(growth(before, now));
                }
            }
        }
    }

    /// Measures the top-level groups, whose sum stands in for what the root does not count.
    fn measure_top_level(&mut self, now_ns: u64) {
        let top_level = self.nodes.iter().flatten().filter(|node| node.depth == 1).count();

        // If there are many, they are measured only in their turn, like all others.
        if TOP_LEVEL_MAX < top_level {
            return;
        }
        for index in 0..self.nodes.len() {
            if self.node(index).is_some_and(|node| node.depth == 1) {
                self.measure(index, now_ns);
            }
        }
    }

    /// Visits as many groups as it takes to reach all within [`ROUND_NS`], and any new ones below them.
    fn visit_some(&mut self, now_ns: u64, passed_ns: u64) {
        let all = u64::try_from(self.nodes.len()).unwrap_or(u64::MAX);
        let share = u128::from(all) * u128::from(passed_ns.min(ROUND_NS));
        let share = share.div_ceil(u128::from(ROUND_NS));
        for _ in 0..share {
            if self.nodes.len() <= self.cursor {
                self.cursor = 0;
            }
            self.visit(self.cursor, now_ns);
            self.cursor += 1;
        }

        // Visiting a new group may find more, so a whole new subtree is known after this.
        while let Some(index) = self.unvisited.pop() {
            self.visit(index, now_ns);
        }
    }

    /// Looks for new children of a group and measures it, or forgets it if it is gone.
    fn visit(&mut self, index: usize, now_ns: u64) {
        let Some(node) = self.node_mut(index) else { return };

        // The path is taken out of the node while the tree is changed, and put back below.
        let (path, depth, before) = (std::mem::take(&mut node.path), node.depth, node.links);
        let (parent, mut exists) = (node.parent, false);
        for (base, before) in before.into_iter().enumerate() {
            let Some(links) = self.reader.links(base, &path) else {
                // A sibling may have come in its place, which leaves the parent's link count as it was.
                if before.is_some() && index != 0 {
                    self.set_links(index, base, None);
                    self.set_links(parent, base, None);
                    self.unvisited.push(parent);
                }
                continue;
            };
            exists = true;

            // An unchanged link count saves the listing. Some file systems do not count links, and always
            // say 1.
            if before == Some(links) && 1 < links {
                continue;
            }
            self.set_links(index, base, Some(links));
            if depth < DEPTH_MAX {
                self.list(base, index, &path);
            }
        }

        // A group is gone when no hierarchy has it. The root always stays.
        let gone_path = (!exists && index != 0).then(|| path.clone());
        if let Some(node) = self.node_mut(index) {
            node.path = path;
        }
        match gone_path {
            Some(path) => self.remove(index, &path),
            None => self.measure(index, now_ns),
        }
    }

    fn set_links(&mut self, index: usize, base: usize, links: Option<u64>) {
        if let Some(place) = self.node_mut(index).and_then(|node| node.links.get_mut(base)) {
            *place = links;
        }
    }

    /// Adds the children of a group that are not known yet.
    fn list(&mut self, base: usize, parent: usize, path: &[u8]) {
        let mut found = std::mem::take(&mut self.reader.found);
        self.reader.list(base, path, &mut found);
        let depth = self.node(parent).map_or(0, |node| node.depth);
        for child in found.drain(..) {
            // With version 1 the same group shows up in several hierarchies.
            if self.index_by_path.contains_key(&child) {
                continue;
            }
            if NODES_MAX <= self.index_by_path.len() {
                self.refused = self.refused.saturating_add(1);
                continue;
            }

            let index = self.add(&child, depth + 1, parent);
            self.unvisited.push(index);
        }
        self.reader.found = found;
    }

    fn add(&mut self, path: &[u8], depth: usize, parent: usize) -> usize {
        self.last_key += 1;
        let role = match self.node(parent).map(|parent| parent.role) {
            Some(CgroupRole::Machine | CgroupRole::InMachine) => CgroupRole::InMachine,
            _ => match str::from_utf8(path).ok().and_then(Guest::of) {
                Some(Guest::Machine(_)) => CgroupRole::Machine,
                _ => CgroupRole::Plain,
            },
        };
        let node = CgroupNode {
            role,
            path: path.into(),
            depth,
            parent,
            children: 0,
            links: [None; BASES.len()],
            usage: CgroupFields::NONE,
            scores: [0; RANK_MEASURES],
            visited_ns: None,
            key: self.last_key,
        };

        if depth != 0
            && let Some(parent) = self.node_mut(parent)
        {
            parent.children += 1;
        }

        // Nodes refer to their parents by index, so they never move, and free slots are used again.
        let free = self.nodes.iter().position(Option::is_none);
        let index = free.unwrap_or(self.nodes.len());
        if let Some(place) = self.nodes.get_mut(index) {
            *place = Some(node);
        } else {
            self.nodes.push(Some(node));
        }
        self.index_by_path.insert(path.into(), index);
        index
    }

    /// Forgets a group and all below it.
    fn remove(&mut self, gone: usize, path: &[u8]) {
        for index in 0..self.nodes.len() {
            // The slash tells a descendant from a sibling whose name merely begins the same.
            let rest = |node: &CgroupNode| node.path.strip_prefix(path)?.first().copied();
            let below = |node: &mut CgroupNode| index == gone || rest(node) == Some(b'/');
            let Some(node) = self.nodes.get_mut(index).and_then(|place| place.take_if(below))
            else {
                continue;
            };
            self.index_by_path.remove(&node.path);
            if let Some(parent) = self.node_mut(node.parent) {
                parent.children = parent.children.saturating_sub(1);
            }
        }
    }

    /// Reads a group's usage and updates the scores by which it is ranked.
    fn measure(&mut self, index: usize, now_ns: u64) {
        let Some(node) = self.nodes.get_mut(index).and_then(Option::as_mut) else { return };
        let mut usage = CgroupFields::NONE;
        self.reader.measure(&node.path, &mut usage);

        // A group may be reached twice in one reading, and no time has passed for a second rate.
        let before = node.visited_ns.replace(now_ns);
        if before == Some(now_ns) {
            return;
        }

        // The sums take growth and not values, so they do not fall when a group goes.
        if node.depth == 1 && before.is_some() {
            for (sum, field) in self.top_level_sums.iter_mut().zip(COUNTERS) {
                if let (Some(before), Some(now)) = (node.usage.field(field), usage.field(field)) {
                    *sum = sum.saturating_add(growth(before, now));
                }
            }
        }

        // A new group's usage so far is spread over the time since the host started.
        let passed_ns = before.map_or(now_ns, |before| now_ns.saturating_sub(before));
        let cpu = growth(node.usage.field(CPU).unwrap_or(0), usage.field(CPU).unwrap_or(0));
        let io = growth(node.usage.io_bytes(), usage.io_bytes());

        // Memory is ranked by its current size, CPU and I/O by their smoothed rates.
        let [cpu_score, memory_score, io_score] = &mut node.scores;
        smooth_score(cpu_score, per_second(cpu, passed_ns), passed_ns);
        *memory_score = usage.field(MEMORY).unwrap_or(0);
        smooth_score(io_score, per_second(io, passed_ns), passed_ns);
        node.usage = usage;
    }

    /// Computes `other`: the host's totals without the reported groups.
    fn update_other(&mut self) {
        let root = self.root.fields;

        // The root of version 1 does not count disk I/O, and has zeros there.
        let counts =
            |field: usize| root.field(field).is_some() && (self.reader.is_unified() || field < IO);
        let counted_by_root = *self.counted_by_root.get_or_insert_with(|| COUNTERS.map(counts));
        let sources = COUNTERS.into_iter().zip(counted_by_root).zip(self.top_level_sums);
        for (other, ((field, counted_by_root), sum)) in self.remainders.iter_mut().zip(sources) {
            // Version 1 has its counts of operations in a file that is read for reported groups only.
            let is_unknown = !self.reader.is_unified() && IO + 1 < field;
            let total =
                if counted_by_root { root.field(field) } else { Some(sum).filter(|_| !is_unknown) };
            self.other.set(field, other.update(total));
        }

        // Gauges have no history, so a plain subtraction does.
        for field in GAUGES {
            let top_level = self.nodes.iter().flatten().filter(|node| node.depth == 1);
            let sum =
                || top_level.filter_map(|node| node.usage.field(field)).reduce(u64::saturating_add);
            let total = self.root.fields.field(field).or_else(sum);
            let reported = self.reported.iter().filter_map(|reported| reported.fields.field(field));
            let reported = reported.fold(0, u64::saturating_add);
            self.other.set(field, total.map(|total| total.saturating_sub(reported)));
        }
    }

    fn choose(&mut self) {
        let reported = &self.reported;

        // Only leaves are candidates, because a parent's numbers include its children's.
        let candidates = self.nodes.iter().flatten().filter(|node| match node.role {
            CgroupRole::Plain => node.children == 0 && node.depth != 0,
            CgroupRole::Machine => true,
            CgroupRole::InMachine => false,
        });
        let candidates = candidates.map(|node| RankCandidate {
            key: node.key,
            scores: node.scores,
            reported: reported.iter().any(|reported| reported.key == node.key),
        });
        let chosen = self.selector.choose(candidates);

        // A new group under a reported path continues that path's series.
        for reported in &mut self.reported {
            let node = self
                .index_by_path
                .get(&reported.path)
                .and_then(|index| self.nodes.get(*index)?.as_ref());
            reported.key = node.map_or(reported.key, |node| node.key);
        }

        // Groups that stay keep their open files and their last counters.
        self.reported.retain(|reported| chosen.contains(&reported.key));
        for node in self.nodes.iter().flatten().filter(|node| chosen.contains(&node.key)) {
            if !self.reported.iter().any(|reported| reported.key == node.key) {
                self.reported.push(ReportedCgroup::new(node.key, &node.path));
            }
        }
    }
}

fn put_fields(shape: u8, path: &[u8], mask: u32, fields: &CgroupFields, out: &mut ColumnValues) {
    let mut key = [0; 4 + PATH_BYTES_MAX];
    let (first, rest) = key.split_at_mut(4);

    // The mask is part of the key, so that other fields make another entry with other columns.
    first.copy_from_slice(&mask.to_be_bytes());

    // Longer paths were skipped when they were listed.
    let Some(room) = rest.get_mut(..path.len()) else { return };
    room.copy_from_slice(path);

    let mut values = [None; FIELDS];
    let reported = (0..FIELDS).filter(|field| mask & 1 << field != 0);
    let count =
        reported.zip(&mut values).map(|(field, value)| *value = fields.field(field)).count();
    let key = key.get(..4 + path.len()).unwrap_or(&[]);
    if 0 < count {
        out.put(shape, key, values.get(..count).unwrap_or(&[]), CounterRepair::None);
    }
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    if shape == SHAPE_TOTALS {
        return ["strobe_cgroups", "strobe_cgroups_refused"].map(|n| column(n, &[], GAUGE)).into();
    }

    // The key is the mask of fields followed by the path.
    let (mask, path) = key.split_at_checked(4).unwrap_or((&[], &[]));
    let mask = mask.iter().fold(0, |mask, byte| mask << 8 | u32::from(*byte));
    let path = String::from_utf8_lossy(path);

    // The leading `/` keeps a group that is itself called `other` apart from the remainder.
    let path = if shape == SHAPE_OTHER { path.into_owned() } else { format!("/{path}") };
    files::columns(&path, mask)
}

const SHAPE_TOTALS: u8 = 0;
const SHAPE_OTHER: u8 = 1;
const SHAPE_GROUP: u8 = 2;
/// For CPU in ns a second, memory in bytes, and disk I/O in bytes a second.
const RULES: [RankRule; RANK_MEASURES] = [
    RankRule { top: 10, least: 1_000_000 },
    RankRule { top: 10, least: 1 << 20 },
    RankRule { top: 5, least: 4096 },
];
/// All groups are visited within this.
const ROUND_NS: u64 = 10_000_000_000;
/// The time between two choices of the reported groups.
const CHOOSE_NS: u64 = 10_000_000_000;
/// A reading this much early still counts as on time.
const SLACK_NS: u64 = 50_000_000;
/// Files that are read again within this are kept open: each holds a page of the kernel's memory.
const KEEP_NS: u64 = 5_000_000_000;
const NODES_MAX: usize = 16_384;
const DEPTH_MAX: usize = 16;
const TOP_LEVEL_MAX: usize = 32;

#[cfg(test)]
mod tests;
