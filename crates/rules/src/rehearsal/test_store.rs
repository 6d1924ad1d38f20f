//! A real store in a temporary directory, filled with made-up history.

use crate::rule_file::RuleFile;
use strobe_promql::QueryEngine;
use strobe_store::{OpenedStore, RemoteSeries, StoreConfig, StoreWriter};
use strobe_test_support::TestDir;
use strobe_wire::schema::Labels;

pub(crate) struct TestStore {
    pub(crate) engine: QueryEngine,
    writer: StoreWriter,
    _dir: TestDir,
}

impl TestStore {
    pub(crate) fn new(name: &str, raw_retention_ms: i64) -> Self {
        let dir = TestDir::new(name);
        let config =
            StoreConfig { free_bytes_min: 0, raw_retention_ms, ..StoreConfig::at(dir.clone()) };
        let OpenedStore { store, writer, .. } = OpenedStore::open(config, START_MS).unwrap();
        Self { engine: QueryEngine::new(store), writer, _dir: dir }
    }

    /// Stores a series, written as a selector, with one value for each `step_ms` from [`START_MS`] on.
    pub(crate) fn put(
        &mut self,
        series: &str,
        step_ms: i64,
        values: impl IntoIterator<Item = Option<f64>>,
    ) {
        let matchers = strobe_promql::selector(series).unwrap().into_iter();
        let labels = Labels::new(matchers.map(|matcher| (matcher.name, matcher.value)).collect());
        let samples =
            (0..).zip(values).filter_map(|(step, value)| Some((START_MS + step * step_ms, value?)));
        self.writer.samples(&[RemoteSeries { labels, samples: samples.collect() }]).unwrap();
        self.writer.commit(START_MS).unwrap();
    }

    /// Seals, rolls up and removes all that is due at `now_ms`.
    pub(crate) fn settle(&mut self, now_ms: i64) {
        for now_ms in [now_ms, now_ms + HOUR_MS] {
            self.writer.windows_kept(self.writer.wal_closed());
            self.writer.settle(now_ms).unwrap();
        }
    }
}

/// Returns a file with one group of these rules, each in YAML's flow style without its braces.
pub(crate) fn file_of(rules: &[&str]) -> RuleFile {
    let text = format!("groups: [{{name: g, rules: [{{{}}}]}}]", rules.join("}, {"));
    RuleFile::parse("rules.yml", text.as_bytes()).unwrap()
}

/// Returns a number in `0..1` that looks random and depends only on its arguments.
pub(crate) fn noise(seed: u32, step: u32) -> f64 {
    let mix = |bits: u32| (bits ^ (bits >> 15)).wrapping_mul(0x9e37_79b1);
    f64::from(mix(mix(mix(seed + 1) ^ step))) / 4_294_967_296.0
}

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;
/// Monday, 1 January 2024, at midnight in UTC.
pub(crate) const START_MS: i64 = 1_704_067_200_000;
