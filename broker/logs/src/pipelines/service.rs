//! Keeps this broker's pipelines current, and applies them.

use super::pushed;
use crate::fleet_version::{FleetVersion, FleetVersionSource};
use crate::ingest::admit::{attribute_to_host, toggle_host_source};
use crate::ingest::own_secrets::mask_stream;
use crate::ingest::queue::LogReply;
use crate::series::batch::LogSeriesBatch;
use std::path::Path;
use std::sync::{Mutex, MutexGuard};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::system::threads::lock;
use strobe_formats::log_push::{PUSH_BYTES_MAX, PushedStream};
use strobe_log_pipeline::PipelineSet;
use strobe_log_pipeline::deploy::{PipelineChain, PipelineFileError, parse_pipeline_file};
use strobe_wire::ids::HostId;
use strobe_wire::logs::{LogLabel, LogRun};
use strobe_wire::settings::list_items;
use strobe_wire::text_file::WatchedText;

/// The pipelines of this broker. Every error of processing is the reply for the sender.
#[derive(Debug)]
pub(crate) struct LogPipelines {
    versions: FleetVersionSource,
    is_fleet_locked: bool,
    files: Mutex<Vec<WatchedText>>,
    state: Mutex<LoadedPipelines>,
}

#[derive(Debug, Default)]
struct LoadedPipelines {
    chain: PipelineChain,
    /// The last version that was looked at, even if its pipelines are invalid.
    version: Option<FleetVersion>,
    fleet_text: Option<String>,
}

/// Checks the files with this broker's own pipelines.
pub fn check_files(config: &BrokerConfig) -> Result<(), PipelineFileError> {
    open_files(config).iter().try_for_each(|file| parse_pipeline_file(file).map(drop))
}

impl LogPipelines {
    pub(crate) fn new(parts: &BrokerParts) -> Self {
        let files = open_files(&parts.config);
        let mut state = LoadedPipelines::default();
        for file in &files {
            if let Err(why) = state.chain.load_file(file) {
                log::error!("{why}; pushed logs are refused until this is corrected");
            }
        }

        Self {
            versions: FleetVersionSource::new(parts),
            is_fleet_locked: parts.config.locks_pipelines(),
            files: Mutex::new(files),
            state: Mutex::new(state),
        }
    }

    /// Returns what the pipelines leave of a push.
    pub(crate) fn process_pushed(
        &self,
        streams: Vec<PushedStream>,
        now_ns: i64,
    ) -> Result<Vec<PushedStream>, LogReply> {
        let mut processed = Vec::with_capacity(streams.len());
        let mut bytes = 0;
        for mut stream in streams {
            // This comes first, since a step may copy text into the labels of a series.
            mask_stream(&mut stream.labels, &mut stream.entries);
            if !self.ready()?.chain.matches(&stream.labels) {
                processed.push(stream);
                continue;
            }

            // The lock is released between slices, so a large push does not hold up the others.
            for mut slice in pushed::slices(&stream) {
                let PushedStream { labels, entries, keys } = &mut slice;
                lock(&self.state).chain.process_pushed(labels, entries, keys, now_ns);
                bytes += slice.entries.as_bytes().len();
                check_size(bytes)?;
                processed.push(slice);
            }
        }
        Ok(processed)
    }

    /// Returns what the pipelines leave of the runs that an application has sent directly.
    pub(crate) fn process_runs(
        &self,
        runs: Vec<LogRun>,
        now_ns: i64,
    ) -> Result<Vec<LogRun>, LogReply> {
        let mut processed = Vec::with_capacity(runs.len());
        let mut bytes = 0;
        for run in runs {
            let runs = self.ready()?.chain.process(vec![run], now_ns);
            bytes += runs.iter().map(|run| run.entries.as_bytes().len()).sum::<usize>();
            check_size(bytes)?;
            processed.extend(runs);
        }
        Ok(processed)
    }

    /// Returns what the fleet's pipelines leave of an agent's runs. They still have to be attributed to the host.
    pub(crate) fn process_for_host(
        &self,
        mut runs: Vec<LogRun>,
        host: HostId,
        host_labels: &[LogLabel],
        now_ns: i64,
    ) -> Result<Vec<LogRun>, LogReply> {
        let mut state = self.ready()?;
        if state.chain.is_empty() {
            return Ok(runs);
        }

        // Selectors, rate limits and derived series need the host's labels, and the runner a source that is unique.
        runs.iter_mut().for_each(|run| attribute_to_host(run, host, host_labels));
        let mut runs = state.chain.process_with_fleet(runs, now_ns);
        runs.iter_mut().for_each(|run| toggle_host_source(&mut run.source, host));
        Ok(runs)
    }

    /// Applies changes of the files and of the fleet's configuration.
    pub(crate) fn reload(&self) {
        for file in lock(&self.files).iter_mut() {
            if file.poll() {
                lock(&self.state).chain.reload_file(file);
            }
        }
        self.follow_fleet(&mut lock(&self.state));
    }

    /// Lists the derived series, and the pipelines' own.
    pub(crate) fn add_series(&self, batch: &mut LogSeriesBatch) {
        let state = lock(&self.state);
        state.chain.for_each_counter(|name, labels, value| batch.counter(name, labels, value));
        state.chain.for_each_gauge(|name, labels, value| batch.gauge(name, labels, value));
    }

    /// Looks for a new version first, so that a line is never processed by one that is reported as replaced.
    fn ready(&self) -> Result<MutexGuard<'_, LoadedPipelines>, LogReply> {
        let mut state = lock(&self.state);
        self.follow_fleet(&mut state);
        match state.chain.is_ready() {
            true => Ok(state),
            false => Err(LogReply::Retry(NOT_READY.to_owned())),
        }
    }

    fn follow_fleet(&self, state: &mut LoadedPipelines) {
        let Some(version) = self.versions.current() else { return };
        if state.version.replace(version.clone()).is_some_and(|seen| seen.is_same(&version)) {
            return;
        }

        let text = match &version.text().document {
            _ if self.is_fleet_locked => "",
            Some(document) => document.pipelines(),
            None => return,
        };
        if state.fleet_text.as_deref() == Some(text) {
            return;
        }
        match PipelineSet::parse(text) {
            Ok(set) => {
                state.chain.set_fleet(set);
                state.fleet_text = Some(text.to_owned());
            }
            Err(error) => {
                let reason = format!("{}: {}", error.key, error.why);
                let why = format!("cannot run its log pipelines ({reason}); upgrade this broker");
                self.versions.reject(version.text().number, why);
            }
        }
    }
}

fn open_files(config: &BrokerConfig) -> Vec<WatchedText> {
    let paths = list_items(config.settings.text("broker.logs.pipelines"));
    paths.iter().map(|path| WatchedText::open(Path::new(path))).collect()
}

fn check_size(bytes: usize) -> Result<(), LogReply> {
    if bytes <= PROCESSED_BYTES_MAX {
        return Ok(());
    }
    Err(LogReply::Refused(format!(
        "the log pipelines expand the request to more than {} MiB; send smaller batches",
        PROCESSED_BYTES_MAX >> 20
    )))
}

/// Parsing a line into fields about doubles its size.
const PROCESSED_BYTES_MAX: usize = 4 * PUSH_BYTES_MAX;
const NOT_READY: &str =
    "this broker has not loaded its log pipelines; retry later, and see its log if this lasts";
