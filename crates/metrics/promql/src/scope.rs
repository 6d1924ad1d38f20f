//! A limit on which series somebody may see: label matchers, all of which must hold.
//!
//! An engine with a scope adds its matchers to every selection, here and at the peers. Operators and functions
//! never meet another series, so no result, count or error text can depend on one.

use crate::error::QueryError;
use crate::scope_text::{read_matchers, write_matchers};
use crate::series_labels::{NAME, SeriesLabels};
use regex::Regex;
use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use strobe_formats::go_regex;
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp, StoreError};
use strobe_wire::message::Hello;
use strobe_wire::schema::Column;

/// The series that somebody may see. The default is all of them. Clones are cheap.
#[derive(Clone, Default)]
pub struct LabelScope {
    limit: Option<Arc<ScopeLimit>>,
}

struct ScopeLimit {
    text: String,
    matchers: Vec<LabelMatcher>,
    /// For each of `matchers`.
    compiled: Vec<CompiledMatcher>,
}

impl LabelScope {
    /// Parses matchers such as `team="shop", env=~"prod|test"`, with or without braces.
    ///
    /// # Errors
    /// The text is malformed or too long. A blank one is an error too, so that an unset variable in a script
    /// does not grant everything.
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        read_matchers(text).and_then(Self::compile).map_err(|why| {
            QueryError::Parse(format!("{why}; write matchers such as team=\"shop\", env!=\"test\""))
        })
    }

    /// Reads what [`Self::as_str`] has returned.
    ///
    /// # Errors
    /// As [`Self::parse`], except that the empty text stands for all series.
    pub fn from_stored(text: &str) -> Result<Self, QueryError> {
        if text.is_empty() { Ok(Self::default()) } else { Self::parse(text) }
    }

    /// Returns the matchers as text, which is empty if there is no limit.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.limit.as_ref().map_or("", |limit| &limit.text)
    }

    /// Returns whether there is a limit.
    #[must_use]
    pub fn is_limited(&self) -> bool {
        self.limit.is_some()
    }

    /// Returns the matchers, sorted by label.
    #[must_use]
    pub fn matchers(&self) -> &[LabelMatcher] {
        self.limit.as_ref().map_or(&[], |limit| &limit.matchers)
    }

    /// Returns whether something is in the scope. `label` looks up its labels; an absent one counts as empty.
    pub fn allows<'a>(&self, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        (0..self.matchers().len()).all(|index| self.holds(index, &label))
    }

    /// Returns whether a writer with this scope may store a series.
    pub fn allows_writing<'a>(&self, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        let is_reserved =
            || label(NAME).is_some_and(is_broker_metric) || label("job") == Some(CHECK_JOB);
        !self.is_limited() || self.allows(&label) && !is_reserved()
    }

    /// Returns whether a series with these labels is in the scope under some metric name.
    pub(crate) fn allows_labels(&self, labels: &SeriesLabels) -> bool {
        let mut matchers = self.matchers().iter().enumerate();
        matchers.all(|(index, matcher)| {
            matcher.name == NAME || self.holds(index, |name| Some(labels.value(name)))
        })
    }

    /// Returns the labels that keep a series out of the scope, unless it would stay outside without them too.
    pub(crate) fn excluding_names(&self, labels: &SeriesLabels) -> Vec<String> {
        let mut names = Vec::new();
        for (index, matcher) in self.matchers().iter().enumerate() {
            if matcher.name == NAME || self.holds(index, |name| Some(labels.value(name))) {
                continue;
            }
            if !self.holds(index, |_| None) {
                return Vec::new();
            }
            names.push(matcher.name.clone());
        }
        names
    }

    /// Returns whether a host is in the scope, by its `instance`, its `job` and the labels of its agent.
    #[must_use]
    pub fn allows_host(&self, host: &Hello) -> bool {
        // A host that has not said hello has no labels yet, and so would pass any negation.
        !self.is_limited()
            || !host.instance.is_empty() && self.allows(|name| host_label(host, name))
    }

    /// Returns whether one series of a host is in the scope.
    #[must_use]
    pub fn allows_column(&self, host: &Hello, column: &Column) -> bool {
        // As in the store, a series' own label overrides that of its host.
        self.allows(|name| match name {
            NAME => Some(&column.name),
            _ => column.labels.value(name).or_else(|| host_label(host, name)),
        })
    }

    /// Returns `matchers` together with those of the scope, which hold for a host's present labels.
    #[must_use]
    pub fn narrow<'a>(&self, matchers: &'a [LabelMatcher]) -> Cow<'a, [LabelMatcher]> {
        match self.matchers() {
            [] => Cow::Borrowed(matchers),
            required => {
                let mark = [LabelMatcher::before_rights(required.len())];
                Cow::Owned([matchers, &mark, required].concat())
            }
        }
    }

    /// Returns whether `matchers` can only match what is in the scope. Patterns are compared as text, so the
    /// answer may be a needless no.
    #[must_use]
    pub fn covers(&self, matchers: &[LabelMatcher]) -> bool {
        self.missing_from(matchers).next().is_none()
    }

    /// Returns the matchers of the scope that `matchers` need in addition to stay within it.
    pub fn missing_from<'a>(
        &'a self,
        matchers: &'a [LabelMatcher],
    ) -> impl Iterator<Item = &'a LabelMatcher> {
        let missing = self.matchers().iter().enumerate().filter(|(index, required)| {
            // `team="a"` is within `team=~"a|b"`, since it leaves only one value to test.
            let implies = |given: &LabelMatcher| {
                let is_fixed = given.name == required.name && given.op == MatchOp::Equal;
                given == *required || is_fixed && self.holds(*index, |_| Some(&given.value))
            };
            !matchers.iter().any(implies)
        });
        missing.map(|(_, required)| required)
    }

    /// Returns the scope that has exactly what is in either, if matchers can express that.
    #[must_use]
    pub fn union(&self, other: &Self) -> Option<Self> {
        if self.covers(other.matchers()) {
            return Some(self.clone());
        }
        if other.covers(self.matchers()) {
            return Some(other.clone());
        }

        // If they differed in two labels, merging each would also grant the mixed combinations.
        let (mut common, ours): (Vec<_>, Vec<_>) =
            self.matchers().iter().cloned().partition(|it| other.matchers().contains(it));
        let theirs: Vec<_> = other.matchers().iter().filter(|it| !common.contains(it)).collect();
        let ([ours], [theirs]) = (ours.as_slice(), theirs.as_slice()) else { return None };
        if ours.name != theirs.name {
            return None;
        }

        let value = format!("{}|{}", as_alternative(ours)?, as_alternative(theirs)?);
        common.push(LabelMatcher { name: ours.name.clone(), op: MatchOp::Regex, value });
        Self::compile(common).ok()
    }

    fn compile(mut matchers: Vec<LabelMatcher>) -> Result<Self, String> {
        // Scopes are compared by their text, which should not depend on the order of the labels.
        matchers.sort_by(|a, b| a.name.cmp(&b.name));
        matchers.dedup();
        let text = write_matchers(&matchers)?;

        let compile = |matcher: &LabelMatcher| {
            CompiledMatcher::new(matcher).map_err(|error| match error {
                StoreError::Pattern { value, why, .. } => {
                    format!("{value:?} is not a valid regular expression: {why}")
                }
                other => other.to_string(),
            })
        };
        let compiled = matchers.iter().map(compile).collect::<Result<_, _>>()?;
        Ok(Self { limit: Some(Arc::new(ScopeLimit { text, matchers, compiled })) })
    }

    /// Tests the matcher at `index`.
    fn holds<'a>(&self, index: usize, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        let Some(limit) = &self.limit else { return true };
        let matcher = &limit.compiled[index];
        matcher.matches(label(&matcher.name).unwrap_or(""))
    }
}

/// Returns whether only brokers write a metric. Pages and default rules believe it, whatever its labels.
pub(crate) fn is_broker_metric(name: &str) -> bool {
    let Some(rest) = name.strip_prefix("strobe_") else { return false };
    rest.starts_with("check_") || BROKER_METRICS.contains(&rest)
}

/// The job of the brokers' checks, which also write `probe_*`.
const CHECK_JOB: &str = "strobe-check";
/// Without their prefix `strobe_`. All that begin with `strobe_check_` count too.
const BROKER_METRICS: [&str; 9] = [
    "finding",
    "heartbeat_timestamp_seconds",
    "kubernetes_object_refused",
    "log_new_pattern",
    "log_output_lag_seconds",
    "log_pattern_info",
    "log_pattern_lines_total",
    "log_stream_lines_total",
    "target_info",
];

fn host_label<'a>(host: &'a Hello, name: &str) -> Option<&'a str> {
    match name {
        "instance" => Some(&host.instance),
        "job" => Some(&host.job),
        _ => host.labels.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str()),
    }
}

/// Returns a pattern for the values that a matcher accepts, which can stand beside a `|`.
fn as_alternative(matcher: &LabelMatcher) -> Option<String> {
    match matcher.op {
        MatchOp::Equal => Some(regex::escape(&matcher.value)),
        MatchOp::Regex if !is_self_contained(&matcher.value) => None,
        // A flag such as `(?i)` would reach into the next alternative, and so would a quotation by `\Q`.
        MatchOp::Regex if matcher.value.contains("\\Q") => None,
        MatchOp::Regex if matcher.value.contains("(?") => Some(format!("(?:{})", matcher.value)),
        MatchOp::Regex => Some(matcher.value.clone()),
        MatchOp::NotEqual | MatchOp::NotRegex => None,
    }
}

/// Returns false for a pattern such as `a)(b`, which compiles only by closing the group that anchors it.
fn is_self_contained(pattern: &str) -> bool {
    go_regex::translate(pattern).is_ok_and(|translated| Regex::new(&translated).is_ok())
}

impl PartialEq for LabelScope {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for LabelScope {}

impl fmt::Display for LabelScope {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

impl fmt::Debug for LabelScope {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "LabelScope({self})")
    }
}
