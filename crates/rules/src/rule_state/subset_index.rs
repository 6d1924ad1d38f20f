//! Finds the entries whose labels a series has all of, without comparing them in pairs.

use super::round::labels_agree;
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

    /// Returns whether an entry agrees with `labels` wherever both have a value, but has further labels.
    pub(super) fn has_extension_of(&self, labels: &SeriesLabels) -> bool {
        let is_longer = |names: &[String]| names.iter().any(|name| labels.value(name).is_empty());
        let longer = self.by_names.iter().filter(|(names, _)| is_longer(names));
        longer.flat_map(|(_, entries)| entries.keys()).any(|entry| labels_agree(entry, labels))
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
