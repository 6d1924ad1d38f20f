//! Picks the chunks that a request wants, and works out which of their entries are hidden.

use super::rank::ScanWindow;
use super::request::SourceCoverage;
use crate::chunk::{ChunkInfo, TimeBounds};
use crate::config::{CompiledConfig, cutoff_ns};
use crate::deletion::{DeletionList, NumberedDeletion};
use crate::demoted::has_demoted;
use crate::error::LogStoreError;
use crate::head::HeadPage;
use crate::levels::LevelCutoffs;
use crate::segment::index::{IndexedBlock, ListedBlock};
use crate::segment::pages::KnownStreams;
use crate::segment::reader::Segment;
use crate::state::StoreView;
use crate::stream::{LogStream, StreamMatch, StreamSelector};
use foldhash::HashMap;
use std::sync::Arc;
use strobe_wire::logs::{LogEntry, LogSourceId, PositionSet};

/// Applies label matchers, retention, deletions and exclusions to chunks.
#[derive(Debug)]
pub(crate) struct ChunkSelector {
    streams: Arc<StreamSelector>,
    pub(super) known: KnownStreams,
    config: Arc<CompiledConfig>,
    deletions: Arc<DeletionList>,
    now_ns: i64,
    excluded: HashMap<LogSourceId, Arc<PositionSet>>,
    /// By stream; `None` if it is not selected.
    cutoffs: HashMap<u64, Option<StreamCutoffs>>,
}

/// The oldest timestamps of a stream that have not expired.
#[derive(Clone, Debug)]
struct StreamCutoffs {
    earliest_ns: i64,
    /// Set if they differ by level.
    by_level: Option<Arc<LevelCutoffs>>,
    /// Whether the selector has to test each entry.
    is_undecided: bool,
}

/// A chunk that may have wanted entries.
#[derive(Clone, Debug)]
pub(crate) struct SelectedChunk {
    /// Its place in its block or page.
    pub(crate) index: u32,
    pub(crate) info: ChunkInfo,
    pub(crate) mask: ChunkMask,
}

/// What is hidden of a chunk.
#[derive(Clone, Debug)]
pub(crate) struct ChunkMask {
    pub(crate) cutoff_ns: i64,
    /// The cutoff of each level, if one of them is later than `cutoff_ns` and than the chunk's start.
    pub(crate) level_cutoffs: Option<Arc<LevelCutoffs>>,
    pub(crate) deletions: Vec<Arc<NumberedDeletion>>,
    pub(crate) excluded: Option<Arc<PositionSet>>,
    /// Its stream, if that has demoted labels.
    demoted: Option<Arc<LogStream>>,
    /// The request's selector, if it tests one of those.
    undecided: Option<Arc<StreamSelector>>,
}

impl ChunkSelector {
    pub(crate) fn new(view: &StoreView, now_ns: i64, streams: StreamSelector) -> Self {
        Self {
            streams: Arc::new(streams),
            known: KnownStreams::default(),
            config: Arc::clone(&view.config),
            deletions: Arc::clone(&view.deletions),
            now_ns,
            excluded: HashMap::default(),
            cutoffs: HashMap::default(),
        }
    }

    pub(crate) fn exclude(&mut self, excluded: &[SourceCoverage]) {
        for coverage in excluded {
            let positions = Arc::make_mut(self.excluded.entry(coverage.source).or_default());
            coverage.positions.ranges().iter().for_each(|range| positions.insert(range.clone()));
        }
    }

    /// Returns whether a segment or page with these times is worth a look.
    pub(crate) fn may_select(&self, times: TimeBounds, window: &ScanWindow) -> bool {
        times.overlaps(&window.time_ns)
            && times.max_ns >= cutoff_ns(self.now_ns, self.config.longest_retention_ns())
    }

    /// Returns whether a block is worth a look, without listing its chunks.
    pub(crate) fn may_select_block(&mut self, block: &ListedBlock, window: &ScanWindow) -> bool {
        match block {
            ListedBlock::Paged(paged) => self.may_select(paged.times, window),
            ListedBlock::Decoded(block) => block.chunks.iter().any(|info| {
                window.overlaps(info) && self.cutoffs_of(&info.origin.stream).is_some()
            }),
        }
    }

    pub(crate) fn select_in_page(
        &mut self,
        page: &HeadPage,
        window: &ScanWindow,
    ) -> Vec<SelectedChunk> {
        let chunks = (0..).zip(&page.chunks);
        chunks
            .filter_map(|(index, chunk)| self.select(index, &chunk.info, chunk.epoch, window))
            .collect()
    }

    pub(crate) fn select_in_segment(
        &mut self,
        segment: &Segment,
        block: &ListedBlock,
        window: &ScanWindow,
    ) -> Result<Vec<SelectedChunk>, LogStoreError> {
        let epoch = segment.summary.epoch;
        let paged = match block {
            ListedBlock::Decoded(block) => return Ok(self.select_in_block(block, epoch, window)),
            ListedBlock::Paged(paged) if self.may_select(paged.times, window) => paged,
            ListedBlock::Paged(_) => return Ok(Vec::new()),
        };

        let mut chunks = Vec::new();
        let mut known = std::mem::take(&mut self.known);
        let visited = paged.visit(&Arc::clone(&self.streams), &mut known, &mut |index, info| {
            chunks.extend(self.select(index, info, epoch, window));
        });
        self.known = known;
        visited.map(|()| chunks).ok_or_else(|| segment.file.note_malformed_index())
    }

    pub(crate) fn select_in_block(
        &mut self,
        block: &IndexedBlock,
        epoch: u64,
        window: &ScanWindow,
    ) -> Vec<SelectedChunk> {
        let chunks = (0..).zip(&block.chunks);
        chunks.filter_map(|(index, info)| self.select(index, info, epoch, window)).collect()
    }

    pub(crate) fn select(
        &mut self,
        index: u32,
        info: &ChunkInfo,
        epoch: u64,
        window: &ScanWindow,
    ) -> Option<SelectedChunk> {
        if !window.overlaps(info) {
            return None;
        }
        let stream = &info.origin.stream;
        let cutoffs = self.cutoffs_of(stream)?;
        let StreamCutoffs { earliest_ns: cutoff_ns, is_undecided, .. } = *cutoffs;
        let cuts_chunk = |levels: &&Arc<LevelCutoffs>| info.times.min_ns < levels.latest_ns;
        let level_cutoffs = cutoffs.by_level.as_ref().filter(cuts_chunk).cloned();
        if !info.times.overlaps(&(cutoff_ns.max(window.time_ns.start)..window.time_ns.end)) {
            return None;
        }

        let mut deletions = Vec::new();
        for deletion in self.deletions.after(epoch).iter().filter(|each| each.may_affect(info)) {
            if deletion.filter.is_empty()
                && info.times.is_within(&deletion.request.time_ns)
                && deletion.selector.test(&stream.labels) == StreamMatch::Everything
            {
                return None;
            }
            deletions.push(Arc::clone(deletion));
        }

        let mut excluded = None;
        if let Some(positions) = self.excluded.get(&info.origin.source)
            && let Some(first) = positions.overlapping(&info.positions).first()
        {
            if first.start <= info.positions.start && first.end >= info.positions.end {
                return None;
            }
            excluded = Some(Arc::clone(positions));
        }

        let needs_labels = is_undecided || !deletions.is_empty() && has_demoted(&stream.labels);
        let demoted = needs_labels.then(|| Arc::clone(stream));
        let undecided = is_undecided.then(|| Arc::clone(&self.streams));
        let mask = ChunkMask { cutoff_ns, level_cutoffs, deletions, excluded, demoted, undecided };
        Some(SelectedChunk { index, info: info.clone(), mask })
    }

    fn cutoffs_of(&mut self, stream: &Arc<LogStream>) -> Option<&StreamCutoffs> {
        if self.cutoffs.len() >= CUTOFFS_MAX {
            self.cutoffs.clear();
        }
        let cutoffs = self.cutoffs.entry(stream.id).or_insert_with(|| {
            let matched = self.streams.test(&stream.labels);
            (matched != StreamMatch::Nothing).then(|| {
                let longest_ns = self.config.retention_ns(stream);
                let differ =
                    self.config.has_rules() && self.config.least_retention_ns(stream) < longest_ns;
                let by_level =
                    differ.then(|| LevelCutoffs::new(&self.config, stream, self.now_ns).into());
                let earliest_ns = cutoff_ns(self.now_ns, longest_ns);
                StreamCutoffs {
                    earliest_ns,
                    by_level,
                    is_undecided: matched == StreamMatch::ByEntry,
                }
            })
        });
        cutoffs.as_ref()
    }
}

impl SelectedChunk {
    /// Returns whether neither retention, a deletion nor the selector hides an entry.
    pub(crate) fn is_intact(&self) -> bool {
        self.info.times.min_ns >= self.mask.cutoff_ns
            && self.mask.level_cutoffs.is_none()
            && self.mask.deletions.is_empty()
            && self.mask.undecided.is_none()
    }
}

impl ChunkMask {
    /// Returns whether an entry has expired, was deleted, or is not selected.
    #[inline]
    pub(crate) fn hides(&self, entry: &LogEntry<'_>) -> bool {
        entry.time_ns < self.cutoff_ns
            || self.level_cutoffs.as_ref().is_some_and(|levels| levels.has_expired(entry))
            || self.undecided.as_ref().is_some_and(|selector| !self.is_selected(selector, entry))
            || self.deletions.iter().any(|deletion| {
                deletion.request.time_ns.contains(&entry.time_ns)
                    && deletion.filter.matches(entry.text)
                    && self.is_selected(&deletion.selector, entry)
            })
    }

    /// `selector` must be one that may select the chunk's stream.
    fn is_selected(&self, selector: &StreamSelector, entry: &LogEntry<'_>) -> bool {
        self.demoted.as_ref().is_none_or(|stream| selector.selects(&stream.labels, entry.metadata))
    }

    pub(crate) fn needs_text(&self) -> bool {
        self.excluded.is_some() || self.deletions.iter().any(|each| !each.filter.is_empty())
    }
}

const CUTOFFS_MAX: usize = 1 << 16;
