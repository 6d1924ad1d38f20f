//! Receives the fleet's pipelines on the network's thread, and passes them to the log thread without waiting for it.

use crate::config::AgentConfig;
use crate::remote_config::PushedVersion;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use strobe_log_pipeline::PipelineSet;
use strobe_wire::at_rest;
use strobe_wire::fleet_config::PIPELINES;
use strobe_wire::link::ConnId;
use strobe_wire::logs::LogLabel;
use strobe_wire::message::{Hello, digest};
use strobe_wire::pki::write_private;
use strobe_wire::shared_sort::SharedSort;

/// The network's end. After each call that changes something, wake the log thread.
#[derive(Debug)]
pub(crate) struct PipelineControl {
    dir: PathBuf,
    is_locked: bool,
    /// The fleet's pipelines that run here, once they are known.
    text: Option<String>,
    pub(super) mailbox: PipelineMailbox,
}

/// Holds the changes that the log thread has not applied yet. A newer value replaces an older one.
#[derive(Clone, Debug, Default)]
pub(super) struct PipelineMailbox(Arc<Mutex<PipelineUpdate>>);

#[derive(Debug, Default)]
pub(super) struct PipelineUpdate {
    pub(super) fleet: Option<PipelineSet>,
    /// The session in which a broker has sent its current pipelines.
    pub(super) confirmed: Option<ConnId>,
    pub(super) host_labels: Option<Vec<LogLabel>>,
    pub(super) sampling_interval: Option<Duration>,
}

impl PipelineControl {
    /// Starts from the pipelines that the last run saved in `dir`.
    pub(crate) fn restore(config: &AgentConfig, dir: PathBuf) -> Self {
        let is_locked = config.locked.iter().any(|lock| lock == "*" || lock == PIPELINES);
        let saved = match is_locked {
            true => Some(String::new()),
            false => at_rest::read_text(&dir.join(SAVED_FILE)).ok(),
        };

        let mut control = Self { dir, is_locked, text: None, mailbox: PipelineMailbox::default() };
        if let Some(text) = saved {
            match PipelineSet::parse(&text) {
                Ok(set) => {
                    control.mailbox.lock().fleet = Some(set);
                    control.text = Some(text);
                }
                Err(why) => log::warn!("ignoring the saved log pipelines: {why}"),
            }
        }
        control
    }

    /// Returns whether this host runs the fleet's pipelines. If not, its broker does.
    pub(crate) fn runs_fleet(&self) -> bool {
        !self.is_locked
    }

    /// Sets the labels that selectors see besides a stream's own, and the interval of derived series.
    pub(crate) fn set_host(&self, hello: &Hello) {
        let own = [LogLabel::new("instance", &hello.instance), LogLabel::new("job", &hello.job)];
        let others = hello.labels.iter().filter(|(name, _)| name != "instance" && name != "job");
        let others = others.map(|(name, value)| LogLabel::new(name, value));
        let mut labels: Vec<_> = others.chain(own).collect();
        labels.shared_sort_by(Ord::cmp);

        let mut update = self.mailbox.lock();
        update.host_labels = Some(labels);
        update.sampling_interval = Some(Duration::from_millis(hello.interval_ms));
    }

    /// Runs the pipelines of a version. Their hash takes their place in it, so that a change of them gets a trial.
    pub(crate) fn accept(&mut self, pushed: &mut PushedVersion) -> Result<(), String> {
        if self.is_locked {
            return Ok(());
        }

        let mut text = String::new();
        if let Some((_, value)) = pushed.values.iter_mut().find(|(key, _)| key == PIPELINES) {
            let hash = digest(&[(String::new(), value.clone())]);
            text = std::mem::replace(value, format!("{hash:08x}"));
        }

        self.replace(text)
    }

    /// Notes that a session's version has been applied, including the host labels that its selectors may need.
    pub(crate) fn confirm(&self, session: ConnId) {
        self.mailbox.lock().confirmed = Some(session);
    }

    /// Returns the digest of a version's values, with the pipelines that really run.
    pub(crate) fn digest(&self, running: &PushedVersion) -> u32 {
        let mut values = running.values.clone();
        values.retain(|(key, _)| key != PIPELINES);
        let text = self.text.clone().filter(|text| !text.is_empty());
        values.extend(text.map(|text| (PIPELINES.to_owned(), text)));
        digest(&values)
    }

    fn replace(&mut self, text: String) -> Result<(), String> {
        if self.text.as_ref() == Some(&text) {
            return Ok(());
        }
        let set = PipelineSet::parse(&text).map_err(|error| {
            let reason = format!("{}: {}", error.key, error.why);
            format!("this agent cannot run its log pipelines ({reason}); upgrade the agent")
        })?;

        // An outdated file is worse than none, with which the next start waits for a broker.
        if let Err(why) = write_private(&self.dir, SAVED_FILE, text.as_bytes()) {
            log::warn!("cannot save the log pipelines for the next start: {why}");
            strobe_journal::disk::remove_or_log(
                &self.dir.join(SAVED_FILE),
                "the next start begins with outdated pipelines",
            );
        }
        if self.text.is_some() || !set.is_empty() {
            log::info!("log pipelines from the fleet configuration: {}", set.len());
        }
        self.mailbox.lock().fleet = Some(set);
        self.text = Some(text);
        Ok(())
    }
}

impl PipelineMailbox {
    pub(super) fn take(&self) -> PipelineUpdate {
        std::mem::take(&mut *self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, PipelineUpdate> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const SAVED_FILE: &str = "fleet-pipelines.toml";
