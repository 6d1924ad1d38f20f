//! Receives Elasticsearch's bulk requests, and answers what its clients ask before they send any.

use super::push_body::{StoredPush, store};
use crate::LogServices;
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, HashSet};
use std::sync::mpsc::sync_channel;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::form::percent_decode;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_broker_base::http::tenant;
use strobe_broker_base::settings::config::split_list;
use strobe_formats::log_push::elasticsearch::{self, BulkItem, BulkOptions};
use strobe_formats::log_push::{PushCollector, PushError};
use strobe_wire::message::ApiResponse;

/// Clients that read the response as a stream expect `errors` before `items`.
#[derive(Serialize)]
struct BulkResponse<'a> {
    took: u32,
    errors: bool,
    items: Vec<BTreeMap<&'a str, BulkItemResult<'a>>>,
}

#[derive(Serialize)]
struct BulkItemResult<'a> {
    #[serde(skip)]
    action: &'a str,
    #[serde(rename = "_index")]
    index: &'a str,
    #[serde(rename = "_id", skip_serializing_if = "Option::is_none")]
    id: Option<&'a str>,
    status: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<BulkItemFailure<'a>>,
}

#[derive(Serialize)]
struct BulkItemFailure<'a> {
    r#type: &'a str,
    reason: &'a str,
}

pub(super) fn bulk(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    // Older clients put the name of a type after the index.
    let options = options(call, call.path_param.split('/').next().unwrap_or_default())?;
    let decode = |body: &[u8], collector: &mut PushCollector<'_>| {
        elasticsearch::decode(body, &options, collector)
    };
    Ok(store_items(call, decode, |results| {
        response::serialized(&BulkResponse {
            took: 0,
            errors: results.iter().any(|result| result.error.is_some()),
            items: results.into_iter().map(|result| [(result.action, result)].into()).collect(),
        })
    }))
}

/// Stores one document. rsyslog still has a type's name in the place of `_doc`, or gives no index at all.
pub(super) fn document(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let mut parts = call.path_param.splitn(3, '/');
    let [index, kind, id] = [(); 3].map(|()| parts.next().unwrap_or_default());
    // What was acknowledged can be searched already.
    if [index, kind].contains(&"_refresh") {
        return Ok(response::json(&json!({"_shards": {"total": 1, "successful": 1, "failed": 0}})));
    }
    let is_document = match kind {
        "" => index.is_empty(),
        _ => {
            !index.starts_with('_')
                && (!kind.starts_with('_') || ["_doc", "_create"].contains(&kind))
        }
    };
    if !is_document || call.request.method == "GET" {
        return Err(ServiceError::not_found(
            "only _bulk, INDEX/_doc and INDEX/_create are served, for writing",
        ));
    }

    let options = options(call, index)?;
    let id = path_text(id)?;
    let decode = |body: &[u8], collector: &mut PushCollector<'_>| {
        let mut item = BulkItem {
            action: if kind == "_create" { "create" } else { "index" },
            index: options.index.clone().unwrap_or_default(),
            id: id.clone(),
            rejection: None,
            entry_key: 0,
        };
        elasticsearch::decode_document(&mut item, body, &options, collector).map(|()| vec![item])
    };
    Ok(store_items(call, decode, |results| ApiResponse {
        status: results[0].status,
        ..response::serialized(&results[0])
    }))
}

/// Clients choose their request format by the version.
pub(super) fn version(_: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let version = json!({"number": "8.17.0", "build_flavor": "default"});
    Ok(response::json(&json!({"name": "strobe", "cluster_name": "strobe", "version": version})))
}

/// Beats and Logstash stop unless there is an active licence.
pub(super) fn license(_: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    Ok(response::json(&json!({"license": {"uid": "strobe", "type": "basic", "status": "active"}})))
}

pub(super) fn health(_: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    Ok(response::json(&json!({"cluster_name": "strobe", "status": "green"})))
}

/// Senders with other label rights, or of another tenant, may use the same `_id` for another document.
fn id_space(call: &ServiceCall<'_, LogServices>) -> String {
    match tenant::of_write(call.requester) {
        Ok(Some(tenant)) => format!("{}\n{tenant}", call.scope()),
        // A push with an invalid tenant is refused.
        Ok(None) | Err(_) => call.scope().to_string(),
    }
}

fn options(call: &ServiceCall<'_, LogServices>, index: &str) -> Result<BulkOptions, ServiceError> {
    let param = |name| call.form.optional(name).map(str::to_owned);
    Ok(BulkOptions {
        index: path_text(index)?,
        scope: id_space(call),
        message_field: param("message_field"),
        time_field: param("time_field"),
        label_fields: split_list(call.form.optional("label_fields").unwrap_or_default()),
    })
}

fn path_text(part: &str) -> Result<Option<String>, ServiceError> {
    Ok(Some(percent_decode(part).map_err(ServiceError::invalid)?).filter(|text| !text.is_empty()))
}

fn store_items(
    call: &ServiceCall<'_, LogServices>,
    decode: impl Fn(&[u8], &mut PushCollector<'_>) -> Result<Vec<BulkItem>, PushError>,
    respond: fn(Vec<BulkItemResult<'_>>) -> ApiResponse,
) -> ApiResponse {
    let (sender, known_keys) = sync_channel(1);
    let StoredPush { decoded: mut items, forbidden, .. } = match store(call, Some(sender), decode) {
        Ok(stored) => stored,
        Err(response) => return response,
    };
    for item in items.iter_mut().filter(|item| item.rejection.is_none()) {
        item.rejection = forbidden.get(&item.entry_key).map(ToString::to_string);
    }

    let mut known: HashSet<u64> = known_keys.try_iter().flatten().collect();
    let scope = id_space(call);
    respond(items.iter().map(|item| item_result(item, &scope, &mut known)).collect())
}

fn item_result<'a>(
    item: &'a BulkItem,
    scope: &str,
    known: &mut HashSet<u64>,
) -> BulkItemResult<'a> {
    let (status, outcome) = match &item.rejection {
        Some(reason) => {
            (400, Err(BulkItemFailure { r#type: "illegal_argument_exception", reason }))
        }
        None if item.key(scope).is_none_or(|key| known.insert(key)) => (201, Ok("created")),
        // Elasticsearch would replace the document, but logs are append-only.
        None if item.action == "index" => (200, Ok("noop")),
        None => (
            409,
            Err(BulkItemFailure {
                r#type: "version_conflict_engine_exception",
                reason: "document already exists",
            }),
        ),
    };
    let BulkItem { action, index, id, .. } = item;
    BulkItemResult {
        action,
        index,
        id: id.as_deref(),
        status,
        result: outcome.as_ref().ok().copied(),
        error: outcome.err(),
    }
}

pub(super) const PARAMS: &[RouteParam] = &[
    RouteParam::text(
        "message_field",
        "The field with the line. Default: `message`, `log`, `msg` or `MESSAGE`.",
    ),
    RouteParam::text(
        "time_field",
        "The field with the timestamp. Default: `@timestamp`, `timestamp` or `time`.",
    ),
    RouteParam::text("label_fields", "The fields that become labels, comma-separated."),
];
