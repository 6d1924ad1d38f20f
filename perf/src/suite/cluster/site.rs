//! Starts, queries, signals and stops the brokers and the Redis of one run.

use super::{ClusterOptions, DRAIN, READY_TIMEOUT};
use crate::broker::{BrokerProcess, sealed};
use crate::process::OwnedProcess;
use crate::process::{cpu_ns, pss_kib};
use crate::rows::{HostModel, SectionLayout};
use crate::run;
use crate::suite::BenchPaths;
use crate::wait::{time_until, wait_until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use strobe_broker::control;
use strobe_wire::message::ApiRequest;

/// The processes of a run. They are addressed by index: first the brokers, then Redis.
pub(crate) struct ClusterSite {
    pub(crate) brokers: Vec<BrokerProcess>,
    redis: Option<RedisProcess>,
    /// The largest PSS that was read for each broker.
    pub(super) pss_kib_peaks: Vec<u64>,
    /// The CPU time of broker processes that were killed.
    spent_ns: u64,
}

/// A Redis server without persistence.
struct RedisProcess {
    child: OwnedProcess,
    port: u16,
    dir: PathBuf,
}

/// The answer to a query whose result is one whole number.
pub(super) struct CountAnswer {
    pub(super) count: u64,
    pub(super) warnings: usize,
}

/// The ticks that one broker reports.
#[derive(Clone, Copy, Debug)]
pub(super) struct CountedSamples {
    /// The ticks of all hosts together.
    pub(super) sum: u64,
    /// The ticks of the host that has the fewest.
    pub(super) least: u64,
    pub(super) warnings: usize,
}

impl ClusterSite {
    pub(super) fn start(
        bench: &BenchPaths,
        options: &ClusterOptions,
        scratch: &Path,
    ) -> Result<Self, String> {
        let redis = if options.redis { Some(RedisProcess::start(scratch)?) } else { None };
        let store = redis.as_ref().map(|redis| format!("redis://127.0.0.1:{}/0", redis.port));
        let more: Vec<&str> = store.iter().flat_map(|url| ["--store", url.as_str()]).collect();

        let site = Self { redis, ..Self::start_brokers(bench, options.brokers, scratch, &more)? };
        site.join()?;
        Ok(site)
    }

    /// Starts brokers that do not know each other yet, each with the arguments `more`.
    pub(crate) fn start_brokers(
        bench: &BenchPaths,
        count: usize,
        scratch: &Path,
        more: &[&str],
    ) -> Result<Self, String> {
        let program = bench.program("strobe-broker")?;
        let mut brokers = Vec::new();
        for number in 1..=count {
            let broker_dir = scratch.join(number.to_string());
            let started = BrokerProcess::start_with(&program, &broker_dir, more);
            brokers.push(started.map_err(|why| why.to_string())?);
        }
        Ok(Self { brokers, redis: None, pss_kib_peaks: vec![0; count], spent_ns: 0 })
    }

    /// Makes one cluster of the brokers.
    pub(crate) fn join(&self) -> Result<(), String> {
        let ask = |index: usize, what: &str, form: &str| {
            let answer =
                self.brokers[index].operate(&format!("/api/strobe/v1/cluster/{what}"), form);
            answer.map_err(|why| why.to_string())
        };
        ask(0, "init", "")?;
        let seed = self.brokers[0].address;
        for index in 1..self.brokers.len() {
            let token = ask(0, "token", "lifetime_ms=600000")?;
            ask(index, "join", &format!("seed={seed}&token={}", token.trim()))?;
        }
        self.wait_until_balanced()
    }

    /// Waits until all brokers are voters, are up, and have their share of the shards.
    pub(super) fn wait_until_balanced(&self) -> Result<(), String> {
        let is_ready = || is_balanced(&self.brokers[0].dir, self.brokers.len());
        wait_until("the brokers are a cluster", is_ready).map_err(|why| why.to_string())
    }

    /// Returns the index of the leader, according to the broker at `index`.
    pub(crate) fn leader(&self, index: usize) -> Option<usize> {
        leader_of(&self.brokers[index].dir)
    }

    pub(super) fn cpu_ns(&self) -> u64 {
        let living = self.brokers.iter().filter_map(|broker| cpu_ns(broker.pid()));
        self.spent_ns + living.sum::<u64>()
    }

    /// Reads the brokers' memory, and updates their peaks.
    pub(super) fn read_memory(&mut self) {
        for (peak, broker) in self.pss_kib_peaks.iter_mut().zip(&self.brokers) {
            *peak = pss_kib(broker.pid()).unwrap_or(0).max(*peak);
        }
    }

    /// Returns the number of processes, including Redis.
    pub(super) fn process_count(&self) -> usize {
        self.brokers.len() + usize::from(self.redis.is_some())
    }

    /// Kills a process with SIGKILL.
    pub(crate) fn kill(&mut self, index: usize) {
        if let Some(broker) = self.brokers.get_mut(index) {
            self.spent_ns += cpu_ns(broker.pid()).unwrap_or(0);
            broker.kill();
        } else if let Some(redis) = &mut self.redis {
            redis.kill();
        }
    }

    /// Starts a killed process again.
    pub(crate) fn restart(&mut self, index: usize) -> Result<(), String> {
        match (self.brokers.get_mut(index), &mut self.redis) {
            (Some(broker), _) => broker.begin_again().map_err(|why| why.to_string()),
            (None, Some(redis)) => redis.restart(),
            (None, None) => Ok(()),
        }
    }

    /// Sends a signal, to pause or resume a process.
    pub(crate) fn signal(&self, index: usize, what: Signal) -> Result<(), String> {
        match (self.brokers.get(index), &self.redis) {
            (Some(broker), _) => signal(broker.pid(), what),
            (None, Some(redis)) => signal(redis.child.id(), what),
            (None, None) => Ok(()),
        }
    }

    /// Asks every broker for the number of ticks, and retries while answers carry warnings.
    pub(super) fn count_ticks(
        &self,
        options: &ClusterOptions,
        lasted_s: f64,
    ) -> Result<Vec<CountedSamples>, String> {
        let model = HostModel::new(SectionLayout::Host, options.series);
        let first = &model.schemas[0].columns[0];
        // The window has to reach back to every host's first row, even after all the waits around the run.
        let seconds =
            (Duration::from_secs_f64(lasted_s) + DRAIN + READY_TIMEOUT + READY_TIMEOUT).as_secs();
        let expression = format!("sum(count_over_time({}[{seconds}s]))", first.name);
        let least = format!("min(count_over_time({}[{seconds}s]))", first.name);

        let deadline = run::now() + READY_TIMEOUT;
        loop {
            let all: Result<Vec<CountedSamples>, String> = (0..self.brokers.len())
                .map(|index| {
                    let CountAnswer { count: sum, warnings } =
                        self.query_count(index, &expression)?;
                    Ok(CountedSamples {
                        sum,
                        least: self.query_count(index, &least)?.count,
                        warnings,
                    })
                })
                .collect();
            // The broker that the last fault hit may still be recovering.
            match all {
                Ok(all) if all.iter().all(|one| one.warnings == 0) => return Ok(all),
                all if deadline < run::now() => return all,
                _ => run::sleep_until(run::now() + Duration::from_millis(500)),
            }
        }
    }

    pub(super) fn query_count(
        &self,
        index: usize,
        expression: &str,
    ) -> Result<CountAnswer, String> {
        // These expressions have no character that needs URL encoding.
        let query = format!("query={expression}");
        let body =
            self.brokers[index].ask("/api/v1/query", &query).map_err(|why| why.to_string())?;
        let body: Value = serde_json::from_str(&body).map_err(|why| why.to_string())?;
        let value = body["data"]["result"][0]["value"][1].as_str().unwrap_or("0");
        let count = value.parse().map_err(|_| format!("{value:?} is not a whole number"))?;
        Ok(CountAnswer { count, warnings: body["warnings"].as_array().map_or(0, Vec::len) })
    }

    /// Stops all processes, and counts the agents' raw samples on the brokers' disks.
    pub(super) fn stop_and_count(self, from_ms: i64) -> Result<u64, String> {
        let dirs: Vec<_> = self.brokers.iter().map(|broker| broker.dir.join("store")).collect();
        let ended: Vec<_> = self.brokers.into_iter().map(BrokerProcess::end_and_keep).collect();
        let mut samples = 0;
        for dir in &dirs {
            let stored = sealed(dir, from_ms).map_err(|why| why.to_string())?;
            // Brokers write `up` themselves. Counting it would hide as many lost samples.
            samples += stored.raw.samples - stored.up_samples;
        }
        drop(ended);
        drop(self.redis);
        Ok(samples)
    }
}

impl RedisProcess {
    fn start(scratch: &Path) -> Result<Self, String> {
        std::fs::create_dir_all(scratch).map_err(|why| why.to_string())?;
        let free = std::net::TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr());
        let port = free.map_err(|why| why.to_string())?.port();
        let redis = Self { child: spawn(port, scratch)?, port, dir: scratch.to_owned() };

        let is_listening = || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok();
        wait_until("redis-server answers", is_listening).map_err(|why| why.to_string())?;
        Ok(redis)
    }

    fn restart(&mut self) -> Result<(), String> {
        self.child = spawn(self.port, &self.dir)?;
        Ok(())
    }

    fn kill(&mut self) {
        self.child.end_with(Signal::SIGKILL);
    }
}

fn spawn(port: u16, dir: &Path) -> Result<OwnedProcess, String> {
    let port = port.to_string();
    Command::new("redis-server")
        .args(["--port", &port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"])
        .arg("--dir")
        .arg(dir)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .map(OwnedProcess)
        .map_err(|why| format!("redis-server cannot be started: {why}"))
}

/// Returns whether a broker sees `count` voters that are up, each with its share of the shards.
pub(crate) fn is_balanced(dir: &Path, count: usize) -> bool {
    let status = status(dir);
    let members = status["members"].as_array().cloned().unwrap_or_default();
    let fair = 256_u64.div_ceil(count as u64) * 21 / 20 + 1;
    let shards = |member: &Value| member["shards"].as_u64().unwrap_or(u64::MAX);
    let fits = |member: &Value| member["stage"] == "voter" && member["down"] == false;
    members.len() == count
        && members.iter().all(|one| fits(one) && shards(one) <= fair)
        && members.iter().map(shards).sum::<u64>() == 256
}

/// Returns a broker's cluster status, or null if it is not running.
fn status(dir: &Path) -> Value {
    let (method, path) = ("POST".to_owned(), "/api/strobe/v1/cluster/status".to_owned());
    let request = ApiRequest { method, path, ..ApiRequest::default() };
    let answer = control::ask(dir, request, Duration::from_secs(5));
    let body = answer.map(|answer| answer.body).unwrap_or_default();
    serde_json::from_slice(&body).unwrap_or_default()
}

/// Entries of the log that this broker has applied.
pub(super) fn applied(dir: &Path) -> u64 {
    status(dir)["applied"].as_u64().unwrap_or(0)
}

fn leader_of(dir: &Path) -> Option<usize> {
    // Brokers joined in order and ids begin at 1, so an id is the index plus one.
    let id = status(dir)["leader"].as_u64()?;
    usize::try_from(id).ok()?.checked_sub(1)
}

/// Waits until one of these brokers reports another leader than `before`. Returns the time since `killed`.
pub(super) fn time_election(dirs: &[PathBuf], before: usize, killed: Instant) -> Option<Duration> {
    let names_another = |dir: &PathBuf| leader_of(dir).is_some_and(|leader| leader != before);
    time_until(Duration::from_millis(5), || dirs.iter().any(names_another))?;
    Some(run::now() - killed)
}

pub(crate) fn signal(pid: u32, signal: Signal) -> Result<(), String> {
    let pid = i32::try_from(pid).map_err(|why| why.to_string())?;
    kill(Pid::from_raw(pid), signal).map_err(|why| format!("{signal}: {why}"))
}
