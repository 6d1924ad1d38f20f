//! Rule groups as the API of Loki's ruler reads and writes them: one at a time, in YAML.
//!
//! It sees only groups that consist of LogQL in `expr`. A tool that syncs rules deletes the groups that it does not
//! know, and must not reach the others.

use super::file::{RuleFile, RuleGroup};
use super::form::block_lines;
use super::{RuleDefinition, RuleKind};
use crate::duration::format_ms;
use crate::log_rules::language::LANGUAGE_KEY;
use crate::yaml::{self, FileProblem};
use serde_json::{Value, json};

/// A group that was sent to the ruler's API.
#[derive(Debug)]
pub struct RulerGroup {
    name: String,
    form: Value,
}

impl RulerGroup {
    /// Reads one group. Its rules are checked with the file that it becomes part of.
    ///
    /// # Errors
    /// It is not a group in YAML.
    pub fn parse(bytes: &[u8]) -> Result<Self, FileProblem> {
        let node = yaml::parse("the request", bytes)?;
        let name = node.required("name")?.string()?;
        if node.list("rules")?.is_empty() {
            return Err(node.problem("the group has no `rules`"));
        }
        let mut form = node.to_json();
        form[LANGUAGE_KEY] = "logql".into();
        Ok(Self { name, form })
    }

    /// Returns the group's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns a rule file with this group in place of the one of its name. Comments are lost.
    ///
    /// # Errors
    /// `file` is not YAML.
    pub fn put_into(&self, file: Option<&str>) -> Result<String, FileProblem> {
        let mut groups = file.map(named_groups).transpose()?.unwrap_or_default();
        let group = Self { name: self.name.clone(), form: self.form.clone() };
        match groups.iter_mut().find(|other| other.name == self.name) {
            Some(other) => *other = group,
            None => groups.push(group),
        }
        Ok(file_of(groups))
    }

    /// Returns a rule file without the named groups, or `None` if nothing is left of it.
    ///
    /// # Errors
    /// `file` is not YAML.
    pub fn remove_from(file: &str, names: &[&str]) -> Result<Option<String>, FileProblem> {
        let mut groups = named_groups(file)?;
        groups.retain(|group| !names.contains(&group.name.as_str()));
        Ok((!groups.is_empty()).then(|| file_of(groups)))
    }
}

impl RuleGroup {
    /// Returns whether Loki's ruler could have this group.
    #[must_use]
    pub fn fits_ruler(&self) -> bool {
        !self.rules.is_empty() && self.rules.iter().all(|rule| rule.is_logql() && rule.has_expr)
    }

    /// Returns the group with the keys that Loki knows.
    #[must_use]
    pub fn ruler_form(&self) -> Value {
        json!({
            "name": self.name,
            "interval": self.interval_ms.and_then(duration),
            "query_offset": duration(self.query_offset_ms),
            "limit": (self.limit > 0).then_some(self.limit),
            "rules": self.rules.iter().map(|rule| rule_form(rule)).collect::<Value>(),
        })
    }
}

/// Prints a list or a map as YAML, without the keys whose values are null.
#[must_use]
pub fn to_yaml(value: &Value) -> String {
    let lines = block_lines(value);
    if lines.is_empty() { format!("{value}\n") } else { lines.join("\n") + "\n" }
}

fn rule_form(rule: &RuleDefinition) -> Value {
    let mut form = json!({
        "expr": rule.expression,
        "for": duration(rule.for_ms),
        "keep_firing_for": duration(rule.keep_firing_for_ms),
        "labels": (!rule.labels.0.is_empty()).then_some(&rule.labels),
        "annotations": (!rule.annotations.0.is_empty()).then_some(&rule.annotations),
    });
    form[if rule.kind == RuleKind::Alerting { "alert" } else { "record" }] = json!(rule.name);
    form
}

/// Returns the groups of a stored file. Each says its language, since the hints of the others may be gone.
fn named_groups(text: &str) -> Result<Vec<RulerGroup>, FileProblem> {
    let name = "the stored file";
    let parsed = RuleFile::parse_stored(name, text.as_bytes())
        .map_err(|why| FileProblem::new(name, why.to_string()))?;
    let document = yaml::parse(name, text.as_bytes())?;
    let nodes = document.field("spec").unwrap_or(&document).list("groups")?;

    let read = |(node, group): (&yaml::YamlNode, &RuleGroup)| {
        let mut form = node.to_json();
        let rules = form.get_mut("rules").and_then(Value::as_array_mut).into_iter().flatten();
        for (rule, definition) in rules.zip(&group.rules).filter(|(_, it)| it.has_expr) {
            rule[LANGUAGE_KEY] = if definition.is_logql() { "logql" } else { "promql" }.into();
        }
        RulerGroup { name: group.name.clone(), form }
    };
    Ok(nodes.iter().zip(&parsed.groups).map(read).collect())
}

fn file_of(groups: Vec<RulerGroup>) -> String {
    to_yaml(&json!({ "groups": groups.into_iter().map(|group| group.form).collect::<Value>() }))
}

fn duration(ms: i64) -> Option<String> {
    (ms > 0).then(|| format_ms(ms))
}
