//! One recording or alerting rule, read from its YAML.

use super::analysis::{ALERTS, ChartSubject, ExpressionFacts};
use super::end_labels::find_misfit;
use super::episode::{
    AlertDeferral, DEFERRAL_KEY, END_KEY, EPISODE_KEYS, EndCondition, SHARE_KEY, has_episode_keys,
    read_share,
};
use super::expected_absence::{ExpectedAbsence, GRACE_KEY, HOST_LABELS, NOT_ALWAYS_ON_KEY};
use super::holding::AlertHolding;
use super::shared_definitions::SharedDefinitions;
use crate::labels::LabelSet;
use crate::log_rules::analysis::{LineSubject, chart_of, facts_of, parse_logql};
use crate::log_rules::language::{FileLanguage, LANGUAGE_KEY, QueryLanguage};
use crate::log_rules::{KeywordQuery, LOG_LINES_MAX};
use crate::rule_kinds::{
    CONDITION_KEYS, LOG_CONDITION_KEYS, ThresholdHysteresis, parse_expression, read_condition,
};
use crate::rule_template::RuleTemplate;
use crate::yaml::{FileProblem, YamlNode};
use std::collections::{BTreeMap, BTreeSet};
use strobe_promql::SeriesLabels;

/// A rule whose expression and templates are known to parse.
#[derive(Clone, Debug)]
pub struct RuleDefinition {
    /// Stays the same while its file, group, name and labels do.
    pub id: String,
    /// The name of the alert, or of the recorded metric.
    pub name: String,
    pub kind: RuleKind,
    pub line: usize,
    /// The condition as PromQL or LogQL, whichever way it was written.
    pub expression: String,
    pub for_ms: i64,
    pub keep_firing_for_ms: i64,
    /// Those of the group and the rule, with their templates unexpanded.
    pub labels: LabelSet,
    pub annotations: LabelSet,
    /// The expression without its comparison.
    pub chart_expression: String,
    pub threshold: Option<f64>,
    pub(crate) language: QueryLanguage,
    /// Set if the language is a guess.
    pub(super) language_warning: Option<&'static str>,
    /// Whether the condition was written as an expression.
    pub(super) has_expr: bool,
    /// Whether it is LogQL, or has keys that are for rules over logs.
    pub(super) is_about_logs: bool,
    /// Whether it or its group has `ends_when`, or one of the keys that go with that.
    pub(super) has_episode_keys: bool,
    /// The least share of the time in which the condition of a pending alert must hold.
    pub(crate) for_share: f64,
    pub(crate) deferrals: Vec<AlertDeferral>,
    pub(crate) end: Option<Box<EndCondition>>,
    pub(crate) expected_absence: Option<Box<ExpectedAbsence>>,
    except_hosts: BTreeSet<String>,
    pub(crate) lines: Option<Box<LineSubject>>,
    pub(crate) keyword: Option<Box<KeywordQuery>>,
    log_lines: Option<usize>,
    pub(crate) holding: AlertHolding,
    pub(crate) hysteresis: Option<ThresholdHysteresis>,
    pub(crate) facts: ExpressionFacts,
    pub(crate) label_templates: BTreeMap<String, RuleTemplate>,
    pub(crate) annotation_templates: BTreeMap<String, RuleTemplate>,
    /// Whether a template may call `query`, and so read any metric.
    pub(crate) has_template_queries: bool,
    /// Why the engine cannot evaluate the expression, which parses.
    pub(super) evaluation_fault: Option<Box<FileProblem>>,
    /// The rule as it was written. As text it takes a fraction of the memory of its tree.
    source_json: Box<str>,
}

/// Queries that show whether a rule has anything to judge.
#[derive(Clone, Copy, Debug)]
pub struct RuleDataQueries<'a> {
    pub selector: &'a str,
    pub presence: &'a str,
}

/// What a rule does with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RuleKind {
    Alerting,
    Recording,
}

/// What the tree of an expression tells.
struct ExpressionAnalysis {
    chart: ChartSubject,
    facts: ExpressionFacts,
    lines: Option<LineSubject>,
    evaluation_fault: Option<Box<FileProblem>>,
}

impl RuleDefinition {
    /// Returns whether the expression is LogQL.
    #[must_use]
    pub fn is_logql(&self) -> bool {
        self.language == QueryLanguage::LogQl
    }

    /// Returns whether there are log lines behind its alerts.
    #[must_use]
    pub fn has_lines(&self) -> bool {
        self.lines.is_some()
    }

    /// Returns how many of them a notification shows, if the rule says so.
    #[must_use]
    pub fn log_lines(&self) -> Option<usize> {
        self.log_lines
    }

    /// Returns whether missing data can make the condition true.
    #[must_use]
    pub fn can_fire_on_missing_data(&self) -> bool {
        self.facts.tests_absence || self.facts.tests_for_less
    }

    /// Returns what is evaluated in each round. It differs from `expression` only for a threshold with `ends_at`.
    #[must_use]
    pub fn query(&self) -> &str {
        self.hysteresis.as_ref().map_or(&self.expression, |hysteresis| &hysteresis.holding_query)
    }

    /// Returns whether the query selects this metric by its name.
    #[must_use]
    pub fn reads(&self, metric: &str) -> bool {
        self.facts.metrics.contains(metric)
    }

    /// Returns why the rule has nothing to judge by, if none of the metrics that it compares `exists`.
    #[must_use]
    pub fn missing_data_reason(&self, exists: impl Fn(&str) -> bool) -> Option<String> {
        let ExpressionFacts { metrics, presence_query, reads_any_metric, .. } = &self.facts;
        // Without a filter, an empty result may be the rule's way to say that all is well.
        let is_missing = presence_query.is_some()
            && !reads_any_metric
            && !metrics.iter().any(|name| exists(name));
        metrics.first().filter(|_| is_missing).map(|name| format!("there are no samples of {name}"))
    }

    /// Returns why `ends_when` can never end one of its alerts.
    #[must_use]
    pub fn impossible_end_reason(&self) -> Option<&str> {
        self.end.as_ref()?.misfit.as_deref()
    }

    /// Returns the first selector of a PromQL rule, and a query that has a series wherever the rule has data to judge.
    #[must_use]
    pub fn data_queries(&self) -> Option<RuleDataQueries<'_>> {
        let ExpressionFacts { first_selector, presence_query, .. } = &self.facts;
        let selector = first_selector.as_deref().filter(|_| !self.facts.tests_absence)?;
        Some(RuleDataQueries { selector, presence: presence_query.as_deref()? })
    }

    /// Returns the rule as it was written, as JSON.
    #[must_use]
    pub fn form(&self) -> serde_json::Value {
        serde_json::from_str(&self.source_json).unwrap_or_default()
    }

    /// Returns whether the rule is turned off for the host of a series.
    pub(crate) fn excepts(&self, series: &SeriesLabels) -> bool {
        let mut hosts = HOST_LABELS.iter().map(|name| series.value(name));
        !self.except_hosts.is_empty()
            && hosts.any(|host| !host.is_empty() && self.except_hosts.contains(host))
    }

    /// Returns whether the host of a series is listed in `not_always_on`.
    pub(crate) fn not_always_on_host<'a>(&self, series: &'a SeriesLabels) -> Option<&'a str> {
        self.expected_absence.as_ref()?.not_always_on_host(series)
    }

    /// Returns the facts of the condition, and of `ends_when`.
    pub(crate) fn all_facts(&self) -> impl Iterator<Item = &ExpressionFacts> {
        std::iter::once(&self.facts).chain(self.end.as_ref().map(|end| &end.facts))
    }

    /// Returns whether a query of this rule may select one of these metrics.
    pub(crate) fn depends_on(&self, metrics: &BTreeSet<String>) -> bool {
        self.all_facts().any(|facts| facts.reads_one_of(metrics))
            || !self.deferrals.is_empty() && metrics.contains(ALERTS)
    }

    /// Returns the PromQL queries that decide when its alerts begin and end.
    pub(crate) fn promql_queries(&self) -> impl Iterator<Item = &str> {
        let own = (!self.is_logql()).then(|| self.query());
        let end = self.end.as_ref().map(|end| end.query.as_str());
        let reboots =
            self.expected_absence.as_ref().and_then(|hosts| hosts.reboot_query.as_deref());
        let deferrals = self.deferrals.iter().map(|other| other.query.as_str());
        own.into_iter().chain(end).chain(reboots).chain(deferrals)
    }

    /// Returns the labels that the rule sets to nothing. They may change while an alert stays the same.
    pub(crate) fn erased_label_names(&self) -> Vec<String> {
        let erased = self.labels.0.iter().filter(|(_, template)| template.is_empty());
        erased.map(|(name, _)| name.clone()).collect()
    }

    /// Reads a rule of `group`. The caller gives it its id.
    pub(super) fn read(
        node: &YamlNode,
        group: &YamlNode,
        definitions: &SharedDefinitions,
        file: &FileLanguage<'_>,
    ) -> Result<Self, FileProblem> {
        let kind = read_kind(node)?;
        let name = read_name(node, kind)?;

        // The rule's labels come last, and so win over the group's.
        let label_maps: Vec<_> = [group, node].iter().filter_map(|it| it.field("labels")).collect();
        let annotation_maps = Vec::from_iter(node.field("annotations"));
        let (labels, annotations) = (read_texts(&label_maps)?, read_texts(&annotation_maps)?);

        // The labels of a recording rule are plain text, braces and all.
        let templated_labels = if kind == RuleKind::Alerting { &label_maps[..] } else { &[] };
        let has_template_queries =
            labels.0.values().chain(annotations.0.values()).any(|text| text.contains("query"));

        let mut condition = read_condition(node)?;
        let expr = node.field("expr");
        if let Some(expr) = expr {
            condition.expression = definitions.expand(&condition.expression, expr)?;
        }
        let choice = expr.map(|_| file.choose(&condition.expression, node, group)).transpose()?;
        let language = choice.as_ref().map_or(condition.language, |choice| choice.language);
        let ExpressionAnalysis { chart, facts, lines, evaluation_fault } =
            ExpressionAnalysis::of(&condition.expression, language, expr.unwrap_or(node))?;
        let mut log_keys = LOG_CONDITION_KEYS.iter().chain(&[LANGUAGE_KEY, LOG_LINES_KEY]);
        let has_log_keys =
            log_keys.any(|key| node.field(key).is_some() || group.field(key).is_some());

        // Only what Prometheus would not load may behave otherwise than it does there. A pattern in the last lines
        // of a host that has died must not wait for the host.
        let is_about_patterns = lines.is_some() && language == QueryLanguage::PromQl;
        let is_held = expr.is_none() && !is_about_patterns;
        let usual_holding = if is_held { AlertHolding::Auto } else { AlertHolding::Off };
        let holding = AlertHolding::read(node)?.or(AlertHolding::read(group)?);

        let mut rule = Self {
            id: String::new(),
            kind,
            line: node.line(),
            expression: condition.visible_expression(&name, &labels),
            name,
            for_ms: node.optional("for", YamlNode::duration_ms)?.unwrap_or(0),
            keep_firing_for_ms: 0,
            language,
            language_warning: choice.and_then(|choice| choice.warning),
            has_expr: expr.is_some(),
            is_about_logs: has_log_keys || file.has_log_keys() || language == QueryLanguage::LogQl,
            has_episode_keys: has_episode_keys(node, group),
            for_share: 1.0,
            deferrals: Vec::new(),
            end: None,
            expected_absence: None,
            except_hosts: node
                .optional(EXCEPT_KEY, YamlNode::texts)?
                .into_iter()
                .flatten()
                .collect(),
            lines: lines.map(Box::new),
            keyword: condition.keyword.map(Box::new),
            log_lines: read_log_lines(node)?.or(read_log_lines(group)?),
            holding: holding.unwrap_or(usual_holding),
            chart_expression: condition.chart_expression.unwrap_or(chart.expression),
            threshold: chart.threshold.filter(|threshold| is_worth_telling(node, *threshold)),
            hysteresis: condition.hysteresis,
            facts,
            evaluation_fault,
            label_templates: read_templates(templated_labels)?,
            annotation_templates: read_templates(&annotation_maps)?,
            has_template_queries,
            labels,
            annotations,
            source_json: Box::default(),
        };
        if kind == RuleKind::Alerting {
            rule.read_episode(node, group, definitions)?;
        }
        rule.source_json = rule.standalone_form(node, group).to_string().into();
        Ok(rule)
    }

    /// Reads what says when an alert begins and ends, beyond its condition and its `for`.
    fn read_episode(
        &mut self,
        node: &YamlNode,
        group: &YamlNode,
        definitions: &SharedDefinitions,
    ) -> Result<(), FileProblem> {
        let hold_ms = |node: &YamlNode| node.optional("keep_firing_for", YamlNode::duration_ms);
        self.keep_firing_for_ms = hold_ms(node)?.or(hold_ms(group)?).unwrap_or(0);
        self.for_share = read_share(node)?.or(read_share(group)?).unwrap_or(1.0);
        self.deferrals = AlertDeferral::read_all(node, &self.name)?;
        self.expected_absence = ExpectedAbsence::read(node, self.for_ms)?.map(Box::new);

        let Some(end) = node.field(END_KEY) else { return Ok(()) };
        if self.has_lines() {
            return Err(end.problem("`ends_when` needs a rule on metrics; use `keep_firing_for`"));
        }
        if self.hysteresis.is_some() {
            return Err(end.problem("`ends_when` and `ends_at` are mutually exclusive; keep one"));
        }
        let mut condition = EndCondition::read(node, definitions)?;
        if let Some(condition) = &mut condition {
            let [start, end] =
                [&self.expression, &condition.query].map(|it| parse_expression(it, end));
            condition.misfit = find_misfit(&start?, &end?, &self.erased_label_names());
        }
        self.end = condition.map(Box::new);

        // Missing data is no sight of the end.
        if self.holding == AlertHolding::Off {
            self.holding = AlertHolding::Auto;
        }
        Ok(())
    }

    /// Returns the rule as it was written, but without need of its group's definitions and times.
    fn standalone_form(&self, node: &YamlNode, group: &YamlNode) -> serde_json::Value {
        let mut form = node.to_json();
        if !self.has_episode_keys {
            return form;
        }

        if self.has_expr {
            form["expr"] = self.expression.as_str().into();
        }
        if let Some(end) = &self.end {
            form[END_KEY] = end.query.as_str().into();
        }
        for key in ["keep_firing_for", SHARE_KEY] {
            let inherited = group.field(key).filter(|_| node.field(key).is_none());
            if let Some(value) = inherited.filter(|_| self.kind == RuleKind::Alerting) {
                form[key] = value.to_json();
            }
        }
        form
    }
}

impl ExpressionAnalysis {
    fn of(text: &str, language: QueryLanguage, place: &YamlNode) -> Result<Self, FileProblem> {
        if language == QueryLanguage::LogQl {
            let expr = parse_logql(text, place)?;
            let lines = Some(LineSubject::of_logql(&expr));
            return Ok(Self {
                chart: chart_of(&expr),
                facts: facts_of(&expr),
                lines,
                evaluation_fault: None,
            });
        }

        let expr = parse_expression(text, place)?;
        let (chart, facts) = (ChartSubject::of(&expr), ExpressionFacts::of(&expr));
        let evaluation_fault = strobe_promql::check_evaluable(expr)
            .err()
            .map(|why| Box::new(place.problem(format!("in the expression, {why}"))));
        Ok(Self { chart, lines: LineSubject::of_promql(&facts), facts, evaluation_fault })
    }
}

/// Reads the key `log_lines` of a rule or a group.
pub(super) fn read_log_lines(node: &YamlNode) -> Result<Option<usize>, FileProblem> {
    node.optional(LOG_LINES_KEY, |value| {
        let count = usize::try_from(value.integer()?).ok().filter(|it| *it <= LOG_LINES_MAX);
        count.ok_or_else(|| value.problem(format!("expected 0 to {LOG_LINES_MAX} lines")))
    })
}

/// "Value 0, threshold 1" would tell nobody anything about a stopped service, nor its opposite about a keyword.
fn is_worth_telling(rule: &YamlNode, threshold: f64) -> bool {
    rule.field("stopped").is_none() && (rule.field("keyword").is_none() || threshold > 0.0)
}

fn read_kind(node: &YamlNode) -> Result<RuleKind, FileProblem> {
    node.check_keys("a rule", &RULE_KEYS)?;
    let has = |key| node.field(key).is_some_and(|value| value.text() != Ok(""));
    match (has("alert"), has("record")) {
        (true, false) => return Ok(RuleKind::Alerting),
        (false, true) => {}
        _ => return Err(node.problem("a rule needs either `alert: NAME` or `record: NAME`")),
    }

    // Generators write `for: 0s` and `annotations: {}` into every rule, and Prometheus takes that.
    let is_set = |value: &YamlNode| {
        value.duration_ms() != Ok(0) && !value.entries().is_ok_and(<[_]>::is_empty)
    };
    let alerting_keys = ["for", "keep_firing_for", "keep_unknown_for", "annotations", EXCEPT_KEY]
        .into_iter()
        .chain(EPISODE_KEYS)
        .chain(CONDITION_KEYS)
        .chain(LOG_CONDITION_KEYS);
    for key in alerting_keys.filter(|key| *key != "expr") {
        if let Some(value) = node.field(key).filter(|value| is_set(value)) {
            return Err(value.problem(format!("a recording rule cannot have `{key}`")));
        }
    }
    Ok(RuleKind::Recording)
}

fn read_name(rule: &YamlNode, kind: RuleKind) -> Result<String, FileProblem> {
    let node = rule.required(if kind == RuleKind::Alerting { "alert" } else { "record" })?;
    let name = node.string()?;
    if NAME_BYTES_MAX < name.len() {
        return Err(node.problem(format!("the name is longer than {NAME_BYTES_MAX} bytes")));
    }

    // Since version 3, Prometheus takes dots and dashes too. Brackets and spaces are a misplaced expression.
    if kind == RuleKind::Recording
        && name.contains(|letter: char| letter.is_whitespace() || "{}()".contains(letter))
    {
        return Err(node.problem("`record` must be a metric name, such as job:requests:rate5m"));
    }
    Ok(name)
}

fn read_texts(maps: &[&YamlNode]) -> Result<LabelSet, FileProblem> {
    let mut texts = LabelSet::default();
    for map in maps {
        for entry in map.entries()? {
            if matches!(entry.name(), "" | "__name__") || NAME_BYTES_MAX < entry.name().len() {
                return Err(entry
                    .key
                    .problem(format!("`{:.100}` cannot be used as a name here", entry.name())));
            }
            texts.0.insert(entry.name().to_owned(), entry.value.string()?);
        }
        if ENTRIES_MAX < texts.0.len() {
            return Err(map.problem(format!(
                "a rule can have at most {ENTRIES_MAX} labels, and as many annotations"
            )));
        }
    }
    Ok(texts)
}

fn read_templates(maps: &[&YamlNode]) -> Result<BTreeMap<String, RuleTemplate>, FileProblem> {
    let mut templates = BTreeMap::new();
    for map in maps {
        for entry in map.entries()? {
            let explain =
                |why| entry.value.problem(format!("in the template of `{}`, {why}", entry.name()));
            templates.insert(
                entry.name().to_owned(),
                RuleTemplate::parse(entry.value.text()?).map_err(explain)?,
            );
        }
    }
    Ok(templates)
}

/// The keys of a rule, in the order in which they are usually written.
pub(super) const RULE_KEYS: [&str; 26] = [
    "alert",
    "record",
    LANGUAGE_KEY,
    "expr",
    "threshold",
    "trend",
    "anomaly",
    "combination",
    "stopped",
    "keyword",
    "rate",
    "absence",
    "new_pattern",
    "pattern_anomaly",
    END_KEY,
    DEFERRAL_KEY,
    EXCEPT_KEY,
    NOT_ALWAYS_ON_KEY,
    "for",
    SHARE_KEY,
    GRACE_KEY,
    "keep_firing_for",
    "keep_unknown_for",
    LOG_LINES_KEY,
    "labels",
    "annotations",
];
const EXCEPT_KEY: &str = "except_hosts";
pub(super) const LOG_LINES_KEY: &str = "log_lines";
/// The bytes of the name of a group, a rule, a label or an annotation.
pub(super) const NAME_BYTES_MAX: usize = 1024;
const ENTRIES_MAX: usize = 128;
