//! A thread that runs the checks which are no probes, one at a time.

use crate::check_service::{CheckMessage, CheckService};
use crate::checks::{CheckJob, CheckOutcome};
use std::net::{IpAddr, SocketAddr};
use std::sync::Mutex;
use std::sync::mpsc::Receiver;
use strobe_broker_base::http::client::race::connect_to_first;
use strobe_broker_base::settings::host_checks::HostChecksConfig;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_discovery::check::HealthCheck;
use strobe_discovery::probe::ProbeTarget;
use strobe_wire::lookup::addresses;

pub(super) fn run_worker(
    queue: &Mutex<Receiver<CheckJob>>,
    config: &HostChecksConfig,
    service: &CheckService,
) {
    loop {
        // A statement of its own, so that the lock is released before the check runs.
        let next = lock(queue).recv();
        let Ok(job) = next else { return };

        let started_at = monotonic();
        let result = run_check(&job, service.address_in_place_of(&job.address), config);
        let seconds = monotonic().saturating_duration_since(started_at).as_secs_f64();
        let redirect = result.as_ref().ok().copied().flatten();
        let outcome = CheckOutcome { job, at_ms: wall_ms(), seconds, result: result.map(drop) };
        if !service.send(CheckMessage::Checked(outcome, redirect)) {
            return;
        }
    }
}

/// Tries the check at each address of the machine, until it succeeds at one. Returns the status of a redirect.
fn run_check(
    job: &CheckJob,
    agent_address: Option<IpAddr>,
    config: &HostChecksConfig,
) -> Result<Option<u16>, String> {
    let mut addresses: Vec<IpAddr> =
        if let Some(address) = job.address.parse().ok().or(agent_address) {
            vec![address]
        } else {
            // The resolver wants a port, though only the addresses are used.
            let found = addresses(&format!("{}:0", job.address)).map_err(|why| why.to_string())?;
            found.iter().map(SocketAddr::ip).collect()
        };

    // All attempts together get the time of one check.
    let deadline = monotonic() + config.patience;
    let mut share = config.patience;
    match job.check {
        _ if addresses.len() <= 1 => {}
        // A script is run once, and resolves the name itself.
        HealthCheck::Script { .. } => addresses.truncate(1),
        HealthCheck::Tcp { port } | HealthCheck::Http { port, .. } => {
            let places =
                Vec::from_iter(addresses.iter().map(|address| SocketAddr::new(*address, port)));
            let first = connect_to_first(&places, deadline).and_then(|stream| stream.peer_addr());
            let first = first.map_err(|why| format!("{}:{port}: {why}", job.address))?;
            if matches!(job.check, HealthCheck::Tcp { .. }) {
                return Ok(None);
            }
            addresses.sort_by_key(|address| *address != first.ip());
        }
        _ => share /= u32::try_from(addresses.len()).unwrap_or(1),
    }

    let mut failure = None;
    for address in addresses {
        let timeout = if failure.is_none() {
            share
        } else {
            share.min(deadline.saturating_duration_since(monotonic()))
        };
        if timeout.is_zero() {
            break;
        }
        let scripts = config.scripts.as_deref();
        let probe =
            ProbeTarget { name: &job.name, address, patience: timeout, scripts, clock: monotonic };
        match probe.try_noting_redirect(&job.check) {
            Ok(redirect) => return Ok(redirect),
            Err(why) => failure = failure.or(Some(why)),
        }
    }
    Err(failure.map_or_else(|| format!("{} has no address", job.address), |why| why.to_string()))
}
