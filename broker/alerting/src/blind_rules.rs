//! Tells a rule that cannot fire from one that finds all well: its selector matches nothing, or its parser reads no line.
//!
//! This is only advice, so a query that fails or is slow gives none.

use super::AlertingServices;
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Instant;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::query_service::LogQueryCaller;
use strobe_logql::LogEngine;
use strobe_promql::QueryOutput;
use strobe_rules::log_rules::unread_lines_reason;
use strobe_rules::rule_file::{RuleDefinition, RuleKind};
use strobe_store::{LabelQuestion, TimeRange};

/// Recent findings by expression, because the list of rules is polled.
#[derive(Debug, Default)]
pub(super) struct BlindRuleCache(Mutex<HashMap<String, BlindRuleFinding>>);

#[derive(Debug)]
struct BlindRuleFinding {
    reason: Option<String>,
    found_at: Instant,
}

/// Examines rules for one request, until its time is up.
pub(super) struct BlindRuleSearch<'a> {
    call: &'a ServiceCall<'a, AlertingServices>,
    began_at: Instant,
    time_ms_max: u64,
}

impl<'a> BlindRuleSearch<'a> {
    pub(super) fn new(call: &'a ServiceCall<'a, AlertingServices>, time_ms_max: u64) -> Self {
        lock(&call.services.blind_rules.0).retain(|_, known| elapsed_ms(known.found_at) < KEPT_MS);
        Self { call, began_at: monotonic(), time_ms_max }
    }

    /// Like [`Self::reason`], with a result that may be some minutes old. Later requests go on where the time was up.
    pub(super) fn recent_reason(&self, rule: &RuleDefinition) -> Option<String> {
        // A rule reads more than a limited requester may.
        if self.call.scope().is_limited() {
            return None;
        }
        let cache = &self.call.services.blind_rules.0;
        let known = lock(cache).get(&rule.expression).map(|it| (it.reason.clone(), it.found_at));
        match known {
            Some((None, _)) => return None,
            // A rule that has been mended, or has got its data, must soon look so.
            Some((reason, found_at)) if elapsed_ms(found_at) < RECHECK_MS => return reason,
            _ if self.time_left_ms() == 0 => return known.and_then(|(reason, _)| reason),
            _ => {}
        }

        let reason = self.reason(rule);
        let finding = BlindRuleFinding { reason: reason.clone(), found_at: monotonic() };
        lock(cache).insert(rule.expression.clone(), finding);
        reason
    }

    /// Returns why a rule cannot fire.
    pub(super) fn reason(&self, rule: &RuleDefinition) -> Option<String> {
        if rule.kind != RuleKind::Alerting || self.time_left_ms() == 0 {
            return None;
        }
        if !rule.is_logql() {
            return self.unmatched_selector(rule);
        }

        let call = self.call;
        let caller =
            LogQueryCaller { handle: call.caller, scope: call.scope(), is_tail_poll: false };
        call.services.log_queries.run(caller, |engine| {
            let deadline = engine.deadline.within(self.time_left_ms());
            unread_lines_reason(rule, &LogEngine { deadline, ..*engine }).ok()?
        })
    }

    fn unmatched_selector(&self, rule: &RuleDefinition) -> Option<String> {
        // The counters of lines and patterns begin with their first line.
        let queries = rule.data_queries().filter(|_| !rule.has_lines())?;
        let matchers = strobe_promql::selector(queries.selector).ok()?;
        self.call.services.queries.run_for(self.call, |query| {
            let deadline = query.deadline.within(self.time_left_ms());
            let present =
                query.engine.instant(queries.presence, query.now_ms, query.limits, deadline);
            if !matches!(present, Ok(QueryOutput::Vector(series)) if series.is_empty()) {
                return None;
            }

            let question =
                LabelQuestion { values_of: None, bytes_max: query.limits.output_bytes_max };
            let range = TimeRange { start_ms: query.now_ms - DAYS * DAY_MS, end_ms: query.now_ms };
            let names = query.engine.label_names_or_values(
                &question,
                &matchers,
                range,
                query.limits,
                deadline,
            );
            let reason = format!("no series of the last {DAYS} days matches {}", queries.selector);
            names.ok()?.is_empty().then_some(reason)
        })
    }

    fn time_left_ms(&self) -> u64 {
        self.time_ms_max.saturating_sub(elapsed_ms(self.began_at))
    }
}

const DAYS: i64 = 30;
const DAY_MS: i64 = 86_400_000;
const KEPT_MS: u64 = 120_000;
const RECHECK_MS: u64 = 5_000;
