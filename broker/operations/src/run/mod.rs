//! The threads that guard expiry, follow deletions, archive, publish findings, watch the disk, drain this broker and propose scaling.

mod archive;
pub(crate) mod drain;
mod expiry;
pub(crate) mod findings;
mod idle_rules;
pub mod renames;
mod room;
pub(crate) mod scaling;

use super::OperationServices;
use std::time::Duration;
use strobe_broker_base::cluster::feature_support::ProposalGate;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::storage::state_dir;
use strobe_broker_base::system::error::BrokerError;
use strobe_cluster::kinds::SINCE_0_1_3;

/// Starts this feature's background threads.
pub fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    expiry::start(parts, services.health.expiry.clone())?;
    let deletions = services.deletions.clone();
    parts.threads.repeat("strobe-deletions", move || {
        // Without a quorum the store keeps the list that it has.
        drop(deletions.follow());
        DELETIONS_EVERY
    })?;
    let deletions = services.deletions.clone();
    parts.threads.repeat("strobe-purge", move || {
        // The write that has asked for the end tells its sender if that has not come.
        drop(deletions.end_awaited());
        ENDS_EVERY
    })?;
    watch_versions(parts)?;
    idle_rules::start(parts, services.health.clone())?;
    archive::start(parts, services)?;
    findings::start(parts, services)?;
    room::start(parts)?;
    drain::start(parts, services)?;
    scaling::start(parts, services)
}

/// Tells the store whether a member may be of version 0.1.3.
///
/// The last answer holds while a member is silent, also across a restart. Otherwise each restart would write rollups
/// without their resets until all members are up.
fn watch_versions(parts: &BrokerParts) -> Result<(), BrokerError> {
    let BrokerParts { store, gate, config, plane, .. } = parts.clone();
    store.set_older_peers(plane.is_clustered() && !state_dir::are_peers_upgraded(&config.dir));
    parts.threads.repeat("strobe-versions", move || {
        let has_older_peers = match gate.ask(SINCE_0_1_3) {
            Ok(ProposalGate::Open) => false,
            Ok(ProposalGate::Older(_)) => true,
            Ok(ProposalGate::Held | ProposalGate::Unheard(_)) | Err(_) => {
                return VERSIONS_EVERY / 5;
            }
        };
        store.set_older_peers(has_older_peers);
        state_dir::note_peers_upgraded(&config.dir, !has_older_peers);
        if has_older_peers { VERSIONS_EVERY / 5 } else { VERSIONS_EVERY }
    })
}

const ENDS_EVERY: Duration = Duration::from_millis(500);
const VERSIONS_EVERY: Duration = Duration::from_secs(10);
const DELETIONS_EVERY: Duration = Duration::from_millis(500);
