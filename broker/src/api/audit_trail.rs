//! Makes the audit entry of a call, without its secrets, and decides whether it may be summed up with others.

use super::services::{RouteHandler, Services};
use serde_json::Value;
use strobe_broker_access::audit::record::{AuditRecord, cut};
use strobe_broker_base::http::audit_event::{AuditEvent, AuditNote};
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::requester::{Requester, RequesterRole};
use strobe_broker_base::http::response;
use strobe_broker_base::http::route_entry::{RouteAccess, RouteAudit, RouteEntry};
use strobe_wire::message::{ApiRequest, ApiResponse};

/// A call that has been answered or refused.
pub(super) struct AuditedCall<'a> {
    pub(crate) route: &'a RouteEntry<RouteHandler>,
    pub(crate) request: &'a ApiRequest,
    pub(crate) requester: &'a Requester,
    pub(crate) response: &'a ApiResponse,
    pub(crate) event: Option<AuditEvent>,
    pub(crate) note: AuditNote,
}

/// Records a call. An error is the response to send instead of the call's own.
pub(crate) fn record(services: &Services, call: &AuditedCall<'_>) -> Result<(), ApiResponse> {
    match (call.route.audit, &call.event) {
        (RouteAudit::Described { if_unwritten }, Some(event)) => {
            let withheld =
                |why| response::error(503, "unavailable", &format!("{if_unwritten}: {why}"));
            return services.access.audit.write(call.complete(event.clone())).map_err(withheld);
        }
        // A handler cannot describe a call that was kept from it, nor is a wrong token its event.
        (RouteAudit::Described { .. }, None) if call.is_denied() => {}
        (RouteAudit::Described { .. } | RouteAudit::Never, _) => return Ok(()),
        (RouteAudit::Always | RouteAudit::WithoutAnswer, _) => {}
    }

    // Somebody who signs in is known only to the handler.
    let account = call
        .note
        .who
        .as_deref()
        .or_else(|| call.requester.account().map(|_| call.requester.name()));
    let mut record = call.complete(AuditEvent {
        who: account.unwrap_or_else(|| call.requester.name()).to_owned(),
        what: call.route.path.strip_prefix("/api/strobe/v1/").unwrap_or(call.route.path),
        on: call.params(services),
        outcome: call.outcome(),
    });

    // A password is no longer recognised in a URL that was cut, so it is hidden before anything is.
    record.hide_secrets();
    match account {
        _ if !call.is_repeatable() => services.access.audit.write_or_log(record),
        Some(account) => services.access.audit.write_or_count(account, record),
        None => {
            // An error may quote the request, and strangers must not decide how fast the log fills.
            cut(&mut record.outcome, STRANGER_TEXT_MAX);
            services.access.audit.queue_or_count(record);
        }
    }
    Ok(())
}

impl AuditedCall<'_> {
    fn is_denied(&self) -> bool {
        matches!(self.response.status, 401 | 403)
    }

    /// Whether the call has changed nothing but the requester's own sessions or password.
    fn is_repeatable(&self) -> bool {
        let (role, status) = (self.requester.role(), self.response.status);
        match self.route.access {
            _ if role == RequesterRole::Owner => false,
            _ if (400..500).contains(&status) => true,
            // The link in a message, and a sign-in that makes or alters a user, are changes like any other.
            RouteAccess::Anybody if self.route.is_at_alerting_broker => status != 200,
            RouteAccess::Anybody => self.note.after.is_none(),
            RouteAccess::Person => role != RequesterRole::Administrator,
            // After a 503, a change may have been made.
            _ => false,
        }
    }

    fn complete(&self, event: AuditEvent) -> AuditRecord {
        // A cookie that came along with a sign-in says nothing about who has signed in.
        let requester = self.requester;
        let is_same = self.note.who.as_ref().is_none_or(|who| who == requester.name());
        let via =
            if requester.role() == RequesterRole::Owner { Some("socket") } else { requester.via() };
        let via = via.filter(|_| is_same);

        AuditRecord {
            from: requester.address().map(|address| address.ip().to_canonical().to_string()),
            via: via.map(str::to_owned),
            role: via.map(|_| requester.role().name().to_owned()),
            before: self.note.before.clone(),
            after: self.note.after.clone(),
            ..event.into()
        }
    }

    /// Returns what the handler was given. If the body was refused, the query string is left.
    fn form(&self) -> FormParams {
        let form = self.route.decode_params(self.request);
        form.or_else(|_| FormParams::of_query_string(self.request)).unwrap_or_default()
    }

    /// Returns whether a parameter may hold a password. No parser has accepted the values of a refused call, and a URL
    /// may have been pasted into any field. So only a value without the signs of a URL's secrets is known to be safe.
    fn may_be_secret(&self, name: &str, value: &str) -> bool {
        let has_login = value.split_once(':').is_some_and(|(_, rest)| rest.contains('@'));
        let is_doubtful = if URL_PARAMS.contains(&name) {
            // The secret of a job's URL is one long word.
            let mut words = value.split(['/', ':', '.', ' ']);
            value.contains(['@', '?', '#', '%'])
                || words.any(|word| word.len() >= SECRET_BYTES_MIN)
                || name == "check" && self.response.status == 400
        } else {
            has_login || value.contains("://")
        };
        self.response.status >= 400 && is_doubtful
    }

    fn params(&self, services: &Services) -> String {
        let Self { route, request, requester, response, .. } = self;
        let form = self.form();

        // People type their password into the field for the name, so only a user's name is kept of such a form.
        let is_link = route.is_at_alerting_broker && response.status == 200;
        if (route.access == RouteAccess::Anybody || requester.is_stranger()) && !is_link {
            let user =
                form.optional("name").and_then(|name| services.access.auth.user(name.trim()));
            return user.map(|user| format!("name={}", user.record.name)).unwrap_or_default();
        }

        // Only listed parameters are recorded, because others hold tokens and passwords.
        let params = AUDITED_PARAMS
            .split(' ')
            // A typed name has no effect for somebody who is signed in.
            .filter(|name| *name != "by" || requester.account().is_none())
            .flat_map(|name| {
                form.all(name).map(move |value| {
                    format!(
                        "{name}={}",
                        if self.may_be_secret(name, value) { "***" } else { value }
                    )
                })
            });
        let in_path = route.path_param(&request.path).map(str::to_owned);
        in_path.into_iter().chain(params).collect::<Vec<_>>().join(" ")
    }

    fn has_secret_param(&self) -> bool {
        let form = self.form();
        AUDITED_PARAMS
            .split(' ')
            .any(|name| form.all(name).any(|value| self.may_be_secret(name, value)))
    }

    fn outcome(&self) -> String {
        // Single sign-on redirects the browser whether it has succeeded or not.
        if let Some(why) = &self.note.failure {
            return format!("refused: {why}");
        }

        let body = String::from_utf8_lossy(&self.response.body);
        match self.response.status {
            // Later lines may hold a token, as those of `cluster/init` and `cluster/add` do.
            200 if self.route.audit == RouteAudit::Always => {
                format!("done: {}", body.lines().next().unwrap_or_default())
            }
            ..400 => "done".to_owned(),
            // The message may quote any part of the parameter.
            status if self.has_secret_param() => format!("refused ({status})"),
            status => {
                // Scripts may read the owner's entries, which were released with the error's whole JSON.
                let error = serde_json::from_str::<Value>(&body).unwrap_or_default();
                let message = error["error"]
                    .as_str()
                    .filter(|_| self.requester.role() != RequesterRole::Owner);
                format!("refused ({status}): {}", message.unwrap_or(&body))
            }
        }
    }
}

/// The parameters that an audit entry shows, in this order.
const AUDITED_PARAMS: &str = "host broker shard address base number reason canary now group tag check undo id \
    name file rule channel filter fingerprint duration by comment seed force import to user role only disabled \
    for lifetime_ms query start end request_id";
/// The parameters into which people paste URLs.
const URL_PARAMS: [&str; 3] = ["host", "address", "check"];
const SECRET_BYTES_MIN: usize = 20;
const STRANGER_TEXT_MAX: usize = 160;
