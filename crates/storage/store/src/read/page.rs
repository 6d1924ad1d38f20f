//! Answers another broker's query with this store's part of a selection, one page per request.
//!
//! A page has about [`PAGE_BYTES`] at most, and its [`PageCursor`] says where the next one starts. No state
//! is kept between requests. [`super::page_format`] describes the bytes.

use super::names::LabelQuestion;
use super::page_format::{PageCursor, PeerPage, VERSION, put_text};
use super::rollup_scan::RollupSeries;
use super::scan_buffers::ScanBuffers;
use super::select::join_periods;
use super::selected_part::SelectedPart;
use crate::block::codec::put_varint;
use crate::block::encode::{BlockContent, LEVEL_SENT, encode};
use crate::block::{BlockMeta, TimedColumn};
use crate::compact::course::COURSE_FIELDS;
use crate::compact::level::MINUTES;
use crate::names::NameRef;
use crate::segment::schema_codec::put_schema;
use crate::{LabelMatcher, ScanLimits, Store, StoreError, TimeRange};
use serde::{Deserialize, Serialize};
use strobe_wire::limits::{MESSAGE_BYTES_MAX, SECTION_COLUMNS_MAX};
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

/// A request for one page of a selection.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PageRequest {
    /// Which series.
    pub matchers: Vec<LabelMatcher>,
    /// The time range to read.
    pub range: TimeRange,
    /// Whether names, samples or rollups are wanted.
    pub depth: PageDepth,
    /// What it may touch.
    pub limits: ScanLimits,
    /// Where the last page ended.
    pub next: Option<PageCursor>,
    /// The newest page version that the requester can read.
    pub version: u8,
    /// Whether the requester reads other stores' blocks in Redis itself.
    pub shares: bool,
}

/// What a page contains of each series.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum PageDepth {
    /// Only its labels.
    Names,
    /// Its samples. With `Some(1)`, the page also says from when they are complete.
    Samples(Option<i64>),
    /// Its rollup rows of this step, in ms.
    Rolled(i64),
}

/// Sections of one source being written.
#[derive(Default)]
struct PageSections {
    columns: Vec<Column>,
    data: Vec<TimedColumn>,
    /// The columns for the courses of rollups, which follow the others.
    courses: Vec<TimedColumn>,
    samples: usize,
    count: u64,
    out: Vec<u8>,
}

/// As much of one source as fits on a page.
struct EncodedPart {
    sections: PageSections,
    /// The first series that did not fit.
    end: usize,
}

impl Store {
    /// Returns the next page of this store's own data. Stops early once `is_abandoned` returns `true`.
    ///
    /// # Errors
    /// As [`Store::select`].
    pub fn page(
        &self,
        request: &PageRequest,
        is_abandoned: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, StoreError> {
        self.page_within(request, PAGE_BYTES, is_abandoned)
    }

    /// Returns a page of just enough series to answer a question about labels.
    ///
    /// # Errors
    /// As [`Store::label_texts`].
    pub fn page_of_labels(
        &self,
        request: &PageRequest,
        question: &LabelQuestion,
        is_abandoned: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, StoreError> {
        let parts = self.select_showing(question, &request.matchers, request.range)?;
        let page = PeerPage { store: self.redis_store_id(), ..PeerPage::default() };
        self.fill_page(page, parts, request, PAGE_BYTES, is_abandoned)
    }

    pub(crate) fn page_within(
        &self,
        request: &PageRequest,
        bytes_max: usize,
        is_abandoned: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, StoreError> {
        let mut page = PeerPage { store: self.redis_store_id(), ..PeerPage::default() };
        // If raw samples do not reach back far enough, the requester has to ask again for rollups.
        if matches!(request.depth, PageDepth::Samples(Some(_))) {
            let from_ms = self.levels_from(request.range, None).raw_ms;
            page.notes.raw_from_ms = (request.range.start_ms < from_ms).then(|| after_row(from_ms));
        }

        // The requester reads hours for the time before.
        if request.depth == PageDepth::Rolled(MINUTES.step_ms.into()) {
            let from_ms = self.levels_from(request.range, None).minutes_ms;
            if request.range.start_ms < from_ms {
                page.notes.minutes_from_ms = Some(after_row(from_ms));
            }
        }

        let select =
            if request.depth == PageDepth::Names { Self::select_existing } else { Self::select };
        let parts = select(self, &request.matchers, request.range, &request.limits)?;
        self.fill_page(page, parts, request, bytes_max, is_abandoned)
    }

    /// Puts series on a page, from where the last one ended, until it is full.
    fn fill_page(
        &self,
        mut page: PeerPage,
        mut parts: Vec<SelectedPart>,
        request: &PageRequest,
        bytes_max: usize,
        is_abandoned: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, StoreError> {
        let version = request.version.min(VERSION);
        let cursor = request.next.as_ref();
        let cursor = cursor.map(|n| (u128::from_str_radix(&n.source, 16).unwrap_or(0), n));
        let (mut body, mut count) = (Vec::new(), 0);

        // Parts are sorted by source id, so those before the cursor were on earlier pages.
        join_periods(&mut parts);
        for part in parts {
            let (id, series_count) = (part.source.id, part.len());
            if cursor.is_some_and(|(source, _)| id < source) {
                continue;
            }
            let part = part.in_stable_order();
            let first = match cursor {
                Some((source, next)) if id == source => {
                    // Each page selects anew. If the series have changed, the cursor's index may point
                    // elsewhere.
                    if next.sent != part.checksum_of_first(next.series) {
                        page.notes.others.push(CHANGED.to_owned().into());
                    }
                    next.series
                }
                _ => 0,
            };
            if is_abandoned() {
                break;
            }

            let room = bytes_max.saturating_sub(body.len());
            let EncodedPart { sections, end } = self.encode_part(&part, first, request, room)?;

            // A series can match by its section's span and still have no samples in the range.
            if 0 < sections.count {
                put_source(&mut body, &part, &sections);
                count += 1;
            }
            if end < series_count || bytes_max <= body.len() {
                page.next = Some(PageCursor {
                    source: format!("{id:032x}"),
                    series: end,
                    of: series_count,
                    sent: part.checksum_of_first(end),
                });
                break;
            }
        }

        // Damage and Redis failures on this side become warnings of the requester's query.
        page.notes.others.extend(self.warnings().into_iter().chain(self.notices()));
        Ok(page.write(version, count, &body))
    }

    /// Encodes a part's series from `first` on, until they fill `room` bytes.
    fn encode_part(
        &self,
        part: &SelectedPart,
        first: usize,
        request: &PageRequest,
        room: usize,
    ) -> Result<EncodedPart, StoreError> {
        let rest = part.starting_at(first);
        let (mut sections, mut end) = (PageSections::default(), part.len());
        let mut buffers = ScanBuffers::new(&request.limits);
        let id = part.source.id;

        // A visitor can only end a scan with an error, which is filtered out again below.
        let is_full = |sections: &PageSections| room <= sections.bytes();
        let stop = || Err(StoreError::Visitor(String::new()));
        let scanned = match request.depth {
            PageDepth::Names => (0..rest.len()).try_for_each(|at| {
                sections.add_name(id, rest.column(at));
                if is_full(&sections) {
                    end = first + at + 1;
                    return stop();
                }
                Ok(())
            }),
            PageDepth::Samples(_) => {
                self.scan_numbered(&rest, request.range, &mut buffers, &mut |at, times, values| {
                    sections.samples(id, rest.column(at), times, values);
                    if is_full(&sections) {
                        end = first + at + 1;
                        return stop();
                    }
                    Ok(())
                })
            }
            PageDepth::Rolled(step_ms) => {
                let visit = &mut |at, rows: &RollupSeries| {
                    sections.add_rollups(id, step_ms, rest.column(at), rows);
                    if is_full(&sections) {
                        end = first + at + 1;
                        return stop();
                    }
                    Ok(())
                };

                self.scan_tagged(&rest, request.range, step_ms, &mut buffers, visit)
            }
        };
        match scanned {
            Ok(()) => {}
            Err(StoreError::Visitor(_)) if end < part.len() || is_full(&sections) => {}
            Err(why) => return Err(why),
        }

        let step_ms = if let PageDepth::Rolled(step_ms) = request.depth { step_ms } else { 0 };
        sections.close_section(id, step_ms);
        Ok(EncodedPart { sections, end })
    }
}

/// A horizon is the millisecond after a rollup's row, whose time is a whole second.
fn after_row(from_ms: i64) -> i64 {
    from_ms / 1000 * 1000 + 1
}

impl PageSections {
    /// Estimates the encoded size, including the open section.
    fn bytes(&self) -> usize {
        self.out.len() + self.samples * SAMPLE_BYTES + self.columns.len() * NAME_BYTES
    }

    fn add_name(&mut self, id: u128, name: Option<NameRef<'_>>) {
        self.add_column(name);
        if SECTION_COLUMNS_MAX <= self.columns.len() {
            self.close_section(id, 0);
        }
    }

    fn samples(&mut self, id: u128, name: Option<NameRef<'_>>, times: &[i64], values: &[f64]) {
        // A long series is repeated in several sections, so that each block stays bounded.
        for (times, values) in times.chunks(SAMPLES_MAX).zip(values.chunks(SAMPLES_MAX)) {
            self.add_column(name);
            let values = values.iter().map(|value| value.to_bits()).collect();
            self.data.push(TimedColumn { times: times.to_vec(), values });
            self.samples += times.len();
            if SECTION_COLUMNS_MAX <= self.columns.len() || SAMPLES_MAX <= self.samples {
                self.close_section(id, 0);
            }
        }
    }

    fn add_rollups(
        &mut self,
        id: u128,
        step_ms: i64,
        name: Option<NameRef<'_>>,
        rows: &RollupSeries,
    ) {
        self.add_column(name);

        // The order is that of a bucket's fields, by which the receiver finds the columns.
        for field in [&rows.min, &rows.max, &rows.sum, &rows.count, &rows.last] {
            let (times, values) = (rows.times.clone(), field.iter().map(|v| v.to_bits()).collect());
            self.data.push(TimedColumn { times, values });
            self.samples += rows.times.len();
        }
        if !rows.steps.is_empty() {
            let (times, values) = (rows.times.clone(), rows.steps.iter().map(|v| v.to_bits()));
            self.data.push(TimedColumn { times, values: values.collect() });
        }
        for field in 0..COURSE_FIELDS {
            let cells = rows.courses.iter().map(|(time, it)| (*time, it.fields()[field].to_bits()));
            let (times, values) = cells.unzip();
            self.courses.push(TimedColumn { times, values });
            self.samples += rows.courses.len();
        }

        if SECTION_COLUMNS_MAX <= self.columns.len() || SAMPLES_MAX <= self.samples {
            self.close_section(id, step_ms);
        }
    }

    fn add_column(&mut self, name: Option<NameRef<'_>>) {
        const UNNAMED: NameRef<'_> = NameRef::Plain("", &Labels(Vec::new()));
        self.columns.push(name.unwrap_or(UNNAMED).to_float_column());
    }

    /// Encodes the open section, if it has any columns.
    fn close_section(&mut self, source: u128, step_ms: i64) {
        if self.columns.is_empty() {
            return;
        }
        let columns = std::mem::take(&mut self.columns);
        let schema = Schema { section: PEER_SECTION.to_owned(), columns };
        let bytes = put_schema(&schema);
        put_varint(&mut self.out, bytes.len() as u64);
        self.out.extend(bytes);

        // The block is read once and dropped, so it gets the fast encoding of young blocks.
        let mut data = std::mem::take(&mut self.data);
        let courses = std::mem::take(&mut self.courses);
        if courses.iter().any(|column| !column.times.is_empty()) {
            data.extend(courses);
        }
        let block = if data.is_empty() {
            Vec::new()
        } else {
            let step_ms = u32::try_from(step_ms).unwrap_or(0);
            let meta = BlockMeta { source, schema: schema.id().0, step_ms };
            encode(
                &meta,
                BlockContent::OwnTimes(&data),
                &vec![ColumnKind::Float; data.len()],
                LEVEL_SENT,
            )
        };
        put_varint(&mut self.out, block.len() as u64);
        self.out.extend(block);
        self.samples = 0;
        self.count += 1;
    }
}

fn put_source(out: &mut Vec<u8>, part: &SelectedPart, sections: &PageSections) {
    out.extend(part.source.id.to_le_bytes());
    let history = part.source.read().history.clone();
    let labels = history.as_ref().map_or(&part.source_labels, |history| &history.stored);
    put_varint(out, labels.0.len() as u64);
    for (name, value) in &labels.0 {
        put_text(out, name);
        put_text(out, value);
    }
    put_varint(out, sections.count);
    out.extend(&sections.out);
}

/// The target size of a page, which it may exceed by one block.
const PAGE_BYTES: usize = 1 << 20;
/// The samples of one block, which takes at most 4 MiB.
const SAMPLES_MAX: usize = 1 << 17;
/// An estimate: a fleet's compressed samples take 1 to 6 bytes.
const SAMPLE_BYTES: usize = 4;
const NAME_BYTES: usize = 8;
/// The name of every section on a page. No agent's section can have it.
pub(crate) const PEER_SECTION: &str = "another-broker";
const CHANGED: &str = "a host's series changed while being read: some may be missing";
const _: () = assert!(PAGE_BYTES + SAMPLES_MAX * 2 * 24 <= MESSAGE_BYTES_MAX);
