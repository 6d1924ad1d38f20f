//! Answers a broker that leaves the cluster, or one that takes over from this one. [`crate::takeover_service`]
//! shows the order of the requests.

use crate::OperationServices;
use serde::Serialize;
use serde::de::DeserializeOwned;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_store::redis::ArchiveVisibility;
use strobe_wire::message::ApiResponse;

pub(crate) fn reads_redis(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    let (store_id, written): (u64, u64) = parse_body(call)?;
    let answer = match call.services.queries.local_store().reads_store(store_id, written) {
        ArchiveVisibility::Now => "yes",
        ArchiveVisibility::Soon => "soon",
        ArchiveVisibility::Never => "no",
    };
    Ok(response::bytes(200, answer))
}

pub(crate) fn offer(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    reply(&call.services.takeover.on_offer(parse_body(call)?))
}

pub(crate) fn segments(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    reply(&call.services.takeover.list_segments().map_err(ServiceError::refused)?)
}

pub(crate) fn piece(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    let piece = call.services.takeover.read_piece(parse_body(call)?);
    Ok(response::bytes(200, piece.map_err(ServiceError::refused)?))
}

pub(crate) fn adopt(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    call.services.takeover.adopt(parse_body(call)?).map_err(ServiceError::refused)?;
    Ok(response::bytes(200, Vec::new()))
}

fn parse_body<T: DeserializeOwned>(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<T, ServiceError> {
    serde_json::from_slice(&call.request.body).map_err(ServiceError::refused)
}

fn reply(value: &impl Serialize) -> Result<ApiResponse, ServiceError> {
    Ok(response::bytes(200, serde_json::to_vec(value).map_err(ServiceError::refused)?))
}
