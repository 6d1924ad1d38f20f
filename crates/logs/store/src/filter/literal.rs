//! Literals: byte strings of fixed length that allow a set of bytes at each position, such as `[Ee][Rr][Rr]`.

use crate::block::search_keys::SearchKeys;
use regex_syntax::hir::{Class, Hir, HirKind};

use super::matcher::TextMatcher;

/// A literal of 1 to 64 positions.
#[derive(Clone, Debug)]
pub(crate) struct FilterLiteral {
    /// For each byte, the positions that allow it, as bits.
    masks: Box<[u64; 256]>,
    len: usize,
    matcher: TextMatcher,
    exceptions: Vec<TextMatcher>,
    digits: Option<DigitLiteral>,
    /// What a block's filter must have if any of its lines has this literal.
    pub(super) keys: SearchKeys,
}

/// A literal of decimal digits, which can be found in a number without formatting it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DigitLiteral {
    /// Not 0.
    value: u64,
    /// The smallest power of 10 above `value`.
    modulus: u64,
}

/// A literal under construction.
#[derive(Debug, Default)]
pub(super) struct LiteralDraft {
    positions: Vec<Vec<u8>>,
    /// Characters that a class allows, but that are longer in UTF-8 than its first: `(?i)k` matches the Kelvin sign.
    exceptions: Vec<char>,
    /// It matches more than the expression that it was made from.
    is_approximate: bool,
}

impl FilterLiteral {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns the positions that allow a byte. Bit 0 is the first.
    #[inline]
    pub(crate) fn positions_of(&self, byte: u8) -> u64 {
        self.masks[usize::from(byte)]
    }

    /// Returns where it first occurs.
    pub(crate) fn find(&self, text: &[u8]) -> Option<usize> {
        self.matcher.find(text)
    }

    pub(super) fn is_hex_id(&self) -> bool {
        let mut allowed = (0..=u8::MAX).filter(|byte| self.positions_of(*byte) != 0);
        self.len >= HEX_ID_DIGITS_MIN
            && allowed.all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
    }

    pub(crate) fn as_digits(&self) -> Option<DigitLiteral> {
        self.digits
    }

    /// Returns whether its absence from `text` proves nothing, because a character there has another length.
    pub(crate) fn has_exception_in(&self, text: &[u8]) -> bool {
        self.exceptions.iter().any(|exception| exception.matches(text))
    }
}

impl DigitLiteral {
    fn new(positions: &[Vec<u8>]) -> Option<Self> {
        let value = positions.iter().try_fold(0_u64, |value, bytes| {
            value.checked_mul(10)?.checked_add(only_digit(bytes)?.into())
        })?;
        Some(Self { value, modulus: 10_u64.checked_pow(value.checked_ilog10()? + 1)? })
    }

    /// Ignores leading zeros, so it errs only towards `true`.
    #[inline]
    pub(crate) fn may_be_in(self, mut number: u64) -> bool {
        while number >= self.modulus {
            if number % self.modulus == self.value {
                return true;
            }
            number /= 10;
        }
        number == self.value
    }
}

impl LiteralDraft {
    pub(super) fn len(&self) -> usize {
        self.positions.len()
    }

    pub(super) fn is_exact(&self) -> bool {
        !self.is_approximate && self.len() <= POSITIONS_MAX
    }

    pub(super) fn push_bytes(&mut self, bytes: &[u8]) {
        self.positions.extend(bytes.iter().take(POSITIONS_MAX + 1).map(|&byte| vec![byte]));
    }

    /// Appends an expression if it is a string or a small class, and returns whether it was.
    pub(super) fn push_expression(&mut self, expression: &Hir) -> bool {
        match expression.kind() {
            HirKind::Literal(literal) => self.push_bytes(&literal.0),
            HirKind::Class(Class::Bytes(class)) => {
                let bytes: Vec<u8> = class.iter().flat_map(|r| r.start()..=r.end()).collect();
                if !(1..=CLASS_MEMBERS_MAX).contains(&bytes.len()) {
                    return false;
                }
                self.positions.push(bytes);
            }
            HirKind::Class(Class::Unicode(class)) => {
                let members = class.iter().flat_map(|range| range.start()..=range.end());
                let members: Vec<char> = members.take(CLASS_MEMBERS_MAX + 1).collect();
                if !(1..=CLASS_MEMBERS_MAX).contains(&members.len()) {
                    return false;
                }
                self.push_characters(&members);
            }
            _ => return false,
        }
        true
    }

    /// Returns its longest run of digits, if that is long enough to be rare, and is not all of it.
    pub(super) fn inner_digits(&self) -> Option<Self> {
        let runs = self.positions.split(|bytes| only_digit(bytes).is_none());
        let run =
            runs.max_by_key(|run| run.len()).filter(|run| (4..self.len()).contains(&run.len()))?;
        Some(Self { positions: run.to_vec(), ..Self::default() })
    }

    /// Compiles its first 64 positions. Returns `None` if it is empty.
    pub(super) fn finish(mut self) -> Option<FilterLiteral> {
        self.positions.first()?;
        self.positions.truncate(POSITIONS_MAX);
        self.exceptions.sort_unstable();
        self.exceptions.dedup();

        let mut masks = Box::new([0; 256]);
        let mut pattern = String::from("(?-u)");
        for (position, bytes) in self.positions.iter().enumerate() {
            pattern.push('[');
            for &byte in bytes {
                masks[usize::from(byte)] |= 1 << position;
                pattern.push_str(&format!("\\x{byte:02x}"));
            }
            pattern.push(']');
        }

        let matcher = if self.positions.iter().all(|bytes| bytes.len() == 1) {
            TextMatcher::substring(&self.positions.concat())
        } else {
            TextMatcher::regex(&pattern).ok()?
        };
        let exceptions = self.exceptions.iter().map(char::to_string);
        let exceptions = exceptions.map(|text| TextMatcher::substring(text.as_bytes())).collect();
        let digits = DigitLiteral::new(&self.positions);
        Some(FilterLiteral {
            masks,
            len: self.len(),
            matcher,
            exceptions,
            digits,
            keys: self.keys(),
        })
    }

    fn keys(&self) -> SearchKeys {
        // A position that allows more than one letter interrupts a run.
        let letter = |bytes: &Vec<u8>| {
            if bytes.iter().all(|it| it.eq_ignore_ascii_case(&bytes[0])) { bytes[0] } else { b' ' }
        };
        SearchKeys::new(&Vec::from_iter(self.positions.iter().map(letter)), &self.exceptions)
    }

    /// `members` is sorted and not empty, so the first is among the shortest.
    fn push_characters(&mut self, members: &[char]) {
        let width = members[0].len_utf8();
        let start = self.len();
        self.positions.resize(start + width, Vec::new());

        // The bytes of different characters can combine to a third.
        self.is_approximate |= width > 1;
        for &member in members {
            if member.len_utf8() != width {
                self.exceptions.push(member);
                continue;
            }
            for (bytes, byte) in self.positions[start..].iter_mut().zip(member.to_string().bytes())
            {
                bytes.push(byte);
            }
        }
    }
}

fn only_digit(bytes: &[u8]) -> Option<u8> {
    match bytes {
        [digit @ b'0'..=b'9'] => Some(digit - b'0'),
        _ => None,
    }
}

/// The positions of a literal are the bits of a `u64`.
const POSITIONS_MAX: usize = 64;
/// Enough for the case variants of any character, and for `[0-9]`.
const CLASS_MEMBERS_MAX: usize = 10;
const HEX_ID_DIGITS_MIN: usize = 16;
