//! Lists, creates, edits and ends silences. Unlike Alertmanager's API, it takes matchers as text, and a duration,
//! so that the client's clock does not matter.

use super::exporter_silences::{ExporterTwins, matchers_for_exporters, misses_exporters};
use super::known_names::{futility_warning, resolve_words, unknown_host_warnings};
use super::list::worst_first;
use super::listed_alert::FiringAlert;
use super::params::{
    DEFAULT_LIMIT, PageParams, author, parse_duration_ms, parse_matchers, required_text,
};
use super::refusal::refusal_of;
use crate::AlertingServices;
use crate::visibility::{VisibleAlerts, confine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::HashSet;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_rules::dispatch::{AlertDispatcher, AlertSilence, SilenceSchedule, SilenceState};
use strobe_rules::matcher::{MatchOperator, MatcherSet};

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SilenceQuery {
    /// `active`, `pending` or `expired`.
    #[serde(default)]
    state: Vec<String>,
    #[serde(flatten)]
    page: PageParams,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SilenceSelection {
    /// Label matchers, such as `severity=critical`. All must match.
    #[serde(default)]
    filter: Vec<String>,
    /// The name of an alert, or else of a host. It takes the place of a filter `alertname=WORD`.
    #[serde(default)]
    word: Vec<String>,
    /// If it selects hosts, mute their local exporters too.
    with_exporters: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SilenceDraft {
    #[serde(flatten)]
    selection: SilenceSelection,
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

/// One page of the silences.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SilenceList {
    pub total: usize,
    pub silences: Vec<ListedSilence>,
}

/// A silence and its present state.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedSilence {
    pub id: String,
    #[schemars(extend("enum" = ["active", "pending", "expired"]))]
    pub state: Cow<'static, str>,
    pub matchers: Vec<String>,
    pub by: String,
    pub comment: String,
    pub starts_ms: i64,
    pub ends_ms: i64,
    /// Its days and times, if it recurs, or did until it expired. Start and end are then those of its current or next window.
    pub repeat: Option<String>,
    pub zone: Option<String>,
    /// How many alerts it mutes.
    pub alerts: usize,
    /// Whether it also mutes the local exporters of its hosts.
    pub covers_exporters: bool,
}

/// A silence that was just created or changed.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SavedSilence {
    #[serde(flatten)]
    pub silence: ListedSilence,
    /// If it selects hosts but not their local exporters: the matchers of a second silence, which would.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exporter_matchers: Option<Vec<String>>,
    /// Present if a word names nothing that is known, or if a restart would lose the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The alerts that a silence would mute now.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SilencePreview {
    total: usize,
    /// Their names, worst first.
    names: Vec<String>,
    /// The worst 3.
    alerts: Vec<FiringAlert>,
    /// About words that name nothing that is known.
    warnings: Vec<String>,
}

/// What decides whether a silence gets a twin for local exporters.
struct ExporterCover {
    /// The id of the twin of the silence that is edited.
    old_twin: Option<String>,
    is_wanted: bool,
    is_any_missed: bool,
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
        let twins =
            ExporterTwins::find(VisibleAlerts::of(dispatcher, call.scope()), dispatcher, now_ms);
        let mut silences = in_listing_order(VisibleAlerts::of(dispatcher, call.scope()), now_ms);
        silences.retain(|silence| {
            let is_wanted = states.is_empty() || states.contains(&silence.state(now_ms).as_str());
            is_wanted && !twins.is_twin(&silence.id)
        });

        let shown = window.of(&silences).map(|silence| {
            let twin = twins.of(&silence.id);
            let ids = twin.into_iter().chain([silence.id.as_str()]);
            let alerts = ids.map(|id| dispatcher.silenced_count(id)).sum();
            ListedSilence {
                alerts,
                covers_exporters: twin.is_some(),
                ..describe(dispatcher, silence, now_ms)
            }
        });
        Json(SilenceList { total: silences.len(), silences: shown.collect() })
    })
}

pub(crate) fn save(
    call: &ServiceCall<'_, AlertingServices>,
    Form(draft): Form<SilenceDraft>,
) -> Result<Json<SavedSilence>, ServiceError> {
    let mut matchers = draft.selection.parse_filter()?;
    let unknown_hosts = unknown_host_warnings(call, &matchers);
    let words = resolve_words(call, &draft.selection.word)?;
    matchers.0.extend(words.matchers);
    let futility = futility_warning(&matchers);

    let mut silence = AlertSilence {
        id: draft.id.unwrap_or_default(),
        matchers: confine(call.scope(), matchers)?,
        by: author(
            call,
            draft.by.as_deref(),
            "give the name of the person who creates the silence",
        )?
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
    let parse = |text: String| SilenceSchedule::parse(&text, zone).map_err(refusal_of);
    let schedule = draft.repeat.map(parse).transpose()?;
    if schedule.is_some() && duration_ms.or(draft.starts_ms).or(draft.ends_ms).is_some() {
        return Err(ServiceError::invalid(
            "`repeat` takes the place of `duration`, `starts_ms` and `ends_ms`",
        ));
    }

    let is_any_missed = misses_exporters(call, &silence.matchers);
    let saved = call.services.alerts.change(|dispatcher, now_ms| {
        // An edit keeps the start, since a silence with another start would be a new one.
        let visible = VisibleAlerts::of(dispatcher, call.scope());
        let old_start_ms = visible.edited_by(&silence)?.map(|old| old.starts_ms);
        silence.starts_ms = draft.starts_ms.or(old_start_ms).unwrap_or(now_ms);
        silence.ends_ms = match (draft.ends_ms, duration_ms) {
            (Some(ends_ms), None) => ends_ms,
            (None, Some(duration_ms)) => silence.starts_ms.max(now_ms).saturating_add(duration_ms),
            _ if schedule.is_some() => now_ms,
            _ => return Err(ServiceError::invalid("give either `duration` or `ends_ms`")),
        };

        // A client that has lost the response asks again, and must not get a second silence.
        let is_repeat = |old: &&AlertSilence| {
            dispatcher.silence_schedule(&old.id) == schedule.as_ref()
                && (&old.matchers, &old.by, &old.comment)
                    == (&silence.matchers, &silence.by, &silence.comment)
                && (schedule.is_some() || is_within(old, &silence, now_ms))
        };
        if silence.id.is_empty()
            && let Some(old) = visible.silences().find(is_repeat)
        {
            silence.starts_ms = old.starts_ms;
            silence.id.clone_from(&old.id);
        }

        let twins = ExporterTwins::find(visible, dispatcher, now_ms);
        let old_twin = twins.of(&silence.id).map(str::to_owned);
        let is_wanted = draft.selection.with_exporters;
        let exporters = ExporterCover { old_twin, is_wanted, is_any_missed };
        store(dispatcher, silence, schedule.as_ref(), exporters, now_ms)
    })??;

    let warnings = words
        .warnings
        .into_iter()
        .chain(unknown_hosts.into_iter().filter(|_| saved.silence.alerts == 0))
        .chain(futility)
        .chain(saved.warning)
        .chain(call.services.alerts.unsaved_warning());
    let warning = warnings.reduce(|first, second| format!("{first}; {second}"));
    Ok(Json(SavedSilence { warning, ..saved }))
}

pub(crate) fn preview(
    call: &ServiceCall<'_, AlertingServices>,
    Form(selection): Form<SilenceSelection>,
) -> Result<Json<SilencePreview>, ServiceError> {
    let mut matchers = selection.parse_filter()?;
    let words = resolve_words(call, &selection.word)?;
    matchers.0.extend(words.matchers);
    let may_have_twin = selection.with_exporters && misses_exporters(call, &matchers);
    let twin = matchers_for_exporters(&matchers).filter(|_| may_have_twin);
    let documents = call.services.documents.current();

    call.services.alerts.read(|dispatcher, _| {
        let visible = VisibleAlerts::of(dispatcher, call.scope());
        let own_count =
            visible.alerts().filter(|view| matchers.matches(&view.alert.labels)).count();
        let twin = twin.filter(|_| !has_found_its_alert(&matchers, own_count));
        let muted = worst_first(visible, |view| {
            twin.iter().chain([&matchers]).any(|set| set.matches(&view.alert.labels))
        });

        let mut seen = HashSet::new();
        let names = muted.iter().map(|alert| alert.view.alert.labels.value("alertname"));
        let shown = muted.iter().take(PREVIEW_ALERTS_MAX);
        Json(SilencePreview {
            total: muted.len(),
            names: names.filter(|name| seen.insert(*name)).map(str::to_owned).collect(),
            alerts: shown.map(|alert| alert.describe(&documents.adjustments)).collect(),
            warnings: words.warnings,
        })
    })
}

impl SilenceSelection {
    fn parse_filter(&self) -> Result<MatcherSet, ServiceError> {
        // A client sends a word as a filter too, which is what an older broker makes of it.
        let mut matchers = parse_matchers(&self.filter)?;
        matchers.0.retain(|matcher| {
            let is_name =
                matcher.name() == "alertname" && matcher.operator() == MatchOperator::Equal;
            !is_name || !self.word.iter().any(|word| word == matcher.value())
        });
        Ok(matchers)
    }
}

/// Returns whether `new` has all the time that is left of `old`, and begins with it.
fn is_within(old: &AlertSilence, new: &AlertSilence, now_ms: i64) -> bool {
    old.state(now_ms) != SilenceState::Expired
        && old.starts_ms.max(now_ms) == new.starts_ms.max(now_ms)
        && old.ends_ms <= new.ends_ms
}

/// A silence that names an alert and mutes it has found what was meant, and needs no twin.
fn has_found_its_alert(matchers: &MatcherSet, muted_count: usize) -> bool {
    muted_count > 0 && matchers.0.iter().any(|matcher| matcher.name() == "alertname")
}

/// Stores a silence, and keeps its [twin](super::exporter_silences) in step.
fn store(
    dispatcher: &mut AlertDispatcher,
    silence: AlertSilence,
    schedule: Option<&SilenceSchedule>,
    exporters: ExporterCover,
    now_ms: i64,
) -> Result<SavedSilence, ServiceError> {
    let set = |dispatcher: &mut AlertDispatcher, silence| match schedule {
        Some(schedule) => dispatcher.set_recurring_silence(silence, schedule.clone(), now_ms),
        None => dispatcher.set_silence(silence, now_ms),
    };
    let id = set(dispatcher, silence).map_err(refusal_of)?;
    let saved = VisibleAlerts::all(dispatcher).silence(&id)?.clone();
    let mut listed = describe(dispatcher, &saved, now_ms);
    listed.alerts = muted_count(dispatcher, &saved, now_ms);

    let has_found = has_found_its_alert(&saved.matchers, listed.alerts);
    let needs_twin = exporters.old_twin.is_some() || exporters.is_any_missed && !has_found;
    let may_have_twin = exporters.old_twin.is_some() || exporters.is_wanted;
    let mut missed = matchers_for_exporters(&saved.matchers).filter(|_| needs_twin);

    let mut warning = None;
    if let Some(matchers) = missed.take_if(|_| may_have_twin) {
        let twin = AlertSilence { id: exporters.old_twin.unwrap_or_default(), matchers, ..saved };
        match set(dispatcher, twin.clone()) {
            Ok(_) => {
                listed.alerts += muted_count(dispatcher, &twin, now_ms);
                listed.covers_exporters = true;
            }
            Err(why) => warning = Some(format!("the hosts' local exporters are not muted: {why}")),
        }
    } else if let Some(old_twin) = exporters.old_twin {
        dispatcher.expire_silence(&old_twin, now_ms).map_err(refusal_of)?;
    }
    Ok(SavedSilence {
        silence: listed,
        exporter_matchers: missed.as_ref().map(matcher_texts),
        warning,
    })
}

pub(crate) fn expire(
    call: &ServiceCall<'_, AlertingServices>,
    Form(SilenceId { id }): Form<SilenceId>,
) -> Result<Json<SilenceId>, ServiceError> {
    let id = required_text("id", Some(&id), "name the silence")?;
    call.services.alerts.change(|dispatcher, now_ms| {
        VisibleAlerts::of(dispatcher, call.scope()).silence(id)?;
        let twins =
            ExporterTwins::find(VisibleAlerts::of(dispatcher, call.scope()), dispatcher, now_ms);
        if let Some(twin) = twins.of(id).map(str::to_owned) {
            dispatcher.expire_silence(&twin, now_ms).map_err(refusal_of)?;
        }
        dispatcher.expire_silence(id, now_ms).map_err(refusal_of)
    })??;
    Ok(Json(SilenceId { id: id.to_owned() }))
}

/// Ends a silence that the requester may see, and no other, as Alertmanager does.
pub(crate) fn end(call: &ServiceCall<'_, AlertingServices>, id: &str) -> Result<(), ServiceError> {
    call.services.alerts.change(|dispatcher, now_ms| {
        VisibleAlerts::of(dispatcher, call.scope()).silence(id)?;
        dispatcher.expire_silence(id, now_ms).map_err(refusal_of)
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

/// The dispatcher's own count does not know a new silence before its next step.
fn muted_count(dispatcher: &AlertDispatcher, silence: &AlertSilence, now_ms: i64) -> usize {
    let is_active = silence.state(now_ms) == SilenceState::Active;
    dispatcher
        .alerts()
        .filter(|view| is_active && silence.matchers.matches(&view.alert.labels))
        .count()
}

fn matcher_texts(matchers: &MatcherSet) -> Vec<String> {
    matchers.0.iter().map(ToString::to_string).collect()
}

/// Describes a silence as if it had no twin, and muted nothing.
fn describe(dispatcher: &AlertDispatcher, silence: &AlertSilence, now_ms: i64) -> ListedSilence {
    let former = dispatcher.former_silence_schedule(&silence.id);
    let schedule = dispatcher.silence_schedule(&silence.id).or(former.as_ref());
    ListedSilence {
        repeat: schedule.map(ToString::to_string),
        zone: schedule.map(|schedule| schedule.zone.clone()),
        id: silence.id.clone(),
        state: silence.state(now_ms).as_str().into(),
        matchers: matcher_texts(&silence.matchers),
        by: silence.by.clone(),
        comment: silence.comment.clone(),
        starts_ms: silence.starts_ms,
        ends_ms: silence.ends_ms,
        alerts: 0,
        covers_exporters: false,
    }
}

const PREVIEW_ALERTS_MAX: usize = 3;
