//! A broker is drained while samples come in, and its machine is gone as soon as it has left: whatever was
//! acknowledged is answered by those who stay.
//!
//! `STROBE_ROUNDS=200 cargo test -p strobe-tests --test programs drains:: -- --nocapture` does it so often.

use crate::support::{Agents, Broker, Cluster};
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_tests::ledger::LedgerWriter;
use strobe_tests::{free_address, pause, run, wait};

#[test]
fn another_member_has_what_a_drained_broker_stored() {
    drain_and_lose("drained", &[]);
}

/// That includes what is not sealed yet: up to ten minutes of samples.
#[test]
fn redis_has_what_a_drained_broker_stored() {
    let redis = crate::support::redis::Server::start();
    drain_and_lose("drained-redis", &["--store", &redis.url()]);
}

#[expect(clippy::print_stdout, reason = "the proof, for who asks for it")]
fn drain_and_lose(name: &str, more: &[&str]) {
    let rounds = std::env::var("STROBE_ROUNDS").map_or(2, |text| text.parse().expect("a number"));
    let http: Vec<String> = (0..3).map(|_| free_address()).collect();
    let start = |at: usize| {
        let program = [&["strobe", "up", "--no-agent", "--listen", &http[at]], more].concat();
        let mut broker =
            Broker::before_its_start(&format!("{name}-{at}"), free_address(), &program);
        broker.begin();
        broker
    };
    let mut cluster = Cluster::made_of((0..3).map(start).collect());
    let agents = Agents::start(&cluster, 3);
    let series = 5;
    let mut writers: Vec<_> =
        (0..3).map(|at| LedgerWriter::new(&format!("{name}{at}"), series)).collect();

    for round in 0..rounds {
        let (gone, stays) = (round % 3, [(round + 1) % 3, (round + 2) % 3]);
        agents.wait_until_all_are_heard();
        // What is younger may still be on its way from an agent.
        let mut rows = String::new();
        wait("each agent has a row that is 5 s old", || {
            let until_s = crate::support::redis::now_ms() / 1000 - 5;
            rows = format!("count_over_time(node_load1[1h] @ {until_s})");
            cluster.query(stays[0], &rows).0.len() == 3
        });
        let before = cluster.query(stays[0], &rows);

        let is_over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            for (writer, address) in writers.iter_mut().zip(&http) {
                let is_over = &is_over;
                scope.spawn(move || {
                    while !is_over.load(Ordering::Relaxed) {
                        writer.send(address);
                        pause(20);
                    }
                });
            }
            pause(500);
            drain(&cluster, gone, stays[0]);
            cluster.lose(gone);
            pause(500);
            is_over.store(true, Ordering::Relaxed);
        });

        for at in stays {
            for writer in &writers {
                let missing = writer.missing(&http[at]);
                assert!(missing.is_empty(), "round {round}, asked {at}: {missing:?}");
            }
            wait("nobody asks it any more", || cluster.query(at, &rows).1.is_empty());
            assert_eq!(cluster.query(at, &rows), before, "round {round}, asked {at}");
        }
        cluster.join_anew(gone, stays[0]);
        cluster.wait_until_balanced();
    }
    let samples: usize = writers.iter().map(LedgerWriter::samples).sum();
    println!(
        "{rounds} drains, each followed by the machine's loss: all {samples} samples are there"
    );
}

/// Has a broker leave, and waits until it has.
fn drain(cluster: &Cluster, gone: usize, asked: usize) {
    let about = cluster.get(gone, "/api/strobe/v1/cluster", "");
    let id = about["members"].as_array().expect("a list").iter().find(|of| of["me"] == true);
    let id = id.and_then(|of| of["id"].as_u64()).expect("it is a member");
    let args = ["cluster", "drain", &id.to_string(), "--dir", &cluster.dir(asked)];
    let (ok, said, why) = run("strobe", &args);
    assert!(ok, "{said}{why}");
    wait("it has left", || !cluster.status(asked).members.iter().any(|of| of.id == id));
}
