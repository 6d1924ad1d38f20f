//! This feature's routes, in the order of the documentation.

use super::store_handler::StoreHandler::{self, Query, Write};
use super::{
    bursts, conflicts, influx, labels, metadata, otlp, peer_samples, query, retention, usage, write,
};
use crate::MetricServices;
use crate::point_claims::{PEER_POINTS_PATH, PEER_STARTS_PATH};
use crate::{ha_pairs, series_owners};
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response::JSON;
use strobe_broker_base::http::route_entry::RouteAccess::{Anybody, Ingest, Peer, Read};
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, GetOrPost, LaxPost, Post};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused, Unaffected};
use strobe_broker_base::peers;

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
pub fn store_routes() -> Vec<RouteEntry<StoreHandler>> {
    vec![
        RouteEntry::new(GetOrPost, "/api/v1/query", Read, Filtered, Query(query::instant))
            .summary("Evaluates an instant query.")
            .form(query::INSTANT_PARAMS),
        RouteEntry::new(GetOrPost, "/api/v1/query_range", Read, Filtered, Query(query::range))
            .summary("Evaluates a range query.")
            .form(query::RANGE_PARAMS),
        RouteEntry::new(Post, write::WRITE_PATH, Ingest, Filtered, Write)
            .summary("Stores samples sent by Prometheus remote-write 1.0 or 2.0.")
            .body("application/x-protobuf"),
        RouteEntry::new(GetOrPost, "/api/v1/series", Read, Filtered, Query(labels::series))
            .summary("Lists the series that match selectors.")
            .form(labels::SERIES_PARAMS),
        RouteEntry::new(GetOrPost, "/api/v1/labels", Read, Filtered, Query(labels::names))
            .summary("Lists label names.")
            .form(labels::NAMES_PARAMS),
        RouteEntry::new(Get, "/api/v1/label/{name}/values", Read, Filtered, Query(labels::values))
            .summary("Lists the values of one label.")
            .form(labels::VALUES_PARAMS),
        RouteEntry::new(GetOrPost, "/api/v1/format_query", Read, Unaffected, Query(query::format))
            .summary("Formats a PromQL expression.")
            .form(query::FORMAT_PARAMS),
        RouteEntry::new(Get, "/api/v1/metadata", Read, Filtered, Query(metadata::metrics))
            .summary("Lists the type and help of host metrics and scraped metrics.")
            .form(metadata::PARAMS),
        RouteEntry::new(GetOrPost, "/api/v1/query_exemplars", Read, Unaffected, Query(metadata::exemplars))
            .summary("Returns an empty list, since exemplars are not stored.")
            .form(&[]),
        RouteEntry::new(Get, "/api/v1/status/buildinfo", Read, Unaffected, Query(metadata::build_info))
            .summary("Returns the compatible Prometheus version.")
            .form(&[]),
        RouteEntry::new(Get, "/api/v1/status/tsdb", Read, Filtered, Query(usage::status))
            .summary("Counts this broker's active series by metric and by label.")
            .form(usage::PARAMS),
        RouteEntry::new(Get, bursts::PATH, Read, Filtered, Query(bursts::list))
            .summary("Lists the bursts that flight recorders have sent, newest first.")
            .form(bursts::PARAMS)
            .returns_json::<Vec<bursts::ListedBurst>>(),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<MetricServices>>> {
    vec![
        route(Post, "/v1/metrics", Ingest, Filtered, otlp::receive)
            .summary("Stores OpenTelemetry metrics.")
            .body(otlp::PROTOBUF)
            .returns(otlp::PROTOBUF),
        route(Post, "/api/v1/otlp/v1/metrics", Ingest, Filtered, otlp::receive)
            .summary("The same, at Prometheus' path.")
            .body(otlp::PROTOBUF)
            .returns(otlp::PROTOBUF),
        route(Post, "/otlp/v1/metrics", Ingest, Filtered, otlp::receive)
            .summary("The same, beside Loki's path for logs.")
            .body(otlp::PROTOBUF)
            .returns(otlp::PROTOBUF),
        route(Post, "/v1/traces", Ingest, Unaffected, otlp::drop_traces)
            .summary("Rejects OpenTelemetry traces, with a message that says so.")
            .body(otlp::PROTOBUF)
            .returns(otlp::PROTOBUF),
        route(Post, "/api/v1/otlp/v1/traces", Ingest, Unaffected, otlp::drop_traces)
            .summary("Rejects OpenTelemetry traces, with a message that says so.")
            .body(otlp::PROTOBUF)
            .returns(otlp::PROTOBUF),
        route(Post, "/otlp/v1/traces", Ingest, Unaffected, otlp::drop_traces)
            .summary("Rejects OpenTelemetry traces, with a message that says so.")
            .body(otlp::PROTOBUF)
            .returns(otlp::PROTOBUF),
        route(Get, "/api/strobe/v1/http2-attempt", Anybody, Unaffected, otlp::refuse_http2)
            .summary("Notes that a client has tried HTTP/2, and answers 505. Only viz itself sends this.")
            .returns("text/plain"),
        route(GetOrPost, "/query", Ingest, Unaffected, influx::query)
            .summary("Accepts the `CREATE DATABASE` with which Influx clients begin.")
            .form(influx::QUERY_PARAMS),
        route(Get, "/api/strobe/v1/store/retention", Ingest, Unaffected, retention::show)
            .summary("Returns how long this broker keeps samples.")
            .returns_json::<retention::SampleRetention>(),
        route(Post, "/api/strobe/v1/store/conflicts", Read, Filtered, conflicts::find)
            .summary("Counts the samples of a remote-write whose times have other values already. It stores nothing.")
            .body("application/x-protobuf")
            .returns_json::<conflicts::WriteConflicts>(),
        route(LaxPost, series_owners::PEER_DELTAS_PATH, Peer, Refused, write::of_peer)
            .summary("Adds OpenTelemetry's deltas to the totals that this broker owns.")
            .body("application/octet-stream"),
        route(LaxPost, series_owners::PEER_EVENTS_PATH, Peer, Refused, influx::of_peer)
            .summary("Reads Influx points that may share a millisecond, and has them stored.")
            .body("application/octet-stream"),
        route(LaxPost, PEER_POINTS_PATH, Peer, Refused, otlp::check_points)
            .summary("Returns which of OpenTelemetry's points collide with earlier ones.")
            .body("application/octet-stream"),
        route(LaxPost, PEER_STARTS_PATH, Peer, Refused, otlp::check_starts)
            .summary("Returns which of OpenTelemetry's points share their series with another process.")
            .body("application/octet-stream"),
        route(LaxPost, peers::PATH, Peer, Refused, peer_samples::page)
            .summary("Returns a page of this broker's samples for a selector.")
            .body(JSON),
        route(LaxPost, series_owners::PEER_WRITE_PATH, Peer, Refused, write::of_peer)
            .summary("Stores pushed series that this broker owns.")
            .body("application/octet-stream"),
        route(LaxPost, ha_pairs::ACTIVITY_PATH, Peer, Refused, write::pair_activity)
            .summary("Returns when this broker last accepted samples of a Prometheus HA pair.")
            .body("application/octet-stream"),
    ]
}
