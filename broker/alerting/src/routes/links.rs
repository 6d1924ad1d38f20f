//! Describes and uses the signed links of a message. A GET changes nothing; a POST works once.

use super::acks::without_those_of_others;
use super::listed_alert::{FiringAlert, ListedAlert};
use super::params::required_text;
use super::refusal::refusal_of;
use crate::AlertingServices;
use crate::links::{LinkAction, LinkGrant, LinkScope, LinkSigner, name_hash};
use crate::visibility::VisibleAlerts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_ms;
use strobe_rules::dispatch::{AlertAck, AlertDispatcher, AlertSilence, AlertView};
use strobe_rules::duration::format_ms;
use strobe_rules::labels::{ALERT_NAME, LabelSet};
use strobe_rules::matcher::MatcherSet;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct LinkToken {
    /// The token of a link in a notification.
    token: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct LinkUse {
    #[serde(flatten)]
    link: LinkToken,
    /// Who uses the link. Default: the receiver of the notification.
    by: Option<String>,
    /// What is being done.
    comment: Option<String>,
}

/// What using a link would do.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LinkPreview {
    action: LinkActionName,
    /// The length of the silence.
    duration_ms: Option<i64>,
    receiver: String,
    is_used: bool,
    total: usize,
    /// The first of the alerts.
    alerts: Vec<FiringAlert>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct LinkOutcome {
    action: LinkActionName,
    total: usize,
    message: String,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum LinkActionName {
    Ack,
    Silence,
}

pub(crate) fn describe(
    call: &ServiceCall<'_, AlertingServices>,
    Form(link): Form<LinkToken>,
) -> Result<Json<LinkPreview>, ServiceError> {
    let grant = verify(call, &link)?;
    call.services.alerts.read(|dispatcher, _| {
        let alerts = alerts_of(dispatcher, &grant);

        // Whoever has the link has the message, which names these alerts whatever their labels.
        let visible = VisibleAlerts::all(dispatcher);
        let shown = alerts.iter().take(ALERTS_SHOWN).map(|view| {
            ListedAlert::new(visible, *view)
                .describe(&call.services.documents.current().adjustments)
        });
        Json(LinkPreview {
            action: action_name(grant.action),
            duration_ms: (grant.action == LinkAction::Silence).then_some(SILENCE_MS),
            receiver: receiver_of(dispatcher, &grant).to_owned(),
            is_used: dispatcher.is_token_used(&grant.id()),
            total: alerts.len(),
            alerts: shown.collect(),
        })
    })
}

pub(crate) fn redeem(
    call: &ServiceCall<'_, AlertingServices>,
    Form(form): Form<LinkUse>,
) -> Result<Json<LinkOutcome>, ServiceError> {
    let grant = verify(call, &form.link)?;
    let [by, comment] = [&form.by, &form.comment]
        .map(|text| text.as_deref().map(str::trim).filter(|text| !text.is_empty()));

    // Check, action and record are one change, so of two clicks at two brokers only one succeeds.
    call.services.alerts.change(|dispatcher, now_ms| {
        if dispatcher.is_token_used(&grant.id()) {
            return Err(ServiceError::refused(
                "this link has already been used; use the alerts page",
            ));
        }
        let alerts = alerts_of(dispatcher, &grant);
        if alerts.is_empty() {
            return Err(ServiceError::refused(match grant.scope {
                LinkScope::Alerts(_) => "the alerts in this notification have resolved",
                LinkScope::Group(_) => {
                    "the alerts in this notification have resolved or are grouped differently now"
                }
            }));
        }

        // A link does not know who has clicked it, only to which receiver it was sent.
        let by = call.signed_in_name().or(by);
        let by = by.unwrap_or_else(|| receiver_of(dispatcher, &grant)).to_owned();
        let comment = comment.unwrap_or("Via the link in a notification").to_owned();
        let (total, message) = match grant.action {
            LinkAction::Acknowledge => {
                let all = alerts.iter().map(|view| view.fingerprint).collect();
                let free = without_those_of_others(dispatcher, all, &by)?;
                let ack = AlertAck { by, comment, at_ms: now_ms, ..AlertAck::default() };
                free.iter()
                    .try_for_each(|alert| dispatcher.acknowledge(*alert, ack.clone(), now_ms))
                    .map_err(refusal_of)?;
                (free.len(), format!("Acknowledged {}.", alert_count(free.len())))
            }
            LinkAction::Silence => {
                let (total, ends_ms) = (alerts.len(), now_ms + SILENCE_MS);
                let silence = AlertSilence {
                    by,
                    comment,
                    starts_ms: now_ms,
                    ends_ms,
                    ..AlertSilence::default()
                };
                for matchers in silence_matchers(&alerts) {
                    dispatcher
                        .set_silence(AlertSilence { matchers, ..silence.clone() }, now_ms)
                        .map_err(refusal_of)?;
                }
                let more = if EXACT_SILENCES_MAX < total {
                    ", and others with the labels they share,"
                } else {
                    ""
                };
                (
                    total,
                    format!("Silenced {}{more} for {}.", alert_count(total), format_ms(SILENCE_MS)),
                )
            }
        };

        // This comes last, so that a refused name or comment does not use the link up.
        dispatcher.use_token(&grant.id(), grant.expires_ms, now_ms).map_err(refusal_of)?;
        Ok(Json(LinkOutcome { action: action_name(grant.action), total, message }))
    })?
}

fn verify(
    call: &ServiceCall<'_, AlertingServices>,
    link: &LinkToken,
) -> Result<LinkGrant, ServiceError> {
    let token = required_text("token", Some(&link.token), "copy the whole link")?;
    LinkSigner::new(&call.services.alerts.link_key())
        .verify(token, wall_ms())
        .map_err(ServiceError::forbidden)
}

/// Returns those alerts of the message that have fired ever since.
fn alerts_of<'a>(dispatcher: &'a AlertDispatcher, grant: &LinkGrant) -> Vec<AlertView<'a>> {
    let mut alerts = Vec::new();
    match &grant.scope {
        LinkScope::Alerts(listed) => {
            alerts.extend(listed.iter().filter_map(|alert| dispatcher.alert(*alert)));
        }
        LinkScope::Group(key) => {
            for group in dispatcher.groups().filter(|group| name_hash(group.group_key) == *key) {
                // Muted alerts are left out of a group's messages.
                alerts.extend(
                    group
                        .alerts()
                        .filter(|view| !view.is_silenced() && view.inhibited_by().is_none()),
                );
            }
        }
    }

    // Sibling routes with equal matchers have groups of one key, with the same alerts.
    alerts.sort_by_key(|view| view.fingerprint);
    alerts.dedup_by_key(|view| view.fingerprint);
    // An alert that began later was not in the message, even if it has the same labels.
    alerts.retain(|view| view.alert.starts_ms <= grant.newest_start_ms);
    alerts
}

/// Returns the matchers of the silences that mute these alerts, and as little else as is practical.
fn silence_matchers(alerts: &[AlertView<'_>]) -> Vec<MatcherSet> {
    let all = alerts.iter().map(|view| &view.alert.labels);
    if alerts.len() <= EXACT_SILENCES_MAX {
        return all.map(MatcherSet::equal_to).collect();
    }

    // Alerts of different names may share no more than their severity, which would mute far too much.
    let mut shared_by_name: BTreeMap<&str, LabelSet> = BTreeMap::new();
    for labels in all {
        let shared =
            shared_by_name.entry(labels.value(ALERT_NAME)).or_insert_with(|| labels.clone());
        shared.0.retain(|name, value| labels.value(name) == value);
    }
    shared_by_name.values().map(MatcherSet::equal_to).collect()
}

fn receiver_of<'a>(dispatcher: &'a AlertDispatcher, grant: &LinkGrant) -> &'a str {
    let mut names = dispatcher.config().channels.receivers();
    names.find(|name| name_hash(name) == grant.receiver).unwrap_or("a former receiver")
}

fn action_name(action: LinkAction) -> LinkActionName {
    match action {
        LinkAction::Acknowledge => LinkActionName::Ack,
        LinkAction::Silence => LinkActionName::Silence,
    }
}

fn alert_count(count: usize) -> String {
    format!("{count} {}", if count == 1 { "alert" } else { "alerts" })
}

const SILENCE_MS: i64 = 4 * 3_600_000;
/// Up to this many alerts get a silence each.
const EXACT_SILENCES_MAX: usize = 20;
const ALERTS_SHOWN: usize = 20;
