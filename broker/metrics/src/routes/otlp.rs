//! Receives OpenTelemetry's metrics, and responds as OTLP specifies: in the request's encoding, and with 200 even if
//! some points are rejected.

use super::write::origin_of;
use crate::MetricServices;
use crate::otlp_senders::NO_GRPC;
use crate::point_claims::{CheckObstacle, EXPORT_INTERVAL_MS_MAX, StartFindings};
use crate::remote_write::{EXPANDED_BYTES_MAX, expanded_bytes_max, time_bounds};
use crate::unnamed_processes::RequestProcesses;
use crate::write_error::WriteError;
use crate::write_origin::WriteOrigin;
use crate::write_outcome::{WriteOutcome, WriteRefusal};
use crate::write_service::WriteService;
use serde_json::json;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::pushed_body::{decompress, expand_within, is_json, refusal};
use strobe_broker_base::http::response::{self, JSON, text_with_status};
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::request_memory::REQUEST_MEMORY;
use strobe_broker_base::system::threads::lock;
use strobe_formats::log_push::PushError;
use strobe_formats::log_push::otlp::{partial_success, status};
use strobe_formats::otlp_metrics::{
    JobSplit, OtlpMetrics, OtlpPolicy, count_spans, decode_json, decode_protobuf,
};
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_promql::NAME;
use strobe_wire::message::{ApiRequest, ApiResponse};

struct RejectedPoints {
    count: u64,
    why: String,
}

/// A decompressed request, which may be decoded several times.
struct OtlpRequest<'b> {
    body: &'b [u8],
    is_json: bool,
}

/// A request that has been decoded once.
struct CheckedRequest {
    decoded: OtlpMetrics,
    /// Whether `decoded` has all its messages.
    is_whole: bool,
}

/// The remote-write messages for some of a request's points.
struct OtlpMessages {
    cumulative: Vec<Vec<u8>>,
    deltas: Vec<Vec<u8>>,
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

/// The tenant's label is added later, but the scope may ask for it.
fn may_write(origin: &WriteOrigin, metric: &str, labels: &BTreeMap<String, String>) -> bool {
    origin.scope.allows(|name| match name {
        NAME => Some(metric),
        TENANT_LABEL if origin.tenant.is_some() => origin.tenant.as_deref(),
        _ => labels.get(name).map(String::as_str),
    })
}

fn store(call: &ServiceCall<'_, MetricServices>) -> Result<Option<RejectedPoints>, ApiResponse> {
    let MetricServices { writes, queries, promoted_attributes, .. } = call.services;
    check_content_type(call.request)?;

    let mut memory = REQUEST_MEMORY.lease();
    let body = decompress(call.request, &mut memory)?;
    let request = OtlpRequest { body: &body, is_json: is_json(call.request) };
    let origin = origin_of(call.requester)?;
    let translation = Arc::clone(&lock(&writes.otlp_translation));
    let query = |text: &str, at_ms| {
        queries
            .run_for(call, |query| query.engine.instant(text, at_ms, query.limits, query.deadline))
    };
    let processes = RequestProcesses::new(&writes.unnamed_processes, &origin.scope, &query);

    // The request that gets a job split is from the newcomer, and the shared series go on until their writer is back.
    let is_newcomer = Cell::new(false);
    let find_split = |job: &str| {
        let split_ms = queries.mixed_series.periods().split_ms(&origin.scope, job)?;
        let until_ms = if is_newcomer.get() { i64::MIN } else { split_ms + EXPORT_INTERVAL_MS_MAX };
        Some(JobSplit { ends_shared_until_ms: until_ms })
    };
    let policy = OtlpPolicy {
        find_split: &find_split,
        promoted: promoted_attributes,
        translation: &translation,
        find_collision: &|process| processes.find_collision(process),
        may_write: &|metric, labels| may_write(&origin, metric, labels),
        describe: &|description| {
            writes.otlp_senders.describe(description, origin.tenant.as_deref(), wall_ms());
        },
        ..OtlpPolicy::new(time_bounds(&writes.intake.store, wall_ms()), expanded_bytes_max())
    };
    let whole = expand_within(&mut memory, &body, expanded_bytes_max(), |expanded_bytes_max| {
        let decoded = request.decode(OtlpPolicy { expanded_bytes_max, ..policy });
        Some(decoded).filter(|decoded| !matches!(decoded, Err(PushError::TooLarge)))
    })?;

    // A request that is too large to expand at once is checked first, so that a malformed one stores nothing.
    let mut is_whole = whole.is_some();
    let checked = whole.unwrap_or_else(|| request.check(policy));
    let mut decoded = checked.map_err(|why| failure_of(&why))?;
    let change = split_mixed_jobs(call.services, &decoded, &origin)
        .map_err(|why| WriteOutcome::failed(why).response())?;
    if change != SplitChange::None {
        is_newcomer.set(change == SplitChange::Caused);
        drop(decoded);
        decoded = request.check(policy).map_err(|why| failure_of(&why))?;
        is_whole = false;
    }
    queries.mixed_series.record_ended(processes.handovers.take());
    store_checked(&request, policy, CheckedRequest { decoded, is_whole }, writes, &origin)
}

/// Whether a job of a request has been split since the request was decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum SplitChange {
    None,
    /// Another broker has just done it.
    Learned,
    /// The request's start times have shown a second process.
    Caused,
}

fn split_mixed_jobs(
    services: &MetricServices,
    decoded: &OtlpMetrics,
    origin: &WriteOrigin,
) -> Result<SplitChange, WriteError> {
    let MetricServices { writes, queries, .. } = services;
    if decoded.starts.is_empty() {
        return Ok(SplitChange::None);
    }
    let has_older_peers = writes.intake.store.has_older_peers();
    let is_unknown = has_older_peers || writes.owners.are_unknown();
    if writes.point_claims.is_worth_retrying(CheckObstacle::UnknownCluster, is_unknown) {
        return Err(WriteError::ClusterUnknown);
    }
    let StartFindings { mut mixed, awaited_broker } =
        writes.point_claims.find_mixed(&decoded.starts, &writes.owners, &origin.scope);

    // Brokers that know of a split report no more start times, so the check cannot show it to the others.
    if writes.owners.shared_map().is_some() {
        queries.mixed_series.catch_up();
    }
    let periods = queries.mixed_series.periods();
    let is_split = |job: &str| periods.split_ms(&origin.scope, job).is_some();
    mixed.retain(|period| !is_split(&period.job));

    // A broker of 0.1.3 would go on writing to the shared series.
    let change = if mixed.is_empty() || has_older_peers {
        queries.mixed_series.record_ongoing(mixed);
        let has_learned = decoded.starts.keys().any(|[job, _]| is_split(job));
        if has_learned { SplitChange::Learned } else { SplitChange::None }
    } else {
        queries.mixed_series.split(mixed);
        queries.mixed_series.catch_up();
        SplitChange::Caused
    };
    awaited_broker.map_or(Ok(change), |broker| Err(WriteError::OwnerSilent(broker)))
}

fn store_checked(
    request: &OtlpRequest<'_>,
    policy: OtlpPolicy<'_>,
    CheckedRequest { mut decoded, is_whole }: CheckedRequest,
    writes: &WriteService,
    origin: &WriteOrigin,
) -> Result<Option<RejectedPoints>, ApiResponse> {
    let collided = &writes.point_claims.find_collided(&decoded.claims, &writes.owners);
    let outcomes = RefCell::new(Vec::new());
    let store_piece = |decoded: &mut OtlpMetrics| {
        let outcome = store_messages(take_messages(decoded), writes, origin);
        let is_stored = !matches!(outcome, WriteOutcome::Failed(_));
        outcomes.borrow_mut().push(outcome);
        if is_stored { Ok(()) } else { Err(PushError::TooLarge) }
    };
    if !is_whole || !collided.is_empty() {
        drop(decoded);
        let drain = |decoded: &mut OtlpMetrics| {
            if pending_bytes(decoded) < PIECE_BYTES { Ok(()) } else { store_piece(decoded) }
        };

        // It has been decoded before, so it only fails at a piece that was not stored.
        let again = request.decode(OtlpPolicy { collided, drain: &drain, ..policy });
        decoded = again.map_err(|why| {
            outcomes.take().pop().map_or_else(|| failure_of(&why), |failed| failed.response())
        })?;
    }
    drop(store_piece(&mut decoded));

    let refusal = match WriteOutcome::join(outcomes.take()) {
        WriteOutcome::Stored | WriteOutcome::Superseded => WriteRefusal::default(),
        WriteOutcome::Refused(refusal) => refusal,
        failed @ WriteOutcome::Failed(_) => return Err(failed.response()),
    };

    // The store counts samples, of which a histogram's point has several.
    let count = decoded.rejected + decoded.points_with(refusal.samples);
    let why = decoded
        .first_rejection
        .into_iter()
        .chain(summarise(&refusal))
        .reduce(|first, second| format!("{first}; {second}"));
    Ok(why.map(|why| RejectedPoints { count, why }))
}

fn check_content_type(request: &ApiRequest) -> Result<(), ApiResponse> {
    if is_json(request) || request.content_type.to_ascii_lowercase().contains("protobuf") {
        return Ok(());
    }
    Err(text_with_status(415, "Content-Type must be application/x-protobuf or application/json"))
}

impl OtlpRequest<'_> {
    fn decode(&self, policy: OtlpPolicy<'_>) -> Result<OtlpMetrics, PushError> {
        let decode = if self.is_json { decode_json } else { decode_protobuf };
        decode(self.body, policy)
    }

    /// Decodes it within the limits of any request, and drops its messages on the way.
    fn check(&self, policy: OtlpPolicy<'_>) -> Result<OtlpMetrics, PushError> {
        let points_max = 2 * expanded_bytes_max() as u64 / BYTES_PER_POINT;
        let expanded_bytes = Cell::new(0);
        let drain = |decoded: &mut OtlpMetrics| {
            expanded_bytes.set(expanded_bytes.get() + pending_bytes(decoded) as u64);
            drop(take_messages(decoded));
            let fits = expanded_bytes.get() <= EXPANDED_BYTES_MAX && decoded.accepted <= points_max;
            if fits { Ok(()) } else { Err(PushError::TooLarge) }
        };
        self.decode(OtlpPolicy { drain: &drain, ..policy })
    }
}

/// Returns the size of the messages that have not been taken out, if they began with all the room of a request.
fn pending_bytes(decoded: &OtlpMetrics) -> usize {
    2 * expanded_bytes_max() - decoded.cumulative.room_bytes() - decoded.deltas.room_bytes()
}

fn take_messages(decoded: &mut OtlpMetrics) -> OtlpMessages {
    let take =
        |builder| std::mem::replace(builder, MessageBuilder::new(expanded_bytes_max())).finish();
    OtlpMessages { cumulative: take(&mut decoded.cumulative), deltas: take(&mut decoded.deltas) }
}

fn store_messages(
    messages: OtlpMessages,
    writes: &WriteService,
    origin: &WriteOrigin,
) -> WriteOutcome {
    let OtlpMessages { cumulative, deltas } = messages;
    let cumulative = cumulative.into_iter().map(|message| writes.route_message(&message, origin));
    let deltas = deltas.into_iter().map(|message| writes.route_deltas(&message, origin));
    WriteOutcome::join(cumulative.chain(deltas))
}

/// Shortens the refusals of a request's messages, of which there may be hundreds, to their total and the first.
fn summarise(refusal: &WriteRefusal) -> Option<String> {
    match &refusal.reasons[..] {
        [] => None,
        [only] => Some(only.clone()),
        [first, ..] => Some(format!(
            "rejected {} samples in all; of one part of the request, {first}",
            refusal.samples
        )),
    }
}

fn failure_of(error: &PushError) -> ApiResponse {
    match error {
        PushError::TooLarge => text_with_status(
            413,
            "the request expands to too many series and labels; send smaller batches",
        ),
        PushError::Malformed(_) => refusal(error),
    }
}

/// Drops traces with a warning, which senders log. An error would make the shutdown of Node's SDK fail.
pub(super) fn drop_traces(
    call: &ServiceCall<'_, MetricServices>,
) -> Result<ApiResponse, ServiceError> {
    let mut memory = REQUEST_MEMORY.lease();
    let counted = decompress(call.request, &mut memory)
        .and_then(|body| count_spans(&body, is_json(call.request)).map_err(|why| refusal(&why)));
    Ok(match counted {
        Ok(count) if is_json(call.request) => {
            let partial = json!({"rejectedSpans": count.to_string(), "errorMessage": NO_TRACES});
            response::new(200, JSON, json!({"partialSuccess": partial}).to_string())
        }
        Ok(count) => response::new(200, PROTOBUF, partial_success(count, NO_TRACES)),
        Err(failure) => failure,
    })
}

/// Viz asks for this in place of a client that begins with HTTP/2.
pub(super) fn refuse_http2(
    call: &ServiceCall<'_, MetricServices>,
) -> Result<ApiResponse, ServiceError> {
    call.services
        .writes
        .otlp_senders
        .note_grpc_attempt(&call.requester.origin().address, wall_ms());
    Ok(text_with_status(505, &format!("only HTTP/1.1 is supported. {NO_GRPC}")))
}

/// Checks the points that another broker has received.
#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
pub(super) fn check_points(
    call: &ServiceCall<'_, MetricServices>,
) -> Result<ApiResponse, ServiceError> {
    Ok(response::bytes(200, call.services.writes.point_claims.answer(&call.request.body)))
}

/// Checks the start times of the points that another broker has received.
#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
pub(super) fn check_starts(
    call: &ServiceCall<'_, MetricServices>,
) -> Result<ApiResponse, ServiceError> {
    Ok(response::bytes(200, call.services.writes.point_claims.answer_starts(&call.request.body)))
}

const NO_TRACES: &str = "Strobe does not store traces; set OTEL_TRACES_EXPORTER=none, or send them elsewhere with OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
const PIECE_BYTES: usize = 1 << 20;
/// What finds collisions stays in memory for each point: hash tables and a list, up to twice the size of their contents.
const BYTES_PER_POINT: u64 = 256;
pub(super) const PROTOBUF: &str = "application/x-protobuf";
