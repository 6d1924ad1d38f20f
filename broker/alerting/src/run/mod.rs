//! The threads that evaluate rules, dispatch notifications and watch the cluster.

pub(crate) mod dispatch;
mod file_follower;
mod forward;
pub(crate) mod parts;
pub(crate) mod rule_objects;
pub(crate) mod rules;
pub mod watch;

use super::AlertingServices;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;

/// Starts this feature's background threads.
pub fn start(parts: &BrokerParts, services: &AlertingServices) -> Result<(), BrokerError> {
    // The watch loads the files that alerting begins with.
    watch::start(parts, services)?;
    dispatch::start(parts, services)?;
    forward::start(parts, services)?;
    rules::start(parts, services)
}
