//! Surveys in, and what a rule reads of them from a store that has nothing.

use super::*;
use crate::expiry_guard::ExpiryDelay;
use crate::vitals::{BrokerVitals, RedisVitals};
use strobe_broker_base::cluster::MemberReport;
use strobe_broker_copies::status::CopyStatus;
use strobe_cluster::NodeRole;
use strobe_cluster::kinds::members::MemberStage;
use strobe_promql::{Deadline, QueryEngine, QueryLimits, QueryOutput, ReadOptions};
use strobe_rules::default_rules::default_rule_file;
use strobe_store::Store;

fn healthy(now_ms: i64) -> VitalsReport {
    let vitals = BrokerVitals { storing: true, now_ms, ..BrokerVitals::default() };
    VitalsReport { vitals, ..VitalsReport::default() }
}

fn cluster(members: u64) -> ClusterReport {
    let (address, stage) = (String::new, MemberStage::Voter);
    let member = |id| MemberReport { id, address: address(), stage, down: false, shards: 1 };
    ClusterReport {
        cluster: 1,
        me: 1,
        role: NodeRole::Leader,
        term: 1,
        leader: Some(1),
        committed: 0,
        applied: 0,
        voters: Vec::new(),
        members: (1..=members).map(member).collect(),
        refused: 0,
        dropped: 0,
        owners: vec![1],
        left: false,
    }
}

/// Surveys at the time of the first broker, and returns the values to store.
fn survey(
    series: &mut FindingSeries,
    report: &ClusterReport,
    answers: &[VitalsReport],
) -> Vec<f64> {
    let asked = TimeRange { start_ms: answers[0].vitals.now_ms, end_ms: answers[0].vitals.now_ms };
    let vitals = &(1..).zip(answers.iter().cloned()).collect();
    let history = series.update(BrokerSurvey { report: Some(report), vitals, asked });
    history.iter().map(|series| series.samples[0].1).collect()
}

fn values(series: &FindingSeries, query: &str, at_ms: i64) -> Vec<f64> {
    let mut options = ReadOptions::default();
    options.overlay = Some(series.overlay.clone());
    let engine = QueryEngine::new(Store::empty()).with_options(options);
    match engine.instant(query, at_ms, &QueryLimits::usual(), Deadline::never()).unwrap() {
        QueryOutput::Vector(found) => found.iter().map(|(_, sample)| sample.value).collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_finding_that_a_default_rule_reads_is_raised_by_its_cause() {
    let mut series = FindingSeries::new(SeriesOverlay::default());
    let mut report = cluster(3);
    survey(&mut series, &report, &[healthy(0), healthy(4_000), healthy(-4_000)]);

    (report.members[2].down, report.owners) = (true, vec![0]);
    let sick = VitalsReport {
        vitals: BrokerVitals {
            storing: false,
            redis: Some(RedisVitals::default()),
            ..healthy(9_000).vitals
        },
        crash_count: 3,
        leader_change_count: 8,
        has_lost_frames: true,
        has_found_damage: true,
        has_refused_series: true,
        refused_senders: vec!["alloy".to_owned()],
        has_deferred_logs: true,
        has_unarchived_logs: true,
        maintenance_failure: Some("full".to_owned()),
        archive_trouble: Some("down".to_owned()),
        forwarding_troubles: vec!["behind".to_owned()],
        discovery_troubles: vec!["refused".to_owned()],
        copy: Some(CopyStatus {
            lag_s: 60,
            problem: Some("full".to_owned()),
            ..CopyStatus::default()
        }),
        expiry_delay: Some(ExpiryDelay { why: String::new(), needs_action: true }),
        log_cut: Some(crate::vitals::ReportedCut {
            text: String::new(),
            largest: "flood".to_owned(),
            is_ongoing: true,
        }),
        overdue_hosts: vec!["web1".to_owned()],
        faults: vec![crate::vitals::ReportedFault { phrase: String::new(), is_routine: false }],
        ..healthy(9_000)
    };
    survey(&mut series, &report, &[healthy(2_000), sick]);

    let file = default_rule_file(&[]);
    let expressions = file.lines().filter_map(|line| line.trim().strip_prefix("expr: "));
    let expressions: Vec<&str> = expressions.filter(|it| it.starts_with(METRIC)).collect();
    assert_eq!(expressions.len(), 22);
    for expression in expressions {
        assert!(values(&series, expression, 1_000).is_empty(), "{expression}");
        assert_eq!(values(&series, expression, 2_000), [1.0], "{expression}");
    }
}

#[test]
fn the_trouble_of_a_silent_broker_is_unknown_and_that_of_a_removed_one_is_over() {
    let mut series = FindingSeries::new(SeriesOverlay::default());
    let mut full = healthy(0);
    full.vitals.storing = false;
    survey(&mut series, &cluster(2), &[healthy(0), full]);
    survey(&mut series, &cluster(2), &[healthy(2_000)]);
    survey(&mut series, &cluster(1), &[healthy(4_000)]);

    let query = r#"strobe_finding{code="store-refuses", broker="2"}"#;
    let found = [0, 2_000, 4_000].map(|at_ms| values(&series, query, at_ms));
    assert_eq!(found, [vec![1.0], vec![], vec![0.0]]);

    series.withdraw();
    assert!(values(&series, METRIC, 4_000).is_empty());
}

#[test]
fn only_lasting_trouble_and_its_end_are_stored() {
    let mut series = FindingSeries::new(SeriesOverlay::default());
    let stored: Vec<f64> = (0..200)
        .flat_map(|second| {
            let has_found_damage = (10..20).contains(&second) || (100..140).contains(&second);
            let vitals = VitalsReport { has_found_damage, ..healthy(second * 1000) };
            survey(&mut series, &cluster(1), &[vitals])
        })
        .collect();
    assert_eq!(stored, [1.0, 1.0, 0.0]);
}

#[test]
fn brokers_with_and_without_faults_in_their_vitals_read_each_other() {
    let report = VitalsReport { has_lost_frames: true, ..healthy(5) };
    let older: BrokerVitals = serde_json::from_value(serde_json::json!(report)).unwrap();
    let newer: VitalsReport = serde_json::from_value(serde_json::json!(older)).unwrap();
    assert_eq!((newer.vitals, newer.has_lost_frames), (report.vitals, false));
}

#[test]
fn a_rise_is_held_for_an_hour() {
    let mut watch = CounterWatch::default();
    let readings = [(0, 0), (3, 1), (3, 60), (3, 61), (4, 62)];
    let found = readings.map(|(count, minute)| watch.has_risen(count, minute * 60_000));
    assert_eq!(found, [false, true, true, false, true]);
}
