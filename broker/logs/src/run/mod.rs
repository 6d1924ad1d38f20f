//! The threads that write logs and maintain their files.

mod analysis;
mod configuration;
mod deletions;
mod pattern_sharing;
pub mod series;

use super::LogServices;
use super::compaction::CompactionRequests;
use super::ingest::demotion::ScopeWatcher;
use super::ingest::queue::LogIngest;
use super::ingest::writer::{LogWriteLoop, RunLabeler};
use super::live_settings::LiveLogSettings;
use super::settings::LogSettings;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::system::clock::{monotonic, wall_ns};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::StopFlag;
use strobe_log_store::{LogMaintenance, LogWriter, OpenedLogStore};

/// Opens the log store in the state directory, and replays its WAL.
pub fn open_store(config: &BrokerConfig) -> Result<OpenedLogStore, BrokerError> {
    let fail = BrokerError::io("open the log store");
    let settings = LogSettings::of(&config.settings).map_err(io::Error::other).map_err(&fail)?;
    let opened = strobe_log_store::open(&config.dir.join("logs"), settings.store, wall_ns());
    opened.map_err(io::Error::other).map_err(fail)
}

/// Starts the threads. They end after [`stop`].
pub fn start(
    parts: &BrokerParts,
    services: &LogServices,
    writer: LogWriter,
    maintenance: LogMaintenance,
    labeler: Option<RunLabeler>,
    scopes: ScopeWatcher,
) -> Result<(), BrokerError> {
    analysis::start(parts, services)?;
    deletions::start(parts, services.queries.clone(), Arc::clone(&services.stream_owners))?;
    configuration::start(
        parts,
        Arc::clone(&services.live_settings),
        Arc::clone(&services.pipelines),
    )?;
    if let Some(archive) = &services.archive {
        super::mysql::run::start(parts, archive, Arc::clone(&services.handover), &services.series)?;
    }

    let ingest = services.ingest.clone();
    let mut writer = LogWriteLoop::new(writer, ingest.clone(), &services.settings);
    writer.labeler = labeler;
    writer.health = parts.health.clone();
    writer.pipelines = Some(Arc::clone(&services.pipelines));
    let settings = Arc::clone(&services.live_settings);
    writer.wait_for_redis(Arc::clone(&services.redis));
    writer.wait_for_peer(Arc::clone(&parts.copy_gate), Arc::clone(&services.copy_replies));
    let requests = Arc::clone(&services.compactions);
    parts
        .threads
        .spawn("strobe-log-wal", move || write(writer, &ingest, &requests, &settings, scopes))?;

    let requests = Arc::clone(&services.compactions);
    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-log-seal", move || maintain(maintenance, &requests, &stopping))
}

/// Wakes both threads so that they end. The broker's stop flag must be set.
pub fn stop(services: &LogServices) {
    services.ingest.stop();
    services.redis.wake();
    services.compactions.work.raise();
    services.analysis.sharing_work.raise();
    services.series.work().raise();
}

fn write(
    mut writer: LogWriteLoop,
    ingest: &LogIngest,
    requests: &CompactionRequests,
    settings: &LiveLogSettings,
    ScopeWatcher(mut changed_scopes): ScopeWatcher,
) {
    let mut unannounced_bytes = 0;
    while !ingest.is_stopped() {
        ingest.wait(IDLE_WAIT);
        let started_at = monotonic();

        writer.set_settings(&settings.current());
        if let Some(scopes) = changed_scopes() {
            writer.scopes = scopes;
        }
        let is_backlogged = writer.is_backlogged();
        let written_bytes = if is_backlogged { 0 } else { writer.write_group(wall_ns()) };
        writer.on_tick(wall_ns());

        // In a storm, heads fill faster than the maintenance would look by itself.
        unannounced_bytes += written_bytes;
        if is_backlogged || unannounced_bytes >= ANNOUNCE_BYTES {
            unannounced_bytes = 0;
            requests.work.raise();
        }

        // Small batches of many agents share one fsync.
        if written_bytes < FULL_GROUP_BYTES {
            ingest.gather((started_at + COMMIT_INTERVAL).saturating_duration_since(monotonic()));
        }
    }
}

fn maintain(mut maintenance: LogMaintenance, requests: &CompactionRequests, stopping: &StopFlag) {
    let mut logged = None;
    while !stopping.is_set() {
        let progress = requests.progress();
        if progress.finished < progress.requested {
            let error = maintenance.compact_all_until(wall_ns(), &|| stopping.is_set()).err();
            requests.finish(progress.requested, error.map(|why| why.to_string()));
        }

        let worked = maintenance.work(wall_ns()).map_err(|why| why.to_string());
        if let Err(why) = &worked
            && logged.as_ref() != Some(why)
        {
            log::warn!("cannot seal or compact logs: {why}");
        }
        if worked != Ok(true) {
            requests.work.wait(IDLE_WAIT);
        }
        logged = worked.err();
    }
}

const IDLE_WAIT: Duration = Duration::from_secs(1);
const COMMIT_INTERVAL: Duration = Duration::from_millis(10);
/// A group of this size is worth an fsync of its own.
const FULL_GROUP_BYTES: usize = 256 << 10;
const ANNOUNCE_BYTES: usize = 4 << 20;
