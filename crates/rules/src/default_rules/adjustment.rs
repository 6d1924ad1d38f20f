//! What people change about default rules. Only the differences are stored, so an upgrade still improves the rules.

use super::guide::RuleGuide;
use super::{RULE_START, default_rule_file, safeguard_rule_file};
use crate::rule_file::NOT_ALWAYS_ON_KEY;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The changes, by the names of the rules.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct RuleAdjustments(pub BTreeMap<String, RuleAdjustment>);

/// The changes to one rule. The names of its fields are stored.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleAdjustment {
    pub is_disabled: bool,
    pub except_hosts: BTreeSet<String>,
    pub threshold: Option<f64>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    not_always_on: BTreeSet<String>,
}

impl RuleAdjustments {
    /// Like [`default_rule_file`], with the changes.
    #[must_use]
    pub fn default_rule_file(&self, disabled: &[String]) -> String {
        self.apply(&default_rule_file(&self.with_disabled(disabled)))
    }

    /// Like [`safeguard_rule_file`], with the changes.
    #[must_use]
    pub fn safeguard_rule_file(&self, disabled: &[String]) -> String {
        self.apply(&safeguard_rule_file(&self.with_disabled(disabled)))
    }

    /// Returns the threshold in force, if the rule has one.
    #[must_use]
    pub fn threshold(&self, guide: &RuleGuide) -> Option<f64> {
        let default = guide.threshold.as_ref()?.default;
        Some(self.0.get(&guide.name).and_then(|change| change.threshold).unwrap_or(default))
    }

    /// Lets a host's new name take the place of its old one. Returns whether any rule had named it.
    pub fn rename_host(&mut self, old: &str, new: &str) -> bool {
        let mut was_named = false;
        for change in self.0.values_mut() {
            for hosts in [&mut change.except_hosts, &mut change.not_always_on] {
                if hosts.remove(old) {
                    hosts.insert(new.to_owned());
                    was_named = true;
                }
            }
        }
        was_named
    }

    fn with_disabled(&self, others: &[String]) -> Vec<String> {
        let own = self.0.iter().filter(|(_, change)| change.is_disabled).map(|(name, _)| name);
        own.chain(others).cloned().collect()
    }

    fn apply(&self, file: &str) -> String {
        let adjusted = |rule: &str| {
            let (name, body) = rule.split_once('\n')?;
            Some(format!("{name}\n{}", self.0.get(name)?.apply(RuleGuide::named(name)?, body)))
        };
        let rules =
            file.split(RULE_START).map(|rule| adjusted(rule).unwrap_or_else(|| rule.to_owned()));
        Vec::from_iter(rules).join(RULE_START)
    }
}

impl RuleAdjustment {
    /// Returns the hosts that may be down without an alert.
    #[must_use]
    pub fn not_always_on(&self) -> &BTreeSet<String> {
        &self.not_always_on
    }

    /// Marks or unmarks hosts as not always on.
    pub fn set_always_on(&mut self, hosts: &BTreeSet<String>, is_always_on: bool) {
        if is_always_on {
            self.not_always_on.retain(|host| !hosts.contains(host));
        } else {
            self.not_always_on.extend(hosts.iter().cloned());
        }
    }

    fn apply(&self, guide: &RuleGuide, body: &str) -> String {
        let mut body = body.to_owned();
        if let Some((value, threshold)) = self.threshold.zip(guide.threshold.as_ref()) {
            // One place's new text may equal another's old one, so all are marked before any is filled.
            for (index, place) in threshold.places.iter().enumerate() {
                body = body.replace(&place.with(threshold.default), &format!("\0{index}\0"));
            }
            for (index, place) in threshold.places.iter().enumerate() {
                body = body.replace(&format!("\0{index}\0"), &place.with(value));
            }
        }
        for (key, hosts) in
            [(NOT_ALWAYS_ON_KEY, &self.not_always_on), ("except_hosts", &self.except_hosts)]
        {
            if !hosts.is_empty() {
                body.insert_str(0, &format!("        {key}: {}\n", serde_json::json!(hosts)));
            }
        }
        body
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::default_rules::{DEFAULT_RULES, DEFAULT_RULES_NAME, default_rule_names};
    use crate::matcher::parse_labels;
    use crate::rule_file::RuleFile;

    #[test]
    fn every_rule_has_a_guide_whose_chart_parses_and_whose_places_exist() {
        assert_eq!(
            Vec::from_iter(RuleGuide::all().iter().map(|guide| &guide.name)),
            default_rule_names()
        );
        let labels = parse_labels([r#"instance="a\"b\\c""#]).unwrap();
        for (guide, text) in RuleGuide::all().iter().zip(DEFAULT_RULES.split(RULE_START).skip(1)) {
            if let Some(chart) = &guide.chart {
                assert!(strobe_promql::parse(&chart.expression(&labels)).is_ok(), "{}", guide.name);
            }
            let Some(threshold) = &guide.threshold else { continue };
            assert!((threshold.min..=threshold.max).contains(&threshold.default), "{}", guide.name);
            for place in threshold.places.iter().map(|place| place.with(threshold.default)) {
                assert!(text.contains(&place), "{}: {place}", guide.name);
            }
        }
    }

    #[test]
    fn a_threshold_changes_the_expression_and_no_change_the_id() {
        let change = |guide: &RuleGuide| RuleAdjustment {
            is_disabled: false,
            except_hosts: ["web \"1\"".to_owned()].into(),
            threshold: guide.threshold.as_ref().map(|threshold| threshold.max - 0.001),
            not_always_on: ["laptop".to_owned()].into(),
        };
        let all = RuleAdjustments(
            RuleGuide::all().iter().map(|guide| (guide.name.clone(), change(guide))).collect(),
        );
        let [before, after] = [RuleAdjustments::default(), all].map(|changes| {
            RuleFile::parse(DEFAULT_RULES_NAME, changes.default_rule_file(&[]).as_bytes()).unwrap()
        });
        for guide in RuleGuide::all() {
            let [before, after] = [&before, &after]
                .map(|file| file.rules().find(|rule| rule.id == guide.rule_id).unwrap());
            assert_eq!(
                before.expression != after.expression,
                guide.threshold.is_some(),
                "{}",
                guide.name
            );
        }
    }
}
