//! A derived `Debug` printed private keys and the secrets of tokens.

use super::*;
use crate::enrol::EnrolmentClient;

#[test]
fn an_enrolment_is_printed_without_its_key() {
    let config = LinkConfig {
        identity: None,
        side: LinkSide::Agent,
        connections_max: 1,
        whole_datagrams: true,
        wall_s: NOW_S,
        seed: None,
        accept: None,
    };
    let Pair { now, mut client, .. } = Pair::new(&config, &config);
    let token = EnrolmentToken::create([1; 32]).unwrap();
    let subject = CertificateSubject { host: HostId(1), role: CertificateRole::Agent };
    let enrolment = EnrolmentClient::begin(
        now,
        &mut client,
        Pair::server_addr(),
        token,
        subject,
        crate::pki::CertificateRequest::generate().unwrap(),
    )
    .unwrap();

    // A key in DER begins with the tag of a sequence.
    assert!(!format!("{enrolment:?}").contains("[48, "));
}

#[test]
fn messages_are_printed_without_their_secrets() {
    let secret = || vec![222; 4];
    for message in [
        ControlMessage::Enrol { secret: secret(), host: 1, role: String::new(), csr: Vec::new() },
        ControlMessage::ReleasedJoin { secret: secret(), address: String::new(), disk: 1 },
        ControlMessage::Join {
            secret: secret(),
            address: String::new(),
            disk: 1,
            features: vec![],
        },
        ControlMessage::AskTerms { secret: secret() },
        ControlMessage::Joined { cluster: 1, broker: 1, key: secret(), ca: Vec::new() },
    ] {
        assert!(!format!("{message:?}").contains("222"), "{message:?}");
    }
}

#[test]
fn an_accepting_side_is_printed_without_its_secret() {
    let config = AcceptConfig { secret: [222; 32], grace_s: 1 };
    assert!(!format!("{config:?}").contains("222"), "{config:?}");
}
