//! The fleet's machines, with or without an agent: listing, adding, retiring and removing them.
//!
//! What operators and discovery say of a machine is a *target* in the agreed state. A target and an agent's host are
//! the same machine if they have the same name.

use super::check_service::{CheckMessage, CheckService};
use super::host_service::{HostService, KnownHost};
use super::version_service::{HostConfigStatus, RunningVersionService};
use crate::cluster::feature_gate::FeatureGate;
use crate::cluster::run::PlaneHandle;
use crate::http::error::ServiceError;
use crate::metrics::query_service::QueryService;
use crate::settings::check_spec::AnyCheck;
use crate::settings::config::BrokerConfig;
use crate::storage::host_events::HostEvent;
use crate::system::clock::wall_ms;
use crate::system::threads::lock;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use strobe_cluster::kinds::EncodedCommand;
use strobe_cluster::kinds::targets::{
    self, CHECK, OPERATOR, SITE_CHECKS, TargetChange, TargetRecord,
};
use strobe_promql::{CallerHandle, QueryOutput};
use strobe_wire::ids::HostId;

/// Keeps the agreed list of machines.
#[derive(Debug)]
pub(crate) struct MachineService {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) gate: Arc<FeatureGate>,
    /// Held from reading a record's checks until the record is replaced.
    pub(super) editing: Mutex<()>,
    pub(super) hosts: Arc<HostService>,
    pub(super) checks: Arc<CheckService>,
    pub(super) queries: Arc<QueryService>,
    pub(super) running_versions: Arc<RunningVersionService>,
}

/// Who describes a machine.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MachineAuthor {
    Operator,
    /// Whoever has an enrolment token.
    Itself,
}

/// Everything that is known about the fleet's machines.
#[derive(Debug)]
pub(crate) struct MachineListing {
    /// Hosts with an agent.
    pub(crate) hosts: Vec<KnownHost>,
    /// The state of each host's configuration, in the order of `hosts`.
    pub(crate) configurations: Vec<Option<HostConfigStatus>>,
    pub(crate) events: BTreeMap<HostId, Vec<HostEvent>>,
    pub(crate) addresses: BTreeMap<HostId, IpAddr>,
    pub(crate) targets: Vec<TargetRecord>,
    /// Hosts that have a certificate and never said hello.
    pub(crate) enrolled: Vec<HostId>,
    /// The checks of each machine, by its name.
    pub(crate) checks: BTreeMap<String, Vec<CheckStrikes>>,
    /// Failures in a row that count as down.
    pub(crate) strikes_max: u32,
}

/// How often in a row a check has failed.
#[derive(Clone, Debug)]
pub(crate) struct CheckStrikes {
    pub(crate) check: String,
    pub(crate) strikes: f64,
}

impl MachineService {
    /// Gathers what agents, the agreed state and the checks say about every machine.
    pub(crate) fn list(&self, caller: &CallerHandle) -> MachineListing {
        // The dashboard lives on this list, so it is answered even without a control plane.
        let targets = self.plane.read(targets::targets).unwrap_or_else(|why| {
            log::warn!("the host list includes only hosts with an agent: {why}");
            Vec::new()
        });
        let hosts = self.hosts.fleet();
        let running = self.running_versions.of_fleet(&hosts);
        let configurations =
            hosts.iter().map(|host| self.running_versions.describe_host(&running, host)).collect();

        // A host may have said hello to another broker than the one that enrolled it.
        let mut enrolled = self.hosts.only_enrolled();
        enrolled.retain(|id| !hosts.iter().any(|host| host.id() == *id));

        // Without targets there are no checks, which saves a query of all brokers.
        let checks = if targets.is_empty() { BTreeMap::new() } else { self.strikes(caller) };
        let strikes_max = self.config.lookout.strikes_max;
        MachineListing {
            hosts,
            configurations,
            events: running.events,
            addresses: running.addresses,
            targets,
            enrolled,
            checks,
            strikes_max,
        }
    }

    /// Returns the name of the machine that `asked` means: a target's name, an instance name or a host's id.
    pub(crate) fn resolve_name(&self, asked: &str) -> Result<Option<String>, ServiceError> {
        // Targets come first, since they are known without asking other brokers.
        if self.target(asked)?.is_some_and(|target| !target.is_removed()) {
            return Ok(Some(asked.to_owned()));
        }

        let id: Option<HostId> = asked.parse().ok();
        let is_meant = |host: &KnownHost| {
            host.instance() == asked || id == Some(host.id()) && !host.instance().is_empty()
        };
        Ok(self.hosts.fleet().into_iter().find(is_meant).map(|host| host.info.hello.instance))
    }

    /// Returns the agreed record of a machine, even of a removed one.
    pub(crate) fn target(&self, name: &str) -> Result<Option<TargetRecord>, ServiceError> {
        let name = name.to_owned();
        self.plane.read(move |state| targets::target(state, &name))
    }

    /// Adds a machine, or replaces its description. The record's source and times are set here. Returns the labels
    /// of the checks that it no longer has.
    pub(crate) fn add(
        &self,
        mut described: TargetRecord,
        author: MachineAuthor,
    ) -> Result<Vec<String>, ServiceError> {
        let given = parse_checks(&described);
        if given.iter().any(AnyCheck::is_probe) {
            self.gate.check(SITE_CHECKS)?;
        }

        let _editing = lock(&self.editing);
        let before = self.target(&described.name)?.unwrap_or_default();
        let is_same_address = before.address == described.address;
        let stays = |check: &AnyCheck| match author {
            // A URL check does not depend on the machine's details.
            _ if check.url_host().is_some() => true,
            MachineAuthor::Operator => {
                before.is_only_checks() || given.is_empty() && check.is_probe()
            }
            // A machine may not aim an operator's checks at another address.
            MachineAuthor::Itself => is_same_address,
        };

        let mut dropped = Vec::new();
        for check in parse_checks(&before) {
            match given.iter().any(|new| new.label() == check.label()) {
                true => {}
                false if stays(&check) => described.checks.push(check.to_string()),
                false => dropped.push(check.label()),
            }
        }

        // Describing a retired machine again does not put it back into use.
        let retired_ms = before.retired_ms;
        let source = OPERATOR.to_owned();
        let target =
            TargetRecord { source, first_ms: wall_ms(), retired_ms, removed_ms: 0, ..described };
        self.change(TargetChange::put(target)).map(|()| dropped)
    }

    /// Takes a machine out of all lists. Its samples stay as long as all others. Returns a sentence for the operator.
    pub(crate) fn remove(&self, asked: &str) -> Result<String, ServiceError> {
        let Some(name) = self.resolve_name(asked)? else { return self.remove_enrolled(asked) };
        let mut hosts = self.hosts.fleet();
        hosts.retain(|host| host.instance() == name);

        // URL checks outlive their machine. If the name is no machine, removing it removes its checks.
        let before = self.target(&name)?;
        let machine =
            before.as_ref().filter(|before| !before.is_only_checks() || !hosts.is_empty());
        let remainder = machine.and_then(url_checks_of);

        // Without an agent, the record is all there is of the machine.
        if hosts.is_empty() {
            self.change(remainder.map_or_else(|| TargetChange::remove(&name), TargetChange::put))?;
            return Ok(match before.is_some_and(|before| before.is_only_checks()) {
                true => format!("All checks of {name} are removed."),
                false => format!("{name} is removed. It reappears if it is discovered again."),
            });
        }
        // A connected host would be back with its next frame.
        if hosts.iter().all(|host| host.info.connected) {
            return Err(ServiceError::refused(format!(
                "{name} is connected: stop its agent first, then remove it"
            )));
        }

        // The registries keep the host, so a record has to stay that tells every broker to hide it.
        let now_ms = wall_ms();
        let target = before.unwrap_or_else(|| target_of_agent(&name));
        let first_ms = target.first_ms.min(now_ms);
        let record = match remainder {
            Some(checks) => checks,
            None => TargetRecord { retired_ms: now_ms, ..target },
        };
        self.change(TargetChange::put(TargetRecord { first_ms, removed_ms: now_ms, ..record }))?;

        // The liveness loop reads the record only seconds later, and the operator's next list should be right.
        self.hosts.mark_removed(&name, now_ms);
        Ok(format!("{name} is removed. It reappears if its agent sends data."))
    }

    /// Retires a machine, or puts it back into use. Returns its name.
    pub(crate) fn set_retired(
        &self,
        asked: &str,
        is_retired: bool,
    ) -> Result<String, ServiceError> {
        let name = self.resolve_name(asked)?.ok_or_else(|| unknown_machine(asked))?;
        // An agent's host that nobody has described has no record yet.
        let before = self.target(&name)?.unwrap_or_else(|| target_of_agent(&name));

        let retired_ms = if is_retired { wall_ms() } else { 0 };
        self.change(TargetChange::put(TargetRecord { retired_ms, removed_ms: 0, ..before }))?;
        self.hosts.unmark_removed(&name);
        Ok(name)
    }

    /// Starts a round of discovery, without waiting for it.
    pub(crate) fn discover_now(&self) -> Result<(), ServiceError> {
        if !self.config.lookout.finds() {
            return Err(ServiceError::refused(
                "no discovery method is configured: see `strobe config explain broker.discover_static` \
                 and the settings after it",
            ));
        }
        self.checks.send(CheckMessage::DiscoverNow);
        Ok(())
    }

    /// Removes a host that enrolled and never connected, by its id.
    fn remove_enrolled(&self, asked: &str) -> Result<String, ServiceError> {
        let id = asked.parse().ok().filter(|id| self.hosts.only_enrolled().contains(id));
        let id = id.ok_or_else(|| unknown_machine(asked))?;

        // The certificate is all there is of such a host.
        self.hosts.revoke(id)?;
        Ok(format!("{id} is removed, and its certificate is revoked."))
    }

    pub(super) fn change(&self, command: EncodedCommand) -> Result<(), ServiceError> {
        self.plane.propose(command)?;
        // An idle check loop would take seconds to notice by itself.
        self.checks.send(CheckMessage::TargetsChanged);
        Ok(())
    }

    fn strikes(&self, caller: &CallerHandle) -> BTreeMap<String, Vec<CheckStrikes>> {
        // Only the leader runs checks, but any broker can query the series that they write.
        let Ok(QueryOutput::Vector(series)) = self.queries.instant("strobe_check_strikes", caller)
        else {
            return BTreeMap::new();
        };

        let mut checks: BTreeMap<String, Vec<CheckStrikes>> = BTreeMap::new();
        for (labels, sample) in &series {
            let label = |wanted| {
                labels.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value.to_owned())
            };
            if let (Some(machine), Some(check)) = (label("instance"), label("check")) {
                checks
                    .entry(machine)
                    .or_default()
                    .push(CheckStrikes { check, strikes: sample.value });
            }
        }
        checks
    }
}

/// Returns a record's checks, without any that only a later version knows.
pub(super) fn parse_checks(target: &TargetRecord) -> Vec<AnyCheck> {
    target.checks.iter().filter_map(|text| text.parse().ok()).collect()
}

/// Returns a record with only the URL checks of a machine, which outlive it. Returns `None` if it has none.
fn url_checks_of(machine: &TargetRecord) -> Option<TargetRecord> {
    let urls = parse_checks(machine).into_iter().filter(|check| check.url_host().is_some());
    let checks = Vec::from_iter(urls.map(|check| check.to_string()));
    (!checks.is_empty()).then(|| TargetRecord {
        name: machine.name.clone(),
        source: CHECK.to_owned(),
        checks,
        ..TargetRecord::default()
    })
}

/// Makes the record of a machine of which nothing is known but that an agent runs there.
fn target_of_agent(name: &str) -> TargetRecord {
    let (name, source) = (name.to_owned(), "agent".to_owned());
    TargetRecord { name, source, first_ms: wall_ms(), ..TargetRecord::default() }
}

fn unknown_machine(name: &str) -> ServiceError {
    ServiceError::not_found(format!("unknown machine {name:?}; see `strobe hosts`"))
}
