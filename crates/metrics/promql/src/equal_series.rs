//! Merges series that have the same labels in two sources, such as a host that was installed anew.
//!
//! Their columns are merged by time, the earlier source winning where both have a sample. If both write at the same
//! time, the result carries a warning. Only the source with the latest sample can end the series by a stale marker.

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::pieces::LeafPiece;
use crate::read_plan::{ReadPlan, ScannedColumn};
use crate::reduce::without_stale;
use crate::step_values::is_absent;
use crate::value::{RawSeries, SeriesLabels, StepSeries, Vector};
use crate::windows::WindowBounds;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use strobe_store::{RollupRow, SelectedPart};

impl Evaluation<'_> {
    /// Reads the series with these labels again, and reduces each after merging it. The result is sorted by labels.
    pub(crate) fn scan_merged(
        &self,
        piece: &LeafPiece,
        wanted: &BTreeSet<SeriesLabels>,
    ) -> Result<Vector, QueryError> {
        let mut found = Vector::new();
        let mut bounds = WindowBounds::default();
        let mut reduce = |labels, column: ScannedColumn<'_>| {
            let Some(values) = column.reduce(&piece.leaf, &self.meter, self.notes, &mut bounds)?
            else {
                return Ok(());
            };
            let series = StepSeries { labels, values };
            self.meter.memory.charge(series.bytes())?;
            found.push(series);
            Ok::<_, QueryError>(())
        };

        let is_wanted = |labels: &SeriesLabels| wanted.contains(labels);
        if let Some(step_ms) = piece.plan.tier.step_ms() {
            for (labels, rows) in self.read_merged_rows(piece, is_wanted)? {
                reduce(labels, ScannedColumn::RollupRows(&rows, step_ms))?;
            }
        } else {
            for raw in self.read_merged(&piece.parts, &piece.plan, is_wanted)? {
                reduce(raw.labels, ScannedColumn::Samples(&raw.times, &raw.values))?;
            }
        }
        Ok(found)
    }

    /// Reads raw samples into memory, and merges series with equal labels. The result is sorted by labels.
    pub(crate) fn read_merged(
        &self,
        parts: &[SelectedPart],
        plan: &ReadPlan,
        is_wanted: impl Fn(&SeriesLabels) -> bool + Sync,
    ) -> Result<Vec<RawSeries>, QueryError> {
        let scanned = self.scan_parts(parts, plan, |position, column| {
            let ScannedColumn::Samples(times, values) = column else { return Ok(None) };
            self.meter.spend(times.len())?;
            let Some(labels) = Some(position.labels()).filter(&is_wanted) else { return Ok(None) };
            self.meter.memory.charge(labels.bytes() + size_of_val(times) + size_of_val(values))?;
            Ok(Some(RawSeries { labels, times: times.to_vec(), values: values.to_vec() }))
        })?;

        let mut indices: HashMap<SeriesLabels, usize> = HashMap::with_capacity(scanned.len());
        let mut all: Vec<RawSeries> = Vec::with_capacity(scanned.len());
        let mut contested = None;
        for raw in scanned {
            let index = *indices.entry(raw.labels.clone()).or_insert(all.len());
            match all.get_mut(index) {
                Some(first) => {
                    if contested.is_none() && are_concurrent(first, &raw) {
                        contested = Some(raw.labels.clone());
                    }
                    merge(first, &raw);
                }
                None => all.push(raw),
            }
        }
        self.warn_of_two_senders(contested);

        all.sort_by(|a, b| a.labels.cmp(&b.labels));
        Ok(all)
    }

    /// Like [`Self::read_merged`], for a piece of rollups.
    pub(crate) fn read_merged_rows(
        &self,
        piece: &LeafPiece,
        is_wanted: impl Fn(&SeriesLabels) -> bool + Sync,
    ) -> Result<BTreeMap<SeriesLabels, Vec<RollupRow>>, QueryError> {
        let scanned = self.scan_parts(&piece.parts, &piece.plan, |position, column| {
            let ScannedColumn::RollupRows(rows, _) = column else { return Ok(None) };
            self.meter.spend(rows.len())?;
            let Some(labels) = Some(position.labels()).filter(&is_wanted) else { return Ok(None) };
            self.meter.memory.charge(labels.bytes() + size_of_val(rows))?;
            Ok(Some((labels, rows.to_vec())))
        })?;

        let mut all: BTreeMap<SeriesLabels, Vec<RollupRow>> = BTreeMap::new();
        let mut contested = None;
        for (labels, rows) in scanned {
            let Some(known) = all.get_mut(&labels) else {
                all.insert(labels, rows);
                continue;
            };
            if merge_rows(known, rows) > SHARED_ROWS_MAX {
                contested.get_or_insert(labels);
            }
        }
        self.warn_of_two_senders(contested);
        Ok(all)
    }

    fn warn_of_two_senders(&self, contested: Option<SeriesLabels>) {
        if let Some(labels) = contested {
            self.store.note(format!("two senders write the series {labels}, and their samples are mixed; give each a label of its own"));
        }
    }
}

/// Returns whether two sources write a series side by side. One that takes over from the other, as a reinstalled
/// host does, or one that repeats the other's samples, is no conflict.
fn are_concurrent(first: &RawSeries, second: &RawSeries) -> bool {
    let first = without_stale(&first.times, &first.values);
    let second = without_stale(&second.times, &second.values);

    let mut gaps_entered = 0;
    let mut last_gap = 0;
    for (time, value) in second.times.iter().zip(&second.values) {
        match first.times.binary_search(time) {
            Ok(at) if first.values.get(at).is_some_and(|it| it.to_bits() != value.to_bits()) => {
                return true;
            }
            Err(gap) if gap > last_gap && gap < first.times.len() => {
                gaps_entered += 1;
                last_gap = gap;
            }
            _ => {}
        }
    }
    gaps_entered > 1
}

fn merge(first: &mut RawSeries, second: &RawSeries) {
    let mut pairs: Vec<(i64, f64)> = Vec::new();
    for (source, other) in [(&*first, second), (second, &*first)] {
        let kept = indices_to_keep(source, other).into_iter();
        pairs.extend(kept.map(|index| (source.times[index], source.values[index])));
    }

    // The sort is stable: at equal times the first source's sample stays in front, and is the one kept.
    pairs.sort_by_key(|pair| pair.0);
    pairs.dedup_by_key(|pair| pair.0);
    (first.times, first.values) = pairs.into_iter().unzip();
}

/// Selects the samples of `source`, less the stale markers that it wrote after `other` had taken over.
fn indices_to_keep(source: &RawSeries, other: &RawSeries) -> Vec<usize> {
    let other_times = without_stale(&other.times, &other.values).times;
    let mut latest_ms = None;
    let mut kept = Vec::with_capacity(source.times.len());
    for (index, (&time_ms, &value)) in source.times.iter().zip(&source.values).enumerate() {
        if is_absent(value) {
            let earlier_count = other_times.partition_point(|other_ms| *other_ms <= time_ms);
            if other_times[..earlier_count].last().copied() > latest_ms {
                continue;
            }
        } else {
            latest_ms = Some(time_ms);
        }
        kept.push(index);
    }
    kept
}

/// Adds the rows of another source. Returns for how many steps both had different samples.
fn merge_rows(rows: &mut Vec<RollupRow>, other: Vec<RollupRow>) -> usize {
    rows.extend(other);
    rows.sort_by_key(|row| row.end_ms);

    let mut shared = 0;
    rows.dedup_by(|second, first| {
        if second.end_ms != first.end_ms {
            return false;
        }
        let fields = |row: &RollupRow| [row.min, row.max, row.sum, row.count].map(f64::to_bits);
        if fields(first) != fields(second) {
            shared += usize::from(first.count >= 1.0 && second.count >= 1.0);
            *first = combined(first, second);
        }
        true
    });
    shared
}

/// Adds up two rows of one step.
fn combined(a: &RollupRow, b: &RollupRow) -> RollupRow {
    // The source that goes on has the last value, even if the marker of the other was written later.
    let recency = |row: &RollupRow| (!is_absent(row.last), row.last_ms.unwrap_or(row.end_ms));
    let later = if recency(b) > recency(a) { b } else { a };
    let with_samples = [a, b].into_iter().filter(|row| row.count >= 1.0);
    RollupRow {
        first_ms: with_samples.map(|row| row.first_ms).min().flatten(),
        last_ms: a.last_ms.zip(b.last_ms).map(|(a, b)| a.max(b)),
        min: a.min.min(b.min),
        max: a.max.max(b.max),
        sum: a.sum + b.sum,
        count: a.count + b.count,
        // Which of their samples come first is not known.
        course: if a.count < 1.0 { b.course } else { a.course.filter(|_| b.count < 1.0) },
        ..*later
    }
}

/// One source that takes over from another shares a row with it, and another when it hands back.
const SHARED_ROWS_MAX: usize = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_of_two_sources_merge_by_time() {
        let raw = |times: &[i64], values: &[f64]| RawSeries {
            labels: SeriesLabels::default(),
            times: times.to_vec(),
            values: values.to_vec(),
        };
        let mut first = raw(&[1, 3, 5], &[1.0, 3.0, 5.0]);
        merge(&mut first, &raw(&[2, 3, 9], &[20.0, 30.0, 90.0]));
        assert_eq!(first, raw(&[1, 2, 3, 5, 9], &[1.0, 20.0, 3.0, 5.0, 90.0]));

        // The first source's markers come at and after the second's sample. The second's own marker ends the series.
        let stale = crate::step_values::ABSENT;
        let mut first = raw(&[1, 2, 3], &[1.0, stale, stale]);
        merge(&mut first, &raw(&[2, 4], &[20.0, stale]));
        assert_eq!(first.times, [1, 2, 4]);
        assert_eq!(first.values[..2], [1.0, 20.0]);
    }
}
