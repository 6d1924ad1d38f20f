//! What the routes for users and for keys have in common: their parameters, and how an account is shown.

use crate::AccessServices;
use crate::directory::{AccountChange, AccountKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strobe_broker_base::http::account::{AccountRecord, AccountRole};
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_promql::LabelScope;

/// Names a user or a key.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct AccountName {
    /// The name. It is not case-sensitive.
    pub(super) name: String,
}

/// What users and keys have in common. It never includes a hash or a stamp.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AccountSummary {
    pub name: String,
    pub role: AccountRole,
    /// The label matchers to which the rights are limited.
    pub only: Option<String>,
    pub created_ms: i64,
    pub created_by: String,
}

/// The stored properties of a user.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserProperties {
    #[serde(flatten)]
    pub account: AccountSummary,
    pub source: UserSource,
    pub has_password: bool,
    pub disabled: bool,
}

/// The stored properties of a key.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct KeyProperties {
    #[serde(flatten)]
    pub account: AccountSummary,
    pub expires_ms: Option<i64>,
}

/// Whether a user was added here or by single sign-on.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum UserSource {
    Local,
    Sso,
}

impl AccountSummary {
    fn of(account: &AccountRecord) -> Self {
        Self {
            name: account.name.clone(),
            role: account.role,
            only: Some(account.only.clone()).filter(|only| !only.is_empty()),
            created_ms: account.created_ms,
            created_by: account.created_by.clone(),
        }
    }
}

impl UserProperties {
    pub(super) fn of(user: &AccountRecord) -> Self {
        Self {
            account: AccountSummary::of(user),
            source: if user.subject.is_some() { UserSource::Sso } else { UserSource::Local },
            has_password: user.hash.is_some(),
            disabled: user.is_disabled,
        }
    }
}

impl KeyProperties {
    pub(super) fn of(key: &AccountRecord) -> Self {
        Self { account: AccountSummary::of(key), expires_ms: key.expires_ms }
    }
}

pub(super) fn parse_role(text: &str) -> Result<AccountRole, ServiceError> {
    text.parse().map_err(ServiceError::invalid)
}

/// Returns label matchers in their canonical form, which is empty for everything.
pub(super) fn parse_scope(text: &str) -> Result<String, ServiceError> {
    Ok(LabelScope::from_stored(text).map_err(ServiceError::invalid)?.as_str().to_owned())
}

/// Refuses unknown and repeated parameters: a mistyped `only` or `for` would give more rights than was meant.
pub(super) fn check_params(call: &ServiceCall<'_, AccessServices>) -> Result<(), ServiceError> {
    let known = call.params;
    let present = known.iter().filter(|param| call.form.all(param.name).next().is_some());
    if present.count() == call.form.count() {
        return Ok(());
    }

    // The stray one is not quoted, since it may be the rest of a password with an unescaped `&`.
    let names = known.iter().map(|param| param.name).collect::<Vec<_>>().join(", ");
    Err(ServiceError::invalid(format!("expected only these parameters, each once: {names}")))
}

fn describe(kind: AccountKind, account: &AccountRecord) -> Option<Value> {
    match kind {
        AccountKind::Key => serde_json::to_value(KeyProperties::of(account)).ok(),
        AccountKind::User => serde_json::to_value(UserProperties::of(account)).ok(),
    }
}

/// Describes a change for the audit log.
pub(super) fn audit_note(kind: AccountKind, change: &AccountChange) -> AuditNote {
    let [before, mut after] =
        [&change.before, &change.after].map(|account| describe(kind, account.as_ref()?));

    // Without this, both sides would look the same after a new password.
    if let (Some(old), Some(new), Some(shown)) = (&change.before, &change.after, &mut after)
        && old.hash != new.hash
    {
        shown["password_changed"] = true.into();
    }
    AuditNote { before, after, ..AuditNote::default() }
}
