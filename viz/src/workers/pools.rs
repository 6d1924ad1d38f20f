//! How the workers are shared out, so that one kind of request cannot keep another waiting.
//!
//! A pool is a number of requests that may be in flight. Any thread takes any of them.

use std::net::IpAddr;
use strobe_broker::api::is_sign_in_path;

/// Whose workers answer a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkerPool {
    /// Those who have signed in, and everybody on an open listener.
    Members,
    /// The sign-in page's files, health checks, and requests that will be refused.
    Strangers,
    /// Requests that wait for the hash of a password or for a provider of single sign-on.
    SignIns,
}

/// What a request is counted against.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct WorkerShare {
    pub(crate) pool: WorkerPool,
    pub(crate) source: IpAddr,
}

impl WorkerPool {
    pub(super) const ALL: [Self; 3] = [Self::Members, Self::Strangers, Self::SignIns];

    /// Chooses the pool for a request to a listener that asks for sign-in.
    pub(crate) fn of(target: &str, is_stranger: bool) -> Self {
        match target.split('?').next() {
            Some(path) if is_sign_in_path(path) => Self::SignIns,
            _ if is_stranger => Self::Strangers,
            _ => Self::Members,
        }
    }

    /// The size of the pool, given `viz.workers`.
    pub(super) fn size(self, workers: usize) -> usize {
        match self {
            Self::Members => workers,
            Self::Strangers => STRANGER_WORKERS,
            Self::SignIns => SIGN_IN_WORKERS,
        }
    }
}

const STRANGER_WORKERS: usize = 2;
const SIGN_IN_WORKERS: usize = 4;
