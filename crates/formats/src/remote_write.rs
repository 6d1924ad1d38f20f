//! Prometheus remote-write 1.0: a snappy block around one protobuf message of series and samples.
//!
//! ```text
//! WriteRequest { 1: TimeSeries { 1: Label { 1: name, 2: value }…, 2: Sample { 1: f64, 2: time }…,
//!                                4: Histogram… }… }
//! ```
//!
//! This is the only decoder; agent and broker both use it. Call [`check_media_type`], [`decompress`] and
//! [`read_series`] in that order. A series or sample that cannot be stored is left out and counted in a
//! [`WriteTally`], whose text the sender gets with status 400. Only a malformed body is refused as a whole.
//! Metadata and exemplars, which are not in the specification, are skipped.

#[cfg(feature = "log-push")]
pub mod builder;
#[cfg(feature = "log-push")]
pub mod histograms;
mod raw;
#[cfg(feature = "log-push")]
pub mod second_version;
mod tally;

pub use crate::protobuf::MalformedProtobuf;
pub use raw::{RawSeries, compress, put_labels, visit_raw_series, with_label};
pub use tally::{RefusalReason, TimeBounds, WriteTally};

use crate::protobuf::{MessageFields, put_bytes, put_double, put_int64};
use strobe_wire::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, SERIES_LABELS_MAX};

/// The label that names the metric.
pub const METRIC_NAME: &str = "__name__";

/// A series that can be stored, with those of its samples that can.
#[derive(Clone, PartialEq, Debug)]
pub struct WrittenSeries<'m> {
    /// Sorted by name, each name once, no value empty, the metric's name among them.
    pub labels: Vec<WrittenLabel<'m>>,
    /// In the order they came; at least one.
    pub samples: Vec<WrittenSample>,
}

impl WrittenSeries<'_> {
    /// Formats the series for an error message, as a [`WriteTally`] shows it.
    #[must_use]
    pub fn describe(&self) -> String {
        let labels = self.labels.iter();
        let labels =
            labels.map(|of| LabelBytes { name: of.name.as_bytes(), value: of.value.as_bytes() });
        describe(&labels.collect::<Vec<_>>())
    }
}

/// A label of a series.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct WrittenLabel<'m> {
    /// Any non-empty UTF-8.
    pub name: &'m str,
    /// Any non-empty UTF-8.
    pub value: &'m str,
}

/// A value and its time.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct WrittenSample {
    /// Since the epoch.
    pub at_ms: i64,
    /// The value bit for bit, so that a stale marker survives.
    pub value: f64,
}

/// The headers name an unsupported format. The response is 415, after which a sender of version 2.0 may
/// fall back to 1.0.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "expected remote-write 1.0 (Content-Type: application/x-protobuf, Content-Encoding: snappy), not \
     {found:?}"
)]
pub struct UnsupportedMedia {
    /// What the header says.
    pub found: String,
}

/// Why a body is refused whole.
#[derive(Debug, thiserror::Error)]
pub enum WriteBodyError {
    /// The decompressed body would be too large.
    #[error("the body has {found} bytes decompressed; at most {bytes_max} are allowed")]
    Large {
        /// What its header says.
        found: usize,
        /// What is allowed.
        bytes_max: usize,
    },
    /// Not snappy's block format.
    #[error("the body is not valid snappy: {0}")]
    Snappy(#[from] snap::Error),
    /// Not a `WriteRequest`.
    #[error("the body is not a WriteRequest: {0}")]
    Protobuf(#[from] MalformedProtobuf),
    /// A message of version 2.0, which would look empty to a reader of 1.0.
    #[error("the body is a remote-write 2.0 message, but its Content-Type does not say so")]
    SecondVersion,
}

/// Checks that `Content-Type` and `Content-Encoding` are those of remote-write 1.0. As in Prometheus, an
/// empty header is accepted, because early senders set neither.
///
/// # Errors
/// Returns the value of the header that does not match.
pub fn check_media_type(
    content_type: &str,
    content_encoding: &str,
) -> Result<(), UnsupportedMedia> {
    let mut parts = content_type.split(';').map(str::trim_ascii);
    let media_type = parts.next().unwrap_or_default();
    let is_protobuf = media_type.eq_ignore_ascii_case("application/x-protobuf");

    // Version 2.0 has the same media type and differs only in the `proto` parameter.
    let is_first_version = parts.all(|parameter| match parameter.split_once('=') {
        Some((name, message)) if name.trim_ascii().eq_ignore_ascii_case("proto") => {
            message.trim_ascii().trim_matches('"') == "prometheus.WriteRequest"
        }
        _ => true,
    });

    let is_taken = content_type.is_empty() || (is_protobuf && is_first_version);
    if !is_taken {
        return Err(UnsupportedMedia { found: content_type.to_owned() });
    }
    if !content_encoding.is_empty() && !content_encoding.eq_ignore_ascii_case("snappy") {
        return Err(UnsupportedMedia { found: content_encoding.to_owned() });
    }
    Ok(())
}

/// Decompresses a request body.
///
/// # Errors
/// The body is not snappy, or would exceed `bytes_max`. The size is checked before decompressing.
pub fn decompress(body: &[u8], bytes_max: usize) -> Result<Vec<u8>, WriteBodyError> {
    let found = snap::raw::decompress_len(body)?;
    if bytes_max < found {
        return Err(WriteBodyError::Large { found, bytes_max });
    }
    Ok(snap::raw::Decoder::new().decompress_vec(body)?)
}

/// Hands each series that can be stored to `take`, and counts in `tally` what cannot.
///
/// # Errors
/// The message is malformed. The series that `take` has received by then must not be stored.
pub fn read_series<'m>(
    message: &'m [u8],
    tally: &mut WriteTally,
    mut take: impl FnMut(WrittenSeries<'m>),
) -> Result<(), WriteBodyError> {
    visit_raw_series(message, |series| {
        series.read(tally)?.into_iter().for_each(&mut take);
        Ok(())
    })
}

/// Encodes and compresses a request body, as a sender does.
#[must_use]
pub fn encode_body(all: &[WrittenSeries<'_>]) -> Vec<u8> {
    // A nested message is preceded by its length, so each level is built in a buffer of its own.
    let (mut message, mut series, mut part) = (Vec::new(), Vec::new(), Vec::new());
    for WrittenSeries { labels, samples } in all {
        series.clear();
        put_labels(&mut series, labels.iter().map(|label| (label.name, label.value)));
        for sample in samples {
            part.clear();
            put_double(&mut part, 1, sample.value);
            put_int64(&mut part, 2, sample.at_ms);
            put_bytes(&mut series, 2, &part);
        }
        put_bytes(&mut message, 1, &series);
    }

    compress(&message)
}

/// Decodes one `TimeSeries`. Returns `None` if it has no sample that can be stored.
fn read_one_series<'m>(
    message: &'m [u8],
    tally: &mut WriteTally,
) -> Result<Option<WrittenSeries<'m>>, MalformedProtobuf> {
    let mut labels: Vec<LabelBytes<'m>> = Vec::new();
    let mut samples = Vec::new();
    let (mut too_old, mut too_far_ahead, mut histograms) = (0, 0, 0);
    for field in MessageFields::new(message) {
        let field = field?;
        match field.number {
            1 => labels.push(LabelBytes::read(field.bytes()?)?),
            2 => {
                let sample = read_sample(field.bytes()?)?;
                // Samples out of bounds are only counted: a small compressed body can hold a million.
                match tally.times().fault(sample.at_ms) {
                    None => samples.push(sample),
                    Some(RefusalReason::TooOld) => too_old += 1,
                    Some(_) => too_far_ahead += 1,
                }
            }
            4 => histograms += 1,
            _ => {}
        }
    }

    let taken = u64::try_from(samples.len()).unwrap_or(u64::MAX);
    let checked = match check_labels(&labels) {
        Ok(checked) => checked,
        Err(reason) => {
            // Invalid labels cost every sample of the series, and each is counted under one reason only.
            let all = taken + too_old + too_far_ahead + histograms;
            tally.refuse(reason, all, || describe(&labels));
            return Ok(None);
        }
    };

    for (reason, count) in [
        (RefusalReason::TooOld, too_old),
        (RefusalReason::TooFarAhead, too_far_ahead),
        (RefusalReason::NativeHistogram, histograms),
    ] {
        tally.refuse(reason, count, || describe(&labels));
    }
    tally.accept(taken);
    Ok((!samples.is_empty()).then_some(WrittenSeries { labels: checked, samples }))
}

fn read_sample(message: &[u8]) -> Result<WrittenSample, MalformedProtobuf> {
    // proto3 omits fields that are zero.
    let mut sample = WrittenSample { at_ms: 0, value: 0.0 };
    for field in MessageFields::new(message) {
        let field = field?;
        match field.number {
            1 => sample.value = field.double()?,
            2 => sample.at_ms = field.int64()?,
            _ => {}
        }
    }
    Ok(sample)
}

/// A label as it is in the message, not validated yet.
#[derive(Clone, Copy, Debug, Default)]
struct LabelBytes<'m> {
    name: &'m [u8],
    value: &'m [u8],
}

impl<'m> LabelBytes<'m> {
    fn read(message: &'m [u8]) -> Result<Self, MalformedProtobuf> {
        let mut label = Self::default();
        for field in MessageFields::new(message) {
            let field = field?;
            match field.number {
                1 => label.name = field.bytes()?,
                2 => label.value = field.bytes()?,
                _ => {}
            }
        }
        Ok(label)
    }
}

/// Validates and sorts labels. A label with an empty value counts as absent.
fn check_labels<'m>(labels: &[LabelBytes<'m>]) -> Result<Vec<WrittenLabel<'m>>, RefusalReason> {
    let labels = labels.iter().filter(|label| !label.value.is_empty());
    let count = labels.clone().count();
    if SERIES_LABELS_MAX < count {
        return Err(RefusalReason::TooManyLabels);
    }

    let mut checked = Vec::with_capacity(count);
    for label in labels {
        if LABEL_NAME_BYTES_MAX < label.name.len() || LABEL_VALUE_BYTES_MAX < label.value.len() {
            return Err(RefusalReason::LongLabel);
        }
        let text = |bytes| std::str::from_utf8(bytes).map_err(|_| RefusalReason::NotUtf8);
        checked.push(WrittenLabel { name: text(label.name)?, value: text(label.value)? });
    }

    // Sorting puts an empty name first and repeated names side by side.
    checked.sort_unstable();
    if checked.first().is_some_and(|label| label.name.is_empty()) {
        return Err(RefusalReason::UnnamedLabel);
    }
    if checked.array_windows().any(|[a, b]| a.name == b.name) {
        return Err(RefusalReason::RepeatedLabel);
    }
    if !checked.iter().any(|label| label.name == METRIC_NAME) {
        return Err(RefusalReason::NoMetricName);
    }
    Ok(checked)
}

/// Formats `name{label="value",…}` for an error message, shortened and with control characters escaped.
fn describe(labels: &[LabelBytes<'_>]) -> String {
    let text = |bytes: &[u8]| {
        let shown = String::from_utf8_lossy(bytes.get(..SHOWN_BYTES_MAX).unwrap_or(bytes));
        let rest = if SHOWN_BYTES_MAX < bytes.len() { "…" } else { "" };
        format!("{}{rest}", shown.escape_debug())
    };

    let is_metric = |label: &&LabelBytes<'_>| label.name == METRIC_NAME.as_bytes();
    let metric = labels.iter().find(is_metric).map(|label| text(label.value)).unwrap_or_default();
    let others = labels.iter().filter(|label| !is_metric(label));

    // One label more than is shown reveals whether any were left out.
    let mut shown: Vec<String> = others
        .take(SHOWN_LABELS_MAX + 1)
        .map(|label| format!("{}=\"{}\"", text(label.name), text(label.value)))
        .collect();
    if SHOWN_LABELS_MAX < shown.len() {
        shown.truncate(SHOWN_LABELS_MAX);
        shown.push("…".to_owned());
    }
    format!("{metric}{{{}}}", shown.join(","))
}

/// Names and values are cut to this length in an error message.
const SHOWN_BYTES_MAX: usize = 64;
const SHOWN_LABELS_MAX: usize = 6;

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests;
