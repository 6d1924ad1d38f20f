//! Keeps the lines that a limited writer may have sent apart from all others, as [`SeriesOwners`] does for series.
//!
//! Every grouping of a query also gets the labels that scopes test. The result then loses those that do not show its
//! owner, so an alert that no limited writer could have caused has the same labels as without any such writer.

use super::analysis::parts_of;
use super::{query_logs, to_ns};
use crate::rule_state::{QueryAnswer, RecordedSample};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use strobe_logql::syntax::ast::{
    Grouping, LabelFilterExpr, LogExpr, LogQlExpr, MetricExpr, Stage, VectorFunction,
};
use strobe_logql::{Direction, LogEngine, LogQueryLimits, PageQuery};
use strobe_promql::{LabelScope, NAME, SeriesLabels, SeriesOwners};
use strobe_store::{LabelMatcher, MatchOp, Note};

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
    if answer
        .partial_reason
        .as_ref()
        .is_some_and(crate::rule_state::PartialReason::is_only_lost_lines)
    {
        let has_unowned_gap = parts_of(&expr).into_iter().any(|part| {
            let MetricExpr::Range(range) = part else { return false };
            // A window includes its end, and not its start.
            let end_ns = to_ns(at_ms).saturating_sub(range.offset_ns).saturating_add(1);
            let time_ns = end_ns.saturating_sub(range.range_ns)..end_ns;
            may_have_gap_outside(owners.scopes(), &range.log, time_ns, engine)
        });
        answer.partial_reason.take_if(|_| !has_unowned_gap);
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

/// Returns `log` without the lines that lie in any of `scopes`.
#[must_use]
pub fn lines_outside(scopes: &[LabelScope], log: &LogExpr) -> LogExpr {
    let mut narrowed = log.clone();
    for scope in scopes {
        let matchers = scope.matchers().iter().filter(|matcher| matcher.name != NAME);
        let exclusions = Vec::from_iter(matchers.map(negated));

        // A selector keeps the streams from being read at all, but it cannot say "or".
        if let [only] = exclusions.as_slice() {
            narrowed.matchers.push(only.clone());
            continue;
        }

        // The filter comes first, because a parser would let a line's text supply the labels that it tests. It also sees
        // metadata, but a broker refuses metadata that would move a line out of its writer's scope.
        let failures = exclusions.into_iter().map(LabelFilterExpr::Text);
        let outside = failures.reduce(|one, other| LabelFilterExpr::Or(one.into(), other.into()));
        narrowed.stages.splice(..0, outside.map(Stage::LabelFilter));
    }
    narrowed
}

/// Returns whether the streams of `log` have a gap marker that lies in none of `scopes`, or the search has failed.
///
/// A query's own warning cannot tell: it covers every stream that was read, whatever the filters let pass.
pub(super) fn may_have_gap_outside(
    scopes: &[LabelScope],
    log: &LogExpr,
    time_ns: Range<i64>,
    engine: &LogEngine<'_>,
) -> bool {
    let (name, value) = ("strobe_gap".to_owned(), "true".to_owned());
    let is_gap = LabelFilterExpr::Text(LabelMatcher { name, op: MatchOp::Equal, value });
    let gaps = LogExpr { matchers: log.matchers.clone(), stages: vec![Stage::LabelFilter(is_gap)] };

    let page = engine.page(&PageQuery {
        query: &lines_outside(scopes, &gaps).to_string(),
        start_ns: time_ns.start,
        end_ns: time_ns.end,
        limit: 1,
        direction: Direction::Backward,
        after: None,
    });
    !page.is_ok_and(|page| {
        page.lines.is_empty() && page.warnings.iter().all(|note| *note == Note::LinesLost)
    })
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
