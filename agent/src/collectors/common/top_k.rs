//! Chooses which of many processes or groups are reported by name, and accounts for the rest as `other`.
//!
//! ```text
//! all ─ the top few by each measure ─▶ reported; those reported before stay while there is room
//! total of all ─ minus the growth of the reported ─▶ `other`, a counter that never decreases
//! ```
//!
//! Every change of the set is a new schema. So it is chosen seldom, a reported candidate's score counts
//! one and a half times, and a candidate leaves only when another needs its place.
//!
//! A named series shows a counter's growth from its second sample on. Growth before that, or after its
//! last sample, goes to `other`. So the increases of all named series and of `other` add up to the
//! total's, whoever comes, goes or dies. A named counter is read a moment after the total and may be
//! ahead of it: that is a debt, which `other` pays off before it grows again.

use std::cmp::Reverse;

/// How many measures candidates are ranked by. The most important comes first.
pub(crate) const RANK_MEASURES: usize = 3;

/// Chooses the candidates that are reported by name.
#[derive(Debug)]
pub(crate) struct TopKSelector {
    rules: [RankRule; RANK_MEASURES],
    all: Vec<RankCandidate>,
    chosen: Vec<u64>,
}

/// For one measure: how many candidates are reported, and the least score that they need.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RankRule {
    pub(crate) top: usize,
    pub(crate) least: u64,
}

/// A process or group that may be chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RankCandidate {
    pub(crate) key: u64,
    pub(crate) scores: [u64; RANK_MEASURES],
    pub(crate) reported: bool,
}

impl TopKSelector {
    pub(crate) fn new(rules: [RankRule; RANK_MEASURES]) -> Self {
        Self { rules, all: Vec::new(), chosen: Vec::new() }
    }

    /// Returns how many candidates are reported at most.
    pub(crate) fn capacity(&self) -> usize {
        self.rules.iter().map(|rule| rule.top).sum()
    }

    /// Returns the keys of the candidates that are reported from now on, in no particular order.
    pub(crate) fn choose(&mut self, all: impl Iterator<Item = RankCandidate>) -> &[u64] {
        self.all.clear();
        self.all.extend(all);
        self.chosen.clear();

        for (measure, rule) in self.rules.into_iter().enumerate() {
            let weight = |candidate: &RankCandidate| {
                let score = candidate.scores.get(measure).copied().unwrap_or(0);

                // Keys break ties, so that equals do not take turns.
                (
                    if candidate.reported { score.saturating_add(score / 2) } else { score },
                    candidate.key,
                )
            };

            // The top need no order among themselves, so selecting does instead of sorting.
            let place = rule.top.min(self.all.len());
            if let Some(last) = place.checked_sub(1) {
                self.all.select_nth_unstable_by(last, |a, b| weight(b).cmp(&weight(a)));
            }
            for candidate in self.all.iter().take(place) {
                // An idle candidate gets no series merely because there is room.
                let enough =
                    candidate.scores.get(measure).is_some_and(|score| rule.least <= *score);
                if enough && !self.chosen.contains(&candidate.key) {
                    self.chosen.push(candidate.key);
                }
            }
        }

        // Places that are left go to those that were reported before, which may soon be busy again.
        let room = self.capacity().saturating_sub(self.chosen.len());
        let chosen = &self.chosen;
        self.all.retain(|candidate| candidate.reported && !chosen.contains(&candidate.key));
        self.all.sort_unstable_by_key(|candidate| Reverse((candidate.scores, candidate.key)));
        self.chosen.extend(self.all.iter().take(room).map(|candidate| candidate.key));
        &self.chosen
    }
}

/// Moves `score` towards `rate`, the further the more time has passed.
pub(crate) fn smooth_score(score: &mut u64, rate: u64, passed_ns: u64) {
    let passed_ns = u128::from(passed_ns.min(SMOOTHING_NS));
    let rest_ns = u128::from(SMOOTHING_NS) - passed_ns;
    let sum = u128::from(*score) * rest_ns + u128::from(rate) * passed_ns;
    *score = u64::try_from(sum / u128::from(SMOOTHING_NS)).unwrap_or(u64::MAX);
}

/// Converts growth within `passed_ns` into growth a second.
pub(crate) fn per_second(grown: u64, passed_ns: u64) -> u64 {
    let scaled = u128::from(grown) * 1_000_000_000 / u128::from(passed_ns.max(1));
    u64::try_from(scaled).unwrap_or(u64::MAX)
}

/// Returns a counter's growth as PromQL computes it: one that fell has restarted from zero.
pub(crate) fn growth(before: u64, now: u64) -> u64 {
    now.checked_sub(before).unwrap_or(now)
}

/// The counter of `other`. Each reading calls [`Self::add_reported`] for every named series, then
/// [`Self::update`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RemainderCounter {
    /// The total when it was last known.
    total: Option<u64>,
    /// The growth of the reported since then.
    reported: u64,
    /// By how much the reported are ahead of the total.
    debt: u64,
    /// The least debt in the current window of [`DEBT_READINGS`].
    least: u64,
    readings: u32,
    value: u64,
}

impl RemainderCounter {
    /// Notes the growth of a named series between two of its samples.
    pub(crate) fn add_reported(&mut self, grown: u64) {
        self.reported = self.reported.saturating_add(grown);
    }

    /// Takes the current total of all, and returns the value of `other`.
    pub(crate) fn update(&mut self, total: Option<u64>) -> Option<u64> {
        let total = total?;
        let reported = std::mem::take(&mut self.reported);
        let Some(before) = self.total.replace(total) else {
            // It starts at zero: a higher start after a restart would look like an increase that never
            // happened.
            return Some(self.value);
        };
        let Some(grown) = total.checked_sub(before) else {
            // The total was reset, so nothing is owed against it any more.
            self.debt = 0;
            return Some(self.value);
        };

        let due = reported.saturating_add(self.debt);
        self.value = self.value.saturating_add(grown.saturating_sub(due));
        self.debt = due.saturating_sub(grown);
        self.write_off_old_debt();
        Some(self.value)
    }

    /// Drops debt that has lasted a whole window, because it never was in the total: writes to a file
    /// server count for a process, but for no disk.
    fn write_off_old_debt(&mut self) {
        // The least debt of the window is the part that was never paid off.
        self.least = if self.readings == 0 { self.debt } else { self.least.min(self.debt) };
        self.readings += 1;
        if self.readings == DEBT_READINGS {
            self.debt = self.debt.saturating_sub(self.least);
            self.readings = 0;
        }
    }
}

/// The time after which a score has forgotten earlier usage.
const SMOOTHING_NS: u64 = 10_000_000_000;
const DEBT_READINGS: u32 = 60;

#[cfg(test)]
mod tests;
