//! Runs a fleet against a cluster of real brokers on this machine, kills or pauses some of them, and at the
//! end queries every row that was acknowledged.
//!
//! Each tick of a host has its own timestamp, so `count_over_time` of a series that is in every tick must
//! equal the number of ticks made. Less is a loss. More is impossible, since answers are merged by time, so
//! rows that brokers hold twice are counted on their disks.

pub mod copies;
mod faults;
pub mod proposals;
pub(super) mod site;

use super::{BenchPaths, Measurement, format_number, row};
use crate::report::MarkdownTable;
use crate::rows::{HostModel, SectionLayout};
use crate::run::{self, FleetLoad, LoadOutcome, hosts, load_with};
use faults::{FaultInjector, FaultLog, LASTING_MAX, report_restarts};
use serde_json::json;
use site::{ClusterSite, CountedSamples};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The cluster, the fleet and the faults of a run.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// The number of brokers.
    pub brokers: usize,
    /// Simulated hosts.
    pub agents: usize,
    /// Series per host.
    pub series: usize,
    /// How long rows are made.
    pub lasting: Duration,
    /// Whether all brokers write to a redis-server of this run's own.
    pub redis: bool,
    /// The faults to inject.
    pub harm: FaultPlan,
    /// The seed from which the faults are drawn.
    pub seed: u64,
}

/// Which faults are injected into the processes.
#[derive(Clone, Copy, Debug)]
pub enum FaultPlan {
    /// No faults.
    None,
    /// Throughout the run, brokers are killed or paused, but a majority keeps running.
    Some {
        /// The time between two faults.
        every: Duration,
    },
    /// Any process is killed or paused, however many are down already.
    Blows {
        /// The number of faults after which the run ends.
        count: u64,
        /// The time between two faults.
        every: Duration,
    },
    /// A broker is killed and restarted, and the cluster recovers before the next kill.
    Kills {
        /// The number of kills after which the run ends.
        count: u64,
    },
}

/// Starts a cluster, runs the fleet against it while injecting faults, and counts the rows.
///
/// # Errors
/// Something cannot be started or read. Lost rows are reported in [`Measurement::failed`] instead.
pub fn measure(bench: &BenchPaths, options: &ClusterOptions) -> Result<Measurement, String> {
    let scratch = bench.scratch("cluster")?;
    let mut site = ClusterSite::start(bench, options, &scratch)?;
    let authority = site.brokers[0].authority().map_err(|why| why.to_string())?;
    let fleet_load = FleetLoad {
        brokers: site.brokers.iter().map(|broker| broker.address).collect(),
        agents: options.agents,
        shape: SectionLayout::Host,
        series: options.series,
        // The fault injector decides when the run ends.
        lasting: LASTING_MAX,
        interval: Duration::from_secs(1),
        drain: DRAIN,
        broker_pid: None,
    };
    let from_ms = i64::try_from(run::wall_ms()).unwrap_or(0);
    let hosts = hosts(&authority, options.agents).map_err(|why| why.to_string())?;

    let (mut cpu_ns, ended, begun) = (0, AtomicBool::new(false), AtomicBool::new(false));
    let (outcome, faults) = std::thread::scope(|scope| {
        let injector = scope.spawn(|| {
            while !begun.load(Ordering::Relaxed) {
                run::sleep_until(run::now() + Duration::from_millis(5));
            }
            let before_ns = site.cpu_ns();
            let done = FaultInjector::new(&mut site, options, &ended).run();
            cpu_ns = site.cpu_ns().saturating_sub(before_ns);
            ended.store(true, Ordering::Relaxed);
            done
        });

        let outcome = load_with(&fleet_load, hosts, &mut || {
            begun.store(true, Ordering::Relaxed);
            if ended.load(Ordering::Relaxed) {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });

        // If the fleet could not connect, the injector still waits to begin, and has to be released.
        ended.store(true, Ordering::Relaxed);
        begun.store(true, Ordering::Relaxed);
        (outcome, injector.join())
    });
    let outcome = outcome.map_err(|why| why.to_string())?;
    let faults = faults.map_err(|_| "the hand that hurts panicked")??;

    let counted = site.count_ticks(options, outcome.seconds)?;
    let peak_kib = site.pss_kib_peaks.iter().copied().max().unwrap_or(0);
    let rows_on_disk = site.stop_and_count(from_ms)?;
    Ok(report(
        options,
        &outcome,
        &faults,
        &FinalReadings { cpu_ns, peak_kib, rows_on_disk, counted },
    ))
}

/// What was measured at the end of the run.
struct FinalReadings {
    cpu_ns: u64,
    peak_kib: u64,
    rows_on_disk: u64,
    counted: Vec<CountedSamples>,
}

#[expect(clippy::too_many_lines, reason = "one flat list of what was found")]
fn report(
    options: &ClusterOptions,
    outcome: &LoadOutcome,
    faults: &FaultLog,
    readings: &FinalReadings,
) -> Measurement {
    let FinalReadings { cpu_ns, peak_kib, rows_on_disk, ref counted } = *readings;
    let ClusterOptions { brokers, agents, series, .. } = *options;
    let tally = &outcome.tally;
    let sections = HostModel::new(SectionLayout::Host, series).schemas.len() as u64;
    let made: u64 = outcome.hosts.iter().map(|(made, _)| made / sections).sum();
    let mut gaps: Vec<Duration> = outcome.hosts.iter().map(|(_, gaps)| gaps.longest).collect();
    gaps.sort();
    // The quantile is given in thousandths.
    let gap = |q: usize| gaps[(gaps.len() - 1) * q / 1000].as_secs_f64();
    let ack = |q: f64| tally.ack_us.value_at_quantile(q) as f64 / 1000.0;
    let percent = cpu_ns as f64 / 1e7 / outcome.seconds;
    let peak = peak_kib as f64 / 1024.0;
    let restarts = report_restarts(&faults.restarts, &outcome.hosts);
    let twice = rows_on_disk.saturating_sub(tally.samples) as f64 / series as f64;

    let missing: Vec<&CountedSamples> =
        counted.iter().filter(|answer| answer.sum != made || answer.warnings != 0).collect();
    let failed =
        (outcome.lost != 0 || !missing.is_empty() || rows_on_disk < tally.samples).then(|| {
            format!(
                "{made} ticks were made, brokers answer {counted:?}; {} frames were not \
                 acknowledged; {rows_on_disk} samples on disk of {}",
                outcome.lost, tally.samples
            )
        });

    let heading = format!("{brokers} brokers, {agents} agents × {series} series at 1 Hz");
    let mut rows = vec![
        row("Seconds", format_number(Some(outcome.seconds), 0)),
        row(
            "Killed (SIGKILL), paused (SIGSTOP); of these the Redis",
            format!("{}, {}; {}", faults.kills, faults.stops, faults.of_redis),
        ),
        row(
            "Ticks made; as every broker counts them at the end",
            format!("{made}; {}", counted[0].sum),
        ),
        row("Frames not acknowledged", outcome.lost.to_string()),
        row("Rows that lie with two brokers", format_number(Some(twice), 0)),
        row(
            "Acknowledged after, ms: p50, p99, p99.9",
            format!("{:.0}, {:.0}, {:.0}", ack(0.5), ack(0.99), ack(0.999)),
        ),
        row(
            "Longest time without an acknowledgement, s: median host, p99, worst",
            format!("{:.2}, {:.2}, {:.2}", gap(500), gap(990), gap(1000)),
        ),
        row("Ticks refused by full agents", tally.refused.to_string()),
        row(
            "Sent on by a broker; connections left or lost",
            format!("{}; {}", tally.redirected, tally.closed),
        ),
        row("CPU of all brokers, % of a core", format_number(Some(percent), 1)),
        row(
            "CPU of the fleet, % of a core",
            format_number(Some(outcome.generator_cpu_ns as f64 / 1e7 / outcome.seconds), 1),
        ),
        row("PSS of the largest broker, MiB", format_number(Some(peak), 0)),
    ];
    if !faults.restarts.is_empty() {
        rows.extend(restarts.rows);
    }
    let table = MarkdownTable { head: vec![heading, "found".into()], rows };

    let value = json!({
        "what": "cluster", "brokers": brokers, "agents": agents, "series": series,
        "redis": options.redis, "seed": options.seed, "seconds": outcome.seconds,
        "kills": faults.kills, "stops": faults.stops, "of_redis": faults.of_redis, "single": restarts.value,
        "ticks_made": made, "ticks_answered": counted.iter().map(|answer| answer.sum).collect::<Vec<_>>(),
        "least_of_a_host": counted.iter().map(|answer| answer.least).collect::<Vec<_>>(),
        "frames_lost": outcome.lost, "samples": tally.samples, "samples_on_disk": rows_on_disk,
        "rows_twice": twice, "ack_ms_p50": ack(0.5), "ack_ms_p99": ack(0.99), "ack_ms_p999": ack(0.999),
        "gap_s_median": gap(500), "gap_s_p99": gap(990), "gap_s_max": gap(1000),
        "ticks_refused": tally.refused, "redirects": tally.redirected, "connections_lost": tally.closed,
        "brokers_cpu_percent_of_core": percent, "pss_mib_peak": peak, "reasons": tally.reasons,
        "connect_s": outcome.connect_seconds,
    });

    let suffix = match options.harm {
        FaultPlan::None => "",
        FaultPlan::Some { .. } => "-hurt",
        FaultPlan::Blows { .. } => "-faults",
        FaultPlan::Kills { .. } => "-kills",
    };
    let name = format!("cluster-{brokers}x{agents}x{series}{suffix}");
    Measurement { name, value, table, failed }
}

const DRAIN: Duration = Duration::from_secs(60);
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// No fault is injected in this last part of a run.
const FAULT_FREE_END: Duration = Duration::from_secs(15);
