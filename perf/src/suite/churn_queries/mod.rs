//! A dashboard over pods that come and go, beside VictoriaMetrics and Prometheus. docs/internals/performance.md
//! describes the method.

mod loading;
mod requests;
mod workload;

use super::dashboards::systems::{QueriedSystem, peer_versions};
use super::{BenchPaths, Measurement};
use crate::report::MarkdownTable;
use crate::run::wall_ms;
use loading::StrobeSetup;
use requests::{DashboardRequest, RequestKind};
use serde_json::json;
use std::io::{self, Error};
use workload::{ChurnCluster, DAY_MS, HOUR_MS, MINUTE_MS};

/// The size of one comparison.
#[derive(Clone, Debug, clap::Args)]
pub struct ChurnQueryOptions {
    /// Hours in which 160 pods begin.
    #[arg(long, default_value_t = 168, value_parser = clap::value_parser!(i64).range(2..=8000))]
    pod_hours: i64,
    /// Days in which CronJobs run.
    #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(i64).range(1..=360))]
    cron_days: i64,
    /// How often each request is timed, after a first one. A cheap one is timed more often.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    turns: u8,
    /// Strobe's setups, comma-separated.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "live,backfilled,live-cluster,backfilled-cluster,hours"
    )]
    setups: Vec<StrobeSetup>,
}

/// The CPU time of one request in one system. It is NaN if the request was refused.
#[derive(Clone, Copy, serde::Serialize)]
struct RepeatedCost {
    first_ms: f64,
    /// The median of the repetitions.
    repeated_ms: f64,
}

/// One system's cost for each request.
#[derive(serde::Serialize)]
struct SystemCosts {
    name: &'static str,
    requests: Vec<RepeatedCost>,
    peak_memory_mb: f64,
}

/// Loads the systems, times the requests, and checks Strobe's answers.
///
/// # Errors
/// A program is missing, or refuses samples.
pub fn measure(bench: &BenchPaths, options: &ChurnQueryOptions) -> io::Result<Measurement> {
    let versions = peer_versions()?;
    let end_ms =
        (i64::try_from(wall_ms()).map_err(Error::other)? - 2 * MINUTE_MS) / HOUR_MS * HOUR_MS;
    let pods_from_ms = end_ms - options.pod_hours * HOUR_MS;
    let start_ms = pods_from_ms.min(end_ms - options.cron_days * DAY_MS);
    let cluster = ChurnCluster::new(start_ms..end_ms, pods_from_ms);

    // A dashboard fills its variables before it draws.
    let mut requests = requests::variables(&cluster);
    requests.extend(requests::panels(&cluster));

    let peers =
        [QueriedSystem::victoria(bench)?, QueriedSystem::prometheus(bench, &PROMETHEUS_FLAGS)?];
    loading::send(&cluster, &peers)?;
    let [victoria, prometheus] = &peers;
    victoria.get("/internal/force_flush")?;
    peers.iter().try_for_each(QueriedSystem::await_rest)?;
    let expected = requests.iter().map(|request| prometheus.get(&request.path));

    let mut costs = vec![
        time_all("VictoriaMetrics", victoria, &requests, options.turns)?,
        time_all("Prometheus", prometheus, &requests, options.turns)?,
    ];
    let expected = expected.collect::<io::Result<Vec<_>>>()?;
    let mut faults = Vec::new();
    for &setup in &options.setups {
        let strobe = setup.start(bench, &cluster)?;
        strobe.await_rest()?;
        costs.push(time_all(setup.name(), &strobe, &requests, options.turns)?);

        for (request, expected) in requests.iter().zip(&expected) {
            let checked = strobe.get(&request.path).and_then(|found| match setup {
                StrobeSetup::Hours => Ok(()),
                _ => request.compare(&found, expected),
            });
            faults.extend(
                checked.err().map(|why| format!("{}, {}: {why}", setup.name(), request.name)),
            );
        }
    }

    let names = Vec::from_iter(requests.iter().map(|request| request.name));
    Ok(Measurement {
        name: "churn-queries".to_owned(),
        value: json!({"peers": versions, "requests": names, "systems": costs}),
        table: table(&requests, &costs),
        failed: (!faults.is_empty()).then(|| faults.join("\n")),
    })
}

fn time_all(
    name: &'static str,
    system: &QueriedSystem,
    requests: &[DashboardRequest],
    turns: u8,
) -> Result<SystemCosts, Error> {
    let time = |request: &DashboardRequest| {
        // A refusal shows in the table. One by Strobe or Prometheus also fails the comparison of answers.
        let ask = || system.time(&request.path).map_or(f64::NAN, |cost| cost.cpu_ms);
        let first_ms = ask();
        let mut repeated = Vec::from_iter((0..turns).map(|_| ask()));

        // A few turns of a request that takes a fraction of a millisecond would mostly measure noise.
        while repeated.len() < CHEAP_TURNS && repeated.iter().sum::<f64>() < CHEAP_TURNS_MS_MAX {
            repeated.push(ask());
        }
        repeated.sort_by(f64::total_cmp);
        RepeatedCost { first_ms, repeated_ms: repeated[repeated.len() / 2] }
    };
    let requests = requests.iter().map(time).collect();
    Ok(SystemCosts { name, requests, peak_memory_mb: system.peak_memory_mb()? })
}

/// `costs` begins with VictoriaMetrics and Prometheus.
fn table(requests: &[DashboardRequest], costs: &[SystemCosts]) -> MarkdownTable {
    let row = |title: &str, cell: &dyn Fn(&SystemCosts) -> String| {
        Vec::from_iter([title.to_owned()].into_iter().chain(costs.iter().map(cell)))
    };
    let mut rows = Vec::new();
    for (index, request) in requests.iter().enumerate() {
        rows.push(row(request.name, &|system| {
            let RepeatedCost { first_ms, repeated_ms } = system.requests[index];
            format!("{repeated_ms:.1} ({first_ms:.0})")
        }));
    }

    for (title, kind, peers) in [
        ("variables ÷ the better peer: geometric mean; worst", RequestKind::Variable, &costs[..2]),
        ("panels ÷ VictoriaMetrics: geometric mean; worst", RequestKind::Panel, &costs[..1]),
    ] {
        let best_ms = |index: usize| {
            peers.iter().map(|peer| peer.requests[index].repeated_ms).fold(f64::NAN, f64::min)
        };
        rows.push(row(title, &|system| {
            let indices = (0..requests.len()).filter(|index| requests[*index].kind == kind);
            let ratios = Vec::from_iter(
                indices.map(|index| system.requests[index].repeated_ms / best_ms(index)),
            );
            let mean =
                (ratios.iter().map(|ratio| ratio.ln()).sum::<f64>() / ratios.len() as f64).exp();
            format!("{mean:.2}; {:.2}", ratios.into_iter().fold(0.0, f64::max))
        }));
    }
    rows.push(row("peak memory, MB", &|system| format!("{:.0}", system.peak_memory_mb)));
    MarkdownTable { head: row("CPU ms (the first time)", &|system| system.name.to_owned()), rows }
}

const CHEAP_TURNS: usize = 41;
const CHEAP_TURNS_MS_MAX: f64 = 200.0;
/// Months arrive within seconds, and cutting them into blocks of 2 hours would take many minutes.
const PROMETHEUS_FLAGS: [&str; 2] =
    ["--storage.tsdb.retention.time=1y", "--storage.tsdb.min-block-duration=18h"];
