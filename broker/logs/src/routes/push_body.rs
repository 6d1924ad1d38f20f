//! What the push protocols share: the sender's rights, and waiting for the commit.
//!
//! Errors are plain text, which senders put into their own logs.

use super::push_rights::{remove_forbidden, stream_violation};
use crate::ingest::admit::accepted_ns;
use crate::ingest::admit::fill_levels;
use crate::ingest::counts::LogIngestEvent;
use crate::{LogReply, LogServices};
use std::collections::HashMap;
use std::hash::BuildHasher;
use std::rc::Rc;
use std::sync::mpsc::SyncSender;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::pushed_body::{decompress, expand_within, refusal};
use strobe_broker_base::http::response::text_with_status;
use strobe_broker_base::http::tenant::{self, TENANT_LABEL};
use strobe_broker_base::system::clock::wall_ns;
use strobe_broker_base::system::request_memory::{REQUEST_MEMORY, RequestMemory};
use strobe_formats::log_push::{PUSH_BYTES_MAX, PushCollector, PushError, PushPolicy, PushedLogs};
use strobe_wire::logs::LogLabel;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// A request whose acceptable entries are on disk.
pub(super) struct StoredPush<T> {
    /// What the decoder returned.
    pub(super) decoded: T,
    pub(super) rejected: u64,
    /// How many entries were rejected, and why the first was.
    pub(super) rejection: Option<String>,
    /// Why entries that the decoder had accepted were rejected, by their keys.
    pub(super) forbidden: HashMap<u64, Rc<str>>,
}

/// Decodes a request's body and stores its entries. The error is the response to send.
///
/// `known_keys` gets the keys of the entries that were stored before.
pub(super) fn store<T>(
    call: &ServiceCall<'_, LogServices>,
    known_keys: Option<SyncSender<Vec<u64>>>,
    decode: impl Fn(&[u8], &mut PushCollector<'_>) -> Result<T, PushError>,
) -> Result<StoredPush<T>, ApiResponse> {
    let mut memory = REQUEST_MEMORY.lease();
    let body = decompress(call.request, &mut memory).inspect_err(|it| count_failure(call, it))?;
    store_body(call, &body, &mut memory, known_keys, decode)
}

/// Like [`store`], for a body that is decompressed.
pub(super) fn store_body<T>(
    call: &ServiceCall<'_, LogServices>,
    body: &[u8],
    memory: &mut RequestMemory<'static>,
    known_keys: Option<SyncSender<Vec<u64>>>,
    decode: impl Fn(&[u8], &mut PushCollector<'_>) -> Result<T, PushError>,
) -> Result<StoredPush<T>, ApiResponse> {
    let LogServices { ingest, live_settings, store, pipelines, stream_owners, .. } = call.services;
    // The store may not have heard of a retention that was just raised.
    live_settings.refresh();

    let tenant = tenant::of_write(call.requester)
        .map_err(|why| text_with_status(why.status, &why.message))?;
    let tenant_label = tenant.map(|tenant| LogLabel::new(TENANT_LABEL, tenant));
    let forbid = |labels: &[LogLabel]| stream_violation(call.scope(), labels);
    let now_ns = wall_ns();
    let accepted_ns = &|labels: &[LogLabel]| {
        accepted_ns(now_ns, store.retention_ns(labels), store.expiry_limit())
    };
    let collect = |body: &[u8], room: usize| {
        let mut collector = PushCollector::new(PushPolicy { now_ns, accepted_ns, forbid: &forbid })
            .with_room(room)
            .with_label(tenant_label.clone());
        let decoded = decode(body, &mut collector);
        (!collector.is_over_room()).then(|| decoded.map(|decoded| (decoded, collector.finish())))
    };

    let (decoded, pushed) = expand_within(memory, body, PUSH_BYTES_MAX, |room| collect(body, room))
        .and_then(|collected| {
            collected.unwrap_or(Err(PushError::TooLarge)).map_err(|why| refusal(&why))
        })
        .inspect_err(|failure| count_failure(call, failure))?;
    let PushedLogs { streams, mut rejected, mut first_rejection, temporary_keys } = pushed;
    let mut streams = match pipelines.process_pushed(streams, now_ns) {
        Ok(streams) => streams,
        Err(reply) => return Err(failure_response(reply).expect("an error is never `Stored`")),
    };

    // Without its label, which a pipeline may have dropped, every tenant would see a stream.
    if let Some(tenant_label) = &tenant_label {
        for stream in streams.iter_mut().filter(|stream| !stream.labels.contains(tenant_label)) {
            stream.labels.retain(|label| label.name != TENANT_LABEL);
            stream.labels.push(tenant_label.clone());
            stream.labels.sort();
        }
    }

    // A pipeline may have changed the labels that the sender's rights were checked against.
    let mut forbidden = HashMap::new();
    for stream in &mut streams {
        remove_forbidden(call.scope(), stream, &mut |key, why| {
            rejected += 1;
            first_rejection.get_or_insert_with(|| why.to_string());
            forbidden.insert(key, why);
        });
    }
    if !temporary_keys.is_empty() {
        let keys = streams.iter_mut().flat_map(|stream| &mut stream.keys);
        keys.filter(|key| temporary_keys.contains(key)).for_each(|key| *key = 0);
    }

    // Here the lines are still in the cache, and the one writer has less to do.
    streams.iter_mut().for_each(|stream| fill_levels(&stream.labels, &mut stream.entries));

    // A sender does not repeat a request after a 400, so a failure of the store must win over rejections.
    if streams.iter().any(|stream| !stream.entries.is_empty()) {
        failure_response(stream_owners.store(streams, known_keys, &|| request_hash(call)))
            .map_or(Ok(()), Err)?;
    }

    ingest.counts().add(LogIngestEvent::Rejected, rejected);
    let rejection = first_rejection.map(|why| {
        format!("entries rejected: {rejected}; all others were stored. The first: {why}")
    });
    Ok(StoredPush { decoded, rejected, rejection, forbidden })
}

fn count_failure(call: &ServiceCall<'_, LogServices>, failure: &ApiResponse) {
    call.services.ingest.counts().add(LogIngestEvent::Malformed, u64::from(failure.status < 500));
}

/// Returns what is the same when a sender repeats a request.
fn request_hash(call: &ServiceCall<'_, LogServices>) -> u64 {
    let ApiRequest { path, query, body, .. } = call.request;
    let sender = (call.requester.name(), &call.requester.origin().details.tenant);
    foldhash::quality::FixedState::default().hash_one((sender, path, query, body))
}

pub(super) fn failure_response(reply: LogReply) -> Option<ApiResponse> {
    match reply {
        LogReply::Stored => None,
        LogReply::Retry(why) | LogReply::Uncopied(why) => Some(text_with_status(503, &why)),
        LogReply::Refused(why) => Some(text_with_status(400, &why)),
    }
}
