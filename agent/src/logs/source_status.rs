//! The state of a source, and how it gets from an input's thread to whoever asks.

use std::fmt::Display;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use strobe_wire::foreign;
pub(super) use strobe_wire::sync::lock;

/// One source. Positions and lags are in bytes for a file, and in entries otherwise.
#[derive(Debug)]
pub(crate) struct SourceStatus {
    pub(super) name: String,
    pub(super) state: &'static str,
    pub(super) position: Option<u64>,
    pub(super) lag: Option<u64>,
    pub(super) last_error: String,
}

/// Where an input's thread is asked for its sources.
#[derive(Debug, Default)]
pub(crate) struct SourceBoard {
    state: Mutex<BoardState>,
    answered: Condvar,
}

#[derive(Debug, Default)]
struct BoardState {
    is_asked: bool,
    answer: Option<Vec<SourceStatus>>,
    last_error: String,
}

impl SourceStatus {
    pub(super) fn new(name: impl Display, state: &'static str, last_error: &str) -> Self {
        Self {
            name: name.to_string(),
            state,
            position: None,
            lag: None,
            last_error: last_error.to_owned(),
        }
    }

    pub(super) fn line(&self, input: &str) -> String {
        let [position, lag] = [self.position, self.lag]
            .map(|it| it.map(|number| number.to_string()).unwrap_or_default());
        let cells = [input, &self.name, self.state, &position, &lag, &self.last_error];
        cells.map(|cell| foreign::line(cell).replace('\t', " ")).join("\t")
    }
}

impl SourceBoard {
    /// Call it whenever the input's thread has been woken.
    pub(super) fn answer(&self, sources: impl FnOnce() -> Vec<SourceStatus>) {
        if std::mem::take(&mut lock(&self.state).is_asked) {
            let sources = sources();
            lock(&self.state).answer = Some(sources);
            self.answered.notify_all();
        }
    }

    pub(super) fn last_error(&self) -> String {
        lock(&self.state).last_error.clone()
    }

    pub(super) fn set_last_error(&self, why: String) {
        lock(&self.state).last_error = why;
    }

    pub(super) fn ask(&self, wake: impl FnOnce()) -> Option<Vec<SourceStatus>> {
        let mut state = lock(&self.state);
        state.is_asked = true;
        state.answer = None;
        wake();
        let waited =
            self.answered.wait_timeout_while(state, ANSWER_TIMEOUT, |state| state.answer.is_none());
        waited.unwrap_or_else(PoisonError::into_inner).0.answer.take()
    }
}

/// How long an input has to answer.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
