//! Rewrites a scrape in Prometheus' protobuf format as text, so that one reader and one cache serve both.
//!
//! A native histogram becomes a line for each of its [parts](crate::native_histogram). The field numbers are those of
//! `io.prometheus.client`.

#![deny(clippy::indexing_slicing)]

use crate::native_histogram::{
    BucketLayout, BucketSign, HistogramError, NativeHistogram, PART_LABEL,
};
use crate::prometheus_text::bound_text;
use crate::protobuf::{MalformedProtobuf, MessageFields, zigzag};
use crate::remote_write::histograms::fill_buckets;
use std::fmt::Write;
use strobe_wire::logs::varint;

/// Which forms of a histogram are wanted, if it has both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HistogramForms {
    Classic,
    Native,
    Both,
}

/// Why a response cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProtoScrapeError {
    #[error("the response is not valid protobuf")]
    Malformed(#[from] MalformedProtobuf),
    #[error("a native histogram is invalid: {0}")]
    Histogram(#[from] HistogramError),
    #[error("the response expands to too many series and labels")]
    Large,
}

/// Writes the lines of one metric.
struct MetricWriter<'a> {
    out: &'a mut String,
    bytes_max: usize,
    /// Without its closing quote, so that a suffix may follow.
    name: &'a str,
    /// Each with a comma before it.
    labels: String,
    /// Empty, or with a space before it.
    timestamp: String,
}

/// Returns the text, which may have up to `bytes_max`.
///
/// # Errors
/// The response is malformed or too large.
pub fn to_text(
    mut body: &[u8],
    forms: HistogramForms,
    bytes_max: usize,
) -> Result<String, ProtoScrapeError> {
    let mut out = String::new();
    while !body.is_empty() {
        let family = MessageFields::new(varint::take_bytes(&mut body).ok_or(MalformedProtobuf)?);
        let name = escaped(&family.last_text(1)?);
        let kind = *KINDS
            .get(usize::try_from(family.bits(3)?).unwrap_or(usize::MAX))
            .ok_or(MalformedProtobuf)?;
        let help = family.last_text(2)?.replace('\\', "\\\\").replace('\n', "\\n");
        _ = writeln!(out, "# HELP \"{name}\" {help}\n# TYPE \"{name}\" {kind}");

        for metric in family.numbered(4) {
            let metric = MessageFields::new(metric?);
            let mut labels = String::new();
            for pair in metric.clone().numbered(1) {
                let pair = MessageFields::new(pair?);
                _ = write!(
                    labels,
                    ",\"{}\"=\"{}\"",
                    escaped(&pair.last_text(1)?),
                    escaped(&pair.last_text(2)?)
                );
            }
            let at_ms = metric.bits(6)?.cast_signed();
            let timestamp = if at_ms == 0 { String::new() } else { format!(" {at_ms}") };
            MetricWriter { out: &mut out, bytes_max, name: &name, labels, timestamp }
                .write(kind, &metric, forms)?;
        }
    }
    Ok(out)
}

impl MetricWriter<'_> {
    fn write(
        &mut self,
        kind: &str,
        metric: &MessageFields<'_>,
        forms: HistogramForms,
    ) -> Result<(), ProtoScrapeError> {
        let number = match kind {
            "gauge" => 2,
            "counter" => 3,
            "untyped" => 5,
            "summary" => return self.summary(metric.last_message(4)?),
            _ => return self.histogram(metric.last_message(7)?, forms),
        };
        self.line("", "", double(&metric.last_message(number)?, 1)?)
    }

    fn summary(&mut self, summary: MessageFields<'_>) -> Result<(), ProtoScrapeError> {
        self.line("_count", "", count(&summary, 1, 0)?)?;
        self.line("_sum", "", double(&summary, 2)?)?;
        summary.numbered(3).try_for_each(|quantile| {
            let quantile = MessageFields::new(quantile?);
            self.line(
                "",
                &format!(",quantile=\"{}\"", bound_text(double(&quantile, 1)?)),
                double(&quantile, 2)?,
            )
        })
    }

    fn histogram(
        &mut self,
        histogram: MessageFields<'_>,
        forms: HistogramForms,
    ) -> Result<(), ProtoScrapeError> {
        let (total, sum) = (count(&histogram, 1, 4)?, double(&histogram, 2)?);
        let zero_count = count(&histogram, 7, 8)?;
        let layout = BucketLayout {
            schema: zigzag(histogram.bits(5)?),
            zero_threshold: double(&histogram, 6)?,
            custom_bounds: Vec::new(),
        };
        let has_spans = histogram.field(9)?.is_some() || histogram.field(12)?.is_some();

        if forms != HistogramForms::Classic
            && (has_spans || layout.zero_threshold > 0.0 || zero_count > 0.0)
        {
            let mut native = NativeHistogram { count: total, sum, buckets: Vec::new() };
            fill_buckets(&histogram, 9, BucketSign::Negative, &layout, &mut native)?;
            fill_buckets(&histogram, 12, BucketSign::Positive, &layout, &mut native)?;
            for part in layout.finish(native, zero_count)?.parts() {
                self.line("", &format!(",{PART_LABEL}=\"{part}\""), part.value())?;
            }
            if forms == HistogramForms::Native || histogram.field(3)?.is_none() {
                return Ok(());
            }
        }

        self.line("_count", "", total)?;
        self.line("_sum", "", sum)?;
        for bucket in histogram.numbered(3) {
            let bucket = MessageFields::new(bucket?);
            let bound = double(&bucket, 2)?;
            self.line("_bucket", &format!(",le=\"{}\"", bound_text(bound)), count(&bucket, 1, 4)?)?;
            if bound == f64::INFINITY {
                return Ok(());
            }
        }
        self.line("_bucket", ",le=\"+Inf\"", total)
    }

    fn line(&mut self, suffix: &str, own_label: &str, value: f64) -> Result<(), ProtoScrapeError> {
        let Self { out, name, labels, timestamp, .. } = self;
        _ = writeln!(out, "{{\"{name}{suffix}\"{labels}{own_label}}} {value:?}{timestamp}");
        if self.out.len() > self.bytes_max { Err(ProtoScrapeError::Large) } else { Ok(()) }
    }
}

fn double(fields: &MessageFields<'_>, number: u64) -> Result<f64, MalformedProtobuf> {
    fields.bits(number).map(f64::from_bits)
}

/// A count is an integer, unless its float is above zero.
#[expect(clippy::cast_precision_loss, reason = "samples are floats")]
fn count(
    fields: &MessageFields<'_>,
    integer_number: u64,
    float_number: u64,
) -> Result<f64, MalformedProtobuf> {
    let float = double(fields, float_number)?;
    Ok(if float > 0.0 { float } else { fields.bits(integer_number)? as f64 })
}

fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// By the number of `MetricType`.
const KINDS: [&str; 6] = ["counter", "gauge", "summary", "untyped", "histogram", "gaugehistogram"];
