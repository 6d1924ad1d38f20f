//! Loads the same data into Strobe, victoria-metrics and prometheus, and times the same queries on each.
//!
//! The peers take remote-write. Strobe takes the samples either as spooled rows of its agents over QUIC, or
//! as the very same remote-write requests, at the HTTP port of `strobe up`. Then the queries are sent in
//! turns. Each turn asks about another time, so that no result cache helps, and every system gets the same
//! turns. A query is timed from the first byte sent to the last one received.

pub mod fleet;

use crate::broker::sealed;
use crate::http::{HttpClient, HttpRequest, url_encode};
use crate::installed::find_program;
use crate::peers::{PeerKind, PeerProcess, free_port};
use crate::process::{OwnedProcess, ProcessMeter};
use crate::report::MarkdownTable;
use crate::run;
use crate::suite::{BenchPaths, Measurement, format_number, version_of};
use fleet::{QueriedFleet, SampleSpan, instance};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use strobe_store::TimeRange;
use strobe_wire::pki::CertificateAuthority;

/// What to load, and how often to ask.
#[derive(Clone, Copy, Debug)]
pub struct QueryOptions {
    /// Hosts of 150 series.
    pub hosts: usize,
    /// The time that the data covers.
    pub minutes: usize,
    /// The time between two samples.
    pub interval_ms: i64,
    /// How often each query is timed.
    pub turns: usize,
    /// Whether to measure only Strobe.
    pub alone: bool,
    /// How Strobe is loaded.
    pub by: FeedMethod,
    /// Time between loading and asking.
    pub settle: Duration,
}

/// How Strobe gets its samples.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FeedMethod {
    /// As rows of agents, over QUIC.
    Agents,
    /// As the peers get them.
    RemoteWrite,
}

/// A system under test, and what was measured of it.
struct MeasuredSystem {
    name: &'static str,
    process: SystemProcess,
    meter: ProcessMeter,
    /// What it cost to load.
    load: Value,
    /// For each query, the microseconds of each turn.
    took_us: Vec<Vec<f64>>,
}

enum SystemProcess {
    Strobe(StrobeProcess),
    Peer(PeerProcess),
}

/// `strobe up --no-agent`, which is stopped when this is dropped.
struct StrobeProcess {
    child: OwnedProcess,
    dir: PathBuf,
    port: u16,
    quic: SocketAddr,
}

/// A successful response, and how long it took.
struct TimedResponse {
    took: Duration,
    body: Vec<u8>,
}

/// One query of one turn.
struct TimedQuery {
    path: &'static str,
    query: String,
    times: String,
}

/// Loads the data, times the queries, and reports the results.
///
/// # Errors
/// A system does not start, does not take the data or does not answer, or two answers differ.
pub fn measure(bench: &BenchPaths, options: &QueryOptions) -> Result<Measurement, String> {
    let scratch = bench.scratch("queries")?;
    let mut systems = start(bench, options, &scratch)?;

    let interval_ms = options.interval_ms;
    let now_ms = i64::try_from(run::wall_ms()).map_err(|_| "the clock is far off")?;
    let end_ms = (now_ms - END_AGO_MS).div_euclid(interval_ms) * interval_ms;
    let start_ms = end_ms - i64::try_from(options.minutes).unwrap_or(0) * 60_000;
    let samples = load(&mut systems, options, start_ms)?;
    if options.by == FeedMethod::Agents {
        for system in &mut systems {
            system.replay(options, start_ms)?;
        }
    }
    run::sleep_until(run::now() + options.settle);
    for system in &mut systems {
        system.record_load_cost(samples)?;
    }

    for turn in 0..options.turns + WARM_UP_TURNS {
        for (number, question) in
            queries_of_turn(options, turn, TimeRange { start_ms, end_ms }).iter().enumerate()
        {
            let mut answers = Vec::new();
            for system in &mut systems {
                let TimedResponse { took, body } = system.ask(question)?;
                if WARM_UP_TURNS <= turn {
                    system.took_us[number].push(took.as_secs_f64() * 1e6);
                }
                answers.push((system.name, body));
            }
            if turn == 0 {
                compare(question, &answers)?;
            }
        }
    }

    for system in &mut systems {
        system.load["bytes_per_sample"] = json!(system.stored(samples, start_ms)?);
    }
    Ok(report(options, &systems, samples))
}

fn start(
    bench: &BenchPaths,
    options: &QueryOptions,
    scratch: &Path,
) -> Result<Vec<MeasuredSystem>, String> {
    let system = |name, process: SystemProcess, pid| {
        let meter = ProcessMeter::begin(pid).ok_or_else(|| format!("{name} has ended"))?;
        let took_us = vec![Vec::new(); QUERY_COUNT];
        Ok::<_, String>(MeasuredSystem { name, process, meter, load: Value::Null, took_us })
    };

    let strobe = StrobeProcess::start(&bench.program("strobe")?, scratch)?;
    let pid = strobe.child.id();
    let mut systems = vec![system("strobe", SystemProcess::Strobe(strobe), pid)?];
    for kind in PeerKind::ALL {
        if options.alone || kind.program().is_none() {
            continue;
        }
        let peer = PeerProcess::start(kind, scratch).map_err(|why| why.to_string())?;
        let pid = peer.pid();
        systems.push(system(kind.name(), SystemProcess::Peer(peer), pid)?);
    }
    Ok(systems)
}

/// Loads the systems that take remote-write. Returns the number of samples in the data set.
fn load(
    systems: &mut [MeasuredSystem],
    options: &QueryOptions,
    start_ms: i64,
) -> Result<u64, String> {
    let mut fleet = QueriedFleet::new(options.hosts);
    let count = usize::try_from(60_000 / options.interval_ms).unwrap_or(1).max(1);
    let mut clients = systems.iter().map(MeasuredSystem::connect).collect::<Result<Vec<_>, _>>()?;
    let mut samples = 0;

    for minute in 0..options.minutes {
        let start_ms = start_ms + i64::try_from(minute).unwrap_or(0) * 60_000;
        let span = SampleSpan { start_ms, step_ms: options.interval_ms, count };
        samples += fleet.series() * count;
        if options.alone && options.by == FeedMethod::Agents {
            continue;
        }
        for first in (0..options.hosts).step_by(HOSTS_A_REQUEST) {
            let body = fleet.request(first, HOSTS_A_REQUEST, span);
            for (system, client) in systems.iter().zip(&mut clients) {
                if options.by == FeedMethod::Agents
                    && matches!(system.process, SystemProcess::Strobe(_))
                {
                    continue;
                }
                send_with_retry(client, system, &PeerProcess::write(&body))?;
            }
        }
        systems.iter_mut().for_each(|system| system.meter.look());
    }
    u64::try_from(samples).map_err(|why| why.to_string())
}

/// Sends a request. If that fails, as on a connection that was closed meanwhile, retries once on a new one.
fn send_with_retry(
    client: &mut HttpClient,
    system: &MeasuredSystem,
    request: &HttpRequest<'_>,
) -> Result<TimedResponse, String> {
    let failed = |why: std::io::Error| format!("{}: {why}", system.name);
    let since = run::now();
    if let Ok(answer) = client.ask(request)
        && answer.status / 100 == 2
    {
        return Ok(TimedResponse { took: run::now() - since, body: answer.body });
    }

    *client = system.connect()?;
    let since = run::now();
    let body = client.must(request).map_err(failed)?;
    Ok(TimedResponse { took: run::now() - since, body })
}

impl MeasuredSystem {
    fn connect(&self) -> Result<HttpClient, String> {
        let port = match &self.process {
            SystemProcess::Strobe(strobe) => strobe.port,
            SystemProcess::Peer(peer) => peer.port,
        };
        HttpClient::connect(port).map_err(|why| format!("{}: {why}", self.name))
    }

    /// Loads Strobe as agents do that send their spools. Does nothing for a peer.
    fn replay(&mut self, options: &QueryOptions, start_ms: i64) -> Result<(), String> {
        let SystemProcess::Strobe(strobe) = &self.process else { return Ok(()) };
        let text = |why: &dyn std::fmt::Display| why.to_string();
        let authority =
            CertificateAuthority::load(&strobe.dir.join("ca")).map_err(|why| text(&why))?;
        let authority = authority.ok_or("strobe up has no authority")?;

        let mut fleet = QueriedFleet::new(options.hosts);
        let count = 60_000 / options.interval_ms * i64::try_from(options.minutes).unwrap_or(0);
        let count = usize::try_from(count).unwrap_or(0);
        let span = SampleSpan { start_ms, step_ms: options.interval_ms, count };
        for first in (0..options.hosts).step_by(HOSTS_A_REPLAY) {
            let past = fleet.rows(first, HOSTS_A_REPLAY, span);
            let hosts = run::hosts(&authority, past.len()).map_err(|why| text(&why))?;
            let hosts = hosts.into_iter().zip(past);
            let hosts = hosts.map(|(identity, history)| run::ReplayedHost { identity, history });
            run::replay_histories(strobe.quic, fleet.schemas(), hosts.collect())
                .map_err(|why| text(&why))?;
            self.meter.look();
        }
        Ok(())
    }

    fn record_load_cost(&mut self, samples: u64) -> Result<(), String> {
        self.meter.look();
        let per_sample = Duration::from_nanos(self.meter.cpu_ns).as_secs_f64() * 1e6;
        self.load = json!({
            "cpu_us_per_sample": per_sample / samples as f64,
            "rss_mib_peak": self.meter.rss_kib_peak as f64 / 1024.0,
        });

        // One query touches the data, so that the first turn finds open what a long-running server would
        // have.
        let question =
            TimedQuery { path: "/api/v1/labels", query: String::new(), times: String::new() };
        self.ask(&question).map(|_| ())
    }

    fn ask(&mut self, question: &TimedQuery) -> Result<TimedResponse, String> {
        let TimedQuery { path, query, times } = question;
        let path = format!("{path}?query={}{times}&nocache=1", url_encode(query));
        let mut client = self.connect()?;
        // The timed request goes over a warm connection, as a dashboard's does.
        let hello = HttpRequest { method: "GET", path: "/-/healthy", head: "", body: &[] };
        drop(client.ask(&hello).map_err(|why| format!("{}: {why}", self.name))?);
        send_with_retry(
            &mut client,
            self,
            &HttpRequest { method: "GET", path: &path, head: "", body: &[] },
        )
    }

    /// Stops the system, and returns its disk space per sample.
    fn stored(&mut self, samples: u64, start_ms: i64) -> Result<f64, String> {
        match &mut self.process {
            SystemProcess::Peer(peer) => {
                let bytes = peer.stored_bytes().map_err(|why| why.to_string())?;
                Ok(bytes as f64 / samples as f64)
            }
            SystemProcess::Strobe(strobe) => strobe.bytes_per_sample(start_ms),
        }
    }
}

impl StrobeProcess {
    fn start(program: &Path, scratch: &Path) -> Result<Self, String> {
        let dir = scratch.join("strobe");
        fs::create_dir_all(&dir).map_err(|why| why.to_string())?;
        let log = fs::File::create(scratch.join("strobe.log")).map_err(|why| why.to_string())?;
        let port = free_port().map_err(|why| why.to_string())?;
        // A port that was free a moment ago.
        let quic = UdpSocket::bind(("127.0.0.1", 0)).and_then(|socket| socket.local_addr());
        let quic = quic.map_err(|why| why.to_string())?;

        let child = Command::new(program)
            .args(["up", "--no-agent", "--broker-listen", &quic.to_string(), "--listen"])
            .arg(format!("127.0.0.1:{port}"))
            .arg("--dir")
            .arg(&dir)
            .stdin(Stdio::null())
            .stdout(log.try_clone().map_err(|why| why.to_string())?)
            .stderr(log)
            .spawn()
            .map_err(|why| format!("starting {}: {why}", program.display()))?;
        let strobe = Self { child: OwnedProcess(child), dir, port, quic };

        let ready = HttpRequest { method: "GET", path: "/-/ready", head: "", body: &[] };
        for _ in 0..200 {
            if HttpClient::connect(port).and_then(|mut http| http.must(&ready)).is_ok() {
                return Ok(strobe);
            }
            run::sleep_until(run::now() + Duration::from_millis(50));
        }
        Err("strobe up is not ready after 10 s".to_owned())
    }

    /// Stops Strobe, seals what is left, and returns the bytes per sample of all raw segments.
    fn bytes_per_sample(&mut self, start_ms: i64) -> Result<f64, String> {
        self.terminate();
        let stored = sealed(&self.dir.join("store"), start_ms).map_err(|why| why.to_string())?;
        Ok(stored.raw.bytes as f64 / stored.raw.samples as f64)
    }

    fn terminate(&mut self) {
        self.child.end_with(Signal::SIGTERM);
    }
}

impl Drop for StrobeProcess {
    fn drop(&mut self) {
        self.terminate();
    }
}

/// Returns the three queries of a turn. Each turn has other times and another host.
fn queries_of_turn(
    options: &QueryOptions,
    turn: usize,
    TimeRange { start_ms, end_ms }: TimeRange,
) -> Vec<TimedQuery> {
    let shift = |room_ms: i64| {
        let step = i64::try_from(turn).unwrap_or(0) * 7_919;
        step.rem_euclid(room_ms.max(1))
    };
    let seconds = |ms: i64| format!("{}.{:03}", ms.div_euclid(1000), ms.rem_euclid(1000));
    let range = |minutes: i64| {
        let span_ms = (minutes * 60_000).min(end_ms - start_ms);
        let start = start_ms + shift(end_ms - start_ms - span_ms);
        format!("&start={}&end={}&step=15", seconds(start), seconds(start + span_ms))
    };

    let host = instance(turn * 37 % options.hosts.max(1));
    let at = end_ms - 60_000 - shift((end_ms - start_ms) / 2);
    vec![
        TimedQuery {
            path: "/api/v1/query_range",
            query: format!("node_load1{{instance=\"{host}\"}}"),
            times: range(60),
        },
        TimedQuery {
            path: "/api/v1/query_range",
            query: "avg(node_load1)".to_owned(),
            times: range(30),
        },
        TimedQuery {
            path: "/api/v1/query",
            query: "topk(10, sum by (instance) \
                    (rate(node_cpu_seconds_total{mode!=\"idle\"}[1m])))"
                .to_owned(),
            times: format!("&time={}", seconds(at)),
        },
    ]
}

/// Checks that Strobe's answer is not empty, and equals that of Prometheus. victoria-metrics extrapolates
/// differently, so its answer is not compared.
fn compare(question: &TimedQuery, answers: &[(&'static str, Vec<u8>)]) -> Result<(), String> {
    let read = |body: &[u8]| -> Result<Value, String> {
        let value: Value = serde_json::from_slice(body).map_err(|why| why.to_string())?;
        Ok(value["data"]["result"].clone())
    };
    let of = |name: &str| answers.iter().find(|(known, _)| *known == name).map(|(_, body)| body);
    let Some(ours) = of("strobe") else { return Ok(()) };
    let ours = read(ours)?;
    if ours.as_array().is_none_or(Vec::is_empty) {
        return Err(format!("strobe answers nothing to {}", question.query));
    }

    if let Some(theirs) = of("prometheus") {
        let theirs = read(theirs)?;
        if !close(&ours, &theirs) {
            let cut = |value: &Value| value.to_string().chars().take(600).collect::<String>();
            let (ours, theirs) = (cut(&ours), cut(&theirs));
            return Err(format!("{}: {ours}\nand prometheus {theirs}", question.query));
        }
    }
    Ok(())
}

/// Returns whether two values are equal, apart from the last bits of numbers.
fn close(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| close(a, b))
        }
        (Value::Object(a), Value::Object(b)) => {
            a.len() == b.len() && a.iter().all(|(name, a)| b.get(name).is_some_and(|b| close(a, b)))
        }
        (Value::Number(a), Value::Number(b)) => a.as_f64() == b.as_f64(),
        (Value::String(a), Value::String(b)) => match (a.parse::<f64>(), b.parse::<f64>()) {
            (Ok(a), Ok(b)) => (a - b).abs() <= 1e-9 * a.abs().max(b.abs()),
            _ => a == b,
        },
        (a, b) => a == b,
    }
}

fn report(options: &QueryOptions, systems: &[MeasuredSystem], samples: u64) -> Measurement {
    let mut rows = Vec::new();
    let mut list = Vec::new();
    for system in systems {
        let load = |name: &str| system.load[name].as_f64();
        let mut cells = vec![system.name.to_owned()];
        let mut timings = Vec::new();
        for (name, took_us) in QUERY_NAMES.iter().zip(&system.took_us) {
            let (p50, p99) = (percentile(took_us, 50), percentile(took_us, 99));
            let ms = |us: Option<f64>| format_number(us.map(|us| us / 1000.0), 2);
            cells.push(format!("{} / {}", ms(p50), ms(p99)));
            timings.push(
                json!({ "query": name, "p50_us": p50, "p99_us": p99, "turns": took_us.len() }),
            );
        }
        cells.push(format_number(load("cpu_us_per_sample"), 2));
        cells.push(format_number(load("rss_mib_peak"), 0));
        cells.push(format_number(load("bytes_per_sample"), 2));
        rows.push(cells);
        list.push(json!({ "name": system.name, "load": system.load, "queries": timings,
            "version": version(system) }));
    }

    let mut head = vec!["ms, p50 / p99".to_owned()];
    head.extend(QUERY_NAMES.map(str::to_owned));
    head.extend(["load: CPU µs a sample", "RSS peak MiB", "bytes a sample"].map(str::to_owned));
    let value = json!({ "what": "queries", "hosts": options.hosts, "samples": samples,
        "minutes": options.minutes, "by": format!("{:?}", options.by), "interval_ms": options.interval_ms, "turns": options.turns,
        "systems": list });
    Measurement { name: "queries".into(), value, table: MarkdownTable { head, rows }, failed: None }
}

fn version(system: &MeasuredSystem) -> Option<String> {
    match &system.process {
        SystemProcess::Strobe(_) => None,
        SystemProcess::Peer(_) => version_of(&find_program(system.name)?),
    }
}

/// Returns a percentile by nearest rank: of 50 turns, the 99th is the slowest.
fn percentile(values: &[f64], percent: usize) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let rank = (sorted.len() * percent).div_ceil(100);
    sorted.get(rank.saturating_sub(1)).copied()
}

const QUERY_COUNT: usize = 3;
const QUERY_NAMES: [&str; QUERY_COUNT] =
    ["1 host × 1 metric × 1 h", "avg over hosts × 30 min", "top 10 by 1 min CPU rate"];
/// 50 hosts × 150 series × 4 samples are about 1.5 MB before snappy.
const HOSTS_A_REQUEST: usize = 50;
/// Turns that do not count.
const WARM_UP_TURNS: usize = 3;
/// The data ends this long ago, so that its last ten-minute window is over.
const END_AGO_MS: i64 = 25 * 60_000;
/// Hosts that are connected at once.
const HOSTS_A_REPLAY: usize = 100;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_differ_and_lie_inside_the_data() {
        let wanted = QueryOptions {
            hosts: 10,
            minutes: 65,
            interval_ms: 15_000,
            turns: 50,
            alone: true,
            by: FeedMethod::Agents,
            settle: Duration::ZERO,
        };
        let ask =
            |turn| queries_of_turn(&wanted, turn, TimeRange { start_ms: 0, end_ms: 65 * 60_000 });
        assert_ne!(ask(1)[0].times, ask(2)[0].times);
        assert_ne!(ask(1)[2].times, ask(2)[2].times);
        for turn in 0..200 {
            let times = ask(turn)[0].times.clone();
            let end = times.split("end=").nth(1).and_then(|t| t.split('&').next());
            assert!(end.unwrap().parse::<f64>().unwrap() <= 65.0 * 60.0);
        }
    }

    #[test]
    fn ranks_and_closeness() {
        let values: Vec<f64> = (1..=50).map(f64::from).collect();
        assert_eq!(percentile(&values, 50), Some(25.0));
        assert_eq!(percentile(&values, 99), Some(50.0));
        assert_eq!(percentile(&[], 50), None);
        assert!(close(&json!([1, "0.1"]), &json!([1.0, "0.10000000000000001"])));
        assert!(!close(&json!(["0.1"]), &json!(["0.2"])));
    }
}
