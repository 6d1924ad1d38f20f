//! How the workers are shared out, so that one kind of request cannot keep another waiting.
//!
//! A pool is a number of requests that may be in flight. Any thread takes any of them.

use std::net::IpAddr;
use strobe_broker::api::{
    LogRequestKind, is_sample_push, is_sample_query, is_sign_in_path, share_of,
};
use strobe_wire::message::RequestOrigin;

use crate::http_connection::HttpRequest;

/// Whose workers answer a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkerPool {
    /// Those who have signed in, and everybody on an open listener.
    Members,
    /// Members' queries of samples.
    SampleQueries,
    /// The sign-in page's files, health checks, and requests that will be refused.
    Strangers,
    /// Requests that wait for the hash of a password or for a provider of single sign-on.
    SignIns,
    /// Members' remote-write, which mostly waits for a commit.
    SampleWrites,
    /// Members' requests of each [`LogRequestKind`].
    LogPushes,
    LogQueries,
    TailPolls,
    /// Pushes that take little memory. The more of them wait for one commit, the more senders are served.
    SmallLogPushes,
}

/// What a request is counted against.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct WorkerShare {
    pub(crate) pool: WorkerPool,
    pub(crate) source: ShareHolder,
}

/// Who has a share of a pool.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShareHolder {
    Address(IpAddr),
    /// A hash of a key or a session. Many users may come through one proxy.
    Credentials(u64),
}

impl WorkerShare {
    pub(crate) fn new(pool: WorkerPool, address: IpAddr, origin: &RequestOrigin) -> Self {
        let source = if pool.keeps_a_worker() {
            ShareHolder::Credentials(share_of(origin))
        } else {
            ShareHolder::Address(address)
        };
        Self { pool, source }
    }
}

impl WorkerPool {
    pub(super) const ALL: [Self; 9] = [
        Self::Members,
        Self::SampleQueries,
        Self::Strangers,
        Self::SignIns,
        Self::SampleWrites,
        Self::SmallLogPushes,
        Self::LogPushes,
        Self::LogQueries,
        Self::TailPolls,
    ];
    /// The pools of a listener that asks for no sign-in.
    pub(super) const OPEN: [Self; 7] = [
        Self::Members,
        Self::SampleQueries,
        Self::SampleWrites,
        Self::SmallLogPushes,
        Self::LogPushes,
        Self::LogQueries,
        Self::TailPolls,
    ];

    /// Chooses the pool for a request to a listener that asks for sign-in.
    pub(crate) fn of(request: &HttpRequest, is_stranger: bool) -> Self {
        match request.target.split('?').next() {
            Some(path) if is_sign_in_path(path) => Self::SignIns,
            _ if is_stranger => Self::Strangers,
            _ => Self::of_member(request),
        }
    }

    /// Chooses the pool for a request that need not sign in, or has done so.
    pub(crate) fn of_member(request: &HttpRequest) -> Self {
        let path = request.target.split('?').next().unwrap_or_default();
        match LogRequestKind::of(request.method.text(), path) {
            Some(LogRequestKind::Push) if request.body.len() <= SMALL_PUSH_BYTES => {
                Self::SmallLogPushes
            }
            Some(LogRequestKind::Push) => Self::LogPushes,
            Some(LogRequestKind::Query) => Self::LogQueries,
            Some(LogRequestKind::TailPoll) => Self::TailPolls,
            None if is_sample_push(path) => Self::SampleWrites,
            None if is_sample_query(path) => Self::SampleQueries,
            None => Self::Members,
        }
    }

    pub(crate) fn is_for_writes(self) -> bool {
        matches!(self, Self::SampleWrites | Self::LogPushes | Self::SmallLogPushes)
    }

    /// Returns whether the pool has one more worker, which is only for somebody who has no request in flight.
    pub(super) fn keeps_a_worker(self) -> bool {
        matches!(self, Self::Members | Self::SampleQueries | Self::LogQueries)
    }

    /// The size of the pool, given `viz.workers`.
    pub(super) fn size(self, workers: usize) -> usize {
        self.common_size(workers) + usize::from(self.keeps_a_worker())
    }

    fn common_size(self, workers: usize) -> usize {
        match self {
            Self::Members | Self::SampleQueries | Self::SampleWrites => workers,
            Self::Strangers => STRANGER_WORKERS,
            Self::SignIns => SIGN_IN_WORKERS,
            Self::LogPushes | Self::LogQueries => workers.div_ceil(2),
            Self::SmallLogPushes => SMALL_PUSH_WORKERS,
            Self::TailPolls => TAIL_WORKERS,
        }
    }
}

const STRANGER_WORKERS: usize = 2;
const SIGN_IN_WORKERS: usize = 4;
const TAIL_WORKERS: usize = 2;
const SMALL_PUSH_WORKERS: usize = 12;
const SMALL_PUSH_BYTES: usize = 16 << 10;
