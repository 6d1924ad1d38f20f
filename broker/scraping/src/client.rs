//! Makes requests as a section of `prometheus.yml` says: authentication, headers, TLS, proxy and redirects.
//!
//! Files with secrets and certificates are read for every request, so they can be replaced without a reload.

pub use super::body::BodyLimit;
use super::body::ResponseBody;
use flate2::read::MultiGzDecoder;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use strobe_broker_base::http::client::credentials::{self, SecretFiles};
use strobe_broker_base::http::client::oauth2::{self, TokenAnswer};
use strobe_broker_base::http::client::{
    HttpRoute, RequestError, TlsSettings, encode_form, parse_url, tls_config,
};
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_config::http_settings::HttpSettings;
use strobe_config::keys::ChannelSettings;
use strobe_wire::secret_source::SecretSource;
use ureq::http::{Request, Response, StatusCode, Uri};
use ureq::{Agent, Body};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Shared by the targets of a job.
pub struct ConfiguredClient {
    http: HttpSettings,
    /// Tells its connections from those that were made before a reload.
    id: u64,
    may_redirect: bool,
    /// Takes the place of every URL's host.
    socket: Option<PathBuf>,

    tls: Mutex<Option<LoadedTls>>,
    /// With the time until which it is used. A failure is remembered too, or every target would ask in turn.
    token: Mutex<Option<(Instant, Result<String, String>)>>,
}

/// A request that a configured client is to send.
#[derive(Clone, Copy)]
pub struct OutgoingRequest<'a> {
    pub url: &'a str,
    pub headers: &'a [[&'a str; 2]],
    /// Makes it a POST.
    pub body: Option<&'a [u8]>,
    pub deadline: Instant,
    pub limit: BodyLimit,
}

/// A whole response to such a request.
pub struct ReceivedResponse {
    status: StatusCode,
    pub(super) content_type: String,
    pub(super) body: ResponseBody,
    /// The server's clock, in the response to a POST.
    pub date_ms: Option<i64>,
}

/// A connection that stays open for a target's next request.
#[derive(Debug)]
pub struct KeptConnection {
    agent: Agent,
    /// Of all that it was opened with.
    digest: u64,
}

#[derive(Clone)]
struct LoadedTls {
    settings: TlsSettings,
    /// Of the certificates that it was made from.
    digest: u64,
}

/// A request on its way through redirects.
struct RequestHop<'a> {
    config: ChannelSettings<'a>,
    request: &'a OutgoingRequest<'a>,
    uri: Uri,
    secret_headers: BTreeMap<String, String>,
}

impl ConfiguredClient {
    /// Creates a client for an `http_config`.
    pub fn new(http: &HttpSettings) -> Self {
        let id = getrandom::u64().expect("the kernel has random numbers");
        Self {
            http: http.clone(),
            id,
            may_redirect: true,
            socket: None,
            tls: Mutex::default(),
            token: Mutex::default(),
        }
    }

    /// Returns a client whose requests have credentials of their own, and so follow no redirect.
    pub(super) fn for_service(http: &HttpSettings, socket: Option<PathBuf>) -> Self {
        Self { may_redirect: false, socket, ..Self::new(http) }
    }

    /// Says which of its files cannot be read now.
    pub(super) fn unreadable_files(&self) -> Vec<String> {
        let config = self.http.settings();
        let oauth2 = config.section("oauth2");
        let sections = [
            config,
            config.section("basic_auth"),
            config.section("authorization"),
            config.section("tls_config"),
            oauth2,
            oauth2.section("tls_config"),
        ];
        let files = sections
            .into_iter()
            .flat_map(ChannelSettings::templates)
            .filter(|field| field.key.ends_with("_file"));
        files
            .filter_map(|field| self.read_file(field.text).err())
            .chain(credentials::custom_headers(self, config).err())
            .collect()
    }

    /// Fails unless the status is 200, or for a POST any success. No error quotes a secret or a body.
    pub fn send(
        &self,
        request: &OutgoingRequest<'_>,
        kept: &mut Option<KeptConnection>,
    ) -> Result<ReceivedResponse, RequestError> {
        let response = ReceivedResponse::read(self.open(request, kept)?, request)?;
        let is_good =
            response.status == 200 || request.body.is_some() && response.status.is_success();
        if is_good { Ok(response) } else { Err(RequestError::Status(response.status)) }
    }

    /// Returns a response of any status, with its body unread and without a limit.
    pub fn open(
        &self,
        request: &OutgoingRequest<'_>,
        kept: &mut Option<KeptConnection>,
    ) -> Result<Response<Body>, RequestError> {
        let config = self.http.settings();
        let secret_headers = self
            .secret_headers(request.url, request.deadline)
            .map_err(RequestError::Credentials)?;
        self.follow(
            RequestHop { config, request, uri: parse_url(request.url)?, secret_headers },
            kept,
        )
    }

    /// Returns the client's `http_config`.
    pub fn settings(&self) -> ChannelSettings<'_> {
        self.http.settings()
    }

    /// Returns the configured headers, and the configured login or else that in `url`.
    pub fn secret_headers(
        &self,
        url: &str,
        deadline: Instant,
    ) -> Result<BTreeMap<String, String>, String> {
        let config = self.http.settings();
        let mut headers = credentials::custom_headers(self, config)?;
        let login = credentials::authorization(self, config, || self.token(deadline))?;
        let login = login.or_else(|| credentials::login_in(url));
        headers.extend(login.map(|login| ("authorization".to_owned(), login)));
        Ok(headers)
    }

    /// Returns what `tls_config` says now.
    pub fn tls_settings(&self) -> Result<TlsSettings, String> {
        Ok(self.tls(self.settings().section("tls_config"))?.settings)
    }

    fn follow(
        &self,
        mut hop: RequestHop<'_>,
        kept: &mut Option<KeptConnection>,
    ) -> Result<Response<Body>, RequestError> {
        for _ in 0..REDIRECTS_MAX {
            let response = self.round_trip(&hop, kept)?;
            let status = response.status().as_u16();
            let is_redirect = matches!(status, 307 | 308)
                || matches!(status, 301..=303) && hop.request.body.is_none();
            let location = header(&response, "location");
            let may_follow = self.may_redirect && hop.config.json("follow_redirects") != false;
            if !is_redirect || location.is_empty() || !may_follow {
                return Ok(response);
            }

            let next = url::Url::parse(&hop.uri.to_string()).and_then(|base| base.join(location));
            let next = parse_url(next.map_err(RequestError::InvalidRedirect)?.as_str())?;
            if next.host() != hop.uri.host()
                || next.scheme() != hop.uri.scheme() && next.scheme_str() == Some("http")
            {
                hop.secret_headers.clear();
            }
            hop.uri = next;
        }
        Err(RequestError::TooManyRedirects(REDIRECTS_MAX))
    }

    fn round_trip(
        &self,
        hop: &RequestHop<'_>,
        kept: &mut Option<KeptConnection>,
    ) -> Result<Response<Body>, RequestError> {
        let proxy = credentials::proxy_for(self, hop.config, &hop.uri)
            .map_err(RequestError::Credentials)?;
        let tls = HttpRoute::needs_tls(proxy.as_ref(), &hop.uri)
            .then(|| self.tls(hop.config.section("tls_config")))
            .transpose()
            .map_err(RequestError::Credentials)?;
        let server = hop.uri.authority().map_or("", |it| it.as_str());
        let digest =
            xxh3_64_with_seed(server.as_bytes(), tls.as_ref().map_or(self.id, |it| it.digest));

        // The server may have closed an idle connection, which is no reason to call it down.
        if let Some(old) = kept.take().filter(|old| old.digest == digest) {
            match hop.run(&old.agent) {
                Ok(response) => {
                    *kept = Some(old);
                    return Ok(response);
                }
                Err(why @ ureq::Error::Timeout(_)) => return Err(why.into()),
                Err(_) => {}
            }
        }

        // ureq's default buffers would take 256 KiB for each target.
        let line_bytes =
            hop.secret_headers.values().map(String::len).sum::<usize>() + hop.uri.to_string().len();
        let options = Agent::config_builder()
            .input_buffer_size(HEAD_BYTES_MAX)
            .max_response_header_size(HEAD_BYTES_MAX - 1)
            .output_buffer_size(
                line_bytes + if hop.request.body.is_some() { 64 << 10 } else { 1024 },
            )
            .max_idle_age(IDLE_MAX);
        let route = match &self.socket {
            Some(path) => HttpRoute::of_socket(path.clone()),
            None => HttpRoute::new(proxy, tls.map(|it| it.settings)),
        };
        let agent = route.into_pooling_agent(options);
        let response = hop.run(&agent)?;
        *kept = Some(KeptConnection { agent, digest });
        Ok(response)
    }

    fn tls(&self, config: ChannelSettings<'_>) -> Result<LoadedTls, String> {
        let mut digest = self.id ^ u64::from(config.is_on("insecure_skip_verify"));
        for key in ["ca", "cert", "key", "server_name"] {
            digest = xxh3_64_with_seed(self.secret(config, key)?.as_bytes(), digest);
        }
        let mut known = lock(&self.tls);
        match &*known {
            Some(same) if same.digest == digest => Ok(same.clone()),
            _ => Ok(known
                .insert(LoadedTls { digest, settings: tls_config::for_http(self, config)? })
                .clone()),
        }
    }

    fn token(&self, deadline: Instant) -> Result<String, String> {
        let mut known = lock(&self.token);
        if let Some((_, token)) = known.as_ref().filter(|(until, _)| monotonic() < *until) {
            return token.clone();
        }

        let config = self.http.settings().section("oauth2");
        let post = |form: &Value, login: Option<String>| {
            let form = encode_form(form);
            let request = &OutgoingRequest {
                url: config.text("token_url"),
                headers: &[["content-type", "application/x-www-form-urlencoded"]],
                body: Some(form.as_bytes()),
                deadline,
                limit: BodyLimit::of(1 << 20),
            };
            let secret_headers =
                BTreeMap::from_iter(login.map(|it| ("authorization".to_owned(), it)));
            let response = self
                .follow(
                    RequestHop {
                        config,
                        request,
                        uri: parse_url(request.url).map_err(|why| why.to_string())?,
                        secret_headers,
                    },
                    &mut None,
                )
                .map_err(|why| why.to_string())?;
            let response =
                ReceivedResponse::read(response, request).map_err(|why| why.to_string())?;
            let json = response
                .status
                .is_success()
                .then(|| serde_json::from_slice(&response.body.bytes).unwrap_or(Value::Null));
            Ok(TokenAnswer {
                status: response.status,
                json: json.ok_or_else(|| RequestError::Status(response.status).to_string()),
            })
        };
        let token = oauth2::fetch_token(self, config, wall_ms(), &post);
        let life_s = token.as_ref().map_or(1, |it| {
            it.life_s.unwrap_or(u64::MAX).min(TOKEN_LIFE_S_MAX).saturating_sub(TOKEN_MARGIN_S)
        });
        known
            .insert((monotonic() + Duration::from_secs(life_s), token.map(|it| it.value)))
            .1
            .clone()
    }
}

impl SecretFiles for ConfiguredClient {
    fn read_file(&self, file: &str) -> Result<String, String> {
        SecretSource::parse(file)
            .relative_to(&self.http.folder)
            .read()
            .map_err(|why| why.to_string())
    }
}

impl std::fmt::Debug for ConfiguredClient {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The token is a secret.
        self.http.fmt(out)
    }
}

impl RequestHop<'_> {
    fn run(&self, agent: &Agent) -> Result<Response<Body>, ureq::Error> {
        let secret = self.secret_headers.iter().map(|(name, value)| [name.as_str(), value.trim()]);
        let head = self
            .request
            .headers
            .iter()
            .copied()
            .chain(secret)
            .fold(Request::builder().uri(&self.uri), |head, [name, value]| {
                head.header(name, value)
            });
        let left = Some(self.request.deadline.saturating_duration_since(monotonic()));
        match self.request.body {
            None => agent.run(agent.configure_request(head.body(())?).timeout_global(left).build()),
            Some(body) => agent.run(
                agent
                    .configure_request(head.method("POST").body(body)?)
                    .timeout_global(left)
                    .build(),
            ),
        }
    }
}

impl ReceivedResponse {
    /// Stands for a response with this text, in Prometheus' format.
    pub(super) fn of_page(text: String) -> Self {
        let content_type = "text/plain; version=0.0.4".to_owned();
        Self {
            status: StatusCode::OK,
            content_type,
            body: ResponseBody::of_text(text),
            date_ms: None,
        }
    }

    fn read(response: Response<Body>, request: &OutgoingRequest<'_>) -> Result<Self, RequestError> {
        let status = response.status();
        let content_type = header(&response, "content-type").to_owned();
        let date =
            request.body.and_then(|_| jiff::fmt::rfc2822::parse(header(&response, "date")).ok());
        let is_gzip = header(&response, "content-encoding").eq_ignore_ascii_case("gzip");
        let from: Box<dyn io::Read> = match response.into_body().into_reader() {
            _ if !status.is_success() => Box::new(io::empty()),
            compressed if is_gzip => Box::new(MultiGzDecoder::new(compressed)),
            plain => Box::new(plain),
        };
        Ok(Self {
            status,
            content_type,
            date_ms: date.map(|date| date.timestamp().as_millisecond()),
            body: ResponseBody::read(from, request.limit, request.deadline)?,
        })
    }
}

fn header<'r>(response: &'r Response<Body>, name: &str) -> &'r str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

const REDIRECTS_MAX: usize = 10;
const HEAD_BYTES_MAX: usize = 16 << 10;
const IDLE_MAX: Duration = Duration::from_secs(300);
const TOKEN_LIFE_S_MAX: u64 = 3600;
/// A token must not expire on its way.
const TOKEN_MARGIN_S: u64 = 10;
