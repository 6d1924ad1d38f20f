//! Encodes and decodes one column. Integers are stored as a predictor's residuals, in varints or Rice
//! codes. Floats are stored as XOR byte planes.
//!
//! A float column whose every sample is exactly a decimal of at most nine places is stored as integers.
//! Trailing zero bits that all steps share (4 KiB pages, sectors) are left out. A column may be stored as
//! its difference from a *reference*: another column of its group that has no reference itself. A varying
//! column is encoded both for zstd and as Rice codes, and the shorter form is kept. The same samples always
//! give the same bytes.
//!
//! ```text
//! column of integers: codec, scale, base varint; reference: index, shift; varying: unit, predictor;
//!                     Rice: start; varints: the residuals
//! column of floats:   codec, 8 planes of a byte a sample
//! ```

use super::predict::{Predictor, bit_length, unzigzag, zigzag};
use super::rice;
use std::borrow::Cow;
use strobe_wire::schema::ColumnKind;

/// Reads integers off the front of bytes.
pub(crate) struct ByteCursor<'a>(pub(crate) &'a [u8]);

impl<'a> ByteCursor<'a> {
    pub(crate) fn slice(&mut self, length: usize) -> Result<&'a [u8], String> {
        let (front, rest) = self.0.split_at_checked(length).ok_or("cut off")?;
        self.0 = rest;
        Ok(front)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let (front, rest) = self.0.split_first_chunk::<N>().ok_or("cut off")?;
        self.0 = rest;
        Ok(*front)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, String> {
        self.array().map(u32::from_le_bytes)
    }

    pub(crate) fn u64(&mut self) -> Result<u64, String> {
        self.array().map(u64::from_le_bytes)
    }

    pub(crate) fn u128(&mut self) -> Result<u128, String> {
        self.array().map(u128::from_le_bytes)
    }

    #[inline]
    pub(crate) fn varint(&mut self) -> Result<u64, String> {
        // One byte is by far the most frequent.
        if let Some((&byte, rest)) = self.0.split_first()
            && byte < 0x80
        {
            self.0 = rest;
            return Ok(u64::from(byte));
        }
        self.long_varint()
    }

    fn long_varint(&mut self) -> Result<u64, String> {
        // Two bytes are the next most frequent length.
        if let &[first, second, ref rest @ ..] = self.0
            && second < 0x80
        {
            self.0 = rest;
            return Ok(u64::from(first & 0x7f) | u64::from(second) << 7);
        }

        let (mut value, mut shift) = (0_u64, 0);
        loop {
            let [byte] = self.array::<1>()?;
            value |= u64::from(byte & 0x7f).checked_shl(shift).unwrap_or(0);
            if byte < 0x80 {
                return Ok(value);
            }
            shift += 7;
            if 63 < shift {
                return Err("a number is longer than 64 bits".to_owned());
            }
        }
    }
}

/// Writes the first time, then deltas of deltas.
pub(crate) fn put_times(out: &mut Vec<u8>, times: &[i64]) {
    let Some(&first) = times.first() else { return };
    put_varint(out, zigzag(first));
    let steps: Vec<i64> = times.iter().map(|time| time.wrapping_sub(first)).collect();
    Predictor::Line.residuals(&steps, |residual| put_varint(out, residual));
}

pub(crate) fn take_times(cursor: &mut ByteCursor<'_>, count: usize) -> Result<Vec<i64>, String> {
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
    pub(crate) steps: Vec<i64>,
    /// The index in the group of the column that is subtracted, and how far it is shifted left.
    reference: Option<(u8, u8)>,
}

/// An encoded column, or two encodings to choose from.
#[derive(Debug)]
pub(crate) enum EncodedColumn {
    /// The only encoding, to be compressed by zstd.
    Bytes(Vec<u8>),
    /// Either `varints`, compressed by zstd; or `head`, compressed, and the Rice codes in `bits`.
    Either { varints: Vec<u8>, head: Vec<u8>, bits: Vec<u8> },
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
    pub(crate) fn subtract_best(&mut self, others: &[(u8, &[i64])]) {
        // A reference makes readers decode two columns for one, so it has to save a sixteenth.
        let alone = cost(&self.steps);
        let mut best = (alone - alone / 16, None);
        let unit = common_zero_bits(&self.steps);
        let probe_length = PROBE_SAMPLES.min(self.steps.len());
        let probe_alone = cost(&self.steps[..probe_length]);

        for &(index, other) in others {
            // The other column may count the same thing in larger units, such as pages for bytes.
            let apart = unit.saturating_sub(common_zero_bits(other));
            for shift in [0, apart].into_iter().take(1 + usize::from(0 < apart)) {
                let rest = |length: usize| -> Vec<i64> {
                    let pairs = self.steps[..length].iter().zip(other);
                    pairs
                        .map(|(step, other)| step.wrapping_sub(other.wrapping_shl(shift.into())))
                        .collect()
                };

                // Most pairs have nothing in common, which their first samples show.
                if probe_alone - probe_alone / 32 < cost(&rest(probe_length)) {
                    continue;
                }
                let rest = rest(self.steps.len());
                let bits = cost(&rest) + REFERENCE_COST_BITS;
                if bits < best.0 {
                    best = (bits, Some((index, shift, rest)));
                }
            }
        }

        if let Some((index, shift, rest)) = best.1 {
            self.reference = Some((index, shift));
            self.steps = rest;
        }
    }

    /// Encodes the column as varints, and with `try_rice` as Rice codes too.
    pub(crate) fn write(&self, try_rice: bool) -> EncodedColumn {
        let mut head = Vec::with_capacity(HEAD_BYTES_MAX);
        head.extend([if self.reference.is_some() { HAS_REFERENCE } else { 0 }, self.scale]);
        put_varint(&mut head, zigzag(self.base.cast_signed()));
        if let Some((index, shift)) = self.reference {
            head.extend([index, shift]);
        }

        // A constant column, or an exact copy of its reference, needs nothing beyond its header.
        if self.is_flat() {
            return EncodedColumn::Bytes(head);
        }

        // Varints take whole bytes of seven bits, so their predictor is chosen by bytes.
        let unit = common_zero_bits(&self.steps);
        let samples: Vec<i64> = self.steps.iter().map(|step| step >> unit).collect();
        let length = |predictor: Predictor| {
            let mut bytes = 0;
            predictor
                .residuals(&samples, |residual| bytes += bit_length(residual).max(1).div_ceil(7));
            bytes
        };
        let is_line_shorter = length(Predictor::Line) < length(Predictor::Last);
        let predictor = if is_line_shorter { Predictor::Line } else { Predictor::Last };
        let mut varints = Vec::with_capacity(head.len() + 2 * samples.len());
        varints.extend_from_slice(&head);
        varints[0] |= VARINT;
        varints.extend([unit, predictor.code()]);
        predictor.residuals(&samples, |residual| put_varint(&mut varints, residual));
        if !try_rice {
            return EncodedColumn::Bytes(varints);
        }

        // Rice codes gain from every bit, so all predictors are tried.
        let best = Predictor::CANDIDATES.into_iter().min_by_key(|tried| tried.cost(&samples));
        let best = best.unwrap_or(predictor);
        let mut residuals = Vec::with_capacity(samples.len());
        best.residuals(&samples, |residual| residuals.push(residual));

        // The Rice parameter adapts as it goes. Starting it near the first residuals' size saves the bits
        // that it would spend on getting there.
        let first: u64 = residuals
            .iter()
            .take(RICE_START_SAMPLES)
            .map(|&residual| u64::from(bit_length(residual)))
            .sum();
        let start = u8::try_from(first / RICE_START_SAMPLES as u64).unwrap_or(0);
        head[0] |= RICE;
        head.extend([unit, best.code(), start]);
        let mut writer = rice::RiceWriter::new(start);
        residuals.into_iter().for_each(|residual| writer.put(residual));
        EncodedColumn::Either { varints, head, bits: writer.finish() }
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
) -> Result<(), String> {
    let mut cursor = ByteCursor(read.bytes);
    let upto = upto.min(count);
    if cursor.0.first() == Some(&XOR) {
        // Each plane has `count` bytes, so all of them are needed even for the first few values.
        let planes = cursor.slice(1 + count.checked_mul(8).ok_or("too many samples")?)?;
        let mut last = 0;
        for index in 0..upto {
            let plane = |n: usize| planes.get(1 + n * count + index).copied().unwrap_or(0);
            last ^= u64::from_be_bytes([0, 1, 2, 3, 4, 5, 6, 7].map(plane));
            each(last);
        }
        return Ok(());
    }

    // Decimals were floats, and the caller expects their bits back. Integer columns stay raw.
    let head = ColumnHeader::take(&mut cursor)?;
    let (base, kind) = (head.base, ColumnKind::Gauge { scale: head.scale });
    let mut emit = |int| {
        each(if head.scale == PLAIN { int } else { kind.value(int).to_bits() });
    };
    let Some((place, shift)) = head.reference else {
        let each = |step: i64| emit(base.wrapping_add_signed(step));
        return head.steps(cursor, read.bits, upto, each);
    };

    // The encoder never chains references, so a chain means damage.
    let reference = other(place).ok_or("a column refers to one that is not in its group")?;
    let mut reference_cursor = ByteCursor(reference.bytes);
    let reference_head = ColumnHeader::take(&mut reference_cursor)?;
    if reference_head.reference.is_some() {
        return Err("a column refers to one that has a reference itself".to_owned());
    }

    // Only the reference's steps were subtracted, not its base, so only they are added back.
    let mut steps = Vec::with_capacity(upto);
    reference_head.steps(reference_cursor, reference.bits, upto, |step| {
        steps.push(step.wrapping_shl(shift));
    })?;
    let mut steps = steps.into_iter();
    head.steps(cursor, read.bits, upto, |step| {
        let reference = steps.next().unwrap_or(0);
        emit(base.wrapping_add_signed(reference).wrapping_add_signed(step));
    })
}

/// The start of an integer column.
struct ColumnHeader {
    codec: u8,
    scale: u8,
    base: u64,
    reference: Option<(u8, u32)>,
}

impl ColumnHeader {
    fn take(cursor: &mut ByteCursor<'_>) -> Result<Self, String> {
        let [codec, scale] = cursor.array()?;

        // `XOR` is for floats and has no such header, so every codec from it on is invalid here.
        if 9 < scale && scale != PLAIN || XOR <= codec & !HAS_REFERENCE {
            return Err(format!("column codec {codec}.{scale} is not known to this version"));
        }

        let base = unzigzag(cursor.varint()?).cast_unsigned();
        let mut reference = None;
        if codec & HAS_REFERENCE != 0 {
            let [index, shift] = cursor.array()?;
            reference = Some((index, u32::from(shift)));
        }
        Ok(Self { codec: codec & !HAS_REFERENCE, scale, base, reference })
    }

    /// Calls `each` with `count` steps from the base, the first 0.
    fn steps(
        &self,
        mut cursor: ByteCursor<'_>,
        bits: &[u8],
        count: usize,
        mut each: impl FnMut(i64),
    ) -> Result<(), String> {
        if self.codec == FLAT {
            (0..count).for_each(|_| each(0));
            return Ok(());
        }

        // The predictor worked on steps without their common zero bits, which are shifted back in.
        let [unit, predictor] = cursor.array()?;
        let predictor = Predictor::of_code(predictor).ok_or("a predictor is not known")?;
        let each = |sample: i64| each(sample.wrapping_shl(unit.into()));
        if self.codec == VARINT {
            return predictor.reconstruct(count, || cursor.varint(), each);
        }
        let [start] = cursor.array()?;
        let mut reader = rice::RiceReader::new(bits, start);
        predictor.reconstruct(count, || reader.take(), each)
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
    let unit = common_zero_bits(steps);
    let samples: Vec<i64> = steps.iter().map(|step| step >> unit).collect();
    let of = |predictor: Predictor| predictor.cost(&samples);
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

pub(crate) fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while 0x80 <= value {
        out.push(u8::try_from(value & 0x7f).unwrap_or(0) | 0x80);
        value >>= 7;
    }
    out.push(u8::try_from(value).unwrap_or(0));
}

/// Codec: every sample equals the first.
const FLAT: u8 = 0;
/// Codec: residuals as varints.
const VARINT: u8 = 1;
/// Codec: residuals as Rice codes, stored after the group's compressed bytes.
const RICE: u8 = 2;
/// Codec: XOR with the previous sample, in byte planes.
const XOR: u8 = 3;
/// A flag on a codec: another column of the group is subtracted.
const HAS_REFERENCE: u8 = 4;
/// In place of a scale: the values are integers, not converted floats.
const PLAIN: u8 = 255;
/// Codec, scale, base, reference, unit, predictor and the start of the Rice codes.
const HEAD_BYTES_MAX: usize = 2 + 10 + 2 + 3;
/// Subtracting another column must save this many bits, and a sixteenth.
const REFERENCE_COST_BITS: u64 = 64;
/// A reference is tried on a whole column only if it saves a 32nd of its first samples.
const PROBE_SAMPLES: usize = 64;
/// How many residuals the initial Rice parameter is estimated from.
const RICE_START_SAMPLES: usize = 16;
/// 2^53: up to here every integer is an f64.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;
