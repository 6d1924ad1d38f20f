//! Makes a request as the channel's `http_config` says: authentication, headers, proxy, TLS, redirects.
//!
//! Each request has a connection of its own. On a reused one, a failure would not tell whether it had arrived.

use super::http_message::{ServiceAnswer, ServiceRequest, without_empty};
use super::tls;
use crate::api::form::percent_decode;
use crate::http_client::encode_component;
use crate::notify::attempt::{SendAttempt, deferred, rejected, unanswered};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_rules::channels::ChannelSettings;
use strobe_rules::notification::DeliveryOutcome;
use ureq::http::{Request, Response, Uri};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectionDetails, Connector, DefaultConnector, Transport};
use ureq::{Agent, Body, Proxy};

/// Notes that a connection stands. One thread sets and reads the flag, so its ordering carries nothing.
#[derive(Debug)]
struct ConnectionWatcher(Arc<AtomicBool>);

/// Sends `request`, and returns the answer whatever its status is.
pub(in crate::notify) fn send(
    attempt: &SendAttempt<'_>,
    mut request: ServiceRequest,
) -> Result<ServiceAnswer, DeliveryOutcome> {
    let config = attempt.settings.section("http_config");
    let headers = config.section("http_headers");
    for name in headers.templates().map(|field| field.key) {
        let header = headers.section(name);
        let inline = [header.texts("values"), header.texts("secrets")].concat();
        let inline = inline.into_iter().map(|value| Ok(value.to_owned()));
        let from_files = header.texts("files").into_iter().map(|file| attempt.read_file(file));
        let values: Vec<_> = inline.chain(from_files).collect::<Result<_, _>>()?;
        values.iter().for_each(|value| attempt.hide(value));
        request = request.with_header(name, values.join(", "));
    }

    // A service's own key goes before whatever `global` says for all channels.
    if !request.headers.contains_key("authorization")
        && let Some(value) = authorization(attempt, config)?
    {
        request = request.with_header("authorization", value);
    }
    if let Some(login) = login_in(&request.url) {
        request.headers.entry("authorization".to_owned()).or_insert(login);
    }

    // By this key, a service can recognise a message that is sent again.
    let id = &attempt.request.notification.id;
    request.headers.entry("idempotency-key".to_owned()).or_insert_with(|| id.clone());
    exchange(attempt, config, request)
}

/// Returns the `Authorization` header for `user:password`.
pub(in crate::notify) fn basic(login: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(login))
}

/// Returns the `Authorization` header for the user and password in a URL. ureq would not undo their escapes.
fn login_in(url: &str) -> Option<String> {
    let (login, _) = url.split_once("://")?.1.split(['/', '?', '#']).next()?.rsplit_once('@')?;
    let colon = if login.contains(':') { "" } else { ":" };
    // A plus sign stands for a space only in a form, and has to survive in a password.
    Some(basic(&(percent_decode(&login.replace('+', "%2B")).ok()? + colon)))
}

/// Parses a URL as people write it, with spaces, quotes and any alphabet in its query.
fn parse_url(url: &str) -> Result<Uri, DeliveryOutcome> {
    let encode = |next: char| match next.is_ascii_graphic() && !"\"<>`".contains(next) {
        true => next.to_string(),
        false => encode_component(&next.to_string()),
    };
    url.chars().map(encode).collect::<String>().parse().map_err(|_| rejected(BAD_URL))
}

fn authorization(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
) -> Result<Option<String>, DeliveryOutcome> {
    let secret = |section, key| attempt.secret_in(config.section(section), key);
    Ok(Some(if config.has("basic_auth") {
        basic(&format!(
            "{}:{}",
            secret("basic_auth", "username")?,
            secret("basic_auth", "password")?
        ))
    } else if config.has("authorization") {
        let scheme = config.section("authorization").json("type").as_str().unwrap_or("Bearer");
        format!("{scheme} {}", secret("authorization", "credentials")?)
    } else if config.has("bearer_token") {
        format!("Bearer {}", attempt.secret_in(config, "bearer_token")?)
    } else if config.has("oauth2") {
        // However this fails, the message itself has not been sent.
        let token = fetch_token(attempt, config.section("oauth2"));
        format!(
            "Bearer {}",
            token.map_err(|why| deferred(format!("no OAuth2 token: {}", why.answer)))?
        )
    } else {
        return Ok(None);
    }))
}

/// Trades the client's credentials for a token (RFC 6749, section 4.4).
fn fetch_token(
    attempt: &SendAttempt<'_>,
    oauth2: ChannelSettings<'_>,
) -> Result<String, DeliveryOutcome> {
    let (id, secret) = (oauth2.text("client_id"), attempt.secret_in(oauth2, "client_secret")?);
    let mut form = oauth2.json("endpoint_params").clone();
    form["grant_type"] = "client_credentials".into();
    form["scope"] = oauth2.texts("scopes").join(" ").into();
    form = without_empty(form);

    let url = oauth2.text("token_url");
    // Both parts are form-encoded before they are joined (RFC 6749, section 2.3.1).
    let login = basic(&format!("{}:{}", encode_component(id), encode_component(&secret)));
    let request = ServiceRequest::form(url, &form).with_header("authorization", login);
    let mut answer = exchange(attempt, oauth2, request)?;

    // Some servers take the credentials only in the form.
    if answer.status.is_client_error() {
        form["client_id"] = id.into();
        form["client_secret"] = secret.into();
        answer = exchange(attempt, oauth2, ServiceRequest::form(url, &form))?;
    }
    answer.verdict()?;
    let token = answer.json()["access_token"].as_str().map(str::to_owned);
    token.ok_or_else(|| deferred("the answer has no `access_token`"))
}

fn exchange(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
    mut request: ServiceRequest,
) -> Result<ServiceAnswer, DeliveryOutcome> {
    // A login in Base64 no longer looks like the password that is hidden already.
    attempt.hide(request.headers.get("authorization").map_or("", String::as_str));
    for _ in 0..=REDIRECTS_MAX {
        let uri = parse_url(&request.url)?;
        let mut response = round_trip(attempt, config, &request, &uri)?;
        let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok());

        // The other redirects turn a POST into a GET, whose success would hide that the message is lost.
        let status = response.status();
        let keeps_message = matches!(status.as_u16(), 307 | 308)
            || status.is_redirection() && request.method == "GET";
        let location = header("location")
            .filter(|_| keeps_message && config.json("follow_redirects") != false);
        if let Some(url) = location.and_then(|location| on_same_host(&uri, location)) {
            request.url = url;
            continue;
        }

        // The status has come, so a body that breaks off changes nothing.
        let retry_after_ms =
            header("retry-after").and_then(|text| retry_after_ms(text, attempt.request.now_ms));
        let mut body = Vec::new();
        let _ = response.body_mut().as_reader().take(ANSWER_BYTES_MAX).read_to_end(&mut body);
        return Ok(ServiceAnswer {
            status,
            retry_after_ms,
            body: String::from_utf8_lossy(&body).into_owned(),
        });
    }
    Err(rejected(format!("more than {REDIRECTS_MAX} redirects")))
}

fn round_trip(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
    request: &ServiceRequest,
    uri: &Uri,
) -> Result<Response<Body>, DeliveryOutcome> {
    let proxy = proxy_for(config, uri)?;
    // Redirects are left to `exchange`, which keeps the secrets from going to another host.
    let mut options = Agent::config_builder()
        .user_agent(concat!("Strobe/", env!("CARGO_PKG_VERSION")))
        .http_status_as_error(false)
        .max_redirects(0)
        .timeout_global(Some(attempt.time_left()));

    // Plain HTTP does not wait for the system's certificates to be read.
    if uri.scheme_str() != Some("http") || proxy.is_some() {
        options = options.tls_config(tls::for_http(attempt, config.section("tls_config"))?);
    }
    let is_connected = Arc::new(AtomicBool::new(false));
    let connector = DefaultConnector::new().chain(ConnectionWatcher(Arc::clone(&is_connected)));
    let agent =
        Agent::with_parts(options.proxy(proxy).build(), connector, DefaultResolver::default());

    let mut head = Request::builder().method(request.method.as_str()).uri(uri);
    for (name, value) in &request.headers {
        // A line break in a label must not begin another header.
        head = head.header(name, value.replace(char::is_control, " ").trim());
    }
    let result = match request.method.as_str() {
        "GET" => head.body(()).map(|whole| agent.run(whole)),
        _ => head.body(request.body.as_str()).map(|whole| agent.run(whole)),
    };

    result.map_err(|why| rejected(why.to_string()))?.map_err(|error| {
        let reason = match error {
            // This error quotes the URL.
            ureq::Error::BadUri(_) => return rejected(BAD_URL),
            ureq::Error::ConnectProxyFailed(_) => return deferred(error.to_string()),
            ureq::Error::Timeout(_) => attempt.timeout_text(),
            ureq::Error::Io(error) => tls::with_advice(error.to_string()),
            other => other.to_string(),
        };
        // Once a connection stood, the message may have arrived in spite of the error.
        match is_connected.load(Ordering::Relaxed) {
            true => unanswered(reason),
            false => deferred(format!("cannot connect: {reason}")),
        }
    })
}

fn proxy_for(config: ChannelSettings<'_>, uri: &Uri) -> Result<Option<Proxy>, DeliveryOutcome> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_ascii_lowercase();
    let is_exempt = config.text("no_proxy").split(',').any(|entry| covers(entry.trim(), &host));
    match config.text("proxy_url") {
        "" => Ok(config.is_on("proxy_from_environment").then(Proxy::try_from_env).flatten()),
        _ if is_exempt => Ok(None),
        url => Proxy::new(url).map(Some).map_err(|_| rejected("`proxy_url` is not valid")),
    }
}

/// Returns whether an entry of `no_proxy` names `host`, its domain or its IPv4 network.
fn covers(entry: &str, host: &str) -> bool {
    // With 64 bits, the shift by 32 for a network of /0 does not overflow.
    let number = |text: &str| {
        text.parse().ok().map(|address| u64::from(std::net::Ipv4Addr::to_bits(address)))
    };
    if let Some((network, bits)) = entry.split_once('/')
        && let (Some(network), Some(address), Ok(bits @ ..=32)) =
            (number(network), number(host), bits.parse::<u8>())
    {
        return (network ^ address) >> (32 - bits) == 0;
    }
    let domain = entry.trim_start_matches(['*', '.']).to_ascii_lowercase();
    // The dots keep `example.com` from covering `badexample.com`.
    entry == "*" || !domain.is_empty() && format!(".{host}").ends_with(&format!(".{domain}"))
}

/// Returns where a redirect leads, unless the request's secrets would go to another host or lose their TLS.
fn on_same_host(from: &Uri, location: &str) -> Option<String> {
    // Two slashes begin the name of a host, not a path.
    if location.starts_with('/') && !location.starts_with("//") {
        return Some(format!("{}://{}{location}", from.scheme()?, from.authority()?));
    }
    let to: Uri = location.parse().ok()?;
    let keeps_tls = to.scheme() == from.scheme() || to.scheme_str() == Some("https");
    (to.host() == from.host() && keeps_tls).then(|| location.to_owned())
}

/// Reads `Retry-After`, which is seconds or a date (RFC 9110, section 10.2.3).
fn retry_after_ms(text: &str, now_ms: i64) -> Option<i64> {
    match text.parse::<i64>() {
        Ok(seconds) => Some(seconds.saturating_mul(1000)),
        Err(_) => Some(jiff::fmt::rfc2822::parse(text).ok()?.timestamp().as_millisecond() - now_ms),
    }
}

impl<In: Transport> Connector<In> for ConnectionWatcher {
    type Out = In;

    fn connect(
        &self,
        _: &ConnectionDetails<'_>,
        chained: Option<In>,
    ) -> Result<Option<In>, ureq::Error> {
        self.0.store(chained.is_some(), Ordering::Relaxed);
        Ok(chained)
    }
}

const BAD_URL: &str = "the URL is not a valid http:// or https:// address";
const REDIRECTS_MAX: usize = 5;
const ANSWER_BYTES_MAX: u64 = 256 << 10;
