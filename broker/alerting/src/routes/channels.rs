//! The channels through which people are told: their state, their log, a test message, and who is on call.

use super::params::{DEFAULT_LIMIT, PageParams, required_text};
use crate::AlertingServices;
use crate::visibility::VisibleAlerts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Mutex;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::deleted_patterns::DeletedPatterns;
use strobe_broker_base::system::clock::wall_ms;
use strobe_rules::channels::ChannelSet;
use strobe_rules::dispatch::DeliveryEntry;
use strobe_rules::labels::LabelSet;
use strobe_rules::notification::{ChannelId, DeliveryStatus};

#[derive(Deserialize, JsonSchema)]
pub(crate) struct DeliveryLogQuery {
    /// A channel, such as `ops/email/0`, or a receiver.
    channel: Option<String>,
    #[serde(flatten)]
    page: PageParams,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ChannelName {
    /// A channel, such as `ops/email/0`, or a receiver that has only one.
    channel: String,
}

/// The channels that notifications are sent to.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChannelList {
    pub has_routing: bool,
    /// Present while sending is off, as after a restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why_not_sending: Option<Cow<'static, str>>,
    /// How many alerts fire that the filter of no added channel accepts. It is 0 if an alertmanager.yml has channels.
    pub unrouted_alerts: usize,
    /// The first 20 of them.
    #[serde(default)]
    pub unrouted: Vec<UnroutedAlert>,
    pub can_change: bool,
    /// Always true: channels can be added beside an alertmanager.yml.
    pub is_editable: bool,
    pub channels: Vec<ListedChannel>,
}

/// A firing alert that no channel is sent.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnroutedAlert {
    pub fingerprint: String,
    pub labels: BTreeMap<String, String>,
}

/// One way in which a receiver is notified.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedChannel {
    pub id: String,
    pub receiver: String,
    pub kind: String,
    pub index: usize,
    pub destination: String,
    pub fallback: Option<String>,
    /// Whether it came by `channels/add`, and can be removed.
    pub is_added: bool,
    /// The matchers of such a channel.
    pub filter: Vec<String>,
    pub queued: usize,
    pub is_failing: bool,
    pub last: Option<ListedDelivery>,
}

/// One page of the attempts to deliver notifications.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeliveryLog {
    pub total: usize,
    pub entries: Vec<ListedDelivery>,
}

/// One attempt to send a notification.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedDelivery {
    pub at_ms: i64,
    pub channel: String,
    pub id: String,
    pub group_labels: LabelSet,
    pub firing: usize,
    pub resolved: usize,
    pub attempt: u32,
    pub status: DeliveryStatus,
    pub answer: String,
    pub may_be_repeat: bool,
}

/// What became of a test notification.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChannelTestResult {
    pub answer: String,
    pub status: DeliveryStatus,
}

/// All of the on-call rotas.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct OnCallList {
    pub rotas: Vec<ListedRota>,
}

/// An on-call rota and its present turn.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedRota {
    pub name: String,
    /// Who is on call now.
    pub receiver: String,
    pub until_ms: Option<i64>,
    pub next: Option<String>,
}

pub(crate) fn list(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<ChannelList>, ServiceError> {
    let (can_change, documents) = (call.may_change_alerting, call.services.documents.current());
    call.services.alerts.read(|dispatcher, _| {
        let config = dispatcher.config();
        let channels = config.channels.channels().map(|channel| {
            let status = dispatcher.channel_status(&channel.id);
            let filter = config.added_filter(&channel.id.receiver);
            ListedChannel {
                is_added: filter.is_some(),
                filter: filter.iter().flat_map(|set| &set.0).map(ToString::to_string).collect(),
                id: channel.id.to_string(),
                receiver: channel.id.receiver.clone(),
                kind: channel.id.kind.clone(),
                index: channel.id.index,
                destination: channel.destination(),
                fallback: channel.fallback.clone(),
                queued: status.queued,
                is_failing: status.is_failing,
                last: status.last.map(describe),
            }
        });

        // A route of an alertmanager.yml that ends without a channel is meant to.
        let channels: Vec<ListedChannel> = channels.collect();
        let mut unrouted = Vec::new();
        if channels.iter().all(|channel| channel.is_added) {
            let has_channel =
                |name: &&str| channels.iter().any(|channel| channel.receiver == *name);
            let visible = VisibleAlerts::of(dispatcher, call.scope());
            let unheard = visible
                .alerts()
                .filter(|alert| !alert.is_silenced() && !alert.receivers().iter().any(has_channel));
            unrouted.extend(unheard.map(|view| view.alert.labels.clone()));
        }

        Json(ChannelList {
            unrouted_alerts: unrouted.len(),
            unrouted: Vec::from_iter(unrouted.into_iter().take(UNROUTED_LISTED_MAX).map(
                |labels| UnroutedAlert {
                    fingerprint: labels.fingerprint().to_string(),
                    labels: labels.0,
                },
            )),
            has_routing: config.has_routes(),
            why_not_sending: documents.why_not_sending().map(Cow::from),
            can_change,
            is_editable: true,
            channels,
        })
    })
}

pub(crate) fn log(
    call: &ServiceCall<'_, AlertingServices>,
    Form(query): Form<DeliveryLogQuery>,
) -> Result<Json<DeliveryLog>, ServiceError> {
    let (name, window) = (query.channel.as_deref(), query.page.window(DEFAULT_LIMIT));
    let deleted = DeletedPatterns::of(&call.services.log_store);
    call.services.alerts.read(|dispatcher, _| {
        let entries = dispatcher
            .deliveries()
            .filter(|entry| !deleted.selects(&entry.group_labels, entry.at_ms - NOTICE_DELAY_MS))
            .filter(|entry| name.is_none_or(|name| is_named(&entry.channel, name)));
        let entries: Vec<_> = entries.collect();

        // A removed channel still has its log, but a mistyped name must not look like a quiet channel.
        if let Some(name) = name.filter(|_| entries.is_empty()) {
            find(&dispatcher.config().channels, name)?;
        }
        let shown = window.of(&entries).map(|entry| describe(entry)).collect();
        Ok(Json(DeliveryLog { total: entries.len(), entries: shown }))
    })?
}

pub(crate) fn test(
    call: &ServiceCall<'_, AlertingServices>,
    Form(ChannelName { channel }): Form<ChannelName>,
) -> Result<Json<ChannelTestResult>, ServiceError> {
    let (alerts, name) = (
        &call.services.alerts,
        required_text("channel", Some(&channel), "name one, such as ops/email/0")?,
    );
    if let Some(why) = call.services.documents.current().why_not_sending() {
        return Err(ServiceError::refused(why));
    }

    let found = alerts.read(|dispatcher, _| find(&dispatcher.config().channels, name))??;
    let [channel] = found.as_slice() else {
        return Err(ServiceError::invalid(format!(
            "{name:?} has several channels; name one of {}",
            names(found.iter())
        )));
    };

    // A test holds its thread for up to the channel's time limit, and there are few threads for all requests.
    static SENDING: Mutex<()> = Mutex::new(());
    let _only_test = SENDING.try_lock().map_err(|_| {
        ServiceError::unavailable("another test message is being sent; try again when it is done")
    })?;

    let outcome = alerts.send_test(channel)?;
    Ok(Json(ChannelTestResult { answer: outcome.answer, status: outcome.status }))
}

pub(crate) fn on_call(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<OnCallList>, ServiceError> {
    // This follows from the configuration alone, so it is known even while there is no leader.
    let documents = call.services.documents.current();
    let shifts = documents.routing.iter().flat_map(|routing| routing.config.on_call(wall_ms()));
    let rotas = shifts.map(|shift| ListedRota {
        name: shift.name,
        receiver: shift.receiver,
        until_ms: shift.until_ms,
        next: shift.next,
    });
    Ok(Json(OnCallList { rotas: rotas.collect() }))
}

/// Returns the channel of this name, or all of the receiver of this name; at least one.
fn find(channels: &ChannelSet, name: &str) -> Result<Vec<ChannelId>, ServiceError> {
    let all = || channels.channels().map(|channel| &channel.id);
    let found: Vec<_> = all().filter(|id| is_named(id, name)).cloned().collect();
    if found.is_empty() {
        let known = if all().next().is_some() { names(all()) } else { "none".to_owned() };
        return Err(ServiceError::not_found(format!(
            "there is no channel {name:?}; configured channels: {known}"
        )));
    }
    Ok(found)
}

fn is_named(id: &ChannelId, name: &str) -> bool {
    id.receiver == name || id.to_string() == name
}

fn names(mut ids: impl Iterator<Item: ToString>) -> String {
    let mut names: Vec<String> = ids.by_ref().take(NAMES_SHOWN).map(|id| id.to_string()).collect();
    names.extend(ids.next().map(|_| "…".to_owned()));
    names.join(", ")
}

fn describe(entry: &DeliveryEntry) -> ListedDelivery {
    ListedDelivery {
        at_ms: entry.at_ms,
        channel: entry.channel.to_string(),
        id: entry.id.clone(),
        group_labels: entry.group_labels.clone(),
        firing: entry.firing,
        resolved: entry.resolved,
        attempt: entry.attempt,
        status: entry.status,
        answer: entry.answer.clone(),
        may_be_repeat: entry.may_be_repeat,
    }
}

const NAMES_SHOWN: usize = 10;

/// The resolution of a deleted pattern's alert is sent with its group's next message.
const NOTICE_DELAY_MS: i64 = 300_000;

const UNROUTED_LISTED_MAX: usize = 20;
