//! A request to a service, and its answer.

use crate::notify::attempt::{deferred, rejected, unanswered};
use serde_json::Value;
use std::collections::BTreeMap;
use strobe_rules::notification::DeliveryOutcome;
use ureq::http::StatusCode;

pub(crate) use strobe_broker_base::http::client::{encode_form, without_empty};

pub(crate) struct ServiceRequest {
    pub method: String,
    pub url: String,
    /// By their names in small letters.
    pub headers: BTreeMap<String, String>,
    pub body: String,
}

pub(crate) struct ServiceAnswer {
    pub status: StatusCode,
    pub retry_after_ms: Option<i64>,
    /// From Discord's `X-RateLimit-Reset-After`, whose unit does not depend on the version of its API.
    pub reset_after_ms: Option<i64>,
    pub body: String,
    /// The body has neither broken off nor been cut.
    pub is_whole: bool,
}

impl ServiceRequest {
    pub(crate) fn post(url: &str, content_type: &'static str, body: String) -> Self {
        let request =
            Self { method: "POST".to_owned(), url: url.to_owned(), headers: BTreeMap::new(), body };
        request.with_header("content-type", content_type.to_owned())
    }

    pub(crate) fn json(url: &str, body: &Value) -> Self {
        Self::post(url, "application/json", body.to_string())
    }

    pub(crate) fn form(url: &str, fields: &Value) -> Self {
        Self::post(url, "application/x-www-form-urlencoded", encode_form(fields))
    }

    pub(crate) fn with_header(mut self, name: &str, value: String) -> Self {
        self.headers.insert(name.to_ascii_lowercase(), value);
        self
    }
}

impl ServiceAnswer {
    /// Returns the body as JSON, or null.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    pub(crate) fn text(&self) -> String {
        // The log has room only for the start of a page, such as a proxy's, and that is mostly markup.
        let after_tag = self.body.split_once("<title>").map(|(_, rest)| rest);
        let title = after_tag.and_then(|rest| rest.split_once("</title>")).map(|(title, _)| title);
        format!("HTTP {} {}", self.status, title.unwrap_or(&self.body))
    }

    /// Judges the answer by its status.
    pub(crate) fn verdict(&self) -> Result<String, DeliveryOutcome> {
        match self.status.as_u16() {
            // Services answer with the whole message and its recipient, which the log has no use for.
            200..300 => Ok(format!("HTTP {}", self.status)),
            300..400 => Err(rejected(format!(
                "HTTP {}; configure the URL that it redirects to",
                self.status
            ))),
            407 => Err(deferred(format!(
                "HTTP {}; check the credentials in the proxy URL",
                self.status
            ))),
            408 | 425 | 429 | 500.. => {
                // Every answer of Discord says when its limit resets, also if that has not been reached.
                let asked_ms = self.reset_after_ms.filter(|_| self.status == 429);
                let asked_ms = asked_ms.or(self.retry_after_ms);
                let retry_after_ms = asked_ms.map(|ms| ms.clamp(0, RETRY_AFTER_MS_MAX));
                Err(DeliveryOutcome { retry_after_ms, ..deferred(self.text()) })
            }
            _ => Err(rejected(self.text())),
        }
    }

    /// Judges the answer of a service that also reports errors with a status of success.
    pub(crate) fn verdict_by_body(&self, is_accepted: bool) -> Result<String, DeliveryOutcome> {
        let verdict = self.verdict()?;
        match (is_accepted, self.is_whole) {
            (true, _) => Ok(verdict),
            (false, true) => Err(rejected(self.text())),
            (false, false) => Err(unanswered(format!("{verdict}, but the response was cut short"))),
        }
    }
}

/// A service cannot put an alert off for longer than this. Asking too early only costs another refusal.
const RETRY_AFTER_MS_MAX: i64 = 300_000;
