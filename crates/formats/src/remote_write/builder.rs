//! Builds remote-write 1.0 messages. Every other way in which samples are pushed is translated into those.

use super::{RawSeries, WrittenLabel, WrittenSample, put_labels, visit_raw_series};
use crate::native_histogram::{BucketScale, HistogramPart, PART_LABEL, TimedHistogram};
use crate::protobuf::{put_bytes, put_double, put_int64};
use std::collections::BTreeMap;
use strobe_wire::logs::varint;

/// Collects series in messages of about 1 MiB.
#[derive(Debug)]
pub struct MessageBuilder {
    full: Vec<Vec<u8>>,
    current: Vec<u8>,
    series: Vec<u8>,
    room_bytes: usize,
}

/// Shared labels let a small request expand to any size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the request expands to too many series and labels; send smaller batches")]
pub struct ExpansionError;

impl MessageBuilder {
    /// Creates a builder whose messages may have `bytes_max` in all.
    #[must_use]
    pub fn new(bytes_max: usize) -> Self {
        Self { full: Vec::new(), current: Vec::new(), series: Vec::new(), room_bytes: bytes_max }
    }

    /// Returns how much more its messages may have.
    #[must_use]
    pub fn room_bytes(&self) -> usize {
        self.room_bytes
    }

    /// Like [`Self::finish`], and keeps the builder. The messages still count against its limit.
    pub fn take_all(&mut self) -> Vec<Vec<u8>> {
        std::mem::replace(self, Self::new(self.room_bytes)).finish()
    }

    /// Adds a series.
    ///
    /// # Errors
    /// There is no room.
    pub fn add(
        &mut self,
        labels: &[WrittenLabel<'_>],
        samples: &[WrittenSample],
    ) -> Result<(), ExpansionError> {
        self.cut_if_full();
        self.append(labels, samples)
    }

    /// Adds the series of a histogram's parts to one message, the count first. `labels` should be sorted.
    ///
    /// # Errors
    /// There is no room. None of the parts is added then.
    pub fn add_histograms(
        &mut self,
        labels: &[WrittenLabel<'_>],
        rows: &[TimedHistogram],
    ) -> Result<(), ExpansionError> {
        let mut parts = BTreeMap::new();
        for TimedHistogram { at_ms, histogram } in rows {
            for part in histogram.parts() {
                let key = match part {
                    HistogramPart::Count(_) => [0; 3],
                    HistogramPart::Sum(_) => [1; 3],
                    HistogramPart::Bucket(it) => [
                        2 + u64::from(it.scale == BucketScale::Custom),
                        it.lower.to_bits(),
                        it.upper.to_bits(),
                    ],
                };
                parts
                    .entry(key)
                    .or_insert((part, Vec::new()))
                    .1
                    .push(WrittenSample { at_ms: *at_ms, value: part.value() });
            }
        }

        self.cut_if_full();
        let start = self.current.len();
        let (before, after) = labels.split_at(labels.partition_point(|it| it.name < PART_LABEL));
        let added = parts.into_values().try_for_each(|(part, samples)| {
            let part = WrittenLabel { name: PART_LABEL, value: &part.to_string() };
            self.append(&[before, &[part], after].concat(), &samples)
        });
        added.inspect_err(|_| self.current.truncate(start))
    }

    /// Adds a series with one sample, whose labels are encoded already.
    pub(crate) fn add_sample(
        &mut self,
        labels: &[&[u8]],
        sample: WrittenSample,
    ) -> Result<(), ExpansionError> {
        self.cut_if_full();
        self.spend(labels.iter().map(|it| it.len()).sum::<usize>() + size_of_val(&sample))?;
        put_single_sample(&mut self.current, labels, sample);
        Ok(())
    }

    /// Adds a `TimeSeries` message.
    pub(super) fn add_encoded(&mut self, series: &[u8]) -> Result<(), ExpansionError> {
        self.cut_if_full();
        self.spend(series.len())?;
        put_bytes(&mut self.current, 1, series);
        Ok(())
    }

    /// Uses up room, also for work that adds nothing.
    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), ExpansionError> {
        self.room_bytes = self.room_bytes.saturating_sub(bytes);
        if self.room_bytes == 0 { Err(ExpansionError) } else { Ok(()) }
    }

    /// Removes the series that `is_kept` rejects.
    ///
    /// # Panics
    /// Never, since it has encoded the messages itself.
    pub fn retain(&mut self, mut is_kept: impl FnMut(RawSeries<'_>) -> bool) {
        for message in self.full.iter_mut().chain([&mut self.current]) {
            let visited = visit_raw_series(&std::mem::take(message), |series| {
                if is_kept(series) {
                    series.put(message);
                }
                Ok(())
            });
            visited.expect("the builder's messages are well-formed");
        }
        self.full.retain(|message| !message.is_empty());
    }

    /// Returns the messages that have no more room.
    pub fn take_full(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.full)
    }

    /// Returns the remaining messages.
    #[must_use]
    pub fn finish(mut self) -> Vec<Vec<u8>> {
        self.full.extend(Some(self.current).filter(|it| !it.is_empty()));
        self.full
    }

    fn cut_if_full(&mut self) {
        if self.current.len() >= MESSAGE_BYTES {
            self.full.push(std::mem::take(&mut self.current));
        }
    }

    fn append(
        &mut self,
        labels: &[WrittenLabel<'_>],
        samples: &[WrittenSample],
    ) -> Result<(), ExpansionError> {
        let series = &mut self.series;
        series.clear();
        put_labels(series, labels.iter().map(|label| (label.name, label.value)));
        for sample in samples {
            // The length is filled in afterwards.
            put_bytes(series, 2, &[]);
            let start = series.len();
            put_double(series, 1, sample.value);
            put_int64(series, 2, sample.at_ms);
            series[start - 1] =
                u8::try_from(series.len() - start).expect("a sample has at most 20 bytes");
        }
        self.spend(self.series.len())?;
        put_bytes(&mut self.current, 1, &self.series);
        Ok(())
    }
}

/// Appends a series with one sample to a message. `labels` are the pieces of what [`put_labels`] writes.
pub fn put_single_sample(message: &mut Vec<u8>, labels: &[&[u8]], sample: WrittenSample) {
    // Two tags, the value and the time.
    let sample_bytes = 11 + u64::from(sample.at_ms.cast_unsigned().max(1).ilog2() / 7);
    message.push(1 << 3 | 2);
    varint::put(message, labels.iter().map(|it| it.len() as u64).sum::<u64>() + 2 + sample_bytes);
    labels.iter().for_each(|piece| message.extend_from_slice(piece));
    message.push(2 << 3 | 2);
    varint::put(message, sample_bytes);
    put_double(message, 1, sample.value);
    put_int64(message, 2, sample.at_ms);
}

/// A broker with little memory still decodes this much at once.
const MESSAGE_BYTES: usize = 1 << 20;
