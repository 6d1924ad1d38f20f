//! Loki's routes that describe streams: labels, series, statistics, volume, and detected labels and fields.

use super::params::{self, DEFAULT_LIMIT, HOUR_NS, RangeParams, json_response, with_engine};
use crate::LogServices;
use schemars::JsonSchema;
use serde::Deserialize;
use strobe_broker_base::http::body::Form;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::form::percent_decode;
use strobe_logql::{
    FieldQuery, LabelEncoding, LogEngine, LogQueryError, Selection, VolumeGrouping, VolumeQuery,
};
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(super) struct SelectionParams {
    /// A stream selector. The default is all streams.
    query: Option<String>,
    #[serde(flatten)]
    range: RangeParams,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SeriesParams {
    /// Stream selectors. The default is all streams.
    #[serde(default, rename = "match[]")]
    selectors: Vec<String>,
    #[serde(flatten)]
    range: RangeParams,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct VolumeParams {
    #[serde(flatten)]
    selection: SelectionParams,
    /// The most series to return. The default is 100.
    limit: Option<usize>,
    /// For `volume_range`, the time between points.
    step: Option<String>,
    /// Comma-separated labels to group by. The default is those of the selector.
    target_labels: Option<String>,
    /// `series` (the default) or `labels`.
    aggregate_by: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct FieldParams {
    #[serde(flatten)]
    selection: SelectionParams,
    /// How many of the newest lines to look at. The default is 100.
    line_limit: Option<usize>,
    /// The most fields or values to return. The default is 1000.
    limit: Option<usize>,
    /// An older name of `limit`.
    field_limit: Option<usize>,
}

pub(super) fn label_names(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<SelectionParams>,
) -> Result<ApiResponse, ServiceError> {
    form.respond(call, LABELS_RANGE_NS, |engine, selection| {
        Ok(engine.label_names(&selection)?.to_json())
    })
}

pub(super) fn label_values(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<SelectionParams>,
) -> Result<ApiResponse, ServiceError> {
    let name = percent_decode(call.path_param).map_err(ServiceError::invalid)?;
    form.respond(call, LABELS_RANGE_NS, |engine, selection| {
        Ok(engine.label_values(&name, &selection)?.to_json())
    })
}

pub(super) fn series(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<SeriesParams>,
) -> Result<ApiResponse, ServiceError> {
    // Some clients leave out the brackets.
    let mut selectors =
        Vec::from_iter(form.selectors.iter().map(String::as_str).chain(call.form.all("match")));
    if selectors.is_empty() {
        selectors.push("{}");
    }
    with_engine(call, |engine| {
        let range = form.range.resolve(engine.now_ns, LABELS_RANGE_NS)?;
        Ok(json_response(engine.series(&selectors, range)?.to_json()))
    })
}

pub(super) fn stats(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<SelectionParams>,
) -> Result<ApiResponse, ServiceError> {
    form.respond(call, HOUR_NS, |engine, selection| Ok(engine.index_stats(&selection)?.to_json()))
}

/// Answers `volume` and `volume_range`.
pub(super) fn volume(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<VolumeParams>,
) -> Result<ApiResponse, ServiceError> {
    let aggregate_by = match form.aggregate_by.as_deref() {
        None | Some("series") => VolumeGrouping::Series,
        Some("labels") => VolumeGrouping::Labels,
        Some(other) => return Err(bad_value("aggregateBy", other, "series or labels")),
    };
    let names = form.target_labels.as_deref().unwrap_or_default().split(',').map(str::trim);
    let target_labels = &Vec::from_iter(names.filter(|name| !name.is_empty()));

    with_engine(call, |engine| {
        let selection = form.selection.resolve(engine, HOUR_NS)?;
        let step_ns =
            params::step_ns(form.step.as_deref(), &(selection.start_ns..selection.end_ns))?;
        let answer = engine.volume(&VolumeQuery {
            selection,
            limit: form.limit.filter(|limit| *limit > 0).unwrap_or(DEFAULT_LIMIT),
            target_labels,
            aggregate_by,
            step_ns: call.request.path.ends_with("_range").then_some(step_ns),
        })?;
        Ok(json_response(answer.to_json(LabelEncoding::Flat)?))
    })
}

pub(super) fn detected_labels(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<SelectionParams>,
) -> Result<ApiResponse, ServiceError> {
    form.respond(call, HOUR_NS, |engine, selection| {
        Ok(engine.detected_labels(&selection)?.to_json())
    })
}

pub(super) fn detected_fields(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<FieldParams>,
) -> Result<ApiResponse, ServiceError> {
    form.selection.respond(call, HOUR_NS, |engine, selection| {
        Ok(engine.detected_fields(&form.query(selection))?.to_json())
    })
}

pub(super) fn detected_field_values(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<FieldParams>,
) -> Result<ApiResponse, ServiceError> {
    let name = percent_decode(call.path_param).map_err(ServiceError::invalid)?;
    form.selection.respond(call, HOUR_NS, |engine, selection| {
        Ok(engine.detected_field_values(&name, &form.query(selection))?.to_json())
    })
}

impl SelectionParams {
    fn resolve(
        &self,
        engine: &LogEngine<'_>,
        default_ns: i64,
    ) -> Result<Selection<'_>, ServiceError> {
        let range = self.range.resolve(engine.now_ns, default_ns)?;
        Ok(Selection { query: self.query.as_deref(), start_ns: range.start, end_ns: range.end })
    }

    fn respond(
        &self,
        call: &ServiceCall<'_, LogServices>,
        default_ns: i64,
        answer: impl FnOnce(&LogEngine<'_>, Selection<'_>) -> Result<Vec<u8>, LogQueryError>,
    ) -> Result<ApiResponse, ServiceError> {
        with_engine(call, |engine| {
            Ok(json_response(answer(engine, self.resolve(engine, default_ns)?)?))
        })
    }
}

impl FieldParams {
    fn query<'a>(&self, selection: Selection<'a>) -> FieldQuery<'a> {
        FieldQuery {
            selection,
            line_limit: self.line_limit.unwrap_or(DEFAULT_LIMIT),
            limit: self.limit.or(self.field_limit).unwrap_or(DEFAULT_FIELD_LIMIT),
        }
    }
}

const LABELS_RANGE_NS: i64 = 6 * HOUR_NS;
const DEFAULT_FIELD_LIMIT: usize = 1000;
