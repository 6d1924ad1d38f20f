//! One call of a tail, on the broker that is asked.

use super::arrivals::{ArrivalAnswer, ArrivalTask, PassedTask};
use super::cursor::{BrokerPosition, TailCursor};
use crate::cluster::coverage::{CoverageMap, CoverageTask};
use crate::cluster::gather::QueryRun;
use crate::engine::{LogEngine, parse_log_query};
use crate::error::LogQueryError;
use crate::lines::json::to_json;
use crate::lines::line::ResultLine;
use crate::lines::scan::{LineRoom, LineTask};
use crate::response::{LabelEncoding, StreamObject, group_streams};
use crate::stages::Pipeline;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use strobe_store::LabelMatcher;
use strobe_wire::logs::{EntryKey, LogSourceId};

/// One call of a tail.
#[derive(Clone, Copy, Debug)]
pub struct TailQuery<'a> {
    /// The log query. It is the same in every call.
    pub query: &'a str,
    /// What the previous call returned, or `None` in the first.
    pub cursor: Option<&'a str>,
    /// The time of the oldest line that the first call may return.
    pub start_ns: i64,
    /// How many of the newest lines the first call returns.
    pub limit: usize,
}

/// What one call of a tail returns.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TailPage {
    /// The new lines, oldest first.
    pub lines: Vec<ResultLine>,
    /// For the next call.
    pub cursor: String,
    /// How many entries, of any stream, were skipped because the tail fell behind.
    pub dropped: u64,
    /// Whether the next call should follow at once.
    pub has_more: bool,
    /// Why lines may be missing. A lasting cause is reported when it begins.
    pub warnings: Vec<String>,
}

#[derive(Serialize)]
struct TailMessage<'a> {
    #[serde(rename = "encodingFlags", skip_serializing_if = "<[_]>::is_empty")]
    encoding_flags: &'static [&'static str],
    streams: Vec<StreamObject<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dropped_entries: Vec<Value>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    warnings: &'a [String],
}

/// One call after the first.
struct TailPoll<'a> {
    run: QueryRun<'a>,
    query: &'a str,
    cursor: TailCursor,
    page: TailPage,
}

impl LogEngine<'_> {
    /// Returns the newest lines of a query, or with a cursor those that have arrived since.
    ///
    /// # Errors
    /// The query or the cursor is invalid, a limit is exceeded, or the store fails.
    pub fn tail(&self, request: &TailQuery<'_>) -> Result<TailPage, LogQueryError> {
        let mut run = QueryRun::new(self);
        let Some(cursor) = request.cursor else { return history(&mut run, request) };

        // The transport's warning came with the history.
        run.notes.warnings.clear();
        let cursor = TailCursor::parse(cursor)?;
        TailPoll { run, query: request.query, cursor, page: TailPage::default() }.complete()
    }
}

impl TailPage {
    /// Returns it as JSON.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }

    /// Returns it as a message of Loki's WebSocket, unless there is nothing to send.
    #[must_use]
    pub fn to_loki_json(&self, encoding: LabelEncoding, now_ns: i64) -> Option<Vec<u8>> {
        if self.lines.is_empty() && self.dropped == 0 && self.warnings.is_empty() {
            return None;
        }

        // The streams and the times of dropped entries are unknown, so one item stands for all.
        let dropped = (self.dropped > 0).then(|| {
            let labels = json!({"strobe_dropped": self.dropped.to_string()});
            json!({"labels": labels, "timestamp": now_ns.to_string()})
        });
        Some(to_json(&TailMessage {
            encoding_flags: encoding.flags(),
            streams: group_streams(&self.lines, encoding),
            dropped_entries: dropped.into_iter().collect(),
            warnings: &self.warnings,
        }))
    }
}

fn history(run: &mut QueryRun<'_>, request: &TailQuery<'_>) -> Result<TailPage, LogQueryError> {
    let task = LineTask::newest(request.query, request.start_ns..i64::MAX, request.limit);
    let merged = task.gather(run)?;

    let time_ns = if request.limit == 0 { run.engine.now_ns } else { request.start_ns };
    let earliest = EntryKey { time_ns, source: LogSourceId(0), end: 0 };
    let floor = merged.lines.first().map_or(earliest, |newest| newest.line.key);
    let mut cursor = TailCursor { brokers: Vec::new(), floor, recent: Vec::new() };
    for broker in run.brokers() {
        let arrival = merged.arrivals.get(&broker).copied();
        let is_silent = arrival.is_none();
        cursor.brokers.push(BrokerPosition {
            arrival,
            is_silent,
            ..cursor.unread(broker, run.engine.now_ns)
        });
    }

    if !run.members.is_empty() {
        let mut shown = CoverageMap::default();
        merged
            .lines
            .iter()
            .for_each(|it| shown.insert(it.line.key.source, it.start..it.line.key.end));
        cursor.remember(shown);
    }
    let lines = merged.lines.into_iter().rev().map(|placed| placed.line).collect();
    Ok(TailPage {
        lines,
        cursor: cursor.to_text(),
        warnings: run.warnings(),
        ..TailPage::default()
    })
}

impl TailPoll<'_> {
    fn complete(mut self) -> Result<TailPage, LogQueryError> {
        let log = parse_log_query(self.query)?;
        let pipeline = Pipeline::compile(&log, self.run.engine.now_ns)?;
        let answers = self.collect_arrivals()?;
        let passed = self.passed_positions(&log.matchers, &answers)?;
        self.show(&pipeline, &answers, passed)?;
        self.advance(&answers);

        self.page.warnings.extend(self.run.warnings());
        Ok(TailPage { cursor: self.cursor.to_text(), ..self.page })
    }

    fn collect_arrivals(&mut self) -> Result<BTreeMap<u64, ArrivalAnswer>, LogQueryError> {
        // A single broker gets an id when it becomes a cluster, and its order of arrival goes on.
        let own_run = self.run.snapshot.cursor().run;
        for position in self.cursor.brokers.iter_mut().filter(|position| position.broker == 0) {
            if position.arrival.is_some_and(|arrival| arrival.run == own_run) {
                position.broker = self.run.engine.broker;
            }
        }
        let brokers = self.run.brokers();
        self.cursor.admit(&brokers, self.run.engine.now_ns);

        let limits = self.run.engine.limits;
        let positions = self.cursor.brokers.iter().filter(|it| brokers.contains(&it.broker));
        let tasks = positions.map(|&position| {
            let entries_max = limits.lines_max / brokers.len();
            let bytes_max = limits.output_bytes_max / EXPANSION_MAX / brokers.len();
            let query = self.query.to_owned();
            (position.broker, ArrivalTask { query, position, entries_max, bytes_max })
        });
        let tasks = tasks.collect();
        self.run.ask_each(&tasks)
    }

    /// Returns the positions, among those of the new entries, that earlier polls have come across.
    fn passed_positions(
        &mut self,
        matchers: &[LabelMatcher],
        answers: &BTreeMap<u64, ArrivalAnswer>,
    ) -> Result<CoverageMap, LogQueryError> {
        let mut tasks = BTreeMap::new();
        for position in self.cursor.brokers.iter().filter(|it| answers.contains_key(&it.broker)) {
            let others = answers.iter().filter(|(broker, _)| **broker != position.broker);
            let keys = others.flat_map(|(_, answer)| &answer.entries).map(|entry| entry.key);
            let (Some(arrival), Some(oldest), Some(newest)) =
                (position.arrival, keys.clone().min(), keys.clone().max())
            else {
                continue;
            };

            let time_ns = oldest.time_ns.saturating_sub(REREAD_NS_MAX)
                ..newest.time_ns.saturating_add(REREAD_NS_MAX);
            let sources = keys.map(|key| key.source).collect::<BTreeSet<_>>().into_iter().collect();
            let selected =
                CoverageTask { matchers: matchers.to_vec(), time_ns, sources: Some(sources) };
            tasks.insert(position.broker, PassedTask { selected, arrival });
        }

        let mut passed = CoverageMap::default();
        for coverage in self.run.ask_each(&tasks)?.into_values().flatten() {
            passed.insert_all(coverage.source, &coverage.positions);
        }
        self.cursor.recent.iter().for_each(|it| passed.insert(it.source, it.positions.clone()));
        Ok(passed)
    }

    /// Adds to the page what the pipeline makes of the entries' new positions.
    fn show(
        &mut self,
        pipeline: &Pipeline,
        answers: &BTreeMap<u64, ArrivalAnswer>,
        mut passed: CoverageMap,
    ) -> Result<(), LogQueryError> {
        let mut room =
            LineRoom { lines: usize::MAX, bytes: self.run.engine.limits.line_bytes_max() };
        let mut processor = pipeline.processor();
        let mut shown = CoverageMap::default();
        for entry in answers.values().flat_map(|answer| &answer.entries) {
            self.run.engine.elapsed_ms()?;
            let source = entry.key.source;
            let whole = entry.placed();
            let passed = passed.0.entry(source).or_default();
            passed.subtract_from(whole, entry.unit, |piece| {
                self.run.notes.has_gap |= piece.entry.marks.is_gap;
                let is_cut = piece.entry.text.len() < whole.entry.text.len();
                if is_cut && !pipeline.line_filter().matches(piece.entry.text) {
                    return;
                }
                match ResultLine::process(&mut processor, &entry.stream, source, &piece) {
                    Some(line) if room.admit(&line) => self.page.lines.push(line),
                    Some(_) => self.page.dropped += 1,
                    None => return,
                }
                shown.insert(source, piece.start..piece.end());
            });
            passed.insert(whole.start..whole.end());
        }

        self.page.lines.sort_by_key(|line| line.key);
        if !self.run.members.is_empty() {
            self.cursor.remember(shown);
        }
        Ok(())
    }

    /// Moves the cursor, and leaves only the failures that are new.
    fn advance(&mut self, answers: &BTreeMap<u64, ArrivalAnswer>) {
        for position in &mut self.cursor.brokers {
            let broker = position.broker;
            let is_silent = self.run.failures.contains_key(&broker);
            if position.is_silent {
                self.run.failures.remove(&broker);
            }
            position.is_silent = is_silent;

            let Some(answer) = answers.get(&broker) else { continue };
            if let (Some(before), Some(after)) = (position.arrival, answer.position.arrival)
                && before.run != after.run
            {
                self.page.warnings.push(format!(
                    "{} restarted: late lines that it stored just before may be missing from this tail",
                    self.run.name_of(broker)
                ));
            }
            *position = BrokerPosition { broker, is_silent, ..answer.position };
            self.page.dropped = self.page.dropped.saturating_add(answer.dropped);
            self.page.has_more |= answer.has_more;
        }
    }
}

/// How much larger than its entries a page may become by parsing, formatting and escaping.
const EXPANSION_MAX: usize = 16;
/// A line without a timestamp of its own gets the time at which it is read, so two copies can differ in it.
const REREAD_NS_MAX: i64 = 3_600_000_000_000;
