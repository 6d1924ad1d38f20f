//! Turns the labels and values of a point into series, and into the trace by which its collisions are found.

use super::collisions::{PointTrace, hash_numbers, hash_texts};
use super::points::{PointSample, PointValues};
use crate::native_histogram::{NativeHistogram, PART_LABEL, TimedHistogram};
use crate::remote_write::builder::{ExpansionError, MessageBuilder};
use crate::remote_write::{METRIC_NAME, WrittenLabel, WrittenSample};
use std::collections::BTreeMap;

/// Adds the series of a point. A delta has a `start`.
pub(super) fn add_point(
    out: &mut MessageBuilder,
    mut labels: BTreeMap<String, String>,
    values: PointValues,
    start: Option<WrittenSample>,
    at_ms: i64,
) -> Result<(), ExpansionError> {
    match values {
        PointValues::Histogram(histogram) => {
            let start = start.map(|WrittenSample { at_ms, value }| TimedHistogram {
                at_ms,
                histogram: NativeHistogram { count: value, ..NativeHistogram::default() },
            });
            let rows =
                Vec::from_iter(start.into_iter().chain([TimedHistogram { at_ms, histogram }]));
            out.add_histograms(&borrowed(&labels), &rows)
        }
        // The series with a label of their own come last.
        PointValues::Floats(samples) => {
            let name = labels[METRIC_NAME].clone();
            samples.into_iter().try_for_each(|PointSample { suffix, label, value }| {
                labels.insert(METRIC_NAME.to_owned(), name.clone() + suffix);
                labels.extend(label.map(|(name, bound)| (name.to_owned(), bound_text(bound))));
                out.add(
                    &borrowed(&labels),
                    &Vec::from_iter(start.into_iter().chain([WrittenSample { at_ms, value }])),
                )
            })
        }
    }
}

pub(super) fn trace_of(
    labels: &BTreeMap<String, String>,
    values: &PointValues,
    instrument: u64,
    at_ms: i64,
    is_delta: bool,
) -> PointTrace {
    let (first_suffix, bounds, values) = match values {
        PointValues::Histogram(histogram) => {
            (PART_LABEL, 0, hash_numbers(0, histogram.parts().map(|it| it.value().to_bits())))
        }
        PointValues::Floats(samples) => (
            samples.first().map_or("", |first| first.suffix),
            hash_numbers(0, samples.iter().filter_map(|it| Some(it.label?.1.to_bits()))),
            hash_numbers(0, samples.iter().map(|it| it.value.to_bits())),
        ),
    };

    // A gauge `x_count` collides with a histogram `x`.
    let others =
        labels.iter().filter(|(name, _)| *name != METRIC_NAME).flat_map(<[&String; 2]>::from);
    let series = hash_texts(0, others.chain([&(labels[METRIC_NAME].clone() + first_suffix)]));
    PointTrace { series, instrument, at_ms, values, delta_bounds: is_delta.then_some(bounds) }
}

pub(super) fn borrowed(labels: &BTreeMap<String, String>) -> Vec<WrittenLabel<'_>> {
    labels.iter().map(|(name, value)| WrittenLabel { name, value }).collect()
}

fn bound_text(bound: f64) -> String {
    if bound.is_infinite() { format!("{bound:+}").replace('i', "I") } else { bound.to_string() }
}
