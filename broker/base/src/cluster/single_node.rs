//! The stand-in for the control plane of a broker outside any cluster. It applies the same commands to the
//! same kind of state, which it keeps in one file of the state directory that is replaced as a whole.
//! Where that would cost too much, a command is appended to a [`CommandLog`] instead.
//!
//! It is a state machine owned by one thread, and writes the file in [`SingleNode::take`] and
//! [`SingleNode::on_timeout`]. Nothing is answered before it is on disk. `strobe cluster init` carries the
//! state into the new cluster; a broker that joins a cluster adopts that cluster's state instead.

use super::command_log::CommandLog;
use super::plane::{PlaneCommand, PlaneEvent, PlaneRequest, PlaneResponse};
use super::trial_watchdog::TrialWatchdog;
use super::{ConfigVersions, StateVisitor};
use crate::settings::desired::DesiredConfig;
use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_cluster::kinds::{EncodedCommand, audit, rollouts, versions};
use strobe_cluster::{AgreedState, ProposalOutcome};
use strobe_store::encryption::DirectoryKeys;
use strobe_wire::at_rest;
use strobe_wire::pki::write_private;

/// The agreed state of a broker outside any cluster.
#[derive(Debug)]
pub(crate) struct SingleNode {
    dir: PathBuf,
    state: AgreedState,
    log: CommandLog,
    /// The size of the state's file.
    image_bytes: usize,
    /// Whether the last write has failed.
    is_failing: bool,
    watchdog: TrialWatchdog,
    events: VecDeque<PlaneEvent>,
    check_at: Instant,
}

/// Reads the state saved in `dir`. Returns an empty one if there is none yet.
///
/// # Errors
/// The file cannot be read, or is damaged.
pub fn load(dir: &Path) -> Result<AgreedState, String> {
    let mut state = load_image(dir)?;
    CommandLog::replay(dir, &mut state)?;
    Ok(state)
}

fn load_image(dir: &Path) -> Result<AgreedState, String> {
    let path = dir.join(FILE);
    let fail = |why: &dyn std::fmt::Display| {
        format!(
            "{}: {why}; it contains the fleet configuration: restore it from a backup",
            path.display()
        )
    };

    // Only a missing file means an empty state. Treating a damaged one so would take the fleet's
    // configuration away from every host.
    match at_rest::read(&path) {
        Ok(image) => AgreedState::of_image(&image).map_err(|why| fail(&why)),
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(AgreedState::default()),
        Err(why) => Err(fail(&why)),
    }
}

impl SingleNode {
    /// Opens the state saved in `dir`.
    ///
    /// # Errors
    /// It cannot be read, or is damaged.
    pub(crate) fn open(dir: &Path, now: Instant) -> Result<Self, String> {
        let mut state = load_image(dir)?;
        let image_bytes = state.image().len();
        let log = CommandLog::replay(dir, &mut state)?;

        // The network loop needs the configuration at start, and not only when it changes.
        let events = [PlaneEvent::Desired(Arc::new(DesiredConfig::of(&state)))].into();
        let watchdog = TrialWatchdog::default();
        let mut node = Self {
            dir: dir.to_owned(),
            state,
            log,
            image_bytes,
            is_failing: false,
            watchdog,
            events,
            check_at: now,
        };

        // The log may be from before encryption was turned on.
        if DirectoryKeys::of(dir).is_some() {
            node.compact();
        }
        Ok(node)
    }

    /// When [`Self::on_timeout`] wants to be called at the latest.
    pub(crate) fn timeout(&self) -> Instant {
        self.check_at
    }

    /// Handles one command. Those that only make sense in a cluster are ignored.
    pub(crate) fn take(&mut self, command: PlaneCommand) {
        match command {
            PlaneCommand::Ask(PlaneRequest::Read(request), reply) => {
                // Without other brokers, the local state is always current.
                self.take(PlaneCommand::Ask(*request, reply));
            }
            PlaneCommand::Ask(request, reply) => {
                let answer = match request {
                    PlaneRequest::Propose(command) => PlaneResponse::Outcome(self.run(&command)),
                    PlaneRequest::Versions => {
                        PlaneResponse::Versions(Box::new(ConfigVersions::of(&self.state, 0)))
                    }
                    PlaneRequest::AuditHead(log) => {
                        PlaneResponse::AuditHead(audit::head(&self.state, log))
                    }
                    PlaneRequest::Look(StateVisitor(look)) => return look(&self.state),
                    PlaneRequest::Image => PlaneResponse::Image(self.state.image()),
                    PlaneRequest::Report
                    | PlaneRequest::Transfer(_)
                    | PlaneRequest::Move(..)
                    | PlaneRequest::Read(_) => PlaneResponse::Busy,
                };

                // The operator may have stopped waiting.
                drop(reply.try_send(answer));
            }
            PlaneCommand::Verdict(number, outcome) => {
                let verdict = outcome.as_ref().map(String::as_str).map_err(String::as_str);
                self.run(&rollouts::RolloutChange::end(number, verdict));
            }
            _ => {}
        }
    }

    /// Ends a configuration trial that has run for too long.
    pub(crate) fn on_timeout(&mut self, now: Instant) {
        if now < self.check_at {
            return;
        }
        self.check_at = now + CHECK_EVERY;

        // A broker outside any cluster is its own leader.
        if let Some(command) = self.watchdog.due(now, &self.state, true) {
            self.run(&command);
        }
    }

    /// Returns the next event for the network loop.
    pub(crate) fn poll(&mut self) -> Option<PlaneEvent> {
        self.events.pop_front()
    }

    /// Replaces the log by the whole state, which is all that the first release reads.
    pub(crate) fn compact(&mut self) {
        if 0 < self.log.bytes
            && let Err(why) = self.save(&self.state.image())
        {
            log::warn!("cannot compact the log of the replicated state: {why}");
            // The next attempt waits until the log has doubled.
            self.image_bytes = 2 * self.log.bytes;
        }
    }

    fn run(&mut self, command: &EncodedCommand) -> ProposalOutcome {
        let versions_mark = versions::mark(&self.state);
        let written = self.run_durably(command);

        // Alerting tries again and again, so a full disk is logged only once.
        if let (Err(why), false) = (&written, self.is_failing) {
            log::error!("cannot save this broker's replicated state: {why}");
        }
        self.is_failing = written.is_err();

        if versions::mark(&self.state) != versions_mark {
            self.events.push_back(PlaneEvent::Desired(Arc::new(DesiredConfig::of(&self.state))));
        }

        // Writing the state whenever the log has grown to its size keeps the cost of a command constant.
        if self.image_bytes.max(SMALL_BYTES_MAX) < self.log.bytes {
            self.compact();
        }
        written.unwrap_or(ProposalOutcome::Unknown)
    }

    fn run_durably(&mut self, command: &EncodedCommand) -> Result<ProposalOutcome, String> {
        let outcome = if command.is_about_alerting() || SMALL_BYTES_MAX < self.image_bytes {
            self.log.append(&self.state, command).map_err(|why| why.to_string())?;
            self.state.run(command)
        } else {
            // The command runs on a copy, which replaces the state only once it is on disk.
            let mut next = self.state.clone();
            let outcome = next.run(command);
            if outcome.is_ok() {
                self.save(&next.image())?;
                self.state = next;
            }
            outcome
        };
        Ok(outcome.map_or_else(ProposalOutcome::Refused, ProposalOutcome::Applied))
    }

    fn save(&mut self, image: &[u8]) -> Result<(), String> {
        write_private(&self.dir, FILE, image).map_err(|why| why.to_string())?;
        self.image_bytes = image.len();
        self.log.clear();
        Ok(())
    }
}

/// Up to this size, writing the whole state takes hardly longer than appending to the log.
const SMALL_BYTES_MAX: usize = 256 << 10;
/// The name of the state's file in the state directory.
pub const FILE: &str = "agreed.state";
const CHECK_EVERY: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;

    #[test]
    fn what_is_agreed_on_is_on_disk_and_a_damaged_file_is_named() {
        #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
        let now = Instant::now();
        let dir = std::env::temp_dir().join(format!("strobe-alone-{}", std::process::id()));
        drop(std::fs::remove_dir_all(&dir));
        std::fs::create_dir_all(&dir).unwrap();
        let mut alone = SingleNode::open(&dir, now).unwrap();
        let put =
            |from| versions::VersionChange::put(from, "ann", "why", "[agent]\ninterval=\"2s\"", 1);
        let ask = |alone: &mut SingleNode, command| {
            let (reply, answer) = sync_channel(1);
            alone.take(PlaneCommand::Ask(PlaneRequest::Propose(command), reply));
            answer.recv().unwrap()
        };
        assert!(matches!(
            ask(&mut alone, put(0)),
            PlaneResponse::Outcome(ProposalOutcome::Applied(1))
        ));
        assert!(matches!(
            ask(&mut alone, put(0)),
            PlaneResponse::Outcome(ProposalOutcome::Refused(_))
        ));
        drop(alone);
        let mut alone = SingleNode::open(&dir, now).unwrap();
        let Some(PlaneEvent::Desired(desired)) = alone.poll() else {
            panic!("it says what is desired")
        };
        let hello = strobe_wire::message::Hello::default();
        assert_eq!(
            desired.for_host(&hello).unwrap().values,
            [("agent.interval".into(), "2s".into())]
        );
        let mut image = std::fs::read(dir.join(FILE)).unwrap();
        image[10] ^= 1;
        std::fs::write(dir.join(FILE), image).unwrap();
        let why = SingleNode::open(&dir, now).unwrap_err();
        assert!(why.contains("agreed.state") && why.contains("damaged"), "{why}");
        std::fs::remove_dir_all(dir).unwrap();
    }
}
