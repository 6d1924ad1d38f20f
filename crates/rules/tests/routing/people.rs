//! Acknowledgements, escalation, rotas and links.

use crate::world::{ONE_GROUP, START_MS, TestWorld, config, labels, ms};
use strobe_rules::dispatch::AlertAck;

#[test]
fn an_ack_stops_repeats_and_ends_with_its_alert() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("1m").ack("A", AlertAck::default()).until("2m").restart().until("1d");
    world.end("A").until("2d").fire("A").until("2d5h");
    world.assert_told(&["30s a +A", "1d30s a -A", "2d30s a +A", "2d4h30s a +A"]);
    assert_eq!(
        world.dispatcher.history().next().unwrap().acknowledged_by.as_deref(),
        Some("admin")
    );
}

#[test]
fn repeats_go_on_when_an_ack_is_taken_back() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("1m").ack("A", AlertAck::default()).until("1d");
    assert!(world.dispatcher.unacknowledge(labels("A").fingerprint(), world.now_ms()));
    world.until("25h").assert_told(&["30s a +A", "1d30s a +A"]);
}

#[test]
fn an_ack_reminds_and_runs_out() {
    let (until_ms, remind_ms) = (Some(START_MS + ms("152m")), Some(ms("1h")));
    let ack =
        AlertAck { comment: "disk ordered".to_owned(), until_ms, remind_ms, ..AlertAck::default() };
    TestWorld::new(ONE_GROUP)
        .fire("A")
        .until("1m")
        .ack("A", ack)
        .until("90m")
        .restart()
        .until("3h")
        .assert_told(&[
            "30s a +A",
            "1h1m a +A Reminder: this is still firing. Acknowledged by admin: disk ordered",
            "2h1m a +A Reminder: this is still firing. Acknowledged by admin: disk ordered",
            "2h35m a +A The acknowledgement by admin has expired.",
        ]);
}

#[test]
fn escalation_goes_step_by_step_across_restarts_and_all_hear_of_the_end() {
    let mut world = TestWorld::new(ESCALATION);
    world
        .fire("A")
        .until("1m")
        .restart()
        .until("3m")
        .restart()
        .until("1h")
        .end("A")
        .until("1d")
        .assert_told(&[
            "30s a +A",
            "2m30s b +A Escalated because nobody acknowledged this within 2m.",
            "12m30s c +A Escalated because nobody acknowledged this within 12m.",
            "1h30s a -A",
            "1h30s b -A Escalated because nobody acknowledged this within 2m.",
            "1h30s c -A Escalated because nobody acknowledged this within 12m.",
        ]);
}

#[test]
fn an_ack_stops_the_escalation_and_a_new_alert_starts_it_at_the_bottom() {
    let mut world = TestWorld::new(ESCALATION);
    world.fire("A").until("3m").ack("A", AlertAck::default()).until("1h").fire("B").until("65m").assert_told(&[
        "30s a +A",
        "2m30s b +A Escalated because nobody acknowledged this within 2m.",
        "1h30s a +A +B Partly acknowledged by admin.",
        "1h2m30s b +A +B Escalated because nobody acknowledged this within 2m. Partly acknowledged by admin.",
    ]);
}

#[test]
fn what_is_silenced_or_routed_elsewhere_does_not_escalate() {
    let mut world = TestWorld::new(ESCALATION);
    world.fire("A").fire("Noise").until("1m").silence("alertname=A", "2h");
    world.until("1h").assert_told(&["30s a +A"]);
}

#[test]
fn escalation_can_start_at_a_receiver_without_channels() {
    let mut world =
        TestWorld::new("route: {receiver: none, escalation: [{after: 1m, receiver: b}]}");
    world
        .fire("A")
        .until("1h")
        .assert_told(&["1m30s b +A Escalated because nobody acknowledged this within 1m."]);
}

#[test]
fn at_a_handover_the_next_is_told_and_the_last_hears_only_of_the_end() {
    let mut world = TestWorld::new(ROTA);
    world.until("7h").fire("A").until("13h").end("A").until("1d");
    world.assert_told(&["7h30s b +A", "8h30s a +A", "12h30s a +A", "13h30s a -A", "13h30s b -A"]);
}

#[test]
fn shifts_follow_exceptions_and_daylight_saving() {
    let at_ms = |time: &str| {
        format!("2027-{time}:00Z").parse::<jiff::Timestamp>().unwrap().as_millisecond()
    };
    for (now, receiver, until, next) in [
        ("01-04T08", "a", "01-05T17", "c"),
        ("01-05T17", "c", "01-12T17", "b"),
        ("03-22T08", "b", "03-29T07", "a"),
        ("10-25T07", "a", "11-01T08", "b"),
    ] {
        let shift = config(ROTA).on_call(at_ms(now)).remove(0);
        assert_eq!(
            (&*shift.receiver, shift.until_ms, shift.next.as_deref()),
            (receiver, Some(at_ms(until)), Some(next))
        );
    }
}

#[test]
fn a_token_works_once_and_is_forgotten_after_its_end() {
    let mut world = TestWorld::new(ONE_GROUP);
    let use_token = |world: &mut TestWorld| {
        world.dispatcher.use_token("t", START_MS + ms("1d"), world.now_ms())
    };
    assert!(use_token(&mut world).is_ok());
    assert!(use_token(world.until("23h").restart()).is_err());
    assert!(world.until("3d").records.is_empty());
}

const ESCALATION: &str = "route:
  receiver: a
  escalation: [{after: 2m, receiver: b}, {after: 10m, receiver: c}]
  routes: [{matchers: [alertname=Noise], receiver: none}, {group_wait: 30s}]";
const ROTA: &str = "route: {receiver: duty}
rotas:
- name: duty
  starts: 2027-01-04 09:00
  location: Europe/Berlin
  receivers: [a, b]
  exceptions: [{from: 2027-01-05 18:00, until: 2027-01-12 18:00, receiver: c}]";
