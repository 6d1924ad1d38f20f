//! Stories of alerts whose answers are known to be incomplete.

use super::InheritedState;
use super::tests::AlertStory;

#[test]
fn a_prometheus_rule_is_held_only_while_its_answer_is_incomplete() {
    for (script, reason) in
        [("fails", "rule evaluation failed: timeout"), ("partial", "the data is partial: away")]
    {
        let mut story = AlertStory::prometheus("expr: x > 9");
        story.step(0, "x > 9: a=10", "a fires");
        story.step(1, script, &format!("a unknown: {reason}"));
        story.step(9_000, script, "");
        story.step(9_001, "up: a=0", "a resolved");
    }

    // Its host reports to a broker within reach, so the series is not with the one that is away.
    let mut story = AlertStory::prometheus("expr: x > 9");
    story.step(0, "x > 9: a=10; partial", "a fires");
    story.step(300, "up: a=0; partial", "a resolved");
}

/// The broker that has just failed may hold the end of a condition, and that of its `ALERTS_FOR_STATE`.
#[test]
fn a_resolved_alert_does_not_fire_again_from_the_samples_that_a_failure_uncovers() {
    for new in [AlertStory::new, AlertStory::prometheus] {
        for (later, wanted) in [("x: a=1", ""), ("partial; x > 9: a=10", "a fires")] {
            let [mut first, mut second] = [(); 2].map(|()| new("expr: x > 9, for: 1m"));
            first.step(0, "x > 9: a=10", "");
            first.step(60, "x > 9: a=10", "a fires");

            second.take_over(InheritedState::restore(Vec::new(), 200_000, &mut first.source));
            second.step(200, "partial; x > 9: a=10", "");
            second.step(229, "partial; x > 9: a=10", "");
            second.step(230, later, wanted);
        }
    }
}

#[test]
fn right_after_a_failure_a_rule_without_for_waits_only_if_its_sample_is_old() {
    let mut story = AlertStory::prometheus("expr: x > 9");
    let script = "partial; x > 9: a=10 b=10; timestamp(x): a=20 b=195";
    story.step(200, script, "b fires");
    story.step(230, script, "a fires");

    // The copy has begun to answer between the rule's query and the one for the times.
    let mut story = AlertStory::prometheus("expr: x > 9");
    story.step(200, "partial; x > 9: a=10; timestamp(x): a=20", "");
    story.step(201, "partial; x > 9: a=10; timestamp(x): a=200", "");
    story.step(202, "partial; once x > 9: b=10; timestamp(x): b=200", "");
    story.step(203, "partial; once x > 9: c=10", "");

    // The event may have left the range by the next round.
    let mut story = AlertStory::prometheus("expr: 'increase(x[1m]) > 0'");
    story.step(200, "partial; increase(x[1m]) > 0: a=1; timestamp(x): a=150", "a fires");
}

/// The fresh samples that seem to show a recovery were out of reach of the rule's own query.
#[test]
fn data_that_returns_right_after_a_partial_answer_ends_no_alert() {
    let answers = "x > 9: a=10; x: a=10; up: a=1; timestamp(x): a=400";
    let returned = format!("misses; partial; {answers}");
    for new in [AlertStory::new, AlertStory::prometheus] {
        // The data may have been partial for long, because another broker is down too.
        for first in ["x > 9: a=10", "partial; x > 9: a=10; timestamp(x): a=0"] {
            let mut story = new("expr: x > 9, for: 10m");
            story.step(0, first, "");
            story.step(400, &returned, "");
            story.step(410, "x > 9: a=10", "");
            story.step(610, "x > 9: a=10", "a fires");

            let mut story = new("expr: x > 9");
            story.step(0, first, "a fires");
            story.step(400, &returned, "a unknown: the data is partial: away");
        }
    }
}

#[test]
fn right_after_a_failure_an_alert_is_due_as_usual_if_its_samples_still_arrive() {
    let mut story = AlertStory::prometheus("expr: x > 9, for: 1m");
    story.step(0, "x > 9: a=10 b=10", "");
    story.step(60, "partial; x > 9: a=10 b=10; timestamp(x): a=50 b=59", "b fires");
    story.step(70, "partial; x > 9: a=10 b=10; timestamp(x): a=65 b=69", "a fires");
}

/// A broker may be away for one round.
#[test]
fn a_short_gap_in_the_data_does_not_restart_for() {
    let mut story = AlertStory::prometheus("expr: x > 9, for: 10m");
    story.step(0, "x > 9: a=10 b=10", "");
    story.step(100, "partial; x: b=1; timestamp(x): b=100", "");
    story.step(115, "x > 9: a=10 b=10", "");
    story.step(614, "x > 9: a=10 b=10", "");
    story.step(615, "x > 9: a=10 b=10", "a fires");
}

#[test]
fn two_short_faults_around_an_outage_are_not_one_long_one() {
    for (expression, healthy, wanted_s) in [
        // A new sample ends the timer.
        ("x > 9", "timestamp(x): a=9", 80),
        ("x > 9", "", 70),
        ("sum(x) > 9", "timestamp(x): a=9", 70),
    ] {
        let mut story = AlertStory::prometheus(&format!("expr: {expression}, for: 30s"));
        let holds = format!("{expression}: a=10");
        story.set_outage(140, 10);
        story.step(0, &holds, "");
        story.step(10, healthy, "");
        story.step(50, &holds, "");
        story.step(wanted_s - 1, &holds, "");
        story.step(wanted_s, &holds, "a fires");
    }
}

/// The readers of a recorded series evaluate later, when their own answers are complete again.
#[test]
fn a_briefly_partial_answer_neither_ends_nor_revives_a_recorded_series() {
    let mut story = AlertStory::of_group("name: g, rules: [{record: r, expr: x}]");
    let mut recorded = |second, script| {
        story.source.log.clear();
        story.step(second, script, "");
        let lines = story.source.log.lines().filter(|line| line.contains(" record "));
        Vec::from_iter(lines.filter_map(|line| line.rsplit(' ').next())).join(" ")
    };
    assert_eq!(recorded(0, "x: a=1 b=2"), "1 2");
    assert_eq!(recorded(2, "partial; x: b=2 ended=3"), "");
    assert_eq!(recorded(4, "x: a=1 b=2"), "1 2");

    // A broker that stays away does not stop the rule.
    assert_eq!(recorded(10, "partial; x: b=2"), "");
    assert_eq!(recorded(15, "partial; x: b=2"), "2");
    assert_eq!(recorded(40, "partial; x: b=2"), "2 NaN");
}
