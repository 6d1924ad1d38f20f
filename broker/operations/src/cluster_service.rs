//! An operator's changes to the cluster: its members, its leader and the owners of shards.
//!
//! Each change is first checked against the cluster's report, so that a refusal can say what to do instead. Where a
//! method returns a `String`, that is a sentence for the operator.

use super::finding::{ClusterFinding, FindingSeverity};
use super::findings;
use super::health_service::HealthService;
use super::vitals::VitalsReport;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use strobe_broker_base::cluster::RESTORED_MEMBER_FILE;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::{ClusterReport, MemberReport, PlaneRequest};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::stand_ins::describe_loss;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::clock::wall_ns;
use strobe_broker_copies::note_new_cluster;
use strobe_cluster::kinds::copies::CopyStage;
use strobe_cluster::kinds::members::{MemberChange, MemberStage};
use strobe_cluster::{NodeIdentity, NodeRole};
use strobe_log_store::JoiningData;
use strobe_wire::ids::HostId;
use strobe_wire::message::HostInfo;
use strobe_wire::pki::EnrolmentToken;
use strobe_wire::shard::{Shard, capacity};

/// Reports on the cluster and changes it.
#[derive(Debug)]
pub struct ClusterService {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) registry: HostRegistry,
    pub(super) health: Arc<HealthService>,
    /// The instance name of an agent in this very process, which enrols again by itself after a join.
    pub(super) own_instance: OnceLock<String>,
}

impl ClusterService {
    /// Returns the cluster as this broker sees it. Fails outside a cluster.
    pub(crate) fn report(&self) -> Result<ClusterReport, ServiceError> {
        self.plane.report()
    }

    /// Returns what is wrong with the cluster, or with this broker if there is none.
    pub(crate) fn findings(&self) -> Vec<ClusterFinding> {
        match self.report() {
            Ok(report) => self.findings_of(&report, &self.health.cluster_reports(report.me)),
            // The broker is by itself, or its control plane has ended.
            Err(_) => self.findings_without_report(&self.health.vitals_report()),
        }
    }

    /// Returns what is wrong with the cluster, given the reports of the brokers that have answered.
    pub(crate) fn findings_of(
        &self,
        report: &ClusterReport,
        answers: &BTreeMap<u64, VitalsReport>,
    ) -> Vec<ClusterFinding> {
        let mut found = findings::of_reports(report, answers);
        for loss in self.health.copies.losses().iter().filter(|loss| loss.is_awaited) {
            let why = format!(
                "{}. Restore it, or run `strobe cluster copies --forget-losses`",
                describe_loss(loss)
            );
            found.push(ClusterFinding {
                kind: FindingSeverity::Bad,
                code: findings::NOT_HEALTHY,
                why,
            });
        }
        found
    }

    /// Returns what is wrong with this broker, after [`Self::report`] has failed.
    pub(crate) fn findings_without_report(&self, report: &VitalsReport) -> Vec<ClusterFinding> {
        let mut found = Vec::new();
        findings::of_broker("this broker", &report.vitals, &mut found);
        findings::of_stored_data("this broker", report, &mut found);

        // In a cluster, the missing report is itself a finding.
        if self.plane.is_clustered() {
            found.push(findings::stalled());
        }
        found
    }

    /// The address that this broker's QUIC socket is bound to.
    pub(crate) fn listen_address(&self) -> SocketAddr {
        self.plane.listen_address()
    }

    /// The address at which the other members reach this broker.
    pub(crate) fn member_address(&self) -> Result<String, ServiceError> {
        let report = self.report()?;
        if report.left {
            return Err(ServiceError::refused(HAS_LEFT));
        }

        // A new member is in its own list only once it has received the cluster's state.
        let me = report.members.iter().find(|member| member.id == report.me);
        me.map(|me| me.address.clone()).ok_or_else(|| ServiceError::unavailable(IS_JOINING))
    }

    /// Names the agent that runs in this process. Only the first call counts.
    pub fn set_own_instance(&self, instance: &str) {
        drop(self.own_instance.set(instance.to_owned()));
    }

    /// Makes a cluster of this broker alone.
    pub(crate) fn init(&self, address: Option<&str>) -> Result<NodeIdentity, ServiceError> {
        let identity = self.plane.init(address).map_err(ServiceError::refused)?;
        log::warn!("this broker created a cluster and is its broker 1");
        if let Err(why) = note_new_cluster(&self.config.dir) {
            log::error!("cannot turn on copies: {why}; run `strobe cluster copies 2`");
        }
        Ok(identity)
    }

    /// Fails if [`Self::join`] would lock out hosts that have enrolled here.
    pub(crate) fn check_no_hosts_enrolled(&self) -> Result<(), ServiceError> {
        // Hosts that were only read from a shared Redis have no certificate of this broker's authority.
        let is_enrolled = |info: &&HostInfo| {
            Some(&info.hello.instance) != self.own_instance.get()
                && self.registry.standing(HostId(info.hello.host)).expires_s != 0
        };
        let hosts = self.registry.hosts().iter().filter(is_enrolled).count();

        // A broker that is in a cluster already is refused by the join itself, with the better reason.
        if hosts == 0 || self.plane.is_clustered() {
            return Ok(());
        }
        Err(ServiceError::refused(format!(
            "{hosts} hosts are enrolled here and trust only this broker's CA, which joining replaces: \
             each would have to enrol again with a new token. Join with an empty state directory, or pass \
             --force"
        )))
    }

    /// Joins the cluster of the broker at `seed`.
    pub(crate) fn join(
        &self,
        seed: &str,
        token: EnrolmentToken,
        address: Option<&str>,
    ) -> Result<NodeIdentity, ServiceError> {
        let HealthService { log_store, log_archive, expiry, .. } = &*self.health;
        if !self.plane.is_clustered()
            && log_archive.as_ref().is_some_and(|it| it.has_pending_deletions())
        {
            return Err(ServiceError::refused(ARCHIVE_IS_DELETING));
        }

        // Only the backups of one cluster share a certificate authority.
        let data = match self.plane.authority().fingerprint() == token.fingerprint {
            true => JoiningData::Restored {
                backup_ns: expiry.backup_ms().unwrap_or(0).saturating_mul(1_000_000),
            },
            false => JoiningData::Foreign { now_ns: wall_ns() },
        };
        let prepare = || {
            // In another cluster, its former id would be that of some other broker.
            if matches!(data, JoiningData::Foreign { .. }) {
                strobe_journal::disk::remove_or_log(
                    &self.config.dir.join(RESTORED_MEMBER_FILE),
                    "it may end the warning about another broker",
                );
            }
            log_store.prepare_join(data).map_err(|why| why.to_string())
        };
        let identity =
            self.plane.join(seed, token, address, prepare).map_err(ServiceError::refused)?;
        log::warn!("this broker joined a cluster as broker {}", identity.broker);
        Ok(identity)
    }

    /// Has a broker hand over its shards and samples, and then leave.
    pub(crate) fn drain(&self, id: u64) -> Result<String, ServiceError> {
        let report = self.report()?;
        let member = find_member(&report, id)?;
        if member.down {
            return Err(ServiceError::refused(format!(
                "broker {id} ({}) is unreachable, so it cannot hand over its data: start it first, or, if \
                 it is permanently lost, run `strobe cluster remove {id}`",
                member.address
            )));
        }

        match member.stage {
            MemberStage::Learner => {
                return Err(ServiceError::refused(format!(
                    "broker {id} is still catching up and owns no shards: wait until it is a voter, or \
                     run `strobe cluster remove {id} --force`"
                )));
            }
            MemberStage::Draining => {
                // Only the draining broker knows what it waits for, and says so in its vitals.
                let vitals = self.health.cluster_vitals(report.me).remove(&id);
                let why = vitals.and_then(|vitals| vitals.leaving);
                let why = why.unwrap_or_else(|| format!("it has {} shards left", member.shards));
                return Ok(format!("Broker {id} is already draining: {why}."));
            }
            MemberStage::Voter | MemberStage::Left => {}
        }
        check_not_last_voter(&report, member)?;

        let voters = report.members.iter().filter(|member| member.stage == MemberStage::Voter);
        if voters.count() <= 2 && self.health.copies.status().is_required {
            return Err(ServiceError::refused(
                "broker.durability is \"wal+peer\", so a single broker would acknowledge nothing: add a broker first",
            ));
        }

        self.health.forwarding.check_order_is_safe().map_err(ServiceError::refused)?;

        // This only changes the member's stage. Its own drain loop sees that, and does the handover.
        self.plane.propose_to_cluster(MemberChange::drain(id))?;
        Ok(format!(
            "Broker {id} will hand over its shards and stored data, and then leave. Do not stop it until \
             `strobe cluster status` no longer lists it; `strobe cluster doctor` shows what it is waiting \
             for."
        ))
    }

    /// Removes a broker without a handover. One that is alive is removed only if `is_forced`.
    pub(crate) fn remove(&self, id: u64, is_forced: bool) -> Result<String, ServiceError> {
        let report = self.report()?;
        let member = find_member(&report, id)?;
        if !member.down && !is_forced {
            // Only a leader marks a broker as down.
            if report.leader.is_none() {
                return Err(ServiceError::unavailable(
                    "the cluster has no leader, so no broker can be removed; see `strobe cluster doctor`",
                ));
            }
            return Err(ServiceError::refused(format!(
                "broker {id} is up: use `strobe cluster drain {id}` to remove it without a gap, or \
                 --force to remove it anyway"
            )));
        }
        check_not_last_voter(&report, member)?;

        if let Some(copy) = self
            .health
            .copies
            .best_copy(id)
            .filter(|it| it.stage() < CopyStage::Following && !is_forced)
        {
            return Err(ServiceError::refused(format!(
                "the copy of broker {id} on broker {} is incomplete: start broker {id} again if its disk is intact, or \
                 pass --force to give up what the copy lacks",
                copy.holder
            )));
        }

        self.plane.propose_to_cluster(MemberChange::remove(id))?;
        let data = match self.health.copies.recovering_brokers(id).last() {
            None => String::new(),
            Some(0) => " Its data had no copy, and queries will warn of that.".to_owned(),
            Some(holder) => {
                format!(" Broker {holder} recovers what its copy has; see `strobe cluster copies`.")
            }
        };
        Ok(format!(
            "Broker {id} is no longer a member; its shards move to the other brokers.{data}"
        ))
    }

    /// Asks the broker `to` to take over the leadership from this one.
    pub(crate) fn transfer_leader(&self, to: u64) -> Result<String, ServiceError> {
        let report = self.report()?;
        check_is_live_voter(find_member(&report, to)?)?;
        if report.leader == Some(to) {
            return Ok(format!("Broker {to} is already the leader."));
        }

        if report.role != NodeRole::Leader {
            let leader = report.members.iter().find(|member| Some(member.id) == report.leader);
            let at = leader.map_or_else(
                || "unknown to this broker".to_owned(),
                |leader| {
                    format!("broker {} ({}); run the command there", leader.id, leader.address)
                },
            );
            return Err(ServiceError::refused(format!(
                "only the leader can transfer leadership, and the leader is {at}"
            )));
        }

        // The election follows later, so the answer cannot promise its result.
        self.plane.ask_cluster(PlaneRequest::Transfer(to))?;
        Ok(format!("Transferring leadership to broker {to}; see `strobe cluster status`."))
    }

    /// Gives a shard to the broker `to`.
    pub(crate) fn move_shard(&self, shard: Shard, to: u64) -> Result<String, ServiceError> {
        let report = self.report()?;
        let member = find_member(&report, to)?;
        check_is_live_voter(member)?;

        // The cluster keeps shards balanced, so a broker that has its share already loses one at once.
        let voters = report.members.iter().filter(|member| member.stage == MemberStage::Voter);
        let most = capacity(voters.filter(|member| !member.down).count());
        Ok(match self.plane.move_shard(shard, to)? {
            0 => format!("Shard {} already belongs to broker {to}.", shard.0),
            _ if most <= member.shards => format!(
                "Shard {} now belongs to broker {to}. That exceeds its share ({most}), so the cluster \
                 will move one of its shards away.",
                shard.0
            ),
            _ => format!(
                "Shard {} now belongs to broker {to}; its agents are redirected there.",
                shard.0
            ),
        })
    }
}

fn find_member(report: &ClusterReport, id: u64) -> Result<&MemberReport, ServiceError> {
    // A broker that has left hears of no more changes, so its list may be out of date.
    if report.left {
        return Err(ServiceError::refused(HAS_LEFT));
    }

    report.members.iter().find(|member| member.id == id).ok_or_else(|| {
        let ids: Vec<String> = report.members.iter().map(|member| member.id.to_string()).collect();
        let ids = ids.join(", ");
        ServiceError::refused(format!(
            "no broker {id} is in this cluster, only {ids}: see `strobe cluster status`"
        ))
    })
}

/// Fails if no voter would be left without the member.
fn check_not_last_voter(
    report: &ClusterReport,
    leaving: &MemberReport,
) -> Result<(), ServiceError> {
    let voters = report.members.iter().filter(|member| member.stage == MemberStage::Voter);
    if leaving.stage != MemberStage::Voter || 1 < voters.count() {
        return Ok(());
    }

    let id = leaving.id;
    Err(ServiceError::refused(format!(
        "broker {id} is the only voter, and the cluster cannot exist without it: add another broker with \
         `strobe cluster add`, and wait until it is a voter"
    )))
}

/// Fails unless the member can lead and own shards.
fn check_is_live_voter(member: &MemberReport) -> Result<(), ServiceError> {
    let MemberReport { id, address, .. } = member;
    Err(ServiceError::refused(match member.stage {
        _ if member.down => format!("broker {id} ({address}) is unreachable: start it first"),
        MemberStage::Learner => {
            format!("broker {id} is still catching up: wait until it is a voter")
        }
        MemberStage::Draining => format!("broker {id} is draining and about to leave"),
        MemberStage::Left => format!("broker {id} has left"),
        MemberStage::Voter => return Ok(()),
    }))
}

const HAS_LEFT: &str =
    "this broker is no longer a member of the cluster: use one that `strobe cluster status` lists";
const IS_JOINING: &str =
    "this broker is still joining the cluster: try again in a few seconds, or use another broker";
const ARCHIVE_IS_DELETING: &str = "a log deletion has not finished in this broker's archive, and would be abandoned: \
     check that the database is up, and try again";
