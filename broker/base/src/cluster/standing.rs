//! Turns what the control plane knows of this broker's place in its cluster into [`BrokerFault`]s.

use super::ControlPlane;
use crate::system::broker_health::{BrokerFault, BrokerHealth};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use strobe_cluster::kinds::members;

/// Call [`Self::update`] after each turn of the plane.
#[derive(Debug)]
pub(super) struct StandingWatch {
    health: BrokerHealth,
    dir: PathBuf,
    /// How long there may be no leader before that counts as a lack of quorum.
    quorum_timeout: Duration,
    /// When the broker last had a quorum, or else started.
    had_quorum_at: Instant,
    updated_at: Instant,
    has_noted_old_disk: bool,
}

impl StandingWatch {
    pub(super) fn new(
        plane: &mut ControlPlane,
        health: BrokerHealth,
        dir: &Path,
        quorum_timeout: Duration,
        now: Instant,
    ) -> Self {
        // A broker that has just joined, or is the only voter, has missed nothing.
        let may_have_missed =
            !plane.is_confirmed() && !members::members(plane.node().state()).is_empty();
        health.set(BrokerFault::Starting, may_have_missed);

        // A restored one has yet to learn which other members are missing.
        health.set(
            BrokerFault::Uncompared,
            may_have_missed || dir.join(RESTORED_MEMBER_FILE).exists(),
        );
        health.set(BrokerFault::RolledBack, dir.join(ROLLED_BACK_FILE).exists());
        let mut watch = Self {
            health,
            dir: dir.to_owned(),
            quorum_timeout,
            had_quorum_at: now,
            updated_at: now,
            has_noted_old_disk: false,
        };
        watch.update(plane, now);
        watch
    }

    pub(super) fn update(&mut self, plane: &mut ControlPlane, now: Instant) {
        // During a pause, as of a virtual machine, the others may have removed this broker.
        if std::mem::replace(&mut self.updated_at, now) + PAUSE_MIN < now {
            plane.doubt_membership(now);
        }

        // The evidence is gone once the node has caught up, and a restart must not end the warnings.
        let node = plane.node();
        if node.has_old_disk() && !std::mem::replace(&mut self.has_noted_old_disk, true) {
            note_rollback(&self.health, &self.dir);
        }
        self.health.set(BrokerFault::Outdated, node.lacks_entries());
        self.health.set(BrokerFault::Left, plane.has_left());

        let has_quorum = plane.is_confirmed() && node.status().leader.is_some();
        if has_quorum {
            self.had_quorum_at = now;
        }
        let lacks_quorum = self.had_quorum_at + self.quorum_timeout < now;
        self.health.set(BrokerFault::NoQuorum, lacks_quorum);

        // This comes last, so that a write that waits for it finds the reason to refuse.
        if has_quorum || lacks_quorum || plane.has_left() {
            self.health.set(BrokerFault::Starting, false);
        }
        if !plane.is_in_doubt() || plane.has_left() {
            self.health.vouch_until(now + PAUSE_MIN);
        }
    }

    /// Records that the plane has failed. It `may_resume` after a failure of the disk, and ingest goes on meanwhile.
    pub(super) fn on_failure(&self, may_resume: bool) {
        self.health
            .set(if may_resume { BrokerFault::NoQuorum } else { BrokerFault::Stopped }, true);
        self.health.set(BrokerFault::Starting, false);
    }
}

/// Records that the disk has gone back in time, also for later starts.
pub fn note_rollback(health: &BrokerHealth, dir: &Path) {
    log::error!(
        "this broker's disk has gone back in time; it catches up with its cluster, and then with its copy"
    );
    let path = dir.join(ROLLED_BACK_FILE);
    if let Err(why) = std::fs::File::create(&path) {
        log::warn!("cannot write {}: {why}", path.display());
    }
    health.set(BrokerFault::RolledBack, true);
}

/// No broker is removed before it has been silent for longer.
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// It exists for as long as [`BrokerFault::RolledBack`] holds.
pub const ROLLED_BACK_FILE: &str = "rolled-back";
/// It has the id of the member that this directory was restored from, until the restored cluster knows that.
pub const RESTORED_MEMBER_FILE: &str = "restored-member";
