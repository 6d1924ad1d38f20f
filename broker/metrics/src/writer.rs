//! The writer appends the network loop's batches and remote-write samples to the store, commits them
//! together, and reports the result.
//!
//! [`WriteLoop`] is a state machine on top of the store's files: commands and the time go in, events and
//! the next timeout come out. Commands arrive in order through one bounded queue; each place that fills it
//! says who loses when it is full.
//!
//! ```text
//! take ──▶ appended ──on_timeout: one fdatasync──▶ Stored ──▶ hosts of class `wal` are acknowledged
//!                 │            │                      └─ Redis has it: Copied ──▶ the others too
//!                 │            └─ refused: all of it is discarded ──▶ Failed ──▶ sent again
//!                 └ Windows: saved once their frames are on disk; then that part of the log may be deleted
//! ```
//!
//! | module | job |
//! |---|---|
//! | `messages` | the commands and events |
//! | `write_loop` | when to commit, and in which order the other jobs run |
//! | `group_commit` | appending, committing, and reporting success or failure |
//! | `checkpoints` | saving sequence windows in the registry |
//! | `admin_tasks` | backups and handovers, which run right after a commit |

mod admin_tasks;
mod checkpoints;
mod deferred;
mod group_commit;
mod messages;
mod write_loop;

pub use write_loop::deferral_for;

pub use checkpoints::HOSTS_AT_ONCE;
pub use messages::WriterInput;
pub use messages::{
    HandoverCommand, UnstoredFrames, WindowCheckpoint, WriteBatch, WriteCommand, WriteEvent,
    WriteItem,
};
pub use write_loop::WriteLoop;

#[cfg(test)]
mod tests;
