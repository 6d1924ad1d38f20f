//! Serves `/federate` in Prometheus' text format.

use crate::service::ForwardingService;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::hash::{BuildHasher, RandomState};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::response;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_config::labels::LabelSet;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_promql::{NAME, QueryError, Sample, number, selector};
use strobe_store::{LOOKBACK_MS, PageDepth, ScanBuffers, StoreError, TimeRange};
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::{Labels, STALE};

#[derive(Default)]
struct LatestSamples {
    /// By each series as text, with a hash of its own labels.
    series: BTreeMap<String, (u64, Sample)>,
    /// The metric of a series that is left out, because replacing special characters makes it ambiguous.
    ambiguous: Option<String>,
}

pub(super) const PARAMS: &[RouteParam] = &[RouteParam::list("match[]", "A series selector.")];

pub(super) fn latest(
    call: &ServiceCall<'_, ForwardingService>,
) -> Result<ApiResponse, ServiceError> {
    let text = call.services.queries.run_for(call, |query| {
        let text = render(select(call, query)?, query.engine.store().warning_texts());
        query.deadline.elapsed_ms().map(|_| text)
    });
    Ok(match text {
        Ok(text) => response::new(200, "text/plain; version=0.0.4; charset=utf-8", text),
        Err(why) => response::query_failure(&ApiError::from(why)),
    })
}

fn select(
    call: &ServiceCall<'_, ForwardingService>,
    query: &QueryContext<'_>,
) -> Result<LatestSamples, QueryError> {
    // With `honor_labels`, an empty `instance` keeps the scraper from adding its own.
    let mut external = call.services.external_labels();
    external.0.entry("instance".to_owned()).or_default();

    let range = TimeRange { start_ms: query.now_ms - LOOKBACK_MS, end_ms: query.now_ms };
    let mut found = LatestSamples::default();
    let hasher = RandomState::new();
    let (mut bytes, mut visits) = (0, 0_u64);
    let mut keep = |labels: &Labels, times: &[i64], values: &[f64]| {
        if let Some((&at_ms, &value)) = times.last().zip(values.last())
            && labels.value(PART_LABEL).is_none()
        {
            let sample = Sample { at_ms, value };
            let hash = hasher.hash_one(labels);
            let known = series_text(labels, &external).map(|text| {
                found.series.entry(text).or_insert_with_key(|text| {
                    bytes += text.len();
                    (hash, sample)
                })
            });
            match known.filter(|it| it.0 == hash) {
                Some((_, known)) => *known = std::cmp::max_by_key(sample, *known, |it| it.at_ms),
                None => found.ambiguous = labels.value(NAME).map(str::to_owned),
            }
        }
        visits += 1;
        if bytes > query.limits.output_bytes_max {
            Err(StoreError::Visitor(TOO_LARGE.to_owned()))
        } else if visits % SERIES_PER_CHECK == 0 {
            // One part may have any number of series, and the check also reports their memory.
            query
                .deadline
                .elapsed_ms()
                .map(drop)
                .map_err(|why| StoreError::Visitor(why.to_string()))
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
            let scanned = store.scan(&part, range, &mut buffers, &mut keep);
            query.deadline.elapsed_ms()?;
            scanned?;
        }
    }
    Ok(found)
}

fn render(found: LatestSamples, mut warnings: Vec<String>) -> String {
    warnings.extend(found.ambiguous.iter().map(|it| {
        format!(
            "series such as {it:?} are left out, since their names or labels collide in this format"
        )
    }));
    let mut out = String::new();
    let mut last_metric = String::new();

    // Each series is freed as it is written, so the text takes no further memory.
    for (series, (_, sample)) in
        found.series.into_iter().filter(|it| it.1.1.value.to_bits() != STALE)
    {
        let metric = series.split('{').next().unwrap_or_default();
        if last_metric != metric {
            metric.clone_into(&mut last_metric);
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

fn series_text(labels: &Labels, external: &LabelSet) -> Option<String> {
    let own = labels.0.iter().filter(|it| it.0 != NAME).map(|it| (&it.0, &it.1));
    let added = external.0.iter().filter(|it| labels.value(it.0).is_none());
    let mut names = BTreeSet::from([NAME.to_owned()]);
    let pair = |(name, value): (&String, &String)| {
        let name = plain_name(name).replace(':', "_");
        names.insert(name.clone()).then(|| format!("{name}={}", quoted_label(value)))
    };
    let pairs: Vec<String> = own.chain(added).map(pair).collect::<Option<_>>()?;
    Some(format!("{}{{{}}}", plain_name(labels.value(NAME)?), pairs.join(",")))
}

/// Replaces what this format does not allow in a name, as Prometheus 3 does.
fn plain_name(name: &str) -> String {
    let is_plain = |at: usize, it: char| {
        it.is_ascii_alphabetic() || it == ':' || at > 0 && it.is_ascii_digit()
    };
    name.char_indices().map(|(at, it)| if is_plain(at, it) { it } else { '_' }).collect()
}

/// Quotes a label's value for Prometheus' text format.
pub fn quoted_label(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

const SERIES_PER_CHECK: u64 = 1024;
const TOO_LARGE: &str = "the response is too large; use narrower selectors";
