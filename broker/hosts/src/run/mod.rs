//! The threads that discover and check machines, and record whether hosts are up.

mod agent_addresses;
mod check_worker;
pub(crate) mod checks;
pub(crate) mod discovery;
mod grants;
pub(crate) mod liveness;
pub mod probes;
mod series_ends;
mod takeover;

use super::HostServices;
use super::check_service::CheckMessage;
use std::sync::mpsc::Receiver;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;

/// Starts this feature's background threads.
pub fn start(
    parts: &BrokerParts,
    services: &HostServices,
    check_messages: Receiver<CheckMessage>,
) -> Result<(), BrokerError> {
    grants::start(parts, services.grants.clone())?;
    checks::start(parts, services, check_messages)?;
    series_ends::start(parts, services)?;
    liveness::start(parts, services)
}
