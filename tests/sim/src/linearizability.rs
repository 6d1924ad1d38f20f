//! Checks that a history of registers is linearizable: that every operation can have taken effect at one
//! moment between its call and its answer, such that a single register would have given the same answers.
//!
//! ```text
//! history --by key--> search: linearize one that may be next --> all that were answered: yes
//!                        ^   |  none fits: take the last one back  --> nothing left: no
//!                        +---+  (what was done, value) was seen before: no need to look again
//! ```
//!
//! The search follows Wing and Gong (1993) and Lowe (2017). An operation may come next unless a remaining
//! one was answered before it was called. An unanswered operation may have taken effect at any time after
//! its call, or never. Three shortcuts, each explained where it is taken, prune the search without changing
//! the verdict.
//!
//! The search gives up after a given number of steps and says so, which is not a verdict.

use std::collections::{BTreeMap, BTreeSet, HashSet};

/// One operation, as its caller saw it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RegisterOperation {
    /// The register. Each one is checked on its own.
    pub key: u64,
    /// When it was called, on a clock that all operations share.
    pub called: u64,
    /// When it was answered. `None` if it never was, or if the answer was "unknown".
    pub answered: Option<u64>,
    /// What it did.
    pub what: OperationKind,
}

/// An operation and its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OperationKind {
    /// The register was read and had this value.
    Read(u64),
    /// This value was written.
    Write(u64),
    /// A compare-and-swap replaced the first value by the second.
    Swap(u64, u64),
    /// A compare-and-swap was refused, because the register did not hold this value.
    Refused(u64),
}

/// What is wrong with a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HistoryFault {
    /// No order explains this register's answers.
    NotLinearizable {
        /// The register.
        key: u64,
        /// The most operations that any order explains.
        explained: usize,
        /// The first answers which that order does not explain.
        left: Vec<RegisterOperation>,
    },
    /// The search was given up.
    Undecided {
        /// The register.
        key: u64,
    },
}

/// Checks each register of a history, in at most `steps_max` steps each. Every register starts at 0.
///
/// # Errors
/// The first register whose answers no order explains, or that takes too long.
pub fn check(history: &[RegisterOperation], steps_max: usize) -> Result<(), HistoryFault> {
    let mut by_key: BTreeMap<u64, Vec<RegisterOperation>> = BTreeMap::new();
    for operation in history {
        by_key.entry(operation.key).or_default().push(*operation);
    }
    by_key
        .into_iter()
        .try_for_each(|(key, operations)| LinearizationSearch::new(operations).run(key, steps_max))
}

/// The search for one register.
struct LinearizationSearch {
    /// Sorted by the time of their call.
    operations: Vec<RegisterOperation>,
    done: Vec<bool>,
    /// Operations before this one are all done.
    first: usize,
    /// How many answered operations are not linearized yet.
    open: usize,
    value: u64,
    path: Vec<SearchStep>,
    /// The states visited: the set of linearized operations as bits, and the register's value.
    seen: HashSet<(Vec<u64>, u64)>,
}

/// One linearized operation, with what is needed to backtrack over it.
struct SearchStep {
    at: usize,
    /// The value before it.
    value: u64,
    /// The candidates not tried yet, the best last.
    others: Vec<usize>,
}

impl LinearizationSearch {
    fn new(mut operations: Vec<RegisterOperation>) -> Self {
        let observed = operations.iter().filter_map(|operation| match operation.what {
            OperationKind::Swap(from, _) => Some(from),
            _ => observed_value(operation),
        });
        let observed: BTreeSet<u64> = observed.collect();
        let refused =
            operations.iter().any(|operation| matches!(operation.what, OperationKind::Refused(_)));

        // An unanswered read tells us nothing. An unanswered write matters only if somebody saw its value,
        // or if it could explain a refusal.
        operations.retain(|operation| match operation.what {
            _ if operation.answered.is_some() => true,
            OperationKind::Read(_) | OperationKind::Refused(_) => false,
            OperationKind::Write(value) | OperationKind::Swap(_, value) => {
                refused || observed.contains(&value)
            }
        });

        operations.sort_by_key(|operation| (operation.called, operation.answered));
        let open = operations.iter().filter(|operation| operation.answered.is_some()).count();
        let done = vec![false; operations.len()];
        Self { operations, done, first: 0, open, value: 0, path: Vec::new(), seen: HashSet::new() }
    }

    fn run(mut self, key: u64, steps_max: usize) -> Result<(), HistoryFault> {
        let mut best = (0, self.unexplained());
        let mut choice = self.candidates();

        for _ in 0..steps_max {
            // Unanswered operations may be left over: they never took effect.
            if self.open == 0 {
                return Ok(());
            }

            if let Some(at) = choice.pop() {
                if self.visit(at) {
                    self.linearize(at, choice);
                    choice = self.candidates();
                }
                continue;
            }

            // A dead end. The deepest one makes the most useful report.
            if best.0 < self.path.len() {
                best = (self.path.len(), self.unexplained());
            }
            match self.backtrack() {
                Some(others) => choice = others,
                None => {
                    return Err(HistoryFault::NotLinearizable {
                        key,
                        explained: best.0,
                        left: best.1,
                    });
                }
            }
        }
        Err(HistoryFault::Undecided { key })
    }

    /// The operations that may come next and fit the register's value, the best last.
    fn candidates(&self) -> Vec<usize> {
        let mut until = u64::MAX;
        let mut fitting = Vec::new();
        let urgent = self.urgent();

        for at in self.first..self.operations.len() {
            let operation = self.operations[at];
            if until < operation.called {
                // This one and all later ones were called after a remaining operation was answered.
                break;
            }
            if self.done[at] {
                continue;
            }
            until = until.min(operation.answered.unwrap_or(u64::MAX));

            match self.value_after(operation.what) {
                Some(_)
                    if matches!(
                        operation.what,
                        OperationKind::Read(_) | OperationKind::Refused(_)
                    ) =>
                {
                    // It fits and changes nothing, so taking it at once rules out no order.
                    return vec![at];
                }
                // A value is not overwritten while somebody has yet to see it and nobody will write it again.
                Some(value) if value == self.value || !self.is_wanted(self.value, at) => {
                    // Try first the write that the next reader needs, then answered writes that nobody
                    // waits for.
                    let unread = !self.is_wanted(value, at);
                    let answered = operation.answered.is_some();
                    let rank = if Some(value) == urgent { 2 } else { u8::from(unread && answered) };
                    fitting.push((rank, at));
                }
                _ => {}
            }
        }

        fitting.sort_unstable();
        fitting.into_iter().map(|(_, at)| at).collect()
    }

    /// The value observed by the remaining operation that was answered first.
    fn urgent(&self) -> Option<u64> {
        let open = (self.first..self.done.len()).filter(|at| !self.done[*at]);
        let open = open
            .map(|at| &self.operations[at])
            .filter(|operation| observed_value(operation).is_some());
        open.min_by_key(|operation| operation.answered).and_then(observed_value)
    }

    /// Whether an operation other than `except` has yet to see this value, and no other will write it.
    fn is_wanted(&self, value: u64, except: usize) -> bool {
        let open = (self.first..self.done.len()).filter(|at| !self.done[*at] && *at != except);
        let mut sees = false;
        for operation in open.map(|at| &self.operations[at]) {
            sees |= observed_value(operation) == Some(value);
            if matches!(operation.what, OperationKind::Write(to) | OperationKind::Swap(_, to) if to == value)
            {
                return false;
            }
        }
        sees
    }

    fn value_after(&self, what: OperationKind) -> Option<u64> {
        match what {
            OperationKind::Read(value) => (value == self.value).then_some(value),
            OperationKind::Write(value) => Some(value),
            OperationKind::Swap(from, to) => (from == self.value).then_some(to),
            OperationKind::Refused(from) => (from != self.value).then_some(self.value),
        }
    }

    /// Records the state after operation `at`. Returns whether it had not been visited before.
    fn visit(&mut self, at: usize) -> bool {
        let value = self.value_after(self.operations[at].what).unwrap_or(self.value);
        let mut bits = vec![0_u64; self.done.len().div_ceil(64)];
        for (index, _) in
            self.done.iter().enumerate().filter(|(index, done)| **done || *index == at)
        {
            bits[index / 64] |= 1 << (index % 64);
        }
        self.seen.insert((bits, value))
    }

    fn linearize(&mut self, at: usize, others: Vec<usize>) {
        let operation = self.operations[at];
        let value = self.value_after(operation.what).expect("it fits");
        self.path.push(SearchStep { at, value: std::mem::replace(&mut self.value, value), others });
        self.done[at] = true;
        self.open -= usize::from(operation.answered.is_some());
        while self.done.get(self.first) == Some(&true) {
            self.first += 1;
        }
    }

    /// Undoes the last step. Returns the candidates that were not tried in its place.
    fn backtrack(&mut self) -> Option<Vec<usize>> {
        let SearchStep { at, value, others } = self.path.pop()?;
        (self.value, self.done[at]) = (value, false);
        self.open += usize::from(self.operations[at].answered.is_some());
        self.first = self.first.min(at);
        Some(others)
    }

    /// The next answers that would have to be explained.
    fn unexplained(&self) -> Vec<RegisterOperation> {
        let mut left: Vec<RegisterOperation> = self
            .operations
            .iter()
            .zip(&self.done)
            .filter(|(operation, done)| !**done && operation.answered.is_some())
            .map(|(operation, _)| *operation)
            .collect();
        left.sort_by_key(|operation| operation.answered);
        left.truncate(LEFT_MAX);
        left
    }
}

/// The value that an answered operation found in the register, if it tells.
fn observed_value(operation: &RegisterOperation) -> Option<u64> {
    match operation.what {
        _ if operation.answered.is_none() => None,
        OperationKind::Read(value) | OperationKind::Swap(value, _) => Some(value),
        OperationKind::Write(_) | OperationKind::Refused(_) => None,
    }
}

const LEFT_MAX: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;
    use OperationKind::{Read, Refused, Swap, Write};

    fn all(of: &[(u64, Option<u64>, OperationKind)]) -> Result<(), HistoryFault> {
        let of = of.iter().map(|&(called, answered, what)| RegisterOperation {
            key: 7,
            called,
            answered,
            what,
        });
        check(&of.collect::<Vec<_>>(), 100_000)
    }

    #[test]
    fn what_one_register_could_say_is_accepted() {
        let good: &[&[(u64, Option<u64>, OperationKind)]] = &[
            &[],
            &[(0, Some(1), Read(0)), (2, Some(3), Write(5)), (4, Some(5), Read(5))],
            // Both at once: either order.
            &[(0, Some(9), Write(1)), (0, Some(9), Write(2)), (10, Some(11), Read(1))],
            // Read before the writer was told.
            &[(0, Some(9), Write(1)), (2, Some(3), Read(1)), (4, Some(5), Read(1))],
            // Nobody knows whether it was written, until somebody reads it.
            &[(0, None, Write(1)), (5, Some(6), Read(0)), (7, Some(8), Read(1))],
            &[(0, None, Write(1)), (5, Some(6), Read(0)), (7, Some(8), Read(0))],
            &[(0, Some(1), Swap(0, 4)), (0, Some(1), Refused(0)), (2, Some(3), Read(4))],
            // What is unknown explains the refusal.
            &[(0, None, Swap(0, 4)), (2, Some(3), Refused(0))],
        ];
        for history in good {
            assert_eq!(all(history), Ok(()), "{history:?}");
        }
    }

    #[test]
    fn what_no_register_could_say_is_found() {
        let bad: &[&[(u64, Option<u64>, OperationKind)]] = &[
            // Stale.
            &[(0, Some(1), Write(1)), (2, Some(3), Read(0))],
            &[(0, Some(1), Write(1)), (2, Some(3), Write(2)), (4, Some(5), Read(1))],
            // There, and gone again.
            &[(0, Some(9), Write(1)), (2, Some(3), Read(1)), (4, Some(5), Read(0))],
            &[(0, None, Write(1)), (2, Some(3), Read(1)), (4, Some(5), Read(0))],
            // Nobody wrote it, or not yet.
            &[(0, Some(1), Read(3))],
            &[(0, Some(1), Read(3)), (2, Some(3), Write(3))],
            // Both won.
            &[(0, Some(1), Swap(0, 4)), (0, Some(1), Swap(0, 5))],
            // Told as refused, and done.
            &[(0, Some(1), Refused(0))],
        ];
        for history in bad {
            let fault = all(history);
            assert!(
                matches!(fault, Err(HistoryFault::NotLinearizable { key: 7, .. })),
                "{history:?}: {fault:?}"
            );
        }
    }

    /// Every order of a few operations, one after the other.
    fn explained(left: &[RegisterOperation], value: u64) -> bool {
        let first = left.iter().filter_map(|of| of.answered).min().unwrap_or(u64::MAX);
        left.iter().all(|of| of.answered.is_none())
            || left.iter().enumerate().any(|(at, of)| {
                let after = match of.what {
                    Read(seen) => (seen == value).then_some(value),
                    Write(to) => Some(to),
                    Swap(from, to) => (from == value).then_some(to),
                    Refused(from) => (from != value).then_some(value),
                };
                let rest = || [&left[..at], &left[at + 1..]].concat();
                of.called <= first && after.is_some_and(|after| explained(&rest(), after))
            })
    }

    #[test]
    fn it_says_what_trying_every_order_says() {
        let mut rng = crate::random::random_stream(7, 0);
        let mut verdicts = [0, 0];
        for _ in 0..20_000 {
            let history: Vec<RegisterOperation> = (0..1 + rng.below(7))
                .map(|_| {
                    let called = rng.below(12);
                    let answered = (!rng.one_in(4)).then(|| called + rng.below(8));
                    let (one, other) = (rng.below(4), rng.below(4));
                    let what = [Read(one), Write(one), Swap(one, other), Refused(one), Read(one)];
                    RegisterOperation { key: 1, called, answered, what: what[rng.index(5)] }
                })
                .collect();
            let (found, wanted) = (check(&history, 100_000).is_ok(), explained(&history, 0));
            assert_eq!(found, wanted, "{history:?}");
            verdicts[usize::from(found)] += 1;
        }
        assert!(verdicts.iter().all(|count| 2_000 < *count), "{verdicts:?}");
    }

    /// A hundred writers at once, of which half never hear, and readers who see them in order.
    #[test]
    fn many_at_once_are_decided_and_a_search_is_bounded() {
        let mut history = Vec::new();
        for of in 0..100 {
            let answered = (of % 2 == 0).then_some(10_000);
            history.push((0, answered, Write(of + 1)));
            history.push((10 * of + 1, Some(10 * of + 5), Read(of + 1)));
        }
        assert_eq!(all(&history), Ok(()));
        history.push((20_000, Some(20_001), Read(3)));
        let of = |&(called, answered, what)| RegisterOperation { key: 1, called, answered, what };
        let long: Vec<RegisterOperation> = history.iter().map(of).collect();
        assert_eq!(check(&long, 50), Err(HistoryFault::Undecided { key: 1 }));
    }
}
