//! How a request has proved its account, or why it has none.

use super::account::AccountGrant;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use strobe_cluster::kinds::sign_ins::SignInRecord;

/// An account, and how the request has proved it.
#[derive(Clone, Debug)]
pub struct ProvenAccount {
    pub grant: Arc<AccountGrant>,
    pub proof: AccountProof,
}

/// The credential that was accepted.
#[derive(Clone, Debug)]
pub enum AccountProof {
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
pub enum CredentialError {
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
pub struct SessionClaims {
    /// The user's name.
    pub sub: String,
    /// When this token was made and when it expires, in seconds since 1970.
    pub iat: i64,
    pub exp: i64,
    pub session: SessionKey,
}

/// What stays the same when a token is renewed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SessionKey {
    pub stamp: u64,
    pub id: u64,
    pub started_ms: i64,
    pub ends_ms: i64,
}

impl AccountProof {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Session(_) => "session",
            Self::Certificate => "certificate",
            Self::Proxy => "proxy",
            Self::Link => "link",
            Self::Forwarded => "broker",
        }
    }
}

impl SessionKey {
    /// Returns the key of the session that `record` describes.
    pub fn of(stamp: u64, record: &SignInRecord) -> Self {
        Self { stamp, id: record.id, started_ms: record.started_ms, ends_ms: record.ends_ms }
    }

    /// Returns the session's record, with only the fields that the key has.
    pub fn record(self) -> SignInRecord {
        let mut record = SignInRecord::default();
        (record.id, record.started_ms, record.ends_ms) = (self.id, self.started_ms, self.ends_ms);
        record
    }

    /// Returns the id as the API shows it.
    pub fn id_text(self) -> String {
        format!("{:016x}", self.id)
    }
}

impl CredentialError {
    /// Returns whether a well-formed API key was refused.
    pub fn is_about_a_key(self) -> bool {
        matches!(self, Self::UnknownKey | Self::ExpiredKey)
    }
}
