//! Feeds lines to a table that counts or sums them. The pipeline runs once for each class of lines and stream.

use super::task::{LocalScan, ScanPlan};
use crate::engine::LogEngine;
use crate::error::LogQueryError;
use crate::stages::class_memo::ClassMemo;
use std::ops::ControlFlow;
use strobe_log_store::{ClassRequest, ClassedChunk, LineClasses, LogStream, with_demoted};
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::{EntryKey, LogEntry, LogSourceId};

/// A table of lines. It never sees a gap marker.
pub(crate) trait LineAggregate {
    /// What the pipeline makes of a line that passes.
    type Outcome;

    /// Goes to the time of the next lines, and returns whether they count.
    fn seek(&mut self, time_ns: i64) -> bool;

    /// Runs the pipeline.
    fn process(
        &mut self,
        stream: &LogStream,
        entry: &LogEntry<'_>,
    ) -> Result<Option<Self::Outcome>, LogQueryError>;

    fn add(&mut self, outcome: &Self::Outcome, lines: AlikeLines) -> Result<(), LogQueryError>;
}

/// Lines that have one outcome.
#[derive(Clone, Copy)]
pub(crate) struct AlikeLines {
    pub(crate) count: u64,
    /// Their value as a sample, if it is not that of the outcome.
    pub(crate) measure: Option<f64>,
    /// It is [`NO_KEY`] in a scan for classes.
    pub(crate) key: EntryKey,
}

/// The classes of one block on their way into a table.
struct ClassFeed<'a, A: LineAggregate> {
    lines: &'a LineClasses,
    table: &'a mut A,
    engine: &'a LogEngine<'a>,
    memo: ClassMemo<Option<A::Outcome>>,
    /// For each class, its rows in the current chunk.
    row_counts: Vec<u64>,
    /// The classes whose count is not 0.
    counted: Vec<u32>,
    pipeline_runs: u64,
    line_count: u64,
}

impl LocalScan<'_> {
    /// Adds the selected lines to a table: in classes if there is a request for them, and otherwise one by one.
    pub(crate) fn aggregate(
        &mut self,
        plan: &ScanPlan<'_>,
        classes: Option<ClassRequest<'_>>,
        table: &mut impl LineAggregate,
    ) -> Result<(), LogQueryError> {
        let Some(request) = classes.filter(|_| self.archive.is_none()) else {
            return self.add_lines(plan, table);
        };

        // The lines of a stream with demoted labels differ in those, which classes do not show.
        let demoted = [plan.matchers, &[with_demoted(&[])]].concat();
        if self.read_streams(&demoted, plan.time_ns.clone())?.is_empty() {
            return self.add_classes(plan, request, table);
        }
        let is_whole = LabelMatcher { op: MatchOp::Equal, ..with_demoted(&[]) };
        let whole = [plan.matchers, &[is_whole]].concat();
        self.add_classes(&ScanPlan { matchers: &whole, ..plan.clone() }, request, table)?;
        self.add_lines(&ScanPlan { matchers: &demoted, ..plan.clone() }, table)
    }

    fn add_lines(
        &mut self,
        plan: &ScanPlan<'_>,
        table: &mut impl LineAggregate,
    ) -> Result<(), LogQueryError> {
        self.scan(plan, |scanned| {
            let entry = &scanned.placed.entry;
            if !entry.marks.is_gap
                && table.seek(entry.time_ns)
                && let Some(outcome) = table.process(scanned.stream, entry)?
            {
                table.add(&outcome, AlikeLines { count: 1, measure: None, key: scanned.key() })?;
            }
            Ok(ControlFlow::Continue(()))
        })
    }

    fn add_classes(
        &mut self,
        plan: &ScanPlan<'_>,
        request: ClassRequest<'_>,
        table: &mut impl LineAggregate,
    ) -> Result<(), LogQueryError> {
        let engine = self.engine;
        self.scan_classes(plan, request, |lines| {
            let mut feed = ClassFeed {
                lines,
                table,
                engine: &engine,
                memo: ClassMemo::new(lines),
                row_counts: vec![0; lines.class_count()],
                counted: Vec::new(),
                pipeline_runs: 0,
                line_count: 0,
            };
            for chunk in &lines.chunks {
                feed.memo.enter(&chunk.stream);
                if lines.times_ns.is_empty() && lines.measures.is_empty() {
                    feed.add_counts(chunk)?;
                } else {
                    feed.add_rows(chunk)?;
                }
            }
            Ok(feed.line_count)
        })
    }
}

impl<A: LineAggregate> ClassFeed<'_, A> {
    /// Adds a chunk whose rows differ only in their classes.
    fn add_counts(&mut self, chunk: &ClassedChunk) -> Result<(), LogQueryError> {
        if !self.table.seek(chunk.time_ns) {
            return Ok(());
        }
        let classes = &self.lines.classes[chunk.rows.clone()];
        if self.lines.class_count() < FEW_CLASSES && classes.len() > FEW_CLASSES {
            self.count_few_classes(classes);
        } else {
            self.count_classes(classes);
        }
        while let Some(class) = self.counted.pop() {
            let count = std::mem::take(&mut self.row_counts[class as usize]) * chunk.lines_per_row;
            self.add(&chunk.stream, class, AlikeLines { count, measure: None, key: NO_KEY })?;
        }
        Ok(())
    }

    fn count_classes(&mut self, classes: &[u32]) {
        for &class in classes {
            let Some(count) = self.row_counts.get_mut(class as usize) else { continue };
            if *count == 0 {
                self.counted.push(class);
            }
            *count += 1;
        }
    }

    /// Neighbours often have one class, and with a single counter each would wait for the previous one's sum.
    fn count_few_classes(&mut self, classes: &[u32]) {
        // An unselected row falls into the last place, which is no class.
        let mut counters = [[0_u32; COUNTERS_PER_CLASS]; FEW_CLASSES];
        let (groups, rest) = classes.as_chunks::<COUNTERS_PER_CLASS>();
        for group in groups {
            for (lane, &class) in group.iter().enumerate() {
                counters[class as usize % FEW_CLASSES][lane] += 1;
            }
        }
        for ((class, count), lanes) in (0..).zip(&mut self.row_counts).zip(counters) {
            *count = lanes.iter().sum::<u32>().into();
            self.counted.extend((*count > 0).then_some(class));
        }
        self.count_classes(rest);
    }

    fn add_rows(&mut self, chunk: &ClassedChunk) -> Result<(), LogQueryError> {
        let LineClasses { classes, times_ns, measures, .. } = self.lines;
        for row in chunk.rows.clone().filter(|&row| classes[row] != LineClasses::UNSELECTED) {
            if self.table.seek(times_ns.get(row).copied().unwrap_or(chunk.time_ns)) {
                let measure = measures.get(row).copied().filter(|measure| !measure.is_nan());
                self.add(
                    &chunk.stream,
                    classes[row],
                    AlikeLines { count: 1, measure, key: NO_KEY },
                )?;
            }
        }
        Ok(())
    }

    #[inline]
    fn add(
        &mut self,
        stream: &LogStream,
        class: u32,
        alike: AlikeLines,
    ) -> Result<(), LogQueryError> {
        self.line_count += alike.count;
        match self.memo.slot(class) {
            Some(Some(Some(outcome))) => self.table.add(outcome, alike),
            Some(None) => self.add_first_of_class(stream, class, alike),
            _ => Ok(()),
        }
    }

    #[inline(never)]
    fn add_first_of_class(
        &mut self,
        stream: &LogStream,
        class: u32,
        alike: AlikeLines,
    ) -> Result<(), LogQueryError> {
        self.pipeline_runs += 1;
        if self.pipeline_runs.is_multiple_of(super::task::ENTRIES_PER_CLOCK_READ) {
            self.engine.elapsed_ms()?;
        }
        let entry = self.lines.stand_in(class).filter(|entry| !entry.marks.is_gap);
        let outcome = entry.map_or(Ok(None), |entry| self.table.process(stream, &entry))?;
        match self.memo.slot(class).map(|slot| slot.insert(outcome)) {
            Some(Some(outcome)) => self.table.add(outcome, alike),
            _ => Ok(()),
        }
    }
}

const FEW_CLASSES: usize = 64;
const COUNTERS_PER_CLASS: usize = 4;
const _: () = assert!(LineClasses::UNSELECTED as usize % FEW_CLASSES == FEW_CLASSES - 1);
const NO_KEY: EntryKey = EntryKey { time_ns: 0, source: LogSourceId(0), end: 0 };
