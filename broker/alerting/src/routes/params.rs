//! Reads the parameters that the alerting routes share: matchers, numbers, durations and pages.

use crate::AlertingServices;
use schemars::JsonSchema;
use serde::Deserialize;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::param::RouteParam;
use strobe_rules::matcher::MatcherSet;
use strobe_wire::settings::duration_within;

/// Selects a page of a list.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct PageParams {
    /// How many entries to skip.
    offset: Option<usize>,
    /// The maximum number of entries to return.
    limit: Option<usize>,
}

/// The part of a list that is asked for.
#[derive(Clone, Copy)]
pub(super) struct ListWindow {
    pub(super) offset: usize,
    pub(crate) limit: usize,
}

/// Returns who silences or acknowledges. `purpose` is for the error.
pub(super) fn author<'a>(
    call: &'a ServiceCall<'_, AlertingServices>,
    by: Option<&'a str>,
    purpose: &str,
) -> Result<&'a str, ServiceError> {
    call.signed_in_name().map_or_else(|| required_text("by", by, purpose), Ok)
}

impl PageParams {
    pub(super) fn window(&self, default_limit: usize) -> ListWindow {
        ListWindow { offset: self.offset.unwrap_or(0), limit: self.limit.unwrap_or(default_limit) }
    }
}

impl ListWindow {
    pub(crate) fn of<T>(self, list: &[T]) -> impl Iterator<Item = &T> {
        list.iter().skip(self.offset).take(self.limit)
    }
}

/// Joins the matchers of all `filter` parameters.
pub(super) fn parse_matchers(
    filters: impl IntoIterator<Item: AsRef<str>>,
) -> Result<MatcherSet, ServiceError> {
    let mut matchers = Vec::new();
    for text in filters {
        matchers.extend(MatcherSet::parse(text.as_ref()).map_err(ServiceError::invalid)?.0);
        check_matcher_count(matchers.len())?;
    }
    let matchers = MatcherSet(matchers);
    matchers.pattern_excess().map_or(Ok(matchers), |why| Err(ServiceError::invalid(why)))
}

pub(super) fn parse_duration_ms(
    name: &str,
    text: Option<&str>,
) -> Result<Option<i64>, ServiceError> {
    let parse = |text| {
        let ms = duration_within(text, 1, DURATION_MS_MAX).ok().map(u64::cast_signed);
        ms.ok_or_else(|| bad_value(name, text, "a duration above 0, such as 30m, 4h or 2d"))
    };
    text.map(parse).transpose()
}

/// Returns a parameter that must be more than blanks. `purpose` is for the error.
pub(super) fn required_text<'a>(
    name: &str,
    text: Option<&'a str>,
    purpose: &str,
) -> Result<&'a str, ServiceError> {
    let text = text.map(str::trim).filter(|text| !text.is_empty());
    text.ok_or_else(|| ServiceError::invalid(format!("`{name}` is missing: {purpose}")))
}

pub(super) fn check_matcher_count(count: usize) -> Result<(), ServiceError> {
    match count <= MATCHERS_MAX {
        true => Ok(()),
        false => Err(ServiceError::invalid(format!(
            "a request may have at most {MATCHERS_MAX} matchers"
        ))),
    }
}

pub(super) const FILTER: RouteParam =
    RouteParam::list("filter", "Matchers, such as severity=critical. All must match.");
pub(crate) const DEFAULT_LIMIT: usize = 100;

/// Each matcher is tried on every alert while the dispatcher waits.
const MATCHERS_MAX: usize = 256;
/// 292 years, as in Prometheus.
const DURATION_MS_MAX: u64 = i64::MAX.cast_unsigned() / 1_000_000;
