//! Finds the variables of a line.
//!
//! A *word* is a run of ASCII letters, digits, `-`, `.` and `_`. Words without a digit belong to the template. Of the
//! others, clock times, hex ids and numbers are cut out, and what is left is a dictionary word. These rules affect only
//! the size of a block, so they can change without a new format. But a variable word must have a digit.

use std::ops::Range;
use strobe_log_syntax::find_digit;

use super::dictionary::{HEX_ID_BYTES_MAX, UUID_BYTES, is_hex_digit, is_uuid};
use super::values::{ClockFormat, NUMBER_DIGITS_MAX, NumberFormat, VariableKind};

/// A variable, and where it is in its line.
#[derive(Clone, Debug)]
pub(super) struct VariableToken {
    pub range: Range<usize>,
    pub kind: VariableKind,
    /// The value of a number or a clock.
    pub value: u64,
    pub format: NumberFormat,
}

/// Appends the variables of a line, in order.
pub(super) fn tokenize(line: &[u8], tokens: &mut Vec<VariableToken>) {
    let mut position = 0;
    while let Some(digit) = find_digit(line, position) {
        let before = line[position..digit].iter().rev().take_while(|&&byte| is_word(byte)).count();
        let start = digit - before;
        if let Some(length) = trace_id_length(&line[start..]) {
            position = start + length;
            tokens.push(string_token(start..position, VariableKind::HexId));
            continue;
        }
        let digits_end = skip(line, digit, |byte| byte.is_ascii_digit());
        let end = skip(line, digits_end, is_word);

        let may_be_clock = line.get(end) == Some(&b':') && end >= digit + 2;
        if let Some(clock) = may_be_clock.then(|| parse_clock(line, end - 2)).flatten() {
            if digit < end - 2 {
                split_word(line, start..end - 2, tokens);
            }
            position = clock.range.end;
            tokens.push(clock);
            continue;
        }

        let is_integer = start == digit && end == digits_end;
        match is_integer.then(|| parse_number(line, start..end)).flatten() {
            Some(number) => tokens.push(number),
            None => split_word(line, start..end, tokens),
        }
        position = end;
    }
}

/// Returns one variable for the whole of `range`, such as a metadata value.
pub(super) fn whole_token(line: &[u8], range: Range<usize>) -> VariableToken {
    parse_number(line, range.clone()).unwrap_or_else(|| {
        let is_id = find_hex_id(&line[range.clone()]) == Some(0..range.len());
        string_token(range, if is_id { VariableKind::HexId } else { VariableKind::Word })
    })
}

fn split_word(line: &[u8], mut range: Range<usize>, tokens: &mut Vec<VariableToken>) {
    // Nothing this long is a word, and the search for ids in it would be slow.
    if range.len() <= WORD_BYTES_MAX {
        while let Some(id) = find_hex_id(&line[range.clone()]) {
            let id = range.start + id.start..range.start + id.end;
            push_number_or_word(line, range.start..id.start, tokens);
            range.start = id.end;
            tokens.push(string_token(id, VariableKind::HexId));
        }
    }
    push_number_or_word(line, range, tokens);
}

/// A word with one number in it, such as `v12` or `3.5ms`, leaves its letters to the template.
fn push_number_or_word(line: &[u8], range: Range<usize>, tokens: &mut Vec<VariableToken>) {
    let word = &line[range.clone()];
    let Some(first) = word.iter().position(u8::is_ascii_digit) else { return };
    let last = word.iter().rposition(u8::is_ascii_digit).unwrap_or(first);

    // Short hashes and addresses would otherwise make a template for each arrangement of their letters.
    let has_letters = last + 1 - first < word.len();
    let is_hash = has_letters && word.len() >= 6 && word.iter().all(u8::is_ascii_hexdigit);
    let digits = range.start + first..range.start + last + 1;
    let number = if is_hash { None } else { parse_number(line, digits) };
    tokens.push(number.unwrap_or_else(|| string_token(range, VariableKind::Word)));
}

fn string_token(range: Range<usize>, kind: VariableKind) -> VariableToken {
    VariableToken { range, kind, value: 0, format: NumberFormat::default() }
}

#[inline]
fn parse_number(line: &[u8], range: Range<usize>) -> Option<VariableToken> {
    let text = &line[range.clone()];
    let mut value = 0_u64;
    let mut fraction_digits = 0;
    for (index, &byte) in text.iter().enumerate() {
        if byte.is_ascii_digit() {
            value = value.wrapping_mul(10).wrapping_add(u64::from(byte - b'0'));
        } else if byte == b'.' && fraction_digits == 0 && index > 0 && index + 1 < text.len() {
            fraction_digits = text.len() - index - 1;
        } else {
            return None;
        }
    }

    let digits = u8::try_from(text.len() - usize::from(fraction_digits > 0)).ok()?;
    let fraction_digits = u8::try_from(fraction_digits).ok()?;
    let is_padded = *text.first()? == b'0' && digits > fraction_digits + 1;
    let format = NumberFormat { fraction_digits, digits_min: if is_padded { digits } else { 0 } };
    let token = VariableToken { range, kind: VariableKind::Number, value, format };
    (digits <= NUMBER_DIGITS_MAX).then_some(token)
}

fn parse_clock(line: &[u8], start: usize) -> Option<VariableToken> {
    let &[h1, h2, b':', m1, m2, b':', s1, s2] = line[start..].first_chunk()? else { return None };
    let field = |high: u8, low: u8, limit: u64| {
        let are_digits = high.is_ascii_digit() && low.is_ascii_digit();
        are_digits
            .then(|| u64::from((high - b'0') * 10 + low - b'0'))
            .filter(|&value| value < limit)
    };
    let mut value = field(h1, h2, 24)? * 3600 + field(m1, m2, 60)? * 60 + field(s1, s2, 60)?;

    let mut format = ClockFormat { fraction_digits: 0, has_comma: false };
    if let [separator @ (b'.' | b','), fraction @ ..] = &line[start + 8..] {
        for digit in fraction.iter().take(9).take_while(|byte| byte.is_ascii_digit()) {
            value = value * 10 + u64::from(digit - b'0');
            format.fraction_digits += 1;
            format.has_comma = *separator == b',';
        }
    }
    let range = start..start + format.width();
    Some(VariableToken { value, ..string_token(range, VariableKind::Clock(format)) })
}

/// Recognises a word of 16 or 32 hex digits without a branch for each, which could not be predicted.
#[inline]
fn trace_id_length(text: &[u8]) -> Option<usize> {
    let is_hex =
        |digits: &&[u8; 16]| digits.iter().fold(true, |all, &byte| all & is_hex_digit(byte));
    let first = text.first_chunk().filter(is_hex)?;
    let has_letter = first.iter().fold(false, |any, &byte| any | (byte > b'9'));
    let length = text[16..].first_chunk().filter(is_hex).map_or(16, |_| 32);
    (has_letter && !text.get(length).is_some_and(|&byte| is_word(byte))).then_some(length)
}

/// Finds the first UUID, or run of 16 or more hex digits that is not a decimal number.
fn find_hex_id(word: &[u8]) -> Option<Range<usize>> {
    let mut start = 0;
    while start + HEX_ID_BYTES_MIN <= word.len() {
        let end = skip(word, start, is_hex_digit);
        let run = &word[start..end];
        if run.len() >= 8 && word.get(end - 8..end - 8 + UUID_BYTES).is_some_and(is_uuid) {
            return Some(end - 8..end - 8 + UUID_BYTES);
        }
        let fits = (HEX_ID_BYTES_MIN..=HEX_ID_BYTES_MAX).contains(&run.len());
        if fits && run.len().is_multiple_of(2) && !run.iter().all(u8::is_ascii_digit) {
            return Some(start..end);
        }
        start = end + 1;
    }
    None
}

#[inline]
fn skip(line: &[u8], start: usize, accepts: impl Fn(u8) -> bool) -> usize {
    line[start..]
        .iter()
        .position(|&byte| !accepts(byte))
        .map_or(line.len(), |length| start + length)
}

#[inline]
fn is_word(byte: u8) -> bool {
    WORD_BYTES[usize::from(byte)]
}

const HEX_ID_BYTES_MIN: usize = 16;
const WORD_BYTES_MAX: usize = 512;
const WORD_BYTES: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0_u8;
    while byte < 128 {
        table[byte as usize] = byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
        byte += 1;
    }
    table
};
