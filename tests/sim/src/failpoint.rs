//! Bugs that are planted on purpose, to prove that the simulation finds them. A run can have one only with
//! the feature `plant`, which this crate's tests turn on.

/// A deliberate bug that the simulation has to find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedBug {
    /// A batch is acknowledged as soon as it is handed to the writer.
    AckEarly,
    /// A sync returns and nothing is durable.
    NoSync,
    /// The sequence numbers in the WAL are not restored at the start.
    ForgetLog,
    /// The saved windows of sequence numbers are not restored at the start.
    ForgetWindows,
    /// The writer takes a batch twice.
    StoreTwice,
    /// Entries of the loss ledger are not stored.
    NoLedger,
    /// Changes of shard owners do not reach the network loop.
    DeafToMaps,
    /// Only the first version of the configuration reaches the network loop.
    DeafToVersions,
    /// An agent applies a version without its last value.
    HalfApply,
    /// A broker applies a version without one of its limits.
    HalfTune,
    /// A bug in the journal.
    Journal(strobe_journal::PlantedBug),
    /// A broker leaves as soon as it owns no shard, without handing over what it has stored.
    LeaveEarly,
    /// A bug in the writers to Redis.
    Redis(strobe_store::redis::PlantedBug),
    /// A bug in the control plane.
    Control(strobe_cluster::PlantedBug),
}
