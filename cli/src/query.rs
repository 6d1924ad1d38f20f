//! `strobe query`: a PromQL expression now or over a range, as a table, sparklines, JSON or an export.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::parse_answer;
use crate::error::CliError;
use crate::export::{ExportArgs, command_result, samples};
use crate::output::{complain, print, sparkline, table};
use crate::query_answer::{ApiAnswer, QueryResult, ResultSeries};
use serde_json::Value;
use strobe_wire::foreign;
use strobe_wire::settings::duration_ms;

/// A question.
#[derive(Debug, clap::Args)]
pub(crate) struct QueryArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// The PromQL expression, such as `sum by (mode) (rate(node_cpu_seconds_total[1m]))`.
    expression: String,
    /// Print the API's JSON response.
    #[arg(long, conflicts_with_all = ["output", "format"])]
    json: bool,
    /// Query this time range up to now, such as 15m, and print a sparkline per series.
    #[arg(long, value_name = "DURATION")]
    range: Option<String>,
    /// The time between the samples of a range [default: 1/60 of it, or 1/1000 in an export].
    #[arg(long, value_name = "DURATION", requires = "range")]
    step: Option<String>,
    #[command(flatten)]
    export: ExportArgs,
}

/// Sends the query, and prints or exports its result.
pub(crate) fn run(args: &QueryArgs) -> Result<(), CliError> {
    let expression = percent_encode(&args.expression);
    let body = match &args.range {
        None => call(&args.to, "GET", "/api/v1/query", &format!("query={expression}"))?,
        Some(range) => {
            let ms = duration_ms(range).map_err(CliError::input("--range"))?;

            let step_ms = match args.step.is_some() || args.export.is_requested() {
                true => samples::step_ms(args.step.as_deref(), ms)?,
                // One step per character of the sparkline, but at least a second.
                false => (ms / SPARKLINE_POINTS).max(1_000),
            };
            let end_ms = crate::up::wall_ms();
            let start_ms = end_ms.saturating_sub(i64::try_from(ms).unwrap_or(i64::MAX));
            let (start, end, step) = (seconds(start_ms), seconds(end_ms), seconds_of(step_ms));
            let query = format!("query={expression}&start={start}&end={end}&step={step}");
            call(&args.to, "GET", "/api/v1/query_range", &query)?
        }
    };

    if args.json {
        print(&body);
        return Ok(());
    }
    let mut answer = parse_answer(&body)?;
    leave_out_histograms(&mut answer)?;
    if args.export.is_requested() {
        return command_result(samples::write(&args.export, &answer));
    }
    print(&format_data(&answer.data));
    print_warnings(&answer.warnings);
    Ok(())
}

/// Keeps the series that have numbers, and adds a warning if there were histograms. Fails if there is nothing else.
fn leave_out_histograms(answer: &mut ApiAnswer) -> Result<(), CliError> {
    const ADVICE: &str = "apply histogram_quantile or histogram_count, or use --json";
    let (QueryResult::Vector(series) | QueryResult::Matrix(series)) = &mut answer.data else {
        return Ok(());
    };
    if !series.iter().any(ResultSeries::has_histograms) {
        return Ok(());
    }

    series.retain(|series| series.points().next().is_some());
    if series.is_empty() {
        return Err(CliError::Unsuccessful(format!("the result is a native histogram: {ADVICE}")));
    }
    answer.warnings.push(format!("the result's native histograms are left out: {ADVICE}"));
    Ok(())
}

/// Prints to standard error why an answer may be incomplete.
pub(crate) fn print_warnings(warnings: &[String]) {
    for warning in warnings {
        complain(&format!("warning: {}", foreign::line(warning)));
    }
}

pub(crate) fn format_data(data: &QueryResult) -> String {
    match data {
        QueryResult::Scalar(point) | QueryResult::String(point) => point.text.clone(),
        _ if data.series().is_empty() => "No series match.".to_owned(),
        QueryResult::Matrix(series) => {
            let rows: Vec<_> = series.iter().map(range_row).collect();
            table(&["SERIES", "LOW", "HIGH", "LAST", "TREND"], &rows)
        }
        QueryResult::Vector(series) => {
            let row =
                |series: &ResultSeries| vec![series_name(series), series.value_text().to_owned()];
            table(&["SERIES", "VALUE"], &Vec::from_iter(series.iter().map(row)))
        }
    }
}

fn range_row(series: &ResultSeries) -> Vec<String> {
    let values: Vec<_> = series.points().map(|point| point.text.parse::<f64>().ok()).collect();
    let known = || values.iter().flatten().copied();

    vec![
        series_name(series),
        format_number(known().fold(f64::INFINITY, f64::min)),
        format_number(known().fold(f64::NEG_INFINITY, f64::max)),
        known().last().map(format_number).unwrap_or_default(),
        sparkline(&values),
    ]
}

/// Formats a series as `name{label="value", …}`.
fn series_name(series: &ResultSeries) -> String {
    // A JSON string displays with its quotes and escapes, as a label value should.
    let labels = series.labels.iter().filter(|(name, _)| *name != "__name__");
    let inner: Vec<String> =
        labels.map(|(name, value)| format!("{name}={}", Value::from(value.as_str()))).collect();

    let metric = series.label("__name__");
    if inner.is_empty() && !metric.is_empty() {
        metric.to_owned()
    } else {
        format!("{metric}{{{}}}", inner.join(", "))
    }
}

pub(crate) fn format_number(value: f64) -> String {
    // Three decimals would show a tiny value as 0, so it gets an exponent like a huge one.
    if value.abs() < 1e6 && (1e-3 <= value.abs() || value.abs() <= 0.0) {
        let text = format!("{value:.3}");
        text.trim_end_matches('0').trim_end_matches('.').to_owned()
    } else {
        format!("{value:.3e}")
    }
}

fn seconds(ms: i64) -> String {
    format!("{}.{:03}", ms.div_euclid(1000), ms.rem_euclid(1000))
}

fn seconds_of(ms: u64) -> String {
    format!("{}.{:03}", ms / 1000, ms % 1000)
}

/// Points of a sparkline.
const SPARKLINE_POINTS: u64 = 60;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn answers_as_people_read_them() {
        let check = |data: Value, wanted: &str| {
            assert_eq!(format_data(&serde_json::from_value(data).unwrap()), wanted);
        };
        check(json!({"resultType": "scalar", "result": [1.0, "42"]}), "42");
        check(json!({"resultType": "vector", "result": []}), "No series match.");
        let metric = json!({"__name__": "up", "job": "node"});
        check(
            json!({"resultType": "vector", "result": [{"metric": metric, "value": [1.0, "1"]}]}),
            "SERIES          VALUE\nup{job=\"node\"}  1",
        );
        let values = json!([[1, "0"], [2, "5"], [3, "10.5"]]);
        check(
            json!({"resultType": "matrix", "result": [{"metric": {}, "values": values}]}),
            "SERIES  LOW  HIGH  LAST  TREND\n{}      0    10.5  10.5  ▁▄█",
        );
    }

    #[test]
    fn numbers_are_short() {
        for (value, wanted) in [(0.0, "0"), (12.5, "12.5"), (1.0e9, "1.000e9"), (1e-5, "1.000e-5")]
        {
            assert_eq!(format_number(value), wanted);
        }
    }
}
