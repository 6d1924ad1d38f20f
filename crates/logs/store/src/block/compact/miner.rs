//! Groups lines by template, and collects the values of their variables.
//!
//! Lines have the same template if their flags, their fixed text and the types of their variables are equal. A variable
//! that has one value in all of them, such as a host name, is marked as constant.

use std::ops::Range;

use strobe_wire::logs::{LogMetadata, varint};

use super::interner::StringInterner;
use super::templates::METADATA_ROLE;
use super::tokens::{self, VariableToken};
use super::values::{NumberFormat, VariableKind};
use crate::block::words::WordKeys;

#[derive(Debug, Default)]
pub(super) struct TemplateMiner {
    pub templates: Vec<MinedTemplate>,
    pub slots: Vec<MinedSlot>,
    /// The variables of all lines, in order.
    pub values: Vec<MinedValue>,
    /// Fixed text and words.
    pub strings: StringInterner,
    pub hex_ids: StringInterner,
    /// The keys that are in none of `strings`.
    seam_words: WordKeys,
    skeletons: StringInterner,
    skeleton: Vec<u8>,
    tokens: Vec<VariableToken>,
}

#[derive(Debug)]
pub(super) struct MinedTemplate {
    /// An entry's flags, or [`METADATA_ROLE`].
    pub role: u8,
    pub slots: Range<usize>,
    /// The string after the last variable.
    pub suffix: usize,
    pub uses: usize,
}

/// A variable of a template.
#[derive(Debug)]
pub(super) struct MinedSlot {
    /// The string before it.
    pub prefix: usize,
    pub kind: VariableKind,
    pub first: MinedValue,
    pub is_constant: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct MinedValue {
    /// A number, a clock, or the number of an interned string.
    pub value: u64,
    pub format: NumberFormat,
}

impl TemplateMiner {
    /// Returns the number of the line's template.
    pub(super) fn add_text(&mut self, text: &[u8], flags: u8) -> usize {
        self.tokens.clear();
        tokens::tokenize(text, &mut self.tokens);
        for token in &self.tokens {
            self.seam_words.add_seam(text, token.range.start);
            self.seam_words.add_seam(text, token.range.end);
        }
        self.add(text, flags)
    }

    /// Returns the number of the template, or `None` if the bytes are not fields with lengths in the shortest form.
    pub(super) fn add_metadata(
        &mut self,
        metadata: LogMetadata<'_>,
        line: &mut Vec<u8>,
    ) -> Option<usize> {
        self.tokens.clear();
        line.clear();
        let mut rest = metadata.0;
        while !rest.is_empty() {
            line.extend_from_slice(take_field(&mut rest)?);
            let start = line.len();
            line.extend_from_slice(take_field(&mut rest)?);
            self.tokens.push(tokens::whole_token(line, start..line.len()));
        }
        Some(self.add(line, METADATA_ROLE))
    }

    /// Returns the words of all that was added.
    pub(super) fn take_words(&mut self) -> WordKeys {
        let mut words = std::mem::take(&mut self.seam_words);
        (0..self.strings.len()).for_each(|number| words.add_text(self.strings.get(number)));
        words
    }

    pub(super) fn clear(&mut self) {
        self.seam_words = WordKeys::default();
        self.templates.clear();
        self.slots.clear();
        self.values.clear();
        self.strings.clear();
        self.hex_ids.clear();
        self.skeletons.clear();
    }

    fn add(&mut self, line: &[u8], role: u8) -> usize {
        let first_value = self.values.len();
        let mut position = 0;
        self.skeleton.clear();
        for token in &self.tokens {
            self.skeleton.push(token.kind.code());
            varint::put_bytes(&mut self.skeleton, &line[position..token.range.start]);
            position = token.range.end;

            let value = match token.kind {
                VariableKind::Word => self.strings.intern(&line[token.range.clone()]) as u64,
                VariableKind::HexId => self.hex_ids.intern(&line[token.range.clone()]) as u64,
                VariableKind::Number | VariableKind::Clock(_) => token.value,
            };
            self.values.push(MinedValue { value, format: token.format });
        }
        self.skeleton.extend([NO_KIND, role]);
        self.skeleton.extend_from_slice(&line[position..]);

        let number = self.skeletons.intern(&self.skeleton);
        if number == self.templates.len() {
            self.add_template(line, role);
        }
        let template = &mut self.templates[number];
        template.uses += 1;
        for (slot, value) in
            self.slots[template.slots.clone()].iter_mut().zip(&self.values[first_value..])
        {
            slot.is_constant &= slot.first == *value;
        }
        number
    }

    fn add_template(&mut self, line: &[u8], role: u8) {
        let first_slot = self.slots.len();
        let values = &self.values[self.values.len() - self.tokens.len()..];
        let mut position = 0;
        for (token, &first) in self.tokens.iter().zip(values) {
            let prefix = self.strings.intern(&line[position..token.range.start]);
            self.slots.push(MinedSlot { prefix, kind: token.kind, first, is_constant: true });
            position = token.range.end;
        }
        let suffix = self.strings.intern(&line[position..]);
        self.templates.push(MinedTemplate {
            role,
            slots: first_slot..self.slots.len(),
            suffix,
            uses: 0,
        });
    }
}

fn take_field<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let before = input.len();
    let field = varint::take_bytes(input)?;
    let length_bytes = field.len().checked_ilog2().unwrap_or(0) as usize / 7 + 1;
    (before - input.len() == length_bytes + field.len()).then_some(field)
}

/// Not the code of any [`VariableKind`].
const NO_KIND: u8 = u8::MAX;
