//! Relabeling, for targets, series and alerts alike.

use crate::dialect::ScrapeDialect;
use md5::{Digest, Md5};
use regex::{Captures, Regex};
use std::fmt;
use std::num::NonZeroU64;
use std::sync::Arc;
use strobe_config::labels::LabelSet;
use strobe_config::yaml::{FileProblem, YamlNode};
use strobe_formats::regex_budget::compile_shared;

/// Prints as it was written, on one line.
#[derive(Debug)]
pub struct RelabelRule {
    action: RelabelAction,
    sources: Vec<String>,
    separator: String,
    regex: Arc<Regex>,
    target: String,
    replacement: String,
    dialect: ScrapeDialect,
    node: YamlNode,
}

#[derive(Clone, Copy, Debug)]
enum RelabelAction {
    Replace,
    Lowercase,
    Uppercase,
    HashMod(NonZeroU64),
    Keep,
    Drop,
    KeepEqual,
    DropEqual,
    LabelMap,
    LabelKeep,
    LabelDrop,
}

/// Applies rules in order. Returns `None` if one drops the labels, or none are left.
#[must_use]
pub fn relabel(rules: &[RelabelRule], mut labels: LabelSet) -> Option<LabelSet> {
    (rules.iter().all(|rule| rule.apply(&mut labels)) && !labels.0.is_empty()).then_some(labels)
}

/// Returns the port of a Kubernetes target, if the rule that drops the target is one that selects a port.
#[must_use]
pub fn unwanted_port(rules: &[RelabelRule], mut labels: LabelSet) -> Option<String> {
    let rule = rules.iter().find(|rule| !rule.apply(&mut labels))?;
    let [source] = &rule.sources[..] else { return None };
    let is_port = source.ends_with("_port_name") || source.ends_with("_port_number");
    is_port.then(|| labels.value(source).to_owned())
}

impl RelabelRule {
    /// Returns whether the labels are kept.
    pub fn apply(&self, labels: &mut LabelSet) -> bool {
        let values: Vec<&str> = self.sources.iter().map(|name| labels.value(name)).collect();
        let input = values.join(&self.separator);
        match self.action {
            RelabelAction::Keep => return self.regex.is_match(&input),
            RelabelAction::Drop => return !self.regex.is_match(&input),
            RelabelAction::KeepEqual => return input == labels.value(&self.target),
            RelabelAction::DropEqual => return input != labels.value(&self.target),
            RelabelAction::Replace => {
                let Some(groups) = self.regex.captures(&input) else { return true };
                let name = expand(&self.target, &groups);
                if self.dialect.is_label_name(&name) {
                    labels.set(&name, &expand(&self.replacement, &groups));
                }
            }
            // Go maps each letter to one letter, so `ß` does not become `SS`.
            RelabelAction::Lowercase => {
                labels.set(
                    &self.target,
                    &String::from_iter(input.chars().filter_map(|it| it.to_lowercase().next())),
                );
            }
            RelabelAction::Uppercase => {
                let upper = |it: char| {
                    Some(it.to_uppercase())
                        .filter(|all| all.len() == 1)
                        .and_then(Iterator::last)
                        .unwrap_or(it)
                };
                labels.set(&self.target, &String::from_iter(input.chars().map(upper)));
            }
            RelabelAction::HashMod(modulus) => {
                let low_half =
                    u128::from_be_bytes(Md5::digest(&input).into()) & u128::from(u64::MAX);
                labels.set(&self.target, &(low_half % u128::from(modulus.get())).to_string());
            }
            RelabelAction::LabelMap => {
                let copy = |(name, value): (&String, &String)| {
                    Some((expand(&self.replacement, &self.regex.captures(name)?), value.clone()))
                };
                let copies: Vec<_> = labels.0.iter().filter_map(copy).collect();
                labels.0.extend(copies);
            }
            RelabelAction::LabelKeep => labels.0.retain(|name, _| self.regex.is_match(name)),
            RelabelAction::LabelDrop => labels.0.retain(|name, _| !self.regex.is_match(name)),
        }
        true
    }

    #[must_use]
    pub fn line(&self) -> usize {
        self.node.line()
    }

    pub(crate) fn read_all(
        parent: &YamlNode,
        key: &str,
        dialect: ScrapeDialect,
    ) -> Result<Vec<Self>, FileProblem> {
        parent.list(key)?.iter().map(|node| Self::read(node, dialect)).collect()
    }

    fn read(node: &YamlNode, dialect: ScrapeDialect) -> Result<Self, FileProblem> {
        node.check_keys(
            "a relabeling rule",
            &[
                "action",
                "source_labels",
                "separator",
                "regex",
                "modulus",
                "target_label",
                "replacement",
            ],
        )?;

        // `replacement:` without a value is the empty text, not the default.
        let text = |key: &str, default: &str| {
            node.entries()?
                .iter()
                .find(|it| it.name() == key)
                .map_or_else(|| Ok(default.to_owned()), |it| it.value.string())
        };
        let invalid = |why: &str| {
            node.field("regex").unwrap_or(node).problem(format!("invalid `regex`: {why}"))
        };
        let flags = if dialect.is_third() { "s" } else { "" };
        let pattern = strobe_formats::go_regex::translate(&format!(
            "^(?{flags}:{})$",
            text("regex", "(.*)")?
        ))
        .map_err(invalid)?;
        let rule = Self {
            action: RelabelAction::read(node)?,
            sources: node.optional("source_labels", YamlNode::texts)?.unwrap_or_default(),
            separator: text("separator", ";")?,
            regex: compile_shared(&pattern, REGEX_BYTES_MAX)
                .map_err(|why| invalid(why.to_string().lines().last().unwrap_or_default()))?,
            target: text("target_label", "")?,
            replacement: text("replacement", "$1")?,
            dialect,
            node: node.clone(),
        };
        rule.mistake().map_or(Ok(rule), |why| Err(node.problem(why)))
    }

    fn mistake(&self) -> Option<&'static str> {
        use RelabelAction as Action;
        let is_label_name = |name: &str| self.dialect.is_label_name(name);
        let is_template = |text: &str| {
            (self.dialect == ScrapeDialect::Third
                || text.matches("${").count() == text.matches('}').count())
                && is_label_name(&text.replace("${", "_").replace(['$', '}'], "_"))
        };
        let has_replacement = self.replacement != "$1";
        let has_options = has_replacement || self.separator != ";";
        let has_regex = self.node.field("regex").is_some_and(|it| it.text() != Ok("(.*)"));
        let (is_wrong, why) = match self.action {
            _ if !self.sources.iter().all(|name| is_label_name(name)) => {
                (true, "`source_labels` has an invalid label name")
            }
            Action::Keep | Action::Drop => return None,
            Action::LabelMap => {
                (!is_template(&self.replacement), "`replacement` must give a valid label name")
            }
            Action::LabelKeep | Action::LabelDrop => (
                has_options || !self.sources.is_empty() || !self.target.is_empty(),
                "this action takes only `regex`",
            ),
            Action::Replace => (!is_template(&self.target), NO_TARGET),
            Action::KeepEqual | Action::DropEqual if has_options || has_regex => {
                (true, "this action takes only `source_labels` and `target_label`")
            }
            Action::Lowercase | Action::Uppercase if has_replacement => {
                (true, "this action takes no `replacement`")
            }
            _ => (!is_label_name(&self.target), NO_TARGET),
        };
        is_wrong.then_some(why)
    }
}

impl RelabelAction {
    fn read(rule: &YamlNode) -> Result<Self, FileProblem> {
        let Some(node) = rule.field("action") else { return Ok(Self::Replace) };
        Ok(match node.text()?.to_ascii_lowercase().as_str() {
            "replace" => Self::Replace,
            "lowercase" => Self::Lowercase,
            "uppercase" => Self::Uppercase,
            "hashmod" => {
                let modulus = rule.required("modulus")?;
                Self::HashMod(
                    modulus.text()?.parse().map_err(|_| modulus.problem("expected 1 or more"))?,
                )
            }
            "keep" => Self::Keep,
            "drop" => Self::Drop,
            "keepequal" => Self::KeepEqual,
            "dropequal" => Self::DropEqual,
            "labelmap" => Self::LabelMap,
            "labelkeep" => Self::LabelKeep,
            "labeldrop" => Self::LabelDrop,
            other => return Err(node.problem(format!("unknown action `{other:.40}`"))),
        })
    }
}

impl fmt::Display for RelabelRule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts =
            self.node.entries().into_iter().flatten().map(|entry| match entry.value.text() {
                Ok(text) => format!("{}: {text}", entry.name()),
                Err(_) => format!("{}: [{}]", entry.name(), self.sources.join(", ")),
            });
        out.write_str(&parts.collect::<Vec<_>>().join(", "))
    }
}

fn expand(template: &str, groups: &Captures<'_>) -> String {
    let mut text = String::new();
    groups.expand(template, &mut text);
    text
}

const NO_TARGET: &str = "this action needs a valid label name in `target_label`";

/// The default of the library.
const REGEX_BYTES_MAX: usize = 10 << 20;
