//! The broker through its public API. Tests that measure the memory of their process are programs of their own.

#[expect(clippy::unwrap_used, reason = "the helpers of a test may panic")]
mod peer;

mod full_store;
mod helper_threads;
mod prometheus;
mod redis;
mod remote_write;
mod session;
mod small_disk;
