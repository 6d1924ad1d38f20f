//! The answers of Prometheus' and Loki's query APIs.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::parse_answer;
use crate::error::CliError;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;

/// The envelope of every answer.
#[derive(Deserialize)]
pub(crate) struct ApiAnswer<T = QueryResult> {
    pub(crate) data: T,
    /// Why the answer may be incomplete.
    #[serde(default)]
    pub(crate) warnings: Vec<String>,
}

#[derive(Deserialize)]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
pub(crate) enum QueryResult {
    Scalar(ResultPoint),
    String(ResultPoint),
    Vector(Vec<ResultSeries>),
    Matrix(Vec<ResultSeries>),
}

/// A series of a vector, which has a `value`, or of a matrix, which has `values`.
#[derive(Deserialize, Default)]
pub(crate) struct ResultSeries {
    #[serde(rename = "metric")]
    pub(crate) labels: BTreeMap<String, String>,
    value: Option<ResultPoint>,
    #[serde(default)]
    values: Vec<ResultPoint>,
    #[serde(rename = "histogram", alias = "histograms")]
    histograms: Option<IgnoredAny>,
}

/// A sample. Its value is text, since JSON has no NaN or infinity.
#[derive(Deserialize, Clone)]
pub(crate) struct ResultPoint {
    pub(crate) time_s: f64,
    pub(crate) text: String,
}

/// Runs an instant query of PromQL.
pub(crate) fn query_now(to: &BrokerTarget, promql: &str) -> Result<ApiAnswer, CliError> {
    parse_answer(&call(to, "GET", "/api/v1/query", &format!("query={}", percent_encode(promql)))?)
}

impl QueryResult {
    pub(crate) fn series(&self) -> &[ResultSeries] {
        match self {
            Self::Vector(series) | Self::Matrix(series) => series,
            Self::Scalar(_) | Self::String(_) => &[],
        }
    }

    /// Returns the value of a sum, which has no series if there was nothing to add.
    pub(crate) fn total(&self) -> &str {
        self.series().first().map_or("0", ResultSeries::value_text)
    }
}

impl ResultSeries {
    /// Returns a series without labels.
    pub(crate) fn of_scalar(point: ResultPoint) -> Self {
        Self { value: Some(point), ..Self::default() }
    }

    /// Returns the value of a label, which is empty if the series lacks it.
    pub(crate) fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }

    /// Returns the samples that are numbers.
    pub(crate) fn points(&self) -> impl Iterator<Item = &ResultPoint> {
        self.values.iter().chain(&self.value)
    }

    /// Returns the value of a vector's series.
    pub(crate) fn value_text(&self) -> &str {
        self.value.as_ref().map_or("", |point| &point.text)
    }

    pub(crate) fn has_histograms(&self) -> bool {
        self.histograms.is_some()
    }
}
