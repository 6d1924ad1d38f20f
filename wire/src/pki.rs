//! The fleet's certificate authority, the identities that it signs, and enrolment tokens.
//!
//! ```text
//! CertificateAuthority (authority.pem)  --fingerprint + secret-->  EnrolmentToken (operator)
//!     |  sign(csr, subject)                                              |
//!     v                                                                  v
//! TlsIdentity { key, certificate, ca }  <------- enrolment -------  key + CSR
//! ```
//!
//! This file is about the certificates of links; `https.rs` has those of dashboards and people.
//!
//! A certificate's only name is the DNS name `<32 hex digits>.<role>.strobe`: its [`CertificateSubject`].
//! Everything in a CSR except its public key is ignored; the broker decides the subject.
//!
//! Certificates are valid from 1970 on, so that a host whose clock was never set can connect. Their expiry
//! is enforced.
//!
//! Files are PEM, have mode 0600 and are replaced atomically. A crash leaves the old file or the new one,
//! never the key of one with the certificate of the other.

mod error;
mod file;
mod https;
mod subject;
mod token;

pub use error::PkiError;
pub use file::{pem, write_private};
pub use https::{PersonSubject, is_dashboard_name};
pub use subject::{CertificateRole, CertificateSubject};
pub use token::EnrolmentToken;

use error::crypto_error;
use file::read_pem;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, SanType,
};
use rustls_pki_types::{CertificateDer, CertificateSigningRequestDer, PrivateKeyDer};
use sha2::{Digest, Sha256};
use std::fmt;
use std::path::Path;
use std::time::Duration;

/// The fleet's certificate authority.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    key_der: Vec<u8>,
    certificate_der: Vec<u8>,
}

/// A private key with the certificate for it and the CA that signed it.
#[derive(Clone, PartialEq, Eq)]
pub struct TlsIdentity {
    /// The private key, PKCS#8.
    pub key_der: Vec<u8>,
    /// The certificate for that key.
    pub certificate_der: Vec<u8>,
    /// The certificate of the CA.
    pub ca_der: Vec<u8>,
}

/// A new private key, and the request for a certificate for it.
pub struct CertificateRequest {
    /// The private key, PKCS#8. It stays on this host.
    pub key_der: Vec<u8>,
    /// The signing request to send to a broker.
    pub csr_der: Vec<u8>,
}

impl CertificateAuthority {
    /// Creates a new authority, valid for twenty years.
    ///
    /// # Errors
    /// The system provides no random numbers.
    pub fn create(now_s: u64) -> Result<Self, PkiError> {
        let key = new_key().map_err(crypto_error("generate the CA key"))?;
        let mut params = params_with_lifetime(now_s, AUTHORITY_LIFETIME_S);

        // A path length of 0: the authority signs hosts directly, and no intermediate CA is valid.
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];

        // Each authority has its own name, so that a foreign certificate can be told from a forged one.
        let mark = fingerprint(key.public_key_raw());
        let mark = u32::from_be_bytes([mark[0], mark[1], mark[2], mark[3]]);
        params.distinguished_name = common_name(&format!("Strobe fleet authority {mark:08x}"));

        let certificate =
            params.self_signed(&key).map_err(crypto_error("sign the CA certificate"))?;
        let key_der = key.serialize_der();
        let certificate_der = certificate.der().to_vec();
        Ok(Self { issuer: Issuer::new(params, key), key_der, certificate_der })
    }

    /// Writes `authority.pem` into `dir`, which is made if it is missing.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, dir: &Path) -> Result<(), PkiError> {
        let text = pem("PRIVATE KEY", &self.key_der) + &pem("CERTIFICATE", &self.certificate_der);
        write_private(dir, AUTHORITY_FILE, text.as_bytes())
    }

    /// Reads `authority.pem`; `None` if there is none.
    ///
    /// # Errors
    /// The file cannot be read, or is not an authority.
    pub fn load(dir: &Path) -> Result<Option<Self>, PkiError> {
        let Some(file) = read_pem(dir, AUTHORITY_FILE)? else { return Ok(None) };
        Self::of_parts(file.key()?, file.certificate(0)?).map(Some)
    }

    /// Rebuilds an authority from its [`Self::key_der`] and [`Self::certificate_der`].
    ///
    /// # Errors
    /// The key or the certificate cannot be parsed.
    pub fn of_parts(key_der: Vec<u8>, certificate_der: Vec<u8>) -> Result<Self, PkiError> {
        let private =
            PrivateKeyDer::try_from(key_der.as_slice()).map_err(crypto_error("read the key"))?;
        let key = KeyPair::try_from(&private).map_err(crypto_error("read the CA key"))?;
        let issuer =
            Issuer::from_ca_cert_der(&CertificateDer::from(certificate_der.as_slice()), key)
                .map_err(crypto_error("read the CA certificate"))?;
        Ok(Self { issuer, key_der, certificate_der })
    }

    /// Returns the private key (PKCS#8), for another broker of the same fleet.
    #[must_use]
    pub fn key_der(&self) -> &[u8] {
        &self.key_der
    }

    /// Issues a certificate (DER) for the public key in `csr_der`. The request's signature must prove
    /// possession of the private key.
    ///
    /// # Errors
    /// The request is malformed or not signed by its own key.
    pub fn sign(
        &self,
        csr_der: &[u8],
        subject: &CertificateSubject,
        now_s: u64,
        lifetime_s: u64,
    ) -> Result<Vec<u8>, PkiError> {
        let mut request =
            CertificateSigningRequestParams::from_der(&CertificateSigningRequestDer::from(csr_der))
                .map_err(crypto_error("read the certificate request"))?;

        // The request's own parameters are discarded, so it cannot choose its name or become a CA.
        let mut params = params_with_lifetime(now_s, lifetime_s);
        let dns =
            subject.to_string().try_into().map_err(crypto_error("set the certificate's name"))?;
        params.subject_alt_names = vec![SanType::DnsName(dns)];
        params.distinguished_name = common_name(subject.role.word());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];

        // Only brokers may act as servers. They also dial each other, so they are clients too.
        params.extended_key_usages = match subject.role {
            CertificateRole::Agent | CertificateRole::Viz => {
                vec![ExtendedKeyUsagePurpose::ClientAuth]
            }
            CertificateRole::Broker => {
                vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth]
            }
        };

        request.params = params;
        let signed =
            request.signed_by(&self.issuer).map_err(crypto_error("sign the certificate"))?;
        Ok(signed.der().to_vec())
    }

    /// Generates a key and signs it in one step, for a component in the authority's own process.
    ///
    /// # Errors
    /// As [`CertificateRequest::generate`] and [`Self::sign`].
    pub fn issue(
        &self,
        subject: &CertificateSubject,
        now_s: u64,
        lifetime_s: u64,
    ) -> Result<TlsIdentity, PkiError> {
        let CertificateRequest { key_der, csr_der } = CertificateRequest::generate()?;
        let certificate_der = self.sign(&csr_der, subject, now_s, lifetime_s)?;
        Ok(TlsIdentity { key_der, certificate_der, ca_der: self.certificate_der.clone() })
    }

    /// Signs arbitrary parameters, to produce certificates that [`Self::sign`] never would.
    #[cfg(test)]
    pub(crate) fn sign_as_is(&self, params: &CertificateParams, key: &KeyPair) -> Vec<u8> {
        params.signed_by(key, &self.issuer).unwrap().der().to_vec()
    }

    /// Derives a secret for the purpose `what`. It is the same after every restart.
    #[must_use]
    pub fn derive(&self, what: &str) -> [u8; 32] {
        derive(&self.key_der, what)
    }

    /// Its certificate, DER.
    #[must_use]
    pub fn certificate_der(&self) -> &[u8] {
        &self.certificate_der
    }

    /// SHA-256 of its certificate.
    #[must_use]
    pub fn fingerprint(&self) -> [u8; 32] {
        fingerprint(&self.certificate_der)
    }
}

impl CertificateRequest {
    /// Returns the request of an unfinished enrolment in `dir`, or generates and saves one. A broker accepts a used
    /// token again for the same request.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn load_or_create(dir: &Path) -> Result<Self, PkiError> {
        if let Some(file) = read_pem(dir, ENROLMENT_FILE)?
            && let (Ok(key_der), Some(csr_der)) = (file.key(), file.request())
        {
            return Ok(Self { key_der, csr_der });
        }

        let request = Self::generate()?;
        let text =
            pem("PRIVATE KEY", &request.key_der) + &pem("CERTIFICATE REQUEST", &request.csr_der);
        write_private(dir, ENROLMENT_FILE, text.as_bytes())?;
        Ok(request)
    }

    /// Removes the saved request. Call it once the certificate is saved.
    pub fn remove(dir: &Path) {
        let path = dir.join(ENROLMENT_FILE);
        if let Err(why) = std::fs::remove_file(&path) {
            log::warn!("cannot remove {}: {why}", path.display());
        }
    }

    /// Generates a key and a request signed with it.
    ///
    /// # Errors
    /// The system provides no random numbers.
    pub fn generate() -> Result<Self, PkiError> {
        let key = new_key().map_err(crypto_error("generate a key"))?;
        let mut params = CertificateParams::default();

        // The name is a placeholder: the authority takes only the public key from a request.
        params.distinguished_name = common_name("strobe");
        let csr =
            params.serialize_request(&key).map_err(crypto_error("create a certificate request"))?;
        Ok(Self { key_der: key.serialize_der(), csr_der: csr.der().to_vec() })
    }
}

/// Returns the last second, since 1970, in which a certificate (DER) is valid.
///
/// # Errors
/// The certificate cannot be parsed.
pub fn expires_s(certificate_der: &[u8]) -> Result<u64, PkiError> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate_der)
        .map_err(crypto_error("read a certificate's expiry time"))?;
    // An expiry before 1970 becomes 0, which is in the past just the same.
    Ok(u64::try_from(certificate.validity().not_after.timestamp()).unwrap_or(0))
}

/// SHA-256 of a certificate.
#[must_use]
pub fn fingerprint(certificate_der: &[u8]) -> [u8; 32] {
    Sha256::digest(certificate_der).into()
}

impl TlsIdentity {
    /// Writes the identity to `dir`, creating that if needed. The file is named by role, so an agent and a
    /// viz can share a directory.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, dir: &Path) -> Result<(), PkiError> {
        // Key and certificates share one file, so that a single rename replaces them together.
        let text = pem("PRIVATE KEY", &self.key_der)
            + &pem("CERTIFICATE", &self.certificate_der)
            + &pem("CERTIFICATE", &self.ca_der);
        write_private(dir, identity_file(self.subject()?.role), text.as_bytes())
    }

    /// Reads the identity of `role` from `dir`. Returns `None` if there is none.
    ///
    /// # Errors
    /// The file cannot be read, or is not an identity.
    pub fn load(dir: &Path, role: CertificateRole) -> Result<Option<Self>, PkiError> {
        let Some(file) = read_pem(dir, identity_file(role))? else { return Ok(None) };
        let (key_der, certificate_der) = (file.key()?, file.certificate(0)?);
        Ok(Some(Self { key_der, certificate_der, ca_der: file.certificate(1)? }))
    }

    /// Returns the subject of the certificate.
    ///
    /// # Errors
    /// [`PkiError::Subject`].
    pub fn subject(&self) -> Result<CertificateSubject, PkiError> {
        CertificateSubject::of_certificate(&self.certificate_der)
    }

    /// Builds the renewed identity from a new key and the certificate that the broker issued for it.
    ///
    /// # Errors
    /// The subject or the authority differs from this identity's, so the result would not work.
    pub fn renewed(
        &self,
        key_der: Vec<u8>,
        certificate_der: Vec<u8>,
        ca_der: &[u8],
    ) -> Result<Self, PkiError> {
        let renewed = Self { key_der, certificate_der, ca_der: self.ca_der.clone() };
        if ca_der != self.ca_der || renewed.subject()? != self.subject()? {
            return Err(PkiError::Renewal);
        }
        Ok(renewed)
    }
}

// Secrets stay out of logs.

impl fmt::Debug for CertificateAuthority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authority").finish_non_exhaustive()
    }
}

impl fmt::Debug for TlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("subject", &self.subject().ok()).finish_non_exhaustive()
    }
}

impl fmt::Debug for CertificateRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CertificateRequest").finish_non_exhaustive()
    }
}

/// Derives a secret for the purpose `what` from a private key.
pub(crate) fn derive(key_der: &[u8], what: &str) -> [u8; 32] {
    let mut hash = Sha256::new();
    hash.update(what.as_bytes());
    hash.update(key_der);
    hash.finalize().into()
}

/// Generates a P-256 key, the only kind that links accept, whatever `rcgen`'s default is.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

fn params_with_lifetime(now_s: u64, lifetime_s: u64) -> CertificateParams {
    let mut params = CertificateParams::default();
    let epoch = rcgen::date_time_ymd(1970, 1, 1);

    // The cap keeps an absurd lifetime from overflowing the date.
    let end_s = now_s.saturating_add(lifetime_s).min(YEAR_4000_S);
    params.not_before = epoch;
    params.not_after = epoch + Duration::from_secs(end_s);
    params
}

fn common_name(common: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common);
    name
}

fn identity_file(role: CertificateRole) -> &'static str {
    match role {
        CertificateRole::Viz => "viz.pem",
        CertificateRole::Agent | CertificateRole::Broker => "identity.pem",
    }
}

const AUTHORITY_FILE: &str = "authority.pem";
const AUTHORITY_LIFETIME_S: u64 = 20 * 365 * 86_400;
const YEAR_4000_S: u64 = 64_060_588_800;

const ENROLMENT_FILE: &str = "enrolment.pem";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::HostId;
    use std::fs;
    use strobe_test_support::TestDir;

    const NOW_S: u64 = 1_790_000_000;
    const SUBJECT: CertificateSubject =
        CertificateSubject { role: CertificateRole::Agent, host: HostId(0xabc) };

    fn fresh_dir(name: &str) -> TestDir {
        TestDir::new(name).absent()
    }

    #[test]
    fn what_is_saved_is_what_is_loaded_and_only_its_owner_may_read_it() {
        use std::os::unix::fs::PermissionsExt;
        let dir = fresh_dir("files");
        assert!(
            CertificateAuthority::load(&dir).unwrap().is_none()
                && TlsIdentity::load(&dir, CertificateRole::Agent).unwrap().is_none()
        );
        let authority = CertificateAuthority::create(NOW_S).unwrap();
        authority.save(&dir).unwrap();
        let back = CertificateAuthority::load(&dir).unwrap().unwrap();
        assert_eq!(back.fingerprint(), authority.fingerprint());
        let identity = back.issue(&SUBJECT, NOW_S, 3600).unwrap();
        identity.save(&dir).unwrap();
        identity.save(&dir).unwrap();
        assert_eq!(TlsIdentity::load(&dir, CertificateRole::Agent).unwrap().unwrap(), identity);
        assert_eq!(identity.subject().unwrap(), SUBJECT);
        for file in [AUTHORITY_FILE, identity_file(CertificateRole::Agent)] {
            let mode = fs::metadata(dir.join(file)).unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{file}");
        }
        fs::write(dir.join(identity_file(CertificateRole::Agent)), "garbage").unwrap();
        let error = TlsIdentity::load(&dir, CertificateRole::Agent).unwrap_err().to_string();
        assert!(error.contains("identity.pem contains no private key"), "{error}");
    }

    #[test]
    fn every_key_is_of_the_kind_that_links_accept() {
        let of_a_request = CertificateRequest::generate().unwrap().key_der;
        let of_an_authority = CertificateAuthority::create(NOW_S).unwrap().key_der;
        for key_der in [of_a_request, of_an_authority] {
            let key = KeyPair::try_from(key_der.as_slice()).unwrap();
            assert!(key.is_compatible(&PKCS_ECDSA_P256_SHA256), "{:?}", key.algorithm());
        }
    }

    #[test]
    fn a_request_decides_nothing_but_its_key() {
        let authority = CertificateAuthority::create(NOW_S).unwrap();
        let key = new_key().unwrap();
        let mut params = CertificateParams::new(["evil.broker.strobe".to_owned()]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let csr = params.serialize_request(&key).unwrap();
        let der = authority.sign(csr.der(), &SUBJECT, NOW_S, 3600).unwrap();
        assert_eq!(CertificateSubject::of_certificate(&der).unwrap(), SUBJECT);
        let der = CertificateDer::from(der);
        let certificate = webpki::EndEntityCert::try_from(&der).unwrap();
        assert_eq!(certificate.valid_dns_names().collect::<Vec<_>>(), [SUBJECT.to_string()]);
    }

    #[test]
    fn a_changed_request_is_refused_or_changes_nothing() {
        // Some bits carry nothing (an encoding's unused bits); none may smuggle in another key.
        let authority = CertificateAuthority::create(NOW_S).unwrap();
        let csr = CertificateRequest::generate().unwrap().csr_der;
        let key_of = |csr: &[u8]| {
            let der = authority.sign(csr, &SUBJECT, NOW_S, 3600).ok()?;
            let der = CertificateDer::from(der);
            let certificate = webpki::EndEntityCert::try_from(&der).unwrap();
            Some(certificate.subject_public_key_info().to_vec())
        };
        let (wanted, mut refused) = (key_of(&csr).unwrap(), 0);
        for at in 0..csr.len() {
            let mut changed = csr.clone();
            changed[at] ^= 1;
            match key_of(&changed) {
                None => refused += 1,
                Some(key) => assert_eq!(key, wanted, "byte {at}"),
            }
        }
        assert!(csr.len() * 9 / 10 < refused, "{refused} of {}", csr.len());
    }

    #[test]
    fn a_renewal_changes_key_and_dates_and_nothing_else() {
        let (authority, foreign) = (
            CertificateAuthority::create(NOW_S).unwrap(),
            CertificateAuthority::create(NOW_S).unwrap(),
        );
        let old = authority.issue(&SUBJECT, NOW_S, 3600).unwrap();
        assert_eq!(expires_s(&old.certificate_der).unwrap(), NOW_S + 3600);
        assert!(expires_s(b"garbage").is_err());
        let renew = |authority: &CertificateAuthority, subject: &CertificateSubject| {
            let CertificateRequest { key_der, csr_der: csr } =
                CertificateRequest::generate().unwrap();
            let certificate = authority.sign(&csr, subject, NOW_S, 7200).unwrap();
            old.renewed(key_der, certificate, authority.certificate_der())
        };
        let new = renew(&authority, &SUBJECT).unwrap();
        assert_ne!(new.key_der, old.key_der);
        assert_eq!(expires_s(&new.certificate_der).unwrap(), NOW_S + 7200);
        let other = CertificateSubject { host: HostId(0xdef), ..SUBJECT };
        assert!(matches!(renew(&authority, &other), Err(PkiError::Renewal)));
        assert!(matches!(renew(&foreign, &SUBJECT), Err(PkiError::Renewal)));
    }

    #[test]
    fn tokens_are_text() {
        let token = EnrolmentToken::create([7; 32]).unwrap();
        assert_eq!(token.to_string().parse::<EnrolmentToken>().unwrap(), token);
        assert!(!format!("{token:?}").contains(&token.to_string()));
        for bad in ["", "strobe1.", "strobe2.AAAA", "strobe1.AAAA", "strobe1.!"] {
            assert!(bad.parse::<EnrolmentToken>().is_err(), "{bad}");
        }
    }

    #[test]
    fn subjects_are_names_and_nothing_else_is() {
        assert_eq!(SUBJECT.to_string().parse::<CertificateSubject>().unwrap(), SUBJECT);
        let hex = "0".repeat(32);
        for bad in [
            "x.agent.strobe".to_owned(),
            format!("{hex}.root.strobe"),
            format!("{hex}.agent.strobe.com"),
            format!("{hex}.agent"),
        ] {
            assert!(bad.parse::<CertificateSubject>().is_err(), "{bad}");
        }
    }
}
