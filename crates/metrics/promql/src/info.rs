//! `info(v, {…})`: adds the labels of `target_info`, or of other info metrics, with the same `job` and `instance`.

use crate::call_arguments::FunctionCall;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::reduce::StepReducer;
use crate::series_labels::NAME;
use crate::step_values::{StepValues, is_absent};
use crate::syntax::{matchers, operands};
use crate::value::{ExpressionValue, SeriesLabels, StepSeries, Vector};
use promql_parser::parser::{Expr, VectorSelector};
use std::collections::{BTreeMap, HashMap};
use strobe_store::{CompiledMatcher, LabelMatcher};

pub(crate) fn info(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let selector = info_selector(call)?;
    let (names, wanted): (Vec<_>, Vec<_>) =
        matchers(&selector)?.into_iter().partition(|it| it.name == NAME);
    let compile =
        |all: &[LabelMatcher]| all.iter().map(CompiledMatcher::new).collect::<Result<Vec<_>, _>>();
    let names = compile(&names)?;
    let is_optional = compile(&wanted)?.iter().all(|it| it.matches(""));

    let vector = call.vector(0)?;
    let infos = call.evaluation.read_leaf(&selector, call.steps, StepReducer::NewestTime)?;
    let mut by_target: HashMap<[&str; 2], Vec<usize>> = HashMap::new();
    for (index, info) in infos.iter().enumerate() {
        by_target.entry(target(&info.labels)).or_default().push(index);
    }

    let mut out = Vector::new();
    for series in &vector {
        if names.iter().all(|it| it.matches(series.labels.value(NAME))) {
            out.push(series.clone());
            continue;
        }

        // The labels can change from step to step.
        let candidates = by_target.get(&target(&series.labels)).map_or(&[][..], Vec::as_slice);
        call.evaluation.meter.spend(series.values.stored.len() * (1 + candidates.len()))?;
        let mut by_infos: BTreeMap<Vec<usize>, StepValues> = BTreeMap::new();
        for (step, value) in series.values.samples() {
            *by_infos.entry(newest(&infos, candidates, step)?).or_default().slot(step) = value;
        }
        for (chosen, values) in by_infos.into_iter().filter(|it| is_optional || !it.0.is_empty()) {
            let labels =
                join(&series.labels, chosen.iter().map(|index| &infos[*index].labels), &wanted)?;
            let joined = StepSeries { labels, values };
            call.evaluation.meter.memory.charge(joined.bytes())?;
            out.push(joined);
        }
    }
    Ok(ExpressionValue::Vector(out))
}

fn info_selector(call: &FunctionCall<'_>) -> Result<VectorSelector, QueryError> {
    let mut selector = match call.argument(1) {
        Ok(Expr::VectorSelector(selector)) => selector.clone(),
        Ok(_) => {
            return Err(QueryError::Parse(
                "the second argument of info() must be label matchers".to_owned(),
            ));
        }
        Err(_) => VectorSelector::from(DEFAULT_METRIC),
    };
    if matchers(&selector)?.iter().all(|it| it.name != NAME) {
        selector.name = Some(DEFAULT_METRIC.to_owned());
    }

    // The labels are those of the time at which the samples are read.
    if let Some(first) = first_selector(&mut call.argument(0)?.clone()) {
        selector.at = first.at.take();
        selector.offset = first.offset.take();
    }
    Ok(selector)
}

fn first_selector(expr: &mut Expr) -> Option<&mut VectorSelector> {
    match expr {
        Expr::VectorSelector(selector) => Some(selector),
        Expr::MatrixSelector(matrix) => Some(&mut matrix.vs),
        other => operands(other).into_iter().find_map(first_selector),
    }
}

fn target(labels: &SeriesLabels) -> [&str; 2] {
    ["job", "instance"].map(|name| labels.value(name))
}

/// Returns the series of each info metric that has the newest sample. `infos` is sorted, and its values are times.
fn newest(infos: &Vector, candidates: &[usize], step: usize) -> Result<Vec<usize>, QueryError> {
    let time = |index: usize| infos[index].values.at(step);
    let metric = |index: usize| infos[index].labels.value(NAME);
    let mut present = Vec::from_iter(candidates.iter().copied().filter(|it| !is_absent(time(*it))));
    present.sort_by(|a, b| metric(*a).cmp(metric(*b)).then(time(*b).total_cmp(&time(*a))));

    let chosen = present.chunk_by(|a, b| metric(*a) == metric(*b)).map(|rivals| match *rivals {
        [first, second, ..] if time(first) <= time(second) => Err(QueryError::Execution(format!(
            "info() cannot choose between {} and {}",
            infos[first].labels, infos[second].labels
        ))),
        _ => Ok(rivals[0]),
    });
    chosen.collect()
}

fn join<'a>(
    base: &'a SeriesLabels,
    infos: impl Iterator<Item = &'a SeriesLabels>,
    wanted: &[LabelMatcher],
) -> Result<SeriesLabels, QueryError> {
    let mut labels = base.clone();
    for (name, value) in infos.flat_map(SeriesLabels::iter) {
        let is_wanted = wanted.is_empty() || wanted.iter().any(|it| it.name == name);
        if name == NAME || !is_wanted || !base.value(name).is_empty() {
            continue;
        }
        if !["", value].contains(&labels.value(name)) {
            return Err(QueryError::Execution(format!(
                "two info metrics disagree on the label {name}"
            )));
        }
        labels.set(name, value.to_owned());
    }
    Ok(labels)
}

const DEFAULT_METRIC: &str = "target_info";
