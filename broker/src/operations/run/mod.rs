//! The threads that guard expiry, publish findings, drain this broker and propose scaling.

pub(crate) mod drain;
mod expiry;
pub(crate) mod findings;
pub(crate) mod scaling;

use super::OperationServices;
use crate::parts::BrokerParts;
use crate::system::error::BrokerError;

/// Starts this feature's background threads.
pub(crate) fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    expiry::start(parts, services.health.expiry.clone())?;
    findings::start(parts, services)?;
    drain::start(parts, services)?;
    scaling::start(parts, services)
}
