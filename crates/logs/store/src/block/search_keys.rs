//! What a search looks up in the [`filters`](super::filters) of a block.

use super::needles;
use super::numbered_names;
use super::numbers::NumberKeys;
use super::words::{FOLDED_TO_ASCII, WordKeys};
use crate::bloom;
use foldhash::HashSet;

/// The numbers are part of the format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FilterKind {
    Words = 0,
    Ids = 1,
    WholeNumbers = 2,
    DigitGrams = 3,
    NumberedNames = 4,
}

/// What a block's filters have if any of its lines has a certain substring.
#[derive(Clone, Debug, Default)]
pub(crate) struct SearchKeys {
    words: Vec<u64>,
    ids: Vec<u64>,
    whole_numbers: Vec<u64>,
    digit_grams: Vec<u64>,
    numbered_names: Vec<u64>,
    /// The substring may also be spelled with one of [`FOLDED_TO_ASCII`], and then has other keys.
    pub(crate) allows_folded_letter: bool,
}

impl FilterKind {
    pub(crate) const ALL: [Self; 5] =
        [Self::Words, Self::Ids, Self::WholeNumbers, Self::DigitGrams, Self::NumberedNames];
}

impl SearchKeys {
    /// `exceptions` are characters of another length that may stand in for some of the needle's.
    pub(crate) fn new(needle: &[u8], exceptions: &[char]) -> Self {
        if !exceptions.iter().all(|letter| FOLDED_TO_ASCII.contains(letter)) {
            return Self::default();
        }
        let mut words = WordKeys::default();
        words.add_text(needle);
        let mut numbers = NumberKeys::default();
        numbers.add_text(needle);
        Self {
            whole_numbers: Vec::new(),
            numbered_names: Vec::new(),
            digit_grams: Vec::from_iter(numbers.grams),
            words: Vec::from_iter(words.keys),
            ids: Vec::from_iter(needles::keys_of(&[needle])),
            allows_folded_letter: !exceptions.is_empty(),
        }
    }

    /// Returns what the filters have, beyond the keys of a substring, if a field has exactly this value.
    pub(crate) fn of_whole_value(value: &[u8]) -> Self {
        // Any other character may be written as an escape, whose last byte would then touch the digits.
        let mut numbers = NumberKeys::default();
        let mut names = HashSet::default();
        if value.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_./: ".contains(byte)) {
            numbers.add_text(value);
            numbered_names::add_keys(value, &mut names);
        }
        Self {
            whole_numbers: Vec::from_iter(numbers.whole),
            numbered_names: Vec::from_iter(names),
            ..Self::default()
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        FilterKind::ALL.into_iter().all(|kind| self.of_kind(kind).is_empty())
    }

    pub(crate) fn of_kind(&self, kind: FilterKind) -> &[u64] {
        match kind {
            FilterKind::Words => &self.words,
            FilterKind::Ids => &self.ids,
            FilterKind::WholeNumbers => &self.whole_numbers,
            FilterKind::DigitGrams => &self.digit_grams,
            FilterKind::NumberedNames => &self.numbered_names,
        }
    }

    pub(crate) fn may_be_in(&self, kind: FilterKind, filter: &[u8]) -> bool {
        let Some((&has_folded_letter, bits)) = filter.split_first() else { return true };
        has_folded_letter != 0 && self.allows_folded_letter
            || self.of_kind(kind).iter().all(|key| bloom::may_have(bits, *key))
    }
}
