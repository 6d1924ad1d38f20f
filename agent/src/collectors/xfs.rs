//! The `xfs` collector, which reads `/sys/fs/xfs/*/stats/stats`.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::sysfs::list_names;
use crate::kernel::text::{lines, number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector =
    Collector::discovered("xfs", discover).watches("fs/xfs").help("operations of each file system");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.subject));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("fs/xfs");

    // `stats` holds the sum over all file systems.
    for device in list_names(&base).iter().filter(|name| *name != "stats") {
        found.add_table(base.join(device).join("stats/stats"), FileShape::Whole, FORMAT, device);
    }
}

/// Parses `extent_alloc 4260849 125170297 4618726 131131897`, a line for each kind of operation.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut values = [None; METRICS.len()];
    for line in lines(bytes) {
        let mut words = words(line);
        let Some(label) = words.next() else { continue };
        for (at, word) in words.enumerate() {
            let is_this_field =
                |(line, field, _): &(&str, usize, &str)| line.as_bytes() == label && *field == at;
            if let Some(value) =
                METRICS.iter().position(is_this_field).and_then(|at| values.get_mut(at))
            {
                *value = number(word);
            }
        }
    }

    if values.iter().any(Option::is_some) {
        out.put(0, b"", &values, CounterRepair::None);
    }
}

fn columns(device: &str) -> Vec<Column> {
    let labels = [("device", device)];
    METRICS
        .iter()
        .map(|(_, _, name)| column(&format!("node_xfs_{name}_total"), &labels, COUNTER))
        .collect()
}

/// Line, field of it, metric.
const METRICS: [(&str, usize, &str); 39] = [
    ("extent_alloc", 0, "extent_allocation_extents_allocated"),
    ("extent_alloc", 1, "extent_allocation_blocks_allocated"),
    ("extent_alloc", 2, "extent_allocation_extents_freed"),
    ("extent_alloc", 3, "extent_allocation_blocks_freed"),
    ("abt", 0, "allocation_btree_lookups"),
    ("abt", 1, "allocation_btree_compares"),
    ("abt", 2, "allocation_btree_records_inserted"),
    ("abt", 3, "allocation_btree_records_deleted"),
    ("blk_map", 0, "block_mapping_reads"),
    ("blk_map", 1, "block_mapping_writes"),
    ("blk_map", 2, "block_mapping_unmaps"),
    ("blk_map", 3, "block_mapping_extent_list_insertions"),
    ("blk_map", 4, "block_mapping_extent_list_deletions"),
    ("blk_map", 5, "block_mapping_extent_list_lookups"),
    ("blk_map", 6, "block_mapping_extent_list_compares"),
    ("bmbt", 0, "block_map_btree_lookups"),
    ("bmbt", 1, "block_map_btree_compares"),
    ("bmbt", 2, "block_map_btree_records_inserted"),
    ("bmbt", 3, "block_map_btree_records_deleted"),
    ("dir", 0, "directory_operation_lookup"),
    ("dir", 1, "directory_operation_create"),
    ("dir", 2, "directory_operation_remove"),
    ("dir", 3, "directory_operation_getdents"),
    ("ig", 0, "inode_operation_attempts"),
    ("ig", 1, "inode_operation_found"),
    ("ig", 2, "inode_operation_recycled"),
    ("ig", 3, "inode_operation_missed"),
    ("ig", 4, "inode_operation_duplicates"),
    ("ig", 5, "inode_operation_reclaims"),
    ("ig", 6, "inode_operation_attribute_changes"),
    ("rw", 0, "write_calls"),
    ("rw", 1, "read_calls"),
    ("vnodes", 0, "vnode_active"),
    ("vnodes", 1, "vnode_allocate"),
    ("vnodes", 2, "vnode_get"),
    ("vnodes", 3, "vnode_hold"),
    ("vnodes", 4, "vnode_release"),
    ("vnodes", 5, "vnode_reclaim"),
    ("vnodes", 6, "vnode_remove"),
];
