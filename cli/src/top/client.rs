//! Fetches what a screen needs from the broker.

use super::figures::{self, HistoryTerms, ranked};
use super::model::{
    AlertRow, DataRequest, DataSnapshot, FleetRow, HostDetails, HostListing, LogRow, NamedValue,
    ScreenData,
};
use crate::ask::{PollingClient, percent_encode};
use crate::error::CliError;
use crate::query_answer::{ApiAnswer, QueryResult};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use strobe_logql::{ResultLine, TailPage};
use strobe_wire::message::ApiRequest;

/// Remembers what changes slowly, and the position of the log tail.
pub(super) struct TopClient<'a> {
    broker: PollingClient<'a>,
    slow: SlowData,
    /// The request for which `slow` and `tail` were fetched, and the polls since `slow` was.
    request: Option<DataRequest>,
    poll_count: u32,
    tail: Option<LogTail>,
    warning: Option<String>,
}

#[derive(Default)]
struct SlowData {
    hosts: Vec<HostListing>,
    alerts: Option<AlertTotals>,
    file_systems: Vec<NamedValue>,
    processes: Vec<NamedValue>,
}

struct LogTail {
    cursor: String,
    rows: Vec<LogRow>,
}

#[derive(Deserialize)]
struct AlertTotals {
    counts: FiringCount,
    hosts: BTreeMap<String, FiringCount>,
}

#[derive(Deserialize)]
struct FiringCount {
    firing: u64,
}

#[derive(Deserialize)]
struct AlertGroups {
    groups: Vec<AlertGroup>,
    total: usize,
    now_ms: i64,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct AlertGroup {
    alerts: Vec<AlertRow>,
}

impl<'a> TopClient<'a> {
    pub(super) fn new(broker: PollingClient<'a>) -> Self {
        let slow = SlowData::default();
        Self { broker, slow, request: None, poll_count: 0, tail: None, warning: None }
    }

    pub(super) fn poll(&mut self, request: &DataRequest) -> Result<DataSnapshot, CliError> {
        // After a failure `self.request` stays empty, so everything is fetched again: the broker may have restarted.
        if self.request.take().as_ref() != Some(request) {
            self.poll_count = 0;
            self.tail = None;
        }
        if self.poll_count == 0 {
            self.warning = None;
            self.slow = self.slow_data(request)?;
        }

        let content = match request {
            DataRequest::Fleet => ScreenData::Fleet(self.fleet()?),
            DataRequest::Host { instance } => ScreenData::Host(self.host(instance)?.into()),
            DataRequest::Alerts => self.alerts()?,
            DataRequest::Logs { query } => ScreenData::Logs(self.logs(query)?),
        };
        self.request = Some(request.clone());
        self.poll_count = (self.poll_count + 1) % SLOW_EVERY_POLLS;

        let agents = self.slow.hosts.iter().filter(|host| !host.id.is_empty());
        Ok(DataSnapshot {
            up_count: agents.clone().filter(|host| host.state == "fresh").count(),
            host_count: agents.count(),
            firing_count: self.slow.alerts.as_ref().map(|alerts| alerts.counts.firing),
            warning: self.warning.clone(),
            content,
        })
    }

    fn slow_data(&mut self, request: &DataRequest) -> Result<SlowData, CliError> {
        let mut hosts: Vec<HostListing> = self.get("/api/strobe/v1/hosts", String::new())?;
        hosts.retain(|host| !host.instance.is_empty() && host.state != "retired");

        // Alerting pauses during an election, which is no reason to hide the hosts.
        let alerts = self.get("/api/strobe/v1/alerts/summary", String::new()).ok();
        let mut slow = SlowData { hosts, alerts, ..SlowData::default() };
        match request {
            DataRequest::Fleet => {
                let query = figures::file_system_query("", "instance");
                slow.file_systems = ranked(&self.query(&query)?, &["instance"]);
            }
            DataRequest::Host { instance } => {
                let matcher = format!("instance={}", Value::from(instance.as_str()));
                let query = figures::file_system_query(&matcher, "mountpoint");
                slow.file_systems = ranked(&self.query(&query)?, &["mountpoint"]);

                // A throttled collector has a sample only every 80 s. `and` leaves out the processes that have ended.
                let seconds = format!("strobe_process_cpu_seconds_total{{{matcher}}}");
                let query = format!("irate({seconds}[3m]) and {seconds}");
                slow.processes = ranked(&self.query(&query)?, &["comm", "pid"]);
            }
            DataRequest::Alerts | DataRequest::Logs { .. } => {}
        }
        Ok(slow)
    }

    fn fleet(&mut self) -> Result<Vec<FleetRow>, CliError> {
        let history = self.history(&figures::fleet_request(&self.slow.hosts))?;

        // The list begins with the fullest, and the last value of a key stays.
        let fullest = self.slow.file_systems.iter().rev().map(|disk| (&disk.name, disk.value));
        let fullest = BTreeMap::from_iter(fullest);
        let rows = self.slow.hosts.iter().map(|host| FleetRow {
            fullest_disk: fullest.get(&host.instance).copied(),
            firing_count: self.firing_count(host),
            ..history.fleet_row(host)
        });
        Ok(rows.collect())
    }

    fn host(&mut self, instance: &str) -> Result<HostDetails, CliError> {
        let host = self.slow.hosts.iter().find(|host| host.instance == instance).cloned();
        let host = host.ok_or_else(|| {
            CliError::usage(format!("unknown host {instance}; `strobe hosts` lists them"))
        })?;
        let trends = match host.id.is_empty() {
            true => Vec::new(),
            false => self.history(&figures::host_request(&host))?.trends(&host),
        };
        Ok(HostDetails {
            trends,
            file_systems: self.slow.file_systems.clone(),
            processes: self.slow.processes.clone(),
            firing_count: self.firing_count(&host),
            host,
        })
    }

    fn alerts(&mut self) -> Result<ScreenData, CliError> {
        let page: AlertGroups = self.get("/api/strobe/v1/alerts", ALERT_LIMITS.to_owned())?;
        self.note(page.warnings);

        let rows = page.groups.into_iter().flat_map(|group| group.alerts).map(|alert| AlertRow {
            age_min: page.now_ms.saturating_sub(alert.starts_ms).max(0) / 60_000,
            ..alert
        });
        Ok(ScreenData::Alerts { rows: rows.collect(), total: page.total })
    }

    fn logs(&mut self, query: &str) -> Result<Vec<LogRow>, CliError> {
        let query = format!("query={}", percent_encode(query));
        let (page, mut rows): (TailPage, _) = match self.tail.take() {
            None => (self.get(TAIL_PATH, format!("{query}&limit={LOG_ROWS_MAX}"))?, Vec::new()),
            Some(LogTail { cursor, rows }) => {
                let form = format!("{query}&cursor={}", percent_encode(&cursor));
                (self.post(TAIL_PATH, "application/x-www-form-urlencoded", form)?, rows)
            }
        };
        self.note(page.warnings);

        let zone = TimeZone::system();
        let newest = page.lines.iter().skip(page.lines.len().saturating_sub(LOG_ROWS_MAX));
        rows.extend(newest.map(|line| log_row(line, &zone)));
        rows.drain(..rows.len().saturating_sub(LOG_ROWS_MAX));

        // Only the newest lines are shown, so a tail that has fallen behind starts again instead of catching up.
        if !page.has_more && page.dropped == 0 {
            self.tail = Some(LogTail { cursor: page.cursor, rows: rows.clone() });
        }
        Ok(rows)
    }

    fn firing_count(&self, host: &HostListing) -> u64 {
        let counts = self.slow.alerts.as_ref().and_then(|all| all.hosts.get(&host.instance));
        counts.map_or(0, |counts| counts.firing)
    }

    fn history(&mut self, request: &Value) -> Result<HistoryTerms, CliError> {
        let answer: ApiAnswer<_> =
            self.post("/api/strobe/v1/history", "application/json", request.to_string())?;
        self.note(answer.warnings);
        Ok(answer.data)
    }

    fn query(&mut self, promql: &str) -> Result<QueryResult, CliError> {
        let answer: ApiAnswer<_> =
            self.get("/api/v1/query", format!("query={}", percent_encode(promql)))?;
        self.note(answer.warnings);
        Ok(answer.data)
    }

    fn note(&mut self, warnings: Vec<String>) {
        self.warning = self.warning.take().or_else(|| warnings.into_iter().next());
    }

    fn get<T: DeserializeOwned>(&self, path: &str, query: String) -> Result<T, CliError> {
        self.send(ApiRequest {
            method: "GET".to_owned(),
            path: path.to_owned(),
            query,
            ..ApiRequest::default()
        })
    }

    fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        content_type: &'static str,
        body: String,
    ) -> Result<T, CliError> {
        self.send(ApiRequest {
            method: "POST".to_owned(),
            path: path.to_owned(),
            content_type: content_type.to_owned(),
            body: body.into_bytes(),
            ..ApiRequest::default()
        })
    }

    fn send<T: DeserializeOwned>(&self, request: ApiRequest) -> Result<T, CliError> {
        let body = self.broker.send(request);
        let body = body?;
        serde_json::from_str(&body).map_err(CliError::MalformedAnswer)
    }
}

fn log_row(line: &ResultLine, zone: &TimeZone) -> LogRow {
    let label = |name: &str| {
        let found = line.stream.iter().find(|label| label.name == name);
        found.map(|label| label.value.clone()).unwrap_or_default()
    };
    let time = Timestamp::from_nanosecond(line.key.time_ns.into()).unwrap_or_default();
    LogRow {
        time: zone.to_datetime(time).strftime("%H:%M:%S").to_string(),
        instance: label("instance"),
        service: label("service_name"),
        level: line.level,
        text: String::from_utf8_lossy(&line.text).chars().take(LOG_CHARS_MAX).collect(),
    }
}

/// The list of hosts, the counts of alerts, file systems and processes are fetched only this often.
const SLOW_EVERY_POLLS: u32 = 3;
const ALERT_LIMITS: &str = "limit=50&alerts_limit=50";
const TAIL_PATH: &str = "/api/strobe/v1/logs/tail";
const LOG_ROWS_MAX: usize = 500;
const LOG_CHARS_MAX: usize = 1000;
