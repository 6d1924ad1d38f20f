//! Predicts a column's next sample, so that only the difference, the *residual*, is stored.
//!
//! Four predictors cover what /proc has: the previous sample (gauges that wander), a straight line
//! (clocks), a running mean of the samples (durations, queue lengths: noise around a level) and a running
//! mean of the steps (busy counters: noise around a slope). All arithmetic is on wrapping integers, so
//! encoder and decoder cannot differ.

use crate::DecodeError;

/// How the next sample is guessed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Predictor {
    /// The sample before.
    Last,
    /// The previous sample plus the previous step.
    Line,
    /// A running mean of the samples; each counts `2^-shift`.
    Level(u8),
    /// The previous sample plus a running mean of the steps.
    Slope(u8),
}

/// The state of any predictor: its prediction is `last + mean`.
#[derive(Debug)]
struct PredictorState {
    last: i64,
    /// In units of 1/256.
    mean: i64,
    /// Grows to `shift_max`: the first samples count more.
    shift: u8,
    shift_max: u8,
    /// All ones if `last` follows the samples. Zero keeps it at 0, so that `mean` averages the samples.
    last_mask: i64,
}

impl Predictor {
    /// The predictors that are tried for Rice codes.
    const CANDIDATES: [Self; 7] = [
        Self::Last,
        Self::Line,
        Self::Level(1),
        Self::Level(3),
        Self::Slope(1),
        Self::Slope(2),
        Self::Slope(4),
    ];

    /// Returns the candidate with the shortest residuals. A long column is judged by its beginning, middle and end.
    pub(crate) fn best_for(samples: &[i64]) -> Self {
        let best_by = |cost: &dyn Fn(Self) -> u64| {
            Self::CANDIDATES.into_iter().min_by_key(|tried| cost(*tried)).unwrap_or(Self::Last)
        };
        if samples.len() <= 3 * TRIAL_SAMPLES {
            return best_by(&|tried| tried.cost(samples));
        }

        // Each part has to begin at 0, as a column does.
        let last_start = samples.len() - TRIAL_SAMPLES;
        let parts: [[i64; TRIAL_SAMPLES]; 3] = [0, last_start / 2, last_start].map(|start| {
            std::array::from_fn(|index| samples[start + index].wrapping_sub(samples[start]))
        });
        best_by(&|tried| parts.iter().map(|part| tried.cost(part)).sum())
    }

    /// Returns the byte that is stored for it, which is below 64.
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Last => 0,
            Self::Line => 1,
            Self::Level(shift) => 16 + shift,
            Self::Slope(shift) => 32 + shift,
        }
    }

    pub(crate) fn of_code(code: u8) -> Option<Self> {
        match code {
            0 => Some(Self::Last),
            1 => Some(Self::Line),
            16..32 => Some(Self::Level(code - 16)),
            32..48 => Some(Self::Slope(code - 32)),
            _ => None,
        }
    }

    /// Calls `each` with the zigzagged residual of every sample but the first, which must be 0.
    pub(crate) fn residuals(self, samples: &[i64], mut each: impl FnMut(u64)) {
        let mut state = self.state();
        for &sample in samples.iter().skip(1) {
            each(zigzag(sample.wrapping_sub(state.predict())));
            state.update(sample);
        }
    }

    /// Estimates how many bits the residuals take.
    pub(crate) fn cost(self, samples: &[i64]) -> u64 {
        let mut sum = 0;
        self.residuals(samples, |residual| sum += u64::from(bit_length(residual)));
        sum
    }

    /// The inverse of [`Self::residuals`]: calls `each` with `count` samples, the first of them 0.
    #[expect(clippy::inline_always, reason = "see `wide.rs`")]
    #[inline(always)]
    pub(crate) fn reconstruct(
        self,
        count: usize,
        mut residual: impl FnMut() -> Result<u64, DecodeError>,
        mut each: impl FnMut(i64),
    ) -> Result<(), DecodeError> {
        if count == 0 {
            return Ok(());
        }
        each(0);

        // This predictor has no mean to update, so a running sum is enough.
        if self == Self::Last {
            let mut last = 0_i64;
            for _ in 1..count {
                last = last.wrapping_add(unzigzag(residual()?));
                each(last);
            }
            return Ok(());
        }

        let mut state = self.state();
        let warm_up_count = count.min(1 + usize::from(state.shift_max));
        for _ in 1..warm_up_count {
            let sample = state.predict().wrapping_add(unzigzag(residual()?));
            state.update(sample);
            each(sample);
        }

        // Queries spend more time in this loop than anywhere else. The weight of a sample no longer changes.
        for _ in warm_up_count..count {
            let sample = state.predict().wrapping_add(unzigzag(residual()?));
            state.update_mean(sample);
            state.last = sample & state.last_mask;
            each(sample);
        }
        Ok(())
    }

    fn state(self) -> PredictorState {
        let (shift_max, last_mask) = match self {
            Self::Last => (NEVER, -1),
            Self::Line => (0, -1),
            Self::Level(shift) => (shift, 0),
            Self::Slope(shift) => (shift, -1),
        };
        PredictorState { last: 0, mean: 0, shift: 0, shift_max, last_mask }
    }
}

impl PredictorState {
    #[inline]
    fn predict(&self) -> i64 {
        self.last.wrapping_add(self.mean.wrapping_add(HALF) >> POINT)
    }

    #[inline]
    fn update_mean(&mut self, sample: i64) {
        let step = sample.wrapping_sub(self.last).wrapping_shl(POINT);
        self.mean = self.mean.wrapping_add(step.wrapping_sub(self.mean) >> self.shift);
    }

    #[inline]
    fn update(&mut self, sample: i64) {
        if self.shift_max != NEVER {
            self.update_mean(sample);

            // The mean starts at zero, so the first samples weigh more to bring it up quickly.
            self.shift = self.shift_max.min(self.shift + 1);
        }
        self.last = sample & self.last_mask;
    }
}

/// Maps 0, -1, 1, -2, … to 0, 1, 2, 3, …
#[inline]
pub(crate) fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)).cast_unsigned()
}

#[inline]
pub(crate) fn unzigzag(number: u64) -> i64 {
    (number >> 1).cast_signed() ^ (number & 1).cast_signed().wrapping_neg()
}

/// Returns the number of bits without leading zeros.
pub(crate) fn bit_length(number: u64) -> u32 {
    u64::BITS - number.leading_zeros()
}

/// Three parts of this length choose as well as ten minutes do: a real host's blocks differed by 0.1 %.
const TRIAL_SAMPLES: usize = 48;
/// The fractional bits of a mean.
const POINT: u32 = 8;
const HALF: i64 = 1 << (POINT - 1);
/// In place of a shift: the mean stays 0.
const NEVER: u8 = 63;
