//! Runs the systems that Strobe is compared with, victoria-metrics and prometheus, on loopback.

use crate::broker::bytes_of;
use crate::http::{HttpClient, HttpRequest};
use crate::installed::find_program;
use crate::process::OwnedProcess;
use crate::run;
use nix::sys::signal::Signal;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, io};

/// A program that Strobe is measured beside.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PeerKind {
    /// victoria-metrics, single node.
    VictoriaMetrics,
    /// prometheus with its remote-write receiver.
    Prometheus,
}

/// A running peer. Dropping it stops the process and removes its directory.
#[derive(Debug)]
pub(crate) struct PeerProcess {
    kind: PeerKind,
    child: OwnedProcess,
    /// The directory of its data and its log.
    pub dir: PathBuf,
    /// Where it listens.
    pub port: u16,
}

impl PeerKind {
    /// Both of them, in the order in which they run.
    pub const ALL: [Self; 2] = [Self::VictoriaMetrics, Self::Prometheus];

    /// The name of its program.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::VictoriaMetrics => "victoria-metrics",
            Self::Prometheus => "prometheus",
        }
    }

    /// Returns the path of its program, if that is on PATH.
    pub(crate) fn program(self) -> Option<PathBuf> {
        find_program(self.name())
    }

    fn command(self, dir: &Path, port: u16) -> io::Result<Command> {
        let mut command = Command::new(self.program().ok_or(io::ErrorKind::NotFound)?);
        match self {
            Self::VictoriaMetrics => {
                command
                    .arg(format!("-storageDataPath={}", dir.join("data").display()))
                    .arg(format!("-httpListenAddr=127.0.0.1:{port}"))
                    .args(["-retentionPeriod=100y", "-loggerLevel=ERROR"]);
            }
            Self::Prometheus => {
                let config = dir.join("prometheus.yml");
                fs::write(&config, "global:\n  scrape_interval: 1h\n")?;
                command
                    .arg(format!("--config.file={}", config.display()))
                    .arg(format!("--storage.tsdb.path={}", dir.join("data").display()))
                    .arg(format!("--web.listen-address=127.0.0.1:{port}"))
                    .args(["--web.enable-remote-write-receiver", "--web.enable-admin-api"])
                    .args(["--log.level=error"]);
            }
        }
        Ok(command)
    }
}

impl PeerProcess {
    /// Starts a peer with its data below `scratch`.
    ///
    /// # Errors
    /// It does not listen within 20 s.
    pub(crate) fn start(kind: PeerKind, scratch: &Path) -> io::Result<Self> {
        let dir = scratch.join(kind.name());
        fs::create_dir_all(dir.join("data"))?;
        let port = free_port()?;
        let log = fs::File::create(dir.join("log"))?;
        let child = kind
            .command(&dir, port)?
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;

        let mut peer = Self { kind, child: OwnedProcess(child), dir, port };
        let deadline = run::now() + START_TIMEOUT;
        while !peer.is_ready() {
            if deadline < run::now() || peer.child.try_wait()?.is_some() {
                let output = fs::read_to_string(peer.dir.join("log")).unwrap_or_default();
                return Err(io::Error::other(format!("{} does not start: {output}", kind.name())));
            }
            run::sleep_until(run::now() + Duration::from_millis(50));
        }
        Ok(peer)
    }

    /// The id of its process.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Builds a remote-write request with this body.
    pub(crate) fn write<'a>(body: &'a [u8]) -> HttpRequest<'a> {
        let head = "Content-Encoding: snappy\r\nContent-Type: application/x-protobuf\r\n\
                    X-Prometheus-Remote-Write-Version: 0.1.0\r\n";
        HttpRequest { method: "POST", path: "/api/v1/write", head, body }
    }

    /// Has the peer flush and merge its data, stops it, and returns its bytes on disk. The index of series
    /// is included for prometheus, where it is part of each block, but not for victoria-metrics.
    ///
    /// # Errors
    /// It refuses one of the requests.
    pub(crate) fn stored_bytes(&mut self) -> io::Result<u64> {
        let mut http = HttpClient::connect(self.port)?;
        let get = |path| HttpRequest { method: "GET", path, head: "", body: &[] };

        match self.kind {
            PeerKind::VictoriaMetrics => {
                http.must(&get("/internal/force_flush"))?;
                http.must(&get("/internal/force_merge"))?;
                // Until the merge ends, the data is on the disk twice.
                loop {
                    run::sleep_until(run::now() + MERGE_WAIT);
                    let metrics = http.must(&get("/metrics"))?;
                    if String::from_utf8_lossy(&metrics).contains("vm_active_force_merges 0") {
                        break;
                    }
                }
                self.terminate();
                let index = bytes_of(&self.dir.join(PARTITION_INDEX));
                Ok(bytes_of(&self.dir.join("data/data")) - index)
            }
            PeerKind::Prometheus => {
                http.must(&HttpRequest { method: "POST", ..get("/api/v1/admin/tsdb/snapshot") })?;
                self.terminate();
                Ok(bytes_of(&self.dir.join("data/snapshots")))
            }
        }
    }

    /// Bytes of its index of series where that is a directory of its own, after [`PeerProcess::stored_bytes`].
    pub(crate) fn index_bytes(&self) -> u64 {
        match self.kind {
            PeerKind::VictoriaMetrics => {
                bytes_of(&self.dir.join("data/indexdb")) + bytes_of(&self.dir.join(PARTITION_INDEX))
            }
            PeerKind::Prometheus => 0,
        }
    }

    fn is_ready(&self) -> bool {
        let path = match self.kind {
            PeerKind::VictoriaMetrics => "/health",
            PeerKind::Prometheus => "/-/ready",
        };
        let ask = HttpRequest { method: "GET", path, head: "", body: &[] };
        HttpClient::connect(self.port).and_then(|mut http| http.must(&ask)).is_ok()
    }

    fn terminate(&mut self) {
        self.child.end_with(Signal::SIGTERM);
    }
}

impl Drop for PeerProcess {
    fn drop(&mut self) {
        self.terminate();
        // Nothing in it is worth keeping.
        let _ = fs::remove_dir_all(&self.dir);
    }
}

/// A port that was free a moment ago.
///
/// # Errors
/// There is none.
pub(crate) fn free_port() -> io::Result<u16> {
    Ok(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port())
}

/// Where newer versions of victoria-metrics keep their index.
const PARTITION_INDEX: &str = "data/data/indexdb";
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// A forced merge goes on after its request is answered.
const MERGE_WAIT: Duration = Duration::from_secs(5);
