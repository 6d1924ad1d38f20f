//! Finds what an expression reads, and separates what depends on the replay itself from what does not.

use crate::labels::ALERT_NAME;
use promql_parser::label::MatchOp;
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{Expr, Offset, VectorSelector};
use std::collections::BTreeSet;
use std::time::Duration;
use strobe_promql::{NAME, operands};

/// The metrics that every alerting rule records.
pub(super) const ALERT_METRICS: [&str; 2] = ["ALERTS", "ALERTS_FOR_STATE"];

/// A selector of an expression.
#[derive(Debug)]
pub(super) struct SelectorUse {
    /// Without `offset` and `@`.
    pub(super) selector: VectorSelector,
    /// How far before an evaluation it reads, by ranges and offsets.
    pub(super) reach_ms: i64,
}

/// The series that are known only step by step, because the replay makes them from its own results.
#[derive(Debug, Default)]
pub(super) struct FeedbackSeries {
    /// The rehearsed alerting rules, whose `ALERTS` these are.
    pub(super) alerts: BTreeSet<String>,
    pub(super) metrics: BTreeSet<String>,
}

impl SelectorUse {
    /// Returns all selectors of an expression that is known to be valid.
    pub(super) fn all_in(text: &str) -> Vec<Self> {
        let mut found = Vec::new();
        if let Ok(mut expr) = strobe_promql::parse(text) {
            visit_selectors(&mut expr, Duration::ZERO, &mut |selector, reach| {
                let selector = VectorSelector { offset: None, at: None, ..selector.clone() };
                found.push(Self {
                    selector,
                    reach_ms: i64::try_from(reach.as_millis()).unwrap_or(i64::MAX),
                });
            });
        }
        found
    }

    pub(super) fn metric(&self) -> &str {
        metric_of(&self.selector)
    }
}

impl FeedbackSeries {
    pub(super) fn contains(&self, selector: &VectorSelector) -> bool {
        !self.read_by_selector(selector).is_empty()
    }

    /// Returns the names of the alerts and metrics that `expr` reads of the replay.
    pub(super) fn sources_of(&self, expr: &mut Expr) -> BTreeSet<String> {
        let mut sources = BTreeSet::new();
        visit_selectors(expr, Duration::ZERO, &mut |selector, _| {
            sources.extend(self.read_by_selector(selector).into_iter().cloned());
        });
        sources
    }

    fn read_by_selector(&self, selector: &VectorSelector) -> Vec<&String> {
        let metric = metric_of(selector);
        if !ALERT_METRICS.contains(&metric) {
            return Vec::from_iter(self.metrics.get(metric));
        }

        // The alerts of other files have a real past, so only a selector that names one of ours is replayed.
        let mut read = Vec::new();
        for matcher in selector.matchers.matchers.iter().filter(|it| it.name == ALERT_NAME) {
            match matcher.op {
                MatchOp::Equal => read.extend(self.alerts.get(&matcher.value)),
                MatchOp::Re(_) => {
                    if let Ok(pattern) = strobe_store::compile_pattern(&matcher.value) {
                        read.extend(self.alerts.iter().filter(|name| pattern.is_match(name)));
                    }
                }
                MatchOp::NotEqual | MatchOp::NotRe(_) => {}
            }
        }
        read
    }

    pub(super) fn is_read_by(&self, expr: &mut Expr) -> bool {
        let mut is_read = false;
        visit_selectors(expr, Duration::ZERO, &mut |selector, _| {
            is_read |= self.contains(selector);
        });
        is_read
    }

    /// Replaces each largest part of `expr` that reads no feedback by the metric that `name_part` gives it.
    pub(super) fn extract_parts(
        &self,
        expr: &mut Expr,
        name_part: &mut dyn FnMut(&Expr) -> String,
    ) {
        if expr.value_type() == ValueType::Vector && !self.is_read_by(expr) {
            *expr = Expr::VectorSelector(VectorSelector::from(name_part(expr)));
            return;
        }

        // A subquery evaluates its inside at other times than the replay's steps.
        if !matches!(expr, Expr::Subquery(_)) {
            operands(expr).into_iter().for_each(|operand| self.extract_parts(operand, name_part));
        }
    }

    /// Makes the selectors of feedback read what the replay records.
    pub(super) fn redirect(&self, expr: &mut Expr) {
        visit_selectors(expr, Duration::ZERO, &mut |selector, _| {
            if self.contains(selector) {
                selector.name = Some(replayed_name(metric_of(selector)));
                selector.matchers.matchers.retain(|matcher| matcher.name != NAME);
            }
        });
    }
}

/// Returns `text` with an `offset 1ms` on each selector of a metric that `is_late`, or `None` if there is none.
/// Such a selector no longer sees the sample of the present round.
pub(super) fn without_present_round(text: &str, is_late: &dyn Fn(&str) -> bool) -> Option<String> {
    let mut expr = strobe_promql::parse(text).ok()?;
    delay_selectors(&mut expr, is_late).then(|| expr.to_string())
}

fn delay_selectors(expr: &mut Expr, is_late: &dyn Fn(&str) -> bool) -> bool {
    let selector = match expr {
        Expr::VectorSelector(it) => it,
        Expr::MatrixSelector(it) => &mut it.vs,
        // All but the last step of a subquery see the samples of their own time.
        Expr::Subquery(_) => return false,
        _ => {
            let inner = operands(expr).into_iter();
            return inner.fold(false, |found, it| delay_selectors(it, is_late) | found);
        }
    };

    let reads_present = selector.offset.is_none() && selector.at.is_none();
    let is_delayed = reads_present && is_late(metric_of(selector));
    if is_delayed {
        selector.offset = Some(Offset::Pos(Duration::from_millis(1)));
    }
    is_delayed
}

/// Returns the name under which the replay keeps a metric, so that the stored one stays readable.
pub(super) fn replayed_name(metric: &str) -> String {
    if metric.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_:".contains(&byte)) {
        return format!("rehearsed:{metric}");
    }

    // The name is printed into a query without quotes, and `a.b` must not become `a_b`.
    let digits: String = metric.bytes().map(|byte| format!("{byte:02x}")).collect();
    format!("rehearsed_hex:{digits}")
}

fn visit_selectors(
    expr: &mut Expr,
    reach: Duration,
    visit: &mut dyn FnMut(&mut VectorSelector, Duration),
) {
    let further = |range: Duration, offset: Option<&Offset>| match offset {
        Some(Offset::Pos(back)) => reach.saturating_add(range).saturating_add(*back),
        Some(Offset::Neg(_)) | None => reach.saturating_add(range),
    };
    let reach = match expr {
        Expr::VectorSelector(it) => further(Duration::ZERO, it.offset.as_ref()),
        Expr::MatrixSelector(it) => further(it.range, it.vs.offset.as_ref()),
        Expr::Subquery(it) => further(it.range, it.offset.as_ref()),
        _ => reach,
    };

    match expr {
        Expr::VectorSelector(it) => visit(it, reach),
        Expr::MatrixSelector(it) => visit(&mut it.vs, reach),
        _ => operands(expr).into_iter().for_each(|operand| visit_selectors(operand, reach, visit)),
    }
}

/// Returns the one metric that a selector names, or `""`.
fn metric_of(selector: &VectorSelector) -> &str {
    let matcher =
        selector.matchers.matchers.iter().find(|it| it.name == NAME && it.op == MatchOp::Equal);
    selector.name.as_deref().or_else(|| matcher.map(|it| it.value.as_str())).unwrap_or("")
}
