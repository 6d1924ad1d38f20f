//! Deliberate bugs, which prove that the simulation would find them.
//!
//! Without the feature `plant`, which only the simulation's tests turn on, [`is_planted`] is always false and
//! the branch behind it is compiled away.

/// A bug that the simulation can switch on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedBug {
    /// The remainder of a short io_uring write overwrites its beginning.
    RestAtStart,
}

#[cfg(feature = "plant")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<PlantedBug>> = const { std::cell::Cell::new(None) };
}

/// Switches a bug on for this thread's journals, or off with `None`.
#[cfg(feature = "plant")]
pub fn plant(bug: Option<PlantedBug>) {
    PLANTED.set(bug);
}

#[cfg(feature = "plant")]
pub(crate) fn is_planted(bug: PlantedBug) -> bool {
    PLANTED.get() == Some(bug)
}

#[cfg(not(feature = "plant"))]
pub(crate) fn is_planted(_: PlantedBug) -> bool {
    false
}
