//! Where and when the cause of one alert is looked for, and what its readers may see.

use crate::log_excerpts::audience_scope;
use crate::rules::rule_set::RuleSet;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::net::IpAddr;
use std::time::Instant;
use strobe_broker_access::directory::AccountDirectory;
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_logql::syntax::ast::LogExpr;
use strobe_promql::{LabelScope, QueryOutput, SeriesLabels, SeriesOwners};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::labels::LabelSet;
use strobe_rules::log_rules::lines_outside;
use strobe_rules::notification::Notification;
use strobe_store::{LabelMatcher, MatchOp};

/// A message, and what decides what it may quote.
pub(crate) struct CauseRequest<'a> {
    pub(crate) notification: &'a Notification,
    pub(crate) rule_set: &'a RuleSet,
    pub(crate) accounts: &'a AccountDirectory,
    /// The setting `broker.alerts.log_lines`.
    pub(crate) lines_max: usize,
    /// When the message began to wait.
    pub(crate) began_at: Instant,
}

#[derive(Clone, Debug)]
pub(super) struct AlertSubject<'a> {
    pub(super) labels: &'a LabelSet,
    /// The condition of its rule.
    pub(super) expression: &'a str,
    /// When that first held.
    pub(super) onset_ms: i64,
    pub(super) now_ms: i64,
    /// The `instance` of its host, or empty.
    pub(super) host: String,
    /// What all who see the alert may read.
    pub(super) scope: LabelScope,
    /// Those of the limited writers who cannot have caused it, and must not put words into its message.
    foreign_scopes: Vec<LabelScope>,
    pub(super) lines_max: usize,
    external_url: &'a str,
}

impl<'a> AlertSubject<'a> {
    /// Returns `None` if its message may quote no logs, or has the lines of its own rule.
    pub(super) fn of(alert: &'a ReportedAlert, request: &CauseRequest<'a>) -> Option<Self> {
        let origin = alert.origin.as_ref()?;
        let mut rules = request.rule_set.groups().flat_map(|group| &group.rules);
        let rule = rules.find(|rule| rule.id == origin.rule_id)?;
        let lines_max = rule.log_lines().unwrap_or(request.lines_max);
        if request.lines_max == 0 || lines_max == 0 || rule.has_lines() {
            return None;
        }

        let owners = SeriesOwners::new(request.accounts.limited_writer_scopes());
        let series = SeriesLabels::from_pairs(origin.series.0.clone());
        Some(Self {
            labels: &alert.labels,
            expression: &rule.expression,
            onset_ms: origin.active_ms,
            now_ms: request.notification.decided_ms,
            host: String::new(),
            scope: audience_scope(request.accounts, &alert.labels)?,
            foreign_scopes: owners.scopes_without(&series).cloned().collect(),
            lines_max,
            external_url: &request.rule_set.settings.external_url,
        })
    }

    pub(super) fn is_job(&self) -> bool {
        self.labels.value("check").starts_with("job:")
    }

    /// Finds the agent's host that the alert is about. A target or a site may have its name, with a port or a domain.
    pub(super) fn find_host(&mut self, query: &QueryContext<'_>) {
        let names =
            Vec::from_iter(HOST_LABELS.iter().flat_map(|it| names_in(self.labels.value(it))));
        let is_check = !self.labels.value("check").is_empty();
        if names.is_empty() && !is_check {
            return;
        }

        let output = query.engine.instant(AGENTS, self.now_ms, query.limits, query.deadline);
        let Ok(QueryOutput::Vector(agents)) = output else { return };
        let agents = Vec::from_iter(agents.iter().map(|(labels, _)| labels.value("instance")));

        // Whoever monitors one machine mostly checks what runs on it.
        let only_agent = agents.first().filter(|_| is_check && agents.len() == 1);
        let named = names.iter().find(|name| agents.contains(name));
        let host = named.or(only_agent).or_else(|| names.first().filter(|_| !is_check));
        self.host = host.copied().unwrap_or_default().to_owned();
    }

    /// Returns the lines of its host or service, or `None` if it is about neither.
    pub(super) fn lines(&self) -> Option<LogExpr> {
        let mut matchers = Vec::new();
        if !self.host.is_empty() {
            matchers.push(equal("instance", &self.host));
            // An agent may receive the syslog of other machines.
            matchers.push(equal_or_absent("host", &self.host));
        } else if !self.labels.value("service_name").is_empty() {
            matchers.push(equal("service_name", self.labels.value("service_name")));
        } else {
            return None;
        }
        Some(self.within_own_labels(matchers))
    }

    /// Narrows a selector to the streams that no label of the alert, such as `team`, contradicts.
    pub(super) fn within_own_labels(&self, mut matchers: Vec<LabelMatcher>) -> LogExpr {
        let own = self.labels.0.iter().filter(|(name, _)| {
            !HOST_LABELS.contains(&name.as_str()) && !DETAIL_LABELS.contains(&name.as_str())
        });
        matchers.extend(own.map(|(name, value)| equal_or_absent(name, value)));
        matchers.push(equal_or_absent(TENANT_LABEL, self.labels.value(TENANT_LABEL)));
        lines_outside(&self.foreign_scopes, &LogExpr { matchers, stages: Vec::new() })
    }

    /// Returns the end of the time in which a cause is looked for.
    pub(super) fn end_ms(&self) -> i64 {
        self.now_ms.min(self.onset_ms + AFTER_ONSET_MS)
    }

    pub(super) fn changes_url(&self) -> String {
        let range = format!("from={}&to={}", self.onset_ms - SHOWN_LEAD_MS, self.end_ms());
        let host = match self.host.as_str() {
            "" => String::new(),
            host => format!("&instance={}", utf8_percent_encode(host, NON_ALPHANUMERIC)),
        };
        format!("{}/#/changes?{range}{host}", self.external_url)
    }

    pub(super) fn job_url(&self) -> String {
        let [host, check] = ["instance", "check"]
            .map(|name| utf8_percent_encode(self.labels.value(name), NON_ALPHANUMERIC));
        format!("{}/#/checks/detail?host={host}&check={check}", self.external_url)
    }
}

/// Returns a label's value, that without its port, and that without its domain.
fn names_in(value: &str) -> Vec<&str> {
    let host = value.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let host = host.map_or(value, |(host, _)| host);
    let short = host.split('.').next().filter(|_| host.parse::<IpAddr>().is_err());
    [value, host].into_iter().chain(short).filter(|name| !name.is_empty()).collect()
}

pub(super) fn equal(name: &str, value: &str) -> LabelMatcher {
    LabelMatcher { name: name.to_owned(), op: MatchOp::Equal, value: value.to_owned() }
}

fn equal_or_absent(name: &str, value: &str) -> LabelMatcher {
    let value = format!("|{}", regex::escape(value));
    LabelMatcher { name: name.to_owned(), op: MatchOp::Regex, value }
}

/// How long before its condition holds a fault may have begun: rules average over minutes, and checks count strikes.
pub(super) const LEAD_MS: i64 = 3 * 60_000;
/// "What changed?" allows for a change that began a little before its range, and a young host has little before that.
const SHOWN_LEAD_MS: i64 = 90_000;
const AFTER_ONSET_MS: i64 = 5 * 60_000;
const AGENTS: &str = r#"group by (instance) (up{job="node"})"#;
/// In the order in which they are believed.
const HOST_LABELS: [&str; 4] = ["agent_host", "instance", "node", "host"];
/// These say which part of a host an alert is about. Its cause may be in another.
const DETAIL_LABELS: [&str; 10] = [
    "alertname",
    "severity",
    "job",
    "check",
    "service",
    "name",
    "unit",
    "container",
    "level",
    "log",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_may_be_a_host_with_a_port_or_a_domain() {
        assert_eq!(
            names_in("db.example.org:9187"),
            ["db.example.org:9187", "db.example.org", "db"]
        );
        assert_eq!(names_in("10.0.0.8:80"), ["10.0.0.8:80", "10.0.0.8"]);
        assert!(names_in("").is_empty());
    }
}
