//! The rules that OpenSSL applies to a whole chain, and webpki does not.
//!
//! Every chain passes [`check`], whichever verifier has built it. `tests/e2e/checks/generated-chains.test.mjs`
//! compares the outcome with `openssl verify`.

use super::extensions;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, GeneralSubtree, NameConstraints, ParsedExtension};

/// Checks a chain whose signatures are verified. `path` begins with the site's certificate.
pub(super) fn check(path: &[X509Certificate<'_>]) -> Result<(), webpki::Error> {
    for certificate in path {
        extensions::check(certificate)?;
    }
    let Some(root) = path.last() else { return Err(webpki::Error::UnknownIssuer) };

    for (depth, (certificate, issuer)) in path.iter().zip(path.iter().skip(1)).enumerate() {
        // OpenSSL chooses an issuer before it checks the signature, and tries no second one. It prefers the
        // certificate itself, and then a trusted one.
        let is_issuer_root = depth + 2 == path.len();
        let has_rival = names_as_issuer(certificate, certificate)
            || (!is_issuer_root && names_as_issuer(certificate, root));
        if has_rival || !names_as_issuer(certificate, issuer) {
            return Err(webpki::Error::UnknownIssuer);
        }

        if let Ok(Some(constraints)) = issuer.name_constraints() {
            check_subjects(&path[..=depth], constraints.value)?;
        }
    }
    Ok(())
}

/// Returns whether the issuer name and the authority key identifier of `certificate` fit `candidate`.
pub(super) fn names_as_issuer(
    certificate: &X509Certificate<'_>,
    candidate: &X509Certificate<'_>,
) -> bool {
    if certificate.issuer().as_raw() != candidate.subject().as_raw() {
        return false;
    }
    let authority =
        certificate.extensions().iter().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(authority) => Some(authority),
            _ => None,
        });
    let Some(authority) = authority else { return true };

    // A field counts only if both sides have it (`X509_check_akid`).
    let is_same_key = match (&authority.key_identifier, subject_key_identifier(candidate)) {
        (Some(wanted), Some(actual)) => wanted.0 == actual,
        _ => true,
    };
    let is_same_serial =
        authority.authority_cert_serial.is_none_or(|serial| serial == candidate.raw_serial());
    let issuer_name =
        authority.authority_cert_issuer.iter().flatten().find_map(|name| match name {
            GeneralName::DirectoryName(name) => Some(name.as_raw()),
            _ => None,
        });
    is_same_key
        && is_same_serial
        && issuer_name.is_none_or(|name| name == candidate.issuer().as_raw())
}

fn subject_key_identifier<'a>(certificate: &'a X509Certificate<'_>) -> Option<&'a [u8]> {
    certificate.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(identifier) => Some(identifier.0),
        _ => None,
    })
}

/// Applies name constraints to the subjects below an issuer, leaf first. webpki checks only alternative names.
fn check_subjects(
    below: &[X509Certificate<'_>],
    constraints: &NameConstraints<'_>,
) -> Result<(), webpki::Error> {
    let permitted = constraints.permitted_subtrees.as_deref().unwrap_or_default();
    let excluded = constraints.excluded_subtrees.as_deref().unwrap_or_default();

    // As in webpki, a constrained email address is refused without being compared.
    let constrains_email = permitted
        .iter()
        .chain(excluded)
        .any(|subtree| matches!(subtree.base, GeneralName::RFC822Name(_)));
    let has_email = below.iter().any(|member| member.subject().iter_email().next().is_some());
    if constrains_email && has_email {
        return Err(webpki::Error::NameConstraintViolation);
    }

    // The common names count only in a leaf without DNS names.
    let Some(leaf) = below.first().filter(|leaf| !has_dns_name(leaf)) else { return Ok(()) };
    let permitted_domains = domains(permitted);
    let excluded_domains = domains(excluded);
    for common_name in leaf.subject().iter_common_name() {
        let name = common_name.as_str().or(Err(webpki::Error::NameConstraintViolation))?;
        let is_host_name = name.contains('.') && !name.contains(' ');
        let is_permitted = permitted_domains.is_empty()
            || permitted_domains.iter().any(|domain| is_within(name, domain));
        let is_excluded = excluded_domains.iter().any(|domain| is_within(name, domain));
        if is_host_name && (is_excluded || !is_permitted) {
            return Err(webpki::Error::NameConstraintViolation);
        }
    }
    Ok(())
}

fn has_dns_name(certificate: &X509Certificate<'_>) -> bool {
    let Ok(Some(names)) = certificate.subject_alternative_name() else { return false };
    names.value.general_names.iter().any(|name| matches!(name, GeneralName::DNSName(_)))
}

fn domains<'a>(subtrees: &[GeneralSubtree<'a>]) -> Vec<&'a str> {
    subtrees
        .iter()
        .filter_map(|subtree| match subtree.base {
            GeneralName::DNSName(domain) => Some(domain),
            _ => None,
        })
        .collect()
}

/// An empty domain contains every name, and one with a leading dot only its subdomains.
fn is_within(name: &str, domain: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let Some(prefix) = name.strip_suffix(domain.to_ascii_lowercase().as_str()) else {
        return false;
    };
    domain.is_empty() || domain.starts_with('.') || prefix.is_empty() || prefix.ends_with('.')
}
