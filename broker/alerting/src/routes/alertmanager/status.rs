//! Describes Strobe as an Alertmanager: its version, routes and receivers. Every broker can answer these.

use super::receivers::{RECEIVER_MATCHERS, ReceiverMatchers};
use super::values::JsonTime;
use crate::AlertingServices;
use serde_json::json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_rules::routing_outline::outline;
use strobe_wire::message::ApiResponse;

pub(crate) fn show(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let documents = call.services.documents.current();

    // Routes name everybody's labels. Clients still need the rest, to choose their dialect.
    let routing = documents.routing.as_ref().filter(|_| !call.scope().is_limited());
    let text = routing.map_or(NO_ROUTES, |routing| routing.text());

    Ok(response::json(&json!({
        // Brokers share one state, so to a client they are a single Alertmanager without gossip.
        "cluster": { "status": "disabled", "peers": [] },
        "config": { "original": outline(text).map_err(ServiceError::unavailable)? },
        "uptime": JsonTime(call.services.started_ms),
        "versionInfo": {
            "version": ALERTMANAGER_VERSION,
            "revision": concat!("strobe-", env!("CARGO_PKG_VERSION")),
            "branch": "",
            "buildUser": "",
            "buildDate": "",
            "goVersion": "",
        },
    })))
}

pub(crate) fn receivers(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    let matchers = ReceiverMatchers::of(call)?;
    let config = call.services.documents.current().routing_config();
    let names = config.channels.receivers().filter(|name| matchers.matches(&config, name));
    let to_json = |name: &str| json!({ "name": name, "labels": config.receiver_labels(name) });
    Ok(response::json(&names.map(to_json).collect()))
}

pub(crate) const RECEIVERS_PARAMS: &[RouteParam] = &[RECEIVER_MATCHERS];
/// Grafana reads the routing with Alertmanager's parser, which refuses one without a route.
const NO_ROUTES: &str = "route: {receiver: none}";
/// The release that the tests compare Strobe with. Clients choose their dialect by it.
const ALERTMANAGER_VERSION: &str = "0.25.0";
