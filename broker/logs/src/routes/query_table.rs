//! The routes that read and delete logs, in the order of the documentation.

use super::{delete, index, lines, peer_query, query, statistics, tail};
use crate::LogServices;
use crate::analysis::sharing::SHARING_PATH;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::log_paths::{LOKI_TAIL_PATH, TAIL_PATH};
use strobe_broker_base::http::response::JSON;
use strobe_broker_base::http::route_entry::RouteAccess::{Administer, Peer, Read};
use strobe_broker_base::http::route_entry::RouteMethods::{Delete, Get, GetOrPost, Post, Put};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused, Unaffected};
use strobe_broker_base::http::route_entry::{RouteAudit, RouteEntry};
use strobe_broker_base::peers::{LOG_QUERY_PATH, LOG_TAIL_PATH};

pub(super) fn routes() -> impl Iterator<Item = RouteEntry<ServiceHandler<LogServices>>> {
    loki_queries().into_iter().map(|route| route.returns(JSON)).chain(tails()).chain(others())
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn loki_queries() -> Vec<RouteEntry<ServiceHandler<LogServices>>> {
    vec![
        route(GetOrPost, "/loki/api/v1/query", Read, Filtered, query::instant)
            .summary("Evaluates a LogQL metric query at one time."),
        route(GetOrPost, "/loki/api/v1/query_range", Read, Filtered, query::range)
            .summary("Evaluates a LogQL query over a range of time."),
        route(GetOrPost, "/loki/api/v1/labels", Read, Filtered, index::label_names)
            .summary("Lists the label names of log streams."),
        route(GetOrPost, "/loki/api/v1/label", Read, Filtered, index::label_names)
            .summary("The same, at the earlier path."),
        route(GetOrPost, "/loki/api/v1/label/{name}/values", Read, Filtered, index::label_values)
            .summary("Lists the values of one label of log streams."),
        route(GetOrPost, "/loki/api/v1/series", Read, Filtered, index::series)
            .summary("Lists the log streams that match selectors."),
        route(GetOrPost, "/loki/api/v1/index/stats", Read, Filtered, index::stats)
            .summary("Counts the streams, chunks, lines and bytes that a selector covers."),
        route(GetOrPost, "/loki/api/v1/index/volume", Read, Filtered, index::volume)
            .summary("Returns the bytes of logs by label."),
        route(GetOrPost, "/loki/api/v1/index/volume_range", Read, Filtered, index::volume)
            .summary("Returns the bytes of logs by label, over time."),
        route(GetOrPost, "/loki/api/v1/detected_labels", Read, Filtered, index::detected_labels)
            .summary("Lists the labels of log streams, with their numbers of values."),
        route(GetOrPost, "/loki/api/v1/detected_fields", Read, Filtered, index::detected_fields)
            .summary("Lists the fields in the newest matching lines."),
        route(GetOrPost, "/loki/api/v1/detected_field/{name}/values", Read, Filtered, index::detected_field_values)
            .summary("Lists the values of one field in the newest matching lines."),
        route(GetOrPost, "/loki/api/v1/patterns", Read, Filtered, statistics::loki_patterns)
            .summary("Counts the matching log lines by pattern, over time."),
        route(GetOrPost, "/loki/api/v1/format_query", Read, Unaffected, query::format)
            .summary("Formats a LogQL query."),
        route(Get, "/loki/api/v1/status/buildinfo", Read, Unaffected, query::build_info)
            .summary("Returns the compatible Loki version."),
    ]
}

/// A poll reads only memory, and a tail sends more than ten a second, so they do not count against a rate.
#[rustfmt::skip]
fn tails() -> Vec<RouteEntry<ServiceHandler<LogServices>>> {
    vec![
        route(Get, LOKI_TAIL_PATH, Read, Filtered, tail::begin_for_web_socket)
            .summary("Streams log lines as they arrive. Requires a WebSocket.")
            .without_renewal(),
        route(Post, LOKI_TAIL_PATH, Read, Filtered, tail::poll_for_web_socket)
            .summary("Feeds that WebSocket. Only viz itself sends this.")
            .without_rate_limit()
            .without_renewal(),
        route(Get, TAIL_PATH, Read, Filtered, tail::begin)
            .summary("Returns the latest log lines, and a cursor for those that arrive next."),
        route(Post, TAIL_PATH, Read, Filtered, tail::poll)
            .summary("Returns the log lines that have arrived since a cursor.")
            .without_rate_limit(),
    ]
}

#[rustfmt::skip]
fn others() -> Vec<RouteEntry<ServiceHandler<LogServices>>> {
    vec![
        route(GetOrPost, "/api/strobe/v1/logs/lines", Read, Filtered, lines::page)
            .summary("Returns a page of the log lines that match a query."),
        route(Post, "/api/strobe/v1/logs/context", Read, Filtered, lines::context)
            .summary("Returns the lines around some log lines."),
        route(GetOrPost, "/api/strobe/v1/logs/patterns", Read, Filtered, statistics::patterns)
            .summary("Groups the matching log lines by service and pattern, with counts and samples."),
        route(GetOrPost, "/api/strobe/v1/logs/top", Read, Filtered, statistics::top)
            .summary("Returns the most frequent values of a label or field in the matching log lines."),
        route(Post, "/api/strobe/v1/logs/delete", Administer, Filtered, delete::delete)
            .summary("Deletes log lines permanently.")
            .audit(RouteAudit::Always),
        route(Post, LOKI_DELETE_PATH, Administer, Filtered, delete::delete_as_loki)
            .summary("Deletes log lines permanently, and responds with 204.")
            .audit(RouteAudit::Always),
        route(Put, LOKI_DELETE_PATH, Administer, Filtered, delete::delete_as_loki)
            .summary("Deletes log lines permanently, and responds with 204.")
            .audit(RouteAudit::Always),
        route(Get, LOKI_DELETE_PATH, Administer, Filtered, delete::list)
            .summary("Lists the deletions of log lines.")
            .returns(JSON),
        route(Delete, LOKI_DELETE_PATH, Administer, Filtered, delete::cancel)
            .summary("Refuses to cancel a deletion, since it has taken effect already.")
            .audit(RouteAudit::Always),
        route(Post, LOG_QUERY_PATH, Peer, Refused, peer_query::answer)
            .summary("Returns this broker's part of a log query.")
            .body("application/octet-stream"),
        route(Post, SHARING_PATH, Peer, Refused, statistics::learn)
            .summary("Learns another broker's log patterns, and says which were known."),
        route(Post, LOG_TAIL_PATH, Peer, Refused, peer_query::answer)
            .summary("Returns this broker's part of a poll for new log lines.")
            .body("application/octet-stream"),
    ]
}

const LOKI_DELETE_PATH: &str = "/loki/api/v1/delete";
