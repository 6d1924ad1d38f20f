//! Makes committed records visible by adding them to the head. The commit and the replay both come here.

use super::head::SeriesSource;
use super::remote_staging::{self, IncomingSamples};
use super::section::SectionPhase;
use super::stale_markers::{self, StaleMarking};
use super::young::encode_young_if_due;
use crate::block::RowTable;
use crate::names::{NameRef, SampleBatch};
use crate::state::StoreState;
use crate::wal::SamplesRecord;
use std::cell::RefCell;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use strobe_wire::frame::{BurstView, FrameHeader, FramePayload, OpenedFrame, RowView, SharedFrame};
use strobe_wire::ids::HostId;
use strobe_wire::schema::{Labels, Schema};
use strobe_wire::score::ScoreSection;

/// A record that is in the WAL but not yet in the head.
#[derive(Debug)]
pub(crate) enum PendingWrite {
    Labels(Arc<SeriesSource>, Labels),
    Row(Arc<SeriesSource>, Arc<Schema>, SharedFrame),
    /// An event or a loss. It has no samples, but its sequence number counts for coverage.
    HeaderOnly(Arc<SeriesSource>, FrameHeader),
    Samples(SamplesRecord),
    /// The replay leaves out its sealed samples beforehand.
    Batch(SampleBatch),
}

thread_local! {
    /// A row between its frame and its section. The buffers are reused, so that a row allocates nothing.
    static ARRIVING_ROW: RefCell<RowTable> = RefCell::default();
}

impl StoreState {
    /// Adds one record to the head and returns its number of samples. Those before `from_ms` are skipped:
    /// the replay finds them sealed already.
    pub(crate) fn apply(&self, pending: PendingWrite, from_ms: i64) -> u64 {
        match pending {
            PendingWrite::Labels(source, labels) => {
                self.set_labels(&source, labels);
                0
            }
            PendingWrite::Row(source, schema, frame) => {
                self.apply_frame(&source, &schema, &frame.view(), from_ms)
            }
            PendingWrite::HeaderOnly(source, header) => {
                source.write().note_frame(&header);
                0
            }
            PendingWrite::Samples(record) => self.apply_samples(record, from_ms),
            PendingWrite::Batch(batch) => {
                self.apply_series(&batch, 0..batch.series_count());
                self.finish_batch(&batch)
            }
        }
    }

    /// Adds the samples of a row or a burst to the head, like [`Self::apply`].
    pub(crate) fn apply_frame(
        &self,
        source: &Arc<SeriesSource>,
        schema: &Arc<Schema>,
        frame: &OpenedFrame<'_>,
        from_ms: i64,
    ) -> u64 {
        source.write().note_frame(&frame.header);
        self.index_guests(source, frame.header.schema.0, schema);

        match frame.payload {
            FramePayload::Row(row) => self.apply_row(source, schema, frame, row, from_ms),
            FramePayload::Burst(burst) => self.apply_burst(source, schema, frame, burst, from_ms),
            FramePayload::Event(_) | FramePayload::Loss(_) => 0,
        }
    }

    fn apply_samples(&self, record: SamplesRecord, from_ms: i64) -> u64 {
        let source = self.source(record.source);
        let end = record.samples.last().filter(|_| stale_markers::is_host_down(&record)).copied();
        let is_up_series = stale_markers::is_up_series(&record);
        let key = self.names().key(NameRef::Plain(&record.name, &record.labels));
        let mut samples = record.samples;
        samples.retain(|sample| from_ms <= sample.0);

        // A host that is down sends nothing, so its `up` sample has to end its series.
        let mut state = source.write();
        let seals = self.seals.load(Ordering::Relaxed);
        if let Some((time_ms, _)) = end.filter(|(time_ms, _)| from_ms <= *time_ms) {
            let (source, spill) = (source.id, &self.spill);
            let schemas = &self.schemas;
            StaleMarking { source, state: &mut state, seals, spill, schemas }
                .end(time_ms, |_, _| true);
        }
        if is_up_series {
            self.follow_up(&mut state, HostId(source.id), end.map(|(time_ms, _)| time_ms));
        }

        let incoming = IncomingSamples { key: &key, slot: 0, samples: &samples, seals };
        remote_staging::push(source.id, &mut state, incoming, &self.spill);
        self.metric_writes.counter(&record.name).fetch_add(1, Ordering::Release);
        if let Some(first_ms) = samples.iter().map(|sample| sample.0).min() {
            self.changes.note(first_ms);
        }
        samples.len() as u64
    }

    /// Adds some series of a batch. Call [`Self::finish_batch`] when all have been added.
    pub(super) fn apply_series(&self, batch: &SampleBatch, indexes: impl Iterator<Item = usize>) {
        let seals = self.seals.load(Ordering::Relaxed);
        let mut rest =
            indexes.map(|index| (batch.series_at(index), batch.samples_at(index))).peekable();

        // The series of one scrape are adjacent, and share one lookup and one lock.
        while let Some((first, _)) = rest.peek() {
            let source = self.source(first.source.id);
            let mut state = source.write();
            while let Some((series, samples)) = rest.next_if(|(it, _)| it.source.id == source.id) {
                let slot = series.staged_slot.load(Ordering::Relaxed) as usize;
                let incoming = IncomingSamples { key: &series.key, slot, samples, seals };
                if let conflicts @ 1.. = state.remote.count_conflicts(incoming) {
                    self.conflicts.fetch_add(conflicts, Ordering::Relaxed);
                }
                let slot = remote_staging::push(source.id, &mut state, incoming, &self.spill);
                series.staged_slot.store(u32::try_from(slot).unwrap_or(0), Ordering::Relaxed);

                // An atomic addition waits for every cache miss before it, so a run of one metric gets only one.
                if rest.peek().is_none_or(|(next, _)| next.metric_slot != series.metric_slot) {
                    self.metric_writes.at(series.metric_slot).fetch_add(1, Ordering::Release);
                }
            }
        }
    }

    /// Returns its number of samples.
    pub(super) fn finish_batch(&self, batch: &SampleBatch) -> u64 {
        if let Some(first_ms) = batch.first_ms() {
            self.changes.note(first_ms);
        }

        // A backfill can fill the head several times between two measurements.
        if batch.is_backfill() {
            self.update_counts(|counts| counts.head_bytes += batch.bytes() as u64);
        }
        batch.len() as u64
    }

    fn apply_row(
        &self,
        source: &SeriesSource,
        schema: &Arc<Schema>,
        frame: &OpenedFrame<'_>,
        row: RowView<'_>,
        from_ms: i64,
    ) -> u64 {
        let time_ms = frame.header.wall_ns.div_euclid(1_000_000);
        if time_ms < from_ms || row.len() != schema.columns.len() {
            return 0;
        }

        let id = frame.header.schema.0;
        let mut state = source.write();
        self.follow_row(&mut state, &frame.header, time_ms);
        let resumed_ms = state.continuity.as_ref().map_or(i64::MIN, |frames| frames.resumed_ms);
        let seals = self.seals.load(Ordering::Relaxed);
        let spill = &self.spill;
        let (source_id, schemas) = (source.id, &self.schemas);
        let mut marking =
            StaleMarking { source: source_id, state: &mut state, seals, spill, schemas };
        let boot_end_ms = marking.follow_boot(frame.header.boot, time_ms);

        // No other marker lies more than 1 ms before the row. Readers wait for the lock, so they find all of this.
        self.changes.note(boot_end_ms.unwrap_or(time_ms - 1));

        // A row without any value is how an agent says that the section has ceased to exist.
        if row.valid().iter().all(|bits| *bits == 0) {
            marking.end_section(id, schema, time_ms);
            return 0;
        }

        // Markers for a former schema come first, and the seal boundary is noted before the row is added.
        let mut append = |id, schema: &Arc<Schema>, push: &dyn Fn(&mut RowTable)| {
            marking.follow_schema(id, schema, frame.header.boot, time_ms);
            let section = marking.state.section(id, schema);
            section.boundary.note(seals, section.rows.len());
            ARRIVING_ROW.with_borrow_mut(|row| {
                row.reset(schema.columns.len());
                push(row);
                // Only the newest row can show that a column has ended; a late one cannot.
                if section.span.end_ms < time_ms {
                    stale_markers::end_columns(section, row, resumed_ms);

                    // The distance across an interruption says nothing of the section's pace.
                    if resumed_ms <= section.span.end_ms {
                        let step_ms = time_ms.saturating_sub(section.span.end_ms);
                        section.step_ms = u32::try_from(step_ms).unwrap_or(0);
                    }
                }
                section.rows.append(row);
            });
            section.widen(time_ms, time_ms);
            encode_young_if_due(source.id, id, section, spill, seals);
        };
        append(id, schema, &|rows| rows.push(time_ms, row));

        // Anomaly scores travel with the row, but are stored as a section of their own.
        if !row.scores().is_empty()
            && let Some(scores) = self.scores(id, schema)
        {
            let push = |rows: &mut RowTable| rows.push_scores(time_ms, row, &scores);
            append(scores.id.0, &scores.schema, &push);
        }
        u64::try_from(row.len()).unwrap_or(0)
    }

    /// Adds a burst's samples, a hundredth of a second apart, as ordinary rows.
    fn apply_burst(
        &self,
        source: &SeriesSource,
        schema: &Arc<Schema>,
        frame: &OpenedFrame<'_>,
        burst: BurstView<'_>,
        from_ms: i64,
    ) -> u64 {
        if burst.columns() != schema.columns.len() {
            return 0;
        }

        // The section may have been marked as ended; with new rows it needs a new stale marker later.
        let id = frame.header.schema.0;
        let mut state = source.write();
        let section = state.section(id, schema);
        section.phase = SectionPhase::Unknown;
        let seals = self.seals.load(Ordering::Relaxed);
        section.boundary.note(seals, section.rows.len());

        let mut samples = 0_u64;
        let mut first_ms = i64::MAX;
        burst.each(|wall_ns, values, valid| {
            let time_ms = wall_ns.div_euclid(1_000_000);
            if from_ms <= time_ms {
                section.rows.push(time_ms, values, valid);
                section.widen(time_ms, time_ms);
                first_ms = first_ms.min(time_ms);
                samples = samples.saturating_add(u64::try_from(values.len()).unwrap_or(0));
            }
        });

        self.changes.note(first_ms);
        encode_young_if_due(source.id, id, section, &self.spill, seals);
        samples
    }

    /// Forgets the score sections of schemas that are no longer in use.
    pub(crate) fn forget_scores(&self) {
        let mut known = self.scores.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|id, _| self.schemas.is_in_use(*id));
    }

    /// The series of scores that go with a schema.
    fn scores(&self, id: u64, schema: &Schema) -> Option<Arc<ScoreSection>> {
        let mut known = self.scores.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(id).or_insert_with(|| ScoreSection::of(schema).map(Arc::new)).clone()
    }
}

/// The time of a frame's last sample.
pub(crate) fn last_sample_ms(frame: &OpenedFrame<'_>) -> i64 {
    // A burst has samples after its header's time, and its WAL file must stay until all are sealed.
    let mut last_ns = frame.header.wall_ns;
    if let FramePayload::Burst(burst) = frame.payload {
        burst.each(|wall_ns, _, _| last_ns = last_ns.max(wall_ns));
    }
    last_ns.div_euclid(1_000_000)
}
