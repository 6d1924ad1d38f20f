//! The two routes of single sign-on. Browsers navigate to them, so even a failure is answered by a redirect.

use super::sign_in::finish_external;
use crate::AccessServices;
use crate::credentials::{CookieName, cookie_values};
use crate::directory::AccountKind;
use crate::jwt::TokenSigner;
use crate::oidc::attempt::{ATTEMPT_LIFE_S, SignOnAttempt};
use crate::oidc::failure::SignOnFailure;
use crate::oidc::failure::SignOnFailureKind::{Denied, Expired, Invalid, Name, Unavailable};
use crate::oidc::service::{AuthorizationResponse, SignOnService, SignedOnPerson};
use strobe_broker_base::http::account::ExternalIdentity;
use strobe_broker_base::http::audit_event::{AuditEvent, AuditNote};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::requester::Requester;
use strobe_broker_base::http::response;
use strobe_broker_base::system::clock::wall_ms;
use strobe_wire::message::ApiResponse;

pub(crate) const START_PARAMS: &[RouteParam] =
    &[RouteParam::text("next", "The path of the dashboard to return to.")];

pub(crate) fn start(call: &ServiceCall<'_, AccessServices>) -> Result<ApiResponse, ServiceError> {
    redirect(call, begin_attempt)
}

pub(crate) const CALLBACK_PARAMS: &[RouteParam] = &[
    RouteParam::text("state", "The state that was sent to the provider."),
    RouteParam::text("code", "The authorization code."),
    RouteParam::text("iss", "The provider's issuer."),
    RouteParam::text("error", "The provider's error code."),
    RouteParam::text("error_description", "The provider's description of the error."),
];

pub(crate) fn callback(
    call: &ServiceCall<'_, AccessServices>,
) -> Result<ApiResponse, ServiceError> {
    redirect(call, finish_attempt)
}

/// Sends the browser where `step` says, or else back to the sign-in page.
fn redirect(
    call: &ServiceCall<'_, AccessServices>,
    step: fn(&ServiceCall<'_, AccessServices>, &SignOnService) -> Result<String, SignOnFailure>,
) -> Result<ApiResponse, ServiceError> {
    let service = call.services.sign_on.as_ref().ok_or_else(|| {
        ServiceError::not_found("single sign-on is off at this broker; see broker.oidc.issuer")
    })?;

    let location = step(call, service).unwrap_or_else(|failure| {
        service.log(&failure);
        call.note(AuditNote { failure: Some(failure.reason), ..AuditNote::default() });
        // The reason names addresses and groups, which are none of a stranger's business.
        format!("{}/?sso_error={}", service.settings.dashboard_url, failure.kind.code())
    });
    call.add_header("Location", location);
    Ok(response::text_with_status(303, ""))
}

fn begin_attempt(
    call: &ServiceCall<'_, AccessServices>,
    service: &SignOnService,
) -> Result<String, SignOnFailure> {
    // A forged `Host` gains nothing: a provider redirects only to addresses that are registered there.
    let origin = call.requester.origin();
    let dashboard = match service.settings.dashboard_url.as_str() {
        "" => format!("{}://{}", if origin.is_secure { "https" } else { "http" }, origin.host),
        url => url.to_owned(),
    };
    let next = call.form.optional("next").unwrap_or_default();
    let attempt = SignOnAttempt::new(dashboard + CALLBACK_PATH, next, wall_ms())?;

    let url = service.authorization_url(&attempt)?;
    set_cookie(call, &signer(call).sign(&attempt), ATTEMPT_LIFE_S);
    Ok(url)
}

fn finish_attempt(
    call: &ServiceCall<'_, AccessServices>,
    service: &SignOnService,
) -> Result<String, SignOnFailure> {
    // Without this, a link could sign somebody in as whoever made the link.
    let (origin, form) = (call.requester.origin(), call.form);
    let attempt = cookie_values(&origin.cookie, CookieName::SIGN_ON.text(origin.is_secure))
        .filter_map(|token| signer(call).verify::<SignOnAttempt>(token, wall_ms()).ok())
        .find(|attempt| form.optional("state") == Some(&attempt.state))
        .ok_or_else(|| {
            Expired.because("this browser did not start a sign-on, or the attempt has expired")
        })?;
    // Only now is the cookie removed, so that such a link cannot spoil a real attempt either.
    set_cookie(call, "", 0);

    if let Some(error) = form.optional("error") {
        // The others, such as an unknown scope, are for the administrator to mend.
        let kind = if error == "access_denied" { Denied } else { Unavailable };
        let description = form.optional("error_description").unwrap_or_default();
        return Err(kind.because(format!("the provider returned {error:?}: {description:?}")));
    }
    let code = form.optional("code").ok_or_else(|| Invalid.because("the callback has no code"))?;
    let response = AuthorizationResponse { code, issuer: form.optional("iss") };
    let SignedOnPerson { subject, name, rights } = service.identify(&attempt, &response)?;

    let rights = rights.inspect_err(|_| {
        if let Err(why) = remove_user(call, &subject) {
            log::warn!("{name:?} has no role any more, but could not be removed: {why}");
        }
    })?;
    let only = rights.scope.is_limited().then(|| rights.scope.as_str().to_owned());
    let identity = ExternalIdentity { subject, name, role: rights.role, only };
    finish_external(call, &identity).map_err(|why| {
        let kind = if why.is_temporary() { Unavailable } else { Name };
        kind.because(format!("{:?}: {why}", identity.name))
    })?;
    Ok(attempt.next.unwrap_or_else(|| format!("{}/", service.settings.dashboard_url)))
}

/// Removes the user of somebody who has lost their role, which ends their sessions in other browsers.
fn remove_user(call: &ServiceCall<'_, AccessServices>, subject: &str) -> Result<(), ServiceError> {
    let directory = call.services.auth.directory();
    let mut users = directory.all(AccountKind::User).map(|user| &user.record);

    // A disabled user stays, or leaving a group and joining it again would lift the ban.
    let user = users.find(|user| user.subject.as_deref() == Some(subject) && !user.is_disabled);
    let Some(user) = user else { return Ok(()) };
    call.services.accounts.remove(AccountKind::User, &user.name, &Requester::anonymous())?;

    // The failed sign-on may be summed up with others, so the change gets an entry of its own.
    let event = AuditEvent {
        who: "single sign-on".to_owned(),
        what: "users/remove",
        on: user.name.clone(),
        outcome: format!("done: was {}, and is now in no group with a role", user.role.name()),
    };
    call.services.audit.record(&event).map_err(ServiceError::unavailable)
}

fn set_cookie(call: &ServiceCall<'_, AccessServices>, value: &str, lifetime_s: i64) {
    let is_secure = call.requester.origin().is_secure;
    call.add_header("Set-Cookie", CookieName::SIGN_ON.set(value, lifetime_s, is_secure));
}

fn signer(call: &ServiceCall<'_, AccessServices>) -> TokenSigner {
    TokenSigner::new(&call.services.auth.secret(PURPOSE), PURPOSE)
}

const PURPOSE: &str = "single sign-on";
const CALLBACK_PATH: &str = "/api/strobe/v1/sso/callback";
