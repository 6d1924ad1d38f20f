//! What a second copy costs, and how soon it answers for a broker that is killed.

use super::DRAIN;
use super::site::ClusterSite;
use crate::broker::bytes_of;
use crate::report::MarkdownTable;
use crate::rows::{HostModel, SectionLayout};
use crate::run::{self, FleetLoad, LoadOutcome, hosts, load_with};
use crate::suite::{BenchPaths, Measurement, row};
use crate::wait::{POLL_EVERY, time_until, wait_until};
use serde_json::json;
use std::ops::ControlFlow;
use std::time::Duration;

/// The fleet that each cluster of three brokers receives.
#[derive(Clone, Debug, clap::Args)]
pub struct CopyOptions {
    /// Simulated hosts.
    #[arg(long, default_value_t = 1000)]
    agents: usize,
    /// Series of each host, sampled once a second.
    #[arg(long, default_value_t = 175)]
    series: usize,
    /// The length of each run. The broker that is killed has received the rows of ten times as long.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
}

struct LoadedCluster {
    site: ClusterSite,
    outcome: LoadOutcome,
    cpu_percent: f64,
}

/// Runs four clusters, one after the other.
///
/// # Errors
/// A broker fails, or an answer is wrong.
pub fn measure(bench: &BenchPaths, options: &CopyOptions) -> Result<Measurement, String> {
    let cost = |arg: &str| {
        let LoadedCluster { outcome, cpu_percent, .. } =
            load(bench, options, arg, Duration::from_secs(1))?;
        Ok::<_, String>([cpu_percent, outcome.tally.ack_us.value_at_quantile(0.99) as f64 / 1000.0])
    };
    let [one_cpu, one_ms] = cost(ONE_COPY)?;
    let [two_cpu, two_ms] = cost("--durability=wal")?;
    let [peer_cpu, peer_ms] = cost(WAL_PEER)?;

    let longer = CopyOptions { seconds: 2 * options.seconds, ..*options };
    let mut full = load(bench, &longer, WAL_PEER, Duration::from_millis(200))?;
    let wal_mb = bytes_of(&full.site.brokers[0].dir.join("store/wal")) as f64 / 1e6;
    let failover_s = time_failover(&mut full, options)?.as_secs_f64();

    let ratio = |a: f64, b: f64| format!("{a:.1} ÷ {b:.1} = {:.2}", a / b);
    let head = vec![
        format!("3 brokers, {} agents × {} series", options.agents, options.series),
        "found".into(),
    ];
    let rows = vec![
        row("CPU with two copies ÷ with one, % of a core", ratio(two_cpu, one_cpu)),
        row("The same with `wal+peer`", ratio(peer_cpu, one_cpu)),
        row("Acknowledgement p99, `wal+peer` ÷ `wal`, ms", ratio(peer_ms, one_ms.min(two_ms))),
        row(
            "Broker killed → complete answers, s; its WAL, MB",
            format!("{failover_s:.1}; {wal_mb:.0}"),
        ),
    ];
    let value = json!({
        "agents": options.agents, "series": options.series, "seconds": options.seconds,
        "cpu_percent": {"one": one_cpu, "two": two_cpu, "peer": peer_cpu},
        "ack_ms_p99": {"one": one_ms, "two": two_ms, "peer": peer_ms},
        "failover_s": failover_s, "wal_mb": wal_mb,
    });
    Ok(Measurement {
        name: "copies".into(),
        value,
        table: MarkdownTable { head, rows },
        failed: None,
    })
}

fn load(
    bench: &BenchPaths,
    options: &CopyOptions,
    arg: &str,
    interval: Duration,
) -> Result<LoadedCluster, String> {
    let site = ClusterSite::start_brokers(
        bench,
        3,
        &bench.scratch(&format!("copies-{}", run::wall_ms()))?,
        &[arg],
    )?;
    site.join()?;
    let are_complete = || {
        let text = site.brokers[0].ask("/api/strobe/v1/cluster/copies", "").unwrap_or_default();
        arg == ONE_COPY || text.matches("complete copy").count() == 3
    };
    wait_until("the copies are complete", are_complete).map_err(|why| why.to_string())?;

    let fleet = FleetLoad {
        brokers: site.brokers.iter().map(|broker| broker.address).collect(),
        agents: options.agents,
        shape: SectionLayout::Host,
        series: options.series,
        lasting: Duration::from_secs(options.seconds),
        interval,
        drain: DRAIN,
        broker_pid: None,
    };
    let authority = site.brokers[0].authority().map_err(|why| why.to_string())?;
    let hosts = hosts(&authority, options.agents).map_err(|why| why.to_string())?;
    let mut connected_ns = None;
    let outcome = load_with(&fleet, hosts, &mut || {
        connected_ns.get_or_insert_with(|| site.cpu_ns());
        ControlFlow::Continue(())
    });
    let outcome = outcome.map_err(|why| why.to_string())?;
    let cpu_percent = (site.cpu_ns() - connected_ns.unwrap_or(0)) as f64 / 1e7 / outcome.seconds;

    wait_until("the copies have kept up", are_complete).map_err(|why| why.to_string())?;
    match outcome.lost {
        0 => Ok(LoadedCluster { site, outcome, cpu_percent }),
        lost => Err(format!("{lost} frames were not acknowledged")),
    }
}

/// Kills the leader, and waits until both others count as many rows as before, without a warning.
fn time_failover(cluster: &mut LoadedCluster, options: &CopyOptions) -> Result<Duration, String> {
    let model = HostModel::new(SectionLayout::Host, options.series);
    let query = format!("sum(count_over_time({}[1d]))", model.schemas[0].columns[0].name);
    let before = cluster.site.query_count(1, &query)?.count;

    cluster.site.kill(0);
    let is_complete = |at| {
        cluster.site.query_count(at, &query).is_ok_and(|it| it.warnings == 0 && it.count == before)
    };
    time_until(POLL_EVERY, || before > 0 && is_complete(1) && is_complete(2))
        .ok_or_else(|| "answers did not become complete".to_owned())
}

const ONE_COPY: &str = "--copies=1";
const WAL_PEER: &str = "--durability=wal+peer";
