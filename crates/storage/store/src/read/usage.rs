//! Counts which metrics and labels the series of a time range have.

use super::finder::SeriesFinder;
use crate::labels::METRIC_NAME;
use crate::{CompiledMatcher, LabelMatcher, Store, StoreError, TimeRange};
use foldhash::HashMap;
use serde::Serialize;
use std::borrow::Borrow;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// What uses a store's series. Each list has the largest entries, in descending order.
#[derive(Debug)]
pub struct SeriesUsage {
    /// All series.
    pub series: u64,
    /// The distinct pairs of a label's name and value.
    pub label_pairs: u64,
    /// The series of each metric.
    pub series_by_metric: Vec<UsageEntry>,
    /// The distinct values of each label.
    pub values_by_label: Vec<UsageEntry>,
    /// The length of each label's name and value, summed over the series.
    pub bytes_by_label: Vec<UsageEntry>,
    /// The series of each `name=value`.
    pub series_by_pair: Vec<UsageEntry>,
}

/// One line of a list in [`SeriesUsage`].
#[derive(Debug, Serialize)]
pub struct UsageEntry {
    name: String,
    value: u64,
}

impl Store {
    /// Counts this store's own series that match and may have samples in `range`.
    ///
    /// # Errors
    /// A pattern is invalid.
    pub fn series_usage(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        limit: usize,
    ) -> Result<SeriesUsage, StoreError> {
        let compiled = matchers.iter().map(CompiledMatcher::new).collect::<Result<Vec<_>, _>>()?;
        let mut counts: HashMap<Box<str>, HashMap<Box<str>, u64>> = HashMap::default();
        let mut count =
            |name: &str, value: &str| match counts.get_mut(name).and_then(|it| it.get_mut(value)) {
                Some(series) => *series += 1,
                None => _ = counts.entry(name.into()).or_default().insert(value.into(), 1),
            };

        // A finder keeps its lists, so each source gets a new one.
        for source in self.sources_for(&compiled) {
            let mut finder = SeriesFinder::new(&self.shared.schemas, &compiled, range, usize::MAX);
            let Some(found) = finder.find_in(&source, None)? else { continue };
            for location in finder.list(&found).iter() {
                let series = location.name();
                let inherited =
                    found.source_labels.0.iter().filter(|(name, _)| series.value(name).is_none());
                count(METRIC_NAME, series.metric());
                series.labels().chain(inherited).for_each(|(name, value)| count(name, value));
            }
        }

        let metrics = || counts.get(METRIC_NAME).into_iter().flatten();
        let pairs = counts.iter().flat_map(|(name, values)| {
            values.iter().map(move |(value, series)| ([&**name, "=", value], *series))
        });
        let bytes = counts.iter().map(|(name, values)| {
            (
                [&**name],
                values
                    .iter()
                    .map(|(value, series)| (name.len() + value.len()) as u64 * series)
                    .sum(),
            )
        });
        Ok(SeriesUsage {
            series: metrics().map(|(_, series)| series).sum(),
            label_pairs: counts.values().map(|values| values.len() as u64).sum(),
            series_by_metric: largest(
                metrics().map(|(metric, series)| ([&**metric], *series)),
                limit,
            ),
            values_by_label: largest(
                counts.iter().map(|(name, values)| ([&**name], values.len() as u64)),
                limit,
            ),
            bytes_by_label: largest(bytes, limit),
            series_by_pair: largest(pairs, limit),
        })
    }
}

/// Takes the parts of each entry's name, and its value.
fn largest<S: Ord + Borrow<str>, const N: usize>(
    entries: impl Iterator<Item = ([S; N], u64)>,
    limit: usize,
) -> Vec<UsageEntry> {
    let mut kept = BinaryHeap::new();
    for (name, value) in entries {
        kept.push((Reverse(value), name));
        if kept.len() > limit {
            kept.pop();
        }
    }
    kept.into_sorted_vec()
        .into_iter()
        .map(|(Reverse(value), name)| UsageEntry { name: name.concat(), value })
        .collect()
}
