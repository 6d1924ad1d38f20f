//! The head: every source, with its sections and their unsealed rows.
//!
//! Each source has a lock of its own. Remote-write series are staged first, and become rows of sections
//! where they share their times ([`super::remote_staging`]).

use super::idle_directory::IdleDirectory;
use super::idle_sections::{DirectoryLink, IdleSections};
use super::remote_staging::RemoteStaging;
use super::revision::Revision;
use super::section::{HeadSection, IdleSection, SectionPhase};
use crate::TimeRange;
use crate::compact::coverage::FrameCoverage;
use crate::continuity::FrameContinuity;
use crate::label_history::{LabelHistory, LabelPeriod};
use crate::names::{LabelFilter, SectionSchema};
use crate::segment::schema_catalog::SchemaCatalog;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use strobe_wire::ids::BootId;
use strobe_wire::schema::Labels;

/// Where series come from: a host, or one (job, instance) of remote-write.
#[derive(Debug)]
pub(crate) struct SeriesSource {
    pub(crate) id: u128,
    pub(crate) origin: SourceOrigin,
    state: RwLock<SourceState>,
}

/// A source's labels and sections, behind its lock.
#[derive(Debug, Default)]
pub(crate) struct SourceState {
    /// `job`, `instance` and what the operator added.
    pub(crate) labels: Arc<Labels>,
    pub(crate) history: Option<Arc<LabelHistory>>,
    /// Changes with the labels, and whenever a section begins, becomes idle or wakes.
    pub(crate) layout: Revision,
    /// Changes whenever a staged series begins.
    pub(crate) staged_layout: Revision,
    /// Changes whenever staged samples move into a section, which then has this revision or a later one.
    pub(crate) folded: Revision,
    /// The active sections, by schema id. They are boxed, as a map's smallest node has room for eleven.
    pub(crate) sections: BTreeMap<u64, Box<HeadSection>>,
    /// Sections whose samples are all sealed. Their schemas are in the [`SchemaCatalog`].
    pub(crate) idle: IdleSections<SeriesSource>,
    pub(crate) remote: RemoteStaging,
    pub(crate) filter: LabelFilter,
    /// The sum of [`Self::metrics_hashes`], which can be read without visiting the sections.
    pub(crate) metrics_hash: u64,
    /// The times for which this store has all of the host's frames.
    pub(crate) coverage: FrameCoverage,
    /// The newest boot of its agent from which a row has arrived.
    pub(crate) boot: BootId,
    /// Boxed, since only hosts have it, and most sources are none.
    pub(crate) continuity: Option<Box<FrameContinuity>>,
}

/// A section without its names.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SectionShape {
    pub(crate) span: TimeRange,
    pub(crate) columns: usize,
    pub(crate) is_remote: bool,
}

/// Where a source's rows are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SourceOrigin {
    /// In this store.
    Local,
    /// Samples that peers sent for one query.
    PeerSamples,
    /// Rollup rows that peers sent for one query.
    PeerRollups,
}

impl SourceState {
    /// Returns its labels as they are written to files and sent to other brokers.
    pub(crate) fn stored_labels(&self) -> Arc<Labels> {
        Arc::clone(self.history.as_ref().map_or(&self.labels, |history| &history.stored))
    }

    pub(crate) fn set_stored_labels(&mut self, stored: Labels) {
        self.history = LabelHistory::of(&stored).map(Arc::new);
        self.labels = self.history.as_ref().map_or_else(|| stored.into(), |it| it.present.clone());
        self.layout = Revision::next();
        self.filter.add_source_labels(&self.labels);
        for period in self.history.iter().flat_map(|history| &history.periods) {
            self.filter.add_source_labels(&period.labels);
        }
    }

    pub(crate) fn label_periods(&self) -> Vec<LabelPeriod> {
        match &self.history {
            Some(history) => history.periods.clone(),
            None => vec![LabelPeriod { labels: Arc::clone(&self.labels), range: TimeRange::ALL }],
        }
    }

    /// Whether it has samples that are in no segment.
    pub(crate) fn has_unsealed(&self) -> bool {
        0 < self.remote.bytes() || self.sections.values().any(|section| section.has_unsealed())
    }

    /// Returns each section's [`SectionSchema::metrics_hash`].
    pub(crate) fn metrics_hashes(&self) -> impl Iterator<Item = u64> {
        let active = self.sections.values().map(|it| it.metrics_hash);
        active.chain(self.idle.values().map(|it| it.metrics_hash))
    }

    /// Returns what a scan has to know of a section, active or idle.
    pub(crate) fn shape_of(&self, id: u64) -> Option<SectionShape> {
        if let Some(active) = self.sections.get(&id) {
            return Some(SectionShape {
                span: active.span,
                columns: active.schema.width(),
                is_remote: active.is_remote(),
            });
        }
        let IdleSection { span, columns, is_remote, .. } = *self.idle.get(&id)?;
        Some(SectionShape { span, columns: columns as usize, is_remote })
    }

    /// Whether it has no samples, here or in Redis.
    pub(crate) fn is_empty(&self) -> bool {
        self.sections.is_empty() && self.idle.is_empty() && !self.has_unsealed()
    }

    /// Returns the active section of a schema, creating it or waking an idle one.
    pub(crate) fn section(
        &mut self,
        id: u64,
        schema: impl Into<SectionSchema>,
    ) -> &mut HeadSection {
        // A woken section keeps its span and phase, so its sealed samples are still found and it is not
        // marked as ended twice.
        let idle = &mut self.idle;
        let section = self.sections.entry(id).or_insert_with(|| {
            self.layout = Revision::next();
            let new = HeadSection::new(schema.into());
            self.filter.add_schema(&new.schema);
            idle.wake_source();
            Box::new(match idle.remove(id) {
                Some(IdleSection { span, phase, revision, .. }) => {
                    HeadSection { span, phase, revision, sealed_ms: span.end_ms, ..new }
                }
                None => {
                    self.metrics_hash = self.metrics_hash.wrapping_add(new.metrics_hash);
                    new
                }
            })
        });

        // Staging is the only writer of such a section.
        if section.is_remote() {
            self.folded = Revision::next();
            section.revision = self.folded;
        }
        section
    }

    /// Extends a section's time span by sealed samples. Returns `false` if the section is unknown.
    pub(crate) fn widen(&mut self, id: u64, first_ms: i64, last_ms: i64) -> bool {
        if let Some(section) = self.sections.get_mut(&id) {
            section.span = section.span.widened(first_ms, last_ms);
            section.sealed_ms = section.sealed_ms.max(last_ms);
            return true;
        }

        self.idle.widen(id, TimeRange::new(first_ms, last_ms))
    }

    /// Extends a section's time span. An unknown section is created as an idle one.
    pub(crate) fn widen_idle(&mut self, id: u64, schema: &SectionSchema, span: TimeRange) {
        if !self.widen(id, span.start_ms, span.end_ms) {
            self.filter.add_schema(schema);
            let new = IdleSection { span, ..IdleSection::new(schema) };
            self.metrics_hash = self.metrics_hash.wrapping_add(new.metrics_hash);
            self.idle.insert(id, new);
            self.layout = Revision::next();
        }
    }

    /// Marks as idle the sections that have no unsealed rows and no samples since `since_ms`. Those that have ended
    /// do not wait that long if they take much memory, as on a host whose containers come and go.
    pub(crate) fn mark_unused_sections_idle(&mut self, since_ms: i64, schemas: &SchemaCatalog) {
        let has_ended = |section: &HeadSection| section.phase == SectionPhase::Ended;
        let ended = self.sections.values().filter(|section| has_ended(section));
        let is_crowded = ENDED_BYTES_MAX < ended.map(|section| section.schema_bytes).sum();
        let is_idle = |section: &HeadSection| {
            section.span.end_ms < since_ms || is_crowded && has_ended(section)
        };
        self.mark_sections_idle(is_idle, schemas);
        if self.sections.is_empty() && self.remote.len() == 0 {
            self.idle.mark_idle();
        }
    }

    /// Marks as idle those of the selected sections that have no unsealed rows.
    pub(crate) fn mark_sections_idle(
        &mut self,
        is_selected: impl Fn(&HeadSection) -> bool,
        schemas: &SchemaCatalog,
    ) {
        let is_idle = |_: &u64, section: &mut Box<HeadSection>| {
            is_selected(section) && !section.has_unsealed()
        };
        let retired: Vec<_> = self.sections.extract_if(.., is_idle).collect();
        if retired.is_empty() {
            return;
        }

        // The store makes the schemas of remote-write and scores itself, so the catalog may lack them.
        for (id, section) in retired {
            let HeadSection { schema, span, phase, revision, .. } = *section;
            match &schema {
                SectionSchema::Plain(plain) => schemas.keep(id, plain),
                // The copy is ten times as large, so it goes to the file at once.
                SectionSchema::Interned(_) => schemas.add_idle(&schema.to_plain()),
            }
            self.idle
                .insert(id, IdleSection { span, phase, revision, ..IdleSection::new(&schema) });
        }
        self.layout = Revision::next();
        self.remote.forget_missing_homes(&self.sections);
    }
}

impl SeriesSource {
    /// Creates a source of this store, without labels.
    pub(crate) fn local(id: u128, directory: &Arc<IdleDirectory<Self>>) -> Arc<Self> {
        Arc::new_cyclic(|source| {
            let new = Self::new(id, Labels::default());
            let filter = new.read().filter.clone();
            let link = DirectoryLink {
                directory: Arc::clone(directory),
                id,
                source: source.clone(),
                filter,
            };
            new.write().idle = IdleSections::linked(link);
            new
        })
    }

    fn new(id: u128, labels: Labels) -> Self {
        let mut state = SourceState::default();
        state.set_stored_labels(labels);
        Self { id, origin: SourceOrigin::Local, state: RwLock::new(state) }
    }

    /// Creates a source for what another broker sent.
    pub(crate) fn from_peer(id: u128, labels: Labels, origin: SourceOrigin) -> Self {
        Self { origin, ..Self::new(id, labels) }
    }

    // A panic while the lock was held leaves rows that were appended whole or not at all.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, SourceState> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn try_read(&self) -> Option<RwLockReadGuard<'_, SourceState>> {
        self.state.try_read().ok()
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, SourceState> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// More than an hour of a host's lists of processes.
const ENDED_BYTES_MAX: usize = 64 << 20;
