//! Released functions, each in terms of the one that is to be used instead.

use crate::api::{answer_bursts, answer_history};
use crate::peers::{BrokerAnswer, PeerClient};
use strobe_promql::{Deadline, QueryEngine, QueryLimits};
use strobe_wire::ids::HostId;
use strobe_wire::message::{ApiRequest, ApiResponse, HostInfo};

/// Answers a request for the history of a page of charts.
#[must_use]
#[deprecated = "use `answer_history`"]
pub fn history(
    engine: &QueryEngine,
    limits: &QueryLimits,
    request: &ApiRequest,
    host: impl FnOnce(HostId) -> Option<HostInfo>,
    (now_ms, deadline): (i64, Deadline<'_>),
) -> ApiResponse {
    answer_history(engine, limits, request, host, now_ms, deadline)
}

/// Answers a request for the list of bursts.
#[must_use]
#[deprecated = "use `answer_bursts`"]
pub fn bursts(
    engine: &QueryEngine,
    limits: &QueryLimits,
    request: &ApiRequest,
    (now_ms, deadline): (i64, Deadline<'_>),
) -> ApiResponse {
    answer_bursts(engine, limits, request, now_ms, deadline)
}

impl PeerClient {
    /// Returns the id and the answer of every other broker that answers `body` at `path`.
    #[deprecated = "use `ask_all`"]
    pub fn gather(
        &self,
        path: &'static str,
        body: &[u8],
        deadline: Deadline<'_>,
    ) -> Vec<(u64, Vec<u8>)> {
        self.ask_all(path, body, deadline)
            .into_iter()
            .map(|BrokerAnswer { broker, body }| (broker, body))
            .collect()
    }
}
