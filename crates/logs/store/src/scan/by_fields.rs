//! Reads a unit as classes of lines, or only those of its lines that a filter on fields selects.
//!
//! The cheapest source that is exact answers: the index, then a compact block's columns, then the lines themselves.

use super::decoded::DecodedUnit;
use super::request::ClassRequest;
use super::selector::SelectedChunk;
use super::unit::{EntryQuery, LoadedUnit, ScanUnit, admitting};
use crate::block::{BlockError, ClassQuery, CompactBlock, EntryContent};
use crate::fields::classes::{ClassedChunk, LineClasses, ReducedLine};
use crate::fields::decoded::LineClassifier;
use crate::fields::projection::{FieldFilter, FieldProjection, LineMeasure};
use crate::filter::{LineFilter, NeededValue};
use std::ops::Range;
use strobe_wire::logs::PlacedEntry;

impl ScanUnit {
    /// Counts the lines without reading them, if nothing else is wanted. There must be no gap marker and no line filter.
    pub(super) fn count_from_index(
        &self,
        request: ClassRequest<'_>,
        time_ns: &Range<i64>,
    ) -> Option<LineClasses> {
        if !self.is_uniform(request)
            || self.has_hidden_entries()
            || self.needs_times(request, time_ns)
        {
            return None;
        }
        let mut lines = LineClasses::default();
        lines.classes = vec![lines.add_class(&ReducedLine::default())];
        let counted = |chunk: &SelectedChunk| ClassedChunk {
            lines_per_row: chunk.info.entries,
            ..ClassedChunk::new(&chunk.info, 0..1)
        };
        lines.chunks = self.chunks.iter().map(counted).collect();
        Some(lines)
    }

    fn is_uniform(&self, request: ClassRequest<'_>) -> bool {
        let mut streams =
            self.chunks.chunk_by(|a, b| a.info.origin.stream.id == b.info.origin.stream.id);
        request.is_uniform.is_some_and(|is_uniform| {
            streams.all(|chunks| is_uniform(&chunks[0].info.origin.stream))
        })
    }

    fn has_hidden_entries(&self) -> bool {
        self.chunks.iter().any(|chunk| !chunk.is_intact() || chunk.mask.excluded.is_some())
    }

    fn needs_times(&self, request: ClassRequest<'_>, time_ns: &Range<i64>) -> bool {
        let mut bounds = self.chunks.iter().map(|chunk| chunk.info.times);
        bounds.any(|times| {
            !times.is_within(time_ns) || !(request.are_times_alike)(times.min_ns..=times.max_ns)
        })
    }

    fn hides_measure(&self, projection: &FieldProjection) -> bool {
        matches!(projection.measure, LineMeasure::Label(_))
            && self
                .chunks
                .iter()
                .any(|chunk| projection.is_measure_hidden_by(&chunk.info.origin.stream))
    }

    /// Returns the needed values that none of the streams can supply.
    fn values_needed_of_lines<'a>(&self, filter: &'a LineFilter) -> Vec<&'a NeededValue> {
        let is_in_no_stream = |value: &&NeededValue| {
            !self.chunks.iter().any(|chunk| value.may_be_label_of(&chunk.info.origin.stream))
        };
        filter.needed_values.iter().filter(is_in_no_stream).collect()
    }

    /// Lists the chunks of rows that were classified one by one, given how many each has.
    fn list_chunks(&self, mut lines: LineClasses, row_counts: &[usize]) -> LineClasses {
        let mut end = 0;
        for (chunk, &count) in self.chunks.iter().zip(row_counts).filter(|(_, count)| **count > 0) {
            lines.chunks.push(ClassedChunk::new(&chunk.info, end..end + count));
            end += count;
        }
        lines
    }
}

impl<'a> LoadedUnit<'a> {
    pub(super) fn classify(
        &mut self,
        query: EntryQuery<'_>,
        request: ClassRequest<'_>,
    ) -> Result<LineClasses, BlockError> {
        let unit = self.unit;
        let without_labels = unit.is_uniform(request).then(|| request.projection.without_labels());
        let projection = without_labels.as_ref().unwrap_or(request.projection);
        if let Some(block) = self.columns_for(query) {
            let time_ns = Some(query.window.time_ns.clone())
                .filter(|time_ns| unit.needs_times(request, time_ns));
            return self.classify_columns(block, query.filter, projection, time_ns);
        }

        let needs_text = projection.parses_text() || projection.measure == LineMeasure::Length;
        let content = if needs_text { EntryContent::Full } else { EntryContent::NoText };
        let mut classifier = LineClassifier::new(projection, unit.hides_measure(projection));
        let mut row_counts = vec![0; unit.chunks.len()];
        self.visit_candidates(EntryQuery { content, ..query }, |slot, placed| {
            classifier.push(&placed.entry);
            row_counts[slot] += 1;
        })?;
        Ok(unit.list_chunks(classifier.lines, &row_counts))
    }

    pub(super) fn decode_selected(
        &mut self,
        query: EntryQuery<'_>,
        filter: &dyn FieldFilter,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<DecodedUnit, BlockError> {
        let unit = self.unit;
        if let Some(block) = self.columns_for(query) {
            let is_cut = |time_ns: &Range<i64>| {
                !unit.chunks.iter().all(|chunk| chunk.info.times.is_within(time_ns))
            };
            let time_ns = Some(query.window.time_ns.clone()).filter(is_cut);
            let rows = filter.select(
                &self.classify_columns(block, query.filter, filter.projection(), time_ns)?,
                is_cancelled,
            );

            let mut decoded = DecodedUnit::new(&unit.chunks);
            self.decoder.build_rows(
                block,
                &rows,
                &mut admitting(&unit.chunks, query, |slot, placed| decoded.push(slot, placed)),
            )?;
            return Ok(decoded);
        }

        // Reducing a line costs a fraction of the pipeline, which would make a label of every field.
        let mut decoded = DecodedUnit::new(&unit.chunks);
        let mut classifier = LineClassifier::new(filter.projection(), false);
        let mut row_counts = vec![0; unit.chunks.len()];
        self.visit_candidates(query, |slot, placed| {
            decoded.push(slot, placed);
            classifier.push(&placed.entry);
            row_counts[slot] += 1;
        })?;
        decoded.keep_only(
            &filter.select(&unit.list_chunks(classifier.lines, &row_counts), is_cancelled),
        );
        Ok(decoded)
    }

    /// Visits the wanted entries that may have the values which the query needs.
    fn visit_candidates(
        &mut self,
        query: EntryQuery<'_>,
        mut visit: impl FnMut(usize, &PlacedEntry<'_>),
    ) -> Result<(), BlockError> {
        let chunks = &self.unit.chunks;
        self.visit(query, |slot, placed| {
            let stream = &chunks[slot].info.origin.stream;
            if query.filter.needed_values.iter().all(|value| value.may_be_in(stream, &placed.entry))
            {
                visit(slot, placed);
            }
        })
    }

    /// Returns the block if its columns alone can tell which entries are wanted.
    fn columns_for(&self, query: EntryQuery<'_>) -> Option<CompactBlock<'a>> {
        self.as_compact().filter(|_| query.filter.is_empty() && !self.unit.has_hidden_entries())
    }

    fn classify_columns(
        &mut self,
        block: CompactBlock<'_>,
        filter: &LineFilter,
        projection: &FieldProjection,
        time_ns: Option<Range<i64>>,
    ) -> Result<LineClasses, BlockError> {
        let chunks: Vec<u32> = self.unit.chunks.iter().map(|chunk| chunk.index).collect();
        let query = ClassQuery {
            projection,
            chunks: &chunks,
            time_ns,
            is_measure_hidden: self.unit.hides_measure(projection),
            needed_values: &self.unit.values_needed_of_lines(filter),
        };
        let mut lines = self.decoder.classify(block, &query)?;

        let with_rows = self.unit.chunks.iter().zip(self.decoder.classified_rows(&chunks));
        lines.chunks =
            with_rows.map(|(chunk, rows)| ClassedChunk::new(&chunk.info, rows)).collect();
        Ok(lines)
    }
}
