//! The steps in which a disk is lost or goes back in time, in a cluster that acknowledges from two disks.

use super::Runner;
use crate::model::clock::{DAY_MS, HOUR_MS};
use crate::model::fleet::DEFAULT_DURABILITY;
use crate::model::plan::{DiskFault, LogStep};
use std::fs;
use std::process::Command;

impl Runner<'_> {
    pub(super) fn break_disk(&mut self, fault: DiskFault, at: usize) {
        let durability = if fault == DiskFault::Lost { DEFAULT_DURABILITY } else { "wal+peer" };
        self.fleet.require_copies(durability, self.log_days);
        let dir = self.fleet.brokers[at].dir.clone();
        let snapshot = format!("{dir}.snapshot");
        if matches!(fault, DiskFault::Outdated | DiskFault::Snapshot) {
            self.fleet.halt(at);
            assert!(Command::new("cp").args(["-a", &dir, &snapshot]).status().unwrap().success());
            self.fleet.launch(at);
            self.fleet.await_copies();
        }
        self.take_log_step(LogStep::Push { age_ms: HOUR_MS }, at);
        [0, 20 * DAY_MS].into_iter().for_each(|age_ms| self.write(at, age_ms));

        if fault == DiskFault::Snapshot {
            return self.return_to_snapshot(at, &snapshot);
        }

        let id = self.fleet.brokers[at].member_id();
        let other = self.fleet.next(at);
        self.fleet.halt(at);
        self.view.lock().unwrap().addresses.remove(at);
        self.take_log_step(LogStep::Delete, other);

        // By default a copy warns while it stands in, so answers must be whole only after the recovery.
        if fault == DiskFault::Lost {
            self.fleet.lose(at);
            self.fleet.command(other, &["cluster", "remove", &id]);
            self.fleet.launch(at);
            self.fleet.join(at, other);

            // The cluster cannot know that the lost broker did not go on alone. The model does.
            self.fleet.await_copies();
            self.fleet.command(other, &["cluster", "copies", "--forget-losses"]);
            return;
        }

        self.check_every_broker();
        self.check_lines();

        for store in
            if fault == DiskFault::Thinned { &["store/segments"][..] } else { &["store", "logs"] }
        {
            fs::remove_dir_all(format!("{dir}/{store}")).unwrap();
            drop(fs::rename(format!("{snapshot}/{store}"), format!("{dir}/{store}")));
        }
        drop(fs::remove_dir_all(snapshot));

        // A broker that returns needs a moment to learn of deletions, and of what it lacks.
        self.change_lines(|runner, _| {
            runner.fleet.launch(at);
            runner.fleet.await_copies();
            runner.fleet.rest();
        });
        // What both the old disk and the copy had is now on two brokers.
        self.view.lock().unwrap().has_repeats |= fault != DiskFault::Emptied;
    }

    /// The reader goes on comparing throughout.
    fn return_to_snapshot(&mut self, at: usize, snapshot: &str) {
        self.view.lock().unwrap().has_repeats = true;
        self.fleet.halt(at);
        let dir = &self.fleet.brokers[at].dir;
        fs::remove_dir_all(dir).unwrap();
        fs::rename(snapshot, dir).unwrap();

        self.fleet.launch(at);
        self.check_whole_or_warned(at);
        self.write(at, 0);
        self.take_log_step(LogStep::Push { age_ms: 0 }, at);
        self.fleet.await_copies();
    }
}
