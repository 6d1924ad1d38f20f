//! Exports the answer to a PromQL or LogQL metric query: a row for each sample, and a column for each label.

use super::table::{Cell, Column, ColumnKind};
use super::{ExportArgs, ExportError};
use crate::error::CliError;
use crate::query_answer::{ApiAnswer, QueryResult, ResultSeries};
use std::collections::{BTreeSet, HashSet};
use strobe_wire::settings::duration_ms;

/// Writes an answer of Prometheus' query API.
pub(crate) fn write(args: &ExportArgs, answer: &ApiAnswer) -> Result<(), ExportError> {
    let series = match &answer.data {
        QueryResult::Scalar(point) => &vec![ResultSeries::of_scalar(point.clone())],
        QueryResult::Vector(series) | QueryResult::Matrix(series) => series,
        QueryResult::String(_) => {
            return Err(
                CliError::usage("only numbers can be exported; the result is a string").into()
            );
        }
    };

    let names: BTreeSet<&str> =
        series.iter().flat_map(|series| series.labels.keys()).map(String::as_str).collect();
    let mut export = args.open(columns(&names))?;
    for warning in &answer.warnings {
        export.warn(warning);
    }

    for series in series {
        let labels =
            names.iter().map(|name| Cell::optional(series.labels.get(*name).map(String::as_str)));
        let mut row = vec![Cell::Absent, Cell::Absent];
        row.extend(labels);

        for point in series.points() {
            let malformed = || CliError::AnswerLacks("valid samples");
            row[0] = Cell::Time(time_ns(point.time_s).ok_or_else(malformed)?);
            row[1] = Cell::Number(point.text.parse().ok().ok_or_else(malformed)?);
            export.add(&row)?;
        }
    }
    export.finish()
}

/// Returns the step of a range query: the one that was asked for, or whole seconds that give about 1,000 points.
pub(crate) fn step_ms(option: Option<&str>, range_ms: u64) -> Result<u64, CliError> {
    match option.map(duration_ms) {
        None => Ok(range_ms.div_ceil(DEFAULT_POINTS * 1000).max(1) * 1000),
        Some(Ok(0)) => Err(CliError::usage("--step: must be more than 0")),
        Some(parsed) => parsed.map_err(CliError::input("--step")),
    }
}

fn columns(label_names: &BTreeSet<&str>) -> Vec<Column> {
    let mut columns =
        vec![Column::new("time", ColumnKind::Time), Column::new("value", ColumnKind::Number)];

    // SQL ignores the case of column names. A label that is renamed must not take the name of another label.
    let mut taken: HashSet<String> = columns.iter().map(|column| column.name.clone()).collect();
    for &label in label_names {
        let mut name = label.to_owned();
        while name != label && label_names.contains(name.as_str())
            || !taken.insert(name.to_lowercase())
        {
            name.insert_str(0, "label_");
        }
        columns.push(Column::new(&name, ColumnKind::Text));
    }
    columns
}

/// The API's times are seconds with at most three decimals.
#[expect(
    clippy::cast_possible_truncation,
    reason = "the cast saturates, and the product is checked"
)]
fn time_ns(seconds: f64) -> Option<i64> {
    ((seconds * 1000.0).round() as i64).checked_mul(1_000_000)
}

const DEFAULT_POINTS: u64 = 1000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_never_share_a_column_name() {
        let labels = BTreeSet::from(["Job", "job", "label_value", "time", "value"]);
        let names = Vec::from_iter(columns(&labels).into_iter().map(|column| column.name));
        assert_eq!(
            names,
            ["time", "value", "Job", "label_job", "label_value", "label_time", "label_label_value"]
        );
    }
}
