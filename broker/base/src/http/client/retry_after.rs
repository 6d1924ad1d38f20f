//! How long a server asks its client to wait.

use std::time::Duration;

/// Reads `Retry-After`, which is seconds or a date (RFC 9110, section 10.2.3).
pub fn retry_after_ms(text: &str, now_ms: i64) -> Option<i64> {
    seconds_as_ms(text).or_else(|| {
        Some(jiff::fmt::rfc2822::parse(text).ok()?.timestamp().as_millisecond() - now_ms)
    })
}

/// Reads seconds, which may have a fraction.
pub fn seconds_as_ms(text: &str) -> Option<i64> {
    let wait = Duration::try_from_secs_f64(text.parse().ok()?).ok()?;
    Some(i64::try_from(wait.as_micros().div_ceil(1000)).unwrap_or(i64::MAX))
}
