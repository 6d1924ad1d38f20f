//! The two threads behind sign-in. One follows the agreed accounts and sessions. The other reports this broker's
//! sessions, and may wait for a quorum meanwhile.

use super::clock::monotonic;
use super::error::BrokerError;
use super::threads::StopFlag;
use crate::services::auth::AuthService;
use crate::services::session_reports::SessionReportService;
use crate::services::{BrokerParts, Services};
use std::sync::Arc;
use std::time::Duration;

pub(super) fn start(parts: &BrokerParts, services: &Services) -> Result<(), BrokerError> {
    // This comes before the first request: Prometheus drops the samples that are answered with 401.
    services.session_reports.load().map_err(BrokerError::Agreed)?;
    services.auth.refresh().map_err(|why| BrokerError::Agreed(why.message))?;

    let (auth, stopping) = (Arc::clone(&services.auth), parts.threads.stop_flag());
    parts.threads.spawn("strobe-accounts", move || follow(&auth, &stopping))?;

    let (reports, stopping) = (Arc::clone(&services.session_reports), parts.threads.stop_flag());
    parts.threads.spawn("strobe-sign-ins", move || report(&reports, &stopping))
}

fn follow(auth: &AuthService, stopping: &StopFlag) {
    while !stopping.is_set() {
        // While the control plane is stuck nothing is agreed, so the last copy stays right.
        drop(auth.refresh());
        std::thread::park_timeout(REFRESH_EVERY);
    }
}

fn report(reports: &SessionReportService, stopping: &StopFlag) {
    let (mut sweep_at, mut is_failing) = (monotonic(), false);
    while !stopping.is_set() {
        // An outage is logged once, however long it lasts.
        let outcome = reports.report();
        if let (Err(why), false) = (&outcome, is_failing || stopping.is_set()) {
            log::warn!("sign-ins and sign-outs are known only to this broker for now: {why}");
        }
        is_failing = outcome.is_err();

        // What a failed sweep leaves behind, the next one takes.
        if sweep_at <= monotonic() {
            drop(reports.sweep());
            sweep_at = monotonic() + SWEEP_EVERY;
        }
        reports.work.wait(if is_failing { RETRY_EVERY } else { 10 * RETRY_EVERY });
    }
}

/// How long a change at another broker takes at most to count here, once it has arrived.
const REFRESH_EVERY: Duration = Duration::from_millis(100);
const RETRY_EVERY: Duration = Duration::from_secs(1);
const SWEEP_EVERY: Duration = Duration::from_secs(3600);
