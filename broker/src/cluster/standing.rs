//! Turns what the control plane knows of this broker's place in its cluster into [`BrokerFault`]s.

use super::ControlPlane;
use crate::system::soundness::{BrokerFault, Soundness};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use strobe_cluster::kinds::members;

/// Call [`Self::update`] after each turn of the plane.
#[derive(Debug)]
pub(super) struct StandingWatch {
    soundness: Soundness,
    rolled_back_file: PathBuf,
    /// How long there may be no leader before that counts as a lack of quorum.
    patience: Duration,
    /// When the broker last had a quorum, or else started.
    had_quorum_at: Instant,
    has_noted_old_disk: bool,
}

impl StandingWatch {
    pub(super) fn new(
        plane: &ControlPlane,
        soundness: Soundness,
        dir: &Path,
        patience: Duration,
        now: Instant,
    ) -> Self {
        // A broker that has just joined, or is the only voter, has missed nothing.
        let may_have_missed =
            !plane.is_confirmed() && !members::members(plane.node().state()).is_empty();
        soundness.set(BrokerFault::Starting, may_have_missed);
        soundness.set(BrokerFault::Uncompared, may_have_missed);

        let rolled_back_file = dir.join(ROLLED_BACK_FILE);
        soundness.set(BrokerFault::RolledBack, rolled_back_file.exists());
        let mut watch = Self {
            soundness,
            rolled_back_file,
            patience,
            had_quorum_at: now,
            has_noted_old_disk: false,
        };
        watch.update(plane, now);
        watch
    }

    pub(super) fn update(&mut self, plane: &ControlPlane, now: Instant) {
        // The evidence is gone once the node has caught up, and a restart must not end the warnings.
        let node = plane.node();
        if node.has_old_disk() && !std::mem::replace(&mut self.has_noted_old_disk, true) {
            log::error!(
                "this broker's disk has gone back in time; it catches up with its cluster, and then with its copy"
            );
            if let Err(why) = std::fs::File::create(&self.rolled_back_file) {
                log::warn!("cannot write {}: {why}", self.rolled_back_file.display());
            }
            self.soundness.set(BrokerFault::RolledBack, true);
        }
        self.soundness.set(BrokerFault::Outdated, node.lacks_entries());
        self.soundness.set(BrokerFault::Left, plane.has_left());

        let has_quorum = plane.is_confirmed() && node.status().leader.is_some();
        if has_quorum {
            self.had_quorum_at = now;
        }
        let lacks_quorum = self.had_quorum_at + self.patience < now;
        self.soundness.set(BrokerFault::NoQuorum, lacks_quorum);

        // This comes last, so that a write that waits for it finds the reason to refuse.
        if has_quorum || lacks_quorum || plane.has_left() {
            self.soundness.set(BrokerFault::Starting, false);
        }
    }

    /// Records that the plane has failed. It `may_resume` after a failure of the disk, and ingest goes on meanwhile.
    pub(super) fn on_failure(&self, may_resume: bool) {
        self.soundness
            .set(if may_resume { BrokerFault::NoQuorum } else { BrokerFault::Stopped }, true);
        self.soundness.set(BrokerFault::Starting, false);
    }
}

/// It exists for as long as [`BrokerFault::RolledBack`] holds.
pub(crate) const ROLLED_BACK_FILE: &str = "rolled-back";
