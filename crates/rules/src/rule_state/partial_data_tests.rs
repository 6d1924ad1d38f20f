//! Stories of alerts whose answers are known to be incomplete.

use super::tests::AlertStory;
use super::{InheritedState, RuleGroupState, RuleSettings};
use crate::default_rules::DEFAULT_RULES_NAME;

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
    story.step(289, script, "");
    story.step(290, script, "a fires");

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

/// The exceptions of a default rule come from the same host, so they are within reach when its other series are.
#[test]
fn a_default_rule_reports_a_host_within_reach_while_a_broker_is_away() {
    for (file, exception, newest_s, wanted_s) in [
        (DEFAULT_RULES_NAME, "excused", 100, 220),
        (DEFAULT_RULES_NAME, "excused", 50, 400),
        (DEFAULT_RULES_NAME, "excused offset 2h", 100, 400),
        ("f", "excused", 100, 400),
    ] {
        let mut story = story_in(file, &format!("expr: up == 0 unless {exception}, for: 2m"));
        let script =
            format!("partial; up == 0 unless {exception}: a=0; timestamp(up): a={newest_s}");
        story.step(100, &script, "");
        story.step(130, &script, "");
        story.step(wanted_s - 1, &script, "");
        story.step(wanted_s, &script, "a fires");
    }
}

#[test]
fn a_default_rule_reports_the_return_of_a_host_while_a_broker_is_away() {
    let mut story = story_in(DEFAULT_RULES_NAME, "expr: up == 0 unless excused");
    let script = "partial; up: a=1; timestamp(up): a=100";
    story.step(0, "up == 0 unless excused: a=0", "a fires");
    story.step(100, script, "a unknown: the data is partial: away");
    story.step(130, script, "a resolved");
}

fn story_in(file: &str, rule: &str) -> AlertStory {
    let mut story = AlertStory::new(rule);
    let mut group = story.state.group().clone();
    group.file = file.into();
    story.state = RuleGroupState::new(group, RuleSettings::default());
    story
}

#[test]
fn the_age_of_a_sample_pages_only_if_no_newer_one_can_be_hidden() {
    let mut story = AlertStory::prometheus("expr: time() - x > 100");
    let script = "partial; time() - x > 100: a=130 b=130; timestamp(x): a=150 b=235";
    story.step(200, "partial", "");
    story.step(240, script, "b fires");
    story.step(499, script, "");
    story.step(500, script, "a fires");
}

#[test]
fn a_timer_does_not_start_on_what_a_failure_uncovers_or_hides() {
    // The condition is seen from second 200 on, and really holds from second 210 on.
    for (expression, newest_s) in [("x > 9", 150), ("rate(x[15s]) < 9", 200)] {
        let mut story = AlertStory::prometheus(&format!("expr: '{expression}', for: 15s"));
        let holds = format!("{expression}: a=1");
        story.step(200, &format!("partial; {holds}; timestamp(x): a={newest_s}"), "");
        story.step(210, &holds, "");
        story.step(224, &holds, "");
        story.step(225, &holds, "a fires");
    }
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
    assert_eq!(recorded(15, "partial; x: b=2; (x\n): b=2"), "2");
    assert_eq!(recorded(40, "partial; x: b=2; (x\n): b=2"), "2 NaN");
}

#[test]
fn an_old_sample_that_a_failure_uncovers_is_not_recorded() {
    let mut story = AlertStory::of_group("name: g, rules: [{record: r, expr: x}]");
    story.step(0, "x: a=0 b=0", "");
    story.source.log.clear();
    for second in [10, 20, 60] {
        story.step(second, "partial; x: a=1 b=1; (x\n): a=1 b=1; timestamp(x) < 10: a=0", "");
    }
    let recorded =
        Vec::from_iter(story.source.log.lines().filter(|line| line.contains(" record ")));
    assert_eq!(recorded.len(), 2, "{recorded:?}");
    assert!(recorded.iter().all(|line| line.ends_with("\"b\"} 1")), "{recorded:?}");
}
