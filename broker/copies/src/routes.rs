//! What other brokers ask of a holder. Errors are bare text, because the asker quotes them.

use super::link::COPY_PATH;
use super::service::CopyService;
use super::witness::MARKS_PATH;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response;
use strobe_broker_base::http::route_entry::RouteAccess::Peer;
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::Post;
use strobe_broker_base::http::route_entry::RouteScope::Refused;
use strobe_broker_base::peers::{COPY_LOG_QUERY_PATH, COPY_PAGE_PATH, COPY_PUSH_KEYS_PATH};
use strobe_wire::message::ApiResponse;

/// Returns the routes of copies.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<CopyService>>> {
    vec![
        route(Post, COPY_PATH, Peer, Refused, write)
            .summary("Updates or verifies a broker's copy on this one.")
            .body(BYTES),
        route(Post, ROOM_PATH, Peer, Refused, room)
            .summary("Returns how large a broker's copy on this one may be.")
            .body(BYTES),
        route(Post, SHORTFALL_PATH, Peer, Refused, shortfall)
            .summary("Returns how many bytes of spare raw samples a broker should remove for the sake of its copy here.")
            .body(BYTES),
        route(Post, MARKS_PATH, Peer, Refused, marks)
            .summary("Takes how far a broker has written, and returns what was known of that.")
            .body(BYTES),
        route(Post, COPY_PAGE_PATH, Peer, Refused, answer)
            .summary("Returns samples from the copy of a broker that is down.")
            .body(BYTES),
        route(Post, COPY_LOG_QUERY_PATH, Peer, Refused, answer)
            .summary("Returns logs from the copy of a broker that is down.")
            .body(BYTES),
        route(Post, COPY_PUSH_KEYS_PATH, Peer, Refused, answer)
            .summary("Returns which pushed lines the copy of a broker that is down has.")
            .body(BYTES),
    ]
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
fn write(call: &ServiceCall<'_, CopyService>) -> Result<ApiResponse, ServiceError> {
    Ok(match call.services.write_copy(&call.request.body) {
        Ok(reply) => response::bytes(200, reply),
        Err(why) => response::bytes(503, format!("broker {}: {why}", call.services.view().me)),
    })
}

fn marks(call: &ServiceCall<'_, CopyService>) -> Result<ApiResponse, ServiceError> {
    Ok(response::serialized(
        &call.services.witness.exchange(&call.request.body).map_err(ServiceError::invalid)?,
    ))
}

fn room(call: &ServiceCall<'_, CopyService>) -> Result<Json<u64>, ServiceError> {
    let origin = call
        .request
        .body
        .first_chunk()
        .ok_or_else(|| ServiceError::invalid("expected a broker's id"))?;
    Ok(Json(call.services.room_for(u64::from_le_bytes(*origin))))
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
fn shortfall(call: &ServiceCall<'_, CopyService>) -> Result<Json<u64>, ServiceError> {
    Ok(Json(call.services.shortfall_bytes()))
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
fn answer(call: &ServiceCall<'_, CopyService>) -> Result<ApiResponse, ServiceError> {
    Ok(call.services.answer_from_copy(call.request, call.caller))
}

/// The route that reports a broker's room for copies.
pub const ROOM_PATH: &str = "/peer/v1/copies/room";
/// The route that asks how much a broker should remove for the sake of its copy.
pub const SHORTFALL_PATH: &str = "/peer/v1/copies/shortfall";
const BYTES: &str = "application/octet-stream";
