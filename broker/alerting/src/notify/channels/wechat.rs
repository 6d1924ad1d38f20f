//! A message from an app of WeChat Work. Its secret is traded for a token, which is kept until it is refused.

use crate::notify::attempt::{SendAttempt, deferred, rejected};
use crate::notify::transport::http;
use crate::notify::transport::http_message::{
    ServiceAnswer, ServiceRequest, encode_form, without_empty,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Mutex;
use strobe_broker_base::system::threads::lock;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let base = attempt.settings.text("api_url").trim_end_matches('/');
    let login =
        json!({"corpid": attempt.address("corp_id")?, "corpsecret": attempt.secret("api_secret")?});
    let token_url = format!("{base}/gettoken?{}", encode_form(&login));
    let message = message(attempt)?;
    let post = |token: &str| {
        attempt.hide(token);
        let url = format!("{base}/message/send?{}", encode_form(&json!({"access_token": token})));
        http::send(attempt, ServiceRequest::json(&url, &message))
    };

    // Several codes mean that a token is no longer good, so any refusal is worth one try with a new token.
    let kept = lock(&TOKENS).get(&token_url).cloned();
    if let Some(token) = kept {
        let answer = post(&token)?;
        if answer.json()["errcode"].as_i64().is_none_or(|code| code == 0) {
            return verdict(&answer);
        }
    }
    verdict(&post(&fetch_token(attempt, token_url)?)?)
}

fn message(attempt: &SendAttempt<'_>) -> Result<Value, DeliveryOutcome> {
    let (kind, markup) = match attempt.settings.text("message_type") {
        "markdown" => ("markdown", MarkupKind::BasicMarkdown),
        // Even a text message can have an `<a>` tag.
        _ => ("text", MarkupKind::TaggedText),
    };
    Ok(without_empty(json!({
        "agentid": attempt.address("agent_id")?,
        "touser": attempt.address("to_user")?,
        "toparty": attempt.address("to_party")?,
        "totag": attempt.address("to_tag")?,
        "safe": "0",
        "msgtype": kind,
        kind: {"content": attempt.body("message", markup, TEXT_LIMIT)},
    })))
}

fn fetch_token(attempt: &SendAttempt<'_>, url: String) -> Result<String, DeliveryOutcome> {
    // Even if there is no answer, the message itself has not been sent.
    let request =
        ServiceRequest { method: "GET".to_owned(), ..ServiceRequest::form(&url, &Value::Null) };
    let answer = http::send(attempt, request).map_err(|why| deferred(why.answer))?;
    let Some(token) =
        answer.json()["access_token"].as_str().filter(|it| !it.is_empty()).map(str::to_owned)
    else {
        return verdict(&answer).and_then(|_| Err(rejected(answer.text())));
    };

    // Secrets that have been replaced would otherwise pile up.
    let mut tokens = lock(&TOKENS);
    if TOKENS_MAX <= tokens.len() {
        tokens.clear();
    }
    tokens.insert(url, token.clone());
    Ok(token)
}

fn verdict(answer: &ServiceAnswer) -> Result<String, DeliveryOutcome> {
    // Errors come with the status 200.
    let verdict = answer.verdict()?;
    match answer.json()["errcode"].as_i64() {
        Some(0) => Ok(verdict),
        Some(BUSY | TOO_FREQUENT) => Err(deferred(answer.text())),
        _ => Err(rejected(answer.text())),
    }
}

/// By the URL that gave them. The service limits how often one may be asked for.
static TOKENS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
const TOKENS_MAX: usize = 1000;
const TEXT_LIMIT: TextLimit = TextLimit::Bytes(2048);
const BUSY: i64 = -1;
const TOO_FREQUENT: i64 = 45_009;
