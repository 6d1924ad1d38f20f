//! What fires now: a page of groups, worst first, and the summary that every page of the dashboard polls.
//!
//! Both sort references, and copy only the few alerts that are shown.

use super::listed_alert::{AttentionCounts, AttentionState, FiringAlert, ListedAlert, host_of};
use super::params::{ListWindow, PageParams};
use super::selection::{AlertSelection, FiringAlertSearch};
use crate::AlertingServices;
use crate::visibility::VisibleAlerts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_rules::default_rules::RuleAdjustments;
use strobe_rules::dispatch::{AlertDispatcher, AlertView};
use strobe_rules::labels::ALERT_NAME;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct AlertListQuery {
    #[serde(flatten)]
    search: FiringAlertSearch,
    /// The label to group by. Default: `alertname`.
    group_by: Option<String>,
    /// The key of the only group to return.
    group: Option<String>,
    #[serde(flatten)]
    page: PageParams,
    /// How many alerts of each group to skip.
    alerts_offset: Option<usize>,
    /// The maximum number of alerts to return of each group.
    alerts_limit: Option<usize>,
}

/// A page of groups of firing alerts, worst first.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AlertPage {
    pub now_ms: i64,
    pub total: usize,
    pub counts: AttentionCounts,
    pub groups_total: usize,
    pub has_routing: bool,
    pub can_change: bool,
    pub warnings: Vec<String>,
    pub groups: Vec<AlertPageGroup>,
}

/// The alerts that share the value of one label.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AlertPageGroup {
    /// The value of the label that the alerts are grouped by.
    pub key: String,
    /// That of the worst alert.
    pub severity: String,
    pub starts_ms: i64,
    pub total: usize,
    pub counts: AttentionCounts,
    pub alerts: Vec<FiringAlert>,
}

/// Counts of the firing alerts, without heartbeats.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AlertSummary {
    now_ms: i64,
    total: usize,
    counts: AttentionCounts,
    /// That of the worst alert that needs attention; empty if there is none.
    severity: String,
    newest: Vec<FiringAlert>,
    hosts: BTreeMap<String, HostAlertCounts>,
    can_change: bool,
}

#[derive(Serialize, JsonSchema)]
struct HostAlertCounts {
    total: usize,
    firing: usize,
    severity: String,
}

/// The alerts with one value of a label, worst first.
struct ListedGroup<'a> {
    key: &'a str,
    alerts: Vec<&'a ListedAlert<'a>>,
}

pub(crate) fn groups(
    call: &ServiceCall<'_, AlertingServices>,
    Form(query): Form<AlertListQuery>,
) -> Result<Json<AlertPage>, ServiceError> {
    let selection = AlertSelection::of_firing(call, &query.search)?;
    let of_groups = query.page.window(GROUPS_SHOWN);
    let of_alerts = ListWindow {
        offset: query.alerts_offset.unwrap_or(0),
        limit: query.alerts_limit.unwrap_or(ALERTS_SHOWN),
    };
    let label = query.group_by.as_deref().unwrap_or(ALERT_NAME);
    // The empty key names the group of the alerts that lack the label.
    let only_key = query.group.as_deref().or_else(|| call.form.all("group").next());
    let (can_change, mut warnings) = (call.may_change_alerting, call.services.alerts.problems());
    let documents = call.services.documents.current();

    call.services.alerts.read(|dispatcher, now_ms| {
        let in_group =
            |view: &AlertView<'_>| only_key.is_none_or(|key| key == view.alert.labels.value(label));
        let alerts = worst_first(VisibleAlerts::of(dispatcher, call.scope()), |view| {
            in_group(view) && selection.contains(view)
        });
        let groups = group_by(&alerts, label);
        warnings.extend(loss_warnings(dispatcher));

        // Warnings quote files and count everybody's alerts, but a team must know that it may not be told.
        if call.scope().is_limited() && !warnings.is_empty() {
            warnings = vec![HIDDEN_WARNINGS.to_owned()];
        }

        Json(AlertPage {
            now_ms,
            total: alerts.len(),
            counts: AttentionCounts::of(&alerts),
            groups_total: groups.len(),
            has_routing: documents.routing_config().has_routes() || documents.has_alertmanagers(),
            can_change,
            warnings,
            groups: of_groups
                .of(&groups)
                .map(|group| group.describe(of_alerts, &documents.adjustments))
                .collect(),
        })
    })
}

pub(crate) fn summary(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<AlertSummary>, ServiceError> {
    let can_change = call.may_change_alerting;
    call.services.alerts.read(|dispatcher, now_ms| {
        let mut alerts = worst_first(VisibleAlerts::of(dispatcher, call.scope()), |_| true);
        // A heartbeat always fires, so counting it would never let the dashboard look quiet.
        alerts.retain(|alert| !alert.is_heartbeat());

        // A host's first alert is its worst.
        let mut hosts = BTreeMap::new();
        for alert in &alerts {
            let first =
                || HostAlertCounts { total: 0, firing: 0, severity: alert.severity.to_owned() };
            let counts =
                hosts.entry(host_of(&alert.view.alert.labels).to_owned()).or_insert_with(first);
            counts.total += 1;
            counts.firing += usize::from(alert.state == AttentionState::Firing);
        }
        // The alerts that are about no machine have gathered under the empty name.
        hosts.remove("");

        let mut firing: Vec<_> =
            alerts.iter().filter(|alert| alert.state == AttentionState::Firing).collect();
        // This has to be read while the worst alert still comes first.
        let severity = firing.first().map_or("", |worst| worst.severity).to_owned();
        firing.sort_by_key(|alert| Reverse(alert.view.alert.starts_ms));
        let newest = firing
            .iter()
            .take(NEWEST_SHOWN)
            .map(|alert| alert.describe(&call.services.documents.current().adjustments))
            .collect();

        let (total, counts) = (alerts.len(), AttentionCounts::of(&alerts));
        Json(AlertSummary { now_ms, total, counts, severity, newest, hosts, can_change })
    })
}

impl ListedGroup<'_> {
    fn describe(&self, window: ListWindow, adjustments: &RuleAdjustments) -> AlertPageGroup {
        // A group is never empty.
        let starts_ms = self.alerts.iter().map(|alert| alert.view.alert.starts_ms).min();
        AlertPageGroup {
            key: self.key.to_owned(),
            severity: self.alerts.first().map_or("", |worst| worst.severity).to_owned(),
            starts_ms: starts_ms.unwrap_or_default(),
            total: self.alerts.len(),
            counts: AttentionCounts::of(self.alerts.iter().copied()),
            alerts: window.of(&self.alerts).map(|alert| alert.describe(adjustments)).collect(),
        }
    }
}

pub(super) fn worst_first<'a>(
    visible: VisibleAlerts<'a>,
    is_wanted: impl Fn(&AlertView<'a>) -> bool,
) -> Vec<ListedAlert<'a>> {
    let mut alerts: Vec<_> =
        visible.alerts().filter(is_wanted).map(|view| ListedAlert::new(visible, view)).collect();
    alerts.sort_by_cached_key(ListedAlert::sort_key);
    alerts
}

/// Groups come in the order of their first alerts, and so need no sorting of their own.
fn group_by<'a>(alerts: &'a [ListedAlert<'a>], label: &str) -> Vec<ListedGroup<'a>> {
    let (mut groups, mut indexes) = (Vec::new(), HashMap::new());
    for alert in alerts {
        let key = alert.view.alert.labels.value(label);
        let index = *indexes.entry(key).or_insert_with(|| {
            groups.push(ListedGroup { key, alerts: Vec::new() });
            groups.len() - 1
        });
        groups[index].alerts.push(alert);
    }
    groups
}

/// Says what the dispatcher has dropped, which no list of alerts would show.
fn loss_warnings(dispatcher: &AlertDispatcher) -> impl Iterator<Item = String> {
    let counters = dispatcher.counters();
    let losses = [
        ("Alerts that were refused as malformed or over a limit", counters.alerts_refused),
        ("Notifications that were abandoned (see the delivery log)", counters.given_up),
        ("Stored alert records that could not be read", counters.unreadable_records),
    ];
    losses
        .into_iter()
        .filter(|(_, count)| 0 < *count)
        .map(|(what, count)| format!("{what}: {count}."))
}

const HIDDEN_WARNINGS: &str =
    "Alerting has warnings. Only users without label restrictions can see them.";
const GROUPS_SHOWN: usize = 50;
const ALERTS_SHOWN: usize = 20;
const NEWEST_SHOWN: usize = 10;
