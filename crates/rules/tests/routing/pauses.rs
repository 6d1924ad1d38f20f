//! While sending is paused nobody is told anything, and afterwards no incident stays open.

use crate::world::{TestWorld, config};
use std::sync::Arc;
use strobe_rules::notification::DeliveryStatus;

const BY_NAME: &str = "route: {receiver: a, group_by: [alertname]}";

fn pause(world: &mut TestWorld) -> &mut TestWorld {
    let now_ms = world.now_ms();
    world.dispatcher.set_config(Arc::new(config(BY_NAME).paused()), now_ms);
    world
}

#[test]
fn an_alert_that_ends_during_a_pause_resolves_after_it() {
    let mut world = TestWorld::new(BY_NAME);
    world.fire("A").until("1m");
    pause(&mut world).until("10m").end("A").until("1h").restart().until("3d");
    world.reload(BY_NAME).until("4d").assert_told(&["30s a +A", "3d a -A"]);
}

#[test]
fn what_still_fires_is_told_at_once_after_a_pause() {
    for told_before in [false, true] {
        let mut world = TestWorld::new(BY_NAME);
        world.fire("A").until(if told_before { "1m" } else { "10s" });
        pause(&mut world).until("1h").reload(BY_NAME).until("2h");
        world.assert_told(&["30s a +A", "1h a +A"][usize::from(!told_before)..]);
    }
}

#[test]
fn an_alert_that_comes_and_goes_during_a_pause_is_forgotten() {
    let mut world = TestWorld::new(BY_NAME);
    pause(&mut world).fire("A").until("1h").end("A").until("2h");
    assert_eq!(world.dispatcher.groups().count(), 0);
    world.reload(BY_NAME).until("1d").assert_told(&[]);
}

#[test]
fn an_undelivered_message_waits_for_the_end_of_a_pause() {
    let mut world = TestWorld::new(BY_NAME);
    world.fire("A").until("1m").answer("a", DeliveryStatus::Unanswered).end("A").until("5m31s");
    let attempt_count = world.attempts.len();

    pause(&mut world).answer("a", DeliveryStatus::Delivered).until("1h");
    assert_eq!(world.attempts.len(), attempt_count);
    world.reload(BY_NAME).until("2h").assert_told(&["30s a +A", "1h a -A (again?)"]);
}
