//! What the broker's requests to other services share: those of channels, and those of single sign-on.

use rustls::crypto::CryptoProvider;
use rustls_pki_types::CertificateDer;
use std::sync::OnceLock;

/// Returns the authorities that the system trusts.
pub(crate) fn system_roots() -> &'static [CertificateDer<'static>] {
    static ROOTS: OnceLock<Vec<CertificateDer<'static>>> = OnceLock::new();
    if let Some(roots) = ROOTS.get() {
        return roots;
    }

    // Finding none is not remembered: the broker may just have been out of descriptors.
    let roots = rustls_native_certs::load_native_certs().certs;
    if roots.is_empty() { &[] } else { ROOTS.get_or_init(|| roots) }
}

/// Returns the cryptography for TLS.
#[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
pub(crate) fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Escapes a text for any part of a URL or a form.
pub(crate) fn encode_component(text: &str) -> String {
    let encode = |byte: u8| match byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    text.bytes().map(encode).collect()
}
