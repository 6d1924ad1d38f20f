//! Alerting, beside prometheus and alertmanager with the same rules and the same routing.

mod cost;
mod default_cost;
mod failover;
pub(super) mod figures;
mod fleet;
mod latency;
mod log_latency;
pub(super) mod programs;
mod receiver;
mod rule_mix;
mod server_model;
mod storm;

use super::{BenchPaths, Measurement};
use clap::Subcommand;
use clap::builder::RangedU64ValueParser;

/// One measurement of alerting, and its size.
#[derive(Subcommand, Clone, Copy, Debug)]
pub enum AlertScenario {
    /// The time from a fault on a host to the webhook.
    Latency {
        /// Faults, five a second.
        #[arg(long, default_value_t = 200, value_parser = up_to(240))]
        faults: usize,
    },
    /// The time from a line in a log file to the webhook.
    LogLatency {
        /// Error lines, one every 0.6 s.
        #[arg(long, default_value_t = 200, value_parser = up_to(400))]
        errors: usize,
    },
    /// The CPU time of many rules over many hosts.
    Cost {
        /// Rules, in groups of twenty.
        #[arg(long, default_value_t = 1000, value_parser = up_to(100_000))]
        rules: usize,
        /// Simulated hosts, sampled each second.
        #[arg(long, default_value_t = 1000, value_parser = up_to(100_000))]
        hosts: usize,
        /// Rounds of 15 s that are measured.
        #[arg(long, default_value_t = 4, value_parser = up_to(10_000))]
        rounds: usize,
        /// Brokers; more than one form a cluster.
        #[arg(long, default_value_t = 1, value_parser = up_to(15))]
        brokers: usize,
    },
    /// Many alerts at once; fails unless each group gets one message with all of its alerts.
    Storm {
        /// Alerts, in groups of a hundred.
        #[arg(long, default_value_t = 10_000, value_parser = up_to(100_000))]
        alerts: usize,
    },
    /// Leaders are killed while alerts change; fails if a change is not told, or told twice.
    Failover {
        /// Kills in all clusters together.
        #[arg(long, default_value_t = 200, value_parser = up_to(100_000))]
        kills: usize,
        /// Clusters of three brokers that run at once.
        #[arg(long, default_value_t = 6, value_parser = up_to(50))]
        clusters: usize,
    },
    /// The CPU time of the default rules, beside those of version 0.1.2. Run it in the repository's root.
    DefaultRules {
        /// Simulated servers.
        #[arg(long, default_value_t = 1000, value_parser = up_to(100_000))]
        hosts: usize,
        /// Minutes that are measured. An even number holds whole rounds of every group.
        #[arg(long, default_value_t = 4, value_parser = up_to(1000))]
        minutes: usize,
    },
}

impl AlertScenario {
    /// Runs the scenario, for Strobe alone unless `with_peers` is set.
    ///
    /// # Errors
    /// A program cannot be started, or does not answer.
    pub fn measure(self, bench: &BenchPaths, with_peers: bool) -> Result<Measurement, String> {
        let measured = match self {
            Self::Latency { faults } => latency::measure(bench, faults, with_peers),
            Self::LogLatency { errors } => log_latency::measure(bench, errors),
            Self::Cost { rules, hosts, rounds, brokers } => cost::measure(
                bench,
                cost::CostOptions { rules, hosts, rounds, brokers },
                with_peers,
            ),
            Self::DefaultRules { hosts, minutes } => default_cost::measure(bench, hosts, minutes),
            Self::Storm { alerts } => storm::measure(bench, alerts, with_peers),
            Self::Failover { kills, clusters } => {
                failover::measure(bench, failover::FailoverOptions { kills, clusters }, with_peers)
            }
        };
        measured.map_err(|why| why.to_string())
    }
}

fn up_to(max: u64) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=max)
}
