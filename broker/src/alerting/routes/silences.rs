//! Lists, creates, edits and ends silences. Unlike Alertmanager's API, it takes matchers as text, and a duration,
//! so that the client's clock does not matter.

use super::params::{DEFAULT_LIMIT, PageParams, parse_duration_ms, parse_matchers, required_text};
use crate::alerting::AlertingServices;
use crate::alerting::visibility::VisibleAlerts;
use crate::http::body::{Form, Json};
use crate::http::call::ServiceCall;
use crate::http::error::{ServiceError, bad_value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_promql::QueryOutput;
use strobe_rules::dispatch::{AlertDispatcher, AlertSilence, SilenceSchedule, SilenceState};
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::{LabelMatcher, MatcherSet};

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SilenceQuery {
    /// `active`, `pending` or `expired`.
    #[serde(default)]
    state: Vec<String>,
    #[serde(flatten)]
    page: PageParams,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SilenceDraft {
    /// Label matchers, such as `severity=critical`. All must match.
    filter: Vec<String>,
    /// Who creates the silence. It is ignored if a user is signed in.
    by: Option<String>,
    /// The reason for the silence.
    #[schemars(required)]
    comment: Option<String>,
    /// How long it lasts from now or from a later start, such as `2h`.
    duration: Option<String>,
    /// When it ends, instead of a duration.
    ends_ms: Option<i64>,
    /// When it starts. Default: now.
    starts_ms: Option<i64>,
    /// Makes it recur, instead of these times: `sun 22:00-06:00`, `mon-fri 01:00-02:00` or `daily 22:00-06:00`.
    repeat: Option<String>,
    /// The time zone of `repeat`. Default: UTC.
    zone: Option<String>,
    /// The silence to edit.
    id: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct SilenceId {
    /// The id of the silence.
    id: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SilenceList {
    total: usize,
    silences: Vec<ListedSilence>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ListedSilence {
    id: String,
    #[schemars(extend("enum" = ["active", "pending", "expired"]))]
    state: &'static str,
    matchers: Vec<String>,
    by: String,
    comment: String,
    starts_ms: i64,
    ends_ms: i64,
    /// Its days and times, if it recurs. Start and end are then those of its current or next window.
    repeat: Option<String>,
    zone: Option<String>,
    /// How many alerts it mutes.
    alerts: usize,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SavedSilence {
    #[serde(flatten)]
    silence: ListedSilence,
    /// If it selects hosts but not their local exporters: the matchers of a second silence, which would.
    #[serde(skip_serializing_if = "Option::is_none")]
    exporter_matchers: Option<Vec<String>>,
    /// Present if the change is in force, but a restart would lose it.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

pub(crate) fn list(
    call: &ServiceCall<'_, AlertingServices>,
    Form(query): Form<SilenceQuery>,
) -> Result<Json<SilenceList>, ServiceError> {
    let window = query.page.window(DEFAULT_LIMIT);
    let states: Vec<&str> =
        query.state.iter().map(String::as_str).filter(|state| !state.is_empty()).collect();
    if let Some(unknown) =
        states.iter().find(|state| !["active", "pending", "expired"].contains(state))
    {
        return Err(bad_value("state", unknown, "active, pending or expired"));
    }

    call.services.alerts.read(|dispatcher, now_ms| {
        let mut silences = in_listing_order(call.visible(dispatcher), now_ms);
        silences.retain(|silence| {
            states.is_empty() || states.contains(&silence.state(now_ms).as_str())
        });

        let shown = window.of(&silences).map(|silence| {
            describe(dispatcher, silence, dispatcher.silenced_count(&silence.id), now_ms)
        });
        Json(SilenceList { total: silences.len(), silences: shown.collect() })
    })
}

pub(crate) fn save(
    call: &ServiceCall<'_, AlertingServices>,
    Form(draft): Form<SilenceDraft>,
) -> Result<Json<SavedSilence>, ServiceError> {
    let mut silence = AlertSilence {
        id: draft.id.unwrap_or_default(),
        matchers: call.confine(parse_matchers(&draft.filter)?)?,
        by: call
            .author(draft.by.as_deref(), "give the name of the person who creates the silence")?
            .to_owned(),
        comment: required_text(
            "comment",
            draft.comment.as_deref(),
            "give the reason for the silence",
        )?
        .to_owned(),
        ..AlertSilence::default()
    };
    let duration_ms = parse_duration_ms("duration", draft.duration.as_deref())?;
    let zone = draft.zone.as_deref().unwrap_or("UTC");
    let schedule = draft.repeat.map(|text| SilenceSchedule::parse(&text, zone)).transpose()?;
    if schedule.is_some() {
        if duration_ms.or(draft.starts_ms).or(draft.ends_ms).is_some() {
            return Err(ServiceError::invalid(
                "`repeat` takes the place of `duration`, `starts_ms` and `ends_ms`",
            ));
        }
        call.services.documents.admit_alert_forms()?;
    }

    let exporter_matchers = matchers_for_exporters(call, &silence.matchers);
    let saved = call.services.alerts.change(|dispatcher, now_ms| {
        // An edit keeps the start, since a silence with another start would be a new one.
        let old_start_ms = call.visible(dispatcher).edited_by(&silence)?.map(|old| old.starts_ms);
        silence.starts_ms = draft.starts_ms.or(old_start_ms).unwrap_or(now_ms);
        silence.ends_ms = match (draft.ends_ms, duration_ms) {
            (Some(ends_ms), None) => ends_ms,
            (None, Some(duration_ms)) => silence.starts_ms.max(now_ms).saturating_add(duration_ms),
            _ if schedule.is_some() => now_ms,
            _ => return Err(ServiceError::invalid("give either `duration` or `ends_ms`")),
        };

        let id = match schedule {
            Some(schedule) => dispatcher.set_recurring_silence(silence, schedule, now_ms)?,
            None => dispatcher.set_silence(silence, now_ms)?,
        };
        let saved = VisibleAlerts::all(dispatcher).silence(&id)?;
        let silence = describe(dispatcher, saved, muted_count(dispatcher, saved, now_ms), now_ms);

        // One that names an alert and mutes it has found what was meant.
        let has_found =
            silence.alerts > 0 && saved.matchers.0.iter().any(|it| it.name() == "alertname");
        let exporter_matchers = exporter_matchers.filter(|_| !has_found);
        Ok(SavedSilence { silence, exporter_matchers, warning: None })
    })??;
    Ok(Json(SavedSilence { warning: call.services.alerts.unsaved_warning(), ..saved }))
}

pub(crate) fn expire(
    call: &ServiceCall<'_, AlertingServices>,
    Form(SilenceId { id }): Form<SilenceId>,
) -> Result<Json<SilenceId>, ServiceError> {
    let id = required_text("id", Some(&id), "name the silence")?;
    end(call, id)?;
    Ok(Json(SilenceId { id: id.to_owned() }))
}

/// Ends a silence that the requester may see.
pub(crate) fn end(call: &ServiceCall<'_, AlertingServices>, id: &str) -> Result<(), ServiceError> {
    call.services.alerts.change(|dispatcher, now_ms| {
        call.visible(dispatcher).silence(id)?;
        Ok(dispatcher.expire_silence(id, now_ms)?)
    })?
}

/// Returns active, pending and expired silences, and within each kind first the one whose change is nearest to now.
pub(super) fn in_listing_order(visible: VisibleAlerts<'_>, now_ms: i64) -> Vec<&AlertSilence> {
    let mut silences: Vec<_> = visible.silences().collect();
    silences.sort_by_key(|silence| match silence.state(now_ms) {
        SilenceState::Active => (0, silence.ends_ms.abs_diff(now_ms)),
        SilenceState::Pending => (1, silence.starts_ms.abs_diff(now_ms)),
        SilenceState::Expired => (2, silence.ends_ms.abs_diff(now_ms)),
    });
    silences
}

/// Matchers mean what they do in Alertmanager, so `instance=db-1` misses `instance=127.0.0.1:9121, agent_host=db-1`.
fn matchers_for_exporters(
    call: &ServiceCall<'_, AlertingServices>,
    matchers: &MatcherSet,
) -> Option<Vec<String>> {
    let selecting = |name: &str| {
        matchers.0.iter().find(|it| it.name() == name && !it.matches(&LabelSet::default()))
    };
    let of_hosts = selecting("instance")?;
    if ["job", "agent_host"].into_iter().any(|name| selecting(name).is_some()) {
        return None;
    }
    let of_exporters =
        LabelMatcher::new("agent_host", of_hosts.operator(), of_hosts.value()).ok()?;

    // This is only advice, so a query that fails or is slow gives none.
    let output = call.services.queries.run_for(call, |query| {
        query.engine.instant(
            LOCAL_TARGETS,
            query.now_ms,
            query.limits,
            query.deadline.within(ADVICE_MS_MAX),
        )
    });
    let Ok(QueryOutput::Vector(targets)) = output else { return None };
    let mut targets = targets.iter().map(|(labels, _)| labels.iter().collect::<LabelSet>());
    let is_any_missed =
        targets.any(|target| of_exporters.matches(&target) && !of_hosts.matches(&target));

    let replaced = matchers.0.iter().map(|it| if it == of_hosts { &of_exporters } else { it });
    is_any_missed.then(|| replaced.map(ToString::to_string).collect())
}

/// The dispatcher's own count does not know a new silence before its next step.
fn muted_count(dispatcher: &AlertDispatcher, silence: &AlertSilence, now_ms: i64) -> usize {
    let is_active = silence.state(now_ms) == SilenceState::Active;
    dispatcher
        .alerts()
        .filter(|view| is_active && silence.matchers.matches(&view.alert.labels))
        .count()
}

fn describe(
    dispatcher: &AlertDispatcher,
    silence: &AlertSilence,
    muted_count: usize,
    now_ms: i64,
) -> ListedSilence {
    let schedule = dispatcher.silence_schedule(&silence.id);
    ListedSilence {
        repeat: schedule.map(ToString::to_string),
        zone: schedule.map(|schedule| schedule.zone.clone()),
        id: silence.id.clone(),
        state: silence.state(now_ms).as_str(),
        matchers: silence.matchers.0.iter().map(ToString::to_string).collect(),
        by: silence.by.clone(),
        comment: silence.comment.clone(),
        starts_ms: silence.starts_ms,
        ends_ms: silence.ends_ms,
        alerts: muted_count,
    }
}

const LOCAL_TARGETS: &str = r#"last_over_time(up{agent_host!=""}[1h])"#;
const ADVICE_MS_MAX: u64 = 2_000;
