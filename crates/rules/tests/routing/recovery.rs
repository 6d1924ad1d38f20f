//! Restarts and steps of the clock.

use crate::world::{ONE_GROUP, TestWorld, labels, ms};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::{BTreeMap, BTreeSet};
use strobe_rules::dispatch::AlertAck;
use strobe_rules::duration::format_ms;
use strobe_rules::notification::{DeliveryStatus, Notification};

#[test]
fn a_crash_while_sending_repeats_the_same_message_and_says_so() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.answers.insert("a", None);
    world.fire("A").until("1m").end("A").until("10m").answers.clear();
    world
        .restart()
        .until("1h")
        .restart()
        .until("1d")
        .assert_told(&["10m a +A (again?)", "10m a -A"]);
    assert_eq!(
        world.attempts[1],
        Notification { may_be_repeat: true, ..world.attempts[0].clone() }
    );
}

#[test]
fn an_outage_does_not_resolve_posted_alerts() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.post("A").until("1m").post("A").until("2m").elapsed_ms = ms("1h");
    world.restart().until("64m").post("A").until("2h").assert_told(&["30s a +A", "1h10m a -A"]);
}

#[test]
fn a_step_of_the_clock_changes_no_wait() {
    for (step_ms, is_announced) in [(ms("1y"), true), (-ms("1y"), true), (-ms("1y"), false)] {
        let mut world = TestWorld::new(ONE_GROUP);
        world.fire("A").post("B").until("30s").offset_ms = step_ms;
        if is_announced {
            world.dispatcher.on_clock_step(step_ms);
        }
        assert_eq!(world.until("1m").dispatcher.alerts().count(), 2);
        world.until("5h").assert_told(&["30s a +A +B", "5m30s a +A -B", "4h5m30s a +A"]);
    }
}

#[test]
fn what_a_step_of_the_clock_has_shifted_survives_a_restart() {
    let transcript = |step_ms| {
        let mut world = TestWorld::new("route: {receiver: a, group_interval: 10s}");
        let hourly = AlertAck { remind_ms: Some(ms("1h")), ..AlertAck::default() };
        world.fire("A").post("B").until("40s").ack("A", hourly).until("50s").offset_ms = step_ms;
        world.dispatcher.on_clock_step(step_ms);
        world.until("1m").restart().until("90m");
        world.transcript
    };

    // The beginning, the end of the posted alert, and the reminder.
    assert_eq!(transcript(0).len(), 3);
    assert_eq!(transcript(ms("1d")), transcript(0));
    assert_eq!(transcript(-ms("1d")), transcript(0));
}

#[test]
fn a_successor_with_a_slow_clock_neither_stalls_nor_revives_anything() {
    let mut world = TestWorld::new(ONE_GROUP);
    let id = world.fire("A").until("1m").silence("alertname=B", "1d");
    world.until("2h").end("A").fire("B");
    world.dispatcher.expire_silence(&id, world.now_ms()).unwrap();
    world.until("2h").offset_ms = -ms("1h");
    world.restart().until("3h").assert_told(&["30s a +A", "2h a -A +B"]);
}

#[test]
fn records_of_the_first_format_are_still_read() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.records = stored_records();
    world.elapsed_ms = ms("6m");
    world.restart().until("30m").assert_told(&["6m a +A -B (again?) Acknowledged by admin."]);

    let dispatcher = &world.dispatcher;
    assert_eq!(dispatcher.counters().unreadable_records, 0);
    assert_eq!(
        [
            dispatcher.silences().count(),
            dispatcher.history().count(),
            dispatcher.deliveries().count()
        ],
        [1, 1, 2]
    );
    assert!(dispatcher.is_token_used("t"));
}

#[test]
fn an_unreadable_record_is_counted_and_stops_nothing() {
    for key in stored_records().into_keys() {
        let mut world = TestWorld::new(ONE_GROUP);
        world.records = stored_records();
        world.records.insert(key, b"\x02{}".to_vec());
        world.restart().fire("C").until("30m");
        assert_ne!(world.dispatcher.counters().unreadable_records, 0);
        assert!(world.transcript.concat().contains("+C"));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn whatever_happens_the_truth_arrives_and_nothing_is_left(
        events in prop::collection::vec((0..96_u8, 0..200_000_i64), 0..60),
    ) {
        let [mut world, twin] = [(); 2].map(|()| {
            let mut world = TestWorld::new(BUSY);
            for (event, wait_ms) in &events {
                apply(&mut world, *event);
                world.until(&format_ms(world.elapsed_ms + wait_ms));
            }
            world
        });
        prop_assert_eq!(&world.attempts, &twin.attempts);
        prop_assert_eq!(&world.records, &twin.records);
        check_after_repair(&mut world);
    }
}

fn apply(world: &mut TestWorld, event: u8) {
    let choice = usize::from(event % 6);
    let (alert, receiver) = (ALERTS[choice], ["a", "limited", "main"][choice % 3]);
    let is_firing = world.dispatcher.alert(labels(alert).fingerprint()).is_some();
    match event / 6 {
        0 => _ = world.restart(),
        1 => _ = world.reload(BUSY),
        2 => _ = world.answer(receiver, DeliveryStatus::Deferred),
        3 => _ = world.answer("main", DeliveryStatus::Rejected),
        4 => _ = world.answers.insert(receiver, None),
        5 => world.answers.clear(),
        6 => world.offset_ms += (i64::from(event % 6) - 3) * ms("1h"),
        7 if is_firing => _ = world.ack(alert, AlertAck::default()),
        8 => _ = world.post(alert),
        _ if is_firing => _ = world.end(alert),
        _ => _ = world.fire(alert),
    }
}

fn check_after_repair(world: &mut TestWorld) {
    world.answers.clear();
    world.restart().until("1d");
    assert_eq!(world.dispatcher.counters().unreadable_records, 0);

    // Whoever replays the messages in order knows what fires, and has read none twice.
    for receiver in ["a", "limited"] {
        let (mut believed, mut ids, mut last) = (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        for message in world.attempts.iter().filter(|message| message.channel.receiver == receiver)
        {
            let states = Vec::from_iter(
                message.alerts.iter().map(|alert| (&alert.labels, alert.ends_ms.is_none())),
            );
            for (labels, is_firing) in &states {
                _ = if *is_firing { believed.insert(*labels) } else { believed.remove(labels) };
            }
            let is_same = last.insert(&message.group_key, states.clone()) == Some(states);
            let is_retry = !ids.insert(&message.id);
            assert!(
                is_same == is_retry
                    || (!is_retry && (receiver == "limited" || !message.notices.is_empty())),
                "{message:?}"
            );
        }
        assert_eq!(believed, world.dispatcher.alerts().map(|view| &view.alert.labels).collect());
    }

    // Only the history and the log outlast the alerts and channels.
    for alert in ALERTS {
        world.end(alert);
    }
    world.until("2d");
    world.dispatcher.set_config(Default::default(), world.now_ms());
    assert_eq!(
        world.until("3d").records.len(),
        world.dispatcher.history().count() + world.dispatcher.deliveries().count()
    );
    assert_eq!(world.dispatcher.next_timeout_ms(), None);
}

/// The file stands for what users have stored, so it is never written again.
fn stored_records() -> BTreeMap<(u8, String), Vec<u8>> {
    let read = |line: &str| {
        let words: Vec<&str> = line.splitn(3, ' ').collect();
        (
            (words[0].parse().expect("a table"), words[1].to_owned()),
            [&[1], words[2].as_bytes()].concat(),
        )
    };
    include_str!("records-1.txt").lines().map(read).collect()
}

const ALERTS: [&str; 6] = ["A g=1", "B g=1", "C g=1", "D g=2", "E g=2", "F g=3"];
const BUSY: &str = "route:
  receiver: a
  group_by: [g]
  group_interval: 1m
  repeat_interval: 1y
  routes:
  - {continue: true}
  - {receiver: limited, continue: true}
  - {receiver: main, escalation: [{after: 3m, receiver: terse}]}";
