//! How a request has proved its account, or why it has none.

use super::account::AccountGrant;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An account, and how the request has proved it.
#[derive(Clone, Debug)]
pub(crate) struct ProvenAccount {
    pub(crate) grant: Arc<AccountGrant>,
    pub(crate) proof: AccountProof,
}

/// The credential that was accepted.
#[derive(Clone, Debug)]
pub(crate) enum AccountProof {
    Key,
    Session(SessionClaims),
    Certificate,
    Proxy,
    /// A single-use link from the broker's machine. It stands for no user.
    Link,
    /// Another broker has checked the credentials.
    Forwarded,
}

/// Why a request has no account.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum CredentialError {
    #[error("sign in, or send an API key from `strobe key create` as `Authorization: Bearer KEY`")]
    Missing,
    #[error(
        "the Authorization header contains no API key: expected `strobe_` followed by 64 characters, as \
         the bearer token or the password; create one with `strobe key create`"
    )]
    NoKey,
    #[error(
        "this API key was revoked or does not belong to this fleet; create one with `strobe key create`"
    )]
    UnknownKey,
    #[error("this API key has expired; create a new one with `strobe key create`")]
    ExpiredKey,
    #[error("the session has expired; sign in again")]
    ExpiredSession,
    #[error("the session has ended; sign in again")]
    EndedSession,
    #[error("the client certificate matches no user, or was issued before that user was changed")]
    Certificate,
    #[error(
        "the user passed by the proxy is disabled or unknown; add users with `strobe user add`"
    )]
    ProxyUser,
}

/// The payload of a session's JWT. It names no rights: they are looked up for each request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SessionClaims {
    /// The user's name.
    pub(crate) sub: String,
    /// When this token was made and when it expires, in seconds since 1970.
    pub(crate) iat: i64,
    pub(crate) exp: i64,
    pub(crate) session: SessionKey,
}

/// What stays the same when a token is renewed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SessionKey {
    pub(crate) stamp: u64,
    pub(crate) id: u64,
    pub(crate) started_ms: i64,
    pub(crate) ends_ms: i64,
}

impl CredentialError {
    pub(crate) fn is_about_a_key(self) -> bool {
        matches!(self, Self::UnknownKey | Self::ExpiredKey)
    }
}
