//! The requests that `strobe logs` sends.

use crate::ask::{BrokerTarget, PollingClient, percent_encode, post_form};
use crate::client::parse_answer;
use crate::error::CliError;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use strobe_logql::{LineContext, LinePage, ResultLine, TailPage, format_key};
use strobe_wire::message::ApiRequest;

/// One broker's routes for logs.
pub(super) struct LogApi<'a> {
    to: &'a BrokerTarget,
    polls: PollingClient<'a>,
}

/// The parameters of a request.
#[derive(Clone, Default)]
pub(super) struct RequestParams(String);

#[derive(Deserialize)]
struct ContextList {
    contexts: Vec<LineContext>,
}

impl<'a> LogApi<'a> {
    pub(super) fn new(to: &'a BrokerTarget) -> Result<Self, CliError> {
        Ok(Self { to, polls: PollingClient::new(to)? })
    }

    pub(super) fn get<T: DeserializeOwned>(
        &self,
        path: &str,
        params: &RequestParams,
    ) -> Result<T, CliError> {
        parse_answer(&crate::ask::call(self.to, "GET", path, &params.0).map_err(explain)?)
    }

    pub(super) fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        params: RequestParams,
    ) -> Result<T, CliError> {
        parse_answer(&self.post_text(path, params)?)
    }

    pub(super) fn page(&self, params: RequestParams) -> Result<LinePage, CliError> {
        self.post("/api/strobe/v1/logs/lines", params)
    }

    /// Returns the context of the first few of `lines`: at least one, and as many as fit into a response.
    pub(super) fn contexts(
        &self,
        lines: &[ResultLine],
        before: usize,
        after: usize,
    ) -> Result<Vec<LineContext>, CliError> {
        let places = lines.iter().take(CONTEXTS_PER_REQUEST).map(|line| {
            let labels = line.stream.iter().map(|it| (it.name.clone(), it.value.as_str().into()));
            json!({ "stream": labels.collect::<Map<_, _>>(), "key": format_key(line.key) })
        });
        let body = json!({ "lines": places.collect::<Value>(), "before": before, "after": after });

        let path = "/api/strobe/v1/logs/context";
        let text = crate::ask::call_with_body(self.to, "POST", path, "", &body.to_string())?;
        Some(parse_answer::<ContextList>(&text)?.contexts)
            .filter(|contexts| !contexts.is_empty())
            .ok_or(CliError::AnswerLacks("context"))
    }

    pub(super) fn begin_tail(&self, params: &RequestParams) -> Result<TailPage, CliError> {
        self.get(TAIL_PATH, params)
    }

    pub(super) fn poll_tail(&self, query: &str, cursor: &str) -> Result<TailPage, CliError> {
        let request = ApiRequest {
            method: "POST".to_owned(),
            path: TAIL_PATH.to_owned(),
            content_type: "application/x-www-form-urlencoded".to_owned(),
            body: RequestParams::of_query(query).with("cursor", cursor).0.into_bytes(),
            ..ApiRequest::default()
        };
        parse_answer(&self.polls.send(request)?)
    }

    pub(super) fn post_text(&self, path: &str, params: RequestParams) -> Result<String, CliError> {
        post_form(self.to, path, params.0).map_err(explain)
    }
}

impl RequestParams {
    pub(super) fn of_query(query: &str) -> Self {
        Self::default().with("query", query)
    }

    pub(super) fn with(self, name: &str, value: &str) -> Self {
        let separator = if self.0.is_empty() { "" } else { "&" };
        Self(format!("{}{separator}{name}={}", self.0, percent_encode(value)))
    }

    pub(super) fn with_number(self, name: &str, value: impl std::fmt::Display) -> Self {
        self.with(name, &value.to_string())
    }

    /// Adds a time or a duration as decimal seconds. An integer's unit would be guessed from its size.
    pub(super) fn with_seconds(self, name: &str, ns: i64) -> Self {
        let ns = ns.max(0);
        self.with(name, &format!("{}.{:09}", ns / 1_000_000_000, ns % 1_000_000_000))
    }
}

fn explain(why: CliError) -> CliError {
    match why.request() {
        Some(crate::request_error::RequestError::NoRoute { .. }) => {
            why.advise("this needs an administrator's key")
        }
        _ => why,
    }
}

const TAIL_PATH: &str = "/api/strobe/v1/logs/tail";
const CONTEXTS_PER_REQUEST: usize = 100;
