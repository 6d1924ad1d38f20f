//! A broker that replaces another reads its history from Redis, at every level.

use crate::redis::brokers::{metric, operate};
use crate::redis::history::{
    Answer, DAY_MS, HOUR_MS, MINUTE_MS, MirroredStore, complete_answer, form_cluster, prefill,
    today_ms,
};
use crate::redis::support::{Server, dir, free_port, start, wait};
use std::collections::BTreeMap;
use strobe_test_support::TestDir;

/// The last value of a minute is no raw sample. Taking it for one makes `max_over_time` and counts wrong.
#[test]
fn a_replacement_answers_as_the_writer_did() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("same"));
    let now_ms = today_ms() - DAY_MS + 5 * HOUR_MS;
    let mut writer = MirroredStore::open(&dirs[0], &server, now_ms - 6 * DAY_MS);
    let starts = [120 * DAY_MS, 20 * DAY_MS, 4 * DAY_MS + HOUR_MS].map(|age| now_ms - age);
    for (start_ms, days_ago) in starts.iter().zip([6, 5, 4]) {
        writer.write(start_ms + 1000, now_ms - days_ago * DAY_MS);
        writer.settle(now_ms - days_ago * DAY_MS + HOUR_MS);
    }
    writer.settle(now_ms - 2 * DAY_MS);

    // These are in minutes but in no hours, and in no rollup at all.
    let starts = [&starts[..], &[now_ms - 2 * HOUR_MS, now_ms + MINUTE_MS]].concat();
    starts[3..].iter().for_each(|start_ms| writer.write(start_ms + 1000, now_ms));
    writer.settle(now_ms + 21 * MINUTE_MS);
    let replacement = MirroredStore::open(&dirs[1], &server, now_ms + 22 * MINUTE_MS);

    let end_ms = now_ms + HOUR_MS;
    assert_eq!(replacement.ask("max_over_time(x[1h])", starts[1] + HOUR_MS), Answer::of(99));
    assert_eq!(replacement.ask("count_over_time(x[30d])", end_ms), Answer::of(800));
    assert_eq!(replacement.ask("count_over_time(x[365d])", end_ms), Answer::of(1000));
    for at_ms in starts.iter().flat_map(|start_ms| [start_ms + 2 * MINUTE_MS, start_ms + HOUR_MS]) {
        for expr in expressions() {
            let age = (now_ms - at_ms) / MINUTE_MS;
            assert_eq!(
                replacement.ask(&expr, at_ms),
                writer.ask(&expr, at_ms),
                "{expr}, {age} min"
            );
        }
    }
}

/// A replacement's rollups and old samples must hide neither its predecessor's rollups nor what that has not rolled up.
#[test]
fn a_replacement_adds_its_own_samples_to_those_of_its_predecessor() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("both"));
    let (now_ms, old_ms) = (today_ms() - 3 * DAY_MS, today_ms() - 20 * DAY_MS);
    let mut first = MirroredStore::open(&dirs[0], &server, now_ms);
    first.write(old_ms + 1000, now_ms);
    first.write(now_ms + 1000, now_ms);
    first.settle(now_ms + 11 * MINUTE_MS);

    let mut second = MirroredStore::open(&dirs[1], &server, now_ms + 12 * MINUTE_MS);
    for start_ms in [old_ms - 100 * DAY_MS + 1000, old_ms + 1500, now_ms + 20 * MINUTE_MS] {
        second.write(start_ms, now_ms + 30 * MINUTE_MS);
    }
    second.settle(now_ms + 41 * MINUTE_MS);
    second.settle(now_ms + 2 * DAY_MS);

    let third = MirroredStore::open(&dirs[2], &server, now_ms + 2 * DAY_MS);
    for store in [&second, &third] {
        assert_eq!(store.ask("count_over_time(x[10d])", now_ms + DAY_MS), Answer::of(400));

        // Both wrote in the same old minutes, and rollups cannot show that the times differ.
        for (range, count) in [("30d", "800"), ("365d", "1000")] {
            let answer = store.ask(&format!("count_over_time(x[{range}])"), now_ms + DAY_MS);
            assert_eq!(answer.values, [count]);
            assert!(
                matches!(&answer.warnings[..], [only] if only.contains("sent to both")),
                "{answer:?}"
            );
        }
    }
}

/// A restored backup repeats part of what the original wrote to Redis, under another store id.
#[test]
fn a_restored_backup_and_its_original_count_once() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("restored"));
    let now_ms = today_ms() - 3 * DAY_MS;
    let mut original = MirroredStore::open(&dirs[0], &server, now_ms);
    original.write(now_ms - 20 * DAY_MS + 1000, now_ms);
    original.write(now_ms + 1000, now_ms);
    original.settle(now_ms + 11 * MINUTE_MS);
    original.writer.link_to(&dirs[1], now_ms + 11 * MINUTE_MS).unwrap();
    original.write(now_ms + 20 * MINUTE_MS, now_ms + 30 * MINUTE_MS);
    original.settle(now_ms + 2 * HOUR_MS);

    let mut restored = MirroredStore::open(&dirs[1], &server, now_ms + 3 * HOUR_MS);
    restored.write(now_ms + 3 * HOUR_MS + 1000, now_ms + 4 * HOUR_MS);
    restored.settle(now_ms + 5 * HOUR_MS);

    let third = MirroredStore::open(&dirs[2], &server, now_ms + 5 * HOUR_MS);
    for store in [&restored, &third] {
        assert_eq!(store.ask("count_over_time(x[30d])", now_ms + DAY_MS), Answer::of(800));
    }
}

/// A restored store keeps raw samples for longer than Redis. The original's rollups of them must not
/// take their place.
#[test]
fn a_restored_backup_keeps_answering_from_its_raw_samples() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("restored-raw"));
    let now_ms = today_ms() - 30 * DAY_MS;
    let mut original = MirroredStore::local(&dirs[0], 90, now_ms);
    original.attach(&server, now_ms);
    original.write(now_ms - 20 * DAY_MS + 1000, now_ms);
    original.write(now_ms + 1000, now_ms);
    original.settle(now_ms + 2 * HOUR_MS);
    original.writer.link_to(&dirs[1], now_ms + 2 * HOUR_MS).unwrap();
    original.write(now_ms + 3 * HOUR_MS + 1000, now_ms + 4 * HOUR_MS);
    original.settle(now_ms + 5 * HOUR_MS);

    let mut restored = MirroredStore::local(&dirs[1], 90, today_ms());
    restored.attach(&server, today_ms());
    assert_eq!(restored.ask("changes(x[30d])", now_ms - DAY_MS), Answer::of(2));
    assert_eq!(restored.ask("count_over_time(x[30d])", now_ms + DAY_MS), Answer::of(600));
}

/// Samples that are too old for Redis reach it only as rollups, which must not wait for the next hour or day.
#[test]
fn old_samples_reach_redis_as_soon_as_they_are_sealed() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("backfill"));
    let now_ms = today_ms() - DAY_MS + 5 * HOUR_MS;
    let mut writer = MirroredStore::open(&dirs[0], &server, now_ms);
    writer.write(now_ms - 3 * DAY_MS + 1000, now_ms);
    writer.settle(now_ms + 11 * MINUTE_MS);
    for age_days in [20, 120] {
        writer.write(now_ms - age_days * DAY_MS + 1000, now_ms + 12 * MINUTE_MS);
    }
    writer.settle(now_ms + 21 * MINUTE_MS);

    let replacement = MirroredStore::open(&dirs[1], &server, now_ms + 22 * MINUTE_MS);
    assert_eq!(replacement.ask("count_over_time(x[365d])", now_ms), Answer::of(600));
}

/// Raw samples go on expiring in Redis after their writer has gone. An older writer did not say from when
/// it had samples.
#[test]
fn rollups_take_over_as_raw_samples_expire_in_redis() {
    for is_older_writer in [false, true] {
        let (server, dirs) = (Server::start(free_port(), &[]), dirs("expiring"));
        let now_ms = today_ms() - 30 * DAY_MS;
        let mut writer = MirroredStore::open(&dirs[0], &server, now_ms);
        writer.write(now_ms + 1000, now_ms);
        writer.settle(now_ms + 2 * HOUR_MS);
        if is_older_writer {
            shorten_store_entries(&server);
        }

        let mut replacement = MirroredStore::open(&dirs[1], &server, now_ms + DAY_MS);
        assert_eq!(replacement.ask("changes(x[30d])", now_ms + DAY_MS), Answer::of(2));

        server.delete("monitor:metrics:*");
        replacement.settle(now_ms + 8 * DAY_MS);
        assert_eq!(replacement.ask("sum_over_time(x[30d])", now_ms + DAY_MS), Answer::of(298));
        let Answer { values, warnings } = replacement.ask("changes(x[30d])", now_ms + DAY_MS);
        assert_eq!((values.len(), warnings.len()), (1, 0), "it is estimated: {warnings:?}");
    }
}

/// A broker may be given a Redis after it has removed raw samples that Redis would still keep.
#[test]
fn a_new_redis_is_not_expected_to_have_removed_samples() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("late-redis"));
    let now_ms = today_ms() - 4 * DAY_MS;
    let mut store = MirroredStore::local(&dirs[0], 1, now_ms);
    store.write(now_ms + 1000, now_ms);
    store.settle(now_ms + 2 * DAY_MS);
    store.attach(&server, now_ms + 2 * DAY_MS);

    assert_eq!(store.ask("sum_over_time(x[1h])", now_ms + HOUR_MS), Answer::of(298));
}

/// A block that Redis has evicted must not pass for expired.
#[test]
fn a_block_that_is_gone_too_early_gives_a_warning() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("evicted"));
    let now_ms = today_ms() - DAY_MS;
    let mut writer = MirroredStore::open(&dirs[0], &server, now_ms);
    writer.write(now_ms + 1000, now_ms);
    writer.settle(now_ms + 11 * MINUTE_MS);
    server.delete("monitor:metrics:*");

    let replacement = MirroredStore::open(&dirs[1], &server, now_ms + HOUR_MS);
    let warnings = replacement.ask("count_over_time(x[1h])", now_ms + HOUR_MS).warnings;
    assert!(warnings.concat().contains("has dropped blocks"), "{warnings:?}");
}

/// That includes brokers without old samples of their own. While the writer is up, they must not compute from its
/// minutes what needs every sample.
#[test]
fn all_brokers_of_a_cluster_give_the_same_answer() {
    let (server, dirs) = (Server::start(free_port(), &[]), dirs("cluster"));
    prefill(&dirs[2], 7, &[120, 20]);
    let brokers = dirs.each_ref().map(|dir| start(dir, &server.url()));
    form_cluster(&brokers[0], &dirs);
    wait("the history is in Redis", || {
        0 < metric(&brokers[2], "redis_blocks_written_total")
            && metric(&brokers[2], "redis_lag_segments") == 0
    });

    let expressions = [
        "max_over_time(x[30d])",
        "count_over_time(x[30d])",
        "count_over_time(x[365d])",
        "quantile_over_time(1,x[30d])",
    ];
    let answers = |at: usize| expressions.map(|expr| Answer::at(&brokers[at], expr, today_ms()));
    assert_eq!(complete_answer(&brokers[2], expressions[2]), Answer::of(400));
    let wanted = answers(2);
    assert_eq!(wanted[..2], [Answer::of(99), Answer::of(200)]);
    complete_answer(&brokers[0], expressions[0]);
    assert_eq!(answers(0), wanted, "while the writer is up");

    brokers[2].stop();
    operate(&dirs[0], "remove", "broker=3&force=true");
    for at in [0, 1] {
        wait("its hosts are known", || {
            !complete_answer(&brokers[at], expressions[0]).values.is_empty()
        });
        assert_eq!(answers(at), wanted, "after it has gone");
    }
    brokers[..2].iter().for_each(strobe_broker::Broker::stop);
}

fn expressions() -> Vec<String> {
    let functions = [
        "min_over_time(",
        "max_over_time(",
        "sum_over_time(",
        "avg_over_time(",
        "count_over_time(",
        "last_over_time(",
        "stddev_over_time(",
        "quantile_over_time(1, ",
        "rate(",
        "irate(",
        "delta(",
        "changes(",
    ];
    let windows = ["90s", "5m", "1h", "10d", "365d"];
    let calls = functions.iter().flat_map(|call| windows.map(|it| format!("{call}x[{it}])")));
    calls.chain(["x", "timestamp(x)", "x[2h]"].map(str::to_owned)).collect()
}

/// Leaves in the list of stores only what the released version wrote.
fn shorten_store_entries(server: &Server) {
    let entries: BTreeMap<String, String> =
        redis::cmd("HGETALL").arg("monitor:stores").query(&mut server.connect()).unwrap();
    for (store, entry) in entries {
        let words: Vec<&str> = entry.split(' ').take(3).collect();
        server.tell(&["HSET", "monitor:stores", &store, &words.join(" ")]);
    }
}

fn dirs(name: &str) -> [TestDir; 3] {
    [1, 2, 3].map(|n| dir(&format!("replacement-{name}-{n}")))
}
