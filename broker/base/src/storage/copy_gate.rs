//! How much of the samples' WAL another broker has, for acknowledging from two disks.
//!
//! Remote-write requests wait here on their own threads. Agents' acknowledgements wait in the network loop, and replies
//! to logs in a gate of their own.

use crate::system::threads::{WakeSignal, lock};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use strobe_journal::JournalPosition;

/// Holds back the acknowledgement of samples until a partner has them too.
#[derive(Debug, Default)]
pub struct CopyGate {
    state: Mutex<CopyGateState>,
    changed: Condvar,
    /// Wakes the thread that sends the samples' WAL.
    pub work: WakeSignal,
}

#[derive(Debug, Default)]
struct CopyGateState {
    is_required: bool,
    confirmed: JournalPosition,
    /// Why nothing is being copied, once that has lasted longer than a change of partner.
    trouble: Option<String>,
}

impl CopyGate {
    /// Returns the position up to which samples may be acknowledged, or `None` if they need no copy.
    pub fn limit(&self) -> Option<JournalPosition> {
        let state = lock(&self.state);
        state.is_required.then_some(state.confirmed)
    }

    /// Returns whether acknowledgements wait for the copy.
    pub fn is_required(&self) -> bool {
        self.limit().is_some()
    }

    /// Sets whether acknowledgements wait for the copy, and what is wrong with it.
    pub fn set_required(&self, is_required: bool, trouble: Option<String>) {
        let mut state = lock(&self.state);
        state.is_required = is_required;
        state.trouble = trouble;
        self.changed.notify_all();
    }

    /// Returns why nothing is acknowledged, once that has lasted longer than a change of partner.
    pub fn obstacle(&self) -> Option<String> {
        let state = lock(&self.state);
        (state.is_required && state.trouble.is_some())
            .then(|| describe_wait(state.trouble.as_deref()))
    }

    /// Returns whether that is news to anybody who waits.
    pub fn confirm(&self, through: JournalPosition) -> bool {
        let mut state = lock(&self.state);
        self.changed.notify_all();
        std::mem::replace(&mut state.confirmed, through) != through && state.is_required
    }

    /// Returns once the samples before `position` may be acknowledged.
    pub fn wait(&self, position: JournalPosition) -> Result<(), String> {
        let is_held = |state: &mut CopyGateState| state.is_required && state.confirmed < position;
        let state = lock(&self.state);
        let timeout = if state.trouble.is_some() { WAIT_IN_TROUBLE } else { WAIT };
        let (state, wait) = self
            .changed
            .wait_timeout_while(state, timeout, is_held)
            .unwrap_or_else(PoisonError::into_inner);
        match wait.timed_out() {
            true => Err(describe_wait(state.trouble.as_deref())),
            false => Ok(()),
        }
    }
}

/// Tells a sender why its data is not acknowledged.
pub fn describe_wait(trouble: Option<&str>) -> String {
    format!(
        "this broker acknowledges from two disks (broker.durability), and {}",
        trouble.unwrap_or(CATCHING_UP)
    )
}

const CATCHING_UP: &str = "the copy on another broker is still catching up";
const WAIT: Duration = Duration::from_secs(10);
const WAIT_IN_TROUBLE: Duration = Duration::from_secs(1);
