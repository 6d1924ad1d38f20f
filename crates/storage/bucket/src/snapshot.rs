//! Folders and their snapshots. A snapshot is one line with the [`ContentId`] of the rest, and then JSON.

use crate::content::{ContentId, FolderId, twice_if_damaged};
use crate::error::BucketError;
use crate::target::{ArchiveTarget, side_by_side};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path};
use strobe_journal::cold::StoredFile;

/// The files of a state directory at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Snapshot {
    pub(crate) version: u32,
    /// That moment, in ms since 1970.
    pub made_ms: i64,
    /// What the broker says about itself.
    pub origin: serde_json::Value,
    /// By their relative paths.
    pub(crate) files: BTreeMap<String, ArchivedFile>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct ArchivedFile {
    pub(crate) content: ContentId,
    /// The folder that has the content. It is another one only for a while after a restore.
    pub(crate) home: FolderId,
    /// What may stand in for a segment on the disk. It is in the snapshot's own folder.
    pub(crate) stub: Option<ContentId>,
    /// The time of a segment's newest data.
    pub(crate) last_ms: i64,
    /// The local file's inode and time, which save reading it again.
    pub(crate) identity: [u64; 2],
}

/// What an archive has of one state directory.
#[derive(Debug)]
pub struct FolderSummary {
    /// Its id.
    pub id: FolderId,
    /// Its newest snapshot that is intact.
    pub snapshot: Option<Snapshot>,
}

#[derive(Deserialize)]
struct FormatVersion {
    version: u32,
}

impl ArchiveTarget {
    /// Lists all folders.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub fn folders(&self) -> Result<Vec<FolderSummary>, BucketError> {
        let mut folders = Vec::new();
        for id in self.list("")?.keys().filter_map(|name| name.parse().ok()) {
            let snapshot = self.snapshot_at(id, i64::MAX)?;
            // Some servers keep empty folders.
            if snapshot.is_some() || !self.list(&id.data_key(""))?.is_empty() {
                folders.push(FolderSummary { id, snapshot });
            }
        }
        Ok(folders)
    }

    /// Returns a folder's newest intact snapshot that was made no later than `time_ms`.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub fn snapshot_at(
        &self,
        folder: FolderId,
        time_ms: i64,
    ) -> Result<Option<Snapshot>, BucketError> {
        for name in self.snapshot_names(folder)?.iter().rev() {
            match self.read_snapshot(folder, name) {
                Err(why) if why.is_loss() => log::warn!("skipped a snapshot: {why}"),
                Ok(snapshot) if snapshot.made_ms > time_ms => {}
                read => return read.map(Some),
            }
        }
        Ok(None)
    }

    /// Deletes a folder. Returns how many bytes it had.
    ///
    /// # Errors
    /// A request failed. Another call continues.
    pub fn remove_folder(&self, folder: FolderId) -> Result<u64, BucketError> {
        let mut bytes = 0;
        for part in [folder.snapshot_key(""), folder.data_key("")] {
            let objects = Vec::from_iter(self.list(&part)?);
            side_by_side(&objects, 8, |object| self.delete(format!("{part}{}", object.0)))?;
            bytes += objects.iter().map(|object| object.1).sum::<u64>();
        }
        Ok(bytes)
    }

    /// Returns the oldest first.
    pub(crate) fn snapshot_names(&self, folder: FolderId) -> Result<Vec<String>, BucketError> {
        Ok(self
            .list(&folder.snapshot_key(""))?
            .into_keys()
            .filter(|name| snapshot_number(name).is_some())
            .collect())
    }

    pub(crate) fn read_snapshot(
        &self,
        folder: FolderId,
        name: &str,
    ) -> Result<Snapshot, BucketError> {
        let key = folder.snapshot_key(name);
        twice_if_damaged(|| Snapshot::decode(&key, &self.get(key.clone(), None)?))
    }
}

impl Snapshot {
    /// Returns the size of all files.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.files.values().map(|file| file.content.bytes).sum()
    }

    /// Returns the relative path of each file.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str)
    }

    /// Returns the folders that have its files.
    #[must_use]
    pub fn homes(&self) -> BTreeSet<FolderId> {
        self.files.values().map(|file| file.home).collect()
    }

    /// Parses the object `key`.
    ///
    /// # Errors
    /// It is damaged, or of a later version.
    pub fn decode(key: &str, bytes: &[u8]) -> Result<Self, BucketError> {
        let damaged = || BucketError::Damaged(key.to_owned());
        let (sum, json) = str::from_utf8(bytes)
            .ok()
            .and_then(|text| text.split_once('\n'))
            .ok_or_else(damaged)?;
        if sum != String::from(ContentId::of(json.as_bytes())) && !cfg!(fuzzing) {
            return Err(damaged());
        }
        let FormatVersion { version } = serde_json::from_str(json).map_err(|_| damaged())?;
        if version != VERSION {
            return Err(BucketError::Refused(format!(
                "{key} has format {version}, and this program reads {VERSION}: upgrade it"
            )));
        }

        // These paths are written to, so none may lead out of the directory.
        let is_below = |path: &str| {
            !path.is_empty()
                && Path::new(path).components().all(|it| matches!(it, Component::Normal(_)))
        };
        serde_json::from_str(json)
            .ok()
            .filter(|it: &Self| it.paths().all(is_below))
            .ok_or_else(damaged)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let json = serde_json::to_string(self).expect("plain data is serializable");
        format!("{}\n{json}", String::from(ContentId::of(json.as_bytes()))).into()
    }

    pub(crate) fn digests(&self) -> Vec<u128> {
        self.files
            .values()
            .flat_map(|file| [Some(file.content), file.stub])
            .flatten()
            .map(|id| id.digest)
            .collect()
    }
}

impl ArchivedFile {
    /// Returns whether `local` was its stub, and no longer begins like one.
    pub(crate) fn is_mangled_stub(&self, local: &StoredFile) -> bool {
        local.stub().is_none()
            && self.stub.is_some_and(|stub| local.bytes().is_ok_and(|bytes| bytes <= stub.bytes))
    }
}

impl From<FolderId> for String {
    fn from(id: FolderId) -> Self {
        id.to_string()
    }
}

pub(crate) fn snapshot_number(name: &str) -> Option<u64> {
    let (number, random) = name.split_once('-')?;
    u64::from_str_radix(random, 16).and_then(|_| number.parse()).ok()
}

pub(crate) const VERSION: u32 = 1;
