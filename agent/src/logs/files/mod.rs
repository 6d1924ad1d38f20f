//! The file input: follows the files that globs select, through rotation and restarts.
//!
//! ```text
//! discovery ──▶ scan ──▶ rotation, adoption ──▶ read queue ──▶ reading ──▶ outbox ──▶ log queue
//! what changed   list    which file is which     whose turn     decode        │ acknowledged
//!                             generation table ◀──────── commit ──────────────┘
//!                                    └──▶ checkpoint
//! ```
//!
//! A *generation* is the content of one file, whatever it is renamed, copied or compressed to. It is one source for the
//! broker. A *family* is a path together with its rotated names. The files themselves are the spool: nothing is read
//! while the queue is full, and a position is committed only when the broker has acknowledged it.

mod follower;
mod run;
mod state;

mod discovery;
mod scan;
mod selection;
mod watcher;

mod adoption;
mod family;
mod names;
mod relatives;
mod rotation;

mod labels;
mod outbox;
mod read_queue;
mod reading;
mod times;

mod checkpoint;
mod fingerprint;
mod generation;
mod table;

mod content;
mod file_system;
mod handles;
mod mounts;
mod problems;
mod status;

pub(crate) mod access;
#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub(crate) mod fuzz;

pub(crate) use run::start;

#[cfg(test)]
mod tests;
