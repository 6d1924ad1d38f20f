//! What the broker's requests to other services share: those of channels, scrapes, single sign-on and scaling.
//!
//! ureq speaks HTTP. The connection under it is made here, so that proxies and certificates work as they do in
//! Go, and so in Alertmanager.
//!
//! ```text
//! TCP ─► TLS to an https:// proxy ─► SOCKS5, or CONNECT for https:// ─► TLS to the server ─► HTTP/1.1
//! ```

mod chunk_filter;
mod connector;
pub mod credentials;
mod error;
mod head_filter;
mod no_proxy;
pub mod oauth2;
pub mod proxy;
pub mod race;
pub mod retry_after;
pub mod tls_config;
mod tracing;
mod tunnel;
mod unix_socket;

pub use error::RequestError;

pub use connector::{HttpRoute, TlsSettings};
pub use proxy::{ProxyRules, ProxyServer};
use std::error::Error;
pub use tracing::{ConnectionTrace, TlsFacts, TracedConnection};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rustls::crypto::CryptoProvider;
use rustls_pki_types::CertificateDer;
use serde_json::Value;
use std::sync::OnceLock;
use std::time::Duration;
use strobe_wire::secret_url::SecretUrl;
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::http::Uri;
use ureq::typestate::AgentScope;

/// Returns an HTTP client that trusts `roots`, uses neither a proxy nor redirects, and keeps its connections open.
#[must_use]
pub fn pooling_http_agent(
    options: ConfigBuilder<AgentScope>,
    roots: Vec<CertificateDer<'static>>,
) -> Agent {
    HttpRoute::new(None, Some(TlsSettings::trusting(roots))).into_pooling_agent(options)
}

/// Posts `body` as JSON, with the environment's proxy and the system's authorities. No error quotes the URL.
pub fn post_json(url: &str, body: &str, timeout: Duration) -> Result<(), String> {
    let uri: Uri = url.parse().map_err(|_| BAD_URL)?;
    let proxy = ProxyRules::from_environment().proxy_for(&uri).map_err(|why| why.to_string())?;
    let route = HttpRoute::new(proxy, Some(TlsSettings::trusting(system_roots().to_vec())));
    let agent = route.into_agent(Agent::config_builder().timeout_global(Some(timeout)));

    let mut request = agent.post(uri).content_type("application/json");
    if let Some(login) = SecretUrl::new(url).authorization() {
        request = request.header("Authorization", login);
    }
    match request.send(body) {
        Ok(answer) if answer.status().is_success() => Ok(()),
        Ok(answer) => Err(format!("the server returned status {}", answer.status().as_u16())),
        Err(ureq::Error::BadUri(_)) => Err(BAD_URL.to_owned()),
        Err(why) => Err(why.into_io().to_string()),
    }
}

/// Returns the authorities that the system trusts.
pub fn system_roots() -> &'static [CertificateDer<'static>] {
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
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Returns the TLS library's error, which arrives inside one of I/O.
fn tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    if let Some(tls) = error.downcast_ref() {
        return Some(tls);
    }
    if let Some(ureq::Error::Io(inner)) = error.downcast_ref() {
        return tls_error(inner);
    }
    match error.downcast_ref::<std::io::Error>() {
        Some(outer) => tls_error(outer.get_ref()?),
        None => tls_error(error.source()?),
    }
}

/// Returns whether the server's certificate was rejected.
pub(crate) fn is_untrusted(error: &(dyn Error + 'static)) -> bool {
    matches!(tls_error(error), Some(rustls::Error::InvalidCertificate(_)))
}

/// Returns what to add to the text of an error, if it is about TLS. `setting` names the trusted certificates.
pub fn certificate_advice(error: &(dyn Error + 'static), setting: &str) -> String {
    use rustls::{AlertDescription as Alert, CertificateError as Refusal, Error as Tls};

    match tls_error(error) {
Some(Tls::InvalidCertificate(Refusal::UnknownIssuer)) => format!("; set the CA in {setting}"),
Some(Tls::InvalidCertificate(Refusal::Other(other))) if other.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity) => {
format!("; if the server's certificate is self-signed, add it to {setting}")
}
Some(Tls::InvalidCertificate(Refusal::NotValidForNameContext { presented, .. })) if presented.is_empty() => {
"; the certificate must list the host in its subjectAltName".to_owned()
}
Some(
Tls::PeerIncompatible(_)
| Tls::AlertReceived(Alert::HandshakeFailure | Alert::InsufficientSecurity | Alert::ProtocolVersion)
| Tls::InvalidCertificate(Refusal::UnsupportedSignatureAlgorithmContext { .. } | Refusal::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }),
) => "; Strobe speaks TLS 1.2 and 1.3 with ECDHE and AES-GCM or ChaCha20, and takes RSA, Ed25519, P-256 and P-384 keys, but no \
RSA key exchange, CBC ciphers or P-521. The server may also want a client certificate".to_owned(),
_ => String::new(),
}
}

/// Parses a URL as people write it, with spaces, quotes and any alphabet in its query.
pub fn parse_url(url: &str) -> Result<Uri, RequestError> {
    let encode = |next: char| match next.is_ascii_graphic() && !"\"<>`".contains(next) {
        true => next.to_string(),
        false => encode_component(&next.to_string()),
    };
    let uri = url.chars().map(encode).collect::<String>().parse::<Uri>().ok();
    uri.filter(|uri| matches!(uri.scheme_str(), Some("http" | "https"))).ok_or(RequestError::BadUrl)
}

/// Writes an object as the body of a form, or as a query.
pub fn encode_form(fields: &Value) -> String {
    let pairs = fields.as_object().into_iter().flatten().map(|(name, value)| {
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        format!("{}={}", encode_component(name), encode_component(&value))
    });
    pairs.collect::<Vec<_>>().join("&")
}

/// Drops the fields that are null, false or empty. Services refuse some of them, such as an empty URL.
pub fn without_empty(mut object: Value) -> Value {
    let empty = [Value::Null, false.into(), "".into(), Value::Array(Vec::new())];
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| !empty.contains(value));
    }
    object
}

/// Escapes a text for any part of a URL or a form.
pub fn encode_component(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// The error for a URL that the client cannot use.
pub const BAD_URL: &str = "the URL is not a valid http:// or https:// address";
