//! Bugs that are put in on purpose, to see that the simulation finds them.
//!
//! Without the feature `plant`, which only the simulation's tests turn on, [`has`] is always false and
//! the branches behind it are compiled away.

/// A bug that the simulation puts in, to see that it is found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedBug {
    /// A segment's mark is written before its blocks.
    MarkEarly,
    /// The marks are read once and trusted from then on.
    NoRefill,
    /// Blocks are written without their index entries.
    NoIndex,
    /// Writes do not look at the epoch that Redis holds.
    NoFence,
    /// The log is confirmed before it is sent.
    LogEarly,
    /// The log's mark is not looked at again.
    LogNoRefill,
    /// The log in Redis is cut off by the broker's clock.
    LogOwnClock,
}

#[cfg(feature = "plant")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<PlantedBug>> = const { std::cell::Cell::new(None) };
}

/// From now on this thread's stores have this bug, or none.
#[cfg(feature = "plant")]
pub fn plant(bug: Option<PlantedBug>) {
    PLANTED.set(bug);
}

#[cfg(feature = "plant")]
pub(super) fn has(bug: PlantedBug) -> bool {
    PLANTED.get() == Some(bug)
}

#[cfg(not(feature = "plant"))]
pub(super) fn has(_: PlantedBug) -> bool {
    false
}
