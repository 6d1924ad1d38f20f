//! When each group of rules is evaluated, and which goes first.
//!
//! Groups of one interval are due together, so that their queries can share work. Each has at most one round
//! at a time, and rounds that it has missed are not made up. Among the due groups, the one whose next round is
//! nearest goes first, so a group that runs every 100 ms overtakes a thousand that run every minute.

use std::collections::BTreeSet;

/// The groups that are not being evaluated. Times are the wall clock's.
#[derive(Debug, Default)]
pub(crate) struct RuleSchedule {
    waiting: BTreeSet<ScheduledRound>,
    /// Each with the time at which the round after it is due.
    due_quick: BTreeSet<(i64, ScheduledRound)>,
    due_slow: BTreeSet<(i64, ScheduledRound)>,
    last_ms: i64,
}

/// The next round of one group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ScheduledRound {
    pub(crate) due_ms: i64,
    pub(crate) group_id: u64,
    pub(crate) interval_ms: i64,
    /// Whether the group's last round kept a worker for long.
    pub(crate) is_slow: bool,
}

impl RuleSchedule {
    pub(crate) fn add(&mut self, round: ScheduledRound, now_ms: i64) {
        // The clock may have been set back while the group was being evaluated.
        self.last_ms = self.last_ms.max(now_ms);
        let latest_ms = round.next_after(now_ms + SMALL_STEP_MS);
        self.waiting.insert(ScheduledRound { due_ms: round.due_ms.min(latest_ms), ..round });
    }

    /// Takes the most urgent round for one of `idle_count` workers. The last of them takes no slow group.
    pub(crate) fn take_due(&mut self, now_ms: i64, idle_count: usize) -> Option<ScheduledRound> {
        // Otherwise a clock that was set back by an hour would stop all rules for an hour.
        if now_ms < self.last_ms {
            std::mem::take(&mut self.waiting).into_iter().for_each(|round| self.add(round, now_ms));
        }
        self.last_ms = now_ms;

        while let Some(round) = self.waiting.first().copied().filter(|round| round.due_ms <= now_ms)
        {
            self.waiting.pop_first();
            let queue = if round.is_slow { &mut self.due_slow } else { &mut self.due_quick };
            queue.insert((round.due_ms + round.interval_ms, round));
        }

        // The last idle worker sees only the first queue, so slow groups never occupy all workers.
        let queues = [&mut self.due_quick, &mut self.due_slow].into_iter().take(idle_count);
        let most_urgent =
            queues.filter(|queue| !queue.is_empty()).min_by_key(|queue| queue.first().copied())?;
        most_urgent.pop_first().map(|(_, round)| round)
    }

    pub(crate) fn next_due_ms(&self) -> Option<i64> {
        self.waiting.first().map(|round| round.due_ms)
    }
}

impl ScheduledRound {
    /// Returns the first round of a group, when `rule_count` rules are started together.
    pub(crate) fn first_among(self, rule_count: usize) -> Self {
        // What a round at an odd time has read of its windows is of no use to the next. For many rules, that
        // would double the time and the memory of a start.
        let regular_ms = self.next_after(self.due_ms - 1);
        let waits = PROMPT_RULES_MAX < rule_count && regular_ms - self.due_ms < FIRST_WAIT_MS_MAX;
        if waits { Self { due_ms: regular_ms, ..self } } else { self }
    }

    /// Returns the moment to evaluate, if the round begins at `now_ms`: the latest at which the group was due.
    pub(crate) fn moment_ms(&self, now_ms: i64) -> i64 {
        (self.next_after(now_ms) - self.interval_ms).max(self.due_ms).min(now_ms)
    }

    pub(crate) fn next_after(&self, time_ms: i64) -> i64 {
        ((time_ms - PHASE_MS).div_euclid(self.interval_ms) + 1) * self.interval_ms + PHASE_MS
    }
}

/// How long after a multiple of its interval a group is due. Agents sample in the first 500 ms of theirs, so at
/// the multiple itself the newest sample would be nearly a whole interval old.
const PHASE_MS: i64 = 600;
/// A round waits for a clock that was set back by up to this. Otherwise the round before it would run twice.
const SMALL_STEP_MS: i64 = 1000;
/// Up to this many new rules are evaluated at once, so that whoever edits one sees its result.
const PROMPT_RULES_MAX: usize = 200;
const FIRST_WAIT_MS_MAX: i64 = 30_000;

#[cfg(test)]
mod tests {
    use super::*;

    const ROUND: ScheduledRound =
        ScheduledRound { due_ms: 60_600, group_id: 1, interval_ms: 60_000, is_slow: false };

    #[test]
    fn many_new_rules_wait_for_their_regular_time_if_it_is_near() {
        let first_ms = |due_ms, rules| ScheduledRound { due_ms, ..ROUND }.first_among(rules).due_ms;

        assert_eq!(first_ms(50_000, 200), 50_000);
        assert_eq!(first_ms(50_000, 201), 60_600);
        assert_eq!(first_ms(60_600, 201), 60_600);
        assert_eq!(first_ms(10_000, 201), 10_000);
    }

    #[test]
    fn frequent_groups_go_first_and_slow_ones_leave_a_worker() {
        let mut schedule = RuleSchedule::default();
        schedule.add(ROUND, 60_599);
        schedule.add(ScheduledRound { group_id: 2, interval_ms: 1000, ..ROUND }, 60_599);
        schedule
            .add(ScheduledRound { group_id: 3, interval_ms: 100, is_slow: true, ..ROUND }, 60_599);
        assert_eq!(schedule.take_due(60_599, 4), None);

        let order = [0, 1, 1, 1, 2]
            .map(|idle_count| schedule.take_due(60_600, idle_count).map(|it| it.group_id));
        assert_eq!(order, [None, Some(2), Some(1), None, Some(3)]);
    }

    #[test]
    fn a_small_step_back_repeats_no_round() {
        let mut schedule = RuleSchedule::default();
        schedule.add(ScheduledRound { due_ms: 120_600, ..ROUND }, 60_601);
        assert_eq!(schedule.take_due(60_599, 4), None);
        assert_eq!(schedule.take_due(60_600, 4), None);
        assert_eq!(schedule.next_due_ms(), Some(120_600));
    }

    #[test]
    fn steps_of_the_clock_neither_stop_a_group_nor_make_it_catch_up() {
        assert_eq!(ROUND.moment_ms(610_000), 600_600);

        let mut schedule = RuleSchedule::default();
        schedule.add(ScheduledRound { due_ms: 3_600_000, ..ROUND }, 3_599_000);
        assert_eq!(schedule.take_due(605, 4), None);
        assert_eq!(schedule.take_due(60_600, 4), Some(ROUND));
    }
}
