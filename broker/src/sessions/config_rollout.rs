//! Brings each connected host to the version of the fleet's configuration that it is meant to run.
//!
//! ```text
//!  Configured (what it runs) --differs from desired--> due --rate limited--> Configure
//!      ^                                                                         |
//!      +---- applied and later proven, or refused <------------------------------+
//!            the canary's report on the version on trial --> Verdict, until the trial is over
//! ```
//!
//! A host that does not report what it runs, because it or this broker speaks only the first version of the
//! protocol, is left alone. A refused version is offered again after [`REOFFER_AFTER`], as the reason may
//! have gone away.

use super::agents::AgentSessions;
use super::stream::OutgoingMessage;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::PlaneCommand;
use strobe_broker_base::settings::desired::{Canary, ConfigTrial, DesiredConfig, VersionValues};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::remote_config::RunningConfig;
use strobe_broker_metrics::ingest::{HostBoot, SessionId};
use strobe_wire::fleet_config::{DIGEST_WANTS_PIPELINES, PIPELINES};
use strobe_wire::ids::BootId;
use strobe_wire::message::{ControlMessage, digest};

#[derive(Debug, Default)]
pub(super) struct ConfigRollout {
    desired: Arc<DesiredConfig>,
    /// The queue to the control plane, or to the single node that stands in for it.
    plane: Option<SyncSender<PlaneCommand>>,
    sessions: BTreeMap<SessionId, SessionConfig>,
    /// Sessions whose version has to be compared with the desired one.
    due: BTreeSet<SessionId>,
    /// How many of `due` the current round may still look at.
    round_budget: usize,
    next_round_at: Option<Instant>,
    /// When refused versions are offered again.
    reoffer_at: Option<Instant>,
    verdict: Option<TrialVerdict>,
    /// The version on trial, and the boot of the canary that was first offered it.
    canary_boot: Option<(u64, BootId)>,
}

#[derive(Debug)]
struct SessionConfig {
    running: ConfigFingerprint,
    /// An offer that the host has not responded to.
    offered: Option<ConfigFingerprint>,
    /// The version that it refused, and when.
    refused: Option<(u64, Instant)>,
    /// Whether it has asked for the log pipelines, which an agent that runs them does in its first report.
    wants_pipelines: bool,
}

/// Identifies a host's values. The version is not enough, since they also depend on its labels.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct ConfigFingerprint {
    version: u64,
    digest: u32,
}

#[derive(Debug)]
struct TrialVerdict {
    version: u64,
    outcome: Result<String, String>,
    sent_at: Option<Instant>,
}

impl ConfigRollout {
    pub(super) fn set_plane(&mut self, plane: SyncSender<PlaneCommand>) {
        self.plane = Some(plane);
    }

    /// Takes note that the version in force or the one on trial has changed.
    pub(super) fn on_desired(&mut self, desired: Arc<DesiredConfig>) {
        // The end of a trial is the only confirmation that its verdict gets.
        let on_trial = desired.current_trial().map(|trial| trial.version);
        self.verdict.take_if(|verdict| Some(verdict.version) != on_trial);
        self.canary_boot.take_if(|(version, _)| Some(*version) != on_trial);

        self.desired = desired;
        self.due.extend(self.sessions.keys().copied());
    }

    /// Records what a session's host reports to run.
    pub(super) fn on_configured(
        &mut self,
        session: SessionId,
        report: &RunningConfig,
        digest: u32,
        now: Instant,
    ) {
        let running = ConfigFingerprint { version: report.version, digest };
        let refused = (report.refused != 0).then_some((report.refused, now));

        let wants_pipelines = digest == DIGEST_WANTS_PIPELINES
            || self.sessions.get(&session).is_some_and(|config| config.wants_pipelines);

        // Any report settles the open offer. Whether another is needed is decided in the next round.
        self.sessions
            .insert(session, SessionConfig { running, offered: None, refused, wants_pipelines });
        self.due.insert(session);
    }

    /// Decides the trial if the report is its canary's and is conclusive.
    pub(super) fn judge_trial(
        &mut self,
        registry: &HostRegistry,
        sender: HostBoot,
        report: &RunningConfig,
    ) {
        let HostBoot { host, boot } = sender;
        let trial = self.desired.current_trial().filter(|trial| trial.canary == Canary::Host(host));
        let Some(ConfigTrial { version, .. }) = trial else { return };

        let name = registry
            .instance(host)
            .map_or_else(|| host.to_string(), |instance| format!("{instance} ({host})"));
        let outcome = if report.refused == version {
            Err(format!("{name} rejected it: {}", report.why))
        } else if self.canary_boot.is_some_and(|(_, offered_to)| offered_to != boot) {
            // The new version may be what brought the agent down.
            Err(format!("the agent of {name} restarted during the trial"))
        } else if report.version == version && report.proven {
            Ok(format!("the trial on {name} succeeded"))
        } else {
            return;
        };

        // The first verdict on a version stands.
        if self.verdict.as_ref().is_none_or(|verdict| verdict.version != version) {
            self.verdict = Some(TrialVerdict { version, outcome, sent_at: None });
        }
    }

    pub(super) fn forget(&mut self, session: SessionId) {
        self.sessions.remove(&session);
        self.due.remove(&session);
    }

    /// Returns when [`Self::on_timeout`] next has something to do.
    pub(super) fn timeout(&self) -> Option<Instant> {
        let round_at = if self.due.is_empty() { None } else { self.next_round_at };
        let resend_at =
            self.verdict.as_ref().and_then(|verdict| Some(verdict.sent_at? + RESEND_EVERY));
        [round_at, resend_at, self.reoffer_at].into_iter().flatten().min()
    }

    /// Sends the verdict and begins a round of offers, if they are due. Drain [`Self::poll_offer`] next.
    pub(super) fn on_timeout(&mut self, now: Instant) {
        // The verdict is repeated until the trial is over, since the cluster may have no leader just now.
        if let (Some(verdict), Some(plane)) = (&mut self.verdict, &self.plane)
            && verdict.sent_at.is_none_or(|sent_at| sent_at + RESEND_EVERY <= now)
        {
            verdict.sent_at = Some(now);
            drop(plane.try_send(PlaneCommand::Verdict(verdict.version, verdict.outcome.clone())));
        }

        if self.reoffer_at.take_if(|at| *at <= now).is_some() {
            let refused = self.sessions.iter().filter(|(_, config)| config.refused.is_some());
            self.due.extend(refused.map(|(session, _)| *session));
        }

        // What the last round left of its budget does not carry over.
        self.round_budget = 0;
        if !self.due.is_empty() && self.next_round_at.is_none_or(|at| at <= now) {
            self.next_round_at = Some(now + ROUND_EVERY);
            self.round_budget = SESSIONS_PER_ROUND;
        }
    }

    /// Returns the next `Configure` of the current round.
    pub(super) fn poll_offer(
        &mut self,
        agents: &AgentSessions,
        is_clustered: bool,
        now: Instant,
    ) -> Option<OutgoingMessage> {
        loop {
            self.round_budget = self.round_budget.checked_sub(1)?;
            let session = self.due.pop_first()?;
            if let Some(offer) = self.offer(agents, session, is_clustered, now) {
                return Some(offer);
            }
        }
    }

    /// Returns the offer for a session's host, unless it needs none now.
    fn offer(
        &mut self,
        agents: &AgentSessions,
        session: SessionId,
        is_clustered: bool,
        now: Instant,
    ) -> Option<OutgoingMessage> {
        let HostBoot { host, boot } = agents.ingest().sender(session)?;
        let address = *agents.live().get(&session)?;
        let config = self.sessions.get_mut(&session)?;
        let VersionValues { version, mut values } =
            self.desired.for_host(&agents.host_info(session)?.hello)?;
        let pipelines = self.desired.pipelines_for_host(host).filter(|_| config.wants_pipelines);
        values.extend(pipelines.map(|text| (PIPELINES.to_owned(), text.to_owned())));
        let desired = ConfigFingerprint { version, digest: digest(&values) };

        // A version newer than any known here was agreed on by the others, and this broker will learn of it.
        let is_ahead = is_clustered && self.desired.newest < config.running.version;
        if config.running == desired || is_ahead || config.offered == Some(desired) {
            return None;
        }

        if let Some((_, refused_at)) = config.refused.filter(|(refused, _)| *refused == version)
            && now < refused_at + REOFFER_AFTER
        {
            // One timer serves all hosts, so it is set for the earliest.
            let at = refused_at + REOFFER_AFTER;
            self.reoffer_at = Some(self.reoffer_at.map_or(at, |other| other.min(at)));
            return None;
        }

        config.offered = Some(desired);
        if self.desired.current_trial() == Some(ConfigTrial { version, canary: Canary::Host(host) })
        {
            self.canary_boot.get_or_insert((version, boot));
        }
        Some(OutgoingMessage { address, message: ControlMessage::Configure { version, values } })
    }
}

/// With [`ROUND_EVERY`] this makes 500 hosts a second, each of which may reconnect to apply the version.
const SESSIONS_PER_ROUND: usize = 50;
const ROUND_EVERY: Duration = Duration::from_millis(100);
const RESEND_EVERY: Duration = Duration::from_secs(1);
const REOFFER_AFTER: Duration = Duration::from_secs(60);
