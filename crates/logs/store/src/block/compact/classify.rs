//! Puts the lines of a compact block into classes, from their templates and a few columns.
//!
//! The classes are the leaves of a tree. Its roots are the shapes, and each distinction of a shape adds a level.

#![deny(clippy::indexing_slicing)]

use super::columns::ColumnCursors;
use super::outline::{BlockOutline, RowStructure, RowTemplates};
use super::sample::VariablePlace;
use super::shapes::{ClassDistinction, ShapePart, TemplateShape, TemplateShapes};
use super::signatures::{RowSignatures, SignatureCache, SignatureSource, SignedClass};
use super::values::NumberFormat;
use crate::block::entries::EntryTable;
use crate::block::limits::{BLOCK_RAW_BYTES_MAX, VARIABLES_MAX};
use crate::block::query::ClassQuery;
use crate::block::section::SectionBuffers;
use crate::block::string_list::StringList;
use crate::fields::classes::{LineClasses, ReducedLine};
use crate::fields::projection::{LineMeasure, ProjectedField};
use foldhash::HashMap;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, varint};

/// Keeps its buffers from one block to the next.
#[derive(Debug, Default)]
pub(in crate::block) struct BlockClassifier {
    shapes: TemplateShapes,
    tree: ClassTree,
    signatures: RowSignatures,
}

#[derive(Debug, Default)]
struct ClassTree {
    children: HashMap<TreeEdge, usize>,
    /// For each node its class, once a line has ended there.
    classes: Vec<Option<u32>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct TreeEdge {
    /// The parent's index above 16 bits, which have a number's format, [`BY_OUTCOME`] or [`BY_METADATA`].
    parent_and_kind: u64,
    value: u64,
}

/// Gives the selected rows of one block their classes.
struct RowClassifier<'a> {
    rows: &'a RowTemplates,
    shapes: &'a TemplateShapes,
    entries: &'a EntryTable,
    query: &'a ClassQuery<'a>,
    tree: &'a mut ClassTree,
    reader: RowReader<'a>,
    lines: &'a mut LineClasses,
    reduced: ReducedLine,
    /// The rows that have no shape, and so no class yet.
    whole_rows: Vec<usize>,
}

/// Reads the variables of one row after another.
struct RowReader<'a> {
    columns: &'a mut ColumnCursors,
    strings: &'a StringList,
    fields: &'a [ProjectedField],
    /// Of the current row, as is the measure.
    time_ns: i64,
    measure: f64,
    text: Vec<u8>,
    /// A few damaged bytes can describe a long value and use it a million times.
    bytes_left: usize,
}

impl BlockClassifier {
    /// Returns the rows of the block, without their list of chunks.
    pub(in crate::block) fn classify(
        &mut self,
        sections: &[u8],
        buffers: &mut SectionBuffers,
        block: &mut BlockOutline,
        query: &ClassQuery<'_>,
    ) -> Option<LineClasses> {
        block.open(sections, buffers)?;
        let structure = self.find_shapes(sections, buffers, block, query)?;
        block.read_columns(sections, buffers, structure, self.shapes.columns())?;
        if query.time_ns.is_some() {
            block.read_times(sections, buffers)?;
        }

        let mut lines = LineClasses::default();
        let whole_rows = self.classify_rows(block, structure, query, &mut lines)?;
        let mut next_rows = whole_rows.iter();
        block.build_rows(sections, buffers, &whole_rows, &mut |found| {
            let class = lines.add_whole_line(&found.entry);
            if let Some(slot) = next_rows.next().and_then(|&row| lines.classes.get_mut(row)) {
                *slot = class;
            }
        })?;

        if query.time_ns.is_some() {
            lines.times_ns.extend(block.entries.times_ns());
        }
        if query.projection.measure == LineMeasure::Length {
            lines.measures =
                block.read_lengths(sections, buffers)?.iter().map(|&bytes| bytes as f64).collect();
        }
        Some(lines)
    }

    /// Reduces the layouts if they have all that the query reads, and otherwise the templates.
    fn find_shapes(
        &mut self,
        sections: &[u8],
        buffers: &mut SectionBuffers,
        block: &mut BlockOutline,
        query: &ClassQuery<'_>,
    ) -> Option<RowStructure> {
        if !query.projection.parsers.has_logfmt_for_objects
            && block.read_layouts(sections, buffers)?
        {
            let is_used = block.used_in(RowStructure::Layouts, query.chunks)?;
            self.shapes.reduce(&block.layouts, RowStructure::Layouts, &is_used, query)?;
            if !self.shapes.needs_omitted_text {
                return Some(RowStructure::Layouts);
            }
        }
        block.read_templates(sections, buffers)?;
        let is_used = block.used_in(RowStructure::Templates, query.chunks)?;
        self.shapes.reduce(&block.templates, RowStructure::Templates, &is_used, query)?;
        Some(RowStructure::Templates)
    }

    /// Returns the rows that have to be built whole.
    fn classify_rows(
        &mut self,
        block: &mut BlockOutline,
        structure: RowStructure,
        query: &ClassQuery<'_>,
        lines: &mut LineClasses,
    ) -> Option<Vec<usize>> {
        let BlockOutline { entries, templates, layouts, columns, .. } = block;
        let Self { shapes, tree, signatures } = self;
        let rows: &RowTemplates =
            if structure == RowStructure::Layouts { layouts } else { templates };
        let fields = &query.projection.fields;
        tree.reset(shapes.shapes.len());
        lines.classes.resize(rows.of_texts.len(), LineClasses::UNSELECTED);
        if matches!(query.projection.measure, LineMeasure::Label(_)) {
            lines.measures.resize(rows.of_texts.len(), f64::NAN);
        }

        let ranges =
            entries.chunks(query.chunks).filter(|chunk| chunk.is_selected).map(|chunk| chunk.rows);
        let selected = &ranges.reduce(|earlier, later| earlier.start..later.end).unwrap_or(0..0);
        let are_templates_enough = query.time_ns.is_none()
            && rows.table.only_metadata().is_some()
            && shapes.shapes.iter().all(|shape| shape.distinctions.is_empty());
        let source = SignatureSource { rows, selected, shapes, columns, fields };
        let are_signed =
            !are_templates_enough && signatures.compute(source, &mut lines.measures).is_some();
        let reader = RowReader {
            columns,
            strings: &templates.strings,
            fields,
            time_ns: 0,
            measure: f64::NAN,
            text: Vec::new(),
            bytes_left: 4 * BLOCK_RAW_BYTES_MAX,
        };
        let mut classifier = RowClassifier {
            rows,
            shapes,
            entries,
            query,
            tree,
            reader,
            lines,
            reduced: ReducedLine::default(),
            whole_rows: Vec::new(),
        };
        if are_templates_enough {
            classifier.by_templates()?;
        } else if are_signed {
            classifier.by_signatures(signatures)?;
        } else {
            classifier.one_by_one()?;
        }
        Some(classifier.whole_rows)
    }
}

impl RowClassifier<'_> {
    /// Classifies rows whose class depends on nothing but the template of their text.
    fn by_templates(&mut self) -> Option<()> {
        let mut known: Vec<Option<u32>> = vec![None; self.rows.table.templates.len()];
        let mut classes = std::mem::take(&mut self.lines.classes);
        for chunk in self.entries.chunks(self.query.chunks).filter(|chunk| chunk.is_selected) {
            let templates = self.rows.of_texts.get(chunk.rows.clone())?;
            let rows = classes.get_mut(chunk.rows.clone())?.iter_mut().zip(templates);
            for (row, (class, &template)) in chunk.rows.zip(rows) {
                let slot = known.get_mut(usize::try_from(template).ok()?)?;
                if let Some(of_template) = *slot {
                    *class = of_template;
                    continue;
                }
                *class = self.class_of(row)?;
                // A row that has to be built whole is a class of its own.
                *slot = (self.whole_rows.last() != Some(&row)).then_some(*class);
            }
        }
        self.lines.classes = classes;
        Some(())
    }

    fn by_signatures(&mut self, signatures: &RowSignatures) -> Option<()> {
        let mut cache = SignatureCache::new();
        let mut classes = std::mem::take(&mut self.lines.classes);
        let has_times = self.query.time_ns.is_some();
        for chunk in self.entries.chunks(self.query.chunks).filter(|chunk| chunk.is_selected) {
            let signed = classes
                .get_mut(chunk.rows.clone())?
                .iter_mut()
                .zip(signatures.of_rows.get(chunk.rows.clone())?);
            for (row, (class, &signature)) in chunk.rows.zip(signed) {
                if has_times && !self.is_in_time(row) {
                    continue;
                }
                match cache.slot(signature) {
                    Some(known) if known.signature == signature => *class = known.class,
                    slot => {
                        signatures.seek(row, self.reader.columns)?;
                        *class = self.class_of(row)?;
                        slot.into_iter()
                            .for_each(|slot| *slot = SignedClass { signature, class: *class });
                    }
                }
            }
        }
        self.lines.classes = classes;
        Some(())
    }

    fn one_by_one(&mut self) -> Option<()> {
        let table = &self.rows.table;
        let mut variables_left = VARIABLES_MAX;
        for chunk in self.entries.chunks(self.query.chunks) {
            for row in chunk.rows {
                if chunk.is_selected && self.is_in_time(row) {
                    *self.lines.classes.get_mut(row)? = self.class_of(row)?;
                }
                for template in self.templates_of(row)? {
                    let slots = table.slots(table.templates.get(template)?);
                    variables_left = variables_left.checked_sub(slots.len())?;
                    self.reader.columns.skip(slots)?;
                }
            }
        }
        Some(())
    }

    #[inline]
    fn is_in_time(&self, row: usize) -> bool {
        self.query.time_ns.as_ref().is_none_or(|range| {
            self.entries.time_ns(row).is_some_and(|time_ns| range.contains(&time_ns))
        })
    }

    /// Returns that of the text, and that of the metadata.
    #[inline]
    fn templates_of(&self, row: usize) -> Option<[usize; 2]> {
        let number_in = |sequence: &[u64]| usize::try_from(*sequence.get(row)?).ok();
        Some([number_in(&self.rows.of_texts)?, number_in(&self.rows.of_metadata)?])
    }

    /// Classifies the row at which the cursors are, and sets its measure.
    #[inline(never)]
    fn class_of(&mut self, row: usize) -> Option<u32> {
        let TemplateShapes { shapes, of_template, .. } = self.shapes;
        let [text, metadata] = self.templates_of(row)?;
        let mut node = *of_template.get(text)?;
        let metadata_node = *of_template.get(metadata)?;
        if shapes.get(node).is_some_and(|shape| shape.is_excluded) && metadata_node < shapes.len() {
            return Some(LineClasses::UNSELECTED);
        }
        self.reader.time_ns = self.entries.time_ns(row).unwrap_or(0);
        self.reader.measure = f64::NAN;

        let class = if let Some((text_shape, metadata_shape)) =
            shapes.get(node).zip(shapes.get(metadata_node))
        {
            node = self.reader.descend(self.tree, node, text_shape)?;
            if !metadata_shape.parts.is_empty() {
                node = self.tree.child(node, BY_METADATA, metadata_node as u64);
                node = self.reader.descend(self.tree, node, metadata_shape)?;
            }
            let class = self.tree.classes.get_mut(node)?;
            if class.is_none() {
                self.reader.build_stand_in([text_shape, metadata_shape], &mut self.reduced)?;
                *class = Some(self.lines.add_class(&self.reduced));
            }
            *class
        } else {
            self.whole_rows.push(row);
            Some(LineClasses::UNSELECTED)
        };
        if let Some(measure) = self.lines.measures.get_mut(row) {
            *measure = self.reader.measure;
        }
        class
    }
}

impl ClassTree {
    fn reset(&mut self, roots: usize) {
        self.children.clear();
        self.classes.clear();
        self.classes.resize(roots, None);
    }

    #[inline]
    fn child(&mut self, parent: usize, kind: u64, value: u64) -> usize {
        let edge = TreeEdge { parent_and_kind: (parent as u64) << 16 | kind, value };
        *self.children.entry(edge).or_insert_with(|| {
            self.classes.push(None);
            self.classes.len() - 1
        })
    }
}

impl RowReader<'_> {
    /// Returns the node that the row's values lead to.
    #[inline]
    fn descend(
        &mut self,
        tree: &mut ClassTree,
        mut node: usize,
        shape: &TemplateShape,
    ) -> Option<usize> {
        for distinction in &shape.distinctions {
            node = match *distinction {
                ClassDistinction::Value(place) => self.by_value(tree, node, place)?,
                ClassDistinction::Interval { place, field } => {
                    self.by_interval(tree, node, place, self.fields.get(field)?)?
                }
                ClassDistinction::Outcome { ref parts, field } => self.by_outcome(
                    tree,
                    node,
                    shape.parts.get(parts.clone())?,
                    self.fields.get(field)?,
                )?,
            };
        }
        Some(node)
    }

    #[inline]
    fn by_value(&self, tree: &mut ClassTree, node: usize, place: VariablePlace) -> Option<usize> {
        let stored = self.columns.peek(place.column, place.skipped, self.time_ns)?;
        Some(tree.child(node, stored.format_code, stored.value))
    }

    #[inline]
    fn by_interval(
        &mut self,
        tree: &mut ClassTree,
        node: usize,
        place: VariablePlace,
        field: &ProjectedField,
    ) -> Option<usize> {
        let stored = self.columns.peek(place.column, place.skipped, self.time_ns)?;
        let number = NumberFormat::from_code(stored.format_code).to_float(stored.value)?;
        if field.is_measured {
            self.measure = number;
        }

        // On a threshold the spelling matters: `1.50` equals 1.5, but not "1.5".
        let thresholds = field.thresholds.as_deref()?;
        if thresholds.contains(&number) {
            return Some(tree.child(node, stored.format_code, stored.value));
        }
        let below = thresholds.iter().filter(|&&threshold| threshold < number).count();
        Some(tree.child(node, BY_OUTCOME, below as u64))
    }

    fn by_outcome(
        &mut self,
        tree: &mut ClassTree,
        node: usize,
        parts: &[ShapePart],
        field: &ProjectedField,
    ) -> Option<usize> {
        let Some(outcome) = field.outcome(self.text_of(parts)?) else {
            return parts.iter().try_fold(node, |node, part| match *part {
                ShapePart::Variable(place) => self.by_value(tree, node, place),
                ShapePart::Text(_) => Some(node),
            });
        };
        if field.is_measured {
            self.measure = outcome.measure;
        }
        Some(tree.child(node, BY_OUTCOME, outcome.passed))
    }

    fn build_stand_in(
        &mut self,
        [text, metadata]: [&TemplateShape; 2],
        line: &mut ReducedLine,
    ) -> Option<()> {
        line.flags = text.role;
        self.text_of(&text.parts)?.clone_into(&mut line.text);
        line.metadata.clear();
        for part in metadata.parts.chunks(1) {
            varint::put_bytes(&mut line.metadata, self.text_of(part)?);
        }
        Some(())
    }

    fn text_of(&mut self, parts: &[ShapePart]) -> Option<&[u8]> {
        self.text.clear();
        for part in parts {
            match part {
                ShapePart::Text(text) => self.text.extend_from_slice(text),
                ShapePart::Variable(place) => self
                    .columns
                    .peek(place.column, place.skipped, self.time_ns)?
                    .append(self.strings, &mut self.text)?,
            }
            // Punctuation can make a reduced line a little longer than its source.
            if self.text.len() > 2 * ENTRY_TEXT_BYTES_MAX {
                return None;
            }
        }
        self.bytes_left = self.bytes_left.checked_sub(self.text.len())?;
        Some(&self.text)
    }
}

/// Sentinels, not format codes.
const BY_OUTCOME: u64 = 0xffff;
const BY_METADATA: u64 = 0xfffe;
