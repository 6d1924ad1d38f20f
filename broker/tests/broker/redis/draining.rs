//! A drained broker leaves its history with another broker and in Redis, and it counts once.

use crate::redis::brokers::{metric, operate};
use crate::redis::history::{Answer, complete_answer, form_cluster, members, prefill};
use crate::redis::support::{Server, dir, free_port, start_with, wait};
use std::path::Path;

/// With `retention = 90d`, brokers keep raw samples for longer than the week of Redis, so Redis must not get the only copy.
#[test]
fn a_drain_keeps_raw_samples_that_redis_does_not() {
    let server = Server::start(free_port(), &[]);
    let dirs = [1, 2, 3, 4].map(|n| dir(&format!("draining-{n}")));
    prefill(&dirs[3], 90, &[120, 20, 2]);
    let brokers =
        dirs.each_ref().map(|dir| start_with(dir, &server.url(), &["--retention", "90d"]));
    form_cluster(&brokers[0], &dirs);
    let check = |at: usize, when: &str| {
        for (expr, wanted) in [("changes(x[30d])", 4), ("count_over_time(x[365d])", 600)] {
            let answer = complete_answer(&brokers[at], expr);
            assert_eq!(answer, Answer::of(wanted), "{expr} at broker {}, {when}", at + 1);
        }
    };
    check(0, "before");

    operate(&dirs[0], "drain", "broker=4");
    wait("it has left", || members(&dirs[0]).len() == 3);
    brokers[3].stop();
    (0..3).for_each(|at| check(at, "after the drain"));

    // The successor fills an emptied Redis with what it has adopted.
    let successor = dirs[..3].iter().position(|dir| has_segments(dir)).unwrap();
    let written = metric(&brokers[successor], "redis_blocks_written_total");
    server.tell(&["FLUSHALL"]);
    wait("the refill", || {
        let metric = |name| metric(&brokers[successor], name);
        written < metric("redis_blocks_written_total") && metric("redis_lag_segments") == 0
    });
    (0..3).for_each(|at| check(at, "after Redis was emptied"));

    brokers[successor].stop();
    let other = (successor + 1) % 3;
    wait("a new leader", || {
        let is_leader = |it: &serde_json::Value| it["leader"] == true && it["id"] != successor + 1;
        members(&dirs[other]).iter().any(is_leader)
    });
    operate(&dirs[other], "remove", &format!("broker={}&force=true", successor + 1));
    assert_eq!(complete_answer(&brokers[other], "count_over_time(x[365d])"), Answer::of(600));

    (0..3).filter(|at| *at != successor).for_each(|at| brokers[at].stop());
}

fn has_segments(dir: &Path) -> bool {
    let mut files = std::fs::read_dir(dir.join("store/segments")).unwrap();
    files.any(|file| file.unwrap().path().extension().is_some_and(|it| it == "seg"))
}
