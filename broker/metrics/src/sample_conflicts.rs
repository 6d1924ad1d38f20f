//! Finds the samples of a write that the store will ignore, because their times have other values already.

use super::remote_write::{WriteTally, time_bounds};
use super::stored_samples::{LookupReach, StoredSamples};
use std::collections::HashMap;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_ms;
use strobe_formats::remote_write::{WrittenSample, WrittenSeries, read_series};
use strobe_store::TimeRange;
use strobe_wire::schema::STALE;

/// A sample whose time has another value.
pub(super) struct SampleConflict<'a> {
    pub(super) series: &'a WrittenSeries<'a>,
    pub(super) sent: WrittenSample,
    pub(super) stored: f64,
}

/// Visits the conflicts of a remote-write message. Returns whether every broker has answered, and the time still has
/// its raw samples.
pub(super) fn find_conflicts(
    lookup: StoredSamples<'_>,
    message: &[u8],
    mut visit: impl FnMut(SampleConflict<'_>),
) -> Result<bool, ServiceError> {
    // The write itself reports the series that are refused.
    let mut written = Vec::<WrittenSeries<'_>>::new();
    let mut tally = WriteTally::new(time_bounds(lookup.store, wall_ms()));
    read_series(message, &mut tally, |series| written.push(series))
        .map_err(ServiceError::invalid)?;

    let mut by_labels = HashMap::<Vec<(&str, &str)>, Vec<&WrittenSeries<'_>>>::new();
    for series in &written {
        let key = series.labels.iter().map(|label| (label.name, label.value)).collect();
        by_labels.entry(key).or_default().push(series);
    }
    let times = || written.iter().flat_map(|series| &series.samples).map(|sample| sample.at_ms);
    let range =
        TimeRange { start_ms: times().min().unwrap_or(0), end_ms: times().max().unwrap_or(-1) };

    let labels = Vec::from_iter(written.iter().map(|series| &series.labels[..]));
    let reach = lookup.visit(&labels, range, |labels, times, values| {
        let key = Vec::from_iter(labels.0.iter().map(|(name, value)| (&**name, &**value)));
        for &series in by_labels.get(&key).into_iter().flatten() {
            for &sent in &series.samples {
                let stored = times.binary_search(&sent.at_ms).ok().map(|index| values[index]);
                if let Some(stored) = stored.filter(|stored| differ(*stored, sent.value)) {
                    visit(SampleConflict { series, sent, stored });
                }
            }
        }
    });
    let has_raw_samples =
        written.is_empty() || lookup.store.levels_from(range, None).raw_ms <= range.start_ms;
    Ok(reach.map_err(ServiceError::unavailable)? != LookupReach::Partial && has_raw_samples)
}

/// A stale marker only says that there was no sample, and one NaN is as good as another.
fn differ(stored: f64, sent: f64) -> bool {
    let is_same = stored.to_bits() == sent.to_bits() || stored.is_nan() && sent.is_nan();
    !is_same && ![stored, sent].map(f64::to_bits).contains(&STALE)
}
