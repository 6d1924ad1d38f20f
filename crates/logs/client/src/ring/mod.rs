//! A bounded, lock-free queue of byte strings, for any number of writers and one reader.
//!
//! ```text
//!            head                                                      tail
//! … 0 0 0 0 | length, bytes … | 0, bytes … (being copied) | length, bytes … | 0 0 0 …
//! ```
//!
//! A writer claims words by advancing `tail`, copies its bytes, and stores the length last. The reader stops at a
//! length of 0, and clears what it has read. Both offsets count words from the start and never wrap. A writer never
//! waits for another, so a signal handler may write while its thread is in the middle of a write.
//!
//! | ordering | carries |
//! |---|---|
//! | the length: `PUBLISH`, `READ` | a record's bytes, from its writer to the reader |
//! | `head`: `FREE`, `REUSE` | the cleared words, from the reader to the writer that claims them next |
//! | `tail`: `SeqCst` | no bytes; it orders a claim against the reader's going to sleep (see `session`) |
//!
//! `agent/ring-model` runs `queue.rs` under loom, which finds an error for each of the first four when it is weakened.
//! Loom does not model `SeqCst` accesses, so the last row is not covered there.

mod queue;
mod sync;

pub(crate) use queue::{RecordRing, RingReader};

#[cfg(test)]
mod tests;
