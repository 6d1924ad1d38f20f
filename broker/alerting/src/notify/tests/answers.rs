//! Answers whose status does not tell all: errors in a 200, and pauses in other units.

use super::fixture::SendFixture;
use super::mock_service::MockService;
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Rejected, Unanswered};

fn send(kind: &str, keys: &str, answer: &str) -> DeliveryOutcome {
    let service = MockService::start(&[answer]);
    SendFixture::new().send(kind, &keys.replace("MOCK", &service.url))
}

/// A mistyped Slack URL leads to a sign-in page, which also has the status 200.
#[test]
fn a_200_is_delivered_only_if_its_body_agrees() {
    let telegram = "api_url: MOCK, bot_token: t, chat_id: 1";
    let pushover = "api_url: MOCK, token: t, user_key: u";
    let victorops = "api_url: MOCK, api_key: k, routing_key: r";
    let twilio = "api_url: MOCK, provider: twilio, account: a, secret: s, from: f, to: t";
    let echo = format!(r#"{{"ok":true,"message":"{}"}}"#, "\\u00e9".repeat(80_000));
    let endless = format!(r#"{{"ok":true,"message":"{}"}}"#, "a".repeat(5 << 20));
    let mut wrong = Vec::new();
    for (kind, keys, body, status) in [
        ("slack", "api_url: MOCK", "ok", Delivered),
        ("slack", "api_url: MOCK", &echo, Delivered),
        ("slack", "api_url: MOCK", &endless, Unanswered),
        ("slack", "api_url: MOCK", "no_text", Rejected),
        ("slack", "api_url: MOCK", "<html>Sign in</html>", Rejected),
        ("slack", "api_url: MOCK", "", Rejected),
        ("slack", "api_url: MOCK", "{}", Rejected),
        ("slack", "api_url: MOCK", r#"{"ok":false,"error":"service_unavailable"}"#, Deferred),
        ("telegram", telegram, r#"{"ok":false,"description":"chat not found"}"#, Rejected),
        ("telegram", telegram, "<html>", Rejected),
        ("pushover", pushover, r#"{"status":1}"#, Delivered),
        ("pushover", pushover, r#"{"status":0,"errors":["no"]}"#, Rejected),
        ("victorops", victorops, r#"{"result":"success"}"#, Delivered),
        ("victorops", victorops, r#"{"result":"failure"}"#, Rejected),
        ("sms", twilio, r#"{"status":"queued"}"#, Delivered),
        ("sms", twilio, r#"{"status":"failed"}"#, Rejected),
    ] {
        let outcome = send(kind, keys, &format!("200 OK|{body}"));
        wrong.extend((outcome.status != status).then(|| format!("{kind} {body:.60}: {outcome:?}")));
    }
    assert_eq!(wrong, [""; 0]);
}

/// Discord sends `Retry-After: 1980` for a wait of 2 s. Read as seconds, that is half an hour.
#[test]
fn discord_is_waited_for_as_long_as_it_means() {
    let limited = r#"{"retry_after":1980}"#;
    for (path, head, body, wait_ms) in [
        ("api", "429 S\r\nRetry-After: 1980\r\nX-RateLimit-Reset-After: 1.5", limited, 1500),
        ("api", "429 S\r\nRetry-After: 1980", limited, 1980),
        ("api", "429 S\r\nRetry-After: 1980\r\nX-RateLimit-Reset-After: NaN", limited, 1980),
        ("api", "429 S\r\nRetry-After: 90", "error code: 1015", 90_000),
        ("api/v10", "429 S\r\nRetry-After: 2", r#"{"retry_after":1.98}"#, 2000),
        ("api/v10", "503 S\r\nRetry-After: 30\r\nX-RateLimit-Reset-After: 1", "", 30_000),
        ("api/v10", "429 S\r\nX-RateLimit-Reset-After: 1e18", "", 300_000),
    ] {
        let keys = format!("webhook_url: MOCK/{path}/webhooks/1/t");
        let outcome = send("discord", &keys, &format!("{head}|{body}"));
        assert_eq!(outcome.retry_after_ms, Some(wait_ms), "{path} {head}");
    }
}
