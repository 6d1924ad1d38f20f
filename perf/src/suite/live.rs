//! Measures the latency of live dashboards: a fleet sends, a hundred browsers watch, and each message is
//! timed.
//!
//! Half of the browsers watch the fleet, and half watch one host each, with all its columns. A row's
//! timestamp is the time at which its agent, on this machine, sent it. So the result is sent → browser, a
//! little more than received → browser. Timestamps are rounded down to milliseconds, which adds up to one
//! more. A fleet message is timed from when viz made it.

use super::{BenchPaths, Measurement, format_number, row};
use crate::broker::BrokerProcess;
use crate::process::{OwnedProcess, ProcessMeter};
use crate::report::MarkdownTable;
use crate::rows::SectionLayout;
use crate::run::{self, FleetLoad, hosts, load};
use hdrhistogram::Histogram;
use serde_json::json;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, thread};
use strobe_wire::ids::HostId;
use tungstenite::client::IntoClientRequest;
use tungstenite::{Message, WebSocket};

/// The size and the duration of the measurement.
#[derive(Clone, Debug)]
pub struct LiveOptions {
    /// Simulated hosts.
    pub agents: usize,
    /// Series per host.
    pub series: usize,
    /// The number of simulated browsers.
    pub dashboards: usize,
    /// How long it is measured.
    pub lasting: Duration,
}

/// What the browsers saw.
#[derive(Debug)]
pub(super) struct BrowserLatencies {
    row_us: Histogram<u64>,
    fleet_us: Histogram<u64>,
    skipped: u64,
    pub(super) broken: Vec<String>,
}

/// Browsers, each on a thread of its own. Relaxed: no other data is published through the flags.
pub(super) struct BrowserCrowd {
    threads: Vec<thread::JoinHandle<BrowserLatencies>>,
    begun: Arc<AtomicBool>,
    stop: Arc<AtomicBool>,
}

/// Starts a broker, a viz, a fleet and the browsers, and times the messages.
///
/// # Errors
/// Something cannot be started. Browsers that were cut off are reported in [`Measurement::failed`] instead.
pub fn measure(bench: &BenchPaths, options: &LiveOptions) -> Result<Measurement, String> {
    let scratch = bench.scratch("live")?;
    let program = bench.program("strobe-broker")?;
    let broker = BrokerProcess::start(&program, &scratch).map_err(|why| why.to_string())?;
    let viz = VizProcess::start(&bench.program("strobe-viz")?, &broker, &scratch)?;

    let authority = broker.authority().map_err(|why| why.to_string())?;
    let hosts = hosts(&authority, options.agents).map_err(|why| why.to_string())?;
    let ids: Vec<HostId> = hosts.iter().map(|host| host.host).collect();
    let fleet_load = FleetLoad {
        brokers: vec![broker.address],
        agents: options.agents,
        shape: SectionLayout::Host,
        series: options.series,
        lasting: options.lasting + SETTLE * 4,
        interval: Duration::from_secs(1),
        drain: SETTLE,
        broker_pid: Some(broker.pid()),
    };
    let fleet = thread::spawn(move || load(&fleet_load, hosts).map_err(|why| why.to_string()));
    run::sleep_until(
        run::now() + SETTLE + Duration::from_millis(3) * saturating_u32(options.agents),
    );

    let browsers = BrowserCrowd::open(viz.address, options.dashboards, &ids);
    run::sleep_until(run::now() + SETTLE);

    let mut viz_meter = ProcessMeter::begin(viz.child.id());
    browsers.begin_timing();
    run::sleep_until(run::now() + options.lasting);
    viz_meter.iter_mut().for_each(ProcessMeter::look);
    let latencies = browsers.close();

    let outcome = fleet.join().map_err(|_| "the fleet's thread panicked")??;
    let mut measurement =
        report(options, &latencies, viz_meter, outcome.tally.late_us.value_at_quantile(0.99));
    if outcome.lost != 0 || latencies.row_us.is_empty() || !latencies.broken.is_empty() {
        let rows = latencies.row_us.len();
        measurement.failed =
            Some(format!("{} lost, {rows} rows seen: {:?}", outcome.lost, latencies.broken));
    }
    Ok(measurement)
}

impl BrowserCrowd {
    /// Opens `count` browsers. Every second one looks at one of `hosts`, the others at the fleet.
    pub(super) fn open(address: SocketAddr, count: usize, hosts: &[HostId]) -> Self {
        let (begun, stop): (Arc<AtomicBool>, Arc<AtomicBool>) = Default::default();
        let open = |index: usize| {
            let watch = match index % 2 {
                0 => "{\"watch\":{\"fleet\":true}}".to_owned(),
                _ => format!("{{\"watch\":{{\"host\":\"{}\"}}}}", hosts[index % hosts.len()]),
            };
            let (begun, stop) = (Arc::clone(&begun), Arc::clone(&stop));
            thread::spawn(move || {
                let mut latencies = BrowserLatencies::new();
                let outcome = time_messages(address, &watch, &mut latencies, &begun, &stop);
                latencies.broken.extend(outcome.err());
                latencies
            })
        };
        Self { threads: (0..count).map(open).collect(), begun, stop }
    }

    pub(super) fn begin_timing(&self) {
        self.begun.store(true, Ordering::Relaxed);
    }

    /// Returns what all have seen since [`Self::begin_timing`].
    pub(super) fn close(self) -> BrowserLatencies {
        self.stop.store(true, Ordering::Relaxed);

        let mut all = BrowserLatencies::new();
        for thread in self.threads {
            let one = thread.join().expect("a browser does not panic");
            all.row_us.add(&one.row_us).unwrap_or_default();
            all.fleet_us.add(&one.fleet_us).unwrap_or_default();
            all.skipped += one.skipped;
            all.broken.extend(one.broken);
        }
        all
    }
}

fn time_messages(
    address: SocketAddr,
    watch: &str,
    latencies: &mut BrowserLatencies,
    begun: &AtomicBool,
    stop: &AtomicBool,
) -> Result<(), String> {
    let mut socket = open(address)?;
    socket.send(Message::text(watch)).map_err(|why| why.to_string())?;

    let mut silent = 0;
    while !stop.load(Ordering::Relaxed) {
        let message = match socket.read() {
            Ok(message) => message,
            // The read timed out, which gives the loop a chance to see `stop`.
            Err(tungstenite::Error::Io(why)) if why.kind() == ErrorKind::WouldBlock => {
                silent += 1;
                if silent < READ_TIMEOUTS_MAX {
                    continue;
                }
                return Err("nothing came for ten seconds".into());
            }
            Err(why) => return Err(why.to_string()),
        };

        let now_us = run::wall_us();
        silent = 0;
        let Message::Text(text) = message else { continue };
        if !begun.load(Ordering::Relaxed) {
            continue;
        }

        if let Some(ms) = number_after(&text, "{\"type\":\"row\",", "\"t\":") {
            latencies.row_us.saturating_record(now_us.saturating_sub(ms * 1000).max(1));
        } else if let Some(ms) = number_after(&text, "{\"type\":\"fleet", "\"now_ms\":") {
            latencies.fleet_us.saturating_record(now_us.saturating_sub(ms * 1000).max(1));
        } else if let Some(count) = number_after(&text, "{\"type\":\"skipped\"", "\"n\":") {
            latencies.skipped += count;
        }
    }
    Ok(())
}

fn open(address: SocketAddr) -> Result<WebSocket<TcpStream>, String> {
    let stream = TcpStream::connect(address).map_err(|why| why.to_string())?;
    stream.set_nodelay(true).map_err(|why| why.to_string())?;
    stream.set_read_timeout(Some(READ_TIMEOUT)).map_err(|why| why.to_string())?;
    let url = format!("ws://{address}/live");
    let mut request = url.into_client_request().map_err(|why| why.to_string())?;
    let origin = format!("http://{address}").parse().map_err(|_| "no origin")?;
    request.headers_mut().insert("Origin", origin);
    let (socket, _) = tungstenite::client(request, stream).map_err(|why| why.to_string())?;
    Ok(socket)
}

/// Returns the number after `name`, if `text` begins with `head`.
fn number_after(text: &str, head: &str, name: &str) -> Option<u64> {
    let (_, rest) = text.strip_prefix(head)?.split_once(name)?;
    let digits = rest.split(|c: char| !c.is_ascii_digit()).next()?;
    digits.parse().ok()
}

fn report(
    options: &LiveOptions,
    latencies: &BrowserLatencies,
    viz: Option<ProcessMeter>,
    late_us: u64,
) -> Measurement {
    let ms = |us: u64| us as f64 / 1000.0;
    let of = |histogram: &Histogram<u64>, q: f64| ms(histogram.value_at_quantile(q));
    let shares = [0.5, 0.99, 0.999];
    let [row_p50, row_p99, row_p999] = shares.map(|q| of(&latencies.row_us, q));
    let [fleet_p50, fleet_p99, _] = shares.map(|q| of(&latencies.fleet_us, q));
    let core = viz.map(|viz| viz.cpu_ns as f64 / 1e7 / options.lasting.as_secs_f64());
    let pss = viz.map(|viz| viz.pss_kib_peak as f64 / 1024.0);

    let rows = vec![
        row(
            "agents × series, dashboards",
            format!("{} × {}, {}", options.agents, options.series, options.dashboards),
        ),
        row(
            "row sent → browser p50 / p99 / p99.9, ms",
            format!("{row_p50:.1} / {row_p99:.1} / {row_p999:.1}"),
        ),
        row("rows seen, skipped", format!("{}, {}", latencies.row_us.len(), latencies.skipped)),
        row("fleet made → browser p50 / p99, ms", format!("{fleet_p50:.1} / {fleet_p99:.1}")),
        row(
            "viz: % of one core, PSS MiB",
            format!("{}, {}", format_number(core, 1), format_number(pss, 1)),
        ),
        row("generator late p99, ms", format!("{:.1}", ms(late_us))),
    ];

    let value = json!({
        "what": "live", "agents": options.agents, "series": options.series,
        "dashboards": options.dashboards, "seconds": options.lasting.as_secs_f64(),
        "row_ms_p50": row_p50, "row_ms_p99": row_p99, "row_ms_p999": row_p999,
        "rows_seen": latencies.row_us.len(), "rows_skipped": latencies.skipped,
        "fleet_ms_p50": fleet_p50, "fleet_ms_p99": fleet_p99,
        "viz_cpu_percent_of_core": core, "viz_pss_mib_peak": pss,
        "generator_late_ms_p99": ms(late_us), "broken": latencies.broken,
    });
    let table = MarkdownTable { head: vec!["live".into(), "found".into()], rows };
    Measurement { name: "live".into(), value, table, failed: None }
}

impl BrowserLatencies {
    pub(super) fn row_ms(&self, share: f64) -> f64 {
        self.row_us.value_at_quantile(share) as f64 / 1000.0
    }

    fn new() -> Self {
        let empty = Histogram::new_with_bounds(1, MICROS_MAX, 3).expect("fixed, valid bounds");
        Self { row_us: empty.clone(), fleet_us: empty, skipped: 0, broken: Vec::new() }
    }
}

/// A dashboard server, which is killed when this is dropped.
pub(super) struct VizProcess {
    child: OwnedProcess,
    pub(super) address: SocketAddr,
}

impl VizProcess {
    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(super) fn start(
        program: &Path,
        broker: &BrokerProcess,
        scratch: &Path,
    ) -> Result<Self, String> {
        let log = scratch.join("viz.log");
        let out = fs::File::create(&log).map_err(|why| why.to_string())?;
        let err = out.try_clone().map_err(|why| why.to_string())?;
        let child = Command::new(program)
            .arg("--dir")
            .arg(scratch.join("viz"))
            .args(["--broker", &broker.address.to_string(), "--listen", "127.0.0.1:0"])
            .args(["--token", &broker.token().map_err(|why| why.to_string())?])
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err)
            .spawn()
            .map_err(|why| format!("starting {}: {why}", program.display()))?;
        let mut viz =
            Self { child: OwnedProcess(child), address: SocketAddr::from(([127, 0, 0, 1], 0)) };

        let deadline = run::now() + Duration::from_secs(20);
        loop {
            let output = fs::read_to_string(&log).unwrap_or_default();
            let address = output.split_once("http://").and_then(|(_, rest)| {
                rest.split_whitespace().next()?.trim_end_matches('/').parse().ok()
            });
            if let Some(address) = address {
                viz.address = address;
                return Ok(viz);
            }
            if deadline < run::now() || viz.child.try_wait().is_ok_and(|ended| ended.is_some()) {
                return Err(format!("{} does not start: {output}", program.display()));
            }
            run::sleep_until(run::now() + Duration::from_millis(50));
        }
    }
}

fn saturating_u32(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Time for everyone to connect, and for the first messages, which are large.
const SETTLE: Duration = Duration::from_secs(3);
/// A browser's read timeout, and how many of them in a row count as a broken connection.
const READ_TIMEOUT: Duration = Duration::from_millis(500);
const READ_TIMEOUTS_MAX: u32 = 20;
const MICROS_MAX: u64 = 60_000_000;
