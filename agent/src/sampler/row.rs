//! What goes into a tick and what comes out of it.

use std::sync::Arc;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;

/// The time of a tick, by both clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TickTime {
    /// Wall time in ns since the epoch.
    pub wall_ns: i64,
    /// Time since the machine started in ns.
    pub boottime_ns: u64,
}

/// One section's values of one tick.
#[derive(Clone, Copy, Debug)]
pub struct SectionRow<'a> {
    /// The section's name and columns.
    pub schema: &'a Arc<Schema>,
    /// The id under which that schema is published.
    pub id: SchemaId,
    /// 64 bits a column; 0 where it has no value.
    pub values: &'a [u64],
    /// Bit `i % 8` of byte `i / 8` is set where column `i` has a value.
    pub valid: &'a [u8],
    /// An anomaly score for each column, or empty if the row is not scored ([`strobe_wire::score`]).
    pub scores: &'a [u8],
}
