//! Whether the cluster has too few brokers, or one too many.
//!
//! ```text
//!   every 10 s: each broker's vitals ──> loads ──> too much | could do with one fewer | neither
//!                                                       └── for so long without a break ──> Proposal
//! ```
//!
//! One overloaded broker is no reason to add another: shards are spread evenly, so a broker that is slower
//! than the rest has a slower disk. Nothing is proposed while the load lies between the two thresholds, nor
//! during the cool-down after a proposal or a change of members.

use super::vitals::BrokerVitals;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use strobe_discovery::probe;
use strobe_discovery::webhook::WebhookUrl;
use strobe_wire::secret_source::SecretSource;
use strobe_wire::secret_url::SecretUrl;
use strobe_wire::settings::{Settings, SettingsError, duration_ms, size_bytes};

pub use strobe_broker_base::settings::scaling::ScalingConfig;

/// A proposed change of the number of brokers.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ScalingProposal {
    /// Add a broker.
    Out {
        /// The reason, as a sentence.
        why: String,
    },
    /// Remove a broker.
    In {
        /// The broker that may go.
        broker: u64,
        /// The reason, as a sentence.
        why: String,
    },
}

/// Watches the brokers' load over time, and makes proposals.
#[derive(Debug, Default)]
pub(crate) struct ScalingAdvisor {
    voters: BTreeSet<u64>,
    before: BTreeMap<u64, BrokerVitals>,
    /// The direction that the load calls for, and since when it has done so without a break.
    trend: Option<(ScalingDirection, u64)>,
    cool_down_until_ms: u64,
    standing: Option<ScalingProposal>,
}

/// The load of all brokers together.
#[derive(Clone, Copy, Debug)]
struct ClusterLoad {
    agents: u64,
    /// CPU use, in percent of one core.
    percent: u64,
    memory_bytes: u64,
    /// Brokers whose acknowledgements take long.
    slow: usize,
    /// Brokers whose logs are behind.
    behind: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ScalingDirection {
    Out,
    In,
}

/// Parses and checks the settings.
///
/// # Errors
/// The first value that is wrong, who set it, and what is wanted.
pub fn parse_config(settings: &Settings) -> Result<ScalingConfig, SettingsError> {
    let count = |name| {
        settings.parse(name, |text| match text.parse::<u64>() {
            Ok(number) if 0 < number => Ok(number),
            _ => Err("expected a number greater than 0".to_owned()),
        })
    };
    let broker_count = |name| count(name).map(|n| usize::try_from(n).unwrap_or(usize::MAX));

    Ok(ScalingConfig {
        agents_max: count("broker.scale_agents")?,
        cpu_percent_max: count("broker.scale_cpu")?,
        ack_ms_max: settings.parse("broker.scale_ack", duration_ms)?,
        memory_bytes_max: settings.parse("broker.scale_memory", size_bytes)?,
        wal_bytes_max: settings.parse("broker.scale_wal", size_bytes)?,
        hold_ms: settings.parse("broker.scale_hold", duration_ms)?,
        cool_down_ms: settings.parse("broker.scale_cool_down", duration_ms)?,
        brokers_min: broker_count("broker.scale_min")?,
        brokers_max: broker_count("broker.scale_max")?,
        command: settings.parse("broker.scale_command", |text| {
            Ok((!text.is_empty()).then(|| PathBuf::from(text)))
        })?,
        webhook: settings.parse("broker.scale_webhook", |text| match text {
            "" => Ok(None),
            source if is_secret_source(source) => Ok(Some(source.to_owned())),
            url => WebhookUrl::of(url).map(|_| Some(url.to_owned())),
        })?,
    })
}

impl ScalingProposal {
    /// The reason in words for people.
    #[must_use]
    pub fn why(&self) -> &str {
        match self {
            Self::Out { why } | Self::In { why, .. } => why,
        }
    }

    fn direction(&self) -> ScalingDirection {
        match self {
            Self::Out { .. } => ScalingDirection::Out,
            Self::In { .. } => ScalingDirection::In,
        }
    }
}

impl ScalingAdvisor {
    /// Evaluates the vitals of the live `voters` at the monotonic time `now_ms`. Returns each proposal once.
    /// `me` is the leader, which is never proposed for removal.
    pub(crate) fn evaluate(
        &mut self,
        config: &ScalingConfig,
        now_ms: u64,
        me: u64,
        voters: &BTreeSet<u64>,
        vitals: BTreeMap<u64, BrokerVitals>,
    ) -> Option<ScalingProposal> {
        if self.voters != *voters {
            // Shards are moving after a change of members, so the present load means nothing.
            self.voters.clone_from(voters);
            self.before = vitals;
            self.cool_down(now_ms, config);
            return None;
        }

        // A broker that does not answer may be overloaded. The round is skipped without breaking the trend.
        if !voters.iter().eq(vitals.keys()) {
            return None;
        }

        let before = std::mem::replace(&mut self.before, vitals);
        let Some(proposal) = proposal_for_load(config, me, &before, &self.before) else {
            (self.trend, self.standing) = (None, None);
            return None;
        };

        let direction = proposal.direction();
        let since_ms = match self.trend {
            Some((trend, since_ms)) if trend == direction => since_ms,
            _ => now_ms,
        };
        self.trend = Some((direction, since_ms));

        // The trend builds up during a cool-down too, so a lasting need is proposed as soon as that ends.
        let lasts = config.hold_ms <= now_ms.saturating_sub(since_ms);
        if !lasts || now_ms < self.cool_down_until_ms {
            return None;
        }

        self.cool_down(now_ms, config);
        self.standing = Some(proposal.clone());
        Some(proposal)
    }

    /// What was proposed and still holds.
    pub(crate) fn standing(&self) -> Option<&ScalingProposal> {
        self.standing.as_ref()
    }

    /// Resets the advisor, for when this broker does not lead a cluster.
    pub(crate) fn forget(&mut self) {
        *self = Self::default();
    }

    fn cool_down(&mut self, now_ms: u64, config: &ScalingConfig) {
        (self.trend, self.standing) = (None, None);
        self.cool_down_until_ms = now_ms.saturating_add(config.cool_down_ms);
    }
}

/// Returns what the present load calls for, however briefly it has lasted.
fn proposal_for_load(
    config: &ScalingConfig,
    me: u64,
    before: &BTreeMap<u64, BrokerVitals>,
    now: &BTreeMap<u64, BrokerVitals>,
) -> Option<ScalingProposal> {
    let agents: u64 = now.values().map(|vitals| vitals.sessions).sum();

    // Vitals carry total CPU time, so its rate comes from two readings, timed by that broker's own clock.
    let percents = now.iter().map(|(id, vitals)| {
        let then = before.get(id).unwrap_or(vitals);
        let passed_ms = u64::try_from(vitals.now_ms.saturating_sub(then.now_ms)).unwrap_or(0);
        vitals
            .cpu_ms
            .saturating_sub(then.cpu_ms)
            .saturating_mul(100)
            .checked_div(passed_ms)
            .unwrap_or(0)
    });

    let used = ClusterLoad {
        agents,
        percent: percents.sum(),
        memory_bytes: now.values().map(|vitals| vitals.memory_bytes).sum(),
        slow: now
            .values()
            .filter(|vitals| vitals.ack_ms_p99.is_some_and(|ms| config.ack_ms_max < ms))
            .count(),
        behind: now.values().filter(|vitals| config.wal_bytes_max < vitals.wal_bytes).count(),
    };

    let Some(reason) = used.overload(config, now.len()) else {
        return propose_removal(config, me, now, &used);
    };
    let may_grow = now.len() < config.brokers_max;
    may_grow.then(|| ScalingProposal::Out { why: format!("{reason}: add a broker") })
}

impl ClusterLoad {
    /// Returns the first threshold that the load exceeds for this many brokers, as a sentence.
    fn overload(&self, config: &ScalingConfig, brokers: usize) -> Option<String> {
        let Self { agents, percent, memory_bytes, slow, behind } = *self;
        let count = u64::try_from(brokers).unwrap_or(u64::MAX);
        let over = |used: u64, most: u64| most.saturating_mul(count) < used;

        // Agents, CPU and memory are shared out, so their totals count. Latency and backlog may be due to
        // one bad disk, so they count only if most brokers have them.
        Some(if over(agents, config.agents_max) {
            format!("{agents} agents exceed {} per broker for {count} brokers", config.agents_max)
        } else if over(percent, config.cpu_percent_max) {
            let most = config.cpu_percent_max;
            format!("{count} brokers use {percent} % of a core, more than {most} % each")
        } else if over(memory_bytes, config.memory_bytes_max) {
            let (used, most) = (memory_bytes >> 20, config.memory_bytes_max >> 20);
            format!("{count} brokers use {used} MiB of memory, more than {most} MiB each")
        } else if brokers < slow * 2 {
            let most = config.ack_ms_max;
            format!("{slow} of {count} brokers have a p99 acknowledgement latency above {most} ms")
        } else if brokers < behind * 2 {
            let most = config.wal_bytes_max >> 20;
            format!("the logs of {behind} of {count} brokers are behind by more than {most} MiB")
        } else {
            return None;
        })
    }
}

/// Proposes to remove a broker if the others would carry the load easily.
fn propose_removal(
    config: &ScalingConfig,
    me: u64,
    now: &BTreeMap<u64, BrokerVitals>,
    &ClusterLoad { agents, percent, memory_bytes, slow, behind }: &ClusterLoad,
) -> Option<ScalingProposal> {
    let left = u64::try_from(now.len().checked_sub(1)?).ok().filter(|left| 0 < *left)?;

    // The margin keeps a removal from leading straight to a proposal to add a broker again.
    let easy = |used: u64, most: u64| {
        used.saturating_mul(100) < most.saturating_mul(left).saturating_mul(EASY_PERCENT)
    };
    let fits = easy(agents, config.agents_max)
        && easy(percent, config.cpu_percent_max)
        && easy(memory_bytes, config.memory_bytes_max);

    if now.len() <= config.brokers_min || !fits || 0 < slow + behind {
        return None;
    }

    // Removing the broker with the fewest agents disturbs the fewest.
    let others = now.iter().filter(|(id, _)| **id != me);
    let (broker, _) = others.min_by_key(|(id, vitals)| (vitals.sessions, **id))?;
    let why = format!(
        "{left} brokers would have {agents} agents and use {percent} % of a core, well below the \
         scale-out thresholds: broker {broker} can be removed"
    );
    Some(ScalingProposal::In { broker: *broker, why })
}

/// Passes a proposal to the configured program and webhook. Each may block the caller for up to a minute.
///
/// # Errors
/// Which of them failed, and why.
pub(crate) fn tell(
    config: &ScalingConfig,
    proposal: &ScalingProposal,
    address: &str,
    clock: fn() -> Instant,
) -> Result<(), String> {
    let (direction, broker) = match proposal {
        ScalingProposal::Out { .. } => ("out", None),
        ScalingProposal::In { broker, .. } => ("in", Some(broker.to_string())),
    };

    // A failure of the program does not keep the webhook from being called.
    let mut errors = Vec::new();
    if let Some(program) = &config.command {
        let mut args = vec![direction, proposal.why()];
        args.extend(broker.iter().flat_map(|broker| [broker.as_str(), address]));
        let run = probe::run(program, &args, NOTIFY_TIMEOUT, clock);
        errors.extend(run.err().map(|why| format!("{}: {why}", program.display())));
    }

    if let Some(setting) = &config.webhook {
        let body = json!({
            "scale": direction, "why": proposal.why(), "broker": broker, "address": address,
        });
        let posted = webhook_url(setting).and_then(|url| {
            strobe_broker_base::http::client::post_json(&url, &body.to_string(), NOTIFY_TIMEOUT)
                .map_err(|why| format!("{}: {why}", SecretUrl::new(url).place()))
        });
        errors.extend(posted.err());
    }

    if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
}

/// Returns the URL that `broker.scale_webhook` is or points to.
fn webhook_url(setting: &str) -> Result<String, String> {
    if !is_secret_source(setting) {
        return Ok(setting.to_owned());
    }
    SecretSource::parse(setting).read().map_err(|why| format!("broker.scale_webhook: {why}"))
}

fn is_secret_source(text: &str) -> bool {
    // A relative path is more likely a URL without its scheme.
    SecretSource::parse(text).path().is_none_or(Path::is_absolute)
}

const NOTIFY_TIMEOUT: Duration = Duration::from_secs(60);
/// A broker may go if the others would stay below this percentage of the thresholds for adding one.
const EASY_PERCENT: u64 = 60;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::OPERATION_KEYS;

    fn config(args: &[&str]) -> Result<ScalingConfig, String> {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let settings = Settings::from_sources(OPERATION_KEYS, None, &|_| None, &args)
            .map_err(|e| e.to_string())?;
        parse_config(&settings).map_err(|why| why.to_string())
    }

    /// Of each broker: its agents, its CPU in percent of a core, and the p99 of its acknowledgements.
    fn at(now_ms: u64, brokers: &[(u64, u64, u64)]) -> BTreeMap<u64, BrokerVitals> {
        let one = |(sessions, percent, ack): &(u64, u64, u64)| BrokerVitals {
            sessions: *sessions,
            cpu_ms: now_ms * percent / 100,
            ack_ms_p99: Some(*ack),
            now_ms: i64::try_from(now_ms).unwrap(),
            ..BrokerVitals::default()
        };
        (1..).zip(brokers.iter().map(one)).collect()
    }

    /// What is proposed, and when, if brokers are like this from one time to another.
    fn run(
        scaling: &mut ScalingAdvisor,
        from_s: u64,
        to_s: u64,
        brokers: &[(u64, u64, u64)],
    ) -> Vec<(u64, ScalingProposal)> {
        let config = config(&["--scale-hold", "1m", "--scale-cool-down", "5m"]).unwrap();
        let times = (from_s..to_s).step_by(10);
        times
            .filter_map(|s| {
                let vitals = at(s * 1000, brokers);
                let voters = vitals.keys().copied().collect();
                let found = scaling.evaluate(&config, s * 1000, 1, &voters, vitals);
                Some((s, found?))
            })
            .collect()
    }

    #[test]
    fn what_lasts_is_proposed_once_in_a_while() {
        let busy = [(6_000, 10, 30), (5_500, 10, 30), (5_000, 10, 30)];
        let mut scaling = ScalingAdvisor::default();
        let found = run(&mut scaling, 0, 1_000, &busy);
        let times: Vec<u64> = found.iter().map(|(s, _)| *s).collect();
        // The members are news at first, which is a change of them.
        assert_eq!(times, [300, 600, 900]);
        let ScalingProposal::Out { why } = &found[0].1 else { panic!("{found:?}") };
        assert!(why.starts_with("16500 agents exceed 5000 per broker for 3 brokers"), "{why}");
        assert_eq!(scaling.standing(), Some(&found[0].1));
        // A breath in between, and it has to last anew.
        assert_eq!(run(&mut scaling, 1_000, 1_010, &[(4_000, 10, 30); 3]), []);
        assert_eq!(scaling.standing(), None);
        assert_eq!(run(&mut scaling, 1_010, 1_060, &busy), []);
    }

    /// The one with too much to do may be the one that does not answer in time.
    #[test]
    fn a_silent_broker_does_not_begin_everything_anew() {
        let config = config(&["--scale-hold", "1m", "--scale-cool-down", "1m"]).unwrap();
        let voters = [1, 2, 3].into();
        let mut scaling = ScalingAdvisor::default();
        let found: Vec<u64> = (0..30)
            .map(|turn| turn * 10_000)
            .filter(|now_ms| {
                let mut vitals = at(*now_ms, &[(6_000, 10, 30); 3]);
                if now_ms / 10_000 % 2 == 1 {
                    vitals.remove(&3);
                }
                scaling.evaluate(&config, *now_ms, 1, &voters, vitals).is_some()
            })
            .collect();
        assert_eq!(found, [80_000, 160_000, 240_000]);
    }

    #[test]
    fn one_slow_broker_is_no_reason_and_most_of_them_are() {
        let said = |brokers: &[(u64, u64, u64)]| {
            let found = run(&mut ScalingAdvisor::default(), 0, 500, brokers);
            found.first().map(|(_, proposal)| proposal.why().to_owned())
        };
        assert_eq!(said(&[(3_000, 50, 900), (3_000, 50, 30), (3_000, 50, 30)]), None);
        let slow = said(&[(3_000, 50, 900), (3_000, 50, 900), (3_000, 50, 30)]).unwrap();
        assert!(slow.starts_with("2 of 3 brokers have a p99"), "{slow}");
        let busy = said(&[(3_000, 90, 30), (3_000, 90, 30), (3_000, 60, 30)]).unwrap();
        assert!(busy.contains("240 % of a core, more than 70 % each"), "{busy}");
    }

    #[test]
    fn memory_and_logs_count_too() {
        let config = config(&["--scale-hold", "1m", "--scale-cool-down", "1m"]).unwrap();
        let said = |memory_bytes: u64, logs: [u64; 4]| {
            let mut scaling = ScalingAdvisor::default();
            let found = (0..20).find_map(|turn| {
                let mut vitals = at(turn * 10_000, &[(10, 1, 30); 4]);
                for (of, wal_bytes) in vitals.values_mut().zip(logs) {
                    (of.memory_bytes, of.wal_bytes) = (memory_bytes, wal_bytes);
                }
                scaling.evaluate(&config, turn * 10_000, 1, &[1, 2, 3, 4].into(), vitals)
            });
            found.map(|proposal| proposal.why().to_owned()).unwrap_or_default()
        };
        assert!(said(5 << 30, [0; 4]).contains("20480 MiB of memory, more than 4096 MiB each"));
        assert_eq!(said(2 << 30, [0; 4]), "", "three would have too much of it");
        assert!(said(1 << 30, [0; 4]).contains("broker 2 can be removed"));
        assert!(said(1 << 20, [5 << 30, 5 << 30, 5 << 30, 0]).contains("logs of 3 of 4 brokers"));
        assert_eq!(
            said(1 << 20, [5 << 30, 0, 0, 0]),
            "",
            "one that is behind is no reason for either"
        );
    }

    #[test]
    fn the_emptiest_may_go_but_not_the_leader_and_not_below_three() {
        let idle = [(10, 1, 30), (200, 1, 30), (100, 1, 30), (150, 1, 30)];
        let mut scaling = ScalingAdvisor::default();
        let found = run(&mut scaling, 0, 400, &idle);
        assert!(
            matches!(found.as_slice(), [(300, ScalingProposal::In { broker: 3, .. })]),
            "{found:?}"
        );
        assert_eq!(run(&mut ScalingAdvisor::default(), 0, 1_000, &idle[..3]), []);
        // Neither too much nor little enough.
        assert_eq!(run(&mut ScalingAdvisor::default(), 0, 1_000, &[(3_000, 20, 30); 4]), []);
        // A broker that comes, goes or is silent begins everything anew.
        let mut scaling = ScalingAdvisor::default();
        for round in 0..20 {
            let brokers = if round % 2 == 0 { &idle[..] } else { &idle[..3] };
            assert_eq!(run(&mut scaling, round * 60, round * 60 + 60, brokers), []);
        }
    }

    #[test]
    fn the_url_of_the_webhook_may_stand_in_a_file() {
        let file = std::env::temp_dir().join(format!("strobe-webhook-{}", std::process::id()));
        let setting =
            config(&["--scale-webhook", file.to_str().unwrap()]).unwrap().webhook.unwrap();
        std::fs::write(&file, "http://localhost/secret\n").unwrap();
        assert_eq!(webhook_url(&setting).unwrap(), "http://localhost/secret");

        std::fs::remove_file(file).unwrap();
        assert!(webhook_url(&setting).unwrap_err().contains("No such file"));
    }

    #[test]
    fn settings_say_what_is_wanted() {
        assert!(config(&["--scale-webhook", "ftp://x"]).unwrap_err().contains("https://HOST:PORT"));
        assert!(config(&["--scale-agents", "0"]).unwrap_err().contains("greater than 0"));
        assert_eq!(config(&[]).unwrap().brokers_min, 3);
    }
}
