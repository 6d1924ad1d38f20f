//! The rules that are on from the start. They are an ordinary rule file, which people can read and copy.

mod adjustment;
mod guide;

pub use adjustment::{RuleAdjustment, RuleAdjustments};
pub use guide::{GuideChart, GuideThreshold, RuleGuide};

use crate::rule_file::RuleDefinition;

/// Returns the names of all default rules.
#[must_use]
pub fn default_rule_names() -> Vec<&'static str> {
    DEFAULT_RULES.split(RULE_START).skip(1).filter_map(|rule| rule.lines().next()).collect()
}

/// Returns the text of the default rule file without the rules named in `disabled`.
#[must_use]
pub fn default_rule_file(disabled: &[String]) -> String {
    let is_enabled = |rule: &&str| !disabled.iter().any(|name| rule.lines().next() == Some(name));

    // The text is cut instead of parsed and printed again, so that it keeps its comments.
    let mut groups = DEFAULT_RULES.split(GROUP_START);
    let mut file = groups.next().unwrap_or_default().to_owned();
    for group in groups {
        let mut parts = group.split(RULE_START);
        let heading = parts.next().unwrap_or_default();
        let rules: String = parts.filter(is_enabled).flat_map(|rule| [RULE_START, rule]).collect();
        if !rules.is_empty() {
            file.extend([GROUP_START, heading, &rules]);
        }
    }
    file
}

/// Returns the text of the default rules that say that other rules are blind, without those named in `disabled`. They
/// stay on when the default rules are turned off.
pub(crate) fn safeguard_rule_file(disabled: &[String]) -> String {
    let others = default_rule_names().into_iter().filter(|name| !SAFEGUARDS.contains(name));
    default_rule_file(&Vec::from_iter(others.map(str::to_owned).chain(disabled.iter().cloned())))
}

/// Returns the text of a rule file with one alert that fires while Strobe works, for a dead man's switch.
#[must_use]
pub fn heartbeat_rule_file() -> &'static str {
    include_str!("heartbeat.yml")
}

/// Returns whether this is the alerting rule of [`heartbeat_rule_file`], or a copy of it.
pub(crate) fn is_heartbeat(rule: &RuleDefinition) -> bool {
    rule.name == HEARTBEAT_ALERT && rule.reads("strobe_heartbeat_timestamp_seconds")
}

/// The name of the alert in [`heartbeat_rule_file`].
pub const HEARTBEAT_ALERT: &str = "Heartbeat";
/// The rules of [`safeguard_rule_file`].
pub const SAFEGUARDS: [&str; 3] = ["BrokerDiskFull", "ShardsWithoutOwner", "BrokerClockOff"];
/// The name under which the default rule file is listed.
pub const DEFAULT_RULES_NAME: &str = "default";
const DEFAULT_RULES: &str = include_str!("default.yml");
const GROUP_START: &str = "  - name: ";
const RULE_START: &str = "      - alert: ";

#[cfg(test)]
mod tests;
