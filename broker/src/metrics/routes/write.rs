//! Receives Prometheus remote-write. Its errors are plain text, which senders put into their logs.

use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::http::requester::Requester;
use crate::http::response::{self, ApiOutcome, text_with_status};
use crate::metrics::MetricServices;
use crate::metrics::remote_write::{
    BODY_BYTES_MAX, ReceivedWrite, RemoteWriteError, partial_refusal, receive, time_bounds,
};
use crate::metrics::series_intake::{WriteOrigin, refuse_outside};
use crate::metrics::series_limits::SeriesSender;
use crate::metrics::series_owners::{ForwardedWrite, unpack};
use crate::metrics::write_service::WriteService;
use crate::system::clock::wall_ms;
use strobe_formats::remote_write::{check_media_type, decompress};
use strobe_store::Store;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// Stores a request's samples, each series on the broker that owns it.
pub(crate) fn remote_write(
    writes: &WriteService,
    request: &ApiRequest,
    requester: &Requester,
) -> ApiResponse {
    let sender = match requester.account() {
        Some(_) => SeriesSender::Account(requester.name().to_owned()),
        None => SeriesSender::Anonymous,
    };
    let address = requester.address().map(|address| address.ip());
    let mut origin = WriteOrigin { sender, scope: requester.scope().clone(), address };

    let mut write = || {
        check_headers(request)?;
        let mut message = message_of(&request.body)?;
        if let Some(pairs) = &writes.pairs {
            message =
                pairs.filter(message, &mut origin, time_bounds(&writes.intake.store, wall_ms()))?;
        }
        Ok(writes.owners.route(&message, &origin, &|part| writes.store_message(part, &origin)))
    };
    write().unwrap_or_else(|early: ApiResponse| early)
}

/// Stores the part of a write that another broker has passed on. It is never passed on again.
pub(crate) fn of_peer(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let ForwardedWrite { origin, body } = unpack(&call.request.body)
        .ok_or_else(|| ServiceError::invalid("a forwarded write is malformed"))?;
    Ok(message_of(body).map_or_else(
        |refusal| refusal,
        |message| call.services.writes.store_message(&message, &origin),
    ))
}

/// Tells another broker when this one last accepted samples of an HA pair.
pub(crate) fn pair_activity(
    call: &ServiceCall<'_, MetricServices>,
) -> Result<ApiResponse, ServiceError> {
    let pairs = call.services.writes.pairs.as_ref();
    Ok(response::serialized(&pairs.and_then(|pairs| pairs.activity(&call.request.body))))
}

/// Decodes a request for a caller that has no broker, and stores the samples itself.
pub(crate) fn decode(
    store: &Store,
    request: &ApiRequest,
    requester: &Requester,
    now_ms: i64,
) -> ApiOutcome {
    let received = check_headers(request).and_then(|()| {
        receive(&request.body, time_bounds(store, now_ms)).map_err(|why| why.response())
    });
    let ReceivedWrite { mut series, mut tally } = match received {
        Ok(received) => received,
        Err(refusal) => return ApiOutcome::Response(refusal),
    };

    refuse_outside(requester.scope(), &mut series, &mut tally);
    match partial_refusal(store, &tally) {
        None => ApiOutcome::Write(series),
        Some(refusal) if series.is_empty() => ApiOutcome::Response(refusal),
        Some(refusal) => ApiOutcome::WritePart(series, refusal),
    }
}

fn check_headers(request: &ApiRequest) -> Result<(), ApiResponse> {
    check_media_type(&request.content_type, &request.content_encoding)
        .map_err(|why| text_with_status(415, &why.to_string()))
}

fn message_of(body: &[u8]) -> Result<Vec<u8>, ApiResponse> {
    decompress(body, BODY_BYTES_MAX).map_err(|why| RemoteWriteError::from(why).response())
}

pub(crate) const WRITE_PATH: &str = "/api/v1/write";
