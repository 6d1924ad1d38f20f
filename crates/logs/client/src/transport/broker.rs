//! Posts batches to a broker over HTTP or HTTPS.
//!
//! Only 204 and 422 end a batch's life. Any other status may come from a proxy, or from a mistake that an operator can
//! correct, such as a wrong key.

use super::DeliveryReply;
use std::fmt;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use ureq::Agent;
use ureq::http::Uri;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig};

#[derive(Clone, Default)]
pub(crate) struct BrokerOptions {
    pub(crate) urls: Option<String>,
    pub(crate) key: Option<String>,
    pub(crate) ca_file: Option<PathBuf>,
}

#[derive(Clone)]
pub(crate) struct BrokerClient {
    /// The one that answered last comes first.
    urls: Vec<String>,
    authorization: Option<String>,
    tls: TlsConfig,
    /// Created by the sender's thread, so that a forked child does not share its parent's connections.
    http: Option<Agent>,
}

impl BrokerClient {
    /// Returns `None` if no broker is set.
    pub(crate) fn new(options: &BrokerOptions) -> Result<Option<Self>, String> {
        let Some(urls) = &options.urls else {
            if options.key.is_some() || options.ca_file.is_some() {
                return Err(
                    "a key or a CA file is set, but no broker; set the broker's URL".to_owned()
                );
            }
            return Ok(None);
        };
        let urls = urls.split(',').map(parse_url).collect::<Result<Vec<_>, _>>()?;

        // A key that was read from a file may have a byte order mark and a line end.
        let key = options.key.as_deref().map(|key| key.trim_start_matches('\u{feff}').trim());
        if key.is_some_and(|key| key.is_empty() || !key.bytes().all(|byte| byte.is_ascii_graphic()))
        {
            return Err(
                "the key is empty or has invalid characters; create one with `strobe key create`"
                    .to_owned(),
            );
        }

        let roots = match &options.ca_file {
            Some(path) => read_authorities(path)?,
            None if urls.iter().any(|url| url.starts_with("https:")) => system_authorities(),
            None => Vec::new(),
        };
        #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = TlsConfig::builder().root_certs(RootCerts::new_with_certs(&roots));
        let tls = tls.unversioned_rustls_crypto_provider(provider).build();
        Ok(Some(Self {
            urls,
            authorization: key.map(|key| format!("Bearer {key}")),
            tls,
            http: None,
        }))
    }

    /// Tries each URL once, until one settles the batch.
    pub(super) fn deliver(&mut self, body: &[u8]) -> DeliveryReply {
        let mut failure = None;
        for _ in 0..self.urls.len() {
            match self.post(body) {
                reply @ (DeliveryReply::Stored | DeliveryReply::Refused(_)) => return reply,
                reply @ DeliveryReply::Deferred(_) => failure = Some(reply),
                reply @ DeliveryReply::Unreachable(_) => failure = failure.or(Some(reply)),
            }
            self.urls.rotate_left(1);
        }
        failure.expect("there is at least one URL")
    }

    fn post(&mut self, body: &[u8]) -> DeliveryReply {
        let http = self.http.get_or_insert_with(|| {
            let options =
                Agent::config_builder().tls_config(self.tls.clone()).proxy(None).max_redirects(0);
            let options = options
                .timeout_connect(Some(CONNECT_TIMEOUT))
                .timeout_global(Some(REQUEST_TIMEOUT));
            options.http_status_as_error(false).build().new_agent()
        });
        let url = &self.urls[0];
        let mut request =
            http.post(format!("{url}{PATH}")).content_type("application/octet-stream");
        if let Some(authorization) = &self.authorization {
            request = request.header("Authorization", authorization);
        }
        let mut response = match request.send(body) {
            Ok(response) => response,
            Err(error) => {
                return DeliveryReply::Unreachable(format!("no reply from {url}: {error}"));
            }
        };

        let mut text = Vec::new();
        let _ = response.body_mut().as_reader().take(REASON_BYTES_MAX).read_to_end(&mut text);
        let why = String::from_utf8_lossy(&text).trim().replace(char::is_control, " ");
        match response.status().as_u16() {
            204 => DeliveryReply::Stored,
            422 => DeliveryReply::Refused(format!("{url} refused them: {why}")),
            404 => DeliveryReply::Deferred(format!(
                "{url} has no route {PATH}; check the URL, or upgrade Strobe"
            )),
            status => {
                DeliveryReply::Deferred(format!("{url} answered with status {status}: {why}"))
            }
        }
    }
}

impl fmt::Debug for BrokerOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BrokerOptions").finish_non_exhaustive()
    }
}

impl fmt::Debug for BrokerClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BrokerClient").field("urls", &self.urls).finish_non_exhaustive()
    }
}

fn parse_url(text: &str) -> Result<String, String> {
    // The error must not repeat a password.
    if text.contains('@') {
        return Err("the broker's URL has a user or a password; set the key instead".to_owned());
    }
    let url = text.trim().trim_end_matches('/');
    let is_valid =
        url.parse::<Uri>().is_ok_and(|uri| uri.host().is_some_and(|host| !host.is_empty()))
            && (url.starts_with("http://") || url.starts_with("https://"))
            && !url.contains(['?', '#']);
    match is_valid {
        true => Ok(url.to_owned()),
        false => Err(format!(
            "invalid broker URL {text:?}: expected http://HOST:PORT or https://HOST:PORT"
        )),
    }
}

fn read_authorities(path: &Path) -> Result<Vec<Certificate<'static>>, String> {
    let failure =
        |why: &dyn fmt::Display| format!("cannot read the CA file {}: {why}", path.display());
    let pem = std::fs::read(path).map_err(|why| failure(&why))?;

    let mut certificates = Vec::new();
    for item in ureq::tls::parse_pem(pem.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&pem)) {
        if let PemItem::Certificate(certificate) = item.map_err(|why| failure(&why))? {
            certificates.push(certificate);
        }
    }
    if certificates.is_empty() {
        Err(failure(&"it has no certificate in PEM format"))
    } else {
        Ok(certificates)
    }
}

fn system_authorities() -> Vec<Certificate<'static>> {
    let found = rustls_native_certs::load_native_certs().certs;
    found.iter().map(|der| Certificate::from_der(der).to_owned()).collect()
}

const PATH: &str = "/api/strobe/v1/logs/push";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A broker gives up on its disk after 25 seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const REASON_BYTES_MAX: u64 = 512;
