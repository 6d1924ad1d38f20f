//! Lists when alerts have fired, for the history page and the marks in charts.

use super::listed_alert::host_of;
use super::params::{DEFAULT_LIMIT, PageParams};
use super::selection::{AlertSearch, AlertSelection};
use crate::AlertingServices;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::deleted_patterns::DeletedPatterns;
use strobe_rules::dispatch::{AlertView, HistoryRecord};
use strobe_rules::labels::{ALERT_NAME, LabelFingerprint, LabelSet};

#[derive(Deserialize, JsonSchema)]
pub(crate) struct AlertHistoryQuery {
    #[serde(flatten)]
    search: AlertSearch,
    /// Omit alerts that resolved before this time.
    from_ms: Option<i64>,
    /// Omit alerts that started after this time.
    to_ms: Option<i64>,
    #[serde(flatten)]
    page: PageParams,
}

/// One page of the changes of alerts' states.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AlertHistory {
    pub total: usize,
    pub entries: Vec<AlertHistoryEntry>,
}

/// One period in which an alert fired.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AlertHistoryEntry {
    pub fingerprint: String,
    pub name: String,
    pub severity: String,
    pub host: String,
    pub labels: LabelSet,
    pub summary: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    pub starts_ms: i64,
    /// `null` while the alert fires.
    pub ends_ms: Option<i64>,
    pub rule_id: Option<String>,
    pub chart_expression: Option<String>,
    pub acknowledged_by: Option<String>,
}

/// One time that an alert has fired, whether or not it has ended.
struct FiringPeriod<'a> {
    fingerprint: LabelFingerprint,
    labels: &'a LabelSet,
    summary: &'a str,
    /// Of an alert that has ended, it is kept only if there is no summary.
    value: Option<&'a str>,
    starts_ms: i64,
    ends_ms: Option<i64>,
    rule_id: Option<&'a str>,
    chart_expression: Option<&'a str>,
    acknowledged_by: Option<&'a str>,
}

pub(crate) fn list(
    call: &ServiceCall<'_, AlertingServices>,
    Form(query): Form<AlertHistoryQuery>,
) -> Result<Json<AlertHistory>, ServiceError> {
    let (selection, window) =
        (AlertSelection::of(call, &query.search)?, query.page.window(DEFAULT_LIMIT));
    let from_ms = query.from_ms.unwrap_or(i64::MIN);
    let to_ms = query.to_ms.unwrap_or(i64::MAX);

    // Overlapping is enough: a chart also marks an alert that began before its left edge.
    let is_wanted = |period: &FiringPeriod<'_>| {
        period.starts_ms <= to_ms
            && period.ends_ms.is_none_or(|ends_ms| from_ms <= ends_ms)
            && selection.matches(period.fingerprint, period.labels, period.summary)
    };

    // An alert's labels and summary quote its pattern.
    let deleted = DeletedPatterns::of(&call.services.log_store);
    let is_kept =
        |record: &&HistoryRecord| !deleted.selects(&record.entry.labels, record.entry.starts_ms);

    call.services.alerts.read(|dispatcher, _| {
        let all = dispatcher
            .alerts()
            .map(FiringPeriod::open)
            .chain(dispatcher.history_records().filter(is_kept).map(FiringPeriod::ended));
        let mut periods: Vec<_> = all.filter(is_wanted).collect();
        periods.sort_by_key(|period| Reverse(period.starts_ms));

        let entries = window.of(&periods).map(FiringPeriod::describe).collect();
        Json(AlertHistory { total: periods.len(), entries })
    })
}

impl<'a> FiringPeriod<'a> {
    fn open(view: AlertView<'a>) -> Self {
        let origin = view.alert.origin.as_ref();
        Self {
            fingerprint: view.fingerprint,
            labels: &view.alert.labels,
            summary: view.alert.annotations.value("summary"),
            value: origin.map(|origin| origin.value.as_str()),
            starts_ms: view.alert.starts_ms,
            // The end of a posted alert is only when it would time out.
            ends_ms: None,
            rule_id: origin.map(|origin| origin.rule_id.as_str()),
            chart_expression: origin.map(|origin| origin.chart_expression.as_str()),
            acknowledged_by: view.ack.map(|ack| ack.by.as_str()),
        }
    }

    fn ended(record: &'a HistoryRecord) -> Self {
        let entry = &record.entry;
        Self {
            fingerprint: entry.fingerprint,
            labels: &entry.labels,
            summary: &entry.summary,
            value: record.value.as_deref(),
            starts_ms: entry.starts_ms,
            ends_ms: Some(entry.ends_ms),
            rule_id: entry.rule_id.as_deref(),
            chart_expression: entry.chart_expression.as_deref(),
            acknowledged_by: entry.acknowledged_by.as_deref(),
        }
    }

    fn describe(&self) -> AlertHistoryEntry {
        AlertHistoryEntry {
            fingerprint: self.fingerprint.to_string(),
            name: self.labels.value(ALERT_NAME).to_owned(),
            severity: self.labels.value("severity").to_owned(),
            host: host_of(self.labels).to_owned(),
            labels: self.labels.clone(),
            summary: self.summary.to_owned(),
            value: self.value.map(str::to_owned),
            starts_ms: self.starts_ms,
            ends_ms: self.ends_ms,
            rule_id: self.rule_id.map(str::to_owned),
            chart_expression: self.chart_expression.map(str::to_owned),
            acknowledged_by: self.acknowledged_by.map(str::to_owned),
        }
    }
}
