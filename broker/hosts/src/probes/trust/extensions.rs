//! Refuses the extensions that make OpenSSL refuse a certificate, wherever it stands in a chain.
//!
//! webpki skips the extensions that it does not use, and x509-parser reports some malformed ones as absent. The rules
//! here follow `ossl_x509v3_cache_extensions` in OpenSSL 3.0.

use x509_parser::asn1_rs::{Any, FromDer, Oid};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension, X509Extension};
use x509_parser::oid_registry;

pub(super) fn check(certificate: &X509Certificate<'_>) -> Result<(), webpki::Error> {
    if certificate.extensions().iter().any(is_unsupported) {
        return Err(webpki::Error::UnsupportedCriticalExtension);
    }

    for id in &DECODED_BY_OPENSSL {
        let is_valid = certificate
            .get_extension_unique(id)
            .is_ok_and(|extension| extension.is_none_or(is_well_formed));
        if !is_valid {
            return Err(webpki::Error::ExtensionValueInvalid);
        }
    }
    Ok(())
}

fn is_unsupported(extension: &X509Extension<'_>) -> bool {
    let may_be_critical = matches!(
        extension.parsed_extension(),
        ParsedExtension::BasicConstraints(_)
            | ParsedExtension::KeyUsage(_)
            | ParsedExtension::ExtendedKeyUsage(_)
            | ParsedExtension::NSCertType(_)
            | ParsedExtension::SubjectAlternativeName(_)
            | ParsedExtension::NameConstraints(_)
            | ParsedExtension::CRLDistributionPoints(_)
            | ParsedExtension::CertificatePolicies(_)
            | ParsedExtension::PolicyConstraints(_)
            | ParsedExtension::PolicyMappings(_)
            | ParsedExtension::InhibitAnyPolicy(_)
    );
    if extension.critical && !may_be_critical {
        return true;
    }
    ALWAYS_CRITICAL.contains(&extension.oid.to_id_string().as_str())
}

fn is_well_formed(extension: &X509Extension<'_>) -> bool {
    // x509-parser stops at a member of a sequence that it cannot read, and reports no error.
    let has_members = |count: usize| count_members(extension.value) == Some(count);
    match extension.parsed_extension() {
        ParsedExtension::ParseError { .. } => false,
        ParsedExtension::KeyUsage(usage) => usage.flags != 0,
        ParsedExtension::SubjectAlternativeName(names) => {
            names.general_names.iter().all(is_well_formed_name)
        }
        ParsedExtension::AuthorityKeyIdentifier(authority) => has_members(
            usize::from(authority.key_identifier.is_some())
                + usize::from(authority.authority_cert_issuer.is_some())
                + usize::from(authority.authority_cert_serial.is_some()),
        ),
        ParsedExtension::NameConstraints(constraints) => has_members(
            usize::from(constraints.permitted_subtrees.is_some())
                + usize::from(constraints.excluded_subtrees.is_some()),
        ),
        ParsedExtension::CRLDistributionPoints(list) => {
            has_members(list.points.len())
                && list
                    .points
                    .iter()
                    .all(|point| point.distribution_point.is_some() || point.crl_issuer.is_some())
        }
        _ => true,
    }
}

fn is_well_formed_name(name: &GeneralName<'_>) -> bool {
    match name {
        GeneralName::Invalid(..) => false,
        GeneralName::OtherName(_, value) => Any::from_der(value).is_ok(),
        _ => true,
    }
}

/// Returns the number of members of a DER sequence, or `None` if it is malformed.
fn count_members(sequence: &[u8]) -> Option<usize> {
    let mut rest = Any::from_der(sequence).ok()?.1.data;
    let mut count = 0;
    while !rest.is_empty() {
        rest = Any::from_der(rest).ok()?.0;
        count += 1;
    }
    Some(count)
}

/// Each of these must be well-formed, and may occur only once.
static DECODED_BY_OPENSSL: [Oid<'static>; 9] = [
    oid_registry::OID_X509_EXT_BASIC_CONSTRAINTS,
    oid_registry::OID_X509_EXT_KEY_USAGE,
    oid_registry::OID_X509_EXT_EXTENDED_KEY_USAGE,
    oid_registry::OID_X509_EXT_CERT_TYPE,
    oid_registry::OID_X509_EXT_SUBJECT_KEY_IDENTIFIER,
    oid_registry::OID_X509_EXT_AUTHORITY_KEY_IDENTIFIER,
    oid_registry::OID_X509_EXT_SUBJECT_ALT_NAME,
    oid_registry::OID_X509_EXT_NAME_CONSTRAINTS,
    oid_registry::OID_X509_EXT_CRL_DISTRIBUTION_POINTS,
];

/// OpenSSL enforces these even if they are not marked as critical. Strobe does not evaluate them.
const ALWAYS_CRITICAL: [&str; 3] = [
    "1.3.6.1.5.5.7.1.7",  // IP address blocks (RFC 3779)
    "1.3.6.1.5.5.7.1.8",  // AS numbers (RFC 3779)
    "1.3.6.1.5.5.7.1.14", // proxy certificates (RFC 3820)
];
