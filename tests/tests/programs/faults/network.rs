//! Networks that split, hear one way, lose, delay, or come and go.

use crate::support::network::Reach;
use crate::support::{Agents, Cluster, now};
use nix::sys::signal::Signal;
use std::time::Duration;
use strobe_tests::relay::{Way, Weather};
use strobe_tests::{pause, run, wait};

/// Two, two and one of five: nobody has a majority, so nothing is agreed on and nobody leads; what was agreed on
/// stays in force, and no agent is without an acknowledgement for longer than its second.
#[test]
fn five_brokers_split_in_three_without_a_majority() {
    let cluster = Cluster::behind_relays_with("split", 5, ONE_DISK);
    let agents = Agents::start(&cluster, 10);
    agents.wait_until_all_are_heard();
    let watch = agents.watch(Duration::from_secs(10));
    split(&cluster, &[&[0, 3], &[1, 4], &[2]]);
    wait("nobody leads", || (0..5).all(|at| cluster.status(at).leader.is_none()));
    let (found, warnings) = cluster.query(2, "count by (instance) (node_load1)");
    assert_eq!(warnings.len(), 4, "the others are missed: {warnings:?}");
    println!("the one that is alone answers for {} hosts", found.len());
    let gaps = watch.join().expect("the watch ends");
    println!("agents' gaps in the split {gaps:?}");
    assert!(gaps.iter().all(|gap| *gap < NO_GAP), "{gaps:?}");
    let (watch, begun) = (agents.watch(Duration::from_secs(8)), now());
    cluster.heal();
    cluster.leader();
    println!("healed: one leads again after {:?}", begun.elapsed());
    cluster.wait_until_balanced();
    let gaps = watch.join().expect("the watch ends");
    println!("agents' gaps in healing {gaps:?}");
    assert!(gaps.iter().all(|gap| *gap < GAP_MAX), "{gaps:?}");
    agents.wait_until_all_are_heard();
    println!("{}", cluster.judge(agents));
}

/// What one says does not arrive and what it is told does: of the leader to one, of one to the leader, of the
/// leader to all. Agents reach everybody, and go on.
#[test]
fn brokers_that_are_heard_one_way_only() {
    let cluster = Cluster::behind_relays_with("one-way", 3, ONE_DISK);
    let agents = Agents::start(&cluster, 6);
    agents.wait_until_all_are_heard();
    for case in ["leader to one", "one to the leader", "leader to all"] {
        let leader = cluster.leader();
        let (one, other) = ((leader + 1) % 3, (leader + 2) % 3);
        let (watch, begun) = (agents.watch(Duration::from_secs(6)), now());
        match case {
            "leader to one" => cut_one_way(&cluster, leader, one),
            "one to the leader" => cut_one_way(&cluster, one, leader),
            _ => {
                cut_one_way(&cluster, leader, one);
                cut_one_way(&cluster, leader, other);
                let elected = cluster.wait_for_another_leader(leader, begun);
                println!("{case}: another one leads after {elected:?}");
            }
        }
        let gaps = watch.join().expect("the watch ends");
        println!("{case}: agents' gaps {gaps:?}");
        assert!(gaps.iter().all(|gap| *gap < GAP_MAX), "{case}: {gaps:?}");
        cluster.heal();
        cluster.wait_until_balanced();
        agents.wait_until_all_are_heard();
        cluster.keep_logs();
    }
    println!("{}", cluster.judge(agents));
}

/// The follower stays with the third broker, and the agents reach all three.
#[test]
fn a_broken_link_is_named_and_makes_no_host_down() {
    let cluster = Cluster::behind_relays("link", 3);
    let agents = Agents::start(&cluster, 6);
    agents.wait_until_all_are_heard();
    let leader = cluster.leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let follower = followers.into_iter().max_by_key(|at| cluster.sessions(*at)).expect("two");
    cut_one_way(&cluster, leader, follower);
    cut_one_way(&cluster, follower, leader);

    let pair =
        format!("brokers {} and {} both run", leader.min(follower) + 1, leader.max(follower) + 1);
    for at in 0..3 {
        wait("the link is named", || {
            let (_, said, _) = run("strobe", &["status", "--dir", &cluster.dir(at)]);
            said.split_whitespace().collect::<Vec<_>>().join(" ").contains(&pair)
        });
    }
    wait("its agents have left", || cluster.sessions(follower) == 0);

    // By now the new owners would have given up on hosts that had stayed away.
    pause(8_000);
    assert_all_are_up(&cluster, leader);
    let (_, said, _) = run("strobe", &["cluster", "doctor", "--dir", &cluster.dir(leader)]);
    assert!(!said.contains("remove"), "{said}");

    cluster.heal();
    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();
    println!("{}", cluster.judge(agents));
}

/// First only the agents lose a broker, and then only the other brokers do.
#[test]
fn a_broker_that_some_cannot_reach_makes_no_host_down() {
    let cluster = Cluster::behind_relays("unreached", 3);
    let agents = Agents::start(&cluster, 6);
    agents.wait_until_all_are_heard();
    let busiest = (0..3).max_by_key(|at| cluster.sessions(*at)).expect("three");
    let other = (busiest + 1) % 3;

    cluster.hide_from_agents(busiest);
    agents.wait_until_all_are_heard();
    pause(8_000);
    assert_all_are_up(&cluster, other);

    cluster.heal();
    wait("its agents are back", || cluster.sessions(busiest) > 0);
    cluster.isolate(busiest, Reach::All);
    wait("its agents have left", || cluster.sessions(busiest) == 0);
    assert_all_are_up(&cluster, other);

    cluster.heal();
    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();
    println!("{}", cluster.judge(agents));
}

/// Each host loses an interface while its broker is frozen, so no broker sees both the row before that and the one after.
#[test]
fn series_that_end_around_a_failover_are_not_counted() {
    let mut cluster = Cluster::start("ends", 3);
    let agents = Agents::start(&cluster, 6);
    let count = |cluster: &Cluster, at| {
        cluster.query(at, "count(node_network_receive_bytes_total)").0.get("").copied()
    };
    let names = ["eth0", "eth1", "eth2", "eth3"];
    agents.set_interfaces(&names);
    wait("all interfaces are known", || count(&cluster, 0) == Some(24));

    for at in 0..3 {
        cluster.signal(at, Signal::SIGSTOP);
        agents.set_interfaces(&names[at + 1..]);
        agents.wait_until_all_are_heard();
        cluster.kill(at);
        cluster.restart(at);
        let left = 6 * (3 - at as u64);
        wait("the ended ones are not counted", || {
            (0..3).all(|at| count(&cluster, at) == Some(left))
        });
        cluster.wait_until_balanced();
    }
}

#[test]
fn a_member_that_starts_with_an_empty_directory_is_named() {
    let mut cluster = Cluster::start("emptied", 3);
    cluster.lose(2);
    cluster.brokers[2].begin();
    wait("the others name it", || {
        let (_, said, _) = run("strobe", &["cluster", "doctor", "--dir", &cluster.dir(0)]);
        said.split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
            .contains("another fleet answers at the address of broker 3")
    });
}

/// Checks that no host has been reported as down, and that the samples of all arrive.
fn assert_all_are_up(cluster: &Cluster, at: usize) {
    let fresh = "count(time() - timestamp(node_load1) < 3)";
    wait("all hosts have fresh samples", || cluster.query(at, fresh).0.get("") == Some(&6));
    let down = cluster.query(at, "min_over_time(up[2m]) == 0").0;
    assert!(down.is_empty(), "{down:?}");
}

/// One datagram in twenty is lost, some come twice, and each is up to 200 ms late by itself, so that nothing is
/// in its order; then the lines are narrow. Rows go on, and nobody is taken for dead for long.
#[test]
fn a_network_that_loses_delays_and_reorders() {
    let cluster = Cluster::behind_relays("weather", 3);
    let agents = Agents::start(&cluster, 6);
    agents.wait_until_all_are_heard();
    let jitter = Duration::from_millis(200);
    let bad = Weather { lost: 50, twice: 20, jitter, ..Weather::FINE };
    // Three brokers' heartbeats and six agents' rows want about 30 KB/s.
    let narrow = Weather { bytes_per_second: 60_000, ..Weather::FINE };
    for (what, weather, seconds) in [("5 % and 200 ms", bad, 15), ("narrow", narrow, 6)] {
        let watch = agents.watch(Duration::from_secs(seconds));
        (0..3).for_each(|at| cluster.relay(at).weather(weather));
        let gaps = watch.join().expect("the watch ends");
        println!("{what}: agents' gaps {gaps:?}");
        assert!(gaps.iter().all(|gap| *gap < BAD_MAX), "{what}: {gaps:?}");
    }
    cluster.heal();
    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();
    println!("{}", cluster.judge(agents));
}

/// Agents do not reach a broker for a second and a half, and the other brokers do all the time: it is not dead,
/// and whoever asks another broker meanwhile is sent back at once.
#[test]
fn an_owner_that_only_agents_missed() {
    let cluster = Cluster::behind_relays("missed", 3);
    let agents = Agents::start(&cluster, 8);
    agents.wait_until_all_are_heard();
    for at in 0..3 {
        let watch = agents.watch(Duration::from_secs(8));
        cluster.hide_from_agents(at);
        pause(1_500);
        cluster.heal();
        let gaps = watch.join().expect("the watch ends");
        println!("agents' gaps while broker {} was hidden {gaps:?}", at + 1);
        assert!(gaps.iter().all(|gap| *gap < MISSED_MAX), "{gaps:?}");
    }
    println!("{}", cluster.judge(agents));
}

/// The leader is cut off and back again, and again, faster than anybody can be sure of it. When it stops there is
/// one leader, all have their share, and nothing was lost.
#[test]
fn a_partition_that_comes_and_goes() {
    let cluster = Cluster::behind_relays("flap", 3);
    let agents = Agents::start(&cluster, 6);
    agents.wait_until_all_are_heard();
    let watch = agents.watch(Duration::from_secs(15));
    for turn in 0..8 {
        let victim = if turn % 3 == 2 { (turn + 1) % 3 } else { cluster.leader() };
        let reach = if turn % 2 == 0 { Reach::All } else { Reach::Others };
        cluster.isolate(victim, reach);
        pause(400 + 150 * turn as u64);
        cluster.heal();
        pause(300);
    }
    let gaps = watch.join().expect("the watch ends");
    println!("agents' gaps {gaps:?}");
    assert!(gaps.iter().all(|gap| *gap < BAD_MAX), "{gaps:?}");
    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();
    println!("{}", cluster.judge(agents));
}

/// Brokers reach those of their own group only; agents reach all.
fn split(cluster: &Cluster, groups: &[&[usize]]) {
    let group = |at: usize| groups.iter().position(|group| group.contains(&at));
    let all = || groups.iter().copied().flatten().copied();
    for (one, other) in all().flat_map(|one| all().map(move |other| (one, other))) {
        if group(one) != group(other) {
            cluster.relay(one).cut(&[cluster.source(other)]);
        }
    }
}

/// What one broker says does not reach the other; what the other says does.
pub(super) fn cut_one_way(cluster: &Cluster, from: usize, to: usize) {
    cluster.relay(to).cut_way(cluster.source(from), Way::There);
    cluster.relay(from).cut_way(cluster.source(to), Way::Back);
}

/// A second, another one when an agent goes over to reading its acknowledgements with its next tick, and what a
/// busy machine adds.
const NO_GAP: Duration = Duration::from_millis(2500);
/// A second until the next row, 700 ms without an answer, and dials that are tried again after half a second and a
/// second. An agent that another broker holds for four seconds exceeds this.
const MISSED_MAX: Duration = Duration::from_millis(4500);
const GAP_MAX: Duration = Duration::from_secs(4);
/// Where datagrams are lost, an agent may leave an owner that is well, and is sent back to it: of 2,160 rows the one
/// that waited longest waited 4.5 s.
const BAD_MAX: Duration = Duration::from_secs(9);
/// By default an acknowledgement waits for a partner, which a broken link may hide.
const ONE_DISK: &[&str] = &["--durability", "wal"];
