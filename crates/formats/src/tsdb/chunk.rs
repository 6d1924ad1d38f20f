//! Decodes chunks of floats (XOR and XOR2), and of native histograms with integer or float counts.

use super::TsdbError;
use super::bits::{BitReader, XorFloat};
use crate::native_histogram::{
    BucketLayout, BucketSign, BucketSpan, CUSTOM_SCHEMA, NativeHistogram, STALE, TimedHistogram,
};
use crate::protobuf::{REPEATED_MAX, zigzag};
use crate::remote_write::WrittenSample;

/// The samples of chunks, by their type.
#[derive(Debug, Default)]
pub struct ChunkSamples {
    pub floats: Vec<WrittenSample>,
    pub histograms: Vec<TimedHistogram>,
}

/// One number of all samples of a chunk.
#[derive(Clone, Copy, Default)]
struct ChunkColumn {
    integer: i64,
    delta: i64,
    float: XorFloat,
}

/// The buckets of one sign.
struct BucketColumns {
    sign: BucketSign,
    spans: Vec<BucketSpan>,
    columns: Vec<ChunkColumn>,
}

/// Appends the samples of a chunk, which begins with its encoding.
///
/// # Errors
/// It is malformed, or of an unknown encoding.
pub fn decode_chunk(chunk: &[u8], out: &mut ChunkSamples) -> Result<(), TsdbError> {
    let (&[encoding, high, low], rest) = chunk.split_first_chunk().ok_or(TsdbError::Malformed)?;
    let count = u16::from_be_bytes([high, low]);
    let input = &mut BitReader::new(rest);
    match encoding {
        FLOATS => decode_floats(input, count, &mut out.floats),
        SECOND_FLOATS => decode_second_floats(input, count, &mut out.floats),
        INTEGER_HISTOGRAMS | FLOAT_HISTOGRAMS => {
            decode_histograms(input, encoding, count, &mut out.histograms)
        }
        other => Err(TsdbError::Encoding(other)),
    }
}

/// Returns whether [`decode_chunk`] reads this encoding.
#[must_use]
pub fn is_known_encoding(encoding: u8) -> bool {
    (FLOATS..=SECOND_FLOATS).contains(&encoding)
}

/// XOR2 has one prefix for a sample's time and value, a code for the stale marker, and start times, which are skipped.
fn decode_second_floats(
    input: &mut BitReader<'_>,
    count: u16,
    out: &mut Vec<WrittenSample>,
) -> Result<(), TsdbError> {
    let first_has_start = input.bits(1) == 1;
    let starts_from =
        Some(u16::from(input.small(7))).filter(|index| *index > 0).unwrap_or(u16::MAX);
    let mut time = ChunkColumn::default();

    // A stale marker is no base for the next value.
    let mut base = XorFloat::default();
    let read_value = |base: &mut XorFloat, input: &mut BitReader<'_>| match input.ones(3) {
        0 => base.value(),
        3 => STALE,
        ones => base.change(ones == 2, input),
    };

    for index in 0..count {
        let (code, value) = match index {
            0 => (zigzag(input.varint()), base.read(0, input)),
            1 => (input.varint().cast_signed(), read_value(&mut base, input)),
            _ => match input.ones(5) {
                0 => (0, base.value()),
                1 => (0, base.change(input.bits(1) == 1, input)),
                2 => (input.twos_complement(13), read_value(&mut base, input)),
                3 => (input.twos_complement(20), read_value(&mut base, input)),
                4 => (input.twos_complement(64), read_value(&mut base, input)),
                _ => (0, STALE),
            },
        };
        if index == 0 && value.to_bits() == STALE.to_bits() {
            base = XorFloat::default();
        }
        if index == 0 && first_has_start {
            input.varint();
        } else if index >= starts_from {
            input.signed(WIDTHS);
        }

        if input.is_overrun() {
            return Err(TsdbError::Malformed);
        }
        out.push(WrittenSample { at_ms: time.advance(index, code), value });
    }
    Ok(())
}

fn decode_floats(
    input: &mut BitReader<'_>,
    count: u16,
    out: &mut Vec<WrittenSample>,
) -> Result<(), TsdbError> {
    let mut time = ChunkColumn::default();
    let mut value = XorFloat::default();
    for index in 0..count {
        let code = match index {
            0 => zigzag(input.varint()),
            1 => input.varint().cast_signed(),
            _ => input.signed(&[0, 14, 17, 20]),
        };
        let sample =
            WrittenSample { at_ms: time.advance(index, code), value: value.read(index, input) };
        if input.is_overrun() {
            return Err(TsdbError::Malformed);
        }
        out.push(sample);
    }
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "samples are floats")]
fn decode_histograms(
    input: &mut BitReader<'_>,
    encoding: u8,
    count: u16,
    out: &mut Vec<TimedHistogram>,
) -> Result<(), TsdbError> {
    // The hint of a reset is not needed, since queries compare the buckets.
    input.bits(8);
    let zero_threshold = match input.small(8) {
        0 => 0.0,
        255 => input.float(),
        code => 2_f64.powi(i32::from(code) - 244),
    };
    let mut layout =
        BucketLayout { zero_threshold, schema: input.signed(WIDTHS), custom_bounds: Vec::new() };
    let mut sides = [
        BucketColumns::read(BucketSign::Positive, input)?,
        BucketColumns::read(BucketSign::Negative, input)?,
    ];
    if layout.schema == CUSTOM_SCHEMA {
        for _ in 0..bounded(input.unsigned(WIDTHS))? {
            let thousandths = input.unsigned(WIDTHS).checked_sub(1);
            layout
                .custom_bounds
                .push(thousandths.map_or_else(|| input.float(), |it| it as f64 / 1000.0));
        }
    }

    let [mut time, mut total, mut zeros, mut sum] = [ChunkColumn::default(); 4];
    for index in 0..count {
        let at_ms = time.advance(index, input.signed(WIDTHS));
        let [count, zero_count] = [&mut total, &mut zeros].map(|column| match index {
            _ if encoding == FLOAT_HISTOGRAMS => column.float.read(index, input),
            0 => column.advance(index, input.unsigned(WIDTHS).cast_signed()) as f64,
            _ => column.advance(index, input.signed(WIDTHS)) as f64,
        });
        let mut histogram =
            NativeHistogram { count, sum: sum.float.read(index, input), buckets: Vec::new() };

        let has_buckets = !histogram.is_stale();
        for side in sides.iter_mut().filter(|_| has_buckets) {
            // An integer is the difference from the bucket before.
            let counts = side.columns.iter_mut().scan(0.0, |count, column| {
                *count = match encoding {
                    FLOAT_HISTOGRAMS => column.float.read(index, input),
                    _ => *count + column.advance(index, input.signed(WIDTHS)) as f64,
                };
                Some(*count)
            });
            layout.fill(&mut histogram, side.sign, &side.spans, counts)?;
        }
        if input.is_overrun() {
            return Err(TsdbError::Malformed);
        }
        out.push(TimedHistogram { at_ms, histogram: layout.finish(histogram, zero_count)? });
    }
    Ok(())
}

impl ChunkColumn {
    /// The first code is the integer itself, and each later one the change of its difference.
    fn advance(&mut self, index: u16, code: i64) -> i64 {
        if index == 0 {
            self.integer = code;
        } else {
            self.delta = self.delta.wrapping_add(code);
            self.integer = self.integer.wrapping_add(self.delta);
        }
        self.integer
    }
}

impl BucketColumns {
    fn read(sign: BucketSign, input: &mut BitReader<'_>) -> Result<Self, TsdbError> {
        let spans = (0..bounded(input.unsigned(WIDTHS))?)
            .map(|_| BucketSpan { length: input.unsigned(WIDTHS), offset: input.signed(WIDTHS) });
        let spans = Vec::from_iter(spans);
        let count = bounded(spans.iter().map(|it| it.length).fold(0, u64::saturating_add))?;
        Ok(Self { sign, spans, columns: vec![ChunkColumn::default(); count] })
    }
}

fn bounded(count: u64) -> Result<usize, TsdbError> {
    usize::try_from(count).ok().filter(|it| *it <= REPEATED_MAX).ok_or(TsdbError::Malformed)
}

const FLOATS: u8 = 1;
const INTEGER_HISTOGRAMS: u8 = 2;
const FLOAT_HISTOGRAMS: u8 = 3;
const SECOND_FLOATS: u8 = 4;
/// The widths of a histogram's integers.
const WIDTHS: &[u8] = &[0, 3, 6, 9, 12, 18, 25, 56];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn xor2_is_read_as_prometheus_wrote_it() {
        for line in include_str!("xor2-chunks.txt").lines().skip(1) {
            let (hex, expected) = line.split_once(' ').unwrap();
            let byte = |pair| u8::from_str_radix(str::from_utf8(pair).unwrap(), 16).unwrap();
            let chunk: Vec<u8> = hex.as_bytes().chunks(2).map(byte).collect();

            let mut samples = ChunkSamples::default();
            decode_chunk(&chunk, &mut samples).unwrap();
            let found =
                samples.floats.iter().map(|it| format!("{}:{:016x}", it.at_ms, it.value.to_bits()));
            assert_eq!(found.collect::<Vec<_>>().join(" "), expected);
        }
    }
}
