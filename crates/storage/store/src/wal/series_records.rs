//! WAL records in which a number stands for a series.
//!
//! A *numbering* begins with each file, and again after records were discarded. Every record names its numbering, so
//! samples whose definition is damaged are reported as lost, and are never taken for another series'.
//!
//! ```text
//! record:      zstd of (numbering u64 │ definitions or samples)
//! definitions: first number │ series…
//! series:      1 and source u128, or 0 for the same as before │ count of labels │ label…, `__name__` first
//! label:       0 for the one in the same place of the series before, or 1 │ length │ name │ length │ value
//! samples:     length │ differences of numbers… │ length │ differences of times… │ value…
//! value:       twice a zigzagged integer, or 1 and the 8 bytes of any other float
//! ```
//!
//! Numbers without a type are varints, and differences are zigzagged.

#![deny(clippy::indexing_slicing)]

use super::frame_records::AppendRecord;
use super::record::{DEFINITIONS, NUMBERED_SAMPLES};
use crate::block::codec::{ByteCursor, put_varint};
use crate::block::{unzigzag, zigzag};
use crate::labels::METRIC_NAME;
use crate::names::{
    InternedLabel, NameInterner, RemoteSource, SampleBatch, SeriesHandle, SeriesKey,
};
use crate::{DecodeError, StoreError};
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use strobe_wire::schema::Labels;
use zstd::bulk::Compressor;

/// The writer's side of a numbering.
#[derive(Debug)]
pub(crate) struct LoggedSeries {
    numbering: SeriesNumbering,
    count: u64,
    definition_bytes: u64,
}

/// What any thread needs to encode samples of series that have their numbers already.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SeriesNumbering {
    /// What its records name.
    id: u64,
    /// Handles hold their numbers counted from here. No other numbering in this process reaches into that range.
    base: u64,
}

/// The records of a batch. They are of use only while their numbering lasts.
#[derive(Debug)]
pub(crate) struct EncodedSamples {
    numbering: SeriesNumbering,
    records: Vec<Vec<u8>>,
}

/// The reader's side. Begin each file with a new one.
#[derive(Debug, Default)]
pub(crate) struct DefinedSeries {
    numbering: u64,
    by_number: foldhash::HashMap<u64, SeriesHandle>,
}

/// A record of samples while it is built.
#[derive(Default)]
struct SampleColumns {
    numbers: Vec<u8>,
    times: Vec<u8>,
    values: Vec<u8>,
    last_number: u64,
    last_ms: i64,
}

impl LoggedSeries {
    /// Begins a numbering at this offset of a WAL file.
    pub(crate) fn new(offset: u64) -> Self {
        // Relaxed: it only has to differ.
        static NEXT: AtomicU64 = AtomicU64::new(1);
        let base = NEXT.fetch_add(1, Ordering::Relaxed) << NUMBER_BITS;
        Self {
            numbering: SeriesNumbering { id: base ^ offset, base },
            count: 0,
            definition_bytes: 0,
        }
    }

    pub(crate) fn numbering(&self) -> SeriesNumbering {
        self.numbering
    }

    /// Returns whether the batch has been encoded under this numbering.
    pub(crate) fn accepts(&self, batch: &SampleBatch) -> bool {
        batch.encoded.as_ref().is_some_and(|encoded| encoded.numbering == self.numbering)
    }

    pub(crate) fn definition_bytes(&self) -> u64 {
        self.definition_bytes
    }

    /// Appends the definitions that are missing, and then the samples. Drop the numbering if that fails.
    pub(crate) fn log(
        &mut self,
        batch: &SampleBatch,
        append: &mut AppendRecord<'_>,
    ) -> Result<(), StoreError> {
        let own;
        let encoded = if self.accepts(batch) {
            &batch.encoded
        } else {
            self.define(batch, append)?;
            own = self.numbering.encode(batch);
            &own
        };
        let records = &encoded.as_ref().expect("all series have been defined").records;
        records.iter().try_for_each(|record| append(NUMBERED_SAMPLES, record))
    }

    fn define(
        &mut self,
        batch: &SampleBatch,
        append: &mut AppendRecord<'_>,
    ) -> Result<(), StoreError> {
        let mut rest = batch.iter().map(|(series, _)| series);
        loop {
            let mut body = self.numbering.id.to_le_bytes().to_vec();
            put_varint(&mut body, self.count);
            let mut before = None;
            while body.len() < RECORD_BYTES
                && let Some(series) = rest.find(|series| self.numbering.number_of(series).is_none())
            {
                put_definition(&mut body, series, before.replace(series));
                series.0.logged_number.store(self.numbering.base + self.count, Ordering::Relaxed);
                self.count += 1;
            }
            if before.is_none() {
                return Ok(());
            }

            let record = compress(&body);
            self.definition_bytes += record.len() as u64;
            append(DEFINITIONS, &record)?;
        }
    }
}

impl SeriesNumbering {
    /// Returns `None` if a series has no number yet.
    pub(crate) fn encode(self, batch: &SampleBatch) -> Option<EncodedSamples> {
        let mut records = Vec::new();
        let mut columns = SampleColumns::default();
        for (series, samples) in batch.iter() {
            let number = self.number_of(series)?;
            for &(time_ms, raw) in samples {
                if columns.numbers.len() + columns.times.len() + columns.values.len()
                    >= RECORD_BYTES
                {
                    records.push(std::mem::take(&mut columns).finish(self.id));
                }
                columns.push(number, time_ms, raw);
            }
        }
        records.push(columns.finish(self.id));
        Some(EncodedSamples { numbering: self, records })
    }

    fn number_of(self, series: &SeriesHandle) -> Option<u64> {
        let number = series.0.logged_number.load(Ordering::Relaxed).checked_sub(self.base)?;
        (number < 1 << NUMBER_BITS).then_some(number)
    }
}

impl SampleColumns {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        reason = "the way back is checked"
    )]
    fn push(&mut self, number: u64, time_ms: i64, raw: u64) {
        put_varint(&mut self.numbers, zigzag(number.wrapping_sub(self.last_number).cast_signed()));
        put_varint(&mut self.times, zigzag(time_ms.wrapping_sub(self.last_ms)));
        self.last_number = number;
        self.last_ms = time_ms;

        let integer = f64::from_bits(raw) as i64;
        if integer.unsigned_abs() < 1 << 53 && (integer as f64).to_bits() == raw {
            put_varint(&mut self.values, zigzag(integer) << 1);
        } else {
            self.values.push(1);
            self.values.extend(raw.to_le_bytes());
        }
    }

    fn finish(self, numbering: u64) -> Vec<u8> {
        let mut body = numbering.to_le_bytes().to_vec();
        put_bytes(&mut body, &self.numbers);
        put_bytes(&mut body, &self.times);
        body.extend(self.values);
        compress(&body)
    }
}

impl DefinedSeries {
    /// Reads a record of definitions. Returns the length of their text.
    pub(crate) fn define(
        &mut self,
        record: &[u8],
        names: &mut NameInterner,
    ) -> Result<usize, DecodeError> {
        let body = decompress(record)?;
        let mut cursor = self.open(&body)?;
        let mut number = cursor.varint()?;
        let mut text_bytes = 0;
        let mut before: Option<SeriesHandle> = None;
        while !cursor.0.is_empty() {
            let series = take_definition(&mut cursor, before.as_ref(), names)?;
            text_bytes +=
                series.0.key.0.iter().map(|it| it.pair.0.len() + it.pair.1.len()).sum::<usize>();
            self.by_number.insert(number, series.clone());
            before = Some(series);
            number = number.wrapping_add(1);
        }
        Ok(text_bytes)
    }

    /// Visits each sample of a record that can be read, and then fails if there were others.
    #[expect(clippy::cast_precision_loss, reason = "only exact integers are written so")]
    pub(crate) fn read(
        &mut self,
        record: &[u8],
        visit: &mut dyn FnMut(&SeriesHandle, (i64, u64)),
    ) -> Result<(), DecodeError> {
        let body = decompress(record)?;
        let mut values = self.open(&body)?;
        let mut numbers = ByteCursor(take_bytes(&mut values)?);
        let mut times = ByteCursor(take_bytes(&mut values)?);

        let mut number = 0_u64;
        let mut time_ms = 0_i64;
        let mut lost = 0;
        while !numbers.0.is_empty() {
            number = number.wrapping_add_signed(unzigzag(numbers.varint()?));
            time_ms = time_ms.wrapping_add(unzigzag(times.varint()?));
            let raw = match values.varint()? {
                1 => values.u64()?,
                doubled => (unzigzag(doubled >> 1) as f64).to_bits(),
            };
            match self.by_number.get(&number) {
                Some(series) => visit(series, (time_ms, raw)),
                None => lost += 1,
            }
        }
        if lost > 0 { Err(DecodeError::NamesMissing(lost)) } else { Ok(()) }
    }

    fn open<'b>(&mut self, body: &'b [u8]) -> Result<ByteCursor<'b>, DecodeError> {
        let mut cursor = ByteCursor(body);
        let numbering = cursor.u64()?;
        if numbering != self.numbering {
            *self = Self { numbering, ..Self::default() };
        }
        Ok(cursor)
    }
}

fn put_definition(out: &mut Vec<u8>, series: &SeriesHandle, before: Option<&SeriesHandle>) {
    let is_other_source = before.is_none_or(|it| it.0.source.id != series.0.source.id);
    out.push(is_other_source.into());
    if is_other_source {
        out.extend(series.0.source.id.to_le_bytes());
    }

    let SeriesKey(labels) = &series.0.key;
    put_varint(out, labels.len() as u64);
    for (index, label) in labels.iter().enumerate() {
        let is_other = label_at(before, index) != Some(label);
        out.push(is_other.into());
        if is_other {
            put_bytes(out, label.pair.0.as_bytes());
            put_bytes(out, label.pair.1.as_bytes());
        }
    }
}

fn take_definition(
    cursor: &mut ByteCursor<'_>,
    before: Option<&SeriesHandle>,
    names: &mut NameInterner,
) -> Result<SeriesHandle, DecodeError> {
    // A source's labels are in a record of their own.
    let source = match cursor.array()? {
        [0] => Arc::clone(&before.ok_or(DecodeError::Malformed(MALFORMED))?.0.source),
        _ => Arc::new(RemoteSource { id: cursor.u128()?, labels: Labels::default() }),
    };

    let mut labels = Vec::new();
    for _ in 0..cursor.varint()? {
        labels.push(match cursor.array()? {
            [0] => {
                Arc::clone(label_at(before, labels.len()).ok_or(DecodeError::Malformed(MALFORMED))?)
            }
            _ => names.label(take_text(cursor)?, take_text(cursor)?),
        });
    }
    labels
        .first()
        .filter(|first| first.pair.0 == METRIC_NAME)
        .ok_or(DecodeError::Malformed(MALFORMED))?;
    Ok(SeriesHandle::new(source, SeriesKey(labels.into())))
}

fn label_at(series: Option<&SeriesHandle>, index: usize) -> Option<&Arc<InternedLabel>> {
    series?.0.key.0.get(index)
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn take_bytes<'b>(cursor: &mut ByteCursor<'b>) -> Result<&'b [u8], DecodeError> {
    let length =
        usize::try_from(cursor.varint()?).map_err(|_| DecodeError::Malformed(MALFORMED))?;
    cursor.slice(length)
}

fn take_text<'b>(cursor: &mut ByteCursor<'b>) -> Result<&'b str, DecodeError> {
    std::str::from_utf8(take_bytes(cursor)?).map_err(|_| DecodeError::Malformed(MALFORMED))
}

pub(crate) fn compress(body: &[u8]) -> Vec<u8> {
    thread_local! {
        static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(Compressor::new(1).expect("the level is valid"));
    }
    COMPRESSOR.with_borrow_mut(|it| it.compress(body)).expect("the buffer has zstd's own bound")
}

fn decompress(record: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let size = zstd::zstd_safe::get_frame_content_size(record).ok().flatten();
    let size = size
        .and_then(|it| usize::try_from(it).ok())
        .filter(|it| *it <= strobe_journal::RECORD_BYTES_MAX);
    zstd::bulk::decompress(record, size.ok_or(DecodeError::Malformed(MALFORMED))?)
        .map_err(DecodeError::from)
}

/// The width of the range that each numbering has.
const NUMBER_BITS: u32 = 32;
/// A record is closed at this size before compression.
const RECORD_BYTES: usize = 256 << 10;
const MALFORMED: &str = "a record of series is malformed";

#[cfg(test)]
mod tests;
