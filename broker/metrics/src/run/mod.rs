//! The threads that write samples, keep the live feed's schemas, and follow which series are mixed.

pub mod graphite;
pub(crate) mod schema_recall;
pub mod writer;

use super::MetricServices;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;

/// Starts this feature's background threads.
pub fn start(parts: &BrokerParts, services: &MetricServices) -> Result<(), BrokerError> {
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
