//! Decides a line filter from a block's dictionary and templates.
//!
//! The calls follow the sections: [`BlockSearch::begin`], [`BlockSearch::add_hex_ids`], then
//! [`BlockSearch::decide_templates`]. After each, the verdict may be that no line matches.

use strobe_log_syntax::find_digit;
use strobe_wire::logs::EntryMarks;

use super::columns::ValueMarks;
use super::templates::{METADATA_ROLE, TemplatePart, TemplateTable};
use super::transitions::{StringTransition, TransitionUnion};
use super::values::VariableKind;
use crate::block::string_list::StringList;
use crate::filter::{FilterLiteral, FilterPlan, FilterVerdict};

#[derive(Debug, Default)]
pub(super) struct BlockSearch {
    pub marks: ValueMarks,
    /// For each template.
    pub verdicts: Vec<TemplateVerdict>,
    literals: Vec<LiteralSearch>,
}

/// Whether the lines of a template pass the filter.
#[derive(Clone, Copy, Debug)]
pub(super) struct TemplateVerdict {
    /// For all of its lines.
    pub overall: FilterVerdict,
    /// For those in which a variable is marked.
    pub marked: FilterVerdict,
    /// For those in which no variable is marked.
    pub unmarked: FilterVerdict,
}

#[derive(Debug, Default)]
struct LiteralSearch {
    /// The block has a character for which the literal proves nothing, or too many strings.
    is_undecidable: bool,
    strings: Vec<StringTransition>,
    strings_max: usize,
    /// The strings of the first section, and those of them that a variable of a line can be.
    all_strings: TransitionUnion,
    words: TransitionUnion,
    hex_ids: TransitionUnion,
    numbers: TransitionUnion,
    /// By the number of digits in the fraction.
    clocks: [TransitionUnion; 10],
    /// Numbers that may contain the literal are marked.
    marks_numbers: bool,
}

impl BlockSearch {
    /// Searches the first section's strings, and returns whether a line of the block may pass.
    pub(super) fn begin(&mut self, plan: &FilterPlan, strings: &StringList) -> bool {
        self.marks.strings.clear();
        self.marks.digits.clear();
        self.literals.resize_with(plan.literals().len(), LiteralSearch::default);
        for (search, literal) in self.literals.iter_mut().zip(plan.literals()) {
            search.is_undecidable = literal.has_exception_in(strings.bytes());
            search.strings.clear();
            search.strings_max = TRANSITIONS_MAX / plan.literals().len();
            search.all_strings = search.add_strings(literal, strings, &mut self.marks.strings);
            search.words = search.union_of_variables(strings);
            search.hex_ids = TransitionUnion::of_hex_ids(literal);
            search.numbers = TransitionUnion::of_numbers(literal);
            for (fraction_digits, clocks) in (0..).zip(&mut search.clocks) {
                *clocks = TransitionUnion::of_clocks(literal, fraction_digits);
            }
            search.marks_numbers = literal.as_digits().is_some();
            self.marks.digits.extend(literal.as_digits());
        }
        self.may_pass(plan)
    }

    /// Searches the strings that were appended since, and returns whether a line of the block may pass.
    pub(super) fn add_hex_ids(&mut self, plan: &FilterPlan, strings: &StringList) -> bool {
        for (search, literal) in self.literals.iter_mut().zip(plan.literals()) {
            search.hex_ids = search.add_strings(literal, strings, &mut self.marks.strings);
        }
        self.may_pass(plan)
    }

    /// Fills [`Self::verdicts`], and returns whether a line of the block may pass.
    pub(super) fn decide_templates(&mut self, plan: &FilterPlan, table: &TemplateTable) -> bool {
        self.verdicts.clear();
        let mut overall = Vec::new();
        let mut unmarked = Vec::new();
        let without_literals = plan.decide(&vec![FilterVerdict::No; self.literals.len()]);
        // A marked string has a literal for certain, but the mark does not say which. A marked number only may have one.
        let if_marked = match self.literals.as_slice() {
            [only] if !only.marks_numbers => plan.decide(&[FilterVerdict::Yes]),
            _ => FilterVerdict::Maybe,
        };

        for template in &table.templates {
            if template.role == METADATA_ROLE {
                self.verdicts.push(TemplateVerdict::certain(FilterVerdict::No));
                continue;
            }
            if EntryMarks::from_flags(template.role).is_gap {
                self.verdicts.push(TemplateVerdict::certain(FilterVerdict::Yes));
                continue;
            }

            overall.clear();
            unmarked.clear();
            for search in &self.literals {
                let contains = search.decide(table.parts(template), &table.column_kinds);
                overall.push(contains.overall);
                unmarked.push(contains.unmarked);
            }
            let has_none = overall.iter().all(|verdict| *verdict == FilterVerdict::No);
            self.verdicts.push(
                match if has_none { without_literals } else { plan.decide(&overall) } {
                    overall @ FilterVerdict::Maybe => TemplateVerdict {
                        overall,
                        marked: if_marked,
                        unmarked: plan.decide(&unmarked),
                    },
                    certain => TemplateVerdict::certain(certain),
                },
            );
        }
        self.verdicts.iter().any(|verdict| verdict.overall != FilterVerdict::No)
    }

    /// Returns whether a column of this kind can have a marked value.
    pub(super) fn may_mark(&self, kind: VariableKind) -> bool {
        self.literals.iter().any(|search| match kind {
            VariableKind::Word => search.words.contains,
            VariableKind::HexId => search.hex_ids.contains,
            VariableKind::Number => search.marks_numbers,
            VariableKind::Clock(_) => false,
        })
    }

    fn may_pass(&self, plan: &FilterPlan) -> bool {
        let contains = self.literals.iter().map(|search| {
            let mut unions = vec![&search.all_strings, &search.hex_ids, &search.numbers];
            unions.extend(&search.clocks);
            let is_possible = search.is_undecidable || TransitionUnion::can_combine(&unions);
            if is_possible { FilterVerdict::Maybe } else { FilterVerdict::No }
        });
        plan.decide(&contains.collect::<Vec<_>>()) != FilterVerdict::No
    }
}

impl TemplateVerdict {
    pub(super) fn certain(verdict: FilterVerdict) -> Self {
        Self { overall: verdict, marked: verdict, unmarked: verdict }
    }
}

impl LiteralSearch {
    /// Adds the transitions of the strings that have none yet, and returns their union.
    fn add_strings(
        &mut self,
        literal: &FilterLiteral,
        strings: &StringList,
        marks: &mut Vec<bool>,
    ) -> TransitionUnion {
        self.is_undecidable |= strings.len() > self.strings_max;
        if self.is_undecidable {
            return TransitionUnion::default();
        }

        let find_from = |start: usize| {
            let rest = strings.bytes().get(start..).unwrap_or_default();
            literal.find(rest).map_or(usize::MAX, |offset| start + offset)
        };
        marks.resize(strings.len(), false);

        let mut union = TransitionUnion::default();
        let mut found = find_from(strings.start(self.strings.len()));
        for (index, mark) in marks.iter_mut().enumerate().skip(self.strings.len()) {
            let mut transition =
                StringTransition::of_string(literal, strings.get(index).unwrap_or_default());
            let next = strings.start(index + 1);
            if found < next {
                // If the first match runs into the terminator, so do all later ones.
                transition.contains = found + literal.len() < next;
                *mark |= transition.contains;
                found = find_from(next);
            }
            union.add(&transition);
            self.strings.push(transition);
        }
        union
    }

    /// Leaves out fixed text. A word that is only there then needs no column to be read.
    fn union_of_variables(&self, strings: &StringList) -> TransitionUnion {
        let mut union = TransitionUnion::default();
        for (index, transition) in
            self.strings.iter().enumerate().filter(|(_, each)| each.has_effect())
        {
            if strings.get(index).is_some_and(|string| find_digit(string, 0).is_some()) {
                union.add(transition);
            }
        }
        union
    }

    /// Returns whether the lines of a template contain the literal. The table's reader has checked the indexes.
    fn decide(&self, parts: &[TemplatePart], kinds: &[VariableKind]) -> TemplateVerdict {
        if self.is_undecidable {
            return TemplateVerdict::certain(FilterVerdict::Maybe);
        }

        let mut certain_state = 0;
        let mut possible_state = 0;
        let mut is_possible = false;
        let mut is_possible_if_marked = false;
        for &part in parts {
            match part {
                TemplatePart::Fixed(string) => {
                    let transition = &self.strings[string as usize];
                    if transition.contains || certain_state & transition.completes != 0 {
                        return TemplateVerdict::certain(FilterVerdict::Yes);
                    }
                    is_possible |= possible_state & transition.completes != 0;
                    certain_state = transition.apply(certain_state);
                    possible_state = transition.apply(possible_state);
                }
                TemplatePart::Column(column) => {
                    let (union, is_marking) = match kinds[column as usize] {
                        VariableKind::Word => (&self.words, true),
                        VariableKind::HexId => (&self.hex_ids, true),
                        VariableKind::Number => (&self.numbers, self.marks_numbers),
                        VariableKind::Clock(clock) => {
                            (&self.clocks[usize::from(clock.fraction_digits)], false)
                        }
                    };
                    is_possible_if_marked |= union.contains;
                    is_possible |=
                        (union.contains && !is_marking) || possible_state & union.completes != 0;
                    certain_state = 0;
                    possible_state = union.apply(possible_state);
                }
            }
        }

        let verdict =
            |is_possible| if is_possible { FilterVerdict::Maybe } else { FilterVerdict::No };
        TemplateVerdict {
            unmarked: verdict(is_possible),
            ..TemplateVerdict::certain(verdict(is_possible || is_possible_if_marked))
        }
    }
}

/// Bounds the memory of a search to 32 MiB.
const TRANSITIONS_MAX: usize = 1 << 20;
