//! The `zoneinfo` collector, which reads /proc/zoneinfo.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE,
    column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, signed, words};
use strobe_wire::schema::{Column, ColumnKind};

pub(super) const COLLECTOR: Collector = Collector::discovered("zoneinfo", discover)
    .fails_without_proc("zoneinfo")
    .off_by_default()
    .help("pages and watermarks of each memory zone");

pub(super) const FORMAT: FileFormat =
    FileFormat::new(parse, |entry| columns(entry.shape, entry.key, entry.count));

/// One zone, while its lines are read.
struct ZoneValues<'a> {
    heading: &'a [u8],
    values: [Option<u64>; METRICS.len()],
    protection: [Option<u64>; ZONES_MAX],
    protection_count: usize,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_table(roots.procfs.join("zoneinfo"), FileShape::UNTIL_END, FORMAT, "");
}

/// Parses `Node 0, zone DMA` and the lines below it: `min 33`, `protection: (0, 2877, …)`.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut zone = ZoneValues::new(b"");
    for line in lines(bytes) {
        // Only the next heading, or the end of the file, shows that a zone is complete.
        if let Some(heading) = zone_heading(line) {
            zone.put(out);
            zone = ZoneValues::new(heading);
        } else {
            zone.parse_line(line);
        }
    }
    zone.put(out);
}

impl<'a> ZoneValues<'a> {
    fn new(heading: &'a [u8]) -> Self {
        Self {
            heading,
            values: [None; METRICS.len()],
            protection: [None; ZONES_MAX],
            protection_count: 0,
        }
    }

    fn parse_line(&mut self, line: &[u8]) {
        let mut words = words(line);
        let Some(name) = words.next() else { return };
        if name == b"protection:" {
            for (value, word) in self.protection.iter_mut().zip(words) {
                // The numbers stand between brackets and commas.
                let digits = |byte: &u8| byte.is_ascii_digit();
                let first = word.iter().position(digits).unwrap_or(word.len());
                let last = word.iter().rposition(digits).map_or(first, |last| last + 1);
                *value = word.get(first..last).and_then(signed);
                self.protection_count += 1;
            }
        } else if let Some(place) = METRICS.iter().position(|(known, ..)| known.as_bytes() == name)
            && let Some(value) = self.values.get_mut(place)
        {
            *value = words.next().and_then(signed);
        }
    }

    fn put(&self, out: &mut ColumnValues) {
        // Lines before the first heading belong to no zone.
        if self.heading.is_empty() {
            return;
        }

        let protection = self.protection.get(..self.protection_count).unwrap_or(&[]);
        out.put(SHAPE_VALUES, self.heading, &self.values, CounterRepair::None);
        out.put(SHAPE_PROTECTION, self.heading, protection, CounterRepair::None);
    }
}

fn columns(shape: u8, zone: &str, count: usize) -> Vec<Column> {
    let labels = zone_labels(zone);
    if shape == SHAPE_PROTECTION {
        let protection = |at| column(&format!("node_zoneinfo_protection_{at}"), &labels, GAUGE);
        return (0..count).map(protection).collect();
    }
    let named = |(_, name, kind): &(&str, &str, ColumnKind)| {
        column(&format!("node_zoneinfo_{name}"), &labels, *kind)
    };
    METRICS.iter().map(named).collect()
}

/// Returns the `Node 0, zone DMA32` with which a line begins, if it does.
pub(super) fn zone_heading(line: &[u8]) -> Option<&[u8]> {
    let rest = line.strip_prefix(b"Node ")?;
    let mut words = words(rest);
    let (_, zone, name) = (words.next()?, words.next()?, words.next()?);
    if zone != b"zone" || name.is_empty() {
        return None;
    }
    line.get(..line.len() - words.rest().len())
}

pub(super) fn zone_labels(heading: &str) -> [(&'static str, &str); 2] {
    let mut words = heading.split_whitespace().skip(1);
    let node = words.next().unwrap_or("").trim_end_matches(',');
    [("node", node), ("zone", words.nth(1).unwrap_or(""))]
}

const ZONES_MAX: usize = 8;
const SHAPE_VALUES: u8 = 0;
const SHAPE_PROTECTION: u8 = 1;
const METRICS: [(&str, &str, ColumnKind); 34] = [
    ("nr_free_pages", "nr_free_pages", GAUGE),
    ("min", "min_pages", GAUGE),
    ("low", "low_pages", GAUGE),
    ("high", "high_pages", GAUGE),
    ("scanned", "scanned_pages", GAUGE),
    ("spanned", "spanned_pages", GAUGE),
    ("present", "present_pages", GAUGE),
    ("managed", "managed_pages", GAUGE),
    ("nr_active_anon", "nr_active_anon_pages", GAUGE),
    ("nr_inactive_anon", "nr_inactive_anon_pages", GAUGE),
    ("nr_isolated_anon", "nr_isolated_anon_pages", GAUGE),
    ("nr_anon_pages", "nr_anon_pages", GAUGE),
    ("nr_anon_transparent_hugepages", "nr_anon_transparent_hugepages", GAUGE),
    ("nr_active_file", "nr_active_file_pages", GAUGE),
    ("nr_inactive_file", "nr_inactive_file_pages", GAUGE),
    ("nr_isolated_file", "nr_isolated_file_pages", GAUGE),
    ("nr_file_pages", "nr_file_pages", GAUGE),
    ("nr_slab_reclaimable", "nr_slab_reclaimable_pages", GAUGE),
    ("nr_slab_unreclaimable", "nr_slab_unreclaimable_pages", GAUGE),
    ("nr_mlock_stack", "nr_mlock_stack_pages", GAUGE),
    ("nr_kernel_stack", "nr_kernel_stacks", GAUGE),
    ("nr_mapped", "nr_mapped_pages", GAUGE),
    ("nr_dirty", "nr_dirty_pages", GAUGE),
    ("nr_writeback", "nr_writeback_pages", GAUGE),
    ("nr_unevictable", "nr_unevictable_pages", GAUGE),
    ("nr_shmem", "nr_shmem_pages", GAUGE),
    ("nr_dirtied", "nr_dirtied_total", COUNTER),
    ("nr_written", "nr_written_total", COUNTER),
    ("numa_hit", "numa_hit_total", COUNTER),
    ("numa_miss", "numa_miss_total", COUNTER),
    ("numa_foreign", "numa_foreign_total", COUNTER),
    ("numa_interleave", "numa_interleave_total", COUNTER),
    ("numa_local", "numa_local_total", COUNTER),
    ("numa_other", "numa_other_total", COUNTER),
];
