//! Selects series by matchers, among the local sources and those that peers sent.

use super::finder::{SeriesFinder, SeriesLocation, SourceMatch};
use super::listed_parts::ListedParts;
use super::matching::CompiledMatcher;
use super::peer_parts::PeerParts;
use super::presence::PresenceCheck;
use super::relabelled::CompiledSelector;
use super::selected_part::SelectedPart;
use crate::scan_threads::ScanThreads;
use crate::write::head::SeriesSource;
use crate::write::revision::Revision;
use crate::{LabelMatcher, ScanLimits, Store, StoreError, TimeRange};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use strobe_wire::sync::lock;

/// What one thread has found among its share of the sources.
struct FoundSources<'a> {
    finder: Mutex<SeriesFinder<'a>>,
    matches: Vec<SourceMatch>,
}

impl FoundSources<'_> {
    fn list(&self, selected_at: Revision) -> Vec<SelectedPart> {
        let mut finder = lock(&self.finder);
        let part = |found: &SourceMatch| {
            // Beside the finder and this part, a list is held only by the parts of other sources.
            let locations = finder.list(found);
            let shared_span = (Arc::strong_count(&locations) > 2).then(|| found.span());
            SelectedPart {
                selected_at,
                shared_span,
                ..SelectedPart::new(&found.source, &found.source_labels, locations)
            }
        };
        self.matches.iter().map(part).collect()
    }
}

impl Store {
    /// Returns the series that satisfy all matchers and may have samples in `range`.
    ///
    /// # Errors
    /// A pattern is invalid, or more series match than `limits` allow.
    pub fn select(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        limits: &ScanLimits,
    ) -> Result<Vec<SelectedPart>, StoreError> {
        let selector = CompiledSelector::new(matchers)?;
        let compiled = &selector.matchers;
        self.warn_of_gaps(range);
        self.retention_cut(range).into_iter().for_each(|cut| self.note(cut.note));

        let selected_at = Revision::next();
        let places = self.places_for(compiled, range);
        if self.is_any_late(&places.sources, compiled, range) {
            self.note_lateness();
        }

        // Everything is counted first, so that too wide a selection is refused before its lists are built.
        let finder = || SeriesFinder::new(&self.shared.schemas, compiled, range, limits.series_max);
        let find = |sources: &[Arc<SeriesSource>]| -> Result<FoundSources<'_>, StoreError> {
            let mut finder = finder().beside_snapshot(places.taken_at);
            let matches = finder.find_and_count(sources)?;
            Ok(FoundSources { finder: Mutex::new(finder), matches })
        };
        let here = ScanThreads::map_chunks(&places.sources, SOURCES_PER_THREAD_MIN, find);
        let here = here.into_iter().collect::<Result<Vec<_>, _>>()?;
        let sent = find(&self.peer_sources())?;
        let series_count: usize =
            here.iter().chain([&sent]).map(|found| lock(&found.finder).counted()).sum();
        if series_count > limits.series_max {
            return Err(StoreError::SeriesMax { max: limits.series_max });
        }

        self.warn_if_handed_over(range.start_ms < self.shared.horizon().raw_ms);

        let list = |chunks: &[FoundSources<'_>]| {
            Vec::from_iter(chunks.iter().flat_map(|found| found.list(selected_at)))
        };
        let chunks_min = if series_count < SERIES_TO_SHARE_MIN { usize::MAX } else { 1 };
        let mut parts =
            ScanThreads::map_chunks(&here, chunks_min, list).into_iter().flatten().collect();

        let mut listed = ListedParts::new(limits.series_max);
        self.search_groups(&places.groups, compiled, range, &mut |group| listed.add(&group))?;
        listed.join(&mut parts, selected_at);

        let mut sent = sent.list(selected_at);
        self.relabelled(&selector, range).divide(&mut parts, finder(), selected_at)?;
        selector.relabelled_among(self.peer_sources(), range).divide(
            &mut sent,
            finder(),
            selected_at,
        )?;
        self.join_peer_parts(&mut parts, sent);
        if parts.iter().map(SelectedPart::len).sum::<usize>() > limits.series_max {
            return Err(StoreError::SeriesMax { max: limits.series_max });
        }
        Ok(parts)
    }

    /// Like [`Self::select`], without the series that have only shared a section with those of that time.
    ///
    /// # Errors
    /// As [`Self::select`].
    pub fn select_existing(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        limits: &ScanLimits,
    ) -> Result<Vec<SelectedPart>, StoreError> {
        let mut parts = self.select(matchers, range, limits)?;
        for part in &mut parts {
            let mut check = PresenceCheck::new(self, range.clipped(part.period));
            let exists = |(index, location): &(usize, &SeriesLocation)| {
                // A staged series that has no section was selected by its own times.
                let is_staged = location.span == TimeRange::ALL
                    && part
                        .column(*index)
                        .is_none_or(|name| check.staged_exists(&part.source, name));
                is_staged
                    || location
                        .sections
                        .iter()
                        .any(|&(schema, column)| check.exists(&part.source, schema, column))
            };
            let existing = Vec::from_iter(part.locations.iter().enumerate().filter(exists));
            if existing.len() < part.len() {
                part.locations =
                    Arc::new(existing.into_iter().map(|(_, location)| location.clone()).collect());
            }
        }
        parts.retain(|part| !part.is_empty());
        Ok(parts)
    }

    /// Warns of what any query of this range may lack.
    pub(super) fn warn_of_gaps(&self, range: TimeRange) {
        self.warn_if_catalog_unread(range.start_ms);
        self.warn_of_missing_segments(range);
        for gap in lock(&self.shared.gaps).iter() {
            if range.overlaps(gap.start_ms, gap.end_ms) {
                self.note(crate::Note::RestoreGap(*gap));
            }
        }
        for lost in self
            .shared
            .wal_losses
            .get()
            .into_iter()
            .flatten()
            .filter(|it| range.overlaps(it.start_ms, it.end_ms))
        {
            let found_at = strobe_wire::utc::rfc3339(lost.end_ms);
            self.note(format!("the write-ahead log was found damaged at {found_at}: samples written shortly before may be missing"));
        }
    }

    /// Returns the local sources that may have matching series, by the index of instances if possible.
    pub(crate) fn sources_for(&self, compiled: &[CompiledMatcher]) -> Vec<Arc<SeriesSource>> {
        let instance = compiled.iter().find_map(|matcher| matcher.required_value("instance"));
        instance.map_or_else(
            || self.shared.sources(),
            |instance| self.shared.sources_of_instance(instance),
        )
    }

    /// Returns a handle that also reads what other brokers sent.
    #[must_use]
    pub fn with(&self, peer_parts: PeerParts) -> Self {
        Self { peer_parts: Some(Arc::new(peer_parts)), ..self.clone() }
    }

    pub(crate) fn peer_sources(&self) -> Vec<Arc<SeriesSource>> {
        self.peer_parts.as_ref().map_or_else(Vec::new, |peer_parts| peer_parts.sources())
    }

    /// Merges the peers' parts into the local ones.
    pub(crate) fn join_peer_parts(&self, parts: &mut Vec<SelectedPart>, sent: Vec<SelectedPart>) {
        let Some(peer_parts) = &self.peer_parts else { return };
        join(parts, sent);
        let answered = Arc::new(peer_parts.answered());
        parts.iter_mut().for_each(|part| part.answered = Arc::clone(&answered));
    }
}

/// Merges local and peer parts of the same source.
fn join(parts: &mut Vec<SelectedPart>, sent: Vec<SelectedPart>) {
    let key = |part: &SelectedPart| (part.source.id, part.period.start_ms, part.period.end_ms);
    let mut index_by_source: HashMap<_, usize> =
        parts.iter().enumerate().map(|(at, part)| (key(part), at)).collect();
    for other in sent {
        let known = index_by_source.remove(&key(&other)).and_then(|at| parts.get_mut(at));

        // If the source's labels differ between the brokers, these are different series.
        match known.filter(|part| part.source_labels == other.source_labels) {
            Some(part) => {
                part.locations = Arc::new(union(part, &other));
                part.shared_span = None;
                part.peer_source = Some(other.source);
            }
            None => parts.push(other),
        }
    }
}

/// Joins the periods of each source. Another broker gets them with the source's history, and divides them itself.
pub(super) fn join_periods(parts: &mut Vec<SelectedPart>) {
    parts.iter_mut().for_each(|part| part.period = TimeRange::ALL);
    parts.dedup_by(|later, first| {
        let is_same = later.source_key() == first.source_key();
        if is_same {
            (first.locations, first.shared_span) = (Arc::new(union(first, later)), None);
        }
        is_same
    });
}

fn union(here: &SelectedPart, sent: &SelectedPart) -> Vec<SeriesLocation> {
    let mut all: Vec<SeriesLocation> = here.own_locations().collect();
    let at: HashMap<_, usize> =
        here.locations.iter().enumerate().map(|(at, location)| (location.name(), at)).collect();

    // A peer's sections have schemas of their own, so a common series just gains more occurrences.
    for location in sent.own_locations() {
        match at.get(&location.name()).and_then(|at| all.get_mut(*at)) {
            Some(known) => {
                let new = location.sections.iter().filter(|it| !known.sections.contains(it));
                known.sections.extend(Vec::from_iter(new));
                known.span = known.span.joined(location.span);
            }
            None => all.push(location),
        }
    }
    all
}

/// Starting a thread takes about as long as searching so many sources, or listing so many series.
const SOURCES_PER_THREAD_MIN: usize = 64;
const SERIES_TO_SHARE_MIN: usize = 2000;
