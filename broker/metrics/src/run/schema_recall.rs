//! The thread that gives the live feed those schemas back which it has forgotten, and whose rows come again.
//!
//! The store may have to read them from the disk, for which the network thread must not wait.

use crate::live_feed::LiveFeed;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;

pub(crate) fn start(parts: &BrokerParts, live_feed: &LiveFeed) -> Result<(), BrokerError> {
    let (store, live_feed) = (parts.store.clone(), live_feed.clone());
    let stopping = parts.threads.stop_flag();

    parts.threads.spawn("strobe-schemas", move || {
        while !stopping.is_set() {
            live_feed.recall_schemas(&store);
            std::thread::park_timeout(RECALL_EVERY);
        }
    })
}

const RECALL_EVERY: Duration = Duration::from_secs(2);
