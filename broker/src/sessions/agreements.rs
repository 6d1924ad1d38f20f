//! Requests that need the cluster's agreement before they are answered: enrolments with a token of the
//! cluster, and brokers that join.
//!
//! ```text
//! enrol ──▶ redeem the token ──on_outcome──▶ Enrolled
//! join  ──▶ redeem the token ──on_outcome──▶ add the member ──on_outcome──▶ Joined
//! ```
//!
//! A token is used up in the agreed state before anything is given for it. If the outcome is unknown, the
//! client is told so: its token may or may not still be valid.

use super::cluster_link::ClusterLink;
use super::enrolment::EnrolmentService;
use super::stream::{OutgoingMessage, StreamAddress};
use crate::sessions::error::SessionError;
use std::collections::BTreeMap;
use std::fmt::Display;
use strobe_broker_base::cluster::join_request::JoiningBroker;
use strobe_broker_base::cluster::{PlaneCommand, join_hash};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::tokens::TokenHash;
use strobe_broker_hosts::certificates::{EnrolmentRequest, claimant};
use strobe_cluster::ProposalOutcome;
use strobe_cluster::kinds::{EncodedCommand, members, tokens};
use strobe_wire::message::ControlMessage;

/// Proposals that wait for their outcome, by ticket; at most [`WAITING_MAX`].
#[derive(Debug, Default)]
pub(super) struct PendingAgreements {
    waiting: BTreeMap<u64, (StreamAddress, AgreementStep)>,
    next_ticket: u64,
}

#[derive(Debug)]
enum AgreementStep {
    RedeemForEnrolment(EnrolmentRequest),
    RedeemForJoin(JoiningBroker),
    AddMember,
}

impl PendingAgreements {
    /// Asks the cluster to redeem the token of a host or a dashboard.
    pub(super) fn enrol(
        &mut self,
        cluster: &mut ClusterLink,
        address: StreamAddress,
        request: EnrolmentRequest,
        registry: &HostRegistry,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let TokenHash(hash) = TokenHash::of(&request.secret);
        let command = tokens::TokenChange::claim(hash, claimant(&request, registry), now_ms);
        self.propose(cluster, address, AgreementStep::RedeemForEnrolment(request), command)
    }

    /// Asks the cluster to redeem the token of a broker.
    pub(super) fn join(
        &mut self,
        cluster: &mut ClusterLink,
        address: StreamAddress,
        secret: &[u8],
        broker: JoiningBroker,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let command = tokens::TokenChange::redeem(join_hash(secret), now_ms);
        self.propose(cluster, address, AgreementStep::RedeemForJoin(broker), command)
    }

    /// Takes the next step of a request. Returns the final answer, once there is one.
    pub(super) fn on_outcome(
        &mut self,
        cluster: &mut ClusterLink,
        enrolment: &mut EnrolmentService,
        ticket: u64,
        outcome: ProposalOutcome,
        now_ms: i64,
    ) -> Result<Option<OutgoingMessage>, SessionError> {
        let Some((address, step)) = self.waiting.remove(&ticket) else { return Ok(None) };

        let message = match (step, outcome) {
            (AgreementStep::RedeemForEnrolment(request), ProposalOutcome::Applied(_)) => {
                enrolment.grant(&request, now_ms)
            }
            (AgreementStep::RedeemForJoin(broker), ProposalOutcome::Applied(_)) => {
                // The answer has to carry the broker's id, which only this second proposal yields.
                let command = members::MemberChange::add(&broker.address, broker.disk);
                self.propose(cluster, address, AgreementStep::AddMember, command)?;
                return Ok(None);
            }
            (AgreementStep::AddMember, ProposalOutcome::Applied(broker)) => {
                log::info!("broker {broker} is joining");
                cluster.joined_message(broker)
            }
            (step, ProposalOutcome::Refused(refusal)) => {
                let why = step.explain_refusal(&refusal);
                log::warn!("{why}");
                enrolment.issuer.count_refused();
                ControlMessage::Refused { why }
            }
            (_, ProposalOutcome::Unknown) => ControlMessage::Refused { why: UNKNOWN.to_owned() },
        };
        Ok(Some(OutgoingMessage { address, message }))
    }

    fn propose(
        &mut self,
        cluster: &mut ClusterLink,
        address: StreamAddress,
        step: AgreementStep,
        command: EncodedCommand,
    ) -> Result<(), SessionError> {
        // These clients have no certificate yet, so they get only a small share of the plane's queue.
        let ticket = self.next_ticket;
        let is_full = WAITING_MAX <= self.waiting.len();
        if is_full || !cluster.send_to_plane(PlaneCommand::Propose(ticket, command)) {
            return Err(SessionError::EnrolmentsPending);
        }

        self.next_ticket += 1;
        self.waiting.insert(ticket, (address, step));
        Ok(())
    }
}

impl AgreementStep {
    fn explain_refusal(&self, refusal: &impl Display) -> String {
        match self {
            Self::RedeemForEnrolment(_) => format!(
                "the token is not valid for this cluster ({refusal}); create one with `strobe token \
                 create`"
            ),
            Self::RedeemForJoin(_) => format!(
                "the token is not valid for joining ({refusal}); create one with `strobe cluster token` \
                 on a broker of the cluster"
            ),
            Self::AddMember => format!("the cluster rejected the broker: {refusal}"),
        }
    }
}

/// Requests that may wait for the cluster at once. Further ones are refused.
const WAITING_MAX: usize = 48;
const UNKNOWN: &str = "the cluster did not commit the change in time, so the outcome is unknown: the token may have been \
     consumed. Check `strobe cluster status`, and try again with another token if this one is rejected";
