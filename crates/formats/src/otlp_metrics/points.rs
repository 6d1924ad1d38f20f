//! Reads the values of each kind of data point. The field numbers are those of `metrics.proto`.

use crate::log_push::PushError;
use crate::log_push::otlp::message::NumberType::{Double, Fixed64, Varint};
use crate::log_push::otlp::message::OtlpMessage;
use crate::native_histogram::{
    BucketLayout, BucketSign, BucketSpan, HistogramError, NativeHistogram, STALE,
};
use crate::protobuf::REPEATED_MAX;

/// Where a metric has the points of one kind, and where those have their fields.
pub(super) struct PointKind {
    pub(super) number: u64,
    pub(super) name: &'static str,
    pub(super) attributes_number: u64,
    pub(super) flags_number: u64,
    pub(super) read: fn(&OtlpMessage<'_>) -> Result<PointValues, PushError>,
}

pub(super) enum PointValues {
    Floats(Vec<PointSample>),
    Histogram(NativeHistogram),
}

/// The value of one of a point's series.
pub(super) struct PointSample {
    pub(super) suffix: &'static str,
    /// `le` or `quantile`, and its value.
    pub(super) label: Option<(&'static str, f64)>,
    pub(super) value: f64,
}

pub(super) const KINDS: [PointKind; 5] = [
    PointKind { number: 5, name: "gauge", attributes_number: 7, flags_number: 8, read: number },
    PointKind { number: 7, name: "sum", attributes_number: 7, flags_number: 8, read: number },
    PointKind {
        number: 9,
        name: "histogram",
        attributes_number: 9,
        flags_number: 10,
        read: explicit,
    },
    PointKind {
        number: 10,
        name: "exponentialHistogram",
        attributes_number: 1,
        flags_number: 10,
        read: exponential,
    },
    PointKind { number: 11, name: "summary", attributes_number: 7, flags_number: 8, read: summary },
];

impl PointValues {
    /// Each delta has the finest scale that its few values allow, and each bucket of each scale would stay a series.
    pub(super) fn limit_delta_resolution(&mut self) {
        const SCHEMA_3_WIDTH: u16 = 32;
        if let Self::Histogram(histogram) = self {
            histogram.widen(SCHEMA_3_WIDTH);
        }
    }

    pub(super) fn mark_stale(&mut self) {
        match self {
            Self::Floats(samples) => samples.iter_mut().for_each(|it| it.value = STALE),
            Self::Histogram(histogram) => *histogram = NativeHistogram::stale(),
        }
    }
}

fn number(point: &OtlpMessage<'_>) -> Result<PointValues, PushError> {
    let value = if point.has(6, "asInt")? {
        point.number(6, "asInt", Fixed64)?
    } else if point.has(4, "asDouble")? || point.integer(8, "flags")? & NO_RECORDED_VALUE != 0 {
        point.number(4, "asDouble", Double)?
    } else {
        return Err(PushError::Malformed("it has neither asDouble nor asInt".to_owned()));
    };
    Ok(PointValues::Floats(vec![plain("", value)]))
}

fn explicit(point: &OtlpMessage<'_>) -> Result<PointValues, PushError> {
    let count = point.number(4, "count", Fixed64)?;
    let mut samples = vec![plain("_count", count)];
    if point.has(5, "sum")? {
        samples.push(plain("_sum", point.number(5, "sum", Double)?));
    }

    let bucket =
        |bound, value| PointSample { suffix: "_bucket", label: Some(("le", bound)), value };
    let bounds = point.numbers(7, "explicitBounds", Double)?;
    if !bounds.is_sorted_by(|a, b| a < b) {
        return Err(PushError::Malformed("its explicitBounds do not ascend".to_owned()));
    }
    let mut total = 0.0;
    for (bound, count) in bounds
        .into_iter()
        .zip(point.numbers(6, "bucketCounts", Fixed64)?)
        .filter(|it| it.0 < f64::INFINITY)
    {
        total += count;
        samples.push(bucket(bound, total));
    }
    samples.push(bucket(f64::INFINITY, count));
    Ok(PointValues::Floats(samples))
}

fn exponential(point: &OtlpMessage<'_>) -> Result<PointValues, PushError> {
    let invalid = |why: HistogramError| PushError::Malformed(why.to_string());
    let zero_threshold = point.number(14, "zeroThreshold", Double)?.max(ZERO_THRESHOLD_MIN);
    let layout = BucketLayout {
        schema: point.signed(6, "scale")?,
        zero_threshold,
        custom_bounds: Vec::new(),
    };
    let mut histogram = NativeHistogram {
        count: point.number(4, "count", Fixed64)?,
        sum: point.number(5, "sum", Double)?,
        buckets: Vec::new(),
    };

    for (sign, number, name) in
        [(BucketSign::Positive, 8, "positive"), (BucketSign::Negative, 9, "negative")]
    {
        let buckets = point.message(number, name)?;
        let counts = buckets.numbers(2, "bucketCounts", Varint)?;
        // OpenTelemetry numbers a bucket by its inner bound, and Prometheus by its outer one.
        let span = BucketSpan {
            offset: buckets.signed(1, "offset")?.saturating_add(1),
            length: counts.len() as u64,
        };
        layout.fill(&mut histogram, sign, &[span], counts.into_iter()).map_err(invalid)?;
    }
    layout
        .finish(histogram, point.number(7, "zeroCount", Fixed64)?)
        .map(PointValues::Histogram)
        .map_err(invalid)
}

fn summary(point: &OtlpMessage<'_>) -> Result<PointValues, PushError> {
    let mut samples = vec![
        plain("_count", point.number(4, "count", Fixed64)?),
        plain("_sum", point.number(5, "sum", Double)?),
    ];
    point.each(6, "quantileValues", |it| {
        let label = Some(("quantile", it.number(1, "quantile", Double)?));
        samples.push(PointSample { suffix: "", label, value: it.number(2, "value", Double)? });
        if samples.len() > REPEATED_MAX { Err(PushError::TooLarge) } else { Ok(()) }
    })?;
    Ok(PointValues::Floats(samples))
}

fn plain(suffix: &'static str, value: f64) -> PointSample {
    PointSample { suffix, label: None, value }
}

/// What Prometheus gives the zero bucket of these histograms.
const ZERO_THRESHOLD_MIN: f64 = 1e-128;
pub(super) const NO_RECORDED_VALUE: u64 = 1;
