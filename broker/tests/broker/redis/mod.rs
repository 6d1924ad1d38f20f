//! The store with a real redis-server on loopback: bytes, refill, history read back, and trouble that
//! ingest does not feel.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

mod brokers;
mod classes;
mod clocks;
mod cluster;
mod commands;
mod draining;
mod durability;
mod encryption;
mod fencing;
mod history;
mod importing;
mod metadata;
mod questions;
mod reading;
mod rehearsal;
mod replacement;
mod secrets;
mod sentinel;
mod support;
mod takeover;
mod tls;
mod trouble;
mod writing;
