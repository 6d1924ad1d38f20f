//! Series whose values hold until they are changed. They are written at each change, and often enough for a query's
//! look-back.

use crate::checks::DOWN;
use std::collections::BTreeMap;
use strobe_promql::NAME;
use strobe_store::RemoteSeries;
use strobe_wire::schema::{Labels, STALE};

#[derive(Debug, Default)]
pub(super) struct StandingSeries {
    values: BTreeMap<Labels, f64>,
    repeated_ms: i64,
    samples: BTreeMap<Labels, f64>,
}

impl StandingSeries {
    pub(super) fn replace(&mut self, values: BTreeMap<Labels, f64>) {
        for (labels, &value) in &values {
            if self.values.remove(labels) != Some(value) {
                self.samples.insert(labels.clone(), value);
            }
        }
        for ended in std::mem::replace(&mut self.values, values).into_keys() {
            let last = last_value(&ended);
            self.samples.insert(ended, last);
        }
    }

    /// Makes the next samples include every value.
    pub(super) fn repeat_soon(&mut self) {
        self.repeated_ms = 0;
    }

    pub(super) fn take_samples(
        &mut self,
        wall_ms: i64,
    ) -> impl Iterator<Item = RemoteSeries> + use<> {
        if self.repeated_ms.abs_diff(wall_ms) >= REPEAT_MS {
            self.repeated_ms = wall_ms;
            self.samples.extend(self.values.clone());
        }
        std::mem::take(&mut self.samples)
            .into_iter()
            .map(move |(labels, value)| RemoteSeries { labels, samples: vec![(wall_ms, value)] })
    }
}

/// Returns the value that ends a series of a check.
pub(super) fn last_value(series: &Labels) -> f64 {
    // `CheckFailing` would wait for one of these that only disappears.
    if matches!(series.value(NAME), Some(DOWN | INFO)) { 0.0 } else { f64::from_bits(STALE) }
}

/// Has the labels of a check and of its host.
pub(super) const INFO: &str = "strobe_check_info";
const REPEAT_MS: u64 = 30_000;
