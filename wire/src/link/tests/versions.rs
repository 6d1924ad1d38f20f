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

        let why = pair.closed_at_client();
        assert!(why.contains("too old for this broker"), "{why}");
    }
}

#[test]
fn a_broker_without_a_common_protocol_is_reported_as_too_old() {
    let ca = authority();
    let mut pair = Pair::new(&server(&ca), &agent(&ca));
    let old = pair.server.tls.make_server(vec![b"strobe-agent/4".to_vec()]).unwrap();
    pair.server.endpoint.set_server_config(Some(old));
    pair.connect(&DialMode::With(Alpn::Agent));

    assert_eq!(pair.closed_at_client(), CloseReason::BrokerTooOld.to_string());
}
