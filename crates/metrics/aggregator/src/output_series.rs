//! The series of one WAL file as an output sends them. Each is relabeled and encoded once, so a sample costs a copy.

use foldhash::HashMap;
use std::ops::Range;
use strobe_config::labels::LabelSet;
use strobe_formats::line_metrics::influx_writer;
use strobe_formats::remote_write::builder::put_single_sample;
use strobe_formats::remote_write::{METRIC_NAME, WrittenSample, compress, put_labels};
use strobe_store::FollowedSample;
use strobe_wire::schema::STALE;
use xxhash_rust::xxh3::xxh3_64;

/// What an output speaks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OutputFormat {
    RemoteWrite,
    LineProtocol,
}

/// Indexed by the follower's series numbers.
#[derive(Debug)]
pub struct OutputSeries {
    format: OutputFormat,
    /// Each is an index of `encoded`, or `None` for a series that is not sent.
    slots: Vec<Option<usize>>,
    by_hash: HashMap<u64, usize>,
    encoded: Vec<EncodedSeries>,
    bytes: Vec<u8>,
    /// The time of each series' newest sample in the file before.
    earlier: HashMap<u64, i64>,
}

#[derive(Debug)]
struct EncodedSeries {
    place: Range<usize>,
    newest_ms: i64,
}

/// Samples that are ready for [`OutputSeries::encode`].
#[derive(Debug, Default)]
pub struct OutputRound {
    pub timely: Vec<FollowedSample>,
    /// Those that are not the newest of their series. Prometheus rejects a whole request for one, so they go apart.
    pub late: Vec<FollowedSample>,
    /// How many had a value that the format lacks.
    pub not_finite: u64,
}

impl OutputSeries {
    /// Creates an empty table.
    #[must_use]
    pub fn new(format: OutputFormat) -> Self {
        Self {
            format,
            slots: Vec::new(),
            by_hash: HashMap::default(),
            encoded: Vec::new(),
            bytes: Vec::new(),
            earlier: HashMap::default(),
        }
    }

    /// Forgets the series numbers.
    pub fn begin_file(&mut self) {
        let earlier = self
            .by_hash
            .iter()
            .map(|(hash, slot)| (*hash, self.encoded[*slot].newest_ms))
            .collect();
        *self = Self { earlier, ..Self::new(self.format) };
    }

    /// Adds the next series, with the labels under which it is sent, if it is.
    pub fn push(&mut self, labels: Option<LabelSet>) {
        let slot = labels.filter(|it| !it.value(METRIC_NAME).is_empty()).map(|labels| {
            let start = self.bytes.len();
            match self.format {
                OutputFormat::RemoteWrite => {
                    put_labels(&mut self.bytes, labels.0.iter().map(|it| (&**it.0, &**it.1)));
                }
                OutputFormat::LineProtocol => influx_writer::put_series(&mut self.bytes, &labels.0),
            }

            // A series gets a new number when its section changes, and must keep its order all the same.
            let hash = xxh3_64(&self.bytes[start..]);
            let slot = *self.by_hash.entry(hash).or_insert(self.encoded.len());
            if slot < self.encoded.len() {
                self.bytes.truncate(start);
            } else {
                let newest_ms = self.earlier.remove(&hash).unwrap_or(i64::MIN);
                self.encoded.push(EncodedSeries { place: start..self.bytes.len(), newest_ms });
            }
            slot
        });
        self.slots.push(slot);
    }

    /// Adds the samples that are sent to a round.
    pub fn select(&mut self, samples: &[FollowedSample], round: &mut OutputRound) {
        for sample in samples {
            let Some(series) = self.slots[sample.series] else { continue };
            let newest_ms = &mut self.encoded[series].newest_ms;
            let list = match self.format {
                OutputFormat::LineProtocol if !sample.value.is_finite() => {
                    round.not_finite += u64::from(sample.value.to_bits() != STALE);
                    continue;
                }
                // Of two samples with one time, the store keeps the first too.
                _ if sample.at_ms == *newest_ms => continue,
                OutputFormat::RemoteWrite if sample.at_ms < *newest_ms => &mut round.late,
                _ => &mut round.timely,
            };
            *newest_ms = sample.at_ms.max(*newest_ms);
            list.push(FollowedSample { series, ..*sample });
        }
    }

    /// Returns the body for samples of a round.
    #[must_use]
    pub fn encode(&self, samples: &[FollowedSample]) -> Vec<u8> {
        let labels = |it: &FollowedSample| &self.bytes[self.encoded[it.series].place.clone()];
        let mut body = Vec::with_capacity(samples.iter().map(|it| labels(it).len() + 48).sum());
        for it in samples {
            let sample = WrittenSample { at_ms: it.at_ms, value: it.value };
            match self.format {
                OutputFormat::RemoteWrite => put_single_sample(&mut body, &[labels(it)], sample),
                OutputFormat::LineProtocol => {
                    influx_writer::put_line(&mut body, labels(it), sample);
                }
            }
        }
        if self.format == OutputFormat::RemoteWrite { compress(&body) } else { body }
    }
}
