//! Counts lines by their service, level and shape, in bounded memory, and groups the shapes into patterns.
//!
//! A table that is full first replaces its shapes by their patterns, which loses no line. If that frees too little, it
//! drops the rarest rows and counts their lines as ungrouped.

use super::abridged;
use super::pattern_shape::PatternShape;
use crate::cluster::encoding::{Encode, encode_fields};
use foldhash::HashMap;
use foldhash::quality::RandomState;
use std::cmp::Reverse;
use std::hash::BuildHasher;
use strobe_log_patterns::{CountedShape, LineShape, group};
use strobe_wire::logs::{LogEntry, LogLevel};

#[derive(Debug, Default)]
pub(super) struct ShapeTable {
    rows: Vec<ShapeRow>,
    /// Indexes into `rows`, by a hash of the service, the level and the shape.
    by_shape: HashMap<u64, usize>,
    /// The same by a hash of the service and a line. A compact block repeats one line for each of its templates.
    by_text: HashMap<u64, usize>,
    /// Seeded at random, so that nobody can write lines whose hashes collide.
    hasher: RandomState,
    /// About the size of the rows in a message.
    bytes: usize,
    /// Set once grouping has failed to make room, because it is slow and would fail again.
    is_incompressible: bool,
    ungrouped_lines: u64,
}

/// The contents of a table.
pub(crate) struct ShapeRows {
    pub(super) rows: Vec<ShapeRow>,
    pub(super) ungrouped_lines: u64,
}

/// The lines of one service that have one shape, or one pattern.
#[derive(Debug, Default)]
pub(super) struct ShapeRow {
    pub(super) service: String,
    pub(super) text: String,
    pub(super) lines: u64,
    /// The highest level among the lines.
    pub(super) level: LogLevel,
    pub(super) steps: StepLines,
    pub(super) samples: Vec<String>,
}

/// The lines of a pattern, and the shapes that it was made of.
pub(super) struct PatternRow {
    pub(super) row: ShapeRow,
    pub(super) shapes: Vec<PatternShape>,
}

/// The steps that have lines, in order. Most rare shapes have one, for which a tree would take ten times the memory.
#[derive(Debug, Default)]
pub(super) struct StepLines(pub(super) Vec<PatternStep>);

/// The lines of a pattern in one step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PatternStep {
    /// Counted from the query's origin.
    pub index: u32,
    /// At least 1.
    pub lines: u64,
}

encode_fields!(ShapeRows: rows, ungrouped_lines);
encode_fields!(ShapeRow: service, text, lines, level, steps, samples);

impl ShapeTable {
    pub(super) fn add_line(&mut self, service: &str, entry: &LogEntry<'_>, step: u32) {
        let text_hash = self.hasher.hash_one((service, entry.level as u8, entry.text));
        let known = self.by_text.get(&text_hash).copied();
        let index = known.unwrap_or_else(|| self.add_text(service, entry, text_hash));

        let row = &mut self.rows[index];
        row.lines += 1;
        let is_new = row.steps.add(PatternStep { index: step, lines: 1 });
        self.bytes += if is_new { STEP_BYTES } else { 0 };
        self.make_room();
    }

    /// Adds the table of other lines.
    pub(super) fn merge(&mut self, other: ShapeRows) {
        self.ungrouped_lines += other.ungrouped_lines;
        for row in other.rows {
            self.add_row(row);
            self.make_room();
        }
    }

    pub(super) fn into_shapes(self) -> ShapeRows {
        ShapeRows { rows: self.rows, ungrouped_lines: self.ungrouped_lines }
    }

    /// Returns one row for each pattern of each service, and of each level if `levels_stay_apart`. The largest is first.
    pub(super) fn into_patterns(self, levels_stay_apart: bool) -> Vec<PatternRow> {
        let mut patterns = grouped(self.rows, levels_stay_apart);
        patterns.sort_by(|PatternRow { row: a, .. }, PatternRow { row: b, .. }| {
            (Reverse(a.lines), &a.service, &a.text).cmp(&(Reverse(b.lines), &b.service, &b.text))
        });
        patterns
    }

    /// Returns how many lines were dropped for lack of room.
    pub(super) fn ungrouped_lines(&self) -> u64 {
        self.ungrouped_lines
    }

    fn add_text(&mut self, service: &str, entry: &LogEntry<'_>, text_hash: u64) -> usize {
        let LogEntry { text, level, .. } = *entry;
        let shape = LineShape::of(text);
        let known =
            self.by_shape.get(&self.hasher.hash_one((service, level as u8, shape.text()))).copied();
        let index = known.unwrap_or_else(|| {
            self.add_row(ShapeRow {
                service: service.to_owned(),
                text: shape.text().to_owned(),
                level,
                ..ShapeRow::default()
            })
        });

        let row = &mut self.rows[index];
        if row.samples.len() < SAMPLES_MAX {
            self.bytes += text.len().min(SAMPLE_BYTES_MAX);
            row.add_sample(abridged(text, SAMPLE_BYTES_MAX));
        }
        if self.by_text.len() >= TEXTS_MAX {
            self.by_text.clear();
        }
        self.by_text.insert(text_hash, index);
        index
    }

    fn add_row(&mut self, row: ShapeRow) -> usize {
        let hash = self.hasher.hash_one((row.service.as_str(), row.level as u8, row.text.as_str()));
        let index = *self.by_shape.entry(hash).or_insert(self.rows.len());
        if let Some(known) = self.rows.get_mut(index) {
            self.bytes = self.bytes.saturating_sub(known.bytes());
            known.absorb(row);
        } else {
            self.rows.push(row);
        }
        self.bytes += self.rows[index].bytes();
        index
    }

    #[inline]
    fn make_room(&mut self) {
        if self.rows.len() > ROWS_MAX || self.bytes > BYTES_MAX {
            self.shrink();
        }
    }

    fn shrink(&mut self) {
        let mut rows = std::mem::take(&mut self.rows);
        if !self.is_incompressible {
            let before = rows.len();
            rows = grouped(rows, true).into_iter().map(|pattern| pattern.row).collect();
            self.is_incompressible = rows.len() > before - before / 4;
        }
        self.by_shape.clear();
        self.by_text.clear();
        self.bytes = 0;

        rows.sort_by_key(|row| Reverse(row.lines));
        for row in rows {
            if self.rows.len() < ROWS_MAX / 2 && self.bytes < BYTES_MAX / 2 {
                self.add_row(row);
            } else {
                self.ungrouped_lines += row.lines;
            }
        }
    }
}

impl ShapeRow {
    fn absorb(&mut self, other: Self) {
        self.lines += other.lines;
        self.level = self.level.max(other.level);
        for step in other.steps.0 {
            self.steps.add(step);
        }
        other.samples.into_iter().for_each(|sample| self.add_sample(sample));
    }

    fn add_sample(&mut self, sample: String) {
        if self.samples.len() < SAMPLES_MAX && !self.samples.contains(&sample) {
            self.samples.push(sample);
        }
    }

    fn bytes(&self) -> usize {
        let samples: usize = self.samples.iter().map(String::len).sum();
        ROW_BYTES + self.service.len() + self.text.len() + samples + STEP_BYTES * self.steps.0.len()
    }
}

impl StepLines {
    /// Returns whether the step is new.
    #[inline]
    fn add(&mut self, step: PatternStep) -> bool {
        let place = self.0.binary_search_by_key(&step.index, |known| known.index);
        match place {
            Ok(known) => self.0[known].lines += step.lines,
            Err(gap) => self.0.insert(gap, step),
        }
        place.is_err()
    }
}

impl Encode for StepLines {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.len().put(out);
        for PatternStep { index, lines } in &self.0 {
            index.put(out);
            lines.put(out);
        }
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        let steps = (0..usize::take(input)?)
            .map(|_| Some(PatternStep { index: u32::take(input)?, lines: u64::take(input)? }));
        steps.collect::<Option<_>>().map(Self)
    }
}

/// Services are grouped apart, so that a pattern does not depend on what else the query selects.
fn grouped(mut rows: Vec<ShapeRow>, levels_stay_apart: bool) -> Vec<PatternRow> {
    let level = |row: &ShapeRow| levels_stay_apart.then_some(row.level);
    let is_same_group = |a: &ShapeRow, b: &ShapeRow| a.service == b.service && level(a) == level(b);
    rows.sort_by(|a, b| (&a.service, level(a), &a.text).cmp(&(&b.service, level(b), &b.text)));
    rows.dedup_by(|later, kept| {
        let is_same_shape = is_same_group(later, kept) && later.text == kept.text;
        is_same_shape.then(|| kept.absorb(std::mem::take(later))).is_some()
    });

    let mut patterns = Vec::new();
    for shapes in rows.chunk_by_mut(is_same_group) {
        let service = shapes[0].service.clone();
        let counted = |row: &ShapeRow| CountedShape {
            shape: LineShape::from_text(&row.text),
            count: row.lines,
        };

        for found in group(&Vec::from_iter(shapes.iter().map(counted))) {
            let mut pattern =
                ShapeRow { service: service.clone(), text: found.text, ..ShapeRow::default() };

            // Samples of different shapes show best what varies.
            for &member in found.members.iter().take(SAMPLES_MAX) {
                shapes[member].samples.iter().take(1).for_each(|it| pattern.add_sample(it.clone()));
            }
            let mut members = Vec::new();
            for member in found.members {
                let mut shape = std::mem::take(&mut shapes[member]);
                let text = std::mem::take(&mut shape.text);
                members.push(PatternShape::new(text, shape.samples.clone()));
                pattern.absorb(shape);
            }
            patterns.push(PatternRow { row: pattern, shapes: members });
        }
    }
    patterns
}

const ROWS_MAX: usize = 30_000;
/// Within the limit on a message between brokers.
const BYTES_MAX: usize = 12 << 20;
const ROW_BYTES: usize = 32;
const STEP_BYTES: usize = 8;
/// A text is repeated only within its block, and a small table stays in the processor's cache.
const TEXTS_MAX: usize = 7_000;
const SAMPLES_MAX: usize = 3;
const SAMPLE_BYTES_MAX: usize = 600;
