//! Starts the agent's named threads.

use super::error::{AgentError, io_error};
use std::thread::{self, JoinHandle};

pub(super) fn spawn<T: Send + 'static>(
    name: &str,
    body: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, AgentError> {
    thread::Builder::new()
        .name(name.to_owned())
        .stack_size(STACK_BYTES)
        .spawn(body)
        .map_err(io_error("start a thread"))
}

/// The handshake's signatures need the deepest stack. Only pages that are touched cost memory.
const STACK_BYTES: usize = 512 << 10;
