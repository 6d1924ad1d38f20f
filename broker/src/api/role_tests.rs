//! Walks every route with every role, at both kinds of listener.

use super::dispatch::no_such_path;
use super::route_tests::TestBroker;
use super::services::{ROUTES, RouteHandler};
use super::test_accounts::{stranger, with_key};
use strobe_broker_access::counts::AuthEvent;
use strobe_broker_base::http::requester::RequesterRole;
use strobe_broker_base::http::route_entry::{RouteEntry, RouteScope};
use strobe_wire::message::RequestOrigin;

/// Who may call what over HTTP; `open` is anybody at an open listener. It is stated apart from the table, so that
/// opening a route takes two deliberate changes. A name stands for all methods unless it is listed with one.
const RIGHTS: &[[&str; 2]] = &[
    [
        "stranger open viewer writer operator administrator",
        "/-/healthy /-/ready /-/writable whoami sign-in sign-out setup local-sign-in alerts/link hosts/register
         sso/start sso/callback ping/{secret} http2-attempt",
    ],
    [
        "open viewer operator administrator",
        "/api/v1/query_exemplars
         /api/v1/query /api/v1/query_range /api/v1/series /api/v1/labels /api/v1/label/{name}/values
         /api/v1/format_query /api/v1/status/tsdb /api/v1/status/config /api/v1/status/flags
         /api/v1/status/runtimeinfo /api/v1/targets /api/v1/targets/metadata /api/v1/scrape_pools
         /api/v1/alertmanagers targets /federate
         /api/v1/metadata /api/v1/status/buildinfo /api/v1/rules /api/v1/alerts
         /api/v2/status /api/v2/receivers GET:/api/v2/alerts /api/v2/alerts/groups
         GET:/api/v2/silences GET:/api/v2/silence/{id} /metrics
         alerts alerts/summary alerts/history GET:silences silences/preview channels channels/log oncall openapi.json
         store/space store/conflicts
         live/grant hosts checks checks/series cluster history bursts rules rules/file rules/defaults rules/compile rules/rehearse",
    ],
    [
        "open viewer operator administrator",
        "/loki/api/v1/label
         /loki/api/v1/query /loki/api/v1/query_range /loki/api/v1/labels /loki/api/v1/label/{name}/values
         /loki/api/v1/series /loki/api/v1/index/stats /loki/api/v1/index/volume /loki/api/v1/index/volume_range
         /loki/api/v1/detected_labels /loki/api/v1/detected_fields /loki/api/v1/detected_field/{name}/values
         /loki/api/v1/format_query /loki/api/v1/status/buildinfo /loki/api/v1/tail
         /loki/api/v1/patterns logs/patterns logs/top
         logs/lines logs/context logs/tail changes",
    ],
    [
        "open writer operator administrator",
        "/loki/api/v1/push /otlp/v1/logs /v1/logs /elasticsearch /elasticsearch/ /elasticsearch/_bulk
         /elasticsearch/{index}/_bulk /elasticsearch/_license /elasticsearch/_cluster/health logs/push
         /api/prom/push /elasticsearch/{document} /elasticsearch/_cat/health",
    ],
    [
        "open viewer operator administrator",
        "alerts/lines /prometheus/api/v1/rules /prometheus/api/v1/alerts /loki/api/v1/rules /api/prom/rules
         GET:/loki/api/v1/rules/{namespace} GET:/api/prom/rules/{namespace}",
    ],
    [
        "open operator administrator",
        "POST:/loki/api/v1/rules/{namespace} DELETE:/loki/api/v1/rules/{namespace}
         POST:/api/prom/rules/{namespace} DELETE:/api/prom/rules/{namespace}",
    ],
    ["administrator", "/loki/api/v1/delete logs/delete logs/compact"],
["administrator", "archive archive/sync archive/resume series/deletions"],
["administrator", "/api/v1/admin/tsdb/delete_series /api/v1/admin/tsdb/clean_tombstones"],
    ["open writer operator administrator", "/write /api/v2/write /api/v3/write_lp /query /api/v1/write /api/v1/otlp/v1/metrics /otlp/v1/metrics /v1/metrics /api/v1/otlp/v1/logs store/retention
         /v1/traces /otlp/v1/traces /api/v1/otlp/v1/traces"],
    [
        "open operator administrator",
        "POST:/api/v2/alerts POST:/api/v2/silences DELETE:/api/v2/silence/{id} /-/reload
         alerts/ack alerts/unack POST:silences silences/expire channels/test rules/save rules/delete rules/adjust",
    ],
    ["open viewer operator administrator", "dashboards dashboards/get dashboards/versions"],
    [
        "open operator administrator",
        "dashboards/save dashboards/import dashboards/restore dashboards/delete",
    ],
    ["viewer writer operator administrator", "password sessions sessions/end"],
    ["operator administrator", "hosts/add hosts/set hosts/remove hosts/retire hosts/find revoke ask"],
    ["operator administrator", "checks/add checks/remove checks/pause checks/resume checks/new-url"],
    [
        "administrator",
        "users users/add users/set users/remove keys keys/create keys/revoke tokens tokens/revoke
         tokens/reusable tokens/reusable/create
         users/certificate audit audit/entries channels/add channels/added channels/export channels/remove",
    ],
];

/// Returns the status with which `who` is to be kept from the handler, if any.
fn wanted_refusal(route: &RouteEntry<RouteHandler>, method: &str, who: &str) -> Option<u16> {
    let name = route.path.trim_start_matches("/api/strobe/v1/");
    let is_named = |word: &str| word == name || word == format!("{method}:{name}");
    match RIGHTS.iter().find(|[_, names]| names.split_whitespace().any(is_named)) {
        Some([roles, _]) if roles.split(' ').any(|role| role == who) => None,
        Some(_) if who == "stranger" || who == "bad key" => Some(401),
        Some(_) if who != "open" => Some(403),
        _ => Some(404),
    }
}

/// Calls every route. `origin` is asked anew after signing out.
fn walk(broker: &TestBroker, who: &str, is_limited: bool, origin: impl Fn() -> RequestOrigin) {
    // A handler may refuse for reasons of its own, which these counters leave out.
    let counts = &broker.0.services.access.auth.counts;
    let refusals = || counts.total(AuthEvent::Unauthorized) + counts.total(AuthEvent::Forbidden);

    let mut from = origin();
    for route in &*ROUTES {
        for method in route.methods.documented() {
            let before = refusals();
            let response = broker.http(&from, &format!("{method} {}", route.path)).response;
            let is_refused = before < refusals() || response == no_such_path(route.path);

            let for_scope = (is_limited && route.scope == RouteScope::Refused).then_some(403);
            let wanted = wanted_refusal(route, method, who).or(for_scope);
            let found = is_refused.then_some(response.status);
            assert_eq!(found, wanted, "{who}: {method} {}", route.path);
            assert_ne!(response.status, 405, "{who}: {method} {}", route.path);
        }
        if route.path.ends_with("/sign-out") {
            from = origin();
        }
    }
}

#[test]
fn every_route_admits_only_its_roles() {
    let broker = &TestBroker::start_with("roles", &[]);
    walk(broker, "stranger", false, stranger);
    walk(broker, "open", false, RequestOrigin::default);

    for role in ["viewer", "writer", "operator", "administrator"] {
        broker.add_user(role, role);
        walk(broker, role, false, || broker.sign_in(role));
        let key = broker.create_key(&format!("name={role}&role={role}"));
        walk(broker, role, false, || key.clone());
        walk(broker, role, false, || RequestOrigin { asks_sign_in: false, ..key.clone() });
    }

    walk(broker, "administrator", false, || broker.redeem(&broker.local_link()));

    let limited = broker.create_key("name=shop&role=operator&only=team=\"shop\"");
    walk(broker, "operator", true, || limited.clone());
    let bad = with_key(&format!("strobe_{:064}", 0));
    walk(broker, "bad key", false, || RequestOrigin { asks_sign_in: false, ..bad.clone() });
}

#[test]
fn the_owner_and_the_peers_have_no_route_in_common() {
    let broker = TestBroker::start_with("doors", &[]);
    for route in &*ROUTES {
        for method in ["GET", "POST", "DELETE"] {
            let is_hidden = |role| broker.ask(role, method, route.path) == no_such_path(route.path);
            let is_for_peers = route.path.starts_with("/peer/");
            assert_eq!(is_hidden(RequesterRole::Owner), is_for_peers, "{}", route.path);
            assert_eq!(is_hidden(RequesterRole::Peer), !is_for_peers, "{}", route.path);
        }
    }
}

/// A link makes a browser send a GET, so the owner's routes must check the method too.
#[test]
fn over_http_no_link_changes_anything_and_nobody_sets_a_script() {
    let broker = TestBroker::start_with("methods", &[]);
    let key = broker.create_key("name=all&role=administrator");
    for request in ["GET hosts/remove?host=a", "HEAD tokens?lifetime_ms=60000", "GET sign-out"] {
        assert_eq!(broker.status(&key, request), 405, "{request}");
    }

    let add = "POST hosts/add?host=a&address=127.0.0.1";
    assert_eq!(broker.status(&key, &format!("{add}&check=script:a")), 403);
    assert_eq!(broker.status(&key, add), 200);
    assert_eq!(broker.status(&key, "POST checks/add?host=a&check=script:a"), 403);
}
