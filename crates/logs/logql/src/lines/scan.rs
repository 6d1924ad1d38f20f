//! Finds the first lines of a query on each broker, and merges them.

use super::line::ResultLine;
use crate::cluster::coverage::{CoverageMap, CoverageTask};
use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::{QueryRun, TaskCost};
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::engine::parse_log_query;
use crate::error::LogQueryError;
use crate::stages::Pipeline;
use crate::syntax::ast::LogExpr;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use strobe_log_store::{ArrivalCursor, EntryContent, LogStream, ScanOrder};
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::{EntryKey, LogLabel};

/// Asks for the first lines of a log query, in the order of their keys.
#[derive(Clone)]
pub(crate) struct LineTask {
    pub(crate) query: String,
    /// Takes the place of the query's selector, and matches only the stream with exactly these labels.
    pub(crate) stream: Option<Vec<LogLabel>>,
    pub(crate) time_ns: Range<i64>,
    pub(crate) is_backward: bool,
    pub(crate) after: Option<EntryKey>,
    pub(crate) limit: usize,
    /// Lines that are closer than this to the previous result are skipped.
    pub(crate) interval_ns: u64,
}

/// One broker's lines.
pub(crate) struct LineAnswer {
    lines: Vec<PlacedLine>,
    /// Whether the scan ended at a limit.
    has_more: bool,
    arrival: ArrivalCursor,
}

/// A line with the position at which its entry begins.
pub(crate) struct PlacedLine {
    pub(crate) start: u64,
    pub(crate) line: ResultLine,
}

/// The first lines of all brokers together.
pub(crate) struct MergedLines {
    pub(crate) lines: Vec<PlacedLine>,
    pub(crate) has_more: bool,
    /// Where a tail continues on each broker that answered.
    pub(crate) arrivals: BTreeMap<u64, ArrivalCursor>,
}

/// What a response still has room for.
pub(crate) struct LineRoom {
    pub(crate) lines: usize,
    pub(crate) bytes: usize,
}

/// Shares one copy of a stream's labels among its lines.
#[derive(Default)]
pub(crate) struct StreamLabelCache(foldhash::HashMap<u64, Arc<[LogLabel]>>);

encode_fields!(LineTask: query, stream, time_ns, is_backward, after, limit, interval_ns);
encode_fields!(LineAnswer: lines, has_more, arrival);
encode_fields!(PlacedLine: start, line);

impl LineTask {
    /// Returns a task for the newest lines of a query.
    pub(crate) fn newest(query: &str, time_ns: Range<i64>, limit: usize) -> Self {
        let query = query.to_owned();
        Self { query, stream: None, time_ns, is_backward: true, after: None, limit, interval_ns: 0 }
    }

    /// Runs the task on every broker, and on the archive if the lines may be there.
    pub(crate) fn gather(&self, run: &mut QueryRun<'_>) -> Result<MergedLines, LogQueryError> {
        run.engine.limits.check_lines(self.limit)?;
        let boundary_ns = run.archive_for(&self.time_ns).map(|archive| archive.time_ns().end);
        let Some(boundary_ns) = boundary_ns.filter(|&at| at < self.time_ns.end) else {
            return self.gather_part(run);
        };

        // Most queries have their lines before they get to the other side, and need not wait for it.
        let mut parts = [self.time_ns.start..boundary_ns, boundary_ns..self.time_ns.end];
        if self.is_backward {
            parts.reverse();
        }
        let [first, second] = parts;
        let mut merged = Self { time_ns: first, ..self.clone() }.gather_part(run)?;
        if merged.has_more || merged.lines.len() >= self.limit {
            merged.has_more = self.limit > 0;
            return Ok(merged);
        }
        let limit = self.limit - merged.lines.len();
        let rest = Self { time_ns: second, limit, ..self.clone() }.gather_part(run)?;

        merged.lines.extend(rest.lines);
        let mut room = LineRoom { lines: self.limit, bytes: run.engine.limits.line_bytes_max() };
        let kept = merged.lines.iter().take_while(|placed| room.admit(&placed.line)).count();
        merged.has_more = rest.has_more || kept < merged.lines.len();
        merged.lines.truncate(kept);
        Ok(merged)
    }

    fn gather_part(&self, run: &mut QueryRun<'_>) -> Result<MergedLines, LogQueryError> {
        let matchers = self.parse()?.matchers;
        let selected = CoverageTask { matchers, time_ns: self.time_ns.clone(), sources: None };

        // Copies are rare, and checking a few lines for them costs less than exchanging the coverage of all sources.
        let is_archived = run.archive_for(&self.time_ns).is_some();
        let mut answers = BTreeMap::new();
        if !is_archived {
            answers = run.ask_all(self, TaskCost::Scan)?;
        }
        if is_archived || may_have_copies(&answers, &selected, run)? {
            answers = run.scan_once(self, &selected)?;
        }
        let arrivals = answers.iter().map(|(&broker, answer)| (broker, answer.arrival)).collect();

        // A broker that stopped early may have lines between its last one and the later ones of the others.
        let stopped = answers.values().filter(|answer| answer.has_more);
        let ends = stopped.filter_map(|answer| Some(answer.lines.last()?.line.key));
        let frontier = ends.min_by(|a, b| self.compare([a, b]));

        let mut lines: Vec<_> = answers.into_values().flat_map(|answer| answer.lines).collect();
        lines.sort_by(|a, b| self.compare([&a.line.key, &b.line.key]));
        let found = lines.len();
        let mut room = LineRoom { lines: self.limit, bytes: run.engine.limits.line_bytes_max() };
        let kept = lines.iter().take_while(|placed| {
            frontier.is_none_or(|frontier| self.compare([&placed.line.key, &frontier]).is_le())
                && room.admit(&placed.line)
        });
        lines.truncate(kept.count());

        Ok(MergedLines { has_more: frontier.is_some() || lines.len() < found, lines, arrivals })
    }

    fn parse(&self) -> Result<LogExpr, LogQueryError> {
        let mut log = parse_log_query(&self.query)?;
        if let Some(stream) = &self.stream {
            let equal = |LogLabel { name, value }| LabelMatcher { name, op: MatchOp::Equal, value };
            log.matchers = stream.iter().cloned().map(equal).collect();
        }
        Ok(log)
    }

    fn compare(&self, [a, b]: [&EntryKey; 2]) -> Ordering {
        if self.is_backward { b.cmp(a) } else { a.cmp(b) }
    }
}

impl BrokerTask for LineTask {
    const KIND: TaskKind = TaskKind::Lines;
    const READS_ARCHIVE: bool = true;
    type Answer = LineAnswer;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<LineAnswer, LogQueryError> {
        let log = self.parse()?;
        let pipeline = Pipeline::compile(&log, local.engine.now_ns)?;
        let arrival = local.snapshot.cursor();
        let mut answer = LineAnswer { lines: Vec::new(), has_more: false, arrival };
        if self.limit == 0 {
            return Ok(answer);
        }

        let plan = ScanPlan {
            matchers: &log.matchers,
            time_ns: self.time_ns.clone(),
            filter: &pipeline.store_filter(&log.stages),
            order: if self.is_backward { ScanOrder::Backward } else { ScanOrder::Forward },
            after: self.after,
            content: EntryContent::Full,
        };
        let limits = local.engine.limits;
        let mut room = LineRoom { lines: self.limit, bytes: limits.line_bytes_max() };
        let mut processor = pipeline.processor();
        let mut streams = StreamLabelCache::default();
        local.scan(&plan, |scanned| {
            let time_ns = scanned.placed.entry.time_ns;
            let is_near =
                |it: &PlacedLine| it.line.key.time_ns.abs_diff(time_ns) < self.interval_ns;
            if answer.lines.last().is_some_and(is_near)
                || self.stream.as_ref().is_some_and(|labels| *labels != scanned.stream.labels)
            {
                return Ok(ControlFlow::Continue(()));
            }

            let stream = streams.labels_of(scanned.stream);
            let line = ResultLine::process(&mut processor, stream, scanned.source, &scanned.placed);
            let Some(line) = line else { return Ok(ControlFlow::Continue(())) };
            let is_admitted = room.admit(&line);
            if is_admitted {
                answer.lines.push(PlacedLine { start: scanned.placed.start, line });
            } else if answer.lines.is_empty() {
                // No page could ever get past this line.
                limits.check_output(usize::MAX)?;
            }

            answer.has_more = !is_admitted || room.lines == 0;
            Ok(if answer.has_more { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        Ok(answer)
    }
}

impl LineRoom {
    /// Takes the room for a line. Returns `false` if there is not enough.
    pub(crate) fn admit(&mut self, line: &ResultLine) -> bool {
        let bytes = line.output_bytes();
        let fits = self.lines > 0 && bytes <= self.bytes;
        if fits {
            self.lines -= 1;
            self.bytes -= bytes;
        }
        fits
    }
}

impl StreamLabelCache {
    pub(crate) fn labels_of(&mut self, stream: &LogStream) -> &Arc<[LogLabel]> {
        self.0.entry(stream.id).or_insert_with(|| stream.labels.as_slice().into())
    }
}

/// Returns `false` if no line in the answers is also held by a broker with a lower id.
fn may_have_copies(
    answers: &BTreeMap<u64, LineAnswer>,
    selected: &CoverageTask,
    run: &mut QueryRun<'_>,
) -> Result<bool, LogQueryError> {
    let mut found_above = BTreeMap::new();
    let mut found = CoverageMap::default();
    for (&broker, answer) in answers.iter().rev() {
        if !found.0.is_empty() {
            found_above.insert(broker, found.clone());
        }
        for PlacedLine { start, line } in &answer.lines {
            found.insert(line.key.source, *start..line.key.end);
        }
    }

    let tasks = found_above.iter().map(|(&broker, found)| {
        let sources = Some(found.0.keys().copied().collect());
        (broker, CoverageTask { sources, ..selected.clone() })
    });
    let held = run.ask_each(&tasks.collect())?;
    Ok(found_above.iter().any(|(broker, found)| {
        held.get(broker).is_none_or(|held| held.iter().any(|coverage| found.overlaps(coverage)))
    }))
}
