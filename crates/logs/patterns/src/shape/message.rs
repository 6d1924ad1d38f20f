//! Masks the values in a message.
//!
//! A value is known by its look (a digit, a path, an address) or by its place: after `=`, in quotes, or inside a
//! printed object. The text before a message's first word is treated with more care, because quotes or braces there
//! often enclose the message itself.

use super::values::{
    Quotation, balanced_len, hex_address_len, is_date_name, is_hex_group, is_http_method,
    is_qualified_name, is_scaled_unit, is_time_suffix, is_value, location_len, token_len,
};
use crate::vocabulary::{WordKind, word_kind};
use crate::writer::PatternWriter;

struct MessageMasker<'a> {
    message: &'a str,
    position: usize,
    writer: &'a mut PatternWriter,
    has_word: bool,
    /// Where the last value ended.
    value_end: Option<usize>,
}

/// Writes the pattern of a message.
pub(super) fn mask(message: &str, writer: &mut PatternWriter) {
    let head = message.split_at(message.floor_char_boundary(MESSAGE_BYTES_MAX)).0;
    // A token that was cut may look like a word although it is a value.
    let head = match head.len() < message.len() {
        true => head.trim_end_matches(|character: char| character.is_ascii_graphic()),
        false => head,
    };
    let content = head.trim_end();

    let mut masker =
        MessageMasker { message: content, position: 0, writer, has_word: false, value_end: None };
    while !masker.rest().is_empty() && !masker.writer.is_full() {
        masker.step();
    }

    if content.len() < message.len() {
        // What follows a colon is a value, also if it is empty.
        if content.ends_with(':') && message.split_at(content.len()).1.starts_with(' ') {
            writer.punctuation(' ');
        }
        writer.variable();
    }
}

impl<'a> MessageMasker<'a> {
    fn step(&mut self) {
        let rest = self.rest();
        let Some(first) = rest.chars().next() else { return };
        match first {
            ' ' | '\t' | ',' => self.punctuation(first),
            '=' if ruler_len(rest) > 0 => self.value(ruler_len(rest)),
            '=' => self.assignment(),
            '"' | '\'' | '`' | '‘' | '“' => self.quotation(first),
            '\\' if rest.starts_with("\\\"") => self.quotation(first),
            '{' if self.has_word => self.value(group_len(rest)),
            '[' if rest.starts_with("[]") => {
                self.punctuation('[');
                self.value(0);
            }
            '[' if self.value_end == Some(self.position) && color_len(rest) > 0 => {
                self.value(color_len(rest));
            }
            '<' | '>' if self.is_approximation() => self.value(1),
            '<' => self.angle_bracket(),
            '/' if self.before().ends_with(' ')
                && self.before().rsplit([' ', '"']).nth(1).is_some_and(is_http_method) =>
            {
                self.value(location_len(rest));
            }
            '-' | '^' | '~' | '*' | '.' | '#' if ruler_len(rest) > 0 => self.value(ruler_len(rest)),
            '\u{1b}' => self.value(escape_sequence_len(rest)),
            _ if first.is_control() => self.value(first.len_utf8()),
            _ => match token_len(rest) {
                0 => self.punctuation(first),
                len => self.token(len),
            },
        }
    }

    fn token(&mut self, len: usize) {
        let rest = self.rest();
        let (token, after) = rest.split_at(len);
        let is_drive = len == 1 && after.starts_with(":\\");
        if after.starts_with("://")
            || is_drive
            || (token.starts_with('/') && after.starts_with(['?', '%']))
        {
            return self.value(location_len(rest).max(len));
        }
        if after.starts_with(':')
            && let Some(len) = hex_address_len(rest).filter(|address_len| *address_len > len)
        {
            return self.value(len);
        }
        if is_value(token) || self.continues_value(token, after) {
            return self.value(len);
        }
        if self.has_word
            && let Some(fields_len) = object_fields_len(token, after)
        {
            return self.value(len + fields_len);
        }

        // A qualified name is constant where it names a setting, or the function that logs.
        let is_key = after.trim_start_matches(' ').starts_with('=')
            || (!self.has_word && after.starts_with(" : "));
        let is_origin = !self.has_word && (after.is_empty() || after.starts_with('('));
        if is_qualified_name(token) && !is_key && !is_origin {
            return self.value(len);
        }
        self.has_word = true;
        self.literal(len);
    }

    /// Whether a word is part of a quantity or a date.
    fn continues_value(&self, word: &str, after: &str) -> bool {
        let before = self.before().trim_end_matches(' ');
        let follows_number = self.value_end == Some(before.len())
            && before.ends_with(|last: char| last.is_ascii_digit());
        let follows_clock = || before.bytes().rev().take(12).any(|byte| byte == b':');
        let is_suffix = || is_scaled_unit(word) || (is_time_suffix(word) && follows_clock());
        if follows_number && !after.starts_with(['=', ':']) && is_suffix() {
            return true;
        }

        if self.value_end == Some(before.len()) && is_hex_group(word) && !after.starts_with('=') {
            return true;
        }

        is_date_name(word) && {
            let next = after.trim_start_matches([' ', ',']);
            follows_number
                || next.starts_with(|first: char| first.is_ascii_digit())
                || is_date_name(next.split_at(token_len(next)).0)
        }
    }

    /// Masks what follows the `=` of `key=value`.
    fn assignment(&mut self) {
        let key = self.before();
        let has_key = key
            .trim_end_matches(' ')
            .ends_with(|it: char| it.is_alphanumeric() || "_])".contains(it));
        let is_spaced = key.ends_with(' ');
        self.punctuation('=');
        if !has_key || self.rest().starts_with(['=', '>']) {
            return;
        }

        // After `key= `, the next word is the value, unless it is the next key.
        let text = self.rest().trim_start_matches(' ');
        let gap_len = self.rest().len() - text.len();
        if gap_len > 0 && text.split_at(token_len(text)).1.starts_with('=') {
            return self.value(0);
        }
        // An outcome such as `ok=false` or `result=failed` is worth a pattern of its own.
        let value = text.split_at(assigned_len(text)).0;
        if matches!(word_kind(value), WordKind::Boolean | WordKind::Trouble) {
            return;
        }
        match gap_len > 0 && is_spaced {
            true => {
                self.punctuation(' ');
                self.value(gap_len - 1 + assigned_len(text));
            }
            false => self.value(gap_len + assigned_len(text)),
        }
    }

    fn quotation(&mut self, first: char) {
        let is_apostrophe = self.before().ends_with(char::is_alphanumeric) && first == '\'';
        let quotation = if is_apostrophe { None } else { Quotation::parse(self.rest()) };
        let Some(quotation) = quotation else { return self.punctuation(first) };

        let is_sentence = match quotation.content.split_once(' ') {
            Some((word, _)) => !self.has_word || is_http_method(word),
            None => false,
        };
        quotation.open.chars().for_each(|character| self.punctuation(character));
        if is_sentence {
            // A sentence cannot contain its own kind of quotes, so this nests only a few times.
            mask(quotation.content, self.writer);
            self.position += quotation.content.len();
            self.has_word = true;
        } else {
            self.value(quotation.content.len());
        }
        quotation.close.chars().for_each(|character| self.punctuation(character));
    }

    /// Whether the sign here belongs to a number, as in `took <1 ms`.
    fn is_approximation(&self) -> bool {
        let number = self.rest().split_at(1).1;
        let after = number.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '.');
        self.before().ends_with([' ', '='])
            && number.starts_with(|it: char| it.is_ascii_digit())
            && !after.starts_with('>')
    }

    /// Masks `<name>`, which LogQL would take for a capture.
    fn angle_bracket(&mut self) {
        let inner = self.rest().split_at(1).1;
        let name_len =
            inner.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'_').count();
        match name_len > 0 && inner.split_at(name_len).1.starts_with('>') {
            true => self.value(name_len + "<>".len()),
            false => self.punctuation('<'),
        }
    }

    fn value(&mut self, len: usize) {
        self.writer.variable();
        self.position += len;
        self.value_end = Some(self.position);
    }

    fn literal(&mut self, len: usize) {
        self.writer.literal(self.rest().split_at(len).0);
        self.position += len;
    }

    fn punctuation(&mut self, character: char) {
        self.writer.punctuation(character);
        self.position += character.len_utf8();
    }

    fn before(&self) -> &'a str {
        self.message.split_at(self.position).0
    }

    fn rest(&self) -> &'a str {
        self.message.split_at(self.position).1
    }
}

/// Returns the length of the value after a `=`.
fn assigned_len(text: &str) -> usize {
    if let Some(quotation) = Quotation::parse(text) {
        return quotation.len();
    }
    let bytes = text.as_bytes();
    let mut len = 0;
    while let Some(byte) = bytes.get(len) {
        len += match byte {
            b'(' | b'[' | b'{' => group_len(text.split_at(len).1),
            b' ' | b'\t' | b',' | b';' | b')' | b']' | b'}' | b'"' => break,
            _ => 1,
        };
    }
    // A full stop or a colon at the end belongs to the sentence.
    text.split_at(len).0.trim_end_matches(['.', ':']).len()
}

/// Returns the length of the fields of a printed object, such as `Seat(row=3, class=first)`.
fn object_fields_len(name: &str, after: &str) -> Option<usize> {
    let is_type = || name.rsplit('.').next().is_some_and(|it| it.starts_with(char::is_uppercase));
    if !after.starts_with(['(', '[', '{']) || !is_type() {
        return None;
    }
    let fields = after.split_at(1).1;
    let has_key = fields.split_at(token_len(fields)).1.starts_with('=');
    (has_key || after.starts_with('{')).then(|| group_len(after))
}

/// Returns the length of brackets with their content. Those of a line that was cut extend to its end.
fn group_len(text: &str) -> usize {
    balanced_len(text.as_bytes()).unwrap_or(text.len())
}

/// Returns the length of a terminal's escape sequence.
fn escape_sequence_len(text: &str) -> usize {
    let Some(parameters) = text.strip_prefix("\u{1b}[") else { return 1 };
    let after = parameters.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';');
    text.len() - after.len() + usize::from(after.starts_with(|it: char| it.is_ascii_alphabetic()))
}

/// Returns the length of the `[31m` of an escape sequence whose first character was itself escaped, or 0.
fn color_len(text: &str) -> usize {
    let after = text.split_at(1).1.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';');
    let len = text.len() - after.len();
    if len > 1 && after.starts_with('m') { len + 1 } else { 0 }
}

/// Returns the length of an underline, a progress bar or a row of dots, or 0.
fn ruler_len(text: &str) -> usize {
    let len = text.bytes().take_while(|byte| text.as_bytes().first() == Some(byte)).count();
    if len > 4 { len } else { 0 }
}

/// The rest of a longer message is one wildcard.
const MESSAGE_BYTES_MAX: usize = 4096;
