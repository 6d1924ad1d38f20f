//! Stories of alerts. Each step gives the second, the answers to queries, and what has to be reported.

use super::{
    InheritedState, MissingDataPolicy, QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState,
    RuleSettings,
};
use crate::alert::ReportedAlert;
use crate::labels::LabelSet;
use crate::rule_file::{RecordingRules, RuleFile};
use expect_test::expect;
use strobe_promql::SeriesLabels;
use strobe_store::DataOutage;

/// Answers from a script such as `x > 9: a=10 b=12; up: a=1`, in which `a` and `b` are instances. The words
/// `late`, `misses`, `fails`, `partial`, `full`, `retired`, `untold`, `agent` and `silenced` describe the circumstances. `a+` has a further label.
/// An answer after `once` is given only to the first query.
#[derive(Default)]
pub(super) struct ScriptedSource {
    script: String,
    pub(super) log: String,
    pub(super) for_states: Vec<RecordedSample>,
    recording_rules: RecordingRules,
    outages: Vec<DataOutage>,
}

pub(super) struct AlertStory {
    pub(super) state: RuleGroupState,
    pub(super) source: ScriptedSource,
}

impl ScriptedSource {
    /// Makes `ALERTS_FOR_STATE` say that the alert `A` has been active since `second`.
    pub(super) fn set_for_state(&mut self, instance: &str, second: u16) {
        let mut labels = labels_of(instance);
        labels.set("alertname", "A".to_owned());
        self.for_states = vec![RecordedSample { labels, value: second.into() }];
    }
}

impl RuleDataSource for ScriptedSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        strobe_promql::parse(expression).unwrap();
        self.log += &format!("{at_ms} query {expression}\n");
        if let Some(rest) = self.script.strip_prefix("late; ") {
            self.script = rest.to_owned();
            return Ok(QueryAnswer::default());
        }
        if let Some(rest) = self.script.strip_prefix("misses; ") {
            self.script = rest.to_owned();
            return Ok(QueryAnswer {
                samples: Vec::new(),
                partial_reason: Some("away".to_owned().into()),
            });
        }
        if self.script.contains("fails") || self.script.contains(&format!("{expression} errs")) {
            return Err("timeout".to_owned());
        }

        let script = self.script.clone();
        self.script = script.replace(&format!("once {expression}:"), "asked:");
        let answer = script.split("; ").find_map(|part| {
            part.trim_start_matches("once ").strip_prefix(expression)?.strip_prefix(": ")
        });
        let pairs = answer.unwrap_or_default().split(' ').filter_map(|pair| pair.split_once('='));
        let samples = pairs.map(|(instance, value)| RecordedSample {
            labels: labels_of(instance),
            value: value.parse().unwrap(),
        });
        let samples = if expression == "ALERTS_FOR_STATE" {
            self.for_states.clone()
        } else {
            samples.collect()
        };
        Ok(QueryAnswer {
            samples,
            partial_reason: self.script.contains("partial").then(|| "away".to_owned().into()),
        })
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        self.log.extend(
            samples.iter().map(|it| format!("{at_ms} record {} {}\n", it.labels, it.value)),
        );
        self.for_states = samples
            .into_iter()
            .filter(|it| it.labels.value("__name__") == "ALERTS_FOR_STATE")
            .collect();
        if self.script.contains("full") { Err("the disk is full".to_owned()) } else { Ok(()) }
    }

    fn is_retired(&mut self, _: &str) -> bool {
        self.script.contains("retired")
    }

    fn has_agent(&mut self, _: &str) -> bool {
        self.script.contains("agent")
    }

    fn is_loss_reported(&mut self, _: &str) -> bool {
        !self.script.contains("untold")
    }

    fn is_silenced_alone(&mut self, _: &LabelSet) -> bool {
        self.script.contains("silenced")
    }

    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        Some(&self.recording_rules)
    }

    fn outages(&mut self) -> &[DataOutage] {
        &self.outages
    }
}

impl AlertStory {
    pub(super) fn of_group(group: &str) -> Self {
        let mut file = RuleFile::parse("f", format!("groups: [{{{group}}}]").as_bytes()).unwrap();
        let settings = RuleSettings {
            external_labels: [("site", "north")].into_iter().collect(),
            ..RuleSettings::default()
        };
        let recording_rules = file.groups[0].rules.iter().collect();
        Self {
            state: RuleGroupState::new(file.groups.remove(0), settings),
            source: ScriptedSource { recording_rules, ..ScriptedSource::default() },
        }
    }

    /// Begins with a rule that holds its alerts.
    pub(super) fn new(rule: &str) -> Self {
        Self::of_group(&format!("name: g, keep_unknown_for: auto, rules: [{{alert: A, {rule}}}]"))
    }

    pub(super) fn prometheus(rule: &str) -> Self {
        Self::of_group(&format!("name: g, rules: [{{alert: A, {rule}}}]"))
    }

    /// Begins with the alert of `x > 9` firing for the host `a`.
    pub(super) fn firing(keys: &str) -> Self {
        let mut story = Self::new(&format!("expr: x > 9, {keys}"));
        story.step(0, "x > 9: a=10", "a fires");
        story
    }

    #[track_caller]
    pub(super) fn step(&mut self, second: i64, script: &str, wanted: &str) {
        assert_eq!(self.changes(second, script), wanted);
    }

    pub(super) fn changes(&mut self, second: i64, script: &str) -> String {
        self.source.script = script.to_owned();
        describe(&self.state.evaluate(second * 1000, &mut self.source))
    }

    pub(super) fn set_outage(&mut self, length_s: i64, ended_ago_s: i64) {
        let (length_ms, ended_ago_ms) = (length_s * 1000, ended_ago_s * 1000);
        self.source.outages = vec![DataOutage { reason: "full".into(), length_ms, ended_ago_ms }];
    }

    pub(super) fn take_over(&mut self, inherited: InheritedState) -> String {
        describe(&inherited.distribute(std::slice::from_mut(&mut self.state), 0, &mut self.source))
    }

    fn reload(&mut self, next: Self) -> String {
        let mut inherited = InheritedState::default();
        inherited.add_group(&std::mem::replace(self, next).state);
        self.take_over(inherited)
    }
}

fn labels_of(instance: &str) -> SeriesLabels {
    let mut labels = SeriesLabels::default();
    labels.set("instance", instance.trim_end_matches('+').to_owned());
    if instance.ends_with('+') {
        labels.set("team", "shop".to_owned());
    }
    labels
}

fn describe(alerts: &[ReportedAlert]) -> String {
    let describe_one = |alert: &ReportedAlert| {
        let what = match (alert.ends_ms, &alert.origin.as_ref().unwrap().unknown_reason) {
            (Some(_), _) if alert.annotations.value("resolution").is_empty() => {
                "resolved".to_owned()
            }
            (Some(_), _) => "given up".to_owned(),
            (None, Some(why)) => format!("unknown: {why}"),
            (None, None) => "fires".to_owned(),
        };
        format!("{} {what}", alert.labels.value("instance")).trim().to_owned()
    };
    let mut lines: Vec<_> = alerts.iter().map(describe_one).collect();
    lines.sort();
    lines.join(", ")
}

/// After a failover it must not be held as unknown, waiting for data that its rule does not read.
#[test]
fn a_restored_alert_of_a_rule_without_series_ends_at_once() {
    let [mut first, mut second] = [(); 2].map(|()| AlertStory::new("expr: hour()"));
    first.step(0, "hour(): a=1", "a fires");
    second.take_over(InheritedState::restore(first.state.firing(), 1000, &mut first.source));
    second.step(2, "", "a resolved");
}

/// `HostLost` must not hold back an alert on a recording of `up`, and an alert whose recorded series has ended must resolve.
#[test]
fn a_prometheus_rule_waits_neither_for_a_lost_host_nor_for_a_vanished_series() {
    for script in ["", "up: a=1", "up: a=0", "up: a=0; x: a=1", "retired"] {
        let mut story = AlertStory::prometheus("expr: x > 9");
        story.step(0, "x > 9: a=10; up: a=0", "a fires");
        story.step(1, script, "a resolved");
    }
}

#[test]
fn after_a_restart_a_prometheus_rule_waits_a_minute_for_data_and_no_longer() {
    let [mut first, mut second] = [(); 2].map(|()| AlertStory::prometheus("expr: x > 9"));
    first.step(0, "x > 9: a=10 b=10 c=10", "a fires, b fires, c fires");
    second.take_over(InheritedState::restore(first.state.firing(), 1000, &mut first.source));

    let waiting = "unknown: no data has arrived since the restart";
    second.step(2, "x: c=1", &format!("a {waiting}, b {waiting}, c resolved"));
    second.step(3, "x > 9: b=10; up: a=0", "b fires");
    second.step(4, "up: a=0", "b resolved");
    second.step(62, "up: a=0", "a given up");
}

/// A rule that is made in the form holds its alerts as unknown. That must neither delay an alert on a recording of
/// `up`, nor keep one on a recorded filter firing.
#[test]
fn a_holding_rule_knows_what_a_recorded_series_stands_for() {
    let recorded = "{record: r, expr: min(up)}, {record: x, expr: 2 * r}, \
                    {record: y, expr: 'count(ok == 0)'}";
    let mut story = AlertStory::of_group(&format!(
        "name: g, rules: [{recorded}, {{alert: A, threshold: {{metric: x, below: 1}}}}, \
         {{alert: B, threshold: {{metric: y, above: 0}}}}, \
         {{alert: C, threshold: {{metric: y, above: 1}}, keep_unknown_for: 1m}}]"
    ));
    story.step(0, "up: a=0; x < 1: a=0; y > 0: b=2; y > 1: c=2", "a fires, b fires, c fires");
    story.step(
        1,
        "up: a=1; x: a=2",
        "a resolved, b resolved, c unknown: no data is arriving for it",
    );
}

#[test]
fn for_and_keep_firing_for_begin_again_after_a_break() {
    let mut story = AlertStory::new("expr: x > 9, for: 10s, keep_firing_for: 20s");
    let (high, low) = ("x > 9: a=10", "x: a=1");
    for (second, script) in [(0, high), (5, low), (6, high), (15, high)] {
        story.step(second, script, "");
    }
    story.step(16, high, "a fires");
    // It is reported again whenever it begins or ceases to recover.
    for (second, script) in [(20, low), (30, high), (31, low)] {
        story.step(second, script, "a fires");
    }
    story.step(50, low, "");
    story.step(51, low, "a resolved");
}

#[test]
fn a_clock_that_is_set_back_does_not_prolong_keep_firing_for() {
    let mut story = AlertStory::new("expr: x > 9, keep_firing_for: 20s");
    story.step(3600, "x > 9: a=10", "a fires");
    for second in [3601, 2] {
        story.step(second, "x: a=1", "a fires");
    }
    story.step(21, "x: a=1", "");
    story.step(22, "x: a=1", "a resolved");
}

#[test]
fn between_two_thresholds_only_a_firing_alert_holds() {
    let mut story = AlertStory::new("threshold: {metric: x, above: 90, ends_at: 80}");
    story.step(0, "x > 80: a=91 b=90; full", "a fires");
    story.step(1, "x > 80: a=81 b=85; full", "a fires");
    story.step(2, "x: a=80", "a resolved");
    story.step(3, "x > 80: a=89", "");
}

#[test]
fn the_alert_of_a_lost_host_waits_for_the_host() {
    let mut story = AlertStory::firing("keep_unknown_for: 30s");
    story.step(1, "up: a=0; x: a=1", "a unknown: a is down");
    story.step(90_000, "up: a=0", "");
    story.step(90_001, "up: a=1", "a unknown: its series has disappeared");
    story.step(90_002, "up: a=1; x > 9: a=10", "a fires");
    assert_eq!(story.state.firing()[0].starts_ms, 0);
    story.step(90_003, "up: a=1; x: a=1", "a resolved");
}

#[test]
fn every_unknown_alert_has_a_way_out() {
    for (keys, script, reason, seconds) in [
        ("", "up: a=1", "its series has disappeared", 60),
        ("keep_firing_for: 5m", "up: a=1", "its series has disappeared", 299),
        ("", "x: b=1", "no data is arriving for it", 3600),
        ("keep_unknown_for: 30d", "", "no data is arriving for it", 30 * 86_400),
        ("keep_unknown_for: 0s", "up: a=0", "a is down", 7 * 86_400),
        ("", "partial", "the data is partial: away", 7 * 86_400),
        ("", "fails", "rule evaluation failed: timeout", 7 * 86_400),
    ] {
        let mut story = AlertStory::firing(keys);
        story.step(1, script, &format!("a unknown: {reason}"));
        story.step(seconds, script, "");
        story.step(seconds + 1, script, "a given up");
    }
    AlertStory::firing("").step(1, "retired", "a given up");
    AlertStory::firing("keep_unknown_for: 0s").step(1, "", "a resolved");

    let mut story = AlertStory::firing("");
    story.state.settings.missing_data = MissingDataPolicy::Resolve;
    story.step(1, "up: a=0", "a resolved");
}

#[test]
fn a_lost_host_fires_once_but_never_not_at_all() {
    let mut story = AlertStory::of_group(
        "name: g, keep_unknown_for: auto, rules: [{alert: Idle, expr: x < 1}, {alert: Lost, expr: up == 0}]",
    );
    let lost = "up: a=0 b=1; up == 0: a=0; x < 1: a=0 b=0";
    story.step(0, &format!("{lost}; untold"), "a fires, b fires");
    story.step(100, lost, "");
    story.step(101, &format!("{lost}; untold"), "a fires");
}

#[test]
fn what_was_held_back_is_not_set_off_by_the_return_or_retirement_of_its_host() {
    let mut story = AlertStory::new("expr: x < 1, for: 10s");
    for (second, hosts) in [(0, "up: a=0 b=0"), (10, "up: a=0 b=0"), (20, "up: a=1; retired")] {
        story.step(second, &format!("x < 1: a=0 b=0; {hosts}"), "");
    }
    story.step(30, "x < 1: a=0 b=0; up: a=1; retired", "a fires");
}

#[test]
fn data_that_returns_between_two_queries_resolves_nothing() {
    let mut story = AlertStory::firing("");
    story.step(1, "", "a unknown: no data is arriving for it");
    story.step(2, "late; x: a=10; x > 9: a=10", "a unknown: its data has only just resumed");
}

#[test]
fn an_aggregate_does_not_recover_by_the_death_of_a_host() {
    let mut story = AlertStory::new("expr: max(x) > 9");
    story.step(0, "max(x) > 9: =10", "fires");
    let script =
        "max(x): =1; up: a=0; last_over_time(x[300000ms]) and on (instance, job) (up == 0): a=10";
    story.step(1, script, "unknown: a is down");
    story.step(301, script, "resolved");
}

#[test]
fn while_a_broker_is_away_only_new_samples_count() {
    let mut story = AlertStory::firing("");
    story.step(100, "partial; x > 9: a=10 b=10", "b fires");
    story.step(
        110,
        "partial; x: a=1 b=1; timestamp(x): a=50 b=109",
        "a unknown: the data is partial: away, b resolved",
    );

    let mut story = AlertStory::new("expr: count(x) < 3");
    story.step(0, "partial; count(x) < 3: =2", "");
    story.step(300, "partial; count(x) < 3: =2", "fires");
}

#[test]
fn a_rule_beyond_its_limit_fails_and_resolves_nothing() {
    let mut story = AlertStory::of_group("name: g, limit: 1, rules: [{alert: A, expr: x}]");
    story.step(0, "x: a=1", "a fires");
    story.step(
        1,
        "x: b=1 c=1",
        "a unknown: rule evaluation failed: 2 series exceed the group's limit of 1",
    );
    story.step(2, "", "a resolved");

    let mut story = AlertStory::new("expr: x, labels: {instance: one}");
    story.step(0, "x: a=1 b=1", "");
    assert!(story.state.rules()[0].last_error().unwrap().starts_with("two result series"));
}

#[test]
fn series_are_recorded_before_they_are_read_and_end_with_a_marker() {
    let rules = "[{record: r, expr: x, labels: {l: v}}, {alert: A, expr: r, for: 1s}]";
    let mut story = AlertStory::of_group(&format!(
        "name: g, query_offset: 1s, keep_unknown_for: auto, rules: {rules}"
    ));
    story.step(2, "x: a=5; r: a=5", "");
    story.step(3, "r: a=5", "a fires");
    story.step(4, "r: a=5", "");
    story.step(5, "", "a resolved");
    expect![[r#"
        1000 query x
        1000 record r{instance="a", l="v"} 5
        1000 query r
        1000 record ALERTS{alertname="A", alertstate="pending", instance="a"} 1
        1000 record ALERTS_FOR_STATE{alertname="A", instance="a"} 2
        2000 query x
        2000 record r{instance="a", l="v"} NaN
        2000 query r
        2000 query up
        2000 record ALERTS{alertname="A", alertstate="firing", instance="a"} 1
        2000 record ALERTS_FOR_STATE{alertname="A", instance="a"} 2
        2000 record ALERTS{alertname="A", alertstate="pending", instance="a"} NaN
        3000 query x
        3000 query r
        4000 query x
        4000 query r
        4000 query up
        4000 record ALERTS{alertname="A", alertstate="firing", instance="a"} NaN
        4000 record ALERTS_FOR_STATE{alertname="A", instance="a"} NaN
    "#]]
    .assert_eq(&story.source.log);
}

#[test]
fn a_successor_goes_on_with_firing_and_pending_alerts() {
    let [mut first, mut second] = [(); 2].map(|()| AlertStory::new("expr: x > 9, for: 10s"));
    first.step(0, "x > 9: a=10 c=10", "");
    first.step(10, "x > 9: a=10 b=10 c=10", "a fires, c fires");

    assert_eq!(
        second.take_over(InheritedState::restore(first.state.firing(), 11_000, &mut first.source)),
        ""
    );
    assert_eq!(second.state.firing(), first.state.firing());
    second.step(12, "x > 9: a=10 b=10; x: c=1", "c resolved");
    second.step(20, "x > 9: a=10 b=10", "b fires");
}

#[test]
fn a_reload_ends_only_what_no_rule_raises_any_more() {
    let mut story = AlertStory::firing("");
    assert_eq!(
        story.reload(AlertStory::of_group(
            "name: moved, keep_unknown_for: auto, rules: [{alert: A, expr: x > 8}]"
        )),
        ""
    );
    story.step(1, "x > 8: a=10", "");
    assert_eq!(story.reload(AlertStory::new("expr: max(x) > 8")), "");
    story.step(2, "max(x) > 8: =10", "a resolved, fires");
    assert_eq!(story.reload(AlertStory::of_group("name: g")), "given up");
    assert_eq!(story.source.log.matches("NaN").count(), 2);
}

/// While the only broker's disk is full, series have no new samples. That must not look like a recovery.
#[test]
fn an_outage_of_strobe_resolves_nothing_until_the_window_is_whole_again() {
    for (expr, length_s, wait_s) in
        [("x > 9", 600, 90), ("rate(x[5m]) > 9", 600, 390), ("rate(x[1h]) > 9", 60, 90)]
    {
        let mut story = AlertStory::prometheus(&format!("expr: '{expr}'"));
        story.step(0, &format!("{expr}: a=10"), "a fires");
        story.set_outage(length_s, 0);
        story.step(600, "", "a unknown: full");
        story.set_outage(length_s, wait_s - 1);
        story.step(600 + wait_s - 1, "", "");
        story.set_outage(length_s, wait_s);
        story.step(600 + wait_s, "", "a resolved");
    }
}

#[test]
fn in_an_outage_only_what_is_there_can_fire() {
    for (expr, wanted) in
        [("absent(x)", ""), ("rate(x[1m]) < 1", ""), ("x < 1", "a fires"), ("x > 9", "a fires")]
    {
        let mut story = AlertStory::prometheus(&format!("expr: '{expr}'"));
        story.set_outage(600, 0);
        story.step(0, &format!("{expr}: a=0"), wanted);
        story.source.outages.clear();
        story.step(1, &format!("{expr}: a=0"), if wanted.is_empty() { "a fires" } else { "" });
    }
}

#[test]
fn the_alert_about_an_outage_ends_with_it() {
    let mut story = AlertStory::prometheus("expr: strobe_finding == 1");
    story.set_outage(600, 0);
    story.step(0, "strobe_finding == 1: a=1", "a fires");
    story.step(1, "", "a resolved");
}

#[test]
fn a_step_of_the_clock_does_not_count_towards_for() {
    let mut story = AlertStory::prometheus("expr: x > 9, for: 1m");
    story.step(0, "x > 9: a=10", "");
    story.state.follow_clock_step(3_600_000);
    story.step(3_659, "x > 9: a=10", "");
    story.step(3_660, "x > 9: a=10", "a fires");
}

#[test]
fn the_heartbeat_stops_whenever_its_sample_is_not_read_back() {
    let text = crate::default_rules::heartbeat_rule_file();
    for script in ["", "fails", "partial"] {
        let mut file = RuleFile::parse("f", text.as_bytes()).unwrap();
        let beats = format!("{}: a=1", file.groups[0].rules[1].query());
        let state = RuleGroupState::new(file.groups.remove(0), RuleSettings::default());
        let mut story = AlertStory { state, source: ScriptedSource::default() };
        story.step(0, &beats, "a fires");
        story.set_outage(60, 0);
        story.step(60, script, "a resolved");
    }
}

#[test]
fn a_firing_alert_keeps_its_labels_when_those_of_its_host_change() {
    for (old, new) in [("a", "a+"), ("a+", "a")] {
        let mut story = AlertStory::prometheus("expr: x > 9");
        story.step(0, &format!("x > 9: {old}=10"), "a fires");
        let labels = story.state.firing()[0].labels.clone();

        story.step(1, &format!("agent; x > 9: {new}=10; up: {new}=1"), "");
        story.step(2, &format!("x > 9: {new}=11"), "a fires");
        assert_eq!(story.state.firing()[0].labels, labels);
        story.step(3, "", "a resolved");
    }

    // The label is not the host's, or the series is a scraped one.
    for script in ["agent; x > 9: a+=10; up: a=1", "x > 9: a+=10; up: a+=1"] {
        let mut story = AlertStory::prometheus("expr: x > 9");
        story.step(0, "x > 9: a=10", "a fires");
        story.step(1, script, "a fires, a resolved");
    }
}

/// The broker that the host has left still answers with its former labels.
#[test]
fn a_relabelled_host_that_is_in_the_result_twice_has_one_alert() {
    let twice = "agent; x > 9: a=10 a+=10; up: a=1 a+=1";
    let mut story = AlertStory::prometheus("expr: x > 9");
    story.step(0, "x > 9: a=10", "a fires");
    story.step(1, twice, "");
    story.step(9, twice, "");
    story.step(11, "agent; x > 9: a+=10; up: a+=1", "");
    assert_eq!(story.state.firing().len(), 1);

    // These are two hosts of one name.
    story.step(20, twice, "");
    story.step(51, twice, "a fires");
    assert_eq!(story.state.firing().len(), 2);
}
