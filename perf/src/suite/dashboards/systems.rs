//! The three systems that answer the dashboard.

use crate::http::{HttpClient, HttpRequest};
use crate::peers::{PeerProcess, free_port};
use crate::run;
use crate::suite::BenchPaths;
use crate::suite::access::server::MeasuredServer;
use crate::suite::alerts::programs::{ChildProgram, get};
use crate::suite::cluster::site::is_balanced;
use crate::suite::logs::meters::{cpu_ms, memory_mb, pause, require_program, version_of};
use crate::suite::remote_write::receiver::{VICTORIA, WriteReceiver};
use crate::suite::remote_write::{await_seal, pause_until_seal};
use crate::wait::wait_until;
use std::io::{self, Error};
use std::time::Duration;

/// The processes of one system. The first one is asked. They are killed when this is dropped.
pub(in crate::suite) struct QueriedSystem(Vec<ChildProgram>);

/// What one request took.
#[derive(Clone, Copy, Default)]
pub(in crate::suite) struct QueryCost {
    /// The CPU time of all processes.
    pub(in crate::suite) cpu_ms: f64,
    /// The CPU time of the one that was asked.
    pub(in crate::suite) asked_cpu_ms: f64,
    pub(in crate::suite) latency_ms: f64,
}

impl QueriedSystem {
    /// Starts so many brokers. More than one form a cluster.
    pub(in crate::suite) fn strobe(bench: &BenchPaths, brokers: usize) -> io::Result<Self> {
        let config = "[broker]\npromql = 3\n";
        let servers = (0..brokers).map(|_| MeasuredServer::start(bench, config));
        Self::of_brokers(servers.collect::<io::Result<_>>()?)
    }

    /// Takes over running brokers. More than one form a cluster.
    pub(in crate::suite) fn of_brokers(servers: Vec<MeasuredServer>) -> io::Result<Self> {
        if let [founder, others @ ..] = &servers[..]
            && !others.is_empty()
        {
            founder.post("cluster/init", String::new())?;
            for server in others {
                let token = founder.post("cluster/token", "lifetime_ms=600000".to_owned())?;
                let token = String::from_utf8_lossy(token.trim_ascii());
                server.post("cluster/join", format!("seed={}&token={token}", founder.quic))?;
            }
            wait_until("the brokers are a cluster", || is_balanced(&founder.dir, servers.len()))?;
        }
        Ok(Self(servers.into_iter().map(|server| server.program).collect()))
    }

    pub(in crate::suite) fn victoria(bench: &BenchPaths) -> io::Result<Self> {
        Ok(Self(vec![WriteReceiver::victoria(bench)?.program]))
    }

    pub(in crate::suite) fn prometheus(bench: &BenchPaths, flags: &[&str]) -> io::Result<Self> {
        let dir = bench.scratch("prometheus").map_err(Error::other)?;
        std::fs::write(dir.join("prometheus.yml"), "global: {}\n")?;

        let mut command = require_program(PROMETHEUS)?;
        command.args(["--web.enable-remote-write-receiver", "--query.max-samples=500000000"]);
        command
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"])
            .args(flags)
            .current_dir(&dir);
        Ok(Self(vec![ChildProgram::serve(command, free_port()?, &dir)?]))
    }

    /// Sends a remote-write body. Like any sender, it retries while the system is busy.
    pub(in crate::suite) fn write(&self, body: &[u8]) -> io::Result<()> {
        let mut http = HttpClient::connect(self.port())?;
        let request = PeerProcess::write(body);
        for _ in 0..WRITE_ATTEMPTS_MAX {
            if http.ask(&request)?.status == 204 {
                return Ok(());
            }
            pause(Duration::from_millis(200));
        }
        http.must(&request).map(drop)
    }

    /// Waits until its brokers have moved their samples to segments, where a dashboard finds nearly all of its own.
    pub(in crate::suite) fn await_seal(&self) -> io::Result<()> {
        pause_until_seal();
        self.0.iter().try_for_each(|broker| await_seal(broker.port))
    }

    /// Waits until it has stopped compacting what it was sent.
    pub(in crate::suite) fn await_rest(&self) -> io::Result<()> {
        let pids = self.pids();
        let is_at_rest = (0..REST_LOOKS_MAX).any(|_| {
            let before_ms = cpu_ms(&pids).unwrap_or(0.0);
            pause(REST_SPAN);
            cpu_ms(&pids).unwrap_or(0.0) - before_ms < REST_CPU_MS_MAX * pids.len() as f64
        });
        is_at_rest.then_some(()).ok_or_else(|| Error::other("a system does not stop compacting"))
    }

    pub(in crate::suite) fn get(&self, path: &str) -> io::Result<Vec<u8>> {
        get(self.port(), path)
    }

    /// Sends a request over a connection that is open already, as a dashboard's is.
    pub(in crate::suite) fn time(&self, path: &str) -> io::Result<QueryCost> {
        let request = |path| HttpRequest { method: "GET", path, head: "", body: &[] };
        let mut http = HttpClient::connect(self.port())?;
        http.must(&request("/-/healthy"))?;

        let pids = self.pids();
        let [all_before_ms, asked_before_ms] = [cpu_ms(&pids)?, cpu_ms(&pids[..1])?];
        let started_at = run::now();
        http.must(&request(path))?;
        let latency_ms = (run::now() - started_at).as_secs_f64() * 1e3;

        // Memory is freed or collected after the answer has gone, and that is the query's work too.
        pause(AFTERMATH);
        let asked_cpu_ms = cpu_ms(&pids[..1])? - asked_before_ms;
        Ok(QueryCost { cpu_ms: cpu_ms(&pids)? - all_before_ms, asked_cpu_ms, latency_ms })
    }

    /// Returns the sum of its processes' largest resident sizes.
    pub(in crate::suite) fn peak_memory_mb(&self) -> io::Result<f64> {
        self.0.iter().map(|program| memory_mb(program.pid(), "VmHWM:")).sum()
    }

    fn port(&self) -> u16 {
        self.0[0].port
    }

    fn pids(&self) -> Vec<u32> {
        self.0.iter().map(ChildProgram::pid).collect()
    }
}

/// Returns the versions of VictoriaMetrics and Prometheus.
pub(in crate::suite) fn peer_versions() -> io::Result<[String; 2]> {
    let versions =
        [VICTORIA, PROMETHEUS].map(|name| version_of(name, "--version").unwrap_or_default());
    if !versions[1].contains("version 3.") {
        return Err(Error::other("the prometheus on PATH must be of version 3"));
    }
    Ok(versions)
}

const PROMETHEUS: &str = "prometheus";
const WRITE_ATTEMPTS_MAX: usize = 100;
const REST_SPAN: Duration = Duration::from_secs(3);
/// 15 minutes. Prometheus takes several to compact months of samples.
const REST_LOOKS_MAX: usize = 300;
/// For each process.
const REST_CPU_MS_MAX: f64 = 150.0;
const AFTERMATH: Duration = Duration::from_millis(10);
