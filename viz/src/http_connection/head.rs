//! Parses and checks a request's head: its syntax, its bounds, and the `Host` and `Origin` policy.

#![deny(clippy::indexing_slicing)]

use super::log_targets;
use std::net::IpAddr;
use strobe_broker::api::{LOKI_TAIL_PATH, is_elasticsearch_path};
use strobe_wire::message::RequestOrigin;

use super::headers::{RequestHeaders, refusal};
use super::request::{FrontLimits, HEADERS_MAX, HostPolicy, HttpMethod, HttpRefusal, HttpRequest};
use super::sender::ConnectionPeer;
use super::sites::{check_host, check_site};

/// A head that has passed all checks.
pub(super) struct ParsedHead {
    pub(super) head: RequestHead,
    pub(super) origin: RequestOrigin,
    pub(super) client: IpAddr,
    /// A trusted proxy reports that the client uses HTTPS.
    pub(super) is_forwarded_https: bool,
    /// The size of a body that is read only to be dropped.
    pub(super) unwanted_bytes: usize,
    pub(super) tail: Option<TailHandshake>,
}

/// A WebSocket handshake for a log tail.
pub(crate) struct TailHandshake {
    pub(crate) key: String,
    /// The query string.
    pub(crate) params: String,
}

/// What a head asks for.
#[derive(Debug)]
pub(crate) enum RequestHead {
    /// An ordinary request, whose body is still to be read. The client may expect `100 Continue` first.
    /// For a chunked body, `body_bytes` is the most that it may have.
    Request { request: HttpRequest, body_bytes: usize, is_chunked: bool, expects_continue: bool },
    /// A WebSocket handshake for the live stream.
    Upgrade { key: String },
}

/// Parses a whole head, with its empty line.
pub(super) fn parse(
    bytes: &[u8],
    limits: &FrontLimits,
    policy: &HostPolicy,
    peer: &ConnectionPeer,
) -> Result<ParsedHead, HttpRefusal> {
    let mut header_slots = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let header_slots =
        header_slots.get_mut(..limits.headers_max.min(HEADERS_MAX)).unwrap_or_default();
    let mut head = httparse::Request::new(header_slots);
    match head.parse(bytes) {
        Ok(httparse::Status::Complete(length)) if length == bytes.len() => {}
        Ok(_) => return refusal(400, "a header line does not end with CR LF"),
        Err(httparse::Error::TooManyHeaders) => {
            return refusal(431, format!("more than {} headers", limits.headers_max));
        }
        Err(httparse::Error::Version) => return refusal(505, "only HTTP/1.1 is supported"),
        Err(error) => return refusal(400, format!("malformed request headers: {error}")),
    }
    let headers = RequestHeaders(head.headers);

    let method = parse_method(head.method)?;

    // `OPTIONS *` asks about the server as a whole (RFC 9110, 9.3.7).
    let target = match head.path.unwrap_or_default() {
        "*" if method == HttpMethod::Options => "/",
        target => target,
    };
    let target = log_targets::rewrite(&headers, target)?;
    check_target(&target, limits)?;

    // Health checks of load balancers use HTTP/1.0 without a Host. Browsers never do.
    let is_hostless = head.version == Some(0) && headers.all("host").next().is_none();
    let host = if is_hostless { "" } else { check_host(&headers, policy)? };
    let origin = peer.origin(&headers, host);
    check_site(&headers, method, &origin, policy)?;
    check_prefix(&headers, &target)?;

    let client = peer.client_address(&headers).ip();
    let is_forwarded_https =
        origin.is_secure && peer.is_proxy() && headers.list("x-forwarded-proto").next().is_some();
    let tail = tail_handshake(&headers, method, &target)?;
    // A job may send its log with a report. Only its end is kept, so it needs no limit.
    let is_report = target.starts_with(JOB_REPORT_PATH);
    let is_chunked = head.version == Some(1) && is_chunked(&headers);
    let report_bytes =
        if is_report && !is_chunked { content_length(&headers, usize::MAX)? } else { 0 };
    let unwanted_bytes = report_bytes.saturating_sub(JOB_MESSAGE_BYTES_MAX);
    let head = if method == HttpMethod::Get && is_live(&target) {
        RequestHead::Upgrade { key: web_socket_key(&headers, "/live")? }
    } else {
        // HTTP/1.0 connections are always closed after one response.
        let keep_alive = head.version == Some(1) && !headers.has_token("connection", "close");
        let body_bytes = match is_chunked {
            true if is_report => JOB_MESSAGE_BYTES_MAX,
            true => limits.body_bytes_max,
            false if is_report => report_bytes - unwanted_bytes,
            false => content_length(&headers, limits.body_bytes_max)?,
        };
        let expects_continue = expects_continue(&headers)?;
        let mut request = request(&headers, method, target, keep_alive)?;

        // The event loop reads the response to a handshake itself.
        if tail.is_some() {
            request.accept_encoding.clear();
        }
        RequestHead::Request { request, body_bytes, is_chunked, expects_continue }
    };
    Ok(ParsedHead { head, origin, client, is_forwarded_https, unwanted_bytes, tail })
}

fn check_target(target: &str, limits: &FrontLimits) -> Result<(), HttpRefusal> {
    if limits.target_bytes_max < target.len() {
        return refusal(
            414,
            format!("the request target exceeds {} bytes", limits.target_bytes_max),
        );
    }
    // tiny_http would close its connection on a target that is not ASCII, so refuse it here.
    if !target.starts_with('/') || !target.is_ascii() {
        return refusal(400, "the request target must be an ASCII path");
    }
    Ok(())
}

fn request(
    headers: &RequestHeaders<'_, '_>,
    method: HttpMethod,
    target: String,
    keep_alive: bool,
) -> Result<HttpRequest, HttpRefusal> {
    let text = |name| headers.one(name).map(str::to_owned);
    Ok(HttpRequest {
        method,
        target,
        content_type: text("content-type")?,
        content_encoding: text("content-encoding")?,
        accept_encoding: headers.all("accept-encoding").collect::<Vec<_>>().join(","),
        if_none_match: text("if-none-match")?,
        body: Vec::new(),
        keep_alive,
    })
}

fn tail_handshake(
    headers: &RequestHeaders<'_, '_>,
    method: HttpMethod,
    target: &str,
) -> Result<Option<TailHandshake>, HttpRefusal> {
    let (path, params) = target.split_once('?').unwrap_or((target, ""));
    match method {
        _ if path != LOKI_TAIL_PATH => Ok(None),
        HttpMethod::Options => Ok(None),
        HttpMethod::Get => {
            let key = web_socket_key(headers, path)?;
            Ok(Some(TailHandshake { key, params: params.to_owned() }))
        }
        _ => refusal(426, format!("{path} requires a WebSocket (version 13)")),
    }
}

fn parse_method(name: Option<&str>) -> Result<HttpMethod, HttpRefusal> {
    match name {
        Some("GET") => Ok(HttpMethod::Get),
        Some("HEAD") => Ok(HttpMethod::Head),
        Some("POST") => Ok(HttpMethod::Post),
        Some("PUT") => Ok(HttpMethod::Put),
        Some("OPTIONS") => Ok(HttpMethod::Options),
        Some("DELETE") => Ok(HttpMethod::Delete),
        _ => refusal(405, "this method is not supported"),
    }
}

/// Refuses a proxy's request for a directory. Only `/` is one, so the proxy has left its own path in the target.
fn check_prefix(headers: &RequestHeaders<'_, '_>, target: &str) -> Result<(), HttpRefusal> {
    let path = target.split('?').next().unwrap_or_default();
    let is_directory = path != "/" && path.ends_with('/') && !path.contains("/api/");
    if is_directory
        && !is_elasticsearch_path(path)
        && headers.all("x-forwarded-for").next().is_some()
    {
        let why = format!(
            "{path:.100} was not found; the dashboard is at /. The proxy must strip its path prefix \
             (nginx: end both location and proxy_pass with a slash)"
        );
        return refusal(404, why);
    }
    Ok(())
}

fn is_live(target: &str) -> bool {
    target.split('?').next() == Some("/live")
}

/// Checks a WebSocket handshake, and returns its key.
fn web_socket_key(headers: &RequestHeaders<'_, '_>, path: &str) -> Result<String, HttpRefusal> {
    let wants_upgrade =
        headers.has_token("upgrade", "websocket") && headers.has_token("connection", "upgrade");
    if !wants_upgrade && headers.all("sec-websocket-key").next().is_some() {
        return refusal(
            426,
            "a proxy removed the WebSocket's Upgrade or Connection header. Configure it to forward both \
             (nginx: proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header \
             Connection \"upgrade\")",
        );
    }
    if !wants_upgrade || headers.one("sec-websocket-version")? != "13" {
        return refusal(426, format!("{path} requires a WebSocket (version 13)"));
    }

    let key = headers.one("sec-websocket-key")?;
    let base64 = |b: u8| b.is_ascii_alphanumeric() || b == b'+' || b == b'/';
    let is_valid_key =
        key.len() == 24 && key.strip_suffix("==").is_some_and(|inner| inner.bytes().all(base64));
    if !is_valid_key {
        return refusal(400, "Sec-WebSocket-Key must be 16 bytes in base64");
    }

    if headers.all("content-length").any(|length| length != "0") {
        return refusal(400, "a WebSocket handshake must not have a body");
    }
    Ok(key.to_owned())
}

fn is_chunked(headers: &RequestHeaders<'_, '_>) -> bool {
    headers.one("transfer-encoding").is_ok_and(|name| name.eq_ignore_ascii_case("chunked"))
        && headers.all("content-length").next().is_none()
}

fn content_length(headers: &RequestHeaders<'_, '_>, max: usize) -> Result<usize, HttpRefusal> {
    // With two ways to find the end, a proxy before us may see the request end elsewhere than we do.
    if headers.all("transfer-encoding").next().is_some() {
        return refusal(
            411,
            "send either Content-Length or, in HTTP/1.1, only Transfer-Encoding: chunked",
        );
    }

    let mut lengths = headers.all("content-length");
    let Some(first) = lengths.next() else { return Ok(0) };

    // If the lengths differ, a proxy before us may see the request end elsewhere than we do.
    if lengths.any(|other| other != first) {
        return refusal(400, "conflicting Content-Length headers");
    }

    // `parse` alone would accept a leading `+`.
    if first.is_empty() || !first.bytes().all(|b| b.is_ascii_digit()) {
        return refusal(400, "Content-Length is not a number");
    }

    match first.parse::<usize>() {
        Ok(length) if length <= max => Ok(length),
        _ => refusal(413, format!("the body exceeds {max} bytes")),
    }
}

fn expects_continue(headers: &RequestHeaders<'_, '_>) -> Result<bool, HttpRefusal> {
    match headers.one("expect")? {
        "" => Ok(false),
        other if other.eq_ignore_ascii_case("100-continue") => Ok(true),
        _ => refusal(417, "only Expect: 100-continue is supported"),
    }
}

const JOB_MESSAGE_BYTES_MAX: usize = 4096;
pub(crate) const JOB_REPORT_PATH: &str = "/api/strobe/v1/ping/";
