//! The reader's handle, and what all reads share: the choice of segments, and a query's warnings.

use super::block_cache::CacheCounts;
use super::peer_parts::PeerParts;
use super::segment_view::SegmentView;
use super::snapshot::StoreSnapshot;
use crate::compact::horizon::{ResolutionFloors, RetentionHorizon};
use crate::compact::level::{HOURS, MINUTES, RollupLevel};
use crate::counts::SegmentSummary;
use crate::labels::host_labels;
use crate::redis::{QueryStats, RedisListing};
use crate::segment::{OpenSegment, Segment};
use crate::state::StoreState;
use crate::{ChangeMark, Note, StoreConfig, StoreCounts, StoreError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_formats::remote_write::WriteTally;
use strobe_wire::ids::SchemaId;
use strobe_wire::message::Hello;
use strobe_wire::schema::Schema;

/// A reader's handle; clones are cheap and several threads may use them at once.
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) shared: Arc<StoreState>,
    /// The warnings and the Redis time of the query that owns this handle.
    pub(crate) query: Option<Arc<QueryStats>>,
    /// What other brokers sent for that query.
    pub(crate) peer_parts: Option<Arc<PeerParts>>,
}

impl Store {
    /// Returns a store that has no samples and no files.
    #[must_use]
    pub fn empty() -> Self {
        // Files are only made by a writer, and this store has none.
        let horizon = RetentionHorizon { raw_ms: i64::MIN, minutes_ms: i64::MIN };
        let shared = Arc::new(StoreState::new(StoreConfig::at(PathBuf::new()), horizon));
        Self { shared, query: None, peer_parts: None }
    }

    /// Returns a snapshot of the store's counters.
    #[must_use]
    pub fn counts(&self) -> StoreCounts {
        let CacheCounts { hits, misses } = self.shared.block_cache.counts();
        StoreCounts { groups_found: hits, groups_read: misses, ..self.shared.counts() }
    }

    /// Counts remote-write samples that were refused.
    pub fn count_refused(&self, tally: &WriteTally) {
        self.shared.update_counts(|counts| {
            for (reason, samples) in tally.refused() {
                counts.samples_refused += samples;
                if let Some(count) = counts.writes_refused.get_mut(reason as usize) {
                    *count += samples;
                }
            }
        });
    }

    fn snapshot(&self) -> Option<&Arc<StoreSnapshot>> {
        self.query.as_ref()?.snapshot.as_ref()
    }

    /// Returns the segments of this handle's query. A handle without one sees the present state, here and below.
    pub(crate) fn segments(&self) -> Arc<Vec<Arc<Segment>>> {
        self.snapshot().map_or_else(|| self.shared.segments(), |snapshot| snapshot.segments())
    }

    pub(super) fn segment_view(&self) -> Arc<SegmentView> {
        self.snapshot()
            .map_or_else(|| Arc::new(SegmentView::new(self.segments())), |snapshot| snapshot.view())
    }

    pub(crate) fn horizon(&self) -> RetentionHorizon {
        self.snapshot().map_or_else(|| self.shared.horizon(), |snapshot| snapshot.horizon)
    }

    pub(crate) fn rolled_ms(&self, level: RollupLevel) -> i64 {
        let pinned =
            self.snapshot().map(|snapshot| snapshot.rolled_ms[usize::from(level == HOURS)]);
        pinned.unwrap_or_else(|| self.shared.rolled_ms(level))
    }

    /// Returns up to when a level has all samples that were not late.
    pub(crate) fn complete_until_ms(&self, level: RollupLevel) -> i64 {
        // Before a handover the present day is rolled up as far as it goes, which puts hours ahead of minutes.
        match self.rolled_ms(MINUTES) {
            i64::MIN => self.rolled_ms(level),
            minutes_ms => self.rolled_ms(level).min(minutes_ms),
        }
    }

    /// Returns a mark that is no later than what this handle reads from now on.
    #[must_use]
    pub fn change_mark(&self) -> ChangeMark {
        self.snapshot().map_or_else(|| self.shared.changes.mark(), |snapshot| snapshot.change_mark)
    }

    /// Returns the time before which no sample has changed since this store's mark among `marks`.
    #[must_use]
    pub fn unchanged_before_ms(&self, marks: &[ChangeMark]) -> i64 {
        self.shared.changes.unchanged_before_ms(marks)
    }

    /// Returns whether another broker answers for this store's rollups.
    pub(crate) fn is_handed_over(&self) -> bool {
        self.snapshot().is_some_and(|snapshot| snapshot.is_handed_over)
    }

    /// Warns a read that `needs_rollups` if these are moving between brokers. The brokers' snapshots are not of one
    /// moment, so both may have them, or neither. Raw samples are read from both and count once.
    pub(crate) fn warn_if_handed_over(&self, needs_rollups: bool) {
        let Some(snapshot) = self.snapshot().filter(|_| needs_rollups) else { return };
        if self.shared.is_handing_over.load(Ordering::Acquire)
            || snapshot.handovers != self.shared.handovers.load(Ordering::Acquire)
        {
            self.note(HANDING_OVER.to_owned());
        }
    }

    /// Returns from when a source has raw samples and minutes, locally or in Redis.
    pub(super) fn floors(
        &self,
        view: &SegmentView,
        redis_listing: Option<&RedisListing>,
    ) -> ResolutionFloors {
        let first = |step_ms| view.first_ms(step_ms);
        let in_redis = redis_listing
            .map_or(ResolutionFloors { raw_ms: i64::MAX, minutes_ms: i64::MAX }, |f| f.floors);

        // Until retention has set a horizon, a level reaches back to its oldest segment.
        let horizon = self.horizon();
        let known = |ms: i64| Some(ms).filter(|ms| *ms != i64::MIN);
        let raw_ms = known(horizon.raw_ms).unwrap_or_else(|| first(0)).min(in_redis.raw_ms);
        let minutes_ms = known(horizon.minutes_ms).unwrap_or_else(|| first(MINUTES.step_ms));

        // Minutes start no later than raw samples, or hours would answer for times that raw samples do.
        ResolutionFloors { raw_ms, minutes_ms: minutes_ms.min(in_redis.minutes_ms).min(raw_ms) }
    }

    /// Counts an unreadable block, logs it, and adds a warning to the query.
    pub(crate) fn report_corrupt(
        &self,
        path: &Path,
        offset: u64,
        why: &(dyn std::error::Error + 'static),
    ) {
        if strobe_journal::cold::is_archive_failure(why) {
            return self.note(format!("samples are missing: {why}"));
        }
        let counts = self.shared.update_counts(|counts| counts.blocks_corrupt += 1);
        let text = format!("{} at byte {offset}: {why}; the block was skipped", path.display());
        if counts.blocks_corrupt < LOG_MAX {
            log::error!("{text}");
        }

        self.note(text);
    }

    /// Opens a segment for reading. An unreadable one gives a warning and does not fail the query.
    pub(crate) fn open_segment(&self, segment: &Segment) -> Option<Arc<OpenSegment>> {
        match segment.loaded() {
            Ok(loaded) => {
                loaded.damage.iter().for_each(|place| self.note(place.clone()));
                Some(loaded)
            }
            // Retention keeps only so many removed files open for running queries.
            Err(StoreError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => {
                let is_kept = self.shared.segments().iter().any(|kept| kept.path == segment.path);
                self.note(match is_kept {
                    true => format!("samples are missing: {} was deleted", segment.path.display()),
                    false => EXPIRED.to_owned(),
                });
                None
            }
            Err(error) => {
                self.report_corrupt(&segment.path, 0, &error);
                None
            }
        }
    }

    /// Returns whether the host is stored under other labels than its hello gives.
    #[must_use]
    pub fn has_other_labels(&self, hello: &Hello) -> bool {
        let Some(known) = self.shared.known_source(hello.host) else { return false };
        *known.read().labels != host_labels(&hello.job, &hello.instance, &hello.labels)
    }

    /// Returns a schema that has been announced or has samples. It may have to be read from the disk.
    #[must_use]
    pub fn schema(&self, id: SchemaId) -> Option<Arc<Schema>> {
        self.shared.schemas.get(id.0)
    }

    /// Returns a handle for one query, which collects its [`Store::warnings`] and may read from Redis. It reads
    /// the rollups of this moment, and keeps expired segments on the disk until it is dropped.
    #[must_use]
    pub fn for_query(&self) -> Self {
        self.with_query(QueryStats::default(), self.shared.take_snapshot())
    }

    /// Returns a handle for another broker's query. If it `shares` this Redis, it reads other stores'
    /// blocks itself.
    #[must_use]
    pub fn for_peer(&self, shares: bool) -> Self {
        let query = if shares { QueryStats::for_peer() } else { QueryStats::default() };
        self.with_query(
            query,
            self.snapshot().map_or_else(|| self.shared.take_snapshot(), Arc::clone),
        )
    }

    fn with_query(&self, mut query: QueryStats, snapshot: Arc<StoreSnapshot>) -> Self {
        query.snapshot = Some(snapshot);
        Self { shared: Arc::clone(&self.shared), query: Some(Arc::new(query)), peer_parts: None }
    }

    /// Adds a warning to this handle's query.
    pub fn note(&self, note: impl Into<Note>) {
        if let Some(query) = &self.query {
            query.warn(note.into());
        }
    }

    /// Returns the warnings that were collected since [`Store::for_query`].
    #[must_use]
    pub fn warnings(&self) -> Vec<Note> {
        self.query.as_ref().map(|query| query.warnings()).unwrap_or_default()
    }

    /// Returns the texts of the warnings.
    #[must_use]
    pub fn warning_texts(&self) -> Vec<String> {
        self.warnings().iter().map(Note::to_string).collect()
    }

    /// Returns what a size cap has removed, or a restore has lost, of the times that this query has read.
    #[must_use]
    pub fn notices(&self) -> Vec<Note> {
        self.query.as_ref().map(|query| query.notices()).unwrap_or_default()
    }

    /// Sets the times that restores have lost. A query of such a time gets a notice.
    pub fn set_gaps(&self, gaps: Vec<crate::TimeRange>) {
        *strobe_wire::sync::lock(&self.shared.gaps) = gaps;
    }

    /// Counts the pushed samples that came while another value for their time was still in memory, and are ignored.
    #[must_use]
    pub fn conflicting_samples(&self) -> u64 {
        self.shared.conflicts.load(Ordering::Relaxed)
    }

    /// Returns why sealing or retention fails, once it has done so for minutes.
    #[must_use]
    pub fn lasting_failure(&self, now_ms: i64) -> Option<String> {
        self.shared.failures.lasting(now_ms)
    }

    /// Returns the newest segment's number, and how many segments there are.
    #[must_use]
    pub fn segment_summary(&self) -> SegmentSummary {
        let segments = self.shared.segments();
        let newest = segments.iter().filter_map(|segment| segment.number()).max();
        SegmentSummary { newest: newest.unwrap_or(0), count: segments.len() }
    }

    /// Returns the time of the newest sample in a segment.
    #[must_use]
    pub fn newest_sealed_ms(&self) -> Option<i64> {
        self.shared.segments().iter().map(|segment| segment.last_ms).max()
    }

    /// Returns the longest retention of any level. An older sample would not be kept.
    pub fn age_max_ms(&self) -> i64 {
        self.shared.config().age_max_ms()
    }

    /// Returns the settings in force, which a fleet configuration may have changed.
    #[must_use]
    pub fn active_config(&self) -> StoreConfig {
        StoreConfig::clone(&self.shared.config())
    }
}

const EXPIRED: &str = "samples expired during the query and are missing; run it again";
const HANDING_OVER: &str = "a broker is being drained: results from rollups may miss or double-count samples until it has left";
/// Damaged blocks beyond this many are counted but not logged.
const LOG_MAX: u64 = 100;
