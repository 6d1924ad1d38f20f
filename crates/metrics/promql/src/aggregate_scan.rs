//! A fast path for aggregations directly over stored series, such as `sum by (instance) (rate(x[1m]))`.
//!
//! The general path builds, hashes and drops the labels of every series. For 28,000 series that is more
//! work than reading their samples. Here groups are found once for each source and list of columns, and a
//! series is only the index of its group and its values.
//!
//! The fast path is taken only where it gives the same answer: there is one metric name, so that dropping
//! it makes no two series equal, and the sources differ in `job` or `instance`.

use crate::aggregate::{Aggregation, aggregate, fold, group_labels};
use crate::call_arguments::range_argument;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::pieces::LeafPiece;
use crate::range_functions::RangeOutput;
use crate::reduce::{LeafReduction, StepReducer};
use crate::syntax::{matchers, millis, without_parens};
use crate::value::{NAME, SeriesLabels, StepGrid, StepSeries, Vector, drop_names};
use promql_parser::parser::{AggregateExpr, Expr, LabelModifier, VectorSelector};
use std::collections::{HashMap, HashSet};
use strobe_store::{MatchOp, SelectedPart};

/// The groups of an aggregation, and which series belongs to which.
struct ScanGroups {
    /// For each part, the group of each of its series, as an index into `labels`.
    group_of: Vec<Vec<usize>>,
    labels: Vec<SeriesLabels>,
}

/// The series of one list of columns, in classes that fall into one group whatever their source is.
struct SeriesClasses {
    /// For each series, an index into `representatives`.
    class_of: Vec<usize>,
    /// The first series of each class.
    representatives: Vec<usize>,
}

/// What is done with the series of the operand.
#[derive(Clone, Copy)]
struct ScanAggregation<'a> {
    aggregation: Aggregation,
    modifier: Option<&'a LabelModifier>,
    keeps_name: bool,
}

/// The operand of an aggregation, if it is a selector or a range function over one.
struct AggregatedSelector<'a> {
    selector: &'a VectorSelector,
    reducer: StepReducer,
    keeps_name: bool,
}

impl Evaluation<'_> {
    /// Computes the aggregation, or returns `None` if it has to take the general path.
    pub(crate) fn scan_aggregated(
        &self,
        aggregation: Aggregation,
        expr: &AggregateExpr,
        steps: StepGrid,
        parameter: &[f64],
    ) -> Result<Option<Vector>, QueryError> {
        // These return their input series, so they need the labels of each.
        if matches!(aggregation, Aggregation::Topk | Aggregation::Bottomk) {
            return Ok(None);
        }

        let Some(operand) = self.aggregated_selector(&expr.expr, steps)? else { return Ok(None) };
        let AggregatedSelector { selector, reducer, keeps_name } = operand;
        let timing = self.timing(steps, selector.at.as_ref(), selector.offset.as_ref())?;
        let leaf = LeafReduction { timing, reducer };
        if self.overlay_for(selector, leaf.time_range()).is_some() {
            return Ok(None);
        }
        let operation =
            ScanAggregation { aggregation, modifier: expr.modifier.as_ref(), keeps_name };
        let aggregated = self.join_pieces(&matchers(selector)?, &leaf, |piece| {
            // Only labels are saved here. The values of every series are held until the fold, so the same limit
            // applies as on the general path.
            self.check_piece_size(piece, &leaf)?;

            let parameter = parameter.get(piece.steps.clone()).unwrap_or_default();
            let mut vector = match all_series_differ(&piece.parts) {
                true => self.fold_piece(piece, operation, parameter)?,
                false => self.aggregate_merged(piece, operation, parameter)?,
            };
            if let Some(part) = piece.parts.first().filter(|_| !vector.is_empty()) {
                self.annotate_window(&leaf.reducer, part.label(0, NAME).unwrap_or_default());
            }

            // Groups were numbered in the order of the store's parts, which should not show in the answer.
            vector.sort_by(|a, b| a.labels.cmp(&b.labels));
            Ok(vector)
        })?;
        Ok(Some(aggregated))
    }

    /// Takes the general path for one piece, because series with equal labels have to be merged first.
    fn aggregate_merged(
        &self,
        piece: &LeafPiece,
        operation: ScanAggregation<'_>,
        parameter: &[f64],
    ) -> Result<Vector, QueryError> {
        let ScanAggregation { aggregation, modifier, keeps_name } = operation;
        let series = self.scan_piece(piece)?;
        let series = if keeps_name { series } else { drop_names(series) };
        aggregate(aggregation, series, modifier, parameter, &self.meter)
    }

    fn fold_piece(
        &self,
        piece: &LeafPiece,
        operation: ScanAggregation<'_>,
        parameter: &[f64],
    ) -> Result<Vector, QueryError> {
        let ScanAggregation { aggregation, modifier, keeps_name } = operation;
        let groups = find_groups(&piece.parts, modifier, keeps_name);
        let found = self.scan_parts(&piece.parts, &piece.plan, |position, column| {
            let group = groups
                .group_of
                .get(position.part_index)
                .and_then(|of| of.get(position.series_index))
                .copied();
            let group = group.ok_or(QueryError::Internal("a series without a group"))?;
            let Some(values) = column.reduce(&piece.leaf, &self.meter)? else { return Ok(None) };
            self.meter.memory.charge(size_of_val(&values[..]))?;
            Ok(Some((group, values)))
        })?;

        let mut members: Vec<Vec<&[f64]>> = vec![Vec::new(); groups.labels.len()];
        for (group, values) in &found {
            if let Some(members) = members.get_mut(*group) {
                members.push(values);
            }
        }

        let mut out = Vec::with_capacity(members.len());
        for (labels, members) in groups.labels.into_iter().zip(&members) {
            // A group exists as soon as a series is selected, but that series may have no value at any
            // step.
            if !members.is_empty() {
                self.meter.spend(members.len())?;
                let values = fold(aggregation, members, parameter, &self.meter)?;
                let series = StepSeries { labels, values };
                self.meter.memory.charge(series.bytes())?;
                out.push(series);
            }
        }
        Ok(out)
    }

    /// Returns `None` if the operand is not of a form that the fast path can take.
    fn aggregated_selector<'a>(
        &self,
        expr: &'a Expr,
        steps: StepGrid,
    ) -> Result<Option<AggregatedSelector<'a>>, QueryError> {
        let operand = match without_parens(expr) {
            Expr::VectorSelector(selector) => {
                AggregatedSelector { selector, reducer: StepReducer::Newest, keeps_name: true }
            }
            Expr::Call(call) => {
                let Some(function) = self.range_function(call.func.name) else { return Ok(None) };
                let Expr::MatrixSelector(matrix) = range_argument(call)? else { return Ok(None) };

                // Groups are found from the stored series, so the function has to return those series.
                match function.output {
                    RangeOutput::DropsName | RangeOutput::KeepsName => {}
                    RangeOutput::Combined(_) => return Ok(None),
                }

                let parameters = self.range_parameters(function, call, steps)?;
                let range_ms = millis(matrix.range)?;
                AggregatedSelector {
                    selector: &matrix.vs,
                    reducer: StepReducer::Window { function, range_ms, parameters },
                    keeps_name: function.keeps_name(),
                }
            }
            _ => return Ok(None),
        };

        // With several metric names, dropping the name could make two series equal, which has to be noticed.
        let matchers = matchers(operand.selector)?;
        let has_one_name = matchers.iter().any(|m| m.name == NAME && m.op == MatchOp::Equal);
        Ok(has_one_name.then_some(operand))
    }
}

/// Returns whether it is certain that no two series of `parts` have the same labels.
fn all_series_differ(parts: &[SelectedPart]) -> bool {
    let mut lists = HashSet::new();
    let mut owners = HashSet::with_capacity(parts.len());

    parts.iter().all(|part| {
        // Parts that share a list of columns have the same series, so each list is checked once.
        let plain = !lists.insert(part.list()) || part.is_plain();

        // In a plain part all series have the `job` and `instance` of their source, so the first series
        // stands for all.
        let owner = (part.label(0, "job"), part.label(0, "instance"));
        plain && owner.0.is_some() && owner.1.is_some() && owners.insert(owner)
    })
}

fn find_groups(
    parts: &[SelectedPart],
    modifier: Option<&LabelModifier>,
    keeps_name: bool,
) -> ScanGroups {
    // Without `by` or `without`, all series form one group that has no labels.
    let Some(modifier) = modifier else {
        let of = parts.iter().map(|part| vec![0; part.len()]).collect();
        return ScanGroups { group_of: of, labels: vec![SeriesLabels::default()] };
    };

    let mut classes_by_list: HashMap<usize, SeriesClasses> = HashMap::new();
    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut groups = ScanGroups { group_of: Vec::with_capacity(parts.len()), labels: Vec::new() };

    for part in parts {
        let classes =
            classes_by_list.entry(part.list()).or_insert_with(|| classify(part, modifier));

        // This is the saving: full labels are built for one series of each class only.
        let mut group_of_class = Vec::with_capacity(classes.representatives.len());
        for &series in &classes.representatives {
            let mut labels = SeriesLabels::from_pairs(part.labels(series).0);
            if !keeps_name {
                labels.set(NAME, String::new());
            }
            let group = indices.entry(group_labels(&labels, Some(modifier)));
            group_of_class.push(*group.or_insert_with_key(|labels| {
                groups.labels.push(labels.clone());
                groups.labels.len() - 1
            }));
        }

        let of_series = classes.class_of.iter().filter_map(|class| group_of_class.get(*class));
        groups.group_of.push(of_series.copied().collect());
    }
    groups
}

fn classify(part: &SelectedPart, modifier: &LabelModifier) -> SeriesClasses {
    let mut known: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut representatives = Vec::new();

    // Only the series' own labels count. Those of this source may coincide with some of them, and the
    // classes have to hold for other sources too.
    let class_of = (0..part.len()).map(|series| {
        let own = group_labels(&SeriesLabels::from_pairs(part.own_labels(series)), Some(modifier));
        *known.entry(own).or_insert_with(|| {
            representatives.push(series);
            representatives.len() - 1
        })
    });
    SeriesClasses { class_of: class_of.collect(), representatives }
}
