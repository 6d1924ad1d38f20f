//! The thread that follows the reusable tokens, and forgets retired hosts.

use crate::grant_service::GrantService;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::error::BrokerError;

pub(super) fn start(parts: &BrokerParts, service: Arc<GrantService>) -> Result<(), BrokerError> {
    // The first hello needs the table. If the control plane does not answer, the last one stays in use.
    drop(service.refresh());

    let life_s = parts.config.certificate_life_s;
    let mut forget_at = monotonic() + FORGET_EVERY;
    parts.threads.repeat("strobe-grants", move || {
        drop(service.refresh());
        if monotonic() >= forget_at {
            forget_at = monotonic() + FORGET_EVERY;
            if let Err(why) = service.forget_retired(life_s) {
                log::warn!("cannot forget retired hosts yet: {why}");
            }
        }
        REFRESH_EVERY
    })
}

const REFRESH_EVERY: Duration = Duration::from_millis(500);
const FORGET_EVERY: Duration = Duration::from_secs(3600);
