//! Which version of a protocol two programs agree on.

use super::*;

/// A failed handshake would tell the old program nothing that an operator could act on.
#[test]
fn an_agent_of_a_retired_protocol_is_told_that_it_is_too_old() {
    for version in [b"strobe-agent/1", b"strobe-agent/4"] {
        let ca = authority();
        let mut pair = Pair::new(&server(&ca), &agent(&ca));
        pair.client.tls.offer_only(Alpn::Agent, version);
        pair.connect(&DialMode::With(Alpn::Agent));

        let last_event = std::iter::from_fn(|| pair.client.poll()).last();
        let Some(LinkEvent::Closed { why, .. }) = last_event else { panic!("{last_event:?}") };
        assert!(why.to_string().contains("too old for this broker"), "{why}");
        assert_eq!(pair.server.poll(), None);
    }
}

#[test]
fn a_broker_without_a_common_protocol_is_reported_as_too_old() {
    let ca = authority();
    let mut pair = Pair::new(&server(&ca), &agent(&ca));
    let old = pair.server.tls.make_server(vec![b"strobe-agent/4".to_vec()]).unwrap();
    pair.server.endpoint.set_server_config(Some(old));
    pair.connect(&DialMode::With(Alpn::Agent));

    let event = pair.client.poll();
    assert!(
        matches!(event, Some(LinkEvent::Closed { why: CloseReason::BrokerTooOld, .. })),
        "{event:?}"
    );
}
