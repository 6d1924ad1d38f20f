//! Whoever was told that an alert fires is told of its end.
//!
//! Otherwise the incident stays open for good. This holds under a silence, an inhibition or a mute time, for a receiver
//! that is no longer escalated to, and after an edit of the routes.

use crate::world::{ONE_GROUP, TestWorld, labels, ms};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::{BTreeMap, BTreeSet};
use strobe_rules::dispatch::AlertAck;
use strobe_rules::duration::format_ms;
use strobe_rules::notification::DeliveryStatus;

#[test]
fn a_silenced_alert_resolves_where_it_was_told() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("1m").silence("alertname=A", "1d");
    world.until("1h").end("A").until("2d").assert_told(&["30s a +A", "1h30s a -A"]);
}

#[test]
fn an_inhibited_alert_resolves_where_it_was_told() {
    let mut world = TestWorld::new(
        "route: {receiver: a, group_by: [alertname]}
inhibit_rules: [{source_matchers: [alertname=Down], target_matchers: [alertname=A]}]",
    );
    world.fire("A").until("1m").fire("Down").until("1h").end("A").until("2h");
    world.assert_told(&["30s a +A", "1m30s a +Down", "1h30s a -A"]);
}

#[test]
fn an_alert_resolves_during_a_mute_time_and_a_new_one_stays_quiet() {
    let mut world = TestWorld::new(
        "route: {receiver: a, routes: [{mute_time_intervals: [night]}]}
time_intervals: [{name: night, time_intervals: [{times: [{start_time: 01:00, end_time: 06:00}]}]}]",
    );
    world.fire("A").until("90m").fire("B").until("2h").end("A").end("B").until("1d");
    world.assert_told(&["30s a +A", "2h30s a -A"]);
}

#[test]
fn an_alert_that_later_messages_left_out_resolves_after_a_restart() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("1m").silence("alertname=A", "1d");
    world.fire("B").until("10m").end("B").until("20m").restart().until("1h").end("A").until("1h");
    world.restart().until("2d");
    world.assert_told(&["30s a +A", "5m30s a +B", "10m30s a -B", "1h a -A"]);
}

#[test]
fn nobody_hears_of_the_end_of_an_alert_that_was_muted_throughout() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.silence("alertname=A", "1d");
    world.fire("A").fire("B").until("1h").end("A").until("2h").assert_told(&["30s a +B"]);
}

#[test]
fn a_channel_without_send_resolved_hears_nothing_new() {
    let mut world = TestWorld::new("route: {receiver: terse}");
    world.fire("A").fire("B").until("1m").silence("alertname=~A|B", "2h");
    world.until("1h").end("A").until("3h").assert_told(&["30s terse +A +B"]);
}

#[test]
fn an_incident_stays_open_while_one_of_its_silenced_alerts_fires() {
    let mut world =
        TestWorld::new("route: {receiver: a, routes: [{continue: true}, {receiver: pager}]}");
    world.fire("A").fire("B").until("1m").silence("alertname=~A|B", "1d");
    world.until("2h").end("A").until("3h").end("B").until("2d").assert_told(&[
        "30s a +A +B",
        "30s pager +A +B",
        "2h30s a -A",
        "3h30s a -B",
        "3h30s pager -B",
    ]);
}

#[test]
fn a_receiver_that_is_no_longer_escalated_to_hears_of_each_end() {
    let mut world =
        TestWorld::new("route: {receiver: none, escalation: [{after: 1h, receiver: b}]}");
    world.fire("A").fire("B").until("61m");
    world.ack("A", AlertAck::default()).ack("B", AlertAck::default()).until("2h");
    world.fire("C").until("130m").ack("C", AlertAck::default()).end("A").until("3h");
    world.silence("alertname=B", "1d");
    world.end("B").until("4h").assert_told(&[
        "1h30s b +A +B Escalated because nobody acknowledged this within 1h.",
        "2h10m30s b -A",
        "3h30s b -B",
    ]);
}

#[test]
fn an_incident_is_resolved_under_its_own_key_after_its_route_was_replaced() {
    let mut world = TestWorld::new("route: {receiver: pager, group_by: [g]}");
    world.fire("A g=1").fire("B g=1").until("1h").reload(ONE_GROUP).until("2h").restart();
    world.end("A g=1").until("3h").end("B g=1").until("1d");

    let paged = world.attempts.iter().filter(|message| message.channel.receiver == "pager");
    let paged = paged.map(|it| (&*it.group_key, it.alerts.iter().any(|it| it.ends_ms.is_none())));
    assert_eq!(Vec::from_iter(paged), [("{}:{g=\"1\"}", true), ("{}:{g=\"1\"}", false)]);
    assert_eq!(world.dispatcher.next_timeout_ms(), None);
}

#[test]
fn an_alert_that_a_new_route_has_taken_resolves_in_its_old_group_too() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").fire("B").until("1h");
    world.reload("route: {receiver: a, routes: [{matchers: [alertname=A], receiver: b}]}");
    world.until("2h").end("A").until("3h");
    world.assert_told(&["30s a +A +B", "1h b +A", "2h b -A", "2h5m a -A +B"]);
}

#[test]
fn a_channel_that_never_got_the_alert_gets_no_resolution() {
    use DeliveryStatus::{Deferred, Delivered, Rejected};

    let mut world = TestWorld::new(QUIET_FAILURES);
    world.answer("a", Rejected).fire("A").until("1h").restart().end("A").answer("a", Delivered);
    world.until("2d").assert_told(&[]);

    // The resolution waits in the queue when the firing message is given up.
    let mut world = TestWorld::new(QUIET_FAILURES);
    world.answer("a", Deferred).fire("A").until("1h").end("A").until("2h");
    world.answer("a", Rejected).until("3h").answer("a", Delivered).until("2d").assert_told(&[]);

    // It has heard of one of two alerts.
    let mut world = TestWorld::new(QUIET_FAILURES);
    world.fire("A").until("1m").answer("a", Rejected).fire("B").until("1h");
    world.answer("a", Delivered).end("A").end("B").until("2d");
    world.assert_told(&["30s a +A", "1h30s a -A"]);
}

#[test]
fn a_channel_that_may_have_got_the_alert_gets_the_resolution() {
    use DeliveryStatus::{Delivered, Rejected, Unanswered};

    for (first, then) in [(Unanswered, Rejected), (Delivered, Rejected), (Rejected, Delivered)] {
        let mut world = TestWorld::new(QUIET_FAILURES);
        world.answer("a", first).fire("A").until("1m").answer("a", then).until("10h");
        world.answer("a", Delivered).end("A").until("2d");
        assert!(world.transcript.last().unwrap().ends_with("a -A"), "{first:?} {then:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn in_the_end_no_receiver_believes_that_anything_fires(
        events in prop::collection::vec((0..64_u8, 0..200_000_i64), 0..50),
    ) {
        let mut world = TestWorld::new(CONFIGS[0]);
        for (event, wait_ms) in events {
            apply(&mut world, event);
            world.until(&format_ms(world.elapsed_ms + wait_ms));
        }
        world.answers.clear();
        for alert in ALERTS {
            world.end(alert);
        }
        world.until(&format_ms(world.elapsed_ms + ms("1d")));

        let mut believed = BTreeMap::<_, BTreeSet<_>>::new();
        for message in &world.attempts {
            let firing = believed.entry((&message.channel.receiver, &message.group_key)).or_default();
            for alert in &message.alerts {
                _ = if alert.ends_ms.is_none() { firing.insert(&alert.labels) } else { firing.remove(&alert.labels) };
            }
            // A paging service closes the incident when a message has no firing alert.
            if message.channel.kind == "pagerduty" && message.alerts.iter().all(|it| it.ends_ms.is_some()) {
                firing.clear();
            }
        }
        believed.retain(|_, firing| !firing.is_empty());
        prop_assert!(believed.is_empty(), "{believed:?} after {:#?}", world.transcript);
        prop_assert!(world.records.keys().all(|(table, _)| ![ALERT_TABLE, GROUP_TABLE].contains(table)));
    }
}

fn apply(world: &mut TestWorld, event: u8) {
    let choice = usize::from(event % 4);
    let alert = ALERTS[choice];
    let is_firing = world.dispatcher.alert(labels(alert).fingerprint()).is_some();
    match event / 4 {
        0 => _ = world.restart(),
        1 | 2 => _ = world.reload(CONFIGS[choice]),
        3 | 4 => _ = world.silence(["g=1", "g=2", "alertname=A", "alertname=C"][choice], "10m"),
        5 => _ = world.answer("main", DeliveryStatus::Deferred),
        6 => world.answers.clear(),
        7 | 8 if is_firing => _ = world.ack(alert, AlertAck::default()),
        _ if is_firing => _ = world.end(alert),
        _ => _ = world.fire(alert),
    }
}

const QUIET_FAILURES: &str =
    "route: {receiver: a, routes: [{matchers: [alertname=ChannelFailing], receiver: none}]}";
const ALERT_TABLE: u8 = 2;
const GROUP_TABLE: u8 = 3;
const ALERTS: [&str; 4] = ["A g=1", "B g=1", "C g=1", "D g=2"];
const CONFIGS: [&str; 4] = [
    "route: {receiver: main, group_interval: 1m, escalation: [{after: 3m, receiver: b}, {after: 2m, receiver: pager}]}
inhibit_rules: [{source_matchers: [alertname=D], target_matchers: [alertname=B]}]",
    "route: {receiver: main, group_interval: 1m, routes: [{matchers: [alertname=A], receiver: pager}]}",
    "route: {receiver: pager, group_interval: 1m, group_by: [g]}",
    "route: {receiver: a, group_interval: 1m, routes: [{mute_time_intervals: [t], continue: true}, {}]}
time_intervals: [{name: t, time_intervals: [{times: [{start_time: 00:20, end_time: 23:00}]}]}]",
];
