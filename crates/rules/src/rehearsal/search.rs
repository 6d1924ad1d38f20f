//! Finds how much of the past can be rehearsed: as far back as there is data, and as the time allows.
//!
//! A replay runs forwards and cannot be cut short without losing its newest part, which matters most. So a
//! short one comes first, and what it has cost decides how long the next may be.

use super::plan::RehearsalPlan;
use super::replay::{ReplayOutcome, ReplayScope, replay};
use super::report::{RehearsalReport, RehearsedRule, RuleCoverage, rounded};
use super::request::{RehearsalError, RehearsalRequest, elapsed_ms};
use crate::duration::format_ms;
use crate::log_rules::{to_ms, to_ns};
use crate::rule_file::RuleKind;
use std::collections::BTreeMap;
use strobe_logql::{Direction, PageQuery};
use strobe_promql::RemarkKind;
use strobe_store::{PageDepth, TimeRange};

/// Finds when the series of selectors begin. It asks only for names, and reads no samples.
struct DataFinder<'a> {
    request: &'a RehearsalRequest<'a>,
    first_ms: BTreeMap<String, Option<i64>>,
}

/// Rehearses the alerting rules of a file.
///
/// # Errors
/// Not even the newest part of the range fits the limits. A rule that fails is part of the report.
pub fn rehearse(request: &RehearsalRequest<'_>) -> Result<RehearsalReport, RehearsalError> {
    let (plan, asked) = (RehearsalPlan::new(request), request.range);
    let mut finder = DataFinder { request, first_ms: BTreeMap::new() };
    let mut coverages = BTreeMap::new();
    for &rule in
        plan.stepped.iter().filter(|rule| plan.rules[**rule].definition.kind == RuleKind::Alerting)
    {
        coverages.insert(rule, finder.coverage(&plan, rule));
        elapsed_ms(request.deadline)?;
    }

    // Before any host was known, every `absent` would fire. A young broker also gets finer steps this way.
    let firsts_ms =
        coverages.values().filter_map(|coverage| coverage.first_ms).chain(finder.find("up"));
    let start_ms = firsts_ms.min().unwrap_or(asked.start_ms);
    let usual_step_ms = usual_step_ms(asked.end_ms - start_ms);
    let mut scope = ReplayScope {
        range: TimeRange { start_ms, ..asked },
        data_from_ms: if asked.start_ms < start_ms { start_ms } else { start_ms - LEAD_MS_MAX },
        step_ms: request.step_ms.unwrap_or(usual_step_ms),
        prefers_minutes: request.step_ms.is_none() && MINUTE_MS <= usual_step_ms,
        deadline: request.deadline,
    };
    let mut outcome = replay_longest(request, &plan, &mut scope)?;

    let shortest_ms =
        coverages.keys().map(|rule| plan.rules[*rule].interval_ms).min().unwrap_or(scope.step_ms);
    let rules = coverages.into_iter().map(|(rule, coverage)| {
        let mut inputs = plan.with_inputs(vec![rule]).into_iter();
        let error = inputs.find_map(|it| {
            Some(format!("{}: {}", plan.rules[it].definition.name, outcome.errors.get(&it)?))
        });
        let firings = outcome.firings.remove(&rule).unwrap_or_default();
        let chart = outcome.charts.remove(&rule);
        RehearsedRule {
            chart,
            ..RehearsedRule::new(&plan.rules[rule], firings, &coverage, scope.range, error)
        }
    });
    let mut rules: Vec<RehearsedRule> = rules.collect();
    limit_firings(&mut rules);

    let (covered, step) = (rounded(asked.end_ms - scope.range.start_ms), format_ms(scope.step_ms));
    let notes = [
        (start_ms < scope.range.start_ms)
            .then(|| format!("Only the last {covered} fit within the time and memory limits. Select fewer series, or \
                 increase the budget.")),
        (shortest_ms < scope.step_ms)
            .then(|| format!("Evaluated every {step} instead of every {}: shorter spikes and dips may be missed.", format_ms(shortest_ms))),
        (0 < outcome.alerts_refused)
            .then(|| format!("{} alerts exceeded the routing limits and are not included in any message.", outcome.alerts_refused)),
    ];
    let approximations = request.engine.notes_of(&[RemarkKind::Approximation]).into_iter();
    let warnings = request.engine.store().warning_texts().into_iter();
    let warnings = warnings.chain(approximations).chain(outcome.log_warnings);
    Ok(RehearsalReport {
        asked_from_ms: asked.start_ms,
        from_ms: scope.range.start_ms,
        to_ms: asked.end_ms,
        step_ms: shortest_ms.max(scope.step_ms),
        is_shortened: start_ms < scope.range.start_ms,
        warnings: rules
            .iter()
            .filter(|rule| rule.is_noisy)
            .map(|rule| rule.summary.clone())
            .collect(),
        rules,
        has_routing: request.routing.has_routes(),
        message_count: outcome.messages.count,
        messages: outcome.messages.newest.into(),
        notes: notes.into_iter().flatten().chain(warnings).collect(),
    })
}

/// The answer has to fit a response, however many rules are noisy.
fn limit_firings(rules: &mut [RehearsedRule]) {
    let share =
        FIRINGS_LISTED_MAX / rules.iter().filter(|rule| 0 < rule.firing_count).count().max(1);
    for RehearsedRule { firings, .. } in rules {
        firings.drain(..firings.len().saturating_sub(share));
    }
}

/// Replays as much of the scope as the budget allows, and cuts its range down to that.
fn replay_longest(
    request: &RehearsalRequest<'_>,
    plan: &RehearsalPlan<'_>,
    scope: &mut ReplayScope<'_>,
) -> Result<ReplayOutcome, RehearsalError> {
    let end_ms = scope.range.end_ms;
    let whole_ms = end_ms - scope.range.start_ms;
    let newest = |span_ms| TimeRange { start_ms: end_ms - span_ms, end_ms };

    // The first replay may exceed the budget, since a late answer is better than none.
    let mut span_ms = (whole_ms / FIRST_DIVISOR).max(FIRST_SPAN_MS_MIN).min(whole_ms);
    let mut began_ms = elapsed_ms(request.deadline)?;
    let mut outcome = replay(request, plan, ReplayScope { range: newest(span_ms), ..*scope })?;

    let deadline = request.deadline.within(request.budget_ms);
    let mut growth_max = i64::MAX;
    while span_ms < whole_ms
        && let Ok(now_ms) = elapsed_ms(deadline)
    {
        // The newest hours are not rolled up yet and cost the most, so this estimate is on the safe side.
        let affordable = (request.budget_ms - now_ms) / (now_ms - began_ms).max(1);
        let affordable = i64::try_from(affordable).unwrap_or(i64::MAX).min(growth_max);
        let growth = match affordable {
            _ if whole_ms <= span_ms.saturating_mul(affordable) => affordable,
            0..=2 => break,
            _ => (affordable - 1).min(CAREFUL_GROWTH),
        };

        let next_ms = span_ms.saturating_mul(growth).min(whole_ms);
        match replay(request, plan, ReplayScope { range: newest(next_ms), deadline, ..*scope }) {
            Ok(longer) => (outcome, span_ms, began_ms) = (longer, next_ms, now_ms),
            // Memory is not estimated. If the leap was too far for it, smaller ones may still fit.
            Err(RehearsalError::TooLarge) if CAREFUL_GROWTH < growth => {
                (growth_max, began_ms) = (CAREFUL_GROWTH, elapsed_ms(deadline).unwrap_or(0));
            }
            Err(_) => break,
        }
    }

    scope.range = newest(span_ms);
    Ok(outcome)
}

/// Returns the least step for a rehearsal of this length.
fn usual_step_ms(span_ms: i64) -> i64 {
    match span_ms {
        ..=600_000 => 100,
        600_001..=3_600_000 => 1_000,
        3_600_001..=21_600_000 => 5_000,
        // Whole minutes can be read from rollups. A week has 10,080 of them.
        _ => ((span_ms - 1) / (10_080 * MINUTE_MS) + 1) * MINUTE_MS,
    }
}

impl DataFinder<'_> {
    fn coverage(&mut self, plan: &RehearsalPlan<'_>, rule: usize) -> RuleCoverage {
        let selectors = plan.stored_selectors(rule);
        let streams = plan.stream_selectors(rule);
        let first_line_ms =
            streams.iter().filter_map(|selector| self.first_line_ms(selector)).min();
        let first_ms = selectors.iter().filter_map(|it| self.find(it)).chain(first_line_ms).min();
        RuleCoverage { first_ms, selector: selectors.into_iter().chain(streams).next() }
    }

    /// Returns the time of the first line of some streams within the range, if they have any.
    fn first_line_ms(&self, selector: &str) -> Option<i64> {
        let RehearsalRequest { logs, range, .. } = self.request;
        let page = logs.as_ref()?.page(&PageQuery {
            query: selector,
            start_ns: to_ns(range.start_ms),
            end_ns: to_ns(range.end_ms),
            limit: 1,
            direction: Direction::Forward,
            after: None,
        });
        // An error counts as data: the replay then meets the same one, and reports it.
        let Ok(page) = page else { return Some(range.start_ms) };
        page.lines.first().map(|line| to_ms(line.key.time_ns - 1) + 1)
    }

    /// Returns a time of the range shortly before the first sample of `selector`, if it has any.
    fn find(&mut self, selector: &str) -> Option<i64> {
        let request = self.request;
        *self.first_ms.entry(selector.to_owned()).or_insert_with(|| Self::bisect(request, selector))
    }

    fn bisect(request: &RehearsalRequest<'_>, selector: &str) -> Option<i64> {
        let RehearsalRequest { engine, limits, deadline, range, .. } = request;
        let Ok(matchers) = strobe_promql::selector(selector) else { return Some(range.start_ms) };
        let matchers = engine.scope().narrow(&matchers);

        // An error counts as data: the replay then meets the same one, and reports it.
        let has_data_by = |end_ms| {
            let range = TimeRange { end_ms, ..*range };
            let store =
                engine.store_with_peers(&matchers, range, PageDepth::Names, limits, *deadline);
            !store.is_ok_and(|store| {
                store.select(&matchers, range, &limits.store()).is_ok_and(|parts| parts.is_empty())
            })
        };
        let (mut before_ms, mut after_ms) = (range.start_ms, range.end_ms);
        // Data that covers the whole range needs no search.
        if has_data_by(before_ms + (after_ms - before_ms) / 1_000) {
            return Some(before_ms);
        }
        if !has_data_by(after_ms) {
            return None;
        }

        // Each probe may ask the peers, so a thousandth of the data's span, or a second, is close enough.
        while ((range.end_ms - after_ms) / 1_000).max(1_000) < after_ms - before_ms {
            let middle_ms = before_ms.midpoint(after_ms);
            *(if has_data_by(middle_ms) { &mut after_ms } else { &mut before_ms }) = middle_ms;
        }
        Some(before_ms)
    }
}

const MINUTE_MS: i64 = 60_000;
/// The first replay of a week covers an hour.
const FIRST_DIVISOR: i64 = 168;
const FIRST_SPAN_MS_MIN: i64 = 10 * MINUTE_MS;
const FIRINGS_LISTED_MAX: usize = 10_000;
const CAREFUL_GROWTH: i64 = 8;
/// How long before the range a `for` or a window over a recorded series may begin. Objectives often span 30 days.
const LEAD_MS_MAX: i64 = 31 * 1_440 * MINUTE_MS;
