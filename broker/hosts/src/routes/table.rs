//! This feature's routes, in the order of the documentation.

use super::audit_subjects::{CHECKED_HOST, HOST};
use super::{
    check_series, checks, history, list, machine_details, machines, reusable_tokens, tokens,
};
use crate::HostServices;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::route_entry::RouteAccess::{
    Administer, Anybody, Operate, Owner, Read,
};
use strobe_broker_base::http::route_entry::RouteAudit::{Always, Described, WithoutAnswer};
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, GetOrPost, LaxGet, LaxPost, Post};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused, Unaffected};

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<HostServices>>> {
    vec![
        route(LaxGet, "/api/strobe/v1/hosts", Read, Filtered, list::list)
            .summary("Lists all machines."),
        route(Post, history::PATH, Read, Filtered, history::charts)
            .summary("Returns the series of a page of charts, with shared timestamps.")
            .takes_json::<history::HistoryRequest>()
            .returns_json::<history::HistoryResponse>(),
        route(Post, "/api/strobe/v1/hosts/register", Anybody, Unaffected, machines::register)
            .summary("Registers a machine, given a valid enrolment token.")
            .audit(Described { if_unwritten: "the machine was registered, but the audit log could not be written" }),
        route(LaxPost, "/api/strobe/v1/hosts/add", Operate, Refused, machines::add)
            .summary("Adds or updates a machine.")
            .audit_change(HOST),
        route(Post, "/api/strobe/v1/hosts/set", Operate, Refused, machine_details::set)
            .summary("Changes the named details of a machine, and keeps all others.")
            .audit_change(HOST),
        route(LaxPost, "/api/strobe/v1/hosts/remove", Operate, Refused, machines::remove)
            .summary("Removes a machine.")
            .audit_change(HOST),
        route(LaxPost, "/api/strobe/v1/hosts/retire", Operate, Refused, machines::retire)
            .summary("Retires a machine, or returns it to service.")
            .audit_change(HOST),
        route(LaxPost, "/api/strobe/v1/hosts/find", Operate, Refused, machines::discover)
            .summary("Starts a discovery round.")
            .form(&[]),
        route(Get, "/api/strobe/v1/checks", Read, Filtered, checks::list)
            .summary("Lists all checks with their latest results."),
        route(Post, "/api/strobe/v1/checks/add", Operate, Refused, checks::add)
            .summary("Adds a check, or replaces its options.")
            .audit_change(CHECKED_HOST),
        route(Post, "/api/strobe/v1/checks/remove", Operate, Refused, checks::remove)
            .summary("Removes a check.")
            .audit_change(CHECKED_HOST),
        route(Post, "/api/strobe/v1/checks/pause", Operate, Refused, checks::pause)
            .summary("Stops a check, and resolves its alert.")
            .audit_change(CHECKED_HOST),
        route(Post, "/api/strobe/v1/checks/resume", Operate, Refused, checks::resume)
            .summary("Starts a paused check again.")
            .audit_change(CHECKED_HOST),
        route(Post, "/api/strobe/v1/checks/new-url", Operate, Refused, checks::replace_url)
            .summary("Replaces the secret URL of a job.")
            .audit(WithoutAnswer),
        route(GetOrPost, "/api/strobe/v1/checks/series", Read, Filtered, check_series::query)
            .summary("Returns the history of the listed checks, in the form of a range query.")
            .returns("application/json"),
        route(GetOrPost, "/api/strobe/v1/ping/{secret}", Anybody, Unaffected, checks::ping)
            .summary("Reports a job's run. `/start`, `/fail` or an exit code may follow the secret."),
        route(LaxPost, "/api/strobe/v1/revoke", Operate, Refused, machines::revoke)
            .summary("Revokes the certificates of a host.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/ask", Operate, Refused, machines::ask)
            .summary("Runs a diagnostic on a host's agent.")
            .audit(Described { if_unwritten: "the answer is withheld, since it cannot be audited" }),
        route(LaxPost, "/api/strobe/v1/tokens", Administer, Refused, tokens::create)
            .summary("Creates an enrolment token for one agent or dashboard.")
            .undecoded_params(tokens::LIFETIME_PARAMS)
            .audit(WithoutAnswer),
        route(Get, "/api/strobe/v1/tokens/reusable", Administer, Refused, reusable_tokens::list)
            .summary("Lists the reusable tokens."),
        route(Post, "/api/strobe/v1/tokens/reusable/create", Administer, Refused, reusable_tokens::create)
            .summary("Creates an enrolment token for many agents.")
            .audit(WithoutAnswer),
        route(LaxPost, "/api/strobe/v1/tokens/revoke", Administer, Refused, tokens::revoke)
            .summary("Revokes a reusable token, or another that has not been used.")
            .audit(WithoutAnswer),
        route(LaxPost, "/api/strobe/v1/cluster/token", Owner, Refused, tokens::create_for_broker)
            .summary("Creates a join token for one broker.")
            .audit(WithoutAnswer),
    ]
}
