//! Measures how many proposals the control plane commits in a second: first with operators at all brokers
//! at once, and then with a single one.
//!
//! Each proposal is a `strobe hosts add` at a broker's control socket. It is answered when it is in the
//! synced logs of a majority, is applied at that broker, and is in its audit log, which is synced too. So
//! the result is less than the control plane alone could do.

use super::site::{ClusterSite, applied};
use super::{ClusterOptions, FaultPlan};
use crate::report::MarkdownTable;
use crate::run;
use crate::suite::{BenchPaths, Measurement, format_number};
use hdrhistogram::Histogram;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_broker::control;
use strobe_wire::message::ApiRequest;

/// The size and the duration of the measurement.
#[derive(Clone, Copy, Debug)]
pub struct ProposalOptions {
    /// The number of brokers.
    pub brokers: usize,
    /// Operators at each broker. Each sends its next request when the last one is answered.
    pub operators: usize,
    /// How long each of the two phases lasts.
    pub lasting: Duration,
}

/// The requests of one operator.
struct OperatorLog {
    took_us: Vec<u128>,
    /// The error that stopped the operator early.
    refused: Option<String>,
}

/// The requests of all operators in one phase.
struct ProposalTimings {
    seconds: f64,
    took_us: Histogram<u64>,
    refused: Option<String>,
}

/// Starts the brokers, and runs both phases.
///
/// # Errors
/// Something cannot be started. A refused request is reported in [`Measurement::failed`] instead.
pub fn measure(bench: &BenchPaths, options: ProposalOptions) -> Result<Measurement, String> {
    let scratch = bench.scratch("proposals")?;
    let cluster = ClusterOptions {
        brokers: options.brokers,
        agents: 0,
        series: 0,
        lasting: options.lasting,
        redis: false,
        harm: FaultPlan::None,
        seed: 0,
    };
    let site = ClusterSite::start(bench, &cluster, &scratch)?;
    let dirs: Vec<PathBuf> = site.brokers.iter().map(|broker| broker.dir.clone()).collect();
    let operator_dirs: Vec<_> = (0..options.operators).flat_map(|_| dirs.iter().cloned()).collect();

    let before = applied(&dirs[0]);
    let together = run_phase(&operator_dirs, options.lasting)?;
    let alone = run_phase(&dirs[..1], options.lasting)?;
    let entries = applied(&dirs[0]).saturating_sub(before);
    drop(site);

    // Every answered request must have been a log entry, or the rate would not be one of proposals.
    let answered = together.took_us.len() + alone.took_us.len();
    let too_few = (entries < answered)
        .then(|| format!("{answered} requests were answered, and {entries} entries applied"));

    let name = format!("proposals-{}", options.brokers);
    let operators = operator_dirs.len();
    let rate = |part: &ProposalTimings| part.took_us.len() as f64 / part.seconds;
    let ms = |part: &ProposalTimings, q: f64| part.took_us.value_at_quantile(q) as f64 / 1e3;
    let rows = [("all at once", operators, &together), ("one after another", 1, &alone)];
    let rows = rows.map(|(what, operators, part)| {
        vec![
            what.into(),
            operators.to_string(),
            format_number(Some(rate(part)), 0),
            format_number(Some(ms(part, 0.5)), 1),
            format_number(Some(ms(part, 0.99)), 1),
        ]
    });
    let head = ["requests", "operators", "proposals/s", "p50 ms", "p99 ms"];
    let table = MarkdownTable { head: head.map(String::from).to_vec(), rows: rows.to_vec() };
    let value = json!({
        "what": "proposals", "brokers": options.brokers, "operators": operators, "entries": entries,
        "proposals_per_s": rate(&together), "p50_ms": ms(&together, 0.5), "p99_ms": ms(&together, 0.99),
        "alone_per_s": rate(&alone), "alone_p50_ms": ms(&alone, 0.5), "alone_p99_ms": ms(&alone, 0.99),
    });
    Ok(Measurement { name, value, table, failed: together.refused.or(alone.refused).or(too_few) })
}

/// Runs one operator for each of these state directories, until the time is over.
fn run_phase(operators: &[PathBuf], lasting: Duration) -> Result<ProposalTimings, String> {
    let begun = run::now();
    let logs: Vec<_> = std::thread::scope(|scope| {
        let start = |(number, dir)| scope.spawn(move || run_operator(number, dir, lasting));
        let threads: Vec<_> =
            operators.iter().map(PathBuf::as_path).enumerate().map(start).collect();
        threads.into_iter().map(std::thread::ScopedJoinHandle::join).collect()
    });
    let seconds = (run::now() - begun).as_secs_f64();

    let mut took_us = Histogram::new_with_max(60_000_000, 3).map_err(|why| why.to_string())?;
    let mut refused = None;
    for log in logs {
        let log = log.map_err(|_| "an operator panicked")?;
        for us in log.took_us {
            took_us.saturating_record(u64::try_from(us).unwrap_or(u64::MAX));
        }
        refused = refused.or(log.refused);
    }
    Ok(ProposalTimings { seconds, took_us, refused })
}

/// Sends requests one after another, until the time is over or one fails.
fn run_operator(number: usize, dir: &Path, lasting: Duration) -> OperatorLog {
    let (mut took_us, until) = (Vec::new(), run::now() + lasting);
    while run::now() < until {
        // Each request gives a machine a tag that it does not have yet, so that it is a real change.
        let (machine, tag) = (took_us.len() % MACHINES, took_us.len() / MACHINES);
        let request = ApiRequest {
            method: "POST".into(),
            path: "/api/strobe/v1/hosts/add".into(),
            query: format!("host=m-{number}-{machine}&tag=t{tag}"),
            ..ApiRequest::default()
        };

        let before = run::now();
        match control::ask(dir, request, REQUEST_TIMEOUT) {
            Ok(answer) if answer.status == 200 => took_us.push((run::now() - before).as_micros()),
            Ok(answer) => {
                let refused = Some(String::from_utf8_lossy(&answer.body).into_owned());
                return OperatorLog { took_us, refused };
            }
            Err(why) => return OperatorLog { took_us, refused: Some(why.to_string()) },
        }
    }
    OperatorLog { took_us, refused: None }
}

/// Machines for each operator; few, so that the registry stays small.
const MACHINES: usize = 50;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
