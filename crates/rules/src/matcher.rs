//! Conditions on labels, as routes, inhibition rules and silences have them: `severity=~"critical|page"`.
//!
//! A missing label has the empty value. A regular expression is Go's, and must match the whole value.

mod syntax;

#[cfg(test)]
mod tests;

use crate::labels::LabelSet;
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::fmt;
use std::sync::{Arc, OnceLock};
use strobe_formats::go_regex;
use strobe_formats::regex_budget::{
    check_syntax, compile_shared, describe_excess, estimated_bytes, last_line,
};
pub use syntax::MatchOperator;
use syntax::MatcherParts;

/// A condition on one label.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "MatcherParts", into = "MatcherParts")]
pub struct LabelMatcher {
    parts: MatcherParts,
    pattern: Option<LazyPattern>,
}

/// A regular expression that is compiled on its first use, so that a budget can refuse it before.
#[derive(Clone, Debug)]
struct LazyPattern {
    estimated_bytes: usize,
    /// `None` if a stored pattern no longer compiles, which then matches nothing.
    regex: OnceLock<Option<Arc<Regex>>>,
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
        Self::checked(MatcherParts { name: name.to_owned(), value: value.to_owned(), operator })
    }

    /// Parses one matcher. Its value may contain commas without quotes.
    ///
    /// # Errors
    /// Says what is wrong with the text.
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::checked(syntax::parse(text)?)
    }

    fn checked(parts: MatcherParts) -> Result<Self, String> {
        let matcher = Self::try_from(parts)?;

        // The estimate covers two automata, so a smaller pattern is sure to fit.
        if matcher.pattern_bytes() > 2 * REGEX_BYTES_MAX {
            compile(matcher.value(), REGEX_BYTES_MAX)
                .map_err(|why| invalid(matcher.name(), &why))?;
        }
        Ok(matcher)
    }

    /// Returns about how much memory its regular expression takes in use, if it has one.
    pub(crate) fn pattern_bytes(&self) -> usize {
        self.pattern.as_ref().map_or(0, |pattern| pattern.estimated_bytes)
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
        let is_found = match &self.pattern {
            Some(pattern) => {
                let regex =
                    pattern.regex.get_or_init(|| compile(self.value(), IN_USE_BYTES_MAX).ok());
                regex.as_ref().is_some_and(|regex| regex.is_match(value))
            }
            None => value == self.value(),
        };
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

    /// Returns a sentence for the user if the regular expressions take more than one request may bring.
    #[must_use]
    pub fn pattern_excess(&self) -> Option<String> {
        let bytes = distinct_pattern_bytes(self.0.iter());
        describe_excess("these matchers", bytes, SET_PATTERN_BYTES_MAX)
    }

    /// Frees the compiled regular expressions. A later use compiles them again.
    pub(crate) fn drop_compiled_patterns(&mut self) {
        for pattern in self.0.iter_mut().filter_map(|matcher| matcher.pattern.as_mut()) {
            pattern.regex.take();
        }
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

        if !matches!(parts.operator, MatchOperator::Regex | MatchOperator::NotRegex) {
            return Ok(Self { parts, pattern: None });
        }
        let source = anchored(&parts.value).map_err(|why| invalid(&parts.name, &why))?;
        check_syntax(&source).map_err(|why| invalid(&parts.name, &why))?;

        let estimated_bytes = estimated_bytes(&parts.value);
        Ok(Self { parts, pattern: Some(LazyPattern { estimated_bytes, regex: OnceLock::new() }) })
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

/// Returns the memory that the matchers' regular expressions take in use. Equal ones are shared.
#[expect(single_use_lifetimes, reason = "an `impl` argument cannot have an anonymous one")]
pub(crate) fn distinct_pattern_bytes<'a>(
    matchers: impl Iterator<Item = &'a LabelMatcher>,
) -> usize {
    let mut seen = HashSet::new();
    let distinct =
        matchers.filter(|matcher| matcher.pattern.is_some() && seen.insert(matcher.value()));
    distinct.map(LabelMatcher::pattern_bytes).fold(0, usize::saturating_add)
}

fn anchored(pattern: &str) -> Result<String, String> {
    // The group makes the anchors apply to every alternative of a pattern like `a|b`.
    Ok(format!("^(?:{})$", go_regex::translate(pattern)?))
}

fn compile(pattern: &str, size_limit: usize) -> Result<Arc<Regex>, String> {
    compile_shared(&anchored(pattern)?, size_limit).map_err(|why| last_line(&why.to_string()))
}

fn invalid(name: &str, why: &str) -> String {
    format!("the regular expression for {name:?} is invalid: {why}")
}

pub(crate) const MATCHERS_MAX: usize = 256;
/// The bound on a compiled expression. It has room for a list of a thousand host names.
const REGEX_BYTES_MAX: usize = 4 << 20;
/// The bound on one that was accepted. It leaves room for an estimate that was too low.
const IN_USE_BYTES_MAX: usize = 4 * REGEX_BYTES_MAX;
const SET_PATTERN_BYTES_MAX: usize = 16 << 20;
