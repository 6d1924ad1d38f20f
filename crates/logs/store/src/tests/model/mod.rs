//! Random operations on a faulty disk, compared with a plain list of lines.
//!
//! `STROBE_SEEDS=N` tries N seeds, from `STROBE_SEED` on.

mod checks;
mod lines;
mod operations;

use super::faulty_disk::FaultyDisk;
use super::support::TestStore;
use crate::{ArrivalCursor, LogSnapshot, LogStoreConfig};
use lines::ModelLine;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use strobe_test_support::TestDir;
use strobe_wire::random::SeededRandom;

struct World {
    random: SeededRandom,
    disk: Rc<RefCell<FaultyDisk>>,
    config: LogStoreConfig,
    now_ns: i64,
    /// Every line that was ever made. Its text begins with its place here.
    lines: Vec<ModelLine>,
    /// The lines of each source, in order.
    sources: Vec<Vec<usize>>,
    deletions: usize,
    old_snapshot: Option<(LogSnapshot, BTreeSet<usize>)>,
    cursor: ArrivalCursor,
    /// The lines that were committed since `cursor`.
    untailed: Vec<usize>,
    opened: Option<TestStore>,
    dir: TestDir,
}

#[test]
fn scans_match_the_model_whatever_fails() {
    let setting = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = setting("STROBE_SEED").unwrap_or(0);
    for seed in first..first + setting("STROBE_SEEDS").unwrap_or(8) {
        println!("STROBE_SEED={seed}");
        let mut world = World::new(seed);
        for _ in 0..300 {
            world.step();
        }
        world.finish();
    }
}
