//! An agent that was killed between the broker's answer and saving its certificate had spent its token.

use crate::access::support::TestStrobe;
use crate::logs::harness::LogAgent;
use std::fs;
use strobe_tests::{Folder, pause, wait};

#[test]
fn a_single_broker_accepts_a_repeat_from_the_same_key() {
    check(&TestStrobe::start("enrolment", &[]));
}

#[test]
fn a_cluster_accepts_a_repeat_from_the_same_key() {
    let cluster = TestStrobe::start_cluster("enrolment", &[]);
    // A broker asks new members for their features once a second.
    pause(3000);
    check(&cluster[0]);
}

#[expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]
fn check(strobe: &TestStrobe) {
    let folder = Folder::new("enrolment");
    let mut agent =
        LogAgent::without_logs(&folder.path().join("web"), &strobe.quic, strobe.dir().as_ref());
    let file = |name: &str| folder.path().join("web/state").join(name);
    let fail_with = |agent: &mut LogAgent, text: &str| {
        agent.program.start();
        wait("the agent gives up", || !agent.program.process().is_running());
        assert!(agent.program.output().lines().last().unwrap().contains(text));
    };

    // A directory in the way of the certificate ends the agent at just that moment.
    fs::create_dir_all(file("identity.pem.new")).unwrap();
    fail_with(&mut agent, "identity.pem");
    fs::remove_dir(file("identity.pem.new")).unwrap();
    let request = fs::read(file("enrolment.pem")).unwrap();

    fs::remove_file(file("enrolment.pem")).unwrap();
    fail_with(&mut agent, "token");

    fs::write(file("enrolment.pem"), &request).unwrap();
    agent.program.start();
    wait("the host is listed", || strobe.owner("GET", "hosts", &[]).text.contains("fresh"));
    assert!(!file("enrolment.pem").exists());
    agent.program.stop();

    wait("it is revoked", || strobe.command(&["hosts", "revoke", "web"]).is_ok());
    fs::remove_file(file("identity.pem")).unwrap();
    fs::write(file("enrolment.pem"), &request).unwrap();
    fail_with(&mut agent, "token");
}
