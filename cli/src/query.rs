//! `strobe query`: a PromQL expression now or over a range, as a table, sparklines, JSON or an export.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::{cell, items};
use crate::error::CliError;
use crate::export::{ExportArgs, command_result, samples};
use crate::output::{complain, print, sparkline, table};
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
    let mut answer: Value = serde_json::from_str(&body)?;
    leave_out_histograms(&mut answer)?;
    if args.export.is_requested() {
        return command_result(samples::write(&args.export, &answer));
    }
    let data = answer.get("data").ok_or(CliError::AnswerLacks("data"))?;
    print(&format_data(data));
    print_warnings(&answer);
    Ok(())
}

/// Keeps the series that have numbers, and adds a warning if there were histograms. Fails if there is nothing else.
fn leave_out_histograms(answer: &mut Value) -> Result<(), CliError> {
    const ADVICE: &str = "apply histogram_quantile or histogram_count, or use --json";
    let has_histograms =
        |it: &Value| it.get("histogram").or_else(|| it.get("histograms")).is_some();
    let series = answer.pointer_mut("/data/result").and_then(Value::as_array_mut);
    let Some(series) = series.filter(|series| series.iter().any(has_histograms)) else {
        return Ok(());
    };

    series.retain(|it| it.get("value").is_some() || !items(&it["values"]).is_empty());
    if series.is_empty() {
        return Err(CliError::Unsuccessful(format!("the result is a native histogram: {ADVICE}")));
    }
    let mut warnings = items(&answer["warnings"]).to_vec();
    warnings.push(format!("the result's native histograms are left out: {ADVICE}").into());
    answer["warnings"] = warnings.into();
    Ok(())
}

/// Prints to standard error why an answer may be incomplete.
pub(crate) fn print_warnings(answer: &Value) {
    for warning in items(&answer["warnings"]) {
        complain(&format!("warning: {}", foreign::line(&cell(warning))));
    }
}

pub(crate) fn format_data(data: &Value) -> String {
    let result = data.get("result");
    let series = result.and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    match data.get("resultType").and_then(Value::as_str) {
        Some("scalar" | "string") => {
            // Here the result is not a list of series but one `[time, "value"]` pair.
            series.get(1).and_then(Value::as_str).unwrap_or_default().to_owned()
        }
        _ if series.is_empty() => "No series match.".to_owned(),
        Some("matrix") => {
            let rows: Vec<_> = series.iter().map(range_row).collect();
            table(&["SERIES", "LOW", "HIGH", "LAST", "TREND"], &rows)
        }
        _ => {
            let rows: Vec<_> = series.iter().map(instant_row).collect();
            table(&["SERIES", "VALUE"], &rows)
        }
    }
}

fn instant_row(series: &Value) -> Vec<String> {
    let value = series.get("value").and_then(|v| v.get(1)).and_then(Value::as_str);
    vec![series_name(series), value.unwrap_or_default().to_owned()]
}

fn range_row(series: &Value) -> Vec<String> {
    // The API sends values as strings, since JSON has no NaN or infinity.
    let points = series.get("values").and_then(Value::as_array);
    let value = |point: &Value| point.get(1)?.as_str()?.parse::<f64>().ok();
    let values: Vec<_> = points.into_iter().flatten().map(value).collect();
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
fn series_name(series: &Value) -> String {
    let labels = series.get("metric").and_then(Value::as_object);

    // A JSON string displays with its quotes and escapes, as a label value should.
    let pairs =
        |(key, value): (&String, &Value)| (key != "__name__").then(|| format!("{key}={value}"));
    let inner: Vec<String> = labels.into_iter().flatten().filter_map(pairs).collect();

    let metric = labels.and_then(|l| l.get("__name__")).and_then(Value::as_str).unwrap_or_default();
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
        let check = |data: Value, wanted: &str| assert_eq!(format_data(&data), wanted);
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
