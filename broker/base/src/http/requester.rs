//! Who sends a request. Its door says what it has seen, `dispatch.rs` has the credentials checked, and the result
//! travels on to the handler.

use super::account::{AccountGrant, AccountRecord, AccountRole, KEY_NAME_PREFIX};
use crate::http::proof::{AccountProof, CredentialError, ProvenAccount, SessionClaims};
use std::net::SocketAddr;
use std::sync::Arc;
use strobe_promql::LabelScope;
use strobe_wire::message::RequestOrigin;

/// The sender of a request: role, identity, address, and the credentials that came with it.
///
/// Outside this crate, only a requester with the role [`RequesterRole::Anonymous`] can be made, so nothing that an
/// HTTP server passes on can claim another. `Debug` shows whether credentials came, never what they are.
#[derive(Clone, Debug, Default)]
pub struct Requester {
    role: RequesterRole,
    identity: Option<String>,
    scope: LabelScope,
    origin: Arc<RequestOrigin>,
    account: Option<ProvenAccount>,
    problem: Option<CredentialError>,
    /// The generation of the accounts in which the credentials were accepted.
    generation: Option<u64>,
}

/// Decides which routes a requester may call.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RequesterRole {
    /// Whoever reaches the HTTP port and is not signed in.
    #[default]
    Anonymous,
    /// A user of the broker's machine who may open the operator's socket in its state directory.
    Owner,
    /// Another broker of the cluster.
    Peer,
    /// Reads.
    Viewer,
    /// Sends samples by remote-write, and reads nothing.
    Writer,
    /// Reads and writes, looks after alerts and rules, and manages hosts.
    Operator,
    /// An operator who also manages users, keys and enrolment tokens, and reads the audit log.
    Administrator,
}

impl Requester {
    /// Makes a requester of whom nothing is known.
    pub fn anonymous() -> Self {
        Self::default()
    }

    /// Makes the requester at the operator's socket. `user` is who the kernel says has connected.
    pub fn owner(user: &str) -> Self {
        Self { role: RequesterRole::Owner, identity: Some(user.to_owned()), ..Self::default() }
    }

    /// Makes the requester that stands for another broker.
    pub fn peer() -> Self {
        Self { role: RequesterRole::Peer, ..Self::default() }
    }

    /// Makes the requester who has proved an account.
    pub fn of_account(account: ProvenAccount, origin: Arc<RequestOrigin>) -> Self {
        let prefix = if matches!(account.proof, AccountProof::Key) { KEY_NAME_PREFIX } else { "" };
        Self {
            role: account.grant.record.role.into(),
            identity: Some([prefix, &account.grant.record.name].concat()),
            scope: account.grant.scope.clone(),
            origin,
            account: Some(account),
            problem: None,
            generation: None,
        }
    }

    /// Returns the requester that the check of this one's credentials has found.
    pub fn checked(
        &self,
        outcome: Result<ProvenAccount, CredentialError>,
        generation: u64,
    ) -> Self {
        let origin = Arc::clone(&self.origin);
        match outcome {
            Ok(account) => {
                Self { generation: Some(generation), ..Self::of_account(account, origin) }
            }
            Err(why) => {
                // Nothing that an earlier check has given is kept.
                let identity = self.identity.clone().filter(|_| self.account.is_none());
                Self { identity, origin, problem: Some(why), ..Self::default() }
            }
        }
    }

    /// Sets a name that the door has verified. It gives no rights.
    pub fn with_identity(self, identity: Option<String>) -> Self {
        Self { identity, ..self }
    }

    pub(super) fn with_scope(self, scope: LabelScope) -> Self {
        Self { scope, ..self }
    }

    /// Sets the address from which the client has connected.
    pub fn with_address(mut self, address: Option<SocketAddr>) -> Self {
        Arc::make_mut(&mut self.origin).address =
            address.map(|at| at.to_string()).unwrap_or_default();
        self
    }

    /// Sets the value of the request's `User-Agent` header.
    pub fn with_user_agent(mut self, user_agent: String) -> Self {
        Arc::make_mut(&mut self.origin).user_agent = user_agent;
        self
    }

    /// Sets the value of the request's `Authorization` header.
    pub fn with_authorization(mut self, value: Option<String>) -> Self {
        Arc::make_mut(&mut self.origin).authorization = value.unwrap_or_default();
        self
    }

    /// Returns the role, which decides what may be called.
    pub fn role(&self) -> RequesterRole {
        self.role
    }

    /// Returns the requester's name, if one is known.
    #[must_use]
    pub fn identity(&self) -> Option<&str> {
        self.identity.as_deref()
    }

    /// Returns the address from which the client has connected, if it is known.
    pub fn address(&self) -> Option<SocketAddr> {
        self.origin.address.parse().ok()
    }

    /// Returns the `Authorization` header. It is a secret: never log it, or put it into an answer.
    pub fn authorization(&self) -> Option<&str> {
        Some(self.origin.authorization.as_str()).filter(|header| !header.is_empty())
    }

    /// Returns the `Cookie` header. It is a secret: never log it, or put it into an answer.
    pub fn cookie(&self) -> Option<&str> {
        Some(self.origin.cookie.as_str()).filter(|header| !header.is_empty())
    }

    /// Returns what the audit log and the configuration's history call this requester.
    pub fn name(&self) -> &str {
        self.identity().unwrap_or_else(|| self.role.name())
    }

    /// Returns the labels to which the rights are limited.
    pub fn scope(&self) -> &LabelScope {
        &self.scope
    }

    /// Returns what the HTTP server has seen of the client.
    pub fn origin(&self) -> &RequestOrigin {
        &self.origin
    }

    /// Returns the user or key, if the requester is signed in by any means.
    pub fn account(&self) -> Option<&Arc<AccountGrant>> {
        self.account.as_ref().map(|account| &account.grant)
    }

    /// Returns the account if it is a person's. A key may have the same name as a user.
    pub fn user(&self) -> Option<&AccountRecord> {
        self.account().filter(|_| !self.is_key() && !self.is_link()).map(|account| &account.record)
    }

    /// Names the kind of credential that was accepted.
    pub fn via(&self) -> Option<&'static str> {
        self.account.as_ref().map(|account| account.proof.name())
    }

    /// Returns the session, if the requester is signed in by one.
    pub fn session(&self) -> Option<&SessionClaims> {
        match &self.account.as_ref()?.proof {
            AccountProof::Session(claims) => Some(claims),
            _ => None,
        }
    }

    /// Returns whether the requester has presented an API key.
    pub fn is_key(&self) -> bool {
        matches!(self.account, Some(ProvenAccount { proof: AccountProof::Key, .. }))
    }

    /// Returns whether the requester has used a single-use link.
    pub fn is_link(&self) -> bool {
        matches!(self.account, Some(ProvenAccount { proof: AccountProof::Link, .. }))
    }

    /// Whether the requester is not signed in at a listener that asks for it, or has sent a bad key to any.
    pub fn is_stranger(&self) -> bool {
        let has_bad_key = self.problem.is_some_and(CredentialError::is_about_a_key);
        self.role == RequesterRole::Anonymous && (self.origin.asks_sign_in || has_bad_key)
    }

    /// Says why the requester has no account.
    pub fn problem(&self) -> Option<CredentialError> {
        self.problem
    }

    /// Returns the generation of the accounts against which the credentials were checked, if they were.
    pub fn generation(&self) -> Option<u64> {
        self.generation
    }
}

impl From<RequestOrigin> for Requester {
    /// Makes the anonymous requester of whom an HTTP server has seen this much.
    fn from(origin: RequestOrigin) -> Self {
        Self { origin: Arc::new(origin), ..Self::default() }
    }
}

impl RequesterRole {
    /// Returns the role's name in the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Anonymous => "anonymous",
            Self::Owner => "owner",
            Self::Peer => "peer",
            Self::Viewer => "viewer",
            Self::Writer => "writer",
            Self::Operator => "operator",
            Self::Administrator => "administrator",
        }
    }
}

impl From<AccountRole> for RequesterRole {
    fn from(role: AccountRole) -> Self {
        match role {
            AccountRole::Viewer => Self::Viewer,
            AccountRole::Writer => Self::Writer,
            AccountRole::Operator => Self::Operator,
            AccountRole::Administrator => Self::Administrator,
        }
    }
}
