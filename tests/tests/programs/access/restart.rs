//! What was revoked while a broker was down does not work there after its restart.

use crate::access::client::{HttpAnswer, HttpClient, repeat};
use crate::access::support::{PASSWORD, StrobeSetup, TestStrobe, until_available};
use nix::sys::signal::Signal;
use strobe_tests::Process;

const READ: &str = "live/grant";

/// A key may be revoked while a broker is down, which learns of that only from the leader.
#[test]
fn a_restarted_broker_catches_up_before_it_accepts_credentials() {
    check_restart(TestStrobe::start("catch-up", &[]), "catch-up-peer");
}

#[test]
fn a_separate_dashboard_waits_for_its_broker_to_catch_up() {
    let setup = StrobeSetup { viz_args: Some(&[]), ..StrobeSetup::default() };
    check_restart(TestStrobe::start_with("catch-up-apart", &setup), "catch-up-apart-peer");
}

fn check_restart(first: TestStrobe, name: &str) {
    let [mut first, others @ ..] = first.into_cluster(name);
    let revoked_key = first.with_key(&first.create_key("revoked", "viewer", ""));
    first.add_user("leaver", "viewer", "");
    first.add_user("stayer", "viewer", "");
    let removed_user = first.sign_in("leaver");
    let ended_session = first.sign_in("stayer");

    first.broker.kill();
    for (path, name) in [("keys/revoke", "revoked"), ("users/remove", "leaver")] {
        repeat(|| others[0].owner("POST", path, &[("name", name)]), |answer| answer.status == 404);
    }
    until_available(|| others[0].owner("POST", "sessions/end", &[("user", "stayer")])).json();
    let new_key = first.http.with_key(&others[0].create_key("new", "viewer", ""));

    // The others are frozen until the requests are under way, so the broker cannot catch up before them by luck.
    others.iter().for_each(|other| other.broker.signal(Signal::SIGSTOP));
    first.broker = Process::start_logged(&mut first.command_line, &first.folder.path().join("log"));
    repeat(|| first.owner("GET", "/-/ready", &[]), |answer| answer.status == 200);
    let sign_in = || first.http.post("sign-in", &[("name", "leaver"), ("password", PASSWORD)]);
    let clients: [&HttpClient; 4] = [&revoked_key, &removed_user, &ended_session, &new_key];
    let statuses = std::thread::scope(|scope| {
        let reads = clients.map(|client| scope.spawn(|| first_status(|| client.get(READ))));
        let sign_in = scope.spawn(|| first_status(sign_in));
        strobe_tests::pause(HEAD_START_MS);
        others.iter().for_each(|other| other.broker.signal(Signal::SIGCONT));
        (reads.map(|read| read.join().expect("no panic")), sign_in.join().expect("no panic"))
    });
    assert_eq!(statuses, ([401, 401, 401, 200], 401));
}

/// Returns the status of the first answer that is the broker's verdict.
fn first_status(request: impl Fn() -> HttpAnswer) -> u16 {
    repeat(request, |answer| !matches!(answer.status, 0 | 502..=504)).status
}

/// Time for a dashboard to reconnect. The test passes with any value well below the wait for a quorum.
const HEAD_START_MS: u64 = 2000;
