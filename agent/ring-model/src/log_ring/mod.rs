//! The ring of the client library. `queue.rs` is the library's own file.

#[path = "../../../../crates/logs/client/src/ring/queue.rs"]
mod queue;
mod sync;
mod tests;
