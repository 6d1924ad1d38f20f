//! The brokers and the Redis of a run, and what an operator does with them.

use crate::copies::site::are_settled;
use crate::model::clock::{DAY_MS, SteppedClock};
use crate::model::plan::Setup;
use crate::support::redis::Server;
use std::process::Command;
use strobe_broker::control;
use strobe_tests::ledger::post_remote_write;
use strobe_tests::{Folder, Process, http_get, pause, reserve_address, wait};
use strobe_wire::message::{ApiRequest, ApiResponse};

pub(crate) struct Fleet {
    pub(crate) brokers: Vec<BrokerProcess>,
    pub(crate) clock: SteppedClock,
    redis: Option<Server>,
    setup: Setup,
    folder: Folder,
    /// Whether the retention is in the fleet's configuration, and no longer on the command line.
    is_configured: bool,
    durability: &'static str,
}

pub(crate) struct BrokerProcess {
    /// Another one for each empty broker, so that no query reaches it before it has joined.
    pub(crate) http: String,
    quic: String,
    pub(crate) dir: String,
    process: Option<Process>,
}

impl Fleet {
    pub(crate) fn start(name: &str, setup: Setup) -> Self {
        let folder = Folder::new(&format!("model-{name}"));
        let broker = |at| BrokerProcess::empty(format!("{}/broker-{at}", folder.text()));
        let mut fleet = Self {
            brokers: (0..setup.brokers).map(broker).collect(),
            clock: SteppedClock::new(folder.path()),
            redis: setup.has_redis.then(Server::start),
            setup,
            folder,
            is_configured: false,
            durability: DEFAULT_DURABILITY,
        };

        fleet.launch(0);
        if setup.brokers > 1 {
            fleet.command(0, &["cluster", "init", "--address", &fleet.brokers[0].quic]);
        }
        for at in 1..setup.brokers {
            fleet.launch(at);
            fleet.join(at, 0);
        }
        fleet.await_voters();
        fleet
    }

    /// Sends a request until it is answered for good, as Prometheus does. Returns the status.
    pub(crate) fn write(&self, at: usize, body: &[u8]) -> u16 {
        let mut status = 0;
        wait("a write is answered", || {
            status = post_remote_write(&self.brokers[at].http, body).unwrap_or(0);
            (200..500).contains(&status)
        });
        status
    }

    pub(crate) fn advance(&mut self, by_ms: i64) {
        // Redis runs by the real clock, so its keys are aged by hand.
        if let Some(redis) = &self.redis {
            let mut command = Command::new("redis-cli");
            command.args(["-u", &redis.url(), "eval", AGE_KEYS, "0", &by_ms.to_string()]);
            assert_eq!(command.output().unwrap().stdout, b"aged\n");
        }
        self.clock.advance(by_ms);
        self.confirm_clock();
    }

    pub(crate) fn set_wrong_clock(&mut self, with_restart: bool) {
        if with_restart {
            self.brokers[0].process = None;
        }
        self.clock.advance(WRONG_CLOCK_MS);
        if with_restart {
            self.launch(0);
        }

        // Longer than the time between two passes of retention.
        pause(3000);
        self.clock.advance(-WRONG_CLOCK_MS);
    }

    pub(crate) fn configure(&mut self, log_days: i64) {
        let days = self.setup.retention_days;
        let durability = self.durability;
        let file = format!("{}/fleet.toml", self.folder.text());
        let text = format!(
            "[broker]\ndurability = '{durability}'\nretention = '{days}d'\n[broker.logs]\nretention = '{log_days}d'\n"
        );
        // The active version cannot be applied again.
        if std::fs::read_to_string(&file).is_ok_and(|active| active == text) {
            return;
        }
        std::fs::write(&file, text).unwrap();
        self.command(0, &["config", "apply", &file, "--now", "--reason", "the plan"]);
        self.is_configured = true;
    }

    pub(crate) fn require_copies(&mut self, durability: &'static str, log_days: i64) {
        self.durability = durability;
        self.configure(log_days);
        self.await_copies();
    }

    pub(crate) fn await_copies(&self) {
        wait("all copies are complete", || {
            let overview = self.brokers[0].request("GET", "/api/strobe/v1/cluster");
            let state =
                if self.durability == DEFAULT_DURABILITY { "is_awaited" } else { "is_required" };
            let is_in_force = |at: usize| overview["members"][at]["copy"][state] == true;
            are_settled(&overview, self.brokers.len()) && (0..self.brokers.len()).all(is_in_force)
        });
    }

    pub(crate) fn halt(&mut self, at: usize) {
        self.brokers[at].process = None;
    }

    /// The first broker is the cluster then, and the others have yet to join it.
    pub(crate) fn restore_cluster(&mut self) {
        let backups: Vec<_> =
            self.brokers.iter().map(|broker| format!("{}.backup", broker.dir)).collect();
        for (at, backup) in backups.iter().enumerate() {
            self.command(at, &["backup", backup]);
        }
        (0..backups.len()).for_each(|at| self.lose(at));

        for (at, backup) in backups.iter().enumerate() {
            let how =
                if at == 0 { &["--address", &self.brokers[0].quic][..] } else { &["--alone"] };
            self.command(at, &[&["restore", backup], how].concat());
            std::fs::remove_dir_all(backup).unwrap();
            self.launch(at);
        }
        self.rest();
    }

    /// Tells the running brokers that time has really passed.
    fn confirm_clock(&self) {
        for broker in self.brokers.iter().filter(|broker| broker.process.is_some()) {
            wait("the broker knows its retention", || {
                broker.ask("POST", "/api/strobe/v1/store/resume-expiry").status != 503
            });
        }
    }

    /// Waits until no broker writes or removes files, and Redis has all of them.
    pub(crate) fn rest(&self) {
        let mut before = Vec::new();
        let mut quiet_polls = 0;
        wait("the brokers come to rest", || {
            pause(200);
            let state: Vec<String> =
                self.brokers.iter().flat_map(BrokerProcess::activity).collect();
            let is_behind = |line: &String| line.contains("_lag_") && !line.ends_with(" 0");
            let is_quiet = state == before
                && !state.iter().any(is_behind)
                && !self.brokers.iter().any(BrokerProcess::is_writing);
            quiet_polls = if is_quiet { quiet_polls + 1 } else { 0 };
            before = state;
            quiet_polls == QUIET_POLLS
        });
    }

    pub(crate) fn terminate(&mut self, at: usize) {
        assert!(self.brokers[at].process.take().unwrap().terminate(), "SIGTERM ends it well");
        self.launch(at);
    }

    pub(crate) fn kill(&mut self, at: usize) {
        self.brokers[at].process = None;
        self.launch(at);
    }

    pub(crate) fn restore(&mut self, after_ms: i64) {
        let backup = format!("{}/backup", self.folder.text());
        self.command(0, &["backup", &backup]);
        self.lose(0);
        self.advance(after_ms);

        self.command(0, &["restore", &backup]);
        std::fs::remove_dir_all(backup).unwrap();
        self.launch(0);
        self.confirm_clock();
    }

    pub(crate) fn begin_drain(&self, at: usize) {
        self.command(self.next(at), &["cluster", "drain", &self.brokers[at].member_id()]);
    }

    pub(crate) fn has_left(&self, at: usize) -> bool {
        self.brokers[self.next(at)].members().len() == self.brokers.len() - 1
    }

    /// Returns what `strobe cluster doctor` knows at a broker.
    pub(crate) fn findings(&self, at: usize) -> String {
        self.brokers[at].request("POST", "/api/strobe/v1/cluster/doctor").to_string()
    }

    /// Returns the index of another broker.
    pub(crate) fn next(&self, at: usize) -> usize {
        (at + 1) % self.brokers.len()
    }

    pub(crate) fn replace(&mut self, at: usize) {
        if self.brokers.len() == 1 {
            self.lose(at);
            return self.launch(at);
        }

        let other = self.next(at);
        let id = self.brokers[at].member_id();
        self.lose(at);
        self.command(other, &["cluster", "remove", &id]);
        self.launch(at);
        self.join(at, other);

        // The cluster cannot know that the lost broker did not go on alone. The model does.
        wait("its copy is recovered", || {
            let overview = self.brokers[other].request("GET", "/api/strobe/v1/cluster");
            are_settled(&overview, self.brokers.len())
        });
        self.command(other, &["cluster", "copies", "--forget-losses"]);
    }

    /// Returns the last lines that each broker has logged.
    pub(crate) fn log_tails(&self) -> String {
        let tail = |broker: &BrokerProcess| {
            let log = std::fs::read_to_string(format!("{}.log", broker.dir)).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            format!("{}:\n{}\n", broker.dir, lines[lines.len().saturating_sub(12)..].join("\n"))
        };
        self.brokers.iter().map(tail).collect()
    }

    pub(crate) fn launch(&mut self, at: usize) {
        let broker = &mut self.brokers[at];
        let mut command = self.clock.strobe();
        command
            .args(["up", "--no-agent", "--set", "broker.head_max=1MiB"])
            .args(["--set", "broker.certificate_life=365d"])
            .args([
                "--dir",
                &broker.dir,
                "--listen",
                &broker.http,
                "--broker-listen",
                &broker.quic,
            ]);
        if !self.is_configured {
            command.args(["--set", &format!("broker.retention={}d", self.setup.retention_days)]);
        }
        if let Some(redis) = &self.redis {
            command.args(["--store", &redis.url()]);
        }

        let log = format!("{}.log", broker.dir);
        let process = broker.process.insert(Process::start_logged(&mut command, log.as_ref()));
        wait("the broker is ready", || {
            assert!(process.is_running(), "the broker has ended");
            matches!(http_get(&broker.http, "/metrics"), Ok((200, _)))
        });
    }

    pub(crate) fn lose(&mut self, at: usize) {
        let broker = &mut self.brokers[at];
        broker.process = None;
        std::fs::remove_dir_all(&broker.dir).unwrap();
        if self.setup.brokers > 1 {
            *broker = BrokerProcess::empty(broker.dir.clone());
        }
    }

    pub(crate) fn join(&self, at: usize, seed: usize) {
        let token = self.command(seed, &["cluster", "token"]);
        self.command(at, &["cluster", "join", &self.brokers[seed].quic, "--token", token.trim()]);
    }

    /// Waits until a new member has a vote, without which the loss of another could leave no majority.
    pub(crate) fn await_voters(&self) {
        wait("all members vote", || {
            let members = self.brokers[0].members();
            let voters = members.iter().filter(|member| member["stage"] == "voter");
            self.brokers.len() == 1 || voters.count() == self.brokers.len()
        });
    }

    /// Repeats a command until it succeeds, since a cluster refuses changes during an election.
    pub(crate) fn command(&self, at: usize, args: &[&str]) -> String {
        let mut error = String::new();
        for _ in 0..10 {
            match self.try_command(at, args) {
                Ok(output) => return output,
                Err(why) => error = why,
            }
            pause(1000);
        }
        panic!("strobe {args:?}: {error}");
    }

    pub(crate) fn try_command(&self, at: usize, args: &[&str]) -> Result<String, String> {
        let output =
            self.clock.strobe().args(args).args(["--dir", &self.brokers[at].dir]).output().unwrap();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    pub(crate) fn try_join(&self, at: usize, seed: usize) -> Result<String, String> {
        let token = self.command(seed, &["cluster", "token"]);
        self.try_command(
            at,
            &["cluster", "join", &self.brokers[seed].quic, "--token", token.trim()],
        )
    }
}

impl BrokerProcess {
    fn empty(dir: String) -> Self {
        Self { http: reserve_address(), quic: reserve_address(), dir, process: None }
    }

    pub(crate) fn member_id(&self) -> String {
        let about = self.request("GET", "/api/strobe/v1/cluster");
        let me = about["members"].as_array().unwrap().iter().find(|member| member["me"] == true);
        me.expect("it is a member")["id"].to_string()
    }

    fn members(&self) -> Vec<serde_json::Value> {
        let status = self.request("POST", "/api/strobe/v1/cluster/status");
        status["members"].as_array().cloned().unwrap_or_default()
    }

    fn request(&self, method: &str, path: &str) -> serde_json::Value {
        serde_json::from_slice(&self.ask(method, path).body).unwrap_or_default()
    }

    fn ask(&self, method: &str, path: &str) -> ApiResponse {
        let request = ApiRequest { method: method.into(), path: path.into(), ..Default::default() };
        control::ask(self.dir.as_ref(), request, strobe_tests::WAIT_LIMIT).unwrap()
    }

    /// Returns the lines of `/metrics` that change while there is maintenance to do.
    fn activity(&self) -> Vec<String> {
        let (_, text) = http_get(&self.http, "/metrics").unwrap_or_default();
        let is_activity = |line: &&str| ACTIVITY.iter().any(|name| line.starts_with(name));
        text.lines().filter(is_activity).map(str::to_owned).collect()
    }

    /// A seal or a rollup of many hosts is paced, and changes no metric until it ends.
    fn is_writing(&self) -> bool {
        let files = std::fs::read_dir(format!("{}/store/segments", self.dir));
        files
            .into_iter()
            .flatten()
            .flatten()
            .any(|file| file.path().extension().is_some_and(|it| it == "part"))
    }
}

const WRONG_CLOCK_MS: i64 = 40 * DAY_MS;
/// Longer than the two seconds between passes of retention.
const QUIET_POLLS: usize = 10;
const ACTIVITY: [&str; 3] = [
    "strobe_broker_blocks_sealed_total",
    "strobe_broker_segment_bytes",
    "strobe_broker_redis_lag_segments",
];
/// PEXPIRE removes a key whose time to live is not positive.
const AGE_KEYS: &str = "
    for _, key in ipairs(redis.call('keys', '*')) do
        local left = redis.call('pttl', key)
        if left >= 0 then redis.call('pexpire', key, string.format('%d', left - ARGV[1])) end
    end
    return 'aged'";
pub(crate) const DEFAULT_DURABILITY: &str = "auto";
