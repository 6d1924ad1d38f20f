//! Random writes, rotations, outages and crashes. Rotations proceed one system call at a time, with the follower
//! running in between. `STROBE_SEED` is the first seed, and `STROBE_SEEDS` their number.

use super::rig::{BrokerLink, Rig, assert_same, gzip};
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::Write;
use strobe_test_support::TestDir;
use strobe_test_support::few_or_all;
use strobe_wire::random::SeededRandom;

#[test]
fn every_line_is_stored_once_and_in_order() {
    let variable =
        |name, default| std::env::var(name).map_or(default, |text| text.parse::<u64>().unwrap());
    let first = variable("STROBE_SEED", 0);
    for seed in first..first + variable("STROBE_SEEDS", few_or_all(20, 60)) {
        println!("STROBE_SEED={seed}");
        run(seed);
    }
}

/// A program with its log, and the logrotate that rotates it.
struct RotatedLog {
    name: &'static str,
    file: File,
    /// It is written before the first line of each file.
    header: String,
    written: String,
    line_count: usize,
    is_copied: bool,
    /// The number from which rotated files are compressed.
    compressed_from: usize,
    rotation_count: usize,
    steps: VecDeque<RotationStep>,
}

#[derive(Debug)]
enum RotationStep {
    Shift(usize),
    Rename,
    Create,
    Reopen,
    CopyHalf,
    Copy,
    Truncate,
    CompressHalf,
    Compress,
    RemoveOriginal,
}

fn run(seed: u64) {
    let mut random = SeededRandom::new(seed);
    let dir = if seed % 8 == 7 { TestDir::new("files") } else { TestDir::in_memory("files") };
    let mut rig = Rig::in_dir(dir, ["*.log", "*.log*"][random.index(2)]);
    rig.has_inotify = random.index(4) > 0;
    rig.open_files_max = [2, 16][random.index(2)];
    let mut logs = ["a.log", "b.log"].map(|name| RotatedLog {
        name,
        file: rig.open(name),
        header: "the same header in every file\n".repeat([0, 1, 200][random.index(3)]),
        written: String::new(),
        line_count: 0,
        is_copied: random.index(2) == 0,
        compressed_from: [1, 2, usize::MAX][random.index(3)],
        rotation_count: 0,
        steps: VecDeque::new(),
    });
    // If the very first file is empty when it is last seen, nothing shows whether its successors are complete.
    logs.iter_mut().for_each(|log| log.write(1));
    rig.start();

    for _ in 0..300 {
        let log = &mut logs[random.index(2)];
        match (random.index(20), rig.follower.is_some()) {
            (0..5, _) => log.write([1, 1, 3, 20, 20, 1500][random.index(6)]),
            (5..12, _) => log.rotate(&rig),
            (12, true) => {
                rig.link = [BrokerLink::Up, BrokerLink::LosesAcknowledgements, BrokerLink::Down]
                    [random.index(3)];
            }
            (13, true) if random.index(3) == 0 => rig.stop(),
            (13, true) => rig.kill(),
            (12 | 13, false) => rig.launch(),
            (14, true) => rig.step(),
            (_, true) => rig.run_for([100, 100, 100, 600, 3000, 20_000][random.index(6)]),
            (_, false) => {}
        }
    }

    for log in &mut logs {
        while !log.steps.is_empty() {
            log.rotate(&rig);
        }
    }
    rig.link = BrokerLink::Up;
    if rig.follower.is_none() {
        rig.launch();
    }
    rig.run_for(40_000);

    assert_eq!(rig.gaps(), [""; 0]);
    for log in logs {
        let filename = rig.path(log.name).display().to_string();
        let entries = rig.stored.iter().filter(|entry| entry.labels[0].value == filename);
        assert_same(
            &entries.map(|entry| format!("{}\n", entry.text)).collect::<String>(),
            &log.written,
        );
    }
}

impl RotatedLog {
    fn write(&mut self, count: usize) {
        // copytruncate itself loses what is written between the copy and the truncation.
        if matches!(self.steps.front(), Some(RotationStep::Truncate)) {
            return;
        }
        let mut text = if self.file.metadata().unwrap().len() == 0 {
            self.header.clone()
        } else {
            String::new()
        };
        for _ in 0..count {
            self.line_count += 1;
            text += &format!("line {} of {}\n", self.line_count, self.name);
        }
        println!("{}: write up to {}", self.name, self.line_count);
        self.file.write_all(text.as_bytes()).unwrap();
        self.written += &text;
    }

    fn rotate(&mut self, rig: &Rig) {
        use RotationStep::*;
        let Some(step) = self.steps.pop_front() else {
            self.steps.extend((1..=self.rotation_count).rev().map(Shift));
            self.steps.extend(if self.is_copied {
                [CopyHalf, Copy, Truncate]
            } else {
                [Rename, Create, Reopen]
            });
            self.rotation_count += 1;
            if self.rotation_count >= self.compressed_from {
                self.steps.extend([CompressHalf, Compress, RemoveOriginal]);
            }
            return;
        };

        println!("{}: {step:?}", self.name);
        let name = self.name;
        let first = &format!("{name}.1");
        let plain = &format!("{name}.{}", self.compressed_from);
        let archive = &format!("{plain}.gz");
        let extend = |to: &str, bytes: &[u8], share: usize| {
            let present = usize::try_from(rig.open(to).metadata().unwrap().len()).unwrap();
            rig.append(to, &bytes[present..bytes.len() / share]);
        };
        match step {
            Shift(number) => {
                let extension = if number >= self.compressed_from { ".gz" } else { "" };
                rig.rename(
                    &format!("{name}.{number}{extension}"),
                    &format!("{name}.{}{extension}", number + 1),
                );
            }
            Rename => rig.rename(name, first),
            Create => drop(rig.open(name)),
            Reopen => self.file = rig.open(name),
            CopyHalf => extend(first, &fs::read(rig.path(name)).unwrap(), 2),
            Copy => extend(first, &fs::read(rig.path(name)).unwrap(), 1),
            Truncate => rig.truncate(name),
            CompressHalf => extend(archive, &gzip(&fs::read(rig.path(plain)).unwrap()), 2),
            Compress => {
                extend(archive, &gzip(&fs::read(rig.path(plain)).unwrap()), 1);
                rig.open(archive)
                    .set_modified(rig.path(plain).metadata().unwrap().modified().unwrap())
                    .unwrap();
            }
            RemoveOriginal => rig.remove(plain),
        }
    }
}
