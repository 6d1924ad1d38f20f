//! Keeps a copy of this broker's data on a partner, and holds the copies of others. [`strobe_copies`] moves the bytes.
//!
//! ```text
//!  as an origin:  partner.rs chooses a holder and opens a link ──▶ run/sending.rs writes both WALs and the history
//!  as a holder:   holdings.rs stores ──origin is down──▶ stand_in.rs answers ──origin is removed──▶ recovery.rs adopts
//! ```
//!
//! The replicated `CopyTable` names a copy before anything is written to it, and a holder removes only what the table no
//! longer names.
//!
//! With a Redis, a copy has no sealed samples, and answers only for logs: both would answer for the same rollups. The
//! samples of its WAL that Redis lacks are recovered with the logs.

mod disk_check;
mod error;
mod holdings;
pub mod keys;
mod link;
mod opened_copy;
mod partner;
mod placement;
mod progress;
mod recovery;
pub mod routes;
mod run;
mod service;
mod stand_in;
pub mod status;
mod view;
mod witness;

pub use link::COPY_PATH;
pub use routes::{ROOM_PATH, SHORTFALL_PATH, routes};
pub use run::{begin_run, start};
pub use service::{CopyService, note_new_cluster};
pub use witness::MARKS_PATH;
