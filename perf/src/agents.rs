//! Compares Strobe's agent with node_exporter, collectd and sysstat's sadc. They are measured over the same
//! seconds, so that other work on the machine affects all alike.
//!
//! Each takes one sample a second. node_exporter is scraped as Prometheus 2.42 does it (a connection kept
//! open, OpenMetrics, gzip). collectd and sadc run at that interval, sadc with Debian's selection and into
//! a file. Strobe's agent sends to a broker of its own ([`crate::broker`]), and is then measured again,
//! alone, with its flight recorder. The floor reads the same files without parsing them ([`crate::floor`]).
//! CPU is that of the whole process, from /proc; memory is PSS at the end.

use crate::broker::BrokerProcess;
use crate::http::{HttpClient, HttpRequest};
use crate::installed::note_peer;
use crate::process::OwnedProcess;
use crate::report::{MarkdownTable, median};
use crate::suite::Measurement;
use crate::{floor, process, run};
use serde_json::json;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, io};

/// What to compare.
#[derive(Clone, Debug)]
pub struct AgentComparison {
    /// Strobe's agent, if it is there.
    pub strobe: Option<PathBuf>,
    /// More arguments for it (`--broker …`).
    pub strobe_arguments: Vec<String>,
    /// The broker it sends to; without it nothing is sent.
    pub broker: Option<PathBuf>,
    /// node_exporter, if it is there.
    pub node_exporter: Option<PathBuf>,
    /// collectd, if it is there.
    pub collectd: Option<PathBuf>,
    /// sysstat's collector, if it is there.
    pub sadc: Option<PathBuf>,
    /// Samples in each run.
    pub ticks: u32,
    /// Runs; medians are over these.
    pub runs: u32,
    /// Where state and configuration files may go; removed by the caller.
    pub dir: PathBuf,
}

/// What one agent cost in one run.
#[derive(Clone, Copy, Debug)]
struct AgentCost {
    name: &'static str,
    cpu_us_per_tick: f64,
    pss_kib: u64,
    threads: u64,
    /// The flight recorder's samples per second, counted as its thread's voluntary context switches.
    samples_per_s: Option<f64>,
}

/// A started agent, which is killed when this is dropped.
struct RunningAgent {
    name: &'static str,
    child: OwnedProcess,
    /// The port to scrape once a second, if it has to be scraped.
    scrape_port: Option<u16>,
    /// The connection that is kept open for that.
    scraper: Option<HttpClient>,
}

/// Runs the comparison.
///
/// # Errors
/// An agent cannot be started, or it ended while it was measured.
pub fn measure(comparison: &AgentComparison) -> io::Result<Measurement> {
    let broker = match &comparison.broker {
        Some(program) => {
            Some(BrokerProcess::start(program, &comparison.dir).map_err(io::Error::other)?)
        }
        None => None,
    };

    let mut costs = Vec::new();
    for turn in 0..comparison.runs {
        costs.extend(measure_side_by_side(comparison, broker.as_ref(), turn)?);
        costs.extend(measure_flight_recorder(comparison, broker.as_ref(), turn)?);
        costs.extend(measure_recorder_floors(comparison)?);
    }
    Ok(summary(&costs, comparison))
}

fn measure_side_by_side(
    comparison: &AgentComparison,
    broker: Option<&BrokerProcess>,
    turn: u32,
) -> io::Result<Vec<AgentCost>> {
    let dir = comparison.dir.join(format!("run-{turn}"));
    fs::create_dir_all(&dir)?;

    let mut running = Vec::new();
    if let Some(path) = &comparison.strobe {
        let agent = start_strobe(comparison, path, broker, &dir.join("agent"), false)?;
        // The floor reads the files that the agent keeps open, and those are open only after its first
        // tick.
        run::sleep_until(run::now() + WARM_UP);
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("floor").args(floor::files_of(agent.child.id())?);
        running.extend([agent, spawn("pread floor", command, None)?]);
    }

    if let Some(path) = &comparison.node_exporter {
        note_peer("prometheus-node-exporter", path);
        let port = free_port()?;
        let mut command = Command::new(path);
        command.arg(format!("--web.listen-address=127.0.0.1:{port}"));
        running.push(spawn("node_exporter", command, Some(port))?);
    }
    if let Some(path) = &comparison.collectd {
        let file = collectd_file(&dir)?;
        let mut command = Command::new(path);
        command.arg("-f").arg("-C").arg(file);
        running.push(spawn("collectd", command, None)?);
    }
    if let Some(path) = &comparison.sadc {
        let mut command = Command::new(path);
        command.args(["-F", "-S", "DISK", "1"]).arg(dir.join("sadc"));
        running.push(spawn("sadc", command, None)?);
    }

    measure_running(&mut running, comparison.ticks)
}

/// Measures the flight recorder, once on a quiet host and once on one that is never quiet. It runs apart
/// from the others, because its hundred wake-ups a second would keep the caches warm for them.
fn measure_flight_recorder(
    comparison: &AgentComparison,
    broker: Option<&BrokerProcess>,
    turn: u32,
) -> io::Result<Vec<AgentCost>> {
    let Some(path) = &comparison.strobe else { return Ok(Vec::new()) };

    let mut costs = Vec::new();
    for (name, busy) in [("strobe-agent, flight recorder", None), (BUSY_NAME, Some(BUSY_SCRIPT))] {
        let dir = comparison.dir.join(format!("recording-{turn}-{}", costs.len()));
        let shell = |text: &str| {
            let mut shell = Command::new("sh");
            shell.args(["-c", text]);
            spawn("sh", shell, None)
        };
        let _busy = busy.map(shell).transpose()?;

        let agent = start_strobe(comparison, path, broker, &dir, true)?;
        let measured = measure_running(&mut [agent], comparison.ticks)?;
        costs.extend(measured.into_iter().map(|cost| AgentCost { name, ..cost }));
    }
    Ok(costs)
}

/// Measures what any recorder costs at 100 Hz on this machine. Each runs alone, as the recorder does.
fn measure_recorder_floors(comparison: &AgentComparison) -> io::Result<Vec<AgentCost>> {
    if comparison.strobe.is_none() {
        return Ok(Vec::new());
    }

    let mut costs = Vec::new();
    for (name, file) in
        [("waking at 100 Hz", None), ("reading /proc/stat at 100 Hz", Some("/proc/stat"))]
    {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("recorder-floor").args(file);
        costs.extend(measure_running(&mut [spawn(name, command, None)?], comparison.ticks)?);
    }
    Ok(costs)
}

/// Starts Strobe's agent, with or without the flight recorder.
fn start_strobe(
    comparison: &AgentComparison,
    path: &Path,
    broker: Option<&BrokerProcess>,
    dir: &Path,
    records: bool,
) -> io::Result<RunningAgent> {
    let mut command = Command::new(path);
    command.arg("--dir").arg(dir).args(records.then_some("--recorder"));
    command.args(&comparison.strobe_arguments);

    match broker {
        // A token is good for one enrolment, and each run is a fresh agent.
        Some(broker) => {
            let token = broker.token().map_err(io::Error::other)?;
            command.args(["--broker", &broker.address.to_string(), "--token", &token]);
        }
        None => {
            command.args(["--listen", &format!("127.0.0.1:{}", free_port()?)]);
        }
    }
    spawn("strobe-agent", command, None)
}

fn measure_running(running: &mut [RunningAgent], ticks: u32) -> io::Result<Vec<AgentCost>> {
    let warm_at = run::now() + WARM_UP;
    for second in 1..=WARM_UP.as_secs() {
        run::sleep_until(warm_at - WARM_UP + Duration::from_secs(second));
        scrape_all(running)?;
    }

    let before = cpu_of(running)?;
    let samples = |running: &[RunningAgent]| -> Vec<_> {
        running.iter().map(|agent| process::switches(agent.child.id(), RECORDER_THREAD)).collect()
    };
    let switches = samples(running);
    for tick in 1..=ticks {
        // Scrapes are half a second off the two readings of CPU time, so that no reading falls into one.
        run::sleep_until(
            warm_at + Duration::from_millis(500) + Duration::from_secs(1) * (tick - 1),
        );
        scrape_all(running)?;
    }
    run::sleep_until(warm_at + Duration::from_secs(1) * ticks);

    let after = cpu_of(running)?;
    let switches = samples(running).into_iter().zip(switches);
    let costs = running.iter().zip(before.iter().zip(&after)).zip(switches);
    costs
        .map(|((agent, (before, after)), (switches, switches_before))| {
            let pid = agent.child.id();
            let us = Duration::from_nanos(after.saturating_sub(*before)).as_secs_f64() * 1e6;
            let gone = || io::Error::other(format!("{} has ended", agent.name));
            Ok(AgentCost {
                name: agent.name,
                cpu_us_per_tick: us / f64::from(ticks),
                pss_kib: process::pss_kib(pid).ok_or_else(gone)?,
                threads: process::threads(pid).ok_or_else(gone)?,
                samples_per_s: switches
                    .zip(switches_before)
                    .map(|(now, then)| now.saturating_sub(then) as f64 / f64::from(ticks)),
            })
        })
        .collect()
}

fn cpu_of(running: &mut [RunningAgent]) -> io::Result<Vec<u64>> {
    let ended = |agent: &RunningAgent| io::Error::other(format!("{} ended by itself", agent.name));
    running
        .iter_mut()
        .map(|agent| match agent.child.try_wait()? {
            Some(_) => Err(ended(agent)),
            None => process::cpu_ns(agent.child.id()).ok_or_else(|| ended(agent)),
        })
        .collect()
}

fn scrape_all(running: &mut [RunningAgent]) -> io::Result<()> {
    for agent in running {
        let Some(port) = agent.scrape_port else { continue };
        let mut scraper = match agent.scraper.take() {
            Some(scraper) => scraper,
            None => HttpClient::connect(port)?,
        };
        scraper.must(&SCRAPE)?;
        agent.scraper = Some(scraper);
    }
    Ok(())
}

/// Summarises the costs of all runs, with one row for each agent.
fn summary(all: &[AgentCost], comparison: &AgentComparison) -> Measurement {
    let mut costs: Vec<(&'static str, Vec<AgentCost>)> = Vec::new();
    for &cost in all {
        match costs.iter_mut().find(|(name, _)| *name == cost.name) {
            Some((_, runs)) => runs.push(cost),
            None => costs.push((cost.name, vec![cost])),
        }
    }

    let median_of = |costs: &[AgentCost], of: &dyn Fn(&AgentCost) -> f64| {
        median(&costs.iter().map(of).collect::<Vec<_>>()).unwrap_or(f64::NAN)
    };
    let runs_of = |agent: &str| {
        costs.iter().find(|(name, _)| *name == agent).map(|(_, costs)| costs.as_slice())
    };
    let (strobe, floor) = (runs_of("strobe-agent"), runs_of("pread floor"));

    let mut rows = Vec::new();
    let mut agents = Vec::new();
    for (name, costs) in &costs {
        let cpu = median_of(costs, &|cost| cost.cpu_us_per_tick);
        let pss = median_of(costs, &|cost| cost.pss_kib as f64);
        let threads = median_of(costs, &|cost| cost.threads as f64);
        let samples: Vec<f64> = costs.iter().filter_map(|cost| cost.samples_per_s).collect();
        let samples = median(&samples);

        // Each ratio is within one run, where both had the same seconds.
        let cpu_ratio_to = |other: Option<&[AgentCost]>| {
            let pairs = costs.iter().zip(other?);
            median(&pairs.map(|(a, b)| a.cpu_us_per_tick / b.cpu_us_per_tick).collect::<Vec<_>>())
        };
        let shown =
            |ratio: Option<f64>| ratio.map_or_else(|| "–".into(), |ratio| format!("{ratio:.2}"));
        let (ratio, over_floor) = (cpu_ratio_to(strobe), cpu_ratio_to(floor));

        rows.push(vec![
            (*name).into(),
            format!("{cpu:.0}"),
            shown(ratio),
            shown(over_floor),
            format!("{:.1}", pss / 1024.0),
            format!("{threads:.0}"),
            samples.map_or_else(|| "–".into(), |samples| format!("{samples:.0}")),
        ]);
        agents.push(json!({
            "name": name, "cpu_us_per_tick": cpu, "cpu_over_strobe": ratio,
            "cpu_over_floor": over_floor,
            "pss_kib": pss, "threads": threads, "samples_per_s": samples,
            "runs": costs.iter().map(|cost| cost.cpu_us_per_tick).collect::<Vec<_>>(),
        }));
    }

    let head = ["agent", "CPU µs a tick", "× strobe-agent", "× floor", "PSS MiB", "threads", "Hz"];
    let table = MarkdownTable { head: head.map(String::from).to_vec(), rows };
    let value = json!({ "what": "agents", "ticks": comparison.ticks, "runs": comparison.runs, "agents": agents });
    Measurement { name: "agents".into(), value, table, failed: None }
}

/// Writes a configuration with the plugins closest to what the others read, and no output.
fn collectd_file(dir: &Path) -> io::Result<PathBuf> {
    let mut text = format!(
        "Interval 1\nBaseDir \"{0}\"\nPIDFile \"{0}/collectd.pid\"\nFQDNLookup false\n",
        dir.display()
    );
    for plugin in ["cpu", "load", "memory", "swap", "vmem", "disk", "df", "interface"] {
        text += &format!("LoadPlugin {plugin}\n");
    }
    let file = dir.join("collectd.conf");
    fs::write(&file, text)?;
    Ok(file)
}

fn spawn(
    name: &'static str,
    mut command: Command,
    scrape: Option<u16>,
) -> io::Result<RunningAgent> {
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(|why| io::Error::new(why.kind(), format!("starting {name}: {why}")))?;
    Ok(RunningAgent { name, child: OwnedProcess(child), scrape_port: scrape, scraper: None })
}

/// A port that was free a moment ago.
fn free_port() -> io::Result<u16> {
    Ok(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port())
}

const WARM_UP: Duration = Duration::from_secs(3);
const RECORDER_THREAD: &str = "strobe-record";
const BUSY_NAME: &str = "strobe-agent, flight recorder, host never quiet";
/// A shell loop that uses about a tenth of a core, in bursts.
const BUSY_SCRIPT: &str =
    "while :; do i=0; while [ $i -lt 3000 ]; do i=$((i+1)); done; sleep 0.02; done";

/// What Prometheus 2.42 sends.
const SCRAPE: HttpRequest<'_> = HttpRequest {
    method: "GET",
    path: "/metrics",
    head: "User-Agent: Prometheus/2.42.0+ds\r\n\
        Accept: application/openmetrics-text;version=1.0.0,\
        application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1\r\n\
        Accept-Encoding: gzip\r\nX-Prometheus-Scrape-Timeout-Seconds: 1\r\n",
    body: &[],
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_are_within_a_run_and_medians_over_runs() {
        let runs = |name, cpu_us: [f64; 3]| {
            cpu_us.map(|cpu_us_per_tick| AgentCost {
                name,
                cpu_us_per_tick,
                pss_kib: 2048,
                threads: 2,
                samples_per_s: None,
            })
        };
        let comparison = AgentComparison {
            strobe: None,
            strobe_arguments: Vec::new(),
            broker: None,
            node_exporter: None,
            collectd: None,
            sadc: None,
            ticks: 1,
            runs: 3,
            dir: PathBuf::new(),
        };
        let costs = [
            runs("strobe-agent", [100.0, 200.0, 100.0]),
            runs("node_exporter", [1000.0, 4000.0, 3000.0]),
            runs("pread floor", [50.0, 100.0, 200.0]),
        ];
        let Measurement { value, table, .. } = summary(costs.as_flattened(), &comparison);
        assert_eq!(value["agents"][1]["cpu_us_per_tick"], 3000.0);
        assert_eq!(value["agents"][1]["cpu_over_strobe"], 20.0);
        assert_eq!(table.rows[0], ["strobe-agent", "100", "1.00", "2.00", "2.0", "2", "–"]);
        assert_eq!(value["agents"][2]["cpu_over_strobe"], 0.5);
    }
}
