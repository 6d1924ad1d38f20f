//! The rows of alerts, rules and settings, and how they replace the earlier ones.

use mysql::prelude::Queryable;
use mysql::{Conn, TxOpts, Value};
use std::collections::{BTreeMap, BTreeSet};
use strobe_broker_alerting::rules::rule_set::RuleSet;
use strobe_broker_logs::mysql::database::{MysqlError, RowInsert};
use strobe_broker_logs::mysql::partitions::TABLE_OPTIONS;
use strobe_broker_logs::mysql::values::{LabelsHash, datetime};
use strobe_rules::dispatch::AlertDispatcher;
use strobe_rules::labels::{ALERT_NAME, LabelSet};
use strobe_rules::rule_file::RuleKind;
use strobe_wire::settings::Settings;

/// A table that shows the present, and is replaced as a whole.
#[derive(Clone, Copy, Debug)]
pub(super) struct SnapshotTable {
    name: &'static str,
    definition: &'static str,
    insert: RowInsert,
}

/// The key of `strobe_alerts`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct AlertPeriodKey {
    starts_ms: i64,
    fingerprint: String,
}

/// One time that an alert has fired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct AlertPeriod {
    labels: LabelSet,
    summary: String,
    ends_ms: Option<i64>,
    rule_id: Option<String>,
    acknowledged_by: Option<String>,
}

/// The alerts that fire, and those that the broker's history still has.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct AlertPeriods(BTreeMap<AlertPeriodKey, AlertPeriod>);

impl SnapshotTable {
    /// Readers see either the old rows or the new ones.
    pub(super) fn replace(
        self,
        connection: &mut Conn,
        rows: Vec<Vec<Value>>,
    ) -> Result<(), MysqlError> {
        let Self { name, definition, insert } = self;
        connection.query_drop(format!(
            "CREATE TABLE IF NOT EXISTS {name} ({definition}) {TABLE_OPTIONS}"
        ))?;

        let mut transaction = connection.start_transaction(TxOpts::default())?;
        transaction.query_drop(format!("DELETE FROM {name}"))?;
        insert.execute(&mut transaction, rows)?;
        Ok(transaction.commit()?)
    }
}

impl AlertPeriods {
    pub(super) fn of(dispatcher: &AlertDispatcher) -> Self {
        let mut periods = BTreeMap::new();
        for entry in dispatcher.history() {
            let fingerprint = entry.fingerprint.to_string();
            let period = AlertPeriod {
                labels: entry.labels.clone(),
                summary: entry.summary.clone(),
                ends_ms: Some(entry.ends_ms),
                rule_id: entry.rule_id.clone(),
                acknowledged_by: entry.acknowledged_by.clone(),
            };
            periods
                .entry(AlertPeriodKey { starts_ms: entry.starts_ms, fingerprint })
                .or_insert(period);
        }
        for view in dispatcher.alerts() {
            let fingerprint = view.fingerprint.to_string();
            let period = AlertPeriod {
                labels: view.alert.labels.clone(),
                summary: view.alert.annotations.value("summary").to_owned(),
                ends_ms: None,
                rule_id: view.alert.origin.as_ref().map(|origin| origin.rule_id.clone()),
                acknowledged_by: view.ack.map(|ack| ack.by.clone()),
            };
            periods.insert(AlertPeriodKey { starts_ms: view.alert.starts_ms, fingerprint }, period);
        }
        Self(periods)
    }

    /// Writes those that differ from `written`, and removes those that ended before `cutoff_ms`.
    pub(super) fn write(
        &self,
        connection: &mut Conn,
        written: Option<&Self>,
        times: AlertTimes,
    ) -> Result<(), MysqlError> {
        connection.query_drop(format!("CREATE TABLE IF NOT EXISTS {ALERTS} {TABLE_OPTIONS}"))?;
        let changed = self.0.iter().filter(|&(key, period)| {
            written.is_none_or(|written| written.0.get(key) != Some(period))
        });
        SAVE_ALERTS.execute(connection, changed.map(|(key, period)| period.row(key)).collect())?;

        // The history is bounded, so an alert may have left it while the database was down.
        let firing: BTreeSet<_> = connection
            .exec_map(
                "SELECT starts_ms, fingerprint FROM strobe_alerts WHERE ends_at IS NULL",
                (),
                |(starts_ms, fingerprint)| AlertPeriodKey { starts_ms, fingerprint },
            )?
            .into_iter()
            .collect();
        for key in firing.iter().filter(|key| !self.0.contains_key(key)) {
            connection.exec_drop(
                "UPDATE strobe_alerts SET ends_at = ? WHERE starts_ms = ? AND fingerprint = ?",
                (time(times.now_ms), key.starts_ms, &key.fingerprint),
            )?;
        }
        let expired = (time(times.cutoff_ms),);
        Ok(connection.exec_drop("DELETE FROM strobe_alerts WHERE ends_at < ?", expired)?)
    }
}

/// The present, and the beginning of the database's retention.
#[derive(Clone, Copy, Debug)]
pub(super) struct AlertTimes {
    pub(super) now_ms: i64,
    pub(super) cutoff_ms: i64,
}

impl AlertPeriod {
    fn row(&self, key: &AlertPeriodKey) -> Vec<Value> {
        vec![
            key.starts_ms.into(),
            key.fingerprint.as_str().into(),
            time(key.starts_ms),
            self.ends_ms.map_or(Value::NULL, time),
            self.labels.value(ALERT_NAME).into(),
            self.labels.value("severity").into(),
            labels_json(&self.labels),
            self.summary.as_str().into(),
            self.rule_id.as_deref().into(),
            self.acknowledged_by.as_deref().into(),
        ]
    }
}

pub(super) fn rule_rows(rules: &RuleSet) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for group in rules.groups() {
        for rule in &group.rules {
            let kind = if rule.kind == RuleKind::Alerting { "alerting" } else { "recording" };
            rows.push(vec![
                rows.len().into(),
                rule.id.as_str().into(),
                group.file.as_str().into(),
                group.name.as_str().into(),
                rule.name.as_str().into(),
                kind.into(),
                rule.expression.as_str().into(),
                rules.interval_ms(group).into(),
                rule.for_ms.into(),
                labels_json(&rule.labels),
                labels_json(&rule.annotations),
            ]);
        }
    }
    rows
}

/// Tokens, and the passwords and keys in URLs, are hidden as in `strobe config`.
pub(super) fn setting_rows(settings: &Settings) -> Vec<Vec<Value>> {
    let row =
        |name: &str| vec![name.into(), settings.shown(name).into(), settings.origin(name).into()];
    settings.names().map(row).collect()
}

/// Tells whether rows have changed, without keeping them.
pub(super) fn digest(rows: &[Vec<Value>]) -> LabelsHash {
    let values: Vec<_> = rows.iter().flatten().map(|value| value.as_sql(false)).collect();
    LabelsHash::of(&values.join(","))
}

fn labels_json(labels: &LabelSet) -> Value {
    serde_json::json!(labels).to_string().into()
}

fn time(time_ms: i64) -> Value {
    datetime(time_ms.saturating_mul(1_000_000))
}

const ALERTS: &str = "strobe_alerts (
    starts_ms BIGINT NOT NULL,
    fingerprint CHAR(16) NOT NULL,
    starts_at DATETIME(6) NOT NULL,
    ends_at DATETIME(6),
    name MEDIUMTEXT NOT NULL,
    severity MEDIUMTEXT NOT NULL,
    labels MEDIUMTEXT NOT NULL,
    summary MEDIUMTEXT NOT NULL,
    rule_id TEXT,
    acknowledged_by TEXT,
    PRIMARY KEY (starts_ms, fingerprint),
    KEY by_end (ends_at))";
const SAVE_ALERTS: RowInsert = RowInsert {
    into: "strobe_alerts (starts_ms, fingerprint, starts_at, ends_at, name, severity, labels, summary, \
        rule_id, acknowledged_by)",
    on_duplicate: "ends_at = VALUES(ends_at), summary = VALUES(summary), \
        acknowledged_by = VALUES(acknowledged_by)",
};

pub(super) const RULES: SnapshotTable = SnapshotTable {
    name: "strobe_rules",
    definition: "
        number INT NOT NULL PRIMARY KEY,
        rule_id TEXT NOT NULL,
        file_name MEDIUMTEXT NOT NULL,
        group_name MEDIUMTEXT NOT NULL,
        name MEDIUMTEXT NOT NULL,
        kind VARCHAR(16) NOT NULL,
        expression MEDIUMTEXT NOT NULL,
        interval_ms BIGINT NOT NULL,
        for_ms BIGINT NOT NULL,
        labels MEDIUMTEXT NOT NULL,
        annotations MEDIUMTEXT NOT NULL",
    insert: RowInsert {
        into: "strobe_rules (number, rule_id, file_name, group_name, name, kind, expression, \
            interval_ms, for_ms, labels, annotations)",
        on_duplicate: "number = number",
    },
};

pub(super) const SETTINGS: SnapshotTable = SnapshotTable {
    name: "strobe_settings",
    definition: "name VARCHAR(128) NOT NULL PRIMARY KEY, value MEDIUMTEXT NOT NULL, origin TEXT NOT NULL",
    insert: RowInsert {
        into: "strobe_settings (name, value, origin)",
        on_duplicate: "name = name",
    },
};
