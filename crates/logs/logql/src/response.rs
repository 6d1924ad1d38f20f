//! The result of a query, and its form in Loki's JSON.

use crate::cluster::gather::QueryRun;
use crate::error::LogQueryError;
use crate::limits::LogQueryLimits;
use crate::lines::json::{LabelObject, to_json};
use crate::lines::line::ResultLine;
use serde::ser::SerializeSeq;
use serde::{Serialize, Serializer};
use serde_json::{Number, Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use strobe_promql::number;
use strobe_wire::logs::LogLabel;

/// The answer to a query.
#[derive(Clone, PartialEq, Debug)]
pub struct QueryResponse {
    /// The result.
    pub data: QueryData,
    /// Why it may be incomplete.
    pub warnings: Vec<strobe_store::Note>,
    /// What it cost.
    pub stats: QueryStats,
    limits: LogQueryLimits,
}

/// The result of a query.
#[derive(Clone, PartialEq, Debug)]
pub enum QueryData {
    /// Lines, in the requested order.
    Streams(Vec<ResultLine>),
    /// Series with one point each.
    Vector(Vec<ResultSeries>),
    /// Series with at least one point each.
    Matrix(Vec<ResultSeries>),
    /// A number.
    Scalar(ResultPoint),
}

/// One series of a result.
#[derive(Clone, PartialEq, Debug)]
pub struct ResultSeries {
    /// Its labels, sorted by name.
    pub labels: Vec<LogLabel>,
    /// Its points, oldest first.
    pub points: Vec<ResultPoint>,
}

/// One value of a result.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct ResultPoint {
    /// The time of its step.
    pub time_ns: i64,
    /// The value.
    pub value: f64,
}

/// What a query cost on all brokers together.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct QueryStats {
    /// The bytes that were scanned.
    pub bytes: u64,
    /// The entries that were scanned.
    pub lines: u64,
    /// How long it took.
    pub elapsed_ms: u64,
}

/// Where a line's structured metadata and parsed labels appear.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LabelEncoding {
    /// Among the labels of its stream.
    Flat,
    /// Beside the line, as `X-Loki-Response-Encoding-Flags: categorize-labels` asks.
    Categorized,
}

#[derive(Serialize)]
struct ResponseObject<'a, R> {
    status: &'static str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    warnings: &'a [strobe_store::Note],
    data: DataObject<R>,
}

/// Grafana reads this as a stream, so the type and the flags must come before the result.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct DataObject<R> {
    result_type: &'static str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    encoding_flags: &'static [&'static str],
    result: R,
    stats: Value,
}

#[derive(Serialize)]
pub(crate) struct StreamObject<'a> {
    stream: LabelObject<'a>,
    values: Vec<LineArray<'a>>,
}

struct LineArray<'a> {
    line: &'a ResultLine,
    encoding: LabelEncoding,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CategoryObject<'a> {
    #[serde(skip_serializing_if = "LabelObject::is_empty")]
    structured_metadata: LabelObject<'a>,
    #[serde(skip_serializing_if = "LabelObject::is_empty")]
    parsed: LabelObject<'a>,
}

#[derive(Serialize)]
struct SeriesObject<'a> {
    metric: LabelObject<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'a ResultPoint>,
    #[serde(skip_serializing_if = "Option::is_none")]
    values: Option<&'a [ResultPoint]>,
}

impl QueryResponse {
    pub(crate) fn new(data: QueryData, run: &QueryRun<'_>) -> Self {
        let deadline = run.engine.deadline;
        let elapsed_ms = deadline.elapsed_ms().unwrap_or_else(|_| deadline.ms_max());
        let stats = QueryStats { bytes: run.notes.bytes, lines: run.notes.lines, elapsed_ms };
        Self { data, warnings: run.notes(), stats, limits: run.engine.limits }
    }

    /// Returns the body of Loki's response.
    ///
    /// # Errors
    /// It is larger than a response may be.
    pub fn to_json(&self, encoding: LabelEncoding) -> Result<Vec<u8>, LogQueryError> {
        let is_matrix = matches!(self.data, QueryData::Matrix(_));
        let body = match &self.data {
            QueryData::Streams(lines) => {
                self.wrap("streams", encoding.flags(), group_streams(lines, encoding))
            }
            QueryData::Scalar(point) => self.wrap("scalar", &[], point),
            QueryData::Vector(series) | QueryData::Matrix(series) => {
                let objects = series.iter().map(|series| SeriesObject {
                    metric: LabelObject::new(&series.labels),
                    value: series.points.first().filter(|_| !is_matrix),
                    values: is_matrix.then_some(&series.points),
                });
                let result_type = if is_matrix { "matrix" } else { "vector" };
                self.wrap(result_type, &[], objects.collect::<Vec<_>>())
            }
        };
        self.limits.check_output(body.len())?;
        Ok(body)
    }

    fn wrap(
        &self,
        result_type: &'static str,
        encoding_flags: &'static [&'static str],
        result: impl Serialize,
    ) -> Vec<u8> {
        let QueryStats { bytes, lines, elapsed_ms } = self.stats;
        let per_second = |total: u64| total.saturating_mul(1000) / elapsed_ms.max(1);
        let returned = if let QueryData::Streams(lines) = &self.data { lines.len() } else { 0 };
        let stats = json!({"summary": {
            "bytesProcessedPerSecond": per_second(bytes),
            "linesProcessedPerSecond": per_second(lines),
            "totalBytesProcessed": bytes,
            "totalLinesProcessed": lines,
            "execTime": elapsed_ms as f64 / 1e3,
            "queueTime": 0,
            "totalEntriesReturned": returned,
        }});

        let data = DataObject { result_type, encoding_flags, result, stats };
        to_json(&ResponseObject { status: "success", warnings: &self.warnings, data })
    }
}

impl LabelEncoding {
    pub(crate) fn flags(self) -> &'static [&'static str] {
        match self {
            Self::Flat => &[],
            Self::Categorized => &["categorize-labels"],
        }
    }
}

/// Groups lines by their labels, and keeps their order within each group.
pub(crate) fn group_streams(
    lines: &[ResultLine],
    encoding: LabelEncoding,
) -> Vec<StreamObject<'_>> {
    let mut groups: BTreeMap<Cow<'_, [LogLabel]>, Vec<LineArray<'_>>> = BTreeMap::new();
    for line in lines {
        let labels = match encoding {
            LabelEncoding::Categorized => Cow::Borrowed(&line.labels[..]),
            LabelEncoding::Flat => {
                let mut all = [&line.labels[..], &line.metadata, &line.parsed].concat();
                all.sort();
                Cow::Owned(all)
            }
        };
        groups.entry(labels).or_default().push(LineArray { line, encoding });
    }
    let streams = groups.into_iter();
    streams.map(|(labels, values)| StreamObject { stream: LabelObject(labels), values }).collect()
}

/// Returns a time in seconds, to the millisecond.
pub(crate) fn seconds(time_ns: i64) -> Number {
    let time_ms = time_ns.div_euclid(1_000_000);
    let fraction = Number::from_f64(time_ms as f64 / 1e3).filter(|_| time_ms % 1000 != 0);
    fraction.unwrap_or_else(|| (time_ms / 1000).into())
}

impl Serialize for ResultPoint {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        (seconds(self.time_ns), number(self.value)).serialize(out)
    }
}

impl Serialize for LineArray<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut array = out.serialize_seq(None)?;
        array.serialize_element(&self.line.key.time_ns.to_string())?;
        array.serialize_element(&String::from_utf8_lossy(&self.line.text))?;
        if self.encoding == LabelEncoding::Categorized {
            array.serialize_element(&CategoryObject {
                structured_metadata: LabelObject::new(&self.line.metadata),
                parsed: LabelObject::new(&self.line.parsed),
            })?;
        }
        array.end()
    }
}
