//! Records who is on an alert, and takes that back.

use super::params::{author, parse_duration_ms};
use super::refusal::refusal_of;
use super::selection::{AlertSelection, FiringAlertSearch};
use crate::AlertingServices;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_rules::dispatch::{AlertAck, AlertDispatcher};
use strobe_rules::labels::LabelFingerprint;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NewAck {
    #[serde(flatten)]
    alerts: FiringAlertSearch,
    /// Who acknowledges. It is ignored if a user is signed in.
    by: Option<String>,
    /// What is being done.
    comment: Option<String>,
    /// How long it lasts, such as `4h`. Default: until the alert resolves.
    duration: Option<String>,
    /// How often to send a reminder while the alert fires, such as `1h`.
    remind: Option<String>,
}

/// How many alerts were acknowledged.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AckCount {
    pub acknowledged: usize,
    /// Present if the change is in force, but a restart would lose it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// How many acknowledgements were withdrawn.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnackCount {
    pub unacknowledged: usize,
    /// Present if the change is in force, but a restart would lose it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

pub(crate) fn add(
    call: &ServiceCall<'_, AlertingServices>,
    Form(form): Form<NewAck>,
) -> Result<Json<AckCount>, ServiceError> {
    let selection = named_alerts(call, &form.alerts)?;
    let by = author(call, form.by.as_deref(), "give the name of the person who acknowledges")?
        .to_owned();
    let comment = form.comment.unwrap_or_default();
    let duration_ms = parse_duration_ms("duration", form.duration.as_deref())?;
    let remind_ms = parse_duration_ms("remind", form.remind.as_deref())?;

    let acknowledged = call.services.alerts.change(|dispatcher, now_ms| {
        // Taking an alert over from somebody else needs its id, so that a wide matcher cannot do it by accident.
        let mut alerts = find(dispatcher, &selection)?;
        if selection.fingerprints.is_empty() {
            alerts = without_those_of_others(dispatcher, alerts, &by)?;
        }

        let until_ms = duration_ms.map(|duration_ms| now_ms.saturating_add(duration_ms));
        let ack = AlertAck { by, comment, at_ms: now_ms, until_ms, remind_ms };
        alerts
            .iter()
            .try_for_each(|alert| dispatcher.acknowledge(*alert, ack.clone(), now_ms))
            .map_err(refusal_of)?;
        Ok::<_, ServiceError>(alerts.len())
    })??;
    Ok(Json(AckCount { acknowledged, warning: call.services.alerts.unsaved_warning() }))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, AlertingServices>,
    Form(search): Form<FiringAlertSearch>,
) -> Result<Json<UnackCount>, ServiceError> {
    let selection = named_alerts(call, &search)?;
    let unacknowledged = call.services.alerts.change(|dispatcher, now_ms| {
        let mut alerts = find(dispatcher, &selection)?;
        alerts.retain(|alert| dispatcher.unacknowledge(*alert, now_ms));
        Ok::<_, ServiceError>(alerts.len())
    })??;
    Ok(Json(UnackCount { unacknowledged, warning: call.services.alerts.unsaved_warning() }))
}

/// Leaves out the alerts that anybody but `by` has acknowledged. If none is left, the error says who is on them.
pub(super) fn without_those_of_others(
    dispatcher: &AlertDispatcher,
    mut alerts: Vec<LabelFingerprint>,
    by: &str,
) -> Result<Vec<LabelFingerprint>, ServiceError> {
    let others_ack =
        |alert: &LabelFingerprint| dispatcher.alert(*alert)?.ack.filter(|ack| ack.by != by);
    // The error names this person, whose alert is about to leave the list.
    let first = alerts.first().and_then(others_ack);
    alerts.retain(|alert| others_ack(alert).is_none());

    match first.filter(|_| alerts.is_empty()) {
        Some(ack) => Err(ServiceError::refused(format!(
            "already acknowledged by {:?}; to take an alert over, acknowledge it on the page or by its id",
            ack.by
        ))),
        None => Ok(alerts),
    }
}

/// A list without conditions shows everything, but a change without any is a mistake.
fn named_alerts<'a>(
    call: &'a ServiceCall<'_, AlertingServices>,
    search: &'a FiringAlertSearch,
) -> Result<AlertSelection<'a>, ServiceError> {
    let selection = AlertSelection::of_firing(call, search)?;
    if selection.fingerprints.is_empty() && selection.matchers.0.is_empty() {
        return Err(ServiceError::invalid("name the alerts by `fingerprint` or `filter`"));
    }
    Ok(selection)
}

fn find(
    dispatcher: &AlertDispatcher,
    selection: &AlertSelection<'_>,
) -> Result<Vec<LabelFingerprint>, ServiceError> {
    let alerts: Vec<_> = dispatcher
        .alerts()
        .filter(|view| selection.contains(view))
        .map(|view| view.fingerprint)
        .collect();
    if alerts.is_empty() {
        return Err(ServiceError::not_found("no such alert is firing; it may have resolved"));
    }
    Ok(alerts)
}
