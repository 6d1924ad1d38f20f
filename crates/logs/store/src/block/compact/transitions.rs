//! Finds a literal in a line from the line's parts, without joining them.
//!
//! The state between two parts is the set of the literal's prefixes that the text so far ends with: bit n stands for
//! the first n + 1 bytes, as in the shift-and algorithm. What a string does to any state is a [`StringTransition`]. For
//! a column, whose value is not known, a [`TransitionUnion`] does everything that one of its values could do.

use super::dictionary::{HEX_ID_BYTES_MAX, UUID_SHAPE};
use super::values::{ClockFormat, NUMBER_DIGITS_MAX};
use crate::filter::FilterLiteral;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StringTransition {
    /// The literal lies within the string.
    pub contains: bool,
    /// The prefixes that the string's beginning completes.
    pub completes: u64,
    /// The prefixes that the string ends with.
    pub begins: u64,
    /// The prefixes that can result from appending the whole string to a shorter one.
    extends: u64,
    /// Its length, if `extends` is not 0.
    length: u8,
}

#[derive(Clone, Debug)]
pub(super) struct TransitionUnion {
    pub contains: bool,
    pub completes: u64,
    begins: u64,
    /// The lengths that extend a prefix, as bits, and `extends` for each.
    lengths: u64,
    extends: [u64; 64],
}

impl StringTransition {
    /// Leaves `contains` false: one search of the whole dictionary is faster than one of each string.
    #[inline]
    pub(super) fn of_string(literal: &FilterLiteral, string: &[u8]) -> Self {
        Self::new(literal, string.iter().map(|&byte| literal.positions_of(byte)))
    }

    /// `masks` has, for each byte of a string, the literal's positions that allow it.
    #[inline]
    fn new(literal: &FilterLiteral, masks: impl DoubleEndedIterator<Item = u64> + Clone) -> Self {
        let whole = 1_u64 << (literal.len() - 1);
        let mut transition = Self { extends: whole - 1, ..Self::default() };
        for mask in masks.clone() {
            transition.length += 1;
            transition.extends = transition.extends << 1 & mask;
            if transition.extends & whole != 0 {
                transition.completes |= whole >> transition.length;
                transition.extends &= !whole;
            }
            if transition.extends == 0 {
                break;
            }
        }

        let mut candidates = whole - 1;
        for (distance, mask) in masks.rev().enumerate() {
            candidates &= mask << distance;
            transition.begins |= candidates & 1 << distance;
            candidates &= !(1 << distance);
            if candidates == 0 {
                break;
            }
        }
        transition
    }

    #[inline]
    pub(super) fn has_effect(&self) -> bool {
        self.contains || self.completes | self.begins | self.extends != 0
    }

    #[inline]
    pub(super) fn apply(&self, state: u64) -> u64 {
        state << self.length & self.extends | self.begins
    }
}

impl Default for TransitionUnion {
    fn default() -> Self {
        Self { contains: false, completes: 0, begins: 0, lengths: 0, extends: [0; 64] }
    }
}

impl TransitionUnion {
    /// Covers every number.
    pub(super) fn of_numbers(literal: &FilterLiteral) -> Self {
        let mut union = Self::default();
        let digit = positions_of_any(literal, b"0123456789");
        let point = literal.positions_of(b'.');
        for digits in 1..=usize::from(NUMBER_DIGITS_MAX) {
            let mut masks = vec![digit; digits];
            union.add_shape(literal, &masks);
            masks.push(digit);
            for position in 1..digits {
                masks[position] = point;
                union.add_shape(literal, &masks);
                masks[position] = digit;
            }
        }
        union
    }

    /// Covers every clock time of a format.
    pub(super) fn of_clocks(literal: &FilterLiteral, fraction_digits: u8) -> Self {
        let digit = positions_of_any(literal, b"0123456789");
        let colon = literal.positions_of(b':');
        let mut masks = vec![digit, digit, colon, digit, digit, colon, digit, digit];
        masks.push(positions_of_any(literal, b".,"));
        masks.resize(ClockFormat { fraction_digits, has_comma: false }.width(), digit);

        let mut union = Self::default();
        union.add_shape(literal, &masks);
        union
    }

    /// Covers every possible hex id, for use before a block's own are read.
    pub(super) fn of_hex_ids(literal: &FilterLiteral) -> Self {
        let mut union = Self::default();
        let digit = positions_of_any(literal, b"0123456789abcdef");
        let dash = literal.positions_of(b'-');
        union.add_shape(literal, &UUID_SHAPE.map(|byte| if byte == b'-' { dash } else { digit }));

        // An id longer than the literal can do nothing more.
        for digits in (2..=HEX_ID_BYTES_MAX.min(literal.len() + 1)).step_by(2) {
            union.add_shape(literal, &vec![digit; digits]);
        }
        union
    }

    #[inline]
    pub(super) fn add(&mut self, transition: &StringTransition) {
        self.contains |= transition.contains;
        self.completes |= transition.completes;
        self.begins |= transition.begins;
        if transition.extends != 0 {
            self.lengths |= 1 << transition.length;
            self.extends[usize::from(transition.length)] |= transition.extends;
        }
    }

    #[inline]
    pub(super) fn apply(&self, state: u64) -> u64 {
        let mut next = self.begins;
        let mut lengths = if state == 0 { 0 } else { self.lengths };
        while lengths != 0 {
            let length = lengths.trailing_zeros();
            next |= state << length & self.extends[length as usize];
            lengths &= lengths - 1;
        }
        next
    }

    /// Returns whether any sequence of strings from `unions` can contain the literal.
    pub(super) fn can_combine(unions: &[&Self]) -> bool {
        let mut state = 0;
        loop {
            let next = unions.iter().fold(state, |next, union| next | union.apply(state));
            if next == state {
                return unions.iter().any(|union| union.contains || union.completes & state != 0);
            }
            state = next;
        }
    }

    fn add_shape(&mut self, literal: &FilterLiteral, masks: &[u64]) {
        let mut transition = StringTransition::new(literal, masks.iter().copied());
        let mut state = 0;
        for mask in masks {
            state = (state << 1 | 1) & mask;
            transition.contains |= state >> (literal.len() - 1) != 0;
        }
        self.add(&transition);
    }
}

fn positions_of_any(literal: &FilterLiteral, bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |positions, &byte| positions | literal.positions_of(byte))
}
