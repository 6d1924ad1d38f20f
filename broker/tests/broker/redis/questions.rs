//! An operator's questions to hosts.

use crate::peer::{Peer, enrol, hello, row};
use crate::redis::support::{dir, start, wall_ms};
use std::time::Duration;
use strobe_broker::control;
use strobe_wire::ids::HostId;
use strobe_wire::message::{ApiRequest, ControlMessage, encode};

/// If answers were matched by their id alone, one host could speak for another.
#[test]
fn only_the_host_that_was_asked_can_answer() {
    let (dir, wait) = (dir("questions"), Duration::from_secs(60));
    let broker = start(&dir, "local");
    let [mut asked, mut other] = [(HostId(1), "a"), (HostId(2), "b")].map(|(host, name)| {
        let identity = enrol(&broker, &broker.enrolment_token(wait).unwrap(), host).unwrap();
        Peer::begin(&broker, &identity, hello(host, name)).0
    });
    let request = ApiRequest {
        method: "POST".into(),
        path: "/api/strobe/v1/ask".into(),
        query: "host=a&what=top".into(),
        ..ApiRequest::default()
    };

    let response = std::thread::scope(|scope| {
        let operator = scope.spawn(|| control::ask(&dir, request, wait).unwrap());
        let Some(ControlMessage::Ask { id, .. }) = asked.message(wait) else { panic!("not asked") };

        for (peer, host, text) in [(&mut other, HostId(2), "of b"), (&mut asked, HostId(1), "of a")]
        {
            peer.send(encode(&ControlMessage::Answer { id, good: true, text: text.into() }));
            // The acknowledgement shows that the answer before it has been read.
            peer.frame(&row(host, 1, wall_ms()));
            peer.acked(1);
        }
        operator.join().unwrap()
    });
    assert_eq!(String::from_utf8(response.body).unwrap().trim(), "of a");

    broker.stop();
}
