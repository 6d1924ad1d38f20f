//! This feature's routes.

use super::federate;
use crate::service::{ForwardingService, WINDOW_PATH};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response::{self, JSON};
use strobe_broker_base::http::route_entry::RouteAccess::{Peer, Read};
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, LaxPost};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused};
use strobe_wire::message::ApiResponse;

/// Returns the routes of federation and aggregation.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<ForwardingService>>> {
    vec![
        route(Get, "/federate", Read, Filtered, federate::latest)
            .summary("Returns the latest sample of each matching series, for Prometheus to scrape.")
            .form(federate::PARAMS)
            .returns("text/plain"),
        route(LaxPost, WINDOW_PATH, Peer, Refused, window_page)
            .summary("Returns a page of this broker's part of an aggregation window.")
            .body(JSON),
    ]
}

fn window_page(call: &ServiceCall<'_, ForwardingService>) -> Result<ApiResponse, ServiceError> {
    let request = serde_json::from_slice(&call.request.body).map_err(ServiceError::invalid)?;
    Ok(match call.services.window_page(&request) {
        Ok(page) => response::bytes(
            200,
            rkyv::to_bytes::<rkyv::rancor::Failure>(&page)
                .map_err(ServiceError::unavailable)?
                .into_vec(),
        ),
        Err(why) => response::text_with_status(404, &why),
    })
}
