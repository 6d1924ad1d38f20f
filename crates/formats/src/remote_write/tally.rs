//! Counts a request's accepted and refused samples, and keeps the first series for each reason of refusal.

use std::fmt;

/// Why a sample is not stored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RefusalReason {
    /// Earlier than the [`TimeBounds`] allow.
    TooOld,
    /// Later than the [`TimeBounds`] allow.
    TooFarAhead,
    /// A native histogram that is invalid, or that the receiver does not store.
    NativeHistogram,
    /// Its series has no `__name__`.
    NoMetricName,
    /// More labels than a series may have.
    TooManyLabels,
    /// A label's name or value is longer than it may be.
    LongLabel,
    /// A label is there twice.
    RepeatedLabel,
    /// A label has a value and no name.
    UnnamedLabel,
    /// A label's name or value is not UTF-8.
    NotUtf8,
    /// Its series would be one more than the receiver has room for.
    TooManySeries,
    /// The request brings more at once than the receiver can hold, however long it waits.
    TooMuchAtOnce,
    /// The sender may only write series with other labels.
    OutOfScope,
}

/// The range of timestamps that a receiver accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeBounds {
    /// The receiver's clock.
    pub now_ms: i64,
    /// How old a sample may be.
    pub behind_max_ms: i64,
    /// How far in the future a sample may be.
    pub ahead_max_ms: i64,
}

/// What became of one request's samples. Its `Display` text is the body of the response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WriteTally {
    times: TimeBounds,
    accepted: u64,
    refused: [RefusedSamples; RefusalReason::ALL.len()],
}

/// The samples refused for one reason.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct RefusedSamples {
    count: u64,
    first_series: String,
    /// Takes the place of the reason's usual explanation, unless it is empty.
    explanation: String,
}

impl RefusalReason {
    /// Every reason, in the order of declaration.
    pub const ALL: [Self; 12] = [
        Self::TooOld,
        Self::TooFarAhead,
        Self::NativeHistogram,
        Self::NoMetricName,
        Self::TooManyLabels,
        Self::LongLabel,
        Self::RepeatedLabel,
        Self::UnnamedLabel,
        Self::NotUtf8,
        Self::TooManySeries,
        Self::TooMuchAtOnce,
        Self::OutOfScope,
    ];

    /// Returns the reason as a label value.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::TooOld => "too_old",
            Self::TooFarAhead => "too_far_ahead",
            Self::NativeHistogram => "native_histogram",
            Self::NoMetricName => "no_metric_name",
            Self::TooManyLabels => "too_many_labels",
            Self::LongLabel => "long_label",
            Self::RepeatedLabel => "repeated_label",
            Self::UnnamedLabel => "unnamed_label",
            Self::NotUtf8 => "not_utf8",
            Self::TooManySeries => "too_many_series",
            Self::TooMuchAtOnce => "too_much_at_once",
            Self::OutOfScope => "out_of_scope",
        }
    }

    pub(crate) fn explain(self, times: TimeBounds) -> String {
        use strobe_wire::limits as max;
        match self {
            Self::TooOld => format!("older than {}", span(times.behind_max_ms)),
            Self::TooFarAhead => format!("more than {} ahead", span(times.ahead_max_ms)),
            Self::NativeHistogram => "native histograms, which are not stored".to_owned(),
            Self::NoMetricName => "without __name__".to_owned(),
            Self::TooManyLabels => format!("with more than {} labels", max::SERIES_LABELS_MAX),
            Self::LongLabel => format!(
                "with a label whose name is longer than {} or its value than {} bytes",
                max::LABEL_NAME_BYTES_MAX,
                max::LABEL_VALUE_BYTES_MAX
            ),
            Self::RepeatedLabel => "with a duplicate label".to_owned(),
            Self::UnnamedLabel => "with an empty label name".to_owned(),
            Self::NotUtf8 => "with a label that is not UTF-8".to_owned(),
            Self::TooManySeries => "over the series limit (agent.inputs.series)".to_owned(),
            Self::TooMuchAtOnce => "over the per-request limit; send smaller batches".to_owned(),
            Self::OutOfScope => "outside the sender's allowed labels".to_owned(),
        }
    }
}

impl TimeBounds {
    /// Returns why a timestamp is refused, if it is.
    #[must_use]
    pub fn fault(self, at_ms: i64) -> Option<RefusalReason> {
        if self.behind_max_ms < self.now_ms.saturating_sub(at_ms) {
            Some(RefusalReason::TooOld)
        } else if self.ahead_max_ms < at_ms.saturating_sub(self.now_ms) {
            Some(RefusalReason::TooFarAhead)
        } else {
            None
        }
    }
}

impl WriteTally {
    /// Creates an empty tally for a receiver that accepts `times`.
    #[must_use]
    pub fn new(times: TimeBounds) -> Self {
        Self { times, accepted: 0, refused: Default::default() }
    }

    /// Returns the range of accepted timestamps.
    #[must_use]
    pub fn times(&self) -> TimeBounds {
        self.times
    }

    /// Counts samples as accepted.
    pub fn accept(&mut self, samples: u64) {
        self.accepted += samples;
    }

    /// Counts samples as refused. `series` is called for a description only the first time for each reason.
    pub fn refuse(&mut self, reason: RefusalReason, samples: u64, series: impl FnOnce() -> String) {
        let Some(refused) = self.refused.get_mut(reason as usize) else { return };
        if refused.count == 0 && 0 < samples {
            refused.first_series = series();
        }
        refused.count += samples;
    }

    /// Counts samples as refused that were [accepted](Self::accept) before.
    pub fn revoke(&mut self, reason: RefusalReason, samples: u64, series: impl FnOnce() -> String) {
        self.accepted = self.accepted.saturating_sub(samples);
        self.refuse(reason, samples, series);
    }

    /// Replaces the text that says why samples are refused for `reason`. It follows their number.
    pub fn explain(&mut self, reason: RefusalReason, explanation: String) {
        if let Some(refused) = self.refused.get_mut(reason as usize) {
            refused.explanation = explanation;
        }
    }

    /// Returns the number of accepted samples.
    #[must_use]
    pub fn accepted(&self) -> u64 {
        self.accepted
    }

    /// Returns the number of refused samples for each reason that occurred.
    pub fn refused(&self) -> impl Iterator<Item = (RefusalReason, u64)> {
        let counts = self.refused.iter().map(|refused| refused.count);
        RefusalReason::ALL.into_iter().zip(counts).filter(|(_, count)| 0 < *count)
    }

    /// Returns whether no sample was refused.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.refused().next().is_none()
    }
}

impl fmt::Display for WriteTally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let refused: u64 = self.refused().map(|(_, count)| count).sum();
        let all = refused + self.accepted;
        match self.accepted {
            0 => write!(f, "rejected all {all} samples")?,
            _ => write!(f, "rejected {refused} of {all} samples and stored the rest")?,
        }

        let mut before = ": ";
        for (reason, count) in self.refused() {
            let Some(refused) = self.refused.get(reason as usize) else { continue };
            let usual = reason.explain(self.times);
            let why = if refused.explanation.is_empty() { &usual } else { &refused.explanation };
            write!(f, "{before}{count} {why} (first: {})", refused.first_series)?;
            before = "; ";
        }
        Ok(())
    }
}

/// Formats a duration in the largest unit that divides it: `7 days`, `36 hours`, `10 minutes`.
fn span(ms: i64) -> String {
    let units = [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "minutes")];
    let whole = units.into_iter().find(|(unit_ms, _)| ms % unit_ms == 0);
    whole.map_or_else(|| format!("{ms} ms"), |(unit_ms, name)| format!("{} {name}", ms / unit_ms))
}

/// [`WriteTally`] indexes its counts by a reason's discriminant.
const _: () = {
    let mut at = 0;
    while at < RefusalReason::ALL.len() {
        assert!(RefusalReason::ALL[at] as usize == at);
        at += 1;
    }
};
