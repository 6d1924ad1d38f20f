//! Makes the alarm threshold mean the same in every column: one sample in ten thousand reaches it.
//!
//! Estimated tails are too heavy for smooth columns and too light for periodic ones, so a raw score is not
//! comparable between columns. Each column therefore tracks the raw score that one sample in ten thousand
//! reaches, its *bar*, and scores are stretched so that the bar lies at the threshold.
//!
//! ```text
//! raw     0 ──── 1/9 ──── bar ───────── 1
//! score   0 ──── 1/9 ───────── 4/9 ──── 1
//! ```

/// The bar of one column.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ScoreCalibration {
    /// How many quiet samples would bring the bar back to [`BAR_MIN`].
    quiet_samples_owed: u32,
}

impl ScoreCalibration {
    /// Returns the score that a raw score stands for, and learns from it.
    pub(super) fn apply(&mut self, raw: f64) -> f64 {
        let bar = BAR_MIN + f64::from(self.quiet_samples_owed) * BAR_PER_SAMPLE;

        // One step up balances ten thousand steps down, so the bar settles where alarms have that rate.
        if bar <= raw {
            self.quiet_samples_owed = (self.quiet_samples_owed + SAMPLES_PER_ALARM).min(OWED_MAX);
            return ALARM + (1.0 - ALARM) * ((raw - bar) / (1.0 - bar));
        }
        self.quiet_samples_owed = self.quiet_samples_owed.saturating_sub(1);

        // Common values keep their score, which is sent as 0 and costs nothing to store.
        if raw <= COMMON {
            return raw;
        }
        COMMON + (ALARM - COMMON) * ((raw - COMMON) / (bar - COMMON))
    }
}

/// One in ten.
const COMMON: f64 = 1.0 / 9.0;
/// One in ten thousand.
const ALARM: f64 = 4.0 / 9.0;
const SAMPLES_PER_ALARM: u32 = 10_000;
/// Where a new column's bar starts. It sinks no lower, so a column in which nothing happens has no alarms.
const BAR_MIN: f64 = 0.26;
/// An alarm raises the bar by 0.005. Larger steps let one anomaly hide the next.
const BAR_PER_SAMPLE: f64 = 5e-7;
/// Keeps the bar at or below 0.96.
const OWED_MAX: u32 = 1_400_000;
