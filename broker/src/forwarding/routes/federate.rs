//! Serves `/federate` in Prometheus' text format.

use crate::forwarding::service::ForwardingService;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::http::param::RouteParam;
use crate::http::query_error::ApiError;
use crate::http::response;
use crate::metrics::query_service::QueryContext;
use std::collections::BTreeMap;
use std::fmt::Write;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_promql::{NAME, QueryError, Sample, number, selector};
use strobe_rules::labels::LabelSet;
use strobe_store::{PageDepth, ScanBuffers, StoreError, TimeRange};
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::{Labels, STALE};

pub(super) const PARAMS: &[RouteParam] = &[RouteParam::list("match[]", "A series selector.")];

pub(super) fn latest(
    call: &ServiceCall<'_, ForwardingService>,
) -> Result<ApiResponse, ServiceError> {
    let text = call.services.queries.run_for(call, |query| {
        select(call, query).map(|found| render(&found, &query.engine.store().warnings()))
    });
    Ok(match text {
        Ok(text) => response::new(200, "text/plain; version=0.0.4; charset=utf-8", text),
        Err(why) => response::query_failure(&ApiError::from(why)),
    })
}

/// Returns each series as text, with its last sample.
fn select(
    call: &ServiceCall<'_, ForwardingService>,
    query: &QueryContext<'_>,
) -> Result<BTreeMap<String, Sample>, QueryError> {
    // With `honor_labels`, an empty `instance` keeps the scraper from adding its own.
    let mut external = call.services.external_labels();
    external.0.entry("instance".to_owned()).or_default();

    let range = TimeRange { start_ms: query.now_ms - LOOKBACK_MS, end_ms: query.now_ms };
    let mut found = BTreeMap::new();
    let mut bytes = 0;
    let mut keep = |labels: &Labels, times: &[i64], values: &[f64]| {
        if let Some((&at_ms, &value)) = times.last().zip(values.last())
            && labels.value(PART_LABEL).is_none()
        {
            let sample = Sample { at_ms, value };
            let known = found.entry(series_text(labels, &external)).or_insert_with_key(|text| {
                bytes += text.len();
                sample
            });
            *known = std::cmp::max_by_key(sample, *known, |it| it.at_ms);
        }
        if bytes > query.limits.output_bytes_max {
            Err(StoreError::Visitor(TOO_LARGE.to_owned()))
        } else {
            Ok(())
        }
    };
    for text in call.form.all("match[]") {
        let matchers = selector(text)?;
        let matchers = query.engine.scope().narrow(&matchers);
        let store = query.engine.store_with_peers(
            &matchers,
            range,
            PageDepth::Samples(None),
            query.limits,
            query.deadline,
        )?;
        let mut buffers = ScanBuffers::new(&query.limits.store());
        for part in store.select(&matchers, range, &query.limits.store())? {
            query.deadline.elapsed_ms()?;
            store.scan(&part, range, &mut buffers, &mut keep)?;
        }
    }
    Ok(found)
}

fn render(found: &BTreeMap<String, Sample>, warnings: &[String]) -> String {
    let mut out = String::new();
    let mut last_metric = "";
    for (series, sample) in found.iter().filter(|it| it.1.value.to_bits() != STALE) {
        let metric = series.split('{').next().unwrap_or_default();
        if std::mem::replace(&mut last_metric, metric) != metric {
            _ = writeln!(out, "# TYPE {metric} untyped");
        }
        _ = writeln!(out, "{series} {} {}", number(sample.value), sample.at_ms);
    }

    // The format has no warnings, and a scraper ignores comments.
    if !warnings.is_empty() {
        _ = writeln!(
            out,
            "# Warning: {}\nstrobe_federate_warnings {}",
            warnings.join("; ").replace('\n', " "),
            warnings.len()
        );
    }
    out
}

fn series_text(labels: &Labels, external: &LabelSet) -> String {
    let own = labels.0.iter().filter(|it| it.0 != NAME).map(|it| (&it.0, &it.1));
    let added = external.0.iter().filter(|it| labels.value(it.0).is_none());
    let pairs = Vec::from_iter(own.chain(added).map(|(name, value)| {
        format!("{}={}", plain_name(name).replace(':', "_"), quoted_label(value))
    }));
    format!("{}{{{}}}", plain_name(labels.value(NAME).unwrap_or_default()), pairs.join(","))
}

/// Replaces what this format does not allow in a name, as Prometheus 3 does.
fn plain_name(name: &str) -> String {
    let is_plain = |at: usize, it: char| {
        it.is_ascii_alphabetic() || it == ':' || at > 0 && it.is_ascii_digit()
    };
    name.char_indices().map(|(at, it)| if is_plain(at, it) { it } else { '_' }).collect()
}

pub(crate) fn quoted_label(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

const LOOKBACK_MS: i64 = 300_000;
const TOO_LARGE: &str = "the response is too large; use narrower selectors";
