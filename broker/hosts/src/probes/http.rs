//! The probes that use the HTTP client: a GET with its redirects, or only a TLS handshake.
//!
//! Each request has a connection of its own, so that every attempt sees the current certificate.

use super::attempt::{ProbeAttempt, ResponseFacts};
use super::cookies::CookieJar;
use super::credentials::Destination;
use super::failure::ProbeError;
use super::trust::SiteVerifier;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use percent_encoding::{CONTROLS, percent_encode};
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use strobe_broker_base::http::client::{ConnectionTrace, HttpRoute, TracedConnection, parse_url};
use strobe_broker_base::http::pushed_body::has_zlib_header;
use strobe_broker_base::settings::check_spec::bare_host;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use ureq::http::{Request, Response, Version};
use ureq::{Agent, Body};
use url::{Position, Url};

/// A request on its way through redirects.
struct ProbeRequest {
    url: Url,
    address: Option<IpAddr>,
    is_foreign: bool,
    cookies: CookieJar,
    sends_nothing: bool,
}

struct PreparedRequest {
    agent: Agent,
    request: Request<()>,
    verifier: Arc<SiteVerifier>,
    has_secrets: bool,
}

/// Gets `url`, from `address` if that is given, and judges the response.
pub(super) fn get(
    attempt: &mut ProbeAttempt<'_>,
    url: Url,
    address: Option<IpAddr>,
) -> Result<(), ProbeError> {
    let first_origin = url.origin();
    let mut request = ProbeRequest::new(url, address);
    follow(attempt, &mut request).map_err(|failure| match request.url.origin() {
        origin if origin == first_origin => failure,
        origin => ProbeError::AfterRedirect {
            origin: origin.ascii_serialization(),
            failure: Box::new(failure),
        },
    })
}

/// Completes a TLS handshake with the server of `url`.
pub(super) fn handshake(
    attempt: &mut ProbeAttempt<'_>,
    url: &Url,
    address: Option<IpAddr>,
) -> Result<(), ProbeError> {
    let mut request =
        ProbeRequest { sends_nothing: true, ..ProbeRequest::new(url.clone(), address) };
    let outcome = request.send(attempt);
    if attempt.result.tls.is_some() { Ok(()) } else { outcome.map(drop) }
}

fn follow(attempt: &mut ProbeAttempt<'_>, request: &mut ProbeRequest) -> Result<(), ProbeError> {
    let redirects_max = attempt.spec.redirects_max();
    loop {
        let response = request.send(attempt)?;
        let status = response.status().as_u16();
        let is_redirect = matches!(status, 301..=303 | 307 | 308) && redirects_max > 0;

        match response.headers().get("location").filter(|_| is_redirect) {
            Some(_) if attempt.result.redirect_count == redirects_max => {
                return Err(ProbeError::Redirects(redirects_max));
            }
            Some(location) => {
                // Bytes of any encoding go back to the server as they came.
                request.redirect_to(&percent_encode(location.as_bytes(), CONTROLS).to_string())?;
                attempt.result.redirect_count += 1;
            }
            None if attempt.spec.expects_status(status) => return read_body(attempt, response),
            None => return Err(ProbeError::Status(status)),
        }
    }
}

impl ProbeRequest {
    fn new(url: Url, address: Option<IpAddr>) -> Self {
        Self {
            url,
            address,
            is_foreign: false,
            cookies: CookieJar::default(),
            sends_nothing: false,
        }
    }

    /// Sends the request, and notes in the attempt's result how far it came.
    fn send(&mut self, attempt: &mut ProbeAttempt<'_>) -> Result<Response<Body>, ProbeError> {
        attempt.result.tls = None;
        attempt.result.chain_end_s = None;
        attempt.result.response = None;
        let trace: Arc<Mutex<ConnectionTrace>> = Arc::default();
        let PreparedRequest { agent, request, verifier, has_secrets } =
            self.prepare(attempt, Arc::clone(&trace))?;

        let started_at = monotonic();
        let outcome = agent.run(request);
        let elapsed = monotonic() - started_at;

        let trace = *lock(&trace);
        let connect_time = trace.connect_time.unwrap_or(elapsed);
        let phases = &mut attempt.result.phases;
        phases.connect += connect_time;
        let rest = elapsed.saturating_sub(connect_time);
        let doing = match trace.tls {
            None if trace.connect_time.is_none() => "connecting",
            None if self.url.scheme() == "https" => {
                phases.tls += rest;
                "in the TLS handshake"
            }
            tls => {
                let handshake_time = tls.map(|tls| tls.handshake_time).unwrap_or_default();
                phases.tls += handshake_time;
                phases.processing += rest.saturating_sub(handshake_time);
                "waiting for the response"
            }
        };
        attempt.result.tls = trace.tls;
        self.note_certificate(&verifier, attempt)?;

        let response = outcome.map_err(|why| ProbeError::from_client(why, doing))?;
        self.keep_cookies(&response, has_secrets);
        attempt.result.response = Some(ResponseFacts {
            status: response.status().as_u16(),
            version: if response.version() == Version::HTTP_10 { 1.0 } else { 1.1 },
            content_length: response.body().content_length(),
            body_bytes: 0,
        });
        Ok(response)
    }

    fn note_certificate(
        &self,
        verifier: &SiteVerifier,
        attempt: &mut ProbeAttempt<'_>,
    ) -> Result<(), ProbeError> {
        let (findings, result) = (verifier.findings(), &mut attempt.result);
        if result.tls.is_some() {
            let site = &self.url[Position::BeforeHost..Position::AfterPort];
            result.certificates.extend(findings.most_urgent.map(|life| (site.to_owned(), life)));
            result.chain_end_s = findings.chain_end_s;
        }
        result.refused_certificate = findings.refused.filter(|_| !self.is_foreign);
        match result.refused_certificate.is_some() && attempt.spec.pin.is_some() {
            true => Err(ProbeError::NotPinned),
            false => Ok(()),
        }
    }

    fn prepare(
        &self,
        attempt: &mut ProbeAttempt<'_>,
        trace: Arc<Mutex<ConnectionTrace>>,
    ) -> Result<PreparedRequest, ProbeError> {
        let uri = parse_url(self.url.as_str()).map_err(|why| ProbeError::Other(why.to_string()))?;
        let Self { url, address, is_foreign, .. } = self;
        let pin = attempt.spec.pin.clone().filter(|_| !is_foreign);
        let to = Destination {
            url,
            uri: &uri,
            address: *address,
            is_foreign: *is_foreign || pin.is_some(),
        };
        let mut access = attempt.credentials.access_to(&to, attempt.deadline)?;

        // A proxy resolves the name itself, and this machine may not know it.
        let port = url.port_or_known_default().unwrap_or_default();
        let addresses = match address {
            _ if access.proxy.is_some() => Vec::new(),
            Some(ip) => vec![SocketAddr::new(*ip, port)],
            None => attempt.resolve(bare_host(url), port)?,
        };

        let mut cookies = self.cookies.pairs_for(url);
        cookies.extend(
            access.headers.remove("cookie").map(|given| from_latin1(given.trim().as_bytes())),
        );
        let cookie = Vec::from_iter(cookies.join("; ").chars().flat_map(u8::try_from));
        let headers = access.headers.iter();
        let mut request =
            headers.fold(Request::get(&uri), |head, (name, value)| head.header(name, value.trim()));
        if !cookie.is_empty() {
            request = request.header("cookie", cookie.as_slice());
        }
        let request = request.body(()).map_err(|why| ProbeError::Credentials(why.to_string()))?;

        // ureq's default buffers would take 512 KiB for each connection. One line has to fit the output.
        let line_bytes = access.headers.values().map(String::len).sum::<usize>()
            + cookie.len()
            + 3 * url.as_str().len();
        let options = Agent::config_builder()
            .input_buffer_size(HEAD_BYTES_MAX)
            .max_response_header_size(HEAD_BYTES_MAX - 1)
            .output_buffer_size(line_bytes + 4096)
            .timeout_global(Some(attempt.time_left("connecting")?));
        let verifier = Arc::new(SiteVerifier::new(access.authorities, pin));
        let traced = TracedConnection {
            addresses,
            verifier: verifier.clone(),
            sends_nothing: self.sends_nothing,
            trace,
        };
        let route = HttpRoute::new(access.proxy, Some(access.tls)).traced(traced);
        Ok(PreparedRequest {
            agent: route.into_agent(options),
            request,
            verifier,
            has_secrets: access.has_secrets,
        })
    }

    fn keep_cookies(&mut self, response: &Response<Body>, are_secret: bool) {
        for header in response.headers().get_all("set-cookie") {
            self.cookies.set(&from_latin1(header.as_bytes()), &self.url, are_secret, wall_ms());
        }
    }

    fn redirect_to(&mut self, location: &str) -> Result<(), ProbeError> {
        let is_http = |url: &Url| matches!(url.scheme(), "http" | "https");
        let mut next =
            self.url.join(location).ok().filter(is_http).ok_or(ProbeError::BadRedirect)?;
        next.set_fragment(None);

        // The other host chooses every later URL, so secrets stay away even if it redirects back.
        if next.host() != self.url.host() {
            self.is_foreign = true;
            self.address = None;
            self.cookies.forget_secrets();
        }
        self.url = next;
        Ok(())
    }
}

/// Makes a character of each byte, so that a cookie in any encoding can go back as it came.
fn from_latin1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

fn decompressed(mut body: impl Read + 'static, encoding: &[u8]) -> io::Result<Box<dyn Read>> {
    Ok(match encoding {
        b"gzip" | b"x-gzip" => Box::new(MultiGzDecoder::new(body)),
        b"deflate" => {
            // HTTP means zlib by this name, and some servers mean raw DEFLATE.
            let mut start = Vec::new();
            body.by_ref().take(2).read_to_end(&mut start)?;
            let is_zlib = has_zlib_header(&start);
            let body = io::Cursor::new(start).chain(body);
            if is_zlib {
                Box::new(ZlibDecoder::new(body))
            } else {
                Box::new(DeflateDecoder::new(body))
            }
        }
        _ => Box::new(body),
    })
}

/// Reads the body to its end, in constant memory: a page that breaks off is not up.
fn read_body(attempt: &mut ProbeAttempt<'_>, response: Response<Body>) -> Result<(), ProbeError> {
    const DOING: &str = "reading the body";
    let started_at = monotonic();
    let text = attempt.spec.text.as_bytes();
    let mut has_text = text.is_empty();

    // Compression is not asked for, but object stores send a file as it was uploaded.
    let encoding = response.headers().get("content-encoding");
    let encoding = encoding.filter(|_| !has_text).map(|name| name.as_bytes().to_ascii_lowercase());
    let mut reader =
        decompressed(response.into_body().into_reader(), &encoding.unwrap_or_default())
            .map_err(|why| ProbeError::from_client(why.into(), DOING))?;
    let mut buffer = vec![0; text.len() + READ_BYTES];
    let mut kept_bytes = 0;
    let mut body_bytes = 0;

    let outcome = loop {
        let filled_bytes = match reader.read(&mut buffer[kept_bytes..]) {
            Ok(0) if has_text => break Ok(()),
            Ok(0) => break Err(ProbeError::TextMissing),
            Ok(read_bytes) => kept_bytes + read_bytes,
            Err(why) => break Err(ProbeError::from_client(why.into(), DOING)),
        };
        body_bytes += (filled_bytes - kept_bytes) as u64;
        if body_bytes > BODY_BYTES_MAX {
            break Err(ProbeError::LargeBody(BODY_BYTES_MAX));
        }
        if let Err(why) = attempt.time_left(DOING) {
            break Err(why);
        }

        // The text may lie across two reads, so the end of this one is kept for the next.
        has_text = has_text || memchr::memmem::find(&buffer[..filled_bytes], text).is_some();
        kept_bytes = text.len().min(filled_bytes);
        buffer.copy_within(filled_bytes - kept_bytes..filled_bytes, 0);
    };

    attempt.result.phases.transfer = monotonic() - started_at;
    if let Some(response) = &mut attempt.result.response {
        response.body_bytes = body_bytes;
    }
    outcome
}

/// Of the headers that a check reads. The others are dropped as they arrive.
const HEAD_BYTES_MAX: usize = 64 << 10;
const BODY_BYTES_MAX: u64 = 64 << 20;
const READ_BYTES: usize = 16 << 10;
