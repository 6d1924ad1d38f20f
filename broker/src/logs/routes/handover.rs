//! Takes over the logs of a broker that leaves.

use super::push_body::failure_response;
use crate::http::body::Json;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::http::response;
use crate::logs::handover::{LogCapacity, StreamRetention};
use crate::logs::{LogPayload, LogServices};
use bytes::Bytes;
use std::sync::mpsc::sync_channel;
use std::time::Duration;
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

    let (done, is_durable) = sync_channel(1);
    if let Some(failure) =
        failure_response(call.services.ingest.write(LogPayload::Segment { segment, done }))
    {
        return Ok(failure);
    }
    call.services.compactions.work.raise();
    let late = "the log segment is not stored yet; this broker's log may say why";
    is_durable.recv_timeout(ADOPTION_TIMEOUT).map_err(|_| ServiceError::unavailable(late))?;
    Ok(response::bytes(200, []))
}

pub(super) fn receive(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    check_room(call)?;
    let payload = LogPayload::Handover(Bytes::copy_from_slice(&call.request.body));
    let failure = failure_response(call.services.ingest.write(payload));
    Ok(failure.unwrap_or_else(|| response::bytes(200, [])))
}

/// Several brokers may be leaving, and each has counted on the same room.
fn check_room(call: &ServiceCall<'_, LogServices>) -> Result<(), ServiceError> {
    if room_bytes(call.services)? < call.request.body.len() as u64 {
        return Err(ServiceError::unavailable(
            "no room for more logs: increase broker.logs.size_max or the disk size",
        ));
    }
    Ok(())
}

fn room_bytes(services: &LogServices) -> Result<u64, ServiceError> {
    let LogServices { store, live_settings, state_dir, .. } = services;
    if store.expiry_limit().is_suspended() {
        return Err(ServiceError::unavailable("its retention is not known yet"));
    }

    let config = &live_settings.current().store;
    let free_bytes = strobe_journal::free_bytes(state_dir).map_err(ServiceError::unavailable)?;
    let on_disk = free_bytes.saturating_sub(config.free_bytes_min);

    // Filled to the limit, the store would evict old lines at its next commit.
    let usable_bytes = config.bytes_max / 10 * 9;
    Ok(on_disk.min(usable_bytes.saturating_sub(store.stats().bytes)))
}

/// Shorter than the sender waits.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(20);
