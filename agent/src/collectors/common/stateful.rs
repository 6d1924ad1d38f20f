//! Sources that are more than a parser of one file: they make system calls, hold sockets, or keep counters.
//!
//! No trait here requires `Debug`, because a vtable would link every implementation's into the binary. The
//! other bounds are the auto traits of the public sampler, which owns the sources.

use super::column_values::{ColumnValues, VanishPolicy};
use crate::kernel::open_file::ReadBuffer;
use crate::kernel::uname::Uname;
use std::fmt;
use std::time::Duration;
use strobe_wire::schema::Column;

/// A source that is read on its collector's interval. Its state survives repeated discovery.
pub(crate) trait StatefulSource: Send + Sync {
    /// Takes a reading and keeps it. `now_ns` is the time since boot.
    fn read(&mut self, now_ns: u64);

    /// Puts the last reading. Called after [`Self::read`], and a second time if the set of entries has changed.
    fn put(&mut self, out: &mut ColumnValues);
}

/// A source with so many labels that its columns must not be named all at once. It numbers its series instead,
/// and finds each by the index of a member and an index within that.
#[cfg_attr(feature = "small", expect(dead_code, reason = "the small build has no such source"))]
pub(crate) trait NumberedSource: Send + Sync {
    /// Returns whether there is anything to read, before the first reading. Must not block.
    fn has_any(&mut self, now_ns: u64) -> bool;

    /// Takes a reading and keeps it. Returns whether its series, or their places, have changed.
    fn read(&mut self, now_ns: u64) -> bool;

    /// Visits the number of each series, which is below 2^56 and never reused, with its member and index.
    fn for_each_series(&self, visit: &mut dyn FnMut(u64, usize, usize));

    fn column(&self, member: usize, index: usize) -> Option<Column>;

    fn value(&self, member: usize, index: usize) -> Option<u64>;

    /// How much the last reading had no room for.
    fn refused(&self) -> u64;
}

/// A [`StatefulSource`] with the values of its last reading.
pub(super) struct StatefulCollector {
    source: Box<dyn StatefulSource>,
    columns: fn(u8, &[u8]) -> Vec<Column>,
    pub(super) values: ColumnValues,
}

/// A source that the sampler's thread polls at every tick.
pub(crate) trait PolledSource: Send + Sync {
    /// Updates `out` if there is something new. Must not block.
    fn poll(&mut self, tick: &mut PollContext<'_>, out: &mut ColumnValues) -> PollOutcome;

    /// Names the columns of the entry that was put under `key`.
    fn columns(&self, key: &[u8], uname: &Uname) -> Vec<Column>;

    /// Starts its background work and waits for it, so that the next poll has values.
    fn settle(&mut self, _now_ns: u64, _buffer: &mut ReadBuffer, _timeout: Duration) {}

    /// Counts the events, other than a new set of columns, at which it had to allocate.
    fn changes(&self) -> u64 {
        0
    }
}

/// What the sampler lends to a [`PolledSource`].
#[derive(Debug)]
pub(crate) struct PollContext<'a> {
    pub(crate) wall_ns: i64,
    pub(crate) boottime_ns: u64,
    /// Whether the host's [`Uname`] has changed in this tick.
    pub(crate) is_renamed: bool,
    pub(crate) buffer: &'a mut ReadBuffer,
}

/// The result of one poll.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PollOutcome {
    pub(crate) columns_changed: bool,
    /// Whether its section has a row in this tick. Only a source with a section of its own may say no.
    pub(crate) has_row: bool,
    pub(crate) succeeded: bool,
    /// Its share of `strobe_sampler_mounts_hung`.
    pub(crate) mounts_hung: u64,
}

impl StatefulCollector {
    pub(super) fn new(
        source: Box<dyn StatefulSource>,
        columns: fn(u8, &[u8]) -> Vec<Column>,
    ) -> Self {
        Self { source, columns, values: ColumnValues::new(VanishPolicy::RemoveColumns) }
    }

    /// Reads the source. Returns whether its set of columns has changed.
    pub(super) fn read(&mut self, now_ns: u64) -> bool {
        self.source.read(now_ns);
        self.values.fill(|out| self.source.put(out))
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = Column> {
        self.values.entries().iter().flat_map(|entry| (self.columns)(entry.shape, &entry.key))
    }
}

impl PollOutcome {
    /// The outcome of a poll that has put its values.
    pub(crate) fn ready(columns_changed: bool) -> Self {
        Self { columns_changed, has_row: true, succeeded: true, mounts_hung: 0 }
    }
}

impl fmt::Debug for StatefulCollector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatefulCollector").field("values", &self.values).finish_non_exhaustive()
    }
}

impl fmt::Debug for dyn NumberedSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NumberedSource")
    }
}

impl fmt::Debug for dyn PolledSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PolledSource")
    }
}
