//! Requests to a running Strobe over HTTP or HTTPS: `--url`, with a key and an authority to trust.

use crate::error::CliError;
use crate::request_error::RequestError;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_wire::message::{ApiRequest, ApiResponse};
use strobe_wire::secret_url::SecretUrl;
use strobe_wire::text_file;

/// What a Strobe that asks for sign-in needs. The key has no flag, since `ps` would show it to everybody.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct HttpCredentials {
    /// With --url: file containing an API key. By default the key is read from STROBE_KEY.
    #[arg(long, value_name = "FILE", env = "STROBE_KEY_FILE")]
    pub(crate) key_file: Option<PathBuf>,
    /// With --url: CA certificate to trust instead of the system's, such as the fleet's authority.crt.
    #[arg(long, value_name = "FILE", env = "STROBE_CA_FILE")]
    pub(crate) ca_file: Option<PathBuf>,
}

/// Sends requests to one server.
#[derive(Clone)]
pub(crate) struct HttpClient {
    base: BaseUrl,
    key: Option<String>,
    /// Keeps the connection open between requests.
    agent: ureq::Agent,
}

/// A parsed `--url`: scheme, host, port, and the prefix of every path.
#[derive(Clone, PartialEq, Eq, Debug)]
struct BaseUrl {
    scheme: String,
    host: String,
    port: u16,
    prefix: String,
}

impl HttpCredentials {
    pub(crate) fn has_key(&self) -> bool {
        self.key_file.is_some() || std::env::var(KEY_VARIABLE).is_ok_and(|key| !key.is_empty())
    }

    fn read_key(&self) -> Result<String, CliError> {
        let (source, text) = match &self.key_file {
            Some(path) => (path.display().to_string(), read_file(path)?),
            None => (KEY_VARIABLE.to_owned(), std::env::var(KEY_VARIABLE).unwrap_or_default()),
        };

        // A wrong file may hold another secret, which is neither sent nor shown.
        let key = text.trim();
        if !key.starts_with("strobe_") || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(CliError::usage(format!(
                "{source} contains no API key; expected the output of `strobe key create`"
            )));
        }
        Ok(key.to_owned())
    }

    fn read_authorities(&self) -> Result<Vec<CertificateDer<'static>>, CliError> {
        let Some(path) = &self.ca_file else {
            return Ok(rustls_native_certs::load_native_certs().certs);
        };
        let text = read_file(path)?;
        let all = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
        let all = all.ok().filter(|all| !all.is_empty());
        all.ok_or_else(|| CliError::input(path.display())("expected PEM certificates"))
    }
}

impl HttpClient {
    pub(crate) fn new(url: &str, credentials: &HttpCredentials) -> Result<Self, CliError> {
        let base = BaseUrl::parse(url)?;
        let key = credentials.has_key().then(|| credentials.read_key()).transpose()?;
        let is_secure = base.scheme == "https";
        if key.is_some() && !is_secure && !base.is_loopback() {
            return Err(CliError::usage(format!(
                "--url {url}: the API key would be sent unencrypted; use https://"
            )));
        }

        // Plain HTTP does not wait for the system's certificates to be read.
        let roots = if is_secure { credentials.read_authorities()? } else { Vec::new() };

        // Neither a redirect nor a proxy from the environment may take the key anywhere else.
        let options = ureq::Agent::config_builder().timeout_connect(Some(CONNECT_TIMEOUT));
        Ok(Self { base, key, agent: strobe_broker::trust::pooling_http_agent(options, roots) })
    }

    /// Sends `request` and reads the response, within `wait`.
    pub(crate) fn ask(
        &self,
        request: &ApiRequest,
        wait: Duration,
    ) -> Result<ApiResponse, CliError> {
        let BaseUrl { scheme, host, port, prefix } = &self.base;
        let url = format!("{scheme}://{host}:{port}{prefix}");

        self.exchange(&url, request, wait).map_err(|why| {
            let cause = why.into_io();
            match strobe_broker::trust::is_untrusted(&cause) {
                true => RequestError::Untrusted { url, cause }.into(),
                false => RequestError::Unreachable { server: url, cause }.into(),
            }
        })
    }

    fn exchange(
        &self,
        url: &str,
        request: &ApiRequest,
        wait: Duration,
    ) -> Result<ApiResponse, ureq::Error> {
        let ApiRequest { method, path, query, content_type, body, .. } = request;
        let mut head = ureq::http::Request::builder()
            .method(method.as_str())
            .uri(format!("{url}{path}?{query}"));
        if let Some(key) = &self.key {
            head = head.header("Authorization", format!("Bearer {key}"));
        }
        if !content_type.is_empty() {
            head = head.header("Content-Type", content_type);
        }

        // The library refuses a GET with a body, even an empty one.
        let mut response = match method.as_str() {
            "GET" => self.run(head.body(())?, wait)?,
            _ => self.run(head.body(body.as_slice())?, wait)?,
        };
        Ok(ApiResponse {
            status: response.status().as_u16(),
            content_type: response.body().mime_type().unwrap_or_default().to_owned(),
            body: response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?,
        })
    }

    fn run(
        &self,
        request: ureq::http::Request<impl ureq::AsSendBody>,
        wait: Duration,
    ) -> Result<ureq::http::Response<ureq::Body>, ureq::Error> {
        self.agent.run(self.agent.configure_request(request).timeout_global(Some(wait)).build())
    }
}

impl BaseUrl {
    fn parse(url: &str) -> Result<Self, CliError> {
        // Errors quote the URL, which may contain a password.
        let redacted = SecretUrl::new(url);
        let bad = |why: &str| {
            CliError::usage(format!(
                "--url {redacted}: {why}; expected a URL such as http://127.0.0.1:7800"
            ))
        };
        let Some((scheme @ ("http" | "https"), rest)) = url.split_once("://") else {
            return Err(bad("the scheme must be http:// or https://"));
        };
        let (host, prefix) = rest.split_once('/').unwrap_or((rest, ""));

        // Refuse anything that would end the request line or a header early.
        let plain = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
        if host.is_empty() || !plain(rest) || rest.contains(['?', '#', '@']) {
            return Err(bad("expected host and port"));
        }

        // In `[::1]` the last colon is part of the address, and there is no port.
        let (name, port) = match host.rsplit_once(':') {
            Some((name, port)) if !port.ends_with(']') => {
                (name, port.parse().map_err(|_| bad("the port is not a number"))?)
            }
            _ => (host, if scheme == "https" { 443 } else { 80 }),
        };

        let prefix = prefix.trim_end_matches('/');
        let prefix = if prefix.is_empty() { String::new() } else { format!("/{prefix}") };
        Ok(Self { scheme: scheme.to_owned(), host: name.to_owned(), port, prefix })
    }

    fn is_loopback(&self) -> bool {
        let address = self.host.trim_matches(['[', ']']).parse::<IpAddr>();
        self.host == "localhost" || address.is_ok_and(|address| address.is_loopback())
    }
}

fn read_file(path: &Path) -> Result<String, CliError> {
    text_file::read(path).map_err(CliError::input(path.display()))
}

const KEY_VARIABLE: &str = "STROBE_KEY";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// More than any answer the API gives.
const ANSWER_BYTES_MAX: u64 = 64 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    #[test]
    fn urls_are_places() {
        let check = |url: &str, wanted: Option<(&str, u16, &str)>| {
            let place = BaseUrl::parse(url).ok();
            let place = place.as_ref().map(|p| (p.host.as_str(), p.port, p.prefix.as_str()));
            assert_eq!(place, wanted, "{url}");
        };
        check("http://127.0.0.1:7800", Some(("127.0.0.1", 7800, "")));
        check("http://a/strobe/", Some(("a", 80, "/strobe")));
        check("http://[::1]:7800/", Some(("[::1]", 7800, "")));
        check("http://[::1]", Some(("[::1]", 80, "")));
        check("https://a", Some(("a", 443, "")));
        for bad in [
            "",
            "a:1",
            "ftp://a",
            "http://",
            "http://a:x",
            "http://a b",
            "http://u@a",
            "http://a?b",
        ] {
            check(bad, None);
        }
    }

    #[test]
    fn answers_are_read_and_cut_ones_refused() {
        let whole = b"HTTP/1.1 422 X\r\nContent-Type: a/b\r\nContent-Length: 5\r\n\r\nhello";
        let got = ask_server(whole).unwrap();
        assert_eq!(
            (got.status, got.content_type.as_str(), &got.body[..]),
            (422, "a/b", &b"hello"[..])
        );
        for cut in 0..whole.len() {
            assert!(ask_server(&whole[..cut]).is_err(), "{cut}");
        }
        assert!(ask_server(b"nonsense\r\n\r\n").is_err());
    }

    #[test]
    fn the_chunks_of_a_proxy_are_joined() {
        let answer =
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n";
        assert_eq!(ask_server(answer).unwrap().body, b"ok");
    }

    #[test]
    fn a_key_leaves_the_machine_only_encrypted() {
        let path = std::env::temp_dir().join(format!("strobe-key-{}", std::process::id()));
        std::fs::write(&path, "\u{feff}strobe_00\r\n").unwrap();
        let credentials = HttpCredentials { key_file: Some(path.clone()), ca_file: None };
        let key_for = |url| HttpClient::new(url, &credentials).map(|client| client.key);

        for url in ["https://a.invalid", "http://localhost", "http://[::1]:1", "http://127.0.0.1"] {
            assert_eq!(key_for(url).unwrap().unwrap(), "strobe_00");
        }
        assert!(key_for("http://a.invalid").unwrap_err().to_string().contains("unencrypted"));
        std::fs::remove_file(path).unwrap();
    }

    /// Asks a server that sends `answer`, and checks what it was asked.
    fn ask_server(answer: &'static [u8]) -> Result<ApiResponse, CliError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/x", listener.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            stream.write_all(answer).unwrap();
            head
        });
        let request = ApiRequest {
            method: "GET".to_owned(),
            path: "/api/v1/query".to_owned(),
            query: "query=up".to_owned(),
            ..ApiRequest::default()
        };

        let client = HttpClient::new(&url, &HttpCredentials::default()).unwrap();
        let response = client.ask(&request, Duration::from_mins(1));
        assert_eq!(server.join().unwrap()[0], "GET /x/api/v1/query?query=up HTTP/1.1");
        response
    }
}
