//! The history of checks. Their series lack the labels of a scope, so a limited requester cannot query them directly.

use crate::HostServices;
use crate::checks::JOB;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use strobe_broker_base::http::body::Form;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::time::{parse_duration, parse_time};
use strobe_broker_base::http::{json, response};
use strobe_broker_metrics::query_service::QueryContext;
use strobe_promql::QueryOutput;
use strobe_store::TimeRange;
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::is_label_name;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CheckHistoryQuery {
    /// Such as `strobe_check_up`.
    metric: String,
    /// What is taken of each window: `avg`, `min`, `max`, `sum`, `count` or `last`.
    function: String,
    /// Unix seconds or RFC 3339.
    start: String,
    /// Unix seconds or RFC 3339.
    end: String,
    /// Seconds, or a duration such as `5m`.
    step: String,
    /// By default, the step.
    window: Option<String>,
    /// A machine or site. By default, all.
    #[serde(default)]
    host: Vec<String>,
    /// A check without its options. By default, all.
    #[serde(default)]
    check: Vec<String>,
}

pub(crate) fn query(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<CheckHistoryQuery>,
) -> Result<ApiResponse, ServiceError> {
    // Both become part of a query that runs without the scope.
    if !FUNCTIONS.contains(&form.function.as_str()) {
        return Err(bad_value("function", &form.function, &FUNCTIONS.join(", ")));
    }
    if !is_label_name(&form.metric) {
        return Err(bad_value("metric", &form.metric, "the name of a metric"));
    }
    let scope = call.scope();
    let visible =
        scope.is_limited().then(|| call.services.machines.visible_checks(scope)).transpose()?;

    let answer = call.services.queries.run(call.caller, |query| {
        let mut output = form.evaluate(query)?;
        if let (QueryOutput::Matrix(all), Some(visible)) = (&mut output, &visible) {
            all.retain(|series| {
                visible.contains_key(
                    &["instance", "check"].map(|name| series.labels.value(name).to_owned()),
                )
            });
        }
        let mut body = json::output(&output, query.limits.output_bytes_max);
        body.warnings(&query.within(scope).warnings());
        response::within_limit(body, query.limits)
    });
    Ok(answer.unwrap_or_else(|why| response::query_failure(&why)))
}

impl CheckHistoryQuery {
    fn evaluate(&self, query: &QueryContext<'_>) -> Result<QueryOutput, ApiError> {
        let range = TimeRange {
            start_ms: parse_time("start", &self.start)?,
            end_ms: parse_time("end", &self.end)?,
        };
        let step_ms = parse_duration("step", &self.step)?;
        let window_ms = parse_duration("window", self.window.as_ref().unwrap_or(&self.step))?;

        let Self { function, metric, .. } = self;
        let [hosts, checks] = [&self.host, &self.check].map(|values| quoted_pattern(values));
        let promql = format!(
            r#"{function}_over_time({{__name__="{metric}", job="{JOB}", instance=~{hosts}, check=~{checks}}}[{window_ms}ms])"#
        );
        Ok(query.engine.range(&promql, range, step_ms, query.limits, query.deadline)?)
    }
}

/// A string of JSON is one of PromQL too.
fn quoted_pattern(values: &[String]) -> Value {
    match values {
        [] => ".+".into(),
        _ => Vec::from_iter(values.iter().map(|value| regex::escape(value))).join("|").into(),
    }
}

const FUNCTIONS: [&str; 6] = ["avg", "min", "max", "sum", "count", "last"];
