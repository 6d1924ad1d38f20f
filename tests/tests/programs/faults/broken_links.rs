//! Real brokers and agents against a model of the fleet, at every step while a link is broken.
//!
//! The model is that all hosts live, and that each loses one network interface right after the cut. Every broker's answer
//! must then agree with it, or warn:
//!
//! - no host has ever been reported as down, whatever the warnings;
//! - each host has a sample of the last [`FRESH_S`] seconds;
//! - the lost interface is not counted after [`ENDED_AFTER`].
//!
//! The brokers that reach all others must also stop warning, so that they cannot pass by always doing so.

use super::network::cut_one_way;
use crate::support::network::Reach;
use crate::support::{Agents, Cluster, now};
use std::time::Duration;
use strobe_test_support::few_or_all;
use strobe_tests::{escape, pause, wait};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum BrokenLink {
    LeaderToFollower,
    FollowerToLeader,
    LeaderAndFollower,
    Followers,
    FollowerAndBrokers,
    AgentsAndOneBroker,
    AgentsAndTwoBrokers,
}

/// What one broker says of the fleet.
#[derive(Debug)]
struct FleetAnswer {
    down_hosts: usize,
    fresh_hosts: usize,
    interfaces: usize,
    has_warning: bool,
}

#[test]
fn every_answer_is_right_or_warns_while_brokers_miss_each_other() {
    use BrokenLink::{
        FollowerAndBrokers, FollowerToLeader, Followers, LeaderAndFollower, LeaderToFollower,
    };
    let links =
        [LeaderAndFollower, FollowerAndBrokers, LeaderToFollower, FollowerToLeader, Followers];
    check("broken-peers", &links[..few_or_all(1, links.len())]);
}

#[test]
fn every_answer_is_right_or_warns_while_agents_miss_brokers() {
    let links = [BrokenLink::AgentsAndTwoBrokers, BrokenLink::AgentsAndOneBroker];
    check("broken-agents", &links[..few_or_all(1, links.len())]);
}

fn check(name: &str, links: &[BrokenLink]) {
    let cluster = Cluster::behind_relays(name, 3);
    let agents = Agents::start(&cluster, HOSTS);
    let mut interfaces = vec!["eth0", "eth1", "eth2", "eth3", "eth4", "eth5"];
    agents.set_interfaces(&interfaces);

    for link in links {
        cluster.wait_until_balanced();
        wait("every broker answers in full", || {
            (0..3).all(|at| is_complete(&ask(&cluster, at), interfaces.len()))
        });

        let connected = cut(&cluster, *link);
        interfaces.pop();
        agents.set_interfaces(&interfaces);
        judge_steps(&cluster, *link, &connected, interfaces.len());
        cluster.heal();
    }

    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();
    cluster.judge(agents);
}

/// Breaks a link. Returns the brokers that still reach all others.
fn cut(cluster: &Cluster, link: BrokenLink) -> Vec<usize> {
    let leader = cluster.leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let follower = followers.into_iter().max_by_key(|at| cluster.sessions(*at)).expect("two");
    let third = 3 - leader - follower;

    let cut_both_ways = |one, other| {
        cut_one_way(cluster, one, other);
        cut_one_way(cluster, other, one);
    };
    match link {
        BrokenLink::LeaderToFollower => cut_one_way(cluster, leader, follower),
        BrokenLink::FollowerToLeader => cut_one_way(cluster, follower, leader),
        BrokenLink::LeaderAndFollower => cut_both_ways(leader, follower),
        BrokenLink::Followers => cut_both_ways(follower, third),
        BrokenLink::FollowerAndBrokers => cluster.isolate(follower, Reach::All),
        BrokenLink::AgentsAndOneBroker => cluster.hide_from_agents(follower),
        BrokenLink::AgentsAndTwoBrokers => {
            cluster.hide_from_agents(follower);
            cluster.hide_from_agents(third);
        }
    }

    match link {
        BrokenLink::AgentsAndOneBroker | BrokenLink::AgentsAndTwoBrokers => vec![0, 1, 2],
        BrokenLink::Followers => vec![leader],
        BrokenLink::FollowerAndBrokers => vec![],
        _ => vec![third],
    }
}

/// Each broker has a thread, since a query across the broken link waits for its timeout.
fn judge_steps(cluster: &Cluster, link: BrokenLink, connected: &[usize], interfaces: usize) {
    let cut_at = now();
    let length = Duration::from_secs(few_or_all(25, 130));
    let judge = |at: usize| {
        let mut has_recovered = !connected.contains(&at);
        let mut step = String::new();
        while cut_at.elapsed() < length {
            let since = cut_at.elapsed();
            let answer = ask(cluster, at);
            step = format!("{link:?}, broker {}, after {since:?}: {answer:?}", at + 1);

            assert_eq!(answer.down_hosts, 0, "{step}");
            if !answer.has_warning {
                assert_eq!(answer.fresh_hosts, HOSTS, "{step}");
                assert!(since < ENDED_AFTER || answer.interfaces == HOSTS * interfaces, "{step}");
            }
            has_recovered |= is_complete(&answer, interfaces);
            pause(250);
        }
        assert!(has_recovered, "no answer was complete, up to {step}");
    };

    std::thread::scope(|scope| {
        for at in 0..3 {
            scope.spawn(move || judge(at));
        }

        // A seal deletes the WAL, in which the final judge looks for every acknowledged frame.
        while cut_at.elapsed() < length {
            cluster.keep_logs();
            pause(1_000);
        }
    });
}

fn ask(cluster: &Cluster, at: usize) -> FleetAnswer {
    let counts = [
        "min_over_time(up[30m]) == 0".to_owned(),
        format!("time() - timestamp(node_load1) < {FRESH_S}"),
        "node_network_receive_bytes_total".to_owned(),
    ];
    let parts = counts.iter().enumerate().map(|(index, series)| {
        format!(r#"label_replace(count({series}) or vector(0), "part", "{index}", "", "")"#)
    });
    let query = parts.collect::<Vec<_>>().join(" or ");
    let json = cluster.get(at, "/api/v1/query", &format!("query={}", escape(&query)));

    let count = |index: usize| -> usize {
        let series = json["data"]["result"].as_array().unwrap_or_else(|| panic!("{json}"));
        let part = series.iter().find(|series| series["metric"]["part"] == *index.to_string());
        part.and_then(|series| series["value"][1].as_str()?.parse().ok()).expect("a count")
    };
    FleetAnswer {
        down_hosts: count(0),
        fresh_hosts: count(1),
        interfaces: count(2),
        has_warning: !json["warnings"][0].is_null()
            || json["infos"].to_string().contains("may be missing"),
    }
}

fn is_complete(answer: &FleetAnswer, interfaces: usize) -> bool {
    !answer.has_warning && answer.fresh_hosts == HOSTS && answer.interfaces == HOSTS * interfaces
}

const HOSTS: usize = 6;
/// The silence that any host is allowed, the time between two looks at it, and what a busy machine adds.
const FRESH_S: u64 = 7;
/// A failover, and the time that the new broker takes to ask the others for the host's series.
const ENDED_AFTER: Duration = Duration::from_secs(18);
