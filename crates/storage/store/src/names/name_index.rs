//! An immutable inverted index of the series of some sections.
//!
//! Series are numbered section by section. Neighbours share most labels, so a label is listed for *runs* of series:
//!
//! ```text
//! series         0    1    2  │  3    4    5
//! __name__       a    b────b  │  a    b────b
//! pod            p────p────p  │  q────q────q
//! ```
//!
//! The runs are kept in two orders: by label, to match, and by section, to give the names of what has matched.

use super::label_filter::bits;
use super::{InternedLabel, SeriesKey, SeriesSet, label_hash};
use crate::CompiledMatcher;
use crate::labels::METRIC_NAME;
use foldhash::HashMap;
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::schema::{Labels, Schema};

#[derive(Debug, Default)]
pub(crate) struct NameIndex {
    /// Sorted. A label's position is its number.
    labels: Vec<Arc<InternedLabel>>,
    /// Their values once more, side by side, since a list of values reads them all.
    values: String,
    value_ends: Vec<u32>,
    /// Each name, with the numbers of its labels.
    names: Vec<(String, Range<usize>)>,
    /// Where each label's runs end in `by_label`.
    label_ends: Vec<u32>,
    by_label: Vec<LabelRun>,
    /// Without the labels of sources. Within a section they are in the order of a [`SeriesKey`].
    by_section: Vec<LabelRun>,
    /// Where each section's runs end in `by_section`.
    run_ends: Vec<u32>,
    /// Where each section's series end.
    series_ends: Vec<u32>,
    /// A Bloom filter of the labels. Most indexes lack the very pod or metric that is asked for.
    filter: Vec<u64>,
    /// Two indexes share it only if they have the same metrics and label names.
    pub(crate) outline_hash: u64,
}

/// Collects sections. Until [`Self::finish`], labels are numbered as they appear.
#[derive(Default)]
pub(crate) struct NameIndexBuilder {
    index: NameIndex,
    /// By [`label_hash`], or after a collision by the next free number.
    numbers: HashMap<u64, u32>,
    /// For each label, the position of its last run in `by_label`, and that in `by_section`.
    last_runs: Vec<[usize; 2]>,
}

/// Consecutive series that have a label.
#[derive(Clone, Copy, Debug)]
struct LabelRun {
    label: u32,
    start: u32,
    end: u32,
}

impl NameIndex {
    pub(crate) fn series_count(&self) -> usize {
        self.series_ends.last().map_or(0, |end| *end as usize)
    }

    /// Sections are numbered in the order in which they were added.
    pub(crate) fn series_of(&self, section: usize) -> Range<usize> {
        between(&self.series_ends, section..section + 1)
    }

    pub(crate) fn section_of(&self, series: usize) -> usize {
        self.series_ends.partition_point(|end| *end as usize <= series)
    }

    /// Takes a [`label_hash`].
    pub(crate) fn may_have(&self, hash: u64) -> bool {
        self.filter[filter_word(hash, self.filter.len())] & bits(hash) == bits(hash)
    }

    /// Returns the series that satisfy all matchers, unless there are none.
    pub(crate) fn matching(&self, matchers: &[CompiledMatcher]) -> Option<SeriesSet> {
        let count = self.series_count();
        let mut matching = SeriesSet::of_runs(count, std::iter::once(0..count));
        for matcher in matchers {
            // A series without the label is in no run, so it is the exceptions from its outcome that are listed.
            let takes_absent = matcher.matches("");
            let exceptions = self
                .candidates(matcher)
                .filter(|label| matcher.matches(self.value(*label)) != takes_absent);
            let exceptions = SeriesSet::of_runs(
                count,
                exceptions.flat_map(|label| self.runs_of(label..label + 1)),
            );
            if takes_absent {
                matching.subtract(&exceptions);
            } else {
                matching.intersect(&exceptions);
            }
            if matching.is_empty() {
                return None;
            }
        }
        Some(matching)
    }

    /// Returns each name, with the numbers of its labels.
    pub(crate) fn names(&self) -> impl Iterator<Item = (&str, Range<usize>)> {
        self.names.iter().map(|(name, labels)| (name.as_str(), labels.clone()))
    }

    pub(crate) fn labels_named(&self, name: &str) -> Range<usize> {
        let found = self.names.binary_search_by_key(&name, |(name, _)| name);
        found.map_or(0..0, |at| self.names[at].1.clone())
    }

    pub(crate) fn value(&self, label: usize) -> &str {
        self.values
            .get(between(&self.value_ends, label..label + 1))
            .expect("the ends are those of whole values")
    }

    /// Returns the series that have one of these labels.
    pub(crate) fn runs_of(&self, labels: Range<usize>) -> impl Iterator<Item = Range<usize>> {
        self.by_label[between(&self.label_ends, labels)].iter().map(LabelRun::series)
    }

    /// Returns the names of some series, which ascend.
    pub(crate) fn keys(&self, mut series: &[usize]) -> Box<[SeriesKey]> {
        let mut keys = Vec::with_capacity(series.len());
        let mut labels_by_series: Vec<Vec<u32>> = Vec::new();

        while let Some(&first) = series.first() {
            let section = self.section_of(first);
            let own;
            (own, series) = series.split_at(
                series
                    .iter()
                    .take_while(|found| **found < self.series_ends[section] as usize)
                    .count(),
            );
            labels_by_series.resize_with(own.len().max(labels_by_series.len()), Vec::new);

            for run in &self.by_section[between(&self.run_ends, section..section + 1)] {
                let [start, end] = [run.start, run.end]
                    .map(|bound| own.partition_point(|found| *found < bound as usize));
                labels_by_series[start..end].iter_mut().for_each(|labels| labels.push(run.label));
            }
            for labels in &mut labels_by_series[..own.len()] {
                keys.push(SeriesKey(
                    labels
                        .drain(..)
                        .map(|label| Arc::clone(&self.labels[label as usize]))
                        .collect(),
                ));
            }
        }
        keys.into()
    }

    /// Estimates its memory.
    pub(crate) fn bytes(&self) -> usize {
        let labels = self
            .labels
            .iter()
            .map(|label| LABEL_BYTES + label.pair.0.len() + 2 * label.pair.1.len());
        labels.sum::<usize>() + size_of_val(&self.by_label[..]) + size_of_val(&self.by_section[..])
    }

    /// Returns the labels that a matcher has to be tried on.
    fn candidates(&self, matcher: &CompiledMatcher) -> Range<usize> {
        let named = self.labels_named(&matcher.name);
        let Some(value) = matcher.required_value(&matcher.name) else { return named };
        let found = self.labels[named.clone()].binary_search_by_key(&value, |label| &label.pair.1);
        found.map_or(0..0, |at| named.start + at..named.start + at + 1)
    }
}

impl NameIndexBuilder {
    /// With `only_metric`, the other series get no labels. The index then serves only matchers that require it.
    pub(crate) fn add_section(
        &mut self,
        schema: &Schema,
        source: &Labels,
        only_metric: Option<&str>,
    ) {
        let first_run = self.index.by_section.len();
        let first = position(self.index.series_count());

        for (series, column) in (first..).zip(&schema.columns) {
            if only_metric.is_some_and(|metric| metric != column.name) {
                continue;
            }
            let own = column.labels.0.iter().map(|(name, value)| (name.as_str(), value));
            for (name, value) in [(METRIC_NAME, &column.name)].into_iter().chain(own) {
                let label = self.add_label(name, value, series);
                let [_, last] = &mut self.last_runs[label as usize];
                let own_last = if *last < first_run { usize::MAX } else { *last };
                *last = extend_run(&mut self.index.by_section, own_last, label, series);
            }
            for (name, value) in
                source.0.iter().filter(|(name, _)| column.labels.value(name).is_none())
            {
                self.add_label(name, value, series);
            }
        }
        self.index.series_ends.push(first + position(schema.columns.len()));
        self.index.run_ends.push(position(self.index.by_section.len()));
    }

    pub(crate) fn finish(self) -> NameIndex {
        let mut index = self.index;
        let mut sorted = Vec::from_iter(std::mem::take(&mut index.labels).into_iter().enumerate());
        sorted.sort_unstable_by(|(_, a), (_, b)| a.pair.cmp(&b.pair));

        let mut new_numbers = vec![0; sorted.len()];
        for (number, (old_number, label)) in sorted.into_iter().enumerate() {
            new_numbers[old_number] = position(number);
            match index.names.last_mut().filter(|(name, _)| *name == label.pair.0) {
                Some((_, labels)) => labels.end += 1,
                None => index.names.push((label.pair.0.clone(), number..number + 1)),
            }
            index.values.push_str(&label.pair.1);
            index.value_ends.push(position(index.values.len()));
            index.labels.push(label);
        }
        for runs in [&mut index.by_label, &mut index.by_section] {
            runs.iter_mut().for_each(|run| run.label = new_numbers[run.label as usize]);
            runs.shrink_to_fit();
        }

        index.by_label.sort_unstable_by_key(|run| run.label);
        let end_of = |label: usize| {
            position(index.by_label.partition_point(|run| run.label as usize <= label))
        };
        index.label_ends = (0..index.labels.len()).map(end_of).collect();

        let metrics = index.labels_named(METRIC_NAME);
        for section in 0..index.run_ends.len() {
            let runs = &mut index.by_section[between(&index.run_ends, section..section + 1)];
            runs.sort_unstable_by_key(|run| (!metrics.contains(&(run.label as usize)), run.label));
        }

        let word_count = 1 + index.labels.len() / LABELS_PER_WORD;
        index.filter = vec![0; word_count];
        for label in &index.labels {
            index.filter[filter_word(label.hash, word_count)] |= bits(label.hash);
        }
        let names = index.names.iter().map(|(name, _)| label_hash(name, ""));
        index.outline_hash = names
            .chain(index.labels[metrics].iter().map(|label| label.hash))
            .fold(0, u64::wrapping_add);
        index
    }

    /// Lists a series under a label, and returns the label's number.
    fn add_label(&mut self, name: &str, value: &str, series: u32) -> u32 {
        let labels = &mut self.index.labels;
        let hash = label_hash(name, value);
        let mut slot = hash;
        let label = loop {
            let number = *self.numbers.entry(slot).or_insert_with(|| {
                labels.push(Arc::new(InternedLabel {
                    hash,
                    pair: (name.to_owned(), value.to_owned()),
                }));
                self.last_runs.push([usize::MAX; 2]);
                position(labels.len() - 1)
            });
            let (known_name, known_value) = &labels[number as usize].pair;
            if known_name == name && known_value == value {
                break number;
            }
            slot = slot.wrapping_add(1);
        };

        let [last, _] = &mut self.last_runs[label as usize];
        *last = extend_run(&mut self.index.by_label, *last, label, series);
        label
    }
}

impl LabelRun {
    fn series(&self) -> Range<usize> {
        self.start as usize..self.end as usize
    }
}

/// Adds a series to the run at `last` if that ends just before it, or else to a new one. Returns that run's position.
fn extend_run(runs: &mut Vec<LabelRun>, last: usize, label: u32, series: u32) -> usize {
    if let Some(run) = runs.get_mut(last).filter(|run| run.end == series) {
        run.end += 1;
        return last;
    }
    runs.push(LabelRun { label, start: series, end: series + 1 });
    runs.len() - 1
}

/// Returns what belongs to some items, given where each item ends.
fn between(ends: &[u32], items: Range<usize>) -> Range<usize> {
    let start_of = |item: usize| item.checked_sub(1).map_or(0, |before| ends[before] as usize);
    start_of(items.start)..start_of(items.end)
}

fn filter_word(hash: u64, word_count: usize) -> usize {
    (hash >> 32) as usize % word_count
}

fn position(count: usize) -> u32 {
    u32::try_from(count).expect("the sections, columns and labels of an index are bounded")
}

/// A label without its texts, with glibc's overhead.
const LABEL_BYTES: usize = 140;
/// Under 1 % of the lookups for another label pass.
const LABELS_PER_WORD: usize = 4;
