//! Bugs that are injected on purpose, to prove that the simulation finds them.
//!
//! Without the feature `plant`, which only this crate's tests turn on, [`PlantedBugs::has`] is always
//! false and the branches behind it are compiled away.

/// A bug that the simulation can inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedBug {
    /// A follower sends its votes and acknowledgements before they are on disk.
    SendBeforePersist,
    /// A command is reported as applied as soon as it is in the leader's log.
    AckEarly,
    /// Transactions are never made durable.
    NoSync,
    /// The applied index is stored, but the changes to the state are not.
    ApplyApart,
    /// A command that comes twice is applied twice.
    ForgetDedup,
    /// A move is applied whatever epoch it was planned in.
    ForgetEpoch,
    /// A shard changes hands without a new epoch.
    KeepEpoch,
    /// Peers do not check a sender's disk id.
    ReuseId,
    /// The vote is not kept over a restart.
    ForgetVote,
    /// A snapshot replaces the entries but not the state.
    SnapshotWithoutState,
    /// The configuration of a snapshot or of the log is not kept with the state.
    ForgetConf,
    /// A read is answered from the local state, without asking the leader.
    ReadStale,
    /// A proposal that got no answer is reported as refused.
    GuessOutcome,
}

/// The bug that is injected in this node, if any.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct PlantedBugs {
    #[cfg(feature = "plant")]
    planted: Option<PlantedBug>,
}

impl PlantedBugs {
    #[cfg(feature = "plant")]
    pub(crate) fn new(planted: Option<PlantedBug>) -> Self {
        Self { planted }
    }

    #[cfg(not(feature = "plant"))]
    pub(crate) fn new(_: Option<PlantedBug>) -> Self {
        Self {}
    }

    #[cfg(feature = "plant")]
    pub(crate) fn has(self, plant: PlantedBug) -> bool {
        self.planted == Some(plant)
    }

    #[cfg(not(feature = "plant"))]
    #[expect(clippy::unused_self, reason = "with the feature it is used")]
    pub(crate) fn has(self, _: PlantedBug) -> bool {
        false
    }
}
