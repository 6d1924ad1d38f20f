//! A fast path for aggregations directly over stored series, such as `sum by (instance) (rate(x[1m]))`.
//!
//! The general path builds, hashes and drops the labels of every series. For 28,000 series that is more
//! work than reading their samples. Here groups are found once for each source and list of columns, and a
//! series is only the index of its group and its values.
//!
//! The fast path is taken only where it gives the same answer: there is one metric name, so that dropping
//! it makes no two series equal, and the sources differ in `job` or `instance`.

use crate::aggregate::{Aggregation, aggregate};
use crate::call_arguments::range_argument;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::fold::RunningFold;
use crate::group_folds::GroupFolds;
use crate::memory::HeldBytes;
use crate::pieces::LeafPiece;
use crate::pushdown::PartialAggregation;
use crate::range_functions::RangeOutput;
use crate::read_plan::ScannedColumn;
use crate::reduce::{LeafReduction, StepReducer};
use crate::selector::ScanPosition;
use crate::series_labels::NAME;
use crate::step_values::spanning;
use crate::syntax::{matchers, millis, without_parens};
use crate::value::sort_by_labels;
use crate::value::{SeriesLabels, StepGrid, StepSeries, Vector, drop_names};
use foldhash::{HashMap, HashMapExt, HashSet, HashSetExt};
use promql_parser::parser::{AggregateExpr, Expr, LabelModifier, VectorSelector};
use strobe_store::scan_threads::ScanThreads;
use strobe_store::{LabelMatcher, MatchOp, SelectedPart};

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

/// A group that has had at least one series.
pub(crate) struct FoldedGroup {
    pub(crate) labels: SeriesLabels,
    pub(crate) fold: RunningFold,
}

/// What is done with the series of the operand.
#[derive(Clone, Copy)]
pub(crate) struct ScanAggregation<'a> {
    pub(crate) aggregation: Aggregation,
    pub(crate) modifier: Option<&'a LabelModifier>,
    pub(crate) keeps_name: bool,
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
    ) -> Result<Option<Vector>, QueryError> {
        if !aggregation.has_partial_results() {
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
        let matchers = matchers(selector)?;

        let grouping = operation.to_partial();
        let aggregated = self.join_pieces(&matchers, &leaf, Some(&grouping), |piece| {
            // Groups are numbered in the order of the store's parts, which should not show in the answer.
            let mut vector = self.aggregate_piece(piece, operation)?;
            sort_by_labels(&mut vector);
            Ok(vector)
        })?;
        if let Some(name) =
            matchers.iter().find(|matcher| is_name(matcher)).filter(|_| !aggregated.is_empty())
        {
            self.annotate_window(&leaf.reducer, &name.value);
        }
        Ok(Some(aggregated))
    }

    /// Returns the groups of one piece, in any order.
    fn aggregate_piece(
        &self,
        piece: &LeafPiece,
        operation: ScanAggregation<'_>,
    ) -> Result<Vector, QueryError> {
        let ScanAggregation { aggregation, modifier, keeps_name } = operation;
        if all_series_differ(&piece.parts) {
            let finish =
                |FoldedGroup { labels, fold }| StepSeries { labels, values: fold.finish() };
            let vector: Vector =
                self.fold_piece(piece, operation)?.into_iter().map(finish).collect();
            if !vector.iter().any(|series| aggregation.may_have_overflowed(&series.values)) {
                return Ok(vector);
            }
        }

        // The general path merges series with equal labels first, and has all members at hand.
        let series = self.scan_piece(piece)?;
        let series = if keeps_name { series } else { drop_names(series) };
        aggregate(aggregation, series, modifier, &[], &self.meter)
    }

    /// Adds each series to its group and frees it, so that memory follows the groups. All series must differ.
    pub(crate) fn fold_piece(
        &self,
        piece: &LeafPiece,
        operation: ScanAggregation<'_>,
    ) -> Result<Vec<FoldedGroup>, QueryError> {
        let ScanAggregation { aggregation, modifier, keeps_name } = operation;
        let groups = find_groups(&piece.parts, modifier, keeps_name);

        let mut steps_by_group = vec![0..0; groups.labels.len()];
        for (part, group_of) in piece.parts.iter().zip(&groups.group_of) {
            let mut part_values = 0;
            for (steps, &group) in piece.steps_of_series(part).zip(group_of) {
                part_values += steps.len();
                steps_by_group[group] = spanning([steps_by_group[group].clone(), steps]);
            }

            // The series of one part are held together.
            self.meter.check_vector_size(part_values)?;
        }
        let value_count = steps_by_group.iter().map(ExactSizeIterator::len).sum();
        self.meter.check_vector_size(value_count)?;
        let label_bytes: usize = groups.labels.iter().map(SeriesLabels::bytes).sum();
        self.meter.memory.charge(label_bytes + RunningFold::bytes_for(value_count))?;

        let reduce = |position: ScanPosition<'_>, column: ScannedColumn<'_>| {
            let Some(values) =
                column.reduce(&piece.leaf, &self.meter, self.notes, position.bounds)?
            else {
                return Ok(None);
            };
            self.meter.memory.charge(values.bytes())?;
            Ok(Some((groups.group_of[position.part_index][position.series_index], values)))
        };
        let folds = GroupFolds::new(aggregation, groups.labels.len(), &self.meter.memory);
        let take = |members: Vec<_>| {
            folds.queue(members.into_iter());
            Ok(())
        };
        self.scan_parts_into(&piece.parts, &piece.plan, reduce, take, &|| folds.add_queued())?;

        // A group exists as soon as a series is selected, but that series may have no value at any step.
        let folded = groups.labels.into_iter().zip(folds.finish());
        Ok(folded.filter_map(|(labels, fold)| Some(FoldedGroup { labels, fold: fold? })).collect())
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
        let has_one_name = matchers.iter().any(is_name);
        Ok(has_one_name.then_some(operand))
    }
}

impl ScanAggregation<'_> {
    fn to_partial(self) -> PartialAggregation {
        let Self { aggregation, modifier, keeps_name } = self;
        let is_without = matches!(modifier, Some(LabelModifier::Exclude(_)));
        let labels = modifier.map(|modifier| modifier.labels().labels.clone()).unwrap_or_default();
        PartialAggregation { aggregation, is_without, labels, keeps_name }
    }
}

impl ScanGroups {
    /// Returns the index of the group with these labels, which is added if it is new.
    fn number(
        &mut self,
        labels: SeriesLabels,
        indices: &mut HashMap<SeriesLabels, usize>,
    ) -> usize {
        *indices.entry(labels).or_insert_with_key(|labels| {
            self.labels.push(labels.clone());
            self.labels.len() - 1
        })
    }
}

fn is_name(matcher: &LabelMatcher) -> bool {
    matcher.name == NAME && matcher.op == MatchOp::Equal
}

/// Returns whether it is certain that no two series of `parts` have the same labels at one time.
pub(crate) fn all_series_differ(parts: &[SelectedPart]) -> bool {
    let mut lists = HashSet::new();
    let mut owners = HashSet::with_capacity(parts.len());

    // A host has a part for each time in which it has had some labels.
    parts.chunk_by(|a, b| a.source_key() == b.source_key()).all(|periods| {
        // Parts that share a list of columns have the same series, so each list is checked once.
        let plain = periods.iter().all(|part| !lists.insert(part.list()) || part.is_plain());
        let repeats = |(at, part): (usize, &SelectedPart)| {
            periods[..at].iter().any(|earlier| earlier.source_pairs().eq(part.source_pairs()))
        };

        // In a plain part all series have the `job` and `instance` of their source, so the first series
        // stands for all.
        let owner = (periods[0].label(0, "job"), periods[0].label(0, "instance"));
        plain
            && !periods.iter().enumerate().any(repeats)
            && owner.0.is_some()
            && owner.1.is_some()
            && owners.insert(owner)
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

    // Each thread numbers the groups of its parts in its own way.
    let find = |parts: &[SelectedPart]| find_groups_in(parts, modifier, keeps_name);
    let mut shares = ScanThreads::map_chunks(parts, PARTS_PER_THREAD_MIN, find);
    if let [_] = shares[..] {
        return shares.remove(0);
    }

    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut groups = ScanGroups { group_of: Vec::with_capacity(parts.len()), labels: Vec::new() };
    for ScanGroups { mut group_of, labels } in shares {
        let numbers =
            Vec::from_iter(labels.into_iter().map(|labels| groups.number(labels, &mut indices)));
        group_of.iter_mut().flatten().for_each(|group| *group = numbers[*group]);
        groups.group_of.extend(group_of);
    }
    groups
}

fn find_groups_in(
    parts: &[SelectedPart],
    modifier: &LabelModifier,
    keeps_name: bool,
) -> ScanGroups {
    let mut classes_by_list: HashMap<usize, SeriesClasses> = HashMap::new();
    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut groups = ScanGroups { group_of: Vec::with_capacity(parts.len()), labels: Vec::new() };

    for part in parts {
        let classes =
            classes_by_list.entry(part.list()).or_insert_with(|| classify(part, modifier));

        // This is the saving: full labels are built for one series of each class only.
        let mut group_of_class = Vec::with_capacity(classes.representatives.len());
        for &series in &classes.representatives {
            let pairs = part.source_pairs().chain(part.own_pairs(series));
            let labels =
                grouping_labels(pairs.filter(|(name, _)| keeps_name || *name != NAME), modifier);
            group_of_class.push(groups.number(labels, &mut indices));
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
        let own = grouping_labels(part.own_pairs(series), modifier);
        *known.entry(own).or_insert_with(|| {
            representatives.push(series);
            representatives.len() - 1
        })
    });
    SeriesClasses { class_of: class_of.collect(), representatives }
}

/// Returns the labels of the group that a series with these labels belongs to.
fn grouping_labels<'a>(
    pairs: impl Iterator<Item = (&'a str, &'a str)>,
    modifier: &LabelModifier,
) -> SeriesLabels {
    let is_listed = |name: &str| modifier.labels().labels.iter().any(|listed| listed == name);
    SeriesLabels::from_borrowed(pairs.filter(|(name, _)| match modifier {
        LabelModifier::Include(_) => is_listed(name),
        LabelModifier::Exclude(_) => *name != NAME && !is_listed(name),
    }))
}

/// Starting a thread takes about as long as grouping so many parts.
const PARTS_PER_THREAD_MIN: usize = 64;
