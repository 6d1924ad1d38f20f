//! `strobe key …`: lists, creates and revokes the keys of programs.

use super::account_form::{self, AccountName, KeyProperties, parse_role, parse_scope};
use crate::AccessServices;
use crate::account_service::new_secret;
use crate::directory::AccountKind::Key;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::atomic::Ordering;
use strobe_broker_base::http::account::AccountRecord;
use strobe_broker_base::http::body::{EmptyObject, Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_ms;
use strobe_wire::settings::duration_within;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NewKey {
    /// The name. It is not case-sensitive.
    name: String,
    /// `viewer`, `writer`, `operator` or `administrator`.
    role: String,
    /// Label matchers to which the rights are limited; empty for no limit.
    only: Option<String>,
    /// How long the key is valid, such as `90d`. By default it never expires.
    #[serde(rename = "for")]
    lifetime: Option<String>,
}

/// All API keys, without their secrets.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct KeyList {
    pub keys: Vec<ListedKey>,
}

/// A new API key, with its secret.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CreatedKey {
    pub key: Option<ListedKey>,
    /// It is shown only this once.
    pub secret: String,
}

/// An API key, without its secret.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedKey {
    #[serde(flatten)]
    pub properties: KeyProperties,
    pub is_expired: bool,
    /// When this broker last saw the key.
    pub used_ms: Option<i64>,
}

pub(crate) fn list(call: &ServiceCall<'_, AccessServices>) -> Result<Json<KeyList>, ServiceError> {
    // Expired keys stay listed until they are revoked, which explains why a program is refused.
    let directory = call.services.auth.directory();
    let keys =
        directory.all(Key).map(|key| describe(&key.record, key.used_ms.load(Ordering::Relaxed)));
    Ok(Json(KeyList { keys: keys.collect() }))
}

pub(crate) fn create(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<NewKey>,
) -> Result<Json<CreatedKey>, ServiceError> {
    account_form::check_params(call)?;
    let mut draft = AccountRecord::new(&form.name, parse_role(&form.role)?);
    draft.only = parse_scope(form.only.as_deref().unwrap_or_default())?;
    if let Some(text) = &form.lifetime {
        let lifetime_ms = duration_within(text, 1_000, LIFETIME_MS_MAX)
            .map_err(|why| ServiceError::invalid(format!("the lifetime {text:?}: {why}")))?;
        draft.expires_ms = Some(wall_ms() + lifetime_ms.cast_signed());
    }

    let secret = new_secret(&mut draft)?;
    let change = call.services.accounts.add(Key, &draft, call.requester)?;
    call.note(account_form::audit_note(Key, &change));

    let key = change.after.map(|key| describe(&key, 0));
    Ok(Json(CreatedKey { key, secret }))
}

pub(crate) fn revoke(
    call: &ServiceCall<'_, AccessServices>,
    Form(AccountName { name }): Form<AccountName>,
) -> Result<Json<EmptyObject>, ServiceError> {
    let change = call.services.accounts.remove(Key, &name, call.requester)?;
    call.note(account_form::audit_note(Key, &change));
    Ok(Json(EmptyObject {}))
}

fn describe(key: &AccountRecord, used_ms: i64) -> ListedKey {
    ListedKey {
        properties: KeyProperties::of(key),
        is_expired: key.is_expired(wall_ms()),
        used_ms: (used_ms != 0).then_some(used_ms),
    }
}

const LIFETIME_MS_MAX: u64 = 100 * 365 * 86_400_000;
