//! Decodes the body of a Prometheus remote-write request into series for the store, and counts the samples
//! that cannot be stored.

use super::write_outcome::WriteOutcome;
use std::sync::LazyLock;
use strobe_formats::remote_write as format;
use strobe_formats::remote_write::{
    MalformedProtobuf, RawSeries, WriteBodyError, WrittenLabel, WrittenSample, WrittenSeries,
};
use strobe_store::{RemoteSeries, Store};
use strobe_wire::limits::TIME_AHEAD_MAX_MS;
use strobe_wire::schema::Labels;

pub use strobe_formats::remote_write::{RefusalReason, TimeBounds, WriteTally};

/// The most bytes that a request may have once it is decompressed.
pub(crate) const BODY_BYTES_MAX: usize = 32 << 20;

/// The series of a request, as far as its share of the memory goes.
pub(super) struct DecodedSeries {
    pub(super) series: Vec<RemoteSeries>,
    pub(super) used_bytes: usize,
    /// `None` once it is used up.
    room_bytes: Option<usize>,
}

/// Why a request is refused; the sender should not repeat it.
#[derive(Debug, thiserror::Error)]
pub enum RemoteWriteError {
    /// The body cannot be read at all.
    #[error("remote-write: {0}")]
    Body(#[from] WriteBodyError),
    /// A series is not allowed by the data model. Only [`decode`] refuses a whole request for that.
    #[error("remote-write: {0}")]
    Series(Box<WriteTally>),
}

impl DecodedSeries {
    pub(super) fn new() -> Self {
        static BYTES_MAX: LazyLock<u64> =
            LazyLock::new(|| hugepage_config::available::memory_bytes() / REQUEST_MEMORY_DIVISOR);
        Self {
            series: Vec::new(),
            used_bytes: 0,
            room_bytes: Some(usize::try_from(*BYTES_MAX).unwrap_or(usize::MAX)),
        }
    }

    /// Decodes a series, and returns its labels if it is kept.
    pub(super) fn add(
        &mut self,
        raw: RawSeries<'_>,
        tally: &mut WriteTally,
    ) -> Result<Option<&Labels>, MalformedProtobuf> {
        let Some(written) = raw.read(tally)? else { return Ok(None) };
        let Some(room_bytes) = self.room_bytes else {
            tally.revoke(RefusalReason::TooMuchAtOnce, written.samples.len() as u64, || {
                written.describe()
            });
            return Ok(None);
        };
        let label_bytes: usize = written
            .labels
            .iter()
            .map(|it| DECODED_LABEL_BYTES + it.name.len() + it.value.len())
            .sum();
        let bytes = DECODED_SERIES_BYTES + label_bytes + size_of_val(&written.samples[..]);
        self.used_bytes += bytes;
        self.room_bytes = room_bytes.checked_sub(bytes);

        let labels =
            written.labels.iter().map(|label| (label.name.to_owned(), label.value.to_owned()));
        let samples = written.samples.iter().map(|sample| (sample.at_ms, sample.value));
        self.series
            .push(RemoteSeries { labels: Labels(labels.collect()), samples: samples.collect() });
        Ok(self.series.last().map(|series| &series.labels))
    }
}

/// Returns how large a request may become when its histograms and shared labels are written out.
pub(super) fn expanded_bytes_max() -> usize {
    static BYTES_MAX: LazyLock<u64> = LazyLock::new(|| {
        (hugepage_config::available::memory_bytes() / REQUEST_MEMORY_DIVISOR)
            .min(EXPANDED_BYTES_MAX)
    });
    usize::try_from(*BYTES_MAX).unwrap_or(usize::MAX)
}

/// Samples are taken as far back as the retention would keep them.
pub(super) fn time_bounds(store: &Store, now_ms: i64) -> TimeBounds {
    TimeBounds { now_ms, behind_max_ms: store.age_max_ms(), ahead_max_ms: TIME_AHEAD_MAX_MS }
}

/// Counts the refused samples, and returns the outcome that the write has once the others are stored.
pub(super) fn count_refused(store: &Store, tally: &WriteTally) -> WriteOutcome {
    if !tally.is_whole() {
        store.count_refused(tally);
    }
    WriteOutcome::of_tally(tally)
}

/// Decodes a request's body, and fails unless every series is valid. Samples of any time are accepted, and
/// native histograms are skipped.
///
/// # Errors
/// See [`RemoteWriteError`]; nothing of a bad request is kept.
pub fn decode(body: &[u8]) -> Result<Vec<RemoteSeries>, RemoteWriteError> {
    let times = TimeBounds { now_ms: 0, behind_max_ms: i64::MAX, ahead_max_ms: i64::MAX };
    let (mut decoded, mut tally) = (DecodedSeries::new(), WriteTally::new(times));
    format::visit_raw_series(&format::decompress(body, BODY_BYTES_MAX)?, |series| {
        decoded.add(series, &mut tally).map(drop)
    })?;

    let is_histogram = |(reason, _)| reason == RefusalReason::NativeHistogram;
    if tally.refused().all(is_histogram) {
        Ok(decoded.series)
    } else {
        Err(RemoteWriteError::Series(Box::new(tally)))
    }
}

/// Encodes series as a request's body (for tests and for sending on).
#[must_use]
pub fn encode(series: &[RemoteSeries]) -> Vec<u8> {
    let series = series.iter().map(|series| {
        let labels = series.labels.0.iter().map(|(name, value)| WrittenLabel { name, value });
        let samples = series.samples.iter().map(|&(at_ms, value)| WrittenSample { at_ms, value });
        WrittenSeries { labels: labels.collect(), samples: samples.collect() }
    });
    format::encode_body(&series.collect::<Vec<_>>())
}

/// One decoded request may take the available memory divided by this. Series take up to 14 times their size in
/// the message, and several requests are decoded at once.
const REQUEST_MEMORY_DIVISOR: u64 = 32;
pub(super) const EXPANDED_BYTES_MAX: u64 = 256 << 20;
const DECODED_SERIES_BYTES: usize = 96;
const DECODED_LABEL_BYTES: usize = 96;

#[cfg(test)]
mod tests {
    use super::*;

    fn series(pairs: &[(&str, &str)]) -> RemoteSeries {
        let pairs = pairs.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned()));
        RemoteSeries {
            labels: Labels(pairs.collect()),
            samples: vec![(5, 1.5), (-7, f64::INFINITY)],
        }
    }

    #[test]
    fn requests_come_back() {
        let sent = vec![series(&[("__name__", "up"), ("job", "x")])];
        assert_eq!(decode(&encode(&sent)).unwrap(), sent);
        let stale = f64::from_bits(0x7ff0_0000_0000_0002);
        let sent = RemoteSeries { samples: vec![(1, stale)], ..series(&[("__name__", "up")]) };
        let got = decode(&encode(&[sent])).unwrap();
        assert_eq!(got[0].samples[0].1.to_bits(), stale.to_bits());
    }

    /// A body of 32 MiB with many short labels takes 450 MB if it is decoded whole.
    #[test]
    fn a_request_is_decoded_only_as_far_as_its_memory_goes() {
        let body = encode(&vec![series(&[("__name__", "up")]); 100]);
        let mut tally =
            WriteTally::new(TimeBounds { now_ms: 0, behind_max_ms: 10, ahead_max_ms: 10 });
        let mut decoded = DecodedSeries { room_bytes: Some(2_300), ..DecodedSeries::new() };
        let message = format::decompress(&body, BODY_BYTES_MAX).unwrap();
        format::visit_raw_series(&message, |series| decoded.add(series, &mut tally).map(drop))
            .unwrap();

        assert_eq!((decoded.series.len(), tally.accepted()), (10, 20));
        assert_eq!(tally.refused().collect::<Vec<_>>(), [(RefusalReason::TooMuchAtOnce, 180)]);
    }

    #[test]
    fn bad_requests_are_named() {
        let check = |body: &[u8], wanted: &str| {
            let got = decode(body).unwrap_err().to_string();
            assert!(got.contains(wanted), "{got}");
        };
        check(b"", "snappy");
        check(&[0xff, 0xff, 0xff, 0x7f, 0], "bytes decompressed");
        check(&encode(&[series(&[("job", "x")])]), "without __name__");
        check(&encode(&[series(&[("__name__", "a"), ("a", "1"), ("a", "2")])]), "duplicate");
    }
}
