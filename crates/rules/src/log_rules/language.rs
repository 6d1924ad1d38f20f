//! Decides whether an `expr` is PromQL or LogQL. Loki's rule files have Prometheus' format, and do not say.
//!
//! Most expressions are valid in only one of the two. `rate({job="a"}[5m])` is valid in both. It is PromQL, as it was
//! before rules could read logs, unless its file has something that only a file for Loki has.

use super::analysis::ranges_of;
use crate::yaml::{FileProblem, YamlNode};
use std::cell::OnceCell;
use strobe_logql::syntax::ast::LogQlExpr;
use strobe_promql::NAME;
use strobe_wire::text_file;

/// The language of a rule's expression.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum QueryLanguage {
    PromQl,
    LogQl,
}

/// The language of one `expr`.
pub(crate) struct LanguageChoice {
    pub(crate) language: QueryLanguage,
    /// Set if it is a guess.
    pub(crate) warning: Option<&'static str>,
}

/// What a file says about its language.
pub(crate) struct FileLanguage<'a> {
    root: &'a YamlNode,
    bytes: &'a [u8],
    /// Worked out for the first expression that needs it.
    signs: OnceCell<LanguageSigns>,
}

/// The languages of which a file has a sure sign.
#[derive(Clone, Copy, Default)]
struct LanguageSigns {
    has_promql: bool,
    has_logql: bool,
}

enum ExpressionClass {
    Only(QueryLanguage),
    /// It selects without a metric name and without a pipeline.
    Ambiguous,
    /// It selects nothing, and has the same result in both.
    Constant,
}

impl<'a> FileLanguage<'a> {
    pub(crate) fn new(root: &'a YamlNode, bytes: &'a [u8]) -> Result<Self, FileProblem> {
        declared_language(root)?;
        Ok(Self { root, bytes, signs: OnceCell::new() })
    }

    /// Whether the file has keys that are for rules over logs.
    pub(crate) fn has_log_keys(&self) -> bool {
        FILE_KEYS.iter().any(|key| self.root.field(key).is_some())
    }

    /// Returns the language of `text`, which is the `expr` of `rule`.
    pub(crate) fn choose(
        &self,
        text: &str,
        rule: &YamlNode,
        group: &YamlNode,
    ) -> Result<LanguageChoice, FileProblem> {
        use QueryLanguage::{LogQl, PromQl};
        for node in [rule, group, self.root] {
            if let Some(language) = declared_language(node)? {
                return Ok(LanguageChoice { language, warning: None });
            }
        }

        let signs = || *self.signs.get_or_init(|| self.find_signs());
        let (language, warning) = match classify(text) {
            ExpressionClass::Only(language) => (language, None),
            ExpressionClass::Constant => (if signs().has_logql { LogQl } else { PromQl }, None),
            ExpressionClass::Ambiguous if signs().has_logql => {
                (LogQl, signs().has_promql.then_some(READ_AS_LOGQL))
            }
            ExpressionClass::Ambiguous => (PromQl, Some(READ_AS_PROMQL)),
        };
        Ok(LanguageChoice { language, warning })
    }

    fn find_signs(&self) -> LanguageSigns {
        // Only the tools for Loki's ruler write this key.
        let has_namespace = self.root.field("namespace").is_some();
        let is_marked = text_file::decode(self.bytes)
            .is_ok_and(|text| text.lines().any(|line| line == LOKI_MARK));
        let mut signs = LanguageSigns { has_logql: has_namespace || is_marked, has_promql: false };

        let groups = self.root.list("groups").unwrap_or_default();
        for rule in groups.iter().flat_map(|group| group.list("rules").unwrap_or_default()) {
            match rule.field("expr").and_then(|expr| expr.text().ok()).map(classify) {
                Some(ExpressionClass::Only(QueryLanguage::LogQl)) => signs.has_logql = true,
                Some(ExpressionClass::Only(QueryLanguage::PromQl)) | None => {
                    signs.has_promql = true;
                }
                Some(ExpressionClass::Ambiguous | ExpressionClass::Constant) => {}
            }
        }
        signs
    }
}

/// Adds a comment to a rule file, by which an expression that is valid in both languages is LogQL.
///
/// It is part of the text, so that every broker reads the file alike, and last, so that errors keep their lines.
pub fn mark_as_lokis(text: &mut String) {
    if !text.ends_with('\n') {
        text.push('\n');
    }
    text.extend([LOKI_MARK, "\n"]);
}

/// Returns whether a rule file shows by itself that it is for Loki. No version without log rules loaded such a one.
#[must_use]
pub fn is_lokis(bytes: &[u8]) -> bool {
    crate::yaml::parse("", bytes)
        .is_ok_and(|root| FileLanguage::new(&root, bytes).is_ok_and(|it| it.find_signs().has_logql))
}

/// Returns whether the chart expression of a rule or an alert is LogQL. Such a one always has a pipeline, so that
/// alerts and their history need no field for their language.
#[must_use]
pub fn is_logql_chart(expression: &str) -> bool {
    without_strings(expression).contains('|')
}

/// Reads the key `language` of a file, a group or a rule.
pub(crate) fn declared_language(node: &YamlNode) -> Result<Option<QueryLanguage>, FileProblem> {
    node.optional(LANGUAGE_KEY, |value| match value.text()?.to_ascii_lowercase().as_str() {
        "promql" => Ok(QueryLanguage::PromQl),
        "logql" => Ok(QueryLanguage::LogQl),
        _ => Err(value.problem("expected `promql` or `logql`")),
    })
}

fn classify(text: &str) -> ExpressionClass {
    let Ok(LogQlExpr::Metric(expr)) = strobe_logql::syntax::parse(text) else {
        // A malformed query gets the error of the language that it looks like.
        let code = without_strings(text);
        let has_filter = ["|", "}!=\"", "}!~"].iter().any(|mark| code.contains(mark));
        let language = if has_filter { QueryLanguage::LogQl } else { QueryLanguage::PromQl };
        return ExpressionClass::Only(language);
    };

    let ranges = ranges_of(&expr);
    if strobe_promql::parse(text).is_err() {
        ExpressionClass::Only(QueryLanguage::LogQl)
    } else if ranges.is_empty() {
        ExpressionClass::Constant
    } else if ranges.iter().flat_map(|range| &range.log.matchers).any(|it| it.name == NAME) {
        ExpressionClass::Only(QueryLanguage::PromQl)
    } else {
        ExpressionClass::Ambiguous
    }
}

/// Returns a query without spaces and comments, and with one `"` in place of each string.
fn without_strings(query: &str) -> String {
    let mut code = String::new();
    let mut letters = query.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '#' => drop(letters.find(|next| *next == '\n')),
            '"' | '\'' | '`' => {
                while let Some(next) = letters.next().filter(|next| *next != letter) {
                    if next == '\\' && letter != '`' {
                        letters.next();
                    }
                }
                code.push('"');
            }
            _ if letter.is_whitespace() => {}
            _ => code.push(letter),
        }
    }
    code
}

pub(crate) const LANGUAGE_KEY: &str = "language";
const LOKI_MARK: &str = "# strobe: loaded as a rule file of Loki";
const FILE_KEYS: [&str; 2] = [LANGUAGE_KEY, "namespace"];
const READ_AS_PROMQL: &str = "the expression is valid in PromQL and in LogQL, and is evaluated as PromQL; if it \
    is about logs, add `language: logql`, or load the file with --loki-rules (`strobe rules`: --loki)";
const READ_AS_LOGQL: &str = "the expression is valid in PromQL and in LogQL, and is evaluated as LogQL; if it \
    is about metrics, add `language: promql`";
