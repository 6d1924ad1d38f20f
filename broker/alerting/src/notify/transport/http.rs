//! Makes a request as the channel's `http_config` says: authentication, headers, proxy, TLS, redirects.
//!
//! Each request has a connection of its own. On a reused one, a failure would not tell whether it had arrived.

use super::http_message::{ServiceAnswer, ServiceRequest};
use crate::notify::attempt::{SendAttempt, deferred, rejected, unanswered};
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_broker_base::http::client::credentials::{
    authorization, custom_headers, login_in, proxy_for,
};
use strobe_broker_base::http::client::oauth2::{TokenAnswer, fetch_token};
use strobe_broker_base::http::client::retry_after::{retry_after_ms, seconds_as_ms};
use strobe_broker_base::http::client::{BAD_URL, HttpRoute, parse_url, tls_config};
use strobe_rules::channels::ChannelSettings;
use strobe_rules::notification::DeliveryOutcome;
use ureq::http::{Request, Response, Uri};
use ureq::{Agent, Body};

/// Sends `request`, and returns the answer whatever its status is.
pub(crate) fn send(
    attempt: &SendAttempt<'_>,
    mut request: ServiceRequest,
) -> Result<ServiceAnswer, DeliveryOutcome> {
    let config = attempt.settings.section("http_config");
    request.headers.extend(custom_headers(attempt, config).map_err(deferred)?);

    // A service's own key goes before whatever `global` says for all channels.
    if !request.headers.contains_key("authorization")
        && let Some(value) =
            authorization(attempt, config, || token(attempt, config.section("oauth2")))
                .map_err(deferred)?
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

fn token(attempt: &SendAttempt<'_>, oauth2: ChannelSettings<'_>) -> Result<String, String> {
    let post = |form: &serde_json::Value, login: Option<String>| {
        let mut request = ServiceRequest::form(oauth2.text("token_url"), form);
        request.headers.extend(login.map(|it| ("authorization".to_owned(), it)));
        let answer = exchange(attempt, oauth2, request).map_err(|why| why.answer)?;
        Ok(TokenAnswer {
            status: answer.status,
            json: answer.verdict().map(|_| answer.json()).map_err(|why| why.answer),
        })
    };
    fetch_token(attempt, oauth2, attempt.request.now_ms, &post).map(|token| token.value)
}

fn exchange(
    attempt: &SendAttempt<'_>,
    config: ChannelSettings<'_>,
    mut request: ServiceRequest,
) -> Result<ServiceAnswer, DeliveryOutcome> {
    // A login in Base64 no longer looks like the password that is hidden already.
    attempt.hide(request.headers.get("authorization").map_or("", String::as_str));
    for _ in 0..=REDIRECTS_MAX {
        let uri = parse_url(&request.url).map_err(|why| rejected(why.to_string()))?;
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

        let retry_after_ms =
            header("retry-after").and_then(|text| retry_after_ms(text, attempt.request.now_ms));
        let reset_after_ms = header("x-ratelimit-reset-after").and_then(seconds_as_ms);

        // The status has come, so a body that breaks off matters only to a channel that reads it.
        let mut body = Vec::new();
        let read = response.body_mut().as_reader().take(ANSWER_BYTES_MAX).read_to_end(&mut body);
        return Ok(ServiceAnswer {
            status,
            retry_after_ms,
            reset_after_ms,
            body: String::from_utf8_lossy(&body).into_owned(),
            is_whole: read.is_ok_and(|len| (len as u64) < ANSWER_BYTES_MAX),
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
    // Plain HTTP does not wait for the system's certificates to be read.
    let proxy = proxy_for(attempt, config, uri).map_err(rejected)?;
    let tls = HttpRoute::needs_tls(proxy.as_ref(), uri)
        .then(|| tls_config::for_http(attempt, config.section("tls_config")));
    let route = HttpRoute::new(proxy, tls.transpose().map_err(deferred)?);
    let is_connected = Arc::clone(&route.is_connected);
    let agent = route.into_agent(Agent::config_builder().timeout_global(Some(attempt.time_left())));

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
            ureq::Error::Timeout(_) => attempt.timeout_text(),
            ureq::Error::Io(error) => tls_config::with_advice(&error),
            other => other.to_string(),
        };
        // Once a connection stood, the message may have arrived in spite of the error.
        match is_connected.load(Ordering::Relaxed) {
            true => unanswered(reason),
            false => deferred(format!("cannot connect: {reason}")),
        }
    })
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

const REDIRECTS_MAX: usize = 5;
/// Slack answers with the whole message, in which an escaped character may take 12 bytes.
const ANSWER_BYTES_MAX: u64 = 4 << 20;
