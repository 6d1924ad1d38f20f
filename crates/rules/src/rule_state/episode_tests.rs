//! Stories of `ends_when`, `for_share` and `defers_to`, and of alerts that outlast a restart.

use super::tests::AlertStory;
use super::{InheritedState, RuleGroupState, RuleSettings};
use crate::default_rules::DEFAULT_RULES_NAME;
use crate::rule_file::RuleFile;

fn restart(mut old: AlertStory, mut new: AlertStory, second: i64) -> AlertStory {
    let inherited = InheritedState::restore(old.state.firing(), second * 1000, &mut old.source);
    assert_eq!(new.take_over(inherited), "");
    new
}

#[test]
fn an_alert_keeps_its_state_between_its_start_and_its_end() {
    let mut story = AlertStory::firing("ends_when: y < 5");
    assert!(!story.source.log.contains("y < 5"), "the end is not needed while the start holds");
    story.step(1, "x: a=1; y: a=7; y < 5: b=1", "");
    story.step(900_000, "y: a=7", "");
    story.step(900_001, "x > 9: a=10; y < 5: a=1", "");
    story.step(900_002, "y < 5: a=1", "a resolved");
    story.step(900_003, "y: a=7", "");
}

#[test]
fn an_end_has_to_hold_for_all_of_keep_firing_for() {
    let mut story = AlertStory::firing("ends_when: y < 5, keep_firing_for: 1m");
    // It is reported again whenever it begins or ceases to recover.
    for (second, script) in [(1, "y < 5: a=1"), (50, "y: a=7"), (70, "y < 5: a=1")] {
        story.step(second, script, "a fires");
    }
    story.step(120, "y < 5: a=1", "");
    story.step(130, "y < 5: a=1", "a resolved");
}

#[test]
fn an_end_applies_to_the_alerts_that_have_all_of_its_labels() {
    let mut story = AlertStory::new("expr: x > 9, ends_when: y < 5");
    story.step(0, "x > 9: a+=10 b=10", "a fires, b fires");
    story.step(1, "y < 5: a=1 b+=1; y: a=1 b=7", "a resolved");
}

#[test]
fn an_end_without_a_comparison_is_awaited_while_the_start_has_data() {
    let mut story = AlertStory::firing("ends_when: repaired");
    story.step(9_000, "x: a=1", "");
    story.step(9_001, "x: a=1; repaired: a=1", "a resolved");
}

/// A counter of successes exists only after the first one.
#[test]
fn an_end_whose_series_does_not_exist_yet_is_awaited() {
    let mut story = AlertStory::firing("ends_when: y < 5");
    story.step(1, "up: a=1; x: a=1; y: b=7", "");
    story.step(9_000, "up: a=1; x: a=1", "");
    story.step(9_001, "y < 5: a=1", "a resolved");
}

#[test]
fn missing_data_is_not_the_end_but_still_has_its_limit() {
    for (script, reason) in [
        ("up: a=1", "its series has disappeared"),
        ("up: a=1; x: a=1; y: a+=7", "`ends_when` has no series with its labels"),
    ] {
        let mut story = AlertStory::prometheus("expr: x > 9, ends_when: y < 5");
        story.step(0, "x > 9: a=10", "a fires");
        story.step(1, script, &format!("a unknown: {reason}"));
        story.step(61, script, "a given up");
    }

    AlertStory::firing("ends_when: y < 5").step(1, "retired; y: a=7", "a given up");
    let mut story = AlertStory::firing("ends_when: y < 5");
    story.step(1, "up: a=0; y < 5: a=1", "a unknown: a is down");
    story.step(2, "up: a=1; y: a=7", "a fires");
}

#[test]
fn an_end_that_fails_holds_the_alert_and_fails_the_rule() {
    let mut story = AlertStory::firing("ends_when: y < 5");
    story.step(1, "y < 5 errs", "a unknown: rule evaluation failed: in `ends_when`, timeout");
    story.step(9_000, "y < 5 errs", "");
    assert_eq!(story.state.rules()[0].last_error(), Some("in `ends_when`, timeout"));
}

/// `course` has a letter for every 15 s: `x` if the condition holds. It is repeated for an hour.
#[test]
fn a_pending_alert_outlasts_breaks_within_its_share() {
    for (share, course, wanted) in [
        (1.0, "xxxxxx..", None),
        (0.5, "x", Some(120)),
        (0.5, "xxxxxx..", Some(150)),
        (0.5, "x.", Some(240)),
        (0.5, "xx......", None),
        (0.5, "xxxxxxx.........", None),
        (0.2, "xx......", Some(480)),
    ] {
        let mut story = AlertStory::new(&format!("expr: x > 9, for: 2m, for_share: {share}"));
        let mut rounds = (0..3600).step_by(15).zip(course.chars().cycle());
        let fired = rounds.find(|(second, letter)| {
            !story.changes(*second, if *letter == 'x' { "x > 9: a=10" } else { "" }).is_empty()
        });
        assert_eq!(fired.map(|(second, _)| second), wanted, "{share} {course}");
    }
}

#[test]
fn an_alert_defers_until_the_other_ends_or_is_silenced_and_then_no_longer() {
    let others = r#"x > 9: a=10 b=10; ALERTS{alertname="B"}: a=1"#;
    for release in ["x > 9: a=10 b=10".to_owned(), format!("silenced; {others}")] {
        let mut story = AlertStory::new("expr: x > 9, defers_to: {alert: B}");
        story.step(0, others, "b fires");
        story.step(9_000, others, "");
        story.step(9_001, &release, "a fires");
        story.step(9_002, others, "");
    }
}

/// A gap of 40 s is no outage, but lowers a rate until it has left the range.
#[test]
fn a_rate_over_a_restart_resolves_nothing() {
    for new in [AlertStory::new, AlertStory::prometheus] {
        let rule = "expr: 'rate(x[2m] offset 1m) > 9'";
        let mut old = new(rule);
        old.step(0, "rate(x[2m] offset 1m) > 9: a=10", "a fires");

        let mut story = restart(old, new(rule), 40);
        let low = "up: a=1; rate(x[2m] offset 1m): a=7";
        story.step(41, "rate(x[2m] offset 1m) > 9: a=10", "");
        story.step(100, low, "a unknown: its range includes a restart or a failover");
        story.step(219, low, "");
        story.step(220, low, "a resolved");
    }
}

#[test]
fn an_end_is_not_seen_in_a_range_that_has_a_gap() {
    let keys = "ends_when: 'rate(y[2m]) < 5'";
    let low = "up: a=1; rate(y[2m]) < 5: a=3";
    let mut story =
        restart(AlertStory::firing(keys), AlertStory::new(&format!("expr: x > 9, {keys}")), 40);
    story.step(41, low, "a unknown: its range includes a restart or a failover");
    story.step(160, low, "a resolved");

    let mut story = AlertStory::firing(keys);
    story.set_outage(600, 200);
    story.step(800, low, "a unknown: full");
    story.set_outage(600, 210);
    story.step(810, low, "a resolved");
}

fn default_rule(keys: &str) -> AlertStory {
    let text =
        format!("groups: [{{name: g, keep_unknown_for: auto, rules: [{{alert: A, {keys}}}]}}]");
    let mut file = RuleFile::parse(DEFAULT_RULES_NAME, text.as_bytes()).unwrap();
    let mut story = AlertStory::new("expr: x");
    story.state = RuleGroupState::new(file.groups.remove(0), RuleSettings::default());
    story
}

#[test]
fn an_alert_keeps_its_labels_when_an_upgrade_adds_some() {
    for (new_rule, first_script, script) in [
        ("expr: y > 9", "y > 9: a+=10", "y > 9: a+=10"),
        ("expr: y > 9", "y > 9: a=10 a+=10", "y > 9: a+=10"),
        ("expr: x > 9, labels: {area: disk}", "x > 9: a=10", "x > 9: a=10"),
    ] {
        let mut story = default_rule("expr: x > 9");
        story.step(0, "x > 9: a=10", "a fires");
        let first = story.state.firing().remove(0);

        story = restart(story, default_rule(new_rule), 100);
        for (second, script) in [(100, first_script), (400, script), (5_000, script)] {
            story.step(second, script, "");
        }
        story = restart(story, default_rule(new_rule), 9_000);
        story.step(9_000, script, "");
        let [kept] = &story.state.firing()[..] else { panic!("{new_rule}") };
        assert_eq!((&kept.labels, kept.starts_ms), (&first.labels, first.starts_ms));

        // The next episode has the new labels.
        story.step(20_000, "x: a=1; y: a+=1", "a resolved");
        story.step(20_001, script, "a fires");
        assert_eq!(story.state.firing()[0].labels.0.len(), first.labels.0.len() + 1);
    }
}

/// Whoever adds a label to a host wants its alerts routed by it.
#[test]
fn after_a_plain_restart_a_further_label_makes_another_alert() {
    let mut story = default_rule("expr: x > 9");
    story.step(0, "x > 9: a=10", "a fires");
    story = restart(story, default_rule("expr: x > 9"), 100);
    story.step(100, "x > 9: a=10 a+=10", "a fires");
}

#[test]
fn keys_that_cannot_work_are_refused() {
    for (rule, wanted) in [
        ("alert: A, expr: x, ends_when: 'x[1m]'", "range vector"),
        (
            "alert: A, threshold: {metric: x, above: 9, ends_at: 5}, ends_when: x",
            "mutually exclusive",
        ),
        ("alert: A, keyword: {contains: a}, ends_when: x", "a rule on metrics"),
        ("alert: A, expr: x, for_share: 50", "from 0.1 to 1"),
        ("alert: A, expr: x, defers_to: {alert: A}", "defers to itself"),
        ("record: a, expr: x, ends_when: x", "a recording rule cannot"),
    ] {
        let text = format!("groups: [{{name: g, rules: [{{{rule}}}]}}]");
        let error = RuleFile::parse("f", text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(wanted), "{error}");
    }
}

#[test]
fn a_host_that_is_not_always_on_stays_pending_and_so_holds_back_other_alerts() {
    let mut story = AlertStory::new("expr: up == 0, not_always_on: [a]");
    story.step(0, "up == 0: a=0 a:9100=0 b=0", "b fires");
    story.step(900_000, "up == 0: a=0 a:9100=0 b=0", "");
    assert_eq!(story.state.lost_instances().count(), 3);
}

#[test]
fn marking_a_host_as_not_always_on_ends_its_alert() {
    let mut before = AlertStory::new("expr: up == 0");
    before.step(0, "up == 0: a=0", "a fires");
    let mut story = restart(before, AlertStory::new("expr: up == 0, not_always_on: [a]"), 1);
    story.step(2, "up == 0: a=0", "a given up");
    assert_eq!(story.state.lost_instances().count(), 1, "its checks go on waiting");
    story.step(3, "up == 0: a=0", "");
    assert_eq!(story.state.lost_instances().count(), 1);
}

#[test]
fn a_target_on_a_host_that_is_not_always_on_has_to_be_up_while_the_host_is() {
    let mut story = AlertStory::new("expr: up == 0, not_always_on: [a]");
    story.step(0, "up == 0: a=0 a:9100=0; up: a=0 a:9100=0", "");
    story.step(1, "up == 0: a:9100=0; up: a=1 a:9100=0", "a:9100 fires");
}

#[test]
fn announcements_that_cannot_be_read_delay_nothing() {
    let mut story = AlertStory::new("expr: up == 0, reboot_grace: 15m");
    let query = story.state.rules()[0].definition().promql_queries().last().unwrap().to_owned();
    story.step(0, &format!("up == 0: a=0; {query}: a=1"), "");
    story.step(1, &format!("up == 0: a=0; {query} errs"), "a fires");
}

#[test]
fn mistakes_in_an_end_a_grace_and_a_deferral_are_pointed_out() {
    let parse = |keys: &str| {
        let text = format!("groups: [{{name: g, rules: [{{alert: A, expr: x > 9, {keys}}}]}}]");
        RuleFile::parse("f", text.as_bytes()).map_err(|why| why.to_string())
    };
    assert!(parse("ends_when: (x < bool 1)").unwrap_err().contains("would always hold"));
    assert!(parse("for: 5m, reboot_grace: 5m").unwrap_err().contains("more than `for`"));

    let file = parse("defers_to: [{alert: HostLost}, {alert: HostLots}]").unwrap();
    let warnings = crate::rule_file::check_together(&[file]);
    assert!(matches!(&warnings[..], [only] if only.contains("HostLots")), "{warnings:?}");
}

/// A restart must not outlast an end that is there for only a few minutes.
#[test]
fn an_end_that_needs_no_range_is_seen_right_after_a_restart() {
    let end = "z == 0 or (rate(y[2m]) < 5 or w == 0)";
    let keys = format!("ends_when: '{end}'");
    let new = AlertStory::new(&format!("expr: x > 9, {keys}"));
    let mut story = restart(AlertStory::firing(&keys), new, 40);
    let by_range = format!("up: a=1; {end}: a=3");
    story.step(41, &by_range, "a unknown: its range includes a restart or a failover");
    story.step(42, &format!("{by_range}; (z == 0) or (w == 0): a=0"), "a resolved");
}
