//! Answers queries from a store alone, without a running broker, a socket or a clock. Benchmarks and fuzz
//! targets use this. It goes through the same table of routes.

use super::dispatch::{call_query, find_route, no_such_path};
use crate::api::services::RouteHandler;
use strobe_broker_base::http::requester::Requester;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_broker_metrics::routes::store_handler::StoreHandler;
use strobe_promql::{Deadline, QueryEngine, QueryLimits};
use strobe_wire::message::{ApiRequest, ApiResponse};

/// Answers one request of Prometheus's API. `now_ms` is the default evaluation time.
#[must_use]
pub fn handle(
    engine: &QueryEngine,
    limits: &QueryLimits,
    request: &ApiRequest,
    now_ms: i64,
    deadline: Deadline<'_>,
) -> ApiResponse {
    let requester = Requester::anonymous();
    let route = match find_route(&request.method, &request.path, requester.role()) {
        Ok(route) => route,
        Err(refusal) => return refusal,
    };

    match route.handler {
        RouteHandler::Store(StoreHandler::Query(handler)) => {
            let query = QueryContext::new(engine, limits, now_ms, deadline);
            call_query(route, handler, &query, request, &requester)
        }
        // Without a broker there are no services, and no writer.
        RouteHandler::Store(StoreHandler::Write)
        | RouteHandler::Service(_)
        | RouteHandler::Forwarded => no_such_path(&request.path),
    }
}
