//! Conditions on labels, as routes, inhibition rules and silences have them: `severity=~"critical|page"`.
//!
//! A missing label has the empty value. A regular expression is Go's, and must match the whole value.

mod syntax;

#[cfg(test)]
mod tests;

use crate::labels::LabelSet;
use regex::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};
use std::fmt;
use strobe_formats::go_regex;
pub use syntax::MatchOperator;
use syntax::MatcherParts;

/// A condition on one label.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "MatcherParts", into = "MatcherParts")]
pub struct LabelMatcher {
    parts: MatcherParts,
    regex: Option<Regex>,
}

/// Conditions that must all hold. The empty set matches everything.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MatcherSet(pub Vec<LabelMatcher>);

impl LabelMatcher {
    /// Builds a matcher from its parts.
    ///
    /// # Errors
    /// The name is empty, or the regular expression is invalid or too large.
    pub fn new(name: &str, operator: MatchOperator, value: &str) -> Result<Self, String> {
        MatcherParts { name: name.to_owned(), value: value.to_owned(), operator }.try_into()
    }

    /// Parses one matcher. Its value may contain commas without quotes.
    ///
    /// # Errors
    /// Says what is wrong with the text.
    pub fn parse(text: &str) -> Result<Self, String> {
        syntax::parse(text)?.try_into()
    }

    /// Returns the name of the label.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.parts.name
    }

    /// Returns how the label is compared.
    #[must_use]
    pub fn operator(&self) -> MatchOperator {
        self.parts.operator
    }

    /// Returns the value or regular expression that the label is compared with.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.parts.value
    }

    /// Returns whether the condition holds.
    #[must_use]
    pub fn matches(&self, labels: &LabelSet) -> bool {
        let value = labels.value(self.name());
        let is_found = self
            .regex
            .as_ref()
            .map_or_else(|| value == self.value(), |regex| regex.is_match(value));
        is_found == self.is_positive()
    }

    pub(crate) fn is_positive(&self) -> bool {
        matches!(self.operator(), MatchOperator::Equal | MatchOperator::Regex)
    }
}

impl MatcherSet {
    /// Parses matchers separated by commas, with or without braces around them.
    ///
    /// # Errors
    /// Says what is wrong with the first bad matcher.
    pub fn parse(text: &str) -> Result<Self, String> {
        let texts = syntax::split(text);
        if MATCHERS_MAX < texts.len() {
            return Err(format!("there are more than {MATCHERS_MAX} matchers"));
        }
        texts.into_iter().map(LabelMatcher::parse).collect::<Result<_, _>>().map(Self)
    }

    /// Returns matchers for whatever has all of these labels.
    #[must_use]
    pub fn equal_to(labels: &LabelSet) -> Self {
        let pairs = labels.0.iter();
        Self(
            pairs
                .filter_map(|(name, value)| {
                    LabelMatcher::new(name, MatchOperator::Equal, value).ok()
                })
                .collect(),
        )
    }

    /// Returns whether all conditions hold.
    #[must_use]
    pub fn matches(&self, labels: &LabelSet) -> bool {
        self.0.iter().all(|matcher| matcher.matches(labels))
    }

    /// Puts the matchers in the order that they have in Alertmanager's group keys.
    pub(crate) fn sort(&mut self) {
        self.0.sort_by(|left, right| left.parts.cmp(&right.parts));
    }
}

impl TryFrom<MatcherParts> for LabelMatcher {
    type Error = String;

    fn try_from(parts: MatcherParts) -> Result<Self, String> {
        if parts.name.is_empty() {
            return Err("a matcher needs a label name".to_owned());
        }

        let is_regex = matches!(parts.operator, MatchOperator::Regex | MatchOperator::NotRegex);
        let regex = is_regex.then(|| compile(&parts.value)).transpose();
        let regex = regex.map_err(|why| {
            format!("the regular expression for {:?} is invalid: {why}", parts.name)
        })?;
        Ok(Self { parts, regex })
    }
}

impl From<LabelMatcher> for MatcherParts {
    fn from(matcher: LabelMatcher) -> Self {
        matcher.parts
    }
}

impl PartialEq for LabelMatcher {
    fn eq(&self, other: &Self) -> bool {
        self.parts == other.parts
    }
}

impl Eq for LabelMatcher {}

impl fmt::Display for LabelMatcher {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parts.fmt(out)
    }
}

impl fmt::Display for MatcherSet {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        write!(out, "{{{}}}", texts.join(","))
    }
}

/// Reads the labels of an alert from words like `name=value` or `name="value"`.
///
/// # Errors
/// A word has another form.
pub fn parse_labels(words: impl IntoIterator<Item: AsRef<str>>) -> Result<LabelSet, String> {
    let mut labels = LabelSet::default();
    for word in words {
        match syntax::parse(word.as_ref()) {
            Ok(MatcherParts { name, value, operator: MatchOperator::Equal })
                if !name.is_empty() =>
            {
                labels.set(&name, &value);
            }
            _ => {
                return Err(format!(
                    "{:?} is not a label; expected name=value, such as alertname=HostLost",
                    word.as_ref()
                ));
            }
        }
    }
    Ok(labels)
}

fn compile(pattern: &str) -> Result<Regex, String> {
    // The group makes the anchors apply to every alternative of a pattern like `a|b`.
    let anchored = format!("^(?:{})$", go_regex::translate(pattern)?);
    RegexBuilder::new(&anchored).size_limit(REGEX_BYTES_MAX).build().map_err(|error| {
        // The lines before the last one show the translated pattern, which the user has not written.
        let text = error.to_string();
        text.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
    })
}

pub(crate) const MATCHERS_MAX: usize = 256;
/// The bound on a compiled expression. It has room for a list of a thousand host names.
const REGEX_BYTES_MAX: usize = 4 << 20;
