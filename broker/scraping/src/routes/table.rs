//! This feature's routes, in the order of the documentation.

use super::{metadata, status, targets};
use crate::report::REPORT_PATH;
use crate::{ScrapeService, TARGET_IDS_PATH};
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response::JSON;
use strobe_broker_base::http::route_entry::RouteAccess::{Peer, Read};
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, LaxPost};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused, Unaffected};

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<ScrapeService>>> {
    vec![
        route(Get, "/api/v1/targets", Read, Filtered, targets::prometheus_list)
            .summary("Lists active and dropped scrape targets.")
            .form(targets::PARAMS),
        route(Get, "/api/v1/targets/metadata", Read, Filtered, metadata::by_target)
            .summary("Lists the type and help of each target's metrics.")
            .form(metadata::PARAMS),
        route(Get, "/api/v1/scrape_pools", Read, Filtered, targets::pools)
            .summary("Lists the scrape jobs."),
        route(Get, "/api/v1/status/config", Read, Refused, status::config)
            .summary("Returns this broker's prometheus.yml, without secrets."),
        route(Get, "/api/v1/status/flags", Read, Unaffected, status::flags)
            .summary("Returns some settings under the names of Prometheus' flags."),
        route(Get, "/api/v1/status/runtimeinfo", Read, Unaffected, status::runtime)
            .summary("Returns when this broker started, and how its last reload went."),
        route(Get, "/api/strobe/v1/targets", Read, Filtered, targets::list)
            .summary("Searches scrape targets, and shows their relabeling."),
        route(LaxPost, REPORT_PATH, Peer, Refused, targets::report_to_peer)
            .summary("Describes the targets that this broker scrapes.")
            .body(JSON),
        route(LaxPost, TARGET_IDS_PATH, Peer, Refused, targets::ids_to_peer)
            .summary("Lists the targets that this broker can scrape.")
            .body("application/octet-stream"),
    ]
}
