//! The ring's atomics and orderings, apart from the algorithm, so that a model can replace them.

pub(super) use std::sync::atomic::AtomicU64;

use std::sync::atomic::Ordering;

/// A writer stores a record's length.
pub(super) const PUBLISH: Ordering = Ordering::Release;
/// The reader loads a record's length.
pub(super) const READ: Ordering = Ordering::Acquire;
/// The reader moves the head over words that it has cleared.
pub(super) const FREE: Ordering = Ordering::Release;
/// A writer loads the head before it claims words.
pub(super) const REUSE: Ordering = Ordering::Acquire;
