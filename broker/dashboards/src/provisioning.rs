//! Reads the files of `--dashboards`, and replaces the provisioned dashboards by them.
//!
//! As with rule files, the last change wins, and a broker that restarts with unchanged files changes nothing.
//! An invalid file does not hold back the others, and its previous dashboard stays.

use super::edits::parse_folder;
use super::file::DashboardFile;
use super::paths::{DashboardPath, find_files};
use super::table::{
    DASHBOARDS_MAX, DashboardHead, DashboardSource, DashboardTable, DashboardVersion,
    PackedDashboard,
};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use strobe_cluster::kinds::dashboards::BYTES_MAX;

/// The dashboards on this broker's disk.
#[derive(Debug, Default)]
pub(super) struct LocalDashboards {
    by_uid: BTreeMap<String, LocalDashboard>,
    failed_paths: BTreeSet<String>,
    /// Whether a directory could not be listed, so that a missing file proves nothing.
    is_incomplete: bool,
    compressed_bytes: usize,
    pub(super) errors: Vec<String>,
}

#[derive(Debug)]
struct LocalDashboard {
    path: String,
    folder: String,
    packed: PackedDashboard,
}

/// When a broker's files replace the provisioned dashboards.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProvisioningScope {
    /// Only if they differ from what this broker has read before.
    IfChanged,
    Always,
}

/// One broker's reading of its files.
pub(super) struct ProvisioningRun {
    pub(super) broker: u64,
    pub(super) scope: ProvisioningScope,
    pub(super) now_ms: i64,
    /// The result of [`LocalDashboards::digest`].
    pub(super) digest: Option<Vec<u8>>,
}

impl LocalDashboards {
    pub(super) fn read(patterns: &[String]) -> Self {
        let mut local = Self::default();

        // A file that several patterns match is loaded once.
        let mut files = BTreeMap::new();
        for pattern in patterns {
            let found = find_files(pattern);
            match &found {
                Ok(found) if found.is_empty() => {
                    local.errors.push(format!("no file matches {pattern}"));
                }
                Ok(_) => {}
                Err(why) => local.errors.push(format!("{pattern}: {why}")),
            }
            local.is_incomplete |= found.is_err();
            for file in found.unwrap_or_default() {
                let path = std::path::absolute(&file.path).unwrap_or_else(|_| file.path.clone());
                files.entry(path.display().to_string()).or_insert(file);
            }
        }

        for (path, file) in files {
            if let Err(why) = local.add(&path, &file) {
                local.errors.push(format!("{path}: {why}"));
                local.failed_paths.insert(path);
            }
        }
        local
    }

    pub(super) fn count(&self) -> usize {
        self.by_uid.len()
    }

    /// Returns a fingerprint of the dashboards, or `None` without any.
    pub(super) fn digest(&self) -> Option<Vec<u8>> {
        let mut digest = Sha256::new();
        for LocalDashboard { folder, packed, .. } in self.by_uid.values() {
            digest.update(format!("{folder}\n{}\n", packed.compressed.len()));
            digest.update(&packed.compressed);
        }
        (!self.by_uid.is_empty() || !self.failed_paths.is_empty())
            .then(|| digest.finalize().to_vec())
    }

    /// Makes the changes in `table`. Returns the uids of the dashboards that were added, changed or removed.
    pub(super) fn publish(
        &self,
        table: &mut DashboardTable<'_>,
        run: &ProvisioningRun,
    ) -> Vec<String> {
        let is_news = table.note_digest(run.broker, run.digest.clone());
        let has_moved =
            || table.provisioned_heads().iter().any(|it| self.has_moved(it, run.broker));
        if !is_news && run.scope == ProvisioningScope::IfChanged && !has_moved() {
            return Vec::new();
        }

        let mut changed = Vec::new();
        for head in table.provisioned_heads() {
            if self.has_dropped(&head, run.broker) {
                table.remove(&head);
                changed.push(head.uid);
            }
        }

        for (uid, local) in &self.by_uid {
            let before = table.head(uid).filter(|head| head.source.is_some());
            if before.as_ref().is_some_and(|head| local.is_stored_as(head, table)) {
                continue;
            }

            let stamp = DashboardVersion {
                version: before.map_or(0, |head| head.stamp.version) + 1,
                updated_ms: run.now_ms,
                updated_by: "provisioning".to_owned(),
                message: String::new(),
            };
            let source = Some(DashboardSource { broker: run.broker, path: local.path.clone() });
            let head = DashboardHead { source, ..local.packed.head(local.folder.clone(), stamp) };
            table.put(&head, &local.packed.compressed);
            changed.push(head.uid);
        }
        changed
    }

    fn add(&mut self, path: &str, found: &DashboardPath) -> Result<(), String> {
        // A pipe would block the reader, and be empty at the next reload.
        if !std::fs::metadata(path).map_err(|why| why.to_string())?.is_file() {
            return Err("not a regular file".to_owned());
        }
        let file = DashboardFile::read(&found.path).map_err(|why| why.to_string())?;
        let named = file.folder.as_deref().filter(|_| found.folder.is_empty());
        let folder = parse_folder(named.unwrap_or(&found.folder)).map_err(|why| why.message)?;

        let packed = PackedDashboard::of(file.or_stable_uid(&folder));
        if let Some(other) = self.by_uid.get(&packed.uid) {
            return Err(format!("{} has the same uid; give one of them another", other.path));
        }
        let compressed_bytes = self.compressed_bytes + packed.compressed.len();
        if self.by_uid.len() == DASHBOARDS_MAX || compressed_bytes > BYTES_MAX {
            return Err("the limit for all dashboards together is reached".to_owned());
        }

        self.compressed_bytes = compressed_bytes;
        let local = LocalDashboard { path: path.to_owned(), folder, packed };
        self.by_uid.insert(local.packed.uid.clone(), local);
        Ok(())
    }

    /// Returns whether this broker's file was renamed, or removed while it was invalid. The digest shows neither.
    fn has_moved(&self, head: &DashboardHead, broker: u64) -> bool {
        let Some(source) = head.source.as_ref().filter(|source| source.broker == broker) else {
            return false;
        };
        self.has_dropped(head, broker)
            || self.by_uid.get(&head.uid).is_some_and(|local| local.path != source.path)
    }

    fn has_dropped(&self, head: &DashboardHead, broker: u64) -> bool {
        let Some(source) = &head.source else { return false };
        let may_exist = self.is_incomplete || self.failed_paths.contains(&source.path);

        // A broker without files takes back its own, and leaves those of the others alone.
        let is_in_charge = !self.by_uid.is_empty() || source.broker == broker;
        is_in_charge && !may_exist && !self.by_uid.contains_key(&head.uid)
    }
}

impl LocalDashboard {
    fn is_stored_as(&self, head: &DashboardHead, table: &DashboardTable<'_>) -> bool {
        let stored = table.version(head, head.stamp.version);
        head.folder == self.folder
            && head.source.as_ref().is_some_and(|source| source.path == self.path)
            && stored.is_some_and(|stored| stored.compressed == self.packed.compressed)
    }
}
