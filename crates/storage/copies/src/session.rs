//! The origin's side of one connection to a copy: [`MirrorSession::begin`], [`MirrorSession::is_ahead_of`], and if it
//! is not, [`MirrorSession::claim`].

use crate::error::{ArchiveError, io_error};
use crate::files::{self, OpenFile, lock};
use crate::layout::{COMPANIONS, WalEnds, WalFile};
use crate::lineage::RunHistory;
use crate::protocol::{CopyInventory, CopyOperation, CopyRequest, RequestHead};
use std::collections::BTreeMap;
use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;

/// What the threads that write to one copy share.
pub struct MirrorSession {
    pub(crate) root: PathBuf,
    copy: u64,
    id: u64,
    #[expect(clippy::type_complexity, reason = "one callback")]
    transport: Box<dyn Fn(Vec<u8>) -> Result<Vec<u8>, String> + Send + Sync>,
    /// What the holder had at the beginning.
    pub(crate) inventory: CopyInventory,
    /// How much it has of each WAL file.
    pub(crate) wal_sent: Mutex<BTreeMap<WalFile, u64>>,
    /// Those of its manifest.
    pub(crate) covered: Mutex<Option<WalEnds>>,
    /// Whether a follower cannot go on without a new manifest. Relaxed: it carries no data.
    pub(crate) needs_commit: AtomicBool,
    /// The inode, size and time of each companion that was sent.
    companions: Mutex<[[i128; 4]; COMPANIONS.len()]>,
}

impl MirrorSession {
    /// Asks the holder what it has. `id` must be new, and `transport` takes a request to [`crate::HeldCopy::answer`].
    ///
    /// # Errors
    /// The holder does not answer, or refuses.
    pub fn begin(
        root: &Path,
        copy: u64,
        id: u64,
        transport: impl Fn(Vec<u8>) -> Result<Vec<u8>, String> + Send + Sync + 'static,
    ) -> Result<Self, ArchiveError> {
        let mut session = Self {
            root: root.to_owned(),
            copy,
            id,
            transport: Box::new(transport),
            inventory: CopyInventory::default(),
            wal_sent: Mutex::default(),
            covered: Mutex::default(),
            needs_commit: AtomicBool::new(true),
            companions: Mutex::default(),
        };
        let reply = session.call(CopyOperation::Begin, &[])?;
        let inventory: CopyInventory =
            serde_json::from_slice(&reply).map_err(|_| ArchiveError::Malformed)?;

        session.wal_sent = Mutex::new(inventory.wal.iter().map(|it| (it.file, it.bytes)).collect());
        session.covered = Mutex::new(
            inventory.manifest.as_ref().filter(|_| inventory.is_whole).map(|it| it.covered),
        );
        Ok(Self { inventory, ..session })
    }

    /// Returns whether the copy may have data that this disk has lost.
    pub fn is_ahead_of(&self, runs: &RunHistory, now: WalEnds) -> bool {
        !runs.includes(&self.inventory, now)
    }

    /// Returns whether the holder had a manifest and all of its files.
    pub fn was_whole(&self) -> bool {
        self.inventory.is_whole
    }

    /// Prepares for writing.
    ///
    /// # Errors
    /// Either side cannot write.
    pub fn claim(&self, runs: &mut RunHistory) -> Result<(), ArchiveError> {
        self.call(CopyOperation::Claim { run: runs.save()? }, &[]).map(drop)
    }

    /// Checks that the holder still has the session, and tells it up to when the copy has everything.
    ///
    /// # Errors
    /// It has not.
    pub fn heartbeat(&self, current_ms: Option<i64>) -> Result<(), ArchiveError> {
        self.call(CopyOperation::Heartbeat { current_ms }, &[]).map(drop)
    }

    pub(crate) fn call(
        &self,
        operation: CopyOperation,
        payload: &[u8],
    ) -> Result<Vec<u8>, ArchiveError> {
        let head = RequestHead {
            copy: self.copy,
            session: self.id,
            checksum: crc32c::crc32c(payload),
            operation,
        };
        (self.transport)(CopyRequest { head, payload }.encode()).map_err(ArchiveError::Holder)
    }

    pub(crate) fn send_companions(&self) -> Result<(), ArchiveError> {
        // The lock is held throughout, so that an older version cannot overtake a newer one.
        let mut sent = lock(&self.companions);
        for (index, name) in COMPANIONS.iter().enumerate() {
            let path = self.root.join(name);
            let Some(found) = files::metadata(&path)? else { continue };
            let stamp = [
                found.ino().into(),
                found.len().into(),
                found.mtime().into(),
                found.mtime_nsec().into(),
            ];
            if sent[index] != stamp {
                self.call(
                    CopyOperation::WriteCompanion { index },
                    &std::fs::read(&path).map_err(io_error("read", &path))?,
                )?;
                sent[index] = stamp;
            }
        }
        Ok(())
    }

    /// Sends what the holder lacks of a WAL file's first `bytes`. Two threads that do so at once write the same.
    pub(crate) fn send_wal(
        &self,
        file: WalFile,
        open: &OpenFile,
        bytes: u64,
    ) -> Result<(), ArchiveError> {
        let mut offset = 0;
        loop {
            offset = *lock(&self.wal_sent)
                .entry(file)
                .and_modify(|sent| *sent = offset.max(*sent))
                .or_insert(offset);
            if offset >= bytes {
                return Ok(());
            }
            let piece = open.read_piece(offset, bytes)?;
            self.call(CopyOperation::WriteWal { file, offset }, &piece)?;
            offset += piece.len() as u64;
        }
    }
}

impl fmt::Debug for MirrorSession {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("MirrorSession").field("copy", &self.copy).finish_non_exhaustive()
    }
}
