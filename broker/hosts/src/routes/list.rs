//! `/api/strobe/v1/hosts`: every machine of the fleet, whether it is known from its agent, from an operator or
//! from discovery. These are its states:
//!
//! ```text
//!   known ──certificate──> enrolled ──first frame──> fresh ⇄ late ⇄ lost
//!     └───────────────────────── retired, until its agent sends again ──┘
//! ```

use crate::host_service::KnownHost;
use crate::installations::Installations;
use crate::machine_service::{CheckStrikes, MachineListing};
use crate::version_service::HostConfigStatus;
use crate::{HostServices, checks as host_checks};
use schemars::JsonSchema;
use serde::Serialize;
use std::borrow::Cow;
use std::collections::BTreeMap;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::host_events::HostEvent;
use strobe_broker_base::system::clock::wall_ms;
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_promql::LabelScope;
use strobe_wire::health::HostFreshness;

/// A machine of the fleet. Which properties it has depends on whether it is known from its agent, as a target, or both.
#[derive(Debug, Default, Serialize, serde::Deserialize, JsonSchema)]
pub struct ListedMachine {
    /// The host id; missing without an agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Empty until an enrolled host has connected.
    pub instance: String,
    #[schemars(extend("enum" = ["known", "enrolled", "fresh", "late", "lost", "retired"]))]
    pub state: Cow<'static, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_seen_ms: Option<i64>,
    /// The IP address from which its agent last connected; missing if no running broker has seen it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote_address: Option<String>,
    #[serde(flatten)]
    pub agent: Option<AgentDetails>,
    #[serde(flatten)]
    pub target: Option<TargetDetails>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checks: Option<Vec<CheckStatus>>,
}

/// What a host's agent has reported.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct AgentDetails {
    pub job: String,
    pub version: String,
    pub kernel: String,
    pub labels: BTreeMap<String, String>,
    pub interval_ms: u64,
    pub last_seen_ms: i64,
    /// `null` if this broker knows of no certificate.
    pub certificate_expires_s: Option<u64>,
    pub revoked: bool,
    pub events: Vec<HostEvent>,
    /// `null` if the host has not connected since the broker started.
    pub configuration: Option<HostConfigStatus>,
}

/// What an operator or discovery has recorded about a machine.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct TargetDetails {
    pub source: String,
    pub address: String,
    pub group: String,
    pub tags: Vec<String>,
    pub note: String,
    /// An http or https URL, or empty.
    pub link: String,
}

/// A check of a machine, and its result.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct CheckStatus {
    pub check: String,
    pub state: CheckState,
}

/// Whether a check of a machine passes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, serde::Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CheckState {
    Up,
    Failing,
    Down,
}

pub(crate) fn list(
    call: &ServiceCall<'_, HostServices>,
) -> Result<Json<Vec<ListedMachine>>, ServiceError> {
    let machines = call.services.machines.list(call.caller);
    Ok(Json(rows(&machines, call.scope(), wall_ms())))
}

fn rows(machines: &MachineListing, scope: &LabelScope, now_ms: i64) -> Vec<ListedMachine> {
    let mut targets: BTreeMap<&str, &TargetRecord> =
        machines.targets.iter().map(|target| (target.name.as_str(), target)).collect();
    let mut rows = Vec::new();

    let installations = Installations::of(&machines.hosts);
    for (at, host) in machines.hosts.iter().enumerate() {
        let target = targets.get(host.instance()).copied();
        if !scope.allows_host(&host.info.hello) {
            continue;
        }
        let events = machines.events.get(&host.id()).cloned().unwrap_or_default();
        let configuration = machines.configurations.get(at).cloned().flatten();
        rows.push(ListedMachine {
            id: Some(host.id().to_string()),
            state: host_state(host, target, &installations, now_ms).into(),
            first_seen_ms: Some(host.info.first_seen_ms),
            remote_address: machines.addresses.get(&host.id()).map(ToString::to_string),
            agent: Some(agent_details(host, events, configuration)),
            ..target_and_checks(machines, target, host.instance())
        });
    }

    // The target of a hidden host goes too, or it would be listed as a machine without an agent.
    for host in &machines.hosts {
        targets.remove(host.instance());
    }

    // The targets that remain have no agent. Their labels are those of the series of their checks.
    targets.retain(|instance, _| {
        scope.allows(|name| match name {
            "instance" => Some(instance),
            "job" => Some(host_checks::JOB),
            _ => None,
        })
    });
    for target in
        targets.into_values().filter(|target| !target.is_removed() && !target.is_only_checks())
    {
        rows.push(ListedMachine {
            state: if target.retired_ms == 0 { "known".into() } else { "retired".into() },
            first_seen_ms: Some(target.first_ms),
            ..target_and_checks(machines, Some(target), &target.name)
        });
    }

    // A host's name and labels come with its first hello, so these have none yet.
    for id in machines.enrolled.iter().filter(|_| !scope.is_limited()) {
        rows.push(ListedMachine {
            id: Some(id.to_string()),
            state: "enrolled".into(),
            ..ListedMachine::default()
        });
    }
    rows
}

fn host_state(
    host: &KnownHost,
    target: Option<&TargetRecord>,
    installations: &Installations<'_>,
    now_ms: i64,
) -> &'static str {
    if installations.is_replaced(host) {
        return "retired";
    }

    // A host that has sent since it was retired is in use again.
    let is_retired = target.is_some_and(|target| {
        target.retired_ms != 0 && host.info.last_seen_ms <= target.retired_ms
    });
    if is_retired { "retired" } else { HostFreshness::of(&host.info, now_ms).word() }
}

fn agent_details(
    host: &KnownHost,
    events: Vec<HostEvent>,
    configuration: Option<HostConfigStatus>,
) -> AgentDetails {
    let KnownHost { info, certificates } = host;
    AgentDetails {
        job: info.hello.job.clone(),
        version: info.hello.version.clone(),
        kernel: info.hello.kernel.clone(),
        labels: info.hello.labels.iter().cloned().collect(),
        interval_ms: info.hello.interval_ms,
        last_seen_ms: info.last_seen_ms,
        certificate_expires_s: Some(certificates.expires_s).filter(|end| *end != 0),
        revoked: certificates.is_revoked(),
        events,
        configuration,
    }
}

/// Starts a row with what an operator or discovery has recorded about the machine, and the state of its checks.
fn target_and_checks(
    machines: &MachineListing,
    target: Option<&TargetRecord>,
    name: &str,
) -> ListedMachine {
    let note = machines.notes.get(name).cloned().unwrap_or_default();
    let target = target.map(|target| TargetDetails {
        source: target.source.clone(),
        address: target.address.clone(),
        group: target.group.clone(),
        tags: target.tags.clone(),
        note: note.note.unwrap_or_default(),
        link: note.link.unwrap_or_default(),
    });
    let checks = machines
        .checks
        .get(name)
        .map(|checks| checks.iter().map(|check| check_row(check, machines.strikes_max)).collect());
    ListedMachine { instance: name.to_owned(), target, checks, ..ListedMachine::default() }
}

fn check_row(check: &CheckStrikes, strikes_max: u32) -> CheckStatus {
    let state = match check.strikes {
        strikes if f64::from(strikes_max) <= strikes => CheckState::Down,
        strikes if 0.0 < strikes => CheckState::Failing,
        _ => CheckState::Up,
    };
    CheckStatus { check: check.check.clone(), state }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use strobe_broker_base::storage::trust::CertificateStanding;
    use strobe_wire::ids::HostId;
    use strobe_wire::message::{Hello, HostInfo};

    #[test]
    fn machines_are_told_once_with_all_that_is_known_of_them() {
        let host = |id: u128, name: &str, last_seen_ms| {
            let hello =
                Hello { host: id, instance: name.into(), interval_ms: 1000, ..Hello::default() };
            KnownHost {
                info: HostInfo { hello, last_seen_ms, ..HostInfo::default() },
                certificates: CertificateStanding::default(),
            }
        };
        let target = |name: &str, retired_ms| TargetRecord {
            name: name.into(),
            group: "web".into(),
            tags: vec!["eu".into()],
            retired_ms,
            ..TargetRecord::default()
        };
        let checks =
            [("tcp:22".to_owned(), 3.0), ("tcp:80".to_owned(), 1.0), ("quic:1".to_owned(), 0.0)]
                .map(|(check, strikes)| CheckStrikes { check, strikes });
        let machines = MachineListing {
            configurations: vec![Some(HostConfigStatus {
                running: Default::default(),
                wanted: Some(4),
                lags: true,
            })],
            events: BTreeMap::new(),
            addresses: BTreeMap::new(),
            hosts: vec![host(1, "a", 99_000), host(2, "b", 50_000), host(3, "c", 99_000)],
            targets: vec![target("a", 0), target("b", 60_000), target("c", 60_000), target("d", 0)],
            notes: BTreeMap::new(),
            enrolled: vec![HostId(9)],
            checks: [("d".to_owned(), checks.to_vec())].into(),
            strikes_max: 3,
        };
        let names = |scope| -> Vec<Value> {
            let list = rows(&machines, &LabelScope::parse(scope).unwrap(), 100_000);
            list.iter().map(|row| json!(row.instance)).collect()
        };
        assert_eq!(names(r#"instance!="b""#), ["a", "c", "d"]);
        assert_eq!(names(r#"job="strobe-check""#), ["d"]);

        let list = rows(&machines, &LabelScope::default(), 100_000);
        let list = Vec::from_iter(list.iter().map(|row| json!(row)));
        let told: Vec<(&str, &str)> = list
            .iter()
            .map(|one| (one["instance"].as_str().unwrap(), one["state"].as_str().unwrap()))
            .collect();
        let wanted =
            [("a", "fresh"), ("b", "retired"), ("c", "fresh"), ("d", "known"), ("", "enrolled")];
        assert_eq!(told, wanted);
        assert_eq!((&list[0]["group"], &list[0]["tags"][0]), (&json!("web"), &json!("eu")));
        assert_eq!(list[0]["configuration"]["wanted"], 4);
        assert_eq!(list[0]["id"], "00000000000000000000000000000001");
        let states: Vec<&Value> = (0..3).map(|at| &list[3]["checks"][at]["state"]).collect();
        assert_eq!(states, ["down", "failing", "up"]);
    }
}
