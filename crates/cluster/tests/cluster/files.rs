//! Three brokers on real files: they agree, and what they agreed on is there in their next life.
//!
//! `cargo test --release -p strobe-cluster --test cluster files:: -- --nocapture` says how many commands a second
//! that is, each synced by all three, on one thread and one disk.

use redb::Database;
use std::path::Path;
use std::time::{Duration, Instant};
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::{EncodedCommand, accounts, hosts};
use strobe_cluster::{
    AgreedState, ClusterNode, NodeConfig, NodeEvent, NodeIdentity, NodeOutput, NodeRole,
    ProposalOutcome, RaftStore,
};
use strobe_test_support::TestDir;

struct Three {
    now: Instant,
    nodes: Vec<ClusterNode>,
    mail: Vec<(u64, u64, Vec<u8>)>,
    applied: usize,
}

impl Three {
    fn open(dir: &Path, count: u64) -> Self {
        let open = |id| {
            let database = Database::create(dir.join(format!("{id}.redb"))).expect("it works");
            let store = RaftStore::open(database).expect("it works");
            ClusterNode::new(store, NodeConfig::usual(id), now()).expect("it works")
        };
        let nodes = (1..=count).map(open).collect();
        Self { now: now(), nodes, mail: Vec::new(), applied: 0 }
    }

    /// Lets all that is on its way arrive.
    fn settle(&mut self) {
        loop {
            for node in &mut self.nodes {
                while let Some(output) = node.poll(self.now).expect("it works") {
                    match output {
                        NodeOutput::Send { to, bytes } => self.mail.push((node.id(), to, bytes)),
                        NodeOutput::Event(NodeEvent::Outcome(_, ProposalOutcome::Applied(_))) => {
                            self.applied += 1;
                        }
                        NodeOutput::Event(_) => {}
                    }
                }
            }
            if self.mail.is_empty() {
                return;
            }
            // As a loop does it: all that came is handed in before anything is written.
            for (from, to, bytes) in std::mem::take(&mut self.mail) {
                if let Some(node) = self.nodes.iter_mut().find(|node| node.id() == to) {
                    node.step(self.now, from, &bytes).expect("it works");
                }
            }
        }
    }

    fn wait(&mut self, ms: u64) {
        for _ in 0..ms / 50 {
            self.now += Duration::from_millis(50);
            self.nodes.iter_mut().for_each(|node| node.on_timeout(self.now).expect("it works"));
            self.settle();
        }
    }

    fn propose(&mut self, command: EncodedCommand) {
        let leader = self.nodes.iter_mut().find(|node| node.status().role == NodeRole::Leader);
        let leader = leader.expect("one of them leads");
        leader.propose(self.now, command).expect("it works").expect("there is room");
    }
}

/// Otherwise a broker that crashes and then finds no leader would accept a revoked key again.
#[test]
fn a_change_of_accounts_survives_a_crash_without_a_leader() {
    let dir = dir("crashed");
    let (path, copy) = (dir.join("1.redb"), dir.join("crashed.redb"));
    let identity = NodeIdentity { cluster: 7, broker: 1, disk: 1 };
    RaftStore::init(&Database::create(&path).unwrap(), identity, "a:1", &AgreedState::default())
        .unwrap();

    let mut one = Three::open(&dir, 1);
    one.wait(10_000);
    one.propose(accounts::change(0, Vec::new()).remove(0));
    one.settle();

    // A copy of the open file is what a crash leaves.
    std::fs::copy(&path, &copy).unwrap();
    let crashed = RaftStore::open(Database::open(&copy).unwrap()).unwrap();
    assert_eq!(accounts::revision(crashed.state()), 1);
}

#[test]
fn what_three_agreed_on_is_there_in_their_next_life() {
    let dir = dir("files");
    let database = Database::create(dir.join("1.redb")).expect("it works");
    RaftStore::init(&database, identity(1), "127.0.0.1:1", &AgreedState::default())
        .expect("it works");
    let again = RaftStore::init(&database, identity(1), "again", &AgreedState::default());
    assert!(again.is_err(), "it belongs to a cluster");
    drop(database);
    let mut three = Three::open(&dir, 1);
    three.wait(2_000);
    for id in 2..=3 {
        three.propose(members::MemberChange::add(&format!("127.0.0.1:{id}"), id));
        three.settle();
        let database = Database::create(dir.join(format!("{id}.redb"))).expect("it works");
        RaftStore::join(&database, identity(id)).expect("it works");
        let store = RaftStore::open(database).expect("it works");
        three
            .nodes
            .push(ClusterNode::new(store, NodeConfig::usual(id), three.now).expect("it works"));
        three.wait(10_000);
    }
    let stages = |node: &ClusterNode| {
        let members = members::members(node.state());
        members.iter().map(members::Member::stage).collect::<Vec<_>>()
    };
    assert_eq!(stages(&three.nodes[2]), [MemberStage::Voter; 3]);
    assert_eq!(three.nodes[0].status().voters.len(), 3);

    let host = |number| hosts::HostChange::put(number, "a host", "", 1);
    let (begun, before) = (now(), three.applied);
    for number in 1..=200 {
        three.propose(host(number));
        three.settle();
    }
    println!("{:.0} commands a second, one at a time", 200.0 / begun.elapsed().as_secs_f64());
    let begun = now();
    for round in 0..20 {
        (0..50).for_each(|number| three.propose(host(1000 + round * 50 + number)));
        three.settle();
    }
    println!("{:.0} commands a second, fifty at once", 1000.0 / begun.elapsed().as_secs_f64());
    assert_eq!(three.applied - before, 1200);
    three.wait(1_000);
    let hashes: Vec<u128> = three.nodes.iter().map(|node| node.state().hash()).collect();
    assert_eq!(hashes, [hashes[0]; 3]);
    drop(three);

    let mut three = Three::open(&dir, 3);
    three.wait(3_000);
    three.propose(host(5000));
    three.settle();
    three.wait(1_000);
    assert_eq!(hosts::hosts(three.nodes[2].state()), 1201);
    assert!(three.nodes.iter().all(|node| stages(node) == [MemberStage::Voter; 3]));
}

/// Who reads a store that is none is told so.
#[test]
fn an_empty_store_says_so() {
    let dir = dir("empty");
    let database = Database::create(dir.join("1.redb")).expect("it works");
    let why = RaftStore::open(database).expect_err("it is empty").to_string();
    assert!(why.contains("`init` or `join`"), "{why}");
}

fn identity(id: u64) -> NodeIdentity {
    let disk = if id == 1 { 100 } else { id };
    NodeIdentity { cluster: 7, broker: id, disk }
}

fn dir(name: &str) -> TestDir {
    TestDir::new(name)
}

#[expect(
    clippy::disallowed_methods,
    reason = "a beginning for the virtual clock, and a stop watch"
)]
fn now() -> Instant {
    Instant::now()
}
