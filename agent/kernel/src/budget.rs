//! Decides when measuring costs too much, and when to try again.

use std::time::Duration;

/// Compares the cost in each window with the limit.
#[derive(Debug)]
pub(crate) struct CpuBudget {
    cores_max: f64,
    window_start: CostReading,
    attached_at: Duration,
    /// `None` while the probes are attached.
    resume_at: Option<Duration>,
    last_pause: Duration,
}

/// The CPU time that probes and process have taken by a time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CostReading {
    pub(crate) at: Duration,
    pub(crate) cost: Duration,
}

/// What to do with the probes.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum BudgetAction {
    Detach { cores: f64, pause: Duration },
    Attach,
}

impl CpuBudget {
    /// The probes have just been attached.
    pub(crate) fn new(cores_max: f64, start: CostReading) -> Self {
        Self {
            cores_max,
            window_start: start,
            attached_at: start.at,
            resume_at: None,
            last_pause: Duration::ZERO,
        }
    }

    pub(crate) fn check(&mut self, now: CostReading) -> Option<BudgetAction> {
        if self.resume_at.take_if(|resume_at| now.at >= *resume_at).is_some() {
            self.window_start = now;
            self.attached_at = now.at;
            return Some(BudgetAction::Attach);
        }
        if self.resume_at.is_some() || now.at < self.window_start.at + WINDOW {
            return None;
        }

        let start = std::mem::replace(&mut self.window_start, now);
        let cores = now.cost.saturating_sub(start.cost).div_duration_f64(now.at - start.at);
        if cores <= self.cores_max {
            return None;
        }

        // A host that is always too busy should pay for few attempts.
        let is_repeated = now.at < self.attached_at + CALM;
        let pause =
            if is_repeated { (2 * self.last_pause).clamp(PAUSE_MIN, PAUSE_MAX) } else { PAUSE_MIN };
        self.last_pause = pause;
        self.resume_at = Some(now.at + pause);
        Some(BudgetAction::Detach { cores, pause })
    }
}

const WINDOW: Duration = Duration::from_secs(10);
const PAUSE_MIN: Duration = Duration::from_secs(30);
const PAUSE_MAX: Duration = Duration::from_hours(1);
/// After this long within the budget, the pauses begin again at their shortest.
const CALM: Duration = Duration::from_mins(5);

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the pauses in 3 hours, with a limit of 20 ms a second.
    fn pauses_s(cost_ms: impl Fn(u64) -> u64) -> Vec<u64> {
        let mut now = CostReading { at: Duration::ZERO, cost: Duration::from_secs(1) };
        let mut budget = CpuBudget::new(0.02, now);
        let mut pauses = Vec::new();
        for second in 0..10_800 {
            now.at += Duration::from_secs(1);
            now.cost += Duration::from_millis(cost_ms(second));
            if let Some(BudgetAction::Detach { pause, .. }) = budget.check(now) {
                pauses.push(pause.as_secs());
            }
        }
        pauses
    }

    #[test]
    fn a_short_peak_is_tolerated() {
        assert!(pauses_s(|second| if second == 7 { 100 } else { 10 }).is_empty());
    }

    #[test]
    fn pauses_double_only_while_the_cost_stays_high() {
        assert_eq!(pauses_s(|_| 21), [30, 60, 120, 240, 480, 960, 1920, 3600, 3600]);
        assert_eq!(pauses_s(|second| if second % 6000 < 60 { 50 } else { 1 }), [30, 60, 30, 60]);
    }
}
