//! Finds the series of a source that satisfy all matchers, as column numbers.
//!
//! ```text
//! source ──find──► SourceMatch ──count──► more than are allowed: refused, and nothing was made
//!                       │       └─list───► locations of each series, to scan them
//!                       └───────► names and values of labels, without a list of series
//! ```
//!
//! Matchers on `job` and `instance` are evaluated once per source, except for guests ([`crate::labels`]).
//! The others are evaluated once per schema, unless the source has a label of the same name. So a thousand
//! hosts with one schema cost one evaluation and share its result. No text is copied: a series is
//! identified by its column.

use super::matching::CompiledMatcher;
use crate::block::GROUP_COLUMNS;
use crate::label_history::LabelPeriod;
use crate::labels::METRIC_NAME;
use crate::labels::is_source_identity;
use crate::names::{MetricFilter, NameRef, SectionSchema, SeriesKey, label_hash};
use crate::segment::schema_catalog::SchemaCatalog;
use crate::write::head::{SeriesSource, SourceState};
use crate::write::revision::Revision;

use crate::{StoreError, TimeRange};
use foldhash::{HashMap, HashMapExt, HashSet, HashSetExt};
use std::sync::Arc;
use strobe_wire::schema::{Labels, Schema};

/// Finds series for one selection, and caches its results by schema.
#[derive(Debug)]
pub(crate) struct SeriesFinder<'a> {
    schemas: &'a SchemaCatalog,
    matchers: &'a [CompiledMatcher],
    range: TimeRange,
    /// Takes the place of `range` for sections that are not idle.
    active_range: TimeRange,
    series_max: usize,
    keeps_names: bool,
    required: RequiredLabels,
    /// The sections that the directory has listed before this are left out.
    listed_before: Revision,
    /// The hashes of the metrics, and of the sets of them, that need not be found again.
    seen_metrics: Option<HashSet<u64>>,
    /// How many series count against `series_max` so far.
    counted: usize,
    /// What matches, by schema.
    known: HashMap<u64, MatchingColumns>,
    /// The number of distinct series, by the list of schemas with matches.
    counts: HashMap<Vec<u64>, usize>,
    /// The locations of those series, by the same key.
    lists: HashMap<Vec<u64>, Arc<Vec<SeriesLocation>>>,
}

/// The labels that every match has.
#[derive(Debug)]
pub(super) struct RequiredLabels {
    pub(super) hashes: Vec<u64>,
    pub(super) metric: MetricFilter,
}

/// The series of one source that satisfy all matchers.
#[derive(Debug)]
pub(crate) struct SourceMatch {
    pub(crate) source: Arc<SeriesSource>,
    /// The labels that all series of the source have.
    pub(crate) source_labels: Arc<Labels>,
    /// The sections with at least one match.
    pub(crate) sections: Vec<SectionMatch>,
    /// Whether every section's result is independent of the source.
    is_shared: bool,
}

/// The matching columns of one section; at least one.
#[derive(Debug)]
pub(crate) struct SectionMatch {
    /// The schema's id. `None` for staged remote-write series that have no section yet.
    pub(crate) id: Option<u64>,
    span: TimeRange,
    found: MatchingColumns,
    /// The source's labels played no part, so the same columns match in other sources with this schema.
    pub(crate) is_shared: bool,
}

/// Receives a source's labels and the matches in one of its sections.
type VisitSection<'v> = dyn FnMut(&Arc<Labels>, SectionMatch) -> Result<(), StoreError> + 'v;

/// What satisfies all matchers in a schema.
#[derive(Clone, Debug)]
struct MatchingColumns {
    /// For an idle section this is trimmed to the matches: a month's query of one process holds
    /// thousands.
    schema: SectionSchema,
    is_trimmed: bool,
    /// Ascending indexes into the untrimmed schema.
    columns: Arc<[usize]>,
}

/// A section with samples in the range that is asked for.
struct CandidateSection {
    id: u64,
    span: TimeRange,
    /// `None` if the section is idle.
    schema: Option<SectionSchema>,
    has_guests: bool,
}

/// Where one series is stored. It can be in several schemas, since sets of columns change.
#[derive(Clone, Debug)]
pub(crate) struct SeriesLocation {
    /// With `column`, the source of the series' name and labels.
    pub(super) schema: SectionSchema,
    pub(super) column: usize,
    /// The schema id and the column of each occurrence.
    pub(crate) sections: Vec<(u64, usize)>,
    /// About when it has samples. In a list that sources share, that is true of the first one.
    pub(super) span: TimeRange,
}

impl<'a> SeriesFinder<'a> {
    /// Prepares a search for up to `series_max` series that match and may have samples in `range`.
    pub(crate) fn new(
        schemas: &'a SchemaCatalog,
        matchers: &'a [CompiledMatcher],
        range: TimeRange,
        series_max: usize,
    ) -> Self {
        let (known, counts, lists) = Default::default();
        let (keeps_names, counted) = (true, 0);
        Self {
            required: RequiredLabels::of(matchers),
            listed_before: Revision::default(),
            seen_metrics: None,
            schemas,
            matchers,
            range,
            active_range: range,
            series_max,
            keeps_names,
            counted,
            known,
            counts,
            lists,
        }
    }

    /// Also finds the series of active sections that have no samples in the range yet.
    pub(crate) fn with_all_active_sections(self) -> Self {
        Self { active_range: TimeRange::new(i64::MIN, i64::MAX), ..self }
    }

    /// Leaves out the sections that a snapshot of the directory has, which the caller searches by their indexes.
    pub(super) fn beside_snapshot(self, taken_at: Revision) -> Self {
        Self { listed_before: taken_at, ..self }
    }

    /// Stops caching schemas that come from the disk, for callers that drop each section after its visit.
    pub(crate) fn without_keeping_names(self) -> Self {
        Self { keeps_names: false, ..self }
    }

    /// Lets it leave out series whose metric it has found before, as far as that saves time.
    pub(crate) fn for_metric_names(self) -> Self {
        let is_possible = self.matchers.iter().all(|matcher| matcher.name == METRIC_NAME);
        Self { seen_metrics: is_possible.then(Default::default), ..self }
    }

    pub(super) fn skips_seen_metrics(&self) -> bool {
        self.seen_metrics.is_some()
    }

    /// Returns the sources that have matches, and counts their series against the limit.
    pub(crate) fn find_and_count(
        &mut self,
        sources: &[Arc<SeriesSource>],
    ) -> Result<Vec<SourceMatch>, StoreError> {
        sources.iter().filter_map(|source| self.find_in(source, None).transpose()).collect()
    }

    /// Returns whether the source lacks a label that a matcher requires, or can add no metric. Most need no more.
    pub(crate) fn rules_out(&mut self, source: &SeriesSource) -> bool {
        let state = source.read();
        let is_seen = |seen: &mut HashSet<u64>| {
            if !seen.contains(&state.metrics_hash)
                && state.idle.len() <= COMPARED_SECTIONS_MAX
                && state.metrics_hashes().all(|hash| seen.contains(&hash))
            {
                seen.insert(state.metrics_hash);
            }
            seen.contains(&state.metrics_hash) && state.remote.has_only_seen_metrics(seen)
        };
        !self.required.may_be_in(&state) || self.seen_metrics.as_mut().is_some_and(is_seen)
    }

    /// Returns the matches in one source, if it has any, and counts them against the limit.
    pub(super) fn find_in(
        &mut self,
        source: &Arc<SeriesSource>,
        period: Option<&LabelPeriod>,
    ) -> Result<Option<SourceMatch>, StoreError> {
        if self.rules_out(source) {
            return Ok(None);
        }
        let mut sections = Vec::new();
        let source_labels = self.visit(source, period, &mut |_, section| {
            sections.push(section);
            Ok(())
        })?;
        let is_shared = sections.iter().all(|section| section.is_shared);
        let found = SourceMatch { source: Arc::clone(source), source_labels, sections, is_shared };
        self.count(&found)?;
        Ok((!found.sections.is_empty()).then_some(found))
    }

    /// Calls `visit` for each section with matches, and returns the source's labels: those of `period`, or the present ones.
    ///
    /// # Errors
    /// Its staged series alone exceed the limit, or `visit` failed.
    pub(crate) fn visit(
        &mut self,
        source: &Arc<SeriesSource>,
        period: Option<&LabelPeriod>,
        visit: &mut VisitSection<'_>,
    ) -> Result<Arc<Labels>, StoreError> {
        let matchers = self.matchers;
        let state = source.read();
        let source_labels = Arc::clone(period.map_or(&state.labels, |period| &period.labels));
        let present = period.map(|_| Arc::clone(&state.labels));
        let (own, of_rights) = (&*source_labels, present.as_deref().unwrap_or(&source_labels));
        let labels_for = |is_right: bool| if is_right { of_rights } else { own };

        // A source with the wrong `job` or `instance` may still have guests that match.
        let refuses = |matcher: &CompiledMatcher| {
            is_source_identity(&matcher.name, &source_labels)
                && !matcher.matches(source_labels.value(&matcher.name).unwrap_or(""))
        };
        let is_refused = matchers.iter().any(refuses);
        let rest: Vec<&CompiledMatcher> = matchers
            .iter()
            .filter(|matcher| !is_source_identity(&matcher.name, &source_labels))
            .collect();

        // The remaining matchers depend on the schema alone, unless the source has a label that they test
        // or lacks `job` or `instance`.
        let is_shared =
            rest.iter().all(|matcher| labels_for(matcher.is_right).value(&matcher.name).is_none())
                && source_labels.value("job").is_some()
                && source_labels.value("instance").is_some();

        let times = period.map_or(TimeRange::ALL, |period| period.range);
        let mut candidates = candidates(&state, self, is_refused);
        candidates.retain(|section| period.is_none() || times.meets(section.span));
        let range = self.active_range.clipped(times);
        let holds = |name: NameRef<'_>| {
            rest.iter().all(|matcher| matcher.matches_series(name, labels_for(matcher.is_right)))
        };
        let homeless = match &mut self.seen_metrics {
            _ if is_refused => Vec::new(),
            Some(seen) => state
                .remote
                .homeless_of_new_metrics(range, seen)
                .into_iter()
                .filter(|key| holds(key.view()))
                .collect(),
            None => state.remote.homeless(range, holds),
        };
        self.check_limit(homeless.len())?;

        // Idle schemas are read from the disk below, which must not block the writer.
        drop(state);

        if !homeless.is_empty() {
            visit(&source_labels, SectionMatch::of_staged(homeless))?;
        }

        for CandidateSection { id, span, schema, has_guests } in candidates {
            // Guests are tested against all matchers, with the source's labels as a fallback, so their
            // result cannot be reused for another source.
            let is_shared = is_shared && !has_guests;
            let is_idle = schema.is_none();
            let found = match self.known.get(&id).filter(|_| is_shared) {
                Some(found) => found.clone(),
                None => {
                    let Some(schema) =
                        schema.or_else(|| self.schemas.get(id).map(SectionSchema::Plain))
                    else {
                        continue;
                    };
                    if !self.note_metrics(&schema) {
                        continue;
                    }
                    let all: Vec<&CompiledMatcher> = matchers.iter().collect();
                    let columns =
                        matching(&schema, if has_guests { &all } else { &rest }, labels_for);
                    let found = MatchingColumns { schema, is_trimmed: false, columns };
                    if is_idle { found.trimmed() } else { found }
                }
            };

            if is_shared && (self.keeps_names || !is_idle || found.columns.is_empty()) {
                self.known.entry(id).or_insert_with(|| found.clone());
            }
            if !found.columns.is_empty() {
                visit(&source_labels, SectionMatch { id: Some(id), span, found, is_shared })?;
            }
        }
        Ok(source_labels)
    }

    /// Marks a schema's metrics as seen. Returns whether its columns are still wanted.
    fn note_metrics(&mut self, schema: &SectionSchema) -> bool {
        let Some(seen) = &mut self.seen_metrics else { return true };
        let count = seen.len();
        seen.extend(schema.metric_hashes().iter());
        seen.len() > count
    }

    /// Counts these series against the limit.
    ///
    /// # Errors
    /// The total so far exceeds it.
    fn count(&mut self, found: &SourceMatch) -> Result<(), StoreError> {
        // One series can be in several sections, so their columns cannot just be added up.
        let distinct = || distinct(&found.sections, self.series_max - self.counted);
        let count = match &found.sections[..] {
            [] => 0,
            [only] => only.found.columns.len(),
            _ if !found.is_shared => distinct(),
            _ => *self.counts.entry(found.schemas()).or_insert_with(distinct),
        };

        self.check_limit(count)?;
        self.counted += count;
        Ok(())
    }

    /// Returns how many series it has found.
    pub(crate) fn counted(&self) -> usize {
        self.counted
    }

    fn check_limit(&self, more: usize) -> Result<(), StoreError> {
        let max = self.series_max;
        if max - self.counted < more { Err(StoreError::SeriesMax { max }) } else { Ok(()) }
    }

    /// Returns the locations of the matches. Sources with the same schemas share one list.
    pub(crate) fn list(&mut self, found: &SourceMatch) -> Arc<Vec<SeriesLocation>> {
        let new = || Arc::new(locate(&found.sections));
        if !found.is_shared {
            return new();
        }
        Arc::clone(self.lists.entry(found.schemas()).or_insert_with(new))
    }
}

impl RequiredLabels {
    pub(super) fn of(matchers: &[CompiledMatcher]) -> Self {
        let hash = |matcher: &CompiledMatcher| {
            Some(label_hash(&matcher.name, matcher.required_value(&matcher.name)?))
        };
        let metrics =
            matchers.iter().filter(|matcher| matcher.name == METRIC_NAME).filter_map(hash);
        Self {
            hashes: matchers.iter().filter_map(hash).collect(),
            metric: MetricFilter::of(metrics),
        }
    }

    pub(super) fn may_be_in(&self, source: &SourceState) -> bool {
        source.filter.may_have_all(&self.hashes)
    }
}

impl SourceMatch {
    /// Returns when its sections have samples.
    pub(super) fn span(&self) -> TimeRange {
        self.sections.iter().map(|section| section.span).fold(TimeRange::EMPTY, TimeRange::joined)
    }

    fn schemas(&self) -> Vec<u64> {
        self.sections.iter().filter_map(|section| section.id).collect()
    }
}

impl MatchingColumns {
    /// Drops the names of the columns that do not match.
    fn trimmed(self) -> Self {
        let SectionSchema::Plain(plain) = &self.schema else { return self };
        if self.columns.len() == plain.columns.len() {
            return self;
        }
        let columns = self.columns.iter().map(|index| plain.columns[*index].clone()).collect();
        let schema = Arc::new(Schema { section: plain.section.clone(), columns });
        Self { schema: SectionSchema::Plain(schema), is_trimmed: true, columns: self.columns }
    }
}

impl SectionMatch {
    /// Staged series have no schema yet. A temporary one lets them be treated like a section.
    fn of_staged(mut keys: Vec<SeriesKey>) -> Self {
        let columns = (0..keys.len()).collect();
        keys.sort_unstable_by(|a, b| a.view().cmp(&b.view()));
        let found = MatchingColumns {
            schema: SectionSchema::of_keys("", keys.into()),
            is_trimmed: false,
            columns,
        };
        Self { id: None, span: TimeRange::ALL, found, is_shared: false }
    }

    /// Each column with its number.
    pub(crate) fn columns(&self) -> impl Iterator<Item = (usize, NameRef<'_>)> {
        let MatchingColumns { schema, is_trimmed, columns } = &self.found;
        columns
            .iter()
            .enumerate()
            .map(|(at, index)| (*index, schema.name(if *is_trimmed { at } else { *index })))
    }

    /// Returns the location of one matching column.
    pub(crate) fn series(&self, column: usize) -> SeriesLocation {
        let sections = self.id.map(|id| (id, column)).into_iter().collect();
        let MatchingColumns { schema, is_trimmed, columns } = &self.found;
        let place =
            if *is_trimmed { columns.binary_search(&column).unwrap_or(column) } else { column };
        SeriesLocation { schema: schema.clone(), column: place, sections, span: self.span }
    }
}

impl SeriesLocation {
    /// The metric and the labels of the series itself, without its source's.
    pub(crate) fn name(&self) -> NameRef<'_> {
        self.schema.name(self.column)
    }

    /// Returns whether the series was found in staging, or in a section that staging fills.
    pub(super) fn is_remote(&self) -> bool {
        self.schema.section().is_empty() || self.schema.is_remote()
    }

    /// Returns whether two series are in the same column group.
    pub(super) fn shares_group_with(&self, other: &Self) -> bool {
        let group =
            |location: &Self| location.sections.first().map(|(s, c)| (*s, c / GROUP_COLUMNS));
        group(self) == group(other)
    }
}

/// Returns the sections with samples in the finder's range. Of a refused source, only those with guests.
fn candidates(
    state: &SourceState,
    finder: &mut SeriesFinder<'_>,
    is_refused: bool,
) -> Vec<CandidateSection> {
    let overlaps = |range: TimeRange, span: TimeRange| range.overlaps(span.start_ms, span.end_ms);
    let mut is_new = |hash: u64| finder.seen_metrics.as_mut().is_none_or(|seen| seen.insert(hash));
    let mut all = Vec::new();
    for (&id, section) in &state.sections {
        if overlaps(finder.active_range, section.span)
            && (section.has_guests || !is_refused)
            && is_new(section.metrics_hash)
        {
            let schema = Some(section.schema.clone());
            all.push(CandidateSection {
                id,
                span: section.span,
                schema,
                has_guests: section.has_guests,
            });
        }
    }

    let in_use = all.len();
    for (&id, idle) in state.idle.unlisted(finder.listed_before) {
        if overlaps(finder.range, idle.span)
            && idle.metrics.may_have_all(finder.required.metric)
            && (idle.has_guests || !is_refused)
            && is_new(idle.metrics_hash)
        {
            all.push(CandidateSection {
                id,
                span: idle.span,
                schema: None,
                has_guests: idle.has_guests,
            });
        }
    }

    // Paging needs the same order even if a section becomes idle between two pages.
    if in_use < all.len() {
        all.sort_unstable_by_key(|candidate| candidate.id);
    }
    all
}

fn matching<'l>(
    schema: &SectionSchema,
    matchers: &[&CompiledMatcher],
    labels_for: impl Fn(bool) -> &'l Labels,
) -> Arc<[usize]> {
    let holds = |column: &usize| {
        matchers.iter().all(|matcher| {
            matcher.matches_series(schema.name(*column), labels_for(matcher.is_right))
        })
    };
    let metric = matchers.iter().find_map(|matcher| matcher.required_value(METRIC_NAME));
    schema.columns_for(metric).filter(holds).collect()
}

/// Counts distinct series, and stops once there are more than `enough`.
fn distinct(sections: &[SectionMatch], enough: usize) -> usize {
    let mut series = HashSet::new();
    for (_, column) in sections.iter().flat_map(SectionMatch::columns) {
        series.insert(column);
        if enough < series.len() {
            break;
        }
    }
    series.len()
}

/// Lists each series once, in section order, so that the series of a column group are adjacent.
fn locate(sections: &[SectionMatch]) -> Vec<SeriesLocation> {
    if let [only] = sections
        && only.found.schema.is_remote()
    {
        return only.found.columns.iter().map(|column| only.series(*column)).collect();
    }

    let count = sections.iter().map(|section| section.found.columns.len()).sum();
    let mut all: Vec<SeriesLocation> = Vec::with_capacity(count);
    let mut known: HashMap<NameRef<'_>, usize> = HashMap::with_capacity(count);

    for section in sections {
        for (index, column) in section.columns() {
            // A new series gets the index just past the end, so the lookup below tells new from known.
            let at = *known.entry(column).or_insert(all.len());
            match all.get_mut(at) {
                Some(place) => {
                    place.sections.extend(section.id.map(|id| (id, index)));
                    place.span = place.span.joined(section.span);
                }
                None => all.push(section.series(index)),
            }
        }
    }
    all
}

/// A source with more idle sections is visited sooner than its metrics are compared.
const COMPARED_SECTIONS_MAX: usize = 64;
