//! The network thread, and the threads that answer requests.

pub(crate) mod admissions;
pub(crate) mod early_handshakes;
mod fair_queue;
pub(crate) mod network;
mod pacing;
pub(crate) mod requests;
