//! Issues certificates: for an enrolment token, as a renewal before expiry, and for this broker itself.
//!
//! ```text
//!   life - life/3 - jitter        Renew (a new key's request)            end
//! watched ------ RenewDue ------> asked ------ Enrolled ------> reconnects, or is closed
//! ```
//!
//! The broker starts a renewal, because its clock decides on expiry; so a host whose clock was never set
//! renews too. It signs once for each time that it has asked, and only for the subject of the connection's
//! certificate. Of the signing request only the key is used.
//!
//! **After expiry** a certificate still opens a connection for one more lifetime (the link's grace period),
//! on which its holder may only renew. So a host that was away for a month comes back by itself; later it
//! needs a new token. A session does not outlive its certificate: if the peer has answered no request to
//! renew, the session is closed with that reason.

use sha2::{Digest, Sha256};
use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::Arc;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::trust::CertificateStanding;
use strobe_cluster::kinds::tokens::TokenClaimant;
use strobe_wire::ids::HostId;
use strobe_wire::message::ControlMessage;
use strobe_wire::pki::{
    CertificateAuthority, CertificateRole, CertificateSubject, PkiError, TlsIdentity,
};

/// Signs certificates and schedules their renewal. `P` identifies the stream on which a holder is reached.
#[derive(Debug)]
pub struct CertificateIssuer<P> {
    authority: Arc<CertificateAuthority>,
    life_s: u64,
    own_due_s: u64,
    /// The id in this broker's own certificate: its id in the cluster, or 0.
    name: HostId,
    watched: HashMap<P, WatchedCertificate>,
    /// One entry for each of `watched`.
    timers: BTreeSet<(u64, P)>,
    counts: CertificateCounts,
}

/// Counters of certificates, for `/metrics`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CertificateCounts {
    /// Certificates issued for a token.
    pub enrolled: u64,
    /// Tokens refused.
    pub enrolments_refused: u64,
    /// Certificates issued to replace one near its expiry.
    pub renewed: u64,
    /// Sessions closed because their certificate ended.
    pub expired: u64,
    /// Connections closed because their certificate was revoked.
    pub revoked: u64,
    /// The last second in which this broker's own certificate is valid.
    pub own_expires_s: u64,
}

/// What to do about a connection whose certificate is due.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RenewalAction {
    /// Send `RenewDue`.
    Ask,
    /// Close the connection: its certificate has expired.
    Close,
}

/// A watched certificate whose timer has fired.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DueRenewal<P> {
    /// The stream that was passed to [`CertificateIssuer::watch`].
    pub holder: P,
    /// What to do on it.
    pub action: RenewalAction,
}

/// What a client without a certificate asks for.
#[derive(Debug)]
pub struct EnrolmentRequest {
    /// The secret of its enrolment token.
    pub secret: Vec<u8>,
    /// Which host it is; 0 for a dashboard.
    pub host: HostId,
    /// `agent` or `viz`.
    pub role: String,
    /// Certificate signing request, DER.
    pub csr: Vec<u8>,
}

#[derive(Clone, Copy, Debug)]
struct WatchedCertificate {
    subject: CertificateSubject,
    /// When its timer fires next.
    at_s: u64,
    /// When its connection is closed.
    closes_s: u64,
    /// Whether a `RenewDue` is unanswered.
    asked: bool,
}

impl<P: Copy + Ord + Hash> CertificateIssuer<P> {
    /// Creates an issuer of certificates that are valid for `life_s`. The broker's own is due at once.
    #[must_use]
    pub fn new(authority: Arc<CertificateAuthority>, life_s: u64) -> Self {
        Self {
            authority,
            life_s,
            own_due_s: 0,
            name: HostId(0),
            watched: HashMap::new(),
            timers: BTreeSet::new(),
            counts: CertificateCounts::default(),
        }
    }

    /// Issues a new identity for this broker, if one is due.
    pub fn own(&mut self, now_s: u64) -> Option<Result<TlsIdentity, PkiError>> {
        if now_s < self.own_due_s {
            return None;
        }

        // Like any other, it is replaced after two thirds of its life.
        self.own_due_s = now_s.saturating_add((self.life_s * 2 / 3).max(1));
        let subject = CertificateSubject { role: CertificateRole::Broker, host: self.name };
        let issued = self.authority.issue(&subject, now_s, self.life_s);
        if issued.is_ok() {
            self.counts.own_expires_s = now_s.saturating_add(self.life_s);
        }
        Some(issued)
    }

    /// Stops [`Self::own`] from issuing, and leaves the broker's identity to the caller. This is for
    /// simulations, in which nothing may depend on the system's randomness.
    pub fn stop_issuing_own(&mut self) {
        self.own_due_s = u64::MAX;
    }

    /// Switches to a cluster's authority, and to this broker's id in that cluster.
    pub fn enter_cluster(&mut self, authority: Arc<CertificateAuthority>, name: HostId) {
        (self.authority, self.name) = (authority, name);

        // Peers identify a broker by its certificate, so a new one is due at once, unless `keep_own` was
        // called.
        if self.own_due_s != u64::MAX {
            self.own_due_s = 0;
        }
    }

    /// Counts a connection that was closed because its certificate was revoked.
    pub fn count_revoked(&mut self) {
        self.counts.revoked += 1;
    }

    /// Redeems a token and returns `Enrolled` or `Refused`. The token is used up on disk before anything is
    /// signed.
    pub fn enrol(
        &mut self,
        registry: &HostRegistry,
        request: &EnrolmentRequest,
        now_ms: i64,
    ) -> ControlMessage {
        match self.redeem_and_sign(registry, request, now_ms) {
            Ok(certificate) => {
                self.counts.enrolled += 1;
                self.enrolled_message(certificate)
            }
            Err(why) => {
                self.counts.enrolments_refused += 1;
                ControlMessage::Refused { why }
            }
        }
    }

    /// Like [`Self::enrol`], for a token that the cluster has already redeemed.
    pub fn grant(
        &mut self,
        registry: &HostRegistry,
        request: &EnrolmentRequest,
        now_ms: i64,
    ) -> ControlMessage {
        match self.sign_enrolment(registry, request, now_ms) {
            Ok(certificate) => {
                self.counts.enrolled += 1;
                self.enrolled_message(certificate)
            }
            Err(why) => {
                self.count_refused();
                ControlMessage::Refused { why }
            }
        }
    }

    /// Counts a refused enrolment.
    pub fn count_refused(&mut self) {
        self.counts.enrolments_refused += 1;
    }

    /// Schedules the renewal of a holder's certificate, which is valid until `expires_s`.
    pub fn watch(&mut self, holder: P, subject: CertificateSubject, expires_s: u64, now_s: u64) {
        self.forget(holder);

        // Jitter derived from the host id keeps a fleet that enrolled in one hour from renewing in one
        // hour.
        let jitter = |window: u64| {
            u64::try_from(subject.host.0 % u128::from((window / 12).max(1))).unwrap_or(0)
        };
        let (at_s, closes_s) = if expires_s < now_s {
            // It is in its grace period, and gets just enough time to renew.
            (now_s, now_s.saturating_add(ANSWER_S))
        } else if now_s.saturating_add(self.life_s) < expires_s {
            // It would outlive a new certificate. A shortened lifetime also applies to those already
            // issued.
            (now_s.saturating_add(jitter(self.life_s)), expires_s + 1)
        } else {
            // In the usual case, the last third of its life is left for retries.
            let before = self.life_s / 3 + jitter(self.life_s);
            (expires_s.saturating_sub(before), expires_s + 1)
        };

        self.watched.insert(holder, WatchedCertificate { subject, at_s, closes_s, asked: false });
        self.timers.insert((at_s, holder));
    }

    /// Stops watching a holder's certificate.
    pub fn forget(&mut self, holder: P) {
        if let Some(watched) = self.watched.remove(&holder) {
            self.timers.remove(&(watched.at_s, holder));
        }
    }

    /// Returns the next holder that needs attention. Call it until it returns `None`.
    pub fn poll_due(&mut self, now_s: u64) -> Option<DueRenewal<P>> {
        let (_, holder) = *self.timers.first().filter(|(at_s, _)| *at_s <= now_s)?;
        self.timers.pop_first();
        let watched = self.watched.get_mut(&holder)?;
        if watched.closes_s <= now_s {
            self.watched.remove(&holder);
            self.counts.expired += 1;
            return Some(DueRenewal { holder, action: RenewalAction::Close });
        }

        // The request is repeated until the holder reconnects with a new certificate, or is closed.
        watched.asked = true;
        watched.at_s = now_s.saturating_add((self.life_s / 30).max(1)).min(watched.closes_s);
        self.timers.insert((watched.at_s, holder));
        Some(DueRenewal { holder, action: RenewalAction::Ask })
    }

    /// Signs a renewal, with an expiry late enough that no revocation in `standing` covers it.
    ///
    /// # Errors
    /// Nobody asked, or the request is malformed.
    pub fn renew(
        &mut self,
        holder: P,
        csr: &[u8],
        standing: CertificateStanding,
        now_s: u64,
    ) -> Result<ControlMessage, String> {
        let watched = self.watched.get_mut(&holder).filter(|watched| watched.asked);
        let watched =
            watched.ok_or("a certificate can be renewed only when the broker requests it")?;
        watched.asked = false;

        // The subject comes from the certificate that was presented, so a client cannot renew into another
        // identity.
        let subject = watched.subject;
        let certificate = self
            .authority
            .sign(csr, &subject, now_s, standing.life_s(self.life_s, now_s))
            .map_err(|why| why.to_string())?;
        self.counts.renewed += 1;
        log::info!("renewed the certificate of {subject}");
        Ok(self.enrolled_message(certificate))
    }

    /// Returns the counters for `/metrics`.
    #[must_use]
    pub fn counts(&self) -> CertificateCounts {
        self.counts
    }

    fn redeem_and_sign(
        &self,
        registry: &HostRegistry,
        request: &EnrolmentRequest,
        now_ms: i64,
    ) -> Result<Vec<u8>, String> {
        // The role is checked first, so that a wrong one does not use up the token.
        requested_role(request)?;
        let claimant = Some(claimant(request, registry));
        registry.claim_token(&request.secret, claimant, now_ms).map_err(|why| why.to_string())?;
        self.sign_enrolment(registry, request, now_ms)
    }

    fn sign_enrolment(
        &self,
        registry: &HostRegistry,
        request: &EnrolmentRequest,
        now_ms: i64,
    ) -> Result<Vec<u8>, String> {
        let role = requested_role(request)?;

        // All dashboards share host 0, whatever id the request claims.
        let host = if role == CertificateRole::Viz { HostId(0) } else { request.host };
        let (subject, now_s) = (CertificateSubject { role, host }, seconds(now_ms));

        // Revocation goes by expiry, so the new certificate has to outlast the revoked ones to be accepted.
        let life_s = registry.standing(host).life_s(self.life_s, now_s);
        registry.certificate(host, now_s.saturating_add(life_s));
        self.authority.sign(&request.csr, &subject, now_s, life_s).map_err(|why| why.to_string())
    }

    fn enrolled_message(&self, certificate: Vec<u8>) -> ControlMessage {
        ControlMessage::Enrolled { certificate, ca: self.authority.certificate_der().to_vec() }
    }
}

/// Identifies a request by its key, host and role. A revocation changes the result, so that a revoked host cannot
/// come back with its old token.
pub fn claimant(request: &EnrolmentRequest, registry: &HostRegistry) -> TokenClaimant {
    let is_dashboard = requested_role(request) == Ok(CertificateRole::Viz);
    let host = if is_dashboard { HostId(0) } else { request.host };
    let hash = Sha256::new()
        .chain_update(host.0.to_le_bytes())
        .chain_update(registry.standing(host).refused_s.to_le_bytes())
        .chain_update([u8::from(is_dashboard)])
        .chain_update(&request.csr);
    TokenClaimant::new(hash.finalize().into())
}

fn requested_role(request: &EnrolmentRequest) -> Result<CertificateRole, String> {
    match request.role.as_str() {
        "agent" if request.host.0 != 0 => Ok(CertificateRole::Agent),
        "agent" => Err("an agent must enrol with its host ID".to_owned()),
        "viz" => Ok(CertificateRole::Viz),
        _ => Err("only agents and dashboards can enrol".to_owned()),
    }
}

/// Converts milliseconds since 1970 to the seconds that certificates use.
pub fn seconds(ms: i64) -> u64 {
    u64::try_from(ms / 1000).unwrap_or(0)
}

/// How long a client with an expired certificate has to renew it before it is closed.
const ANSWER_S: u64 = 10;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::pki::{CertificateRequest, expires_s};

    const NOW_S: u64 = 1_790_000_000;
    const LIFE_S: u64 = 3_600;
    const AGENT: CertificateSubject =
        CertificateSubject { role: CertificateRole::Agent, host: HostId(7) };

    fn certificates() -> CertificateIssuer<u8> {
        CertificateIssuer::new(Arc::new(CertificateAuthority::create(NOW_S).unwrap()), LIFE_S)
    }

    /// When a certificate that ends at `expires_s` is asked about and closed, looked at each second.
    fn fate(expires_s: u64) -> (Vec<u64>, Option<u64>) {
        let (mut certificates, place) = (certificates(), 1);
        certificates.watch(place, AGENT, expires_s, NOW_S);
        let (mut asked, mut closed) = (Vec::new(), None);
        for now_s in NOW_S..NOW_S + 4 * LIFE_S {
            while let Some(DueRenewal { holder: whom, action: due }) = certificates.poll_due(now_s)
            {
                assert_eq!(whom, place);
                match due {
                    RenewalAction::Ask => asked.push(now_s - NOW_S),
                    RenewalAction::Close => assert_eq!(closed.replace(now_s - NOW_S), None),
                }
            }
        }
        assert!(certificates.timers.is_empty() && certificates.watched.is_empty());
        (asked, closed)
    }

    #[test]
    fn a_certificate_is_asked_about_from_two_thirds_on_until_it_ends() {
        let (asked, closed) = fate(NOW_S + LIFE_S);
        assert_eq!(asked.first(), Some(&(LIFE_S * 2 / 3 - 7)));
        assert!((9..=11).contains(&asked.len()), "every thirtieth of its life: {asked:?}");
        assert_eq!(closed, Some(LIFE_S + 1), "it is good in its last second");
        // Older than this broker makes them: soon, not at the end of a year.
        let (asked, closed) = fate(NOW_S + 3 * LIFE_S);
        assert_eq!((asked.first(), closed), (Some(&7), Some(3 * LIFE_S + 1)));
        // Past its end: at once, and not for long.
        let (asked, closed) = fate(NOW_S - 1);
        assert_eq!((asked.first(), closed), (Some(&0), Some(ANSWER_S)));
    }

    #[test]
    fn a_renewal_is_for_the_same_subject_and_once_a_question() {
        let (mut certificates, place) = (certificates(), 1);
        let csr = CertificateRequest::generate().unwrap().csr_der;
        let good = CertificateStanding::default();
        assert!(certificates.renew(place, &csr, good, NOW_S).is_err(), "nobody is there");
        certificates.watch(place, AGENT, NOW_S + LIFE_S, NOW_S);
        assert!(certificates.renew(place, &csr, good, NOW_S).is_err(), "nobody asked");
        let later_s = NOW_S + LIFE_S - 1;
        let due = DueRenewal { holder: place, action: RenewalAction::Ask };
        assert_eq!(certificates.poll_due(later_s), Some(due));
        let Ok(ControlMessage::Enrolled { certificate, .. }) =
            certificates.renew(place, &csr, good, later_s)
        else {
            panic!("it was asked for")
        };
        assert_eq!(CertificateSubject::of_certificate(&certificate).unwrap(), AGENT);
        assert_eq!(expires_s(&certificate).unwrap(), later_s + LIFE_S);
        assert!(certificates.renew(place, &csr, good, later_s).is_err(), "once");
        assert_eq!(certificates.counts().renewed, 1);
    }

    #[test]
    fn the_brokers_own_changes_at_two_thirds() {
        let mut certificates = certificates();
        assert!(certificates.own(NOW_S).is_some());
        assert!(certificates.own(NOW_S + LIFE_S * 2 / 3 - 1).is_none());
        let next = certificates.own(NOW_S + LIFE_S * 2 / 3).unwrap().unwrap();
        assert_eq!(next.subject().unwrap().role, CertificateRole::Broker);
    }
}
