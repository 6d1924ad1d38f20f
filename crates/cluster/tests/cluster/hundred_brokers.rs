//! A cluster of a hundred brokers on a virtual clock: how shards are shared, and how long a failover takes.
//!
//! Raft, the controller and the store are real. A message takes 1 to 3 ms, and a disk no time. The figures:
//! `cargo test -p strobe-cluster --test cluster hundred_brokers:: -- --nocapture`.

use redb::Database;
use redb::backends::InMemoryBackend;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use strobe_cluster::kinds::members::{self, MemberChange, MemberStage};
use strobe_cluster::kinds::shards;
use strobe_cluster::{
    AgreedState, ClusterNode, NodeConfig, NodeIdentity, NodeOutput, NodeRole, RaftStore,
};
use strobe_wire::shard::{BrokerId, ShardOwners, capacity};

struct VirtualCluster {
    start: Instant,
    now_ms: u64,
    nodes: BTreeMap<u64, ClusterNode>,
    /// By the time of their arrival.
    in_flight: BTreeMap<u64, Vec<SentMessage>>,
    messages: u64,
}

struct SentMessage {
    from: u64,
    to: u64,
    bytes: Vec<u8>,
}

/// How the others learn that a broker is gone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum DeathNotice {
    Silence,
    ClosedPort,
}

#[test]
fn a_hundred_brokers_share_the_shards_and_replace_whoever_dies() {
    let mut cluster = VirtualCluster::of(100);
    let ids: Vec<BrokerId> = cluster.nodes.keys().copied().map(BrokerId).collect();
    let loads = cluster.owners().loads(&ids);
    let (least, most) = (loads.values().min().expect("100"), loads.values().max().expect("100"));
    let idle = loads.values().filter(|load| **load == 0).count();
    println!("shards of a broker: {least} to {most}; {idle} brokers have none");
    assert_eq!((loads.values().sum::<usize>(), *most), (256, capacity(100)));

    let before = cluster.messages;
    cluster.run_for(10_000);
    println!("at rest: {} messages a second", (cluster.messages - before) / 10);

    for (notice, took_ms_max) in [(DeathNotice::Silence, 3_000), (DeathNotice::ClosedPort, 400)] {
        for is_leader in [false, true] {
            let took_ms = (0..3).map(|_| cluster.kill_one(is_leader, notice)).max().expect("three");
            println!(
                "{notice:?}, leader {is_leader}: its shards are reassigned within {took_ms} ms"
            );
            assert!(took_ms <= took_ms_max);
        }
    }
}

#[test]
fn three_brokers_replace_an_ended_leader_without_waiting_for_its_silence() {
    let took_ms = VirtualCluster::of(3).kill_one(true, DeathNotice::ClosedPort);
    assert!(took_ms <= 200, "{took_ms} ms");
}

#[test]
fn a_false_report_of_the_leaders_end_changes_nothing() {
    let mut cluster = VirtualCluster::of(3);
    let (leader, owners, now) = (cluster.leader().status(), cluster.owners(), cluster.now());

    let follower = cluster.nodes.values_mut().find(|node| Some(node.id()) != leader.leader);
    follower.expect("two").peer_ended(now, leader.leader.expect("itself")).expect("it works");
    cluster.run_for(3_000);

    let has_same_leader = |node: &ClusterNode| {
        (node.status().leader, node.status().term) == (leader.leader, leader.term)
    };
    assert!(cluster.nodes.values().all(has_same_leader));
    assert_eq!(cluster.owners(), owners);
}

/// Three voters in the status must mean that the cluster survives its leader, which is not yet so at their promotion.
#[test]
fn a_leader_is_replaced_once_all_have_a_full_vote() {
    let survives_once = |is_ready: fn(&ClusterNode, u64) -> bool| {
        let mut cluster = VirtualCluster::joining(3);
        cluster.run_until(|cluster| {
            cluster.nodes.values().all(|node| (1..=3).all(|id| is_ready(node, id)))
        });
        cluster.nodes.remove(&1);
        cluster.run_for(20_000);
        cluster.nodes.values().any(|node| node.status().role == NodeRole::Leader)
    };

    assert!(!survives_once(|node, id| {
        members::member(node.state(), id).is_some_and(|member| member.stage() == MemberStage::Voter)
    }));
    assert!(survives_once(ClusterNode::has_full_vote));
}

impl VirtualCluster {
    /// Grows a cluster from one broker to `count`, and lets it balance its shards.
    fn of(count: u64) -> Self {
        let mut cluster = Self::joining(count);
        cluster.run_until(|cluster| {
            let (voters, owners) = (cluster.leader().status().voters, cluster.owners());
            let ids: Vec<BrokerId> = voters.into_iter().map(BrokerId).collect();
            ids.len() == cluster.nodes.len() && owners.moves_min(&ids) == 0
        });
        cluster.run_for(1_000);
        cluster
    }

    /// Returns a cluster that has just added its last broker.
    #[expect(clippy::disallowed_methods, reason = "a beginning for the virtual clock")]
    fn joining(count: u64) -> Self {
        let (nodes, in_flight) = (BTreeMap::new(), BTreeMap::new());
        let mut cluster = Self { start: Instant::now(), now_ms: 0, nodes, in_flight, messages: 0 };
        cluster.add_node(1);
        cluster.run_until(|cluster| cluster.nodes[&1].status().role == NodeRole::Leader);

        for id in 2..=count {
            let (now, command) = (cluster.now(), MemberChange::add(&format!("broker-{id}:1"), id));
            cluster.nodes.get_mut(&1).expect("the first").propose(now, command).expect("it works");
            cluster.run_until(|cluster| members::is_member(cluster.leader().state(), id));
            cluster.add_node(id);
        }
        cluster
    }

    fn add_node(&mut self, id: u64) {
        let database =
            Database::builder().create_with_backend(InMemoryBackend::new()).expect("memory");
        let identity = NodeIdentity { cluster: 1, broker: id, disk: id };
        match id {
            1 => RaftStore::init(&database, identity, "broker-1:1", &AgreedState::default()),
            _ => RaftStore::join(&database, identity),
        }
        .expect("it is new");

        let store = RaftStore::open(database).expect("it was just made");
        let config = NodeConfig { moves_per_second: 256, ..NodeConfig::usual(id) };
        self.nodes.insert(id, ClusterNode::new(store, config, self.now()).expect("it fits"));
    }

    /// Removes a broker. Returns the ms until all of its shards have other owners, and checks that no other moved.
    fn kill_one(&mut self, is_leader: bool, notice: DeathNotice) -> u64 {
        let (leader, before, killed_ms) = (self.leader().id(), self.owners(), self.now_ms);
        let owns = |id: u64| 0 < shards::owned_by(self.leader().state(), id);
        let follower = self.nodes.keys().copied().rfind(|id| *id != leader && owns(*id));
        let victim = if is_leader { leader } else { follower.expect("some follower has shards") };
        self.nodes.remove(&victim);

        // Each broker finds the port closed at its own next ping.
        if notice == DeathNotice::ClosedPort {
            let mut ids: Vec<u64> = self.nodes.keys().copied().collect();
            ids.sort_by_key(|id| id * 37 % 101);
            for id in ids {
                self.run_for(1);
                let now = self.now();
                self.nodes
                    .get_mut(&id)
                    .expect("it lives")
                    .peer_ended(now, victim)
                    .expect("it works");
            }
        }
        self.run_until(|cluster| {
            let is_replaced = |node: &ClusterNode| {
                let is_down =
                    members::member(node.state(), victim).is_some_and(|member| member.down);
                is_down && shards::owned_by(node.state(), victim) == 0
            };
            cluster
                .nodes
                .values()
                .find(|node| node.status().role == NodeRole::Leader)
                .is_some_and(is_replaced)
        });

        let took_ms = self.now_ms - killed_ms;
        self.run_for(1_100);
        let after = self.owners();
        let of_others =
            after.moved(&before).filter(|shard| before.owner(*shard) != Some(BrokerId(victim)));
        assert_eq!(of_others.count(), 0, "brokers that are alive have lost shards");
        took_ms
    }

    fn run_for(&mut self, ms: u64) {
        (0..ms).for_each(|_| self.step());
    }

    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let deadline_ms = self.now_ms + 60_000;
        while !is_done(self) {
            assert!(self.now_ms < deadline_ms, "not within a minute");
            self.run_for(5);
        }
    }

    /// Lets a millisecond pass.
    fn step(&mut self) {
        self.now_ms += 1;
        let now = self.now();
        for SentMessage { from, to, bytes } in
            self.in_flight.remove(&self.now_ms).unwrap_or_default()
        {
            if let Some(node) = self.nodes.get_mut(&to) {
                node.step(now, from, &bytes).expect("it works");
            }
        }

        for (&from, node) in &mut self.nodes {
            if node.timeout() <= now {
                node.on_timeout(now).expect("it works");
            }
            while let Some(output) = node.poll(now).expect("it works") {
                if let NodeOutput::Send { to, bytes } = output {
                    self.messages += 1;
                    let arrival_ms = self.now_ms + 1 + (from + to) % 3;
                    self.in_flight.entry(arrival_ms).or_default().push(SentMessage {
                        from,
                        to,
                        bytes,
                    });
                }
            }
        }
    }

    fn leader(&self) -> &ClusterNode {
        self.nodes.values().find(|node| node.status().role == NodeRole::Leader).expect("a leader")
    }

    fn owners(&self) -> ShardOwners {
        shards::owners(self.leader().state())
    }

    fn now(&self) -> Instant {
        self.start + Duration::from_millis(self.now_ms)
    }
}
