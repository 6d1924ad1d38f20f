//! Takes the streams that other brokers pass on to their owner. They have been through the pipelines and the rights.

use super::push_body::failure_response;
use crate::forwarded_push::{decode_keys, decode_streams, encode_keys};
use crate::{LogPayload, LogServices};
use std::sync::mpsc::sync_channel;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_wire::message::ApiResponse;

/// Answers with the keys that were known already.
#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
pub(super) fn store(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    if call.services.stream_owners.has_just_resumed() {
        return Ok(response::bytes(503, "it has just been paused; retry later"));
    }

    // A 400 would make the sender drop its entries. After this status the other broker keeps them itself.
    let Some(streams) = decode_streams(&call.request.body) else {
        return Ok(response::bytes(422, "the forwarded push is malformed"));
    };

    let (sender, known) = sync_channel(1);
    let reply =
        call.services.ingest.write(LogPayload::Pushed { streams, known_keys: Some(sender) });
    Ok(failure_response(reply).unwrap_or_else(|| {
        response::bytes(200, encode_keys(&known.try_recv().unwrap_or_default()))
    }))
}

pub(super) fn find_keys(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let known = call.services.ingest.find_pushed(decode_keys(&call.request.body));
    let known =
        known.ok_or_else(|| ServiceError::unavailable("the log writer is not responding"))?;
    Ok(response::bytes(200, encode_keys(&known)))
}
