//! Takes alerts from Prometheus servers, and lists alerts and their groups.

use super::receivers::{RECEIVER_MATCHERS, ReceiverMatchers};
use super::values::{JsonTime, is_on};
use crate::AlertingServices;
use crate::alert_scope::is_in;
use crate::routes::params::{FILTER, parse_matchers};
use crate::visibility::VisibleAlerts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use strobe_broker_base::http::body::decode_json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_rules::alert::ReportedAlert;
use strobe_rules::dispatch::{AlertDispatcher, AlertView, DispatchError};
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::{LabelMatcher, MatchOperator, MatcherSet};
use strobe_wire::message::ApiResponse;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an alert")]
struct PostableAlert {
    labels: LabelSet,
    annotations: Option<LabelSet>,
    #[serde(default)]
    starts_at: JsonTime,
    #[serde(default)]
    ends_at: JsonTime,
    #[serde(rename = "generatorURL")]
    generator_url: Option<String>,
}

/// Borrows from the dispatcher, so that ten thousand are written without being copied first.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GettableAlert<'a> {
    labels: &'a LabelSet,
    annotations: &'a LabelSet,
    fingerprint: String,
    starts_at: JsonTime,
    ends_at: JsonTime,
    updated_at: JsonTime,
    #[serde(rename = "generatorURL", skip_serializing_if = "str::is_empty")]
    generator_url: &'a str,
    receivers: Vec<ReceiverReference<'a>>,
    status: GettableStatus<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GettableStatus<'a> {
    state: &'static str,
    silenced_by: Vec<&'a str>,
    inhibited_by: Vec<String>,
    muted_by: Vec<&'a str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GettableGroup<'a> {
    labels: &'a LabelSet,
    route_labels: LabelSet,
    receiver: ReceiverReference<'a>,
    alerts: Vec<GettableAlert<'a>>,
}

#[derive(Serialize)]
struct ReceiverReference<'a> {
    name: &'a str,
}

/// Which alerts a client wants to see.
struct GettableFilter {
    matchers: MatcherSet,
    receiver: Option<LabelMatcher>,
    receiver_matchers: ReceiverMatchers,
    shows_active: bool,
    shows_silenced: bool,
    shows_inhibited: bool,
}

pub(crate) fn post(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let alerts: Vec<PostableAlert> = decode_json(&call.request.body)?;
    let count = alerts.len();

    // Prometheus sends unrelated alerts in one batch, so a wrong one must not keep the others out.
    let refusal = call.services.alerts.change(|dispatcher, now_ms| {
        let results = alerts.into_iter().map(|alert| match is_in(call.scope(), &alert.labels) {
            true => dispatcher.post(alert.into(), now_ms),
            false => Err(DispatchError::Invalid(format!(
                "you may only post alerts with {}",
                call.scope()
            ))),
        });
        let mut refused =
            results.zip(1..).filter_map(|(result, number)| Some((result.err()?, number)));
        let (why, number): (_, usize) = refused.next()?;
        Some(format!(
            "alert {number}: {why}; {} of {count} alerts were accepted",
            count - 1 - refused.count()
        ))
    })?;

    // Posting an alert again does no harm, so its sender may as well go on until it is saved.
    if let Some(why) = call.services.alerts.unsaved_warning() {
        return Err(ServiceError::unavailable(why));
    }
    refusal.map_or_else(
        || Ok(response::new(200, response::JSON, "")),
        |why| Err(ServiceError::invalid(why)),
    )
}

pub(crate) fn list(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let filter = GettableFilter::of(call)?;
    call.services.alerts.read(|dispatcher, now_ms| {
        let receivers = filter.receivers(dispatcher);
        let is_received = |view: &AlertView<'_>| {
            receivers
                .as_ref()
                .is_none_or(|wanted| view.receivers().iter().any(|name| wanted.contains(name)))
        };
        let visible = VisibleAlerts::of(dispatcher, call.scope());
        let alerts = visible.alerts().filter(|view| filter.shows(view) && is_received(view));
        response::serialized(
            &alerts.map(|view| gettable(visible, view, Vec::new(), now_ms)).collect::<Vec<_>>(),
        )
    })
}

pub(crate) fn groups(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    let (filter, shows_muted) = (GettableFilter::of(call)?, is_on(call, "muted")?);
    let external_url = &call.services.documents.current().settings.external_url;
    call.services.alerts.read(|dispatcher, now_ms| {
        let receivers = filter.receivers(dispatcher);
        let (visible, mut groups) = (VisibleAlerts::of(dispatcher, call.scope()), Vec::new());
        for group in dispatcher.groups() {
            let muted_by = group.muted_by();
            let is_received =
                receivers.as_ref().is_none_or(|wanted| wanted.contains(group.receiver));
            if is_received && (shows_muted || muted_by.is_empty()) {
                // A route label may print any alert of its group, so it gets only the visible ones.
                let is_visible = |view: &AlertView<'_>| is_in(visible.scope, &view.alert.labels);
                let route_labels = dispatcher.route_labels(&group, is_visible, external_url);
                let alerts = group.alerts().filter(|view| is_visible(view) && filter.shows(view));
                let alerts =
                    alerts.map(|view| gettable(visible, view, muted_by.clone(), now_ms)).collect();
                let receiver = ReceiverReference { name: group.receiver };
                groups.push(GettableGroup { labels: group.labels, route_labels, receiver, alerts });
            }
        }

        // Alertmanager puts a group with fewer labels first.
        groups.retain(|group| !group.alerts.is_empty());
        groups.sort_by_key(|group| (group.labels.0.len(), group.labels, group.receiver.name));
        response::serialized(&groups)
    })
}

impl From<PostableAlert> for ReportedAlert {
    fn from(posted: PostableAlert) -> Self {
        Self {
            labels: posted.labels,
            annotations: posted.annotations.unwrap_or_default(),
            starts_ms: posted.starts_at.0,
            ends_ms: posted.ends_at.given_ms(),
            generator_url: posted.generator_url.unwrap_or_default(),
            origin: None,
        }
    }
}

impl GettableFilter {
    fn of(call: &ServiceCall<'_, AlertingServices>) -> Result<Self, ServiceError> {
        // A matcher brings Go's syntax for patterns, and the anchors at both ends.
        let receiver = call
            .form
            .optional("receiver")
            .map(|pattern| LabelMatcher::new("receiver", MatchOperator::Regex, pattern));
        Ok(Self {
            matchers: parse_matchers(call.form.all("filter"))?,
            receiver: receiver.transpose().map_err(ServiceError::invalid)?,
            receiver_matchers: ReceiverMatchers::of(call)?,
            shows_active: is_on(call, "active")?,
            shows_silenced: is_on(call, "silenced")?,
            shows_inhibited: is_on(call, "inhibited")?,
        })
    }

    /// Returns the wanted receivers among those that have alerts, or `None` if any will do.
    fn receivers<'a>(&self, dispatcher: &'a AlertDispatcher) -> Option<BTreeSet<&'a str>> {
        if self.receiver.is_none() && self.receiver_matchers.is_empty() {
            return None;
        }

        // Many groups share a receiver, and this way the pattern runs once for each name.
        let mut names: BTreeSet<&str> = dispatcher.groups().map(|group| group.receiver).collect();
        names.retain(|name| self.receiver_matchers.matches(dispatcher.config(), name));
        if let Some(matcher) = &self.receiver {
            names.retain(|name| matcher.matches(&LabelSet::from_iter([("receiver", *name)])));
        }
        Some(names)
    }

    fn shows(&self, view: &AlertView<'_>) -> bool {
        let (is_silenced, is_inhibited) = (view.is_silenced(), view.inhibited_by().is_some());
        (self.shows_active || is_silenced || is_inhibited)
            && (self.shows_silenced || !is_silenced)
            && (self.shows_inhibited || !is_inhibited)
            && self.matchers.matches(&view.alert.labels)
    }
}

fn gettable<'a>(
    visible: VisibleAlerts<'a>,
    view: AlertView<'a>,
    muted_by: Vec<&'a str>,
    now_ms: i64,
) -> GettableAlert<'a> {
    // The state is the true one, even if its cause is hidden from the requester.
    let (silenced_by, inhibited_by) = (visible.silenced_by(&view), visible.inhibited_by(&view));
    let is_active = !view.is_silenced() && view.inhibited_by().is_none() && muted_by.is_empty();
    let state = if is_active { "active" } else { "suppressed" };

    GettableAlert {
        labels: &view.alert.labels,
        annotations: &view.alert.annotations,
        fingerprint: view.fingerprint.to_string(),
        starts_at: JsonTime(view.alert.starts_ms),
        ends_at: JsonTime(view.alert.ends_ms.unwrap_or(now_ms + OPEN_END_MS)),
        updated_at: JsonTime(view.updated_ms),
        generator_url: &view.alert.generator_url,
        receivers: view.receivers().into_iter().map(|name| ReceiverReference { name }).collect(),
        status: GettableStatus { state, silenced_by, inhibited_by, muted_by },
    }
}

pub(crate) const LIST_PARAMS: &[RouteParam] = GROUPS_PARAMS.split_at(GROUPS_PARAMS.len() - 1).0;
pub(crate) const GROUPS_PARAMS: &[RouteParam] = &[
    FILTER,
    RouteParam::text("receiver", "A regular expression for the name of a receiver."),
    RECEIVER_MATCHERS,
    RouteParam::text("active", "false omits alerts that are neither silenced nor inhibited."),
    RouteParam::text("silenced", "false omits silenced alerts."),
    RouteParam::text("inhibited", "false omits inhibited alerts."),
    RouteParam::text("muted", "false omits groups that a time interval mutes."),
];

/// Clients require an end, and take an alert whose end has passed for resolved. A rule's alert has none, so it is
/// shown with one that lies this far ahead.
const OPEN_END_MS: i64 = 4 * 60_000;
