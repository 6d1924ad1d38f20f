//! Reads a selector in pieces: runs of steps that use one tier, and of raw samples only a few days at a time.
//!
//! ```text
//! steps   ├── hours ──┼──── minutes ────┼─ raw ─┼─ raw ─┼─ raw ─┤
//! ```
//!
//! Every step is computed within one piece, so cutting changes no result. Each piece is selected here and at the peers
//! by itself. If a peer then says that its tier begins later, the steps before that time become another piece.

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::pushdown::PartialAggregation;
use crate::read_plan::{ReadPlan, TierChoice};
use crate::reduce::LeafReduction;
use crate::runs::EvaluatedRun;
use crate::selector::{HistogramParts, Selection};
use crate::tier::Tier;
use crate::value::Vector;
use std::ops::Range;
use strobe_store::{LabelMatcher, SelectedPart, WholeFrom};

/// Some steps of a leaf, and the series that are selected for them.
pub(crate) struct LeafPiece {
    /// The indices of its steps among those of the whole leaf.
    pub(crate) steps: Range<usize>,
    /// The leaf with only those steps.
    pub(crate) leaf: LeafReduction,
    pub(crate) plan: ReadPlan,
    pub(crate) parts: Vec<SelectedPart>,
}

impl LeafPiece {
    /// Returns for each series of a part about which of the piece's steps it will have.
    pub(crate) fn steps_of_series(
        &self,
        part: &SelectedPart,
    ) -> impl Iterator<Item = Range<usize>> {
        part.spans().map(|span| self.leaf.steps_seeing(span))
    }
}

impl Evaluation<'_> {
    /// Has `compute` make a vector, sorted by labels, of each piece of a leaf, and joins those. Where each broker can
    /// compute its own series, or its share of `grouping`, it does so instead.
    pub(crate) fn join_pieces(
        &self,
        matchers: &[LabelMatcher],
        leaf: &LeafReduction,
        grouping: Option<&PartialAggregation>,
        mut compute: impl FnMut(&LeafPiece) -> Result<Vector, QueryError>,
    ) -> Result<Vector, QueryError> {
        let step_count = leaf.timing.steps.count;
        let held = self.meter.memory.held();
        let mut joined = Vector::new();
        let mut join = |steps: Range<usize>, vector: Vector| {
            if steps.len() == step_count {
                joined = vector;
                return Ok(());
            }

            // What the peers have sent and the buffers of the scan are freed with the piece.
            self.join_run(&mut joined, EvaluatedRun { steps, vector }, self.meter.values_max, held)
        };

        // Raw samples are the newest, so this goes back from the last step.
        let mut rest = 0..step_count;
        while self.may_push_down(leaf)
            && let Some(steps) = self.last_raw_piece(leaf, rest.end)
        {
            let Some(vector) =
                self.push_down(matchers, &leaf.with_steps(steps.clone()), grouping.cloned())?
            else {
                break;
            };
            rest.end = steps.start;
            join(steps, vector)?;
        }

        self.each_piece(matchers, leaf, rest, HistogramParts::Refused, &mut |piece| {
            join(piece.steps.clone(), compute(&piece)?)
        })?;
        Ok(joined)
    }

    /// Selects the series of each piece of these steps, and calls `visit` with them. The pieces come in any order.
    pub(crate) fn each_piece(
        &self,
        matchers: &[LabelMatcher],
        leaf: &LeafReduction,
        steps: Range<usize>,
        histograms: HistogramParts,
        visit: &mut dyn FnMut(LeafPiece) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let choice = self.budget.choice_for(leaf, self.options);
        let mut whole_from = self.store.levels_from(leaf.time_range(), None);
        let start_of = |step| leaf.timing.reference_ms(step).saturating_sub(leaf.back_ms());

        let mut pending = vec![steps];
        while let Some(rest) = pending.pop() {
            if rest.is_empty() {
                continue;
            }
            let tier = choice.tier_at(start_of(rest.start), whole_from);
            let is_in_piece = |step: &usize| {
                let is_near =
                    start_of(*step).saturating_sub(start_of(rest.start)) <= raw_span_ms(leaf);
                choice.tier_at(start_of(*step), whole_from) == tier
                    && (tier != Tier::Raw || is_near)
            };
            let end = rest.start + rest.clone().take_while(is_in_piece).count();
            pending.push(end..rest.end);

            // Redis does not cut the rows of other stores, so none may be taken to have raw samples.
            let raw_from_ms = if self.store.has_redis() { i64::MAX } else { whole_from.raw_ms };
            let mut plan = ReadPlan::new(&leaf.with_steps(rest.start..end), tier, raw_from_ms);
            if tier == Tier::Raw && choice.can_coarsen() {
                plan.samples_max = self.samples_for_piece(rest.len().div_ceil(end - rest.start));
            }
            let Selection { parts, whole_from: stated } =
                self.select(matchers, &plan, histograms)?;

            // The horizons only rise, so the steps that this tier cannot answer after all are the first ones.
            whole_from.raw_ms = whole_from.raw_ms.max(stated.raw_ms);
            whole_from.minutes_ms = whole_from.minutes_ms.max(stated.minutes_ms);
            let is_answered = |step: &usize| choice.tier_at(start_of(*step), whole_from) == tier;
            let steps = (rest.start..end).find(is_answered).unwrap_or(end)..end;
            pending.push(rest.start..steps.start);
            if steps.is_empty() || parts.is_empty() {
                continue;
            }

            self.note_tier(choice, start_of(steps.start), whole_from);
            visit(LeafPiece { leaf: leaf.with_steps(steps.clone()), steps, plan, parts })?;
        }
        Ok(())
    }

    /// Returns the piece of raw samples that ends before the step `end`, as far as this store can tell.
    fn last_raw_piece(&self, leaf: &LeafReduction, end: usize) -> Option<Range<usize>> {
        let start_of = |step| leaf.timing.reference_ms(step).saturating_sub(leaf.back_ms());
        let last_start_ms = start_of(end.checked_sub(1)?);
        let whole_from = self.store.levels_from(leaf.time_range(), None);
        let choice = self.budget.choice_for(leaf, self.options);

        let is_in_piece = |step: &usize| {
            let is_near = last_start_ms.saturating_sub(start_of(*step)) <= raw_span_ms(leaf);
            is_near && choice.tier_at(start_of(*step), whole_from) == Tier::Raw
        };
        Some((0..end).rev().take_while(is_in_piece).last()?..end)
    }

    /// Returns how many samples the first of so many pieces may have. Beyond that, the others would most likely exceed
    /// the query's limit, and the attempt ends before it has done all that work in vain.
    fn samples_for_piece(&self, pieces: usize) -> u64 {
        let left = self.limits.samples_max.saturating_sub(self.samples_scanned());
        let share = left / u64::try_from(pieces).unwrap_or(u64::MAX);
        share.saturating_mul(UNEVEN_PIECES_FACTOR).max(self.limits.samples_max / CHEAP_PIECE_SHARE)
    }

    /// Tells the user if a window that starts at `start_ms` is answered from rollups, and why.
    fn note_tier(&self, choice: TierChoice, start_ms: i64, whole_from: WholeFrom) {
        let tier = choice.tier_at(start_ms, whole_from);
        if choice.is_coarsened_at(start_ms, whole_from) {
            self.notes.add_approximation(tier, OVER_BUDGET);
        } else if start_ms < whole_from.raw_ms {
            self.notes.add_expiry(tier, whole_from.raw_ms);
        }
    }
}

/// Returns how far apart the first and last steps of a piece of raw samples may be. The windows of neighbouring pieces
/// overlap, so long ones make long pieces.
fn raw_span_ms(leaf: &LeafReduction) -> i64 {
    RAW_SPAN_MS_MIN.max(leaf.back_ms().saturating_mul(WINDOWS_PER_PIECE))
}

const OVER_BUDGET: &str = "finer data would exceed broker.query_samples or broker.query_memory";
/// Four days of one series at 1 s take 11 MB while they are scanned.
const RAW_SPAN_MS_MIN: i64 = 4 * 86_400_000;
const WINDOWS_PER_PIECE: i64 = 8;
/// A piece may have so many times its share of the samples, since series come and go.
const UNEVEN_PIECES_FACTOR: u64 = 2;
/// A piece with less than the limit divided by this is always read.
const CHEAP_PIECE_SHARE: u64 = 10;
