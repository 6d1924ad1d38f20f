//! Reads a file's groups. It goes on after a faulty rule, so that one run shows all that has to be mended.

use super::definition::{LOG_LINES_KEY, NAME_BYTES_MAX, RuleDefinition, RuleKind, read_log_lines};
use super::episode::{SHARE_KEY, read_share};
use super::holding::{AlertHolding, HOLDING_KEY};
use super::shared_definitions::{DEFINITIONS_KEY, SharedDefinitions};
use crate::labels::{LabelFingerprint, LabelSet};
use crate::log_rules::language::{FileLanguage, LANGUAGE_KEY, declared_language};
use crate::yaml::{self, FileProblem, YamlNode};
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use strobe_formats::regex_budget::PatternCosts;
use strobe_promql::query_patterns;

/// A rule file without faults.
#[derive(Clone, Debug)]
pub struct RuleFile {
    pub name: String,
    pub groups: Vec<RuleGroup>,
    /// What is allowed but probably not meant, each with its place.
    pub warnings: Vec<String>,
}

/// Rules that are evaluated one after the other, for the same moment.
#[derive(Clone, Debug)]
pub struct RuleGroup {
    pub file: String,
    pub name: String,
    /// `None` leaves it to the installation.
    pub interval_ms: Option<i64>,
    pub query_offset_ms: i64,
    /// The most series that one rule may yield; 0 is no limit of the group's own.
    pub limit: usize,
    pub rules: Vec<Arc<RuleDefinition>>,
}

/// The faults of a rule file. Printed one a line.
#[derive(Clone, Debug, thiserror::Error)]
pub struct RuleFileError {
    pub(super) problems: Vec<FileProblem>,
}

#[derive(Default)]
struct FileReader {
    /// Whether a rule that cannot be evaluated is only warned of.
    is_lenient: bool,
    problems: Vec<FileProblem>,
    warnings: Vec<String>,
    group_lines: HashMap<String, usize>,
    /// How many rules so far had each identity.
    namesake_counts: HashMap<LabelFingerprint, u64>,
    rule_count: usize,
    text_bytes: usize,
}

impl RuleFile {
    /// Parses a file, in any encoding that editors save. `name` appears in errors, and is part of its rules' ids.
    ///
    /// # Errors
    /// Each fault, with its line and column.
    pub fn parse(name: &str, bytes: &[u8]) -> Result<Self, RuleFileError> {
        Self::read(name, bytes, FileReader::default())
    }

    /// Parses a file that was accepted before, perhaps by an older version. A rule that cannot be evaluated is
    /// kept with a warning, so that it fails alone and the others stay in force.
    ///
    /// # Errors
    /// Each other fault, with its line and column.
    pub fn parse_stored(name: &str, bytes: &[u8]) -> Result<Self, RuleFileError> {
        Self::read(name, bytes, FileReader { is_lenient: true, ..FileReader::default() })
    }

    fn read(name: &str, bytes: &[u8], mut reader: FileReader) -> Result<Self, RuleFileError> {
        match reader.read_groups(name, bytes) {
            Ok(groups) if reader.problems.is_empty() => {
                return Ok(Self { name: name.to_owned(), groups, warnings: reader.warnings });
            }
            Ok(_) => {}
            Err(problem) => reader.problems.push(problem),
        }
        Err(RuleFileError { problems: reader.problems })
    }

    /// Returns the regular expressions that its rules keep between evaluations.
    #[must_use]
    pub fn pattern_costs(&self) -> PatternCosts {
        let mut costs = PatternCosts::default();
        for rule in self.rules() {
            let queries = rule.promql_queries().chain(rule.is_logql().then(|| rule.query()));
            queries.flat_map(query_patterns).for_each(|pattern| costs.add(&pattern));
        }
        costs
    }

    /// Returns whether the file has LogQL, or keys that are for rules over logs.
    #[must_use]
    pub(crate) fn is_about_logs(&self) -> bool {
        self.rules().any(|rule| rule.is_about_logs)
    }

    /// Returns the rules of all groups.
    pub fn rules(&self) -> impl Iterator<Item = &RuleDefinition> {
        self.groups.iter().flat_map(|group| &group.rules).map(|rule| &**rule)
    }
}

impl FileReader {
    fn read_groups(&mut self, file: &str, bytes: &[u8]) -> Result<Vec<RuleGroup>, FileProblem> {
        if FILE_BYTES_MAX < bytes.len() {
            return Err(FileProblem::new(
                file,
                format!("the file is larger than {} MiB; split it", FILE_BYTES_MAX >> 20),
            ));
        }

        // Kubernetes' operator keeps the same groups inside a resource.
        let document = yaml::parse(file, bytes)?;
        let is_resource =
            document.field("kind").is_some_and(|kind| kind.text() == Ok("PrometheusRule"));
        let root = if is_resource { document.required("spec")? } else { &document };
        if root.is_list() || root.field("alert").is_some() {
            return Err(root.problem(
                "a rule file begins with `groups:`; each group has a `name` and its `rules`",
            ));
        }
        root.check_keys("a rule file", &["groups", LANGUAGE_KEY, "namespace"])?;
        let language = FileLanguage::new(root, bytes)?;

        let mut groups = Vec::new();
        for node in root.list("groups")? {
            match self.read_group(file, node) {
                Ok(mut group) => {
                    self.read_rules(node, &language, &mut group)?;

                    // A keyword rule reads only the lines that have arrived, so it can afford to run often.
                    let is_live = !group.rules.is_empty()
                        && group.rules.iter().all(|rule| rule.keyword.is_some());
                    if is_live {
                        group.interval_ms.get_or_insert(KEYWORD_INTERVAL_MS);
                    }
                    groups.push(group);
                }
                Err(problem) => self.note(problem)?,
            }
        }
        Ok(groups)
    }

    fn read_group(&mut self, file: &str, node: &YamlNode) -> Result<RuleGroup, FileProblem> {
        node.check_keys("a group", &GROUP_KEYS)?;
        // A fault here is reported once, not for each rule.
        AlertHolding::read(node)?;
        declared_language(node)?;
        read_log_lines(node)?;
        read_share(node)?;
        node.optional("keep_firing_for", YamlNode::duration_ms)?;
        let name = node.required("name")?.string()?;
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(
                node.problem(format!("a group name must be 1 to {NAME_BYTES_MAX} bytes long"))
            );
        }
        if let Some(line) = self.group_lines.insert(name.clone(), node.line()) {
            return Err(node.problem(format!(
                "the group `{name}` is already defined on line {line}; rename or merge them"
            )));
        }

        // For Prometheus an interval of 0 is the default, and a negative limit is none.
        let interval_ms = node.optional("interval", YamlNode::duration_ms)?.filter(|ms| 0 < *ms);
        let limit =
            usize::try_from(node.optional("limit", YamlNode::integer)?.unwrap_or(0)).unwrap_or(0);
        if interval_ms.is_some_and(|ms| ms < INTERVAL_MS_MIN) {
            self.warn(
                node,
                &format!("`{name}` is evaluated every {INTERVAL_MS_MIN}ms, the minimum interval"),
            );
        }

        Ok(RuleGroup {
            file: file.to_owned(),
            name,
            interval_ms: interval_ms.map(|ms| ms.max(INTERVAL_MS_MIN)),
            query_offset_ms: node.optional("query_offset", YamlNode::duration_ms)?.unwrap_or(0),
            limit,
            rules: Vec::new(),
        })
    }

    /// An error ends the reading of the file.
    fn read_rules(
        &mut self,
        group_node: &YamlNode,
        language: &FileLanguage<'_>,
        group: &mut RuleGroup,
    ) -> Result<(), FileProblem> {
        let definitions = match SharedDefinitions::read(group_node) {
            Ok(definitions) => definitions,
            Err(problem) => return self.note(problem),
        };
        self.text_bytes += definitions.text_bytes();
        self.check_size(group_node)?;

        for node in group_node.list("rules")? {
            let mut rule = match RuleDefinition::read(node, group_node, &definitions, language) {
                Ok(rule) => rule,
                Err(problem) => {
                    self.note(problem)?;
                    continue;
                }
            };

            match rule.evaluation_fault.take() {
                Some(fault) if self.is_lenient => self.warn(node, &fault.message),
                Some(fault) => self.note(*fault)?,
                None => {}
            }

            rule.language_warning.inspect(|warning| self.warn(node, warning));
            rule.impossible_end_reason().inspect(|reason| self.warn(node, reason));

            // Aliases and a group's labels make the rules larger than their file.
            let texts = rule.labels.0.iter().chain(&rule.annotations.0);
            self.text_bytes += rule.expression.len()
                + rule.end.as_ref().map_or(0, |end| end.query.len())
                + texts.map(|(name, text)| name.len() + text.len()).sum::<usize>();
            self.rule_count += 1;
            self.check_size(node)?;

            // A value that only chooses between fixed texts makes few alerts, and needs no warning.
            let prints_value = |text: &String| text.contains("$value") && !text.contains("if ");
            if rule.kind == RuleKind::Alerting && rule.labels.0.values().any(prints_value) {
                self.warn(node, "$value in a label creates a new alert for each new value; move it to an annotation");
            }
            rule.id = self.identify(&rule, group);
            group.rules.push(Arc::new(rule));
        }
        Ok(())
    }

    fn check_size(&self, node: &YamlNode) -> Result<(), FileProblem> {
        if RULES_MAX < self.rule_count || 2 * FILE_BYTES_MAX < self.text_bytes {
            let mebibytes = (2 * FILE_BYTES_MAX) >> 20;
            return Err(node.problem(format!(
                "a file can have at most {RULES_MAX} rules and {mebibytes} MiB of text; split it"
            )));
        }
        Ok(())
    }

    fn identify(&mut self, rule: &RuleDefinition, group: &RuleGroup) -> String {
        // The expression is left out, so that alerts outlast a change of their threshold.
        let labels = rule.labels.fingerprint().to_string();
        let kind = if rule.kind == RuleKind::Alerting { "alert" } else { "record" };
        let parts = [
            ("file", &group.file),
            ("group", &group.name),
            (kind, &rule.name),
            ("labels", &labels),
        ];
        let mut identity = LabelSet::from_iter(parts);

        // Rules may agree in all of these parts, so their order tells them apart.
        let count = self.namesake_counts.entry(identity.fingerprint()).or_default();
        *count += 1;
        identity.set("count", &count.to_string());
        identity.fingerprint().to_string()
    }

    fn note(&mut self, problem: FileProblem) -> Result<(), FileProblem> {
        if PROBLEMS_MAX <= self.problems.len() {
            return Err(FileProblem {
                message: "further errors are not shown".to_owned(),
                ..problem
            });
        }
        self.problems.push(problem);
        Ok(())
    }

    fn warn(&mut self, node: &YamlNode, message: &str) {
        let is_last = self.warnings.len() == PROBLEMS_MAX;
        if self.warnings.len() <= PROBLEMS_MAX {
            self.warnings.push(
                node.problem(if is_last { "further warnings are not shown" } else { message })
                    .to_string(),
            );
        }
    }
}

impl fmt::Display for RuleFileError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(
            &self.problems.iter().map(FileProblem::to_string).collect::<Vec<_>>().join("\n"),
        )
    }
}

/// The interval of a group for which neither its file nor the installation sets one.
pub const DEFAULT_INTERVAL_MS: i64 = 15_000;
/// The size of the largest rule file.
pub const FILE_BYTES_MAX: usize = 16 << 20;
const GROUP_KEYS: [&str; 12] = [
    "name",
    "interval",
    "limit",
    "query_offset",
    DEFINITIONS_KEY,
    SHARE_KEY,
    "keep_firing_for",
    HOLDING_KEY,
    LANGUAGE_KEY,
    LOG_LINES_KEY,
    "labels",
    "rules",
];
const KEYWORD_INTERVAL_MS: i64 = 500;
const INTERVAL_MS_MIN: i64 = 100;
const RULES_MAX: usize = 200_000;
const PROBLEMS_MAX: usize = 50;
