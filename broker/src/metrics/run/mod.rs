//! The threads that write samples, keep the live feed's schemas, and follow which series are mixed.

pub(crate) mod graphite;
pub(crate) mod schema_recall;
pub(crate) mod writer;

use super::MetricServices;
use crate::parts::BrokerParts;
use crate::system::error::BrokerError;
use std::sync::Arc;
use std::time::Duration;

/// Starts this feature's background threads.
pub(crate) fn start(parts: &BrokerParts, services: &MetricServices) -> Result<(), BrokerError> {
    // The first query after a start must warn too.
    let mixed_series = Arc::clone(&services.queries.mixed_series);
    mixed_series.refresh();
    parts.threads.repeat("strobe-mixed", move || {
        mixed_series.refresh();
        MIXED_REFRESH_EVERY
    })?;

    schema_recall::start(parts, &services.live_feed)
}

const MIXED_REFRESH_EVERY: Duration = Duration::from_secs(2);
