//! Verifies the valid chains that webpki refuses for their form (RFC 5280, section 6).
//!
//! A site's certificate may be of version 1, be marked as an authority, be itself among the trusted ones, or have its
//! name only as the common name. Any may mark its policies as critical. Constraints on names or policies are not
//! evaluated here, so a chain that has any is refused.

use super::algorithms::{ALGORITHMS, is_signed};
use super::lifetime::{CertificateLife, parse};
use super::path_rules::{self, names_as_issuer};
use rustls::CertificateError;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::net::IpAddr;
use x509_parser::asn1_rs::{Any, FromDer};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::x509::X509Version;

/// What a server has sent, and for whom it was asked.
pub(super) struct OfferedChain<'a> {
    pub(super) leaf: &'a CertificateDer<'a>,
    pub(super) intermediates: &'a [CertificateDer<'a>],
    pub(super) name: &'a ServerName<'a>,
}

struct IssuerSearch<'a> {
    roots: &'a [CertificateDer<'a>],
    intermediates: &'a [CertificateDer<'a>],
    time: UnixTime,
    /// The chain of a trusted leaf may end anywhere. OpenSSL still checks the issuers that it finds.
    is_leaf_trusted: bool,
    /// Bounds the depth too, whatever circles the server sends.
    signatures_left: u32,
}

/// Returns the issuers' validity periods, or `None` without a chain. An error is a fault of the site's own certificate.
pub(super) fn verify(
    offered: &OfferedChain<'_>,
    roots: &[CertificateDer<'_>],
    time: UnixTime,
) -> Result<Option<Vec<CertificateLife>>, CertificateError> {
    let leaf = parse(offered.leaf)?;
    CertificateLife::of(&leaf).check(time)?;

    let is_leaf_trusted = roots.contains(offered.leaf);
    if !is_leaf_trusted && !is_understood(&leaf) {
        return Ok(None);
    }

    let mut search = IssuerSearch {
        roots,
        intermediates: offered.intermediates,
        time,
        is_leaf_trusted,
        signatures_left: SIGNATURES_MAX,
    };
    let Some(path) = search.path_from(offered.leaf, 0) else { return Ok(None) };
    if path_rules::check(&path).is_err() {
        return Ok(None);
    }

    if !is_for_servers(&leaf) || !key_usage_allows_tls(&leaf) {
        return Err(CertificateError::InvalidPurpose);
    }
    if !has_name(&leaf, offered.name) {
        return Err(CertificateError::NotValidForName);
    }
    Ok(Some(path.iter().skip(1).map(CertificateLife::of).collect()))
}

impl<'a> IssuerSearch<'a> {
    /// Returns the chain that begins with `der`. `depth` counts the intermediates up to and including `der`.
    fn path_from(&mut self, der: &'a [u8], depth: u32) -> Option<Vec<X509Certificate<'a>>> {
        let certificate = parse(der).ok()?;
        if self.is_leaf_trusted && names_as_issuer(&certificate, &certificate) {
            return Some(vec![certificate]);
        }

        let wanted = certificate.issuer().as_raw();
        let mut has_candidate = false;
        for (index, candidate) in self.roots.iter().chain(self.intermediates).enumerate() {
            // Searching for the name spares parsing all of the system's roots.
            let is_root = index < self.roots.len();
            if candidate.as_ref() == der || memchr::memmem::find(candidate, wanted).is_none() {
                continue;
            }
            let Ok(issuer) = parse(candidate) else { continue };
            if !names_as_issuer(&certificate, &issuer) {
                continue;
            }

            has_candidate = true;
            if CertificateLife::of(&issuer).check(self.time).is_err()
                || !is_understood(&issuer)
                || !may_issue(&issuer, depth, is_root)
            {
                continue;
            }

            self.signatures_left = self.signatures_left.checked_sub(1)?;
            if !is_signed_by(der, &certificate, &issuer) {
                continue;
            }
            let above =
                if is_root { Some(vec![issuer]) } else { self.path_from(candidate, depth + 1) };
            if let Some(mut path) = above {
                path.insert(0, certificate);
                return Some(path);
            }
        }
        (self.is_leaf_trusted && !has_candidate).then(|| vec![certificate])
    }
}

/// Returns whether no extension restricts the certificate in a way that is not checked here.
fn is_understood(certificate: &X509Certificate<'_>) -> bool {
    certificate.extensions().iter().all(|extension| match extension.parsed_extension() {
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::SubjectAlternativeName(_)
        | ParsedExtension::CertificatePolicies(_) => true,
        ParsedExtension::NameConstraints(_)
        | ParsedExtension::PolicyConstraints(_)
        | ParsedExtension::ParseError { .. } => false,
        _ => !extension.critical,
    })
}

pub(super) fn may_issue(
    issuer: &X509Certificate<'_>,
    intermediates_below: u32,
    is_root: bool,
) -> bool {
    let (Ok(constraints), Ok(usage)) = (issuer.basic_constraints(), issuer.key_usage()) else {
        return false;
    };
    let is_authority = match constraints {
        Some(constraints) => {
            issuer.version() == X509Version::V3
                && constraints.value.ca
                && constraints
                    .value
                    .path_len_constraint
                    .is_none_or(|limit| intermediates_below <= limit)
        }
        // OpenSSL takes these two kinds of old roots.
        None => {
            is_root
                && (usage.is_some()
                    || issuer.version() == X509Version::V1 && issuer.subject() == issuer.issuer())
        }
    };
    is_authority && usage.is_none_or(|usage| usage.value.key_cert_sign()) && is_for_servers(issuer)
}

pub(super) fn key_usage_allows_tls(leaf: &X509Certificate<'_>) -> bool {
    let is_for_others = leaf.extensions().iter().any(|extension| matches!(extension.parsed_extension(), ParsedExtension::NSCertType(kinds) if !kinds.ssl_server()));
    !is_for_others
        && leaf.key_usage().is_ok_and(|usage| {
            usage.is_none_or(|usage| {
                usage.value.digital_signature()
                    || usage.value.key_encipherment()
                    || usage.value.key_agreement()
            })
        })
}

/// A certificate that lists no purposes is good for all.
fn is_for_servers(certificate: &X509Certificate<'_>) -> bool {
    certificate
        .extended_key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.server_auth))
}

fn is_signed_by(
    der: &[u8],
    certificate: &X509Certificate<'_>,
    issuer: &X509Certificate<'_>,
) -> bool {
    let id = signature_algorithm(der);
    let algorithms =
        ALGORITHMS.all.iter().filter(|algorithm| Some(&*algorithm.signature_alg_id()) == id);
    certificate.signature_algorithm == certificate.tbs_certificate.signature
        && is_signed(
            issuer.public_key().raw,
            certificate.tbs_certificate.as_ref(),
            &certificate.signature_value.data,
            algorithms,
        )
}

/// Returns the second of a certificate's three parts, as it is encoded.
fn signature_algorithm(der: &[u8]) -> Option<&[u8]> {
    let (_, parts) = Any::from_der(der).ok()?;
    let (rest, _) = Any::from_der(parts.data).ok()?;
    Some(Any::from_der(rest).ok()?.1.data)
}

/// The common name counts only in a certificate without alternative names (RFC 6125, 6.4.4).
fn has_name(certificate: &X509Certificate<'_>, name: &ServerName<'_>) -> bool {
    let host = name.to_str();
    let address = host.parse::<IpAddr>().ok();
    match certificate.subject_alternative_name() {
        Ok(Some(names)) => names.value.general_names.iter().any(|listed| match (listed, address) {
            (GeneralName::DNSName(pattern), None) => covers(pattern, &host),
            (GeneralName::IPAddress(bytes), Some(IpAddr::V4(address))) => {
                **bytes == address.octets()
            }
            (GeneralName::IPAddress(bytes), Some(IpAddr::V6(address))) => {
                **bytes == address.octets()
            }
            _ => false,
        }),
        Ok(None) => {
            let common = certificate
                .subject()
                .iter_common_name()
                .last()
                .and_then(|common| common.as_str().ok());
            common.is_some_and(|common| {
                if address.is_some() { common == host } else { covers(common, &host) }
            })
        }
        Err(_) => false,
    }
}

/// A wildcard stands for one whole label, before at least two others.
fn covers(pattern: &str, host: &str) -> bool {
    let host = host.trim_end_matches('.');
    match pattern.strip_prefix("*.") {
        Some(domain) => {
            domain.contains('.')
                && host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain))
        }
        None => pattern.eq_ignore_ascii_case(host),
    }
}

const SIGNATURES_MAX: u32 = 12;
