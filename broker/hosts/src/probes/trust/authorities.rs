//! Finds a chain from a site's certificate to a trusted authority.

use super::algorithms::ALGORITHMS;
use super::lifetime::{CertificateLife, parse};
use super::path_rules;
use super::unusual::{self, OfferedChain};
use rustls::CertificateError;
use rustls_pki_types::{CertificateDer, TrustAnchor, UnixTime};
use std::sync::{Arc, LazyLock};
use strobe_broker_base::http::client::system_roots;
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};

#[derive(Debug)]
pub(crate) struct TrustedAuthorities {
    roots: Vec<CertificateDer<'static>>,
    /// For each root.
    anchors: Vec<TrustAnchor<'static>>,
}

impl TrustedAuthorities {
    pub(crate) fn new(roots: Vec<CertificateDer<'static>>) -> Arc<Self> {
        // As with rustls, one odd root does not make the others useless.
        let readable = roots.into_iter().filter_map(|root| {
            let anchor = webpki::anchor_from_trusted_cert(&root).ok()?.to_owned();
            Some((root, anchor))
        });
        let (roots, anchors) = readable.unzip();
        Arc::new(Self { roots, anchors })
    }

    pub(crate) fn of_system() -> Arc<Self> {
        static SYSTEM: LazyLock<Arc<TrustedAuthorities>> =
            LazyLock::new(|| TrustedAuthorities::new(system_roots().to_vec()));
        Arc::clone(&SYSTEM)
    }

    /// Returns the issuers' validity periods in a chain that is valid at `time`.
    pub(super) fn verify(
        &self,
        offered: &OfferedChain<'_>,
        time: UnixTime,
    ) -> Result<Vec<CertificateLife>, CertificateError> {
        self.verify_usual(offered, time).or_else(|refusal| {
            unusual::verify(offered, &self.roots, time)?.ok_or_else(|| match refusal {
                webpki::Error::CertExpired { time, not_after } => {
                    CertificateError::ExpiredContext { time, not_after }
                }
                webpki::Error::CertNotValidYet { .. } => CertificateError::NotValidYet,
                other => CertificateError::Other(rustls::OtherError(Arc::new(other))),
            })
        })
    }

    fn verify_usual(
        &self,
        offered: &OfferedChain<'_>,
        time: UnixTime,
    ) -> Result<Vec<CertificateLife>, webpki::Error> {
        let check_path = |path: &VerifiedPath<'_>| self.issuers_in(path, time).map(drop);
        let leaf = EndEntityCert::try_from(offered.leaf)?;
        let path = leaf.verify_for_usage(
            ALGORITHMS.all,
            &self.anchors,
            offered.intermediates,
            time,
            KeyUsage::server_auth(),
            None,
            Some(&check_path),
        )?;
        leaf.verify_is_valid_for_subject_name(offered.name)?;
        if !parse(offered.leaf).is_ok_and(|leaf| unusual::key_usage_allows_tls(&leaf)) {
            return Err(webpki::Error::ExtensionValueInvalid);
        }
        self.issuers_in(&path, time)
    }

    /// Also checks what webpki leaves out, but visitors' programs do not: key usages, and the dates and limits of the root.
    fn issuers_in(
        &self,
        path: &VerifiedPath<'_>,
        time: UnixTime,
    ) -> Result<Vec<CertificateLife>, webpki::Error> {
        let index = self.anchors.iter().position(|anchor| std::ptr::eq(anchor, path.anchor()));
        let root = self.roots[index.ok_or(webpki::Error::UnknownIssuer)?].as_ref().into();

        let mut encoded = vec![path.end_entity().der()];
        encoded.extend(path.intermediate_certificates().map(webpki::Cert::der).chain([root]));
        let mut certificates = Vec::new();
        for der in &encoded {
            certificates.push(parse(der).or(Err(webpki::Error::BadDer))?);
        }
        path_rules::check(&certificates)?;

        let mut lives = Vec::new();
        let mut depth = 0;
        for issuer in certificates.iter().skip(1) {
            // webpki has refused an intermediate without basic constraints already.
            if !unusual::may_issue(issuer, depth, true) {
                return Err(webpki::Error::EndEntityUsedAsCa);
            }
            depth += u32::from(issuer.subject() != issuer.issuer());
            lives.push(CertificateLife::of(issuer).check(time).map_err(|why| match why {
                CertificateError::ExpiredContext { time, not_after } => {
                    webpki::Error::CertExpired { time, not_after }
                }
                _ => webpki::Error::UnknownIssuer,
            })?);
        }
        Ok(lives)
    }
}
