//! Measures what encryption adds to the CPU time of ingest.
//!
//! A plain and an encrypted broker each get the same fleet at the same time, so that whatever else the
//! machine does slows both alike. There are several rounds with new processes, and the median counts.

use super::{BenchPaths, Measurement, format_number};
use crate::broker::BrokerProcess;
use crate::report::{MarkdownTable, median};
use crate::rows::SectionLayout;
use crate::run::{FleetLoad, hosts, load};
use serde_json::json;
use std::error::Error;
use std::time::Duration;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};

/// The fleet and the duration of a run.
#[derive(clap::Args, Debug)]
pub struct EncryptionOptions {
    /// Simulated hosts of 175 series, for each of the two brokers.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(1..))]
    agents: u16,
    /// How long a round lasts. From 31 on, it includes the writing of young blocks.
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// How many rounds there are.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
}

/// Runs all rounds. The measurement fails above 5 %.
///
/// # Errors
/// A broker cannot be started, or has lost frames.
pub fn measure(bench: &BenchPaths, options: &EncryptionOptions) -> Result<Measurement, String> {
    let key = MasterKeys::generate_line().map_err(|why| why.to_string())?;
    let run = |key| cpu_ns_per_sample(bench, options, key).map_err(|why| why.to_string());

    let mut rounds = Vec::new();
    for _ in 0..options.rounds {
        let [plain, encrypted] = std::thread::scope(|scope| {
            let threads = [None, Some(key.as_str())].map(|key| scope.spawn(move || run(key)));
            threads.map(|thread| thread.join().expect("a fleet does not panic"))
        });
        let (plain, encrypted) = (plain?, encrypted?);
        rounds.push([plain, encrypted, (encrypted / plain - 1.0) * 100.0]);
    }

    let column = |at: usize| rounds.iter().map(|round| round[at]).collect::<Vec<_>>();
    let percent = median(&column(2));
    let head = ["plain, ns a sample", "encrypted, ns a sample", "more, %"].map(String::from);
    let rows = rounds.iter().map(|round| round.map(|cell| format_number(Some(cell), 1)).into());
    Ok(Measurement {
        name: "encryption".to_owned(),
        value: json!({
            "what": "encryption", "agents": options.agents, "seconds": options.seconds,
            "plain_ns_per_sample": column(0), "encrypted_ns_per_sample": column(1),
            "more_cpu_percent": percent,
        }),
        table: MarkdownTable { head: head.into(), rows: rows.collect() },
        failed: percent.filter(|it| PERCENT_MAX < *it).map(|it| format!("it costs {it:.1} % more")),
    })
}

fn cpu_ns_per_sample(
    bench: &BenchPaths,
    options: &EncryptionOptions,
    key: Option<&str>,
) -> Result<f64, Box<dyn Error>> {
    let scratch = bench.scratch(if key.is_some() { "encrypted" } else { "plain" })?;
    let key_file = scratch.join("key").display().to_string();

    // Rules would add to both sides, and make the share look smaller.
    let mut args = vec!["--default-rules", "false"];
    if let Some(key) = key {
        std::fs::write(&key_file, key)?;
        args.extend(["--encryption-key-file", &key_file]);
    }
    let broker = BrokerProcess::start_with(&bench.program("strobe-broker")?, &scratch, &args)?;

    // The agents' certificates are signed with the authority in that directory.
    if let Some(key) = key {
        DirectoryKeys::unlock(&broker.dir, MasterKeys::parse(key)?, KeyAccess::Use)?;
    }
    let fleet = FleetLoad {
        brokers: vec![broker.address],
        agents: options.agents.into(),
        shape: SectionLayout::Host,
        series: 175,
        lasting: Duration::from_secs(options.seconds),
        interval: Duration::from_secs(1),
        drain: Duration::from_secs(15),
        broker_pid: Some(broker.pid()),
    };
    let outcome = load(&fleet, hosts(&broker.authority()?, fleet.agents)?)?;

    if outcome.tally.acked != outcome.tally.made {
        return Err("not every frame was acknowledged".into());
    }
    let meter = outcome.broker.ok_or("the broker's CPU time cannot be read")?;
    Ok(meter.cpu_ns as f64 / outcome.tally.samples as f64)
}

const PERCENT_MAX: f64 = 5.0;
