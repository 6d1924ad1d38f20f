//! Takes over the logs of a broker that leaves.

use super::push_body::failure_response;
use crate::adoption::LogAdoption;
use crate::forwarded_push::decode_keys;
use crate::handover::{LogCapacity, StreamRetention};
use crate::{LogPayload, LogServices};
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_log_store::PortableSegment;
use strobe_wire::message::ApiResponse;

pub(super) fn capacity(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let LogServices { store, live_settings, handover, .. } = call.services;
    handover.sync_deletions().map_err(ServiceError::unavailable)?;

    let room_bytes = room_bytes(call.services)?;
    let config = live_settings.current().store.clone();
    let rules = config.retention_rules.into_iter();
    let capacity = LogCapacity {
        room_bytes,
        retention_ms: config.retention_ms,
        retention_rules: rules
            .map(|it| StreamRetention { matchers: it.matchers, retention_ms: it.retention_ms })
            .collect(),
        deletions: store.deletions().into_iter().map(|status| status.deletion.id).collect(),
    };
    Ok(response::bytes(200, serde_json::to_vec(&capacity).map_err(ServiceError::refused)?))
}

pub(super) fn room(call: &ServiceCall<'_, LogServices>) -> Result<Json<u64>, ServiceError> {
    room_bytes(call.services).map(Json)
}

pub(super) fn adopt(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    check_room(call)?;
    let segment = PortableSegment::decode(&call.request.body);
    let segment = segment.ok_or_else(|| ServiceError::invalid("the log segment is malformed"))?;

    LogAdoption::new(call.services).adopt(segment).map_err(ServiceError::unavailable)?;
    Ok(response::bytes(200, []))
}

pub(super) fn inherit_keys(
    call: &ServiceCall<'_, LogServices>,
) -> Result<ApiResponse, ServiceError> {
    let payload = LogPayload::InheritedPushKeys(decode_keys(&call.request.body));
    let failure = failure_response(call.services.ingest.write(payload));
    Ok(failure.unwrap_or_else(|| response::bytes(200, [])))
}

/// Several brokers may be leaving, and each has counted on the same room.
fn check_room(call: &ServiceCall<'_, LogServices>) -> Result<(), ServiceError> {
    LogAdoption::new(call.services)
        .check_room(call.request.body.len() as u64)
        .map_err(ServiceError::unavailable)
}

fn room_bytes(services: &LogServices) -> Result<u64, ServiceError> {
    LogAdoption::new(services).room_bytes().map_err(ServiceError::unavailable)
}
