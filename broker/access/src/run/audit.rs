//! The thread that writes the audit log's queued entries and sums, and keeps the log within its size.

use crate::AccessServices;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::error::BrokerError;

/// Starts the thread, which ends when the broker begins to stop.
pub(crate) fn start(parts: &BrokerParts, services: &AccessServices) -> Result<(), BrokerError> {
    let (audit, stopping) = (Arc::clone(&services.audit), parts.threads.stop_flag());
    parts.threads.spawn("strobe-audit", move || {
        let mut due = monotonic();
        while !stopping.is_set() {
            // Turns are not counted: a parked thread may wake early, which must not renew allowances.
            if due <= monotonic() {
                audit.end_minute();
                due = monotonic() + Duration::from_mins(1);
            }
            audit.write_queued();
            std::thread::park_timeout(Duration::from_secs(1));
        }
    })
}
