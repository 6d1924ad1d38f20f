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
    columns: usize,
    /// How many columns the last eviction has left.
    columns_kept: usize,
}

#[derive(Debug)]
struct TableEntry {
    known: Arc<KnownSchema>,
    /// When it was last announced, or had a row.
    used_ms: i64,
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
        self.columns += schema.columns.len();
        let known = Arc::new(KnownSchema::new(schema));
        self.schemas.insert(id, TableEntry { known, used_ms: now_ms });
    }

    /// Whether enough has been added to pay for an eviction, which walks all hosts and schemas.
    pub(super) fn has_grown(&self) -> bool {
        self.columns_kept + COLUMNS_PER_EVICTION.max(self.columns_kept / 8) < self.columns
    }

    /// Evicts the schemas that are not `current`, and have not been used for `idle_ms`.
    pub(super) fn evict(&mut self, current: &BTreeSet<SchemaId>, now_ms: i64, idle_ms: u64) {
        self.schemas
            .retain(|id, entry| current.contains(id) || now_ms.abs_diff(entry.used_ms) < idle_ms);
        self.columns = self.schemas.values().map(|entry| entry.known.schema.columns.len()).sum();
        self.columns_kept = self.columns;
    }
}

/// Twice the pause after which a broker announces a schema again.
pub(super) const SCHEMA_IDLE_MS: u64 = 30 * 60_000;
/// Some 30 MiB.
const COLUMNS_PER_EVICTION: usize = 131_072;
