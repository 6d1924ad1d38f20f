//! What the routes for log queries share: the engine for a call, and Loki's formats and defaults of parameters.

use crate::LogServices;
use crate::query_service::LogQueryCaller;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;
use std::ops::Range;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::log_paths::{CATEGORIZE_PARAM, LogRequestKind};
use strobe_broker_base::http::response;
use strobe_broker_base::system::query_memory::ShortagePolicy;
use strobe_logql::syntax::parse_duration_ns;
use strobe_logql::{Direction, LabelEncoding, LogEngine};
use strobe_wire::message::ApiResponse;

#[derive(Default, Deserialize, JsonSchema)]
pub(super) struct RangeParams {
    /// The start, inclusive: Unix nanoseconds or seconds, or RFC 3339.
    pub(super) start: Option<String>,
    /// The end, exclusive. The default is now.
    pub(super) end: Option<String>,
    /// Without `start`, how long before the end the range begins.
    pub(super) since: Option<String>,
}

impl RangeParams {
    pub(super) fn resolve(&self, now_ns: i64, default_ns: i64) -> Result<Range<i64>, ServiceError> {
        let end_ns = optional_time("end", self.end.as_deref())?.unwrap_or(now_ns);
        let since_ns = optional_duration("since", self.since.as_deref())?.unwrap_or(default_ns);
        let start_ns = optional_time("start", self.start.as_deref())?;
        Ok(start_ns.unwrap_or_else(|| end_ns.min(now_ns).saturating_sub(since_ns))..end_ns)
    }
}

/// Runs `query` on an engine that sees only what the requester may see.
pub(super) fn with_engine<T>(
    call: &ServiceCall<'_, LogServices>,
    query: impl FnOnce(&LogEngine<'_>) -> Result<T, ServiceError>,
) -> Result<T, ServiceError> {
    let is_tail_poll = LogRequestKind::of_request(call.request) == Some(LogRequestKind::TailPoll);
    let caller = LogQueryCaller { handle: call.caller, scope: call.scope(), is_tail_poll };
    // Two brokers could otherwise wait for each other's part of a query.
    let may_wait = !is_tail_poll && call.request.path.starts_with("/loki/");
    call.services.queries.run_with(
        if may_wait { ShortagePolicy::Wait } else { ShortagePolicy::Proceed },
        caller,
        query,
    )
}

pub(super) fn json_response(body: Vec<u8>) -> ApiResponse {
    response::new(200, response::JSON, body)
}

pub(super) fn label_encoding(call: &ServiceCall<'_, LogServices>) -> LabelEncoding {
    match call.form.has_flag(CATEGORIZE_PARAM) {
        true => LabelEncoding::Categorized,
        false => LabelEncoding::Flat,
    }
}

pub(super) fn direction(text: Option<&str>) -> Result<Direction, ServiceError> {
    match text.map(str::to_ascii_lowercase).as_deref() {
        None | Some("backward") => Ok(Direction::Backward),
        Some("forward") => Ok(Direction::Forward),
        Some(other) => Err(bad_value("direction", other, "forward or backward")),
    }
}

/// Returns the step that was asked for, or else whole seconds that give about 250 points.
pub(super) fn step_ns(text: Option<&str>, range: &Range<i64>) -> Result<i64, ServiceError> {
    let default_s = (range.end.saturating_sub(range.start) / DEFAULT_STEPS / SECOND_NS).max(1);
    match optional_duration("step", text)? {
        Some(0) => Err(bad_value("step", text.unwrap_or_default(), "greater than zero")),
        step_ns => Ok(step_ns.unwrap_or(default_s * SECOND_NS)),
    }
}

pub(super) fn optional_time(name: &str, text: Option<&str>) -> Result<Option<i64>, ServiceError> {
    let expected = "Unix nanoseconds, Unix seconds or RFC 3339, between the years 1678 and 2261";
    text.map(|text| time_ns(text).ok_or_else(|| bad_value(name, text, expected))).transpose()
}

pub(super) fn optional_duration(
    name: &str,
    text: Option<&str>,
) -> Result<Option<i64>, ServiceError> {
    let parse = |text: &str| {
        let ns = decimal_seconds_ns(text).or_else(|| parse_duration_ns(text)).filter(|ns| *ns >= 0);
        ns.ok_or_else(|| bad_value(name, text, "seconds, or a duration such as 5m"))
    };
    text.map(parse).transpose()
}

fn time_ns(text: &str) -> Option<i64> {
    match text.parse::<i64>() {
        // As nanoseconds, ten digits would be the first ten seconds of 1970.
        Ok(ns) if ns.unsigned_abs() > UNIX_SECONDS_MAX => Some(ns),
        _ => decimal_seconds_ns(text)
            .or_else(|| i64::try_from(text.parse::<Timestamp>().ok()?.as_nanosecond()).ok()),
    }
}

/// Parses digit by digit, since a float would move a time by hundreds of nanoseconds.
fn decimal_seconds_ns(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !whole.ends_with(|c: char| c.is_ascii_digit()) && fraction.is_empty()
        || !fraction.bytes().all(|byte| byte.is_ascii_digit())
    {
        return None;
    }
    format!("{whole}{fraction:0<9.9}").parse().ok()
}

pub(super) const HOUR_NS: i64 = 3600 * SECOND_NS;
pub(super) const DEFAULT_LIMIT: usize = 100;
pub(super) const UNIX_SECONDS_MAX: u64 = 9_999_999_999;
const SECOND_NS: i64 = 1_000_000_000;
const DEFAULT_STEPS: i64 = 250;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_keep_their_nanoseconds() {
        for (text, wanted) in [
            ("1709209859123456789", Some(1_709_209_859_123_456_789)),
            ("1709209859.1234567891", Some(1_709_209_859_123_456_789)),
            ("2024-02-29T14:30:59.123456789+02:00", Some(1_709_209_859_123_456_789)),
            ("1709209859", Some(1_709_209_859_000_000_000)),
            ("-1.5", Some(-1_500_000_000)),
            ("0", Some(0)),
        ] {
            assert_eq!(time_ns(text), wanted, "{text}");
        }
        for bad in ["", ".", "-", "1.é", "1e9", "NaN", "9999999999", "2024-02-29T14:30:59"] {
            assert_eq!(time_ns(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_step_is_seconds_or_a_duration() {
        let step = |text| step_ns(text, &(0..HOUR_NS)).ok();
        assert_eq!(step(None), Some(14 * SECOND_NS));
        for text in ["90", "90.000000", "90000ms", "1m30s"] {
            assert_eq!(step(Some(text)), Some(90 * SECOND_NS), "{text}");
        }
        for bad in ["0", "0s", "-1", "soon"] {
            assert_eq!(step(Some(bad)), None, "{bad}");
        }
    }

    #[test]
    fn since_counts_from_now_if_the_end_is_in_the_future() {
        let params = |end: &str| RangeParams {
            end: Some(end.into()),
            since: Some("10s".into()),
            start: None,
        };
        assert_eq!(params("50").resolve(100 * SECOND_NS, 0).unwrap().start, 40 * SECOND_NS);
        assert_eq!(params("500").resolve(100 * SECOND_NS, 0).unwrap().start, 90 * SECOND_NS);
    }
}
