//! Receives Loki's push requests and OpenTelemetry's logs.

use super::push_body::{StoredPush, store};
use crate::LogServices;
use serde_json::json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::pushed_body::is_json;
use strobe_broker_base::http::response::{self, JSON, no_content, text_with_status};
use strobe_formats::log_push::{loki, otlp};
use strobe_wire::message::ApiResponse;

pub(super) fn loki(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let parse_labels =
        |text: &str| strobe_logql::syntax::parse_labels(text).map_err(|why| why.to_string());
    let stored = store(call, None, |body, collector| match is_json(call.request) {
        true => loki::decode_json(body, parse_labels, collector),
        false => loki::decode_protobuf(body, parse_labels, collector),
    });
    Ok(respond_as_loki(stored))
}

/// Answers as Loki does at its own path.
pub(super) fn loki_otlp(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    Ok(respond_as_loki(store_otlp(call)))
}

/// Answers as OTLP specifies: 200, with the number of rejected records in the request's encoding.
pub(super) fn otlp(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let StoredPush { rejected, rejection, .. } = match store_otlp(call) {
        Ok(stored) => stored,
        Err(response) => return Ok(response),
    };
    Ok(match (is_json(call.request), rejection) {
        (true, None) => response::new(200, JSON, "{}"),
        (true, Some(why)) => response::json(
            &json!({"partialSuccess": {"rejectedLogRecords": rejected.to_string(), "errorMessage": why}}),
        ),
        (false, None) => response::new(200, PROTOBUF, []),
        (false, Some(why)) => response::new(200, PROTOBUF, otlp::partial_success(rejected, &why)),
    })
}

fn store_otlp(call: &ServiceCall<'_, LogServices>) -> Result<StoredPush<()>, ApiResponse> {
    store(call, None, |body, collector| match is_json(call.request) {
        true => otlp::decode_json(body, collector),
        false => otlp::decode_protobuf(body, collector),
    })
}

fn respond_as_loki(stored: Result<StoredPush<()>, ApiResponse>) -> ApiResponse {
    match stored {
        Ok(StoredPush { rejection: None, .. }) => no_content(),
        Ok(StoredPush { rejection: Some(why), .. }) => text_with_status(400, &why),
        Err(response) => response,
    }
}

pub(super) const PROTOBUF: &str = "application/x-protobuf";
