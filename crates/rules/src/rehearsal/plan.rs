//! Chooses the rules that take part, and the order in which recorded series can be computed ahead.

use super::request::RehearsalRequest;
use super::syntax::{FeedbackSeries, SelectorUse, without_present_round};
use crate::rule_file::{RecordingRules, RuleDefinition, RuleGroup, RuleKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The rules of a file, and what each needs. Rules are named by their index in `rules`.
#[derive(Debug)]
pub(super) struct RehearsalPlan<'a> {
    pub(super) rules: Vec<PlannedRule<'a>>,
    /// Recording rules that are computed for the whole range at once, each after those that it reads.
    pub(super) ahead: Vec<usize>,
    /// The rules that run step by step, in the order of the file.
    pub(super) stepped: Vec<usize>,
    pub(super) feedback: FeedbackSeries,
    /// Whether any rule reads `feedback`.
    pub(super) has_feedback: bool,
    /// Those of the file, and for other metrics those of the installation.
    pub(super) recording_rules: RecordingRules,
    /// The rules that record each metric.
    recorders: BTreeMap<&'a str, Vec<usize>>,
}

#[derive(Debug)]
pub(super) struct PlannedRule<'a> {
    pub(super) group: &'a RuleGroup,
    pub(super) definition: &'a Arc<RuleDefinition>,
    pub(super) interval_ms: i64,
    /// How long before the replay its readers need its series.
    pub(super) lead_ms: i64,
    selectors: Vec<SelectorUse>,
}

impl<'a> RehearsalPlan<'a> {
    pub(super) fn new(request: &RehearsalRequest<'a>) -> Self {
        let (mut rules, mut recorders) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for group in &request.file.groups {
            for definition in &group.rules {
                if definition.kind == RuleKind::Recording {
                    recorders.entry(definition.name.as_str()).or_default().push(rules.len());
                }
                let interval_ms = group.interval_ms.unwrap_or(request.interval_ms).max(1);
                let selectors = definition.promql_queries().flat_map(SelectorUse::all_in).collect();
                rules.push(PlannedRule { group, definition, interval_ms, lead_ms: 0, selectors });
            }
        }
        let (ahead, stepped, feedback) = Default::default();
        let others = request.other_files.iter().flat_map(|file| &file.groups);
        let others = others.flat_map(|group| &group.rules);
        let others = others.filter(|rule| !recorders.contains_key(rule.name.as_str()));
        let recording_rules = rules.iter().map(|rule| rule.definition).chain(others).collect();
        let has_feedback = false;
        let mut plan =
            Self { rules, ahead, stepped, feedback, has_feedback, recording_rules, recorders };

        let alerts = plan.changed_alerts(request);
        plan.feedback.alerts =
            alerts.iter().map(|rule| plan.rules[*rule].definition.name.clone()).collect();
        plan.order(&plan.with_inputs(alerts));
        plan.find_leads();
        plan
    }

    /// Returns the selectors of stored series that a rule depends on, also through recording rules.
    pub(super) fn stored_selectors(&self, rule: usize) -> BTreeSet<String> {
        let all =
            self.with_inputs(vec![rule]).into_iter().flat_map(|rule| &self.rules[rule].selectors);
        let stored = all
            .filter(|it| self.recorders_of(it).is_empty() && !self.feedback.contains(&it.selector));
        stored.map(|it| it.selector.to_string()).collect()
    }

    /// Returns the selectors of log streams that a rule depends on, also through recording rules.
    pub(super) fn stream_selectors(&self, rule: usize) -> BTreeSet<String> {
        let inputs = self.with_inputs(vec![rule]).into_iter();
        let subjects = inputs.filter_map(|rule| self.rules[rule].definition.lines.as_ref());
        subjects.flat_map(|subject| subject.selectors()).collect()
    }

    /// Returns `rules` and the recording rules that they read, directly or not.
    pub(super) fn with_inputs(&self, mut rules: Vec<usize>) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        while let Some(rule) = rules.pop() {
            if found.insert(rule) {
                rules
                    .extend(self.rules[rule].selectors.iter().flat_map(|it| self.recorders_of(it)));
            }
        }
        found
    }

    /// Returns a rule as it has to be evaluated. Recorded series are computed ahead, but a live rule sees only
    /// the last round's samples of the rules that follow it.
    pub(super) fn replayed_definition(&self, rule: usize) -> RuleDefinition {
        let is_late = |metric: &str| {
            self.recorders.get(metric).is_some_and(|all| all.iter().all(|it| rule <= *it))
        };
        let mut definition = RuleDefinition::clone(self.rules[rule].definition);
        if !self.rules[rule].selectors.iter().any(|it| is_late(it.metric())) {
            return definition;
        }

        let holding = definition.hysteresis.as_mut().map(|it| &mut it.holding_query);
        let end = definition.end.as_mut().map(|end| &mut end.query);
        let queries = [Some(&mut definition.expression), holding, end];
        for query in queries.into_iter().flatten().chain(&mut definition.facts.presence_query) {
            if let Some(delayed) = without_present_round(query, &is_late) {
                *query = delayed;
            }
        }
        definition
    }

    fn recorders_of(&self, selector: &SelectorUse) -> &[usize] {
        self.recorders.get(selector.metric()).map_or(&[], Vec::as_slice)
    }

    /// Returns the alerting rules that may fire at other times than a rule in force.
    fn changed_alerts(&self, request: &RehearsalRequest<'_>) -> Vec<usize> {
        let groups = request.in_force.iter().flat_map(|file| &file.groups);
        let in_force: BTreeSet<_> = groups
            .flat_map(|group| {
                group.rules.iter().map(|rule| behaviour(group, rule, request.interval_ms))
            })
            .collect();
        let is_new = |rule: usize| {
            let PlannedRule { group, definition, .. } = self.rules[rule];
            !in_force.contains(&behaviour(group, definition, request.interval_ms))
        };

        // An alert also changes with a recording rule that it reads.
        let alerts = (0..self.rules.len())
            .filter(|rule| self.rules[*rule].definition.kind == RuleKind::Alerting);
        alerts
            .filter(|rule| is_new(*rule) || self.with_inputs(vec![*rule]).into_iter().any(is_new))
            .collect()
    }

    /// Divides the `needed` rules into `ahead` and `stepped`.
    fn order(&mut self, needed: &BTreeSet<usize>) {
        let mut waiting = self.recorders.clone();
        waiting.retain(|_, rules| rules.iter().any(|rule| needed.contains(rule)));
        self.feedback.metrics = waiting.keys().map(|metric| (*metric).to_owned()).collect();

        // Each pass frees the metrics whose inputs are known. What is left reads alerts, or lies on a cycle.
        for _ in 0..PASSES_MAX {
            waiting.retain(|metric, rules| {
                let mut selectors = rules.iter().flat_map(|rule| &self.rules[*rule].selectors);
                let must_wait = selectors.any(|it| self.feedback.contains(&it.selector));
                if !must_wait {
                    self.ahead.extend(rules.iter());
                    self.feedback.metrics.remove(*metric);
                }
                must_wait
            });
        }

        let ahead = self.ahead.iter().copied().collect();
        self.stepped = needed.difference(&ahead).copied().collect();
        let mut selectors = self.stepped.iter().flat_map(|rule| &self.rules[*rule].selectors);
        self.has_feedback = selectors.any(|it| self.feedback.contains(&it.selector));
    }

    fn find_leads(&mut self) {
        // Readers come before what they read, so a rule's own lead is final when it is passed on.
        let mut leads_ms = vec![0_i64; self.rules.len()];
        for &reader in self.stepped.iter().chain(self.ahead.iter().rev()) {
            let rule = &self.rules[reader];
            let own_ms = leads_ms[reader].saturating_add(rule.group.query_offset_ms);
            for selector in &rule.selectors {
                for &recorder in self.recorders_of(selector) {
                    leads_ms[recorder] =
                        leads_ms[recorder].max(own_ms.saturating_add(selector.reach_ms));
                }
            }
        }
        self.rules.iter_mut().zip(leads_ms).for_each(|(rule, lead_ms)| rule.lead_ms = lead_ms);
    }
}

/// Returns all that decides when a rule fires, for comparing.
fn behaviour<'a>(
    group: &RuleGroup,
    rule: &'a RuleDefinition,
    default_interval_ms: i64,
) -> impl Ord + use<'a> {
    // Writing out the default interval changes nothing.
    let interval_ms = group.interval_ms.unwrap_or(default_interval_ms);
    let waits = (rule.for_ms, rule.for_share.to_bits(), rule.keep_firing_for_ms, rule.holding);
    let conditions = (&rule.expression, rule.end.as_ref().map(|end| &end.query), &rule.deferrals);
    let of_group = (interval_ms, group.query_offset_ms, group.limit);
    (&rule.name, rule.kind == RuleKind::Alerting, conditions, &rule.labels, waits, of_group)
}

/// The rest of a longer chain of recording rules runs step by step.
const PASSES_MAX: usize = 32;
