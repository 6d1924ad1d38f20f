//! An SMS to one number through Twilio or Vonage. Other gateways are served by `gateway.rs`.

use crate::notify::attempt::{SendAttempt, deferred, rejected, unanswered};
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use serde_json::json;
use strobe_broker_base::http::client::credentials::basic;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

struct ShortMessage {
    account: String,
    authorization: String,
    from: String,
    to: String,
    text: String,
}

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let account = attempt.secret("account")?;
    let message = ShortMessage {
        authorization: basic(&format!("{account}:{}", attempt.secret("secret")?)),
        account,
        from: attempt.address("from")?,
        // People group the digits of a number, and the providers want E.164.
        to: attempt.address("to")?.replace([' ', '-', '(', ')'], ""),
        text: attempt.body("text", MarkupKind::Plain, TEXT_LIMIT),
    };
    // A provider's error may quote the phone number, and anybody may read the log.
    attempt.hide(&message.to);

    let base = attempt.settings.json("api_url").as_str().map(|url| url.trim_end_matches('/'));
    match attempt.settings.text("provider") {
        "twilio" => send_by_twilio(attempt, base.unwrap_or("https://api.twilio.com"), message),
        _ => send_by_vonage(attempt, base.unwrap_or("https://rest.nexmo.com"), message),
    }
}

fn send_by_twilio(
    attempt: &SendAttempt<'_>,
    base: &str,
    message: ShortMessage,
) -> Result<String, DeliveryOutcome> {
    let url = format!("{base}/2010-04-01/Accounts/{}/Messages.json", message.account);
    let form = json!({"From": message.from, "To": message.to, "Body": message.text});
    let request =
        ServiceRequest::form(&url, &form).with_header("authorization", message.authorization);
    let answer = http::send(attempt, request)?;
    answer.verdict_by_body(!matches!(
        answer.json()["status"].as_str(),
        Some("failed" | "undelivered")
    ))
}

fn send_by_vonage(
    attempt: &SendAttempt<'_>,
    base: &str,
    message: ShortMessage,
) -> Result<String, DeliveryOutcome> {
    // The GSM alphabet has all printable ASCII but the backtick.
    let is_gsm = message.text.is_ascii() && !message.text.contains('`');
    let form = json!({
        "from": message.from.trim_start_matches('+'),
        "to": message.to.trim_start_matches('+'),
        "type": if is_gsm { "text" } else { "unicode" },
        "text": message.text,
    });
    let request = ServiceRequest::form(&format!("{base}/sms/json"), &form);
    let answer = http::send(attempt, request.with_header("authorization", message.authorization))?;
    let verdict = answer.verdict()?;

    // Vonage answers 200, with a status for each part. 1, 5 and 10 say that it is busy or broken.
    let report = answer.json();
    let parts = report["messages"].as_array().ok_or_else(|| unanswered(answer.text()))?;
    match parts.iter().map(|part| part["status"].as_str()).find(|status| *status != Some("0")) {
        None => Ok(verdict),
        Some(Some("1" | "5" | "10")) => Err(deferred(answer.text())),
        Some(_) => Err(rejected(answer.text())),
    }
}

/// The most that Twilio takes.
const TEXT_LIMIT: TextLimit = TextLimit::Chars(1600);
