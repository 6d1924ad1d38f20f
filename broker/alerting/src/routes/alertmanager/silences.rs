//! Lists, creates, edits and ends silences, in Alertmanager's JSON.

use super::values::{JsonTime, is_on};
use crate::AlertingServices;
use crate::routes::params::{check_matcher_count, parse_matchers};
use crate::routes::refusal::refusal_of;
use crate::routes::silences::{end, in_listing_order};
use crate::visibility::{VisibleAlerts, confine};
use serde::Deserialize;
use serde_json::{Value, json};
use strobe_broker_base::http::body::decode_json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_rules::dispatch::{AlertDispatcher, AlertSilence, DispatchError};
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::{LabelMatcher, MatchOperator, MatcherSet};
use strobe_wire::message::ApiResponse;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a silence")]
struct PostableSilence {
    id: Option<String>,
    matchers: Vec<PostableMatcher>,
    starts_at: JsonTime,
    ends_at: JsonTime,
    created_by: String,
    comment: String,
    annotations: Option<LabelSet>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a matcher")]
struct PostableMatcher {
    name: String,
    value: String,
    #[serde(default)]
    is_regex: bool,
    /// Older clients know no negation, and leave it out.
    is_equal: Option<bool>,
}

pub(crate) fn list(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let filter = parse_matchers(call.form.all("filter"))?;
    let mut states = Vec::new();
    for state in ["active", "pending", "expired"] {
        states.extend(is_on(call, state)?.then_some(state));
    }

    call.services.alerts.read(|dispatcher, now_ms| {
        // This filter is not evaluated: a silence must have the very same matchers.
        let silences = in_listing_order(VisibleAlerts::of(dispatcher, call.scope()), now_ms)
            .into_iter()
            .filter(|silence| {
                states.contains(&silence.state(now_ms).as_str())
                    && filter.0.iter().all(|matcher| silence.matchers.0.contains(matcher))
            });
        response::json(&silences.map(|silence| gettable(dispatcher, silence, now_ms)).collect())
    })
}

pub(crate) fn show(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    call.services.alerts.read(|dispatcher, now_ms| {
        let silence = VisibleAlerts::of(dispatcher, call.scope()).silence(call.path_param)?;
        Ok(response::json(&gettable(dispatcher, silence, now_ms)))
    })?
}

pub(crate) fn post(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let posted: PostableSilence = decode_json(&call.request.body)?;
    // The count is checked first, so that no pattern of an oversized request is compiled.
    check_matcher_count(posted.matchers.len())?;
    let matchers: Result<_, String> =
        posted.matchers.iter().map(PostableMatcher::compile).collect();
    let silence = AlertSilence {
        id: posted.id.unwrap_or_default(),
        matchers: confine(call.scope(), MatcherSet(matchers.map_err(ServiceError::invalid)?))?,
        starts_ms: posted.starts_at.0,
        ends_ms: posted
            .ends_at
            .given_ms()
            .ok_or_else(|| ServiceError::invalid("`endsAt` is missing"))?,
        by: call.signed_in_name().map_or(posted.created_by, str::to_owned),
        comment: posted.comment,
        ..AlertSilence::default()
    };
    let annotations = posted.annotations.unwrap_or_default();

    let saved = call.services.alerts.change(|dispatcher, now_ms| {
        // An edit ends the old silence, which therefore has to be within the requester's scope too.
        VisibleAlerts::of(dispatcher, call.scope()).edited_by(&silence)?;
        Ok::<_, ServiceError>(dispatcher.set_annotated_silence(silence, annotations, now_ms))
    })??;
    match saved {
        Ok(id) => Ok(response::json(&json!({ "silenceID": id }))),
        // The API's clients show the reason only for 400 and 404.
        Err(DispatchError::Full(why)) => Err(ServiceError::invalid(why)),
        Err(why) => Err(refusal_of(why)),
    }
}

pub(crate) fn expire(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    end(call, call.path_param)?;
    Ok(response::new(200, response::JSON, ""))
}

impl PostableMatcher {
    fn compile(&self) -> Result<LabelMatcher, String> {
        let operator = match (self.is_regex, self.is_equal.unwrap_or(true)) {
            (false, true) => MatchOperator::Equal,
            (false, false) => MatchOperator::NotEqual,
            (true, true) => MatchOperator::Regex,
            (true, false) => MatchOperator::NotRegex,
        };
        LabelMatcher::new(&self.name, operator, &self.value)
    }
}

fn gettable(dispatcher: &AlertDispatcher, silence: &AlertSilence, now_ms: i64) -> Value {
    let matchers = silence.matchers.0.iter().map(|matcher| {
        json!({
            "name": matcher.name(),
            "value": matcher.value(),
            "isRegex": matches!(matcher.operator(), MatchOperator::Regex | MatchOperator::NotRegex),
            "isEqual": matches!(matcher.operator(), MatchOperator::Equal | MatchOperator::Regex),
        })
    });

    json!({
        "id": silence.id,
        "status": { "state": silence.state(now_ms).as_str() },
        "matchers": matchers.collect::<Value>(),
        "startsAt": JsonTime(silence.starts_ms),
        "endsAt": JsonTime(silence.ends_ms),
        "updatedAt": JsonTime(silence.updated_ms),
        "createdBy": silence.by,
        "comment": silence.comment,
        "annotations": dispatcher.silence_annotations(&silence.id),
    })
}

pub(crate) const LIST_PARAMS: &[RouteParam] = &[
    RouteParam::list("filter", "Matchers that a silence must have."),
    RouteParam::text("active", "false omits active silences."),
    RouteParam::text("pending", "false omits pending silences."),
    RouteParam::text("expired", "false omits expired silences."),
];
pub(crate) const ID_PARAMS: &[RouteParam] =
    &[RouteParam::text("id", "The id of a silence.").required()];
