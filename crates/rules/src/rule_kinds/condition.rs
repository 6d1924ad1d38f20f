//! What every kind of condition is compiled to, and the values that several kinds read.

use crate::labels::{ALERT_NAME, LabelSet};
use crate::log_rules::KeywordQuery;
use crate::log_rules::language::QueryLanguage;
use crate::yaml::{FileProblem, YamlNode};
use promql_parser::parser::Expr;
use promql_parser::parser::value::ValueType;
use promql_parser::util::escape_string;

/// A condition as a query.
#[derive(Debug)]
pub(crate) struct CompiledCondition {
    /// What makes the rule fire.
    pub(crate) expression: String,
    pub(crate) language: QueryLanguage,
    /// What to draw, if not the expression without its comparison.
    pub(crate) chart_expression: Option<String>,
    pub(crate) hysteresis: Option<ThresholdHysteresis>,
    pub(crate) keyword: Option<KeywordQuery>,
}

/// A second threshold, up to which an alert that fires keeps firing.
///
/// In PromQL that takes a look at `ALERTS`. The state machine knows what fires, and applies it without one: so it
/// also holds when the disk is full, or the series are at a broker that has died.
#[derive(Clone, Debug)]
pub(crate) struct ThresholdHysteresis {
    /// Selects all that is not beyond the second threshold.
    pub(crate) holding_query: String,
    pub(super) threshold: f64,
    pub(super) is_upper: bool,
}

impl CompiledCondition {
    pub(super) fn new(expression: String) -> Self {
        let language = QueryLanguage::PromQl;
        Self { expression, language, chart_expression: None, hysteresis: None, keyword: None }
    }

    /// Returns the one expression that does in Prometheus what this condition does in the rule `name`.
    pub(crate) fn visible_expression(&self, name: &str, labels: &LabelSet) -> String {
        let Some(hysteresis) = &self.hysteresis else { return self.expression.clone() };

        // Rules may share a name, as a warning and a critical one do. Their fixed labels tell them apart.
        let (mut ignored, mut matchers) = (String::new(), String::new());
        for (label, value) in labels.0.iter().filter(|(label, _)| *label != ALERT_NAME) {
            let label = if is_label_name(label) { label.clone() } else { quote(label) };
            ignored += &format!(", {label}");
            // What a template expands to is not known here, so it cannot be matched.
            if !value.contains("{{") {
                matchers += &format!(", {label}={}", quote(value));
            }
        }
        format!(
            "{} or ({} and ignoring (alertname, alertstate{ignored}) \
             ALERTS{{alertname={}, alertstate=\"firing\"{matchers}}})",
            self.expression,
            hysteresis.holding_query,
            quote(name)
        )
    }
}

impl ThresholdHysteresis {
    /// Returns whether a value is beyond the first threshold.
    pub(crate) fn fires_at(&self, value: f64) -> bool {
        if self.is_upper { self.threshold < value } else { value < self.threshold }
    }
}

/// Parses an expression that a rule can evaluate. An error points at `place`.
pub(crate) fn parse_expression(text: &str, place: &YamlNode) -> Result<Expr, FileProblem> {
    let expr = strobe_promql::parse(text)
        .map_err(|why| place.problem(format!("in the expression, {why}")))?;
    match expr.value_type() {
        ValueType::Vector | ValueType::Scalar => Ok(expr),
        ValueType::String => {
            Err(place.problem("the expression is a string; remove its inner quotes"))
        }
        ValueType::Matrix => Err(place.problem(
            "the expression is a range vector; wrap it in a function such as rate() or max_over_time()",
        )),
    }
}

/// Returns which of `keys` a map has. It must have exactly one.
pub(super) fn one_key_of<'a>(node: &YamlNode, keys: &[&'a str]) -> Result<&'a str, FileProblem> {
    let mut present = keys.iter().filter(|key| node.field(key).is_some());
    match (present.next(), present.next()) {
        (Some(key), None) => Ok(key),
        (Some(one), Some(other)) => {
            Err(node.problem(format!("`{one}` and `{other}` are mutually exclusive; keep one")))
        }
        (None, _) => Err(node.problem(format!("one of `{}` is required", keys.join("`, `")))),
    }
}

pub(super) fn finite_number(node: &YamlNode) -> Result<f64, FileProblem> {
    Some(node.number()?)
        .filter(|number| number.is_finite())
        .ok_or_else(|| node.problem("expected a finite number"))
}

/// Reads the name of a label, or a list of names, and returns them with commas between.
pub(super) fn label_list(node: &YamlNode) -> Result<String, FileProblem> {
    let names = if node.is_list() { node.texts()? } else { vec![node.string()?] };
    match names.iter().find(|name| !is_label_name(name)) {
        Some(name) => Err(node.problem(format!("`{name:.100}` is not a valid label name"))),
        None => Ok(names.join(", ")),
    }
}

/// Reads a text, or a list of texts. Neither may be empty.
pub(super) fn text_list(node: &YamlNode) -> Result<Vec<String>, FileProblem> {
    let texts = if node.is_list() { node.texts()? } else { vec![node.string()?] };
    if texts.is_empty() || texts.iter().any(String::is_empty) {
        return Err(node.problem("expected a text, or a list of texts; none may be empty"));
    }
    Ok(texts)
}

pub(super) fn quote(text: &str) -> String {
    format!("\"{}\"", escape_string(text))
}

fn is_label_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}
