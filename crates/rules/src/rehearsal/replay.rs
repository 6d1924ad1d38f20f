//! Runs the rules and the dispatcher over one range of the past, on a virtual clock.

use super::chart::RehearsedChart;
use super::chunk::{ChunkedQuery, QueryRunner};
use super::plan::{PlannedRule, RehearsalPlan};
use super::report::{FiringLog, MessageLog};
use super::request::{QueryFailure, RehearsalError, RehearsalRequest, elapsed_ms};
use super::source::{MetricRecipe, ReplaySource, RuleCadence};
use crate::dispatch::AlertDispatcher;
use crate::notification::{DeliveryOutcome, DeliveryStatus};
use crate::rule_file::{RuleDefinition, RuleGroup, RuleKind};
use crate::rule_state::{RuleGroupState, RuleSettings};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::Arc;
use strobe_logql::LogEngine;
use strobe_promql::{Deadline, ReadOptions, SeriesOverlay};
use strobe_store::TimeRange;

/// What one replay covers, and how finely.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplayScope<'a> {
    pub(super) range: TimeRange,
    /// No stored series that the rules read begins before this time.
    pub(super) data_from_ms: i64,
    /// The least time between two evaluations of a rule.
    pub(super) step_ms: i64,
    pub(super) prefers_minutes: bool,
    pub(super) deadline: Deadline<'a>,
}

/// What has happened in a replay. Rules are named by their index in the plan.
#[derive(Debug, Default)]
pub(super) struct ReplayOutcome {
    pub(super) firings: BTreeMap<usize, FiringLog>,
    /// The first error of each rule that had one.
    pub(super) errors: BTreeMap<usize, String>,
    pub(super) charts: BTreeMap<usize, RehearsedChart>,
    pub(super) messages: MessageLog,
    /// Alerts for which the dispatcher had no room.
    pub(super) alerts_refused: usize,
    pub(super) log_warnings: BTreeSet<String>,
}

/// A rule as a group of its own, so that it can sit out the steps at which nothing happens to it.
struct SteppedRule {
    state: RuleGroupState,
    cadence: RuleCadence,
    /// Whether the same series always give the same alerts, and nothing reads its `ALERTS`.
    can_be_idle: bool,
}

pub(super) fn replay(
    request: &RehearsalRequest<'_>,
    plan: &RehearsalPlan<'_>,
    scope: ReplayScope<'_>,
) -> Result<ReplayOutcome, RehearsalError> {
    let end_ms = scope.range.end_ms;
    let mut source = source_of(request, plan, scope);
    let mut outcome = ReplayOutcome {
        errors: compute_ahead(plan, scope, &mut source)?,
        ..ReplayOutcome::default()
    };

    let (mut rules, mut due) = (Vec::new(), BinaryHeap::new());
    for &index in &plan.stepped {
        let (planned, definition) = (&plan.rules[index], plan.replayed_definition(index));
        let mut rule = SteppedRule::new(planned, definition, scope.step_ms, &request.settings);
        rule.can_be_idle &= !plan.has_feedback;
        due.push(Reverse((
            next_multiple(scope.first_ms(planned), rule.cadence.step_ms),
            rules.len(),
        )));
        rules.push(rule);
    }

    // Rules that are due at one time run in the order of the file, as in a group.
    let mut dispatcher =
        AlertDispatcher::new(Arc::clone(&request.routing), 0, scope.range.start_ms);
    while let Some(Reverse((now_ms, position))) = due.pop().filter(|next| next.0.0 <= end_ms) {
        let (rule, index) = (&mut rules[position], plan.stepped[position]);
        due.push(Reverse((now_ms + rule.cadence.step_ms, position)));
        source.cadence = rule.cadence;
        if rule.is_idle(&source, now_ms) {
            continue;
        }

        let changes = rule.state.evaluate(now_ms, &mut source);
        // A rule takes every failure for its own, so one that ends the replay is picked up here.
        source.abort.map_or_else(|| elapsed_ms(scope.deadline), Err)?;
        if let Some(why) = rule.state.rules().iter().find_map(|rule| rule.last_error()) {
            outcome.errors.entry(index).or_insert_with(|| why.to_owned());
        }

        // A new value of an alert that fires already causes no message.
        for alert in changes {
            if outcome.firings.entry(index).or_default().note(&alert)
                && request.routing.has_routes()
            {
                // Earlier timers run first, so that their messages do not know of this change.
                deliver(&mut dispatcher, now_ms - 1, &mut outcome.messages, scope.deadline)?;
                outcome.alerts_refused += usize::from(dispatcher.report(alert, now_ms).is_err());
                outcome.messages.now_ms = now_ms;
            }
        }
    }

    deliver(&mut dispatcher, end_ms, &mut outcome.messages, scope.deadline)?;
    if request.has_charts {
        draw_charts(plan, scope, &source.runner, &mut outcome)?;
    }
    outcome.log_warnings = source.runner.log_warnings.take();
    Ok(outcome)
}

fn source_of<'a>(
    request: &RehearsalRequest<'a>,
    plan: &'a RehearsalPlan<'a>,
    scope: ReplayScope<'a>,
) -> ReplaySource<'a> {
    let (overlay, mut options) = (SeriesOverlay::default(), ReadOptions::default());
    (options.overlay, options.prefers_minutes) = (Some(overlay.clone()), scope.prefers_minutes);
    let runner = QueryRunner {
        engine: request.engine.clone().with_options(options),
        logs: request.logs.map(|logs| LogEngine { deadline: scope.deadline, ..logs }),
        log_warnings: RefCell::default(),
        limits: request.limits,
        deadline: scope.deadline,
        end_ms: scope.range.end_ms,
    };
    ReplaySource::new(plan, runner, overlay)
}

fn draw_charts(
    plan: &RehearsalPlan<'_>,
    scope: ReplayScope<'_>,
    runner: &QueryRunner<'_>,
    outcome: &mut ReplayOutcome,
) -> Result<(), RehearsalError> {
    let mut alerts = plan.stepped.clone();
    alerts.retain(|rule| plan.rules[*rule].definition.kind == RuleKind::Alerting);
    // Only a few charts are drawn, so the rules that fired most get them.
    alerts.sort_by_key(|rule| Reverse(outcome.firings.get(rule).map(FiringLog::begun_count)));

    for index in alerts.into_iter().take(CHARTS_MAX) {
        let step_ms = plan.rules[index].interval_ms.max(scope.step_ms);
        let rule = plan.rules[index].definition;
        let query = ChunkedQuery::new(rule.chart_expression.clone(), rule.language, step_ms);
        match RehearsedChart::draw(query, next_multiple(scope.range.start_ms, step_ms), runner) {
            Ok(chart) => drop(outcome.charts.insert(index, chart)),
            // The expression is a part of the rule's, whose own error is reported.
            Err(QueryFailure::Rule(_)) => {}
            Err(QueryFailure::Replay(error)) => return Err(error),
        }
    }
    Ok(())
}

/// Computes the recorded series that depend only on the past. Returns the errors of their rules.
fn compute_ahead(
    plan: &RehearsalPlan<'_>,
    scope: ReplayScope<'_>,
    source: &mut ReplaySource<'_>,
) -> Result<BTreeMap<usize, String>, RehearsalError> {
    let first_ms =
        plan.stepped.iter().map(|rule| scope.first_ms(&plan.rules[*rule])).min().unwrap_or(0);
    let mut errors = BTreeMap::new();
    for &index in &plan.ahead {
        let PlannedRule { group, interval_ms, lead_ms, .. } = plan.rules[index];
        let definition = plan.replayed_definition(index);

        // A window over a recorded series counts on every sample that the rule would have written.
        let step_ms = if lead_ms == 0 { interval_ms.max(scope.step_ms) } else { interval_ms };
        let needed_ms = first_ms.saturating_sub(lead_ms).max(scope.data_from_ms);
        let start_ms =
            next_multiple(needed_ms - step_ms, step_ms) - group.query_offset_ms % step_ms;

        let (name, expression, labels) = (&definition.name, definition.query(), &definition.labels);
        let language = definition.language;
        if let Err(failure) =
            source.compute(MetricRecipe { name, expression, language, labels, start_ms, step_ms })
        {
            errors.insert(index, source.explain(failure));
            source.abort.map_or(Ok(()), Err)?;
        }
    }
    Ok(errors)
}

/// Runs the dispatcher's timers up to `until_ms`. Every message arrives at once, and nobody acknowledges one.
fn deliver(
    dispatcher: &mut AlertDispatcher,
    until_ms: i64,
    messages: &mut MessageLog,
    deadline: Deadline<'_>,
) -> Result<(), RehearsalError> {
    // A timeout may lie in the past, and the dispatcher would take that for a clock that was set back.
    while let Some(now_ms) = dispatcher.next_timeout_ms().map(|due_ms| due_ms.max(messages.now_ms))
        && now_ms <= until_ms
    {
        elapsed_ms(deadline)?;
        messages.now_ms = now_ms;
        dispatcher.on_timeout(now_ms);
        for notification in dispatcher.take_notifications() {
            let arrived = DeliveryOutcome {
                status: DeliveryStatus::Delivered,
                answer: String::new(),
                retry_after_ms: None,
            };
            dispatcher.on_outcome(&notification.id, arrived, now_ms);
            messages.note(notification);
        }
    }
    Ok(())
}

impl ReplayScope<'_> {
    /// Returns when a rule has to begin, so that it can fire from the start of the range.
    fn first_ms(&self, rule: &PlannedRule<'_>) -> i64 {
        self.range.start_ms.saturating_sub(rule.definition.for_ms).max(self.data_from_ms)
    }
}

impl SteppedRule {
    fn new(
        planned: &PlannedRule<'_>,
        mut definition: RuleDefinition,
        step_ms: i64,
        settings: &RuleSettings,
    ) -> Self {
        // Annotations decide neither when an alert fires nor where it goes, and are most of the work.
        definition.annotation_templates.clear();
        // A template can give the same series other labels, and so another alert, at any step. An end or a deferral
        // depends on other queries.
        let can_be_idle = !definition.labels.0.values().any(|value| value.contains("{{"))
            && definition.end.is_none()
            && definition.deferrals.is_empty();

        let RuleGroup { file, name, interval_ms, query_offset_ms, limit, .. } = planned.group;
        let group = RuleGroup {
            file: file.clone(),
            name: name.clone(),
            interval_ms: *interval_ms,
            query_offset_ms: *query_offset_ms,
            limit: *limit,
            rules: vec![Arc::new(definition)],
        };
        let cadence =
            RuleCadence { step_ms: planned.interval_ms.max(step_ms), offset_ms: *query_offset_ms };
        Self { state: RuleGroupState::new(group, settings.clone()), cadence, can_be_idle }
    }

    /// Returns whether an evaluation would change nothing: the series are the same, and each has a firing alert.
    fn is_idle(&self, source: &ReplaySource<'_>, now_ms: i64) -> bool {
        self.state.rules().iter().all(|rule| {
            let count = rule.alerts().count();
            (self.can_be_idle || count == 0)
                && source.steady_count(rule.definition().query(), now_ms - self.cadence.offset_ms)
                    == Some(count)
                && rule.alerts().all(|it| {
                    it.fired_ms.is_some()
                        && it.cleared_ms.is_none()
                        && it.unknown_reason().is_none()
                })
        })
    }
}

/// Steps lie on multiples of their length, where the rows of rollups lie too.
fn next_multiple(time_ms: i64, step_ms: i64) -> i64 {
    time_ms + (-time_ms).rem_euclid(step_ms)
}

const CHARTS_MAX: usize = 5;
