//! A filter as a formula over literals, in three-valued logic.
//!
//! `timeout.*(db|cache)` becomes `timeout AND (db OR cache) AND unknown`: a line without the literals fails, and one
//! with them must be tested. `(?i)timeout` becomes one literal, which decides both ways.

use super::LineTest;
use crate::block::needles::NeedleFilter;
use crate::block::search_keys::{FilterKind, SearchKeys};
use std::mem;

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Hir, HirKind};

use super::literal::{FilterLiteral, LiteralDraft};

/// What is known about a statement. AND is the minimum, and OR the maximum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FilterVerdict {
    No,
    Maybe,
    Yes,
}

/// The literals of a filter, and how they combine.
#[derive(Clone, Debug, Default)]
pub(crate) struct FilterPlan {
    literals: Vec<FilterLiteral>,
    all_of: Vec<FilterFormula>,
}

#[derive(Clone, Debug)]
pub(super) enum FilterFormula {
    /// Only the text can tell.
    Unknown,
    /// The line contains the literal with this index.
    Literal(usize),
    All(Vec<Self>),
    Any(Vec<Self>),
    Not(Box<Self>),
}

impl FilterPlan {
    pub(crate) fn literals(&self) -> &[FilterLiteral] {
        &self.literals
    }

    /// Returns whether a line passes, given for each literal whether the line contains it.
    pub(crate) fn decide(&self, contains: &[FilterVerdict]) -> FilterVerdict {
        decide_all(&self.all_of, contains)
    }

    /// Returns whether any block's filters could rule it out.
    pub(crate) fn has_keys(&self) -> bool {
        self.fails_without(SearchKeys::is_empty)
    }

    /// The same, for a filter at the start of a block.
    pub(crate) fn has_needles(&self) -> bool {
        self.fails_without(|keys| keys.of_kind(FilterKind::Ids).is_empty())
    }

    /// Returns whether the filter at the start of a block shows that none of its lines passes.
    pub(crate) fn rules_out(&self, block: &[u8]) -> bool {
        self.has_needles()
            && NeedleFilter::of(block).is_some_and(|filter| {
                self.fails_without(|keys| {
                    keys.allows_folded_letter || filter.may_have(keys.of_kind(FilterKind::Ids))
                })
            })
    }

    /// Returns whether no line passes in a block, given which literals it may have.
    pub(crate) fn fails_without(&self, mut may_have: impl FnMut(&SearchKeys) -> bool) -> bool {
        let verdict = |literal: &FilterLiteral| {
            if may_have(&literal.keys) { FilterVerdict::Maybe } else { FilterVerdict::No }
        };
        self.decide(&Vec::from_iter(self.literals.iter().map(verdict))) == FilterVerdict::No
    }

    pub(super) fn require(&mut self, formula: FilterFormula) {
        self.all_of.push(formula);
    }

    pub(super) fn add_any_of(&mut self, tests: &[LineTest]) -> FilterFormula {
        let formulas = tests.iter().map(|test| match test {
            LineTest::Contains(bytes) => self.add_substring(bytes),
            LineTest::Regex(pattern) => self.add_regex(pattern),
        });
        FilterFormula::Any(formulas.collect())
    }

    fn add_substring(&mut self, bytes: &[u8]) -> FilterFormula {
        let mut draft = LiteralDraft::default();
        draft.push_bytes(bytes);
        self.add_literal(draft)
    }

    fn add_regex(&mut self, pattern: &str) -> FilterFormula {
        // These are the settings of `regex::bytes`.
        let parsed = ParserBuilder::new().utf8(false).build().parse(pattern);
        parsed.map_or(FilterFormula::Unknown, |expression| self.add_expression(&expression))
    }

    /// The parser limits the nesting, and so the depth of this recursion.
    fn add_expression(&mut self, expression: &Hir) -> FilterFormula {
        match expression.kind() {
            HirKind::Empty => FilterFormula::All(Vec::new()),
            HirKind::Look(_) => FilterFormula::Unknown,
            HirKind::Capture(capture) => self.add_expression(&capture.sub),
            HirKind::Repetition(repetition) => match repetition.min {
                0 => FilterFormula::All(Vec::new()),
                1 => self.add_expression(&repetition.sub),
                _ => approximate(vec![self.add_expression(&repetition.sub)]),
            },
            HirKind::Alternation(branches) => FilterFormula::Any(
                branches.iter().map(|branch| self.add_expression(branch)).collect(),
            ),
            HirKind::Concat(parts) => self.add_sequence(parts),
            HirKind::Literal(_) | HirKind::Class(_) => {
                let mut draft = LiteralDraft::default();
                if draft.push_expression(expression) {
                    self.add_literal(draft)
                } else {
                    FilterFormula::Unknown
                }
            }
        }
    }

    fn add_sequence(&mut self, mut parts: &[Hir]) -> FilterFormula {
        // The search is not anchored, so `.*word.*` is `word`.
        let is_optional = |part: &Hir| matches!(part.kind(), HirKind::Repetition(r) if r.min == 0);
        while parts.first().is_some_and(is_optional) {
            parts.split_off_first();
        }
        while parts.last().is_some_and(is_optional) {
            parts.split_off_last();
        }

        let mut required = Vec::new();
        let mut draft = LiteralDraft::default();
        for part in parts {
            if !draft.push_expression(part) {
                required.push(self.add_literal(mem::take(&mut draft)));
                required.push(self.add_expression(part));
            }
        }

        let last = self.add_literal(draft);
        if required.is_empty() {
            return last;
        }
        required.push(last);
        if parts.len() == 1 { FilterFormula::All(required) } else { approximate(required) }
    }

    fn add_literal(&mut self, draft: LiteralDraft) -> FilterFormula {
        if draft.len() == 0 {
            return FilterFormula::All(Vec::new());
        }
        if self.literals.len() == LITERALS_MAX {
            return FilterFormula::Unknown;
        }

        let is_exact = draft.is_exact();
        let digits = draft.inner_digits();
        let Some(literal) = draft.finish() else { return FilterFormula::Unknown };
        let mut required = vec![FilterFormula::Literal(self.literals.len())];
        // A hex id is a string of the dictionary, and rare there without help.
        let digits = digits.filter(|_| !literal.is_hex_id());
        self.literals.push(literal);

        // `order=12345` may be in every line with `order=` and a number, but few numbers have its digits.
        if let Some(digits) = digits.filter(|_| self.literals.len() < LITERALS_MAX) {
            required.push(self.add_literal(digits));
        }
        if is_exact { FilterFormula::All(required) } else { approximate(required) }
    }
}

impl FilterFormula {
    fn decide(&self, contains: &[FilterVerdict]) -> FilterVerdict {
        match self {
            Self::Unknown => FilterVerdict::Maybe,
            Self::Literal(index) => contains[*index],
            Self::All(parts) => decide_all(parts, contains),
            Self::Any(parts) => {
                parts.iter().map(|part| part.decide(contains)).max().unwrap_or(FilterVerdict::No)
            }
            Self::Not(part) => match part.decide(contains) {
                FilterVerdict::No => FilterVerdict::Yes,
                FilterVerdict::Maybe => FilterVerdict::Maybe,
                FilterVerdict::Yes => FilterVerdict::No,
            },
        }
    }
}

fn decide_all(parts: &[FilterFormula], contains: &[FilterVerdict]) -> FilterVerdict {
    parts.iter().map(|part| part.decide(contains)).min().unwrap_or(FilterVerdict::Yes)
}

/// Returns a formula for conditions that are necessary, but not sufficient.
fn approximate(mut required: Vec<FilterFormula>) -> FilterFormula {
    required.push(FilterFormula::Unknown);
    FilterFormula::All(required)
}

/// Each literal costs a pass over a block's dictionary. With more of them, building the text is as fast.
const LITERALS_MAX: usize = 16;
