//! The schemas that a new subscriber is told, because rows of them may follow.
//!
//! An agent sends a schema once a connection. So one that is forgotten while in use makes its rows unreadable
//! for every later subscriber. Above [`SCHEMAS_USUAL`] the list therefore drops only schemas without recent
//! rows. Above [`SCHEMAS_MAX`] those go whose last row is oldest.

use std::collections::HashMap;
use std::sync::Arc;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;

#[derive(Debug, Default)]
pub(super) struct SchemaList {
    schemas: HashMap<SchemaId, ListedSchema>,
    /// The wall time of the last rows.
    now_ms: i64,
    /// The next sweep waits until the list is this long, so that sweeping costs a constant for each schema.
    sweep_above: usize,
}

#[derive(Debug)]
struct ListedSchema {
    schema: Arc<Schema>,
    /// When it was last announced, or had a row.
    used_ms: i64,
}

impl SchemaList {
    /// Adds a schema. Returns whether it is new.
    pub(super) fn insert(&mut self, schema: &Arc<Schema>) -> bool {
        let (id, used_ms) = (schema.id(), self.now_ms);
        if let Some(listed) = self.schemas.get_mut(&id) {
            listed.used_ms = used_ms;
            return false;
        }

        if self.sweep_above.max(SCHEMAS_USUAL) <= self.schemas.len() {
            self.sweep();
        }
        self.schemas.insert(id, ListedSchema { schema: Arc::clone(schema), used_ms });
        true
    }

    pub(super) fn note_rows(&mut self, schemas: impl Iterator<Item = SchemaId>, now_ms: i64) {
        self.now_ms = now_ms;
        for id in schemas {
            if let Some(listed) = self.schemas.get_mut(&id) {
                listed.used_ms = now_ms;
            }
        }
    }

    pub(super) fn by_id(&self) -> impl Iterator<Item = Arc<Schema>> {
        let mut all: Vec<_> = self.schemas.iter().collect();
        all.sort_unstable_by_key(|(id, _)| **id);
        all.into_iter().map(|(_, listed)| Arc::clone(&listed.schema))
    }

    fn sweep(&mut self) {
        // A time ahead of the clock stems from before the clock was set back, and is as old as it is far.
        let age_ms = |listed: &ListedSchema| self.now_ms.abs_diff(listed.used_ms);
        let mut by_age: Vec<_> = self.schemas.iter().map(|(id, it)| (age_ms(it), *id)).collect();
        by_age.sort_unstable();

        let in_use = by_age.partition_point(|(age_ms, _)| *age_ms < IDLE_MS);
        let kept = in_use.clamp(SCHEMAS_USUAL / 8 * 7, SCHEMAS_MAX / 8 * 7);
        for (_, id) in by_age.iter().skip(kept) {
            self.schemas.remove(id);
        }
        self.sweep_above = kept / 7 * 8;
    }
}

const SCHEMAS_USUAL: usize = 16_384;
/// Six schemas of their own for each of the 20,000 hosts that can be connected.
const SCHEMAS_MAX: usize = 131_072;
/// Sections that are sampled less often than this are rare.
const IDLE_MS: u64 = 15 * 60_000;

#[cfg(test)]
mod tests {
    use super::*;

    fn schema(number: usize) -> Arc<Schema> {
        Arc::new(Schema { section: number.to_string(), columns: Vec::new() })
    }

    /// The list once dropped the smallest id, and new dashboards missed sections that were in use.
    #[test]
    fn schemas_in_use_outlast_any_number_of_others() {
        let mut list = SchemaList::default();
        let in_use: Vec<_> = (0..100).map(schema).collect();
        in_use.iter().for_each(|schema| assert!(list.insert(schema)));
        let ids: Vec<SchemaId> = in_use.iter().map(|schema| schema.id()).collect();

        for number in 100..4 * SCHEMAS_USUAL {
            if number % 60 == 0 {
                list.note_rows(ids.iter().copied(), 1000 * i64::try_from(number).unwrap());
            }
            assert!(list.insert(&schema(number)));
            assert!(list.schemas.len() <= SCHEMAS_USUAL);
        }
        assert!(in_use.iter().all(|schema| !list.insert(schema)));
    }

    #[test]
    fn a_large_fleet_may_have_more_in_use_up_to_a_bound() {
        let mut list = SchemaList::default();
        (0..3 * SCHEMAS_USUAL).for_each(|number| assert!(list.insert(&schema(number))));
        assert_eq!(list.by_id().count(), 3 * SCHEMAS_USUAL);

        (0..SCHEMAS_MAX + 10).for_each(|number| _ = list.insert(&schema(number)));
        assert!(list.schemas.len() <= SCHEMAS_MAX);
    }
}
