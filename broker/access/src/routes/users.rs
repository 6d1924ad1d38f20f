//! `strobe user …`: lists, adds, changes and removes users.

use super::account_form::{self, AccountName, UserProperties, parse_role, parse_scope};
use crate::AccessServices;
use crate::directory::AccountChange;
use crate::directory::AccountKind::User;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::account::AccountRecord;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_wire::settings::boolean;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NewUser {
    /// The name. It is not case-sensitive.
    name: String,
    /// `viewer`, `writer`, `operator` or `administrator`.
    role: String,
    /// Label matchers to which the rights are limited; empty for no limit.
    only: Option<String>,
    /// A password of 12 to 1,024 characters.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct UserEdit {
    /// The name. It is not case-sensitive.
    name: String,
    /// `viewer`, `writer`, `operator` or `administrator`.
    role: Option<String>,
    /// Label matchers to which the rights are limited; empty for no limit.
    only: Option<String>,
    /// A password of 12 to 1,024 characters.
    password: Option<String>,
    /// `true` blocks the user from signing in, and `false` allows it again.
    disabled: Option<String>,
}

/// All users that can sign in or are disabled.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserList {
    pub users: Vec<ListedUser>,
}

/// A user after a change.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChangedUser {
    /// Missing after a removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<ListedUser>,
}

/// A user, without the password.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedUser {
    #[serde(flatten)]
    pub properties: UserProperties,
    /// The number of active sessions.
    pub sessions: usize,
}

pub(crate) fn list(call: &ServiceCall<'_, AccessServices>) -> Result<Json<UserList>, ServiceError> {
    let directory = call.services.auth.directory();
    let users = directory.all(User).map(|user| describe(call, &user.record)).collect();
    Ok(Json(UserList { users }))
}

pub(crate) fn add(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<NewUser>,
) -> Result<Json<ChangedUser>, ServiceError> {
    account_form::check_params(call)?;
    let mut draft = AccountRecord::new(&form.name, parse_role(&form.role)?);
    draft.only = parse_scope(form.only.as_deref().unwrap_or_default())?;
    draft.hash = password_hash(call, form.password.as_deref())?;
    Ok(respond(call, &call.services.accounts.add(User, &draft, call.requester)?))
}

pub(crate) fn set(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<UserEdit>,
) -> Result<Json<ChangedUser>, ServiceError> {
    account_form::check_params(call)?;
    let role = form.role.as_deref().map(parse_role).transpose()?;
    let is_disabled = (form.disabled.as_deref().map(boolean).transpose())
        .map_err(|why| ServiceError::invalid(format!("disabled: {why}")))?;

    // An empty `only` lifts the limit, whereas a missing one keeps it.
    let only = form.only.as_deref().or_else(|| call.form.all("only").next());
    let only = only.map(parse_scope).transpose()?;
    let hash = password_hash(call, form.password.as_deref())?;

    let change = call.services.accounts.edit_user(&form.name, call.requester, |user| {
        let before = user.clone();
        user.role = role.unwrap_or(before.role);
        user.only.clone_from(only.as_ref().unwrap_or(&before.only));
        user.hash = hash.as_ref().or(before.hash.as_ref()).cloned();

        // The next sign-in would undo new rights, and a password would outlast a removal at the provider.
        if user.subject.is_some() && *user != before {
            return Err(ServiceError::refused(
                "this user's role, labels and password come from the single sign-on provider: change them \
                 there, or disable the user here",
            ));
        }
        user.is_disabled = is_disabled.unwrap_or(before.is_disabled);
        Ok(())
    })?;
    Ok(respond(call, &change))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, AccessServices>,
    Form(AccountName { name }): Form<AccountName>,
) -> Result<Json<ChangedUser>, ServiceError> {
    Ok(respond(call, &call.services.accounts.remove(User, &name, call.requester)?))
}

fn password_hash(
    call: &ServiceCall<'_, AccessServices>,
    password: Option<&str>,
) -> Result<Option<String>, ServiceError> {
    password.map(|password| call.services.accounts.hash_password(password)).transpose()
}

fn respond(call: &ServiceCall<'_, AccessServices>, change: &AccountChange) -> Json<ChangedUser> {
    call.note(account_form::audit_note(User, change));
    Json(ChangedUser { user: change.after.as_ref().map(|user| describe(call, user)) })
}

fn describe(call: &ServiceCall<'_, AccessServices>, user: &AccountRecord) -> ListedUser {
    ListedUser {
        properties: UserProperties::of(user),
        sessions: call.services.sign_in.sessions(user).len(),
    }
}
