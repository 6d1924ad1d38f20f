//! `limitk` and `limit_ratio`, which keep some series whatever their values are.

use crate::aggregate::{group_labels, k_as_count};
use crate::error::QueryError;
use crate::step_values::{ABSENT, StepValues};
use crate::value::{SeriesLabels, Vector, count, drop_empty};
use promql_parser::parser::LabelModifier;
use std::collections::HashMap;
use xxhash_rust::xxh64::Xxh64;

/// Keeps the first `k` samples of each group at each step.
pub(crate) fn limit_k(
    mut vector: Vector,
    modifier: Option<&LabelModifier>,
    k: &[f64],
) -> Result<Vector, QueryError> {
    let allowed = k.iter().copied().map(k_as_count).collect::<Result<Vec<_>, _>>()?;
    let mut seen_by_group: HashMap<SeriesLabels, StepValues> = HashMap::new();
    for series in &mut vector {
        let seen = seen_by_group.entry(group_labels(&series.labels, modifier)).or_default();
        seen.cover(series.values.steps(), 0.0);
        for (step, value) in series.values.samples_mut() {
            *seen.slot(step) += 1.0;
            if seen.at(step) > count(allowed[step]) {
                *value = ABSENT;
            }
        }
    }
    Ok(drop_empty(vector))
}

/// Keeps about a share of the series. A negative ratio takes them from the other end.
pub(crate) fn limit_ratio(mut vector: Vector, ratios: &[f64]) -> Result<Vector, QueryError> {
    if ratios.iter().any(|ratio| ratio.is_nan()) {
        return Err(QueryError::Execution("Ratio value is NaN".to_owned()));
    }
    for series in &mut vector {
        let position = position(&series.labels);
        for (step, value) in series.values.samples_mut() {
            let ratio = ratios[step];
            let is_kept = if ratio < 0.0 { position >= 1.0 + ratio } else { position < ratio };
            if !is_kept {
                *value = ABSENT;
            }
        }
    }
    Ok(drop_empty(vector))
}

/// Maps labels to [0, 1] by the hash that Prometheus 3.9 has of them, so that both keep the same series.
#[expect(clippy::cast_precision_loss, reason = "the high bits are enough")]
fn position(labels: &SeriesLabels) -> f64 {
    let mut hash = Xxh64::new(0);
    for text in labels.iter().flat_map(<[&str; 2]>::from) {
        match text.len().to_le_bytes() {
            [short @ ..=254, 0, 0, ..] => hash.update(&[short]),
            [low, middle, high, ..] => hash.update(&[255, low, middle, high]),
        }
        hash.update(text.as_bytes());
    }
    hash.digest() as f64 / u64::MAX as f64
}
