//! The columns of one source and their current values.
//!
//! A parser goes through a file and calls [`ColumnValues::put`] for each entry that it finds: a core, a
//! disk, a line of meminfo. While the entries stay the same, that call compares one key and stores
//! numbers, without allocating or hashing. When an entry appears or goes, the file is parsed a second
//! time in learning mode, which may allocate. [`ColumnValues::fill`] makes these calls in the right
//! order.
//!
//! ```text
//! entries  [0: "cpu0" columns 0..10] [1: "cpu1" columns 10..20] …      cursor → the one expected
//! values   [ 0 1 2 … 9 | 10 11 … 19 | … ]     valid [ … ]
//! ```
//!
//! Entries beyond [`COLUMNS_MAX`] columns are refused and counted.

#[cfg(feature = "inputs")]
use super::device_filter::DeviceFilter;
use crate::kernel::field_positions::FieldPositions;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use strobe_wire::limits::SECTION_COLUMNS_MAX;

/// The columns of one source.
#[derive(Debug)]
pub(crate) struct ColumnValues {
    /// A parser's memory of where the wanted fields stand (`netstat`).
    pub(crate) field_positions: FieldPositions,
    /// Set by a parser that needs only so many bytes from the start of its file (`vmstat`).
    pub(crate) wanted_bytes: usize,
    /// A parser's memory of the most rows that its file has had (`softnet`).
    pub(crate) rows_max: usize,
    /// Answers [`Self::admits`].
    #[cfg(feature = "inputs")]
    pub(crate) filter: Option<Box<DeviceFilter>>,
    /// How many devices this reading has left out that would be reported by default.
    pub(crate) excluded: usize,
    entries: Vec<ColumnEntry>,
    index: EntryIndex,
    values: Vec<u64>,
    valid: Vec<bool>,
    /// `Some` in learning mode: the entries from before, so that [`CounterRepair::Cpu`] can continue
    /// them.
    previous: Option<PreviousEntries>,
    /// The entry that is expected next.
    cursor: usize,
    /// How many known entries this reading has put.
    seen: usize,
    has_unknown: bool,
    refused: u64,
    vanish: VanishPolicy,
}

/// Finds entries that are not put in the expected order.
#[derive(Debug, Default)]
struct EntryIndex {
    hasher: RandomState,
    /// The position of the first entry with each hash.
    by_hash: HashMap<u64, usize>,
}

/// What identifies an entry.
#[derive(Clone, Copy, Hash)]
struct EntryId<'k> {
    shape: u8,
    count: usize,
    key: &'k [u8],
}

/// The entries and values from before learning began.
#[derive(Debug, Default)]
struct PreviousEntries {
    entries: Vec<ColumnEntry>,
    index: EntryIndex,
    values: Vec<u64>,
}

/// One thing that a file reports on, with a run of columns.
#[derive(Clone, Debug)]
pub(crate) struct ColumnEntry {
    /// Tells apart the kinds of entry of one source; 0 if there is only one.
    pub(crate) shape: u8,
    /// Its name in the file.
    pub(crate) key: Box<[u8]>,
    first: usize,
    /// How many columns it has.
    pub(crate) count: usize,
}

/// What becomes of an entry that the file no longer has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum VanishPolicy {
    /// Its columns stay, without values.
    KeepColumns,
    /// Its columns go: the section gets a new schema.
    RemoveColumns,
}

/// What happens to a counter that steps back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CounterRepair {
    /// It is taken as it is.
    None,
    /// As node_exporter does for a core: the old value stays, unless `idle` fell by at least three
    /// seconds, which means that the core was offline.
    Cpu {
        /// Which column is `idle`.
        idle: usize,
    },
}

/// Whether a reading found the known set of entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ParseOutcome {
    /// The same columns as before.
    Same,
    /// Parse again between [`ColumnValues::begin_learning`] and [`ColumnValues::end_learning`].
    Changed,
}

impl ColumnValues {
    pub(crate) fn new(vanish: VanishPolicy) -> Self {
        Self {
            field_positions: FieldPositions::default(),
            wanted_bytes: 0,
            rows_max: 0,
            #[cfg(feature = "inputs")]
            filter: None,
            excluded: 0,
            entries: Vec::new(),
            index: EntryIndex::default(),
            values: Vec::new(),
            valid: Vec::new(),
            previous: None,
            cursor: 0,
            seen: 0,
            has_unknown: false,
            refused: 0,
            vanish,
        }
    }

    #[cfg(feature = "inputs")]
    pub(crate) fn filtered(self, filter: Option<DeviceFilter>) -> Self {
        Self { filter: filter.map(Box::new), ..self }
    }

    /// Replaces all values by what `put_all` puts, which runs a second time, in learning mode, if the set of
    /// entries has changed. Returns whether it has.
    pub(crate) fn fill(&mut self, mut put_all: impl FnMut(&mut Self)) -> bool {
        self.begin();
        put_all(self);

        let changed = self.end() == ParseOutcome::Changed;
        if changed {
            self.begin_learning();
            put_all(self);
            #[cfg(feature = "inputs")]
            if 0 < self.refused && self.filter.is_some() {
                self.learn_physical_first(&mut put_all);
            }
            self.end_learning();
        }
        changed
    }

    /// Returns whether a parser should put the device `name`.
    #[cfg_attr(not(feature = "inputs"), expect(unused_variables, reason = "there is no filter"))]
    pub(crate) fn admits(&mut self, name: &[u8], by_default: bool) -> bool {
        #[cfg(feature = "inputs")]
        if let Some(filter) = &mut self.filter {
            let is_admitted = filter.admits(name, by_default);
            self.excluded += usize::from(by_default && !is_admitted);
            return is_admitted;
        }
        by_default
    }

    /// Learns the entries again, so that it is the virtual devices which have no room.
    #[cfg(feature = "inputs")]
    fn learn_physical_first(&mut self, put_all: &mut dyn FnMut(&mut Self)) {
        self.begin_learning();
        for is_first_pass in [true, false] {
            self.filter.iter_mut().for_each(|filter| filter.wants_physical_only = is_first_pass);
            self.begin();
            put_all(self);
        }
    }

    /// Does [`Self::fill`] for a source that has a single entry.
    pub(crate) fn fill_single(&mut self, values: &[Option<u64>]) -> bool {
        self.fill(|out| out.put(0, b"", values, CounterRepair::None))
    }

    /// Starts a reading, in which no column has a value yet.
    pub(crate) fn begin(&mut self) {
        self.valid.fill(false);
        self.cursor = 0;
        self.seen = 0;
        self.excluded = 0;
        self.has_unknown = false;
        self.refused = 0;
    }

    /// Stores the values of the entry `key`; `None` is a column without a value. `shape` and `key` are
    /// handed back to the collector when it has to name the columns.
    pub(crate) fn put(
        &mut self,
        shape: u8,
        key: &[u8],
        values: &[Option<u64>],
        repair: CounterRepair,
    ) {
        let Some(index) = self.find(shape, key, values.len()) else {
            self.add(shape, key, values, repair);
            return;
        };

        // Files keep their order, so the following entry is most likely put next.
        self.cursor = index + 1;
        self.seen += 1;
        if let Some(entry) = self.entries.get(index) {
            self.store(entry.first, values, repair);
        }
    }

    /// Returns the entry that is expected next, if it has a single column. A parser that recognises its
    /// key can call [`Self::put_expected`] and save the search.
    pub(crate) fn expected(&self) -> Option<&ColumnEntry> {
        self.entries.get(self.cursor).filter(|entry| entry.count == 1)
    }

    /// Stores the value of the entry that [`Self::expected`] returned.
    pub(crate) fn put_expected(&mut self, value: Option<u64>) {
        let Some(entry) = self.entries.get(self.cursor) else { return };
        let first = entry.first;
        self.cursor += 1;
        self.seen += 1;
        self.store(first, &[value], CounterRepair::None);
    }

    /// Ends a reading.
    pub(crate) fn end(&self) -> ParseOutcome {
        let gone = self.vanish == VanishPolicy::RemoveColumns && self.seen < self.entries.len();
        if self.has_unknown || gone { ParseOutcome::Changed } else { ParseOutcome::Same }
    }

    /// Starts a reading in which unknown entries are added.
    pub(crate) fn begin_learning(&mut self) {
        // Entries that have gone are removed by starting from none.
        self.previous = Some(if self.vanish == VanishPolicy::RemoveColumns {
            self.valid.clear();
            PreviousEntries {
                entries: std::mem::take(&mut self.entries),
                index: std::mem::take(&mut self.index),
                values: std::mem::take(&mut self.values),
            }
        } else {
            PreviousEntries::default()
        });
        self.begin();
    }

    /// Ends the reading that [`Self::begin_learning`] started.
    pub(crate) fn end_learning(&mut self) {
        self.previous = None;
        self.has_unknown = false;
    }

    pub(crate) fn entries(&self) -> &[ColumnEntry] {
        &self.entries
    }

    /// Returns an entry's values. A column without a value shows the last one that it had.
    #[cfg(not(feature = "small"))]
    pub(crate) fn entry_values(&self, shape: u8, key: &[u8]) -> Option<&[u64]> {
        let is = |entry: &&ColumnEntry| entry.shape == shape && *entry.key == *key;
        let entry = self.entries.iter().find(is)?;
        self.values.get(entry.first..entry.first + entry.count)
    }

    /// How many columns there are.
    pub(crate) fn width(&self) -> usize {
        self.values.len()
    }

    /// The value of column `index` now.
    pub(crate) fn value(&self, index: usize) -> Option<u64> {
        let valid = self.valid.get(index).copied().unwrap_or(false);
        self.values.get(index).copied().filter(|_| valid)
    }

    /// Returns whether the last reading found every known entry.
    pub(crate) fn has_all(&self) -> bool {
        !self.entries.is_empty() && self.seen == self.entries.len()
    }

    /// Whether the last reading found anything at all.
    pub(crate) fn has_any(&self) -> bool {
        0 < self.seen + self.excluded
    }

    /// Counts something in the file that had to be left out.
    pub(crate) fn refuse(&mut self) {
        self.refused = self.refused.saturating_add(1);
    }

    /// Returns how many entries the last reading left out, for lack of room or for too long a key.
    pub(crate) fn refused(&self) -> u64 {
        self.refused
    }

    fn find(&self, shape: u8, key: &[u8], count: usize) -> Option<usize> {
        let id = EntryId { shape, count, key };
        if self.entries.get(self.cursor).is_some_and(|entry| entry.is(id)) {
            return Some(self.cursor);
        }

        // If only a few entries are missing, this one is close ahead, and hashing is not needed.
        let near = self.entries.iter().skip(self.cursor).take(NEAR_ENTRIES).position(|e| e.is(id));
        let indexed = || self.index.find(id);
        let found = near.map(|at| at + self.cursor).or_else(indexed)?;

        // The index knows only hashes, which may collide.
        self.entries.get(found).is_some_and(|entry| entry.is(id)).then_some(found)
    }

    fn add(&mut self, shape: u8, key: &[u8], values: &[Option<u64>], repair: CounterRepair) {
        // This comes first: an entry that can never fit must not cause learning at every reading.
        if COLUMNS_MAX < self.values.len() + values.len() || KEY_BYTES_MAX < key.len() {
            self.refuse();
            return;
        }

        // Adding allocates, so outside learning mode the entry is only noted.
        let Some(previous) = &self.previous else {
            self.has_unknown = true;
            return;
        };

        // An entry that existed before starts from its old values, which the repair compares with.
        let first = self.values.len();
        match previous.values_of(shape, key, values.len()) {
            Some(before) => self.values.extend_from_slice(before),
            None => self.values.resize(first + values.len(), 0),
        }
        self.valid.resize(self.values.len(), false);

        self.index.add(EntryId { shape, count: values.len(), key }, self.entries.len());
        self.entries.push(ColumnEntry { shape, key: key.into(), first, count: values.len() });
        self.cursor = self.entries.len();
        self.seen += 1;
        self.store(first, values, repair);
    }

    fn store(&mut self, first: usize, found: &[Option<u64>], repair: CounterRepair) {
        let range = first..first + found.len();
        let (Some(values), Some(valid)) =
            (self.values.get_mut(range.clone()), self.valid.get_mut(range))
        else {
            return;
        };

        let never_decreases = match repair {
            CounterRepair::None => false,
            CounterRepair::Cpu { idle } => {
                match (values.get(idle), found.get(idle).copied().flatten()) {
                    (Some(before), Some(now)) => before.saturating_sub(now) < IDLE_RESET_TICKS,
                    _ => true,
                }
            }
        };

        // A column without a value keeps its old number, for the next repair.
        for ((value, valid), found) in values.iter_mut().zip(valid).zip(found) {
            if let Some(found) = *found {
                *value = if never_decreases { found.max(*value) } else { found };
                *valid = true;
            }
        }
    }
}

impl ColumnEntry {
    fn is(&self, EntryId { shape, count, key }: EntryId<'_>) -> bool {
        self.shape == shape && self.count == count && *self.key == *key
    }
}

impl EntryIndex {
    fn add(&mut self, id: EntryId<'_>, place: usize) {
        self.by_hash.entry(self.hasher.hash_one(id)).or_insert(place);
    }

    fn find(&self, id: EntryId<'_>) -> Option<usize> {
        self.by_hash.get(&self.hasher.hash_one(id)).copied()
    }
}

impl PreviousEntries {
    fn values_of(&self, shape: u8, key: &[u8], count: usize) -> Option<&[u64]> {
        let id = EntryId { shape, count, key };
        let entry = self.entries.get(self.index.find(id)?).filter(|entry| entry.is(id))?;
        self.values.get(entry.first..entry.first + entry.count)
    }
}

/// The most columns of one source: enough for the cores of the largest machine, and for large text files.
pub(crate) const COLUMNS_MAX: usize = PARTS_MAX * SECTION_COLUMNS_MAX;
/// The most full parts that a section's columns may fill.
pub(crate) const PARTS_MAX: usize = if cfg!(feature = "small") { 16 } else { 128 };
/// How many entries after the cursor are compared before the index is asked.
const NEAR_ENTRIES: usize = 8;
/// A mount's key is its device, mount point and type: two paths at most.
const KEY_BYTES_MAX: usize = 2 * 4096 + 256;
/// Three seconds, as in node_exporter's `jumpBackSeconds`.
const IDLE_RESET_TICKS: u64 = 300;

#[cfg(test)]
mod tests {
    use super::*;

    fn read(out: &mut ColumnValues, things: &[(&str, u64)]) -> ParseOutcome {
        let put = |out: &mut ColumnValues| {
            for (key, value) in things {
                out.put(0, key.as_bytes(), &[Some(*value)], CounterRepair::None);
            }
        };
        out.begin();
        put(out);
        let outcome = out.end();
        if outcome == ParseOutcome::Changed {
            out.begin_learning();
            put(out);
            out.end_learning();
        }
        outcome
    }

    fn now(out: &ColumnValues) -> Vec<Option<u64>> {
        (0..out.width()).map(|index| out.value(index)).collect()
    }

    #[test]
    fn a_set_that_changes_gets_new_columns() {
        let mut out = ColumnValues::new(VanishPolicy::RemoveColumns);
        assert_eq!(read(&mut out, &[("a", 1), ("b", 2)]), ParseOutcome::Changed);
        assert_eq!(read(&mut out, &[("a", 3), ("b", 4)]), ParseOutcome::Same);
        assert_eq!(read(&mut out, &[("b", 5), ("a", 6)]), ParseOutcome::Same);
        assert_eq!(now(&out), [Some(6), Some(5)]);
        assert_eq!(read(&mut out, &[("b", 7)]), ParseOutcome::Changed);
        assert_eq!(now(&out), [Some(7)]);
        assert_eq!(read(&mut out, &[("b", 7), ("c", 1)]), ParseOutcome::Changed);
        assert_eq!(now(&out), [Some(7), Some(1)]);
    }

    #[test]
    fn a_line_that_is_missing_is_invalid_and_its_column_stays() {
        let mut out = ColumnValues::new(VanishPolicy::KeepColumns);
        read(&mut out, &[("a", 1), ("b", 2)]);
        assert_eq!(read(&mut out, &[("b", 3)]), ParseOutcome::Same);
        assert_eq!(now(&out), [None, Some(3)]);
        assert_eq!(read(&mut out, &[("b", 3), ("c", 4)]), ParseOutcome::Changed);
        assert_eq!(now(&out), [None, Some(3), Some(4)]);
    }

    #[test]
    fn a_full_sheet_refuses_and_does_not_learn_for_ever() {
        let mut out = ColumnValues::new(VanishPolicy::RemoveColumns);
        let keys: Vec<String> = (0..COLUMNS_MAX + 5).map(|n| n.to_string()).collect();
        let things: Vec<_> = keys.iter().map(|key| (key.as_str(), 1)).collect();
        assert_eq!(read(&mut out, &things), ParseOutcome::Changed);
        assert_eq!((out.width(), out.refused()), (COLUMNS_MAX, 5));
        assert_eq!(read(&mut out, &things), ParseOutcome::Same);
    }

    /// Idle and iowait step back on live kernels (node_exporter issue 1903). `rate()` would see a reset
    /// worth the whole uptime.
    #[test]
    fn a_core_whose_idle_steps_back_keeps_its_value_unless_it_was_away() {
        let mut out = ColumnValues::new(VanishPolicy::RemoveColumns);
        let mut step = |idle: u64, user: u64| {
            for learning in [false, true] {
                if learning {
                    out.begin_learning();
                } else {
                    out.begin();
                }
                out.put(0, b"0", &[Some(user), Some(idle)], CounterRepair::Cpu { idle: 1 });
                if learning {
                    out.end_learning();
                } else if out.end() == ParseOutcome::Same {
                    break;
                }
            }
            (out.value(1), out.value(0))
        };
        assert_eq!(step(1000, 50), (Some(1000), Some(50)));
        assert_eq!(step(999, 49), (Some(1000), Some(50)));
        assert_eq!(step(701, 51), (Some(1000), Some(51)));
        assert_eq!(step(700, 3), (Some(700), Some(3)));
    }
}
