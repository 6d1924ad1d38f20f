//! The thread that fetches the deletions that this broker has missed while it was down or cut off. It also
//! looks for pushes that were stored twice while another broker was.

use crate::query_service::LogQueryService;
use crate::stream_owners::StreamOwners;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{monotonic, wall_ns};
use strobe_broker_base::system::error::BrokerError;

pub(super) fn start(
    parts: &BrokerParts,
    queries: LogQueryService,
    owners: Arc<StreamOwners>,
) -> Result<(), BrokerError> {
    let stopping = parts.threads.stop_flag();
    let peers = parts.peers.clone();
    let store = parts.logs.clone();
    parts.threads.spawn("strobe-log-sync", move || {
        // Deleted lines show again until the first success, so the first attempts follow each other closely.
        let mut pause = FIRST_PAUSE;
        while !stopping.is_set() {
            let is_member = peers.reach().is_some() && !peers.awaits_join();
            if is_member {
                fetch(&queries);
                owners.doubled.expire(wall_ns().saturating_sub(store.retention_ns(&[])));
            }
            if !is_member || store.awaits_deletions() {
                pause = FIRST_PAUSE;
            }

            // Doubled lines show from the moment that their broker is back, so that is checked for all the time.
            let due_at = monotonic() + if is_member { pause } else { STANDALONE_PAUSE };
            while monotonic() < due_at && !stopping.is_set() {
                owners.find_doubled();
                std::thread::park_timeout(FIRST_PAUSE);
            }
            pause = pause.mul_f32(1.5).min(PAUSE_MAX);
        }
    })
}

fn fetch(queries: &LogQueryService) {
    match queries.run_internal(|engine| engine.sync_deletions()) {
        Ok(0) | Err(strobe_logql::LogQueryError::Abandoned) => {}
        Ok(count) => log::info!("applied {count} log deletions that this broker had missed"),
        Err(why) => log::warn!("cannot fetch log deletions from the other brokers: {why}"),
    }
}

const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// A broker may join a cluster at any time.
const STANDALONE_PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);
