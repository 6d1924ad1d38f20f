//! The client side of enrolment, by which an agent or a viz trades a token for its certificate.
//!
//! The client dials with [`DialMode::Enrol`], so the broker's CA must have the token's fingerprint. It
//! sends `Enrol` with the token's secret and a certificate request, and receives `Enrolled`. Host, role and
//! CA of the resulting [`TlsIdentity`] are checked here. The private key never leaves this host.
//!
//! Call [`EnrolmentClient::begin`], then pass every link event to [`EnrolmentClient::on_event`] until it
//! returns the identity. Call [`EnrolmentClient::on_timeout`] after each wait.

use crate::link::{
    CloseReason, ConnId, DialMode, DistrustReason, LinkError, LinkEvent, QuicLink, ReceiveProgress,
    StreamId,
};
use crate::message::{ControlMessage, IncomingMessage, MessageReader, encode};
use crate::pki::{
    self, CertificateRequest, CertificateSubject, EnrolmentToken, PkiError, TlsIdentity,
};
use std::fmt;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The state of one enrolment attempt.
pub struct EnrolmentClient {
    token: EnrolmentToken,
    subject: CertificateSubject,
    key_der: Vec<u8>,
    csr_der: Vec<u8>,
    conn: ConnId,
    stream: Option<StreamId>,
    reader: MessageReader,
    deadline: Instant,
}

// The private key stays out of logs.
impl fmt::Debug for EnrolmentClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EnrolmentClient")
            .field("subject", &self.subject)
            .field("conn", &self.conn)
            .field("deadline", &self.deadline)
            .finish_non_exhaustive()
    }
}

/// Why an enrolment failed.
#[derive(Debug, thiserror::Error)]
pub enum EnrolError {
    /// The broker refused, for this reason.
    #[error("the broker refused the enrolment: {0}")]
    Refused(String),
    /// The broker at this address does not have the token's CA.
    #[error(
        "the token was not issued by the broker at this address: {0}; pass --token with a token from \
         `strobe token create` on that broker's machine"
    )]
    Foreign(DistrustReason),
    /// The connection ended before an answer.
    #[error("enrolment failed: connection error: {0}")]
    Lost(String),
    /// No answer came within [`ENROL_TIMEOUT`].
    #[error("enrolment failed: no reply within {} s; check that the broker is running and that its UDP port is open", ENROL_TIMEOUT.as_secs())]
    Timeout,
    /// The answer is malformed, or not the certificate that was asked for.
    #[error("enrolment failed: invalid response from the broker: {0}")]
    Answer(String),
    /// Generating the key or reading the certificate failed.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// The connection could not be started.
    #[error(transparent)]
    Link(#[from] LinkError),
}

impl EnrolmentClient {
    /// Dials the broker, with a key that outlasts this attempt.
    ///
    /// # Errors
    /// The connection could not be started.
    pub fn begin(
        now: Instant,
        link: &mut QuicLink,
        broker: SocketAddr,
        token: EnrolmentToken,
        subject: CertificateSubject,
        request: CertificateRequest,
    ) -> Result<Self, EnrolError> {
        let CertificateRequest { key_der, csr_der } = request;
        let conn =
            link.connect(now, broker, &DialMode::Enrol { fingerprint: token.fingerprint })?;

        let until = now + ENROL_TIMEOUT;
        let reader = MessageReader::default();
        Ok(Self { token, subject, key_der, csr_der, conn, stream: None, reader, deadline: until })
    }

    /// Returns the time at which the attempt is given up.
    #[must_use]
    pub fn timeout(&self) -> Instant {
        self.deadline
    }

    /// Checks whether the attempt has run out of time.
    ///
    /// # Errors
    /// [`EnrolError::Timeout`].
    pub fn on_timeout(&self, now: Instant) -> Result<(), EnrolError> {
        if self.deadline <= now { Err(EnrolError::Timeout) } else { Ok(()) }
    }

    /// Handles an event of the link. Returns the identity once it has arrived.
    ///
    /// # Errors
    /// This attempt has failed; start a new one.
    pub fn on_event(
        &mut self,
        now: Instant,
        event: &LinkEvent,
        link: &mut QuicLink,
    ) -> Result<Option<TlsIdentity>, EnrolError> {
        // The link may still deliver events of an earlier attempt, so each arm checks the connection.
        match event {
            LinkEvent::Connected { conn, .. } if *conn == self.conn => {
                // The handshake has proved that the broker has the token's CA, so the secret is safe to
                // send.
                let stream = link.open(self.conn).ok_or_else(|| {
                    EnrolError::Lost("the broker does not allow opening a stream".to_owned())
                })?;
                self.stream = Some(stream);

                let request = ControlMessage::Enrol {
                    secret: self.token.secret.to_vec(),
                    host: self.subject.host.0,
                    role: self.subject.role.word().to_owned(),
                    csr: self.csr_der.clone(),
                };
                link.send(self.conn, stream, &mut [encode(&request)])
                    .map_err(|error| EnrolError::Lost(error.to_string()))?;
                Ok(None)
            }
            LinkEvent::Closed { conn, why } if *conn == self.conn => Err(match why {
                // The link's own message for this case does not name the token as the cause.
                CloseReason::Distrust(why @ DistrustReason::BrokerForeign) => {
                    EnrolError::Foreign(*why)
                }
                why => EnrolError::Lost(why.to_string()),
            }),
            LinkEvent::Readable { conn, stream }
                if *conn == self.conn && Some(*stream) == self.stream =>
            {
                self.read_answer(now, link, *stream)
            }
            _ => Ok(None),
        }
    }

    fn read_answer(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        stream: StreamId,
    ) -> Result<Option<TlsIdentity>, EnrolError> {
        let received = link
            .recv(self.conn, stream, &mut self.reader)
            .map_err(|error| EnrolError::Lost(error.to_string()))?;

        // The answer may arrive together with the end of the stream, so look for it first.
        let incoming = self.reader.pull().map_err(|error| EnrolError::Answer(error.to_string()))?;
        let message = match incoming {
            Some(IncomingMessage::Control(message)) => message,
            None if received == ReceiveProgress::Finished => {
                return Err(EnrolError::Lost("the broker closed the stream".to_owned()));
            }
            _ => return Ok(None),
        };

        match *message {
            ControlMessage::Enrolled { certificate, ca } => {
                let identity = self.check_identity(certificate, ca)?;
                link.close(now, self.conn, "enrolled");
                Ok(Some(identity))
            }
            ControlMessage::Refused { why } => Err(EnrolError::Refused(why)),
            _ => Err(EnrolError::Answer("neither Enrolled nor Refused".to_owned())),
        }
    }

    /// Checks the issued certificate, so that a mixed-up answer does not leave an unusable identity.
    fn check_identity(
        &self,
        certificate_der: Vec<u8>,
        ca_der: Vec<u8>,
    ) -> Result<TlsIdentity, EnrolError> {
        // Every later connection will trust this CA, so it must be the one that the token names.
        if pki::fingerprint(&ca_der) != self.token.fingerprint {
            return Err(EnrolError::Answer("the CA does not match the token".to_owned()));
        }

        let identity = TlsIdentity { key_der: self.key_der.clone(), certificate_der, ca_der };
        let subject = identity.subject()?;
        if subject != self.subject {
            return Err(EnrolError::Answer(format!("a certificate for {subject}")));
        }
        Ok(identity)
    }
}

/// The time allowed for an enrolment. It takes two round trips, and the broker signs at once.
pub(crate) const ENROL_TIMEOUT: Duration = Duration::from_secs(20);
