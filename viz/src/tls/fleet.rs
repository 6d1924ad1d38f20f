//! The certificate that the fleet's authority signs for this dashboard: requested, saved and renewed.
//!
//! It is saved so that an exception made in a browser outlasts a restart, and so that a separate viz can start
//! without its broker. The file can be deleted at any time.

use rustls::client::verify_server_name;
use rustls::pki_types::ServerName;
use rustls::server::ParsedCertificate;
use std::io::Write;
use std::path::PathBuf;
use strobe_broker::dashboard::CertificateOrder;
use strobe_wire::at_rest;
use strobe_wire::pki::{self, CertificateRequest};
use strobe_wire::replace::replace_file;

use super::names::certificate_names;
use super::setup::{PemText, TlsMaterial, TlsSetup};
use crate::backend::BrokerBackend;
use crate::config::VizConfig;

pub(super) struct FleetCertificate {
    dir: PathBuf,
    names: Vec<String>,
    /// The key, its certificate and the authority's.
    pem: Option<PemText>,
}

impl FleetCertificate {
    /// Reads the saved certificate. One that is missing or damaged is simply requested anew.
    pub(super) fn load(config: &VizConfig) -> Self {
        let text = at_rest::read_text(&config.dir.join(IDENTITY_FILE)).ok();
        let this = Self {
            dir: config.dir.clone(),
            names: certificate_names(config),
            pem: text.map(pem_text).filter(is_usable),
        };
        this.publish_authority();
        this
    }

    pub(super) fn pem(&self) -> Option<&PemText> {
        self.pem.as_ref()
    }

    /// Gets a new certificate unless the present one is of `authority`, has all names, and will last.
    pub(super) fn renew_if_due(
        &mut self,
        backend: &BrokerBackend,
        authority: Option<&[u8]>,
        now_s: u64,
    ) -> Result<(), String> {
        if self.is_current(authority, now_s) {
            return Ok(());
        }

        // The key is new each time: the serial number is made from it, and browsers refuse a repeated one.
        let authority = backend.authority()?;
        let CertificateRequest { key_der, csr_der } =
            CertificateRequest::generate().map_err(|why| why.to_string())?;
        let certificate = backend.sign(&CertificateOrder { csr_der, names: self.names.clone() })?;
        if self.pem.is_some() && !will_last(&certificate, now_s) {
            return Err(
                "a new certificate would expire just as soon: compare this machine's clock with the broker's".to_owned()
            );
        }

        let text = pki::pem("PRIVATE KEY", &key_der)
            + &pki::pem("CERTIFICATE", &certificate)
            + &pki::pem("CERTIFICATE", &authority);

        // A full disk is just when people need the dashboard.
        if let Err(why) = pki::write_private(&self.dir, IDENTITY_FILE, text.as_bytes()) {
            log::warn!("the dashboard's new certificate is in use, but cannot be saved: {why}");
        }
        self.pem = Some(pem_text(text));
        self.publish_authority();
        Ok(())
    }

    fn is_current(&self, authority: Option<&[u8]>, now_s: u64) -> bool {
        let Some(Ok(chain)) = self.pem.as_ref().map(PemText::certificates) else { return false };
        let [own, issuer] = &chain[..] else { return false };
        let Ok(parsed) = ParsedCertificate::try_from(own) else { return false };

        let is_named = |name: &String| {
            ServerName::try_from(name.as_str())
                .is_ok_and(|name| verify_server_name(&parsed, &name).is_ok())
        };
        authority.is_none_or(|authority| authority == &issuer[..])
            && will_last(own, now_s)
            && self.names.iter().all(is_named)
    }

    /// Writes the authority's certificate where people can copy it from, without trusting the network.
    fn publish_authority(&self) {
        let chain = self.pem.as_ref().and_then(|pem| pem.certificates().ok()).unwrap_or_default();
        let Some(authority) = chain.last() else { return };

        // Other programs read this file, so it is never encrypted, and never seen half written.
        let path = self.dir.join(AUTHORITY_FILE);
        let draft = path.with_extension("crt.new");
        let text = pki::pem("CERTIFICATE", authority);
        if let Err(why) =
            replace_file(&path, &draft, 0o666, |mut file| file.write_all(text.as_bytes()))
        {
            log::warn!("cannot write {}: {why}", path.display());
        }
    }
}

fn is_usable(pem: &PemText) -> bool {
    let (chain, key) = (pem.clone(), pem.clone());
    TlsSetup::new(&TlsMaterial {
        chain,
        key,
        is_of_fleet: true,
        client_roots: None,
        needs_stamp: false,
    })
    .is_ok()
}

fn will_last(certificate_der: &[u8], now_s: u64) -> bool {
    pki::expires_s(certificate_der).is_ok_and(|end_s| now_s + RENEW_BEFORE_S < end_s)
}

fn pem_text(text: String) -> PemText {
    PemText { place: IDENTITY_FILE.to_owned(), text }
}

const IDENTITY_FILE: &str = "dashboard.pem";
const AUTHORITY_FILE: &str = "authority.crt";
const RENEW_BEFORE_S: u64 = 30 * 86_400;
