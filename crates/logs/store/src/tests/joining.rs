//! Deletions when a broker joins a cluster. Those of one side must not erase the other's lines.

use super::support::*;
use crate::config::HOUR_NS;
use crate::*;
use strobe_test_support::TestDir;

fn of_line(number: u64, created_ns: i64) -> LogDeletion {
    LogDeletion {
        created_ns,
        ..deletion(&number.to_string(), "api", containing(&format!("line {number}")))
    }
}

fn listed(test: &TestStore) -> Vec<String> {
    test.store.deletions().into_iter().map(|status| status.deletion.id).collect()
}

#[test]
fn deletions_from_before_a_join_stay_on_their_side() {
    let dir = TestDir::in_memory("log-join");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..5));
    test.store.delete(of_line(0, START_NS)).unwrap();
    test.store.prepare_join(JoiningData::Foreign { now_ns: START_NS }).unwrap();
    drop(test);

    // The cluster's clocks are ahead, and one of its brokers answers only the second time.
    let test = TestStore::open(&dir);
    assert_eq!(test.store.catch_up(vec![of_line(4, START_NS + HOUR_NS)]).unwrap(), 0);
    let later =
        vec![of_line(3, START_NS - 1), of_line(1, START_NS + 1), of_line(4, START_NS + HOUR_NS)];
    assert_eq!(test.store.catch_up(later).unwrap(), 1);
    drop(test);

    let mut test = TestStore::open(&dir);
    test.compact();
    assert_eq!(test.texts(), texts("api", 2..5));
    assert_eq!(listed(&test), ["4", "3", "1"]);

    // A request that is sent to this broker was made while it was a member.
    test.store.delete(of_line(4, START_NS + HOUR_NS)).unwrap();
    assert_eq!(test.texts(), texts("api", 2..4));
}

#[test]
fn a_restored_broker_shares_only_the_deletions_of_its_cluster() {
    let dir = TestDir::in_memory("log-rejoin");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..5));
    test.store.delete(of_line(0, START_NS - 1)).unwrap();
    test.store.delete(of_line(1, START_NS + 1)).unwrap();

    test.store.prepare_join(JoiningData::Restored { backup_ns: START_NS }).unwrap();
    test.store.catch_up(vec![of_line(2, START_NS + 1)]).unwrap();
    assert_eq!(test.texts(), texts("api", 3..5));
    assert_eq!(listed(&test), ["0", "2"]);
}
