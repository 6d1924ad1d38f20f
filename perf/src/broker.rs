//! Runs a real `strobe-broker` on a scratch directory, and counts what it leaves on the disk.

use crate::http::url_encode;
use crate::process::OwnedProcess;
use crate::run;
use nix::sys::signal::Signal;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, io};
use strobe_broker::control;
use strobe_store::{
    LabelMatcher, MatchOp, OpenedStore, ScanBuffers, ScanLimits, SegmentReport, Store, StoreConfig,
    StoreError, TimeRange, check,
};
use strobe_wire::message::ApiRequest;
use strobe_wire::pki::CertificateAuthority;

/// A running broker. Dropping it stops the process and removes its directory.
#[derive(Debug)]
pub struct BrokerProcess {
    child: OwnedProcess,
    /// Its state directory.
    pub dir: PathBuf,
    /// Where it listens.
    pub address: SocketAddr,
    log: PathBuf,
    program: PathBuf,
    args: Vec<String>,
}

/// What is on the disk after a run, once everything is sealed.
#[derive(Clone, Debug, Default)]
pub struct DiskUsage {
    /// Bytes of the write-ahead log before sealing.
    pub wal_bytes: u64,
    /// Samples that the broker itself adds: `up` of each host, its findings, and the series of alerts.
    pub up_samples: u64,
    /// Totals of all raw segments.
    pub raw: SegmentReport,
    /// The raw segment with the longest blocks. Blocks of full windows cost the least per sample.
    pub best: SegmentReport,
    /// Totals of all rollup segments.
    pub rollups: SegmentReport,
    /// The damage that the store's check found.
    pub damage: Vec<String>,
}

/// Why a broker could not be run.
#[derive(Debug, thiserror::Error)]
pub enum BrokerError {
    /// An I/O operation failed.
    #[error("{doing} {path}: {why}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        why: io::Error,
    },
    /// It exited, or did not report its address in time.
    #[error("{path} does not start: {said}")]
    Start {
        /// The program.
        path: PathBuf,
        /// The content of its log.
        said: String,
    },
    /// Its store cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Its certificate authority cannot be loaded.
    #[error("the broker's certificates: {0}")]
    Pki(String),
}

impl BrokerProcess {
    /// Starts `program` with a fresh directory below `scratch`.
    ///
    /// # Errors
    /// It does not say where it listens within 20 s.
    pub fn start(program: &Path, scratch: &Path) -> Result<Self, BrokerError> {
        Self::start_with(program, scratch, &[])
    }

    /// Like [`Self::start`], with more command-line arguments.
    ///
    /// # Errors
    /// It does not say where it listens within 20 s.
    pub(crate) fn start_with(
        program: &Path,
        scratch: &Path,
        more: &[&str],
    ) -> Result<Self, BrokerError> {
        let dir = scratch.join("broker");
        let log = scratch.join("broker.log");
        // An earlier run that was killed may have left these behind.
        let _ = fs::remove_dir_all(&dir);
        let _ = fs::remove_file(&log);
        fs::create_dir_all(&dir).map_err(io("make", &dir))?;

        let mut args: Vec<String> = more.iter().map(|arg| (*arg).to_owned()).collect();
        args.extend(["--broker-listen".to_owned(), "127.0.0.1:0".to_owned()]);
        let mut child = spawn(program, &dir, &log, &args)?;

        let deadline = run::now() + START_TIMEOUT;
        loop {
            let output = fs::read_to_string(&log).unwrap_or_default();
            if let Some(address) = listen_address(&output) {
                // A restart has to use the same port, so the one that the system chose replaces port 0.
                args.pop();
                args.push(address.to_string());
                return Ok(Self { child, dir, address, log, program: program.to_owned(), args });
            }
            let ended = child.try_wait().is_ok_and(|ended| ended.is_some());
            if ended || deadline < run::now() {
                return Err(BrokerError::Start { path: program.to_owned(), said: output });
            }
            run::sleep_until(run::now() + Duration::from_millis(20));
        }
    }

    /// Kills it with SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.child.end_with(Signal::SIGKILL);
    }

    /// Starts it again on the same directory and port, without waiting for it to listen.
    ///
    /// # Errors
    /// It cannot be started.
    pub(crate) fn begin_again(&mut self) -> Result<(), BrokerError> {
        self.child = spawn(&self.program, &self.dir, &self.log, &self.args)?;
        Ok(())
    }

    /// Stops it with SIGTERM. Its directory stays until the result is dropped.
    pub(crate) fn end_and_keep(mut self) -> Self {
        self.terminate();
        self
    }

    /// Returns how often it has become ready, by its log.
    pub(crate) fn starts(&self) -> usize {
        fs::read_to_string(&self.log).unwrap_or_default().matches(READY_MARK).count()
    }

    /// The id of its process.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Loads its certificate authority. The simulated agents' certificates are signed directly with it,
    /// since an enrolment token is good for one agent only.
    ///
    /// # Errors
    /// It has none, or it cannot be read.
    pub(crate) fn authority(&self) -> Result<CertificateAuthority, BrokerError> {
        CertificateAuthority::load(&self.dir.join("ca"))
            .map_err(|why| BrokerError::Pki(why.to_string()))?
            .ok_or_else(|| BrokerError::Pki(format!("no authority in {}", self.dir.display())))
    }

    /// Sends a GET request to its control socket, and returns the body of the answer.
    ///
    /// # Errors
    /// It does not answer, or the status is not 200.
    pub(crate) fn ask(&self, path: &str, query: &str) -> Result<String, BrokerError> {
        self.request("GET", path, query)
    }

    /// Like [`Self::ask`], but sends a POST request.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub(crate) fn operate(&self, path: &str, form: &str) -> Result<String, BrokerError> {
        self.request("POST", path, form)
    }

    fn request(&self, method: &str, path: &str, query: &str) -> Result<String, BrokerError> {
        let request = ApiRequest {
            method: method.into(),
            path: path.into(),
            query: query.into(),
            ..ApiRequest::default()
        };

        let answer =
            control::ask(&self.dir, request, ANSWER_TIMEOUT).map_err(io("ask", &self.dir))?;
        let body = String::from_utf8_lossy(&answer.body).into_owned();
        if answer.status == 200 {
            return Ok(body);
        }
        Err(io("ask", &self.dir)(io::Error::other(body)))
    }

    /// Reads one counter from its `/metrics`.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub fn counter(&self, name: &str) -> Result<Option<u64>, BrokerError> {
        let metrics = self.ask("/metrics", "")?;
        let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
        Ok(metrics.lines().find_map(value))
    }

    /// Returns the whole number that an instant query yields, or `None` if it yields none.
    pub(crate) fn query_number(
        &self,
        query: &str,
        time_s: u128,
    ) -> Result<Option<u64>, BrokerError> {
        let answer =
            self.ask("/api/v1/query", &format!("query={}&time={time_s}", url_encode(query)))?;
        let answer: serde_json::Value = serde_json::from_str(&answer).unwrap_or_default();
        Ok(answer["data"]["result"][0]["value"][1].as_str().and_then(|number| number.parse().ok()))
    }

    /// A token with which one agent may enrol.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub(crate) fn token(&self) -> Result<String, BrokerError> {
        let body = self.ask("/api/strobe/v1/tokens", "lifetime_ms=60000")?;
        Ok(body.trim().to_owned())
    }

    /// Stops it with SIGTERM, seals what is left, and counts what is stored.
    ///
    /// # Errors
    /// Its store cannot be read.
    pub fn stored(mut self, from_ms: i64) -> Result<DiskUsage, BrokerError> {
        self.terminate();
        sealed(&self.dir.join("store"), from_ms)
    }

    /// Stops it with SIGTERM.
    pub(crate) fn terminate(&mut self) {
        self.child.end_with(Signal::SIGTERM);
    }
}

impl Drop for BrokerProcess {
    fn drop(&mut self) {
        self.terminate();
        // Nothing in it is worth keeping.
        let _ = fs::remove_dir_all(&self.dir);
    }
}

/// Seals the store of a stopped broker, and counts what is in it. Windows are sealed one by one from that
/// of `from_ms` on, as the broker would have done.
///
/// # Errors
/// The store cannot be read or written.
pub fn sealed(store: &Path, from_ms: i64) -> Result<DiskUsage, BrokerError> {
    let mut stored = DiskUsage { wal_bytes: bytes_of(&store.join("wal")), ..DiskUsage::default() };
    let config = StoreConfig {
        free_bytes_min: 0,
        head_bytes_max: usize::MAX,
        ..StoreConfig::at(store.to_owned())
    };
    let now_ms = i64::try_from(run::wall_ms()).unwrap_or(0);
    let OpenedStore { store: readable, mut writer, .. } = OpenedStore::open(config, from_ms)?;

    let mut at_ms = from_ms.div_euclid(WINDOW_MS) * WINDOW_MS;
    while at_ms < now_ms {
        at_ms += WINDOW_MS;
        writer.settle(at_ms + SEALED_AFTER_MS)?;
    }
    stored.up_samples = samples_by_broker(&readable)?;
    drop((readable, writer));

    let report = check(store)?;
    stored.damage = report.damage;
    for file in report.files {
        let sum = if file.step_ms == 0 { &mut stored.raw } else { &mut stored.rollups };
        sum.blocks += file.blocks;
        sum.samples += file.samples;
        sum.block_bytes += file.block_bytes;
        sum.bytes += file.bytes;
        let length = |file: &SegmentReport| file.samples.checked_div(file.blocks);
        if file.step_ms == 0 && length(&stored.best) < length(&file) {
            stored.best = file;
        }
    }
    Ok(stored)
}

fn samples_by_broker(store: &Store) -> Result<u64, StoreError> {
    // Made-up values set off some default rules, in those runs in which their group falls due.
    let (name, value) = ("__name__".to_owned(), "up|strobe_finding|ALERTS.*".to_owned());
    let range = TimeRange { start_ms: i64::MIN, end_ms: i64::MAX };
    let limits = ScanLimits { series_max: usize::MAX, samples_max: u64::MAX };

    let mut samples = 0;
    for part in store.select(&[LabelMatcher { name, op: MatchOp::Regex, value }], range, &limits)? {
        store.scan(&part, range, &mut ScanBuffers::new(&limits), &mut |_, times, _| {
            samples += times.len() as u64;
            Ok(())
        })?;
    }
    Ok(samples)
}

impl DiskUsage {
    /// Returns the bytes per sample of [`Self::best`], which has full windows if the run had any.
    pub(crate) fn bytes_per_sample(&self) -> Option<f64> {
        (self.best.samples != 0).then(|| self.best.bytes as f64 / self.best.samples as f64)
    }

    /// Like [`Self::bytes_per_sample`], for the blocks alone, without the file's lists of series and
    /// offsets.
    pub(crate) fn block_bytes_per_sample(&self) -> Option<f64> {
        (self.best.samples != 0).then(|| self.best.block_bytes as f64 / self.best.samples as f64)
    }
}

/// Bytes of all files below a directory.
pub(crate) fn bytes_of(dir: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(dir) else { return 0 };
    let of = |entry: fs::DirEntry| match entry.metadata() {
        Ok(meta) if meta.is_dir() => bytes_of(&entry.path()),
        Ok(meta) => meta.len(),
        Err(_) => 0,
    };
    entries.flatten().map(of).sum()
}

fn spawn(
    program: &Path,
    dir: &Path,
    log: &Path,
    args: &[String],
) -> Result<OwnedProcess, BrokerError> {
    let out = fs::OpenOptions::new().create(true).append(true).open(log);
    let out = out.map_err(io("make", log))?;
    let err = out.try_clone().map_err(io("make", log))?;
    let mut command = Command::new(program);
    command.arg("--dir").arg(dir).args(args).stdin(Stdio::null()).stdout(out).stderr(err);
    command.spawn().map(OwnedProcess).map_err(io("start", program))
}

fn listen_address(output: &str) -> Option<SocketAddr> {
    let (_, rest) = output.split_once(READY_MARK)?;
    rest.split_once(',')?.0.parse().ok()
}

fn io(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> BrokerError {
    move |why| BrokerError::Io { doing, path: path.to_owned(), why }
}

/// Stands before the address in the line that a broker prints when it is ready.
const READY_MARK: &str = "QUIC on ";
const START_TIMEOUT: Duration = Duration::from_secs(20);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// The time that one block covers.
pub(crate) const WINDOW_MS: i64 = 600_000;
/// The time for which a window waits for late rows, plus a margin.
const SEALED_AFTER_MS: i64 = 31_000;
