//! The certificates of those who connect: enrolment, renewal and revocation. This joins the
//! [`CertificateIssuer`], which signs and keeps the schedule, to the registry and the connections.

use super::connections::{ConnectionState, ConnectionTable};
use super::stream::StreamAddress;
use crate::sessions::error::SessionError;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_hosts::certificates::{CertificateIssuer, EnrolmentRequest};
use strobe_wire::link::{ConnId, LinkError, QuicLink};
use strobe_wire::message::ControlMessage;

#[derive(Debug)]
pub(super) struct EnrolmentService {
    pub(super) issuer: CertificateIssuer<StreamAddress>,
    registry: HostRegistry,
    /// The registry's count of revocations when all connections were last checked.
    revocations_seen: u64,
}

impl EnrolmentService {
    pub(super) fn new(issuer: CertificateIssuer<StreamAddress>, registry: HostRegistry) -> Self {
        Self { issuer, registry, revocations_seen: 0 }
    }

    /// Redeems a token of this broker's own registry. Returns the certificate or the refusal.
    pub(super) fn enrol(
        &mut self,
        link: &mut QuicLink,
        conn: ConnId,
        request: &EnrolmentRequest,
        now_ms: i64,
    ) -> ControlMessage {
        let answer = self.issuer.enrol(&self.registry, request, now_ms);

        match &answer {
            ControlMessage::Refused { why } => {
                log::warn!("enrolment from {} rejected: {why}", link.remote_text(conn));
            }
            _ => log::info!("enrolled {} {}", request.role, request.host),
        }
        answer
    }

    /// Signs a certificate for a token that the cluster has redeemed.
    pub(super) fn grant(&mut self, request: &EnrolmentRequest, now_ms: i64) -> ControlMessage {
        let answer = self.issuer.grant(&self.registry, request, now_ms);
        log::info!("enrolled {} {}", request.role, request.host);
        answer
    }

    /// Schedules the renewal of a connection's certificate, to be asked for on this stream.
    pub(super) fn watch(
        &mut self,
        connection: &ConnectionState,
        address: StreamAddress,
        now_s: u64,
    ) -> Result<(), SessionError> {
        let subject = connection.subject.ok_or(SessionError::NoCertificate)?;
        self.issuer.watch(address, subject, connection.expires_s, now_s);

        // A later revocation has to cover this certificate, whichever broker signed it.
        self.registry.certificate(subject.host, connection.expires_s);
        Ok(())
    }

    /// Signs the request with which a client has answered `RenewDue`.
    pub(super) fn renew(
        &mut self,
        connection: &ConnectionState,
        address: StreamAddress,
        csr: &[u8],
        now_s: u64,
    ) -> Result<ControlMessage, SessionError> {
        let subject = connection.subject.ok_or(SessionError::NoCertificate)?;
        self.issuer
            .renew(address, csr, self.registry.standing(subject.host), now_s)
            .map_err(SessionError::Renewal)
    }

    /// Gives the link a new certificate of this broker if one is due.
    pub(super) fn renew_own(&mut self, link: &mut QuicLink, now_s: u64) {
        let Some(issued) = self.issuer.own(now_s) else { return };

        let installed =
            issued.map_err(LinkError::from).and_then(|identity| link.set_identity(identity));
        if let Err(why) = installed {
            log::error!("cannot renew this broker's certificate: {why}");
        }
    }

    /// Returns whether any certificate has been revoked since the last call.
    pub(super) fn poll_revocations(&mut self) -> bool {
        let revocations = self.registry.revocations();
        std::mem::replace(&mut self.revocations_seen, revocations) != revocations
    }

    /// Returns whether a connection has to be closed for a revoked certificate, and if so counts it.
    pub(super) fn check_revoked(&mut self, connections: &ConnectionTable, conn: ConnId) -> bool {
        let Ok(connection) = connections.connection(conn) else { return false };
        let Some(subject) = connection.subject else { return false };

        let is_revoked = self.registry.is_refused(subject.host, connection.expires_s);
        if is_revoked {
            log::warn!("closed the connection of {subject}: its certificate was revoked");
            self.issuer.count_revoked();
        }
        is_revoked
    }
}
