//! The threads of forwarding.

mod aggregation;
mod output;
mod supervisor;

use super::service::ForwardingService;
use crate::system::error::BrokerError;
use std::sync::Arc;

/// Call it after `prometheus.yml` is loaded, and before samples are accepted.
pub(crate) fn start(service: &Arc<ForwardingService>) -> Result<(), BrokerError> {
    aggregation::start(service)?;
    supervisor::start(service)
}
