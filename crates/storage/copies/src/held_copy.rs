//! Another broker's files on this disk.
//!
//! ```text
//! manifest, run            each twice, with a checksum
//! current                  when the copy last had everything; not synced
//! files/NAME@…@CRC32C      segments, and versions of small files
//! store/wal/, logs/wal/    as at the origin, and so are the keyring and logs/deletions
//! ```

use crate::error::{CopyError, io_error};
use crate::files::{self, OpenFile, file_bytes, lock};
use crate::layout::{COMPANIONS, StoreKind, WalFile, WalPrefix};
use crate::manifest::{CopyManifest, OBJECTS_DIR, StoredObject};
use crate::protocol::{CopyInventory, CopyOperation, CopyRequest, to_json};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

/// One broker's copy. Its WALs and its objects may be written at the same time.
#[derive(Debug)]
pub struct HeldCopy {
    dir: PathBuf,
    /// Held for reading throughout each request.
    session: RwLock<SessionState>,
    manifest: Mutex<Arc<CopyManifest>>,
    /// A write that fails cuts its file back, which must not undo another's.
    wal_writes: [Mutex<()>; 2],
    /// `SeqCst`: it rises before a write is acknowledged, so no later query takes an older clone for current.
    changes: AtomicU64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum SessionState {
    Idle,
    Open(u64),
    Frozen,
}

/// What [`HeldCopy::link_to`] has found.
#[derive(Clone, Copy, Debug)]
pub struct CloneReport {
    /// Whether it has a manifest, and every file of it.
    pub is_whole: bool,
    /// The clone is outdated once [`HeldCopy::changes`] differs from this.
    pub changes: u64,
}

impl HeldCopy {
    /// Names a copy. Its directory is created by the first write.
    #[must_use]
    pub fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            session: RwLock::new(SessionState::Idle),
            manifest: Mutex::default(),
            wal_writes: Default::default(),
            changes: AtomicU64::new(0),
        }
    }

    /// Returns its directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Counts the writes since this process started.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::SeqCst)
    }

    /// Returns a time, by the origin's clock, up to which it has everything.
    pub fn current_ms(&self) -> Option<i64> {
        fs::read_to_string(self.dir.join(CURRENT)).ok()?.parse().ok()
    }

    /// Waits for the running requests, and refuses all later ones.
    pub fn freeze(&self) {
        *self.session.write().unwrap_or_else(PoisonError::into_inner) = SessionState::Frozen;
    }

    /// Returns its size on the disk.
    ///
    /// # Errors
    /// A directory cannot be read.
    pub fn bytes(&self) -> Result<u64, CopyError> {
        let mut bytes = self.objects()?.iter().map(|object| object.bytes).sum();
        for path in WalFile::list(&self.dir)?
            .iter()
            .map(|file| file.path(&self.dir))
            .chain([self.dir.join(UNFINISHED)])
        {
            bytes += file_bytes(&path)?.unwrap_or(0);
        }
        Ok(bytes)
    }

    /// Carries out a request, and returns the reply. What it wrote is durable by then.
    ///
    /// # Errors
    /// The request does not fit what is here, or a file operation failed.
    pub fn answer(&self, request: CopyRequest<'_>) -> Result<Vec<u8>, CopyError> {
        let CopyRequest { head, payload } = request;
        if matches!(head.operation, CopyOperation::Begin) {
            let mut session = self.session.write().unwrap_or_else(PoisonError::into_inner);
            if *session != SessionState::Frozen {
                *session = SessionState::Open(head.session);
            }
        }
        let session = self.session.read().unwrap_or_else(PoisonError::into_inner);
        if *session != SessionState::Open(head.session) {
            return Err(CopyError::SessionEnded);
        }

        self.changes.fetch_add(u64::from(!payload.is_empty()), Ordering::SeqCst);
        match head.operation {
            CopyOperation::Begin => return Ok(to_json(&self.inventory()?)),
            CopyOperation::Claim { run } => files::save(&self.dir.join(RUN), &run)?,
            CopyOperation::Heartbeat { current_ms } => self.heartbeat(current_ms)?,
            CopyOperation::WriteCompanion { index } => {
                files::replace(
                    &self.dir.join(COMPANIONS.get(index).ok_or(CopyError::Malformed)?),
                    payload,
                )?;
            }
            CopyOperation::WriteWal { file, .. } if self.manifest().replaces(file) => {}
            CopyOperation::WriteWal { file, offset } => {
                let _writing = lock(&self.wal_writes[file.store as usize]);
                OpenFile::edit(file.path(&self.dir))?.write_piece(offset, payload)?;
            }
            CopyOperation::WriteObject { offset, finishes } => {
                self.write_object(offset, payload, finishes)?;
            }
            CopyOperation::Discard(versions) => {
                let versions = BTreeSet::from_iter(versions);
                self.remove_unlisted(|object| versions.contains(&object.version))?;
            }
            CopyOperation::Commit(manifest) => self.commit(manifest)?,
            CopyOperation::Read { object, offset } => return self.read(&object, offset),
            CopyOperation::Checksum { object, offset, checksum } => {
                return Ok(to_json(
                    &self
                        .read(&object, offset)
                        .ok()
                        .map(|piece| crc32c::crc32c_append(checksum, &piece)),
                ));
            }
        }
        Ok(Vec::new())
    }

    /// Hard-links its files into the new directory `to`, as they were laid out at the origin.
    ///
    /// # Errors
    /// A file operation failed.
    pub fn link_to(&self, to: &Path) -> Result<CloneReport, CopyError> {
        let _no_requests = self.session.write().unwrap_or_else(PoisonError::into_inner);
        let manifest: Option<CopyManifest> = files::load(&self.dir.join(MANIFEST))?;
        let is_whole = manifest.as_ref().is_some_and(|manifest| self.check(manifest).is_ok());
        let manifest = manifest.unwrap_or_default();

        let objects = manifest
            .objects
            .iter()
            .map(|it| (it.path(&self.dir), to.join(it.version.name.as_str())));
        let wal = WalFile::list(&self.dir)?.into_iter().filter(|file| !manifest.replaces(*file));
        // An empty file is left by a crash before its first write, and a journal would report it as damage.
        let wal = wal.filter(|file| !matches!(file_bytes(&file.path(&self.dir)), Ok(Some(0))));
        let links = objects
            .chain(wal.map(|file| (file.path(&self.dir), file.path(to))))
            .chain(COMPANIONS.map(|name| (self.dir.join(name), to.join(name))));

        let mut dirs = BTreeSet::new();
        for (from, to) in links {
            files::create_parent(&to)?;
            files::if_present(fs::hard_link(&from, &to)).map_err(io_error("link", &from))?;
            dirs.extend(to.parent().map(Path::to_owned));
        }
        dirs.iter().try_for_each(|dir| {
            strobe_journal::disk::sync_dir(dir).map_err(io_error("sync", dir))
        })?;
        Ok(CloneReport { is_whole, changes: self.changes() })
    }

    fn inventory(&self) -> Result<CopyInventory, CopyError> {
        let manifest: Option<CopyManifest> = files::load(&self.dir.join(MANIFEST))?;
        *lock(&self.manifest) = Arc::new(manifest.clone().unwrap_or_default());

        // A process that was killed may have written more than it has synced.
        let wal =
            [StoreKind::Samples.intact_wal(&self.dir)?, StoreKind::Logs.intact_wal(&self.dir)?]
                .concat();
        wal.iter().try_for_each(|it| OpenFile::edit(it.file.path(&self.dir))?.sync())?;

        let mut objects = self.objects()?;
        objects.retain(|object| self.has(object));
        let is_whole = manifest.as_ref().is_some_and(|manifest| self.check(manifest).is_ok());
        Ok(CopyInventory {
            run: files::load(&self.dir.join(RUN))?,
            manifest,
            is_whole,
            objects,
            wal,
        })
    }

    fn heartbeat(&self, current_ms: Option<i64>) -> Result<(), CopyError> {
        files::metadata(&self.dir.join(RUN))?.ok_or(CopyError::SessionEnded)?;

        // An older time only widens a warning, so a full disk is no reason to fail.
        if let Some(current_ms) = current_ms {
            let path = self.dir.join(CURRENT);
            let draft = path.with_extension("new");
            drop(fs::write(&draft, current_ms.to_string()).and_then(|()| fs::rename(&draft, path)));
        }
        Ok(())
    }

    fn write_object(
        &self,
        offset: u64,
        piece: &[u8],
        finishes: Option<StoredObject>,
    ) -> Result<(), CopyError> {
        let path = self.dir.join(UNFINISHED);
        if offset == 0 {
            files::remove(&path)?;
        }
        OpenFile::edit(path.clone())?.write_piece(offset, piece)?;
        finishes.map_or(Ok(()), |object| files::rename(&path, &object.path(&self.dir)))
    }

    fn commit(&self, manifest: CopyManifest) -> Result<(), CopyError> {
        self.check(&manifest)?;
        self.changes.fetch_add(1, Ordering::SeqCst);
        files::save(&self.dir.join(MANIFEST), &manifest)?;
        *lock(&self.manifest) = Arc::new(manifest);

        let mut sealed =
            WalFile::list(&self.dir)?.into_iter().filter(|file| self.manifest().replaces(*file));
        sealed.try_for_each(|file| files::remove(&file.path(&self.dir)))?;
        self.remove_unlisted(|_| true)
    }

    /// Fails unless every listed file is here, and has its size.
    fn check(&self, manifest: &CopyManifest) -> Result<(), CopyError> {
        if let Some(object) = manifest.objects.iter().find(|object| !self.has(object)) {
            return Err(CopyError::Mismatch(object.version.name.as_str().to_owned()));
        }
        for WalPrefix { file, bytes } in &manifest.wal {
            if file_bytes(&file.path(&self.dir))?.unwrap_or(0) < *bytes {
                return Err(CopyError::Mismatch(file.path(Path::new("")).display().to_string()));
            }
        }
        Ok(())
    }

    fn remove_unlisted(
        &self,
        is_selected: impl Fn(&StoredObject) -> bool,
    ) -> Result<(), CopyError> {
        let listed: BTreeSet<_> =
            self.manifest().objects.iter().map(|object| object.path(&self.dir)).collect();
        let selected =
            self.objects()?.into_iter().filter(is_selected).map(|object| object.path(&self.dir));
        selected.filter(|path| !listed.contains(path)).try_for_each(|path| files::remove(&path))
    }

    fn read(&self, object: &StoredObject, offset: u64) -> Result<Vec<u8>, CopyError> {
        let file = OpenFile::open(object.path(&self.dir))?.filter(|_| self.has(object));
        file.ok_or_else(|| CopyError::Mismatch(object.version.name.as_str().to_owned()))?
            .read_piece(offset, object.bytes)
    }

    fn has(&self, object: &StoredObject) -> bool {
        file_bytes(&object.path(&self.dir)).is_ok_and(|bytes| bytes == Some(object.bytes))
    }

    fn objects(&self) -> Result<Vec<StoredObject>, CopyError> {
        Ok(files::list_dir(&self.dir.join(OBJECTS_DIR))?
            .iter()
            .filter_map(|name| StoredObject::parse(name))
            .collect())
    }

    fn manifest(&self) -> Arc<CopyManifest> {
        Arc::clone(&lock(&self.manifest))
    }
}

const MANIFEST: &str = "manifest";
const RUN: &str = "run";
const CURRENT: &str = "current";
const UNFINISHED: &str = "unfinished";
