//! Keeps the lines that a limited writer may have sent apart from all others, as [`SeriesOwners`] does for series.
//!
//! Every grouping of a query also gets the labels that scopes test. The result then loses those that do not show its
//! owner, so an alert that no limited writer could have caused has the same labels as without any such writer.

use super::analysis::parts_of;
use super::query_logs;
use crate::rule_state::{QueryAnswer, RecordedSample};
use std::collections::{BTreeMap, BTreeSet};
use strobe_logql::syntax::ast::{
    Grouping, LabelFilterExpr, LogExpr, LogQlExpr, MetricExpr, Stage, VectorFunction,
};
use strobe_logql::{GAP_WARNING, LogEngine, LogQueryLimits};
use strobe_promql::{LabelScope, NAME, SeriesLabels, SeriesOwners};
use strobe_store::{LabelMatcher, MatchOp};

/// Like [`query_logs`], with separate series for each owner. It is for the default rules, which aggregate only with
/// `sum by` and `max by`, and match series on all their labels.
pub(crate) fn query_logs_by_owner(
    engine: &LogEngine<'_>,
    query: &str,
    at_ms: i64,
    owners: &SeriesOwners,
) -> Result<QueryAnswer, String> {
    if owners.is_empty() {
        return query_logs(engine, query, at_ms);
    }
    let Ok(LogQlExpr::Metric(mut expr)) = strobe_logql::syntax::parse(query) else {
        return query_logs(engine, query, at_ms);
    };
    let mut added_names = BTreeSet::new();
    extend_groupings(&mut expr, owners.tested_names(), &mut added_names);
    let added_names: Vec<String> = added_names.into_iter().collect();

    // One writer's many series must not fail the query for all. Memory bounds them, and the rule cuts them to shares.
    let limits = LogQueryLimits { series_max: usize::MAX, ..engine.limits };
    let engine = &LogEngine { limits, ..*engine };
    let mut answer = query_logs(engine, &expr.to_string(), at_ms)?;

    // A partial answer holds the alerts of every owner, so only gaps that no limited writer could have sent count.
    if answer.partial_reason.as_deref() == Some(GAP_WARNING) {
        let exclusions = owners.scopes().iter().filter_map(|scope| scope_exclusions(scope).next());
        extend_selectors(&mut expr, &Vec::from_iter(exclusions));
        if let Ok(unowned) = query_logs(engine, &expr.to_string(), at_ms) {
            answer.partial_reason = unowned.partial_reason;
        }
    }

    let takes_largest = parts_of(&expr).into_iter().any(|part| {
        matches!(part, MetricExpr::Aggregation(inner) if inner.function == VectorFunction::Max)
    });
    let mut merged: BTreeMap<SeriesLabels, f64> = BTreeMap::new();
    for RecordedSample { labels, value } in answer.samples {
        let kept = owners.owner_of(&labels).mark(labels.without(&added_names));
        merged
            .entry(kept)
            .and_modify(|known| {
                *known = if takes_largest { known.max(value) } else { *known + value }
            })
            .or_insert(value);
    }
    let samples = merged.into_iter().map(|(labels, value)| RecordedSample { labels, value });
    Ok(QueryAnswer { samples: samples.collect(), partial_reason: answer.partial_reason })
}

/// Returns `log` without the lines of the writers who have no say about `subject`.
pub(super) fn without_foreign_lines(
    log: &LogExpr,
    subject: &SeriesLabels,
    owners: &SeriesOwners,
) -> LogExpr {
    let mut narrowed = log.clone();
    for scope in owners.scopes_without(subject) {
        // Gap markers pass every filter, and only a selector keeps them out. It cannot say "or".
        let exclusions = Vec::from_iter(scope_exclusions(scope));
        if let [only] = exclusions.as_slice() {
            narrowed.matchers.push(only.clone());
            continue;
        }
        let failures = exclusions.into_iter().map(LabelFilterExpr::Text);
        let outside = failures.reduce(|one, other| LabelFilterExpr::Or(one.into(), other.into()));
        narrowed.stages.extend(outside.map(Stage::LabelFilter));
    }
    narrowed
}

/// Returns matchers, any of which puts a stream outside a scope.
fn scope_exclusions(scope: &LabelScope) -> impl Iterator<Item = LabelMatcher> {
    scope.matchers().iter().filter(|matcher| matcher.name != NAME).map(negated)
}

fn extend_selectors(expr: &mut MetricExpr, matchers: &[LabelMatcher]) {
    match expr {
        MetricExpr::Number(_) | MetricExpr::Vector(_) => {}
        MetricExpr::Range(range) => range.log.matchers.extend_from_slice(matchers),
        MetricExpr::LabelReplace(replace) => extend_selectors(&mut replace.inner, matchers),
        MetricExpr::Aggregation(aggregation) => extend_selectors(&mut aggregation.inner, matchers),
        MetricExpr::Binary(binary) => {
            extend_selectors(&mut binary.left, matchers);
            extend_selectors(&mut binary.right, matchers);
        }
    }
}

/// Adds `names` to every aggregation, and notes those that any of them lacked.
fn extend_groupings(expr: &mut MetricExpr, names: &[String], added: &mut BTreeSet<String>) {
    match expr {
        MetricExpr::Number(_) | MetricExpr::Vector(_) | MetricExpr::Range(_) => {}
        MetricExpr::LabelReplace(replace) => extend_groupings(&mut replace.inner, names, added),
        MetricExpr::Binary(binary) => {
            extend_groupings(&mut binary.left, names, added);
            extend_groupings(&mut binary.right, names, added);
        }
        MetricExpr::Aggregation(aggregation) => {
            let grouping = aggregation.grouping.get_or_insert_with(Grouping::default);
            for name in names {
                if !grouping.is_without && !grouping.labels.contains(name) {
                    grouping.labels.push(name.clone());
                    added.insert(name.clone());
                }
            }
            extend_groupings(&mut aggregation.inner, names, added);
        }
    }
}

fn negated(matcher: &LabelMatcher) -> LabelMatcher {
    let op = match matcher.op {
        MatchOp::Equal => MatchOp::NotEqual,
        MatchOp::NotEqual => MatchOp::Equal,
        MatchOp::Regex => MatchOp::NotRegex,
        MatchOp::NotRegex => MatchOp::Regex,
    };
    LabelMatcher { op, ..matcher.clone() }
}
