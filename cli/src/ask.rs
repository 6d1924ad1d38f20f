//! Sends requests to a running broker, over the control socket in its state directory or over HTTP.

use crate::error::CliError;
use crate::http::{HttpClient, HttpCredentials};
use crate::request_error::RequestError;
use crate::settings::state_dir;
use crate::waiting::{self, HEALTH_TIMEOUT, WAIT_MAX};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_broker::control;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// Which broker.
#[derive(Debug, clap::Args)]
pub(crate) struct BrokerTarget {
    /// State directory of the running broker (or `strobe up`).
    #[arg(long, value_name = "PATH", env = "STROBE_DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Connect over HTTP instead of using --dir, such as http://127.0.0.1:7800.
    #[arg(long, value_name = "URL", env = "STROBE_URL", hide_env_values = true)]
    pub(crate) url: Option<String>,
    #[command(flatten)]
    credentials: HttpCredentials,
}

/// The broker of this machine: what changes something, or looks into a host, is asked by its control socket, unless
/// both `--url` and a key are given.
#[derive(Debug, clap::Args)]
pub(crate) struct LocalBroker {
    /// State directory of the running broker (or `strobe up`).
    #[arg(long, value_name = "PATH", env = "STROBE_DIR")]
    dir: Option<PathBuf>,
    /// Most of these commands are not answered over HTTP, so their help does not offer it.
    #[arg(long, value_name = "URL", hide = true)]
    url: Option<String>,
    #[arg(long, env = "STROBE_KEY_FILE", hide = true)]
    key_file: Option<PathBuf>,
    #[arg(long, env = "STROBE_CA_FILE", hide = true)]
    ca_file: Option<PathBuf>,
}

/// Sends many short requests: over HTTP on one connection, and without a word while it waits.
pub(crate) struct PollingClient<'a> {
    to: &'a BrokerTarget,
    transport: PollTransport,
}

#[derive(serde::Deserialize)]
struct ErrorAnswer {
    error: String,
    #[serde(default)]
    is_unknown_route: bool,
    refusal: Option<RefusedCount>,
}

#[derive(serde::Deserialize)]
struct RefusedCount {
    samples: u64,
}

enum PollTransport {
    Http(HttpClient),
    Socket(PathBuf),
}

impl<'a> PollingClient<'a> {
    pub(crate) fn new(to: &'a BrokerTarget) -> Result<Self, CliError> {
        let transport = match &to.url {
            Some(url) => PollTransport::Http(HttpClient::new(url, &to.credentials)?),
            None => PollTransport::Socket(state_dir(to.dir.as_deref())?),
        };
        Ok(Self { to, transport })
    }

    /// Returns the body of the response.
    pub(crate) fn send(&self, request: ApiRequest) -> Result<String, CliError> {
        let answer = match &self.transport {
            PollTransport::Http(client) => client.ask(&request, POLL_TIMEOUT),
            PollTransport::Socket(dir) => ask_socket(dir, request, POLL_TIMEOUT),
        };
        Ok(body_or_error(self.to, &answer?)?)
    }
}

impl LocalBroker {
    /// Sends a request without a body. Returns the body of the response, or the broker's error.
    pub(crate) fn call(&self, method: &str, path: &str, query: &str) -> Result<String, CliError> {
        self.call_with_body(method, path, query, "")
    }

    /// Sends a request with a body. Returns the body of the response, or the broker's error.
    pub(crate) fn call_with_body(
        &self,
        method: &str,
        path: &str,
        query: &str,
        body: &str,
    ) -> Result<String, CliError> {
        // Over HTTP, the owner's routes do not exist.
        call_with_body(&self.target()?, method, path, query, body).map_err(|why| {
            match why.request() {
                Some(RequestError::NoRoute { .. }) if self.is_remote() => {
                    CliError::usage(NOT_OVER_HTTP)
                }
                _ => why,
            }
        })
    }

    /// Takes over the options that were typed before the subcommand.
    pub(crate) fn after(&self, outer: &BrokerTarget) -> Self {
        /// Both levels read the environment, so what differs from that was typed.
        fn typed<T: AsRef<std::ffi::OsStr> + Clone>(
            value: Option<&T>,
            variable: &str,
        ) -> Option<T> {
            value
                .filter(|value| std::env::var_os(variable).as_deref() != Some(value.as_ref()))
                .cloned()
        }
        let HttpCredentials { key_file, ca_file } = &outer.credentials;
        Self {
            dir: typed(outer.dir.as_ref(), "STROBE_DIR").or_else(|| self.dir.clone()),
            url: typed(outer.url.as_ref(), "STROBE_URL").or_else(|| self.url.clone()),
            key_file: typed(key_file.as_ref(), "STROBE_KEY_FILE").or_else(|| self.key_file.clone()),
            ca_file: typed(ca_file.as_ref(), "STROBE_CA_FILE").or_else(|| self.ca_file.clone()),
        }
    }

    fn is_remote(&self) -> bool {
        self.url.is_some()
    }

    pub(crate) fn target(&self) -> Result<BrokerTarget, CliError> {
        let credentials =
            HttpCredentials { key_file: self.key_file.clone(), ca_file: self.ca_file.clone() };
        if self.is_remote() && !credentials.has_key() {
            return Err(CliError::usage(format!("without a key in STROBE_KEY, {NOT_OVER_HTTP}")));
        }
        Ok(BrokerTarget { dir: self.dir.clone(), url: self.url.clone(), credentials })
    }
}

impl BrokerTarget {
    /// Targets the control socket in `dir`, for requests that are not served over HTTP.
    pub(crate) fn of_dir(dir: Option<PathBuf>) -> Self {
        Self { dir, url: None, credentials: HttpCredentials::default() }
    }
}

/// Sends a request without a body. Returns the body of the response, or the broker's error.
pub(crate) fn call(
    to: &BrokerTarget,
    method: &str,
    path: &str,
    query: &str,
) -> Result<String, CliError> {
    call_with_body(to, method, path, query, "")
}

/// Sends a request with a body. Returns the body of the response, or the broker's error.
pub(crate) fn call_with_body(
    to: &BrokerTarget,
    method: &str,
    path: &str,
    query: &str,
    body: &str,
) -> Result<String, CliError> {
    let request = ApiRequest {
        method: method.to_owned(),
        path: path.to_owned(),
        query: query.to_owned(),
        body: body.as_bytes().to_vec(),
        ..ApiRequest::default()
    };
    send(to, request)
}

/// Posts a form in the body, which no proxy writes to its log. Returns the body of the response.
pub(crate) fn post_form(to: &BrokerTarget, path: &str, form: String) -> Result<String, CliError> {
    let request = ApiRequest {
        method: "POST".to_owned(),
        path: path.to_owned(),
        content_type: "application/x-www-form-urlencoded".to_owned(),
        body: form.into_bytes(),
        ..ApiRequest::default()
    };
    send(to, request)
}

fn send(to: &BrokerTarget, request: ApiRequest) -> Result<String, CliError> {
    let answer = match &to.url {
        Some(url) => by_http(url, &to.credentials, request)?,
        None => by_socket(to, request)?,
    };
    Ok(body_or_error(to, &answer)?)
}

fn body_or_error(to: &BrokerTarget, answer: &ApiResponse) -> Result<String, RequestError> {
    // No route of the API answers so, but a proxy's sign-in or error page does.
    if let (Some(url), "text/html") = (&to.url, answer.content_type.as_str()) {
        let status = answer.status;
        let message =
            format!("{url} answered with a web page (status {status}), not as Strobe's API");
        return Err(RequestError::Refused { status, message });
    }

    let body = String::from_utf8_lossy(&answer.body).trim_end().to_owned();
    if matches!(answer.status, 200 | 204) {
        return Ok(body);
    }

    // The server's own sentence speaks of headers and pages, not of this command.
    if answer.status == 401 && !to.credentials.has_key() {
        return Err(RequestError::NeedsKey);
    }
    // Errors in the API's JSON format are reduced to their message. Any other body is shown as it is.
    let status = answer.status;
    Err(match serde_json::from_str::<ErrorAnswer>(&body) {
        Ok(ErrorAnswer {
            error, refusal: Some(RefusedCount { samples: samples @ 1.. }), ..
        }) => RequestError::SamplesRefused { samples, message: error },
        Ok(ErrorAnswer { error, is_unknown_route: true, .. }) => {
            RequestError::NoRoute { message: error }
        }
        Ok(ErrorAnswer { error, .. }) => RequestError::Refused { status, message: error },
        Err(_) if body.is_empty() => RequestError::Refused {
            status,
            message: format!("the server returned status {status}"),
        },
        Err(_) => RequestError::Refused { status, message: body },
    })
}

fn by_http(
    url: &str,
    credentials: &HttpCredentials,
    request: ApiRequest,
) -> Result<ApiResponse, CliError> {
    let client = HttpClient::new(url, credentials)?;
    let watcher = client.clone();

    // The socket's timeout is the longer one, so that the wait below ends first and can say why.
    let ask = move || client.ask(&request, 2 * WAIT_MAX);
    waiting::wait_for(url, ask, || watcher.ask(&health_check(), HEALTH_TIMEOUT).is_ok())
}

fn by_socket(to: &BrokerTarget, request: ApiRequest) -> Result<ApiResponse, CliError> {
    let dir = state_dir(to.dir.as_deref())?;
    let (owned_dir, whom) = (dir.clone(), format!("the broker on {}", dir.display()));
    let ask = move || ask_socket(&owned_dir, request, 2 * WAIT_MAX);
    waiting::wait_for(&whom, ask, || control::ask(&dir, health_check(), HEALTH_TIMEOUT).is_ok())
}

fn ask_socket(dir: &Path, request: ApiRequest, wait: Duration) -> Result<ApiResponse, CliError> {
    let answer = control::ask(dir, request, wait).map_err(|cause| match cause.kind() {
        // A killed broker leaves its socket file behind, which then refuses connections.
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
            RequestError::NoBroker(dir.to_owned())
        }
        io::ErrorKind::PermissionDenied => RequestError::OtherUser(dir.to_owned()),
        _ => {
            RequestError::Unreachable { server: format!("the broker on {}", dir.display()), cause }
        }
    });
    Ok(answer?)
}

/// A request that a running broker answers at once, however busy it is.
fn health_check() -> ApiRequest {
    ApiRequest { method: "GET".to_owned(), path: "/-/healthy".to_owned(), ..ApiRequest::default() }
}

/// `strobe store resume-expiry`.
pub(crate) fn resume_expiry(to: &LocalBroker) -> Result<String, CliError> {
    to.call("POST", "/api/strobe/v1/store/resume-expiry", "")
}

/// `strobe hosts revoke`.
pub(crate) fn revoke_host(to: &LocalBroker, host: &str) -> Result<String, CliError> {
    to.call("POST", "/api/strobe/v1/revoke", &format!("host={}", percent_encode(host)))
}

/// `strobe host`, `strobe burst`.
pub(crate) fn ask_host(to: &LocalBroker, what: &str, host: &str) -> Result<String, CliError> {
    to.call("POST", "/api/strobe/v1/ask", &format!("what={what}&host={}", percent_encode(host)))
}

/// Percent-encodes a value for a query string.
pub(crate) fn percent_encode(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Longer than a broker waits for another.
const POLL_TIMEOUT: Duration = Duration::from_secs(15);
const NOT_OVER_HTTP: &str = "this command is not available over HTTP (--url): run it on the broker's machine, with --dir if the \
     state directory is not the default";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_web_page_in_place_of_an_answer_names_the_server() {
        let to =
            BrokerTarget { url: Some("http://proxy".to_owned()), ..BrokerTarget::of_dir(None) };
        for status in [200, 502] {
            let page = ApiResponse {
                status,
                content_type: "text/html".to_owned(),
                body: b"<html>".to_vec(),
            };
            let why = body_or_error(&to, &page).unwrap_err().to_string();
            assert!(
                why.starts_with(&format!(
                    "http://proxy answered with a web page (status {status})"
                ))
            );
        }
    }

    #[test]
    fn expressions_survive_the_query_string() {
        assert_eq!(percent_encode("sum(a{b=\"ü\"})+1"), "sum%28a%7Bb%3D%22%C3%BC%22%7D%29%2B1");
    }
}
