//! Reads a `tls_config`: whom to trust, and the client's own certificate.

use super::credentials::SecretFiles;
use super::{TlsSettings, certificate_advice, crypto_provider, system_roots};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt::Display;
use strobe_config::keys::ChannelSettings;
use strobe_wire::server_trust::ServerTrust;

/// A client's certificates, of which there is at least one, and the key that fits the first.
pub struct ClientIdentity {
    pub chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
    pub key_pem: String,
}

/// Turns a `tls_config` into the settings of an HTTP client.
pub fn for_http(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
) -> Result<TlsSettings, String> {
    let verifier = verifier(files, config)?;
    let mut settings = match identity(files, config)? {
        Some(ClientIdentity { chain, key, .. }) => {
            TlsSettings::with_identity(verifier, chain, key).map_err(unusable)?
        }
        None => TlsSettings::new(verifier),
    };
    settings.server_name = config.json("server_name").as_str().map(str::to_owned);
    Ok(settings)
}

/// Adds what to do to the errors that a company's own certificates cause.
pub fn with_advice(error: &(dyn std::error::Error + 'static)) -> String {
    format!("{error}{}", certificate_advice(error, "`tls_config.ca_file`"))
}

/// Returns which servers a `tls_config` trusts.
pub fn verifier(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
) -> Result<ServerTrust, String> {
    Ok(if config.is_on("insecure_skip_verify") {
        ServerTrust::accepting_all()
    } else if config.has("ca") {
        // As in Alertmanager, a given authority replaces the system's.
        ServerTrust::trusting(certificates(files, config, "ca")?)
    } else {
        ServerTrust::trusting(system_roots().to_vec())
    })
}

/// Returns the client certificate of a `tls_config` and its key, if it has one.
pub fn identity(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
) -> Result<Option<ClientIdentity>, String> {
    if !config.has("cert") {
        return Ok(None);
    }
    let chain = certificates(files, config, "cert")?;
    let key_pem = files.secret(config, "key")?;
    let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes())
        .map_err(|_| unusable("`key` contains no PEM key"))?;

    // The two do not belong together while they are being renewed.
    CertifiedKey::from_der(chain.clone(), key.clone_key(), &crypto_provider()).map_err(unusable)?;
    Ok(Some(ClientIdentity { chain, key, key_pem }))
}

/// Reads the PEM certificates that a `tls_config` has under `key`.
pub fn certificates(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
    key: &str,
) -> Result<Vec<CertificateDer<'static>>, String> {
    let pem = files.secret(config, key)?;
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
    found
        .filter(|found| !found.is_empty())
        .ok_or_else(|| unusable(format!("`{key}` contains no PEM certificate")))
}

/// Returns the error for a `tls_config` that cannot be used.
pub fn unusable(reason: impl Display) -> String {
    let text = format!("cannot use `tls_config`: {reason}");
    if text.contains("UnsupportedCertVersion") {
        text + "; the certificate must be X.509 version 3"
    } else {
        text
    }
}
