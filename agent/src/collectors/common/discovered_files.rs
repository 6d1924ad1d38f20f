//! What a collector's `discover` function has found on this host.
//!
//! ```text
//! discover ─ add_* ─▶ value files   a column each: the sum of its files
//!                     info metrics  always 1, with the texts of files as labels
//!                     tables        files of many values
//!                     one stateful source
//!                     or, alone, one numbered source
//! ```
//!
//! Columns stand in this order. Discovery may allocate; a reading is one `pread` a file and allocates nothing
//! while the labels stay as they are. What exceeds the collector's budget is left out and counted.

use super::column::column;
use super::column_values::COLUMNS_MAX;
use super::file_format::{FileFormat, TableFile};
use super::stateful::{NumberedSource, StatefulCollector, StatefulSource};
use super::value_file::{InfoMetric, ReadingChanges, ValueFile, ValueFileSpec, ValueFormat};
use crate::kernel::open_file::{FileShape, ReadBuffer};
use std::path::{Path, PathBuf};
use strobe_wire::schema::Column;

/// The files and sources of one collector, with their last values.
#[derive(Debug, Default)]
pub(crate) struct DiscoveredFiles {
    value_files: Vec<ValueFile>,
    infos: Vec<InfoMetric>,
    tables: Vec<TableFile>,
    stateful: Option<StatefulCollector>,
    /// The source from the previous discovery, which is used again if this one asks for a source.
    previous_stateful: Option<StatefulCollector>,
    /// Stays over all discoveries. Its columns and values are asked for directly.
    pub(crate) numbered: Option<Box<dyn NumberedSource>>,
    /// Makes the collector fail even though its other files have values.
    pub(crate) lacks_needed_file: bool,
    /// How many columns were left out because the collector's budget was used up.
    pub(crate) refused: u64,
    /// Counts readings, to find those that include the seldom files.
    readings: u32,
}

impl DiscoveredFiles {
    /// Whether there is no room for another column.
    pub(crate) fn is_full(&self) -> bool {
        DISCOVERED_COLUMNS_MAX <= self.value_files.len() + self.infos.len()
    }

    /// Adds a column that is read from one file, if that file exists.
    pub(crate) fn add_value(&mut self, path: PathBuf, format: ValueFormat, column: Column) {
        if path.exists() {
            self.add_sum(vec![path], format, column);
        }
    }

    /// Adds a column that is the sum of several files.
    pub(crate) fn add_sum(&mut self, paths: Vec<PathBuf>, format: ValueFormat, column: Column) {
        if self.is_full() {
            self.refused += 1;
            return;
        }
        self.value_files.push(ValueFile::new(paths, format, column));
    }

    /// Adds those of `specs` that exist in `dir`, all with the same labels.
    pub(crate) fn add_values(
        &mut self,
        dir: &Path,
        specs: &[ValueFileSpec],
        labels: &[(&str, &str)],
    ) {
        for spec in specs {
            self.add_value(
                dir.join(spec.file),
                spec.format,
                column(spec.metric, labels, spec.kind),
            );
        }
    }

    /// Adds a column that keeps `value` until the next discovery.
    pub(crate) fn add_constant(&mut self, value: u64, column: Column) {
        self.add_sum(Vec::new(), ValueFormat::Constant(value), column);
    }

    /// Adds a column that is always 1. Besides the fixed `labels` it has one for each of `texts`, whose
    /// value is read from that file.
    pub(crate) fn add_info(
        &mut self,
        name: &'static str,
        labels: &[(&'static str, &str)],
        texts: &[(&'static str, PathBuf)],
    ) {
        if self.is_full() {
            self.refused += 1;
            return;
        }
        self.infos.push(InfoMetric::new(name, labels, texts));
    }

    /// Does [`Self::add_info`], and strips a leading `0x` from the texts.
    pub(crate) fn add_info_without_0x(
        &mut self,
        name: &'static str,
        labels: &[(&'static str, &str)],
        texts: &[(&'static str, PathBuf)],
    ) {
        // Nothing is added when the budget is used up, and the last metric is then another one.
        let before = self.infos.len();
        self.add_info(name, labels, texts);
        self.infos.iter_mut().skip(before).for_each(|info| info.strips_0x = true);
    }

    /// Marks what `add` adds as settings that only people change: they are read once in [`SELDOM_READINGS`]
    /// readings.
    pub(crate) fn read_seldom(&mut self, add: impl FnOnce(&mut Self)) {
        let (value_files, infos) = (self.value_files.len(), self.infos.len());
        add(self);
        self.value_files.iter_mut().skip(value_files).for_each(|file| file.is_seldom = true);
        self.infos.iter_mut().skip(infos).for_each(|info| info.is_seldom = true);
    }

    /// Repeats discovery whenever a value that `add` adds has changed.
    pub(crate) fn rediscover_on_change(&mut self, add: impl FnOnce(&mut Self)) {
        let before = self.value_files.len();
        add(self);
        self.value_files.iter_mut().skip(before).for_each(|file| file.is_structural = true);
    }

    /// Adds a file of many values, if it exists. `subject` is handed to the format when it names columns.
    pub(crate) fn add_table(
        &mut self,
        path: PathBuf,
        shape: FileShape,
        format: FileFormat,
        subject: &str,
    ) {
        if !path.exists() {
            return;
        }

        if self.has_room_for_table() {
            self.tables.push(TableFile::new(path, shape, format, subject));
        } else {
            self.refused += 1;
        }
    }

    pub(crate) fn has_room_for_table(&self) -> bool {
        self.tables.len() < TABLES_MAX
    }

    /// Gives the table that was added last a filter of its devices.
    #[cfg(feature = "inputs")]
    pub(crate) fn filter_table(&mut self, filter: super::DeviceFilter) {
        if let Some(table) = self.tables.last_mut() {
            table.values.filter = Some(Box::new(filter));
        }
    }

    /// Adds the collector's one stateful source. `start` is called only if the previous discovery left
    /// none. `columns` names the columns of an entry by its shape and key.
    pub(crate) fn add_stateful(
        &mut self,
        start: impl FnOnce() -> Box<dyn StatefulSource>,
        columns: fn(u8, &[u8]) -> Vec<Column>,
    ) {
        self.stateful = self
            .previous_stateful
            .take()
            .or_else(|| Some(StatefulCollector::new(start(), columns)));
    }

    /// Adds the collector's only source, unless it has that already.
    pub(crate) fn add_numbered(&mut self, start: impl FnOnce() -> Option<Box<dyn NumberedSource>>) {
        self.numbered = self.numbered.take().or_else(start);
    }

    /// Forgets everything but the sources whose counters have to continue.
    pub(crate) fn into_next_discovery(self) -> Self {
        Self { previous_stateful: self.stateful, numbered: self.numbered, ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        let none = self.value_files.is_empty() && self.infos.is_empty() && self.tables.is_empty();
        none && self.stateful.is_none() && self.numbered.is_none()
    }

    /// Whether any column has a value.
    pub(crate) fn has_any(&self) -> bool {
        self.value_files.iter().any(|file| file.value.is_some())
            || !self.infos.is_empty()
            || self.numbered.is_some()
            || self.tables.iter().any(|table| table.values.has_any())
            || self.stateful.as_ref().is_some_and(|stateful| stateful.values.has_any())
    }

    /// All columns, in the order of [`value`](Self::value).
    pub(crate) fn columns(&self) -> Vec<Column> {
        let mut columns: Vec<_> = self.value_files.iter().map(|file| file.column.clone()).collect();
        columns.extend(self.infos.iter().map(InfoMetric::column));
        for table in &self.tables {
            columns.extend(table.columns());
        }
        if let Some(stateful) = &self.stateful {
            columns.extend(stateful.columns());
        }
        columns
    }

    /// The value of column `index` now.
    pub(crate) fn value(&self, index: usize) -> Option<u64> {
        if let Some(file) = self.value_files.get(index) {
            return file.value;
        }

        // Each kind of source takes its share of the index, in the order of the columns.
        let mut index = index - self.value_files.len();
        if index < self.infos.len() {
            return Some(1);
        }
        index -= self.infos.len();

        // There may be thousands of tables, and this runs for each of their columns.
        let at = self.tables.partition_point(|table| table.first_column <= index);
        if let Some(table) = at.checked_sub(1).and_then(|at| self.tables.get(at)) {
            index -= table.first_column;
            if index < table.values.width() {
                return table.values.value(index);
            }
            index -= table.values.width();
        }
        self.stateful.as_ref()?.values.value(index)
    }

    /// Columns left out because there are too many.
    pub(crate) fn refused(&self) -> u64 {
        let tables = self.tables.iter().map(|table| &table.values);
        let all_values = tables.chain(self.stateful.as_ref().map(|stateful| &stateful.values));
        let numbered = self.numbered.as_ref().map_or(0, |source| source.refused());
        self.refused + numbered + all_values.map(|values| values.refused()).sum::<u64>()
    }

    /// Reads every file once.
    pub(crate) fn read(&mut self, now_ns: u64, buffer: &mut ReadBuffer) -> ReadingChanges {
        let mut changes = ReadingChanges { relabelled: self.read_tables(buffer), gone: false };
        changes.relabelled |= self.stateful.as_mut().is_some_and(|stateful| stateful.read(now_ns));
        changes.relabelled |= self.numbered.as_mut().is_some_and(|source| source.read(now_ns));

        // The first reading after a discovery includes everything.
        let all = self.readings.is_multiple_of(SELDOM_READINGS);
        let is_first = self.readings == 0;
        self.readings = self.readings.wrapping_add(1);
        for file in self.value_files.iter_mut().filter(|file| all || !file.is_seldom) {
            let before = file.value;
            file.read(buffer, &mut changes);
            changes.gone |= file.is_structural && !is_first && file.value != before;
        }
        for info in self.infos.iter_mut().filter(|info| all || !info.is_seldom) {
            info.read(buffer, &mut changes);
        }
        changes
    }

    /// Reads the tables, and drops those that come after the last column with room. Returns whether the set of
    /// columns has changed.
    fn read_tables(&mut self, buffer: &mut ReadBuffer) -> bool {
        let mut has_changed = false;
        let mut columns = 0;
        let mut tables = self.tables.iter_mut();
        while let Some(table) = tables.next() {
            has_changed |= table.read(buffer);
            table.first_column = columns;
            columns += table.values.width();

            let unread = tables.len();
            if TABLE_COLUMNS_MAX <= columns && 0 < unread {
                // Where there are so many, they are all alike.
                self.refused += (unread * table.values.width()) as u64;
                self.tables.truncate(self.tables.len() - unread);
                return true;
            }
        }
        has_changed
    }
}

/// The most value files and info metrics of one collector.
pub(crate) const DISCOVERED_COLUMNS_MAX: usize =
    if cfg!(feature = "small") { 1600 } else { 12_800 };
/// The most columns of one collector's tables together. With all of [`COLUMNS_MAX`], ZFS datasets would take 50 MB of the
/// 64 that the agent's unit allows.
const TABLE_COLUMNS_MAX: usize = COLUMNS_MAX / 8 * 5;
/// The most tables of one collector: as many ZFS datasets as have room for their six columns.
const TABLES_MAX: usize = TABLE_COLUMNS_MAX / 6;
/// One in this many readings includes the files that seldom change.
const SELDOM_READINGS: u32 = 4;
