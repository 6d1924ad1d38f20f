//! Finds the account behind the credentials of a request.
//!
//! A key decides alone, next a local link's credential, and next a trusted proxy's user. Otherwise a valid session counts, or else a client
//! certificate.

use super::credentials::{CookieName, cookie_values, presented_key};
use super::directory::{AccountDirectory, AccountKind};
use super::jwt::{JwtError, TokenSigner};
use super::local_links::LocalLinks;
use super::session::SessionBook;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_broker_base::http::account::{AccountGrant, AccountRecord, AccountRole, check_name};
use strobe_broker_base::http::proof::{
    AccountProof, CredentialError, ProvenAccount, SessionClaims,
};
use strobe_wire::message::{ClientCertificate, RequestOrigin};

/// All that is needed to check credentials.
#[derive(Debug)]
pub struct AuthState {
    pub(crate) directory: Arc<AccountDirectory>,
    pub(crate) sessions: SessionBook,
    pub session_signer: TokenSigner,
    pub(super) local_links: LocalLinks,
    /// The role of a proxy's user who has no account.
    pub(crate) proxy_role: Option<AccountRole>,
}

impl AuthState {
    /// Returns the account that a request's credentials prove.
    pub fn identify(
        &self,
        origin: &RequestOrigin,
        now_ms: i64,
    ) -> Result<ProvenAccount, CredentialError> {
        if let Some(secret) = presented_key(&origin.authorization) {
            return self.by_key(&secret, now_ms);
        }
        if let Some(account) = self.local_links.identify(origin, now_ms) {
            return Ok(account);
        }

        // The next person at a browser must not inherit the rights of a cookie that was left there.
        if !origin.proxy_user.is_empty() {
            return self.by_proxy(&origin.proxy_user);
        }

        let tokens = cookie_values(&origin.cookie, CookieName::SESSION.text(origin.is_secure));
        let attempts = (tokens.map(|token| self.by_session(token, now_ms)))
            .chain(origin.certificate.iter().map(|certificate| self.by_certificate(certificate)));

        // Any other Authorization header may be meant for a proxy, and stands in nobody's way.
        let mut problem = match origin.authorization.is_empty() {
            true => CredentialError::Missing,
            false => CredentialError::NoKey,
        };
        for attempt in attempts {
            match attempt {
                Ok(account) => return Ok(account),
                Err(why) => problem = why,
            }
        }
        Err(problem)
    }

    fn by_key(&self, secret: &str, now_ms: i64) -> Result<ProvenAccount, CredentialError> {
        let key = self.directory.key_with_secret(secret).ok_or(CredentialError::UnknownKey)?;
        if key.record.is_expired(now_ms) {
            return Err(CredentialError::ExpiredKey);
        }

        key.used_ms.store(now_ms, Ordering::Relaxed);
        Ok(ProvenAccount { grant: Arc::clone(key), proof: AccountProof::Key })
    }

    fn by_session(&self, token: &str, now_ms: i64) -> Result<ProvenAccount, CredentialError> {
        let claims: SessionClaims =
            self.session_signer.verify(token, now_ms).map_err(|why| match why {
                JwtError::Expired => CredentialError::ExpiredSession,
                _ => CredentialError::EndedSession,
            })?;

        // The name alone would also fit a later user who was given it.
        let user = self.directory.active_user(&claims.sub);
        match user.filter(|user| user.record.stamp == claims.session.stamp) {
            Some(user) if !self.sessions.has_ended(claims.session) => {
                Ok(ProvenAccount { grant: Arc::clone(user), proof: AccountProof::Session(claims) })
            }
            _ => Err(CredentialError::EndedSession),
        }
    }

    fn by_certificate(&self, shown: &ClientCertificate) -> Result<ProvenAccount, CredentialError> {
        let issued_ms = i64::try_from(shown.issued_s.saturating_mul(1000)).unwrap_or(0);
        let user = self.local_user(&shown.name).filter(|user| match &shown.stamp {
            Some(stamp) => *stamp == user.record.stamp_text(),
            None => user.record.valid_from_ms <= issued_ms,
        });

        let grant = Arc::clone(user.ok_or(CredentialError::Certificate)?);
        Ok(ProvenAccount { grant, proof: AccountProof::Certificate })
    }

    fn local_user(&self, name: &str) -> Option<&Arc<AccountGrant>> {
        // A user of single sign-on who came another way would outlast a removal at the provider.
        self.directory.active_user(name).filter(|user| user.record.subject.is_none())
    }

    fn by_proxy(&self, name: &str) -> Result<ProvenAccount, CredentialError> {
        let grant = match self.directory.find(AccountKind::User, name) {
            Some(_) => self.local_user(name).cloned(),
            // Being removed must not turn a person with a label scope into one who sees everything.
            None if self.directory.removed_ms(name) != 0 || check_name(name).is_err() => None,
            None => (self.proxy_role)
                .and_then(|role| AccountGrant::new(AccountRecord::new(name, role)).ok())
                .map(Arc::new),
        };

        let grant = grant.ok_or(CredentialError::ProxyUser)?;
        Ok(ProvenAccount { grant, proof: AccountProof::Proxy })
    }
}
