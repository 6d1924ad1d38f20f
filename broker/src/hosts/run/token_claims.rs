//! The thread that finds out whether all members support repeatable enrolment. The network loop, which enrols
//! hosts, cannot wait for their answers.

use crate::cluster::feature_support::{FeatureView, ProposalGate};
use crate::parts::BrokerParts;
use crate::system::error::BrokerError;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use strobe_cluster::kinds::tokens::CLAIMS;

/// Starts the thread, and returns its answer. The flag publishes nothing but itself.
pub(crate) fn start(parts: &BrokerParts) -> Result<Arc<AtomicBool>, BrokerError> {
    let may_claim = Arc::new(AtomicBool::new(false));
    let answer = Arc::clone(&may_claim);
    let gate = Arc::clone(&parts.gate);
    let plane = Arc::clone(&parts.plane);
    let peers = parts.peers.clone();
    let stopping = parts.threads.stop_flag();

    parts.threads.spawn("strobe-claims", move || {
        while !stopping.is_set() {
            let me = peers.own_id();
            if me != 0
                && let Ok(view) = plane.read(move |state| FeatureView::of(CLAIMS, state, me))
            {
                if gate.gate(&view) != ProposalGate::Open {
                    answer.store(false, Relaxed);
                    gate.probe();
                }
                answer.store(gate.gate(&view) == ProposalGate::Open, Relaxed);
            }
            std::thread::park_timeout(CHECK_INTERVAL);
        }
    })?;
    Ok(may_claim)
}

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
