//! Line filters: a conjunction of substring and regular expression tests on an entry's text.
//!
//! A filter has two forms. [`LineFilter::matches`] tests a line. Its [`FilterPlan`] is a formula over literals, with
//! which a block decides for many lines at once, and without building their text.

mod literal;
mod matcher;
mod needed_value;
mod plan;

use crate::block::search_keys::SearchKeys;
use crate::error::LineFilterError;
use crate::fields::projection::FieldFilter;
pub(crate) use literal::{DigitLiteral, FilterLiteral};
use matcher::TextMatcher;
pub(crate) use needed_value::NeededValue;
use plan::FilterFormula;
pub(crate) use plan::{FilterPlan, FilterVerdict};
use std::sync::Arc;

/// One test of a line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LineTest {
    /// The line contains these bytes.
    Contains(Vec<u8>),
    /// The regular expression matches somewhere in the line. The syntax is the `regex` crate's.
    Regex(String),
}

/// Holds if any of its tests does or, if it is negated, none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LineCondition {
    /// The alternatives.
    pub any_of: Vec<LineTest>,
    /// Whether lines that pass a test are dropped instead of kept.
    pub is_negated: bool,
}

/// Compiled conditions, all of which must hold. The default passes every line.
#[derive(Clone, Debug, Default)]
pub struct LineFilter {
    all_of: Vec<LineCondition>,
    conditions: Vec<CompiledCondition>,
    plan: FilterPlan,
    pub(crate) field_hints: Vec<FieldHint>,
    pub(crate) needed_values: Vec<NeededValue>,
    pub(crate) field_filter: Option<Arc<dyn FieldFilter>>,
}

/// See [`LineFilter::add_field_hint`].
#[derive(Clone, Debug)]
pub(crate) struct FieldHint {
    pub(crate) labels: Vec<String>,
    needed: NeededText,
}

#[derive(Clone, Debug)]
enum NeededText {
    Substrings(FilterPlan),
    /// One of these.
    WholeValues(Vec<SearchKeys>),
}

#[derive(Clone, Debug)]
struct CompiledCondition {
    any_of: Vec<TextMatcher>,
    is_negated: bool,
}

impl LineFilter {
    /// Compiles conditions, all of which a line must meet.
    ///
    /// # Errors
    /// A regular expression is invalid or too large.
    pub fn new(all_of: &[LineCondition]) -> Result<Self, LineFilterError> {
        let mut filter = Self { all_of: all_of.to_vec(), ..Self::default() };
        for condition in all_of {
            let any_of = condition.any_of.iter().map(compile).collect::<Result<_, _>>()?;
            let mut formula = filter.plan.add_any_of(&condition.any_of);
            if condition.is_negated {
                formula = FilterFormula::Not(Box::new(formula));
            }
            filter.plan.require(formula);
            filter.conditions.push(CompiledCondition { any_of, is_negated: condition.is_negated });
        }
        Ok(filter)
    }

    /// Says that the caller will drop an entry unless one of the tests holds for a field of its line or its metadata,
    /// or its stream has one of `labels`. A scan may then skip blocks; it does not test single entries.
    pub fn add_field_hint(&mut self, labels: Vec<String>, any_of: &[LineTest]) {
        let mut plan = FilterPlan::default();
        let formula = plan.add_any_of(any_of);
        plan.require(formula);
        if plan.has_keys() {
            self.field_hints.push(FieldHint { labels, needed: NeededText::Substrings(plan) });
        }
    }

    /// Like [`Self::add_field_hint`], for the whole value of metadata or of a JSON or logfmt field. A scan may also skip single entries.
    pub fn add_value_hint(&mut self, labels: Vec<String>, any_of: &[&[u8]]) {
        self.needed_values.push(NeededValue::new(labels.clone(), any_of));
        let keys: Vec<_> = any_of.iter().map(|value| SearchKeys::of_whole_value(value)).collect();
        if !keys.iter().any(SearchKeys::is_empty) {
            self.field_hints.push(FieldHint { labels, needed: NeededText::WholeValues(keys) });
        }
    }

    /// Says that the caller will drop the entries that `filter` does not select. A scan may then leave them out.
    pub fn set_field_filter(&mut self, filter: Arc<dyn FieldFilter>) {
        self.field_filter = Some(filter);
    }

    /// Returns whether a line passes.
    #[must_use]
    pub fn matches(&self, text: &[u8]) -> bool {
        self.conditions.iter().all(|condition| {
            condition.any_of.iter().any(|test| test.matches(text)) != condition.is_negated
        })
    }

    /// Returns whether it has no conditions, and so passes every line.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.conditions.is_empty()
    }

    /// Returns the conditions that it was compiled from.
    #[must_use]
    pub fn conditions(&self) -> &[LineCondition] {
        &self.all_of
    }

    pub(crate) fn plan(&self) -> &FilterPlan {
        &self.plan
    }
}

impl FieldHint {
    /// Returns whether a block has none of the values, given which keys it may have.
    pub(crate) fn is_absent(&self, may_have: impl FnMut(&SearchKeys) -> bool) -> bool {
        match &self.needed {
            NeededText::Substrings(plan) => plan.fails_without(may_have),
            NeededText::WholeValues(any_of) => !any_of.iter().any(may_have),
        }
    }
}

fn compile(test: &LineTest) -> Result<TextMatcher, LineFilterError> {
    match test {
        LineTest::Contains(bytes) => Ok(TextMatcher::substring(bytes)),
        LineTest::Regex(pattern) => TextMatcher::regex(pattern).map_err(|error| LineFilterError {
            pattern: pattern.clone(),
            reason: error.to_string(),
        }),
    }
}
