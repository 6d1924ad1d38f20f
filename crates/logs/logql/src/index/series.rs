//! The streams that a selector matches, and their size.

use super::labels::ListObject;
use crate::cluster::encoding::{encode_fields, put_all};
use crate::cluster::gather::{QueryRun, TaskCost};
use crate::cluster::task::{BrokerTask, LocalScan, TaskKind};
use crate::engine::{LogEngine, Selection, checked_range, parse_log_query};
use crate::error::LogQueryError;
use crate::lines::json::{LabelObject, to_json};
use crate::lines::line::labels_bytes;
use serde::Serialize;
use std::collections::BTreeSet;
use std::ops::Range;
use strobe_wire::logs::LogLabel;

/// The labels of some streams.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SeriesList {
    /// They are sorted and distinct.
    pub streams: Vec<Vec<LogLabel>>,
    /// Why some may be missing.
    pub warnings: Vec<String>,
}

/// The size of some streams, as the index estimates it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct IndexStats {
    /// The number of streams.
    pub streams: usize,
    /// The number of their chunks.
    pub chunks: u64,
    /// The number of their entries.
    pub entries: u64,
    /// The size of their entries.
    pub bytes: u64,
    /// Why some may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Asks for the streams that match any of some selectors.
pub(crate) struct SeriesTask {
    selectors: Vec<String>,
    time_ns: Range<i64>,
}

/// Asks for the size of some streams.
pub(crate) struct StatsTask {
    query: String,
    time_ns: Range<i64>,
}

/// One broker's part of [`IndexStats`].
#[derive(Default)]
pub(crate) struct StatsAnswer {
    /// The hashes of the streams' labels, so that a stream on two brokers counts once.
    streams: Vec<u64>,
    chunks: u64,
    entries: u64,
    bytes: u64,
}

encode_fields!(SeriesTask: selectors, time_ns);
encode_fields!(StatsTask: query, time_ns);
encode_fields!(StatsAnswer: streams, chunks, entries, bytes);

impl LogEngine<'_> {
    /// Returns the streams that match any of the selectors, or all streams if there is no selector.
    ///
    /// # Errors
    /// The selection is invalid or too large, or the store fails.
    pub fn series(
        &self,
        selectors: &[&str],
        time_ns: Range<i64>,
    ) -> Result<SeriesList, LogQueryError> {
        let selectors = if selectors.is_empty() { &[""] } else { selectors };
        let selectors = selectors.iter().map(|&text| text.to_owned()).collect();
        let task = SeriesTask { selectors, time_ns: checked_range(time_ns)? };

        let mut run = QueryRun::new(self);
        let answers = run.ask_all_and_archive(&task, TaskCost::Lookup, &task.time_ns)?;
        let streams: BTreeSet<_> = answers.into_values().flatten().collect();
        self.limits.check_output(streams.iter().map(|labels| labels_bytes(labels)).sum())?;
        Ok(SeriesList { streams: streams.into_iter().collect(), warnings: run.warnings() })
    }

    /// Estimates the size of the selected streams.
    ///
    /// # Errors
    /// The selection is invalid, or the store fails.
    pub fn index_stats(&self, selection: &Selection<'_>) -> Result<IndexStats, LogQueryError> {
        let task = StatsTask { query: selection.text().to_owned(), time_ns: selection.time_ns()? };
        let mut run = QueryRun::new(self);
        let mut stats = IndexStats::default();
        let mut streams = BTreeSet::new();
        for answer in run.ask_all_and_archive(&task, TaskCost::Lookup, &task.time_ns)?.into_values()
        {
            streams.extend(answer.streams);
            stats.chunks = stats.chunks.saturating_add(answer.chunks);
            stats.entries = stats.entries.saturating_add(answer.entries);
            stats.bytes = stats.bytes.saturating_add(answer.bytes);
        }
        Ok(IndexStats { streams: streams.len(), warnings: run.warnings(), ..stats })
    }
}

impl SeriesList {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let streams: Vec<_> = self.streams.iter().map(|labels| LabelObject::new(labels)).collect();
        to_json(&ListObject::new(streams, &self.warnings))
    }
}

impl IndexStats {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

impl BrokerTask for SeriesTask {
    const KIND: TaskKind = TaskKind::Series;
    type Answer = Vec<Vec<LogLabel>>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let mut seen = BTreeSet::new();
        let mut streams = Vec::new();
        let mut bytes = 0;
        for selector in &self.selectors {
            let matchers = parse_log_query(selector)?.matchers;
            for volume in local.streams(&matchers, self.time_ns.clone(), &|_| true)? {
                if seen.insert(volume.stream.id) {
                    bytes += labels_bytes(&volume.stream.labels);
                    local.engine.limits.check_output(bytes)?;
                    streams.push(volume.stream.labels.clone());
                }
            }
        }
        Ok(streams)
    }
}

impl BrokerTask for StatsTask {
    const KIND: TaskKind = TaskKind::Stats;
    type Answer = StatsAnswer;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<StatsAnswer, LogQueryError> {
        let matchers = parse_log_query(&self.query)?.matchers;
        let mut answer = StatsAnswer::default();
        for volume in local.streams(&matchers, self.time_ns.clone(), &|_| true)? {
            answer.streams.push(fingerprint(&volume.stream.labels));
            answer.chunks += volume.chunks;
            answer.entries += volume.entries;
            answer.bytes += volume.bytes;
        }
        Ok(answer)
    }
}

/// Returns the FNV-1a hash of labels, which is the same in every build.
fn fingerprint(labels: &[LogLabel]) -> u64 {
    let mut bytes = Vec::new();
    put_all(labels, &mut bytes);
    let mix = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.into_iter().fold(0xcbf2_9ce4_8422_2325, mix)
}
