//! Evaluates the rules of a group in their order, and records their samples in as few writes as possible.

use super::active_alert::ALERTS_FOR_STATE;
use super::round::{EvaluationRound, INSTANCE, UP};
use super::rule::RuleState;
use super::source::{RecordedSample, RuleDataSource, RuleSettings};
use crate::alert::ReportedAlert;
use crate::default_rules::DEFAULT_RULES_NAME;
use crate::labels::LabelSet;
use crate::rule_file::{ALERTS, RuleGroup, RuleKind};
use std::collections::BTreeSet;

/// A group of rules with their alerts.
#[derive(Clone, Debug)]
pub struct RuleGroupState {
    pub(super) group: RuleGroup,
    pub(super) settings: RuleSettings,
    pub(super) rules: Vec<RuleState>,
}

/// Samples that wait until a rule needs them or the round ends, because each write waits for the disk.
#[derive(Default)]
struct SampleBatch {
    samples: Vec<RecordedSample>,
    metrics: BTreeSet<String>,
    /// The positions of the rules that the samples come from.
    rule_indexes: Vec<usize>,
}

impl RuleGroupState {
    /// Creates the state of a group in which nothing is pending or firing.
    #[must_use]
    pub fn new(group: RuleGroup, settings: RuleSettings) -> Self {
        let is_default = group.file == DEFAULT_RULES_NAME;
        let rules = group.rules.iter().cloned().map(RuleState::new);
        let rules = rules.map(|rule| RuleState { is_default, ..rule }).collect();
        Self { group, settings, rules }
    }

    /// Returns the group as it was loaded.
    #[must_use]
    pub fn group(&self) -> &RuleGroup {
        &self.group
    }

    /// Returns the rules in the order of the file.
    #[must_use]
    pub fn rules(&self) -> &[RuleState] {
        &self.rules
    }

    /// Returns all alerts that fire.
    #[must_use]
    pub fn firing(&self) -> Vec<ReportedAlert> {
        let rules = self.rules.iter();
        rules
            .flat_map(|rule| {
                rule.alerts().filter_map(|alert| alert.report(&rule.definition, &self.settings))
            })
            .collect()
    }

    /// Returns the hosts that a rule about lost hosts has an alert for, each with the labels of that alert.
    pub fn lost_instances(&self) -> impl Iterator<Item = (&str, LabelSet)> {
        let rules = self.rules.iter().filter(|rule| rule.definition.reads(UP));
        rules
            .flat_map(RuleState::alerts)
            .map(|alert| (alert.series.value(INSTANCE), self.settings.routed_labels(&alert.labels)))
    }

    /// Keeps a step of the wall clock from counting as time that has passed.
    pub fn follow_clock_step(&mut self, step_ms: i64) {
        self.rules.iter_mut().for_each(|rule| rule.follow_clock_step(step_ms));
    }

    /// Evaluates every rule. Returns the alerts that have begun to fire, have changed or have ended.
    pub fn evaluate(&mut self, now_ms: i64, source: &mut dyn RuleDataSource) -> Vec<ReportedAlert> {
        let mut round = EvaluationRound {
            now_ms,
            query_ms: now_ms.saturating_sub(self.group.query_offset_ms),
            limit: self.group.limit,
            settings: &self.settings,
            owners: source.series_owners(),
            source,
            liveness: None,
            changes: Vec::new(),
        };

        let mut batch = SampleBatch::default();
        for (index, rule) in self.group.rules.iter().enumerate() {
            // A rule sees what the rules before it have recorded in the same round.
            let reads_batch = rule.depends_on(&batch.metrics);
            if reads_batch || rule.has_template_queries || BATCH_SAMPLES_MAX <= batch.samples.len()
            {
                std::mem::take(&mut batch).record(&mut self.rules, &mut round);
            }

            let samples = self.rules[index].evaluate(&mut round);
            round.source.finish_rule();
            if samples.is_empty() {
                self.rules[index].confirm_stored(&round);
            } else {
                batch.samples.extend(samples);
                batch.rule_indexes.push(index);
                match rule.kind {
                    RuleKind::Recording => batch.metrics.extend([rule.name.clone()]),
                    RuleKind::Alerting => {
                        batch.metrics.extend([ALERTS, ALERTS_FOR_STATE].map(str::to_owned));
                    }
                }
            }
        }

        batch.record(&mut self.rules, &mut round);
        round.changes
    }
}

impl SampleBatch {
    fn record(self, rules: &mut [RuleState], round: &mut EvaluationRound<'_>) {
        if self.samples.is_empty() {
            return;
        }
        let Err(why) = round.source.record(self.samples, round.query_ms) else {
            self.rule_indexes.into_iter().for_each(|index| rules[index].confirm_stored(round));
            return;
        };

        for index in self.rule_indexes {
            let rule = &mut rules[index];
            match rule.definition.kind {
                RuleKind::Recording => {
                    rule.last_error = Some(format!("its samples were not stored: {why}"));
                }
                // An alert does not depend on its series, least of all the one about a full disk.
                RuleKind::Alerting => rule.written_ms = None,
            }
        }
    }
}

const BATCH_SAMPLES_MAX: usize = 20_000;
