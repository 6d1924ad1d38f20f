//! Who hears of a failing channel when the file says nothing about that.

use crate::world::TestWorld;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Rejected};

#[test]
fn a_stand_in_hears_once_of_the_failure_and_its_end_and_of_no_other_alert() {
    let mut world = TestWorld::new(TEAMS);
    world.answer("a", Deferred).fire("A").until("20m").restart().until("1h");
    world.answer("a", Delivered).until("2h").assert_told(&[
        "5m30s chat +ChannelFailing Sent here because its route has no working channel.",
        "1h1m a +A",
        "1h5m chat -ChannelFailing",
    ]);
}

#[test]
fn a_stand_in_that_fails_is_followed_by_the_next() {
    let mut world = TestWorld::new(TEAMS);
    world.answer("a", Rejected).answer("chat", Rejected).fire("A").until("1h").assert_told(&[
        "10m30s pager +ChannelFailing +ChannelFailing Sent here because its route has no working channel.",
    ]);
}

#[test]
fn a_silence_mutes_the_stand_in_too() {
    let mut world = TestWorld::new(TEAMS);
    world.silence("alertname=ChannelFailing", "1d");
    world.answer("a", Rejected).fire("A").until("1h").assert_told(&[]);
}

#[test]
fn a_stand_in_is_called_only_where_it_is_needed_and_harmless() {
    for (routes, expected) in [
        ("{matchers: [team=b], receiver: b}", "b"),
        ("{matchers: [team=b], receiver: b}, {continue: true}, {group_by: [x]}", "b"),
        ("{matchers: [team=b], receiver: chat}, {continue: true}, {receiver: c}", "c"),
        ("{matchers: [team=b], receiver: b}, {matchers: [alertname=ChannelFailing]}", ""),
        ("{matchers: [team=b], receiver: b, active_time_intervals: [past]}", ""),
        ("{matchers: [team=b], receiver: script}", ""),
        ("{match: {alertname: Watchdog}, receiver: b}", ""),
        ("{matchers: [severity=none], receiver: b}", ""),
    ] {
        let mut world = TestWorld::new(&format!(
            "route: {{receiver: none, routes: [{{matchers: [team=a], receiver: a}}, {routes}]}}\n\
             time_intervals: [{{name: past, time_intervals: [{{years: ['2020']}}]}}]"
        ));
        world.answer("a", Rejected).fire("A team=a").until("1h");
        let told: String =
            world.transcript.iter().filter_map(|line| line.split(' ').nth(1)).collect();
        assert_eq!(told, expected, "{routes}");
    }
}

const TEAMS: &str = "route:
  receiver: a
  routes:
  - {matchers: [team=b], receiver: b}
  - {matchers: [severity=critical], receiver: pager}
  - {matchers: [team=c], receiver: chat}";
