//! Which version of a protocol old and new programs agree on.

use super::*;
use crate::message::{ALPN_AGENT_FIRST, is_previous, packed_schema};
use crate::schema::Schema;
use std::process::Command;

/// A rolling upgrade: a program of before is an agent all the same, and is told nothing that it does not know.
#[test]
fn both_ends_know_whether_both_are_new() {
    for old in [false, true] {
        let ca = authority();
        let mut pair = Pair::new(&server(&ca), &agent(&ca));
        if old {
            pair.client.tls.offer_only(Alpn::Agent, ALPN_AGENT_FIRST);
        }
        let conn = pair.connect(&DialMode::With(Alpn::Agent));
        let (at_server, alpn, _) = pair.connected_at_server();
        assert_eq!(alpn, Alpn::Agent);
        assert_eq!(pair.server.knows_fleet_config(at_server), !old);
        assert_eq!(pair.client.knows_fleet_config(conn), !old);
        assert_eq!(pair.client.knows_clocks(conn), !old);
        assert!(!pair.client.knows_origin(conn));
    }
}

#[test]
fn schemas_are_packed_only_for_a_peer_that_reads_them() {
    let packed = packed_schema::pack(&Schema { section: "net".to_owned(), columns: Vec::new() });
    for version in [&b"strobe-agent/5"[..], b"strobe-agent/4", b"strobe-agent/3"] {
        let ca = authority();
        let mut pair = Pair::new(&server(&ca), &agent(&ca));
        pair.client.tls.offer_only(Alpn::Agent, version);
        let conn = pair.connect(&DialMode::With(Alpn::Agent));
        pair.connected_at_server();

        let sent = pair.client.frame_writer(conn).schema_message(packed.clone());
        assert_eq!(sent == packed, version.ends_with(b"5"));
        assert!(pair.client.knows_clocks(conn));
    }
}

#[test]
fn an_origin_is_spoken_only_between_a_new_viz_and_a_new_broker() {
    for (old_viz, old_broker) in [(false, false), (true, false), (false, true)] {
        let ca = authority();
        let identity = ca.issue(&subject(CertificateRole::Viz), NOW_S, LIFETIME_S).unwrap();
        let mut pair = Pair::new(&server(&ca), &config(LinkSide::Viz, Some(identity)));
        if old_viz {
            pair.client.tls.offer_only(Alpn::Viz, b"strobe-viz/1");
        }
        if old_broker {
            let old = pair.server.tls.make_server(vec![b"strobe-viz/1".to_vec()]).unwrap();
            pair.server.endpoint.set_server_config(Some(old));
        }

        let conn = pair.connect(&DialMode::With(Alpn::Viz));
        let (at_server, alpn, _) = pair.connected_at_server();
        assert_eq!(alpn, Alpn::Viz);
        assert!(matches!(pair.client.poll(), Some(LinkEvent::Connected { alpn: Alpn::Viz, .. })));
        let known = [pair.client.knows_origin(conn), pair.server.knows_origin(at_server)];
        assert_eq!(known, [!old_viz && !old_broker; 2], "{old_viz} {old_broker}");
    }
}

/// Runs itself again in a process of its own, since the variable would affect the other tests.
#[test]
fn the_previous_release_offers_only_the_first_versions() {
    if std::env::var_os("STROBE_TEST_PREVIOUS").is_some() {
        assert_eq!(Alpn::Viz.protocols() == [b"strobe-viz/1"], is_previous());
        assert_eq!(Alpn::Agent.protocols() == [b"strobe-agent/1"], is_previous());
        return;
    }

    let child = Command::new(std::env::current_exe().unwrap())
        .arg("the_previous_release_offers_only_the_first_versions")
        .env("STROBE_TEST_PREVIOUS", "1")
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&child.stdout);
    assert!(printed.contains("ok. 1 passed"), "{printed}");
}
