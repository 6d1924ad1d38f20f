//! The fleet's machines, with or without an agent: listing, adding, retiring and removing them.
//!
//! What operators and discovery say of a machine is a *target* in the agreed state. A target and an agent's host are
//! the same machine if they have the same name.

use super::check_service::{CheckMessage, CheckService};
use super::host_service::{HostService, KnownHost};
use super::installations::Installations;
use super::jobs::{JobService, JobStates};
use super::version_service::{HostConfigStatus, RunningVersionService};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::storage::host_events::HostEvent;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::query_service::QueryService;
use strobe_cluster::kinds::host_notes::{self, HostNote};
use strobe_cluster::kinds::job_runs::{self, JobChange, JobRecord};
use strobe_cluster::kinds::targets::{self, CHECK, OPERATOR, TargetChange, TargetRecord};
use strobe_promql::{CallerHandle, QueryOutput};
use strobe_wire::ids::HostId;

/// Keeps the agreed list of machines.
#[derive(Debug)]
pub struct MachineService {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) gate: Arc<FeatureGate>,
    /// Held during an edit, so that those of one broker never conflict.
    pub(super) editing: Mutex<()>,
    pub(super) hosts: Arc<HostService>,
    pub(super) checks: Arc<CheckService>,
    pub(super) jobs: Arc<JobService>,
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
    /// By the machine's name.
    pub(crate) notes: BTreeMap<String, HostNote>,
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
        let agreed = self.plane.read(|state| (targets::targets(state), host_notes::all(state)));
        let (targets, notes) = agreed.unwrap_or_else(|why| {
            log::warn!("the host list includes only hosts with an agent: {why}");
            (Vec::new(), Vec::new())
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
            notes: notes.into_iter().map(|note| (note.name.clone(), note)).collect(),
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

    /// Adds a machine, or replaces its description. The record's source and times are set here. Returns a sentence
    /// about what its author may not expect.
    pub(crate) fn add(
        &self,
        described: &TargetRecord,
        author: MachineAuthor,
    ) -> Result<Option<String>, ServiceError> {
        let mut remark = None;
        self.edit(&described.name, |before| {
            let before = before.unwrap_or_default();
            let mut target = TargetRecord {
                source: OPERATOR.to_owned(),
                first_ms: wall_ms(),
                // Describing a retired machine again does not put it back into use.
                retired_ms: before.retired_ms,
                removed_ms: 0,
                ..described.clone()
            };
            remark = match author {
                MachineAuthor::Operator => {
                    let remarks = [
                        keep_unrelated_checks(&mut target, &before),
                        dropped_details(&target, &before),
                    ];
                    remarks
                        .into_iter()
                        .flatten()
                        .reduce(|first, second| format!("{first} {second}"))
                }
                MachineAuthor::Itself => keep_all_checks(&mut target, before),
            };
            Ok(Some(target))
        })?;
        Ok(remark)
    }

    /// Takes a machine out of all lists. Its samples stay as long as all others. Returns a sentence for the operator.
    pub(crate) fn remove(&self, asked: &str) -> Result<String, ServiceError> {
        let Some(name) = self.resolve_name(asked)? else { return self.remove_enrolled(asked) };
        let mut hosts = self.hosts.fleet();
        hosts.retain(|host| host.instance() == name);

        // Without an agent, the record is all there is of the machine.
        if hosts.is_empty() {
            // URL checks outlive their machine. If the name is no machine, removing it removes its checks.
            let mut is_only_checks = false;
            self.edit(&name, |before| {
                let before = before.ok_or_else(|| unknown_machine(asked))?;
                is_only_checks = before.is_only_checks();
                Ok(url_checks_of(&before).filter(|_| !is_only_checks))
            })?;
            return Ok(match is_only_checks {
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
        self.edit(&name, |before| {
            let target = before.unwrap_or_else(|| target_of_agent(&name));
            let first_ms = target.first_ms.min(now_ms);
            let record =
                url_checks_of(&target).unwrap_or(TargetRecord { retired_ms: now_ms, ..target });
            Ok(Some(TargetRecord { first_ms, removed_ms: now_ms, ..record }))
        })?;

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

        // A replaced host is retired already, and the record of its name is its successor's.
        if let Ok(id) = asked.parse::<HostId>() {
            let hosts = self.hosts.fleet();
            let installations = Installations::of(&hosts);
            if hosts.iter().any(|host| host.id() == id && installations.is_replaced(host)) {
                return if is_retired {
                    Ok(name)
                } else {
                    Err(ServiceError::refused(format!(
                        "this is an earlier installation of {name}; it returns if its agent sends data"
                    )))
                };
            }
        }

        let retired_ms = if is_retired { wall_ms() } else { 0 };
        self.edit(&name, |before| {
            // An agent's host that nobody has described has no record yet.
            let before = before.unwrap_or_else(|| target_of_agent(&name));
            Ok(Some(TargetRecord { retired_ms, removed_ms: 0, ..before }))
        })?;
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

    /// Replaces a record with what `change` makes of it; `None` stands for no record. If another broker changes the
    /// record meanwhile, `change` is called again.
    pub(super) fn edit(
        &self,
        name: &str,
        mut change: impl FnMut(Option<TargetRecord>) -> Result<Option<TargetRecord>, ServiceError>,
    ) -> Result<(), ServiceError> {
        let _editing = lock(&self.editing);

        for _ in 0..EDIT_ATTEMPTS_MAX {
            let before = self.target(name)?;
            let after = change(before.clone())?;
            let ended_jobs = self.prepare_jobs(before.as_ref(), after.as_ref())?;
            let command = TargetChange::replace(before.as_ref(), after);
            if self.plane.propose_unless_outdated(command)? {
                // An idle check loop would take seconds to notice by itself.
                self.checks.send(CheckMessage::TargetsChanged);
                return ended_jobs
                    .into_iter()
                    .try_for_each(|job| self.jobs.propose(JobChange::Remove(job)));
            }
        }
        Err(ServiceError::unavailable(format!("{name} keeps being changed by others; try again")))
    }

    /// Restarts the clock of each job that a change resumes or reschedules. Returns the jobs that it removes.
    fn prepare_jobs(
        &self,
        before: Option<&TargetRecord>,
        after: Option<&TargetRecord>,
    ) -> Result<Vec<JobRecord>, ServiceError> {
        if after
            .is_some_and(|after| after.checks.iter().any(|check| job_runs::needs_feature(check)))
        {
            self.gate.check(job_runs::FEATURE)?;
        }
        let Some(before) = before else { return Ok(Vec::new()) };
        let remaining = after.map(parse_checks).unwrap_or_default();
        let schedule = |check: &AnyCheck| check.job().map(|job| job.schedule.clone());
        // A job that is down stays so if it is late by its new schedule too.
        let is_down = |check: &AnyCheck| {
            let key = [before.name.clone(), check.label()];
            self.plane
                .read(JobStates::of)
                .map(|states| check.job().is_some_and(|job| states.judge(&key, job).is_down))
        };

        let mut ended = Vec::new();
        for old in parse_checks(before).iter().filter(|check| check.job().is_some()) {
            let job = JobRecord::named(&before.name, &old.label());
            match remaining.iter().find(|new| new.label() == job.check) {
                None => {
                    // Otherwise the check would go, and its URL would stay.
                    self.gate.check(job_runs::FEATURE)?;
                    ended.push(job);
                }
                Some(new)
                    if old.is_paused
                        || before.retired_ms != 0
                        || schedule(old) != schedule(new) && !is_down(old)? =>
                {
                    self.jobs.propose(JobChange::Rearm(job))?;
                }
                Some(_) => {}
            }
        }
        Ok(ended)
    }

    fn strikes(&self, caller: &CallerHandle) -> BTreeMap<String, Vec<CheckStrikes>> {
        // Only the leader runs checks, but any broker can query the series that they write.
        // A job says nothing about whether its machine answers.
        let Ok(QueryOutput::Vector(series)) =
            self.queries.instant(r#"strobe_check_strikes{check!~"job:.*"}"#, caller)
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

/// Adds the earlier checks that an operator's description does not replace. Returns a sentence that names the others.
fn keep_unrelated_checks(target: &mut TargetRecord, before: &TargetRecord) -> Option<String> {
    let given = parse_checks(target);
    let stays = |check: &AnyCheck| {
        // A URL check does not depend on the machine's details.
        check.own_name().is_some()
            || before.is_only_checks()
            || given.is_empty() && check.is_probe()
    };

    let mut dropped = Vec::new();
    for check in parse_checks(before) {
        match given.iter().any(|new| new.label() == check.label()) {
            true => {}
            false if stays(&check) => target.checks.push(check.to_string()),
            false => dropped.push(check.label()),
        }
    }
    (!dropped.is_empty())
        .then(|| format!("These checks were not given, and are removed: {}.", dropped.join(", ")))
}

/// Returns a sentence that names what a new description lacks of the old one, but for checks.
fn dropped_details(target: &TargetRecord, before: &TargetRecord) -> Option<String> {
    let mut dropped = Vec::new();
    for (what, old, new) in
        [("address", &before.address, &target.address), ("group", &before.group, &target.group)]
    {
        if new.is_empty() && !old.is_empty() {
            dropped.push(format!("{what} {old}"));
        }
    }
    let tags = before.tags.iter().filter(|tag| !target.tags.contains(tag));
    dropped.extend(tags.map(|tag| format!("tag {tag}")));

    (!dropped.is_empty() && !before.is_removed()).then(|| {
        format!(
            "These details were not given, and are removed: {}. `strobe hosts set` changes only what it names.",
            dropped.join(", ")
        )
    })
}

/// A machine that registers itself may neither remove an operator's checks nor aim them at another address. Returns a
/// sentence if its address therefore stays.
fn keep_all_checks(target: &mut TargetRecord, before: TargetRecord) -> Option<String> {
    // The operator has removed these with their machine.
    if before.is_removed() && !before.is_only_checks() {
        return None;
    }
    let needs_address = parse_checks(&before).iter().any(|check| check.own_name().is_none());
    target.checks = before.checks;
    if !needs_address {
        return None;
    }

    let asked = std::mem::replace(&mut target.address, before.address);
    if asked.is_empty() || asked == target.address {
        return None;
    }
    let remark = format!(
        "Its address is not changed to {asked}, because it has checks. An operator can change it with `strobe hosts add`."
    );
    log::warn!("{} has registered itself. {remark}", target.name);
    Some(remark)
}

/// Returns a record with only the URL checks and jobs of a machine, which outlive it. Returns `None` if it has none.
pub(super) fn url_checks_of(machine: &TargetRecord) -> Option<TargetRecord> {
    let urls = parse_checks(machine).into_iter().filter(|check| check.own_name().is_some());
    let checks = Vec::from_iter(urls.map(|check| check.to_string()));
    (!checks.is_empty()).then(|| TargetRecord {
        name: machine.name.clone(),
        source: CHECK.to_owned(),
        checks,
        ..TargetRecord::default()
    })
}

/// Makes the record of a machine of which nothing is known but that an agent runs there.
pub(super) fn target_of_agent(name: &str) -> TargetRecord {
    let (name, source) = (name.to_owned(), "agent".to_owned());
    TargetRecord { name, source, first_ms: wall_ms(), ..TargetRecord::default() }
}

pub(super) fn unknown_machine(name: &str) -> ServiceError {
    ServiceError::not_found(format!("unknown machine {name:?}; see `strobe hosts`"))
}

/// Each attempt that fails means that another broker's has succeeded.
const EDIT_ATTEMPTS_MAX: usize = 100;
