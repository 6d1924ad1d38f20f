//! A real agent and broker on a dense host, whose files are made up: what it sends, what a replaced container
//! costs, whether memory grows, and whether an outage loses anything.
//!
//! ```text
//! start ─ steady ─ a container and its interface are replaced every second ─────────────▶
//!                  churn: memory is compared ─ outage: the broker is dead ─ replay ─ checks
//! ```

mod agent;
pub mod cgroups;
mod host;
pub mod kernel;
mod relay;

use super::{BenchPaths, Measurement, row};
use crate::broker::{BrokerProcess, bytes_of};
use crate::process::OwnedProcess;
use crate::process::{anonymous_kib, cpu_ns};
use crate::report::MarkdownTable;
use crate::run;
use agent::{agent_command, number};
use host::{DenseHost, HostSize};
use relay::CountingRelay;
use serde_json::json;
use std::io::{self, Error};
use std::time::{Duration, Instant};

/// The size of the host, and how long each phase lasts.
#[derive(Clone, Debug, clap::Args)]
pub struct DenseOptions {
    #[command(flatten)]
    size: HostSize,
    /// Seconds without changes.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    steady: u32,
    /// Seconds of changes before the outage. Memory is compared between their second and their last third.
    #[arg(long, default_value_t = 3600, value_parser = clap::value_parser!(u32).range(3..))]
    churn: u32,
    /// Seconds without a broker.
    #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u32).range(1..))]
    outage: u32,
    /// Further arguments of the agent.
    #[arg(last = true)]
    agent_args: Vec<String>,
}

/// The host, and the programs that watch it.
#[derive(Debug)]
struct DenseRun {
    host: DenseHost,
    agent: OwnedProcess,
    broker: BrokerProcess,
    relay: CountingRelay,
    next_second: Instant,
    figures: Vec<(String, f64)>,
}

/// What a stretch of time has cost.
#[derive(Clone, Copy, Debug)]
struct PhaseCost {
    bytes_per_s: f64,
    agent_core_percent: f64,
    agent_kib_max: u64,
    broker_kib_max: u64,
}

/// Runs the measurement.
///
/// # Errors
/// A program is missing or does not answer. A loss is reported in [`Measurement::failed`] instead.
pub fn measure(bench: &BenchPaths, options: &DenseOptions) -> io::Result<Measurement> {
    let scratch = bench.scratch("dense").map_err(Error::other)?;
    let root = scratch.join("host");
    let host = DenseHost::new(&root, options.size)?;
    let program = bench.program("strobe-broker").map_err(Error::other)?;
    let broker = BrokerProcess::start(&program, &scratch).map_err(Error::other)?;
    let relay = CountingRelay::start(broker.address)?;

    let mut command = agent_command(bench, &scratch, &broker, relay.address, &[])?;
    command.arg("--procfs").arg(root.join("proc")).arg("--sysfs").arg(root.join("sys"));
    let agent = OwnedProcess(command.arg("--rootfs").arg(&root).args(&options.agent_args).spawn()?);
    let mut run =
        DenseRun { host, agent, broker, relay, next_second: run::now(), figures: Vec::new() };

    let containers = u64::from(options.size.containers);
    run.until("all containers are reported", false, |run| {
        number(&run.broker, "count(container_last_seen)").is_ok_and(|count| count == containers)
    })?;
    run.measure_churn(options)?;

    run.broker.kill();
    run.pass(options.outage, true)?;
    let spool = scratch.join("agent/spool");
    run.note("spool after the outage, MB", bytes_of(&spool) as f64 / 1e6);
    run.broker.begin_again().map_err(Error::other)?;
    let replay_s =
        run.until("the spool is sent", true, |run| run.broker.starts() == 2 && !spool.exists())?;
    run.note("from the broker's start until the spool is sent, s", f64::from(replay_s));

    // The newest rows may still be on their way.
    run.pass(3, true)?;
    let failed = run.check(containers, options.outage + replay_s + 3)?;
    let rows = run.figures.iter().map(|(what, found)| row(what, format!("{found:.1}"))).collect();
    Ok(Measurement {
        name: "dense".into(),
        value: run.figures.iter().map(|(what, found)| (what.clone(), json!(found))).collect(),
        table: MarkdownTable { head: vec!["dense".into(), "found".into()], rows },
        failed,
    })
}

impl DenseRun {
    fn measure_churn(&mut self, options: &DenseOptions) -> io::Result<()> {
        let steady = self.pass(options.steady, false)?;
        self.note(
            "series",
            number(&self.broker, r#"count({__name__=~"node_.+|container_.+"})"#)? as f64,
        );
        self.note("sent without changes, kB/s", steady.bytes_per_s / 1e3);
        self.note("agent without changes, % of a core", steady.agent_core_percent);

        let third = options.churn / 3;
        let [_, second, last] =
            [self.pass(third, true)?, self.pass(third, true)?, self.pass(third, true)?];
        self.note(
            "more for each replaced container with its interface, kB",
            (last.bytes_per_s - steady.bytes_per_s) / 1e3,
        );
        self.note("agent with changes, % of a core", last.agent_core_percent);
        for (which, cost) in [("second", second), ("last", last)] {
            self.note(
                &format!("agent's peak heap in the {which} {third} s, MiB"),
                cost.agent_kib_max as f64 / 1024.0,
            );
            self.note(
                &format!("broker's peak heap in the {which} {third} s, MiB"),
                cost.broker_kib_max as f64 / 1024.0,
            );
        }
        Ok(())
    }

    /// Looks at the last `seconds` in the broker. Returns what is wrong with them.
    fn check(&mut self, containers: u64, seconds: u32) -> io::Result<Option<String>> {
        let metrics = self.broker.ask("/metrics", "").map_err(Error::other)?;
        let is_loss = |line: &&str| {
            line.starts_with("strobe_broker_frames_lost_total") && !line.ends_with(" 0")
        };
        let mut wrong: Vec<String> = metrics.lines().filter(is_loss).map(str::to_owned).collect();

        // A count that is too low shows a gap, and one that is too high a series that has not ended. A reading of
        // the containers may fall between the start of one and the end of another.
        let rows = u64::from(seconds);
        let over_time = |function: &str, metric: &str| {
            format!("{function}_over_time((count({metric}) or vector(0))[{seconds}s:1s])")
        };
        for (query, wanted) in [
            (
                format!(
                    r#"count_over_time(node_network_receive_bytes_total{{device="eth0"}}[{seconds}s])"#
                ),
                rows - 3..=rows + 1,
            ),
            (over_time("min", "node_network_receive_bytes_total"), containers + 1..=containers + 1),
            (over_time("max", "node_network_receive_bytes_total"), containers + 1..=containers + 1),
            (over_time("min", "container_last_seen"), containers.saturating_sub(2)..=containers),
            (over_time("max", "container_last_seen"), containers..=containers + 2),
            (r#"node_network_up{device="eth0"}"#.to_owned(), 1..=1),
        ] {
            let found = number(&self.broker, &query)?;
            wrong.extend(
                (!wanted.contains(&found)).then(|| format!("{query} is {found}, not {wanted:?}")),
            );
        }
        Ok((!wrong.is_empty()).then(|| wrong.join("; ")))
    }

    /// Lets the host run, and replaces a container every second if it `has_churn`.
    fn pass(&mut self, seconds: u32, has_churn: bool) -> io::Result<PhaseCost> {
        let agent = self.agent.0.id();
        let agent_ns = || cpu_ns(agent).ok_or_else(|| Error::other("the agent has ended"));
        let (began, bytes_before, ns_before) = (run::now(), self.relay.sent_bytes(), agent_ns()?);
        let (mut agent_kib_max, mut broker_kib_max) = (0, 0);

        for _ in 0..seconds {
            if has_churn {
                self.host.replace_one()?;
            }
            self.host.advance()?;
            agent_kib_max = agent_kib_max.max(anonymous_kib(agent).unwrap_or(0));
            broker_kib_max = broker_kib_max.max(anonymous_kib(self.broker.pid()).unwrap_or(0));
            self.next_second = (self.next_second + Duration::from_secs(1)).max(run::now());
            run::sleep_until(self.next_second);
        }

        let passed = run::now() - began;
        Ok(PhaseCost {
            bytes_per_s: (self.relay.sent_bytes() - bytes_before) as f64 / passed.as_secs_f64(),
            agent_core_percent: Duration::from_nanos(agent_ns()?.saturating_sub(ns_before))
                .div_duration_f64(passed)
                * 100.0,
            agent_kib_max,
            broker_kib_max,
        })
    }

    /// Lets the host run until something is so. Returns the seconds that this took.
    fn until(
        &mut self,
        what: &str,
        has_churn: bool,
        is_so: impl Fn(&Self) -> bool,
    ) -> io::Result<u32> {
        for seconds in 0..WAIT_SECONDS_MAX {
            if is_so(self) {
                return Ok(seconds);
            }
            self.pass(1, has_churn)?;
        }
        Err(Error::other(format!("waited {WAIT_SECONDS_MAX} s in vain until {what}")))
    }

    fn note(&mut self, what: &str, found: f64) {
        self.figures.push((what.to_owned(), found));
    }
}

const WAIT_SECONDS_MAX: u32 = 600;
