//! Merges sorted units within a bound on memory.
//!
//! Units that overlap in time must all be read before their entries can be delivered. When too many entries wait,
//! the later ones are dropped and the window ends before them. The scan then makes another pass for the rest.

use super::decoded::{DecodedRow, DecodedUnit};
use super::rank::{Rank, ScanWindow};
use super::request::ScannedEntry;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::ops::ControlFlow;

/// Entries that wait for their turn.
#[derive(Debug, Default)]
pub(super) struct UnitMerge {
    units: Vec<DecodedUnit>,
    /// The rank of each unit's next entry, and the unit's place in `units`.
    next: BinaryHeap<Reverse<(Rank, usize)>>,
    rows: usize,
    memory_bytes: usize,
}

/// How much may wait.
#[derive(Clone, Copy, Debug)]
pub(super) struct MergeBudget {
    pub(super) rows: usize,
    pub(super) memory_bytes: usize,
}

impl UnitMerge {
    /// Adds a sorted unit.
    pub(super) fn add(&mut self, unit: DecodedUnit, window: &ScanWindow) {
        let Some(row) = unit.rows.last() else { return };
        if self.next.is_empty() {
            self.units.clear();
        }
        self.next.push(Reverse((unit.rank(row, window), self.units.len())));
        self.rows += unit.rows.len();
        self.memory_bytes += unit.memory_bytes();
        self.units.push(unit);
    }

    /// Delivers the entries before `bound`, or all if there is none.
    pub(super) fn deliver(
        &mut self,
        bound: Option<Rank>,
        window: &ScanWindow,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        while let Some(mut top) = self.next.peek_mut() {
            let Reverse((rank, place)) = *top;
            if bound.is_some_and(|bound| rank >= bound) {
                break;
            }

            let unit = &mut self.units[place];
            let row = unit.rows.pop().expect("a unit is in the heap while it has rows");
            self.rows -= 1;
            visit(&unit.entry(&row))?;

            if let Some(row) = unit.rows.last() {
                *top = Reverse((unit.rank(row, window), place));
            } else {
                PeekMut::pop(top);
                self.memory_bytes -= std::mem::take(unit).memory_bytes();
            }
        }
        ControlFlow::Continue(())
    }

    /// Gets well within the budget if it is exceeded. Returns the window's new end if entries had to be dropped.
    pub(super) fn trim(&mut self, budget: MergeBudget, window: &mut ScanWindow) -> Option<Rank> {
        if self.rows <= budget.rows && self.memory_bytes <= budget.memory_bytes {
            return None;
        }

        let mut sizes = Vec::with_capacity(self.rows);
        for unit in &self.units {
            let size = |row: &DecodedRow| (unit.rank(row, window), row.memory_bytes());
            sizes.extend(unit.rows.iter().rev().take(budget.rows).map(size));
        }
        sizes.sort_by_key(|&(rank, _)| rank);

        // At least one entry stays, so every pass makes progress.
        let mut bytes = 0;
        let last = sizes.iter().enumerate().position(|(rows, (_, size))| {
            bytes += size;
            rows >= budget.rows / 2 || bytes >= budget.memory_bytes / 3 * 2
        });
        let end = last.map(|last| sizes[last].0);
        end.inspect(|&end| window.end_at(end));

        for mut unit in std::mem::take(self).units {
            unit.shrink(window);
            self.add(unit, window);
        }
        end
    }
}
