//! Keys and certificates that are the same in every run.
//!
//! They are Ed25519, whose signatures have a fixed length and no random nonce. ECDSA signatures vary by a
//! byte or two, which can make one datagram more and so change the run.

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use std::sync::Arc;
use strobe_wire::ids::HostId;
use strobe_wire::pki::{CertificateAuthority, CertificateRole, CertificateSubject, TlsIdentity};

/// The fleet's certificates.
#[derive(Clone, Debug)]
pub struct FleetKeys {
    /// Indexed by broker id. Index 0 is for a broker that is in no cluster.
    pub(crate) brokers: Vec<TlsIdentity>,
    /// One for each host.
    pub(crate) agents: Vec<TlsIdentity>,
    /// A broker needs one to start, though nobody enrols here.
    pub(crate) authority: Arc<CertificateAuthority>,
}

impl FleetKeys {
    pub(crate) fn new(hosts: &[HostId]) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        params.distinguished_name.push(DnType::CommonName, "simulated authority");
        let key = key(0);
        let ca_der = params.self_signed(&key).expect("a certificate").der().to_vec();
        let issuer = Issuer::new(params, key);

        // Every key needs its own number: 0 is the authority, agents count from 1 and brokers from 100.
        let brokers = (0..=BROKERS_MAX).map(|number| {
            let subject =
                CertificateSubject { role: CertificateRole::Broker, host: HostId(number.into()) };
            issue(&issuer, &ca_der, 100 + number, &subject)
        });
        let brokers = brokers.collect();
        let agents = hosts.iter().zip(1..).map(|(&host, number)| {
            issue(
                &issuer,
                &ca_der,
                number,
                &CertificateSubject { role: CertificateRole::Agent, host },
            )
        });
        let agents = agents.collect();

        let authority = Arc::new(CertificateAuthority::create(0).expect("an authority"));
        Self { brokers, agents, authority }
    }
}

fn issue(
    issuer: &Issuer<'static, KeyPair>,
    ca_der: &[u8],
    number: u8,
    subject: &CertificateSubject,
) -> TlsIdentity {
    let mut params = CertificateParams::default();
    let name = subject.to_string().try_into().expect("a DNS name");
    params.subject_alt_names = vec![SanType::DnsName(name)];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];

    let (key, key_der) = (key(number), key_der(number));
    let certificate = params.signed_by(&key, issuer).expect("a certificate");
    let certificate_der = certificate.der().to_vec();
    TlsIdentity { key_der, certificate_der, ca_der: ca_der.to_vec() }
}

fn key(number: u8) -> KeyPair {
    KeyPair::try_from(key_der(number).as_slice()).expect("a key")
}

/// An Ed25519 key whose seed is one byte, 32 times, in PKCS#8 (RFC 8410, section 7).
fn key_der(number: u8) -> Vec<u8> {
    let mut der = vec![0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
    der.extend_from_slice(&[number; 32]);
    der
}

/// The most brokers of a run, including those that join later.
pub(crate) const BROKERS_MAX: u8 = 8;
