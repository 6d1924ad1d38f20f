//! By default a cluster acknowledges from two disks, and what a sender repeats meanwhile counts once.

use super::site::{Acknowledged, CopySite};
use crate::access::client::{HttpClient, encode_form, now_ms};
use crate::support::redis::Server;
use crate::support::{Broker, Cluster};
use nix::sys::signal::Signal;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_tests::{reserve_address, wait};

fn await_two_disks(site: &CopySite, at: usize) {
    site.await_copies(at, 3);
    wait("all wait for their partners", || {
        let overview = site.cluster.get(at, "/api/strobe/v1/cluster", "");
        (0..3).all(|member| overview["members"][member]["copy"]["is_awaited"] == true)
    });
}

#[test]
fn a_disk_that_is_lost_right_after_an_acknowledgement_costs_nothing() {
    let mut site = CopySite::start("two-disks", ["rack=a", "rack=b", "rack=c"]);
    await_two_disks(&site, 0);
    let gone = usize::try_from(now_ms() % 3).unwrap();
    let stays = (gone + 1) % 3;
    let id = site.id(gone);

    let mut sent = Acknowledged::new();
    sent.send_to_each(&site.http);
    site.cluster.lose(gone);
    site.remove(stays, &id);

    wait("the recovery has ended", || {
        site.command(stays, "cluster copies --forget-losses");
        site.warnings(stays) == ["", ""]
    });
    site.assert_has(stays, &sent);
}

/// Redis gets samples only when they are sealed, and logs only with `wal+redis`.
#[test]
fn with_redis_logs_and_new_samples_keep_their_second_disk() {
    let mut site = CopySite::start("two-disks-redis", ["rack=a", "rack=b", "rack=c"]);
    await_two_disks(&site, 0);
    let redis = Server::start();
    site.command(0, &format!("cluster share {} --import", redis.url()));
    wait("all use Redis", || {
        let overview = site.cluster.get(0, "/api/strobe/v1/cluster", "");
        (0..3).all(|member| overview["members"][member]["vitals"]["redis"]["connected"] == true)
    });
    for count in [1, 2] {
        site.command(0, &format!("cluster copies {count}"));
        strobe_tests::pause(3_000);
    }
    await_two_disks(&site, 0);
    let id = site.id(2);

    let mut sent = Acknowledged::new();
    sent.send_to_each(&site.http);
    let lines = json!({"team": "a"});
    assert_eq!(HttpClient::new(&site.http[2]).store_here(&lines, now_ms(), &["a"; 7]).status, 200);
    site.cluster.lose(2);

    let query = encode_form(&[("query", r#"sum(count_over_time({team="a"}[1h]))"#)]);
    let await_lines = |site: &CopySite| {
        HttpClient::new(&site.http[0]).wait_for(&format!("/loki/api/v1/query?{query}"), |answer| {
            answer["data"]["result"][0]["value"][1] == "7"
        });
    };
    await_lines(&site);
    assert!(site.warnings(0)[0].contains("is missing"), "{:?}", site.warnings(0));

    site.remove(0, &id);
    site.await_copies(0, 2);
    assert!(site.warnings(0)[0].contains("may have been lost"), "{:?}", site.warnings(0));
    await_lines(&site);
    sent.assert_at(&site.http[0]);
}

/// Documents without an `_id` have nothing by which the store would recognise them.
#[test]
fn a_broker_without_partners_refuses_for_a_minute_and_stores_a_repeated_push_once() {
    let site = CopySite::start("no-partner", ["rack=a", "rack=b", "rack=c"]);
    await_two_disks(&site, 0);
    let http = HttpClient::new(&site.http[0]);
    assert_eq!(http.get("/-/writable").status, 200);

    let time_ms = now_ms();
    let push = || http.store_here(&json!({"team": "a"}), time_ms, &["same"; 100]).status;
    [1, 2].into_iter().for_each(|at| site.cluster.signal(at, Signal::SIGSTOP));
    assert_eq!(push(), 503);
    wait("the probe fails", || http.get("/-/writable").status == 503);
    assert_eq!(http.get("/-/ready").status, 200);
    assert_eq!([push(), push()], [503; 2]);

    // It goes on alone, although it has no quorum either.
    strobe_tests::pause(30_000);
    wait("it acknowledges from its own disk", || push() == 200);
    assert_eq!(http.get("/-/writable").status, 200);
    assert_eq!(push(), 200);

    [1, 2].into_iter().for_each(|at| site.cluster.signal(at, Signal::SIGCONT));
    let query = encode_form(&[("query", r#"sum(count_over_time({team="a"}[1h]))"#)]);
    let answer = http
        .wait_for(&format!("/loki/api/v1/query?{query}"), |answer| answer["warnings"].is_null());
    assert_eq!(answer["data"]["result"][0]["value"][1], "200");
}

/// No other partner can be found, so a pause would gain nothing.
#[test]
fn in_a_cluster_of_two_the_survivor_refuses_no_push() {
    let addresses = [(); 2].map(|()| reserve_address());
    let start = |at: usize| {
        let program = ["strobe", "up", "--no-agent", "--listen", &addresses[at]];
        let mut broker =
            Broker::before_its_start(&format!("pair-{at}"), reserve_address(), &program);
        broker.begin();
        broker
    };
    let mut site = CopySite {
        cluster: Cluster::made_of((0..2).map(start).collect()),
        http: addresses.to_vec(),
    };
    wait("it waits for its partner", || {
        site.cluster.get(0, "/api/strobe/v1/cluster", "")["members"][0]["copy"]["is_awaited"]
            == true
    });

    site.cluster.kill(1);
    let answer =
        HttpClient::new(&site.http[0]).store_here(&json!({"team": "a"}), now_ms(), &["one"]);
    assert_eq!(answer.status, 200, "{answer:?}");
    site.await_text(0, "cluster remove 2", "the cluster has no leader");
}

/// A broker that stops answers every push that it has stored, or its sender would repeat that at another.
#[test]
fn clean_restarts_under_load_double_nothing() {
    let mut site = CopySite::start("clean-restarts", ["rack=a", "rack=b", "rack=c"]);
    await_two_disks(&site, 0);
    let clients = Vec::from_iter(site.http.iter().map(|address| HttpClient::new(address)));
    let is_over = AtomicBool::new(false);
    let send = |sender: usize| {
        let mut answers = Vec::new();
        for http in
            clients.iter().cycle().skip(sender).take_while(|_| !is_over.load(Ordering::Relaxed))
        {
            answers.push(http.store_here(&json!({"team": "a"}), now_ms(), &["same"]));
            strobe_tests::pause(2);
        }
        answers
    };

    let answers: Vec<_> = std::thread::scope(|scope| {
        let senders = [0, 1, 2, 3].map(|sender| scope.spawn(move || send(sender)));
        for (at, http) in clients.iter().enumerate() {
            site.cluster.signal(at, Signal::SIGTERM);
            wait("it has stopped", || http.get("/-/healthy").status == 0);
            site.cluster.kill(at);
            site.cluster.restart(at);
            await_two_disks(&site, at);
        }
        is_over.store(true, Ordering::Relaxed);
        senders.into_iter().flat_map(|sender| sender.join().unwrap()).collect()
    });

    let query = encode_form(&[("query", r#"sum(count_over_time({team="a"}[1h]))"#)]);
    let answer = clients[0]
        .wait_for(&format!("/loki/api/v1/query?{query}"), |answer| answer["warnings"].is_null());
    let stored: usize = answer["data"]["result"][0]["value"][1].as_str().unwrap().parse().unwrap();

    // On a busy machine, a change of partner may outlast the wait of a push that is stored.
    let acknowledged = answers.iter().filter(|answer| answer.status == 200).count();
    let uncopied = answers.iter().filter(|answer| answer.text.contains("two disks")).count();
    assert!(
        (acknowledged..=acknowledged + uncopied).contains(&stored),
        "{stored} of {acknowledged}, {uncopied}"
    );
}
