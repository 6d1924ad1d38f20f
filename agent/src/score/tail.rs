//! The upper tail of one kind of evidence, in two numbers.

/// Where the tail begins and how it falls, both of ln(1 + |evidence|).
#[derive(Clone, Copy, Debug)]
pub(super) struct TailEstimate {
    /// The threshold that [`TAIL_PART`] of the samples exceed.
    threshold: f64,
    /// Mean excess over it: the tail's index.
    excess: f64,
}

impl Default for TailEstimate {
    fn default() -> Self {
        Self { threshold: 0.0, excess: EXCESS_FIRST }
    }
}

impl TailEstimate {
    /// Returns the probability of evidence at least this large, or 1 below the threshold, and learns from
    /// it. `count` is the number of samples seen, including this one.
    pub(super) fn p(&mut self, evidence: f64, count: f64) -> f64 {
        let evidence = evidence.abs();
        // ln(1 + x) is at most x, so most evidence needs no logarithm to be known as usual.
        let height = if evidence <= self.threshold {
            evidence
        } else {
            libm::log1p(evidence).min(HEIGHT_MAX)
        };
        let over = height - self.threshold;
        let p = if over <= 0.0 { 1.0 } else { TAIL_PART * libm::exp(-over / self.excess) };

        // Stochastic approximation of a quantile: rare large steps up balance frequent small steps down.
        let step = 1.5 * self.excess * (1.0 / count.clamp(1.0, TAIL_SAMPLES));
        if over <= 0.0 {
            self.threshold = (self.threshold - step.min(STEP_MAX * TAIL_PART)).max(0.0);
        } else {
            self.threshold += (step * (1.0 - TAIL_PART) / TAIL_PART).min(STEP_MAX);
            let rate = 1.0 / (count * TAIL_PART).clamp(RATE_SAMPLES_MIN, TAIL_SAMPLES * TAIL_PART);
            self.excess += rate * (over.min(EXCESS_CLIP * self.excess) - self.excess);
            self.excess = self.excess.max(EXCESS_MIN);
        }

        // A short history cannot justify a tiny probability.
        p.max(1.0 / (count * count))
    }
}

/// The part of the samples that make the tail.
pub(super) const TAIL_PART: f64 = 0.05;
/// How many samples the estimate averages over.
const TAIL_SAMPLES: f64 = 5000.0;
const EXCESS_FIRST: f64 = 0.3;
const EXCESS_MIN: f64 = 0.02;
const EXCESS_CLIP: f64 = 8.0;
const RATE_SAMPLES_MIN: f64 = 4.0;
const STEP_MAX: f64 = 0.5;
/// ln of the largest float.
const HEIGHT_MAX: f64 = 709.0;
