//! Appends samples that are not in frames: those of remote-write, and those that the broker adds to a host.

use super::apply::PendingWrite;
use super::source_placement::{has_room_for_source, is_in_shared_source, shared_labels};
use crate::labels::{
    INSTANCE, METRIC_NAME, RemoteIdentity, SeriesName, full_labels, remote_id, split_remote,
};
use crate::names::{SampleBatch, SeriesHandle};
use crate::wal::series_records::LoggedSeries;
use crate::{Durability, EndedSeries, Store, StoreError, StoreWriter, wal};
use strobe_wire::ids::HostId;
use strobe_wire::schema::{Labels, STALE};
use strobe_wire::sync::lock;

/// Samples of one series that came by remote-write.
#[derive(Clone, PartialEq, Debug)]
pub struct RemoteSeries {
    /// All labels, `__name__` among them.
    pub labels: Labels,
    /// (ms since the epoch, value).
    pub samples: Vec<(i64, f64)>,
}

/// A sample that the broker adds to the series of a host.
#[derive(Clone, PartialEq, Debug)]
pub struct HostSample {
    /// The host that the series belongs to.
    pub host: HostId,
    /// The host's labels. They are used only if the store does not know the host yet.
    pub labels: Labels,
    /// The metric's name. The series has no labels of its own.
    pub name: String,
    /// Milliseconds since the epoch.
    pub time_ms: i64,
    /// The sample's value.
    pub value: f64,
}

impl Store {
    /// Returns whether samples have come faster than they are sealed, so that a backfill should wait.
    #[must_use]
    pub fn is_sealing_behind(&self) -> bool {
        self.shared.head_excess_bytes() > HEAD_EXCESS_BYTES_MAX
    }

    /// Encodes a batch for the WAL, which otherwise the only writer has to do. Call it when the batch is complete.
    pub fn encode_batch(&self, batch: &mut SampleBatch) {
        let numbering = *lock(&self.shared.series_numbering);
        batch.encoded = numbering.and_then(|numbering| numbering.encode(batch));
    }

    /// Returns a handle for the series with these labels, which must be sorted, valid and include `__name__`.
    pub fn series_handle<'l>(
        &self,
        labels: impl Iterator<Item = (&'l str, &'l str)> + Clone,
    ) -> SeriesHandle {
        let value_of =
            |name: &str| labels.clone().find(|label| label.0 == name).map(|label| label.1);
        let metric = value_of(METRIC_NAME).unwrap_or_default();
        let mut names = self.shared.names();
        let source = names.source(value_of);
        let key = names.key_of(
            metric,
            labels.filter(|label| !matches!(label.0, METRIC_NAME | INSTANCE | "job")),
        );
        drop(names);

        // After a restart the replay has staged the series, and its key must not be held twice.
        let staged =
            self.shared.known_source(source.id).and_then(|it| it.try_read()?.remote.key(&key));
        SeriesHandle::new(source, staged.unwrap_or(key))
    }
}

impl SampleBatch {
    /// Offers each sample of the wanted series to `take`, and returns the samples that are left.
    #[must_use]
    pub fn divert(
        &self,
        is_wanted: impl Fn(&SeriesHandle) -> bool,
        mut take: impl FnMut(&mut RemoteSeries),
    ) -> Self {
        let mut rest = Self::default();
        for (handle, samples) in self.iter() {
            if is_wanted(handle) {
                let mut series = handle.with_samples(samples);
                take(&mut series);
                rest.push(handle.clone(), series.samples);
            } else {
                rest.push_raw(handle.clone(), samples.iter().copied());
            }
        }
        rest
    }
}

impl SeriesHandle {
    fn with_samples(&self, samples: &[(i64, u64)]) -> RemoteSeries {
        RemoteSeries {
            labels: full_labels(self.0.key.view(), &self.0.source.labels),
            samples: samples.iter().map(|&(time_ms, raw)| (time_ms, f64::from_bits(raw))).collect(),
        }
    }
}

impl StoreWriter {
    /// Appends samples to series of hosts.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn host_samples(&mut self, samples: &[HostSample]) -> Result<(), StoreError> {
        self.check_backlog()?;
        for HostSample { host, labels, name, time_ms, value } in samples {
            // The labels that the host sent itself may be newer than these.
            if !self.has_labels(host.0) {
                self.set_labels(host.0, labels.clone())?;
            }

            self.log_labels(host.0)?;
            let series = SeriesName { name: name.clone(), labels: Labels::default() };
            self.append_samples(host.0, &series, &[(*time_ms, *value)], Durability::Wal)?;
        }
        Ok(())
    }

    /// Appends a stale marker to each of these series.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn end_series(&mut self, ended: &[EndedSeries]) -> Result<(), StoreError> {
        self.check_backlog()?;
        for EndedSeries { host, time_ms, names } in ended {
            self.log_labels(host.0)?;
            let marker = [(*time_ms, f64::from_bits(STALE))];
            for name in names {
                self.append_samples(host.0, name, &marker, Durability::Wal)?;
            }
        }
        Ok(())
    }

    /// Appends samples that came by remote-write. A series without `__name__` is left out.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn samples(&mut self, series: &[RemoteSeries]) -> Result<(), StoreError> {
        self.samples_of(series, Durability::Wal)
    }

    /// Appends samples like [`StoreWriter::samples`], with a durability class.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn samples_of(
        &mut self,
        series: &[RemoteSeries],
        class: Durability,
    ) -> Result<(), StoreError> {
        self.check_backlog()?;
        series.iter().try_for_each(|one| self.append_named(one, class))
    }

    /// Appends records that have the series' name in them.
    fn append_named(&mut self, one: &RemoteSeries, class: Durability) -> Result<(), StoreError> {
        self.has_pending_copies |= class.is_copied();
        let Some(mut identity) = split_remote(&one.labels) else { return Ok(()) };
        let mut id = remote_id(&identity.source_labels);
        if !self.has_labels(id) {
            identity = self.place_in_new_source(identity);
            id = remote_id(&identity.source_labels);
        }

        // Unchanged labels are not logged by the first call, but a new WAL file needs them all the
        // same.
        self.set_labels(id, identity.source_labels)?;
        self.log_labels(id)?;
        self.append_samples(id, &identity.series, &one.samples, class)
    }

    /// Appends samples of series that have handles. The WAL gets each name only once in a file.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn append_batch(
        &mut self,
        batch: SampleBatch,
        class: Durability,
    ) -> Result<(), StoreError> {
        self.check_backlog()?;

        // The active file has the source of every series that has a number in it.
        let is_numbered = self.logged.series.as_ref().is_some_and(|series| series.accepts(&batch));
        if is_numbered && !class.is_copied() {
            return self.append_numbered(batch);
        }

        // Redis gets each record by itself, in the stream of its shard, so those have to carry their names.
        let mut named = Vec::new();
        let mut last_source = None;
        for (index, (handle, samples)) in batch.iter().enumerate() {
            let source = Some(handle.0.source.id);
            if source == last_source || !class.is_copied() && self.log_own_source(handle)? {
                last_source = source;
            } else {
                self.append_named(&handle.with_samples(samples), class)?;
                named.push(index);
            }
        }
        if named.is_empty() {
            return self.append_numbered(batch);
        }

        let mut rest = SampleBatch::default();
        for (_, (handle, samples)) in
            batch.iter().enumerate().filter(|it| named.binary_search(&it.0).is_err())
        {
            rest.push_raw(handle.clone(), samples.iter().copied());
        }
        self.append_numbered(rest)
    }

    fn append_numbered(&mut self, mut batch: SampleBatch) -> Result<(), StoreError> {
        let Some(last_ms) = batch.last_ms() else { return Ok(()) };
        let offset = self.journal.active_bytes();
        let series = self.logged.series.get_or_insert_with(|| {
            let series = LoggedSeries::new(offset);
            *lock(&self.shared.series_numbering) = Some(series.numbering());
            series
        });
        let logged =
            series.log(&batch, &mut |kind, body| self.packer.append(&mut self.journal, kind, body));

        // After a failure, some series have a number but no definition.
        logged.inspect_err(|_| self.logged.series = None)?;
        batch.encoded = None;
        self.note_time(last_ms);
        self.pending_bytes += batch.bytes();
        self.pending.push(PendingWrite::Batch(batch));
        Ok(())
    }

    /// Makes sure that the active WAL file has a series' source. Returns `false` if it belongs in the shared source.
    fn log_own_source(&mut self, handle: &SeriesHandle) -> Result<bool, StoreError> {
        let source = &handle.0.source;
        if self.logged.labels.contains_key(&source.id) {
            return Ok(true);
        }
        if !self.has_labels(source.id) {
            let identity = RemoteIdentity {
                series: handle.0.key.view().to_name(),
                source_labels: source.labels.clone(),
            };
            if self.place_in_new_source(identity).source_labels != source.labels {
                return Ok(false);
            }
        }
        self.set_labels(source.id, source.labels.clone())?;
        self.log_labels(source.id)?;
        Ok(true)
    }

    /// Moves a series to the shared source if it cannot have a new one.
    fn place_in_new_source(&self, identity: RemoteIdentity) -> RemoteIdentity {
        let labels = shared_labels(&identity.series.labels, &identity.source_labels);
        let series = SeriesName { name: identity.series.name.clone(), labels };
        if has_room_for_source(&self.shared, &identity.source_labels)
            && !is_in_shared_source(&self.shared, &series)
        {
            return identity;
        }
        RemoteIdentity { series, source_labels: Labels::default() }
    }

    fn append_samples(
        &mut self,
        source: u128,
        series: &SeriesName,
        samples: &[(i64, f64)],
        class: Durability,
    ) -> Result<(), StoreError> {
        self.log_frames()?;

        // A long series is split, so that no record exceeds its bound.
        for piece in samples.chunks(SAMPLES_MAX) {
            let samples: Vec<(i64, u64)> =
                piece.iter().map(|&(time, value)| (time, value.to_bits())).collect();
            let bytes = wal::encode_samples(source, series, &samples);
            self.packer.append(&mut self.journal, wal::kind_byte(wal::SAMPLES, class), &bytes)?;
            self.pending_bytes += bytes.len();

            if let Some(last) = samples.iter().map(|sample| sample.0).max() {
                self.note_time(last);
            }
            let (name, labels) = (series.name.clone(), series.labels.clone());
            self.pending.push(PendingWrite::Samples(wal::SamplesRecord {
                source,
                name,
                labels,
                samples,
            }));
        }
        Ok(())
    }
}

/// The most samples in one WAL record.
const SAMPLES_MAX: usize = 1 << 18;
const HEAD_EXCESS_BYTES_MAX: u64 = 32 << 20;
