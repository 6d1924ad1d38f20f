//! Answers queries from a store alone, without a running broker, a socket or a clock. Benchmarks, fuzz targets and
//! programs with a store of their own use this. It goes through the same table of routes.

use super::dispatch::{call_query, find_route, no_such_path};
use crate::api::services::RouteHandler;
use crate::hosts::routes::history;
use crate::http::requester::{Requester, RequesterRole};
use crate::http::response::ApiOutcome;
use crate::metrics::query_service::QueryContext;
use crate::metrics::routes::bursts;
use crate::metrics::routes::store_handler::StoreHandler;
use crate::metrics::routes::write;
use strobe_promql::{Deadline, QueryEngine, QueryLimits};
use strobe_wire::ids::HostId;
use strobe_wire::message::{ApiRequest, ApiResponse, HostInfo};

/// Answers one request of Prometheus's API. `now_ms` is the default evaluation time.
#[must_use]
pub fn handle(
    engine: &QueryEngine,
    limits: &QueryLimits,
    request: &ApiRequest,
    now_ms: i64,
    deadline: Deadline<'_>,
) -> ApiOutcome {
    let requester = Requester::anonymous();
    let route = match find_route(&request.method, &request.path, requester.role()) {
        Ok(route) => route,
        Err(refusal) => return ApiOutcome::Response(refusal),
    };

    match route.handler {
        RouteHandler::Store(StoreHandler::Query(handler)) => {
            let query = QueryContext::new(engine, limits, now_ms, deadline);
            ApiOutcome::Response(call_query(route, handler, &query, request, &requester))
        }
        RouteHandler::Store(StoreHandler::Write) => {
            write::decode(engine.store(), request, &requester, now_ms)
        }
        // Without a broker there are no services.
        RouteHandler::Service(_) | RouteHandler::Forwarded => {
            ApiOutcome::Response(no_such_path(&request.path))
        }
    }
}

/// Answers a request as one for [`HISTORY`](crate::hosts::routes::history::PATH). `find_host` looks up the host that it names.
#[must_use]
pub fn answer_history(
    engine: &QueryEngine,
    limits: &QueryLimits,
    request: &ApiRequest,
    find_host: impl FnOnce(HostId) -> Option<HostInfo>,
    now_ms: i64,
    deadline: Deadline<'_>,
) -> ApiResponse {
    if let Err(refusal) = find_route(&request.method, history::PATH, RequesterRole::Anonymous) {
        return refusal;
    }

    history::answer(&QueryContext::new(engine, limits, now_ms, deadline), &request.body, find_host)
}

/// Answers a request as one for [`BURSTS`](crate::metrics::routes::bursts::PATH).
#[must_use]
pub fn answer_bursts(
    engine: &QueryEngine,
    limits: &QueryLimits,
    request: &ApiRequest,
    now_ms: i64,
    deadline: Deadline<'_>,
) -> ApiResponse {
    let requester = Requester::anonymous();
    let query = QueryContext::new(engine, limits, now_ms, deadline);

    match find_route(&request.method, bursts::PATH, requester.role()) {
        Ok(route) => call_query(route, bursts::list, &query, request, &requester),
        Err(refusal) => refusal,
    }
}
