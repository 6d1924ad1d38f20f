//! Answers which label names and label values exist.
//!
//! The schemas serve as the index. Each is visited once, however many hosts have it, and no list of series
//! is built. So the cost grows with a fleet's labels, not with its series. Pushed series that have ended are found
//! by [`super::index_search`]. A text counts once one of its series is known to have existed in the range.

use super::finder::{SectionMatch, SeriesFinder};
use super::index_search::GroupMatch;
use super::matching::CompiledMatcher;
use super::presence::PresenceCheck;
use super::relabelled::{CompiledSelector, RelabelledSources};
use super::selected_part::SelectedPart;
use crate::label_history::LabelPeriod;
use crate::labels::METRIC_NAME;
use crate::names::NameRef;
use crate::write::head::SeriesSource;
use crate::write::revision::Revision;
use crate::{LabelMatcher, ScanLimits, Store, StoreError, TimeRange};
use foldhash::{HashSet, HashSetExt};
use indexmap::IndexSet;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::schema::Labels;

/// What is asked about the labels of series.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LabelQuestion {
    /// The label whose values are wanted, or `None` for the names of all labels.
    pub values_of: Option<String>,
    /// Bytes that the answer may have.
    pub bytes_max: usize,
}

/// The names or values found so far, each once.
struct LabelTexts<'a> {
    question: &'a LabelQuestion,
    store: &'a Store,
    range: TimeRange,
    presence: PresenceCheck<'a>,
    /// Each index adds its texts in order, which a stable sort makes use of.
    found: IndexSet<String, foldhash::fast::RandomState>,
    bytes: usize,
    /// The schemas whose own texts have all been found.
    visited: HashSet<u64>,
}

/// A series in which a name or value was seen for the first time.
struct ExampleSeries<'s> {
    source: &'s Arc<SeriesSource>,
    source_labels: &'s Arc<Labels>,
    section: &'s SectionMatch,
    column: usize,
}

impl LabelQuestion {
    /// Checks an answer that was put together from several.
    ///
    /// # Errors
    /// It exceeds `bytes_max`.
    pub fn check_size(&self, texts: &[String]) -> Result<(), StoreError> {
        self.check_bytes(texts.iter().map(|text| text.len() + SEPARATORS).sum())
    }

    fn check_bytes(&self, bytes: usize) -> Result<(), StoreError> {
        if bytes > self.bytes_max {
            Err(StoreError::LabelBytesMax { max: self.bytes_max })
        } else {
            Ok(())
        }
    }
}

impl Store {
    /// Label names, or values of one label, of the series that satisfy all matchers; sorted.
    ///
    /// # Errors
    /// A pattern is invalid, or the answer exceeds `bytes_max`.
    pub fn label_texts(
        &self,
        question: &LabelQuestion,
        matchers: &[LabelMatcher],
        range: TimeRange,
    ) -> Result<Vec<String>, StoreError> {
        self.warn_of_gaps(range);
        let selector = CompiledSelector::new(matchers)?;
        let compiled = &selector.matchers;
        let mut places = self.places_for(compiled, range);
        places.sources.extend(self.peer_sources());

        // Nearly all groups have the same metrics and label names. But a deleted series cannot stand for others.
        let mut texts = LabelTexts::new(self, question, range);
        let takes_examples = !texts.presence.has_deletions();
        if takes_examples
            && compiled.is_empty()
            && question.values_of.as_deref().is_none_or(|name| name == METRIC_NAME)
        {
            let mut seen = HashSet::new();
            places.groups.retain(|group| {
                !range.covers(group.span)
                    || group.index().is_none_or(|index| seen.insert(index.outline_hash))
            });
        }

        let is_about_metrics = takes_examples
            && question.values_of.as_deref() == Some(METRIC_NAME)
            && compiled.iter().all(|matcher| matcher.name == METRIC_NAME);
        let search = if is_about_metrics { Self::search_metrics } else { Self::search_groups };
        search(self, &places.groups, compiled, range, &mut |group| texts.add_group(&group))?;
        let relabelled = [
            self.relabelled(&selector, range),
            selector.relabelled_among(self.peer_sources(), range),
        ];
        texts.search_all(compiled, &places.sources, &relabelled, places.taken_at, &mut |_| {})?;

        let mut found: Vec<String> = texts.found.into_iter().collect();
        found.sort();
        Ok(found)
    }

    /// Selects just enough local series to contain every name or value of the answer.
    pub(crate) fn select_showing(
        &self,
        question: &LabelQuestion,
        matchers: &[LabelMatcher],
        range: TimeRange,
    ) -> Result<Vec<SelectedPart>, StoreError> {
        self.warn_of_gaps(range);
        let mut parts: Vec<SelectedPart> = Vec::new();
        let mut show = |example: ExampleSeries<'_>| {
            let ExampleSeries { source, source_labels, section, column } = example;
            let location = section.series(column);

            // Sources are visited one after the other, so only the last part can be this source's.
            match parts.last_mut().filter(|part| part.source.id == source.id) {
                Some(part) => Arc::make_mut(&mut part.locations).push(location),
                None => {
                    parts.push(SelectedPart::new(source, source_labels, Arc::new(vec![location])));
                }
            }
        };

        let selector = CompiledSelector::new(matchers)?;
        LabelTexts::new(self, question, range).search_all(
            &selector.matchers,
            &self.sources_for(&selector.matchers),
            &[self.relabelled(&selector, range)],
            Revision::default(),
            &mut show,
        )?;
        parts.sort_by_key(|part| part.source.id);
        Ok(parts)
    }

    /// Label names of the series that satisfy all matchers, sorted.
    ///
    /// # Errors
    /// As [`Store::label_texts`].
    pub fn label_names(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        _limits: &ScanLimits,
    ) -> Result<Vec<String>, StoreError> {
        let question = LabelQuestion { values_of: None, bytes_max: usize::MAX };
        self.label_texts(&question, matchers, range)
    }

    /// Values of one label among the series that satisfy all matchers, sorted.
    ///
    /// # Errors
    /// As [`Store::label_texts`].
    pub fn label_values(
        &self,
        name: &str,
        matchers: &[LabelMatcher],
        range: TimeRange,
        _limits: &ScanLimits,
    ) -> Result<Vec<String>, StoreError> {
        let question = LabelQuestion { values_of: Some(name.to_owned()), bytes_max: usize::MAX };
        self.label_texts(&question, matchers, range)
    }

    /// Labels of the series that satisfy all matchers.
    ///
    /// # Errors
    /// As [`Store::select`].
    pub fn series(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        limits: &ScanLimits,
    ) -> Result<Vec<Labels>, StoreError> {
        let parts = self.select_existing(matchers, range, limits)?;
        Ok(parts.iter().flat_map(|part| (0..part.len()).map(|at| part.labels(at))).collect())
    }
}

impl<'a> LabelTexts<'a> {
    fn new(store: &'a Store, question: &'a LabelQuestion, range: TimeRange) -> Self {
        let presence = PresenceCheck::new(store, range);
        Self {
            question,
            store,
            range,
            presence,
            found: IndexSet::default(),
            bytes: 0,
            visited: HashSet::new(),
        }
    }

    /// As [`Self::search`], with each period of the `relabelled` sources in place of these.
    fn search_all(
        &mut self,
        matchers: &[CompiledMatcher],
        sources: &[Arc<SeriesSource>],
        relabelled: &[RelabelledSources],
        taken_at: Revision,
        show: &mut dyn FnMut(ExampleSeries<'_>),
    ) -> Result<(), StoreError> {
        let steady = sources.iter().filter(|it| !relabelled.iter().any(|some| some.contains(it)));
        self.search(matchers, &mut steady.map(|source| (source, None)), taken_at, show)?;
        let mut periods = relabelled.iter().flat_map(RelabelledSources::periods);
        self.search(matchers, &mut periods, Revision::default(), show)
    }

    /// Collects the texts of the sections that were not listed before `taken_at`, and calls `show` for each series
    /// that adds a new one.
    fn search(
        &mut self,
        matchers: &[CompiledMatcher],
        sources: &mut dyn Iterator<Item = (&Arc<SeriesSource>, Option<&LabelPeriod>)>,
        taken_at: Revision,
        show: &mut dyn FnMut(ExampleSeries<'_>),
    ) -> Result<(), StoreError> {
        let finder =
            SeriesFinder::new(&self.store.shared.schemas, matchers, self.range, usize::MAX);
        let mut finder = finder.without_keeping_names().beside_snapshot(taken_at);
        if self.question.values_of.as_deref() == Some(METRIC_NAME) && !self.presence.has_deletions()
        {
            finder = finder.for_metric_names();
        }

        let skips_metrics = finder.skips_seen_metrics();
        for (source, period) in sources {
            if finder.rules_out(source) {
                continue;
            }
            let period = period.filter(|_| !skips_metrics);
            if let Some(period) = period {
                self.presence = PresenceCheck::new(self.store, self.range.clipped(period.range));
            }
            finder.visit(source, period, &mut |source_labels, section| {
                let mut show = |column| {
                    show(ExampleSeries { source, source_labels, section: &section, column });
                };
                self.add_own_labels(source, &section, skips_metrics, &mut show)?;
                self.add_source_labels(source, source_labels, &section, &mut show)
            })?;
        }
        Ok(())
    }

    fn add_own_labels(
        &mut self,
        source: &SeriesSource,
        section: &SectionMatch,
        skips_metrics: bool,
        show: &mut dyn FnMut(usize),
    ) -> Result<(), StoreError> {
        let mut schema = section.id.filter(|_| section.is_shared);
        if schema.is_some_and(|schema| self.visited.contains(&schema)) {
            return Ok(());
        }

        let question = self.question;
        for (column, series) in section.columns() {
            let own = series.labels().map(|(name, value)| (name.as_str(), value.as_str()));
            let texts =
                wanted_texts(question, [(METRIC_NAME, series.metric())].into_iter().chain(own));
            if texts.clone().all(|text| self.found.contains(text)) {
                continue;
            }

            // A finder that skips the metrics which it has seen would offer no second series of this one.
            if skips_metrics || self.exists(source, section, column, series) {
                self.add_all(texts)?;
                show(column);
            } else {
                schema = None;
            }
        }
        self.visited.extend(schema);
        Ok(())
    }

    fn add_source_labels(
        &mut self,
        source: &SeriesSource,
        labels: &Labels,
        section: &SectionMatch,
        show: &mut dyn FnMut(usize),
    ) -> Result<(), StoreError> {
        let question = self.question;
        let texts = wanted_texts(
            question,
            labels.0.iter().map(|(name, value)| (name.as_str(), value.as_str())),
        );
        if texts.clone().all(|text| self.found.contains(text)) {
            return Ok(());
        }

        // A source's label counts only if some matching series does not override it.
        let wanted = question.values_of.as_deref();
        let mut inheriting = section
            .columns()
            .filter(|(_, series)| wanted.is_none_or(|name| series.value(name).is_none()));
        let Some((column, _)) =
            inheriting.find(|(column, series)| self.exists(source, section, *column, *series))
        else {
            return Ok(());
        };
        show(column);
        self.add_all(texts)
    }

    fn exists(
        &mut self,
        source: &SeriesSource,
        section: &SectionMatch,
        column: usize,
        name: NameRef<'_>,
    ) -> bool {
        match section.id {
            Some(schema) => self.presence.exists(source, schema, column),
            None => self.presence.staged_exists(source, name),
        }
    }

    fn add_group(&mut self, group: &GroupMatch<'_>) -> Result<(), StoreError> {
        let index = group.index;
        match self.question.values_of.as_deref() {
            None => {
                index.names().try_for_each(|(name, labels)| self.add_indexed(group, name, labels))
            }
            Some(name) => index.labels_named(name).try_for_each(|label| {
                self.add_indexed(group, index.value(label), label..label + 1)
            }),
        }
    }

    /// Adds a text if a matching series has one of these labels.
    fn add_indexed(
        &mut self,
        group: &GroupMatch<'_>,
        text: &str,
        labels: Range<usize>,
    ) -> Result<(), StoreError> {
        let mut matching =
            group.index.runs_of(labels).flat_map(|run| group.series.within(run)).peekable();
        if matching.peek().is_none() || self.found.contains(text) {
            return Ok(());
        }

        let trusts_spans = !self.presence.has_deletions();
        let exists = |series: usize| {
            let section = group.index.section_of(series);
            let listed = &group.sections[section];
            let column = series - group.index.series_of(section).start;
            trusts_spans && self.range.covers(listed.span)
                || listed
                    .source
                    .upgrade()
                    .is_some_and(|source| self.presence.exists(&source, listed.schema, column))
        };
        if trusts_spans && group.is_within_range || matching.any(exists) {
            self.add_all([text].into_iter())
        } else {
            Ok(())
        }
    }

    fn add_all(&mut self, texts: impl Iterator<Item: AsRef<str>>) -> Result<(), StoreError> {
        for text in texts {
            let text = text.as_ref();
            if self.found.insert(text.to_owned()) {
                self.bytes = self.bytes.saturating_add(text.len() + SEPARATORS);
            }
        }
        self.question.check_bytes(self.bytes)
    }
}

/// Returns the names of these labels, or the value of the one that is asked for.
fn wanted_texts<'t>(
    question: &LabelQuestion,
    labels: impl Iterator<Item = (&'t str, &'t str)> + Clone,
) -> impl Iterator<Item = &'t str> + Clone {
    let wanted = question.values_of.as_deref();
    let texts = labels.filter_map(move |(name, value)| {
        wanted.map_or(Some(name), |wanted| (name == wanted).then_some(value))
    });
    texts.take(if wanted.is_some() { 1 } else { usize::MAX })
}

/// In an answer a text has two quotes and a comma.
const SEPARATORS: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{Place, T0, row};
    use crate::{
        MatchOp, PAGE_VERSION, PageDepth, PageRequest, PeerParts, RemoteSeries, StoreWriter,
    };
    use std::collections::BTreeSet;
    use strobe_wire::ids::HostId;
    use strobe_wire::schema::{Column, ColumnKind, Schema};

    const ALL: TimeRange = TimeRange { start_ms: T0, end_ms: T0 + 10_000_000 };
    const LIMITS: ScanLimits = ScanLimits { series_max: 1000, samples_max: 1000 };

    /// A host with a row of these series.
    fn host(
        writer: &mut StoreWriter,
        id: u128,
        labels: &Labels,
        series: &[(&str, &[(&str, &str)])],
    ) {
        let column = |(name, labels): &(&str, &[(&str, &str)])| Column {
            name: (*name).to_owned(),
            labels: Labels::of(labels),
            kind: ColumnKind::Float,
        };
        let columns = series.iter().map(column).collect();
        let schema = Schema { section: "s".to_owned(), columns };
        writer.schema(&schema).unwrap();
        writer.host(HostId(id), "node", &format!("h{id}"), labels).unwrap();
        let values = vec![1; series.len()];
        writer.frame(&row(&schema, HostId(id), 1, T0, &values)).unwrap();
        writer.commit(T0).unwrap();
    }

    /// Hosts that are alike, one with a label more, one that scrapes a guest, and remote-write.
    fn fill(writer: &mut StoreWriter, first: u128) {
        let alike: &[(&str, &[(&str, &str)])] = &[("up", &[]), ("disk", &[("device", "sda")])];
        host(writer, first, &Labels::default(), alike);
        host(writer, first + 1, &Labels::default(), alike);
        host(writer, first + 2, &Labels::of(&[("device", "none"), ("dc", "x")]), alike);
        host(writer, first + 100, &Labels::default(), &[("lonely", &[])]);
        let guest = &[("job", "db"), ("instance", "guest"), ("table", "t1")];
        host(writer, first + 3, &Labels::default(), &[("up", &[]), ("rows", guest)]);
        let labels = [("__name__", "sent"), ("job", "batch"), ("zone", "z"), ("dc", "y")];
        let samples = vec![(T0, 1.0)];
        writer.samples(&[RemoteSeries { labels: Labels::of(&labels), samples }]).unwrap();
        writer.commit(T0).unwrap();
    }

    fn questions() -> Vec<(Vec<LabelMatcher>, Option<&'static str>)> {
        let matcher = |name: &str, op, value: &str| {
            vec![LabelMatcher { name: name.to_owned(), op, value: value.to_owned() }]
        };
        let selections = [
            vec![],
            matcher("instance", MatchOp::Equal, "h2"),
            matcher("instance", MatchOp::Equal, "guest"),
            matcher("job", MatchOp::NotEqual, "node"),
            matcher("device", MatchOp::Regex, "s.+"),
            matcher("device", MatchOp::Equal, ""),
            matcher("dc", MatchOp::NotEqual, ""),
            matcher("__name__", MatchOp::Equal, "disk"),
            matcher("__name__", MatchOp::Equal, "nothing"),
        ];
        let of = [None, Some("__name__"), Some("instance"), Some("device"), Some("dc"), Some("no")];
        let with = |matchers: &Vec<LabelMatcher>| of.map(|of| (matchers.clone(), of));
        selections.iter().flat_map(with).collect()
    }

    /// The same from the labels of every series.
    fn by_series(store: &Store, matchers: &[LabelMatcher], of: Option<&str>) -> Vec<String> {
        let series = store.series(matchers, ALL, &LIMITS).unwrap();
        let pairs = series.into_iter().flat_map(|labels| labels.0);
        let texts: BTreeSet<String> = match of {
            None => pairs.map(|(name, _)| name).collect(),
            Some(of) => pairs.filter(|(name, _)| name == of).map(|(_, value)| value).collect(),
        };
        texts.into_iter().collect()
    }

    #[test]
    fn labels_are_those_of_the_series() {
        let place = Place::new("labels");
        let (store, mut writer, _) = place.open();
        fill(&mut writer, 1);
        for (matchers, of) in questions() {
            let question =
                LabelQuestion { values_of: of.map(str::to_owned), bytes_max: usize::MAX };
            let found = store.label_texts(&question, &matchers, ALL).unwrap();
            assert_eq!(found, by_series(&store, &matchers, of), "{of:?} of {matchers:?}");
            let bytes = found.iter().map(|text| text.len() + SEPARATORS).sum();
            let fits = LabelQuestion { bytes_max: bytes, ..question };
            assert_eq!(store.label_texts(&fits, &matchers, ALL).unwrap(), found);
            if let Some(bytes_max) = bytes.checked_sub(1) {
                let refused =
                    store.label_texts(&LabelQuestion { bytes_max, ..fits }, &matchers, ALL);
                assert!(matches!(refused, Err(StoreError::LabelBytesMax { .. })));
            }
        }
    }

    /// A broker tells another no series but those that show something.
    #[test]
    fn labels_of_two_brokers_are_those_of_all_series() {
        let places = [Place::new("labels-a"), Place::new("labels-b"), Place::new("labels-all")];
        let [mut here, mut there, mut all] = places.each_ref().map(Place::open);
        fill(&mut here.1, 1);
        fill(&mut there.1, 5);
        fill(&mut all.1, 1);
        fill(&mut all.1, 5);
        for (matchers, of) in questions() {
            let question =
                LabelQuestion { values_of: of.map(str::to_owned), bytes_max: usize::MAX };
            let wanted = PageRequest {
                matchers: matchers.clone(),
                range: ALL,
                depth: PageDepth::Names,
                // Series are not counted.
                limits: ScanLimits { series_max: 0, samples_max: 0 },
                next: None,
                version: PAGE_VERSION,
                shares: false,
            };
            let page = there.0.page_of_labels(&wanted, &question, &|| false).unwrap();
            let elsewhere = PeerParts::new(ALL, false);
            assert_eq!(elsewhere.take(&page).unwrap().next, None);
            let both = here.0.for_query().with(elsewhere);
            let found = both.label_texts(&question, &matchers, ALL).unwrap();
            assert_eq!(found, by_series(&all.0, &matchers, of), "{of:?} of {matchers:?}");
        }
        let names = LabelQuestion { values_of: None, bytes_max: usize::MAX };
        let shown = there.0.select_showing(&names, &[], ALL).unwrap();
        assert!(shown.iter().map(SelectedPart::len).sum::<usize>() <= 6, "{shown:?}");
    }
}
