//! Finds the entries whose labels a series has all of, without comparing them in pairs.

use std::collections::{BTreeMap, HashMap};
use strobe_promql::SeriesLabels;

/// A look-up costs one probe for each combination of label names among the entries.
pub(super) struct SubsetIndex<T> {
    by_names: BTreeMap<Vec<String>, HashMap<SeriesLabels, T>>,
}

impl<T> SubsetIndex<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.by_names.is_empty()
    }

    pub(super) fn subsets_of(&self, labels: &SeriesLabels) -> impl Iterator<Item = &T> {
        self.by_names.iter().filter_map(|(names, entries)| entries.get(&labels.only(names)))
    }
}

impl<T> FromIterator<(SeriesLabels, T)> for SubsetIndex<T> {
    fn from_iter<I: IntoIterator<Item = (SeriesLabels, T)>>(entries: I) -> Self {
        let mut by_names = BTreeMap::<_, HashMap<_, _>>::new();
        for (labels, value) in entries {
            let names: Vec<String> = labels.iter().map(|(name, _)| name.to_owned()).collect();
            by_names.entry(names).or_default().insert(labels, value);
        }
        Self { by_names }
    }
}
