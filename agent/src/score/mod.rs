//! Scores how unusual a value is, from 0 to 1. It needs no training and a fixed few hundred bytes per
//! column.
//!
//! ```text
//!            level   change   shift 24   spread   hour   shift 96        what is odd
//!              |        |        |         |        |        |
//! deviation / usual deviation, each                                      how much
//!              |        |        |         |        |        |
//! tail: how often has this evidence been so large?  p1 … p6              how rare
//!              +--------+--------+----+----+--------+--------+
//!                              Cauchy mean, p                            together
//!                                     |
//!                        minus the echo of a recent alarm
//!                                     |
//!                     calibrated against the column's own past
//! ```
//!
//! - **Evidence** is a distance from the column's usual behaviour, in units of its usual
//!   deviation: from its slow mean (*level*), from its fast mean (*change*), of a mean of 24 and of
//!   96 samples from the slow mean (*shift*), of the size of the last 24 changes from the usual
//!   one (*spread*), and from what this hour of the day was like (*hour*; from the second day on).
//!   Outliers are clipped before they are learned from.
//! - **Tail.** No distribution is assumed for what is usual. For each kind of evidence the height
//!   that 5 % of the samples exceed is tracked, and the mean log excess over it (the Hill
//!   estimator: B. M. Hill, Annals of Statistics 3, 1975). Beyond the height, the probability falls
//!   as a power of the evidence. So each kind of evidence says how rare it is *in this column*, and
//!   bursty columns raise no false alarms. After n samples nothing is called rarer than 1/n², which
//!   keeps the start quiet.
//! - **Together.** The six are dependent; the Cauchy combination (Liu and Xie, JASA 115, 2020) is
//!   valid all the same.
//! - **Echo.** While an alarm is recent, a part of its score is subtracted from lower ones. The first
//!   sample of an anomaly stands out, and the rest of it still scores above normal.
//!
//! The score is −log10(p) / 9, so 1/3 means one in a thousand and 2/3 one in a million. A constant column
//! has no usual deviation, so a thousandth of its magnitude serves as both the noise floor and the unit.
//! Values that are not finite are ignored. A difference across a gap or a clock step does not count as a
//! change.

mod calibration;
mod tail;
#[cfg(test)]
mod tests;

use calibration::ScoreCalibration;
use tail::TailEstimate;

/// Scores one column.
#[derive(Clone, Debug)]
pub struct AnomalyScorer {
    /// Samples so far.
    count: f64,
    /// Time of the last sample and the usual time between two, s.
    last_s: f64,
    period_s: f64,
    /// Largest recent absolute value.
    size: f64,
    level: f64,
    /// Usual distance from the level.
    deviation: f64,
    fast: f64,
    /// Usual distance from the fast mean, and that of the last few.
    change: f64,
    change_short: f64,
    shift: f64,
    shift_long: f64,
    /// The mean of each hour of the day (UTC), followed by the sample counts and the usual deviation.
    hours: [f64; 24],
    hour_counts: [u32; 24],
    hour_deviation: f64,
    /// How many samples were compared with their hour's mean.
    hour_count: f64,
    tails: [TailEstimate; EVIDENCE],
    echo: f64,
    calibration: ScoreCalibration,
}

/// Scores one column in 64 bytes, by level and change alone.
#[derive(Clone, Debug, Default)]
pub struct BriefScorer {
    count: u32,
    calibration: ScoreCalibration,
    level: f64,
    deviation: f64,
    fast: f64,
    tails: [TailEstimate; 2],
}

impl Default for AnomalyScorer {
    fn default() -> Self {
        Self {
            count: 0.0,
            last_s: 0.0,
            period_s: 0.0,
            size: 0.0,
            level: 0.0,
            deviation: 0.0,
            fast: 0.0,
            change: 0.0,
            change_short: 0.0,
            shift: 0.0,
            shift_long: 0.0,
            hours: [0.0; 24],
            hour_counts: [0; 24],
            hour_deviation: 0.0,
            hour_count: 0.0,
            tails: [TailEstimate::default(); EVIDENCE],
            echo: 0.0,
            calibration: ScoreCalibration::default(),
        }
    }
}

impl AnomalyScorer {
    /// Scores the next value and learns from it. `time_s` is wall time in seconds since the epoch.
    pub fn score(&mut self, time_s: f64, value: f64) -> f64 {
        if !value.is_finite() || !time_s.is_finite() {
            return 0.0;
        }

        self.count += 1.0;
        if self.count < 2.0 {
            // Means that started at zero would make the first values look extreme.
            (self.level, self.fast, self.shift, self.shift_long) = (value, value, value, value);
        }
        self.size = (self.size * SIZE_KEPT).max(value.abs());

        // After a gap the fast mean is out of date, and the distance from it is not a change.
        if self.advance_time(time_s) {
            self.fast = value;
        }

        // The value is judged before it is learned from, or it would partly explain itself.
        let floor = self.size * FLOOR + f64::MIN_POSITIVE;
        let hour = hour(time_s);
        let p = self.tail_probability(value, hour, floor);
        self.learn(value, floor);
        self.learn_hour(value, hour, floor);

        let raw = self.without_echo(score(p));
        self.calibration.apply(raw)
    }

    /// Records the sample's time. Returns whether a gap or a clock step separates it from the previous one.
    fn advance_time(&mut self, time_s: f64) -> bool {
        let step_s = time_s - self.last_s;
        self.last_s = time_s;
        if self.count < 2.0 {
            return true;
        }

        if self.period_s == 0.0 {
            self.period_s = step_s.clamp(PERIOD_MIN_S, PERIOD_MAX_S);
        }
        let is_gap = step_s <= 0.0 || self.period_s * GAP < step_s;

        // Gaps must not stretch the estimate of the period.
        if !is_gap {
            self.period_s += rate(self.count, PERIOD_SAMPLES) * (step_s - self.period_s);
        }
        is_gap
    }

    /// Returns the combined tail probability of all kinds of evidence.
    fn tail_probability(&mut self, value: f64, hour: usize, floor: f64) -> f64 {
        // An hour's mean counts once it has more than an hour of samples, that is from the second day on.
        let known = self.hour_counts.get(hour).copied().unwrap_or(0);
        let in_season = self.samples_an_hour() < f64::from(known);
        if in_season {
            self.hour_count += 1.0;
        }

        let usual = self.hours.get(hour).copied().unwrap_or(value);
        let deviation = self.deviation + floor;
        let over = |off: f64| (off.abs() - floor).max(0.0);
        let evidence = [
            over(value - self.level) / deviation,
            over(value - self.fast) / (self.change + floor),
            over(self.shift - self.level) / deviation,
            libm::log((self.change_short + floor) / (self.change + floor)),
            over(self.shift_long - self.level) / deviation,
            over(value - usual) / (self.hour_deviation + floor),
        ];

        let mut odds = CombinedOdds::default();
        for ((tail, evidence), (index, weight)) in
            self.tails.iter_mut().zip(evidence).zip(WEIGHTS.into_iter().enumerate())
        {
            let of_hour = index == EVIDENCE - 1;
            let count = if of_hour { self.hour_count } else { self.count };
            let p = if of_hour && !in_season { 1.0 } else { tail.p(evidence, count) };
            odds.add(p, weight);
        }

        if self.count < WARM_UP_SAMPLES { 1.0 } else { odds.p() }
    }

    fn learn(&mut self, value: f64, floor: f64) {
        let near = |from: f64, reach: f64| (value - from).clamp(-reach, reach);
        let slow = rate(self.count, LEVEL_SAMPLES);

        // Clipping keeps a single outlier from dragging the slow means along.
        let reach = CLIP * self.deviation + floor;
        let (off, moved) = (value - self.level, value - self.fast);
        self.shift += rate(self.count, SHIFT_SAMPLES) * near(self.shift, reach);
        self.shift_long += rate(self.count, SHIFT_LONG_SAMPLES) * near(self.shift_long, reach);
        self.level += slow * off.clamp(-reach, reach);
        self.deviation += slow * (off.abs().min(reach + self.deviation) - self.deviation);
        self.fast += rate(self.count, FAST_SAMPLES) * moved;

        let reach = CLIP * self.change + floor;
        let usual = rate(self.count, CHANGE_SAMPLES);
        self.change += usual * (moved.abs().min(reach) - self.change);
        self.change_short += rate(self.count, SHIFT_SAMPLES) * (moved.abs() - self.change_short);
    }

    fn learn_hour(&mut self, value: f64, hour: usize, floor: f64) {
        let samples_an_hour = self.samples_an_hour();
        let (Some(usual), Some(count)) = (self.hours.get_mut(hour), self.hour_counts.get_mut(hour))
        else {
            return;
        };

        if *count == 0 {
            *usual = value;
        }
        let off = value - *usual;
        let reach = HOUR_CLIP * self.hour_deviation + floor;
        let rate_hour = (1.0 / (f64::from(*count) + 1.0)).max(HOUR_RATE / samples_an_hour).min(1.0);
        *usual += rate_hour * off.clamp(-reach, reach);
        if samples_an_hour < f64::from(*count) {
            let far = off.abs().min(reach + self.hour_deviation);
            self.hour_deviation +=
                rate(self.hour_count, LEVEL_SAMPLES) * (far - self.hour_deviation);
        } else {
            // Until an hour has come round again, use the deviation from the level.
            self.hour_deviation = self.deviation;
        }
        *count = count.saturating_add(1);
    }

    fn samples_an_hour(&self) -> f64 {
        (3600.0 / self.period_s.max(PERIOD_MIN_S)).max(1.0)
    }

    fn without_echo(&mut self, score: f64) -> f64 {
        // A score above the recent peak is a new alarm, and is not reduced.
        let echo = if self.echo < score { 0.0 } else { self.echo * ECHO };
        self.echo = (self.echo * ECHO_KEPT).max(score);
        (score - echo).max(0.0)
    }
}

impl BriefScorer {
    /// Scores the next value and learns from it.
    pub fn score(&mut self, value: f64) -> f64 {
        if !value.is_finite() {
            return 0.0;
        }

        self.count = self.count.saturating_add(1);
        let count = f64::from(self.count);
        if self.deviation == 0.0 && value.to_bits() == self.level.to_bits() {
            // Like most columns of a host, this one has never changed, so there is nothing to learn.
            return 0.0;
        }
        if count < 2.0 {
            (self.level, self.fast) = (value, value);
        }

        // The floor is never zero, so it is safe to divide by.
        let floor = self.level.abs().max(value.abs()) * FLOOR + f64::MIN_POSITIVE;
        let deviation = self.deviation + floor;
        let (off, moved) = (value - self.level, value - self.fast);
        let over = |off: f64| (off.abs() - floor).max(0.0);
        let mut odds = CombinedOdds::default();
        let [of_level, of_change] = &mut self.tails;
        odds.add(of_level.p(over(off) / deviation, count), 1.0);
        odds.add(of_change.p(over(moved) / deviation, count), 1.0);
        let p = if count < WARM_UP_SAMPLES { 1.0 } else { odds.p() };

        let slow = rate(count, LEVEL_SAMPLES);
        let reach = CLIP * self.deviation + floor;
        self.level += slow * off.clamp(-reach, reach);
        self.deviation += slow * (off.abs().min(reach + self.deviation) - self.deviation);
        self.fast += rate(count, FAST_SAMPLES) * moved;
        self.calibration.apply(score(p))
    }
}

/// Quantises a score for a frame. Anything as common as one sample in ten becomes 0.
#[must_use]
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "clamped to 0..=255")]
pub fn to_bits(score: f64) -> u8 {
    if score < 1.0 / 9.0 { 0 } else { (score * 255.0).round().clamp(0.0, 255.0) as u8 }
}

/// Accumulates the Cauchy combination of tail probabilities.
#[derive(Default)]
struct CombinedOdds {
    sum: f64,
    weight: f64,
}

impl CombinedOdds {
    fn add(&mut self, p: f64, weight: f64) {
        // Ordinary evidence adds only its weight. Its negative tangent could cancel a real alarm.
        if p < 0.5 {
            self.sum += weight * libm::tan((0.5 - p.max(P_MIN)) * std::f64::consts::PI);
        }
        self.weight += weight;
    }

    fn p(&self) -> f64 {
        // Most samples are ordinary, and this saves them the arc tangent.
        if self.sum == 0.0 {
            return 0.5;
        }
        0.5 - libm::atan(self.sum / self.weight) / std::f64::consts::PI
    }
}

/// Returns a learning rate that averages all samples at first, and about the last `samples` later.
fn rate(count: f64, samples: f64) -> f64 {
    1.0 / count.clamp(1.0, samples)
}

/// Maps a probability to a score, so that one in a billion is 1.
fn score(p: f64) -> f64 {
    // Without any evidence the Cauchy combination is 0.5, which must score 0.
    if 0.5 <= p { 0.0 } else { (-libm::log10(p) / 9.0).clamp(0.0, 1.0) }
}

/// The hour of the day, UTC.
#[expect(clippy::cast_possible_truncation, reason = "0 to 23")]
fn hour(time_s: f64) -> usize {
    ((time_s / 3600.0).floor() as i64).rem_euclid(24) as usize
}

/// The kinds of evidence. Their weights differ, because three of them refer to the same slow mean.
const EVIDENCE: usize = 6;
const WEIGHTS: [f64; EVIDENCE] = [0.5, 1.0, 1.0, 1.0, 0.5, 0.5];
/// The score is 0 until this many samples have been seen.
const WARM_UP_SAMPLES: f64 = 32.0;
/// The spans of the means count samples, so columns at 1 s and at 5 min are treated alike.
/// `cargo bench -p strobe-bench --bench scores` shows what they do.
const LEVEL_SAMPLES: f64 = 300.0;
const FAST_SAMPLES: f64 = 16.0;
const SHIFT_SAMPLES: f64 = 24.0;
const SHIFT_LONG_SAMPLES: f64 = 96.0;
const CHANGE_SAMPLES: f64 = 1000.0;
const PERIOD_SAMPLES: f64 = 1000.0;
/// Outliers are clipped to this many usual deviations before they are learned from.
const CLIP: f64 = 8.0;
const HOUR_CLIP: f64 = 4.0;
/// The weight of one day in an hour's mean.
const HOUR_RATE: f64 = 0.15;
/// A gap is this many usual steps.
const GAP: f64 = 10.0;
const PERIOD_MIN_S: f64 = 0.001;
const PERIOD_MAX_S: f64 = 86_400.0;
/// The noise floor, as a fraction of the largest recent value.
const FLOOR: f64 = 1e-3;
const SIZE_KEPT: f64 = 0.9999;
const ECHO: f64 = 0.35;
/// An echo dies away within about 400 samples.
const ECHO_KEPT: f64 = 1.0 - 1.0 / 400.0;
const P_MIN: f64 = 1e-9;

const _: () = assert!(size_of::<AnomalyScorer>() <= 600);
const _: () = assert!(size_of::<BriefScorer>() <= 64);
