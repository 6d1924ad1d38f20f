//! The thread that looks for retention rules that match no stream.

use crate::health_service::HealthService;
use crate::idle_rules;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::lock;

pub(super) fn start(parts: &BrokerParts, health: Arc<HealthService>) -> Result<(), BrokerError> {
    let mut checked = (Vec::new(), 0);
    let mut checked_at = monotonic();
    parts.threads.repeat("strobe-log-rules", move || {
        let (snapshot, stats) = (health.log_store.snapshot(), health.log_store.stats());
        let rules = &snapshot.config().retention_rules;

        // It reads indexes, so it looks again only if an idle rule may have found a stream, and otherwise seldom.
        let has_new_streams = checked.1 != stats.streams
            && (checked.1 == 0
                || !lock(&health.idle_rules).is_empty() && elapsed_ms(checked_at) > SOON_MS);
        if checked.0 != *rules || has_new_streams || elapsed_ms(checked_at) > SELDOM_MS {
            let idle = idle_rules::find(&snapshot, stats.entries > 0, rules);
            let known = std::mem::replace(&mut *lock(&health.idle_rules), idle.clone());
            let new = idle.iter().filter(|rule| rule.means_level && !known.contains(rule));
            new.for_each(|rule| log::warn!("{}", rule.text));
            (checked, checked_at) = ((rules.clone(), stats.streams), monotonic());
        }
        PAUSE
    })
}

const PAUSE: Duration = Duration::from_secs(2);
const SOON_MS: u64 = 10_000;
const SELDOM_MS: u64 = 3_600_000;
