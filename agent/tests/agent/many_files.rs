//! A host may have more ZFS datasets than `ulimit -n` allows open files. The state of its pools must still be reported.

#![expect(clippy::unwrap_used, reason = "a broken test may panic; its helpers are no tests")]

use crate::tree::Tree;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::process::Command;

/// A server with more datasets in its first pool, each with `counters` series, and a degraded pool after it.
fn storage_server(name: &str, datasets: usize, counters: usize) -> Tree {
    let mut text = include_str!("../../../tests/fixtures/trees/server.tree").to_owned();
    let lines: Vec<_> = (0..counters).map(|counter| format!("counter{counter} 4 7\\n")).collect();
    for number in 0..datasets {
        let path = format!("proc/spl/kstat/zfs/bulk/objset-0x{number:x}");
        let head = format!("name type data\\ndataset_name 7 bulk/{number}\\n");
        writeln!(text, "{path}\t{head}{}", lines.concat()).unwrap();
    }
    text.push_str("proc/spl/kstat/zfs/bulk/state\tONLINE\\n\n");
    text.push_str("proc/spl/kstat/zfs/vault/state\tDEGRADED\\n\n");
    Tree::unpack(name, &text)
}

fn sample_once(tree: &Tree, files_max: usize, flags: &[&str]) -> String {
    let output = Command::new("sh")
        .args(["-c", &format!("ulimit -n {files_max} && exec \"$@\""), "sh"])
        .args([env!("CARGO_BIN_EXE_strobe-agent"), "--once", "--rootfs", &tree.path("")])
        .args(["--procfs", &tree.path("proc"), "--sysfs", &tree.path("sys")])
        .args(flags)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn series_names(text: &str) -> Vec<&str> {
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    let names = samples.filter_map(|line| Some(line.rsplit_once(' ')?.0));

    // Sockets are those of this machine and not of the tree, and other programs open and close them.
    names.filter(|name| !name.contains("port=\"")).collect()
}

fn count(text: &str, prefix: &str) -> usize {
    text.lines().filter(|line| line.starts_with(prefix)).count()
}

#[test]
fn a_low_limit_on_open_files_costs_no_series() {
    let tree = storage_server("many-datasets", 1100, 6);
    let unlimited = sample_once(&tree, 4096, &[]);
    assert_eq!(count(&unlimited, "node_zfs_zpool_dataset_counter0{"), 1100);
    assert_eq!(count(&unlimited, DEGRADED), 1);

    for files_max in [1024, 256, 64] {
        let limited = sample_once(&tree, files_max, &[]);
        let [limited, unlimited] =
            [&limited, &unlimited].map(|text| BTreeSet::from_iter(series_names(text)));
        let differing = Vec::from_iter(limited.symmetric_difference(&unlimited).take(10));
        assert!(differing.is_empty(), "{files_max} files: {differing:?}");
    }
}

#[test]
fn datasets_beyond_the_limit_of_series_are_counted_and_cost_no_pool_its_state() {
    let tree = storage_server("too-many-datasets", 2200, 25);
    let text = sample_once(&tree, 1024, &[]);
    assert_eq!(count(&text, DEGRADED), 1);

    let refused =
        text.lines().find_map(|line| line.strip_prefix("strobe_sampler_columns_refused "));
    let refused: usize = refused.unwrap().parse().unwrap();
    let reported = count(&text, "node_zfs_zpool_dataset_counter");
    assert!(31_000 < reported && 0 < refused, "{reported} reported, {refused} refused");
    assert!((55_000..55_100).contains(&(reported + refused)), "{reported} + {refused}");
}

#[test]
fn the_flag_that_disables_zfs_also_disables_its_datasets() {
    let tree = storage_server("no-zfs", 1, 1);
    assert_eq!(count(&sample_once(&tree, 1024, &["--no-collector.zfs"]), "node_zfs_"), 0);
}

const DEGRADED: &str = "node_zfs_zpool_state{state=\"degraded\",zpool=\"vault\"} 1";
