//! The threads that follow accounts and sessions, and write the audit log.

pub(crate) mod audit;
pub(crate) mod auth;

use super::AccessServices;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;

/// Starts this feature's background threads.
pub fn start(parts: &BrokerParts, services: &AccessServices) -> Result<(), BrokerError> {
    auth::start(parts, services)?;
    audit::start(parts, services)
}
