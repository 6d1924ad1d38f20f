//! Decides whether a requester may call a route, by what the route's entry says.

use super::dashboard::{GRANT_FOR_WRITE, GRANT_PATH};
use super::services::{RouteHandler, Services};
use strobe_broker_base::http::account::AccountRole;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::CredentialError;
use strobe_broker_base::http::requester::{Requester, RequesterRole};
use strobe_broker_base::http::route_entry::{RouteAccess, RouteEntry, RouteScope};
use strobe_broker_base::system::clock::wall_ms;
use strobe_wire::message::ApiRequest;

/// Fails with 401 if the requester has to sign in, and with 403 if that would not help.
pub(super) fn check(
    services: &Services,
    route: &RouteEntry<RouteHandler>,
    requester: &Requester,
) -> Result<(), ServiceError> {
    // A bad key is refused even where none is needed: revoking one must not lift its limits.
    let is_admitted = route.access.admits_requester(requester);
    let problem = requester.problem().unwrap_or(CredentialError::Missing);
    if problem.is_about_a_key() || !is_admitted && requester.is_stranger() {
        return Err(ServiceError::unauthorized(problem));
    }
    if !is_admitted {
        return Err(ServiceError::forbidden(missing_role(route.access, requester)));
    }

    if route.scope == RouteScope::Refused && requester.scope().is_limited() {
        return Err(ServiceError::forbidden(format!(
            "this concerns the whole fleet, and your rights are limited to {}",
            requester.scope()
        )));
    }

    if route.is_alerting_change && !may_change_alerting(services, requester) {
        return Err(ServiceError::forbidden(
            "changes over HTTP are turned off (broker.alerts.http_changes); \
             use the `strobe` command on a broker's machine",
        ));
    }
    Ok(())
}

/// Returns the refusal for another user of this machine who has sent no credentials, if the requester is one.
pub(super) fn refuse_local_user(
    services: &Services,
    route: &RouteEntry<RouteHandler>,
    request: &ApiRequest,
    requester: &Requester,
) -> Option<ServiceError> {
    let user = &requester.origin().details.local_user;
    let has_none =
        matches!(requester.problem(), Some(CredentialError::Missing | CredentialError::NoKey));
    if user.is_empty() || !has_none {
        return None;
    }

    let advice = |role: AccountRole| {
        let command = services
            .access
            .command
            .under_sudo()
            .line(&format!("key create NAME --role {}", role.name()));
        format!(
            "this connection of the local user {user} needs an API key: without one, only root and the user who runs \
             Strobe are let in, and not through a proxy. Run `sudo {command}`, and send the key as \
             `Authorization: Bearer KEY`"
        )
    };
    let is_grant_for_write = route.path == GRANT_PATH && request.query == GRANT_FOR_WRITE;
    let sender_role = match route.access {
        _ if is_grant_for_write => AccountRole::Writer,
        RouteAccess::Ingest => AccountRole::Writer,
        RouteAccess::Alerting if route.path == POSTED_ALERTS_PATH => AccountRole::Operator,
        RouteAccess::Read => return Some(ServiceError::unauthorized(advice(AccountRole::Viewer))),
        RouteAccess::Administer => {
            return Some(ServiceError::unauthorized(advice(AccountRole::Administrator)));
        }
        _ => return Some(ServiceError::unauthorized(advice(AccountRole::Operator))),
    };

    // Prometheus drops what gets 401, and keeps what gets 503 until somebody has given it a key.
    services.access.auth.refused_senders.note(user, wall_ms());
    Some(ServiceError::unavailable(advice(sender_role)))
}

/// Fails if the requester's rights have changed since its credentials were checked.
pub(super) fn check_again(services: &Services, requester: &Requester) -> Result<(), ServiceError> {
    if services.access.auth.still_holds(requester) {
        return Ok(());
    }
    Err(match services.access.auth.authenticate(requester).problem() {
        Some(problem) => ServiceError::unauthorized(problem),
        None => ServiceError::forbidden("your rights changed during this request; try again"),
    })
}

pub(super) fn may_change_alerting(services: &Services, requester: &Requester) -> bool {
    let is_open = services.alerting.documents.current().settings.http_changes;
    requester.role() == RequesterRole::Owner
        || is_open && RouteAccess::Alerting.admits_requester(requester)
}

fn missing_role(access: RouteAccess, requester: &Requester) -> String {
    let roles = AccountRole::ALL.into_iter().filter(|role| access.admits((*role).into()));
    let roles = roles.map(AccountRole::name).collect::<Vec<_>>().join(" or ");
    let (name, role) = (requester.name(), requester.role().name());
    format!("{name} has the role {role}, but this requires {roles}")
}

const POSTED_ALERTS_PATH: &str = "/api/v2/alerts";
