//! How much of this broker's data has only one copy, and why.

use super::opened_copy::UnlockedClone;
use super::service::CopyService;
use serde::{Deserialize, Serialize};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::copies::CopyStage;

/// The state of one broker's second copy, and of the copies that it holds.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct CopyStatus {
    /// Why it makes no copy, if that is as configured.
    pub off: Option<String>,
    /// The broker that it copies its data to.
    pub partner: Option<u64>,
    /// Whether that broker has all of its data, apart from the last seconds.
    pub is_complete: bool,
    /// Whether the durability is `wal+peer`, so that nothing is acknowledged without a partner.
    pub is_required: bool,
    /// Whether acknowledgements wait for the partner now.
    pub is_awaited: bool,
    /// The size of its own samples and logs.
    pub own_bytes: u64,
    /// About how much of that no other running broker has.
    pub single_bytes: u64,
    /// How long ago the partner last had everything.
    pub lag_s: u64,
    /// What keeps the copy from catching up.
    pub problem: Option<String>,
    /// The size of other brokers' copies on its disk.
    pub held_bytes: u64,
    /// How much more of them fits.
    pub room_bytes: u64,
    /// The brokers whose data it is recovering.
    pub recovering: Vec<u64>,
    /// Why it cannot open or recover a copy that it holds.
    pub held_problem: Option<String>,
    /// Files that were found damaged on one side and repaired, since it started.
    pub repaired_files: u64,
    /// Files that were found damaged on both sides, since it started.
    pub damaged_files: u64,
}

impl CopyService {
    /// Returns the state of this broker's own copy.
    pub fn status(&self) -> CopyStatus {
        let view = self.view();
        let own = view.own().cloned().unwrap_or_default();
        let own_bytes = self.own_bytes();
        let wal_bytes = self.parts.store.counts().wal_bytes + self.parts.logs.stats().wal_bytes;
        let is_linked = self.open_link().is_some_and(|link| link.committed.get().is_some());
        let is_promoted = own.active_copy().is_some_and(|copy| copy.stage() == self.full_stage());
        let off = self.why_off().map(str::to_owned);
        let room_bytes = self.room_bytes();
        let is_awaited = self.parts.copy_gate.is_required();

        let progress = lock(&self.progress);
        let lag_s = progress.wal_lag_s().max(progress.age_s(progress.files_current_at));
        let single_bytes = match own.best_copy(|holder| view.is_up(holder)).map(|copy| copy.stage())
        {
            None | Some(CopyStage::Partial) => own_bytes,
            _ => own_bytes.min(
                progress.missing_bytes
                    + if progress.wal_lag_s() < LAG_S_MAX { 0 } else { wal_bytes },
            ),
        };

        CopyStatus {
            off,
            partner: own.active_copy().map(|copy| copy.holder),
            is_complete: is_linked && is_promoted && lag_s < LAG_S_MAX,
            is_required: is_awaited && (progress.is_peer_wanted || view.has_synchronous_copy()),
            is_awaited,
            own_bytes,
            single_bytes,
            lag_s,
            problem: progress.link_problem.clone().or_else(|| progress.history_problem.clone()),
            held_bytes: self.holdings.bytes(),
            room_bytes,
            recovering: view
                .table
                .orphans
                .iter()
                .filter(|it| it.copy.holder == view.me)
                .map(|it| it.origin)
                .collect(),
            held_problem: progress
                .recovery_problem
                .clone()
                .or_else(|| progress.key_problem.clone()),
            repaired_files: progress.repaired_files,
            damaged_files: progress.damaged_files,
        }
    }

    /// Returns why this broker is not meant to have a second copy.
    pub fn why_off(&self) -> Option<&'static str> {
        let view = self.view();
        if self.has_redis_conflict() {
            Some(NOT_WITH_REDIS)
        } else if view.other_voters().next().is_none() {
            Some("there is no other broker")
        } else {
            (view.table.count < 2).then_some(ONE_COPY_WANTED)
        }
    }

    /// Returns whether `wal+peer` asks for a copy of the samples, which a broker with a Redis does not make.
    pub(super) fn has_redis_conflict(&self) -> bool {
        self.parts.store.has_redis() && lock(&self.progress).is_peer_wanted
    }

    /// Returns why this broker acknowledges nothing for lack of a second disk.
    pub fn acknowledgement_obstacle(&self) -> Option<String> {
        self.parts.copy_gate.obstacle()
    }

    /// Returns the stage of a complete copy, at the present durability.
    pub(super) fn full_stage(&self) -> CopyStage {
        if self.parts.copy_gate.is_required() && lock(&self.progress).is_peer_wanted {
            CopyStage::Synchronous
        } else {
            CopyStage::Following
        }
    }

    /// Fails if this broker lacks the key of a copy. It stores that copy all the same, since the key may follow.
    pub(super) fn check_keys(&self) -> Result<(), String> {
        let view = self.view();
        let mut held = view.table.held_by(view.me);
        held.try_for_each(|(origin, copy)| {
            let unlocked = UnlockedClone::of(&self.parts, self.holdings.copy(copy.id).dir());
            unlocked
                .map(drop)
                .map_err(|why| format!("cannot open the copy of broker {origin}: {why}"))
        })
    }
}

/// Why a broker with a Redis has no copy of its samples.
pub const NOT_WITH_REDIS: &str = "the broker keeps its samples in Redis instead of a copy";
/// Why a broker has no copy in a cluster that wants none.
pub const ONE_COPY_WANTED: &str = "the cluster keeps one copy; run `strobe cluster copies 2`";
/// A copy that works is never further behind, except while large files are sent.
pub const LAG_S_MAX: u64 = 10;
