//! The log lines behind one firing alert, as far as the requester may see them.

use crate::AlertingServices;
use crate::log_excerpts::EXCERPT_TIMEOUT_MS;
use crate::visibility::VisibleAlerts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_logs::query_service::LogQueryCaller;
use strobe_logql::LogEngine;
use strobe_rules::log_rules::LogExcerpt;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct AlertLinesQuery {
    /// The id of a firing alert.
    fingerprint: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct AlertLines {
    /// `null` unless the alert fires and is about logs.
    excerpt: Option<LogExcerpt>,
}

pub(crate) fn show(
    call: &ServiceCall<'_, AlertingServices>,
    Form(query): Form<AlertLinesQuery>,
) -> Result<Json<AlertLines>, ServiceError> {
    let fingerprint = super::selection::parse_fingerprint(&query.fingerprint)?;
    let origin = call.services.alerts.read(|dispatcher, _| {
        let view = VisibleAlerts::of(dispatcher, call.scope())
            .alerts()
            .find(|it| it.fingerprint == fingerprint);
        view?.alert.origin.clone()
    })?;

    let rule_set = call.services.rules.rule_set();
    let excerpt = origin.and_then(|origin| {
        let (group, rule) = rule_set.groups().find_map(|group| {
            Some((group, group.rules.iter().find(|rule| rule.id == origin.rule_id)?))
        })?;
        let owners = call.services.delivery.line_owners(group);
        let caller =
            LogQueryCaller { handle: call.caller, scope: call.scope(), is_tail_poll: false };
        call.services.log_queries.run(caller, |engine| {
            let engine =
                LogEngine { deadline: engine.deadline.within(EXCERPT_TIMEOUT_MS), ..*engine };
            LogExcerpt::of_owned(rule, &origin, &engine, LINES_MAX, &owners)
        })
    });
    Ok(Json(AlertLines { excerpt }))
}

const LINES_MAX: usize = 5;
