//! The threads that decide on admissions. They end with the network loop.

use crate::sessions::admissions::AdmissionQueues;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::wake;
use strobe_broker_hosts::HostServices;
use strobe_broker_hosts::admission::AdmissionRound;

pub(crate) fn start(
    parts: &BrokerParts,
    services: &HostServices,
) -> Result<AdmissionQueues, BrokerError> {
    let (decided, answers) = sync_channel(WAITING_MAX);
    let start = |name, waiting_max| {
        let (requests, waiting) = sync_channel(waiting_max);
        let decided = decided.clone();
        let grants = Arc::clone(&services.grants);
        let hosts = Arc::clone(&services.hosts);
        let waker = Arc::clone(&parts.waker);

        parts
            .threads
            .spawn(name, move || {
                while let Ok(first) = waiting.recv() {
                    // The round reads the state after all of its requests have arrived.
                    let batch = Vec::from_iter(
                        std::iter::once(first).chain(waiting.try_iter().take(waiting_max)),
                    );
                    let mut round = AdmissionRound::new(&grants, &hosts);
                    for (address, request) in batch {
                        if decided.send((address, round.decide(request))).is_err() {
                            return;
                        }
                        wake(&waker);
                    }
                }
            })
            .map(|()| requests)
    };
    Ok(AdmissionQueues {
        requests: start("strobe-admit", WAITING_MAX)?,
        hellos: start("strobe-vet", HELLOS_MAX)?,
        answers: answers.into(),
    })
}

/// As many enrolments as a slow disk commits before their agents give up.
const WAITING_MAX: usize = 512;
/// The hosts that one broker gets from another that fails.
const HELLOS_MAX: usize = 4096;
