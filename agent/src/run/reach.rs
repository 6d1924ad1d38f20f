//! Tests for `doctor` whether the broker can be reached, with a single handshake.

use super::endpoint::{bind, link};
use crate::config::AgentConfig;
use mio::{Events, Interest, Poll, Token};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};
use strobe_wire::link::{Alpn, DialMode, LinkEvent, SocketProgress};
use strobe_wire::lookup::addresses;
use strobe_wire::pki::{CertificateRole, TlsIdentity};

/// Reports whether the configured broker answers, and how fast. No session is opened, so a running agent is
/// not disturbed.
///
/// # Errors
/// Returns a description of why it does not answer.
#[expect(clippy::disallowed_methods, reason = "this is a loop that reads the clock")]
pub fn reach(config: &AgentConfig) -> Option<Result<String, String>> {
    let broker = config.broker.as_ref()?;
    let remotes = match addresses(broker) {
        Ok(remotes) => remotes,
        Err(why) => return Some(Err(why.to_string())),
    };

    // The handshake needs the agent's certificate.
    let identity = TlsIdentity::load(&config.dir, CertificateRole::Agent).ok().flatten();
    if identity.is_none() {
        let remotes: Vec<String> = remotes.iter().map(ToString::to_string).collect();
        return Some(Ok(format!(
            "resolves to {}; reachability can be checked only after enrolment",
            remotes.join(" or ")
        )));
    }

    // One that answers is enough: a name may have addresses that nobody listens at.
    let mut outcome = None;
    for remote in remotes {
        let answer = handshake(remote, identity.clone(), Instant::now());
        let answers = answer.is_ok();
        outcome = Some(answer);
        if answers {
            break;
        }
    }
    outcome
}

#[expect(clippy::disallowed_methods, reason = "this is a loop that reads the clock")]
fn handshake(
    remote: SocketAddr,
    identity: Option<TlsIdentity>,
    begun: Instant,
) -> Result<String, String> {
    let describe = |error: &dyn std::fmt::Display| error.to_string();
    let any = match remote {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    let mut socket = bind(any).map_err(|error| describe(&error))?;
    let mut link = link(&socket, identity).map_err(|error| describe(&error))?;
    let mut poll = Poll::new().map_err(|error| describe(&error))?;
    poll.registry()
        .register(socket.source(), Token(0), Interest::READABLE)
        .map_err(|error| describe(&error))?;

    let dial = DialMode::With(Alpn::Agent);
    let conn = link.connect(begun, remote, &dial).map_err(|error| describe(&error))?;
    let mut events = Events::with_capacity(4);
    let mut connected = None;
    loop {
        let now = Instant::now();
        link.on_timeout(now);
        while let Some(event) = link.poll() {
            match event {
                LinkEvent::Connected { conn: ours, .. } if ours == conn => connected = Some(now),
                LinkEvent::Closed { conn: ours, why } if ours == conn => {
                    return Err(why.to_string());
                }
                _ => {}
            }
        }

        // A broker rejects a certificate only after the client's handshake is complete, so wait a little.
        if let Some(at) = connected.filter(|at| *at + REJECTION_WAIT <= now) {
            link.close(now, conn, "the doctor's check is finished");

            // Closing only queues a datagram. Unless it is sent, the broker has to wait for a time-out.
            socket.transmit(now, &mut link);
            return Ok(format!(
                "{remote} completed the handshake in {} ms",
                (at - begun).as_millis()
            ));
        }
        if begun + HANDSHAKE_TIMEOUT <= now {
            return Err(format!(
                "no reply from {remote} (UDP) within {} s",
                HANDSHAKE_TIMEOUT.as_secs()
            ));
        }

        socket.transmit(now, &mut link);

        // A short fixed wait stands in for the link's timers, which is precise enough for one handshake.
        poll.poll(&mut events, Some(STEP)).map_err(|error| describe(&error))?;
        let received = |socket: &mut strobe_wire::link::LinkSocket, link: &mut _| {
            socket.receive(now, link).map_err(|error| describe(&error))
        };
        while received(&mut socket, &mut link)? == SocketProgress::More {}
    }
}

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(4);
const REJECTION_WAIT: Duration = Duration::from_millis(200);
const STEP: Duration = Duration::from_millis(20);
