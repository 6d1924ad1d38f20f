//! The threads that evaluate rules, dispatch notifications and watch the cluster.

pub(crate) mod dispatch;
mod file_follower;
mod forward;
pub(crate) mod parts;
mod rule_objects;
pub(crate) mod rules;
pub(crate) mod watch;

use super::AlertingServices;
use crate::parts::BrokerParts;
use crate::system::error::BrokerError;

/// Starts this feature's background threads.
pub(crate) fn start(parts: &BrokerParts, services: &AlertingServices) -> Result<(), BrokerError> {
    // The watch loads the files that alerting begins with.
    watch::start(parts, services)?;
    dispatch::start(parts, services)?;
    forward::start(parts, services)?;
    rules::start(parts, services)
}
