//! Reduces the templates of a block to what a projection reads. Many templates then have one *shape*.

#![deny(clippy::indexing_slicing)]

use super::excluded::NeededStrings;
use super::interner::StringInterner;
use super::layouts::OMITTED;
use super::outline::{RowStructure, RowTemplates};
use super::sample::{SamplePart, TemplateSample, VariablePlace};
use super::templates::{METADATA_ROLE, TemplatePart};
use super::values::VariableKind;
use crate::block::limits::BLOCK_RAW_BYTES_MAX;
use crate::block::query::ClassQuery;
use crate::block::string_list::StringList;
use crate::fields::decoded::KeyTag;
use crate::fields::projection::{FieldProjection, ProjectedField};
use crate::fields::reducer::{KeptPiece, MEMBERS_MAX, ReducerInput, reduce};
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct TemplateShapes {
    pub shapes: Vec<TemplateShape>,
    /// For each template the index of its shape, or [`NO_SHAPE`].
    pub of_template: Vec<usize>,
    /// Whether the projection reads something that the [layouts](super::layouts) lack.
    pub needs_omitted_text: bool,
    /// The key of each shape.
    keys: StringInterner,
    key: Vec<u8>,
    sample: TemplateSample,
    pieces: Vec<KeptPiece>,
}

#[derive(Debug, Default)]
pub(super) struct TemplateShape {
    pub role: u8,
    /// In metadata, names and values alternate.
    pub parts: Vec<ShapePart>,
    /// What tells the classes of its lines apart.
    pub distinctions: Vec<ClassDistinction>,
    /// Whether the query drops all its lines.
    pub is_excluded: bool,
}

#[derive(Debug)]
pub(super) enum ShapePart {
    Text(Vec<u8>),
    Variable(VariablePlace),
}

#[derive(PartialEq, Eq, Debug)]
pub(super) enum ClassDistinction {
    Value(VariablePlace),
    /// Where a number lies among the thresholds of a field.
    Interval {
        place: VariablePlace,
        field: usize,
    },
    /// What the tests of a field make of the text of some parts.
    Outcome {
        parts: Range<usize>,
        field: usize,
    },
}

impl TemplateShapes {
    /// Finds the shapes of the templates that are marked in `is_used`. It stops at a layout that lacks what the query reads.
    pub(super) fn reduce(
        &mut self,
        rows: &RowTemplates,
        structure: RowStructure,
        is_used: &[bool],
        query: &ClassQuery<'_>,
    ) -> Option<()> {
        let RowTemplates { table, strings, .. } = rows;
        self.shapes.clear();
        self.keys.clear();
        self.needs_omitted_text = false;
        self.of_template.clear();
        self.of_template.resize(table.templates.len(), NO_SHAPE);
        let used = || {
            table
                .templates
                .iter()
                .enumerate()
                .filter(|(number, _)| is_used.get(*number) == Some(&true))
        };

        // Each template has a line in the block. A few damaged bytes could describe far more text.
        used().try_fold(BLOCK_RAW_BYTES_MAX, |left, (_, template)| {
            left.checked_sub(template.fixed_bytes)
        })?;

        let projection = query.projection;
        for (number, template) in used().filter(|(_, template)| template.role == METADATA_ROLE) {
            let shape = self.reduce_metadata(table.parts(template), strings, projection);
            *self.of_template.get_mut(number)? = shape.unwrap_or(NO_SHAPE);
        }
        let mut names = self.shapes.iter().flat_map(|shape| shape.parts.iter().step_by(2));
        let is_measure_hidden = query.is_measure_hidden
            || names.any(
                |name| matches!(name, ShapePart::Text(name) if projection.is_measured_label(name)),
            );

        // A layout may have omitted a needed value, and metadata may supply it.
        let reads_metadata = self.shapes.iter().any(|shape| !shape.parts.is_empty());
        let may_exclude = structure == RowStructure::Templates && !reads_metadata;
        let needed =
            NeededStrings::new(if may_exclude { query.needed_values } else { &[] }, strings);
        let excluded_shape = self.keys.intern(&[]);
        self.shapes.push(TemplateShape { is_excluded: true, ..TemplateShape::default() });

        for (number, template) in used().filter(|(_, template)| template.role != METADATA_ROLE) {
            if needed.excludes(table, template) {
                *self.of_template.get_mut(number)? = excluded_shape;
                continue;
            }
            if projection.parses_text() {
                self.sample.fill(table.parts(template), &table.column_kinds, strings)?;
            }
            let input = ReducerInput {
                line: &self.sample.text,
                variables: &self.sample.starts,
                is_measure_hidden,
            };
            let is_reduced = reduce(projection, &input, &mut self.pieces);
            if structure == RowStructure::Layouts && self.reads_omitted_text(projection) {
                self.needs_omitted_text = true;
                break;
            }
            if is_reduced {
                let shape = self.shape_of_pieces(template.role, &table.column_kinds, projection);
                *self.of_template.get_mut(number)? = shape.unwrap_or(NO_SHAPE);
            }
        }
        Some(())
    }

    /// Returns the columns that the shapes have, some of them more than once.
    pub(super) fn columns(&self) -> impl Iterator<Item = u32> {
        self.shapes.iter().flat_map(|shape| &shape.parts).filter_map(|part| match part {
            ShapePart::Variable(place) => Some(place.column),
            ShapePart::Text(_) => None,
        })
    }

    fn reads_omitted_text(&self, projection: &FieldProjection) -> bool {
        let text = &self.sample.text;
        let is_omitted = |piece: &KeptPiece| match piece {
            KeptPiece::Punctuation(_) => false,
            KeptPiece::Exact(range) | KeptPiece::Tested { range, .. } => {
                text.get(range.clone()).is_some_and(|kept| kept.contains(&OMITTED))
            }
        };
        let parsers = projection.parsers;
        let is_logfmt = parsers.has_logfmt_for_objects
            || parsers.has_logfmt && !text.trim_ascii_start().starts_with(b"{");
        is_logfmt || self.pieces.iter().any(is_omitted)
    }

    fn reduce_metadata(
        &mut self,
        parts: &[TemplatePart],
        strings: &StringList,
        projection: &FieldProjection,
    ) -> Option<usize> {
        let (fields, []) = parts.as_chunks() else { return None };
        if fields.len() > MEMBERS_MAX {
            return None;
        }

        let mut shape = TemplateShape { role: METADATA_ROLE, ..TemplateShape::default() };
        self.key.clear();
        self.key.push(METADATA_ROLE);
        for (index, &[name, value]) in fields.iter().enumerate() {
            let TemplatePart::Fixed(name) = name else { return None };
            let name = strings.get(name as usize)?;
            if !projection.reads_metadata(name) {
                continue;
            }
            let value = match value {
                TemplatePart::Fixed(text) => SamplePart::Text(strings.get(text as usize)?),
                TemplatePart::Column(column) => {
                    let skipped =
                        parts.iter().take(2 * index).filter(|earlier| **earlier == value).count();
                    SamplePart::Variable(VariablePlace { column, skipped })
                }
            };
            for part in [SamplePart::Text(name), value] {
                part.append_to_key(&mut self.key);
                shape.push_exact(&part);
            }
        }

        let number = self.keys.intern(&self.key);
        if number == self.shapes.len() {
            self.shapes.push(shape);
        }
        Some(number)
    }

    /// Most templates have a shape that is known, so its key is made before the shape itself.
    fn shape_of_pieces(
        &mut self,
        role: u8,
        kinds: &[VariableKind],
        projection: &FieldProjection,
    ) -> Option<usize> {
        let key = &mut self.key;
        key.clear();
        key.push(role);
        for piece in &self.pieces {
            match piece {
                KeptPiece::Punctuation(byte) => key.push(*byte),
                KeptPiece::Exact(range) => {
                    self.sample.visit(range, |part| part.append_to_key(key))?;
                }
                KeptPiece::Tested { range, field } => {
                    let tested = projection.fields.get(*field)?;
                    let constant =
                        deciding_text(&self.sample, range, tested).filter(|_| !tested.is_measured);
                    if let Some(outcome) = constant.and_then(|text| tested.outcome(text)) {
                        KeyTag::Outcome.put_number(key, outcome.passed);
                    } else {
                        key.push(KeyTag::Tested as u8);
                        self.sample.visit(range, |part| part.append_to_key(key))?;
                    }
                }
            }
        }

        let number = self.keys.intern(key);
        if number == self.shapes.len() {
            let shape = self.new_shape(role, kinds, projection);
            self.shapes.push(shape.expect("the key was made of the same pieces"));
        }
        Some(number)
    }

    fn new_shape(
        &self,
        role: u8,
        kinds: &[VariableKind],
        projection: &FieldProjection,
    ) -> Option<TemplateShape> {
        let mut shape = TemplateShape { role, ..TemplateShape::default() };
        for piece in &self.pieces {
            match *piece {
                KeptPiece::Punctuation(byte) => shape.parts.push(ShapePart::Text(vec![byte])),
                KeptPiece::Tested { ref range, field } => {
                    if let Some(text) =
                        deciding_text(&self.sample, range, projection.fields.get(field)?)
                    {
                        shape.parts.push(ShapePart::Text(text.to_vec()));
                        continue;
                    }
                    let first = shape.parts.len();
                    self.sample.visit(range, |part| shape.parts.push(part.to_shape_part()))?;
                    let has_thresholds = projection.fields.get(field)?.thresholds.is_some();
                    shape.distinctions.push(match *shape.parts.get(first..)? {
                        [ShapePart::Variable(place)]
                            if has_thresholds
                                && kinds.get(place.column as usize)
                                    == Some(&VariableKind::Number) =>
                        {
                            ClassDistinction::Interval { place, field }
                        }
                        _ => ClassDistinction::Outcome { parts: first..shape.parts.len(), field },
                    });
                }
                KeptPiece::Exact(ref range) => {
                    self.sample.visit(range, |part| shape.push_exact(&part))?;
                }
            }
        }
        Some(shape)
    }
}

impl TemplateShape {
    fn push_exact(&mut self, part: &SamplePart<'_>) {
        self.parts.push(part.to_shape_part());
        if let SamplePart::Variable(place) = *part {
            self.distinctions.push(ClassDistinction::Value(place));
        }
    }
}

impl SamplePart<'_> {
    fn to_shape_part(&self) -> ShapePart {
        match *self {
            Self::Text(text) => ShapePart::Text(text.to_vec()),
            Self::Variable(place) => ShapePart::Variable(place),
        }
    }
}

/// Returns fixed text that can stand in for a value in all lines of the template.
fn deciding_text<'a>(
    sample: &'a TemplateSample,
    range: &Range<usize>,
    field: &ProjectedField,
) -> Option<&'a [u8]> {
    let start = sample.fixed_start(range);
    // A sign alone would be no JSON value. Escapes and invalid UTF-8 leave the start without an outcome.
    let decides = || {
        start != b"-"
            && field.tests.as_ref().is_some_and(|tests| tests.is_decided_by(start))
            && field.outcome(start).is_some()
    };
    (start.len() == range.len() || decides()).then_some(start)
}

/// The shape of a template that is unused, or cannot be reduced.
const NO_SHAPE: usize = usize::MAX;
