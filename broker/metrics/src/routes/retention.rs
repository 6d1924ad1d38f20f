//! Tells a sender of history what will be kept of it.

use crate::MetricServices;
use schemars::JsonSchema;
use serde::Serialize;
use std::time::UNIX_EPOCH;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_promql::PromQlVersion;
use strobe_wire::message::ApiResponse;

/// How long this broker keeps raw samples and each level of rollups, and in how much space.
#[derive(Serialize, JsonSchema)]
pub(super) struct SampleRetention {
    raw_ms: i64,
    /// How long raw samples stay while there is room. It equals `raw_ms` if that is a limit.
    raw_with_room_ms: i64,
    minutes_ms: i64,
    hours_ms: i64,
    bytes_max: u64,
    /// Whether scrapes store `le="1"` as `le="1.0"`, so that history should too.
    is_prometheus_3: bool,
    /// When the store's directory was created, if its file system knows. It tells a new store from the one before.
    created_ms: Option<u64>,
}

pub(super) fn show(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let store = call.services.queries.local_store();
    let config = store.active_config();
    Ok(response::serialized(&SampleRetention {
        raw_ms: config.raw_retention_ms,
        raw_with_room_ms: store.raw_age_max_ms(),
        minutes_ms: config.minute_retention_ms,
        hours_ms: config.hour_retention_ms,
        bytes_max: config.bytes_max,
        is_prometheus_3: call.services.prometheus == PromQlVersion::V3,
        created_ms: config.dir.metadata().ok().and_then(|it| {
            it.created().ok()?.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()
        }),
    }))
}
