//! Ten thousand alerts, and the limits.

use crate::world::{ONE_GROUP, START_MS, TestWorld};
use strobe_rules::dispatch::DispatchError;
use strobe_rules::notification::DeliveryStatus;

#[test]
fn ten_thousand_alerts_in_one_group_make_one_message() {
    assert_eq!(storm("alertname"), [8000; 2]);
}

#[test]
fn ten_thousand_groups_make_one_message_each() {
    assert_eq!(storm("host"), vec![1; 2 * 8000]);
}

#[test]
fn a_dead_channel_is_probed_and_not_flooded() {
    let mut world = TestWorld::new("route: {receiver: main, group_by: [...]}");
    for n in 0..1000 {
        world.fire(&format!("A{n}"));
    }
    world.answer("main", DeliveryStatus::Deferred).until("10m");
    assert_eq!(world.transcript.len(), 1000, "the fallback has them all");
    assert!(world.attempts.len() < 1000 + 400, "{}", world.attempts.len());
    assert_eq!(world.answer("main", DeliveryStatus::Delivered).until("12m").transcript.len(), 2000);
}

#[test]
fn a_flood_of_posts_leaves_room_for_rules_and_renewals() {
    let mut world = TestWorld::new(ONE_GROUP);
    for n in 0..80_000 {
        world.post(&format!("A{n}"));
    }
    assert!(matches!(
        world.dispatcher.post(world.alert("B"), START_MS),
        Err(DispatchError::Full(_))
    ));
    assert_eq!(world.post("A0").fire("B").dispatcher.alerts().count(), 80_001);
}

/// Fires and ends 10,000 alerts, of which 1,000 are silenced and 1,000 inhibited. Returns the messages' sizes.
fn storm(group_by: &str) -> Vec<usize> {
    let mut world = TestWorld::new(&format!(
        "route: {{receiver: a, group_by: [{group_by}], routes: [{{matchers: [alertname=Down], receiver: none}}]}}
inhibit_rules: [{{source_matchers: [alertname=Down], equal: [host]}}]"
    ));
    let count = 10_000;
    for n in 0..count / 10 {
        world.silence(&format!("alertname=A, host={n}"), "1d");
    }
    for n in count / 10..count / 5 {
        world.fire(&format!("Down host={n}"));
    }

    // Each alert comes in a step of its own, so a record that grew with its group would show.
    for n in 0..count {
        world.fire(&format!("A host={n}")).until("0s");
    }
    world.until("1m").restart();
    for n in 0..count {
        world.end(&format!("A host={n}")).until("1m");
    }
    world.until("10m");
    assert!(world.written_bytes < count * 4000, "{}", world.written_bytes);
    world.attempts.iter().map(|message| message.alerts.len()).collect()
}
