//! "Port unreachable" ends a watched connection, unless the peer then answers.

use super::*;

#[test]
fn a_peer_whose_port_is_closed_is_left_within_a_few_round_trips() {
    let (mut pair, conn) = connected_pair();
    pair.client.watch_port(conn);
    pair.loss_percent = 100;

    // Each ping is refused in its turn.
    let reported_at = pair.now;
    let why = pair.until(1, |pair| {
        pair.client.on_port_unreachable(pair.now, Pair::server_addr());
        match pair.client.poll()? {
            LinkEvent::Closed { why, .. } => Some(why),
            other => panic!("{other:?}"),
        }
    });
    assert_eq!(why, CloseReason::PortClosed);
    assert!(pair.now - reported_at < Duration::from_millis(150));
}

#[test]
fn a_report_that_is_forged_or_about_another_peer_ends_nothing() {
    let other_port = SocketAddr::new(Pair::server_addr().ip(), 7802);
    for (is_watched, remote, loss_percent) in
        [(true, Pair::server_addr(), 0), (true, other_port, 100), (false, Pair::server_addr(), 100)]
    {
        let (mut pair, conn) = connected_pair();
        if is_watched {
            pair.client.watch_port(conn);
        }
        pair.loss_percent = loss_percent;

        pair.client.on_port_unreachable(pair.now, remote);
        let end = pair.now + Duration::from_secs(1);
        pair.until(10, |pair| (end <= pair.now).then_some(()));
        assert!(pair.client.poll().is_none(), "{is_watched} {remote}");
    }
}

/// The kernel reports an error by failing the next call, which may be a send to somebody else.
#[test]
fn the_kernels_report_reaches_the_link_and_costs_no_other_datagram() {
    for (any, loopback) in
        [("0.0.0.0:0", "127.0.0.1:0"), ("[::]:0", "[::1]:0"), ("[::]:0", "127.0.0.1:0")]
    {
        let listener = || std::net::UdpSocket::bind(loopback).unwrap();
        let (closed, open) = (listener().local_addr().unwrap(), listener());
        let config = SocketConfig {
            bind: any.parse().unwrap(),
            offload: OffloadMode::Auto,
            batch: 3,
            kernel_bytes: 0,
        };
        let mut socket = LinkSocket::bind(&config).unwrap();
        socket.collect_errors();

        let Pair { mut client, now, .. } = connected_pair().0;
        let dial = DialMode::With(Alpn::Agent);
        let conn = client.connect(now, closed, &dial).unwrap();
        client.watch_port(conn);
        client.connect(now, open.local_addr().unwrap(), &dial).unwrap();
        socket.transmit(now, &mut client);
        socket.receive(now, &mut client).unwrap();
        socket.report_closed_ports(now, &mut client);

        open.set_read_timeout(Some(strobe_test_support::WAIT_LIMIT)).unwrap();
        assert!(1000 < open.recv(&mut [0; 2000]).unwrap());
        client.on_timeout(now + Duration::from_secs(1));
        let is_ended = |event| matches!(event, LinkEvent::Closed { conn: ended, why } if ended == conn && why == CloseReason::PortClosed);
        assert!(std::iter::from_fn(|| client.poll()).any(is_ended), "{any} to {loopback}");
    }
}

/// Returns a pair whose handshake is over, and the client's connection.
fn connected_pair() -> (Pair, ConnId) {
    let ca = authority();
    let mut pair = Pair::new(&server(&ca), &agent(&ca));
    let conn = pair.connect(&DialMode::With(Alpn::Agent));
    let quiet_at = pair.now + Duration::from_millis(300);
    pair.until(10, |pair| (quiet_at <= pair.now && pair.flying.is_empty()).then_some(()));
    assert!(matches!(pair.client.poll(), Some(LinkEvent::Connected { .. })));
    (pair, conn)
}
