//! The ways into a session and out of it: a password, the first administrator's link, a provider's word.

use super::account_form;
use crate::AccessServices;
use crate::credentials::CookieName;
use crate::directory::{AccountChange, AccountKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::account::{AccountRecord, AccountRole, ExternalIdentity};
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::body::{EmptyObject, Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::threads::lock;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct PasswordSignIn {
    /// The user's name. It is not case-sensitive.
    name: String,
    /// The user's password.
    password: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct FirstAdministrator {
    /// The token in the setup link.
    token: String,
    /// The name of the new user.
    name: String,
    /// A password of 12 to 1,024 characters.
    password: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct PasswordChange {
    /// The current password.
    current: String,
    /// A password of 12 to 1,024 characters.
    password: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SignedInUser {
    name: String,
    role: AccountRole,
    /// The label matchers to which the rights are limited.
    only: Option<String>,
}

/// The token with which the first user is created.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SetupToken {
    pub token: String,
    /// The URL of the dashboard in the broker's process, if there is one.
    pub dashboard: Option<String>,
}

pub(crate) fn with_password(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<PasswordSignIn>,
) -> Result<Json<SignedInUser>, ServiceError> {
    // A phone's keyboard adds a space behind a word, and no name ends in one.
    let name = form.name.trim();
    let user =
        call.services.sign_in.check_password(name, call.requester.origin(), &form.password)?;

    // An unknown name and a disabled user get the same answer as a wrong password.
    let user =
        user.ok_or_else(|| ServiceError::unauthorized("the name or the password is wrong"))?;
    begin(call, &user.record, AuditNote::default())
}

pub(crate) fn sign_out(
    call: &ServiceCall<'_, AccessServices>,
) -> Result<Json<EmptyObject>, ServiceError> {
    call.add_header(
        "Set-Cookie",
        CookieName::SESSION.set("", 0, call.requester.origin().is_secure),
    );

    // Removing the cookie is not enough: a copy of the token would go on working.
    if let Some(claims) = call.requester.session() {
        call.services.session_reports.end(claims.session)?;
    }
    if call.requester.is_link() {
        call.services.auth.end_local_credential(call.requester.origin());
    }
    Ok(Json(EmptyObject {}))
}

pub(crate) fn setup(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<FirstAdministrator>,
) -> Result<Json<SignedInUser>, ServiceError> {
    // The token is checked first, so that strangers cannot have passwords hashed here.
    let (auth, accounts) = (&call.services.auth, &call.services.accounts);
    let token = &form.token;
    auth.check_setup_token(token, &auth.directory())?;

    let name = form.name.trim();
    let mut draft = AccountRecord::new(name, AccountRole::Administrator);
    draft.hash = Some(accounts.hash_password(&form.password)?);
    begin_after(call, &accounts.add_by_link(token, &draft)?)
}

pub(crate) fn setup_link(
    call: &ServiceCall<'_, AccessServices>,
) -> Result<Json<SetupToken>, ServiceError> {
    let token = call.services.auth.setup_token().ok_or_else(|| {
        ServiceError::refused("an administrator already exists; add another with `strobe user add`")
    })?;
    Ok(Json(SetupToken { token, dashboard: lock(&call.services.dashboard_url).clone() }))
}

pub(crate) fn change_password(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<PasswordChange>,
) -> Result<Json<SignedInUser>, ServiceError> {
    let (services, requester) = (call.services, call.requester);
    let user = requester.user().filter(|user| user.hash.is_some()).ok_or_else(|| {
        ServiceError::refused("you have no password here; an administrator can set one")
    })?;

    // Somebody who finds a browser signed in must not be able to take the account, nor to guess faster.
    let wrong = || ServiceError::forbidden("the current password is wrong");
    let checked = services.sign_in.check_password(&user.name, requester.origin(), &form.current)?;
    let checked = checked.ok_or_else(wrong)?;

    let hash = services.accounts.hash_password(&form.password)?;
    let change = services.accounts.edit_user(&user.name, requester, |user| {
        // An administrator may have set another password meanwhile.
        let replaced = user.hash.replace(hash.clone());
        if replaced == checked.record.hash { Ok(()) } else { Err(wrong()) }
    })?;
    begin_after(call, &change)
}

/// Signs in a person for whom a provider vouches.
pub(crate) fn finish_external(
    call: &ServiceCall<'_, AccessServices>,
    identity: &ExternalIdentity,
) -> Result<(), ServiceError> {
    begin_after(call, &call.services.accounts.adopt(identity)?).map(drop)
}

/// Whether a request for this path may wait for a password's hash or for a provider of single sign-on. Anybody can
/// send one, so a server should not answer it on the threads that answer queries.
#[must_use]
pub fn is_sign_in_path(path: &str) -> bool {
    path.strip_prefix("/api/strobe/v1/").is_some_and(|name| {
        matches!(name, "sign-in" | "setup" | "password") || name.starts_with("sso/")
    })
}

fn begin_after(
    call: &ServiceCall<'_, AccessServices>,
    change: &AccountChange,
) -> Result<Json<SignedInUser>, ServiceError> {
    let user =
        change.after.as_ref().ok_or_else(|| ServiceError::refused("the user no longer exists"))?;
    let is_changed = change.before != change.after;
    let note = is_changed.then(|| account_form::audit_note(AccountKind::User, change));
    begin(call, user, note.unwrap_or_default())
}

fn begin(
    call: &ServiceCall<'_, AccessServices>,
    user: &AccountRecord,
    note: AuditNote,
) -> Result<Json<SignedInUser>, ServiceError> {
    call.note(AuditNote { who: Some(user.name.clone()), ..note });
    for cookie in call.services.sign_in.begin(user, call.requester.origin())? {
        call.add_header("Set-Cookie", cookie);
    }

    let only = Some(user.only.clone()).filter(|only| !only.is_empty());
    Ok(Json(SignedInUser { name: user.name.clone(), role: user.role, only }))
}
