//! Gives each column of a row its anomaly score, from a scorer for each column and the previous row.
//!
//! ```text
//! row ─▶ counter: rate since the last row │ gauge: value │ not known: nothing ─▶ scorer ─▶ a byte
//! ```
//!
//! There is no score for a column without a value, nor for a counter that had none in the previous row or
//! has fallen. Rates go by the boot clock, so a step of the wall clock changes none. When a section's
//! columns change, those that stay keep their scorers; new ones start empty, and are quiet at first.
//!
//! The columns named in `HOT` of [`strobe_wire::score`] are scored with all evidence (504 B each,
//! [`HOT_MAX`] a section), the others in brief (64 B each), and [`UNSCORED`] are not scored.

use super::layout::ColumnId;
use super::row::TickTime;
use crate::score::{AnomalyScorer, BriefScorer, to_bits};
use std::collections::HashMap;
use std::time::Duration;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, ColumnKind};
use strobe_wire::score::{ODD, is_hot};

/// Whether columns are scored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ScoringMode {
    /// Every row carries scores.
    #[default]
    On,
    /// Rows are without scores, and there is no anomaly rate.
    Off,
}

/// Counts the scores of one tick, across all sections.
#[derive(Debug)]
pub(super) struct ScoringPass {
    pub(super) now: TickTime,
    /// Columns that could be scored in this tick, and how many of them are odd.
    pub(super) scored: u64,
    pub(super) odd: u64,
}

/// The scorers of a part's columns.
#[derive(Debug, Default)]
pub(super) struct ColumnScorers {
    assignments: Vec<ScorerAssignment>,
    hot: Vec<AnomalyScorer>,
    brief: Vec<BriefScorer>,
    /// The row before.
    before: Vec<u64>,
    before_valid: Vec<u8>,
    before_ns: u64,
    /// The last row's score for each column.
    pub(super) bits: Vec<u8>,
}

/// Which scorer a column has.
#[derive(Clone, Copy, Debug)]
struct ScorerAssignment {
    slot: ScorerSlot,
    kind: ColumnKind,
}

#[derive(Clone, Copy, Debug)]
enum ScorerSlot {
    Unscored,
    Hot(usize),
    Brief(usize),
}

/// The scorers of a section as it was before its columns changed.
#[derive(Default)]
pub(super) struct PreviousScorers<'a> {
    parts: Vec<&'a mut ColumnScorers>,
    /// By series, because a column may move to another part: its part × [`SECTION_COLUMNS_MAX`] + its index.
    places: HashMap<u64, usize>,
}

/// Where a column stood before its section's columns changed.
struct PreviousColumn<'a> {
    scorers: &'a mut ColumnScorers,
    index: usize,
}

impl<'a> PreviousScorers<'a> {
    pub(super) fn add_part(&mut self, columns: &[ColumnId], scorers: &'a mut ColumnScorers) {
        for (place, id) in (self.parts.len() * SECTION_COLUMNS_MAX..).zip(columns) {
            self.places.insert(id.series(), place);
        }
        self.parts.push(scorers);
    }

    fn find(&mut self, column: &Column) -> Option<PreviousColumn<'_>> {
        let place = *self.places.get(&ColumnId::of(column).series())?;
        let scorers = self.parts.get_mut(place / SECTION_COLUMNS_MAX)?;
        Some(PreviousColumn { scorers, index: place % SECTION_COLUMNS_MAX })
    }
}

impl ScoringPass {
    pub(super) fn new(now: TickTime) -> Self {
        Self { now, scored: 0, odd: 0 }
    }

    /// Returns the share of this tick's scored columns that are odd, in ten thousandths.
    pub(super) fn rate(&self) -> Option<u64> {
        (self.odd * 10_000).checked_div(self.scored)
    }
}

impl ColumnScorers {
    /// Makes scorers for `columns`. A column that was in one of the `previous` parts takes its scorer
    /// along.
    pub(super) fn new(columns: &[Column], previous: &mut PreviousScorers<'_>) -> Self {
        let mut scores = Self {
            before: vec![0; columns.len()],
            before_valid: vec![0; columns.len().div_ceil(8)],
            bits: vec![0; columns.len()],
            ..Self::default()
        };

        for (index, column) in columns.iter().enumerate() {
            let slot = scores.assign_scorer(index, column, previous.find(column));
            scores.assignments.push(ScorerAssignment { slot, kind: column.kind });
        }
        scores
    }

    /// Gives a column a scorer: the one that it had, or a new one.
    fn assign_scorer(
        &mut self,
        index: usize,
        column: &Column,
        old: Option<PreviousColumn<'_>>,
    ) -> ScorerSlot {
        if UNSCORED.iter().any(|start| column.name.starts_with(start)) {
            return ScorerSlot::Unscored;
        }

        let (mut hot, mut brief) = (None, None);
        if let Some(PreviousColumn { scorers: old, index: at }) = old {
            match old.assignments.get(at).map(|assignment| assignment.slot) {
                Some(ScorerSlot::Hot(at)) => hot = old.hot.get_mut(at).map(std::mem::take),
                Some(ScorerSlot::Brief(at)) => brief = old.brief.get_mut(at).map(std::mem::take),
                Some(ScorerSlot::Unscored) | None => {}
            }

            // With its last value, a counter has a rate in the very next row.
            if let Some(value) = old.value_before(at) {
                self.before_ns = old.before_ns;
                self.remember(index, Some(value));
            }
        }

        // Full scorers are large, so hot columns beyond the limit get brief ones.
        if is_hot(column) && self.hot.len() < HOT_MAX {
            self.hot.push(hot.unwrap_or_default());
            return ScorerSlot::Hot(self.hot.len() - 1);
        }
        self.brief.push(brief.unwrap_or_default());
        ScorerSlot::Brief(self.brief.len() - 1)
    }

    /// Scores a row into `bits`, and counts the scores in `pass`.
    pub(super) fn score_row(&mut self, values: &[u64], valid: &[u8], pass: &mut ScoringPass) {
        let now = pass.now;

        // Scorers need the wall clock for the hour of the day; rates use the boot clock.
        let wall_s = Duration::from_nanos(u64::try_from(now.wall_ns).unwrap_or(0)).as_secs_f64();
        let passed = Duration::from_nanos(now.boottime_ns.saturating_sub(self.before_ns));
        let passed_s = passed.as_secs_f64();
        self.before_ns = now.boottime_ns;

        for index in 0..self.assignments.len() {
            let Some(assignment) = self.assignments.get(index).copied() else { break };
            let byte = valid.get(index / 8).copied().unwrap_or(0);
            let value = values.get(index).copied().filter(|_| byte >> (index % 8) & 1 == 1);
            let scorer_input =
                value.and_then(|raw| self.scorer_input(index, raw, assignment.kind, passed_s));
            self.remember(index, value);

            let score = match (assignment.slot, scorer_input) {
                (ScorerSlot::Hot(at), Some(value)) => {
                    self.hot.get_mut(at).map(|scorer| scorer.score(wall_s, value))
                }
                (ScorerSlot::Brief(at), Some(value)) => {
                    self.brief.get_mut(at).map(|scorer| scorer.score(value))
                }
                (ScorerSlot::Unscored, _) | (_, None) => None,
            };

            let bits = score.map_or(0, to_bits);
            pass.scored += u64::from(score.is_some());
            pass.odd += u64::from(ODD <= bits);
            if let Some(place) = self.bits.get_mut(index) {
                *place = bits;
            }
        }
    }

    /// Returns what is scored: a gauge's value, or a counter's rate in its raw unit.
    fn scorer_input(&self, index: usize, raw: u64, kind: ColumnKind, passed_s: f64) -> Option<f64> {
        match kind {
            // Scorers do not mind the unit, so the scale is left out.
            ColumnKind::Gauge { .. } => Some(signed_f64(raw.cast_signed())),
            ColumnKind::Float => Some(f64::from_bits(raw)).filter(|value| value.is_finite()),
            ColumnKind::Counter { .. } => {
                // A counter that fell was reset, which is no anomaly.
                let grown = raw.checked_sub(self.value_before(index)?)?;
                (0.0 < passed_s).then(|| as_f64(grown) / passed_s)
            }
        }
    }

    fn value_before(&self, index: usize) -> Option<u64> {
        let byte = self.before_valid.get(index / 8).copied().unwrap_or(0);
        self.before.get(index).copied().filter(|_| byte >> (index % 8) & 1 == 1)
    }

    fn remember(&mut self, index: usize, value: Option<u64>) {
        if let Some(before) = self.before.get_mut(index) {
            *before = value.unwrap_or(0);
        }
        if let Some(byte) = self.before_valid.get_mut(index / 8) {
            let bit = 1 << (index % 8);
            *byte = if value.is_some() { *byte | bit } else { *byte & !bit };
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "a rate's last digits are no anomaly")]
fn as_f64(raw: u64) -> f64 {
    raw as f64
}

#[expect(clippy::cast_precision_loss, reason = "a value's last digits are no anomaly")]
fn signed_f64(raw: i64) -> f64 {
    raw as f64
}

/// The most columns of one section with a full scorer.
const HOT_MAX: usize = strobe_wire::score::COLUMNS_MAX;
/// Prefixes of the metrics that are not scored: time, what never changes, and what the agent reports
/// about itself.
const UNSCORED: [&str; 9] = [
    "node_time_seconds",
    "node_boot_time_seconds",
    "node_timex_",
    "node_uname_info",
    "node_os_",
    "node_dmi_",
    "node_disk_info",
    "node_scrape_collector_",
    "strobe_",
];

#[cfg(test)]
mod tests;
