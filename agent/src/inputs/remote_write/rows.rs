//! Turns remote-write 1.0 requests into rows that keep the samples' own timestamps.
//!
//! Series with the same `job` and `instance` share a section, because a sender scrapes them together and so
//! their timestamps agree. Samples that cannot be stored are left out, counted and reported to the sender
//! ([`WriteTally`]). If the outbox is full, the whole request is refused and the sender retries.

use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_budget::SeriesBudget;
use crate::inputs::series_table::{
    AbsentSeriesPolicy, PutOutcome, STALE, SeriesTable, sample_time,
};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use strobe_formats::prometheus_text::SeriesName;
use strobe_formats::remote_write::{
    METRIC_NAME, RefusalReason, TimeBounds, WriteBodyError, WriteTally, WrittenSeries, decompress,
    read_series,
};
use strobe_wire::limits::{LABELS_MAX, TIME_AHEAD_MAX_MS, TIME_BEHIND_MAX_MS};
use strobe_wire::schema::Labels;

/// The series received by remote-write, spread over several tables.
#[derive(Debug)]
pub(crate) struct RemoteWriteInput {
    series_tables: Vec<Option<SeriesTable>>,
    budget: SeriesBudget,
    schemas: Arc<SchemaTableState>,
    pub(crate) counts: RemoteWriteCounts,
}

/// What became of samples.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct RemoteWriteCounts {
    pub(crate) accepted: u64,
    /// Samples with invalid labels, or with a time that a broker would refuse.
    pub(crate) malformed: u64,
    pub(crate) refused: u64,
    pub(crate) dropped: u64,
}

/// Why a whole request is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error(transparent)]
    Body(#[from] WriteBodyError),
    /// The outbox is full. This error is temporary.
    #[error("samples are arriving faster than they can be forwarded; retry later")]
    Busy,
}

/// The table and the time of a row, and when it arrived.
#[derive(Clone, Copy, Debug)]
struct RowPlace {
    source: usize,
    at_ms: i64,
    now: TickTime,
}

impl RemoteWriteInput {
    pub(crate) fn new(budget: SeriesBudget, schemas: Arc<SchemaTableState>) -> Self {
        let series_tables = (0..SERIES_TABLES).map(|_| None).collect();
        Self { series_tables, budget, schemas, counts: RemoteWriteCounts::default() }
    }

    /// Decompresses and ingests a request body. Returns which samples were accepted and refused.
    pub(crate) fn ingest_body(
        &mut self,
        now: TickTime,
        body: &[u8],
        outbox: &RowOutbox,
    ) -> Result<WriteTally, WriteError> {
        let message = decompress(body, PLAIN_BYTES_MAX)?;
        self.ingest_message(now, &message, outbox)
    }

    /// Ingests a decompressed `WriteRequest`.
    pub(crate) fn ingest_message(
        &mut self,
        now: TickTime,
        message: &[u8],
        outbox: &RowOutbox,
    ) -> Result<WriteTally, WriteError> {
        let mut tally = WriteTally::new(TimeBounds {
            now_ms: now.wall_ns / 1_000_000,
            behind_max_ms: TIME_BEHIND_MAX_MS,
            ahead_max_ms: TIME_AHEAD_MAX_MS,
        });

        // Decode everything first: nothing of a malformed message may be stored.
        let mut all = Vec::new();
        read_series(message, &mut tally, |series| all.push(series))?;
        for series in all.extract_if(.., |series| series.labels.len() > LABELS_MAX) {
            let reason = RefusalReason::TooManyLabels;
            tally.revoke(reason, series.samples.len() as u64, || series.describe());
            tally.explain(reason, format!("with more than {LABELS_MAX} labels"));
        }

        // A row has one time and belongs to one table, so group the samples by both.
        let mut rows: BTreeMap<(usize, i64), Vec<(&WrittenSeries<'_>, f64)>> = BTreeMap::new();
        for series in &all {
            let source = usize::from(source_hash(series)) % SERIES_TABLES;
            for sample in &series.samples {
                rows.entry((source, sample.at_ms)).or_default().push((series, sample.value));
            }
        }

        // The rows enter the outbox all or none, because the sender will repeat the whole request.
        let staged = RowOutbox::staging();
        for ((source, at_ms), mut samples) in rows {
            // Series that end go first, to make room for those that replace them.
            samples.sort_by_key(|(_, value)| value.to_bits() != STALE);
            self.stage_row(RowPlace { source, at_ms, now }, &samples, &staged, &mut tally);
        }

        if !outbox.append(&staged) {
            self.counts.dropped += tally.accepted();
            return Err(WriteError::Busy);
        }

        self.counts.accepted += tally.accepted();
        for (reason, samples) in tally.refused() {
            *match reason {
                RefusalReason::TooManySeries => &mut self.counts.refused,
                RefusalReason::TooMuchAtOnce => &mut self.counts.dropped,
                _ => &mut self.counts.malformed,
            } += samples;
        }
        Ok(tally)
    }

    /// Frees the places of series that no sender writes any more.
    pub(crate) fn expire(&mut self, now_ns: u64) {
        self.series_tables.iter_mut().flatten().for_each(|table| table.expire(now_ns));
    }

    fn stage_row(
        &mut self,
        RowPlace { source, at_ms, now }: RowPlace,
        samples: &[(&WrittenSeries<'_>, f64)],
        staged: &RowOutbox,
        tally: &mut WriteTally,
    ) {
        let Some(place) = self.series_tables.get_mut(source) else { return };
        let series_table = place.get_or_insert_with(|| {
            let (budget, schemas) = (self.budget.clone(), Arc::clone(&self.schemas));
            SeriesTable::new(format!("write.b{source}"), budget, schemas)
        });

        series_table.begin();
        let mut taken = 0;
        for (series, value) in samples {
            let refused = match series_table
                .put(&series_key(series), *value, |_| Some(name_and_labels(series)))
            {
                PutOutcome::Accepted | PutOutcome::Duplicate => {
                    taken += 1;
                    continue;
                }
                PutOutcome::Malformed | PutOutcome::Oversized => RefusalReason::LongLabel,
                PutOutcome::OverLimit => RefusalReason::TooManySeries,
            };
            tally.revoke(refused, 1, || series.describe());
        }

        // The sender writes its own stale markers.
        let at = sample_time(now, at_ms);
        if series_table.finish_as_of(now.boottime_ns, at, AbsentSeriesPolicy::Silent, staged) != 0 {
            // The staging queue is full, so this request would not fit however often it was sent.
            let first = samples.first().map(|(series, _)| series);
            let series = || first.map(|series| series.describe()).unwrap_or_default();
            tally.revoke(RefusalReason::TooMuchAtOnce, taken, series);
        }
    }
}

/// Hashes `job` and `instance` with FNV-1a, so that a source gets the same table in every request.
fn source_hash(series: &WrittenSeries<'_>) -> u8 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for label in &series.labels {
        if matches!(label.name, "job" | "instance") {
            for byte in label.value.bytes() {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
            }
        }
    }
    hash.to_be_bytes()[0]
}

/// Returns a key that is unique to the series. It uses lengths, because a value may contain any separator.
fn series_key(series: &WrittenSeries<'_>) -> String {
    let mut key = String::new();
    for label in &series.labels {
        let (name, value) = (label.name, label.value);
        let written = write!(key, "{} {} {name}{value}", name.len(), value.len());
        debug_assert!(written.is_ok(), "writing to a String does not fail");
    }
    key
}

fn name_and_labels(series: &WrittenSeries<'_>) -> SeriesName {
    let (mut metric, mut pairs) = (String::new(), Vec::with_capacity(series.labels.len()));
    for label in &series.labels {
        if label.name == METRIC_NAME {
            label.value.clone_into(&mut metric);
        } else {
            pairs.push((label.name.to_owned(), label.value.to_owned()));
        }
    }
    SeriesName { name: metric, labels: Labels::new(pairs) }
}

/// How many tables the sources are spread over.
const SERIES_TABLES: usize = 64;
const PLAIN_BYTES_MAX: usize = 16 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::test_support::drain_samples;
    use strobe_formats::remote_write::{WrittenLabel, WrittenSample, encode_body};

    fn series<'m>(labels: &[(&'m str, &'m str)], samples: &[(i64, f64)]) -> WrittenSeries<'m> {
        let labels = labels.iter().map(|&(name, value)| WrittenLabel { name, value });
        let samples = samples.iter().map(|&(at_ms, value)| WrittenSample { at_ms, value });
        WrittenSeries { labels: labels.collect(), samples: samples.collect() }
    }

    const NOW: TickTime = TickTime { wall_ns: 1_700_000_000_000_000_000, boottime_ns: 5 };
    const MS: i64 = 1_700_000_000_000;

    #[test]
    fn samples_keep_their_times_and_labels_and_the_sender_hears_of_the_rest() {
        let (outbox, schemas) = (RowOutbox::default(), Arc::new(SchemaTableState::new()));
        let mut written = RemoteWriteInput::new(SeriesBudget::new(4), schemas);
        let (name, long) = (("__name__", "a"), "x".repeat(257));
        let body = encode_body(&[
            series(&[name, ("instance", "i"), ("job", "j")], &[(MS - 5, 1.5), (MS, -2.0)]),
            series(&[("__name__", "b"), ("instance", "i"), ("job", "j")], &[(MS, 3.0)]),
            series(&[("__name__", "b.c"), ("host.name", "h")], &[(MS, 5.0)]),
            series(&[("__name__", &long)], &[(MS, 3.0)]),
            series(&[("job", "j")], &[(MS, 3.0)]),
            series(&[name, ("x", "y"), ("x", "z")], &[(MS, 3.0)]),
            series(&[name], &[(MS, f64::INFINITY), (MS + 3_600_000, 1.0), (1, 1.0)]),
            series(&[("__name__", "more")], &[(MS, 3.0)]),
        ]);
        let tally = written.ingest_body(NOW, &body, &outbox).unwrap();
        let mut times = Vec::new();
        let again = RowOutbox::default();
        outbox.drain(|at, row| {
            assert_eq!(row.schema.check(), Ok(()), "a broker takes it");
            times.push(at.wall_ns / 1_000_000 - MS);
            let (values, valid) = (row.values.to_vec(), row.valid.to_vec());
            let schema = Arc::clone(row.schema);
            again.put(crate::inputs::outbox::InputRow { at, schema, id: row.id, values, valid });
        });
        times.sort_unstable();
        assert_eq!(times, [-5, 0, 0], "two rows of one source, one of those without");
        let rows = drain_samples(&again);
        assert_eq!(rows["a{instance=i,job=j}"], "-2");
        assert_eq!((&*rows["b{instance=i,job=j}"], &*rows["a{}"]), ("3", "inf"));
        assert_eq!(rows["b.c{host.name=h}"], "5");
        let RemoteWriteCounts { accepted: taken, malformed: bad, refused, dropped } =
            written.counts;
        assert_eq!((taken, bad, refused, dropped), (5, 5, 1, 0));
        let told = tally.to_string();
        assert!(told.starts_with("rejected 6 of 11 samples and stored the rest"), "{told}");
        assert!(told.contains("1 over the series limit"), "{told}");
    }

    /// A 204 would tell the sender that the samples without room are stored.
    #[test]
    fn where_there_is_no_room_the_sender_comes_again() {
        let (outbox, schemas) = (RowOutbox::default(), Arc::new(SchemaTableState::new()));
        let mut written = RemoteWriteInput::new(SeriesBudget::new(9), schemas);
        let samples: Vec<_> = (0..9_000).map(|back| (MS - back, 1.0)).collect();
        let body = encode_body(&[series(&[("__name__", "a")], &samples)]);
        let mut heard = || written.ingest_body(NOW, &body, &outbox);
        let count = |outbox: &RowOutbox| {
            let mut count = 0;
            outbox.drain(|_, _| count += 1);
            count
        };
        while heard().is_ok_and(|tally| tally.is_whole()) {}
        assert!(matches!(heard(), Err(WriteError::Busy)));
        while count(&outbox) != 0 {}
        assert!(heard().is_ok_and(|tally| tally.is_whole()), "later there is");
        assert_eq!((0..9_000).map(|_| count(&outbox)).sum::<u64>(), 9_000);

        // A request that never finds room is not to come for ever.
        let samples: Vec<_> = (0..90_000).map(|back| (MS - back, 1.0)).collect();
        let body = encode_body(&[series(&[("__name__", "a")], &samples)]);
        let tally = written.ingest_body(NOW, &body, &outbox).unwrap();
        let refused: Vec<_> = tally.refused().collect();
        assert!(matches!(refused[..], [(RefusalReason::TooMuchAtOnce, _)]), "{refused:?}");
        assert_eq!(tally.accepted() + refused[0].1, 90_000);
    }

    #[test]
    fn series_are_told_apart_whatever_is_in_them() {
        let (outbox, schemas) = (RowOutbox::default(), Arc::new(SchemaTableState::new()));
        let mut written = RemoteWriteInput::new(SeriesBudget::new(9), schemas);
        let body = encode_body(&[
            series(&[("__name__", "a"), ("b", "1"), ("c", "2")], &[(MS, 1.0)]),
            series(&[("__name__", "a"), ("b", "1\0c\x002")], &[(MS, 2.0)]),
            series(&[("__name__", "a"), ("b", "11 1 c2")], &[(MS, 3.0)]),
        ]);
        assert!(written.ingest_body(NOW, &body, &outbox).unwrap().is_whole());
        assert_eq!(drain_samples(&outbox).len(), 3);
    }

    #[test]
    fn what_is_no_message_is_refused() {
        let (outbox, schemas) = (RowOutbox::default(), Arc::new(SchemaTableState::new()));
        let mut written = RemoteWriteInput::new(SeriesBudget::new(3), schemas);
        assert!(matches!(written.ingest_body(NOW, b"", &outbox), Err(WriteError::Body(_))));
        assert!(matches!(
            written.ingest_message(NOW, &[10, 200], &outbox),
            Err(WriteError::Body(_))
        ));
        assert!(written.ingest_body(NOW, &encode_body(&[]), &outbox).is_ok());
    }

    #[test]
    fn a_stale_marker_makes_room_for_a_new_series() {
        let (outbox, schemas) = (RowOutbox::default(), Arc::new(SchemaTableState::new()));
        let mut written = RemoteWriteInput::new(SeriesBudget::new(1), schemas);
        let pod =
            |name, at_ms, value| series(&[("__name__", "a"), ("pod", name)], &[(at_ms, value)]);
        for request in [
            vec![pod("old", MS - 1000, 1.0)],
            vec![pod("new", MS, 2.0), pod("old", MS, f64::from_bits(STALE))],
        ] {
            assert!(written.ingest_body(NOW, &encode_body(&request), &outbox).unwrap().is_whole());
        }

        let rows = drain_samples(&outbox);
        assert_eq!((&*rows["a{pod=old}"], &*rows["a{pod=new}"]), ("stale", "2"));
    }
}
