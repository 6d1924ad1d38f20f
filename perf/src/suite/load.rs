//! Runs a fleet against one broker, and measures the cost of a sample, latency, loss and disk space.
//!
//! The broker's CPU time is that of its process, from /proc; the generator's is reported separately. The
//! kernel's work to deliver a datagram over loopback is charged to the sender, so the broker pays for its
//! acknowledgements, and the generator for the frames.

use super::peers::{PeerCost, feed};
use super::{BenchPaths, Measurement, format_number, row};
use crate::broker::{BrokerProcess, DiskUsage};
use crate::peers::PeerKind;
use crate::process::stolen_ns;
use crate::report::MarkdownTable;
use crate::rows::{HostModel, SectionLayout};
use crate::run::{self, FleetLoad, LoadOutcome, hosts};
use crate::thread_times::{THREAD_HEADINGS, ThreadTimes};
use serde_json::{Value, json};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// The fleet, the duration and the peers of a run.
#[derive(Clone, Debug)]
pub struct LoadOptions {
    /// Simulated hosts.
    pub agents: usize,
    /// Series per host.
    pub series: usize,
    /// How they are divided into sections.
    pub shape: SectionLayout,
    /// Time between two ticks of a host.
    pub interval: Duration,
    /// How long rows are made.
    pub lasting: Duration,
    /// Whether to begin a minute before blocks are sealed.
    pub seal: SealTiming,
    /// The other systems that are fed the same samples afterwards, for comparison.
    pub peers: Vec<PeerKind>,
    /// How long each of them is fed.
    pub peers_lasting: Duration,
}

/// When a run begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SealTiming {
    /// At once.
    AnyTime,
    /// [`BEFORE_SEAL`] before the end of a ten-minute window. A run of 12 minutes then includes the sealing
    /// of a partial window and of a full one.
    Inside,
}

/// Starts a broker, runs the fleet against it, and counts.
///
/// # Errors
/// Something cannot be started or read. Lost frames are reported in [`Measurement::failed`] instead.
pub fn measure(bench: &BenchPaths, options: &LoadOptions) -> Result<Measurement, String> {
    let text = |why: &dyn std::fmt::Display| why.to_string();
    let scratch = bench.scratch("load")?;
    if options.seal == SealTiming::Inside {
        let full_ms = 600_000 - run::wall_ms() % 600_000;
        let wait = Duration::from_millis(u64::try_from(full_ms).unwrap_or(0));
        run::sleep_until(run::now() + wait.saturating_sub(BEFORE_SEAL));
    }

    let from_ms = i64::try_from(run::wall_ms()).unwrap_or(0);
    let broker =
        BrokerProcess::start(&bench.program("strobe-broker")?, &scratch).map_err(|e| text(&e))?;
    let authority = broker.authority().map_err(|e| text(&e))?;
    let fleet_load = FleetLoad {
        brokers: vec![broker.address],
        agents: options.agents,
        shape: options.shape,
        series: options.series,
        lasting: options.lasting,
        interval: options.interval,
        drain: DRAIN,
        broker_pid: Some(broker.pid()),
    };
    let hosts = hosts(&authority, options.agents).map_err(|e| text(&e))?;
    let (began, stolen_before_ns) = (run::now(), stolen_ns());

    // The first turn comes after all handshakes, which are not measured.
    let mut threads_before = None;
    let mut note_start = || {
        threads_before.get_or_insert_with(|| ThreadTimes::read(broker.pid()));
        ControlFlow::Continue(())
    };
    let outcome = run::load_with(&fleet_load, hosts, &mut note_start).map_err(|e| text(&e))?;
    let threads = threads_before
        .ok_or("the run is too short")?
        .and_then(|before| Ok(ThreadTimes::read(broker.pid())?.since(&before)))
        .map_err(|e| text(&e))?;
    let stolen_percent = stolen_ns().zip(stolen_before_ns).map(|(after_ns, before_ns)| {
        after_ns.saturating_sub(before_ns) as f64 / 1e7 / (run::now() - began).as_secs_f64()
    });

    let counters = [
        ("commits", "strobe_broker_commits_total"),
        ("samples_visible", "strobe_broker_samples_total"),
        ("blocks_sealed", "strobe_broker_blocks_sealed_total"),
        ("segment_bytes", "strobe_broker_segment_bytes"),
        ("head_bytes", "strobe_broker_head_bytes"),
    ];
    let counted: Vec<_> = counters
        .iter()
        .map(|(name, counter)| (*name, broker.counter(counter).ok().flatten()))
        .collect();
    let written = crate::process::written_bytes(broker.pid())
        .map(|bytes| bytes as f64 / outcome.tally.samples as f64);
    let stored = broker.stored(from_ms).map_err(|e| text(&e))?;
    let mut measurement = report(options, &outcome, &counted, &stored);

    measurement.value["written_bytes_per_sample"] = json!(written);
    measurement.table.rows.push(row("bytes a sample written to disk", format_number(written, 2)));

    let cells = threads.report(outcome.tally.samples as f64, &mut measurement.value);
    measurement
        .table
        .rows
        .extend(THREAD_HEADINGS.into_iter().zip(cells).map(|(what, cell)| row(what, cell)));

    // On a virtual machine this tells a disturbed run from a slow broker.
    measurement.value["stolen_percent_of_core"] = json!(stolen_percent);
    let stolen = format_number(stolen_percent, 1);
    measurement.table.rows.push(row("taken by the hypervisor, % of one core", stolen));

    let model = Arc::new(HostModel::new(options.shape, options.series));
    for kind in options.peers.iter().filter(|kind| kind.program().is_some()) {
        let cost = feed(*kind, &model, options.agents, options.peers_lasting, &scratch)?;
        add_peer(&mut measurement, &cost);
    }
    Ok(measurement)
}

fn report(
    options: &LoadOptions,
    outcome: &LoadOutcome,
    counted: &[(&str, Option<u64>)],
    stored: &DiskUsage,
) -> Measurement {
    let mut value = result_json(options, outcome, stored);
    for (name, count) in counted {
        value[*name] = json!(count);
    }

    let shape = if options.shape == SectionLayout::Host { "" } else { "-row" };
    Measurement {
        name: format!("load-{}x{}{shape}", options.agents, options.series),
        table: table(&value),
        value,
        failed: failure(outcome, stored),
    }
}

fn result_json(options: &LoadOptions, outcome: &LoadOutcome, stored: &DiskUsage) -> Value {
    let tally = &outcome.tally;
    let (meter, samples) = (outcome.broker, tally.samples as f64);
    let ack = |q: f64| ms(tally.ack_us.value_at_quantile(q));
    let percent = |ns: u64| ns as f64 / 1e7 / outcome.seconds;
    let mib = |kib: u64| kib as f64 / 1024.0;
    let all =
        (stored.raw.samples != 0).then(|| stored.raw.bytes as f64 / stored.raw.samples as f64);

    json!({
        "what": "load", "agents": options.agents, "series": options.series,
        "frames_a_tick": HostModel::new(options.shape, options.series).schemas.len(),
        "interval_ms": u64::try_from(options.interval.as_millis()).unwrap_or(0),
        "seconds": outcome.seconds, "samples": tally.samples,
        "broker_cpu_us_per_sample": meter.map(|meter| meter.cpu_ns as f64 / 1000.0 / samples),
        "broker_cpu_percent_of_core": meter.map(|meter| percent(meter.cpu_ns)),
        "broker_pss_mib_peak": meter.map(|meter| mib(meter.pss_kib_peak)),
        "broker_pss_mib_end": meter.map(|meter| mib(meter.pss_kib)),
        "broker_rss_mib_peak": meter.map(|meter| mib(meter.rss_kib_peak)),
        "ack_ms_p50": ack(0.5), "ack_ms_p90": ack(0.9), "ack_ms_p99": ack(0.99),
        "ack_ms_p999": ack(0.999), "ack_ms_max": ms(tally.ack_us.max()),
        "frames_made": tally.made, "frames_acked": tally.acked, "frames_lost": outcome.lost,
        "ticks_refused": tally.refused, "connections_lost": tally.closed,
        "frames_resent": tally.resent, "reasons": tally.reasons,
        "stored_bytes_per_sample": stored.bytes_per_sample(),
        "stored_bytes_per_sample_all": all,
        "stored_samples": stored.raw.samples, "stored_damage": stored.damage,
        "wire_bytes_per_sample": tally.bytes as f64 / samples,
        "wal_mib_end": stored.wal_bytes as f64 / 1_048_576.0,
        "connect_s": outcome.connect_seconds,
        "connect_cpu_s": outcome.connect_cpu_ns.map(|ns| ns as f64 / 1e9),
        "generator_cpu_percent_of_core": percent(outcome.generator_cpu_ns),
        "generator_late_ms_p99": ms(tally.late_us.value_at_quantile(0.99)),
    })
}

/// Builds the table from the JSON result. Each line is a caption, and fields with their numbers of
/// decimals.
fn table(value: &Value) -> MarkdownTable {
    let lines: [(&str, &[(&str, usize)]); 15] = [
        (
            "agents, series of each, frames a tick",
            &[("agents", 0), ("series", 0), ("frames_a_tick", 0)],
        ),
        ("every ms, for s", &[("interval_ms", 0), ("seconds", 0)]),
        ("broker CPU, µs a sample", &[("broker_cpu_us_per_sample", 3)]),
        ("broker CPU, % of one core", &[("broker_cpu_percent_of_core", 1)]),
        ("broker PSS peak, end, MiB", &[("broker_pss_mib_peak", 1), ("broker_pss_mib_end", 1)]),
        ("broker RSS peak, MiB", &[("broker_rss_mib_peak", 1)]),
        (
            "sent → acknowledged p50, p99, p99.9, max, ms",
            &[("ack_ms_p50", 1), ("ack_ms_p99", 1), ("ack_ms_p999", 1), ("ack_ms_max", 1)],
        ),
        (
            "frames made, acknowledged, lost",
            &[("frames_made", 0), ("frames_acked", 0), ("frames_lost", 0)],
        ),
        (
            "ticks refused, connections lost, frames resent",
            &[("ticks_refused", 0), ("connections_lost", 0), ("frames_resent", 0)],
        ),
        (
            "stored bytes a sample: longest blocks, all",
            &[("stored_bytes_per_sample", 3), ("stored_bytes_per_sample_all", 3)],
        ),
        ("bytes a sample on the wire", &[("wire_bytes_per_sample", 2)]),
        ("WAL at the end, MiB", &[("wal_mib_end", 0)]),
        ("blocks sealed in the run", &[("blocks_sealed", 0)]),
        ("all connected after s, for broker CPU s", &[("connect_s", 2), ("connect_cpu_s", 2)]),
        (
            "generator: % of one core, ticks late p99 ms",
            &[("generator_cpu_percent_of_core", 1), ("generator_late_ms_p99", 1)],
        ),
    ];

    let rows = lines.map(|(what, fields)| {
        let cells =
            fields.iter().map(|(name, digits)| format_number(value[*name].as_f64(), *digits));
        row(what, cells.collect::<Vec<_>>().join(" / "))
    });
    MarkdownTable { head: vec!["load".into(), "found".into()], rows: rows.into() }
}

fn add_peer(measurement: &mut Measurement, cost: &PeerCost) {
    let name = cost.kind.name();
    let us = cost.cpu_us_per_sample;
    let ratio = measurement.value["broker_cpu_us_per_sample"].as_f64().map(|own| us / own);
    let pss = cost.watch.pss_kib_peak as f64 / 1024.0;
    let pss_ratio = measurement.value["broker_pss_mib_peak"].as_f64().map(|own| pss / own);
    let stored = cost.stored_bytes_per_sample;

    measurement.table.rows.extend([
        row(
            &format!("{name} CPU, µs a sample (× strobe)"),
            format!("{us:.2} ({})", format_number(ratio, 1)),
        ),
        row(
            &format!("{name} PSS peak, MiB (× strobe)"),
            format!("{pss:.0} ({})", format_number(pss_ratio, 1)),
        ),
        row(&format!("{name} stored bytes a sample"), format!("{stored:.2}")),
        row(
            &format!("{name} write p99, latest request, ms"),
            format!("{:.0}, {:.0}", cost.write_ms_p99, cost.late_ms_max),
        ),
    ]);
    measurement.value[name.replace('-', "_")] = json!({
        "cpu_us_per_sample": us, "cpu_over_strobe": ratio, "pss_mib_peak": pss,
        "pss_over_strobe": pss_ratio, "rss_mib_peak": cost.watch.rss_kib_peak as f64 / 1024.0,
        "stored_bytes_per_sample": stored, "write_ms_p99": cost.write_ms_p99,
        "late_ms_max": cost.late_ms_max,
    });
}

/// Returns why the run counts as failed, if it does.
fn failure(outcome: &LoadOutcome, stored: &DiskUsage) -> Option<String> {
    let tally = &outcome.tally;
    if outcome.lost != 0 || tally.refused != 0 || tally.acked != tally.made {
        return Some(format!(
            "{} frames were never acknowledged and {} ticks refused; heard: {:?}",
            outcome.lost, tally.refused, tally.reasons
        ));
    }

    // The store merges rows of one host and millisecond, but this fleet makes none, so the counts must
    // match.
    let from_agents = stored.raw.samples - stored.up_samples;
    if from_agents != tally.samples || !stored.damage.is_empty() {
        return Some(format!(
            "{} samples were acknowledged and {} are stored; damage: {:?}",
            tally.samples, from_agents, stored.damage
        ));
    }
    None
}

fn ms(us: u64) -> f64 {
    us as f64 / 1000.0
}

/// How long before the end of a window a run begins that is to include its sealing.
pub(crate) const BEFORE_SEAL: Duration = Duration::from_secs(60);
/// Time for the last acknowledgements.
const DRAIN: Duration = Duration::from_secs(15);
