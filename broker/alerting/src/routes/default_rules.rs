//! Lists the default rules, switches them, and sets their thresholds.

use crate::AlertingServices;
use crate::document_service::AlertDocuments;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_rules::default_rules::{RuleAdjustment, RuleGuide, SAFEGUARDS, default_rule_names};
use strobe_rules::yaml::suggestion;

/// The rules that Strobe ships with.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DefaultRuleList {
    pub can_change: bool,
    pub rules: Vec<ListedDefaultRule>,
}

/// A default rule, with its adjustments.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedDefaultRule {
    pub name: Cow<'static, str>,
    pub meaning: String,
    pub severity: Cow<'static, str>,
    pub is_enabled: bool,
    /// Whether the broker's settings turn it off.
    pub is_locked: bool,
    pub except_hosts: BTreeSet<String>,
    /// The hosts that may be down without an alert. Only `HostLost` has any.
    pub not_always_on: BTreeSet<String>,
    pub threshold: Option<ListedThreshold>,
}

/// The threshold of a default rule, which can be adjusted.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedThreshold {
    pub label: Cow<'static, str>,
    pub unit: Cow<'static, str>,
    pub value: f64,
    pub default: f64,
    pub min: f64,
    pub max: f64,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct DefaultRuleChange {
    name: String,
    is_enabled: Option<bool>,
    /// For `HostLost`: whether `hosts` are expected to be always on.
    is_always_on: Option<bool>,
    /// If given, `is_enabled` applies only to these.
    hosts: Option<BTreeSet<String>>,
    threshold: Option<f64>,
    /// Undoes all earlier changes first.
    #[serde(default)]
    reset: bool,
}

pub(super) fn list(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<DefaultRuleList>, ServiceError> {
    let documents = call.services.documents.refresh(call.services.alert_peers.view()?.me)?;
    let rules = RuleGuide::all().iter().map(|guide| describe(guide, &documents)).collect();
    Ok(Json(DefaultRuleList { can_change: call.may_change_alerting, rules }))
}

pub(super) fn adjust(
    call: &ServiceCall<'_, AlertingServices>,
    Json(change): Json<DefaultRuleChange>,
) -> Result<Json<ListedDefaultRule>, ServiceError> {
    let name = &change.name;
    let guide = RuleGuide::named(name).ok_or_else(|| {
        ServiceError::not_found(format!(
            "`{name:.100}` is not a default rule{}",
            suggestion(name, default_rule_names())
        ))
    })?;
    let documents = &call.services.documents;
    change.check(&describe(guide, &documents.current()))?;

    documents.adjust_rule(name, call.requester.name(), |adjustment| change.apply(adjustment))?;
    Ok(Json(describe(guide, &documents.current())))
}

impl DefaultRuleChange {
    fn check(&self, rule: &ListedDefaultRule) -> Result<(), ServiceError> {
        let name = &*rule.name;
        if rule.is_locked && self.is_enabled == Some(true) {
            return Err(ServiceError::refused(format!(
                "{name} is turned off by broker.alerts.disabled_rules or default_rules; change it there"
            )));
        }
        if self.is_always_on.is_some() {
            let is_alone = self.is_enabled.is_none() && self.threshold.is_none();
            if name != HOST_LOST || self.hosts.is_none() || !is_alone {
                return Err(ServiceError::invalid(format!(
                    "`is_always_on` goes only with the rule {HOST_LOST} and `hosts`"
                )));
            }
        } else if self.hosts.is_some() && (self.is_enabled.is_none() || self.threshold.is_some()) {
            return Err(ServiceError::invalid(
                "`hosts` goes only with `is_enabled`; a threshold applies to all hosts",
            ));
        }

        // The names become part of the default rules' text, which has to stay valid YAML.
        let is_plain =
            |next: char| next.is_ascii_graphic() || next.is_alphanumeric() || next == ' ';
        let is_valid = |host: &String| {
            (1..=HOST_BYTES_MAX).contains(&host.len()) && host.chars().all(is_plain)
        };
        if let Some(host) = self.hosts.iter().flatten().find(|host| !is_valid(host)) {
            return Err(bad_value("hosts", host, "the name of a host"));
        }

        match (self.threshold, &rule.threshold) {
            (Some(_), None) => Err(ServiceError::invalid(format!("{name} has no threshold"))),
            (Some(value), Some(ListedThreshold { label, unit, min, max, .. }))
                if !(*min..=*max).contains(&value) =>
            {
                Err(ServiceError::invalid(format!(
                    "the threshold of {name} ({label}, {unit}) must be from {min} to {max}"
                )))
            }
            _ => Ok(()),
        }
    }

    fn apply(&self, adjustment: &mut RuleAdjustment) -> Result<(), ServiceError> {
        if self.reset {
            *adjustment = RuleAdjustment::default();
        }
        adjustment.threshold = self.threshold.or(adjustment.threshold);
        match (self.is_enabled, &self.hosts) {
            (Some(is_enabled), None) => adjustment.is_disabled = !is_enabled,
            (Some(true), Some(hosts)) => {
                adjustment.except_hosts.retain(|host| !hosts.contains(host));
            }
            (Some(false), Some(hosts)) => adjustment.except_hosts.extend(hosts.iter().cloned()),
            (None, _) => {}
        }
        if let Some((is_always_on, hosts)) = self.is_always_on.zip(self.hosts.as_ref()) {
            adjustment.set_always_on(hosts, is_always_on);
        }

        if adjustment.not_always_on().len() > NOT_ALWAYS_ON_MAX {
            return Err(ServiceError::refused(format!(
                "at most {NOT_ALWAYS_ON_MAX} hosts can be marked as not always on; use a silence with labels"
            )));
        }
        if adjustment.except_hosts.len() > HOSTS_MAX {
            return Err(ServiceError::refused(format!(
                "a rule can be turned off for at most {HOSTS_MAX} hosts; use a silence with labels"
            )));
        }
        Ok(())
    }
}

fn describe(guide: &'static RuleGuide, documents: &AlertDocuments) -> ListedDefaultRule {
    let AlertDocuments { settings, adjustments, .. } = documents;
    let is_locked = settings.disabled_rules.contains(&guide.name)
        || !settings.default_rules && !SAFEGUARDS.contains(&guide.name.as_str());
    let adjustment = adjustments.0.get(&guide.name).cloned().unwrap_or_default();
    let value = adjustments.threshold(guide);
    ListedDefaultRule {
        name: Cow::from(&guide.name),
        meaning: guide.meaning(value),
        severity: Cow::from(&guide.severity),
        is_enabled: !is_locked && !adjustment.is_disabled,
        is_locked,
        not_always_on: adjustment.not_always_on().clone(),
        except_hosts: adjustment.except_hosts,
        threshold: guide.threshold.as_ref().zip(value).map(|(threshold, value)| ListedThreshold {
            label: Cow::from(&threshold.label),
            unit: Cow::from(&threshold.unit),
            value,
            default: threshold.default,
            min: threshold.min,
            max: threshold.max,
        }),
    }
}

const HOST_LOST: &str = "HostLost";
const HOSTS_MAX: usize = 200;
const NOT_ALWAYS_ON_MAX: usize = 1000;
const HOST_BYTES_MAX: usize = 255;
