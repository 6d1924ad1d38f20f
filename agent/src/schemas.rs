//! The schemas of the frames in the ring. The sampler publishes one when a section's columns change, and
//! the uplink looks it up before the first frame that uses it. The lock is taken only at those two moments.
//!
//! Each section's current schema is always kept. A replaced schema is kept while the ring may hold rows of
//! it, up to `NEEDED_COLUMNS_MAX` columns of about 160 bytes each. Because sets of columns come back,
//! further ones are kept up to `OUTGROWN_COLUMNS_MAX` columns and `SCHEMAS_MAX` schemas. The oldest is
//! evicted first.
//!
//! The agent keeps the schemas of large sections packed. A container's columns would take 1 KB each.

use crate::ring::RingMarks;
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use strobe_wire::ids::SchemaId;
use strobe_wire::message::packed_schema::{pack, unpack};
use strobe_wire::message::{ControlMessage, encode};
use strobe_wire::schema::Schema;

/// The table of schemas by id, shared between threads.
#[derive(Debug, Default)]
pub struct SchemaTableState {
    schemas: Mutex<VecDeque<SchemaEntry>>,
    /// The progress of the ring that the rows go to.
    marks: Option<RingMarks>,
    /// Whether rows are only sealed. They may then lack their columns, and have stale markers among their values.
    pub(crate) has_sealed_rows: bool,
}

#[derive(Clone, Debug)]
struct SchemaEntry {
    id: SchemaId,
    /// Without columns if it is packed.
    schema: Arc<Schema>,
    packed: Option<Bytes>,
    /// Set once the schema is replaced: only tickets below this may hold rows of it.
    until: Option<u64>,
}

impl SchemaTableState {
    /// Creates an empty table for rows that do not go into a ring.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty table for rows that go into `ring`.
    #[must_use]
    pub fn of(ring: RingMarks) -> Self {
        Self { marks: Some(ring), ..Self::default() }
    }

    /// Like [`Self::of`], for rows that are only sealed. See [`Self::publish_large`].
    pub(crate) fn of_sealed_rows(ring: RingMarks) -> Self {
        Self { has_sealed_rows: true, ..Self::of(ring) }
    }

    /// Like [`Self::publish`], for a part of a large section. If rows are only sealed, it takes the columns away.
    pub(crate) fn publish_large(&self, schema: &mut Arc<Schema>) -> SchemaId {
        let (id, packed) = (schema.id(), self.has_sealed_rows.then(|| pack(schema)));
        if packed.is_some() {
            *schema = Arc::new(Schema { section: schema.section.clone(), columns: Vec::new() });
        }
        self.insert(id, schema, packed);
        id
    }

    /// Makes `schema` the current one of its section. Returns its id.
    pub fn publish(&self, schema: &Arc<Schema>) -> SchemaId {
        let id = schema.id();
        self.put(id, schema);
        id
    }

    /// Like [`Self::publish`], for a schema whose id is already computed.
    pub fn put(&self, id: SchemaId, schema: &Arc<Schema>) {
        self.insert(id, schema, None);
    }

    fn insert(&self, id: SchemaId, schema: &Arc<Schema>, packed: Option<Bytes>) {
        let claimed = self.marks.as_ref().map_or(0, |ring| ring.claimed() + QUEUED_MAX);

        // Without a ring, no replaced schema is ever needed.
        let released = self.marks.as_ref().map_or(u64::MAX, RingMarks::released);

        // A schema that returns moves to the back, which keeps the list in order of eviction.
        let mut schemas = self.lock();
        schemas.retain(|entry| entry.id != id);
        for entry in schemas.iter_mut().filter(|entry| entry.until.is_none()) {
            if entry.schema.section == schema.section {
                entry.until = Some(claimed);
            }
        }
        schemas.push_back(SchemaEntry { id, schema: Arc::clone(schema), packed, until: None });

        while let Some(at) = next_to_evict(&schemas, released) {
            schemas.remove(at);
        }
    }

    /// Looks up a schema by its id.
    #[must_use]
    pub fn schema(&self, id: SchemaId) -> Option<Arc<Schema>> {
        let SchemaEntry { schema, packed, .. } = self.find(id)?;
        packed.map_or(Some(schema), |message| unpack(&message).map(Arc::new))
    }

    /// Returns a schema as a message. Other programs than the agent may send it to any broker, so they get a plain one.
    pub(crate) fn message(&self, id: SchemaId) -> Option<Bytes> {
        let SchemaEntry { schema, packed, .. } = self.find(id)?;

        // The small build has few columns, and saves the code.
        Some(packed.unwrap_or_else(|| match self.has_sealed_rows && cfg!(not(feature = "small")) {
            true => pack(&schema),
            false => encode(&ControlMessage::Schema(Schema::clone(&schema))),
        }))
    }

    fn find(&self, id: SchemaId) -> Option<SchemaEntry> {
        self.lock().iter().find(|entry| entry.id == id).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<SchemaEntry>> {
        // Nothing under the lock leaves the list half-changed.
        self.schemas.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SchemaEntry {
    fn size_in_columns(&self) -> usize {
        self.schema.columns.len() + self.packed.as_ref().map_or(0, Bytes::len) / COLUMN_BYTES
    }
}

/// Returns the index of the entry to evict, if a bound is exceeded.
fn next_to_evict(schemas: &VecDeque<SchemaEntry>, released: u64) -> Option<usize> {
    let of = |needed: bool| {
        let is = move |entry: &SchemaEntry| {
            entry.until.is_some_and(|until| (released < until) == needed)
        };
        let columns = schemas.iter().filter(move |entry| is(entry));
        let columns: usize = columns.map(SchemaEntry::size_in_columns).sum();
        (columns, schemas.iter().position(is))
    };

    let ((needed, first_needed), (outgrown, first)) = (of(true), of(false));
    let former = schemas.iter().filter(|entry| entry.until.is_some()).count();
    if NEEDED_COLUMNS_MAX < needed {
        first_needed
    } else if OUTGROWN_COLUMNS_MAX < outgrown || SCHEMAS_MAX < former || ALL_MAX < schemas.len() {
        // If no unneeded schema is left, a needed one has to go, or even one in use.
        first.or(first_needed).or(Some(0))
    } else {
        None
    }
}

/// What an ordinary column takes in memory.
const COLUMN_BYTES: usize = 160;
/// The limit on replaced schemas.
const SCHEMAS_MAX: usize = 512;
/// The limit including those in use, of which a large machine has about a hundred.
const ALL_MAX: usize = 8 * SCHEMAS_MAX;
/// For sets of columns that come back: some minutes of a family that changes every ten seconds.
const OUTGROWN_COLUMNS_MAX: usize = 8192;
/// For rows that wait: 5 MiB, or 1.3 in the small build. It is reached if columns change every second while
/// no broker answers.
#[cfg(not(feature = "small"))]
const NEEDED_COLUMNS_MAX: usize = 32_768;
#[cfg(feature = "small")]
const NEEDED_COLUMNS_MAX: usize = 8192;
/// Rows of inputs that are still on their way to the ring.
const QUEUED_MAX: u64 = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ring::FrameRing;
    use strobe_wire::schema::{Column, ColumnKind, Labels};

    #[test]
    fn churn_in_one_section_keeps_the_others() {
        let table = SchemaTableState::new();
        let schema = |section: &str, device: usize| {
            let device = device.to_string();
            let labels = Labels::of(&[("device", &device)]);
            let columns = vec![Column { name: "x".to_owned(), labels, kind: ColumnKind::Float }];
            Arc::new(Schema { section: section.to_owned(), columns })
        };
        let host = table.publish(&schema("host", 0));
        let first = table.publish(&schema("net", 0));
        let last = (1..=SCHEMAS_MAX + 1).map(|n| table.publish(&schema("net", n))).last().unwrap();
        assert!(table.schema(host).is_some() && table.schema(last).is_some());
        assert!(table.schema(first).is_none());
        assert_eq!(table.lock().len(), SCHEMAS_MAX + 2);
    }

    /// A bound on the number of sets alone is too loose for a family of hundreds of columns that changes every ten seconds.
    #[test]
    fn what_is_outgrown_is_bounded_by_its_columns() {
        let region =
            hugepage_config::MemoryRegion::map(4 * 4096, hugepage_config::WantedPages::Plain)
                .unwrap();
        let FrameRing { mut writer, mut reader } = FrameRing::new(4, region).unwrap();
        let table = SchemaTableState::of(writer.marks());
        let schema = |number: usize| {
            let number = number.to_string();
            let column = |at: usize| {
                let labels = Labels::of(&[("at", &at.to_string()), ("set", &number)]);
                Column { name: "x".to_owned(), labels, kind: ColumnKind::Float }
            };
            let columns = (0..400).map(column).collect();
            Arc::new(Schema { section: "cgroup".to_owned(), columns })
        };
        let ids: Vec<_> = (0..100).map(|number| table.publish(&schema(number))).collect();
        let kept = || ids.iter().filter(|id| table.schema(**id).is_some()).count();
        // Rows of them may wait ...
        assert_eq!(kept(), 1 + NEEDED_COLUMNS_MAX / 400);
        // ... and do not any more once the ring has come so far.
        for _ in 0..QUEUED_MAX {
            writer.claim().unwrap().publish(1);
            let ticket = reader.next().unwrap().ticket();
            reader.release(ticket);
        }
        table.publish(&schema(99));
        assert_eq!(kept(), 1 + OUTGROWN_COLUMNS_MAX / 400);
        assert!(table.schema(ids[99]).is_some() && table.schema(ids[80]).is_some());
    }
}
