//! Rehearses a rule file on the stored past. Any broker answers, since queries span the cluster.

use crate::AlertingServices;
use crate::rules::heap_release::HeapRelease;
use crate::rules::rule_set::RuleFileOrigin;
use serde::Deserialize;
use std::ops::RangeInclusive;
use std::sync::Arc;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_logs::query_service::LogQueryCaller;
use strobe_logql::LogEngine;
use strobe_rules::duration::{format_ms, parse_ms};
use strobe_rules::rehearsal::{self, RehearsalReport, RehearsalRequest};
use strobe_rules::rule_file::RuleFile;
use strobe_store::TimeRange;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RehearsalBody {
    yaml: String,
    over: Option<String>,
    step: Option<String>,
    budget: Option<String>,
    #[serde(default)]
    only_changed: bool,
    #[serde(default)]
    charts: bool,
}

pub(crate) fn rehearse(
    call: &ServiceCall<'_, AlertingServices>,
    Json(body): Json<RehearsalBody>,
) -> Result<Json<RehearsalReport>, ServiceError> {
    // With made-up rules, a limited requester could probe other teams' rules and routes.
    let is_limited = call.scope().is_limited();

    let over_ms = duration_ms("over", body.over.as_deref(), OVER_MS)?.unwrap_or(7 * DAY_MS);
    let step_ms = duration_ms("step", body.step.as_deref(), STEP_MS)?;
    let budget_ms =
        duration_ms("budget", body.budget.as_deref(), STEP_MS)?.unwrap_or(TYPING_BUDGET_MS);
    let _release = HeapRelease::after_parsing(&body.yaml);
    let file = RuleFile::parse("rules", body.yaml.as_bytes()).map_err(ServiceError::invalid)?;

    let documents = call.services.documents.current();
    let rule_set = (!is_limited).then(|| call.services.rules.rule_set());
    let files = rule_set.iter().flat_map(|set| &set.files);
    let compared = files.filter(|file| file.source.origin != RuleFileOrigin::BuiltIn);
    let installed: Vec<RuleFile> = compared.map(|file| file.parsed.clone()).collect();
    let in_force = if body.only_changed { installed.as_slice() } else { &[] };

    let caller = LogQueryCaller { handle: call.caller, scope: call.scope(), is_tail_poll: false };
    let report = call.services.log_queries.run(caller, |logs| {
        call.services.queries.run_for(call, |query| {
            let range = TimeRange { start_ms: query.now_ms - over_ms, end_ms: query.now_ms };
            let mut request = RehearsalRequest::new(&file, &query.engine, range);
            (request.in_force, request.step_ms, request.has_charts) =
                (in_force, step_ms, body.charts);
            request.other_files = &installed;
            request.logs = Some(LogEngine { deadline: query.deadline, ..*logs });
            (request.limits, request.deadline) = (*query.limits, query.deadline);
            request.budget_ms = budget_ms.unsigned_abs().min(query.limits.time_ms_max);

            // Routes may match on external labels, so the messages depend on these settings too.
            request.interval_ms = documents.settings.evaluation_interval_ms;
            request.settings.external_url.clone_from(&documents.settings.external_url);
            request.settings.external_labels.clone_from(&documents.settings.external_labels);
            if let Some(routing) = documents.routing.as_ref().filter(|_| !is_limited) {
                request.routing = Arc::clone(&routing.config);
            }
            rehearsal::rehearse(&request)
        })
    });
    Ok(Json(report.map_err(ServiceError::refused)?))
}

fn duration_ms(
    name: &str,
    text: Option<&str>,
    allowed: RangeInclusive<i64>,
) -> Result<Option<i64>, ServiceError> {
    let Some(text) = text else { return Ok(None) };
    let ms = parse_ms(text).map_err(|why| ServiceError::invalid(format!("{name}: {why}")))?;
    if !allowed.contains(&ms) {
        let (least, most) = (format_ms(*allowed.start()), format_ms(*allowed.end()));
        return Err(ServiceError::invalid(format!("{name} must be from {least} to {most}")));
    }
    Ok(Some(ms))
}

const DAY_MS: i64 = 86_400_000;
const OVER_MS: RangeInclusive<i64> = 1_000..=3_650 * DAY_MS;
const STEP_MS: RangeInclusive<i64> = 1..=DAY_MS;
/// The form asks after each pause in typing.
const TYPING_BUDGET_MS: i64 = 2_000;
