//! The threads of forwarding.

mod aggregation;
mod output;
mod supervisor;

use super::service::ForwardingService;
use std::sync::Arc;
use strobe_broker_base::system::error::BrokerError;

/// Call it after `prometheus.yml` is loaded, and before samples are accepted.
pub fn start(service: &Arc<ForwardingService>) -> Result<(), BrokerError> {
    aggregation::start(service)?;
    supervisor::start(service)
}
