//! Posts to a webhook over HTTP or HTTPS, blocking the calling thread for a bounded time.

use crate::webhook::{EXPECTED_FORM, WebhookUrl};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_wire::lookup::addresses;
use strobe_wire::secret_url::SecretUrl;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};
use ureq::{Agent, Error};

/// Resolves this `HOST:PORT` with [`addresses`], which tries `::1` last and names the host in its errors.
#[derive(Debug)]
struct HostResolver(String);

/// Posts `body`, of content type `kind`, to an `http://` or `https://` URL.
///
/// An HTTPS server needs a certificate from one of the system's authorities; `SSL_CERT_FILE` names others.
/// No proxy is used, and no redirect is followed.
///
/// # Errors
/// The URL is invalid, the request failed, or the status is not 200 to 299.
pub fn post(
    url: &str,
    kind: &str,
    body: &str,
    patience: Duration,
    clock: fn() -> Instant,
) -> Result<(), String> {
    post_to(url, kind, body, patience, clock, system_roots)
}

fn post_to(
    url: &str,
    kind: &str,
    body: &str,
    patience: Duration,
    clock: fn() -> Instant,
    roots: impl FnOnce() -> Result<Vec<CertificateDer<'static>>, String>,
) -> Result<(), String> {
    let login = SecretUrl::new(url).authorization();
    let url = WebhookUrl::of(url)?;
    let until = clock() + patience;
    let roots = if url.tls { roots()? } else { Vec::new() };

    let config = Agent::config_builder()
        .proxy(None)
        .max_redirects(0)
        .http_status_as_error(false)
        .user_agent("strobe")
        .accept("")
        .tls_config(tls_config(&roots))
        .timeout_global(Some(until.saturating_duration_since(clock())));
    let resolver = HostResolver(url.host_and_port());
    let agent = Agent::with_parts(config.build(), DefaultConnector::new(), resolver);

    let mut request = agent
        .post(url.without_login())
        .content_type(kind)
        .header("Host", url.host)
        .header("Connection", "close");
    if let Some(login) = login {
        request = request.header("Authorization", login);
    }
    match request.send(body).map_err(describe)?.status().as_u16() {
        200..=299 => Ok(()),
        status => Err(format!("the answer is {status}")),
    }
}

/// Describes a failed request without quoting its URL.
fn describe(error: Error) -> String {
    match error {
        Error::Timeout(_) => "no answer in time".to_owned(),
        Error::Protocol(_) => "the server does not speak HTTP".to_owned(),
        Error::BadUri(_) => EXPECTED_FORM.to_owned(),
        other => other.into_io().to_string(),
    }
}

impl WebhookUrl<'_> {
    /// Returns `HOST:PORT`, with the scheme's default port if the URL has none.
    fn host_and_port(&self) -> String {
        let port = if self.tls { 443 } else { 80 };
        match self.host.rsplit_once(':') {
            // An IPv6 address without a port has colons too.
            Some((_, after)) if !after.ends_with(']') => self.host.to_owned(),
            _ => format!("{}:{port}", self.host),
        }
    }

    fn without_login(&self) -> String {
        // ureq refuses these characters in a URL.
        const ESCAPED: &AsciiSet = &CONTROLS.add(b'"').add(b'<').add(b'>').add(b'`');
        let scheme = if self.tls { "https" } else { "http" };
        format!("{scheme}://{}{}", self.host, utf8_percent_encode(self.path, ESCAPED))
    }
}

impl Resolver for HostResolver {
    fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        let mut resolved = self.empty();
        for address in addresses(&self.0)?.into_iter().take(ADDRESSES_MAX) {
            resolved.push(address);
        }
        Ok(resolved)
    }
}

fn tls_config(roots: &[CertificateDer<'_>]) -> TlsConfig {
    #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let roots = roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
    TlsConfig::builder()
        .unversioned_rustls_crypto_provider(provider)
        .root_certs(RootCerts::Specific(Arc::new(roots)))
        .build()
}

/// Loads the certificate authorities that this machine trusts.
fn system_roots() -> Result<Vec<CertificateDer<'static>>, String> {
    let mut roots = RootCertStore::empty();
    let found = rustls_native_certs::load_native_certs();
    roots.add_parsable_certificates(found.certs.iter().cloned());

    // Unreadable certificates matter only if no usable one is left.
    if roots.is_empty() {
        let why = found.errors.first().map(|why| format!(": {why}")).unwrap_or_default();
        return Err(format!(
            "no certificate authority is known on this machine (SSL_CERT_FILE){why}"
        ));
    }
    Ok(found.certs)
}

/// The capacity of ureq's list of addresses.
const ADDRESSES_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::{ServerConfig, ServerConnection, StreamOwned};
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::thread::JoinHandle;

    #[expect(clippy::disallowed_methods, reason = "a test of what runs in real time")]
    fn clock() -> Instant {
        Instant::now()
    }

    /// Answers one https connection with 204, and returns what it was told.
    fn listening() -> (u16, Vec<CertificateDer<'static>>, JoinHandle<String>) {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let certificate = CertificateDer::from(made.cert.der().to_vec());
        let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
        let roots = vec![certificate.clone()];
        #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let thread = std::thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            let tls = ServerConnection::new(Arc::new(config)).unwrap();
            let mut stream = StreamOwned::new(tls, stream);
            let (mut told, mut some) = (Vec::new(), [0; 1024]);
            while !told.ends_with(b"}") {
                match stream.read(&mut some) {
                    Ok(read) if 0 < read => told.extend_from_slice(&some[..read]),
                    _ => break,
                }
            }
            drop(stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n"));
            String::from_utf8(told).unwrap()
        });
        (port, roots, thread)
    }

    fn post(port: u16, roots: Vec<CertificateDer<'static>>) -> Result<(), String> {
        let (url, within) = (format!("https://u:p@127.0.0.1:{port}/x"), Duration::from_secs(5));
        post_to(&url, "a/b", "{1}", within, clock, || Ok(roots))
    }

    #[test]
    fn https_is_spoken_to_whom_an_authority_names() {
        let (port, roots, told) = listening();
        assert_eq!(post(port, roots), Ok(()));
        let told = told.join().unwrap();
        assert!(told.starts_with("POST /x HTTP/1.1\r\n"), "{told}");
        assert!(told.contains("\r\nhost: 127.0.0.1:"), "{told}");
        assert!(
            told.ends_with("\r\n\r\n{1}") && told.contains("\r\nauthorization: Basic dTpw\r\n"),
            "{told}"
        );

        let ((port, _, told), (_, others, _)) = (listening(), listening());
        let why = post(port, others).unwrap_err();
        assert!(why.contains("certificate"), "{why}");
        assert_eq!(told.join().unwrap(), "", "nothing is told to a stranger");
    }

    #[test]
    fn urls_are_read() {
        let check = |url: &str, place: &str, name: &str, path: &str| {
            let read = WebhookUrl::of(url).unwrap();
            let uri: Uri = read.without_login().parse().unwrap();
            assert_eq!(
                (
                    read.host_and_port().as_str(),
                    uri.host().unwrap().trim_matches(['[', ']']),
                    read.path
                ),
                (place, name, path)
            );
        };
        check("http://a", "a:80", "a", "/");
        check("https://a.b/c?d=e:f", "a.b:443", "a.b", "/c?d=e:f");
        check("https://a:8443/c", "a:8443", "a", "/c");
        check("https://[::1]/c", "[::1]:443", "::1", "/c");
        check("http://[::1]:81", "[::1]:81", "::1", "/");
        check("https://u:secret@a/c", "a:443", "a", "/c");
        for bad in [
            "",
            "a",
            "ftp://a",
            "http://",
            "https:///x",
            "http://a/\r\nX: y",
            "http://a b",
            "http://u:secr/et@a",
            "http://u:secr?et@a",
        ] {
            assert!(WebhookUrl::of(bad).unwrap_err().contains("https://HOST:PORT"), "{bad:?}");
        }
    }

    #[test]
    fn the_path_is_not_printed() {
        let url = WebhookUrl::of("https://example.com/hunter2").unwrap();
        assert!(!format!("{url:?}").contains("hunter2"), "{url:?}");
    }
}
