//! Selects among hosts whose labels have changed: each [period](crate::label_history) is a part of its own.
//!
//! Rights follow a host's present labels. They reach the store, and other brokers, among a selector's matchers. So a
//! *mark* precedes them: a matcher that every series satisfies, and that a broker without histories may take as it is.

use super::finder::SeriesFinder;
use super::matching::{CompiledMatcher, LabelMatcher, MatchOp};
use super::selected_part::SelectedPart;
use crate::label_history::LabelPeriod;
use crate::labels::INSTANCE;
use crate::write::head::SeriesSource;
use crate::write::revision::Revision;
use crate::{Store, StoreError, TimeRange};
use std::sync::Arc;
use strobe_wire::sync::lock;

/// A selector's matchers, without its marks.
pub(super) struct CompiledSelector {
    pub(super) matchers: Vec<CompiledMatcher>,
    ignores_history: bool,
}

/// The sources whose labels have changed since a range began, sorted by id, each with its periods in that range.
#[derive(Default)]
pub(super) struct RelabelledSources(Vec<(Arc<SeriesSource>, Vec<LabelPeriod>)>);

impl LabelMatcher {
    /// Returns a mark that has the next `count` matchers test a host's present labels, also for its older samples.
    #[must_use]
    pub fn before_rights(count: usize) -> Self {
        Self { name: MARK.to_owned(), op: MatchOp::NotEqual, value: count.to_string() }
    }

    /// Returns a mark that gives all samples of a host its present labels.
    #[must_use]
    pub fn ignoring_history() -> Self {
        Self { name: MARK.to_owned(), op: MatchOp::NotEqual, value: ALL.to_owned() }
    }
}

impl CompiledSelector {
    pub(super) fn new(all: &[LabelMatcher]) -> Result<Self, StoreError> {
        let mut selector = Self { matchers: Vec::new(), ignores_history: false };
        let mut rights_end = 0;
        for (index, matcher) in all.iter().enumerate() {
            if matcher.name == MARK && matcher.op == MatchOp::NotEqual {
                selector.ignores_history |= matcher.value == ALL;
                let count = matcher.value.parse().unwrap_or(0);
                rights_end = rights_end.max((index + 1).saturating_add(count));
            } else {
                let mut compiled = CompiledMatcher::new(matcher)?;
                compiled.is_right = index < rights_end;
                selector.matchers.push(compiled);
            }
        }
        Ok(selector)
    }

    /// Picks out of `sources`, which are sorted by id.
    pub(super) fn relabelled_among(
        &self,
        sources: impl IntoIterator<Item = Arc<SeriesSource>>,
        range: TimeRange,
    ) -> RelabelledSources {
        let with_periods = |source: Arc<SeriesSource>| {
            let history = source.read().history.clone()?;
            let periods = history.periods.iter().filter(|period| period.range.meets(range));
            (range.start_ms < history.changed_ms()).then(|| (source, periods.cloned().collect()))
        };
        let sources = sources.into_iter().take_while(|_| !self.ignores_history);
        RelabelledSources(sources.filter_map(with_periods).collect())
    }
}

impl RelabelledSources {
    pub(super) fn contains(&self, source: &Arc<SeriesSource>) -> bool {
        let first = self.0.partition_point(|(known, _)| known.id < source.id);
        let mut alike = self.0[first..].iter().take_while(|(known, _)| known.id == source.id);
        alike.any(|(known, _)| Arc::ptr_eq(known, source))
    }

    pub(super) fn periods(
        &self,
    ) -> impl Iterator<Item = (&Arc<SeriesSource>, Option<&LabelPeriod>)> {
        self.0.iter().flat_map(|(source, all)| all.iter().map(move |period| (source, Some(period))))
    }

    /// Replaces their parts by one for each period that matches. `parts` are sorted by source before and after.
    pub(super) fn divide(
        &self,
        parts: &mut Vec<SelectedPart>,
        mut finder: SeriesFinder<'_>,
        selected_at: Revision,
    ) -> Result<(), StoreError> {
        if self.0.is_empty() {
            return Ok(());
        }
        parts.retain(|part| !self.contains(&part.source));
        for (source, period) in self.periods() {
            let Some(found) = finder.find_in(source, period)? else { continue };
            parts.push(SelectedPart {
                selected_at,
                shared_span: Some(found.span()),
                period: period.map_or(TimeRange::ALL, |period| period.range),
                ..SelectedPart::new(source, &found.source_labels, finder.list(&found))
            });
        }
        parts.sort_by_key(|part| part.source.id);
        Ok(())
    }
}

impl Store {
    /// Returns the local ones that may match.
    pub(super) fn relabelled(
        &self,
        selector: &CompiledSelector,
        range: TimeRange,
    ) -> RelabelledSources {
        let changes = lock(&self.shared.relabelled_ms);
        if changes.is_empty() || selector.ignores_history {
            return RelabelledSources::default();
        }
        if selector.matchers.iter().any(|matcher| matcher.required_value(INSTANCE).is_some()) {
            drop(changes);
            return selector.relabelled_among(self.sources_for(&selector.matchers), range);
        }

        let recent = changes.iter().filter(|(_, changed_ms)| range.start_ms < **changed_ms);
        let ids = Vec::from_iter(recent.map(|(id, _)| *id));
        drop(changes);
        selector.relabelled_among(ids.iter().filter_map(|id| self.shared.known_source(*id)), range)
    }
}

/// No series has this label.
const MARK: &str = "__present__";
const ALL: &str = "all";
