//! A `tls_config`, in the forms that the HTTP and the mail library want.

use crate::http_client::{crypto_provider, system_roots};
use crate::notify::attempt::{SendAttempt, deferred};
use lettre::transport::smtp::client::{self as mail, CertificateStore, TlsParameters};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt::Display;
use std::sync::Arc;
use strobe_rules::channels::ChannelSettings;
use strobe_rules::notification::DeliveryOutcome;
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

/// A client's certificates, of which there is at least one, and the key that fits the first.
struct ClientIdentity {
    chain: Vec<CertificateDer<'static>>,
    key_pem: String,
}

pub(super) fn for_http(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
) -> Result<TlsConfig, DeliveryOutcome> {
    let convert = |all: &[CertificateDer<'_>]| -> Vec<_> {
        all.iter().map(|der| Certificate::from_der(der).to_owned()).collect()
    };
    let roots = match config.has("ca") {
        true => convert(&certificates(attempt, config, "ca")?),
        false => convert(system_roots()),
    };
    let mut builder = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(crypto_provider()))
        .root_certs(RootCerts::new_with_certs(&roots))
        .disable_verification(config.is_on("insecure_skip_verify"));

    if let Some(identity) = identity(attempt, config)? {
        let key = PrivateKey::from_pem(identity.key_pem.as_bytes()).map_err(unusable)?;
        builder =
            builder.client_cert(Some(ClientCert::new_with_certs(&convert(&identity.chain), key)));
    }
    Ok(builder.build())
}

pub(super) fn for_mail(
    attempt: &SendAttempt<'_>,
    host: &str,
) -> Result<TlsParameters, DeliveryOutcome> {
    let config = attempt.settings.section("tls_config");
    let name = config.json("server_name").as_str().unwrap_or(host);
    let skips_checks = config.is_on("insecure_skip_verify");
    let mut builder = TlsParameters::builder(name.to_owned())
        .dangerous_accept_invalid_certs(skips_checks)
        .dangerous_accept_invalid_hostnames(skips_checks);

    // As in Alertmanager, a given authority replaces the system's.
    if config.has("ca") {
        builder = builder.certificate_store(CertificateStore::None);
        for der in certificates(attempt, config, "ca")? {
            builder = builder
                .add_root_certificate(mail::Certificate::from_der(der.to_vec()).map_err(unusable)?);
        }
    }
    if let Some(ClientIdentity { chain, key_pem }) = identity(attempt, config)? {
        // Despite its name, `from_pem` of lettre 0.11.23 hands the certificate to rustls as DER.
        builder = builder.identify_with(
            mail::Identity::from_pem(&chain[0], key_pem.as_bytes()).map_err(unusable)?,
        );
    }
    builder.build_rustls().map_err(unusable)
}

/// Adds what to do to the two errors that a company's own certificates cause.
pub(super) fn with_advice(error: String) -> String {
    if error.contains("UnknownIssuer") {
        error + "; name the authority in `tls_config.ca_file`"
    } else if error.contains("CaUsedAsEndEntity") {
        error + "; the server needs a certificate with CA:FALSE"
    } else {
        error
    }
}

fn identity(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
) -> Result<Option<ClientIdentity>, DeliveryOutcome> {
    if !config.has("cert") {
        return Ok(None);
    }
    let chain = certificates(attempt, config, "cert")?;
    let key_pem = attempt.secret_in(config, "key")?;
    let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes())
        .map_err(|_| unusable("`key` holds no PEM key"))?;

    // ureq panics if the two do not belong together, as happens while they are being renewed.
    CertifiedKey::from_der(chain.clone(), key, &crypto_provider()).map_err(unusable)?;
    Ok(Some(ClientIdentity { chain, key_pem }))
}

fn certificates(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
    key: &str,
) -> Result<Vec<CertificateDer<'static>>, DeliveryOutcome> {
    let pem = attempt.secret_in(config, key)?;
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
    found
        .filter(|found| !found.is_empty())
        .ok_or_else(|| unusable(format!("`{key}` holds no PEM certificate")))
}

fn unusable(reason: impl Display) -> DeliveryOutcome {
    deferred(format!("cannot use `tls_config`: {reason}"))
}
