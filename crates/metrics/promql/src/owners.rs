//! Keeps what one team may write from deciding the results about another.
//!
//! A series belongs to each writer whose label scope allows it, since that writer may have made it up. The rule is that
//! a series has a say about another only if every writer of the first could have written the second too. So a series
//! that no limited writer could have sent has a say about all.
//!
//! An engine that is [given owners](crate::QueryEngine::with_owners) evaluates by that rule:
//!
//! - an aggregation has separate groups for each owner, and its results keep the labels that show the owner;
//! - `on` and `ignoring` match a series only with those that have a say about it;
//! - of two series with equal labels one is used, where PromQL would fail the whole query.

use crate::aggregate::{Aggregation, aggregate};
use crate::binary::{BinaryOperator, VectorMatching, merge_equal_labels};
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::operators::combine;
use crate::scope::{LabelScope, is_broker_metric};
use crate::value::{ExpressionValue, NAME, SeriesLabels, Vector, drop_empty};
use promql_parser::parser::token::{T_LOR, T_LUNLESS, TokenType};
use promql_parser::parser::{BinaryExpr, Expr, LabelModifier};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The scopes of all limited writers. The default has none. Clones are cheap.
#[derive(Clone, Debug, Default)]
pub struct SeriesOwners {
    scopes: Arc<[LabelScope]>,
    /// The labels that any of them tests.
    names: Arc<[String]>,
}

/// The writers who may have sent a series.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SeriesOwner {
    /// Indexes of scopes, in ascending order.
    writers: Vec<usize>,
    /// The labels without which the series would have other writers.
    labels: SeriesLabels,
}

impl SeriesOwners {
    /// Leaves out the scopes that test only the metric's name, which results do not keep.
    pub fn new(scopes: impl IntoIterator<Item = LabelScope>) -> Self {
        let scopes = scopes.into_iter().filter(|scope| tested_names(scope).next().is_some());
        let scopes: Arc<[LabelScope]> = scopes.collect();
        let names: BTreeSet<String> = scopes.iter().flat_map(tested_names).cloned().collect();
        Self { scopes, names: names.into_iter().collect() }
    }

    /// Returns whether there is no limited writer.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scopes.is_empty()
    }

    /// Returns whether `evidence` has a say about `subject`.
    #[must_use]
    pub fn may_decide(&self, evidence: &SeriesLabels, subject: &SeriesLabels) -> bool {
        self.scopes
            .iter()
            .all(|scope| !scope.allows_labels(evidence) || scope.allows_labels(subject))
    }

    /// Returns who may have sent a series.
    #[must_use]
    pub fn owner_of(&self, series: &SeriesLabels) -> SeriesOwner {
        let mut writers = Vec::new();
        let mut kept_names = Vec::new();
        for (index, scope) in self.scopes.iter().enumerate() {
            let is_writer = scope.allows_labels(series);
            writers.extend(is_writer.then_some(index));

            // A series that is outside `team!="bank"` would enter it by losing its label.
            if is_writer || scope.allows_labels(&SeriesLabels::default()) {
                kept_names.extend(tested_names(scope).cloned());
            }
        }
        SeriesOwner { writers, labels: series.only(&kept_names) }
    }

    fn split(&self, vector: Vector) -> BTreeMap<SeriesOwner, Vector> {
        // Many series share the tested labels, and each scope is then tried only once.
        let mut by_labels: BTreeMap<SeriesLabels, Vector> = BTreeMap::new();
        for series in vector {
            by_labels.entry(series.labels.only(&self.names)).or_default().push(series);
        }
        let mut by_owner: BTreeMap<SeriesOwner, Vector> = BTreeMap::new();
        for (labels, series) in by_labels {
            by_owner.entry(self.owner_of(&labels)).or_default().extend(series);
        }
        by_owner
    }
}

impl SeriesOwner {
    /// Returns whether some limited writer may have sent the series.
    #[must_use]
    pub fn is_limited(&self) -> bool {
        !self.writers.is_empty()
    }

    /// Returns a number for each of the limited writers.
    #[must_use]
    pub fn writers(&self) -> &[usize] {
        &self.writers
    }

    /// Returns whether its series have a say about those of `subject`.
    #[must_use]
    pub fn may_decide(&self, subject: &Self) -> bool {
        self.writers.iter().all(|writer| subject.writers.contains(writer))
    }

    fn label(&self, mut vector: Vector) -> Vector {
        for series in &mut vector {
            for (name, value) in self.labels.iter() {
                series.labels.set(name, value.to_owned());
            }
        }
        vector
    }
}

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

fn tested_names(scope: &LabelScope) -> impl Iterator<Item = &String> {
    scope.matchers().iter().map(|matcher| &matcher.name).filter(|name| *name != NAME)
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
