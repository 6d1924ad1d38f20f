//! All schemas of a store: those in use are in memory, the others in a file.
//!
//! ```text
//! announced, or rows come ──▶ in use ── no section has it any more ──▶ idle, in a file without a name
//!                                ◀──────────── rows come again ──────────
//! ```
//!
//! A fleet's processes, containers and targets leave series names behind: two million of them took 700 MiB.
//! Nothing depends on the file after a crash, since every segment has the schemas of its blocks. A schema
//! that cannot be written stays in memory.

use super::schema_codec::{put_schema, take_schema};
use crate::block::decompress;
use crate::encryption::pages::{ByteRun, PagedFile};
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use strobe_wire::bounded_cache::{BoundedCache, CacheRoom};
use strobe_wire::schema::{Column, Schema};

/// Every schema that a store knows.
#[derive(Debug)]
pub(crate) struct SchemaCatalog {
    /// Where the file is created. It is unlinked at once.
    path: PathBuf,
    /// Whether the disk has room. Relaxed: it guards nothing but itself.
    has_room: AtomicBool,
    known: Mutex<KnownSchemas>,
}

#[derive(Debug, Default)]
struct KnownSchemas {
    in_use: HashMap<u64, Arc<Schema>>,
    at_rest: HashMap<u64, SchemaLocation>,
    /// The file and its length.
    file: Option<(Arc<PagedFile>, u64)>,
    /// Schemas that were recently read from the file.
    recent: BoundedCache<u64, Arc<Schema>>,
    /// Idle schemas that no section referred to at the last check.
    unused: HashSet<u64>,
}

/// Where a schema lies in the file.
#[derive(Clone, Copy, Debug)]
struct SchemaLocation {
    offset: u64,
    length: u32,
    unpacked_length: u32,
    crc: u32,
}

impl SchemaCatalog {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, has_room: AtomicBool::new(false), known: Mutex::default() }
    }

    pub(crate) fn set_has_room(&self, has_room: bool) {
        self.has_room.store(has_room, Ordering::Relaxed);
    }

    /// Adds a schema whose rows are about to arrive.
    pub(crate) fn announce(&self, schema: &Schema) {
        let new = || Arc::new(schema.clone());
        self.known().in_use.entry(schema.id().0).or_insert_with(new);
    }

    /// Adds a schema that is already shared, without copying it.
    pub(crate) fn keep(&self, id: u64, schema: &Arc<Schema>) {
        self.known().in_use.entry(id).or_insert_with(|| Arc::clone(schema));
    }

    /// Adds a schema of sealed samples. It goes straight to the file, as no rows are expected.
    pub(crate) fn add_idle(&self, schema: &Schema) {
        let id = schema.id().0;
        if !self.has(id) {
            self.announce(schema);
            self.evict(id);
        }
    }

    pub(crate) fn has(&self, id: u64) -> bool {
        let known = self.known();
        known.in_use.contains_key(&id) || known.at_rest.contains_key(&id)
    }

    /// Returns a schema for reading. One that is idle stays so.
    pub(crate) fn get(&self, id: u64) -> Option<Arc<Schema>> {
        let mut known = self.known();
        let KnownSchemas { in_use, recent, .. } = &mut *known;
        if let Some(schema) = in_use.get(&id).or_else(|| recent.find(&id)) {
            return Some(Arc::clone(schema));
        }

        // The writer takes this lock for every row, so it is released before the disk is read.
        let (location, file) = (*known.at_rest.get(&id)?, Arc::clone(&known.file.as_ref()?.0));
        drop(known);

        let schema = Arc::new(read(&file, location)?);
        let room = CacheRoom { entry_bytes: held_bytes(&schema), bytes_max: RECENT_BYTES };
        self.known().recent.insert(id, Arc::clone(&schema), room);
        Some(schema)
    }

    /// Returns a schema for an arriving row, and marks it as in use.
    pub(crate) fn activate(&self, id: u64) -> Option<Arc<Schema>> {
        if let Some(schema) = self.known().in_use.get(&id) {
            return Some(Arc::clone(schema));
        }
        let schema = self.get(id)?;
        self.keep(id, &schema);
        Some(schema)
    }

    /// Moves unreferenced schemas to the file until a write fails. Returns how many were handled.
    pub(crate) fn evict_unreferenced(&self) -> usize {
        let unreferenced: Vec<u64> = {
            let known = self.known();
            known
                .in_use
                .iter()
                .filter(|(_, schema)| is_unreferenced(schema))
                .map(|(id, _)| *id)
                .collect()
        };

        // The lock is taken once for each schema, so that readers get a turn in between.
        let evicted_count = unreferenced.into_iter().take_while(|id| self.evict(*id)).count();
        self.known().in_use.shrink_to_fit();
        evicted_count
    }

    /// Moves one schema to the file if it is unreferenced. Returns `false` if it could not be written.
    fn evict(&self, id: u64) -> bool {
        let mut known = self.known();
        let Some(schema) = known.in_use.get(&id).filter(|schema| is_unreferenced(schema)) else {
            return true;
        };

        // A schema that has been idle before is still in the file.
        if !known.at_rest.contains_key(&id) {
            let schema = Arc::clone(schema);
            let has_room = self.has_room.load(Ordering::Relaxed);
            let Some(location) = has_room.then(|| self.write(&mut known, &schema)).flatten() else {
                return false;
            };
            known.at_rest.insert(id, location);
        }
        known.in_use.remove(&id);
        true
    }

    /// Forgets idle schemas that are unused both now and at the previous call.
    ///
    /// Once is not enough: an agent may have announced a schema whose row is still to come. If it needs one
    /// after that, it announces it again with its next session.
    pub(crate) fn forget_unused(&self, used: &HashSet<u64>) {
        let mut known = self.known();
        let before = std::mem::take(&mut known.unused);
        let unused: HashSet<u64> =
            known.at_rest.keys().filter(|id| !used.contains(id)).copied().collect();
        known.at_rest.retain(|id, _| !(unused.contains(id) && before.contains(id)));
        known.unused = unused;
        known.recent = BoundedCache::default();

        // The file is append-only, so it is rewritten once more than half of it is dead.
        let wanted: u64 = known.at_rest.values().map(|location| u64::from(location.length)).sum();
        let end = known.file.as_ref().map_or(0, |(_, end)| *end);
        if wanted.saturating_mul(2).saturating_add(SLACK_BYTES) < end {
            self.compact(&mut known);
        }
    }

    /// Returns the size of the file.
    pub(crate) fn file_bytes(&self) -> u64 {
        self.known().file.as_ref().map_or(0, |(_, end)| *end)
    }

    pub(crate) fn is_in_use(&self, id: u64) -> bool {
        self.known().in_use.contains_key(&id)
    }

    /// Copies the live schemas to a new file. The old one's space is freed when its last reader is done.
    fn compact(&self, known: &mut KnownSchemas) {
        let Some((old, end)) = known.file.take() else { return };
        let locations = std::mem::take(&mut known.at_rest);

        for (&id, &location) in &locations {
            let moved = read(&old, location).and_then(|schema| self.write(known, &schema));
            let Some(moved) = moved else {
                // The old file is untouched, so going back to it loses nothing.
                known.file = Some((old, end));
                known.at_rest = locations;
                return;
            };
            known.at_rest.insert(id, moved);
        }
    }

    /// Appends a schema to the file.
    fn write(&self, known: &mut KnownSchemas, schema: &Schema) -> Option<SchemaLocation> {
        let unpacked = put_schema(schema);
        let unpacked_length = u32::try_from(unpacked.len()).ok()?;
        let bytes = zstd::bulk::compress(&unpacked, LEVEL).ok()?;
        let length = u32::try_from(bytes.len()).ok()?;

        if known.file.is_none() {
            known.file = PagedFile::unlinked(&self.path).ok().map(|file| (Arc::new(file), 0));
        }

        // The end advances only on success, so the next schema overwrites a partial write.
        let (file, end) = known.file.as_mut()?;
        let location = SchemaLocation {
            offset: *end,
            length,
            unpacked_length,
            crc: crc32c::crc32c(&unpacked),
        };
        *end = file.write_item(&bytes, *end).ok()?;
        Some(location)
    }

    // A panic while the lock was held leaves whole entries.
    fn known(&self) -> std::sync::MutexGuard<'_, KnownSchemas> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether the catalog holds the only reference.
fn is_unreferenced(schema: &Arc<Schema>) -> bool {
    Arc::strong_count(schema) == 1
}

/// Estimates a schema's size in memory.
fn held_bytes(schema: &Schema) -> usize {
    let pair =
        |(name, value): &(String, String)| size_of::<(String, String)>() + name.len() + value.len();
    let column = |column: &Column| {
        let labels: usize = column.labels.0.iter().map(pair).sum();
        size_of::<Column>() + column.name.len() + labels
    };
    schema.columns.iter().map(column).sum()
}

/// Reads a schema back.
fn read(file: &PagedFile, location: SchemaLocation) -> Option<Schema> {
    let mut packed = vec![0; location.length as usize];
    let item = ByteRun { start: location.offset, bytes: u64::from(location.length) };
    file.read_item(item, 0, &mut packed).ok()?;
    let bytes = decompress(&packed, location.unpacked_length as usize).ok()?;
    (crc32c::crc32c(&bytes) == location.crc).then(|| take_schema(&bytes).ok())?
}

/// zstd's fastest level: a schema is written once and seldom read.
const LEVEL: i32 = 1;
/// The bound of [`KnownSchemas::recent`].
const RECENT_BYTES: usize = 8 << 20;
/// Less dead space than this is not worth a rewrite.
const SLACK_BYTES: u64 = 1 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use strobe_wire::schema::{ColumnKind, Labels};

    /// With labels that do not get smaller.
    fn schema(number: u64, columns: u64) -> Schema {
        let column = |column: u64| Column {
            name: format!("process_cpu_seconds_total_{column}"),
            labels: Labels::of(&[("id", &format!("{:x}", mixed(number * 1000 + column)))]),
            kind: ColumnKind::Float,
        };
        Schema { section: "process".to_owned(), columns: (0..columns).map(column).collect() }
    }

    fn mixed(number: u64) -> u64 {
        (number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(31).wrapping_mul(number | 1)
    }

    fn open(name: &str) -> (PathBuf, SchemaCatalog) {
        let dir = std::env::temp_dir().join(format!("strobe-names-{name}-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let schemas = SchemaCatalog::new(dir.join("names"));
        (dir, schemas)
    }

    #[test]
    fn what_nobody_has_lies_in_the_file_and_is_found_there() {
        let (dir, schemas) = open("rest");
        let all: Vec<Schema> = (0..300).map(|number| schema(number, 50)).collect();
        all.iter().for_each(|schema| schemas.announce(schema));
        let held = schemas.activate(all[7].id().0).unwrap();

        schemas.evict_unreferenced();
        assert!(schemas.is_in_use(all[0].id().0), "no room is known of");
        schemas.set_has_room(true);
        schemas.evict_unreferenced();
        let in_use: Vec<&Schema> =
            all.iter().filter(|schema| schemas.is_in_use(schema.id().0)).collect();
        assert_eq!(in_use, [&all[7]], "somebody has it");
        for schema in &all {
            assert_eq!(schemas.get(schema.id().0).as_deref(), Some(schema));
            assert!(schemas.has(schema.id().0));
        }
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 0, "nobody sees the file");

        drop(held);
        schemas.evict_unreferenced();
        assert!(!schemas.is_in_use(all[7].id().0));
        assert_eq!(schemas.activate(all[8].id().0).as_deref(), Some(&all[8]));
        assert!(schemas.is_in_use(all[8].id().0), "rows come again");
        assert_eq!(schemas.get(1), None);
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn what_nothing_has_twice_is_forgotten_and_its_space_is_free() {
        let (dir, schemas) = open("forget");
        schemas.set_has_room(true);
        let all: Vec<Schema> = (0..1_000).map(|number| schema(number, 300)).collect();
        all.iter().for_each(|schema| schemas.announce(schema));
        schemas.evict_unreferenced();
        let before = schemas.file_bytes();
        assert!(2 * SLACK_BYTES < before, "{before}");

        let used: HashSet<u64> = all.iter().take(10).map(|schema| schema.id().0).collect();
        schemas.forget_unused(&used);
        assert!(schemas.has(all[999].id().0), "its row may be about to come");
        schemas.forget_unused(&used);
        assert!(!schemas.has(all[999].id().0));
        assert!(schemas.file_bytes() * 100 < before, "{}", schemas.file_bytes());
        for schema in &all[..10] {
            assert_eq!(schemas.get(schema.id().0).as_deref(), Some(schema));
        }
        fs::remove_dir_all(dir).unwrap();
    }
}
