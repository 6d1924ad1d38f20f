//! Trees of processes, and what comes of them.
#![expect(clippy::indexing_slicing, reason = "a test may panic")]

use super::*;
use crate::collectors::common::{ParseOutcome, VanishPolicy};
use std::collections::BTreeMap;
use strobe_test_support::TestDir;
use strobe_wire::random::SeededRandom;

const SECOND: u64 = 1_000_000_000;
const PAGE: u64 = 4096;

/// A /proc in a directory of its own.
struct Tree(TestDir);

impl Tree {
    fn new(name: &str) -> Self {
        Self(TestDir::in_memory(name))
    }

    fn host(&self, ticks: u64, kib: u64) {
        let text = format!("cpu  {ticks} 0 0 999 5 5 5 5 0 0\ncpu0 1 2 3\n");
        std::fs::write(self.0.join("stat"), text).unwrap();
        let text = format!("nr_free_pages 5\npgpgin {kib}\npgpgout 0\n");
        std::fs::write(self.0.join("vmstat"), text).unwrap();
    }

    fn process(&self, pid: u64, started: u64, (ticks, pages, read): (u64, u64, u64)) {
        let dir = self.0.join(pid.to_string());
        std::fs::create_dir_all(&dir).unwrap();
        let text = format!(
            "{pid} (p{pid}) S 1 1 1 0 -1 4194560 1 0 3 0 {ticks} 0 0 0 20 0 3 0 {started} 9 {pages} 1"
        );
        std::fs::write(dir.join("stat"), text).unwrap();
        let text =
            format!("rchar: 1\nread_bytes: {read}\nwrite_bytes: 0\ncancelled_write_bytes: 0\n");
        std::fs::write(dir.join("io"), text).unwrap();
    }

    fn end(&self, pid: u64) {
        // The kernel answers ESRCH to who kept it open; a file that is emptied says as little.
        let dir = self.0.join(pid.to_string());
        std::fs::write(dir.join("stat"), "").unwrap();
        std::fs::write(dir.join("io"), "").unwrap();
        std::fs::remove_dir_all(dir).unwrap();
    }
}

fn read(
    tasks: &mut ProcessTable,
    out: &mut ColumnValues,
    now_ns: u64,
) -> (BTreeMap<String, Option<u64>>, bool) {
    tasks.read(now_ns);
    out.begin();
    tasks.put(out);
    let changed = out.end() == ParseOutcome::Changed;
    if changed {
        out.begin_learning();
        tasks.put(out);
        out.end_learning();
    }
    let columns = out.entries().iter().flat_map(|entry| {
        let columns = columns(entry.shape, &entry.key);
        assert_eq!(columns.len(), entry.count);
        columns
    });
    let named = columns.enumerate().map(|(at, column)| {
        let labels: Vec<_> = column.labels.0.iter().map(|(_, value)| value.as_str()).collect();
        let name = column.name.strip_prefix("strobe_process").unwrap();
        (format!("{name}{{{}}}", labels.join(",")), out.value(at))
    });
    (named.collect(), changed)
}

#[test]
fn the_busiest_and_largest_are_named_and_the_rest_is_exact() {
    let tree = Tree::new("top");
    let write = |second: u64| {
        for pid in 1..=40 {
            // The first twenty use the processors, the last twenty memory.
            let busy = pid.min(20) % 20;
            tree.process(pid, 7, (1000 + second * busy, 1000 * pid, 0));
        }
        tree.host(5_000_000 + second * 300, 77);
    };
    write(0);
    let (mut tasks, mut out) =
        (ProcessTable::new(&tree.0, PAGE), ColumnValues::new(VanishPolicy::RemoveColumns));
    read(&mut tasks, &mut out, 100 * SECOND);
    let mut last = BTreeMap::new();
    for second in 1..=31 {
        write(second);
        last = read(&mut tasks, &mut out, (100 + second) * SECOND).0;
    }
    for (name, wanted) in [
        ("_cpu_seconds_total{p19,19}", Some(1000 + 31 * 19)),
        ("_cpu_seconds_total{p10,10}", Some(1000 + 31 * 10)),
        ("_resident_bytes{p40,40}", Some(40_000 * PAGE)),
        ("_read_bytes_total{p40,40}", Some(0)),
        ("_read_bytes_total{other}", Some(0)),
        ("es{}", Some(40)),
    ] {
        assert_eq!(last.get(name).copied().flatten(), wanted, "{name} {last:?}");
    }
    assert_eq!(last.get("_cpu_seconds_total{p2,2}"), None);
    let memory = last.iter().filter(|(name, _)| name.starts_with("_resident_bytes"));
    assert_eq!(memory.map(|(_, value)| value.unwrap()).sum::<u64>(), 820_000 * PAGE);
}

/// Sixty processes that come and go, and numbers that are given again: what is reported by name and
/// `other` add up to what the host used, and nothing falls.
#[test]
fn processes_come_and_go_and_numbers_are_given_again() {
    (1..=5).for_each(come_and_go);
}

fn come_and_go(seed: u64) {
    let tree = Tree::new(&format!("churn-{seed}"));
    let mut random = SeededRandom::new(seed);
    let mut roll = |below: u64| random.below(below);
    let mut used: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    let (mut tasks, mut out) =
        (ProcessTable::new(&tree.0, PAGE), ColumnValues::new(VanishPolicy::RemoveColumns));
    let (mut host, mut first, mut reported) = (10_000, 10_000, 0);
    let mut before: BTreeMap<String, u64> = BTreeMap::new();
    let mut changes = 0;
    for second in 0..60 {
        for pid in 1..=60 {
            if used.contains_key(&pid) && roll(15) == 0 {
                host += 3;
                used.remove(&pid);
                tree.end(pid);
            }
            if !used.contains_key(&pid) && roll(6) == 0 {
                used.insert(pid, (100 + second, 0));
            }
        }
        for (pid, (started, ticks)) in &mut used {
            let busy = roll(3) * roll(100);
            *ticks += busy;
            host += busy;
            tree.process(*pid, *started, (*ticks, roll(1000), 0));
        }
        tree.host(host, 0);
        if second == 0 {
            first = host;
        }
        let (values, changed) = read(&mut tasks, &mut out, (100 + second) * SECOND);
        changes += u64::from(changed);
        before.retain(|name, _| values.contains_key(name));
        for (name, value) in &values {
            let Some(now) = value.filter(|_| name.starts_with("_cpu")) else { continue };
            if let Some(before) = before.insert(name.clone(), now) {
                assert!(!name.contains("other") || before <= now, "{second}: other fell");
                reported += growth(before, now);
            }
        }
        let named = values.keys().filter(|name| name.starts_with("_cpu")).count();
        assert!(named <= 26, "{named}");
    }
    assert_eq!(reported, host - first);
    assert!(changes <= 7, "the set is chosen once in ten seconds: {changes}");
}

#[test]
fn this_host_is_read() {
    let (mut tasks, mut out) = (
        ProcessTable::new(Path::new("/proc"), PAGE),
        ColumnValues::new(VanishPolicy::RemoveColumns),
    );
    let (values, changed) = read(&mut tasks, &mut out, 100 * SECOND);
    assert!(changed && values["_cpu_seconds_total{other}"] == Some(0));
    assert!(Some(1) < values["es{}"]);
    assert!(
        values.keys().any(|name| name.starts_with("_resident_bytes") && !name.contains("other"))
    );
}

/// A number that is given again between two choices is not reported as the one before.
#[test]
fn another_process_of_a_number_is_another() {
    let tree = Tree::new("again");
    tree.process(7, 50, (1000, 5000, 0));
    tree.host(9000, 0);
    let (mut tasks, mut out) =
        (ProcessTable::new(&tree.0, PAGE), ColumnValues::new(VanishPolicy::RemoveColumns));
    let (values, _) = read(&mut tasks, &mut out, 100 * SECOND);
    assert_eq!(values["_cpu_seconds_total{p7,7}"], Some(1000));
    tree.end(7);
    tree.process(7, 9950, (3, 9000, 0));
    let (values, _) = read(&mut tasks, &mut out, 101 * SECOND);
    assert_eq!((values["_cpu_seconds_total{p7,7}"], values["_resident_bytes{p7,7}"]), (None, None));
    tree.end(7);
    let (values, changed) = read(&mut tasks, &mut out, 110 * SECOND);
    assert!(changed && !values.contains_key("_cpu_seconds_total{p7,7}"));
}

#[test]
fn a_reported_process_gets_the_name_of_the_program_that_it_executes() {
    let tree = Tree::new("exec");
    tree.host(1000, 0);
    tree.process(5, 7, (100, 1000, 0));
    let (mut tasks, mut out) =
        (ProcessTable::new(&tree.0, PAGE), ColumnValues::new(VanishPolicy::RemoveColumns));
    assert!(read(&mut tasks, &mut out, 100 * SECOND).0.contains_key("_resident_bytes{p5,5}"));

    let stat = tree.0.join("5/stat");
    std::fs::write(&stat, std::fs::read_to_string(&stat).unwrap().replace("p5", "java")).unwrap();
    let last = (101..200).map(|second| read(&mut tasks, &mut out, second * SECOND).0).last();
    let last = last.unwrap();
    assert!(last.contains_key("_resident_bytes{java,5}"), "{last:?}");
    assert!(!last.contains_key("_resident_bytes{p5,5}"), "{last:?}");
}
