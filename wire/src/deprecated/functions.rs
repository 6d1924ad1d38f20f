//! Released functions, each in terms of the one that is to be used instead.

use crate::enrol::{EnrolError, EnrolmentClient};
use crate::fleet_config::{FleetConfig, SectionScope};
use crate::link::{ConnId, LinkEvent, QuicLink};
use crate::pki::{CertificateAuthority, CertificateRequest, PkiError, TlsIdentity};
use crate::settings::{SettingKey, Settings, SettingsError, SettingsFile};
use std::time::Instant;

/// The same as `CertificateRequest::generate`, with a tuple for the struct.
#[deprecated = "use `CertificateRequest::generate`"]
pub fn request() -> Result<(Vec<u8>, Vec<u8>), PkiError> {
    CertificateRequest::generate().map(|request| (request.key_der, request.csr_der))
}

impl CertificateAuthority {
    /// Returns copies of the private key and the certificate.
    #[deprecated = "use `key_der` and `certificate_der`"]
    #[must_use]
    pub fn to_parts(&self) -> (Vec<u8>, Vec<u8>) {
        (self.key_der().to_vec(), self.certificate_der().to_vec())
    }
}

impl EnrolmentClient {
    /// The former name of `on_event`.
    #[deprecated = "use `on_event`"]
    pub fn told(
        &mut self,
        now: Instant,
        event: &LinkEvent,
        link: &mut QuicLink,
    ) -> Result<Option<TlsIdentity>, EnrolError> {
        self.on_event(now, event, link)
    }
}

impl FleetConfig {
    /// The same as `durability_rules`, with a tuple for the struct.
    #[deprecated = "use `durability_rules`"]
    #[must_use]
    pub fn promises(&self) -> Vec<(SectionScope, String)> {
        self.durability_rules().into_iter().map(|rule| (rule.scope, rule.durability)).collect()
    }
}

impl QuicLink {
    /// The former name of `knows_fleet_config`.
    #[deprecated = "use `knows_fleet_config`"]
    pub fn is_newest(&mut self, conn: ConnId) -> bool {
        self.knows_fleet_config(conn)
    }
}

impl Settings {
    /// The same as `from_sources`, with a tuple for the struct.
    #[deprecated = "use `from_sources`"]
    pub fn load(
        keys: &[SettingKey],
        file: Option<(&str, &str)>,
        env: &dyn Fn(&str) -> Option<String>,
        args: &[String],
    ) -> Result<Self, SettingsError> {
        Self::from_sources(keys, file.map(|(path, text)| SettingsFile { path, text }), env, args)
    }

    /// The same as `overlay_fleet`, with a tuple for the struct.
    #[deprecated = "use `overlay_fleet`"]
    #[must_use]
    pub fn with_fleet(
        &self,
        version: u64,
        values: &[(String, String)],
        locked: &[String],
    ) -> (Self, Vec<String>) {
        let overlay = self.overlay_fleet(version, values, locked);
        (overlay.settings, overlay.ignored)
    }
}
