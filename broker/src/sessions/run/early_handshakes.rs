//! Does the fleet's handshakes while the store replays its log.
//!
//! Both take seconds for ten thousand hosts. Without an answer, agents would need three seconds to notice that
//! their connection is gone, and would then dial at ever longer intervals.

use super::pacing::TURN_EVERY;
use strobe_broker_base::system::clock::{monotonic, sleep_until, wall_s};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::StopFlag;
use strobe_wire::link::{LinkSocket, QuicLink, SocketProgress};

/// Runs `work`, and meanwhile lets clients connect. The link reports them only afterwards.
pub(crate) fn run_beside<T>(
    socket: &mut LinkSocket,
    link: &mut QuicLink,
    work: impl FnOnce() -> Result<T, BrokerError>,
) -> Result<T, BrokerError> {
    let is_done = StopFlag::default();

    std::thread::scope(|scope| {
        // The thread also has to end if `work` panics, since the scope waits for it.
        let _stop = StopOnDrop(&is_done);
        std::thread::Builder::new()
            .name("strobe-early".to_owned())
            .spawn_scoped(scope, || answer_until(socket, link, &is_done))
            .map_err(BrokerError::io("start a thread"))?;
        work()
    })
}

struct StopOnDrop<'a>(&'a StopFlag);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.set();
    }
}

fn answer_until(socket: &mut LinkSocket, link: &mut QuicLink, is_done: &StopFlag) {
    link.hold_clients();

    while !is_done.is_set() {
        let now = monotonic();
        link.set_wall_s(wall_s());

        // The network loop reports a broken socket.
        let received = socket.receive(now, link).unwrap_or(SocketProgress::Idle);
        link.on_timeout(now);
        let sent = socket.transmit(now, link);

        if received != SocketProgress::More && sent != SocketProgress::More {
            sleep_until(now + TURN_EVERY);
        }
    }

    link.release_clients();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sessions::run::network::NetworkSocket;
    use std::time::Duration;
    use strobe_wire::ids::HostId;
    use strobe_wire::link::{Alpn, DialMode, LinkConfig, LinkEvent, LinkSide};
    use strobe_wire::pki::{CertificateAuthority, CertificateRole, CertificateSubject};

    #[test]
    fn an_agent_connects_during_the_work_and_is_reported_after_it() {
        let authority = CertificateAuthority::create(wall_s()).unwrap();
        let open = |role, side| {
            let subject = CertificateSubject { role, host: HostId(7) };
            let link = QuicLink::new(&LinkConfig {
                identity: Some(authority.issue(&subject, wall_s(), 3600).unwrap()),
                side,
                connections_max: 4,
                whole_datagrams: false,
                wall_s: wall_s(),
                seed: None,
                accept: None,
            });
            (NetworkSocket::bind(([127, 0, 0, 1], 0).into()).unwrap(), link.unwrap())
        };
        let (mut broker, mut broker_link) = open(CertificateRole::Broker, LinkSide::Broker);
        let (mut agent, mut agent_link) = open(CertificateRole::Agent, LinkSide::Agent);

        let at_agent = run_beside(&mut broker.socket, &mut broker_link, || {
            agent_link.connect(monotonic(), broker.address, &DialMode::With(Alpn::Agent)).unwrap();
            Ok(next_event(&mut agent.socket, &mut agent_link))
        });
        assert!(matches!(at_agent, Ok(LinkEvent::Connected { .. })), "{at_agent:?}");

        assert_eq!(broker_link.poll(), None);
        let at_broker = next_event(&mut broker.socket, &mut broker_link);
        assert!(matches!(at_broker, LinkEvent::Connected { .. }), "{at_broker:?}");
    }

    fn next_event(socket: &mut LinkSocket, link: &mut QuicLink) -> LinkEvent {
        let deadline = monotonic() + Duration::from_secs(60);
        loop {
            let now = monotonic();
            assert!(now < deadline);
            socket.receive(now, link).unwrap();
            link.on_timeout(now);
            socket.transmit(now, link);

            if let Some(event) = link.poll() {
                return event;
            }
            sleep_until(now + TURN_EVERY);
        }
    }
}
