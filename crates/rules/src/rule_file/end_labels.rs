//! Finds an `ends_when` whose series can never fit the alerts of its rule, because they have a label that those lack.

use promql_parser::label::MatchOp;
use promql_parser::parser::token as tokens;
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{AggregateExpr, Expr, LabelModifier, VectorSelector};
use std::collections::BTreeMap;
use strobe_promql::NAME;

/// What the shape of an expression tells of the labels of its series.
#[derive(Debug, Default)]
struct KnownLabels {
    /// Those that they have, with the value if that is known.
    present: BTreeMap<String, Option<String>>,
    /// If this is set, they have no others.
    only: Option<Vec<String>>,
    removed: Vec<String>,
    /// Whether they still have the `job` and the `instance` of what was collected.
    has_source: bool,
}

/// Returns a sentence on why `end` cannot fit `start`. The labels in `erased` do not count.
pub(super) fn find_misfit(start: &Expr, end: &Expr, erased: &[String]) -> Option<String> {
    let start = KnownLabels::of(start);
    let end = KnownLabels::of(end);

    let misfit =
        end.present.iter().filter(|(name, _)| !erased.contains(name)).find(|(name, value)| {
            let other = start.present.get(*name).and_then(Option::as_ref);
            start.lacks(name)
                || value.as_ref().zip(other).is_some_and(|(value, other)| value != other)
        });
    let name = match misfit {
        Some((name, _)) => name.as_str(),
        None if end.has_source && SOURCE_LABELS.iter().all(|name| start.lacks(name)) => "instance",
        None => return None,
    };
    Some(format!(
        "`ends_when` can never end an alert, because its label `{name}` does not fit those of `expr`; \
         keep only the labels that both have, with `max by (…)`"
    ))
}

impl KnownLabels {
    /// Knows nothing of an expression that may add labels or join different series.
    fn of(expr: &Expr) -> Self {
        let is_scalar = |expr: &Expr| expr.value_type() == ValueType::Scalar;
        match expr {
            Expr::VectorSelector(selector) => Self::of_selector(selector),
            Expr::MatrixSelector(range) => Self::of_selector(&range.vs),
            Expr::Paren(inner) => Self::of(&inner.expr),
            Expr::Unary(inner) => Self::of(&inner.expr),
            Expr::Subquery(inner) => Self::of(&inner.expr),
            Expr::Aggregate(aggregate) => Self::of_aggregate(aggregate),
            Expr::Call(call)
                if !RELABELLING.iter().any(|name| call.func.name.starts_with(name)) =>
            {
                let argument = call.args.args.iter().find(|argument| !is_scalar(argument));
                argument.map(|argument| Self::of(argument)).unwrap_or_default()
            }
            Expr::Binary(binary) => {
                let has_matching = binary.modifier.as_ref().is_some_and(|it| it.matching.is_some());
                match binary.op.id() {
                    tokens::T_LAND | tokens::T_LUNLESS => Self::of(&binary.lhs),
                    operator if operator == tokens::T_LOR || has_matching => Self::default(),
                    _ if is_scalar(&binary.lhs) => Self::of(&binary.rhs),
                    _ => Self::of(&binary.lhs),
                }
            }
            _ => Self::default(),
        }
    }

    fn of_selector(selector: &VectorSelector) -> Self {
        let equalities = selector.matchers.matchers.iter().filter(|matcher| {
            matcher.op == MatchOp::Equal && matcher.name != NAME && !matcher.value.is_empty()
        });
        Self {
            present: equalities.map(|it| (it.name.clone(), Some(it.value.clone()))).collect(),
            // A recorded metric, which has a colon by convention, may be an aggregate.
            has_source: selector.name.as_ref().is_some_and(|name| !name.contains(':')),
            ..Self::default()
        }
    }

    fn of_aggregate(aggregate: &AggregateExpr) -> Self {
        let mut labels = Self::of(&aggregate.expr);
        if aggregate.op.id() == tokens::T_COUNT_VALUES {
            return Self::default();
        }
        // `topk` and its relatives return series as they are.
        if aggregate.param.is_some() && aggregate.op.id() != tokens::T_QUANTILE {
            return labels;
        }

        match &aggregate.modifier {
            Some(LabelModifier::Exclude(dropped)) => labels.removed.extend(dropped.labels.clone()),
            Some(LabelModifier::Include(kept)) => {
                let kept =
                    Vec::from_iter(kept.labels.iter().filter(|it| !labels.lacks(it)).cloned());
                kept.iter().for_each(|name| _ = labels.present.entry(name.clone()).or_default());
                labels.only = Some(kept);
            }
            None => labels.only = Some(Vec::new()),
        }
        let mut present = std::mem::take(&mut labels.present);
        present.retain(|name, _| !labels.lacks(name));
        let has_source = labels.has_source && SOURCE_LABELS.iter().all(|name| !labels.lacks(name));
        Self { present, has_source, ..labels }
    }

    fn lacks(&self, name: &str) -> bool {
        let has = |names: &Vec<String>| names.iter().any(|known| known == name);
        has(&self.removed) || self.only.as_ref().is_some_and(|only| !has(only))
    }
}

const SOURCE_LABELS: [&str; 2] = ["job", "instance"];
/// The beginnings of the names of the functions that add or remove labels.
const RELABELLING: [&str; 5] = ["label_", "absent", "histogram_", "vector", "info"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_end_that_can_never_fit_is_found() {
        for (start, end, label) in [
            ("sum(failed) > 0", "ok > 0", Some("instance")),
            ("sum by (job) (failed) > 0", "max by (job, zone) (ok) > 0", Some("zone")),
            ("max without (code) (failed) > 0", r#"rate(done{code="0"}[5m]) > 0"#, Some("code")),
            (r#"runs{result="failed"} > 0"#, r#"runs{result="ok"} > 0"#, Some("result")),
            ("increase(failed[5m]) > 0", "increase(ok[5m]) > 0", None),
            ("failed > 0", "max by (instance) (ok) > 0", None),
            ("sum(failed) > 0", "job:ok:sum > 0", None),
            ("sum by (job) (failed) > 0", r#"sum by (job) (runs{result="ok"}) > 0"#, None),
            ("sum(failed) > 0", "ok > 0 or sum(paused) > 0", None),
        ] {
            let [start, end] = [start, end].map(|text| promql_parser::parser::parse(text).unwrap());
            let found = find_misfit(&start, &end, &[]);
            assert_eq!(found.as_ref().and_then(|text| text.split('`').nth(3)), label, "{end}");
        }
    }
}
