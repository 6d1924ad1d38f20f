//! The rules that are on from the start. They are an ordinary rule file, which people can read and copy.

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

/// Returns the text of a rule file with one alert that always fires, for a dead man's switch.
#[must_use]
pub fn heartbeat_rule_file() -> &'static str {
    include_str!("heartbeat.yml")
}

/// The name under which the default rule file is listed.
pub const DEFAULT_RULES_NAME: &str = "default";
const DEFAULT_RULES: &str = include_str!("default.yml");
const GROUP_START: &str = "  - name: ";
const RULE_START: &str = "      - alert: ";

#[cfg(test)]
mod tests;
