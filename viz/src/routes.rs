//! What viz answers itself, and what it forwards to the broker: see [`Router::respond`].
//!
//! Everything below `/api/`, `/loki/` and `/elasticsearch` is forwarded unseen, so a new route of the broker needs no
//! change here. The one path that never gets here is the WebSocket `GET /live`, which the event loop serves.

use crate::http_connection::JOB_REPORT_PATH;
use crate::remote::unavailable;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde::Serialize;
use std::io::{self, Write as _};
use std::sync::Arc;
use strobe_broker::api::{LogRequestKind, WRITTEN_HEADERS, is_elasticsearch_path, is_sample_push};
use strobe_broker::dashboard::{PACKED_PARAM, PACKED_TYPE, PackedAnswer};
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer, ResponseHeader};
use strobe_wire::pki;

use crate::assets::{self, Asset};
use crate::backend::{BrokerBackend, CallerHandle, get_request};
use crate::clock::wall_s;
use crate::counters::VizCounters;
use crate::http_connection::{AttemptId, HttpMethod, OWN_PAGE, RequestHead};
use crate::refusals::RefusedAttempts;
use crate::relay::HttpResponse;
use crate::streamed_body::StreamedBody;
use crate::tls::{SharedTls, TlsSetup};
use strobe_wire::message::RequestOrigin;

/// Answers requests, on a worker's thread.
#[derive(Clone)]
pub(crate) struct Router {
    pub(crate) backend: BrokerBackend,
    pub(crate) counters: Arc<VizCounters>,
    pub(crate) refused_attempts: Arc<RefusedAttempts>,
    pub(crate) tls: SharedTls,
}

/// Who makes a request, and which forms of the response they accept or have already.
pub(crate) struct RequestContext {
    pub(crate) origin: RequestOrigin,
    pub(crate) caller: CallerHandle,
    pub(crate) accept_encoding: String,
    pub(crate) if_none_match: String,
}

/// The response of `/-/refusal`.
#[derive(Serialize)]
struct RefusalReason {
    reason: Option<String>,
}

/// The response of `/-/certificate`.
#[derive(Serialize)]
struct CertificateStatus {
    source: &'static str,
    expires_s: Option<u64>,
    ends_soon: bool,
    authority_sha256: Option<String>,
}

impl Router {
    /// Answers a request. Blocks for as long as the broker does.
    pub(crate) fn respond(&self, request: ApiRequest, context: &RequestContext) -> HttpResponse {
        let is_about_logs = LogRequestKind::of(&request.method, &request.path).is_some();
        match request.path.as_str() {
            // There are no CORS headers: pages of other sites are not let in.
            _ if request.method == "OPTIONS" => HttpResponse::new(204, Vec::new())
                .header("Allow", "GET, HEAD, POST, PUT, DELETE, OPTIONS"),
            // Elasticsearch's clients refuse a server that does not send this header.
            path if is_elasticsearch_path(path) => {
                self.forward(request, context).header("X-Elastic-Product", "Elasticsearch")
            }
            path if path.starts_with("/metrics/job/")
                || path.starts_with("/metrics/job@base64/") =>
            {
                text(404, NO_PUSHGATEWAY)
            }
            path if is_about_logs || is_sample_push(path) => self.forward(request, context),
            path if matches!(&*request.method, "PUT" | "DELETE") && !path.starts_with("/api/") => {
                text(405, "PUT and DELETE are supported only under /api/.\n")
                    .header("Allow", "GET, HEAD, POST, OPTIONS")
            }
            // Loki's ruler has its lists of rules and alerts under /prometheus.
            path if matches!(path, "/federate" | "/query" | "/-/reload" | "/-/writable")
                || path.starts_with("/api/")
                || path.starts_with("/prometheus/api/") =>
            {
                self.forward(request, context)
            }
            // A sender would take a page for its acknowledgement. Probes may use any method, but bring no data.
            path if request.method == "POST"
                && (!request.body.is_empty() || assets::find(path).is_some()) =>
            {
                text(405, NO_POST).header("Allow", "GET, HEAD, OPTIONS")
            }
            "/-/healthy" => text(200, "Strobe viz is healthy.\n"),
            "/-/ready" => self.readiness(context, "Strobe viz is ready.\n"),
            // InfluxDB's clients check this before they write.
            "/ping" => HttpResponse::new(204, Vec::new()).header("X-Influxdb-Version", "1.8.0"),
            "/health" => json_response(&serde_json::json!({"name": "strobe", "status": "pass"})),
            // Loki's path and answer.
            "/ready" => self.readiness(context, "ready\n"),
            // Every TLS handshake shows both anyway, so they need no sign-in.
            "/-/certificate" => certificate_status(self.tls.current().as_deref()),
            "/authority.crt" => authority_file(self.tls.current().as_deref()),
            "/-/refusal" => self.refusal(&request.query),
            "/metrics" => self.metrics(context),
            path => match assets::find(path) {
                Some(asset) => file(asset, context),
                None => text(404, "Not found; the dashboard is at /.\n"),
            },
        }
    }

    fn forward(&self, mut request: ApiRequest, context: &RequestContext) -> HttpResponse {
        if matches!(&*request.path, "/api/v1/query" | "/api/v1/query_range") {
            request.query.extend(["&", PACKED_PARAM, "=1"]);
        }

        let answer = self.backend.api_from(request, &context.origin, &context.caller);
        let response = match &*answer.response.content_type {
            PACKED_TYPE => stream(answer.response.body, context),
            _ => compress(answer.response, context),
        };
        with_headers(response, &answer.headers)
            .header("Cache-Control", "no-store")
            .header("Vary", "Accept-Encoding")
    }

    fn readiness(&self, context: &RequestContext, ready: &str) -> HttpResponse {
        if let Some(why) = self.backend.trouble() {
            return text(503, &format!("{why}\n"));
        }

        let own = self.backend.api(get_request("/-/ready"), &context.caller);
        if matches!(own.status, 502 | 504) {
            return text(503, "the broker did not answer\n");
        }
        // The route answers in text. An error in JSON is for a full queue, of a broker that is serving.
        if own.status == 503 && own.content_type != "application/json" {
            return text(503, &String::from_utf8_lossy(&own.body));
        }

        text(200, ready)
    }

    /// Tells a page why its WebSocket was refused. It needs no sign-in, just as the refusal needed none.
    fn refusal(&self, query: &str) -> HttpResponse {
        let reason = AttemptId::of_query(query).and_then(|id| self.refused_attempts.reason(id));
        json_response(&RefusalReason { reason })
    }

    /// Viz's own metrics, followed by the broker's if they can be had.
    fn metrics(&self, context: &RequestContext) -> HttpResponse {
        let mut text = self.counters.exposition();
        if let Some(tls) = self.tls.current() {
            let name = "strobe_viz_certificate_expiry_timestamp_seconds";
            text += &format!("# HELP {name} Expiry time of the HTTPS certificate.\n");
            text += &format!("# TYPE {name} gauge\n{name} {}\n", tls.expires_s);
        }
        let mut body = text.into_bytes();

        // The broker's answer is also the permission to see viz's part.
        let answer =
            self.backend.api_from(get_request("/metrics"), &context.origin, &context.caller);
        match answer.response.status {
            200 => body.extend_from_slice(&answer.response.body),
            401 | 403 | 429 => return broker_refusal(answer),
            _ if context.origin.asks_sign_in => return broker_refusal(answer),
            _ => {}
        }

        let content_type = "text/plain; version=0.0.4; charset=utf-8".to_owned();
        compress(ApiResponse { status: 200, content_type, body }, context)
            .header_if(context.origin.asks_sign_in, "Cache-Control", "no-store")
            .header("Vary", "Accept-Encoding")
    }
}

/// Passes on the broker's refusal of a question that viz has asked in a client's name.
pub(crate) fn broker_refusal(answer: HttpAnswer) -> HttpResponse {
    let ApiResponse { status, content_type, body } = answer.response;
    with_headers(HttpResponse::new(status, body), &answer.headers)
        .header("Content-Type", &content_type)
        .header("Cache-Control", "no-store")
}

/// Answers a request in plain HTTP to a port of HTTPS.
pub(crate) fn plain_http_response(head: &RequestHead, origin: &RequestOrigin) -> HttpResponse {
    let why = "This port uses HTTPS: change http:// to https:// in the URL.\n";

    // A program with a key is not redirected: it would work, and send its key in the clear for ever.
    // Nor is a job's report: curl follows no redirect, and would exit with 0.
    if let RequestHead::Request { request, .. } = head
        && !request.target.starts_with(JOB_REPORT_PATH)
        && matches!(request.method, HttpMethod::Get | HttpMethod::Head)
        && origin.authorization.is_empty()
        && !origin.host.is_empty()
    {
        // The host has been checked, and the target begins with a slash, so this leads to no other site.
        let location = format!("https://{}{}", origin.host, request.target);
        return text(307, why).header("Location", &location);
    }

    // A remote-write sender keeps its samples after a 5xx, and drops them after a 4xx.
    text(503, why)
}

fn with_headers(response: HttpResponse, headers: &[ResponseHeader]) -> HttpResponse {
    // A fixed list keeps the framing of the response and the security policy in viz's hands.
    headers
        .iter()
        .filter(|header| {
            BROKER_HEADERS
                .iter()
                .chain(&WRITTEN_HEADERS)
                .any(|name| header.name.eq_ignore_ascii_case(name))
        })
        .fold(response, |response, header| response.header(&header.name, &header.value))
}

fn certificate_status(tls: Option<&TlsSetup>) -> HttpResponse {
    json_response(&CertificateStatus {
        source: tls.map_or("none", |tls| if tls.authority.is_some() { "fleet" } else { "files" }),
        expires_s: tls.map(|tls| tls.expires_s),
        ends_soon: tls.is_some_and(|tls| tls.ends_soon(wall_s())),
        authority_sha256: tls.and_then(TlsSetup::authority_fingerprint),
    })
}

fn json_response(body: &impl Serialize) -> HttpResponse {
    HttpResponse::new(200, serde_json::to_vec(body).unwrap_or_default())
        .header("Content-Type", "application/json")
        .header("Cache-Control", "no-store")
}

fn authority_file(tls: Option<&TlsSetup>) -> HttpResponse {
    let Some(der) = tls.and_then(|tls| tls.authority.as_ref()) else {
        return text(404, "This dashboard has no certificate from the fleet's CA.\n");
    };
    HttpResponse::new(200, pki::pem("CERTIFICATE", der).into_bytes())
        .header("Content-Type", "application/x-x509-ca-cert")
        .header("Cache-Control", "no-store")
}

fn file(asset: &Asset, context: &RequestContext) -> HttpResponse {
    let etag = format!("\"{}\"", asset.etag);

    // The comparison is weak: a proxy that compresses the file may have put `W/` before our tag.
    let mut cached = context.if_none_match.split(',').map(str::trim);
    let is_cached = cached.any(|tag| tag == "*" || tag.trim_start_matches("W/") == etag);
    let gzipped = asset.gzip.filter(|_| !is_cached && accepts_gzip(&context.accept_encoding));

    let response = match is_cached {
        true => HttpResponse::new(304, Vec::new()),
        false => HttpResponse::new(200, gzipped.unwrap_or(asset.body).to_vec()),
    };

    // Browsers send this cookie back only with requests of this site's pages. Behind a proxy that rewrites
    // `Host`, nothing else tells those from the requests of other sites.
    let cookie = format!("{OWN_PAGE}=1; SameSite=Strict; HttpOnly");
    response
        .header("Content-Type", assets::content_type(asset.path))
        .header_if(gzipped.is_some(), "Content-Encoding", "gzip")
        .header("Cache-Control", assets::cache_control(asset.path))
        .header("ETag", &etag)
        .header("Vary", "Accept-Encoding")
        .header_if(asset.path == "/index.html", "Set-Cookie", &cookie)
}

fn text(status: u16, body: &str) -> HttpResponse {
    HttpResponse::new(status, body.into())
        .header("Content-Type", "text/plain; charset=utf-8")
        .header("Cache-Control", "no-store")
}

fn stream(packed: Vec<u8>, context: &RequestContext) -> HttpResponse {
    let Some(answer) = PackedAnswer::open(packed) else {
        return compress(unavailable(502, "the broker's answer is malformed"), context);
    };
    let is_gzipped = accepts_gzip(&context.accept_encoding);
    HttpResponse::streaming(StreamedBody::new(answer, is_gzipped))
        .header("Content-Type", "application/json")
        .header_if(is_gzipped, "Content-Encoding", "gzip")
}

/// Gzips the body if the client accepts that and it is large enough to gain.
fn compress(response: ApiResponse, context: &RequestContext) -> HttpResponse {
    let ApiResponse { status, content_type, body } = response;
    let is_wanted = GZIP_BYTES_MIN <= body.len() && accepts_gzip(&context.accept_encoding);
    let gzipped = if is_wanted { gzip(&body).ok() } else { None };

    let is_gzipped = gzipped.is_some();
    HttpResponse::new(status, gzipped.unwrap_or(body))
        .header("Content-Type", &content_type)
        .header_if(is_gzipped, "Content-Encoding", "gzip")
}

/// Compresses at the fastest level, since a response is sent only once.
fn gzip(body: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(body.len() / 4), Compression::fast());
    encoder.write_all(body)?;
    encoder.finish()
}

fn accepts_gzip(accepted: &str) -> bool {
    accepted.split(',').any(|coding| {
        let (name, quality) = coding.split_once(';').unwrap_or((coding, ""));

        // A quality of zero means "not acceptable".
        let refused = matches!(quality.trim(), "q=0" | "q=0.0" | "q=0.00" | "q=0.000");
        ["gzip", "*"].iter().any(|known| name.trim().eq_ignore_ascii_case(known)) && !refused
    })
}

const NO_POST: &str = "This path takes no POST. Send remote-write to /api/v1/write, Loki's push to /loki/api/v1/push, \
    OTLP to /v1/metrics and /v1/logs, and Influx lines to /write.\n";
const NO_PUSHGATEWAY: &str = "Strobe is not a Pushgateway. Keep yours, and scrape it with honor_labels: true. \
    To be told when a cron job fails or is late, add a job check instead.\n";
/// The headers that the broker may add to a response.
const BROKER_HEADERS: [&str; 5] =
    ["Set-Cookie", "Location", "Retry-After", "WWW-Authenticate", "Content-Disposition"];
/// A smaller body fits one packet anyway.
const GZIP_BYTES_MIN: usize = 1_400;
