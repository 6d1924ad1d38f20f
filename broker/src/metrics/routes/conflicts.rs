//! Tells a sender of history which of its samples would be ignored, because their times have other values already.

use super::write::read_body;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::http::response;
use crate::metrics::MetricServices;
use crate::metrics::remote_write::{WriteTally, time_bounds};
use crate::metrics::stored_samples::{LookupReach, StoredSamples};
use crate::system::clock::wall_ms;
use crate::system::request_memory::REQUEST_MEMORY;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::HashMap;
use strobe_formats::remote_write::{WrittenSeries, read_series};
use strobe_store::TimeRange;
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::STALE;
use strobe_wire::utc::rfc3339;

/// The samples of a write whose times have other values already.
#[derive(Default, Serialize, JsonSchema)]
pub(super) struct WriteConflicts {
    count: u64,
    /// Describes one of them.
    example: Option<String>,
    /// Whether every broker has answered, and the time still has its raw samples.
    is_complete: bool,
}

pub(super) fn find(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let mut memory = REQUEST_MEMORY.lease();
    let message = match read_body(call.request, &mut memory) {
        Ok(message) => message,
        Err(refusal) => return Ok(refusal),
    };
    let writes = &call.services.writes;
    let store = &writes.intake.store;

    // The write itself reports the series that are refused.
    let mut written = Vec::<WrittenSeries<'_>>::new();
    let mut tally = WriteTally::new(time_bounds(store, wall_ms()));
    read_series(&message, &mut tally, |series| written.push(series))
        .map_err(ServiceError::invalid)?;

    let mut by_labels = HashMap::<Vec<(&str, &str)>, Vec<&WrittenSeries<'_>>>::new();
    for series in &written {
        by_labels
            .entry(series.labels.iter().map(|it| (it.name, it.value)).collect())
            .or_default()
            .push(series);
    }
    let times = || written.iter().flat_map(|series| &series.samples).map(|sample| sample.at_ms);
    let range =
        TimeRange { start_ms: times().min().unwrap_or(0), end_ms: times().max().unwrap_or(-1) };

    let mut conflicts = WriteConflicts::default();
    let lookup = StoredSamples { store, peers: writes.owners.peers(), scope: call.scope() };
    let labels = Vec::from_iter(written.iter().map(|series| &series.labels[..]));
    let reach = lookup.visit(&labels, range, |labels, times, values| {
        let key = Vec::from_iter(labels.0.iter().map(|(name, value)| (&**name, &**value)));
        for series in by_labels.get(&key).into_iter().flatten() {
            conflicts.add(series, times, values);
        }
    });
    let has_raw_samples =
        written.is_empty() || store.levels_from(range, None).raw_ms <= range.start_ms;
    conflicts.is_complete =
        reach.map_err(ServiceError::unavailable)? != LookupReach::Partial && has_raw_samples;
    Ok(response::serialized(&conflicts))
}

impl WriteConflicts {
    fn add(&mut self, series: &WrittenSeries<'_>, stored_times: &[i64], stored_values: &[f64]) {
        for sample in &series.samples {
            let Ok(index) = stored_times.binary_search(&sample.at_ms) else { continue };
            let (stored, sent) = (stored_values[index], sample.value);

            // A stale marker only says that there was no sample, and one NaN is as good as another.
            let is_same = stored.to_bits() == sent.to_bits() || stored.is_nan() && sent.is_nan();
            if !is_same && ![stored, sent].map(f64::to_bits).contains(&STALE) {
                self.count += 1;
                self.example.get_or_insert_with(|| {
                    format!(
                        "{} at {} is {stored}, not {sent}",
                        series.describe(),
                        rfc3339(sample.at_ms)
                    )
                });
            }
        }
    }
}
