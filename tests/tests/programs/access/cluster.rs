//! Users, keys and sessions across restarts, in a cluster, and at a broker that is cut off.

use crate::access::client::{HttpClient, repeat};
use crate::access::support::{TestStrobe, until_available};
use strobe_tests::wait;

const READ: &str = "live/grant";

/// Returns a client with the same credentials for another broker.
fn at(strobe: &TestStrobe, client: &HttpClient) -> HttpClient {
    HttpClient { headers: client.headers.clone(), ..strobe.http.clone() }
}

fn wait_for_status(all: &[TestStrobe], client: &HttpClient, status: u16) {
    for strobe in all {
        repeat(|| at(strobe, client).get(READ), |answer| answer.status == status);
    }
}

#[test]
fn every_broker_lets_in_the_same_people_even_while_it_is_cut_off() {
    let mut all = TestStrobe::start_cluster("same-people", &[]);
    all[0].add_user("on-call", "operator", "");
    let key = all[2].with_key(&all[1].create_key("grafana", "viewer", ""));
    let earlier = all[1].sign_in("on-call");
    wait_for_status(&all, &key, 200);
    wait_for_status(&all, &earlier, 200);

    // Two of the three forward this, and the rights and the name go along.
    for (strobe, comment) in all.iter().zip(["first", "second", "third"]) {
        let silence =
            [("filter", "a=b"), ("duration", "1h"), ("comment", comment), ("by", "typed")];
        assert_eq!(at(strobe, &key).post("silences", &silence).status, 403);
        until_available(|| at(strobe, &earlier).post("silences", &silence));
    }
    let silences = key.json("/api/v2/silences");
    let silences = silences.as_array().expect("a list");
    assert!(3 <= silences.len() && silences.iter().all(|one| one["createdBy"] == "on-call"));

    // The last broker is alone now, and is even restarted before it can tell anybody.
    all[..2].iter_mut().for_each(|strobe| strobe.broker.kill());
    let (earlier, later) = (at(&all[2], &earlier), all[2].sign_in("on-call"));
    let statuses = || [&key, &later, &earlier].map(|client| client.get(READ).status);
    assert_eq!(statuses(), [200, 200, 200]);
    earlier.post("sign-out", &[]).json();
    assert_eq!(statuses(), [200, 200, 401]);
    all[2].broker.kill();
    all[2].restart();
    assert_eq!(statuses(), [200, 200, 401]);

    all[..2].iter_mut().for_each(TestStrobe::restart);
    wait_for_status(&all, &earlier, 401);
    wait_for_status(&all, &later, 200);

    // The restart has lost the record of the later session. Using it lists it again, so it can be ended.
    let id = later.json("whoami")["session"].as_str().expect("an id").to_owned();
    repeat(|| all[0].owner("POST", "sessions/end", &[("id", &id)]), |answer| answer.status == 200);
    wait_for_status(&all, &later, 401);

    let revoke = || all[0].owner("POST", "keys/revoke", &[("name", "grafana")]);
    repeat(revoke, |answer| answer.status == 404);
    wait_for_status(&all, &key, 401);
}

#[test]
fn a_key_is_refused_only_once_the_cluster_has_confirmed_that_it_is_unknown() {
    let mut all = TestStrobe::start_cluster("new-keys", &[]);
    let query = "/api/v1/query?query=1";
    let verdict =
        |client: &HttpClient| repeat(|| client.get(query), |answer| answer.status != 503).status;

    // The broker is asked before it has had the time to read its copy again.
    let mut key = String::new();
    for number in 0..6 {
        key = all[number % 2].create_key(&format!("key-{number}"), "viewer", "");
        assert_eq!(verdict(&all[2].http.with_key(&key)), 200);
    }

    let with_ending =
        |ending: &str| all[2].http.with_key(&format!("{}{ending}", key.split_at(key.len() - 8).0));
    let (invalid, unheard_of) = (with_ending("00000000"), with_ending("11111111"));
    assert_eq!(verdict(&invalid), 401);
    all[..2].iter_mut().for_each(|strobe| strobe.broker.kill());
    let known = all[2].http.with_key(&key);
    assert_eq!(
        [known, invalid, unheard_of].map(|client| client.get(query).status),
        [200, 401, 503]
    );
}

#[test]
fn a_founder_keeps_its_accounts() {
    let mut founder = TestStrobe::start("founder", &[]);
    founder.add_user("reader", "viewer", "");
    let session = founder.sign_in("reader");
    founder.broker.kill();
    founder.restart();
    assert_eq!(session.get(READ).status, 200);

    let member = TestStrobe::start("member", &[]);
    founder.command(&["cluster", "init", "--address", &founder.quic]).expect("a cluster of one");
    wait("the broker joins", || {
        let Ok(token) = founder.command(&["cluster", "token"]) else { return false };
        let join = ["cluster", "join", &founder.quic, "--address", &member.quic, "--token", &token];
        member.command(&join).is_ok()
    });

    assert_eq!([session, founder.sign_in("reader")].map(|one| one.get(READ).status), [200; 2]);
}
