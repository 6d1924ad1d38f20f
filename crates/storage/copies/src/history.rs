//! Brings a copy's files and manifest up to date. The first copy, a catch-up and a repair are all the same round.

use crate::error::{CopyError, io_error};
use crate::files::{OpenFile, PIECE_BYTES, lock, piece_offsets};
use crate::layout::{WalEnds, WalFile, WalPrefix};
use crate::listing::SourceListing;
use crate::manifest::{CopyManifest, FileVersion, StoredObject};
use crate::protocol::CopyOperation;
use crate::session::MirrorSession;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::{fmt, io};

/// What a round needs of the running broker.
pub struct MirrorSource<'a> {
    /// Lists the finished files of the stores, without their WALs.
    pub files: &'a dyn Fn() -> io::Result<Vec<PathBuf>>,
    /// Returns how far the WALs are committed.
    pub wal_ends: &'a dyn Fn() -> WalEnds,
    /// Is called with the size of each piece that was read, and may wait to limit the rate.
    pub pace: &'a dyn Fn(u64),
    /// Is told how many bytes of finished files the copy lacks.
    pub report_missing: &'a dyn Fn(u64),
}

/// What one session knows of the holder's files.
#[derive(Debug)]
pub struct HistoryMirror<'a> {
    pub(crate) session: &'a MirrorSession,
    pub(crate) source: MirrorSource<'a>,
    /// What the holder has, listed in its manifest or not.
    objects: BTreeMap<FileVersion, StoredObject>,
    pub(crate) manifest: CopyManifest,
    committed: SourceListing,
}

impl<'a> HistoryMirror<'a> {
    /// Begins with what the session has found.
    #[must_use]
    pub fn new(session: &'a MirrorSession, source: MirrorSource<'a>) -> Self {
        let objects = session
            .inventory
            .objects
            .iter()
            .map(|object| (object.version.clone(), object.clone()))
            .collect();
        let manifest = session.inventory.manifest.clone().unwrap_or_default();
        Self { session, source, objects, manifest, committed: SourceListing::default() }
    }

    /// Makes the next round cover the WALs up to their present ends, even if no file has changed.
    pub fn request_commit(&self) {
        self.session.needs_commit.store(true, Ordering::Relaxed);
    }

    /// Returns whether the copy has all files that existed at the call. If not, call it again.
    ///
    /// # Errors
    /// The session has failed, or a local file cannot be read.
    pub fn round(&mut self) -> Result<bool, CopyError> {
        // Records before these ends are in the listed files. Those of the listed segments are before the later ends.
        let covered = (self.source.wal_ends)();
        let listing = self.list()?;
        if listing == self.committed && !self.session.needs_commit.load(Ordering::Relaxed) {
            return Ok(true);
        }
        let wanted: Vec<_> =
            listing.files.iter().filter(|file| !self.objects.contains_key(file.0)).collect();
        let mut missing_bytes: u64 = wanted.iter().map(|file| file.1).sum();
        (self.source.report_missing)(missing_bytes);

        // Once open, the files may be replaced or removed while they are sent.
        let root = &self.session.root;
        let open_files =
            open_all(wanted.iter().take(OPEN_MAX).map(|file| root.join(file.0.name.as_str())))?;
        let open_wal = open_all(listing.wal.iter().map(|file| file.path(root)))?;
        let (Some(open_files), Some(open_wal)) = (open_files, open_wal) else { return Ok(false) };
        if self.list()? != listing || self.restore_missing(&listing)? {
            return Ok(false);
        }
        let ends = (self.source.wal_ends)();

        self.discard_outdated(&listing)?;
        for (&(version, &bytes), open) in wanted.iter().zip(open_files) {
            let object = self.upload(version, &open, bytes)?;
            self.objects.insert(version.clone(), object);
            missing_bytes -= bytes;
            (self.source.report_missing)(missing_bytes);
        }
        if wanted.len() > OPEN_MAX {
            return Ok(false);
        }

        let wal = self.send_wal(&listing.wal, open_wal, ends)?;
        self.commit(listing, wal, covered).map(|()| true)
    }

    pub(crate) fn upload(
        &self,
        version: &FileVersion,
        open: &OpenFile,
        bytes: u64,
    ) -> Result<StoredObject, CopyError> {
        let mut object = StoredObject { version: version.clone(), bytes, checksum: 0 };
        for offset in piece_offsets(bytes) {
            let piece = open.read_piece(offset, bytes)?;
            object.checksum = crc32c::crc32c_append(object.checksum, &piece);
            let finishes = (offset + PIECE_BYTES >= bytes).then(|| object.clone());
            self.session.call(CopyOperation::WriteObject { offset, finishes }, &piece)?;
            (self.source.pace)(piece.len() as u64);
        }
        Ok(object)
    }

    fn list(&self) -> Result<SourceListing, CopyError> {
        let root = &self.session.root;
        SourceListing::read(
            root,
            &(self.source.files)().map_err(io_error("list the files in", root))?,
        )
    }

    /// Fetches the segments that have vanished from under a store. Returns whether there was one.
    fn restore_missing(&self, listing: &SourceListing) -> Result<bool, CopyError> {
        let mut has_restored = false;
        for object in &self.manifest.objects {
            if listing.missing.contains(&object.version.name) && self.is_copy_intact(object)? {
                self.restore(object)?;
                has_restored = true;
            }
        }
        Ok(has_restored)
    }

    /// Without this, rounds that never reach their commit would fill the holder's disk.
    fn discard_outdated(&mut self, listing: &SourceListing) -> Result<(), CopyError> {
        let listed: BTreeSet<_> =
            self.manifest.objects.iter().map(|object| &object.version).collect();
        let outdated = self.objects.extract_if(.., |version, _| {
            !listing.files.contains_key(version) && !listed.contains(version)
        });
        let outdated: Vec<_> = outdated.map(|(version, _)| version).collect();
        if !outdated.is_empty() {
            self.session.call(CopyOperation::Discard(outdated), &[])?;
        }
        Ok(())
    }

    /// This is not paced: at a rate below that of ingest, the copy would never catch up.
    fn send_wal(
        &self,
        files: &[WalFile],
        open: Vec<OpenFile>,
        ends: WalEnds,
    ) -> Result<Vec<WalPrefix>, CopyError> {
        self.session.send_companions()?;
        let mut sent = Vec::new();
        for (&file, open) in files.iter().zip(open) {
            // A removal that was not synced is undone by a power failure. That file is sealed.
            if !self.manifest.replaces(file) {
                let bytes = ends[file.store].committed_bytes(file.number, open.metadata()?.len());
                self.session.send_wal(file, &open, bytes)?;
                sent.push(WalPrefix { file, bytes });
            }
        }
        Ok(sent)
    }

    fn commit(
        &mut self,
        listing: SourceListing,
        wal: Vec<WalPrefix>,
        covered: WalEnds,
    ) -> Result<(), CopyError> {
        self.objects.retain(|version, _| listing.files.contains_key(version));
        let manifest =
            CopyManifest { objects: self.objects.values().cloned().collect(), wal, covered };
        self.session.call(CopyOperation::Commit(manifest.clone()), &[])?;

        *lock(&self.session.covered) = Some(covered);
        lock(&self.session.wal_sent).retain(|file, _| !manifest.replaces(*file));
        self.session.needs_commit.store(false, Ordering::Relaxed);
        self.manifest = manifest;
        self.committed = listing;
        Ok(())
    }
}

/// Returns `None` if one of the files is gone.
fn open_all(paths: impl Iterator<Item = PathBuf>) -> Result<Option<Vec<OpenFile>>, CopyError> {
    paths.map(OpenFile::open).collect()
}

impl fmt::Debug for MirrorSource<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("MirrorSource").finish_non_exhaustive()
    }
}

/// How many finished files one round sends.
const OPEN_MAX: usize = 128;
