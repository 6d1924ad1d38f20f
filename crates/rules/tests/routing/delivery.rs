//! Retries, rate limits and fallbacks.

use crate::world::{ONE_GROUP, TestWorld, ms};
use strobe_rules::dispatch::SENDS_PER_CHANNEL_MAX;
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Rejected, Unanswered};

#[test]
fn an_hour_of_failures_is_told_elsewhere_and_loses_nothing() {
    let mut world = TestWorld::new(
        "route: {receiver: a, repeat_interval: 5m, routes: [{matchers: [channel=~.+], receiver: b, repeat_interval: 1d}]}",
    );
    world.answer("a", Deferred).fire("A").until("20m").end("A").until("30m").restart().until("1h");
    world.answer("a", Delivered).until("2h");
    world.assert_told(&[
        "2m3s b +ChannelFailing",
        "1h1m a +A",
        "1h1m2s a -A",
        "1h5m b -ChannelFailing",
    ]);

    let first_id = &world.attempts[0].id;
    let logged = world.dispatcher.deliveries().filter(|entry| entry.id == *first_id);
    assert_eq!(Vec::from_iter(logged.map(|entry| entry.attempt)), [67, 66, 35, 3, 2, 1]);
}

#[test]
fn after_no_answer_the_retry_says_that_it_may_be_a_repeat() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.answer("a", Unanswered).fire("A").until("30s").answer("a", Delivered).until("1h");
    world.assert_told(&["31s a +A (again?)"]);
}

#[test]
fn a_service_gets_the_pause_that_it_asks_for() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.retry_after_ms = Some(ms("20s"));
    world
        .answer("a", Deferred)
        .fire("A")
        .until("30s")
        .answer("a", Delivered)
        .until("1h")
        .assert_told(&["50s a +A"]);
}

#[test]
fn what_was_rejected_is_told_again_soon() {
    let mut world = TestWorld::new(ONE_GROUP);
    world
        .answer("a", Rejected)
        .fire("A")
        .until("1m")
        .answer("a", Delivered)
        .until("1h")
        .assert_told(&["5m30s a +A"]);
    assert_eq!((world.attempts.len(), world.dispatcher.counters().given_up), (2, 1));
}

/// A receiver may answer 404 for only a few seconds.
#[test]
fn a_rejected_resolution_is_sent_again_even_after_a_restart() {
    let mut world = TestWorld::new(ONE_GROUP);
    world
        .fire("A")
        .until("1m")
        .end("A")
        .answer("a", Rejected)
        .until("5m44s")
        .answer("a", Delivered);
    world.until("1h").assert_told(&["30s a +A", "5m45s a -A"]);

    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("1m").end("A").answer("a", Rejected).until("3h").restart().until("4h");
    assert!(world.attempts.len() < 60, "{}", world.attempts.len());
    world.answer("a", Delivered).until("5h");
    assert_eq!(world.dispatcher.counters().delivered, 1);
}

#[test]
fn a_rejected_resolution_holds_up_no_new_alert() {
    let mut world = TestWorld::new(ONE_GROUP);
    world
        .fire("A")
        .until("1m")
        .end("A")
        .answer("a", Rejected)
        .until("25m50s")
        .answer("a", Delivered);
    world
        .fire("B")
        .until("1h")
        .assert_told(&["30s a +A", "26m a -A +B This summarises 2 delayed messages."]);
}

#[test]
fn a_successful_test_ends_the_failure_and_the_wait() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.answer("a", Deferred).fire("A").until("10m").answer("a", Delivered);
    assert_eq!(world.dispatcher.alerts().count(), 2);

    let outcome =
        DeliveryOutcome { status: Delivered, answer: String::new(), retry_after_ms: None };
    world.dispatcher.log_test(&world.attempts[0], outcome, world.now_ms());
    assert_eq!(world.dispatcher.alerts().count(), 1);
    world.until("1h").assert_told(&["10m a +A"]);
}

#[test]
fn the_fallback_hears_once_of_the_beginning_and_once_of_the_end() {
    let mut world = TestWorld::new(WITH_FALLBACK);
    world.answer("main", Deferred).fire("A").until("2m").restart().until("20m");
    world.answer("main", Delivered).until("1h").end("A").until("2h").assert_told(&[
        "1m33s spare +A Sent here because the channel main/webhook/0 is failing: Deferred",
        "21m main +A",
        "1h30s main -A",
        "1h30s spare -A",
    ]);
}

#[test]
fn the_fallback_is_not_told_again_with_each_rejection() {
    let mut world = TestWorld::new(WITH_FALLBACK);
    world.answer("main", Rejected).fire("A").until("1h").end("A").until("2h").assert_told(&[
        "30s spare +A Sent here because the channel main/webhook/0 is failing: Rejected",
        "1h30s spare -A Sent here because the channel main/webhook/0 is failing: Rejected",
    ]);
}

#[test]
fn the_fallback_waits_as_long_as_the_channel_says() {
    let mut world = TestWorld::new("route: {receiver: tolerant}");
    world.answer("tolerant", Deferred).fire("A").until("11m").assert_told(&[
        "10m33s b +A Sent here because the channel tolerant/webhook/0 is failing: Deferred",
    ]);
}

#[test]
fn a_circle_of_fallbacks_ends() {
    let mut world = TestWorld::new(WITH_FALLBACK);
    world.answer("main", Rejected).answer("spare", Rejected).fire("A").until("5m");
    assert_eq!(world.attempts.len(), 2);
}

#[test]
fn a_rate_limit_sums_up_and_survives_a_restart() {
    let mut world = TestWorld::new("route: {receiver: limited, group_by: [alertname]}");
    world
        .fire("A")
        .until("1m")
        .fire("B")
        .until("2m")
        .fire("C")
        .until("3m")
        .restart()
        .fire("D")
        .end("A");
    world.until("3h").assert_told(&[
        "30s limited +A",
        "1m30s limited +B",
        "1h30s limited -A +C +D This summarises 3 delayed messages.",
    ]);
}

#[test]
fn nothing_is_summed_up_into_a_message_that_may_have_arrived() {
    let mut world =
        TestWorld::new("route: {receiver: limited, group_by: [alertname], group_wait: 0s}");
    world.fire("A").until("10s").answer("limited", Unanswered).fire("B").until("12s");
    world.answer("limited", Delivered).fire("C").until("2h");
    world.assert_told(&["0s limited +A", "13s limited +B (again?)", "1h limited +C"]);
}

#[test]
fn a_paging_service_keeps_its_groups_apart_under_a_rate_limit() {
    let mut world = TestWorld::new("route: {receiver: pager, group_by: [alertname]}");
    world.fire("A").until("1m").fire("B").until("2m").fire("C").until("3h");
    world.assert_told(&["30s pager +A", "1h30s pager +B", "2h30s pager +C"]);
}

#[test]
fn a_flapping_alert_cannot_fill_the_queue() {
    let mut world = TestWorld::new("route: {receiver: a, group_interval: 1m}");
    world.answer("a", Deferred);
    for round in 0..50 {
        world
            .fire("A")
            .until(&format!("{}m", 2 * round + 1))
            .end("A")
            .until(&format!("{}m", 2 * round + 2));
    }
    world.answer("a", Delivered).until("3h");
    assert_eq!(world.transcript.len(), 17);
    assert!(world.transcript[16].ends_with("-A This summarises 84 delayed messages."));
}

#[test]
fn a_hanging_channel_holds_up_no_other() {
    let mut world = TestWorld::new(
        "route: {receiver: a, group_by: [...], routes: [{continue: true}, {receiver: b}]}",
    );
    world.answers.insert("a", None);
    for n in 0..100 {
        world.fire(&format!("A{n}"));
    }
    world.until("30s");
    assert_eq!((world.transcript.len(), world.attempts.len()), (100, 100 + SENDS_PER_CHANNEL_MAX));
}

#[test]
fn a_message_that_is_given_up_is_counted_and_logged() {
    let mut world = TestWorld::new("route: {receiver: terse}");
    let last_answer =
        |world: &TestWorld| world.dispatcher.deliveries().next().unwrap().answer.clone();
    world.answer("terse", Deferred).fire("A").until("1m").end("A").until("25h");
    assert_eq!(last_answer(&world), "gave up: it could not be delivered for a day");

    world.fire("A").until("26h");
    world.dispatcher.set_config(Default::default(), world.now_ms());
    assert_eq!(last_answer(&world), "gave up: the channel is no longer configured");
    assert_eq!(world.dispatcher.counters().given_up, 2);
}

const WITH_FALLBACK: &str =
    "route: {receiver: main, routes: [{matchers: [channel=~.+], receiver: none}]}";
