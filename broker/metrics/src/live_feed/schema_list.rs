//! The schemas that a new subscriber is told, because rows of them may follow.
//!
//! An agent sends a schema once a connection, and may return to it at any time. Schemas without recent rows are
//! dropped once the list is longer than [`SCHEMAS_USUAL`], or they have more than [`IDLE_COLUMNS_MAX`] columns.
//! Those without a row for a minute and a half are dropped beyond [`QUIET_BYTES_MAX`].
//! Above [`SCHEMAS_MAX`] those go whose last row is oldest. If rows of a dropped one come, it is noted as missing.
//!
//! Subscribers may drop such schemas too, so one that returns after [`IDLE_MS`] is announced again.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;

#[derive(Debug, Default)]
pub(super) struct SchemaList {
    schemas: HashMap<SchemaId, ListedSchema>,
    /// Schemas that have had rows and are not listed: at most [`MISSING_MAX`], and the others at a later row.
    missing: BTreeSet<SchemaId>,
    /// The wall time of the last rows, or 0 before the first.
    now_ms: i64,
    /// The next sweep waits until the list is this long, so that sweeping costs a constant for each schema.
    sweep_above: usize,
    /// Or until it has this many columns more than the last sweep has left.
    columns_until_sweep: usize,
}

#[derive(Debug)]
struct ListedSchema {
    schema: Arc<Schema>,
    /// When it was last announced, or had a row.
    used_ms: i64,
    bytes: usize,
}

impl SchemaList {
    /// Adds a schema. Returns whether it has to be announced.
    pub(super) fn insert(&mut self, schema: &Arc<Schema>) -> bool {
        let (id, used_ms) = (schema.id(), self.now_ms);
        if let Some(listed) = self.schemas.get_mut(&id) {
            return listed.wake(used_ms);
        }

        let is_long = self.sweep_above.max(SCHEMAS_USUAL) <= self.schemas.len();
        if is_long || self.columns_until_sweep < schema.columns.len() {
            self.sweep();
        }
        self.columns_until_sweep = self.columns_until_sweep.saturating_sub(schema.columns.len());
        let bytes = strobe_store::schema_bytes(schema);
        self.schemas.insert(id, ListedSchema { schema: Arc::clone(schema), used_ms, bytes });
        true
    }

    /// Returns the schemas that have to be announced again.
    pub(super) fn note_rows(
        &mut self,
        schemas: impl Iterator<Item = SchemaId>,
        now_ms: i64,
    ) -> Vec<Arc<Schema>> {
        if std::mem::replace(&mut self.now_ms, now_ms) == 0 {
            self.schemas.values_mut().for_each(|listed| listed.used_ms = now_ms);
        }

        let mut woken = Vec::new();
        for id in schemas {
            if let Some(listed) = self.schemas.get_mut(&id) {
                woken.extend(listed.wake(now_ms).then(|| Arc::clone(&listed.schema)));
            } else if self.missing.len() < MISSING_MAX {
                self.missing.insert(id);
            }
        }
        woken
    }

    pub(super) fn take_missing(&mut self) -> BTreeSet<SchemaId> {
        std::mem::take(&mut self.missing)
    }

    pub(super) fn by_id(&self) -> impl Iterator<Item = Arc<Schema>> {
        let mut all: Vec<_> = self.schemas.iter().collect();
        all.sort_unstable_by_key(|(id, _)| **id);
        all.into_iter().map(|(_, listed)| Arc::clone(&listed.schema))
    }

    fn sweep(&mut self) {
        // A time ahead of the clock stems from before the clock was set back, and is as old as it is far.
        let age_ms = |listed: &ListedSchema| self.now_ms.abs_diff(listed.used_ms);
        let mut by_age: Vec<_> = self
            .schemas
            .iter()
            .map(|(id, it)| (age_ms(it), *id, it.schema.columns.len()))
            .collect();
        by_age.sort_unstable();

        let in_use = by_age.partition_point(|(age_ms, ..)| *age_ms < IDLE_MS);
        let mut idle_columns = 0;
        let idle = by_age.iter().skip(in_use).take_while(|(.., columns)| {
            idle_columns += columns;
            idle_columns <= IDLE_COLUMNS_MAX
        });
        let room = in_use.clamp(SCHEMAS_USUAL / 8 * 7, SCHEMAS_MAX / 8 * 7);
        for (_, id, _) in by_age.iter().skip(room.min(in_use + idle.count())) {
            self.schemas.remove(id);
        }

        // An agent whose series are all new at each scrape would fill memory long before they count as idle.
        let mut quiet_bytes = 0;
        for (_, id, _) in by_age.iter().skip_while(|(age_ms, ..)| *age_ms < QUIET_MS) {
            quiet_bytes += self.schemas.get(id).map_or(0, |listed| listed.bytes);
            if QUIET_BYTES_MAX < quiet_bytes {
                self.schemas.remove(id);
            }
        }

        let columns: usize = self.schemas.values().map(|listed| listed.schema.columns.len()).sum();
        self.sweep_above = room / 7 * 8;
        self.columns_until_sweep = columns.max(IDLE_COLUMNS_MAX) / 8;
    }
}

impl ListedSchema {
    /// Notes that it is in use. Returns whether it was idle.
    fn wake(&mut self, now_ms: i64) -> bool {
        IDLE_MS <= now_ms.abs_diff(std::mem::replace(&mut self.used_ms, now_ms))
    }
}

const MISSING_MAX: usize = 4096;
/// Some 2 MiB. A host's list of processes has hundreds of columns, and is new whenever one of them ends.
const IDLE_COLUMNS_MAX: usize = 8192;
const QUIET_BYTES_MAX: usize = 32 << 20;
const QUIET_MS: u64 = 90_000;
const SCHEMAS_USUAL: usize = 16_384;
/// Six schemas of their own for each of the 20,000 hosts that can be connected.
const SCHEMAS_MAX: usize = 131_072;
/// Sections that are sampled less often than this are rare.
const IDLE_MS: u64 = 15 * 60_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::schema::{Column, ColumnKind, Labels};

    fn schema(number: usize) -> Arc<Schema> {
        Arc::new(Schema { section: number.to_string(), columns: Vec::new() })
    }

    /// The smallest id may belong to a section that is in use, which new dashboards need.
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

    /// A bound on the length alone would keep 16,384 dead lists of processes, however wide.
    #[test]
    fn wide_schemas_without_rows_go_long_before_the_list_is_full() {
        let kind = ColumnKind::Float;
        let column = Column { name: "cpu".to_owned(), labels: Labels::default(), kind };
        let wide = |number: i64| {
            Arc::new(Schema { section: number.to_string(), columns: vec![column.clone(); 1000] })
        };
        let (mut list, in_use) = (SchemaList::default(), wide(0));
        let in_use_id = in_use.id();
        list.insert(&in_use);

        for minute in 1..100 {
            list.note_rows([in_use_id].into_iter(), minute * 60_000);
            list.insert(&wide(minute));
        }

        assert!((16..30).contains(&list.schemas.len()), "{}", list.schemas.len());
        assert!(!list.insert(&in_use));
    }

    /// An agent that scrapes a target with ever new labels replaces its schemas much faster than they expire.
    #[test]
    fn schemas_that_are_replaced_at_every_scrape_stay_within_their_memory() {
        let labels = Labels::of(&[("id", &"x".repeat(4000))]);
        let column = Column { name: "m".to_owned(), labels, kind: ColumnKind::Float };
        let mut list = SchemaList::default();
        for scrape in 1..60 {
            list.note_rows([].into_iter(), scrape * 15_000);
            let columns = vec![column.clone(); 400];
            list.insert(&Arc::new(Schema { section: scrape.to_string(), columns }));
        }

        let bytes: usize = list.schemas.values().map(|listed| listed.bytes).sum();
        assert!(bytes < 2 * QUIET_BYTES_MAX, "{bytes}");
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
