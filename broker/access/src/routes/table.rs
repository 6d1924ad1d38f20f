//! This feature's routes, in the order of the documentation.

use super::{
    audit, certificates, keys, local_sign_in, sessions, sign_in, single_sign_on, users, whoami,
};
use crate::AccessServices;
use crate::audit_service::AuditVerification;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::route_entry::RouteAccess::{
    Administer, Anybody, Owner, Peer, Person, Read,
};
use strobe_broker_base::http::route_entry::RouteAudit::WithoutAnswer;
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, LaxGet, Post};
use strobe_broker_base::http::route_entry::RouteScope::{Refused, Unaffected};
use strobe_broker_base::peers;

/// Returns the routes for sign-in, accounts and the audit log.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<AccessServices>>> {
    [sign_in_routes(), account_routes()].into_iter().flatten().collect()
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn sign_in_routes() -> Vec<RouteEntry<ServiceHandler<AccessServices>>> {
    vec![
        route(Get, "/api/strobe/v1/whoami", Anybody, Unaffected, whoami::describe)
            .summary("Returns the requester's identity and permissions.")
            .without_rate_limit(),
        route(Get, "/api/strobe/v1/live/grant", Read, Unaffected, whoami::live_grant)
            .summary("Returns the labels to which the requester's live stream is limited.")
            .without_rate_limit()
            .without_renewal(),
        route(Post, "/api/strobe/v1/sign-in", Anybody, Unaffected, sign_in::with_password)
            .summary("Signs in with a password, and sets the session cookie.")
            .without_rate_limit()
            .audit(WithoutAnswer),
        route(Get, "/api/strobe/v1/sso/start", Anybody, Unaffected, single_sign_on::start)
            .summary("Redirects a browser to the single sign-on provider.")
            .query_string(single_sign_on::START_PARAMS),
        route(Get, "/api/strobe/v1/sso/callback", Anybody, Unaffected, single_sign_on::callback)
            .summary("Handles the provider's callback, and starts a session.")
            .query_string(single_sign_on::CALLBACK_PARAMS)
            .without_renewal()
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/sign-out", Anybody, Unaffected, sign_in::sign_out)
            .summary("Ends the session whose cookie is sent.")
            .without_rate_limit()
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/setup", Anybody, Unaffected, sign_in::setup)
            .summary("Creates the first administrator, given the token of the setup link.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/setup/link", Owner, Refused, sign_in::setup_link)
            .summary("Returns the token of the setup link.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/local-sign-in", Anybody, Unaffected, local_sign_in::redeem)
            .summary("Trades the token of a local link for an administrator's credential.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/local-sign-in/link", Owner, Refused, local_sign_in::link)
            .summary("Returns a single-use link that makes a browser on loopback an administrator.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/password", Person, Unaffected, sign_in::change_password)
            .summary("Changes the requester's password, and ends their other sessions.")
            .audit(WithoutAnswer),
        route(Get, "/api/strobe/v1/sessions", Person, Unaffected, sessions::list)
            .summary("Lists the requester's sessions or, for an administrator, any user's."),
        route(Post, "/api/strobe/v1/sessions/end", Person, Unaffected, sessions::end)
            .summary("Ends one session, or all sessions of a user.")
            .audit(WithoutAnswer),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn account_routes() -> Vec<RouteEntry<ServiceHandler<AccessServices>>> {
    vec![
        route(Get, "/api/strobe/v1/users", Administer, Refused, users::list)
            .summary("Lists the users."),
        route(Post, "/api/strobe/v1/users/add", Administer, Refused, users::add)
            .summary("Adds a user.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/users/set", Administer, Refused, users::set)
            .summary("Changes a user's role, labels or password, or disables the user.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/users/remove", Administer, Refused, users::remove)
            .summary("Removes a user.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/users/certificate", Administer, Refused, certificates::sign)
            .summary("Signs a client certificate for a user.")
            .audit(WithoutAnswer),
        route(Get, "/api/strobe/v1/keys", Administer, Refused, keys::list)
            .summary("Lists the keys, without their secrets."),
        route(Post, "/api/strobe/v1/keys/create", Administer, Refused, keys::create)
            .summary("Creates a key, and returns its secret.")
            .audit(WithoutAnswer),
        route(Post, "/api/strobe/v1/keys/revoke", Administer, Refused, keys::revoke)
            .summary("Revokes a key.")
            .audit(WithoutAnswer),
        route(LaxGet, "/api/strobe/v1/audit", Administer, Refused, audit::read)
            .summary("Returns the last entries of the audit log, or verifies it.")
            .form(audit::PARAMS)
            .returns("text/plain")
            .returns_json::<AuditVerification>(),
        route(Get, "/api/strobe/v1/audit/entries", Administer, Refused, audit::search)
            .summary("Searches the audit logs of all brokers, newest first.")
            .returns("text/csv")
            .returns_json::<audit::AuditListing>(),
        route(Post, peers::AUDIT_PATH, Peer, Refused, audit::search_for_peer)
            .summary("Searches this broker's audit log."),
    ]
}
