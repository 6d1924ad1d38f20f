//! The redb tables of a store: creating them, writing to them, and loading them at a start.

use super::{DurableMeta, NodeIdentity, RaftStore, StoreError};
use crate::codec::{self, CodecError};
use crate::failpoint::{PlantedBug, PlantedBugs};
use crate::log_position::LogPosition;
use crate::state::{AgreedState, ChangedEntry};
use raft::eraftpb::Entry;
use redb::{Database, Durability, ReadableDatabase, ReadableTable, TableDefinition};
use std::collections::VecDeque;

pub(super) struct StoreTables<'t> {
    pub(super) log: redb::Table<'t, u64, &'static [u8]>,
    pub(super) meta: redb::Table<'t, &'static str, &'static [u8]>,
    pub(super) state: redb::Table<'t, &'static [u8], &'static [u8]>,
}

impl StoreTables<'_> {
    pub(super) fn put_meta(
        &mut self,
        disk: &DurableMeta,
        planted_bugs: PlantedBugs,
    ) -> Result<(), redb::StorageError> {
        let mut hard = disk.hard.clone();
        if planted_bugs.has(PlantedBug::ForgetVote) {
            hard.vote = 0;
        }

        self.meta.insert("hard", codec::hard_bytes(&hard).as_slice())?;
        if !planted_bugs.has(PlantedBug::ForgetConf) {
            self.meta.insert("conf", codec::conf_bytes(&disk.conf).as_slice())?;
        }
        self.meta.insert("applied", disk.applied.to_bytes().as_slice())?;
        self.meta.insert("cut", disk.cut.to_bytes().as_slice())?;
        Ok(())
    }
}

pub(super) fn create(
    database: &Database,
    identity: NodeIdentity,
    disk: &DurableMeta,
    state: &mut AgreedState,
) -> Result<(), StoreError> {
    let mut exists = false;
    write(database, Durability::Immediate, |tables| {
        // The check shares the transaction with the writes, so an existing store is never overwritten.
        exists = tables.meta.get("identity")?.is_some();
        if exists {
            return Ok(());
        }

        tables.meta.insert("identity", identity.to_bytes().as_slice())?;
        tables.meta.insert("life", 0_u64.to_le_bytes().as_slice())?;
        for ChangedEntry { key, value } in state.take_changes() {
            tables.state.insert(key.as_slice(), value.unwrap_or_default().as_slice())?;
        }
        tables.put_meta(disk, PlantedBugs::default())
    })
    .map_err(|why| database_error("make", &why))?;

    if exists { Err(StoreError::Taken) } else { Ok(()) }
}

pub(super) fn write(
    database: &Database,
    durability: Durability,
    change: impl FnOnce(&mut StoreTables<'_>) -> Result<(), redb::StorageError>,
) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(durability)?;
    let mut tables = StoreTables {
        log: transaction.open_table(LOG)?,
        meta: transaction.open_table(META)?,
        state: transaction.open_table(STATE)?,
    };
    change(&mut tables)?;

    // The tables borrow the transaction, which the commit consumes.
    drop(tables);
    transaction.commit()?;
    Ok(())
}

/// Loads the whole store into memory, with the number of the life that begins now.
pub(super) fn load(database: Database) -> Result<RaftStore, StoreError> {
    // redb creates a table at its first write, so a missing one means that the store was never created.
    let StoredRows { meta, log, state } = read_rows(&database).map_err(|why| match why {
        redb::Error::TableDoesNotExist(_) => StoreError::Empty,
        why => database_error("read", &why),
    })?;

    let value = |name: &str| meta.iter().find(|(key, _)| key == name).map(|(_, value)| &**value);
    let identity = NodeIdentity::from_bytes(value("identity").ok_or(StoreError::Empty)?);
    let identity = identity.ok_or(StoreError::Damaged("identity"))?;
    let life = value("life").and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes);
    let position =
        |name| value(name).and_then(LogPosition::from_bytes).ok_or(StoreError::Damaged("a place"));
    let disk = DurableMeta {
        hard: codec::hard(value("hard").unwrap_or_default())?,
        conf: codec::conf(value("conf").unwrap_or_default())?,
        applied: position("applied")?,
        cut: position("cut")?,
    };
    let log: Result<VecDeque<Entry>, CodecError> = log.iter().map(|b| codec::entry(b)).collect();

    // Inserting marks each entry as changed, but these came from the disk and need no writing.
    let mut agreed = AgreedState::default();
    state.into_iter().for_each(|(key, value)| agreed.put(key, value));
    agreed.take_changes();

    let previous_life = life.ok_or(StoreError::Damaged("life"))?;
    let life = previous_life + 1;
    Ok(RaftStore { database, identity, life, previous_life, meta: disk, log: log?, state: agreed })
}

#[derive(Default)]
struct StoredRows {
    meta: Vec<(String, Vec<u8>)>,
    log: Vec<Vec<u8>>,
    state: Vec<(Vec<u8>, Vec<u8>)>,
}

fn read_rows(database: &Database) -> Result<StoredRows, redb::Error> {
    let transaction = database.begin_read()?;
    let StoredRows { mut meta, mut log, mut state } = StoredRows::default();

    for entry in transaction.open_table(META)?.iter()? {
        let (key, value) = entry?;
        meta.push((key.value().to_owned(), value.value().to_vec()));
    }
    for entry in transaction.open_table(LOG)?.iter()? {
        log.push(entry?.1.value().to_vec());
    }
    for entry in transaction.open_table(STATE)?.iter()? {
        let (key, value) = entry?;
        state.push((key.value().to_vec(), value.value().to_vec()));
    }
    Ok(StoredRows { meta, log, state })
}

pub(super) fn database_error(doing: &'static str, why: &redb::Error) -> StoreError {
    StoreError::Database { doing, why: why.to_string() }
}

const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const STATE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("state");
