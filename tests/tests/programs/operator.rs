//! What an operator of a cluster is told, by the programs and nothing else.

use crate::copies::site::are_settled;
use crate::support::{Cluster, now};
use nix::sys::signal::Signal;
use std::time::Duration;
use strobe_tests::{Folder, pause, run, wait};

/// What `strobe cluster …` at broker `at` answers, and whether it did it.
fn ask(cluster: &Cluster, at: usize, args: &[&str]) -> (bool, String) {
    let dir = cluster.dir(at);
    let (ok, said, why) = run("strobe", &[&["cluster"], args, &["--dir", &dir]].concat());
    (ok, format!("{said}{why}"))
}

/// Numbers of brokers that are not there, are not heard of, or have left: each answer says which broker,
/// what is the matter with it, and what to do; a broker that was removed does not believe in its day for ever.
#[test]
fn a_broker_that_is_meant_has_to_be_there() {
    let mut cluster = Cluster::start("operator", 3);
    cluster.wait_until_balanced();
    let commands: [&[&str]; 4] =
        [&["transfer-leader", "9"], &["move", "7", "9"], &["drain", "9"], &["remove", "9"]];
    for args in commands {
        let (ok, said) = ask(&cluster, 0, args);
        assert!(!ok && said.contains("no broker 9") && said.contains("only 1, 2, 3"), "{said}");
    }
    let (ok, said) = ask(&cluster, 1, &["add", "--lifetime", "90m"]);
    let join = format!("strobe cluster join {} --token strobe1.", cluster.address(1));
    assert!(ok && said.contains(&join) && said.contains("within 90 min"), "{said}");

    wait("the copies are complete", || {
        are_settled(&cluster.get(0, "/api/strobe/v1/cluster", ""), 3)
    });
    let gone = (cluster.leader() + 1) % 3;
    let (leader, id) = (cluster.leader(), (gone + 1).to_string());
    cluster.kill(gone);
    wait("it is missed", || ask(&cluster, leader, &["doctor"]).1.contains("unreachable"));
    for args in [&["transfer-leader", &id][..], &["move", "7", &id], &["drain", &id]] {
        let (ok, said) = ask(&cluster, leader, args);
        assert!(!ok && said.contains("is unreachable"), "{said}");
        assert!(said.contains(cluster.address(gone)) && said.contains("start it first"), "{said}");
    }
    let (ok, said) = ask(&cluster, leader, &["remove", &id]);
    assert!(ok, "{said}");

    cluster.restart(gone);
    let left = || {
        let (ok, said) = ask(&cluster, gone, &["doctor"]);
        !ok && said.contains("not-a-member") && !said.contains("no-leader")
    };
    wait("it knows that it is no member", left);
    let (ok, said) = ask(&cluster, gone, &["status"]);
    assert!(ok && said.contains("no longer a member"), "{said}");
    let (ok, said) = ask(&cluster, gone, &["move", "7", "1"]);
    assert!(!ok && said.contains("no longer a member of the cluster"), "{said}");

    let (ok, said) = ask(&cluster, leader, &["move", "300", "1"]);
    assert!(!ok && said.contains("0 to 255") && said.contains("`strobe hosts`"), "{said}");

    // Of two voters one is no majority.
    let rest = 3 - gone - leader;
    cluster.kill(rest);
    let old = || ask(&cluster, leader, &["status"]).1.contains("No known leader");
    wait("what is shown is called old", old);
    cluster.kill(leader);
}

/// How soon brokers miss each other is a key: with a heartbeat of 2 s nobody is missed for three of them,
/// where it is 1.5 s else.
#[test]
fn brokers_miss_each_other_as_soon_as_they_are_told_to() {
    let pace = ["--cluster-heartbeat", "2s", "--cluster-election", "4s"];
    let cluster = Cluster::start_with("pace", 3, &pace);
    let leader = cluster.leader();
    // A killed broker would be missed at once, by its closed port.
    let stopped = now();
    cluster.signal((leader + 1) % 3, Signal::SIGSTOP);
    let missed = || ask(&cluster, leader, &["doctor"]).1.contains("unreachable");
    while stopped.elapsed() < Duration::from_secs(3) {
        assert!(!missed(), "after {:?}", stopped.elapsed());
        pause(200);
    }
    wait("it is missed", missed);
    println!("missed after {:?}", stopped.elapsed());
    assert!(Duration::from_secs(4) < stopped.elapsed(), "{:?}", stopped.elapsed());
}

#[test]
fn three_crashes_are_a_finding_and_clean_stops_are_none() {
    let mut cluster = Cluster::alone("crashes");
    for is_crash in [true, false, false, false, true, true] {
        let (ok, said) = ask(&cluster, 0, &["doctor"]);
        assert!(ok, "{said}");
        if is_crash {
            cluster.kill(0);
        } else {
            cluster.stop();
        }
        cluster.restart(0);
    }
    let (ok, said) = ask(&cluster, 0, &["doctor"]);
    assert!(!ok && said.contains("has crashed or been killed 3 times"), "{said}");
    wait("the alert fires", || {
        cluster.get(0, "/api/v2/alerts", "").to_string().contains("BrokerCrashing")
    });
}

/// The only broker can go nowhere, and who is asked to join nobody is told where to look.
#[test]
fn a_broker_alone_is_told_what_it_lacks() {
    let cluster = Cluster::alone("only");
    let (ok, said) = ask(&cluster, 0, &["doctor"]);
    assert!(ok && said.contains("No problems found"), "{said}");
    cluster.init();
    for args in [&["drain", "1"][..], &["remove", "1", "--force"]] {
        let (ok, said) = ask(&cluster, 0, args);
        assert!(!ok && said.contains("the only voter"), "{said}");
        assert!(said.contains("strobe cluster add"), "{said}");
    }
    let other = Cluster::alone("other");
    let token = cluster.join_token(0);
    let (ok, said) = ask(&other, 0, &["join", "127.0.0.1:1", "--token", &token]);
    assert!(
        !ok && said.contains("no reply from 127.0.0.1:1 (UDP); check the address and firewall"),
        "{said}"
    );
}

/// A token that went astray is taken back, of a broker by itself and of a cluster; one that was used cannot be.
#[test]
fn a_token_is_taken_back() {
    let cluster = Cluster::alone("astray");
    let dir = cluster.dir(0);
    let token = |args: &[&str]| {
        let (ok, said, why) = run("strobe", &[&["token"], args, &["--dir", &dir]].concat());
        (ok, format!("{said}{why}").trim().to_owned())
    };
    for is_clustered in [false, true] {
        if is_clustered {
            cluster.init();
        }
        let (ok, secret) = token(&["create"]);
        assert!(ok, "{secret}");
        let (ok, said) = token(&["revoke", &secret]);
        assert!(ok && said.contains("The token is revoked"), "{said}");
        let folder = Folder::new("astray-agent");
        let agent = ["--broker", cluster.address(0), "--token", &secret, "--dir", folder.text()];
        let (ok, _, why) = run("strobe-agent", &agent);
        assert!(!ok && why.contains("token"), "{why}");
    }
    let (ok, said) = token(&["revoke", "nonsense"]);
    assert!(!ok && said.contains("token"), "{said}");
}

#[test]
fn a_broker_that_has_just_joined_adds_the_next_one_or_asks_for_a_moment() {
    let mut cluster = Cluster::start("just-joined", 1);
    cluster.grow("just-joined");
    wait("it prints a join command", || {
        let (ok, said) = ask(&cluster, 1, &["add"]);
        assert!(ok || said.contains("still joining"), "{said}");
        ok
    });
}
