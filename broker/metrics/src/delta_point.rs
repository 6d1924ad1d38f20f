//! An increment from OpenTelemetry, before it is added to its series' total.

use crate::series_limits::SeriesHash;
use strobe_formats::native_histogram::NativeHistogram;
use strobe_formats::remote_write::{WrittenSeries, put_labels};

/// One delta. A number is treated as a histogram that has only a sum.
pub(super) struct DeltaPoint<'m> {
    pub(super) series: WrittenSeries<'m>,
    pub(super) is_histogram: bool,
    pub(super) value: NativeHistogram,
    pub(super) id: PointId,
}

/// Tells a repeated point from that of another sender.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct PointId {
    pub(super) start_ms: i64,
    pub(super) end_ms: i64,
    pub(super) sum_bits: u64,
    /// What the decoder has put at its start, for its resource, scope and instrument.
    pub(super) mark_bits: u64,
}

impl DeltaPoint<'_> {
    pub(super) fn label(&self, name: &str) -> Option<&str> {
        self.series.labels.iter().find(|it| it.name == name).map(|it| it.value)
    }

    pub(super) fn key(&self) -> SeriesHash {
        series_key(self.is_histogram, self.series.labels.iter().map(|it| (it.name, it.value)))
    }
}

/// Returns what identifies a total. `labels` are without that of a histogram's part.
pub(super) fn series_key<'a>(
    is_histogram: bool,
    labels: impl Iterator<Item = (&'a str, &'a str)>,
) -> SeriesHash {
    let mut encoded = vec![is_histogram.into()];
    put_labels(&mut encoded, labels);
    SeriesHash::of_bytes(&encoded)
}
