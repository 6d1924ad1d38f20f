//! A program that receives remote-write, and what it has used.

use super::workload::SHARDS;
use crate::http::HttpClient;
use crate::peers::{PeerProcess, free_port};
use crate::suite::BenchPaths;
use crate::suite::access::server::MeasuredServer;
use crate::suite::alerts::programs::{ChildProgram, get};
use crate::suite::logs::meters::{cpu_ms, require_program};
use crate::wait::wait_until;
use serde_json::Value;
use std::io::{self, Error};

/// Strobe or VictoriaMetrics, on loopback. It is killed when this is dropped.
pub(in crate::suite) struct WriteReceiver {
    pub(in crate::suite) program: ChildProgram,
}

/// Totals since a program's start.
#[derive(Clone, Copy)]
pub(super) struct ResourceUse {
    pub(super) cpu_us: f64,
    pub(super) written_bytes: f64,
}

impl WriteReceiver {
    pub(super) fn strobe(bench: &BenchPaths) -> io::Result<Self> {
        // The default limit follows the machine's memory.
        Ok(Self {
            program: MeasuredServer::start(bench, "[broker]\nseries_max = 100000000\n")?.program,
        })
    }

    pub(in crate::suite) fn victoria(bench: &BenchPaths) -> io::Result<Self> {
        let port = free_port()?;
        let dir = bench.scratch(&format!("victoria-{port}")).map_err(Error::other)?;
        let mut command = require_program(VICTORIA)?;
        command.arg(format!("-storageDataPath={}/data", dir.display()));
        command.arg("-retentionPeriod=1y");
        command.arg(format!("-httpListenAddr=127.0.0.1:{port}"));
        let mut program = ChildProgram::start(command, &dir.join("log"))?;
        program.port = port;
        wait_until("victoria-metrics is ready", || get(port, "/health").is_ok())?;
        Ok(Self { program })
    }

    /// Sends each shard's bodies in order, and the shards at once.
    pub(super) fn send(&self, shards: &[Vec<Vec<u8>>; SHARDS]) -> io::Result<()> {
        let port = self.program.port;
        let send = |bodies: &[Vec<u8>]| {
            let mut http = HttpClient::connect(port)?;
            bodies.iter().try_for_each(|body| http.must(&PeerProcess::write(body)).map(drop))
        };
        std::thread::scope(|scope| {
            let threads = shards.each_ref().map(|bodies| scope.spawn(move || send(bodies)));
            threads
                .into_iter()
                .try_for_each(|it| it.join().map_err(|_| Error::other("a sender panicked"))?)
        })
    }

    /// Returns the `data` of a route below `/api/v1/`.
    pub(super) fn ask(&self, route: &str) -> io::Result<Value> {
        let answer = get(self.program.port, &format!("/api/v1/{route}"))?;
        Ok(serde_json::from_slice::<Value>(&answer)?["data"].take())
    }

    pub(super) fn used(&self) -> io::Result<ResourceUse> {
        let pid = self.program.pid();
        let written_bytes = crate::process::written_bytes(pid).map(|bytes| bytes as f64);
        let written_bytes =
            written_bytes.ok_or_else(|| Error::other("the kernel does not count written bytes"))?;
        Ok(ResourceUse { cpu_us: cpu_ms(&[pid])? * 1e3, written_bytes })
    }
}

pub(in crate::suite) const VICTORIA: &str = "victoria-metrics";
