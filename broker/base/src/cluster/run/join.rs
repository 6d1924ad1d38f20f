//! The exchange by which a broker joins a cluster: it presents a token, and gets its id and the fleet's authority.

use crate::cluster::join_terms::{JoinTerms, WaitingSeed};
use crate::cluster::released_join;
use crate::system::clock::{monotonic, sleep_until, wall_s};
use std::net::SocketAddr;
use std::time::Duration;
use strobe_wire::link::{
    CloseReason, DialMode, LinkConfig, LinkError, LinkEvent, LinkSide, LinkSocket, OffloadMode,
    QuicLink, SocketConfig, StreamError,
};
use strobe_wire::lookup::addresses;
use strobe_wire::message::{ControlMessage, IncomingMessage, MessageReader, encode};
use strobe_wire::pki::{CertificateAuthority, EnrolmentToken};

/// What a cluster gives to a new member.
pub(super) struct JoinedCluster {
    pub(super) cluster: u128,
    pub(super) broker: u64,
    pub(super) authority: CertificateAuthority,
}

/// What a broker says when it is asked for the terms of joining.
pub enum TermsAnswer {
    Terms(JoinTerms),
    Waiting(WaitingSeed),
    /// It is in no cluster, or does not accept the token.
    Refused,
    Silence,
}

/// Why a request to a member has no answer, or not the wanted one.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("cannot resolve {seed:?} as HOST:PORT: {source}")]
    Resolve { seed: String, source: std::io::Error },
    #[error("cannot open a socket: {0}")]
    Bind(std::io::Error),
    #[error("cannot receive: {0}")]
    Receive(std::io::Error),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error("the broker does not allow opening a stream")]
    NoStream,
    #[error(
        "cannot reach the broker at {remote}: {why}. Check that a broker is running there, that its UDP port is open, and that the token is from its cluster"
    )]
    Closed { remote: SocketAddr, why: CloseReason },
    /// The request was sent, so the cluster may have used up the token and added this broker.
    #[error(
        "{0} accepted the request but did not respond: the outcome is unknown. Check `strobe cluster status` there before you try again with another token"
    )]
    NoResponse(SocketAddr),
    /// The member's reason.
    #[error("{0}")]
    Refused(String),
    #[error("the broker's response is malformed")]
    Malformed,
    #[error("the broker's certificate authority does not match the token")]
    ForeignAuthority,
}

/// Asks the broker at `remote` to admit this one, which others reach at `address`.
///
/// Returns `None` if nobody accepts the connection. The token has then not been sent, and can be tried elsewhere.
pub(super) fn request_to_join(
    remote: SocketAddr,
    token: EnrolmentToken,
    address: String,
    disk: u64,
) -> Result<Option<JoinedCluster>, JoinError> {
    let features = strobe_cluster::kinds::feature_names().into_iter().collect();
    let request = ControlMessage::Join { secret: token.secret.to_vec(), address, disk, features };
    exchange(remote, token, &request)?.map(|answer| read_answer(answer, token)).transpose()
}

/// Asks the broker at `seed` what joining would mean.
pub fn ask_for_terms(seed: &str, token: EnrolmentToken) -> Result<TermsAnswer, JoinError> {
    let question = ControlMessage::AskTerms { secret: token.secret.to_vec() };

    for remote in resolve(seed)? {
        match exchange(remote, token, &question)? {
            Some(ControlMessage::Terms { json }) => {
                return serde_json::from_str(&json)
                    .map(TermsAnswer::Terms)
                    .map_err(|_| JoinError::Malformed);
            }
            Some(ControlMessage::Refused { why }) => {
                return Ok(released_join::read_waiting(seed, &why)
                    .map_or(TermsAnswer::Refused, TermsAnswer::Waiting));
            }
            Some(_) => return Err(JoinError::Malformed),
            None => {}
        }
    }
    Ok(TermsAnswer::Silence)
}

pub(super) fn resolve(seed: &str) -> Result<Vec<SocketAddr>, JoinError> {
    addresses(seed).map_err(|source| JoinError::Resolve { seed: seed.to_owned(), source })
}

/// Returns the answer to one message, or `None` if nobody accepts the connection.
fn exchange(
    remote: SocketAddr,
    token: EnrolmentToken,
    request: &ControlMessage,
) -> Result<Option<ControlMessage>, JoinError> {
    // The broker's own socket and link belong to the network loop, and trust only the old authority.
    let bind = if remote.is_ipv4() {
        SocketAddr::from(([0u8; 4], 0))
    } else {
        SocketAddr::from(([0u8; 16], 0))
    };
    let config = SocketConfig { bind, offload: OffloadMode::Off, batch: 1, kernel_bytes: 0 };
    let mut socket = LinkSocket::bind(&config).map_err(JoinError::Bind)?;
    let mut link = QuicLink::new(&LinkConfig {
        identity: None,
        side: LinkSide::Viz,
        connections_max: 1,
        whole_datagrams: false,
        wall_s: wall_s(),
        seed: None,
        accept: None,
    })?;

    // Without a certificate of that fleet, the other side is recognised by the fingerprint in the token.
    let (answered_by, connected_by) = (monotonic() + JOIN_TIMEOUT, monotonic() + CONNECT_TIMEOUT);
    let mode = DialMode::Enrol { fingerprint: token.fingerprint };
    let conn = link.connect(monotonic(), remote, &mode)?;
    let (mut reader, mut request_stream) = (MessageReader::default(), None);

    while monotonic() < answered_by {
        let now = monotonic();
        if request_stream.is_none() && connected_by <= now {
            return Ok(None);
        }

        socket.receive(now, &mut link).map_err(JoinError::Receive)?;
        link.on_timeout(now);
        while let Some(event) = link.poll() {
            match event {
                LinkEvent::Connected { .. } => {
                    let stream = link.open(conn).ok_or(JoinError::NoStream)?;
                    let request = if link.knows_join(conn) {
                        request.clone()
                    } else {
                        released_join::write_request(request)
                    };
                    link.send(conn, stream, &mut [encode(&request)])?;
                    request_stream = Some(stream);
                }
                LinkEvent::Readable { stream, .. } if Some(stream) == request_stream => {
                    // The answer may arrive in several parts.
                    link.recv(conn, stream, &mut reader)?;
                    let incoming = reader.pull().map_err(|_| JoinError::Malformed)?;
                    if let Some(IncomingMessage::Control(message)) = incoming {
                        link.close(now, conn, "joined");
                        socket.transmit(now, &mut link);
                        return Ok(Some(released_join::read_answer(*message)));
                    }
                }
                LinkEvent::Closed { why, .. } => return Err(JoinError::Closed { remote, why }),
                _ => {}
            }
        }
        socket.transmit(now, &mut link);
        sleep_until(now + POLL_EVERY);
    }

    Err(JoinError::NoResponse(remote))
}

fn read_answer(message: ControlMessage, token: EnrolmentToken) -> Result<JoinedCluster, JoinError> {
    match message {
        ControlMessage::Joined { cluster, broker, key, ca } => {
            let authority =
                CertificateAuthority::of_parts(key, ca).map_err(|_| JoinError::Malformed)?;

            // This authority is about to replace the broker's own, so it must be the one that the operator meant.
            if authority.fingerprint() != token.fingerprint {
                return Err(JoinError::ForeignAuthority);
            }
            Ok(JoinedCluster { cluster, broker, authority })
        }
        ControlMessage::Refused { why } => Err(JoinError::Refused(why)),
        _ => Err(JoinError::Malformed),
    }
}

/// Long enough for two proposals at the other broker, at their slowest.
const JOIN_TIMEOUT: Duration = Duration::from_secs(25);
/// A handshake is two round trips, and its lost datagrams are sent again.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(5);
