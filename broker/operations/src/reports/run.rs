//! The thread that keeps the reporting tables up to date. It connects only when something has changed.

use super::rollups::{RollupWriter, due_through_ns};
use super::tables::{self, AlertPeriods, AlertTimes, RULES, SETTINGS};
use mysql::Conn;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_alerting::AlertingServices;
use strobe_broker_alerting::alert_service::AlertService;
use strobe_broker_alerting::rule_service::RuleService;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::system::clock::wall_ns;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, spawn};
use strobe_broker_logs::mysql::database::{MysqlError, connect};
use strobe_broker_logs::mysql::schema::check_version;
use strobe_broker_logs::mysql::service::MysqlArchive;
use strobe_broker_logs::mysql::settings::ReportKind;
use strobe_broker_logs::mysql::values::{HOUR_NS, LabelsHash};
use strobe_broker_metrics::query_service::QueryService;

struct ReportLoop {
    archive: Arc<MysqlArchive>,
    alerts: Arc<AlertService>,
    rules: Arc<RuleService>,
    queries: Arc<QueryService>,
    config: Arc<BrokerConfig>,
    settings: LiveSettings,
    stopping: StopFlag,
}

/// What the database has. It is forgotten every hour, and when another broker may have written.
#[derive(Default)]
struct WrittenReports {
    tenure: u64,
    hour: i64,
    alerts: Option<AlertPeriods>,
    rules: Option<LabelsHash>,
    settings: Option<LabelsHash>,
    rollups_through_ns: i64,
}

/// Starts the thread if any report is configured.
pub fn start(
    parts: &BrokerParts,
    archive: &Arc<MysqlArchive>,
    queries: &Arc<QueryService>,
    alerting: &AlertingServices,
) -> Result<(), BrokerError> {
    if archive.settings.reports.is_empty() && archive.settings.rollups.is_none() {
        return Ok(());
    }
    let reports = ReportLoop {
        archive: Arc::clone(archive),
        alerts: Arc::clone(&alerting.alerts),
        rules: Arc::clone(&alerting.rules),
        queries: Arc::clone(queries),
        config: Arc::clone(&parts.config),
        settings: parts.settings.clone(),
        stopping: parts.threads.stop_flag(),
    };
    // Nobody waits for it: a database that hangs must not keep the broker from stopping.
    spawn("strobe-reports", move || reports.run()).map(drop)
}

impl ReportLoop {
    fn run(&self) {
        let mut written = WrittenReports::default();
        let mut logged = None;
        while !self.stopping.is_set() {
            let Some(tenure) = self.alerts.tenure() else {
                std::thread::park_timeout(IDLE_WAIT);
                continue;
            };
            let hour = wall_ns() / HOUR_NS;
            if tenure != written.tenure || hour != written.hour {
                let rollups_through_ns = written.rollups_through_ns;
                written = WrittenReports { tenure, hour, rollups_through_ns, ..Default::default() };
            }

            let failure = self.write(&mut written).err().map(|why| why.to_string());
            if let Some(why) = failure.as_ref().filter(|_| !self.stopping.is_set()) {
                self.archive.count_failed_report();
                if failure != logged {
                    log::warn!("cannot update the reporting tables: {why}");
                }
            }
            logged = failure;
            std::thread::park_timeout(REPORT_INTERVAL);
        }
    }

    fn write(&self, written: &mut WrittenReports) -> Result<(), MysqlError> {
        let settings = &self.archive.settings;
        let is_wanted = |kind| settings.reports.contains(&kind);
        let now_ns = wall_ns();

        if is_wanted(ReportKind::Alerts)
            && let Ok(periods) = self.alerts.read(|dispatcher, _| AlertPeriods::of(dispatcher))
            && written.alerts.as_ref() != Some(&periods)
        {
            let cutoff_ms = self.archive.cutoff_ns(now_ns) / 1_000_000;
            let times = AlertTimes { now_ms: now_ns / 1_000_000, cutoff_ms };
            periods.write(&mut self.connect()?, written.alerts.as_ref(), times)?;
            written.alerts = Some(periods);
        }

        let rules = is_wanted(ReportKind::Rules).then(|| tables::rule_rows(&self.rules.rule_set()));
        let values = is_wanted(ReportKind::Settings)
            .then(|| tables::setting_rows(&self.settings.combined_with(&self.config)));
        for (table, rows, last) in
            [(RULES, rules, &mut written.rules), (SETTINGS, values, &mut written.settings)]
        {
            let Some(rows) = rows else { continue };
            let digest = Some(tables::digest(&rows));
            if digest != *last {
                table.replace(&mut self.connect()?, rows)?;
                *last = digest;
            }
        }

        // Hours that a wrong clock marks as done would never be written.
        let now_ns = self.archive.trusted_ns(now_ns);
        if let Some(pattern) = &settings.rollups
            && written.rollups_through_ns != due_through_ns(now_ns)
        {
            let writer = RollupWriter { archive: &self.archive, queries: &self.queries, pattern };
            let should_stop = || self.stopping.is_set() || self.alerts.tenure().is_none();
            writer.catch_up(&mut self.connect()?, now_ns, &should_stop)?;
            if !should_stop() {
                written.rollups_through_ns = due_through_ns(now_ns);
            }
        }
        Ok(())
    }

    fn connect(&self) -> Result<Conn, MysqlError> {
        let mut connection = connect(&self.archive.settings, REPLY_TIMEOUT)?;
        check_version(&mut connection)?;
        Ok(connection)
    }
}

const IDLE_WAIT: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);
