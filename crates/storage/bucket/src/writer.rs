//! Keeps one folder up to date. A round is [`FolderWriter::begin`], [`FolderWriter::upload`], and
//! [`FolderWriter::balance_disk`].
//!
//! Each round starts from a listing, so a crash, an outage and an object that somebody has deleted are all repaired in
//! the same way. The name of each snapshot is saved locally before it is uploaded. A later one under another name is
//! from a copy of this state directory, and this one then moves to a new folder.

use crate::content::{ContentHasher, ContentId, ContentPiece, FolderId, page_sums, to_usize};
use crate::error::{BucketError, io_error};
use crate::snapshot::{ArchivedFile, Snapshot, VERSION, snapshot_number};
use crate::target::{ArchiveTarget, side_by_side};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use strobe_journal::cold::{SegmentOutline, StoredFile, Stub, is_segment};
use strobe_journal::disk;

/// The only writer of a folder.
#[derive(Debug)]
pub struct FolderWriter {
    pub(crate) target: ArchiveTarget,
    claim_file: PathBuf,
    claim: FolderClaim,
    /// The pieces in the folder, with their sizes.
    pub(crate) pieces: BTreeMap<String, u64>,
    /// The digests that each of the folder's snapshots needs.
    snapshots: BTreeMap<String, Vec<u128>>,
    pub(crate) newest: Snapshot,
    /// What was uploaded since, in rounds that failed.
    unlisted: BTreeMap<String, ArchivedFile>,
    /// The digest of the last upload of several pieces, which the next round continues.
    unfinished: Option<u128>,
}

/// Files that do not change during an upload.
#[derive(Debug)]
pub struct StagedFiles {
    /// Their directory.
    pub root: PathBuf,
    /// Their relative paths.
    pub paths: Vec<String>,
    /// Files that have vanished from under a store. The snapshot keeps what the last one had of them.
    pub missing: Vec<String>,
    /// See [`Snapshot`].
    pub made_ms: i64,
    /// See [`Snapshot`].
    pub origin: serde_json::Value,
    /// Describes a segment.
    pub outline: fn(&Path) -> Option<SegmentOutline>,
}

#[derive(Debug, Serialize, Deserialize)]
struct FolderClaim {
    folder: FolderId,
    /// The last snapshots that this directory has begun to write, the newest last.
    names: Vec<String>,
    /// The time of the last one that it has finished.
    made_ms: Option<i64>,
    /// Pieces that were read back wrong. They count as missing until they are uploaded again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    suspects: BTreeSet<String>,
}

impl FolderWriter {
    /// Continues the folder that `claim_file` names, or chooses a new one.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn new(target: ArchiveTarget, claim_file: PathBuf) -> Result<Self, BucketError> {
        let saved = match fs::read(&claim_file) {
            Err(why) if why.kind() == ErrorKind::NotFound => None,
            read => serde_json::from_slice(&read.map_err(io_error("read", &claim_file))?).ok(),
        };
        let claim = saved.map_or_else(FolderClaim::new, Ok)?;
        let (pieces, snapshots, newest, unlisted) = Default::default();
        Ok(Self {
            target,
            claim_file,
            claim,
            pieces,
            snapshots,
            newest,
            unlisted,
            unfinished: None,
        })
    }

    /// Returns the folder that it writes to.
    #[must_use]
    pub fn folder(&self) -> FolderId {
        self.claim.folder
    }

    /// Returns the time of the last snapshot that it has uploaded, in any run.
    #[must_use]
    pub fn made_ms(&self) -> Option<i64> {
        self.claim.made_ms
    }

    /// Returns whether the last snapshot has files in another folder.
    #[must_use]
    pub fn needs_other_folder(&self) -> bool {
        self.newest.files.values().any(|file| file.home != self.folder())
    }

    /// Returns the size of the folder's data.
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        self.pieces.values().sum()
    }

    /// Finds out what the folder has, and deletes what none of the last `kept` snapshots needs.
    ///
    /// # Errors
    /// A request failed.
    pub fn begin(&mut self, kept: usize) -> Result<(), BucketError> {
        let mut names = self.target.snapshot_names(self.folder())?;
        if names.last().is_some_and(|name| !self.claim.names.contains(name)) {
            let old = std::mem::replace(&mut self.claim, FolderClaim::new()?).folder;
            log::warn!(
                "a copy of this state directory has written to the archive's folder {old}; this broker now uses {}",
                self.folder()
            );
            names.clear();
        }
        if names.is_empty() && !self.snapshots.is_empty() && self.made_ms().is_some() {
            log::warn!(
                "the archive has lost folder {}: all that is on the disk is uploaded again",
                self.folder()
            );
        }
        self.save_claim()?;

        // Deleting comes before uploading, or a full bucket would stay full.
        self.snapshots.retain(|name, _| names.contains(name));
        let outdated = Vec::from_iter(names.drain(..names.len().saturating_sub(kept)));
        let mut are_all_known = true;
        for name in
            names.iter().filter(|name| !self.snapshots.contains_key(*name)).collect::<Vec<_>>()
        {
            match self.target.read_snapshot(self.folder(), name) {
                Err(why) if why.is_loss() => are_all_known = false,
                read => self.note_snapshot(name.clone(), read?),
            }
        }
        self.pieces = self.target.list(&self.folder().data_key(""))?;
        self.claim.suspects.retain(|name| self.pieces.get_mut(name).map(std::mem::take).is_some());

        // A bucket that refuses deletions must still get new data.
        match are_all_known.then(|| self.delete_unneeded(&outdated)) {
            Some(Err(BucketError::Refused(why))) => {
                log::warn!("cannot delete outdated data from the archive: {why}");
            }
            Some(Err(why)) => return Err(why),
            _ => {}
        }
        Ok(())
    }

    /// Uploads what the folder lacks of these files, and then their list. Returns the evicted segments that are lost.
    ///
    /// # Errors
    /// A request failed, or a file cannot be read.
    pub fn upload(&mut self, staged: StagedFiles) -> Result<Vec<String>, BucketError> {
        let StagedFiles { root, paths, missing, made_ms, origin, outline } = staged;
        let mut snapshot = Snapshot { version: VERSION, made_ms, origin, files: BTreeMap::new() };
        snapshot.files.extend(
            missing
                .into_iter()
                .filter_map(|path| self.newest.files.get(&path).map(|file| (path, *file))),
        );
        let paths = BTreeSet::from_iter(paths);
        self.unlisted.retain(|path, _| paths.contains(path));
        for path in paths {
            let known = self.unlisted.get(&path).or_else(|| self.newest.files.get(&path)).copied();
            let file = self.upload_file(&root.join(&path), known, outline)?;
            self.unlisted.insert(path.clone(), file);
            snapshot.files.insert(path, file);
        }

        // An attempt that got no answer may have been stored, so its name stays known.
        let number =
            self.claim.names.last().and_then(|name| snapshot_number(name)).unwrap_or(0) + 1;
        let name = format!("{number:012}-{:016x}", random()?);
        self.claim.names.retain(|it| {
            self.snapshots.contains_key(it)
                || snapshot_number(it) >= number.checked_sub(ATTEMPTS_KEPT)
        });
        self.claim.names.push(name.clone());
        self.save_claim()?;
        self.target.put(self.folder().snapshot_key(&name), snapshot.encode().into())?;
        if let Err(why) = self.target.read_snapshot(self.folder(), &name) {
            // Damaged snapshots must not displace the intact ones.
            drop(self.target.delete(self.folder().snapshot_key(&name)));
            return Err(why);
        }

        self.note_snapshot(name, snapshot);
        self.unlisted.clear();
        self.unfinished = None;
        self.claim.made_ms = Some(made_ms);
        self.save_claim()?;
        let lost = self
            .newest
            .files
            .iter()
            .filter(|(_, it)| it.home == self.folder() && !self.has(it.content));
        Ok(lost.map(|(path, _)| path.clone()).collect())
    }

    pub(crate) fn has(&self, content: ContentId) -> bool {
        content.pieces().all(|piece| self.pieces.get(&piece.name) == Some(&piece.bytes()))
    }

    /// Uploads the pieces that the folder lacks.
    pub(crate) fn put_missing(
        &mut self,
        content: ContentId,
        read: &dyn Fn(&ContentPiece) -> Result<Vec<u8>, BucketError>,
    ) -> Result<(), BucketError> {
        for piece in content.pieces() {
            if self.pieces.get(&piece.name) != Some(&piece.bytes()) {
                self.target.put(self.folder().data_key(&piece.name), read(&piece)?.into())?;
                self.pieces.insert(piece.name.clone(), piece.bytes());
                self.claim.suspects.remove(&piece.name);
            }
        }
        Ok(())
    }

    fn upload_file(
        &mut self,
        path: &Path,
        known: Option<ArchivedFile>,
        outline: fn(&Path) -> Option<SegmentOutline>,
    ) -> Result<ArchivedFile, BucketError> {
        let identity = identity(path, &fs::metadata(path).map_err(io_error("read", path))?);
        let known = known.filter(|it| {
            it.home == self.folder()
                && self.has(it.content)
                && it.stub.is_none_or(|it| self.has(it))
        });
        let file = match (known, StoredFile::open(path)) {
            (Some(known), _) if known.identity == identity => return Ok(known),
            (Some(known), opened)
                if known.stub.is_some()
                    && is_damaged(&opened, &known, || outline(path).is_some()) =>
            {
                return Ok(known);
            }
            (_, Err(why)) if why.kind() == ErrorKind::InvalidData => {
                fs::File::open(path).map(StoredFile::whole)
            }
            (_, opened) => opened,
        };
        let file = file.map_err(io_error("read", path))?;

        let outline = is_segment(path).then(|| outline(path)).flatten();
        let last_ms = outline.as_ref().map_or(0, |it| it.last_ms);
        let stub = match file.stub() {
            Some(stub) => Stub::clone(stub),
            None => Stub {
                resident: outline.map_or_else(Vec::new, |it| it.resident),
                ..self.upload_whole(path, &file)?
            },
        };

        let mut archived = ArchivedFile {
            content: ContentId::of_original(&stub),
            home: FolderId(stub.folder),
            stub: None,
            last_ms,
            identity,
        };
        let bytes = stub.encode(&file).map_err(io_error("read", path))?;
        if !stub.resident.is_empty() && (bytes.len() as u64) < stub.bytes {
            let id = *archived.stub.insert(ContentId::of(&bytes));
            self.put_missing(id, &|piece| {
                Ok(bytes[to_usize(piece.range.start)..to_usize(piece.range.end)].to_vec())
            })?;
        }
        Ok(archived)
    }

    /// Returns the file's stub, without resident ranges.
    fn upload_whole(&mut self, path: &Path, file: &StoredFile) -> Result<Stub, BucketError> {
        let read = |piece: &ContentPiece| {
            let mut bytes = vec![0; to_usize(piece.bytes())];
            file.read_exact_at(&mut bytes, piece.range.start)
                .map(|()| bytes)
                .map_err(io_error("read", path))
        };
        let (mut hasher, mut sums) = (ContentHasher::new(), Vec::new());
        for piece in
            (ContentId { digest: 0, bytes: file.bytes().map_err(io_error("read", path))? }).pieces()
        {
            self.target.check_running()?;
            let bytes = read(&piece)?;
            hasher.add(&bytes);
            sums.extend(page_sums(&bytes));
        }

        let content @ ContentId { digest, bytes } = hasher.finish();
        if content.pieces().count() > 1 && is_segment(path) {
            self.unfinished = Some(digest);
        }
        self.put_missing(content, &read)?;
        Ok(Stub { bytes, folder: self.folder().0, digest, resident: Vec::new(), page_sums: sums })
    }

    fn note_snapshot(&mut self, name: String, snapshot: Snapshot) {
        let is_newest = self.snapshots.last_key_value().is_none_or(|last| *last.0 < name);
        self.snapshots.insert(name, snapshot.digests());
        if is_newest {
            self.newest = snapshot;
        }
    }

    fn delete_unneeded(&mut self, outdated: &[String]) -> Result<(), BucketError> {
        for name in outdated {
            self.target.delete(self.folder().snapshot_key(name))?;
            self.snapshots.remove(name);
        }

        // Unless the last snapshot of this directory is there, pieces may belong to an unfinished upload, or to stubs.
        if self.snapshots.is_empty() || Some(self.newest.made_ms) != self.claim.made_ms {
            return Ok(());
        }
        let unlisted = self
            .unlisted
            .values()
            .flat_map(|it| [Some(it.content), it.stub])
            .flatten()
            .map(|it| it.digest);
        let needed: BTreeSet<u128> = self
            .snapshots
            .values()
            .flatten()
            .copied()
            .chain(unlisted)
            .chain(self.unfinished)
            .collect();
        let is_unneeded = |name: &str| {
            let digest = name.split_once('-').and_then(|it| u128::from_str_radix(it.0, 16).ok());
            digest.is_some_and(|digest| !needed.contains(&digest))
        };
        let unneeded = Vec::from_iter(self.pieces.extract_if(.., |name, _| is_unneeded(name)));
        side_by_side(&unneeded, 4, |piece| self.target.delete(self.folder().data_key(&piece.0)))
    }

    /// Has the next round upload this again, even after a restart.
    pub(crate) fn note_damaged(&mut self, content: ContentId) {
        self.claim.suspects.extend(content.pieces().map(|piece| piece.name));
        // The damage is what the caller reports, and each round saves the claim again.
        if let Err(why) = self.save_claim() {
            log::warn!("the damage in the archive is not recorded yet: {why}");
        }
    }

    pub(crate) fn note_intact(&mut self, content: ContentId) -> Result<(), BucketError> {
        content.pieces().for_each(|piece| _ = self.claim.suspects.remove(&piece.name));
        self.save_claim()
    }

    fn save_claim(&self) -> Result<(), BucketError> {
        let (path, bytes) = (
            &self.claim_file,
            serde_json::to_vec(&self.claim).expect("plain data is serializable"),
        );
        if fs::read(path).is_ok_and(|saved| saved == bytes) {
            return Ok(());
        }
        let saved = disk::replace(path, &path.with_extension("new"), &bytes);
        saved
            .and_then(|()| disk::sync_dir(path.parent().unwrap_or(path)))
            .map_err(io_error("write", path))
    }
}

impl FolderClaim {
    fn new() -> Result<Self, BucketError> {
        Ok(Self {
            folder: FolderId(random()?),
            names: Vec::new(),
            made_ms: None,
            suspects: BTreeSet::new(),
        })
    }
}

/// Nothing writes to a finished segment. So one that was modified keeps its identity, and its good copy in the archive.
pub(crate) fn identity(path: &Path, found: &fs::Metadata) -> [u64; 2] {
    let time = found.created().ok().filter(|_| is_segment(path)).or_else(|| found.modified().ok());
    let time_ns =
        time.and_then(|time| time.duration_since(UNIX_EPOCH).ok()?.as_nanos().try_into().ok());
    [found.ino(), time_ns.unwrap_or(0)]
}

/// Returns whether a file is worse than what the archive has under its name.
fn is_damaged(
    opened: &io::Result<StoredFile>,
    known: &ArchivedFile,
    opens: impl Fn() -> bool,
) -> bool {
    match opened {
        Ok(file) => known.is_mangled_stub(file) || !opens(),
        Err(_) => true,
    }
}

fn random() -> Result<u64, BucketError> {
    getrandom::u64().map_err(|why| {
        io_error("read", Path::new("random numbers"))(io::Error::other(why.to_string()))
    })
}

const ATTEMPTS_KEPT: u64 = 16;
