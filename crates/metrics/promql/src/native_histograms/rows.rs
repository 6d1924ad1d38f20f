//! Puts the series of a histogram's parts together again.

use crate::value::{RawSeries, Sample, SeriesLabels};
use std::collections::BTreeMap;
use strobe_formats::native_histogram::{
    HistogramPart, NativeHistogram, PART_LABEL, TimedHistogram,
};

/// A histogram over time.
#[derive(Debug)]
pub struct HistogramSeries {
    pub labels: SeriesLabels,
    /// Ascending.
    pub rows: Vec<TimedHistogram>,
    /// The float samples that have the same labels.
    pub floats: Vec<Sample>,
    /// The times of the rows that are left out because they lack a part.
    pub(super) partial_times: Vec<i64>,
}

/// Groups series by their other labels. Each histogram is built only when it is asked for.
pub fn regroup_histograms(all: Vec<RawSeries>) -> impl ExactSizeIterator<Item = HistogramSeries> {
    let mut groups: BTreeMap<SeriesLabels, Vec<RawSeries>> = BTreeMap::new();
    for raw in all {
        let mut labels = raw.labels.clone();
        labels.set(PART_LABEL, String::new());
        groups.entry(labels).or_default().push(raw);
    }
    groups.into_iter().map(|(labels, parts)| assemble(labels, &parts))
}

/// Like [`regroup_histograms`], but keeps the order of an instant query's result.
pub fn regroup_histograms_in_order(all: Vec<RawSeries>) -> Vec<HistogramSeries> {
    let mut places: BTreeMap<SeriesLabels, usize> = BTreeMap::new();
    for (place, raw) in all.iter().enumerate() {
        let mut labels = raw.labels.clone();
        labels.set(PART_LABEL, String::new());
        places.entry(labels).or_insert(place);
    }
    let mut series = Vec::from_iter(regroup_histograms(all));
    series.sort_by_cached_key(|series| places.get(&series.labels).copied());
    series
}

fn assemble(labels: SeriesLabels, series: &[RawSeries]) -> HistogramSeries {
    #[derive(Default)]
    struct RowParts {
        histogram: NativeHistogram,
        has_count: bool,
        has_sum: bool,
    }

    let mut by_time: BTreeMap<i64, RowParts> = BTreeMap::new();
    let mut floats = Vec::new();
    for raw in series {
        let Some(part) = HistogramPart::parse(raw.labels.value(PART_LABEL)) else {
            floats.extend(
                raw.times.iter().zip(&raw.values).map(|(&at_ms, &value)| Sample { at_ms, value }),
            );
            continue;
        };
        for (&at_ms, &value) in raw.times.iter().zip(&raw.values) {
            let row = by_time.entry(at_ms).or_default();
            row.has_count |= matches!(part, HistogramPart::Count(_));
            row.has_sum |= matches!(part, HistogramPart::Sum(_));
            row.histogram.insert(part, value);
        }
    }

    let mut out = HistogramSeries { labels, rows: Vec::new(), floats, partial_times: Vec::new() };
    for (at_ms, RowParts { mut histogram, has_count, has_sum }) in by_time {
        histogram.sort();
        if has_count && has_sum {
            out.rows.push(TimedHistogram { at_ms, histogram });
        } else {
            out.partial_times.push(at_ms);
        }
    }
    out
}
