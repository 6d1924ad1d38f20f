//! The exchange by which a broker joins a cluster: it presents a token, and gets its id and the fleet's authority.

use crate::cluster::join_terms::{JoinTerms, question_for};
use crate::system::clock::{monotonic, sleep_until, wall_s};
use std::net::SocketAddr;
use std::time::Duration;
use strobe_wire::link::{
    DialMode, LinkConfig, LinkEvent, LinkSide, LinkSocket, OffloadMode, QuicLink, SocketConfig,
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
pub(crate) enum TermsAnswer {
    Terms(JoinTerms),
    /// It is in no cluster, is of an earlier version, or does not accept the token.
    Refused(String),
    Silence,
}

/// Asks the broker at `remote` to admit this one, which others reach at `address`.
///
/// Returns `None` if nobody accepts the connection. The token has then not been sent, and can be tried elsewhere.
pub(super) fn request_to_join(
    remote: SocketAddr,
    token: EnrolmentToken,
    address: String,
    disk: u64,
) -> Result<Option<JoinedCluster>, String> {
    let request = ControlMessage::Join { secret: token.secret.to_vec(), address, disk };
    exchange(remote, token, &request)?.map(|answer| read_answer(answer, token)).transpose()
}

/// Asks the broker at `seed` what joining would mean.
pub(crate) fn ask_for_terms(seed: &str, token: EnrolmentToken) -> Result<TermsAnswer, String> {
    let question = ControlMessage::Join {
        secret: question_for(&token.secret),
        address: String::new(),
        disk: 0,
    };
    for remote in
        addresses(seed).map_err(|why| format!("cannot resolve {seed:?} as HOST:PORT: {why}"))?
    {
        match exchange(remote, token, &question)? {
            Some(ControlMessage::Refused { why }) => {
                return Ok(JoinTerms::from_refusal(&why)
                    .map_or(TermsAnswer::Refused(why), TermsAnswer::Terms));
            }
            Some(_) => return Err(MALFORMED.to_owned()),
            None => {}
        }
    }
    Ok(TermsAnswer::Silence)
}

/// Returns the answer to one message, or `None` if nobody accepts the connection.
fn exchange(
    remote: SocketAddr,
    token: EnrolmentToken,
    request: &ControlMessage,
) -> Result<Option<ControlMessage>, String> {
    // The broker's own socket and link belong to the network loop, and trust only the old authority.
    let any = if remote.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    let bind = any.parse().map_err(|_| "no address to bind")?;
    let config = SocketConfig { bind, offload: OffloadMode::Off, batch: 1, kernel_bytes: 0 };
    let mut socket =
        LinkSocket::bind(&config).map_err(|why| format!("cannot open a socket: {why}"))?;
    let mut link = QuicLink::new(&LinkConfig {
        identity: None,
        side: LinkSide::Viz,
        connections_max: 1,
        whole_datagrams: false,
        wall_s: wall_s(),
        seed: None,
        accept: None,
    })
    .map_err(|why| why.to_string())?;

    // Without a certificate of that fleet, the other side is recognised by the fingerprint in the token.
    let (answered_by, connected_by) = (monotonic() + JOIN_TIMEOUT, monotonic() + CONNECT_TIMEOUT);
    let mode = DialMode::Enrol { fingerprint: token.fingerprint };
    let conn = link.connect(monotonic(), remote, &mode).map_err(|why| why.to_string())?;
    let (mut reader, mut request_stream) = (MessageReader::default(), None);
    let mut request = [encode(request)];

    while monotonic() < answered_by {
        let now = monotonic();
        if request_stream.is_none() && connected_by <= now {
            return Ok(None);
        }

        socket.receive(now, &mut link).map_err(|why| format!("cannot receive: {why}"))?;
        link.on_timeout(now);
        while let Some(event) = link.poll() {
            match event {
                LinkEvent::Connected { .. } => {
                    let stream =
                        link.open(conn).ok_or("the broker does not allow opening a stream")?;
                    link.send(conn, stream, &mut request).map_err(|why| why.to_string())?;
                    request_stream = Some(stream);
                }
                LinkEvent::Readable { stream, .. } if Some(stream) == request_stream => {
                    // The answer may arrive in several parts.
                    link.recv(conn, stream, &mut reader).map_err(|why| why.to_string())?;
                    let incoming = reader.pull().map_err(|why| why.to_string())?;
                    if let Some(IncomingMessage::Control(message)) = incoming {
                        link.close(now, conn, "joined");
                        socket.transmit(now, &mut link);
                        return Ok(Some(*message));
                    }
                }
                LinkEvent::Closed { why, .. } => {
                    return Err(format!(
                        "cannot reach the broker at {remote}: {why}. Check that a broker is running \
                         there, that its UDP port is open, and that the token is from its cluster"
                    ));
                }
                _ => {}
            }
        }
        socket.transmit(now, &mut link);
        sleep_until(now + POLL_EVERY);
    }

    // The request was sent, so the cluster may have used up the token and added this broker.
    Err(format!(
        "{remote} accepted the request but did not respond: the outcome is unknown. Check `strobe cluster \
         status` there before you try again with another token"
    ))
}

fn read_answer(message: ControlMessage, token: EnrolmentToken) -> Result<JoinedCluster, String> {
    match message {
        ControlMessage::Joined { cluster, broker, key, ca } => {
            let authority =
                CertificateAuthority::of_parts(key, ca).map_err(|why| why.to_string())?;

            // This authority is about to replace the broker's own, so it must be the one that the operator meant.
            if authority.fingerprint() != token.fingerprint {
                return Err(
                    "the broker's certificate authority does not match the token".to_owned()
                );
            }
            Ok(JoinedCluster { cluster, broker, authority })
        }
        ControlMessage::Refused { why } => Err(why),
        _ => Err(MALFORMED.to_owned()),
    }
}

const MALFORMED: &str = "the broker's response is malformed";
/// Long enough for two proposals at the other broker, at their slowest.
const JOIN_TIMEOUT: Duration = Duration::from_secs(25);
/// A handshake is two round trips, and its lost datagrams are sent again.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(5);
