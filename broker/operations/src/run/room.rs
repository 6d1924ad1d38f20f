//! The thread that judges this broker's [room](crate::room), once it is in a cluster.

use crate::room::{DiskObservation, RoomWatch};
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::error::BrokerError;
use strobe_cluster::StorageRoom;

pub(super) fn start(parts: &BrokerParts) -> Result<(), BrokerError> {
    let own = parts.clone();
    let mut watch = RoomWatch::default();
    let mut looked_at = monotonic();
    parts.threads.repeat("strobe-room", move || {
        // A pause of the whole process says nothing about its disk.
        let since = std::mem::replace(&mut looked_at, monotonic());
        let elapsed_ms = elapsed_ms(since).min(ELAPSED_MS_MAX);
        match own.peers.members().is_empty() {
            true => own.health.disk().set_room(StorageRoom::Ample),
            false => look(&own, &mut watch, elapsed_ms),
        }
        LOOK_EVERY
    })
}

fn look(parts: &BrokerParts, watch: &mut RoomWatch, elapsed_ms: u64) {
    let disk = parts.health.disk();
    let is_storing = disk.is_storing();

    // A disk that hangs is not asked, and one that cannot say has no room.
    let free_bytes = is_storing.then(|| strobe_journal::free_bytes(&parts.config.dir).ok());
    let room = watch.observe(DiskObservation {
        elapsed_ms,
        is_storing,
        has_refused_logs: disk.take_refused_logs(),
        free_bytes: free_bytes.flatten().unwrap_or(0),
        free_bytes_min: parts.settings.hot().free_bytes_min,
    });

    let was_full = disk.room() == StorageRoom::Full;
    disk.set_room(room);
    match (was_full, room == StorageRoom::Full) {
        (false, true) => {
            log::warn!("this broker cannot store, and gives its shards to brokers with room");
        }
        (true, false) => log::warn!("this broker has room again, and takes shards back"),
        _ => {}
    }
}

const LOOK_EVERY: Duration = Duration::from_secs(1);
const ELAPSED_MS_MAX: u64 = 3_000;
