//! One life of a simulated broker. It drives its coordinator as `run/dispatch.rs` does, or with a planted bug.

use crate::coordinator::{AlertCoordinator, AlertTime, CoordinatorTask, InputTicket, SendOrder};
use crate::record_writer::RecordSnapshot;
use crate::view::PlaneView;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::feature_support::ProposalGate;
use strobe_cluster::kinds::RecordWrite;
use strobe_cluster::simulated_disk::RedbDisk;
use strobe_cluster::{ClusterNode, CommandId, NodeConfig, ProposalOutcome, RaftStore};
use strobe_rules::notification::DeliveryStatus;
use strobe_rules::routing::RoutingConfig;

pub(super) struct SimulatedBroker {
    pub(super) node: ClusterNode,
    pub(super) coordinator: AlertCoordinator,
    pub(super) sends: Vec<SimulatedSend>,
    /// Silences that are not confirmed yet, by id.
    pub(super) silences: BTreeMap<String, InputTicket>,
    /// The proposal that the alerting thread waits for.
    awaited: Option<CommandId>,
    bug: Option<DriverBug>,
    records_at_election: Option<Vec<RecordWrite>>,
}

/// A message on its way to the receiver, or its answer on the way back.
pub(super) struct SimulatedSend {
    pub(super) order: SendOrder,
    pub(super) due_ms: i64,
    pub(super) answer: Option<DeliveryStatus>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DriverBug {
    SendBeforeAgreed,
    UnknownIsApplied,
    /// It acts as a broker with a full disk and no cluster may.
    IgnoreRivals,
    ForgetRecords,
    /// It misses what its predecessor wrote last.
    ReadBeforeClaim,
}

impl SimulatedBroker {
    pub(super) fn start(disk: &RedbDisk, seed: u64, bug: Option<DriverBug>, at: Instant) -> Self {
        // Proposals time out within a partition, and a broker that was away needs a snapshot.
        let timeout = Duration::from_secs(2);
        let config = NodeConfig { patience: timeout, log_keep: 16, ..NodeConfig::usual(seed) };
        let node = ClusterNode::new(RaftStore::open(disk.database().unwrap()).unwrap(), config, at)
            .unwrap();

        let mut coordinator = AlertCoordinator::default();
        let routing = Arc::new(RoutingConfig::parse("routing", ROUTING.as_bytes()).unwrap());
        coordinator.set_config(routing, AlertTime { wall_ms: 0, monotonic_ms: 0 });
        let (sends, silences) = Default::default();
        Self { node, coordinator, sends, silences, awaited: None, bug, records_at_election: None }
    }

    /// One turn of the alerting thread, unless that is waiting.
    pub(super) fn turn(&mut self, at: Instant, now: AlertTime, seed: u64) {
        if self.awaited.is_some() {
            return;
        }
        if now.monotonic_ms % 200 == 0 {
            self.look(now);
        }

        match self.coordinator.poll(now) {
            Some(CoordinatorTask::Propose(command)) => {
                self.awaited = self.node.propose(at, command).unwrap();
                if self.bug == Some(DriverBug::SendBeforeAgreed)
                    && self.coordinator.tenure().is_some()
                {
                    self.awaited = None;
                    self.coordinator.on_proposal(ProposalOutcome::Applied(0), now);
                }
            }
            Some(CoordinatorTask::Load) => {
                let mut snapshot = RecordSnapshot::of(self.node.state());
                if self.bug == Some(DriverBug::ForgetRecords) {
                    snapshot.records.clear();
                }
                snapshot.records = self.records_at_election.take().unwrap_or(snapshot.records);
                self.coordinator.restore(&snapshot, seed, now);
            }
            None => {}
        }
    }

    pub(super) fn on_outcome(
        &mut self,
        id: CommandId,
        mut outcome: ProposalOutcome,
        now: AlertTime,
    ) {
        if (self.bug, outcome) == (Some(DriverBug::UnknownIsApplied), ProposalOutcome::Unknown) {
            outcome = ProposalOutcome::Applied(0);
        }
        if self.awaited.take_if(|awaited| *awaited == id).is_some() {
            self.coordinator.on_proposal(outcome, now);
        }
    }

    fn look(&mut self, now: AlertTime) {
        let mut view = PlaneView::of(self.node.state(), self.node.id(), self.node.status().leader);
        match self.bug {
            Some(DriverBug::IgnoreRivals) => view.others.clear(),
            Some(DriverBug::ReadBeforeClaim) if !view.leads() => {
                self.records_at_election = Some(RecordSnapshot::of(self.node.state()).records);
            }
            _ => {}
        }
        self.coordinator.on_view(view, ProposalGate::Open, now);
    }
}

/// Nothing is ever sent to this address.
const ROUTING: &str = "\
route: {receiver: ops, group_by: [group], group_wait: 100ms, group_interval: 400ms, repeat_interval: 100h}
receivers: [{name: ops, webhook_configs: [{url: 'http://127.0.0.1:9/'}]}]
";
