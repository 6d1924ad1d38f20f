//! When a group is told, and with which alerts.

use crate::world::{ONE_GROUP, START_MS, TestWorld, labels, ms};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::dispatch::{AlertAck, AlertDispatcher};

#[test]
fn twin_routes_each_send_by_their_own_or_inherited_timers() {
    let mut world = TestWorld::new(
        "route: {receiver: a, group_interval: 1m, routes: [{continue: true}, {group_wait: 40s}]}",
    );
    world.fire("A").until("1m").end("A").until("1h");
    world.assert_told(&["30s a +A", "40s a +A", "1m30s a -A", "1m40s a -A"]);
}

#[test]
fn a_group_waits_then_tells_changes_at_its_ticks_and_repeats() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("10s").fire("B").until("1m").fire("C").until("17m").end("A").until("5h");
    world.end("B").end("C").until("1d").fire("A").until("25h").assert_told(&[
        "30s a +A +B",
        "5m30s a +A +B +C",
        "20m30s a -A +B +C",
        "4h20m30s a +B +C",
        "5h30s a -B -C",
        "1d30s a +A",
    ]);
}

#[test]
fn an_alert_that_ends_during_the_wait_is_only_in_the_history() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("10s").end("A").until("1h").restart().assert_told(&[]);
    assert_eq!(
        Vec::from_iter(world.dispatcher.history().map(|entry| entry.ends_ms)),
        [START_MS + 10_000]
    );
}

#[test]
fn a_return_is_news_to_a_channel_that_hears_of_no_ends() {
    let mut world = TestWorld::new("route: {receiver: terse}");
    world.fire("A").fire("B").until("1m").end("B").until("6m").restart().fire("B").until("11m");
    world.end("A").end("B").until("1d").assert_told(&["30s terse +A +B", "10m30s terse +A +B"]);
}

#[test]
fn a_posted_alert_keeps_its_start_and_ends_when_it_is_not_renewed() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.post("A").until("4m").post("A").until("1h").assert_told(&["30s a +A", "10m30s a -A"]);
    assert_eq!(world.attempts[0].alerts[0].ends_ms, None);
    let ended = &world.attempts[1].alerts[0];
    assert_eq!((ended.starts_ms, ended.ends_ms), (START_MS, Some(START_MS + ms("9m"))));
}

#[test]
fn a_post_does_not_end_the_alert_of_a_rule() {
    TestWorld::new(ONE_GROUP).fire("A").post("A").until("1h").assert_told(&["30s a +A"]);
}

#[test]
fn a_steady_state_writes_nothing_and_skips_its_ticks() {
    let mut world = TestWorld::new("route: {receiver: a, group_interval: 1s}");
    let alert = world.alert("A");
    world.fire("A").post("B").until("1m").post("B").until("2m");
    let written_bytes = world.written_bytes;

    for minute in 3..100 {
        let annotations = labels(&format!("summary={minute}"));
        world
            .dispatcher
            .report(ReportedAlert { annotations, ..alert.clone() }, world.now_ms())
            .unwrap();
        world.post("B").until(&format!("{minute}m"));
    }
    assert_eq!(world.written_bytes, written_bytes);
    assert!(world.turn_count < 110, "{}", world.turn_count);
}

#[test]
fn a_reload_tells_only_those_who_have_not_heard() {
    let mut world = TestWorld::new("route: {receiver: a, routes: [{matchers: [x=1]}]}");
    world.fire("A x=1").until("1m");
    world
        .reload("route: {receiver: a, routes: [{receiver: b, continue: true}, {matchers: [x=1]}]}");
    world.until("1h").assert_told(&["30s a +A", "1m b +A"]);
}

#[test]
fn alerts_are_kept_without_a_configuration_and_told_once_there_is_one() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.dispatcher = AlertDispatcher::new(Default::default(), 0, START_MS);
    world.fire("A").until("1h").restart().reload(ONE_GROUP).until("2h").assert_told(&["1h a +A"]);
}

#[test]
fn another_alertmanager_is_refreshed_between_ticks_and_in_spite_of_an_ack() {
    let mut world = TestWorld::new("route: {receiver: peer}");
    world.fire("A").until("40s").ack("A", AlertAck::default()).until("3m");
    world.assert_told(&[
        "30s peer +A",
        "1m30s peer +A Acknowledged by admin.",
        "2m30s peer +A Acknowledged by admin.",
    ]);
}

#[test]
fn bad_alerts_are_refused_and_counted() {
    let mut world = TestWorld::new(ONE_GROUP);
    let cases = [
        (world.alert("x="), "at least one label"),
        (world.alert("=x"), "an empty name"),
        (world.alert(&"x".repeat(2 << 20)), "exceed 1024 KiB"),
        (ReportedAlert { ends_ms: Some(1), ..world.alert("A") }, "end before it starts"),
        (ReportedAlert { ends_ms: Some(i64::MAX), ..world.alert("A") }, "out of range"),
    ];
    for (alert, words) in cases {
        assert!(
            world.dispatcher.post(alert, START_MS).unwrap_err().to_string().contains(words),
            "{words}"
        );
    }
    assert_eq!(world.dispatcher.counters().alerts_refused, 5);
    assert!(world.dispatcher.take_step().is_empty());
}
