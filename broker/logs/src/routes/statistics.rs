//! The routes that summarise lines: patterns, in Loki's form and in Strobe's, and top lists.

use super::params::{self, DEFAULT_LIMIT, HOUR_NS, RangeParams, json_response, with_engine};
use crate::LogServices;
use crate::analysis::sharing::PatternMessage;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_ms;
use strobe_logql::{
    ExactPatternFilter, PatternQuery, PatternSummary, Selection, TopQuery, TopValue,
};
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(super) struct LokiPatternParams {
    /// A stream selector, or any log query. The default range is the last hour.
    query: String,
    #[serde(flatten)]
    range: RangeParams,
    /// The time between samples, rounded up to whole seconds.
    step: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PatternParams {
    /// A LogQL log query. The default is all lines of the last hour.
    query: Option<String>,
    #[serde(flatten)]
    range: RangeParams,
    /// The time that each of `counts` covers. The default gives 60 of them.
    step: Option<String>,
    /// The most patterns to return. The default is 100, and the maximum 1000.
    limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct TopParams {
    /// A label, structured metadata, a label that the query extracts, or a field of JSON or logfmt lines.
    field: String,
    /// A LogQL log query. The default is all lines of the last hour.
    query: Option<String>,
    #[serde(flatten)]
    range: RangeParams,
    /// The most values to return. The default is 100, and the maximum 1000.
    limit: Option<usize>,
}

/// The patterns of a query's lines.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogPatternList {
    /// The most frequent first. A pattern is listed once for each service that has it.
    pub patterns: Vec<LogPattern>,
    /// The number of patterns, including those beyond the limit.
    pub pattern_count: usize,
    /// All matching lines.
    pub lines: u64,
    /// Those that are counted in no pattern, because there were too many patterns.
    pub ungrouped_lines: u64,
    /// When the first of `counts` begins, in Unix nanoseconds.
    pub start_ns: String,
    pub step_ns: i64,
    /// Why lines may be missing.
    pub warnings: Vec<String>,
}

/// A pattern, and its lines in one service.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogPattern {
    /// A hash of `pattern`.
    pub id: String,
    /// The text, with `<_>` for what varies.
    pub pattern: String,
    /// The LogQL stages that keep its lines.
    pub filter: String,
    /// Patterns for the other lines of its service that `pattern` matches too. `filter` excludes them.
    #[serde(default)]
    pub narrower: Vec<String>,
    /// Whether `pattern` also matches lines of another service.
    #[serde(default)]
    pub matches_other_services: bool,
    /// Whether `filter` still keeps lines of another pattern of its service, which no stage can tell apart.
    #[serde(default)]
    pub is_ambiguous: bool,
    pub service_name: String,
    /// The highest level among its lines.
    pub level: String,
    pub lines: u64,
    /// The lines in each step.
    pub counts: Vec<u64>,
    /// The beginnings of up to 3 of its lines.
    pub samples: Vec<String>,
}

/// The most frequent values of a field.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogTopList {
    /// The most frequent first.
    pub values: Vec<LogTopValue>,
    /// The matching lines that have the field.
    pub lines: u64,
    /// The number of different values, or `null` if there were too many to count exactly.
    pub value_count: Option<usize>,
    /// No value that is not listed has more lines than this.
    pub unlisted_lines_max: u64,
    /// Why lines may be missing.
    pub warnings: Vec<String>,
}

/// A value, and how many lines have it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogTopValue {
    /// One of over 512 bytes is cut, and ends with an ellipsis.
    pub value: String,
    /// The lines that certainly have it.
    pub lines: u64,
    /// How many more may have it. 0 means that `lines` is exact.
    pub missed_lines_max: u64,
}

pub(super) fn loki_patterns(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<LokiPatternParams>,
) -> Result<ApiResponse, ServiceError> {
    with_engine(call, |engine| {
        let range = form.range.resolve(engine.now_ns, HOUR_NS)?;

        // A sample's timestamp is in whole seconds. On multiples of the step, it stays the same as the range moves.
        let step_s = (params::step_ns(form.step.as_deref(), &range)? - 1) / SECOND_NS + 1;
        let step_ns = step_s.saturating_mul(SECOND_NS);
        let origin_ns = range.start.saturating_sub(range.start.rem_euclid(step_ns));
        let selection =
            Selection { query: Some(&form.query), start_ns: range.start, end_ns: range.end };
        let list = engine.patterns_by_level(&PatternQuery { selection, origin_ns, step_ns })?;

        let mut by_text = BTreeMap::<_, BTreeMap<i64, u64>>::new();
        for PatternSummary { text, level, steps, .. } in list.patterns {
            let samples = by_text.entry((text, level.name())).or_default();
            for step in steps {
                *samples
                    .entry(origin_ns / SECOND_NS + i64::from(step.index) * step_s)
                    .or_default() += step.lines;
            }
        }
        let mut patterns = Vec::from_iter(by_text);
        patterns.sort_by_cached_key(|(_, samples)| Reverse(samples.values().sum::<u64>()));

        let mut warnings = list.warnings;
        if patterns.len() > LIMIT_MAX {
            warnings.push(format!(
                "only the {LIMIT_MAX} most frequent of {} patterns are listed",
                patterns.len()
            ));
            patterns.truncate(LIMIT_MAX);
        }
        let data = patterns
            .into_iter()
            .map(|((text, level), samples)| json!({ "pattern": text, "level": level, "samples": Vec::from_iter(samples) }));
        let mut body = json!({ "status": "success", "data": Vec::from_iter(data) });
        if !warnings.is_empty() {
            body["warnings"] = warnings.into();
        }
        let body = body.to_string().into_bytes();
        engine.limits.check_output(body.len())?;
        Ok(json_response(body))
    })
}

pub(super) fn patterns(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<PatternParams>,
) -> Result<Json<LogPatternList>, ServiceError> {
    with_engine(call, |engine| {
        let range = form.range.resolve(engine.now_ns, HOUR_NS)?;
        let last_ns = range.end.saturating_sub(range.start).max(1) - 1;
        let step_ns = match form.step.as_deref() {
            None => last_ns / DEFAULT_STEPS + 1,
            step => params::step_ns(step, &range)?,
        };
        if last_ns / step_ns >= STEPS_MAX {
            return Err(ServiceError::invalid(format!(
                "the range has over {STEPS_MAX} steps; use a larger step"
            )));
        }

        let selection =
            Selection { query: form.query.as_deref(), start_ns: range.start, end_ns: range.end };
        let list = engine.patterns(&PatternQuery { selection, origin_ns: range.start, step_ns })?;
        let step_count = usize::try_from(last_ns / step_ns + 1).unwrap_or(0);
        Ok(Json(LogPatternList {
            pattern_count: list.patterns.len(),
            lines: list.patterns.iter().map(|it| it.lines).sum::<u64>() + list.ungrouped_lines,
            patterns: list
                .patterns
                .iter()
                .take(limit(form.limit))
                .map(|pattern| LogPattern::of(pattern, &list.patterns, step_count))
                .collect(),
            ungrouped_lines: list.ungrouped_lines,
            start_ns: range.start.to_string(),
            step_ns,
            warnings: list.warnings,
        }))
    })
}

pub(super) fn top(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<TopParams>,
) -> Result<Json<LogTopList>, ServiceError> {
    with_engine(call, |engine| {
        let range = form.range.resolve(engine.now_ns, HOUR_NS)?;
        let selection =
            Selection { query: form.query.as_deref(), start_ns: range.start, end_ns: range.end };
        let list = engine.top_values(&TopQuery {
            selection,
            field: &form.field,
            limit: limit(form.limit),
        })?;

        let values = list.values.into_iter();
        let values = values.map(|TopValue { value, lines, missed_max }| LogTopValue {
            value,
            lines,
            missed_lines_max: missed_max,
        });
        Ok(Json(LogTopList {
            values: values.collect(),
            lines: list.lines,
            value_count: list.value_count,
            unlisted_lines_max: list.unlisted_lines_max,
            warnings: list.warnings,
        }))
    })
}

/// Learns the patterns of another broker.
pub(super) fn learn(
    call: &ServiceCall<'_, LogServices>,
    Json(message): Json<PatternMessage>,
) -> Result<Json<Vec<bool>>, ServiceError> {
    let analysis = &call.services.analysis;
    Ok(Json(match analysis.settings.is_on() {
        true => analysis.lock().learn(message, wall_ms()),
        false => Vec::new(),
    }))
}

impl LogPattern {
    fn of(summary: &PatternSummary, all: &[PatternSummary], step_count: usize) -> Self {
        let filter = ExactPatternFilter::of(summary, all);
        let mut counts = vec![0; step_count];
        for step in &summary.steps {
            if let Some(count) = counts.get_mut(step.index as usize) {
                *count = step.lines;
            }
        }
        Self {
            id: summary.id.to_string(),
            filter: filter.stages,
            narrower: filter.narrower,
            matches_other_services: filter.matches_other_services,
            is_ambiguous: filter.is_ambiguous,
            pattern: summary.text.clone(),
            service_name: summary.service.clone(),
            level: summary.level.name().to_owned(),
            lines: summary.lines,
            counts,
            samples: summary.samples.clone(),
        }
    }
}

fn limit(wanted: Option<usize>) -> usize {
    wanted.unwrap_or(DEFAULT_LIMIT).clamp(1, LIMIT_MAX)
}

const SECOND_NS: i64 = 1_000_000_000;
const DEFAULT_STEPS: i64 = 60;
const STEPS_MAX: i64 = 1500;
const LIMIT_MAX: usize = 1000;
