//! Takes a request through the table of routes: finds its route, checks rate and rights, calls the handler, and
//! writes the audit log. There is one function for each door, and they differ only in who the requester is.

use super::audit_trail::{self, AuditedCall};
use super::dashboard::GRANT_PATH;
use super::forward::{self, ForwardedRequest};
use super::permission;
use super::services::{ROUTES, Services};
use crate::api::services::RouteHandler;
use strobe_broker_access::counts::AuthEvent;
use strobe_broker_alerting::alert_service::AlertingPlace;
use strobe_broker_alerting::routes::alertmanager;
use strobe_broker_base::http::call::{CallEffects, ServiceCall};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::log_paths::is_loki_path;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::requester::{Requester, RequesterRole};
use strobe_broker_base::http::response::{self};
use strobe_broker_base::http::route_entry::{RouteAccess, RouteAudit, RouteEntry};
use strobe_broker_base::http::tenant;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_broker_metrics::routes::store_handler::{QueryCall, StoreHandler};
use strobe_broker_metrics::routes::{influx, write};
use strobe_broker_scraping::routes::metadata::by_metric;
use strobe_promql::CallerHandle;
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer, ResponseHeader};

/// Answers an HTTP request, from a server in this process or from `strobe-viz` over QUIC.
pub(crate) fn answer_http(
    services: &Services,
    request: &ApiRequest,
    requester: &Requester,
    caller: &CallerHandle,
) -> HttpAnswer {
    let with_password = influx::requester_with_password(request, requester);
    let requester = with_password.as_ref().unwrap_or(requester);

    // An open stream asks this on the network loop, and must end as soon as its key is revoked.
    let auth = &services.access.auth;
    let checked = match request.path == GRANT_PATH {
        true => Ok(auth.authenticate(requester)),
        false => auth.authenticate_with_cluster(requester),
    };
    match checked {
        Ok(requester) => dispatch(services, request, &requester, caller),
        Err(why) => response::error(why.status, why.kind, &why.message).into(),
    }
}

/// Answers the user of this machine who has connected to the operator's socket.
pub(crate) fn answer_owner(services: &Services, request: &ApiRequest, user: &str) -> ApiResponse {
    // The socket is not watched while the answer is computed, so this caller never counts as gone.
    dispatch(services, request, &Requester::owner(user), &CallerHandle::default()).response
}

/// Answers another broker of the cluster.
pub(crate) fn answer_broker(
    services: &Services,
    request: &ApiRequest,
    caller: &CallerHandle,
) -> ApiResponse {
    dispatch(services, request, &Requester::peer(), caller).response
}

/// Answers a request that another broker has received, and will write to its own audit log.
pub(super) fn answer_forwarded(
    services: &Services,
    forwarded: &ForwardedRequest,
    caller: &CallerHandle,
    effects: &CallEffects,
) -> ApiResponse {
    let ForwardedRequest { request, requester } = forwarded;
    let route = match find_route(&request.method, &request.path, requester.role()) {
        Ok(route) if route.is_at_alerting_broker => route,
        // Forwarding opens none of the owner's other routes to a peer.
        _ => return no_such_path(&request.path),
    };

    let response = permission::check(services, route, requester).and_then(|()| {
        match services.alerting.alerts.await_place(|place| *place == AlertingPlace::Here) {
            AlertingPlace::Here => {
                call_handler(services, route, request, requester, caller, effects)
            }
            AlertingPlace::Broker(id) => Err(ServiceError::unavailable(format!(
                "alerting is moving to broker {id}; try again"
            ))),
            AlertingPlace::Nowhere(why) => Err(ServiceError::unavailable(why)),
        }
    });
    response.unwrap_or_else(|why| refusal(route, &why))
}

fn dispatch(
    services: &Services,
    request: &ApiRequest,
    requester: &Requester,
    caller: &CallerHandle,
) -> HttpAnswer {
    // Where credentials count, every route of HTTP exists, so that the answer says what is missing.
    let has_to_prove = requester.is_stranger() || requester.account().is_some();
    let widest_role = if has_to_prove { RequesterRole::Administrator } else { requester.role() };
    let route = match find_route(&request.method, &request.path, widest_role) {
        Ok(route) => route,
        Err(refusal) => return refusal.into(),
    };

    let effects = CallEffects::default();
    let outcome = call_if_permitted(services, route, request, requester, caller, &effects);
    let mut headers = effects.headers.take();
    let response = outcome.unwrap_or_else(|why| {
        headers.extend(refusal_header(&why, route, requester));
        refusal(route, &why)
    });

    // The entry is written before the response leaves, so whoever has an answer finds it in the log.
    if route.audit != RouteAudit::Never {
        let (event, note) = (effects.audit_event.take(), effects.note.take());
        let call = AuditedCall { route, request, requester, response: &response, event, note };
        if let Err(instead) = audit_trail::record(services, &call) {
            return instead.into();
        }
    }

    // A renewed cookie must not overwrite one that this request, or another meanwhile, has replaced.
    if let Some(claims) = requester.session().filter(|_| route.renews_session && headers.is_empty())
        && services.access.auth.still_holds(requester)
        && let Some(cookie) = services.access.sign_in.renew(claims, requester.origin())
    {
        headers.push(ResponseHeader::new("Set-Cookie", cookie));
    }
    HttpAnswer { response, headers }
}

fn call_if_permitted(
    services: &Services,
    route: &RouteEntry<RouteHandler>,
    request: &ApiRequest,
    requester: &Requester,
    caller: &CallerHandle,
    effects: &CallEffects,
) -> Result<ApiResponse, ServiceError> {
    // The rate comes first, so that refused requests count against it too.
    if route.is_rate_limited {
        services.access.auth.check_rate(requester)?;
    }
    permission::check(services, route, requester).map_err(|why| {
        let event = if why.status == 401 { AuthEvent::Unauthorized } else { AuthEvent::Forbidden };
        services.access.auth.counts.add(event);
        permission::refuse_local_user(services, route, request, requester).unwrap_or(why)
    })?;

    let alerts = &services.alerting.alerts;
    let find_place = || match route.is_at_alerting_broker {
        true => alerts.await_place(|place| !matches!(place, AlertingPlace::Nowhere(_))),
        false => AlertingPlace::Here,
    };
    let call_at = |place| match place {
        AlertingPlace::Here => call_handler(services, route, request, requester, caller, effects),
        AlertingPlace::Broker(id) => {
            forward::send(services, id, request, requester, caller, effects)
        }
        AlertingPlace::Nowhere(why) => Err(ServiceError::unavailable(why)),
    };
    let place = find_place();
    let mut outcome = call_at(place.clone());

    // The leader may have died a moment ago. A page asks again by itself, and a change may have been made already.
    let may_repeat = request.method == "GET" && requester.role() == RequesterRole::Owner;
    if let AlertingPlace::Broker(id) = place
        && outcome.is_err()
        && may_repeat
        && alerts.await_move_from(id)
    {
        outcome = call_at(find_place());
    }

    // A query can run for minutes, and even its error may name series that are out of reach by now.
    if route.access == RouteAccess::Read {
        permission::check_again(services, requester)?;
    }
    outcome
}

fn call_handler(
    services: &Services,
    route: &RouteEntry<RouteHandler>,
    request: &ApiRequest,
    requester: &Requester,
    caller: &CallerHandle,
    effects: &CallEffects,
) -> Result<ApiResponse, ServiceError> {
    let narrowed = tenant::narrow(route, requester)?;
    let requester = narrowed.as_ref().unwrap_or(requester);

    match &route.handler {
        RouteHandler::Service(handler) => {
            let form = route.decode_params(request).map_err(ServiceError::invalid)?;
            let path_param = route.path_param(&request.path).unwrap_or_default();
            let call = ServiceCall {
                services,
                request,
                requester,
                caller,
                form: &form,
                params: &route.params,
                path_param,
                audit_event: &effects.audit_event,
                effects,
                may_change_alerting: permission::may_change_alerting(services, requester),
            };
            handler.call(&call)
        }
        RouteHandler::Forwarded => {
            let forwarded = forward::receive(&request.body)?;
            let response = answer_forwarded(services, &forwarded, caller, effects);
            forward::reply(response, effects.note.take())
        }
        // A store alone knows only the metadata of host metrics.
        RouteHandler::Store(_)
            if route.path == "/api/v1/metadata"
                && let Ok(form) = route.decode_params(request)
                && let Some(response) = by_metric(&services.scraping, &form, requester.scope()) =>
        {
            Ok(response)
        }
        RouteHandler::Store(StoreHandler::Query(handler)) => Ok(services
            .metrics
            .queries
            .run(caller, |query| call_query(route, *handler, query, request, requester))),
        RouteHandler::Store(StoreHandler::Write) => {
            Ok(write::remote_write(&services.metrics.writes, request, requester, effects))
        }
    }
}

/// Writes an error in the form that the route's clients can read.
fn refusal(route: &RouteEntry<RouteHandler>, why: &ServiceError) -> ApiResponse {
    match route.path.starts_with(alertmanager::PREFIX) {
        true => ApiResponse { status: why.status, ..response::serialized(&why.message) },
        false if is_loki_path(route.path) => response::text_with_status(why.status, &why.message),
        false => response::error(why.status, why.kind, &why.message),
    }
}

fn refusal_header(
    why: &ServiceError,
    route: &RouteEntry<RouteHandler>,
    requester: &Requester,
) -> Option<ResponseHeader> {
    if why.status != 401 {
        return Some(ResponseHeader::new("Retry-After", why.retry_after_s?.to_string()));
    }

    // Some programs send a password only after `Basic`, but a browser would open a box of its own for it.
    let is_browser = route.access == RouteAccess::Anybody
        || requester.cookie().is_some()
        || requester.origin().user_agent.starts_with("Mozilla/");
    let scheme = if is_browser { "Bearer" } else { "Basic" };
    Some(ResponseHeader::new("WWW-Authenticate", format!("{scheme} realm=\"Strobe\"")))
}

/// Returns the route that this role may call with this method and path, or else the 404 or 405 to send.
pub(super) fn find_route(
    method: &str,
    path: &str,
    role: RequesterRole,
) -> Result<&'static RouteEntry<RouteHandler>, ApiResponse> {
    // Nearly every request has an exact path, so placeholders are tried only afterwards.
    let exact = ROUTES.iter().find(|route| route.path == path);
    let first = exact.or_else(|| ROUTES.iter().find(|route| route.path_param(path).is_some()));
    let pattern = first.ok_or_else(|| no_such_path(path))?.path;

    let admitted = ROUTES.iter().filter(|route| route.path == pattern && route.access.admits(role));
    if let Some(route) = admitted.clone().find(|route| route.methods.accept(method, role)) {
        return Ok(route);
    }

    // Another door's route is a 404, not a 403: no credential would open it at this door.
    let allowed: Vec<&str> =
        admitted.flat_map(|route| route.methods.documented()).copied().collect();
    if allowed.is_empty() {
        return Err(no_such_path(path));
    }
    let why = format!("{method} is not allowed on {path}; use {}", allowed.join(" or "));
    Err(routing_error(path, 405, "bad_data", &why))
}

pub(super) fn no_such_path(path: &str) -> ApiResponse {
    let why = format!("{path} is not a path of this API");
    if !path.starts_with("/api/strobe/") {
        return routing_error(path, 404, "not_found", &why);
    }

    // Strobe's commands tell this from an object that does not exist.
    let body = serde_json::json!({"status": "error", "errorType": "not_found", "error": why, "is_unknown_route": true});
    ApiResponse { status: 404, ..response::json(&body) }
}

fn routing_error(path: &str, status: u16, kind: &str, why: &str) -> ApiResponse {
    match is_loki_path(path) {
        true => response::text_with_status(status, why),
        false => response::prometheus_error(status, kind, why),
    }
}

/// Calls the handler of a [`StoreHandler::Query`].
pub(super) fn call_query(
    route: &RouteEntry<RouteHandler>,
    handler: fn(&QueryCall<'_>) -> Result<ApiResponse, ApiError>,
    query: &QueryContext<'_>,
    request: &ApiRequest,
    requester: &Requester,
) -> ApiResponse {
    let path_param = route.path_param(&request.path).unwrap_or_default();
    let form = route.decode_params(request).map_err(ApiError::BadRequest);

    let query = &query.within(requester.scope());
    let answer = form.and_then(|form| handler(&QueryCall { query, form, path_param }));
    answer.unwrap_or_else(|why| response::query_failure(&why))
}
