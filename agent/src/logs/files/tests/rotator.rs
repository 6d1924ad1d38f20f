//! A program that writes and rolls its log, and may act between any two system calls of the follower.
//! `STROBE_SEED` is the first seed, and `STROBE_SEEDS` their number.

use super::rig::{Rig, assert_same, gzip, lines};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::Write;
use std::ops::Range;
use std::path::PathBuf;
use strobe_test_support::{TestDir, few_or_all};
use strobe_wire::random::SeededRandom;

#[test]
fn every_line_is_stored_once_whenever_the_rotator_acts() {
    let variable =
        |name, default| std::env::var(name).map_or(default, |text| text.parse::<u64>().unwrap());
    crate::logs::files::file_system::BEFORE_CALL.set(before_system_call);
    strobe_wire::program::log_to_stderr("follower", log::LevelFilter::Debug);
    let first = variable("STROBE_SEED", 0);
    (first..first + variable("STROBE_SEEDS", few_or_all(200, 5000))).for_each(run);
}

#[test]
fn a_copy_that_was_listed_half_written_splits_no_line() {
    crate::logs::files::file_system::BEFORE_CALL.set(before_system_call);
    run(2251);
    run(4480);
}

/// The new lines fill the same bytes as the old ones, so no size shows the rotation.
#[test]
fn a_file_that_is_truncated_and_refilled_at_any_call_is_read_once() {
    thread_local! {
        static ROTATION: RefCell<Option<(usize, Rotator)>> = const { RefCell::new(None) };
    }
    fn rotate_when_due() {
        ROTATION.with_borrow_mut(|rotation| match rotation {
            Some((0, rotator)) => while rotator.take_turn() {},
            Some((calls_left, _)) => *calls_left -= 1,
            None => {}
        });
    }
    crate::logs::files::file_system::BEFORE_CALL.set(rotate_when_due);

    for (count, was_empty) in [(7, false), (7, true), (400, false), (400, true)] {
        for calls in 0..40 {
            println!("{count} lines, after {calls} calls; seen empty first: {was_empty}");
            let mut rig = Rig::in_dir(TestDir::in_memory("files"), "app.log");
            if was_empty {
                rig.write("app.log", 0..0);
            }
            rig.start();
            let (old, new) = (1000..1000 + count, 1000 + count..1000 + 2 * count);
            rig.write("app.log", old.clone());

            let steps = VecDeque::from([
                RotatorStep::Copy("app.log".into(), "app.log.1".into(), 2),
                RotatorStep::Truncate,
                RotatorStep::Write(new.clone()),
            ]);
            let random = SeededRandom::new(0);
            let rotator = Rotator { dir: rig.path(""), steps, random, calls_per_turn: 1 };
            ROTATION.set(Some((calls, rotator)));
            rig.run_for(70_000);

            // It is due now at the latest.
            let (_, mut rotator) = ROTATION.take().unwrap();
            while rotator.take_turn() {}
            rig.run_for(70_000);
            rig.stored.sort_by(|left, right| left.text.cmp(&right.text));
            assert_same(&rig.text(), &lines(old.start..new.end));
        }
    }
}

fn before_system_call() {
    ROTATOR.with_borrow_mut(|rotator| {
        if let Some(rotator) = rotator
            && rotator.random.index(rotator.calls_per_turn) == 0
        {
            rotator.take_turn();
        }
    });
}

struct Rotator {
    dir: PathBuf,
    steps: VecDeque<RotatorStep>,
    random: SeededRandom,
    calls_per_turn: usize,
}

#[derive(Debug)]
enum RotatorStep {
    Write(Range<usize>),
    Rename(String, String),
    /// Extends the second file to so many halves of the first, or of its archive.
    Copy(String, String, usize),
    Truncate,
    Remove(String),
}

#[derive(Debug)]
struct RollingPolicy {
    /// With `N` for the number.
    pattern: &'static str,
    /// Older files get higher numbers. Otherwise each file keeps its name.
    shifts: bool,
    copies: bool,
    compresses: bool,
}

fn run(seed: u64) {
    let mut random = SeededRandom::new(seed);
    let pattern = [
        "app.log.N",
        "app.N.log",
        "app-N.log",
        "appN.log",
        "archive/app-N.log",
        "2026-12/app-2026-12-28-N.log",
    ][random.index(6)];
    let policy = RollingPolicy {
        pattern,
        shifts: random.index(2) == 0,
        copies: pattern == "app.log.N" && random.index(2) == 0,
        compresses: random.index(3) > 0,
    };
    let glob = ["app.log", "*.log", "**/*.log", "**/app*"][random.index(4)];
    println!("STROBE_SEED={seed}: {glob}, {policy:?}");

    // Unlike tmpfs, a disk gives inode numbers out again.
    let mut rig = Rig::in_dir(
        if seed % 8 == 7 { TestDir::new("files") } else { TestDir::in_memory("files") },
        glob,
    );
    rig.has_inotify = random.index(4) > 0;
    rig.write("app.log", 0..1);
    rig.start();

    let mut steps = VecDeque::new();
    let mut count = 1;
    for number in 1..=6 {
        for write in 0..3 {
            if write == 2 {
                steps.extend(policy.roll(number));
            }
            let end = count + [1, 5, 400][random.index(3)];
            steps.push_back(RotatorStep::Write(std::mem::replace(&mut count, end)..end));
        }
    }
    let calls_per_turn = [3, 10, 40][random.index(3)];
    ROTATOR.set(Some(Rotator {
        dir: rig.path(""),
        steps,
        random: SeededRandom::new(!seed),
        calls_per_turn,
    }));

    while ROTATOR.with_borrow_mut(|rotator| rotator.as_mut().unwrap().take_turn()) {
        if random.index(12) == 0 {
            println!("kill");
            rig.kill();
            rig.launch();
        }
        rig.run_for(100);
    }
    rig.run_for(70_000);

    // The rotator writes nothing between a copy and its truncation.
    assert!(!rig.gaps().concat().contains("after the file was copied"), "{:?}", rig.gaps());
    rig.stored.retain(|entry| !entry.is_gap);
    rig.stored
        .sort_by_key(|entry| entry.text.split(' ').nth(1).and_then(|it| it.parse::<usize>().ok()));
    assert_same(&rig.text(), &lines(0..count));
}

impl RollingPolicy {
    fn roll(&self, number: usize) -> Vec<RotatorStep> {
        use RotatorStep::*;
        let plain = |number: usize| self.pattern.replace('N', &number.to_string());
        let kept = |number| plain(number) + if self.compresses { ".gz" } else { "" };
        let copy = |from: String, to: String| {
            (0..=2).map(move |halves| Copy(from.clone(), to.clone(), halves))
        };

        let mut steps = Vec::from_iter(
            (1..number).rev().filter(|_| self.shifts).map(|it| Rename(kept(it), kept(it + 1))),
        );
        let number = if self.shifts { 1 } else { number };
        match self.copies {
            true => steps.extend(copy("app.log".into(), plain(number)).chain([Truncate])),
            false => steps.extend([Rename("app.log".into(), plain(number)), Write(0..0)]),
        }
        if self.compresses {
            steps.extend(copy(plain(number), kept(number)).chain([Remove(plain(number))]));
        }
        steps
    }
}

impl Rotator {
    /// Returns whether steps are left.
    fn take_turn(&mut self) -> bool {
        let path = |name: &str| self.dir.join(name);
        let open = |name: &str| File::options().create(true).append(true).open(path(name)).unwrap();
        let count = [1, 1, 1, 2, 4, 12][self.random.index(6)].min(self.steps.len());
        for step in self.steps.drain(..count) {
            println!("{step:?}");
            match step {
                RotatorStep::Write(numbers) => {
                    open("app.log").write_all(lines(numbers).as_bytes()).unwrap();
                }
                RotatorStep::Rename(from, to) => {
                    fs::create_dir_all(path(&to).parent().unwrap()).unwrap();
                    fs::rename(path(&from), path(&to)).unwrap();
                }
                RotatorStep::Copy(from, to, halves) => {
                    let plain = fs::read(path(&from)).unwrap();
                    let bytes = if from == "app.log" { plain } else { gzip(&plain) };
                    let present = usize::try_from(open(&to).metadata().unwrap().len()).unwrap();
                    open(&to).write_all(&bytes[present..bytes.len() * halves / 2]).unwrap();
                }
                RotatorStep::Truncate => open("app.log").set_len(0).unwrap(),
                RotatorStep::Remove(name) => fs::remove_file(path(&name)).unwrap(),
            }
        }
        !self.steps.is_empty()
    }
}

thread_local! {
    static ROTATOR: RefCell<Option<Rotator>> = const { RefCell::new(None) };
}
