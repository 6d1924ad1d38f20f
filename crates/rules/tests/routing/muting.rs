//! Silences, inhibition and time intervals.

use crate::world::{ONE_GROUP, START_MS, TestWorld, config, labels, ms};
use strobe_rules::dispatch::{AlertSilence, SilenceState};
use strobe_rules::matcher::MatcherSet;

#[test]
fn a_silenced_alert_is_told_when_its_last_silence_ends() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.silence("alertname=A", "1h");
    let id = world.fire("A x=1").fire("B").silence("x=~1|2", "2h");
    world.until("90m").restart();
    assert_eq!(world.dispatcher.alert(labels("A x=1").fingerprint()).unwrap().silenced_by(), [&id]);
    assert_eq!(world.dispatcher.silenced_count(&id), 1);

    world.until("3h").assert_told(&["30s a +B", "2h a +B +A"]);
    assert_eq!(world.until("6d").restart().dispatcher.silences().count(), 0);
}

#[test]
fn a_silence_keeps_its_id_unless_an_edit_would_change_the_past() {
    let mut world = TestWorld::new(ONE_GROUP);
    let id = world.fire("A").silence("alertname=A", "1h");
    let now_ms = world.until("1m").now_ms();
    let longer = AlertSilence {
        ends_ms: now_ms + ms("2h"),
        ..world.dispatcher.silence(&id).unwrap().clone()
    };
    assert_eq!(world.dispatcher.set_silence(longer.clone(), now_ms).unwrap(), id);

    let later = AlertSilence { starts_ms: now_ms + ms("1h"), ..longer };
    let new_id = world.dispatcher.set_silence(later, now_ms).unwrap();
    let states = [&id, &new_id].map(|id| world.dispatcher.silence(id).unwrap().state(now_ms));
    assert_eq!(states, [SilenceState::Expired, SilenceState::Pending]);

    world.until("62m").assert_told(&["5m30s a +A"]);
    assert_eq!(world.dispatcher.silenced_count(&new_id), 1);
}

#[test]
fn a_silence_with_other_matchers_is_a_new_one() {
    let mut world = TestWorld::new(ONE_GROUP);
    let id = world.silence("alertname=A", "1h");
    let mut edited = world.until("1m").dispatcher.silence(&id).unwrap().clone();
    edited.matchers = MatcherSet::parse("alertname=B").unwrap();
    assert_ne!(world.dispatcher.set_silence(edited, world.now_ms()).unwrap(), id);
}

#[test]
fn a_source_inhibits_only_the_targets_of_its_own_rule() {
    let mut world = TestWorld::new(
        "route: {receiver: a}
inhibit_rules:
- {source_matchers: [alertname=A], target_matchers: [alertname=B]}
- {source_matchers: [alertname=C], target_matchers: [alertname=D]}",
    );
    world.fire("A").fire("B").fire("D").until("1h").assert_told(&["30s a +A +D"]);
}

#[test]
fn bad_silences_are_refused() {
    let mut world = TestWorld::new(ONE_GROUP);
    for (id, matchers, length_ms, words) in [
        ("", "", 1, "needs at least one matcher"),
        ("", "a=~.*", 1, "needs at least one matcher"),
        ("", "a=b", -1, "in the past"),
        ("x", "a=b", 1, "no silence"),
    ] {
        let matchers = MatcherSet::parse(matchers).unwrap();
        let silence = AlertSilence {
            id: id.to_owned(),
            matchers,
            ends_ms: START_MS + length_ms,
            ..AlertSilence::default()
        };
        assert!(
            world
                .dispatcher
                .set_silence(silence, START_MS)
                .unwrap_err()
                .to_string()
                .contains(words),
            "{words}"
        );
    }
}

#[test]
fn a_source_inhibits_targets_with_equal_labels_even_while_it_is_silenced() {
    let mut world = TestWorld::new(
        "route: {receiver: a, group_by: [alertname]}
inhibit_rules: [{source_matchers: [alertname=Down], target_matchers: [alertname!=Down], equal: [host]}]",
    );
    world.silence("alertname=Down", "1d");
    world.fire("A host=1").fire("B host=2").fire("C").fire("Down host=1").fire("Down").until("1h");
    world.end("Down host=1").until("2h").assert_told(&["30s a +B", "1h30s a +A"]);
}

#[test]
fn alerts_on_both_sides_of_a_rule_do_not_inhibit_each_other() {
    let mut world = TestWorld::new(
        "route: {receiver: a}\ninhibit_rules: [{source_match: {s: 1}, target_match: {t: 1}}]",
    );
    world.fire("A s=1 t=1").fire("B s=1 t=1").fire("C t=1").until("1m");
    world.fire("D s=1").until("1h").assert_told(&["30s a +A +B", "5m30s a +D"]);
}

#[test]
fn routes_send_only_at_their_times() {
    let mut world = TestWorld::new(
        "route:
  receiver: a
  repeat_interval: 1w
  routes: [{mute_time_intervals: [office], continue: true}, {receiver: b, active_time_intervals: [office]}]
time_intervals:
- {name: office, time_intervals: [{times: [{start_time: 09:00, end_time: 17:00}], location: Europe/Berlin}]}",
    );
    world.fire("A").until("9h").fire("B").until("1d");
    world.assert_told(&["30s a +A", "8h30s b +A", "9h30s b +A +B", "16h30s a +A +B"]);
}

#[test]
fn intervals_end_at_the_right_moment() {
    let cases = [
        ("weekdays: [Monday:friday]", "2027-01-09T00:00Z"),
        ("weekdays: [sunday], location: Asia/Tokyo", "2027-01-10T15:00Z"),
        ("days_of_month: ['-3:-2']", "2028-02-29T00:00Z"),
        ("days_of_month: ['20:31']", "2027-03-01T00:00Z"),
        ("months: ['january:3'], years: [2027]", "2027-04-01T00:00Z"),
        ("years: ['2026:2027']", "2028-01-01T00:00Z"),
        (
            "times: [{start_time: 22:00, end_time: 24:00}], location: Europe/Berlin",
            "2027-07-01T22:00Z",
        ),
    ];
    for (pattern, end) in cases {
        let config = config(&format!(
            "{ONE_GROUP}\ntime_intervals: [{{name: t, time_intervals: [{{{pattern}}}]}}]"
        ));
        let end_ms = end.parse::<jiff::Timestamp>().unwrap().as_millisecond();
        assert!(config.describe(end_ms - 1).contains("t: applies now"), "{pattern}");
        assert!(config.describe(end_ms).contains("t: does not apply now"), "{pattern}");
    }
}

#[test]
fn only_a_silence_that_names_an_alert_releases_those_that_wait_behind_it() {
    for (matchers, is_alone) in [
        (&["alertname=HostLost,instance=web"][..], true),
        (&["severity=critical"], true),
        (&["instance=web,job=node"], true),
        (&["alertname=HostLost,instance=db"], false),
        (&["instance=web"], false),
        (&["alertname=HostLost", "instance=web"], false),
    ] {
        let mut world = TestWorld::new(ONE_GROUP);
        for matcher in matchers {
            world.silence(matcher, "1h");
        }
        let alert = labels("HostLost instance=web job=node severity=critical");
        assert_eq!(
            world.until("1m").dispatcher.is_silenced_alone(&alert),
            is_alone,
            "{matchers:?}"
        );
        assert!(!world.until("2h").dispatcher.is_silenced_alone(&alert));
    }
}
