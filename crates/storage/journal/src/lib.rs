//! Bytes that must survive: append-only files of checked records.
//!
//! ```text
//! DIR/version    "strobe journal 1\n"      another version is refused
//! DIR/lock       flock                     two processes on one directory are refused
//! DIR/0000000000000001.log                 magic "SJL1", then records
//!     record: [length u32][CRC32C of length and payload u32][payload], little-endian
//! ```
//!
//! A record is first appended in memory, then written and synced by [`Journal::commit`]. A file is synced
//! before the next one is begun, so a crash can tear only the last. A journal never appends to a file from
//! an earlier run: the first commit begins a new one.
//!
//! Recovery scans every file with one bounded buffer. It keeps every valid record, reports damaged places
//! ([`JournalDamage`]), and searches past them for the next valid record.
//!
//! On a full disk a commit returns [`JournalError::Full`]. The file is cut back to its last synced length,
//! the records stay in memory, and the next commit tries again.
//!
//! After a failed sync the contents of the disk are unknown, and the kernel reports the failure only once.
//! The file is therefore abandoned at its last synced length, and the next commit begins another.

pub mod cold;
mod directory;
pub mod disk;
mod error;
mod failpoint;
mod file;
mod record;
mod rewrite;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64", target_arch = "riscv64"))]
#[expect(unsafe_code, reason = "what is handed to the kernel is not borrowed by it")]
mod ring;
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64", target_arch = "riscv64")))]
#[path = "no_ring.rs"]
mod ring;
mod scan;
mod tail;
mod uring;

pub use directory::free_bytes;
pub use error::{DamageKind, JournalDamage, JournalError};
pub use failpoint::PlantedBug;
#[cfg(feature = "plant")]
pub use failpoint::plant;
pub use file::{Journal, JournalReport, RecoveredJournal};
pub use record::RECORD_BYTES_MAX;
pub use rewrite::FileRewrite;
pub use scan::{ScanBounds, VisitFlow};
pub use tail::{JournalPosition, first, read_between};
pub use uring::{CommitMethod, try_uring};
