//! Tracks which certificates have been issued, and which are revoked.
//!
//! A certificate is identified by its host and its expiry. Revoking a host refuses every certificate that
//! expires no later than its newest one could. One that is issued afterwards, for a new token, expires
//! later and is accepted. Dashboards all have host id 0, and are revoked together.

use std::collections::BTreeMap;
use strobe_wire::ids::HostId;

pub use crate::http::client::pooling_http_agent;

/// The expiry and revocation of one host's certificates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CertificateStanding {
    /// The latest expiry among them; 0 if none has been seen.
    pub expires_s: u64,
    /// Certificates that expire up to this second are refused; 0 if none are.
    pub refused_s: u64,
}

/// The standing of every host's certificates.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrustTable {
    standings: BTreeMap<HostId, CertificateStanding>,
}

impl CertificateStanding {
    /// Whether its last certificate is refused.
    pub fn is_revoked(self) -> bool {
        self.refused_s != 0 && self.expires_s <= self.refused_s
    }

    /// Returns the lifetime for a certificate issued now: `life_s`, or more if that is needed to outlast a
    /// revocation.
    pub fn life_s(self, life_s: u64, now_s: u64) -> u64 {
        life_s.max(self.refused_s.saturating_add(1).saturating_sub(now_s))
    }
}

impl TrustTable {
    /// Adds a standing that was read from disk.
    pub(crate) fn load(&mut self, host: HostId, standing: CertificateStanding) {
        self.standings.insert(host, standing);
    }

    /// Returns whether the host was known.
    pub(crate) fn forget(&mut self, host: HostId) -> bool {
        self.standings.remove(&host).is_some()
    }

    /// Returns one host's standing.
    pub(crate) fn of(&self, host: HostId) -> CertificateStanding {
        self.standings.get(&host).copied().unwrap_or_default()
    }

    /// Returns every host's standing.
    pub(crate) fn standings(&self) -> impl Iterator<Item = (HostId, CertificateStanding)> {
        self.standings.iter().map(|(id, standing)| (*id, *standing))
    }

    /// Records a certificate that was seen or issued. Returns whether it expires later than all known ones.
    pub(crate) fn note(&mut self, host: HostId, expires_s: u64) -> bool {
        let standing = self.standings.entry(host).or_default();
        let is_news = standing.expires_s < expires_s;
        standing.expires_s = standing.expires_s.max(expires_s);
        is_news
    }

    /// Revokes all certificates that the host has.
    pub(crate) fn revoke(&mut self, host: HostId, now_s: u64, life_s: u64) -> CertificateStanding {
        let standing = self.standings.entry(host).or_default();

        // One that was issued recently and not seen here yet can be valid for up to `life_s` from now.
        standing.refused_s = standing.expires_s.max(now_s.saturating_add(life_s));
        *standing
    }

    /// Adopts another broker's revocation. Returns the new standing if it has changed.
    pub(crate) fn refuse(&mut self, host: HostId, refused_s: u64) -> Option<CertificateStanding> {
        let standing = self.standings.entry(host).or_default();
        let is_news = standing.refused_s < refused_s;
        standing.refused_s = standing.refused_s.max(refused_s);
        is_news.then_some(*standing)
    }

    /// Returns whether the host's certificate with this expiry has been revoked.
    pub(crate) fn is_refused(&self, host: HostId, expires_s: u64) -> bool {
        let refused_s = self.of(host).refused_s;
        refused_s != 0 && expires_s <= refused_s
    }
}

/// What the holder of a refused certificate is told.
pub const REVOKED: &str = "this certificate was revoked by the broker's operator: remove identity.pem (viz.pem for a dashboard) \
     and enrol again with a token from `strobe token create` (--token)";

/// Returns whether a request has failed because the server's certificate was rejected.
#[must_use]
pub fn is_untrusted(error: &std::io::Error) -> bool {
    crate::http::client::is_untrusted(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_given_after_a_revocation_is_good() {
        let (mut trust, host, now_s, life_s) = (TrustTable::default(), HostId(7), 1000, 100);
        assert!(trust.note(host, 1050) && !trust.note(host, 1040));
        assert!(!trust.of(host).is_revoked() && !trust.is_refused(host, 1050));
        trust.revoke(host, now_s, life_s);
        for given_s in [1050, 1100] {
            assert!(trust.is_refused(host, given_s), "{given_s}");
        }
        assert!(!trust.is_refused(HostId(8), 1050));
        // Within the same second, and where an older one lived for longer.
        let life = trust.of(host).life_s(life_s, now_s);
        assert_eq!(life, 101);
        assert!(!trust.is_refused(host, now_s + life));
        trust.note(host, 5000);
        trust.revoke(host, now_s, life_s);
        let life = trust.of(host).life_s(life_s, now_s);
        assert!(trust.is_refused(host, 5000) && !trust.is_refused(host, now_s + life));
        trust.note(host, now_s + life);
        assert!(!trust.of(host).is_revoked());
    }
}
