//! Keeps what one team may write from deciding the results about another.
//!
//! A series belongs to each writer whose label scope allows it, since that writer may have made it up. The rule is that
//! a series has a say about another only if every writer of the first could have written the second too. So a series
//! that no limited writer could have sent has a say about all.
//!
//! An engine that is [given owners](crate::QueryEngine::with_owners) evaluates by that rule:
//!
//! - an aggregation has separate groups for each owner, and its results keep the labels that show the owner;
//! - `on` and `ignoring` match a series only with those that have a say about it;
//! - of two series with equal labels one is used, where PromQL would fail the whole query.

use crate::scope::LabelScope;
use crate::series_labels::NAME;
use crate::value::{SeriesLabels, Vector};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The scopes of all limited writers. The default has none. Clones are cheap.
#[derive(Clone, Debug, Default)]
pub struct SeriesOwners {
    scopes: Arc<[LabelScope]>,
    /// The labels that any of them tests.
    names: Arc<[String]>,
}

/// The writers who may have sent a series.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SeriesOwner {
    /// Indexes of scopes, in ascending order.
    writers: Vec<usize>,
    /// The labels without which the series would have other writers.
    labels: SeriesLabels,
}

impl SeriesOwners {
    /// Leaves out the scopes that test only the metric's name, which results do not keep.
    pub fn new(scopes: impl IntoIterator<Item = LabelScope>) -> Self {
        let scopes = scopes.into_iter().filter(|scope| tested_names(scope).next().is_some());
        let scopes: Arc<[LabelScope]> = scopes.collect();
        let names: BTreeSet<String> = scopes.iter().flat_map(tested_names).cloned().collect();
        Self { scopes, names: names.into_iter().collect() }
    }

    /// Returns whether there is no limited writer.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scopes.is_empty()
    }

    /// Returns the writers' scopes.
    #[must_use]
    pub fn scopes(&self) -> &[LabelScope] {
        &self.scopes
    }

    /// Returns the labels that any of the scopes tests.
    #[must_use]
    pub fn tested_names(&self) -> &[String] {
        &self.names
    }

    /// Returns the scopes of the writers who cannot have sent `subject`, and so have no say about it.
    pub fn scopes_without(&self, subject: &SeriesLabels) -> impl Iterator<Item = &LabelScope> {
        self.scopes.iter().filter(|scope| !scope.allows_labels(subject))
    }

    /// Returns whether `evidence` has a say about `subject`.
    #[must_use]
    pub fn may_decide(&self, evidence: &SeriesLabels, subject: &SeriesLabels) -> bool {
        self.scopes
            .iter()
            .all(|scope| !scope.allows_labels(evidence) || scope.allows_labels(subject))
    }

    /// Returns who may have sent a series.
    #[must_use]
    pub fn owner_of(&self, series: &SeriesLabels) -> SeriesOwner {
        let mut writers = Vec::new();
        let mut kept_names = Vec::new();
        for (index, scope) in self.scopes.iter().enumerate() {
            if scope.allows_labels(series) {
                writers.push(index);
                kept_names.extend(tested_names(scope).cloned());
            } else {
                // A series that is outside `team!="bank"` would enter it by losing its label.
                kept_names.extend(scope.excluding_names(series));
            }
        }
        SeriesOwner { writers, labels: series.only(&kept_names) }
    }

    pub(crate) fn split(&self, vector: Vector) -> BTreeMap<SeriesOwner, Vector> {
        // Many series share the tested labels, and each scope is then tried only once.
        let mut by_labels: BTreeMap<SeriesLabels, Vector> = BTreeMap::new();
        for series in vector {
            by_labels.entry(series.labels.only(&self.names)).or_default().push(series);
        }
        let mut by_owner: BTreeMap<SeriesOwner, Vector> = BTreeMap::new();
        for (labels, series) in by_labels {
            by_owner.entry(self.owner_of(&labels)).or_default().extend(series);
        }
        by_owner
    }
}

impl SeriesOwner {
    /// Returns whether some limited writer may have sent the series.
    #[must_use]
    pub fn is_limited(&self) -> bool {
        !self.writers.is_empty()
    }

    /// Returns a number for each of the limited writers.
    #[must_use]
    pub fn writers(&self) -> &[usize] {
        &self.writers
    }

    /// Returns whether its series have a say about those of `subject`.
    #[must_use]
    pub fn may_decide(&self, subject: &Self) -> bool {
        self.writers.iter().all(|writer| subject.writers.contains(writer))
    }

    /// Returns `labels` together with those that show this owner.
    #[must_use]
    pub fn mark(&self, mut labels: SeriesLabels) -> SeriesLabels {
        for (name, value) in self.labels.iter() {
            labels.set(name, value.to_owned());
        }
        labels
    }

    pub(crate) fn label(&self, mut vector: Vector) -> Vector {
        for series in &mut vector {
            series.labels = self.mark(std::mem::take(&mut series.labels));
        }
        vector
    }
}

fn tested_names(scope: &LabelScope) -> impl Iterator<Item = &String> {
    scope.matchers().iter().map(|matcher| &matcher.name).filter(|name| *name != NAME)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise two owners' results could become one, and a writer would have a say about another's.
    #[test]
    fn a_result_has_the_writers_of_its_series_whatever_it_is_grouped_by() {
        let names = ["a", "b", "c"].map(str::to_owned);
        let digits = |number: usize| [number % 3, number / 3 % 3, number / 9];
        let scope = |number: usize| {
            let tests = names.iter().zip(digits(number)).filter(|(_, digit)| *digit != 0);
            let tests = tests.map(|(name, digit)| format!("{name}{}\"x\"", ["", "=", "!="][digit]));
            LabelScope::parse(&Vec::from_iter(tests).join(",")).unwrap()
        };

        for (first, second) in (1..27).flat_map(|first| (1..=first).map(move |it| (first, it))) {
            let owners = SeriesOwners::new([first, second].map(scope));
            for values in (0..27).map(digits) {
                let pairs = names.iter().zip(values).filter(|(_, digit)| *digit != 0);
                let series = SeriesLabels::from_pairs(
                    pairs.map(|(name, digit)| (name.clone(), ["", "x", "y"][digit].to_owned())),
                );
                let owner = owners.owner_of(&series);
                for grouping in [&names[..0], &names[..1], &names[1..], &names[2..], &names[..2]] {
                    let result = owner.mark(series.only(grouping));
                    let writers = owners.owner_of(&result).writers;
                    assert_eq!(writers, owner.writers, "{series} by {grouping:?}, {owners:?}");
                }
            }
        }
    }
}
