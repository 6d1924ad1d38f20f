//! A sender of remote-write that keeps its own account of what was acknowledged, and asks for all of it in
//! the end.
//!
//! ```text
//!   send ──▶ 2xx: the request's time goes into the ledger ──▶ missing(): asked back, minute by minute
//!        └─▶ anything else: not acknowledged; it may be stored or not
//! ```
//!
//! Each request has one sample for each of its series, at a time of its own, so that a lost, changed or
//! doubled one is seen.

use crate::{escape, http_get};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use strobe_broker::remote_write::encode;
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

/// One sender and its ledger.
#[derive(Debug)]
pub struct LedgerWriter {
    name: String,
    series: usize,
    /// Time (ms) and number of each request that was acknowledged.
    acknowledged: BTreeMap<i64, u64>,
    sent: u64,
    /// Empty for none.
    instance: String,
    last_ms: i64,
}

impl LedgerWriter {
    /// Its series are `ledger{writer=NAME, series="0"…}`.
    #[must_use]
    pub fn new(name: &str, series: usize) -> Self {
        Self {
            name: name.to_owned(),
            series,
            acknowledged: BTreeMap::new(),
            sent: 0,
            instance: String::new(),
            last_ms: 0,
        }
    }

    /// Makes its name the `instance` too, by which a cluster chooses the owner.
    #[must_use]
    pub fn with_instance(self) -> Self {
        Self { instance: self.name.clone(), ..self }
    }

    /// Requests that were acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.acknowledged.len()
    }

    /// Samples that were acknowledged.
    #[must_use]
    pub fn samples(&self) -> usize {
        self.acknowledged.len() * self.series
    }

    /// Sends the next request to the HTTP API at `address`; whether it was acknowledged.
    pub fn send(&mut self, address: &str) -> bool {
        // A time of its own, even where two requests fit into one millisecond.
        self.last_ms = wall_ms().max(self.last_ms + 1);
        self.sent += 1;

        let body = encode(&self.request());
        let status = post_remote_write(address, &body).unwrap_or(0);

        let is_acknowledged = (200..300).contains(&status);
        if is_acknowledged {
            self.acknowledged.insert(self.last_ms, self.sent);
        }
        is_acknowledged
    }

    #[expect(clippy::cast_precision_loss, reason = "the values have 52 bits")]
    fn request(&self) -> Vec<RemoteSeries> {
        (0..self.series)
            .map(|number| {
                let number = number.to_string();
                let value = value_of(self.sent, &number) as f64;
                let pairs = [
                    ("__name__", "ledger"),
                    ("instance", &self.instance),
                    ("series", &number),
                    ("writer", &self.name),
                ];
                RemoteSeries { labels: Labels::of(&pairs), samples: vec![(self.last_ms, value)] }
            })
            .collect()
    }

    /// Asks for all that was acknowledged, and describes what is not there, or not there once.
    ///
    /// # Panics
    /// If a question is not answered.
    #[must_use]
    pub fn missing(&self, address: &str) -> Vec<String> {
        let Some((first_ms, _)) = self.acknowledged.first_key_value() else { return Vec::new() };
        let mut missing = Vec::new();
        let mut from_ms = *first_ms;

        while from_ms <= self.last_ms {
            let until_ms = from_ms + WINDOW_MS;
            let wanted: Vec<(i64, u64)> = self
                .acknowledged
                .range(from_ms..until_ms)
                .map(|(ms, value)| (*ms, *value))
                .collect();
            if !wanted.is_empty() {
                self.compare(address, until_ms - 1, &wanted, &mut missing);
            }
            from_ms = until_ms;
        }
        missing
    }

    /// Compares one window, which ends with `last_ms`, with what the server has of it.
    fn compare(
        &self,
        address: &str,
        last_ms: i64,
        wanted: &[(i64, u64)],
        missing: &mut Vec<String>,
    ) {
        let stored = self.stored(address, last_ms);
        for number in 0..self.series {
            let number = number.to_string();
            let Some(samples) = stored.get(&number) else {
                missing.push(format!("series {number} has nothing in the minute to {last_ms}"));
                continue;
            };
            for (at_ms, request) in wanted {
                let value = &value_of(*request, &number);
                let found: Vec<&u64> =
                    samples.iter().filter(|(ms, _)| ms == at_ms).map(|(_, value)| value).collect();
                if found != [value] {
                    missing.push(format!("series {number} at {at_ms}: {found:?}, not {value}"));
                }
            }
        }
    }

    /// What the server has of the window, by series.
    fn stored(&self, address: &str, last_ms: i64) -> BTreeMap<String, Vec<(i64, u64)>> {
        let expression = format!("ledger{{writer=\"{}\"}}[{WINDOW_MS}ms]", self.name);
        let at = format!("{}.{:03}", last_ms / 1000, last_ms % 1000);
        let path = format!("/api/v1/query?time={at}&query={}", escape(&expression));
        let (status, body) = http_get(address, &path).expect("it answers");
        assert_eq!(status, 200, "{body}");

        let answer: serde_json::Value = serde_json::from_str(&body).expect("JSON");
        let all = answer["data"]["result"].as_array().expect("a matrix");
        all.iter()
            .map(|one| {
                let number = one["metric"]["series"].as_str().expect("its number").to_owned();
                let samples = one["values"].as_array().expect("samples");
                (number, samples.iter().map(sample).collect())
            })
            .collect()
    }
}

/// Equal values would take almost no room in the WAL, and never fill a disk.
fn value_of(request: u64, series: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one((request, series)) >> 12
}

#[expect(clippy::cast_possible_truncation, reason = "milliseconds of this century")]
fn sample(pair: &serde_json::Value) -> (i64, u64) {
    let at_s = pair[0].as_f64().expect("seconds");
    let value = pair[1].as_str().expect("a number as text").parse().expect("a whole number");
    ((at_s * 1000.0).round() as i64, value)
}

/// POSTs a remote-write request; the status of the answer.
///
/// # Errors
/// What the socket says.
pub fn post_remote_write(address: &str, body: &[u8]) -> std::io::Result<u16> {
    let head = format!(
        "POST /api/v1/write HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/x-protobuf\r\n\
         Content-Encoding: snappy\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    stream.write_all(head.as_bytes())?;
    stream.write_all(body)?;

    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0))
}

#[expect(clippy::disallowed_methods, reason = "a real broker stores real times")]
fn wall_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
    i64::try_from(now.as_millis()).expect("before the end of time")
}

/// What one question asks for.
const WINDOW_MS: i64 = 60_000;
