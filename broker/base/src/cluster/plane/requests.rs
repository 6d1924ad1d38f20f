//! Operators' requests to the control plane, and their responses.

use super::{ControlPlane, ProposalWaiter, ReadWaiter};
use crate::cluster::{ClusterReport, ConfigVersions};
use std::fmt;
use std::sync::mpsc::SyncSender;
use std::time::Instant;
use strobe_cluster::kinds::{EncodedCommand, audit, shards};
use strobe_cluster::{AgreedState, NodeError, ProposalOutcome};
use strobe_wire::shard::Shard;

/// An operator's request to the control plane.
#[derive(Debug)]
pub enum PlaneRequest {
    /// Report the cluster's status.
    Report,
    /// Return an image of the agreed state, for a backup.
    Image,
    /// Propose a command and return its outcome.
    Propose(EncodedCommand),
    /// Transfer leadership to this broker.
    Transfer(u64),
    /// Give a shard to this broker. The outcome is `Applied(0)` if it owns the shard already.
    Move(Shard, u64),
    /// List the versions of the configuration.
    Versions,
    /// Return the agreed head of the audit log with this id.
    AuditHead(u64),
    /// Run a function on the agreed state, in the plane's thread.
    Look(StateVisitor),
    /// Answer the inner request once the local state is as new as any broker's was when this was asked.
    /// That needs a quorum.
    Read(Box<Self>),
}

/// A function that reads the agreed state. It has to deliver its result itself.
pub struct StateVisitor(pub Box<dyn FnOnce(&AgreedState) + Send>);

impl fmt::Debug for StateVisitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Look")
    }
}

/// The response to a [`PlaneRequest`].
#[derive(Debug)]
pub enum PlaneResponse {
    /// An image of the agreed state.
    Image(Vec<u8>),
    /// The cluster's status.
    Report(Box<ClusterReport>),
    /// The outcome of a proposal.
    Outcome(ProposalOutcome),
    /// The versions of the configuration.
    Versions(Box<ConfigVersions>),
    /// The agreed head of an audit log, if there is one.
    AuditHead(Option<audit::AuditHead>),
    /// The request cannot be served now, for example because too many are waiting.
    Busy,
}

impl ControlPlane {
    pub(super) fn on_request(
        &mut self,
        now: Instant,
        request: PlaneRequest,
        reply: SyncSender<PlaneResponse>,
    ) -> Result<(), NodeError> {
        // A reply that cannot be sent means that the operator has stopped waiting.
        match request {
            PlaneRequest::Propose(command) => {
                self.propose(now, command, ProposalWaiter::Operator(reply))
            }
            PlaneRequest::Transfer(to) => {
                // The transfer only begins here, so the report may still name the old leader.
                self.node.transfer_leader(now, to)?;
                drop(reply.try_send(PlaneResponse::Report(Box::new(self.report()))));
                Ok(())
            }
            PlaneRequest::Move(shard, to) => {
                let now_owned = shards::owned(self.node.state(), shard);
                if now_owned.owner == to {
                    drop(reply.try_send(PlaneResponse::Outcome(ProposalOutcome::Applied(0))));
                    return Ok(());
                }

                // With the epoch, the move is refused if the shard changes hands before it is applied.
                let moves = shards::ShardChange::reassign([shards::ShardMove {
                    shard: shard.0.into(),
                    epoch: now_owned.epoch,
                    to,
                }]);
                self.propose(now, moves, ProposalWaiter::Operator(reply))
            }
            PlaneRequest::Image => {
                drop(reply.try_send(PlaneResponse::Image(self.node.state().image())));
                Ok(())
            }
            PlaneRequest::Look(StateVisitor(look)) => {
                look(self.node.state());
                Ok(())
            }
            PlaneRequest::Read(request) => {
                // The inner request comes back to this function when the quorum has confirmed the read.
                match self.node.read(now)? {
                    Some(ticket) => {
                        self.reading.insert(ticket, ReadWaiter::Operator(*request, reply));
                    }
                    None => drop(reply.try_send(PlaneResponse::Busy)),
                }
                Ok(())
            }
            PlaneRequest::Versions => {
                let versions = ConfigVersions::of(self.node.state(), self.identity.broker);
                drop(reply.try_send(PlaneResponse::Versions(Box::new(versions))));
                Ok(())
            }
            PlaneRequest::AuditHead(log) => {
                let head = audit::head(self.node.state(), log);
                drop(reply.try_send(PlaneResponse::AuditHead(head)));
                Ok(())
            }
            PlaneRequest::Report => {
                drop(reply.try_send(PlaneResponse::Report(Box::new(self.report()))));
                Ok(())
            }
        }
    }
}
