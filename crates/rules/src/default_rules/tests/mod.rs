//! The default rules over a simulated week, and the things that each of them has to have.

mod courses;
mod server;
mod week;

use super::*;
use crate::rehearsal::test_store::{DAY_MS, MINUTE_MS, START_MS, TestStore, file_of};
use crate::rehearsal::{RehearsalRequest, RehearsedRule, rehearse};
use crate::rule_file::{AlertHolding, RuleFile, RuleKind};
use server::{ServerMinute, store_server};
use strobe_promql::{Deadline, QueryLimits, QueryOutput};
use strobe_store::TimeRange;
use week::{DAY, PlantedFault, SERVERS, WEEK, ordinary_work, planted_faults};

fn parsed(text: &str) -> RuleFile {
    let file = RuleFile::parse(DEFAULT_RULES_NAME, text.as_bytes()).unwrap();
    assert!(file.warnings.is_empty(), "{:?}", file.warnings);
    file
}

fn simulate_week(name: &str, faults: &[PlantedFault]) -> TestStore {
    let mut store = TestStore::new(name, 30 * DAY_MS);
    let work = ordinary_work();
    for (seed, server) in (0..).zip(SERVERS) {
        let minutes = (0..WEEK).map(|minute| {
            let mut state = ServerMinute::quiet(seed, minute);
            let events = work.iter().chain(faults.iter().map(|fault| &fault.event));
            events.for_each(|event| event.apply(server, minute, &mut state));
            state
        });
        store_server(&mut store, server, minutes);
    }

    // A broker is restarted for an upgrade, and so is Redis.
    for (code, away) in [("broker-down", DAY..DAY + 1), ("redis-away", 3 * DAY..3 * DAY + 3)] {
        let values = (0..WEEK).map(|minute| Some(away.contains(&minute).into()));
        store.put(&format!("strobe_finding{{broker='2',code='{code}'}}"), MINUTE_MS, values);
    }
    store
}

/// Runs each rule at its own interval.
fn run_week(file: &RuleFile, store: &TestStore) -> Vec<RehearsedRule> {
    // The simulated servers have no logs.
    let mut file = file.clone();
    file.groups.iter_mut().for_each(|group| group.rules.retain(|rule| !rule.is_logql()));
    let mut request = RehearsalRequest::new(
        &file,
        &store.engine,
        TimeRange { start_ms: START_MS, end_ms: START_MS + 7 * DAY_MS },
    );
    (request.step_ms, request.interval_ms) = (Some(1_000), MINUTE_MS);
    let report = rehearse(&request).unwrap();

    assert!(report.notes.is_empty(), "{:?}", report.notes);
    report.rules.iter().for_each(|rule| assert_eq!(rule.error, None));
    report.rules
}

#[test]
fn nothing_fires_in_an_ordinary_week_that_plain_thresholds_find_alarming() {
    let store = simulate_week("ordinary", &[]);
    for rule in run_week(&parsed(DEFAULT_RULES), &store) {
        assert_eq!(rule.firings, [], "{}", rule.summary);
    }

    // Silence proves little unless the week has something to be wrong about.
    let plain = file_of(&[
        "alert: CPU above 90 %, expr: 'rate(node_cpu_seconds_total[2m]) < 0.1', for: 5m",
        "alert: memory above 90 %, expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.1",
        "alert: disk above 90 %, expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1, for: 5m",
        "alert: disk busy, expr: 'rate(node_disk_io_time_seconds_total[2m]) > 0.9', for: 5m",
        "alert: any read-only mount, expr: node_filesystem_readonly == 1",
        "alert: any OOM kill, expr: 'increase(node_vmstat_oom_kill[2m]) > 0'",
    ]);
    let rules = run_week(&plain, &store);
    let rows: Vec<_> =
        rules.iter().map(|rule| format!("| {} | {} |\n", rule.name, rule.firing_count)).collect();
    assert!(rules.iter().all(|rule| 0 < rule.firing_count), "{rows:?}");
}

#[test]
fn each_planted_fault_fires_once_and_nothing_else_does() {
    let faults = planted_faults();
    let rules = run_week(&parsed(DEFAULT_RULES), &simulate_week("faults", &faults));
    let mut firings: Vec<_> = rules.iter().flat_map(|rule| &rule.firings).collect();

    for PlantedFault { what, alert, event } in &faults {
        let position = firings.iter().position(|it| {
            ["alertname", "instance"].map(|name| it.labels.value(name)) == [*alert, event.server]
        });
        let firing = firings.remove(position.unwrap_or_else(|| panic!("{what}: no {alert}")));

        // It lasts as long as its cause, and ends within the hour after.
        let minutes_in = |at_ms: i64| (at_ms - START_MS) / MINUTE_MS - i64::from(event.start);
        let (began, ended) = (minutes_in(firing.starts_ms), minutes_in(firing.ends_ms.unwrap()));
        let length = i64::from(event.length);
        assert!(
            (0..length).contains(&began) && (length..length + 60).contains(&ended),
            "{what}: {began}..{ended}"
        );
    }
    assert!(firings.is_empty(), "without a cause: {firings:#?}");
}

#[test]
fn a_services_certificate_fires_from_its_last_week_until_it_is_renewed() {
    let mut store = TestStore::new("certificates", 30 * DAY_MS);
    let day_s = |day: i64| ((START_MS + day * DAY_MS) / 1000) as f64;
    for (series, end_s) in [
        ("probe_ssl_earliest_cert_expiry{instance='late'}", day_s(8)),
        ("probe_ssl_earliest_cert_expiry{instance='in time'}", day_s(32)),
        ("ssl_verified_cert_not_after{chain_no='0',instance='late'}", day_s(8)),
        ("certmanager_certificate_expiration_timestamp_seconds{name='late'}", day_s(8)),
        ("certmanager_certificate_expiration_timestamp_seconds{name='not issued'}", 0.0),
    ] {
        // Each is renewed after two days.
        let ends = (0..WEEK).map(|minute| Some(if minute < 2 * DAY { end_s } else { day_s(92) }));
        store.put(series, MINUTE_MS, ends);
    }

    let mut others = Vec::from_iter(default_rule_names().into_iter().map(str::to_owned));
    others.retain(|name| name != "ServiceCertificateEnding");
    let rules = run_week(&parsed(&default_rule_file(&others)), &store);
    let hour = |at_ms: i64| (at_ms - START_MS) / (60 * MINUTE_MS);
    let spans = rules[0].firings.iter().map(|it| [it.starts_ms, it.ends_ms.unwrap()].map(hour));
    assert_eq!(Vec::from_iter(spans), [[24, 48]; 3]);
}

#[test]
fn a_six_day_certificate_alerts_on_its_last_day_and_a_stale_extra_one_never() {
    let mut store = TestStore::new("short-lived", 30 * DAY_MS);
    let day_s = |day: i64| ((START_MS + day * DAY_MS) / 1000) as f64;
    let own = "{job='strobe-check',instance='shop',check='tls:443',endpoint='shop'}";
    for (metric, labels, value) in [
        ("strobe_check_certificate_expiry_timestamp_seconds", own, day_s(6)),
        ("strobe_check_certificate_lifetime_seconds", own, day_s(6) - day_s(0)),
        ("probe_ssl_earliest_cert_expiry", "{job='strobe-check'}", day_s(-1)),
        ("probe_ssl_earliest_cert_expiry", "{job='blackbox'}", day_s(-1)),
        ("probe_ssl_last_chain_expiry_timestamp_seconds", "{job='blackbox'}", day_s(90)),
        ("ssl_verified_cert_not_before", "{chain_no='0'}", day_s(0)),
        ("ssl_verified_cert_not_after", "{chain_no='0'}", day_s(6)),
        ("certmanager_certificate_renewal_timestamp_seconds", "{name='a'}", day_s(5)),
        ("certmanager_certificate_expiration_timestamp_seconds", "{name='a'}", day_s(6)),
    ] {
        store.put(&format!("{metric}{labels}"), MINUTE_MS, (0..WEEK).map(|_| Some(value)));
    }

    let mut others = Vec::from_iter(default_rule_names().into_iter().map(str::to_owned));
    others.retain(|name| name != "ServiceCertificateEnding");
    let rules = run_week(&parsed(&default_rule_file(&others)), &store);
    assert_eq!(
        Vec::from_iter(rules[0].firings.iter().map(|it| (it.starts_ms - START_MS) / DAY_MS)),
        [5; 3]
    );
}

#[test]
fn an_outage_is_one_alert_while_its_reason_changes_and_ends_with_it() {
    let mut store = TestStore::new("outages", 30 * DAY_MS);
    let mut put = |series: &str, value: fn(u32) -> Option<f64>| {
        store.put(series, MINUTE_MS, (0..120).map(value));
    };
    let own = "job='strobe-check',instance='shop',check='https:443/'";
    put(&format!("strobe_check_down{{{own}}}"), |minute| Some((10..30).contains(&minute).into()));
    put(&format!("probe_success{{{own}}}"), |minute| Some((!(10..30).contains(&minute)).into()));
    put(&format!("strobe_check_reason{{{own},reason='status 503'}}"), |minute| {
        (10..20).contains(&minute).then_some(1.0)
    });
    put(&format!("strobe_check_reason{{{own},reason='connection refused'}}"), |minute| {
        (20..25).contains(&minute).then_some(1.0)
    });
    put(&format!("strobe_check_info{{{own},team='shop'}}"), |_| Some(1.0));
    put("probe_success{job='blackbox',instance='blog'}", |minute| {
        Some((!(50..64).contains(&minute)).into())
    });
    put("probe_http_status_code{job='blackbox',instance='blog'}", |minute| match minute {
        50..57 => Some(503.0),
        57..64 => Some(0.0),
        _ => Some(200.0),
    });

    let minute = |at_ms: i64| (at_ms - START_MS) / MINUTE_MS;
    let mut others = Vec::from_iter(default_rule_names().into_iter().map(str::to_owned));
    others.retain(|name| name != "CheckFailing" && name != "ProbeFailing");
    let rules = run_week(&parsed(&default_rule_file(&others)), &store);
    let spans = rules.iter().flat_map(|rule| &rule.firings).map(|firing| {
        (firing.labels.value("alertname"), minute(firing.starts_ms), firing.ends_ms.map(minute))
    });
    assert_eq!(
        Vec::from_iter(spans),
        [("CheckFailing", 11, Some(30)), ("ProbeFailing", 52, Some(67))]
    );
    assert_eq!(rules[0].firings[0].labels.value("team"), "shop");
}

/// Reserved blocks must not make a file system look fuller than `df` and the fleet page say.
#[test]
fn a_file_system_is_as_full_as_df_says() {
    let mut store = TestStore::new("reserved", 30 * DAY_MS);
    for (host, free) in [("reserved", Some(999e6)), ("full", Some(53e6)), ("no free bytes", None)] {
        let values = [
            ("size_bytes", Some(1e9)),
            ("free_bytes", free),
            ("avail_bytes", Some(3e6)),
            ("readonly", Some(0.0)),
        ];
        for (name, value) in values.into_iter().filter(|(_, value)| value.is_some()) {
            let series = format!("node_filesystem_{name}{{instance='{host}',fstype='ext4'}}");
            store.put(&series, MINUTE_MS, [value; 30]);
        }
    }

    let mut others = Vec::from_iter(default_rule_names().into_iter().map(str::to_owned));
    others.retain(|name| name != "DiskFull");
    let rules = run_week(&parsed(&default_rule_file(&others)), &store);
    let mut hosts = Vec::from_iter(rules[0].firings.iter().map(|it| it.labels.value("instance")));
    hosts.sort_unstable();
    assert_eq!(hosts, ["full", "no free bytes"]);
}

/// Returns the hosts for which a rule's expression holds after ten minutes.
fn hosts_in_trouble(store: &TestStore, alert: &str) -> Vec<String> {
    let file = parsed(DEFAULT_RULES);
    let text = &file.rules().find(|rule| rule.name == alert).unwrap().expression;
    let at_ms = START_MS + 10 * MINUTE_MS;
    let output = store.engine.instant(text, at_ms, &QueryLimits::usual(), Deadline::never());
    let QueryOutput::Vector(series) = output.unwrap() else { panic!("{alert}") };
    series.iter().map(|(labels, _)| labels.value("instance").to_owned()).collect()
}

#[test]
fn rates_just_over_their_thresholds_are_seen_on_a_host_that_sends_once_a_minute() {
    let mut store = TestStore::new("metered", 30 * DAY_MS);
    for (name, per_second) in [
        ("node_vmstat_pswpin", 260.0),
        ("node_vmstat_pswpout", 260.0),
        ("node_disk_io_time_seconds_total", 0.95),
        ("node_disk_reads_completed_total", 0.0),
        ("node_disk_writes_completed_total", 0.0),
        ("node_pressure_memory_stalled_seconds_total", 0.21),
        ("node_memory_MemAvailable_bytes", 1.0),
        ("node_memory_MemTotal_bytes", 100.0),
        ("container_cpu_cfs_throttled_periods_total", 2.1),
        ("container_cpu_cfs_periods_total", 4.0),
    ] {
        let values = (0..9 * 60).map(|second| Some(f64::from(second) * per_second));
        store.put(&format!("{name}{{instance='a',device='sda',name='shop'}}"), 1000, values);
    }
    for alert in ["SwapStorm", "DiskFailing", "MemoryExhausted", "ContainerThrottled"] {
        assert_eq!(hosts_in_trouble(&store, alert), ["a"], "{alert}");
    }
}

#[test]
fn an_emmc_is_worn_out_by_either_estimate_and_has_one_alert() {
    let mut store = TestStore::new("emmc", 30 * DAY_MS);
    for (host, used, level) in
        [("both", 1.0, 2.0), ("good", 0.7, 0.0), ("old", 0.8, 0.0), ("spares", 0.1, 1.0)]
    {
        for (series, value) in [
            ("life_used_ratio{type='a',", used),
            ("life_used_ratio{type='b',", used / 1.1),
            ("pre_eol_level{", level),
        ] {
            store.put(
                &format!("strobe_mmc_{series}instance='{host}'}}"),
                MINUTE_MS,
                [Some(value); 10],
            );
        }
    }
    let mut hosts = hosts_in_trouble(&store, "FlashWornOut");
    hosts.sort();
    assert_eq!(hosts, ["both", "old", "spares"]);
}

#[test]
fn every_rule_is_documented_and_links_to_a_runbook_that_says_what_to_do() {
    let runbooks = include_str!("../../../../../docs/runbooks.md");
    let groups =
        [DEFAULT_RULES, heartbeat_rule_file()].into_iter().flat_map(|text| parsed(text).groups);
    for rule in groups.flat_map(|group| group.rules).filter(|rule| rule.kind == RuleKind::Alerting)
    {
        let (_, heading) = rule.annotations.value("runbook_url").split_once("?name=").unwrap();
        let (_, rest) = runbooks.split_once(&format!("## {heading}\n")).expect(heading);
        assert!(rest.split("\n#").next().unwrap().contains("*Do:*"), "{heading}");
        assert_documented(&format!("`{}`", rule.name));
    }
}

#[test]
fn every_rule_holds_its_alerts_while_data_is_missing() {
    for rule in parsed(DEFAULT_RULES).rules() {
        let advice = "give its group `keep_unknown_for: auto`";
        assert_ne!(rule.holding, AlertHolding::Off, "{}: {advice}", rule.name);
    }
}

#[test]
fn any_rules_can_be_left_out() {
    let all: Vec<String> = default_rule_names().into_iter().map(str::to_owned).collect();
    assert_eq!(default_rule_file(&[]), DEFAULT_RULES);
    // Each cut parses the whole file, so only some are tried.
    for count in (0..all.len()).step_by(7).chain([all.len()]) {
        let (kept, disabled) = all.split_at(count);
        let file =
            RuleFile::parse(DEFAULT_RULES_NAME, default_rule_file(disabled).as_bytes()).unwrap();
        let left: Vec<_> = file
            .groups
            .iter()
            .flat_map(|group| &group.rules)
            .map(|rule| rule.name.clone())
            .collect();
        assert_eq!(left, kept);
    }
}

#[test]
fn the_safeguards_are_default_rules_and_can_be_left_out() {
    let names = |disabled: &[String]| {
        Vec::from_iter(parsed(&safeguard_rule_file(disabled)).rules().map(|rule| rule.name.clone()))
    };
    assert_eq!(names(&[]), SAFEGUARDS);
    assert_eq!(names(&["BrokerDiskFull".to_owned()]), SAFEGUARDS[1..]);
}

/// A host is off for 25 minutes, and comes back with its root read-only.
#[test]
fn a_mount_that_returns_read_only_is_noticed() {
    let mut store = TestStore::new("returns", 30 * DAY_MS);
    let minutes = |before: f64, off: usize| {
        [vec![Some(before); 200], vec![None; off], vec![Some(1.0); 600 - 200 - off]].concat()
    };
    for (host, values) in [
        ("short", minutes(0.0, 25)),
        ("long", minutes(0.0, 110)),
        ("new", [vec![None; 9], vec![Some(0.0)], vec![Some(1.0); 590]].concat()),
        ("by design", minutes(1.0, 25)),
        ("fstab", minutes(1.0, 0)),
    ] {
        let labels = format!("{{instance='{host}',fstype='ext4'}}");
        store.put(&format!("node_filesystem_readonly{labels}"), MINUTE_MS, values);
    }
    let unexpected = "strobe_filesystem_readonly_unexpected{instance='fstab',fstype='ext4'}";
    store.put(unexpected, MINUTE_MS, [Some(1.0); 600]);

    let mut others = Vec::from_iter(default_rule_names().into_iter().map(str::to_owned));
    others.retain(|name| name != "FilesystemReadOnly");
    let rules = run_week(&parsed(&default_rule_file(&others)), &store);
    let mut hosts = Vec::from_iter(rules[0].firings.iter().map(|it| it.labels.value("instance")));
    hosts.sort_unstable();
    assert_eq!(hosts, ["fstab", "long", "new", "short"]);
}

fn assert_documented(text: &str) {
    let page = include_str!("../../../../../docs/reference/default-rules.md");
    assert!(page.contains(text), "docs/reference/default-rules.md lacks:\n{text}");
}
