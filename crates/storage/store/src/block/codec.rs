//! Encodes and decodes one column. Integers are stored as a predictor's residuals, in varints or Rice
//! codes. Floats are stored as XOR byte planes.
//!
//! A float column whose every sample is exactly a decimal of at most nine places is stored as integers.
//! Trailing zero bits that all steps share (4 KiB pages, sectors) are left out. A column may be stored as
//! its difference from a *reference*: another column of its group that has no reference itself. In a sealed
//! block, a column that moves often is encoded both for zstd and as Rice codes, and the shorter form is kept.
//! The same samples always give the same bytes.
//!
//! ```text
//! column of integers: codec, scale, base varint; reference: index, shift; varying: unit, predictor;
//!                     Rice: start; varints: the residuals
//! column of floats:   codec, 8 planes of a byte a sample
//! ```

use super::format::RegionContent;
use super::predict::{Predictor, bit_length, unzigzag, zigzag};
use super::rice;
use crate::DecodeError;
use std::borrow::Cow;
pub(crate) use strobe_wire::logs::varint::put as put_varint;
use strobe_wire::schema::ColumnKind;

/// Reads integers off the front of bytes.
pub(crate) struct ByteCursor<'a>(pub(crate) &'a [u8]);

impl<'a> ByteCursor<'a> {
    pub(crate) fn slice(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let (front, rest) = self.0.split_at_checked(length).ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(front)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (front, rest) = self.0.split_first_chunk::<N>().ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(*front)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_le_bytes)
    }

    pub(crate) fn u64(&mut self) -> Result<u64, DecodeError> {
        self.array().map(u64::from_le_bytes)
    }

    pub(crate) fn u128(&mut self) -> Result<u128, DecodeError> {
        self.array().map(u128::from_le_bytes)
    }

    #[inline]
    pub(crate) fn varint(&mut self) -> Result<u64, DecodeError> {
        // One byte is by far the most frequent.
        if let Some((&byte, rest)) = self.0.split_first()
            && byte < 0x80
        {
            self.0 = rest;
            return Ok(u64::from(byte));
        }
        self.long_varint()
    }

    fn long_varint(&mut self) -> Result<u64, DecodeError> {
        // Two bytes are the next most frequent length.
        if let &[first, second, ref rest @ ..] = self.0
            && second < 0x80
        {
            self.0 = rest;
            return Ok(u64::from(first & 0x7f) | u64::from(second) << 7);
        }

        strobe_wire::logs::varint::take(&mut self.0)
            .ok_or(DecodeError::Malformed("a number is cut off, or longer than 64 bits"))
    }
}

/// Writes the first time, then deltas of deltas.
pub(crate) fn put_times(out: &mut Vec<u8>, times: &[i64]) {
    let Some(&first) = times.first() else { return };
    put_varint(out, zigzag(first));
    let steps: Vec<i64> = times.iter().map(|time| time.wrapping_sub(first)).collect();
    Predictor::Line.residuals(&steps, |residual| put_varint(out, residual));
}

pub(crate) fn take_times(
    cursor: &mut ByteCursor<'_>,
    count: usize,
) -> Result<Vec<i64>, DecodeError> {
    // `count` may be damaged. Each time takes at least a byte, which bounds the allocation.
    let mut times = Vec::with_capacity(count.min(cursor.0.len()));
    if count == 0 {
        return Ok(times);
    }

    let first = unzigzag(cursor.varint()?);
    Predictor::Line.reconstruct(
        count,
        || cursor.varint(),
        |step| times.push(first.wrapping_add(step)),
    )?;
    Ok(times)
}

/// How a column of integers is written.
#[derive(Debug)]
pub(crate) struct IntegerEncoding {
    base: u64,
    scale: u8,
    /// Each sample minus the first.
    steps: Vec<i64>,
    /// The index in the group of the column that is subtracted, and how far it is shifted left.
    reference: Option<(u8, u8)>,
}

/// An encoded column, or two encodings to choose from.
#[derive(Debug)]
pub(crate) enum EncodedColumn {
    /// Bytes for zstd to compress.
    Bytes(Vec<u8>),
    /// Varints, or a header and Rice codes: whichever is shorter after compression.
    Either { varints: Vec<u8>, rice: RegionContent },
}

/// A column that later ones of its group may be stored as differences from.
#[derive(Debug)]
pub(crate) struct ReferenceColumn {
    /// Its index in the group.
    place: u8,
    steps: Vec<i64>,
    /// How many trailing zero bits all steps have.
    unit: u8,
}

/// Steps without the `unit` trailing zero bits that all of them have.
struct ScaledSteps<'a> {
    unit: u8,
    samples: Cow<'a, [i64]>,
}

/// A column's decompressed bytes and its Rice codes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ColumnBytes<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) bits: &'a [u8],
}

/// Floats as integers that count units of `10^-scale`.
struct ScaledDecimals {
    ints: Vec<u64>,
    scale: u8,
}

impl IntegerEncoding {
    /// Returns `None` for floats that are not exact decimals.
    pub(crate) fn of(raws: &[u64], kind: ColumnKind) -> Option<Self> {
        let (ints, scale) = match kind {
            ColumnKind::Counter { .. } | ColumnKind::Gauge { .. } => (Cow::Borrowed(raws), PLAIN),
            ColumnKind::Float => {
                decimals(raws).map(|found| (Cow::Owned(found.ints), found.scale))?
            }
        };
        let base = ints.first().copied().unwrap_or(0);
        let steps = ints.iter().map(|&int| int.wrapping_sub(base).cast_signed()).collect();
        Some(Self { base, scale, steps, reference: None })
    }

    pub(crate) fn is_flat(&self) -> bool {
        self.steps.iter().all(|&step| step == 0)
    }

    /// Whether another column is subtracted.
    pub(crate) fn has_reference(&self) -> bool {
        self.reference.is_some()
    }

    /// Subtracts the column of `others` that leaves the smallest residuals. For example, `lo` receives
    /// exactly the bytes that it sends.
    pub(crate) fn subtract_best(&mut self, others: &[ReferenceColumn]) {
        let unit = common_zero_bits(&self.steps);
        let probe = &self.steps[..PROBE_SAMPLES.min(self.steps.len())];
        let probe_alone = cost(probe);
        let (mut best_bits, mut best) = (None, None);
        let mut rest = Vec::with_capacity(self.steps.len());

        for other in others {
            // The other column may count the same thing in larger units, such as pages for bytes.
            let apart = unit.saturating_sub(other.unit);
            for shift in [0, apart].into_iter().take(1 + usize::from(0 < apart)) {
                // Most pairs have nothing in common, which their first samples show.
                other.subtract_from(probe, shift, &mut rest);
                if probe_alone - probe_alone / 32 < cost(&rest) {
                    continue;
                }

                // A reference makes readers decode two columns for one, so it has to save a sixteenth.
                let best_bits = best_bits.get_or_insert_with(|| {
                    let alone = cost(&self.steps);
                    alone - alone / 16
                });
                other.subtract_from(&self.steps, shift, &mut rest);
                let bits = cost(&rest) + REFERENCE_COST_BITS;
                if bits < *best_bits {
                    (*best_bits, best) = (bits, Some((other, shift)));
                }
            }
        }

        if let Some((other, shift)) = best {
            other.subtract_from(&self.steps, shift, &mut rest);
            self.reference = Some((other.place, shift));
            self.steps = rest;
        }
    }

    /// Makes it a possible reference for the later columns of its group, in which it has this place.
    pub(crate) fn into_reference(self, place: u8) -> ReferenceColumn {
        ReferenceColumn { place, unit: common_zero_bits(&self.steps), steps: self.steps }
    }

    /// Appends the column as varints, without looking for anything shorter.
    pub(crate) fn write_varints(&self, out: &mut Vec<u8>) {
        if self.is_flat() {
            return self.put_head(out, FLAT);
        }
        self.put_varints(out, &ScaledSteps::of(&self.steps));
    }

    /// Encodes the column as varints, and as Rice codes too if those may be shorter.
    pub(crate) fn write(&self) -> EncodedColumn {
        let mut varints = Vec::new();

        // A constant column, or an exact copy of its reference, needs nothing beyond its header.
        if self.is_flat() {
            self.put_head(&mut varints, FLAT);
            return EncodedColumn::Bytes(varints);
        }

        // A Rice code takes a bit at least, whereas zstd stores runs of zeros for nearly nothing.
        let scaled = ScaledSteps::of(&self.steps);
        self.put_varints(&mut varints, &scaled);
        let zeros = varints.iter().filter(|byte| **byte == 0).count();
        let moves = scaled.samples.len().saturating_sub(zeros);
        if moves * SPARSE_ONE_IN < scaled.samples.len() {
            return EncodedColumn::Bytes(varints);
        }
        EncodedColumn::Either { varints, rice: self.rice_codes(&scaled) }
    }

    fn put_head(&self, out: &mut Vec<u8>, codec: u8) {
        out.extend([codec | if self.reference.is_some() { HAS_REFERENCE } else { 0 }, self.scale]);
        put_varint(out, zigzag(self.base.cast_signed()));
        if let Some((index, shift)) = self.reference {
            out.extend([index, shift]);
        }
    }

    fn put_varints(&self, out: &mut Vec<u8>, scaled: &ScaledSteps<'_>) {
        // Varints take whole bytes of seven bits, so their predictor is chosen by bytes.
        let length = |predictor: Predictor| {
            let mut bytes = 0;
            let count = |residual| bytes += bit_length(residual).max(1).div_ceil(7);
            predictor.residuals(&scaled.samples, count);
            bytes
        };
        // No residual is shorter than a byte, so small steps need no comparison.
        let is_short = |pair: &[i64]| zigzag(pair[1].wrapping_sub(pair[0])) < 0x80;
        let is_line_shorter = !scaled.samples.windows(2).all(is_short)
            && length(Predictor::Line) < length(Predictor::Last);
        let predictor = if is_line_shorter { Predictor::Line } else { Predictor::Last };

        out.reserve(HEAD_BYTES_MAX + 2 * scaled.samples.len());
        self.put_head(out, VARINT);
        out.extend([scaled.unit, predictor.code()]);
        predictor.residuals(&scaled.samples, |residual| put_varint(out, residual));
    }

    fn rice_codes(&self, scaled: &ScaledSteps<'_>) -> RegionContent {
        let predictor = Predictor::best_for(&scaled.samples);

        // The Rice parameter adapts as it goes. Starting it near the first residuals' size saves the bits
        // that it would spend on getting there.
        let first = &scaled.samples[..scaled.samples.len().min(1 + RICE_START_SAMPLES)];
        let start = u8::try_from(predictor.cost(first) / RICE_START_SAMPLES as u64).unwrap_or(0);
        let mut head = Vec::with_capacity(HEAD_BYTES_MAX);
        self.put_head(&mut head, RICE);
        head.extend([scaled.unit, predictor.code(), start]);

        let mut writer = rice::RiceWriter::new(start);
        predictor.residuals(&scaled.samples, |residual| writer.put(residual));
        RegionContent { bytes: head, bits: writer.finish() }
    }
}

impl ReferenceColumn {
    /// Replaces `rest` by what is left of `steps` without this column, shifted left.
    fn subtract_from(&self, steps: &[i64], shift: u8, rest: &mut Vec<i64>) {
        let pairs = steps.iter().zip(&self.steps);
        rest.clear();
        rest.extend(pairs.map(|(step, own)| step.wrapping_sub(own.wrapping_shl(shift.into()))));
    }
}

impl<'a> ScaledSteps<'a> {
    fn of(steps: &'a [i64]) -> Self {
        let unit = common_zero_bits(steps);
        let shifted = || steps.iter().map(|step| step >> unit).collect();
        Self { unit, samples: if unit == 0 { Cow::Borrowed(steps) } else { shifted() } }
    }
}

/// Writes floats that are not decimals.
pub(crate) fn put_floats(out: &mut Vec<u8>, raws: &[u64]) {
    out.push(XOR);
    let mut last = 0;
    let mut bits = Vec::with_capacity(raws.len());
    for &raw in raws {
        bits.push((raw ^ last).to_le_bytes());
        last = raw;
    }

    // High bytes seldom change, so storing each byte position together gives zstd long runs of zeros.
    for plane in (0..8).rev() {
        out.extend(bits.iter().map(|bytes| bytes[plane]));
    }
}

/// Calls `each` with the first `upto` of `count` values. `other` looks up a column of the same group.
pub(crate) fn take_values<'a>(
    read: ColumnBytes<'a>,
    count: usize,
    upto: usize,
    other: impl Fn(u8) -> Option<ColumnBytes<'a>>,
    each: &mut impl FnMut(u64),
) -> Result<(), DecodeError> {
    // Decimals were floats, and the caller expects their bits back. Integer columns stay raw.
    let decimal = decimal_scale(read).map(|scale| ColumnKind::Gauge { scale });
    take_stored(read, count, upto, other, |stored| {
        each(decimal.map_or(stored, |kind| kind.value(stored).to_bits()));
    })
}

/// Returns the number of decimal places, if the column has floats that are stored as integers.
pub(crate) fn decimal_scale(read: ColumnBytes<'_>) -> Option<u8> {
    match *read.bytes {
        [codec, scale, ..] if codec != XOR && scale != PLAIN => Some(scale),
        _ => None,
    }
}

/// Like [`take_values`], but leaves decimals as integers.
#[expect(clippy::inline_always, reason = "see `wide.rs`")]
#[inline(always)]
pub(crate) fn take_stored<'a>(
    read: ColumnBytes<'a>,
    count: usize,
    upto: usize,
    other: impl Fn(u8) -> Option<ColumnBytes<'a>>,
    mut emit: impl FnMut(u64),
) -> Result<(), DecodeError> {
    let mut cursor = ByteCursor(read.bytes);
    let upto = upto.min(count);
    if cursor.0.first() == Some(&XOR) {
        // Each plane has `count` bytes, so all of them are needed even for the first few values.
        let planes = cursor
            .slice(1 + count.checked_mul(8).ok_or(DecodeError::Malformed("too many samples"))?)?;
        let mut last = 0;
        for start in (0..upto).step_by(XOR_BATCH) {
            // A plane at a time, the bytes are gathered by vector instructions.
            let mut batch = [0_u64; XOR_BATCH];
            let batch = &mut batch[..XOR_BATCH.min(upto - start)];
            for plane in 0..8 {
                for (bits, byte) in batch.iter_mut().zip(&planes[1 + plane * count + start..]) {
                    *bits = *bits << 8 | u64::from(*byte);
                }
            }
            for bits in batch {
                last ^= *bits;
                emit(last);
            }
        }
        return Ok(());
    }

    let head = ColumnHeader::take(&mut cursor)?;
    let base = head.base;
    let Some((place, shift)) = head.reference else {
        let each = move |step: i64| emit(base.wrapping_add_signed(step));
        return head.steps(cursor, read.bits, upto, each);
    };

    // The encoder never chains references, so a chain means damage.
    let reference = other(place)
        .ok_or(DecodeError::Malformed("a column refers to one that is not in its group"))?;
    let mut reference_cursor = ByteCursor(reference.bytes);
    let reference_head = ColumnHeader::take(&mut reference_cursor)?;
    if reference_head.reference.is_some() {
        return Err(DecodeError::Malformed("a column refers to one that has a reference itself"));
    }

    // Only the reference's steps were subtracted, not its base, so only they are added back.
    let mut steps = Vec::with_capacity(upto);
    reference_head.steps(reference_cursor, reference.bits, upto, |step| {
        steps.push(step.wrapping_shl(shift));
    })?;
    let mut steps = steps.into_iter();
    head.steps(cursor, read.bits, upto, move |step| {
        let reference = steps.next().unwrap_or(0);
        emit(base.wrapping_add_signed(reference).wrapping_add_signed(step));
    })
}

/// The start of an integer column.
struct ColumnHeader {
    codec: u8,
    base: u64,
    reference: Option<(u8, u32)>,
}

impl ColumnHeader {
    fn take(cursor: &mut ByteCursor<'_>) -> Result<Self, DecodeError> {
        let [codec, scale] = cursor.array()?;

        // `XOR` is for floats and has no such header, so every codec from it on is invalid here.
        if 9 < scale && scale != PLAIN || XOR <= codec & !HAS_REFERENCE {
            return Err(DecodeError::UnknownCodec { codec, scale });
        }

        let base = unzigzag(cursor.varint()?).cast_unsigned();
        let mut reference = None;
        if codec & HAS_REFERENCE != 0 {
            let [index, shift] = cursor.array()?;
            reference = Some((index, u32::from(shift)));
        }
        Ok(Self { codec: codec & !HAS_REFERENCE, base, reference })
    }

    /// Calls `each` with `count` steps from the base, the first 0.
    #[expect(clippy::inline_always, reason = "see `wide.rs`")]
    #[inline(always)]
    fn steps(
        &self,
        mut cursor: ByteCursor<'_>,
        bits: &[u8],
        count: usize,
        mut each: impl FnMut(i64),
    ) -> Result<(), DecodeError> {
        if self.codec == FLAT {
            (0..count).for_each(|_| each(0));
            return Ok(());
        }

        // The predictor worked on steps without their common zero bits, which are shifted back in.
        let [unit, predictor] = cursor.array()?;
        let predictor =
            Predictor::of_code(predictor).ok_or(DecodeError::Malformed("unknown predictor"))?;
        let each = move |sample: i64| each(sample.wrapping_shl(unit.into()));
        if self.codec == VARINT {
            return predictor.reconstruct(count, || cursor.varint(), each);
        }
        let [start] = cursor.array()?;
        let mut reader = rice::RiceReader::new(bits, start);
        predictor.reconstruct(
            count,
            #[inline(always)]
            || Ok(reader.take()),
            each,
        )?;
        if reader.is_cut_off() { Err(DecodeError::Truncated) } else { Ok(()) }
    }
}

/// Returns how many trailing zero bits all steps have.
fn common_zero_bits(steps: &[i64]) -> u8 {
    // If all steps are 0 the count is 64, which the mask turns into a valid shift.
    let all = steps.iter().fold(0, |all, step| all | step);
    u8::try_from(all.trailing_zeros() & 63).unwrap_or(0)
}

/// Estimates how many bits the steps take.
fn cost(steps: &[i64]) -> u64 {
    let scaled = ScaledSteps::of(steps);
    let of = |predictor: Predictor| predictor.cost(&scaled.samples);
    of(Predictor::Last).min(of(Predictor::Slope(2)))
}

/// Finds the fewest decimal places that reproduce every sample bit for bit.
fn decimals(raws: &[u64]) -> Option<ScaledDecimals> {
    let mut scale = 0_u8;
    for &raw in raws {
        while decimal(raw, scale).is_none() {
            scale += 1;
            if 9 < scale {
                return None;
            }
        }
    }

    // A sample that passed at a smaller scale may be too large at the final one.
    let ints = raws.iter().map(|&raw| decimal(raw, scale)).collect::<Option<Vec<_>>>()?;
    Some(ScaledDecimals { ints, scale })
}

fn decimal(raw: u64, scale: u8) -> Option<u64> {
    let value = f64::from_bits(raw);
    let scaled = (value * 10_f64.powi(i32::from(scale))).round();
    if scaled.is_nan() || EXACT_MAX <= scaled.abs() {
        return None;
    }
    #[expect(clippy::cast_possible_truncation, reason = "whole and below 2^53, checked above")]
    let int = (scaled as i64).cast_unsigned();

    // Comparing bits after the decoder's own conversion also rules out negative zero.
    (ColumnKind::Gauge { scale }.value(int).to_bits() == raw).then_some(int)
}

/// Codec: every sample equals the first.
const FLAT: u8 = 0;
/// Codec: residuals as varints.
const VARINT: u8 = 1;
/// Codec: residuals as Rice codes, stored after the group's compressed bytes.
const RICE: u8 = 2;
/// Codec: XOR with the previous sample, in byte planes.
const XOR: u8 = 3;
const XOR_BATCH: usize = 64;
/// A flag on a codec: another column of the group is subtracted.
const HAS_REFERENCE: u8 = 4;
/// In place of a scale: the values are integers, not converted floats.
const PLAIN: u8 = 255;
/// Codec, scale, base, reference, unit, predictor and the start of the Rice codes.
const HEAD_BYTES_MAX: usize = 2 + 10 + 2 + 3;
/// Subtracting another column must save this many bits, and a sixteenth.
const REFERENCE_COST_BITS: u64 = 64;
/// A reference is tried on a whole column only if it saves a 32nd of its first samples.
const PROBE_SAMPLES: usize = 32;
/// Rice codes are not tried for a column of which fewer than one in this many samples move.
const SPARSE_ONE_IN: usize = 32;
/// How many residuals the initial Rice parameter is estimated from.
const RICE_START_SAMPLES: usize = 16;
/// 2^53: up to here every integer is an f64.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;
