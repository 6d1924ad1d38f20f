//! A redis-server of a test, a store, and what is asked of both.

pub(crate) use crate::peer::{now, wall_ms};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker::config::{Durability, KEYS};
use strobe_broker::{Broker, BrokerConfig};
use strobe_promql::{Deadline, QueryEngine, QueryLimits, QueryOutput};
use strobe_store::redis::{MirrorCounts, MirrorParts, RedisConfig, RedisMirror};
use strobe_store::{OpenedStore, RemoteSeries, Store, StoreConfig, StoreWriter};
use strobe_test_support::{RedisProcess, TestDir, WAIT_LIMIT};
pub(crate) use strobe_test_support::{free_port, wait};
use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
use strobe_wire::ids::{BootId, HostId, Seq};
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::message::ApiRequest;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};
use strobe_wire::settings::Settings;

/// A server without a file, ended with the test.
pub(crate) struct Server {
    process: RedisProcess,
    pub(crate) port: u16,
}

impl Server {
    pub(crate) fn start(port: u16, more: &[&str]) -> Self {
        Self { process: RedisProcess::start(port, more), port }
    }

    pub(crate) fn url(&self) -> String {
        self.process.url()
    }

    pub(crate) fn signal(&self, signal: nix::sys::signal::Signal) {
        self.process.signal(signal);
    }

    pub(crate) fn connect(&self) -> redis::Connection {
        redis::Client::open(self.url()).unwrap().get_connection().unwrap()
    }

    /// One section of what it says about itself.
    pub(crate) fn info(&self, section: &str) -> String {
        Self::info_of(self.port, section)
    }

    pub(crate) fn info_of(port: u16, section: &str) -> String {
        let client = redis::Client::open(format!("redis://127.0.0.1:{port}")).unwrap();
        let redis = client.get_connection_with_timeout(Duration::from_secs(5));
        let ask = |mut redis| redis::cmd("INFO").arg(section).query(&mut redis);
        redis.and_then(ask).unwrap_or_default()
    }

    /// Carries a command out.
    pub(crate) fn tell(&self, command: &[&str]) {
        assert!(self.try_tell(command), "{command:?} is refused");
    }

    pub(crate) fn try_tell(&self, command: &[&str]) -> bool {
        let mut redis = self.connect();
        redis::cmd(command[0]).arg(&command[1..]).exec(&mut redis).is_ok()
    }

    /// Whether it has this key.
    pub(crate) fn has(&self, key: &str) -> bool {
        redis::cmd("EXISTS").arg(key).query(&mut self.connect()).unwrap()
    }

    pub(crate) fn keys(&self, pattern: &str) -> Vec<String> {
        redis::cmd("KEYS").arg(pattern).query(&mut self.connect()).unwrap()
    }

    /// Removes the matching keys, as their expiry would.
    pub(crate) fn delete(&self, pattern: &str) {
        self.keys(pattern).iter().for_each(|key| self.tell(&["DEL", key]));
    }

    /// How many entries these streams have.
    pub(crate) fn length(&self, pattern: &str) -> u64 {
        let mut redis = self.connect();
        let keys: Vec<String> = redis::cmd("KEYS").arg(pattern).query(&mut redis).unwrap();
        let length = |key| redis::cmd("XLEN").arg(key).query::<u64>(&mut redis).unwrap();
        keys.into_iter().map(length).sum()
    }

    /// What it answers, as text.
    pub(crate) fn say(&self, command: &[&str]) -> String {
        let mut redis = self.connect();
        redis::cmd(command[0]).arg(&command[1..]).query(&mut redis).unwrap()
    }

    /// As if no broker had written to its log for so long.
    pub(crate) fn age_logs(&self, age_ms: i64) {
        let mut redis = self.connect();
        let logs: BTreeMap<String, String> =
            redis::cmd("HGETALL").arg("monitor:logs").query(&mut redis).unwrap();
        for (store, told) in logs {
            let (broker, touched_ms) = told.split_once(' ').unwrap();
            let touched_ms = touched_ms.parse::<i64>().unwrap() - age_ms;
            self.tell(&["HSET", "monitor:logs", &store, &format!("{broker} {touched_ms}")]);
        }
    }

    /// Has every broker write to every shard again.
    pub(crate) fn forget_marks(&self) {
        let mut redis = self.connect();
        let marks: Vec<String> =
            redis::cmd("KEYS").arg("monitor:mark:*").query(&mut redis).unwrap();
        if !marks.is_empty() {
            redis::cmd("DEL").arg(marks).exec(&mut redis).unwrap();
        }
    }

    /// Every raw block by its host and place, by way of the indexes.
    pub(crate) fn blocks(&self) -> BTreeMap<String, Vec<u8>> {
        let mut redis = self.connect();
        let ask = |name: &str| redis::cmd(name);
        let indexes: Vec<String> =
            ask("KEYS").arg("monitor:index:metrics:*").query(&mut redis).unwrap();
        let mut out = BTreeMap::new();
        for index in indexes {
            let places: Vec<String> =
                ask("ZRANGE").arg(&index).arg(0).arg(-1).query(&mut redis).unwrap();
            for place in places {
                let first_ms: i64 = place.split(':').next().unwrap().parse().unwrap();
                let t = first_ms / 600_000 * 600_000;
                let key = format!("{}:{t}", index.replace(":index:metrics:", ":metrics:"));
                let block: Vec<u8> = ask("HGET").arg(&key).arg(&place).query(&mut redis).unwrap();
                assert!(out.insert(format!("{index}:{place}"), block).is_none());
            }
        }
        out
    }
}

/// A ring of a log that was dropped may interrupt a call of the thread that used it, which has one a thread outside
/// of tests: whoever was interrupted asks again. Sentinels hear of a new primary one after the other, and the last one sends
/// whoever asks it to the old one until then.
pub(crate) fn uninterrupted<E: std::fmt::Display>(mut work: impl FnMut() -> Result<u64, E>) -> u64 {
    let mut refused = 0;
    loop {
        let why = match work() {
            Ok(done) => return done,
            Err(why) => why.to_string(),
        };
        if why.contains("Connection refused") && refused < 100 {
            refused += 1;
            std::thread::park_timeout(Duration::from_millis(100));
        } else {
            assert!(why.contains("Interrupted system call"), "{why}");
        }
    }
}

pub(crate) fn dir(name: &str) -> TestDir {
    TestDir::new(name).absent()
}

pub(crate) fn series(instance: &str, start_ms: i64) -> RemoteSeries {
    let labels = [("__name__", "x"), ("job", "j"), ("instance", instance)];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let samples = (0..60).map(|n: i32| (start_ms + i64::from(n) * 1000, f64::from(n)));
    RemoteSeries { labels: Labels::new(labels.to_vec()), samples: samples.collect() }
}

/// Twenty sources' samples of the ten minutes before `end_ms`, sealed.
pub(crate) fn fill(writer: &mut StoreWriter, end_ms: i64) {
    let all: Vec<_> = (0..20).map(|n| series(&format!("i{n}"), end_ms - 500_000)).collect();
    writer.samples(&all).unwrap();
    writer.commit(end_ms).unwrap();
    for tick in 0..20 {
        writer.tick(end_ms + 31_000 + tick).unwrap();
    }
}

/// The blocks of the segment files, found by their place.
pub(crate) fn equal_local(dir: &Path, blocks: &BTreeMap<String, Vec<u8>>) {
    let files: Vec<_> = std::fs::read_dir(dir.join("segments")).unwrap().collect();
    let raw = |number: u64| {
        let name = format!("raw-{number:016x}.seg");
        files.iter().flatten().find(|f| f.file_name() == *name).map(|f| f.path()).unwrap()
    };
    for (key, block) in blocks {
        let mut parts = key.rsplit('.');
        let (offset, number) = (parts.next().unwrap(), parts.next().unwrap());
        let file = std::fs::read(raw(u64::from_str_radix(number, 16).unwrap())).unwrap();
        let at = usize::from_str_radix(offset, 16).unwrap();
        assert!(block.starts_with(b"HB1"), "{key}");
        assert!(file[at..at + block.len()] == *block, "{key} differs from the segment");
    }
}

pub(crate) fn open(dir: &Path, now_ms: i64) -> (Store, StoreWriter) {
    let config = StoreConfig { free_bytes_min: 0, ..StoreConfig::at(dir.to_owned()) };
    let OpenedStore { store, writer, .. } = OpenedStore::open(config, now_ms).unwrap();
    (store, writer)
}

pub(crate) fn counts(mirror: &RedisMirror) -> MirrorCounts {
    *mirror.counts().lock().unwrap()
}

/// The last end of ten minutes that lies an hour back.
pub(crate) fn base_ms() -> i64 {
    (wall_ms() - 3_600_000) / 600_000 * 600_000
}

/// Like [`base_ms`], with an hour of which nothing is rolled up in the half hour that follows.
pub(crate) fn whole_hour_ms() -> i64 {
    base_ms() / 3_600_000 * 3_600_000 - 3_000_000
}

/// Passes until everything is in Redis.
pub(crate) fn drive(mirror: &mut RedisMirror, now_ms: i64) {
    let end = now() + WAIT_LIMIT;
    loop {
        let wait = mirror.pass(now_ms);
        let counts = counts(mirror);
        if counts.connected && counts.lag_segments == 0 && !wait.is_zero() {
            return;
        }
        assert!(now() < end, "not in Redis: {counts:?}");
        std::thread::park_timeout(wait.min(Duration::from_millis(300)));
    }
}

/// What `expr` gives at `at_ms` for one host, and what it says is missing.
pub(crate) fn query(store: &Store, expr: &str, at_ms: i64) -> (usize, Vec<String>) {
    let engine = QueryEngine::new(store.for_query());
    let output = engine.instant(expr, at_ms, &QueryLimits::usual(), Deadline::never()).unwrap();
    let QueryOutput::Matrix(series) = output else { panic!("{expr} is a range") };
    (series.iter().map(|raw| raw.times.len()).sum(), engine.store().warning_texts())
}

pub(crate) fn mirror(store: &Store, url: &str, now_ms: i64) -> RedisMirror {
    mirror_with(store, RedisConfig::at(url.to_owned()), now_ms)
}

pub(crate) fn mirror_with(store: &Store, config: RedisConfig, now_ms: i64) -> RedisMirror {
    let parts = MirrorParts { store, registry: None, stopping: Arc::default(), now_ms, clock: now };
    RedisMirror::new(config, parts).unwrap()
}

pub(crate) fn start(dir: &Path, url: &str) -> Broker {
    start_with(dir, url, &[])
}

pub(crate) fn start_with(dir: &Path, url: &str, more: &[&str]) -> Broker {
    Broker::start(settings(dir, url, more)).unwrap()
}

/// The configuration of a broker that a test starts.
pub(crate) fn settings(dir: &Path, url: &str, more: &[&str]) -> BrokerConfig {
    let dir = dir.to_str().unwrap();
    let args = ["--dir", dir, "--broker-listen", "127.0.0.1:0", "--store", url];
    let args: Vec<String> = args.iter().chain(more).map(|a| (*a).to_owned()).collect();
    let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
    strobe_broker::config::parse(&settings, None, false).unwrap()
}

pub(crate) fn ask(broker: &Broker, path: &str) -> (u16, String) {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    send(
        broker,
        ApiRequest {
            method: "GET".into(),
            path: path.into(),
            query: query.into(),
            ..ApiRequest::default()
        },
    )
}

pub(crate) fn send(broker: &Broker, request: ApiRequest) -> (u16, String) {
    let answer = broker.api(request);
    (answer.status, String::from_utf8(answer.body).unwrap())
}

/// How often Redis was given a command.
pub(crate) fn commands(server: &Server, name: &str) -> u64 {
    let mut redis = server.connect();
    let text: String = redis::cmd("INFO").arg("commandstats").query(&mut redis).unwrap();
    let line = text.lines().find_map(|l| l.strip_prefix(&format!("cmdstat_{name}:calls=")));
    line.and_then(|rest| rest.split(',').next()?.parse().ok()).unwrap_or(0)
}

/// One column of host 7.
pub(crate) fn load() -> Schema {
    let labels = Labels::default();
    let column = Column { name: "node_load1".into(), labels, kind: ColumnKind::Gauge { scale: 2 } };
    Schema { section: "load".into(), columns: vec![column] }
}

/// Rows of host 7 with these numbers, a second apart, committed.
pub(crate) fn write_rows(writer: &mut StoreWriter, seqs: std::ops::Range<u64>, from_ms: i64) {
    rows_of(writer, seqs, from_ms, Durability::Wal);
}

/// The same of class `wal+redis`.
pub(crate) fn write_copied_rows(
    writer: &mut StoreWriter,
    seqs: std::ops::Range<u64>,
    from_ms: i64,
) {
    rows_of(writer, seqs, from_ms, Durability::WalRedis);
}

fn rows_of(writer: &mut StoreWriter, seqs: std::ops::Range<u64>, from_ms: i64, class: Durability) {
    writer.schema(&load()).unwrap();
    writer.host(HostId(7), "node", "a", &Labels::of(&[("rack", "r1")])).unwrap();
    for seq in seqs {
        writer.frame_of(&load_row(seq, from_ms), class).unwrap();
    }
    writer.commit(from_ms).unwrap();
}

/// Appends rows without a commit, until the writer has room for only `rows_left` more.
pub(crate) fn fill_backlog(writer: &mut StoreWriter, rows_left: usize, from_ms: i64) {
    writer.schema(&load()).unwrap();
    let row = load_row(0, from_ms);
    let room = std::iter::repeat_with(|| writer.frame(&row)).take_while(Result::is_ok).count();

    writer.discard();
    (rows_left..room).for_each(|_| writer.frame(&row).unwrap());
}

fn load_row(seq: u64, from_ms: i64) -> Bytes {
    let header = FrameHeader {
        kind: FrameKind::Row,
        host: HostId(7),
        boot: BootId(1),
        seq: Seq(seq),
        wall_ns: (from_ms + i64::try_from(seq).unwrap() * 1000) * 1_000_000,
        boottime_ns: 0,
        schema: load().id(),
    };
    let mut slot = [0; FRAME_BYTES_MAX];
    let row = RowPayload { values: &[150], valid: &[1], scores: &[] };
    let length = seal_row(&mut slot, &header, &row).unwrap();
    Bytes::copy_from_slice(&slot[..length])
}
