//! Label matchers, and their compiled form.

use super::literal_set::literal_set;
use crate::StoreError;
use crate::names::NameRef;
use foldhash::HashSet;

use regex::Regex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use strobe_formats::go_regex;
use strobe_formats::regex_budget::compile_shared;
use strobe_wire::schema::Labels;

/// One condition on a label.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct LabelMatcher {
    /// The label; `__name__` is the metric.
    pub name: String,
    /// How it is compared.
    pub op: MatchOp,
    /// The value or pattern. An absent label counts as an empty value.
    pub value: String,
}

/// How a [`LabelMatcher`] compares.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum MatchOp {
    /// `=`
    Equal,
    /// `!=`
    NotEqual,
    /// `=~`, anchored at both ends.
    Regex,
    /// `!~`, anchored at both ends.
    NotRegex,
}

/// A compiled [`LabelMatcher`].
#[derive(Debug)]
pub struct CompiledMatcher {
    /// The label that it tests.
    pub name: String,
    predicate: LabelPredicate,
    /// Whether it tests a host's present labels, whatever the time of the samples.
    pub(super) is_right: bool,
}

#[derive(Debug)]
enum LabelPredicate {
    Equal(String),
    NotEqual(String),
    Regex(Arc<Regex>),
    NotRegex(Arc<Regex>),
    AnyOf(HashSet<String>),
    NoneOf(HashSet<String>),
}

impl CompiledMatcher {
    /// Compiles a matcher.
    ///
    /// # Errors
    /// Its pattern is invalid or too large.
    pub fn new(matcher: &LabelMatcher) -> Result<Self, StoreError> {
        let regex = || {
            shared_pattern(&matcher.value).map_err(|why| StoreError::Pattern {
                name: matcher.name.clone(),
                value: matcher.value.clone(),
                why,
            })
        };

        let predicate = match matcher.op {
            MatchOp::Equal => LabelPredicate::Equal(matcher.value.clone()),
            MatchOp::NotEqual => LabelPredicate::NotEqual(matcher.value.clone()),
            MatchOp::Regex if let Some(values) = literal_set(&matcher.value) => {
                LabelPredicate::AnyOf(values)
            }
            MatchOp::NotRegex if let Some(values) = literal_set(&matcher.value) => {
                LabelPredicate::NoneOf(values)
            }
            MatchOp::Regex => LabelPredicate::Regex(regex()?),
            MatchOp::NotRegex => LabelPredicate::NotRegex(regex()?),
        };
        Ok(Self { name: matcher.name.clone(), predicate, is_right: false })
    }

    /// Returns the value if this matcher is `name="value"` with a value that is not empty.
    pub(crate) fn required_value(&self, name: &str) -> Option<&str> {
        match &self.predicate {
            LabelPredicate::Equal(value) if self.name == name && !value.is_empty() => Some(value),
            _ => None,
        }
    }

    /// Returns all values that match, if the matcher lists them.
    #[must_use]
    pub fn listed_values(&self) -> Option<Vec<&str>> {
        match &self.predicate {
            LabelPredicate::Equal(value) => Some(vec![value]),
            LabelPredicate::AnyOf(values) => Some(values.iter().map(String::as_str).collect()),
            _ => None,
        }
    }

    /// Tests the label's value, which is empty if the label is absent.
    #[must_use]
    pub fn matches(&self, value: &str) -> bool {
        match &self.predicate {
            LabelPredicate::Equal(wanted) => wanted == value,
            LabelPredicate::NotEqual(wanted) => wanted != value,
            LabelPredicate::AnyOf(values) => values.contains(value),
            LabelPredicate::NoneOf(values) => !values.contains(value),
            LabelPredicate::Regex(pattern) => pattern.is_match(value),
            LabelPredicate::NotRegex(pattern) => !pattern.is_match(value),
        }
    }

    /// Tests a series by its own label, or else by its source's.
    pub(crate) fn matches_series(&self, series: NameRef<'_>, source: &Labels) -> bool {
        self.matches(series.value_in(source, &self.name).unwrap_or(""))
    }
}

/// Compiles a pattern as Prometheus does: in Go's syntax, and anchored at both ends.
///
/// # Errors
/// The pattern is invalid or too large.
pub fn compile_pattern(pattern: &str) -> Result<Regex, String> {
    shared_pattern(pattern).map(Arc::unwrap_or_clone)
}

fn shared_pattern(pattern: &str) -> Result<Arc<Regex>, String> {
    // The group keeps an alternation inside the anchors, and its `s` lets `.` match a newline.
    let translated = go_regex::translate(pattern)?;
    let whole = compile_shared(&format!("^(?s:{translated})$"), PATTERN_BYTES_MAX);
    whole.map_err(|error| error.to_string())
}

/// The bound on a compiled pattern. Each repetition of `\pL` takes about 45 KiB.
const PATTERN_BYTES_MAX: usize = 2 << 20;
