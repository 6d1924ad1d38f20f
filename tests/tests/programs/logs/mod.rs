//! Logs from a file to a search result, with real processes.
//!
//! `STROBE_PROGRAMS=DIR` takes the programs from that directory, for example an optimised build.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

pub(crate) mod harness;
mod python;

mod alerts;
mod archive;
mod causes;
mod delivery;
mod deployment;
mod drain;
mod exports;
mod failover;
mod inputs;
mod kills;
mod library;
mod pattern_files;
mod pipeline_test_command;
mod push;
mod queries;
mod redis;
mod refusals;
mod restore;
mod scale;
mod senders;
