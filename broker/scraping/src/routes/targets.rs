//! Lists targets for the web app, for Prometheus' clients and for other brokers.

use super::types::{ListedTarget, STATES, TargetFilter, TargetList, TargetState};
use crate::ScrapeService;
use crate::agent_targets;
use crate::report::{ReportRequest, TargetReport};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use strobe_broker_base::http::body::{Json, QueryString};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_broker_base::http::time::go_time;
use strobe_broker_base::system::threads::lock;
use strobe_config::duration::format_ms;
use strobe_promql::LabelScope;
use strobe_wire::message::ApiResponse;

pub(super) const PARAMS: &[RouteParam] = &[
    RouteParam::text("state", "List only `active` or only `dropped` targets."),
    RouteParam::text("scrapePool", "List only the targets of this job."),
];

pub(super) fn list(
    call: &ServiceCall<'_, ScrapeService>,
    QueryString(mut filter): QueryString<TargetFilter>,
) -> Result<Json<TargetList>, ServiceError> {
    if let Some(unknown) = filter.state.iter().find(|state| !STATES.contains(&state.as_str())) {
        return Err(bad_value("state", unknown, "up, down, unknown or dropped"));
    }
    if *filter.limit.get_or_insert(LIMIT_DEFAULT) > LIMIT_DEFAULT && filter.steps {
        return Err(ServiceError::invalid(format!(
            "with `steps`, `limit` is at most {LIMIT_DEFAULT}"
        )));
    }
    let TargetReport { mut list, gaps, .. } =
        call.services.cluster_report(filter.clone(), call.scope(), None);
    list.problems.extend(gaps);

    let of_agents = call.services.queries.run_for(call, agent_targets::list);
    list.problems.extend(
        of_agents
            .as_ref()
            .err()
            .map(|why| format!("the targets of agents cannot be listed: {why}")),
    );
    for row in of_agents.into_iter().flatten() {
        list.pools.entry(row.pool.clone()).or_default().count(&row);
        if filter.admits(&row) {
            list.add(row, filter.limit);
        }
    }
    list.keep_first(filter.limit);
    Ok(Json(list))
}

pub(super) fn prometheus_list(
    call: &ServiceCall<'_, ScrapeService>,
) -> Result<ApiResponse, ServiceError> {
    let state = match call.form.optional("state").unwrap_or("any").to_ascii_lowercase().as_str() {
        "any" => &STATES[..],
        "active" => &STATES[..3],
        "dropped" => &STATES[3..],
        _ => &["none"],
    };
    let filter = TargetFilter {
        state: state.iter().map(ToString::to_string).collect(),
        pool: call.form.optional("scrapePool").map(str::to_owned),
        ..TargetFilter::default()
    };
    let TargetReport { mut list, gaps, .. } =
        call.services.cluster_report(filter, call.scope(), None);

    // Prometheus only logs invalid targets.
    for row in
        list.targets.extract_if(.., |row| row.state == TargetState::Dropped && row.error.is_some())
    {
        list.pools.entry(row.pool).and_modify(|pool| pool.dropped = pool.dropped.saturating_sub(1));
    }

    // One tree of all targets would take ten times the memory of its text.
    let [active, dropped] = [false, true].map(|is_dropped| {
        let rows =
            list.targets.iter().filter(|row| (row.state == TargetState::Dropped) == is_dropped);
        rows.map(|row| prometheus_row(row).to_string()).collect::<Vec<_>>().join(",")
    });
    let counts: Value = list.pools.iter().map(|(name, pool)| (name, pool.dropped)).collect();
    Ok(response::success(
        &format_args!(
            r#"{{"activeTargets":[{active}],"droppedTargets":[{dropped}],"droppedTargetCounts":{counts}}}"#
        ),
        &gaps,
    ))
}

pub(super) fn pools(call: &ServiceCall<'_, ScrapeService>) -> Result<ApiResponse, ServiceError> {
    let report = call.services.cluster_report(TargetFilter::none(), call.scope(), None);
    Ok(response::success(
        &json!({ "scrapePools": Vec::from_iter(report.list.pools.keys()) }),
        &report.gaps,
    ))
}

pub(super) fn report_to_peer(
    call: &ServiceCall<'_, ScrapeService>,
) -> Result<ApiResponse, ServiceError> {
    let request: ReportRequest =
        serde_json::from_slice(&call.request.body).map_err(ServiceError::invalid)?;
    let scope = LabelScope::from_stored(&request.scope).map_err(ServiceError::invalid)?;
    Ok(response::serialized(&call.services.own_report(&request, &scope, &BTreeSet::new())))
}

/// The request is the digest of the list that the other broker has.
pub(super) fn ids_to_peer(
    call: &ServiceCall<'_, ScrapeService>,
) -> Result<ApiResponse, ServiceError> {
    let plan = call.services.plan();
    let ids = match &plan {
        _ if !call.services.is_configured() || lock(&call.services.membership).is_leaving => {
            &[][..]
        }
        Some(plan) => &plan.encoded_ids,
        None => return Err(ServiceError::unavailable("discovery has not finished")),
    };
    let is_known = call.request.body == xxhash_rust::xxh3::xxh3_64(ids).to_le_bytes();
    Ok(if is_known { response::bytes(304, []) } else { response::bytes(200, ids) })
}

fn prometheus_row(row: &ListedTarget) -> Value {
    if row.state == TargetState::Dropped {
        return json!({ "discoveredLabels": row.discovered_labels, "scrapePool": row.pool });
    }
    json!({
        "discoveredLabels": row.discovered_labels,
        "labels": row.labels,
        "scrapePool": row.pool,
        "scrapeUrl": row.url,
        "globalUrl": row.url,
        "lastError": row.error.as_deref().unwrap_or_default(),
        "lastScrape": go_time(row.scraped_ms),
        "lastScrapeDuration": row.duration_s,
        "health": row.state,
        "scrapeInterval": format_ms(row.interval_ms),
        "scrapeTimeout": format_ms(row.timeout_ms),
    })
}

const LIMIT_DEFAULT: usize = 1000;
