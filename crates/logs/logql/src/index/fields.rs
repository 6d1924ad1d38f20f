//! The fields that the newest lines of a query have: structured metadata, and what JSON or logfmt parsers find.

use crate::cluster::gather::QueryRun;
use crate::engine::{LogEngine, Selection};
use crate::error::LogQueryError;
use crate::lines::json::to_json;
use crate::lines::line::ResultLine;
use crate::lines::scan::LineTask;
use crate::stages::labels::push_sanitized;
use crate::stages::{LabelCategory, LineProcessor, Pipeline, parse_bytes, parse_go_duration_ns};
use crate::syntax::ast::{LogExpr, LogfmtExpr, Stage};
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use strobe_wire::logs::{LogEntry, LogLabel, LogMetadata, MetadataField};

/// A request for fields, or for the values of one.
#[derive(Clone, Copy, Debug)]
pub struct FieldQuery<'a> {
    /// The lines. The query's pipeline is applied.
    pub selection: Selection<'a>,
    /// How many of the newest lines to look at.
    pub line_limit: usize,
    /// The most fields or values to return.
    pub limit: usize,
}

/// The fields of some lines.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct DetectedFields {
    /// The fields, sorted by name.
    pub fields: Vec<DetectedField>,
    /// The request's limit.
    pub limit: usize,
    /// Why some may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// One of [`DetectedFields`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct DetectedField {
    /// Its name as a label.
    pub label: String,
    /// The type of all its values: `boolean`, `int`, `float`, `duration`, `bytes` or `string`.
    #[serde(rename = "type")]
    pub value_type: &'static str,
    /// The number of its values.
    pub cardinality: usize,
    /// The parsers that find it. Structured metadata needs none.
    pub parsers: Option<BTreeSet<&'static str>>,
    /// The keys that lead to it in a JSON line.
    #[serde(rename = "jsonPath", skip_serializing_if = "Vec::is_empty")]
    pub json_path: Vec<String>,
}

/// The values of one field.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct FieldValues {
    /// They are sorted and distinct.
    pub values: Vec<String>,
    /// The request's limit.
    pub limit: usize,
    /// Why some may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// One value of a field in one line.
struct FieldSighting<'a> {
    label: &'a LogLabel,
    parser: Option<&'static str>,
    line: &'a ResultLine,
}

#[derive(Default)]
struct FieldSummary {
    values: BTreeSet<String>,
    parsers: BTreeSet<&'static str>,
    json_path: Vec<String>,
}

impl LogEngine<'_> {
    /// Returns the fields of the newest lines of a query.
    ///
    /// # Errors
    /// The query is invalid or exceeds a limit, or the store fails.
    pub fn detected_fields(
        &self,
        request: &FieldQuery<'_>,
    ) -> Result<DetectedFields, LogQueryError> {
        let mut summaries: BTreeMap<String, FieldSummary> = BTreeMap::new();
        let warnings = self.visit_fields(request, |FieldSighting { label, parser, line }| {
            if summaries.len() >= request.limit && !summaries.contains_key(&label.name) {
                return;
            }
            let summary = summaries.entry(label.name.clone()).or_default();
            summary.values.insert(label.value.clone());
            if parser.is_some_and(|parser| summary.parsers.insert(parser) && parser == JSON) {
                let document = serde_json::from_slice(&line.text).unwrap_or_default();
                summary.json_path = json_path(&document, &label.name).unwrap_or_default();
            }
        })?;

        let fields = summaries.into_iter().map(|(label, summary)| DetectedField {
            label,
            value_type: value_type(&summary.values),
            cardinality: summary.values.len(),
            parsers: Some(summary.parsers).filter(|parsers| !parsers.is_empty()),
            json_path: summary.json_path,
        });
        let fields = DetectedFields { fields: fields.collect(), limit: request.limit, warnings };
        self.limits.check_output(fields.to_json().len())?;
        Ok(fields)
    }

    /// Returns the values of one field in the newest lines of a query.
    ///
    /// # Errors
    /// The query is invalid or exceeds a limit, or the store fails.
    pub fn detected_field_values(
        &self,
        name: &str,
        request: &FieldQuery<'_>,
    ) -> Result<FieldValues, LogQueryError> {
        let mut values = BTreeSet::new();
        let warnings = self.visit_fields(request, |FieldSighting { label, .. }| {
            if label.name == name && values.len() < request.limit {
                values.insert(label.value.clone());
            }
        })?;
        Ok(FieldValues { values: values.into_iter().collect(), limit: request.limit, warnings })
    }

    /// Returns the warnings.
    fn visit_fields(
        &self,
        request: &FieldQuery<'_>,
        mut visit: impl FnMut(FieldSighting<'_>),
    ) -> Result<Vec<String>, LogQueryError> {
        let FieldQuery { selection, line_limit, .. } = request;
        let mut run = QueryRun::new(self);
        let task = LineTask::newest(selection.text(), selection.time_ns()?, *line_limit);
        let lines = task.gather(&mut run)?.lines;

        let compile = |stage| {
            Pipeline::compile(&LogExpr { matchers: Vec::new(), stages: vec![stage] }, self.now_ns)
        };
        let json = compile(Stage::Json(Vec::new()))?;
        let logfmt = compile(Stage::Logfmt(LogfmtExpr::default()))?;
        let mut json = json.processor();
        let mut logfmt = logfmt.processor();

        let mut budget = self.limits.memory();
        for line in lines.iter().map(|placed| &placed.line) {
            self.elapsed_ms()?;
            let mut parser = JSON;
            let found = parsed_labels(&mut json, line).or_else(|| {
                parser = LOGFMT;
                parsed_labels(&mut logfmt, line)
            });
            let found = found.unwrap_or_default();

            // As in Loki, what the query has extracted is credited to the parser of its line.
            let stray = if parser == LOGFMT { stray_keys(&line.text) } else { Vec::new() };
            let parsed = line.parsed.iter().chain(&found);
            let parsed = parsed.filter(|label| !stray.iter().any(|name| *name == *label.name));
            let parsed = parsed.map(|label| (label, Some(parser)));
            for (label, parser) in line.metadata.iter().map(|label| (label, None)).chain(parsed) {
                if !label.name.starts_with("__error") && !label.value.is_empty() {
                    budget.charge(size_of::<LogLabel>() + label.value.len())?;
                    visit(FieldSighting { label, parser, line });
                }
            }
        }
        Ok(run.warnings())
    }
}

impl DetectedFields {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

impl FieldValues {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

/// Returns what a parser finds in a line, or `None` if it reports an error.
fn parsed_labels(parser: &mut LineProcessor<'_>, line: &ResultLine) -> Option<Vec<LogLabel>> {
    // A field that has the name of some metadata gets another, as it does in a query.
    let mut metadata = Vec::new();
    for LogLabel { name, value } in &line.metadata {
        MetadataField { name, value }.append_to(&mut metadata);
    }
    let entry = LogEntry {
        metadata: LogMetadata(&metadata),
        ..LogEntry::new(line.key.time_ns, &line.text)
    };
    let processed = parser.process(&line.stream, &entry).filter(|it| it.error().is_none())?;
    let parsed = processed.labels().filter(|label| label.category == LabelCategory::Parsed);
    Some(parsed.map(|label| LogLabel::new(label.name, label.value)).collect())
}

/// Returns the label names that `logfmt` makes of words that only look like pairs, such as the URL `/app.js?v=3`.
fn stray_keys(text: &[u8]) -> Vec<String> {
    let is_in_url = |byte: &u8| b"?&".contains(byte);
    let keys = text.split(|byte| *byte <= b' ').filter_map(|word| {
        Some(word.split_at(memchr::memchr(b'=', word)?).0)
            .filter(|key| key.starts_with(b"/") || key.iter().any(is_in_url))
    });
    let name = |key| {
        let mut name = String::new();
        push_sanitized(&mut name, key);
        name
    };
    keys.map(name).collect()
}

/// Returns the keys that the `json` stage joins into the name of a label.
fn json_path(document: &Value, label: &str) -> Option<Vec<String>> {
    document.as_object()?.iter().find_map(|(key, value)| {
        let name = key.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let rest =
            label.strip_prefix(&name).or_else(|| label.strip_prefix('_')?.strip_prefix(&name))?;
        let mut path = match value {
            Value::Object(_) => json_path(value, rest.strip_prefix('_')?)?,
            _ => matches!(rest, "" | "_extracted").then(Vec::new)?,
        };
        path.insert(0, key.clone());
        Some(path)
    })
}

fn value_type(values: &BTreeSet<String>) -> &'static str {
    let all = |test: fn(&str) -> bool| values.iter().all(|value| test(value));
    if all(|value| matches!(value, "true" | "false")) {
        "boolean"
    } else if all(|value| value.parse::<i64>().is_ok()) {
        "int"
    } else if all(|value| value.parse().is_ok_and(f64::is_finite)) {
        "float"
    } else if all(|value| parse_go_duration_ns(value).is_some()) {
        "duration"
    } else if all(|value| parse_bytes(value).is_some()) {
        "bytes"
    } else {
        "string"
    }
}

const JSON: &str = "json";
const LOGFMT: &str = "logfmt";
