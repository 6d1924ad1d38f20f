//! Which directories the globs reach, and which names they select there.
//!
//! Directories are keyed by their resolved path, so a directory that several paths lead to is read once. A symbolic
//! link to a file selects its target's name in the target's directory, where rotation happens.

use super::file_system::{FileSystem, ListedName, is_absent};
use super::names::{LogFileName, is_archive_directory};
use crate::logs::config::path_glob::{DirectoryKind, GlobState, PathGlob};
use crate::logs::config::{FileSourceConfig, FilesConfig};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_wire::shared_sort::SharedSort;

/// The globs of all sources, in the order of their precedence.
#[derive(Debug)]
pub(super) struct GlobList {
    pub(super) config: FilesConfig,
    entries: Vec<GlobIndex>,
}

/// Where a glob is in the configuration.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct GlobIndex {
    pub(super) source: usize,
    path: usize,
}

/// The result of a search.
#[derive(Debug, Default)]
pub(super) struct FileSelection {
    pub(super) directories: BTreeMap<Arc<Path>, DirectoryPlan>,
    /// For each directory of rotated files, the directory of their originals.
    pub(super) olddir_owners: HashMap<PathBuf, Arc<Path>>,
    pub(super) failures: Vec<SearchFailure>,
    /// The number of directory entries that the search looked at.
    pub(super) entry_count: usize,
}

/// What is wanted from one directory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct DirectoryPlan {
    views: Vec<DirectoryView>,
    /// The names here that selected links point to.
    link_targets: BTreeMap<OsString, SelectedFile>,
    /// The links here that the search has followed.
    pub(super) links: BTreeSet<OsString>,
    pub(super) olddirs: BTreeSet<PathBuf>,
    /// Otherwise it only leads to directories with log files.
    pub(super) has_files: bool,
}

/// Why a file is collected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SelectedFile {
    pub(super) filename: Arc<Path>,
    pub(super) glob: GlobIndex,
}

#[derive(Debug)]
pub(super) struct SearchFailure {
    pub(super) path: PathBuf,
    pub(super) error: io::Error,
}

/// One path that leads to a directory, and the globs that match it so far.
#[derive(Clone, PartialEq, Eq, Debug)]
struct DirectoryView {
    path: PathBuf,
    cursors: Vec<GlobCursor>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct GlobCursor {
    glob: GlobIndex,
    state: GlobState,
}

struct DirectoryVisit {
    resolved: PathBuf,
    view: DirectoryView,
}

struct GlobSearch<'a> {
    globs: &'a GlobList,
    fs: &'a mut FileSystem,
    state_dir: PathBuf,
    pending: VecDeque<DirectoryVisit>,
    /// The first path of each directory by device and inode. A bind mount gives it a second one.
    first_paths: HashMap<[u64; 2], Arc<Path>>,
    selection: FileSelection,
}

impl GlobList {
    pub(super) fn new(config: FilesConfig) -> Self {
        let sources = config.sources.iter().enumerate();
        let entries = sources
            .flat_map(|(source, config)| {
                (0..config.paths.len()).map(move |path| GlobIndex { source, path })
            })
            .collect();
        Self { config, entries }
    }

    pub(super) fn indexes(&self) -> &[GlobIndex] {
        &self.entries
    }

    pub(super) fn source(&self, index: usize) -> &FileSourceConfig {
        self.config.sources.get(index).expect("the index is from this list")
    }

    pub(super) fn glob(&self, index: GlobIndex) -> &PathGlob {
        self.source(index.source).paths.get(index.path).expect("the index is from this list")
    }

    /// Returns the first glob that selects a path.
    pub(super) fn find(&self, path: &Path) -> Option<GlobIndex> {
        let mut entries = self.entries.iter().copied();
        entries.find(|&index| {
            self.glob(index).matches(path)
                && !self.is_excluded(index, path)
                && !path.ancestors().skip(1).any(|above| self.is_directory_excluded(index, above))
        })
    }

    /// Finds the directories. `on_directory` is called before one is listed, so that a watch misses nothing.
    pub(super) fn search(
        &self,
        fs: &mut FileSystem,
        on_directory: &mut dyn FnMut(&FileSystem, &Arc<Path>),
    ) -> FileSelection {
        let configured = std::path::absolute(&self.config.state_dir).unwrap_or_default();
        let state_dir = fs.resolve(Path::new("/"), &configured).unwrap_or(configured);
        let start = |&glob: &GlobIndex| GlobCursor { glob, state: self.glob(glob).start() };
        let view =
            DirectoryView { path: "/".into(), cursors: self.entries.iter().map(start).collect() };
        let mut search = GlobSearch {
            globs: self,
            fs,
            state_dir,
            pending: [DirectoryVisit { resolved: "/".into(), view }].into(),
            first_paths: HashMap::new(),
            selection: FileSelection::default(),
        };

        let mut visit_count = 0;
        while let Some(visit) = search.pending.pop_front() {
            let path = visit.view.path.clone();
            visit_count += 1;
            if visit_count > DIRECTORIES_MAX {
                search.fail(
                    &path,
                    io::Error::other(format!(
                        "the globs reach more than {DIRECTORIES_MAX} directories"
                    )),
                );
                break;
            }
            if let Err(error) = search.visit(visit, on_directory) {
                search.fail(&path, error);
            }
        }
        search.selection
    }

    fn is_excluded(&self, index: GlobIndex, path: &Path) -> bool {
        self.source(index.source).exclude.iter().any(|glob| glob.matches(path))
    }

    fn is_directory_excluded(&self, index: GlobIndex, directory: &Path) -> bool {
        self.source(index.source).exclude.iter().any(|glob| glob.covers_directory(directory))
    }
}

impl FileSelection {
    /// Returns why the file at a resolved path is collected, if it is.
    pub(super) fn select(&self, globs: &GlobList, path: &Path) -> Option<SelectedFile> {
        let plan = self.directories.get(path.parent()?)?;
        let name = path.file_name()?;
        let direct = plan.views.iter().filter_map(|view| view.select(globs, name));

        // Within a source, the file's own path is preferred to a link.
        let all = direct.chain(plan.link_targets.get(name).cloned());
        all.min_by_key(|selected| selected.glob.source)
    }

    /// Returns a selected link to a dated file of this family, such as `current` for `app-20260131.log`.
    pub(super) fn link_into_family(&self, family: &Path) -> Option<SelectedFile> {
        let targets = &self.directories.get(family.parent()?)?.link_targets;
        let is_member =
            |name: LogFileName| name.is_dated && Some(&*name.base) == family.file_name();
        let mut links = targets.iter().filter(|(name, _)| is_member(LogFileName::parse(name)));
        links.next().filter(|_| links.next().is_none()).map(|(_, link)| link.clone())
    }
}

impl DirectoryPlan {
    /// Returns whether a directory or link of this name would extend the search.
    pub(super) fn leads_through(&self, globs: &GlobList, name: &OsStr) -> bool {
        self.has_files && is_archive_directory(name)
            || self.olddirs.iter().any(|olddir| olddir.file_name() == Some(name))
            || self.views.iter().any(|view| view.enter(globs, name, DirectoryKind::Real).is_some())
    }

    /// Returns the names that are wanted without a wildcard. They can be found in a directory that cannot be listed.
    pub(super) fn literal_names(&self, globs: &GlobList) -> Vec<OsString> {
        let cursors = self.views.iter().flat_map(|view| &view.cursors);
        let literals =
            cursors.filter_map(|cursor| globs.glob(cursor.glob).literal_name(cursor.state));
        literals.map(OsString::from).chain(self.link_targets.keys().cloned()).collect()
    }
}

impl DirectoryView {
    fn select(&self, globs: &GlobList, name: &OsStr) -> Option<SelectedFile> {
        self.cursors.iter().find_map(|&GlobCursor { glob, state }| {
            let filename =
                globs.glob(glob).matches_file(state, name).then(|| self.path.join(name))?;
            (!globs.is_excluded(glob, &filename))
                .then(|| SelectedFile { filename: filename.into(), glob })
        })
    }

    fn enter(&self, globs: &GlobList, name: &OsStr, kind: DirectoryKind) -> Option<Self> {
        let enter = |&GlobCursor { glob, state }: &GlobCursor| {
            let state = globs.glob(glob).enter(state, name, kind)?;
            (!globs.is_directory_excluded(glob, &self.path.join(name)))
                .then_some(GlobCursor { glob, state })
        };
        let cursors: Vec<GlobCursor> = self.cursors.iter().filter_map(enter).collect();
        (!cursors.is_empty()).then(|| Self { path: self.path.join(name), cursors })
    }
}

impl GlobSearch<'_> {
    fn visit(
        &mut self,
        visit: DirectoryVisit,
        on_directory: &mut dyn FnMut(&FileSystem, &Arc<Path>),
    ) -> io::Result<()> {
        let DirectoryVisit { resolved, view } = visit;
        let Some(directory) = self.admit(&resolved)? else { return Ok(()) };
        let globs = self.globs;
        let wants_files =
            |cursor: &&GlobCursor| globs.glob(cursor.glob).can_match_files(cursor.state);
        let sources: BTreeSet<usize> =
            view.cursors.iter().filter(wants_files).map(|cursor| cursor.glob.source).collect();

        let plan = self.plan(&directory);
        plan.has_files |= !sources.is_empty();
        plan.views.push(view.clone());
        on_directory(self.fs, &directory);

        for olddir in sources.iter().filter_map(|&source| globs.source(source).olddir.as_ref()) {
            match self.fs.resolve(&directory, olddir) {
                Ok(olddir) => self.add_olddir(&directory, olddir),
                Err(error) => self.fail(olddir, error),
            }
        }
        for entry in self.entries(&resolved, &view, !sources.is_empty())? {
            self.selection.entry_count += 1;
            let path = resolved.join(&entry.name);
            if entry.file_type.is_symlink() {
                if let Err(error) = self.follow_link(&directory, &view, &entry.name) {
                    self.fail(&path, error);
                }
            } else if entry.file_type.is_dir() {
                if !sources.is_empty() && is_archive_directory(&entry.name) {
                    self.add_olddir(&directory, path.clone());
                }
                let below = view.enter(globs, &entry.name, DirectoryKind::Real);
                self.pending.extend(below.map(|view| DirectoryVisit { resolved: path, view }));
            }
        }
        Ok(())
    }

    /// Returns the key of a directory, or `None` if it is not to be searched.
    fn admit(&mut self, resolved: &Path) -> io::Result<Option<Arc<Path>>> {
        let stat = self.fs.stat(resolved)?;
        if !stat.file_type.is_dir() || resolved.starts_with(&self.state_dir) {
            return Ok(None);
        }
        let first = self.first_paths.entry([stat.device, stat.inode]);
        Ok(Some(Arc::clone(first.or_insert_with(|| resolved.into()))))
    }

    /// Lists a directory, or only looks its names up if no glob has a wildcard here.
    fn entries(
        &mut self,
        directory: &Path,
        view: &DirectoryView,
        has_files: bool,
    ) -> io::Result<Vec<ListedName>> {
        let literal = |cursor: &GlobCursor| self.globs.glob(cursor.glob).literal_name(cursor.state);
        let literals: Option<BTreeSet<&str>> = view.cursors.iter().map(literal).collect();
        if has_files || literals.is_none() {
            match self.fs.list(directory) {
                Err(error) if error.kind() == ErrorKind::PermissionDenied && literals.is_some() => {
                }
                listed => {
                    let mut listed = listed?;
                    self.selection.entry_count += listed.len();
                    listed.retain(|entry| !entry.file_type.is_file());
                    listed.shared_sort_by(|a, b| a.name.cmp(&b.name));
                    return Ok(listed);
                }
            }
        }

        let mut entries = Vec::new();
        for name in literals.unwrap_or_default() {
            let path = directory.join(name);
            match self.fs.stat(&path) {
                Ok(stat) => entries.push(ListedName {
                    name: name.into(),
                    inode: stat.inode,
                    file_type: stat.file_type,
                }),
                Err(error) => self.fail(&path, error),
            }
        }
        Ok(entries)
    }

    fn follow_link(
        &mut self,
        directory: &Arc<Path>,
        view: &DirectoryView,
        name: &OsStr,
    ) -> io::Result<()> {
        let selected = view.select(self.globs, name);
        let below = view.enter(self.globs, name, DirectoryKind::Symlink);
        if selected.is_none() && below.is_none() {
            return Ok(());
        }
        self.plan(directory).links.insert(name.to_owned());
        let target = self.fs.resolve(directory, Path::new(name))?;

        if let (Some(selected), Some(parent), Some(name)) =
            (selected, target.parent(), target.file_name())
            && let Some(parent) = self.admit(parent)?
        {
            let plan = self.plan(&parent);
            plan.has_files = true;
            plan.link_targets.entry(name.to_owned()).or_insert(selected);
        }
        self.pending.extend(below.map(|view| DirectoryVisit { resolved: target, view }));
        Ok(())
    }

    fn add_olddir(&mut self, directory: &Arc<Path>, olddir: PathBuf) {
        if *olddir != **directory && !olddir.starts_with(&self.state_dir) {
            self.plan(directory).olddirs.insert(olddir.clone());
            self.selection.olddir_owners.insert(olddir, Arc::clone(directory));
        }
    }

    fn plan(&mut self, directory: &Arc<Path>) -> &mut DirectoryPlan {
        self.selection.directories.entry(Arc::clone(directory)).or_default()
    }

    fn fail(&mut self, path: &Path, error: io::Error) {
        if !is_absent(&error) {
            self.selection.failures.push(SearchFailure { path: path.to_owned(), error });
        }
    }
}

const DIRECTORIES_MAX: usize = 50_000;
