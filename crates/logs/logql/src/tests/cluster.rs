//! Several brokers in one process, with a transport whose peers can fail.

use crate::*;
use serde_json::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_log_store::{LogStoreConfig, OpenedLogStore, open};
use strobe_promql::{Deadline, LabelScope};
use strobe_store::NamedBroker;
use strobe_test_support::TestDir;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogRun, LogSourceId, PositionUnit};

pub(super) const SECOND: i64 = 1_000_000_000;
/// The time from which the tests count their seconds.
pub(super) const BASE: i64 = 1_700_000_000 * SECOND;
pub(super) const NOW: i64 = BASE + 1000 * SECOND;

pub(super) struct TestCluster {
    stores: BTreeMap<u64, OpenedLogStore>,
    dir: TestDir,
    /// How many more requests a broker answers before it fails.
    answers_left: RefCell<BTreeMap<u64, usize>>,
    pub(super) requests: RefCell<Vec<Vec<u8>>>,
    pub(super) asker: Cell<u64>,
    pub(super) scope: LabelScope,
    pub(super) limits: LogQueryLimits,
}

impl TestCluster {
    /// Starts the brokers 1 to `count`. Queries go to the last, which keeps no shared position.
    pub(super) fn new(count: u64) -> Self {
        let mut cluster = Self {
            stores: BTreeMap::new(),
            dir: TestDir::in_memory("logql"),
            answers_left: RefCell::default(),
            requests: RefCell::default(),
            asker: Cell::new(count),
            scope: LabelScope::default(),
            limits: LogQueryLimits::usual(),
        };
        (1..=count).for_each(|broker| cluster.start(broker));
        cluster
    }

    /// Starts or restarts a broker.
    pub(super) fn start(&mut self, broker: u64) {
        self.stores.remove(&broker);
        let config = LogStoreConfig {
            retention_ms: 0,
            bytes_max: 0,
            free_bytes_min: 0,
            retention_rules: Vec::new(),
            streams_max: 10_000,
        };
        self.stores.insert(broker, open(&self.dir.join(broker.to_string()), config, NOW).unwrap());
        self.reconnect(broker);
    }

    pub(super) fn fail_after(&self, broker: u64, answers: usize) {
        self.answers_left.borrow_mut().insert(broker, answers);
    }

    pub(super) fn reconnect(&self, broker: u64) {
        self.answers_left.borrow_mut().remove(&broker);
    }

    pub(super) fn append(&mut self, broker: u64, run: &LogRun) {
        let writer = &mut self.stores.get_mut(&broker).unwrap().writer;
        writer.append(run).unwrap();
        writer.commit().unwrap();
    }

    /// Turns the head into a plain segment.
    pub(super) fn seal(&mut self, broker: u64) {
        let opened = self.stores.get_mut(&broker).unwrap();
        opened.writer.seal_now().unwrap();
        opened.maintenance.work(NOW).unwrap();
    }

    pub(super) fn compact(&mut self, broker: u64) {
        let opened = self.stores.get_mut(&broker).unwrap();
        opened.writer.seal_now().unwrap();
        opened.maintenance.compact_all(NOW).unwrap();
    }

    pub(super) fn engine(&self) -> LogEngine<'_> {
        LogEngine {
            store: &self.stores[&self.asker.get()].store,
            broker: self.asker.get(),
            peers: Some(self),
            archive: None,
            recovering_through_ns: None,
            scope: &self.scope,
            limits: self.limits,
            deadline: Deadline::never(),
            now_ns: NOW,
        }
    }

    /// Returns the texts of a log query's lines, oldest first.
    pub(super) fn texts(&self, query: &str) -> Vec<String> {
        texts(&self.engine().page(&page(query)).unwrap().lines)
    }

    pub(super) fn instant(&self, query: &str, second: i64) -> Result<QueryResponse, LogQueryError> {
        let direction = Direction::Backward;
        self.engine().query(&InstantQuery { query, time_ns: at(second), limit: 100, direction })
    }

    /// Returns an instant query's result as `labels value` items.
    pub(super) fn vector(&self, query: &str, second: i64) -> Vec<String> {
        let QueryData::Vector(series) = self.instant(query, second).unwrap().data else { panic!() };
        let describe = |series: &ResultSeries| {
            let labels = series.labels.iter().map(|it| format!("{}={} ", it.name, it.value));
            format!("{}{}", labels.collect::<String>(), series.points[0].value)
        };
        series.iter().map(describe).collect()
    }
}

impl LogPeers for TestCluster {
    fn members(&self) -> Vec<NamedBroker> {
        let others = self.stores.keys().filter(|&&id| id != self.asker.get());
        others.map(|&id| NamedBroker { id, address: format!("host{id}") }).collect()
    }

    fn warnings(&self) -> Vec<strobe_store::Note> {
        Vec::new()
    }

    fn exchange(
        &self,
        requests: Vec<PeerMessage>,
        _: u64,
        _: Deadline<'_>,
        meanwhile: &mut dyn FnMut(),
    ) -> Vec<PeerReply> {
        meanwhile();
        let answer = |PeerMessage { broker, body }| {
            self.requests.borrow_mut().push(body.clone());
            match self.answers_left.borrow_mut().get_mut(&broker) {
                Some(0) => return PeerReply { broker, body: Err("is not connected".to_owned()) },
                Some(left) => *left -= 1,
                None => {}
            }

            // A peer knows the requester's scope and limits only from the message.
            let engine = LogEngine {
                store: &self.stores[&broker].store,
                broker,
                peers: None,
                scope: &LabelScope::default(),
                limits: LogQueryLimits::usual(),
                ..self.engine()
            };
            PeerReply { broker, body: Ok(engine.answer_peer(&body)) }
        };
        requests.into_iter().map(answer).collect()
    }
}

pub(super) fn at(second: i64) -> i64 {
    BASE + second * SECOND
}

/// Returns a run of records that begins at position `start`.
pub(super) fn run_of(labels: &str, source: u128, start: u64, all: &[LogEntry<'_>]) -> LogRun {
    let mut entries = EntryBuffer::default();
    all.iter().for_each(|entry| entries.push(entry));
    let labels = syntax::parse_labels(labels).unwrap();
    LogRun { labels, source: LogSourceId(source), unit: PositionUnit::Records, start, entries }
}

/// Returns a run whose entry at position N has the text N and is at second N.
pub(super) fn numbered(labels: &str, source: u128, positions: Range<u64>) -> LogRun {
    let texts: Vec<_> = positions.clone().map(|position| position.to_string()).collect();
    let entries =
        texts.iter().map(|text| LogEntry::new(at(text.parse().unwrap()), text.as_bytes()));
    run_of(labels, source, positions.start, &entries.collect::<Vec<_>>())
}

/// Like [`numbered`], for a stream whose one demoted label has a value that depends on the position.
pub(super) fn demoted(
    labels: &str,
    source: u128,
    positions: Range<u64>,
    value_of: fn(u64) -> &'static str,
) -> LogRun {
    let mut run = numbered(labels, source, positions.clone());
    let name = strobe_log_store::demoted_names(&run.labels).next().unwrap();
    let mut entries = EntryBuffer::default();
    for (position, entry) in positions.zip(run.entries.iter()) {
        let mut metadata = Vec::new();
        strobe_wire::logs::MetadataField { name, value: value_of(position) }
            .append_to(&mut metadata);
        entries.push(&LogEntry { metadata: strobe_wire::logs::LogMetadata(&metadata), ..entry });
    }
    run.entries = entries;
    run
}

pub(super) fn numbers(positions: Range<u64>) -> Vec<String> {
    positions.map(|position| position.to_string()).collect()
}

pub(super) fn line(second: i64, text: &str) -> LogEntry<'_> {
    LogEntry::new(at(second), text.as_bytes())
}

pub(super) fn texts(lines: &[ResultLine]) -> Vec<String> {
    lines.iter().map(|line| String::from_utf8_lossy(&line.text).into_owned()).collect()
}

pub(super) fn page(query: &str) -> PageQuery<'_> {
    let direction = Direction::Forward;
    PageQuery { query, start_ns: BASE, end_ns: NOW, limit: 1000, direction, after: None }
}

pub(super) fn range(query: &str, seconds: Range<i64>) -> RangeQuery<'_> {
    RangeQuery {
        query,
        start_ns: at(seconds.start),
        end_ns: at(seconds.end),
        step_ns: 10 * SECOND,
        interval_ns: None,
        limit: 100,
        direction: Direction::Forward,
    }
}

pub(super) fn selection(query: &str) -> Selection<'_> {
    Selection { query: Some(query), start_ns: BASE, end_ns: NOW }
}

pub(super) fn parsed(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap()
}

/// Returns the `result` of a response's JSON.
pub(super) fn result(response: &QueryResponse, encoding: LabelEncoding) -> Value {
    parsed(&response.to_json(encoding).unwrap())["data"]["result"].take()
}
