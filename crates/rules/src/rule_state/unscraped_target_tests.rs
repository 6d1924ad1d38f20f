//! Alerts while nobody scrapes one of two targets, over real queries.

use super::{QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings};
use crate::rehearsal::test_store::{START_MS, file_of};
use crate::rule_file::RecordingRules;
use std::ops::Range;
use strobe_promql::{
    Deadline, NAME, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesLabels, SeriesOverlay,
};
use strobe_store::DataOutage;
use strobe_store::Store;

struct ScrapedSource {
    stored: SeriesOverlay,
    outages: Vec<DataOutage>,
    recording_rules: RecordingRules,
}

impl RuleDataSource for ScrapedSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let mut options = ReadOptions::default();
        options.overlay = Some(self.stored.clone());
        let engine = QueryEngine::new(Store::empty()).with_options(options);
        let output = engine.instant(expression, at_ms, &QueryLimits::usual(), Deadline::never());
        QueryAnswer::from_output(output.unwrap())
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.stored.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }

    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        Some(&self.recording_rules)
    }

    fn scrape_outages(&mut self) -> Vec<DataOutage> {
        self.outages.clone()
    }
}

/// Returns the seconds at which the alert fires or resolves.
///
/// The target `lost` is not scraped during `away`, and its fault ends in second 1000. That of `kept` lasts from second
/// 200 to 400. `g` is 1 during a fault, and `c` adds it up.
fn changes(expression: &str, away: &Range<i64>) -> Vec<i64> {
    let alerting = format!("alert: A, expr: '{expression}'");
    let file = file_of(&["record: total, expr: 'sum by (job) (g)'", &alerting]);
    let mut group = RuleGroupState::new(file.groups[0].clone(), RuleSettings::default());
    let mut source = ScrapedSource {
        stored: SeriesOverlay::hiding_store(),
        outages: Vec::new(),
        recording_rules: file.groups[0].rules.iter().collect(),
    };

    let mut changes = Vec::new();
    for second in (0..1400).step_by(10) {
        let at_ms = START_MS + second * 1000;
        for (target, fault) in [("lost", 0..1000), ("kept", 200..400)] {
            // The first scrape comes some time after the return.
            let is_away = !away.is_empty() && (away.start..away.end + 30).contains(&second);
            let is_missed = is_away && target == "lost";
            if is_missed || second % 30 != 0 {
                continue;
            }
            let total = (second.clamp(fault.start, fault.end) - fault.start) as f64;
            for (name, value) in
                [("up", 1.0), ("g", f64::from(fault.contains(&second))), ("c", total)]
            {
                let labels = [(NAME, name), ("instance", target), ("job", target)];
                let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
                source.stored.insert(SeriesLabels::from_pairs(labels), [Sample { at_ms, value }]);
            }
        }

        if second > away.start && !away.is_empty() {
            let ended_s = second.min(away.end);
            source.outages = vec![DataOutage {
                reason: "unscraped".to_owned(),
                length_ms: (ended_s - away.start) * 1000,
                ended_ago_ms: (second - ended_s) * 1000,
            }];
        }
        group.evaluate(at_ms, &mut source);
        if group.firing().len() != changes.len() % 2 {
            changes.push(second);
        }
    }
    changes
}

const OUTAGES: [Range<i64>; 4] = [100..110, 100..200, 100..390, 100..700];

#[test]
fn the_alert_of_an_unscraped_target_stays_until_its_fault_is_seen_to_end() {
    for expression in [
        r#"g{job="lost"} > 0"#,
        r#"g{job="lost"} > 0 and on (instance) up"#,
        r#"max_over_time(g{job="lost"}[1m]) > 0"#,
        r#"rate(c{job="lost"}[2m]) > 0.5"#,
        "sum(g) > 0",
        r#"total{job="lost"} > 0"#,
    ] {
        let wanted = changes(expression, &(0..0));
        assert_eq!(wanted.len(), 2, "{expression}");
        for away in &OUTAGES {
            assert_eq!(changes(expression, away), wanted, "{expression}, {away:?}");
        }
    }
}

#[test]
fn the_alerts_of_other_targets_fire_and_resolve_as_usual() {
    for expression in [
        r#"g{job="kept"} > 0"#,
        r#"sum(1 - g{job="kept"}) < 1"#,
        r#"rate(c{job="kept"}[2m]) > 0.5"#,
        r#"total{job="kept"} > 0"#,
    ] {
        let wanted = changes(expression, &(0..0));
        assert_eq!(wanted.len(), 2, "{expression}");
        for away in &OUTAGES {
            assert_eq!(changes(expression, away), wanted, "{expression}, {away:?}");
        }
    }
}
