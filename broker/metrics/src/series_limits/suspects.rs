//! Finds the metric and the label that make new series, from a small sample of recent ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use strobe_promql::NAME;
use strobe_wire::schema::Labels;

/// The last few of a sender's new series. The oldest is dropped.
#[derive(Debug, Default)]
pub(super) struct SeriesSample(VecDeque<SampledSeries>);

/// A series without the text of its values, which may be long.
#[derive(PartialEq, Eq, Debug)]
struct SampledSeries {
    metric: String,
    labels: Vec<SampledLabel>,
}

#[derive(PartialEq, Eq, Debug)]
struct SampledLabel {
    name: String,
    value_hash: u64,
    value_bytes: usize,
}

/// The metric with the most series in a sample, and its label with the most values.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct SeriesSuspect {
    metric: String,
    label: String,
}

impl SeriesSample {
    /// Adds a few of one request's series, evenly spaced, so that the sample spans several requests.
    pub(super) fn add(&mut self, series: &[&Labels]) {
        for labels in series.iter().step_by(series.len().div_ceil(PER_REQUEST_MAX).max(1)) {
            // A refused series comes again with every scrape, and is still only one.
            let sampled = SampledSeries::of(labels);
            self.0.retain(|other| *other != sampled);
            if self.0.len() == SERIES_MAX {
                self.0.pop_front();
            }
            self.0.push_back(sampled);
        }
    }

    /// Returns the suspect, if there is any series. Values in `more` help to tell which label varies.
    pub(super) fn suspect(&self, more: &Self) -> Option<SeriesSuspect> {
        let mut by_metric: BTreeMap<&str, usize> = BTreeMap::new();
        self.0.iter().for_each(|series| *by_metric.entry(&series.metric).or_default() += 1);

        // Of equally frequent metrics, the newest is the one that the sender is being refused.
        let metric = &self.0.iter().max_by_key(|series| by_metric[series.metric.as_str()])?.metric;
        let of_metric = self.0.iter().chain(&more.0).filter(|series| series.metric == *metric);

        let mut values: BTreeMap<&str, BTreeSet<(usize, u64)>> = BTreeMap::new();
        for label in of_metric.flat_map(|series| &series.labels) {
            values.entry(&label.name).or_default().insert((label.value_bytes, label.value_hash));
        }

        // Ids are long, so length decides between labels with equally many values.
        let widest = values.iter().max_by_key(|(_, values)| (values.len(), values.last().copied()));
        let are_names_new = 1 < by_metric.len() && by_metric.len() == self.0.len();
        let label = match widest {
            Some((name, values)) if 1 < values.len() || !are_names_new => *name,
            _ => NAME,
        };
        Some(SeriesSuspect { metric: metric.clone(), label: label.to_owned() })
    }
}

impl SampledSeries {
    fn of(labels: &Labels) -> Self {
        let label = |(name, value): &(String, String)| SampledLabel {
            name: name.clone(),
            value_hash: BuildHasherDefault::<DefaultHasher>::default().hash_one(value),
            value_bytes: value.len(),
        };
        Self {
            metric: labels.value(NAME).unwrap_or_default().chars().take(NAME_CHARS_MAX).collect(),
            labels: labels.0.iter().filter(|(name, _)| name != NAME).map(label).collect(),
        }
    }
}

impl fmt::Display for SeriesSuspect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Names are the sender's text, and go into the log.
        write!(f, "metric {}, label {}", self.metric.escape_debug(), self.label.escape_debug())
    }
}

const SERIES_MAX: usize = 64;
const PER_REQUEST_MAX: usize = 16;
const NAME_CHARS_MAX: usize = 256;
