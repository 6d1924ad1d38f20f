//! Chooses the entries that the size limit removes: the oldest of the services that take the most space.
//!
//! ```text
//! usage: who takes each segment ──▶ cutoffs: one time for each service ──▶ round: drops or rewrites segments
//!                                       ▲             │ too coarse
//!                                       └── profile: reads a segment's timestamps
//! ```
//!
//! The rules are in [`cutoffs`]. A round applies its cutoffs to every segment before the next is planned, so that a
//! service keeps no older entries than it loses, however its segments overlap.

mod cutoffs;
mod profile;
mod round;
mod usage;

pub(super) use round::{EvictedStreams, Eviction, EvictionRound, EvictionStep};
pub(crate) use usage::SpaceUsage;
