//! Aggregates and joins the series of each owner apart: see [`crate::owners`].

use crate::aggregate::{Aggregation, aggregate};
use crate::binary::{BinaryOperator, VectorMatching, merge_equal_labels};
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::operators::combine;
use crate::scope::is_broker_metric;
use crate::value::{ExpressionValue, SeriesLabels, Vector, drop_empty};
use promql_parser::parser::token::{T_LOR, T_LUNLESS, TokenType};
use promql_parser::parser::{BinaryExpr, Expr, LabelModifier};
use std::collections::{BTreeSet, HashMap};

impl Evaluation<'_> {
    /// Returns whether an expression, or a part of it, has to be evaluated for each owner.
    pub(crate) fn mixes_owners(&self, expr: &Expr) -> bool {
        !self.options.owners.is_empty() && any_node(expr, &is_grouping) && reads_writers(expr)
    }

    /// Returns whether an aggregation or an operator with these operands is evaluated for each owner.
    pub(crate) fn has_owned_operand(&self, operands: &[&Expr]) -> bool {
        !self.options.owners.is_empty() && operands.iter().copied().any(reads_writers)
    }

    pub(crate) fn aggregate_by_owner(
        &self,
        aggregation: Aggregation,
        vector: Vector,
        modifier: Option<&LabelModifier>,
        parameter: &[f64],
    ) -> Result<Vector, QueryError> {
        let mut results = Vector::new();
        for (owner, own) in self.options.owners.split(vector) {
            results.extend(owner.label(aggregate(
                aggregation,
                own,
                modifier,
                parameter,
                &self.meter,
            )?));
        }
        merge_equal_labels(drop_empty(results), &self.meter)
    }

    pub(crate) fn join_by_owner(
        &self,
        expr: &BinaryExpr,
        left: Vector,
        right: Vector,
    ) -> Result<Vector, QueryError> {
        let modifier = expr.modifier.as_ref();
        let matching = VectorMatching::new(BinaryOperator::Equal, modifier);

        // One side has the subjects of the result, and the other the evidence. `a or b` is `a` with `b unless a`.
        let is_union = expr.op.id() == T_LOR;
        let token = if is_union { TokenType::new(T_LUNLESS) } else { expr.op };
        let (subjects, evidence) =
            if is_union || matching.is_swapped() { (right, left) } else { (left, right) };

        let evidence = self.options.owners.split(evidence);
        let mut by_signature: HashMap<SeriesLabels, Vec<_>> = HashMap::new();
        for (owner, series) in
            evidence.iter().flat_map(|(owner, all)| all.iter().map(move |one| (owner, one)))
        {
            by_signature
                .entry(matching.signature(&series.labels))
                .or_default()
                .push((owner, series));
        }

        let mut results = Vector::new();
        for (owner, own) in self.options.owners.split(subjects) {
            let signatures: BTreeSet<_> =
                own.iter().map(|series| matching.signature(&series.labels)).collect();
            let matches =
                signatures.iter().filter_map(|signature| by_signature.get(signature)).flatten();
            let admitted = matches.filter(|(source, _)| source.may_decide(&owner));
            let partners: Vector = admitted.map(|(_, series)| (*series).clone()).collect();

            let operands = if matching.is_swapped() { [partners, own] } else { [own, partners] };
            let operands = operands.map(ExpressionValue::Vector);
            if let ExpressionValue::Vector(joined) =
                combine(token, modifier, operands, &self.meter)?
            {
                results.extend(owner.label(joined));
            }
        }
        if is_union {
            results.extend(evidence.into_values().flatten());
        }
        merge_equal_labels(results, &self.meter)
    }
}

/// Without a modifier, an operator matches only equal labels, which have equal owners.
fn is_grouping(expr: &Expr) -> bool {
    match expr {
        Expr::Aggregate(_) => true,
        Expr::Binary(binary) => {
            binary.modifier.as_ref().is_some_and(|modifier| modifier.matching.is_some())
        }
        _ => false,
    }
}

/// Returns whether an expression reads a metric that a limited writer may send.
fn reads_writers(expr: &Expr) -> bool {
    any_node(expr, &|node| {
        let selector = match node {
            Expr::VectorSelector(selector) => selector,
            Expr::MatrixSelector(matrix) => &matrix.vs,
            _ => return false,
        };
        !selector.name.as_deref().is_some_and(is_broker_metric)
    })
}

fn any_node(expr: &Expr, test: &dyn Fn(&Expr) -> bool) -> bool {
    test(expr)
        || match expr {
            Expr::Paren(paren) => any_node(&paren.expr, test),
            Expr::Unary(unary) => any_node(&unary.expr, test),
            Expr::Subquery(subquery) => any_node(&subquery.expr, test),
            Expr::Aggregate(aggregate) => any_node(&aggregate.expr, test),
            Expr::Binary(binary) => any_node(&binary.lhs, test) || any_node(&binary.rhs, test),
            Expr::Call(call) => call.args.args.iter().any(|argument| any_node(argument, test)),
            _ => false,
        }
}
