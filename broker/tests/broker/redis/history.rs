//! Stores and clusters with a long history, for the tests of replacements and drains.

use crate::redis::brokers::operate;
use crate::redis::support::{Server, ask, drive, mirror, wait, wall_ms};
use serde_json::Value;
use std::path::Path;
use strobe_broker::Broker;
use strobe_promql::{Deadline, QueryEngine, QueryLimits, QueryOutput};
use strobe_store::redis::RedisMirror;
use strobe_store::{OpenedStore, RemoteSeries, Store, StoreConfig, StoreWriter};
use strobe_test_support::TestDir;
use strobe_wire::schema::Labels;

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;

/// A store with its mirror, on a clock that the test sets.
pub(crate) struct MirroredStore {
    pub(crate) store: Store,
    pub(crate) writer: StoreWriter,
    pub(crate) mirror: Option<RedisMirror>,
}

/// The values of an instant query, and its warnings.
#[derive(PartialEq, Debug)]
pub(crate) struct Answer {
    pub(crate) values: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

impl MirroredStore {
    /// Opens a store that keeps raw samples for so many days, and has no Redis.
    pub(crate) fn local(dir: &Path, raw_days: i64, now_ms: i64) -> Self {
        let config = StoreConfig {
            free_bytes_min: 0,
            raw_retention_ms: raw_days * DAY_MS,
            ..StoreConfig::at(dir.to_owned())
        };
        let OpenedStore { store, writer, .. } = OpenedStore::open(config, now_ms).unwrap();
        Self { store, writer, mirror: None }
    }

    pub(crate) fn open(dir: &Path, server: &Server, now_ms: i64) -> Self {
        let mut opened = Self::local(dir, 7, now_ms);
        opened.attach(server, now_ms);
        opened
    }

    pub(crate) fn attach(&mut self, server: &Server, now_ms: i64) {
        drive(self.mirror.insert(mirror(&self.store, &server.url(), now_ms)), now_ms);
    }

    /// Writes 199 samples of 1 and one of 99 to the series `x`, a second apart.
    pub(crate) fn write(&mut self, start_ms: i64, now_ms: i64) {
        let labels = Labels::of(&[("__name__", "x"), ("job", "j"), ("instance", "a")]);
        let sample = |n: i64| (start_ms + n * 1000, if n == 70 { 99.0 } else { 1.0 });
        let samples = (0..200).map(sample).collect();
        self.writer.samples(&[RemoteSeries { labels, samples }]).unwrap();
        self.writer.commit(now_ms).unwrap();
    }

    /// Seals, rolls up, copies and removes whatever is due.
    pub(crate) fn settle(&mut self, now_ms: i64) {
        for now_ms in [now_ms, now_ms + 3_000] {
            self.writer.windows_kept(Some(u64::MAX));
            self.writer.settle(now_ms).unwrap();
            if let Some(mirror) = &mut self.mirror {
                drive(mirror, now_ms);
                mirror.pass(now_ms);
            }
        }
    }

    pub(crate) fn ask(&self, expr: &str, at_ms: i64) -> Answer {
        let engine = QueryEngine::new(self.store.for_query());
        let output = engine.instant(expr, at_ms, &QueryLimits::usual(), Deadline::never());
        let values = match output.unwrap() {
            QueryOutput::Vector(found) => found.iter().map(|it| it.1.value.to_string()).collect(),
            other => vec![format!("{other:?}")],
        };
        Answer { values, warnings: engine.store().warning_texts() }
    }
}

impl Answer {
    /// One value, and no warning.
    pub(crate) fn of(value: u32) -> Self {
        Self { values: vec![value.to_string()], warnings: Vec::new() }
    }

    pub(crate) fn at(broker: &Broker, expr: &str, at_ms: i64) -> Self {
        let path = format!("/api/v1/query?query={expr}&time={}", at_ms / 1000);
        let body: Value = serde_json::from_str(&ask(broker, &path).1).unwrap();
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        Self {
            values: list(&body["data"]["result"]).iter().map(|it| text(&it["value"][1])).collect(),
            warnings: list(&body["warnings"]).iter().map(text).collect(),
        }
    }
}

/// The start of today.
pub(crate) fn today_ms() -> i64 {
    wall_ms() / DAY_MS * DAY_MS
}

/// Gives a broker's state directory one batch of samples for each of these ages, all rolled up.
pub(crate) fn prefill(dir: &Path, raw_days: i64, ages_days: &[i64]) {
    let now_ms = today_ms() - DAY_MS;
    let mut store = MirroredStore::local(&dir.join("store"), raw_days, now_ms);
    for age in ages_days {
        store.write(today_ms() - age * DAY_MS + 1000, now_ms);
    }
    store.settle(now_ms + HOUR_MS);
}

/// Makes one cluster of these brokers. Their ids follow their order.
pub(crate) fn form_cluster(first: &Broker, dirs: &[TestDir]) {
    operate(&dirs[0], "init", "");
    for dir in &dirs[1..] {
        let token = operate(&dirs[0], "token", "lifetime_ms=60000");
        operate(dir, "join", &format!("seed={}&token={}", first.quic_addr(), token.trim()));
    }
    wait("every broker has shards", || {
        members(&dirs[0]).iter().filter(|it| Some(40) < it["shards"].as_u64()).count() == dirs.len()
    });
}

pub(crate) fn members(dir: &Path) -> Vec<Value> {
    let status: Value = serde_json::from_str(&operate(dir, "status", "")).unwrap();
    status["members"].as_array().unwrap().clone()
}

/// Waits until a broker answers without a warning, and returns that answer.
pub(crate) fn complete_answer(broker: &Broker, expr: &str) -> Answer {
    let mut answer = Answer::of(0);
    wait("an answer without warnings", || {
        answer = Answer::at(broker, expr, today_ms());
        answer.warnings.is_empty()
    });
    answer
}
