//! The two threads behind sign-in. One follows the agreed accounts and sessions. The other reports this broker's
//! sessions, and may wait for a quorum meanwhile.

use crate::AccessServices;
use crate::auth_service::AuthService;
use crate::session_report_service::SessionReportService;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, wake};

pub(crate) fn start(parts: &BrokerParts, services: &AccessServices) -> Result<(), BrokerError> {
    // This comes before the first request: Prometheus drops the samples that are answered with 401.
    services.session_reports.load().map_err(BrokerError::Agreed)?;
    services.auth.refresh().map_err(|why| BrokerError::Agreed(why.message))?;

    // Outside a cluster, nothing can have changed while this broker was down.
    if !parts.plane.is_clustered() {
        services.auth.catch_up.open();
    }

    let auth = Arc::clone(&services.auth);
    let plane = Arc::clone(&parts.plane);
    let waker = Arc::clone(&parts.waker);
    let stopping = parts.threads.stop_flag();
    let leader_wait = LEADER_WAIT_MIN.max(4 * parts.config.pace.election_min);
    parts.threads.spawn("strobe-accounts", move || {
        if !auth.catch_up.is_open() {
            wait_for_quorum(&plane, leader_wait, &stopping);

            // The plane answers this after it has told the network loop of revoked certificates.
            drop(auth.refresh());
            if !stopping.is_set() {
                auth.catch_up.open();
            }
            wake(&waker);
        }
        follow(&auth, &stopping);
    })?;

    let (reports, stopping) = (Arc::clone(&services.session_reports), parts.threads.stop_flag());
    parts.threads.spawn("strobe-sign-ins", move || report(&reports, &stopping))
}

/// Returns once this broker has all that the cluster has agreed, or it is time to go on without that.
fn wait_for_quorum(plane: &PlaneHandle, leader_wait: Duration, stopping: &StopFlag) {
    let started_at = monotonic();
    while plane.confirmed_read(|_| ()).is_err() && !stopping.is_set() {
        // With a leader there is a quorum, and this broker may only be fetching a large snapshot.
        let has_leader = plane.report().is_ok_and(|report| report.leader.is_some() && !report.left);
        let limit = if has_leader { leader_wait + SNAPSHOT_WAIT } else { leader_wait };
        if monotonic() >= started_at + limit {
            log::warn!(
                "no quorum has confirmed this broker's state since it started; it accepts the \
                 users, keys and sessions that it last knew until it has caught up"
            );
            return;
        }
        std::thread::park_timeout(REFRESH_EVERY);
    }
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
/// Several elections fit into this. It is also how long one read waits for a quorum.
const LEADER_WAIT_MIN: Duration = Duration::from_secs(10);
const SNAPSHOT_WAIT: Duration = Duration::from_secs(50);
const RETRY_EVERY: Duration = Duration::from_secs(1);
const SWEEP_EVERY: Duration = Duration::from_secs(3600);
