//! The pipelines of one program: those of its own files, in their order, and then the fleet's.
//!
//! The fleet can neither replace nor precede a host's own redaction. A source that becomes invalid keeps its last
//! pipelines. Until every source has had valid ones, no line may be processed.

use crate::{PipelineRunner, PipelineSet, PipelineSetError};
use std::path::PathBuf;
use strobe_wire::logs::{EntryBuffer, LogLabel, LogRun};
use strobe_wire::text_file::WatchedText;

/// The pipelines of all sources, and their state.
#[derive(Debug, Default)]
pub struct PipelineChain {
    files: Vec<FilePipelines>,
    /// `None` until they are known.
    fleet: Option<PipelineSet>,
    host_labels: Vec<LogLabel>,
    /// One runner serves all sources, since only the first to see a file's line knows whether it is complete.
    runner: PipelineRunner,
    /// Runs the fleet's pipelines alone, once a broker has had to do that for an agent.
    fleet_runner: Option<PipelineRunner>,
}

/// Why a file's pipelines cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum PipelineFileError {
    /// It is missing, or not text.
    #[error("cannot read the pipelines in {}: {why}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// Something in it is wrong.
    #[error("{}, {why}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line and the reason.
        why: PipelineSetError,
    },
}

#[derive(Debug)]
struct FilePipelines {
    path: PathBuf,
    is_valid: bool,
    /// The last that were valid.
    set: Option<PipelineSet>,
}

/// Returns the pipelines in a file, as it was last read.
///
/// # Errors
/// It could not be read, or is invalid.
pub fn parse_pipeline_file(file: &WatchedText) -> Result<PipelineSet, PipelineFileError> {
    let path = file.path().to_owned();
    match file.text() {
        Ok(text) => {
            PipelineSet::parse_file(text).map_err(|why| PipelineFileError::Invalid { path, why })
        }
        Err(why) => Err(PipelineFileError::Unreadable { path, why: why.to_owned() }),
    }
}

impl PipelineChain {
    /// Replaces the pipelines of a file. A new file runs after those that were loaded before.
    ///
    /// # Errors
    /// The file is unreadable or invalid. Its previous pipelines stay.
    pub fn load_file(&mut self, file: &WatchedText) -> Result<(), PipelineFileError> {
        let parsed = parse_pipeline_file(file);
        if self.files.iter().all(|known| known.path != file.path()) {
            let path = file.path().to_owned();
            self.files.push(FilePipelines { path, is_valid: false, set: None });
        }

        let known = self.files.iter_mut().find(|known| known.path == file.path());
        let known = known.expect("it was just added");
        known.is_valid = parsed.is_ok();
        known.set = Some(parsed?);
        self.join_sets();
        Ok(())
    }

    /// Loads a file that has changed, and logs the outcome.
    pub fn reload_file(&mut self, file: &WatchedText) {
        let redacting = |chain: &Self| chain.sets().flatten().filter(|set| set.redacts()).count();
        let before = redacting(self);
        let path = file.path().display();
        match self.load_file(file) {
            Ok(()) if redacting(self) < before => {
                log::warn!("reloaded the log pipelines in {path}, which no longer redact anything");
            }
            Ok(()) => log::info!("reloaded the log pipelines in {path}"),
            Err(why) => log::error!("{why}; the file's previous pipelines stay active"),
        }
    }

    /// Replaces the fleet's pipelines.
    pub fn set_fleet(&mut self, set: PipelineSet) {
        self.fleet_runner.iter_mut().for_each(|runner| runner.replace(set.clone()));
        self.fleet = Some(set);
        self.join_sets();
    }

    /// Sets the labels that a broker will add to this host's streams.
    pub fn set_host_labels(&mut self, labels: Vec<LogLabel>) {
        self.runner.set_host_labels(labels.clone());
        self.host_labels = labels;
    }

    /// Returns the labels that were last set.
    #[must_use]
    pub fn host_labels(&self) -> &[LogLabel] {
        &self.host_labels
    }

    /// Returns whether the pipelines of all sources are known, so that lines may be processed.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.sets().all(|set| set.is_some())
    }

    /// Returns whether there is no pipeline at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.sets().flatten().all(PipelineSet::is_empty)
    }

    /// Returns whether a step redacts, or some pipelines are not known yet.
    #[must_use]
    pub fn may_redact(&self) -> bool {
        self.sets().any(|set| set.is_none_or(PipelineSet::redacts))
    }

    /// Returns whether any pipeline selects a stream.
    #[must_use]
    pub fn matches(&self, labels: &[LogLabel]) -> bool {
        self.runner.matches(labels)
    }

    /// Returns what all pipelines leave of some runs.
    pub fn process(&mut self, runs: Vec<LogRun>, now_ns: i64) -> Vec<LogRun> {
        process_each(&mut self.runner, runs, now_ns)
    }

    /// Returns what the fleet's pipelines leave of some runs.
    pub fn process_with_fleet(&mut self, runs: Vec<LogRun>, now_ns: i64) -> Vec<LogRun> {
        let new_runner = || PipelineRunner::new(self.fleet.clone().unwrap_or_default());
        process_each(self.fleet_runner.get_or_insert_with(new_runner), runs, now_ns)
    }

    /// Runs all pipelines on entries that have no positions.
    pub fn process_pushed(
        &mut self,
        labels: &mut [LogLabel],
        entries: &mut EntryBuffer,
        keys: &mut Vec<u64>,
        now_ns: i64,
    ) {
        self.runner.process_pushed(labels, entries, keys, now_ns);
    }

    /// Visits the counters. After [`Self::process_with_fleet`] one may come twice, and its values must be summed.
    pub fn for_each_counter(&self, mut visit: impl FnMut(&str, &[LogLabel], f64)) {
        self.runner.for_each_series(&mut visit);
        self.fleet_runner.iter().for_each(|runner| runner.for_each_series(&mut visit));
    }

    /// Visits the gauges that say whether each file's current content is in use.
    pub fn for_each_gauge(&self, mut visit: impl FnMut(&str, &[LogLabel], f64)) {
        for file in &self.files {
            let labels = [LogLabel::new("file", file.path.to_string_lossy())];
            visit("strobe_log_pipeline_file_valid", &labels, f64::from(u8::from(file.is_valid)));
        }
    }

    fn sets(&self) -> impl Iterator<Item = Option<&PipelineSet>> {
        self.files.iter().map(|file| file.set.as_ref()).chain([self.fleet.as_ref()])
    }

    fn join_sets(&mut self) {
        let all =
            self.sets().flatten().fold(PipelineSet::default(), |all, set| all.followed_by(set));
        self.runner.replace(all);
    }
}

fn process_each(runner: &mut PipelineRunner, runs: Vec<LogRun>, now_ns: i64) -> Vec<LogRun> {
    let mut processed = Vec::with_capacity(runs.len());
    for run in runs {
        runner.process(run, now_ns, &mut processed);
    }
    processed
}
