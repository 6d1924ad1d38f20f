//! Receives OpenTelemetry's metrics, and responds as OTLP specifies: in the request's encoding, and with 200 even if
//! some points are rejected.

use super::write::origin_of;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::http::pushed_body::{decompress, expand_within, is_json, refusal};
use crate::http::response::{self, JSON, text_with_status};
use crate::metrics::MetricServices;
use crate::metrics::remote_write::{WriteTally, expanded_bytes_max, time_bounds};
use crate::metrics::write_service::join_responses;
use crate::system::clock::wall_ms;
use crate::system::request_memory::REQUEST_MEMORY;
use serde_json::json;
use std::sync::atomic::Ordering;
use strobe_formats::log_push::PushError;
use strobe_formats::log_push::otlp::{partial_success, status};
use strobe_formats::otlp_metrics::{OtlpMetrics, OtlpPolicy, decode_json, decode_protobuf};
use strobe_wire::message::ApiResponse;

struct RejectedPoints {
    count: u64,
    why: String,
}

pub(super) fn receive(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let (code, json, protobuf) = match store(call) {
        Ok(None) => (200, json!({}), Vec::new()),
        Ok(Some(RejectedPoints { count, why })) => {
            call.services.writes.otlp_rejected.fetch_add(count, Ordering::Relaxed);
            let partial = json!({"rejectedDataPoints": count.to_string(), "errorMessage": why});
            (200, json!({"partialSuccess": partial}), partial_success(count, &why))
        }
        Err(failure) => {
            let why = String::from_utf8_lossy(failure.body.trim_ascii());
            (failure.status, json!({"message": why}), status(&why))
        }
    };
    Ok(if is_json(call.request) {
        response::new(code, JSON, json.to_string())
    } else {
        response::new(code, PROTOBUF, protobuf)
    })
}

fn store(call: &ServiceCall<'_, MetricServices>) -> Result<Option<RejectedPoints>, ApiResponse> {
    let MetricServices { writes, promoted_attributes, .. } = call.services;
    if !is_json(call.request)
        && !call.request.content_type.to_ascii_lowercase().contains("protobuf")
    {
        return Err(text_with_status(
            415,
            "Content-Type must be application/x-protobuf or application/json",
        ));
    }

    let mut memory = REQUEST_MEMORY.lease();
    let body = decompress(call.request, &mut memory)?;
    let times = time_bounds(&writes.intake.store, wall_ms());
    let decode = if is_json(call.request) { decode_json } else { decode_protobuf };
    let origin = origin_of(call.requester);
    let last_points = Some(writes.otlp_last_points.of_sender(origin.sender.name()));
    let decoded = expand_within(&mut memory, &body, expanded_bytes_max(), |expanded_bytes_max| {
        let decoded = decode(
            &body,
            OtlpPolicy { times, promoted: promoted_attributes, expanded_bytes_max, last_points },
        );
        Some(decoded).filter(|it| !matches!(it, Err(PushError::TooLarge)))
    })?;
    let OtlpMetrics { cumulative, deltas, accepted, rejected, first_rejection } =
        decoded.ok_or_else(too_large)?.map_err(|why| refusal(&why))?;
    drop(body);

    let cumulative = cumulative.finish().into_iter().map(|it| writes.route_message(&it, &origin));
    let stored = join_responses(
        cumulative.chain(deltas.finish().into_iter().map(|it| writes.route_deltas(&it, &origin))),
    );
    if !matches!(stored.status, 204 | 400) {
        return Err(stored);
    }

    // The store counts samples, of which a histogram's point has several.
    let refusal = String::from_utf8_lossy(stored.body.trim_ascii());
    let count = rejected + WriteTally::refused_in(&refusal).min(accepted);
    let refusal = (stored.status == 400).then(|| refusal.replace("remote-write: ", ""));
    let why = first_rejection
        .into_iter()
        .chain(refusal)
        .reduce(|first, second| format!("{first}; {second}"));
    Ok(why.map(|why| RejectedPoints { count, why }))
}

fn too_large() -> ApiResponse {
    let limit_mib = expanded_bytes_max() >> 20;
    let why = format!("the request expands to more than {limit_mib} MiB; send smaller batches");
    text_with_status(413, &why)
}

pub(super) const PROTOBUF: &str = "application/x-protobuf";
