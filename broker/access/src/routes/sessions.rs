//! `strobe session …`: lists and ends sessions. People manage their own, and administrators everybody's.

use crate::AccessServices;
use crate::account_service::{existing, restamp};
use crate::directory::AccountKind::User;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use strobe_broker_base::http::account::{AccountRecord, fold_name};
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::body::{EmptyObject, Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::SessionKey;
use strobe_broker_base::http::requester::RequesterRole;
use strobe_cluster::kinds::sign_ins::SignInRecord;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SessionQuery {
    /// List the sessions of all users. For administrators.
    all: bool,
    /// List this user's sessions.
    user: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SessionsToEnd {
    /// The session to end.
    id: Option<String>,
    /// Instead, end all sessions and certificates of this user.
    user: Option<String>,
}

/// The sessions that are active.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SessionList {
    pub sessions: Vec<ListedSession>,
}

/// A session of a signed-in user.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedSession {
    pub id: String,
    pub user: String,
    pub started_ms: i64,
    pub seen_ms: i64,
    pub expires_ms: i64,
    pub address: String,
    pub user_agent: String,
    /// Whether the request was made with this session.
    pub is_current: bool,
}

pub(crate) fn list(
    call: &ServiceCall<'_, AccessServices>,
    Form(query): Form<SessionQuery>,
) -> Result<Json<SessionList>, ServiceError> {
    // The owner and keys have no sessions of their own, and so mean everybody's.
    let name = query.user.as_deref();
    let users = match call.requester.user() {
        Some(own) if name.is_none() && !query.all => vec![own.clone()],
        _ => chosen_users(call, name)?,
    };

    let mut shown = Vec::new();
    for user in &users {
        let sessions = call.services.sign_in.sessions(user);
        shown.extend(sessions.iter().map(|session| describe(call, user, session)));
    }
    Ok(Json(SessionList { sessions: shown }))
}

pub(crate) fn end(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<SessionsToEnd>,
) -> Result<Json<EmptyObject>, ServiceError> {
    let before = match (form.id.as_deref(), form.user.as_deref()) {
        (Some(id), None) => json!(end_one(call, id)?),
        (None, Some(name)) => {
            let users = chosen_users(call, Some(name))?;
            let count = users.iter().flat_map(|user| call.services.sign_in.sessions(user)).count();
            call.services.accounts.edit_user(name, call.requester, restamp)?;
            json!({ "user": name, "sessions": count })
        }
        _ => return Err(ServiceError::invalid("expected either id=SESSION or user=NAME")),
    };

    call.note(AuditNote { before: Some(before), ..AuditNote::default() });
    Ok(Json(EmptyObject {}))
}

fn end_one(
    call: &ServiceCall<'_, AccessServices>,
    id: &str,
) -> Result<ListedSession, ServiceError> {
    // To anybody but an administrator, another's session looks like one that does not exist.
    let users = match call.requester.user() {
        Some(own) if !manages_others(call) => vec![own.clone()],
        _ => chosen_users(call, None)?,
    };

    for user in &users {
        // One that seems to have expired may have been renewed at a broker that has not said so yet.
        let sessions = call.services.auth.state().sessions.sessions(user.stamp);
        for session in sessions {
            let key = SessionKey::of(user.stamp, &session);
            if key.id_text() == id {
                call.services.session_reports.end(key)?;
                return Ok(describe(call, user, &session));
            }
        }
    }
    Err(ServiceError::not_found(format!("there is no session {id:?}; it may have ended already")))
}

/// Returns the user of this name, or all users, if the requester may manage their sessions.
fn chosen_users(
    call: &ServiceCall<'_, AccessServices>,
    name: Option<&str>,
) -> Result<Vec<AccountRecord>, ServiceError> {
    // The right is checked first, so that the answer does not say which names exist.
    let pair = call.requester.user().zip(name);
    let is_own = pair.is_some_and(|(own, name)| fold_name(&own.name) == fold_name(name));
    if !is_own && !manages_others(call) {
        return Err(ServiceError::forbidden("only an administrator may manage others' sessions"));
    }

    let directory = call.services.auth.directory();
    match name {
        Some(name) => Ok(vec![existing(&directory, User, name)?]),
        None => Ok(directory.all(User).map(|user| user.record.clone()).collect()),
    }
}

fn manages_others(call: &ServiceCall<'_, AccessServices>) -> bool {
    matches!(call.requester.role(), RequesterRole::Administrator | RequesterRole::Owner)
}

fn describe(
    call: &ServiceCall<'_, AccessServices>,
    user: &AccountRecord,
    session: &SignInRecord,
) -> ListedSession {
    let key = SessionKey::of(user.stamp, session);
    ListedSession {
        id: key.id_text(),
        user: user.name.clone(),
        started_ms: session.started_ms,
        seen_ms: session.seen_ms,
        expires_ms: call.services.sign_in.expires_ms(session),
        address: session.address.clone(),
        user_agent: session.user_agent.clone(),
        is_current: call.requester.session().is_some_and(|claims| claims.session == key),
    }
}
