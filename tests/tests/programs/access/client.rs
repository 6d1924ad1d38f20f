//! An HTTP client that sends exactly what a test asks for, with or without TLS.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::Value;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};
use strobe_store::RemoteSeries;
use strobe_tests::escape;
use strobe_tests::poll_until;
use strobe_wire::schema::Labels;

/// Speaks to one server as one requester. A path without a leading slash is below `/api/strobe/v1/`.
#[derive(Clone)]
pub(crate) struct HttpClient {
    pub(crate) address: String,
    /// Lines such as `Cookie: a=b`, which go with every request.
    pub(crate) headers: Vec<String>,
    pub(crate) tls: Option<Arc<ClientConfig>>,
}

#[derive(Debug, Default)]
pub(crate) struct HttpAnswer {
    /// 0 if there was no answer; `text` then says why.
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) text: String,
}

/// A connection, with or without TLS.
pub(crate) trait ClientStream: Read + Write + Send {}
impl<T: Read + Write + Send> ClientStream for T {}

impl HttpClient {
    pub(crate) fn new(address: &str) -> Self {
        Self { address: address.to_owned(), headers: Vec::new(), tls: None }
    }

    /// Returns a client that speaks HTTPS, and trusts only the authority in this PEM file.
    pub(crate) fn trusting(&self, file: &str) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(file).expect("a PEM file")).expect("an authority");
        #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let config =
            builder.expect("ring has them").with_root_certificates(roots).with_no_client_auth();
        Self { tls: Some(Arc::new(config)), ..self.clone() }
    }

    /// Returns a client that sends this header, in place of any other of that name.
    pub(crate) fn with_header(&self, name: &str, value: &str) -> Self {
        let mut client = self.clone();
        client.headers.retain(|line| !line.starts_with(&format!("{name}:")));
        client.headers.push(format!("{name}: {value}"));
        client
    }

    pub(crate) fn with_key(&self, key: &str) -> Self {
        self.with_header("Authorization", &format!("Bearer {key}"))
    }

    pub(crate) fn with_cookies_of(&self, answer: &HttpAnswer) -> Self {
        self.with_header("Cookie", &answer.cookies())
    }

    pub(crate) fn url(&self) -> String {
        format!("{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }

    pub(crate) fn get(&self, path: &str) -> HttpAnswer {
        self.send(&format!("GET {}", full_path(path)), &[], b"")
    }

    pub(crate) fn post(&self, path: &str, params: &[(&str, &str)]) -> HttpAnswer {
        self.send(&format!("POST {}", full_path(path)), &[FORM], encode_form(params).as_bytes())
    }

    /// Has this very broker store lines. A Loki stream would go to its owner, but a document without an id has none.
    pub(crate) fn store_here(
        &self,
        labels: &Value,
        time_ms: i64,
        lines: &[impl AsRef<str>],
    ) -> HttpAnswer {
        let document = |line: &str| {
            let mut fields = labels.clone();
            (fields["@timestamp"], fields["message"]) = (time_ms.into(), line.into());
            format!("{{\"create\":{{}}}}\n{fields}\n")
        };
        let body: Vec<String> = lines.iter().map(|line| document(line.as_ref())).collect();
        let headers = ["Content-Type: application/x-ndjson"];
        self.send("POST /elasticsearch/_bulk?label_fields=team", &headers, body.concat().as_bytes())
    }

    pub(crate) fn post_json(&self, path: &str, body: &Value) -> HttpAnswer {
        let request = format!("POST {}", full_path(path));
        self.send(&request, &["Content-Type: application/json"], body.to_string().as_bytes())
    }

    /// Returns the JSON at `path`, once it can be had.
    #[track_caller]
    pub(crate) fn json(&self, path: &str) -> Value {
        until_available(|| self.get(path)).json()
    }

    /// Waits until the JSON at `path` is as wanted, and returns it.
    #[track_caller]
    pub(crate) fn wait_for(&self, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        repeat(|| until_available(|| self.get(path)), |answer| is_wanted(&answer.json())).json()
    }

    /// Sends one sample of the present time for each label set, by remote-write.
    pub(crate) fn write(&self, series: &[Labels], value: f64) -> HttpAnswer {
        let samples = vec![(now_ms(), value)];
        let series: Vec<_> = series
            .iter()
            .map(|labels| RemoteSeries { labels: labels.clone(), samples: samples.clone() })
            .collect();
        self.write_series(&series)
    }

    pub(crate) fn write_series(&self, series: &[RemoteSeries]) -> HttpAnswer {
        let headers = ["Content-Type: application/x-protobuf", "Content-Encoding: snappy"];
        self.send("POST /api/v1/write", &headers, &strobe_broker::remote_write::encode(series))
    }

    /// Sends `request`, such as `DELETE /path`. Go's servers answer HTTP/1.0 without chunks.
    pub(crate) fn send(&self, request: &str, headers: &[&str], body: &[u8]) -> HttpAnswer {
        let mut lines = self.headers.clone();
        lines.extend(headers.iter().map(|line| (*line).to_owned()));
        lines.push(format!("Content-Length: {}", body.len()));
        if !lines.iter().any(|line| line.starts_with("Host:")) {
            lines.push(format!("Host: {}", self.address));
        }
        let head = format!("{request} HTTP/1.0\r\n{}\r\n\r\n", lines.join("\r\n"));

        let answer = match self.exchange(&[head.as_bytes(), body].concat()) {
            Ok(answer) => answer,
            Err(why) => return HttpAnswer { text: why.to_string(), ..HttpAnswer::default() },
        };
        let (head, text) = answer.split_once("\r\n\r\n").unwrap_or_default();
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
        HttpAnswer { status, head: head.to_owned(), text: text.to_owned() }
    }

    pub(crate) fn connect(&self) -> io::Result<Box<dyn ClientStream>> {
        let stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(strobe_tests::WAIT_LIMIT))?;
        let Some(config) = self.tls.clone() else { return Ok(Box::new(stream)) };

        let name = ServerName::from(stream.peer_addr()?.ip());
        let connection = ClientConnection::new(config, name).map_err(io::Error::other)?;
        Ok(Box::new(StreamOwned::new(connection, stream)))
    }

    fn exchange(&self, request: &[u8]) -> io::Result<String> {
        // A server may refuse a request and close before it has read the body. Its answer still counts.
        let (mut stream, mut answer) = (self.connect()?, Vec::new());
        let (written, read) = (stream.write_all(request), stream.read_to_end(&mut answer));
        if answer.is_empty() {
            written.and(read)?;
        }
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }
}

impl HttpAnswer {
    /// Returns the body of an answer that must be a success.
    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text);
        serde_json::from_str(&self.text).unwrap_or_else(|why| panic!("{why}: {:.300}", self.text))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers(name).next()
    }

    pub(crate) fn headers<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        let fields = self.head.lines().filter_map(|line| line.split_once(':'));
        fields.filter(move |field| field.0.eq_ignore_ascii_case(name)).map(|field| field.1.trim())
    }

    /// Returns the cookies that the answer sets, as the value of a `Cookie` header.
    pub(crate) fn cookies(&self) -> String {
        let pairs = self.headers("Set-Cookie").filter_map(|cookie| cookie.split(';').next());
        pairs.collect::<Vec<_>>().join("; ")
    }
}

/// Repeats a request for as long as the server is starting or has no leader. It must then succeed.
#[track_caller]
pub(crate) fn until_available(request: impl Fn() -> HttpAnswer) -> HttpAnswer {
    let answer = repeat(request, |answer| !matches!(answer.status, 0 | 502..=504));
    assert!((200..300).contains(&answer.status), "{answer:?}");
    answer
}

/// Repeats a request until its answer is as wanted.
#[track_caller]
pub(crate) fn repeat(
    request: impl Fn() -> HttpAnswer,
    is_wanted: impl Fn(&HttpAnswer) -> bool,
) -> HttpAnswer {
    poll_until(|| match request() {
        answer if is_wanted(&answer) => Ok(answer),
        answer => Err(format!("still {}: {}", answer.status, answer.text)),
    })
}

pub(crate) fn full_path(path: &str) -> String {
    if path.starts_with('/') { path.to_owned() } else { format!("/api/strobe/v1/{path}") }
}

pub(crate) fn encode_form(params: &[(&str, &str)]) -> String {
    let pairs = params.iter().map(|(name, value)| format!("{}={}", escape(name), escape(value)));
    pairs.collect::<Vec<_>>().join("&")
}

#[expect(clippy::disallowed_methods, reason = "real programs run by the real clock")]
pub(crate) fn now_ms() -> i64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    i64::try_from(elapsed.as_millis()).expect("it fits")
}

pub(crate) const FORM: &str = "Content-Type: application/x-www-form-urlencoded";
