//! Receives Prometheus remote-write. Its errors are plain text, which senders put into their logs.

use crate::MetricServices;
use crate::remote_write::{BODY_BYTES_MAX, expanded_bytes_max, time_bounds};
use crate::series_owners::{ForwardedWrite, PEER_DELTAS_PATH, unpack};
use crate::write_origin::{SeriesSender, WriteOrigin};
use crate::write_outcome::WriteOutcome;
use crate::write_service::WriteService;
use strobe_broker_base::http::call::{CallEffects, ServiceCall};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::pushed_body;
use strobe_broker_base::http::requester::Requester;
use strobe_broker_base::http::response::{self, text_with_status};
use strobe_broker_base::http::tenant;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::request_memory::{REQUEST_MEMORY, RequestMemory};
use strobe_broker_base::system::threads::lock;
use strobe_formats::remote_write::second_version::{self, TranslationError};
use strobe_formats::remote_write::{check_media_type, decompress};
use strobe_wire::message::{ApiRequest, ApiResponse, ResponseHeader};

/// Stores a request's samples, each series on the broker that owns it.
pub fn remote_write(
    writes: &WriteService,
    request: &ApiRequest,
    requester: &Requester,
    effects: &CallEffects,
) -> ApiResponse {
    if let Err(refusal) = check_loop(writes, requester) {
        return refusal;
    }
    let respond = |outcome: WriteOutcome| {
        if request.query == TYPED_REFUSAL_QUERY {
            outcome.typed_response()
        } else {
            outcome.response()
        }
    };
    let mut origin = match origin_of(requester) {
        Ok(origin) => origin,
        Err(refusal) => return refusal,
    };
    let mut store = |message| {
        let filtered = match &writes.pairs {
            Some(pairs) => {
                pairs.filter(message, &mut origin, time_bounds(&writes.intake.store, wall_ms()))
            }
            None => Ok(message),
        };
        filtered.map_or_else(|early| early, |message| writes.route_message(&message, &origin))
    };
    let mut memory = REQUEST_MEMORY.lease();
    let message = match read_body(request, &mut memory) {
        Ok(message) if second_version::is_named_by(&request.content_type) => message,
        Ok(message) => return respond(store(message)),
        Err(refusal) => return refusal,
    };

    let translate = |room| {
        let translated = second_version::translate(&message, room);
        Some(translated).filter(|it| {
            room == expanded_bytes_max() || !matches!(it, Err(TranslationError::Large(_)))
        })
    };
    let translated =
        match pushed_body::expand_within(&mut memory, &message, expanded_bytes_max(), translate) {
            Ok(translated) => translated.expect("the last attempt has an outcome"),
            Err(refusal) => return refusal,
        };
    let sent = match translated {
        Ok(sent) => sent,
        Err(why) => {
            return text_with_status(
                if matches!(why, TranslationError::Large(_)) { 413 } else { 400 },
                &format!("remote-write: {why}"),
            );
        }
    };
    let unresolved = (sent.unresolved_series > 0).then(|| {
        WriteOutcome::malformed(format!(
            "skipped {} series whose labels are not pairs of symbols",
            sent.unresolved_series
        ))
    });
    let mut counts = [0; 3];
    let outcomes = sent.kinds.into_iter().zip(&mut counts).filter(|it| it.0.count > 0).map(
        |(kind, written)| {
            let outcome = WriteOutcome::join(kind.messages.finish().into_iter().map(&mut store));
            *written = kind.count.saturating_sub(refused_count(&outcome));
            outcome
        },
    );
    let response = respond(WriteOutcome::join(outcomes.chain(unresolved)));
    let headers = WRITTEN_HEADERS.into_iter().zip(counts);
    effects
        .headers
        .borrow_mut()
        .extend(headers.map(|(name, count)| ResponseHeader::new(name, count.to_string())));
    response
}

/// Returns whether requests to this path bring samples, and so wait for a commit.
#[must_use]
pub fn is_sample_push(path: &str) -> bool {
    matches!(
        path,
        WRITE_PATH
            | "/api/v1/otlp/v1/metrics"
            | "/otlp/v1/metrics"
            | "/v1/metrics"
            | "/api/v1/otlp/v1/traces"
            | "/otlp/v1/traces"
            | "/v1/traces"
            | "/write"
            | "/api/v2/write"
            | "/api/v3/write_lp"
    )
}

/// A `prometheus.yml` may still have the `remote_write` by which Prometheus has fed this cluster.
pub(super) fn check_loop(writes: &WriteService, requester: &Requester) -> Result<(), ApiResponse> {
    let agent = &requester.origin().user_agent;
    if !agent.is_empty() && *agent == *lock(&writes.output_agent) {
        return Err(text_with_status(
            400,
            "this output leads back to the Strobe that it comes from; remove it",
        ));
    }
    Ok(())
}

pub(super) fn origin_of(requester: &Requester) -> Result<WriteOrigin, ApiResponse> {
    let tenant =
        tenant::of_write(requester).map_err(|why| text_with_status(why.status, &why.message))?;
    let sender = match requester.account() {
        Some(_) => SeriesSender::Account(requester.name().to_owned()),
        None => SeriesSender::Anonymous,
    };
    let address = requester.address().map(|address| address.ip());
    Ok(WriteOrigin {
        sender,
        scope: requester.scope().clone(),
        address,
        tenant: tenant.map(str::to_owned),
    })
}

/// A histogram over a series limit or outside the sender's rights counts once for each of its series.
fn refused_count(outcome: &WriteOutcome) -> u64 {
    match outcome {
        WriteOutcome::Stored | WriteOutcome::Superseded => 0,
        WriteOutcome::Refused(refusal) => refusal.samples,
        WriteOutcome::Failed(_) => u64::MAX,
    }
}

pub(super) fn read_body(
    request: &ApiRequest,
    memory: &mut RequestMemory<'_>,
) -> Result<Vec<u8>, ApiResponse> {
    let is_zstd = request.content_encoding.eq_ignore_ascii_case("zstd");
    let content_type =
        if second_version::is_named_by(&request.content_type) { "" } else { &request.content_type };
    if let Err(why) =
        check_media_type(content_type, if is_zstd { "" } else { &request.content_encoding })
    {
        return Err(text_with_status(
            415,
            &format!("expected {EXPECTED_MEDIA}, not {:?}", why.found),
        ));
    }
    if !is_zstd {
        pushed_body::charge_parsing(memory, pushed_body::plain_length(&request.body))?;
        return decompress(&request.body, BODY_BYTES_MAX)
            .map_err(|why| WriteOutcome::malformed(why).response());
    }

    let message = pushed_body::decompress(request, memory)?;
    if message.len() > BODY_BYTES_MAX {
        return Err(text_with_status(
            400,
            &format!("remote-write: the body has more than {BODY_BYTES_MAX} bytes decompressed"),
        ));
    }
    Ok(message.into_owned())
}

/// Stores the part of a write that another broker has passed on. It is never passed on again.
pub(crate) fn of_peer(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let ForwardedWrite { origin, reads_typed_refusal, body } = unpack(&call.request.body)
        .ok_or_else(|| ServiceError::invalid("a forwarded write is malformed"))?;
    let outcome = match decompress(body, BODY_BYTES_MAX) {
        Ok(message) if call.request.path == PEER_DELTAS_PATH => {
            call.services.writes.store_deltas(&message, &origin)
        }
        Ok(message) => call.services.writes.store_message(&message, &origin),
        Err(why) => WriteOutcome::malformed(why),
    };
    Ok(if reads_typed_refusal { outcome.typed_response() } else { outcome.response() })
}

/// Tells another broker when this one last accepted samples of an HA pair.
pub(crate) fn pair_activity(
    call: &ServiceCall<'_, MetricServices>,
) -> Result<ApiResponse, ServiceError> {
    let pairs = call.services.writes.pairs.as_ref();
    Ok(response::serialized(&pairs.and_then(|pairs| pairs.activity(&call.request.body))))
}

const EXPECTED_MEDIA: &str = "remote-write 1.0 or 2.0 (Content-Type: application/x-protobuf, Content-Encoding: snappy or zstd)";
pub(crate) const WRITE_PATH: &str = "/api/v1/write";
/// The query string with which `strobe import` asks for a refusal as JSON, with the number of samples.
pub const TYPED_REFUSAL_QUERY: &str = "strobe_refusal=json";
/// A sender of remote-write 2.0 takes a response without these for a failure.
pub const WRITTEN_HEADERS: [&str; 3] = [
    "X-Prometheus-Remote-Write-Samples-Written",
    "X-Prometheus-Remote-Write-Histograms-Written",
    "X-Prometheus-Remote-Write-Exemplars-Written",
];
