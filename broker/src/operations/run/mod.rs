//! The threads that guard expiry, follow deletions, archive, publish findings, watch the disk, drain this broker and propose scaling.

mod archive;
pub(crate) mod drain;
mod expiry;
pub(crate) mod findings;
mod idle_rules;
mod room;
pub(crate) mod scaling;

use super::OperationServices;
use crate::parts::BrokerParts;
use crate::system::error::BrokerError;
use std::time::Duration;

/// Starts this feature's background threads.
pub(crate) fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    expiry::start(parts, services.health.expiry.clone())?;
    let deletions = services.deletions.clone();
    parts.threads.repeat("strobe-deletions", move || {
        // Without a quorum the store keeps the list that it has.
        drop(deletions.follow());
        DELETIONS_EVERY
    })?;
    idle_rules::start(parts, services.health.clone())?;
    archive::start(parts, services)?;
    findings::start(parts, services)?;
    room::start(parts)?;
    drain::start(parts, services)?;
    scaling::start(parts, services)
}

const DELETIONS_EVERY: Duration = Duration::from_millis(500);
