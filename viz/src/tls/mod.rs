//! The listener's certificate: one's own from files, or one of the fleet's authority.
//!
//! A thread calls [`CertificateKeeper::refresh`] every few seconds. Each new connection takes what is in the
//! [`SharedTls`] at that moment, and open ones are not disturbed. A failure leaves the last good certificate in use.

mod fleet;
mod names;
mod setup;

pub(crate) use names::machine_name;
pub(crate) use setup::TlsSetup;

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use strobe_wire::{pki, text_file, utc};

use crate::access::config::{AccessConfig, ClientAuthority};
use crate::backend::BrokerBackend;
use crate::config::{TlsFiles, VizConfig};
use fleet::FleetCertificate;
use setup::{PemText, TlsMaterial};

/// What new connections use. It is empty until a separate viz has got its first certificate from the broker.
#[derive(Clone, Default)]
pub(crate) struct SharedTls(Arc<Mutex<Option<Arc<TlsSetup>>>>);

/// Keeps a [`SharedTls`] up to date, and warns when its certificate is about to end.
pub(crate) struct CertificateKeeper {
    pub(crate) shared: SharedTls,
    source: CertificateSource,
    client_authority: Option<ClientAuthority>,
    backend: BrokerBackend,
    /// The certificate (DER) of the fleet's authority, once a broker has told it.
    authority: Option<Vec<u8>>,
    /// What the current setup was made of.
    material: Option<TlsMaterial>,
    last_failure: Option<String>,
    warn_at_s: u64,
}

enum CertificateSource {
    Files(TlsFiles),
    Fleet(FleetCertificate),
}

/// Loads the files of certificates as a starting server does.
///
/// # Errors
/// Why it would not start.
pub fn check_tls_files(config: &VizConfig, access: &AccessConfig) -> Result<(), String> {
    let client_roots = match &access.client_authority {
        Some(ClientAuthority::File(path)) => Some(read(path)?),
        _ => None,
    };
    client_roots.as_ref().map(PemText::certificates).transpose()?;
    let Some(files) = &config.tls else { return Ok(()) };
    let (chain, key) = (read(&files.certificate)?, read(&files.key)?);
    TlsSetup::new(&TlsMaterial { chain, key, is_of_fleet: false, client_roots, needs_stamp: false })
        .map(drop)
}

impl SharedTls {
    pub(crate) fn current(&self) -> Option<Arc<TlsSetup>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl CertificateKeeper {
    /// Loads or requests the first certificate. Returns `None` for a listener of plain HTTP.
    pub(crate) fn start(
        config: &VizConfig,
        access: &AccessConfig,
        backend: &BrokerBackend,
        now_s: u64,
    ) -> Result<Option<Self>, String> {
        let source = match &config.tls {
            Some(files) => CertificateSource::Files(files.clone()),
            None if access.uses_fleet_certificate => {
                CertificateSource::Fleet(FleetCertificate::load(config))
            }
            None => return Ok(None),
        };
        let mut keeper = Self {
            shared: SharedTls::default(),
            source,
            client_authority: access.client_authority.clone(),
            backend: backend.clone(),
            authority: None,
            material: None,
            last_failure: None,
            warn_at_s: 0,
        };

        // A wrong file ends the start. A broker in another process may just not be up yet.
        keeper.client_roots()?.map(|roots| roots.certificates()).transpose()?;
        if config.tls.is_some() || matches!(backend, BrokerBackend::Local(_)) {
            keeper.reload(now_s)?;
        }
        keeper.refresh(now_s);
        Ok(Some(keeper))
    }

    /// Takes up changed files, or renews the fleet's certificate if that is due. May block on the broker.
    pub(crate) fn refresh(&mut self, now_s: u64) {
        // The same failure comes back every time, and is logged only once.
        let failure = self.reload(now_s).err();
        if let Some(why) = failure.as_ref().filter(|_| failure != self.last_failure) {
            match self.material {
                Some(_) => log::warn!("the dashboard is keeping its current certificate: {why}"),
                None => log::warn!("the dashboard has no certificate yet: {why}"),
            }
        }
        self.last_failure = failure;
        self.warn_of_expiry(now_s);
    }

    fn reload(&mut self, now_s: u64) -> Result<(), String> {
        // The authority changes when the broker joins a cluster. While the broker is away, the last one holds.
        let is_of_fleet = matches!(self.source, CertificateSource::Fleet(_));
        let needs_stamp = self.client_authority == Some(ClientAuthority::Fleet);
        if (is_of_fleet || needs_stamp)
            && let Ok(authority) = self.backend.authority()
        {
            self.authority = Some(authority);
        }

        let client_roots = self.client_roots()?;
        let (chain, key, renewal) = match &mut self.source {
            CertificateSource::Files(files) => {
                (read(&files.certificate)?, read(&files.key)?, Ok(()))
            }
            CertificateSource::Fleet(fleet) => {
                // A saved certificate that cannot be renewed now is better than none.
                let renewal = fleet.renew_if_due(&self.backend, self.authority.as_deref(), now_s);
                let Some(pem) = fleet.pem() else { return renewal };
                (pem.clone(), pem.clone(), renewal)
            }
        };

        // Contents are compared, not times: a renewal may only swap a symbolic link.
        let material = TlsMaterial { chain, key, is_of_fleet, client_roots, needs_stamp };
        if self.material.as_ref() != Some(&material) {
            let setup = Arc::new(TlsSetup::new(&material)?);
            *self.shared.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(setup);
            self.material = Some(material);
            self.warn_at_s = 0;
        }
        renewal
    }

    fn client_roots(&self) -> Result<Option<PemText>, String> {
        match &self.client_authority {
            None => Ok(None),
            Some(ClientAuthority::File(path)) => read(path).map(Some),
            Some(ClientAuthority::Fleet) => Ok(self.authority.as_ref().map(|der| PemText {
                place: "the fleet's CA".to_owned(),
                text: pki::pem("CERTIFICATE", der),
            })),
        }
    }

    fn warn_of_expiry(&mut self, now_s: u64) {
        let Some(setup) = self.shared.current() else { return };
        if !setup.ends_soon(now_s) || now_s < self.warn_at_s {
            return;
        }
        self.warn_at_s = now_s + WARN_EVERY_S;

        let verb = if setup.expires_s < now_s { "expired" } else { "expires" };
        let end = utc::rfc3339(i64::try_from(setup.expires_s * 1000).unwrap_or(0));
        let advice = match &self.source {
            CertificateSource::Files(files) => {
                format!("replace {} and its key; no restart is needed", files.certificate.display())
            }
            CertificateSource::Fleet(_) => {
                "it will be renewed as soon as a broker issues a new one".to_owned()
            }
        };
        log::warn!("the dashboard's certificate {verb} at {end}: {advice}");
    }
}

fn read(path: &Path) -> Result<PemText, String> {
    let place = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|why| format!("{place}: {why}"))?;

    // Tools write names in any encoding between the sections of a PEM file, which does those no harm.
    let text =
        text_file::decode(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned());
    Ok(PemText { place, text })
}

const WARN_EVERY_S: u64 = 6 * 3600;
