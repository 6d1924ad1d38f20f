//! `strobe token` and `strobe cluster token`: create and revoke one-time tokens.

use crate::HostServices;
use crate::grant_service::token_id;
use schemars::JsonSchema;
use serde::Deserialize;
use std::time::Duration;
use strobe_broker_base::cluster::secret::is_reusable;
use strobe_broker_base::http::body::{Form, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::storage::tokens::TokenHash;
use strobe_wire::pki::EnrolmentToken;

/// The lifetime of a new token.
#[derive(Deserialize, JsonSchema)]
pub struct TokenLifetime {
    /// How long the token is valid, in milliseconds.
    pub lifetime_ms: u64,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RevokedToken {
    /// An enrolment token or a join token, or a reusable token's ID.
    token: String,
}

pub(crate) const LIFETIME_PARAMS: &[RouteParam] =
    &[RouteParam::number("lifetime_ms", "How long the token is valid, in milliseconds.")
        .required()];

pub(crate) fn create(call: &ServiceCall<'_, HostServices>) -> Result<PlainText, ServiceError> {
    // The lifetime has to be the whole query string: a request with any other parameter gets no token.
    let lifetime = parse_lifetime(call.request.query.strip_prefix("lifetime_ms="))?;
    Ok(PlainText(call.services.tokens.create(lifetime)?.to_string()))
}

pub(crate) fn create_for_broker(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<TokenLifetime>,
) -> Result<PlainText, ServiceError> {
    let lifetime = Duration::from_millis(form.lifetime_ms);
    Ok(PlainText(call.services.tokens.create_for_broker(lifetime)?.to_string()))
}

pub(crate) fn revoke(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<RevokedToken>,
) -> Result<PlainText, ServiceError> {
    let token = form.token.parse::<EnrolmentToken>();
    let reusable = token
        .as_ref()
        .ok()
        .filter(|it| is_reusable(&it.secret))
        .map(|it| token_id(&TokenHash::of(&it.secret).0));
    if let Some(id) =
        reusable.or_else(|| u64::from_str_radix(&form.token, 16).is_ok().then_some(form.token))
    {
        call.services.grants.revoke(&id)?;
        return Ok(PlainText(
            "The token is revoked. Its hosts stay enrolled; `strobe hosts revoke` revokes one."
                .to_owned(),
        ));
    }

    call.services.tokens.revoke(&token.map_err(ServiceError::invalid)?)?;
    Ok(PlainText("The token is revoked.".to_owned()))
}

fn parse_lifetime(ms: Option<&str>) -> Result<Duration, ServiceError> {
    let lifetime = ms.and_then(|ms| ms.parse().ok()).map(Duration::from_millis);
    lifetime.ok_or_else(|| ServiceError::invalid("expected lifetime_ms=NUMBER"))
}
