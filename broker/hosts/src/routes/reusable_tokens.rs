//! `strobe token create --reusable` and `strobe token list`.

use crate::HostServices;
use crate::grant_service::token_id;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Form, Json, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::system::clock::wall_ms;
use strobe_cluster::kinds::grants::{HostTerms, ReusableToken};
use strobe_wire::schema::is_label_name;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct TokenLimits {
    /// How long the token is valid, in milliseconds. By default, until it is revoked.
    lifetime_ms: Option<u64>,
    /// How many hosts may enrol.
    hosts: Option<u64>,
    /// `NAME=VALUE`: a label that its hosts get, whatever they claim.
    label: Vec<String>,
    /// Its hosts retire after so many milliseconds of silence.
    ephemeral_ms: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ListedToken {
    id: String,
    /// `valid`, `used up`, `expired` or `revoked`.
    state: &'static str,
    created_ms: i64,
    expires_ms: Option<i64>,
    /// How many hosts have enrolled.
    hosts: u64,
    hosts_max: Option<u64>,
    labels: BTreeMap<String, String>,
    ephemeral_ms: Option<i64>,
}

pub(crate) fn create(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<TokenLimits>,
) -> Result<PlainText, ServiceError> {
    let mut labels = BTreeMap::new();
    for text in &form.label {
        let (name, value) = text.split_once('=').unwrap_or_default();
        let is_valid = is_label_name(name)
            && !name.starts_with("__")
            && !matches!(name, "instance" | "service_name")
            && !value.is_empty()
            && !value.contains(char::is_control);
        if !is_valid || labels.insert(name.to_owned(), value.to_owned()).is_some() {
            return Err(bad_value(
                "label",
                text,
                "NAME=VALUE, with each name once, of letters, digits and _, and not `instance`, `service_name` or `__…`",
            ));
        }
    }
    if form.hosts == Some(0) {
        return Err(ServiceError::invalid("a token must be for at least 1 host"));
    }
    if [form.lifetime_ms, form.ephemeral_ms]
        .iter()
        .flatten()
        .any(|ms| !(1000..=TIME_MS_MAX).contains(ms))
    {
        return Err(ServiceError::invalid(
            "a token's times must be between 1 second and 3650 days",
        ));
    }

    let draft = ReusableToken {
        expires_ms: form.lifetime_ms.map(|ms| wall_ms().saturating_add_unsigned(ms)),
        hosts_max: form.hosts,
        terms: HostTerms { labels, ephemeral_ms: form.ephemeral_ms.map(u64::cast_signed) },
        ..ReusableToken::default()
    };
    Ok(PlainText(call.services.grants.create(draft)?.to_string()))
}

pub(crate) fn list(
    call: &ServiceCall<'_, HostServices>,
) -> Result<Json<Vec<ListedToken>>, ServiceError> {
    let mut tokens = call.services.grants.current()?.tokens.clone();
    tokens.sort_by_key(|token| token.created_ms);
    let listed = tokens.into_iter().map(|token| ListedToken {
        id: token_id(&token.hash),
        state: token.obstacle(wall_ms(), true).unwrap_or("valid"),
        created_ms: token.created_ms,
        expires_ms: token.expires_ms,
        hosts: token.hosts,
        hosts_max: token.hosts_max,
        labels: token.terms.labels,
        ephemeral_ms: token.terms.ephemeral_ms,
    });
    Ok(Json(listed.collect()))
}

const TIME_MS_MAX: u64 = 3650 * 86_400_000;
