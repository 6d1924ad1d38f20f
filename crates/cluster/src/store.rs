//! A node's durable state, in one redb file.
//!
//! ```text
//!   log      index -> entry           meta   "hard", "conf", "applied", "cut", "identity", "life"
//!   state    key -> record            applied and cut are (index, term); the log begins after cut
//! ```
//!
//! Each of raft's Readys is one transaction: hard state, new entries, the changes from applying earlier
//! entries, the configuration, and the cut up to which the log is compacted. It is synced if raft says that
//! somebody will rely on it, or if it changes who is let in. Otherwise it becomes durable with the next synced
//! one, and after a crash its entries are applied again, to the same state as before.
//!
//! All of it is in memory too. The log keeps [`crate::NodeConfig::log_keep`] applied entries, and raft
//! bounds those not yet applied.
//!
//! A store is created once, by `init`, `restore` or `join`, and then opened by `open` at every start.

mod tables;

use crate::codec::{self, CodecError};
use crate::failpoint::PlantedBug;
use crate::kinds::{members, shards};
use crate::log_position::{LogPosition, position_of};
use crate::state::{AgreedState, ChangedEntry, ImageError};
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, StorageError};
use redb::{Database, Durability};
use std::collections::VecDeque;
use tables::{StoreTables, create, database_error, load, write};

/// The store of one node.
#[derive(Debug)]
pub struct RaftStore {
    database: Database,
    identity: NodeIdentity,
    life: u64,
    /// The last life before this one that the store knows of.
    pub(crate) previous_life: u64,
    pub(crate) meta: DurableMeta,
    /// The entries after the cut, without a gap.
    log: VecDeque<Entry>,
    state: AgreedState,
}

/// What is on disk besides the log and the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct DurableMeta {
    pub(crate) hard: HardState,
    pub(crate) conf: ConfState,
    pub(crate) applied: LogPosition,
    /// The last entry that was compacted away.
    cut: LogPosition,
}

/// Identifies the node that a store belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodeIdentity {
    /// The cluster's id.
    pub cluster: u128,
    /// The broker's id within the cluster.
    pub broker: u64,
    /// An id chosen when the store was created. A broker with another disk is another broker.
    pub disk: u64,
}

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The database failed, and the node must not go on.
    #[error("cannot {doing} the cluster store: {why}")]
    Database {
        /// What was being done.
        doing: &'static str,
        /// The error message of redb.
        why: String,
    },
    /// It was never created.
    #[error("the cluster store is empty: `init` or `join` a cluster first")]
    Empty,
    /// There is a cluster in it already.
    #[error("the cluster store already belongs to a cluster")]
    Taken,
    /// Its parts do not fit together.
    #[error("the cluster store is damaged ({0}): remove this broker and add it again")]
    Damaged(&'static str),
    /// A part of it cannot be read.
    #[error("the cluster store is damaged: {0}")]
    Codec(#[from] CodecError),
    /// The state in it cannot be read.
    #[error(transparent)]
    Image(#[from] ImageError),
}

/// A snapshot from the leader, which replaces the whole log and state.
#[derive(Debug)]
pub(crate) struct ReceivedSnapshot {
    pub(crate) position: LogPosition,
    pub(crate) state: AgreedState,
}

/// All that has to be written for one of raft's Readys.
#[derive(Default, Debug)]
pub(crate) struct ReadyBatch {
    pub(crate) hard: Option<HardState>,
    pub(crate) entries: Vec<Entry>,
    pub(crate) snapshot: Option<ReceivedSnapshot>,
    pub(crate) conf: Option<ConfState>,
    pub(crate) applied: Option<LogPosition>,
    /// The log up to here is no longer needed.
    pub(crate) cut: Option<u64>,
    pub(crate) sync: bool,
}

impl RaftStore {
    /// Creates the store of a new cluster's first broker, with the records that it had as a standalone
    /// broker.
    ///
    /// # Errors
    /// A store exists already, or the database cannot be written.
    pub fn init(
        database: &Database,
        identity: NodeIdentity,
        address: &str,
        standalone: &AgreedState,
    ) -> Result<(), StoreError> {
        let mut state = members::first_state(identity.broker, address, identity.disk);
        state.copy_from_standalone(standalone);
        create(database, identity, &DurableMeta::of_first_broker(identity.broker), &mut state)
    }

    /// Creates the store of a new cluster's first broker from the [`AgreedState::image`] of another
    /// cluster. All members of that cluster count as having left, and all shards go to this broker.
    ///
    /// # Errors
    /// A store exists already, the database cannot be written, or the image is invalid.
    pub fn restore(
        database: &Database,
        identity: NodeIdentity,
        address: &str,
        image: &[u8],
    ) -> Result<(), StoreError> {
        let mut state = AgreedState::of_image(image)?;
        members::reset_to_one(&mut state, identity.broker, address, identity.disk);
        shards::take_all(&mut state, identity.broker);
        state.mark_all_changed();
        create(database, identity, &DurableMeta::of_first_broker(identity.broker), &mut state)
    }

    /// Creates the store of a broker that was added to a cluster. It is empty until the leader fills it.
    ///
    /// # Errors
    /// A store exists already, or the database cannot be written.
    pub fn join(database: &Database, identity: NodeIdentity) -> Result<(), StoreError> {
        create(database, identity, &DurableMeta::default(), &mut AgreedState::default())
    }

    /// Opens an existing store, and begins a new life of its broker.
    ///
    /// # Errors
    /// The store was never created, is damaged, or cannot be written.
    pub fn open(database: Database) -> Result<Self, StoreError> {
        Self::open_skipping(database, 0)
    }

    /// Like [`Self::open`], but leaves out so many numbers of lives. With a random count, a disk that has gone back in
    /// time does not repeat the number of a life that it has forgotten.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn open_skipping(database: Database, lives: u32) -> Result<Self, StoreError> {
        let mut store = load(database)?;
        store.check()?;
        store.save_life(store.life + u64::from(lives))?;
        Ok(store)
    }

    pub(crate) fn begin_life_after(&mut self, forgotten: u64) -> Result<(), StoreError> {
        self.previous_life = forgotten;
        self.save_life(forgotten.saturating_add(1))
    }

    /// A new life must be durable before it is used. If a crash repeated its number, new commands would be taken for
    /// duplicates of old ones.
    fn save_life(&mut self, life: u64) -> Result<(), StoreError> {
        let bytes = life.to_le_bytes();
        self.write(Durability::Immediate, |tables| {
            tables.meta.insert("life", bytes.as_slice()).map(drop)
        })
        .map_err(|why| database_error("open", &why))?;
        self.life = life;
        Ok(())
    }

    /// Returns the node that this store belongs to.
    #[must_use]
    pub fn identity(&self) -> NodeIdentity {
        self.identity
    }

    /// Returns a number that rises each time the store is opened.
    #[must_use]
    pub fn life(&self) -> u64 {
        self.life
    }

    /// The state at the applied index.
    #[must_use]
    pub fn state(&self) -> &AgreedState {
        &self.state
    }

    pub(crate) fn state_mut(&mut self) -> &mut AgreedState {
        &mut self.state
    }

    pub(crate) fn cut(&self) -> u64 {
        self.meta.cut.index
    }

    /// If the entries up to `applied` exceed [`LOG_BYTES_MAX`], returns the cut that leaves half of that.
    pub(crate) fn cut_by_size(&self, applied: u64) -> Option<u64> {
        let (mut bytes, mut cut) = (0, None);
        for entry in self.log.iter().rev().filter(|entry| entry.index <= applied) {
            bytes += entry.data.len();
            if cut.is_none() && LOG_BYTES_MAX / 2 < bytes {
                cut = Some(entry.index);
            }
        }
        cut.filter(|_| LOG_BYTES_MAX < bytes)
    }

    pub(crate) fn last(&self) -> LogPosition {
        self.log.back().map_or(self.meta.cut, position_of)
    }

    /// The term of the entry at `index`, while it is known.
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        // The entry at the cut is gone, but raft needs its term to match the entry after it.
        if index == self.meta.cut.index {
            return Some(self.meta.cut.term);
        }
        Some(self.log.get(self.log_offset(index)?)?.term)
    }

    /// Returns a snapshot of the applied state that has only its metadata.
    pub(crate) fn snapshot_of_applied(&self) -> Snapshot {
        let mut snapshot = Snapshot::default();
        snapshot.mut_metadata().index = self.meta.applied.index;
        snapshot.mut_metadata().term = self.meta.applied.term;
        snapshot.mut_metadata().set_conf_state(self.meta.conf.clone());
        snapshot
    }

    /// Writes a batch in one transaction, and updates the copy in memory. After an error nobody knows what
    /// is on disk, so the node must stop.
    pub(crate) fn commit(&mut self, batch: ReadyBatch) -> Result<(), StoreError> {
        let planted_bugs = self.state.planted_bugs;
        let ReadyBatch { hard, entries, snapshot, conf, applied, cut, sync } = batch;

        let mut meta = self.meta.clone();
        if let Some(hard) = hard {
            meta.hard = hard;
        }
        let replaces_all = snapshot.is_some();
        if let Some(ReceivedSnapshot { position, mut state }) = snapshot {
            (meta.applied, meta.cut) = (position, position);
            state.planted_bugs = planted_bugs;
            if !planted_bugs.has(PlantedBug::SnapshotWithoutState) {
                self.state = state;
            }

            // The transaction below empties the tables, so every entry has to be written again.
            self.state.mark_all_changed();
            self.log.clear();
        }
        if let Some(conf) = conf {
            meta.conf = conf;
        }
        if let Some(applied) = applied {
            meta.applied = applied;
        }

        // A new leader may overwrite uncommitted entries, and then all that follow them are void too.
        let truncated_from = self.first_overwritten(&entries).and_then(|from| self.truncate(from));

        // The term at the new cut is looked up now, while that entry still exists.
        let kept_from = cut.filter(|&cut| meta.cut.index < cut).and_then(|cut| {
            let term = self.term_at(cut).or_else(|| {
                entries.iter().find(|entry| entry.index == cut).map(|entry| entry.term)
            })?;
            meta.cut = LogPosition { index: cut, term };
            Some(cut + 1)
        });

        let changes = self.state.take_changes();
        let durability = if sync && !planted_bugs.has(PlantedBug::NoSync) {
            Durability::Immediate
        } else {
            Durability::None
        };
        self.write(durability, |tables| {
            if replaces_all {
                tables.log.retain(|_, _| false)?;
                tables.state.retain(|_, _| false)?;
            }
            if let Some(from) = truncated_from {
                tables.log.retain_in(from.., |_, _| false)?;
            }
            for entry in &entries {
                tables.log.insert(entry.index, codec::entry_bytes(entry).as_slice())?;
            }
            if let Some(from) = kept_from {
                tables.log.retain_in(..from, |_, _| false)?;
            }
            for ChangedEntry { key, value } in &changes {
                match value {
                    _ if planted_bugs.has(PlantedBug::ApplyApart) => {}
                    Some(value) => drop(tables.state.insert(key.as_slice(), value.as_slice())?),
                    None => drop(tables.state.remove(key.as_slice())?),
                }
            }
            tables.put_meta(&meta, planted_bugs)
        })
        .map_err(|why| database_error("write", &why))?;

        // Offsets into the log in memory count from the cut, so the two have to move together.
        self.log.extend(entries);
        while self.log.front().is_some_and(|entry| entry.index <= meta.cut.index) {
            self.log.pop_front();
        }
        self.meta = meta;
        Ok(())
    }

    /// Returns the first index at which `entries` overwrite the log, if they do.
    fn first_overwritten(&self, entries: &[Entry]) -> Option<u64> {
        let first = entries.first()?.index;
        (first <= self.last().index).then_some(first)
    }

    fn truncate(&mut self, from: u64) -> Option<u64> {
        let position = self.log_offset(from)?;
        self.log.truncate(position);
        Some(from)
    }

    fn log_offset(&self, index: u64) -> Option<usize> {
        usize::try_from(index.checked_sub(self.meta.cut.index + 1)?).ok()
    }

    /// Verifies that the log has no gap, and reaches to the applied and the committed index.
    fn check(&self) -> Result<(), StoreError> {
        let DurableMeta { hard, applied, cut, .. } = &self.meta;
        let mut last_index = cut.index;
        for entry in &self.log {
            last_index += 1;
            if entry.index != last_index {
                return Err(StoreError::Damaged("the log has a gap"));
            }
        }

        if applied.index < cut.index || last_index < applied.index || last_index < hard.commit {
            return Err(StoreError::Damaged("the log ends before the commit index"));
        }
        Ok(())
    }

    fn write(
        &self,
        durability: Durability,
        change: impl FnOnce(&mut StoreTables<'_>) -> Result<(), redb::StorageError>,
    ) -> Result<(), redb::Error> {
        write(&self.database, durability, change)
    }
}

impl raft::Storage for RaftStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.meta.hard.clone(), self.meta.conf.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let first = self.log_offset(low).ok_or(raft::Error::Store(StorageError::Compacted))?;
        let count = usize::try_from(high.saturating_sub(low)).unwrap_or(0);
        let mut entries: Vec<Entry> = self.log.iter().skip(first).take(count).cloned().collect();
        if entries.len() < count {
            return Err(raft::Error::Store(StorageError::Unavailable));
        }

        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.meta.cut.index {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        self.term_at(index).ok_or(raft::Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.meta.cut.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last().index)
    }

    /// Returns only the metadata. The state itself is encoded when the transfer begins.
    fn snapshot(&self, request_index: u64, _: u64) -> raft::Result<Snapshot> {
        // Raft retries after this error. A node that joined and has applied nothing has no state to send.
        if self.meta.applied.index < request_index || self.meta.applied.index == 0 {
            return Err(raft::Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(self.snapshot_of_applied())
    }
}

impl DurableMeta {
    fn of_first_broker(broker: u64) -> Self {
        // The first state comes from no log entry. With the log already compacted at index 1, a broker
        // that joins is sent that state as a snapshot.
        let position = LogPosition { index: 1, term: 1 };
        let mut hard = HardState::default();
        (hard.term, hard.commit) = (1, 1);

        let conf = ConfState::from((vec![broker], vec![]));
        Self { hard, conf, applied: position, cut: position }
    }
}

impl NodeIdentity {
    fn to_bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        bytes[..16].copy_from_slice(&self.cluster.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.broker.to_le_bytes());
        bytes[24..].copy_from_slice(&self.disk.to_le_bytes());
        bytes
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (cluster, rest) = bytes.split_first_chunk::<16>()?;

        // The rest is two numbers, laid out like a log position.
        let LogPosition { index: broker, term: disk } = LogPosition::from_bytes(rest)?;
        Some(Self { cluster: u128::from_le_bytes(*cluster), broker, disk })
    }
}

/// Applied entries that are kept for lagging followers, in bytes.
const LOG_BYTES_MAX: usize = 32 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_of_large_entries_is_cut_by_size() {
        let backend = redb::backends::InMemoryBackend::new();
        let database = Database::builder().create_with_backend(backend).unwrap();
        RaftStore::join(&database, NodeIdentity { cluster: 1, broker: 1, disk: 1 }).unwrap();
        let mut store = RaftStore::open(database).unwrap();
        let data = bytes::Bytes::from(vec![0; LOG_BYTES_MAX / 32]);
        store.log.extend((1..=40).map(|index| Entry {
            index,
            data: data.clone(),
            ..Entry::default()
        }));

        assert_eq!(store.cut_by_size(32), None, "entries that are not applied do not count");
        assert_eq!(store.cut_by_size(33), Some(17));
    }
}
