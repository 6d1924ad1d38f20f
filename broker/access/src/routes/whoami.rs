//! Tells requesters what the broker knows of them, and what they may do.

use crate::AccessServices;
use crate::local_links::accepts_links;
use schemars::JsonSchema;
use serde::Serialize;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::CredentialError;
use strobe_broker_base::http::route_entry::RouteAccess;
use strobe_broker_base::settings::operator_command::OperatorCommand;

/// Who sends the request, and what they may do.
#[derive(Serialize, JsonSchema)]
pub(crate) struct RequesterDescription {
    #[schemars(extend("enum" = ["anonymous", "owner", "viewer", "writer", "operator", "administrator"]))]
    role: &'static str,
    identity: Option<String>,
    address: Option<String>,
    // Never the values: an echo would let a page's script read an `HttpOnly` cookie.
    has_authorization: bool,
    has_cookie: bool,
    /// The credential that was accepted: `key`, `session`, `certificate`, `proxy` or `link`.
    via: Option<&'static str>,
    /// The label matchers to which the rights are limited.
    only: Option<String>,
    /// The id of the session.
    session: Option<String>,
    has_password: bool,
    sign_in: SignInStatus,
    may: RequesterRights,
    /// `null` unless the requester is an administrator, or is on the broker's machine.
    command: Option<OperatorCommand>,
}

#[derive(Serialize, JsonSchema)]
struct SignInStatus {
    required: bool,
    /// The client's Unix user, if it has to sign in only because it is another user than Strobe's, or a proxy.
    local_user: Option<String>,
    /// Whether there is no administrator yet.
    needs_setup: bool,
    /// Whether a link from `strobe user link --browser` would work for this client.
    has_local_link: bool,
    /// The name of the single sign-on provider.
    sso: Option<String>,
    /// Why the credentials that came with the request were refused.
    problem: Option<String>,
}

#[derive(Serialize, JsonSchema)]
struct RequesterRights {
    read: bool,
    write: bool,
    alerting: bool,
    rules: bool,
    hosts: bool,
    administer: bool,
}

/// What a requester may see of the live stream.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LiveGrant {
    only: Option<String>,
    identity: Option<String>,
}

pub(crate) fn describe(
    call: &ServiceCall<'_, AccessServices>,
) -> Result<Json<RequesterDescription>, ServiceError> {
    let requester = call.requester;
    let may = |access: RouteAccess| access.admits_requester(requester);
    let has_local_link = accepts_links(requester.origin());
    let local_user = Some(&requester.origin().details.local_user).filter(|name| !name.is_empty());

    // A browser that has not signed in yet has no problem, whatever it sends for a proxy.
    let problem = (requester.problem())
        .filter(|why| !matches!(why, CredentialError::Missing | CredentialError::NoKey));

    Ok(Json(RequesterDescription {
        role: requester.role().name(),
        identity: requester.identity().map(str::to_owned),
        address: requester.address().map(|address| address.to_string()),
        has_authorization: requester.authorization().is_some(),
        has_cookie: requester.cookie().is_some(),
        via: requester.via(),
        only: only(call),
        session: requester.session().map(|claims| claims.session.id_text()),
        has_password: requester.user().is_some_and(|user| user.hash.is_some()),
        sign_in: SignInStatus {
            required: requester.origin().asks_sign_in,
            local_user: local_user.cloned(),
            needs_setup: call.services.auth.directory().administrator_count == 0,
            has_local_link,
            sso: call.services.sign_on.as_ref().map(|service| service.settings.label.clone()),
            problem: problem.map(|why| why.to_string()),
        },
        may: RequesterRights {
            read: may(RouteAccess::Read),
            write: may(RouteAccess::Ingest),
            alerting: call.may_change_alerting,
            // Rules and hosts belong to the whole fleet.
            rules: call.may_change_alerting && only(call).is_none(),
            hosts: may(RouteAccess::Operate) && only(call).is_none(),
            administer: may(RouteAccess::Administer),
        },
        command: match local_user {
            Some(_) => Some(call.services.command.under_sudo()),
            None => (has_local_link || may(RouteAccess::Administer))
                .then(|| call.services.command.clone()),
        },
    }))
}

/// Answers the HTTP server, which sends the live stream itself. It never blocks.
pub(crate) fn live_grant(
    call: &ServiceCall<'_, AccessServices>,
) -> Result<Json<LiveGrant>, ServiceError> {
    Ok(Json(LiveGrant { only: only(call), identity: call.requester.identity().map(str::to_owned) }))
}

fn only(call: &ServiceCall<'_, AccessServices>) -> Option<String> {
    Some(call.requester.scope().as_str().to_owned()).filter(|text| !text.is_empty())
}
