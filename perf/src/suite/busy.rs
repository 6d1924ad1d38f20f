//! One fleet and one broker through four phases: left alone, watched, flapping, and a restart by SIGKILL.

use super::alerts::figures::{SystemFigures, side_by_side};
use super::live::{BrowserCrowd, VizProcess};
use super::{BenchPaths, Measurement, format_number, row};
use crate::broker::{BrokerProcess, bytes_of};
use crate::http::{HttpClient, HttpRequest, url_encode};
use crate::load::LoadPlan;
use crate::process::ProcessMeter;
use crate::rows::{HostModel, SectionLayout};
use crate::run::{self, FleetDriver};
use serde_json::json;
use std::io::{self, Error};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use strobe_wire::ids::HostId;

/// The size of the fleet, and of what disturbs it.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct BusyOptions {
    /// Simulated hosts, of one row of 112 series a second.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u16).range(1..))]
    agents: u16,
    /// The length of each phase.
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u16).range(1..))]
    seconds: u16,
    /// Browsers in the watched phase: half look at the fleet, half at a host.
    #[arg(long, default_value_t = 10)]
    dashboards: u16,
}

struct BusyRun {
    options: BusyOptions,
    broker: BrokerProcess,
    fleet: FleetDriver,
}

/// The parts of a restart. The last two count from when the broker is ready.
struct RestartTimes {
    wal_bytes: u64,
    until_ready: Duration,
    until_all_connected: Duration,
    until_all_acknowledged: Duration,
}

/// Runs the phases, and counts the stored rows at the end.
///
/// # Errors
/// Something cannot be started, or the fleet does not come back. A loss is reported in [`Measurement::failed`].
pub fn measure(bench: &BenchPaths, options: BusyOptions) -> io::Result<Measurement> {
    let scratch = bench.scratch("busy").map_err(Error::other)?;
    let program = |name| bench.program(name).map_err(Error::other);
    let broker =
        BrokerProcess::start(&program("strobe-broker")?, &scratch).map_err(Error::other)?;

    let authority = broker.authority().map_err(Error::other)?;
    let hosts = run::hosts(&authority, options.agents.into()).map_err(Error::other)?;
    let ids: Vec<HostId> = hosts.iter().map(|host| host.host).collect();
    let plan = LoadPlan::new(vec![broker.address], HostModel::new(SectionLayout::Row, 112), TICK);
    let mut fleet = FleetDriver::new(plan, hosts).map_err(Error::other)?;
    fleet.connect().map_err(Error::other)?;
    fleet.start(run::now(), TICK);
    let mut busy = BusyRun { options, broker, fleet };

    let alone = busy.phase("alone", 0)?;
    let viz =
        VizProcess::start(&program("strobe-viz")?, &busy.broker, &scratch).map_err(Error::other)?;
    let watched = busy.watched_phase(&viz, &ids)?;
    drop(viz);
    let flapping = busy.phase("flapping", usize::from(options.agents).div_ceil(FLAPPING_ONE_IN))?;
    let restart = busy.restart()?;

    let name = format!("busy-{}", options.agents);
    let mut measurement = side_by_side(&name, &[watched, alone, flapping], &[]);
    restart.add_to(&mut measurement);
    measurement.failed = busy.count_stored()?;
    Ok(measurement)
}

impl BusyRun {
    /// Runs the fleet for one phase, in each second of which `flaps` hosts lose their connection.
    fn phase(&mut self, name: &'static str, flaps: usize) -> io::Result<SystemFigures> {
        let mut meter = ProcessMeter::begin(self.broker.pid()).ok_or(io::ErrorKind::NotFound)?;
        self.fleet.stats().ack_us.reset();
        let began = run::now();

        let agents = usize::from(self.options.agents);
        for second in 0..self.options.seconds {
            let second_at = began + TICK * second.into();
            for flap in 0..flaps {
                let at = second_at + TICK.mul_f64(flap as f64 / flaps as f64);
                self.fleet.turn_until(at).map_err(Error::other)?;
                self.fleet.hang_up((usize::from(second) * flaps + flap) % agents, at + AWAY);
            }
            self.fleet.turn_until(second_at + TICK).map_err(Error::other)?;
            if second % 5 == 4 {
                meter.look();
            }
        }
        meter.look();

        // A twentieth of the rows waits for its host while hosts flap, so only p90 shows the others then.
        let ack_us = &self.fleet.stats().ack_us;
        let ack_ms = |share: f64| ack_us.value_at_quantile(share) as f64 / 1000.0;
        let mut figures = SystemFigures::new(name);
        figures.add("ack_ms_p50", "sent → acknowledged p50, ms", ack_ms(0.5));
        figures.add("ack_ms_p90", "p90", ack_ms(0.9));
        figures.add("ack_ms_p99", "p99", ack_ms(0.99));
        let percent = meter.cpu_ns as f64 / 1e7 / (run::now() - began).as_secs_f64();
        figures.add("cpu_percent", "broker CPU, % of one core", percent);
        figures.add("pss_mib", "broker PSS peak, MiB", meter.pss_kib_peak as f64 / 1024.0);
        Ok(figures)
    }

    fn watched_phase(&mut self, viz: &VizProcess, hosts: &[HostId]) -> io::Result<SystemFigures> {
        self.fleet.turn_until(run::now() + SETTLE).map_err(Error::other)?;
        let browsers = BrowserCrowd::open(viz.address, self.options.dashboards.into(), hosts);
        self.fleet.turn_until(run::now() + SETTLE).map_err(Error::other)?;
        browsers.begin_timing();

        // Relaxed: the flag carries nothing but itself.
        let is_over = AtomicBool::new(false);
        let (figures, query_ms) = std::thread::scope(|scope| {
            let asker = scope.spawn(|| ask_until(viz.address.port(), hosts[0], &is_over));
            let figures = self.phase("watched", 0);
            is_over.store(true, Ordering::Relaxed);
            (figures, asker.join().expect("it does not panic"))
        });

        let (mut figures, [of_host, of_fleet]) = (figures?, query_ms?);
        figures.spread("host_query_ms", "query of one host, ms", of_host);
        figures.spread("fleet_query_ms", "query over all hosts, ms", of_fleet);
        let latencies = browsers.close();
        figures.add("row_ms_p99", "row sent → browser p99, ms", latencies.row_ms(0.99));
        match latencies.broken.first() {
            Some(why) => Err(Error::other(format!("a browser was cut off: {why}"))),
            None => Ok(figures),
        }
    }

    fn restart(&mut self) -> io::Result<RestartTimes> {
        self.fleet.turn_until(run::now() + AWAY + TICK).map_err(Error::other)?;
        self.broker.kill();
        let wal_bytes = bytes_of(&self.broker.dir.join("store/wal"));
        let killed_at = run::now();
        self.broker.begin_again().map_err(Error::other)?;

        self.run_until("the broker is ready", |busy| busy.broker.starts() == 2)?;
        let ready_at = run::now();
        let is_back = |at: Option<Instant>| at.is_some_and(|at| killed_at + TICK / 10 < at);
        self.run_until("all hosts are connected", |busy| {
            busy.fleet.agents().all(|agent| is_back(agent.welcomed_at()))
        })?;
        let until_all_connected = run::now() - ready_at;
        self.run_until("all hosts are back", |busy| {
            busy.fleet.agents().all(|agent| is_back(agent.acknowledged_at()))
        })?;

        let (until_ready, until_all_acknowledged) = (ready_at - killed_at, run::now() - ready_at);
        Ok(RestartTimes { wal_bytes, until_ready, until_all_connected, until_all_acknowledged })
    }

    /// Ends the run. Returns what is wrong if the broker counts other rows than were sent.
    fn count_stored(mut self) -> io::Result<Option<String>> {
        self.fleet.stop();
        self.run_until("all rows are acknowledged", |busy| busy.fleet.unacked() == 0)?;
        self.fleet.close();

        let sent = self.fleet.stats().made;
        let query = "sum(count_over_time(node_cpu_seconds_total{cpu='0',mode='user'}[1d]))";
        let counted =
            self.broker.query_number(query, run::wall_ms() / 1000 + 1).map_err(Error::other)?;
        Ok((counted != Some(sent))
            .then(|| format!("{sent} rows were sent, and {counted:?} are counted")))
    }

    fn run_until(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) -> io::Result<()> {
        let deadline = run::now() + WAIT_TIMEOUT;
        while !is_done(self) {
            if deadline < run::now() {
                return Err(Error::other(format!("not within {WAIT_TIMEOUT:?}: {what}")));
            }
            self.fleet.turn_until(run::now() + Duration::from_millis(50)).map_err(Error::other)?;
        }
        Ok(())
    }
}

impl RestartTimes {
    fn add_to(&self, measurement: &mut Measurement) {
        let wal_mib = (self.wal_bytes >> 20) as f64;
        let (ready_s, back_s) =
            (self.until_ready.as_secs_f64(), self.until_all_acknowledged.as_secs_f64());
        let connected_s = self.until_all_connected.as_secs_f64();
        measurement.value["restart"] = json!({
            "wal_mib": wal_mib, "ready_s": ready_s, "connected_s": connected_s, "back_s": back_s
        });

        for (what, value) in [
            ("restart: log to replay, MiB", wal_mib),
            ("killed → ready, s", ready_s),
            ("ready → every host connected again, s", connected_s),
            ("ready → every host acknowledged again, s", back_s),
        ] {
            let mut cells = row(what, "–");
            cells.extend([format_number(Some(value), 1), "–".to_owned()]);
            measurement.table.rows.push(cells);
        }
    }
}

/// Asks for a host's chart five times a second, and for the whole fleet every fifth second. Returns the times
/// of both, in ms.
fn ask_until(port: u16, host: HostId, is_over: &AtomicBool) -> io::Result<[Vec<f64>; 2]> {
    let instance = format!("load-{:08x}", host.0 >> 96);
    let of_host =
        format!("sum by (mode) (rate(node_cpu_seconds_total{{instance='{instance}'}}[10s]))");
    let of_fleet = "topk(10, rate(node_cpu_seconds_total{cpu='0',mode='user'}[30s]))";

    let mut client = HttpClient::connect(port)?;
    let mut times_ms = [Vec::new(), Vec::new()];
    for turn in (0_u32..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
        let (began, now_s) = (run::now(), run::wall_ms() / 1000);
        let is_fleet_turn = turn.is_multiple_of(25);
        let path = if is_fleet_turn {
            format!("/api/v1/query?query={}", url_encode(of_fleet))
        } else {
            let (query, start_s) = (url_encode(&of_host), now_s - 300);
            format!("/api/v1/query_range?query={query}&start={start_s}&end={now_s}&step=2")
        };

        client.must(&HttpRequest { method: "GET", path: &path, head: "", body: &[] })?;
        times_ms[usize::from(is_fleet_turn)].push((run::now() - began).as_secs_f64() * 1000.0);
        run::sleep_until(began + TICK / 5);
    }
    Ok(times_ms)
}

const TICK: Duration = Duration::from_secs(1);
/// One host in this many loses its connection each second, for long enough to be reported as down.
const FLAPPING_ONE_IN: usize = 100;
const AWAY: Duration = Duration::from_secs(5);
/// Time for viz and the browsers to connect, and for their first messages, which are large.
const SETTLE: Duration = Duration::from_secs(2);
const WAIT_TIMEOUT: Duration = Duration::from_secs(180);
