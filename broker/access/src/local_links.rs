//! Single-use links that make one browser an administrator of a dashboard that needs no sign-in.
//!
//! ```text
//! terminal or control socket ── link, 10 min ──▶ browser ── redeems it once ──▶ credential, as a bearer token
//! ```
//!
//! The credential is no cookie, because a cookie reaches every port of localhost. Both secrets live only in this
//! broker's memory, and count only from loopback. When a list is full, its oldest secret ends.

use super::credentials::key_hash;
use data_encoding::HEXLOWER;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use strobe_broker_base::http::account::{AccountGrant, AccountRecord, AccountRole};
use strobe_broker_base::http::proof::{AccountProof, ProvenAccount};
use strobe_wire::message::RequestOrigin;

/// The links that are unused, and the credentials that used ones have given.
#[derive(Debug, Default)]
pub(crate) struct LocalLinks {
    links: SecretList,
    credentials: SecretList,
}

/// The oldest first.
#[derive(Debug, Default)]
struct SecretList(VecDeque<IssuedSecret>);

#[derive(Debug)]
struct IssuedSecret {
    hash: String,
    expires_ms: i64,
}

impl LocalLinks {
    /// Returns the token of a new link.
    pub(super) fn issue(&mut self, random: [u8; 32], now_ms: i64) -> String {
        self.links.add(HEXLOWER.encode(&random), now_ms + LINK_LIFETIME_MS)
    }

    /// Uses a link up. Returns the credential, unless the token is unknown or has expired.
    pub(super) fn redeem(&mut self, token: &str, random: [u8; 32], now_ms: i64) -> Option<String> {
        if !self.links.contains(token, now_ms) {
            return None;
        }
        self.links.remove(token);
        let credential = format!("{CREDENTIAL_PREFIX}{}", HEXLOWER.encode(&random));
        Some(self.credentials.add(credential, now_ms + CREDENTIAL_LIFETIME_MS))
    }

    /// Returns the administrator, if the request has a valid credential.
    pub(super) fn identify(&self, origin: &RequestOrigin, now_ms: i64) -> Option<ProvenAccount> {
        let credential = presented_credential(origin)?;
        if !accepts_links(origin) || !self.credentials.contains(credential, now_ms) {
            return None;
        }
        let grant = AccountGrant::new(AccountRecord::new(NAME, AccountRole::Administrator)).ok()?;
        Some(ProvenAccount { grant: Arc::new(grant), proof: AccountProof::Link })
    }

    /// Ends the credential of a request.
    pub(super) fn end(&mut self, origin: &RequestOrigin) {
        if let Some(credential) = presented_credential(origin) {
            self.credentials.remove(credential);
        }
    }
}

impl SecretList {
    fn add(&mut self, secret: String, expires_ms: i64) -> String {
        if self.0.len() >= SECRETS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(IssuedSecret { hash: key_hash(&secret), expires_ms });
        secret
    }

    fn contains(&self, secret: &str, now_ms: i64) -> bool {
        let hash = key_hash(secret);
        self.0.iter().any(|issued| issued.hash == hash && now_ms < issued.expires_ms)
    }

    fn remove(&mut self, secret: &str) {
        let hash = key_hash(secret);
        self.0.retain(|issued| issued.hash != hash);
    }
}

/// Returns whether the client is on loopback, at a listener that needs no sign-in.
pub(super) fn accepts_links(origin: &RequestOrigin) -> bool {
    let client = origin.address.parse::<SocketAddr>();
    !origin.asks_sign_in && client.is_ok_and(|client| client.ip().to_canonical().is_loopback())
}

fn presented_credential(origin: &RequestOrigin) -> Option<&str> {
    let bearer = origin.authorization.strip_prefix("Bearer ")?;
    bearer.starts_with(CREDENTIAL_PREFIX).then_some(bearer)
}

/// What the audit log calls such a browser.
pub(super) const NAME: &str = "local browser";
const CREDENTIAL_PREFIX: &str = "local_";
const LINK_LIFETIME_MS: i64 = 600_000;
const CREDENTIAL_LIFETIME_MS: i64 = 30 * 86_400_000;
const SECRETS_MAX: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_expires_after_ten_minutes_or_when_many_newer_ones_exist() {
        let mut links = LocalLinks::default();
        let tokens = Vec::from_iter((0..=32).map(|byte| links.issue([byte; 32], 0)));
        assert_eq!(links.redeem(&tokens[0], [99; 32], 0), None);
        assert_eq!(links.redeem(&tokens[1], [99; 32], 600_000), None);
        assert!(links.redeem(&tokens[1], [99; 32], 599_999).is_some());
    }
}
