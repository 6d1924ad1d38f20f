//! Which rules a request for `/api/v1/rules` asks for, and which page of their groups.

use super::params::check_matcher_count;
use crate::visibility::to_alert_matcher;
use std::num::NonZeroUsize;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::param::RouteParam;
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::MatcherSet;
use strobe_rules::rule_file::{RuleDefinition, RuleGroup, RuleKind};

/// The checked parameters of a request.
pub(super) struct RuleSelection<'a> {
    form: &'a FormParams,
    kind: Option<RuleKind>,
    /// A rule must match one of these, if there are any.
    selectors: Vec<MatcherSet>,
    pub(super) groups_max: usize,
    /// The [`page_token`] of the group to begin with.
    pub(super) first_token: Option<&'a str>,
}

impl<'a> RuleSelection<'a> {
    pub(crate) fn of(form: &'a FormParams) -> Result<Self, ServiceError> {
        let kind = match form.optional("type").map(str::to_lowercase).as_deref() {
            None => None,
            Some("alert") => Some(RuleKind::Alerting),
            Some("record") => Some(RuleKind::Recording),
            Some(other) => {
                return Err(ServiceError::invalid(format!(
                    "type is alert or record, not {other:?}"
                )));
            }
        };

        // Every matcher is tried on every rule, so all selectors share one limit.
        let (mut selectors, mut matcher_count) = (Vec::new(), 0);
        let all = Vec::from_iter(form.all("match[]")).join(" ");
        if let Some(why) = strobe_promql::query_pattern_excess(&all) {
            return Err(ServiceError::invalid(why));
        }
        for text in form.all("match[]") {
            let matchers = strobe_promql::selector(text).map_err(ServiceError::invalid)?;
            matcher_count += matchers.len();
            check_matcher_count(matcher_count)?;
            selectors
                .push(MatcherSet(matchers.iter().map(to_alert_matcher).collect::<Result<_, _>>()?));
        }

        let first_token = form.optional("group_next_token");
        let groups_max = match (form.optional("group_limit"), first_token) {
            (None, None) => usize::MAX,
            (None, Some(_)) => {
                return Err(ServiceError::invalid("`group_next_token` needs a `group_limit`"));
            }
            (Some(text), _) => text
                .parse()
                .map(NonZeroUsize::get)
                .map_err(|_| bad_value("group_limit", text, "a positive integer"))?,
        };
        Ok(Self { form, kind, selectors, groups_max, first_token })
    }

    pub(super) fn has_group(&self, file: &str, group: &RuleGroup) -> bool {
        self.admits("file[]", file) && self.admits("rule_group[]", &group.name)
    }

    pub(super) fn has_rule(&self, rule: &RuleDefinition) -> bool {
        // As in Prometheus, selectors see the labels as they are written, before templates are expanded.
        self.kind.is_none_or(|kind| kind == rule.kind)
            && self.admits("rule_name[]", &rule.name)
            && (self.selectors.is_empty()
                || self.selectors.iter().any(|it| it.matches(&rule.labels)))
    }

    /// Returns whether a list parameter is absent, or has `value`.
    fn admits(&self, name: &str, value: &str) -> bool {
        self.form.all(name).next().is_none() || self.form.all(name).any(|wanted| wanted == value)
    }
}

/// Returns the token of a page that begins with `group`. It stays valid while other groups come and go.
pub(super) fn page_token(group: &RuleGroup) -> String {
    let identity = [("file", group.file.as_str()), ("name", group.name.as_str())];
    LabelSet::from_iter(identity).fingerprint().to_string()
}

pub(crate) const PARAMS: &[RouteParam] = &[
    RouteParam::text("type", "Only the rules of one kind: `alert` or `record`."),
    RouteParam::list("rule_name[]", "Only the rules with one of these names."),
    RouteParam::list("rule_group[]", "Only the groups with one of these names."),
    RouteParam::list("file[]", "Only the groups in one of these files."),
    RouteParam::flag("exclude_alerts", "Omits each rule's alerts."),
    RouteParam::list("match[]", "Only the rules whose own labels match one of these selectors."),
    RouteParam::number("group_limit", "The maximum number of groups to return."),
    RouteParam::text("group_next_token", "The `groupNextToken` of the previous page."),
];
