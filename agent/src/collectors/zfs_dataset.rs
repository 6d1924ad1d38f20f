//! The `zfs_dataset` collector, which reads the kstat of each dataset. In node_exporter it is part of `zfs`.
//!
//! A host may have thousands. Apart from `zfs`, they cannot use up its budgets or hold up the state of the pools.

use super::common::{Collector, DiscoveredFiles, FileRoots};
use super::zfs::KSTAT_FORMAT;
use crate::kernel::open_file::FileShape;
use crate::kernel::sysfs::{list_names, read_text};
use std::path::Path;
use strobe_wire::shared_sort::SharedSort;

pub(super) const COLLECTOR: Collector = Collector::discovered("zfs_dataset", discover)
    .part_of("zfs")
    .expensive()
    .help("reads and writes of each dataset");

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.procfs.join("spl/kstat/zfs");
    for pool in list_names(&base) {
        let dir = base.join(&pool);
        for file in dataset_files(&dir) {
            if !found.has_room_for_table() {
                found.refused += DATASET_COLUMNS_MIN;
                continue;
            }

            // A dataset's file is named by its id, and has the name inside.
            let path = dir.join(file);
            let text = read_text(&path).unwrap_or_default();
            let Some(dataset) = text.lines().find_map(dataset_name) else { continue };
            let subject = format!("zfs_zpool_dataset\n{pool}\n{dataset}");
            found.add_table(path, FileShape::UNTIL_END, KSTAT_FORMAT, &subject);
        }
    }
}

/// Lists all of them, unlike [`list_names`], so that those without room can be counted.
fn dataset_files(pool: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(pool).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let mut files: Vec<String> = names.filter(|name| name.starts_with("objset-")).collect();
    files.shared_sort_by(String::cmp);
    files
}

/// Parses `dataset_name 7 tank/my data`, in which the name is the rest of the line.
fn dataset_name(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("dataset_name")?.trim_start();
    let (_, name) = rest.split_once(char::is_whitespace)?;
    Some(name.trim()).filter(|name| !name.is_empty())
}

/// OpenZFS 2.2 adds those of the intent log.
const DATASET_COLUMNS_MIN: u64 = 6;

#[cfg(test)]
mod tests {
    use super::dataset_name;

    /// `tank/my data` and `tank/my music` are two data sets.
    #[test]
    fn a_data_set_may_have_blanks_in_its_name() {
        let name = |line| dataset_name(line);
        assert_eq!(name("dataset_name                    7    tank/my data"), Some("tank/my data"));
        assert_eq!(name("writes                          4    6"), None);
    }
}
