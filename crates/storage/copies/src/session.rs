//! The origin's side of one connection to a copy.
//!
//! ```text
//! begin ─▶ is_ahead_of? ─ no ──▶ claim ─▶ WAL and history are written, with heartbeats between
//!                       └ yes ─▶ nothing is written, since the copy may have data that this disk has lost
//! ```
//!
//! A session ends with its first error. Beginning the next one makes the holder refuse this one's requests.

use crate::error::{CopyError, io_error};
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
use std::time::SystemTime;

/// What the threads that write to one copy share.
pub struct MirrorSession {
    pub(crate) root: PathBuf,
    copy: u64,
    id: u64,
    #[expect(clippy::type_complexity, reason = "one callback")]
    transport: Box<dyn Fn(Vec<u8>) -> Result<Vec<u8>, String> + Send + Sync>,
    /// What the holder had when the session began.
    pub(crate) inventory: CopyInventory,
    /// How many bytes the holder has of each WAL file.
    pub(crate) wal_sent: Mutex<BTreeMap<WalFile, u64>>,
    /// The WAL positions that the copy's manifest covers, or `None` while the copy lacks files.
    pub(crate) covered: Mutex<Option<WalEnds>>,
    /// Whether a WAL cannot be mirrored further without a new manifest. Relaxed: it carries no data.
    pub(crate) needs_commit: AtomicBool,
    /// The version of each of the [`COMPANIONS`] that this session has sent last.
    sent_companions: Mutex<[Option<FileStamp>; COMPANIONS.len()]>,
}

/// What changes when a file is replaced or written to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct FileStamp {
    inode: u64,
    bytes: u64,
    modified: Option<SystemTime>,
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
    ) -> Result<Self, CopyError> {
        let mut session = Self {
            root: root.to_owned(),
            copy,
            id,
            transport: Box::new(transport),
            inventory: CopyInventory::default(),
            wal_sent: Mutex::default(),
            covered: Mutex::default(),
            needs_commit: AtomicBool::new(true),
            sent_companions: Mutex::default(),
        };
        let reply = session.call(CopyOperation::Begin, &[])?;
        let inventory: CopyInventory =
            serde_json::from_slice(&reply).map_err(|_| CopyError::Malformed)?;

        // Sending goes on where the holder's WAL ends. A manifest vouches for nothing while one of its files is missing.
        let wal_sent = inventory.wal.iter().map(|prefix| (prefix.file, prefix.bytes));
        let manifest = inventory.manifest.as_ref().filter(|_| inventory.is_whole);
        session.wal_sent = Mutex::new(wal_sent.collect());
        session.covered = Mutex::new(manifest.map(|manifest| manifest.covered));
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

    /// Records on the holder that this run writes to the copy from now on.
    ///
    /// # Errors
    /// Either side cannot write.
    pub fn claim(&self, runs: &mut RunHistory) -> Result<(), CopyError> {
        // The run is saved first. After a crash, the disk would otherwise not know the run of its own copy.
        let run = runs.save()?;
        self.call(CopyOperation::Claim { run }, &[]).map(drop)
    }

    /// Checks that the holder still has the session, and tells it up to when the copy has everything.
    ///
    /// # Errors
    /// The holder does not answer, or has lost the copy or the session.
    pub fn heartbeat(&self, current_ms: Option<i64>) -> Result<(), CopyError> {
        self.call(CopyOperation::Heartbeat { current_ms }, &[]).map(drop)
    }

    /// Sends one request to the holder, and returns its reply.
    pub(crate) fn call(
        &self,
        operation: CopyOperation,
        payload: &[u8],
    ) -> Result<Vec<u8>, CopyError> {
        let head = RequestHead {
            copy: self.copy,
            session: self.id,
            checksum: crc32c::crc32c(payload),
            operation,
        };
        (self.transport)(CopyRequest { head, payload }.encode()).map_err(CopyError::Holder)
    }

    /// Sends those of the [`COMPANIONS`] that have changed since this session sent them.
    pub(crate) fn send_companions(&self) -> Result<(), CopyError> {
        // The lock is held throughout, so that an older version cannot overtake a newer one.
        let mut sent = lock(&self.sent_companions);
        for (index, name) in COMPANIONS.iter().enumerate() {
            let path = self.root.join(name);
            let Some(found) = files::metadata(&path)? else { continue };

            // The stamp is taken before the reading, so a change between the two is sent again next time.
            let stamp = FileStamp {
                inode: found.ino(),
                bytes: found.len(),
                modified: found.modified().ok(),
            };
            if sent[index] == Some(stamp) {
                continue;
            }

            let contents = std::fs::read(&path).map_err(io_error("read", &path))?;
            self.call(CopyOperation::WriteCompanion { index }, &contents)?;
            sent[index] = Some(stamp);
        }
        Ok(())
    }

    /// Sends what the holder lacks of a WAL file's first `bytes`. Two threads that do so at once write the same.
    pub(crate) fn send_wal(
        &self,
        file: WalFile,
        open: &OpenFile,
        bytes: u64,
    ) -> Result<(), CopyError> {
        let mut offset = self.note_sent(file, 0);
        while offset < bytes {
            let piece = open.read_piece(offset, bytes)?;
            self.call(CopyOperation::WriteWal { file, offset }, &piece)?;
            offset = self.note_sent(file, offset + piece.len() as u64);
        }
        Ok(())
    }

    /// Records that the holder has a file's first `bytes`. Returns how many it has, which another thread may have raised.
    fn note_sent(&self, file: WalFile, bytes: u64) -> u64 {
        let mut wal_sent = lock(&self.wal_sent);
        let sent = wal_sent.entry(file).or_default();
        *sent = bytes.max(*sent);
        *sent
    }
}

impl fmt::Debug for MirrorSession {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("MirrorSession").field("copy", &self.copy).finish_non_exhaustive()
    }
}
