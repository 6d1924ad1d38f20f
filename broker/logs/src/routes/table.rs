//! This feature's routes, in the order of the documentation.

use super::{compact, handover, push, push_bulk, push_client, push_influx, query_table};
use crate::LogServices;
use crate::handover::{CAPACITY_PATH, INHERITED_KEYS_PATH, ROOM_PATH, SEGMENT_PATH};
use crate::routes::peer_push;
use crate::stream_owners::{PEER_PUSH_KEYS_PATH, PEER_PUSH_PATH};
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response::JSON;
use strobe_broker_base::http::route_entry::RouteAccess::{Administer, Ingest, Peer};
use strobe_broker_base::http::route_entry::RouteMethods::{Get, Post, Put};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused, Unaffected};
use strobe_broker_base::http::route_entry::{RouteAudit, RouteEntry};
use strobe_broker_metrics::routes::influx;

/// Returns all routes of logs.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<LogServices>>> {
    let mut all = Vec::from_iter(query_table::routes());
    all.extend(push_routes());
    all.extend(influx_routes());
    all.extend(storage_routes());
    all
}

fn influx_routes() -> [RouteEntry<ServiceHandler<LogServices>>; 3] {
    let write = |path, summary| {
        route(Post, path, Ingest, Filtered, push_influx::write)
            .summary(summary)
            .query_string(influx::WRITE_PARAMS)
            .body("text/plain")
    };
    [
        write(
            "/write",
            "Stores Influx line protocol: numbers as samples, and strings as log lines.",
        ),
        write("/api/v2/write", "The same, at the path of InfluxDB 2."),
        write(influx::THIRD_VERSION_PATH, "The same, at the path of InfluxDB 3."),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn push_routes() -> Vec<RouteEntry<ServiceHandler<LogServices>>> {
    let bulk = |methods, path| {
        route(methods, path, Ingest, Filtered, push_bulk::bulk)
            .summary("Stores logs sent in Elasticsearch's bulk format.")
            .query_string(push_bulk::PARAMS)
            .body("application/x-ndjson")
            .returns(JSON)
    };
    let document = |methods, path| {
        route(methods, path, Ingest, Filtered, push_bulk::document)
            .summary("Stores one document, at `INDEX/_doc`, `INDEX/_doc/ID` or `INDEX/_create/ID`.")
            .query_string(push_bulk::PARAMS)
            .body(JSON)
            .returns(JSON)
    };
    let version = |path| {
        route(Get, path, Ingest, Unaffected, push_bulk::version)
            .summary("Returns the compatible Elasticsearch version.")
            .returns(JSON)
    };
    vec![
        route(Post, "/loki/api/v1/push", Ingest, Filtered, push::loki)
            .summary("Stores logs sent in Loki's format, as JSON or protobuf.")
            .body(JSON),
        route(Post, "/api/prom/push", Ingest, Filtered, push::loki)
            .summary("Stores logs sent to Loki's older path.")
            .body(JSON),
        route(Post, "/otlp/v1/logs", Ingest, Filtered, push::loki_otlp)
            .summary("Stores OpenTelemetry logs, and responds as Loki does.")
            .body(push::PROTOBUF),
        route(Post, "/api/v1/otlp/v1/logs", Ingest, Filtered, push::otlp)
            .summary("The same as `/v1/logs`, beside Prometheus' path for metrics.")
            .body(push::PROTOBUF)
            .returns(push::PROTOBUF),
        route(Post, "/v1/logs", Ingest, Filtered, push::otlp)
            .summary("Stores OpenTelemetry logs, and responds as OTLP specifies.")
            .body(push::PROTOBUF)
            .returns(push::PROTOBUF),
        route(Post, "/api/strobe/v1/logs/push", Ingest, Filtered, push_client::push)
            .summary("Stores a batch of the client library.")
            .body("application/octet-stream")
            .returns("text/plain"),
        bulk(Post, "/elasticsearch/_bulk"),
        bulk(Put, "/elasticsearch/_bulk"),
        bulk(Post, "/elasticsearch/{index}/_bulk"),
        bulk(Put, "/elasticsearch/{index}/_bulk"),
        document(Post, "/elasticsearch/"),
        document(Post, "/elasticsearch/{document}"),
        document(Put, "/elasticsearch/{document}"),
        route(Get, "/elasticsearch/{document}", Ingest, Unaffected, push_bulk::document)
            .summary("Answers 404 to clients that look for an index or a template."),
        version("/elasticsearch"),
        version("/elasticsearch/"),
        route(Get, "/elasticsearch/_cat/health", Ingest, Unaffected, push_bulk::health)
            .summary("Answers the health check of rsyslog.")
            .returns(JSON),
        route(Get, "/elasticsearch/_license", Ingest, Unaffected, push_bulk::license)
            .summary("Answers the licence check of Elasticsearch's clients.")
            .returns(JSON),
        route(Get, "/elasticsearch/_cluster/health", Ingest, Unaffected, push_bulk::health)
            .summary("Answers the health check of Elasticsearch's clients.")
            .returns(JSON),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn storage_routes() -> Vec<RouteEntry<ServiceHandler<LogServices>>> {
    vec![
        route(Post, "/api/strobe/v1/logs/compact", Administer, Refused, compact::start)
            .summary("Starts to seal and compact all logs of this broker.")
            .audit(RouteAudit::Always),
        route(Get, "/api/strobe/v1/logs/compact", Administer, Refused, compact::status)
            .summary("Says whether a compaction has finished."),
        route(Post, ROOM_PATH, Peer, Refused, handover::room)
            .summary("Returns how many bytes of logs this broker can take over."),
        route(Post, CAPACITY_PATH, Peer, Refused, handover::capacity)
            .summary("Returns the room, the retention and the deletions of this broker's logs.")
            .returns(JSON),
        route(Post, PEER_PUSH_PATH, Peer, Refused, peer_push::store)
            .summary("Stores the streams of a push that this broker owns.")
            .body("application/octet-stream"),
        route(Post, PEER_PUSH_KEYS_PATH, Peer, Refused, peer_push::find_keys)
            .summary("Returns which entries were pushed to this broker lately.")
            .body("application/octet-stream"),
        route(Post, SEGMENT_PATH, Peer, Refused, handover::adopt)
            .summary("Stores a log segment of a broker that leaves.")
            .body("application/octet-stream"),
        route(Post, INHERITED_KEYS_PATH, Peer, Refused, handover::inherit_keys)
            .summary("Remembers which entries were pushed lately to a broker that leaves.")
            .body("application/octet-stream"),
    ]
}
