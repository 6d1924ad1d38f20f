//! Follows the addresses of the agents whose machines are checked by their name alone.

use crate::HostServices;
use crate::check_service::CheckService;
use crate::host_service::HostService;
use crate::machine_service::parse_checks;
use crate::version_service::RunningVersionService;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::targets::TargetRecord;

pub(super) struct AgentAddressWatch {
    hosts: Arc<HostService>,
    running_versions: Arc<RunningVersionService>,
    checks: Arc<CheckService>,
    /// The machines that have checks of their ports, and no address.
    names: BTreeSet<String>,
    asked_at: Option<Instant>,
}

impl AgentAddressWatch {
    pub(super) fn new(services: &HostServices) -> Self {
        Self {
            hosts: Arc::clone(&services.hosts),
            running_versions: Arc::clone(&services.running_versions),
            checks: Arc::clone(&services.checks),
            names: BTreeSet::new(),
            asked_at: None,
        }
    }

    /// `has_checks_for_all` says whether every machine is checked.
    pub(super) fn set_targets(&mut self, targets: &[TargetRecord], has_checks_for_all: bool) {
        let needs_address = |target: &&TargetRecord| {
            let has_port_checks =
                || parse_checks(target).iter().any(|check| check.own_name().is_none());
            target.address.is_empty() && (has_checks_for_all || has_port_checks())
        };
        let names: BTreeSet<_> =
            targets.iter().filter(needs_address).map(|target| target.name.clone()).collect();
        if !names.is_subset(&self.names) {
            self.asked_at = None;
        }
        lock(&self.checks.agent_addresses).retain(|name, _| names.contains(name));
        self.names = names;
    }

    /// Asks all brokers if that is due. A host that has gone keeps its last address.
    pub(super) fn turn(&mut self, now: Instant) {
        if self.names.is_empty() || self.asked_at.is_some_and(|at| now < at + ASK_EVERY) {
            return;
        }
        self.asked_at = Some(now);

        // Of two hosts with one name, the connected one is meant.
        let mut fleet = self.hosts.fleet();
        fleet.retain(|host| self.names.contains(host.instance()));
        fleet.sort_by_key(|host| host.info.connected);
        if fleet.is_empty() {
            return;
        }
        let addresses = self.running_versions.of_fleet(&fleet).addresses;
        let found = fleet
            .iter()
            .filter_map(|host| Some((host.instance().to_owned(), *addresses.get(&host.id())?)));
        lock(&self.checks.agent_addresses).extend(found);
    }
}

const ASK_EVERY: Duration = Duration::from_secs(30);
