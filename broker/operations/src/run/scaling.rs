//! Acts on [`ScalingAdvisor`]'s proposals to add or remove a broker. Only the leader does.

use crate::OperationServices;
use crate::health_service::HealthService;
use crate::scaling::{self, ScalingAdvisor, ScalingConfig, ScalingProposal};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::ClusterReport;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::spawn;
use strobe_cluster::NodeRole;
use strobe_cluster::kinds::members::{MemberChange, MemberStage};

/// Feeds the advisor, and calls the operator's hook that makes and removes machines.
struct ScalingTask {
    config: ScalingConfig,
    plane: Arc<PlaneHandle>,
    health: Arc<HealthService>,
    advisor: ScalingAdvisor,
    /// The origin of the advisor's times.
    started_at: Instant,
    evaluate_at: Instant,
    departing: Option<DepartingBroker>,
}

/// A broker that drains because of a proposal.
struct DepartingBroker {
    id: u64,
    address: String,
    proposal: ScalingProposal,
}

pub(crate) fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    let mut task = ScalingTask::new(parts, services, monotonic());
    let stopping = parts.threads.stop_flag();

    parts.threads.spawn("strobe-scaling", move || {
        while !stopping.is_set() {
            let report = task.plane.report().ok();
            task.turn(report.filter(|report| report.role == NodeRole::Leader));

            // Waiting for an answer within the turn may have used up the unpark that says stop.
            if !stopping.is_set() {
                std::thread::park_timeout(TURN_EVERY);
            }
        }
    })
}

impl ScalingTask {
    fn new(parts: &BrokerParts, services: &OperationServices, now: Instant) -> Self {
        Self {
            config: parts.config.scaling.clone(),
            plane: Arc::clone(&parts.plane),
            health: Arc::clone(&services.health),
            advisor: ScalingAdvisor::default(),
            started_at: now,
            evaluate_at: now,
            departing: None,
        }
    }

    /// Does what is due. `report_as_leader` is `None` unless this broker leads.
    fn turn(&mut self, report_as_leader: Option<ClusterReport>) {
        // What was observed as leader would be out of date by the time this broker leads again.
        let Some(report) = report_as_leader else {
            self.advisor.forget();
            self.departing = None;
            self.health.publish_scaling_proposal(None);
            return;
        };

        // The hook may destroy the machine, so it is called only after the broker has handed over and left.
        let has_left = |id: u64| !report.members.iter().any(|member| member.id == id);
        if let Some(departed) = self.departing.take_if(|broker| has_left(broker.id)) {
            self.call_hook(departed.proposal, departed.address);
        }

        if self.evaluate_at <= monotonic() {
            self.evaluate_at = monotonic() + EVALUATE_EVERY;
            if let Some(proposal) = self.evaluate(&report) {
                self.act_on(proposal, &report);
            }
        }
    }

    /// Shows the advisor the present load. Returns a proposal that is new.
    fn evaluate(&mut self, report: &ClusterReport) -> Option<ScalingProposal> {
        // Only live voters are given shards, so only their load counts.
        let voters = report
            .members
            .iter()
            .filter(|member| member.stage == MemberStage::Voter && !member.down);
        let voters: BTreeSet<u64> = voters.map(|member| member.id).collect();
        let mut vitals = self.health.cluster_vitals(report.me);
        vitals.retain(|id, _| voters.contains(id));

        let now_ms = elapsed_ms(self.started_at);
        let proposal = self.advisor.evaluate(&self.config, now_ms, report.me, &voters, vitals);
        self.health.publish_scaling_proposal(self.advisor.standing().cloned());
        proposal
    }

    fn act_on(&mut self, proposal: ScalingProposal, report: &ClusterReport) {
        log::warn!("{}", proposal.why());
        let ScalingProposal::In { broker, .. } = proposal else {
            // A broker that is yet to be made has no address.
            return self.call_hook(proposal, String::new());
        };

        // Without a hook, a proposal is only advice, and no broker is drained for it.
        if self.config.command.is_none() && self.config.webhook.is_none() {
            return;
        }
        let drain =
            |()| self.plane.propose(MemberChange::drain(broker)).map_err(|why| why.to_string());
        if let Err(why) = self.health.forwarding.check_order_is_safe().and_then(drain) {
            log::warn!("cannot drain broker {broker}: {why}");
            return;
        }

        // The address is noted now, because reports no longer list a broker that has left.
        let member = report.members.iter().find(|member| member.id == broker);
        let address = member.map(|member| member.address.clone()).unwrap_or_default();
        self.departing = Some(DepartingBroker { id: broker, address, proposal });
    }

    fn call_hook(&self, proposal: ScalingProposal, address: String) {
        // A slow command or webhook must not hold up the checks.
        let config = self.config.clone();
        let thread = spawn("strobe-scale", move || {
            if let Err(why) = scaling::tell(&config, &proposal, &address, monotonic) {
                log::warn!("the scaling hook failed: {why}");
            }
        });
        if let Err(why) = thread {
            log::error!("cannot start the thread for the scaling hook: {why}");
        }
    }
}

const EVALUATE_EVERY: Duration = Duration::from_secs(10);
const TURN_EVERY: Duration = Duration::from_secs(5);
