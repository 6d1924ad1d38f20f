//! The systemd journal, read from its files.
//!
//! ```text
//! run ─▶ reader ─▶ directory (which files there are) ─▶ file (entries) ─▶ fields (labels, metadata, text)
//!          └─▶ progress (how far each file was read, and what is missing), streams (sources and positions)
//! ```
//!
//! The journal is the spool: only positions are stored. The files are read with `pread` and nothing is mapped, so
//! memory does not depend on their size. The `sdjournal` crate is not used because it follows files with a blocking wait
//! of its own and an unbounded queue, and does not show the file and sequence that an entry belongs to.

pub(super) mod config;
mod run;

mod cursor;
mod directory;
mod reader;

mod compression;
mod fields;
mod file;

mod copies;
mod joining;
mod progress;
mod streams;

pub(super) use run::start;

#[cfg(test)]
mod tests;
