//! Applies versions of the fleet's configuration. Each comes from the broker, is validated and tried, and
//! is then kept or rolled back.
//!
//! ```text
//!            offered: new values         after PROVE_MIN or more: sampled, acknowledged, and cheap enough
//!  Settled ------------------------> Proving ----------------------------------------> Settled, kept on disk
//!     ^   \-- invalid: refused             |  otherwise, or without a broker for BROKER_TIMEOUT:
//!     +------------------------------------+  the last kept version runs again, and this one is refused
//! ```
//!
//! This is a state machine: after each call, take its [`ConfigAction`]s with [`RemoteConfig::poll`]. Only a
//! proven version is saved, so an agent that a version crashes restarts with the previous one. Keys locked
//! by `agent.locked` keep their local values. Refusals and locked keys are reported to the broker.

use crate::config::{AgentConfig, EffectiveConfig};
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use strobe_wire::message::{ControlMessage, digest};

/// Tracks which version of the fleet's configuration runs, and whether it is proven.
#[derive(Debug)]
pub struct RemoteConfig {
    /// The host's own configuration, on top of which every version is applied.
    own: AgentConfig,
    /// The last proven version.
    kept: PushedVersion,
    running: PushedVersion,
    locked_keys: Vec<String>,
    trial: Option<ConfigTrial>,
    refused: Option<(u64, String)>,
    actions: VecDeque<ConfigAction>,
}

/// What an agent starts with.
#[derive(Debug)]
pub struct RestoredConfig {
    /// The state machine for later versions.
    pub remote_config: RemoteConfig,
    /// The configuration to run until it asks for another.
    pub config: AgentConfig,
}

/// A version of the fleet's configuration as the broker sent it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PushedVersion {
    /// Its number; 0 is the host's own configuration.
    pub version: u64,
    /// Its keys and their values.
    pub values: Vec<(String, String)>,
}

/// What the caller has to do for a [`RemoteConfig`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConfigAction {
    /// Switch to this configuration.
    Run(Box<AgentConfig>),
    /// Save this version for the next start.
    Keep(PushedVersion),
    /// Send this status to the broker.
    Tell(ControlMessage),
}

/// The measurements by which a trial is judged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AgentVitals {
    /// Whether a broker takes frames.
    pub streaming: bool,
    /// Ticks so far.
    pub ticks: u64,
    /// The last frame that a broker acknowledged.
    pub acknowledged_seq: u64,
    /// CPU time of the sampler's thread.
    pub cost_ns: u64,
}

#[derive(Debug)]
struct ConfigTrial {
    since: Instant,
    until: Instant,
    before: AgentVitals,
    /// When a broker was last seen.
    broker_seen: Instant,
    check_at: Instant,
}

impl RemoteConfig {
    /// Starts from the version that the last run saved, or from `own` alone if that version is now invalid.
    #[must_use]
    pub fn restore(own: AgentConfig, kept: PushedVersion) -> RestoredConfig {
        let (mut kept, mut refused, mut locked_keys) = (kept, None, Vec::new());
        let config = match effective(&own, &kept) {
            Ok(applied) => {
                locked_keys = applied.locked_keys;
                applied.config
            }
            Err(why) => {
                // A saved version must never keep the agent from starting. The broker is told of the
                // refusal.
                log::warn!("fleet configuration version {}: {why}", kept.version);
                refused = Some((kept.version, why));
                kept = PushedVersion::default();
                own.clone()
            }
        };

        let running = kept.clone();
        let actions = VecDeque::new();
        let remote_config = Self { own, kept, running, locked_keys, trial: None, refused, actions };
        RestoredConfig { remote_config, config }
    }

    /// Takes the next action.
    pub fn poll(&mut self) -> Option<ConfigAction> {
        self.actions.pop_front()
    }

    /// Handles a version that the broker offers.
    pub fn offered(&mut self, now: Instant, pushed: PushedVersion, vitals: AgentVitals) {
        let version = pushed.version;
        match effective(&self.own, &pushed) {
            Err(why) => {
                log::warn!("rejected fleet configuration version {version}: {why}");
                self.refused = Some((version, why));
            }
            Ok(EffectiveConfig { config, locked_keys }) => {
                self.refused = None;
                self.locked_keys = locked_keys;

                // The same values under a new number need no trial of their own. If one is under way, it
                // continues.
                let same = pushed.values == self.running.values;
                self.running = pushed;
                if same && self.trial.is_none() {
                    self.keep();
                } else if !same {
                    let interval = Duration::from_millis(config.interval_ms);
                    let prove = (interval * 3).clamp(PROVE_MIN, PROVE_MAX);
                    let (since, until) = (now, now + prove);
                    self.trial = Some(ConfigTrial {
                        since,
                        until,
                        before: vitals,
                        broker_seen: now,
                        check_at: now,
                    });
                    log::info!("trying fleet configuration version {version}");
                    self.actions.push_back(ConfigAction::Run(Box::new(config)));
                }
            }
        }

        self.report_status();
    }

    /// Refuses a version that the caller cannot run, without trying it.
    #[cfg(feature = "logs")]
    pub(crate) fn reject(&mut self, version: u64, why: String) {
        log::warn!("rejected fleet configuration version {version}: {why}");
        self.refused = Some((version, why));
        self.report_status();
    }

    /// Forgets the versions' numbers, which mean nothing to the cluster that this host has just enrolled with.
    ///
    /// A broker offers nothing to a host that seems to be ahead of it, so the host would never get its pipelines.
    pub(crate) fn on_enrolled(&mut self) {
        self.running.version = 0;
        self.refused = None;
        if std::mem::take(&mut self.kept.version) != 0 {
            self.actions.push_back(ConfigAction::Keep(self.kept.clone()));
        }
    }

    /// Rolls back, because the caller could not apply [`ConfigAction::Run`].
    pub(crate) fn failed(&mut self, why: &str) {
        self.roll_back(why.to_owned());
    }

    /// Returns when [`Self::on_timeout`] is due.
    #[must_use]
    pub fn timeout(&self) -> Option<Instant> {
        self.trial.as_ref().map(|trial| trial.check_at)
    }

    /// Returns whether a version is on trial.
    #[must_use]
    pub fn is_on_trial(&self) -> bool {
        self.trial.is_some()
    }

    /// Checks the trial, and keeps or rolls back the version once the outcome is clear.
    pub fn on_timeout(&mut self, now: Instant, vitals: AgentVitals) {
        // The limit is the host's own, so a version cannot raise the bar that it is measured by.
        let cost_max_ppm = u128::from(self.own.cost_max_ppm);
        let Some(trial) = &mut self.trial else { return };
        trial.check_at = now + CHECK_INTERVAL;

        // A new version may itself cause a reconnect, so a short time without a broker is normal.
        if vitals.streaming {
            trial.broker_seen = now;
        }
        if trial.broker_seen + BROKER_TIMEOUT <= now {
            let why =
                format!("no acknowledgement from any broker for {} s", BROKER_TIMEOUT.as_secs());
            return self.roll_back(why);
        }

        let elapsed = now.saturating_duration_since(trial.since);
        if now < trial.until || elapsed.is_zero() {
            return;
        }

        // With a long interval few ticks fit into the trial, or none. Expect only as many as fit.
        let ConfigTrial { before, until, .. } = *trial;
        let interval = effective(&self.own, &self.running)
            .map_or(0, |applied| applied.config.interval_ms)
            .max(1);
        let fit = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX) / interval;
        let ticks = vitals.ticks.saturating_sub(before.ticks);
        let wanted = fit.saturating_sub(1).min(TICKS_MIN);
        let cost_ns = vitals.cost_ns.saturating_sub(before.cost_ns);
        let cost_ppm = u128::from(cost_ns) * 1_000_000 / elapsed.as_nanos();
        let taken = before.acknowledged_seq < vitals.acknowledged_seq || wanted == 0;

        // A lack of progress may be the broker's fault, so it gets extra time. Excessive cost does not.
        if ticks < wanted || !taken {
            if until + BROKER_TIMEOUT <= now {
                self.roll_back(format!(
                    "in {} s the agent sampled {ticks} times, and a broker acknowledged {}",
                    elapsed.as_secs(),
                    if taken { "those samples" } else { "none of the samples" }
                ));
            }
            return;
        }

        if cost_max_ppm < cost_ppm {
            return self.roll_back(format!(
                "sampling uses {}.{:02} % of a core, and agent.cost_max is {}.{:02} %",
                cost_ppm / 10_000,
                cost_ppm / 100 % 100,
                cost_max_ppm / 10_000,
                cost_max_ppm / 100 % 100
            ));
        }

        // A version is proven only while a broker is connected.
        if vitals.streaming {
            self.trial = None;
            self.keep();
            self.report_status();
        }
    }

    /// Returns the version in force.
    #[must_use]
    pub fn running(&self) -> &PushedVersion {
        &self.running
    }

    /// Returns the status message for the broker.
    #[must_use]
    pub fn standing(&self) -> ControlMessage {
        let (refused, why) = self.refused.clone().unwrap_or_default();
        ControlMessage::Configured {
            running: self.running.version,
            proven: self.trial.is_none(),
            refused,
            why,
            locked: self.locked_keys.join(","),
            digest: digest(&self.running.values),
        }
    }

    fn keep(&mut self) {
        if self.kept != self.running {
            self.kept = self.running.clone();
            self.actions.push_back(ConfigAction::Keep(self.kept.clone()));
        }
    }

    fn roll_back(&mut self, why: String) {
        let version = self.running.version;
        log::warn!("rolled back fleet configuration version {version}: {why}");
        self.trial = None;
        self.running = self.kept.clone();
        self.refused = Some((version, why));

        // This cannot fail: the version was validated when it arrived.
        if let Ok(EffectiveConfig { config, locked_keys }) = effective(&self.own, &self.running) {
            self.locked_keys = locked_keys;
            self.actions.push_back(ConfigAction::Run(Box::new(config)));
        }
        self.report_status();
    }

    fn report_status(&mut self) {
        self.actions.push_back(ConfigAction::Tell(self.standing()));
    }
}

impl PushedVersion {
    /// Parses what [`Self::text`] wrote. Returns `None` for anything else.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let version = lines.next()?.strip_prefix("version ")?.parse().ok()?;
        let values = lines.map(|line| {
            let (key, value) = line.split_once('=')?;
            Some((key.to_owned(), value.to_owned()))
        });
        Some(Self { version, values: values.collect::<Option<Vec<_>>>()? })
    }

    /// Serialises the version for the state directory.
    #[must_use]
    pub fn text(&self) -> String {
        let lines = self.values.iter().map(|(key, value)| format!("{key}={value}\n"));
        format!("version {}\n{}", self.version, lines.collect::<String>())
    }
}

/// Validates a version and applies it on top of the host's own configuration.
fn effective(own: &AgentConfig, pushed: &PushedVersion) -> Result<EffectiveConfig, String> {
    // The saved file has one line per value.
    if VALUES_MAX < pushed.values.len() || pushed.values.iter().any(|(_, v)| v.contains('\n')) {
        return Err("it has too many values, or values that the agent does not accept".to_owned());
    }

    // The pipelines' hash stands here only so that a change of them gets a trial.
    let mut values = pushed.values.clone();
    values.retain(|(key, _)| key != strobe_wire::fleet_config::PIPELINES);

    // The agent enforces the list of keys itself, whatever the broker has checked.
    let settable =
        |key: &str| strobe_wire::fleet_config::AGENT.iter().any(|known| known.name == key);
    if let Some((key, _)) = values.iter().find(|(key, _)| !settable(key)) {
        return Err(format!("this agent does not allow the fleet configuration to set {key}"));
    }
    own.apply_fleet(pushed.version, &values).map_err(|why| why.to_string())
}

/// The shortest trial.
const PROVE_MIN: Duration = Duration::from_secs(5);
const PROVE_MAX: Duration = Duration::from_secs(60);
/// A broker that restarts, or an owner that changes, is back within this.
const BROKER_TIMEOUT: Duration = Duration::from_secs(20);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The ticks that a trial must see, if that many fit into it.
const TICKS_MIN: u64 = 3;
const VALUES_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::KEYS;
    use strobe_wire::settings::Settings;

    fn own(args: &[&str]) -> AgentConfig {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
        AgentConfig::new(&settings, &|_| Some("/home/me".to_owned())).unwrap()
    }

    fn pushed(version: u64, values: &[(&str, &str)]) -> PushedVersion {
        let values = values.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        PushedVersion { version, values }
    }

    fn acts(managed: &mut RemoteConfig) -> Vec<ConfigAction> {
        std::iter::from_fn(|| managed.poll()).collect()
    }

    fn told(act: &ConfigAction) -> (u64, bool, u64, &str, &str) {
        let ConfigAction::Tell(ControlMessage::Configured {
            running,
            proven,
            refused,
            why,
            locked,
            ..
        }) = act
        else {
            panic!("{act:?}")
        };
        (*running, *proven, *refused, why, locked)
    }

    struct Bench {
        now: Instant,
        vitals: AgentVitals,
        managed: RemoteConfig,
    }

    impl Bench {
        fn new(args: &[&str]) -> Self {
            #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
            let now = Instant::now();
            let RestoredConfig { remote_config: managed, config } =
                RemoteConfig::restore(own(args), PushedVersion::default());
            assert_eq!(config, own(args));
            let vitals = AgentVitals { streaming: true, ..AgentVitals::default() };
            Self { now, vitals, managed }
        }

        /// Seconds go by with a tick each that costs so much and is taken if somebody is there.
        fn live(&mut self, seconds: u64, cost_ns: u64) -> Vec<ConfigAction> {
            let mut all = Vec::new();
            for _ in 0..seconds {
                self.now += Duration::from_secs(1);
                self.vitals.ticks += 1;
                self.vitals.cost_ns += cost_ns;
                self.vitals.acknowledged_seq += u64::from(self.vitals.streaming);
                self.managed.on_timeout(self.now, self.vitals);
                all.extend(acts(&mut self.managed));
            }
            all.extend(acts(&mut self.managed));
            all
        }

        fn offer(&mut self, pushed: PushedVersion) -> Vec<ConfigAction> {
            self.managed.offered(self.now, pushed, self.vitals);
            acts(&mut self.managed)
        }
    }

    #[test]
    fn what_proves_itself_is_kept_and_what_changes_nothing_is_so_at_once() {
        let mut bench = Bench::new(&[]);
        let first = pushed(1, &[("agent.scores", "false")]);
        let acts = bench.offer(first.clone());
        assert!(matches!(&acts[0], ConfigAction::Run(config) if config.choice != own(&[]).choice));
        assert_eq!(told(&acts[1]), (1, false, 0, "", ""));
        assert_eq!(bench.live(4, 1_000_000), []);
        let acts = bench.live(2, 1_000_000);
        assert_eq!(acts[0], ConfigAction::Keep(first.clone()));
        assert_eq!(told(&acts[1]), (1, true, 0, "", ""));
        let acts = bench.offer(PushedVersion { version: 2, ..first.clone() });
        assert!(
            matches!(&acts[0], ConfigAction::Keep(PushedVersion { version: 2, .. })),
            "{acts:?}"
        );
        assert_eq!(told(&acts[1]), (2, true, 0, "", ""));
        // A text that it kept is what the next life begins with.
        let kept = PushedVersion::parse(&first.text()).unwrap();
        assert_eq!(kept, first);
        let RestoredConfig { remote_config: managed, config } =
            RemoteConfig::restore(own(&[]), kept);
        assert_ne!(config.choice, own(&[]).choice);
        assert!(matches!(managed.standing(), ControlMessage::Configured { running: 1, .. }));
        let RestoredConfig { remote_config: managed, config } =
            RemoteConfig::restore(own(&[]), pushed(9, &[("agent.interval", "soon")]));
        assert_eq!(config, own(&[]));
        let standing = managed.standing();
        assert!(matches!(standing, ControlMessage::Configured { running: 0, refused: 9, .. }));
    }

    #[test]
    fn a_host_that_enrols_again_keeps_its_values_but_not_their_version() {
        let values = [("agent.scores", "false")];
        let mut managed = RemoteConfig::restore(own(&[]), pushed(7, &values)).remote_config;
        managed.on_enrolled();
        assert_eq!(managed.running(), &pushed(0, &values));
        assert_eq!(acts(&mut managed), [ConfigAction::Keep(pushed(0, &values))]);
    }

    #[test]
    fn what_is_wrong_is_refused_and_locked_keys_stay() {
        let mut bench = Bench::new(&["--locked", "agent.interval,agent.labels"]);
        let acts = bench.offer(pushed(1, &[("agent.interval", "5s"), ("agent.scores", "false")]));
        assert!(matches!(&acts[0], ConfigAction::Run(config) if config.interval_ms == 1_000));
        assert_eq!(told(&acts[1]).4, "agent.interval");
        for (key, value) in [
            ("agent.collectors.enable", "xyzzy"),
            ("agent.dir", "/tmp"),
            ("agent.commands", "top"),
            ("agent.scores", "a\nb"),
        ] {
            let acts = bench.offer(pushed(2, &[(key, value)]));
            let (running, _, refused, why, _) = told(&acts[0]);
            assert_eq!((running, refused, acts.len()), (1, 2, 1), "{key}: {why}");
        }
    }

    #[test]
    fn what_makes_it_fail_is_taken_back() {
        // Too dear.
        let mut bench = Bench::new(&[]);
        bench.offer(pushed(1, &[("agent.scores", "false")]));
        bench.live(6, 1_000_000);
        bench.offer(pushed(2, &[("agent.interval", "100ms")]));
        let acts = bench.live(6, 30_000_000);
        assert!(matches!(&acts[0], ConfigAction::Run(config) if config.interval_ms == 1_000));
        let (running, proven, refused, why, _) = told(&acts[1]);
        assert!(
            (running, proven, refused) == (1, true, 2) && why.contains("3.00 % of a core"),
            "{why}"
        );
        // No broker.
        bench.offer(pushed(3, &[("agent.interval", "2s")]));
        bench.vitals.streaming = false;
        let acts = bench.live(25, 0);
        assert!(told(&acts[1]).3.contains("no acknowledgement from any broker"), "{acts:?}");
        // No ticks.
        bench.vitals.streaming = true;
        bench.offer(pushed(4, &[("agent.interval", "2s")]));
        for _ in 0..40 {
            bench.now += Duration::from_secs(1);
            bench.managed.on_timeout(bench.now, bench.vitals);
        }
        let acts = bench.live(0, 0);
        assert!(told(&acts[1]).3.contains("sampled 0 times"), "{acts:?}");
        // What cannot run at all.
        bench.offer(pushed(5, &[("agent.interval", "2s")]));
        bench.managed.failed("no thread");
        let acts = bench.live(0, 0);
        assert_eq!((told(&acts[1]).0, told(&acts[1]).2), (1, 5));
    }
}
