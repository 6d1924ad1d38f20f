//! Cuts a JSON or logfmt line down to the fields of a projection. Parsers find the same values of those in the result.
//!
//! The line may be a template's, with a placeholder for each variable. A variable has no quote, backslash, bracket, `=`
//! or space, so it cannot change the structure. Outside of JSON's strings only a number is valid, and so is only its
//! placeholder.

use super::names::NameMatch;
use super::projection::{FieldProjection, LineMeasure};
use std::ops::Range;
use strobe_log_syntax::json::{JsonReader, JsonValue};
use strobe_log_syntax::logfmt::{take_queried_pair, take_while};

/// A part of a reduced line.
#[derive(Clone, Debug)]
pub(crate) enum KeptPiece {
    Punctuation(u8),
    /// Bytes of the line, all of which matter.
    Exact(Range<usize>),
    /// The value of a field, of which only the outcome of its tests matters.
    Tested {
        range: Range<usize>,
        field: usize,
    },
}

/// A line that is to be reduced.
pub(crate) struct ReducerInput<'a> {
    pub(crate) line: &'a [u8],
    /// Where its placeholders begin, in order.
    pub(crate) variables: &'a [usize],
    /// Whether the stream or the metadata may have the measured label.
    pub(crate) is_measure_hidden: bool,
}

struct LineReducer<'a> {
    projection: &'a FieldProjection,
    input: &'a ReducerInput<'a>,
    pieces: &'a mut Vec<KeptPiece>,
    members_left: usize,
    /// How many of the kept values may be, or contain, the measured one.
    measure_candidates: usize,
}

/// The keys that lead to a JSON object.
#[derive(Clone, Copy)]
struct KeyPath {
    matched: NameMatch,
    bytes: usize,
    depth: usize,
}

/// Replaces `pieces` with the reduced line. Returns `false` if only the whole line gives the same results.
pub(crate) fn reduce(
    projection: &FieldProjection,
    input: &ReducerInput<'_>,
    pieces: &mut Vec<KeptPiece>,
) -> bool {
    pieces.clear();
    let mut reducer =
        LineReducer { projection, input, pieces, members_left: MEMBERS_MAX, measure_candidates: 0 };
    if projection.parses_text() && reducer.reduce_line().is_none() {
        return false;
    }

    // Which of several values becomes the label is for the pipeline to decide.
    let is_ambiguous = input.is_measure_hidden || reducer.measure_candidates > 1;
    if is_ambiguous && matches!(projection.measure, LineMeasure::Label(_)) {
        for piece in pieces {
            if let KeptPiece::Tested { range, .. } = piece {
                *piece = KeptPiece::Exact(range.clone());
            }
        }
    }
    true
}

impl LineReducer<'_> {
    fn reduce_line(&mut self) -> Option<()> {
        let parsers = self.projection.parsers;

        // A line without `=` has no pair, whatever its variables are.
        let is_logfmt_idle = || {
            !parsers.has_logfmt_for_objects
                || !parsers.is_logfmt_strict
                    && !parsers.keeps_logfmt_words
                    && !self.input.line.contains(&b'=')
        };
        match self.input.line.trim_ascii_start().first() {
            _ if !parsers.has_json => self.reduce_logfmt(),
            Some(b'{') if is_logfmt_idle() => {
                let path = KeyPath { matched: self.projection.names.start(), bytes: 0, depth: 0 };
                self.pieces.push(KeptPiece::Punctuation(b'{'));
                self.reduce_members(&mut JsonReader::new(self.input.line), path)?;
                self.pieces.push(KeptPiece::Punctuation(b'}'));
                Some(())
            }
            None | Some(b'{') => None,
            Some(b'[') if parsers.has_json_paths => None,
            Some(_) => {
                self.pieces.push(KeptPiece::Punctuation(NOT_JSON));
                if parsers.has_logfmt { self.reduce_logfmt() } else { Some(()) }
            }
        }
    }

    /// Reads an object to its end, since an error anywhere in it becomes a label.
    fn reduce_members(&mut self, reader: &mut JsonReader<'_>, outer: KeyPath) -> Option<()> {
        let first_piece = self.pieces.len();
        let mut items = reader.begin_object().ok()?;
        while reader.has_next(&mut items).ok()? {
            let key = reader.key().ok()?;
            let path = KeyPath {
                matched: self.match_key(outer.matched, key)?,
                bytes: outer.bytes + key.len(),
                depth: outer.depth + 1,
            };
            if path.bytes > PATH_BYTES_MAX || path.depth > DEPTH_MAX {
                return None;
            }

            let value = reader.value().ok()?;
            if path.matched.candidates == 0 {
                self.pass_over(reader, value, path)?;
                continue;
            }
            if self.pieces.len() > first_piece {
                self.pieces.push(KeptPiece::Punctuation(b','));
            }
            let key = self.range_of(key);
            self.pieces.extend([
                KeptPiece::Exact(key.start - 1..key.end + 1),
                KeptPiece::Punctuation(b':'),
            ]);
            self.keep_json_value(reader, value, path)?;
        }
        Some(())
    }

    #[inline]
    fn pass_over(
        &mut self,
        reader: &mut JsonReader<'_>,
        value: JsonValue<'_>,
        mut path: KeyPath,
    ) -> Option<()> {
        path.matched.candidates = 0;
        match value {
            JsonValue::Object => self.reduce_members(reader, path),
            JsonValue::Array => reader.skip_container().ok().map(drop),
            JsonValue::Text(_) | JsonValue::Literal(_) | JsonValue::Null => Some(()),
        }
    }

    fn keep_json_value(
        &mut self,
        reader: &mut JsonReader<'_>,
        value: JsonValue<'_>,
        path: KeyPath,
    ) -> Option<()> {
        let fields = self.projection.names.complete(path.matched);
        match value {
            JsonValue::Text(text) if fields != 0 => self.keep_quoted(text, fields),
            JsonValue::Literal(text) if fields != 0 => self.keep_value(text, fields),
            // A path ends at the first member with its key, so that has to stay, but not its value.
            JsonValue::Text(_) | JsonValue::Literal(_) | JsonValue::Null => {
                self.pieces.extend(b"null".map(KeptPiece::Punctuation));
            }
            JsonValue::Object if fields == 0 => {
                self.pieces.push(KeptPiece::Punctuation(b'{'));
                self.reduce_members(reader, path)?;
                self.pieces.push(KeptPiece::Punctuation(b'}'));
            }
            JsonValue::Object | JsonValue::Array => {
                let start = self.range_of(reader.rest()).start;
                self.pass_over(reader, value, path)?;
                self.pieces.push(KeptPiece::Exact(start..self.range_of(reader.rest()).start));
                self.measure_candidates += 1;
            }
        }
        Some(())
    }

    fn reduce_logfmt(&mut self) -> Option<()> {
        let names = &self.projection.names;
        let is_strict = self.projection.parsers.is_logfmt_strict;
        let mut rest = self.input.line;
        loop {
            take_while(&mut rest, |byte| byte <= b' ');
            if rest.is_empty() {
                return Some(());
            }
            let pair = match take_queried_pair(&mut rest, is_strict) {
                Ok(pair) => pair,
                // The error names its position.
                Err(_) if is_strict => return None,
                Err(_) => {
                    take_while(&mut rest, |byte| byte > b' ');
                    continue;
                }
            };

            let fields = names.complete(self.match_key(names.start(), pair.key)?);
            if fields != 0 {
                self.pieces.extend([
                    KeptPiece::Exact(self.range_of(pair.key)),
                    KeptPiece::Punctuation(b'='),
                ]);
                match pair.value {
                    Some(value) if pair.is_quoted => self.keep_quoted(value, fields),
                    Some(value) => self.keep_value(value, fields),
                    None => {}
                }
                self.pieces.push(KeptPiece::Punctuation(b' '));
            }
        }
    }

    #[inline]
    fn match_key(&mut self, outer: NameMatch, key: &[u8]) -> Option<NameMatch> {
        self.members_left = self.members_left.checked_sub(1)?;
        self.projection.names.extend(outer, key, || self.has_variable(key))
    }

    fn has_variable(&self, part: &[u8]) -> bool {
        let range = self.range_of(part);
        let variables = self.input.variables;
        variables
            .get(variables.partition_point(|&start| start < range.start))
            .is_some_and(|start| range.contains(start))
    }

    fn keep_quoted(&mut self, value: &[u8], fields: u32) {
        self.pieces.push(KeptPiece::Punctuation(b'"'));
        self.keep_value(value, fields);
        self.pieces.push(KeptPiece::Punctuation(b'"'));
    }

    /// `fields` has a bit for each field that the value's key matches.
    fn keep_value(&mut self, value: &[u8], fields: u32) {
        let range = self.range_of(value);
        let field = fields.trailing_zeros() as usize;
        let only = self.projection.fields.get(field).filter(|_| fields.is_power_of_two());
        self.measure_candidates += usize::from(only.is_none_or(|only| only.is_measured));
        self.pieces.push(match only.is_some_and(|only| only.tests.is_some()) {
            true => KeptPiece::Tested { range, field },
            false => KeptPiece::Exact(range),
        });
    }

    /// `part` is a slice of the line.
    #[inline]
    fn range_of(&self, part: &[u8]) -> Range<usize> {
        let start = part.as_ptr().addr() - self.input.line.as_ptr().addr();
        start..start + part.len()
    }
}

pub(crate) const NUMBER_PLACEHOLDER: u8 = b'1';
/// It is no JSON value, and begins with a digit so that [`super::names`] notices it.
pub(crate) const WORD_PLACEHOLDER: [u8; 2] = *b"1x";
/// To JSON this byte is an error, like any other start of a line but `{`. To logfmt it is a space.
const NOT_JSON: u8 = 1;
/// With these three, no line that is reduced gets near a pipeline's limits on labels and nesting, unless a key is a
/// variable of kilobytes. Refusing those too would slow down every line with an object named `k8s`.
pub(crate) const MEMBERS_MAX: usize = 400;
const PATH_BYTES_MAX: usize = 500;
const DEPTH_MAX: usize = 32;
