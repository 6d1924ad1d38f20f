//! Rules over logs: their language, their kinds, their lines, and what they do with late and missing ones.

mod owners;

use super::*;
use crate::alert::{ReportedAlert, RuleOrigin};
use crate::default_rules::default_rule_file;
use crate::labels::LabelSet;
use crate::message_template::{MarkupKind, MessageInput, MessageLinks, TemplateField, TextLimit};
use crate::notification::Notification;
use crate::rehearsal::test_store::{DAY_MS, HOUR_MS, MINUTE_MS, START_MS, TestStore, file_of};
use crate::rehearsal::{RehearsalRequest, rehearse};
use crate::routing::RoutingConfig;
use crate::rule_file::{RuleDefinition, RuleFile, RulerGroup, to_yaml};
use crate::rule_state::{RuleDataSource, RuleGroupState, RuleSettings};
use crate::unit_test::RuleTestFile;
use crate::unit_test::logs::InputLogStore;
use expect_test::expect;
use std::fmt::Write;
use std::sync::Arc;
use strobe_store::TimeRange;
use strobe_wire::logs::LogEntry;

fn rule_of(rule: &str) -> Arc<RuleDefinition> {
    Arc::clone(&file_of(&[&format!("alert: A, {rule}")]).groups[0].rules[0])
}

fn empty_store() -> InputLogStore {
    InputLogStore::new(&[], START_MS).unwrap()
}

fn log(store: &mut InputLogStore, stream: &str, after_ms: i64, text: &[u8]) {
    let labels = strobe_logql::syntax::parse_labels(stream).unwrap();
    store.append(&labels, [LogEntry::new(to_ns(START_MS + after_ms), text)].into_iter()).unwrap();
}

#[test]
fn an_expression_that_is_valid_in_both_languages_follows_its_file() {
    let both = "record: a, expr: 'sum(rate({job=\"a\"}[5m]))'";
    let read = |rules: &[&str]| {
        let file = file_of(rules);
        (file.groups[0].rules[0].is_logql(), file.warnings.len(), file.is_about_logs())
    };
    assert_eq!(read(&[both]), (false, 1, false), "as before there were rules over logs");
    assert_eq!(
        read(&[both, "record: b, expr: up", "record: c, expr: 'bytes_rate({a=\"b\"}[1m])'"]),
        (true, 1, true)
    );
    assert_eq!(read(&[both, "record: b, expr: 'rate({a=\"b\"} != \"x\" [1m])'"]), (true, 0, true));
    assert_eq!(read(&[both, "record: b, expr: up"]), (false, 1, false));
    assert_eq!(read(&[&format!("{both}, language: promql")]), (false, 0, true));
    assert_eq!(
        read(&[&format!("{both}, language: logql"), "record: b, expr: up"]),
        (true, 0, true)
    );
    assert_eq!(read(&["record: a, expr: 'rate({__name__=\"a\"}[5m])'"]), (false, 0, false));
    assert_eq!(read(&["record: a, expr: 'rate(a{b=~\"c|d\"}[5m]) # e|f'"]), (false, 0, false));
    assert_eq!(read(&["record: a, expr: vector(1)"]), (false, 0, false));

    let namespaced = format!("namespace: shop\ngroups: [{{name: g, rules: [{{{both}}}]}}]");
    let file = RuleFile::parse("loki.yml", namespaced.as_bytes()).unwrap();
    assert!(file.groups[0].fits_ruler());
    assert_eq!(file.warnings, [""; 0]);

    // The mark must end a block scalar, and follow any form of document.
    let block = "groups:\r\n- name: g\r\n  rules:\r\n  - alert: A\r\n    expr: |\r\n      rate({a=\"b\"}[1m])";
    let flow = format!("---\n{{groups: [{{name: g, rules: [{{{both}}}]}}]}}\n...\n");
    for mut text in [block.to_owned(), flow] {
        assert!(!is_lokis(text.as_bytes()));
        assert!(!RuleFile::parse_stored("a", text.as_bytes()).unwrap().is_about_logs());
        mark_as_lokis(&mut text);
        let file = RuleFile::parse("a", text.as_bytes()).unwrap();
        assert!(file.groups[0].fits_ruler() && file.warnings.is_empty(), "{text}");
    }
}

#[test]
fn kinds_become_queries_with_a_chart_that_tells_its_language() {
    let mut all = String::new();
    for text in [
        "keyword: {contains: [panic, 'a \"b\"']}",
        "keyword: {where: {service_name: shop}, contains: a.b-c, except: test, ignore_case: true, by: []}",
        "rate: {logs: '{app=\"a\"} | json | status >= 500', above: 10, within: 1m, by: path}",
        "rate: {levels: [error, fatal], below: 3, within: 1d}",
        "absence: {where: {app: cron}, within: 10m, by: instance}",
        "new_pattern: {}",
        "new_pattern: {where: {service_name: shop}, levels: info}",
    ] {
        let rule = rule_of(text);
        assert_eq!(is_logql_chart(&rule.chart_expression), rule.is_logql(), "{text}");
        writeln!(all, "{}", rule.expression).unwrap();
    }
    expect![[r#"
        sum by (service_name, instance) (count_over_time({service_name=~".+"} |= "panic" or "a \"b\"" [5m])) > 0
        sum(count_over_time({service_name="shop"} |~ "(?i)a\\.b\\-c" !~ "(?i)test" [5m])) > 0
        sum by (path) (count_over_time({app="a"} | json | status >= 500 | __error__="" [1m])) > 10
        (sum(count_over_time({service_name=~".+"} | detected_level=~"error|fatal" [1d])) or vector(0)) < 3
        (sum by (instance) (count_over_time({app="cron"} [10m])) or sum by (instance) (count_over_time({app="cron"} [1h])) * 0) == 0
        max without (broker) (strobe_log_new_pattern{kind="problem"})
        max without (broker) (strobe_log_new_pattern{level=~"info",service_name="shop"})
    "#]].assert_eq(&all);
    assert_eq!(file_of(&["alert: A, keyword: {contains: a}"]).groups[0].interval_ms, Some(500));
}

#[test]
fn faults_are_refused_with_their_place() {
    let huge = format!("keyword: {{matches: '{}'}}", "(a{1000})".repeat(4_000));
    let mut all = String::new();
    for rule in [
        "expr: '{app=\"a\"} |= \"x\"'",
        "expr: 'rate({app=\"a\"} |~ \"(\" [1m])'",
        "expr: 'rate({app=\"a\"} | jsn [1m])'",
        "expr: up, language: sql",
        "keyword: {}",
        "keyword: {contains: ''}",
        "keyword: {matches: '(a'}",
        &huge,
        "keyword: {levels: warning}",
        "keyword: {logs: 'rate({a=\"b\"}[1m])'}",
        "keyword: {contains: a}, log_lines: 21",
        "rate: {contains: a}",
        "absence: {contains: a}",
        "pattern_anomaly: {factor: 1}",
        "pattern_anomaly: {where: {pod: a}}",
        "combination: {all: [{keyword: {contains: a}}]}",
    ] {
        let text = format!("groups: [{{name: g, rules: [{{alert: A, {rule}}}]}}]");
        let why = RuleFile::parse("r.yml", text.as_bytes()).unwrap_err().to_string();
        writeln!(all, "{why:.200}").unwrap();
    }
    expect![[r#"
        r.yml:1:45: the expression returns lines; count them, as in count_over_time(…[5m]) > 0, or use a `keyword` rule
        r.yml:1:45: in the LogQL expression, parse error at line 1, col 16: invalid regular expression: unclosed group
        r.yml:1:45: in the LogQL expression, parse error at line 1, col 18: syntax error: unexpected jsn, expecting a stage such as json, or a label filter such as a="b"
        r.yml:1:59: expected `promql` or `logql`
        r.yml:1:48: say which lines to look for with `contains`, `matches`, `levels` or `logs`
        r.yml:1:59: expected a text, or a list of texts; none may be empty
        r.yml:1:58: in `matches`, invalid regular expression: unclosed group
        r.yml:1:58: in `matches`, invalid regular expression: Compiled regex exceeds size limit of 2097152 bytes.
        r.yml:1:57: `warning` is not a level; expected one of unknown, trace, debug, info, warn, error, critical, fatal
        r.yml:1:55: expected a query for lines, such as {service_name="nginx"} |= "error"; a metric query goes in `expr`
        r.yml:1:74: expected 0 to 20 lines
        r.yml:1:45: one of `above`, `below` is required
        r.yml:1:48: `within` is missing
        r.yml:1:56: `factor` must be greater than 1, and `at_least` at least 1
        r.yml:1:70: patterns are counted across hosts and files; select by another label, or use a `rate` rule
        r.yml:1:69: a condition on logs needs a separate rule; refer to that rule here with `firing: NAME`
    "#]].assert_eq(&all);
}

#[test]
fn the_lines_of_an_alert_are_those_of_its_series() {
    let mut all = String::new();
    for (rule, series) in [
        ("keyword: {contains: x}", r#"{service_name="shop"}"#),
        (
            r#"expr: 'sum by (p) (rate({a="b"} | json [1m])) / sum by (p) (rate({a="b"}[1m])) > 1'"#,
            r#"{p="/"}"#,
        ),
        (
            r#"expr: '2 < label_replace(topk(1, rate({a="b"} |= "x" [1m])), "n", "m", "", "")'"#,
            r#"{a="b",c="d",n="m"}"#,
        ),
        (r#"expr: 'sum(sum by (p) (rate({a="b"} |= "x" [1m]))) or rate({c="d"}[1m])'"#, "{}"),
        (r#"expr: 'absent_over_time({a="b"} |= "x" [1m])'"#, r#"{a="b"}"#),
        (
            "new_pattern: {}",
            r#"{service_name="s",kind="problem",level="error",exported_level="x",pattern="a <_>",pattern_id="1"}"#,
        ),
        (
            r#"expr: 'sum by (pattern) (strobe_log_new_pattern{team="web"})'"#,
            r#"{pattern="a <_>"}"#,
        ),
        ("expr: 'sum(rate(strobe_log_pattern_lines_total[1m]))'", "{}"),
    ] {
        let labels = strobe_logql::syntax::parse_labels(series).unwrap().into_iter();
        let series: LabelSet = labels.map(|label| (label.name, label.value)).collect();
        let queries = rule_of(rule).lines.as_ref().unwrap().queries_for(&series);
        writeln!(all, "[{}]", Vec::from_iter(queries.iter().map(ToString::to_string)).join(" ; "))
            .unwrap();
    }
    expect![[r#"
        [{service_name="shop"} |= "x" | instance=""]
        [{a="b"} | json | p="/"]
        [{a="b"} |= "x" | c="d"]
        [{a="b"} |= "x" ; {c="d"}]
        [{a="b"} |= "x"]
        [{level="x", service_name="s"} |> "a <_>" | detected_level="error"]
        [{team="web", service_name=~".+"} |> "a <_>"]
        []
    "#]]
    .assert_eq(&all);
}

#[test]
fn a_keyword_rule_counts_each_line_once_for_one_window_however_late_it_arrives() {
    let rule = rule_of("keyword: {contains: panic, within: 1m, by: app}");
    let mut store = empty_store();
    let mut watch = KeywordWatch::default();
    log(&mut store, r#"{service_name="s",app="before"}"#, -30_000, b"panic");
    log(&mut store, r#"{service_name="s",app="history"}"#, -120_000, b"panic");
    let arrivals = [
        ("timely", 9_900),
        ("just ahead", 10_100),
        ("half late", -25_000),
        ("late", -20 * MINUTE_MS),
        ("ahead", 100_000),
        ("imported", -2 * HOUR_MS),
    ];

    let mut firing = std::collections::BTreeMap::<String, Vec<i64>>::new();
    for second in 0..300 {
        for (app, after_ms) in arrivals.iter().filter(|_| second == 10) {
            let stream = format!(r#"{{service_name="s",app="{app}"}}"#);
            log(&mut store, &stream, *after_ms, b"panic");
            log(&mut store, &stream, *after_ms, b"fine");
        }
        let at_ms = START_MS + second * 1000;
        for sample in watch.evaluate(&rule, &store.engine(at_ms), at_ms).unwrap().samples {
            assert_eq!(sample.value.to_string(), "1", "{sample:?} at {second}");
            firing.entry(sample.labels.value("app").to_owned()).or_default().push(second);
        }
    }

    let span = |(app, seconds): (&String, &Vec<i64>)| {
        assert!(seconds.array_windows().all(|[a, b]| a + 1 == *b), "{app} flaps");
        format!("{app}: {}..={}\n", seconds[0], seconds[seconds.len() - 1])
    };
    expect![[r#"
        ahead: 10..=159
        before: 0..=29
        half late: 10..=69
        just ahead: 10..=74
        late: 10..=69
        timely: 10..=69
    "#]]
    .assert_eq(&firing.iter().map(span).collect::<String>());
}

/// Has no lines, or one series.
struct FixedLogs(QueryAnswer);

impl RuleDataSource for FixedLogs {
    fn query(&mut self, _: &str, _: i64) -> Result<QueryAnswer, String> {
        Ok(QueryAnswer::default())
    }

    fn query_logs(&mut self, _: &RuleDefinition, _: &str, _: i64) -> Result<QueryAnswer, String> {
        Ok(self.0.clone())
    }

    fn record(&mut self, _: Vec<RecordedSample>, _: i64) -> Result<(), String> {
        Ok(())
    }
}

#[test]
fn an_incomplete_answer_neither_fires_absence_nor_resolves_while_the_window_may_hide_lines() {
    let first_change = |rule: &str, is_present: [bool; 2]| {
        let group = file_of(&[&format!("alert: A, {rule}")]).groups.remove(0);
        let mut state = RuleGroupState::new(group, RuleSettings::default());
        let source = |is_present: bool, why: Option<&str>| {
            let sample = RecordedSample { labels: SeriesLabels::default(), value: 1.0 };
            let samples = Vec::from_iter(is_present.then_some(sample));
            FixedLogs(QueryAnswer { samples, partial_reason: why.map(|why| why.to_owned().into()) })
        };
        state.evaluate(START_MS, &mut source(is_present[0], None));
        (1..300).find(|minute| {
            state.evaluate(START_MS + minute * MINUTE_MS, &mut source(is_present[1], Some("away")));
            state.firing().is_empty() == is_present[0]
        })
    };
    assert_eq!(first_change("absence: {contains: a, within: 2h}", [false, true]), Some(126));
    assert_eq!(first_change("rate: {contains: a, below: 5, within: 2h}", [false, true]), Some(126));
    assert_eq!(first_change("keyword: {contains: a, within: 2h}", [true, false]), Some(126));
    assert_eq!(first_change("keyword: {contains: a, within: 2h}", [false, true]), Some(1));
}

#[test]
fn every_kind_is_rehearsed() {
    let mut logs = empty_store();
    for minute in (0..180).filter(|minute| !(100..130).contains(minute)) {
        log(&mut logs, SHOP, minute * MINUTE_MS, if minute == 20 { b"panic" } else { b"fine" });
    }
    (1..30).for_each(|second| log(&mut logs, SHOP, 50 * MINUTE_MS + second * 1000, b"burst"));

    // One pattern is steady, one surges, one is small, and one belongs to a service that has only just appeared.
    let mut metrics = TestStore::new("log-kinds", DAY_MS);
    for (service, id, from, usual, surge) in [
        ("shop", 1, 0, 100, 100),
        ("shop", 2, 0, 2, 200),
        ("shop", 3, 0, 0, 1),
        ("young", 4, 560, 50, 50),
    ] {
        let key = format!("service_name='{service}',pattern_id='{id}',broker='1'");
        let lines = |step: i32| usual * step + (surge - usual) * (step.clamp(600, 620) - 600);
        let steps = || (0..720).map(|step| Some(step).filter(|step| *step >= from));
        let series = format!("strobe_log_pattern_lines_total{{{key},level='info'}}");
        metrics.put(&series, 15_000, steps().map(|step| step.map(|it| f64::from(lines(it)))));
        let series = format!("strobe_log_pattern_info{{{key},pattern='p{id} <_>'}}");
        metrics.put(&series, 15_000, steps().map(|step| step.map(|_| 1.0)));
    }
    for kind in ["problem", "other"] {
        let steps = (0..720).map(|step| (240..280).contains(&step).then_some(1.0));
        metrics.put(&format!("strobe_log_new_pattern{{kind='{kind}',broker='1'}}"), 15_000, steps);
    }

    let file = file_of(&[
        "alert: Keyword, keyword: {contains: panic}",
        "alert: Rate, rate: {above: 20}",
        "alert: Absence, absence: {within: 10m, by: service_name}",
        "record: shop:lines, expr: 'sum(count_over_time({service_name=\"shop\"} |= \"burst\" [1m]))'",
        "alert: Recorded, expr: 'shop:lines > 20'",
        "alert: New, new_pattern: {}",
        "alert: Surge, pattern_anomaly: {}",
        "alert: Misspelt, keyword: {where: {app: shoop}, contains: a}",
    ]);
    let range = TimeRange { start_ms: START_MS, end_ms: START_MS + 3 * HOUR_MS };
    let mut request = RehearsalRequest::new(&file, &metrics.engine, range);
    request.logs = Some(logs.engine(range.end_ms));
    request.step_ms = Some(MINUTE_MS);
    request.has_charts = true;

    let mut all = String::new();
    for rule in rehearse(&request).unwrap().rules {
        assert_eq!(rule.error, None);
        writeln!(all, "{} Chart: {}", rule.summary, rule.chart.is_some()).unwrap();
        for firing in rule.firings {
            writeln!(all, "  at {}: {}", (firing.starts_ms - START_MS) / MINUTE_MS, firing.labels)
                .unwrap();
        }
    }
    expect![[r#"
        Keyword would have fired once in 3h, for 5m. Chart: true
          at 20: {alertname="Keyword", service_name="shop"}
        Rate would have fired once in 3h, for 5m. Chart: true
          at 51: {alertname="Rate"}
        Absence would have fired once in 3h, for 21m. Chart: true
          at 109: {alertname="Absence", service_name="shop"}
        Recorded would have fired once in 3h, for 1m. Chart: true
          at 51: {alertname="Recorded"}
        New would have fired once in 2h, for 15m. Chart: true
          at 60: {alertname="New", kind="problem"}
        Surge would have fired once in 3h, for 7m. Chart: false
          at 151: {alertname="Surge", level="info", pattern="p2 <_>", pattern_id="2", service_name="shop"}
        Misspelt would not have fired in 3h: no log stream matches {app="shoop"}. Chart: false
    "#]].assert_eq(&all);
}

#[test]
fn the_default_rules_tell_kernel_faults_from_noise() {
    let rules = [RuleFile::parse("default", default_rule_file(&[]).as_bytes()).unwrap()];
    let mut store = empty_store();
    let cgroup_kill = "Memory cgroup out of memory: Killed process 71 (java) total-vm:9kB";
    let kill = "Out of memory: Killed process 71 (java) total-vm:9kB";
    let lines = [
        ("disk", "journal", 1, "I/O error, dev sda, sector 2048 op 0x0:(READ) flags 0x0"),
        ("nvme", "journal", 1, "blk_update_request: critical medium error, dev nvme0n1, sector 9"),
        ("ext4", "journal", 1, "EXT4-fs error (device sda1): ext4_lookup:1855: inode #2: comm ls"),
        ("xfs", "journal", 1, "XFS (dm-0): Metadata corruption detected at xfs_inode_buf_verify"),
        ("btrfs", "journal", 1, "BTRFS warning (device sdb): csum failed root 5 ino 257 off 0"),
        (
            "down",
            "journal",
            1,
            "XFS (sdb1): Log I/O Error (0x2) detected. Shutting down filesystem.",
        ),
        (
            "stuck",
            "journal",
            1,
            "watchdog: BUG: soft lockup - CPU#3 stuck for 23s! [kworker/3:1:412]",
        ),
        ("loop", "journal", 5, cgroup_kill),
        ("appliance", "syslog", 1, kill),
        ("quiet", "journal", 1, "I/O error, dev fd0, sector 0 op 0x0:(READ) flags 0x0"),
        ("quiet", "journal", 1, "I/O error, dev sr0, sector 0 op 0x0:(READ) flags 0x80700"),
        ("quiet", "journal", 1, "EXT4-fs (sda1): re-mounted. Opts: errors=remount-ro"),
        ("quiet", "journal", 4, cgroup_kill),
        ("quiet", "", 4, cgroup_kill),
        ("quiet", "journal", 1, kill),
    ];
    for (host, input, count, text) in lines {
        let stream = format!(r#"{{service_name="kernel",instance="{host}",input="{input}"}}"#);
        (0..count).for_each(|index| log(&mut store, &stream, index, text.as_bytes()));
    }

    let mut all = String::new();
    for rule in rules[0].rules().filter(|rule| rule.is_logql()) {
        let answer = store.query(rule.query(), START_MS + MINUTE_MS).unwrap();
        let hosts = Vec::from_iter(answer.samples.iter().map(|it| it.labels.value("instance")));
        writeln!(all, "{}: {}", rule.name, hosts.join(" ")).unwrap();
    }
    assert_eq!(
        all,
        "DiskIoErrors: disk nvme\nFilesystemCorrupt: btrfs ext4 xfs\nFilesystemShutDown: down\n\
         SoftLockup: stuck\nOomKills: appliance loop\n"
    );
}

#[test]
fn unit_tests_take_input_lines() {
    let tests = r#"
tests:
  - input_logs:
      - stream: '{app="shop"}'
        lines: [{line: failed, level: error, at: 0s}, {line: failed, level: error, at: 9m, count: 2, every: 1m}]
    alert_rule_test:
      - {eval_time: 0m, alertname: A, exp_alerts: [{exp_labels: {app: shop}, exp_annotations: {n: '1'}}]}
      - {eval_time: 8m, alertname: A}
      - {eval_time: 10m, alertname: A, exp_alerts: [{exp_labels: {app: shop}, exp_annotations: {n: '2'}}]}
      - {eval_time: 11m, alertname: A}
"#;
    let rule = "alert: A, keyword: {levels: error, by: app}, annotations: {n: '{{ $value }}'}";
    let outcome =
        RuleTestFile::parse("t.yml", tests.as_bytes()).unwrap().run(&[file_of(&[rule])], &|_| true);
    assert_eq!(outcome.passed, 3, "{outcome:?}");
    assert!(outcome.failures[0].contains("A at 11m"), "{outcome:?}");
}

#[test]
fn editing_a_group_as_lokis_ruler_keeps_the_meaning_of_the_others() {
    let stored = "groups: [{name: m, rules: [{alert: A, expr: 'absent_over_time({job=\"a\"}[5m])'}, {alert: B, expr: up}]}]";
    let sent = "name: l\ninterval: 1m\nrules:\n- {alert: C, expr: 'rate({job=\"a\"}[1m]) > 1', for: 5m, labels: {n: 1}}";
    let group = RulerGroup::parse(sent.as_bytes()).unwrap();
    let text = group.put_into(Some(&group.put_into(Some(stored)).unwrap())).unwrap();

    let file = RuleFile::parse("r.yml", text.as_bytes()).unwrap();
    assert_eq!(Vec::from_iter(file.rules().map(RuleDefinition::is_logql)), [false, false, true]);
    expect![[r#"
        name: l
        interval: 1m
        rules:
          - alert: C
            expr: 'rate({job="a"}[1m]) > 1'
            for: 5m
            labels:
              n: '1'
    "#]]
    .assert_eq(&to_yaml(&file.groups[1].ruler_form()));
    assert!(RulerGroup::remove_from(&text, &["l"]).unwrap().unwrap().contains("expr: up"));
    assert_eq!(RulerGroup::remove_from(&text, &["l", "m"]).unwrap(), None);
}

#[test]
fn a_message_has_the_newest_lines_as_text_within_any_limit() {
    let mut store = empty_store();
    log(&mut store, SHOP, 1_000, format!("panic {}", "x".repeat(100_000)).as_bytes());
    log(&mut store, r#"{service_name="bank"}"#, 2_000, b"panic of another service");
    log(&mut store, SHOP, 3_000, b"\x1b[31mpanic\x1b[0m <b>@here</b> [a](http://b)\n\xff\0 end");
    let series = LabelSet::from_iter([("service_name", "shop")]);
    let origin =
        RuleOrigin { series, active_ms: START_MS + 30 * MINUTE_MS, ..RuleOrigin::default() };
    let rule = rule_of("keyword: {contains: panic, by: service_name}");
    let excerpt = LogExcerpt::of(&rule, &origin, &store.engine(origin.active_ms), 5).unwrap();
    assert_eq!(excerpt.lines.len(), 2);
    assert_eq!(excerpt.lines[0].text.chars().count(), 501);
    assert!(excerpt.from_ms < START_MS);

    let annotations =
        [(LINES_ANNOTATION, excerpt.to_text()), (LINK_ANNOTATION, excerpt.page_url("http://s"))];
    let labels = LabelSet::from_iter([("alertname", "A")]);
    let alert = ReportedAlert {
        labels,
        annotations: annotations.into_iter().collect(),
        starts_ms: START_MS,
        ..ReportedAlert::default()
    };
    let notification = Notification { alerts: vec![alert], ..Notification::default() };
    let (routing, links) = (RoutingConfig::default(), MessageLinks::default());
    let render = |markup, limit| {
        let zone = jiff::tz::TimeZone::UTC;
        let input = MessageInput {
            notification: &notification,
            external_url: "http://s",
            links: &links,
            chart_url: "",
            zone,
            now_ms: START_MS,
        };
        let field = TemplateField { key: "text", text: "{{ .DefaultText }}", default: "" };
        routing.channels.renderer(input).body(field, markup, limit)
    };

    for markup in [
        MarkupKind::Slack,
        MarkupKind::Markdown,
        MarkupKind::TelegramMarkdownV2,
        MarkupKind::InlineHtml,
        MarkupKind::MailHtml,
    ] {
        let text = render(markup, TextLimit::NONE);
        assert!(
            text.contains("xxx") && text.contains(" end") && text.contains("/#/logs?q="),
            "{text}"
        );
        assert!(!text.contains("<b>@here") && !text.contains(['\x1b', '\0']), "{text}");
        assert!(!text.contains("[a](http://b)") || text.contains("&lt;b&gt;"), "{text}");
    }
    expect![[r#"
        Since 00:00 UTC, 1 Jan (0 s).
        2024-01-01T00:00:03Z panic <b>@here</b> [a](http://b)\n�\u0000 end

        Logs: http://s/#/logs?q=%7Bservice%5Fname%3D%22shop%22%7D%20%7C%3D%20%22panic%22&from=1704067141000&to=1704069060000
        Open: http://s/#/alerts?alert=d2c6efc389df0927"#]].assert_eq(&render(MarkupKind::Plain, TextLimit::Chars(500)));
}

const SHOP: &str = r#"{service_name="shop"}"#;
