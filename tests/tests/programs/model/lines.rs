//! The model of logs: every acknowledged line that no deletion has taken.

use crate::access::client::HttpClient;
use crate::model::query::excusing_warnings;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_tests::{escape, http_get};

/// The time of each line, by its text. No two lines are equal.
#[derive(Clone, Default)]
pub(crate) struct LineMap(pub(crate) BTreeMap<String, i64>);

/// What a broker has found, sorted by text.
pub(crate) struct LineAnswer {
    pub(crate) texts: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

impl LineMap {
    /// Makes up lines of each kind, a second apart. `batch` tells them from all others.
    pub(crate) fn batch(batch: u64, last_ms: i64) -> Self {
        let line = |number| {
            (
                format!("batch={batch} line={number} kind={}", number % KINDS),
                last_ms - number * 1000,
            )
        };
        Self((0..4 * KINDS).map(line).collect())
    }

    /// Returns the status, or 0 if the broker is not there.
    pub(crate) fn push(&self, address: &str) -> u16 {
        // Streams have owners, so it takes many of them to reach all brokers.
        let first = self.0.keys().next().map_or(0, |text| text.bytes().map(u64::from).sum());
        self.push_as(address, first % 64)
    }

    pub(crate) fn push_as(&self, address: &str, stream: u64) -> u16 {
        let values: Vec<_> =
            self.0.iter().map(|(text, ms)| json!([format!("{ms}000000"), text])).collect();
        let body = json!({"streams": [{"stream": {"service_name": "model", "stream": stream.to_string()}, "values": values}]});
        HttpClient::new(address).post_json("/loki/api/v1/push", &body).status
    }

    pub(crate) fn compare(&self, answer: &LineAnswer, time_ms: &Range<i64>, address: &str) {
        let expected = self.0.iter().filter(|(_, ms)| time_ms.contains(ms));
        let expected: Vec<String> = expected.map(|(text, _)| text.clone()).collect();
        assert!(
            answer.texts == expected,
            "{address} finds {} lines instead of {}, without a warning; missing: {:?}; extra: {:?}",
            answer.texts.len(),
            expected.len(),
            expected.iter().find(|text| !answer.texts.contains(text)),
            answer.texts.iter().find(|text| !expected.contains(text)),
        );
    }
}

impl LineAnswer {
    /// Returns `None` if the broker is not there, or answers with an error.
    pub(crate) fn ask(address: &str, time_ms: &Range<i64>) -> Option<Self> {
        let Range { start, end } = time_ms;
        let range = format!("start={start}000000&end={end}000000");
        let path =
            format!("/loki/api/v1/query_range?query={}&limit=5000&{range}", escape(SELECTOR));
        let json: Value = serde_json::from_str(&http_get(address, &path).ok()?.1).ok()?;

        let values = json["data"]["result"]
            .as_array()?
            .iter()
            .flat_map(|it| it["values"].as_array().unwrap());
        let mut texts: Vec<_> = values.map(|value| value[1].as_str().unwrap().to_owned()).collect();
        texts.sort();
        Some(Self { texts, warnings: excusing_warnings(&json) })
    }
}

pub(crate) const SELECTOR: &str = r#"{service_name="model"}"#;
pub(crate) const KINDS: i64 = 5;
