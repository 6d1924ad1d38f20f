//! Loads the files of `--dashboards` at the start, and again when the broker has joined a cluster.

use super::provisioning::ProvisioningScope;
use super::service::DashboardService;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::BrokerThreads;

struct ProvisioningLoop {
    service: Arc<DashboardService>,
    /// Whether the broker was in a cluster when it last loaded its files.
    loaded_in_cluster: Option<bool>,
}

/// Starts the thread that loads provisioned dashboards.
pub fn start(threads: &BrokerThreads, service: &Arc<DashboardService>) -> Result<(), BrokerError> {
    let mut loader = ProvisioningLoop { service: Arc::clone(service), loaded_in_cluster: None };

    // A standalone broker needs nobody for this, so its dashboards are there when it is ready.
    if !service.plane.is_clustered() {
        loader.turn();
    }
    if loader.is_finished() {
        return Ok(());
    }

    let stopping = threads.stop_flag();
    threads.spawn("strobe-dashboards", move || {
        while !stopping.is_set() && !loader.is_finished() {
            let pause = loader.turn();

            // Waiting for an answer within the turn may have used up the unpark that says stop.
            if !stopping.is_set() {
                std::thread::park_timeout(pause);
            }
        }
    })
}

impl ProvisioningLoop {
    /// Returns how long to wait for the next turn.
    fn turn(&mut self) -> Duration {
        // Without a leader a change would wait for its timeout, and hold up a shutdown.
        let plane = &self.service.plane;
        let is_clustered = plane.is_clustered();
        if self.loaded_in_cluster == Some(is_clustered)
            || is_clustered && !plane.report().is_ok_and(|report| report.leader.is_some())
        {
            return TURN_EVERY;
        }

        if self.load().is_err_and(|why| why.is_temporary()) {
            return RETRY_AFTER;
        }
        self.loaded_in_cluster = Some(is_clustered);
        TURN_EVERY
    }

    fn load(&self) -> Result<(), ServiceError> {
        // A broker that is started without the flag takes back what it has provisioned before.
        if !self.service.patterns.is_empty() || self.service.has_provisioned()? {
            self.service.provision(ProvisioningScope::IfChanged, "broker")?;
        }
        Ok(())
    }

    fn is_finished(&self) -> bool {
        match self.loaded_in_cluster {
            Some(is_clustered) => is_clustered || self.service.patterns.is_empty(),
            None => false,
        }
    }
}

const TURN_EVERY: Duration = Duration::from_secs(1);
/// Each attempt reads all files, and an upgrade of the other brokers may take long.
const RETRY_AFTER: Duration = Duration::from_secs(5);
