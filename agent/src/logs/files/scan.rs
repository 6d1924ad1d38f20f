//! Lists a directory, and groups its names and those in its directories of rotated files into families.

use super::file_system::{ListedName, is_absent};
use super::names::{LogFileName, former_names};
use super::problems::ProblemKind;
use super::state::TailState;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The files of the families that a scan wants.
#[derive(Debug, Default)]
pub(super) struct LogDirectoryListing {
    /// The paths of each family, by its base name.
    pub(super) families: BTreeMap<OsString, Vec<PathBuf>>,
    /// The names of the directory's regular files, by inode.
    pub(super) inodes: HashMap<u64, OsString>,
    /// The possible relatives of each family that has generations, by its base name.
    pub(super) relatives: BTreeMap<OsString, Vec<ListedName>>,
    /// It has a symbolic link that the search for directories has not seen.
    pub(super) has_new_link: bool,
}

/// Which families of a directory are to be matched.
#[derive(Debug, Default)]
pub(super) struct ScanScope {
    /// These are matched even if they have no file left.
    pub(super) bases: BTreeSet<OsString>,
    pub(super) is_all: bool,
}

impl TailState {
    /// Returns whether the family of this path is followed, or would be if it had a file.
    pub(super) fn is_wanted_family(&self, family: &Path) -> bool {
        !self.table.family(family).is_empty()
            || self.selection.select(&self.globs, family).is_some()
    }

    /// Returns `None` if the directory cannot be listed, which says nothing about its files.
    pub(super) fn list_families(
        &mut self,
        directory: &Path,
        scope: ScanScope,
    ) -> Option<LogDirectoryListing> {
        let mut listing = LogDirectoryListing::default();

        let entries = self.list_or_look_up(directory).inspect_err(|error| {
            self.problems.report_error(directory, ProblemKind::Directory, error);
        });
        let entries = entries.ok()?;
        let owner = self.selection.olddir_owners.get(directory).cloned();
        let names = names_if(owner.is_some(), &entries);
        for entry in entries {
            let path = directory.join(&entry.name);
            if entry.file_type.is_symlink() {
                listing.has_new_link |= self.is_new_link(directory, &path);
                continue;
            }

            let base = LogFileName::parse(&entry.name).base;
            let owning_family =
                owner.as_ref().filter(|_| !names.contains(&base)).map(|owner| owner.join(&base));
            match owning_family.filter(|family| self.is_wanted_family(family)) {
                Some(family) if scope.includes(&base) => self.unsettle(&Arc::from(family)),
                None if scope.includes(&base) => {
                    listing.families.entry(base).or_default().push(path);
                }
                _ => {}
            }
            if entry.file_type.is_file() {
                for former in
                    former_names(&entry.name).into_iter().filter(|it| scope.bases.contains(it))
                {
                    listing.relatives.entry(former).or_default().push(entry.clone());
                }
                listing.inodes.insert(entry.inode, entry.name);
            }
        }

        let plan = self.selection.directories.get(directory);
        for olddir in plan.map(|plan| plan.olddirs.clone()).unwrap_or_default() {
            let entries = match self.fs.list(&olddir) {
                Err(error) if error.kind() == ErrorKind::TimedOut => return None,
                listed => listed.unwrap_or_default(),
            };

            // A file under its original name shows that the directory has a family of its own.
            let names = names_if(true, &entries);
            for entry in entries.iter().filter(|entry| entry.file_type.is_file()) {
                let base = LogFileName::parse(&entry.name).base;
                if scope.includes(&base)
                    && !names.contains(&base)
                    && self.is_wanted_family(&directory.join(&base))
                {
                    listing.families.entry(base).or_default().push(olddir.join(&entry.name));
                }
            }
        }
        for base in scope.bases {
            listing.families.entry(base).or_default();
        }
        Some(listing)
    }

    fn list_or_look_up(&mut self, directory: &Path) -> io::Result<Vec<ListedName>> {
        let error = match self.fs.list(directory) {
            Err(error) if is_absent(&error) => return Ok(Vec::new()),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => error,
            listed => return listed,
        };

        let plan = self.selection.directories.get(directory);
        let names = plan.map(|plan| plan.literal_names(&self.globs)).unwrap_or_default();
        if names.is_empty() {
            return Err(error);
        }
        let mut entries = Vec::new();
        for name in BTreeSet::from_iter(names) {
            match self.fs.stat(&directory.join(&name)) {
                Ok(stat) => {
                    entries.push(ListedName { name, inode: stat.inode, file_type: stat.file_type });
                }
                Err(error) if is_absent(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(entries)
    }

    fn is_new_link(&self, directory: &Path, path: &Path) -> bool {
        let plan = self.selection.directories.get(directory);
        let is_known =
            plan.zip(path.file_name()).is_none_or(|(plan, name)| plan.links.contains(name));
        !is_known && self.selection.select(&self.globs, path).is_some()
    }
}

impl ScanScope {
    fn includes(&self, base: &OsString) -> bool {
        self.is_all || self.bases.contains(base)
    }
}

fn names_if(is_needed: bool, entries: &[ListedName]) -> BTreeSet<OsString> {
    entries.iter().filter(|_| is_needed).map(|entry| entry.name.clone()).collect()
}
