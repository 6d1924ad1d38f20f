//! A large result on its way to viz, which turns it into JSON piece by piece as the client reads.
//!
//! ```text
//! runs │ text │ length of the text, u64
//! run = first time, i64 │ interval, i64 │ count, u16 │ values, f64
//! ```
//!
//! The text is the JSON answer with a NUL in place of each run of points. JSON itself never has one. A point takes 8 bytes,
//! a quarter of its text. Numbers are little-endian.

#![deny(clippy::indexing_slicing)]

use super::json::{JsonBody, write_sample};
use strobe_promql::{RawSeries, Sample};
use strobe_wire::message::ApiResponse;

/// The parameter by which viz says that it can unpack an answer. An older broker ignores it.
pub const PACKED_PARAM: &str = "strobe_packed";
/// The content type of a packed answer.
pub const PACKED_TYPE: &str = "application/x-strobe-packed-1";

/// The runs of an answer that is being written.
#[derive(Default)]
pub struct PointRuns(Vec<u8>);

/// A packed answer, and how much of it has been unpacked.
#[derive(Debug)]
pub struct PackedAnswer {
    /// The runs, and then the text.
    bytes: Vec<u8>,
    run_offset: usize,
    text_offset: usize,
}

/// Points at a regular interval.
struct PointRun<'a> {
    first_ms: i64,
    interval_ms: i64,
    values: &'a [[u8; 8]],
}

impl PointRuns {
    /// Writes a matrix. Each series is freed as soon as it is packed.
    pub fn pack(&mut self, matrix: Vec<RawSeries>, text_bytes_max: usize) -> JsonBody {
        let run_bytes = |count: usize| count * 8 + count.div_ceil(RUN_POINTS_MAX) * RUN_HEAD_BYTES;
        self.0.reserve(matrix.iter().map(|series| run_bytes(series.times.len())).sum());

        let mut body = JsonBody::success(text_bytes_max);
        body.raw(r#"{"resultType":"matrix","result":"#);
        body.list(matrix, |body, series| {
            body.metric(&series.labels);
            body.raw(r#","values":"#);
            body.list(0..self.push_series(&series), |body, _| body.raw("\0"));
            body.raw("}");
        });
        body.raw("}");
        body
    }

    /// Joins the runs with the response that was made of the body.
    pub fn finish(self, text: &ApiResponse) -> ApiResponse {
        let Self(mut body) = self;
        body.reserve_exact(text.body.len() + size_of::<u64>());
        body.extend_from_slice(&text.body);
        body.extend((text.body.len() as u64).to_le_bytes());
        ApiResponse { status: text.status, content_type: PACKED_TYPE.to_owned(), body }
    }

    /// Returns the number of its runs.
    fn push_series(&mut self, series: &RawSeries) -> usize {
        let mut times = series.times.as_slice();
        let mut values = series.values.iter();
        let mut run_count = 0;

        while let [first_ms, later @ ..] = times {
            let interval_ms =
                later.first().map_or(0, |second_ms| second_ms.wrapping_sub(*first_ms));
            let gaps = times.array_windows().map(|[a, b]| b.wrapping_sub(*a));
            let count =
                1 + gaps.take(RUN_POINTS_MAX - 1).take_while(|ms| *ms == interval_ms).count();

            self.0.extend(first_ms.to_le_bytes());
            self.0.extend(interval_ms.to_le_bytes());
            self.0.extend(u16::try_from(count).expect("a run is short").to_le_bytes());
            self.0.extend(values.by_ref().take(count).flat_map(|value| value.to_le_bytes()));
            times = times.get(count..).unwrap_or_default();
            run_count += 1;
        }
        run_count
    }
}

impl PackedAnswer {
    /// Returns `None` unless the body is whole, so that unpacking cannot fail after the status has been sent.
    #[must_use]
    pub fn open(mut bytes: Vec<u8>) -> Option<Self> {
        let (rest, length) = bytes.split_last_chunk()?;
        let text_length = usize::try_from(u64::from_le_bytes(*length)).ok()?;
        let text_offset = rest.len().checked_sub(text_length)?;

        let (mut runs, text) = rest.split_at_checked(text_offset)?;
        for _ in text.iter().filter(|byte| **byte == 0) {
            runs = runs.get(PointRun::read(runs)?.bytes()..)?;
        }
        if !runs.is_empty() {
            return None;
        }

        bytes.truncate(text_offset + text_length);
        Some(Self { bytes, run_offset: 0, text_offset })
    }

    /// Returns how much memory it holds.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the next JSON text, of at least `bytes_min` unless it is the last. After that it is empty.
    pub fn unpack(&mut self, bytes_min: usize) -> Vec<u8> {
        let mut out = Vec::new();
        let mut points = String::new();

        while out.len() < bytes_min
            && let Some(text @ [first, ..]) = self.bytes.get(self.text_offset..)
        {
            if *first != 0 {
                let length = text.iter().take(bytes_min).take_while(|byte| **byte != 0).count();
                out.extend_from_slice(text.get(..length).unwrap_or_default());
                self.text_offset += length;
                continue;
            }

            let run = self.bytes.get(self.run_offset..).and_then(PointRun::read);
            let run = run.expect("`open` has found a run for each NUL");
            points.clear();
            run.write(&mut points);
            out.extend_from_slice(points.as_bytes());
            self.run_offset += run.bytes();
            self.text_offset += 1;
        }
        out
    }
}

impl Drop for PackedAnswer {
    fn drop(&mut self) {
        // The allocator would keep up to 64 MiB for each thread that has made such an answer.
        if std::mem::take(&mut self.bytes).len() > GIVE_BACK_BYTES_MIN {
            hugepage_config::resident::give_back_heap();
        }
    }
}

impl<'a> PointRun<'a> {
    fn read(bytes: &'a [u8]) -> Option<Self> {
        let (first, bytes) = bytes.split_first_chunk()?;
        let (interval, bytes) = bytes.split_first_chunk()?;
        let (count, bytes) = bytes.split_first_chunk()?;
        Some(Self {
            first_ms: i64::from_le_bytes(*first),
            interval_ms: i64::from_le_bytes(*interval),
            values: bytes.as_chunks().0.get(..usize::from(u16::from_le_bytes(*count)))?,
        })
    }

    fn bytes(&self) -> usize {
        RUN_HEAD_BYTES + size_of_val(self.values)
    }

    fn write(&self, out: &mut String) {
        let mut at_ms = self.first_ms;
        for (index, value) in self.values.iter().enumerate() {
            if index > 0 {
                out.push(',');
            }
            write_sample(out, Sample { at_ms, value: f64::from_le_bytes(*value) });
            at_ms = at_ms.wrapping_add(self.interval_ms);
        }
    }
}

const GIVE_BACK_BYTES_MIN: usize = 8 << 20;
const RUN_HEAD_BYTES: usize = 8 + 8 + 2;
/// A run is unpacked as a whole.
const RUN_POINTS_MAX: usize = 512;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::{json, response};
    use proptest::prelude::*;
    use strobe_promql::{QueryLimits, QueryOutput, SeriesLabels};

    fn series() -> impl Strategy<Value = RawSeries> {
        let gap = prop_oneof![200 => Just(15_000), 1 => 1..100_000_i64];
        let points = prop::collection::vec((gap, any::<u64>()), 1..1500);
        ("(?s).{0,9}", -50_000..50_000_i64, points).prop_map(|(text, mut at_ms, points)| {
            let times = points.iter().map(|(gap_ms, _)| {
                at_ms += gap_ms;
                at_ms
            });
            RawSeries {
                labels: SeriesLabels::from_pairs([("a".to_owned(), format!("\0{text}"))]),
                times: times.collect(),
                values: points.iter().map(|(_, bits)| f64::from_bits(*bits)).collect(),
            }
        })
    }

    fn packed(matrix: Vec<RawSeries>) -> Vec<u8> {
        let mut runs = PointRuns::default();
        let body = runs.pack(matrix, usize::MAX);
        runs.finish(&response::within_limit(body, &QueryLimits::usual()).unwrap()).body
    }

    fn unpacked(mut answer: PackedAnswer, bytes_min: usize) -> Vec<u8> {
        let pieces = std::iter::repeat_with(|| answer.unpack(bytes_min));
        pieces.take_while(|piece| !piece.is_empty()).flatten().collect()
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            rng_seed: prop::test_runner::RngSeed::Fixed(70),
            ..ProptestConfig::default()
        })]

        #[test]
        fn it_unpacks_to_the_ordinary_answer(
            matrix in prop::collection::vec(series(), 0..4),
            bytes_min in 1..50_000_usize,
        ) {
            let wanted = json::output(&QueryOutput::Matrix(matrix.clone()), usize::MAX).finish();
            let found = unpacked(PackedAnswer::open(packed(matrix)).unwrap(), bytes_min);
            prop_assert_eq!(String::from_utf8(found).ok(), wanted);
        }

        #[test]
        fn a_damaged_one_is_refused_or_unpacks_to_its_end(
            series in series(),
            place: prop::sample::Index,
            byte in 0..3_u8,
        ) {
            let mut bytes = packed(vec![series]);
            prop_assert!(PackedAnswer::open(bytes.split_at(place.index(bytes.len())).0.to_vec()).is_none());
            *place.get_mut(&mut bytes) = byte;
            if let Some(answer) = PackedAnswer::open(bytes) {
                prop_assert!(!unpacked(answer, 1000).contains(&0));
            }
        }
    }
}
