//! What the model test does to the store.

use super::World;
use super::lines::{SERVICES, SOURCES, WORDS};
use crate::config::{MINUTE_NS, SECOND_NS};
use crate::tests::faulty_disk::FaultyDisk;
use crate::tests::support::*;
use crate::{ArrivalCursor, LogDeletion, RetentionRule, check};
use strobe_test_support::TestDir;
use strobe_wire::random::SeededRandom;

impl World {
    pub(super) fn new(seed: u64) -> Self {
        let mut config = unlimited();
        if seed % 2 == 1 {
            config.retention_ms = 2 * 3_600_000;
        }
        if seed % 4 == 3 {
            let rule = |service, retention_ms| RetentionRule {
                matchers: service_is(service),
                retention_ms,
            };
            config.retention_rules = vec![rule("api", 1_200_000), rule("db", 5 * 3_600_000)];
        }

        let mut world = Self {
            random: SeededRandom::new(seed),
            disk: FaultyDisk::install(SeededRandom::new(!seed)),
            config,
            now_ns: START_NS,
            lines: Vec::new(),
            sources: vec![Vec::new(); SOURCES],
            deletions: 0,
            old_snapshot: None,
            cursor: ArrivalCursor::default(),
            untailed: Vec::new(),
            opened: None,
            dir: TestDir::in_memory("log-model"),
        };
        world.reopen();
        world
    }

    pub(super) fn step(&mut self) {
        match self.random.index(100) {
            0..35 => self.send_runs(),
            35..42 => self.push(),
            42..52 => self.tick(),
            52..58 => drop(self.store().writer.seal_now()),
            58..74 => self.work(),
            74 => {
                let now_ns = self.now_ns;
                drop(self.store().maintenance.compact_all(now_ns));
            }
            75..78 => self.delete(),
            78..82 => self.disk.borrow_mut().calls_left = Some(self.random.index(40)),
            82..85 => self.disk.borrow_mut().failure_rate = [0, 0, 5, 30][self.random.index(4)],
            85..87 => self.check_old_snapshot(),
            87..90 => self.check_tail(),
            _ => self.check_random_scan(),
        }
        self.restart_if_dead();
    }

    /// Without faults, everything gets compacted and processed.
    pub(super) fn finish(&mut self) {
        self.disk.borrow_mut().calls_left = Some(0);
        self.restart_if_dead();
        self.disk.borrow_mut().failure_rate = 0;
        self.store().compact();
        self.store().pass(0);
        let entries = self.check_everything();

        let stats = self.store().store.stats();
        assert_eq!(
            stats.plain_segments + stats.head_bytes + stats.pending_deletions + stats.damaged,
            0
        );
        assert_eq!(files_named(&self.dir, "seg").len() as u64, stats.segments);
        assert_eq!(files_named(&self.dir, "gone").len(), 0);
        assert!(stats.wal_bytes < 10);
        let report = check(&self.dir).unwrap();
        assert_eq!(report.damage, [""; 0]);
        assert_eq!(report.entries, stats.entries);
        if self.config.retention_ms == 0 {
            assert_eq!(report.entries, entries as u64, "what was deleted is gone from the disk");
        }
    }

    pub(super) fn store(&mut self) -> &mut TestStore {
        self.opened.as_mut().unwrap()
    }

    fn send_runs(&mut self) {
        let mut sent = Vec::new();
        for _ in 0..=self.random.index(4) {
            let source = self.random.index(SOURCES);
            let before = self.sources[source].len();
            for _ in 0..=self.random.index(5) {
                self.write_record(Some(source), SERVICES[source % 3]);
            }

            // Mostly the new lines; sometimes also old ones, or not all, which leaves a hole.
            let all = self.sources[source].len();
            let from = match self.random.index(6) {
                0 => before.saturating_sub(self.random.index(12)),
                1 => self.random.index(all),
                _ => before,
            };
            let numbers = self.sources[source][from..all.min(from + 25)].to_vec();
            let run = self.run_of(&numbers);
            self.store().writer.append(&run).unwrap();
            sent.extend(numbers);

            // Freezing the head must leave out what is not committed yet.
            if self.random.one_in(20) {
                drop(self.store().writer.seal_now());
            }
        }
        self.commit(&sent);
    }

    /// Retries as a client does, and sometimes although it has succeeded.
    fn push(&mut self) {
        let service = SERVICES[self.random.index(3)];
        let first = self.lines.len();
        for _ in 0..=self.random.index(6) {
            self.write_record(None, service);
        }
        let numbers: Vec<_> = (first..self.lines.len()).collect();
        let entries = self.pack(&numbers);
        let keys: Vec<_> = numbers.iter().map(|&number| number as u64 + 1).collect();
        loop {
            self.store().writer.append_pushed(&labels(service), &entries, &keys).unwrap();
            let is_committed = self.commit(&numbers);
            self.restart_if_dead();
            if is_committed && !self.random.one_in(3) {
                return;
            }
        }
    }

    fn commit(&mut self, numbers: &[usize]) -> bool {
        let is_committed = self.store().writer.commit().is_ok();
        for &number in numbers {
            let line = &mut self.lines[number];
            if is_committed && !line.is_committed {
                line.is_committed = true;
                self.untailed.push(number);
            }
            line.has_failed |= !line.is_committed;
        }
        is_committed
    }

    fn tick(&mut self) {
        self.now_ns += if self.random.one_in(4) { 20 * MINUTE_NS } else { 10 * SECOND_NS };
        let now_ns = self.now_ns;
        self.store().now_ns = now_ns;
        drop(self.store().writer.on_tick(now_ns));
    }

    fn work(&mut self) {
        let now_ns = self.now_ns;
        for _ in 0..=self.random.index(8) {
            drop(self.store().maintenance.work(now_ns));
        }
    }

    fn delete(&mut self) {
        self.deletions += 1;
        let service = SERVICES[self.random.index(3)];
        let word = (!self.random.one_in(3)).then(|| WORDS[self.random.index(4)]);
        let start_ns = self.now_ns - self.random.below(8000) * SECOND_NS;
        let time_ns = start_ns..start_ns + self.random.below(10_000) * SECOND_NS;
        let conditions = word.map(containing).unwrap_or_default();
        let request = deletion(&self.deletions.to_string(), service, conditions);
        let request = LogDeletion { time_ns: time_ns.clone(), ..request };

        let mut has_restarted = false;
        while self.store().store.delete(request.clone()).is_err() {
            if self.disk.borrow().is_dead() {
                self.reopen();
                has_restarted = true;
            }
        }
        for line in &mut self.lines {
            let has_word = word.is_none_or(|word| line.text.contains(word));
            if line.service == service && time_ns.contains(&line.time_ns) && has_word {
                line.is_deleted |= line.is_committed;
                line.is_failed_copy_deleted |= line.has_failed;
            }
        }
        if has_restarted {
            self.settle();
        }
    }

    fn restart_if_dead(&mut self) {
        if self.disk.borrow().is_dead() {
            self.reopen();
            self.settle();
        }
    }

    /// Kills the process or cuts the power, also while the store is being opened.
    fn reopen(&mut self) {
        self.old_snapshot = None;
        self.opened = None;
        while self.opened.is_none() {
            if self.random.one_in(2) {
                self.disk.borrow_mut().lose_power(&self.dir);
            }
            self.disk.borrow_mut().calls_left =
                self.random.one_in(3).then(|| self.random.index(20));
            let rate = std::mem::take(&mut self.disk.borrow_mut().failure_rate);
            match TestStore::try_open(&self.dir, self.config.clone(), self.now_ns, SMALL) {
                Ok(opened) => self.opened = Some(opened),
                Err(error) => assert!(self.disk.borrow().is_dead(), "{error}"),
            }
            self.disk.borrow_mut().failure_rate = rate;
        }

        self.disk.borrow_mut().calls_left = None;
    }

    /// Sends again what is in doubt after a restart, and compares everything.
    fn settle(&mut self) {
        let rate = std::mem::take(&mut self.disk.borrow_mut().failure_rate);
        let mut sent = Vec::new();
        for source in 0..SOURCES {
            let mut numbers = self.sources[source].clone();
            numbers.retain(|&number| {
                self.lines[number].has_failed && !self.lines[number].is_committed
            });
            for number in numbers {
                let run = self.run_of(&[number]);
                self.store().writer.append(&run).unwrap();
                sent.push(number);
            }
        }
        assert!(self.commit(&sent));
        self.disk.borrow_mut().failure_rate = rate;

        // The store may have kept either copy of these lines. A push that is in doubt is retried by the caller.
        let found = self.find_all();
        for (number, line) in self.lines.iter_mut().enumerate() {
            if line.is_failed_copy_deleted {
                line.is_deleted |= !found.contains(&number);
            }
            line.is_committed |=
                line.source.is_none() && line.has_failed && found.contains(&number);
        }
        self.cursor = self.store().store.snapshot().cursor();
        self.untailed.clear();
        self.check_everything();
    }
}
