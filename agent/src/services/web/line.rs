//! Finds the status, the duration and the time in a line of an access log.
//!
//! | format | example |
//! |---|---|
//! | common and combined | `::1 - - [09/Jan/2027:14:00:00 +0000] "GET / HTTP/1.1" 200 615 "-" "curl" 0.004` |
//! | HAProxy | `… [09/Jan/2027:14:00:00.123] web app/a 0/0/1/2/3 200 615 - - ---- 1/1/0/0/0 0/0 "GET / HTTP/1.1"` |
//! | JSON | `{"ts":1799503200.1,"duration":0.004,"status":200}` |

use crate::collectors::container::json::JsonValue;
use memchr::{memchr, memmem, memrchr};
use strobe_log_pipeline::absolute_time_ns;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(in crate::services) struct LoggedRequest {
    pub(super) status: u16,
    pub(super) duration_s: Option<f64>,
    /// `None` if the line does not say, or lacks the zone.
    pub(super) at_ns: Option<i64>,
}

pub(in crate::services) fn parse_request(line: &[u8]) -> Option<LoggedRequest> {
    if line.starts_with(b"{") {
        return parse_json(JsonValue(line));
    }
    parse_common(line).or_else(|| parse_haproxy(line))
}

fn parse_common(line: &[u8]) -> Option<LoggedRequest> {
    let (head, rest) = line.split_at_checked(memmem::find(line, b"] \"")?)?;
    let time = head.get(memrchr(b'[', head)? + 1..)?;

    // A client chooses the request, but every server escapes its quotes.
    let mut rest = rest.get(3..)?;
    loop {
        let at = memchr::memchr2(b'"', b'\\', rest)?;
        let is_end = rest.get(at) == Some(&b'"');
        rest = rest.get(at + 2..)?;
        if is_end {
            break;
        }
    }
    let status = parse_status(rest.split(|byte| *byte == b' ').next()?)?;
    Some(LoggedRequest {
        status,
        duration_s: trailing_duration(rest),
        at_ns: absolute_time_ns(time),
    })
}

/// Finds a duration after the last quoted field, which the client has no say in: `rt=0.004`, `0.004` or `4ms`. Formats
/// that go on with quoted values, as NGINX's own example does, have `rt=` directly after a quote.
fn trailing_duration(rest: &[u8]) -> Option<f64> {
    let named = [&b"\" rt="[..], b"\" request_time="].into_iter().find_map(|key| {
        let value = rest.get(memmem::find(rest, key)? + key.len()..)?;
        parse_number(value.split(|byte| *byte == b' ').next()?)
    });
    named.or_else(|| {
        let end = rest.get(memrchr(b'"', rest).map_or(0, |at| at + 1)..)?;
        end.split(|byte| *byte == b' ').find_map(|word| match word.strip_suffix(b"ms") {
            Some(ms) => Some(parse_number(ms)? / 1e3),
            None => {
                let named =
                    word.strip_prefix(b"rt=").or_else(|| word.strip_prefix(b"request_time="));
                let seconds = named.unwrap_or(word);
                memchr(b'.', seconds).and_then(|_| parse_number(seconds))
            }
        })
    })
}

/// The status follows five timers, of which the last is the whole request's in milliseconds.
fn parse_haproxy(line: &[u8]) -> Option<LoggedRequest> {
    let mut words = line.split(|byte| *byte == b' ').filter(|word| !word.is_empty());
    let at_ns = absolute_time_ns(words.next()?);
    let is_timers = |word: &&[u8]| {
        word.iter().all(|byte| b"0123456789/+-".contains(byte))
            && word.split(|byte| *byte == b'/').count() == 5
    };
    let timers = words.by_ref().take(HAPROXY_HEAD_WORDS_MAX).find(is_timers)?;

    let duration_ms = parse_number(timers.rsplit(|byte| *byte == b'/').next()?);
    let status = parse_status(words.next()?)?;
    Some(LoggedRequest { status, duration_s: duration_ms.map(|ms| ms / 1e3), at_ns })
}

/// The keys are those of Caddy and Traefik, and the names of nginx's variables.
fn parse_json(object: JsonValue<'_>) -> Option<LoggedRequest> {
    let mut status = None;
    let mut duration_s = None;
    let mut at_ns = None;
    let mut items = object.items().map(|JsonValue(bytes)| {
        bytes.strip_prefix(b"\"").and_then(|text| text.strip_suffix(b"\"")).unwrap_or(bytes)
    });

    while let Some((key, value)) = items.next().zip(items.next()) {
        match key {
            b"status" | b"DownstreamStatus" => status = parse_status(value),
            b"duration" | b"request_time" => duration_s = parse_number(value),
            b"Duration" => duration_s = parse_number(value).map(|ns| ns / 1e9),
            b"ts" | b"time" | b"time_local" | b"time_iso8601" | b"timestamp" | b"@timestamp" => {
                at_ns = absolute_time_ns(value);
            }
            // Caddy also logs a failed request as an error, with its status.
            b"logger" if !value.starts_with(b"http.log.access") => return None,
            _ => {}
        }
    }
    Some(LoggedRequest { status: status?, duration_s, at_ns })
}

fn parse_status(digits: &[u8]) -> Option<u16> {
    str::from_utf8(digits).ok()?.parse().ok().filter(|status| (100..600).contains(status))
}

fn parse_number(digits: &[u8]) -> Option<f64> {
    let number: f64 = str::from_utf8(digits).ok()?.parse().ok()?;
    (number.is_finite() && number >= 0.0).then_some(number)
}

/// Syslog's header, the client, the time, the frontend and the server.
const HAPROXY_HEAD_WORDS_MAX: usize = 12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_formats_of_all_five_servers_are_read() {
        let head = r#"::1 - - [09/Jan/2027:15:00:00 +0100] "GET /a\" 500 1 HTTP/1.1" 502 615"#;
        let common = |end: &str| format!("{head}{end}");
        let cases = [
            (common(""), None),
            (format!("shop:443 {}", common(r#" "-" "curl 1.5 rt=9.9 7ms""#)), None),
            (common(r#" "-" "curl" 1234"#), None),
            (common(r#" "-" "curl" 0.250 0.249 ."#), Some(0.25)),
            (common(r#" "-" "curl" rt=0.250 uct="0.001" urt="0.249""#), Some(0.25)),
            (common(r#" "-" "-" 7 "app@file" "http://10.0.0.2:80" 250ms"#), Some(0.25)),
            (
                "2027-01-09T15:00:00.000000+01:00 lb haproxy[7]: 10.0.0.1:4 [09/Jan/2027:15:00:00.000] web \
                 app/a 0/0/-1/-1/+250 502 217 - - SC-- 1/1/0/0/3 0/0 \"GET / HTTP/1.1\""
                    .to_owned(),
                Some(0.25),
            ),
            (
                r#"{"ts":1799503200.0,"logger":"http.log.access.log0","request":{"status":1},"duration":0.25,"status":502}"#
                    .to_owned(),
                Some(0.25),
            ),
            (
                r#"{"DownstreamStatus":502,"Duration":250000000,"OriginStatus":0,"time":"2027-01-09T14:00:00Z"}"#
                    .to_owned(),
                Some(0.25),
            ),
            (
                r#"{"time_local":"09/Jan/2027:14:00:00 +0000","status":"502","request_time":"0.250"}"#
                    .to_owned(),
                Some(0.25),
            ),
        ];
        for (line, duration_s) in cases {
            let at_ns = Some(1_799_503_200_000_000_000);
            let wanted = LoggedRequest { status: 502, duration_s, at_ns };
            assert_eq!(parse_request(line.as_bytes()), Some(wanted), "{line}");
        }
    }

    #[test]
    fn other_lines_are_no_requests() {
        for line in [
            "2027/01/09 14:00:00 [error] 7#7: *1 connect() failed (111: Connection refused)",
            "Jan  9 14:00:00 lb haproxy[7]: 10.0.0.1:4 [09/Jan/2027:14:00:00.000] db db/a 1/0/250 502 -- 1/1/0/0/0 0/0",
            r#"{"logger":"http.log.error.log0","status":502}"#,
        ] {
            assert_eq!(parse_request(line.as_bytes()), None, "{line}");
        }
    }
}
