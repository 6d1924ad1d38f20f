//! Files of keys and certificates: PEM, readable by their owner only, replaced atomically.

use super::error::PkiError;
use crate::at_rest;
use crate::replace::replace_file;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls_pki_types::CertificateSigningRequestDer;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::fs;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// Atomically and durably replaces `dir/file` with `bytes`, readable only by its owner. In a state directory
/// that has keys, the file is encrypted.
///
/// # Errors
/// What could not be done, and to which file.
pub fn write_private(dir: &Path, file: &str, bytes: &[u8]) -> Result<(), PkiError> {
    let error = |what, path: &Path| {
        let path = path.to_owned();
        move |source| PkiError::File { what, path, source }
    };

    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .map_err(error("create directory", dir))?;

    let path = dir.join(file);
    let new = dir.join(format!("{file}.new"));
    let bytes = at_rest::encrypt(&path, bytes).map_err(error("encrypt", &path))?;

    replace_file(&path, &new, 0o600, |mut out| out.write_all(&bytes))
        .map(drop)
        .map_err(error("write", &new))
}

/// The contents of a PEM file, with its path for error messages.
pub(super) struct PemFile {
    path: PathBuf,
    text: Vec<u8>,
}

impl PemFile {
    pub(super) fn key(&self) -> Result<Vec<u8>, PkiError> {
        let key =
            PrivateKeyDer::from_pem_slice(&self.text).map_err(|_| self.lacks("private key"))?;
        Ok(key.secret_der().to_vec())
    }

    /// Returns the file's own certificate for index 0, and its CA's for index 1.
    pub(super) fn certificate(&self, index: usize) -> Result<Vec<u8>, PkiError> {
        CertificateDer::pem_slice_iter(&self.text)
            .nth(index)
            .and_then(Result::ok)
            .map(|der| der.to_vec())
            .ok_or_else(|| self.lacks(["certificate", "CA certificate"][index]))
    }

    pub(super) fn request(&self) -> Option<Vec<u8>> {
        Some(CertificateSigningRequestDer::from_pem_slice(&self.text).ok()?.to_vec())
    }

    fn lacks(&self, wanted: &'static str) -> PkiError {
        PkiError::Content { path: self.path.clone(), wanted }
    }
}

pub(super) fn read_pem(dir: &Path, file: &str) -> Result<Option<PemFile>, PkiError> {
    let path = dir.join(file);
    match at_rest::read(&path) {
        Ok(text) => Ok(Some(PemFile { path, text })),
        Err(source) if source.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(PkiError::File { what: "read", path, source }),
    }
}

/// Encodes a key or a certificate as PEM, under a label such as `CERTIFICATE`.
#[must_use]
pub fn pem(label: &str, der: &[u8]) -> String {
    let body = STANDARD.encode(der);
    let mut out = format!("-----BEGIN {label}-----\n");

    // PEM lines are 64 characters long (RFC 7468).
    let mut rest = body.as_str();
    while !rest.is_empty() {
        let (line, after) = rest.split_at_checked(64).unwrap_or((rest, ""));
        out.push_str(line);
        out.push('\n');
        rest = after;
    }
    out + &format!("-----END {label}-----\n")
}
