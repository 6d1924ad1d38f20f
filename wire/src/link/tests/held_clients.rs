//! Clients that connect before the link's owner is ready.

use super::*;

#[test]
fn held_clients_are_reported_a_few_a_turn_with_what_they_have_sent() {
    const CROWD: usize = 20;
    let mut pair = holding_pair(CROWD);
    for _ in 0..CROWD {
        let conn = connect_held(&mut pair);
        let stream = pair.client.open(conn).unwrap();
        pair.client.send(conn, stream, &mut [Bytes::from(vec![7; 100])]).unwrap();
    }
    let end = pair.now + Duration::from_secs(20);
    pair.until(30, |pair| (end <= pair.now).then_some(()));
    assert_eq!((pair.server.poll(), pair.client.poll()), (None, None));

    pair.server.release_clients();
    let mut bytes_by_turn = Vec::new();
    while pair.server.is_handshaking() {
        assert!(pair.server.timeout().is_some_and(|at| at <= pair.now));
        pair.server.on_timeout(pair.now);

        let mut bytes = 0;
        while let Some(event) = pair.server.poll() {
            if let LinkEvent::Readable { conn, stream } = event {
                bytes += drain(&mut pair.server, conn, stream);
            }
        }
        bytes_by_turn.push(bytes);
    }
    assert_eq!(bytes_by_turn, [800, 800, 400]);
}

#[test]
fn clients_that_give_up_while_held_leave_nothing_behind() {
    const ROOM: usize = 4;
    let mut pair = holding_pair(ROOM);
    let waiting = connect_held(&mut pair);
    for _ in 0..10 * ROOM {
        let conn = connect_held(&mut pair);
        pair.client.close(pair.now, conn, "no welcome");
        pair.until(10, |pair| {
            (pair.server.connections() + pair.client.connections() == 2).then_some(())
        });
        assert!(pair.server.accept_queue.held.len() <= 2 * ROOM);
    }

    pair.server.release_clients();
    pair.connected_at_server();
    assert_eq!((pair.server.poll(), pair.server.is_handshaking()), (None, false));
    assert!(pair.client.rtt(waiting).is_some());
}

#[test]
fn a_held_client_is_still_refused_for_its_role() {
    let mut pair = holding_pair(4);
    pair.connect(&DialMode::With(Alpn::Viz));
    pair.until(10, |pair| (!pair.server.accept_queue.held.is_empty()).then_some(()));

    pair.server.release_clients();
    assert!(pair.closed_at_client().contains("cannot act as"));
}

fn holding_pair(connections_max: usize) -> Pair {
    let ca = authority();
    let sized = |config| LinkConfig { connections_max, ..config };
    let mut pair = Pair::new(&sized(server(&ca)), &sized(agent(&ca)));
    pair.server.hold_clients();
    pair
}

/// Dials, and waits until the handshake is over at both ends.
fn connect_held(pair: &mut Pair) -> ConnId {
    let newest = |pair: &Pair| pair.server.accept_queue.held.back().copied();
    let before = newest(pair);
    let conn = pair.connect(&DialMode::With(Alpn::Agent));
    pair.until(10, |pair| (newest(pair) != before).then_some(()));
    assert!(matches!(pair.client.poll(), Some(LinkEvent::Connected { .. })));
    conn
}
