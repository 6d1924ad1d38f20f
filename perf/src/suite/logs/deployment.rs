//! Strobe as separate processes: a broker, viz, and agents that follow a folder.

use super::corpus::LogCorpus;
use super::loki_push::PushRequests;
use super::meters::{self, check_count};
use super::words::SearchWord;
use crate::broker::BrokerProcess;
use crate::http::url_encode;
use crate::run;
use crate::suite::BenchPaths;
use crate::suite::alerts::programs::{ChildProgram, get};
use crate::suite::live::VizProcess;
use crate::wait::wait_until;
use serde_json::Value;
use std::fs;
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Its processes are stopped when it is dropped.
pub(super) struct LogDeployment {
    pub(super) agent: ChildProgram,
    viz: VizProcess,
    pub(super) broker: BrokerProcess,
    /// The agent reads every `*.log` below it.
    pub(super) watched: PathBuf,
    pub(super) dir: PathBuf,
    bench: BenchPaths,
}

impl LogDeployment {
    pub(super) fn start(bench: &BenchPaths, name: &str) -> io::Result<Self> {
        let program = |name| bench.program(name).map_err(Error::other);
        let dir = bench.scratch(name).map_err(Error::other)?;
        let watched = dir.join("logs");
        fs::create_dir_all(&watched)?;

        let retention = format!("{HISTORY_DAYS}d");
        let flags = ["--logs-retention", &retention, "--default-rules=false"];
        let broker = BrokerProcess::start_with(&program("strobe-broker")?, &dir, &flags)
            .map_err(Error::other)?;
        let viz =
            VizProcess::start(&program("strobe-viz")?, &broker, &dir).map_err(Error::other)?;
        let agent = start_agent(bench, &broker, &dir.join("agent"), Some(&watched))?;

        let deployment = Self { agent, viz, broker, watched, dir, bench: bench.clone() };
        wait_until("viz has reached the broker", || deployment.stored_entries().is_ok())?;
        meters::pause(SETTLE);
        Ok(deployment)
    }

    /// Starts a second agent, which collects only the host's metrics.
    pub(super) fn start_agent_without_logs(&self) -> io::Result<ChildProgram> {
        let agent = start_agent(&self.bench, &self.broker, &self.dir.join("bare-agent"), None)?;
        meters::pause(SETTLE);
        Ok(agent)
    }

    /// Returns the processes that answer a query.
    pub(super) fn server_pids(&self) -> [u32; 2] {
        [self.broker.pid(), self.viz.pid()]
    }

    /// Prepares a copy of the logs, and returns a function that shows all of it to the agent at once.
    pub(super) fn stage(
        &self,
        corpus: &LogCorpus,
        copy: u64,
    ) -> io::Result<impl FnOnce() -> io::Result<()>> {
        let staged = self.dir.join("staged");
        corpus.copy_to(&staged)?;
        Ok(move || fs::rename(staged, self.watched.join(copy.to_string())))
    }

    pub(super) fn wait_for_entries(&self, expected: u64) -> io::Result<()> {
        let mut stored = 0;
        let waited = wait_until("the broker has all entries", || {
            stored = self.stored_entries().unwrap_or(stored);
            stored >= expected
        });
        waited.map_err(|why| Error::other(format!("{why}: it has {stored} of {expected}")))
    }

    /// Sends the requests, and compacts. Returns the CPU time of the broker and viz, in ms.
    pub(super) fn push(&self, requests: &PushRequests) -> io::Result<f64> {
        let before_ms = meters::cpu_ms(&self.server_pids())?;
        requests.send(self.viz.address.port(), "/loki/api/v1/push")?;
        self.compact()?;
        Ok(meters::cpu_ms(&self.server_pids())? - before_ms)
    }

    pub(super) fn compact(&self) -> io::Result<()> {
        compact(&self.bench, &self.broker.dir)
    }

    /// Reads every entry, and checks their number and their size.
    pub(super) fn verify(&self, corpus: &LogCorpus, copies: u64) -> io::Result<()> {
        check_count("entries in Strobe", self.count(None)?, corpus.entry_count() * copies)?;
        check_count("bytes in Strobe", self.sum("bytes_over_time", "")?, corpus.text_bytes * copies)
    }

    /// Counts all entries, or those with a word.
    pub(super) fn count(&self, word: Option<&SearchWord>) -> io::Result<u64> {
        let filter = word.map_or_else(String::new, |SearchWord { text, ignores_case, .. }| {
            if *ignores_case { format!("|~ `(?i){text}`") } else { format!("|= `{text}`") }
        });
        self.sum("count_over_time", &filter)
    }

    /// Fetches the newest 100 entries, and returns how many came.
    pub(super) fn newest(&self) -> io::Result<u64> {
        self.lines(SELECTOR)
    }

    /// The same, for some streams.
    pub(super) fn lines(&self, selector: &str) -> io::Result<u64> {
        let answer = self.loki("query_range", selector, &format!("limit=100&{}", whole_range()))?;
        let streams = answer["data"]["result"].as_array().into_iter().flatten();
        Ok(streams.filter_map(|stream| stream["values"].as_array()).flatten().count() as u64)
    }

    /// Returns `strobe logs -f` for all streams.
    pub(super) fn follow_command(&self) -> io::Result<Command> {
        let mut command = Command::new(self.bench.program("strobe").map_err(Error::other)?);
        command.args(["logs", "-f", "--raw", SELECTOR, "--url"]);
        command.arg(format!("http://{}", self.viz.address));
        Ok(command)
    }

    /// Reads only the indexes, so that waiting for a load adds little to its CPU time.
    fn stored_entries(&self) -> io::Result<u64> {
        let stats = self.loki("index/stats", SELECTOR, &whole_range())?;
        stats["entries"].as_u64().ok_or_else(|| Error::other(format!("unexpected answer {stats}")))
    }

    fn sum(&self, function: &str, filter: &str) -> io::Result<u64> {
        let query = format!("sum({function}({SELECTOR} {filter} [{HISTORY_DAYS}d]))");
        let answer = self.loki("query", &query, &format!("time={}", end_ns()))?;
        let sum = answer["data"]["result"][0]["value"][1].as_str().unwrap_or("0");
        sum.parse().map_err(|_| Error::other(format!("{query}: unexpected answer {answer}")))
    }

    fn loki(&self, route: &str, query: &str, parameters: &str) -> io::Result<Value> {
        let path = format!("/loki/api/v1/{route}?query={}&{parameters}", url_encode(query));
        Ok(serde_json::from_slice(&get(self.viz.address.port(), &path)?)?)
    }
}

/// `strobe up` without an agent.
pub(super) struct SingleProcess {
    pub(super) program: ChildProgram,
    pub(super) dir: PathBuf,
    bench: BenchPaths,
}

impl SingleProcess {
    pub(super) fn start(bench: &BenchPaths) -> io::Result<Self> {
        let dir = bench.scratch("logs-up").map_err(Error::other)?.join("state");
        let port = crate::peers::free_port()?;
        let mut command = Command::new(bench.program("strobe").map_err(Error::other)?);
        command.args([
            "up",
            "--no-agent",
            "--broker-listen",
            "127.0.0.1:0",
            "--listen",
            &format!("127.0.0.1:{port}"),
        ]);
        command.args(["--logs-retention", &format!("{HISTORY_DAYS}d"), "--dir"]).arg(&dir);
        let mut program = ChildProgram::start(command, &dir.with_extension("out"))?;
        program.port = port;
        wait_until("strobe is ready", || get(port, "/-/ready").is_ok())?;

        Ok(Self { program, dir, bench: bench.clone() })
    }

    pub(super) fn push(&self, requests: &PushRequests) -> io::Result<()> {
        requests.send(self.program.port, "/loki/api/v1/push")
    }

    /// Sends the requests, and compacts. Returns the CPU time in ms.
    pub(super) fn load(&self, requests: &PushRequests) -> io::Result<f64> {
        let before_ms = meters::cpu_ms(&[self.program.pid()])?;
        self.push(requests)?;
        compact(&self.bench, &self.dir)?;
        Ok(meters::cpu_ms(&[self.program.pid()])? - before_ms)
    }
}

fn compact(bench: &BenchPaths, dir: &Path) -> io::Result<()> {
    let mut command = Command::new(bench.program("strobe").map_err(Error::other)?);
    meters::run_command(command.args(["logs", "compact", "--dir"]).arg(dir), 0).map(drop)
}

fn start_agent(
    bench: &BenchPaths,
    broker: &BrokerProcess,
    dir: &Path,
    watched: Option<&Path>,
) -> io::Result<ChildProgram> {
    let mut command = Command::new(bench.program("strobe-agent").map_err(Error::other)?);
    command.arg("--dir").arg(dir).arg("--instance").args(dir.file_name());
    command.args(["--broker", &broker.address.to_string()]);
    command.args(["--token", &broker.token().map_err(Error::other)?]);
    if let Some(watched) = watched {
        command.arg("--logs").arg(watched.join("**/*.log")).args(["--logs-timezone", "UTC"]);
    }
    ChildProgram::start(command, &dir.with_extension("out"))
}

fn whole_range() -> String {
    format!("start={}&end={}", end_ns() - HISTORY_DAYS * DAY_NS, end_ns())
}

fn end_ns() -> u64 {
    run::wall_us() * 1000 + DAY_NS
}

const SELECTOR: &str = "{filename=~\".+\"}";
/// Reaches back before the year 2000, from which on the agent accepts timestamps.
pub(super) const HISTORY_DAYS: u64 = 18_000;
const DAY_NS: u64 = 86_400_000_000_000;
/// An agent enrols, connects and takes its first samples in this time.
const SETTLE: Duration = Duration::from_secs(4);
