//! Turns the native histograms of a remote-write series into the series of their parts.

use super::builder::MessageBuilder;
use super::{
    LabelBytes, RawSeries, RefusalReason, WriteTally, check_labels, describe, read_sample,
};
use crate::native_histogram::{
    BucketLayout, BucketSign, BucketSpan, HistogramError, NativeHistogram, TimedHistogram,
};
use crate::protobuf::{MalformedProtobuf, MessageFields, REPEATED_MAX, take_fixed64, zigzag};
use strobe_wire::logs::varint;

/// Adds all that a series has to `out`, and counts in `tally` what it leaves out.
///
/// # Errors
/// The series is malformed.
pub fn expand(
    series: RawSeries<'_>,
    out: &mut MessageBuilder,
    tally: &mut WriteTally,
) -> Result<(), MalformedProtobuf> {
    let field = |number| MessageFields::new(series.0).numbered(number);
    let sent = field(1).map(|it| LabelBytes::read(it?)).collect::<Result<Vec<_>, _>>()?;
    let samples = field(2).map(|it| read_sample(it?)).collect::<Result<Vec<_>, _>>()?;
    let labels = match check_labels(&sent) {
        Ok(labels) => labels,
        Err(reason) => {
            tally.refuse(reason, (samples.len() + field(4).count()) as u64, || describe(&sent));
            return Ok(());
        }
    };
    if !samples.is_empty() && out.add(&labels, &samples).is_err() {
        tally.refuse(RefusalReason::TooMuchAtOnce, samples.len() as u64, || describe(&sent));
    }

    let mut messages = field(4).peekable();
    while messages.peek().is_some() {
        let mut rows = Vec::new();
        for message in messages.by_ref().take(ROWS_AT_ONCE) {
            match read_histogram(&MessageFields::new(message?)) {
                Ok(row) => match tally.times().fault(row.at_ms) {
                    Some(reason) => tally.refuse(reason, 1, || describe(&sent)),
                    None => rows.push(row),
                },
                Err(why) => {
                    tally.refuse(RefusalReason::NativeHistogram, 1, || {
                        format!("{}, as {why}", describe(&sent))
                    });
                    tally.explain(
                        RefusalReason::NativeHistogram,
                        "invalid native histograms".to_owned(),
                    );
                }
            }
        }
        if out.add_histograms(&labels, &rows).is_err() {
            tally.refuse(RefusalReason::TooMuchAtOnce, rows.len() as u64, || describe(&sent));
        }
    }
    Ok(())
}

/// The field numbers are those of `Histogram`, which both versions share.
#[expect(clippy::cast_precision_loss, reason = "samples are floats")]
fn read_histogram(fields: &MessageFields<'_>) -> Result<TimedHistogram, HistogramError> {
    let double = |number| fields.bits(number).map(f64::from_bits);
    let doubles = |number| {
        fields.repeated(number, take_fixed64).map(|all| all.into_iter().map(f64::from_bits))
    };
    let layout = BucketLayout {
        schema: zigzag(fields.bits(4)?),
        zero_threshold: double(5)?,
        custom_bounds: doubles(16)?.collect(),
    };

    // Each count is either an integer or a float.
    let mut histogram = NativeHistogram {
        count: fields.bits(1)? as f64 + double(2)?,
        sum: double(3)?,
        buckets: Vec::new(),
    };
    fill_buckets(fields, 8, BucketSign::Negative, &layout, &mut histogram)?;
    fill_buckets(fields, 11, BucketSign::Positive, &layout, &mut histogram)?;
    let histogram = layout.finish(histogram, fields.bits(6)? as f64 + double(7)?)?;
    Ok(TimedHistogram { at_ms: fields.bits(15)?.cast_signed(), histogram })
}

/// Reads the buckets of one sign from three fields: spans at `number`, integers, and floats.
#[expect(clippy::cast_precision_loss, reason = "samples are floats")]
pub(crate) fn fill_buckets(
    fields: &MessageFields<'_>,
    number: u64,
    sign: BucketSign,
    layout: &BucketLayout,
    histogram: &mut NativeHistogram,
) -> Result<(), HistogramError> {
    let spans = fields.clone().numbered(number).take(REPEATED_MAX).map(|span| {
        let span = MessageFields::new(span?);
        Ok(BucketSpan { offset: zigzag(span.bits(1)?), length: span.bits(2)? })
    });
    let spans = spans.collect::<Result<Vec<_>, MalformedProtobuf>>()?;

    // An integer is the difference from the bucket before.
    let integers =
        fields.repeated(number + 1, varint::take)?.into_iter().scan(0_i64, |count, delta| {
            *count = count.saturating_add(zigzag(delta));
            Some(*count as f64)
        });
    let floats = fields.repeated(number + 2, take_fixed64)?.into_iter().map(f64::from_bits);
    layout.fill(histogram, sign, &spans, integers.chain(floats))
}

const ROWS_AT_ONCE: usize = 120;
