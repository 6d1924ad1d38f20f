//! The server side of syslog over TLS (RFC 5425).

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct SyslogTlsFiles {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    /// If it is set, senders need a certificate from it.
    pub(crate) client_ca: Option<PathBuf>,
}

/// Reads the certificates and the key.
pub(super) fn server_config(files: &SyslogTlsFiles) -> io::Result<Arc<ServerConfig>> {
    #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = match &files.client_ca {
        None => WebPkiClientVerifier::no_client_auth(),
        Some(path) => {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(read_certificates(path)?);
            let builder =
                WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
            builder.build().map_err(|why| file_error(path, why))?
        }
    };

    // The parser's own error may quote a line of the key.
    let key = PrivateKeyDer::from_pem_slice(&read(&files.key)?).map_err(|_| {
        file_error(&files.key, "no private key found; expected PEM without a passphrase")
    })?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(read_certificates(&files.certificate)?, key)
        .map_err(|why| {
            file_error(&files.certificate, format!("cannot be used with this key: {why}"))
        })?;

    // Senders never read. One that closes with a ticket unread resets the connection, and loses its last messages.
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

fn read_certificates(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let certificates = CertificateDer::pem_slice_iter(&read(path)?).collect::<Result<Vec<_>, _>>();
    let found = certificates.ok().filter(|certificates| !certificates.is_empty());
    found.ok_or_else(|| file_error(path, "no certificate found; expected PEM"))
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    fs::read(path).map_err(|why| file_error(path, why))
}

fn file_error(path: &Path, why: impl Display) -> io::Error {
    io::Error::other(format!("{}: {why}", path.display()))
}
