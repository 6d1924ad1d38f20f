//! Finds the journal's files, and reports each one that cannot be read.

use super::copies::SystemJournal;
use super::file::{JournalFile, JournalFileError, JournalHeader};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use strobe_wire::shared_sort::SharedSort;

#[derive(Debug)]
pub(super) struct JournalDirectories {
    roots: Vec<PathBuf>,
    /// The directories that the last listing found.
    pub(super) found: Vec<PathBuf>,
    /// What could not be read in the last listing, and why.
    pub(super) problems: BTreeMap<PathBuf, String>,
    /// No file was being created during the last listing.
    pub(super) is_complete: bool,
    /// The headers of archived files, which do not change.
    archived: HashMap<PathBuf, JournalHeader>,
}

#[derive(Clone, Debug)]
pub(super) struct ListedJournalFile {
    pub(super) path: PathBuf,
    pub(super) header: JournalHeader,
    pub(super) system: Option<SystemJournal>,
}

impl JournalDirectories {
    pub(super) fn new(roots: Vec<PathBuf>) -> Self {
        Self {
            roots,
            found: Vec::new(),
            problems: BTreeMap::new(),
            is_complete: false,
            archived: HashMap::new(),
        }
    }

    /// Returns the readable files, oldest first.
    pub(super) fn list(&mut self) -> Vec<ListedJournalFile> {
        self.problems.clear();
        self.is_complete = true;
        let known = std::mem::take(&mut self.archived);
        let mut files = Vec::new();
        for path in self.list_paths() {
            let header = known
                .get(&path)
                .map_or_else(|| open(&path).map(|file| file.header), |&header| Ok(header));
            match header {
                Ok(header) => {
                    if header.is_archived && has_archived_name(&path) {
                        self.archived.insert(path.clone(), header);
                    }
                    files.push(ListedJournalFile { system: system_journal(&path), path, header });
                }
                Err(JournalFileError::Io(error)) => self.note(path, &error),
                // journald has created the file, and is about to write its header.
                Err(JournalFileError::Header)
                    if fs::metadata(&path).is_ok_and(|file| file.len() == 0) =>
                {
                    self.is_complete = false;
                }
                Err(error) => drop(self.problems.insert(path, error.to_string())),
            }
        }

        if files.is_empty() && self.problems.is_empty() {
            let why = "it has no journal files yet; check that systemd-journald runs and stores its journal there";
            self.problems.extend(self.roots.first().map(|root| (root.clone(), why.to_owned())));
        }
        files.shared_sort_by_key(|file| file.header.first_realtime_us);
        files
    }

    fn list_paths(&mut self) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        self.found.clear();
        for root in self.roots.clone() {
            for path in self.read_directory(&root) {
                if is_machine_directory(&path) {
                    paths.extend(self.read_directory(&path));
                } else {
                    paths.push(path);
                }
            }
        }
        paths.retain(|path| {
            path.extension()
                .is_some_and(|extension| extension == "journal" || extension == "journal~")
        });
        paths
    }

    fn read_directory(&mut self, directory: &Path) -> Vec<PathBuf> {
        match fs::read_dir(directory) {
            Ok(entries) => {
                self.found.push(directory.to_owned());
                entries.flatten().map(|entry| entry.path()).collect()
            }
            Err(error) => {
                self.note(directory.to_owned(), &error);
                Vec::new()
            }
        }
    }

    fn note(&mut self, path: PathBuf, error: &io::Error) {
        let why = match error.kind() {
            ErrorKind::NotFound => return,
            ErrorKind::PermissionDenied => {
                "permission denied; add the agent's user to the group systemd-journal".to_owned()
            }
            _ => error.to_string(),
        };
        self.problems.insert(path, why);
    }
}

impl ListedJournalFile {
    pub(super) fn is_runtime(&self) -> bool {
        self.system.is_some_and(|journal| journal.is_runtime)
    }

    /// Returns whether nothing more will be written to it. After a crash, journald renames a file without closing it.
    pub(super) fn is_final(&self) -> bool {
        self.header.is_archived || self.path.as_os_str().as_bytes().ends_with(b"~")
    }
}

pub(super) fn open(path: &Path) -> Result<JournalFile, JournalFileError> {
    // Without the flag, opening a named pipe would block.
    JournalFile::new(File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)?)
}

fn file_name(path: &Path) -> &[u8] {
    path.file_name().unwrap_or_default().as_bytes()
}

/// Such a name includes the sequence and the first number, so it is never used for another file.
fn has_archived_name(path: &Path) -> bool {
    file_name(path).contains(&b'@')
}

/// `MACHINE-ID`, or `MACHINE-ID.NAMESPACE`.
fn is_machine_directory(path: &Path) -> bool {
    let id = file_name(path).split(|&byte| byte == b'.').next().unwrap_or_default();
    id.len() == 32 && id.iter().all(u8::is_ascii_hexdigit) && path.is_dir()
}

fn system_journal(path: &Path) -> Option<SystemJournal> {
    let directory = path.parent().filter(|_| file_name(path).starts_with(b"system"))?;
    Some(SystemJournal {
        name_hash: u64::from_le_bytes(*Sha256::digest(file_name(directory)).first_chunk()?),
        // The host's directories may be mounted anywhere in a container.
        is_runtime: directory.parent().is_some_and(|root| root.ends_with("run/log/journal")),
    })
}
