//! The schemas that the live view knows.
//!
//! A host's list of processes is a new schema whenever one of them ends. Once they add up, those are dropped
//! that have had no rows for a while. The broker announces such a schema again if its rows return.

use super::host::KnownSchema;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;

#[derive(Debug, Default)]
pub(super) struct SchemaTable {
    schemas: HashMap<SchemaId, TableEntry>,
    bytes: usize,
    /// How many bytes the last eviction has left.
    bytes_kept: usize,
}

#[derive(Debug)]
struct TableEntry {
    known: Arc<KnownSchema>,
    /// When it was last announced, or had a row.
    used_ms: i64,
    bytes: usize,
}

impl SchemaTable {
    pub(super) fn len(&self) -> usize {
        self.schemas.len()
    }

    /// Returns a schema, and notes that it is in use.
    pub(super) fn touch(&mut self, id: SchemaId, now_ms: i64) -> Option<&Arc<KnownSchema>> {
        let entry = self.schemas.get_mut(&id)?;
        entry.used_ms = now_ms;
        Some(&entry.known)
    }

    /// Adds a schema that is not known yet.
    pub(super) fn insert(&mut self, id: SchemaId, schema: Arc<Schema>, now_ms: i64) {
        let bytes = strobe_broker::schema_bytes(&schema);
        self.bytes += bytes;
        let known = Arc::new(KnownSchema::new(schema));
        self.schemas.insert(id, TableEntry { known, used_ms: now_ms, bytes });
    }

    /// Whether enough has been added to pay for an eviction, which walks all hosts and schemas.
    pub(super) fn has_grown(&self) -> bool {
        self.bytes_kept + BYTES_PER_EVICTION.max(self.bytes_kept / 8) < self.bytes
    }

    /// Evicts the schemas that are not `current`, and have not been used for `idle_ms` or exceed
    /// [`FORMER_BYTES_MAX`].
    pub(super) fn evict(&mut self, current: &BTreeSet<SchemaId>, now_ms: i64, idle_ms: u64) {
        self.schemas
            .retain(|id, entry| current.contains(id) || now_ms.abs_diff(entry.used_ms) < idle_ms);

        let former = self.schemas.iter().filter(|(id, _)| !current.contains(id));
        let mut by_age: Vec<_> =
            former.map(|(id, entry)| (now_ms.abs_diff(entry.used_ms), *id, entry.bytes)).collect();
        by_age.sort_unstable();

        // A schema is not current until its first row, which a large fleet that reconnects may take a while to send.
        let mut former_bytes = 0;
        for (_, id, bytes) in by_age.into_iter().skip_while(|(age_ms, ..)| *age_ms < RECENT_MS) {
            former_bytes += bytes;
            if FORMER_BYTES_MAX < former_bytes {
                self.schemas.remove(&id);
            }
        }

        self.bytes = self.schemas.values().map(|entry| entry.bytes).sum();
        self.bytes_kept = self.bytes;
    }
}

/// Twice the pause after which a broker announces a schema again.
pub(super) const SCHEMA_IDLE_MS: u64 = 30 * 60_000;
const BYTES_PER_EVICTION: usize = 16 << 20;
/// Twice what a broker keeps of schemas without recent rows. It announces the others again when their rows return.
const FORMER_BYTES_MAX: usize = 64 << 20;
const RECENT_MS: u64 = 90_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::schema::{Column, ColumnKind, Labels};

    /// An agent that scrapes a target with ever new labels replaces its schemas much faster than they expire.
    #[test]
    fn schemas_that_are_replaced_at_every_scrape_stay_within_their_memory() {
        let labels = Labels::of(&[("id", &"x".repeat(4000))]);
        let column = Column { name: "m".to_owned(), labels, kind: ColumnKind::Float };
        let schema = Arc::new(Schema { section: "s".to_owned(), columns: vec![column; 400] });
        let mut table = SchemaTable::default();
        for scrape in 0..100 {
            table.insert(SchemaId(scrape), Arc::clone(&schema), scrape.cast_signed() * 15_000);
        }

        table.evict(&BTreeSet::from([SchemaId(0)]), 1_500_000, SCHEMA_IDLE_MS);
        assert!(table.bytes < FORMER_BYTES_MAX + BYTES_PER_EVICTION, "{}", table.bytes);
        assert!(table.touch(SchemaId(0), 0).is_some());
        assert!(table.touch(SchemaId(99), 0).is_some());
    }
}
