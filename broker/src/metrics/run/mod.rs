//! The threads that write samples and keep the live feed's schemas.

pub(crate) mod graphite;
pub(crate) mod schema_recall;
pub(crate) mod writer;

use super::live_feed::LiveFeed;
use crate::parts::BrokerParts;
use crate::system::error::BrokerError;

/// Starts this feature's background threads.
pub(crate) fn start(parts: &BrokerParts, live_feed: &LiveFeed) -> Result<(), BrokerError> {
    schema_recall::start(parts, live_feed)
}
