//! The state of the cluster for whoever may see the fleet: brokers, shards, hosts and findings.

use crate::OperationServices;
use crate::finding::{ClusterFinding, ListedFinding};
use crate::vitals::{BrokerVitals, DiskUse, RawSampleReach, SavedTimes};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use strobe_broker_base::cluster::{ClusterProgress, ClusterReport, ClusterStatus, MemberStatus};
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_copies::status::CopyStatus;
use strobe_broker_hosts::host_service::KnownHost;
use strobe_wire::health::HostFreshness;
use strobe_wire::shard::Shard;

/// The brokers with their vitals and hosts, and what is wrong.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum BrokerOverview {
    Cluster(ClusterOverview),
    Single(SingleBrokerOverview),
}

/// The health of a cluster and of each member.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct ClusterOverview {
    #[serde(flatten)]
    pub progress: ClusterProgress,
    pub now_ms: i64,
    pub members: Vec<MemberOverview>,
    /// The owner of each shard; 0 if it has none.
    pub shards: Vec<u64>,
    pub findings: Vec<ListedFinding>,
}

/// A member, with what it reports of itself.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct MemberOverview {
    #[serde(flatten)]
    pub status: MemberStatus,
    /// `null` if the member did not answer.
    pub vitals: Option<BrokerVitals>,
    /// `null` if the member did not answer.
    pub copy: Option<CopyStatus>,
    /// `null` also until the member has sealed samples.
    pub raw_samples: Option<RawSampleReach>,
    /// `null` if it did not answer.
    pub disk: Option<DiskUse>,
    #[serde(flatten)]
    pub saved: SavedTimes,
    pub hosts: HostSummary,
}

/// A broker in no cluster. It is shown as one member without an id, so clients read the same shape.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct SingleBrokerOverview {
    pub cluster: (),
    pub now_ms: i64,
    pub members: Vec<SingleMember>,
    pub findings: Vec<ListedFinding>,
}

/// A broker that is in no cluster.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct SingleMember {
    pub id: (),
    pub address: String,
    pub me: bool,
    pub vitals: BrokerVitals,
    /// `null` until it has sealed samples.
    pub raw_samples: Option<RawSampleReach>,
    /// `null` if it did not answer.
    pub disk: Option<DiskUse>,
    #[serde(flatten)]
    pub saved: SavedTimes,
    pub hosts: HostSummary,
}

/// How many hosts are in each state, and the first of their names.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct HostSummary {
    pub fresh: u64,
    pub late: u64,
    pub lost: u64,
    pub names: Vec<String>,
}

pub(crate) fn cluster(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<BrokerOverview>, ServiceError> {
    let report = call.services.cluster.report();
    let hosts = call.services.hosts.fleet();

    Ok(Json(match report {
        Ok(report) => BrokerOverview::Cluster(describe_cluster(call.services, &report, hosts)),
        // There is no cluster, or the control plane has ended. The broker's own numbers are there either way.
        Err(_) => BrokerOverview::Single(describe_single_broker(call.services, &hosts)),
    }))
}

fn describe_cluster(
    services: &OperationServices,
    report: &ClusterReport,
    hosts: Vec<KnownHost>,
) -> ClusterOverview {
    let answers = services.health.cluster_reports(report.me);

    // A host counts for the owner of its shard, whether or not it is connected there.
    let mut by_owner: BTreeMap<u64, Vec<KnownHost>> = BTreeMap::new();
    for host in hosts {
        let owner = report.owners.get(usize::from(Shard::of(host.id()).0));
        by_owner.entry(owner.copied().unwrap_or(0)).or_default().push(host);
    }

    let ClusterStatus { progress, members } = report.status();
    let members = members.into_iter().map(|status| MemberOverview {
        copy: answers.get(&status.id).and_then(|answer| answer.copy.clone()),
        raw_samples: answers.get(&status.id).and_then(|answer| answer.raw_samples),
        disk: answers.get(&status.id).and_then(|answer| answer.disk),
        saved: answers.get(&status.id).map(|answer| answer.saved).unwrap_or_default(),
        vitals: answers.get(&status.id).map(|answer| answer.vitals.clone()),
        hosts: summarise_hosts(by_owner.get(&status.id).map_or(&[], Vec::as_slice)),
        status,
    });
    ClusterOverview {
        progress,
        now_ms: wall_ms(),
        members: members.collect(),
        shards: report.owners.clone(),
        findings: services
            .cluster
            .findings_of(report, &answers)
            .iter()
            .map(ClusterFinding::describe)
            .collect(),
    }
}

fn describe_single_broker(
    services: &OperationServices,
    hosts: &[KnownHost],
) -> SingleBrokerOverview {
    let report = services.health.vitals_report();
    let findings = services.cluster.findings_without_report(&report);
    let vitals = report.vitals;
    let address = services.cluster.listen_address().to_string();

    SingleBrokerOverview {
        cluster: (),
        now_ms: wall_ms(),
        members: vec![SingleMember {
            id: (),
            address,
            me: true,
            vitals,
            raw_samples: report.raw_samples,
            disk: report.disk,
            saved: report.saved,
            hosts: summarise_hosts(hosts),
        }],
        findings: findings.iter().map(ClusterFinding::describe).collect(),
    }
}

fn summarise_hosts(hosts: &[KnownHost]) -> HostSummary {
    let mut names: Vec<&str> = hosts.iter().map(KnownHost::instance).collect();
    names.sort_unstable();
    let names = names.into_iter().take(NAMES_MAX).map(str::to_owned).collect();

    let counts = count_by_freshness(hosts, wall_ms());
    let count = |state: HostFreshness| counts.get(state.word()).copied().unwrap_or(0);
    HostSummary {
        fresh: count(HostFreshness::Fresh),
        late: count(HostFreshness::Late),
        lost: count(HostFreshness::Lost),
        names,
    }
}

pub(super) fn count_by_freshness(hosts: &[KnownHost], now_ms: i64) -> BTreeMap<&'static str, u64> {
    // A state without hosts is reported as 0 rather than left out.
    let mut counts = BTreeMap::from(HostFreshness::ALL.map(|state| (state.word(), 0)));
    for host in hosts {
        *counts.entry(HostFreshness::of(&host.info, now_ms).word()).or_default() += 1;
    }
    counts
}

/// Names of hosts that are listed for each broker.
const NAMES_MAX: usize = 48;
