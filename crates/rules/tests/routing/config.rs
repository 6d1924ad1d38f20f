//! What is understood of `alertmanager.yml`, and what is said about mistakes.

use crate::world::{RECEIVERS, START_MS, config, labels};
use expect_test::expect;
use strobe_rules::routing::RoutingConfig;

#[test]
fn routes_inherit_and_have_the_group_keys_of_alertmanager() {
    let config = config(
        "route:
  receiver: a
  group_by: [alertname]
  routes:
  - {receiver: limited, match_re: {team: db|web}, match: {env: prod}, group_by: [], continue: true}
  - matchers: [team=db]
    group_wait: 1s
    routes: [{matchers: [env!=test], group_by: [...]}]
  - {receiver: none}",
    );
    let texts = ["A team=db env=prod", "A team=db env=test", "\u{1b}"]
        .map(|text| config.explain(&labels(text), START_MS));
    expect![[r#"
        limited
          route on line 5, group {}/{env="prod",team=~"^(?:db|web)$"}:{}
          limited/webhook/0: 127.0.0.1, also when resolved, at most 2 in 1h
          group by [], first message after 30s, changes every 5m, repeat after 4h
        a
          route on line 8, group {}/{team="db"}/{env!="test"}:{alertname="A", env="prod", team="db"}
          a/webhook/0: 127.0.0.1, also when resolved
          group by [...], first message after 1s, changes every 5m, repeat after 4h

        a
          route on line 6, group {}/{team="db"}:{alertname="A"}
          a/webhook/0: 127.0.0.1, also when resolved
          group by [alertname], first message after 1s, changes every 5m, repeat after 4h

        none
          route on line 9, group {}/{}:{alertname="\u{1b}"}
          none: no channel, so nobody is notified
          group by [alertname], first message after 30s, changes every 5m, repeat after 4h
    "#]]
    .assert_eq(&texts.join("\n"));
    assert!(!format!("{config:?}{}", config.describe(START_MS)).contains("/secret"));
}

#[test]
#[expect(clippy::too_many_lines, reason = "one table of inputs, and one of their errors")]
fn mistakes_are_named_with_their_place() {
    let routes = [
        "{reciever: a}",
        "{receiver: spar}",
        "{group_wait: 30}",
        "{group_interval: 0s}",
        "{group_by: host}",
        "{group_by: [..., a]}",
        "{matchers: [{a: b}]}",
        "{matchers: [a=='b']}",
        "{match_re: {a: '('}}",
        "{mute_time_intervals: [night]}",
        "{escalation: [{receiver: b}]}",
        "{labels: {'': b}}",
        "{}, {}",
        "~",
    ];
    let patterns = [
        "times: [{start_time: 22:00, end_time: 06:00}]",
        "weekdays: [saturday:sunday]",
        "weekdays: [mon]",
        "days_of_month: [0]",
        "location: Berlin",
    ];
    let files = [
        "",
        "groups: []",
        "route: {}",
        "route: {receiver: a, matchers: [a=b]}",
        "route: {receiver: a}\ntracing: {}",
        "rotas: [{name: r, starts: 2027-01-04, receivers: [a]}]",
        "rotas: [{name: a, starts: 2027-01-04 09:00, receivers: [a]}]",
    ];

    let routes = routes.map(|route| format!("route:\n  receiver: a\n  routes: [{route}]"));
    let patterns = patterns
        .map(|pattern| format!("time_intervals:\n- name: t\n  time_intervals: [{{{pattern}}}]"));
    let check = |text: String| match RoutingConfig::parse(
        "a.yml",
        format!("{text}\n{RECEIVERS}").as_bytes(),
    ) {
        Ok(config) => format!("warning: {}\n", config.warnings[0]),
        Err(problem) => format!("{problem}\n"),
    };
    let report: String =
        routes.into_iter().chain(patterns).chain(files.map(str::to_owned)).map(check).collect();
    expect![[r#"
        a.yml:3:13: unknown key `reciever` in a route; did you mean `receiver`?
        a.yml:3:23: `spar` is not defined under `receivers`; did you mean `spare`?
        a.yml:3:25: `30` is not a duration; expected a value such as 500ms, 30s, 5m, 1h30m, 2d or 1w
        a.yml:3:29: this duration must be greater than zero
        a.yml:3:23: expected a list; write [a, b], or begin each item with `- `
        a.yml:3:23: `...` means all labels, so it must be the only entry in `group_by`
        a.yml:3:24: write a matcher as a single string, such as severity="critical"
        warning: a.yml:3:24: this is parsed as a="='b'", with = as part of the value
        a.yml:3:27: the regular expression for "a" is invalid: unclosed group
        a.yml:3:35: `night` is not defined under `time_intervals`
        a.yml:3:26: `after` is missing
        warning: a.yml:3:21: these `labels` have no effect: a label of this route has no name
        warning: a.yml:3:16: this route is unreachable: the route on line 3 matches its alerts first and has no `continue: true`
        a.yml:3:12: this route is empty; remove its `-`
        a.yml:3:29: this range must end after it starts; to span midnight, use one range up to 24:00 and another from 00:00
        a.yml:3:32: this range must end after it starts; the week begins on sunday, so list that day separately
        a.yml:3:32: `mon` is not a weekday such as monday or monday:friday
        a.yml:3:37: `0` is not a day from 1 to 31, or from -1 (the last) to -31
        a.yml:3:31: unknown time zone `Berlin`; use a name such as Europe/Berlin, and check that tzdata is installed
        a.yml:2:1: `route` is missing
        a.yml:1:1: this looks like a rule file; Alertmanager's configuration has `route` and `receivers` at the top
        a.yml:1:8: the root route needs a `receiver` for alerts that match no other route
        a.yml:1:8: the root route matches every alert; move matchers, time intervals and `continue` to one of its `routes`
        warning: a.yml:2:10: `tracing` has no effect in Strobe
        a.yml:1:27: expected a date and time such as 2027-01-04 09:00, in the time zone of the rota's `location`
        a.yml:1:9: there is already a receiver or rota named `a`
    "#]].assert_eq(&report);
}

#[test]
fn the_example_in_the_manual_is_understood() {
    let config = RoutingConfig::parse("a.yml", manual_example().as_bytes()).unwrap();
    assert_eq!(config.warnings, []);
    expect![[r#"
        Routes
          every alert -> team
            | group by [alertname], first message after 30s, changes every 5m, repeat after 4h
            {severity="critical"} -> on-call
              | group by [alertname], first message after 0s, changes every 5m, repeat after 4h
              | then team, if nobody acknowledges within 10m
            {severity=~"info|warning"} -> team
              | group by [alertname], first message after 30s, changes every 5m, repeat after 4h
              | active only during office
        Receivers
          phone-1/webhook/0: pager.example.org, also when resolved, falls back to team
          phone-2/webhook/0: pager.example.org, also when resolved, at most 10 in 1h
          team/webhook/0: chat.example.org, also when resolved
        Inhibition
          {severity="warning"} is inhibited while {severity="critical"} fires with the same host
        Time intervals
          office: does not apply now
        Rotas
          on-call: phone-2 is on call until 2027-01-04 09:00 Europe/Berlin, then phone-1
    "#]]
    .assert_eq(&config.describe(START_MS));
}

#[test]
fn a_typing_error_anywhere_gives_a_configuration_or_a_line() {
    let example = manual_example().into_bytes();
    for (index, letter) in (0..example.len()).zip(b"9-:{[*&\"\n 0~#".iter().cycle()) {
        let mut damaged = example.clone();
        damaged[index] = *letter;
        match RoutingConfig::parse("a.yml", &damaged) {
            Ok(config) => assert!(config.describe(START_MS).starts_with("Routes")),
            Err(problem) => assert_ne!(problem.line, 0, "{problem}"),
        }
    }
}

/// The YAML blocks of the page form one file.
fn manual_example() -> String {
    include_str!("../../../../docs/alerts/routing.md")
        .split("```")
        .filter_map(|block| block.strip_prefix("yaml\n"))
        .collect()
}
