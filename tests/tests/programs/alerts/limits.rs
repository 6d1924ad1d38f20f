//! Rules that are too large or too slow: each is bounded, shown and told.

use crate::alerts::receiver::WebhookReceiver;
use crate::alerts::support::{AlertingSetup, TestStrobe, routing_to};
use strobe_tests::wait;
use strobe_wire::schema::Labels;

#[test]
fn a_rule_over_too_many_series_fails_alone() {
    let rules = "groups:\n- name: g\n  interval: 1s\n  rules:
  - {alert: Wide, expr: wide > 5}
  - {alert: Narrow, expr: 'wide{n=\"7\"} > 0'}";
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup {
        rules,
        routing: &routing_to(&hook.url()),
        args: &["--set", "broker.query_series=1000"],
    };
    let strobe = TestStrobe::start("wide", setup);
    let series =
        |n: u32| Labels::new(vec![("__name__".into(), "wide".into()), ("n".into(), n.to_string())]);
    strobe.http.write(&Vec::from_iter((0..2000).map(series)), 1.0);

    hook.wait_for("/ops", |message| message.fires("Narrow"));
    let told = hook.wait_for("/ops", |message| message.fires("StrobeRuleFailing"));
    for text in [told.json.to_string(), strobe.command(&["rules", "list"]).unwrap()] {
        assert!(text.contains("Wide") && text.contains("query_series"), "{text}");
    }
}

#[test]
fn a_round_ends_at_its_limit_and_the_rules_that_are_left_say_why() {
    // Each of these would take seconds, and is ended after a quarter of one.
    let slow = "  - {alert: Slow#, expr: 'max_over_time(quantile_over_time(0.5, \
        sin(vector(time() + #))[9000s:1s])[9000s:1s]) > 1'}\n";
    let slow: String = (0..200).map(|n| slow.replace('#', &n.to_string())).collect();
    let rules = format!("groups:\n- name: g\n  interval: 1s\n  rules:\n{slow}");
    let args = &["--set", "broker.query_time=250ms"];
    let strobe = TestStrobe::start("round", AlertingSetup { rules: &rules, routing: "", args });

    strobe.http.wait_for("/api/strobe/v1/rules", |list| {
        list["groups"][0]["rules"][199]["error"]
            == "its group exceeded the limit of 1 s per evaluation; split the group"
    });
}

/// A rule can leave memory behind in its trees, and in the heap of each thread that parses it.
#[test]
fn applying_a_large_file_leaves_little_memory_behind() {
    let strobe = TestStrobe::start("large", AlertingSetup::default());
    let rule = "  - {alert: A#, expr: m# > 1, labels: {severity: warning}, annotations: \
        {summary: 'Too high on {{ $labels.instance }}', description: 'It is {{ $value | humanize }}'}}\n";
    let rules: String = (0..RULE_COUNT).map(|n| rule.replace('#', &n.to_string())).collect();
    let path = format!("{}/large.yml", strobe.folder.text());
    std::fs::write(&path, format!("groups:\n- name: g\n  interval: 1d\n  rules:\n{rules}"))
        .unwrap();

    let before_kib = strobe.broker.heap_kib();
    strobe.command(&["rules", "apply", "--yes", &path]).unwrap();
    wait("the memory is given back", || strobe.broker.heap_kib() < before_kib + 13 * RULE_COUNT);
}

const RULE_COUNT: usize = 4000;
