//! Answers queries from a store alone, without a running broker, a socket or a clock. Benchmarks and fuzz
//! targets use this. It goes through the same table of routes.

use super::dispatch::{call_query, find_route, no_such_path};
use crate::api::services::RouteHandler;
use crate::http::requester::Requester;
use crate::http::response::ApiOutcome;
use crate::metrics::query_service::QueryContext;
use crate::metrics::routes::store_handler::StoreHandler;
use crate::metrics::routes::write;
use strobe_promql::{Deadline, QueryEngine, QueryLimits};
use strobe_wire::message::ApiRequest;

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
